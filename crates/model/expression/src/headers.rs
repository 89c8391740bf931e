//! Numbers the headers of a statement: that of a scan first, and then those of the reducers, breadth first. Outcomes
//! depend on this order, so it must never change.

use crate::{Expression, Form, Header, Scan, parts::with_inner_by};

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
    with_inner_by(outermost, Expression::written_forms)
        .into_iter()
        .flat_map(Expression::written_forms)
        .filter_map(|form| match form {
            Form::Reduce { reducer, header, body } => {
                Some(NamedHeader { form: reducer.name(), header, body })
            }
            _ => None,
        })
}
