//! Tests how the coordinator's server uses the ledger.

mod audits;
mod figures;
#[expect(dead_code, reason = "the ledger's own tests use the rest")]
#[path = "../../../crates/cluster/ledger/tests/storage/fixtures.rs"]
mod fixtures;
mod invalid_entry;
mod results;
mod retention;
