//! Collects the outcomes of a claim, and writes its verdict after the last one.

use std::{fmt, io};

use wire::conclusion::Conclusion;

use super::{ClaimVerdict, conclusion};
use crate::{
    kinds::{
        Outcome,
        traits::{Assembler, Assessment},
    },
    value::{AnswerClass, AnswerCounts, ValueWriter},
};

/// Says what the outcomes of a claim's tasks mean.
pub(super) trait Judge: fmt::Debug {
    fn verdict(&self, outcomes: &[Option<Outcome>]) -> ClaimVerdict;

    fn conclusion(&self, outcomes: &[Option<Outcome>]) -> Conclusion {
        conclusion::of(&self.verdict(outcomes))
    }
}

#[derive(Debug)]
pub(super) struct VerdictAssembler<J> {
    judge: J,
    tasks: u64,
    outcomes: Vec<Option<Outcome>>,
    verdict: Option<ClaimVerdict>,
}

impl<J> VerdictAssembler<J> {
    pub(super) fn new(judge: J, tasks: u64) -> Self {
        Self { judge, tasks, outcomes: Vec::new(), verdict: None }
    }
}

impl<J: Judge> Assembler for VerdictAssembler<J> {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> io::Result<()> {
        self.outcomes.push(outcome.cloned());
        if (self.outcomes.len() as u64) < self.tasks {
            return Ok(());
        }
        let verdict = self.verdict.insert(self.judge.verdict(&self.outcomes));
        let class = match verdict.is_right() {
            Some(true) => AnswerClass::True,
            Some(false) => AnswerClass::False,
            None => AnswerClass::Undecided,
        };
        value.bytes(class, verdict.to_string().as_bytes())
    }

    fn conclusion(&self, _counts: &AnswerCounts) -> Conclusion {
        self.judge.conclusion(&self.outcomes)
    }

    fn assessment(&self) -> Option<Box<dyn Assessment>> {
        Some(Box::new(self.verdict.clone()?))
    }
}
