//! Raises to powers modulo several words at once, so that the processor overlaps their products.

use std::{array, hint::select_unpredictable};

use super::Modulus;

/// Returns a + b modulo `modulus`, for `a` up to and `b` below the modulus, which may exceed 2^63.
#[inline]
pub fn modular_sum(a: u64, b: u64, modulus: u64) -> u64 {
    let (difference, is_below) = a.overflowing_sub(modulus - b);
    select_unpredictable(is_below, a.wrapping_add(b), difference)
}

/// Returns the powers of 2, in Montgomery form. Doubling needs no multiplication.
#[inline]
pub fn powers_of_two<const N: usize>(moduli: &[Modulus; N], exponents: [u64; N]) -> [u64; N] {
    let mut powers: [u64; N] = array::from_fn(|index| moduli[index].one());
    for bit in (0..bit_length(exponents)).rev() {
        for (index, modulus) in moduli.iter().enumerate() {
            let square = modulus.product(powers[index], powers[index]);
            let addend = select_unpredictable(exponents[index] >> bit & 1 == 1, square, 0);
            powers[index] = modular_sum(square, addend, modulus.value());
        }
    }
    powers
}

/// Returns the powers of any bases, in Montgomery form. From the lowest bit up, the squarings do not wait for the other
/// products.
#[inline]
pub fn powers<const N: usize>(moduli: &[Modulus; N], bases: [u64; N], exponents: [u64; N]) -> [u64; N] {
    let mut squares: [u64; N] = array::from_fn(|index| moduli[index].montgomery_form(bases[index]));
    let mut powers: [u64; N] = array::from_fn(|index| moduli[index].one());
    for bit in 0..bit_length(exponents) {
        for (index, modulus) in moduli.iter().enumerate() {
            let product = modulus.product(powers[index], squares[index]);
            powers[index] = select_unpredictable(exponents[index] >> bit & 1 == 1, product, powers[index]);
            squares[index] = modulus.product(squares[index], squares[index]);
        }
    }
    powers
}

/// Returns the bit length of the largest exponent.
#[inline]
pub fn bit_length<const N: usize>(exponents: [u64; N]) -> u32 {
    exponents.into_iter().fold(0, |all, exponent| all | exponent).bit_width()
}
