//! Evaluates the body of a range in checked 128-bit arithmetic without allocating. This is the fast path for
//! ranges, which evaluate one body for millions of values.
//!
//! A body is compiled once to stack code over `i128`. The code gives up on a value of the variable if it
//! meets an overflow, an inexact quotient, a non-integer function result or an undefined operation. The
//! general evaluator then handles that value. Any answer from the fast path equals the general evaluator's.

use expression::{BinaryOperator, Comparison, Expression, Function, PostfixStep, Term};

use super::{
    circuit::{Atom, Circuit, Truth},
    evidence::{BodyValue, MixedEvidence},
    prime::is_prime_u64,
};

/// The maximum stack depth. Terms that need a deeper stack are left to the general evaluator.
const STACK_DEPTH: usize = 32;

#[derive(Debug, Clone, Copy)]
enum FastOp {
    Integer(i128),
    Variable,
    Negate,
    Binary(BinaryOperator),
    PowerBy(u32),
    ModuloBy(i64),
    Call(Function),
}

#[derive(Debug)]
struct FastTerm(Vec<FastOp>);

#[derive(Debug)]
enum FastAtom {
    Compare { operator: Comparison, left: FastTerm, right: FastTerm },
    IsPrime(FastTerm),
}

/// A body compiled to checked 128-bit arithmetic.
#[derive(Debug)]
pub(super) struct FastBody {
    /// Indexed by formula. `None` for a connective.
    atoms: Vec<Option<FastAtom>>,
}

impl FastBody {
    /// Returns `None` if the body has an operation that the fast path does not support.
    pub(super) fn compile(expression: &Expression, circuit: &Circuit) -> Option<Self> {
        let mut atoms: Vec<Option<FastAtom>> = Vec::new();
        atoms.resize_with(expression.formulas().len(), || None);
        for (formula, atom) in circuit.atoms() {
            let compile = |term: Term| FastTerm::compile(expression.term(term));
            atoms[formula as usize] = Some(match atom {
                Atom::Compare { operator, left, right } => {
                    FastAtom::Compare { operator, left: compile(left)?, right: compile(right)? }
                }
                Atom::IsPrime(term) => FastAtom::IsPrime(compile(term)?),
            });
        }
        Some(Self { atoms })
    }

    /// Evaluates the body at `variable`. Returns `None` if the fast path gives up.
    pub(super) fn answer(
        &self,
        circuit: &Circuit,
        stack: &mut Vec<Truth>,
        variable: i128,
    ) -> Option<BodyValue> {
        let mut evidence = MixedEvidence::new(variable);
        let is_true = if let [Some(atom)] = self.atoms.as_slice() {
            atom.evaluate(variable, &mut evidence)?
        } else {
            let evaluate = |formula: u32, _: &Atom| {
                let atom = self.atoms[formula as usize].as_ref().ok_or(())?;
                let is_true = atom.evaluate(variable, &mut evidence).ok_or(())?;
                Ok::<Truth, ()>(if is_true { Truth::True } else { Truth::False(None) })
            };
            circuit.run(stack, evaluate).ok().filter(|truth: &Truth| !matches!(truth, Truth::Unknown(_)))?
                == Truth::True
        };
        Some(BodyValue { is_true, term: evidence.term() })
    }
}

impl FastAtom {
    fn evaluate(&self, variable: i128, evidence: &mut MixedEvidence) -> Option<bool> {
        match self {
            Self::Compare { operator, left, right } => {
                let left = left.run(variable)?;
                let right = right.run(variable)?;
                evidence.integer(left);
                evidence.integer(right);
                Some(operator.accepts(left.cmp(&right)))
            }
            Self::IsPrime(term) => {
                let value = term.run(variable)?;
                evidence.integer(value);
                let is_prime = value > 1 && is_prime_u64(u64::try_from(value).ok()?);
                evidence.prime(is_prime);
                Some(is_prime)
            }
        }
    }
}

impl FastTerm {
    fn compile(steps: &[PostfixStep]) -> Option<Self> {
        let mut operations: Vec<FastOp> = Vec::with_capacity(steps.len());
        let mut depth = 0;
        for step in steps {
            let previous = operations.last().copied();
            let operation = match step {
                PostfixStep::Integer(value) => FastOp::Integer(i128::from(*value)),
                PostfixStep::Variable(_) => FastOp::Variable,
                PostfixStep::Negate => FastOp::Negate,
                PostfixStep::Binary(operator) => match (operator, previous) {
                    (BinaryOperator::Power, Some(FastOp::Integer(exponent @ 0..=1000))) => {
                        operations.pop();
                        FastOp::PowerBy(u32::try_from(exponent).ok()?)
                    }
                    (BinaryOperator::Modulo, Some(FastOp::Integer(modulus)))
                        if modulus > 0 && i64::try_from(modulus).is_ok() =>
                    {
                        operations.pop();
                        FastOp::ModuloBy(i64::try_from(modulus).ok()?)
                    }
                    _ => FastOp::Binary(*operator),
                },
                PostfixStep::Call(function) if has_integer_form(*function) => FastOp::Call(*function),
                PostfixStep::Number(_)
                | PostfixStep::Constant(_)
                | PostfixStep::Call(_)
                | PostfixStep::Form(_) => return None,
            };
            match step {
                PostfixStep::Integer(_) | PostfixStep::Variable(_) => depth += 1,
                PostfixStep::Binary(_) => depth -= 1,
                PostfixStep::Call(function) => depth -= function.arity() - 1,
                _ => {}
            }
            if depth > STACK_DEPTH {
                return None;
            }
            operations.push(operation);
        }
        Some(Self(operations))
    }

    #[inline]
    fn run(&self, variable: i128) -> Option<i128> {
        let mut stack = [0_i128; STACK_DEPTH + 1];
        let mut top = 0;
        for operation in &self.0 {
            match *operation {
                FastOp::Integer(value) => {
                    top += 1;
                    *stack.get_mut(top)? = value;
                }
                FastOp::Variable => {
                    top += 1;
                    *stack.get_mut(top)? = variable;
                }
                FastOp::Negate => stack[top] = stack[top].checked_neg()?,
                FastOp::PowerBy(exponent) => stack[top] = stack[top].checked_pow(exponent)?,
                FastOp::ModuloBy(modulus) => {
                    stack[top] = match i64::try_from(stack[top]) {
                        Ok(value) => i128::from(value.rem_euclid(modulus)),
                        Err(_) => stack[top].rem_euclid(i128::from(modulus)),
                    };
                }
                FastOp::Binary(operator) => {
                    let right = stack[top];
                    top -= 1;
                    stack[top] = binary(operator, stack[top], right)?;
                }
                FastOp::Call(function) => {
                    top -= function.arity() - 1;
                    stack[top] = call(function, stack.get(top..)?)?;
                }
            }
        }
        Some(stack[1])
    }
}

fn has_integer_form(function: Function) -> bool {
    matches!(
        function,
        Function::Abs
            | Function::Floor
            | Function::Ceil
            | Function::Sqrt
            | Function::Gcd
            | Function::Lcm
            | Function::Factorial
            | Function::Binomial
            | Function::PowMod
            | Function::Fib
    )
}

#[inline]
pub(crate) fn binary(operator: BinaryOperator, left: i128, right: i128) -> Option<i128> {
    match operator {
        BinaryOperator::Add => left.checked_add(right),
        BinaryOperator::Subtract => left.checked_sub(right),
        BinaryOperator::Multiply => match (i64::try_from(left), i64::try_from(right)) {
            // One instruction, which cannot overflow.
            (Ok(left), Ok(right)) => Some(i128::from(left) * i128::from(right)),
            _ => left.checked_mul(right),
        },
        BinaryOperator::Divide => {
            let (quotient, remainder) = divide_floor(left, right)?;
            (remainder == 0).then_some(quotient)
        }
        BinaryOperator::FloorDivide => divide_floor(left, right).map(|(quotient, _)| quotient),
        BinaryOperator::Modulo => divide_floor(left, right).map(|(_, remainder)| remainder),
        BinaryOperator::Power => left.checked_pow(u32::try_from(right).ok()?),
    }
}

/// Returns the quotient rounded down and the remainder with the sign of the divisor.
fn divide_floor(left: i128, right: i128) -> Option<(i128, i128)> {
    if let (Ok(left), Ok(right)) = (u64::try_from(left), u64::try_from(right)) {
        return Some((i128::from(left.checked_div(right)?), i128::from(left % right)));
    }
    let quotient = left.checked_div(right)?;
    let remainder = left.checked_rem(right)?;
    let is_above = remainder != 0 && (remainder < 0) != (right < 0);
    Some(if is_above { (quotient - 1, remainder + right) } else { (quotient, remainder) })
}

pub(crate) fn call(function: Function, arguments: &[i128]) -> Option<i128> {
    let first = *arguments.first()?;
    let second = arguments.get(1).copied().unwrap_or_default();
    match function {
        Function::Abs => first.checked_abs(),
        Function::Floor | Function::Ceil => Some(first),
        Function::Sqrt => {
            let root = first.checked_isqrt()?;
            (root * root == first).then_some(root)
        }
        Function::Gcd => i128::try_from(gcd(first.unsigned_abs(), second.unsigned_abs())).ok(),
        Function::Lcm => {
            let first = first.unsigned_abs();
            let second = second.unsigned_abs();
            let divisor = gcd(first, second);
            match first.checked_div(divisor) {
                Some(factor) => i128::try_from(factor.checked_mul(second)?).ok(),
                // Both are zero.
                None => Some(0),
            }
        }
        Function::Factorial => (1..=u8::try_from(first).ok()?)
            .try_fold(1_i128, |product, factor| product.checked_mul(i128::from(factor))),
        Function::Binomial => binomial(u64::try_from(first).ok()?, u64::try_from(second).ok()?),
        Function::PowMod => power_modulo(first, second, *arguments.get(2)?),
        Function::Fib => {
            let (mut value, mut next) = (0_i128, 1_i128);
            for _ in 0..u8::try_from(first).ok()? {
                (value, next) = (next, value.checked_add(next)?);
            }
            Some(value)
        }
        _ => None,
    }
}

fn gcd(mut a: u128, mut b: u128) -> u128 {
    while b != 0 {
        (a, b) = match (u64::try_from(a), u64::try_from(b)) {
            (Ok(a), Ok(b)) => (u128::from(b), u128::from(a % b)),
            _ => (b, a % b),
        };
    }
    a
}

fn binomial(n: u64, k: u64) -> Option<i128> {
    // With more factors, the result or an intermediate product overflows 128 bits.
    const FACTORS_MAX: u64 = 128;
    if k > n {
        return Some(0);
    }
    let k = k.min(n - k);
    if k > FACTORS_MAX {
        return None;
    }
    (0..k).try_fold(1_i128, |product, index| {
        // A product of j consecutive integers is divisible by j!, so every division is exact.
        Some(product.checked_mul(i128::from(n - index))? / i128::from(index + 1))
    })
}

fn power_modulo(base: i128, exponent: i128, modulus: i128) -> Option<i128> {
    let modulus = u64::try_from(modulus).ok().filter(|modulus| *modulus > 0)?;
    let wide = u128::from(modulus);
    let mut exponent = u128::try_from(exponent).ok()?;
    let mut base = base.rem_euclid(i128::from(modulus)).cast_unsigned();
    let mut power = 1 % wide;
    while exponent > 0 {
        if exponent & 1 == 1 {
            power = reduce(power * base, modulus);
        }
        base = reduce(base * base, modulus);
        exponent >>= 1;
    }
    i128::try_from(power).ok()
}

/// Returns `value % modulus`. Uses 64-bit division when possible, which is several times faster.
fn reduce(value: u128, modulus: u64) -> u128 {
    match u64::try_from(value) {
        Ok(value) => u128::from(value % modulus),
        Err(_) => value % u128::from(modulus),
    }
}
