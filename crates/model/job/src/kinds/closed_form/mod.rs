//! Implements jobs of kind `digits` whose constant is an expression.
//!
//! A task holds only the text. Every program derives the graphs from it, so better rules change no task and no outcome.

mod constant;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::{
    domain::Engine,
    formula::Formula,
    limits::{DECIMALS_MAX, INTEGER_DIGITS_MAX},
    thousands::with_commas,
};

pub use super::decimals::CLOSED_FORMS;
pub use constant::{ClosedForm, ClosedFormError, LoweredForm};

use crate::{
    answers::Version,
    capability::Need,
    file::{AtOffset, JobFaults, JobFileErrors, Section, TableWriter, quoted},
    kinds::{
        Work,
        decimals::{self, Decimals, EXECUTION, OneTask},
        digits::Digits,
        traits::{DerivedFormulas, Execution, TaskKind, TaskList, TaskSample, WorkKind},
    },
    policy::{AuditMethod, TaskMethods},
    value::ValueForm,
};

/// The first decimals of a closed form, truncated towards zero.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClosedFormDigits {
    pub constant: ClosedForm,
    /// The number of digits after the point, at most [`DECIMALS_MAX`].
    pub decimals: u64,
}

/// Parses a `[digits]` table that has no claim. A named constant keeps the task that released workers know.
pub(super) fn read_decimals(section: &Section<'_>, faults: &mut JobFaults) -> Option<Work> {
    let text = section.required("constant", "`constant = \"pi\"`", faults, Section::string);
    let decimals =
        section.required("decimals", "`decimals = 1_000_000`", faults, |section, key, example, faults| {
            section.integer(key, 1..=DECIMALS_MAX, example, faults)
        });
    let text = text?;
    // Whitespace, as in `sqrt( 2 )`, is ignored.
    let name: String = text.value.split_whitespace().collect();
    if let Some(constant) = name.parse().ok().filter(|_| !section.has("equals")) {
        return Some(Digits { constant, decimals: decimals?.value }.into());
    }
    let constant = read_closed_form(&text, section, faults)?;
    Some(ClosedFormDigits { constant, decimals: decimals?.value }.into())
}

/// Parses the text of the key `constant`, and the key `equals`.
pub(super) fn read_closed_form(
    text: &AtOffset<&str>,
    section: &Section<'_>,
    faults: &mut JobFaults,
) -> Option<ClosedForm> {
    let equals = section.string("equals", "`equals = \"4 * atan(1)\"`", faults);
    let constant = ClosedForm::parse(text.value).map_err(|error| faults.push(text.offset, error)).ok()?;
    let with_equals =
        |text, offset| constant.clone().with_equals(text).map_err(|error| faults.push(offset, error)).ok();
    equals.and_then(with_equals).or(constant)
}

impl WorkKind for ClosedFormDigits {
    fn name(&self) -> &'static str {
        "digits"
    }

    fn methods(&self) -> TaskMethods {
        TaskMethods::of(self.formulas(), self.engines(), self.audits())
    }

    fn states_identity(&self) -> bool {
        self.constant.equals().is_some()
    }

    fn value_form(&self) -> ValueForm {
        ValueForm::Outcome
    }

    fn write(&self, table: &mut TableWriter) {
        table.text("constant", self.constant.text());
        if let Some(equals) = self.constant.equals() {
            table.text("equals", equals);
        }
        table.plain("decimals", self.decimals);
    }

    fn plan(&self, _file: Option<Arc<str>>, _answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors> {
        Ok(Arc::new(OneTask(self.clone())))
    }
}

impl TaskKind for ClosedFormDigits {
    fn subject(&self) -> String {
        self.summary()
    }

    fn formulas(&self) -> &'static [Formula] {
        self.constant.formulas()
    }

    fn derived_formulas(&self) -> Option<&dyn DerivedFormulas> {
        Some(&self.constant)
    }

    fn engines(&self) -> &'static [Engine] {
        decimals::engines(self.decimals)
    }

    fn audits(&self) -> AuditMethod {
        AuditMethod::Residues
    }

    fn audit_error_log2(&self) -> Option<i32> {
        Some(decimals::audit_error_log2(self.decimals))
    }

    fn execution(&self) -> Execution {
        EXECUTION
    }

    fn samples(&self, formula: Formula) -> Vec<TaskSample> {
        let mut samples =
            decimals::samples(self.decimals, formula, |decimals| Self { decimals, ..self.clone() }.into());
        let may_be_slow = self.constant.lowered(formula).is_some_and(|LoweredForm { graph, .. }| {
            (0..graph.expressions.len()).any(|index| self.decimals <= graph.decimals_max(index))
        });
        if may_be_slow {
            // This turns the growth of binary splitting into that of the evaluator, which is about quadratic.
            for sample in &mut samples {
                sample.time_factor = sample.time_factor.powf(1.5);
            }
        }
        samples
    }

    fn outcome_bytes_max(&self) -> u64 {
        decimals::outcome_bytes_max(self.decimals).saturating_add(INTEGER_DIGITS_MAX)
    }

    fn witness_bytes_max(&self) -> u64 {
        decimals::witness_bytes_max(self.decimals)
    }

    fn needs(&self) -> Vec<Need> {
        vec![CLOSED_FORMS.at_least(if self.constant.has_solution() { 2 } else { 1 })]
    }
}

impl Decimals for ClosedFormDigits {
    fn decimals(&self) -> u64 {
        self.decimals
    }

    fn summary(&self) -> String {
        let plural = if self.decimals == 1 { "" } else { "s" };
        format!("{} decimal{plural} of {}", with_commas(self.decimals), quoted(self.constant.text()))
    }
}
