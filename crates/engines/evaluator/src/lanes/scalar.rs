//! Runs the operations that have no vector form, lane by lane and only where they are needed.
#![expect(clippy::cast_possible_truncation, reason = "truncation extracts the limbs")]

use expression::{BinaryOperator, Function};

use super::{
    code::{Column, Mask, ScalarOperation, ScalarStep},
    divisor::WordDivisor,
    lists::HeldLists,
    memory::{ColumnWords, LaneMemory},
    wide::{LIMBS_MAX, SignedLimbs, USUAL_LIMBS},
};
use crate::{
    routine::{FACTORIAL_ARGUMENT_MAX, RegisterWidth},
    words,
};

const OPERANDS_MAX: usize = 3;

/// The lanes for which a step runs.
#[derive(Clone, Copy)]
pub(super) struct ScalarLanes<'a> {
    pub(super) memory: LaneMemory<'a>,
    pub(super) mask: Mask,
    /// The step skips these lanes, and adds each lane for which it has no result.
    pub(super) deferred: Mask,
    pub(super) lanes: usize,
}

/// Lists for the functions that take many values at once. They are kept to save allocations.
#[derive(Default)]
pub(super) struct PackedLanes {
    lanes: Vec<usize>,
    operands: [Vec<u64>; OPERANDS_MAX],
    numbers: Vec<u64>,
    booleans: Vec<bool>,
    lists: HeldLists,
}

impl ScalarLanes<'_> {
    pub(super) fn run(self, step: &ScalarStep, packed: &mut PackedLanes) {
        if step.operands[0].len() > 2 && !matches!(step.operation, ScalarOperation::Wide(_)) {
            return match step.operands[0].len() {
                USUAL_LIMBS => self.run_wide::<USUAL_LIMBS>(step),
                _ => self.run_wide::<LIMBS_MAX>(step),
            };
        }
        match step.operation {
            ScalarOperation::Binary(BinaryOperator::Add) => {
                self.map(step, |[left, right]| left.checked_add(right));
            }
            ScalarOperation::Binary(BinaryOperator::Subtract) => {
                self.map(step, |[left, right]| left.checked_sub(right));
            }
            ScalarOperation::Binary(BinaryOperator::Multiply) => {
                self.map(step, |[left, right]| words::binary(BinaryOperator::Multiply, left, right));
            }
            ScalarOperation::Binary(operator) => {
                self.map(step, |[left, right]| words::binary(operator, left, right));
            }
            ScalarOperation::ByConstant(operator, divisor) => self.map(step, |[value]| {
                let bits = value.cast_unsigned();
                let [low, high] = divide(operator, [bits as u64, (bits >> 64) as u64], divisor)?;
                Some(i128::from(high.cast_signed()) << 64 | i128::from(low))
            }),
            ScalarOperation::IsPrime => {
                self.pack(step, packed, |[value, ..]| words::is_prime(value).map(i128::from));
                packed.booleans.resize(packed.lanes.len(), false);
                words::is_prime_each(&packed.operands[0], &mut packed.booleans);
                let store = self.store(step);
                for (lane, is_prime) in packed.lanes.iter().zip(&packed.booleans) {
                    store(*lane, Some(i128::from(*is_prime)));
                }
            }
            ScalarOperation::Call(Function::PowMod) => {
                self.pack(step, packed, |arguments| words::call(Function::PowMod, &arguments));
                packed.numbers.resize(packed.lanes.len(), 0);
                let [bases, exponents, moduli] = &packed.operands;
                words::powmod_each(bases, exponents, moduli, &mut packed.numbers);
                let store = self.store(step);
                for ((lane, power), modulus) in packed.lanes.iter().zip(&packed.numbers).zip(moduli) {
                    store(*lane, (*modulus != 0).then_some(i128::from(*power)));
                }
            }
            ScalarOperation::NextCandidate => {
                self.map(step, |[latest]| words::call(Function::NextPrime, &[latest]));
            }
            ScalarOperation::Wide(operation) => self.run_wide_operation(operation, step),
            ScalarOperation::Recall { .. } => unreachable!("the runner reads tables"),
            ScalarOperation::IsSquare => self.map(step, |[value]| Some(i128::from(words::is_square(value)))),
            ScalarOperation::IsPower => self.test_powers(step),
            ScalarOperation::Listed(list) => {
                self.map(step, |[number, index]| packed.lists.value(list, number, index));
            }
            ScalarOperation::FibonacciModulo => {
                self.map(step, |[n, modulus]| words::fibonacci_modulo(n, modulus));
            }
            ScalarOperation::FactorialModulo => self.map(step, |[n, modulus]| {
                (n <= i128::from(FACTORIAL_ARGUMENT_MAX)).then(|| words::factorial_modulo(n, modulus))?
            }),
            ScalarOperation::Call(function) => self.map(step, |arguments: [i128; OPERANDS_MAX]| {
                words::call(function, &arguments[..step.operands.len()])
            }),
        }
    }

    /// Runs `is_power`. Hardly any number is a power, so a cheap test of residues first rules out most words.
    #[inline(never)]
    fn test_powers(self, step: &ScalarStep) {
        let load = self.load(step);
        let store = self.store(step);
        let test = |lane| {
            let [n, degree] = load(lane);
            store(lane, words::is_power(n, degree).map(i128::from));
        };
        let is_constant = step.operands[1].iter().all(|limb| limb.stride == 0);
        let (true, [_, degree @ 1..16], [target]) = (is_constant, load(0), &step.target[..]) else {
            return self.for_each(test);
        };
        let degree_bit = 1 << degree;
        let [low, high] = self.limbs::<2>(&step.operands[0]);
        let results = self.memory.words(*target, self.lanes);
        self.for_each(|lane| {
            if high.get(lane) == 0 && words::possible_degrees(low.get(lane).cast_unsigned()) & degree_bit == 0
            {
                results[lane].set(0);
            } else {
                std::hint::cold_path();
                test(lane);
            }
        });
    }

    fn run_wide<const LIMBS: usize>(self, step: &ScalarStep) {
        let left = self.limbs::<LIMBS>(&step.operands[0]);
        let right = self.limbs::<LIMBS>(&step.operands[1]);
        let targets: Vec<_> = step.target.iter().map(|limb| self.memory.words(*limb, self.lanes)).collect();
        self.for_each(|lane| {
            let left = SignedLimbs(left.map(|limb| limb.get(lane).cast_unsigned()));
            let result = match step.operation {
                ScalarOperation::Binary(operator) => {
                    left.binary(operator, SignedLimbs(right.map(|limb| limb.get(lane).cast_unsigned())))
                }
                ScalarOperation::ByConstant(operator, divisor) => {
                    divide(operator, left.0, divisor).map(SignedLimbs)
                }
                _ => None,
            };
            let Some(result) = result.filter(|result| result.fits(step.width)) else {
                return self.memory.insert(self.deferred, lane);
            };
            for (target, limb) in targets.iter().zip(result.0) {
                target[lane].set(limb.cast_signed());
            }
        });
    }

    #[inline]
    pub(super) fn for_each(self, visit: impl FnMut(usize)) {
        self.memory.for_each_lane(self.mask, Some(self.deferred), self.lanes, visit);
    }

    /// Returns the first lane from `first` on that is selected and not deferred.
    #[inline]
    pub(super) fn first_from(self, first: usize) -> Option<usize> {
        (first..self.lanes).find(|lane| {
            self.memory.contains(self.mask, *lane) && !self.memory.contains(self.deferred, *lane)
        })
    }

    pub(super) fn limbs<const LIMBS: usize>(&self, columns: &[Column]) -> [ColumnWords<'_>; LIMBS] {
        std::array::from_fn(|index| self.memory.column(columns[index]))
    }

    /// Returns a function that reads a lane's first `OPERANDS` operands. If the step has fewer, the last is repeated.
    #[inline]
    fn load<const OPERANDS: usize>(&self, step: &ScalarStep) -> impl Fn(usize) -> [i128; OPERANDS] {
        let operands: [_; OPERANDS] =
            std::array::from_fn(|index| self.limbs::<2>(&step.operands[index.min(step.operands.len() - 1)]));
        move |lane| std::array::from_fn(|index| two_limbs(&operands[index], lane))
    }

    /// Returns a function that stores the result of a lane, or defers the lane.
    #[inline]
    pub(super) fn store(&self, step: &ScalarStep) -> impl Fn(usize, Option<i128>) {
        let fitting = match step.width {
            RegisterWidth::U32 => 0..=u32::MAX.into(),
            RegisterWidth::I64 => i64::MIN.into()..=i64::MAX.into(),
            RegisterWidth::I128 | RegisterWidth::I256 | RegisterWidth::I288 => i128::MIN..=i128::MAX,
        };
        let low = self.memory.words(step.target[0], self.lanes);
        let high = step.target.get(1).map(|high| self.memory.words(*high, self.lanes));
        move |lane, result| match result {
            Some(result) if fitting.contains(&result) => {
                low[lane].set(result as i64);
                if let Some(high) = high {
                    high[lane].set((result >> 64) as i64);
                }
            }
            _ => self.memory.insert(self.deferred, lane),
        }
    }

    #[inline]
    pub(super) fn map<const OPERANDS: usize>(
        self,
        step: &ScalarStep,
        mut function: impl FnMut([i128; OPERANDS]) -> Option<i128>,
    ) {
        let load = self.load(step);
        let store = self.store(step);
        self.for_each(|lane| store(lane, function(load(lane))));
    }

    /// Lists the lanes whose operands are unsigned words, and gives the others to `function`.
    fn pack(
        self,
        step: &ScalarStep,
        packed: &mut PackedLanes,
        function: fn([i128; OPERANDS_MAX]) -> Option<i128>,
    ) {
        packed.lanes.clear();
        let load = self.load(step);
        let store = self.store(step);
        let highs: [_; OPERANDS_MAX] = std::array::from_fn(|index| {
            self.memory.column(step.operands[index.min(step.operands.len() - 1)][1])
        });
        let are_constant = step.operands.iter().all(|limbs| limbs[1].stride == 0);
        let is_always_unsigned = are_constant && highs.iter().all(|high| high.get(0) == 0);
        self.for_each(|lane| {
            if is_always_unsigned || highs.iter().all(|high| high.get(lane) == 0) {
                packed.lanes.push(lane);
            } else {
                store(lane, function(load(lane)));
            }
        });
        for (values, limbs) in packed.operands.iter_mut().zip(&step.operands) {
            let low = self.memory.column(limbs[0]);
            values.clear();
            values.extend(packed.lanes.iter().map(|lane| low.get(*lane).cast_unsigned()));
        }
    }
}

#[inline]
pub(super) fn two_limbs(limbs: &[ColumnWords<'_>; 2], lane: usize) -> i128 {
    i128::from(limbs[1].get(lane)) << 64 | i128::from(limbs[0].get(lane).cast_unsigned())
}

#[inline]
fn divide<const LIMBS: usize>(
    operator: BinaryOperator,
    value: [u64; LIMBS],
    divisor: WordDivisor,
) -> Option<[u64; LIMBS]> {
    let (quotient, remainder) = divisor.divide(value);
    match operator {
        BinaryOperator::Modulo => Some(std::array::from_fn(|index| if index == 0 { remainder } else { 0 })),
        BinaryOperator::Divide if remainder != 0 => None,
        _ => Some(quotient),
    }
}
