//! Packs the files of a `program` job into one string, which is submitted, stored and certified. Each file is
//! one line of base64: first the program, then the check program (an empty line if there is none), then the
//! inputs. A program is WebAssembly, or the source of a Python script. The lines of the [`LongFiles`] follow.

use std::{
    io,
    sync::{Arc, OnceLock},
};

use data_encoding::BASE64;
use wire::digest::{Digest, Domain};

use super::LongFiles;
use crate::pieces::PieceSource;

/// The number of lines before the first input.
const PROGRAM_LINES: usize = 2;

/// The packed files of a job, indexed by line.
#[derive(Debug, Clone)]
pub struct ProgramFiles {
    text: Arc<str>,
    /// The start offset of each line, followed by the end of the text.
    starts: Vec<u32>,
    program: Code,
    check: Option<Code>,
    long: LongFiles,
    /// Python's interpreter, once a task has put it together from its pieces.
    interpreter: OnceLock<Code>,
}

/// A program and its digest, which identifies it in caches of compiled programs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Code {
    pub digest: Digest,
    pub bytes: Arc<[u8]>,
}

impl Code {
    #[must_use]
    pub fn new(bytes: Vec<u8>) -> Self {
        Self { digest: Digest::of(Domain::AttachedFile, &bytes), bytes: bytes.into() }
    }

    /// Returns `false` if the program surely exports no function `prepare`: its bytes have that name neither as
    /// the binary format nor as the text format writes it.
    #[must_use]
    pub fn may_prepare(&self) -> bool {
        [&b"\x07prepare\0"[..], b"\"prepare\""]
            .iter()
            .any(|name| memchr::memmem::find(&self.bytes, name).is_some())
    }
}

/// A string that is not a valid pack of files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it does not hold a program and its inputs, each in base64 on a line of its own")]
pub struct InvalidProgramFiles;

impl ProgramFiles {
    /// Packs the files into a string.
    #[must_use]
    pub fn pack(program: &[u8], check: Option<&[u8]>, inputs: &[Vec<u8>]) -> String {
        let mut text = String::new();
        let lines = [program, check.unwrap_or_default()];
        for bytes in lines.into_iter().chain(inputs.iter().map(Vec::as_slice)) {
            BASE64.encode_append(bytes, &mut text);
            text.push('\n');
        }
        text
    }

    /// Indexes the lines of `text` and decodes the programs.
    ///
    /// # Errors
    /// [`InvalidProgramFiles`] if `text` has too few lines, an empty program or a character outside base64.
    pub fn open(text: Arc<str>) -> Result<Self, InvalidProgramFiles> {
        let is_known = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'=' | b'\n');
        let (packed, long) = text.split_at(text.find('#').unwrap_or(text.len()));
        if !packed.ends_with('\n') || !packed.bytes().all(is_known) {
            return Err(InvalidProgramFiles);
        }
        let long = LongFiles::parse(long).ok_or(InvalidProgramFiles)?;
        let ends = memchr::memchr_iter(b'\n', packed.as_bytes()).map(|end| u32::try_from(end + 1));
        let starts: Vec<u32> =
            std::iter::once(Ok(0)).chain(ends).collect::<Result<_, _>>().map_err(|_| InvalidProgramFiles)?;
        let code = |number| line(&text, &starts, number).map(Code::new).ok_or(InvalidProgramFiles);
        let program = code(0)?;
        let check = code(1)?;
        if program.bytes.is_empty() || long.inputs.is_some() && starts.len() > PROGRAM_LINES + 1 {
            return Err(InvalidProgramFiles);
        }
        let check = Some(check).filter(|check| !check.bytes.is_empty());
        let files = Self { text, starts, program, check, long, interpreter: OnceLock::new() };
        let names = files.long.input_names.len() as u64;
        if names == 0 || names == files.inputs() { Ok(files) } else { Err(InvalidProgramFiles) }
    }

    /// The number of inputs.
    #[must_use]
    pub fn inputs(&self) -> u64 {
        self.long.inputs.as_ref().map_or(self.starts.len() - 1 - PROGRAM_LINES, |(_, ends)| ends.len()) as u64
    }

    #[must_use]
    pub fn long(&self) -> &LongFiles {
        &self.long
    }

    #[must_use]
    pub fn program(&self) -> &Code {
        &self.program
    }

    /// The program that checks the outputs, if the job has one.
    #[must_use]
    pub fn check(&self) -> Option<&Code> {
        self.check.as_ref()
    }

    /// Returns Python's interpreter. Only the first call reads its pieces.
    ///
    /// # Errors
    /// If the job has no script, or if a piece cannot be read.
    pub fn interpreter(&self, pieces: &dyn PieceSource) -> io::Result<&Code> {
        if let Some(code) = self.interpreter.get() {
            return Ok(code);
        }
        let python = self.long.python.as_ref().ok_or_else(|| io::Error::other("the job names none"))?;
        let mut bytes = Vec::new();
        for digest in &python.interpreter.digests {
            bytes.extend(pieces.piece(digest)?);
        }
        Ok(self.interpreter.get_or_init(|| Code::new(bytes)))
    }

    /// Returns the file name of input `number`, counted from 0, if the job has packed it.
    #[must_use]
    pub fn input_name(&self, number: u64) -> Option<&str> {
        Some(self.long.input_names.get(usize::try_from(number).ok()?)?)
    }

    /// Returns roughly the first `bytes` bytes of an input.
    pub(super) fn input_prefix(&self, number: u64, bytes: usize) -> Option<Vec<u8>> {
        let line =
            encoded(&self.text, &self.starts, PROGRAM_LINES.checked_add(usize::try_from(number).ok()?)?)?;
        BASE64.decode(&line[..line.len().min(BASE64.encode_len(bytes))]).ok()
    }

    /// Returns the packed input `number`, counted from 0, or `None` if its line is missing or not base64.
    #[must_use]
    pub fn input(&self, number: u64) -> Option<Vec<u8>> {
        line(&self.text, &self.starts, PROGRAM_LINES.checked_add(usize::try_from(number).ok()?)?)
    }
}

fn line(text: &str, starts: &[u32], number: usize) -> Option<Vec<u8>> {
    BASE64.decode(encoded(text, starts, number)?).ok()
}

fn encoded<'t>(text: &'t str, starts: &[u32], number: usize) -> Option<&'t [u8]> {
    let start = *starts.get(number)?;
    let end = *starts.get(number.checked_add(1)?)?;
    text.as_bytes().get(start as usize..end as usize - 1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn packed_files_unpack_unchanged(
            program in prop::collection::vec(any::<u8>(), 1..90),
            check in prop::option::of(prop::collection::vec(any::<u8>(), 1..90)),
            inputs in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..9), 0..9),
        ) {
            let text = ProgramFiles::pack(&program, check.as_deref(), &inputs);
            let files = ProgramFiles::open(text.into()).expect("the packed text is valid");
            prop_assert_eq!(files.program(), &Code::new(program));
            prop_assert_eq!(files.check().cloned(), check.map(Code::new));
            prop_assert_eq!(files.inputs(), inputs.len() as u64);
            for (number, input) in (0..).zip(&inputs) {
                prop_assert_eq!(files.input(number), Some(input.clone()));
            }
            prop_assert_eq!(files.input(inputs.len() as u64), None);
        }
    }

    #[test]
    fn other_texts_are_refused() {
        for text in ["", "\n", "AA==", "AA==\n", "\n\n", "2 + 2 == 4\n\n", "(module)\n\n"] {
            assert_eq!(ProgramFiles::open(text.into()).err(), Some(InvalidProgramFiles), "{text:?}");
        }
    }
}
