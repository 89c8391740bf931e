//! Computes residues of integer expressions and of hypergeometric series modulo word-sized primes.
//!
//! A number of a billion digits has a one-word residue modulo each prime, and the residue of a sum or product
//! follows from those of its operands. So a binary splitting that takes hours can be checked term by term in
//! seconds ([`series_residues()`]), and two power towers too large for memory can be distinguished
//! ([`residues()`]). These two functions are the CPU references for the GPU kernels of the same names.
//! Nothing is rounded or depends on scheduling, so the kernel, the CPU and GMP return identical results.
//!
//! # What residues prove
//!
//! *Different* residues prove that two numbers differ, whatever the modulus. *Equal* residues prove nothing
//! by themselves, but are evidence if the primes were drawn at random after the claim was made.
//!
//! Let D be the nonzero difference of two numbers that are claimed to be equal, with `|D| < 2^L`.
//! [`random_primes`] draws from the primes between 2^60 and 2^61, of which at most `L / 60` divide D. That
//! interval contains more than 2^54 primes: the bound `x / (ln x - 1) < pi(x) < x / (ln x - 1.1)` for x >=
//! 60184 (Dusart, "Estimates of some functions over primes without R.H.", 2010) gives 2^54.60. So N distinct,
//! uniformly drawn primes all miss the difference with a probability of at most
//!
//! ```text
//! ((L / 60) / 2^54)^N        for L / 60 < 2^54
//! ```
//!
//! For ten million digits of pi by the Chudnovsky series, T is below `2^(2^27)`, so one prime misses a wrong
//! T with a probability below 2^-32.

mod differences;
mod expression_residues;
mod mersenne;
pub mod miller_rabin;
mod modulus;
mod postfix;
pub mod powers;
mod prime;
mod range_residues;
mod reference;
mod series;
mod series_residues;
#[cfg(target_arch = "x86_64")]
mod series_vectors;
#[cfg(target_arch = "x86_64")]
mod vectors;
mod word;
mod words;

pub use expression_residues::interleaved_residues;
pub use expression_residues::residues;
pub use modulus::{MODULUS_MAX, Modulus, ModulusError};
pub use postfix::{EXPRESSION_BITS_MAX, ResidueExpression, ResidueExpressionError, ResidueOp, STEPS_MAX};
pub use prime::{RANDOM_PRIME_BITS, RANDOM_PRIMES_MAX, is_prime, random_primes};
pub use range_residues::RangeResidues;
pub use reference::{reference_residue, reference_series_residues};
pub use series::check_term_range;
pub use series::{
    COEFFICIENT_BITS_MAX, COEFFICIENTS_MAX, DensePolynomial, HypergeometricSeries, INDEX_END_MAX, SeriesError,
};
pub use series_residues::ReducedSeries;
pub use series_residues::{SeriesResiduesError, series_residues};
pub use words::{WordReducer, forms, forms_of_decimals};
