//! Reads a number that stands in quotes, and goes on in further string literals.

use job::claims::SkipReason;

use crate::digit_file::{
    DigitFileError,
    characters::{CHARACTER_BYTES_MAX, take_digits_in},
    joint::{JOINT_BYTES_MAX, LOOSE_DIGITS_MIN, joint},
    lines::TextCursor,
    numbers::NumberSink,
    skips::SkipLog,
};

/// How much text is taken at once.
const STEP_BYTES: usize = 1 << 14;

/// Reads digits up to the first text that is no joint, and leaves the cursor there. Returns whether that text
/// touches the last digit.
pub(super) fn read(
    cursor: &mut TextCursor<'_>,
    sink: &mut NumberSink<'_, '_>,
    skips: &mut SkipLog,
) -> Result<bool, DigitFileError> {
    let radix = sink.radix();
    let mut loose_digits_min = None;
    loop {
        cursor.look_ahead(sink.total())?;
        let text = &cursor.rest()[..cursor.rest().len().min(STEP_BYTES)];
        let before = sink.chunk.len();
        let taken = text.len() - take_digits_in(radix, text, &mut sink.chunk).len();
        if sink.chunk.len() > before {
            sink.reach(cursor.line_number());
            skips.read(cursor.line_number());
        }
        let is_glued = text[..taken].last().is_some_and(u8::is_ascii_hexdigit);
        // The end of a step may fall within a separator.
        let is_cut = taken + CHARACTER_BYTES_MAX > STEP_BYTES;
        cursor.skip(taken);
        sink.pass_if_full()?;
        if sink.has_enough() {
            return Ok(is_glued);
        }
        if is_cut {
            continue;
        }
        let digits_min = loose_digits_min.unwrap_or(sink.count().min(LOOSE_DIGITS_MIN));
        let rest = cursor.rest();
        let Some(bytes) = joint(&rest[..rest.len().min(2 * JOINT_BYTES_MAX)], radix, digits_min) else {
            return Ok(is_glued);
        };
        if sink.count() > 0 {
            loose_digits_min = Some(1);
        }
        cursor.pass(bytes, |line, text| skips.note(SkipReason::Beside, line.number, text));
    }
}
