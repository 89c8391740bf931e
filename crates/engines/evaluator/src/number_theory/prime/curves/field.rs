//! Takes square roots modulo a probable prime n. A failure shows that n is composite.

use std::collections::BTreeMap;

use rug::{Complete, Integer};

use super::{
    super::modular::{lucas, power},
    units::Costs,
};
use crate::budget::work::{EvalStop, WorkBudget, integer_bits};

/// For a modulus of up to this many bits, one call of GMP computes a power. It takes at most a tenth of a second.
const ONE_CALL_BITS_MAX: u32 = 8192;

/// Returns `base^exponent` modulo n. The search takes thousands of powers, and a wrong one cannot make a proof. So they
/// need neither the checks of a long power nor a card.
pub(super) fn search_power(
    work: &mut WorkBudget<'_>,
    base: &Integer,
    exponent: &Integer,
    n: &Integer,
) -> Result<Integer, EvalStop> {
    match base.pow_mod_ref(exponent, n) {
        Some(power) if n.significant_bits() <= ONE_CALL_BITS_MAX => Ok(power.into()),
        _ => power(work, base, exponent, n),
    }
}

/// The residues modulo an odd probable prime.
pub(super) struct Field {
    pub(super) n: Integer,
    pub(super) costs: Costs,
    /// The exponent of 2 in n - 1.
    twos: u32,
    /// A root of unity of the order 2^`twos`, once a square root has needed it.
    unity: Option<Integer>,
    /// The square roots of the prime discriminants that have been asked for.
    prime_roots: BTreeMap<i32, Integer>,
}

impl Field {
    pub(super) fn new(n: Integer) -> Self {
        let twos = (&n - 1_u32).complete().find_one(0).unwrap_or(0);
        Self { costs: Costs::of(integer_bits(&n)), n, twos, unity: None, prime_roots: BTreeMap::new() }
    }

    pub(super) fn power(
        &self,
        work: &mut WorkBudget<'_>,
        base: &Integer,
        exponent: &Integer,
    ) -> Result<Integer, EvalStop> {
        work.charge(self.costs.power)?;
        search_power(work, base, exponent, &self.n)
    }

    /// Returns the numbers from 1 on among which a search for a residue of some kind gives up. If the generalised Riemann
    /// hypothesis holds, they lie in no proper subgroup (Bach's bound).
    pub(super) fn small_residues(&self) -> impl Iterator<Item = Integer> + use<> {
        (1..=self.costs.bits.pow(2)).map(Integer::from)
    }

    /// Returns the first small k for which `value(k)` has this Jacobi symbol.
    pub(super) fn first_with_symbol(
        &self,
        work: &mut WorkBudget<'_>,
        symbol: i32,
        value: impl Fn(&Integer) -> Integer,
    ) -> Result<Option<Integer>, EvalStop> {
        for k in self.small_residues() {
            let value = value(&k);
            work.charge(if value.to_u64().is_some() { self.costs.symbol() } else { self.costs.gcd })?;
            if value.jacobi(&self.n) == symbol {
                return Ok(Some(k));
            }
        }
        Ok(None)
    }

    /// Returns the product of square roots of prime discriminants. Each of them always has the same root.
    pub(super) fn root_of_product(
        &mut self,
        work: &mut WorkBudget<'_>,
        factors: &[i32],
    ) -> Result<Option<Integer>, EvalStop> {
        let mut product = Integer::from(1);
        for &factor in factors {
            if !self.prime_roots.contains_key(&factor) {
                let Some(root) = self.square_root(work, factor.into())? else { return Ok(None) };
                self.prime_roots.insert(factor, root);
            }
            work.charge(self.costs.modular_product)?;
            product = product * &self.prime_roots[&factor] % &self.n;
        }
        Ok(Some(product))
    }

    /// Returns a square root of a number that is not 0 modulo n.
    pub(super) fn square_root(
        &mut self,
        work: &mut WorkBudget<'_>,
        square: Integer,
    ) -> Result<Option<Integer>, EvalStop> {
        let square = square.modulo(&self.n);
        let root = if u64::from(self.twos).pow(2) <= 6 * self.costs.bits {
            self.root_by_tonelli(work, &square)?
        } else {
            self.root_by_lucas(work, &square)?
        };
        Ok(root.filter(|root| root.square_ref().complete() % &self.n == square))
    }

    /// The method of Tonelli and Shanks takes one power, and about `twos`^2 / 4 squares.
    fn root_by_tonelli(
        &mut self,
        work: &mut WorkBudget<'_>,
        square: &Integer,
    ) -> Result<Option<Integer>, EvalStop> {
        let half_power = self.power(work, square, &(&self.n >> (self.twos + 1)).complete())?;
        // Always root^2 = square * error, and the order of the error divides 2^(level - 1).
        let mut root = (square * &half_power).complete() % &self.n;
        let mut error = half_power * &root % &self.n;
        if error == 1 {
            return Ok(Some(root));
        }
        let Some(mut unity) = self.unity(work)? else { return Ok(None) };
        for level in (2..=self.twos).rev() {
            work.charge(u64::from(level / 2 + 2) * self.costs.modular_product)?;
            let sign = (2..level).fold(error.clone(), |power, _| power.square() % &self.n);
            let next_unity = unity.square_ref().complete() % &self.n;
            if sign != 1 {
                root = root * unity % &self.n;
                error = error * &next_unity % &self.n;
            }
            unity = next_unity;
        }
        Ok(Some(root))
    }

    fn unity(&mut self, work: &mut WorkBudget<'_>) -> Result<Option<Integer>, EvalStop> {
        if self.unity.is_none()
            && let Some(non_square) = self.first_with_symbol(work, -1, Integer::clone)?
        {
            self.unity = Some(self.power(work, &non_square, &(&self.n >> self.twos).complete())?);
        }
        Ok(self.unity.clone())
    }

    /// Müller's method needs n = 1 modulo 4, and its cost does not depend on `twos`.
    ///
    /// Let s be the root, and u + 1/u = k s. If (k s)^2 - 4 is no square, then u^(n + 1) = 1. So u^((n - 1) / 2) is 1/u
    /// or -1/u, and the Lucas sequence of u^2 has the term k s or -k s at the index (n - 1) / 4.
    fn root_by_lucas(
        &self,
        work: &mut WorkBudget<'_>,
        square: &Integer,
    ) -> Result<Option<Integer>, EvalStop> {
        let scaled = |k: &Integer| k.square_ref().complete() * square;
        let Some(k) = self.first_with_symbol(work, -1, |k| scaled(k) - 4_u32)? else { return Ok(None) };
        work.charge(2 * self.costs.bits * self.costs.modular_product)?;
        let term = lucas(work, &((scaled(&k) - 2_u32) % &self.n), &(&self.n >> 2_u32).complete(), &self.n)?;
        Ok(k.invert(&self.n).ok().map(|inverse| term * inverse % &self.n))
    }
}
