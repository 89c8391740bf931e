//! Tests how the coordinator's commands use the ledger.

mod commands;
#[expect(dead_code, reason = "the ledger's own tests use the rest")]
#[path = "../../../crates/cluster/ledger/tests/storage/fixtures.rs"]
mod fixtures;
