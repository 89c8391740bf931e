//! Turns a file whose only expression is a table of values into the list of its rows.

use expression::{Definitions, TableRows, ValueTable};
use wire::limits::ATTACHED_FILE_BYTES_MAX;

use super::{
    classify::{LineFault, syntax_fault},
    fault::ExpressionsFault,
};

/// Returns the list, or an error with its offset in `file`. Returns `None` for any other file.
pub(super) fn rows_of(file: &str) -> Option<Result<String, LineFault>> {
    let mut lines = file.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let last = lines.next_back().filter(|last| last.contains("table"))?;
    let mut definitions = Definitions::default();
    if !lines.all(|line| definitions.take(line) == Ok(true)) {
        return None;
    }
    let line = definitions.complete(last, definitions.count()).ok()?;
    let offset = last.as_ptr().addr() - file.as_ptr().addr();
    Some(match ValueTable::parse(&line.statement)? {
        Ok(table) => list_of(&table).map_err(|fault| (offset, fault)),
        Err(mut error) => {
            error.span = line.offset_in_line(error.span.start)..line.offset_in_line(error.span.end);
            let (at, fault) = syntax_fault(error, last);
            Err((offset + at, fault))
        }
    })
}

fn list_of(table: &ValueTable) -> Result<String, ExpressionsFault> {
    let TableRows::Listed(rows) = &table.rows else { return Err(ExpressionsFault::TableNeedsSearch) };
    let bytes_max = usize::try_from(ATTACHED_FILE_BYTES_MAX).unwrap_or(usize::MAX);
    table.list(rows, bytes_max).ok_or(ExpressionsFault::TableTooLong)
}
