//! Describes the tasks of a scan, and the differences between their outcomes.

use std::ops::RangeInclusive;

use super::{
    point_names,
    scan_task::ScanTask,
    scan_value::SignedBytes,
    scanned::{BlockEnd, Point, ScannedBlock},
    total::integer,
};
use crate::{file::quoted, kinds::Outcome};

/// The description of a difference gives only the length of a longer value.
const QUOTED_VALUE_BYTES_MAX: usize = 16;

/// Describes what a task computes at some of its positions.
pub(super) fn positions(task: &ScanTask, positions: &RangeInclusive<u128>) -> String {
    let Some(scan) = task.scan() else { return "unknown values".to_owned() };
    let points = point_names::span(scan, positions);
    if task.sums_terms() {
        format!("the running sums for {points}")
    } else if task.looks_on {
        format!("the search for a counterexample among {points}")
    } else {
        points
    }
}

/// Names the first point that the outcomes show to differ, or else the first block that differs, with both results.
/// `part` describes the task if its points mean nothing to the user. Returns `None` if an outcome is of another kind.
pub(super) fn difference(
    task: &ScanTask,
    outcomes: [&Outcome; 2],
    written: &str,
    part: Option<&str>,
) -> Option<String> {
    let [Outcome::Scan(one), Outcome::Scan(other)] = outcomes else { return None };
    let written = quoted(written);
    let mut pairs = task.blocks().zip(one.0.iter().zip(&other.0));
    let Some((block, (one, other))) = pairs.find(|(_, (one, other))| one != other) else {
        return Some(format!("{} blocks instead of {} of `{written}`", other.0.len(), one.0.len()));
    };
    let point = first_different_point(one, other).filter(|point| part.is_none() && !point.is_empty());
    if let Some((scan, point)) = task.scan().zip(point) {
        return Some(format!("{} of `{written}`", point_names::named(scan, point)));
    }
    let part = part.map_or_else(|| positions(task, &block), str::to_owned);
    Some(format!("{part} of `{written}` ({})", different_results(one, other)))
}

/// Returns the least point that one block names as a hit, as unsettled or as its end, and the other does not.
fn first_different_point<'b>(one: &'b ScannedBlock, other: &'b ScannedBlock) -> Option<&'b Point> {
    let common = one.listed.iter().zip(&other.listed).take_while(|(one, other)| one == other).count();
    let first_unsettled =
        |block: &'b ScannedBlock| block.unsettled.as_ref().map(|unsettled| &unsettled.first);
    let named = |block: &'b ScannedBlock| {
        let unsettled = first_unsettled(block).filter(|_| first_unsettled(one) != first_unsettled(other));
        let end = block.end.as_ref().filter(|_| one.end != other.end).map(BlockEnd::point);
        [block.listed.get(common), unsettled, end]
    };
    [one, other].into_iter().flat_map(named).flatten().min()
}

fn different_results(one: &ScannedBlock, other: &ScannedBlock) -> String {
    let unsettled = |block: &ScannedBlock| block.unsettled.as_ref().map_or(0, |unsettled| unsettled.count);
    if one.hits != other.hits {
        format!("hits: {} against {}", one.hits, other.hits)
    } else if one.value != other.value {
        format!("{} against {}", short_value(one.value.as_ref()), short_value(other.value.as_ref()))
    } else if one.extras.carried != other.extras.carried || one.extras.enclosure != other.extras.enclosure {
        "different values".to_owned()
    } else if unsettled(one) != unsettled(other) {
        format!("values not settled: {} against {}", unsettled(one), unsettled(other))
    } else if one.checksum != other.checksum {
        format!("checksum {:016x} against {:016x}", one.checksum, other.checksum)
    } else {
        "different reasons".to_owned()
    }
}

fn short_value(value: Option<&SignedBytes>) -> String {
    match value {
        None => "no value".to_owned(),
        Some(value) if value.magnitude.len() <= QUOTED_VALUE_BYTES_MAX => integer(value).to_string(),
        Some(value) => format!("an integer of {} bits", integer(value).bits()),
    }
}
