//! Makes the leader's decisions about participants: who owns which shard, and who has fallen silent.
//!
//! The ledger records the results, and `record` checks them, so these rules can change without a new format. The crate
//! uses no clock, no randomness and no I/O.
#![forbid(unsafe_code)]

pub mod assignment;
mod heartbeats;
mod rate;

pub use heartbeats::{Heartbeats, LOOK_INTERVAL_MS};
pub use rate::WriteRate;
