//! Decides when a member starts an election. It replaces openraft's timer, whose timeouts are fixed. Safety does not depend
//! on it.
//!
//! A member counts the leader's silence only while the member itself runs. After the election timeout it polls the leader, and
//! then the other voters (a pre-vote; Ongaro's dissertation, section 9.6). It stands only if a majority would vote for it, so
//! a member that was stalled or cut off deposes nobody.
//!
//! At first a member defers to a better candidate, which avoids split votes, and to a leader that answers, whose disk may be
//! slow. Once an election is overdue it defers to neither, and random pauses separate the candidates.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use openraft::{
    AsyncRuntime, Instant, Raft, async_runtime::WatchReceiver, storage::RaftStateMachine,
    type_config::alias::InstantOf,
};
use rand::RngExt;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tracing::info;
use transport::task::BoxFuture;

use crate::{
    raft_types::{GroupTypes, Vote},
    timeouts::{MeasuredDelays, RecentStalls},
};

/// The longest sleep of the timer. At most this much of a member's own stall counts as the leader's silence.
const TICK: Duration = Duration::from_millis(100);
/// The pause between polls while no election is overdue.
const POLL_PAUSE: Duration = Duration::from_millis(30);

/// What the timer needs from its member.
pub trait VoterLinks: Send + Sync {
    /// Asks `member` for its [`ElectionTimer::stance`]. Returns `None` if the request fails.
    fn poll(&self, member: u64) -> BoxFuture<'static, Option<VoterStance>>;

    /// Returns the longest round trip to a voter.
    fn round_trip(&self) -> Duration;

    /// Returns whether more of an unfinished append has arrived from the leader since the last call.
    fn has_append_advanced(&self) -> bool {
        false
    }

    fn may_lead(&self) -> bool;
}

/// A member's answer to a poll.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum VoterStance {
    /// It has recently heard from a leader, or voted.
    Follows,
    /// Its election timeout has passed.
    Ready(CandidateRank),
    /// It leads, or its version cannot tell whether it would vote.
    Abstains,
}

/// Orders the members that are ready. The greatest one stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CandidateRank {
    pub(crate) may_lead: bool,
    /// The term and index of the member's last entry.
    pub(crate) last: Option<(u64, u64)>,
    pub(crate) member: u64,
}

/// Raft's vote, and when it was cast or last renewed by a leader's message.
#[derive(Clone, Copy, PartialEq)]
struct VoteRenewal<I> {
    vote: Vote,
    at: Option<I>,
}

/// How long a member has waited, without its own stalls.
#[derive(Default)]
struct WaitedTimes {
    since_renewal: Duration,
    since_leader: Duration,
}

impl WaitedTimes {
    fn add(&mut self, time: Duration) {
        self.since_renewal += time;
        self.since_leader += time;
    }
}

/// One member's timer. Clones share its state.
pub struct ElectionTimer<C: GroupTypes, S: RaftStateMachine<C>> {
    raft: Raft<C, S>,
    stalls: RecentStalls,
    /// The last renewal that timed out.
    expired: Arc<Mutex<Option<VoteRenewal<InstantOf<C>>>>>,
    lost_term: watch::Sender<Option<u64>>,
}

impl<C: GroupTypes, S: RaftStateMachine<C>> Clone for ElectionTimer<C, S> {
    fn clone(&self) -> Self {
        Self {
            raft: self.raft.clone(),
            stalls: self.stalls.clone(),
            expired: Arc::clone(&self.expired),
            lost_term: self.lost_term.clone(),
        }
    }
}

impl<C: GroupTypes, S: RaftStateMachine<C>> ElectionTimer<C, S> {
    #[must_use]
    pub fn new(raft: Raft<C, S>, stalls: RecentStalls) -> Self {
        Self { raft, stalls, expired: Arc::default(), lost_term: watch::Sender::new(None) }
    }

    /// Watches the term whose leader this member has lost. Raft names that leader until the next election.
    pub(crate) fn lost_term(&self) -> watch::Receiver<Option<u64>> {
        self.lost_term.subscribe()
    }

    pub(crate) fn delays(&self, links: &impl VoterLinks) -> MeasuredDelays {
        self.stalls.with_round_trip(links.round_trip())
    }

    /// Answers a poll. Returns `None` if Raft has stopped.
    pub async fn stance(&self, may_lead: bool) -> Option<VoterStance> {
        if self.leads() {
            return Some(VoterStance::Abstains);
        }
        let renewal = self.renewal().await?;
        let has_expired = *self.expired.lock().unwrap_or_else(PoisonError::into_inner) == Some(renewal);
        Some(if has_expired { VoterStance::Ready(self.rank(may_lead)) } else { VoterStance::Follows })
    }

    /// Runs until Raft stops.
    pub async fn run(&self, links: &impl VoterLinks) {
        let Some(at_start) = self.renewal().await else { return };
        let mut last = at_start;
        let mut waited = WaitedTimes::default();
        let mut pause = TICK;
        loop {
            let Some(renewal) = self.sleep(pause).await else { return };
            let delays = self.delays(links);
            waited.add(pause);
            if renewal != last || self.leads() {
                let age = renewal.at.map_or(pause, |at| at.elapsed().min(pause));
                if renewal.vote == last.vote && last != at_start {
                    // A late heartbeat shows a stall of the leader.
                    self.stalls.record(waited.since_renewal.saturating_sub(age + delays.heartbeat_gap()));
                }
                waited.since_renewal = age;
                if renewal.vote.committed {
                    waited.since_leader = age;
                }
                if renewal.vote == last.vote {
                    self.lost_term.send_if_modified(|term| term.take().is_some());
                }
                last = renewal;
            }
            if links.has_append_advanced() {
                waited = WaitedTimes::default();
                *self.expired.lock().unwrap_or_else(PoisonError::into_inner) = None;
                self.lost_term.send_if_modified(|term| term.take().is_some());
            }
            pause = delays.election_timeout().saturating_sub(waited.since_renewal).min(TICK);
            if !pause.is_zero() {
                continue;
            }
            *self.expired.lock().unwrap_or_else(PoisonError::into_inner) = Some(renewal);
            let is_overdue = waited.since_leader >= delays.overdue_after();
            let began = InstantOf::<C>::now();
            if is_overdue {
                let jitter =
                    C::AsyncRuntime::thread_rng().random_range(Duration::ZERO..2 * delays.poll_timeout());
                C::AsyncRuntime::sleep(jitter).await;
            }
            if self.wins_poll(links, renewal, is_overdue).await && self.renewal().await == Some(renewal) {
                info!(silence = ?waited.since_leader, ?delays, "this coordinator starts an election");
                // The next turn notices if Raft has stopped.
                let _ = self.raft.trigger().elect(false).await;
            }
            waited.add(began.elapsed().min(2 * delays.poll_timeout()));
            pause = POLL_PAUSE;
        }
    }

    /// Sleeps, and then reads the vote. Raft answers only between its writes, so the lateness shows a slow disk as well as a
    /// busy processor.
    async fn sleep(&self, pause: Duration) -> Option<VoteRenewal<InstantOf<C>>> {
        let began = InstantOf::<C>::now();
        C::AsyncRuntime::sleep(pause).await;
        let renewal = self.renewal().await;
        self.stalls.decay(began.elapsed());
        self.stalls.record(began.elapsed().saturating_sub(pause));
        renewal
    }

    async fn wins_poll(
        &self,
        links: &impl VoterLinks,
        expired: VoteRenewal<InstantOf<C>>,
        is_overdue: bool,
    ) -> bool {
        let own = self.rank(links.may_lead());
        let voters = self.voters();
        let leader = expired.vote.committed.then_some(expired.vote.leader_id.voted_for);
        let others = || voters.iter().copied().filter(|voter| *voter != own.member);
        let mut stances = self.poll(links, others().filter(|voter| Some(*voter) == leader).collect()).await;
        let leader_answers = stances.contains(&VoterStance::Abstains);
        if (leader_answers && !is_overdue) || self.renewal().await != Some(expired) {
            return false;
        }
        if leader.is_some() {
            let term = expired.vote.leader_id.term;
            self.lost_term.send_if_modified(|lost| lost.replace(term) != Some(term));
        }
        if !own.may_lead {
            return false;
        }
        stances.extend(self.poll(links, others().filter(|voter| Some(*voter) != leader).collect()).await);
        let has_precedence = |stance: &VoterStance| match stance {
            VoterStance::Follows => false,
            VoterStance::Ready(other) => *other > own,
            VoterStance::Abstains => true,
        };
        let may_vote = |stance: &&VoterStance| match stance {
            VoterStance::Follows => false,
            VoterStance::Ready(other) => other.last <= own.last,
            VoterStance::Abstains => !stances.contains(&VoterStance::Follows),
        };
        let supporters = 1 + stances.iter().filter(may_vote).count();
        2 * supporters > voters.len() && (is_overdue || !stances.iter().any(has_precedence))
    }

    /// Returns the stances of the `members` that answer in time.
    async fn poll(&self, links: &impl VoterLinks, members: Vec<u64>) -> Vec<VoterStance> {
        let deadline = InstantOf::<C>::now() + self.delays(links).poll_timeout();
        let mut requests = Vec::new();
        for member in members {
            let request = links.poll(member);
            requests.push(C::AsyncRuntime::spawn(async move {
                C::AsyncRuntime::timeout_at(deadline, request).await.ok().flatten()
            }));
        }
        let mut stances = Vec::new();
        for request in requests {
            stances.extend(request.await.ok().flatten());
        }
        stances
    }

    async fn renewal(&self) -> Option<VoteRenewal<InstantOf<C>>> {
        let renewal = self
            .raft
            .with_raft_state(|state| VoteRenewal { vote: *state.vote_ref(), at: state.vote_last_modified() });
        renewal.await.ok()
    }

    fn leads(&self) -> bool {
        self.raft.server_metrics().borrow_watched().state.is_leader()
    }

    fn voters(&self) -> Vec<u64> {
        self.raft.server_metrics().borrow_watched().membership_config.voter_ids().collect()
    }

    fn rank(&self, may_lead: bool) -> CandidateRank {
        let member = self.raft.metrics().borrow_watched().id;
        let last =
            self.raft.data_metrics().borrow_watched().last_log.map(|last| (last.leader_id.term, last.index));
        CandidateRank { may_lead: may_lead && self.voters().contains(&member), last, member }
    }
}
