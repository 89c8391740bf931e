//! What is decided: one sans-I/O machine that leases replicas, counts ballots and announces verdicts.
//!
//! Past facts go in with the time they happened ([`Input`], [`Machine::handle`]), imperatives come out
//! ([`Output`], [`Machine::poll_output`]), and the machine says when it wants to be woken
//! ([`Machine::next_timeout_ms`]). It reads no clock and does no I/O, and the [`lots`] that it draws come from a seed that
//! it is given, so the same seed and inputs give the same outputs, byte for byte; the coordinator and the simulator are
//! two drivers of the same thing.
//!
//! Only a leader has a machine. The machine holds a copy of the [`record::state::State`], and applies each entry to it before
//! anybody writes that entry. Everything else in the machine is lost in a crash.
//!
//! The vote on one task is a [`tally`], which asks [`record::rule`] who wins. [`machine`] hands what happens to four parts, each
//! with its own fields and tests: the roster (who is here), the jobs (their tallies and leases), the schedule (who is asked
//! next) and the settlement (what follows a verdict). Each uses only those before it.
#![forbid(unsafe_code)]

mod dispatch;
pub mod input;
mod jobs;
pub mod liveness;
pub mod lots;
pub mod machine;
mod roster;
#[cfg(test)]
mod samples;
mod schedule;
mod settlement;
pub mod tally;
mod waiting;

pub use input::{Abilities, Input, Output, Rejected, Submitter, TaskTerms, Tasks};
pub use jobs::Job;
pub use machine::{Config, Machine, Takeover, TakeoverError};
pub use roster::WorkerRecord;
pub use waiting::Busy;
