//! Bundles the stores of bytes that the core fills and releases, and that connection tasks serve.

use std::sync::Arc;

use job::plan::Plan;
use transport::blob::BlobCache;
use wire::ids::JobId;

use crate::server::{ServerContext, long_tasks::LongTasks, outcomes::AcceptedOutcomes, witnesses::Witnesses};

pub(super) struct SharedStores {
    pub(super) outcomes: Arc<AcceptedOutcomes>,
    pub(super) witnesses: Arc<Witnesses>,
    pub(super) relays_witnesses: bool,
    pub(super) long_tasks: Arc<LongTasks>,
    pieces: Arc<BlobCache>,
}

impl SharedStores {
    pub(super) fn of(shared: &ServerContext) -> Self {
        Self {
            outcomes: Arc::clone(&shared.outcomes),
            witnesses: Arc::clone(&shared.witnesses),
            relays_witnesses: shared.relays_witnesses,
            long_tasks: Arc::clone(&shared.long_tasks),
            pieces: Arc::clone(&shared.pieces),
        }
    }

    /// Holds the pieces of a resumed job until its end.
    pub(super) fn hold_pieces(&self, plan: &Plan) {
        self.pieces.hold(plan.pieces()).keep();
        for digest in plan.pieces() {
            self.pieces.touch(*digest);
        }
    }

    /// Releases the pieces that no open job reads.
    pub(super) fn drop_cached_pieces(&self) {
        self.pieces.clear();
    }

    /// Releases the long tasks of a job that has ended, and the pieces of its plan.
    pub(super) fn release_job(&self, job: JobId, plan: Option<&Plan>) {
        for piece in plan.map_or(&[][..], Plan::pieces) {
            self.pieces.store().release(piece);
        }
        self.long_tasks.release_all(job);
    }
}
