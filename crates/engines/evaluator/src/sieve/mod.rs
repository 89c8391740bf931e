//! Sieves a *window* of an arithmetic progression: for its primes (`primes`), for the number of prime factors of each term
//! (`counts`), or for a multiplicative function (`products`).
//!
//! Far out, many windows of primes share a `layer`, which their largest sieving primes have passed. `store` keeps the
//! windows and layers for later chunks.
#![expect(clippy::inline_always, reason = "inlined code takes the instruction set of its caller")]

mod base_primes;
mod counts;
mod factors;
mod instructions;
mod layer;
mod next_primes;
mod primes;
mod products;
mod store;
mod terms;
mod wheel;

pub(crate) use self::{
    base_primes::BasePrimes,
    counts::FactorCount,
    factors::{FactorValues, FactorWindow},
    instructions::with_newer_instructions,
    layer::FarLayer,
    next_primes::NEXT_PRIMES,
    primes::PrimeWindow,
    products::Multiplicative,
    store::{CallRecord, SieveStore},
    terms::Terms,
    wheel::Wheel,
};
