//! Computes the multiplicative order modulo a word.
//!
//! The order modulo a prime p divides p - 1. Modulo a power of p it gains further factors p, and the order modulo a
//! product of coprime numbers is the least common multiple of their orders.

use super::{factor::for_each_prime_power, gcd::gcd_u64, power::powmod_u64};

/// Returns `None` unless `base` is coprime to `modulus`, which must be positive.
pub(super) fn multiplicative_order(base: i128, modulus: u64) -> Option<u64> {
    let base = u64::try_from(base.rem_euclid(modulus.into())).ok()?;
    if gcd_u64(base, modulus) != 1 {
        return None;
    }
    let mut total = 1;
    for_each_prime_power(modulus, &mut |prime, exponent| {
        let mut order = order_modulo_prime(base % prime, prime);
        if exponent > 1 {
            let prime_power = prime.pow(exponent);
            let mut power = powmod_u64(base % prime_power, order, prime_power);
            while power != 1 {
                power = powmod_u64(power, prime, prime_power);
                order *= prime;
            }
        }
        total *= order / gcd_u64(total, order);
    });
    Some(total)
}

fn order_modulo_prime(base: u64, prime: u64) -> u64 {
    let mut order = prime - 1;
    for_each_prime_power(prime - 1, &mut |factor, exponent| {
        for _ in 0..exponent {
            if powmod_u64(base, order / factor, prime) != 1 {
                break;
            }
            order /= factor;
        }
    });
    order
}
