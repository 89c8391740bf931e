//! Defines the wire protocol: node identities, signed statements, messages and their size limits.
//!
//! A worker signs a [`ballot::Ballot`] over the digest of its outcome, and [`message`] defines the messages
//! between nodes. Every decoder checks its bounds before it allocates ([`limits`], [`codec`]). The crate uses
//! no clock, no randomness and no I/O.
#![forbid(unsafe_code)]

pub mod agreed;
pub mod audited;
pub mod ballot;
pub mod bundle;
pub mod capability;
pub mod card_note;
pub mod codec;
pub mod conclusion;
pub mod cosigned;
pub mod digest;
pub mod disk;
pub mod domain;
pub mod expiry;
pub mod formula;
pub mod generation;
pub mod group;
pub mod head;
pub mod health;
pub mod hexadecimal;
pub mod history;
pub mod identity;
pub mod idle_card;
pub mod ids;
pub mod job_work;
pub mod key_change;
pub mod key_request;
pub mod limits;
pub mod load;
pub mod locks;
pub mod memory;
pub mod merkle;
pub mod message;
pub mod open_vote;
pub mod participant;
pub mod peer;
pub mod refusal;
pub mod shards;
pub mod status;
mod terse;
pub mod thousands;
pub mod ticket;
pub mod timeline;
pub mod token;
pub mod topology;
pub mod unit;
