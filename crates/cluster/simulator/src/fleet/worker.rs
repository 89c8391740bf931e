//! Holds what one machine of a fleet computes, and what it keeps while it is off.
//!
//! It keeps what a real worker keeps: the checkpoints of its tasks, its tickets, and the uncounted ballots that have one.
//! Work is counted in microseconds at the speed 1000.

use std::collections::BTreeMap;

use wire::{ballot::ReplicaId, formula::Formula, ticket::Ticket};

use super::PlannedMachine;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplicaStage {
    Running,
    /// The ballot is cast, and is sent again until it is counted.
    Finished,
    /// The process has ended, and only the ticket is left.
    Stopped,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct HeldReplica {
    pub(super) replica: ReplicaId,
    pub(super) formula: Formula,
    pub(super) ticket: Option<Ticket>,
    pub(super) stage: ReplicaStage,
    pub(super) done_us: u64,
    pub(super) needed_us: u64,
}

impl HeldReplica {
    pub(super) fn permille(&self) -> u16 {
        u16::try_from(self.done_us * 1000 / self.needed_us.max(1)).unwrap_or(1000)
    }
}

#[derive(Debug)]
pub(super) struct FleetWorker {
    /// The worker's identity. A newcomer has another one.
    pub(super) number: u32,
    pub(super) machine: PlannedMachine,
    pub(super) is_on: bool,
    pub(super) is_connected: bool,
    pub(super) process: u64,
    /// By the index of the task.
    pub(super) held: BTreeMap<u64, HeldReplica>,
    checkpoints: BTreeMap<u64, u64>,
    /// The time up to which `held` has the work.
    advanced_ms: u64,
}

impl FleetWorker {
    pub(super) fn new(number: u32, machine: PlannedMachine) -> Self {
        Self {
            number,
            machine,
            is_on: false,
            is_connected: false,
            process: 0,
            held: BTreeMap::new(),
            checkpoints: BTreeMap::new(),
            advanced_ms: 0,
        }
    }

    pub(super) fn running(&self) -> impl Iterator<Item = &HeldReplica> {
        self.held.values().filter(|held| held.stage == ReplicaStage::Running)
    }

    /// Computes until `now_ms`, and returns the work done.
    pub(super) fn advance(&mut self, now_ms: u64) -> u64 {
        let elapsed_ms = now_ms - std::mem::replace(&mut self.advanced_ms, now_ms);
        let possible_us = if self.is_on { elapsed_ms * self.machine.speed_permille } else { 0 };
        let mut work_us = 0;
        for held in self.held.values_mut().filter(|held| held.stage == ReplicaStage::Running) {
            let more_us = possible_us.min(held.needed_us - held.done_us);
            held.done_us += more_us;
            work_us += more_us;
        }
        work_us
    }

    /// The time until the next running replica is computed.
    pub(super) fn next_end_ms(&self) -> Option<u64> {
        self.running().map(|held| (held.needed_us - held.done_us).div_ceil(self.machine.speed_permille)).min()
    }

    /// Takes a lease. A computation of the same task goes on, from its checkpoint if it has stopped.
    pub(super) fn take(&mut self, mut leased: HeldReplica) {
        let index = leased.replica.index;
        let earlier = self.held.get(&index).filter(|earlier| earlier.stage != ReplicaStage::Stopped);
        let saved_us = self.checkpoints.remove(&index);
        leased.done_us = earlier.map(|earlier| earlier.done_us).or(saved_us).unwrap_or(0);
        self.held.insert(index, leased);
    }

    /// Drops a replica that is cancelled or counted, and returns it.
    pub(super) fn drop_replica(
        &mut self,
        replica: &ReplicaId,
        keeps_checkpoint: bool,
    ) -> Option<HeldReplica> {
        self.held.get(&replica.index).filter(|held| held.replica == *replica)?;
        let held = self.held.remove(&replica.index)?;
        if keeps_checkpoint && held.stage == ReplicaStage::Running {
            self.checkpoints.insert(replica.index, held.done_us);
        }
        Some(held)
    }

    /// Ends the worker's process.
    pub(super) fn stop(&mut self, keeps_checkpoints: bool) {
        self.process += 1;
        for (index, held) in self.held.iter_mut().filter(|(_, held)| held.stage == ReplicaStage::Running) {
            held.stage = ReplicaStage::Stopped;
            self.checkpoints.extend(keeps_checkpoints.then_some((*index, held.done_us)));
        }
        self.held.retain(|_, held| held.ticket.is_some());
    }
}
