//! Allocates and caches the buffers for transforms.
//!
//! Fresh memory costs as much as a transform if the system zeroes it page by page. So recent buffers are
//! cached for later products, and large buffers use huge pages if available.

use std::sync::{Mutex, MutexGuard, PoisonError};

use memmap2::MmapMut;

use super::block::FftBlock;

/// The number of cached small buffers for each thread, which is what two products with a common factor need.
const SMALL_BUFFERS_PER_THREAD: usize = 3;
/// A long product needs two large buffers. The cache holds two for each thread, up to this number, which
/// bounds its idle memory.
const LARGE_BUFFERS_MAX: usize = 4;
/// The huge page size on most CPUs.
pub(super) const HUGE_PAGE_BYTES: usize = 2 * 1024 * 1024;
/// From this size on, a whole huge page is cheaper than the ordinary pages of a buffer.
const LARGE_BLOCKS: usize = HUGE_PAGE_BYTES / 4 / size_of::<FftBlock>();

/// The small and the large buffers. They are kept apart so that the many short products of one thread do not
/// hold the buffers that another thread needs for a long one.
static IDLE: [Mutex<Vec<FftAllocation>>; 2] = [const { Mutex::new(Vec::new()) }; 2];

/// Frees the cached buffers.
pub(super) fn release() {
    idle(0).clear();
    idle(LARGE_BLOCKS).clear();
}

/// The cache for buffers of this size.
fn idle(blocks: usize) -> MutexGuard<'static, Vec<FftAllocation>> {
    IDLE[usize::from(blocks >= LARGE_BLOCKS)].lock().unwrap_or_else(PoisonError::into_inner)
}

enum FftAllocation {
    Heap(Vec<FftBlock>),
    Mapped(MmapMut),
}

impl FftAllocation {
    fn new(blocks: usize) -> Self {
        let length_bytes = (blocks * size_of::<FftBlock>()).next_multiple_of(HUGE_PAGE_BYTES);
        let mapped = (blocks >= LARGE_BLOCKS).then(|| MmapMut::map_anon(length_bytes));
        let Some(Ok(mapped)) = mapped else {
            // Fall back to the allocator, which reports the error if memory is exhausted.
            return Self::Heap(vec![FftBlock::ZERO; blocks]);
        };
        // Ignore failure, because ordinary pages work too.
        #[cfg(target_os = "linux")]
        let _ = mapped.advise(memmap2::Advice::HugePage);
        Self::Mapped(mapped)
    }

    fn blocks(&self) -> &[FftBlock] {
        match self {
            Self::Heap(blocks) => blocks,
            // SAFETY: every bit pattern is a valid `f64`, and page alignment satisfies the alignment of a
            // block.
            Self::Mapped(mapped) => unsafe { mapped.align_to().1 },
        }
    }

    fn blocks_mut(&mut self) -> &mut [FftBlock] {
        match self {
            Self::Heap(blocks) => blocks,
            // SAFETY: every bit pattern is valid both as `f64` and as bytes, and page alignment satisfies the
            // alignment of a block.
            Self::Mapped(mapped) => unsafe { mapped.align_to_mut().1 },
        }
    }
}

/// A buffer of blocks with unspecified contents. Dropping it returns its memory to the cache.
pub(super) struct Buffer {
    /// Holds at least `blocks` blocks. `None` only after `drop` has returned it to the cache.
    memory: Option<FftAllocation>,
    blocks: usize,
}

impl Buffer {
    pub(super) fn new(blocks: usize) -> Self {
        let mut idle = idle(blocks);
        let long_enough = (0..idle.len()).filter(|index| idle[*index].blocks().len() >= blocks);
        let index = long_enough.min_by_key(|index| idle[*index].blocks().len());
        let memory = index.map(|index| idle.swap_remove(index));
        // If no cached buffer is large enough, the operands have outgrown them all, so free them.
        let short = if memory.is_none() { std::mem::take(&mut *idle) } else { Vec::new() };
        drop(idle);
        drop(short);
        Self { memory: Some(memory.unwrap_or_else(|| FftAllocation::new(blocks))), blocks }
    }

    /// Allocates a buffer without taking one from the cache, whose buffers may be far larger than needed.
    pub(super) fn for_keeping(blocks: usize) -> Self {
        Self { memory: Some(FftAllocation::new(blocks)), blocks }
    }

    pub(super) fn blocks(&mut self) -> &mut [FftBlock] {
        self.memory.as_mut().map_or(&mut [], |memory| &mut memory.blocks_mut()[..self.blocks])
    }

    pub(super) fn as_slice(&self) -> &[FftBlock] {
        self.memory.as_ref().map_or(&[], |memory| &memory.blocks()[..self.blocks])
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        let threads = rayon::current_num_threads();
        let count_max = if self.blocks < LARGE_BLOCKS {
            SMALL_BUFFERS_PER_THREAD * threads
        } else {
            (2 * threads).min(LARGE_BUFFERS_MAX)
        };
        let mut idle = idle(self.blocks);
        idle.extend(self.memory.take());
        if idle.len() > count_max {
            let shortest = (0..idle.len()).min_by_key(|index| idle[*index].blocks().len()).unwrap_or(0);
            let shortest = idle.swap_remove(shortest);
            drop(idle);
            drop(shortest);
        }
    }
}
