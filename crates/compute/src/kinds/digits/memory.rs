//! Bounds the memory needed to compute or audit decimals, before the work starts.
//!
//! Memory is proportional to the number of digits. The table shows the peak resident memory of
//! `worker compute` in bytes per digit, excluding 10 MB for the executable itself:
//!
//! | | threads | digits | measured | bound |
//! |---|---|---|---|---|
//! | pi, Chudnovsky | 1 | 10,000,000 | 15 | 22 |
//! | pi, Chudnovsky | 2 | 10,000,000 | 19 | 28 |
//! | pi, Chudnovsky | 2 | 100,000,000 | 11 | 20 |
//! | pi, Ramanujan | 2 | 2,000,000 | 24 | 58 |
//! | zeta(3), Amdeberhan and Zeilberger | 1 | 300,000 | 41 | 105 |
//! | Euler's constant, Sweeney | 2 | 300,000 | 143 | 215 |

use std::num::NonZeroUsize;

use wire::formula::Formula;

/// The multiplication tables grow with the number of digits up to this limit.
const TABLES_DIGITS_MAX: u64 = 1_000_000;
/// The size of those tables per digit.
const TABLES_BYTES: u64 = 24;
/// Threads beyond this number add no concurrent work, and therefore no memory.
const THREADS_MAX: u64 = 8;
/// The memory per additional thread stops growing at this number of digits, because longer numbers are
/// multiplied one product at a time.
const SHARED_DIGITS_MAX: u64 = 20_000_000;
/// The fixed overhead.
const BASE_BYTES: u64 = 8 * 1024 * 1024;

/// An upper bound on the memory to compute `decimals` decimals with a formula whose numbers are `weight`
/// times as long as those of the Chudnovsky series.
pub(crate) fn memory_bytes(decimals: u64, weight: u64, with_witness: bool, threads: NonZeroUsize) -> u64 {
    // Concurrent merges each hold their own products.
    let extra_threads = (threads.get() as u64).min(THREADS_MAX) - 1;
    let shared = 5 * extra_threads * decimals.min(SHARED_DIGITS_MAX);
    // A witness needs exact sums, which are much longer for slowly converging series.
    let weight = if with_witness { 2 * weight } else { weight };
    let digits_bytes = weight.saturating_mul(decimals.saturating_mul(16).saturating_add(shared));
    let tables = decimals.min(TABLES_DIGITS_MAX) * TABLES_BYTES;
    let expected = digits_bytes.saturating_add(tables);
    BASE_BYTES + expected.saturating_add(expected / 6)
}

/// The length of a formula's numbers relative to those of the Chudnovsky series.
pub(super) fn weight(formula: Formula) -> u64 {
    match formula {
        Formula::Chudnovsky
        | Formula::GaussLegendre
        | Formula::FactorialSeries
        | Formula::ContinuedFraction
        | Formula::IntegerRoot => 1,
        Formula::Ramanujan | Formula::PellSeries => 2,
        Formula::BrentMcMillan | Formula::Brown => 6,
        Formula::Sweeney => 8,
        _ => 3,
    }
}

/// An upper bound on the memory to audit `decimals` decimals, including the fetched outcome and witness.
pub(crate) fn audit_memory_bytes(decimals: u64) -> u64 {
    // Measured: 7 bytes per digit at 3,000,000 digits, and 11 at 1,000,000.
    BASE_BYTES + decimals.saturating_mul(16)
}
