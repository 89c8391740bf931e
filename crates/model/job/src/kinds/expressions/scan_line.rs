//! Presents a statement's scan to the plan, and describes its tasks and the differences between their outcomes.

use super::{
    point_names,
    scan_cut::{ScanCut, StatementPart},
    scan_join::ScanJoin,
    scan_value::SignedBytes,
    scanned::{BlockEnd, Point, ScannedBlock},
    shared_line::{LineJoin, SharedLine, WrittenLine},
    total::integer,
};
use crate::{
    file::quoted,
    kinds::{Outcome, Task},
};

/// The description of a difference gives only the length of a longer value.
const QUOTED_VALUE_BYTES_MAX: usize = 16;

impl SharedLine for ScanCut {
    fn tasks(&self) -> u64 {
        self.task_count()
    }

    fn search_tasks(&self) -> u64 {
        self.scanning_tasks
    }

    fn has_kernel(&self) -> bool {
        self.scan().has_kernel()
    }

    fn task(&self, number: u64) -> Task {
        self.scan_task(number).into()
    }

    fn summary(&self, number: u64, written: &str) -> String {
        format!("{} of `{}`", self.describe(&self.part(number)), quoted(written))
    }

    /// Names the first point that the outcomes show to differ, or else the first block that differs, with both results.
    fn difference(&self, number: u64, outcomes: [&Outcome; 2], line: WrittenLine<'_>) -> Option<String> {
        let [Outcome::Scan(one), Outcome::Scan(other)] = outcomes else { return None };
        let written = quoted(line.text);
        let mut pairs = self.scan_task(number).blocks().zip(one.0.iter().zip(&other.0));
        let Some((positions, (one, other))) = pairs.find(|(_, (one, other))| one != other) else {
            return Some(format!("{} blocks instead of {} of `{written}`", other.0.len(), one.0.len()));
        };
        let part = match (self.part(number), first_different_point(one, other)) {
            (StatementPart::Positions(_), Some(point)) if !point.is_empty() => {
                return Some(format!("{} of `{written}`", point_names::named(self.scan(), point)));
            }
            (StatementPart::Positions(_), _) => StatementPart::Positions(positions),
            (rounding, _) => rounding,
        };
        Some(format!("{} of `{written}` ({})", self.describe(&part), different_results(one, other)))
    }

    fn join(&self) -> Box<dyn LineJoin> {
        Box::new(ScanJoin::new(self.clone()))
    }
}

impl ScanCut {
    fn describe(&self, part: &StatementPart) -> String {
        match part {
            StatementPart::Positions(positions) => point_names::span(self.scan(), positions),
            StatementPart::Floor => "the floor of the compared value".to_owned(),
            StatementPart::Ceiling => "the ceiling of the compared value".to_owned(),
        }
    }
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
