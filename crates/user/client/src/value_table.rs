//! Makes the job of a table of values, and the table from that job's answers.

use std::fmt::Write as _;

use expression::ValueTable;
use job::plan::Plan;
use serde::Serialize;
use wire::{
    conclusion::{Conclusion, ConclusionKind},
    limits::{ATTACHED_FILE_BYTES_MAX, HITS_LISTED_MAX},
    thousands::{counted, with_commas},
};

use crate::exit::CommandError;

/// The file with the two columns, in the folder of `ask --out`.
pub const TABLE_FILE: &str = "table.txt";
/// Begins the job file of a table. Further keys of `[expressions]` may follow it.
pub(crate) const JOB_START: &str =
    "name = \"table\"\nkind = \"expressions\"\n\n[expressions]\nfile = \"rows.txt\"\n";

/// A table of values with its answers.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Table"))]
pub struct AnsweredTable {
    pub variable: String,
    /// The body of the table, as it was written.
    pub term: String,
    pub rows: Vec<TableRow>,
}

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct TableRow {
    /// The value of the variable: an integer, or an item of a list as it was written.
    pub at: String,
    pub answer: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// Present if the answer is neither proof nor disproof, as in a conclusion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lead: Option<String>,
    /// Present with `lead`, as in a conclusion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub presumed: Option<bool>,
}

/// Returns the file with an expression for each of these values.
pub(crate) fn list(table: &ValueTable, values: &[String]) -> Result<String, CommandError> {
    let list = table.list(values, usize::try_from(ATTACHED_FILE_BYTES_MAX).unwrap_or(usize::MAX));
    list.ok_or_else(|| {
        CommandError::Input(format!(
            "the rows of the table have more than the limit of {ATTACHED_FILE_BYTES_MAX} bytes; split its range"
        ))
    })
}

/// Returns the values of a table's variable from the answer to their search.
pub(crate) fn found_values(answer: &str, conclusion: &Conclusion) -> Result<Vec<String>, CommandError> {
    let reason = match conclusion.hits.filter(|_| conclusion.kind == ConclusionKind::Value) {
        None => format!("the rows of the table are not known; {}", conclusion.sentence),
        Some(0) => "the table has no row: its range is empty, or nothing passes its filter".to_owned(),
        Some(hits) if hits > u64::from(HITS_LISTED_MAX) => format!(
            "the table has {} rows, and the limit is {} if they must be searched for; split its range",
            with_commas(hits),
            with_commas(HITS_LISTED_MAX.into())
        ),
        Some(_) => return Ok(answer.split(", ").map(str::to_owned).collect()),
    };
    Err(CommandError::Input(reason))
}

impl AnsweredTable {
    /// `value` has the answers to the list of `values`, which `plan` has.
    pub(crate) fn of(table: ValueTable, values: Vec<String>, plan: &Plan, value: &str) -> Self {
        let rows = values.into_iter().zip(plan.answered_lines(value)).map(|(at, line)| TableRow {
            at,
            answer: line.answer.to_owned(),
            note: line.note.map(str::to_owned),
            presumed: line.open.as_ref().map(|open| open.is_presumed),
            lead: line.open.map(|open| open.lead),
        });
        Self { variable: table.variable, term: table.term, rows: rows.collect() }
    }

    /// Returns the two columns, as a b-file of the OEIS has them. A row without a proven answer is a comment.
    #[must_use]
    pub fn b_file(&self) -> String {
        let mut text = String::new();
        for TableRow { at, answer, lead, .. } in &self.rows {
            let at = at.replace(' ', "");
            // Writing to a string cannot fail.
            let _ = match lead {
                Some(lead) => writeln!(text, "# {at} {lead}"),
                None if answer.starts_with("refused") || answer.starts_with("undecided") => {
                    writeln!(text, "# {at} {answer}")
                }
                None if answer.starts_with("false") => writeln!(text, "{at} false"),
                // The parts of a complex number have blanks between them.
                None => writeln!(text, "{at} {}", answer.replace(' ', "")),
            };
        }
        text
    }

    /// Says how many values lack digits, if any does.
    pub(crate) fn remark_on_cut_values(&self) -> Option<String> {
        let is_cut = |row: &&TableRow| row.answer.contains(['…', '≈']) && !row.answer.starts_with("refused");
        let count = self.rows.iter().filter(is_cut).count() as u64;
        (count > 0).then(|| {
            format!(
                "the table does not have all digits of {}: `…` follows the proven digits, and `≈` marks a rounded number",
                counted(count, "value")
            )
        })
    }
}
