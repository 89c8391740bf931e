//! Bounds the memory needed to compute or audit decimals, before the work starts.
//!
//! A formula needs a fixed number of bytes for each digit of a huge value. Shorter values take more for each digit,
//! because they trade memory for time (`thresholds.rs`). The benchmark `memory` compares the peak resident memory
//! of every formula with its bound.

use std::num::NonZeroUsize;

use arithmetic::thresholds::Thresholds;
use wire::formula::Formula;

/// The fixed overhead.
const BASE_BYTES: u64 = 8 * 1024 * 1024;
/// Buffers are rounded up to huge pages. That costs this many bytes for each digit, up to [`ROUNDED_DIGITS_MAX`].
const ROUNDING_BYTES: u64 = 12;
const ROUNDED_DIGITS_MAX: u64 = 1_000_000;
/// Threads beyond this number find no further products that could run at the same time.
const THREADS_MAX: u64 = 16;
/// The exact sums of a witness take this many bytes for each byte of the witness's bound.
const EXACT_SUM_BYTES: u64 = 3;
/// They take this many more while their products share transforms, up to a bound of [`SHARING_WITNESS_BYTES_MAX`].
const SHARING_BYTES: u64 = 4;
const SHARING_WITNESS_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// An upper bound on the memory to compute `decimals` decimals, for a formula that needs `digit_bytes` for each digit of
/// a huge value.
pub(crate) fn memory_bytes(decimals: u64, digit_bytes: u64, threads: NonZeroUsize) -> u64 {
    let digits_below = |bits: u64| decimals.min(bits * 3 / 10);
    // Numbers that are not huge keep their buffers, and those that are not long are multiplied on several threads at once.
    let kept = digits_below(Thresholds::TUNED.huge_bits);
    let concurrent =
        digits_below(Thresholds::TUNED.long_bits) * (2 + (threads.get() as u64).min(THREADS_MAX)) / 2;
    let fixed = BASE_BYTES + ROUNDING_BYTES * decimals.min(ROUNDED_DIGITS_MAX);
    decimals.saturating_add(kept + concurrent).saturating_mul(digit_bytes).saturating_add(fixed)
}

/// An upper bound on the further memory for a witness of at most `witness_bytes`.
pub(crate) fn witness_memory_bytes(witness_bytes: u64) -> u64 {
    let sharing = SHARING_BYTES * witness_bytes.min(SHARING_WITNESS_BYTES_MAX);
    witness_bytes.saturating_mul(EXACT_SUM_BYTES).saturating_add(sharing)
}

/// The bytes that a formula needs for each digit of a huge value.
pub(super) fn digit_bytes(formula: Formula) -> u64 {
    match formula {
        Formula::Chudnovsky => 7,
        Formula::GaussLegendre
        | Formula::FactorialSeries
        | Formula::ReciprocalSeries
        | Formula::ContinuedFraction
        | Formula::IntegerRoot => 8,
        Formula::Ramanujan | Formula::PellSeries => 10,
        Formula::GaussMean | Formula::Brown => 24,
        Formula::BrentMcMillan | Formula::BesselQuotient | Formula::Sweeney => 34,
        _ => 18,
    }
}

/// The bytes that Chudnovsky's series needs with its witness, for each digit of a huge value. The bound on its witness would
/// reserve far too much, because its exact sums are only about twice as long as the value. They grow by a ninth for each
/// tenfold of the decimals.
pub(super) fn audited_pi_digit_bytes(decimals: u64) -> u64 {
    match decimals {
        ..300_000_000 => 9,
        300_000_000..3_000_000_000 => 10,
        _ => 11,
    }
}

/// An upper bound on the memory to audit `decimals` decimals: the outcome, the witness, and a sum of quotients.
pub(crate) fn audit_memory_bytes(decimals: u64, witness_bytes: u64) -> u64 {
    decimals.saturating_mul(3).saturating_add(witness_bytes).saturating_add(BASE_BYTES)
}
