//! Describes the files of a `program` job that travel in pieces: Python's runtime and packages, the data, and inputs
//! that are too long to be packed with the program. Each is one line that starts with `#`, at the end of the job's
//! [`ProgramFiles`](super::ProgramFiles). docs/internals/certificate.md specifies the lines.

use std::{fmt, ops::Range};

use data_encoding::BASE64;
use wire::{
    digest::Digest,
    limits::{
        PROGRAM_BYTES_MAX, PROGRAM_DATA_BYTES_MAX, PROGRAM_DATA_FILES_MAX, PROGRAM_INPUT_BYTES_MAX,
        PYTHON_PACKAGES_MAX,
    },
};

use super::tree::is_plain_name;
use crate::pieces::PieceList;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LongFiles {
    /// Present if the program or the check program is a script.
    pub python: Option<PythonFiles>,
    pub data: Vec<NamedPieces>,
    /// The file name of each input of a `folder` job, or none.
    pub input_names: Vec<String>,
    /// The concatenated inputs, and the offset at which each ends.
    pub inputs: Option<(PieceList, Vec<u64>)>,
}

/// What runs a script.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PythonFiles {
    pub interpreter: PieceList,
    pub library: PieceList,
    /// Each is a tree.
    pub packages: Vec<NamedPieces>,
}

/// A file or a folder, with the last part of its path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedPieces {
    pub name: String,
    /// Whether it is a folder, whose bytes begin with a [`TreeIndex`](super::TreeIndex).
    pub is_tree: bool,
    pub list: PieceList,
}

fn parse_list(text: &str) -> Option<PieceList> {
    let mut words = text.split(' ');
    let length_bytes = words.next()?.parse().ok()?;
    let digests = words.map(Digest::from_hex).collect::<Option<_>>()?;
    Some(PieceList { length_bytes, digests }).filter(PieceList::is_valid)
}

fn parse_name(text: &str) -> Option<String> {
    String::from_utf8(BASE64.decode(text.as_bytes()).ok()?).ok()
}

impl NamedPieces {
    fn parse(text: &str, is_tree: bool) -> Option<Self> {
        let (name, pieces) = text.split_once(' ')?;
        Some(Self { name: parse_name(name)?, is_tree, list: parse_list(pieces)? })
    }
}

impl LongFiles {
    /// Parses the text that `Display` writes. Returns `None` for any other text, or if a limit is exceeded.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut files = Self::default();
        for line in text.lines() {
            match line.split_once(' ')? {
                ("#interpreter", pieces) => {
                    let is_short = |list: &PieceList| list.length_bytes <= PROGRAM_BYTES_MAX as u64;
                    files.python.get_or_insert_default().interpreter = parse_list(pieces).filter(is_short)?;
                }
                ("#library", pieces) => files.python.as_mut()?.library = parse_list(pieces)?,
                ("#package", rest) => {
                    let python =
                        files.python.as_mut().filter(|python| python.packages.len() < PYTHON_PACKAGES_MAX)?;
                    python.packages.push(NamedPieces::parse(rest, true)?);
                }
                (word @ ("#data" | "#tree"), rest) if files.data.len() < PROGRAM_DATA_FILES_MAX => {
                    files.data.push(NamedPieces::parse(rest, word == "#tree")?);
                }
                ("#names", names) => {
                    let names =
                        names.split(' ').map(|name| parse_name(name).filter(|name| is_plain_name(name)));
                    files.input_names = names.collect::<Option<_>>()?;
                }
                ("#inputs", pieces) => files.inputs = Some((parse_list(pieces)?, Vec::new())),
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

    /// The lists of the files that all runs share.
    pub fn shared_lists(&self) -> impl Iterator<Item = &PieceList> {
        let runtime = self.python.iter().flat_map(|python| [&python.interpreter, &python.library]);
        runtime.chain(self.packages().iter().chain(&self.data).map(|named| &named.list))
    }

    #[must_use]
    pub fn packages(&self) -> &[NamedPieces] {
        self.python.as_ref().map_or(&[], |python| &python.packages)
    }

    fn lists(&self) -> impl Iterator<Item = &PieceList> {
        self.shared_lists().chain(self.inputs.iter().map(|(list, _)| list))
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
        let named_line = |f: &mut fmt::Formatter<'_>, word: &str, named: &NamedPieces| {
            line(f, &format!("{word} {}", BASE64.encode(named.name.as_bytes())), &named.list)
        };
        if let Some(python) = &self.python {
            line(f, "#interpreter", &python.interpreter)?;
            line(f, "#library", &python.library)?;
            python.packages.iter().try_for_each(|package| named_line(f, "#package", package))?;
        }
        for data in &self.data {
            named_line(f, if data.is_tree { "#tree" } else { "#data" }, data)?;
        }
        if !self.input_names.is_empty() {
            f.write_str("#names")?;
            self.input_names.iter().try_for_each(|name| write!(f, " {}", BASE64.encode(name.as_bytes())))?;
            writeln!(f)?;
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
