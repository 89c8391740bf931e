//! The tasks: batches of expressions and pieces of ranges. A batch becomes bytes straight from the text of the job, as a long one
//! is not gathered first.

use expression::Expression;
use serde::{Deserialize, Serialize, Serializer, ser::SerializeSeq};
use wire::{codec, domain::Engine, limits::OUTCOME_OVERHEAD_BYTES_MAX};

use super::{
    super::{Piece, Task, Weight},
    RangeBody, Texts,
    cut::Unit,
    source::Source,
};
use crate::{answers::Version, policy::Audits};

/// A batch of expressions, each to be answered on its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// To how many significant digits two sides are compared before "agrees to D digits" is the answer.
    pub agree_digits: u32,
    /// The texts, as they were submitted.
    pub expressions: Texts,
    /// By which version they are answered.
    #[serde(default, skip_serializing_if = "Version::is_first")]
    pub answers: Version,
}

/// One expression for every integer from `first` to `last`, both included.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "RangeRecord", into = "RangeRecord")]
pub struct RangePiece {
    /// See [`Batch`].
    pub agree_digits: u32,
    /// The expression, and the name of its variable.
    pub body: RangeBody,
    /// The first value.
    pub first: i128,
    /// The last value, not below `first`.
    pub last: i128,
    /// See [`Batch`].
    pub answers: Version,
}

/// The encoding of a piece, whose fields are known by their places.
#[derive(Serialize, Deserialize)]
struct RangeRecord {
    agree_digits: u32,
    variable: String,
    body: String,
    first: i128,
    last: i128,
    #[serde(default, skip_serializing_if = "Version::is_first")]
    answers: Version,
}

impl From<RangeRecord> for RangePiece {
    fn from(record: RangeRecord) -> Self {
        let RangeRecord { agree_digits, variable, body, first, last, answers } = record;
        Self { agree_digits, body: RangeBody::new(variable, body), first, last, answers }
    }
}

impl From<RangePiece> for RangeRecord {
    fn from(piece: RangePiece) -> Self {
        let RangePiece { agree_digits, body, first, last, answers } = piece;
        let (variable, body) = (body.variable().to_owned(), body.text().to_owned());
        Self { agree_digits, variable, body, first, last, answers }
    }
}

impl Piece for Batch {
    fn answers(&self) -> Version {
        self.answers
    }

    fn today(&self) -> Option<Task> {
        (self.answers < Version::NEWEST).then(|| Self { answers: Version::NEWEST, ..self.clone() }.into())
    }

    fn audits(&self) -> Audits {
        Audits::Members
    }

    fn outcome_bytes_max(&self) -> u64 {
        answers_bytes_max(self.expressions.len() as u64)
    }

    fn weight(&self) -> Weight {
        if self.expressions.len() > 64 { Weight::Heavy } else { Weight::Light }
    }

    fn is_one_of_many(&self) -> bool {
        true
    }
}

impl Piece for RangePiece {
    fn engines(&self) -> &'static [Engine] {
        let has_kernel = self.body.expression().is_ok_and(Expression::has_kernel);
        if has_kernel { &[Engine::Cpu, Engine::Gpu] } else { &[Engine::Cpu] }
    }

    fn answers(&self) -> Version {
        self.answers
    }

    fn today(&self) -> Option<Task> {
        (self.answers < Version::NEWEST).then(|| Self { answers: Version::NEWEST, ..self.clone() }.into())
    }

    fn audits(&self) -> Audits {
        Audits::Members
    }

    fn outcome_bytes_max(&self) -> u64 {
        2 * OUTCOME_OVERHEAD_BYTES_MAX
    }

    fn weight(&self) -> Weight {
        if self.last.abs_diff(self.first) > 10_000 { Weight::Heavy } else { Weight::Light }
    }
}

/// The most bytes that correct answers to so many expressions can have.
pub(super) fn answers_bytes_max(expressions: u64) -> u64 {
    OUTCOME_OVERHEAD_BYTES_MAX * (1 + expressions)
}

/// How long a text is guessed to be.
const GUESSED_TEXT_BYTES: usize = 24;

/// The canonical bytes of a unit's task. A test holds them equal to those of a [`Batch`].
pub(super) fn batch_bytes(source: &Source, unit: &Unit, (agree_digits, answers): (u32, Version)) -> Vec<u8> {
    let expressions = Expressions { source, unit };
    // To look at all texts for their lengths would take longer than to move what is there once.
    let room = GUESSED_TEXT_BYTES * unit.expressions() as usize;
    codec::encode_with_room(&Written::Expressions { agree_digits, expressions, answers }, room)
}

/// The task, as far as it is written here.
#[derive(Serialize)]
enum Written<'p> {
    Expressions {
        agree_digits: u32,
        expressions: Expressions<'p>,
        #[serde(skip_serializing_if = "Version::is_first")]
        answers: Version,
    },
}

/// The texts of a unit.
struct Expressions<'p> {
    source: &'p Source,
    unit: &'p Unit,
}

impl Serialize for Expressions<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.unit.expressions() as usize))?;
        for text in self.source.texts(self.unit) {
            list.serialize_element(text)?;
        }
        list.end()
    }
}
