//! Reads a Python script as people save it, and returns the bytes that the runtime compiles.
//!
//! A script that declares its encoding in a coding line (PEP 263) keeps its bytes, so Python's own codec decodes it.
//! Any other becomes UTF-8 with `\n`, so it has the same digest whichever editor has saved it.

use std::ops::Range;

use crate::text_file::{self, ReadError};

/// # Errors
/// [`ReadError`] if the bytes are not text.
pub fn of_bytes(bytes: Vec<u8>) -> Result<Vec<u8>, ReadError> {
    // A byte order mark hides the first line here, and with it the second. So the mark takes precedence.
    if foreign_coding(&bytes).is_some() && !bytes.contains(&0) {
        return Ok(bytes);
    }
    text_file::decode(bytes).map(of_text)
}

/// Encodes a script that is already decoded, and makes its coding line say so.
#[must_use]
pub fn of_text(mut text: String) -> Vec<u8> {
    if let Some(name) = foreign_coding(text.as_bytes()) {
        text.replace_range(name, "utf-8");
    }
    text.into_bytes()
}

/// Returns the position of the encoding's name in the coding line, unless there is none or it names UTF-8.
fn foreign_coding(script: &[u8]) -> Option<Range<usize>> {
    let mut start = 0;
    for _ in 0..2 {
        let rest = &script[start..];
        let line = &rest[..memchr::memchr2(b'\n', b'\r', rest).unwrap_or(rest.len())];
        // The second line counts only after a comment or a blank line.
        if !matches!(line.trim_ascii_start(), [] | [b'#', ..]) {
            return None;
        }
        if let Some(name) = coding_in(line) {
            let is_utf8 =
                matches!(&line[name.clone()].to_ascii_lowercase()[..], b"utf-8" | b"utf_8" | b"utf8");
            return (!is_utf8).then_some(start + name.start..start + name.end);
        }
        let end_bytes = if rest[line.len()..].starts_with(b"\r\n") { 2 } else { 1 };
        start = script.len().min(start + line.len() + end_bytes);
    }
    None
}

/// Finds the name in `coding: NAME` or `coding=NAME`.
fn coding_in(comment: &[u8]) -> Option<Range<usize>> {
    const WORD: &[u8] = b"coding";
    memchr::memmem::find_iter(comment, WORD).find_map(|word| {
        let [b':' | b'=', rest @ ..] = &comment[word + WORD.len()..] else { return None };
        let rest = rest.trim_ascii_start();
        let start = comment.len() - rest.len();
        let length =
            rest.iter().take_while(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(byte)).count();
        (length > 0).then_some(start..start + length)
    })
}
