//! Formats the tables of a job file as TOML.

use std::fmt::{self, Write as _};

use wire::limits::NAME_BYTES_MAX;

#[derive(Debug, Default)]
pub(crate) struct TableWriter(String);

impl TableWriter {
    pub(crate) fn into_text(self) -> String {
        self.0
    }

    pub(crate) fn heading(&mut self, heading: &str) {
        self.0.push('\n');
        self.0.push_str(heading);
        self.0.push('\n');
    }

    /// Writes the value without quoting.
    pub(crate) fn plain(&mut self, key: &str, value: impl fmt::Display) {
        // Writing to a `String` cannot fail.
        let _ = writeln!(self.0, "{key} = {value}");
    }

    /// Writes the value as an escaped TOML string.
    pub(crate) fn text(&mut self, key: &str, value: &str) {
        self.plain(key, string(value));
    }

    pub(crate) fn list(&mut self, key: &str, values: &[impl AsRef<str>]) {
        self.plain(key, list(values));
    }
}

pub(crate) fn string(value: &str) -> String {
    toml::Value::from(value).to_string()
}

pub(crate) fn list(values: &[impl AsRef<str>]) -> String {
    let strings: Vec<String> = values.iter().map(|value| string(value.as_ref())).collect();
    format!("[{}]", strings.join(", "))
}

/// Writes a job file of this kind that is named after `file_name`, and has it as its only key `file`.
pub(crate) fn job_for_file(kind: &str, file_name: &str) -> String {
    let stem = file_name.rsplit_once('.').map_or(file_name, |(stem, _)| stem).to_ascii_lowercase();
    let words: Vec<&str> = stem
        .split(|character: char| !character.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();
    let mut name = if words.is_empty() { kind.to_owned() } else { words.join("-") };
    name.truncate(NAME_BYTES_MAX);
    let file = string(
        &file_name.replace(|character: char| character.is_control() || "\\:".contains(character), "-"),
    );
    format!("name = \"{name}\"\nkind = \"{kind}\"\n[{kind}]\nfile = {file}\n")
}
