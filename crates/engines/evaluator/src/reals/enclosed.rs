//! Evaluates a term that has no exact value. The term is compiled to stack code that yields an enclosing
//! interval at any precision.
//!
//! [`crate::values::term`] has already folded the exact subterms. Callers rerun the code at twice the precision
//! until their question is decided or the precision limit is reached. The limit depends only on the requested
//! digits, so every machine stops at the same precision.

mod analytic;

use std::sync::{Arc, PoisonError, RwLock};

use analysis::{Interval, IntervalError};
use expression::{BinaryOperator, Function, NamedConstant};
use job::expressions::{Message, RefusalKind, Words};
use rug::{Integer, Rational};

pub(crate) use self::analytic::{AnalyticTerm, ComplexPart};
use super::{interval_function, special};
use crate::budget::work::{
    EvalStop, WorkBudget, bits, elementary_units, integer_bits, linear_units, product_units, refuse,
};

pub(crate) const PRECISION_BITS_FIRST: u32 = 128;
/// The memory that a step takes, apart from the digits of its number.
const STEP_BITS: u64 = 1024;
/// A refusal for work assumes that the later, higher precisions multiply an enclosure's cost by this.
const REFINEMENT_FACTOR: u64 = 4;
/// A refusal for work extrapolates the cost of a term as if at least this many of its steps had run.
const SAMPLE_STEPS_MIN: usize = 16;

/// The precisions for comparing sides to a number of significant digits.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_field_names, reason = "a name ends with its unit")]
pub(crate) struct PrecisionLimits {
    /// The highest precision: four times the bits of the compared digits, plus room for 1,200 digits of cancellation.
    pub(crate) last_bits: u32,
    /// The precision of an [`EnclosedStep::Fixed`]: the compared digits, but at least 100, plus 28 for rounding errors.
    pub(crate) fixed_bits: u32,
    /// The target precision of an integral or an infinite sum: the compared digits plus 28.
    pub(super) aimed_bits: u32,
}

impl PrecisionLimits {
    pub(crate) fn for_digits(digits: u32) -> Self {
        Self {
            last_bits: 4096 + 4 * (digits * 10 / 3 + 1),
            fixed_bits: digits.max(100) * 10 / 3 + 96,
            aimed_bits: digits * 10 / 3 + 96,
        }
    }

    /// Returns the first of the [`precisions`] that is at least `aimed_bits`.
    pub(crate) fn limit_bits(self) -> u32 {
        self.aimed_bits.next_power_of_two()
    }
}

/// Code that encloses a value.
#[derive(Debug, Clone)]
pub(crate) struct EnclosedTerm {
    steps: Vec<EnclosedStep>,
    held_bits: u64,
    depth: u32,
    has_limit: bool,
}

impl EnclosedTerm {
    pub(crate) fn new(step: EnclosedStep) -> Self {
        Self { steps: Vec::new(), held_bits: 0, depth: 0, has_limit: false }.then(step)
    }

    pub(crate) fn then(mut self, step: EnclosedStep) -> Self {
        self.held_bits += step.held_bits();
        self.depth = self.depth.max(step.depth());
        self.has_limit |= step.has_limit();
        self.steps.push(step);
        self
    }

    /// Returns code that leaves both values on the stack.
    pub(crate) fn followed_by(mut self, mut other: Self) -> Self {
        self.held_bits += other.held_bits;
        self.depth = self.depth.max(other.depth);
        self.has_limit |= other.has_limit;
        self.steps.append(&mut other.steps);
        self
    }

    pub(crate) fn pop(&mut self) -> Option<EnclosedStep> {
        self.steps.pop().inspect(|step| self.held_bits -= step.held_bits())
    }

    pub(crate) fn steps(&self) -> &[EnclosedStep] {
        &self.steps
    }

    /// Returns the size of the code, without the shared terms that it refers to.
    pub(crate) fn held_bits(&self) -> u64 {
        self.held_bits
    }

    /// Returns the length of the longest chain of shared and fixed steps.
    pub(crate) fn depth(&self) -> u32 {
        self.depth
    }

    /// Returns whether the value depends on an integral, or on an infinite sum or product.
    pub(crate) fn has_limit(&self) -> bool {
        self.has_limit
    }
}

/// A term that other code refers to. It remembers its narrowest enclosure, which serves all lower precisions.
#[derive(Debug)]
pub(crate) struct SharedTerm {
    term: EnclosedTerm,
    /// An enclosure of a higher precision is not remembered.
    remembered_bits_max: u32,
    remembered: RwLock<RememberedInterval>,
}

#[derive(Debug, Default)]
struct RememberedInterval {
    interval: Option<Interval>,
    is_frozen: bool,
}

impl SharedTerm {
    pub(crate) fn new(term: EnclosedTerm, remembered_bits_max: u32) -> Self {
        Self { term, remembered_bits_max, remembered: RwLock::default() }
    }

    pub(crate) fn term(&self) -> &EnclosedTerm {
        &self.term
    }

    /// Returns the largest size that the term and its enclosure can reach.
    pub(crate) fn held_bits(&self) -> u64 {
        self.term.held_bits + 2 * (STEP_BITS + u64::from(self.remembered_bits_max))
    }

    /// Makes the remembered enclosure read-only.
    pub(crate) fn freeze(&self) {
        self.remembered.write().unwrap_or_else(PoisonError::into_inner).is_frozen = true;
    }

    fn enclose(&self, work: &mut WorkBudget<'_>, precision_bits: u32) -> Result<EnclosureResult, EvalStop> {
        let remembered = self.remembered.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(interval) =
            remembered.interval.as_ref().filter(|interval| interval.bits() >= precision_bits)
        {
            return Ok(EnclosureResult::Within(interval.with_bits(precision_bits)));
        }
        let remembers = !remembered.is_frozen && precision_bits <= self.remembered_bits_max;
        drop(remembered);
        let result = run_steps(work, &self.term.steps, precision_bits)?;
        if remembers && let EnclosureResult::Within(interval) = &result {
            self.remembered.write().unwrap_or_else(PoisonError::into_inner).interval = Some(interval.clone());
        }
        Ok(result)
    }
}

/// A step of the code, which operates on a stack of intervals.
#[derive(Debug, Clone)]
pub(crate) enum EnclosedStep {
    /// Pushes an exact value.
    Exact(Rational),
    /// Pushes a constant.
    Constant(NamedConstant),
    /// Pushes zeta(n).
    Zeta(u32),
    Negate,
    /// A unary function. The `u32` is the degree if the function is a root.
    Function(Function, u32),
    /// An operator applied to the top two values.
    Binary(IntervalOp),
    /// An operator with an exact left operand.
    ExactLeft(IntervalOp, Rational),
    /// An operator with an exact right operand.
    ExactRight(IntervalOp, Rational),
    /// Raises the top value to this power.
    IntegerPower(Integer),
    /// Pushes the value of another term.
    Shared(Arc<SharedTerm>),
    /// Pushes an interval that no precision narrows.
    Fixed(Box<Interval>),
    /// Pushes a part of a value that the crate `analysis` encloses.
    Analytic(Arc<AnalyticTerm>, ComplexPart),
}

impl EnclosedStep {
    fn held_bits(&self) -> u64 {
        let number_bits = match self {
            Self::Exact(value) | Self::ExactLeft(_, value) | Self::ExactRight(_, value) => bits(value),
            Self::IntegerPower(exponent) => integer_bits(exponent),
            Self::Fixed(interval) => 2 * u64::from(interval.bits()),
            Self::Analytic(term, _) => term.held_bits,
            _ => 0,
        };
        STEP_BITS + number_bits
    }

    fn depth(&self) -> u32 {
        match self {
            Self::Shared(shared) => shared.term.depth + 1,
            Self::Fixed(_) => 1,
            Self::Analytic(term, _) => term.depth(),
            _ => 0,
        }
    }

    fn has_limit(&self) -> bool {
        match self {
            Self::Shared(shared) => shared.term.has_limit,
            Self::Analytic(term, _) => term.has_limit(),
            _ => false,
        }
    }
}

/// A binary operation on intervals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IntervalOp {
    Add,
    Subtract,
    Multiply,
    Divide,
    Power,
    /// The logarithm of the left operand, with the right operand as the base.
    Logarithm,
    Minimum,
    Maximum,
    /// The arithmetic-geometric mean.
    Agm,
}

impl IntervalOp {
    /// Maps `//` and `%` to `Divide`. The caller composes them from other operations.
    pub(crate) fn of(operator: BinaryOperator) -> Self {
        match operator {
            BinaryOperator::Add => Self::Add,
            BinaryOperator::Subtract => Self::Subtract,
            BinaryOperator::Multiply => Self::Multiply,
            BinaryOperator::Divide | BinaryOperator::FloorDivide | BinaryOperator::Modulo => Self::Divide,
            BinaryOperator::Power => Self::Power,
        }
    }

    pub(crate) fn units(self, precision_bits: u32) -> u64 {
        match self {
            Self::Add | Self::Subtract | Self::Minimum | Self::Maximum => {
                100 + linear_units(u64::from(precision_bits))
            }
            Self::Multiply | Self::Divide => 400 + 8 * product_units(u64::from(precision_bits)),
            Self::Logarithm => 2 * function_units(Function::Ln, precision_bits),
            Self::Power => 12 * elementary_units(u64::from(precision_bits)),
            // `special::agm` charges its own cost.
            Self::Agm => 0,
        }
    }

    fn apply(
        self,
        work: &mut WorkBudget<'_>,
        left: Interval,
        right: Interval,
    ) -> Result<Result<Interval, IntervalError>, EvalStop> {
        Ok(match self {
            Self::Add => Ok(left.sum(&right)),
            Self::Subtract => Ok(left.difference(&right)),
            Self::Multiply => Ok(left.product(&right)),
            Self::Divide => left.quotient(&right),
            Self::Power => interval_function::power(left, &right),
            Self::Logarithm => interval_function::logarithm(left, right),
            Self::Minimum => Ok(left.minimum(&right)),
            Self::Maximum => Ok(left.maximum(&right)),
            Self::Agm => special::agm(work, &left, &right)?,
        })
    }
}

/// The result of evaluating a value at one precision.
pub(crate) enum EnclosureResult {
    /// An interval that contains the value.
    Within(Interval),
    /// The precision is too low to show that the value is defined. Holds the reason.
    Unclear(Words),
}

/// Runs the code at one precision.
pub(crate) fn enclose(
    work: &mut WorkBudget<'_>,
    term: &EnclosedTerm,
    precision_bits: u32,
) -> Result<EnclosureResult, EvalStop> {
    let spent_before = work.spent();
    work.at_precision(precision_bits, |work| run_steps(work, &term.steps, precision_bits))
        .inspect_err(|_| work.multiply_need(spent_before, REFINEMENT_FACTOR))
}

fn run_steps(
    work: &mut WorkBudget<'_>,
    steps: &[EnclosedStep],
    precision_bits: u32,
) -> Result<EnclosureResult, EvalStop> {
    let mut stack: Vec<Interval> = Vec::new();
    let spent_before = work.spent();
    for (index, step) in steps.iter().enumerate() {
        let outcome = run_step(work, &mut stack, step, precision_bits).inspect_err(|_| {
            // The remaining steps are expected to cost as much as the earlier ones, on average.
            let times = steps.len().div_ceil((index + 1).max(SAMPLE_STEPS_MIN));
            work.multiply_need(spent_before, times as u64);
        })?;
        match outcome.and_then(Interval::checked) {
            Ok(interval) => stack.push(interval),
            Err(IntervalError::Unclear(reason)) => return Ok(EnclosureResult::Unclear(reason)),
            Err(IntervalError::Undefined(reason)) => return Err(undefined(reason)),
            Err(IntervalError::OutOfRange(reason)) => {
                return Err(refuse(RefusalKind::Size, Words::TooLarge.of([reason.into()])));
            }
        }
    }
    Ok(stack.pop().map_or(EnclosureResult::Unclear(Words::EmptyTerm), EnclosureResult::Within))
}

/// Returns the refusal for an operation without an enclosure. It calls the value undefined only if `reason` proves that.
fn undefined(reason: Words) -> EvalStop {
    use Words as W;
    let words = match reason {
        W::LogarithmNegative | W::RootNegative | W::SineOutsideOne | W::MeanNegative | W::AboveOne => {
            W::NotComputedAsReal
        }
        // A pole may belong to our formula for a function.
        W::DivergentSeries | W::EllipticDomain | W::AtPole => W::NotComputed,
        _ => W::NotDefined,
    };
    refuse(RefusalKind::Undefined, words.of([reason.into()]))
}

/// Returns the cost of evaluating a function at both ends of an interval.
pub(crate) fn function_units(function: Function, precision_bits: u32) -> u64 {
    function.row().interval_cost * elementary_units(u64::from(precision_bits))
}

/// Each bit of the exponent takes up to two products at each end of the interval. An exponent beyond 64 bits is refused.
pub(crate) fn integer_power_units(exponent: &Integer, precision_bits: u32) -> u64 {
    let products = 6 * integer_bits(exponent).min(u64::BITS.into());
    let inverse_units = if *exponent < 0 { IntervalOp::Divide.units(precision_bits) } else { 0 };
    1_000 + products * product_units(u64::from(precision_bits)) + inverse_units
}

fn run_step(
    work: &mut WorkBudget<'_>,
    stack: &mut Vec<Interval>,
    step: &EnclosedStep,
    precision_bits: u32,
) -> Result<Result<Interval, IntervalError>, EvalStop> {
    let elementary = elementary_units(u64::from(precision_bits));
    let mut pop = || stack.pop().unwrap_or_else(|| Interval::of_rational(precision_bits, &Rational::new()));
    Ok(match step {
        EnclosedStep::Exact(value) => {
            work.charge(linear_units(bits(value)))?;
            Ok(Interval::of_rational(precision_bits, value))
        }
        EnclosedStep::Constant(constant) => {
            // MPFR does not cache the lemniscate constant, so each use computes a mean.
            let factor = if *constant == NamedConstant::Lemniscate { 4 } else { 1 };
            work.charge(factor * elementary)?;
            Ok(Interval::of_constant(precision_bits, *constant))
        }
        EnclosedStep::Zeta(argument) => {
            // The sum has about 0.39 terms per bit, and each term takes a few passes over the number.
            let terms = u64::from(precision_bits) * 2 / 5;
            work.charge(elementary + 5 * terms * (40 + u64::from(precision_bits) / 8))?;
            Ok(Interval::of_zeta(precision_bits, *argument))
        }
        EnclosedStep::Negate => {
            work.charge(linear_units(u64::from(precision_bits)))?;
            Ok(pop().negated())
        }
        EnclosedStep::Function(function, _) if special::is_special(*function) => {
            special::apply(work, *function, pop())?
        }
        EnclosedStep::Function(function, degree) => {
            work.charge(function_units(*function, precision_bits))?;
            interval_function::apply(*function, *degree, pop())
        }
        EnclosedStep::Binary(operation) => {
            work.charge(operation.units(precision_bits))?;
            let right = pop();
            operation.apply(work, pop(), right)?
        }
        EnclosedStep::ExactLeft(operation, left) => {
            work.charge(operation.units(precision_bits) + linear_units(bits(left)))?;
            operation.apply(work, Interval::of_rational(precision_bits, left), pop())?
        }
        EnclosedStep::ExactRight(IntervalOp::Power, exponent) if *exponent.denom() == 1 => {
            work.charge(IntervalOp::Power.units(precision_bits))?;
            pop().integer_power(exponent.numer())
        }
        EnclosedStep::ExactRight(operation, right) => {
            work.charge(operation.units(precision_bits) + linear_units(bits(right)))?;
            operation.apply(work, pop(), Interval::of_rational(precision_bits, right))?
        }
        EnclosedStep::IntegerPower(exponent) => {
            work.charge(integer_power_units(exponent, precision_bits))?;
            pop().integer_power(exponent)
        }
        EnclosedStep::Shared(shared) => {
            work.charge(IntervalOp::Add.units(precision_bits))?;
            match shared.enclose(work, precision_bits)? {
                EnclosureResult::Within(interval) => Ok(interval),
                EnclosureResult::Unclear(reason) => Err(IntervalError::Unclear(reason)),
            }
        }
        EnclosedStep::Analytic(term, part) => {
            work.charge(3 * IntervalOp::Add.units(precision_bits))?;
            term.enclose(work, *part, precision_bits)?
        }
        EnclosedStep::Fixed(interval) => {
            work.charge(IntervalOp::Add.units(precision_bits))?;
            Ok(interval.with_bits(precision_bits))
        }
    })
}

/// Returns the precisions to try in order, each with a flag that marks the last one.
pub(crate) fn precisions(last_bits: u32) -> impl Iterator<Item = (u32, bool)> {
    precisions_from(PRECISION_BITS_FIRST, last_bits)
}

pub(crate) fn precisions_from(first_bits: u32, last_bits: u32) -> impl Iterator<Item = (u32, bool)> {
    let mut next = Some(first_bits.min(last_bits));
    std::iter::from_fn(move || {
        let bits = next?;
        next = (bits < last_bits).then(|| bits.saturating_mul(2).min(last_bits));
        Some((bits, bits == last_bits))
    })
}

/// Returns the refusal for a question that the maximum precision does not decide.
pub(crate) fn unsettled(reason: impl Into<Message>, precision_bits: u32) -> EvalStop {
    refuse(RefusalKind::Undefined, Words::Unsettled.of([reason.into(), Message::shown(precision_bits)]))
}
