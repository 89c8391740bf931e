//! Leaves tasks to other workers while this one lacks their memory, and asks for them again when it has it.
//!
//! A coordinator does not lease a task again to a worker that has refused it for lack of memory, until that worker joins anew.

use tracing::info;
use wire::{ballot::ReplicaId, memory::TooLarge, refusal::RefusalCode};

use super::Service;
use crate::machine::memory;

/// A refused task must fit in this many rounds of chores in a row, because the usage of other programs fluctuates.
const FITTING_ROUNDS_MIN: u32 = 3;

#[derive(Debug, Default)]
pub(super) struct MemoryShortage {
    /// The smallest need of any task that the worker has refused since it last asked for such tasks.
    needed_bytes: Option<u64>,
    fitting_rounds: u32,
}

impl Service {
    pub(super) async fn refuse_for_memory(&mut self, replica: ReplicaId, error: TooLarge) {
        self.note_shortage(error);
        self.fail(replica, RefusalCode::InsufficientMemory, memory::explain(&error)).await;
    }

    fn note_shortage(&mut self, error: TooLarge) {
        let needed_bytes = self.memory_shortage.needed_bytes.into_iter().chain([error.needed_bytes]).min();
        self.memory_shortage = MemoryShortage { needed_bytes, fitting_rounds: 0 };
    }

    /// Runs with each round of chores.
    pub(super) async fn review_memory(&mut self) {
        // A paused worker is freeing its memory anyway, and keeps its claims.
        if !self.is_halted() {
            self.yield_to_owner().await;
        }
        let shortage = &mut self.memory_shortage;
        let fits = shortage.needed_bytes.is_some_and(|bytes| self.executor.fits_again(bytes));
        shortage.fitting_rounds = if fits { shortage.fitting_rounds.saturating_add(1) } else { 0 };
        if self.session.is_some() && shortage.fitting_rounds >= FITTING_ROUNDS_MIN {
            info!("joining again: there is memory now for a task that was too large");
            self.session = None;
            self.memory_shortage = MemoryShortage::default();
        }
    }

    /// Gives up the largest replica if the owner is short of memory. Its checkpoints stay. It remains the largest until its
    /// computation has ended, so no further replica is given up before that memory is free.
    async fn yield_to_owner(&mut self) {
        let Some((started_as, error)) = memory::replica_to_give_up() else { return };
        let replica = self.reassigned.get(&started_as).copied().unwrap_or(started_as);
        if let Some(running) = self.running.remove(&replica) {
            running.control.cancel();
            self.note_shortage(error);
            self.give_back(replica, RefusalCode::InsufficientMemory, memory::explain(&error), true).await;
        }
    }
}
