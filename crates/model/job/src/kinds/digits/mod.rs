//! Implements the job kind `digits`, which computes the first decimals of a constant in a single task. A
//! table with a `claim` is verified instead ([`super::claims`]).

mod constant;
pub mod graph;
mod known_series;
pub(super) mod lowering;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::{domain::Engine, formula::Formula, thousands::with_commas};

pub use super::decimals::audit_error_log2;
pub(super) use super::decimals::{
    Decimals, EXECUTION, LONG_DECIMALS, OneTask, engines, needs, outcome_bytes_max, samples,
    witness_bytes_max,
};
pub use constant::{Constant, ConstantError};
pub use known_series::logarithm;
pub use lowering::graph_of_named;

use crate::{
    answers::Version,
    capability::Need,
    file::{JobFileErrors, TableWriter},
    kinds::{
        Outcome,
        traits::{Execution, OutcomeKind, TaskKind, TaskList, TaskSample, Weight, WorkKind},
    },
    policy::{AuditMethod, TaskMethods},
    value::ValueForm,
};

/// Up to this number of decimals, a task takes milliseconds.
const LIGHT_DECIMALS_MAX: u64 = 20_000;
/// Fewer decimals determine no window of hexadecimal digits that an audit could compare.
pub const HEXADECIMAL_AUDIT_DECIMALS_MIN: u64 = 39;

/// The first `decimals` decimals of a constant, truncated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digits {
    pub constant: Constant,
    /// The number of digits after the point, at most [`wire::limits::DECIMALS_MAX`].
    pub decimals: u64,
}

impl WorkKind for Digits {
    fn name(&self) -> &'static str {
        "digits"
    }

    fn methods(&self) -> TaskMethods {
        TaskMethods::of(self.formulas(), self.engines(), self.audits())
    }

    fn value_form(&self) -> ValueForm {
        ValueForm::Outcome
    }

    fn write(&self, table: &mut TableWriter) {
        table.text("constant", &self.constant.to_string());
        table.plain("decimals", self.decimals);
    }

    fn plan(&self, _file: Option<Arc<str>>, _answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors> {
        Ok(Arc::new(OneTask(*self)))
    }
}

impl TaskKind for Digits {
    fn subject(&self) -> String {
        self.summary()
    }

    fn formulas(&self) -> &'static [Formula] {
        self.constant.formulas()
    }

    fn formula_caveat(&self, used: &[Formula]) -> Option<String> {
        let used = self.formulas().iter().filter(|formula| used.contains(formula));
        let graphs: Vec<_> = used.filter_map(|formula| graph_of_named(self.constant, *formula)).collect();
        graph::caveat(&graphs.iter().collect::<Vec<_>>())
    }

    fn engines(&self) -> &'static [Engine] {
        engines(self.decimals)
    }

    fn audits(&self) -> AuditMethod {
        AuditMethod::Residues
    }

    fn audit_error_log2(&self) -> Option<i32> {
        Some(audit_error_log2(self.decimals))
    }

    fn audits_by_second_series(&self) -> bool {
        self.constant.hexadecimal().is_some() && self.decimals >= HEXADECIMAL_AUDIT_DECIMALS_MIN
    }

    fn execution(&self) -> Execution {
        EXECUTION
    }

    fn samples(&self, formula: Formula) -> Vec<TaskSample> {
        samples(self.decimals, formula, |decimals| Self { decimals, ..*self }.into())
    }

    fn outcome_bytes_max(&self) -> u64 {
        outcome_bytes_max(self.decimals)
    }

    fn witness_bytes_max(&self) -> u64 {
        witness_bytes_max(self.decimals)
    }

    fn needs(&self) -> Vec<Need> {
        needs(self.decimals)
    }

    fn weight(&self) -> Weight {
        if self.decimals > LIGHT_DECIMALS_MAX { Weight::Heavy } else { Weight::Light }
    }
}

impl Decimals for Digits {
    fn decimals(&self) -> u64 {
        self.decimals
    }

    fn summary(&self) -> String {
        let Self { constant, decimals } = self;
        let plural = if *decimals == 1 { "" } else { "s" };
        format!("{} decimal{plural} of {constant}", with_commas(*decimals))
    }
}

impl OutcomeKind for String {
    fn mismatch_message(&self) -> &'static str {
        "digits where none were asked for"
    }

    /// Changes the middle digit.
    fn falsified(&self) -> Outcome {
        let middle = self.len() / 2;
        let mut digits = self.bytes().enumerate().skip(middle);
        let at = digits.find(|(_, byte)| byte.is_ascii_digit()).map_or(0, |(at, _)| at);
        let changed = |(index, character): (usize, char)| match character.to_digit(10) {
            Some(digit) if index == at => char::from_digit((digit + 1) % 10, 10).unwrap_or(character),
            _ => character,
        };
        Outcome::Digits(self.chars().enumerate().map(changed).collect())
    }
}
