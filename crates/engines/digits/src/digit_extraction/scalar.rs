//! Sums BBP terms portably, computing powers of two with 64-bit Montgomery multiplication.
//!
//! Each step is a chain of three dependent multiplications, so four terms are interleaved to hide the
//! latency. Here R = 2^64, and q is the odd part of a denominator.
//!
//! *A modulus of fixed size.* For q < 2^60, powers are computed modulo `M = q (2^j + 1)`, with j chosen so
//! that M lies between 2^58 and 2^60 (j = 0 denotes the factor 1). Congruence modulo M implies congruence
//! modulo q. R modulo M is then 2^58 doubled six times, each time with one conditional subtraction, so the
//! setup needs no division. `1/q mod R` is `(2^j + 1) / M`.
//!
//! *Lazy reduction.* If x represents `2^g R`, a step computes `x' = floor(x^2 / R) + M - floor(t M / R)` with
//! `t = x^2 (1/M) mod R`. Since `x^2` and `t M` have the same low half, x' equals `(x^2 - t M) / R + M`,
//! which is positive and represents `2^(2g) R`. It is doubled if the exponent bit is set. If `M < R/16` and
//! `x < R/4`, then `x' < R/16 + R/16 = R/8`, and `x' < R/4` after doubling. So the bound is invariant without
//! any comparison. For q from 2^60 to 2^63, a borrow test and a conditional subtraction keep x below the
//! modulus.
//!
//! *Limbs, without a final reduction.* Let y be any representative of `2^e R mod q` with `0 < y < R`, and
//! `t = y (-1/q) mod R`. Then `r' = (y + t q) / R < 1 + q` represents `2^e`, which is not 0 modulo q if
//! `q > 1`. So `r' != q`, and r' is the canonical residue. Repeating this step yields one limb after another.
//! The low halves of y and `t q` are nonzero, so they sum to exactly R, and r' is the high half of `t q`
//! plus 1. A limb thus costs two multiplications and no carry test.

use super::{
    component::ComponentTerms,
    wide::{ParitySums, low},
};

/// The number of interleaved terms.
const LANES: usize = 4;
/// The maximum denominator bits for lazy reduction.
const LAZY_BITS: u32 = 60;
/// The exponentiation starts from `2^START_BITS`, which is below every scaled modulus.
const START_BITS: u32 = LAZY_BITS - 2;

/// Adds the terms `first..end`.
pub(super) fn add_terms(component: &ComponentTerms, first: u64, end: u64, sums: &mut ParitySums) {
    if component.denominator_bits(end - 1) <= LAZY_BITS {
        add_by::<false>(component, first, end, sums);
    } else {
        add_by::<true>(component, first, end, sums);
    }
}

fn add_by<const REDUCE: bool>(component: &ComponentTerms, first: u64, end: u64, sums: &mut ParitySums) {
    match component.limbs {
        1 => add_wide::<REDUCE, 1>(component, first, end, sums),
        2 => add_wide::<REDUCE, 2>(component, first, end, sums),
        3 => add_wide::<REDUCE, 3>(component, first, end, sums),
        _ => add_wide::<REDUCE, 4>(component, first, end, sums),
    }
}

fn add_wide<const REDUCE: bool, const LIMBS: usize>(
    component: &ComponentTerms,
    first: u64,
    end: u64,
    sums: &mut ParitySums,
) {
    let exponent_bits = 64 - component.exponent(first).leading_zeros();
    let mut limbs = [[0_u128; LIMBS]; 2];
    let interleaved_end = first + (end - first) / LANES as u64 * LANES as u64;
    for k in (first..interleaved_end).step_by(LANES) {
        let terms: [_; LANES] = quotients::<REDUCE, LIMBS, LANES>(component, k, exponent_bits);
        for (lane, term) in terms.iter().enumerate() {
            add_to(&mut limbs[lane % 2], term);
        }
    }
    for k in interleaved_end..end {
        let [term] = quotients::<REDUCE, LIMBS, 1>(component, k, exponent_bits);
        add_to(&mut limbs[usize::from((k - first) % 2 == 1)], &term);
    }
    for (k, limbs) in (first..).zip(limbs) {
        for (limb, shift) in limbs.into_iter().zip((0..).step_by(64)) {
            sums.of(k).add_shifted(limb, shift);
        }
    }
}

fn add_to<const LIMBS: usize>(sums: &mut [u128; LIMBS], term: &[u64; LIMBS]) {
    for (sum, limb) in sums.iter_mut().zip(term) {
        *sum += u128::from(*limb);
    }
}

/// The state of the exponentiation for one term. Inverses are modulo 2^64.
#[derive(Clone, Copy, Default)]
struct ScalarTerm {
    exponent: u64,
    denominator: u64,
    inverse: u64,
    modulus: u64,
    modulus_inverse: u64,
    power: u64,
}

/// Computes floor(2^exponent / denominator) modulo 2^(64 LIMBS) for `LANES` consecutive terms. Every exponent
/// must have at most `exponent_bits` bits and be at least 64 LIMBS.
#[inline]
fn quotients<const REDUCE: bool, const LIMBS: usize, const LANES: usize>(
    component: &ComponentTerms,
    first: u64,
    exponent_bits: u32,
) -> [[u64; LIMBS]; LANES] {
    let mut lanes = [ScalarTerm::default(); LANES];
    for (lane, k) in lanes.iter_mut().zip(first..) {
        *lane = init_term::<REDUCE>(component, k, exponent_bits);
    }
    for bit_index in (0..exponent_bits - 2).rev() {
        for lane in &mut lanes {
            let square = u128::from(lane.power) * u128::from(lane.power);
            let factor = low(square).wrapping_mul(lane.modulus_inverse);
            let product = high(u128::from(factor) * u128::from(lane.modulus));
            let bit = lane.exponent >> bit_index & 1;
            lane.power = if REDUCE {
                let (difference, is_below) = high(square).overflowing_sub(product);
                let power = if is_below { difference.wrapping_add(lane.modulus) } else { difference };
                reduced(power << bit, lane.modulus)
            } else {
                (high(square) + lane.modulus - product) << bit
            };
        }
    }
    lanes.map(quotient_limbs)
}

/// Sets up the lane for `k`, with the top two exponent bits already processed. The power is in Montgomery
/// form.
#[inline]
fn init_term<const REDUCE: bool>(component: &ComponentTerms, k: u64, exponent_bits: u32) -> ScalarTerm {
    let denominator = component.denominator(k);
    let twos = denominator.trailing_zeros();
    let denominator = denominator >> twos;
    let exponent = component.exponent(k) - u64::from(twos);
    let shift = (LAZY_BITS - 1).saturating_sub(64 - denominator.leading_zeros());
    let factor = if REDUCE || shift == 0 { 1 } else { (1 << shift) + 1 };
    let modulus = denominator * factor;
    let modulus_inverse = inverse(modulus);
    // With c = `factor`, the inverse of q is c times the inverse of the modulus q c. It is stored negated.
    let inverse = modulus_inverse.wrapping_mul(factor).wrapping_neg();
    // With `REDUCE` the modulus is not scaled, so it may be small at the start of a range.
    let start_bits = if REDUCE { modulus.ilog2() } else { START_BITS };
    let mut power = 1 << start_bits;
    for _ in start_bits..64 {
        power = reduced(power << 1, modulus);
    }
    let head = exponent >> (exponent_bits - 2);
    for step in 0..3 {
        power = reduced(power << u32::from(step < head), modulus);
    }
    ScalarTerm { exponent, denominator, inverse, modulus, modulus_inverse, power }
}

/// Hensel division, lowest limb first: each limb t makes `remainder + t q` divisible by 2^64.
#[inline]
fn quotient_limbs<const LIMBS: usize>(lane: ScalarTerm) -> [u64; LIMBS] {
    // For q > 1 no power of two is a multiple of q, so the low half always carries. The first step, whose
    // limb is discarded, leaves the remainder between 0 and q.
    let step = |remainder: u64| {
        let limb = remainder.wrapping_mul(lane.inverse);
        (limb, high(u128::from(limb) * u128::from(lane.denominator)) + 1)
    };
    let mut remainder = step(lane.power).1;
    let mut limbs = [0; LIMBS];
    for limb in &mut limbs {
        (*limb, remainder) = step(remainder);
    }
    // For q = 1 the quotient is 2^exponent, which is zero modulo 2^(64 LIMBS).
    if lane.denominator == 1 { [0; LIMBS] } else { limbs }
}

#[inline]
fn reduced(value: u64, modulus: u64) -> u64 {
    // For a value below the modulus, the difference wraps and exceeds the value.
    value.min(value.wrapping_sub(modulus))
}

/// The inverse of an odd number modulo 2^64, by Newton iteration from five correct bits.
#[inline]
fn inverse(odd: u64) -> u64 {
    let mut inverse = odd.wrapping_mul(3) ^ 2;
    for _ in 0..4 {
        inverse = inverse.wrapping_mul(2_u64.wrapping_sub(odd.wrapping_mul(inverse)));
    }
    inverse
}

#[inline]
fn high(value: u128) -> u64 {
    low(value >> 64)
}
