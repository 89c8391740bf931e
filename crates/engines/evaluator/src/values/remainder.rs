//! Evaluates the dividend of a `%` that contains powers, `fib` or `!`, which may be too large to compute in full.
//!
//! The terms of the dividend and the divisor are evaluated first. If all are integers, no exponent or argument is negative,
//! and the dividend would be large, it is computed modulo the divisor (`congruent`). Otherwise it is computed in full. In
//! both cases an ordinary `%` follows, so signs, fractions and refusals need no rule of their own.

mod congruent;

use expression::{BinaryOperator, DividendPart, Expression, Function, PostfixStep, split_last_operand};
use rug::Integer;

use self::congruent::Congruent;
use super::{
    term::Arithmetic,
    value::{StackValue, word_bits},
};
use crate::{
    budget::work::{EvalStop, check_held, malformed},
    words::{self, STEP_UNITS},
};

/// A dividend of up to this many bits takes only steps on words.
const WORD_DIVIDEND_BITS_MAX: u64 = 126;
/// The stack size of [`DividendCode::of_words`]. A dividend that needs more is left to [`DividendCode::evaluate`].
const WORD_OPERANDS_MAX: usize = 8;
/// An exponent that is itself a power of more bits than this is reduced by the totient of a modulus below 2^64.
const WORD_TOWER_BITS_MIN: u64 = 1 << 12;
/// The same for a larger modulus, which may be hard to factor.
const TOWER_BITS_MIN: u64 = 1 << 22;

/// The steps that compute a dividend from its terms.
#[derive(Debug)]
pub(crate) struct DividendCode {
    steps: Vec<DividendStep>,
    terms: usize,
}

/// Like [`DividendPart`]. The steps consume the terms in order.
#[derive(Debug, Clone, Copy)]
enum DividendStep {
    Term,
    Negate,
    Binary(BinaryOperator),
    /// The exponent is a tower of this many terms: `a^(b^c)` has two.
    Power(usize),
    Call(Function),
}

/// A step with the values of its terms.
#[derive(Debug)]
enum LoadedStep {
    Term(StackValue),
    Negate,
    Binary(BinaryOperator),
    Power(StackValue),
    /// The exponent is a tower of two or more integers of at least 2, and is too large to compute.
    Tower(Vec<Integer>),
    Call(Function, StackValue),
}

impl DividendCode {
    /// Compiles `dividend`. Also returns its terms, whose values [`Self::evaluate`] takes.
    pub(crate) fn new(dividend: &Expression) -> (Self, Vec<&[PostfixStep]>) {
        let mut terms = Vec::new();
        let mut steps = Vec::new();
        for part in dividend.dividend_parts() {
            let earlier = terms.len();
            let (step, term) = match part {
                DividendPart::Exact(term) => (DividendStep::Term, Some(term)),
                DividendPart::Negate => (DividendStep::Negate, None),
                DividendPart::Binary(operator) => (DividendStep::Binary(operator), None),
                DividendPart::Fib(term) => (DividendStep::Call(Function::Fib), Some(term)),
                DividendPart::Factorial(term) => (DividendStep::Call(Function::Factorial), Some(term)),
                DividendPart::Power(mut exponent) => {
                    while let [operands @ .., PostfixStep::Binary(BinaryOperator::Power)] = exponent {
                        let (level, above) = split_last_operand(operands);
                        terms.push(level);
                        exponent = above;
                    }
                    (DividendStep::Power(terms.len() - earlier + 1), Some(exponent))
                }
            };
            steps.push(step);
            terms.extend(term);
        }
        (Self { steps, terms: terms.len() }, terms)
    }

    pub(crate) fn terms(&self) -> usize {
        self.terms
    }

    /// Returns the dividend and its cost, if every step gives a word. Unlike [`Self::evaluate`] it allocates nothing.
    pub(crate) fn of_words(&self, terms: &[StackValue]) -> Option<(i128, u64)> {
        let mut terms =
            terms.iter().map(|term| if let StackValue::Word(word) = term { Some(*word) } else { None });
        let mut stack = [0_i128; WORD_OPERANDS_MAX];
        let mut depth = 0;
        let mut units = 0;
        for step in &self.steps {
            let (operands, value) = match (*step, &stack[..depth]) {
                (DividendStep::Term, _) => (0, terms.next()??),
                (DividendStep::Negate, [.., top]) => (1, top.checked_neg()?),
                (DividendStep::Binary(operator), [.., left, right]) => {
                    (2, words::binary(operator, *left, *right)?)
                }
                (DividendStep::Power(1), [.., base]) => {
                    (1, words::binary(BinaryOperator::Power, *base, terms.next()??)?)
                }
                (DividendStep::Call(function), _) => {
                    let n = terms.next()??;
                    units += words::call_units(function, word_bits(n));
                    (0, words::call(function, &[n])?)
                }
                _ => return None,
            };
            units += if operands > 0 { STEP_UNITS } else { 0 };
            *stack.get_mut(depth - operands)? = value;
            depth = depth - operands + 1;
        }
        Some((stack[0], units))
    }

    /// Returns a value that leaves the same remainder by `divisor` as the dividend.
    pub(crate) fn evaluate(
        &self,
        arithmetic: &mut Arithmetic<'_>,
        mut terms: impl Iterator<Item = StackValue>,
        divisor: &StackValue,
    ) -> Result<StackValue, EvalStop> {
        let modulus_bits = integer_size(divisor).filter(|bits| *bits > 0);
        let mut steps = Vec::with_capacity(self.steps.len());
        for step in &self.steps {
            let mut term = || terms.next().ok_or_else(malformed);
            steps.push(match *step {
                DividendStep::Term => LoadedStep::Term(term()?),
                DividendStep::Negate => LoadedStep::Negate,
                DividendStep::Binary(operator) => LoadedStep::Binary(operator),
                DividendStep::Power(1) => LoadedStep::Power(term()?),
                DividendStep::Power(levels) => {
                    power_step(arithmetic, terms.by_ref().take(levels).collect(), modulus_bits)?
                }
                DividendStep::Call(function) => LoadedStep::Call(function, term()?),
            });
        }
        let is_large = |(size, modulus_bits): (u64, u64)| {
            size > if matches!(divisor, StackValue::Word(_)) {
                WORD_DIVIDEND_BITS_MAX
            } else {
                2 * modulus_bits
            }
        };
        if dividend_size(&steps).zip(modulus_bits).is_some_and(is_large) {
            modulo(arithmetic, steps, divisor)
        } else {
            in_full(arithmetic, steps)
        }
    }
}

/// Returns the bit length of an exact integer.
fn integer_size(value: &StackValue) -> Option<u64> {
    match value {
        StackValue::Word(word) => Some(word_bits(*word).into()),
        StackValue::General(_) => Some(value.integer()?.significant_bits().into()),
    }
}

/// Returns the value, saturated at `u64::MAX`, if it is an exact integer that is not negative.
fn saturated_natural(value: &StackValue) -> Option<u64> {
    match value {
        StackValue::Word(word) => (*word >= 0).then(|| u64::try_from(*word).unwrap_or(u64::MAX)),
        StackValue::General(_) => (*value.integer()? > 0).then_some(u64::MAX),
    }
}

/// Computes a tower from its top, as far as that is cheap.
fn power_step(
    arithmetic: &mut Arithmetic<'_>,
    mut levels: Vec<StackValue>,
    modulus_bits: Option<u64>,
) -> Result<LoadedStep, EvalStop> {
    let is_word = modulus_bits.is_some_and(|bits| bits <= u64::from(u64::BITS));
    let bits_min = if is_word { WORD_TOWER_BITS_MIN } else { TOWER_BITS_MIN };
    loop {
        if let [.., base, top] = &levels[..]
            && levels.iter().all(|level| saturated_natural(level) >= Some(2))
            && let Some((base_bits, top)) = integer_size(base).zip(saturated_natural(top))
            && top.saturating_mul(base_bits - 1) > bits_min
        {
            return Ok(LoadedStep::Tower(
                levels.iter().filter_map(|level| Some(level.integer()?.into_owned())).collect(),
            ));
        }
        let top = levels.pop().ok_or_else(malformed)?;
        let Some(base) = levels.pop() else { return Ok(LoadedStep::Power(top)) };
        levels.push(arithmetic.operator(BinaryOperator::Power, base, top)?);
    }
}

/// Bounds the bits of the dividend and of every step towards it. Returns `None` unless all of them are integers.
fn dividend_size(steps: &[LoadedStep]) -> Option<u64> {
    let mut sizes: Vec<u64> = Vec::new();
    for step in steps {
        let size = match step {
            LoadedStep::Term(value) => integer_size(value)?,
            LoadedStep::Negate => continue,
            LoadedStep::Binary(BinaryOperator::Multiply) => sizes.pop()?.saturating_add(sizes.pop()?),
            LoadedStep::Binary(_) => sizes.pop()?.max(sizes.pop()?).saturating_add(1),
            LoadedStep::Power(exponent) => {
                let exponent = saturated_natural(exponent)?;
                let base = sizes.pop()?;
                if base <= 1 { 1 } else { base.saturating_mul(exponent.max(1)) }
            }
            LoadedStep::Tower(_) => sizes.pop().and(Some(u64::MAX))?,
            LoadedStep::Call(Function::Fib, n) => saturated_natural(n)?.saturating_add(1),
            LoadedStep::Call(_, n) => saturated_natural(n)?.saturating_mul(integer_size(n)?).max(1),
        };
        sizes.push(size);
    }
    sizes.pop()
}

fn in_full(arithmetic: &mut Arithmetic<'_>, steps: Vec<LoadedStep>) -> Result<StackValue, EvalStop> {
    let mut stack: Vec<StackValue> = Vec::new();
    for step in steps {
        let mut pop = || stack.pop().ok_or_else(malformed);
        let value = match step {
            LoadedStep::Term(value) => value,
            LoadedStep::Negate => arithmetic.negate(pop()?)?,
            LoadedStep::Binary(operator) => {
                let right = pop()?;
                arithmetic.operator(operator, pop()?, right)?
            }
            LoadedStep::Power(exponent) => arithmetic.operator(BinaryOperator::Power, pop()?, exponent)?,
            LoadedStep::Tower(levels) => {
                let mut exponent = StackValue::Word(1);
                for level in levels.into_iter().rev() {
                    exponent = arithmetic.operator(BinaryOperator::Power, level.into(), exponent)?;
                }
                arithmetic.operator(BinaryOperator::Power, pop()?, exponent)?
            }
            LoadedStep::Call(function, n) => {
                match arithmetic.call_of_words(function, std::slice::from_ref(&n))? {
                    Some(word) => StackValue::Word(word),
                    None => arithmetic.call(function, vec![n])?,
                }
            }
        };
        push(&mut stack, value)?;
    }
    stack.pop().ok_or_else(malformed)
}

fn modulo(
    arithmetic: &mut Arithmetic<'_>,
    steps: Vec<LoadedStep>,
    divisor: &StackValue,
) -> Result<StackValue, EvalStop> {
    let mut congruent = Congruent::new(&mut arithmetic.work, divisor)?;
    let mut stack: Vec<StackValue> = Vec::new();
    for step in steps {
        let mut pop = || stack.pop().ok_or_else(malformed);
        congruent.charge_step()?;
        let value = match step {
            LoadedStep::Term(value) => congruent.reduced(value)?,
            LoadedStep::Negate => {
                congruent.binary(BinaryOperator::Subtract, &StackValue::Word(0), &pop()?)?
            }
            LoadedStep::Binary(operator) => {
                let right = pop()?;
                congruent.binary(operator, &pop()?, &right)?
            }
            LoadedStep::Power(exponent) => congruent.power(&pop()?, &exponent)?,
            LoadedStep::Tower(levels) => congruent.tower(&pop()?, &levels)?,
            LoadedStep::Call(Function::Fib, n) => congruent.fibonacci(&n)?,
            LoadedStep::Call(_, n) => congruent.factorial(&n)?,
        };
        push(&mut stack, value)?;
    }
    stack.pop().ok_or_else(malformed)
}

/// Pushes `value` and checks the memory. That is cheap, because the limit on nesting bounds the depth of the stack.
fn push(stack: &mut Vec<StackValue>, value: StackValue) -> Result<(), EvalStop> {
    let is_wide = value.is_wide();
    stack.push(value);
    if is_wide { Ok(()) } else { check_held(stack.iter().map(StackValue::held_bits).sum()) }
}
