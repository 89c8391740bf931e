//! Says when the colluders of a fleet vote. They know all leases and all progress, and compute nothing.

use super::{Conduct, worker::FleetWorker};

/// A stalling colluder answers when honest workers are this far, or it would lose its seat to one of them.
const LAST_MOMENT_PERMILLE: u16 = 900;

/// Returns whether the stalling colluders on a task should vote now.
pub(super) fn is_time_to_vote(workers: &[FleetWorker], index: u64, quorum: u32) -> bool {
    let mut colluders = 0;
    let mut nearly_done = 0;
    for worker in workers {
        let Some(held) = worker.held.get(&index) else { continue };
        match worker.machine.conduct {
            Conduct::Colludes(_) => colluders += 1,
            _ => nearly_done += u32::from(held.permille() >= LAST_MOMENT_PERMILLE),
        }
    }
    colluders >= quorum || nearly_done >= quorum
}
