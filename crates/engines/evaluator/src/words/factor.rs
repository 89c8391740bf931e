//! Factors a word, and computes the multiplicative functions from its prime powers.
//!
//! Trial division finds the small primes, and Pollard's rho method in Brent's form splits what remains. It follows
//! x -> x^2 + c modulo n. Modulo a prime factor p that sequence repeats after about sqrt(p) steps, and p then divides
//! the difference of two terms. Every divisor comes from a gcd, and every prime passes a deterministic test.

use arithmetic::residues::{Modulus, miller_rabin::passes_miller_rabin, powers::modular_sum};

use super::{
    arithmetic::isqrt_u64,
    gcd::gcd_u64,
    sieve::{self, TRIAL_DIVISORS, TRIAL_END},
};

/// The rho method multiplies this many differences before it takes a gcd.
const GCD_STEPS: u64 = 128;
/// A word has at most this many prime factors above [`TRIAL_END`].
const LARGE_FACTORS_MAX: usize = (u64::BITS / TRIAL_END.ilog2()) as usize;

/// Calls `visit` with each prime factor of `n` and its exponent, ascending. `n` must be positive.
pub(crate) fn for_each_prime_power(n: u64, visit: &mut dyn FnMut(u64, u32)) {
    assert!(n > 0);
    let twos = n.trailing_zeros();
    if twos > 0 {
        visit(2, twos);
    }
    let mut rest = n >> twos;
    let mut divisors = TRIAL_DIVISORS.iter();
    while rest > 1 {
        // The sieve ends the search at once, so a composite number within it always has its divisor ahead.
        if sieve::lookup(rest) == Some(true) {
            return visit(rest, 1);
        }
        let Some(divisor) = divisors.find(|divisor| divisor.quotient(rest).is_some()) else {
            return visit_large_factors(rest, visit);
        };
        let mut exponent = 0;
        while let Some(quotient) = divisor.quotient(rest) {
            rest = quotient;
            exponent += 1;
        }
        visit(divisor.prime, exponent);
    }
}

/// Factors a number above 1 that has no trial divisor.
fn visit_large_factors(n: u64, visit: &mut dyn FnMut(u64, u32)) {
    let mut factors = [n; LARGE_FACTORS_MAX];
    let mut count = 1;
    let mut index = 0;
    while index < count {
        let factor = factors[index];
        if factor < TRIAL_END * TRIAL_END || passes_miller_rabin(factor) {
            index += 1;
        } else {
            factors[index] = proper_divisor(factor);
            factors[count] = factor / factors[index];
            count += 1;
        }
    }
    factors[..count].sort_unstable();
    for equal in factors[..count].chunk_by(|a, b| a == b) {
        visit(equal[0], equal.iter().map(|_| 1).sum());
    }
}

/// Returns a divisor of an odd composite number, other than 1 and itself.
fn proper_divisor(n: u64) -> u64 {
    let root = isqrt_u64(n);
    if root * root == n {
        return root;
    }
    let modulus = Modulus::of_odd(n);
    let mut increment = 1;
    loop {
        let divisor = rho(&modulus, increment);
        if divisor != n {
            return divisor;
        }
        increment += 1;
    }
}

/// Returns a divisor above 1. It is the modulus if the sequence repeats modulo all its factors at once.
fn rho(modulus: &Modulus, increment: u64) -> u64 {
    let n = modulus.value();
    let next = |x: u64| modular_sum(modulus.product(x, x), increment, n);
    let mut term = 2;
    let mut steps = GCD_STEPS;
    loop {
        let anchor = term;
        for _ in 0..steps / GCD_STEPS {
            let mut repeated = term;
            let mut product = 1;
            for _ in 0..GCD_STEPS {
                term = next(term);
                product = modulus.product(product, term.abs_diff(anchor));
            }
            let mut divisor = gcd_u64(product, n);
            if divisor == n {
                // Several factors appeared in these steps, so repeat them one by one.
                divisor = 1;
                while divisor == 1 {
                    repeated = next(repeated);
                    divisor = gcd_u64(repeated.abs_diff(anchor), n);
                }
            }
            if divisor > 1 {
                return divisor;
            }
        }
        steps *= 2;
    }
}

/// A list that is derived from the factors of a number, and that a variable can run over.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum FactorList {
    Divisors,
    PrimeFactors,
}

impl FactorList {
    /// Appends the list for the positive `n`, ascending.
    pub(crate) fn append(self, n: u64, values: &mut Vec<u64>) {
        if self == Self::PrimeFactors {
            return for_each_prime_power(n, &mut |prime, _| values.push(prime));
        }
        let start = values.len();
        values.push(1);
        for_each_prime_power(n, &mut |prime, exponent| {
            add_multiples(values, start, exponent, |divisor| divisor * prime);
        });
        values[start..].sort_unstable();
    }
}

/// Extends the divisors of a number, which begin at `start`, to those of its product with a power of another prime.
pub(crate) fn add_multiples<T>(
    divisors: &mut Vec<T>,
    start: usize,
    exponent: u32,
    times_prime: impl Fn(&T) -> T,
) {
    for offset in 0..(divisors.len() - start) * exponent as usize {
        divisors.push(times_prime(&divisors[start + offset]));
    }
}

/// `n` must be positive.
pub(super) fn totient(n: u64) -> u64 {
    let mut totient = 1;
    for_each_prime_power(n, &mut |prime, exponent| totient *= (prime - 1) * prime.pow(exponent - 1));
    totient
}

/// `n` must be positive.
pub(super) fn divisor_count(n: u64) -> u64 {
    let mut count = 1;
    for_each_prime_power(n, &mut |_, exponent| count *= u64::from(exponent + 1));
    count
}

/// `n` must be positive.
pub(super) fn moebius(n: u64) -> i32 {
    // A third of all numbers need no factoring.
    if n.is_multiple_of(4) || n.is_multiple_of(9) {
        return 0;
    }
    let mut sign = 1;
    for_each_prime_power(n, &mut |_, exponent| sign = if exponent == 1 { -sign } else { 0 });
    sign
}

/// `n` must be positive.
pub(super) fn omega(n: u64) -> u32 {
    let mut count = 0;
    for_each_prime_power(n, &mut |_, _| count += 1);
    count
}

/// `n` must be positive.
pub(super) fn big_omega(n: u64) -> u32 {
    let mut count = 0;
    for_each_prime_power(n, &mut |_, exponent| count += exponent);
    count
}

/// Returns the sum of the k-th powers of the divisors, if it fits. `n` must be positive.
pub(super) fn sigma(n: u64, k: u32) -> Option<i128> {
    // The sum then fits a word, since it is at most n^k (1 + ln n) for a positive k.
    if n.checked_pow(k).is_some_and(|power| power < 1 << 58) {
        let mut sigma = 1_u64;
        for_each_prime_power(n, &mut |prime, exponent| {
            let ratio = prime.pow(k);
            sigma *= (0..exponent).fold(1, |sum, _| sum * ratio + 1);
        });
        return Some(sigma.into());
    }
    let of_prime_power = |prime: u64, exponent: u32| {
        let ratio = u128::from(prime).checked_pow(k)?;
        (0..exponent).try_fold(1_u128, |sum, _| sum.checked_mul(ratio)?.checked_add(1))
    };
    let mut sigma = Some(1_u128);
    for_each_prime_power(n, &mut |prime, exponent| {
        sigma = sigma.and_then(|sigma| sigma.checked_mul(of_prime_power(prime, exponent)?));
    });
    i128::try_from(sigma?).ok()
}
