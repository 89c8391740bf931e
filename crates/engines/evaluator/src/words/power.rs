//! Computes modular powers in Montgomery arithmetic ([`Modulus`]), which needs an odd modulus.
//!
//! Any other modulus is m * 2^k with an odd m. The power modulo 2^k comes from wrapping multiplications. If x is the
//! power modulo m and y that modulo 2^k, the result is x + m * ((y - x) / m mod 2^k).
//!
//! A Montgomery product takes four times as long to finish as to issue, so independent powers are interleaved.

use std::{array, hint::select_unpredictable};

use arithmetic::residues::{
    Modulus,
    powers::{powers, powers_of_two},
};

use super::wide_modulus::WideModulus;

/// The number of powers that are interleaved.
pub(super) const INTERLEAVED: usize = 4;

/// A modulus of 0 counts as 1.
#[inline]
fn powmods<const N: usize>(bases: [u64; N], exponents: [u64; N], moduli: [u64; N]) -> [u64; N] {
    let twos = moduli.map(|modulus| modulus.max(1).trailing_zeros());
    let odd: [Modulus; N] = array::from_fn(|index| Modulus::of_odd(moduli[index].max(1) >> twos[index]));
    let forms = if bases == [2; N] { powers_of_two(&odd, exponents) } else { powers(&odd, bases, exponents) };
    array::from_fn(|index| {
        let residue = odd[index].plain_residue(forms[index]);
        if twos[index] == 0 {
            return residue;
        }
        let mask = (1 << twos[index]) - 1;
        let mut square = bases[index];
        let mut power = 1_u64;
        let mut exponent = exponents[index];
        // Modulo 2^k, the squares soon stay at 0 or 1.
        while exponent > 0 && square & mask > 1 {
            power = power.wrapping_mul(select_unpredictable(exponent & 1 == 1, square, 1));
            square = square.wrapping_mul(square);
            exponent >>= 1;
        }
        let power = if exponent > 0 { power.wrapping_mul(square) } else { power };
        residue + odd[index].value() * (power.wrapping_sub(residue).wrapping_mul(odd[index].inverse()) & mask)
    })
}

/// Returns `base^exponent` modulo `modulus`, or 0 if the modulus is 0.
pub(super) fn powmod_u64(base: u64, exponent: u64, modulus: u64) -> u64 {
    powmods([base], [exponent], [modulus])[0]
}

/// Writes the power of each triple, or 0 if its modulus is 0. The slices must have the same length.
pub fn powmod_each(bases: &[u64], exponents: &[u64], moduli: &[u64], results: &mut [u64]) {
    assert!([bases, exponents, moduli].iter().all(|values| values.len() == results.len()));
    let (groups, rest) = results.as_chunks_mut::<INTERLEAVED>();
    for (index, group) in groups.iter_mut().enumerate() {
        let of_group = |values: &[u64]| values.as_chunks().0[index];
        *group = powmods(of_group(bases), of_group(exponents), of_group(moduli));
    }
    for (index, result) in (groups.len() * INTERLEAVED..).zip(rest) {
        *result = powmod_u64(bases[index], exponents[index], moduli[index]);
    }
}

/// Returns `None` if the modulus is not positive, or the exponent is negative.
pub(super) fn powmod(base: i128, exponent: i128, modulus: i128) -> Option<i128> {
    if modulus <= 0 || exponent < 0 {
        return None;
    }
    let base = if (0..modulus).contains(&base) { base } else { base.rem_euclid(modulus) };
    if let [Ok(base), Ok(exponent), Ok(modulus)] = [base, exponent, modulus].map(u64::try_from) {
        return Some(powmod_u64(base, exponent, modulus).into());
    }
    Some(wide_powmod(base.cast_unsigned(), exponent.cast_unsigned(), modulus.cast_unsigned()).cast_signed())
}

/// Follows [`powmods`] with R = 2^128. The modulus must be positive.
fn wide_powmod(base: u128, exponent: u128, modulus: u128) -> u128 {
    let twos = modulus.trailing_zeros();
    if base == 2 && twos == 0 {
        return WideModulus::power_of_two(modulus, exponent);
    }
    let odd = WideModulus::of_odd(modulus >> twos);
    let form = odd.montgomery_form(base);
    let mut power = odd.one;
    let mut wrapped = 1_u128;
    for bit in (0..exponent.bit_width()).rev() {
        power = odd.product(power, power);
        wrapped = wrapped.wrapping_mul(wrapped);
        if exponent >> bit & 1 == 1 {
            power = odd.product(power, form);
            wrapped = wrapped.wrapping_mul(base);
        }
    }
    let residue = odd.product(power, 1);
    residue + odd.value * (wrapped.wrapping_sub(residue).wrapping_mul(odd.inverse) & ((1 << twos) - 1))
}
