//! Decides whether lines without an opening are a run of decimals or a table, and how a run's lines are numbered.

use super::{
    DigitFileError,
    cache::{section::Section, tally::Tally},
    characters::{looks_hexadecimal, looks_like_digits},
    counting::NumberedLines,
    digit_start::DigitStart,
    likeness::Likeness,
    numbering::LineNumbering,
    start::StartFinder,
    table::{self, SpotRows},
};

/// How much of a line shows what kind of line it is.
const SAMPLE_BYTES: usize = 256;
/// A text is hexadecimal if it has more than this many bytes in hexadecimal lines for each in a decimal one.
const HEXADECIMAL_RATIO: u64 = 2;

pub(super) enum TextLayout<'a> {
    Run(DigitStart, Option<LineNumbering>),
    Table(SpotRows<'a>),
}

#[derive(Default)]
struct RadixTallies {
    hexadecimal_bytes: Tally,
    decimal_bytes: Tally,
}

/// Returns the layout of the lines, or that of an earlier run of the claimed constant which it would take for a
/// header. Returns `None` if the lines have no digits to read.
pub(super) fn first_of<'a>(
    lines: Section<'a>,
    likeness: &Likeness,
) -> Result<Option<TextLayout<'a>>, DigitFileError> {
    let mut starts = StartFinder::new(likeness);
    let mut layout = of(lines, &mut starts)?;
    while let Some(TextLayout::Run(start, _)) = layout.as_ref().filter(|_| !likeness.is_blind()) {
        match of(lines.before(start.index), &mut starts) {
            Ok(Some(TextLayout::Run(earlier, numbering)))
                if earlier.is_expected && earlier.is_convincing() =>
            {
                layout = Some(TextLayout::Run(earlier, numbering));
            }
            _ => break,
        }
    }
    Ok(layout)
}

fn of<'a>(
    lines: Section<'a>,
    starts: &mut StartFinder<'_>,
) -> Result<Option<TextLayout<'a>>, DigitFileError> {
    if lines.indices().is_empty() {
        return Ok(None);
    }
    let numbered = LineNumbering::ALL.into_iter().find_map(|numbering| {
        let numbered = Some(NumberedLines::decimal(lines, numbering)).filter(NumberedLines::has_numbers)?;
        let start = starts.find(lines, Some(numbering))?;
        numbered.count_from(&start).then_some(TextLayout::Run(start, Some(numbering)))
    });
    let layout = if numbered.is_some() {
        numbered
    } else {
        let start = starts.find(lines, None);
        let rows = table::read(lines, start.as_ref());
        match rows {
            Ok(Some(rows)) => return Ok(Some(TextLayout::Table(rows))),
            Err(error) if !is_hexadecimal(lines) => return Err(error),
            _ => start.map(|start| TextLayout::Run(start, None)),
        }
    };
    if is_hexadecimal(lines) { Err(DigitFileError::Hexadecimal) } else { Ok(layout) }
}

/// Whether more of the text is hexadecimal than decimal. A checksum in the header is not enough.
fn is_hexadecimal(lines: Section<'_>) -> bool {
    let bytes = |tally: &Tally, test: fn(&[u8]) -> bool| {
        let line_bytes = |index| {
            let text = lines.text(index);
            if test(&text[..text.len().min(SAMPLE_BYTES)]) { text.len() as u64 } else { 0 }
        };
        tally.over(lines.indices(), &line_bytes).sum(lines.indices())
    };
    let tallies = lines.tallies::<RadixTallies>();
    let hexadecimal = bytes(&tallies.hexadecimal_bytes, looks_hexadecimal);
    let looks_decimal = |sample: &[u8]| !looks_hexadecimal(sample) && looks_like_digits(sample);
    hexadecimal > 0 && hexadecimal > HEXADECIMAL_RATIO * bytes(&tallies.decimal_bytes, looks_decimal)
}
