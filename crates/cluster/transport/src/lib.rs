//! Connects nodes over QUIC, authenticates them by their Ed25519 keys, and carries framed streams and blobs.
//!
//! A [`Listener`] accepts connections and [`connect()`] opens them. Both yield a [`Connection`] whose peer
//! has proven its [`NodeId`](wire::identity::NodeId). A connection carries bidirectional [`Stream`]s. The
//! first frame of each is an [`Opening`] that states its purpose: the control stream (a hello, then messages
//! in both directions), one client request, or one blob. The hello comes first on every connection. Higher
//! layers decide which nodes are admitted. Where UDP is blocked, the same packets travel over TCP.
//!
//! All input from a peer is bounded before memory is allocated for it: a frame by
//! [`FRAME_BYTES_MAX`](wire::limits::FRAME_BYTES_MAX), a blob by the length that the fetcher allows, a
//! connection by its receive window, and a listener by its limits on handshakes and connections.
#![forbid(unsafe_code)]

pub mod address_list;
mod announcing;
pub mod awaited;
pub mod backoff;
pub mod blob;
pub mod close;
pub mod config;
pub mod connect;
pub mod connection;
pub mod directory;
mod fallback;
pub mod frame;
pub mod gossip;
pub mod identity;
pub mod key_chain_file;
pub mod key_exchange;
mod key_news;
mod key_proof;
pub mod known_roster;
pub mod leader_watch;
pub mod listener;
pub mod member_proof;
mod organisation;
mod plain_udp;
mod port;
mod proxy_variables;
mod resolve;
mod restart;
mod revocation;
pub mod state_lock;
pub mod stream;
pub mod task;
mod tcp;
mod tls;
mod traffic;
mod ways_in;

pub use self::{
    backoff::Backoff,
    close::{CloseCode, ConnectionLost, StreamError},
    config::{ConnectionConfig, ListenerConfig},
    connect::{ClientEndpoints, ConnectError, connect, connect_from, connect_with},
    connection::Connection,
    frame::{FrameError, FrameReader, FrameWriter},
    leader_watch::LeaderWatch,
    listener::{ListenError, Listener, ListenerStatistics},
    organisation::{CertificateFileError, CertificateFiles},
    port::UdpPort,
    proxy_variables::ProxyVariables,
    stream::{Opening, Stream},
    tls::TlsError,
    traffic::{Traffic, process_traffic},
    ways_in::WaysIn,
};
