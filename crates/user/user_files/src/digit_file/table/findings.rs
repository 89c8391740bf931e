//! Examines each line of a possible table once, and sums the findings over a section.

use std::{
    cell::{OnceCell, Ref},
    ops::Range,
};

use wire::limits::DECIMALS_MAX;

use super::{CLEAR_ROW_DIGITS_MIN, DigitRow, FAR_PLACE_STEP, is_marked_row};
use crate::digit_file::{
    cache::{
        section::Section,
        tally::{PrefixSums, Tally},
    },
    characters::{count_digits, groups, has_word, looks_hexadecimal, looks_like_digits, words},
    numbering,
};

const HEADING_BYTES_MAX: usize = 200;
/// In rows of this many digits, any group of that length shows a damaged row.
const TELLING_ROW_DIGITS_MIN: usize = 8;

/// Caches what is known about one line. An array has an entry for each [`TableSide`].
#[derive(Default)]
pub(super) struct RowFindings {
    rows: [OnceCell<Option<DigitRow>>; 2],
    groups: [OnceCell<RowGroups>; 2],
    traits: OnceCell<LineTraits>,
    is_numeric: OnceCell<bool>,
    named_base: OnceCell<Option<Base>>,
    /// The base that the nearest heading names, in this line or above it.
    base: OnceCell<Option<Base>>,
    pub(super) is_place_first: OnceCell<Option<bool>>,
}

#[derive(Default)]
struct RowTallies {
    base_headings: Tally,
    /// For each [`TableSide`] and [`Measure`].
    all_lines: [[Tally; Measure::COUNT]; 2],
    /// The same without the lines below a hexadecimal heading.
    decimal_lines: [[Tally; Measure::COUNT]; 2],
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Base {
    Decimal,
    Hexadecimal,
}

/// What is summed over the lines. [`TableSide::value`] defines each.
#[derive(Clone, Copy)]
pub(super) enum Measure {
    Lines,
    NumericLines,
    EvenLines,
    Rows,
    RowsUnlikePlaces,
    RowsWithinLimit,
    ValidRows,
    FaultyRows,
    CredibleRows,
    UsualRows,
    MarkedRows,
    Widths,
    SquaredWidths,
}

impl Measure {
    const COUNT: usize = Self::SquaredWidths as usize + 1;
}

/// The groups of a row, including those of its place.
pub(super) struct RowGroups {
    pub(super) count: usize,
    /// Whether all have one width, except for a shorter last one.
    pub(super) ends_short: bool,
}

/// A section, read with the places on one side. It leaves out the lines from a heading that names hexadecimal digits to
/// one that names decimal ones.
pub(super) struct TableSide<'a> {
    pub(super) lines: Section<'a>,
    is_first: bool,
    /// The index of the first heading that names a base, or the end. A heading above the section has no effect.
    first_heading: usize,
}

impl<'a> TableSide<'a> {
    pub(super) fn new(lines: Section<'a>, is_first: bool) -> Self {
        let first_heading = base_headings(lines).first(lines.indices()).unwrap_or(lines.indices().end);
        Self { lines, is_first, first_heading }
    }

    pub(super) fn is_decimal(&self, index: usize) -> bool {
        let base = || {
            let heading = base_headings(self.lines).last(self.first_heading..index + 1)?;
            named_base(self.lines, heading)
        };
        index < self.first_heading
            || *self.lines.line(index).findings::<RowFindings>().base.get_or_init(base) == Some(Base::Decimal)
    }

    /// Reads a line as a row, whatever its base is.
    pub(super) fn row(&self, index: usize) -> Option<&'a DigitRow> {
        let line = self.lines.line(index);
        let parse = || {
            Some(DigitRow { offset: line.offset, ..DigitRow::parse(self.lines.text(index), self.is_first)? })
        };
        line.findings::<RowFindings>().rows[usize::from(self.is_first)].get_or_init(parse).as_ref()
    }

    /// Iterates over the rows and the indices of their lines.
    pub(super) fn rows(&self) -> impl DoubleEndedIterator<Item = (usize, &'a DigitRow)> {
        let indices = self.lines.indices().filter(|index| self.is_decimal(*index));
        indices.filter_map(|index| Some((index, self.row(index)?)))
    }

    pub(super) fn groups(&self, index: usize, row: &DigitRow) -> &'a RowGroups {
        self.lines.line(index).findings::<RowFindings>().groups[usize::from(self.is_first)].get_or_init(
            || {
                let widths: Vec<usize> =
                    groups(&self.lines.text(index)[..row.bytes]).map(<[u8]>::len).collect();
                let ends_short = widths.split_last().is_some_and(|(last, others)| {
                    others.iter().all(|width| *width == others[0] && width > last)
                });
                RowGroups { count: widths.len(), ends_short }
            },
        )
    }

    pub(super) fn sum(&self, measure: Measure) -> u64 {
        self.parts(measure).map(|(sums, range)| sums.sum(range)).sum()
    }

    /// Returns the first row that a measure counts, and the index of its line.
    pub(super) fn first_row(&self, measure: Measure) -> Option<(usize, &'a DigitRow)> {
        let index = self.parts(measure).find_map(|(sums, range)| sums.first(range))?;
        Some((index, self.row(index)?))
    }

    pub(super) fn line_above(&self, index: usize) -> Option<usize> {
        let above = Self::new(self.lines.before(index), self.is_first);
        above.parts(Measure::Lines).filter_map(|(sums, range)| sums.last(range)).max()
    }

    /// The widths are equal if their variance is 0.
    pub(super) fn has_one_width(&self) -> bool {
        self.sum(Measure::Rows) * self.sum(Measure::SquaredWidths) == self.sum(Measure::Widths).pow(2)
    }

    /// Returns the lines before the first heading and then the other lines, each with the sums that hold for them.
    fn parts(&self, measure: Measure) -> impl Iterator<Item = (Ref<'a, PrefixSums>, Range<usize>)> {
        let tallies = self.lines.tallies::<RowTallies>();
        let Range { start, end } = self.lines.indices();
        let parts = [
            (&tallies.all_lines, start..self.first_heading),
            (&tallies.decimal_lines, self.first_heading..end),
        ];
        parts.into_iter().filter(|(_, range)| !range.is_empty()).map(move |(tallies, range)| {
            let value = |index| if self.is_decimal(index) { self.value(measure, index) } else { 0 };
            (tallies[usize::from(self.is_first)][measure as usize].over(range.clone(), &value), range)
        })
    }

    fn value(&self, measure: Measure, index: usize) -> u64 {
        let count = |test: fn(&DigitRow) -> bool| self.row(index).is_some_and(test).into();
        let width = || self.row(index).map_or(0, |row| row.digits.len() as u64);
        match measure {
            Measure::Lines => 1,
            Measure::NumericLines => self.is_numeric(index).into(),
            Measure::EvenLines => (self.is_numeric(index) && is_even(self.lines.text(index))).into(),
            Measure::Rows => count(|_| true),
            Measure::RowsUnlikePlaces => count(|row| !row.resembles_place),
            Measure::RowsWithinLimit => count(|row| row.place <= DECIMALS_MAX),
            Measure::ValidRows => count(|row| row.is_near_and_valid() && !row.resembles_place),
            Measure::FaultyRows => count(|row| row.place <= DECIMALS_MAX && row.check(|| 0).is_err()),
            Measure::CredibleRows => count(|row| row.is_near_and_valid() || row.is_far_and_round()),
            Measure::UsualRows => count(|row| !row.is_unusual),
            Measure::MarkedRows => count(|row| row.is_marked),
            Measure::Widths => width(),
            Measure::SquaredWidths => width().pow(2),
        }
    }

    fn is_numeric(&self, index: usize) -> bool {
        let text = self.lines.text(index);
        *self
            .lines
            .line(index)
            .findings::<RowFindings>()
            .is_numeric
            .get_or_init(|| looks_like_digits(text) && !looks_hexadecimal(text))
    }
}

fn is_even(text: &[u8]) -> bool {
    let mut widths = groups(text).map(<[u8]>::len);
    widths.next().is_some_and(|first| widths.all(|width| width == first))
}

fn base_headings(lines: Section<'_>) -> Ref<'_, PrefixSums> {
    lines
        .tallies::<RowTallies>()
        .base_headings
        .over(lines.indices(), &|index| named_base(lines, index).is_some().into())
}

/// Returns the base that a line names, if the line is a heading.
fn named_base(lines: Section<'_>, index: usize) -> Option<Base> {
    *lines.line(index).findings::<RowFindings>().named_base.get_or_init(|| {
        let text = lines.text(index);
        let heading = &text[..text.len().min(HEADING_BYTES_MAX)];
        let mut base = None;
        for word in words(heading) {
            let is_among = |names: [&str; 2]| names.iter().any(|name| word.eq_ignore_ascii_case(name));
            if is_among(["dec", "decimal"]) {
                base = Some(Base::Decimal);
            } else if is_among(["hex", "hexadecimal"]) {
                base.get_or_insert(Base::Hexadecimal);
            }
        }
        base.filter(|_| !looks_like_digits(heading) && !is_marked_row(text))
    })
}

/// What tells a damaged row from a title or a footer.
pub(super) struct LineTraits {
    pub(super) digits: usize,
    pub(super) has_word: bool,
    pub(super) looks_hexadecimal: bool,
    resemblance: RowResemblance,
    /// The distinct widths of the groups, in ascending order.
    widths: Vec<usize>,
    /// The value of the line, if it has only one number.
    number: Option<u64>,
}

enum RowResemblance {
    Never,
    /// If a group is as wide as the digits of a row.
    ByWidth,
    Always,
}

impl LineTraits {
    pub(super) fn of(lines: Section<'_>, index: usize) -> &Self {
        lines.line(index).findings::<RowFindings>().traits.get_or_init(|| Self::new(lines.text(index)))
    }

    fn new(text: &[u8]) -> Self {
        let characters = String::from_utf8_lossy(text);
        let digits = count_digits(text);
        let has_word = has_word(text);
        // A date has no letter.
        let has_other_characters = words(text).next().is_some() || digits == 0;
        let resemblance = if has_word {
            if words(text).nth(1).is_some() { RowResemblance::Never } else { RowResemblance::ByWidth }
        } else if looks_like_digits(text) || characters.starts_with(char::is_numeric) && has_other_characters
        {
            RowResemblance::Always
        } else {
            RowResemblance::ByWidth
        };
        let mut widths = Vec::new();
        for group in groups(text) {
            if let Err(at) = widths.binary_search(&group.len()) {
                widths.insert(at, group.len());
            }
        }
        let number =
            numbering::number(characters.trim_matches(|sign: char| !sign.is_alphanumeric()).as_bytes());
        Self { digits, has_word, looks_hexadecimal: looks_hexadecimal(text), resemblance, widths, number }
    }

    /// Whether the line has only one number, which is not as long as the `width` digits of a row: a page, a year, or a
    /// place whose digits are not known.
    pub(super) fn stands_apart(&self, width: usize) -> bool {
        let is_short = self.widths.last().is_none_or(|widest| *widest < width.min(CLEAR_ROW_DIGITS_MIN));
        self.number.is_some_and(|value| is_short || value.is_multiple_of(FAR_PLACE_STEP))
    }

    /// Whether a line above or below the rows is a damaged row, not a title or a footer. Rows have `width` digits.
    pub(super) fn resembles_row(&self, width: usize) -> bool {
        match self.resemblance {
            RowResemblance::Never => false,
            RowResemblance::ByWidth => width >= TELLING_ROW_DIGITS_MIN && self.widths.contains(&width),
            RowResemblance::Always => true,
        }
    }
}
