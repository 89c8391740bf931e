//! Builds a few tasks from which the time of a requested scan is estimated before any plan has that scan.

use expression::{Goal, sharing_of};
use wire::{formula::Formula, limits::TASK_SCAN_VALUES_MAX};

use super::{
    answer::Answer,
    scan_request::{RequestedPart, ScanPass, ScanPasses},
    scan_task::{ScanTask, ScanText},
    shared_line::HITS_DEFAULT,
};
use crate::{
    answers::Version,
    kinds::traits::{RequestedWork, TaskSample},
};

/// A scan whose positions are independent is sampled at so many places, because later points often cost more.
const PARTS: u128 = 3;

/// The keys of the batch that holds a line.
#[derive(Debug, Clone, Copy)]
pub(super) struct RequestingLine {
    pub(super) agree_digits: u32,
    pub(super) work: u32,
    pub(super) answers: Version,
}

impl RequestingLine {
    /// Returns `None` unless `answer` requests a scan of the statement `text`.
    #[expect(clippy::cast_precision_loss, reason = "an estimate")]
    pub(super) fn requested_work(self, text: &str, answer: &Answer) -> Option<RequestedWork> {
        let Answer::Needs(request) = answer else { return None };
        let scan = request.scan(text, self.answers)?;
        let positions = scan.positions()?;
        let Self { agree_digits, work, answers } = self;
        let hits = if scan.goal == Goal::Find { HITS_DEFAULT } else { 0 };
        let requested =
            Some(RequestedPart { request: (**request).clone().into(), pass: ScanPass::Points(Vec::new()) });
        let statement = ScanText::from(text.to_owned());
        let whole = ScanTask {
            agree_digits,
            statement,
            first: 0,
            last: 0,
            work,
            hits,
            answers,
            requested,
            looks_on: false,
        };

        // Only the first position has known values to carry.
        let (parts, passes) = match request.summary.passes {
            ScanPasses::Independent if !request.is_open => (PARTS, 1.0),
            ScanPasses::Independent | ScanPasses::InOrder => (1, 1.0),
            ScanPasses::RunningSums => (1, 2.0),
        };
        let part_positions = positions.div_ceil(parts);
        let part = |first: u128| {
            let covered = part_positions.min(positions - first);
            let sampled = covered.min(TASK_SCAN_VALUES_MAX.into());
            TaskSample {
                task: ScanTask { first, last: first + sampled - 1, ..whole.clone() }.into(),
                formula: Formula::Direct,
                time_factor: passes * covered as f64 / sampled as f64,
            }
        };
        let firsts = (0..parts).map(|number| number * part_positions).filter(|first| *first < positions);
        Some(RequestedWork {
            parts: firsts.map(part).collect(),
            is_open: request.is_open,
            may_go_on: request.header.is_some()
                && sharing_of(text).is_ok_and(|sharing| sharing.scans.len() != 1),
        })
    }
}
