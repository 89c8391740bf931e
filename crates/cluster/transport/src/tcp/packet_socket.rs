//! Presents the two byte buffers of a TCP stream to quinn as a UDP socket.
//!
//! The socket does no I/O and stores none of quinn's wakers. The stream's one task fills and empties the buffers, and polls
//! quinn's drivers after each change.

use std::{
    io::{self, IoSliceMut},
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, Waker},
};

use bytes::{Buf, BufMut, BytesMut};
use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{RecvMeta, Transmit},
};

use crate::config::DATAGRAM_BYTES_MAX;

const LENGTH_BYTES: usize = size_of::<u16>();
/// The sender waits while this many bytes are not yet written to the stream.
const OUTGOING_BYTES_MAX: usize = 64 * 1024;

#[derive(Debug, Default)]
pub(super) struct PacketBuffers {
    pub(super) incoming: BytesMut,
    pub(super) outgoing: BytesMut,
    /// Whether no more bytes will be added to `incoming`.
    pub(super) is_at_end: bool,
    /// Wakes the stream's task. `None` while that task runs.
    pub(super) task: Option<Waker>,
}

impl PacketBuffers {
    /// Returns the length of the next packet if all of it has arrived. An impossible length ends the stream.
    pub(super) fn next_packet_bytes(&mut self) -> Option<usize> {
        let (length, rest) = self.incoming.split_first_chunk::<LENGTH_BYTES>()?;
        let length = u16::from_be_bytes(*length);
        if !(1..=DATAGRAM_BYTES_MAX).contains(&length) {
            self.incoming.clear();
            self.is_at_end = true;
            return None;
        }
        Some(usize::from(length)).filter(|length| *length <= rest.len())
    }

    pub(super) fn is_full(&self) -> bool {
        self.outgoing.len() >= OUTGOING_BYTES_MAX
    }

    pub(super) fn wake_task(&mut self) {
        if let Some(task) = self.task.take() {
            task.wake();
        }
    }
}

#[derive(Debug)]
pub(super) struct PacketSocket {
    local_address: SocketAddr,
    pub(super) remote_address: SocketAddr,
    buffers: Mutex<PacketBuffers>,
}

impl PacketSocket {
    pub(super) fn new(local_address: SocketAddr, remote_address: SocketAddr) -> Self {
        Self { local_address, remote_address, buffers: Mutex::default() }
    }

    pub(super) fn buffers(&self) -> MutexGuard<'_, PacketBuffers> {
        self.buffers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AsyncUdpSocket for PacketSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(RoomPoller(self))
    }

    /// A transmit is one packet, because this socket does not offer segmentation.
    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        let length = u16::try_from(transmit.contents.len()).map_err(io::Error::other)?;
        let mut buffers = self.buffers();
        if buffers.is_full() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        buffers.outgoing.put_u16(length);
        buffers.outgoing.put_slice(transmit.contents);
        buffers.wake_task();
        Ok(())
    }

    /// Yields one packet in each call, so that only the first of quinn's receive buffers occupies memory.
    fn poll_recv(
        &self,
        _context: &mut Context<'_>,
        targets: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let mut buffers = self.buffers();
        let Some(length) = buffers.next_packet_bytes() else { return Poll::Pending };
        buffers.incoming.advance(LENGTH_BYTES);
        buffers.incoming.copy_to_slice(&mut targets[0][..length]);
        meta[0] =
            RecvMeta { addr: self.remote_address, len: length, stride: length, ecn: None, dst_ip: None };
        Poll::Ready(Ok(1))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.local_address)
    }
}

#[derive(Debug)]
struct RoomPoller(Arc<PacketSocket>);

impl UdpPoller for RoomPoller {
    fn poll_writable(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.0.buffers().is_full() { Poll::Pending } else { Poll::Ready(Ok(())) }
    }
}
