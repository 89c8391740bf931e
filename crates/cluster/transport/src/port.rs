//! Keeps a UDP port bound while one listener follows another.
//!
//! Binding the port anew could fail. QUIC keeps a listener's socket until every connection has drained, which takes three
//! to nine round trips of the slowest peer. After that, any other process may be given the port.

use std::{
    io::{self, IoSliceMut},
    net::{SocketAddr, UdpSocket},
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll},
};

use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{RecvMeta, Transmit},
};
use socket2::SockRef;

use crate::traffic::counted_udp;

/// The size of the socket's send buffer and of its receive buffer.
const SOCKET_BUFFER_BYTES: usize = 4 * 1024 * 1024;

/// A listener's UDP port, which stays bound for as long as a clone of this value exists.
#[derive(Debug, Clone)]
pub struct UdpPort {
    socket: Arc<UdpSocket>,
    address: SocketAddr,
    /// The number of the listener that receives the datagrams.
    newest: Arc<AtomicU64>,
}

impl UdpPort {
    pub(crate) fn bind(address: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind(address)?;
        enlarge_buffers(&socket);
        Ok(Self { address: socket.local_addr()?, socket: Arc::new(socket), newest: Arc::default() })
    }

    /// Returns the bound address, including the assigned port.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the socket for a new listener. Earlier ones can still send their close frames, but receive nothing more.
    pub(crate) fn next_socket(&self) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        let socket = counted_udp(self.socket.try_clone()?)?;
        let number = self.newest.fetch_add(1, Ordering::Relaxed) + 1;
        Ok(Arc::new(ListenerSocket { socket, number, newest: Arc::clone(&self.newest) }))
    }
}

/// Enlarges the socket's buffers. All connections share this socket, and a thousand peers that respond at
/// once would overflow the default size many times. The dropped packets would be resent only after their loss
/// is detected.
pub(crate) fn enlarge_buffers(socket: &UdpSocket) {
    let socket = SockRef::from(socket);
    // The operating system may grant less, which only reduces throughput.
    let _ = socket.set_recv_buffer_size(SOCKET_BUFFER_BYTES);
    let _ = socket.set_send_buffer_size(SOCKET_BUFFER_BYTES);
}

#[derive(Debug)]
struct ListenerSocket {
    socket: Arc<dyn AsyncUdpSocket>,
    number: u64,
    newest: Arc<AtomicU64>,
}

impl AsyncUdpSocket for ListenerSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Arc::clone(&self.socket).create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.socket.try_send(transmit)
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        if self.newest.load(Ordering::Relaxed) != self.number {
            // The end of the last connection wakes the endpoint's task, which then ends.
            return Poll::Pending;
        }
        self.socket.poll_recv(context, buffers, meta)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.socket.max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.socket.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.socket.may_fragment()
    }
}
