//! Computes and audits a scan task.
//!
//! The audit checks the outcome's shape, and recomputes one random block and the point at which the scan ends. If a
//! position is a single point, it also recomputes up to 32 random listed hits, and a tiny task completely.
//!
//! A task of a statement with long tests of primality is instead evaluated whole, with a witness of its [`chains`].

use std::{num::NonZeroUsize, sync::Arc};

use arithmetic::{
    control::{Cancelled, Control},
    modular::card::DryRun,
};
use digits::constants::Witness;
use evaluator::scan::{
    Accelerator, CpuOnly, ScanError, ScanProgress, compare_around, compare_at, dry_run, has_long_powers,
    is_beyond_cards, scan_task,
};
use expression::{Goal, Scan};
use job::{
    expressions::{BlockEnd, ComparedPlace, Difference, ScanTask, ScannedBlocks, ShapeFault},
    outcome::Outcome,
};
use wire::{domain::Engine, formula::Formula};

use super::{
    chains::{self, ChainKeeping},
    difference::repeated,
    scan_checkpoint::ScanCheckpoints,
    scan_claim::{ClaimedBlock, claimed_blocks},
};
use crate::kinds::{
    AuditAbort, AuditFault, Challenge, Strength,
    rng::ChallengeRng,
    spot::{RangeSpots, Spot, SpotFinding},
    traits::{ComputeKind, EngineError},
};

/// An audit recomputes a task of at most this many points completely.
const TINY_TASK_POINTS_MAX: u128 = 256;
/// The most listed hits that an audit recomputes outside its block.
const AUDITED_HITS_MAX: usize = 32;

/// Computes a scan task with `accelerator`, which stands for `engine`. If `control` has checkpoints, the task resumes
/// from those of that engine, and adds to them.
///
/// # Errors
/// As for [`resume_scan`]. The checkpoints are then removed, unless the task is cancelled.
pub fn run_scan<A: Accelerator>(
    task: &ScanTask,
    accelerator: &A,
    engine: Engine,
    control: &Control,
) -> Result<ScannedBlocks, ScanError<A::Error>> {
    with_scan_checkpoints(task, engine, control, |resumed, save| {
        resume_scan(task, resumed, accelerator, save, control)
    })
}

/// Computes the rest of a scan task, and calls `save` wherever it could resume.
///
/// # Errors
/// Fails if the task is cancelled, if the accelerator fails, or if the reference evaluator differs.
pub fn resume_scan<A: Accelerator>(
    task: &ScanTask,
    resumed: ScanProgress,
    accelerator: &A,
    save: &mut dyn FnMut(&ScanProgress),
    control: &Control,
) -> Result<ScannedBlocks, ScanError<A::Error>> {
    let blocks = scan_task(task, resumed, accelerator, save, control)?;
    accelerator.finish().map(|()| ScannedBlocks(blocks)).map_err(ScanError::Stopped)
}

/// Keeps the checkpoints of [`run_scan`] for a `scan` that may call [`resume_scan`] in another process.
///
/// # Errors
/// Those of `scan`.
pub fn with_scan_checkpoints<T, E>(
    task: &ScanTask,
    engine: Engine,
    control: &Control,
    scan: impl FnOnce(ScanProgress, &mut dyn FnMut(&ScanProgress)) -> Result<T, E>,
) -> Result<T, E> {
    let mut checkpoints = control.checkpoints().map(|store| ScanCheckpoints::new(store, task, engine));
    let resumed = checkpoints.as_ref().map_or_default(ScanCheckpoints::load);
    control.reach_position(resumed.positions);
    let mut save = |progress: &ScanProgress| {
        control.reach_position(progress.positions);
        if let Some(checkpoints) = &mut checkpoints {
            checkpoints.save_if_due(progress);
        }
    };
    let blocks = scan(resumed, &mut save);
    let has_failed = blocks.is_err() && control.check().is_ok();
    if let Some(checkpoints) = checkpoints.filter(|_| has_failed) {
        checkpoints.discard();
    }
    blocks
}

impl ComputeKind for ScanTask {
    fn compute(&self, _formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        if self.checked_scan().is_none() {
            return Err(EngineError::Impossible(ShapeFault::Unplanned.into()));
        }
        match run_scan(self, &CpuOnly, Engine::Cpu, control) {
            Ok(blocks) => Ok(Outcome::Scan(blocks)),
            Err(ScanError::Stopped(cancelled)) => Err(cancelled.into()),
            Err(ScanError::Differs(difference)) => Err(repeated(self, *difference, control)),
        }
    }

    fn compute_with_witness(
        &self,
        formula: Formula,
        control: &Control,
    ) -> Result<(Outcome, Option<Witness>), EngineError> {
        ChainKeeping::when(self.is_audited_whole()).compute(control, || self.compute(formula, control))
    }

    fn memory_bytes(&self, _formula: Formula, with_witness: bool, _threads: NonZeroUsize) -> u64 {
        ChainKeeping::when(with_witness && self.is_audited_whole()).prover_memory_bytes()
    }

    fn audit_memory_bytes(&self, _formula: Formula) -> u64 {
        ChainKeeping::when(self.is_audited_whole()).auditor_memory_bytes()
    }

    fn witness_bytes_max(&self, _formula: Formula) -> u64 {
        ChainKeeping::when(self.is_audited_whole()).witness_bytes_max()
    }

    fn compare_at(&self, place: &ComparedPlace, control: &Control) -> Result<Option<Difference>, Cancelled> {
        compare_at(self, place, control)
    }

    fn compare_around(
        &self,
        place: &ComparedPlace,
        control: &Control,
    ) -> Result<Option<Difference>, Cancelled> {
        compare_around(self, place, control)
    }

    fn is_beyond_cards(&self, control: &Control) -> bool {
        is_beyond_cards(self, control)
    }

    fn has_long_powers(&self, control: &Control) -> bool {
        has_long_powers(self, control)
    }

    fn foreseeable_positions(&self) -> u128 {
        self.last.saturating_sub(self.first).saturating_add(1)
    }

    fn dry_run(&self, first: u128, with_witness: bool, run: &DryRun, control: &Control) -> u128 {
        ChainKeeping::when(with_witness && self.is_audited_whole())
            .foresee(run, || dry_run(self, first, run, control))
    }

    fn uses_scan_cache(&self) -> bool {
        true
    }

    fn is_auditable(&self, _formula: Formula) -> bool {
        true
    }

    fn audit(&self, challenge: &Challenge<'_>) -> Result<Strength, AuditAbort> {
        let Outcome::Scan(outcome) = challenge.outcome()? else {
            return Err(AuditFault::wrong_kind().into());
        };
        let Some(scan) = self.checked_scan() else {
            return Err(AuditAbort::Impossible(ShapeFault::Unplanned.to_string()));
        };
        let blocks = claimed_blocks(self, &outcome)?;
        if self.is_audited_whole() {
            chains::with_witness(challenge, || audit_all(&blocks, challenge.control))?;
            return Ok(chains::WHOLE_STRENGTH);
        }
        let members = self.last - self.first + 1;
        let checked = if has_single_points(scan) && members <= TINY_TASK_POINTS_MAX {
            audit_all(&blocks, challenge.control)?;
            members
        } else {
            audit_sample(scan, &blocks, challenge)?
        };
        Ok(Strength::Sampled { checked: u64::try_from(checked).unwrap_or(u64::MAX), members })
    }

    fn spots(&self, outcome: &Outcome) -> Result<Option<RangeSpots>, AuditFault> {
        let Outcome::Scan(outcome) = outcome else { return Err(AuditFault::wrong_kind()) };
        let scan = self.checked_scan().ok_or(ShapeFault::Unplanned)?;
        let mut spots = RangeSpots {
            statement: self.statement.text().to_owned(),
            is_single_point: has_single_points(scan) && scan.positions() == Some(1),
            start: self.first,
            is_second_pass: scan.running.is_some() && !self.sums_terms(),
            positions: 0,
            blocks: Vec::new(),
            named: Vec::new(),
            named_max: match scan.goal {
                Goal::Holds => 1,
                Goal::Find => self.hits.into(),
                _ => 0,
            },
        };
        for block in claimed_blocks(self, outcome)?.into_iter().map(Arc::new) {
            for point in block.claimed.listed.clone() {
                let block = Arc::clone(&block);
                spots.named.push(Spot::new(move |control| block.check_hit(&point, control)));
            }
            match block.claimed.end {
                None => spots.positions += block.length(),
                Some(BlockEnd::Counterexample(_)) => {
                    let block = Arc::clone(&block);
                    spots.named.push(Spot::new(move |control| block.check_end(control)));
                }
                Some(BlockEnd::Refused(..)) => {}
            }
            spots.blocks.push(Spot::new(move |control| block.check(control)));
        }
        Ok(Some(spots))
    }
}

/// Returns whether each position of the scan is at most one point, which can be computed by itself.
fn has_single_points(scan: &Scan) -> bool {
    scan.box_sides.len() == scan.header.variables.len() && scan.carried_count() == 0
}

/// Recomputes every block.
fn audit_all(blocks: &[ClaimedBlock], control: &Control) -> Result<(), AuditAbort> {
    let permille = |done: usize| u16::try_from(1000 * done / blocks.len()).unwrap_or(1000);
    for (index, block) in blocks.iter().enumerate() {
        passed(control.within(permille(index)..permille(index + 1), || {
            control.expect_steps(block.length());
            block.check(control)
        }))?;
    }
    Ok(())
}

/// Recomputes a random block, and points that the other blocks name. Returns the number of positions recomputed.
fn audit_sample(scan: &Scan, blocks: &[ClaimedBlock], challenge: &Challenge<'_>) -> Result<u128, AuditAbort> {
    let control = challenge.control;
    let mut rng = ChallengeRng::new(challenge.seed);
    let mut others: Vec<&ClaimedBlock> = blocks.iter().collect();
    let Some(drawn) = rng.take(&mut others) else { return Ok(0) };
    let mut checked = drawn.length();
    for block in others.iter().filter(|block| block.claimed.end.is_some()) {
        passed(block.check_end(control))?;
        checked += 1;
    }
    let mut hits = Vec::new();
    for block in others.iter().filter(|_| has_single_points(scan)) {
        hits.extend(block.claimed.listed.iter().map(|point| (block, point)));
    }
    for (block, point) in std::iter::from_fn(|| rng.take(&mut hits)).take(AUDITED_HITS_MAX) {
        passed(block.check_hit(point, control))?;
        checked += 1;
    }
    passed(drawn.check(control))?;
    Ok(checked)
}

fn passed(finding: SpotFinding) -> Result<(), AuditAbort> {
    finding?.map_or(Ok(()), |fault| Err(fault.into()))
}
