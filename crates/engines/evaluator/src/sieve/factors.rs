//! Sieves the values of a function that depends on the prime factors, such as `sigma`.

use arithmetic::control::{Cancelled, Control};

use super::{
    base_primes::BasePrimes,
    counts::count_factors,
    products::{Multiplicative, multiply_factors},
    terms::Terms,
};

/// The value of a function for each term.
#[derive(Debug)]
pub(crate) struct FactorWindow {
    pub(crate) function: Multiplicative,
    pub(crate) terms: Terms,
    pub(crate) values: FactorValues,
}

#[derive(Debug)]
pub(crate) enum FactorValues {
    Counts(Vec<i8>),
    Words(Vec<i64>),
}

impl FactorWindow {
    /// All terms and values are below 2^63.
    pub(crate) fn new(
        function: Multiplicative,
        terms: Terms,
        base: &BasePrimes,
        control: &Control,
    ) -> Result<Self, Cancelled> {
        let root = terms.last().isqrt();
        let sieve = |primes: &[u32]| match function {
            Multiplicative::Count(count) if terms.step == 1 && root <= BasePrimes::MAX => {
                FactorValues::Counts(count_factors(count, terms, primes))
            }
            _ => FactorValues::Words(multiply_factors(function, terms, primes)),
        };
        if root <= BasePrimes::MAX.min(8 * terms.length as u64) {
            return Ok(Self { function, terms, values: base.with(root, sieve) });
        }
        // Most primes divide no term.
        let divides =
            |prime: &&u32| terms.multiples(**prime).is_some_and(|multiples| multiples.first < terms.length);
        let mut divisors = Vec::new();
        for numbers in BasePrimes::stretches(2, root) {
            control.check()?;
            base.within(numbers, |primes| divisors.extend(primes.iter().filter(divides)));
        }
        Ok(Self { function, terms, values: sieve(&divisors) })
    }

    pub(crate) fn bytes(&self) -> usize {
        match &self.values {
            FactorValues::Counts(values) => size_of_val(&values[..]),
            FactorValues::Words(values) => size_of_val(&values[..]),
        }
    }
}
