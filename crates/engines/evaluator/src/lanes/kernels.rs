//! Runs the vector steps of a frame. This is the code that is compiled once for each instruction set.
//!
//! # Division
//!
//! No instruction set divides vectors of integers. The quotient is estimated in doubles, with at most four roundings of
//! 2^-53 each. For a quotient of up to [`QUOTIENT_BITS_MAX`] bits that is an error of about 1/4, and rounding to an
//! integer q adds 1/2. So `x - q * d` lies strictly between -d and d. It fits a word, wrapping arithmetic finds it
//! exactly, and one correction makes it the remainder. The result does not depend on how the estimate was rounded.
#![expect(
    clippy::inline_always,
    reason = "a kernel gets vector instructions only inside a function that enables them"
)]

use std::cell::Cell;

use super::{
    code::{
        Column, DivisionPart, FLOAT_BITS_MAX, GROUP_LANES, LaneKernel, LaneStep, Mask, MaskTest,
        QUOTIENT_BITS_MAX, WordInterval,
    },
    memory::{self, CheckedColumn, LaneMemory, lane_sum},
    vector::WordVector,
};
use crate::routine::{FOLD_FACTORS, STATE_FACTOR, STATE_SHIFT};

/// A position in the steps of a frame.
#[derive(Debug, Clone, Copy)]
pub(super) struct StepCursor {
    /// The index of the next step.
    pub(super) next: usize,
    /// The number of lanes in use.
    pub(super) lanes: usize,
    /// The number of lanes that have begun the current turn of a loop.
    pub(super) looping: usize,
    /// The steps are repeated only while more lanes than this are looping.
    pub(super) looping_min: usize,
    /// The number of times that the steps may still be repeated.
    pub(super) repeats: u32,
}

/// Runs steps until they end, or until one is a call. Returns the index and the mask of that call.
#[inline(always)]
pub(super) fn run<V: WordVector>(
    memory: LaneMemory<'_>,
    steps: &[LaneStep],
    cursor: &mut StepCursor,
) -> Option<(u32, Mask)> {
    let lanes = cursor.lanes;
    let groups = group_count(lanes);
    let mut next = cursor.next;
    // If LLVM knows this mask, it replaces products of halves with products of words, which cost three times as much.
    let low_half = V::all(std::hint::black_box(0xffff_ffff));
    loop {
        let Some(step) = steps.get(next) else {
            if cursor.repeats == 0 || cursor.looping <= cursor.looping_min {
                return None;
            }
            cursor.repeats -= 1;
            next = 0;
            continue;
        };
        next += 1;
        let sweep = StepSweep {
            target: memory.checked(step.target, groups),
            left: memory.checked(step.left, groups),
            right: memory.checked(step.right, groups),
            mask: memory.groups(step.mask, groups.into()),
            flags: memory.groups(step.flags, groups.into()),
        };
        match step.kernel {
            LaneKernel::Copy => sweep.unary(
                #[inline(always)]
                |value: V| value,
            ),
            LaneKernel::Select => sweep.masked(
                #[inline(always)]
                |left: V, right, bits| V::select(bits, left, right),
            ),
            LaneKernel::Add => sweep.binary(
                #[inline(always)]
                |left: V, right| left.plus(right),
            ),
            LaneKernel::Subtract => sweep.binary(
                #[inline(always)]
                |left: V, right| left.minus(right),
            ),
            LaneKernel::Multiply => sweep.binary(
                #[inline(always)]
                |left: V, right| left.times(right),
            ),
            LaneKernel::MultiplyHalves => sweep.binary(
                #[inline(always)]
                |left: V, right| left.times_halves(right),
            ),
            LaneKernel::MultiplyHigh => sweep.binary(
                #[inline(always)]
                |left: V, right| high_product(left, right, low_half),
            ),
            LaneKernel::Carry => sweep.binary(
                #[inline(always)]
                |left: V, right| {
                    let complement = left.plus(right).xor(V::all(-1));
                    left.and(right).or(left.or(right).and(complement)).shift_right(63)
                },
            ),
            LaneKernel::AddMasked => sweep.masked(
                #[inline(always)]
                |left: V, right, bits| V::select(bits, left.plus(right), left),
            ),
            LaneKernel::And => sweep.binary(
                #[inline(always)]
                |left: V, right| left.and(right),
            ),
            LaneKernel::Or => sweep.binary(
                #[inline(always)]
                |left: V, right| left.or(right),
            ),
            LaneKernel::Xor => sweep.binary(
                #[inline(always)]
                |left: V, right| left.xor(right),
            ),
            LaneKernel::ShiftRight(count) => sweep.unary(
                #[inline(always)]
                |value: V| value.shift_right_signed(count),
            ),
            LaneKernel::ShiftExactly(count) => {
                let lost = V::all(!(-1 << count));
                sweep.flagging(
                    Some(sweep.target),
                    [sweep.left],
                    #[inline(always)]
                    |[value]: [V; 1], _| {
                        (value.shift_right_signed(count), value.and(lost).greater_bits(V::all(0)))
                    },
                );
            }
            LaneKernel::CheckedAdd => sweep.checked(
                #[inline(always)]
                |left: V, right| {
                    let sum = left.plus(right);
                    (sum, sum.xor(left).and(sum.xor(right)).sign_bits())
                },
            ),
            LaneKernel::CheckedSubtract => sweep.checked(
                #[inline(always)]
                |left: V, right| {
                    let difference = left.minus(right);
                    (difference, left.xor(right).and(left.xor(difference)).sign_bits())
                },
            ),
            LaneKernel::Affine { factor, addend, domain } => {
                sweep.flagging(
                    Some(sweep.target),
                    [sweep.left],
                    #[inline(always)]
                    |[value]: [V; 1], _| {
                        (value.times(V::all(factor)).plus(V::all(addend)), outside_bits(value, domain))
                    },
                );
            }
            LaneKernel::FlagOutside(interval) => {
                sweep.flagging(
                    None,
                    [sweep.left],
                    #[inline(always)]
                    |[value]: [V; 1], _| (value, outside_bits(value, interval)),
                );
            }
            LaneKernel::DivideHalves { multiplier, shift, part } => sweep.binary(
                #[inline(always)]
                |left: V, right| {
                    let quotient = left.times_halves(V::all(multiplier.into())).shift_right(shift);
                    if part == DivisionPart::Quotient {
                        quotient
                    } else {
                        left.minus(quotient.times_halves(right))
                    }
                },
            ),
            LaneKernel::DivideByConstant { reciprocal, part } => sweep.binary(
                #[inline(always)]
                |left: V, right| {
                    correct_division(left, right, left.to_float().float_times(V::float_all(reciprocal)), part)
                },
            ),
            LaneKernel::Divide(part) => sweep.checked(
                #[inline(always)]
                |left: V, right| {
                    let estimate = left.to_float().float_over(right.to_float());
                    // The magnitudes of doubles are ordered as their words are.
                    let is_large =
                        estimate.float_magnitude().greater_bits(V::all(1 << QUOTIENT_BITS_MAX).to_float());
                    (correct_division(left, right, estimate, part), is_large | V::all(1).greater_bits(right))
                },
            ),
            LaneKernel::SquareRoot => sweep.unary(
                #[inline(always)]
                |value: V| {
                    let nearest = value.to_float().float_root().float_to_word();
                    nearest.minus(value.minus(nearest.times_halves(nearest)).shift_right(63))
                },
            ),
            LaneKernel::Gcd { scratch } => sweep.gcd::<V>(memory.checked(scratch, groups)),
            LaneKernel::Fold => sweep.binary(
                #[inline(always)]
                |low: V, high| {
                    let [_, second, third, fourth] = FOLD_FACTORS.map(i64::from);
                    low.plus(low.shift_right(32).times_halves(V::all(second)))
                        .plus(high.times_halves(V::all(third)))
                        .plus(high.shift_right(32).times_halves(V::all(fourth)))
                },
            ),
            LaneKernel::Absorb { is_masked: false } => sweep.binary(
                #[inline(always)]
                |state: V, folded| absorb(state, folded, low_half),
            ),
            LaneKernel::Absorb { is_masked: true } => {
                sweep.masked(
                    #[inline(always)]
                    |state: V, folded, bits| V::select(bits, absorb(state, folded, low_half), state),
                );
            }
            LaneKernel::Equal => sweep.compare(
                #[inline(always)]
                |left: V, right| left.equal_bits(right),
            ),
            LaneKernel::Disjoint => sweep.compare(
                #[inline(always)]
                |left: V, right| left.and(right).equal_bits(V::all(0)),
            ),
            LaneKernel::Greater => sweep.compare(
                #[inline(always)]
                |left: V, right| left.greater_bits(right),
            ),
            LaneKernel::Intersect(first, second) => memory.intersect(step.flags, first, second, lanes),
            LaneKernel::SkipIfEmpty(count) => {
                if memory.mask_words(step.mask, lanes).all(|word| word.get() == 0) {
                    next += count as usize;
                }
            }
            LaneKernel::Turn { condition, units, units_max } => {
                let active = MaskTest { mask: step.mask, is_inverted: false };
                memory.intersect(step.mask, active, condition, lanes);
                memory.intersect(step.mask, active, MaskTest { mask: step.flags, is_inverted: true }, lanes);
                sweep.charge::<V>(units, units_max);
                cursor.looping = memory.count(step.mask, lanes);
                if cursor.looping == 0 {
                    return None;
                }
            }
            LaneKernel::Call(index) => {
                cursor.next = next;
                return Some((index, step.mask));
            }
        }
    }
}

/// Returns the unsigned sum of the words of `column` in the lanes of `mask`.
#[inline(always)]
pub(super) fn sum<V: WordVector>(memory: LaneMemory<'_>, column: Column, mask: Mask, lanes: usize) -> u128 {
    let mut wrapped = V::all(0);
    let mut high = V::all(0);
    let groups = group_count(lanes);
    memory::sweep(
        None,
        [memory.checked(column, groups)],
        Some(memory.groups(mask, groups.into())),
        #[inline(always)]
        |[value]: [V; 1], bits| {
            let value = V::select(bits, value, V::all(0));
            wrapped = wrapped.plus(value);
            high = high.plus(value.shift_right(32));
            (value, 0)
        },
        |_, _, _| {},
    );
    let high = lane_sum(high).cast_unsigned();
    let low = lane_sum(wrapped).cast_unsigned().wrapping_sub(high << 32);
    (u128::from(high) << 32) + u128::from(low)
}

#[inline(always)]
fn group_count(lanes: usize) -> u16 {
    u16::try_from(lanes.div_ceil(GROUP_LANES)).expect("a frame has some thousands of lanes")
}

#[inline(always)]
fn outside_bits<V: WordVector>(value: V, interval: WordInterval) -> u32 {
    // The subtraction moves the interval's start to `i64::MIN`, so one comparison tests both ends.
    let shift = interval.min.wrapping_sub(i64::MIN);
    value.minus(V::all(shift)).greater_bits(V::all(interval.max.wrapping_sub(shift)))
}

#[inline(always)]
fn correct_division<V: WordVector>(dividend: V, divisor: V, estimate: V, part: DivisionPart) -> V {
    let quotient = estimate.float_to_word();
    let remainder = dividend.minus(quotient.times(divisor));
    match part {
        DivisionPart::Quotient => quotient.minus(remainder.shift_right(63)),
        DivisionPart::Remainder => remainder.if_negative(remainder.plus(divisor), remainder),
    }
}

#[inline(always)]
fn high_product<V: WordVector>(left: V, right: V, low_half: V) -> V {
    let left_high = left.shift_right(32);
    let right_high = right.shift_right(32);
    let first = left_high.times_halves(right).plus(left.times_halves(right).shift_right(32));
    let second = left.times_halves(right_high).plus(first.and(low_half));
    left_high.times_halves(right_high).plus(first.shift_right(32)).plus(second.shift_right(32))
}

/// The vector form of [`crate::routine::FoldedChecksum::absorb_folded`]. It ignores the high halves of its operands.
#[inline(always)]
fn absorb<V: WordVector>(state: V, folded: V, low_half: V) -> V {
    let product = state.xor(folded).times_halves(V::all(STATE_FACTOR.into())).and(low_half);
    product.xor(product.shift_right(STATE_SHIFT))
}

/// Applies a function of vectors to the columns of a step.
#[derive(Clone, Copy)]
struct StepSweep<'a> {
    target: CheckedColumn<'a>,
    left: CheckedColumn<'a>,
    right: CheckedColumn<'a>,
    mask: &'a [Cell<u16>],
    flags: &'a [Cell<u16>],
}

impl<'a> StepSweep<'a> {
    #[inline(always)]
    fn map<V: WordVector, const SOURCES: usize>(
        self,
        sources: [CheckedColumn<'a>; SOURCES],
        mask: Option<&[Cell<u16>]>,
        function: impl Fn([V; SOURCES], u32) -> V,
    ) {
        memory::sweep(
            Some(self.target),
            sources,
            mask,
            #[inline(always)]
            |values, bits| (function(values, bits), 0),
            |_, _, _| {},
        );
    }

    #[inline(always)]
    fn unary<V: WordVector>(self, function: impl Fn(V) -> V) {
        self.map(
            [self.left],
            None,
            #[inline(always)]
            |[value], _| function(value),
        );
    }

    #[inline(always)]
    fn binary<V: WordVector>(self, function: impl Fn(V, V) -> V) {
        self.map(
            [self.left, self.right],
            None,
            #[inline(always)]
            |[left, right], _| function(left, right),
        );
    }

    #[inline(always)]
    fn masked<V: WordVector>(self, function: impl Fn(V, V, u32) -> V) {
        self.map(
            [self.left, self.right],
            Some(self.mask),
            #[inline(always)]
            |[left, right], bits| function(left, right, bits),
        );
    }

    /// `function` also returns the lanes to flag.
    #[inline(always)]
    fn flagging<V: WordVector, const SOURCES: usize>(
        self,
        target: Option<CheckedColumn<'a>>,
        sources: [CheckedColumn<'a>; SOURCES],
        function: impl Fn([V; SOURCES], u32) -> (V, u32),
    ) {
        memory::sweep(target, sources, Some(self.mask), function, |group, bits, selected| {
            if bits & selected != 0 {
                std::hint::cold_path();
                self.flags[group].set(self.flags[group].get() | bits & selected);
            }
        });
    }

    #[inline(always)]
    fn checked<V: WordVector>(self, function: impl Fn(V, V) -> (V, u32)) {
        self.flagging(
            Some(self.target),
            [self.left, self.right],
            #[inline(always)]
            |[left, right], _| function(left, right),
        );
    }

    #[inline(always)]
    fn compare<V: WordVector>(self, function: impl Fn(V, V) -> u32) {
        memory::sweep(
            None,
            [self.left, self.right],
            None,
            #[inline(always)]
            |[left, right], _| (left, function(left, right)),
            |group, bits, _| self.flags[group].set(bits),
        );
    }

    /// Adds the cost of a turn, and flags the lanes that exceed their budget.
    #[inline(always)]
    fn charge<V: WordVector>(self, units: i64, units_max: i64) {
        self.flagging(
            Some(self.target),
            [self.target],
            #[inline(always)]
            |[spent]: [V; 1], bits| {
                let spent = V::select(bits, spent.plus(V::all(units)), spent);
                (spent, spent.greater_bits(V::all(units_max)))
            },
        );
    }

    /// Runs Euclid's algorithm on doubles, with the nearest quotients. All products and differences are exact, and a
    /// remainder has at most 5/8 of the magnitude of its divisor.
    #[inline(always)]
    fn gcd<V: WordVector>(self, scratch: CheckedColumn<'a>) {
        let exact = WordInterval { min: -(1 << FLOAT_BITS_MAX), max: 1 << FLOAT_BITS_MAX };
        for (target, source) in [(self.target, self.left), (scratch, self.right)] {
            self.flagging(
                Some(target),
                [source],
                #[inline(always)]
                |[value]: [V; 1], bits| {
                    let outside = outside_bits(value, exact);
                    (V::select(bits & !outside, value, V::all(0)).to_float(), outside)
                },
            );
        }
        let mut pair = [self.target, scratch];
        loop {
            let mut unfinished = 0;
            memory::sweep(
                Some(pair[0]),
                pair,
                None,
                #[inline(always)]
                |[dividend, divisor]: [V; 2], _| {
                    let quotient = dividend.float_over(divisor).float_round();
                    let remainder = dividend.float_minus(quotient.float_times(divisor));
                    let has_divisor = divisor.float_magnitude().greater_bits(V::all(0));
                    let has_remainder = remainder.float_magnitude().greater_bits(V::all(0));
                    (V::select(has_divisor, remainder, dividend), has_divisor & has_remainder)
                },
                |_, bits, _| unfinished |= bits,
            );
            if unfinished == 0 {
                break;
            }
            pair.reverse();
        }
        self.map(
            pair,
            None,
            #[inline(always)]
            |[first, second]: [V; 2], _| first.float_plus(second).float_magnitude().float_to_word(),
        );
    }
}
