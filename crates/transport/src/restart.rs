//! How a peer learns at once that a node was restarted: QUIC's stateless reset (RFC 9000, section 10.3).
//!
//! With each connection a peer is told a token, and whoever answers with that token does not know the connection any more. So
//! the tokens, and the connection ids that they belong to, follow from the node's key, which outlives the process: the
//! next packet that a peer sends tells it, where only the idle timeout would.

use std::{sync::Arc, time::Duration};

use quinn::EndpointConfig;
use quinn_proto::HashedConnectionIdGenerator;
use ring::hmac;
use wire::{
    digest::{Digest, Domain},
    identity::SecretKey,
};

/// Lets an endpoint recognise the connections of earlier processes with the same key, and tell their peers.
///
/// Nodes that share a key need different salts. Otherwise one would hand out the tokens that end another's connections (RFC 9000,
/// section 21.11).
pub(crate) fn recognise_connections(config: &mut EndpointConfig, key: &SecretKey, salt: &[u8]) {
    let derived = |purpose: &[u8]| Digest::of(Domain::Connection, &[purpose, &key.seed(), salt].concat()).0;
    let reset_key = hmac::Key::new(hmac::HMAC_SHA256, &derived(b"reset"));
    let id = derived(b"id");
    let id_key = u64::from_le_bytes(std::array::from_fn(|place| id[place]));
    config
        .reset_key(Arc::new(reset_key))
        .cid_generator(move || Box::new(HashedConnectionIdGenerator::from_key(id_key)))
        // A thousand workers speak up within a second of a restart, many of them in one turn of the endpoint, and each is to
        // be answered. Nobody gains by asking for more: an answer is shorter than its question, and only ids of this key
        // get one.
        .min_reset_interval(Duration::ZERO);
}
