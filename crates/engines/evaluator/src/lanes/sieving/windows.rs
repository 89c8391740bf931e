//! Decides whether a sieve pays for the next points of a run, and makes its window. The estimates are in nanoseconds,
//! and affect only the speed.

use std::ops::{Range, RangeInclusive};

use expression::Function;

use crate::{
    routine::Progression,
    sieve::{BasePrimes, Multiplicative, PrimeWindow, Terms, count_factors, multiply_factors},
    words::{self, SIEVE_END},
};

/// The arguments that a window of primes can hold.
pub(super) const PRIME_ARGUMENTS: RangeInclusive<u64> = 3..=u64::MAX;
/// The arguments whose factors the base primes can find.
const FACTORED_ARGUMENTS: RangeInclusive<u64> = 1..=BasePrimes::MAX * BasePrimes::MAX;
/// A window of primes has at most this many terms, without its margins. It fits the second-level cache.
const PRIME_TERMS_MAX: u64 = 1 << 22;
/// A window of primes has so many more terms at each end. They serve `is_prime(p + 2)` and `next_prime(p)`.
const MARGIN_TERMS: u64 = 1 << 10;
/// A window of factors has 32 terms for each base prime, within these limits.
const FACTORED_TERMS: RangeInclusive<u64> = 1 << 15..=1 << 18;
const WINDOW_NS: u64 = 2000;

/// The arguments of a call at consecutive points, which are words.
#[derive(Debug, Clone, Copy)]
pub(super) struct ArgumentSpan {
    pub(super) first: u64,
    pub(super) last: u64,
    /// The positive distance between two of them.
    pub(super) step: u64,
}

impl ArgumentSpan {
    /// Takes the arguments at `offsets`, which is not empty, for as long as they stay within `domain`.
    pub(super) fn of(
        argument: Progression,
        offsets: Range<u32>,
        domain: &RangeInclusive<u64>,
    ) -> Option<Self> {
        let first = u64::try_from(argument.at(offsets.start)?).ok().filter(|first| domain.contains(first))?;
        let step =
            u64::try_from(argument.step.unsigned_abs()).ok().filter(|step| (1..1 << 62).contains(step))?;
        let last = if argument.step > 0 { *domain.end() } else { *domain.start() };
        Some(Self { first, last, step }.truncated((offsets.end - offsets.start).into()))
    }

    pub(super) fn points(self) -> u64 {
        self.first.abs_diff(self.last) / self.step + 1
    }

    fn truncated(self, points: u64) -> Self {
        let distance = (self.points().min(points.max(1)) - 1) * self.step;
        Self {
            last: if self.last > self.first { self.first + distance } else { self.first - distance },
            ..self
        }
    }

    pub(super) fn lowest(self) -> u64 {
        self.first.min(self.last)
    }

    pub(super) fn highest(self) -> u64 {
        self.first.max(self.last)
    }

    /// Returns the distance between two odd arguments.
    pub(super) fn odd_step(self) -> u64 {
        self.step << (self.step & 1)
    }

    /// Keeps the arguments that one window of primes with this step can hold.
    pub(super) fn for_primes(self, window_step: u64) -> Self {
        let points = u128::from(PRIME_TERMS_MAX) * u128::from(window_step) / u128::from(self.step);
        self.truncated(u64::try_from(points).unwrap_or(u64::MAX))
    }
}

/// A call is evaluated at `asked` of every `points` points.
#[derive(Debug, Clone, Copy)]
pub(super) struct Demand {
    pub(super) asked: u64,
    pub(super) points: u64,
}

impl Demand {
    fn within(self, span: ArgumentSpan) -> u64 {
        span.points() * self.asked / self.points
    }
}

/// Estimates the number of primes up to `limit`.
fn prime_count(limit: u64) -> u64 {
    3 * limit / u64::from(2 * limit.max(2).ilog2())
}

/// Returns the time in which a window finds the first multiple of a prime.
fn prime_ns(step: u64) -> u64 {
    if step <= 2 { 6 } else { 24 }
}

/// Returns a window of the odd numbers from the lowest to the highest argument, at distances of `step`. That is 2, or
/// the odd step of `span`. A direct evaluation takes `tests` tests of primality.
pub(super) fn prime_window(
    base: &BasePrimes,
    span: ArgumentSpan,
    step: u64,
    demand: Demand,
    tests: u64,
) -> Option<PrimeWindow> {
    let lowest = span.lowest();
    let first =
        if lowest % 2 == 1 { lowest } else { lowest.checked_add(step / 2).filter(|odd| odd % 2 == 1)? };
    if span.step.is_multiple_of(2) && step > 2 && lowest.is_multiple_of(2) {
        return None;
    }
    let inner_steps = span.highest().checked_sub(first)? / step;
    let margin = MARGIN_TERMS.min(inner_steps / 4 + 1);
    let below = margin.min((first - PRIME_ARGUMENTS.start()) / step);
    let above = (inner_steps + margin).min((u64::MAX - first) / step);
    let length = below + above + 1;
    let terms = Terms { first: first - below * step, step, length: usize::try_from(length).ok()? };

    let root = terms.last().isqrt();
    let direct_ns = demand.within(span) * tests * if terms.last() < SIEVE_END { 3 } else { 32 };
    let spare_ns = direct_ns.checked_sub(WINDOW_NS + length)?;
    let is_complete = root <= BasePrimes::MAX && prime_count(root) * prime_ns(step) <= spare_ns;
    // The primes among the survivors still take most of the direct time, so a partial sieve gets a small share of it.
    let limit =
        if is_complete { root } else { (spare_ns / prime_ns(step) / 4).min(root).min(BasePrimes::MAX) };
    (is_complete || limit >= 1 << 10)
        .then(|| base.with(limit, |primes| PrimeWindow::new(terms, primes, is_complete)))
}

/// The values of a function that factors, for each term.
#[derive(Debug)]
pub(super) struct FactorWindow {
    pub(super) terms: Terms,
    pub(super) values: FactorValues,
}

#[derive(Debug)]
pub(super) enum FactorValues {
    Counts(Vec<i8>),
    Words(Vec<i64>),
}

impl FactorWindow {
    /// Returns the arguments at `offsets` as far as a window can hold them and their values.
    pub(super) fn span(
        function: Multiplicative,
        argument: Progression,
        offsets: Range<u32>,
    ) -> Option<ArgumentSpan> {
        let mut domain = FACTORED_ARGUMENTS;
        if let Multiplicative::Sigma(power @ 2..) = function {
            // The sum is below twice the power of the argument.
            domain = 1..=1 << (61 / power);
        }
        ArgumentSpan::of(argument, offsets, &domain)
    }

    /// Sieves at least the first `demand.points` arguments of `span`.
    pub(super) fn new(
        base: &BasePrimes,
        function: Multiplicative,
        span: ArgumentSpan,
        demand: Demand,
    ) -> Option<Self> {
        let usual = (32 * prime_count(span.first.isqrt())).max(*FACTORED_TERMS.start());
        let span = span.truncated(usual.max(demand.points).min(*FACTORED_TERMS.end()));
        let terms =
            Terms { first: span.lowest(), step: span.step, length: usize::try_from(span.points()).ok()? };
        let count = match function {
            Multiplicative::Count(count) if span.step == 1 => Some(count),
            _ => None,
        };
        let root = span.highest().isqrt();
        let term_ns = if count.is_some() { 2 } else { 8 };
        let sieve_ns = WINDOW_NS + span.points() * term_ns + prime_count(root) * prime_ns(span.step);
        let direct_ns =
            demand.within(span) * words::call_units(Function::Totient, span.highest().ilog2()) / 2;
        if span.points() < demand.points || direct_ns < sieve_ns {
            return None;
        }
        let values = base.with(root, |primes| match count {
            Some(count) => FactorValues::Counts(count_factors(count, terms, primes)),
            None => FactorValues::Words(multiply_factors(function, terms, primes)),
        });
        Some(Self { terms, values })
    }
}
