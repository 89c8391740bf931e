//! Evaluates a term to either an exact number or code that encloses it.
//!
//! The postfix steps run on a stack whose items are either exact or deferred. Exact operands give an exact
//! result if it is found to be rational. Otherwise the item becomes deferred, and every later operation on it
//! is appended to the code instead of executed. `floor`, `ceil`, `//` and `%` of a deferred item are
//! resolved immediately, by narrowing its enclosure until only one integer is possible.

use expression::{BinaryOperator, Function, Number, PostfixStep};
use job::expressions::{Message, RefusalKind, Words};
use rug::{Integer, Rational, ops::Pow};
use wire::limits::{EXACT_BITS_MAX, EXACT_HELD_BITS_MAX};

use super::{
    enclosed::{EnclosedStep, EnclosureResult, IntervalOp, enclose, precisions, unsettled},
    exact,
    exact_function::{self, root_degree, zeta_argument},
    work::{EvalStop, WorkBudget, bits, check_bits, product_units, refuse},
};

/// Rounding with extra precision may use one in this many parts of the remaining work budget.
const ROUNDING_SHARES: u64 = 4;

#[derive(Debug)]
pub(super) enum TermValue {
    Exact(Rational),
    /// Code that encloses the value.
    Enclosed(Vec<EnclosedStep>),
}

/// An operand on the stack. A deferred operand consists of the steps of the code from `start` up to the start of
/// the next deferred operand.
enum Item {
    Exact(Rational),
    Deferred { start: usize },
}

/// Evaluates a term at the given value of the variable. A value that must be rounded to an integer is
/// enclosed with up to `precision_bits_max` bits. If that does not determine the integer, a share of the
/// remaining work budget is spent on up to `settled_bits_max` bits.
pub(super) fn evaluate(
    work: &mut WorkBudget<'_>,
    steps: &[PostfixStep],
    variable: Option<i128>,
    precision_bits_max: u32,
    settled_bits_max: u32,
) -> Result<TermValue, EvalStop> {
    let items = Vec::new();
    let code = Vec::new();
    let mut folder = TermFolder { work, precision_bits_max, settled_bits_max, held_bits: 0, items, code };
    for step in steps {
        folder.work.charge(5)?;
        match step {
            PostfixStep::Integer(value) => folder.items.push(Item::Exact(Rational::from(*value))),
            PostfixStep::Number(number) => {
                let value = literal(folder.work, number)?;
                folder.items.push(Item::Exact(value));
            }
            PostfixStep::Variable(_) => {
                folder.items.push(Item::Exact(Rational::from(variable.unwrap_or_default())));
            }
            PostfixStep::Constant(constant) => folder.push_deferred(EnclosedStep::Constant(*constant)),
            PostfixStep::Form(_) => todo!(),
            PostfixStep::Negate => folder.negate(),
            PostfixStep::Binary(operator) => folder.binary(*operator)?,
            PostfixStep::Call(function) => folder.call(*function)?,
        }
    }
    match folder.items.pop() {
        Some(Item::Exact(value)) => Ok(TermValue::Exact(value)),
        Some(Item::Deferred { .. }) => Ok(TermValue::Enclosed(folder.code)),
        None => Err(refuse(RefusalKind::Syntax, Words::Malformed)),
    }
}

/// Converts a numeric literal to a rational.
fn literal(work: &mut WorkBudget<'_>, number: &Number) -> Result<Rational, EvalStop> {
    // A digit takes at most four bits, and ten is below 2^(10/3).
    let size = number.digits.len() as u128 * 4 + u128::from(number.exponent.unsigned_abs()) * 10 / 3;
    check_bits(size, || Words::Exponent.of([Message::shown(number.exponent)]))?;
    work.charge(4 * product_units(u64::try_from(size).unwrap_or(EXACT_BITS_MAX)))?;
    let digits = Integer::from_str_radix(&number.digits, 10)
        .map_err(|_| refuse(RefusalKind::Syntax, Words::Malformed))?;
    let power = u32::try_from(number.exponent.unsigned_abs()).unwrap_or(u32::MAX);
    let power = Integer::from(10).pow(power);
    Ok(if number.exponent < 0 { Rational::from((digits, power)) } else { Rational::from(digits * power) })
}

struct TermFolder<'w, 'c> {
    work: &'w mut WorkBudget<'c>,
    precision_bits_max: u32,
    settled_bits_max: u32,
    held_bits: u64,
    items: Vec<Item>,
    code: Vec<EnclosedStep>,
}

impl TermFolder<'_, '_> {
    /// Pushes a deferred item that starts with `step`.
    fn push_deferred(&mut self, step: EnclosedStep) {
        self.items.push(Item::Deferred { start: self.code.len() });
        self.code.push(step);
    }

    /// Counts an exact value that the code retains against `EXACT_HELD_BITS_MAX`.
    fn hold(&mut self, value: Rational) -> Result<Rational, EvalStop> {
        self.held_bits += bits(&value);
        if self.held_bits > EXACT_HELD_BITS_MAX {
            let message = Words::TooLargeTogether.of([Message::shown(EXACT_HELD_BITS_MAX)]);
            return Err(refuse(RefusalKind::Size, message));
        }
        Ok(value)
    }

    fn pop(&mut self) -> Result<Item, EvalStop> {
        // The parser never emits a step whose operands are missing.
        self.items.pop().ok_or_else(|| refuse(RefusalKind::Syntax, Words::Malformed))
    }

    fn negate(&mut self) {
        match self.items.last_mut() {
            Some(Item::Exact(value)) => *value = -std::mem::take(value),
            _ => self.code.push(EnclosedStep::Negate),
        }
    }

    fn binary(&mut self, operator: BinaryOperator) -> Result<(), EvalStop> {
        let right = self.pop()?;
        let left = self.pop()?;
        if let (Item::Exact(left), Item::Exact(right)) = (&left, &right)
            && let Some(value) = exact::binary(self.work, operator, left, right)?
        {
            self.items.push(Item::Exact(value));
            return Ok(());
        }
        if matches!(operator, BinaryOperator::FloorDivide | BinaryOperator::Modulo) {
            return self.floor_division(operator, left, right);
        }
        self.operate(IntervalOp::of(operator), left, right)
    }

    /// Appends an operation that has an inexact operand or result.
    fn operate(&mut self, operation: IntervalOp, left: Item, right: Item) -> Result<(), EvalStop> {
        match (left, right) {
            (Item::Exact(left), Item::Exact(right)) => {
                let left = self.hold(left)?;
                let right = self.hold(right)?;
                self.push_deferred(EnclosedStep::Exact(left));
                self.code.push(EnclosedStep::ExactRight(operation, right));
            }
            (Item::Exact(left), Item::Deferred { start }) => {
                let left = self.hold(left)?;
                self.code.push(EnclosedStep::ExactLeft(operation, left));
                self.items.push(Item::Deferred { start });
            }
            (Item::Deferred { start }, Item::Exact(right)) => {
                if operation == IntervalOp::Divide && right.is_zero() {
                    return Err(refuse(
                        RefusalKind::Undefined,
                        Words::NotDefined.of([Words::DivisionByZero.into()]),
                    ));
                }
                let right = self.hold(right)?;
                self.code.push(EnclosedStep::ExactRight(operation, right));
                self.items.push(Item::Deferred { start });
            }
            (Item::Deferred { start }, Item::Deferred { .. }) => {
                self.code.push(EnclosedStep::Binary(operation));
                self.items.push(Item::Deferred { start });
            }
        }
        Ok(())
    }

    /// Computes `a // b` or `a % b` when an operand is deferred. The floor of the quotient is an exact
    /// integer q, and the remainder is `a - b * q`.
    fn floor_division(&mut self, operator: BinaryOperator, left: Item, right: Item) -> Result<(), EvalStop> {
        let is_modulo = operator == BinaryOperator::Modulo;
        let exact_left = if let Item::Exact(left) = &left { Some(left.clone()) } else { None };
        let exact_right = if let Item::Exact(right) = &right { Some(right.clone()) } else { None };
        let start = match (&left, &right) {
            (Item::Deferred { start }, _) | (_, Item::Deferred { start }) => *start,
            (Item::Exact(_), Item::Exact(_)) => self.code.len(),
        };
        self.operate(IntervalOp::Divide, left, right)?;
        let quotient = self.round_to_integer(operator.symbol(), start, false)?;
        self.items.pop();
        self.code.pop();
        if !is_modulo {
            self.code.truncate(start);
            self.items.push(Item::Exact(quotient.into()));
            return Ok(());
        }
        let quotient = Rational::from(quotient);
        if let Some(right) = exact_right {
            let multiple =
                exact::binary(self.work, BinaryOperator::Multiply, &right, &quotient)?.unwrap_or_default();
            let multiple = self.hold(multiple)?;
            self.code.push(EnclosedStep::ExactRight(IntervalOp::Subtract, multiple));
        } else {
            let quotient = self.hold(quotient)?;
            self.code.push(EnclosedStep::ExactRight(IntervalOp::Multiply, quotient));
            let subtraction = match exact_left {
                Some(left) => EnclosedStep::ExactLeft(IntervalOp::Subtract, self.hold(left)?),
                None => EnclosedStep::Binary(IntervalOp::Subtract),
            };
            self.code.push(subtraction);
        }
        self.items.push(Item::Deferred { start });
        Ok(())
    }

    fn call(&mut self, function: Function) -> Result<(), EvalStop> {
        let first = self.items.len().saturating_sub(function.arity());
        let mut arguments: Vec<Item> = self.items.split_off(first);
        let exact: Option<Vec<Rational>> = arguments
            .iter()
            .map(|item| if let Item::Exact(value) = item { Some(value.clone()) } else { None })
            .collect();
        if let Some(exact) = &exact
            && let Some(value) = exact_function::call(self.work, function, exact)?
        {
            self.items.push(Item::Exact(value));
            return Ok(());
        }
        match (function, arguments.pop(), arguments.pop()) {
            (Function::Zeta, Some(Item::Exact(argument)), None) => {
                self.push_deferred(EnclosedStep::Zeta(zeta_argument(&argument)?));
                Ok(())
            }
            (Function::Floor | Function::Ceil, Some(Item::Deferred { start }), None) => {
                let value = self.round_to_integer(function.name(), start, function == Function::Ceil)?;
                self.code.truncate(start);
                self.items.push(Item::Exact(value.into()));
                Ok(())
            }
            (Function::Root, Some(Item::Exact(degree)), Some(radicand)) => {
                let degree = root_degree(&degree)?;
                self.apply(function, degree, radicand)
            }
            (Function::LogBase, Some(base), Some(argument)) => {
                self.operate(IntervalOp::Logarithm, argument, base)
            }
            (
                Function::Root
                | Function::Gcd
                | Function::Lcm
                | Function::Binomial
                | Function::PowMod
                | Function::Factorial
                | Function::Fib
                | Function::Zeta,
                ..,
            ) => Err(refuse(RefusalKind::Type, Words::NeedsExactIntegers.of([function.name().into()]))),
            (_, Some(argument), None) => {
                let degree = if function == Function::Sqrt { 2 } else { 0 };
                self.apply(function, degree, argument)
            }
            _ => Err(refuse(RefusalKind::Syntax, Words::Malformed)),
        }
    }

    /// Appends a unary function.
    fn apply(&mut self, function: Function, degree: u32, argument: Item) -> Result<(), EvalStop> {
        match argument {
            Item::Exact(value) => {
                let value = self.hold(value)?;
                self.push_deferred(EnclosedStep::Exact(value));
            }
            deferred @ Item::Deferred { .. } => self.items.push(deferred),
        }
        self.code.push(EnclosedStep::Function(function, degree));
        Ok(())
    }

    /// Returns the floor (or ceiling) of the deferred item whose steps begin at `start`.
    fn round_to_integer(&mut self, name: &str, start: usize, is_ceiling: bool) -> Result<Integer, EvalStop> {
        let code = &self.code[start..];
        let bits_max = self.precision_bits_max;
        let settled_bits_max = self.settled_bits_max;
        let (reason, last_bits) = match round_within(self.work, code, name, is_ceiling, 0, bits_max)? {
            RoundingResult::Integer(value) => return Ok(value),
            RoundingResult::Undecided { reason, last_bits } => (reason, last_bits),
        };

        let further = self.work.attempt(ROUNDING_SHARES, |work| {
            round_within(work, code, name, is_ceiling, last_bits, settled_bits_max)
        })?;
        match further {
            Some(RoundingResult::Integer(value)) => Ok(value),
            _ => Err(unsettled(Words::Within.of([name.into(), reason.into()]), last_bits)),
        }
    }
}

/// The result of trying to round an enclosed value to an integer.
enum RoundingResult {
    Integer(Integer),
    Undecided { reason: Words, last_bits: u32 },
}

/// Tries to determine the floor (or ceiling) of a value. Starts at the first precision above `bits` and stops
/// at `bits_max` fractional bits.
fn round_within(
    work: &mut WorkBudget<'_>,
    code: &[EnclosedStep],
    name: &str,
    is_ceiling: bool,
    mut bits: u32,
    bits_max: u32,
) -> Result<RoundingResult, EvalStop> {
    let mut last_bits = bits_max;
    let mut reason = Words::NearInteger;
    while bits < last_bits {
        // Follows `precisions`, except that the limit rises once a large value's magnitude is known.
        bits = precisions(last_bits).map(|(next, _)| next).find(|next| *next > bits).unwrap_or(last_bits);
        let interval = match enclose(work, code, bits)? {
            EnclosureResult::Within(interval) => interval,
            EnclosureResult::Unclear(cause) => {
                reason = cause;
                continue;
            }
        };
        let interval = if is_ceiling { interval.negated() } else { interval };
        // A wide interval may extend far beyond the value, so use the lower bound on its magnitude.
        let exponent = interval.least_exponent();
        check_bits(u128::from(exponent), || Words::IntegerOf.of([name.into()]))?;
        last_bits = last_bits.max(bits_max + exponent);
        if interval.is_within_bits(bits)
            && let Some(floor) = interval.floor()
        {
            return Ok(RoundingResult::Integer(if is_ceiling { -floor } else { floor }));
        }
    }
    Ok(RoundingResult::Undecided { reason, last_bits })
}
