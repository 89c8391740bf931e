//! Says when the colluders of a fleet vote. They know all leases and all progress, and compute nothing.

use super::{Conduct, worker::FleetWorker};

/// How colluders try to win more tasks than chance gives them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tactic {
    /// They answer at once, so that the honest replicas look late.
    AtOnce,
    /// They stall to draw company, and answer when a quorum of them has the task.
    Stall,
    /// They stall, and also leave and return all the time to collect tasks.
    Return,
}

impl Tactic {
    pub const ALL: [Self; 3] = [Self::AtOnce, Self::Stall, Self::Return];

    /// The name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::AtOnce => "at-once",
            Self::Stall => "stall",
            Self::Return => "return",
        }
    }
}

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
