//! The worker library: computes leased tasks, signs their outcomes, and applies corrections that carry a
//! valid certificate.
//!
//! [`service::run`] runs a worker in a cluster; the coordinator also uses it for its embedded cluster.
//! [`service`] owns all state, [`link`] maintains the connection, [`executor`] computes, and [`service::correction`]
//! fetches and checks accepted outcomes. The binary supplies the [`machine::gpus`]. [`alone`] computes a job without a
//! cluster, and [`machine::memory`] decides whether a task fits.
#![forbid(unsafe_code)]

// Replaces `println!` and related macros, because the standard library's versions panic on a closed pipe.
#[macro_use]
extern crate cli as _;

pub mod alone;
pub mod config;
pub mod executor;
pub mod link;
pub mod machine;
mod pieces;
pub mod programs;
pub mod service;
pub mod state;
