//! Accepts connections, and stays reachable when other peers flood it with handshakes.
//!
//! Each handshake runs in its own task, so a stalled one blocks no other. The number of concurrent handshakes
//! is limited, because each needs as much memory as an established connection and a burst of a thousand would
//! double the usage. Peers that arrive while all slots are taken wait in a queue. An honest handshake
//! finishes in a few round trips. A stalled one is evicted when its time slice has expired and another peer
//! is waiting. Once half of the slots are taken, a peer must first validate its address with a QUIC retry,
//! which is stateless, so spoofed addresses can fill neither the slots nor the queue.
//!
//! Attempts over TCP share the slots, the queue and the limit on connections. TCP has already validated their address.

use std::{
    collections::VecDeque,
    io,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, SystemTime},
};

use quinn::{Endpoint, Incoming, ServerConfig, TokioRuntime, TransportConfig};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep_until},
};
use tracing::{debug, warn};
use wire::identity::{NodeId, SecretKey};

use crate::{
    close::{CloseCode, ConnectionLost, truncated},
    config::{ListenerConfig, endpoint_config},
    connection::{Connection, ListenerSlot, WeakConnection},
    key_proof,
    organisation::{CertificateFileError, CertificateFiles},
    port::UdpPort,
    restart::recognise_connections,
    revocation::warn_of_expired_lists,
    tcp::{self, Carrier, TcpAcceptor},
    tls::{self, TlsError},
};

/// The maximum number of connection attempts that QUIC buffers for [`Listener::accept`]. Further ones are
/// refused.
const INCOMING_MAX: usize = 1024;
/// The maximum number of bytes that QUIC buffers for all of these attempts.
const INCOMING_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// The maximum number of these attempts that may wait for a handshake slot. Further ones are refused and may
/// retry.
const WAITING_MAX: usize = INCOMING_MAX / 2;
/// The longest time that [`Listener::close`] waits for the close frames to be delivered.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a listener could not be created.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    #[error(
        "cannot listen on UDP address {address}: {source}; choose another address or port, or stop what uses it"
    )]
    Bind { address: SocketAddr, source: io::Error },
    #[error(
        "cannot listen on TCP address {address}: {source}; choose another address or port, or stop what uses it"
    )]
    BindTcp { address: SocketAddr, source: io::Error },
    #[error(transparent)]
    Certificates(#[from] CertificateFileError),
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// A listener's counters since it was bound.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ListenerStatistics {
    /// Connections returned by [`Listener::accept`].
    pub accepted: u64,
    /// Handshakes that failed, for example through a missing key, a different protocol version or a timeout.
    pub handshakes_failed: u64,
    /// Handshakes that were aborted because their time slice expired while other peers waited.
    pub handshakes_evicted: u64,
    /// Attempts that had to validate their address first.
    pub retried: u64,
    /// Attempts that were refused because the listener was full.
    pub refused_full: u64,
}

/// Accepts connections on one UDP address, and optionally on one TCP address. Owned by one task, which calls [`Listener::accept`] in a loop.
#[derive(Debug)]
pub struct Listener {
    endpoint: Endpoint,
    tcp: Option<TcpAcceptor>,
    /// The connections over TCP, which `endpoint` does not know. May include dropped ones.
    over_tcp: Vec<WeakConnection>,
    /// The configuration for new handshakes.
    server: Arc<ServerConfig>,
    /// Replaces the transport settings of `server` while the listener is crowded.
    patient: Arc<TransportConfig>,
    key: SecretKey,
    config: ListenerConfig,
    /// The modification times of the certificate files in use.
    certificates_modified: Option<[Option<SystemTime>; 3]>,
    /// The modification times of the last certificate files that failed to load.
    certificates_refused: Option<[Option<SystemTime>; 3]>,
    port: UdpPort,
    /// One permit for each allowed connection.
    slots: Arc<Semaphore>,
    handshakes: JoinSet<Result<Established, HandshakeFailed>>,
    /// The handshakes with their start times, oldest first. May include finished ones.
    by_age: VecDeque<(Instant, AbortHandle)>,
    /// The peers that wait for a handshake slot, in order of arrival.
    waiting: VecDeque<IncomingAttempt>,
    statistics: ListenerStatistics,
}

/// A connection attempt.
#[derive(Debug)]
struct IncomingAttempt {
    incoming: Incoming,
    /// `None` over UDP.
    carrier: Option<Carrier>,
}

struct Established {
    connection: quinn::Connection,
    carrier: Option<Carrier>,
    /// `None` if the peer presented no Ed25519 key.
    peer: Option<NodeId>,
    remote_address: SocketAddr,
}

struct HandshakeFailed {
    remote_address: SocketAddr,
    reason: HandshakeFault,
}

#[derive(Debug, thiserror::Error)]
enum HandshakeFault {
    #[error(transparent)]
    Lost(ConnectionLost),
    #[error(transparent)]
    KeyProof(#[from] key_proof::KeyProofError),
    #[error("it took longer than {} ms", .0.as_millis())]
    TimedOut(Duration),
    #[error("it showed no Ed25519 key")]
    NoKey,
}

impl Listener {
    /// Listens on `address` and authenticates with `key`. Port 0 selects a free port. Must be called within a
    /// tokio runtime.
    ///
    /// # Errors
    /// [`ListenError::Bind`] or [`ListenError::BindTcp`] if an address is in use or is not local.
    pub fn bind(key: &SecretKey, address: SocketAddr, config: ListenerConfig) -> Result<Self, ListenError> {
        let port = UdpPort::bind(address).map_err(|source| ListenError::Bind { address, source })?;
        Self::on_port(key, port, config)
    }

    /// Like [`Listener::bind`], on the port of an earlier listener. That one and its connections receive nothing more over UDP.
    ///
    /// # Errors
    /// [`ListenError::BindTcp`] if the TCP address is in use or is not local.
    pub fn on_port(key: &SecretKey, port: UdpPort, config: ListenerConfig) -> Result<Self, ListenError> {
        let certificates_modified =
            config.connection.certificates.as_ref().map(CertificateFiles::modified_times);
        let server = Arc::new(server_config(key, &config)?);
        let tcp = config.tcp.map(|address| {
            let streams_max =
                config.connections_max.saturating_add(config.handshakes_max).saturating_add(WAITING_MAX);
            TcpAcceptor::bind(address, (*server).clone(), streams_max, config.handshake_timeout)
                .map_err(|source| ListenError::BindTcp { address, source })
        });
        let tcp = tcp.transpose()?;
        let bind = |source| ListenError::Bind { address: port.address(), source };
        let socket = port.next_socket().map_err(bind)?;
        let runtime = Arc::new(TokioRuntime);
        let mut endpoint = endpoint_config();
        recognise_connections(&mut endpoint, key, &config.reset_salt);
        let endpoint = Endpoint::new_with_abstract_socket(endpoint, Some((*server).clone()), socket, runtime)
            .map_err(bind)?;
        let slots = config.connections_max.min(Semaphore::MAX_PERMITS);
        Ok(Self {
            endpoint,
            tcp,
            over_tcp: Vec::new(),
            server,
            patient: Arc::new(config.connection.patient_listener().to_quinn()),
            key: key.clone(),
            config,
            certificates_modified,
            certificates_refused: None,
            port,
            slots: Arc::new(Semaphore::new(slots)),
            handshakes: JoinSet::new(),
            by_age: VecDeque::new(),
            waiting: VecDeque::new(),
            statistics: ListenerStatistics::default(),
        })
    }

    /// Authenticates with `key` from now on. Handshakes that have begun with the earlier key are aborted.
    ///
    /// # Errors
    /// Fails if TLS cannot be set up.
    pub fn set_key(&mut self, key: &SecretKey) -> Result<(), ListenError> {
        // With certificates, the key is proven after the TLS handshake.
        if self.config.connection.certificates.is_none() {
            self.server = Arc::new(server_config(key, &self.config)?);
        }
        self.key = key.clone();
        self.handshakes = JoinSet::new();
        self.by_age.clear();
        Ok(())
    }

    /// Returns the bound address, including the assigned port.
    #[must_use]
    pub fn local_address(&self) -> SocketAddr {
        self.port.address()
    }

    /// Returns the UDP port, for a later [`Listener::on_port`].
    #[must_use]
    pub fn port(&self) -> UdpPort {
        self.port.clone()
    }

    /// Returns the bound TCP address, including the assigned port.
    #[must_use]
    pub fn tcp_address(&self) -> Option<SocketAddr> {
        self.tcp.as_ref().map(TcpAcceptor::local_address)
    }

    #[must_use]
    pub fn statistics(&self) -> ListenerStatistics {
        self.statistics
    }

    /// Returns the next authenticated connection, or `None` if the listener is closed. The caller decides
    /// from the peer's hello whether to admit it. Cancel-safe.
    ///
    /// New handshakes start only while this future is polled, so handle each connection in its own task.
    pub async fn accept(&mut self) -> Option<Connection> {
        loop {
            self.start_handshakes();
            let deadline = self.eviction_deadline();
            tokio::select! {
                Some(handshake) = self.handshakes.join_next() => match handshake {
                    Ok(Ok(established)) => {
                        if let Some(connection) = self.admit(established) {
                            return Some(connection);
                        }
                    }
                    Ok(Err(failed)) => self.note_failure(&failed),
                    // The handshake was evicted and has already been counted.
                    Err(_) => {}
                },
                incoming = self.endpoint.accept() => self.handle_arrival(IncomingAttempt { incoming: incoming?, carrier: None }),
                arrival = next_over_tcp(self.tcp.as_mut()) => self.handle_arrival(arrival),
                () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => self.evict_oldest(),
            }
        }
    }

    /// Stops accepting, and closes all connections with `code` and `reason`. Waits up to a second for the
    /// peers to be notified.
    pub async fn close(self, code: CloseCode, reason: &str) {
        self.endpoint.close(code.to_quinn(), truncated(reason).as_bytes());
        let mut closing = JoinSet::new();
        for connection in self.over_tcp.iter().filter_map(WeakConnection::upgrade) {
            let reason = reason.to_owned();
            closing.spawn(async move { connection.close_and_flush(code, &reason).await });
        }
        // An unreachable peer notices through its idle timeout.
        let _ =
            tokio::join!(tokio::time::timeout(CLOSE_TIMEOUT, self.endpoint.wait_idle()), closing.join_all());
    }

    /// Queues an incoming attempt, requests address validation, or refuses the attempt if the listener is
    /// full.
    fn handle_arrival(&mut self, arrival: IncomingAttempt) {
        let IncomingAttempt { incoming, carrier } = arrival;
        self.renew_certificates();
        if self.slots.available_permits() == 0 {
            return self.refuse(incoming, self.config.connections_max);
        }
        let in_progress = self.by_age.len();
        let is_validated = carrier.is_some() || incoming.remote_address_validated();
        if in_progress >= self.handshakes_max().div_ceil(2) && !is_validated {
            self.statistics.retried += 1;
            if let Err(error) = incoming.retry() {
                error.into_incoming().ignore();
            }
            return;
        }
        if self.waiting.len() >= WAITING_MAX {
            return self.refuse(incoming, WAITING_MAX);
        }
        self.waiting.push_back(IncomingAttempt { incoming, carrier });
    }

    /// Reloads the certificates if their files have changed.
    fn renew_certificates(&mut self) {
        if let Some(files) = &self.config.connection.certificates {
            warn_of_expired_lists(&files.authority);
        }
        let modified = self.config.connection.certificates.as_ref().map(CertificateFiles::modified_times);
        if modified == self.certificates_modified {
            return;
        }
        match server_config(&self.key, &self.config) {
            Ok(server) => (self.server, self.certificates_modified) = (Arc::new(server), modified),
            // Loading is retried with the next connection, but the warning is logged only once.
            Err(error) if modified != self.certificates_refused => {
                warn!(%error, "the certificates have changed and cannot be used; the previous ones remain in use");
                self.certificates_refused = modified;
            }
            Err(_) => {}
        }
    }

    fn refuse(&mut self, incoming: Incoming, limit: usize) {
        self.statistics.refused_full += 1;
        debug!(peer = %incoming.remote_address(), limit, "full: refused a connection");
        incoming.refuse();
    }

    /// Starts the handshakes of waiting peers while slots are free.
    fn start_handshakes(&mut self) {
        self.by_age.retain(|(_, handshake)| !handshake.is_finished());
        while self.by_age.len() < self.handshakes_max()
            && let Some(arrival) = self.waiting.pop_front()
        {
            let key = self.config.connection.certificates.is_some().then(|| self.key.clone());
            let server = self.server_for(&arrival);
            let limit = self.config.handshake_timeout;
            let handshake = self.handshakes.spawn(run_handshake(arrival, server, key, limit));
            self.by_age.push_back((Instant::now(), handshake));
        }
    }

    fn connection_count(&self) -> usize {
        self.config.connections_max.min(Semaphore::MAX_PERMITS) - self.slots.available_permits()
    }

    fn server_for(&self, arrival: &IncomingAttempt) -> Arc<ServerConfig> {
        // The handshakes count too, because many workers arrive at once after a restart.
        let is_crowded = self.connection_count() + self.by_age.len() >= self.config.crowd_min;
        let transport = match (arrival.carrier.is_some(), is_crowded) {
            (false, false) => return Arc::clone(&self.server),
            (false, true) => Arc::clone(&self.patient),
            (true, false) => tcp::transport_config(&self.config.connection),
            (true, true) => tcp::transport_config(&self.config.connection.patient_listener()),
        };
        let mut server = ServerConfig::clone(&self.server);
        server.transport_config(transport);
        Arc::new(server)
    }

    /// Returns when the oldest handshake's time slice expires, or `None` if no peer is waiting.
    fn eviction_deadline(&self) -> Option<Instant> {
        let (began, _) = self.by_age.front().filter(|_| !self.waiting.is_empty())?;
        Some(*began + self.config.handshake_time_slice)
    }

    fn evict_oldest(&mut self) {
        if let Some((_, oldest)) = self.by_age.pop_front() {
            self.statistics.handshakes_evicted += 1;
            oldest.abort();
        }
    }

    fn handshakes_max(&self) -> usize {
        self.config.handshakes_max.max(1)
    }

    /// Assigns a slot to an established connection, or closes it if the last slot was taken in the meantime.
    fn admit(&mut self, established: Established) -> Option<Connection> {
        let Established { connection, carrier, peer, remote_address } = established;
        let Some(peer) = peer else {
            self.note_failure(&HandshakeFailed { remote_address, reason: HandshakeFault::NoKey });
            connection.close(CloseCode::BadInput.to_quinn(), b"the handshake showed no Ed25519 key");
            return None;
        };
        let Some(slot) = self.try_acquire_slot() else {
            self.statistics.refused_full += 1;
            let limit = self.config.connections_max;
            let reason = format!("all {limit} connection slots are taken; try again later");
            connection.close(CloseCode::Full.to_quinn(), reason.as_bytes());
            return None;
        };
        self.statistics.accepted += 1;
        let slot = ListenerSlot { _permit: slot, connection_count: self.connection_count() };
        let connection = Connection::new(connection, carrier, peer, &self.config.connection, Some(slot));
        if connection.is_over_tcp() {
            // A search for dropped connections at each arrival would take quadratic time.
            if self.over_tcp.len() == self.over_tcp.capacity() {
                self.over_tcp.retain(|known| known.upgrade().is_some());
                self.over_tcp.reserve(self.over_tcp.len());
            }
            self.over_tcp.push(connection.downgrade());
        }
        Some(connection)
    }

    fn try_acquire_slot(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.slots).try_acquire_owned().ok()
    }

    fn note_failure(&mut self, failed: &HandshakeFailed) {
        self.statistics.handshakes_failed += 1;
        debug!(peer = %failed.remote_address, reason = %failed.reason, "a handshake failed");
    }
}

/// Never returns for a listener without TCP. Cancel-safe.
async fn next_over_tcp(acceptor: Option<&mut TcpAcceptor>) -> IncomingAttempt {
    let Some(acceptor) = acceptor else { return std::future::pending().await };
    let (incoming, carrier) = acceptor.next().await;
    IncomingAttempt { incoming, carrier: Some(carrier) }
}

fn server_config(key: &SecretKey, config: &ListenerConfig) -> Result<ServerConfig, ListenError> {
    let tls = match &config.connection.certificates {
        Some(files) => files.server_config()?,
        None => tls::server_config(key)?,
    };
    let mut server = ServerConfig::with_crypto(Arc::new(tls));
    server
        .transport_config(Arc::new(config.connection.to_quinn()))
        .max_incoming(INCOMING_MAX)
        .incoming_buffer_size(INCOMING_BYTES_MAX / 64)
        .incoming_buffer_size_total(INCOMING_BYTES_MAX);
    Ok(server)
}

/// Runs one handshake. `key` is set if certificates are in use, and both sides then exchange key proofs after
/// the TLS handshake.
async fn run_handshake(
    arrival: IncomingAttempt,
    server: Arc<ServerConfig>,
    key: Option<SecretKey>,
    limit: Duration,
) -> Result<Established, HandshakeFailed> {
    let IncomingAttempt { incoming, carrier } = arrival;
    let remote_address = incoming.remote_address();
    let failed = |reason| HandshakeFailed { remote_address, reason };
    let lost = |error| failed(HandshakeFault::Lost(ConnectionLost::from(error)));
    let connecting = incoming.accept_with(server).map_err(lost)?;
    let established = async {
        let connection = connecting.await.map_err(lost)?;
        let peer = match key {
            Some(key) => {
                let client = key_proof::authenticate_client(&connection, &key).await;
                Some(client.map_err(|error| failed(error.into()))?)
            }
            None => tls::peer_of(&connection),
        };
        Ok(Established { connection, carrier: carrier.clone(), peer, remote_address })
    };
    let established = async {
        let ended = Carrier::unless_ended(carrier.as_ref(), established).await;
        ended.unwrap_or_else(|| Err(failed(HandshakeFault::Lost(ConnectionLost::socket_closed()))))
    };
    tokio::time::timeout(limit, established).await.map_err(|_| failed(HandshakeFault::TimedOut(limit)))?
}
