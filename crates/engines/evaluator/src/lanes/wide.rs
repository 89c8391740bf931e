//! Implements checked arithmetic on signed integers of four or five limbs.
//!
//! - A sum of operands with the same sign, or a difference of operands with different signs, overflows exactly if its
//!   sign differs from the first operand's.
//! - Multiplication works on magnitudes. Every partial product above the highest limb must be zero, and there must be no
//!   carry out of that limb. The signed result must then be zero or have the expected sign.
//! - A power is computed from the highest exponent bit down, so every intermediate value is a lower power of the base.
//!   If the result fits, every intermediate value does.

use expression::BinaryOperator;
use rug::{
    Integer,
    integer::Order,
    ops::{DivRounding, RemRounding},
};

use crate::routine::RegisterWidth;

/// The limbs of [`RegisterWidth::I256`].
pub(super) const USUAL_LIMBS: usize = 4;
/// The limbs of [`RegisterWidth::I288`].
pub(super) const LIMBS_MAX: usize = 5;

/// In two's complement, from the lowest limb.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SignedLimbs<const LIMBS: usize>(pub(super) [u64; LIMBS]);

impl<const LIMBS: usize> SignedLimbs<LIMBS> {
    const ZERO: Self = Self([0; LIMBS]);

    /// Returns `None` if `value` does not fit.
    pub(super) fn of_integer(value: &Integer) -> Option<Self> {
        if value.significant_digits::<u64>() > LIMBS {
            return None;
        }
        let mut magnitude = [0; LIMBS];
        value.write_digits(&mut magnitude, Order::Lsf);
        Self::signed(magnitude, *value < 0)
    }

    pub(super) fn to_integer(self) -> Integer {
        let magnitude = Integer::from_digits(&self.magnitude(), Order::Lsf);
        if self.is_negative() { -magnitude } else { magnitude }
    }

    #[expect(clippy::cast_possible_truncation, reason = "truncation extracts the limbs")]
    pub(super) fn of_i128(value: i128) -> Self {
        Self(std::array::from_fn(|index| (value >> (64 * index).min(127)).cast_unsigned() as u64))
    }

    pub(super) fn to_i128(self) -> Option<i128> {
        self.fits(RegisterWidth::I128)
            .then(|| i128::from(self.0[1].cast_signed()) << 64 | i128::from(self.0[0]))
    }

    /// Returns a key that sorts as the numbers do.
    pub(super) fn key(self) -> [u64; LIMBS] {
        let mut key = self.0;
        key.reverse();
        key[0] ^= 1 << 63;
        key
    }

    pub(super) fn fits(self, width: RegisterWidth) -> bool {
        if width == RegisterWidth::U32 {
            return self.0[0] >> 32 == 0 && self.0[1..].iter().all(|limb| *limb == 0);
        }
        // All bits from the width's sign bit on must be equal.
        let sign_bit = width.bits() as usize - 1;
        let Some([top, dropped @ ..]) = self.0.get(sign_bit / 64..) else { return true };
        let sign = top.cast_signed() >> 63;
        top.cast_signed() >> (sign_bit % 64) == sign && dropped.iter().all(|limb| limb.cast_signed() == sign)
    }

    /// Returns `None` if the result is undefined, is no integer, or does not fit.
    #[inline]
    pub(super) fn binary(self, operator: BinaryOperator, other: Self) -> Option<Self> {
        let has_same_sign = self.is_negative() == other.is_negative();
        match operator {
            BinaryOperator::Add => {
                let sum = self.wrapping_add(other, false);
                (!has_same_sign || sum.is_negative() == self.is_negative()).then_some(sum)
            }
            BinaryOperator::Subtract => {
                let difference = self.wrapping_subtract(other);
                (has_same_sign || difference.is_negative() == self.is_negative()).then_some(difference)
            }
            BinaryOperator::Multiply => {
                Self::signed(multiply(self.magnitude(), other.magnitude())?, !has_same_sign)
            }
            BinaryOperator::Power => self.power(other),
            BinaryOperator::Divide | BinaryOperator::FloorDivide | BinaryOperator::Modulo => {
                self.divide(operator, other)
            }
        }
    }

    fn divide(self, operator: BinaryOperator, divisor: Self) -> Option<Self> {
        if divisor == Self::ZERO {
            return None;
        }
        let dividend = self.to_integer();
        let divisor = divisor.to_integer();
        match operator {
            BinaryOperator::Modulo => Self::of_integer(&dividend.rem_floor(divisor)),
            BinaryOperator::Divide if !dividend.is_divisible(&divisor) => None,
            _ => Self::of_integer(&dividend.div_floor(divisor)),
        }
    }

    /// `0^0` is 1.
    fn power(self, exponent: Self) -> Option<Self> {
        let exponent = exponent.fits(RegisterWidth::U32).then_some(exponent.0[0])?;
        let base = self.magnitude();
        let mut power = Self::of_i128(1).0;
        for index in (0..exponent.bit_width()).rev() {
            power = multiply(power, power)?;
            if exponent >> index & 1 == 1 {
                power = multiply(power, base)?;
            }
        }
        Self::signed(power, self.is_negative() && exponent % 2 == 1)
    }

    fn is_negative(self) -> bool {
        self.0[LIMBS - 1] >> 63 == 1
    }

    /// Returns the absolute value, which is correct even for the lowest number.
    fn magnitude(self) -> [u64; LIMBS] {
        if self.is_negative() { Self::ZERO.wrapping_subtract(self).0 } else { self.0 }
    }

    fn signed(magnitude: [u64; LIMBS], is_negative: bool) -> Option<Self> {
        let value = if is_negative { Self::ZERO.wrapping_subtract(Self(magnitude)) } else { Self(magnitude) };
        (value == Self::ZERO || value.is_negative() == is_negative).then_some(value)
    }

    fn wrapping_add(mut self, other: Self, mut carry: bool) -> Self {
        for (limb, addend) in self.0.iter_mut().zip(other.0) {
            (*limb, carry) = limb.carrying_add(addend, carry);
        }
        self
    }

    fn wrapping_subtract(self, other: Self) -> Self {
        self.wrapping_add(Self(other.0.map(|limb| !limb)), true)
    }
}

#[inline]
fn multiply<const LIMBS: usize>(left: [u64; LIMBS], right: [u64; LIMBS]) -> Option<[u64; LIMBS]> {
    let mut product = [0; LIMBS];
    for (row, factor) in right.into_iter().enumerate() {
        if factor == 0 {
            continue;
        }
        let (kept, dropped) = left.split_at(LIMBS - row);
        let mut carry = 0;
        for (limb, sum) in kept.iter().zip(&mut product[row..]) {
            (*sum, carry) = limb.carrying_mul_add(factor, *sum, carry);
        }
        if carry != 0 || dropped.iter().any(|limb| *limb != 0) {
            return None;
        }
    }
    Some(product)
}
