//! Compares the blocks that an outcome claims with their recomputation.
//!
//! A block is computed with the hits and the carried values that the outcome claims before it. By induction, an outcome of the right
//! shape is therefore right if each of its blocks is.

use std::{
    ops::RangeInclusive,
    sync::atomic::{AtomicBool, Ordering},
};

use arithmetic::control::{Cancelled, Control};
use evaluator::scan::{BlockStart, ScanError, scan_block, scan_block_from};
use expression::Scan;
use job::expressions::{BlockEnd, CarriedValue, Point, ScanTask, ScannedBlock, ScannedBlocks, point_names};
use wire::thousands::counted;

use crate::kinds::{AuditFault, spot::SpotFinding};

/// One block of an outcome.
pub(super) struct ClaimedBlock {
    task: ScanTask,
    positions: RangeInclusive<u128>,
    earlier_hits: u64,
    carried: Vec<CarriedValue>,
    /// Whether the whole block has been recomputed, with the claimed result.
    is_confirmed: AtomicBool,
    pub(super) claimed: ScannedBlock,
}

/// Pairs the blocks of an outcome with their positions, and checks what needs no computing.
pub(super) fn claimed_blocks(
    task: &ScanTask,
    outcome: &ScannedBlocks,
) -> Result<Vec<ClaimedBlock>, AuditFault> {
    task.check_shape(outcome)?;
    let mut claims = Vec::with_capacity(outcome.0.len());
    let mut earlier_hits = 0;
    for (positions, block) in task.blocks().zip(&outcome.0) {
        let carried = task.carried_after(claims.last().map(|claim: &ClaimedBlock| &claim.claimed)).to_vec();
        let is_confirmed = AtomicBool::new(false);
        claims.push(ClaimedBlock {
            task: task.clone(),
            positions,
            earlier_hits,
            carried,
            is_confirmed,
            claimed: block.clone(),
        });
        earlier_hits += block.hits;
    }
    Ok(claims)
}

impl ClaimedBlock {
    /// The number of positions.
    pub(super) fn length(&self) -> u128 {
        self.positions.end() - self.positions.start() + 1
    }

    /// Recomputes the whole block.
    pub(super) fn check(&self, control: &Control) -> SpotFinding {
        if self.is_confirmed.load(Ordering::Relaxed) {
            return Ok(None);
        }
        let start = BlockStart { earlier_hits: self.earlier_hits, carried: &self.carried };
        let computed = match scan_block_from(&self.task, self.positions.clone(), start, control) {
            Ok(computed) => computed,
            Err(error) => return stopped(error),
        };
        self.is_confirmed.store(computed == self.claimed, Ordering::Relaxed);
        Ok((computed != self.claimed).then(|| self.fault(&computed)))
    }

    /// Checks that a listed point is a hit.
    pub(super) fn check_hit(&self, point: &Point, control: &Control) -> SpotFinding {
        self.check_point(point, &|alone| alone.listed.contains(point), control)
    }

    /// Checks that the claimed end, if there is one, is an end.
    pub(super) fn check_end(&self, control: &Control) -> SpotFinding {
        let Some(end) = &self.claimed.end else { return Ok(None) };
        self.check_point(end.point(), &|alone| alone.end == self.claimed.end, control)
    }

    /// Recomputes the position of `point` alone. If that does not confirm the claim, the whole block decides: a refusal
    /// may be due to the limits of a block. So it does if the scan carries values, which only a block starts with.
    fn check_point(
        &self,
        point: &Point,
        confirms: &dyn Fn(&ScannedBlock) -> bool,
        control: &Control,
    ) -> SpotFinding {
        if self.scan().carried_count() == 0
            && let Some(position) = self.scan().position_of(point)
        {
            match scan_block(&self.task, position..=position, 0, control) {
                Ok(alone) if confirms(&alone) => return Ok(None),
                Ok(_) => {}
                Err(error) => return stopped(error),
            }
        }
        self.check(control)
    }

    /// Names the first field in which two blocks differ. Fields that name a point are compared first.
    fn fault(&self, computed: &ScannedBlock) -> AuditFault {
        let same_hits =
            self.claimed.listed.iter().zip(&computed.listed).take_while(|(one, other)| one == other);
        let same_hits = same_hits.count();
        let fields = |block: &ScannedBlock| {
            let next_hit = block.listed.get(same_hits).map(|point| format!("a hit at {}", self.name(point)));
            let unsettled = block.unsettled.as_ref().map(|points| {
                format!("{} with {}", counted(points.count, "unsettled point"), self.name(&points.first))
            });
            [
                self.describe_end(block),
                next_hit.unwrap_or_else(|| "no further hit".to_owned()),
                counted(block.hits, "hit"),
                counted(block.extras.probable.count, "probable hit"),
                unsettled.unwrap_or_else(|| "no unsettled point".to_owned()),
                format!("the checksum {:016x}", block.checksum),
            ]
        };
        let mut pairs = fields(&self.claimed).into_iter().zip(fields(computed));
        let unnamed = || ("one result".to_owned(), "another".to_owned());
        let (claimed, computed) =
            pairs.find(|(claimed, computed)| claimed != computed).unwrap_or_else(unnamed);
        let place = point_names::span(self.scan(), &self.positions);
        AuditFault::Block { place, claimed, computed }
    }

    fn describe_end(&self, block: &ScannedBlock) -> String {
        match &block.end {
            None => "no counterexample or refusal".to_owned(),
            Some(BlockEnd::Counterexample(point)) => format!("a counterexample at {}", self.name(point)),
            Some(BlockEnd::Refused(point, _)) => format!("a refusal at {}", self.name(point)),
        }
    }

    fn name(&self, point: &Point) -> String {
        if point.is_empty() { "the start".to_owned() } else { point_names::named(self.scan(), point) }
    }

    fn scan(&self) -> &Scan {
        self.task.scan().expect("an outcome has the right shape only for a scan")
    }
}

fn stopped(error: ScanError<Cancelled>) -> SpotFinding {
    match error {
        ScanError::Stopped(cancelled) => Err(cancelled),
        ScanError::Differs(difference) => Ok(Some(AuditFault::Differs(difference))),
    }
}
