//! Decides how many points are compared, and draws them.

use std::{
    cell::Cell,
    hash::{BuildHasher, RandomState},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// A thread may spend one in this many nanoseconds on comparisons.
const TIME_PER_ALLOWANCE: i64 = 100;
/// The balance of a new or idle thread. It pays for about a thousand points of a short statement.
const SAVED_NS_MAX: i64 = 2_000_000;
/// The usual cost of comparing a point.
pub(super) const POINT_NS: u64 = 2_000;
/// A thread in debt skips fewer than this many calls before it reads the clock again.
const SKIPPED_CALLS_BOUND: u64 = 128;
/// The same bound for a thread with a positive balance.
const SAMPLED_CALLS_BOUND: u64 = 8;

/// A point or a line is not compared if it needs more work than this, which takes about 20 ms.
pub(super) const POINT_UNITS_MAX: u64 = 20_000_000;
/// Replaces that limit for the few points that a task compares although its thread is in debt.
pub(super) const INDEBTED_POINT_UNITS_MAX: u64 = 200_000;

thread_local! {
    static THREAD_ACCOUNT: Account = Account::new(SAVED_NS_MAX, RandomState::new().hash_one(0));
}

/// The time that may be spent on comparisons.
///
/// By default, each thread earns a share of the time that passes, from task to task. It pays for a comparison afterwards,
/// so a costly point leaves a debt.
#[derive(Debug, Clone, Default)]
pub struct Allowance {
    /// Replaces the accounts of the threads.
    fixed: Option<Arc<Mutex<Account>>>,
    is_for_terms: bool,
}

#[derive(Debug)]
struct Account {
    /// The balances for points and for terms.
    balances: [Balance; 2],
    skipped_calls: Cell<u64>,
    random_state: Cell<u64>,
    comparisons: Cell<u64>,
}

#[derive(Debug)]
struct Balance {
    ns: Cell<i64>,
    earned_at: Cell<Option<Instant>>,
}

impl Account {
    fn new(balance_ns: i64, seed: u64) -> Self {
        Self {
            balances: [(); 2].map(|()| Balance { ns: balance_ns.into(), earned_at: Cell::default() }),
            skipped_calls: Cell::default(),
            random_state: seed.into(),
            comparisons: Cell::default(),
        }
    }
}

impl Allowance {
    /// Returns an allowance that pays for `points` comparisons, and reads no clock.
    #[must_use]
    pub fn fixed(points: u32, seed: u64) -> Self {
        let account = Account::new(i64::from(points) * POINT_NS.cast_signed(), seed);
        Self { fixed: Some(Arc::new(Mutex::new(account))), is_for_terms: false }
    }

    /// Returns the number of comparisons that this allowance, or by default this thread, has paid for.
    #[must_use]
    pub fn comparisons(&self) -> u64 {
        self.account(|account| account.comparisons.get())
    }

    /// Returns the separate allowance for the terms of running sums and tables. The costly points that read those terms
    /// would leave nothing for them.
    pub(super) fn for_terms(&self) -> Self {
        Self { is_for_terms: true, ..self.clone() }
    }

    /// Returns what may be spent now. A debt is negative.
    pub(super) fn balance_ns(&self) -> i64 {
        self.account(|account| {
            let Balance { ns, earned_at } = &account.balances[usize::from(self.is_for_terms)];
            if self.fixed.is_none() {
                let now = Instant::now();
                let passed_ns = earned_at.replace(Some(now)).map_or(0, |earlier| nanoseconds(now - earlier));
                ns.set((ns.get() + passed_ns / TIME_PER_ALLOWANCE).min(SAVED_NS_MAX));
            }
            ns.get()
        })
    }

    /// Runs `comparison`, and pays its cost multiplied by `price`.
    pub(super) fn paying<T>(&self, price: i64, comparison: impl FnOnce() -> T) -> T {
        let began = self.fixed.is_none().then(Instant::now);
        let result = comparison();
        let cost_ns = began.map_or(POINT_NS.cast_signed(), |began| nanoseconds(began.elapsed()));
        // A suspended machine would leave a debt of hours.
        let paid_ns = cost_ns.saturating_mul(price).min(2 * POINT_UNITS_MAX.cast_signed());
        self.account(|account| {
            account.balances[usize::from(self.is_for_terms)].ns.update(|ns| ns - paid_ns);
            account.comparisons.update(|count| count + 1);
        });
        result
    }

    /// Returns whether to compare the result of a call. Most calls are too short to read the clock for each.
    #[inline]
    pub(super) fn is_call_drawn(&self) -> bool {
        let skipped = self.account(|account| {
            account.skipped_calls.get().checked_sub(1).inspect(|left| account.skipped_calls.set(*left))
        });
        skipped.is_none() && self.draw_call()
    }

    #[cold]
    fn draw_call(&self) -> bool {
        let has_balance = self.balance_ns() > 0;
        let skipped = self.random_below(if has_balance { SAMPLED_CALLS_BOUND } else { SKIPPED_CALLS_BOUND });
        self.account(|account| account.skipped_calls.set(skipped));
        has_balance
    }

    /// `bound` is positive.
    pub(super) fn random_below(&self, bound: u64) -> u64 {
        let state =
            self.account(|account| account.random_state.replace(account.random_state.get().wrapping_add(1)));
        scrambled(state) % bound
    }

    /// Like [`Self::random_below`], for an index.
    pub(super) fn random_index<T: TryInto<u64> + TryFrom<u64> + Default>(&self, length: T) -> T {
        T::try_from(self.random_below(length.try_into().unwrap_or(1))).unwrap_or_default()
    }

    #[inline]
    fn account<T>(&self, read: impl FnOnce(&Account) -> T) -> T {
        match &self.fixed {
            None => THREAD_ACCOUNT.with(read),
            Some(account) => read(&account.lock().unwrap_or_else(PoisonError::into_inner)),
        }
    }
}

/// Maps consecutive numbers to numbers that look independent.
pub(super) fn scrambled(number: u64) -> u64 {
    const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
    (0..3).fold(number, |state, _| {
        let product = state.wrapping_mul(FACTOR);
        product ^ product >> 32
    })
}

fn nanoseconds(time: Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}
