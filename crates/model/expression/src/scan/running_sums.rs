//! Finds the running sums of a scan, and replaces each with a variable.
//!
//! A *running sum* is a `sum` or a `count` of one variable, from a constant to `n + d`. Here d is a constant, and n is the
//! last or the first variable of the scan, which must run over a range. The filter and the term may use the constants of
//! the scan and its variables before n, but nothing that changes with n. From one value of n to the next, such a sum
//! gains one term.
//!
//! The rule sees through `let` and through calls of functions. It writes such calls out, since the same function may
//! stand for several sums, as in `M(n) - M(n - 1)`.

use std::sync::Arc;

use super::{
    Goal, Passes, Scan,
    integral::{NumberSet, SlotSets},
    literal,
    scopes::body_scope,
};
use crate::{
    BinaryOperator, Expression, Feature, Form, Header, Limit, PostfixStep, RangeVariable, Recurrence,
    Reducer, Slot, Values,
    folding::{fold, fold_constants},
};

/// The most running sums of a scan. Further sums stay as they are written.
const SUMS_MAX: usize = 16;
/// The most steps of the filter and the body together, with their calls written out.
const STEPS_MAX: usize = 4096;

/// The running sums of a scan. They take the slots after its variables, in its filter and in its body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningSums {
    /// The index of n among the variables of the scan.
    pub variable: usize,
    /// Never empty.
    pub sums: Vec<RunningSum>,
    /// Whether outcomes pass sums of the first variable on. Otherwise each task adds up the terms that its points read.
    pub is_carried: bool,
    written: Box<WrittenParts>,
}

/// The filter and the body of a scan as the text has them.
#[derive(Debug, Clone, PartialEq, Eq)]
struct WrittenParts {
    filter: Option<Expression>,
    body: Expression,
}

/// `sum(k in first..=n + offset if FILTER: TERM)`, or such a `count`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningSum {
    pub first: i64,
    pub offset: i64,
    /// Has the filter and the term. Its variables are those of the whole scan before n, and then k. It has no sides.
    pub terms: Scan,
}

impl RunningSums {
    /// Returns whether all terms are integers by their form.
    #[must_use]
    pub fn has_integer_terms(&self) -> bool {
        self.sums.iter().all(|sum| !sum.terms.has_fractions)
    }

    /// Returns the least n at which a sum has a term.
    #[must_use]
    pub fn start(&self) -> i128 {
        self.sums.iter().map(|sum| i128::from(sum.first) - i128::from(sum.offset)).min().unwrap_or(0)
    }
}

impl Scan {
    /// Returns the scan with its running sums replaced, if it has any.
    pub(crate) fn with_running_sums(self) -> Self {
        if self.header.recurrence.is_some() || self.body.written_out(&self.header.filter, STEPS_MAX).is_none()
        {
            return self;
        }
        let last = self.header.variables.len() - 1;
        [last, 0].into_iter().find_map(|variable| self.rewritten(variable)).unwrap_or(self)
    }

    /// Returns whether it has running sums of the kind that a card adds up: carried sums of integers, of its only variable.
    #[must_use]
    pub fn has_kernel_sums(&self) -> bool {
        self.dialect.has_feature(Feature::KERNEL_SUMS)
            && self.header.variables.len() == 1
            && self.passes() == Passes::RunningSums
    }

    /// Returns the scan whose outcomes carry no running sum.
    #[must_use]
    pub fn with_uncarried_sums(mut self) -> Self {
        if let Some(running) = &mut self.running {
            running.is_carried = false;
        }
        self
    }

    /// Returns the scan in which each point adds up its own sums, as the text says.
    #[must_use]
    pub fn with_plain_sums(mut self) -> Self {
        if let Some(running) = self.running.take() {
            self.header.filter = running.written.filter;
            self.body = running.written.body;
        }
        self
    }

    /// Returns the scan that reads `1 // S` in place of each running sum S. If all sums are given as 0, it is undefined
    /// at the points that read one, and equals this scan at all others.
    #[must_use]
    pub fn dividing_by_sums(&self) -> Option<Self> {
        let running = self.running.as_ref()?;
        let first = body_scope(&self.header, self.constants.len());
        let scope = first + running.sums.len();
        let binding = |slot| Binding { slot: Some(slot), value: None };
        let environment = Environment { bindings: (0..scope).map(binding).collect(), scope };
        let mut rewriter = Rewriter { divisors: (first, scope), ..Rewriter::copier(self, running.variable) };
        let filter = rewriter.all(&self.header.filter, &environment)?.pop();
        let body = rewriter.expression(&self.body, &environment)?;
        Some(Self { header: Header { filter, ..self.header.clone() }, body, ..self.clone() })
    }

    /// Returns a filter of the scan as it would be without running sums, or `None` if it reads one. It then sees `scope`
    /// variables.
    pub(super) fn without_running_sums(&self, filter: &Expression, scope: usize) -> Option<Expression> {
        let Some(running) = &self.running else { return Some(filter.clone()) };
        let binding = |slot| Binding { slot: (slot < scope).then_some(slot), value: None };
        let environment =
            Environment { bindings: (0..scope + running.sums.len()).map(binding).collect(), scope };
        Rewriter::copier(self, running.variable).expression(filter, &environment)
    }

    fn rewritten(&self, variable: usize) -> Option<Self> {
        if !matches!(self.header.variables[variable].values, Values::Range { .. } | Values::Open { .. }) {
            return None;
        }
        let mut rewriter = Rewriter { sums: Some(Vec::new()), ..Rewriter::copier(self, variable) };
        // The first round counts the sums, since inner variables take the slots after theirs.
        rewriter.filter_and_body(0)?;
        let count = rewriter.sums.replace(Vec::new())?.len();
        let (filter, body) = rewriter.filter_and_body(count).filter(|_| count > 0)?;
        let written = Box::new(WrittenParts { filter: self.header.filter.clone(), body: self.body.clone() });
        let running = RunningSums { variable, sums: rewriter.sums?, is_carried: true, written };
        let header = Header { filter, ..self.header.clone() };
        Some(Self { header, body, running: Some(running), ..self.clone() })
    }
}

/// `slope * n + offset`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Linear {
    slope: i128,
    offset: i128,
}

/// What is known of a variable of the text.
#[derive(Debug, Clone, Copy)]
struct Binding {
    /// Its slot in the rewritten expression. `None` if that cannot see it.
    slot: Option<usize>,
    value: Option<Linear>,
}

/// The variables that an expression of the text sees.
#[derive(Debug, Clone)]
struct Environment {
    bindings: Vec<Binding>,
    /// The number of variables that the rewritten expression sees.
    scope: usize,
}

impl Environment {
    fn with(&self, value: Option<Linear>) -> Self {
        let mut bindings = self.bindings.clone();
        bindings.push(Binding { slot: Some(self.scope), value });
        Self { bindings, scope: self.scope + 1 }
    }

    fn with_unknown(&self, count: usize) -> Self {
        (0..count).fold(self.clone(), |environment, _| environment.with(None))
    }

    fn linear(&self, expression: &Expression) -> Option<Linear> {
        let constant = |offset| Linear { slope: 0, offset };
        let mut stack: Vec<Linear> = Vec::new();
        for step in expression.steps() {
            let operands = stack.len().checked_sub(step.operands())?;
            let value = match (step, &stack[operands..]) {
                (PostfixStep::Variable(Slot(slot)), []) => self.bindings.get(*slot as usize)?.value?,
                (PostfixStep::Binary(BinaryOperator::Add), [left, right]) => Linear {
                    slope: left.slope.checked_add(right.slope)?,
                    offset: left.offset.checked_add(right.offset)?,
                },
                (PostfixStep::Binary(BinaryOperator::Subtract), [left, right]) => Linear {
                    slope: left.slope.checked_sub(right.slope)?,
                    offset: left.offset.checked_sub(right.offset)?,
                },
                (_, operands) if operands.iter().all(|operand| operand.slope == 0) => {
                    let literals = operands.iter().flat_map(|operand| literal(operand.offset).steps);
                    let steps = literals.chain([step.clone()]).collect();
                    constant(fold(&Expression { steps, formulas: Vec::new() }, &[]).ok()?)
                }
                _ => return None,
            };
            stack.truncate(operands);
            stack.push(value);
        }
        stack.pop()
    }
}

/// Copies expressions into other slots. A method returns `None` if an expression uses a variable that it cannot see.
struct Rewriter<'s> {
    scan: &'s Scan,
    variable: usize,
    /// `None` within the term of a running sum, and within the body of a limit.
    sums: Option<Vec<RunningSum>>,
    /// The first and the end of the slots that become divisors of 1.
    divisors: (usize, usize),
}

impl<'s> Rewriter<'s> {
    fn copier(scan: &'s Scan, variable: usize) -> Self {
        Self { scan, variable, sums: None, divisors: (0, 0) }
    }

    fn running_slot(&self) -> usize {
        self.scan.constants.len() + self.variable
    }

    fn filter_and_body(&mut self, sums: usize) -> Option<(Option<Expression>, Expression)> {
        let scan = self.scan;
        let known = fold_constants(&scan.constants);
        let scope = body_scope(&scan.header, known.len());
        let binding = |slot: usize| {
            let value = match known.get(slot) {
                Some(folded) => folded.ok().map(|offset| Linear { slope: 0, offset }),
                None => (slot == self.running_slot()).then_some(Linear { slope: 1, offset: 0 }),
            };
            Binding { slot: Some(slot), value }
        };
        let environment = Environment { bindings: (0..scope).map(binding).collect(), scope: scope + sums };
        let filter = self.all(&scan.header.filter, &environment)?.pop();
        Some((filter, self.expression(&scan.body, &environment)?))
    }

    fn all<'e>(
        &mut self,
        expressions: impl IntoIterator<Item = &'e Expression>,
        environment: &Environment,
    ) -> Option<Vec<Expression>> {
        expressions.into_iter().map(|expression| self.expression(expression, environment)).collect()
    }

    /// Each step becomes one step, so the formulas stay valid.
    fn expression(&mut self, expression: &Expression, environment: &Environment) -> Option<Expression> {
        let steps = expression.steps().iter().map(|step| match step {
            PostfixStep::Variable(Slot(slot)) => match *environment.bindings.get(*slot as usize)? {
                Binding { slot: Some(slot), .. } if (self.divisors.0..self.divisors.1).contains(&slot) => {
                    reciprocal(slot, environment.scope)
                }
                Binding { slot: Some(slot), .. } => variable(slot),
                Binding { value: Some(Linear { slope: 0, offset }), .. } => {
                    u64::try_from(offset).ok().map(PostfixStep::Integer)
                }
                Binding { .. } => None,
            },
            PostfixStep::Form(form) => match self.running_sum(form, environment) {
                Some(slot) => variable(slot),
                None => Some(PostfixStep::Form(Box::new(self.form(form, environment)?))),
            },
            _ => Some(step.clone()),
        });
        Some(Expression { steps: steps.collect::<Option<_>>()?, formulas: expression.formulas.clone() })
    }

    fn form(&mut self, form: &Form, environment: &Environment) -> Option<Form> {
        Some(match form {
            Form::Let { value, body } => Form::Let {
                value: self.expression(value, environment)?,
                body: self.expression(body, &environment.with(environment.linear(value)))?,
            },
            Form::Apply { captured, arguments, body } => {
                let bindings = environment.bindings.get(..*captured as usize)?.to_vec();
                self.written_call(arguments, body, environment, Environment { bindings, ..*environment })?
            }
            Form::If { condition, then, otherwise } => Form::If {
                condition: self.expression(condition, environment)?,
                then: self.expression(then, environment)?,
                otherwise: self.expression(otherwise, environment)?,
            },
            Form::Reduce { reducer, header, body } => Form::Reduce {
                reducer: *reducer,
                header: self.header(header, environment)?,
                body: self.expression(body, &environment.with_unknown(body_scope(header, 0)))?,
            },
            Form::Iterate { result, start, condition, next } => Form::Iterate {
                result: *result,
                start: self.expression(start, environment)?,
                condition: self.expression(condition, &environment.with(None))?,
                next: self.expression(next, &environment.with(None))?,
            },
            Form::Remainder { dividend, divisor } => Form::Remainder {
                dividend: self.expression(dividend, environment)?,
                divisor: self.expression(divisor, environment)?,
            },
            Form::Limit(limit) => Form::Limit(Limit {
                kind: limit.kind,
                name: limit.name.clone(),
                first: self.all(&limit.first, environment)?.pop(),
                end: self.all(&limit.end, environment)?.pop(),
                includes_end: limit.includes_end,
                body: Rewriter { sums: None, ..*self }.expression(&limit.body, &environment.with(None))?,
            }),
            Form::Hypergeometric { upper, lower, argument } => Form::Hypergeometric {
                upper: self.all(upper, environment)?,
                lower: self.all(lower, environment)?,
                argument: self.expression(argument, environment)?,
            },
        })
    }

    /// Returns the call of a copy of the function, which sees all variables of its caller.
    fn written_call(
        &mut self,
        arguments: &[Expression],
        body: &Expression,
        caller: &Environment,
        captured: Environment,
    ) -> Option<Form> {
        let inner = arguments.iter().fold(captured, |inner, argument| inner.with(caller.linear(argument)));
        Some(Form::Apply {
            captured: u32::try_from(caller.scope).ok()?,
            arguments: self.all(arguments, caller)?,
            body: Arc::new(self.expression(body, &inner)?),
        })
    }

    fn header(&mut self, header: &Header, outer: &Environment) -> Option<Header> {
        let mut environment = outer.clone();
        let mut variables = Vec::new();
        for variable in &header.variables {
            let guard = self.all(&variable.guard, &environment)?.pop();
            let values = self.values(&variable.values, &environment)?;
            variables.push(RangeVariable { name: variable.name.clone(), values, guard });
            environment = environment.with(None);
        }
        let filter = self.all(&header.filter, &environment)?.pop();
        let recurrence = match &header.recurrence {
            None => None,
            Some(Recurrence { starts, nexts }) => Some(Recurrence {
                starts: self.all(starts, outer)?,
                nexts: self.all(nexts, &environment.with_unknown(starts.len()))?,
            }),
        };
        Some(Header { variables, filter, recurrence })
    }

    fn values(&mut self, values: &Values, environment: &Environment) -> Option<Values> {
        let mut parts = self.all(values.parts(), environment)?.into_iter();
        Some(match values {
            Values::Range { includes_end, .. } => {
                Values::Range { first: parts.next()?, end: parts.next()?, includes_end: *includes_end }
            }
            Values::Open { .. } => Values::Open { first: parts.next()? },
            Values::Divisors(_) => Values::Divisors(parts.next()?),
            Values::PrimeFactors(_) => Values::PrimeFactors(parts.next()?),
            Values::Digits { .. } => Values::Digits { number: parts.next()?, base: parts.next()? },
            Values::List(_) => Values::List(parts.collect()),
        })
    }

    /// Returns the slot of `form` if it is a running sum.
    fn running_sum(&mut self, form: &Form, environment: &Environment) -> Option<usize> {
        self.sums.as_ref()?;
        let Form::Reduce { reducer: reducer @ (Reducer::Sum | Reducer::Count), header, body } = form else {
            return None;
        };
        let ([summed], None) = (&header.variables[..], &header.recurrence) else { return None };
        let (first, end, includes_end) = summed.values.range()?;
        let first = environment.linear(first).filter(|first| first.slope == 0)?;
        let end = environment.linear(end).filter(|end| end.slope == 1)?;
        let sum = RunningSum {
            first: first.offset.try_into().ok()?,
            offset: end.offset.checked_sub((!includes_end).into())?.try_into().ok()?,
            terms: self.terms(*reducer, header, body, environment, first.offset)?,
        };
        let sums = self.sums.as_mut()?;
        let index = sums.iter().position(|known| *known == sum).unwrap_or(sums.len());
        if index == sums.len() {
            (index < SUMS_MAX).then(|| sums.push(sum))?;
        }
        Some(body_scope(&self.scan.header, self.scan.constants.len()) + index)
    }

    fn terms(
        &self,
        reducer: Reducer,
        header: &Header,
        body: &Expression,
        environment: &Environment,
        first: i128,
    ) -> Option<Scan> {
        let scope = self.running_slot();
        let visible =
            |binding: &Binding| Binding { slot: binding.slot.filter(|slot| *slot < scope), ..*binding };
        let environment =
            Environment { bindings: environment.bindings.iter().map(visible).collect(), scope }.with(None);
        let mut copier = Rewriter { sums: None, ..*self };
        let filter = copier.all(&header.filter, &environment)?.pop();
        let body = copier.expression(body, &environment)?;

        let outer = self.scan.header.variables[..self.variable].iter().cloned();
        let mut variables: Vec<_> = outer.map(|variable| RangeVariable { guard: None, ..variable }).collect();
        let values = Values::Open { first: literal(first) };
        variables.push(RangeVariable { name: header.variables[0].name.clone(), values, guard: None });
        let header = Header { variables, filter, recurrence: None };
        let constants = self.scan.constants.clone();
        let is_sum = reducer == Reducer::Sum;
        let has_fractions = is_sum
            && SlotSets::in_dialect(&constants, self.scan.dialect.with_feature(Feature::ALTERNATING_SIGNS))
                .of_body(&header, &body)
                == NumberSet::Reals;
        let goal = if is_sum { Goal::Sum } else { Goal::Count };
        Some(Scan {
            has_fractions,
            ..Scan::new(self.scan.dialect, constants, header, Vec::new(), goal, body)
        })
    }
}

fn variable(slot: usize) -> Option<PostfixStep> {
    u32::try_from(slot).ok().map(|slot| PostfixStep::Variable(Slot(slot)))
}

/// Returns `1 // x` for the variable x in `slot`, as one step that sees `scope` variables.
fn reciprocal(slot: usize, scope: usize) -> Option<PostfixStep> {
    let term = |steps| Expression { steps, formulas: Vec::new() };
    let quotient =
        vec![PostfixStep::Integer(1), variable(slot)?, PostfixStep::Binary(BinaryOperator::FloorDivide)];
    Some(PostfixStep::Form(Box::new(Form::Let { value: term(quotient), body: term(vec![variable(scope)?]) })))
}
