//! Implements arithmetic modulo the two random primes of an audit. The audit represents each big integer by
//! its two residues.

use rug::Integer;

use super::{AuditFault, witness::WitnessInt};
use crate::residues::{Modulus, RangeResidues, WordReducer, forms, forms_of_decimals, random_primes};

/// The number of primes per challenge.
pub(super) const PRIMES: usize = 2;

/// The residues of a number modulo each prime, in Montgomery form.
pub(super) type ResiduePair = [u64; PRIMES];

pub(super) struct PrimePair([WordReducer; PRIMES]);

impl PrimePair {
    /// Derives the primes from the seed of a challenge.
    pub(super) fn new(seed: &[u8; 32]) -> Self {
        let primes = random_primes(seed, PRIMES);
        Self(std::array::from_fn(|index| WordReducer::new(primes[index])))
    }

    pub(super) fn primes(&self) -> [Modulus; PRIMES] {
        std::array::from_fn(|index| *self.0[index].modulus())
    }

    fn each(&self, operation: impl Fn(&WordReducer, usize) -> u64) -> ResiduePair {
        std::array::from_fn(|index| operation(&self.0[index], index))
    }

    pub(super) fn product(&self, a: ResiduePair, b: ResiduePair) -> ResiduePair {
        self.each(|reducer, index| reducer.modulus().product(a[index], b[index]))
    }

    pub(super) fn sum(&self, a: ResiduePair, b: ResiduePair) -> ResiduePair {
        self.each(|reducer, index| reducer.modulus().add(a[index], b[index]))
    }

    pub(super) fn difference(&self, a: ResiduePair, b: ResiduePair) -> ResiduePair {
        self.each(|reducer, index| reducer.modulus().subtract(a[index], b[index]))
    }

    /// Returns `a / b`. Fails if a prime divides b, because the quotient is then undefined.
    pub(super) fn quotient(
        &self,
        name: &'static str,
        a: ResiduePair,
        b: ResiduePair,
    ) -> Result<ResiduePair, AuditFault> {
        if let Some(index) = (0..PRIMES).find(|index| b[*index] == 0) {
            return Err(AuditFault::Divisor { name, prime: self.0[index].modulus().value() });
        }
        Ok(self.each(|reducer, index| reducer.modulus().product(a[index], inverse(reducer, b[index]))))
    }

    /// `2^exponent`. The exponent may be negative, since the primes are odd.
    pub(super) fn power_of_two(&self, exponent: i64) -> ResiduePair {
        self.each(|reducer, _| {
            let power = reducer.power_of_two(exponent.unsigned_abs());
            if exponent >= 0 { power } else { inverse(reducer, power) }
        })
    }

    pub(super) fn power(&self, base: u64, exponent: u64) -> ResiduePair {
        self.each(|reducer, _| reducer.modulus().power(reducer.modulus().montgomery_form(base), exponent))
    }

    /// `a 2^exponent`.
    pub(super) fn shifted(&self, a: ResiduePair, exponent: i64) -> ResiduePair {
        if exponent == 0 { a } else { self.product(a, self.power_of_two(exponent)) }
    }

    pub(super) fn word(&self, word: u64) -> ResiduePair {
        self.each(|reducer, _| reducer.modulus().montgomery_form(word))
    }

    pub(super) fn integer(&self, value: &Integer) -> ResiduePair {
        self.signed(forms(self.0.each_ref(), value.as_limbs()), *value < 0)
    }

    pub(super) fn witness_int(&self, number: WitnessInt<'_>) -> ResiduePair {
        self.signed(self.magnitude(number), number.is_negative)
    }

    pub(super) fn magnitude(&self, number: WitnessInt<'_>) -> ResiduePair {
        self.words(number.words)
    }

    fn words(&self, words: &[[u8; 8]]) -> ResiduePair {
        forms(self.0.each_ref(), words)
    }

    fn signed(&self, form: ResiduePair, is_negative: bool) -> ResiduePair {
        if is_negative { self.difference([0; PRIMES], form) } else { form }
    }

    /// Returns the residues of `floor(magnitude / 2^cut)` and of the truncated bits.
    pub(super) fn split(&self, number: WitnessInt<'_>, cut: u64) -> (ResiduePair, ResiduePair) {
        let zero = [0; PRIMES];
        let index = usize::try_from(cut / 64).unwrap_or(usize::MAX);
        let Some((low, [middle, high @ ..])) = number.words.split_at_checked(index) else {
            return (zero, self.magnitude(number));
        };
        let middle = u64::from_le_bytes(*middle);
        let bits = cut % 64;
        let above = middle >> bits;
        let below = middle & ((1 << bits) - 1);
        let high = self.words(high);
        let low = self.words(low);
        let up = self.power_of_two(64 - i64::try_from(bits).unwrap_or(0));
        let low_up = self.power_of_two(i64::try_from(cut - bits).unwrap_or(0));
        (
            self.sum(self.product(high, up), self.word(above)),
            self.sum(self.product(self.word(below), low_up), low),
        )
    }

    /// The residues of the integer formed by decimal digits.
    pub(super) fn decimals(&self, digits: &[u8]) -> ResiduePair {
        forms_of_decimals(self.0.each_ref(), digits)
    }

    /// Returns `B Q` and `T + plus B Q` of a range of terms, given its residues modulo each prime.
    pub(super) fn sum_of_series(&self, residues: &[RangeResidues], plus: i64) -> (ResiduePair, ResiduePair) {
        let part = |get: fn(&RangeResidues) -> u64| {
            self.each(|reducer, index| {
                residues.get(index).map_or(0, |part| reducer.modulus().montgomery_form(get(part)))
            })
        };
        let denominator = self.product(part(|part| part.q), part(|part| part.b));
        let offset = self.product(denominator, self.integer(&plus.into()));
        (denominator, self.sum(part(|part| part.t), offset))
    }

    /// Checks that both sides of the relation `name` are equal.
    pub(super) fn check_equal(
        &self,
        name: &'static str,
        left: ResiduePair,
        right: ResiduePair,
    ) -> Result<(), AuditFault> {
        match (0..PRIMES).find(|index| left[*index] != right[*index]) {
            None => Ok(()),
            Some(index) => Err(AuditFault::Relation { name, prime: self.0[index].modulus().value() }),
        }
    }
}

/// Computes `1 / a` by Fermat's little theorem.
fn inverse(reducer: &WordReducer, a: u64) -> u64 {
    reducer.modulus().power(a, reducer.modulus().value() - 2)
}
