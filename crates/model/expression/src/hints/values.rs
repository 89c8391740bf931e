//! Suggests corrections for invalid TOML lines in job files and settings files.

use super::numbers::parse_foreign_integer;

/// Characters that word processors substitute for a straight quotation mark.
const QUOTATION_MARKS: [char; 7] = ['“', '”', '„', '‟', '«', '»', '＂'];
/// A longer value is not taken for a word.
const WORD_BYTES_MAX: usize = 64;

/// Returns the remedy for a line that is not valid TOML.
#[must_use]
pub fn toml_line(line: &str) -> Option<String> {
    let line = line.trim();
    if line.starts_with("```") {
        return Some("remove this line, which marks a piece of code in a text".to_owned());
    }
    if line.contains(QUOTATION_MARKS) {
        return Some("write straight quotation marks, as in `\"pi\"`".to_owned());
    }
    match line.split_once('=') {
        Some((_, value)) => toml_value(value.split('#').next().unwrap_or_default().trim()),
        None if line.contains(':') => {
            Some("write `=` between a key and its value, and no braces around them".to_owned())
        }
        None => None,
    }
}

fn toml_value(value: &str) -> Option<String> {
    let is_word = |character: char| character.is_ascii_alphanumeric() || "-_./()".contains(character);
    let suggest = |remedy: &str| Some(format!("write `{remedy}` for `{value}`"));
    match value.to_ascii_lowercase().as_str() {
        "" => Some("the value is missing".to_owned()),
        "infinity" | "infinite" | "oo" | "∞" => Some("no key takes an infinite value".to_owned()),
        "true" | "yes" | "on" => suggest("true"),
        "false" | "no" | "off" => suggest("false"),
        _ => match parse_foreign_integer(value) {
            Some(number) => suggest(&grouped(number)),
            None if value.len() <= WORD_BYTES_MAX
                && value.starts_with(|first: char| first.is_ascii_alphabetic()) =>
            {
                value.chars().all(is_word).then(|| suggest(&format!("\"{value}\""))).flatten()
            }
            None => None,
        },
    }
}

/// Formats a number with `_` between groups of digits, as in `1_000`.
fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(2 * digits.len());
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push('_');
        }
        text.push(digit);
    }
    text
}
