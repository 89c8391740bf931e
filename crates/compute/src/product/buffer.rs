//! Allocates and caches the buffers for transforms.
//!
//! Fresh memory costs as much as a transform if the system zeroes it page by page. So recent buffers are
//! cached for later products, and large buffers use huge pages if available.

use std::sync::{Mutex, MutexGuard, PoisonError};

use memmap2::MmapMut;

use super::block::Block;

/// The number of cached buffers, which is what one large product needs.
const KEPT: usize = 2;
/// The huge page size on most CPUs. Smaller buffers gain nothing from huge pages.
const HUGE_PAGE_BYTES: usize = 2 * 1024 * 1024;

static IDLE: Mutex<Vec<Memory>> = Mutex::new(Vec::new());

/// Frees the cached buffers.
pub(super) fn release() {
    idle().clear();
}

fn idle() -> MutexGuard<'static, Vec<Memory>> {
    IDLE.lock().unwrap_or_else(PoisonError::into_inner)
}

enum Memory {
    Short(Vec<Block>),
    Long(MmapMut),
}

impl Memory {
    fn new(blocks: usize) -> Self {
        let length_bytes = blocks * size_of::<Block>();
        let mapped = (length_bytes >= HUGE_PAGE_BYTES).then(|| MmapMut::map_anon(length_bytes));
        let Some(Ok(mapped)) = mapped else {
            // Fall back to the allocator, which reports the error if memory is exhausted.
            return Self::Short(vec![Block::ZERO; blocks]);
        };
        // Ignore failure, because ordinary pages work too.
        #[cfg(target_os = "linux")]
        let _ = mapped.advise(memmap2::Advice::HugePage);
        Self::Long(mapped)
    }

    fn blocks(&self) -> &[Block] {
        match self {
            Self::Short(blocks) => blocks,
            // SAFETY: every bit pattern is a valid `f64`, and page alignment satisfies the alignment of a
            // block.
            Self::Long(mapped) => unsafe { mapped.align_to().1 },
        }
    }

    fn blocks_mut(&mut self) -> &mut [Block] {
        match self {
            Self::Short(blocks) => blocks,
            // SAFETY: every bit pattern is valid both as `f64` and as bytes, and page alignment satisfies the
            // alignment of a block.
            Self::Long(mapped) => unsafe { mapped.align_to_mut().1 },
        }
    }
}

/// A buffer of blocks with unspecified contents. Dropping it returns its memory to the cache.
pub(super) struct Buffer {
    /// Holds at least `blocks` blocks. `None` only after `drop` has returned it to the cache.
    memory: Option<Memory>,
    blocks: usize,
}

impl Buffer {
    pub(super) fn new(blocks: usize) -> Self {
        let mut idle = idle();
        let long_enough = (0..idle.len()).filter(|place| idle[*place].blocks().len() >= blocks);
        let place = long_enough.min_by_key(|place| idle[*place].blocks().len());
        let memory = place.map(|place| idle.swap_remove(place));
        // If no cached buffer is large enough, the operands have outgrown them all, so free them.
        let short = if memory.is_none() { std::mem::take(&mut *idle) } else { Vec::new() };
        drop(idle);
        drop(short);
        Self { memory: Some(memory.unwrap_or_else(|| Memory::new(blocks))), blocks }
    }

    pub(super) fn blocks(&mut self) -> &mut [Block] {
        self.memory.as_mut().map_or(&mut [], |memory| &mut memory.blocks_mut()[..self.blocks])
    }

    pub(super) fn as_slice(&self) -> &[Block] {
        self.memory.as_ref().map_or(&[], |memory| &memory.blocks()[..self.blocks])
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        let mut idle = idle();
        idle.extend(self.memory.take());
        if idle.len() > KEPT {
            let shortest = (0..idle.len()).min_by_key(|place| idle[*place].blocks().len()).unwrap_or(0);
            let shortest = idle.swap_remove(shortest);
            drop(idle);
            drop(shortest);
        }
    }
}
