//! Estimates from a statement's text how long the numbers are that it tests for primality.
//!
//! The estimate takes every variable at the far end of its range, and ignores filters and cancellation. So it is mostly
//! too high. No answer depends on it. It chooses how a task is audited, and certificates are explained by that choice, so
//! it must not change once it is released.

use crate::{
    BinaryOperator, Dialect, Expression, Form, Function, Header, IterationResult, LogicFormula, Number,
    PostfixStep, Reducer, StatementTree, TreeRoot, Values, split_last_operand,
};

/// The estimate gives up after this many steps for each byte of the text. Calls of defined functions can multiply the steps.
const STEPS_PER_BYTE_MAX: usize = 64;
/// A variable that changes from step to step is tried at this size at least, to see how it grows.
const TRIAL_BITS: u64 = 128;

/// Estimates the bits of the longest argument of `is_prime`, `next_prime` and `previous_prime` in the statement `text`.
///
/// Returns 0 if there is none, if the text is no statement, or if it is too intricate.
#[must_use]
pub fn tested_bits(text: &str, dialect: Dialect) -> u64 {
    if !text.contains("_prime") {
        return 0;
    }
    let Ok(tree) = StatementTree::parse(text, dialect) else { return 0 };
    let steps_left = STEPS_PER_BYTE_MAX * text.len();
    let mut estimator = SizeEstimator { variables: Vec::new(), tested_bits: 0, steps_left };
    estimator.statement(&tree).map_or(0, |()| estimator.tested_bits)
}

/// The magnitude of a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Size {
    Value(u64),
    /// The length of a number that does not fit a word.
    Bits(u64),
}

impl Size {
    const ONE: Self = Self::Value(1);
    const WORD: Self = Self::Value(u64::MAX);
    const UNBOUNDED: Self = Self::Bits(u64::MAX);

    fn of_bits(bits: u64) -> Self {
        if bits < 64 { Self::Value(1 << bits) } else { Self::Bits(bits) }
    }

    fn of_literal(number: &Number) -> Self {
        let ten_to = |exponent| Self::Value(10).power(Self::Value(exponent));
        let digits = number.digits.parse().map_or_else(|_| ten_to(number.digits.len() as u64), Self::Value);
        digits.times(ten_to(number.exponent.try_into().unwrap_or(0)))
    }

    fn value(self) -> u64 {
        match self {
            Self::Value(value) => value,
            Self::Bits(_) => u64::MAX,
        }
    }

    /// The logarithm to base 2, rounded up.
    fn bits(self) -> u64 {
        match self {
            Self::Value(value) => value.saturating_sub(1).bit_width().into(),
            Self::Bits(bits) => bits,
        }
    }

    fn plus(self, other: Self) -> Self {
        match (self, other) {
            (Self::Value(left), Self::Value(right)) => Self::Value(left.saturating_add(right)),
            _ if self == other => Self::Bits(self.bits().saturating_add(1)),
            _ => self.max(other),
        }
    }

    fn times(self, other: Self) -> Self {
        let word = match (self, other) {
            (Self::Value(left), Self::Value(right)) => left.checked_mul(right),
            _ => None,
        };
        word.map_or_else(|| Self::of_bits(self.bits().saturating_add(other.bits())), Self::Value)
    }

    fn power(self, exponent: Self) -> Self {
        let exponent = exponent.value();
        if let Self::Value(base) = self
            && let Some(power) = base.checked_pow(exponent.try_into().unwrap_or(u32::MAX))
        {
            return Self::Value(power);
        }
        // Whole bits would be too coarse for a short base, such as 10.
        let sixteenths = match self {
            Self::Value(base @ 2..256) => u64::from((u128::from(base).pow(16) - 1).ilog2() + 1),
            _ => self.bits().saturating_mul(16),
        };
        Self::of_bits(sixteenths.saturating_mul(exponent) / 16)
    }

    fn of_operation(operator: BinaryOperator, left: Self, right: Self) -> Self {
        match operator {
            BinaryOperator::Add | BinaryOperator::Subtract => left.plus(right),
            BinaryOperator::Multiply => left.times(right),
            BinaryOperator::Divide | BinaryOperator::FloorDivide => left,
            BinaryOperator::Modulo => right,
            BinaryOperator::Power => left.power(right),
        }
    }

    fn of_call(function: Function, arguments: &[Self]) -> Self {
        use Function as F;
        match (function, arguments) {
            (F::Factorial | F::Gamma | F::Bernoulli, &[n]) => Self::Value(n.value() / 2).power(n),
            (F::Binomial, &[n, k]) => Self::of_bits(n.value()).min(n.power(k)),
            (F::Fib, &[n]) => Self::of_bits(n.value() / 10 * 7 + 7),
            (F::Partitions, &[n]) => Self::of_bits(4 * n.value().isqrt()),
            (F::Exp | F::Sinh | F::Cosh, &[x]) => Self::Value(3).power(x),
            (F::Sigma, &[n, k]) => n.power(k),
            (F::Lcm, &[a, b]) => a.times(b),
            (F::Gcd, &[a, b]) => a.min(b),
            (F::Prime, &[n]) => n.times(Self::Value(n.bits())),
            (F::PowMod, &[_, _, modulus]) => modulus,
            (F::Sqrt | F::Isqrt, &[x]) => Self::of_bits(x.bits().div_ceil(2)),
            (F::DigitSum, &[n]) => Self::Value(n.bits().saturating_mul(3)),
            (F::Ln | F::Log10 | F::LogBase | F::Ilog | F::Valuation | F::Omega | F::BigOmega, &[x, ..]) => {
                Self::Value(x.bits())
            }
            (F::Moebius | F::Jacobi | F::Kronecker, _) => Self::ONE,
            _ => arguments.iter().copied().max().unwrap_or(Self::ONE),
        }
    }
}

/// Evaluates a syntax tree with sizes for numbers. Its methods return `None` once the steps are used up.
struct SizeEstimator {
    /// By slot.
    variables: Vec<Size>,
    tested_bits: u64,
    steps_left: usize,
}

impl SizeEstimator {
    fn statement(&mut self, tree: &StatementTree) -> Option<()> {
        for constant in &tree.constants {
            let size = self.expression(constant)?;
            self.variables.push(size);
        }
        let body = match &tree.root {
            TreeRoot::Expression(body) => body,
            TreeRoot::For { header, body } | TreeRoot::Find { header, body } => {
                self.bind_header(header)?;
                body
            }
        };
        self.expression(body).map(drop)
    }

    /// A truth has the size 1.
    fn expression(&mut self, expression: &Expression) -> Option<Size> {
        if expression.is_value() {
            return self.term(expression.steps());
        }
        for formula in expression.formulas() {
            match *formula {
                LogicFormula::IsPrime(term) => {
                    let size = self.term(expression.term(term))?;
                    self.note_test(size);
                }
                LogicFormula::Compare { left, right, .. } => {
                    self.term(expression.term(left))?;
                    self.term(expression.term(right))?;
                }
                LogicFormula::IsPower(term) => {
                    self.term(split_last_operand(expression.term(term)).0)?;
                }
                LogicFormula::IsSquare(term) | LogicFormula::Form(term) => {
                    self.term(expression.term(term))?;
                }
                LogicFormula::Not(_)
                | LogicFormula::And(..)
                | LogicFormula::Or(..)
                | LogicFormula::Equivalent(..) => {}
            }
        }
        Some(Size::ONE)
    }

    fn note_test(&mut self, size: Size) {
        self.tested_bits = self.tested_bits.max(size.bits());
    }

    fn term(&mut self, steps: &[PostfixStep]) -> Option<Size> {
        self.steps_left = self.steps_left.checked_sub(steps.len())?;
        let mut stack: Vec<Size> = Vec::new();
        for step in steps {
            let operands = stack.split_off(stack.len().checked_sub(step.operands())?);
            stack.push(match step {
                PostfixStep::Integer(value) => Size::Value(*value),
                PostfixStep::Number(number) => Size::of_literal(number),
                PostfixStep::Constant(_) => Size::Value(3),
                PostfixStep::Variable(slot) => *self.variables.get(slot.0 as usize)?,
                PostfixStep::Negate => operands[0],
                PostfixStep::Binary(operator) => Size::of_operation(*operator, operands[0], operands[1]),
                PostfixStep::Call(Function::NextPrime | Function::PreviousPrime) => {
                    self.note_test(operands[0]);
                    operands[0]
                }
                PostfixStep::Call(function) => Size::of_call(*function, &operands),
                PostfixStep::Form(form) => {
                    let in_scope = self.variables.len();
                    let size = self.form(form)?;
                    self.variables.truncate(in_scope);
                    size
                }
            });
        }
        stack.pop()
    }

    /// Leaves the variables that the form binds in scope.
    fn form(&mut self, form: &Form) -> Option<Size> {
        match form {
            Form::Let { value, body } => {
                let size = self.expression(value)?;
                self.variables.push(size);
                self.expression(body)
            }
            Form::Apply { captured, arguments, body } => {
                let arguments = self.each(arguments)?;
                let hidden = self.variables.split_off(self.variables.len().min(*captured as usize));
                let in_scope = self.variables.len();
                self.variables.extend(arguments);
                let size = self.expression(body)?;
                self.variables.truncate(in_scope);
                self.variables.extend(hidden);
                Some(size)
            }
            Form::If { condition, then, otherwise } => {
                self.expression(condition)?;
                Some(self.expression(then)?.max(self.expression(otherwise)?))
            }
            Form::Reduce { reducer, header, body } => self.reduce(*reducer, header, body),
            Form::Iterate { result, start, condition, next } => {
                let start = self.expression(start)?;
                let size = self.bind_changing(&[start], std::slice::from_ref(next), Size::WORD)?;
                self.expression(condition)?;
                Some(if *result == IterationResult::Last { size } else { Size::WORD })
            }
            Form::Remainder { dividend, divisor } => {
                self.expression(dividend)?;
                self.expression(divisor)
            }
            Form::Limit(_) | Form::Hypergeometric { .. } => Some(Size::WORD),
        }
    }

    fn each<'e>(&mut self, expressions: impl IntoIterator<Item = &'e Expression>) -> Option<Vec<Size>> {
        expressions.into_iter().map(|expression| self.expression(expression)).collect()
    }

    fn reduce(&mut self, reducer: Reducer, header: &Header, body: &Expression) -> Option<Size> {
        let first_slot = self.variables.len();
        let points = self.bind_header(header)?;
        let term = self.expression(body)?;
        Some(match reducer {
            Reducer::Sum => term.times(points),
            Reducer::Product => term.power(points),
            Reducer::Count | Reducer::CountDistinct => points,
            Reducer::First => *self.variables.get(first_slot)?,
            Reducer::Min | Reducer::Max | Reducer::Last | Reducer::Exists | Reducer::All => term,
        })
    }

    /// Binds the variables of a header. Returns the number of its points.
    fn bind_header(&mut self, header: &Header) -> Option<Size> {
        let starts = self.each(header.recurrence.iter().flat_map(|recurrence| &recurrence.starts))?;
        let mut points = Size::ONE;
        for variable in &header.variables {
            self.each(&variable.guard)?;
            let parts = self.each(variable.values.parts())?;
            let largest = parts.iter().copied().max()?;
            let (size, count) = match variable.values {
                Values::Range { .. } | Values::Divisors(_) => (largest, largest),
                Values::Open { .. } => (largest.max(Size::WORD), Size::WORD),
                Values::PrimeFactors(_) => (largest, Size::Value(largest.bits())),
                Values::Digits { .. } => (*parts.last()?, Size::Value(largest.bits())),
                Values::List(_) => (largest, Size::Value(parts.len() as u64)),
            };
            self.variables.push(size);
            points = points.times(count);
        }
        self.each(&header.filter)?;
        if let Some(recurrence) = &header.recurrence {
            self.bind_changing(&starts, &recurrence.nexts, points)?;
        }
        Some(points)
    }

    /// Binds variables that begin at `starts`, and take the values `nexts` up to `turns` times. Returns their common size
    /// after that, which is extrapolated from one turn.
    fn bind_changing(&mut self, starts: &[Size], nexts: &[Expression], turns: Size) -> Option<Size> {
        let first_slot = self.variables.len();
        let before = starts.iter().map(|start| start.bits()).fold(TRIAL_BITS, u64::max);
        self.variables.resize(first_slot + starts.len(), Size::Bits(before));
        let after = self.each(nexts)?.into_iter().max()?;
        let growth = after.bits().saturating_sub(before);
        let size = if growth < before / 2 {
            Size::Bits(before.saturating_add(growth.saturating_mul(turns.value())))
        } else {
            Size::UNBOUNDED
        };
        self.variables[first_slot..].fill(size);
        self.each(nexts)?;
        Some(size)
    }
}
