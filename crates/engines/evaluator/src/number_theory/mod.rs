//! Computes with integers and fractions of any size, exactly.
//!
//! An algorithm belongs here if it takes and returns rug's numbers and charges the budget itself: the operators
//! (`exact`), primality and factors (`prime`), and the other functions. Integers that fit a word are in [`crate::words`].

pub(crate) mod bernoulli;
pub(crate) mod elementary;
pub(crate) mod exact;
pub(crate) mod literal;
pub(crate) mod long_power;
pub(crate) mod multiplicative;
pub(crate) mod partitions;
pub(crate) mod prime;
pub(crate) mod prime_count;
