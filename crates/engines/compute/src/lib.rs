//! Computes the canonical outcome of a task on the CPU, and audits outcomes.
//!
//! [`constants`] computes proven decimal digits, with two independent formulas per constant. [`expression`]
//! evaluates expressions exactly or with enclosures, and [`scan`] a statement at many points. [`residues`] reduces
//! large numbers modulo word-sized primes. [`engine`] runs whole tasks with these modules, and [`audit`] tests the
//! outcomes. If a computation has a [`card`], its long integers live there, and the CPU plans and checks.
//!
//! Every computation runs on the caller's rayon pool, reports its progress and can be cancelled between steps
//! ([`control::Control`]). Long computations write checkpoints, so they can resume after a crash
//! ([`checkpoint`]).

pub mod affinity;
pub mod audit;
pub mod card;
pub mod card_arithmetic;
pub mod checkpoint;
pub mod constants;
pub mod control;
mod decimal_digits;
pub mod digit_extraction;
pub mod engine;
pub mod expression;
pub mod hashing;
mod kinds;
pub mod lanes;
pub mod parallel;
pub mod product;
pub mod programs;
pub mod residues;
pub mod routine;
pub mod scan;
pub mod screening;
mod thresholds;
pub mod words;
