//! The coordinator: plans, leases, counts, certifies, and never computes a task.
//!
//! [`server`] is what `coordinator serve` runs, and [`ledger`] what it writes down. [`client`] is what people type at:
//! it talks to a coordinator, or to the [`embedded`] cluster that is started where none is configured. [`group`] lets several
//! coordinators share a ledger. [`commands`] leads from the command line to these. The ledger uses none of the others, the client no
//! server, and the server no client.
#![forbid(unsafe_code)]

// Its `println!` and the like are those of this package: the standard library's panic where nobody reads.
#[macro_use]
extern crate program as _;

pub mod arguments;
pub mod commands;
pub mod embedded;
pub mod group;
pub mod ledger;
pub mod room;
pub mod server;

use client::{self, exit, nonce};
