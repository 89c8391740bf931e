//! Sieves a *window* of an arithmetic progression: for its primes (`primes`), for the number of prime factors of each term
//! (`counts`), or for a multiplicative function (`products`).
//!
//! No table here outlives its task, so a faulty core spoils no later one.

mod base_primes;
mod counts;
mod primes;
mod products;
mod terms;

pub(crate) use self::{
    base_primes::BasePrimes,
    counts::{FactorCount, count_factors},
    primes::PrimeWindow,
    products::{Multiplicative, multiply_factors},
    terms::Terms,
};
