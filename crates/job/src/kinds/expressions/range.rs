//! Combines the answers for the subranges of a range into one answer.
//!
//! Any counterexample makes the whole range false. It is known to be the smallest only if every earlier value
//! was proven true.

use std::fmt;

use super::{super::Outcome, RangeAnswer};
use crate::value::Class;

/// The combined answer for the subranges seen so far.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct JoinedRange {
    counterexample: Option<i128>,
    /// The first result that was neither true nor a counterexample.
    first_open: Option<Open>,
    /// Whether `first_open` precedes the counterexample.
    is_open_below: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Open {
    /// No outcome was accepted for a subrange.
    Undecided,
    /// [`RangeAnswer::Unsettled`], [`RangeAnswer::ProbablePrime`] or [`RangeAnswer::Refused`].
    Answer(RangeAnswer),
}

impl JoinedRange {
    /// Adds the outcome of the next subrange in ascending order, or `None` if no outcome was accepted.
    pub(super) fn join(&mut self, outcome: Option<&Outcome>) {
        if self.counterexample.is_some() {
            return;
        }
        let open = match outcome {
            Some(Outcome::Range(RangeAnswer::AllTrue { .. })) => return,
            Some(Outcome::Range(RangeAnswer::Counterexample { value, .. })) => {
                self.counterexample = Some(*value);
                self.is_open_below = self.first_open.is_some();
                return;
            }
            Some(Outcome::Range(answer)) => Open::Answer(answer.clone()),
            _ => Open::Undecided,
        };
        self.first_open.get_or_insert(open);
    }

    pub(super) fn class(&self) -> Class {
        match (&self.counterexample, &self.first_open) {
            (Some(_), _) => Class::False,
            (None, None) => Class::True,
            (None, Some(Open::Answer(RangeAnswer::Unsettled { .. }))) => Class::Agrees,
            (None, Some(Open::Answer(RangeAnswer::ProbablePrime { .. }))) => Class::ProbablePrime,
            (None, Some(Open::Answer(RangeAnswer::Refused { .. }))) => Class::Refused,
            (None, Some(Open::Answer(_) | Open::Undecided)) => Class::Undecided,
        }
    }
}

impl fmt::Display for JoinedRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.counterexample, &self.first_open) {
            (Some(value), _) if self.is_open_below => {
                write!(f, "false (counterexample {value}; not every smaller value is settled)")
            }
            (Some(value), _) => write!(f, "false (smallest counterexample {value})"),
            (None, None) => f.write_str("true"),
            (None, Some(Open::Answer(answer))) => answer.fmt(f),
            (None, Some(Open::Undecided)) => f.write_str("undecided"),
        }
    }
}
