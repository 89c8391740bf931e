//! Numbers the headers of a statement: that of a scan first, and then those of the reducers, breadth first. Outcomes
//! depend on this order, so it must never change. A reducer in the body of a limit has no number.

use crate::{Expression, Form, Header, Scan, parts::forms_outside_limits};

/// A header, and the form that it belongs to.
#[derive(Debug, Clone, Copy)]
pub struct NamedHeader<'e> {
    /// Such as `for` or `sum`.
    pub form: &'static str,
    pub header: &'e Header,
    pub body: &'e Expression,
}

impl Expression {
    /// Returns the headers at any depth. One in a function comes once, however often that is called.
    #[must_use]
    pub fn headers(&self) -> Vec<NamedHeader<'_>> {
        reducers(vec![self]).collect()
    }
}

impl Scan {
    /// Returns its own header, and then the others as [`Expression::headers`] does.
    #[must_use]
    pub fn headers(&self) -> Vec<NamedHeader<'_>> {
        let own = NamedHeader { form: self.form(), header: &self.header, body: &self.body };
        std::iter::once(own).chain(reducers(self.parts())).collect()
    }
}

fn reducers(outermost: Vec<&Expression>) -> impl Iterator<Item = NamedHeader<'_>> {
    forms_outside_limits(outermost).filter_map(|form| match form {
        Form::Reduce { reducer, header, body } => Some(NamedHeader { form: reducer.name(), header, body }),
        _ => None,
    })
}
