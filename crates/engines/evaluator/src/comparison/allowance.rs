//! Keeps the comparisons of each thread within a share of its time, and draws their random numbers.
//!
//! A thread earns its allowance as time passes, and pays for each comparison afterwards. A costly point thus leaves a
//! debt, which later time repays.

use std::{
    cell::Cell,
    hash::{BuildHasher, RandomState},
    time::Instant,
};

/// The time that passes for each unit of time that a thread may spend.
const TIME_PER_ALLOWANCE: i64 = 100;
/// A new or idle thread has this much. It buys a short statement about a thousand points, and delays it little.
const SAVED_NS_MAX: i64 = 2_000_000;
/// A thread in debt skips fewer than this many calls before it reads the clock again.
const SKIPPED_CALLS_BOUND: u64 = 128;
/// The same for a thread with an allowance.
const SAMPLED_CALLS_BOUND: u64 = 8;

/// The work for a point, or for an expression of a batch, beyond which it is not compared. It takes about 20 ms.
pub(super) const POINT_UNITS_MAX: u64 = 20_000_000;
/// Replaces that limit for the few points that a task compares although its thread is in debt.
pub(super) const INDEBTED_POINT_UNITS_MAX: u64 = 200_000;

thread_local! {
    static BALANCE_NS: Cell<i64> = const { Cell::new(SAVED_NS_MAX) };
    static EARNED_AT: Cell<Option<Instant>> = const { Cell::new(None) };
    /// The balance of the allowance that is not in use, and when it was earned.
    static OTHER_ALLOWANCE: Cell<(i64, Option<Instant>)> = const { Cell::new((SAVED_NS_MAX, None)) };
    static SKIPPED_CALLS: Cell<u64> = const { Cell::new(0) };
    /// The system's random source seeds it.
    static RANDOM_STATE: Cell<u64> = Cell::new(RandomState::new().hash_one(0));
}

/// Returns what this thread may spend now. It is negative while the thread is in debt.
pub(super) fn balance_ns() -> i64 {
    let now = Instant::now();
    let passed_ns = EARNED_AT.replace(Some(now)).map_or(0, |earlier| nanoseconds(now - earlier));
    BALANCE_NS.set((BALANCE_NS.get() + passed_ns / TIME_PER_ALLOWANCE).min(SAVED_NS_MAX));
    BALANCE_NS.get()
}

/// Runs `comparison`, and pays `times` times for it.
pub(super) fn paying<T>(times: i64, comparison: impl FnOnce() -> T) -> T {
    let began = Instant::now();
    let result = comparison();
    let cost_ns = nanoseconds(began.elapsed()).saturating_mul(times);
    // A suspended machine would leave a debt of hours.
    BALANCE_NS.set(BALANCE_NS.get() - cost_ns.min(2 * POINT_UNITS_MAX.cast_signed()));
    result
}

/// Runs `scan` with a second allowance. The terms of running sums have it, since the costly points that read those sums
/// would leave them nothing.
pub(super) fn with_second_allowance<T>(scan: impl FnOnce() -> T) -> T {
    let swap = || {
        let (balance_ns, earned_at) = OTHER_ALLOWANCE.replace((BALANCE_NS.get(), EARNED_AT.get()));
        BALANCE_NS.set(balance_ns);
        EARNED_AT.set(earned_at);
    };
    swap();
    let result = scan();
    swap();
    result
}

/// Returns whether to compare the result of a call that takes too little time to read the clock for it.
#[inline]
pub(super) fn is_call_drawn() -> bool {
    if let Some(left) = SKIPPED_CALLS.get().checked_sub(1) {
        SKIPPED_CALLS.set(left);
        return false;
    }
    let has_allowance = balance_ns() > 0;
    SKIPPED_CALLS.set(random_below(if has_allowance { SAMPLED_CALLS_BOUND } else { SKIPPED_CALLS_BOUND }));
    has_allowance
}

/// `bound` is positive.
pub(super) fn random_below(bound: u64) -> u64 {
    RANDOM_STATE.set(RANDOM_STATE.get().wrapping_add(1));
    scrambled(RANDOM_STATE.get()) % bound
}

/// Like [`random_below`], for an index.
pub(super) fn random_index<T: TryInto<u64> + TryFrom<u64> + Default>(length: T) -> T {
    T::try_from(random_below(length.try_into().unwrap_or(1))).unwrap_or_default()
}

/// Maps consecutive numbers to numbers that look independent.
pub(super) fn scrambled(number: u64) -> u64 {
    const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
    (0..3).fold(number, |state, _| {
        let product = state.wrapping_mul(FACTOR);
        product ^ product >> 32
    })
}

fn nanoseconds(time: std::time::Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}
