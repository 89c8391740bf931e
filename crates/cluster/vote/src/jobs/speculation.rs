//! Holds what a job knows about its *speculative* tasks: those of the presumed next stage, which idle workers may compute before
//! that stage is recorded.

use std::collections::BTreeSet;

use wire::identity::NodeId;

use crate::inquiry::ReceivedObjection;

/// Bounds the ballots that wait for one stage, in the leader and in each worker.
const SPECULATIVE_TASKS_MAX: u64 = 4096;

#[derive(Default)]
pub(crate) struct Speculation {
    /// The number of speculative tasks that may be leased.
    pub(super) tasks: u64,
    /// The workers that have failed a speculative task, or have objected to one. They get no further one.
    pub(crate) barred: BTreeSet<NodeId>,
    pub(crate) objections: Vec<ReceivedObjection>,
}

impl Speculation {
    pub(super) fn new(presumed_tasks: u64) -> Self {
        Self { tasks: presumed_tasks.min(SPECULATIVE_TASKS_MAX), ..Self::default() }
    }
}
