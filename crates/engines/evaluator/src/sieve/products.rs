//! Computes a function of the prime powers of each term. Each sieving prime is divided out of its multiples. Since the
//! primes reach the square root of the last term, what remains of a term is 1 or a prime.

use super::{counts::FactorCount, terms::Terms};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Multiplicative {
    Totient,
    /// The sum of these powers of the divisors.
    Sigma(u32),
    Count(FactorCount),
}

#[derive(Clone, Copy)]
struct PartlyFactored {
    rest: u64,
    value: i64,
}

/// Returns the function's value for each term. The odd `primes` reach the square root of the last term. All terms and
/// values are below 2^63.
pub(crate) fn multiply_factors(function: Multiplicative, terms: Terms, primes: &[u32]) -> Vec<i64> {
    match function {
        Multiplicative::Totient => fold_factors(terms, primes, 1, |value, prime, exponent| {
            (1..exponent).fold(value * (prime - 1), |value, _| value * prime)
        }),
        Multiplicative::Sigma(0) => {
            fold_factors(terms, primes, 1, |value, _, exponent| value * (exponent + 1))
        }
        Multiplicative::Sigma(1) => {
            fold_factors(terms, primes, 1, |value, prime, exponent| value * geometric_sum(prime, exponent))
        }
        Multiplicative::Sigma(power) => fold_factors(terms, primes, 1, |value, prime, exponent| {
            value * geometric_sum(prime.pow(power), exponent)
        }),
        Multiplicative::Count(FactorCount::Omega) => fold_factors(terms, primes, 0, |value, _, _| value + 1),
        Multiplicative::Count(FactorCount::BigOmega) => {
            fold_factors(terms, primes, 0, |value, _, exponent| value + exponent)
        }
        Multiplicative::Count(FactorCount::Moebius) => {
            fold_factors(terms, primes, 1, |value, _, exponent| if exponent == 1 { -value } else { 0 })
        }
    }
}

/// Returns 1 + ratio + … + ratio^exponent, for a positive exponent.
#[inline]
fn geometric_sum(ratio: i64, exponent: i64) -> i64 {
    (1..exponent).fold(ratio + 1, |sum, _| sum * ratio + 1)
}

/// `include` gets the value so far, a prime factor and its exponent.
fn fold_factors(
    terms: Terms,
    primes: &[u32],
    initial: i64,
    include: impl Fn(i64, i64, i64) -> i64,
) -> Vec<i64> {
    // The values of the powers of 2.
    let twos: Vec<i64> = (0..=i64::from(terms.last().ilog2()))
        .map(|exponent| if exponent == 0 { initial } else { include(initial, 2, exponent) })
        .collect();
    let mut states: Vec<_> = (0..terms.length)
        .map(|index| terms.at(index))
        .map(|term| PartlyFactored {
            rest: term >> term.trailing_zeros(),
            value: twos[term.trailing_zeros() as usize],
        })
        .collect();
    for &prime in primes {
        let Some(multiples) = terms.multiples(prime).filter(|multiples| multiples.first < terms.length)
        else {
            continue;
        };
        // Multiplication by the inverse takes the multiples of the prime to their quotients, and all other words to
        // values whose product with the prime overflows.
        let inverse = word_inverse(prime.into());
        let mut index = multiples.first;
        while let Some(state) = states.get_mut(index) {
            let mut rest = state.rest.wrapping_mul(inverse);
            let mut exponent = 1;
            while rest.wrapping_mul(inverse).checked_mul(prime.into()).is_some() {
                rest = rest.wrapping_mul(inverse);
                exponent += 1;
            }
            *state = PartlyFactored { rest, value: include(state.value, prime.into(), exponent) };
            index += multiples.stride;
        }
    }
    let finish = |state: &PartlyFactored| {
        std::hint::select_unpredictable(
            state.rest > 1,
            include(state.value, state.rest.cast_signed(), 1),
            state.value,
        )
    };
    states.iter().map(finish).collect()
}

/// Inverts an odd number modulo 2^64. The start has 5 correct bits, and each Newton iteration doubles them.
#[inline]
fn word_inverse(odd: u64) -> u64 {
    (0..4)
        .fold((3 * odd) ^ 2, |inverse, _| inverse.wrapping_mul(2_u64.wrapping_sub(odd.wrapping_mul(inverse))))
}
