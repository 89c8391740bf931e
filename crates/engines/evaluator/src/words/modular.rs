//! Computes products, Fibonacci numbers and factorials modulo a word.
//!
//! A modulus is m * 2^k with an odd m. As for [powers](super::power), the result modulo m comes from Montgomery
//! arithmetic, that modulo 2^k from wrapping arithmetic, and the two are then combined.

use std::{array, hint::select_unpredictable, ops::RangeInclusive};

use arithmetic::residues::{Modulus, powers::modular_sum};

use super::{power::INTERLEAVED, wide_modulus::WideModulus};

/// [`factorial_modulo`] multiplies at most this many factors, which takes some hundredths of a second.
pub const FACTORIAL_MODULO_MAX: u64 = 1 << 24;
/// A product of this many consecutive integers is a multiple of 2^128.
const VANISHING_FACTORS: u64 = 256;

/// Arithmetic modulo some number, on values in a form of its own.
trait Ring {
    type Form: Copy;
    fn one(&self) -> Self::Form;
    fn form(&self, value: u64) -> Self::Form;
    fn residue(&self, form: Self::Form) -> u128;
    fn sum(&self, a: Self::Form, b: Self::Form) -> Self::Form;
    fn difference(&self, a: Self::Form, b: Self::Form) -> Self::Form;
    fn product(&self, a: Self::Form, b: Self::Form) -> Self::Form;
}

impl Ring for Modulus {
    type Form = u64;

    fn one(&self) -> u64 {
        Self::one(self)
    }

    fn form(&self, value: u64) -> u64 {
        self.montgomery_form(value)
    }

    fn residue(&self, form: u64) -> u128 {
        self.plain_residue(form).into()
    }

    #[inline]
    fn sum(&self, a: u64, b: u64) -> u64 {
        modular_sum(a, b, self.value())
    }

    #[inline]
    fn difference(&self, a: u64, b: u64) -> u64 {
        a.wrapping_sub(b).wrapping_add(select_unpredictable(a < b, self.value(), 0))
    }

    #[inline]
    fn product(&self, a: u64, b: u64) -> u64 {
        Self::product(self, a, b)
    }
}

impl Ring for WideModulus {
    type Form = u128;

    fn one(&self) -> u128 {
        self.one
    }

    fn form(&self, value: u64) -> u128 {
        self.montgomery_form(value.into())
    }

    fn residue(&self, form: u128) -> u128 {
        Self::product(self, form, 1)
    }

    #[inline]
    fn sum(&self, a: u128, b: u128) -> u128 {
        Self::sum(self, a, b)
    }

    #[inline]
    fn difference(&self, a: u128, b: u128) -> u128 {
        Self::difference(self, a, b)
    }

    #[inline]
    fn product(&self, a: u128, b: u128) -> u128 {
        Self::product(self, a, b)
    }
}

/// Arithmetic modulo 2^128.
struct Wrapping;

impl Ring for Wrapping {
    type Form = u128;

    fn one(&self) -> u128 {
        1
    }

    fn form(&self, value: u64) -> u128 {
        value.into()
    }

    fn residue(&self, form: u128) -> u128 {
        form
    }

    fn sum(&self, a: u128, b: u128) -> u128 {
        a.wrapping_add(b)
    }

    fn difference(&self, a: u128, b: u128) -> u128 {
        a.wrapping_sub(b)
    }

    fn product(&self, a: u128, b: u128) -> u128 {
        a.wrapping_mul(b)
    }
}

/// Returns a number modulo the positive `modulus`, from its residues modulo the odd part and modulo 2^128.
#[inline]
fn combined(
    modulus: u128,
    narrow: impl FnOnce(&Modulus) -> u128,
    wide: impl FnOnce(&WideModulus) -> u128,
    wrapped: impl FnOnce() -> u128,
) -> i128 {
    let twos = modulus.trailing_zeros();
    let odd = modulus >> twos;
    let residue = match u64::try_from(odd) {
        Ok(1) => 0,
        Ok(odd) => narrow(&Modulus::of_odd(odd)),
        Err(_) => wide(&WideModulus::of_odd(odd)),
    };
    if twos == 0 {
        return residue.cast_signed();
    }
    let multiples = wrapped().wrapping_sub(residue).wrapping_mul(WideModulus::inverse_of(odd));
    (residue + odd * (multiples & ((1 << twos) - 1))).cast_signed()
}

fn positive(modulus: i128) -> Option<u128> {
    (modulus > 0).then_some(modulus.cast_unsigned())
}

/// Returns `a * b % modulus`, or `None` unless the modulus is positive.
#[inline]
#[must_use]
pub fn product_modulo(a: i128, b: i128, modulus: i128) -> Option<i128> {
    let unsigned = positive(modulus)?;
    if let (Ok(a), Ok(b)) = (u64::try_from(a), u64::try_from(b)) {
        return Some((u128::from(a) * u128::from(b) % unsigned).cast_signed());
    }
    let a = a.rem_euclid(modulus).cast_unsigned();
    let b = b.rem_euclid(modulus).cast_unsigned();
    Some(combined(
        unsigned,
        |odd| a % u128::from(odd.value()) * (b % u128::from(odd.value())) % u128::from(odd.value()),
        |odd| odd.product(b, odd.montgomery_form(a)),
        || a.wrapping_mul(b),
    ))
}

/// Returns `fib(n) % modulus`, or `None` if `n` is negative or the modulus is not positive.
#[must_use]
pub fn fibonacci_modulo(n: i128, modulus: i128) -> Option<i128> {
    let n = u128::try_from(n).ok()?;
    Some(combined(
        positive(modulus)?,
        |odd| fibonacci(odd, n),
        |odd| fibonacci(odd, n),
        || fibonacci(&Wrapping, n),
    ))
}

/// Doubles the index by F(2k) = F(k) (2 F(k + 1) - F(k)) and F(2k + 1) = F(k)^2 + F(k + 1)^2.
#[inline]
fn fibonacci<R: Ring>(ring: &R, n: u128) -> u128 {
    let mut next = ring.one();
    let mut value = ring.difference(next, next);
    for bit in (0..n.bit_width()).rev() {
        let even = ring.product(value, ring.difference(ring.sum(next, next), value));
        let odd = ring.sum(ring.product(value, value), ring.product(next, next));
        let is_set = n >> bit & 1 == 1;
        value = select_unpredictable(is_set, odd, even);
        next = select_unpredictable(is_set, ring.sum(even, odd), odd);
    }
    ring.residue(value)
}

/// Returns `n! % modulus`, or `None` if `n` is negative, the modulus is not positive, or `n` lies between
/// [`FACTORIAL_MODULO_MAX`] and the modulus.
#[must_use]
pub fn factorial_modulo(n: i128, modulus: i128) -> Option<i128> {
    if (1..=n).contains(&modulus) {
        return Some(0);
    }
    range_product_modulo(1..=u64::try_from(n).ok().filter(|n| *n <= FACTORIAL_MODULO_MAX)?, modulus)
}

/// Returns the product of the positive `factors` modulo `modulus`, or `None` unless that is positive.
pub(crate) fn range_product_modulo(factors: RangeInclusive<u64>, modulus: i128) -> Option<i128> {
    let first = *factors.start();
    let count = factors.end().checked_sub(first).map_or(0, |distance| distance + 1);
    Some(combined(
        positive(modulus)?,
        |odd| range_product(odd, first, count),
        |odd| range_product(odd, first, count),
        || range_product(&Wrapping, first, count.min(VANISHING_FACTORS)),
    ))
}

#[inline]
fn range_product<R: Ring>(ring: &R, first: u64, count: u64) -> u128 {
    let lanes = INTERLEAVED as u64;
    let stride = ring.form(lanes);
    let first = ring.form(first);
    let mut factors: [R::Form; INTERLEAVED] = array::from_fn(|lane| ring.sum(first, ring.form(lane as u64)));
    let mut products = [ring.one(); INTERLEAVED];
    for _ in 0..count / lanes {
        for (product, factor) in products.iter_mut().zip(&mut factors) {
            *product = ring.product(*product, *factor);
            *factor = ring.sum(*factor, stride);
        }
    }
    let rest = factors.into_iter().zip(0..count % lanes).map(|(factor, _)| factor);
    ring.residue(rest.chain(products).fold(ring.one(), |total, factor| ring.product(total, factor)))
}
