//! Finds out which variables an expression sees, and which of them it uses.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use crate::{Expression, Form, Header, PostfixStep, Slot};

/// Returns the expressions directly within a header that sees `scope` variables, each with the number that it sees.
pub(crate) fn header_parts(header: &Header, scope: usize) -> Vec<(&Expression, usize)> {
    let mut parts = Vec::new();
    for (seen, variable) in (scope..).zip(&header.variables) {
        parts.extend(variable.guard.iter().chain(variable.values.parts()).map(|part| (part, seen)));
    }
    parts.extend(header.filter.iter().map(|filter| (filter, scope + header.variables.len())));
    if let Some(recurrence) = &header.recurrence {
        parts.extend(recurrence.starts.iter().map(|start| (start, scope)));
        parts.extend(recurrence.nexts.iter().map(|next| (next, body_scope(header, scope))));
    }
    parts
}

/// Returns the number of variables that the body behind a header sees.
pub(crate) fn body_scope(header: &Header, scope: usize) -> usize {
    scope
        + header.variables.len()
        + header.recurrence.as_ref().map_or(0, |recurrence| recurrence.starts.len())
}

/// Like [`header_parts`], for a form. The body of a called function comes last.
pub(crate) fn form_parts(form: &Form, scope: usize) -> Vec<(&Expression, usize)> {
    match form {
        Form::Let { value, body } => vec![(value, scope), (body, scope + 1)],
        Form::Apply { captured, arguments, body } => {
            let body = (&**body, *captured as usize + arguments.len());
            arguments.iter().map(|argument| (argument, scope)).chain([body]).collect()
        }
        Form::Reduce { header, body, .. } => {
            let mut parts = header_parts(header, scope);
            parts.push((body, body_scope(header, scope)));
            parts
        }
        Form::Iterate { start, condition, next, .. } => {
            vec![(start, scope), (condition, scope + 1), (next, scope + 1)]
        }
        Form::Limit(limit) => {
            limit.bounds().map(|bound| (bound, scope)).chain([(&limit.body, scope + 1)]).collect()
        }
        Form::If { .. } | Form::Remainder { .. } | Form::Hypergeometric { .. } => {
            form.parts().into_iter().map(|part| (part, scope)).collect()
        }
    }
}

/// Collects the slots that expressions read. It visits the body of each function once.
#[derive(Debug, Default)]
pub(crate) struct SlotUses {
    functions: BTreeMap<*const Expression, BTreeSet<usize>>,
}

impl SlotUses {
    /// Returns the slots below `scope` that `parts` read, directly or through calls.
    pub(crate) fn of<'e>(
        &mut self,
        parts: impl IntoIterator<Item = &'e Expression>,
        scope: usize,
    ) -> BTreeSet<usize> {
        let mut used = BTreeSet::new();
        for step in parts.into_iter().flat_map(Expression::steps) {
            used.extend(self.of_step(step, scope));
        }
        used
    }

    /// Like [`SlotUses::of`], for one step.
    pub(crate) fn of_step(&mut self, step: &PostfixStep, scope: usize) -> BTreeSet<usize> {
        let mut used = match step {
            PostfixStep::Variable(Slot(slot)) => BTreeSet::from([*slot as usize]),
            PostfixStep::Form(form) => self.of_form(form, scope),
            _ => BTreeSet::new(),
        };
        used.retain(|slot| *slot < scope);
        used
    }

    fn of_form(&mut self, form: &Form, scope: usize) -> BTreeSet<usize> {
        let Form::Apply { captured, arguments, body } = form else { return self.of(form.parts(), scope) };
        let mut used = self.of(arguments, scope);
        if !self.functions.contains_key(&Arc::as_ptr(body)) {
            let captures = self.of([&**body], *captured as usize);
            self.functions.insert(Arc::as_ptr(body), captures);
        }
        used.extend(&self.functions[&Arc::as_ptr(body)]);
        used
    }
}
