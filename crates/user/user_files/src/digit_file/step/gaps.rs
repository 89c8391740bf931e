//! Examines the gaps of one step in linear time. All begin at the cursor, so each extends the one before.

use std::cell::Cell;

use super::StepSearch;
use crate::digit_file::{
    gap::{GapShape, ShapeHasher, TextGap},
    groups::DigitGroup,
};

#[derive(Default)]
pub(super) struct GapFindings {
    hasher: Cell<ShapeHasher>,
    /// The number of bytes that have been searched for a letter.
    searched_bytes: Cell<usize>,
    first_letter: Cell<Option<usize>>,
}

/// Each `gap` must begin at the cursor, as [`DigitGroup::gap`] does.
impl<'t> StepSearch<'t> {
    fn shape(&self, gap: TextGap<'_>) -> GapShape {
        let mut hasher = self.gaps.hasher.get();
        if hasher.bytes > gap.0.len() {
            hasher = ShapeHasher::default();
        }
        let shape = hasher.finish(gap);
        self.gaps.hasher.set(hasher);
        shape
    }

    pub(super) fn separates(&self, gap: TextGap<'_>) -> bool {
        self.pattern.is_separator(self.shape(gap))
    }

    pub(super) fn sets_apart(&self, gap: TextGap<'_>) -> bool {
        self.pattern.leads_aside(self.shape(gap))
    }

    pub(super) fn has_letters(&self, gap: TextGap<'_>) -> bool {
        let GapFindings { searched_bytes, first_letter, .. } = &self.gaps;
        if first_letter.get().is_none() && searched_bytes.get() < gap.0.len() {
            searched_bytes.set(self.text.len().min(2 * gap.0.len()));
            first_letter.set(TextGap(&self.text[..searched_bytes.get()]).first_letter());
        }
        first_letter.get().is_some_and(|at| at < gap.0.len())
    }

    /// Whether the group's line ends like the line of the cursor.
    pub(super) fn ends_like_line_above(&self, group: DigitGroup<'t>) -> bool {
        let ending = group.gap().first_line().shape();
        group.onward_in_line().any(|group| self.cache.ending(self.cursor, group) == ending)
    }
}
