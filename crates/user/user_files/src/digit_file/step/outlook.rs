//! Ends a step early where the groups ahead cannot change its choice.
//!
//! Among many short groups, a step examines [`GROUPS_MAX`] of them and then takes one of the first. Behind that group, only
//! a row, a slip, a piece or a confirming count makes [`StepSearch::step`] choose otherwise. The traits by which a group could be
//! one of these are found once.

use std::{cell::RefMut, collections::VecDeque};

use job::claims::Radix;

use super::{GAP_BYTES_MAX, GROUPS_MAX, GroupAhead, StepSearch};
use crate::digit_file::{characters::LONG_RUN_DIGITS, groups::DigitGroup};

/// Describes consecutive groups ahead of the cursor.
#[derive(Default)]
pub(in crate::digit_file) struct Outlook {
    radix: Option<Radix>,
    groups: VecDeque<GroupTraits>,
}

struct GroupTraits {
    /// The offset behind the group.
    end: u64,
    width: usize,
    /// Counted up to [`LONG_RUN_DIGITS`].
    row_digits: usize,
    may_follow_slip: bool,
    may_be_piece: bool,
    is_joined_by_point: bool,
    /// The number of digits before the group for which the last number of its line would be a count.
    counted_after: Option<u64>,
}

impl GroupTraits {
    fn of(group: DigitGroup<'_>, cursor_offset: u64) -> Self {
        let row_digits = group.row_digits_up_to(LONG_RUN_DIGITS);
        let count = group.gap_before().ends_line().then(|| group.later_in_line().last()?.value()).flatten();
        Self {
            end: cursor_offset + group.end as u64,
            width: group.width(),
            row_digits,
            may_follow_slip: group.gap_before().last_slip_bytes().is_some(),
            may_be_piece: group.next_in_line().is_some_and(|next| next.gap_before().may_split_group()),
            is_joined_by_point: group.next_in_line().is_some_and(|next| group.is_joined_by_point(next)),
            counted_after: count.and_then(|count| count.checked_sub(row_digits as u64)),
        }
    }
}

impl<'t> StepSearch<'t> {
    /// Whether [`Self::end`] will choose among `few`, whatever `next` and the groups behind it are. `next` must
    /// begin a line or stand in the line of the cursor, so that none of `few` can turn out to be a label.
    pub(super) fn is_settled(
        &self,
        few: &[GroupAhead<'t>],
        next: DigitGroup<'t>,
        allows_piece: bool,
    ) -> bool {
        if !few.iter().any(|it| self.may_be_last(it.group) && self.distance(it.group) == 0) {
            return false;
        }
        let Some((outlook, first)) = self.outlook_from(next) else { return false };
        let allows_slip = self.radix != Radix::Hexadecimal && !self.has_letters(next.text_before_gap());
        !outlook.groups.range(first..).any(|it| {
            it.row_digits >= self.row_digits_min(it.width)
                || it.may_follow_slip && allows_slip
                || it.may_be_piece && allows_piece
                || matches!(it.counted_after, Some(count) if count == self.count)
        })
    }

    /// Whether the step will skip all groups from `next` on, as fractions or numbers in thousands. `next` must be placed as
    /// for [`Self::is_settled`], and must not be the first group.
    pub(super) fn skips_all_from(&self, next: DigitGroup<'t>) -> bool {
        if self.pattern.has_layout() || !next.next_in_line().is_some_and(|it| next.is_joined_by_point(it)) {
            return false;
        }
        let Some((outlook, first)) = self.outlook_from(next) else { return false };
        let mut was_joined = false;
        outlook.groups.len() >= first + GROUPS_MAX
            && outlook.groups.range(first..).all(|it| {
                let is_skipped = was_joined || it.is_joined_by_point;
                was_joined = it.is_joined_by_point;
                is_skipped && !it.may_follow_slip && !it.may_be_piece
            })
    }

    /// Extends the outlook to all groups that the step could examine. Returns it with the position of `next`.
    fn outlook_from(&self, next: DigitGroup<'t>) -> Option<(RefMut<'t, Outlook>, usize)> {
        // Letters at the cursor can change which words are hexadecimal groups.
        if self.radix == Radix::Hexadecimal && self.text[0].is_ascii_alphabetic() {
            return None;
        }
        let mut outlook = self.cache.outlook.borrow_mut();
        let Outlook { radix, groups } = &mut *outlook;
        let next_end = self.offset + next.end as u64;
        while groups.front().is_some_and(|it| it.end <= self.offset) {
            groups.pop_front();
        }
        let known = groups.iter().position(|it| it.end == next_end).filter(|_| *radix == Some(self.radix));
        let first = known.unwrap_or_else(|| {
            *radix = Some(self.radix);
            groups.clear();
            groups.push_back(GroupTraits::of(next, self.offset));
            0
        });
        let from = groups.back().map_or(next.end, |it| self.cursor.bytes_to(it.end));
        let unknown = DigitGroup::behind(self.text, from, self.radix)
            .take((first + GROUPS_MAX).saturating_sub(groups.len()));
        groups.extend(
            unknown.take_while(|it| it.start <= GAP_BYTES_MAX).map(|it| GroupTraits::of(it, self.offset)),
        );
        Some((outlook, first))
    }
}
