//! Keeps the names that the user has bound. They hide the words that the basic grammar does not reserve, so a
//! variable may be called `count` or `sum`.

use std::{fmt, sync::Arc};

use crate::{Expression, Slot};

/// What a name stands for.
#[derive(Debug, Clone)]
pub(crate) enum NameMeaning {
    Variable(Slot),
    Function(DeclaredFunction),
}

#[derive(Debug, Clone)]
pub(crate) struct DeclaredFunction {
    /// The number of variables that were in scope at the definition.
    pub(crate) captured: u32,
    pub(crate) parameters: usize,
    /// The levels of nesting that a call adds, through the functions that it calls in turn.
    pub(crate) depth: usize,
    /// How deeply remainders nest in a call.
    pub(crate) remainder_depth: usize,
    pub(crate) body: Arc<Expression>,
}

/// Names that are defined outside the text.
pub(crate) trait OuterNames: fmt::Debug {
    /// Returns the number that identifies the definition of `name`, and its meaning.
    fn look_up(&self, name: &str) -> Option<(usize, NameMeaning)>;
}

#[derive(Debug, Default)]
pub(crate) struct NameScope<'t> {
    /// The innermost comes last.
    bindings: Vec<(&'t str, NameMeaning)>,
    variables: u32,
    outer: Option<&'t dyn OuterNames>,
    /// The outer definitions that the text has used so far, with repetitions.
    pub(crate) used_outer: Vec<usize>,
}

/// A state of the scope to which the parser returns at the end of a form.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ScopeMark {
    bindings: usize,
    pub(crate) variables: u32,
}

impl<'t> NameScope<'t> {
    pub(crate) fn within(outer: &'t dyn OuterNames) -> Self {
        Self { outer: Some(outer), ..Self::default() }
    }

    pub(crate) fn bind_variable(&mut self, name: &'t str) {
        self.bindings.push((name, NameMeaning::Variable(Slot(self.variables))));
        self.variables += 1;
    }

    pub(crate) fn bind(&mut self, name: &'t str, function: DeclaredFunction) {
        self.bindings.push((name, NameMeaning::Function(function)));
    }

    pub(crate) fn mark(&self) -> ScopeMark {
        ScopeMark { bindings: self.bindings.len(), variables: self.variables }
    }

    pub(crate) fn return_to(&mut self, mark: ScopeMark) {
        self.bindings.truncate(mark.bindings);
        self.variables = mark.variables;
    }

    /// Like [`Self::return_to`], and returns the names that were bound after `mark`.
    pub(crate) fn hide_since(&mut self, mark: ScopeMark) -> Vec<&'t str> {
        let names = self.bindings[mark.bindings..].iter().map(|(name, _)| *name).collect();
        self.return_to(mark);
        names
    }

    /// Returns whether `name` was bound after `mark`.
    pub(crate) fn has_since(&self, mark: ScopeMark, name: &str) -> bool {
        self.bindings[mark.bindings..].iter().any(|(bound, _)| *bound == name)
    }

    pub(crate) fn resolve(&mut self, name: &str) -> Option<NameMeaning> {
        if let Some((_, meaning)) = self.bindings.iter().rev().find(|(bound, _)| *bound == name) {
            return Some(meaning.clone());
        }
        let (number, meaning) = self.outer?.look_up(name)?;
        self.used_outer.push(number);
        Some(meaning)
    }

    pub(crate) fn names(&self) -> Vec<&'t str> {
        self.bindings.iter().map(|(name, _)| *name).collect()
    }
}
