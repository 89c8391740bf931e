//! Tests the parts of the GPU engine that need no adapter: naga validates every shader, and exact arithmetic checks the
//! kernels' references on the CPU.

mod arithmetic;
mod diagnosis;
#[path = "../../../evaluator/tests/evaluator/random_statements.rs"]
mod random_statements;
mod ranges;
#[path = "../samples/mod.rs"]
mod samples;
mod shaders;
