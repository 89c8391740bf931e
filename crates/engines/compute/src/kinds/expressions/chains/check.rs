//! Checks that the residues of one chain prove its modulus composite.
//!
//! # The check
//!
//! The chain is a^E modulo an odd N, with E = (N - 1)/2 and 0 < a < N. Cut E into s pieces e(0), …, e(s - 1) of M bits, the
//! highest first. With u(0) = 1, the true residues satisfy
//!
//! ```text
//! u(i + 1) = u(i)^(2^M) a^e(i),   and so   u(s) = a^E.
//! ```
//!
//! Let S = lcm(1, …, 4096) and g = gcd(S, N - 1). The witness claims u(1) to u(s), and the auditor takes three steps.
//!
//! 1. It requires 0 < u(i) < N for all i.
//! 2. If u(s)^g = 1, the witness proves nothing, and the auditor computes the chain itself.
//! 3. In each of three rounds it draws numbers r(i) from 0 to 4095, and requires
//!    `(Π u(i)^r(i))^(2^M) a^(Σ r(i) e(i)) = Π u(i + 1)^r(i)`, for i from 0 to s - 1.
//!
//! True residues always satisfy the steps 1 and 3. The random product is Atnashev's, and Li and Gallot extend such proofs to any
//! exponent (arXiv 2209.15623).
//!
//! # A prime passes with a probability of at most 2^-36
//!
//! Let N be prime. By step 1 every u(i) is a unit, so the errors d(i) = u(i + 1) / (u(i)^(2^M) a^e(i)) exist. A round holds
//! exactly if Π d(i)^r(i) = 1.
//!
//! *If no d(i) has an order above 4096,* each order divides S. It also divides N - 1, the order of the group, so d(i)^g = 1. By
//! induction, u(s) is a^E times powers of the d(i). The square of a^E is 1, and g is even. So u(s)^g = 1, and step 2 has set the
//! witness aside. This covers the true residues, a result times -1, and every other root of unity of a low order.
//!
//! *If some d(j) has an order above 4096,* its powers from 0 to 4095 all differ. Whatever the other r(i) are, at most one r(j)
//! lets the round hold. The witness was fixed before the draw, so it passes three rounds with a probability of at most 4096^-3.
//!
//! Longer r(i) would not lower the bound, since an error of order 4097 passes one round in 4097 anyway. And S itself has 5,925
//! bits, while g has a few for most numbers.
//!
//! # The bound holds for a task with any number of chains
//!
//! Call a chain of the witness *false* if its N is prime and it gets to step 3. If the auditor meets no false chain, every
//! "composite" that it takes is true. Otherwise consider the first false chain that it begins to check. Each chain has its own
//! r(i), so these are independent of all that has led the auditor there. A single failed round fails the whole audit, and the
//! auditor does not fall back to computing the chain. So the audit passes only if that one chain does, and more false chains give
//! a liar no further chance.
//!
//! # What is not proven
//!
//! Modulo a composite N, a wrong residue may pass. So no value is ever read from a witness. A prover may thereby call a
//! pseudoprime composite before the test that exposes it. That is true as well, and only saves counted work.

use std::sync::LazyLock;

use arithmetic::{
    control::{Cancelled, Control},
    modular::{LongModulus, Power, Residue},
};
use job::task::CHAIN_AUDIT_ERROR_LOG2;
use rug::Integer;

use super::weighted_product::{multiplications, weighted_product};
use crate::kinds::rng::ChallengeRng;

/// The length of each r(i).
const WEIGHT_BITS: u32 = 12;
const ROUNDS: u32 = 3;
/// No check is cheaper with more pieces, for a number of any length that the evaluator allows.
const PIECES_MAX: u32 = 4096;
/// A shorter chain gains too little from a witness.
pub(super) const CHAIN_BITS_MIN: u32 = 2048;

const _: () = assert!(ROUNDS * WEIGHT_BITS == CHAIN_AUDIT_ERROR_LOG2.unsigned_abs());

/// S, a multiple of every order that the rounds may miss.
static LOW_ORDERS: LazyLock<Integer> =
    LazyLock::new(|| (1..=1 << WEIGHT_BITS).fold(Integer::from(1), Integer::lcm_u));

/// What the residues of a chain show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ChainFinding {
    Composite,
    /// The auditor must compute the chain.
    Inconclusive,
    /// No honest prover has these residues.
    Forged,
}

/// The check of one chain.
pub(super) struct ChainCheck<'c> {
    power: &'c Power,
    /// g
    root_order: Integer,
}

impl<'c> ChainCheck<'c> {
    /// Returns `None` if the chain is short, or is not of the form that the proof assumes.
    pub(super) fn of(power: &'c Power) -> Option<Self> {
        let Power { base, exponent, modulus } = power;
        if modulus.significant_bits() < CHAIN_BITS_MIN {
            return None;
        }
        let group_order = Integer::from(modulus - 1_u32);
        let is_euler_test = *base > 0 && base < modulus && Integer::from(exponent << 1_u32) == group_order;
        is_euler_test.then(|| Self { power, root_order: group_order.gcd(&LOW_ORDERS) })
    }

    /// Estimates the cost of the check in squarings. A product counts as one and a half.
    fn squarings(&self, pieces: u32) -> u64 {
        let products = 2 * multiplications(pieces, WEIGHT_BITS);
        let round = u64::from(self.power.piece_bits(pieces)) + products * 3 / 2;
        u64::from(ROUNDS) * round + u64::from(self.root_order.significant_bits())
    }

    /// Returns whether a check with this number of pieces is clearly cheaper than the chain.
    fn pays(&self, pieces: u32) -> bool {
        (1..=PIECES_MAX).contains(&pieces)
            && self.squarings(pieces) <= u64::from(self.power.exponent.significant_bits()) * 3 / 4
    }

    /// Returns the number of pieces up to `pieces_max` whose check is the cheapest, if that pays.
    pub(super) fn best_pieces(&self, pieces_max: u32) -> Option<u32> {
        let worthwhile = self.power.exponent.significant_bits().isqrt().min(PIECES_MAX);
        let best = (1..=pieces_max.min(worthwhile)).min_by_key(|pieces| self.squarings(*pieces));
        best.filter(|pieces| self.pays(*pieces))
    }

    /// Checks u(1) to u(s). That takes less time than the chain, whatever the residues are.
    pub(super) fn run(
        &self,
        residues: &[Integer],
        rng: &mut ChallengeRng,
        control: &Control,
    ) -> Result<ChainFinding, Cancelled> {
        let number = &self.power.modulus;
        if residues.iter().any(|residue| *residue <= 0 || residue >= number) {
            return Ok(ChainFinding::Forged);
        }
        let pieces = u32::try_from(residues.len()).unwrap_or(u32::MAX);
        let Some(result) = residues.last().filter(|_| self.pays(pieces)) else {
            return Ok(ChainFinding::Inconclusive);
        };
        let modulus = LongModulus::new(number, control);
        if modulus.integer(&modulus.power(result, &self.root_order)?) == 1 {
            return Ok(ChainFinding::Inconclusive);
        }
        let equations = ChainEquations {
            power: self.power,
            piece_bits: self.power.piece_bits(pieces),
            residues: residues.iter().map(|residue| modulus.residue(residue)).collect(),
            modulus: &modulus,
            control,
        };
        for _ in 0..ROUNDS {
            let mut draw = || u32::try_from(rng.below(1 << WEIGHT_BITS)).expect("a weight is short");
            let weights: Vec<u32> = residues.iter().map(|_| draw()).collect();
            if !equations.hold_with(&weights)? {
                return Ok(ChainFinding::Forged);
            }
        }
        Ok(ChainFinding::Composite)
    }
}

/// The equations between the successive residues of a chain.
struct ChainEquations<'e> {
    power: &'e Power,
    piece_bits: u32,
    /// u(1) to u(s)
    residues: Vec<Residue>,
    modulus: &'e LongModulus<'e>,
    control: &'e Control,
}

impl ChainEquations<'_> {
    /// Returns whether the product of the equations holds, with each raised to its weight r(i).
    fn hold_with(&self, weights: &[u32]) -> Result<bool, Cancelled> {
        let Self { power: Power { base, exponent, .. }, piece_bits, modulus, .. } = *self;
        let mut exponent_sum = Integer::new();
        for (weight, later_pieces) in weights.iter().rev().zip(0..) {
            exponent_sum +=
                Integer::from(exponent >> (later_pieces * piece_bits)).keep_bits(piece_bits) * *weight;
        }
        // The factor of u(0) is 1.
        let starts = self.weighted_product(&weights[1..])?;
        let carried = modulus.power(base, &Integer::from(&exponent_sum >> piece_bits))?;
        let left =
            modulus.extend_power(modulus.product(&starts, &carried), base, &exponent_sum, piece_bits)?;
        let left = modulus.integer(&left);
        // True residues are units, and a faulty product is often 0.
        Ok(!left.is_zero() && left == modulus.integer(&self.weighted_product(weights)?))
    }

    /// Returns the product of the first residues, each raised to its weight.
    fn weighted_product(&self, weights: &[u32]) -> Result<Residue, Cancelled> {
        let one = self.modulus.residue(&Integer::from(1));
        weighted_product(&self.residues, weights, one, |left, right| {
            self.control.check().map(|()| self.modulus.product(left, right))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn euler_test(modulus: Integer) -> Power {
        Power { base: 5.into(), exponent: Integer::from(&modulus >> 1), modulus }
    }

    #[test]
    fn the_best_check_takes_a_small_share_of_the_squarings() {
        for (shift, percent_max) in [(2_100, 50), (20_000, 15), (330_000, 4), (1_257_787, 2)] {
            let power = euler_test((Integer::from(3) << shift) + 1_u32);
            let check = ChainCheck::of(&power).expect("it is long");
            let squarings = check.squarings(check.best_pieces(u32::MAX).expect("it pays"));
            assert!(
                100 * squarings <= percent_max * u64::from(check.power.exponent.significant_bits()),
                "{shift}: {squarings}"
            );
            assert_eq!(check.best_pieces(3), None);
        }
    }

    #[test]
    fn only_eulers_test_of_a_long_number_has_a_check() {
        let power = euler_test((Integer::from(3) << 2_100_u32) + 1_u32);
        for other in [
            euler_test((Integer::from(3) << 2_000_u32) + 1_u32),
            euler_test(Integer::from(3) << 2_100_u32),
            Power { base: 0.into(), ..power.clone() },
            Power { base: power.modulus.clone(), ..power.clone() },
            Power { exponent: power.exponent.clone() - 1_u32, ..power },
        ] {
            assert!(ChainCheck::of(&other).is_none());
        }
    }
}
