//! Allocates the columns and masks of a frame, and collects its steps.
//!
//! A column or a mask is in use for as long as the compiler holds a handle to it. The last handle returns it to its frame.

use std::{cell::RefCell, collections::HashMap, rc::Rc};

use crate::{
    lanes::{
        candidates::CandidateMask,
        code::{
            Column, GROUP_LANES, LaneCall, LaneFrame, LaneKernel, LaneStep, Mask, MaskTest, MemoryLayout,
            NearbyStep, SievedStep, WordInterval,
        },
    },
    routine::Operation,
};

const SKIPPED_STEPS_MIN: usize = 5;

type FreeOffsets = Rc<RefCell<Vec<u32>>>;

struct HeldOffset {
    offset: u32,
    free: FreeOffsets,
}

impl Drop for HeldOffset {
    fn drop(&mut self) {
        self.free.borrow_mut().push(self.offset);
    }
}

/// A handle to a column.
#[derive(Clone)]
pub(super) struct HeldColumn {
    pub(super) column: Column,
    /// `None` for a constant.
    reservation: Option<Rc<HeldOffset>>,
}

impl HeldColumn {
    pub(super) fn is_constant(&self) -> bool {
        self.reservation.is_none()
    }

    fn is_unshared(&self) -> bool {
        self.reservation.as_ref().is_some_and(|reservation| Rc::strong_count(reservation) == 1)
    }
}

/// A handle to a mask or its complement.
#[derive(Clone)]
pub(super) struct HeldMask {
    pub(super) test: MaskTest,
    _reservation: Rc<HeldOffset>,
}

impl HeldMask {
    pub(super) fn inverted(mut self) -> Self {
        self.test.is_inverted = !self.test.is_inverted;
        self
    }

    /// Returns the mask, which must not stand for its complement.
    pub(super) fn mask(&self) -> Mask {
        assert!(!self.test.is_inverted, "only a condition is inverted");
        self.test.mask
    }
}

/// Hands out memory to all frames of a routine.
#[derive(Default)]
pub(super) struct MemoryPlanner {
    pub(super) layout: MemoryLayout,
    /// The number of operations that have been composed from steps on limbs.
    pub(super) composed: usize,
    constants: HashMap<i64, Column>,
}

impl MemoryPlanner {
    /// The offset saturates for a layout that is too large to be used.
    fn reserve(end: &mut usize, length: usize) -> u32 {
        let offset = u32::try_from(*end).unwrap_or(u32::MAX);
        *end = end.saturating_add(length);
        offset
    }
}

/// A branch whose steps are being emitted.
#[derive(Clone, Copy)]
pub(super) struct OpenBranch {
    outer: Mask,
    first_step: usize,
}

/// Appends steps to a frame.
pub(super) struct StepEmitter<'a> {
    pub(super) planner: &'a RefCell<MemoryPlanner>,
    pub(super) frame: LaneFrame,
    /// The lanes that reach the next step.
    pub(super) selected: Mask,
    /// The steps from this index on are straight-line code, so they may be fused.
    straight_from: usize,
    free_columns: FreeOffsets,
    free_masks: FreeOffsets,
}

impl<'a> StepEmitter<'a> {
    pub(super) fn new(planner: &'a RefCell<MemoryPlanner>, capacity: usize) -> Self {
        let mut emitter = Self {
            planner,
            frame: LaneFrame { capacity, ..LaneFrame::default() },
            selected: Mask::default(),
            straight_from: 0,
            free_columns: FreeOffsets::default(),
            free_masks: FreeOffsets::default(),
        };
        emitter.frame.active = emitter.lasting_mask();
        emitter.frame.deferred = emitter.lasting_mask();
        emitter.selected = emitter.frame.active;
        emitter
    }

    /// Returns a column that is never reused. It ends with a spare group, for the garbage that vector stores leave.
    pub(super) fn lasting_column(&self) -> Column {
        let words = &mut self.planner.borrow_mut().layout.words;
        Column { offset: MemoryPlanner::reserve(words, self.frame.capacity + GROUP_LANES), stride: 1 }
    }

    pub(super) fn lasting_mask(&self) -> Mask {
        let groups = &mut self.planner.borrow_mut().layout.mask_groups;
        Mask(MemoryPlanner::reserve(groups, self.frame.capacity / GROUP_LANES))
    }

    pub(super) fn column(&self) -> HeldColumn {
        let reused = self.free_columns.borrow_mut().pop();
        let offset = reused.unwrap_or_else(|| self.lasting_column().offset);
        let reservation = Rc::new(HeldOffset { offset, free: self.free_columns.clone() });
        HeldColumn { column: Column { offset, stride: 1 }, reservation: Some(reservation) }
    }

    pub(super) fn mask(&self) -> HeldMask {
        let reused = self.free_masks.borrow_mut().pop();
        let offset = reused.unwrap_or_else(|| self.lasting_mask().0);
        HeldMask {
            test: MaskTest { mask: Mask(offset), is_inverted: false },
            _reservation: Rc::new(HeldOffset { offset, free: self.free_masks.clone() }),
        }
    }

    pub(super) fn constant(&self, word: i64) -> HeldColumn {
        let MemoryPlanner { layout, constants, .. } = &mut *self.planner.borrow_mut();
        let column = *constants.entry(word).or_insert_with(|| {
            let column = Column { offset: MemoryPlanner::reserve(&mut layout.words, GROUP_LANES), stride: 0 };
            layout.constants.push((column, word));
            column
        });
        HeldColumn { column, reservation: None }
    }

    /// Appends a step for the selected lanes. A lane that the step flags is deferred. The caller sets the other fields.
    pub(super) fn push(&mut self, kernel: LaneKernel) -> &mut LaneStep {
        self.frame.steps.push_mut(LaneStep {
            kernel,
            target: Column::default(),
            left: Column::default(),
            right: Column::default(),
            mask: self.selected,
            flags: self.frame.deferred,
        })
    }

    pub(super) fn write(
        &mut self,
        kernel: LaneKernel,
        target: &HeldColumn,
        left: &HeldColumn,
        right: &HeldColumn,
    ) -> &mut LaneStep {
        let step = self.push(kernel);
        step.target = target.column;
        step.left = left.column;
        step.right = right.column;
        step
    }

    pub(super) fn binary(&mut self, kernel: LaneKernel, left: &HeldColumn, right: &HeldColumn) -> HeldColumn {
        let target = self.column();
        self.write(kernel, &target, left, right);
        target
    }

    pub(super) fn with_constant(&mut self, kernel: LaneKernel, left: &HeldColumn, right: i64) -> HeldColumn {
        let right = self.constant(right);
        self.binary(kernel, left, &right)
    }

    pub(super) fn unary(&mut self, kernel: LaneKernel, operand: &HeldColumn) -> HeldColumn {
        self.binary(kernel, operand, operand)
    }

    /// Returns `held` if no other handle refers to its column, and otherwise a copy.
    pub(super) fn unshared(&mut self, held: HeldColumn) -> HeldColumn {
        if held.is_unshared() { held } else { self.unary(LaneKernel::Copy, &held) }
    }

    /// Removes and returns the last step, so that the caller can fuse it with the next one. Returns `None` unless that
    /// step computes `operand`, this is the last use of `operand`, and `accepts` holds for the step.
    pub(super) fn fuse(
        &mut self,
        operand: &HeldColumn,
        accepts: impl FnOnce(&LaneStep) -> bool,
    ) -> Option<LaneStep> {
        if self.frame.steps.len() <= self.straight_from || !operand.is_unshared() {
            return None;
        }
        self.frame.steps.pop_if(|step| step.target == operand.column && accepts(step))
    }

    pub(super) fn select(
        &mut self,
        condition: &HeldMask,
        then: &HeldColumn,
        otherwise: &HeldColumn,
    ) -> HeldColumn {
        let target = self.column();
        let [left, right] = if condition.test.is_inverted { [otherwise, then] } else { [then, otherwise] };
        self.write(LaneKernel::Select, &target, left, right).mask = condition.test.mask;
        target
    }

    pub(super) fn compare(&mut self, kernel: LaneKernel, left: &HeldColumn, right: &HeldColumn) -> HeldMask {
        let result = self.mask();
        self.write(kernel, left, left, right).flags = result.mask();
        result
    }

    pub(super) fn intersect(&mut self, first: MaskTest, second: MaskTest) -> HeldMask {
        let result = self.mask();
        self.push(LaneKernel::Intersect(first, second)).flags = result.mask();
        result
    }

    pub(super) fn selection(&self) -> MaskTest {
        MaskTest { mask: self.selected, is_inverted: false }
    }

    pub(super) fn empty_mask(&mut self) -> HeldMask {
        self.intersect(self.selection(), MaskTest { mask: self.selected, is_inverted: true })
    }

    /// Defers the selected lanes in which `operand` is outside `interval`, unless the caller changes the step's flags.
    pub(super) fn flag_outside(&mut self, operand: &HeldColumn, interval: WordInterval) -> &mut LaneStep {
        self.write(LaneKernel::FlagOutside(interval), operand, operand, operand)
    }

    /// Selects the lanes of `mask` for the next steps.
    pub(super) fn enter_branch(&mut self, mask: Mask) -> OpenBranch {
        let outer = std::mem::replace(&mut self.selected, mask);
        self.push(LaneKernel::SkipIfEmpty(0));
        self.straight_from = self.frame.steps.len();
        OpenBranch { outer, first_step: self.frame.steps.len() }
    }

    /// Ends a branch. A branch that selects no lane is skipped, unless it is too short to be worth the test.
    pub(super) fn leave_branch(&mut self, branch: OpenBranch) {
        self.selected = branch.outer;
        let steps = &self.frame.steps[branch.first_step..];
        let is_costly = |step: &LaneStep| matches!(step.kernel, LaneKernel::Call(_) | LaneKernel::Gcd { .. });
        if steps.len() < SKIPPED_STEPS_MIN && !steps.iter().any(is_costly) {
            self.frame.steps.remove(branch.first_step - 1);
        } else {
            let count = u32::try_from(steps.len()).expect("a routine is short");
            self.frame.steps[branch.first_step - 1].kernel = LaneKernel::SkipIfEmpty(count);
        }
        self.straight_from = self.frame.steps.len();
    }

    /// Turns the last scalar step into one that first asks a sieve. `call` is the index of the sieved call.
    pub(super) fn sieve_last_call(&mut self, call: usize) {
        let Some(LaneCall::Scalar(scalar)) = self.frame.calls.pop() else {
            unreachable!("a sieved function has no vector form")
        };
        let unsieved = self.lasting_mask();
        self.frame.calls.push(LaneCall::Sieved(SievedStep { call, unsieved, scalar }));
    }

    /// Turns the last scalar step into one that first asks a table or a window. `call` is the index of the nearby call.
    pub(super) fn look_up_last_call(&mut self, call: usize, operation: Operation, has_word_argument: bool) {
        let Some(LaneCall::Scalar(scalar)) = self.frame.calls.pop() else {
            unreachable!("a function of primes has no vector form")
        };
        let candidates = match operation {
            Operation::NextCandidate { factor } => Some(CandidateMask::new(factor)),
            _ => None,
        };
        let unanswered = self.lasting_mask();
        let step = NearbyStep { call, has_word_argument, candidates, unanswered, scalar };
        self.frame.calls.push(LaneCall::Nearby(step));
    }

    pub(super) fn call(&mut self, call: LaneCall) -> &mut LaneStep {
        let index = u32::try_from(self.frame.calls.len()).expect("a routine is short");
        self.frame.calls.push(call);
        self.push(LaneKernel::Call(index))
    }
}
