//! The worker library: computes leased tasks, signs their outcomes, and applies corrections that carry a
//! valid certificate.
//!
//! [`service::run`] runs a worker in a cluster; the coordinator also uses it for its embedded cluster.
//! [`service`] owns all state, [`link`] maintains the connection, [`executor`] computes, and [`correction`]
//! fetches and checks accepted outcomes. The binary supplies the [`gpus`]. [`alone`] computes a job without a
//! cluster, and [`memory`] decides whether a task fits.
#![forbid(unsafe_code)]

// Replaces `println!` and related macros, because the standard library's versions panic on a closed pipe.
#[macro_use]
extern crate cli as _;

pub mod alone;
mod ballot_batcher;
mod ballot_cache;
pub mod checkpoints;
pub mod config;
pub mod correction;
pub mod estimate;
pub mod executor;
pub mod gpus;
mod known_coordinator;
pub mod link;
pub mod memory;
mod peers;
mod pieces;
pub mod programs;
mod quorums;
pub mod service;
pub mod store;
