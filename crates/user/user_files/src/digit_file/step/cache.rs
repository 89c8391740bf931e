//! Remembers findings about the groups ahead, which many steps of a run examine.

use std::{cell::RefCell, ops::Range};

use super::{GAP_BYTES_MAX, outlook::Outlook};
use crate::digit_file::{
    characters::LONG_RUN_DIGITS,
    gap::{GapShape, TextGap},
    groups::DigitGroup,
    likeness::Likeness,
    lines::TextCursor,
    opening::{self, BareDigits},
    table::{self, LineSpots},
};

/// Enough for the groups of one step and the rest of their lines.
const STEP_SLOTS: usize = 4093;

/// What a run needs to know about the opening of another number.
#[derive(Clone, Copy)]
pub(in crate::digit_file) struct OpeningAhead {
    /// Whether a point or a prefix precedes its digits.
    pub(in crate::digit_file) has_lead: bool,
    /// Whether it is recognised, or near the claimed constant.
    pub(in crate::digit_file) is_known: bool,
    /// Whether it is recognised with its integer part.
    pub(in crate::digit_file) has_integer_part: bool,
}

#[derive(Clone, Copy)]
struct Slot<T> {
    offset: u64,
    bytes: usize,
    value: T,
}

/// A direct-mapped cache for a pure function of an excerpt of the text.
#[derive(Default)]
struct ExcerptCache<T, const SLOTS: usize>(RefCell<Vec<Option<Slot<T>>>>);

impl<T: Copy, const SLOTS: usize> ExcerptCache<T, SLOTS> {
    fn get(&self, cursor: &TextCursor<'_>, excerpt: Range<usize>, examine: impl FnOnce(&[u8]) -> T) -> T {
        let offset = cursor.offset + excerpt.start as u64;
        let bytes = excerpt.end - excerpt.start;
        let index = usize::try_from(offset % SLOTS as u64).unwrap_or(0);
        let mut slots = self.0.borrow_mut();
        if slots.len() <= index {
            slots.resize((index + 1).next_power_of_two(), None);
        }
        match &mut slots[index] {
            Some(slot) if slot.offset == offset && slot.bytes == bytes => slot.value,
            slot => slot.insert(Slot { offset, bytes, value: examine(&cursor.rest()[excerpt]) }).value,
        }
    }
}

/// All groups and ranges count their bytes from the cursor.
#[derive(Default)]
pub(in crate::digit_file) struct GroupCache {
    pub(in crate::digit_file) outlook: RefCell<Outlook>,
    openings: ExcerptCache<Option<OpeningAhead>, GAP_BYTES_MAX>,
    endings: ExcerptCache<GapShape, STEP_SLOTS>,
    spots: ExcerptCache<LineSpots, STEP_SLOTS>,
}

impl GroupCache {
    /// Returns the number that begins with a group, or with the point before it.
    pub(in crate::digit_file) fn opening_at(
        &self,
        cursor: &TextCursor<'_>,
        group: DigitGroup<'_>,
        likeness: &Likeness,
    ) -> Option<OpeningAhead> {
        let gap = group.gap_before().0;
        let rest = group.rest();
        // Without a point, a number does not begin in the midst of a row.
        let has_point = || matches!(rest.trim_ascii_start(), [b'.' | b',' | b'{', ..]);
        if matches!(gap, b" ") && group.width() < LONG_RUN_DIGITS && !has_point() {
            return None;
        }
        let has_bare_point = matches!(gap, [.., before, b'.'] if *before != b'.');
        let start = group.start - usize::from(has_bare_point);
        let end = (group.end + rest.len()).min(start + opening::REACH_BYTES);
        self.openings.get(cursor, start..end, |text| {
            opening::at_start(text, likeness, BareDigits::All).map(|it| OpeningAhead {
                has_lead: it.at > 0,
                is_known: it.is_known,
                has_integer_part: it.recognised.is_some_and(|it| it.has_integer_part),
            })
        })
    }

    /// The shape of the rest of a group's line.
    pub(in crate::digit_file) fn ending(&self, cursor: &TextCursor<'_>, group: DigitGroup<'_>) -> GapShape {
        let excerpt = group.end..group.end + group.sample_after().len();
        self.endings.get(cursor, excerpt, |text| TextGap(text).first_line().shape())
    }

    pub(in crate::digit_file) fn spots_in(&self, cursor: &TextCursor<'_>, line: Range<usize>) -> LineSpots {
        self.spots.get(cursor, line, table::spots_in)
    }
}
