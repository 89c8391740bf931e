//! Tells a user which functions of a scan come from a sieve, or why none does. No outcome depends on this.

use std::fmt;

use super::{Goal, Scan};
use crate::{
    BinaryOperator, Expression, Form, Function, Header, LogicFormula, PostfixStep, Reducer, Values,
    split_last_operand,
};

/// A longer statement, with its calls written out, is not examined.
const STEPS_MAX: usize = 1 << 16;

/// What the sieves do for a scan. Its display is a clause without a full stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sieving {
    /// The names of the sieved functions.
    Sieved(Vec<&'static str>),
    NoFunction,
    /// The function's argument does not stay near a line in the last variable.
    NotNearLine {
        function: &'static str,
        variable: String,
    },
    /// The function factors. It stands in a loop, or its argument is not linear in the last variable.
    NotLinear {
        function: &'static str,
        variable: String,
    },
    /// The function stands in a filter or a body that no routine expresses.
    Exact {
        function: &'static str,
    },
}

impl fmt::Display for Sieving {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sieved(functions) => write!(f, "sieved for `{}`", functions.join("`, `")),
            Self::Exact { function } => {
                write!(
                    f,
                    "not sieved, since `{function}` stands in a part that only exact arithmetic evaluates"
                )
            }
            Self::NoFunction => write!(f, "not sieved, since it tests no primes and does not factor"),
            Self::NotNearLine { function, variable } => write!(
                f,
                "not sieved, since the argument of `{function}` does not stay near a linear function of {variable}"
            ),
            Self::NotLinear { function, variable } => write!(
                f,
                "not sieved, since `{function}` stands in a loop, or its argument is not linear in {variable}"
            ),
        }
    }
}

impl Scan {
    #[must_use]
    pub fn sieving(&self) -> Sieving {
        let mut search = SieveSearch::default();
        search.scan(self);
        for sum in self.running.iter().flat_map(|running| &running.sums) {
            search.scan(&sum.terms);
        }
        if search.sieved.is_empty() {
            search.unsieved.unwrap_or(Sieving::NoFunction)
        } else {
            Sieving::Sieved(search.sieved)
        }
    }
}

impl Expression {
    /// Returns whether only exact arithmetic can evaluate one of its own steps, in the newest dialect.
    pub(crate) fn needs_exact_arithmetic(&self) -> bool {
        let steps = self.steps();
        let may_vary = |step: &PostfixStep| matches!(step, PostfixStep::Variable(_) | PostfixStep::Form(_));
        steps.iter().enumerate().any(|(index, step)| match step {
            PostfixStep::Call(function) => {
                let has_no_routine = *function == Function::Bernoulli
                    || (function.is_irrational() && !function.row().has_balls);
                has_no_routine && split_last_operand(&steps[..=index]).1.iter().any(may_vary)
            }
            PostfixStep::Form(form) if let Form::Reduce { reducer, .. } = &**form => {
                *reducer == Reducer::CountDistinct
            }
            _ => step.is_of_analysis(),
        })
    }
}

/// How a value moves with the last variable, by its form.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Course {
    Constant,
    /// It changes only with the turns of loops that start at constants.
    Looping,
    Linear,
    /// It is a linear value, moved by loops or to an adjacent prime.
    NearLine,
    Other,
}

impl Course {
    fn of_step(step: &PostfixStep, operands: &[Self]) -> Self {
        use BinaryOperator as B;
        let highest = operands.iter().copied().max().unwrap_or(Self::Constant);
        match step {
            _ if highest <= Self::Looping => highest,
            PostfixStep::Binary(B::Add | B::Subtract) if operands.contains(&Self::Looping) => highest.moved(),
            PostfixStep::Negate | PostfixStep::Binary(B::Add | B::Subtract) => highest,
            PostfixStep::Binary(B::Multiply) if operands.contains(&Self::Constant) => highest,
            PostfixStep::Binary(B::Divide | B::FloorDivide) if operands[1] == Self::Constant => {
                highest.moved()
            }
            PostfixStep::Call(Function::NextPrime | Function::PreviousPrime) => highest.moved(),
            _ => Self::Other,
        }
    }

    /// Returns the course of a value that starts with this one, and moves away from it in small steps.
    fn moved(self) -> Self {
        match self {
            Self::Constant | Self::Looping => Self::Looping,
            Self::Linear | Self::NearLine => Self::NearLine,
            Self::Other => Self::Other,
        }
    }
}

#[derive(Default)]
struct SieveSearch {
    /// The name of the last variable.
    variable: String,
    /// A slot beyond these is not linear.
    slots: Vec<Course>,
    is_in_loop: bool,
    /// Whether exact arithmetic evaluates the current expression.
    is_exact: bool,
    sieved: Vec<&'static str>,
    /// The reason for the first call that is not sieved.
    unsieved: Option<Sieving>,
}

impl SieveSearch {
    fn scan(&mut self, scan: &Scan) {
        let Some(last) = scan.header.variables.last() else { return };
        self.variable.clone_from(&last.name);
        self.slots = vec![Course::Constant; scan.constants.len() + scan.header.variables.len() - 1];
        let is_consecutive = matches!(last.values, Values::Range { .. } | Values::Open { .. });
        self.slots.push(if is_consecutive { Course::Linear } else { Course::Other });
        self.is_exact = false;
        if scan.gate().is_some() {
            self.note("is_prime", self.slots[self.slots.len() - 1]);
        }
        let has_real_total = scan.has_fractions && !scan.seeks_real_record() && scan.has_real_terms();
        let has_exact_body = has_real_total
            || scan.header.recurrence.is_some()
            || matches!(scan.goal, Goal::Product | Goal::Last);
        let parts =
            scan.header.filter.iter().map(|filter| (filter, false)).chain([(&scan.body, has_exact_body)]);
        for (part, is_exact) in parts {
            let Some(expressions) = part.written_out([], STEPS_MAX) else { return };
            self.is_exact |=
                is_exact || expressions.iter().any(|expression| expression.needs_exact_arithmetic());
            self.expression(part);
        }
    }

    fn note(&mut self, function: &'static str, argument: Course) {
        let variable = self.variable.clone();
        let factors =
            !["is_prime", Function::NextPrime.name(), Function::PreviousPrime.name()].contains(&function);
        if factors && (argument != Course::Linear || self.is_in_loop) {
            self.unsieved.get_or_insert(Sieving::NotLinear { function, variable });
        } else if !matches!(argument, Course::Linear | Course::NearLine) {
            self.unsieved.get_or_insert(Sieving::NotNearLine { function, variable });
        } else if self.is_exact {
            self.unsieved.get_or_insert(Sieving::Exact { function });
        } else if !self.sieved.contains(&function) {
            self.sieved.push(function);
        }
    }

    fn expression(&mut self, expression: &Expression) -> Course {
        let mut stack = Vec::new();
        let mut tests = expression.formulas().iter().filter_map(|formula| match formula {
            LogicFormula::IsPrime(term) => Some(term.end),
            _ => None,
        });
        let mut test_end = tests.next();
        for (end, step) in (1..).zip(expression.steps()) {
            let operands = stack.len().saturating_sub(step.operands());
            if let (PostfixStep::Call(function), Some(argument)) = (step, stack.get(operands))
                && function.row().is_sieved
            {
                self.note(function.name(), *argument);
            }
            let result = match step {
                PostfixStep::Variable(slot) => {
                    self.slots.get(slot.0 as usize).copied().unwrap_or(Course::Other)
                }
                PostfixStep::Form(form) => self.form(form),
                _ => Course::of_step(step, &stack[operands..]),
            };
            stack.truncate(operands);
            stack.push(result);
            if test_end == Some(end) {
                self.note("is_prime", result);
                test_end = tests.next();
            }
        }
        stack.pop().unwrap_or(Course::Other)
    }

    fn form(&mut self, form: &Form) -> Course {
        match form {
            Form::Let { value, body } => {
                let value = self.expression(value);
                self.slots.push(value);
                let result = self.expression(body);
                self.slots.pop();
                result
            }
            Form::Apply { captured, arguments, body } => {
                let mut slots: Vec<_> = self.slots.iter().copied().take(*captured as usize).collect();
                slots.extend(arguments.iter().map(|argument| self.expression(argument)));
                let callers = std::mem::replace(&mut self.slots, slots);
                let result = self.expression(body);
                self.slots = callers;
                result
            }
            _ => {
                let was_in_loop = self.is_in_loop;
                let outer_slots = self.slots.len();
                self.is_in_loop |=
                    matches!(form, Form::Reduce { .. } | Form::Iterate { .. } | Form::Limit(_));
                match form {
                    Form::Reduce { header, body, .. } => self.reducer(header, body),
                    Form::Iterate { start, condition, next, .. } => self.iteration(start, condition, next),
                    _ => form.parts().into_iter().for_each(|part| _ = self.expression(part)),
                }
                self.slots.truncate(outer_slots);
                self.is_in_loop = was_in_loop;
                Course::Other
            }
        }
    }

    fn reducer(&mut self, header: &Header, body: &Expression) {
        for variable in &header.variables {
            if let Some(guard) = &variable.guard {
                self.expression(guard);
            }
            let parts: Vec<_> =
                variable.values.parts().into_iter().map(|part| self.expression(part)).collect();
            let is_range = matches!(variable.values, Values::Range { .. } | Values::Open { .. });
            self.slots.push(if is_range { parts[0].moved() } else { Course::Other });
        }
        let recurrence = header.recurrence.iter().flat_map(|with| with.starts.iter().chain(&with.nexts));
        for part in header.filter.iter().chain(recurrence).chain([body]) {
            self.expression(part);
        }
    }

    /// The state keeps the course of its start only if the next value has that course too.
    fn iteration(&mut self, start: &Expression, condition: &Expression, next: &Expression) {
        let state = self.expression(start).moved();
        let sieved = self.sieved.len();
        self.slots.push(state);
        self.expression(condition);
        let scales = |step: &PostfixStep| {
            matches!(
                step,
                PostfixStep::Binary(
                    BinaryOperator::Multiply | BinaryOperator::Divide | BinaryOperator::FloorDivide
                )
            )
        };
        let is_scaled = state == Course::NearLine && next.steps().iter().any(scales);
        if self.expression(next).moved() != state || is_scaled {
            for function in self.sieved.split_off(sieved) {
                self.note(function, Course::Other);
            }
        }
    }
}
