//! Reads users' text files. Checks the size before reading, and converts the contents to UTF-8 with `\n` line
//! endings.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::Path,
};

use expression::typed;

/// An error quotes this many characters before a byte that is not UTF-8.
const QUOTED_CHARACTERS_MAX: usize = 20;

#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The file is missing or cannot be read.
    #[error("{0}")]
    System(#[from] io::Error),
    #[error("has {} bytes and the limit is {limit}", describe_size(*.bytes, *.limit))]
    TooLong {
        /// The size, if known before reading.
        bytes: Option<u64>,
        limit: u64,
    },
    #[error(transparent)]
    NotText(#[from] NotText),
}

fn describe_size(bytes: Option<u64>, limit: u64) -> String {
    bytes.map_or_else(|| format!("more than {limit}"), |bytes| bytes.to_string())
}

/// A file that is not valid text. The messages are written to follow the file's name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// Invalid UTF-8, probably a legacy encoding.
    #[error("is not UTF-8 text (line {line}, after `{before}`); save it as UTF-8")]
    Encoding {
        /// Starts at 1.
        line: usize,
        /// The last valid characters on that line.
        before: String,
    },
    /// The file contains NUL bytes, is UTF-32, or is invalid UTF-16.
    #[error("is not UTF-8 text, but UTF-16, UTF-32 or binary data; save it as UTF-8")]
    Wide,
}

/// Reads a text file of at most `limit` bytes.
///
/// # Errors
/// [`ReadError`] if the file is unreadable, too long or not text.
pub fn read(path: &Path, limit: u64) -> Result<String, ReadError> {
    decode(read_bytes(path, limit)?)
}

/// Like [`read`], for a stream of unknown size.
///
/// # Errors
/// As [`read`]. Reading stops once the limit is exceeded.
pub fn read_from(input: impl Read, limit: u64) -> Result<String, ReadError> {
    decode(bytes_from(input, limit)?)
}

/// Calls `parse` on `text`. If that fails, normalizes Unicode whitespace and tries again.
///
/// # Errors
/// Any error from `parse`.
pub fn parse_leniently<T, E>(text: &str, parse: impl Fn(&str) -> Result<T, E>) -> Result<T, E> {
    parse(text).or_else(|error| {
        let plain = typed::normalize(text);
        if plain == text { Err(error) } else { parse(&plain) }
    })
}

/// Reads a file of at most `limit` bytes.
///
/// # Errors
/// [`ReadError`] if the file cannot be read or is longer.
pub fn read_bytes(path: &Path, limit: u64) -> Result<Vec<u8>, ReadError> {
    check_size(path, limit)?;
    bytes_from(File::open(path)?, limit)
}

/// Refuses a directory, and a file that is known to exceed `limit`. Returns whether the file is a regular one.
pub(crate) fn check_size(path: &Path, limit: u64) -> Result<bool, ReadError> {
    let found = fs::metadata(path)?;
    if found.is_dir() {
        return Err(io::Error::new(io::ErrorKind::IsADirectory, "it is a folder; name the file in it").into());
    }
    if found.len() > limit {
        return Err(ReadError::TooLong { bytes: Some(found.len()), limit });
    }
    Ok(found.is_file())
}

fn bytes_from(input: impl Read, limit: u64) -> Result<Vec<u8>, ReadError> {
    let mut bytes = Vec::new();
    input.take(limit + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > limit { Err(ReadError::TooLong { bytes: None, limit }) } else { Ok(bytes) }
}

/// Decodes UTF-8, or UTF-16 with a byte order mark as PowerShell's `>` writes it. Strips the mark and
/// converts `\r\n` and `\r` to `\n`.
///
/// # Errors
/// [`ReadError`] if the bytes are not text.
pub fn decode(bytes: Vec<u8>) -> Result<String, ReadError> {
    let wide = |unit: fn([u8; 2]) -> u16| {
        // Ignore a trailing odd byte, which remains when UTF-16 is read up to a `\n` byte.
        let units: Vec<u16> = bytes.as_chunks().0.iter().map(|pair| unit(*pair)).collect();
        String::from_utf16(&units).map_err(|_| NotText::Wide)
    };
    let text = match bytes.as_slice() {
        [0xff, 0xfe, 0, 0, ..] => Err(NotText::Wide),
        [0xff, 0xfe, ..] => wide(u16::from_le_bytes),
        [0xfe, 0xff, ..] => wide(u16::from_be_bytes),
        _ => String::from_utf8(bytes)
            .map_err(|error| not_text(error.as_bytes(), error.utf8_error().valid_up_to())),
    }?;
    if text.contains('\0') {
        return Err(NotText::Wide.into());
    }
    let text = text.strip_prefix('\u{feff}').map(str::to_owned).unwrap_or(text);
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text })
}

fn not_text(bytes: &[u8], valid: usize) -> NotText {
    let read = String::from_utf8_lossy(&bytes[..valid]).replace("\r\n", "\n").replace('\r', "\n");
    if read.contains('\0') {
        return NotText::Wide;
    }
    let last = read.rsplit('\n').next().unwrap_or_default();
    let before: Vec<char> =
        last.chars().rev().filter(|character| !character.is_control()).take(QUOTED_CHARACTERS_MAX).collect();
    NotText::Encoding { line: read.matches('\n').count() + 1, before: before.into_iter().rev().collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_encodings_and_line_endings_decode_alike() {
        let text = "# café\n2 + 2 == 4\n\n3 + 3 == 6\n";
        let wide = |bytes: fn(u16) -> [u8; 2]| -> Vec<u8> {
            format!("\u{feff}{text}").encode_utf16().flat_map(bytes).collect()
        };
        for bytes in [
            text.as_bytes().to_vec(),
            format!("\u{feff}{text}").into_bytes(),
            text.replace('\n', "\r\n").into_bytes(),
            text.replace('\n', "\r").into_bytes(),
            wide(u16::to_le_bytes),
            wide(u16::to_be_bytes),
        ] {
            assert_eq!(decode(bytes.clone()).expect("it is text"), text, "{bytes:?}");
        }
    }

    #[test]
    fn invalid_text_is_reported_with_position_and_remedy() {
        for (bytes, expected) in [
            (&b"1 == 1\r\n# caf\xe9\n"[..], "line 2, after `# caf`"),
            (b"# caf\xe9\n", "line 1, after `# caf`); save it as UTF-8"),
            (b"2\0+\x002\0\n\0", "UTF-16"),
            (b"\xff\xfe\0\x002\0\0\0", "UTF-32"),
        ] {
            let message = decode(bytes.to_vec()).expect_err("it is no text").to_string();
            assert!(message.contains(expected), "{message}");
        }
    }

    #[test]
    fn a_file_over_the_limit_is_refused_by_its_size_and_not_read() {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let path = directory.path().join("long");
        // A sparse file of 1 TiB, which would take hours to read.
        File::create(&path).and_then(|file| file.set_len(1 << 40)).expect("writable");
        let message = read(&path, 1000).expect_err("it is too long").to_string();
        assert_eq!(message, "has 1099511627776 bytes and the limit is 1000");
        assert!(matches!(
            read_from(io::repeat(b'1'), 1000),
            Err(ReadError::TooLong { bytes: None, limit: 1000 })
        ));
        assert_eq!(read_from(&b"12"[..], 2).expect("it is short enough"), "12");
    }
}
