//! Scans the points of a statement, block by block. A [routine](crate::routine) settles most of them, on the CPU or an
//! [`Accelerator`]. Exact arithmetic evaluates the rest, and every counterexample.

mod accelerator;
mod chunk;
mod history;
mod part;
mod scanner;
mod tiers;
mod walk;
mod wrapped;

use std::ops::RangeInclusive;

use job::expressions::{BlockEnd, Refusal, RefusalKind, ScanTask, ScannedBlock, Words};

pub use self::{
    accelerator::{Accelerator, BatchShape, CpuOnly, PointRunReport},
    history::answer_range,
    wrapped::WrappedRows,
};
use arithmetic::control::{Cancelled, Control};

use self::{
    part::ScanPart,
    scanner::{BlockScanner, ScanTuning},
};
use crate::{
    expression::{AnswerRules, EvalStop},
    routine::Routine,
};

/// The state of a task's scan, from which it can resume.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScanProgress {
    /// The last may be incomplete.
    pub blocks: Vec<ScannedBlock>,
    /// The number of the task's positions that the blocks cover.
    pub positions: u128,
    /// The total length of the ranges that the last block has evaluated for variables outside the box.
    pub block_points: u64,
}

/// Computes the blocks of a task. It calls `save` wherever it could resume, and reports its progress to `control`.
///
/// # Errors
/// Fails if the task is cancelled, or the accelerator fails.
pub fn scan_task<A: Accelerator>(
    task: &ScanTask,
    resumed: ScanProgress,
    accelerator: &A,
    save: &mut dyn FnMut(&ScanProgress),
    control: &Control,
) -> Result<Vec<ScannedBlock>, A::Error> {
    let scanner = match scanner(task, task.first..=task.last, control) {
        Ok(scanner) => scanner,
        Err(stop) => return Ok(vec![refused_block(stop)?]),
    };
    let mut tuning = ScanTuning::new(true);
    let mut progress = resumed;
    let resumed_position = task.first.saturating_add(progress.positions);
    for (index, positions) in task.blocks().enumerate() {
        if *positions.end() < resumed_position {
            continue;
        }
        let mut walk = scanner.walk(&(resumed_position.max(*positions.start())..=*positions.end()));
        let mut part = ScanPart::default();
        if *positions.start() < resumed_position {
            part = progress.blocks.pop().unwrap_or_default().into();
            walk.evaluated_values = progress.block_points;
        }
        tuning.later_blocks = task.blocks().skip(index + 1).collect();
        let earlier_hits = progress.blocks.iter().fold(0, |hits: u64, block| hits.saturating_add(block.hits));
        scanner.scan(
            &mut walk,
            &mut part,
            listed_max(task, earlier_hits),
            &mut tuning,
            accelerator,
            &mut |walk, part| {
                if let Some(position) = walk.position().filter(|_| walk.is_between_positions()) {
                    progress.blocks.truncate(index);
                    progress.blocks.push(part.to_block());
                    progress.positions = position - task.first;
                    progress.block_points = walk.evaluated_values;
                    save(&progress);
                }
            },
        )?;
        progress.blocks.truncate(index);
        progress.blocks.push(part.to_block());
        if part.end.is_some() || *positions.end() == task.last {
            break;
        }
        progress.positions = positions.end() - task.first + 1;
        progress.block_points = 0;
        scanner.report_progress(positions.end() + 1);
        save(&progress);
    }
    control.set_permille(1000);
    Ok(progress.blocks)
}

/// Computes one block of a task on the CPU. `earlier_hits` is the number of hits in the blocks before it.
///
/// # Errors
/// Returns [`Cancelled`] if the task is cancelled.
pub fn scan_block(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    earlier_hits: u64,
    control: &Control,
) -> Result<ScannedBlock, Cancelled> {
    block_on_cpu(task, positions, earlier_hits, ScanTuning::new(true), control)
}

/// Like [`scan_block`], with exact arithmetic alone. Every other way must give the same.
///
/// # Errors
/// Returns [`Cancelled`] if the task is cancelled.
pub fn scan_block_exactly(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    earlier_hits: u64,
    control: &Control,
) -> Result<ScannedBlock, Cancelled> {
    block_on_cpu(task, positions, earlier_hits, ScanTuning::new(false), control)
}

/// Returns the routines for the first points at `positions`: the one that is tried first, and a wider one if that differs.
#[must_use]
pub fn routines(task: &ScanTask, positions: RangeInclusive<u128>) -> Vec<Routine> {
    let control = Control::default();
    let Ok(scanner) = scanner(task, positions.clone(), &control) else { return Vec::new() };
    let mut walk = scanner.walk(&positions);
    let Ok(Some(row)) = walk.row() else { return Vec::new() };
    scanner.tiers(&scanner.sides_with(row, &[])).routines
}

fn block_on_cpu(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    earlier_hits: u64,
    mut tuning: ScanTuning,
    control: &Control,
) -> Result<ScannedBlock, Cancelled> {
    let scanner = match scanner(task, positions.clone(), control) {
        Ok(scanner) => scanner,
        Err(stop) => return refused_block(stop),
    };
    let mut part = ScanPart::default();
    let listed_max = listed_max(task, earlier_hits);
    scanner.scan(
        &mut scanner.walk(&positions),
        &mut part,
        listed_max,
        &mut tuning,
        &CpuOnly,
        &mut |_, _| {},
    )?;
    Ok(part.to_block())
}

/// Refuses a task that no plan has, and one whose constants are refused.
fn scanner<'s>(
    task: &'s ScanTask,
    positions: RangeInclusive<u128>,
    control: &'s Control,
) -> Result<BlockScanner<'s>, EvalStop> {
    control.check()?;
    let Some(scan) = task.checked_scan().filter(|_| !positions.is_empty()) else {
        return Err(EvalStop::Refused(Box::new(Refusal {
            kind: RefusalKind::Syntax,
            message: Words::Malformed.into(),
        })));
    };
    let rules = AnswerRules { agree_digits: task.agree_digits, answers: task.answers, work: task.work };
    BlockScanner::new(scan, positions, rules, task.point_units(scan), control)
}

fn refused_block(stop: EvalStop) -> Result<ScannedBlock, Cancelled> {
    match stop {
        EvalStop::Refused(refusal) => {
            Ok(ScannedBlock { end: Some(BlockEnd::Refused(Vec::new(), *refusal)), ..ScannedBlock::default() })
        }
        EvalStop::Cancelled(cancelled) => Err(cancelled),
    }
}

fn listed_max(task: &ScanTask, earlier_hits: u64) -> usize {
    let listed_max = task.scan().map_or(0, |scan| task.listed_max(scan.goal, earlier_hits));
    usize::try_from(listed_max).unwrap_or(usize::MAX)
}
