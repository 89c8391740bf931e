//! Translates the address at which a node listens for the other end of a connection.
//!
//! A wildcard, and loopback on another machine, stand for the IP address that the connection comes from.

use std::net::{Ipv4Addr, SocketAddr};

use crate::{
    Connection,
    address_list::{is_loopback, is_unspecified},
    resolve::host_and_port,
};

impl Connection {
    /// Returns whether both ends are known to be on one machine.
    #[must_use]
    pub fn is_on_loopback(&self) -> bool {
        self.remote_address().ip().to_canonical().is_loopback()
    }

    /// Returns what the local node, which listens at `own`, tells the other end. That is never loopback for another machine.
    #[must_use]
    pub fn announced_address(&self, own: &str) -> String {
        match host_and_port(own) {
            Some((_, port)) if is_loopback(own) && !self.is_on_loopback() => {
                SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)).to_string()
            }
            _ => own.to_owned(),
        }
    }

    /// Returns where to call the other end, which has announced `theirs`.
    #[must_use]
    pub fn understood_address(&self, theirs: &str) -> String {
        let theirs = self.announced_address(theirs);
        self.source_with_port_of(&theirs).filter(|_| is_unspecified(&theirs)).unwrap_or(theirs)
    }

    /// Returns the other end's IP address with the port of `address`, or `None` over TCP, where it may be a proxy's.
    #[must_use]
    pub fn source_with_port_of(&self, address: &str) -> Option<String> {
        let (_, port) = host_and_port(address).filter(|_| !self.is_over_tcp())?;
        Some(SocketAddr::new(self.remote_address().ip().to_canonical(), port).to_string())
    }
}
