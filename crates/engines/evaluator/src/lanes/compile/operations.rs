//! Picks the steps for an operation by the bounds of its operands and its result.
//!
//! An operation on single words runs on vectors. Where a kernel covers only some words, it flags the other lanes, and a
//! scalar step computes those again.

use std::num::NonZeroU64;

use expression::{BinaryOperator, Comparison, Function};
use rug::{Integer, ops::DivRounding};

use super::emitter::{HeldColumn, HeldMask, StepEmitter};
use crate::{
    lanes::{
        code::{
            BallStep, DivisionPart, FLOAT_BITS_MAX, LaneCall, LaneKernel, LaneStep, Mask, QUOTIENT_BITS_MAX,
            ScalarOperation, ScalarStep, WordInterval,
        },
        divisor::WordDivisor,
        wide::{LIMBS_MAX, SignedLimbs},
    },
    routine::{BallOperation, IntegerBounds, Operation, RegisterWidth},
};

const ZERO: WordInterval = WordInterval { min: 0, max: 0 };
const HALF_WORDS: WordInterval = WordInterval { min: 0, max: 0xffff_ffff };
/// The product of two of these fits a word.
const SAFE_FACTORS: WordInterval = WordInterval { min: -i64::MAX.isqrt(), max: i64::MAX.isqrt() };
const FLOAT_RADICANDS: WordInterval = WordInterval { min: 0, max: (1 << FLOAT_BITS_MAX) - 1 };
/// After a left shift by this many bits, a divisor is so large that doubles can estimate the quotient of any word.
const DIVISOR_SHIFT: u32 = 64 - QUOTIENT_BITS_MAX;

/// At most this many operations on several limbs get vector steps. The rest run lane by lane, to keep the code small.
const COMPOSED_MAX: usize = 1000;

/// A number in each lane.
#[derive(Clone)]
pub(super) struct LaneNumber {
    /// At most as many limbs as the bounds need. The last limb has the sign.
    pub(super) limbs: Vec<HeldColumn>,
    pub(super) bounds: IntegerBounds,
}

impl LaneNumber {
    fn word(&self) -> &HeldColumn {
        &self.limbs[0]
    }

    fn is_word(&self) -> bool {
        self.limbs.len() == 1
    }

    fn is_within(&self, interval: WordInterval) -> bool {
        self.bounds.min >= interval.min && self.bounds.max <= interval.max
    }

    fn constant(&self) -> Option<&Integer> {
        (self.bounds.min == self.bounds.max).then_some(&self.bounds.min)
    }

    fn constant_word(&self) -> Option<i64> {
        self.constant()?.to_i64()
    }
}

#[derive(Clone)]
pub(super) enum LaneValue {
    Number(LaneNumber),
    Boolean(HeldMask),
}

/// The bounds of an operation's target, and whether the result may exceed its width.
#[derive(Clone, Copy)]
pub(super) struct ResultShape<'a> {
    pub(super) bounds: &'a IntegerBounds,
    pub(super) may_overflow: bool,
}

pub(super) fn limb_count(bounds: &IntegerBounds) -> usize {
    bounds.width().bits().div_ceil(64) as usize
}

/// Returns the number of low limbs that may be nonzero.
fn nonzero_limbs(bounds: &IntegerBounds) -> usize {
    if bounds.min < 0 { usize::MAX } else { bounds.bits().div_ceil(64) as usize }
}

impl StepEmitter<'_> {
    pub(super) fn constant_number(&self, value: &Integer) -> LaneNumber {
        let bounds = IntegerBounds::exactly(value.clone());
        let limbs = SignedLimbs::<LIMBS_MAX>::of_integer(value).expect("a constant fits a register").0;
        let limbs =
            limbs[..limb_count(&bounds)].iter().map(|limb| self.constant(limb.cast_signed())).collect();
        LaneNumber { limbs, bounds }
    }

    pub(super) fn number(&mut self, value: LaneValue) -> LaneNumber {
        match value {
            LaneValue::Number(number) => number,
            LaneValue::Boolean(condition) => {
                let word = self.select(&condition, &self.constant(1), &self.constant(0));
                LaneNumber { limbs: vec![word], bounds: IntegerBounds::new(0, 1) }
            }
        }
    }

    pub(super) fn boolean(&mut self, value: LaneValue) -> HeldMask {
        match value {
            LaneValue::Boolean(condition) => condition,
            LaneValue::Number(number) => self.compare(LaneKernel::Equal, number.word(), &self.constant(1)),
        }
    }

    /// Returns the lowest `count` limbs, and extends the sign if there are fewer.
    pub(super) fn limbs(&mut self, number: &LaneNumber, count: usize) -> Vec<HeldColumn> {
        let mut limbs = number.limbs.clone();
        if count > limbs.len() {
            let sign = match &number.bounds {
                bounds if bounds.min >= 0 => self.constant(0),
                bounds if bounds.max < 0 => self.constant(-1),
                _ => self.unary(LaneKernel::ShiftRight(63), &limbs[limbs.len() - 1]),
            };
            limbs.resize(count, sign);
        }
        limbs.truncate(count);
        limbs
    }

    pub(super) fn operate(
        &mut self,
        operation: Operation,
        operands: Vec<LaneValue>,
        result: ResultShape<'_>,
    ) -> LaneValue {
        if operation == Operation::Not {
            return LaneValue::Boolean(self.boolean(operands[0].clone()).inverted());
        }
        let mut operands: Vec<_> = operands.into_iter().map(|operand| self.number(operand)).collect();
        let limbs = match operation {
            Operation::Compare(comparison) => {
                return LaneValue::Boolean(self.comparison(comparison, &operands[0], &operands[1]));
            }
            Operation::IsSquare if operands[0].is_word() => {
                return LaneValue::Boolean(self.is_square(&operands[0]));
            }
            Operation::IsSquare => self.scalar(ScalarOperation::IsSquare, &operands, result.bounds),
            Operation::IsPrime => self.scalar(ScalarOperation::IsPrime, &operands, result.bounds),
            Operation::NextCandidate { .. } => {
                self.scalar(ScalarOperation::NextCandidate, &operands, result.bounds)
            }
            Operation::IsPower => self.scalar(ScalarOperation::IsPower, &operands, result.bounds),
            Operation::FibonacciModulo => {
                self.scalar(ScalarOperation::FibonacciModulo, &operands, result.bounds)
            }
            Operation::FactorialModulo => {
                self.scalar(ScalarOperation::FactorialModulo, &operands, result.bounds)
            }
            Operation::Wide(wide) => self.scalar(ScalarOperation::Wide(wide), &operands, result.bounds),
            Operation::Listed(list) => self.scalar(ScalarOperation::Listed(list), &operands, result.bounds),
            Operation::Recall { read, part } => {
                self.scalar(ScalarOperation::Recall { read, part }, &operands, result.bounds)
            }
            Operation::Narrow => self.narrow(&operands[0], result),
            Operation::Negate => {
                operands.insert(0, self.constant_number(&Integer::ZERO));
                self.arithmetic(BinaryOperator::Subtract, &operands, result)
            }
            Operation::Binary(operator) => self.arithmetic(operator, &operands, result),
            Operation::Call(function) => match self.word_function(function, &operands) {
                Some(word) => self.fitted(word, result),
                None => self.scalar(ScalarOperation::Call(function), &operands, result.bounds),
            },
            Operation::Ball(operation) => self.ball(operation, &operands, result.bounds),
            Operation::Not => unreachable!("it is handled above"),
        };
        LaneValue::Number(LaneNumber { limbs, bounds: result.bounds.clone() })
    }

    fn ball(
        &mut self,
        operation: BallOperation,
        operands: &[LaneNumber],
        bounds: &IntegerBounds,
    ) -> Vec<HeldColumn> {
        let count = match operation {
            BallOperation::OfWord => 1,
            BallOperation::OfWideInteger => 4,
            _ => 2,
        };
        let limbs: Vec<_> = operands.iter().flat_map(|operand| self.limbs(operand, count)).collect();
        let target = [self.column(), self.column()];
        self.call(LaneCall::Ball(BallStep {
            operation,
            operands: std::array::from_fn(|index| limbs.get(index).unwrap_or(&limbs[0]).column),
            target: target.each_ref().map(|limb| limb.column),
        }));
        target[..limb_count(bounds)].to_vec()
    }

    fn narrow(&mut self, number: &LaneNumber, result: ResultShape<'_>) -> Vec<HeldColumn> {
        let (kept, dropped) = number.limbs.split_at(limb_count(result.bounds).min(number.limbs.len()));
        if result.may_overflow && !dropped.is_empty() {
            let sign = self.unary(LaneKernel::ShiftRight(63), &kept[kept.len() - 1]);
            for limb in dropped {
                let difference = self.binary(LaneKernel::Xor, limb, &sign);
                self.flag_outside(&difference, ZERO);
            }
        }
        if let [word] = kept { self.fitted(word.clone(), result) } else { kept.to_vec() }
    }

    /// Defers the lanes in which a word does not fit the result.
    fn fitted(&mut self, word: HeldColumn, result: ResultShape<'_>) -> Vec<HeldColumn> {
        if result.may_overflow && result.bounds.width() == RegisterWidth::U32 {
            self.flag_outside(&word, HALF_WORDS);
        }
        vec![word]
    }

    fn comparison(&mut self, comparison: Comparison, left: &LaneNumber, right: &LaneNumber) -> HeldMask {
        if matches!(comparison, Comparison::Equal | Comparison::NotEqual)
            && left.is_word()
            && right.constant_word() == Some(0)
            && let Some(and) = self.fuse(left.word(), |step| matches!(step.kernel, LaneKernel::And))
        {
            let is_zero = self.mask();
            self.frame.steps.push(LaneStep { kernel: LaneKernel::Disjoint, flags: is_zero.mask(), ..and });
            return if comparison == Comparison::Equal { is_zero } else { is_zero.inverted() };
        }
        let count = left.limbs.len().max(right.limbs.len());
        let left = self.limbs(left, count);
        let right = self.limbs(right, count);
        match comparison {
            Comparison::Equal => self.equal(&left, &right),
            Comparison::NotEqual => self.equal(&left, &right).inverted(),
            Comparison::Greater => self.greater(&left, &right),
            Comparison::LessOrEqual => self.greater(&left, &right).inverted(),
            Comparison::Less => self.greater(&right, &left),
            Comparison::GreaterOrEqual => self.greater(&right, &left).inverted(),
        }
    }

    fn equal(&mut self, left: &[HeldColumn], right: &[HeldColumn]) -> HeldMask {
        let mut equal = self.compare(LaneKernel::Equal, &left[0], &right[0]);
        for (left, right) in left.iter().zip(right).skip(1) {
            let limb = self.compare(LaneKernel::Equal, left, right);
            equal = self.intersect(equal.test, limb.test);
        }
        equal
    }

    fn greater(&mut self, left: &[HeldColumn], right: &[HeldColumn]) -> HeldMask {
        let mut lower: Option<HeldMask> = None;
        for index in 0..left.len() {
            let mut greater = if index + 1 == left.len() {
                self.compare(LaneKernel::Greater, &left[index], &right[index])
            } else {
                let left = self.with_constant(LaneKernel::Xor, &left[index], i64::MIN);
                let right = self.with_constant(LaneKernel::Xor, &right[index], i64::MIN);
                self.compare(LaneKernel::Greater, &left, &right)
            };
            if let Some(lower) = lower {
                let equal = self.compare(LaneKernel::Equal, &left[index], &right[index]);
                let tie = self.intersect(equal.test, lower.test).inverted();
                let not_greater = greater.inverted();
                greater = self.intersect(not_greater.test, tie.test).inverted();
            }
            lower = Some(greater);
        }
        lower.expect("a number has a limb")
    }

    fn arithmetic(
        &mut self,
        operator: BinaryOperator,
        operands: &[LaneNumber],
        result: ResultShape<'_>,
    ) -> Vec<HeldColumn> {
        let word = match operator {
            BinaryOperator::Add | BinaryOperator::Subtract | BinaryOperator::Multiply => {
                self.ring_word(operator, operands, result)
            }
            BinaryOperator::Divide | BinaryOperator::FloorDivide | BinaryOperator::Modulo => {
                self.division_word(operator, operands)
            }
            BinaryOperator::Power => None,
        };
        if let Some(word) = word {
            return self.fitted(word, result);
        }
        let is_division =
            matches!(operator, BinaryOperator::Divide | BinaryOperator::FloorDivide | BinaryOperator::Modulo);
        if !is_division
            && operator != BinaryOperator::Power
            && !result.may_overflow
            && let Some(limbs) = self.composed(operator, operands, result.bounds)
        {
            return limbs;
        }
        let operation = match operands[1].constant().and_then(Integer::to_u64).and_then(NonZeroU64::new) {
            Some(divisor) if is_division => ScalarOperation::ByConstant(operator, WordDivisor::new(divisor)),
            _ => ScalarOperation::Binary(operator),
        };
        self.scalar(operation, operands, result.bounds)
    }

    /// Returns a sum, a difference or a product of several limbs, unless the routine has too many of them.
    fn composed(
        &mut self,
        operator: BinaryOperator,
        operands: &[LaneNumber],
        bounds: &IntegerBounds,
    ) -> Option<Vec<HeldColumn>> {
        let composed = self.planner.borrow().composed;
        self.planner.borrow_mut().composed = (composed < COMPOSED_MAX).then_some(composed + 1)?;
        let count = nonzero_limbs(bounds).min(limb_count(bounds));
        let [left, right] = [&operands[0], &operands[1]].map(|operand| {
            let limbs = self.limbs(operand, count).into_iter().enumerate();
            limbs
                .map(|(index, limb)| (index < nonzero_limbs(&operand.bounds)).then_some(limb))
                .collect::<Vec<_>>()
        });
        let mut limbs = self.wrapping(operator, &left, &right);
        limbs.resize(limb_count(bounds), self.constant(0));
        Some(limbs)
    }

    /// Returns a sum, a difference or a product, if the result is a word.
    fn ring_word(
        &mut self,
        operator: BinaryOperator,
        operands: &[LaneNumber],
        result: ResultShape<'_>,
    ) -> Option<HeldColumn> {
        let [left, right] = operands else { return None };
        if limb_count(result.bounds) > 1 || result.may_overflow && !(left.is_word() && right.is_word()) {
            return None;
        }
        if operator == BinaryOperator::Add
            && let Some(sum) = self.affine_sum(left, right)
        {
            return Some(sum);
        }
        let kernel = match (operator, result.may_overflow) {
            (BinaryOperator::Add, false) => LaneKernel::Add,
            (BinaryOperator::Add, true) => LaneKernel::CheckedAdd,
            (BinaryOperator::Subtract, false) => LaneKernel::Subtract,
            (BinaryOperator::Subtract, true) => LaneKernel::CheckedSubtract,
            (_, false) if left.is_within(HALF_WORDS) && right.is_within(HALF_WORDS) => {
                LaneKernel::MultiplyHalves
            }
            (_, false) => LaneKernel::Multiply,
            (_, true) => return Some(self.checked_product(operands)),
        };
        Some(self.binary(kernel, left.word(), right.word()))
    }

    /// Fuses the addition of a constant into the previous step, if that step multiplies by a constant.
    fn affine_sum(&mut self, left: &LaneNumber, right: &LaneNumber) -> Option<HeldColumn> {
        let addend = right.constant_word().filter(|_| left.is_word())?;
        let product =
            self.fuse(left.word(), |step| matches!(step.kernel, LaneKernel::Affine { addend: 0, .. }))?;
        let LaneKernel::Affine { factor, .. } = product.kernel else { unreachable!("it was accepted") };
        self.frame.steps.push(LaneStep { kernel: affine(factor, addend), ..product });
        Some(left.word().clone())
    }

    fn checked_product(&mut self, operands: &[LaneNumber]) -> HeldColumn {
        let [left, right] = [&operands[0], &operands[1]];
        for [varying, constant] in [[left, right], [right, left]] {
            if let Some(factor) = constant.constant_word().filter(|factor| *factor != 0) {
                return self.unary(affine(factor, 0), varying.word());
            }
        }
        let operation = ScalarOperation::Binary(BinaryOperator::Multiply);
        self.with_fallback(operation, operands, false, |emitter, target, flags| {
            emitter.write(LaneKernel::Multiply, target, left.word(), right.word());
            emitter.flag_outside(left.word(), SAFE_FACTORS).flags = flags;
            emitter.flag_outside(right.word(), SAFE_FACTORS).flags = flags;
        })
    }

    /// Returns a quotient or a remainder if vectors can compute it. The only overflow, -2^63 / -1, is deferred.
    fn division_word(&mut self, operator: BinaryOperator, operands: &[LaneNumber]) -> Option<HeldColumn> {
        let [left, right] = operands else { return None };
        let power_of_two = right
            .constant_word()
            .and_then(|word| u64::try_from(word).ok())
            .filter(|word| word.is_power_of_two());
        if let Some(power) = power_of_two {
            match operator {
                BinaryOperator::Modulo => {
                    return Some(self.with_constant(LaneKernel::And, left.word(), power.cast_signed() - 1));
                }
                _ if !left.is_word() => return None,
                BinaryOperator::Divide => {
                    return Some(self.unary(LaneKernel::ShiftExactly(power.ilog2()), left.word()));
                }
                _ => return Some(self.unary(LaneKernel::ShiftRight(power.ilog2()), left.word())),
            }
        }
        if !left.is_word() || !right.is_word() {
            return None;
        }
        if operator == BinaryOperator::Modulo {
            return Some(self.divide(operands, DivisionPart::Remainder));
        }
        let quotient = self.divide(operands, DivisionPart::Quotient);
        if operator == BinaryOperator::Divide {
            let product = self.binary(LaneKernel::Multiply, &quotient, right.word());
            let remainder = self.binary(LaneKernel::Subtract, left.word(), &product);
            self.flag_outside(&remainder, ZERO);
        }
        Some(quotient)
    }

    fn divide(&mut self, operands: &[LaneNumber], part: DivisionPart) -> HeldColumn {
        let [left, right] = [&operands[0], &operands[1]];
        if let Some(divisor) = right.constant_word().filter(|divisor| *divisor > 0) {
            return self.divide_by_constant(left.word(), &left.bounds, divisor, part);
        }
        let operator = match part {
            DivisionPart::Quotient => BinaryOperator::FloorDivide,
            DivisionPart::Remainder => BinaryOperator::Modulo,
        };
        let is_covered = right.bounds.min > 0 && left.bounds.bits() < QUOTIENT_BITS_MAX;
        self.with_fallback(
            ScalarOperation::Binary(operator),
            operands,
            is_covered,
            |emitter, target, flags| {
                emitter.write(LaneKernel::Divide(part), target, left.word(), right.word()).flags = flags;
            },
        )
    }

    fn divide_by_constant(
        &mut self,
        dividend: &HeldColumn,
        bounds: &IntegerBounds,
        divisor: i64,
        part: DivisionPart,
    ) -> HeldColumn {
        if let Some(kernel) = half_word_division(bounds, divisor, part) {
            return self.with_constant(kernel, dividend, divisor);
        }
        if bounds.bits().min(64) <= QUOTIENT_BITS_MAX + divisor.ilog2() {
            #[expect(clippy::cast_precision_loss, reason = "the kernel allows for this rounding")]
            let kernel = LaneKernel::DivideByConstant { reciprocal: 1.0 / divisor as f64, part };
            return self.with_constant(kernel, dividend, divisor);
        }
        let shifted = divisor << DIVISOR_SHIFT;
        let rest = self.divide_by_constant(dividend, bounds, shifted, DivisionPart::Remainder);
        let low = self.divide_by_constant(&rest, &IntegerBounds::new(0, shifted - 1), divisor, part);
        if part == DivisionPart::Remainder {
            return low;
        }
        let high = self.divide_by_constant(dividend, bounds, shifted, DivisionPart::Quotient);
        let high = self.with_constant(LaneKernel::Multiply, &high, 1 << DIVISOR_SHIFT);
        self.binary(LaneKernel::Add, &high, &low)
    }

    /// Returns the value of a function if vectors can compute it. A value of 2^63 is deferred.
    fn word_function(&mut self, function: Function, operands: &[LaneNumber]) -> Option<HeldColumn> {
        if !operands.iter().all(LaneNumber::is_word) {
            return None;
        }
        let first = operands[0].word();
        let last = operands[operands.len() - 1].word();
        Some(match function {
            Function::BitAnd => self.binary(LaneKernel::And, first, last),
            Function::BitOr => self.binary(LaneKernel::Or, first, last),
            Function::BitXor => self.binary(LaneKernel::Xor, first, last),
            Function::Min => self.maximum_or_minimum(first, last, true),
            Function::Max => self.maximum_or_minimum(first, last, false),
            Function::Abs => {
                let negated = self.binary(LaneKernel::CheckedSubtract, &self.constant(0), first);
                self.maximum_or_minimum(first, &negated, false)
            }
            Function::Isqrt => self.square_root(&operands[0]),
            Function::Gcd => {
                let is_covered = operands.iter().all(|operand| operand.bounds.bits() <= FLOAT_BITS_MAX);
                self.with_fallback(
                    ScalarOperation::Call(function),
                    operands,
                    is_covered,
                    |emitter, target, flags| {
                        let scratch = emitter.column();
                        emitter
                            .write(LaneKernel::Gcd { scratch: scratch.column }, target, first, last)
                            .flags = flags;
                    },
                )
            }
            _ => return None,
        })
    }

    fn maximum_or_minimum(
        &mut self,
        first: &HeldColumn,
        second: &HeldColumn,
        is_minimum: bool,
    ) -> HeldColumn {
        let greater = self.compare(LaneKernel::Greater, first, second);
        self.select(&if is_minimum { greater.inverted() } else { greater }, first, second)
    }

    fn square_root(&mut self, radicand: &LaneNumber) -> HeldColumn {
        let operation = ScalarOperation::Call(Function::Isqrt);
        let is_covered = radicand.is_within(FLOAT_RADICANDS);
        self.with_fallback(operation, std::slice::from_ref(radicand), is_covered, |emitter, target, flags| {
            emitter.write(LaneKernel::SquareRoot, target, radicand.word(), radicand.word());
            if !is_covered {
                emitter.flag_outside(radicand.word(), FLOAT_RADICANDS).flags = flags;
            }
        })
    }

    fn is_square(&mut self, number: &LaneNumber) -> HeldMask {
        let mut radicand = number.clone();
        if number.bounds.min < 0 {
            radicand.limbs = vec![self.maximum_or_minimum(number.word(), &self.constant(0), false)];
            radicand.bounds = IntegerBounds::new(0, number.bounds.max.clone().max(Integer::ZERO));
        }
        let root = self.square_root(&radicand);
        let square = self.unary(LaneKernel::MultiplyHalves, &root);
        self.compare(LaneKernel::Equal, &square, number.word())
    }

    /// Computes a word with the vector steps of `emit`, and falls back to `operation` in the lanes that they flag.
    /// `is_covered` says that the bounds make the fallback needless: every flagged lane is already deferred.
    fn with_fallback(
        &mut self,
        operation: ScalarOperation,
        operands: &[LaneNumber],
        is_covered: bool,
        emit: impl FnOnce(&mut Self, &HeldColumn, Mask),
    ) -> HeldColumn {
        let target = self.column();
        if is_covered {
            emit(self, &target, self.frame.deferred);
            return target;
        }
        let flagged = self.empty_mask();
        emit(self, &target, flagged.mask());
        self.under(flagged.mask(), |emitter| {
            emitter.scalar_into(operation, operands, std::slice::from_ref(&target), RegisterWidth::I64);
        });
        target
    }

    /// Emits steps that run for the lanes of `mask`, and are skipped if there is none.
    fn under(&mut self, mask: Mask, emit: impl FnOnce(&mut Self)) {
        let branch = self.enter_branch(mask);
        emit(self);
        self.leave_branch(branch);
    }

    fn scalar(
        &mut self,
        operation: ScalarOperation,
        operands: &[LaneNumber],
        bounds: &IntegerBounds,
    ) -> Vec<HeldColumn> {
        let target: Vec<_> = (0..limb_count(bounds)).map(|_| self.column()).collect();
        self.scalar_into(operation, operands, &target, bounds.width());
        target
    }

    fn scalar_into(
        &mut self,
        operation: ScalarOperation,
        operands: &[LaneNumber],
        target: &[HeldColumn],
        width: RegisterWidth,
    ) {
        let count = operands.iter().map(|operand| operand.limbs.len()).fold(target.len().max(2), usize::max);
        let operands: Vec<_> = operands.iter().map(|operand| self.limbs(operand, count)).collect();
        let columns = |limbs: &[HeldColumn]| limbs.iter().map(|limb| limb.column).collect();
        self.call(LaneCall::Scalar(ScalarStep {
            operation,
            operands: operands.iter().map(|limbs| columns(limbs)).collect(),
            target: columns(target),
            width,
        }));
    }
}

/// Returns the kernel for `x * factor + addend`, which flags an overflow of the product or the sum. `factor` is not 0.
fn affine(factor: i64, addend: i64) -> LaneKernel {
    let mut products = [i64::MIN.saturating_sub(addend), i64::MAX.saturating_sub(addend)];
    if factor < 0 {
        products.reverse();
    }
    // The domain contains 0, so rounding towards 0 rounds both of its ends inwards.
    let [min, max] = products.map(|product| product.saturating_div(factor));
    LaneKernel::Affine { factor, addend, domain: WordInterval { min, max } }
}

/// Returns a kernel that divides by one multiplication of half words, if that is exact within `bounds`.
///
/// With `multiplier * divisor = 2^shift + excess`, the product `x * multiplier / 2^shift` exceeds `x / divisor` by
/// `x * excess / 2^shift / divisor`. If `x * excess < 2^shift`, that is too little to reach the next integer.
fn half_word_division(bounds: &IntegerBounds, divisor: i64, part: DivisionPart) -> Option<LaneKernel> {
    let divisor = u32::try_from(divisor).ok().filter(|_| bounds.width() == RegisterWidth::U32)?;
    let shift = 32 + divisor.ilog2();
    let power = Integer::from(1) << shift;
    let multiplier = Integer::from((&power).div_ceil(divisor)).to_u32()?;
    let excess = Integer::from(multiplier) * divisor - &power;
    (excess * &bounds.max < power).then_some(LaneKernel::DivideHalves { multiplier, shift, part })
}
