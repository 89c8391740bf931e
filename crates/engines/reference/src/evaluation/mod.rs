//! Walks the syntax tree: the steps of a term, the formulas of a condition, and the forms without a loop.

mod loops;
mod remainder;
mod statement;

use analysis::Interval;
use expression::{
    Comparison, Expression, Form, Function, LogicFormula, NamedConstant, PostfixStep, split_last_operand,
};
use rug::Integer;

pub use self::{loops::VariableValues, statement::Answer};
use crate::{
    enclosures::enclose,
    functions,
    operators::{self, exact_root},
    primes,
    value::Value,
    work::{Limits, PrimeClaims, Result, Stop, Work, require},
};

/// Evaluates expressions that share their variables and their budget of work. A [`Stop`] leaves the variables in no
/// defined state.
pub struct Evaluation<'c> {
    work: Work<'c>,
    /// By slot. A variable without a value stops only an expression that reads it.
    variables: Vec<Result<Value>>,
    /// The number of loops around the current step.
    loops: usize,
    trace: Trace,
    /// Present while the work of a statement is estimated.
    estimate: Option<loops::Estimate>,
}

/// What an evaluation has met outside its loops, in order. A worker's checksum of a point covers the same.
#[derive(Debug, Clone, Default)]
pub struct Trace {
    pub events: Vec<Traced>,
    /// Whether a probable prime or a skipped point took part, even within a loop. Another evaluator may then take another way
    /// to the same result.
    pub is_approximate: bool,
    /// Whether an enclosure took part, likewise. Another evaluator may then leave a comparison open.
    pub has_enclosure: bool,
}

#[derive(Debug, Clone)]
pub enum Traced {
    /// A side of a comparison, or an argument of `is_prime`, `is_square` or `is_power`.
    Side(Value),
    /// The result of one of these three.
    Decision(bool),
    /// A comparison has ended. This many events have followed its left side, and the last of them is its right side.
    Compared {
        right_events: usize,
        truth: bool,
        /// The address of the steps of each side, which identifies it within its expression.
        terms: [usize; 2],
    },
    /// A function has given an integer.
    Call(Function, Integer),
    /// A loop has ended after this many points, filtered or not, or after this many steps.
    Turns(u64),
}

impl<'c> Evaluation<'c> {
    pub fn new(limits: Limits<'c>) -> Self {
        Self {
            work: Work { claims: None, limits, spent_units: 0, has_enclosed: false },
            variables: Vec::new(),
            loops: 0,
            trace: Trace::default(),
            estimate: None,
        }
    }

    #[must_use]
    pub fn with_claims(mut self, claims: &'c dyn PrimeClaims) -> Self {
        self.work.claims = Some(claims);
        self
    }

    /// Replaces the variables, and begins a new trace. The budget stays as it is.
    pub fn restart(&mut self, variables: impl IntoIterator<Item = Result<Value>>) {
        self.variables.clear();
        self.variables.extend(variables);
        self.loops = 0;
        self.trace = Trace::default();
    }

    /// Gives the next slot a value.
    pub fn bind(&mut self, value: Result<Value>) {
        self.variables.push(value);
    }

    pub fn trace(&mut self) -> &mut Trace {
        &mut self.trace
    }

    pub fn spent_units(&self) -> u64 {
        self.work.spent_units
    }

    /// Evaluates a number, or a condition as 1 or 0.
    ///
    /// # Errors
    /// If the expression is undefined, or the reference gives up.
    pub fn value(&mut self, expression: &Expression) -> Result<Value> {
        if expression.is_value() {
            self.term(expression.steps())
        } else {
            self.truth(expression).map(Value::of)
        }
    }

    /// Evaluates a condition.
    ///
    /// # Errors
    /// As for [`Evaluation::value`].
    pub fn truth(&mut self, expression: &Expression) -> Result<bool> {
        self.formula(expression, expression.formulas().len().checked_sub(1).ok_or(Stop::Unsettled)?)
    }

    /// Returns `sum + term`.
    ///
    /// # Errors
    /// If the reference gives up.
    pub fn add(&mut self, sum: Value, term: &Value) -> Result<Value> {
        operators::binary(&mut self.work, expression::BinaryOperator::Add, sum, term)
    }

    fn term(&mut self, steps: &[PostfixStep]) -> Result<Value> {
        let mut stack = Vec::new();
        for step in steps {
            self.step(step, &mut stack)?;
        }
        Ok(pop(&mut stack))
    }

    /// Replaces the operands of `step` on the stack with its result.
    fn step(&mut self, step: &PostfixStep, stack: &mut Vec<Value>) -> Result<()> {
        let work = &mut self.work;
        let value = match step {
            PostfixStep::Integer(integer) => Value::of(*integer),
            PostfixStep::Number(number) => operators::literal(work, number)?,
            PostfixStep::Constant(NamedConstant::ImaginaryUnit) => {
                enclose(work, &[], |builder, _| Ok(builder.constant(NamedConstant::ImaginaryUnit)))?
            }
            PostfixStep::Constant(constant) => {
                Interval::of_constant(work.limits.precision_bits, *constant).into()
            }
            PostfixStep::Variable(slot) => self.variables[slot.0 as usize].clone()?,
            PostfixStep::Negate => pop(stack).negated(),
            PostfixStep::Binary(operator) => {
                let right = pop(stack);
                operators::binary(work, *operator, pop(stack), &right)?
            }
            PostfixStep::Call(function) => {
                let arguments = stack.split_off(stack.len() - function.arity());
                let value = functions::call(work, *function, &arguments)?;
                if let Value::Integer(integer) = &value {
                    self.record(|| Traced::Call(*function, integer.clone()));
                }
                value
            }
            PostfixStep::Form(form) => self.form(form)?,
        };
        self.trace.has_enclosure |= !value.is_exact() || std::mem::take(&mut self.work.has_enclosed);
        self.work.step(value.bits())?;
        stack.push(value);
        Ok(())
    }

    fn form(&mut self, form: &Form) -> Result<Value> {
        match form {
            Form::Let { value, body } => {
                let value = self.value(value)?;
                self.with(vec![value], |evaluation| evaluation.value(body))
            }
            Form::Apply { captured, arguments, body } => {
                let arguments = self.values(arguments)?;
                let hidden = self.variables.split_off(*captured as usize);
                self.work.charge(hidden.len() as u64)?;
                let result = self.with(arguments, |evaluation| evaluation.value(body));
                self.variables.extend(hidden);
                result
            }
            Form::If { condition, then, otherwise } => {
                let branch = if self.truth(condition)? { then } else { otherwise };
                self.value(branch)
            }
            Form::Reduce { reducer, header, body } => {
                self.in_loop(|evaluation, turns| evaluation.reduce(*reducer, header, body, turns))
            }
            Form::Iterate { result, start, condition, next } => {
                self.in_loop(|evaluation, turns| evaluation.iterate(*result, [start, condition, next], turns))
            }
            Form::Remainder { dividend, divisor } => self.remainder(dividend, divisor),
            Form::Hypergeometric { upper, lower, argument } => {
                let operands = self.values(upper.iter().chain(lower).chain([argument]))?;
                functions::hypergeometric(&mut self.work, upper.len(), &operands)
            }
            Form::Limit(_) => Err(Stop::Limit),
        }
    }

    fn values<'e>(&mut self, expressions: impl IntoIterator<Item = &'e Expression>) -> Result<Vec<Value>> {
        expressions.into_iter().map(|expression| self.value(expression)).collect()
    }

    /// Runs `body` with further variables.
    fn with<T>(&mut self, values: Vec<Value>, body: impl FnOnce(&mut Self) -> T) -> T {
        let count = self.variables.len();
        self.variables.extend(values.into_iter().map(Ok));
        let result = body(self);
        self.variables.truncate(count);
        result
    }

    /// Runs a loop, which counts its turns.
    fn in_loop<T>(&mut self, run: impl FnOnce(&mut Self, &mut u64) -> T) -> T {
        let mut turns = 0;
        self.loops += 1;
        let result = run(self, &mut turns);
        self.loops -= 1;
        self.record(|| Traced::Turns(turns));
        result
    }

    fn record(&mut self, event: impl FnOnce() -> Traced) {
        if self.loops == 0 {
            self.trace.events.push(event());
        }
    }

    /// A chain such as `a or b or c` may be too long for recursion, so a loop follows the left operands.
    fn formula(&mut self, expression: &Expression, root: usize) -> Result<bool> {
        use LogicFormula as L;
        let mut connectives = Vec::new();
        let mut formula = expression.formulas()[root];
        let mut truth = loop {
            match formula {
                L::Not(left) | L::And(left, _) | L::Or(left, _) | L::Equivalent(left, _) => {
                    connectives.push(formula);
                    formula = expression.formulas()[left as usize];
                }
                L::Compare { operator, left, right } => {
                    break self.compare(operator, expression.term(left), expression.term(right))?;
                }
                L::IsPrime(term) => break self.is_prime(expression.term(term))?,
                L::IsSquare(term) => break self.is_power(expression.term(term), None)?,
                L::IsPower(term) => {
                    let (number, degree) = split_last_operand(expression.term(term));
                    break self.is_power(number, Some(degree))?;
                }
                L::Form(term) => break *self.term(expression.term(term))?.integer()? == 1,
            }
        };
        while let Some(connective) = connectives.pop() {
            self.work.step(0)?;
            truth = match connective {
                L::And(_, right) => truth && self.formula(expression, right as usize)?,
                L::Or(_, right) => truth || self.formula(expression, right as usize)?,
                L::Equivalent(_, right) => truth == self.formula(expression, right as usize)?,
                _ => !truth,
            };
        }
        Ok(truth)
    }

    fn side(&mut self, steps: &[PostfixStep]) -> Result<Value> {
        let side = self.term(steps)?;
        self.record(|| Traced::Side(side.clone()));
        Ok(side)
    }

    fn decision(&mut self, truth: bool) -> bool {
        self.record(|| Traced::Decision(truth));
        truth
    }

    fn compare(&mut self, operator: Comparison, left: &[PostfixStep], right: &[PostfixStep]) -> Result<bool> {
        let terms = [left, right].map(|steps| steps.as_ptr().addr());
        let left = self.side(left)?;
        let left_end = self.trace.events.len();
        let right = self.side(right)?;
        let right_events = self.trace.events.len() - left_end;
        let truth = match (left.order(&right), operator) {
            (Ok(order), _) => operator.accepts(order),
            (Err(_), Comparison::Equal) if left.differs_from(&right) => false,
            (Err(_), Comparison::NotEqual) if left.differs_from(&right) => true,
            (Err(stop), _) => return Err(stop),
        };
        self.record(|| Traced::Compared { right_events, truth, terms });
        Ok(truth)
    }

    fn is_prime(&mut self, number: &[PostfixStep]) -> Result<bool> {
        let number = self.side(number)?;
        let number = number.integer()?;
        let is_prime = primes::is_prime(&mut self.work, number)?;
        self.trace.is_approximate |= is_prime && number.significant_bits() > u64::BITS;
        Ok(self.decision(is_prime))
    }

    /// Without a degree, this is `is_square`.
    fn is_power(&mut self, number: &[PostfixStep], degree: Option<&[PostfixStep]>) -> Result<bool> {
        let number = self.side(number)?.exact()?;
        let degree = degree.map_or_else(|| Ok(Integer::from(2).into()), |degree| self.side(degree))?;
        require(*degree.integer()? > 0)?;
        let root = exact_root(&mut self.work, &number, degree.integer()?)?;
        Ok(self.decision(root.is_some()))
    }
}

fn pop(stack: &mut Vec<Value>) -> Value {
    stack.pop().expect("the parser gives each step its operands")
}
