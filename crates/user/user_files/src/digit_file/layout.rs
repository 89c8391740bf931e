//! Decides whether lines without an opening are a run of decimals or a table, and how a run's lines are numbered.

use wire::limits::CLAIM_SPOT_DIGITS_MAX;

use super::{
    DigitFileError,
    characters::{
        GROUP_DIGITS_MIN, LONG_RUN_DIGITS, count_digits, groups, looks_hexadecimal, looks_like_digits,
    },
    likeness::Likeness,
    lines::DigitLine,
    numbering::LineNumbering,
    start::{self, DigitStart},
    table::{self, SpotRows},
};

/// How much of a line shows what kind of line it is.
const SAMPLE_BYTES: usize = 256;
/// A count may be off by this much: by the integer part, the point, or a digit that is missing.
const COUNT_SLACK: u64 = 2;
/// This many steps between counts that agree with the digits make up for a missing first line.
const AGREEING_STEPS_MIN: usize = 4;
/// A numbered line above the start is a row of a table if it has this many digits.
const ROW_DIGITS_MIN: usize = 6;
/// A text is hexadecimal if it has more than this many bytes in hexadecimal lines for each in a decimal one.
const HEXADECIMAL_RATIO: usize = 2;

pub(super) enum TextLayout {
    Run(DigitStart, Option<LineNumbering>),
    Table(SpotRows),
}

/// Returns the layout of the lines, or that of an earlier run of the claimed constant which it would take for a
/// header. Returns `None` if the lines have no digits to read. `lines` are neither blank nor comments.
pub(super) fn first_of(
    lines: &[DigitLine<'_>],
    likeness: &Likeness,
) -> Result<Option<TextLayout>, DigitFileError> {
    let mut layout = of(lines, likeness)?;
    while let Some(TextLayout::Run(start, _)) = layout.as_ref().filter(|_| !likeness.is_blind()) {
        match of(&lines[..start.index], likeness) {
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

fn of(lines: &[DigitLine<'_>], likeness: &Likeness) -> Result<Option<TextLayout>, DigitFileError> {
    let numbered = LineNumbering::ALL.into_iter().find_map(|numbering| {
        let start = start::find(lines, Some(numbering), likeness)?;
        is_one_run(lines, numbering, &start).then_some(TextLayout::Run(start, Some(numbering)))
    });
    let layout = if numbered.is_some() {
        numbered
    } else {
        let start = start::find(lines, None, likeness);
        let rows = table::read(lines, start.as_ref());
        match rows {
            Ok(Some(rows)) => return Ok(Some(TextLayout::Table(rows))),
            Err(error) if !is_hexadecimal(lines) => return Err(error),
            _ => start.map(|start| TextLayout::Run(start, None)),
        }
    };
    if is_hexadecimal(lines) { Err(DigitFileError::Hexadecimal) } else { Ok(layout) }
}

/// Returns the numbering of a run whose start is known.
pub(super) fn numbering(lines: &[DigitLine<'_>], start: &DigitStart) -> Option<LineNumbering> {
    LineNumbering::ALL.into_iter().find(|numbering| {
        // The number of the first line must not overlap the start.
        let first = lines.first().and_then(|line| numbering.split(line.text));
        first.is_none_or(|first| (first.digits.start..=first.digits.end).contains(&start.at))
            && is_one_run(lines, *numbering, start)
    })
}

/// Whether more of the text is hexadecimal than decimal. A checksum in the header is not enough.
fn is_hexadecimal(lines: &[DigitLine<'_>]) -> bool {
    let mut hexadecimal = 0;
    let mut decimal = 0;
    for DigitLine { text, .. } in lines {
        let sample = &text[..text.len().min(SAMPLE_BYTES)];
        if looks_hexadecimal(sample) {
            hexadecimal += text.len();
        } else if looks_like_digits(sample) {
            decimal += text.len();
        }
    }
    hexadecimal > HEXADECIMAL_RATIO * decimal
}

/// Whether the numbers beside the lines count the digits from `start` on.
fn is_one_run(lines: &[DigitLine<'_>], numbering: LineNumbering, start: &DigitStart) -> bool {
    // For each numbered line: its number, and the count of digits before and after it.
    let mut counts: Vec<(u64, [u64; 2])> = Vec::new();
    let mut digits = 0;
    let mut digit_lines = 0;
    let mut is_start_numbered = false;
    for (index, line) in lines.iter().enumerate().skip(start.index).filter(|(_, line)| !line.continues) {
        let numbered = numbering.split(line.text);
        let mut range = numbered.as_ref().map_or(0..line.text.len(), |numbered| numbered.digits.clone());
        if index == start.index {
            range.start = start.at;
            is_start_numbered = numbered.is_some();
        } else if !looks_like_digits(&line.text[range.clone()]) {
            continue;
        }
        let before = digits;
        digits += count_digits(&line.text[range]) as u64;
        digit_lines += usize::from(digits > before);
        counts.extend(numbered.map(|numbered| (numbered.number, [before, digits])));
    }
    let Some(&(first, [before, after])) = counts.first() else { return false };
    let steps = counts.len() - 1;
    let line_digits = after - before;

    // A point says that the digits start at the first decimal, whatever the counts say.
    let follows_point = start.has_point && (is_start_numbered || start.line_digits == 0);
    if numbering.is_marked && follows_point && 2 * counts.len() > digit_lines && first <= digits + line_digits
    {
        return true;
    }
    // In a table, the row of the first decimals may stand below another one.
    let above = lines[..start.index]
        .last()
        .filter(|line| looks_like_digits(line.text) && count_digits(line.text) >= ROW_DIGITS_MIN);
    if !start.has_point && above.is_some_and(|line| numbering.split(line.text).is_some()) {
        return false;
    }
    if steps == 0 {
        // A short line with an inexact count is a spot check, and a group of digits may look like a count.
        let text =
            lines[start.index..].iter().find_map(|line| Some((line.text, numbering.split(line.text)?)));
        let is_apart = numbering.is_marked
            || text.is_some_and(|(text, numbered)| {
                let (digits, rest) = text.split_at(numbered.digits.end);
                let is_one_group = groups(digits).last().is_some_and(|group| group.len() >= LONG_RUN_DIGITS);
                !numbering.is_first && (is_one_group || rest.starts_with(b"  "))
            });
        let is_long = digits >= LONG_RUN_DIGITS as u64;
        let is_from_start =
            start.has_point || start.is_expected && is_long || digits > CLAIM_SPOT_DIGITS_MAX as u64;
        if !is_apart || !(is_from_start || first == after || first <= 1 && (is_long || start.is_expected)) {
            return false;
        }
    }
    let step_slack = if line_digits >= GROUP_DIGITS_MIN as u64 { COUNT_SLACK } else { 0 };
    // A number is the count before its line, or after it.
    (usize::from(!numbering.is_first)..2).any(|side| {
        let agrees = |pair: &&[(u64, [u64; 2])]| {
            let step = pair[1].0.checked_sub(pair[0].0);
            step.is_some_and(|step| step.abs_diff(pair[1].1[side] - pair[0].1[side]) <= step_slack)
        };
        let agreeing = counts.windows(2).filter(agrees).count();
        let slack = COUNT_SLACK + if agreeing >= AGREEING_STEPS_MIN { line_digits } else { 0 };
        first.abs_diff([before, after][side]) <= slack && (steps == 0 || 2 * agreeing > steps)
    })
}
