//! Defines the answer to a part of a range.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::kinds::{
    Outcome,
    expressions::{
        answer::{Answer, Checksum},
        refusal::{Message, Refusal},
    },
    traits::OutcomeKind,
};

/// The answer to an expression over a range.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RangeAnswer {
    /// True for every value.
    AllTrue {
        /// Covers both sides at every value.
        checksum: Checksum,
    },
    /// The smallest value for which the expression is false. No smaller value is refused.
    Counterexample {
        value: i128,
        /// Covers both sides at every value up to `value`.
        checksum: Checksum,
    },
    /// No value is false or refused, but for some value the answer is only "agrees to D digits".
    Unsettled {
        /// The smallest unsettled value.
        value: i128,
        /// See [`Answer::Agrees`].
        digits: u32,
        /// Covers both sides at every value of the range.
        checksum: Checksum,
    },
    /// The smallest value for which the expression is refused. No smaller value is false.
    Refused { value: i128, refusal: Refusal },
    /// Like [`RangeAnswer::Unsettled`], but the first unsettled value depends on a probable prime.
    ProbablePrime {
        value: i128,
        /// Covers both sides at every value of the range.
        checksum: Checksum,
    },
}

impl OutcomeKind for RangeAnswer {
    fn mismatch_message(&self) -> &'static str {
        "the answer of a range where none was asked for"
    }

    fn falsified(&self) -> Outcome {
        Outcome::Range(match self {
            Self::Counterexample { checksum, .. } => Self::AllTrue { checksum: *checksum },
            Self::AllTrue { checksum }
            | Self::Unsettled { checksum, .. }
            | Self::ProbablePrime { checksum, .. } => Self::Counterexample { value: 0, checksum: *checksum },
            Self::Refused { value, .. } => {
                Self::Counterexample { value: *value, checksum: Checksum([0; 16]) }
            }
        })
    }
}

impl Outcome {
    /// Clears the message of every refusal and keeps only its kind. Two answer versions may word the same
    /// refusal differently.
    #[must_use]
    pub fn without_refusal_messages(mut self) -> Self {
        let clear_message = |refusal: &mut Refusal| refusal.message = Message::Text(String::new());
        match &mut self {
            Self::Answers(answers) => answers.iter_mut().for_each(|answer| {
                if let Answer::Refused(refusal) = answer {
                    clear_message(refusal);
                }
            }),
            Self::Range(RangeAnswer::Refused { refusal, .. }) => clear_message(refusal),
            _ => {}
        }
        self
    }
}

impl fmt::Display for RangeAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AllTrue { .. } => f.write_str("true"),
            Self::Counterexample { value, .. } => write!(f, "false (smallest counterexample {value})"),
            Self::Unsettled { value, digits, .. } => write!(f, "agrees to {digits} digits (at {value})"),
            Self::Refused { value, refusal } => write!(f, "refused (at {value}): {}", refusal.message),
            Self::ProbablePrime { value, .. } => write!(f, "probably prime (at {value})"),
        }
    }
}

impl RangeAnswer {
    /// The value of the variable that the answer refers to.
    pub(super) fn value(&self) -> Option<i128> {
        match self {
            Self::AllTrue { .. } => None,
            Self::Counterexample { value, .. }
            | Self::Unsettled { value, .. }
            | Self::ProbablePrime { value, .. }
            | Self::Refused { value, .. } => Some(*value),
        }
    }
}
