//! Allocates the limbs of long results, and reads integers whose lengths overflow the `u32` in which rug counts bits.
//!
//! The allocator returns long integers to the system when they are freed, so nearly every long result lies in
//! fresh memory. Faulting that in by ordinary pages costs several times as much as the operation that fills
//! it. These functions ask for huge pages before the limbs are first written.

use std::{mem::MaybeUninit, slice};

use gmp_mpfr_sys::gmp;
use rug::{Integer, integer::BorrowInteger};

/// Converts a bit count to a shift amount. The project's limits keep every count far below `usize::MAX`.
#[inline]
pub fn shift(bits: u64) -> usize {
    usize::try_from(bits).unwrap_or(usize::MAX)
}

/// Converts a bit count, which is always far below 2^63.
#[inline]
pub fn signed(bits: u64) -> i64 {
    i64::try_from(bits).unwrap_or(i64::MAX)
}

/// The bit length of the magnitude.
#[inline]
pub fn bits(number: &Integer) -> u64 {
    match number.as_limbs() {
        [] => 0,
        [below @ .., top] => 64 * below.len() as u64 + u64::from(top.ilog2()) + 1,
    }
}

/// Converts a bit count for GMP. No integer has more bits than that type counts.
fn gmp_count(bits: u64) -> gmp::bitcnt_t {
    gmp::bitcnt_t::try_from(shift(bits)).unwrap_or(gmp::bitcnt_t::MAX)
}

/// Returns whether `2^count` divides the number.
pub fn is_multiple(number: &Integer, count: u64) -> bool {
    // SAFETY: the pointer is that of a valid integer.
    unsafe { gmp::mpz_divisible_2exp_p(number.as_raw(), gmp_count(count)) != 0 }
}

/// Keeps the `count` lowest bits of the magnitude, and the sign.
pub fn keep_bits(number: &mut Integer, count: u64) {
    let raw = number.as_raw_mut();
    // SAFETY: the pointer is that of a valid integer, and GMP allows the operation in place.
    unsafe { gmp::mpz_tdiv_r_2exp(raw, raw, gmp_count(count)) };
}

/// Multiplies little-endian limbs by a word in place, and returns the limb that is carried out.
#[inline]
pub fn multiply_by_word(limbs: &mut [u64], word: u64) -> u64 {
    let Ok(length @ 1..) = gmp::size_t::try_from(limbs.len()) else { return 0 };
    let first = limbs.as_mut_ptr();
    // SAFETY: the slice has `length` limbs, at least one, and GMP allows the operation in place.
    unsafe { gmp::mpn_mul_1(first, first, length, word) }
}

/// Borrows little-endian limbs as an integer.
#[inline]
pub fn view(limbs: &[u64]) -> BorrowInteger<'_> {
    // GMP may read the first limb of zero.
    let limbs = if limbs.is_empty() { &[0] } else { limbs };
    let length = gmp::size_t::try_from(limbs.len()).expect("the limbs are in memory");
    let mut raw = MaybeUninit::uninit();
    // SAFETY: `mpz_roinit_n` initializes an integer that only reads the limbs, and the result borrows them.
    unsafe {
        gmp::mpz_roinit_n(raw.as_mut_ptr(), limbs.as_ptr(), length);
        BorrowInteger::from_raw(raw.assume_init())
    }
}

/// Returns zero, with room for `words` limbs.
pub(crate) fn with_room(words: usize) -> Integer {
    let number = Integer::with_capacity(64 * words);
    advise_huge_pages(number.as_limbs().as_ptr().cast(), number.capacity() / 8);
    number
}

/// Returns zero bytes that take memory only once they are written.
pub fn zero_bytes(length: usize) -> Vec<u8> {
    let bytes = vec![0; length];
    advise_huge_pages(bytes.as_ptr(), length);
    bytes
}

/// Asks for huge pages for the aligned part of an allocation.
#[cfg(target_os = "linux")]
fn advise_huge_pages(first: *const u8, length_bytes: usize) {
    use super::buffer::HUGE_PAGE_BYTES;

    let start = first.addr().next_multiple_of(HUGE_PAGE_BYTES);
    let length = (first.addr() + length_bytes).saturating_sub(start) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES;
    if length > 0 {
        // SAFETY: the range lies within the allocation, and this advice changes neither its contents nor its
        // protection. Failure is ignored, because ordinary pages work too.
        unsafe { libc::madvise(first.with_addr(start).cast_mut().cast(), length, libc::MADV_HUGEPAGE) };
    }
}

#[cfg(not(target_os = "linux"))]
fn advise_huge_pages(_first: *const u8, _length_bytes: usize) {}

/// Returns the pages of freed integers to the system. glibc keeps those below 32 MiB in a heap for each thread, where
/// longer integers cannot use them.
pub fn return_freed_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: the call touches only memory that is free.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// Builds an integer in place. `write` receives `capacity` limbs, of which the first `words` are retained.
/// The result has room for a carry, so that adding a word never copies it.
///
/// # Safety
/// `write` must initialize all limbs unless it returns `None`.
pub(super) unsafe fn build<T>(
    words: usize,
    capacity: usize,
    write: impl FnOnce(&mut [MaybeUninit<u64>]) -> Option<T>,
) -> Option<(Integer, T)> {
    assert!(words <= capacity);
    let mut number = with_room(capacity + 1);
    // SAFETY: `mpz_limbs_write` returns room for `capacity` limbs. The integer remains zero until
    // `mpz_limbs_finish`, which is reached only if `write` has initialized them.
    let output = unsafe {
        let first = gmp::mpz_limbs_write(number.as_raw_mut(), capacity.try_into().ok()?);
        let output = write(slice::from_raw_parts_mut(first.cast(), capacity))?;
        gmp::mpz_limbs_finish(number.as_raw_mut(), words.try_into().ok()?);
        output
    };
    number.shrink_to(64 * (number.as_limbs().len() + 1));
    Some((number, output))
}
