//! Follows a `for` that is refused at some point, while one task looks on from there for a counterexample.

use super::{
    line_stage::{LineAction, RemainingSpan},
    scan_join::ScanJoin,
    scan_request::SharedRequest,
    scan_task::ScanText,
    shared_line::{LineAnswer, PlanRules},
};
use crate::kinds::Outcome;

#[derive(Debug)]
pub(super) struct LookingOn {
    join: ScanJoin,
    span: RemainingSpan,
}

/// What follows once a statement's scan has ended.
pub(super) enum Sequel {
    Answer(LineAnswer),
    LookOn(Box<LookingOn>),
}

impl Sequel {
    /// `join` has the blocks up to the end. `request` is `None` if the text alone determines the scan.
    pub(super) fn of(join: ScanJoin, request: Option<SharedRequest>) -> Self {
        match join.positions_to_look_at() {
            Some(positions) => {
                let span = RemainingSpan { request, first: *positions.start(), last: *positions.end() };
                Self::LookOn(Box::new(LookingOn { join, span }))
            }
            None => Self::Answer(join.answer()),
        }
    }
}

impl LookingOn {
    pub(super) fn action(&self) -> LineAction {
        LineAction::LookOn(self.span.clone())
    }

    /// Takes the outcome of the task. `statement` is the line with its definitions.
    pub(super) fn add(&mut self, outcome: &Outcome, statement: &ScanText, rules: PlanRules) {
        if let Outcome::Scan(blocks) = outcome
            && self.span.task(statement, rules).check_shape(blocks).is_ok()
            && let Some(end) = blocks.0.last().and_then(|block| block.end.as_ref())
        {
            self.join.add_later_end(end);
        }
    }

    /// Without an outcome, the answer is the refusal.
    pub(super) fn answer(self) -> LineAnswer {
        self.join.answer()
    }
}
