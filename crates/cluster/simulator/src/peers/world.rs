//! Runs one world of peers: first its faults, then until it rests, and then for a week if a peer is away for one.

use roles::{RoleAction, RoleSettings};
use wire::peer::PeerRole;

use super::{
    events::{PeerChronicle, PeerEvent},
    invariants::{changes_max, rest_after_ms_max, unrest},
    keeper::{MakeKeeper, SimKeeper},
    machines::{Comeback, FlapCycle, MachinePower, SimMachine, SimSite},
    raft::{SimRaft, SimVictory},
    scenario::{FaultTarget, PeerFault, PeerFaultKind, PeerScenario},
    steward::{SimCluster, SimSteward},
};
use crate::{
    invariants::Violation,
    rng::{RngStream, SimRng},
};

const STEP_MS: u64 = 250;
/// Nothing happens in a week of rest, so it passes in steps of this length.
const RESTING_STEP_MS: u64 = 6 * 3_600_000;
const WEEK_MS: u64 = 7 * 24 * 3_600_000;
/// A leaving peer stops without a release after this time.
const STOP_TIMEOUT_MS: u64 = 20_000;
/// A world rests once it has kept its goal, without a change, for this many times `replace_after_ms`.
const RESTING_PERIODS: u64 = 2;
/// The chance, in a million, of what takes a few steps: a member's election timer, or a fault's hit on a change.
const SOON_PER_MILLION: u32 = 400_000;

#[derive(Debug, Clone)]
pub struct PeerWorldReport {
    pub chronicle: PeerChronicle,
    /// The time from the end of the faults to the goal. `None` if the world did not get there.
    pub rested_after_ms: Option<u64>,
    pub violation: Option<Violation>,
}

/// Runs a world until it rests or violates an invariant. `make` gives the keeper of each term. With `keeps_lines` the
/// chronicle has a line for each event.
pub fn run_peer_world(
    scenario: &PeerScenario,
    make: &dyn Fn(RoleSettings) -> Box<dyn SimKeeper>,
    keeps_lines: bool,
) -> PeerWorldReport {
    let site = SimSite::new(&scenario.machines);
    let cluster = SimCluster {
        raft: SimRaft::new(&site),
        site,
        rng: SimRng::new(scenario.seed, RngStream::Network),
        chronicle: PeerChronicle::new(keeps_lines),
        failures_per_million: scenario.failures_per_million,
        changes: 0,
        heir: None,
    };
    let mut world = PeerWorld { scenario, make, cluster, stewards: Vec::new() };
    let result = world.run();
    PeerWorldReport {
        chronicle: world.cluster.chronicle,
        rested_after_ms: result.as_ref().ok().copied(),
        violation: result.err(),
    }
}

struct PeerWorld<'a> {
    scenario: &'a PeerScenario,
    make: MakeKeeper<'a>,
    cluster: SimCluster,
    /// One for each machine that believes that it leads.
    stewards: Vec<SimSteward>,
}

impl PeerWorld<'_> {
    /// Returns the time from the end of the faults to the goal.
    fn run(&mut self) -> Result<u64, Violation> {
        self.introduce();
        let mut faults = self.scenario.faults.clone();
        while self.cluster.site.now_ms < self.scenario.calm_at_ms {
            self.step(STEP_MS)?;
            faults.retain(|fault| !self.inject_if_due(fault));
        }
        while self.cluster.site.machines.iter().any(SimMachine::is_in_transit) {
            self.step(STEP_MS)?;
        }
        self.cluster.failures_per_million = 0;
        self.cluster.chronicle.tell(self.cluster.site.now_ms, format_args!("the faults end"));
        let rested_after_ms = self.come_to_rest()?;

        let away = MachinePower::Down(Comeback::AfterWeek);
        if self.cluster.site.machines.iter().any(|machine| machine.power == away) {
            for _ in 0..WEEK_MS / RESTING_STEP_MS {
                self.step(RESTING_STEP_MS)?;
            }
            let SimCluster { site, chronicle, .. } = &mut self.cluster;
            for machine in site.machines.iter_mut().filter(|machine| machine.power == away) {
                machine.power = MachinePower::Down(Comeback::At(site.now_ms));
                chronicle.note(PeerEvent::ReturnAfterWeek);
            }
            self.come_to_rest()?;
        }
        Ok(rested_after_ms)
    }

    fn introduce(&mut self) {
        let PeerScenario { settings, machines, .. } = self.scenario;
        let chronicle = &mut self.cluster.chronicle;
        chronicle.note_if(machines.iter().any(|plan| plan.zone.is_some()), PeerEvent::ZonedWorld);
        chronicle.note_if(machines.iter().any(|plan| !plan.kind.is_peer()), PeerEvent::MixedWorld);
        chronicle.tell(
            0,
            format_args!("{} voters, replaced after {} ms", settings.voters, settings.replace_after_ms),
        );
        for (machine, plan) in machines.iter().enumerate() {
            let zone = plan.zone.map_or_default(|zone| format!(" in zone {zone}"));
            chronicle.tell(0, format_args!("m{machine} is a {:?}{zone}", plan.kind));
        }
    }

    /// Returns the time that it took to reach the goal.
    fn come_to_rest(&mut self) -> Result<u64, Violation> {
        let settings = self.scenario.settings;
        let start_ms = self.cluster.site.now_ms;
        let changes_at_start = self.cluster.changes;
        let mut restless_ms = start_ms;
        while self.cluster.site.now_ms - restless_ms < RESTING_PERIODS * settings.replace_after_ms {
            self.step(STEP_MS)?;
            let SimCluster { site, raft, changes, .. } = &self.cluster;
            let changes = changes - changes_at_start;
            if changes > changes_max(site) {
                return Err(Violation {
                    invariant: "bounded churn",
                    detail: format!("{changes} changes without a fault"),
                });
            }
            let flaw = unrest(settings, site, raft).or_else(|| self.is_changing().then_some("a change runs"));
            let Some(flaw) = flaw else { continue };
            restless_ms = site.now_ms;
            if restless_ms - start_ms > rest_after_ms_max(settings) {
                let detail = format!("{} s after the last fault, {flaw}", (restless_ms - start_ms) / 1000);
                return Err(Violation { invariant: "the roles converge", detail });
            }
        }
        Ok(restless_ms - start_ms)
    }

    fn is_changing(&self) -> bool {
        self.stewards.iter().any(SimSteward::is_changing)
    }

    fn step(&mut self, step_ms: u64) -> Result<(), Violation> {
        self.cluster.site.now_ms += step_ms;
        self.start_and_stop_machines();
        let SimCluster { site, raft, rng, .. } = &mut self.cluster;
        for steward in &self.stewards {
            raft.replicate(site, rng, steward.machine);
        }
        self.hold_elections()?;
        self.stewards.retain(|steward| self.cluster.raft.leading_term(steward.machine) == Some(steward.term));
        let mut released = Vec::new();
        for steward in &mut self.stewards {
            if self.cluster.raft.leading_term(steward.machine).is_some() {
                released.extend(steward.step(&mut self.cluster)?);
            }
        }
        for machine in released {
            self.finish_stop(machine, PeerEvent::Release);
        }
        let SimCluster { site, raft, .. } = &self.cluster;
        if !raft.can_recover(|machine| !site.machines[machine].is_gone()) {
            let detail = "a change needs the votes of machines that are gone".to_owned();
            return Err(Violation { invariant: "a majority is kept", detail });
        }
        Ok(())
    }

    fn start_and_stop_machines(&mut self) {
        let now_ms = self.cluster.site.now_ms;
        for machine in self.cluster.site.all() {
            match self.cluster.site.machines[machine].power {
                MachinePower::Down(Comeback::At(at_ms)) if now_ms >= at_ms => {
                    let starting = &mut self.cluster.site.machines[machine];
                    starting.power = MachinePower::Running;
                    starting.pinned_role = starting.next_pinned_role;
                    self.cluster.chronicle.tell(now_ms, format_args!("m{machine} starts"));
                }
                MachinePower::Leaving { until_ms, .. } if now_ms >= until_ms => {
                    self.finish_stop(machine, PeerEvent::UnreleasedStop);
                }
                _ => {}
            }
        }
    }

    fn hold_elections(&mut self) -> Result<(), Violation> {
        let heir = self.cluster.heir.take();
        for machine in self.cluster.site.all() {
            let SimCluster { site, raft, rng, .. } = &mut self.cluster;
            let is_heir = heir == Some(machine);
            let stands = is_heir || (raft.misses_leader(site, machine) && rng.happens(SOON_PER_MILLION));
            if stands
                && site.machines[machine].is_up()
                && let Some(victory) = raft.campaign(site, machine, is_heir)
            {
                self.begin_term(victory)?;
            }
        }
        Ok(())
    }

    fn begin_term(&mut self, victory: SimVictory) -> Result<(), Violation> {
        let SimVictory { leader, term, has_all_committed, drops_change } = victory;
        let SimCluster { site, raft, chronicle, .. } = &mut self.cluster;
        let configuration = raft.configuration(leader);
        let voters: Vec<String> =
            configuration.in_role(PeerRole::Voter).map(|voter| format!("m{voter}")).collect();
        chronicle.note(PeerEvent::Election);
        chronicle.note_if(configuration.is_joint(), PeerEvent::InheritedJoint);
        chronicle.note_if(term > 1 && voters.len().is_multiple_of(2), PeerEvent::InheritedEven);
        chronicle.note_if(drops_change, PeerEvent::LostChange);
        chronicle.tell(
            site.now_ms,
            format_args!("m{leader} leads term {term}, with the voters {}", voters.join(" ")),
        );
        if !has_all_committed {
            return Err(Violation {
                invariant: "one history",
                detail: format!("m{leader} lacks a committed entry"),
            });
        }
        let settings = self.scenario.settings;
        self.stewards.push(SimSteward::new(&mut self.cluster, leader, term, settings, (self.make)(settings)));
        Ok(())
    }

    fn finish_stop(&mut self, machine: usize, event: PeerEvent) {
        if let MachinePower::Leaving { comeback, .. } = self.cluster.site.machines[machine].power {
            self.cluster.chronicle.note(event);
            self.power_off(machine, comeback);
        }
    }

    /// A machine that the majority cannot do without returns when the faults end, and so does one that is no peer.
    fn power_off(&mut self, machine: usize, comeback: Comeback) {
        let SimCluster { site, raft, chronicle, .. } = &mut self.cluster;
        let is_dispensable = site.machines[machine].plan.kind.is_peer()
            && raft.can_recover(|other| other != machine && !site.machines[other].is_gone());
        let comeback = match comeback {
            Comeback::AfterWeek | Comeback::Never if !is_dispensable => {
                Comeback::At(self.scenario.calm_at_ms)
            }
            comeback => comeback,
        };
        site.machines[machine].power = MachinePower::Down(comeback);
        raft.step_down(machine);
        chronicle.note_if(comeback == Comeback::Never, PeerEvent::Loss);
        let duration = match comeback {
            Comeback::At(_) => "",
            Comeback::AfterWeek => " for a week",
            Comeback::Never => " for good",
        };
        chronicle.tell(site.now_ms, format_args!("m{machine} is down{duration}"));
    }

    /// Returns whether the fault has happened.
    fn inject_if_due(&mut self, fault: &PeerFault) -> bool {
        if self.cluster.site.now_ms < fault.at_ms
            || (fault.awaits_change && !(self.is_changing() && self.cluster.rng.happens(SOON_PER_MILLION)))
        {
            return false;
        }
        let SimCluster { site, raft, rng, chronicle, .. } = &mut self.cluster;
        let leader = raft.leader();
        let configuration = leader.map_or_default(|leader| raft.configuration(leader));
        let is_target = |machine: &usize| match (fault.kind, fault.target) {
            _ if site.machines[*machine].power != MachinePower::Running => false,
            (PeerFaultKind::Pin(_), _) if !site.machines[*machine].plan.kind.is_peer() => false,
            (_, FaultTarget::Machine(target)) => *machine == target,
            (PeerFaultKind::OperatorPromotes, _) => configuration.role(*machine) == PeerRole::Reserve,
            (PeerFaultKind::OperatorHandsOver, _) | (_, FaultTarget::Voter) => {
                configuration.role(*machine) == PeerRole::Voter
            }
            (_, FaultTarget::Leader) => leader == Some(*machine),
            (_, FaultTarget::Anybody) => true,
        };
        let targets: Vec<usize> = site.all().filter(is_target).collect();
        let Some(machine) = rng.pick(&targets) else { return false };
        chronicle
            .tell(site.now_ms, format_args!("fault at m{machine}: {:?}, {} ms", fault.kind, fault.lasts_ms));
        self.inject(fault, machine);
        true
    }

    fn inject(&mut self, fault: &PeerFault, machine: usize) {
        let is_changing = self.is_changing();
        let SimCluster { site, raft, rng, chronicle, .. } = &mut self.cluster;
        let until_ms = (site.now_ms + fault.lasts_ms).min(self.scenario.calm_at_ms);
        match fault.kind {
            PeerFaultKind::Flap { up_ms, down_ms } => {
                site.machines[machine].flap =
                    Some(FlapCycle { since_ms: site.now_ms, until_ms, up_ms, down_ms });
                chronicle.note(PeerEvent::Flapping);
            }
            PeerFaultKind::Crash | PeerFaultKind::Loss | PeerFaultKind::WeekAway => {
                chronicle.note(PeerEvent::Crash);
                chronicle
                    .note_if(is_changing && raft.leader() == Some(machine), PeerEvent::LeaderLostInChange);
                let comeback = match fault.kind {
                    PeerFaultKind::Loss => Comeback::Never,
                    PeerFaultKind::WeekAway => Comeback::AfterWeek,
                    _ => Comeback::At(until_ms),
                };
                self.power_off(machine, comeback);
            }
            PeerFaultKind::Stop => self.stop(machine, Comeback::At(until_ms)),
            PeerFaultKind::StopForGood => self.stop(machine, Comeback::Never),
            PeerFaultKind::Pin(role) => {
                site.machines[machine].next_pinned_role = role;
                chronicle.note(PeerEvent::Pin);
                self.stop(machine, Comeback::At(until_ms));
            }
            PeerFaultKind::StopOfAll => {
                chronicle.note(PeerEvent::StopOfAll);
                for machine in site.all() {
                    self.stop(machine, Comeback::At(until_ms));
                }
            }
            PeerFaultKind::Partition => {
                for (index, other) in site.machines.iter_mut().enumerate() {
                    other.is_on_far_side = index == machine || rng.happens(300_000);
                }
                site.partitioned_until_ms = until_ms;
                chronicle.note(PeerEvent::Partition);
                chronicle.note_if(is_changing, PeerEvent::PartitionInChange);
            }
            PeerFaultKind::FullDisk | PeerFaultKind::FullDiskForGood => {
                let is_for_good = fault.kind == PeerFaultKind::FullDiskForGood;
                site.machines[machine].full_until_ms = if is_for_good { u64::MAX } else { until_ms };
                chronicle.note(PeerEvent::FullDisk);
            }
            PeerFaultKind::OperatorPromotes => self.command(RoleAction::Promote, machine),
            PeerFaultKind::OperatorRemoves => self.command(RoleAction::Remove, machine),
            PeerFaultKind::OperatorHandsOver => self.command(RoleAction::Lead, machine),
        }
    }

    /// A peer waits for its release, and any other member stops at once.
    fn stop(&mut self, machine: usize, comeback: Comeback) {
        let SimCluster { site, chronicle, .. } = &mut self.cluster;
        if site.machines[machine].power != MachinePower::Running {
            return;
        }
        if site.machines[machine].plan.kind.is_peer() {
            site.machines[machine].power =
                MachinePower::Leaving { until_ms: site.now_ms + STOP_TIMEOUT_MS, comeback };
            chronicle.note(PeerEvent::Stop);
        } else {
            self.power_off(machine, comeback);
        }
    }

    /// The operator removes only peers, and none that the majority needs.
    fn command(&mut self, action: RoleAction, machine: usize) {
        let SimCluster { site, raft, .. } = &self.cluster;
        let Some(leader) = raft.leader() else { return };
        let is_sensible = action != RoleAction::Remove
            || (site.machines[machine].plan.kind.is_peer()
                && raft
                    .configuration(leader)
                    .removing(machine)
                    .has_quorum(|other| site.reaches(leader, other)));
        let has_begun = is_sensible && self.cluster.begin(leader, action, machine);
        self.cluster.chronicle.note_if(has_begun, PeerEvent::OperatorCommand);
    }
}
