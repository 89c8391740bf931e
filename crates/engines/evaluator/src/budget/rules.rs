//! Defines the settings by which a task's expressions are evaluated.

use job::answers::Version;
use wire::limits::AGREE_DIGITS_MAX;

use crate::choices::Choices;

/// The evaluation settings of a task.
#[derive(Debug, Clone, Copy)]
pub struct AnswerRules {
    /// The number of significant digits to which inexact sides are compared, from 1 to [`AGREE_DIGITS_MAX`].
    pub agree_digits: u32,
    /// What the task's version of answers does.
    pub choices: &'static Choices,
    /// Multiplies the budgets of work. At least 1.
    pub work: u32,
}

impl AnswerRules {
    /// Returns the rules for newly submitted tasks.
    #[must_use]
    pub fn newest(agree_digits: u32) -> Self {
        Self { agree_digits, choices: Choices::of(Version::NEWEST), work: 1 }
    }

    pub(crate) fn digits(self) -> u32 {
        self.agree_digits.clamp(1, AGREE_DIGITS_MAX)
    }

    pub(crate) fn work_factor(self) -> u32 {
        if self.choices.takes_work_factor { self.work.max(1) } else { 1 }
    }

    /// Multiplies a default budget by the factor of work.
    pub(crate) fn budget_units(self, units: u64) -> u64 {
        units.saturating_mul(self.work_factor().into())
    }
}
