//! Wraps a QUIC connection between two nodes that have proven their keys.
//!
//! The handle is cheap to clone. When the last clone and the last stream are dropped, the connection closes
//! without a reason. Use [`Connection::close`] to give one.

use std::{
    fmt,
    net::SocketAddr,
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use quinn::VarInt;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use wire::identity::NodeId;

use crate::{
    close::{CloseCode, ConnectionLost, StreamError, truncated},
    config::ConnectionConfig,
    stream::{Opening, Stream},
    tcp::Carrier,
    traffic::Traffic,
};

/// The longest time that [`Connection::close_and_flush`] waits for the close frame to be sent.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// How often `close_and_flush` yields while it waits for the close frame, before it starts to sleep between
/// polls.
const CLOSE_YIELDS: u32 = 256;
const CLOSE_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// How long `close_and_flush` waits if it cannot determine whether the close frame was sent.
const CLOSE_MARGIN: Duration = Duration::from_millis(5);

/// The maximum number of concurrent blob fetches on one connection. Further fetches wait before they send
/// their request. With the windows of [`ConnectionConfig::default`](crate::ConnectionConfig), the fetches
/// fill at most three quarters of the connection's window, so the control stream is never starved.
pub const FETCHES_MAX: usize = 3;

/// A mutually authenticated connection.
#[derive(Clone)]
pub struct Connection {
    shared: Arc<ConnectionInner>,
}

struct ConnectionInner {
    quic: quinn::Connection,
    /// Over TCP. When a cut stream has ended quinn's driver, quinn takes a single handle for that driver's, closes the
    /// connection, and overwrites the reason. A second handle prevents that.
    _second_handle: Option<quinn::Connection>,
    /// `None` over UDP.
    carrier: Option<Carrier>,
    peer: NodeId,
    opening_timeout: Duration,
    fetches: Semaphore,
    /// `None` if this side has opened the connection.
    slot: Option<ListenerSlot>,
}

/// A connection's slot in the listener, released when the last handle is dropped.
pub(crate) struct ListenerSlot {
    pub(crate) _permit: OwnedSemaphorePermit,
    pub(crate) connection_count: usize,
}

/// A handle that does not keep its connection open.
#[derive(Debug)]
pub(crate) struct WeakConnection(Weak<ConnectionInner>);

impl WeakConnection {
    pub(crate) fn upgrade(&self) -> Option<Connection> {
        self.0.upgrade().map(|shared| Connection { shared })
    }
}

impl Connection {
    pub(crate) fn new(
        quic: quinn::Connection,
        carrier: Option<Carrier>,
        peer: NodeId,
        config: &ConnectionConfig,
        slot: Option<ListenerSlot>,
    ) -> Self {
        let fetches = Semaphore::new(FETCHES_MAX);
        let opening_timeout = config.opening_timeout;
        let shared = Arc::new(ConnectionInner {
            _second_handle: carrier.is_some().then(|| quic.clone()),
            quic,
            carrier,
            peer,
            opening_timeout,
            fetches,
            slot,
        });
        let connection = Self { shared };
        if let Some(carrier) = &connection.shared.carrier {
            let weak = connection.downgrade();
            // Streams keep a connection open after its last handle is dropped.
            carrier.set_connection(Box::new(move || {
                weak.upgrade().is_none_or(|held| held.close_reason().is_none())
            }));
        }
        connection
    }

    pub(crate) fn downgrade(&self) -> WeakConnection {
        WeakConnection(Arc::downgrade(&self.shared))
    }

    /// Returns the key that the peer proved in the handshake.
    #[must_use]
    pub fn peer(&self) -> NodeId {
        self.shared.peer
    }

    /// Returns a secret that only the two ends of this TLS session know (RFC 5705).
    pub(crate) fn session_secret(&self, label: &[u8], context: &[u8]) -> Option<[u8; 32]> {
        let mut secret = [0; 32];
        self.shared.quic.export_keying_material(&mut secret, label, context).ok().map(|()| secret)
    }

    /// Returns the peer's current address, which can change during a connection.
    #[must_use]
    pub fn remote_address(&self) -> SocketAddr {
        self.shared.quic.remote_address()
    }

    /// Returns QUIC's current estimate of the round-trip time.
    #[must_use]
    pub fn round_trip_time(&self) -> Duration {
        self.shared.quic.rtt()
    }

    /// Returns whether the connection's packets travel over TCP. Its remote address is then that of a TCP stream, perhaps a
    /// proxy's, and no node listens there.
    #[must_use]
    pub fn is_over_tcp(&self) -> bool {
        self.shared.carrier.is_some()
    }

    /// Returns how many connections the listener had once it had accepted this one, or 0 if this side has opened it.
    #[must_use]
    pub fn listener_connections(&self) -> usize {
        self.shared.slot.as_ref().map_or(0, |slot| slot.connection_count)
    }

    /// Returns the path MTU discovered so far for outgoing datagrams.
    #[must_use]
    pub fn datagram_bytes(&self) -> u16 {
        self.shared.quic.stats().path.current_mtu
    }

    /// Returns the bytes of the packets sent and received.
    #[must_use]
    pub fn traffic(&self) -> Traffic {
        let stats = self.shared.quic.stats();
        Traffic { sent_bytes: stats.udp_tx.bytes, received_bytes: stats.udp_rx.bytes }
    }

    /// Raises the number of streams that the peer may have open above the configured limit.
    pub fn allow_streams(&self, streams_max: u32) {
        self.shared.quic.set_max_concurrent_bi_streams(VarInt::from_u32(streams_max));
    }

    /// Opens a stream and sends its opening frame. Waits while the peer's stream limit is reached.
    ///
    /// # Errors
    /// [`StreamError`] if the connection is closed or the opening exceeds the frame limit.
    pub async fn open_stream(&self, opening: &Opening) -> Result<Stream, StreamError> {
        let mut stream = self.prepare_stream(opening).await?;
        stream.writer.flush().await?;
        Ok(stream)
    }

    /// Opens a stream, sends the opening and `rest` in as few packets as possible, and finishes the sending
    /// side.
    ///
    /// # Errors
    /// As [`Connection::open_stream`].
    pub async fn send_request(&self, opening: &Opening, rest: Vec<Bytes>) -> Result<Stream, StreamError> {
        let mut stream = self.prepare_stream(opening).await?;
        for part in rest {
            stream.writer.feed_owned(part).await?;
        }
        stream.writer.finish().await?;
        Ok(stream)
    }

    async fn prepare_stream(&self, opening: &Opening) -> Result<Stream, StreamError> {
        let (sender, receiver) = self.shared.quic.open_bi().await.map_err(ConnectionLost::from)?;
        let mut stream = Stream::new(sender, receiver, self.shared.opening_timeout);
        stream.prioritise(opening);
        stream.writer.feed(opening).await?;
        Ok(stream)
    }

    /// Accepts the peer's next stream. Call [`Stream::opening`] in a separate task, so that one slow stream
    /// does not block the peer's others. Cancel-safe.
    ///
    /// # Errors
    /// [`ConnectionLost`] if the connection is closed.
    pub async fn accept_stream(&self) -> Result<Stream, ConnectionLost> {
        let (sender, receiver) = self.shared.quic.accept_bi().await?;
        Ok(Stream::new(sender, receiver, self.shared.opening_timeout))
    }

    /// Closes the connection immediately. Streams fail on both sides, and the peer receives the code and the
    /// first [`TEXT_BYTES_MAX`](wire::limits::TEXT_BYTES_MAX) bytes of the reason. This returns before the
    /// close frame is sent, so a process that is about to exit should use [`Connection::close_and_flush`].
    pub fn close(&self, code: CloseCode, reason: &str) {
        self.shared.quic.close(code.to_quinn(), truncated(reason).as_bytes());
    }

    /// Like [`Connection::close`], but waits up to a second for the close frame to be sent.
    pub async fn close_and_flush(&self, code: CloseCode, reason: &str) {
        if self.shared.quic.close_reason().is_some() {
            return;
        }
        // quinn does not signal that the close frame was sent, and its `wait_idle` takes three more probe
        // timeouts. But a closed connection sends only the close frame, so the next datagram must be that
        // frame.
        let before = self.sent_datagrams();
        self.close(code, reason);
        let at_close = self.sent_datagrams();
        if at_close != before {
            // A datagram left during the call, and it may be either the close frame or an earlier packet.
            tokio::time::sleep(CLOSE_MARGIN).await;
            return;
        }
        let is_flushed = || self.shared.carrier.as_ref().is_none_or(Carrier::is_flushed);
        let is_sent = || self.sent_datagrams() != at_close && is_flushed();
        let sent = async {
            for _ in 0..CLOSE_YIELDS {
                if is_sent() {
                    return;
                }
                tokio::task::yield_now().await;
            }
            // The thread that sends the frame may be waiting for this CPU, so sleep instead of spinning.
            while !is_sent() {
                tokio::time::sleep(CLOSE_POLL_INTERVAL).await;
            }
        };
        // If this times out, the peer notices the close through its idle timeout.
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, sent).await;
    }

    fn sent_datagrams(&self) -> u64 {
        self.shared.quic.stats().udp_tx.datagrams
    }

    /// Waits for one of the [`FETCHES_MAX`] permits to fetch a blob.
    pub(crate) async fn fetch_permit(&self) -> Option<SemaphorePermit<'_>> {
        // The semaphore is never closed. A fetch without a permit would still be correct, only unthrottled.
        self.shared.fetches.acquire().await.ok()
    }

    /// Waits until the connection is closed, and returns the reason. Cancel-safe.
    pub async fn closed(&self) -> ConnectionLost {
        self.shared.quic.closed().await.into()
    }

    /// Returns `None` while the connection is open.
    #[must_use]
    pub fn close_reason(&self) -> Option<ConnectionLost> {
        self.shared.quic.close_reason().map(ConnectionLost::from)
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection")
            .field("peer", &self.peer())
            .field("remote_address", &self.remote_address())
            .finish_non_exhaustive()
    }
}
