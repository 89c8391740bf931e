//! Finds the long powers of a scan before its points are evaluated, so that a card can compute them together.
//!
//! Each point ends at its first long power. Nothing is compared with the reference, and no result is kept.

use std::ops::RangeInclusive;

use arithmetic::modular::card::DryRun;
use expression::Scan;
use job::expressions::ScanTask;
use wire::limits::RANGE_VALUE_WORK_UNITS_MAX;

use super::{
    accelerator::BatchShape,
    chunk::PointCursor,
    stage::{Stage, StageRules},
    tables::{TableSources, tables_of},
    walk::PointWalk,
};
use crate::{
    comparison::ComparedEvaluator,
    points::point::{PointSetup, Untested},
};

/// Routines settle this many points at a time, which then need no exact arithmetic.
const CHUNK: BatchShape = BatchShape { run_length: 1 << 10, runs: 1 << 10, points: 1 << 10 };
/// A trial ends after this many points, or after the point that reaches this much work.
const TRIAL: BatchShape = BatchShape { run_length: 1 << 8, runs: 1 << 8, points: 1 << 8 };
const TRIAL_UNITS_MAX: u64 = 1 << 22;

/// Evaluates the task's points from position `first` on, until `run` is full. Returns the first position that it has not
/// begun, or `None` if it has nothing more to find.
pub(super) fn dry_run(
    task: &ScanTask,
    scan: &Scan,
    setup: PointSetup<'_>,
    first: u128,
    run: &DryRun,
) -> Option<u128> {
    let tables = tables_of([scan]);
    let mut evaluator = ComparedEvaluator::new(scan, setup, None).ok()?;
    let shared =
        TableSources { task, tables: &tables, evaluator: &evaluator, uses_routines: true }.for_scan(scan);
    evaluator.share(shared);
    let rules = StageRules { uses_routines: true, point_units: setup.point_units, control: setup.control };
    let stage = Stage::new(scan, evaluator, rules);
    let mut walk = PointWalk::new(scan, &stage.evaluator, &(first..=task.last), setup.control);
    while walk.row().ok()?.is_some() {
        let runs = walk.take(CHUNK, &[]).ok()?;
        let mut points = PointCursor::new(&runs);
        for (index, _) in stage.unsettled(&runs, &[], 0).ok()?.points {
            let point = points.at(index);
            drop(stage.evaluator.evaluate(point, Untested::GuardsAndFilter, &mut Vec::new()));
            if run.is_full() {
                return scan.position_of(point)?.checked_add(1);
            }
        }
        if run.is_full() {
            return walk.position()?.checked_add((!walk.is_between_positions()).into());
        }
    }
    None
}

/// Returns whether the first points at `positions` have a modulus so long that a card could compute its power. The work is
/// counted and not timed, so every machine gives the same answer. `setup` has the control of a dry run, which ends a long power
/// in a constant.
pub(super) fn meets_long_powers(
    scan: &Scan,
    setup: PointSetup<'_>,
    positions: &RangeInclusive<u128>,
) -> bool {
    let try_points = || {
        let evaluator = ComparedEvaluator::new(scan, setup, None).ok()?;
        let runs = PointWalk::new(scan, &evaluator, positions, setup.control).take(TRIAL, &[]).ok()?;
        let mut points = PointCursor::new(&runs);
        let mut spent_units = 0;
        for index in 0..runs.iter().map(|run| run.length).sum() {
            let trial = evaluator
                .presuming_trial(points.at(index), &mut Vec::new(), RANGE_VALUE_WORK_UNITS_MAX)
                .ok()?;
            spent_units += trial.spent_units;
            if trial.presumed_bits >= u64::from(setup.control.thresholds().card_power_bits) {
                return Some(());
            }
            if spent_units >= TRIAL_UNITS_MAX {
                break;
            }
        }
        None
    };
    !scan.is_ordered() && try_points().is_some()
}

/// Returns the last positions of a range that a trial reaches.
pub(super) fn tried_end(positions: &RangeInclusive<u128>) -> RangeInclusive<u128> {
    positions.end().saturating_sub((TRIAL.points - 1).into()).max(*positions.start())..=*positions.end()
}
