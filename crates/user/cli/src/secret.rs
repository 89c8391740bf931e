//! Reads tokens and redacts them in messages. A token can be given literally, which exposes it in process
//! listings, or as `@FILE` or `-`, which does not.

use std::{
    borrow::Cow,
    io::{self, BufRead as _, IsTerminal as _, Read as _},
    path::PathBuf,
};

use user_files::text_file::{self, ReadError, decode};
use wire::limits::{NAME_BYTES_MAX, TOKEN_CHARS_MAX};

use crate::paths;

/// The maximum size of a token file: two bytes per character for UTF-16, plus a byte order mark and a line
/// ending.
const FILE_BYTES_MAX: u64 = 2 * TOKEN_CHARS_MAX as u64 + 16;
const TOKEN_PREFIX: &str = "quorate1.";
/// The number of characters shown of a secret: enough to distinguish two tokens.
const SHOWN_CHARS: usize = 12;
/// Characters that users and shells may put around a token.
const QUOTES: [char; 8] = ['"', '\'', '`', '“', '”', '‘', '’', '\u{feff}'];

#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The file or standard input cannot be read.
    #[error("cannot read the token from {}: {source}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error(
        "{} does not hold a token: {reason}; write into it only the line that `coordinator token` printed",
        path.display()
    )]
    NoToken { path: PathBuf, reason: &'static str },
}

/// Resolves `given`: `@FILE` is the file's text, `-` is one line of standard input, and anything else is
/// taken literally. Trims quotes and whitespace. Also removes whitespace inside a token, because mail
/// clients wrap long lines.
///
/// # Errors
/// [`SecretError`] if the file or standard input is unreadable, empty, too long or not text.
pub fn read(given: &str) -> Result<String, SecretError> {
    let given = unquote(given);
    let (path, bytes) = if given == "-" {
        (PathBuf::from("standard input"), read_line())
    } else if let Some(name) = given.strip_prefix('@') {
        let path = paths::expand_home(PathBuf::from(name));
        let bytes = text_file::read_bytes(&path, FILE_BYTES_MAX);
        (path, bytes)
    } else {
        return Ok(rejoin_token(given));
    };
    let text = match bytes.and_then(decode) {
        Ok(text) => text,
        Err(ReadError::System(source)) => return Err(SecretError::Unreadable { path, source }),
        Err(ReadError::TooLong { .. }) => {
            return Err(SecretError::NoToken { path, reason: "it is too long" });
        }
        Err(ReadError::NotText(_)) => return Err(SecretError::NoToken { path, reason: "it is not text" }),
    };
    match unquote(&text) {
        "" => Err(SecretError::NoToken { path, reason: "it is empty" }),
        text => Ok(rejoin_token(text)),
    }
}

/// Reads only one line, so that a user who pastes a token need not close the input. It reads no byte beyond that line,
/// because the command of `coordinator lock` gets the rest.
fn read_line() -> Result<Vec<u8>, ReadError> {
    let mut bytes = Vec::new();
    let input = io::BufReader::with_capacity(1, system::files::standard_input()?);
    if io::stdin().is_terminal() {
        crate::eprintln!("paste the token, and press Enter:");
    }
    input.take(FILE_BYTES_MAX + 1).read_until(b'\n', &mut bytes)?;
    Ok(bytes)
}

fn unquote(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || QUOTES.contains(&c))
}

/// If `text` is a token, removes everything but its visible ASCII characters. The token's checksum detects
/// any other damage.
fn rejoin_token(text: &str) -> String {
    let is_token = text.to_ascii_lowercase().starts_with(TOKEN_PREFIX);
    if is_token { text.chars().filter(char::is_ascii_graphic).collect() } else { text.to_owned() }
}

/// Returns a short prefix of a secret, followed by `…`.
pub(crate) fn abbreviate(secret: &str) -> String {
    let shown = (secret.chars().count() / 4).min(SHOWN_CHARS);
    secret.chars().take(shown).chain(['…']).collect()
}

/// Replaces every token in `text` with its short prefix, including mistyped tokens.
pub fn redact(text: &str) -> Cow<'_, str> {
    let is_end = |c: char| c.is_whitespace() || QUOTES.contains(&c);
    if !text.split(is_end).any(|word| token_start(word).is_some()) {
        return Cow::Borrowed(text);
    }
    let mut redacted = String::with_capacity(text.len());
    for word in text.split_inclusive(is_end) {
        let (word, end) = word.split_at(word.trim_end_matches(is_end).len());
        match token_start(word) {
            Some(start) => redacted.extend([&word[..start], &abbreviate(&word[start..])]),
            None => redacted.push_str(word),
        }
        redacted.push_str(end);
    }
    Cow::Owned(redacted)
}

/// Returns the offset at which a token starts in `word`. A token with a missing or mistyped prefix is
/// recognized by being long and almost entirely base32, unlike a path, a digest or an expression.
fn token_start(word: &str) -> Option<usize> {
    // ASCII lowercasing preserves byte offsets.
    if let Some(start) = word.to_ascii_lowercase().find(TOKEN_PREFIX) {
        return (word.len() - start > 2 * SHOWN_CHARS).then_some(start);
    }
    let is_digit = |byte: &u8| matches!(byte, b'2'..=b'7');
    let base32 = word.bytes().filter(|byte| byte.is_ascii_alphabetic() || is_digit(byte)).count();
    let digits = word.bytes().filter(is_digit).count();
    let is_like_a_token = word.len() > NAME_BYTES_MAX
        && !word.contains(['/', '\\'])
        && base32 * 10 >= word.len() * 9
        && digits > 0
        && digits * 2 < word.len();
    is_like_a_token.then_some(0)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn token() -> String {
        format!("quorate1.{}", "mfrggzdfmztwq2lk".repeat(12))
    }

    #[test]
    fn a_file_with_a_token_is_read_however_it_was_written() {
        let token = token();
        let utf16 = |text: &str, bytes: fn(u16) -> [u8; 2]| -> Vec<u8> {
            format!("\u{feff}{text}").encode_utf16().flat_map(bytes).collect()
        };
        let line = format!("{token}\r\n");
        for bytes in [
            token.clone().into_bytes(),
            format!("{token}\n").into_bytes(),
            format!("\u{feff}\"{line}\"").into_bytes(),
            utf16(&line, u16::to_le_bytes),
            utf16(&line, u16::to_be_bytes),
        ] {
            let text = decode(bytes.clone()).expect("it is text");
            assert_eq!(unquote(&text), token, "{bytes:?}");
            // Also test the first line alone, as `read_line` would return it.
            let end = bytes.iter().position(|byte| *byte == b'\n').map_or(bytes.len(), |end| end + 1);
            assert_eq!(unquote(&decode(bytes[..end].to_vec()).expect("it is text")), token, "{bytes:?}");
        }
        assert!(decode(b"\xff\xff".to_vec()).is_err());
    }

    #[test]
    fn a_wrapped_token_is_rejoined() {
        let token = token();
        let broken = format!("\"{}\n {}\u{a0}\r\n{}\"\n", &token[..50], &token[50..90], &token[90..]);
        assert_eq!(read(&broken).expect("it is a token"), token);
        assert_eq!(read(" big one:7676\n").expect("it is a text"), "big one:7676");
    }

    #[test]
    fn tokens_are_redacted_in_any_position_even_if_mistyped() {
        let token = token();
        let body = &token["quorate1.".len()..];
        let typos = token.replacen("gzd", "g0d", 2).replacen("wq", "é-", 1);
        for message in [
            format!("unexpected argument '{token}' found"),
            format!("--join={token}: no"),
            format!("the coordinator at \"{token}\""),
            format!("bad: {typos}"),
            format!("bad: {body}"),
            format!("bad: q{}", &token[2..]),
            format!("bad: {}", token.to_uppercase()),
        ] {
            let redacted = redact(&message);
            assert!(redacted.len() < 80 && redacted.contains('…'), "{redacted}");
        }
        assert_eq!(redact(&format!("'{token}' is bad\n")), "'quorate1.mfr…' is bad\n");
    }

    #[test]
    fn other_text_is_not_redacted() {
        let digest = "0123456789abcdef".repeat(4);
        let digits = "3".repeat(200);
        let path = format!("/srv/{}/state", "quorate2/worker".repeat(9));
        for text in
            ["quorate1.…", "with `quorate1.`; print", &digest, &digits, &path, "sqrt(2)*sqrt(3)==sqrt(6)"]
        {
            assert_eq!(redact(text), text);
        }
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn no_text_makes_the_redaction_panic(text in any::<String>()) {
            let _ = redact(&text);
        }
    }
}
