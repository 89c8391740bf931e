//! Models one term of a leader: it observes the peers, asks its keeper, and carries out the changes.

use roles::{PeerObservation, RoleAction, RoleChange, RoleReason, RoleSettings};
use wire::peer::PeerRole;

use super::{
    events::{PeerChronicle, PeerEvent},
    invariants::DecisionChecker,
    keeper::SimKeeper,
    machines::{Comeback, MachinePower, SimRosterEntry, SimSite},
    raft::SimRaft,
    scenario::MachineKind,
};
use crate::{invariants::Violation, rng::SimRng};

/// A machine counts as present for this long after the leader has heard from it.
const PRESENCE_MS: u64 = 2000;
const REPORT_INTERVAL_MS: u64 = 1000;
/// A peer finds a new leader within this time.
const LINK_DELAY_MS_MAX: u64 = 2000;
/// Every change but a removal or a demotion begins with an exchange of up to this length.
const PREPARATION_MS_MAX: u64 = 1000;
/// A new reserve has the ledger within this time.
const COPY_MS_MAX: u64 = 5000;
/// The leader gives up on a change after this time. What it has appended may still be committed.
const CHANGE_TIMEOUT_MS: u64 = 5000;

/// What the world shares with its stewards.
#[derive(Debug)]
pub(super) struct SimCluster {
    pub(super) site: SimSite,
    pub(super) raft: SimRaft,
    pub(super) rng: SimRng,
    pub(super) chronicle: PeerChronicle,
    pub(super) failures_per_million: u32,
    /// The number of changes that keepers have begun, unless a busy leader refused them at once.
    pub(super) changes: u64,
    /// The voter that a leader has asked to start an election.
    pub(super) heir: Option<usize>,
}

#[derive(Debug)]
struct SimLink {
    heard_ms: Option<u64>,
    next_report_ms: u64,
}

#[derive(Debug)]
struct SimChange {
    action: RoleAction,
    machine: usize,
    /// `None` once it has begun.
    begins_at_ms: Option<u64>,
    until_ms: u64,
}

pub(super) struct SimSteward {
    pub(super) machine: usize,
    pub(super) term: u64,
    keeper: Box<dyn SimKeeper>,
    checker: DecisionChecker,
    links: Vec<SimLink>,
    /// One for each machine, in their order.
    observations: Vec<PeerObservation>,
    change: Option<SimChange>,
}

impl SimSteward {
    pub(super) fn new(
        cluster: &mut SimCluster,
        machine: usize,
        term: u64,
        settings: RoleSettings,
        keeper: Box<dyn SimKeeper>,
    ) -> Self {
        let SimCluster { site, rng, .. } = cluster;
        let link =
            |_| SimLink { heard_ms: None, next_report_ms: site.now_ms + rng.in_range(0..=LINK_DELAY_MS_MAX) };
        let observations = site.machines.iter().enumerate().map(|(index, other)| PeerObservation {
            id: other.id,
            role: PeerRole::Spare,
            pinned_role: other.listed.pinned_role,
            leads: index == machine,
            zone: other.plan.zone.map(|zone| zone.to_string()),
            is_present: false,
            is_ready: false,
            has_room: true,
            is_leaving: other.listed.is_stopped,
            round_trip_us: None,
        });
        Self {
            machine,
            term,
            keeper,
            checker: DecisionChecker::new(settings, site.machines.len()),
            links: site.all().map(link).collect(),
            observations: observations.collect(),
            change: None,
        }
    }

    pub(super) fn is_changing(&self) -> bool {
        self.change.is_some()
    }

    /// Takes one step. Returns the leaving peers that it releases.
    pub(super) fn step(&mut self, cluster: &mut SimCluster) -> Result<Vec<usize>, Violation> {
        let now_ms = cluster.site.now_ms;
        self.advance_change(cluster);
        self.observe(cluster);
        self.checker.observe(now_ms, &self.observations);
        let decision = self.keeper.next_change(now_ms, &self.observations);
        if let Some(change) = &decision {
            self.announce(cluster, change);
        }
        self.checker.check_decision(decision.as_ref(), &self.observations)?;
        if let Some(change) = &decision {
            self.start_change(cluster, change);
        }
        let mut released = Vec::new();
        for (machine, seen) in self.observations.iter().enumerate() {
            if seen.is_leaving
                && cluster.site.machines[machine].is_leaving()
                && cluster.site.reaches(self.machine, machine)
                && self.keeper.may_stop(seen.id, &self.observations)
            {
                self.checker.check_release(machine, &self.observations)?;
                released.push(machine);
            }
        }
        Ok(released)
    }

    fn observe(&mut self, cluster: &mut SimCluster) {
        let SimCluster { site, raft, rng, .. } = cluster;
        let configuration = raft.configuration(self.machine);
        let own_place_us = site.machines[self.machine].plan.place_us;
        for (index, (seen, link)) in self.observations.iter_mut().zip(&mut self.links).enumerate() {
            let machine = &site.machines[index];
            seen.role = configuration.role(index);
            let reports = machine.plan.kind.is_peer()
                && site.now_ms >= link.next_report_ms
                && site.reaches(self.machine, index);
            if reports {
                link.next_report_ms = site.now_ms + REPORT_INTERVAL_MS;
                seen.has_room = site.has_room(index);
                seen.is_leaving = machine.is_leaving();
                seen.pinned_role = machine.pinned_role;
                seen.round_trip_us =
                    Some(own_place_us.abs_diff(machine.plan.place_us) + rng.in_range(0..=500));
                raft.expel_if_removed(site, self.machine, index);
            }
            let is_spare = seen.role == PeerRole::Spare;
            if (is_spare && reports) || raft.answers(site, self.machine, index) {
                link.heard_ms = Some(site.now_ms);
                seen.is_ready = if is_spare {
                    machine.plan.kind != MachineKind::Firewalled && !raft.holds_ledger(index)
                } else {
                    raft.is_caught_up(index)
                };
            }
            seen.is_present = link.heard_ms.is_some_and(|heard_ms| site.now_ms - heard_ms <= PRESENCE_MS);
            // A member that answers has started again, even before it reports.
            seen.is_leaving &= machine.is_leaving() || link.heard_ms != Some(site.now_ms);
            if reports {
                site.machines[index].listed =
                    SimRosterEntry { pinned_role: seen.pinned_role, is_stopped: seen.is_leaving };
            } else {
                seen.pinned_role = machine.listed.pinned_role;
            }
        }
    }

    fn announce(&self, cluster: &mut SimCluster, change: &RoleChange) {
        let SimCluster { site, raft, chronicle, .. } = cluster;
        let (event, verb) = match change.action {
            RoleAction::Recruit => (PeerEvent::Recruitment, "recruits"),
            RoleAction::Promote => (PeerEvent::Promotion, "promotes"),
            RoleAction::Demote => (PeerEvent::Demotion, "demotes"),
            RoleAction::Remove => (PeerEvent::Removal, "removes"),
            RoleAction::Lead => (PeerEvent::Handover, "hands over to"),
        };
        let is_stale =
            |machine: usize| self.observations[machine].is_present != site.reaches(self.machine, machine);
        chronicle.note(event);
        chronicle.note_if(
            event == PeerEvent::Promotion && change.reason == RoleReason::Zones,
            PeerEvent::ZoneSwap,
        );
        chronicle.note_if(self.term < raft.latest_term(), PeerEvent::DeposedChange);
        chronicle.note_if(site.all().any(is_stale), PeerEvent::StaleChange);
        let reason = change.describe(|id| site.name(id));
        chronicle
            .tell(site.now_ms, format_args!("m{} {verb} {}: {reason}", self.machine, site.name(change.peer)));
    }

    fn start_change(&mut self, cluster: &mut SimCluster, change: &RoleChange) {
        let Some(machine) = cluster.site.index_of(change.peer) else { return };
        let now_ms = cluster.site.now_ms;
        let is_lowering = matches!(change.action, RoleAction::Demote | RoleAction::Remove);
        let preparation_ms_max = if is_lowering { 0 } else { PREPARATION_MS_MAX };
        let begins_at_ms = Some(now_ms + cluster.rng.in_range(0..=preparation_ms_max));
        self.change = Some(SimChange {
            action: change.action,
            machine,
            begins_at_ms,
            until_ms: now_ms + CHANGE_TIMEOUT_MS,
        });
        cluster.changes += u64::from(!is_lowering || cluster.raft.is_idle(self.machine));
        self.advance_change(cluster);
        if is_lowering && self.observations[machine].pinned_role.is_some() {
            self.bring_back_unnoticed_losses(cluster);
        }
    }

    /// An owner who pins one of three voters to a lower role gives up the tolerance of a loss. That includes a loss which the
    /// leader has not noticed yet, so the world takes it back.
    fn bring_back_unnoticed_losses(&self, cluster: &mut SimCluster) {
        for (machine, seen) in cluster.site.machines.iter_mut().zip(&self.observations) {
            if machine.is_gone() && seen.is_present {
                machine.power = MachinePower::Down(Comeback::At(cluster.site.now_ms));
            }
        }
    }

    fn advance_change(&mut self, cluster: &mut SimCluster) {
        let now_ms = cluster.site.now_ms;
        let Some(change) = &mut self.change else { return };
        let succeeded = match change.begins_at_ms {
            Some(begins_at_ms) if now_ms < begins_at_ms => return,
            Some(_) => {
                change.begins_at_ms = None;
                if !cluster.rng.happens(cluster.failures_per_million)
                    && cluster.begin(self.machine, change.action, change.machine)
                {
                    return;
                }
                false
            }
            // A handover that succeeds ends this term.
            None if change.action != RoleAction::Lead && cluster.raft.is_idle(self.machine) => true,
            None if now_ms < change.until_ms => return,
            None => false,
        };
        self.change = None;
        self.keeper.finished(now_ms, succeeded);
        self.checker.note_end(now_ms, succeeded);
        if !succeeded {
            cluster.chronicle.note(PeerEvent::FailedChange);
            cluster.chronicle.tell(now_ms, format_args!("the change of m{} fails", self.machine));
        }
    }
}

impl SimCluster {
    /// Begins a change for a keeper or an operator. Returns `false` if the leader refuses it.
    pub(super) fn begin(&mut self, leader: usize, action: RoleAction, machine: usize) -> bool {
        let Self { site, raft, rng, .. } = self;
        let configuration = raft.configuration(leader);
        let is_ready = raft.answers(site, leader, machine) && raft.is_caught_up(machine);
        match (action, configuration.role(machine)) {
            _ if !raft.is_idle(leader) => return false,
            (RoleAction::Recruit, PeerRole::Spare)
                if site.reaches(leader, machine) && !raft.holds_ledger(machine) =>
            {
                raft.admit(leader, machine, site.now_ms + rng.in_range(0..=COPY_MS_MAX));
            }
            (RoleAction::Promote, PeerRole::Reserve) if is_ready => {
                raft.append(leader, configuration.promoting(machine));
            }
            (RoleAction::Demote, PeerRole::Voter) if machine != leader => {
                raft.append(leader, configuration.demoting(machine, leader));
            }
            (RoleAction::Remove, PeerRole::Voter | PeerRole::Reserve) if machine != leader => {
                raft.append(leader, configuration.removing(machine));
            }
            (RoleAction::Lead, PeerRole::Voter) if is_ready && machine != leader => self.heir = Some(machine),
            _ => return false,
        }
        true
    }
}
