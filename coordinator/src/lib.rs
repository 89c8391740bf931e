//! The coordinator plans jobs, leases their tasks to workers, tallies the ballots and certifies the verdicts.
//! It never computes a task.
//!
//! [`server`] implements `coordinator serve` and records its decisions in the [`ledger`]. [`client`] is the
//! user's side: it connects to a coordinator, or to an [`embedded`] cluster if none is configured. [`group`]
//! lets several coordinators share a ledger, and `peer` runs a worker and, when it is chosen, a coordinator.
//! [`commands`] maps the command line to these modules. The
//! client and the server do not depend on each other.
#![forbid(unsafe_code)]

// Replaces `println!` and related macros, because the standard ones panic on a closed pipe.
#[macro_use]
extern crate cli as _;

pub mod arguments;
pub mod commands;
pub mod embedded;
pub mod group;
mod help_examples;
mod peer;
pub mod server;
pub mod tcp_args;

use client::{self, exit, nonce};
