//! Defines the errors common to all TOML files. Each message is one sentence that names the value, the limit
//! and the remedy.
//!
//! Values quoted from the file are truncated and stripped of control characters before they reach a terminal.

use wire::limits::NAME_BYTES_MAX;

/// The maximum number of characters quoted from a value. Long enough that a truncated token is still
/// recognized and redacted when the message is printed.
const QUOTED_CHARS_MAX: usize = NAME_BYTES_MAX;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TomlFault {
    /// A syntax error.
    #[error("not valid TOML: {message}")]
    Toml {
        /// The TOML parser's message.
        message: String,
    },
    #[error("unknown key `{key}`{place}; {help}")]
    UnknownKey {
        key: String,
        /// For example ` in [policy]`. Empty at the top level.
        place: String,
        /// Suggests the closest known key, or lists them all.
        help: String,
    },
    /// A required key is missing.
    #[error("missing key `{key}`{place}; add {example}")]
    Missing {
        key: String,
        /// For example ` in [digits]`. Empty at the top level.
        place: String,
        example: String,
    },
    #[error("`{key}` must be {expected}, not {found}; write {example}")]
    WrongType {
        key: String,
        /// The expected type with its article, such as "a string".
        expected: &'static str,
        /// The actual type with its article.
        found: &'static str,
        example: String,
    },
    #[error("`{key}` is {value}; it must be from {min} to {max}")]
    OutOfBounds { key: String, value: String, min: u64, max: u64 },
}

/// Prepares a value for use in a message: truncates it and replaces control characters with spaces.
#[must_use]
pub fn quoted(value: &str) -> String {
    let mut text: String = value
        .chars()
        .take(QUOTED_CHARS_MAX)
        .map(|character| if character.is_control() { ' ' } else { character })
        .collect();
    if value.chars().nth(QUOTED_CHARS_MAX).is_some() {
        text.push('…');
    }
    text
}
