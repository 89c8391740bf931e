//! Runs a QUIC endpoint over one TCP stream.
//!
//! One task reads the stream, polls quinn's drivers of the endpoint and of its connection, and writes all that they have sent
//! in one call. The task reads no more until the drivers have taken what it has read, and the drivers send no more while the
//! stream is full, so no packet is dropped and no queue grows.
//!
//! When the stream ends, the drivers first get its last packets, which may say why the peer has closed the connection. If the
//! connection is still open then, the task drops the endpoint's driver, and quinn ends the connection at once.

use std::{
    fmt,
    future::poll_fn,
    io,
    mem::MaybeUninit,
    net::{SocketAddr, UdpSocket},
    pin::Pin,
    sync::{Arc, OnceLock},
    task::{Context, Poll},
    time::{Duration, Instant},
};

use bytes::Buf;
use quinn::{AsyncTimer, AsyncUdpSocket, Endpoint, Runtime, ServerConfig, TokioRuntime};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf},
    net::TcpStream,
    sync::{OwnedSemaphorePermit, mpsc, watch},
    task::coop::unconstrained,
    time::timeout,
};

use super::packet_socket::PacketSocket;
use crate::{
    config::endpoint_config,
    task::{self, BoxFuture},
    traffic::counted,
};

/// The most that is read from the stream in one call.
const READ_BYTES_MAX: usize = 64 * 1024;
/// The most that waits in the kernel before it is sent. A heartbeat queues behind these bytes.
#[cfg(target_os = "linux")]
const UNSENT_BYTES_MAX: u32 = 128 * 1024;
/// An endpoint starts one driver for itself, and one for the stream's only connection.
const NEW_DRIVERS_MAX: usize = 2;
/// How long a stream stays open after its endpoint has ended, for the peer to read the last packets.
const LINGER: Duration = Duration::from_secs(1);

type QuinnDriver = BoxFuture<'static, ()>;

/// A handle to the task that carries a connection's packets.
#[derive(Clone)]
pub(crate) struct Carrier {
    socket: Arc<PacketSocket>,
    is_connection_open: Arc<OnceLock<Box<dyn Fn() -> bool + Send + Sync>>>,
    has_ended: watch::Receiver<bool>,
}

impl Carrier {
    pub(crate) fn remote_address(&self) -> SocketAddr {
        self.socket.remote_address
    }

    /// Runs a step of a handshake. Returns `None` if the step has not finished when the stream has ended and quinn has handled
    /// all of its packets. The task itself ends only an established connection.
    pub(crate) async fn unless_ended<T>(carrier: Option<&Self>, step: impl Future<Output = T>) -> Option<T> {
        let mut step = std::pin::pin!(step);
        let Some(carrier) = carrier else { return Some(step.await) };
        let mut has_ended = carrier.has_ended.clone();
        tokio::select! {
            output = &mut step => return Some(output),
            // An error means that the task has ended.
            _ = has_ended.wait_for(|has_ended| *has_ended) => {}
        }
        // The last packets may have finished the step.
        timeout(Duration::ZERO, step).await.ok()
    }

    /// Makes the end of the stream end the established connection, if `is_open` returns true then.
    pub(crate) fn set_connection(&self, is_open: Box<dyn Fn() -> bool + Send + Sync>) {
        self.is_connection_open.get_or_init(|| is_open);
        self.socket.buffers().wake_task();
    }

    /// Returns whether all packets so far have been written to the stream.
    pub(crate) fn is_flushed(&self) -> bool {
        self.socket.buffers().outgoing.is_empty()
    }
}

impl fmt::Debug for Carrier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Carrier").field("remote_address", &self.remote_address()).finish_non_exhaustive()
    }
}

/// Starts an endpoint on `stream`. The stream is closed, and `slot` released, when the endpoint has neither a handle nor a
/// connection left.
pub(crate) fn carry(
    stream: TcpStream,
    server: Option<ServerConfig>,
    slot: Option<OwnedSemaphorePermit>,
) -> io::Result<(Endpoint, Carrier)> {
    stream.set_nodelay(true)?;
    // A kernel without this option only queues more.
    #[cfg(target_os = "linux")]
    let _ = socket2::SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
    let socket = Arc::new(PacketSocket::new(stream.local_addr()?, stream.peer_addr()?));
    let (sender, mut spawned) = mpsc::channel(NEW_DRIVERS_MAX);
    let runtime = Arc::new(SameTaskRuntime(sender));
    let endpoint =
        Endpoint::new_with_abstract_socket(endpoint_config(), server, counted(socket.clone()), runtime)?;
    let (announce_end, has_ended) = watch::channel(false);
    let carrier = Carrier { socket, is_connection_open: Arc::default(), has_ended };
    let mut pump = PacketPump {
        stream,
        carrier: carrier.clone(),
        announce_end,
        endpoint: spawned.try_recv().ok(),
        connections: Vec::new(),
        spawned,
    };
    task::spawn(async move {
        poll_fn(|context| pump.poll(context)).await;
        // The peer has all that it will get, whether or not this succeeds.
        let _ = timeout(LINGER, pump.close()).await;
        drop(slot);
    });
    Ok((endpoint, carrier))
}

/// Hands quinn's drivers to the stream's task.
#[derive(Debug)]
struct SameTaskRuntime(mpsc::Sender<QuinnDriver>);

impl Runtime for SameTaskRuntime {
    fn new_timer(&self, deadline: Instant) -> Pin<Box<dyn AsyncTimer>> {
        TokioRuntime.new_timer(deadline)
    }

    fn spawn(&self, driver: QuinnDriver) {
        // If the task has ended, `Carrier::unless_ended` tells the handshake.
        let _ = self.0.try_send(driver);
    }

    fn wrap_udp_socket(&self, socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        TokioRuntime.wrap_udp_socket(socket)
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}

struct PacketPump {
    stream: TcpStream,
    carrier: Carrier,
    announce_end: watch::Sender<bool>,
    endpoint: Option<QuinnDriver>,
    connections: Vec<QuinnDriver>,
    spawned: mpsc::Receiver<QuinnDriver>,
}

impl PacketPump {
    /// Is ready when all drivers have ended.
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.carrier.socket.buffers().task = None;
        let may_read_more = self.read(context);
        // Under tokio's budget a driver could stop before it has handled the packets that it was given.
        let drivers = poll_fn(|context| {
            self.poll_drivers(context);
            Poll::Ready(())
        });
        let _ = std::pin::pin!(unconstrained(drivers)).poll(context);
        let has_new_room = self.write(context);
        let is_connection_cut = self.handle_end();
        if self.endpoint.is_none() && self.connections.is_empty() {
            return Poll::Ready(());
        }
        if may_read_more || has_new_room || is_connection_cut {
            context.waker().wake_by_ref();
        }
        Poll::Pending
    }

    /// Reads unless a packet is waiting. Returns whether the task must run again without being woken by the stream.
    fn read(&mut self, context: &mut Context<'_>) -> bool {
        let mut buffers = self.carrier.socket.buffers();
        #[expect(
            clippy::large_stack_arrays,
            reason = "a buffer of its own would cost each idle stream that memory"
        )]
        let mut chunk = [MaybeUninit::uninit(); READ_BYTES_MAX];
        let mut chunk = ReadBuf::uninit(&mut chunk);
        // A second read after a short one costs no system call, and registers the waker.
        while chunk.remaining() > 0 {
            if buffers.next_packet_bytes().is_some() {
                return true;
            }
            if buffers.is_at_end {
                break;
            }
            let filled_bytes = chunk.filled().len();
            match Pin::new(&mut self.stream).poll_read(context, &mut chunk) {
                Poll::Pending => break,
                Poll::Ready(Ok(())) if chunk.filled().len() > filled_bytes => {}
                Poll::Ready(_) => buffers.is_at_end = true,
            }
        }
        buffers.incoming.extend_from_slice(chunk.filled());
        chunk.remaining() == 0
    }

    fn poll_drivers(&mut self, context: &mut Context<'_>) {
        while let Poll::Ready(Some(connection)) = self.spawned.poll_recv(context) {
            self.connections.push(connection);
        }
        self.endpoint.take_if(|endpoint| endpoint.as_mut().poll(context).is_ready());
        self.connections.retain_mut(|connection| connection.as_mut().poll(context).is_pending());
    }

    /// Writes what the stream takes. Returns whether that has made room for a driver that waits.
    fn write(&mut self, context: &mut Context<'_>) -> bool {
        let mut buffers = self.carrier.socket.buffers();
        buffers.task = Some(context.waker().clone());
        let was_full = buffers.is_full();
        while !buffers.outgoing.is_empty() {
            match Pin::new(&mut self.stream).poll_write(context, &buffers.outgoing) {
                Poll::Pending => break,
                Poll::Ready(Ok(written @ 1..)) => buffers.outgoing.advance(written),
                // Reading notices the broken stream too, after the peer's last packets.
                Poll::Ready(_) => buffers.outgoing.clear(),
            }
        }
        was_full && !buffers.is_full()
    }

    /// Acts on the end of the stream, once the drivers have had its last packet. Returns whether it has cut the connection.
    fn handle_end(&mut self) -> bool {
        let mut buffers = self.carrier.socket.buffers();
        if buffers.next_packet_bytes().is_some() || !buffers.is_at_end {
            return false;
        }
        drop(buffers);
        self.announce_end.send_if_modified(|has_ended| !std::mem::replace(has_ended, true));
        // quinn would overwrite the reason of a connection that is already closed.
        let is_open = self.carrier.is_connection_open.get().is_some_and(|is_open| is_open());
        is_open && self.endpoint.take().is_some()
    }

    /// Writes the last packets and waits for the peer to close. Closing with unread bytes would reset the stream, and the
    /// peer could lose those packets.
    async fn close(self) -> io::Result<()> {
        let Self { mut stream, carrier, .. } = self;
        let last = carrier.socket.buffers().outgoing.split();
        stream.write_all(&last).await?;
        stream.shutdown().await?;
        tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.map(drop)
    }
}
