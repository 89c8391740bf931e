//! The worker library: computes leased tasks, signs their outcomes, and applies corrections that carry a
//! valid certificate.
//!
//! [`service::run`] runs a worker in a cluster; the coordinator also uses it for its embedded cluster.
//!
//! | module | job |
//! |---|---|
//! | [`service`] | owns the running replicas and their ballots, and applies corrections |
//! | [`link`] | maintains the connection to the coordinator |
//! | [`executor`] | computes leased tasks and audits |
//! | [`placement`] | decides whether a card or the cores compute a task |
//! | [`state`] | keeps outcomes, checkpoints and tickets on the disk |
//! | [`room`] | bounds the disk space of all that a worker keeps |
//! | [`machine`] | decides whether a task fits in memory, and defines the interface to GPUs |
//! | [`card_processes`] | counts the processes of cards as a part of the worker |
//! | [`activity`] | shows the executable what the worker computes |
//! | `load` | measures how busy the cores and cards are |
//! | `halt` | ends the transfers of a paused worker |
//! | `pieces` | fetches the pieces of a job's files, from the coordinator and from other workers |
//! | [`programs`] | runs users' programs in sandboxes |
//! | `screening` | runs the screenings that a coordinator leases |
//! | [`embedded`] | runs the workers of an embedded cluster |
//! | [`turns`] | lets the workers of one process take turns at long arithmetic |
//! | [`alone`] | computes a job without a cluster, or estimates its cost |
//!
//! The folder `command` is the executable `worker`, which supplies the GPUs.
#![forbid(unsafe_code)]

// Replaces `println!` and related macros, because the standard library's versions panic on a closed pipe.
#[macro_use]
extern crate cli as _;

pub mod activity;
pub mod alone;
pub mod card_processes;
pub mod config;
pub mod embedded;
pub mod executor;
mod halt;
pub mod handover;
pub mod link;
mod load;
pub mod machine;
mod pieces;
pub mod placement;
pub mod programs;
pub mod room;
mod screening;
pub mod service;
pub mod state;
pub mod turns;
