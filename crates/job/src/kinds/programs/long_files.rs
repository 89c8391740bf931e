//! Describes the files of a `program` job that travel in pieces: its data files, and inputs that are too long to
//! be packed with the program. Each is one line that starts with `#`, at the end of the job's
//! [`ProgramFiles`](super::ProgramFiles). docs/certificate.md specifies the lines.

use std::{fmt, ops::Range};

use data_encoding::BASE64;
use wire::{
    digest::Digest,
    limits::{PROGRAM_DATA_BYTES_MAX, PROGRAM_DATA_FILES_MAX, PROGRAM_INPUT_BYTES_MAX},
};

use crate::pieces::PieceList;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LongFiles {
    /// The data files, each with its name in `/data`.
    pub data: Vec<(String, PieceList)>,
    /// The concatenated inputs, and the offset at which each ends.
    pub inputs: Option<(PieceList, Vec<u64>)>,
}

impl LongFiles {
    /// Parses the text that `Display` writes. Returns `None` for any other text, or if a limit is exceeded.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let list = |text: &str| {
            let mut words = text.split(' ');
            let length_bytes = words.next()?.parse().ok()?;
            let digests = words.map(Digest::from_hex).collect::<Option<_>>()?;
            Some(PieceList { length_bytes, digests }).filter(PieceList::is_valid)
        };
        let mut files = Self::default();
        for line in text.lines() {
            match line.split_once(' ')? {
                ("#data", rest) if files.data.len() < PROGRAM_DATA_FILES_MAX => {
                    let (name, pieces) = rest.split_once(' ')?;
                    files
                        .data
                        .push((String::from_utf8(BASE64.decode(name.as_bytes()).ok()?).ok()?, list(pieces)?));
                }
                ("#inputs", pieces) => files.inputs = Some((list(pieces)?, Vec::new())),
                ("#lengths", lengths) => {
                    let (_, ends) = files.inputs.as_mut()?;
                    for length in lengths.split(' ') {
                        let length = length
                            .parse::<u64>()
                            .ok()
                            .filter(|length| *length <= PROGRAM_INPUT_BYTES_MAX as u64)?;
                        ends.push(ends.last().unwrap_or(&0) + length);
                    }
                }
                _ => return None,
            }
        }
        let are_inputs_whole =
            files.inputs.iter().all(|(list, ends)| ends.last() == Some(&list.length_bytes));
        (are_inputs_whole && files.bytes() <= PROGRAM_DATA_BYTES_MAX && files.to_string() == text)
            .then_some(files)
    }

    fn lists(&self) -> impl Iterator<Item = &PieceList> {
        self.data.iter().map(|(_, list)| list).chain(self.inputs.iter().map(|(list, _)| list))
    }

    /// The total size.
    pub(super) fn bytes(&self) -> u64 {
        self.lists().map(|list| list.length_bytes).sum()
    }

    pub(super) fn pieces(&self) -> Vec<Digest> {
        self.lists().flat_map(|list| list.digests.iter().copied()).collect()
    }

    /// Returns the inputs' pieces, and the range of bytes that the inputs `numbers` cover in them.
    #[must_use]
    pub fn input_range(&self, numbers: Range<u64>) -> Option<(&PieceList, Range<u64>)> {
        let (list, ends) = self.inputs.as_ref()?;
        let start_of = |number: u64| match number.checked_sub(1) {
            None => Some(0),
            Some(before) => ends.get(usize::try_from(before).ok()?).copied(),
        };
        Some((list, start_of(numbers.start)?..start_of(numbers.end)?))
    }
}

impl fmt::Display for LongFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = |f: &mut fmt::Formatter<'_>, start: &str, list: &PieceList| {
            write!(f, "{start} {}", list.length_bytes)?;
            list.digests.iter().try_for_each(|digest| write!(f, " {digest}"))?;
            writeln!(f)
        };
        for (name, list) in &self.data {
            line(f, &format!("#data {}", BASE64.encode(name.as_bytes())), list)?;
        }
        if let Some((list, ends)) = &self.inputs {
            line(f, "#inputs", list)?;
            f.write_str("#lengths")?;
            let starts = [&0].into_iter().chain(ends);
            ends.iter().zip(starts).try_for_each(|(end, start)| write!(f, " {}", end - start))?;
            writeln!(f)?;
        }
        Ok(())
    }
}
