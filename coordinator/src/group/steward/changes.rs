//! Carries out one membership change at a time: the policy's changes of role, and the steward's own repairs.

use std::time::Duration;

use group::{Group, GroupError};
use roles::{Candidate, PeerObservation, RoleAction, RoleChange, RoleReason};
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;
use transport::{
    address_list,
    task::{self, BoxFuture},
};
use wire::{
    identity::NodeId,
    limits::TOKEN_ADDRESS_BYTES_MAX,
    peer::{PeerOrder, PeerRole},
    token::{Grant, Role, Token},
};

use super::{
    Errand, Steward,
    records::{KnownPeer, SpareReach},
};
use crate::server::{
    admission::{OWNER, unix_now_s},
    member_group::MemberChangeError,
};

/// How long the token of a [`PeerOrder::Join`] lasts. It yields the cluster's key.
const JOIN_TOKEN_S: u64 = 120;
/// How long a recruit may go without coming closer to joining.
const JOIN_STALL_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a recruit may send no report.
const RECRUIT_SILENCE_MAX: Duration = Duration::from_secs(5);
/// How long a change of the membership may take. It may still be committed later.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a successor may take to become the leader.
const SUCCESSION_TIMEOUT: Duration = Duration::from_secs(4);
/// A timeout grows by this many round trips to the farthest member or peer.
const TIMEOUT_ROUND_TRIPS: u32 = 12;
/// The pause after a failed repair.
const REPAIR_PAUSE: Duration = Duration::from_secs(2);

/// The change that the steward waits for.
pub(super) enum RunningChange {
    /// A spare was told to join. The census shows when it has.
    Recruiting { peer: NodeId, since: Instant },
    /// An errand carries out the policy's change.
    Chosen(RoleChange),
    /// An errand removes this peer's member, or completes an earlier leader's change.
    Repair(Option<NodeId>),
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ChangeFailure {
    #[error("the peer does not answer")]
    Away,
    #[error("the peer has not completed its join; see its log")]
    Interrupted,
    #[error("the peer has stopped copying the ledger")]
    Stalled,
    #[error("the peer is still copying the ledger, and a voter must be replaced first")]
    Postponed,
    #[error("it has not finished in time")]
    TimedOut,
    #[error(transparent)]
    Member(#[from] MemberChangeError),
    #[error(transparent)]
    Group(#[from] GroupError),
}

type ChangeFuture = BoxFuture<'static, Result<(), ChangeFailure>>;

impl Steward {
    pub(super) fn choose_change(&mut self, observations: &[PeerObservation], now: Instant) {
        if matches!(self.running, Some(RunningChange::Repair(_))) || self.finish_inherited_change(now) {
            return;
        }
        if let Some(change) = self.keeper.next_change(self.keeper_ms(now), observations) {
            self.begin_change(change, now);
        } else if self.running.is_none() && now >= self.repair_at {
            self.remove_unwanted_member(observations, now);
        }
    }

    /// Raft changes its voters in two steps, and a leader may die between them. Until the second, both sets of voters must
    /// have a majority. Returns whether the group is in that state, in which the observations would mislead the policy.
    fn finish_inherited_change(&mut self, now: Instant) -> bool {
        let Some(group) = self.context.group.clone().filter(|group| group.views().is_between_steps()) else {
            self.settled_at = Some(now);
            return false;
        };
        // A change that the operator has begun in this term takes its second step by itself.
        let is_recent = self.settled_at.is_some_and(|at| now - at < self.stretched(CHANGE_TIMEOUT));
        if !is_recent && self.running.is_none() && now >= self.repair_at {
            let finish = to_completion(async move { group.finish_change().await });
            self.run_change(RunningChange::Repair(None), finish);
        }
        true
    }

    /// Removes a member that must go even if no peer can replace it: its key is revoked, or its peer has lost its state.
    fn remove_unwanted_member(&mut self, observations: &[PeerObservation], now: Instant) {
        let unwanted = self.census.peers.iter().find_map(|(key, peer)| {
            let seen = self.census.member_of(peer).filter(|seen| seen.member.number != self.census.leader)?;
            let id = Candidate::Peer(*key);
            let is_disowned = peer.link.is_some()
                && peer.claim() != peer.member
                && !seen.is_present(now)
                && seen.absence(now) >= self.replace_after();
            let reason = if peer.is_revoked && self.keeper.may_stop(id, observations) {
                "was revoked"
            } else if is_disowned {
                "lost its copy of the ledger"
            } else {
                return None;
            };
            keeps_majority_without(id, observations).then_some((*key, seen.member.number, reason))
        });
        let Some(((key, number, reason), group)) = unwanted.zip(self.context.group.clone()) else { return };
        self.announce(Candidate::Peer(key), RoleAction::Remove, reason.to_owned());
        self.run_change(RunningChange::Repair(Some(key)), remove(group, number));
    }

    fn begin_change(&mut self, change: RoleChange, now: Instant) {
        self.announce(change.peer, change.action, self.describe(&change));
        if let (RoleAction::Recruit, Candidate::Peer(peer)) = (change.action, change.peer) {
            self.invite(peer, now);
            self.running = Some(RunningChange::Recruiting { peer, since: now });
            return;
        }
        let work = self.work_for(&change).unwrap_or_else(|| Box::pin(async { Err(ChangeFailure::Away) }));
        self.run_change(RunningChange::Chosen(change), work);
    }

    /// Returns `None` if the change is not about a member.
    fn work_for(&self, change: &RoleChange) -> Option<ChangeFuture> {
        let number = match change.peer {
            Candidate::Peer(key) => self.census.peers.get(&key)?.member?,
            Candidate::Fixed(number) => number,
        };
        let address = self.census.members.get(&number)?.member.address.clone();
        match change.action {
            RoleAction::Recruit => None,
            RoleAction::Promote => {
                let promotion = self.context.members.promote(address);
                Some(Box::pin(async move { Ok(promotion.await?) }))
            }
            RoleAction::Demote => {
                let group = self.context.group.clone()?;
                Some(to_completion(async move { group.demote(number).await }))
            }
            RoleAction::Remove => Some(remove(self.context.group.clone()?, number)),
            RoleAction::Lead => {
                let begun = self.context.members.hand_over(&address);
                let patience = self.stretched(SUCCESSION_TIMEOUT);
                Some(Box::pin(async move {
                    begun?;
                    // Success ends the term, and this errand with it.
                    sleep(patience).await;
                    Err(ChangeFailure::TimedOut)
                }))
            }
        }
    }

    pub(super) fn stretched(&self, timeout: Duration) -> Duration {
        let members = self.census.members.values().filter_map(|seen| seen.round_trip);
        let links = self.census.peers.values().filter_map(|peer| peer.link.as_ref());
        let farthest = members.chain(links.map(|link| link.ends.connection.round_trip_time())).max();
        timeout + farthest.unwrap_or_default() * TIMEOUT_ROUND_TRIPS
    }

    fn run_change(&mut self, running: RunningChange, work: ChangeFuture) {
        self.running = Some(running);
        let patience = self.stretched(CHANGE_TIMEOUT);
        self.errands.spawn(task::boxed(async move {
            Errand::Changed(timeout(patience, work).await.unwrap_or(Err(ChangeFailure::TimedOut)))
        }));
    }

    /// Words the reason for a change. The policy takes a revoked peer for one that is pinned as a spare.
    fn describe(&self, change: &RoleChange) -> String {
        let name = |candidate| self.census.name_of(candidate).to_owned();
        match change.reason {
            RoleReason::Pinned(subject, _)
                if self.known_peer(subject).is_some_and(|peer| peer.is_revoked) =>
            {
                if subject == change.peer {
                    "was revoked".to_owned()
                } else {
                    format!("replaces {}, which was revoked", name(subject))
                }
            }
            _ => change.describe(name),
        }
    }

    fn known_peer(&self, candidate: Candidate) -> Option<&KnownPeer> {
        let Candidate::Peer(key) = candidate else { return None };
        self.census.peers.get(&key)
    }

    /// Logs a change, and keeps its reason for the roster.
    fn announce(&mut self, candidate: Candidate, action: RoleAction, reason: String) {
        let becomes = match action {
            RoleAction::Recruit | RoleAction::Demote => "a reserve",
            RoleAction::Promote => "a voter",
            RoleAction::Remove => "a spare",
            RoleAction::Lead => "the leader",
        };
        warn!("{} becomes {becomes}: {reason}", self.census.name_of(candidate));
        if let Candidate::Peer(key) = candidate
            && action != RoleAction::Lead
        {
            self.census.peers.entry(key).and_modify(|peer| peer.next_reason = Some(reason));
        }
    }

    /// Tells a spare to join, unless it is still at it.
    fn invite(&mut self, peer: NodeId, now: Instant) {
        let leader = self.census.leader_address();
        let members = self.census.members.values().map(|seen| seen.member.address.as_str());
        let addresses: Vec<&str> =
            [leader].into_iter().chain(members.filter(|address| *address != leader)).collect();
        let addresses =
            address_list::shortened(&addresses.join(","), TOKEN_ADDRESS_BYTES_MAX).unwrap_or_default();
        let grant = Grant {
            role: Role::Coordinator,
            operator: OWNER.to_owned(),
            expires_unix_s: unix_now_s() + JOIN_TOKEN_S,
        };
        let token = Token::issue(addresses, self.context.leader.admission.key(), grant);
        let link = self.census.peers.get_mut(&peer).and_then(|peer| peer.link.as_mut());
        if let Some(link) = link.filter(|link| link.report.member.is_none()) {
            link.was_invited = true;
            link.progress_at = now;
            link.ends.order(PeerOrder::Join(token));
        }
    }

    /// Returns how long a recruit may go without progress.
    pub(super) fn join_patience(&self) -> Duration {
        self.stretched(JOIN_STALL_TIMEOUT) + self.census.storing_time()
    }

    /// Ends the wait for a recruit once it has joined, or cannot be waited for any longer.
    pub(super) fn watch_recruit(&mut self, now: Instant) {
        let Some(RunningChange::Recruiting { peer, since }) = self.running else { return };
        let members = || self.census.members.values();
        // A long copy goes on by itself, and must not keep a reserve from taking the vote of a lost member.
        let is_in_the_way = now - since >= self.replace_after().max(JOIN_STALL_TIMEOUT)
            && members().any(|seen| seen.member.votes && !seen.is_present(now))
            && members().any(|seen| !seen.member.votes && seen.is_present(now));
        let patience = self.join_patience();
        let known = self.census.peers.get_mut(&peer);
        let has_joined = known.as_ref().is_some_and(|known| known.member.is_some());
        let result = match known.and_then(|known| known.link.as_mut()) {
            _ if has_joined => Ok(()),
            Some(link) if now - link.ends.last_report().at >= RECRUIT_SILENCE_MAX => Err(ChangeFailure::Away),
            Some(link) if link.report.is_leaving || !link.was_invited => Err(ChangeFailure::Interrupted),
            Some(link) if now - link.progress_at >= patience => {
                link.was_invited = link.report.member.is_some();
                link.reach = SpareReach::Unproven { due: now, failure: None };
                Err(ChangeFailure::Stalled)
            }
            Some(_) if is_in_the_way => Err(ChangeFailure::Postponed),
            Some(_) => return,
            None => Err(ChangeFailure::Away),
        };
        self.end_change(result, now);
    }

    pub(super) fn end_change(&mut self, result: Result<(), ChangeFailure>, now: Instant) {
        let Some(running) = self.running.take() else { return };
        let subject = match &running {
            RunningChange::Recruiting { peer, .. } => Some(Candidate::Peer(*peer)),
            RunningChange::Chosen(change) => Some(change.peer),
            RunningChange::Repair(peer) => peer.map(Candidate::Peer),
        };
        if !matches!(running, RunningChange::Repair(_)) {
            self.keeper.finished(self.keeper_ms(now), result.is_ok());
        }
        let Err(error) = result else { return };
        self.repair_at = now + REPAIR_PAUSE;
        let Some(subject) = subject else { return };
        warn!("the role of {} has not changed: {error}", self.census.name_of(subject));
        // These may still succeed, and then for the reason that was given.
        let goes_on = matches!(error, ChangeFailure::Postponed | ChangeFailure::TimedOut);
        if let Candidate::Peer(key) = subject
            && let Some(peer) = self.census.peers.get_mut(&key)
        {
            peer.next_reason.take_if(|_| !goes_on);
            peer.last_failure = Some(error.to_string());
        }
    }
}

/// Returns whether most of the voters other than `id` are present.
fn keeps_majority_without(id: Candidate, observations: &[PeerObservation]) -> bool {
    let others = || observations.iter().filter(|seen| seen.id != id && seen.role == PeerRole::Voter);
    2 * others().filter(|seen| seen.is_present).count() > others().count()
}

fn remove(group: Group, member: u64) -> ChangeFuture {
    to_completion(async move { group.remove(member).await })
}

/// Runs a change of the membership in a task of its own, so that no time limit stops it between its two steps.
fn to_completion(change: impl Future<Output = Result<(), GroupError>> + Send + 'static) -> ChangeFuture {
    let task = tokio::spawn(task::boxed(change));
    Box::pin(async move { Ok(task.await.map_err(MemberChangeError::from)??) })
}
