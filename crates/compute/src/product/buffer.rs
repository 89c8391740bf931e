//! Allocates and caches the buffers for transforms.
//!
//! Fresh memory costs as much as a transform if the system zeroes it page by page. So recent buffers are
//! cached for later products, and large buffers use huge pages if available.

use std::sync::{Mutex, MutexGuard, PoisonError};

use memmap2::MmapMut;

use super::block::FftBlock;

/// The number of cached buffers, which is what one large product needs.
const CACHED_BUFFERS_MAX: usize = 2;
/// The huge page size on most CPUs. Smaller buffers gain nothing from huge pages.
const HUGE_PAGE_BYTES: usize = 2 * 1024 * 1024;

static IDLE: Mutex<Vec<FftAllocation>> = Mutex::new(Vec::new());

/// Frees the cached buffers.
pub(super) fn release() {
    idle().clear();
}

fn idle() -> MutexGuard<'static, Vec<FftAllocation>> {
    IDLE.lock().unwrap_or_else(PoisonError::into_inner)
}

enum FftAllocation {
    Heap(Vec<FftBlock>),
    Mapped(MmapMut),
}

impl FftAllocation {
    fn new(blocks: usize) -> Self {
        let length_bytes = blocks * size_of::<FftBlock>();
        let mapped = (length_bytes >= HUGE_PAGE_BYTES).then(|| MmapMut::map_anon(length_bytes));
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
        let mut idle = idle();
        let long_enough = (0..idle.len()).filter(|index| idle[*index].blocks().len() >= blocks);
        let index = long_enough.min_by_key(|index| idle[*index].blocks().len());
        let memory = index.map(|index| idle.swap_remove(index));
        // If no cached buffer is large enough, the operands have outgrown them all, so free them.
        let short = if memory.is_none() { std::mem::take(&mut *idle) } else { Vec::new() };
        drop(idle);
        drop(short);
        Self { memory: Some(memory.unwrap_or_else(|| FftAllocation::new(blocks))), blocks }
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
        let mut idle = idle();
        idle.extend(self.memory.take());
        if idle.len() > CACHED_BUFFERS_MAX {
            let shortest = (0..idle.len()).min_by_key(|index| idle[*index].blocks().len()).unwrap_or(0);
            let shortest = idle.swap_remove(shortest);
            drop(idle);
            drop(shortest);
        }
    }
}
