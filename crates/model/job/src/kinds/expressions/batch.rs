//! Defines the task that answers a batch of expressions. It can be encoded directly from the job's text, without
//! first copying its expressions.

use serde::{
    Deserialize, Serialize, Serializer,
    ser::{SerializeSeq, SerializeStruct},
};
use wire::{codec, limits::OUTCOME_OVERHEAD_BYTES_MAX};

use super::{
    PackedStrings,
    audited_chains::{AuditedLines, has_chains},
    known_scan::KnownScan,
    long_tests::has_long_tests,
    request_samples::RequestingLine,
    scan_task::names_powers,
    shared_line::{PlanRules, WORK_DEFAULT, budget_growth},
    split::{ExpressionSplit, SplitUnit},
};
use crate::{
    answers::Version,
    capability::Need,
    kinds::{
        Outcome, Task,
        traits::{Execution, RequestedWork, TaskKind, Weight},
    },
    policy::AuditMethod,
};

/// A batch with up to this many expressions takes milliseconds.
const LIGHT_EXPRESSIONS_MAX: usize = 64;

/// A batch of independent expressions.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Batch {
    /// The number of significant digits to which two sides are compared before the answer is "agrees to D
    /// digits".
    pub agree_digits: u32,
    /// The expressions as submitted.
    pub expressions: PackedStrings,
    #[serde(default)]
    pub answers: Version,
    /// Multiplies the budgets of work.
    #[serde(default = "default_work")]
    pub work: u32,
    /// The results of the scans that the batch's only expression has requested, in the order of the requests.
    #[serde(default)]
    pub known: Vec<KnownScan>,
}

/// Omits the fields that have their defaults. Fields are identified by position, so `work` stays if `known` follows.
impl Serialize for Batch {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_known = !self.known.is_empty();
        let has_work = has_known || !is_default_work(&self.work);
        let has_answers = has_known || !self.answers.is_first();
        let length = 2 + usize::from(has_answers) + usize::from(has_work) + usize::from(has_known);
        let mut fields = serializer.serialize_struct("Batch", length)?;
        fields.serialize_field("agree_digits", &self.agree_digits)?;
        fields.serialize_field("expressions", &self.expressions)?;
        if has_answers {
            fields.serialize_field("answers", &self.answers)?;
        }
        if has_work {
            fields.serialize_field("work", &self.work)?;
        }
        if has_known {
            fields.serialize_field("known", &self.known)?;
        }
        fields.end()
    }
}

const fn default_work() -> u32 {
    WORK_DEFAULT
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_default_work(work: &u32) -> bool {
    *work == WORK_DEFAULT
}

impl Batch {
    /// Returns whether a line may test a long number for primality. Its audit then has a witness.
    #[must_use]
    pub fn has_chains(&self) -> bool {
        self.expressions.iter().any(|text| has_chains(text, self.answers))
    }

    #[must_use]
    pub fn audited_lines(&self) -> AuditedLines {
        AuditedLines::of(&self.expressions, self.answers)
    }
}

impl TaskKind for Batch {
    fn subject(&self) -> String {
        "a list of expressions".to_owned()
    }

    fn requested_work(&self, outcome: &Outcome) -> Vec<RequestedWork> {
        let Outcome::Answers(answers) = outcome else { return Vec::new() };
        let line = RequestingLine { agree_digits: self.agree_digits, work: self.work, answers: self.answers };
        self.expressions
            .iter()
            .zip(answers)
            .filter_map(|(text, answer)| line.requested_work(text, answer))
            .collect()
    }

    fn may_have_long_powers(&self) -> bool {
        self.expressions.iter().any(|text| names_powers(text, self.answers))
    }

    fn needs(&self) -> Vec<Need> {
        self.answers.need().into_iter().collect()
    }

    fn upgraded(&self) -> Option<Task> {
        self.answers.upgraded().map(|answers| Self { answers, ..self.clone() }.into())
    }

    fn audits(&self) -> AuditMethod {
        AuditMethod::SampledItems
    }

    fn has_audited_chains(&self) -> bool {
        self.has_chains()
    }

    fn is_evaluated_by_audits(&self) -> bool {
        self.audited_lines().are_audited_whole()
    }

    fn outcome_bytes_max(&self) -> u64 {
        answers_bytes_max(self.expressions.len() as u64)
    }

    fn weight(&self) -> Weight {
        let budgets = self.expressions.len() as u64 * budget_growth(self.agree_digits, self.answers);
        let is_light =
            budgets <= LIGHT_EXPRESSIONS_MAX as u64 && self.work == WORK_DEFAULT && !self.has_long_tests();
        if is_light { Weight::Light } else { Weight::Heavy }
    }

    fn is_cheap_to_recompute(&self) -> bool {
        self.work == WORK_DEFAULT && budget_growth(self.agree_digits, self.answers) == 1
    }

    fn execution(&self) -> Execution {
        Execution { is_resumable: self.has_long_tests(), ..Execution::default() }
    }
}

impl Batch {
    /// Returns whether a line may take a minute, with the allowance that versions from 10 on have for that. The first
    /// lines stand for a long list.
    #[must_use]
    pub fn has_long_tests(&self) -> bool {
        self.answers.cuts_by_work() && self.expressions.iter().take(LIGHT_EXPRESSIONS_MAX).any(has_long_tests)
    }
}

/// The maximum size of a correct outcome for this number of expressions.
pub(super) fn answers_bytes_max(expressions: u64) -> u64 {
    OUTCOME_OVERHEAD_BYTES_MAX * (1 + expressions)
}

/// The estimated length of an expression, for sizing the buffer.
const ESTIMATED_TEXT_BYTES: usize = 24;

/// Returns the canonical encoding of a unit's task. A test checks that it equals the encoding of a [`Batch`].
pub(super) fn batch_bytes(split: &ExpressionSplit, unit: &SplitUnit) -> Vec<u8> {
    let PlanRules { agree_digits, answers, work, .. } = split.rules;
    let expressions = BorrowedExpressions { split, unit };
    // Summing the exact lengths would cost more than one reallocation.
    let capacity = ESTIMATED_TEXT_BYTES * unit.expressions() as usize;
    codec::encode_with_capacity(
        &BorrowedTask::Expressions { agree_digits, expressions, answers, work },
        capacity,
    )
}

/// A borrowed form of `Task::Expressions` with the same encoding.
#[derive(Serialize)]
enum BorrowedTask<'p> {
    Expressions {
        agree_digits: u32,
        expressions: BorrowedExpressions<'p>,
        #[serde(skip_serializing_if = "Version::is_first")]
        answers: Version,
        #[serde(skip_serializing_if = "is_default_work")]
        work: u32,
    },
}

/// Serializes the expressions of a unit as a list.
struct BorrowedExpressions<'p> {
    split: &'p ExpressionSplit,
    unit: &'p SplitUnit,
}

impl Serialize for BorrowedExpressions<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.unit.expressions() as usize))?;
        for line in self.split.completed(self.unit) {
            list.serialize_element(&*line.statement)?;
        }
        list.end()
    }
}
