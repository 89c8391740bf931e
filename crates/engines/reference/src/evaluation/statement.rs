//! Answers a whole statement, and estimates the work for that.

use std::ops::ControlFlow;

use expression::{Expression, Header, StatementTree, TreeRoot, Values};

use super::{Evaluation, loops::Estimate};
use crate::{
    value::Value,
    work::{Result, Stop},
};

#[derive(Debug, Clone)]
pub enum Answer {
    Number(Value),
    Truth(bool),
    /// A `for` is false at this point.
    Counterexample {
        point: Vec<Value>,
        /// Whether every earlier point is settled.
        is_smallest: bool,
    },
    /// The hits of a `find`.
    Hits {
        /// The first of them.
        listed: Vec<Vec<Value>>,
        count: u64,
    },
}

impl Evaluation<'_> {
    /// Answers a statement. A `find` lists up to `listed_max` hits, and ends there if its range has no end.
    ///
    /// # Errors
    /// As for [`Evaluation::value`].
    pub fn answer(&mut self, statement: &StatementTree, listed_max: usize) -> Result<Answer> {
        self.answer_with(statement, listed_max, false)
    }

    /// Like [`Evaluation::answer`]. With `ends_at_last_hit`, a `find` ends there even if its range has an end.
    ///
    /// # Errors
    /// As for [`Evaluation::value`].
    pub fn answer_with(
        &mut self,
        statement: &StatementTree,
        listed_max: usize,
        ends_at_last_hit: bool,
    ) -> Result<Answer> {
        for constant in &statement.constants {
            let value = self.value(constant)?;
            self.bind(Ok(value));
        }
        match &statement.root {
            TreeRoot::Expression(number) if number.is_value() => self.value(number).map(Answer::Number),
            TreeRoot::Expression(condition) => self.truth(condition).map(Answer::Truth),
            TreeRoot::For { header, body } => {
                let found =
                    self.in_loop(|evaluation, turns| evaluation.search(header, body, false, turns))?;
                Ok(found.map_or(Answer::Truth(true), |found| Answer::Counterexample {
                    point: found.point,
                    is_smallest: found.gap.is_none(),
                }))
            }
            TreeRoot::Find { header, body } => self.in_loop(|evaluation, turns| {
                evaluation.find(header, body, listed_max, ends_at_last_hit, turns)
            }),
        }
    }

    /// Estimates the units of work for [`Evaluation::answer`] from a few values of each range, as if no outermost search
    /// ended early.
    ///
    /// # Errors
    /// [`Stop::TooCostly`] if even that exceeds the budget, as it does for a range without an end.
    pub fn estimate_units(&mut self, statement: &StatementTree) -> Result<f64> {
        self.estimate = Some(Estimate::default());
        let answer = self.answer(statement, usize::MAX);
        let units = self.estimated_units();
        self.estimate = None;
        match answer {
            Err(stop @ (Stop::TooCostly | Stop::Cancelled)) => Err(stop),
            _ => Ok(units),
        }
    }

    fn find(
        &mut self,
        header: &Header,
        body: &Expression,
        listed_max: usize,
        ends_at_last_hit: bool,
        turns: &mut u64,
    ) -> Result<Answer> {
        let scope = self.variables.len();
        let is_open = ends_at_last_hit || matches!(header.variables[0].values, Values::Open { .. });
        let mut listed = Vec::new();
        let mut count = 0;
        self.walk(header, false, turns, &mut |evaluation, passed| {
            if passed.and_then(|()| evaluation.truth(body))? {
                count += 1;
                if listed.len() < listed_max {
                    listed.push(evaluation.point(header, scope)?);
                }
            }
            Ok(if is_open && listed.len() == listed_max {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            })
        })?;
        Ok(Answer::Hits { listed, count })
    }
}
