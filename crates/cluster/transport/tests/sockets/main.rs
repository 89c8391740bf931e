//! Tests the transport over real QUIC on loopback, including peers that misbehave.
//!
//! The tests form one binary so that they can share a faulty network ([`relay`]), non-conforming peers
//! ([`foreign`]) and a connected pair of nodes ([`support`]).

mod blobs;
mod certificates;
mod crowds;
mod foreign;
#[path = "../transport/frame_samples.rs"]
mod frame_samples;
mod frames;
mod gossip;
mod handshake;
mod packets;
mod relay;
mod resilience;
mod restarts;
mod support;
mod tcp;
