//! Normalizes expressions as users type them. Rejects ambiguous expressions and warns about ones that may not
//! mean what the user intended.

use std::collections::BTreeMap;

use expression::{
    left_out_ends,
    spelling::Respeller,
    typed::{self, Note},
};
use toml::de::DeTable;
use wire::limits::JOB_FILE_BYTES_MAX;

use super::{ExpressionSource, classify::excerpt, fault::ExpressionsFault, table_file};
use crate::{
    file::{JobFaults, JobFileErrors, string},
    kinds::{NormalizedInput, traits::RepairedJob},
};

/// Returns the byte offset and the error if `text` is ambiguous.
pub(super) fn find_ambiguity(text: &str) -> Option<(usize, ExpressionsFault)> {
    let ambiguity = typed::find_ambiguity(text)?;
    let excerpt = excerpt(&ambiguity, text);
    Some((ambiguity.span.start, ExpressionsFault::Ambiguous { message: ambiguity.message, excerpt }))
}

/// Collects warnings for the inline expressions, or normalizes and checks the expression file.
pub(super) fn normalize(
    source: &ExpressionSource,
    file: Option<String>,
) -> Result<NormalizedInput, JobFileErrors> {
    let mut notes = NoteCounts::default();
    let (ExpressionSource::File(name), Some(text)) = (source, file) else {
        if let ExpressionSource::Inline(checks) = source {
            for (number, text) in (1..).zip(checks.texts()) {
                notes.collect_from(number, text.trim());
            }
        }
        return Ok(NormalizedInput {
            notes: notes.into_messages("expression "),
            ..NormalizedInput::default()
        });
    };
    let mut respeller = Respeller::default();
    let text = respeller.respell(&typed::normalize(&text)).into_owned();
    let mut faults = JobFaults::default();
    let mut start = 0;
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        let expression = line.trim();
        notes.collect_from(number, expression);
        if !expression.starts_with('#')
            && let Some((at, fault)) = find_ambiguity(expression)
        {
            faults.push(start + line.len() - line.trim_start().len() + at, fault);
        }
        start += line.len();
    }
    let rows = match table_file::rows_of(&text).transpose() {
        Ok(rows) => rows,
        Err((at, fault)) => {
            faults.push(at, fault);
            None
        }
    };
    if !faults.is_empty() {
        return Err(faults.into_errors(&text, Some(name)));
    }
    let mut notes = notes.into_messages(&format!("{name}:"));
    if rows.is_some() {
        let written = text.lines().map(str::trim).rfind(|line| !line.is_empty() && !line.starts_with('#'));
        notes
            .extend(written.into_iter().flat_map(left_out_ends::notes).map(|note| format!("{name}: {note}")));
    }
    notes.extend(respeller.note().map(|note| format!("{name}: {note}")));
    Ok(NormalizedInput { file: Some(rows.unwrap_or(text).into()), notes, ..NormalizedInput::default() })
}

/// Normalizes the symbols in a job file's `check` list. Returns `None` if nothing changes.
pub(super) fn respelled_job(text: &str) -> Option<RepairedJob> {
    let table = (text.len() <= JOB_FILE_BYTES_MAX).then(|| DeTable::parse(text))?.ok()?;
    let checks = table.get_ref().get("expressions")?.get_ref().get("check")?.get_ref().as_array()?;
    let mut respeller = Respeller::default();
    let mut job = String::new();
    let mut copied = 0;
    for check in checks {
        let written = check.get_ref().as_str()?;
        let plain = respeller.respell(written);
        if plain != written {
            job.extend([text.get(copied..check.span().start)?, &string(&plain)]);
            copied = check.span().end;
        }
    }
    Some(RepairedJob { text: job + &text[copied..], note: respeller.note()? })
}

/// Returns whether `text` is a bare list of expressions. Its first lines must have nothing that looks like TOML. One of them
/// must be an expression or a definition, or else they must look more like faulty expressions than like a faulty job file.
pub(super) fn is_list(text: &str) -> bool {
    const LINES: usize = 20;
    let lines =
        text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')).take(LINES);
    let looks_like_toml = |line: &str| {
        line.starts_with('[')
            || line.split_once('=').is_some_and(|(_, value)| value.trim_start().starts_with(['"', '\'']))
    };
    let is_valid = |line: &str| {
        let line = Respeller::default().respell(&typed::normalize(line)).into_owned();
        expression::is_expression(&line) || expression::is_definition(&line)
    };
    let is_mistyped = || lines.clone().any(resembles_expression) && !lines.clone().any(resembles_job_file);
    !lines.clone().any(looks_like_toml) && (lines.clone().any(is_valid) || is_mistyped())
}

fn resembles_expression(line: &str) -> bool {
    let has_mathematics = line.contains(|sign: char| sign.is_ascii_digit() || "(+*/^<>=".contains(sign));
    has_mathematics && !line.contains(|sign: char| sign.is_control() && sign != '\t')
}

/// Returns whether the line begins with a key that job files have, or is JSON.
fn resembles_job_file(line: &str) -> bool {
    let key = line.trim_start_matches('"').split(|sign: char| !sign.is_ascii_alphabetic()).next();
    line.starts_with('{')
        || key
            .is_some_and(|key| ["name", "kind", "description"].iter().any(|it| it.eq_ignore_ascii_case(key)))
}

/// Each distinct warning, with the number of its first line or expression and its count.
#[derive(Debug, Default)]
struct NoteCounts(BTreeMap<Note, (usize, usize)>);

impl NoteCounts {
    fn collect_from(&mut self, number: usize, expression: &str) {
        for note in typed::notes(expression) {
            self.0.entry(note).or_insert((number, 0)).1 += 1;
        }
    }

    /// Returns one sentence per warning. `prefix` precedes the line or expression number.
    fn into_messages(self, prefix: &str) -> Vec<String> {
        let messages = self.0.into_iter().map(|(note, (number, count))| match count {
            1 => format!("{prefix}{number}: {note}"),
            _ => format!("{prefix}{number}, and {} more: {note}", count - 1),
        });
        messages.collect()
    }
}
