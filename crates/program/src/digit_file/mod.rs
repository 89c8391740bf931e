//! Reads files of digits as people have them: text in many layouts, gzip, y-cruncher's `.ycd`, and tables of
//! spot checks.
//!
//! The content decides the format, never the name. The reader looks at the first 2 MiB of a text to recognise
//! its layout, and then streams it. It passes wrong digits on as they are.

mod characters;
mod decimals;
mod error;
mod lines;
mod numbering;
mod run;
mod source;
mod start;
mod table;
mod text;
mod ycd;

use std::{fs::File, io::Read, path::Path};

use decimals::DecimalSink;
pub use error::DigitFileError;
use source::DigitSource;

/// What a file of digits holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DigitFile {
    /// The decimals went to the sink.
    Decimals {
        /// The digits before the point, if the file has any.
        integer_part: Option<String>,
        /// Whether a gzip stream or a `.ycd` file ends before it should.
        is_cut_short: bool,
    },
    /// Spot checks, ascending by place: the place of the last digit (the first decimal has place 1), and the
    /// digits.
    Table(Vec<(u64, String)>),
}

/// Reads a file of digits, and passes its decimals to `sink` in order, as ASCII. Block 0 of a `.ycd` set
/// continues in the files beside it.
///
/// `beginning` is the expected integer part, point and first decimals, as in `3.14159265`. It only helps to
/// find the start after a header, and the integer part in a file without a point.
///
/// # Errors
/// [`DigitFileError`] if the file is unreadable, damaged, ambiguous or beyond a limit. The sink may have
/// received decimals by then.
pub fn read(path: &Path, beginning: &str, sink: &mut dyn FnMut(&[u8])) -> Result<DigitFile, DigitFileError> {
    if path.is_dir() {
        return Err(DigitFileError::Folder);
    }
    read_source(DigitSource::open(File::open(path)?)?, Some(path), beginning, sink)
}

/// Like [`read`], for a stream.
///
/// # Errors
/// As [`read`].
pub fn read_from(
    input: impl Read,
    beginning: &str,
    sink: &mut dyn FnMut(&[u8]),
) -> Result<DigitFile, DigitFileError> {
    read_source(DigitSource::open(input)?, None, beginning, sink)
}

fn read_source(
    source: DigitSource<'_>,
    path: Option<&Path>,
    beginning: &str,
    sink: &mut dyn FnMut(&[u8]),
) -> Result<DigitFile, DigitFileError> {
    let sink = DecimalSink::new(sink);
    if source.unread().starts_with(ycd::MAGIC) {
        ycd::read(source, path, sink)
    } else {
        text::read(source, beginning, sink)
    }
}
