//! Tests that MTU discovery adapts to a path that drops long packets, so that all data arrives in short ones.

use std::{collections::HashMap, io};

use bytes::Bytes;
use transport::{
    ConnectionConfig, ListenerConfig, Opening,
    blob::{self, Blob, BlobSource},
};
use wire::{
    digest::{Digest, Domain},
    message::BlobName,
};

use crate::{
    relay::{RelayMode, UdpRelay},
    support::{listen, noise, pair_through, with_timeout},
};

/// Long enough for several rounds of MTU probes.
const LENGTH: usize = 12_000_000;
/// The UDP payload that fits the internet's usual MTU of 1,500 bytes.
const INTERNET_BYTES: usize = 1_472;

struct PacketTestBlobs(HashMap<BlobName, Bytes>);

impl BlobSource for PacketTestBlobs {
    async fn open(&self, name: BlobName) -> io::Result<Option<Blob>> {
        Ok(self.0.get(&name).cloned().map(Blob::Memory))
    }
}

/// Transfers a blob through a relay in this mode, and returns the size of the longest datagram that reached
/// the client.
async fn longest_bytes_over(mode: RelayMode) -> usize {
    let config = ConnectionConfig::default();
    let listener = listen(ListenerConfig::default());
    let relay = UdpRelay::to(listener.local_address(), mode).await;
    let pair = pair_through(listener, relay.address, &config).await;
    let bytes = noise(LENGTH);
    let name = BlobName::Outcome(Digest::of(Domain::Outcome, &bytes));
    let blobs = PacketTestBlobs([(name, Bytes::from(bytes.clone()))].into());
    let serving = async {
        let mut stream = pair.server.accept_stream().await.expect("a stream");
        let Ok(Opening::Blob(request)) = stream.opening().await else { panic!("a request") };
        blob::serve(stream, request, &blobs).await
    };
    let fetching = blob::fetch(&pair.client, name, LENGTH as u64);
    let (fetched, served) = Box::pin(with_timeout(async { tokio::join!(fetching, serving) })).await;
    assert!(fetched.expect("it is fetched") == bytes);
    served.expect("it is served");
    relay.longest_bytes()
}

#[tokio::test]
async fn a_path_that_drops_long_packets_carries_everything_in_short_ones() {
    let longest = Box::pin(longest_bytes_over(RelayMode::Narrow(INTERNET_BYTES))).await;
    assert!((1_200..=INTERNET_BYTES).contains(&longest), "{longest} bytes");
}
