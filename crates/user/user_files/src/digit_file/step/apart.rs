//! Decides whether a few digits stand apart from a number, or are a part of it.

use job::claims::Radix;

use super::{GroupAhead, PAGE_LINE_DIGITS_MAX, ROW_DIGITS_MIN, SLACK_DIGITS, StepSearch, TELLING_DIGITS_MIN};
use crate::digit_file::{
    characters::{GROUP_DIGITS_MIN, LONG_RUN_DIGITS, THOUSANDS_DIGITS, count_digits, trim_start},
    gap::TextGap,
    groups::DigitGroup,
    joint::QUOTES,
    pattern::RunPattern,
};

/// The signs that open a remark.
const REMARK_SIGNS: &[u8] = b"([<:#";
/// The signs that end a cell.
const CELL_SIGNS: &[u8] = b",\t|";
/// An erased tag of emphasis indents a line by this much.
const TAG_BYTES: usize = "<b>".len();

impl<'t> StepSearch<'t> {
    /// Whether a group and the next are one fraction, time, date, range or number in thousands.
    pub(super) fn is_joined_to_next(&self, group: DigitGroup<'t>) -> bool {
        if matches!(group.rest(), [] | [b'\r' | b'\n', ..] | [b' ', b'0'..=b'9', ..]) {
            return false;
        }
        let Some(next) = group.next_in_line() else { return false };
        let sign = next.gap_before();
        let width = self.pattern.width;
        let are_short = || {
            group.width().max(next.width()) < ROW_DIGITS_MIN
                && (next.width() != width || group.width() == width || !next.has_row_of(ROW_DIGITS_MIN))
        };
        let is_range = |sign: &str| matches!(sign.trim(), "-" | "--" | "–" | ".." | "to" | "of" | "/");
        let is_joint = match sign.0 {
            b"." | b"," => group.is_joined_by_point(next),
            b":" | b"/" | b"^" => are_short(),
            sign => str::from_utf8(sign).is_ok_and(is_range) && are_short(),
        };
        let is_separator = || self.pattern.separates(sign) || sign.0 == group.gap().0;
        is_joint && !(group.width() == width && is_separator())
    }

    /// Whether a group is part of a word, or has digits that the number cannot have.
    pub(super) fn has_other_form(&self, group: DigitGroup<'t>) -> bool {
        let is_in_checksum = || {
            let word = group.rest().iter().take_while(|byte| byte.is_ascii_hexdigit());
            word.take(LONG_RUN_DIGITS).filter(|byte| byte.is_ascii_alphabetic()).count() > 1
        };
        let is_decimal = self.radix == Radix::Binary
            && group.width() != self.pattern.width
            && !self.radix.are_digits(group.digits());
        group.width() < LONG_RUN_DIGITS
            && (group.follows_letter() || is_in_checksum() || is_decimal && group.width() < ROW_DIGITS_MIN)
    }

    /// Whether the number is a picture, and nothing but separators and digits surround a group that is no page or count.
    pub(super) fn is_drawn(&self, group: DigitGroup<'t>) -> bool {
        if !self.pattern.is_picture {
            return false;
        }
        let gap = group.gap();
        let is_bare = || group.rest_of_line().0.split(u8::is_ascii_digit).all(|it| TextGap(it).is_plain());
        let is_next_page = group.value() == Some(self.pattern.latest_aside.unwrap_or(0).saturating_add(1))
            && self.pattern.latest_width >= LONG_RUN_DIGITS;
        let is_count = is_next_page || group.width() >= THOUSANDS_DIGITS && group.value() == Some(self.count);
        !(is_count && gap.skips_lines() && group.is_alone_in_line())
            && gap.is_plain()
            && if gap.ends_line() { is_bare() } else { !matches!(group.rest(), [b'.', b'0'..=b'9', ..]) }
    }

    /// Whether a group follows others of any width, among nothing but blanks and digits.
    pub(super) fn is_in_ragged_text(&self, group: DigitGroup<'t>) -> bool {
        let gap = group.gap();
        self.pattern.is_ragged()
            && gap.is_plain()
            && !gap.skips_lines()
            && group.has_bare_line()
            && !self.is_row(group)
            && !(group.width() >= THOUSANDS_DIGITS && group.value() == Some(self.count))
    }

    /// Whether a line break has cut a group, whose rest this is, in a row that goes on.
    pub(super) fn is_wrapped(&self, group: DigitGroup<'t>) -> bool {
        let gap = group.gap();
        self.pattern.latest_width + group.width() == self.pattern.width
            && gap.ends_line()
            && gap.is_plain()
            && !gap.skips_lines()
            && group.next_in_line().is_some_and(|next| self.pattern.separates(next.gap_before()))
    }

    /// Whether a group adds up to a whole one with its neighbours, as where some digits are emphasised.
    pub(super) fn is_piece(&self, ahead: GroupAhead<'t>) -> bool {
        let GroupAhead { group, number_offset } = ahead;
        let RunPattern { width, latest_width, .. } = *self.pattern;
        let gap = group.gap();
        let is_begun = !gap.ends_line() && latest_width < width;
        let is_placed = || {
            if gap.ends_line() {
                self.pattern.aligns(gap) || gap.last_line().is_plain() && !self.has_letters(gap)
            } else {
                !self.has_letters(gap)
            }
        };
        if group.width() >= width || !group.is_first() && !gap.ends_line() {
            return false;
        }
        let begun = if is_begun { latest_width } else { 0 };
        let mut digits = 0;
        for piece in group.onward_in_line() {
            let is_count = || {
                piece.value() == Some(self.count + digits as u64)
                    || number_offset.is_some_and(|it| self.offset + piece.start as u64 >= it)
            };
            if begun + digits > 0 && !piece.gap_before().may_split_group() || is_count() {
                return false;
            }
            digits += piece.width();
            if begun + digits >= width {
                break;
            }
        }
        begun + digits == width && is_placed()
    }

    /// Whether a few digits before a row are part of the number. `digits` counts all such digits.
    pub(super) fn is_part_of_row(&self, group: DigitGroup<'t>, digits: usize, row: DigitGroup<'t>) -> bool {
        let pattern = self.pattern;
        let gap = group.gap();
        let is_known = self.is_in_layout(gap);
        let is_aligned = pattern.aligns(gap);
        let is_alone = group.is_alone_in_line();

        // A whole group where the layout has one is never another number.
        let is_next = !gap.skips_lines()
            && (is_known || !gap.ends_line() && group.is_first() && !gap.has_any(REMARK_SIGNS));
        let begins_line =
            is_aligned && !is_alone && pattern.width >= THOUSANDS_DIGITS && !group.precedes_word();
        if group.width() == pattern.width && (is_next || begins_line) {
            return true;
        }

        if self.is_adjacent(group, digits) {
            return true;
        }

        let is_regular = pattern.latest_width == pattern.width && self.has_width(row);
        let is_short = group.width() < ROW_DIGITS_MIN;
        let is_in_text =
            group.precedes_word() || !is_known && (self.has_letters(gap) || !group.is_first() && !is_aligned);
        let is_in_separator = is_regular && pattern.separates(row.gap());
        let is_indented = is_alone
            && is_short
            && (is_regular || pattern.is_margin_repeated || gap.skips_lines())
            && !is_aligned
            && pattern.aligns(row.gap());
        if is_in_text || is_in_separator || is_indented {
            return false;
        }

        let is_plain = is_known || gap.is_plain();
        let is_damaged =
            pattern.width >= GROUP_DIGITS_MIN && group.width().abs_diff(pattern.width) <= 1 && !is_alone;
        if self.fills_layout(group, digits, row) || is_damaged && is_plain {
            return true;
        }
        if self.count > 1 && group.value().is_some_and(|value| self.counts(value, row.row_digits() as u64)) {
            return false;
        }

        // Where the groups have no common width, a short one is no surprise.
        if !gap.ends_line() {
            return !gap.has_any(REMARK_SIGNS)
                && (!is_regular || !is_short || is_known && !pattern.is_line_whole());
        }
        let is_short_line = is_known && is_alone && !gap.skips_lines() && !self.sets_apart(gap);
        let is_ragged = !is_regular && gap.is_plain() && !(is_alone && gap.skips_lines());
        is_plain && !is_short || is_short_line || is_ragged
    }

    /// Whether nothing sets a group apart from the digits before it. `digits` counts it and the others before the next row.
    fn is_adjacent(&self, group: DigitGroup<'t>, digits: usize) -> bool {
        let pattern = self.pattern;
        let gap = group.gap();
        if self.count < ROW_DIGITS_MIN as u64 && group.is_first() && gap.may_split_group() {
            return true;
        }
        if !gap.is_plain() || gap.skips_lines() || self.sets_apart(gap) || group.precedes_word() {
            return false;
        }
        if group.has_bare_line() && digits >= LONG_RUN_DIGITS {
            return true;
        }
        if gap.ends_line() {
            let is_whole_line = group.is_alone_in_line() && group.has_bare_line();
            let is_count = group.value().is_some_and(|value| self.counts(value, 0));
            return is_whole_line && !is_count && (pattern.aligns(gap) || group.width() >= GROUP_DIGITS_MIN);
        }
        let ends_first_line = pattern.digits_above == 0 && group.next_in_line().is_none();
        let is_line_number = ends_first_line && group.digits() == b"1" && pattern.width >= GROUP_DIGITS_MIN;
        let is_amid_line =
            group.has_bare_line() && group.next_in_line().is_some() && !gap.has_any(CELL_SIGNS);
        self.separates(gap) && !is_line_number || is_amid_line
    }

    /// Whether the digits before a row are those that a group or a line lacks.
    fn fills_layout(&self, group: DigitGroup<'t>, digits: usize, row: DigitGroup<'t>) -> bool {
        let RunPattern { width, latest_width, line_digits, digits_above, .. } = *self.pattern;
        let gap = group.gap();
        let is_broken = latest_width < width || digits > group.width();
        let is_chance = width == 1 || width < ROW_DIGITS_MIN && gap.skips_lines();
        let fills_groups = is_broken && !is_chance && (latest_width + digits).is_multiple_of(width);
        let fills_first_group = latest_width + digits == row.width() && gap.may_split_group();
        let fills_line = !gap.ends_line() && group.is_first() && line_digits + group.width() <= digits_above;
        fills_groups || fills_first_group || fills_line
    }

    /// Whether a few digits that no row follows may be the number's last.
    pub(super) fn may_be_last(&self, group: DigitGroup<'t>) -> bool {
        let gap = group.gap();
        let may_be_cut_count = self.is_cut && group.rest().is_empty() && self.pattern.numbering.is_some();
        if may_be_cut_count && !self.pattern.aligns(gap) {
            return false;
        }
        let is_in_sentence = || {
            !self.pattern.has_numbers_in_margin()
                && group.precedes_word()
                && !self.ends_like_line_above(group)
        };
        if self.is_expected_place(group) {
            return !(gap.ends_line() && is_in_sentence());
        }
        let is_adjacent = || {
            if gap.ends_line() {
                self.pattern.aligns(gap) && !gap.skips_lines()
            } else {
                gap.is_plain() && group.next_in_line().is_some()
            }
        };
        let is_placed = if self.sets_apart(gap) && !is_adjacent() {
            false
        } else if self.count <= 1 {
            let is_remark = self.pattern.has_numbers_in_margin() && gap.has_any(REMARK_SIGNS);
            !self.has_letters(gap) && !is_remark || self.pattern.aligns(gap)
        } else if gap.ends_line() {
            self.may_be_last_line(group)
        } else {
            self.may_end_line(group)
        };
        is_placed && (group.width() == self.pattern.width || !is_in_sentence())
    }

    /// Whether the text before a group has led to digits before.
    fn is_expected_place(&self, group: DigitGroup<'t>) -> bool {
        let pattern = self.pattern;
        let gap = group.gap();
        let margin = gap.last_line();
        if gap.skips_lines() && !pattern.is_line_whole() && pattern.short_lines == 0 {
            return false;
        }
        let is_framed = pattern.is_margin_repeated && !margin.is_plain() && pattern.aligns(gap);
        let is_nearly_aligned = self.separates(gap)
            && pattern.is_line_whole()
            && (margin.0.len() <= TAG_BYTES || !gap.is_plain());
        self.is_in_layout(gap) || (is_framed || is_nearly_aligned) && !self.sets_apart(gap)
    }

    /// Whether the verdict can tell if these digits are the constant's.
    fn is_telling(&self, group: DigitGroup<'t>) -> bool {
        let digits = group.row_digits_up_to(ROW_DIGITS_MIN);
        digits >= TELLING_DIGITS_MIN && (digits < ROW_DIGITS_MIN || group.width() == self.pattern.width)
    }

    /// Whether the number so far is one group that fills a cell.
    fn follows_cell(&self, group: DigitGroup<'t>) -> bool {
        self.pattern.latest_width as u64 == self.count && group.gap().first_line().has_any(CELL_SIGNS)
    }

    fn may_end_line(&self, group: DigitGroup<'t>) -> bool {
        let gap = group.gap();
        if !group.is_first() || self.has_letters(gap) || gap.has_any(REMARK_SIGNS) || gap.has_any(b";/=") {
            return false;
        }
        // A star that does not close is a product.
        let has_only_marks = trim_start(gap.0, b"*_~`'\"+&").is_empty();
        let opens_mark =
            has_only_marks && (gap.has_any(b"_~'\"") || group.rest().starts_with(b"*")) || gap.has_any(b"\\");
        let closes_mark = matches!(gap.0, [b'*' | b'}', ..]) && self.pattern.is_after_piece;
        let is_adjacent = !self.follows_cell(group) && (gap.is_plain() || opens_mark || closes_mark);
        is_adjacent
            || self.is_telling(group)
            || group.width() == self.pattern.width
            || !self.pattern.is_line_whole()
    }

    fn may_be_last_line(&self, group: DigitGroup<'t>) -> bool {
        let pattern = self.pattern;
        let gap = group.gap();
        let margin = gap.last_line();
        let is_aligned = pattern.aligns(gap);
        let is_cell = || self.follows_cell(group);
        let is_second_line = pattern.digits_above == 0;
        let is_footer =
            || self.has_letters(gap) && gap.whole_lines().filter(|line| line.has_letters()).nth(1).is_some();
        let is_in_log = || pattern.has_numbers_in_margin() || self.ends_like_line_above(group);
        let is_column = pattern.line_digits == group.width() && pattern.line_digits == pattern.width;
        if !gap.skips_lines()
            && (is_aligned && is_column && (!self.has_letters(gap) || is_in_log())
                || gap.joins_literals() && !is_cell())
        {
            return true;
        }
        if is_aligned
            && self.count >= LONG_RUN_DIGITS as u64
            && pattern.is_line_whole()
            && !is_footer()
            && !is_cell()
        {
            let is_alike =
                || self.ends_like_line_above(group) && (!gap.has_any(b";") || margin.has_any(QUOTES));
            return !is_second_line
                || self.is_telling(group)
                || is_alike()
                || pattern.has_numbers_in_margin()
                || !self.has_letters(gap) && !gap.skips_lines();
        }
        // A single digit that was a guess may be a page, and the constant's next digit by chance.
        if is_aligned
            && pattern.line_digits == 1
            && pattern.seam_place == Some(self.count - 1)
            && gap.is_plain()
        {
            return true;
        }
        let is_formula = || {
            !margin.has_any(QUOTES)
                && (gap.first_line().has_any(b"*/+-")
                    || !margin.is_plain() && group.rest_of_line().has_letters())
        };
        if count_digits(margin.0) > 0 || self.has_letters(gap) || is_formula() || gap.has_any(b";)]") {
            return false;
        }
        if group.has_row_of(ROW_DIGITS_MIN) && gap.is_plain() && !is_cell() {
            return true;
        }
        let follows_last_line =
            pattern.is_margin_repeated && pattern.line_digits + SLACK_DIGITS < pattern.digits_above;
        // A line of very few digits may have been a page number.
        if follows_last_line && pattern.line_digits > SLACK_DIGITS && (gap.skips_lines() || !is_aligned) {
            return false;
        }
        let is_next_line = !gap.skips_lines() && !is_cell() && (is_second_line || gap.is_plain());
        let is_other_form = margin.has_any(b"([<-+") && !margin.has_any(QUOTES);
        is_next_line && !is_other_form || self.is_telling(group) && margin.is_plain()
    }

    /// Counts the ways in which the line of a group differs from the lines so far.
    pub(super) fn distance(&self, group: DigitGroup<'t>) -> usize {
        let gap = group.gap();
        if !gap.ends_line()
            || group.has_row_of(ROW_DIGITS_MIN)
            || gap.0 != gap.without_emphasis().0 && self.is_in_layout(gap.without_emphasis())
            || !gap.skips_lines()
                && (self.pattern.aligns(gap) || gap.is_plain() && group.width() >= GROUP_DIGITS_MIN)
        {
            return 0;
        }
        usize::from(!self.pattern.aligns(gap))
            + usize::from(!self.ends_like_line_above(group))
            + usize::from(!self.separates(gap))
    }

    /// Whether the last digits stand where the layout has its next ones, so that they need no seam.
    pub(super) fn ends_layout(&self, group: DigitGroup<'t>) -> bool {
        let RunPattern { width, latest_width, line_digits, digits_above, .. } = *self.pattern;
        let gap = group.gap();
        if group.value() == Some(self.count) || group.width() > width || self.sets_apart(gap) {
            return false;
        }
        if !gap.ends_line() {
            let is_second_group = gap.0 == b" " && width <= ROW_DIGITS_MIN;
            return (self.is_in_layout(gap) || is_second_group)
                && latest_width == width
                && line_digits != digits_above;
        }
        // Where dashes separate the groups, a date or a range looks like a last line.
        if matches!(group.rest(), [b'-' | b'/' | b':' | b'.', b'0'..=b'9', ..]) {
            return false;
        }
        let is_second_line = digits_above == 0
            && gap.is_plain()
            && !gap.has_any(CELL_SIGNS)
            && group.has_row_of(GROUP_DIGITS_MIN)
            && line_digits <= PAGE_LINE_DIGITS_MAX;
        (self.is_in_layout(gap) || is_second_line) && !gap.skips_lines() && self.pattern.is_line_whole()
    }
}
