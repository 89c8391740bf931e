//! The file with which a job of this kind is submitted, kept and certified: what it needs of other files, each in base64 on a line
//! of its own. First comes the program, then the one that checks outcomes (an empty line where there is none), then the inputs.

use std::sync::Arc;

use data_encoding::BASE64;
use wire::digest::{Digest, Domain};

/// The lines before the first input.
const PROGRAMS: usize = 2;

/// The files of a job.
#[derive(Debug, Clone)]
pub struct Files {
    text: Arc<str>,
    /// Where each line begins, and the end.
    starts: Vec<u32>,
    program: Code,
    check: Option<Code>,
}

/// A program, by whose digest it is known where it is compiled already.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Code {
    pub digest: Digest,
    pub bytes: Arc<[u8]>,
}

impl Code {
    #[must_use]
    pub fn new(bytes: Vec<u8>) -> Self {
        Self { digest: Digest::of(Domain::ExpressionFile, &bytes), bytes: bytes.into() }
    }
}

/// A text that is no such file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it does not hold a program and its inputs, each in base64 on a line of its own")]
pub struct NoFiles;

impl Files {
    /// The text that holds these.
    #[must_use]
    pub fn text_of(program: &[u8], check: Option<&[u8]>, inputs: &[Vec<u8>]) -> String {
        let mut text = String::new();
        let lines = [program, check.unwrap_or_default()];
        for bytes in lines.into_iter().chain(inputs.iter().map(Vec::as_slice)) {
            BASE64.encode_append(bytes, &mut text);
            text.push('\n');
        }
        text
    }

    /// Finds the lines of a text.
    ///
    /// # Errors
    /// [`NoFiles`] where the text has too few of them, or one that could be no base64.
    pub fn open(text: Arc<str>) -> Result<Self, NoFiles> {
        let is_known = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'=' | b'\n');
        if !text.ends_with('\n') || !text.bytes().all(is_known) {
            return Err(NoFiles);
        }
        let ends = memchr::memchr_iter(b'\n', text.as_bytes()).map(|end| u32::try_from(end + 1));
        let starts: Vec<u32> =
            std::iter::once(Ok(0)).chain(ends).collect::<Result<_, _>>().map_err(|_| NoFiles)?;
        let code = |number| line(&text, &starts, number).map(Code::new).ok_or(NoFiles);
        let (program, check) = (code(0)?, code(1)?);
        if program.bytes.is_empty() {
            return Err(NoFiles);
        }
        let check = Some(check).filter(|check| !check.bytes.is_empty());
        Ok(Self { text, starts, program, check })
    }

    /// How many inputs there are.
    #[must_use]
    pub fn inputs(&self) -> u64 {
        (self.starts.len() - 1 - PROGRAMS) as u64
    }

    #[must_use]
    pub fn program(&self) -> &Code {
        &self.program
    }

    /// The program that checks outcomes.
    #[must_use]
    pub fn check(&self) -> Option<&Code> {
        self.check.as_ref()
    }

    /// About the first `bytes` of an input.
    pub(super) fn beginning(&self, number: u64, bytes: usize) -> Option<Vec<u8>> {
        let line = encoded(&self.text, &self.starts, PROGRAMS.checked_add(usize::try_from(number).ok()?)?)?;
        BASE64.decode(&line[..line.len().min(BASE64.encode_len(bytes))]).ok()
    }

    /// The input with this number, from 0; none where its line is no base64, or not there.
    #[must_use]
    pub fn input(&self, number: u64) -> Option<Vec<u8>> {
        line(&self.text, &self.starts, PROGRAMS.checked_add(usize::try_from(number).ok()?)?)
    }
}

fn line(text: &str, starts: &[u32], number: usize) -> Option<Vec<u8>> {
    BASE64.decode(encoded(text, starts, number)?).ok()
}

fn encoded<'t>(text: &'t str, starts: &[u32], number: usize) -> Option<&'t [u8]> {
    let (start, end) = (*starts.get(number)?, *starts.get(number.checked_add(1)?)?);
    text.as_bytes().get(start as usize..end as usize - 1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn what_is_put_in_comes_out(
            program in prop::collection::vec(any::<u8>(), 1..90),
            check in prop::option::of(prop::collection::vec(any::<u8>(), 1..90)),
            inputs in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..9), 0..9),
        ) {
            let text = Files::text_of(&program, check.as_deref(), &inputs);
            let files = Files::open(text.into()).expect("it is such a file");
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
            assert_eq!(Files::open(text.into()).err(), Some(NoFiles), "{text:?}");
        }
    }
}
