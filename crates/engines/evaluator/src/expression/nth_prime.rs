//! Finds the n-th prime beyond the sieve: counts the primes up to an estimate, and walks from there.
//!
//! A range asks for neighbouring primes, so each thread remembers some of its latest results, and walks from one of
//! these if it is near. The charge depends on n alone.

use std::cell::RefCell;

use expression::Function;
use job::expressions::{Message, RefusalKind, Words};
use rug::{Float, Integer};
use wire::limits::PRIME_INDEX_DIGITS_MAX;

use super::{
    prime_count::{count_primes, count_units},
    work::{EvalStop, WorkBudget, malformed, refuse, shown},
};
use crate::words;

const REMEMBERED_MAX: usize = 8;
/// A walk over this many primes is faster than a count.
const WALK_MAX: u64 = 256;
const ESTIMATE_BITS: u32 = 64;

/// A number, and how many primes there are up to it.
#[derive(Debug, Clone, Copy)]
struct Milestone {
    number: u64,
    primes: u64,
}

#[derive(Debug, Default)]
struct Remembered {
    /// The value of [`words::sievings`] for which the milestones hold.
    sievings: u32,
    /// The latest comes last.
    milestones: Vec<Milestone>,
}

thread_local! {
    static REMEMBERED: RefCell<Remembered> = RefCell::default();
}

impl Remembered {
    fn take_near(&mut self, n: u64) -> Option<Milestone> {
        if std::mem::replace(&mut self.sievings, words::sievings()) != self.sievings {
            self.milestones.clear();
        }
        let near = self.milestones.iter().rposition(|milestone| milestone.primes.abs_diff(n) <= WALK_MAX)?;
        Some(self.milestones.remove(near))
    }

    fn add(&mut self, milestone: Milestone) {
        if self.milestones.len() == REMEMBERED_MAX {
            self.milestones.remove(0);
        }
        self.milestones.push(milestone);
    }
}

/// `n` must be positive.
pub(super) fn nth_prime(work: &mut WorkBudget<'_>, n: &Integer) -> Result<u64, EvalStop> {
    let Some(n) = n.to_u64().filter(|n| *n <= 10_u64.pow(PRIME_INDEX_DIGITS_MAX)) else {
        let message = Words::PrimeIndexHuge.of([shown(&n.into()), Message::shown(PRIME_INDEX_DIGITS_MAX)]);
        return Err(refuse(RefusalKind::Size, message));
    };
    if let Some(listed) = words::call(Function::Prime, &[n.into()]) {
        return u64::try_from(listed).map_err(|_| malformed());
    }
    // The prime is about this large, and the estimate misses it by a fraction of its square root.
    let size = n * u64::from(n.ilog2() + 5) * 7 / 10;
    work.charge(count_units(size) + 50 * size.isqrt())?;
    let start = if let Some(near) = REMEMBERED.with_borrow_mut(|remembered| remembered.take_near(n)) {
        near
    } else {
        let number = estimate(n).ok_or_else(malformed)?;
        Milestone { number, primes: count_primes(work, number)? }
    };
    let prime = walk(start, n).ok_or_else(malformed)?;
    REMEMBERED.with_borrow_mut(|remembered| remembered.add(Milestone { number: prime, primes: n }));
    Ok(prime)
}

/// Solves li(x) - li(sqrt(x)) / 2 = n by Newton's method.
fn estimate(n: u64) -> Option<u64> {
    let mut x = Float::with_val(ESTIMATE_BITS, n).ln() * n;
    for _ in 0..4 {
        let logarithm = x.clone().ln();
        let primes = logarithm.clone().eint() - (logarithm.clone() / 2_u32).eint() / 2_u32;
        x -= (primes - n) * logarithm;
    }
    x.to_integer()?.to_u64()
}

fn walk(start: Milestone, n: u64) -> Option<u64> {
    if start.primes < n {
        (start.primes..n).try_fold(start.number, |number, _| words::next_prime_u64(number))
    } else {
        (n..=start.primes).try_fold(start.number + 1, |number, _| words::previous_prime_u64(number))
    }
}
