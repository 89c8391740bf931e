//! Proves large integers prime from the prime factors of n - 1 and n + 1.
//!
//! Let n be odd. Let F1 divide n - 1 and F2 divide n + 1, where F1 and F2 are coprime and consist of full
//! prime powers.
//!
//! - **n - 1** (Pocklington). Suppose that each prime q in F1 has a base a with a^(n-1) = 1 modulo n and
//!   a^((n-1)/q) - 1 coprime to n. Modulo any prime p that divides n, the order of a then divides n - 1 but
//!   not (n - 1)/q. The full power of q therefore divides that order, and hence p - 1. So p = 1 modulo F1.
//! - **n + 1** (Morrison). Let D have the Jacobi symbol (D/n) = -1. Suppose that each prime q in F2 has an s
//!   = a + sqrt(D) with a norm coprime to n, such that the coefficient of sqrt(D) is 0 modulo n in s^(n+1)
//!   and coprime to n in s^((n+1)/q). Modulo p, take the group of such numbers up to rational factors. The
//!   full power of q divides the order of s in that group, which has p - (D/p) elements. So p = 1 or p = -1
//!   modulo F2.
//! - **Combined.** Since n = 1 modulo F1 and n = -1 modulo F2, each prime factor of n is 1 or n modulo F =
//!   F1 * F2. The same holds for every divisor, because n^2 = 1 modulo F. If n = d * e with d, e > 1, then
//!   either one factor is 1 modulo F, or both are n modulo F and n = n^2 = 1. So n is prime unless it has a
//!   nontrivial divisor that is 1 modulo F.
//!
//! This module factors n - 1 and n + 1 until [`ProofRules::conclude`] has enough primes.

use rug::Integer;

use super::{
    Primality,
    ecm::{self, CurveChoice},
};
use crate::{
    budget::work::{EvalStop, WorkBudget, integer_bits, linear_units},
    words,
};

/// A proof may use `1 / PROOF_SHARES` of the remaining budget.
pub(super) const PROOF_SHARES: u64 = 2;
/// The trial division bound for n - 1 and n + 1. ECM finds the larger factors.
pub(super) const TRIAL_LIMIT: u32 = 1 << 14;
/// Proving one factor prime may use `1 / FACTOR_SHARES` of the remaining budget, which leaves work for other
/// factors.
const FACTOR_SHARES: u64 = 8;

type ProofResult = Result<Option<Primality>, EvalStop>;

/// The replaceable steps of a proof.
pub(super) struct ProofRules {
    /// Returns whether a number is prime, or `None` if that needs a proof.
    pub(super) quick_test: fn(&mut WorkBudget<'_>, &Integer) -> Result<Option<bool>, EvalStop>,
    /// Returns the cost of one curve of ECM on a number of the given bit length.
    pub(super) curve_units: fn(u64, CurveChoice) -> u64,
    /// Checks the conditions in the module comment. Returns `None` if too few factors are known.
    pub(super) conclude: fn(&mut WorkBudget<'_>, &Integer, &[PartialFactorization; 2]) -> ProofResult,
}

/// A partial factorization of n - 1 or n + 1.
pub(super) struct PartialFactorization {
    pub(super) number: Integer,
    pub(super) is_plus_one: bool,
    /// Factors that are proven prime.
    primes: Vec<Integer>,
    /// Remaining factors that are known to be composite.
    composites: Vec<Integer>,
}

/// A prime factor of n - 1 or n + 1, with its full power.
pub(super) struct PrimePower<'f> {
    pub(super) neighbour: &'f PartialFactorization,
    pub(super) prime: &'f Integer,
    pub(super) power: Integer,
}

impl ProofRules {
    /// Tests `n` for primality. A proof may use `1 / shares` of the remaining work budget.
    pub(super) fn primality(
        &self,
        work: &mut WorkBudget<'_>,
        n: &Integer,
        shares: u64,
    ) -> Result<Primality, EvalStop> {
        if let Some(is_prime) = (self.quick_test)(work, n)? {
            return Ok(is_prime.into());
        }
        let proven = work.attempt(shares, |work| self.prove(work, n))?;
        Ok(proven.unwrap_or(Primality::Probable))
    }

    /// Tries to prove the primality of an odd probable prime above 2^64. Runs until it has a result or exhausts
    /// the work budget.
    pub(super) fn prove(&self, work: &mut WorkBudget<'_>, n: &Integer) -> Result<Primality, EvalStop> {
        let mut neighbours = [self.factor_by_trial(work, n, false)?, self.factor_by_trial(work, n, true)?];
        let mut curves = 0;
        loop {
            if let Some(primality) = (self.conclude)(work, n, &neighbours)? {
                return Ok(primality);
            }
            if neighbours.iter().all(|neighbour| neighbour.composites.is_empty()) {
                return Ok(Primality::Probable);
            }
            for neighbour in &mut neighbours {
                self.split(work, neighbour, curves)?;
            }
            curves += 1;
        }
    }

    /// Like [`Self::prove`], but with no factors except those of trial division. These may be as large as the bit length,
    /// which covers factorials and primorials. The number must be odd.
    pub(super) fn prove_by_trial(
        &self,
        work: &mut WorkBudget<'_>,
        n: &Integer,
    ) -> Result<Primality, EvalStop> {
        work.charge(trial_factoring_units(n))?;
        let neighbours =
            [false, true].map(|is_plus_one| small_factors(n, is_plus_one, wide_trial_limit(n)).0);
        Ok((self.conclude)(work, n, &neighbours)?.unwrap_or(Primality::Probable))
    }

    fn factor_by_trial(
        &self,
        work: &mut WorkBudget<'_>,
        n: &Integer,
        is_plus_one: bool,
    ) -> Result<PartialFactorization, EvalStop> {
        work.charge(u64::from(TRIAL_LIMIT) / 2 * linear_units(integer_bits(n)))?;
        let (mut neighbour, rest) = small_factors(n, is_plus_one, TRIAL_LIMIT);
        self.add_divisor(work, &mut neighbour, rest)?;
        Ok(neighbour)
    }

    /// Records a divisor as prime or composite. An unproven probable prime is useless and is dropped.
    fn add_divisor(
        &self,
        work: &mut WorkBudget<'_>,
        neighbour: &mut PartialFactorization,
        divisor: Integer,
    ) -> Result<(), EvalStop> {
        if divisor == 1 || neighbour.primes.contains(&divisor) {
            return Ok(());
        }
        match self.primality(work, &divisor, FACTOR_SHARES)? {
            Primality::Prime => neighbour.primes.push(divisor),
            Primality::Composite => neighbour.composites.push(divisor),
            Primality::Probable => {}
        }
        Ok(())
    }

    /// Tries one more curve on each composite factor. `curves` is the number of curves that were tried before.
    fn split(
        &self,
        work: &mut WorkBudget<'_>,
        neighbour: &mut PartialFactorization,
        curves: u32,
    ) -> Result<(), EvalStop> {
        for composite in std::mem::take(&mut neighbour.composites) {
            let bits = integer_bits(&composite);
            let choice = CurveChoice::after(curves, bits);
            work.charge((self.curve_units)(bits, choice))?;
            match ecm::divisor(work, &composite, choice)? {
                Some(divisor) => {
                    let other = Integer::from(&composite / &divisor);
                    self.add_divisor(work, neighbour, divisor)?;
                    self.add_divisor(work, neighbour, other)?;
                }
                None => neighbour.composites.push(composite),
            }
        }
        Ok(())
    }
}

fn wide_trial_limit(n: &Integer) -> u32 {
    n.significant_bits().max(TRIAL_LIMIT)
}

/// Returns a bound on the cost of the trial division of both n - 1 and n + 1.
pub(super) fn trial_factoring_units(n: &Integer) -> u64 {
    u64::from(wide_trial_limit(n)) * linear_units(integer_bits(n))
}

/// Divides n - 1 or n + 1 by the primes below `limit`, and also returns what remains.
fn small_factors(n: &Integer, is_plus_one: bool, limit: u32) -> (PartialFactorization, Integer) {
    let number = if is_plus_one { Integer::from(n + 1_u32) } else { Integer::from(n - 1_u32) };
    let mut rest = number.clone();
    let mut primes = Vec::new();
    for candidate in
        words::primes().map_while(|prime| u32::try_from(prime).ok().filter(|prime| *prime < limit))
    {
        if rest.is_divisible_u(candidate) {
            let prime = Integer::from(candidate);
            rest.remove_factor_mut(&prime);
            primes.push(prime);
        }
    }
    (PartialFactorization { number, is_plus_one, primes, composites: Vec::new() }, rest)
}

/// Returns the known prime powers that may be part of F, the largest first.
pub(super) fn prime_powers(neighbours: &[PartialFactorization; 2]) -> Vec<PrimePower<'_>> {
    let mut factors = Vec::new();
    for neighbour in neighbours {
        for prime in &neighbour.primes {
            let (rest, _) = neighbour.number.clone().remove_factor(prime);
            let power = &neighbour.number / rest;
            // Both n - 1 and n + 1 are even. Skip the factor 2 of the one that is not divisible by 4.
            if *prime != 2 || power > 2 {
                factors.push(PrimePower { neighbour, prime, power });
            }
        }
    }
    factors.sort_by(|a, b| b.power.cmp(&a.power));
    factors
}
