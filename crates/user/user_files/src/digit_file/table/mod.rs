//! Reads a table of spot checks: on each line some digits, and the place of the last one.
//!
//! A remark may follow a row. Rows below a heading that says "hexadecimal" are passed over.

mod findings;

use findings::{LineTraits, Measure, RowFindings, RowGroups, TableSide};
use wire::limits::{CLAIM_SPOT_DIGITS_MAX, CLAIM_SPOTS_MAX, DECIMALS_MAX, EARLIER_DECIMALS_MAX};

use super::{
    DigitFileError,
    cache::section::Section,
    characters::{
        LONG_RUN_DIGITS, THOUSANDS_DIGITS, groups, leading_digits, separator_bytes, take_digits,
        without_ending,
    },
    digit_start::DigitStart,
    numbering::{self, LineNumbering},
};

/// The words by which a heading names the column of places.
const PLACE_WORDS: [&str; 7] = ["place", "places", "position", "positions", "pos", "index", "n"];

/// A single line of groups without a mark or a heading is a spot check only up to this many digits.
const SHORT_ROW_DIGITS_MAX: usize = 50;

/// Without a heading, a row of fewer digits is no spot check if it has a remark, or if the text has other numbers.
const CLEAR_ROW_DIGITS_MIN: usize = 5;
/// The place of a single row is round if it is a multiple of this.
const ROUND_PLACE_STEP: u64 = 100;
/// Any group of ten decimals could pass for a place beyond this one.
const NEAR_PLACE_MAX: u64 = EARLIER_DECIMALS_MAX;
/// A place beyond [`NEAR_PLACE_MAX`] is believed if it is a multiple of this.
const FAR_PLACE_STEP: u64 = 1000;

pub(super) struct SpotRows<'a> {
    lines: Section<'a>,
    /// In the order of their lines.
    rows: Vec<&'a DigitRow>,
    has_heading: bool,
}

impl SpotRows<'_> {
    /// Whether the rows are a table even in a text that has other numbers.
    pub(super) fn is_convincing(&self) -> bool {
        let is_clear =
            |row: &&DigitRow| row.digits.len() >= CLEAR_ROW_DIGITS_MIN * if row.is_marked { 1 } else { 2 };
        let are_long =
            self.rows.iter().all(|row| row.is_marked && row.digits.len() >= 2 * CLEAR_ROW_DIGITS_MIN);
        let have_one_width = self.rows.iter().all(|row| row.digits.len() == self.rows[0].digits.len());
        self.has_heading || are_long || have_one_width && self.rows.iter().all(is_clear)
    }

    /// Whether the rows are rather the lines of one number: each follows the one before, or other lines have the digits
    /// between them in another form.
    pub(super) fn are_part_of_run(&self) -> bool {
        let width = self.rows.first().map_or(0, |row| row.digits.len());
        let is_close = |pair: &[&DigitRow]| pair[1].place.abs_diff(pair[0].place) <= 2 * width as u64;
        let is_left_out = |index: usize| {
            let offset = self.lines.line(index).offset;
            offset > self.first_offset()
                && self.in_line(offset).is_none()
                && LineTraits::of(self.lines, index).digits >= width.min(LONG_RUN_DIGITS)
        };
        let is_next = |pair: &[&DigitRow]| {
            pair[1].place.checked_sub(pair[0].place) == Some(pair[1].digits.len() as u64)
        };
        self.rows.windows(2).all(is_next)
            || self.rows.windows(2).all(is_close) && self.lines.indices().any(is_left_out)
    }

    /// The offset of the first row's line.
    pub(super) fn first_offset(&self) -> u64 {
        self.rows.first().map_or(0, |row| row.offset)
    }

    /// Returns the row in the line at this offset.
    pub(super) fn in_line(&self, offset: u64) -> Option<&DigitRow> {
        Some(self.rows[self.rows.binary_search_by_key(&offset, |row| row.offset).ok()?])
    }

    /// Copies the rows that begin before an offset.
    pub(super) fn before(&self, offset: u64) -> Vec<DigitRow> {
        self.rows.iter().copied().take_while(|row| row.offset < offset).cloned().collect()
    }
}

/// Whether a line is a spot check with a mark between its columns.
pub(super) fn is_marked_row(line: &[u8]) -> bool {
    [true, false].into_iter().filter_map(|is_first| DigitRow::parse(line, is_first)).any(|row| row.is_marked)
}

/// The place and the count of digits for each way in which a line reads clearly as a spot check.
pub(super) type LineSpots = [Option<(u64, u64)>; 2];

pub(super) fn spots_in(line: &[u8]) -> LineSpots {
    let is_clear = |row: &DigitRow| {
        row.digits.len() >= CLEAR_ROW_DIGITS_MIN && (row.is_marked || row.place.is_multiple_of(10))
    };
    [true, false].map(|is_first| {
        DigitRow::parse(line, is_first).filter(is_clear).map(|row| (row.place, row.digits.len() as u64))
    })
}

/// Removes a remark: what follows the first blank or mark that no digit, mark or dash follows.
fn without_remark(text: &[u8]) -> &[u8] {
    let starts_remark = |at: &usize| {
        let rest = &text[*at..];
        if !matches!(text[at - 1], b' ' | b'\t' | b',' | b';' | b'|') {
            return matches!(rest, [b'/', b'/', ..]);
        }
        let is_word = rest.iter().take(2).filter(|byte| byte.is_ascii_alphabetic()).count() == 2;
        let is_sign =
            !rest[0].is_ascii_alphanumeric() && !b":;|\"?".contains(&rest[0]) && separator_bytes(rest) == 0;
        is_word || is_sign
    };
    &text[..(1..text.len()).find(starts_remark).unwrap_or(text.len())]
}

/// A line, read with its place on one side.
#[derive(Clone)]
pub(super) struct DigitRow {
    /// The offset of the line, if it is part of a section.
    pub(super) offset: u64,
    pub(super) place: u64,
    pub(super) digits: String,
    /// The length of the line without its remark.
    pub(super) bytes: usize,
    is_marked: bool,
    /// Whether the place has a leading zero, or the last group of digits is short.
    is_unusual: bool,
    /// Whether the digits are written like a round or large number: `2000000000`, `100,000`.
    resembles_place: bool,
}

impl DigitRow {
    fn parse(line: &[u8], is_first: bool) -> Option<Self> {
        let text = without_ending(line);
        if text.ends_with(b",000,000") && numbering::number(text.trim_ascii()).is_some() {
            return None;
        }
        Self::parse_whole(text, is_first).or_else(|| {
            let shorter = Some(without_remark(text)).filter(|shorter| shorter.len() < text.len())?;
            let row = Self::parse_whole(shorter, is_first);
            row.filter(|row| {
                row.digits.len() >= CLEAR_ROW_DIGITS_MIN && (row.is_marked || !row.resembles_place)
            })
        })
    }

    fn parse_whole(text: &[u8], is_first: bool) -> Option<Self> {
        [true, false].into_iter().find_map(|is_marked| {
            let numbered = LineNumbering { is_first, is_marked }.split(text)?;
            let written = &text[numbered.digits];
            let mut digits = Vec::new();
            let width = leading_digits(written);
            // Groups of several widths are more columns, not digits.
            let mut others = groups(written).skip_while(|group| group.len() == width);
            let is_even = others.next().is_none_or(|last| last.len() < width) && others.next().is_none();
            (is_even && take_digits(written, &mut digits).is_empty()).then(|| Self {
                offset: 0,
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
        self.place <= NEAR_PLACE_MAX && self.check(|| 0).is_ok()
    }

    fn is_far_and_round(&self) -> bool {
        self.place > NEAR_PLACE_MAX && self.place.is_multiple_of(FAR_PLACE_STEP)
    }

    /// `line` gives the line number for an error.
    fn check(&self, line: impl FnOnce() -> u64) -> Result<(), DigitFileError> {
        let place = self.place;
        let digits = self.digits.len();
        if digits > CLAIM_SPOT_DIGITS_MAX {
            Err(DigitFileError::RowTooLong { line: line(), digits })
        } else if place > DECIMALS_MAX {
            Err(DigitFileError::PlaceTooLarge { line: line() })
        } else if place < digits as u64 {
            Err(DigitFileError::PlaceTooSmall { line: line(), place, digits })
        } else {
            Ok(())
        }
    }
}

/// Returns the spot checks, or `None` if the lines are no table. `start` is where decimals would start.
pub(super) fn read<'a>(
    lines: Section<'a>,
    start: Option<&DigitStart>,
) -> Result<Option<SpotRows<'a>>, DigitFileError> {
    // Outside a title, the constant with its point is never part of a table.
    if start.is_some_and(|start| {
        start.has_point && start.is_expected && !LineTraits::of(lines, start.index).has_word
    }) {
        return Ok(None);
    }
    let sides = [true, false].map(|is_first| TableSide::new(lines, is_first));
    let [place_first, place_last] = &sides;
    let Some(top) = sides.iter().filter_map(|side| Some(side.first_row(Measure::Rows)?.0)).min() else {
        return Ok(None);
    };
    let heading = place_first.line_above(top).and_then(|index| {
        *lines
            .line(index)
            .findings::<RowFindings>()
            .is_place_first
            .get_or_init(|| is_place_first(lines.text(index)))
    });
    let has_heading = heading.is_some();
    let is_no_table = |side: &TableSide<'_>| matches!(is_table(side, start, has_heading), Ok(false));
    if sides.iter().all(is_no_table) {
        return Ok(None);
    }

    // The side that explains more lines wins; the later criteria break ties.
    let rank = |side: &TableSide<'_>| {
        let measures = [Measure::Rows, Measure::RowsUnlikePlaces, Measure::ValidRows, Measure::UsualRows];
        (measures.map(|measure| side.sum(measure)), side.has_one_width())
    };
    let order = rank(place_first).cmp(&rank(place_last));
    let is_tied = !has_heading && order.is_eq();
    if is_tied && !lines.is_first() && !sides.iter().any(is_no_table) {
        return Err(DigitFileError::Ambiguous { line: lines.number(top) });
    }
    // A tie is refused below. The smaller places then give the more helpful error.
    let largest = |side: &TableSide<'_>| side.rows().map(|(_, row)| row.place).max();
    let is_first = if is_tied { largest(place_first) <= largest(place_last) } else { order.is_gt() };
    let side = if heading.unwrap_or(is_first) { place_first } else { place_last };
    if !is_table(side, start, has_heading)? {
        return Ok(None);
    }

    // A damaged line is the most helpful error, but finding it takes a pass over the lines.
    let checked = check_rows(side, top, is_tied);
    if (checked.is_ok() || lines.is_first())
        && let Some(index) = damaged_line(side, top)
    {
        return Err(DigitFileError::NotARow { line: lines.number(index) });
    }
    checked?;
    Ok(Some(SpotRows { lines, rows: side.rows().map(|(_, row)| row).collect(), has_heading }))
}

/// The table begins in line `top`. `is_tied` says that the other side explains it equally well.
fn check_rows(side: &TableSide<'_>, top: usize, is_tied: bool) -> Result<(), DigitFileError> {
    let lines = side.lines;
    if let Some((index, row)) = side.first_row(Measure::FaultyRows) {
        row.check(|| lines.number(index))?;
    }
    match side.sum(Measure::RowsWithinLimit) {
        0 => Err(DigitFileError::PlaceTooLarge { line: lines.number(top) }),
        count if count > CLAIM_SPOTS_MAX as u64 => Err(DigitFileError::TableTooLong),
        _ if is_tied => Err(DigitFileError::Ambiguous { line: lines.number(top) }),
        _ => Ok(()),
    }
}

/// Finds a line that is meant to be a row, but is none. The table begins in line `top`.
fn damaged_line(side: &TableSide<'_>, top: usize) -> Option<usize> {
    if side.sum(Measure::Rows) == side.sum(Measure::Lines) {
        return None;
    }
    let width = side.first_row(Measure::Rows)?.1.digits.len();
    let (bottom, _) = side.rows().next_back()?;
    side.lines.indices().filter(|index| side.row(*index).is_none()).find(|&index| {
        let line = LineTraits::of(side.lines, index);
        let is_between = (top..bottom).contains(&index) && line.digits > 0 && !line.has_word;
        // y-cruncher lists hexadecimal digits below the decimal ones.
        let is_other_base = index > bottom && line.looks_hexadecimal;
        (is_between || line.resembles_row(width))
            && !is_other_base
            && !line.stands_apart(width)
            && side.is_decimal(index)
    })
}

/// Tells rows from lines of decimals in groups, whose first or last group could pass for a place.
fn is_table(
    side: &TableSide<'_>,
    start: Option<&DigitStart>,
    has_heading: bool,
) -> Result<bool, DigitFileError> {
    let Some((first_index, first)) = side.first_row(Measure::Rows) else { return Ok(false) };
    let rows = side.sum(Measure::Rows);
    let is_round = first.place > 0 && first.place.is_multiple_of(ROUND_PLACE_STEP);
    // A title may mention the constant.
    let is_title = |start: &DigitStart| {
        start.index < first_index
            && start.line_digits > 0
            && (is_round || rows > 1)
            && LineTraits::of(side.lines, start.index).has_word
    };
    let start = start.filter(|start| !is_title(start));
    let is_expected = start.is_some_and(|start| start.is_expected);
    // The comma of `2,71828` is a point, but not that of `1,000 2164201989`.
    let is_in_doubt = rows == 1 && !first.is_marked && !has_heading && !is_round;
    let has_point = start
        .is_some_and(|start| start.has_point && (is_expected || is_in_doubt || start.index < first_index));
    if has_point || has_heading {
        return Ok(!has_point);
    }

    let numeric = side.sum(Measure::NumericLines).max(rows);
    if 2 * rows < numeric {
        return Ok(false);
    }
    if 2 * side.sum(Measure::MarkedRows) > rows {
        return Ok(true);
    }
    // Lines of decimals have groups of one width.
    if 2 * side.sum(Measure::EvenLines) >= numeric {
        return Ok(false);
    }
    let are_valid = side.sum(Measure::CredibleRows) == rows;
    if rows > 1 {
        // A row with the first decimals has a small place.
        let start_row =
            start.filter(|start| side.is_decimal(start.index)).and_then(|start| side.row(start.index));
        let has_first_decimals = start_row.is_some_and(|row| row.place <= row.digits.len() as u64);
        let are_rows = rows == numeric && (are_valid || side.has_one_width());
        return Ok(!is_expected || are_rows && has_first_decimals);
    }
    if is_expected || numeric > 1 {
        return Ok(false);
    }
    // One line may be decimals whose last group is short, or whose integer part stands apart.
    let &RowGroups { count, ends_short } = side.groups(first_index, first);
    if count > 2 {
        Ok(are_valid && !ends_short || is_round && first.digits.len() <= SHORT_ROW_DIGITS_MAX)
    } else if ends_short && !is_round {
        Err(DigitFileError::Ambiguous { line: side.lines.number(first_index) })
    } else {
        Ok(true)
    }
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
