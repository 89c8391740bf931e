//! Parses TOML strictly: rejects unknown keys and wrong types, and reports all errors at once with line,
//! column and remedy. Used for job files and for the configuration file.
//!
//! [`parse`] returns the valid parts of a document, a [`Section`] reads one table, and [`Faults`] collects
//! the errors. Its parameter `F` is the caller's error type, which wraps this module's [`TomlFault`].

mod fault;
mod faults;
mod section;

use expression::hints;
use toml::de::DeTable;
use wire::limits::FILE_RECOVERY_BYTES_MAX;

pub use expression::hints::{did_you_mean, nearest};
pub use fault::{TomlFault, quoted};
pub use faults::{FaultReport, Faults, PositionedFault, position};
pub use section::{AtOffset, Section, TableKeys, TomlField, TomlString, TomlStrings};

/// Parses as much of `text` as possible, and adds any syntax errors to `faults`.
pub fn parse<'t, F: From<TomlFault>>(text: &'t str, faults: &mut Faults<F>) -> DeTable<'t> {
    // The first pass stops at the first error. Only a small file is parsed again to collect all errors,
    // because each error takes about a hundred times the memory of the byte that caused it.
    let first = match DeTable::parse(text) {
        Ok(table) => return table.into_inner(),
        Err(error) => error,
    };
    let (table, errors) = if text.len() <= FILE_RECOVERY_BYTES_MAX {
        let (table, errors) = DeTable::parse_recoverable(text);
        (table.into_inner(), errors)
    } else {
        (DeTable::new(), vec![first])
    };
    let end = text.len()..text.len();
    let with_offsets = errors.iter().map(|error| {
        let span = error.span().unwrap_or_else(|| end.clone());
        (span.start, (error.message(), span))
    });
    faults.push_toml(text, with_offsets, |(message, span), line| match (message, text.get(span)) {
        ("duplicate key", Some(key)) => format!("`{}` is already there; keep one of the two", quoted(key)),
        (message, _) => hints::toml_line(line).unwrap_or_else(|| message.to_owned()),
    });
    table
}
