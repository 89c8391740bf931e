//! Defines the ledger's entries, the state that results from applying them, and certificates that can be
//! verified offline.
//!
//! [`rule`] decides which digest wins a vote. The leader's tally and the certificate verifier both use it.
#![forbid(unsafe_code)]

pub mod agreed;
pub mod audit;
pub mod certificate;
pub mod key_change;
pub mod ledger;
pub mod objection;
pub mod participation;
pub mod report;
pub mod rule;
pub mod segment;
pub mod setting;
pub mod standing;
pub mod state;
pub mod task_endings;
pub mod turnout;
pub mod units;
pub mod verdict;
