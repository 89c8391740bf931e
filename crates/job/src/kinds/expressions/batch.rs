//! Defines the two kinds of expression task: batches and subranges. A batch can be encoded directly from the
//! job's text, without first copying its expressions.

use expression::Expression;
use serde::{Deserialize, Serialize, Serializer, ser::SerializeSeq};
use wire::{codec, domain::Engine, limits::OUTCOME_OVERHEAD_BYTES_MAX};

use super::{PackedStrings, RangeBody, source::ExpressionStore, split::Unit};
use crate::{
    answers::Version,
    capability::Need,
    kinds::{
        Task,
        traits::{TaskKind, Weight},
    },
    policy::AuditMethod,
};

/// A batch with up to this many expressions takes milliseconds.
const LIGHT_EXPRESSIONS_MAX: usize = 64;
/// A range whose ends are at most this far apart takes milliseconds.
const LIGHT_RANGE_SPAN_MAX: u128 = 10_000;

/// A batch of independent expressions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The number of significant digits to which two sides are compared before the answer is "agrees to D
    /// digits".
    pub agree_digits: u32,
    /// The expressions as submitted.
    pub expressions: PackedStrings,
    #[serde(default, skip_serializing_if = "Version::is_first")]
    pub answers: Version,
    /// Multiplies the budgets of work.
    #[serde(default = "default_work", skip_serializing_if = "is_default_work")]
    pub work: u32,
}

/// The factor of the budgets unless the job asks for more.
pub const WORK_DEFAULT: u32 = 1;

const fn default_work() -> u32 {
    WORK_DEFAULT
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_default_work(work: &u32) -> bool {
    *work == WORK_DEFAULT
}

/// One expression, checked for every integer from `first` to `last` inclusive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "RangeRecord", into = "RangeRecord")]
pub struct RangeTask {
    /// See [`Batch`].
    pub agree_digits: u32,
    pub body: RangeBody,
    pub first: i128,
    /// At least `first`.
    pub last: i128,
    pub answers: Version,
}

/// The encoded form of a [`RangeTask`]. Fields are identified by position, so their order is fixed.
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

impl From<RangeRecord> for RangeTask {
    fn from(record: RangeRecord) -> Self {
        let RangeRecord { agree_digits, variable, body, first, last, answers } = record;
        Self { agree_digits, body: RangeBody::new(variable, body), first, last, answers }
    }
}

impl From<RangeTask> for RangeRecord {
    fn from(task: RangeTask) -> Self {
        let RangeTask { agree_digits, body, first, last, answers } = task;
        let variable = body.variable().to_owned();
        let body = body.text().to_owned();
        Self { agree_digits, variable, body, first, last, answers }
    }
}

impl TaskKind for Batch {
    fn needs(&self) -> Vec<Need> {
        self.answers.need().into_iter().collect()
    }

    fn upgraded(&self) -> Option<Task> {
        (self.answers < Version::NEWEST).then(|| Self { answers: Version::NEWEST, ..self.clone() }.into())
    }

    fn audits(&self) -> AuditMethod {
        AuditMethod::SampledItems
    }

    fn outcome_bytes_max(&self) -> u64 {
        answers_bytes_max(self.expressions.len() as u64)
    }

    fn weight(&self) -> Weight {
        let is_light = self.expressions.len() <= LIGHT_EXPRESSIONS_MAX && self.work == WORK_DEFAULT;
        if is_light { Weight::Light } else { Weight::Heavy }
    }

    fn is_cheap_to_recompute(&self) -> bool {
        self.work == WORK_DEFAULT
    }
}

impl TaskKind for RangeTask {
    fn engines(&self) -> &'static [Engine] {
        let has_kernel = self.body.expression().is_ok_and(Expression::has_kernel);
        if has_kernel { &[Engine::Cpu, Engine::Gpu] } else { &[Engine::Cpu] }
    }

    fn needs(&self) -> Vec<Need> {
        self.answers.need().into_iter().collect()
    }

    fn upgraded(&self) -> Option<Task> {
        (self.answers < Version::NEWEST).then(|| Self { answers: Version::NEWEST, ..self.clone() }.into())
    }

    fn audits(&self) -> AuditMethod {
        AuditMethod::SampledItems
    }

    fn outcome_bytes_max(&self) -> u64 {
        2 * OUTCOME_OVERHEAD_BYTES_MAX
    }

    fn weight(&self) -> Weight {
        if self.last.abs_diff(self.first) > LIGHT_RANGE_SPAN_MAX { Weight::Heavy } else { Weight::Light }
    }
}

/// The maximum size of a correct outcome for this number of expressions.
pub(super) fn answers_bytes_max(expressions: u64) -> u64 {
    OUTCOME_OVERHEAD_BYTES_MAX * (1 + expressions)
}

/// The estimated length of an expression, for sizing the buffer.
const ESTIMATED_TEXT_BYTES: usize = 24;

/// Returns the canonical encoding of a unit's task. A test checks that it equals the encoding of a [`Batch`].
pub(super) fn batch_bytes(
    source: &ExpressionStore,
    unit: &Unit,
    agree_digits: u32,
    answers: Version,
) -> Vec<u8> {
    let expressions = BorrowedExpressions { source, unit };
    // Summing the exact lengths would cost more than one reallocation.
    let capacity = ESTIMATED_TEXT_BYTES * unit.expressions() as usize;
    codec::encode_with_capacity(&BorrowedTask::Expressions { agree_digits, expressions, answers }, capacity)
}

/// A borrowed form of `Task::Expressions` with the same encoding.
#[derive(Serialize)]
enum BorrowedTask<'p> {
    Expressions {
        agree_digits: u32,
        expressions: BorrowedExpressions<'p>,
        #[serde(skip_serializing_if = "Version::is_first")]
        answers: Version,
    },
}

/// Serializes the expressions of a unit as a list.
struct BorrowedExpressions<'p> {
    source: &'p ExpressionStore,
    unit: &'p Unit,
}

impl Serialize for BorrowedExpressions<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.unit.expressions() as usize))?;
        for text in self.source.texts(self.unit) {
            list.serialize_element(text)?;
        }
        list.end()
    }
}
