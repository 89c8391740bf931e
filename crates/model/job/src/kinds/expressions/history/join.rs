//! Combines the answers for the subranges of a range into one answer.
//!
//! Any counterexample makes the whole range false. It is known to be the smallest only if every earlier value
//! was proven true.

use std::fmt;

use super::answer::RangeAnswer;
use crate::{
    kinds::{
        Outcome,
        expressions::shared_line::{LineAnswer, LineJoin},
    },
    value::AnswerClass,
};

/// The combined answer for the subranges seen so far.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct JoinedRange {
    counterexample: Option<i128>,
    /// The first result that was neither true nor a counterexample.
    first_inconclusive: Option<Inconclusive>,
    /// Whether `first_inconclusive` precedes the counterexample.
    is_inconclusive_below: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Inconclusive {
    /// No outcome was accepted for a subrange.
    Undecided,
    /// [`RangeAnswer::Unsettled`], [`RangeAnswer::ProbablePrime`] or [`RangeAnswer::Refused`].
    Answer(RangeAnswer),
}

impl LineJoin for JoinedRange {
    fn add(&mut self, _number: u64, outcome: Option<&Outcome>) {
        if self.counterexample.is_some() {
            return;
        }
        let inconclusive = match outcome {
            Some(Outcome::Range(RangeAnswer::AllTrue { .. })) => return,
            Some(Outcome::Range(RangeAnswer::Counterexample { value, .. })) => {
                self.counterexample = Some(*value);
                self.is_inconclusive_below = self.first_inconclusive.is_some();
                return;
            }
            Some(Outcome::Range(answer)) => Inconclusive::Answer(answer.clone()),
            _ => Inconclusive::Undecided,
        };
        self.first_inconclusive.get_or_insert(inconclusive);
    }

    fn answer(self: Box<Self>) -> LineAnswer {
        LineAnswer::new(self.class(), self.to_string())
    }
}

impl JoinedRange {
    fn class(&self) -> AnswerClass {
        match (&self.counterexample, &self.first_inconclusive) {
            (Some(_), _) => AnswerClass::False,
            (None, None) => AnswerClass::True,
            (None, Some(Inconclusive::Answer(RangeAnswer::Unsettled { .. }))) => AnswerClass::Agrees,
            (None, Some(Inconclusive::Answer(RangeAnswer::ProbablePrime { .. }))) => {
                AnswerClass::ProbablePrime
            }
            (None, Some(Inconclusive::Answer(RangeAnswer::Refused { .. }))) => AnswerClass::Refused,
            (None, Some(Inconclusive::Answer(_) | Inconclusive::Undecided)) => AnswerClass::Undecided,
        }
    }
}

impl fmt::Display for JoinedRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.counterexample, &self.first_inconclusive) {
            (Some(value), _) if self.is_inconclusive_below => {
                write!(f, "false (counterexample {value}; not every smaller value is settled)")
            }
            (Some(value), _) => write!(f, "false (smallest counterexample {value})"),
            (None, None) => f.write_str("true"),
            (None, Some(Inconclusive::Answer(answer))) => answer.fmt(f),
            (None, Some(Inconclusive::Undecided)) => f.write_str("undecided"),
        }
    }
}
