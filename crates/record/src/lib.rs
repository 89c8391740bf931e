//! What is written down and proven: the entries of a ledger, its signed head, and certificates that anybody can check offline.
//!
//! [`rule`] says who wins. The tally that decides, and whoever checks what was decided, ask it alike.
#![forbid(unsafe_code)]

pub mod agreed;
pub mod audit;
pub mod certificate;
pub mod ledger;
pub mod report;
pub mod rule;
pub mod setting;
pub mod standing;
pub mod state;
pub mod stretch;
pub mod verdict;
