//! Allocates a card's memory, and queues its operations.
//!
//! Operations run in the order in which they were queued. So memory can be handed out again as soon as the last
//! operation that reads it is in the queue.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use super::operation::{CardError, CardOperation, CardProgress, CardRoom, LongCard};

/// Allocations begin at a line of the card's cache.
const ALIGNMENT_WORDS: u64 = 32;

/// A card's memory and queue. Clones refer to the same ones.
#[derive(Debug, Clone)]
pub struct CardWorkspace(Arc<WorkspaceState>);

#[derive(Debug)]
struct WorkspaceState {
    /// Locked while the card runs, and before `memory` if both are.
    queue: Mutex<CardQueue>,
    memory: Mutex<WordAllocator>,
    has_stopped: AtomicBool,
    has_been_wrong: AtomicBool,
    /// Finished work that nobody has taken yet.
    work: AtomicU64,
}

#[derive(Debug)]
struct CardQueue {
    card: Box<dyn LongCard>,
    operations: Vec<CardOperation>,
    work: u64,
}

#[derive(Debug, Default)]
struct WordAllocator {
    room: CardRoom,
    /// Whether the card has given less than was asked for.
    is_largest: bool,
    /// The start and the end of each allocation.
    taken: BTreeMap<u32, u32>,
}

/// A part of the memory, which is free again once this is dropped.
#[derive(Debug)]
pub(super) struct CardAllocation {
    pub(super) workspace: CardWorkspace,
    pub(super) address: u32,
}

impl Drop for CardAllocation {
    fn drop(&mut self) {
        self.workspace.memory().taken.remove(&self.address);
    }
}

impl CardWorkspace {
    pub fn new(card: Box<dyn LongCard>) -> Self {
        Self(Arc::new(WorkspaceState {
            queue: Mutex::new(CardQueue { card, operations: Vec::new(), work: 0 }),
            memory: Mutex::default(),
            has_stopped: AtomicBool::new(false),
            has_been_wrong: AtomicBool::new(false),
            work: AtomicU64::new(0),
        }))
    }

    fn queue(&self) -> MutexGuard<'_, CardQueue> {
        self.0.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn memory(&self) -> MutexGuard<'_, WordAllocator> {
        self.0.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Asks for room for products of `product_words`, and returns the room that there is. The memory grows only while
    /// it holds no number.
    pub fn reserve(&self, product_words: u64) -> CardRoom {
        let mut queue = self.queue();
        let mut memory = self.memory();
        let is_short = |room: CardRoom| u64::from(room.product_words) < product_words;
        if is_short(memory.room) && !memory.is_largest && memory.taken.is_empty() && !self.has_stopped() {
            queue.operations.clear();
            memory.room = queue.card.reserve(product_words);
            memory.is_largest = is_short(memory.room);
        }
        memory.room
    }

    /// Frees the card's memory, unless it holds a number.
    pub fn release(&self) {
        let mut queue = self.queue();
        let mut memory = self.memory();
        if memory.taken.is_empty() {
            queue.operations.clear();
            queue.card.reserve(0);
            *memory = WordAllocator::default();
        }
    }

    pub fn room(&self) -> CardRoom {
        self.memory().room
    }

    /// Returns whether a product of this many words is known not to fit.
    pub fn refuses(&self, product_words: u64) -> bool {
        let memory = self.memory();
        self.has_stopped() || (memory.is_largest && product_words > u64::from(memory.room.product_words))
    }

    pub fn has_stopped(&self) -> bool {
        self.0.has_stopped.load(Ordering::Relaxed)
    }

    /// Returns whether another thread is waiting for the card.
    pub(crate) fn is_busy(&self) -> bool {
        self.0.queue.try_lock().is_err()
    }

    /// One wrong result may be a cosmic ray. The second stops the card.
    pub(crate) fn report_wrong_result(&self) {
        if !self.0.has_been_wrong.swap(true, Ordering::Relaxed) {
            self.queue().card.warn();
        } else if !self.0.has_stopped.swap(true, Ordering::Relaxed) {
            self.queue().card.reject();
        }
    }

    /// Forgets a first wrong result, since many right ones have followed it.
    pub(crate) fn forgive_wrong_result(&self) {
        self.0.has_been_wrong.store(false, Ordering::Relaxed);
    }

    /// Returns the work that the card has finished since the last call.
    pub(crate) fn take_work(&self) -> u64 {
        self.0.work.swap(0, Ordering::Relaxed)
    }

    /// Takes the first gap that is large enough.
    pub(super) fn allocate(&self, words: u64) -> Result<CardAllocation, CardError> {
        let words = u32::try_from(words.next_multiple_of(ALIGNMENT_WORDS)).map_err(|_| CardError::NoRoom)?;
        let mut memory = self.memory();
        let mut address = 0;
        for (start, end) in &memory.taken {
            if start - address >= words {
                break;
            }
            address = *end;
        }
        if memory.room.memory_words - address < words {
            return Err(CardError::NoRoom);
        }
        memory.taken.insert(address, address + words);
        Ok(CardAllocation { workspace: self.clone(), address })
    }

    pub(super) fn push(&self, operation: CardOperation, work: u64) {
        let mut queue = self.queue();
        queue.operations.push(operation);
        queue.work += work;
    }

    /// Lets the card begin the queue, so that the host can do other work before it reads.
    pub fn begin(&self) {
        let CardQueue { card, operations, .. } = &mut *self.queue();
        if !self.has_stopped() && card.begin(operations) {
            operations.clear();
        }
    }

    /// See [`LongCard::transit_time`].
    pub fn transit_time(&self) -> Duration {
        self.queue().card.transit_time()
    }

    /// Runs the queue, and returns the words at `reads`.
    pub(super) fn run(
        &self,
        reads: &[Range<u32>],
        progress: CardProgress<'_>,
    ) -> Result<Vec<Vec<u32>>, CardError> {
        let mut queue = self.queue();
        let operations = std::mem::take(&mut queue.operations);
        if self.has_stopped() {
            return Err(CardError::Stopped);
        }
        let stop = |_: &CardError| self.0.has_stopped.store(true, Ordering::Relaxed);
        let words = queue.card.run(&operations, reads, progress).inspect_err(stop)?;
        self.0.work.fetch_add(std::mem::take(&mut queue.work), Ordering::Relaxed);
        Ok(words)
    }
}
