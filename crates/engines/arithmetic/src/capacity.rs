//! Keeps numbers within what GMP can hold on this system.
//!
//! GMP counts bits in a C `long`, which has 32 bits on Windows, and aborts the process for a longer number
//! (`mpz/realloc.c`). A computation checks its precision before it begins, and each operation that lengthens a number.

use gmp_mpfr_sys::gmp;
use wire::memory::NumberTooLong;

/// The rest of 2^32, about a quarter, is for the padding of transforms, and for carries.
const BITS_MAX: Option<u64> = if gmp::bitcnt_t::BITS == 32 { Some(3_200_000_000) } else { None };

/// # Errors
/// If no number may have so many bits.
#[inline]
pub fn check_bits(bits: u64) -> Result<(), NumberTooLong> {
    match BITS_MAX {
        Some(bits_max) if bits > bits_max => Err(NumberTooLong { bits, bits_max }),
        _ => Ok(()),
    }
}

/// # Errors
/// If two numbers of so many bits may not be multiplied.
pub fn check_precision(bits: u64) -> Result<(), NumberTooLong> {
    check_bits(bits.saturating_mul(2))
}

/// # Errors
/// If two numbers of so many decimals may not be multiplied. A decimal counts as 10/3 bits, which covers the guard bits.
pub fn check_decimals(decimals: u64) -> Result<(), NumberTooLong> {
    check_precision(decimals.saturating_mul(10) / 3)
}
