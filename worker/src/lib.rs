//! A worker: computes what it is leased, signs what it found, and obeys verdicts that carry a valid certificate.
//!
//! [`service::run`] is the whole life of a worker in a cluster; the coordinator runs the same in its embedded cluster.
//! One owner ([`service`]) holds the state; [`link`] keeps the connection, [`executor`] computes, [`correction`]
//! fetches and checks what was accepted instead, [`gpus`] are lent by the program. [`alone`] computes a job without any
//! cluster, [`memory`] knows what fits.
#![forbid(unsafe_code)]

// Its `println!` and the like are those of this package: the standard library's panic where nobody reads.
#[macro_use]
extern crate program as _;

pub mod alone;
mod answers;
pub mod checkpoints;
pub mod config;
pub mod correction;
pub mod estimate;
pub mod executor;
pub mod gpus;
mod known;
pub mod link;
pub mod memory;
pub mod programs;
mod quorums;
pub mod service;
pub mod store;
mod voice;
