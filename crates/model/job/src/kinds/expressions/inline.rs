//! Reads the `check` list of a job file, so that its errors are reported with the others of that file.

use std::{cell::Cell, sync::Arc};

use super::{
    fault::ExpressionsFault,
    shared_line::PlanRules,
    source::{ExpressionStore, SourceExpression},
    split::ExpressionSplit,
};
use crate::file::{AtOffset, JobFaults, TomlString, TomlStrings};

/// The `check` list of a job file.
#[derive(Debug, Clone)]
pub struct InlineChecks {
    texts: Arc<[String]>,
    has_kernel: bool,
}

impl InlineChecks {
    /// Checks the list `check` of the job file `text`, and adds its errors to `faults`.
    pub(super) fn read(
        text: &str,
        check: &AtOffset<TomlStrings<'_>>,
        rules: PlanRules,
        faults: &mut JobFaults,
    ) -> Option<Self> {
        let TomlStrings { texts: strings, all_strings } = &check.value;
        let texts: Arc<[String]> = strings.iter().map(|string| string.value.to_owned()).collect();
        let has_errors = Cell::new(!all_strings);
        let offset_of = |found: &SourceExpression<'_>, at: usize| {
            has_errors.set(true);
            file_offset(text, &strings[found.cursor as usize], at)
        };
        let split =
            ExpressionSplit::new(&ExpressionStore::Inline(Arc::clone(&texts)), rules, &offset_of, faults);
        if has_errors.get() || faults.is_full() {
            return None;
        }
        if split.units.is_empty() {
            faults.push(check.offset, ExpressionsFault::NoExpressions);
            return None;
        }
        Some(Self { texts, has_kernel: split.has_kernel })
    }

    #[must_use]
    pub fn texts(&self) -> &[String] {
        &self.texts
    }

    pub(super) fn store(&self) -> ExpressionStore {
        ExpressionStore::Inline(Arc::clone(&self.texts))
    }

    /// Returns whether a GPU kernel can compute any of its tasks.
    pub(super) fn has_kernel(&self) -> bool {
        self.has_kernel
    }
}

/// Ignores `has_kernel`, which is determined by the texts.
impl PartialEq for InlineChecks {
    fn eq(&self, other: &Self) -> bool {
        self.texts == other.texts
    }
}

impl Eq for InlineChecks {}

/// Ignores errors in the texts. Planning reports them.
impl From<Vec<String>> for InlineChecks {
    fn from(texts: Vec<String>) -> Self {
        let texts: Arc<[String]> = texts.into();
        let store = ExpressionStore::Inline(Arc::clone(&texts));
        let split = ExpressionSplit::new(&store, PlanRules::default(), &|_, _| 0, &mut JobFaults::default());
        Self { texts, has_kernel: split.has_kernel }
    }
}

/// Maps byte `at` of a TOML string's value to an offset in the file. For a string with escapes, returns the
/// start of the string.
pub(super) fn file_offset(text: &str, string: &TomlString<'_>, at: usize) -> usize {
    let written = &text[string.span.clone()];
    let start = string.span.start;
    // Without escapes, the value appears verbatim after one quote, or after three quotes and a newline.
    match written.find(string.value) {
        Some(value_start) if written.len() - string.value.len() <= 2 * value_start && value_start <= 5 => {
            start + value_start + at
        }
        _ => start,
    }
}
