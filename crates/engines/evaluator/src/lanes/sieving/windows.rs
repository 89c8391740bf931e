//! Decides whether a sieve pays off for the next points of a row, and finds or makes its window. The estimates are in
//! nanoseconds, and affect only the speed.

use std::{ops::RangeInclusive, sync::Arc};

use arithmetic::control::Control;
use expression::Function;

use super::{
    outlook::{CallPlace, Outlook},
    span::{ArgumentSpan, MARGIN_TERMS, PRIME_TERMS_MAX},
};
use crate::{
    sieve::{BasePrimes, FactorWindow, FarLayer, Multiplicative, PrimeWindow, SieveStore, Terms, Wheel},
    words::{self, SIEVE_END},
};

/// A window of factors has 32 terms for each base prime, within these limits.
const FACTORED_TERMS: RangeInclusive<u64> = 1 << 15..=1 << 18;
/// If there are more base primes than such a window has terms, it grows to one term for each, up to this limit.
const FAR_FACTORED_TERMS_MAX: u64 = 1 << 20;
const WINDOW_NS: u64 = 2000;
/// The mean time of a test of primality beyond the table, at consecutive numbers.
const TEST_NS: u64 = 32;
/// The mean time for a term of a window that is sieved by small primes, and whose survivors are tested.
const TESTED_TERM_NS: u64 = 40;
/// Windows share a layer if each would need longer than this to find the first multiples of its sieving primes.
const UNLAYERED_NS_MAX: u64 = 3_000_000;
const LAYER_TERMS_MIN: u64 = 16 * PRIME_TERMS_MAX;
/// Consecutive layers overlap by this many terms, so that every window lies within one layer.
const OVERLAP_TERMS: u64 = PRIME_TERMS_MAX + 4 * MARGIN_TERMS;

/// How often a call is evaluated: `asked` times in every `points` points. A window must cover at least `points` points.
#[derive(Debug, Clone, Copy)]
pub(super) struct Demand {
    pub(super) asked: u64,
    pub(super) points: u64,
}

impl Demand {
    fn among(self, points: u64) -> u64 {
        points.saturating_mul(self.asked) / self.points
    }

    /// Returns the number of points over which the call is evaluated `evaluations` times.
    fn points_for(self, evaluations: u64) -> u64 {
        evaluations.saturating_mul(self.points) / self.asked
    }
}

/// Estimates the number of primes up to `limit`.
fn prime_count(limit: u64) -> u64 {
    3 * limit / u64::from(2 * limit.max(2).ilog2())
}

/// Returns the time in which a window finds the first multiple of a prime.
fn prime_ns(step: u64) -> u64 {
    if matches!(step, 1 | 2 | 4) { 6 } else { 24 }
}

/// Returns the time to find all sieving primes of `terms`, and their first multiples.
fn start_ns(terms: Terms) -> u64 {
    let root = terms.last().isqrt();
    prime_count(root) * prime_ns(terms.step) + root.saturating_sub(BasePrimes::MAX) / 3
}

/// Returns the time for `tests` primality tests among `terms`, without a window.
fn direct_ns(terms: Terms, tests: u64) -> u64 {
    tests.saturating_mul(if terms.last() < SIEVE_END { 3 } else { TEST_NS })
}

/// Provides the windows of one routine. A cancelled task may get none.
#[derive(Clone, Copy)]
pub(in crate::lanes) struct WindowSource<'a> {
    pub(in crate::lanes) store: &'a SieveStore,
    /// See [`Outlook::of`].
    pub(in crate::lanes) row: Option<&'a RangeInclusive<i128>>,
    /// The number of sieved calls.
    pub(in crate::lanes) calls: usize,
    /// See [`FarLayer::call_helpers`].
    pub(in crate::lanes) may_fork: bool,
    pub(in crate::lanes) control: &'a Control,
}

/// A call's request for a window of primes.
#[derive(Clone, Copy)]
pub(super) struct PrimeRequest {
    /// The rest of the run, as far as one window can hold it.
    pub(super) span: ArgumentSpan,
    /// See [`ArgumentSpan::odd_terms`].
    pub(super) step: u64,
    /// The demand, counted in primality tests.
    pub(super) demand: Demand,
    /// The points that the call passes before it asks again, if it gets no window.
    pub(super) unsieved_points: u64,
}

impl WindowSource<'_> {
    /// Returns the part of `bytes` for one call on one thread.
    fn share(self, bytes: usize) -> u64 {
        (bytes / rayon::current_num_threads() / self.calls.max(2)) as u64
    }

    /// Returns a window that holds the first arguments of the request.
    pub(super) fn primes(self, place: CallPlace<'_>, request: PrimeRequest) -> Option<Arc<PrimeWindow>> {
        let PrimeRequest { span, step, demand, .. } = request;
        let Some(outlook) = Outlook::of(place, self.row, self.store) else {
            return self.plain_primes(span.odd_terms(step)?, demand.among(span.points())).map(Arc::new);
        };
        let needed = span.truncated(demand.points.max(4 * MARGIN_TERMS)).odd_terms(step)?;
        let kept = self.store.prime_windows.find(|window| window.terms.contains(needed));
        let window = kept.or_else(|| self.new_primes(place, request, &outlook));
        outlook.pass(
            window.as_ref().map_or(request.unsieved_points, |window| span.within(window.terms).points()),
        );
        window
    }

    fn new_primes(
        self,
        place: CallPlace<'_>,
        request: PrimeRequest,
        outlook: &Outlook,
    ) -> Option<Arc<PrimeWindow>> {
        let PrimeRequest { span, step, demand, .. } = request;
        // Another thread may have the points after a long run.
        let is_long = u64::from(place.run.length) >= PRIME_TERMS_MAX;
        let kept_points =
            (8 * self.share(self.store.prime_windows.bytes_max)).saturating_mul(step) / span.step;
        let points = if is_long { 0 } else { outlook.points.min(kept_points) };
        let ahead = span.resized(points.max(span.points())).for_primes(step);
        let terms = ahead.odd_terms(step)?;
        let tests = demand.among(ahead.points());
        let window = match self.layer(terms, request, outlook) {
            Some(layer) => {
                if self.may_fork {
                    layer.call_helpers(&self.store.base, self.control);
                }
                layer.window(terms, &self.store.base, self.control).ok()?
            }
            None => self.plain_primes(terms, tests)?,
        };
        Some(if ahead.points() > span.points() {
            self.store.prime_windows.add(window)
        } else {
            Arc::new(window)
        })
    }

    /// Sieves without a layer, and only as deep as is quicker than `tests` primality tests.
    fn plain_primes(self, terms: Terms, tests: u64) -> Option<PrimeWindow> {
        let root = terms.last().isqrt();
        let spare_ns = direct_ns(terms, tests).checked_sub(WINDOW_NS + terms.length as u64)?;
        let is_complete = root <= BasePrimes::MAX && start_ns(terms) <= spare_ns;
        // A partial sieve must still test the primes, which take most of the time. So it gets a small share of that time.
        let limit = if is_complete {
            root
        } else {
            (spare_ns / prime_ns(terms.step) / 4).min(root).min(BasePrimes::MAX)
        };
        (is_complete || limit >= 1 << 10)
            .then(|| self.store.base.with(limit, |primes| PrimeWindow::new(terms, primes, is_complete)))
    }

    /// Returns how many points a complete window that begins with `first` should cover, whatever the length of the run. Its line
    /// moves by `stride` for each point.
    ///
    /// Each window must find the first multiples of all its sieving primes. So it reaches ahead until that takes only a third of
    /// its time. A window whose survivors are tested gains nothing by its length.
    pub(super) fn points_ahead(self, first: Terms, stride: u64, outlook: &Outlook) -> u64 {
        let start_ns = start_ns(first);
        let kept_terms = 8 * self.share(self.store.prime_windows.bytes_max);
        let expected_terms = outlook.points.saturating_mul(stride) / 2;
        let terms = (2 * start_ns).min(PRIME_TERMS_MAX).min(kept_terms).min(expected_terms);
        let is_sieved = first.last().isqrt() <= BasePrimes::MAX && start_ns + terms <= terms * TESTED_TERM_NS;
        if is_sieved { 2 * terms / stride } else { 0 }
    }

    /// Returns a complete window, if making it is quicker than `tests` primality tests. Far out, or in a short window,
    /// it is quicker to test the survivors of a shallow sieve than to sieve up to the square root.
    pub(super) fn complete_primes(self, terms: Terms, tests: u64) -> Option<PrimeWindow> {
        let root = terms.last().isqrt();
        let length = terms.length as u64;
        let sieving_ns = if root <= BasePrimes::MAX { start_ns(terms) + length } else { u64::MAX };
        let testing_ns = length * TESTED_TERM_NS;
        if direct_ns(terms, tests) < WINDOW_NS + sieving_ns.min(testing_ns) {
            return None;
        }
        let sieve =
            |limit| self.store.base.with(limit, |primes| PrimeWindow::new(terms, primes, limit == root));
        let mut window =
            if sieving_ns <= testing_ns { sieve(root) } else { sieve(root.min(length)).completed() };
        if self.control.has_slip() && terms.first > 3 {
            // The drill of `Control::plant_slip` also misplaces this window.
            window.terms.first -= 2;
        }
        Some(window)
    }

    /// Returns the layer that contains a window. Makes the layer if it is missing and would pay off.
    fn layer(self, window: Terms, request: PrimeRequest, outlook: &Outlook) -> Option<Arc<FarLayer>> {
        if start_ns(window) <= UNLAYERED_NS_MAX {
            return None;
        }
        let make = || {
            let terms = self.layer_terms(window, &outlook.arguments)?;
            let is_needed = terms.length > 2 * window.length || terms.last().isqrt() > BasePrimes::MAX;
            let points = request.demand.points_for((start_ns(terms) + terms.length as u64) / TEST_NS);
            let pays = points <= request.span.resized(outlook.points).within(terms).points();
            (is_needed && pays && outlook.borrow(points)).then(|| FarLayer::new(terms))?
        };
        self.store.layers.find_or_add(|layer| layer.terms.contains(window), make)
    }

    /// Returns the terms of the layer for `window`. The row is cut into equal layers, so all threads and tasks agree.
    fn layer_terms(self, window: Terms, row: &RangeInclusive<u64>) -> Option<Terms> {
        let step = window.step;
        let residue = window.first % step;
        // These are indices in the progression `residue + index * step`.
        let own = window.first / step;
        let first = (row.start() / step).saturating_sub(MARGIN_TERMS + 1).min(own);
        let end = (row.end() / step + MARGIN_TERMS + 1).min((u64::MAX - residue) / step) + 1;

        let fitting = self.share(self.store.layers.bytes_max) * Wheel::period(step) as u64;
        let wanted = (2 * start_ns(window)).next_power_of_two().max(LAYER_TERMS_MIN);
        let length_max = wanted.min(fitting.saturating_sub(2 * OVERLAP_TERMS)).max(OVERLAP_TERMS);
        let all = end.checked_sub(first).filter(|_| own < end)?;
        let length = all.div_ceil(all.div_ceil(length_max));
        let start = own - (own - first) % length;
        let length = usize::try_from((length + OVERLAP_TERMS).min(end - start)).ok()?;
        Some(Terms { first: residue + start * step, step, length }).filter(|terms| terms.contains(window))
    }

    /// Returns a window with at least the first `demand.points` arguments.
    pub(super) fn factors(
        self,
        place: CallPlace<'_>,
        function: Multiplicative,
        demand: Demand,
    ) -> Option<Arc<FactorWindow>> {
        let argument_max = match function {
            // The sum is below 7 times such an argument.
            Multiplicative::Sigma(1) => 1 << 60,
            // The sum is below twice the power of the argument.
            Multiplicative::Sigma(power @ 2..) => 1 << (61 / power),
            _ => i64::MAX.cast_unsigned(),
        };
        let rest = ArgumentSpan::of(place.argument, place.offset..place.run.length, &(1..=argument_max))?;
        let primes = prime_count(rest.first.isqrt());
        let usual = (32 * primes).max(demand.points).clamp(*FACTORED_TERMS.start(), *FACTORED_TERMS.end());
        let usual = usual.max(primes.min(FAR_FACTORED_TERMS_MAX));
        let span = Some(rest.truncated(usual)).filter(|span| span.points() >= demand.points)?;
        // Returns the cost of a window in unsieved points, or `None` if the window covers fewer points than it costs.
        let price = |span: ArgumentSpan| {
            let term_ns = if matches!(function, Multiplicative::Count(_)) && span.step == 1 { 2 } else { 8 };
            let sieve_ns = WINDOW_NS + span.points() * term_ns + start_ns(span.terms()?);
            let call_ns = words::call_units(Function::Totient, span.highest().ilog2()) / 2;
            Some(demand.points_for(sieve_ns / call_ns)).filter(|points| *points <= span.points())
        };
        let sieve = |span: ArgumentSpan| {
            FactorWindow::new(function, span.terms()?, &self.store.base, self.control).ok()
        };
        let for_run = || price(span).and_then(|_| sieve(span)).map(Arc::new);

        let is_short = u64::from(place.run.length) < usual.min(2 * primes);
        let Some(outlook) = is_short.then(|| Outlook::of(place, self.row, self.store)).flatten() else {
            return for_run();
        };
        let kept = &self.store.factor_windows;
        let needed = span.truncated(demand.points).terms()?;
        let window =
            kept.find(|window| window.function == function && window.terms.contains(needed)).or_else(|| {
                let ahead = span.resized(outlook.points.min(usual).min(self.share(kept.bytes_max) / 8));
                if ahead.points() > span.points() && price(ahead).is_some_and(|points| outlook.borrow(points))
                {
                    return Some(kept.add(sieve(ahead)?));
                }
                for_run()
            });
        outlook.pass(if window.is_some() { span.points() } else { demand.points });
        window
    }
}
