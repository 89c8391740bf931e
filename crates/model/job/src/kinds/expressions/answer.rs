//! Defines the answers to expressions. A comparison is proven true, proven false or agrees to some
//! number of digits, and its answer carries a checksum of the evaluated values.

use std::fmt;

use expression::Goal;
use serde::{Deserialize, Serialize};
use wire::digest::Digest;

use super::{
    Refusal,
    coverage::AnswerNote,
    scan_request::ScanRequest,
    scan_value::SignedBytes,
    total::{integer_text, noun},
};
use crate::{
    kinds::{Outcome, traits::OutcomeKind},
    value::AnswerClass,
};

/// A checksum of the values evaluated for an answer: a truncated digest in
/// [`Domain::Values`](wire::digest::Domain::Values).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Checksum(#[serde(with = "wire::hexadecimal")] pub [u8; 16]);

impl Checksum {
    /// Takes the first half of the digest.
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

/// The answer to one expression. Each `checksum` covers the evaluated sides.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Proven.
    True { checksum: Checksum },
    /// Disproven.
    False {
        /// The number of significant digits to which the sides of the failed comparison agree. `None` if no
        /// single comparison decides the answer.
        #[serde(rename = "parts_after")]
        equal_digits: Option<u32>,
        checksum: Checksum,
    },
    /// The sides were neither proven different nor proven equal.
    Agrees {
        /// The number of significant digits to which they agree.
        digits: u32,
        checksum: Checksum,
    },
    /// The value of an expression without a comparison.
    Value {
        /// The full value if `exact`, otherwise truncated and followed by `…`, or rounded and preceded by `≈`.
        text: String,
        exact: bool,
    },
    /// Not computed. Every worker gives the same reason.
    Refused(Refusal),
    /// The answer depends on a probable prime whose primality could not be proven.
    ProbablePrime { checksum: Checksum },
    /// The sides were neither proven different nor found to share a significant digit.
    NearZero {
        /// Neither side is further from zero than this power of ten.
        exponent: i32,
        checksum: Checksum,
    },
    /// An answer other than a refusal, with at least one note.
    Noted { answer: Box<Self>, notes: Vec<AnswerNote> },
    /// The line has no answer until this scan is done. From version 7 on.
    Needs(Box<ScanRequest>),
    /// A comparison with a reducer is disproven. From version 9 on.
    FalseOfReducer {
        /// What the value is, such as `count` or `minimum`.
        noun: String,
        /// The value of the reducer.
        text: String,
        checksum: Checksum,
    },
}

impl Answer {
    /// Returns the answer to a false comparison with a reducer of integers, which has this goal and this value.
    #[must_use]
    pub fn false_of_reducer(goal: Goal, value: &SignedBytes, agree_digits: u32, checksum: Checksum) -> Self {
        let text = integer_text(&value.integer(), agree_digits);
        Self::FalseOfReducer { noun: noun(goal).to_owned(), text, checksum }
    }

    #[must_use]
    pub fn with_notes(self, notes: Vec<AnswerNote>) -> Self {
        if notes.is_empty() { self } else { Self::Noted { answer: Box::new(self), notes } }
    }

    #[must_use]
    pub fn notes(&self) -> &[AnswerNote] {
        if let Self::Noted { notes, .. } = self { notes } else { &[] }
    }

    pub(super) fn class(&self) -> AnswerClass {
        match self {
            Self::True { .. } => AnswerClass::True,
            Self::False { .. } | Self::FalseOfReducer { .. } => AnswerClass::False,
            Self::Agrees { .. } | Self::NearZero { .. } => AnswerClass::Agrees,
            Self::Value { .. } => AnswerClass::Value,
            Self::Refused(_) => AnswerClass::Refused,
            Self::ProbablePrime { .. } => AnswerClass::ProbablePrime,
            Self::Noted { answer, .. } => answer.class(),
            Self::Needs(_) => AnswerClass::Undecided,
        }
    }

    fn inverted(&self) -> Self {
        match self {
            Self::False { checksum, .. } | Self::FalseOfReducer { checksum, .. } => {
                Self::True { checksum: *checksum }
            }
            Self::True { checksum }
            | Self::Agrees { checksum, .. }
            | Self::NearZero { checksum, .. }
            | Self::ProbablePrime { checksum } => Self::False { equal_digits: None, checksum: *checksum },
            Self::Value { .. } | Self::Refused(_) | Self::Needs(_) => {
                Self::True { checksum: Checksum([0; 16]) }
            }
            Self::Noted { answer, .. } => answer.inverted(),
        }
    }
}

impl OutcomeKind for Vec<Answer> {
    fn mismatch_message(&self) -> &'static str {
        "a list of answers where none was asked for"
    }

    /// Inverts the first answer.
    fn falsified(&self) -> Outcome {
        let mut answers = self.clone();
        if let Some(answer) = answers.first_mut() {
            *answer = answer.inverted();
        }
        Outcome::Answers(answers)
    }

    fn refused_power(&self) -> Option<String> {
        self.iter().find_map(|answer| match answer {
            Answer::Refused(refusal) => refusal.of_long_power(),
            _ => None,
        })
    }

    fn capacity_hint(&self) -> usize {
        // Most answers are `True`, which encodes to 25 bytes.
        12 + 25 * self.len()
    }
}

/// The start of an encoded outcome of 16 to 65,535 answers. Their number follows, in two bytes.
const ANSWERS_PREFIX: &[u8] = b"\x81\xa7Answers\xdc";
/// The start of an encoded [`Answer::True`]. Its checksum follows.
const TRUE_PREFIX: &[u8] = b"\x81\xa4True\x91\xc4\x10";

/// A shorter array has another header in `MessagePack`.
const LONG_ARRAY_MIN: u16 = 16;

/// Encodes an outcome of 16 to 65,535 answers that are all true, several times as fast as serde. Most long
/// outcomes have this form. Returns `None` for any other outcome.
pub(crate) fn encode_all_true(answers: &[Answer]) -> Option<Vec<u8>> {
    let count = u16::try_from(answers.len()).ok().filter(|count| *count >= LONG_ARRAY_MIN)?;
    let mut bytes = Vec::with_capacity(ANSWERS_PREFIX.len() + 2 + answers.len() * (TRUE_PREFIX.len() + 16));
    bytes.extend_from_slice(ANSWERS_PREFIX);
    bytes.extend_from_slice(&count.to_be_bytes());
    for answer in answers {
        let Answer::True { checksum } = answer else { return None };
        bytes.extend_from_slice(TRUE_PREFIX);
        bytes.extend_from_slice(&checksum.0);
    }
    Some(bytes)
}

/// The inverse of [`encode_all_true`]. Returns `None` for the bytes of any other outcome.
pub(crate) fn decode_all_true(bytes: &[u8]) -> Option<Vec<Answer>> {
    let list = bytes.strip_prefix(ANSWERS_PREFIX)?;
    let (count, list) = list.split_first_chunk()?;
    let (answers, []) = list.as_chunks::<{ TRUE_PREFIX.len() + 16 }>() else { return None };
    if answers.len() != usize::from(u16::from_be_bytes(*count)) {
        return None;
    }
    let decode_true = |answer: &[u8; TRUE_PREFIX.len() + 16]| {
        let checksum = Checksum(answer.strip_prefix(TRUE_PREFIX)?.try_into().ok()?);
        Some(Answer::True { checksum })
    };
    answers.iter().map(decode_true).collect()
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::True { .. } => f.write_str("true"),
            Self::False { equal_digits: Some(digits @ 1..), .. } => {
                write!(f, "false (the sides part after {digits} significant digits)")
            }
            Self::False { .. } => f.write_str("false"),
            Self::FalseOfReducer { noun, text, .. } => write!(f, "false (the {noun} is {text})"),
            Self::Agrees { digits, .. } => write!(f, "agrees to {digits} digits"),
            Self::Value { text, .. } => f.write_str(text),
            Self::Refused(refusal) => write!(f, "refused: {}", refusal.message),
            Self::ProbablePrime { .. } => f.write_str("probably prime"),
            Self::NearZero { exponent, .. } => write!(f, "both sides are within 1e{exponent} of zero"),
            Self::Noted { answer, .. } => answer.fmt(f),
            Self::Needs(request) => write!(f, "needs the workers to share its `{}`", request.summary.form),
        }
    }
}
