//! Opens a connection to a node with a known key, within a timeout.
//!
//! A host name may resolve to several addresses (`localhost` has two), and over UDP a dead address gives no
//! error. The attempts therefore start one after another and run concurrently, and the first server that
//! proves the expected key wins (as in RFC 8305). Errors name the address as the user typed it.
//!
//! If the address has a TCP entry ([`address_list`]), TCP is tried shortly after UDP. When TCP answers first, UDP gets one
//! more short chance. Later connections to a node that needed TCP give UDP no head start.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::{Arc, OnceLock},
    time::Duration,
};

use quinn::{ClientConfig, ConnectionError, Endpoint, TokioRuntime, TransportErrorCode};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, sleep_until, timeout_at},
};
use wire::{
    identity::{NodeId, SecretKey},
    limits::ALPN,
};

use crate::{
    address_list,
    close::{CloseCode, ConnectionLost, printable},
    config::{ConnectionConfig, endpoint_config},
    connection::Connection,
    fallback, key_proof,
    organisation::{ALERT_HANDSHAKE_FAILURE, CertificateFileError, refusal},
    proxy_variables::ProxyVariables,
    resolve::{STAGGER, host_and_port, resolve},
    task::{self, BoxFuture},
    tcp::{self, Carrier, DialError},
    tls::{self, PresentedKey, SERVER_NAME, TlsError},
    traffic::counted_udp,
};

/// The head start of UDP before TCP is tried, and again the time that UDP gets once TCP has answered.
const UDP_HEAD_START: Duration = Duration::from_millis(250);
/// Once TCP has answered, UDP also gets this many round trips, even to a node that has needed TCP.
const UDP_CHANCE_ROUND_TRIPS: u32 = 2;
/// The first and the longest delay between two attempts over TCP.
const TCP_RETRY_DELAY: Duration = Duration::from_millis(250);
const TCP_RETRY_DELAY_MAX: Duration = Duration::from_secs(2);
/// The time left for the other attempts once one server has responded but cannot be used, for example because
/// it has the wrong key or is full.
const GRACE_AFTER_REFUSAL: Duration = Duration::from_secs(2);

/// Why connecting failed. Each `address` is as the caller gave it.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ConnectError {
    /// The address is malformed or its host name does not resolve.
    #[error("cannot find the coordinator's address `{address}`: {reason}; it must be host:port")]
    Address { address: String, reason: String },
    #[error(
        "nothing answers at {address} within {waited_ms} ms; is the coordinator running there, and does the network \
         let UDP through to that port? If it does not, start the coordinator with --tcp and use a new token"
    )]
    NoAnswer { address: String, waited_ms: u64 },
    #[error(
        "nothing answers at {address} over UDP, nor at {tcp} over TCP: {reason}; is the coordinator running there, \
         with --tcp?"
    )]
    NoAnswerOverTcp { address: String, tcp: String, reason: String },
    /// The proxy, or the variable that names it, prevents the connection over TCP.
    #[error("nothing answers at {address} over UDP, and TCP to {tcp} fails: {reason}")]
    Proxy { address: String, tcp: String, reason: String },
    #[error(
        "the coordinator at {address} shows the key {shown}, the token names {expected}; its key or its state \
         directory may have changed: start it with the original one, or ask its operator for a new token, and do not \
         continue if the change is unexplained"
    )]
    WrongKey { address: String, expected: NodeId, shown: NodeId },
    #[error(
        "the coordinator at {address} does not speak this executable's protocol, {}; run the same version on both sides",
        String::from_utf8_lossy(ALPN)
    )]
    OtherVersion { address: String },
    #[error("the coordinator at {address} cannot accept another connection now: {reason}")]
    Full {
        address: String,
        /// The reason that the server gave.
        reason: String,
    },
    /// The handshake failed for another reason.
    #[error("the connection to {address} failed: {reason}")]
    Failed { address: String, reason: String },
    #[error("cannot open a UDP socket to reach {address}: {reason}")]
    Socket { address: String, reason: String },
    /// One side rejected the other's certificate.
    #[error("{subject} is refused: {reason}")]
    Certificate {
        /// Describes the rejected certificate, including the server's address.
        subject: String,
        reason: &'static str,
    },
    #[error(transparent)]
    OwnCertificates(#[from] CertificateFileError),
    #[error(transparent)]
    Tls(#[from] TlsError),
}

impl ConnectError {
    /// Returns whether a retry can succeed without any change in configuration.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::NoAnswer { .. }
            | Self::NoAnswerOverTcp { .. }
            | Self::Proxy { .. }
            | Self::Full { .. }
            | Self::Failed { .. }
            | Self::Socket { .. }
            // The files may be in the middle of a renewal.
            | Self::OwnCertificates(_) => true,
            // A DNS failure may be temporary, but a missing port is not.
            Self::Address { address, .. } => host_and_port(address).is_some(),
            Self::WrongKey { .. }
            | Self::OtherVersion { .. }
            | Self::Certificate { .. }
            | Self::Tls(_) => false,
        }
    }

    /// Returns whether the node, or the proxy before it, has given a reason.
    pub(crate) fn server_responded(&self) -> bool {
        matches!(
            self,
            Self::WrongKey { .. }
                | Self::OtherVersion { .. }
                | Self::Certificate { .. }
                | Self::Full { .. }
                | Self::Proxy { .. }
        )
    }

    /// Ranks errors by how informative they are, to choose one when several addresses fail differently.
    pub(crate) fn rank(&self) -> u8 {
        match self {
            Self::WrongKey { .. } => 6,
            Self::OtherVersion { .. } | Self::Certificate { .. } => 5,
            Self::Full { .. } => 4,
            Self::Failed { .. } => 3,
            Self::Tls(_) | Self::OwnCertificates(_) => 2,
            Self::Socket { .. } | Self::Address { .. } | Self::Proxy { .. } => 1,
            Self::NoAnswer { .. } | Self::NoAnswerOverTcp { .. } => 0,
        }
    }
}

/// Connects to the node `expected` at `address` (`host:port`, perhaps with a TCP entry) with the default [`ConnectionConfig`],
/// authenticating with `key`. On return both sides have proven their keys, and the caller must send a hello
/// next.
///
/// # Errors
/// [`ConnectError`]. Use [`ConnectError::is_temporary`] to decide whether to retry.
pub async fn connect(
    key: &SecretKey,
    expected: NodeId,
    address: &str,
    timeout: Duration,
) -> Result<Connection, ConnectError> {
    connect_with(key, expected, address, timeout, &ConnectionConfig::default()).await
}

/// Like [`connect`], with a custom configuration.
///
/// # Errors
/// As [`connect`].
pub async fn connect_with(
    key: &SecretKey,
    expected: NodeId,
    address: &str,
    timeout: Duration,
    config: &ConnectionConfig,
) -> Result<Connection, ConnectError> {
    connect_from(&mut ClientEndpoints::default(), key, expected, address, timeout, config).await
}

/// Reusable QUIC endpoints for a node that reconnects repeatedly. Each attempt binds a new socket, because
/// the route may have changed, but reuses QUIC's 3 MB receive buffer. Otherwise a thousand workers in one
/// process would all zero new buffers at once.
#[derive(Debug, Default, Clone)]
pub struct ClientEndpoints {
    v4: Option<Endpoint>,
    v6: Option<Endpoint>,
    /// Takes the place of the others, and keeps its socket.
    shared: Option<Endpoint>,
}

impl ClientEndpoints {
    /// Binds one socket at `local`, which the connections of all clones share. One process can thus play thousands of
    /// nodes. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// Fails if the socket cannot be bound.
    pub fn on_one_socket(local: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind(local)?;
        crate::port::enlarge_buffers(&socket);
        let socket = counted_udp(socket)?;
        let endpoint =
            Endpoint::new_with_abstract_socket(endpoint_config(), None, socket, Arc::new(TokioRuntime))?;
        Ok(Self { shared: Some(endpoint), ..Self::default() })
    }

    fn endpoint_for(&mut self, target: &SocketAddr) -> io::Result<Endpoint> {
        if let Some(shared) = &self.shared {
            return Ok(shared.clone());
        }
        let (cached, local) = match target {
            SocketAddr::V4(_) => (&mut self.v4, SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0))),
            SocketAddr::V6(_) => (&mut self.v6, SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0))),
        };
        let socket = UdpSocket::bind(local)?;
        if cfg!(windows) {
            // Its default of 64 KB would drop the packets of a single download.
            crate::port::enlarge_buffers(&socket);
        }
        let socket = counted_udp(socket)?;
        if let Some(endpoint) = cached {
            endpoint.rebind_abstract(socket)?;
            return Ok(endpoint.clone());
        }
        let endpoint =
            Endpoint::new_with_abstract_socket(endpoint_config(), None, socket, Arc::new(TokioRuntime))?;
        Ok(cached.insert(endpoint).clone())
    }
}

/// Like [`connect_with`], but reuses the endpoints in `endpoints`.
///
/// # Errors
/// As [`connect`].
pub async fn connect_from(
    endpoints: &mut ClientEndpoints,
    key: &SecretKey,
    expected: NodeId,
    address: &str,
    timeout: Duration,
    config: &ConnectionConfig,
) -> Result<Connection, ConnectError> {
    let deadline = Instant::now() + timeout;
    let udp = address_list::udp_of(address);
    let handshake =
        ClientHandshake { key: key.clone(), expected, address: udp.to_owned(), config: config.clone() };
    let connected = match address_list::tcp_of(address) {
        Some(tcp) => task::boxed(over_either(endpoints, &handshake, tcp, deadline)).await.map_err(Some),
        None => over_udp(endpoints, &handshake, deadline).await,
    };
    connected.map_err(|best_error| {
        best_error.unwrap_or_else(|| ConnectError::NoAnswer {
            address: udp.to_owned(),
            waited_ms: u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX),
        })
    })
}

/// Returns the first connection to any address of the name, or else the most informative error, if there is one.
async fn over_udp(
    endpoints: &mut ClientEndpoints,
    handshake: &ClientHandshake,
    deadline: Instant,
) -> Result<Connection, Option<ConnectError>> {
    let unresolved = |reason: String| ConnectError::Address { address: handshake.address.clone(), reason };
    let targets = timeout_at(deadline, resolve(&handshake.address))
        .await
        .map_err(|_| unresolved("the name look-up takes too long".to_owned()))?
        .map_err(|error| unresolved(error.to_string()))?;
    // Create all attempts before starting any, because each new socket replaces the endpoint's previous one.
    let attempts = targets.into_iter().map(|target| {
        let endpoint = endpoints.endpoint_for(&target).map_err(|error| handshake.socket_failed(&error));
        let attempt = ConnectAttempt::new(handshake.clone(), None)?;
        Ok(task::boxed(async move { attempt.run(&endpoint?, target).await }))
    });
    let connected = first_of(attempts.collect::<Result<_, ConnectError>>()?, deadline).await;
    if matches!(connected, Err(Some(ConnectError::Failed { .. }))) {
        // The local endpoint may be the cause, so discard it.
        endpoints.v4 = None;
        endpoints.v6 = None;
    }
    connected
}

/// Connects to `tcp` after `delay`. Sets `proxy` to the address of the proxy that it uses.
async fn over_tcp(
    handshake: &ClientHandshake,
    tcp: &str,
    delay: Duration,
    proxy: &OnceLock<String>,
) -> Result<Connection, ConnectError> {
    sleep(delay).await;
    let variables = handshake.config.proxy.clone().unwrap_or_else(ProxyVariables::of_process);
    let stream =
        tcp::dial(tcp, &variables, proxy).await.map_err(|error| handshake.dial_failed(tcp, &error))?;
    let (endpoint, carrier) =
        tcp::carry(stream, None, None).map_err(|error| handshake.unanswered(tcp, error.to_string()))?;
    let attempt = ConnectAttempt::new(handshake.clone(), Some(carrier.clone()))?;
    let connected =
        Carrier::unless_ended(Some(&carrier), attempt.run(&endpoint, carrier.remote_address())).await;
    let reason = "the stream ended during the handshake";
    connected.unwrap_or_else(|| Err(handshake.unanswered(tcp, reason.to_owned())))
}

/// Tries UDP, and TCP shortly after, and prefers UDP.
async fn over_either(
    endpoints: &mut ClientEndpoints,
    handshake: &ClientHandshake,
    tcp: &str,
    deadline: Instant,
) -> Result<Connection, ConnectError> {
    let udp = &handshake.address;
    let head_start = if fallback::needed_tcp(udp) { Duration::ZERO } else { UDP_HEAD_START };
    let proxy = OnceLock::new();
    let first = first_of_both(
        task::boxed(over_udp(endpoints, handshake, deadline)),
        |delay| task::boxed(over_tcp(handshake, tcp, delay, &proxy)),
        head_start,
        deadline,
    );
    let mut connection = first.await.map_err(|best_error| {
        let route = fallback::route(proxy.get().map(String::as_str));
        best_error.unwrap_or_else(|| handshake.unanswered(tcp, format!("no response in time{route}")))
    })?;
    if connection.is_over_tcp() {
        // The first packet over UDP may have been lost, or have arrived before the node listened.
        let chance = head_start + connection.round_trip_time() * UDP_CHANCE_ROUND_TRIPS;
        if let Ok(direct) = over_udp(endpoints, handshake, deadline.min(Instant::now() + chance)).await {
            connection = direct;
        }
    }
    if connection.is_over_tcp() {
        fallback::record_tcp(udp, tcp, proxy.get().map(String::as_str));
    } else {
        fallback::record_udp(udp);
    }
    Ok(connection)
}

/// Returns the first connection, or else the most informative error, if there is one. While UDP waits for an answer, TCP is
/// tried again and again, because the node may be restarting.
async fn first_of_both<'a>(
    mut udp: BoxFuture<'_, Result<Connection, Option<ConnectError>>>,
    tcp_after: impl Fn(Duration) -> BoxFuture<'a, Result<Connection, ConnectError>>,
    head_start: Duration,
    deadline: Instant,
) -> Result<Connection, Option<ConnectError>> {
    let mut failures = AttemptFailures { best: None, deadline };
    let mut tcp = tcp_after(head_start);
    let mut retry_delay = TCP_RETRY_DELAY;
    let mut is_udp_running = true;
    let mut is_tcp_running = true;
    while is_udp_running || is_tcp_running {
        let error = tokio::select! {
            biased;
            connected = &mut udp, if is_udp_running => {
                is_udp_running = false;
                match connected {
                    Ok(connection) => return Ok(connection),
                    // The node has answered, and would give the same answer over TCP.
                    Err(Some(error)) if error.server_responded() => return Err(Some(error)),
                    // A node behind a proxy often resolves no names, so TCP's error says more.
                    Err(None | Some(ConnectError::Address { .. } | ConnectError::Socket { .. })) => continue,
                    Err(Some(error)) => error,
                }
            }
            connected = &mut tcp, if is_tcp_running => {
                is_tcp_running = is_udp_running && matches!(connected, Err(ConnectError::NoAnswerOverTcp { .. }));
                tcp = tcp_after(retry_delay);
                retry_delay = (2 * retry_delay).min(TCP_RETRY_DELAY_MAX);
                match connected {
                    Ok(connection) => return Ok(connection),
                    Err(error) => error,
                }
            }
            () = sleep_until(failures.deadline) => break,
        };
        failures.add(error);
    }
    Err(failures.best)
}

/// The errors of concurrent attempts, and the time that they leave for the other attempts.
struct AttemptFailures {
    best: Option<ConnectError>,
    deadline: Instant,
}

impl AttemptFailures {
    fn add(&mut self, error: ConnectError) {
        if error.server_responded() {
            self.deadline = self.deadline.min(Instant::now() + GRACE_AFTER_REFUSAL);
        }
        if self.best.as_ref().is_none_or(|best| best.rank() < error.rank()) {
            self.best = Some(error);
        }
    }
}

/// Runs the attempts with staggered starts. Returns the first connection, or else the most informative error.
async fn first_of(
    planned: Vec<BoxFuture<'static, Result<Connection, ConnectError>>>,
    deadline: Instant,
) -> Result<Connection, Option<ConnectError>> {
    let mut attempts = JoinSet::new();
    for (delay, attempt) in (0_u32..).map(|n| STAGGER * n).zip(planned) {
        attempts.spawn(async move {
            // A zero-length sleep would still wait for the timer's next millisecond.
            if !delay.is_zero() {
                sleep(delay).await;
            }
            attempt.await
        });
    }
    let mut failures = AttemptFailures { best: None, deadline };
    while let Ok(Some(attempt)) = timeout_at(failures.deadline, attempts.join_next()).await {
        // Ignore a task that was cancelled or panicked. The other attempts continue.
        let Ok(attempt) = attempt else { continue };
        match attempt {
            Ok(connection) => return Ok(connection),
            Err(error) => failures.add(error),
        }
    }
    Err(failures.best)
}

/// What all attempts to reach one node have in common.
#[derive(Clone)]
struct ClientHandshake {
    key: SecretKey,
    expected: NodeId,
    /// The node's UDP address, as the caller gave it. It names the node over TCP too.
    address: String,
    config: ConnectionConfig,
}

impl ClientHandshake {
    fn socket_failed(&self, error: &io::Error) -> ConnectError {
        ConnectError::Socket { address: self.address.clone(), reason: error.to_string() }
    }

    fn unanswered(&self, tcp: &str, reason: String) -> ConnectError {
        ConnectError::NoAnswerOverTcp {
            address: self.address.clone(),
            tcp: printable(tcp.as_bytes()),
            reason,
        }
    }

    fn dial_failed(&self, tcp: &str, error: &DialError) -> ConnectError {
        if error.is_of_proxy() {
            ConnectError::Proxy {
                address: self.address.clone(),
                tcp: tcp.to_owned(),
                reason: error.to_string(),
            }
        } else {
            self.unanswered(tcp, error.to_string())
        }
    }
}

/// A connection attempt to one resolved address.
struct ConnectAttempt {
    key: SecretKey,
    address: String,
    expected: NodeId,
    client: ClientConfig,
    shown: PresentedKey,
    config: ConnectionConfig,
    /// `None` over UDP.
    carrier: Option<Carrier>,
}

impl ConnectAttempt {
    fn new(handshake: ClientHandshake, carrier: Option<Carrier>) -> Result<Self, ConnectError> {
        let ClientHandshake { key, expected, address, config } = handshake;
        let (tls, shown) = match &config.certificates {
            Some(files) => (files.client_config()?, PresentedKey::default()),
            None => tls::client_config(&key, expected)?,
        };
        let mut client = ClientConfig::new(Arc::new(tls));
        client.transport_config(match carrier {
            Some(_) => tcp::transport_config(&config),
            None => Arc::new(config.to_quinn()),
        });
        Ok(Self { key, address, expected, client, shown, config, carrier })
    }

    async fn run(self, endpoint: &Endpoint, target: SocketAddr) -> Result<Connection, ConnectError> {
        // Raw keys need no server name, but a certificate must match the host that the user gave.
        let host = host_and_port(&self.address).map_or(SERVER_NAME, |(host, _)| host);
        let name =
            if self.config.certificates.is_some() { host.trim_matches(['[', ']']) } else { SERVER_NAME };
        let connecting = endpoint
            .connect_with(self.client.clone(), target, name)
            .map_err(|error| self.failed(error.to_string()))?;
        let connection = connecting.await.map_err(|error| self.classify(error))?;
        if self.config.certificates.is_some() {
            self.exchange_key_proofs(&connection).await?;
        }
        // The peer has proven the expected key, or an earlier step would have failed.
        Ok(Connection::new(connection, self.carrier, self.expected, &self.config, None))
    }

    /// Exchanges key proofs with a server that presented a certificate.
    async fn exchange_key_proofs(&self, connection: &quinn::Connection) -> Result<(), ConnectError> {
        let shown = key_proof::authenticate_server(connection, &self.key).await.map_err(|reason| {
            // The server's rejection of the client's certificate arrives only after the handshake.
            connection
                .close_reason()
                .map_or_else(|| self.failed(reason.to_string()), |error| self.classify(error))
        })?;
        if shown == self.expected {
            return Ok(());
        }
        connection.close(CloseCode::Refused.to_quinn(), b"another key was expected");
        Err(ConnectError::WrongKey { address: self.address.clone(), expected: self.expected, shown })
    }

    fn failed(&self, reason: String) -> ConnectError {
        ConnectError::Failed { address: self.address.clone(), reason }
    }

    fn classify(&self, error: ConnectionError) -> ConnectError {
        let address = self.address.clone();
        if let Some(shown) = self.shown.get().filter(|shown| **shown != self.expected) {
            return ConnectError::WrongKey { address, expected: self.expected, shown: *shown };
        }
        let code = match &error {
            ConnectionError::TransportError(local) => Some(local.code),
            ConnectionError::ConnectionClosed(remote) => Some(remote.error_code),
            _ => None,
        };
        if matches!(error, ConnectionError::VersionMismatch)
            || code == Some(TransportErrorCode::crypto(tls::ALERT_NO_APPLICATION_PROTOCOL))
        {
            return ConnectError::OtherVersion { address };
        }
        let is_ours = matches!(error, ConnectionError::ConnectionClosed(_));
        if is_ours && code == Some(TransportErrorCode::crypto(ALERT_HANDSHAKE_FAILURE)) {
            return ConnectError::Certificate {
                subject: format!("the connection to the coordinator at {address}"),
                reason: "only one side uses an organisation's certificate; start both with --tls-cert, \
                         --tls-key and --tls-ca, or neither",
            };
        }
        if let Some(reason) = code.and_then(|code| refusal(code, is_ours)) {
            let subject = if is_ours {
                format!("this node's certificate, shown to the coordinator at {address},")
            } else {
                format!("the certificate of the coordinator at {address}")
            };
            return ConnectError::Certificate { subject, reason };
        }
        if code == Some(TransportErrorCode::CONNECTION_REFUSED) {
            return ConnectError::Full {
                address,
                reason: "it is at its connection limit; try again later".to_owned(),
            };
        }
        match ConnectionLost::from(error) {
            ConnectionLost::ClosedByPeer { code: CloseCode::Full, reason } => {
                ConnectError::Full { address, reason }
            }
            lost => self.failed(lost.to_string()),
        }
    }
}
