//! Carries QUIC's packets over TCP, for nodes whose network blocks UDP.
//!
//! Each packet is sent with its length in two bytes before it (as in RFC 4571). One TCP stream carries one QUIC connection,
//! and has a QUIC endpoint of its own on each side. A stream that is slow therefore holds back no other connection. Keys,
//! admission and limits are those of a connection over UDP.

mod acceptor;
mod carrier;
mod congestion;
mod dial;
mod packet_socket;
mod proxy;
mod tunnel;

pub(crate) use self::{
    acceptor::TcpAcceptor,
    carrier::{Carrier, carry},
    congestion::transport_config,
    dial::{DialError, dial},
};
