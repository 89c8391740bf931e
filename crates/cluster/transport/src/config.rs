//! Configures the timeouts and resource limits of connections and listeners.
//!
//! The defaults suit a cluster on the internet. Tests shorten the timeouts.
//!
//! # Patient connections
//!
//! Keep-alives would be most of what an idle worker costs its coordinator, and QUIC cannot change their interval on a live
//! connection. So each side chooses at the handshake whether it is *patient*, with rare keep-alives and a long idle timeout.
//! A worker always is. A listener is patient once it has [`ListenerConfig::crowd_min`] connections.
//!
//! The shorter idle timeout applies to both sides, and the keep-alives of one side suffice. A connection is therefore
//! patient only if both sides are, and neither needs to know what the other has chosen. A patient side's keep-alive is due no
//! earlier than the other side's idle timeout, so it never prolongs the wait for a dead peer.

use std::{net::SocketAddr, time::Duration};

use quinn::{AckFrequencyConfig, EndpointConfig, IdleTimeout, MtuDiscoveryConfig, TransportConfig, VarInt};
use wire::limits::{CLIENTS_MAX, WORKERS_MAX};

use crate::{organisation::CertificateFiles, proxy_variables::ProxyVariables};

/// The number of ack-eliciting packets that may arrive before they must be acknowledged at once. Below this
/// number, the acknowledgement is sent with a response or after 25 ms. Delaying it pays, because most
/// messages get a response and a bare acknowledgement costs as much as a packet with data. The value stays
/// below QUIC's initial congestion window of about ten packets, so the sender does not stall.
const UNACKNOWLEDGED_PACKETS_MAX: u32 = 8;

/// The largest datagram that is sent or received, if the path allows it. A full batch of QUIC's datagrams
/// then stays below the 64 KiB that the kernel accepts in one call.
pub(crate) const DATAGRAM_BYTES_MAX: u16 = 6000;

/// The size of each of an endpoint's 32 receive buffers, in datagrams of the largest size.
///
/// quinn would take 64, the most datagrams that Linux joins for one read, and each outgoing connection would begin by zeroing
/// 12 MB. But Linux also joins no more than 64 KiB of UDP (`skb_gro_receive`), and this size holds 64 datagrams of Ethernet too.
pub(crate) const RECEIVE_SEGMENTS_MAX: usize = 16;
const _: () = assert!(RECEIVE_SEGMENTS_MAX * DATAGRAM_BYTES_MAX as usize >= 64 * 1024);

pub(crate) fn endpoint_config() -> EndpointConfig {
    let mut config = EndpointConfig::default();
    // This fails only for a size below QUIC's minimum, and then the default applies.
    let _ = config.max_udp_payload_size(DATAGRAM_BYTES_MAX);
    config
}

/// The settings of one connection. The shorter idle timeout of the two sides applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConnectionConfig {
    /// The idle time after which a keep-alive packet is sent. Must be less than half of `idle_timeout`.
    pub keep_alive: Duration,
    /// The idle time after which the connection is closed.
    pub idle_timeout: Duration,
    /// The maximum number of streams that the peer may have open. The peer waits to open more.
    pub streams_max: u32,
    /// The flow-control window of one stream.
    pub stream_window_bytes: u32,
    /// The flow-control window of all streams together, which bounds the memory that one peer can occupy.
    pub connection_window_bytes: u32,
    /// The maximum number of unacknowledged bytes over all streams. Writers wait when it is reached.
    pub send_window_bytes: u32,
    /// The upper bound for path MTU discovery, from 1200 to 6000. Ethernet allows 1452 bytes, and jumbo
    /// frames and loopback allow more. A long packet costs little more than a short one.
    pub datagram_bytes_max: u16,
    /// The time within which a peer must send the opening frame of a new stream.
    pub opening_timeout: Duration,
    /// If set, both sides must present a certificate from the organisation's own CA.
    pub certificates: Option<CertificateFiles>,
    /// The proxy for a connection over TCP. Default: `None`, which reads the variables of the process.
    pub proxy: Option<ProxyVariables>,
}

impl ConnectionConfig {
    /// Returns the default configuration with these certificates.
    #[must_use]
    pub fn with_certificates(certificates: Option<CertificateFiles>) -> Self {
        Self { certificates, ..Self::default() }
    }

    /// Returns this configuration for a node that opens a patient connection. By default it sends a keep-alive after 10
    /// seconds, and gives up after 30, but only if the listener is crowded.
    #[must_use]
    pub fn patient(&self) -> Self {
        Self { keep_alive: self.idle_timeout, idle_timeout: 3 * self.idle_timeout, ..self.clone() }
    }

    /// Like [`Self::patient`], for the listener. It waits a little longer, so that the keep-alives of the two sides do
    /// not cross.
    pub(crate) fn patient_listener(&self) -> Self {
        let patient = self.patient();
        Self { keep_alive: patient.keep_alive + self.keep_alive, ..patient }
    }
}

impl Default for ConnectionConfig {
    fn default() -> Self {
        Self {
            keep_alive: Duration::from_secs(2),
            idle_timeout: Duration::from_secs(10),
            streams_max: 64,
            stream_window_bytes: 2 * 1024 * 1024,
            connection_window_bytes: 8 * 1024 * 1024,
            send_window_bytes: 8 * 1024 * 1024,
            datagram_bytes_max: DATAGRAM_BYTES_MAX,
            opening_timeout: Duration::from_secs(10),
            certificates: None,
            proxy: None,
        }
    }
}

impl ConnectionConfig {
    pub(crate) fn to_quinn(&self) -> TransportConfig {
        let idle_ms = u32::try_from(self.idle_timeout.as_millis()).unwrap_or(u32::MAX);
        let mut config = TransportConfig::default();
        let mut acknowledgements = AckFrequencyConfig::default();
        acknowledgements.ack_eliciting_threshold(VarInt::from_u32(UNACKNOWLEDGED_PACKETS_MAX));
        let mut datagrams = MtuDiscoveryConfig::default();
        datagrams.upper_bound(self.datagram_bytes_max);
        config
            .mtu_discovery_config(Some(datagrams))
            .ack_frequency_config(Some(acknowledgements))
            .keep_alive_interval(Some(self.keep_alive))
            .max_idle_timeout(Some(IdleTimeout::from(VarInt::from_u32(idle_ms))))
            .max_concurrent_bidi_streams(VarInt::from_u32(self.streams_max))
            .max_concurrent_uni_streams(VarInt::from_u32(0))
            .datagram_receive_buffer_size(None)
            .stream_receive_window(VarInt::from_u32(self.stream_window_bytes))
            .receive_window(VarInt::from_u32(self.connection_window_bytes))
            .send_window(u64::from(self.send_window_bytes));
        config
    }
}

/// The settings of a listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenerConfig {
    /// Distinguishes the stateless resets of listeners that share a key. It should stay the same across
    /// restarts. Default: empty.
    pub reset_salt: Vec<u8>,
    /// Where the listener also takes connections over TCP. Port 0 selects a free port. Default: nowhere.
    pub tcp: Option<SocketAddr>,
    pub connection: ConnectionConfig,
    pub handshake_timeout: Duration,
    /// The maximum number of concurrent handshakes, at least 1. Further peers wait. Once half of this number
    /// are in progress, a peer must validate its address first.
    pub handshakes_max: usize,
    /// How long a handshake may hold its slot while other peers wait: a few round trips to a distant peer.
    pub handshake_time_slice: Duration,
    /// The maximum number of connections. Further peers are refused with the reason that the listener is
    /// full.
    pub connections_max: usize,
    /// A listener with this many connections is crowded, and accepts further ones as [patient](ConnectionConfig::patient).
    pub crowd_min: usize,
}

/// The initial stream limit for a listener's peers. Each allowed stream costs memory on every connection, and
/// a few are enough for a control stream and occasional blobs. The limit is raised for a peer that needs
/// more, once the peer is identified ([`Connection::allow_streams`](crate::Connection::allow_streams)).
const LISTENER_STREAMS_MAX: u32 = 12;

/// A listener's largest datagram. Each connection's buffer doubles until it can hold one datagram, and the
/// doubling reaches this size exactly.
const LISTENER_DATAGRAM_BYTES_MAX: u16 = 2400;

impl Default for ListenerConfig {
    fn default() -> Self {
        Self {
            reset_salt: Vec::new(),
            tcp: None,
            connection: ConnectionConfig {
                streams_max: LISTENER_STREAMS_MAX,
                datagram_bytes_max: LISTENER_DATAGRAM_BYTES_MAX,
                ..ConnectionConfig::default()
            },
            handshake_timeout: Duration::from_secs(10),
            handshakes_max: 64,
            handshake_time_slice: Duration::from_millis(500),
            connections_max: WORKERS_MAX + CLIENTS_MAX,
            crowd_min: 32,
        }
    }
}
