//! Reads a table of spot checks: on each line some digits, and the place of the last one.
//!
//! A remark may follow a row. Rows below a heading that says "hexadecimal" are passed over.

use job::claims::SpotCheck;
use wire::limits::{CLAIM_SPOT_DIGITS_MAX, CLAIM_SPOTS_MAX, DECIMALS_MAX, EARLIER_DECIMALS_MAX};

use super::{
    DigitFileError,
    characters::{
        LONG_RUN_DIGITS, THOUSANDS_DIGITS, count_digits, groups, has_word, leading_digits, looks_hexadecimal,
        looks_like_digits, separator_bytes, take_digits, without_ending, words,
    },
    lines::DigitLine,
    numbering::{self, LineNumbering},
    start::DigitStart,
};

/// The words by which a heading names the column of places.
const PLACE_WORDS: [&str; 7] = ["place", "places", "position", "positions", "pos", "index", "n"];

/// A single line of groups without a mark or a heading is a spot check only up to this many digits.
const SHORT_ROW_DIGITS_MAX: usize = 50;
const HEADING_BYTES_MAX: usize = 200;

/// Without a heading, a row of fewer digits is no spot check if it has a remark, or if the text has other numbers.
const CLEAR_ROW_DIGITS_MIN: usize = 5;
/// The place of a single row is round if it is a multiple of this.
const ROUND_PLACE_STEP: u64 = 100;
/// Any group of ten decimals could pass for a place beyond this one.
const NEAR_PLACE_MAX: u64 = EARLIER_DECIMALS_MAX;
/// A place beyond [`NEAR_PLACE_MAX`] is believed if it is a multiple of this.
const FAR_PLACE_STEP: u64 = 1000;
/// In rows of this many digits, any group of that length shows a damaged row.
const TELLING_ROW_DIGITS_MIN: usize = 8;

pub(super) struct SpotRows {
    /// In the order of their lines.
    rows: Vec<DigitRow>,
    has_heading: bool,
}

impl SpotRows {
    /// Whether the rows are a table even in a text that has other numbers.
    pub(super) fn is_convincing(&self) -> bool {
        let is_clear =
            |row: &DigitRow| row.digits.len() >= CLEAR_ROW_DIGITS_MIN * if row.is_marked { 1 } else { 2 };
        let are_long =
            self.rows.iter().all(|row| row.is_marked && row.digits.len() >= 2 * CLEAR_ROW_DIGITS_MIN);
        self.has_heading || are_long || have_one_width(&self.rows) && self.rows.iter().all(is_clear)
    }

    /// Whether the rows are rather the lines of one number: each follows the one before, or `lines` have the digits
    /// between them in another form.
    pub(super) fn are_part_of_run(&self, lines: &[DigitLine<'_>]) -> bool {
        let width = self.rows.first().map_or(0, |row| row.digits.len());
        let is_close = |pair: &[DigitRow]| pair[1].place.abs_diff(pair[0].place) <= 2 * width as u64;
        let is_left_out = |line: &DigitLine<'_>| {
            line.index > self.first_index()
                && count_digits(line.text) >= width.min(LONG_RUN_DIGITS)
                && self.in_line(line.index).is_none()
        };
        let is_next =
            |pair: &[DigitRow]| pair[1].place.checked_sub(pair[0].place) == Some(pair[1].digits.len() as u64);
        self.rows.windows(2).all(is_next)
            || self.rows.windows(2).all(is_close) && lines.iter().any(is_left_out)
    }

    /// The index of the first row's line.
    pub(super) fn first_index(&self) -> u64 {
        self.rows.first().map_or(0, |row| row.index)
    }

    /// Returns the spot check in the line with this index, and the length of the line without its remark.
    pub(super) fn in_line(&self, index: u64) -> Option<(SpotCheck, usize)> {
        let row = &self.rows[self.rows.binary_search_by_key(&index, |row| row.index).ok()?];
        Some((SpotCheck { place: row.place, digits: row.digits.clone(), line: Some(row.line) }, row.bytes))
    }
}

/// Whether a line is a spot check with a mark between its columns.
pub(super) fn is_marked_row(line: &DigitLine<'_>) -> bool {
    [true, false].into_iter().filter_map(|is_first| DigitRow::parse(line, is_first)).any(|row| row.is_marked)
}

/// Returns the place and the count of digits for each way in which a line reads clearly as a spot check.
pub(super) fn spots_in(line: &DigitLine<'_>) -> impl Iterator<Item = (u64, u64)> {
    let rows = [true, false].into_iter().filter_map(|is_first| DigitRow::parse(line, is_first));
    let is_clear = |row: &DigitRow| {
        row.digits.len() >= CLEAR_ROW_DIGITS_MIN && (row.is_marked || row.place.is_multiple_of(10))
    };
    rows.filter(is_clear).map(|row| (row.place, row.digits.len() as u64))
}

/// Whether a line has only one number, which is not as long as the `width` digits of a row: a page, a year, or a
/// place whose digits are not known.
fn stands_apart(text: &[u8], width: usize) -> bool {
    let is_sign = |sign: char| !sign.is_alphanumeric();
    let text = String::from_utf8_lossy(text);
    let number = text.trim_matches(is_sign).as_bytes();
    let is_short = groups(number).all(|group| group.len() < width.min(CLEAR_ROW_DIGITS_MIN));
    numbering::number(number).is_some_and(|value| is_short || value.is_multiple_of(FAR_PLACE_STEP))
}

/// Removes a remark: what follows the first blank or mark that no digit, mark or dash follows.
fn without_remark(text: &[u8]) -> &[u8] {
    let starts_remark = |at: &usize| {
        let rest = &text[*at..];
        let is_word = rest.iter().take(2).filter(|byte| byte.is_ascii_alphabetic()).count() == 2;
        let is_sign =
            !rest[0].is_ascii_alphanumeric() && !b":;|\"?".contains(&rest[0]) && separator_bytes(rest) == 0;
        b" \t,;|".contains(&text[at - 1]) && (is_word || is_sign) || rest.starts_with(b"//")
    };
    &text[..(1..text.len()).find(starts_remark).unwrap_or(text.len())]
}

/// A line, read with its place on one side.
struct DigitRow {
    /// The number and the index of the [`DigitLine`].
    line: u64,
    index: u64,
    place: u64,
    digits: String,
    /// The length of the line without its remark.
    bytes: usize,
    is_marked: bool,
    /// Whether the place has a leading zero, or the last group of digits is short.
    is_unusual: bool,
    /// Whether the digits are written like a round or large number: `2000000000`, `100,000`.
    resembles_place: bool,
}

impl DigitRow {
    fn parse(line: &DigitLine<'_>, is_first: bool) -> Option<Self> {
        let text = without_ending(line.text);
        if text.ends_with(b",000,000") && numbering::number(text.trim_ascii()).is_some() {
            return None;
        }
        Self::parse_whole(line, text, is_first).or_else(|| {
            let row = Self::parse_whole(line, without_remark(text), is_first);
            row.filter(|row| {
                row.digits.len() >= CLEAR_ROW_DIGITS_MIN && (row.is_marked || !row.resembles_place)
            })
        })
    }

    fn parse_whole(line: &DigitLine<'_>, text: &[u8], is_first: bool) -> Option<Self> {
        [true, false].into_iter().find_map(|is_marked| {
            let numbered = LineNumbering { is_first, is_marked }.split(text)?;
            let written = &text[numbered.digits];
            let mut digits = Vec::new();
            let width = leading_digits(written);
            // Groups of several widths are more columns, not digits.
            let mut others = groups(written).skip_while(|group| group.len() == width);
            let is_even = others.next().is_none_or(|last| last.len() < width) && others.next().is_none();
            (is_even && take_digits(written, &mut digits).is_empty()).then(|| Self {
                line: line.number,
                index: line.index,
                place: numbered.number,
                bytes: text.len(),
                is_marked,
                is_unusual: numbered.is_padded || groups(written).any(|group| group.len() < width),
                resembles_place: digits.ends_with(b"000000")
                    || width <= THOUSANDS_DIGITS && width < digits.len(),
                digits: String::from_utf8_lossy(&digits).into_owned(),
            })
        })
    }

    fn is_near_and_valid(&self) -> bool {
        self.place <= NEAR_PLACE_MAX && self.check().is_ok()
    }

    fn check(&self) -> Result<(), DigitFileError> {
        let line = self.line;
        let place = self.place;
        let digits = self.digits.len();
        if digits > CLAIM_SPOT_DIGITS_MAX {
            Err(DigitFileError::RowTooLong { line, digits })
        } else if place > DECIMALS_MAX {
            Err(DigitFileError::PlaceTooLarge { line })
        } else if place < digits as u64 {
            Err(DigitFileError::PlaceTooSmall { line, place, digits })
        } else {
            Ok(())
        }
    }
}

/// Returns the spot checks, or `None` if the lines are no table. `start` is where decimals would start.
pub(super) fn read(
    lines: &[DigitLine<'_>],
    start: Option<&DigitStart>,
) -> Result<Option<SpotRows>, DigitFileError> {
    let start = start.map(|start| StartInLine { start, line: lines[start.index] });
    let lines = &in_decimal(lines)[..];
    let [place_first, place_last] = [true, false].map(|is_first| {
        lines.iter().filter_map(|line| DigitRow::parse(line, is_first)).collect::<Vec<DigitRow>>()
    });
    let top = place_first.iter().chain(&place_last).map(|row| (row.index, row.line)).min();
    let Some((top, top_line)) = top else { return Ok(None) };
    let above = &lines[..lines.partition_point(|line| line.index < top)];
    let heading = above.last().and_then(|line| is_place_first(line.text));

    // The side that explains more lines wins; the later criteria break ties.
    let rank = |rows: &[DigitRow]| {
        let count = |test: fn(&DigitRow) -> bool| rows.iter().filter(|row| test(row)).count();
        let valid = count(|row| row.is_near_and_valid() && !row.resembles_place);
        (
            rows.len(),
            count(|row| !row.resembles_place),
            valid,
            count(|row| !row.is_unusual),
            have_one_width(rows),
        )
    };
    let ranks = (rank(&place_first), rank(&place_last));
    let is_tied = heading.is_none() && ranks.0 == ranks.1;
    // A tie is refused below. The smaller places then give the more helpful error.
    let largest = |rows: &[DigitRow]| rows.iter().map(|row| row.place).max();
    let is_first = if is_tied { largest(&place_first) <= largest(&place_last) } else { ranks.0 > ranks.1 };
    let rows = if heading.unwrap_or(is_first) { place_first } else { place_last };
    if !is_table(lines, &rows, start, heading.is_some())? {
        return Ok(None);
    }

    let is_row = |line: &&DigitLine<'_>| rows.binary_search_by_key(&line.index, |row| row.index).is_ok();
    let bottom = rows.last().map_or(top, |row| row.index);
    let is_damaged = |line: &&DigitLine<'_>| {
        let is_between =
            (top..bottom).contains(&line.index) && count_digits(line.text) > 0 && !has_word(line.text);
        // y-cruncher lists hexadecimal digits below the decimal ones.
        let is_other_base = line.index > bottom && looks_hexadecimal(line.text);
        let width = rows[0].digits.len();
        !is_other_base && !stands_apart(line.text, width) && (is_between || resembles_row(line.text, width))
    };
    if let Some(line) = lines.iter().filter(|line| !is_row(line)).find(is_damaged) {
        return Err(DigitFileError::NotARow { line: line.number });
    }
    let near = rows.iter().filter(|row| row.place <= DECIMALS_MAX);
    near.clone().try_for_each(DigitRow::check)?;
    match near.count() {
        0 => Err(DigitFileError::PlaceTooLarge { line: top_line }),
        count if count > CLAIM_SPOTS_MAX => Err(DigitFileError::TableTooLong),
        _ if is_tied => Err(DigitFileError::Ambiguous { line: top_line }),
        _ => Ok(Some(SpotRows { rows, has_heading: heading.is_some() })),
    }
}

/// Leaves out the lines from a heading that names hexadecimal digits to one that names decimal ones.
fn in_decimal<'a>(lines: &[DigitLine<'a>]) -> Vec<DigitLine<'a>> {
    let mut is_decimal = true;
    let follow_headings = |line: &DigitLine<'_>| {
        let heading = &line.text[..line.text.len().min(HEADING_BYTES_MAX)];
        let says = |names: [&str; 2]| {
            words(heading).any(|word| names.iter().any(|name| word.eq_ignore_ascii_case(name)))
        };
        if !looks_like_digits(heading) && !is_marked_row(line) {
            is_decimal = says(["dec", "decimal"]) || is_decimal && !says(["hex", "hexadecimal"]);
        }
        is_decimal
    };
    lines.iter().copied().filter(follow_headings).collect()
}

/// Where decimals would start if the lines are no table.
#[derive(Clone, Copy)]
struct StartInLine<'a> {
    start: &'a DigitStart,
    line: DigitLine<'a>,
}

/// Tells rows from lines of decimals in groups, whose first or last group could pass for a place.
fn is_table(
    lines: &[DigitLine<'_>],
    rows: &[DigitRow],
    start: Option<StartInLine<'_>>,
    has_heading: bool,
) -> Result<bool, DigitFileError> {
    let Some(first) = rows.first() else { return Ok(false) };
    let first_text = &lines[lines.partition_point(|line| line.index < first.index)].text[..first.bytes];
    let widths: Vec<usize> = groups(first_text).map(<[u8]>::len).collect();
    let is_round = first.place > 0 && first.place.is_multiple_of(ROUND_PLACE_STEP);
    // A title may mention the constant.
    let is_title = |StartInLine { start, line }: &StartInLine<'_>| {
        line.index < first.index
            && has_word(line.text)
            && start.line_digits > 0
            && (is_round || rows.len() > 1)
    };
    let start = start.filter(|start| !is_title(start));
    let is_expected = start.is_some_and(|StartInLine { start, .. }| start.is_expected);
    // The comma of `2,71828` is a point, but not that of `1,000 2164201989`.
    let is_in_doubt = rows.len() == 1 && !first.is_marked && !has_heading && !is_round;
    let has_point = start.is_some_and(|StartInLine { start, line }| {
        start.has_point && (is_expected || is_in_doubt || line.index < first.index)
    });
    if has_point || has_heading {
        return Ok(!has_point);
    }

    let is_numeric = |line: &&DigitLine<'_>| looks_like_digits(line.text) && !looks_hexadecimal(line.text);
    let numeric = lines.iter().filter(is_numeric).count().max(rows.len());
    if 2 * rows.len() < numeric {
        return Ok(false);
    }
    if 2 * rows.iter().filter(|row| row.is_marked).count() > rows.len() {
        return Ok(true);
    }
    // Lines of decimals have groups of one width.
    let is_even = |line: &&DigitLine<'_>| {
        let mut widths = groups(line.text).map(<[u8]>::len);
        widths.next().is_some_and(|first| widths.all(|width| width == first))
    };
    if 2 * lines.iter().filter(is_numeric).filter(is_even).count() >= numeric {
        return Ok(false);
    }
    let is_far = |row: &DigitRow| row.place > NEAR_PLACE_MAX && row.place.is_multiple_of(FAR_PLACE_STEP);
    let are_valid = rows.iter().all(|row| row.is_near_and_valid() || is_far(row));
    if rows.len() > 1 {
        // A row with the first decimals has a small place.
        let is_first_decimals = |row: &DigitRow| {
            start.is_some_and(|StartInLine { line, .. }| line.index == row.index)
                && row.place <= row.digits.len() as u64
        };
        let are_rows = rows.len() == numeric && (are_valid || have_one_width(rows));
        return Ok(!is_expected || are_rows && rows.iter().any(is_first_decimals));
    }
    // One line may be decimals whose last group is short, or whose integer part stands apart.
    let ends_short = widths
        .split_last()
        .is_some_and(|(last, others)| others.iter().all(|width| *width == others[0] && width > last));
    if is_expected || numeric > 1 {
        Ok(false)
    } else if widths.len() > 2 {
        Ok(are_valid && !ends_short || is_round && first.digits.len() <= SHORT_ROW_DIGITS_MAX)
    } else if ends_short && !is_round {
        Err(DigitFileError::Ambiguous { line: first.line })
    } else {
        Ok(true)
    }
}

/// Whether a line above or below the rows is a damaged row, not a title or a footer. Rows have `width` digits.
fn resembles_row(text: &[u8], width: usize) -> bool {
    let has_digits_of_row = width >= TELLING_ROW_DIGITS_MIN && groups(text).any(|group| group.len() == width);
    if has_word(text) {
        return has_digits_of_row && words(text).count() == 1;
    }
    let starts_with_number = String::from_utf8_lossy(text).starts_with(char::is_numeric);
    // A date has no letter.
    let has_other_characters = words(text).next().is_some() || count_digits(text) == 0;
    has_digits_of_row || looks_like_digits(text) || starts_with_number && has_other_characters
}

fn have_one_width(rows: &[DigitRow]) -> bool {
    rows.iter().all(|row| row.digits.len() == rows[0].digits.len())
}

/// Reads a heading of two columns, one of which is named as that of the places.
fn is_place_first(heading: &[u8]) -> Option<bool> {
    let heading = String::from_utf8_lossy(heading).to_lowercase().replace("  ", "\t");
    let has_letter = |column: &&str| column.contains(char::is_alphabetic);
    let mut columns: Vec<&str> =
        heading.split([':', '\t', ';', '|', ',']).filter(has_letter).take(3).collect();
    if columns.len() == 1 {
        columns = heading.split(' ').filter(has_letter).take(3).collect();
        // `Decimal places` is a title.
        columns.retain(|word| *word != "decimal");
    }
    let names_place =
        |column: &str| column.split(|c: char| !c.is_alphabetic()).any(|word| PLACE_WORDS.contains(&word));
    match columns[..] {
        [first, last]
            if names_place(first) != names_place(last) && !heading.contains(|c: char| c.is_ascii_digit()) =>
        {
            Some(names_place(first))
        }
        _ => None,
    }
}
