//! Keeps the peers' roles while this coordinator leads.
//!
//! One task for each term owns all that the leader knows of the peers. A few times a second it observes them, asks
//! [`RoleKeeper`] for a change, begins that, and publishes the roster if it differs. Whatever waits for the network or the
//! disk runs beside it as an errand with a time limit. While there is no peer, the task sleeps.
//!
//! | file | purpose |
//! |---|---|
//! | `link.rs` | serves a peer's connection |
//! | `census.rs` | matches peers with members |
//! | `records.rs` | holds what is known of each |
//! | `findings.rs` | derives the observations and the lines of the roster |
//! | `reach.rs` | dials a spare's address |
//! | `room.rs` | judges a peer's free disk space |
//! | `changes.rs` | carries out the changes of roles |
//! | `departures.rs` | sends removed, stopping and revoked peers away |
//! | `publishing.rs` | signs the roster, and sends it to members that are no peers |

mod census;
mod changes;
mod departures;
mod findings;
mod link;
mod publishing;
pub(super) mod reach;
mod records;
mod room;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use group::{Group, Member};
use roles::{Candidate, RoleKeeper, RoleSettings};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, MissedTickBehavior, interval},
};
use tokio_util::sync::CancellationToken;
use tracing::warn;
use transport::{ConnectionConfig, address_list, known_roster::KnownRoster, task};
use wire::{identity::NodeId, peer::Roster};

pub(super) use self::link::LinkServer;
use self::{
    census::Census,
    changes::{ChangeFailure, RunningChange},
    link::StewardRequest,
    publishing::Publication,
    reach::{Dialler, RoleObstacle},
    records::{SeenMember, SpareReach},
};
use crate::server::{ServerContext, acceptor::CoordinatorRole, files::FileKeeper, member_group::MemberGroup};

/// How often the steward looks at the peers.
const TICK: Duration = Duration::from_millis(200);
/// The number of requests that may wait for the steward.
const REQUESTS_QUEUED_MAX: usize = 64;
/// A spare leaves the roster after this many times `--replace-after`: an hour by default.
const SPARE_AWAY_FACTOR: u32 = 240;
/// The number of spares that are dialled at once.
const DIALS_MAX: usize = 8;
/// The pause after a failed dial doubles from [`TICK`] this many times.
const DIAL_DOUBLINGS_MAX: u32 = 7;
/// The shortest time between two measurements of what a new member has to copy.
const MEASURE_PAUSE_MIN: Duration = Duration::from_secs(10);
/// The pause after a measurement is at least this many times its duration.
const MEASURE_PAUSE_FACTOR: u32 = 200;

/// What a steward works with during its term.
pub(super) struct StewardContext {
    pub(super) leader: Arc<ServerContext>,
    pub(super) members: Arc<dyn MemberGroup>,
    pub(super) files: FileKeeper,
    /// `None` for a standalone coordinator.
    pub(super) group: Option<Group>,
    pub(super) role: watch::Receiver<CoordinatorRole>,
    /// The address that this coordinator advertises, with its TCP entry.
    pub(super) address: watch::Receiver<String>,
    pub(super) connection: ConnectionConfig,
    pub(super) roster: KnownRoster,
    pub(super) settings: RoleSettings,
    pub(super) own_peer: Option<NodeId>,
}

/// The result of work that ran beside the steward.
enum Errand {
    Dialled {
        peer: NodeId,
        session: u64,
        result: Result<(), RoleObstacle>,
    },
    Measured {
        bytes: u64,
        took: Duration,
    },
    Changed(Result<(), ChangeFailure>),
    /// Whether a majority has confirmed that `member` is no member, and the leader needs none of its files.
    AbsenceChecked {
        peer: NodeId,
        session: u64,
        member: u64,
        is_confirmed: bool,
    },
    /// Holds the roster if a majority has confirmed the leader since it was drafted.
    RosterChecked(Option<Roster>),
    Offered {
        member: u64,
        is_delivered: bool,
    },
}

pub(super) struct Steward {
    context: StewardContext,
    census: Census,
    keeper: RoleKeeper,
    dialler: Dialler,
    requests: mpsc::Receiver<StewardRequest>,
    errands: JoinSet<Errand>,
    running: Option<RunningChange>,
    publication: Publication,
    /// When to measure what a new member has to copy. `None` while a measurement runs.
    measure_at: Option<Instant>,
    /// The earliest time for the next change that the policy has not asked for.
    repair_at: Instant,
    /// When the membership was last seen outside a change of the voters.
    settled_at: Option<Instant>,
    started: Instant,
}

impl Steward {
    /// Returns the steward of a term, and the server of its links.
    pub(super) fn new(context: StewardContext) -> (Self, LinkServer) {
        let key = context.leader.admission.key().clone();
        let dialler = Dialler { key: key.clone(), config: context.connection.clone() };
        let (sender, requests) = mpsc::channel(REQUESTS_QUEUED_MAX);
        let links =
            LinkServer { key, roster: context.roster.clone(), dialler: dialler.clone(), requests: sender };
        let now = Instant::now();
        let steward = Self {
            census: Census::new(context.group.as_ref().map(Group::member), context.own_peer),
            keeper: RoleKeeper::new(context.settings),
            context,
            dialler,
            requests,
            errands: JoinSet::new(),
            running: None,
            publication: Publication::default(),
            measure_at: Some(now),
            repair_at: now,
            settled_at: None,
            started: now,
        };
        (steward, links)
    }

    /// Runs until `stop` is cancelled at the end of the term.
    pub(super) async fn run(mut self, stop: CancellationToken) {
        let mut rosters = self.context.roster.subscribe();
        rosters.mark_changed();
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let has_work = !self.census.peers.is_empty() || self.publication.is_open();
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Ok(()) = rosters.changed() => self.inherit_roster(),
                Some(ended) = self.errands.join_next() => {
                    // A panic in an errand has been logged.
                    if let Ok(errand) = ended {
                        self.on_errand(errand);
                    }
                }
                _ = ticks.tick(), if has_work => self.tick(),
                Some(request) = self.requests.recv() => self.on_request(request),
            }
        }
        self.errands.shutdown().await;
    }

    fn on_request(&mut self, request: StewardRequest) {
        let now = Instant::now();
        self.observe(now);
        // The requester may have disconnected.
        match request {
            StewardRequest::Link(arrival, reply) => drop(reply.send(self.census.link(*arrival, now))),
            StewardRequest::Statuses(reply) => {
                let delays = self.keeper.delays(&self.census.observations(now));
                drop(reply.send(self.census.statuses(&delays, now)));
            }
        }
    }

    fn on_errand(&mut self, errand: Errand) {
        let now = Instant::now();
        match errand {
            Errand::Dialled { peer, session, result } => self.on_dialled(peer, session, result, now),
            Errand::Measured { bytes, took } => {
                self.census.stored_bytes = Some(bytes);
                self.measure_at = Some(now + MEASURE_PAUSE_MIN.max(took * MEASURE_PAUSE_FACTOR));
            }
            Errand::Changed(result) => self.end_change(result, now),
            Errand::AbsenceChecked { peer, session, member, is_confirmed } => {
                self.on_absence_checked(peer, session, member, is_confirmed);
            }
            Errand::RosterChecked(roster) => self.on_roster_checked(roster),
            Errand::Offered { member, is_delivered } => {
                if let Some(seen) = self.census.members.get_mut(&member).filter(|_| !is_delivered) {
                    seen.offered_version = 0;
                }
            }
        }
    }

    fn tick(&mut self) {
        let now = Instant::now();
        self.observe(now);
        // The operator has removed this leader, whose term is about to end.
        if !self.census.members.contains_key(&self.census.leader) {
            return;
        }
        self.measure(now);
        self.dial_spares(now);
        self.watch_recruit(now);
        let observations = self.census.observations(now);
        self.choose_change(&observations, now);
        self.publish(now);
        self.send_away(&observations, now);
    }

    fn replace_after(&self) -> Duration {
        Duration::from_millis(self.context.settings.replace_after_ms)
    }

    /// Returns the time on the policy's clock.
    fn keeper_ms(&self, now: Instant) -> u64 {
        u64::try_from((now - self.started).as_millis()).unwrap_or(u64::MAX)
    }

    /// Brings the census up to date.
    fn observe(&mut self, now: Instant) {
        self.observe_members(now);
        for (key, peer) in &mut self.census.peers {
            peer.is_revoked = self.context.leader.admission.is_revoked(key);
        }
        self.census.update(self.replace_after(), now);
        self.census.forget_spares(self.replace_after().saturating_mul(SPARE_AWAY_FACTOR), now);
    }

    /// Reads the membership. A member acknowledges each of Raft's heartbeats, even while it copies the ledger, so the leader
    /// hears from it as long as its connection receives anything.
    fn observe_members(&mut self, now: Instant) {
        let own = self.census.leader;
        let views = self.context.group.as_ref().map(Group::views);
        let address = address_list::udp_of(&self.context.address.borrow()).to_owned();
        let alone = || vec![Member { number: own, address, votes: true }];
        let members = views.as_ref().map_or_else(alone, |views| views.now().members);
        let mut known = std::mem::take(&mut self.census.members);
        let observe = |member: Member| {
            let number = member.number;
            let mut seen = known.remove(&number).unwrap_or_else(|| SeenMember::new(member.clone(), now));
            let group = self.context.group.as_ref().filter(|_| number != own);
            let connection = group.and_then(|group| group.connection(&member));
            let received_bytes = connection.as_ref().map(|connection| connection.traffic().received_bytes);
            seen.is_caught_up =
                number == own || views.as_ref().is_some_and(|views| views.is_caught_up(number));
            let has_grown = seen.received_bytes.zip(received_bytes).is_some_and(|(old, new)| old != new);
            // Raft's progress starts anew in each term, so it shows who has answered before the first look.
            if number == own || has_grown || (seen.heard_at.is_none() && seen.is_caught_up) {
                seen.heard_at = Some(now);
            }
            seen.received_bytes = received_bytes;
            seen.round_trip = connection.map(|connection| connection.round_trip_time());
            seen.member = member;
            (number, seen)
        };
        self.census.members = members.into_iter().map(observe).collect::<BTreeMap<_, _>>();
        self.suggest_linked_addresses(now);
    }

    /// A peer that has moved while it joined has an empty log, and so knows no member whom it could tell.
    fn suggest_linked_addresses(&self, now: Instant) {
        let Some(group) = &self.context.group else { return };
        for peer in self.census.peers.values().filter(|peer| peer.is_linked(now)) {
            if let Some(member) = peer.member {
                group.suggest_for(member, &peer.address);
            }
        }
    }

    fn measure(&mut self, now: Instant) {
        if self.measure_at.take_if(|due| *due <= now).is_some() {
            let paths = room::copied_paths(&self.context.leader.ledger);
            self.errands.spawn(task::boxed(async move {
                let bytes = task::spawn_blocking(move || room::measure(paths)).await.unwrap_or(0);
                Errand::Measured { bytes, took: now.elapsed() }
            }));
        }
    }

    fn dial_spares(&mut self, now: Instant) {
        let links = self.census.peers.values().filter_map(|peer| peer.link.as_ref());
        let running = links.filter(|link| matches!(link.reach, SpareReach::Dialling { .. })).count();
        let due = self.census.peers.iter().filter_map(|(key, peer)| {
            let link = peer.link.as_ref().filter(|link| link.report.member.is_none())?;
            let SpareReach::Unproven { due, failure } = link.reach else { return None };
            let is_due = due <= now && peer.member.is_none() && self.census.address_obstacle(peer).is_none();
            is_due.then(|| (*key, peer.address.clone(), link.session, failure))
        });
        let due: Vec<_> = due.take(DIALS_MAX.saturating_sub(running)).collect();
        for (peer, address, session, failure) in due {
            if let Some(link) = self.census.link_mut(peer, session) {
                link.reach = SpareReach::Dialling { failure };
            }
            let dialler = self.dialler.clone();
            self.errands.spawn(task::boxed(async move {
                Errand::Dialled { peer, session, result: dialler.dial(peer, &address).await }
            }));
        }
    }

    fn on_dialled(&mut self, peer: NodeId, session: u64, result: Result<(), RoleObstacle>, now: Instant) {
        let name = self.census.name_of(Candidate::Peer(peer)).to_owned();
        let Some(link) = self.census.link_mut(peer, session) else { return };
        let Err(obstacle) = result else {
            link.reach = SpareReach::Proven;
            return;
        };
        // The first attempt may meet a peer that is just changing its listener.
        if link.failed_dials == 1 {
            warn!(%name, "a peer cannot become a coordinator: {obstacle}");
        }
        let due = now + TICK * (1 << link.failed_dials.min(DIAL_DOUBLINGS_MAX));
        link.reach = SpareReach::Unproven { due, failure: Some(obstacle) };
        link.failed_dials = link.failed_dials.saturating_add(1);
    }
}
