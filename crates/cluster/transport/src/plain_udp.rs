//! Carries QUIC's packets over a socket without any options, where the system refuses those that quinn sets. Wine does so.

use std::{
    fmt,
    io::{self, IoSliceMut},
    net::SocketAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use quinn::{
    AsyncUdpSocket, Runtime as _, TokioRuntime, UdpPoller,
    udp::{RecvMeta, Transmit, UdpSocketState},
};
use tokio::net::UdpSocket;
use tracing::debug;

/// Returns quinn's own socket if it can be had, and otherwise a plain one.
pub(crate) fn best_socket(socket: std::net::UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
    if cfg!(windows)
        && let Err(error) = UdpSocketState::new((&socket).into())
    {
        debug!(%error, "the system refuses an option of quinn's socket: using a plain one");
        socket.set_nonblocking(true)?;
        return Ok(Arc::new(PlainSocket(UdpSocket::from_std(socket)?)));
    }
    TokioRuntime.wrap_udp_socket(socket)
}

/// Like quinn's own socket, it takes any error for a lost packet.
#[derive(Debug)]
struct PlainSocket(UdpSocket);

impl AsyncUdpSocket for PlainSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(WritePoller { socket: self, writable: None })
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        match self.0.try_send_to(transmit.contents, transmit.destination) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(error),
            _ => Ok(()),
        }
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.0.poll_recv_ready(context))?;
            if let Ok((len, addr)) = self.0.try_recv_from(&mut buffers[0]) {
                meta[0] = RecvMeta { addr, len, stride: len, ecn: None, dst_ip: None };
                return Poll::Ready(Ok(1));
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

/// Each connection waits in a future of its own, because `poll_send_ready` wakes only its last caller.
struct WritePoller {
    socket: Arc<PlainSocket>,
    writable: Option<Pin<Box<dyn Future<Output = io::Result<()>> + Send + Sync>>>,
}

impl UdpPoller for WritePoller {
    fn poll_writable(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let socket = Arc::clone(&self.socket);
        let writable =
            self.writable.get_or_insert_with(|| Box::pin(async move { socket.0.writable().await }));
        let result = ready!(writable.as_mut().poll(context));
        self.writable = None;
        Poll::Ready(result)
    }
}

impl fmt::Debug for WritePoller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WritePoller").finish_non_exhaustive()
    }
}
