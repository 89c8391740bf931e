//! Models Raft's membership as the crate `group` has it.
//!
//! A configuration takes effect when it is appended. A change of voters appends a joint configuration, and once that is
//! committed, the new one. Whichever leader finds a committed joint configuration completes it. A leader learns that it is
//! deposed only from a member with a later term. The logs hold only configurations and the first entry of each term; all
//! of them form one tree, and a log is named by its last entry.

use wire::peer::PeerRole;

use super::{
    machines::SimSite,
    scenario::{MACHINES_MAX, MachineKind},
};
use crate::rng::SimRng;

/// A member refuses to vote for this long after it has heard from a leader.
const LEASE_MS: u64 = 350;
/// The chance that an entry reaches a follower in one step, in a million.
const DELIVERED_PER_MILLION: u32 = 750_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct SimSeat {
    /// A machine that joins again gets a new number, and cannot vote under the old one.
    number: u32,
    votes_in_old: bool,
    votes_in_new: bool,
    /// The number of the leader that is taking its vote, and keeps it as a reserve. Any other leader completes that change as a removal.
    demoted_by: Option<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct SimConfiguration([Option<SimSeat>; MACHINES_MAX]);

impl SimConfiguration {
    /// In a joint configuration the voters of both halves count.
    pub(super) fn role(&self, machine: usize) -> PeerRole {
        match self.0[machine] {
            Some(seat) if seat.votes_in_old || seat.votes_in_new => PeerRole::Voter,
            Some(_) => PeerRole::Reserve,
            None => PeerRole::Spare,
        }
    }

    pub(super) fn in_role(&self, role: PeerRole) -> impl Iterator<Item = usize> {
        (0..MACHINES_MAX).filter(move |machine| self.role(*machine) == role)
    }

    fn number(&self, machine: usize) -> Option<u32> {
        self.0[machine].map(|seat| seat.number)
    }

    pub(super) fn is_joint(&self) -> bool {
        self.0.iter().flatten().any(|seat| seat.votes_in_old != seat.votes_in_new)
    }

    /// Returns whether the machines that `agree` are a majority of both halves.
    pub(super) fn has_quorum(&self, agree: impl Fn(usize) -> bool) -> bool {
        let mut old_margin = 0;
        let mut new_margin = 0;
        for (machine, seat) in self.0.iter().enumerate() {
            let Some(seat) = seat else { continue };
            let vote = if agree(machine) { 1 } else { -1 };
            old_margin += vote * i32::from(seat.votes_in_old);
            new_margin += vote * i32::from(seat.votes_in_new);
        }
        old_margin > 0 && new_margin > 0
    }

    /// Returns the first step of giving a member a vote.
    pub(super) fn promoting(mut self, machine: usize) -> Self {
        self.0[machine] = self.0[machine].map(|seat| SimSeat { votes_in_new: true, ..seat });
        self
    }

    /// Returns the first step of removing a member, which for a reserve is the only one.
    pub(super) fn removing(mut self, machine: usize) -> Self {
        let voter = self.0[machine].filter(|seat| seat.votes_in_old);
        self.0[machine] = voter.map(|seat| SimSeat { votes_in_new: false, demoted_by: None, ..seat });
        self
    }

    /// Returns the first step of making a voter a reserve.
    pub(super) fn demoting(mut self, machine: usize, leader: usize) -> Self {
        self.0[machine] = self.0[machine].map(|seat| SimSeat {
            votes_in_new: false,
            demoted_by: self.number(leader),
            ..seat
        });
        self
    }

    /// A leader undoes its own removal. If it crashed before the others had that entry, they could need its vote, which
    /// its longer log denies them, and without a vote it would not stand itself.
    fn completed_by(self, leader: usize) -> Self {
        if self.0[leader].is_some_and(|seat| !seat.votes_in_new) {
            return Self(
                self.0.map(|seat| seat.map(|seat| SimSeat { votes_in_new: seat.votes_in_old, ..seat })),
            );
        }
        Self(self.0.map(|seat| {
            let kept = seat.filter(|seat| {
                seat.votes_in_new || !seat.votes_in_old || seat.demoted_by == self.number(leader)
            });
            kept.map(|seat| SimSeat { votes_in_old: seat.votes_in_new, ..seat })
        }))
    }
}

#[derive(Debug)]
struct SimLogEntry {
    parent: Option<usize>,
    term: u64,
    configuration: SimConfiguration,
}

/// What a machine holds while it is a member, or believes so.
#[derive(Debug, Clone, Copy)]
struct SimReplica {
    number: u32,
    term: u64,
    last: Option<usize>,
    /// A new member receives the ledger until then.
    copies_until_ms: u64,
    heard_leader_ms: u64,
    leads: bool,
    /// The leader's last entry that it knows to be committed.
    committed: Option<usize>,
}

/// What a new leader starts from.
#[derive(Debug, Clone, Copy)]
pub(super) struct SimVictory {
    pub(super) leader: usize,
    pub(super) term: u64,
    pub(super) has_all_committed: bool,
    /// Whether an earlier leader has appended a change that this one lacks.
    pub(super) drops_change: bool,
}

#[derive(Debug)]
pub(super) struct SimRaft {
    /// In the order in which they were appended. The first one founds the group.
    entries: Vec<SimLogEntry>,
    replicas: Vec<Option<SimReplica>>,
    /// The last entry that any leader has committed.
    committed: usize,
    next_number: u32,
}

impl SimRaft {
    pub(super) fn new(site: &SimSite) -> Self {
        let mut raft = Self {
            entries: Vec::new(),
            replicas: vec![None; site.machines.len()],
            committed: 0,
            next_number: 0,
        };
        let mut configuration = SimConfiguration::default();
        for machine in site.all() {
            let votes = match site.machines[machine].plan.kind {
                MachineKind::Founder | MachineKind::FixedVoter => true,
                MachineKind::FixedReserve => false,
                MachineKind::Joiner | MachineKind::Firewalled => continue,
            };
            let number = raft.create_replica(machine, Some(0), 0);
            configuration.0[machine] =
                Some(SimSeat { number, votes_in_old: votes, votes_in_new: votes, demoted_by: None });
        }
        raft.entries.push(SimLogEntry { parent: None, term: 0, configuration });
        raft
    }

    fn create_replica(&mut self, machine: usize, last: Option<usize>, copies_until_ms: u64) -> u32 {
        let number = self.next_number;
        self.next_number += 1;
        self.replicas[machine] = Some(SimReplica {
            number,
            term: 0,
            last,
            copies_until_ms,
            heard_leader_ms: 0,
            leads: false,
            committed: None,
        });
        number
    }

    /// Returns the term in which the machine believes that it leads.
    pub(super) fn leading_term(&self, machine: usize) -> Option<u64> {
        self.replicas[machine].filter(|replica| replica.leads).map(|replica| replica.term)
    }

    pub(super) fn latest_term(&self) -> u64 {
        self.entries.iter().map(|entry| entry.term).max().unwrap_or(0)
    }

    /// Returns the leader of the latest term, if it still leads.
    pub(super) fn leader(&self) -> Option<usize> {
        let term = self.latest_term();
        (0..self.replicas.len()).find(|machine| self.leading_term(*machine) == Some(term))
    }

    pub(super) fn holds_ledger(&self, machine: usize) -> bool {
        self.replicas[machine].is_some()
    }

    pub(super) fn is_caught_up(&self, machine: usize) -> bool {
        self.last(machine).is_some()
    }

    fn last(&self, machine: usize) -> Option<usize> {
        self.replicas[machine]?.last
    }

    /// Returns the newest configuration in the machine's log, which is empty if it has none.
    pub(super) fn configuration(&self, machine: usize) -> SimConfiguration {
        self.last(machine).map_or_default(|last| self.entries[last].configuration)
    }

    /// Returns whether `machine` runs the member that `configuration` has for it.
    fn fills_seat(&self, configuration: &SimConfiguration, machine: usize) -> bool {
        let replica = self.replicas[machine];
        configuration.0[machine].zip(replica).is_some_and(|(seat, replica)| seat.number == replica.number)
    }

    /// Returns whether `machine` answers the leader as one of its members.
    pub(super) fn answers(&self, site: &SimSite, leader: usize, machine: usize) -> bool {
        site.reaches(leader, machine)
            && self
                .last(leader)
                .is_some_and(|last| self.fills_seat(&self.entries[last].configuration, machine))
    }

    /// Returns whether the leader has committed its whole log, so that it can begin a change.
    pub(super) fn is_idle(&self, leader: usize) -> bool {
        self.replicas[leader].is_some_and(|replica| replica.leads && replica.committed == replica.last)
    }

    /// Returns whether the machines that `survive` can elect a leader, whichever pending entries are committed.
    pub(super) fn can_recover(&self, survive: impl Fn(usize) -> bool) -> bool {
        let mut possible =
            (self.committed..self.entries.len()).filter(|last| self.contains(*last, self.committed));
        possible.all(|last| self.entries[last].configuration.has_quorum(&survive))
    }

    fn contains(&self, last: usize, entry: usize) -> bool {
        std::iter::successors(Some(last), |at| self.entries[*at].parent).any(|at| at == entry)
    }

    pub(super) fn append(&mut self, leader: usize, configuration: SimConfiguration) {
        let Some(replica) = &mut self.replicas[leader] else { return };
        self.entries.push(SimLogEntry { parent: replica.last, term: replica.term, configuration });
        replica.last = Some(self.entries.len() - 1);
    }

    /// Begins to add a spare as a reserve.
    pub(super) fn admit(&mut self, leader: usize, spare: usize, copies_until_ms: u64) {
        let number = self.create_replica(spare, None, copies_until_ms);
        let mut configuration = self.configuration(leader);
        configuration.0[spare] =
            Some(SimSeat { number, votes_in_old: false, votes_in_new: false, demoted_by: None });
        self.append(leader, configuration);
    }

    /// Makes `machine` delete its ledger if a majority confirms that it is no member.
    pub(super) fn expel_if_removed(&mut self, site: &SimSite, leader: usize, machine: usize) {
        let configuration = self.configuration(leader);
        let term = self.leading_term(leader);
        let confirms = |member: usize| {
            self.answers(site, leader, member) && self.replicas[member].map(|replica| replica.term) == term
        };
        if self.holds_ledger(machine)
            && !self.fills_seat(&configuration, machine)
            && self.is_idle(leader)
            && configuration.has_quorum(confirms)
        {
            self.replicas[machine] = None;
        }
    }

    pub(super) fn step_down(&mut self, machine: usize) {
        if let Some(replica) = &mut self.replicas[machine] {
            replica.leads = false;
        }
    }

    /// Sends the leader's heartbeats and entries, and commits what a quorum has.
    pub(super) fn replicate(&mut self, site: &SimSite, rng: &mut SimRng, leader: usize) {
        let Some(term) = self.leading_term(leader) else { return };
        let Some(last) = self.last(leader) else { return };
        let configuration = self.entries[last].configuration;
        for machine in site.all() {
            let answers = self.answers(site, leader, machine);
            let Some(replica) = self.replicas[machine].as_mut().filter(|_| answers) else { continue };
            if replica.term > term {
                return self.step_down(leader);
            }
            replica.term = term;
            replica.leads = machine == leader;
            replica.heard_leader_ms = site.now_ms;
            if replica.last != Some(last)
                && site.now_ms >= replica.copies_until_ms
                && rng.happens(DELIVERED_PER_MILLION)
            {
                replica.last = Some(last);
            }
        }
        if !configuration
            .has_quorum(|machine| self.answers(site, leader, machine) && self.last(machine) == Some(last))
        {
            return;
        }
        self.committed = self.committed.max(last);
        if let Some(replica) = &mut self.replicas[leader] {
            replica.committed = Some(last);
        }
        if configuration.is_joint() {
            self.append(leader, configuration.completed_by(leader));
        }
    }

    pub(super) fn misses_leader(&self, site: &SimSite, machine: usize) -> bool {
        self.replicas[machine].is_some_and(|replica| site.now_ms > replica.heard_leader_ms + LEASE_MS)
    }

    /// Holds an election. In a handover the members vote although they have a leader.
    pub(super) fn campaign(
        &mut self,
        site: &SimSite,
        candidate: usize,
        is_handover: bool,
    ) -> Option<SimVictory> {
        let last = self.last(candidate)?;
        let configuration = self.entries[last].configuration;
        // Within a term, a later entry has a higher place in `entries`.
        let recency = |machine| self.last(machine).map(|last| (self.entries[last].term, last));
        let grants = |machine: usize| {
            self.answers(site, candidate, machine)
                && recency(machine) <= recency(candidate)
                && (is_handover || self.misses_leader(site, machine))
        };
        if configuration.role(candidate) != PeerRole::Voter || !configuration.has_quorum(grants) {
            return None;
        }
        let electors: Vec<usize> =
            configuration.in_role(PeerRole::Voter).filter(|voter| grants(*voter)).collect();
        let term =
            electors.iter().filter_map(|voter| self.replicas[*voter]).map(|replica| replica.term).max()? + 1;
        for voter in electors {
            if let Some(replica) = &mut self.replicas[voter] {
                replica.term = term;
                replica.leads = voter == candidate;
                replica.heard_leader_ms = site.now_ms;
            }
        }
        let victory = SimVictory {
            leader: candidate,
            term,
            has_all_committed: self.contains(last, self.committed),
            drops_change: self.entries.last().is_some_and(|newest| newest.configuration != configuration),
        };
        self.append(candidate, configuration);
        Some(victory)
    }
}
