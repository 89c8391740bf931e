//! Validates the names of workers and operators. Names appear in all kinds of output, so each must fit on one
//! line.

use wire::limits::NAME_BYTES_MAX;

/// # Errors
/// A message that states the limits, unless the name has 1 to [`NAME_BYTES_MAX`] bytes and no control
/// characters.
pub fn parse_name(text: &str) -> Result<String, String> {
    if text.is_empty() || text.len() > NAME_BYTES_MAX || text.chars().any(char::is_control) {
        return Err(format!("a name has from 1 to {NAME_BYTES_MAX} bytes and no control characters"));
    }
    Ok(text.to_owned())
}

/// Returns the host name, which is the default worker name.
#[must_use]
pub fn host_name() -> String {
    let raw = system::machine::host_name().or_else(|| std::env::var("HOSTNAME").ok()).unwrap_or_default();
    let mut name: String =
        raw.trim().chars().filter(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.')).collect();
    name.truncate(NAME_BYTES_MAX);
    if name.is_empty() { "worker".to_owned() } else { name }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_name_is_refused_with_the_limit() {
        assert_eq!(parse_name("Ada's lab").as_deref(), Ok("Ada's lab"));
        assert!(parse_name(&"a".repeat(NAME_BYTES_MAX)).is_ok());
        for bad in [String::new(), "a\nb".to_owned(), "a".repeat(NAME_BYTES_MAX + 1)] {
            assert!(parse_name(&bad).is_err_and(|reason| reason.contains("from 1 to 64 bytes")), "{bad:?}");
        }
    }
}
