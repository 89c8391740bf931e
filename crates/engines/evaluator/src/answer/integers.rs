//! Answers a single integer expression in 128-bit arithmetic while parsing it, without allocating a parsed
//! form. This is the fast path for single expressions.
//!
//! Most bulk checks are a few operations on small integers. They are answered in one pass over the input
//! ([`expression::read_integers`]), without GMP. The fast path gives up on an overflow, an inexact quotient,
//! an undefined operation or any name, and the general evaluator then starts from the beginning. Tests check
//! that every answer of the fast path equals the general evaluator's, byte for byte.
//!
//! The general evaluator also enforces a work budget. No expression answered here can exceed that budget: see
//! [`STEP_UNITS_MAX`].

use expression::{
    BinaryOperator, Comparison, Connective, Function, IntegerAlgebra, IntegerReading,
    limits::EXPRESSION_BYTES_MAX, read_integers,
};
use job::expressions::{Answer, Checksum};
use wire::{
    digest::{Digest, Domain},
    limits::WORK_UNITS_MAX,
};

use crate::{interpreter::evidence::integer_bytes, words};

/// An upper bound on the work units that the general evaluator charges per input byte if all values are below
/// 2^127. The most expensive case is a false comparison, whose agreeing digits are counted with two 192-bit
/// logarithms.
const STEP_UNITS_MAX: u64 = 10_000;
const _: () = assert!(
    STEP_UNITS_MAX * EXPRESSION_BYTES_MAX as u64 <= WORK_UNITS_MAX,
    "an expression that the fast path answers must fit the work budget"
);

/// Answers a series of expressions, reusing one buffer.
#[derive(Debug, Default)]
pub struct IntegerAnswers {
    evidence: Vec<u8>,
    /// The number of currently open right operands of `and` or `or` that are short-circuited. While it is
    /// nonzero, comparisons do not enter the checksum.
    skipped: u32,
}

impl IntegerAnswers {
    /// Returns `None` if the fast path gives up.
    pub fn answer(&mut self, text: &str) -> Option<Answer> {
        self.evidence.clear();
        self.skipped = 0;
        Some(match read_integers(text, self)? {
            IntegerReading::Value(value) => Answer::Value { text: value.to_string(), exact: true },
            IntegerReading::Boolean(truth) => {
                let checksum = Checksum::from_digest(Digest::of(Domain::Values, &self.evidence));
                if truth.is_true {
                    Answer::True { checksum }
                } else {
                    Answer::False { equal_digits: truth.equal_digits(), checksum }
                }
            }
        })
    }
}

/// The result of a formula. `sides` holds the operands of its only comparison, or of the comparison that
/// makes it false.
#[derive(Debug, Clone, Copy)]
pub struct IntegerTruth {
    is_true: bool,
    sides: Option<(i128, i128)>,
}

impl IntegerTruth {
    /// Returns the number of digits to which the unequal sides agree: the largest k with
    /// `|a - b| * 10^k <= max(|a|, |b|)`.
    fn equal_digits(self) -> Option<u32> {
        let (left, right) = self.sides.filter(|(left, right)| left != right)?;
        let scale = if left == 0 || right == 0 { 1 } else { left.unsigned_abs().max(right.unsigned_abs()) };
        let times = scale / left.abs_diff(right);
        Some(times.checked_ilog10().unwrap_or(0))
    }
}

impl IntegerAlgebra for IntegerAnswers {
    type Number = i128;
    type Boolean = IntegerTruth;

    #[inline]
    fn integer(&mut self, value: i128) -> i128 {
        value
    }

    #[inline]
    fn negate(&mut self, operand: i128) -> Option<i128> {
        operand.checked_neg()
    }

    fn factorial(&mut self, operand: i128) -> Option<i128> {
        words::call(Function::Factorial, &[operand])
    }

    #[inline]
    fn binary(&mut self, operator: BinaryOperator, left: i128, right: i128) -> Option<i128> {
        words::binary(operator, left, right)
    }

    #[inline]
    fn compare(&mut self, operator: Comparison, left: i128, right: i128) -> IntegerTruth {
        if self.skipped == 0 {
            integer_bytes(left, &mut self.evidence);
            integer_bytes(right, &mut self.evidence);
        }
        IntegerTruth { is_true: operator.accepts(left.cmp(&right)), sides: Some((left, right)) }
    }

    fn not(&mut self, operand: IntegerTruth) -> IntegerTruth {
        let is_true = !operand.is_true;
        IntegerTruth { is_true, sides: operand.sides.filter(|_| !is_true) }
    }

    fn begin_right(&mut self, connective: Connective, left: IntegerTruth) {
        self.skipped += u32::from(short_circuits(connective, left));
    }

    fn join(&mut self, connective: Connective, left: IntegerTruth, right: IntegerTruth) -> IntegerTruth {
        self.skipped -= u32::from(short_circuits(connective, left));
        match (connective, left.is_true, right.is_true) {
            (Connective::And, false, _) => left,
            (Connective::And, true, false) => right,
            (Connective::And, true, true) => IntegerTruth { is_true: true, sides: None },
            (Connective::Or, left, right) => IntegerTruth { is_true: left || right, sides: None },
        }
    }
}

/// Returns whether the left operand short-circuits the connective.
fn short_circuits(connective: Connective, left: IntegerTruth) -> bool {
    left.is_true == (connective == Connective::Or)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_path_answers_only_integer_checks() {
        let mut answers = IntegerAnswers::default();
        for text in [
            "2 * 2 * 2 * 2 == 16",
            "-7 // 2 == -4 and 7 % -2 == -1 or 5! != 120",
            "2^126 > 0 and 33! > 32!",
            "not 1 < 2 < 3",
            "6 / 3",
            "1000 == 1001",
        ] {
            assert!(answers.answer(text).is_some(), "{text}");
        }
        for text in [
            "2^127 > 0",
            "34! > 0",
            "1 / 3 < 1",
            "1 / 0 == 1",
            "0^-1",
            "2^-1 < 1",
            "1 == 1 or 1 / 0 == 1",
            "1.5 > 1",
            "is_prime(7)",
            "1 +",
            "pi < 4",
        ] {
            assert!(answers.answer(text).is_none(), "{text}");
        }
    }
}
