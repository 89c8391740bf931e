//! The machine that decides, in worlds where nothing can be trusted and everything can be repeated.
//!
//! The coordinator is the real one without its disk and its connections (`quorate-driver`); only what is around it is
//! simulated. A [`world`] is drawn from a seed, so a seed is all that it takes to see a failure again. There is no clock, no thread and no randomness of its
//! own here: a million votes are a pure function of a number. [`invariants`] look at every step; a [`campaign`] runs
//! world after world and counts; a [`story`] tells people what happened in each round.
//!
//! ```text
//! coordinator simulate --nodes 7 --faulty 2 --rounds 3 --seed 42     rounds, told one by one
//! coordinator simulate --referendums 1000000                         a campaign, in a table
//! coordinator simulate --referendums 1000000 --faults none           without a bad network and crashes
//! ```
//!
//! Each violation comes with the command that shows it again.
//!
//! # What a world is made of
//!
//! - *Turns*, as in a real cluster: what a worker has to say at the end of a turn leaves as one envelope, its ballots
//!   as one bundle under one signature. What the machine orders of one worker in one turn is one envelope, too.
//! - *The [`network`]* loses envelopes, and the connection with them, as QUIC would. It also doubles and delays them,
//!   lets them overtake each other, and cuts workers off, one way or both ways.
//! - *Workers* crash and forget everything but their stored outcomes, stall, and come back. Faulty ones do
//!   the drills of real workers ([`job::drill`]), lie together, pretend to work, copy, forge, fail, withhold outcomes, and mix
//!   wrong, doubled and old ballots with good ones ([`behaviour`]).
//! - *Audits*, in some worlds: a faulty worker may lie as an auditor, and as a prover it may give a right value with
//!   a proof that fails, or nothing at all.
//! - *The coordinator* writes down what it decides before it tells anybody. It may crash between any two things that
//!   it does. Then a new machine reads the log, workers join again, and clients submit again what was never
//!   acknowledged.
//! - *The [`disk`]* is a list of records of which a prefix is synced. A crash keeps that prefix, and of what was handed
//!   to the disk since nothing or a prefix.
//! - *Several coordinators* share the log, in some worlds, each with a clock of its own. Where one would crash, one is elected,
//!   perhaps the same: with all that was decided, and perhaps more. The one before it may not know, and goes on with the workers that
//!   it reaches.
//! - *The clock* of the coordinator jumps.
//!
//! What goes wrong is chosen by [`options::Faults`]. After a minute of a world's time nothing goes wrong any more, so
//! that the world must come to its end.
//!
//! # What counting heads is worth
//!
//! Where a share p of all workers says the same lie and each of n replicas is drawn at random, the liars have the
//! majority as often as the binomial tail says. With `--collude p --replicas n --faults none` a campaign measures it,
//! and a test holds it within three standard errors:
//!
//! | p | n = 3 | n = 5 |
//! |---|---|---|
//! | 0.1 | 2.8 % | 0.856 % |
//! | 0.2 | 10.4 % | 5.792 % |
#![forbid(unsafe_code)]

pub mod behaviour;
pub mod campaign;
pub mod chance;
pub mod costs;
pub mod disk;
pub mod invariants;
pub mod network;
pub mod options;
pub mod scenario;
pub mod statistics;
pub mod story;
pub mod values;
pub mod world;

pub use campaign::{Campaign, Totals};
pub use invariants::Violation;
pub use options::Options;
pub use scenario::Scenario;
pub use world::{World, WorldReport};
