//! Formats the tables of a job file as TOML.

use std::fmt::{self, Write as _};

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
