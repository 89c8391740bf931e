//! Reads files of digits as people have them: text in many layouts, markup, source code, gzip, y-cruncher's
//! `.ycd`, and tables of spot checks.
//!
//! The content decides the format, never the name. The reader looks up to 2 MiB ahead to recognise a layout, and
//! then streams it. It passes wrong digits on as they are, and names every line whose digits it does not pass on.
//! If only the beginning of a number is wanted, it stops there, and marks the number as unread beyond.
//!
//! The reader knows only the first digits of a constant. Where the layout leaves it guessing, it records
//! [doubts](job::claims::LayoutDoubts), which the verdict settles with the computed digits.
//!
//! | rule | file | says |
//! |---|---|---|
//! | invisible | `invisible.rs` | colour codes and characters without width are removed |
//! | emphasis | `emphasis.rs` | bold digits among others are plain ones |
//! | markup | `markup.rs` | tags are blanks, and a row is a line |
//! | integer part | `integer_part.rs` | the groups and lines before the point of a closed form are one number |
//! | opening | `opening.rs` | where a number begins within any text |
//! | first digits | `first_digits.rs` | where it begins behind other numbers |
//! | start, numbering | `start.rs`, `layout.rs`, `counting.rs` | where digits without an opening begin, and whether lines have counts |
//! | likeness | `likeness.rs` | which constant, base and scale the first digits show |
//! | run | `run.rs`, `step/` | which groups of digits continue a number, and which stand apart |
//! | closing | `closing.rs` | what may follow it: an exponent, a precision, a delimiter |
//! | row | `table/` | what a spot check is |
//! | literal | `literals.rs` | which numbers stand in the text that is passed over |
//! | identity | `identity.rs`, `label.rs`, `simple_forms/` | which constant the value or the name of a number shows |
//! | naming | `naming.rs` | which constant a file holds if the user names none |
//! | selection | `selection.rs` | which numbers are compared with which constant |
//!
//! The rules look far ahead of each number. `cache/` keeps their findings for the next numbers.

mod bounds;
mod cache;
mod characters;
mod closing;
mod content;
mod counting;
mod digit_start;
mod emphasis;
mod error;
mod first_digits;
mod gap;
mod groups;
mod history;
mod identity;
mod integer_part;
mod invisible;
mod joint;
mod label;
mod layout;
mod likeness;
mod lines;
mod literals;
mod markup;
mod naming;
mod numbering;
mod numbers;
mod opening;
mod pattern;
mod run;
mod sample;
mod selection;
mod simple_forms;
mod skips;
mod source;
mod start;
mod step;
mod table;
mod text;
mod value;
mod ycd;

use std::{fs::File, io::Read, path::Path};

pub use error::DigitFileError;
pub use history::read_for;
use job::{
    claims::{ClaimedConstant, Radix, WantedDigits},
    digits::Constant,
};
pub use likeness::EarlierManifest;
use likeness::Likeness;
use numbers::NumberSink;
pub use selection::DigitFile;
use source::DigitSource;
pub(crate) use source::GZIP_MAGIC;

/// Receives the digits after the point of each number that is found, in order and as lowercase ASCII. The first
/// argument counts the numbers from 0.
pub type DigitSink<'a> = dyn FnMut(usize, Radix, &[u8]) + 'a;

/// Reads a file that is claimed to hold a constant. Block 0 of a `.ycd` set continues in the files beside it.
///
/// # Errors
/// [`DigitFileError`] if the file is unreadable, damaged, ambiguous or beyond a limit. The sink may have
/// received digits by then.
pub fn read(
    path: &Path,
    wanted: impl Into<WantedDigits>,
    sink: &mut DigitSink<'_>,
) -> Result<DigitFile, DigitFileError> {
    let wanted = wanted.into();
    read_source(
        open(path)?,
        Some(path),
        NumberSink::new(sink, &Likeness::to(&wanted), wanted.beginning_digits),
    )
}

/// Like [`read`], for a stream.
///
/// # Errors
/// As [`read`].
pub fn read_from(
    input: impl Read,
    wanted: impl Into<WantedDigits>,
    sink: &mut DigitSink<'_>,
) -> Result<DigitFile, DigitFileError> {
    let wanted = wanted.into();
    read_source(
        DigitSource::open(input)?,
        None,
        NumberSink::new(sink, &Likeness::to(&wanted), wanted.beginning_digits),
    )
}

/// Names the known constant with which the longest number near the beginning of a file starts. That number must
/// have `digits_min` digits, and must not be part of an expression.
pub fn constant_in(input: impl Read, digits_min: usize) -> Option<Constant> {
    let mut source = DigitSource::open(input).ok()?;
    if source.unread().starts_with(ycd::MAGIC) {
        return ycd::constant_in(&mut source);
    }
    naming::named_constant(&lines::TextCursor::new(source.without_invisible().ok()?), digits_min)
}

/// Like [`constant_in`], for a number of any length, which may also be a simple closed form.
pub fn guess_constant(input: impl Read) -> Option<ClaimedConstant> {
    let mut source = DigitSource::open(input).ok()?;
    if source.unread().starts_with(ycd::MAGIC) {
        return ycd::constant_in(&mut source).map(Into::into);
    }
    naming::any_constant(&lines::TextCursor::new(source.without_invisible().ok()?))
}

fn open(path: &Path) -> Result<DigitSource<'static>, DigitFileError> {
    if path.is_dir() {
        return Err(DigitFileError::Folder);
    }
    DigitSource::open(File::open(path)?)
}

fn read_source(
    source: DigitSource<'_>,
    path: Option<&Path>,
    sink: NumberSink<'_, '_>,
) -> Result<DigitFile, DigitFileError> {
    if source.unread().starts_with(ycd::MAGIC) {
        ycd::read(source, path, sink)
    } else {
        text::read(source, sink)
    }
}
