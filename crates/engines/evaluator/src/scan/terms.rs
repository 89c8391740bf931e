//! Combines the terms of a scan with fractions into the values that [`ValueTotal`] takes.
//!
//! A sum is a multiple of `1 / scale`. Each term is rounded outwards to such a multiple, so the order of the terms does
//! not matter. The other goals combine their terms in order.

use std::cmp::Ordering;

use expression::Goal;
use job::expressions::{ScanValue, ValueTotal};
use rug::{Assign, Integer, Rational};

use crate::values::{
    fixed::{FixedValue, fraction_between, from_bytes, to_bytes},
    quick::WordFraction,
};

/// The enclosure of a minimum or a maximum keeps its own denominator if that has at most this many bits.
const DENOMINATOR_BITS_MAX: u32 = 1 << 16;

/// Every denominator up to this one divides the scale.
const SMALL_DENOMINATOR_MAX: i128 = 100;

/// How the terms of one task are combined.
#[derive(Debug)]
pub(super) struct TermRules {
    goal: Goal,
    empty: ValueTotal,
    scale: Integer,
    precision_bits: u32,
}

/// Accumulates consecutive terms.
#[derive(Debug)]
pub(super) struct TermRun<'r> {
    rules: &'r TermRules,
    /// The sum of the terms, each multiplied by the scale and rounded down.
    low: Integer,
    /// The upper bound of that sum is `low + width`.
    width: Integer,
    /// The sum of further terms with one denominator. That divides the scale, so adding them first loses nothing.
    pending: Option<WordFraction>,
    has_sum: bool,
    /// The best fraction of words so far, for a minimum or a maximum.
    best: Option<WordFraction>,
    /// The factors of a product, or the candidates for a minimum or a maximum.
    kept: Vec<ScanValue>,
    last: Option<FixedValue>,
    scratch: [Integer; 2],
}

impl TermRules {
    pub(super) fn new(goal: Goal, agree_digits: u32, precision_bits: u32) -> Self {
        let empty = ValueTotal::new(goal, agree_digits);
        Self { goal, scale: from_bytes(&empty.scale()), empty, precision_bits }
    }

    pub(super) fn run(&self) -> TermRun<'_> {
        TermRun {
            rules: self,
            low: Integer::new(),
            width: Integer::new(),
            pending: None,
            has_sum: false,
            best: None,
            kept: Vec::new(),
            last: None,
            scratch: Default::default(),
        }
    }

    /// Adds `values` to `total`.
    pub(super) fn combine(&self, total: &mut Option<ScanValue>, values: &[ScanValue]) {
        if !values.is_empty() {
            let mut combined = self.empty.clone();
            total.iter().chain(values).for_each(|value| combined.add(value));
            *total = combined.value();
        }
    }

    /// Returns a term of a product, with the denominator 1.
    fn factor(&self, term: &FixedValue) -> ScanValue {
        match term {
            FixedValue::Exact(value) if value.denom().is_power_of_two() => {
                let exponent = 1 - i64::from(value.denom().significant_bits());
                ScanValue { exponent, ..ScanValue::of_integer(to_bytes(value.numer())) }
            }
            FixedValue::Exact(_) => term.rounded(self.precision_bits).encoded(),
            _ => term.encoded(),
        }
    }

    /// Returns a term of a minimum or a maximum, with the exponent 0.
    fn candidate(&self, term: &FixedValue) -> ScanValue {
        let value = term.encoded();
        if value.exponent == 0 {
            return value;
        }
        let scale = match u32::try_from(-value.exponent) {
            Ok(places @ ..=DENOMINATOR_BITS_MAX) => Integer::from(1) << places,
            _ => self.scale.clone(),
        };
        let (low, high) = term.scaled(&scale);
        fraction_between(&low, &high, &scale)
    }
}

impl TermRun<'_> {
    pub(super) fn add(&mut self, term: FixedValue) {
        match (self.rules.goal, term) {
            (Goal::Sum | Goal::Min | Goal::Max, FixedValue::Word(numerator)) => {
                self.add_words(WordFraction { numerator, denominator: 1 });
            }
            (_, term) => self.add_value(term),
        }
    }

    fn add_value(&mut self, term: FixedValue) {
        match self.rules.goal {
            Goal::Sum => {
                let (low, high) = term.scaled(&self.rules.scale);
                self.width += high - &low;
                self.low += low;
                self.has_sum = true;
            }
            Goal::Product => self.kept.push(self.rules.factor(&term)),
            Goal::Min | Goal::Max => self.kept.push(self.rules.candidate(&term)),
            _ => self.last = Some(term),
        }
    }

    /// Like [`TermRun::add`]. It allocates nothing for a sum, or for a term that is no new minimum or maximum.
    #[inline]
    pub(super) fn add_words(&mut self, term: WordFraction) {
        let goal = self.rules.goal;
        if goal == Goal::Sum {
            return self.add_summand(term);
        }
        if let Goal::Min | Goal::Max = goal {
            let better = if goal == Goal::Max { Ordering::Greater } else { Ordering::Less };
            let order = |best: WordFraction| {
                Some(
                    term.numerator
                        .checked_mul(best.denominator)?
                        .cmp(&best.numerator.checked_mul(term.denominator)?),
                )
            };
            if self.best.and_then(order).is_some_and(|order| order != better) {
                return;
            }
            self.best = Some(term);
        }
        self.add_value(Rational::from((term.numerator, term.denominator)).into());
    }

    #[inline]
    fn add_summand(&mut self, term: WordFraction) {
        if let Some(pending) = self.pending.as_mut().filter(|pending| pending.denominator == term.denominator)
            && let Some(numerator) = pending.numerator.checked_add(term.numerator)
        {
            pending.numerator = numerator;
            return;
        }
        let is_small = term.denominator <= SMALL_DENOMINATOR_MAX;
        if let Some(term) = if is_small { self.pending.replace(term) } else { Some(term) } {
            self.add_scaled(term);
        }
    }

    fn add_scaled(&mut self, term: WordFraction) {
        let [quotient, remainder] = &mut self.scratch;
        match i64::try_from(term.numerator) {
            Ok(numerator) => quotient.assign(&self.rules.scale * numerator),
            Err(_) => quotient.assign(&self.rules.scale * term.numerator),
        }
        remainder.assign(term.denominator);
        quotient.div_rem_floor_mut(remainder);
        self.low += &*quotient;
        self.width += u32::from(*remainder != 0);
        self.has_sum = true;
    }

    /// Returns the values to combine with the earlier ones.
    pub(super) fn finish(mut self) -> Vec<ScanValue> {
        if let Some(pending) = self.pending.take() {
            self.add_scaled(pending);
        }
        if self.has_sum {
            self.kept.push(fraction_between(&self.low, &(self.width + &self.low), &self.rules.scale));
        }
        self.kept.extend(self.last.as_ref().map(FixedValue::encoded));
        self.kept
    }
}
