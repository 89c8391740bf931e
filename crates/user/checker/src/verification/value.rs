//! Checks whether a file holds the accepted value, without loading either into memory. If the value is a
//! string of digits, it is the task's outcome, so the file's digest is compared. Any other value is
//! reassembled from the outcomes in the certificate and compared as a stream.
//!
//! Editors, web pages and other tools lay out the same value differently. This module recognises other layouts of
//! lines, and the job's kind may know more.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read, Write},
    path::Path,
};

use job::plan::{OutcomeReading, Plan, ResultAssembler};
use record::certificate::CertificateFault;
use wire::digest::Digest;

use super::outcomes::{OutcomePass, ValueCopy};
use crate::{
    comparison::{Compared, Difference, digest_of_digits},
    kinds,
};

/// The maximum number of bytes per digit in any layout: two for UTF-16, and two more for spaces and line
/// ends.
const LAYOUT_FACTOR: u64 = 4;
const HEADER_BYTES_MAX: u64 = 1 << 20;

/// An error that prevented the comparison.
#[derive(Debug)]
pub(super) enum CompareError {
    Certificate(CertificateFault),
    File(io::Error),
}

impl From<io::Error> for CompareError {
    fn from(error: io::Error) -> Self {
        Self::File(error)
    }
}

/// Opens a file for reading. Rejects a directory explicitly, because opening one would succeed.
pub(super) fn open_file(path: &Path) -> io::Result<File> {
    if path.is_dir() {
        let reason = "it is a folder; name the file in it";
        return Err(io::Error::new(io::ErrorKind::IsADirectory, reason));
    }
    File::open(path)
}

/// Compares a file with the value that a certificate proves.
pub(super) fn compare<R: Read>(
    pass: &mut OutcomePass<R>,
    assembler: &mut ResultAssembler<'_>,
    path: &Path,
    plan: &Plan,
) -> Result<Compared, CompareError> {
    let mut file = open_file(path)?;
    let bytes = file.metadata()?.len();
    match pass.reader.accepted(0) {
        Some(accepted) if !pass.reader.holds_outcomes() => {
            let limit =
                HEADER_BYTES_MAX.saturating_add(plan.outcome_bytes_max(0).saturating_mul(LAYOUT_FACTOR));
            if bytes > limit {
                return Ok(Compared::Differs(Difference::Oversized { bytes, limit }));
            }
            let compared = compare_digits(&file, bytes, accepted)?;
            if !matches!(compared, Compared::Differs(Difference::Digest { .. })) {
                return Ok(compared);
            }
            // If the file cannot be read twice, such as a pipe, report only the digest mismatch.
            let loosely = kinds::of(&pass.reader.spec().work).compare_loosely(&mut file, accepted);
            Ok(loosely.ok().flatten().unwrap_or(compared))
        }
        _ => compare_outcomes(pass, assembler, BufReader::with_capacity(1 << 16, file)),
    }
}

/// Compares a file with a short value.
pub(super) fn compare_text(value: &str, path: &Path) -> io::Result<Compared> {
    let mut comparison = ValueComparer::of(BufReader::new(open_file(path)?));
    comparison.write_all(value.as_bytes())?;
    comparison.end()
}

fn compare_digits(file: impl Read, bytes: u64, accepted: Digest) -> io::Result<Compared> {
    if bytes == 0 {
        return Ok(Compared::Differs(Difference::Empty));
    }
    let found = digest_of_digits(file, bytes)?;
    Ok(if found == accepted {
        Compared::Same { bytes, is_exact: true }
    } else {
        Compared::Differs(Difference::Digest { found, accepted })
    })
}

fn compare_outcomes<R: Read>(
    pass: &mut OutcomePass<R>,
    assembler: &mut ResultAssembler<'_>,
    file: impl BufRead,
) -> Result<Compared, CompareError> {
    let mut comparison = ValueComparer::of(file);
    assemble(pass, assembler, &mut comparison)?;
    Ok(comparison.end()?)
}

/// Writes what the certificate's unread outcomes add to the value, and returns what all its outcomes say.
pub(super) fn assemble<R: Read>(
    pass: &mut OutcomePass<R>,
    assembler: &mut ResultAssembler<'_>,
    out: &mut impl Write,
) -> Result<OutcomeReading, CompareError> {
    if !pass.reader.holds_outcomes() && pass.reader.accepted(0).is_some() {
        assembler.push_unread_value();
    }
    while let Some((_, outcome)) = pass.next_outcome().map_err(CompareError::Certificate)? {
        let absent = pass.reader.skip_absent();
        let out = &mut Copying { out, copy: &mut pass.value };
        assembler.push(outcome.as_ref(), out)?;
        assembler.skip(absent, out)?;
    }
    Ok(assembler.reading(&mut Copying { out, copy: &mut pass.value })?)
}

/// Writes to `out`, and to `copy` while that has room.
struct Copying<'w, W> {
    out: &'w mut W,
    copy: &'w mut ValueCopy,
}

impl<W: Write> Write for Copying<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.out.write(bytes)?;
        let room = self.copy.bytes_max - self.copy.bytes.len();
        self.copy.bytes.extend_from_slice(&bytes[..count.min(room)]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Compares the bytes written to it with the content of a file. The file of a text may have a byte-order mark,
/// Windows line ends, and other blanks at its end.
struct ValueComparer<R> {
    file: R,
    /// The number of bytes that the file has, and the value does not.
    skipped: u64,
    bytes: u64,
    lines: u64,
    /// Whether the file ended with only a newline missing.
    lacks_final_newline: bool,
    /// Whether the value has bytes that no text has.
    is_binary: bool,
    difference: Option<Difference>,
}

fn is_text(bytes: &[u8]) -> bool {
    let is_control = |byte: &u8| byte.is_ascii_control() && !matches!(byte, b'\t' | b'\r' | b'\n');
    str::from_utf8(bytes).is_ok() && !bytes.iter().any(is_control)
}

impl<R: BufRead> Write for ValueComparer<R> {
    fn write(&mut self, written: &[u8]) -> io::Result<usize> {
        self.is_binary |= !is_text(written);
        let mut rest = written;
        while !rest.is_empty() && self.difference.is_none() {
            self.skip_mark(rest)?;
            let actual = self.file.fill_buf()?;
            if actual.is_empty() {
                if self.lacks_final_newline || rest != b"\n" {
                    self.difference = Some(Difference::TooShort { bytes: self.bytes });
                }
                self.lacks_final_newline = true;
                break;
            }
            let same = actual.iter().zip(rest).take_while(|(actual, written)| actual == written).count();
            let differing = actual.get(same).copied().filter(|_| same < rest.len());
            self.file.consume(same);
            self.bytes += same as u64;
            self.lines += rest.iter().take(same).filter(|byte| **byte == b'\n').count() as u64;
            rest = &rest[same..];
            match differing {
                None => {}
                Some(b'\r') if rest.starts_with(b"\n") => self.skip(1),
                Some(_) => {
                    self.difference =
                        Some(Difference::At { byte: self.bytes + self.skipped, line: self.lines });
                }
            }
        }
        Ok(written.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<R: BufRead> ValueComparer<R> {
    fn of(file: R) -> Self {
        Self {
            file,
            skipped: 0,
            bytes: 0,
            lines: 1,
            lacks_final_newline: false,
            is_binary: false,
            difference: None,
        }
    }

    fn skip(&mut self, bytes: usize) {
        self.file.consume(bytes);
        self.skipped += bytes as u64;
    }

    /// Skips a byte-order mark at the start of the file, unless the value, which continues with `rest`, has one too.
    fn skip_mark(&mut self, rest: &[u8]) -> io::Result<()> {
        const MARK: &[u8] = b"\xef\xbb\xbf";
        if self.bytes + self.skipped == 0
            && !rest.starts_with(MARK)
            && self.file.fill_buf()?.starts_with(MARK)
        {
            self.skip(MARK.len());
        }
        Ok(())
    }

    fn end(mut self) -> io::Result<Compared> {
        if let Some(difference) = self.difference {
            return Ok(Compared::Differs(difference));
        }
        self.skip_mark(&[])?;
        let bytes = self.bytes + u64::from(self.lacks_final_newline);
        let mut is_exact = !self.lacks_final_newline && self.skipped == 0;
        for byte in self.file.bytes() {
            is_exact = false;
            if !byte?.is_ascii_whitespace() {
                return Ok(Compared::Differs(Difference::TooLong { bytes }));
            }
        }
        if self.is_binary && !is_exact {
            return Ok(Compared::Differs(Difference::BinaryLayout));
        }
        Ok(Compared::Same { bytes, is_exact })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn against(file: &str, value: &[&str]) -> Compared {
        let mut comparison = ValueComparer::of(file.as_bytes());
        for piece in value {
            comparison.write_all(piece.as_bytes()).expect("the write succeeds");
        }
        comparison.end().expect("memory can be read")
    }

    #[test]
    fn a_value_is_compared_piece_by_piece_and_its_first_difference_named() {
        let same = |is_exact| Compared::Same { bytes: 8, is_exact };
        assert_eq!(against("one\ntwo\n", &["one\n", "two\n"]), same(true));
        for other_layout in ["one\r\ntwo\r\n", "\u{feff}one\ntwo\n", "one\ntwo", "one\ntwo\n\n"] {
            assert_eq!(against(other_layout, &["one\n", "two\n"]), same(false), "{other_layout:?}");
        }
        let differs = |file, difference| {
            assert_eq!(against(file, &["one\n", "two\n"]), Compared::Differs(difference));
        };
        differs("one\ntoo\n", Difference::At { byte: 5, line: 2 });
        differs("0ne\ntwo\n", Difference::At { byte: 0, line: 1 });
        differs("one\ntw", Difference::TooShort { bytes: 6 });
        differs("one\ntwo\nthree\n", Difference::TooLong { bytes: 8 });
        differs("", Difference::TooShort { bytes: 0 });
    }

    #[test]
    fn a_binary_value_equals_only_its_own_bytes() {
        for value in ["\0\r\n\r", "\u{feff}\0\n", "one\r\ntwo\r\n"] {
            assert_eq!(
                against(value, &[value]),
                Compared::Same { bytes: value.len() as u64, is_exact: true }
            );
        }
        for changed in ["\0\r\n", "\0", "\0\n "] {
            assert_eq!(against(changed, &["\0\n"]), Compared::Differs(Difference::BinaryLayout));
        }
        assert_eq!(against("\x01\r\n", &["\x01\n"]), Compared::Differs(Difference::BinaryLayout));
        assert_eq!(against("1\r2\n", &["12\n"]), Compared::Differs(Difference::At { byte: 1, line: 1 }));
        assert_eq!(against("a\n", &["a\r\n"]), Compared::Differs(Difference::At { byte: 1, line: 1 }));
    }
}
