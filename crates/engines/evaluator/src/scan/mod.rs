//! Scans the points of a statement, block by block. A [routine](crate::routine) settles most of them, on the CPU or an
//! [`Accelerator`]. Exact arithmetic evaluates the rest, and every counterexample.

mod accelerator;
mod card_trial;
mod chunk;
mod enclosed_sums;
mod foresight;
mod history;
mod lazy_sums;
mod look_on;
mod offload;
mod ordered;
mod part;
mod plain_sums;
mod running;
mod scanner;
mod split;
mod stage;
mod tables;
mod terms;
mod tiers;
mod walk;
mod wrapped;

use std::{borrow::Cow, ops::RangeInclusive, sync::Arc};

use expression::{Scan, Table};
use job::expressions::{BlockEnd, CarriedValue, ComparedPlace, Difference, ScanTask, ScannedBlock};

pub use self::{
    accelerator::{
        Accelerator, BatchShape, BatchSum, CpuOnly, PointRunReport, SummedBatch, SummedOnCpu, SummedReports,
        SumsAccelerator,
    },
    card_trial::{KERNEL_TURNS_MAX, SIEVED_FACTOR_BITS, card_limit, is_beyond_cards},
    history::answer_range,
    wrapped::WrappedRows,
};
pub use crate::cache::ScanCache;
use arithmetic::{
    control::{Cancelled, Control},
    modular::card::DryRun,
};

use self::{
    ordered::{OrderedScanner, OrderedTuning, ScanFilters},
    part::ScanPart,
    scanner::{BlockScanner, ScanTuning, report_progress},
    stage::{Stage, StageRules},
    tables::{TableSources, tables_of},
    tiers::RoutineTiers,
    walk::PointWalk,
};
use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, malformed},
    },
    choices::Choices,
    comparison::{Allowance, ComparedEvaluator, Comparison, Sample},
    points::point::PointSetup,
    routine::{PointRun, Routine},
};

/// Why a scan has no result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScanError<E> {
    /// The task is cancelled, or the accelerator has failed.
    Stopped(E),
    /// The reference evaluator contradicts the fast pass.
    Differs(Box<Difference>),
}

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
/// Fails if the task is cancelled, if the accelerator fails, or if the reference differs at a random point.
pub fn scan_task<A: Accelerator>(
    task: &ScanTask,
    resumed: ScanProgress,
    accelerator: &A,
    save: &mut dyn FnMut(&ScanProgress),
    control: &Control,
) -> Result<Vec<ScannedBlock>, ScanError<A::Error>> {
    let pass = FastPass::new(task, Some(Sample::Random(Allowance::default())), control);
    pass.concluded(scan_blocks(&pass, resumed, accelerator, save))
}

/// Like [`scan_task`] on the CPU, but compares this sample of the points with the reference.
///
/// # Errors
/// Fails if the task is cancelled, or the reference differs.
pub fn compare_sample(
    task: &ScanTask,
    sample: Sample,
    control: &Control,
) -> Result<Vec<ScannedBlock>, ScanError<Cancelled>> {
    let pass = FastPass::new(task, Some(sample), control);
    pass.concluded(scan_blocks(&pass, ScanProgress::default(), &CpuOnly, &mut |_| {}))
}

/// Repeats the fast pass as far as `place` depends on it, and compares it with the reference there. A faulty worker may
/// have named the place, so only points of the task are evaluated.
///
/// # Errors
/// Returns [`Cancelled`] if the task is cancelled.
pub fn compare_at(
    task: &ScanTask,
    place: &ComparedPlace,
    control: &Control,
) -> Result<Option<Difference>, Cancelled> {
    compare_repeated(task, place, Sample::At(place.clone()), control)
}

/// Like [`compare_at`], but compares many points of the repeated pass. A fault may depend on the state that earlier chunks
/// have left, and then strikes elsewhere in that pass. Every worker can reproduce a difference found here.
///
/// # Errors
/// Returns [`Cancelled`] if the task is cancelled.
pub fn compare_around(
    task: &ScanTask,
    place: &ComparedPlace,
    control: &Control,
) -> Result<Option<Difference>, Cancelled> {
    compare_repeated(task, place, Sample::Many, control)
}

fn compare_repeated(
    task: &ScanTask,
    place: &ComparedPlace,
    sample: Sample,
    control: &Control,
) -> Result<Option<Difference>, Cancelled> {
    let control = ScanCache::fresh_control(control);
    let pass = FastPass::new(task, Some(sample), &control);
    let repeated =
        match (place.run, place.point.split_last(), TaskScanner::new(&pass, task.first..=task.last, true)) {
            (Some(run), Some((_, outer)), Ok(TaskScanner::Pointwise { scanner, .. })) => {
                scanner.repeat(&PointRun { outer: outer.to_vec(), first: run.first, length: run.length })
            }
            _ => scan_blocks(&pass, ScanProgress::default(), &CpuOnly, &mut |_| {}).map(drop),
        };
    match pass.concluded(repeated) {
        Ok(()) => Ok(None),
        Err(ScanError::Differs(difference)) => Ok(Some(*difference)),
        Err(ScanError::Stopped(cancelled)) => Err(cancelled),
    }
}

fn scan_blocks<A: Accelerator>(
    pass: &FastPass<'_>,
    resumed: ScanProgress,
    accelerator: &A,
    save: &mut dyn FnMut(&ScanProgress),
) -> Result<Vec<ScannedBlock>, A::Error> {
    let FastPass { task, control, .. } = *pass;
    if let Some(block) = looked_on(pass, &(task.first..=task.last), true)? {
        return Ok(vec![block]);
    }
    let mut scanner = match TaskScanner::new(pass, task.first..=task.last, true) {
        Ok(scanner) => scanner,
        Err(stop) => return Ok(vec![refused_block(stop)?]),
    };
    let probable_max = probable_max(task);
    control.expect_steps(task.last.saturating_sub(task.first).saturating_add(1));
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

/// The state that a block inherits from the earlier blocks of its task.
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
/// Fails if the task is cancelled, or the reference differs at a random point.
pub fn scan_block(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    earlier_hits: u64,
    control: &Control,
) -> Result<ScannedBlock, ScanError<Cancelled>> {
    scan_block_from(task, positions, BlockStart { earlier_hits, carried: task.carried_after(None) }, control)
}

/// Like [`scan_block`], for any block.
///
/// # Errors
/// As for [`scan_block`].
pub fn scan_block_from(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    start: BlockStart<'_>,
    control: &Control,
) -> Result<ScannedBlock, ScanError<Cancelled>> {
    let pass = FastPass::new(task, Some(Sample::Random(Allowance::default())), control);
    pass.concluded(block_on_cpu(&pass, positions, start, true))
}

/// Like [`scan_block`], with exact arithmetic alone. Every faster method must give the same block.
///
/// # Errors
/// Returns [`Cancelled`] if the task is cancelled.
pub fn scan_block_exactly(
    task: &ScanTask,
    positions: RangeInclusive<u128>,
    earlier_hits: u64,
    control: &Control,
) -> Result<ScannedBlock, Cancelled> {
    let start = BlockStart { earlier_hits, carried: task.carried_after(None) };
    block_on_cpu(&FastPass::new(task, None, control), positions, start, false)
}

/// Evaluates the task's points from its position `first` on, until `run` is full. Returns the first position that it has not
/// begun. Positions count from the beginning of the task. `control` is that of the real evaluation.
#[must_use]
pub fn dry_run(task: &ScanTask, first: u128, run: &DryRun, control: &Control) -> u128 {
    // The cache gets only what the real evaluation would put there.
    ScanCache::of(control).attach(run.control());
    let scan = task.checked_scan().filter(|scan| !scan.is_ordered() && !task.looks_on);
    let end = scan.and_then(|scan| {
        foresight::dry_run(
            task,
            scan,
            point_setup(task, scan, run.control()),
            task.first.checked_add(first)?,
            run,
        )
    });
    end.unwrap_or(u128::MAX).min(task.last.saturating_add(1)).saturating_sub(task.first)
}

/// Returns whether a short trial of the task's last points meets a number so long that a card could compute its power.
#[must_use]
pub fn has_long_powers(task: &ScanTask, control: &Control) -> bool {
    let run = DryRun::beside(control);
    task.checked_scan().is_some_and(|scan| {
        let positions = foresight::tried_end(&(task.first..=task.last));
        foresight::meets_long_powers(scan, point_setup(task, scan, run.control()), &positions)
    })
}

/// Returns the routines for the first points at `positions`: the one that is tried first, and a wider one if that differs.
#[must_use]
pub fn routines(task: &ScanTask, positions: RangeInclusive<u128>) -> Vec<Routine> {
    first_tiers(task, positions).routines
}

/// Like [`routines`], in the form that an accelerator gets.
#[must_use]
pub fn accelerated_routines(task: &ScanTask, positions: RangeInclusive<u128>) -> Vec<Routine> {
    first_tiers(task, positions).accelerated().to_vec()
}

fn first_tiers(task: &ScanTask, positions: RangeInclusive<u128>) -> RoutineTiers {
    let control = Control::default();
    let pass = FastPass::new(task, None, &control);
    let Some((scan, _)) = pass
        .scan
        .as_ref()
        .filter(|(scan, _)| !scan.is_ordered() || (scan.seeks_real_record() && scan.running.is_none()))
    else {
        return RoutineTiers::default();
    };
    let setup = point_setup(task, scan, &control);
    let Ok(evaluator) = ComparedEvaluator::new(scan, setup, None) else { return RoutineTiers::default() };
    let scanner = BlockScanner::new(scan, positions.clone(), setup, evaluator);
    let mut walk = scanner.walk(&positions);
    let Ok(Some(row)) = walk.row() else { return RoutineTiers::default() };
    scanner.tiers(&scanner.sides_with(row, &[]))
}

fn block_on_cpu(
    pass: &FastPass<'_>,
    positions: RangeInclusive<u128>,
    start: BlockStart<'_>,
    uses_routines: bool,
) -> Result<ScannedBlock, Cancelled> {
    if let Some(block) = looked_on(pass, &positions, uses_routines)? {
        return Ok(block);
    }
    let task = pass.task;
    let mut scanner = match TaskScanner::new(pass, positions.clone(), uses_routines) {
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

/// A task with its prepared scan, tables and comparison, which the task's scanner refers to.
struct FastPass<'t> {
    task: &'t ScanTask,
    /// `None` if the task is malformed.
    scan: Option<(Cow<'t, Scan>, ScanFilters)>,
    tables: Vec<Table>,
    comparison: Option<Arc<Comparison>>,
    control: &'t Control,
}

impl<'t> FastPass<'t> {
    /// `sample` says which points are compared with the reference.
    fn new(task: &'t ScanTask, sample: Option<Sample>, control: &'t Control) -> Self {
        let scan = task.checked_scan().map(|scan| {
            let scan = if control.has_slip() { Cow::Owned(with_slip(scan)) } else { Cow::Borrowed(scan) };
            let filters = ScanFilters::of(&scan);
            (scan, filters)
        });
        let comparison = sample.and_then(|sample| Comparison::new(task, sample, control));
        let tables = scan.as_ref().map_or_else(Vec::new, |(scan, filters)| {
            let sums = scan.running.iter().flat_map(|running| &running.sums).map(|sum| &sum.terms);
            tables_of([&**scan].into_iter().chain(sums).chain(filters.variants()))
        });
        Self { task, scan, tables, comparison, control }
    }

    /// A difference stops the scanner as a cancellation does. This tells them apart.
    fn concluded<T, E>(&self, result: Result<T, E>) -> Result<T, ScanError<E>> {
        match self.comparison.as_ref().and_then(|comparison| comparison.difference()) {
            Some(difference) => Err(ScanError::Differs(Box::new(difference))),
            None => result.map_err(ScanError::Stopped),
        }
    }
}

/// Plants the fault of [`Control::plant_slip`].
fn with_slip(scan: &Scan) -> Scan {
    let mut scan = scan.clone();
    for sum in scan.running.iter_mut().flat_map(|running| &mut running.sums) {
        sum.offset = sum.offset.saturating_sub(2);
    }
    scan
}

/// Returns the block of a task that [looks on](ScanTask::looks_on), and `None` for any other task.
fn looked_on(
    pass: &FastPass<'_>,
    positions: &RangeInclusive<u128>,
    uses_routines: bool,
) -> Result<Option<ScannedBlock>, Cancelled> {
    let FastPass { task, control, .. } = *pass;
    let Some((scan, _)) = pass.scan.as_ref().filter(|_| task.looks_on && !positions.is_empty()) else {
        return Ok(None);
    };
    let setup = point_setup(task, scan, control);
    let block = look_on::scan(task, scan, positions, setup, uses_routines, pass.comparison.as_ref());
    block.or_else(refused_block).map(Some)
}

/// The scanner of a task, with what it has learned about its speed.
enum TaskScanner<'s> {
    Pointwise { scanner: Box<BlockScanner<'s>>, tuning: Box<ScanTuning> },
    Ordered { scanner: Box<OrderedScanner<'s>>, tuning: OrderedTuning },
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
    /// Refuses a malformed task, and one whose constants are refused.
    fn new(
        pass: &'s FastPass<'s>,
        positions: RangeInclusive<u128>,
        uses_routines: bool,
    ) -> Result<Self, EvalStop> {
        let FastPass { task, control, .. } = *pass;
        let comparison = pass.comparison.as_ref();
        control.check()?;
        let Some((scan, filters)) = pass.scan.as_ref().filter(|_| !positions.is_empty()) else {
            return Err(malformed());
        };
        let setup = point_setup(task, scan, control);
        let mut evaluator = ComparedEvaluator::new(scan, setup, comparison)?;
        let tables =
            TableSources { task, tables: &pass.tables, evaluator: &evaluator, uses_routines }.for_scan(scan);
        evaluator.share(tables);
        if !scan.is_ordered() {
            let scanner = Box::new(BlockScanner::new(scan, positions, setup, evaluator));
            return Ok(Self::Pointwise { scanner, tuning: Box::new(ScanTuning::new(uses_routines)) });
        }
        let stage_rules = StageRules { uses_routines, point_units: setup.point_units, control };
        let stage = Stage::new(scan, evaluator, stage_rules);
        let scanner = Box::new(OrderedScanner::new(task, stage, filters));
        // Chunks grow by the clock. A repeated comparison must not depend on that, so it begins with the largest.
        let is_repeated = comparison.is_some_and(|comparison| comparison.is_repeated());
        let chunk_points = if is_repeated { scanner.chunk_points_max() } else { 0 };
        Ok(Self::Ordered { scanner, tuning: OrderedTuning { chunk_points, ahead: None } })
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
            Self::Ordered { scanner, tuning } => {
                tuning.ahead = tuning.ahead.take().or_else(|| scanner.sums_ahead(accelerator));
                match &mut tuning.ahead {
                    Some(ahead) => {
                        let blocks = [&positions].into_iter().chain(&later_blocks);
                        ahead.block_ends = blocks.map(|block| *block.end()).collect();
                    }
                    None => accelerator.allow_cpu()?,
                }
                let mut walk = scanner.walk(&positions);
                walk.evaluated_values = evaluated_values;
                scanner.scan(&mut walk, &mut part, listed_max, tuning, accelerator, after_batch)?;
            }
        }
        Ok(part)
    }
}

fn point_setup<'s>(task: &'s ScanTask, scan: &Scan, control: &'s Control) -> PointSetup<'s> {
    PointSetup {
        rules: AnswerRules {
            agree_digits: task.agree_digits,
            choices: Choices::of(task.answers),
            work: task.work,
        },
        point_units: task.point_units(scan),
        captured: task.requested.as_ref().map_or(&[], |part| &part.request.request().captured),
        control,
    }
}

fn refused_block(stop: EvalStop) -> Result<ScannedBlock, Cancelled> {
    let end = Some(BlockEnd::Refused(Vec::new(), stop.into_refusal()?));
    Ok(ScannedBlock { end, ..ScannedBlock::default() })
}

fn listed_max(task: &ScanTask, earlier_hits: u64) -> usize {
    let listed_max = task.scan().map_or(0, |scan| task.listed_max(scan.goal, earlier_hits));
    usize::try_from(listed_max).unwrap_or(usize::MAX)
}

fn probable_max(task: &ScanTask) -> usize {
    let probable_max = task.scan().map_or(0, |scan| task.probable_listed_max(scan.goal));
    usize::try_from(probable_max).unwrap_or(usize::MAX)
}
