//! Decides by Miller-Rabin tests whether an odd word is prime.
//!
//! No composite number below the bound is a strong probable prime to all of these bases:
//!
//! | bound | bases | source |
//! |---|---|---|
//! | 4,759,123,141 | 2, 7, 61 | Jaeschke, "On strong pseudoprimes to several bases", 1993 |
//! | 1,122,004,669,633 | 2, 13, 23, 1662803 | the same |
//! | 2^64 | 2, 325, 9375, 28178, 450775, 9780504, 1795265022 | Sinclair, 2011, from Feitsma's list of pseudoprimes |
//!
//! Each set is used only above the previous bound, so no base is a multiple of the number.

use super::{
    Modulus,
    powers::{powers, powers_of_two},
};

/// Decides whether an odd `n` above 61 is prime.
pub fn passes_miller_rabin(n: u64) -> bool {
    assert!(n > 61);
    let modulus = Modulus::of_odd(n);
    let [power] = powers_of_two(&[modulus], [odd_exponent(n)]);
    is_strong(&modulus, power) && passes_further_bases(&modulus)
}

/// Tests the bases other than 2.
pub fn passes_further_bases(modulus: &Modulus) -> bool {
    match modulus.value() {
        ..4_759_123_141 => passes_bases(modulus, [7, 61]),
        4_759_123_141..1_122_004_669_633 => passes_bases(modulus, [13, 23, 1_662_803]),
        _ => {
            passes_bases(modulus, [325, 9375, 28_178])
                && passes_bases(modulus, [450_775, 9_780_504, 1_795_265_022])
        }
    }
}

fn passes_bases<const N: usize>(modulus: &Modulus, bases: [u64; N]) -> bool {
    let powers = powers(&[*modulus; N], bases, [odd_exponent(modulus.value()); N]);
    powers.into_iter().all(|power| is_strong(modulus, power))
}

/// Returns the odd d with n - 1 = d * 2^s.
#[inline]
pub fn odd_exponent(n: u64) -> u64 {
    (n - 1) >> (n - 1).trailing_zeros()
}

/// Takes the Montgomery form of a^d. Returns whether that is 1, or one of its first s repeated squares is -1.
#[inline]
pub fn is_strong(modulus: &Modulus, mut power: u64) -> bool {
    let minus_one = modulus.value() - modulus.one();
    let mut is_strong = power == modulus.one() || power == minus_one;
    for _ in 1..(modulus.value() - 1).trailing_zeros() {
        power = modulus.product(power, power);
        is_strong |= power == minus_one;
    }
    is_strong
}
