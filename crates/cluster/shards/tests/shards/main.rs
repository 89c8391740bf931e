//! Tests the leader's decisions about participants.

mod assignment;
mod heartbeats;
mod rate;
