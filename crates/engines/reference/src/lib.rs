//! Evaluates expressions as the manual defines them, in the plainest way. This is the *reference*, with which workers
//! and verifiers compare the fast evaluator.
//!
//! It walks the syntax tree of the user's text, computes with rug, and adds up every sum anew. It shares the parser with
//! the fast evaluator, and the crate `analysis` for numbers that are not exact. It uses none of the rewrites, routines,
//! sieves or arithmetic on words; `tests/house/reference.rs` holds it to that.
//!
//! The reference may give up ([`Stop`]), but what it answers is right. It takes a number above 2^64 for a prime if that
//! passes GMP's test.

#![forbid(unsafe_code)]

mod enclosures;
mod evaluation;
mod functions;
mod operators;
mod primes;
mod value;
mod work;

pub use self::{
    evaluation::{Answer, Evaluation, Trace, Traced, VariableValues},
    value::Value,
    work::{Limits, PrimeClaims, Result, Stop},
};
