//! Lays the tasks and the hits of a running search out on a strip of its range. No answer depends on this.

use std::ops::Range;

use expression::Scan;
use wire::{
    job_work::{PartState, STRIP_END, SearchStrip, StripFindings, StripMark, StripPart},
    limits::REQUESTED_POSITIONS_MAX,
};

use super::{
    point_names,
    scan_task::ScanTask,
    search_view::{FollowedSearch, SearchView, first_count, request_of},
};
use crate::{file::quoted, kinds::Task};

/// The range of a search. Of an endless or a far one, it is the part that has tasks so far.
#[derive(Debug)]
pub struct SearchRange<'t> {
    last_task: &'t ScanTask,
    scan: &'t Scan,
    /// Never empty.
    positions: Range<u128>,
    is_open: bool,
}

impl<'t> SearchRange<'t> {
    /// Takes the last task that a search has so far. Returns `None` if the task scans no range.
    #[must_use]
    pub fn up_to(last_task: &'t Task) -> Option<Self> {
        let Task::Scan(last_task) = last_task else { return None };
        let scan = last_task.checked_scan().filter(|scan| !scan.box_sides.is_empty())?;
        let request = request_of(last_task);
        let end = scan.positions().filter(|positions| {
            request.is_none_or(|request| {
                !request.is_open && !scan.is_far() && *positions <= REQUESTED_POSITIONS_MAX.into()
            })
        });
        let positions = request.map_or(0, |request| request.lead_in)..end.unwrap_or(last_task.last + 1);
        (!positions.is_empty()).then_some(Self { last_task, scan, positions, is_open: end.is_none() })
    }

    /// `tasks` has the first task of each part, in order.
    pub fn strip(&self, tasks: impl Iterator<Item = (Task, PartState)>, view: &SearchView) -> SearchStrip {
        // A search gets a further stage only if all its earlier tasks were accepted.
        let mut beginnings = vec![(0, PartState::Settled)];
        for (task, state) in tasks {
            let Task::Scan(task) = task else { continue };
            // A second pass will search these points.
            let is_prepared = task.sums_terms() && matches!(state, PartState::Settled | PartState::Outvoted);
            beginnings.push((task.first, if is_prepared { PartState::UnderWay } else { state }));
        }
        beginnings.push((self.last_task.last + 1, PartState::Waiting));
        let ends = beginnings.iter().skip(1).map(|(first, _)| *first).chain([self.positions.end]);
        let parts = beginnings.iter().zip(ends).filter_map(|(&(first, state), end)| {
            let first = first.max(self.positions.start);
            (first < end).then(|| StripPart {
                place: self.place_of(first),
                first: self.name_of(first),
                state,
            })
        });
        let mut parts: Vec<StripPart> = parts.collect();
        parts.dedup_by_key(|part| part.state);
        let is_beginning = parts.first().is_some_and(|part| part.state != PartState::Settled);
        SearchStrip {
            statement: quoted(self.last_task.statement.text()),
            last: self.name_of(self.positions.end - 1),
            is_open: self.is_open,
            parts,
            findings: match view.search_of(self.last_task) {
                Some(followed) => self.findings(followed),
                None => StripFindings {
                    count: first_count(self.scan).filter(|_| is_beginning),
                    ..StripFindings::default()
                },
            },
        }
    }

    fn findings(&self, followed: &FollowedSearch) -> StripFindings {
        let marks = followed.marks.cells().map(|(position, cell)| StripMark {
            place: self.place_of(position),
            hits: cell.hits,
            unproven: cell.unproven,
        });
        StripFindings {
            count: followed.progress().count,
            hits: followed.latest_hits.iter().map(|point| point_names::bare(point)).collect(),
            marks: marks.collect(),
        }
    }

    fn place_of(&self, position: u128) -> u32 {
        let Range { start, end } = self.positions;
        let place = position.saturating_sub(start).saturating_mul(STRIP_END.into()) / (end - start);
        u32::try_from(place).map_or(STRIP_END, |place| place.min(STRIP_END))
    }

    fn name_of(&self, position: u128) -> String {
        point_names::named(self.scan, &self.scan.point_at(position))
    }
}
