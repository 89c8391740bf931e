//! Checks the conditions of [`proof`] for many prime factors at once.
//!
//! Let N be n - 1 or n + 1, and g an element with g^N = 1. It is a *witness* for a prime q if g^(N/q) is not 1 modulo
//! any prime factor of n. To get all these powers, let P be the product of the primes, and compute g^(N/P). Then split
//! the list of primes in two, and recurse into each half with the element raised to the product of the other half. For k
//! primes that takes the time of log2(k) powers, not of k.
//!
//! For n + 1, the element is t = s / s', where s = a + sqrt(D) and s' is its conjugate. The coefficient of sqrt(D) in
//! s^k is 0 modulo p exactly if t^k = 1. Since t has norm 1, and D is coprime to p, that holds exactly if t^k + t^-k = 2.
//! So the trace t + 1/t = 2 (a^2 + D) / (a^2 - D) stands for t, and a Lucas sequence gives its powers.
//!
//! If F^2 > n, no search for a divisor is needed. The cofactor of a nontrivial divisor that is 1 modulo F is below F,
//! so it is n modulo F.

use rug::{Complete, Integer};

use super::{
    Primality, divisors,
    modular::{exponent_bit_units, lucas, power},
    probable::jacobi_units,
    proof::{self, PartialFactorization, PrimePower},
};
use crate::budget::{
    long::ModulusCosts,
    work::{EvalStop, WorkBudget, gcd_units, integer_bits, product_units},
};

/// The number of elements that are tried. Each fails to be a witness for a prime q with probability 1/q.
const ELEMENTS: usize = 64;
/// Quadratic non-residues are sought below this. For n = k! ± 1, there is none up to k.
const NON_RESIDUE_END: u32 = 1 << 20;

/// See [`ProofRules::conclude`](proof::ProofRules::conclude).
pub(super) fn conclude(
    work: &mut WorkBudget<'_>,
    n: &Integer,
    neighbours: &[PartialFactorization; 2],
) -> Result<Option<Primality>, EvalStop> {
    let known = proof::prime_powers(neighbours);
    let root = n.sqrt_ref().complete();
    let mut factors: Vec<&PrimePower<'_>> = Vec::new();
    let mut factored = Integer::from(1);
    // Each of n - 1 and n + 1 costs a full modular power, so try each alone before both.
    for excluded in [Some(true), Some(false), None] {
        if factored > root {
            break;
        }
        factors.clear();
        factored = Integer::from(1);
        for factor in known.iter().filter(|factor| Some(factor.neighbour.is_plus_one) != excluded) {
            if factored <= root {
                factored *= &factor.power;
                factors.push(factor);
            }
        }
    }
    if !divisors::is_searchable(n, &factored) {
        return Ok(None);
    }
    let long_costs = work.long.is_some().then(|| ModulusCosts::of(n));
    for neighbour in neighbours {
        let own = factors.iter().filter(|factor| factor.neighbour.is_plus_one == neighbour.is_plus_one);
        let primes = own.map(|factor| factor.prime).collect();
        if let Some(failure) = (WitnessGroup { n, neighbour, long_costs }).find_witnesses(work, primes)? {
            return Ok(Some(failure));
        }
    }
    if factored <= root {
        return divisors::search(work, n, &factored).map(Some);
    }
    let cofactor = n % factored;
    Ok(Some((cofactor == 1 || cofactor == *n || !n.is_divisible(&cofactor)).into()))
}

/// The group that has `neighbour.number` elements if n is prime.
struct WitnessGroup<'f> {
    n: &'f Integer,
    neighbour: &'f PartialFactorization,
    /// `None` unless the proof is long work.
    long_costs: Option<ModulusCosts>,
}

impl WitnessGroup<'_> {
    /// Returns `None` if each prime has a witness, and otherwise what is known about n.
    fn find_witnesses(
        &self,
        work: &mut WorkBudget<'_>,
        mut primes: Vec<&Integer>,
    ) -> Result<Option<Primality>, EvalStop> {
        if primes.is_empty() {
            return Ok(None);
        }
        let Some(discriminant) = self.next_non_residue(work, 2, 0)? else {
            return Ok(Some(Primality::Probable));
        };
        let mut base = 0;
        for _ in 0..ELEMENTS {
            // If n is prime, an element is a witness for 2 exactly if it, or the norm of s, is a non-residue.
            let subtrahend = if self.neighbour.is_plus_one { discriminant } else { 0 };
            let Some(next) = self.next_non_residue(work, base + 1, subtrahend)? else { break };
            base = next;
            let element = self.element(work, base, discriminant)?;
            let element = self.power(work, &element, &(&self.neighbour.number / product(&primes)))?;
            let mut failed = Vec::new();
            if !self.test(work, &element, &primes, &mut failed)? {
                return Ok(Some(Primality::Composite));
            }
            if failed.is_empty() {
                return Ok(None);
            }
            primes = failed;
        }
        Ok(Some(Primality::Probable))
    }

    /// Returns the smallest a from `first` on with the Jacobi symbol -1. If `discriminant` is not 0, the symbol is that
    /// of the norm a^2 - D.
    fn next_non_residue(
        &self,
        work: &mut WorkBudget<'_>,
        first: u32,
        discriminant: u32,
    ) -> Result<Option<u32>, EvalStop> {
        for base in first..NON_RESIDUE_END {
            work.charge(jacobi_units(self.n))?;
            let number = Integer::from(base);
            let number = if discriminant == 0 { number } else { number.square() - discriminant };
            if number.jacobi(self.n) == -1 {
                return Ok(Some(base));
            }
        }
        Ok(None)
    }

    /// Returns a for n - 1, and the trace for n + 1.
    fn element(&self, work: &mut WorkBudget<'_>, base: u32, discriminant: u32) -> Result<Integer, EvalStop> {
        if !self.neighbour.is_plus_one {
            return Ok(base.into());
        }
        work.charge(2 * product_units(integer_bits(self.n)))?;
        let square = Integer::from(base).square();
        let inverse = Integer::from(&square - discriminant).invert(self.n);
        let inverse = inverse.expect("a number with the Jacobi symbol -1 is coprime to n");
        Ok((inverse * (square + discriminant) * 2_u32).modulo(self.n))
    }

    fn power(
        &self,
        work: &mut WorkBudget<'_>,
        element: &Integer,
        exponent: &Integer,
    ) -> Result<Integer, EvalStop> {
        let units = integer_bits(exponent) * exponent_bit_units(integer_bits(self.n));
        let long_costs = self.long_costs;
        if self.neighbour.is_plus_one {
            work.charge(long_costs.map_or(2 * units, |costs| costs.lucas_units(exponent)))?;
            lucas(work, element, exponent, self.n)
        } else {
            work.charge(long_costs.map_or(units, |costs| costs.power_units(integer_bits(exponent))))?;
            power(work, element, exponent, self.n)
        }
    }

    /// `element` is g^(N/P), where P is the product of `primes`. Adds to `failed` the primes for which g is no witness.
    /// Returns whether g^N is 1, as it is for a prime n.
    fn test<'p>(
        &self,
        work: &mut WorkBudget<'_>,
        element: &Integer,
        primes: &[&'p Integer],
        failed: &mut Vec<&'p Integer>,
    ) -> Result<bool, EvalStop> {
        if let [prime] = primes {
            let identity = if self.neighbour.is_plus_one { 2_u32 } else { 1 };
            work.charge(2 * gcd_units(integer_bits(self.n)))?;
            if Integer::from(element - identity).gcd(self.n) != 1 {
                failed.push(prime);
            }
            return Ok(self.power(work, element, prime)? == identity);
        }
        let (left, right) = primes.split_at(primes.len() / 2);
        for (half, other) in [(left, right), (right, left)] {
            let element = self.power(work, element, &product(other))?;
            if !self.test(work, &element, half, failed)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn product(primes: &[&Integer]) -> Integer {
    primes.iter().copied().product()
}
