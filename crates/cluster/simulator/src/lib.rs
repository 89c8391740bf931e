//! Runs the vote's state machine in deterministic simulations with faulty workers, an unreliable network and
//! crashes.
//!
//! The coordinator is the real one (`quorate-driver`), and only its disk, its connections and the workers are
//! simulated. A [`world`] is one simulated cluster, generated from a seed. The crate uses no clock, thread or
//! system randomness, so the seed alone reproduces a failure. The [`invariants`] are checked at every step, a
//! [`campaign`] runs many worlds and sums their results, and a [`transcript`] records each round for display.
//!
//! ```text
//! coordinator simulate --nodes 7 --faulty 2 --rounds 3 --seed 42     each round in detail
//! coordinator simulate --referendums 1000000                         a campaign, in a table
//! coordinator simulate --referendums 1000000 --faults none           without a bad network and crashes
//! ```
//!
//! Each violation is reported with the command that reproduces it. [`peers`] has worlds of another kind, for the
//! policy that chooses coordinators. A [`fleet`] has long tasks, and machines that come and go.
//!
//! # What a world is made of
//!
//! - *Batching*, as in a real cluster: a worker sends everything from one step as one message, with its
//!   ballots in one bundle under one signature. The coordinator's orders for one worker in one step are also
//!   one message.
//! - *The [`network`]* loses messages, and each loss breaks the connection, as in QUIC. It also duplicates,
//!   delays and reorders messages, and partitions workers in one or both directions.
//! - *Workers* stall, crash and restart, and a crash loses everything but their stored outcomes. Faulty
//!   workers run the drills of real workers ([`job::drill`]), collude, pretend to work, copy, forge, fail,
//!   withhold outcomes, or mix wrong, duplicate and old ballots with good ones ([`behaviour`]).
//! - *Audits*, in some worlds: a faulty auditor may lie, and a faulty prover may deliver a correct value with
//!   an invalid proof, or nothing.
//! - *Jobs* end in folds or in a chain in some worlds ([`dependencies`]). The ids of those tasks cover the accepted
//!   digests of their inputs.
//! - *The coordinator* records each decision before announcing it, and may crash between any two actions. A
//!   new machine then reads the log, workers rejoin, and clients resubmit their unacknowledged jobs.
//! - *The [`disk`]* is a list of records with a synced prefix. A crash preserves that prefix and a possibly
//!   empty prefix of the remainder.
//! - *Several coordinators* share the log in some worlds, each with its own clock. A crash then causes an
//!   election, which the same coordinator may win. The new leader has all committed entries and possibly
//!   more. The old leader may be unaware of the election and keep serving the workers that it can reach.
//! - *The coordinator's clock* jumps.
//!
//! [`options::FaultLevel`] selects the faults. Fault injection stops after one minute of simulated time, so the
//! world must then terminate.
//!
//! # How reliable a majority is
//!
//! If a fraction p of the workers collude on one lie and each of n replicas is assigned at random, the liars
//! win the majority with the probability of the binomial tail. A campaign with
//! `--collude p --replicas n --faults none` measures this rate, and a test checks that it is within three
//! standard errors of these values:
//!
//! | p | n = 3 | n = 5 |
//! |---|---|---|
//! | 0.1 | 2.8 % | 0.856 % |
//! | 0.2 | 10.4 % | 5.792 % |
#![forbid(unsafe_code)]

pub mod behaviour;
pub mod campaign;
pub mod costs;
pub mod decider;
pub mod dependencies;
pub mod disk;
pub mod fleet;
pub mod invariants;
pub mod network;
pub mod options;
pub mod peers;
pub mod rng;
pub mod scenario;
pub mod statistics;
pub mod transcript;
pub mod values;
pub mod world;

pub use campaign::{Campaign, Totals};
pub use invariants::Violation;
pub use options::Options;
pub use scenario::Scenario;
pub use world::{World, WorldReport};
