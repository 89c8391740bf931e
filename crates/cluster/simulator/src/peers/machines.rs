//! Models which machines run, and which reach each other. A machine is named by its index.

use std::ops::Range;

use roles::Candidate;
use wire::{identity::NodeId, peer::PeerRole};

use super::scenario::MachinePlan;

/// When a machine that is down starts again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comeback {
    At(u64),
    AfterWeek,
    Never,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MachinePower {
    Running,
    /// It waits for the leader's release, at most until `until_ms`.
    Leaving {
        until_ms: u64,
        comeback: Comeback,
    },
    Down(Comeback),
}

#[expect(clippy::struct_field_names, reason = "the suffix is the unit")]
#[derive(Debug, Clone, Copy)]
pub(super) struct FlapCycle {
    pub(super) since_ms: u64,
    pub(super) until_ms: u64,
    pub(super) up_ms: u64,
    pub(super) down_ms: u64,
}

#[derive(Debug)]
pub(super) struct SimMachine {
    pub(super) plan: MachinePlan,
    pub(super) id: Candidate,
    pub(super) power: MachinePower,
    pub(super) flap: Option<FlapCycle>,
    /// It reaches only machines on its side of the partition.
    pub(super) is_on_far_side: bool,
    pub(super) full_until_ms: u64,
    pub(super) pinned_role: Option<PeerRole>,
    /// The pinned role from its next start on.
    pub(super) next_pinned_role: Option<PeerRole>,
    pub(super) listed: SimRosterEntry,
}

/// What a new leader inherits of a peer's last report.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SimRosterEntry {
    pub(super) pinned_role: Option<PeerRole>,
    pub(super) is_stopped: bool,
}

impl SimMachine {
    pub(super) fn is_up(&self) -> bool {
        !matches!(self.power, MachinePower::Down(_))
    }

    pub(super) fn is_leaving(&self) -> bool {
        matches!(self.power, MachinePower::Leaving { .. })
    }

    /// Returns whether it is about to stop or to start.
    pub(super) fn is_in_transit(&self) -> bool {
        matches!(self.power, MachinePower::Leaving { .. } | MachinePower::Down(Comeback::At(_)))
    }

    /// Returns whether the cluster must do without it.
    pub(super) fn is_gone(&self) -> bool {
        matches!(self.power, MachinePower::Down(Comeback::AfterWeek | Comeback::Never))
    }
}

#[derive(Debug)]
pub(super) struct SimSite {
    pub(super) now_ms: u64,
    pub(super) machines: Vec<SimMachine>,
    pub(super) partitioned_until_ms: u64,
}

impl SimSite {
    pub(super) fn new(plans: &[MachinePlan]) -> Self {
        let machines = (0..=u8::MAX).zip(plans).map(|(index, plan)| SimMachine {
            plan: *plan,
            id: if plan.kind.is_peer() {
                Candidate::Peer(NodeId([index; 32]))
            } else {
                Candidate::Fixed(index.into())
            },
            power: MachinePower::Down(Comeback::At(plan.starts_at_ms)),
            flap: None,
            is_on_far_side: false,
            full_until_ms: 0,
            pinned_role: None,
            next_pinned_role: None,
            listed: SimRosterEntry::default(),
        });
        Self { now_ms: 0, machines: machines.collect(), partitioned_until_ms: 0 }
    }

    pub(super) fn all(&self) -> Range<usize> {
        0..self.machines.len()
    }

    pub(super) fn index_of(&self, id: Candidate) -> Option<usize> {
        self.machines.iter().position(|machine| machine.id == id)
    }

    pub(super) fn name(&self, id: Candidate) -> String {
        self.index_of(id).map_or_else(|| "an unknown machine".to_owned(), |index| format!("m{index}"))
    }

    pub(super) fn has_room(&self, machine: usize) -> bool {
        self.now_ms >= self.machines[machine].full_until_ms
    }

    pub(super) fn reaches(&self, from: usize, to: usize) -> bool {
        if from == to {
            return self.machines[from].is_up();
        }
        let is_cut = self.now_ms < self.partitioned_until_ms
            && self.machines[from].is_on_far_side != self.machines[to].is_on_far_side;
        !is_cut && self.is_online(from) && self.is_online(to)
    }

    fn is_online(&self, machine: usize) -> bool {
        let machine = &self.machines[machine];
        let has_dropped = machine.flap.is_some_and(|flap| {
            self.now_ms < flap.until_ms
                && (self.now_ms - flap.since_ms) % (flap.down_ms + flap.up_ms) < flap.down_ms
        });
        machine.is_up() && !has_dropped
    }
}
