//! Tests the GPU engine. Compilers other than naga must accept the shaders (level 1). Every adapter of the machine
//! then runs both variants on known answers and unusual sizes (level 2), and is compared with the CPU
//! reference and arbitrary-precision arithmetic (level 3).
//!
//! A missing adapter fails the tests that need one, unless `QUORATE_GPU_TESTS=skip` is set.

mod adapters;
mod arithmetic;
mod audits;
mod compilers;
mod decimals;
mod digits;
mod dispatch_checks;
mod estimates;
mod long_integers;
mod operations;
mod positions;
mod powers;
#[path = "../../../evaluator/tests/evaluator/prime_loop_statements.rs"]
mod prime_loop_statements;
mod prime_loops;
mod products;
mod promises;
#[path = "../../../evaluator/tests/evaluator/random_statements.rs"]
mod random_statements;
mod ranges;
#[path = "../../../evaluator/tests/evaluator/real_statements.rs"]
mod real_statements;
mod resets;
mod residues;
mod running_sums;
#[path = "../samples/mod.rs"]
mod samples;
mod scans;
mod screening;
mod searches;
mod service;
mod shares;
mod wide_numbers;
