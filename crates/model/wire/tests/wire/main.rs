//! Tests of ballots, key changes, Merkle trees and message encodings.

mod ballots;
mod key_change;
mod merkle;
mod messages;
mod tickets;
