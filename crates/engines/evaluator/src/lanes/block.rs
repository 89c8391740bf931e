//! Packs runs of points into blocks, and adds up the results of each block.

use arithmetic::control::Cancelled;
use expression::Goal;
use rug::Integer;

use super::{
    code::{BlockCode, Column, GROUP_LANES, Mask, MaskTest},
    instruction_set::InstructionSet,
    memory::LaneBuffers,
    runner::FrameRunner,
    scalar::two_limbs,
    wide::FourLimbs,
};
use crate::{
    expression::MixedEvidence,
    routine::{ChecksumKind, PointRun, PointTotals},
};

/// Points are identified by their index among all points of the runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LaneResult {
    /// Covers every point that is not set aside.
    pub totals: PointTotals,
    /// The first of the hits among them, ascending.
    pub first_hits: Vec<u32>,
    /// The points that are deferred, and the counterexamples of a `for`, ascending.
    pub set_aside: Vec<u32>,
    /// The number of points that have entered the lanes. A sieve has rejected the others.
    pub evaluated: u32,
}

/// What a routine gets besides its points, and what it gives besides their totals. A column has a value for each point.
#[derive(Debug, Default)]
pub struct LaneRequest<'a> {
    /// A column for each input of the routine.
    pub inputs: &'a [&'a [i128]],
    /// So many hits are listed.
    pub hits_wanted: usize,
    /// A column of zeros. It takes each settled term of a sum, and a 1 for each hit.
    pub terms: Option<&'a mut [i128]>,
}

/// Returns memory for `code` that holds its constants. No run changes those, or relies on anything else in it.
pub(super) fn new_buffers(code: &BlockCode, instructions: InstructionSet) -> LaneBuffers {
    let mut buffers = LaneBuffers::new(&code.layout);
    let memory = buffers.memory();
    for (column, value) in &code.layout.constants {
        instructions.fill(memory, *column, 0..GROUP_LANES, *value, 0);
    }
    instructions.fill(memory, code.layout.lane_indexes, 0..code.frame.capacity, 0, 1);
    buffers
}

/// Runs `code` for all points of `runs`.
pub(super) fn run_blocks<'a>(
    code: &'a BlockCode,
    runner: FrameRunner<'a>,
    runs: &[PointRun],
    request: LaneRequest<'_>,
) -> Result<LaneResult, Cancelled> {
    let mut block = PointBlock {
        code,
        runner,
        request,
        first_point: 0,
        lanes: 0,
        result: LaneResult::default(),
        limb_sums: None,
        extremum: None,
    };
    for run in runs {
        let mut packed = 0;
        while packed < run.length as usize {
            packed += block.pack(run, packed);
            if block.lanes == code.frame.capacity {
                block.finish()?;
            }
        }
    }
    if block.lanes > 0 {
        block.finish()?;
    }
    Ok(block.into_result())
}

/// The block that is being filled, and the results of the blocks before it.
struct PointBlock<'a, 'r> {
    code: &'a BlockCode,
    runner: FrameRunner<'a>,
    request: LaneRequest<'r>,
    /// The index of the point in the first lane.
    first_point: u32,
    lanes: usize,
    result: LaneResult,
    /// The sum of each column of the terms, without a sign.
    limb_sums: Option<[u128; 5]>,
    extremum: Option<FourLimbs>,
}

impl PointBlock<'_, '_> {
    /// Adds points of `run`, apart from the first `skipped`. Returns their number.
    fn pack(&mut self, run: &PointRun, skipped: usize) -> usize {
        let count = (run.length as usize - skipped).min(self.code.frame.capacity - self.lanes);
        let (last, outer) = self.code.variables.split_last().expect("a scan has a variable");
        for (limbs, value) in outer.iter().zip(&run.outer) {
            self.fill(limbs, count, *value, 0);
        }
        self.fill(last, count, run.first + skipped as i128, 1);
        self.lanes += count;
        count
    }

    /// Writes `first`, `first + step` and so on to the next `count` lanes of a variable.
    #[expect(clippy::cast_possible_truncation, reason = "truncation extracts the limbs")]
    fn fill(&self, limbs: &[Column], count: usize, first: i128, step: i64) {
        let memory = self.runner.memory;
        let lanes = self.lanes..self.lanes + count;
        self.runner.instructions.fill(memory, limbs[0], lanes.clone(), first as i64, step);
        for (limb, shift) in limbs[1..].iter().zip([64, 127, 127]) {
            let mut value = first;
            for word in &memory.words(*limb, lanes.end)[lanes.start..] {
                word.set((value >> shift) as i64);
                value = value.wrapping_add(step.into());
            }
        }
    }

    /// Runs the block, and begins the next.
    fn finish(&mut self) -> Result<(), Cancelled> {
        self.run()?;
        self.first_point = self.point(self.lanes);
        self.lanes = 0;
        Ok(())
    }

    fn run(&mut self) -> Result<(), Cancelled> {
        let code = self.code;
        let memory = self.runner.memory;
        let lanes = self.lanes;
        self.result.evaluated += self.point(lanes) - self.point(0);
        if self.runner.has_given_up() {
            self.result.set_aside.extend(self.point(0)..self.point(lanes));
            return Ok(());
        }
        memory.select_first(code.accepted, 0, lanes);
        memory.select_first(code.rejected, 0, lanes);
        for (_, covered) in &code.covered {
            memory.select_first(*covered, 0, lanes);
        }
        if code.checksum_kind == ChecksumKind::Mixed {
            self.runner.mixed.clear();
            self.runner.mixed.resize(lanes, None);
        }
        self.load_inputs();
        self.runner.run_once(&code.frame, lanes)?;
        self.store_terms();

        memory.subtract(code.settled, code.frame.active, code.frame.deferred, lanes);
        if code.goal == Goal::Holds {
            memory.subtract(code.settled, code.settled, code.rejected, lanes);
        }
        memory.subtract(code.accepted, code.accepted, code.frame.deferred, lanes);
        self.add_checksums();
        self.add_coverage();
        let accepted = self.runner.count(code.accepted, lanes);
        match code.goal {
            _ if accepted == 0 => {}
            Goal::Holds => {}
            Goal::Find | Goal::Count => self.add_hits(accepted),
            Goal::Sum => self.add_terms(),
            Goal::Min | Goal::Max => self.find_extremum(),
            Goal::Product | Goal::Last => unreachable!("no routine has this goal"),
        }
        let set_aside = self.points(code.frame.active, Some(code.settled));
        self.result.set_aside.extend(set_aside);

        Ok(())
    }

    #[expect(clippy::cast_possible_truncation, reason = "truncation extracts the limbs")]
    fn load_inputs(&self) {
        for (limbs, column) in self.code.inputs.iter().zip(self.request.inputs) {
            let [lows, highs] = [0, 1].map(|limb| self.runner.memory.words(limbs[limb], self.lanes));
            for (lane, (low, high)) in lows.iter().zip(highs).enumerate() {
                let value = column[self.point(lane) as usize];
                low.set(value as i64);
                high.set((value >> 64) as i64);
            }
        }
    }

    /// Defers the terms that exceed 128 bits.
    fn store_terms(&mut self) {
        let Some(terms) = self.request.terms.take() else { return };
        let BlockCode { term, accepted, frame, .. } = self.code;
        let memory = self.runner.memory;
        let limbs: Vec<_> = term.iter().map(|limb| memory.column(*limb)).collect();
        memory.for_each_lane(*accepted, Some(frame.deferred), self.lanes, |lane| {
            let value = limbs.first_chunk().map_or(1, |lowest| two_limbs(lowest, lane));
            if limbs.iter().skip(2).all(|limb| i128::from(limb.get(lane)) == value >> 127) {
                terms[self.point(lane) as usize] = value;
            } else {
                memory.insert(frame.deferred, lane);
            }
        });
        self.request.terms = Some(terms);
    }

    fn point(&self, lane: usize) -> u32 {
        self.first_point + u32::try_from(lane).expect("a frame has some thousands of lanes")
    }

    fn points(&self, mask: Mask, removed: Option<Mask>) -> Vec<u32> {
        let mut points = Vec::new();
        self.runner.memory.for_each_lane(mask, removed, self.lanes, |lane| points.push(self.point(lane)));
        points
    }

    fn sum(&self, column: Column, mask: Mask) -> u128 {
        self.runner.instructions.sum(self.runner.memory, column, mask, self.lanes)
    }

    fn add_checksums(&mut self) {
        let mut sum = self.result.totals.checksum;
        match self.code.checksum_kind {
            ChecksumKind::Folded => sum += self.sum(self.code.checksum, self.code.settled),
            ChecksumKind::Mixed => {
                self.runner.memory.for_each_lane(self.code.settled, None, self.lanes, |lane| {
                    sum = sum.wrapping_add(self.runner.mixed[lane].map_or(0, MixedEvidence::term));
                });
            }
        }
        self.result.totals.checksum = sum;
    }

    fn add_coverage(&mut self) {
        for &(event, covered) in &self.code.covered {
            if self.result.totals.coverage.has(event) {
                continue;
            }
            let [happened, settled] =
                [covered, self.code.settled].map(|mask| MaskTest { mask, is_inverted: false });
            self.runner.memory.intersect(covered, happened, settled, self.lanes);
            if self.runner.count(covered, self.lanes) > 0 {
                self.result.totals.coverage |= event;
            }
        }
    }

    fn add_hits(&mut self, count: usize) {
        self.result.totals.hits += count as u64;
        let missing = self.request.hits_wanted - self.result.first_hits.len();
        if missing > 0 {
            let hits = self.points(self.code.accepted, None);
            self.result.first_hits.extend(hits.into_iter().take(missing));
        }
    }

    fn add_terms(&mut self) {
        let mut sums = self.limb_sums.unwrap_or_default();
        for (sum, limb) in sums.iter_mut().zip(&self.code.term) {
            *sum += self.sum(*limb, self.code.accepted);
        }
        self.limb_sums = Some(sums);
    }

    fn find_extremum(&mut self) {
        let memory = self.runner.memory;
        let term = &self.code.term;
        let limbs: [_; 4] = std::array::from_fn(|index| memory.column(term[index.min(term.len() - 1)]));
        let read = |lane| FourLimbs(limbs.map(|limb| limb.get(lane).cast_unsigned()));
        // The complement reverses the order.
        let reversal = if self.code.goal == Goal::Min { -1 } else { 0 };
        let key = |term: FourLimbs| FourLimbs(term.0.map(|limb| limb ^ i64::cast_unsigned(reversal))).key();
        let mut offer = |term: FourLimbs| {
            if self.extremum.is_none_or(|best| key(term) > key(best)) {
                self.extremum = Some(term);
            }
        };
        if term.len() > 2 {
            return memory.for_each_lane(self.code.accepted, None, self.lanes, |lane| offer(read(lane)));
        }
        let mut best = None;
        let words = memory.column(term[0]);
        memory.for_each_lane(self.code.accepted, None, self.lanes, |lane| {
            let word = words.get(lane) ^ reversal;
            if best.is_none_or(|(best, _)| word > best) {
                best = Some((word, lane));
            }
        });
        if let Some((_, lane)) = best {
            offer(read(lane));
        }
    }

    fn into_result(mut self) -> LaneResult {
        let sum = self.limb_sums.map(|sums| {
            let (signs, limbs) = sums[..self.code.term.len()].split_last().expect("a term has a sign");
            let negatives = Integer::from(signs / u128::from(u64::MAX));
            limbs.iter().rev().fold(-negatives, |high, limb| (high << 64) + limb)
        });
        self.result.totals.value = sum.or(self.extremum.map(FourLimbs::to_integer));
        self.result
    }
}
