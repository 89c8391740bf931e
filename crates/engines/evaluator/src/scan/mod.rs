//! Scans the points of a statement, block by block. A [routine](crate::routine) settles most of them, on the CPU or an
//! [`Accelerator`]. Exact arithmetic evaluates the rest, and every counterexample.

mod accelerator;
mod chunk;
mod history;
mod lazy_sums;
mod look_on;
mod ordered;
mod part;
mod plain_sums;
mod running;
mod scanner;
mod stage;
mod terms;
mod tiers;
mod walk;
mod wrapped;

use std::ops::RangeInclusive;

use expression::Scan;
use job::expressions::{BlockEnd, CarriedValue, Refusal, RefusalKind, ScanTask, ScannedBlock, Words};

pub use self::{
    accelerator::{Accelerator, BatchShape, CpuOnly, PointRunReport},
    history::answer_range,
    wrapped::WrappedRows,
};
use arithmetic::control::{Cancelled, Control};

use self::{
    ordered::{OrderedScanner, ScanFilters, is_ordered},
    part::ScanPart,
    scanner::{BlockScanner, ScanTuning, report_progress},
    stage::{Stage, StageRules},
    walk::PointWalk,
};
use crate::{
    expression::{
        AnswerRules, EvalStop,
        point::{PointEvaluator, PointRules},
    },
    routine::Routine,
};

/// The state of a task's scan, from which it can resume.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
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
    if let Some(block) = looked_on(task, &(task.first..=task.last), true, control)? {
        return Ok(vec![block]);
    }
    let filters = task.checked_scan().map(ScanFilters::of);
    let mut scanner = match TaskScanner::new(task, task.first..=task.last, filters.as_ref(), true, control) {
        Ok(scanner) => scanner,
        Err(stop) => return Ok(vec![refused_block(stop)?]),
    };
    let probable_max = probable_max(task);
    let mut progress = resumed;
    let resumed_position = task.first.saturating_add(progress.positions);
    for (index, positions) in task.blocks().enumerate() {
        if *positions.end() < resumed_position {
            continue;
        }
        let mut rest = BlockRest {
            positions: resumed_position.max(*positions.start())..=*positions.end(),
            part: ScanPart::default(),
            evaluated_values: 0,
            listed_max: 0,
            later_blocks: task.blocks().skip(index + 1).collect(),
        };
        if *positions.start() < resumed_position {
            rest.part = progress.blocks.pop().unwrap_or_default().into();
            rest.evaluated_values = progress.block_points;
        } else {
            rest.part.carried = task.carried_after(progress.blocks.last()).to_vec();
        }
        let earlier_hits = progress.blocks.iter().fold(0, |hits: u64, block| hits.saturating_add(block.hits));
        rest.listed_max = listed_max(task, earlier_hits);
        let part = scanner.scan(rest, accelerator, &mut |walk, part| {
            if let Some(position) = walk.position().filter(|_| walk.is_between_positions()) {
                progress.blocks.truncate(index);
                progress.blocks.push(part.to_block(probable_max));
                progress.positions = position - task.first;
                progress.block_points = walk.evaluated_values;
                report_progress(&(task.first..=task.last), position, control);
                save(&progress);
            }
        })?;
        progress.blocks.truncate(index);
        progress.blocks.push(part.to_block(probable_max));
        if part.end.is_some() || *positions.end() == task.last {
            break;
        }
        progress.positions = positions.end() - task.first + 1;
        progress.block_points = 0;
        report_progress(&(task.first..=task.last), positions.end() + 1, control);
        save(&progress);
    }
    control.set_permille(1000);
    Ok(progress.blocks)
}

/// What a block takes from the blocks of its task before it.
#[derive(Debug, Clone, Copy)]
pub struct BlockStart<'b> {
    pub earlier_hits: u64,
    /// See [`ScanTask::carried_after`].
    pub carried: &'b [CarriedValue],
}

/// Computes one block of a task on the CPU. `earlier_hits` is the number of hits in the blocks before it. If the scan
/// carries values, the block must be the first.
///
/// # Errors
/// Returns [`Cancelled`] if the task is cancelled.
pub fn scan_block(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    earlier_hits: u64,
    control: &Control,
) -> Result<ScannedBlock, Cancelled> {
    scan_block_from(task, positions, BlockStart { earlier_hits, carried: task.carried_after(None) }, control)
}

/// Like [`scan_block`], for any block.
///
/// # Errors
/// Returns [`Cancelled`] if the task is cancelled.
pub fn scan_block_from(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    start: BlockStart<'_>,
    control: &Control,
) -> Result<ScannedBlock, Cancelled> {
    block_on_cpu(task, positions, start, true, control)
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
    block_on_cpu(
        task,
        positions,
        BlockStart { earlier_hits, carried: task.carried_after(None) },
        false,
        control,
    )
}

/// Returns the routines for the first points at `positions`: the one that is tried first, and a wider one if that differs.
#[must_use]
pub fn routines(task: &ScanTask, positions: RangeInclusive<u128>) -> Vec<Routine> {
    let control = Control::default();
    let filters = task.checked_scan().map(ScanFilters::of);
    let Ok(TaskScanner::Pointwise { scanner, .. }) =
        TaskScanner::new(task, positions.clone(), filters.as_ref(), true, &control)
    else {
        return Vec::new();
    };
    let mut walk = scanner.walk(&positions);
    let Ok(Some(row)) = walk.row() else { return Vec::new() };
    scanner.tiers(&scanner.sides_with(row, &[])).routines
}

fn block_on_cpu(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    start: BlockStart<'_>,
    uses_routines: bool,
    control: &Control,
) -> Result<ScannedBlock, Cancelled> {
    if let Some(block) = looked_on(task, &positions, uses_routines, control)? {
        return Ok(block);
    }
    let filters = task.checked_scan().map(ScanFilters::of);
    let mut scanner =
        match TaskScanner::new(task, positions.clone(), filters.as_ref(), uses_routines, control) {
            Ok(scanner) => scanner,
            Err(stop) => return refused_block(stop),
        };
    let rest = BlockRest {
        positions,
        part: ScanPart { carried: start.carried.to_vec(), ..ScanPart::default() },
        evaluated_values: 0,
        listed_max: listed_max(task, start.earlier_hits),
        later_blocks: Vec::new(),
    };
    Ok(scanner.scan(rest, &CpuOnly, &mut |_, _| {})?.to_block(probable_max(task)))
}

/// Returns the block of a task that [looks on](ScanTask::looks_on), and `None` for any other task.
fn looked_on(
    task: &ScanTask,
    positions: &RangeInclusive<u128>,
    uses_routines: bool,
    control: &Control,
) -> Result<Option<ScannedBlock>, Cancelled> {
    let Some(scan) = task.checked_scan().filter(|_| task.looks_on && !positions.is_empty()) else {
        return Ok(None);
    };
    let rules = point_rules(task, scan, control);
    look_on::scan(task, scan, positions, rules, uses_routines).or_else(refused_block).map(Some)
}

/// The scanner of a task, with what it has learned about its speed.
enum TaskScanner<'s> {
    Pointwise { scanner: Box<BlockScanner<'s>>, tuning: Box<ScanTuning> },
    Ordered { scanner: Box<OrderedScanner<'s>>, chunk_points: u32 },
}

/// The positions of a block that are left, and the result of those before them.
struct BlockRest {
    positions: RangeInclusive<u128>,
    part: ScanPart,
    /// See [`ScanProgress::block_points`].
    evaluated_values: u64,
    listed_max: usize,
    later_blocks: Vec<RangeInclusive<u128>>,
}

impl<'s> TaskScanner<'s> {
    /// Refuses a task that no plan has, and one whose constants are refused.
    fn new(
        task: &'s ScanTask,
        positions: RangeInclusive<u128>,
        filters: Option<&'s ScanFilters>,
        uses_routines: bool,
        control: &'s Control,
    ) -> Result<Self, EvalStop> {
        control.check()?;
        let Some((scan, filters)) = task.checked_scan().zip(filters).filter(|_| !positions.is_empty()) else {
            return Err(EvalStop::Refused(Box::new(Refusal {
                kind: RefusalKind::Syntax,
                message: Words::Malformed.into(),
            })));
        };
        let rules = point_rules(task, scan, control);
        if !is_ordered(scan) {
            let scanner = Box::new(BlockScanner::new(scan, positions, rules)?);
            return Ok(Self::Pointwise { scanner, tuning: Box::new(ScanTuning::new(uses_routines)) });
        }
        let stage_rules = StageRules { uses_routines, point_units: rules.point_units, control };
        let stage = Stage::new(scan, PointEvaluator::new(scan, rules)?, stage_rules);
        Ok(Self::Ordered { scanner: Box::new(OrderedScanner::new(task, stage, filters)), chunk_points: 0 })
    }

    fn scan<A: Accelerator>(
        &mut self,
        rest: BlockRest,
        accelerator: &A,
        after_batch: &mut dyn FnMut(&PointWalk<'_>, &ScanPart),
    ) -> Result<ScanPart, A::Error> {
        let BlockRest { positions, mut part, evaluated_values, listed_max, later_blocks } = rest;
        match self {
            Self::Pointwise { scanner, tuning } => {
                let mut walk = scanner.walk(&positions);
                walk.evaluated_values = evaluated_values;
                tuning.later_blocks = later_blocks;
                scanner.scan(&mut walk, &mut part, listed_max, tuning, accelerator, after_batch)?;
            }
            Self::Ordered { scanner, chunk_points } => {
                accelerator.allow_cpu()?;
                let mut walk = scanner.walk(&positions);
                walk.evaluated_values = evaluated_values;
                scanner.scan(&mut walk, &mut part, listed_max, chunk_points, after_batch)?;
            }
        }
        Ok(part)
    }
}

fn point_rules<'s>(task: &'s ScanTask, scan: &Scan, control: &'s Control) -> PointRules<'s> {
    PointRules {
        answers: AnswerRules { agree_digits: task.agree_digits, answers: task.answers, work: task.work },
        point_units: task.point_units(scan),
        captured: task.requested.as_ref().map_or(&[], |part| &part.request.request().captured),
        control,
    }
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

fn probable_max(task: &ScanTask) -> usize {
    let probable_max = task.scan().map_or(0, |scan| task.probable_listed_max(scan.goal));
    usize::try_from(probable_max).unwrap_or(usize::MAX)
}
