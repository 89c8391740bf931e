//! Says which tasks of a search are *superfluous*: those after a task whose accepted outcome has decided the search.
//!
//! A superfluous task may have been accepted before the deciding one. Its outcome is then ignored, so that neither
//! the value nor a stage depends on the order of the verdicts.

use std::ops::Range;

use super::Plan;
use crate::outcome::Outcome;

impl Plan {
    /// Returns whether the job has a search of several tasks, or may add one.
    #[must_use]
    pub fn may_have_searches(&self) -> bool {
        self.answer_version.has_searches() && (self.may_grow() || self.tasks.has_searches())
    }

    /// Returns the tasks that search one range together with task `index`, in the order of their points.
    #[must_use]
    pub fn search_tasks(&self, index: u64) -> Option<Range<u64>> {
        let (tasks, within) = self.locate(index);
        let offset = index - within;
        tasks.search_tasks(within).map(|search| offset + search.start..offset + search.end)
    }

    /// Returns the tasks that are superfluous once `outcome` is accepted for task `index`. They follow that task
    /// directly. The range is empty for most outcomes.
    #[must_use]
    pub fn superfluous_after(&self, index: u64, outcome: &Outcome) -> Range<u64> {
        let next = index.saturating_add(1);
        let search = outcome.ends_search().then(|| self.search_tasks(index)).flatten();
        next..search.map_or(next, |search| search.end)
    }
}
