//! Presents a statement that is cut from its text to the plan.

use expression::Scan;

use super::{
    scan_cut::{ScanCut, StatementPart},
    scan_description,
    scan_join::ScanJoin,
    scan_task::may_look_on,
    settled_prefix::{SettledPrefix, SettledSearch},
    shared_line::{LineAnswer, LineJoin, SharedLine, WrittenLine},
};
use crate::{
    file::quoted,
    kinds::{Outcome, Task},
};

impl SharedLine for ScanCut {
    fn tasks(&self) -> u64 {
        self.task_count()
    }

    fn search_tasks(&self) -> u64 {
        self.scanning_tasks
    }

    fn scan_that_looks_on(&self) -> Option<&Scan> {
        Some(self.scan()).filter(|scan| may_look_on(scan, self.rules.answers))
    }

    fn has_kernel(&self) -> bool {
        self.scan().has_kernel()
    }

    fn task(&self, number: u64) -> Task {
        self.scan_task(number).into()
    }

    fn summary(&self, number: u64, written: &str) -> String {
        let task = self.scan_task(number);
        let positions = || scan_description::positions(&task, &(task.first..=task.last));
        let part = rounding_name(&self.part(number)).map_or_else(positions, str::to_owned);
        format!("{part} of `{}`", quoted(written))
    }

    fn difference(&self, number: u64, outcomes: [&Outcome; 2], line: WrittenLine<'_>) -> Option<String> {
        scan_description::difference(
            &self.scan_task(number),
            outcomes,
            line.text,
            rounding_name(&self.part(number)),
        )
    }

    fn join(&self) -> Box<dyn LineJoin> {
        Box::new(CutJoin {
            join: ScanJoin::new(self.scan().clone(), self.rules, false),
            cut: self.clone(),
            prefix: SettledPrefix::default(),
        })
    }
}

fn rounding_name(part: &StatementPart) -> Option<&'static str> {
    match part {
        StatementPart::Positions(_) => None,
        StatementPart::Floor => Some("the floor of the compared value"),
        StatementPart::Ceiling => Some("the ceiling of the compared value"),
    }
}

/// Passes the blocks of each task to the join. An outcome that does not fit its task counts as missing.
#[derive(Debug)]
struct CutJoin {
    cut: ScanCut,
    join: ScanJoin,
    prefix: SettledPrefix,
}

impl LineJoin for CutJoin {
    fn add(&mut self, number: u64, outcome: Option<&Outcome>) {
        let part = self.cut.part(number);
        let has_points = matches!(part, StatementPart::Positions(_));
        if self.join.has_ended() && has_points {
            return;
        }
        let task = self.cut.scan_task(number);
        let blocks = match outcome {
            Some(Outcome::Scan(blocks)) if task.check_shape(blocks).is_ok() => &blocks.0,
            _ => {
                self.prefix.add_missing();
                return self.join.add_missing();
            }
        };
        if has_points {
            self.prefix.add(&task, blocks);
        }
        for block in blocks {
            match part {
                StatementPart::Positions(_) => self.join.add_block(block),
                StatementPart::Floor => self.join.add_floor(&task, block),
                StatementPart::Ceiling => self.join.add_ceiling(&task, block),
            }
        }
    }

    fn unfinished_search(&self) -> Option<SettledSearch> {
        self.prefix.lacks_task().then(|| self.prefix.search(0))?
    }

    fn answer(self: Box<Self>) -> LineAnswer {
        self.join.answer()
    }
}
