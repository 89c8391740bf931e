//! Multiplies, divides and checks long integers, and provides what every computation needs.
//!
//! [`product`] multiplies and divides. [`modular`] computes powers modulo one long number. [`residues`] reduces large
//! numbers modulo word-sized primes. If a computation has a [`card`], its long integers live there, and the CPU plans
//! and checks ([`card_arithmetic`], [`modular::card`]).
//!
//! Every computation runs on the caller's rayon pool ([`parallel`]), reports its progress and can be cancelled between
//! steps ([`control::Control`]). Long computations write checkpoints, so they can resume after a crash ([`checkpoint`]).

pub mod capacity;
pub mod card;
pub mod card_arithmetic;
pub mod checkpoint;
pub mod control;
pub mod cpu;
pub mod decimal_digits;
pub mod hashing;
pub mod modular;
pub mod parallel;
pub mod product;
pub mod residues;
pub mod thresholds;
