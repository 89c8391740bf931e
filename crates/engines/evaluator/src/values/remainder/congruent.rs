//! Computes integers that are congruent to sums, products, powers, Fibonacci numbers and factorials, and have no more
//! bits than the modulus. Each operation is done in full where that is cheaper, as it is for a very large modulus.

use std::borrow::Cow;

use expression::{BinaryOperator, Function};
use rug::{Complete, Integer, ops::Pow};
use wire::limits::EXACT_BITS_MAX;

use crate::{
    budget::work::{
        EvalStop, WorkBudget, integer_bits, linear_units, malformed, modular_power_units, product_units,
    },
    number_theory::{elementary::natural_power, multiplicative::totient},
    values::value::{StackValue, word_bits},
    words::{self, MODULAR_STEP_UNITS, STEP_UNITS},
};

/// A long factorial checks for cancellation after each block of this many factors.
const BLOCK_FACTORS: u64 = 1 << 16;

/// Arithmetic modulo one integer. Operands must be exact integers, and no exponent or argument may be negative.
pub(super) struct Congruent<'a, 'c> {
    work: &'a mut WorkBudget<'c>,
    /// Positive.
    modulus: StackValue,
    modulus_bits: u64,
}

fn integer(value: &StackValue) -> Result<Cow<'_, Integer>, EvalStop> {
    value.integer().ok_or_else(malformed)
}

impl<'a, 'c> Congruent<'a, 'c> {
    /// The divisor must be an integer other than 0.
    pub(super) fn new(work: &'a mut WorkBudget<'c>, divisor: &StackValue) -> Result<Self, EvalStop> {
        if let StackValue::Word(word) = *divisor
            && let Some(magnitude) = word.checked_abs()
        {
            return Ok(Self {
                work,
                modulus: StackValue::Word(magnitude),
                modulus_bits: word_bits(word).into(),
            });
        }
        work.charge(divisor.copy_units())?;
        let modulus = integer(divisor)?.into_owned().abs();
        Ok(Self { work, modulus_bits: integer_bits(&modulus), modulus: modulus.into() })
    }

    pub(super) fn charge_step(&mut self) -> Result<(), EvalStop> {
        self.work.charge(if self.modulus_bits <= u64::from(u64::BITS) {
            STEP_UNITS
        } else {
            MODULAR_STEP_UNITS
        })
    }

    /// Returns the modulus and `value`, if both are words.
    fn words(&self, value: &StackValue) -> Option<(i128, i128)> {
        let (StackValue::Word(modulus), StackValue::Word(value)) = (&self.modulus, value) else {
            return None;
        };
        Some((*modulus, *value))
    }

    /// Reduces `value`. If the modulus is a word, the result lies in `0..modulus`.
    pub(super) fn reduced(&mut self, value: StackValue) -> Result<StackValue, EvalStop> {
        match (&self.modulus, &value) {
            (StackValue::Word(modulus), StackValue::Word(word)) if !(0..*modulus).contains(word) => {
                Ok(StackValue::Word(word.rem_euclid(*modulus)))
            }
            (_, StackValue::Word(_)) => Ok(value),
            _ => self.reduced_integer(integer(&value)?.into_owned()),
        }
    }

    fn reduced_integer(&mut self, value: Integer) -> Result<StackValue, EvalStop> {
        let size = integer_bits(&value);
        if size <= self.modulus_bits && !matches!(self.modulus, StackValue::Word(_)) {
            return Ok(value.into());
        }
        // A short quotient takes few passes over the modulus.
        let passes = size.saturating_sub(self.modulus_bits) / u64::from(u64::BITS) + 1;
        self.work.charge((2 * product_units(size)).min(passes * linear_units(self.modulus_bits)))?;
        Ok(value.modulo(&*integer(&self.modulus)?).into())
    }

    /// Applies `+`, `-` or `*` to reduced values.
    pub(super) fn binary(
        &mut self,
        operator: BinaryOperator,
        left: &StackValue,
        right: &StackValue,
    ) -> Result<StackValue, EvalStop> {
        if let (Some((modulus, left)), StackValue::Word(right)) = (self.words(left), right) {
            return self.reduced(StackValue::Word(match operator {
                BinaryOperator::Add => left - (modulus - right),
                BinaryOperator::Subtract => left - right,
                _ => words::product_modulo(left, *right, modulus).ok_or_else(malformed)?,
            }));
        }
        let left = &*integer(left)?;
        let right = &*integer(right)?;
        let size = integer_bits(left) + integer_bits(right);
        self.work.charge(if operator == BinaryOperator::Multiply {
            product_units(size)
        } else {
            linear_units(size)
        })?;
        self.reduced_integer(match operator {
            BinaryOperator::Add => (left + right).complete(),
            BinaryOperator::Subtract => (left - right).complete(),
            _ => (left * right).complete(),
        })
    }

    /// Decides whether to compute a result of at most `argument * bits_each` bits in full, at the cost of `products`
    /// products of that size. If it fits the size limit and costs at most `modular_units`, charges and returns `argument`.
    fn take_in_full(
        &mut self,
        argument: &Integer,
        bits_each: u64,
        products: u64,
        modular_units: u64,
    ) -> Result<Option<u32>, EvalStop> {
        let Some(argument) = argument.to_u32() else { return Ok(None) };
        let size = u64::from(argument) * bits_each;
        let units = products * product_units(size.min(EXACT_BITS_MAX));
        if size > EXACT_BITS_MAX || units > modular_units {
            return Ok(None);
        }
        self.work.charge(units)?;
        Ok(Some(argument))
    }

    pub(super) fn power(&mut self, base: &StackValue, exponent: &StackValue) -> Result<StackValue, EvalStop> {
        if let (Some((modulus, base)), StackValue::Word(exponent)) = (self.words(base), exponent) {
            self.work.charge(words::call_units(Function::PowMod, word_bits(modulus.max(*exponent))))?;
            let power = words::call(Function::PowMod, &[base, *exponent, modulus]);
            return power.map(StackValue::Word).ok_or_else(malformed);
        }
        let base = &*integer(base)?;
        let exponent = &*integer(exponent)?;
        let modular_units = modular_power_units(integer_bits(exponent), self.modulus_bits);
        // This is log2 of the base, rounded up, so that a power of 2 is not overestimated.
        let bits_each = integer_bits(&(base.abs_ref().complete() - 1_u32));
        match self.take_in_full(exponent, bits_each, 3, modular_units)? {
            Some(exponent) => self.reduced_integer(base.pow(exponent).complete()),
            None => Ok(natural_power(self.work, base, exponent, &*integer(&self.modulus)?)?.into()),
        }
    }

    /// Raises `base` to the tower of `levels`, whose value must exceed the bit length of the modulus.
    pub(super) fn tower(&mut self, base: &StackValue, levels: &[Integer]) -> Result<StackValue, EvalStop> {
        let exponent = tower_exponent(self.work, levels, &*integer(&self.modulus)?)?;
        self.power(base, &exponent.into())
    }

    pub(super) fn fibonacci(&mut self, n: &StackValue) -> Result<StackValue, EvalStop> {
        if let Some((modulus, n)) = self.words(n) {
            self.work.charge(words::fibonacci_modulo_units(word_bits(modulus.max(n))))?;
            return words::fibonacci_modulo(n, modulus).map(StackValue::Word).ok_or_else(malformed);
        }
        let n = &*integer(n)?;
        let modular_units = modular_power_units(integer_bits(n), self.modulus_bits).saturating_mul(4);
        if let Some(n) = self.take_in_full(n, 1, 4, modular_units)? {
            return self.reduced_integer(Integer::fibonacci(n).complete());
        }
        self.work.charge(modular_units)?;
        let modulus = &*integer(&self.modulus)?;
        let mut value = Integer::new();
        let mut next = Integer::from(1);
        for bit in (0..n.significant_bits()).rev() {
            self.work.charge(0)?;
            let even = ((Integer::from(&next << 1_u32) - &value) * &value).modulo(modulus);
            let odd = (value.square() + next.square()).modulo(modulus);
            (value, next) = if n.get_bit(bit) { (odd.clone(), even + odd) } else { (even, odd) };
        }
        Ok(value.into())
    }

    pub(super) fn factorial(&mut self, n: &StackValue) -> Result<StackValue, EvalStop> {
        let n = &*integer(n)?;
        if *n >= *integer(&self.modulus)? {
            return Ok(StackValue::Word(0));
        }
        // Saturating is safe, because no budget covers 2^64 factors.
        let last = n.to_u64().unwrap_or(u64::MAX);
        let factors_units = |count: u64| match self.modulus {
            StackValue::Word(modulus) => words::factorial_modulo_units(count, word_bits(modulus)),
            StackValue::General(_) => count.saturating_mul(3 * linear_units(self.modulus_bits)),
        };
        let head = last.min(BLOCK_FACTORS);
        let head_units = factors_units(head);
        let all_units = factors_units(last);
        if !matches!(self.modulus, StackValue::Word(_))
            && let Some(n) = self.take_in_full(n, integer_bits(n), 8, all_units)?
        {
            return self.reduced_integer(Integer::factorial(n).complete());
        }
        // The first block is charged separately: if the modulus divides its product, the others need no work.
        self.work.charge(head_units)?;
        let mut product = self.times_factors(StackValue::Word(1), 1, head)?;
        if matches!(product, StackValue::Word(0)) {
            return Ok(product);
        }
        self.work.charge(all_units - head_units)?;
        let mut done = head;
        while done < last {
            self.work.charge(0)?;
            let end = last.min(done.saturating_add(BLOCK_FACTORS));
            product = self.times_factors(product, done + 1, end)?;
            done = end;
        }
        Ok(product)
    }

    /// Multiplies `product` by the integers from `first` to `last`. The caller charges for it.
    fn times_factors(&self, product: StackValue, first: u64, last: u64) -> Result<StackValue, EvalStop> {
        if let Some((modulus, product)) = self.words(&product) {
            let factors = words::range_product_modulo(first..=last, modulus).ok_or_else(malformed)?;
            return words::product_modulo(product, factors, modulus)
                .map(StackValue::Word)
                .ok_or_else(malformed);
        }
        let modulus = &*integer(&self.modulus)?;
        let mut product = product.into_integer().ok_or_else(malformed)?;
        for factor in first..=last {
            product *= factor;
            if factor % 8 == 0 {
                product %= modulus;
            }
        }
        Ok((product % modulus).into())
    }
}

/// Returns an exponent that gives the same powers modulo `modulus` as the tower of `levels`.
///
/// Two exponents do so if they are congruent modulo the totient, and neither is less than the multiplicity of any prime in
/// the modulus. The totient is large enough for that, and so is a tower of several levels.
fn tower_exponent(
    work: &mut WorkBudget<'_>,
    levels: &[Integer],
    modulus: &Integer,
) -> Result<Integer, EvalStop> {
    match levels {
        [] => Err(malformed()),
        [top] => Ok(top.clone()),
        [base, above @ ..] => {
            let period = totient(work, modulus)?;
            let exponent = tower_exponent(work, above, &period)?;
            Ok(natural_power(work, base, &exponent, &period)? + period)
        }
    }
}
