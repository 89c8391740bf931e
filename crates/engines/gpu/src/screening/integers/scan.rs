//! Defines the rounds of a generated kernel, whose lanes branch apart.

use arithmetic::control::Control;
use evaluator::{
    routine::{PointRun, Routine},
    scan::{self, PointRunReport},
};
use job::{answers::Version, expressions::ScanTask};
use rug::{Integer, integer::Order};

use super::traits::{KernelRounds, KernelWork};
use crate::{
    GpuEngine,
    fault::GpuError,
    screening::{operands::OperandStream, size::CardSize},
};

/// No point is deferred. The point at position `p` has `n = p + 1`, and every sum fits in a word.
const STATEMENT: &str =
    "sum(n in 1..=2^22: let a = n * 2654435761 % (2^32 - 1) + 1: gcd(a, n) + powmod(n, a, a) + a // n)";
const POINTS: u32 = 1 << 22;
/// The runs of one copy.
const RUNS: usize = 8;
/// Even one invocation could take all points of a run without reaching a driver's bound on loops.
const RUN_POINTS: u32 = 64;
/// The checksum and the value.
const RUN_RESULTS: usize = 2;
/// Stands for a result that the kernel refused to give, or gave in an impossible form. No sum is so large.
const NO_RESULT: u64 = u64::MAX;

#[derive(Debug)]
pub(super) struct ScanRounds {
    copies: usize,
    task: ScanTask,
    routine: Option<Routine>,
}

impl ScanRounds {
    pub(super) fn new(size: CardSize) -> Self {
        let task = ScanTask {
            agree_digits: 20,
            statement: STATEMENT.to_owned().into(),
            first: 0,
            last: (POINTS - 1).into(),
            work: 1,
            hits: 1,
            answers: Version::Fourth,
            requested: None,
            looks_on: false,
        };
        let routine = scan::routines(&task, task.first..=task.last).pop();
        Self { copies: (size.copies() as usize / RUNS).max(2), task, routine }
    }

    /// Returns the first position of each run.
    fn positions(random: &mut OperandStream) -> [u32; RUNS] {
        std::array::from_fn(|_| random.below(POINTS - RUN_POINTS))
    }
}

fn results_of(report: &PointRunReport) -> [u64; RUN_RESULTS] {
    let PointRunReport::Settled(totals) = report else { return [NO_RESULT; RUN_RESULTS] };
    let value = totals.value.as_ref().and_then(Integer::to_u64);
    [u64::try_from(totals.checksum).ok(), value].map(|result| result.unwrap_or(NO_RESULT))
}

impl KernelRounds for ScanRounds {
    fn work(&self) -> KernelWork {
        KernelWork {
            name: "scan",
            operations: self.copies * RUNS * RUN_POINTS as usize,
            operation: "points",
            lanes: 0,
            results: RUNS * RUN_RESULTS,
        }
    }

    fn reference(&self, random: &mut OperandStream) -> Option<Vec<u64>> {
        let mut results = Vec::new();
        for first in Self::positions(random) {
            let positions = first.into()..=(first + RUN_POINTS - 1).into();
            let block = scan::scan_block_exactly(&self.task, positions, 0, &Control::default()).ok()?;
            results.push(block.checksum);
            results.push(Integer::from_digits(&block.value?.magnitude, Order::Lsf).to_u64()?);
        }
        Some(results)
    }

    fn run(&self, engine: &GpuEngine, random: &mut OperandStream) -> Result<Vec<u64>, GpuError> {
        let routine = self.routine.as_ref().ok_or(GpuError::NoKernel)?;
        let run_from =
            |first: u32| PointRun { outer: Vec::new(), first: i128::from(first) + 1, length: RUN_POINTS };
        let runs: Vec<PointRun> =
            Self::positions(random).repeat(self.copies).into_iter().map(run_from).collect();
        match engine.run_routine(routine, &runs) {
            Ok(reports) => Ok(reports.iter().flat_map(results_of).collect()),
            // An impossible report is a wrong result.
            Err(GpuError::Mismatch { .. }) => {
                engine.device.forget_mismatch();
                Ok(vec![NO_RESULT; RUNS * RUN_RESULTS])
            }
            Err(error) => Err(error),
        }
    }
}
