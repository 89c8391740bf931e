//! Opens a connection to a node with a known key, within a timeout.
//!
//! A host name may resolve to several addresses (`localhost` has two), and over UDP a dead address gives no
//! error. The attempts therefore start one after another and run concurrently, and the first server that
//! proves the expected key wins (as in RFC 8305). Errors name the address as the user typed it.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::Arc,
    time::Duration,
};

use quinn::{ClientConfig, ConnectionError, Endpoint, TokioRuntime, TransportErrorCode};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout_at},
};
use wire::{
    identity::{NodeId, SecretKey},
    limits::ALPN,
};

use crate::{
    close::{CloseCode, ConnectionLost},
    config::{ConnectionConfig, endpoint_config},
    connection::Connection,
    key_proof,
    organisation::{ALERT_HANDSHAKE_FAILURE, CertificateFileError, refusal},
    tls::{self, PresentedKey, SERVER_NAME, TlsError},
};

/// The delay between the starts of two attempts.
const STAGGER: Duration = Duration::from_millis(150);
/// The maximum number of a name's addresses that are tried.
const ADDRESSES_MAX: usize = 8;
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
         let UDP through to that port?"
    )]
    NoAnswer { address: String, waited_ms: u64 },
    #[error(
        "the coordinator at {address} shows the key {shown}, the token names {expected}; its state \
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

    pub(crate) fn server_responded(&self) -> bool {
        matches!(
            self,
            Self::WrongKey { .. } | Self::OtherVersion { .. } | Self::Certificate { .. } | Self::Full { .. }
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
            Self::Socket { .. } | Self::Address { .. } => 1,
            Self::NoAnswer { .. } => 0,
        }
    }
}

/// Connects to the node `expected` at `address` (`host:port`) with the default [`ConnectionConfig`],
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
/// the route may have changed, but reuses QUIC's 12 MB receive buffer. Otherwise a thousand workers in one
/// process would all zero new buffers at once.
#[derive(Debug, Default)]
pub struct ClientEndpoints {
    v4: Option<Endpoint>,
    v6: Option<Endpoint>,
}

impl ClientEndpoints {
    fn endpoint_for(&mut self, target: &SocketAddr) -> io::Result<Endpoint> {
        let (cached, local) = match target {
            SocketAddr::V4(_) => (&mut self.v4, SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0))),
            SocketAddr::V6(_) => (&mut self.v6, SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0))),
        };
        let socket = UdpSocket::bind(local)?;
        if let Some(endpoint) = cached {
            endpoint.rebind(socket)?;
            return Ok(endpoint.clone());
        }
        let endpoint = Endpoint::new(endpoint_config(), None, socket, Arc::new(TokioRuntime))?;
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
    let Ok(targets) = timeout_at(deadline, resolve(address)).await else {
        let reason = "the name look-up takes too long".to_owned();
        return Err(ConnectError::Address { address: address.to_owned(), reason });
    };
    // Create all attempts before starting any, because each new socket replaces the endpoint's previous one.
    let attempts = targets?.into_iter().map(|target| {
        ConnectAttempt::new(endpoints.endpoint_for(&target), key, expected, address, target, config)
    });
    let connected = first_of(attempts.collect::<Result<_, _>>()?, deadline).await;
    if matches!(connected, Err(Some(ConnectError::Failed { .. }))) {
        // The local endpoint may be the cause, so discard it.
        *endpoints = ClientEndpoints::default();
    }
    connected.map_err(|best_error| {
        best_error.unwrap_or_else(|| ConnectError::NoAnswer {
            address: address.to_owned(),
            waited_ms: u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX),
        })
    })
}

/// Runs the attempts with staggered starts. Returns the first connection, or else the most informative error.
async fn first_of(
    planned: Vec<ConnectAttempt>,
    mut deadline: Instant,
) -> Result<Connection, Option<ConnectError>> {
    let mut attempts = JoinSet::new();
    for (delay, attempt) in (0_u32..).map(|n| STAGGER * n).zip(planned) {
        attempts.spawn(async move {
            // A zero-length sleep would still wait for the timer's next millisecond.
            if !delay.is_zero() {
                sleep(delay).await;
            }
            attempt.run().await
        });
    }
    let mut best_error: Option<ConnectError> = None;
    while let Ok(Some(attempt)) = timeout_at(deadline, attempts.join_next()).await {
        // Ignore a task that was cancelled or panicked. The other attempts continue.
        let Ok(attempt) = attempt else { continue };
        match attempt {
            Ok(connection) => return Ok(connection),
            Err(error) => {
                if error.server_responded() {
                    deadline = deadline.min(Instant::now() + GRACE_AFTER_REFUSAL);
                }
                if best_error.as_ref().is_none_or(|best_error| best_error.rank() < error.rank()) {
                    best_error = Some(error);
                }
            }
        }
    }
    Err(best_error)
}

/// Splits `host:port`. Returns `None` if either part is missing or invalid.
fn host_and_port(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let port = port.parse().ok()?;
    (!host.is_empty() && port != 0).then_some((host, port))
}

async fn resolve(address: &str) -> Result<Vec<SocketAddr>, ConnectError> {
    let failed = |reason: String| ConnectError::Address { address: address.to_owned(), reason };
    if host_and_port(address).is_none() {
        return Err(failed("it has no host or no port between 1 and 65535".to_owned()));
    }
    let found = tokio::net::lookup_host(address).await.map_err(|error| failed(error.to_string()))?;
    let targets: Vec<SocketAddr> = found.take(ADDRESSES_MAX).map(loopback_if_unspecified).collect();
    if targets.is_empty() { Err(failed("its name has no address".to_owned())) } else { Ok(targets) }
}

/// Replaces an unspecified IP address, on which a local coordinator may listen, with the loopback address.
fn loopback_if_unspecified(mut address: SocketAddr) -> SocketAddr {
    match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(ip) if ip.is_unspecified() => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    address
}

/// A connection attempt to one resolved address.
struct ConnectAttempt {
    endpoint: io::Result<Endpoint>,
    key: SecretKey,
    address: String,
    target: SocketAddr,
    expected: NodeId,
    client: ClientConfig,
    shown: PresentedKey,
    config: ConnectionConfig,
}

impl ConnectAttempt {
    fn new(
        endpoint: io::Result<Endpoint>,
        key: &SecretKey,
        expected: NodeId,
        address: &str,
        target: SocketAddr,
        config: &ConnectionConfig,
    ) -> Result<Self, ConnectError> {
        let (tls, shown) = match &config.certificates {
            Some(files) => (files.client_config()?, PresentedKey::default()),
            None => tls::client_config(key, expected)?,
        };
        let mut client = ClientConfig::new(Arc::new(tls));
        client.transport_config(config.to_quinn());
        let config = config.clone();
        let key = key.clone();
        let address = address.to_owned();
        Ok(Self { endpoint, key, address, target, expected, client, shown, config })
    }

    async fn run(self) -> Result<Connection, ConnectError> {
        let endpoint = self.endpoint.as_ref().map_err(|error| self.socket_failed(error))?;
        // Raw keys need no server name, but a certificate must match the host that the user gave.
        let host = host_and_port(&self.address).map_or(SERVER_NAME, |(host, _)| host);
        let name =
            if self.config.certificates.is_some() { host.trim_matches(['[', ']']) } else { SERVER_NAME };
        let connecting = endpoint
            .connect_with(self.client.clone(), self.target, name)
            .map_err(|error| self.failed(error.to_string()))?;
        let connection = connecting.await.map_err(|error| self.classify(error))?;
        if self.config.certificates.is_some() {
            self.exchange_key_proofs(&connection).await?;
        }
        // The peer has proven the expected key, or an earlier step would have failed.
        Ok(Connection::new(connection, self.expected, &self.config, None))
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

    fn socket_failed(&self, error: &io::Error) -> ConnectError {
        ConnectError::Socket { address: self.address.clone(), reason: error.to_string() }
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
