//! Sums up the accepted outcomes of a running search for those who watch it. No answer depends on this.

use std::collections::VecDeque;

use expression::{Goal, Scan};
use wire::{
    limits::{SEARCH_HITS_SHOWN_BYTES_MAX, SEARCH_HITS_SHOWN_MAX, SEARCHES_SHOWN_MAX},
    status::SearchProgress,
};

use super::{
    point_names,
    scan_request::{ScanPasses, ScanRequest},
    scan_task::ScanTask,
    scanned::{BlockEnd, Point, ScannedBlock},
    search_marks::{MarkedCell, SearchMarks},
};
use crate::{
    file::quoted,
    kinds::{Outcome, Task},
};

/// The stages of a job may continue several searches in turn. Of more than these, the oldest is no longer shown.
const FOLLOWED_SEARCHES_MAX: usize = 64;

/// What the unfinished searches of one job have found.
#[derive(Debug, Clone, Default)]
pub struct SearchView {
    /// The search that has advanced most recently is last.
    searches: VecDeque<FollowedSearch>,
}

/// What one search has found.
#[derive(Debug, Clone)]
pub(super) struct FollowedSearch {
    /// The last task that was added.
    task: ScanTask,
    progress: SearchProgress,
    /// Whether a point so far is neither proven nor disproven.
    has_gap: bool,
    /// Whether the listed hits are all hits so far.
    lists_all: bool,
    /// The last of the hits that the outcomes list.
    pub(super) latest_hits: VecDeque<Point>,
    pub(super) marks: SearchMarks,
}

impl SearchView {
    /// Adds the accepted outcome of a task. The tasks come in the order of their numbers, and a search that lacks one
    /// stays where it is.
    pub fn add(&mut self, task: &Task, outcome: &Outcome) {
        let (Task::Scan(task), Outcome::Scan(blocks)) = (task, outcome) else { return };
        let has_points = !task.sums_terms() && task.check_shape(blocks).is_ok();
        let Some(scan) = task.checked_scan().filter(|_| has_points) else { return };
        if task.looks_on {
            self.searches.retain(|search| !search.has_search_of(task));
            return;
        }
        let lead_in = request_of(task).map_or(0, |request| request.lead_in);
        let continued = self.searches.iter().position(|search| search.is_continued_by(task));
        let mut search = match continued.and_then(|position| self.searches.remove(position)) {
            Some(search) => FollowedSearch { task: task.clone(), ..search },
            None if task.first <= lead_in => FollowedSearch::begin(task, scan),
            None => return,
        };
        if let Some(BlockEnd::Refused(point, refusal)) = blocks.0.last().and_then(|block| block.end.as_ref())
            && !point.is_empty()
            && task.may_look_on()
        {
            let point = point_names::in_answer(scan, point);
            search.progress.refusal = Some(format!("refused (at {point}): {}", refusal.message));
            search.progress.grows = true;
        } else if outcome.ends_search() || scan.positions() == Some(task.last + 1) {
            return;
        }
        for (block, positions) in blocks.0.iter().zip(task.blocks()) {
            search.add_hits(block);
            search.mark(block, *positions.start());
            search.has_gap |= block.unsettled.is_some() || block.end.is_some();
            if !search.has_gap && *positions.end() >= lead_in {
                search.progress.settled = Some(point_names::named(scan, &scan.point_at(*positions.end())));
            }
        }
        let ends_at_last_hit =
            scan.goal == Goal::Find && request_of(task).is_some_and(|request| request.is_open);
        if ends_at_last_hit && search.progress.count >= Some(task.hits.into()) {
            return;
        }
        self.searches.push_back(search);
        if self.searches.len() > FOLLOWED_SEARCHES_MAX {
            self.searches.pop_front();
        }
    }

    /// Returns the unfinished search that has advanced most recently.
    #[must_use]
    pub fn progress(&self) -> Option<&SearchProgress> {
        self.searches.back().map(FollowedSearch::progress)
    }

    /// Returns a few of the other unfinished searches.
    pub fn other_progress(&self) -> impl Iterator<Item = &SearchProgress> {
        self.searches.iter().rev().take(SEARCHES_SHOWN_MAX).skip(1).map(FollowedSearch::progress)
    }

    /// Returns the unfinished search to which `task` belongs.
    pub(super) fn search_of(&self, task: &ScanTask) -> Option<&FollowedSearch> {
        self.searches.iter().rfind(|search| search.has_search_of(task))
    }
}

/// Returns the count of hits before the first point, or `None` if the statement counts none.
pub(super) fn first_count(scan: &Scan) -> Option<u64> {
    matches!(scan.goal, Goal::Find | Goal::Count).then_some(0)
}

pub(super) fn request_of(task: &ScanTask) -> Option<&ScanRequest> {
    task.requested.as_ref().map(|part| part.request.request())
}

impl FollowedSearch {
    fn begin(task: &ScanTask, scan: &Scan) -> Self {
        let progress = SearchProgress {
            statement: quoted(task.statement.text()),
            settled: None,
            count: first_count(scan),
            hits: Vec::new(),
            refusal: None,
            grows: request_of(task).is_some_and(|request| {
                request.is_open || scan.is_far() || request.summary.passes != ScanPasses::Independent
            }),
        };
        Self {
            task: task.clone(),
            progress,
            has_gap: false,
            lists_all: scan.goal == Goal::Find,
            latest_hits: VecDeque::new(),
            marks: SearchMarks::default(),
        }
    }

    pub(super) fn progress(&self) -> &SearchProgress {
        &self.progress
    }

    fn is_continued_by(&self, task: &ScanTask) -> bool {
        self.task.last + 1 == task.first && self.has_search_of(task)
    }

    fn has_search_of(&self, task: &ScanTask) -> bool {
        self.task.statement == task.statement && request_of(&self.task) == request_of(task)
    }

    /// Notes the findings of the block that begins at `position`.
    fn mark(&mut self, block: &ScannedBlock, position: u128) {
        let unproven = block.unsettled.as_ref().map_or(0, |unsettled| unsettled.count);
        self.marks.add(position, MarkedCell { hits: block.hits, unproven });
        // A count lists only a sample of its hits.
        if self.task.scan().is_some_and(|scan| scan.goal == Goal::Find) {
            self.latest_hits.extend(block.listed.iter().cloned());
            self.latest_hits.drain(..self.latest_hits.len().saturating_sub(SEARCH_HITS_SHOWN_MAX));
        }
    }

    fn add_hits(&mut self, block: &ScannedBlock) {
        let SearchProgress { count, hits, .. } = &mut self.progress;
        *count = count.map(|count| count.saturating_add(block.hits));
        for point in &block.listed {
            let hit = point_names::bare(point);
            let bytes = hit.len() + hits.iter().map(String::len).sum::<usize>();
            self.lists_all &= hits.len() < SEARCH_HITS_SHOWN_MAX && bytes <= SEARCH_HITS_SHOWN_BYTES_MAX;
            if !self.lists_all {
                return;
            }
            hits.push(hit);
        }
        self.lists_all &= block.listed.len() as u64 == block.hits;
    }
}
