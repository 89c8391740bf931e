//! Checks that a worker on standby gets no lease. A returning worker must also get none until it has
//! acknowledged the corrections that it missed, or their deadline has passed.

use std::collections::{BTreeMap, BTreeSet};

use vote::Machine;
use wire::status::Liveness;

use super::{SimTaskKey, Violation, WorldHistory};
use crate::values::worker_name;

/// Tracks the absent workers and the workers that are catching up.
#[derive(Debug, Default)]
pub(super) struct Presence {
    standby: BTreeSet<u32>,
    /// For each returned worker, the deadline in milliseconds and the tasks whose corrections it missed.
    missed: BTreeMap<u32, (u64, Vec<SimTaskKey>)>,
    /// The latest time that the coordinator's clock has shown. The clock may jump backwards.
    latest_ms: u64,
}

impl Presence {
    pub(super) fn time(&mut self, now_ms: u64) {
        self.latest_ms = self.latest_ms.max(now_ms);
    }

    pub(super) fn liveness_changed(
        &mut self,
        worker: u32,
        liveness: Liveness,
        history: &WorldHistory,
        due_ms: u64,
    ) {
        match liveness {
            Liveness::Standby => drop(self.standby.insert(worker)),
            Liveness::Alive if self.standby.contains(&worker) => self.returned(worker, history, due_ms),
            Liveness::Alive | Liveness::Suspect => {}
        }
    }

    /// Records that a worker returned. It has until `due_ms` to acknowledge the corrections that it missed.
    pub(super) fn returned(&mut self, worker: u32, history: &WorldHistory, due_ms: u64) {
        self.standby.remove(&worker);
        let owed = history.tasks().filter(|(_, seen)| {
            seen.held && seen.is_dissenter(worker) && !seen.acknowledged.contains(&worker)
        });
        let owed: Vec<SimTaskKey> = owed.map(|(task, _)| task).collect();
        if owed.is_empty() {
            self.missed.remove(&worker);
        } else {
            self.missed.insert(worker, (due_ms, owed));
        }
    }

    pub(super) fn disconnected(&mut self, worker: u32) {
        self.standby.insert(worker);
        self.missed.remove(&worker);
    }

    /// Resets the state after a coordinator crash.
    pub(super) fn reset(&mut self) {
        self.standby.clear();
        self.missed.clear();
    }

    /// Checks a new lease.
    pub(super) fn check(
        &mut self,
        worker: u32,
        index: u64,
        history: &WorldHistory,
        machine: &Machine,
    ) -> Result<(), Violation> {
        let name = || worker_name(worker);
        if self.standby.contains(&worker) {
            let detail = format!("{} is on standby, and is leased task {index}", name());
            return Err(Violation { invariant: "who is on standby gets no lease", detail });
        }
        let Some((due_ms, missed)) = self.missed.get(&worker) else { return Ok(()) };
        if *due_ms <= self.latest_ms {
            self.missed.remove(&worker);
            return Ok(());
        }
        let is_owed = |task: &&SimTaskKey| {
            let acknowledged = history.task(**task).is_some_and(|seen| seen.acknowledged.contains(&worker));
            !acknowledged && machine.job(task.job).is_some()
        };
        let Some(task) = missed.iter().find(is_owed) else { return Ok(()) };
        let detail =
            format!("{} is leased task {index} before it knows how task {} was decided", name(), task.index);
        Err(Violation { invariant: "who comes back hears first what it missed", detail })
    }
}
