//! Tests how the coordinator's server and commands use the ledger.

mod commands;
mod figures;
#[expect(dead_code, reason = "the ledger's own tests use the rest")]
#[path = "../../../crates/cluster/ledger/tests/storage/fixtures.rs"]
mod fixtures;
mod invalid_entry;
mod results;
mod retention;
