//! Tests of ballots, Merkle trees and message encodings.

mod ballots;
mod merkle;
mod messages;
