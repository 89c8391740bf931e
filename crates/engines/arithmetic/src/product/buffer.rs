//! Allocates and caches the buffers for transforms.
//!
//! Fresh memory costs as much as a transform if the system zeroes it page by page. So buffers are kept for later
//! products, and large ones use huge pages if available. Large buffers are cut from shared mappings: the mapping of
//! one long product serves the many shorter ones that follow it, and the cache stays as large as its largest use.

use std::{
    ops::Range,
    ptr::NonNull,
    slice,
    sync::{Mutex, MutexGuard, PoisonError},
};

use system::pages::FreshPages;

use super::block::FftBlock;

/// The number of cached small buffers for each thread, which is what two products with a common factor need.
const SMALL_BUFFERS_PER_THREAD: usize = 3;
/// The huge page size on most CPUs.
pub(super) const HUGE_PAGE_BYTES: usize = 2 * 1024 * 1024;
/// From this size on, a whole huge page is cheaper than the ordinary pages of a buffer.
const LARGE_BLOCKS: usize = HUGE_PAGE_BYTES / 4 / size_of::<FftBlock>();

/// The idle small buffers.
static SMALL: Mutex<Vec<Vec<FftBlock>>> = Mutex::new(Vec::new());
/// The mappings from which large buffers are cut.
static MAPPINGS: Mutex<Vec<SharedMapping>> = Mutex::new(Vec::new());

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Frees the cached buffers.
pub(super) fn release() {
    locked(&SMALL).clear();
    drop(take_idle_mappings());
}

/// Returns them from the shortest to the longest.
fn take_idle_mappings() -> Vec<SharedMapping> {
    locked(&MAPPINGS).extract_if(.., |mapping| mapping.used.is_empty()).collect()
}

fn mapping_bytes(blocks: usize) -> usize {
    (blocks * size_of::<FftBlock>()).next_multiple_of(HUGE_PAGE_BYTES)
}

/// Maps at least `blocks` blocks. Returns `None` if the system refuses.
fn map(blocks: usize) -> Option<FreshPages> {
    FreshPages::new(mapping_bytes(blocks)).ok()
}

struct SharedMapping {
    memory: FreshPages,
    /// The first block of `memory`.
    first: BlockPointer,
    /// The blocks that buffers hold, in ascending order.
    used: Vec<Range<usize>>,
}

/// The address of the first block of a mapping or of a buffer.
#[derive(Clone, Copy, PartialEq, Eq)]
struct BlockPointer(NonNull<FftBlock>);

// SAFETY: only the one `Buffer` that holds the blocks accesses them, and it borrows them as a `Vec` would.
unsafe impl Send for BlockPointer {}
// SAFETY: as for `Send`.
unsafe impl Sync for BlockPointer {}

impl BlockPointer {
    fn of(memory: &mut FreshPages) -> Self {
        Self(NonNull::from(&mut **memory).cast())
    }
}

impl SharedMapping {
    /// Reserves the first gap of at least `blocks` blocks, and returns its start.
    fn take(&mut self, blocks: usize) -> Option<usize> {
        let starts = [0].into_iter().chain(self.used.iter().map(|range| range.end));
        let ends =
            self.used.iter().map(|range| range.start).chain([self.memory.len() / size_of::<FftBlock>()]);
        let (index, (start, _)) =
            starts.zip(ends).enumerate().find(|(_, (start, end))| end - start >= blocks)?;
        self.used.insert(index, start..start + blocks);
        Some(start)
    }
}

enum FftAllocation {
    /// At least as long as the buffer.
    Heap(Vec<FftBlock>),
    /// Returns to the system when it is dropped.
    Own(FreshPages),
    /// The blocks from `start` on of the [`SharedMapping`] that begins at `mapping`.
    Shared { mapping: BlockPointer, start: usize },
}

impl FftAllocation {
    /// The allocator reports the error if memory is exhausted.
    fn on_heap(blocks: usize) -> Self {
        Self::Heap(vec![FftBlock::ZERO; blocks])
    }

    fn small(blocks: usize) -> Self {
        let mut idle = locked(&SMALL);
        let long_enough = (0..idle.len()).filter(|index| idle[*index].len() >= blocks);
        let cached = long_enough.min_by_key(|index| idle[*index].len()).map(|index| idle.swap_remove(index));
        drop(idle);
        cached.map_or_else(|| Self::on_heap(blocks), Self::Heap)
    }

    /// Cuts the blocks from the smallest mapping that has room.
    fn cached(blocks: usize) -> Option<Self> {
        let take = |mapping: &mut SharedMapping| {
            Some(Self::Shared { mapping: mapping.first, start: mapping.take(blocks)? })
        };
        locked(&MAPPINGS).iter_mut().find_map(take)
    }

    fn in_new_mapping(blocks: usize) -> Option<Self> {
        // The operands have outgrown every idle mapping. The longest grows, and the others are freed.
        let longest = take_idle_mappings().pop();
        let mut memory = match longest {
            Some(mapping) => mapping.memory.resized(mapping_bytes(blocks)).ok()?,
            None => map(blocks)?,
        };
        let mut mapping = SharedMapping { first: BlockPointer::of(&mut memory), memory, used: Vec::new() };
        let allocation = Self::Shared { mapping: mapping.first, start: mapping.take(blocks)? };
        let mut mappings = locked(&MAPPINGS);
        mappings.push(mapping);
        mappings.sort_by_key(|mapping| mapping.memory.len());
        Some(allocation)
    }
}

/// A buffer of blocks with unspecified contents. Dropping it returns its memory to the cache.
pub(super) struct Buffer {
    memory: FftAllocation,
    first: BlockPointer,
    blocks: usize,
}

impl Buffer {
    pub(super) fn new(blocks: usize) -> Self {
        if blocks < LARGE_BLOCKS {
            return Self::of(Some(FftAllocation::small(blocks)), blocks);
        }
        Self::of(FftAllocation::cached(blocks).or_else(|| FftAllocation::in_new_mapping(blocks)), blocks)
    }

    /// Like [`Buffer::new`], but does not enlarge the cache.
    pub(super) fn transient(blocks: usize) -> Self {
        if blocks < LARGE_BLOCKS {
            return Self::new(blocks);
        }
        Self::of(FftAllocation::cached(blocks).or_else(|| map(blocks).map(FftAllocation::Own)), blocks)
    }

    /// Allocates a buffer outside the cache, whose mappings it would pin.
    pub(super) fn for_keeping(blocks: usize) -> Self {
        Self::of((blocks >= LARGE_BLOCKS).then(|| map(blocks)).flatten().map(FftAllocation::Own), blocks)
    }

    fn of(memory: Option<FftAllocation>, blocks: usize) -> Self {
        let mut memory = memory.unwrap_or_else(|| FftAllocation::on_heap(blocks));
        let first = match &mut memory {
            FftAllocation::Heap(heap) => BlockPointer(NonNull::from(&mut heap[..blocks]).cast()),
            FftAllocation::Own(mapped) => BlockPointer::of(mapped),
            // SAFETY: `SharedMapping::take` returns only positions within the mapping.
            FftAllocation::Shared { mapping, start } => BlockPointer(unsafe { mapping.0.add(*start) }),
        };
        Self { memory, first, blocks }
    }

    pub(super) fn blocks(&mut self) -> &mut [FftBlock] {
        // SAFETY: see `as_slice`.
        unsafe { slice::from_raw_parts_mut(self.first.0.as_ptr(), self.blocks) }
    }

    pub(super) fn as_slice(&self) -> &[FftBlock] {
        // SAFETY: the blocks belong to this buffer alone, and a mapping stays while a buffer holds a part of it. Every
        // bit pattern is a valid `f64`, and page alignment satisfies the alignment of a block.
        unsafe { slice::from_raw_parts(self.first.0.as_ptr(), self.blocks) }
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        match &mut self.memory {
            FftAllocation::Heap(heap) if self.blocks < LARGE_BLOCKS => {
                let mut idle = locked(&SMALL);
                idle.push(std::mem::take(heap));
                if idle.len() > SMALL_BUFFERS_PER_THREAD * rayon::current_num_threads() {
                    let shortest = (0..idle.len()).min_by_key(|index| idle[*index].len()).unwrap_or(0);
                    idle.swap_remove(shortest);
                }
            }
            FftAllocation::Heap(_) | FftAllocation::Own(_) => {}
            FftAllocation::Shared { mapping, start } => {
                if let Some(shared) = locked(&MAPPINGS).iter_mut().find(|shared| shared.first == *mapping) {
                    shared.used.retain(|range| range.start != *start);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(test_scale::property(20))]

        #[test]
        fn no_two_buffers_share_a_block(steps in prop::collection::vec((1..4 * LARGE_BLOCKS, 0_usize..12), 1..40)) {
            let mut held: Vec<(Buffer, u64)> = Vec::new();
            for ((blocks, dropped), mark) in steps.into_iter().zip(1..) {
                let mut buffer = [Buffer::new, Buffer::transient, Buffer::for_keeping][blocks % 3](blocks);
                buffer.blocks().iter_mut().for_each(|block| block.re[0] = f64::from_bits(mark));
                held.push((buffer, mark));
                if dropped < held.len() {
                    held.remove(dropped);
                    release();
                }
                for (buffer, mark) in &held {
                    prop_assert!(buffer.as_slice().iter().all(|block| block.re[0].to_bits() == *mark));
                }
            }
        }
    }
}
