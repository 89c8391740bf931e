//! Packs runs of points into blocks, and adds up the results of each block.

use std::{cell::Cell, ops::Range};

use arithmetic::control::Cancelled;
use expression::Goal;
use rug::Integer;

use super::{
    code::{BlockCode, Column, GROUP_LANES, Mask, MaskTest},
    contenders::Contenders,
    instruction_set::InstructionSet,
    memory::LaneBuffers,
    runner::FrameRunner,
    scalar::two_limbs,
    sieving::{GateCandidates, GateStretch, RunLanes, SIEVED_POINTS_MIN},
    wide::{LIMBS_MAX, SignedLimbs, USUAL_LIMBS},
};
use crate::{
    ball::Ball,
    routine::{ChecksumKind, PointRun, PointTotals},
    sieve::with_newer_instructions,
};

/// The shifts of an `i128` that give limbs 1 to 3. The last two limbs repeat the sign.
const HIGHER_LIMB_SHIFTS: [u32; 3] = [64, 127, 127];

/// No term in [`LaneRequest::terms`] has this value.
pub const NO_TERM: i128 = i128::MIN;

/// Points are identified by their index among all points of the runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LaneResult {
    /// The totals of the settled points, which are those that are not set aside.
    pub totals: PointTotals,
    /// The first hits among the settled points, ascending.
    pub first_hits: Vec<u32>,
    /// The points that are deferred, and the counterexamples of a `for`, ascending.
    pub set_aside: Vec<u32>,
    /// The settled points that may have the minimum or maximum, if the terms are balls. `totals` then has no value.
    pub contenders: Vec<u32>,
    /// The number of points that have entered the lanes. A sieve has rejected the others.
    pub evaluated: u32,
    /// The settled points among those that [`LaneRequest::watched`] asks for.
    pub seen: Vec<SeenPoint>,
}

/// What one settled point has added to the totals.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SeenPoint {
    pub index: u32,
    pub checksum: u128,
    pub is_hit: bool,
    pub term: Option<Integer>,
    /// Whether `term` holds the bits of a ball.
    pub is_ball: bool,
}

/// The inputs of a run, and the results that it reports besides the totals. A column has a value for each point.
#[derive(Debug, Default)]
pub struct LaneRequest<'a> {
    /// A column for each input of the routine.
    pub inputs: &'a [&'a [i128]],
    /// The maximum length of [`LaneResult::first_hits`].
    pub hits_wanted: usize,
    /// An output column. The run writes each settled term of a sum and a 1 for each hit, and leaves the other values.
    pub terms: Option<&'a mut [i128]>,
    /// Ascending indices of points to report. A sieve or a filter rejects most points, so for each index the run reports
    /// the next point that has a lane, and the next one that is a hit or has a term.
    pub watched: &'a [u32],
}

/// Returns memory for `code` with its constants filled in. A run keeps the constants, and assumes nothing about the rest.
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
    runs: &'a [PointRun],
    request: LaneRequest<'_>,
) -> Result<LaneResult, Cancelled> {
    let mut block = PointBlock {
        code,
        runner,
        request,
        lanes: 0,
        result: LaneResult::default(),
        limb_sums: None,
        extremum: None,
        contenders: Contenders::new(code.goal),
        awaits_accepted: false,
    };
    let mut first_point = 0;
    for run in runs {
        block.add_run(PlacedRun { run, first_point, is_sieved: false })?;
        first_point += run.length;
    }
    block.finish()?;
    Ok(block.into_result())
}

/// The block that is being filled, and the results of the blocks before it.
struct PointBlock<'a, 'r> {
    code: &'a BlockCode,
    runner: FrameRunner<'a>,
    request: LaneRequest<'r>,
    lanes: usize,
    result: LaneResult,
    /// The unsigned sum of each limb of the terms.
    limb_sums: Option<[u128; LIMBS_MAX + 1]>,
    extremum: Option<SignedLimbs<LIMBS_MAX>>,
    contenders: Contenders,
    /// Whether a watched index still waits for a point that is a hit or has a term.
    awaits_accepted: bool,
}

/// A run, with the index of its first point.
#[derive(Clone, Copy)]
struct PlacedRun<'a> {
    run: &'a PointRun,
    first_point: u32,
    /// Whether the gate's window chooses the points that are being added.
    is_sieved: bool,
}

impl<'a> PointBlock<'a, '_> {
    fn add_run(&mut self, placed: PlacedRun<'a>) -> Result<(), Cancelled> {
        let length = placed.run.length;
        let gate = self.code.gate.as_ref().filter(|_| length >= SIEVED_POINTS_MIN);
        let argument = gate.and_then(|gate| self.code.sieved_calls[gate.call].argument.on_run(placed.run));
        let Some((argument, gate)) = argument.zip(gate) else {
            return self.add_consecutive(placed, 0..length);
        };
        let mut offset = 0;
        while offset < length {
            self.runner.control.check()?;
            let (stretch, points) = self.runner.sieves.next_stretch(argument, placed.run, offset);
            let passed = match stretch {
                GateStretch::Unsieved => {
                    self.add_consecutive(placed, offset..offset + points).map(|()| points)?
                }
                GateStretch::Rejected => 0,
                GateStretch::Sieved(window, candidates) => {
                    // The lanes so far still read the last window.
                    self.finish()?;
                    self.runner.sieves.set_gate_window(window);
                    self.add_candidates(PlacedRun { is_sieved: true, ..placed }, candidates)?
                }
            };
            if passed < points {
                self.result.totals.coverage |= gate.coverage;
            }
            offset += points;
        }
        Ok(())
    }

    fn add_consecutive(&mut self, placed: PlacedRun<'a>, mut offsets: Range<u32>) -> Result<(), Cancelled> {
        while !offsets.is_empty() {
            let count = offsets.len().min(self.code.frame.capacity - self.lanes);
            let packed = offsets.start..offsets.start + lane_count(count);
            offsets.start = packed.end;
            let last = self.code.variables.last().expect("a scan has a variable");
            self.fill(last, count, placed.run.first + i128::from(packed.start), 1);
            if self.code.gate.is_some() {
                self.runner.sieves.points.extend(packed.clone().map(|offset| placed.first_point + offset));
            }
            self.occupy(placed, count, packed)?;
        }
        Ok(())
    }

    /// Gives a lane to each point that may pass the gate, and returns the number of these points.
    #[expect(clippy::cast_possible_truncation, reason = "truncation extracts the limbs")]
    fn add_candidates(
        &mut self,
        placed: PlacedRun<'a>,
        mut candidates: GateCandidates,
    ) -> Result<u32, Cancelled> {
        let last = self.code.variables.last().expect("a scan has a variable");
        let mut offsets = Vec::new();
        let mut added = 0;
        while self.runner.sieves.list_candidates(&mut candidates, &mut offsets) {
            added += lane_count(offsets.len());
            let mut rest = offsets.as_slice();
            while !rest.is_empty() {
                let count = rest.len().min(self.code.frame.capacity - self.lanes);
                let packed;
                (packed, rest) = rest.split_at(count);
                let words = |limb: &Column| {
                    self.runner.memory.words(*limb, self.lanes + count)[self.lanes..].iter().zip(packed)
                };
                let first = placed.run.first;
                let lowest = words(&last[0]);
                with_newer_instructions(move || {
                    lowest.for_each(|(word, offset)| word.set((first as i64).wrapping_add((*offset).into())));
                });
                for (limb, shift) in last[1..].iter().zip(HIGHER_LIMB_SHIFTS) {
                    words(limb)
                        .for_each(|(word, offset)| word.set(((first + i128::from(*offset)) >> shift) as i64));
                }
                self.runner.sieves.points.extend(packed.iter().map(|offset| placed.first_point + offset));
                self.occupy(placed, count, packed[0]..packed[count - 1] + 1)?;
            }
        }
        Ok(added)
    }

    /// Adds `count` lanes, which already hold the last variable of points within `offsets`. Runs the block if it is full.
    #[inline]
    fn occupy(&mut self, placed: PlacedRun<'a>, count: usize, offsets: Range<u32>) -> Result<(), Cancelled> {
        let PlacedRun { run, first_point, is_sieved } = placed;
        for (limbs, value) in self.code.variables.iter().zip(&run.outer) {
            self.fill(limbs, count, *value, 0);
        }
        let lanes = self.lanes..self.lanes + count;
        self.lanes = lanes.end;
        let may_sieve = if run.length >= SIEVED_POINTS_MIN {
            self.code.has_windows()
        } else {
            // The window of a nearby call also serves the next runs of a single variable.
            run.outer.is_empty() && self.code.has_nearby_line()
        };
        if may_sieve {
            self.runner.sieves.add_part(RunLanes {
                run,
                first_point,
                lanes,
                offsets,
                are_candidates: is_sieved,
            });
        }
        if self.lanes == self.code.frame.capacity { self.finish() } else { Ok(()) }
    }

    /// Writes `first`, `first + step` and so on to the next `count` lanes of a variable.
    #[expect(clippy::cast_possible_truncation, reason = "truncation extracts the limbs")]
    fn fill(&self, limbs: &[Column], count: usize, first: i128, step: i64) {
        let memory = self.runner.memory;
        let lanes = self.lanes..self.lanes + count;
        self.runner.instructions.fill(memory, limbs[0], lanes.clone(), first as i64, step);
        for (limb, shift) in limbs[1..].iter().zip(HIGHER_LIMB_SHIFTS) {
            let mut value = first;
            for word in &memory.words(*limb, lanes.end)[lanes.start..] {
                word.set((value >> shift) as i64);
                value = value.wrapping_add(step.into());
            }
        }
    }

    /// Runs the block, and begins the next.
    fn finish(&mut self) -> Result<(), Cancelled> {
        if self.lanes > 0 {
            self.run()?;
        }
        self.result.evaluated += lane_count(self.lanes);
        self.lanes = 0;
        self.runner.sieves.parts.clear();
        self.runner.sieves.points.clear();
        Ok(())
    }

    fn run(&mut self) -> Result<(), Cancelled> {
        let code = self.code;
        let memory = self.runner.memory;
        let lanes = self.lanes;
        if self.runner.has_given_up() {
            let points: Vec<u32> = (0..lanes).map(|lane| self.point(lane)).collect();
            self.result.set_aside.extend(points);
            return Ok(());
        }
        memory.select_first(code.accepted, 0, lanes);
        memory.select_first(code.rejected, 0, lanes);
        for (_, covered) in &code.covered {
            memory.select_first(*covered, 0, lanes);
        }
        self.runner.ranks.begin_block();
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
            Goal::Min | Goal::Max if code.yields_balls => self.find_contenders(),
            Goal::Min | Goal::Max => self.find_extremum(),
            Goal::Product | Goal::Last => unreachable!("no routine has this goal"),
        }
        let set_aside = self.points(code.frame.active, Some(code.settled));
        self.result.set_aside.extend(set_aside);
        if self.has_watched_lane() || (self.awaits_accepted && accepted > 0) {
            self.show_watched(accepted > 0 && code.goal != Goal::Holds);
        }

        Ok(())
    }

    fn has_watched_lane(&self) -> bool {
        self.request.watched.first().is_some_and(|index| *index <= self.point(self.lanes - 1))
    }

    /// Returns the lane of the next watched point, or that of the first point after it.
    fn watched_lane(&self) -> Option<usize> {
        let index = *self.request.watched.first().filter(|_| self.has_watched_lane())?;
        let mut lanes = 0..self.lanes - 1;
        while !lanes.is_empty() {
            let middle = lanes.start.midpoint(lanes.end);
            if self.point(middle) < index {
                lanes.start = middle + 1;
            } else {
                lanes.end = middle;
            }
        }
        Some(lanes.start)
    }

    /// Reports the watched points of this block. `has_accepted` says whether some lane is a hit or has a term.
    #[cold]
    fn show_watched(&mut self, has_accepted: bool) {
        let BlockCode { settled, accepted, goal, checksum, .. } = *self.code;
        let memory = self.runner.memory;
        let is_accepted = |lane: usize| has_accepted && memory.contains(accepted, lane);
        let mut first_unseen = 0;
        loop {
            let watched = self.watched_lane();
            let awaited = if self.awaits_accepted && has_accepted {
                (first_unseen..watched.unwrap_or(self.lanes)).find(|lane| is_accepted(*lane))
            } else {
                None
            };
            let Some(lane) = awaited.or(watched) else { return };
            first_unseen = lane + 1;
            let index = self.point(lane);
            let passed = self.request.watched.iter().take_while(|watched| **watched <= index).count();
            self.request.watched = &self.request.watched[passed..];
            self.awaits_accepted = !is_accepted(lane) && goal != Goal::Holds;
            if memory.contains(settled, lane) {
                let has_hits = matches!(goal, Goal::Find | Goal::Count);
                self.result.seen.push(SeenPoint {
                    index,
                    checksum: memory.column(checksum).get(lane).cast_unsigned().into(),
                    is_hit: is_accepted(lane) && has_hits,
                    term: (is_accepted(lane) && !has_hits).then(|| self.term(lane).to_integer()),
                    is_ball: self.code.yields_balls,
                });
            }
        }
    }

    fn term(&self, lane: usize) -> SignedLimbs<LIMBS_MAX> {
        let term = &self.code.term;
        let limb = |index: usize| self.runner.memory.column(term[index.min(term.len() - 1)]).get(lane);
        SignedLimbs(std::array::from_fn(|index| limb(index).cast_unsigned()))
    }

    #[expect(clippy::cast_possible_truncation, reason = "truncation extracts the limbs")]
    fn load_inputs(&self) {
        let store = |((low, high), value): ((&Cell<i64>, &Cell<i64>), &i128)| {
            low.set(*value as i64);
            high.set((value >> 64) as i64);
        };
        let points = &self.runner.sieves.points;
        for (limbs, column) in self.code.inputs.iter().zip(self.request.inputs) {
            let [lows, highs] = [0, 1].map(|limb| self.runner.memory.words(limbs[limb], self.lanes));
            let words = lows.iter().zip(highs);
            if points.is_empty() {
                words.zip(&column[self.point(0) as usize..][..self.lanes]).for_each(store);
            } else {
                words.zip(points.iter().map(|point| &column[*point as usize])).for_each(store);
            }
        }
    }

    /// Writes the terms to the request's column, and defers the points whose terms exceed 128 bits.
    fn store_terms(&mut self) {
        let Some(terms) = self.request.terms.take() else { return };
        let BlockCode { term, accepted, frame, .. } = self.code;
        let memory = self.runner.memory;
        let limbs: Vec<_> = term.iter().map(|limb| memory.column(*limb)).collect();
        let has_all = self.runner.sieves.points.is_empty()
            && self.runner.count(*accepted, self.lanes) == self.lanes
            && self.runner.count(frame.deferred, self.lanes) == 0;
        if let [word, _sign] = term[..]
            && word.stride == 1
            && has_all
        {
            let words = memory.words(word, self.lanes);
            terms[self.point(0) as usize..]
                .iter_mut()
                .zip(words)
                .for_each(|(term, word)| *term = word.get().into());
        } else {
            memory.for_each_lane(*accepted, Some(frame.deferred), self.lanes, |lane| {
                let value = limbs.first_chunk().map_or(1, |lowest| two_limbs(lowest, lane));
                if value != NO_TERM
                    && limbs.iter().skip(2).all(|limb| i128::from(limb.get(lane)) == value >> 127)
                {
                    terms[self.point(lane) as usize] = value;
                } else {
                    memory.insert(frame.deferred, lane);
                }
            });
        }
        self.request.terms = Some(terms);
    }

    fn point(&self, lane: usize) -> u32 {
        // Without a gate, all earlier points have had a lane.
        self.runner.sieves.points.get(lane).copied().unwrap_or(self.result.evaluated + lane_count(lane))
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
        let settled = self.code.settled;
        let sum = match self.code.checksum_kind {
            ChecksumKind::Folded => self.sum(self.code.checksum, settled),
            ChecksumKind::Mixed => self.runner.mixed.take_sum(self.runner.memory, settled, self.lanes),
        };
        self.result.totals.checksum = self.result.totals.checksum.wrapping_add(sum);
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

    fn find_contenders(&mut self) {
        let memory = self.runner.memory;
        let [middles, radii] = [0, 1].map(|limb| memory.column(self.code.term[limb]));
        let mut contenders = std::mem::replace(&mut self.contenders, Contenders::new(self.code.goal));
        memory.for_each_lane(self.code.accepted, None, self.lanes, |lane| {
            contenders.offer(Ball::from_limbs(middles.get(lane), radii.get(lane)), || self.point(lane));
        });
        self.contenders = contenders;
    }

    fn find_extremum(&mut self) {
        // The complement reverses the order.
        let reversal = if self.code.goal == Goal::Min { u64::MAX } else { 0 };
        // The last column of a term only repeats its sign.
        let lane = match self.code.term.len() - 1 {
            1 => self.highest_lane::<1>(reversal),
            ..=USUAL_LIMBS => self.highest_lane::<USUAL_LIMBS>(reversal),
            _ => self.highest_lane::<LIMBS_MAX>(reversal),
        };
        let terms = self.extremum.into_iter().chain(lane.map(|lane| self.term(lane)));
        self.extremum = terms.max_by_key(|term| SignedLimbs(term.0.map(|limb| limb ^ reversal)).key());
    }

    /// Returns the accepted lane whose term is the highest once `reversal` has flipped the bits of each limb.
    fn highest_lane<const LIMBS: usize>(&self, reversal: u64) -> Option<usize> {
        let memory = self.runner.memory;
        let term = &self.code.term;
        let limbs: [_; LIMBS] = std::array::from_fn(|index| memory.column(term[index.min(term.len() - 1)]));
        let mut best = None;
        memory.for_each_lane(self.code.accepted, None, self.lanes, |lane| {
            let key = SignedLimbs(limbs.map(|limb| limb.get(lane).cast_unsigned() ^ reversal)).key();
            if best.is_none_or(|(best, _)| key > best) {
                best = Some((key, lane));
            }
        });
        best.map(|(_, lane)| lane)
    }

    fn into_result(mut self) -> LaneResult {
        let sum = self.limb_sums.map(|sums| {
            let (signs, limbs) = sums[..self.code.term.len()].split_last().expect("a term has a sign");
            let negatives = Integer::from(signs / u128::from(u64::MAX));
            limbs.iter().rev().fold(-negatives, |high, limb| (high << 64) + limb)
        });
        self.result.contenders = self.contenders.into_points();
        self.result.totals.value = sum.or(self.extremum.map(SignedLimbs::to_integer));
        self.result
    }
}

#[expect(clippy::cast_possible_truncation, reason = "a frame has some thousands of lanes")]
fn lane_count(lanes: usize) -> u32 {
    lanes as u32
}
