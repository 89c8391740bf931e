//! Runs the steps of a frame, and moves points into and out of its loops.
//!
//! The points of a loop leave it at different turns. Once half of its lanes are idle, the loop returns their results to
//! its parent, moves the remaining points to the front, and fills the free lanes with points that have not entered yet.
//!
//! A point that exhausts its budget most likely ends the scan with a refusal. After several such points the runner defers
//! all later ones, which would otherwise delay the refusal by a budget each. This relies on the lanes keeping the order
//! of their points.

use arithmetic::control::{Cancelled, Control};

use super::{
    code::{Column, GROUP_LANES, LaneCall, LaneFrame, LaneLoop, Mask, MaskTest, ScalarOperation},
    history::MixedStates,
    instruction_set::InstructionSet,
    kernels::StepCursor,
    memory::LaneMemory,
    ranks::BlockRanks,
    scalar::{PackedLanes, ScalarLanes},
    sieving::BlockSieves,
    tables::HeldPages,
};

/// A loop looks for a cancellation after this many turns.
const REPEATS_MAX: u32 = 256;
/// Later points are deferred once this many have exhausted their budgets.
const EXHAUSTED_POINTS_MAX: usize = 16;

pub(super) struct FrameRunner<'a> {
    pub(super) memory: LaneMemory<'a>,
    pub(super) instructions: InstructionSet,
    pub(super) control: &'a Control,
    pub(super) mixed: MixedStates,
    pub(super) sieves: BlockSieves<'a>,
    pub(super) ranks: BlockRanks<'a>,
    pages: HeldPages<'a>,
    packed: PackedLanes,
    exhausted_points: usize,
}

impl<'a> FrameRunner<'a> {
    pub(super) fn new(
        memory: LaneMemory<'a>,
        instructions: InstructionSet,
        sieves: BlockSieves<'a>,
        ranks: BlockRanks<'a>,
        pages: HeldPages<'a>,
        control: &'a Control,
    ) -> Self {
        Self {
            memory,
            instructions,
            control,
            mixed: MixedStates::default(),
            sieves,
            ranks,
            pages,
            packed: PackedLanes::default(),
            exhausted_points: 0,
        }
    }

    /// Returns whether all further points are deferred.
    pub(super) fn has_given_up(&self) -> bool {
        self.exhausted_points >= EXHAUSTED_POINTS_MAX
    }

    /// Runs the steps once, for the first `lanes` lanes.
    pub(super) fn run_once(&mut self, frame: &LaneFrame, lanes: usize) -> Result<(), Cancelled> {
        self.run(frame, StepCursor { next: 0, lanes, looping: 0, looping_min: 0, repeats: 0 })
    }

    fn run(&mut self, frame: &LaneFrame, mut cursor: StepCursor) -> Result<(), Cancelled> {
        let memory = self.memory;
        memory.select_first(frame.active, cursor.lanes, cursor.lanes);
        memory.select_first(frame.deferred, 0, cursor.lanes);
        loop {
            self.control.check()?;
            let Some((call, mask)) = self.instructions.run(memory, &frame.steps, &mut cursor) else {
                return Ok(());
            };
            let selected = ScalarLanes { memory, mask, deferred: frame.deferred, lanes: cursor.lanes };
            match &frame.calls[call as usize] {
                LaneCall::Scalar(step) if self.ranks.answer(step, selected) => {}
                LaneCall::Scalar(step) => match step.operation {
                    ScalarOperation::Recall { read, part } => {
                        self.pages.recall(read.into(), part, step, selected)?;
                    }
                    _ => selected.run(step, &mut self.packed),
                },
                LaneCall::Sieved(step) => {
                    let mask = self.sieves.answer(step, selected);
                    ScalarLanes { mask, ..selected }.run(&step.scalar, &mut self.packed);
                }
                LaneCall::Nearby(step) => {
                    if let Some(mask) = self.sieves.answer_nearby(step, selected) {
                        ScalarLanes { mask, ..selected }.run(&step.scalar, &mut self.packed);
                    }
                }
                LaneCall::Ball(step) => self.instructions.run_balls(step, selected),
                LaneCall::Mix(limbs) => self.mixed.absorb(*limbs, selected),
                LaneCall::Loop(inner) => self.run_loop(inner, selected)?,
            }
        }
    }

    fn run_loop(&mut self, inner: &LaneLoop, parent: ScalarLanes<'_>) -> Result<(), Cancelled> {
        let memory = self.memory;
        let frame = &inner.frame;
        memory.subtract(inner.entering, parent.mask, parent.deferred, parent.lanes);
        let entering = memory.groups(inner.entering, parent.lanes.div_ceil(GROUP_LANES));
        let mut entered = 0;
        let mut lanes = 0;
        loop {
            while entered < entering.len() && lanes + GROUP_LANES <= frame.capacity {
                let groups = entered..entering.len().min(entered + (frame.capacity - lanes) / GROUP_LANES);
                entered = groups.end;
                let first = lanes;
                for column in &inner.inputs {
                    lanes = self.instructions.compress(
                        memory,
                        column.inner,
                        first,
                        column.outer,
                        inner.entering,
                        groups.clone(),
                    );
                }
            }
            if lanes == 0 {
                return Ok(());
            }
            let looping_min = if lanes > GROUP_LANES { lanes / 2 } else { 0 };
            self.run(frame, StepCursor { next: 0, lanes, looping: 0, looping_min, repeats: REPEATS_MAX })?;
            if let Some(last) = self.defer(inner, lanes, parent) {
                lanes = last + 1;
                entered = entering.len();
            }
            self.retire(inner, lanes, parent);
            let groups = 0..lanes.div_ceil(GROUP_LANES);
            for column in &inner.inputs {
                lanes = self.instructions.compress(
                    memory,
                    column.inner,
                    0,
                    column.inner,
                    frame.active,
                    groups.clone(),
                );
            }
        }
    }

    /// Marks the loop's deferred points in the parent. Returns the last lane to keep if all later points are deferred too.
    fn defer(&mut self, inner: &LaneLoop, lanes: usize, parent: ScalarLanes<'_>) -> Option<usize> {
        let memory = self.memory;
        let origins = memory.words(inner.origin, lanes);
        let units = memory.words(inner.units, lanes);
        let mut last = None;
        memory.for_each_lane(inner.frame.deferred, None, lanes, |lane| {
            memory.insert(parent.deferred, lane_of(origins[lane].get()));
            if units[lane].get() > inner.units_max {
                self.exhausted_points += 1;
                last = last.or(self.has_given_up().then_some(lane));
            }
        });
        for later in lane_of(origins[last?].get())..parent.lanes {
            memory.insert(parent.deferred, later);
        }
        last
    }

    /// Copies the outputs of finished and deferred points to the parent. The other points stay active.
    fn retire(&self, inner: &LaneLoop, lanes: usize, parent: ScalarLanes<'_>) {
        let memory = self.memory;
        let frame = &inner.frame;
        memory.select_first(inner.leaving, lanes, lanes);
        let [active, occupied] =
            [frame.active, inner.leaving].map(|mask| MaskTest { mask, is_inverted: false });
        memory.intersect(frame.active, active, occupied, lanes);
        memory.subtract(frame.active, frame.active, frame.deferred, lanes);
        memory.subtract(inner.leaving, inner.leaving, frame.active, lanes);
        let leave = |target: Column, source: Column| {
            let groups = 0..lanes.div_ceil(GROUP_LANES);
            memory.words(target, self.instructions.compress(memory, target, 0, source, inner.leaving, groups))
        };
        let origins = leave(inner.leaving_origins, inner.origin);
        for column in &inner.outputs {
            let targets = memory.words(column.outer, parent.lanes);
            for (origin, value) in origins.iter().zip(leave(inner.leaving_values, column.inner)) {
                targets[lane_of(origin.get())].set(value.get());
            }
        }
    }

    pub(super) fn count(&self, mask: Mask, lanes: usize) -> usize {
        self.instructions.count(self.memory, mask, lanes)
    }
}

fn lane_of(origin: i64) -> usize {
    usize::try_from(origin).expect("an origin is the index of a lane")
}
