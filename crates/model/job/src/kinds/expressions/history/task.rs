//! Defines the task that checks a part of a range.

use expression::Expression;
use serde::{Deserialize, Serialize};
use wire::{domain::Engine, limits::OUTCOME_OVERHEAD_BYTES_MAX};

use super::body::RangeBody;
use crate::{
    answers::Version,
    capability::Need,
    kinds::{
        Task,
        traits::{TaskExtent, TaskKind, Weight},
    },
    policy::AuditMethod,
    strict_toml::quoted,
};

/// A range whose ends are at most this far apart takes milliseconds.
const LIGHT_RANGE_SPAN_MAX: u128 = 10_000;

/// One expression, checked for every integer from `first` to `last` inclusive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "RangeRecord", into = "RangeRecord")]
pub struct RangeTask {
    /// See [`Batch`](crate::expressions::Batch).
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

impl TaskKind for RangeTask {
    fn subject(&self) -> String {
        format!("a part of the range of `{}`", quoted(self.body.text()))
    }

    fn engines(&self) -> &'static [Engine] {
        let has_kernel = self.body.expression().is_ok_and(Expression::has_kernel);
        if has_kernel { &[Engine::Cpu, Engine::Gpu] } else { &[Engine::Cpu] }
    }

    fn needs(&self) -> Vec<Need> {
        self.answers.need().into_iter().collect()
    }

    fn upgraded(&self) -> Option<Task> {
        self.answers.upgraded().map(|answers| Self { answers, ..self.clone() }.into())
    }

    fn extent(&self) -> Option<TaskExtent> {
        let steps = self.last.abs_diff(self.first).saturating_add(1);
        Some(TaskExtent { routine: self.body.text().to_owned(), steps })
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
