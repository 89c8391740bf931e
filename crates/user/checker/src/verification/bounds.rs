//! Compares the file of bounds in a results folder with the bounds that its certificate proves.

use std::path::PathBuf;

use client::exit::CommandError;
use job::plan::{Remainder, ResultAssembler};
use record::certificate::Findings;
use wire::status::JobState;

use super::{VerifyOptions, value};
use crate::comparison::Compared;

/// Returns the file if it was compared, which it is together with the value of an unfinished job. `assembler` has all
/// outcomes.
pub(super) fn compare(
    assembler: &ResultAssembler<'_>,
    findings: &Findings,
    options: &VerifyOptions,
) -> Result<Option<PathBuf>, CommandError> {
    let beside_value = options.value.as_ref().map(|value| value.with_file_name(Remainder::BOUNDS_FILE));
    let Some(path) = beside_value.filter(|path| path.is_file()) else { return Ok(None) };
    let is_finished = findings.over.is_some_and(|over| over.state == JobState::Reconciled);
    let bounds = match assembler.remainder() {
        Some(remainder) => remainder.bounds,
        None if is_finished => return Ok(None),
        None => String::new(),
    };
    match value::compare_text(&bounds, &path) {
        Ok(Compared::Same { .. }) => Ok(Some(path)),
        Ok(Compared::Differs(difference)) => Err(CommandError::Unproven(format!(
            "{} does not have the bounds that the certificate proves: {difference}",
            path.display()
        ))),
        Err(source) => Err(CommandError::File { action: "read", path, source }),
    }
}
