//! Defines `--tcp` and `--advertise-tcp`, and derives the TCP address that tokens name.

use std::{
    net::{SocketAddr, ToSocketAddrs},
    str::FromStr,
};

use clap::Args;
use cli::Address;
use transport::address_list::host_of;

#[derive(Debug, Clone, Default, Args)]
pub struct TcpArgs {
    /// Also accept connections over TCP at this address, for workers and clients whose network blocks UDP
    #[arg(long, env = "QUORATE_TCP", value_name = "HOST:PORT")]
    pub tcp: Option<TcpListenAddress>,
    /// The TCP address that is written into tokens. Set it if another port is forwarded to --tcp
    /// [default: the address of --tcp, with the host of --advertise in place of 0.0.0.0]
    #[arg(long, env = "QUORATE_ADVERTISE_TCP", value_name = "HOST:PORT")]
    pub advertise_tcp: Option<Address>,
}

impl TcpArgs {
    /// Returns the address to bind.
    #[must_use]
    pub fn listen(&self) -> Option<SocketAddr> {
        self.tcp.as_ref().map(|tcp| tcp.resolved)
    }

    /// Returns the `HOST:PORT` to advertise, given the address that was `bound` and the advertised UDP address.
    #[must_use]
    pub fn advertised(&self, bound: Option<SocketAddr>, udp: &str) -> Option<String> {
        let listen = self.tcp.as_ref()?;
        let port = bound?.port();
        Some(match &self.advertise_tcp {
            Some(address) => address.clone().or_port(port).to_string(),
            None if listen.resolved.ip().is_unspecified() => format!("{}:{port}", host_of(udp)),
            None => format!("{}:{port}", listen.host),
        })
    }
}

/// An address of this machine, whose host may be a name and whose port may be 0.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TcpListenAddress {
    /// As the user wrote it.
    host: String,
    resolved: SocketAddr,
}

#[derive(Debug, thiserror::Error)]
#[error("it must be an address of this machine and a port, as in 0.0.0.0:443 for all of its addresses")]
pub struct TcpListenError;

impl FromStr for TcpListenAddress {
    type Err = TcpListenError;

    fn from_str(text: &str) -> Result<Self, TcpListenError> {
        let text = text.trim();
        let host = host_of(text).parse::<Address>().map_err(|_| TcpListenError)?.to_string();
        let resolved =
            text.to_socket_addrs().ok().and_then(|mut found| found.next()).ok_or(TcpListenError)?;
        Ok(Self { host, resolved })
    }
}
