//! Relays UDP between one client and one server, and drops datagrams to simulate network faults.

use std::net::SocketAddr;

use tokio::{net::UdpSocket, sync::watch, task::JoinHandle};

use crate::support::{loopback, with_timeout};

/// Which datagrams the relay forwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RelayMode {
    /// All datagrams.
    Open,
    /// None, in either direction.
    Cut,
    /// All datagrams to the server, but only QUIC retries to the client, so handshakes start and never
    /// finish.
    StallHandshakes,
    /// All datagrams until this many bytes have gone to the client, and none afterwards.
    CutAfter(u64),
    /// Datagrams of at most this many bytes, in either direction.
    Narrow(usize),
}

pub(crate) struct UdpRelay {
    pub(crate) address: SocketAddr,
    mode: watch::Sender<RelayMode>,
    to_server: watch::Receiver<u64>,
    longest: watch::Receiver<usize>,
    task: JoinHandle<()>,
}

impl UdpRelay {
    pub(crate) async fn to(server: SocketAddr, mode: RelayMode) -> Self {
        let front = UdpSocket::bind(loopback()).await.expect("loopback can be bound");
        let back = UdpSocket::bind(loopback()).await.expect("loopback can be bound");
        back.connect(server).await.expect("loopback can be reached");
        let address = front.local_addr().expect("a bound socket has an address");
        let (mode, current_mode) = watch::channel(mode);
        let (count, to_server) = watch::channel(0);
        let (length, longest) = watch::channel(0);
        let task = tokio::spawn(forward(front, back, current_mode, count, length));
        Self { address, mode, to_server, longest, task }
    }

    pub(crate) fn set(&self, mode: RelayMode) {
        self.mode.send_replace(mode);
    }

    /// Waits until `count` further datagrams have gone to the server.
    pub(crate) async fn carried(&mut self, count: u64) {
        let until = *self.to_server.borrow() + count;
        with_timeout(self.to_server.wait_for(|carried| *carried >= until)).await.expect("the relay runs");
    }
}

impl UdpRelay {
    /// Returns the size of the longest datagram forwarded to the client so far.
    pub(crate) fn longest_bytes(&self) -> usize {
        *self.longest.borrow()
    }
}

impl Drop for UdpRelay {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn forward(
    front: UdpSocket,
    back: UdpSocket,
    mode: watch::Receiver<RelayMode>,
    count: watch::Sender<u64>,
    longest: watch::Sender<usize>,
) {
    let mut from_client = vec![0; 65_536];
    let mut from_server = vec![0; 65_536];
    let mut client = None;
    let mut returned = 0_u64;
    loop {
        tokio::select! {
            Ok((length, address)) = front.recv_from(&mut from_client) => {
                client = Some(address);
                let passes = match *mode.borrow() {
                    RelayMode::Open | RelayMode::StallHandshakes => true,
                    RelayMode::Cut => false,
                    RelayMode::CutAfter(bytes) => returned < bytes,
                    RelayMode::Narrow(bytes) => length <= bytes,
                };
                if passes && back.send(&from_client[..length]).await.is_ok() {
                    count.send_modify(|count| *count += 1);
                }
            }
            Ok(length) = back.recv(&mut from_server) => {
                let datagram = &from_server[..length];
                let passes = match *mode.borrow() {
                    RelayMode::Open => true,
                    RelayMode::Cut => false,
                    RelayMode::StallHandshakes => is_retry(datagram),
                    RelayMode::CutAfter(bytes) => returned < bytes,
                    RelayMode::Narrow(bytes) => length <= bytes,
                };
                longest.send_if_modified(|longest| {
                    let is_longer = passes && length > *longest;
                    *longest = if is_longer { length } else { *longest };
                    is_longer
                });
                returned += length as u64;
                if let (true, Some(client)) = (passes, client) {
                    // QUIC recovers from a lost datagram.
                    let _ = front.send_to(datagram, client).await;
                }
            }
        }
    }
}

/// RFC 9000, section 17.2.5: a long header of type 3. The fixed bit may be greased.
fn is_retry(datagram: &[u8]) -> bool {
    datagram.first().is_some_and(|first| first & 0b1011_0000 == 0b1011_0000)
}
