//! Learns the layout of a number from the groups that were read: their width, what separates them, and how its lines
//! begin.

use std::collections::BTreeSet;

use super::{
    characters::THOUSANDS_DIGITS,
    gap::{GapShape, TextGap},
    groups::DigitGroup,
    numbering::LineNumbering,
};

/// The most shapes of gaps that are remembered.
const SHAPES_MAX: usize = 1024;
/// The most numbers that precede the digits in a line.
const MARGIN_GROUPS_MAX: usize = 16;

/// The text before the digits of a line.
#[derive(Default, Clone, Copy, PartialEq, Eq)]
struct LineMargin {
    shape: GapShape,
    /// Is 0 before numbers, which may be aligned on their right.
    indentation: usize,
    has_numbers: bool,
}

impl LineMargin {
    fn of(text: TextGap<'_>) -> Self {
        let text = text.without_emphasis();
        let has_numbers = text.0.iter().any(u8::is_ascii_digit);
        let indentation = if has_numbers { 0 } else { text.0.len() - text.0.trim_ascii_start().len() };
        Self { shape: text.shape(), indentation, has_numbers }
    }
}

/// Whether the first groups of a number have no layout: only blanks and commas separate them, no width has most of the
/// digits, and the widths do not recur as those of columns do.
pub(super) fn is_picture(widths: &[usize]) -> bool {
    const GROUPS_MIN: usize = 12;
    let digits: usize = widths.iter().sum();
    let prevails = |width: &usize| 5 * widths.iter().filter(|it| *it == width).sum::<usize>() > 3 * digits;
    // One long value may have many short ones beside it.
    let is_value = widths.first().is_some_and(|first| 4 * first > digits);
    let recurs = |period: usize| {
        let equal = widths.iter().zip(&widths[period..]).filter(|(one, other)| one == other).count();
        2 * equal > widths.len() - period
    };
    widths.len() >= GROUPS_MIN
        && !is_value
        && !(1..=widths.len() / 3).any(recurs)
        && !widths.iter().collect::<BTreeSet<_>>().into_iter().any(prevails)
}

#[derive(Default)]
pub(super) struct RunPattern {
    pub(super) numbering: Option<LineNumbering>,
    /// The offset at which the number beside the current line begins, if it follows the digits.
    pub(super) number_offset: Option<u64>,
    /// The width of a whole group.
    pub(super) width: usize,
    pub(super) latest_width: usize,
    /// Whether the latest group followed a mark that is no known separator.
    pub(super) is_after_piece: bool,
    /// The number of digits before the latest seam.
    pub(super) seam_place: Option<u64>,
    /// Whether the number begins as a [picture](is_picture).
    pub(super) is_picture: bool,
    /// The number of groups so far.
    groups: u64,
    /// How many of them differ in width from the one before.
    uneven_groups: u64,
    /// The number of digits in the current line so far.
    pub(super) line_digits: usize,
    /// The number of digits in the line before, or 0.
    pub(super) digits_above: usize,
    /// The number of short lines after which the digits have gone on.
    pub(super) short_lines: u64,
    /// The gaps that have led to whole groups.
    separators: BTreeSet<GapShape>,
    /// The gaps that have led to numbers which stand apart.
    asides: BTreeSet<GapShape>,
    /// The value of the latest such number.
    pub(super) latest_aside: Option<u64>,
    margin: LineMargin,
    pub(super) is_margin_repeated: bool,
}

impl RunPattern {
    /// `label` precedes the number in its first line.
    pub(super) fn new(label: TextGap<'_>, numbering: Option<LineNumbering>) -> Self {
        Self { numbering, margin: LineMargin::of(label), ..Self::default() }
    }

    pub(super) fn separates(&self, gap: TextGap<'_>) -> bool {
        self.is_separator(gap.shape())
    }

    pub(super) fn is_separator(&self, shape: GapShape) -> bool {
        self.separators.contains(&shape)
    }

    pub(super) fn leads_aside(&self, shape: GapShape) -> bool {
        self.asides.contains(&shape)
    }

    /// Whether a gap ends with the margin of the current line.
    pub(super) fn aligns(&self, gap: TextGap<'_>) -> bool {
        let margin = gap.last_line();
        margin.0.len() < gap.0.len() && LineMargin::of(margin) == self.margin
    }

    /// Whether a separator is known, or the lines have numbers beside their digits.
    pub(super) fn has_layout(&self) -> bool {
        !self.separators.is_empty() || self.numbering.is_some() || self.margin.has_numbers
    }

    pub(super) const fn has_numbers_in_margin(&self) -> bool {
        self.margin.has_numbers
    }

    /// Whether the groups have no common width, as in a picture made of digits.
    pub(super) const fn is_ragged(&self) -> bool {
        self.groups > 2 && 2 * self.uneven_groups > self.groups + 1 && self.latest_aside.is_none()
    }

    /// Whether the lines are alike, have no numbers beside them, and go on behind this gap as they did before.
    pub(super) fn is_steady_across(&self, gap: TextGap<'_>) -> bool {
        self.numbering.is_none()
            && self.latest_aside.is_none()
            && self.is_margin_repeated
            && self.line_digits == self.digits_above
            && self.latest_width == self.width
            && gap.is_plain()
            && self.aligns(gap)
    }

    /// Whether the latest line is as long as the one before.
    pub(super) const fn is_line_whole(&self) -> bool {
        self.line_digits >= self.digits_above
    }

    /// Returns where the margin of a line ends, if it has numbers like the current one. `first` is the line's first group.
    pub(super) fn margin_end(&self, first: DigitGroup<'_>) -> Option<usize> {
        let is_clear = || {
            self.is_margin_repeated
                || first.width() != self.width
                || !first.gap().last_line().is_plain()
                || first.next_in_line().is_some_and(|next| !self.separates(next.gap_before()))
        };
        if !self.margin.has_numbers || !is_clear() {
            return None;
        }
        let groups = first.onward_in_line().take(MARGIN_GROUPS_MAX);
        // The comma of thousands leaves no trace in a shape.
        let is_in_number = |group: &DigitGroup<'_>| match group.gap_before().0 {
            b"," => {
                group.width() == THOUSANDS_DIGITS
                    && self.width != THOUSANDS_DIGITS
                    && (group.next_in_line().is_some() || group.digits() == b"000")
            }
            sign => sign == b".",
        };
        groups
            .filter(|group| !is_in_number(group))
            .find(|group| self.aligns(group.gap()))
            .map(|group| group.start)
    }

    pub(super) fn note_separator(&mut self, gap: TextGap<'_>) {
        if self.separators.len() < SHAPES_MAX {
            self.separators.insert(gap.shape());
        }
    }

    pub(super) fn note_aside(&mut self, group: DigitGroup<'_>) {
        if self.asides.len() < SHAPES_MAX {
            self.asides.insert(group.gap().shape());
        }
        self.latest_aside = group.value();
    }

    /// Only a whole group changes a margin that has been repeated.
    pub(super) fn note_line(&mut self, margin: TextGap<'_>, is_whole: bool) {
        let margin = LineMargin::of(margin);
        if is_whole || !self.is_margin_repeated {
            self.is_margin_repeated = margin == self.margin;
            self.margin = margin;
        }
        self.short_lines += u64::from(!self.is_line_whole());
        self.digits_above = std::mem::take(&mut self.line_digits);
    }

    pub(super) const fn note_whole_groups(&mut self, count: usize) {
        self.groups += count as u64;
    }

    /// A piece joins the group before it, unless that is whole.
    pub(super) fn note_group(&mut self, width: usize, is_piece: bool) {
        self.groups += u64::from(width > 0);
        self.uneven_groups += u64::from(width != self.latest_width);
        self.line_digits += width;
        self.is_after_piece = is_piece;
        if is_piece && self.latest_width + width <= self.width {
            self.latest_width += width;
            return;
        }
        if width > self.width || width == self.latest_width {
            self.width = width;
        }
        self.latest_width = width;
    }
}
