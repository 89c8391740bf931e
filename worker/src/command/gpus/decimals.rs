//! Gives decimals and long powers the card of another process. The plan, the checks, the checkpoints and the witness stay
//! in the worker, where no driver can touch them.

use std::{
    ops::Range,
    sync::Arc,
    time::{Duration, Instant},
};

use arithmetic::card::{CardError, CardOperation, CardProgress, CardRoom, LongCard};
use gpu::{GpuCard, KernelFamily, Variant};
use tracing::warn;
use worker::machine::memory::{self, Reservation};

use super::{
    failure::{CardFailure, CardWork},
    process::CardChannel,
    protocol::{CardReply, CardRequest},
    slot::GpuSlot,
};

pub(super) const DECIMALS: CardWork = CardWork::Tasks(KernelFamily::LongIntegers);
/// The numbers on their way to and from a card take up to one part in this many of the size of its buffers.
const TRANSIT_SHARE: u64 = 4;

#[derive(Debug)]
pub(super) struct RemoteLongCard {
    slot: Arc<GpuSlot>,
    channel: CardChannel,
    variant: Variant,
    /// Whether the reply to [`LongCard::begin`] is still to be taken.
    has_begun: bool,
    /// After a cancellation or a failure, replies no longer match their requests.
    has_stopped: bool,
    transit_time: Duration,
    /// The machine's memory that the card holds, if it has none of its own.
    shared_memory: Option<Reservation>,
}

impl RemoteLongCard {
    pub(super) fn new(slot: Arc<GpuSlot>, channel: CardChannel, variant: Variant) -> Self {
        Self {
            slot,
            channel,
            variant,
            has_begun: false,
            has_stopped: false,
            transit_time: Duration::ZERO,
            shared_memory: None,
        }
    }

    fn send(&self, operations: &[CardOperation], reads: &[Range<u32>]) {
        let mut written = Vec::new();
        let mut without_words = Vec::new();
        for operation in operations {
            if let CardOperation::Write { address, words } = operation {
                written.push(&words[..]);
                without_words.push(CardOperation::Write { address: *address, words: Vec::new() });
            } else {
                without_words.push(operation.clone());
            }
        }
        self.channel
            .send(&CardRequest::Operate { operations: without_words, reads: reads.to_vec() }, &written);
    }

    fn receive(&mut self, reads: &[Range<u32>], progress: CardProgress<'_>) -> Option<Vec<Vec<u32>>> {
        let started = Instant::now();
        let reply = self.channel.wait(|reached| progress(reached.permille.min(1000).into())).ok()??;
        let CardReply::Operated(elapsed) = reply.body else { return None };
        if !reply.attached.iter().map(Vec::len).eq(reads.iter().map(Range::len)) {
            self.channel.unexpected();
            return None;
        }
        self.transit_time += started.elapsed().saturating_sub(elapsed);
        Some(reply.attached)
    }

    /// Returns whether the operations that were begun have succeeded.
    fn finish_begun(&mut self, progress: CardProgress<'_>) -> bool {
        !std::mem::take(&mut self.has_begun) || self.receive(&[], progress).is_some()
    }

    /// Replaces the card's buffers. Returns `None` if the card fails.
    fn allocate(&mut self, product_words: u64) -> Option<CardRoom> {
        let with_transit = |bytes: u64| bytes + bytes.div_ceil(TRANSIT_SHARE);
        let reserve = |words| memory::reserve_for_card(with_transit(GpuCard::bytes_max(words)));
        if self.shared_memory.is_some() {
            // The machine's free memory includes the old buffers only when they are gone.
            self.channel.ask(&self.release()).ok()?;
        }
        self.shared_memory = None;
        self.shared_memory =
            (self.slot.adapter.shares_memory && product_words > 0).then(|| reserve(product_words));
        let bytes_max =
            self.shared_memory.as_ref().map(|shared| shared.bytes() * TRANSIT_SHARE / (TRANSIT_SHARE + 1));
        let request = CardRequest::Reserve { variant: self.variant, product_words, bytes_max };
        let Ok(CardReply::Room { room, allocated_bytes }) = self.channel.ask(&request) else { return None };
        if let Some(shared) = &mut self.shared_memory {
            shared.shrink_to(with_transit(allocated_bytes));
        }
        Some(room)
    }

    fn release(&self) -> CardRequest {
        CardRequest::Reserve { variant: self.variant, product_words: 0, bytes_max: None }
    }
}

impl LongCard for RemoteLongCard {
    fn reserve(&mut self, product_words: u64) -> CardRoom {
        if !self.has_stopped
            && self.finish_begun(&|_| true)
            && let Some(room) = self.allocate(product_words)
        {
            return room;
        }
        self.has_stopped = true;
        CardRoom::default()
    }

    fn begin(&mut self, operations: &[CardOperation]) -> bool {
        if self.has_begun || self.has_stopped {
            return false;
        }
        self.send(operations, &[]);
        self.has_begun = true;
        true
    }

    fn run(
        &mut self,
        operations: &[CardOperation],
        reads: &[Range<u32>],
        progress: CardProgress<'_>,
    ) -> Result<Vec<Vec<u32>>, CardError> {
        if !self.has_stopped && progress(0) {
            self.send(operations, reads);
            if self.finish_begun(progress)
                && let Some(read) = self.receive(reads, progress)
            {
                return Ok(read);
            }
        }
        self.has_stopped = true;
        Err(CardError::Stopped)
    }

    fn transit_time(&self) -> Duration {
        self.transit_time
    }

    fn warn(&mut self) {
        let device = self.channel.process.device();
        warn!(device, "a GPU's result failed its check, and is computed again");
    }

    fn reject(&mut self) {
        let failure = CardFailure::from(GpuCard::rejection(self.channel.process.device()));
        self.has_stopped = true;
        // The process may have ended already.
        self.slot.leave_service(&failure);
        self.channel.process.reject(failure);
    }
}

impl Drop for RemoteLongCard {
    fn drop(&mut self) {
        if !self.has_stopped {
            self.slot.note_success(&DECIMALS);
        }
        self.channel.send(&self.release(), &[]);
    }
}
