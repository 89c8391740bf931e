//! Writes a job's value incrementally, from the outcomes of its tasks in plan order.

use std::io::{self, Write};

use super::{OutcomeReading, Plan};
use crate::{
    kinds::{Assembler, claims::ClaimVerdict},
    outcome::Outcome,
    value::{AnswerCounts, ValueWriter},
};

/// Streams a job's result to a writer, one task at a time.
#[derive(Debug)]
pub struct ResultAssembler<'p> {
    tasks: u64,
    next_task: u64,
    /// The number of tasks so far that have an outcome.
    outcomes: u64,
    assembler: Box<dyn Assembler + Send + 'p>,
    counts: AnswerCounts,
}

impl<'p> ResultAssembler<'p> {
    #[must_use]
    pub fn new(plan: &'p Plan) -> Self {
        let tasks = plan.tasks();
        let assembler = plan.assembler();
        Self { tasks, next_task: 0, outcomes: 0, assembler, counts: AnswerCounts::default() }
    }

    /// The index of the task whose outcome must be pushed next.
    #[must_use]
    pub fn next_task(&self) -> u64 {
        self.next_task
    }

    /// Consumes the accepted outcome of the next task, or `None` if the task has none. Ignores outcomes past
    /// the last task.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn push(&mut self, outcome: Option<&Outcome>, out: &mut impl Write) -> io::Result<()> {
        if self.next_task >= self.tasks {
            return Ok(());
        }
        self.next_task += 1;
        self.outcomes += u64::from(outcome.is_some());
        self.assembler.push(outcome, &mut ValueWriter { out, counts: &mut self.counts })
    }

    /// Like [`ResultAssembler::push`] for a `Digits` outcome, given as a borrowed string.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn push_digits(&mut self, digits: &str, out: &mut impl Write) -> io::Result<()> {
        if self.next_task >= self.tasks {
            return Ok(());
        }
        self.next_task += 1;
        self.outcomes += 1;
        self.assembler.push_digits(digits, &mut ValueWriter { out, counts: &mut self.counts })
    }

    /// Records that the only task of a job whose [value is its outcome](Plan::value_is_outcome) has one. The
    /// conclusion does not depend on the digits, which may be gigabytes or elsewhere.
    pub fn push_unread_digits(&mut self) {
        // Writing to a sink cannot fail.
        let _ = self.push_digits("", &mut io::sink());
    }

    /// Records that the next `count` tasks have no accepted outcome.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn skip(&mut self, count: u64, out: &mut impl Write) -> io::Result<()> {
        let mut left = count.min(self.tasks - self.next_task);
        while left > 0 {
            let covered = self.assembler.skip_missing(left);
            self.next_task += covered - 1;
            self.push(None, out)?;
            left -= covered;
        }
        Ok(())
    }

    /// Returns the verdict if the job is a claim and every task has been pushed or skipped.
    pub fn take_claim_verdict(&mut self) -> Option<ClaimVerdict> {
        self.assembler.take_claim_verdict()
    }

    /// Writes the rest of the value, and returns what the outcomes say. The remaining tasks count as undecided.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn reading(&mut self, out: &mut impl Write) -> io::Result<OutcomeReading> {
        self.skip(u64::MAX, out)?;
        let of_kind = self.assembler.conclusion(&self.counts);
        Ok(OutcomeReading { of_kind, tasks: self.tasks, outcomes: self.outcomes })
    }

    /// Completes the result. The remaining tasks count as undecided.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn finish(mut self, out: &mut impl Write) -> io::Result<AnswerCounts> {
        self.skip(u64::MAX, out)?;
        out.flush()?;
        Ok(self.counts)
    }
}
