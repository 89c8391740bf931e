//! Counts the bytes that this process sends and receives, over all of its connections.

use std::{
    io::{self, IoSliceMut},
    net::{SocketAddr, UdpSocket},
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll, ready},
};

use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{RecvMeta, Transmit},
};

use crate::{config::RECEIVE_SEGMENTS_MAX, plain_udp::best_socket};

static SENT_BYTES: AtomicU64 = AtomicU64::new(0);
static RECEIVED_BYTES: AtomicU64 = AtomicU64::new(0);

/// The bytes of QUIC's packets, without the headers of UDP, TCP and IP.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Traffic {
    pub sent_bytes: u64,
    pub received_bytes: u64,
}

/// Returns all bytes that this process has sent and received since it started, over UDP and TCP.
#[must_use]
pub fn process_traffic() -> Traffic {
    Traffic {
        sent_bytes: SENT_BYTES.load(Ordering::Relaxed),
        received_bytes: RECEIVED_BYTES.load(Ordering::Relaxed),
    }
}

/// Makes the packets of `socket` count in [`process_traffic`].
pub(crate) fn counted(socket: Arc<dyn AsyncUdpSocket>) -> Arc<dyn AsyncUdpSocket> {
    Arc::new(CountedSocket(socket))
}

/// Like [`counted`], for a socket of the operating system.
pub(crate) fn counted_udp(socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
    best_socket(socket).map(counted)
}

#[derive(Debug)]
struct CountedSocket(Arc<dyn AsyncUdpSocket>);

impl AsyncUdpSocket for CountedSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Arc::clone(&self.0).create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.0.try_send(transmit)?;
        SENT_BYTES.fetch_add(transmit.contents.len() as u64, Ordering::Relaxed);
        Ok(())
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let count = ready!(self.0.poll_recv(context, buffers, meta))?;
        let bytes: usize = meta.iter().take(count).map(|meta| meta.len).sum();
        RECEIVED_BYTES.fetch_add(bytes as u64, Ordering::Relaxed);
        Poll::Ready(Ok(count))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.0.max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.0.max_receive_segments().min(RECEIVE_SEGMENTS_MAX)
    }

    fn may_fragment(&self) -> bool {
        self.0.may_fragment()
    }
}
