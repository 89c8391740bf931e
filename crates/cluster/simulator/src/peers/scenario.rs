//! Draws the machines and the faults of a world of peers from a seed.

use roles::RoleSettings;
use wire::peer::PeerRole;

use crate::rng::{RngStream, SimRng};

/// A world has at most this many machines.
pub(super) const MACHINES_MAX: usize = 12;
/// Faults last for this many times `replace_after_ms`.
const FAULTY_PERIODS: u64 = 12;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerScenario {
    pub seed: u64,
    pub settings: RoleSettings,
    /// At most twelve. The first one is a voter.
    pub machines: Vec<MachinePlan>,
    pub faults: Vec<PeerFault>,
    /// How many in a million changes fail for no visible reason, until `calm_at_ms`.
    pub failures_per_million: u32,
    /// Every fault that is not for good ends by this time, except that a peer may still be stopping.
    pub calm_at_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MachinePlan {
    pub kind: MachineKind,
    pub zone: Option<u8>,
    /// The round trip between two machines is the distance of their places.
    pub place_us: u64,
    pub starts_at_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MachineKind {
    /// A peer that is a voter from the start.
    Founder,
    Joiner,
    /// A peer whose address does not answer, so that it is never ready.
    Firewalled,
    FixedVoter,
    FixedReserve,
}

impl MachineKind {
    pub(super) fn is_peer(self) -> bool {
        !matches!(self, Self::FixedVoter | Self::FixedReserve)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerFault {
    pub at_ms: u64,
    /// Whether it waits from `at_ms` on for a change of roles to interrupt.
    pub awaits_change: bool,
    pub kind: PeerFaultKind,
    pub target: FaultTarget,
    pub lasts_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultTarget {
    Leader,
    Voter,
    Anybody,
    Machine(usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerFaultKind {
    /// The machine's network comes and goes.
    Flap {
        up_ms: u64,
        down_ms: u64,
    },
    Crash,
    /// A crash for good.
    Loss,
    /// A crash after which the peer returns a week later.
    WeekAway,
    Stop,
    StopForGood,
    StopOfAll,
    /// A stop after which the peer starts with this pinned role.
    Pin(Option<PeerRole>),
    /// Cuts off the target with a random set of others.
    Partition,
    FullDisk,
    FullDiskForGood,
    OperatorPromotes,
    OperatorRemoves,
    OperatorHandsOver,
}

impl PeerScenario {
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        let rng = &mut SimRng::new(seed, RngStream::Scenario);
        let settings = RoleSettings {
            voters: rng.pick(&[3, 3, 5]).unwrap_or(3),
            replace_after_ms: rng.pick(&[1000, 4000, 8000, 15_000]).unwrap_or(1000),
        };
        // Elections and reports take as long under every setting, so a short one must not crowd the faults.
        let period_ms = settings.replace_after_ms.max(4000);
        let calm_at_ms = FAULTY_PERIODS * period_ms;
        let machines = draw_machines(rng, calm_at_ms);
        let mut faults: Vec<_> = (0..rng.in_range(0..=14)).map(|_| draw_fault(rng, period_ms)).collect();
        let failures_per_million = rng.pick(&[0, 0, 50_000, 300_000]).unwrap_or(0);
        if rng.happens(400_000) {
            faults.extend((0..rng.in_range(1..=6)).map(|_| draw_pin(rng, period_ms)));
        }
        Self { seed, settings, machines, faults, failures_per_million, calm_at_ms }
    }
}

fn draw_machines(rng: &mut SimRng, calm_at_ms: u64) -> Vec<MachinePlan> {
    let mut kinds = Vec::new();
    let is_mixed = rng.happens(250_000);
    if !is_mixed || rng.happens(500_000) {
        kinds.push(MachineKind::Founder);
    }
    if is_mixed {
        kinds.extend((0..rng.in_range(1..=4)).map(|_| MachineKind::FixedVoter));
        kinds.extend((0..rng.in_range(0..=2)).map(|_| MachineKind::FixedReserve));
    }
    for _ in 0..rng.in_range(1..=8) {
        kinds.push(if rng.happens(50_000) { MachineKind::Firewalled } else { MachineKind::Joiner });
    }
    kinds.truncate(MACHINES_MAX);
    let zones: &[_] =
        if rng.happens(500_000) { &[None] } else { &[None, Some(1), Some(1), Some(2), Some(2), Some(3)] };
    let plan = |kind: MachineKind| {
        let latest_start_ms = match kind {
            MachineKind::Joiner | MachineKind::Firewalled if rng.happens(200_000) => calm_at_ms,
            MachineKind::Joiner | MachineKind::Firewalled => 3000,
            MachineKind::Founder | MachineKind::FixedVoter | MachineKind::FixedReserve => 0,
        };
        MachinePlan {
            kind,
            zone: rng.pick(zones).flatten().filter(|_| kind.is_peer()),
            place_us: rng.in_range(0..=5000),
            starts_at_ms: rng.in_range(0..=latest_start_ms),
        }
    };
    kinds.into_iter().map(plan).collect()
}

fn draw_pin(rng: &mut SimRng, period_ms: u64) -> PeerFault {
    let roles = [None, Some(PeerRole::Voter), Some(PeerRole::Reserve), Some(PeerRole::Spare)];
    PeerFault { kind: PeerFaultKind::Pin(rng.pick(&roles).flatten()), ..draw_fault(rng, period_ms) }
}

fn draw_fault(rng: &mut SimRng, period_ms: u64) -> PeerFault {
    let flap = PeerFaultKind::Flap {
        up_ms: rng.in_range(500..=period_ms),
        down_ms: rng.in_range(500..=period_ms + 2000),
    };
    let kinds = [
        flap,
        flap,
        PeerFaultKind::Crash,
        PeerFaultKind::Crash,
        PeerFaultKind::Loss,
        PeerFaultKind::WeekAway,
        PeerFaultKind::Stop,
        PeerFaultKind::StopForGood,
        PeerFaultKind::StopOfAll,
        PeerFaultKind::Partition,
        PeerFaultKind::Partition,
        PeerFaultKind::FullDisk,
        PeerFaultKind::FullDiskForGood,
        PeerFaultKind::OperatorPromotes,
        PeerFaultKind::OperatorRemoves,
        PeerFaultKind::OperatorHandsOver,
    ];
    let kind = rng.pick(&kinds).unwrap_or(flap);
    let periods_max = if kind == flap { 8 } else { 2 };
    let targets = [FaultTarget::Leader, FaultTarget::Voter, FaultTarget::Anybody];
    PeerFault {
        at_ms: rng.in_range(0..=(FAULTY_PERIODS - 1) * period_ms),
        awaits_change: rng.happens(400_000),
        kind,
        target: rng.pick(&targets).unwrap_or(FaultTarget::Anybody),
        lasts_ms: rng.in_range(500..=periods_max * period_ms),
    }
}
