//! In what words nodes speak: who they are, what they sign, what they say, and how much of it.
//!
//! A worker signs a [`ballot::Ballot`] over the digest of what it computed; [`message`] has everything that travels. Whatever is
//! decoded is bounded before it allocates ([`limits`], [`codec`]). No clock, no randomness, no I/O.
#![forbid(unsafe_code)]

pub mod agreed;
pub mod audited;
pub mod ballot;
pub mod bundle;
pub mod codec;
pub mod cosigned;
pub mod digest;
pub mod domain;
pub mod formula;
pub mod group;
pub mod grouped;
pub mod head;
pub mod health;
pub mod hexadecimal;
pub mod identity;
pub mod limits;
pub mod memory;
pub mod merkle;
pub mod message;
pub mod names;
pub mod status;
pub mod token;
pub mod v1;
