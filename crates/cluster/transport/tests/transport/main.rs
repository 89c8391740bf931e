//! Tests the transport over real QUIC on loopback, including peers that misbehave.
//!
//! The tests form one binary so that they can share a faulty network ([`relay`]), non-conforming peers
//! ([`foreign`]) and a connected pair of nodes ([`support`]).

mod address_lists;
mod backoff;
mod blobs;
mod certificates;
mod foreign;
mod frames;
mod gossip;
mod handshake;
mod identity;
mod packets;
mod relay;
mod resilience;
mod restarts;
mod state_lock;
mod support;
mod tcp;
