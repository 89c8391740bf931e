//! Estimates the factor of work that an expression needs, after it has exhausted its budget.
//!
//! Workers vote on the refusal, so the estimate uses only counted work and exact arithmetic. A range is extrapolated
//! from the values that are done. Their cost may grow, as in a sum of sums, so the estimate assumes that each
//! doubling of their number multiplies the cost as the latest doubling did.

use job::expressions::{Message, Words};
use rug::{Integer, Rational};
use wire::limits::{LONG_WORK_UNITS_MAX, WORK_FACTOR_MAX};

use super::work::{Denial, DeniedAccount, WorkBudget};

/// The advice is at least this many times the estimate.
const MARGIN: u32 = 2;
/// Without an estimate, the advice is this many times the present factor.
const BLIND_FACTOR: u32 = 10;
/// Doubling the values is assumed to multiply the cost by at most this, as it does in four nested ranges.
const GROWTH_MAX: u32 = 16;
/// Growth is estimated only after more than this many values.
const GROWTH_VALUES_MIN: u64 = 8;

/// The work that a running range has spent on its values.
#[derive(Debug)]
pub(crate) struct RangeProgress {
    /// The length of the range. It saturates at `u64::MAX`, which no budget reaches.
    values: u64,
    begun: u64,
    /// Whether this is a range of `exists` or `all`.
    may_stop_early: bool,
    spent_before: u64,
    /// The cost of the first 2^k values, for the largest k whose values are done.
    latest_units: u64,
    /// The cost of the first half of those.
    half_units: u64,
}

impl RangeProgress {
    pub(crate) fn new(values: u64, may_stop_early: bool, spent: u64) -> Self {
        Self { values, begun: 0, may_stop_early, spent_before: spent, latest_units: 0, half_units: 0 }
    }

    pub(crate) fn begun(&self) -> u64 {
        self.begun
    }

    /// Returns the number of values that are not begun.
    pub(crate) fn remaining(&self) -> u64 {
        self.values - self.begun
    }

    #[inline]
    pub(crate) fn begin_value(&mut self, spent: u64) {
        if self.begun.is_power_of_two() {
            self.half_units = self.latest_units;
            self.latest_units = spent - self.spent_before;
        }
        self.begun += 1;
    }

    /// Estimates the total work at the end of the range. `spent` is the total at the end of its current value.
    fn extrapolate(&self, spent: Rational) -> Rational {
        let growth = if self.begun > GROWTH_VALUES_MIN {
            Rational::from((self.latest_units, self.half_units.max(1))).clamp(&2, &GROWTH_MAX)
        } else {
            Rational::from(2)
        };
        let mut units = spent - self.spent_before;
        let mut covered = self.begun.max(1);
        while covered < self.values {
            // The cost is convex, so the chord over a part of a doubling lies above it.
            let more = covered.min(self.values - covered);
            units *= Rational::from(&growth - 1) * Rational::from((more, covered)) + 1;
            units.ceil_mut();
            covered += more;
        }
        units + self.spent_before
    }
}

/// The state of an evaluation at the charge that was refused.
pub(crate) struct WorkSituation<'a> {
    pub(crate) work: &'a WorkBudget<'a>,
    pub(crate) denial: &'a Denial,
    /// The factor of work that the budget includes.
    pub(crate) factor: u32,
    /// The running ranges, from the outermost to the innermost.
    pub(crate) ranges: Vec<&'a RangeProgress>,
    /// The work that was spent when the outermost running iteration began.
    pub(crate) spent_before_iteration: Option<u64>,
    /// The number of outermost reducers that are still to come.
    pub(crate) later_reducers: u32,
}

impl WorkSituation<'_> {
    pub(crate) fn message(&self) -> Message {
        if let DeniedAccount::Long { modulus_bits } = self.denial.account {
            return self.long_advice(modulus_bits);
        }
        match self.denial.place.as_deref() {
            Some(place) => Words::WorkWithPlace.of([self.advice(), place.clone()]),
            None => self.advice(),
        }
    }

    fn advice(&self) -> Message {
        let limit = self.work.limit;
        let spent = self.work.spent();
        let is_dominant = |spent_before: u64| spent - spent_before >= spent / 2;
        let has_large_charge = self.denial.units >= limit / 2;
        let blind = self.factor.saturating_mul(BLIND_FACTOR);
        if !has_large_charge && spent >= limit / 2 && self.spent_before_iteration.is_some_and(is_dominant) {
            return self.suggest(Words::EndlessIteration, blind);
        }

        let mut units = Rational::from(spent) + self.denial.units;
        let mut is_estimated = has_large_charge;
        let mut may_stop_early = false;
        // A search that has used little work is skipped. It may stop at any value, and the cost of the ranges around it
        // already includes its earlier runs.
        for range in
            self.ranges.iter().rev().filter(|range| !range.may_stop_early || is_dominant(range.spent_before))
        {
            units = range.extrapolate(units);
            is_estimated |= range.begun > 1;
            may_stop_early |= range.may_stop_early;
        }
        let least = self.factor_for(&units);
        let ample = self.factor_for(&(units * (MARGIN * (1 + self.later_reducers))));
        if least > WORK_FACTOR_MAX && may_stop_early {
            self.suggest(Words::UnknownWork, blind)
        } else if least > WORK_FACTOR_MAX {
            Words::BeyondAllWork.of([self.shown_limit(), Message::shown(WORK_FACTOR_MAX)])
        } else if is_estimated {
            self.suggest(Words::TryEstimatedWork, ample)
        } else {
            self.suggest(Words::UnknownWork, ample.max(blind))
        }
    }

    /// If one power makes up most of the need, tells its time and the factor that covers it.
    fn long_advice(&self, modulus_bits: Option<u64>) -> Message {
        let units = self.denial.units;
        let spent = self.work.spent_long();
        let least = spent.saturating_add(units).div_ceil(LONG_WORK_UNITS_MAX);
        match (modulus_bits, u32::try_from(least)) {
            (Some(bits), Ok(least @ ..=WORK_FACTOR_MAX)) if units > spent && least > self.factor => {
                let factor = Message::shown(round_factor(least));
                Words::LongPower.of([Message::shown(bits), shown_time(units), factor.clone(), factor])
            }
            _ => self.suggest(Words::UnknownWork, self.factor.saturating_mul(BLIND_FACTOR)),
        }
    }

    fn shown_limit(&self) -> Message {
        Message::shown(match (self.denial.account, &self.work.long) {
            (DeniedAccount::Long { .. }, Some(account)) => account.limit,
            _ => self.work.limit * self.denial.growth,
        })
    }

    fn factor_for(&self, units: &Rational) -> u32 {
        let factor = Rational::from(units * self.factor) / self.work.limit.max(1);
        Integer::from(factor.ceil_ref()).to_u32().unwrap_or(u32::MAX)
    }

    /// Suggests a round factor of at least `factor`.
    fn suggest(&self, words: Words, factor: u32) -> Message {
        let limit = self.shown_limit();
        if self.factor >= WORK_FACTOR_MAX {
            return Words::TooMuchWork.of([limit]);
        }
        let factor = Message::shown(round_factor(factor.clamp(self.factor + 1, WORK_FACTOR_MAX)));
        words.of([limit, factor.clone(), factor])
    }
}

/// Rounds a valid factor of work up to 1, 2 or 5 times a power of ten.
fn round_factor(factor: u32) -> u32 {
    let power = 10_u32.pow(factor.ilog10());
    let round = [1, 2, 5].map(|digit| digit * power).into_iter().find(|round| *round >= factor);
    round.unwrap_or(10 * power).min(WORK_FACTOR_MAX)
}

/// Describes the time of `units` on an ordinary core, in the longest measure of which it has at least two.
fn shown_time(units: u64) -> Message {
    const SECOND_UNITS: u64 = 1_000_000_000;
    let seconds = units / SECOND_UNITS;
    let measures = [(86_400, Words::Days), (3_600, Words::Hours), (60, Words::Minutes)];
    let (length, words) =
        measures.into_iter().find(|(length, _)| seconds >= 2 * length).unwrap_or((1, Words::Seconds));
    words.of([Message::shown((seconds + length / 2) / length)])
}
