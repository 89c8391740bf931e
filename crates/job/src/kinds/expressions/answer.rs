//! Answers to expressions: three-valued, with a checksum of the values behind them.

use std::fmt;

use serde::{Deserialize, Serialize};
use wire::digest::Digest;

use super::{
    super::{Outcome, Yield},
    Message, Refusal,
};

/// The checksum of the values behind an answer (a truncated digest in [`Domain::Values`](wire::digest::Domain::Values)).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Checksum(#[serde(with = "wire::hexadecimal")] pub [u8; 16]);

impl Checksum {
    /// The first half of a digest.
    #[must_use]
    pub fn from_digest(digest: Digest) -> Self {
        let mut half = [0; 16];
        half.copy_from_slice(&digest.0[..16]);
        Self(half)
    }
}

impl fmt::Debug for Checksum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Checksum({})", data_encoding::HEXLOWER.encode(&self.0[..4]))
    }
}

/// The answer to one expression.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Proven.
    True {
        /// Over the evaluated sides.
        checksum: Checksum,
    },
    /// Disproven.
    False {
        /// To how many significant digits the sides of the comparison that failed agree before they part; none where
        /// no single comparison decides.
        parts_after: Option<u32>,
        /// Over the evaluated sides.
        checksum: Checksum,
    },
    /// The sides could be neither told apart nor proven equal.
    Agrees {
        /// They agree to this many significant digits.
        digits: u32,
        /// Over the evaluated sides.
        checksum: Checksum,
    },
    /// An expression without a comparison: its value.
    Value {
        /// Exact where `exact`, else truncated, with `…` after the last digit.
        text: String,
        /// Whether the text is the whole value.
        exact: bool,
    },
    /// Not computed, and why; the same on every worker.
    Refused(Refusal),
    /// It depends on a number that passes for a prime and could not be proven to be one.
    ProbablePrime {
        /// Over the evaluated sides.
        checksum: Checksum,
    },
}

/// The answer to an expression over a range.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RangeAnswer {
    /// True for every value.
    AllTrue {
        /// Over both sides at every value.
        checksum: Checksum,
    },
    /// The smallest value for which it is false, and it is refused for none before.
    Counterexample {
        /// That value.
        value: i128,
        /// Over both sides at every value up to it.
        checksum: Checksum,
    },
    /// Neither: false for none, refused for none, but for some the answer is only "agrees to D digits".
    Unsettled {
        /// The smallest value that is not settled.
        value: i128,
        /// See [`Answer::Agrees`].
        digits: u32,
        /// Over both sides at every value of the range.
        checksum: Checksum,
    },
    /// At the smallest such value the expression is refused, and it is false for none before.
    Refused {
        /// The value.
        value: i128,
        refusal: Refusal,
    },
    /// As [`RangeAnswer::Unsettled`], where the first such value depends on a number that is only probably prime.
    ProbablePrime {
        /// That value.
        value: i128,
        /// Over both sides at every value of the range.
        checksum: Checksum,
    },
}

impl Yield for Vec<Answer> {
    fn misplaced(&self) -> &'static str {
        "a list of answers where none was asked for"
    }

    /// Says the opposite of the first.
    fn falsified(&self) -> Outcome {
        let mut answers = self.clone();
        if let Some(answer) = answers.first_mut() {
            *answer = match answer {
                Answer::False { checksum, .. } => Answer::True { checksum: *checksum },
                Answer::True { checksum }
                | Answer::Agrees { checksum, .. }
                | Answer::ProbablePrime { checksum } => {
                    Answer::False { parts_after: None, checksum: *checksum }
                }
                Answer::Value { .. } | Answer::Refused(_) => Answer::True { checksum: Checksum([0; 16]) },
            };
        }
        Outcome::Answers(answers)
    }

    fn room_bytes(&self) -> usize {
        // Most answers are truths, of this many bytes.
        12 + 25 * self.len()
    }
}

impl Yield for RangeAnswer {
    fn misplaced(&self) -> &'static str {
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
    /// The same with refusals that say no more than their kind: two versions of answers may tell of one reason in different ways.
    #[must_use]
    pub fn without_words(mut self) -> Self {
        let silence = |refusal: &mut Refusal| refusal.message = Message::Text(String::new());
        match &mut self {
            Self::Answers(answers) => answers.iter_mut().for_each(|answer| {
                if let Answer::Refused(refusal) = answer {
                    silence(refusal);
                }
            }),
            Self::Range(RangeAnswer::Refused { refusal, .. }) => silence(refusal),
            _ => {}
        }
        self
    }
}

/// The start of an encoded outcome of 16 to 65,535 answers. Their number follows, in two bytes.
const ANSWERS: &[u8] = b"\x81\xa7Answers\xdc";
/// The start of an encoded [`Answer::True`]. Its checksum follows.
const TRUE: &[u8] = b"\x81\xa4True\x91\xc4\x10";

/// Encodes an outcome of 16 to 65,535 answers that are all true, several times as fast as serde. Most long outcomes are
/// like that. Returns `None` for any other.
pub(crate) fn encode_all_true(answers: &[Answer]) -> Option<Vec<u8>> {
    let count = u16::try_from(answers.len()).ok().filter(|count| *count >= 16)?;
    let mut bytes = Vec::with_capacity(ANSWERS.len() + 2 + answers.len() * (TRUE.len() + 16));
    bytes.extend_from_slice(ANSWERS);
    bytes.extend_from_slice(&count.to_be_bytes());
    for answer in answers {
        let Answer::True { checksum } = answer else { return None };
        bytes.extend_from_slice(TRUE);
        bytes.extend_from_slice(&checksum.0);
    }
    Some(bytes)
}

/// The inverse of [`encode_all_true`]. Returns `None` for the bytes of any other outcome.
pub(crate) fn decode_all_true(bytes: &[u8]) -> Option<Vec<Answer>> {
    let list = bytes.strip_prefix(ANSWERS)?;
    let (count, list) = list.split_first_chunk()?;
    let (answers, []) = list.as_chunks::<{ TRUE.len() + 16 }>() else { return None };
    if answers.len() != usize::from(u16::from_be_bytes(*count)) {
        return None;
    }
    let truth = |answer: &[u8; TRUE.len() + 16]| {
        let checksum = Checksum(answer.strip_prefix(TRUE)?.try_into().ok()?);
        Some(Answer::True { checksum })
    };
    answers.iter().map(truth).collect()
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::True { .. } => f.write_str("true"),
            Self::False { parts_after: Some(digits @ 1..), .. } => {
                write!(f, "false (the sides part after {digits} significant digits)")
            }
            Self::False { .. } => f.write_str("false"),
            Self::Agrees { digits, .. } => write!(f, "agrees to {digits} digits"),
            Self::Value { text, .. } => f.write_str(text),
            Self::Refused(refusal) => write!(f, "refused: {}", refusal.message),
            Self::ProbablePrime { .. } => f.write_str("probably prime"),
        }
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
