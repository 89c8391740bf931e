//! Tells a user which functions of a scan come from a sieve, or why none does. No outcome depends on this.

use std::fmt;

use super::{Scan, gate::Dependence};
use crate::{Expression, Form, Function, LogicFormula, PostfixStep};

/// A longer statement, with its calls written out, is not examined.
const STEPS_MAX: usize = 1 << 16;

impl Function {
    /// Returns whether a sieve gives its values for a linear argument.
    #[must_use]
    pub fn is_sieved(self) -> bool {
        matches!(
            self,
            Self::NextPrime
                | Self::PreviousPrime
                | Self::Totient
                | Self::Sigma
                | Self::DivisorCount
                | Self::Moebius
                | Self::Omega
                | Self::BigOmega
        )
    }
}

/// What the sieves do for a scan. Its display is a clause without a full stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sieving {
    /// The names of the sieved functions.
    Sieved(Vec<&'static str>),
    NoFunction,
    /// Every argument is in a loop, or not linear in the last variable. This names the first such function.
    NotLinear {
        function: &'static str,
        variable: String,
    },
}

impl fmt::Display for Sieving {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sieved(functions) => write!(f, "sieved for `{}`", functions.join("`, `")),
            Self::NoFunction => write!(f, "not sieved, since it tests no primes and does not factor"),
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
        if self.body.written_out(&self.header.filter, STEPS_MAX).is_some() {
            let earlier = (self.constants.len() + self.header.variables.len()).saturating_sub(1);
            search.slots = vec![Dependence::Constant; earlier];
            search.slots.push(Dependence::Linear);
            for expression in self.header.filter.iter().chain([&self.body]) {
                search.expression(expression);
            }
        }
        match (search.unsieved, self.header.variables.last()) {
            _ if !search.sieved.is_empty() => Sieving::Sieved(search.sieved),
            (Some(function), Some(last)) => Sieving::NotLinear { function, variable: last.name.clone() },
            _ => Sieving::NoFunction,
        }
    }
}

#[derive(Default)]
struct SieveSearch {
    /// A slot beyond these is not linear. In a loop there are none.
    slots: Vec<Dependence>,
    is_in_loop: bool,
    sieved: Vec<&'static str>,
    unsieved: Option<&'static str>,
}

impl SieveSearch {
    fn note(&mut self, function: &'static str, argument: Dependence) {
        if argument != Dependence::Linear || self.is_in_loop {
            self.unsieved.get_or_insert(function);
        } else if !self.sieved.contains(&function) {
            self.sieved.push(function);
        }
    }

    fn expression(&mut self, expression: &Expression) -> Dependence {
        let mut stack = Vec::new();
        let mut tests = expression.formulas().iter().filter_map(|formula| match formula {
            LogicFormula::IsPrime(term) => Some(term.end),
            _ => None,
        });
        let mut test_end = tests.next();
        for (end, step) in (1..).zip(expression.steps()) {
            let operands = stack.len().saturating_sub(step.operands());
            if let (PostfixStep::Call(function), Some(argument)) = (step, stack.get(operands))
                && function.is_sieved()
            {
                self.note(function.name(), *argument);
            }
            let result = match step {
                PostfixStep::Variable(slot) => {
                    self.slots.get(slot.0 as usize).copied().unwrap_or(Dependence::Other)
                }
                PostfixStep::Form(form) => self.form(form),
                _ => Dependence::of_step(step, &stack[operands..]),
            };
            stack.truncate(operands);
            stack.push(result);
            if test_end == Some(end) {
                self.note("is_prime", result);
                test_end = tests.next();
            }
        }
        stack.pop().unwrap_or(Dependence::Other)
    }

    fn form(&mut self, form: &Form) -> Dependence {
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
                self.is_in_loop |= matches!(form, Form::Reduce { .. } | Form::Iterate { .. });
                for part in form.parts() {
                    self.expression(part);
                }
                self.is_in_loop = was_in_loop;
                Dependence::Other
            }
        }
    }
}
