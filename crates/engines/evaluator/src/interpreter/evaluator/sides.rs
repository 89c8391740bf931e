//! Adds the sides of a scan's point to its checksum, by the scan's [`SideRule`].

use std::cmp::Ordering;

use analysis::Interval;
use expression::Function;
use rug::Float;

use super::Evaluator;
use crate::{
    ball::{Ball, size_word},
    budget::work::{EvalStop, bits, integer_bits, linear_units, malformed, product_units},
    checksum::{SideRule, fraction_words},
    interpreter::evidence::Evidence,
    reals::enclosed::{EnclosureResult, PRECISION_BITS_FIRST},
    values::{
        fixed::FixedValue,
        relation::{ENCLOSURES_UNITS, enclose_value},
        value::{StackValue, TermValue},
    },
};

impl Evaluator<'_> {
    /// Sets the rule by which the checksum of `point` takes its sides.
    pub(crate) fn with_sides(mut self, sides: SideRule, point: &[i128]) -> Self {
        if !matches!(self.evidence, Evidence::Ignored) {
            self.sides = sides;
            self.is_precise = sides.is_precise_at(point);
        }
        self
    }

    /// Absorbs the top value, unless a loop is running or its comparison absorbs both sides.
    pub(super) fn side(&mut self, is_compared: bool) -> Result<(), EvalStop> {
        self.arithmetic.end_side();
        if !self.loops.is_empty() || (is_compared && self.sides.has_reals()) {
            return Ok(());
        }
        match self.values.last().ok_or_else(malformed)? {
            StackValue::General(TermValue::Exact(value))
                if self.sides == SideRule::Fractions && !value.is_integer() =>
            {
                self.arithmetic.work.charge(linear_units(bits(value)))?;
                for word in fraction_words(value) {
                    self.arithmetic.work.charge(product_units(integer_bits(&word)))?;
                    self.evidence.word(word.to_u128_wrapping());
                }
                Ok(())
            }
            value => self.evidence.side(&mut self.arithmetic, value),
        }
    }

    /// Returns whether the checksum takes the current operation by [`SideRule::Reals`].
    #[inline]
    pub(super) fn observes_reals(&self) -> bool {
        self.sides.has_reals() && self.loops.is_empty() && matches!(self.evidence, Evidence::Folded(_))
    }

    /// Absorbs the top value, a result of `function`, if it is an integer and the rule takes values of that function.
    pub(super) fn absorb_call(&mut self, function: Function) {
        let value = self.values.last().filter(|_| self.sides.takes_values_of(function));
        if let Some(integer) = value.and_then(StackValue::integer) {
            self.evidence.word(integer.to_u128_wrapping());
        }
    }

    /// Absorbs the two top values. Returns their order if their first enclosures prove it.
    #[inline(never)]
    pub(super) fn absorb_compared(&mut self) -> Result<Option<Ordering>, EvalStop> {
        let [.., left, right] = &self.values[..] else { return Err(malformed()) };
        let work = &mut self.arithmetic.work;
        let mut first_enclosure = |side: &StackValue| match side {
            StackValue::Word(side) => Ok(Some(Interval::of_rational(PRECISION_BITS_FIRST, &(*side).into()))),
            StackValue::General(side) => {
                work.charge(ENCLOSURES_UNITS / 2)?;
                enclose_value(work, side, PRECISION_BITS_FIRST).map(|result| match result {
                    EnclosureResult::Within(interval) => Some(interval),
                    EnclosureResult::Unclear(_) => None,
                })
            }
        };
        let is_enclosed = |side: &StackValue| matches!(side, StackValue::General(TermValue::Enclosed(_)));
        if !self.is_precise && !left.is_complex() && !right.is_complex() {
            if let Some(word) = size_word_of_words(left, right) {
                self.evidence.word(word.cast_unsigned().into());
                return Ok(None);
            }
            if let (Some(one), Some(other)) = (first_enclosure(left)?, first_enclosure(right)?) {
                let is_apart = one.high < other.low || one.low > other.high;
                if is_apart || !(is_enclosed(left) || is_enclosed(right)) {
                    self.evidence.word(size_word(&one.low, &other.low).cast_unsigned().into());
                    return Ok(one.low.partial_cmp(&other.low).filter(|_| is_apart));
                }
            }
        }
        self.evidence.side(&mut self.arithmetic, left)?;
        self.evidence.side(&mut self.arithmetic, right)?;
        Ok(None)
    }

    /// Absorbs a term of a `min` or `max` that [seeks a real record](expression::Scan::seeks_real_record).
    pub(crate) fn absorb_contender(&mut self, term: &FixedValue) {
        let word = size_word(&term.interval(PRECISION_BITS_FIRST).low, &Float::new(1));
        self.evidence.word(word.cast_unsigned().into());
    }
}

/// Returns the size word of two small integers without enclosing them, which works for most pairs.
fn size_word_of_words(left: &StackValue, right: &StackValue) -> Option<i64> {
    let (StackValue::Word(left), StackValue::Word(right)) = (left, right) else { return None };
    let word = Ball::of_word((*left).try_into().ok()?).size_word(Ball::of_word((*right).try_into().ok()?));
    word.is_settled.then_some(word.value)
}
