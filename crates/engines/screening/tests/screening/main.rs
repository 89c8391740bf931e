//! Tests that a screening finds planted faults, and blames the right unit.

mod core_tests;
mod runs;
