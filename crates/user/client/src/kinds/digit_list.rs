//! Notices a file of digits that was given as a list of expressions. Each of its lines is a number, so it runs,
//! and the result looks like a success although nothing was verified.

use std::{fmt, fs::File, io::Read as _, path::Path};

use expression::Statement;
use job::digits::Constant;
use user_files::kinds::claim_file;

/// The number of bytes that are read of a file.
const HEAD_BYTES: u64 = 1 << 20;
/// The number of lines in which a job file or a list of statements reveals itself.
const HEAD_LINES: usize = 100;

/// The constant whose digits were given as a list. It displays as its name.
#[derive(Debug, Clone, Copy)]
pub struct ListedConstant(Constant);

impl fmt::Display for ListedConstant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Names the constant with whose digits `content` begins. A job file or a statement may quote such digits, and
/// is no file of digits.
#[must_use]
pub fn digits_of(content: &[u8]) -> Option<ListedConstant> {
    let is_request = |line: &str| {
        let names_kind = line.split_once('=').is_some_and(|(key, _)| key.trim() == "kind");
        names_kind
            || expression::parse(line)
                .is_ok_and(|statement| !matches!(statement, Statement::Plain(plain) if plain.is_value()))
    };
    let mut lines = content.split(|byte| *byte == b'\n').take(HEAD_LINES);
    if lines.any(|line| str::from_utf8(line).is_ok_and(|line| is_request(line.trim()))) {
        return None;
    }
    claim_file::constant_of(content).map(ListedConstant)
}

/// Like [`digits_of`], for a regular file. A pipe is left unread.
#[must_use]
pub fn digits_of_file(path: &Path) -> Option<ListedConstant> {
    let mut head = Vec::new();
    File::open(path.is_file().then_some(path)?).ok()?.take(HEAD_BYTES).read_to_end(&mut head).ok()?;
    digits_of(&head)
}

/// Says how to verify a file of digits of `constant`.
#[must_use]
pub fn advice(constant: ListedConstant) -> String {
    format!(
        "the file begins with digits of {constant}, and as a list of expressions none of them is checked; to verify \
         them, run `coordinator verify FILE --constant '{constant}'`, or submit a job of kind `digits` with \
         `constant = \"{constant}\"` and `claim = \"FILE\"`"
    )
}
