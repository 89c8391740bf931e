//! The leader's sans-I/O state machine, which leases replicas, counts ballots and announces verdicts.
//!
//! A driver passes timestamped events to [`Machine::handle`], takes commands from [`Machine::poll_output`],
//! and wakes the machine at [`Machine::next_timeout_ms`]. The machine reads no clock and does no I/O, and its
//! RNG ([`rng`]) is seeded by the driver. The same seed and the same [`Input`]s therefore give the same
//! [`Output`]s, byte for byte. The coordinator and the simulator drive the same code.
//!
//! Only the leader runs a machine. The machine holds a copy of the [`record::state::State`] and applies each
//! entry to that copy before the entry is written. A crash loses everything else in the machine.
//!
//! A [`tally`] holds the vote on one task and uses [`record::rule`] to find the winner. [`machine`] routes
//! inputs to four components, each with its own fields and tests: the roster (known workers), the jobs
//! (tallies and leases), the schedule (which worker gets which task) and the settlement (the work after a
//! verdict). Each component depends only on the earlier ones in this list.
#![forbid(unsafe_code)]

mod dispatch;
#[cfg(test)]
mod fixtures;
pub mod input;
mod inquiry;
mod jobs;
pub mod liveness;
pub mod machine;
pub mod rng;
mod roster;
mod schedule;
mod settlement;
pub mod tally;
mod waiting;

pub use input::{Continuity, Input, Output, Rejected, Submitter, TaskTerms, Tasks};
pub use jobs::Job;
pub use machine::{Config, Machine, Takeover, TakeoverError, UNIT_BALLOTS_PERIOD_MS};
pub use roster::WorkerRecord;
pub use waiting::Busy;
