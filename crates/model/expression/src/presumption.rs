//! Decides from its form what a statement means if it is neither proven nor disproven.
//!
//! An answer such as `agrees to 100 digits` does not say which comparison has stayed open, or whether the statement asserts or
//! denies it. The answer speaks for the statement only if every part that can stay open is an equation or an `is_prime`, under
//! nothing but `and`, `for` and `all`. Where this module cannot tell that a part is always decided, it assumes that it is not.
//!
//! The conditions within a term need no check. If one of them stays open, the statement is refused.

use crate::{
    BinaryOperator, Comparison, Dialect, Expression, Form, Function, Header, IterationResult, LogicFormula,
    PostfixStep, Reducer, Slot, StatementTree, TreeRoot, Values, function::Gives, split_last_operand,
};

/// The primality of an integer up to this size is always decided.
const PROVEN_PRIME_MAX: u128 = 1 << 81;
/// The analysis gives up after this many steps, because it enters a function once for each call.
const STEPS_MAX: usize = 200_000;

/// The parts of a statement that can stay open, if it asserts them all.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AssertedParts {
    /// The widest side of an equation.
    equations: Option<KnownNumber>,
    /// Whether there is an `is_prime` of a number that may be too long for a proof.
    pub has_prime: bool,
    /// Whether they stand under a `for` or an `all`.
    pub has_range: bool,
}

impl AssertedParts {
    /// Returns `None` if another part of the statement can stay open, if it is a number or a `find`, or if it is invalid.
    #[must_use]
    pub fn of(text: &str, dialect: Dialect) -> Option<Self> {
        let StatementTree { constants, root } = StatementTree::parse(text, dialect).ok()?;
        let mut walk = FormWalk { slots: Vec::new(), steps_left: STEPS_MAX };
        for constant in &constants {
            let number = walk.number(constant.steps())?;
            walk.slots.push(number);
        }
        match &root {
            TreeRoot::Expression(expression) => walk.statement(expression),
            TreeRoot::For { header, body } => walk.universal(header, body),
            TreeRoot::Find { .. } => None,
        }
    }

    /// Returns whether there is an equation whose sides may be other than integers.
    #[must_use]
    pub fn has_equation(self) -> bool {
        self.equations > Some(ANY_INTEGER)
    }

    fn can_stay_open(self) -> bool {
        self.equations == Some(KnownNumber::Any) || self.has_prime
    }

    fn and(self, other: Self) -> Self {
        Self {
            equations: self.equations.max(other.equations),
            has_prime: self.has_prime || other.has_prime,
            has_range: self.has_range || other.has_range,
        }
    }
}

/// What is known of a number. Each variant includes the earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum KnownNumber {
    /// An integer of at most this absolute value. [`u128::MAX`] stands for any size.
    Integer(u128),
    Fraction,
    /// Any number, which may be known only as an interval.
    Any,
}

const ANY_INTEGER: KnownNumber = KnownNumber::Integer(u128::MAX);

struct FormWalk {
    slots: Vec<KnownNumber>,
    steps_left: usize,
}

impl FormWalk {
    /// Returns `None` if a part that is not asserted can stay open.
    fn statement(&mut self, expression: &Expression) -> Option<AssertedParts> {
        let mut found: Vec<AssertedParts> = Vec::new();
        for formula in expression.formulas() {
            let operand = |index: &u32| found[*index as usize];
            let parts = match formula {
                LogicFormula::Compare { operator, left, right } => {
                    let widest =
                        self.number(expression.term(*left))?.max(self.number(expression.term(*right))?);
                    let parts = AssertedParts { equations: Some(widest), ..AssertedParts::default() };
                    if *operator == Comparison::Equal { parts } else { decided(parts)? }
                }
                LogicFormula::IsPrime(term) => {
                    let has_prime =
                        self.number(expression.term(*term))? > KnownNumber::Integer(PROVEN_PRIME_MAX);
                    AssertedParts { has_prime, ..AssertedParts::default() }
                }
                LogicFormula::IsSquare(_) | LogicFormula::IsPower(_) => AssertedParts::default(),
                LogicFormula::Form(term) => match expression.term(*term) {
                    [PostfixStep::Form(form)] => self.boolean_form(form)?,
                    _ => return None,
                },
                LogicFormula::And(left, right) => operand(left).and(operand(right)),
                LogicFormula::Not(inner) => decided(operand(inner))?,
                LogicFormula::Or(left, right) | LogicFormula::Equivalent(left, right) => {
                    decided(operand(left).and(operand(right)))?
                }
            };
            found.push(parts);
        }
        found.pop()
    }

    fn boolean_form(&mut self, form: &Form) -> Option<AssertedParts> {
        match form {
            Form::Let { .. } | Form::Apply { .. } => self.within(form, Self::statement),
            Form::If { then, otherwise, .. } => Some(self.statement(then)?.and(self.statement(otherwise)?)),
            Form::Reduce { reducer: Reducer::All, header, body } => self.universal(header, body),
            Form::Reduce { header, body, .. } => decided(self.universal(header, body)?),
            _ => None,
        }
    }

    /// Examines a `for` or an `all`. A filter that stays open is not asserted.
    fn universal(&mut self, header: &Header, body: &Expression) -> Option<AssertedParts> {
        let outer = self.slots.len();
        let parts = self.bind(header).and_then(|()| self.statement(body));
        self.slots.truncate(outer);
        parts.map(|parts| AssertedParts { has_range: parts.has_equation() || parts.has_prime, ..parts })
    }

    /// Adds the variables of a header. Returns `None` if a filter can stay open.
    fn bind(&mut self, header: &Header) -> Option<()> {
        for variable in &header.variables {
            if let Some(guard) = &variable.guard {
                decided(self.statement(guard)?)?;
            }
            let mut widest = KnownNumber::Integer(0);
            for part in variable.values.parts() {
                widest = widest.max(self.number(part.steps())?);
            }
            self.slots.push(match variable.values {
                Values::List(_) => widest,
                Values::Open { .. } => ANY_INTEGER,
                _ => widest.min(ANY_INTEGER),
            });
        }
        if let Some(filter) = &header.filter {
            decided(self.statement(filter)?)?;
        }
        let carried = header.recurrence.iter().flat_map(|recurrence| &recurrence.starts);
        self.slots.extend(carried.map(|_| KnownNumber::Any));
        Some(())
    }

    /// Examines the body of a `let` or of a call.
    fn within<T>(&mut self, form: &Form, examine: fn(&mut Self, &Expression) -> Option<T>) -> Option<T> {
        let (seen, values, body) = match form {
            Form::Let { value, body } => (self.slots.len(), std::slice::from_ref(value), body),
            Form::Apply { captured, arguments, body } => (*captured as usize, &arguments[..], &**body),
            _ => return None,
        };
        let mut inner = self.slots.get(..seen)?.to_vec();
        for value in values {
            inner.push(self.number(value.steps())?);
        }
        let outer = std::mem::replace(&mut self.slots, inner);
        let found = examine(self, body);
        self.slots = outer;
        found
    }

    /// Returns `None` if the analysis gives up.
    fn number(&mut self, steps: &[PostfixStep]) -> Option<KnownNumber> {
        self.steps_left = self.steps_left.checked_sub(steps.len())?;
        let mut stack: Vec<KnownNumber> = Vec::new();
        for (index, step) in steps.iter().enumerate() {
            let operands = stack.len().checked_sub(step.operands())?;
            let number = match (step, &stack[operands..]) {
                (PostfixStep::Integer(value), _) => KnownNumber::Integer((*value).into()),
                (PostfixStep::Number(number), _) if number.exponent >= 0 => {
                    KnownNumber::Integer(number.to_integer().map_or(u128::MAX, i128::unsigned_abs))
                }
                (PostfixStep::Number(_), _) => KnownNumber::Fraction,
                (PostfixStep::Variable(Slot(slot)), _) => *self.slots.get(*slot as usize)?,
                (PostfixStep::Negate, [operand]) => *operand,
                (PostfixStep::Binary(BinaryOperator::Power), [base, exponent]) => {
                    of_power(*base, *exponent, split_last_operand(&steps[..index]).1)
                }
                (PostfixStep::Binary(operator), [left, right]) => of_binary(*operator, *left, *right),
                (PostfixStep::Call(function), arguments) => of_call(*function, arguments),
                (PostfixStep::Form(form), _) => self.numeric_form(form),
                _ => KnownNumber::Any,
            };
            stack.truncate(operands);
            stack.push(number);
        }
        stack.pop()
    }

    fn numeric_form(&mut self, form: &Form) -> KnownNumber {
        let number = match form {
            Form::Let { .. } | Form::Apply { .. } => {
                self.within(form, |walk, body| walk.number(body.steps()))
            }
            Form::Remainder { dividend, divisor } => {
                let operands = self.number(dividend.steps()).zip(self.number(divisor.steps()));
                operands.map(|(dividend, divisor)| of_binary(BinaryOperator::Modulo, dividend, divisor))
            }
            Form::Reduce { reducer: Reducer::Count | Reducer::CountDistinct, .. }
            | Form::Iterate { result: IterationResult::Steps, .. } => Some(ANY_INTEGER),
            _ => None,
        };
        number.unwrap_or(KnownNumber::Any)
    }
}

/// For parts that are not asserted. Returns `None` if one can stay open.
fn decided(parts: AssertedParts) -> Option<AssertedParts> {
    (!parts.can_stay_open()).then(AssertedParts::default)
}

fn of_binary(operator: BinaryOperator, left: KnownNumber, right: KnownNumber) -> KnownNumber {
    use BinaryOperator as B;
    use KnownNumber::Integer;
    match (operator, left, right) {
        (B::Add | B::Subtract, Integer(left), Integer(right)) => Integer(left.saturating_add(right)),
        (B::Multiply, Integer(left), Integer(right)) => Integer(left.saturating_mul(right)),
        (B::Modulo, Integer(_), Integer(_)) => right,
        (B::FloorDivide, Integer(_), Integer(_)) => left,
        (B::FloorDivide, ..) => ANY_INTEGER,
        _ => left.max(right).max(KnownNumber::Fraction),
    }
}

fn of_power(base: KnownNumber, exponent: KnownNumber, exponent_steps: &[PostfixStep]) -> KnownNumber {
    match (base, exponent, exponent_steps) {
        (KnownNumber::Integer(base), _, [PostfixStep::Integer(exponent)]) => {
            KnownNumber::Integer(base.max(1).saturating_pow(u32::try_from(*exponent).unwrap_or(u32::MAX)))
        }
        // An exponent that is no literal may be negative. A high power of a fraction may be only enclosed.
        (KnownNumber::Integer(_), KnownNumber::Integer(_), _)
        | (KnownNumber::Fraction, _, [PostfixStep::Integer(..=1000)]) => KnownNumber::Fraction,
        _ => KnownNumber::Any,
    }
}

fn of_call(function: Function, arguments: &[KnownNumber]) -> KnownNumber {
    let widest = arguments.iter().copied().max().unwrap_or(KnownNumber::Any);
    match function {
        Function::Floor | Function::Ceil | Function::Round => ANY_INTEGER,
        Function::Abs | Function::Min | Function::Max | Function::Gcd | Function::Isqrt => widest,
        Function::Binomial if widest > ANY_INTEGER => KnownNumber::Any,
        _ if function.is_irrational() => KnownNumber::Any,
        _ if function.row().gives == Gives::Fraction => KnownNumber::Fraction,
        _ => widest.max(ANY_INTEGER),
    }
}
