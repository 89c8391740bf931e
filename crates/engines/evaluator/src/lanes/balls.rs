//! Runs the operations on [balls](crate::ball). This code is compiled once for each instruction set.
#![expect(
    clippy::inline_always,
    reason = "a loop gets vector instructions only inside a function that enables them"
)]

use std::cell::Cell;

use super::{
    code::{BallStep, GROUP_LANES},
    scalar::ScalarLanes,
};
use crate::{
    ball::{Ball, Decision},
    routine::BallOperation,
};

/// The number of lanes that one loop computes. The loop is skipped if none of them is selected.
const STRETCH_LANES: usize = 8 * GROUP_LANES;

/// The limbs of a result.
struct LaneOutput {
    limbs: [i64; 2],
    is_settled: bool,
}

impl From<Ball> for LaneOutput {
    #[inline(always)]
    fn from(ball: Ball) -> Self {
        let limbs = [ball.middle.to_bits().cast_signed(), ball.radius.to_bits().cast_signed()];
        Self { limbs, is_settled: ball.is_valid() }
    }
}

impl From<Decision> for LaneOutput {
    #[inline(always)]
    fn from(decision: Decision) -> Self {
        Self { limbs: [decision.value, 0], is_settled: decision.is_settled }
    }
}

/// Defers the selected lanes without a result.
#[inline(always)]
pub(super) fn run(step: &BallStep, selected: ScalarLanes<'_>) {
    use BallOperation as B;
    macro_rules! of_limbs {
        (|$limbs:ident| $result:expr) => {
            sweep(
                step,
                selected,
                #[inline(always)]
                |$limbs| $result.into(),
            )
        };
    }
    macro_rules! unary {
        ($method:ident) => {
            of_limbs!(|limbs| Ball::from_limbs(limbs[0], limbs[1]).$method())
        };
    }
    macro_rules! binary {
        ($method:ident) => {
            of_limbs!(
                |limbs| Ball::from_limbs(limbs[0], limbs[1]).$method(Ball::from_limbs(limbs[2], limbs[3]))
            )
        };
    }
    match step.operation {
        B::OfWord => of_limbs!(|limbs| Ball::of_word(limbs[0])),
        B::OfWideInteger => of_limbs!(|limbs| Ball::of_wide_integer(limbs)),

        B::Negate => unary!(negated),
        B::Abs => unary!(abs),
        B::Add => binary!(plus),
        B::Subtract => binary!(minus),
        B::Multiply => binary!(times),
        B::Divide => binary!(over),
        B::Min => binary!(min),
        B::Max => binary!(max),
        B::Sqrt => unary!(sqrt),
        B::Exp => unary!(exp),
        B::Ln => unary!(ln),
        B::Sin => unary!(sin),
        B::Cos => unary!(cos),
        B::Atan => unary!(atan),
        B::Li => unary!(li),
        B::Root => {
            binary!(root);
            sharpen(step, selected, Ball::as_root);
        }
        B::Logarithm => {
            binary!(logarithm);
            sharpen(step, selected, Ball::as_logarithm);
        }
        B::Order => binary!(order),
        B::Floor => unary!(floor),
        B::Integer => unary!(integer),
        B::SizeWord => binary!(size_word),
    }
}

#[inline(always)]
fn sweep(step: &BallStep, selected: ScalarLanes<'_>, function: impl Fn([i64; 4]) -> LaneOutput) {
    let ScalarLanes { memory, mask, deferred, lanes } = selected;
    let groups = memory.groups(mask, lanes.div_ceil(GROUP_LANES));
    let mut constants = [const { None }; 4];
    for (constant, limb) in constants.iter_mut().zip(step.operands).filter(|(_, limb)| limb.stride == 0) {
        *constant = Some(Cell::new([memory.column(limb).get(0); STRETCH_LANES]));
    }
    let mut failures = [0_i64; STRETCH_LANES];
    for (index, groups) in groups.chunks(STRETCH_LANES / GROUP_LANES).enumerate() {
        if groups.iter().all(|group| group.get() == 0) {
            continue;
        }
        let first = index * STRETCH_LANES;
        let count = groups.len() * GROUP_LANES;
        let words = |column| &memory.words(column, first + count)[first..];
        let operand = |limb: usize| match &constants[limb] {
            Some(constant) => &constant.as_array_of_cells()[..],
            None => words(step.operands[limb]),
        };
        let operands =
            [&operand(0)[..count], &operand(1)[..count], &operand(2)[..count], &operand(3)[..count]];
        let targets = [&words(step.target[0])[..count], &words(step.target[1])[..count]];
        let failures = &mut failures[..count];
        let mut any_failure = 0;
        for lane in 0..count {
            let limb = |index: usize| operands[index][lane].get();
            let output = function([limb(0), limb(1), limb(2), limb(3)]);
            targets[0][lane].set(output.limbs[0]);
            targets[1][lane].set(output.limbs[1]);
            failures[lane] = i64::from(!output.is_settled);
            any_failure |= failures[lane];
        }
        if any_failure != 0 {
            let deferred = &memory.groups(deferred, lanes.div_ceil(GROUP_LANES))[first / GROUP_LANES..];
            flag(failures, groups, deferred);
        }
    }
}

#[inline(never)]
fn flag(failures: &[i64], selected: &[Cell<u16>], deferred: &[Cell<u16>]) {
    for ((failures, selected), deferred) in
        failures.as_chunks::<GROUP_LANES>().0.iter().zip(selected).zip(deferred)
    {
        let bits = failures.iter().rev().fold(0, |bits, failure| bits << 1 | u16::from(*failure != 0));
        deferred.set(deferred.get() | bits & selected.get());
    }
}

/// Replaces each result whose floor is undecided by `function(result, left, right)`, lane by lane.
fn sharpen(step: &BallStep, selected: ScalarLanes<'_>, function: impl Fn(Ball, Ball, Ball) -> Ball) {
    let operands = step.operands.map(|limb| selected.memory.column(limb));
    let [middles, radii] = step.target.map(|limb| selected.memory.words(limb, selected.lanes));
    selected.for_each(|lane| {
        let result = Ball::from_limbs(middles[lane].get(), radii[lane].get());
        if !result.floor().is_settled {
            let operand =
                |first: usize| Ball::from_limbs(operands[first].get(lane), operands[first + 1].get(lane));
            let [middle, radius] = LaneOutput::from(function(result, operand(0), operand(2))).limbs;
            middles[lane].set(middle);
            radii[lane].set(radius);
        }
    });
}
