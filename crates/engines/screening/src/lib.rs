//! Tests a machine's cores and cards for silent errors.
//!
//! A [`UnitTester`] computes the rounds of tests on one unit. [`CoreTester`] is that of a core, and the crate `gpu` has
//! that of a card. [`run`] gives rounds to all units, compares the results and writes the report. [`machine`] lists the
//! cores and pins threads to them.

mod core_tests;
pub mod machine;
pub mod run;
mod traits;

pub use core_tests::CoreTester;
pub use traits::{RoundSeed, ScreeningTest, TestShape, UnitTester, UnitTrouble};
