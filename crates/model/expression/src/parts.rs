//! Lists the expressions within a form.
//!
//! Calls share the body of their function. A walk that enters it at each call takes exponential time on functions that
//! call each other twice, unless it has a limit, as [`Expression::written_out`] has.

use std::{collections::BTreeSet, sync::Arc};

use crate::{BinaryOperator, Expression, Form, Header, LogicFormula, PostfixStep, Values};

/// Appends all expressions within these, breadth first. The body of a function comes once, however often it is called.
pub(crate) fn with_inner(found: Vec<&Expression>) -> Vec<&Expression> {
    with_inner_by(found, |expression| expression.forms().collect(), Form::parts)
}

/// Returns the forms that the text shows within these expressions, breadth first, apart from those in the body of a
/// limit.
pub(crate) fn forms_outside_limits(found: Vec<&Expression>) -> impl Iterator<Item = &Form> {
    with_inner_by(found, Expression::written_forms, Form::parts_outside_limits)
        .into_iter()
        .flat_map(Expression::written_forms)
}

/// Like [`with_inner`], for the forms that `forms` returns and their `parts`.
fn with_inner_by(
    mut found: Vec<&Expression>,
    forms: fn(&Expression) -> Vec<&Form>,
    parts: fn(&Form) -> Vec<&Expression>,
) -> Vec<&Expression> {
    let mut called = BTreeSet::new();
    let mut next = 0;
    while let Some(&expression) = found.get(next) {
        for form in forms(expression) {
            match form {
                Form::Apply { arguments, body, .. } if !called.insert(Arc::as_ptr(body)) => {
                    found.extend(arguments);
                }
                _ => found.extend(parts(form)),
            }
        }
        next += 1;
    }
    found
}

impl Header {
    /// Returns the expressions directly within the header, in the order of the text.
    pub fn parts(&self) -> impl Iterator<Item = &Expression> {
        let ranges =
            self.variables.iter().flat_map(|variable| variable.guard.iter().chain(variable.values.parts()));
        let recurrence =
            self.recurrence.iter().flat_map(|recurrence| recurrence.starts.iter().chain(&recurrence.nexts));
        ranges.chain(&self.filter).chain(recurrence)
    }

    /// Like [`Header::parts`], in the same order.
    pub(crate) fn parts_mut(&mut self) -> Vec<&mut Expression> {
        let mut parts = Vec::new();
        for variable in &mut self.variables {
            parts.extend(&mut variable.guard);
            match &mut variable.values {
                Values::Range { first, end, .. } => parts.extend([first, end]),
                Values::Open { first: part } | Values::Divisors(part) | Values::PrimeFactors(part) => {
                    parts.push(part);
                }
                Values::Digits { number, base } => parts.extend([number, base]),
                Values::List(items) => parts.extend(items),
            }
        }
        parts.extend(&mut self.filter);
        if let Some(recurrence) = &mut self.recurrence {
            parts.extend(recurrence.starts.iter_mut().chain(&mut recurrence.nexts));
        }
        parts
    }
}

impl Form {
    /// Returns the expressions directly within the form, which include the body of a called function.
    #[must_use]
    pub fn parts(&self) -> Vec<&Expression> {
        match self {
            Self::Let { value, body } => vec![value, body],
            Self::Apply { arguments, body, .. } => arguments.iter().chain([&**body]).collect(),
            Self::If { condition, then, otherwise } => vec![condition, then, otherwise],
            Self::Reduce { header, body, .. } => header.parts().chain([body]).collect(),
            Self::Iterate { start, condition, next, .. } => vec![start, condition, next],
            Self::Remainder { dividend, divisor } => vec![dividend, divisor],
            Self::Limit(limit) => limit.bounds().chain([&limit.body]).collect(),
            Self::Hypergeometric { upper, lower, argument } => {
                upper.iter().chain(lower).chain([argument]).collect()
            }
        }
    }

    /// Like [`Form::parts`], without the body of a function or of a limit.
    pub(crate) fn own_parts_mut(&mut self) -> Vec<&mut Expression> {
        match self {
            Self::Let { value, body } => vec![value, body],
            Self::Apply { arguments, .. } => arguments.iter_mut().collect(),
            Self::If { condition, then, otherwise } => vec![condition, then, otherwise],
            Self::Reduce { header, body, .. } => header.parts_mut().into_iter().chain([body]).collect(),
            Self::Iterate { start, condition, next, .. } => vec![start, condition, next],
            Self::Remainder { dividend, divisor } => vec![dividend, divisor],
            Self::Limit(limit) => limit.first.iter_mut().chain(&mut limit.end).collect(),
            Self::Hypergeometric { upper, lower, argument } => {
                upper.iter_mut().chain(lower).chain([argument]).collect()
            }
        }
    }

    fn parts_outside_limits(&self) -> Vec<&Expression> {
        match self {
            Self::Limit(limit) => limit.bounds().collect(),
            _ => self.parts(),
        }
    }
}

impl Expression {
    pub(crate) fn forms(&self) -> impl Iterator<Item = &Form> {
        self.steps().iter().filter_map(|step| match step {
            PostfixStep::Form(form) => Some(&**form),
            _ => None,
        })
    }

    /// Returns the forms that the text shows. Those within a remainder stand in its place.
    pub(crate) fn written_forms(&self) -> Vec<&Form> {
        let mut forms = Vec::new();
        for form in self.forms() {
            match form {
                Form::Remainder { .. } => {
                    forms.extend(form.parts().into_iter().flat_map(Self::written_forms));
                }
                _ => forms.push(form),
            }
        }
        forms
    }

    /// Returns this expression, `others` and all expressions within them, with a function's body once for each call.
    /// Returns `None` if they have more than `steps_max` steps.
    pub(crate) fn written_out<'e>(
        &'e self,
        others: impl IntoIterator<Item = &'e Self>,
        steps_max: usize,
    ) -> Option<Vec<&'e Self>> {
        let mut found: Vec<&Self> = others.into_iter().chain([self]).collect();
        let mut steps_left = steps_max;
        let mut next = 0;
        while let Some(&expression) = found.get(next) {
            steps_left = steps_left.checked_sub(expression.own_steps())?;
            found.extend(expression.forms().flat_map(Form::parts));
            next += 1;
        }
        Some(found)
    }

    /// Counts the numbers, names, operators, comparisons, calls and forms, but not `and` and `or`.
    fn own_steps(&self) -> usize {
        // The parser makes a call without arguments of a filter, and the text shows no such call.
        let filters =
            self.forms().filter(|form| matches!(form, Form::Apply { arguments, .. } if arguments.is_empty()));
        let tests = self.formulas().iter().filter(|formula| {
            !matches!(formula, LogicFormula::Form(_) | LogicFormula::And(..) | LogicFormula::Or(..))
        });
        self.steps().len() - filters.count() + tests.count()
    }
}

/// Returns whether all its terms are polynomials, so that no value of a variable leaves one undefined.
pub(crate) fn is_always_defined(term: &Expression) -> bool {
    use BinaryOperator as B;
    term.steps.iter().all(|step| {
        matches!(
            step,
            PostfixStep::Integer(_)
                | PostfixStep::Variable(_)
                | PostfixStep::Negate
                | PostfixStep::Binary(B::Add | B::Subtract | B::Multiply)
        )
    })
}
