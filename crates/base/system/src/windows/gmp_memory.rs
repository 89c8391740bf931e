//! Gives GMP and MPFR the executable's allocator, mimalloc, in place of the C library's.
//!
//! The heap of Windows returns each block of a megabyte or more at once, and must then fault in the next one's pages. Only
//! the longest numbers stay there, so that freed ones do not add to a task's peak. GMP tells the size of each block that it
//! frees ("Custom Allocation" in its manual).

use std::{
    alloc::{self, GlobalAlloc as _, Layout, System, handle_alloc_error},
    ffi::c_void,
};

/// From this size on, glibc too returns every freed block.
const HUGE_BYTES: usize = 32 << 20;
/// That of `malloc`.
const ALIGNMENT_BYTES: usize = 16;

// SAFETY: the C library calls the functions of this section before `main`.
#[unsafe(link_section = ".CRT$XCU")]
#[used]
static INSTALL_AT_START: extern "C" fn() = install;

extern "C" fn install() {
    // SAFETY: no number and no other thread exists yet.
    unsafe { gmp_mpfr_sys::gmp::set_memory_functions(Some(allocate), Some(reallocate), Some(free)) };
}

fn layout(bytes: usize) -> Layout {
    Layout::from_size_align(bytes.max(1), ALIGNMENT_BYTES).expect("GMP counts limbs in 32 bits")
}

/// GMP cannot handle a failure.
fn or_abort(block: *mut u8, bytes: usize) -> *mut c_void {
    if block.is_null() {
        handle_alloc_error(layout(bytes));
    }
    block.cast()
}

extern "C" fn allocate(bytes: usize) -> *mut c_void {
    let layout = layout(bytes);
    // SAFETY: the layout is not empty.
    let block = unsafe { if bytes < HUGE_BYTES { alloc::alloc(layout) } else { System.alloc(layout) } };
    or_abort(block, bytes)
}

/// # Safety
/// The block must come from this module, with the size `old_bytes`.
unsafe extern "C" fn reallocate(block: *mut c_void, old_bytes: usize, bytes: usize) -> *mut c_void {
    let old = layout(old_bytes);
    // SAFETY: the size tells which allocator has the block. The copy stays within both blocks.
    unsafe {
        match (old_bytes < HUGE_BYTES, bytes < HUGE_BYTES) {
            (true, true) => or_abort(alloc::realloc(block.cast(), old, bytes.max(1)), bytes),
            (false, false) => or_abort(System.realloc(block.cast(), old, bytes), bytes),
            _ => {
                let moved = allocate(bytes);
                moved.cast::<u8>().copy_from_nonoverlapping(block.cast(), bytes.min(old_bytes));
                free(block, old_bytes);
                moved
            }
        }
    }
}

/// # Safety
/// The block must come from this module, with this size.
unsafe extern "C" fn free(block: *mut c_void, bytes: usize) {
    // SAFETY: the size tells which allocator has the block.
    unsafe {
        if bytes < HUGE_BYTES {
            alloc::dealloc(block.cast(), layout(bytes));
        } else {
            System.dealloc(block.cast(), layout(bytes));
        }
    }
}
