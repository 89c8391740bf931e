//! Decides how a number goes on for the manifests of versions 1 and 2, and reads it.

use job::claims::Radix;

use super::{
    literal,
    run::{LineRun, LineStep},
};
use crate::digit_file::{
    DigitFileError,
    bounds::{NumberAhead, NumberEnd},
    cache::section::Section,
    characters::{cell_bytes, take_digits, take_digits_in},
    joint::QUOTES,
    lines::{DigitLine, TextCursor},
    numbers::NumberSink,
    skips::SkipLog,
    table,
};

/// A number with a label is the title of a table whose first row is among this many lines, its own included.
const TITLE_LINES_MAX: usize = 3;

pub(in crate::digit_file) enum NumberExtent {
    Run(Box<LineRun>),
    Literals,
    /// The number has this many bytes after its point.
    Bytes(usize),
}

impl NumberExtent {
    pub(in crate::digit_file) fn run(header: &[&[u8]], line: &[u8], number: &NumberAhead) -> Self {
        Self::Run(Box::new(LineRun::new(header, &line[..number.begins], number.at, number.numbering)))
    }

    /// The number opens in `line`, which has `line_digits` digits after the point.
    pub(in crate::digit_file) fn opened(
        header: &[&[u8]],
        line: &DigitLine<'_>,
        below: Section<'_>,
        number: &NumberAhead,
        line_digits: usize,
    ) -> Self {
        let is_decimal = number.radix == Radix::Decimal;
        let is_title = || {
            let rows = table::read(below, None).ok().flatten();
            rows.is_some_and(|rows| {
                rows.is_convincing()
                    && below
                        .indices()
                        .take(TITLE_LINES_MAX - 1)
                        .any(|index| below.line(index).offset == rows.first_offset())
            })
        };
        if number.numbering.is_some() {
            Self::run(header, line.text, number)
        } else if line.text[..number.begins].last().is_some_and(|last| QUOTES.contains(last)) {
            Self::Literals
        } else if let Some(bytes) = cell_bytes(&line.onward[number.at..]).filter(|_| is_decimal) {
            Self::Bytes(bytes)
        } else if number.has_label && is_decimal && line_digits > 0 && is_title() {
            let digits = &line.text[number.at..];
            Self::Bytes(digits.len() - take_digits(digits, &mut Vec::new()).len())
        } else {
            Self::run(header, line.text, number)
        }
    }

    /// Leaves the cursor behind the digits, which start at `first_byte`.
    pub(in crate::digit_file) fn read(
        self,
        first_byte: usize,
        cursor: &mut TextCursor<'_>,
        sink: &mut NumberSink<'_, '_>,
        skips: &mut SkipLog,
    ) -> Result<NumberEnd, DigitFileError> {
        let mut run = match self {
            Self::Run(run) => run,
            Self::Literals => {
                cursor.skip(first_byte);
                let is_glued = literal::read(cursor, sink, skips)?;
                return Ok(if sink.has_enough() {
                    NumberEnd::Closed
                } else {
                    NumberEnd::InLine { is_glued }
                });
            }
            Self::Bytes(bytes) => {
                let digits = &cursor.rest()[first_byte..][..bytes];
                take_digits_in(sink.radix(), digits, &mut sink.chunk);
                let is_glued = digits.last().is_some_and(u8::is_ascii_digit);
                cursor.skip(first_byte + bytes);
                return Ok(if is_glued { NumberEnd::Closed } else { NumberEnd::InLine { is_glued } });
            }
        };
        let mut end = NumberEnd::Closed;
        while let Some(line) = cursor.line() {
            match run.read(line, sink, skips)? {
                LineStep::Continues if sink.has_enough() => break,
                LineStep::Continues => cursor.skip_line(line.bytes),
                LineStep::EndsBefore => break,
                LineStep::EndsAt(at) => {
                    end = NumberEnd::InLine {
                        is_glued: line.text[..at].last().is_some_and(u8::is_ascii_hexdigit),
                    };
                    cursor.skip(at);
                    break;
                }
            }
            cursor.look_ahead(sink.total())?;
        }
        run.finish(sink.count())?;
        Ok(end)
    }
}
