//! Runs a [`Routine`] on the CPU, one instruction at a time for a block of points.
//!
//! `compile` turns the routine into steps on columns of 64-bit words (`code`), and picks each step by the bounds of its
//! operands. Each step is dispatched once for some hundreds of points, and runs on vectors (`kernels`) with the fastest
//! [`InstructionSet`] of the CPU. No machine code is generated.
//!
//! - Both sides of a branch run under masks.
//! - Most functions run lane by lane (`scalar`). So do operations on several limbs that divide or may overflow.
//! - A loop has lanes of its own, which it refills as points leave (`runner`).
//! - A real number takes two columns of doubles (`balls`).
//! - Sieves give the primes and factors of linear arguments, and keep rejected points out of the lanes (`sieving`).

mod balls;
mod block;
mod candidates;
mod code;
mod compile;
mod contenders;
mod divisor;
mod history;
mod instruction_set;
mod kernels;
mod lists;
mod memory;
mod ranks;
mod runner;
mod scalar;
mod sieving;
mod tables;
mod vector;
mod wide;
mod wide_operations;

use std::{
    ops::RangeInclusive,
    sync::{Mutex, PoisonError},
};

pub use self::{
    block::{LaneRequest, LaneResult, NO_TERM, SeenPoint},
    instruction_set::InstructionSet,
};
use arithmetic::control::{Cancelled, Control};
use expression::Goal;

use crate::{
    cache::ScanCache,
    interpreter::tables::ScanTables,
    routine::{PointRun, Routine, RoutineSource},
};

/// A routine that is prepared for the CPU. Threads share it.
#[derive(Debug)]
pub struct LaneCode {
    /// `None` if the routine needs too much memory, so that all points are deferred.
    code: Option<code::BlockCode>,
    goal: Goal,
    instructions: InstructionSet,
    /// Buffers of earlier runs, for reuse. Zeroing a new buffer takes as long as evaluating a thousand points.
    idle_buffers: Mutex<Vec<memory::LaneBuffers>>,
    /// The values of the last variable, if they are known and the same in all rows.
    row: Option<RangeInclusive<i128>>,
    /// Whether the lanes answer `prime_pi` and `prime` beyond the table of small primes.
    has_far_ranks: bool,
    /// Whether other threads may help to sieve. The caller of a run must then hold no lock.
    pub(crate) may_fork: bool,
}

impl LaneCode {
    /// Takes microseconds, so a short range does not wait for it.
    #[must_use]
    pub fn new(routine: &Routine) -> Self {
        Self::with_instructions(routine, InstructionSet::fastest())
    }

    #[must_use]
    pub fn with_instructions(routine: &Routine, instructions: InstructionSet) -> Self {
        Self {
            code: compile::compile(routine),
            goal: routine.goal,
            instructions,
            idle_buffers: Mutex::default(),
            row: None,
            has_far_ranks: false,
            may_fork: false,
        }
    }

    /// Adapts the code to the scan whose points it will run.
    pub(crate) fn for_source(self, RoutineSource { scan, rules, .. }: RoutineSource<'_>) -> Self {
        let row = scan.box_sides.last().filter(|_| scan.box_sides.len() == scan.header.variables.len());
        Self { row: row.cloned(), has_far_ranks: rules.choices.continues_ranks, ..self }
    }

    pub(crate) fn goal(&self) -> Goal {
        self.goal
    }

    /// Returns the run lengths that suit the sieves: shorter runs are slow, and longer ones gain nothing. Returns `None`
    /// if the routine has no sieve.
    pub(crate) fn sieved_points(&self) -> Option<RangeInclusive<u32>> {
        let code = self.code.as_ref().filter(|code| code.has_windows())?;
        Some(if code.gate.is_some() {
            1 << 22..=1 << 23
        } else if code.sieved_calls.is_empty() {
            1 << 14..=1 << 20
        } else {
            1 << 16..=1 << 20
        })
    }

    /// Runs on the calling thread, and lists up to `hits_wanted` hits. The runs have at most 2^24 points together, all
    /// within the bounds of the routine's variables.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    pub fn run(
        &self,
        runs: &[PointRun],
        hits_wanted: usize,
        control: &Control,
    ) -> Result<LaneResult, Cancelled> {
        self.run_with(runs, LaneRequest { hits_wanted, ..LaneRequest::default() }, control)
    }

    /// Like [`LaneCode::run`], but the request may supply inputs or ask for each point's term.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    pub fn run_with(
        &self,
        runs: &[PointRun],
        request: LaneRequest<'_>,
        control: &Control,
    ) -> Result<LaneResult, Cancelled> {
        self.run_reading(runs, request, &ScanTables::default(), control)
    }

    /// Like [`LaneCode::run_with`], for a routine that may read `tables`.
    pub(crate) fn run_reading(
        &self,
        runs: &[PointRun],
        request: LaneRequest<'_>,
        tables: &ScanTables<'_>,
        control: &Control,
    ) -> Result<LaneResult, Cancelled> {
        let Some(code) = &self.code else {
            let points = runs.iter().map(|run| run.length).sum();
            return Ok(LaneResult { set_aside: (0..points).collect(), ..LaneResult::default() });
        };
        let idle_buffers = || self.idle_buffers.lock().unwrap_or_else(PoisonError::into_inner);
        let reused = idle_buffers().pop();
        let mut buffers = reused.unwrap_or_else(|| block::new_buffers(code, self.instructions));
        let cache = ScanCache::of(control);
        let pages = tables::HeldPages::new(tables, runs);
        let source = sieving::WindowSource {
            store: &cache.sieves,
            row: self.row.as_ref(),
            calls: code.sieved_calls.len(),
            may_fork: self.may_fork,
            control,
        };
        let ranks = ranks::BlockRanks::new(self.has_far_ranks.then_some(&cache.ranks), control);
        let sieves = sieving::BlockSieves::new(source, code);
        let runner =
            runner::FrameRunner::new(buffers.memory(), self.instructions, sieves, ranks, pages, control);
        let result = block::run_blocks(code, runner, runs, request);
        idle_buffers().push(buffers);
        result
    }
}
