//! Allocates the limbs of long results, and implements the linear operations that produce them.
//!
//! The allocator returns long integers to the system when they are freed, so nearly every long result lies in
//! fresh memory. Faulting that in by ordinary pages costs several times as much as the operation that fills
//! it. These functions ask for huge pages before the limbs are first written.

use std::{mem::MaybeUninit, slice};

use gmp_mpfr_sys::gmp;
use rug::{Assign, Integer};

/// Returns zero, with room for `words` limbs.
pub(crate) fn with_room(words: usize) -> Integer {
    let number = Integer::with_capacity(64 * words);
    #[cfg(target_os = "linux")]
    advise_huge_pages(&number);
    number
}

/// Asks for huge pages for the aligned part of an integer's allocation.
#[cfg(target_os = "linux")]
fn advise_huge_pages(number: &Integer) {
    use super::buffer::HUGE_PAGE_BYTES;

    let first = number.as_limbs().as_ptr().addr();
    let start = first.next_multiple_of(HUGE_PAGE_BYTES);
    let length = (first + number.capacity() / 8).saturating_sub(start) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES;
    if length > 0 {
        let start = number.as_limbs().as_ptr().with_addr(start).cast_mut();
        // SAFETY: the range lies within the allocation, and this advice changes neither its contents nor its
        // protection. Failure is ignored, because ordinary pages work too.
        unsafe { libc::madvise(start.cast(), length, libc::MADV_HUGEPAGE) };
    }
}

/// `a 2^up`, with room for a carry.
pub(crate) fn shifted_up(a: &Integer, up: usize) -> Integer {
    let mut result = with_room(a.as_limbs().len() + up / 64 + 2);
    result.assign(a << up);
    result
}

/// `floor(a / 2^cut)`.
pub(crate) fn shifted_down(a: &Integer, cut: usize) -> Integer {
    let mut result = with_room(a.as_limbs().len().saturating_sub(cut / 64) + 1);
    result.assign(a >> cut);
    result
}

/// `a` modulo `2^count`, which is not negative.
pub(crate) fn low_bits(a: &Integer, count: u32) -> Integer {
    let words = count as usize / 64 + 1;
    let mut result = with_room(if *a < 0 { words } else { words.min(a.as_limbs().len()) });
    result.assign(a.keep_bits_ref(count));
    result
}

/// Builds an integer in place. `write` receives the bytes of `capacity` limbs, of which the first `words` are
/// retained.
///
/// # Safety
/// `write` must initialize all bytes unless it returns `None`.
pub(super) unsafe fn build<T>(
    words: usize,
    capacity: usize,
    write: impl FnOnce(&mut [MaybeUninit<u8>]) -> Option<T>,
) -> Option<(Integer, T)> {
    assert!(words <= capacity);
    let mut number = with_room(capacity);
    // SAFETY: `mpz_limbs_write` returns room for `capacity` limbs. The integer remains zero until
    // `mpz_limbs_finish`, which is reached only if `write` has initialized them.
    let output = unsafe {
        let first = gmp::mpz_limbs_write(number.as_raw_mut(), capacity.try_into().ok()?);
        let output = write(slice::from_raw_parts_mut(first.cast(), 8 * capacity))?;
        gmp::mpz_limbs_finish(number.as_raw_mut(), words.try_into().ok()?);
        output
    };
    number.shrink_to_fit();
    Some((number, output))
}
