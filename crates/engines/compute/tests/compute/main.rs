//! Tests whole tasks and their audits.

mod audit_bounds;
mod audit_chains;
mod audit_faults;
mod audit_samples;
mod audits;
mod batches;
mod claims;
mod digit_tasks;
#[path = "../../../digits/tests/digits/fixtures/mod.rs"]
#[expect(dead_code, reason = "the tests of `digits` use the rest")]
mod fixtures;
#[path = "../../../evaluator/tests/evaluator/random_statements.rs"]
#[expect(dead_code, reason = "the tests of `evaluator` use the rest")]
mod random_statements;
mod scan_tasks;
