//! Writes a job's value incrementally, from the outcomes of its tasks in plan order.

use std::{
    borrow::Cow,
    io::{self, Write},
    ops::Range,
};

use wire::codec::DecodeError;

use super::{OutcomeReading, Plan};
use crate::{
    kinds::traits::{Assembler, Assessment, Remainder},
    outcome::Outcome,
    value::{AnswerClass, AnswerCounts, ValueWriter},
};

/// Why an encoded outcome did not go into the value.
#[derive(Debug, thiserror::Error)]
pub enum PushError {
    #[error("the {0} is damaged")]
    Damaged(#[from] DecodeError),
    #[error(transparent)]
    Write(#[from] io::Error),
}

/// Streams a job's result to a writer, one task at a time.
#[derive(Debug)]
pub struct ResultAssembler<'p> {
    plan: Cow<'p, Plan>,
    tasks: u64,
    next_task: u64,
    /// The number of tasks so far that have an outcome.
    outcomes: u64,
    /// The tasks that the last needed outcome has made superfluous.
    superfluous: Range<u64>,
    /// The number of superfluous tasks so far that have no outcome.
    dropped: u64,
    assembler: Box<dyn Assembler + Send + 'p>,
    counts: AnswerCounts,
    value_is_outcome: bool,
    /// Whether the outcomes are workers' reports about themselves, which no vote has checked.
    is_screening: bool,
}

impl<'p> ResultAssembler<'p> {
    #[must_use]
    pub fn new(plan: &'p Plan) -> Self {
        Self {
            plan: Cow::Borrowed(plan),
            tasks: plan.tasks(),
            next_task: 0,
            outcomes: 0,
            superfluous: 0..0,
            dropped: 0,
            assembler: plan.assembler(),
            counts: AnswerCounts::default(),
            value_is_outcome: plan.value_is_outcome(),
            is_screening: plan.screening_period().is_some(),
        }
    }

    /// The index of the task whose outcome must be pushed next.
    #[must_use]
    pub fn next_task(&self) -> u64 {
        self.next_task
    }

    /// Consumes the accepted outcome of the next task, or `None` if the task has none. Ignores outcomes past
    /// the last task, and those of superfluous tasks.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn push(&mut self, outcome: Option<&Outcome>, out: &mut impl Write) -> io::Result<()> {
        if self.next_task >= self.tasks {
            return Ok(());
        }
        let index = self.next_task;
        let is_superfluous = self.superfluous.contains(&index);
        self.next_task += 1;
        self.outcomes += u64::from(outcome.is_some());
        self.dropped += u64::from(is_superfluous && outcome.is_none());
        let needed = outcome.filter(|_| !is_superfluous);
        if let Some(outcome) = needed {
            self.superfluous = self.plan.superfluous_after(index, outcome);
        }
        self.assembler.push(needed, &mut ValueWriter { out, counts: &mut self.counts })
    }

    /// Like [`ResultAssembler::push`] for an encoded outcome. One that [is the value](Plan::value_is_outcome) can be
    /// as large as everything else together, so it is written without a copy. A worker's malformed report of
    /// a screening counts as missing.
    ///
    /// # Errors
    /// [`PushError`] if the bytes are no outcome, or if writing to `out` fails.
    pub fn push_encoded(&mut self, bytes: &[u8], out: &mut impl Write) -> Result<(), PushError> {
        if self.is_screening {
            return Ok(self.push(Outcome::from_bytes(bytes, bytes.len()).ok().as_ref(), out)?);
        }
        if self.value_is_outcome
            && let Some(text) = Outcome::digits_in(bytes)
        {
            return Ok(self.push_whole_value(text, out)?);
        }
        Ok(self.push(Some(&Outcome::decode_for_display(bytes, bytes.len())?), out)?)
    }

    /// Records that the only task of a job whose [value is its outcome](Plan::value_is_outcome) has one. The
    /// conclusion does not depend on the value, which may be gigabytes or elsewhere.
    pub fn push_unread_value(&mut self) {
        // Writing to a sink cannot fail.
        let _ = self.push_whole_value("", &mut io::sink());
    }

    fn push_whole_value(&mut self, text: &str, out: &mut impl Write) -> io::Result<()> {
        assert!(self.value_is_outcome, "only a job's one outcome can be its whole value");
        if self.next_task >= self.tasks {
            return Ok(());
        }
        self.next_task += 1;
        self.outcomes += 1;
        ValueWriter { out, counts: &mut self.counts }.bytes(AnswerClass::Value, text.as_bytes())
    }

    /// Records that the next `count` tasks have no accepted outcome.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn skip(&mut self, count: u64, out: &mut impl Write) -> io::Result<()> {
        let mut left = count.min(self.tasks - self.next_task);
        while left > 0 {
            let covered = self.assembler.skip_missing(left);
            self.dropped += self.superfluous_ahead().min(covered - 1);
            self.next_task += covered - 1;
            self.push(None, out)?;
            left -= covered;
        }
        Ok(())
    }

    /// Skips the tasks that the outcomes so far have made superfluous, and returns their number.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn skip_superfluous(&mut self, out: &mut impl Write) -> io::Result<u64> {
        let count = self.superfluous_ahead();
        self.skip(count, out).map(|()| count)
    }

    fn superfluous_ahead(&self) -> u64 {
        self.superfluous.end.saturating_sub(self.next_task)
    }

    /// Returns whether there is a further task to push. After the last one it adds the next stage to its own
    /// [plan](ResultAssembler::plan), if the value needs one. That serves a caller with no ledger to read stages from.
    pub fn has_next_task(&mut self) -> bool {
        // An outcome that is lost may have led to another stage.
        if self.outcomes + self.dropped == self.tasks
            && let Some(stage) = self.assembler.grow()
            && self.plan.to_mut().extend(stage).is_ok()
        {
            self.tasks = self.plan.tasks();
        }
        self.next_task < self.tasks
    }

    /// The plan, with the stages that [`ResultAssembler::has_next_task`] has added.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Returns the assessment, if the job makes one and every task has been pushed or skipped.
    #[must_use]
    pub fn assessment(&self) -> Option<Box<dyn Assessment>> {
        self.assembler.assessment()
    }

    /// Returns what is left to do, if an unfinished search has a bound. Call it after [`ResultAssembler::reading`].
    #[must_use]
    pub fn remainder(&self) -> Option<Remainder> {
        self.assembler.remainder()
    }

    /// Returns the runs of lines whose statements are not proven and count as true, numbered from 0. Call it after
    /// [`ResultAssembler::reading`].
    #[must_use]
    pub fn presumed_lines(&self) -> Vec<Range<u64>> {
        self.assembler.presumed_lines()
    }

    /// Writes the rest of the value, and returns what the outcomes say. The remaining tasks count as undecided.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn reading(&mut self, out: &mut impl Write) -> io::Result<OutcomeReading> {
        self.write_rest(out)?;
        let of_kind = self.assembler.conclusion(&self.counts);
        let explains_failed_tasks = self.assembler.explains_failed_tasks();
        Ok(OutcomeReading {
            of_kind,
            explains_failed_tasks,
            tasks: self.tasks,
            outcomes: self.outcomes,
            superfluous: self.dropped,
        })
    }

    /// Completes the result. The remaining tasks count as undecided.
    ///
    /// # Errors
    /// Any error from writing to `out`.
    pub fn finish(mut self, out: &mut impl Write) -> io::Result<AnswerCounts> {
        self.write_rest(out)?;
        out.flush()?;
        Ok(self.counts)
    }

    fn write_rest(&mut self, out: &mut impl Write) -> io::Result<()> {
        self.skip(u64::MAX, out)?;
        self.assembler.flush(&mut ValueWriter { out, counts: &mut self.counts })
    }
}
