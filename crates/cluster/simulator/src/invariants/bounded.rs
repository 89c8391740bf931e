//! Checks that timers, pending corrections, leases and messages in flight stay proportional to the numbers of
//! workers and tasks.

use vote::Machine;
use wire::limits::SLOTS_MAX;

use super::Violation;
use crate::scenario::Scenario;

/// How many light tasks a slot holds.
const LIGHT_PER_SLOT: u64 = 64;
/// The events allowed per lease that a worker can hold: the lease, its computation, its report and its
/// cancellation, each possibly duplicated.
const EVENTS_PER_LEASE: u64 = 16;
/// The further events allowed per worker, for injected faults and its own timers.
const EVENTS_PER_WORKER: u64 = 64;
/// The outputs allowed per worker and task, for ballot confirmations and corrections.
const OUTPUTS_PER_WORKER: u64 = 4;

/// The maximum size of each collection in a world.
#[derive(Debug)]
pub(super) struct SizeBounds {
    workers: u64,
    leases: u64,
    tallies: u64,
    timers: u64,
    pending_corrections: u64,
    waiting: u64,
    events: u64,
}

impl SizeBounds {
    pub(super) fn of(scenario: &Scenario) -> Self {
        let workers = scenario.members.len() as u64;
        let leases = workers * u64::from(scenario.slots.min(SLOTS_MAX)) * LIGHT_PER_SLOT;
        let tasks = scenario.tasks();
        Self {
            workers,
            leases,
            tallies: tasks,
            // One timer for each lease, pending correction, monitored worker, quarantined engine and awaited
            // outcome.
            timers: leases + tasks * workers + 3 * workers + 2 * tasks,
            pending_corrections: tasks * workers,
            // A verdict and its outputs for each worker that voted or is corrected.
            waiting: tasks * (OUTPUTS_PER_WORKER * workers + 2),
            events: leases * EVENTS_PER_LEASE + workers * EVENTS_PER_WORKER + tasks * workers,
        }
    }

    pub(super) fn check(&self, machine: &Machine, scheduled: usize, waiting: usize) -> Result<(), Violation> {
        let sizes = machine.sizes();
        let kinds = [
            ("workers", sizes.workers, self.workers),
            ("leases", sizes.leases, self.leases),
            ("tallies", sizes.tallies, self.tallies),
            ("timers", sizes.timers, self.timers),
            ("pending corrections", sizes.pending_corrections, self.pending_corrections),
            ("orders", sizes.outputs, 0),
            ("orders that wait for the disk", waiting, self.waiting),
            ("events", scheduled, self.events),
        ];
        for (detail, size, max) in kinds {
            if size as u64 > max {
                let detail = format!("there are {size} {detail}, but at most {max} can be needed");
                return Err(Violation { invariant: "nothing grows without a bound", detail });
            }
        }
        Ok(())
    }
}
