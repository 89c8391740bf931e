//! Answers expressions, and scans statements over many points.
//!
//! [`mod@expression`] evaluates exactly or with enclosures, and defines every answer. [`scan`] evaluates a statement at
//! many points. It compiles the statement to a [`routine`], which runs in the CPU's vector [`lanes`] or on a card.
//! The lanes take primes and factors of linear arguments from a `sieve`, and enclose each real number in a [`ball`].
//! [`words`] has the functions on small integers that all of them share. [`comparison`] compares random points of this
//! *fast pass* with the crate [`mod@reference`].

pub mod ball;
mod cache;
mod checksum;
pub mod comparison;
pub mod expression;
pub mod lanes;
mod memo;
mod ranks;
pub mod routine;
pub mod scan;
mod sieve;
pub mod words;

pub use self::expression::{
    real_value::{RealValue, ValueRefusal, enclose},
    work_forecast::{is_quick, reachable_bits},
};
