//! Turns `HOST:PORT` into the socket addresses to try.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

/// The delay between the starts of the attempts at two addresses of a name.
pub(crate) const STAGGER: Duration = Duration::from_millis(150);
/// The maximum number of a name's addresses that are tried.
const ADDRESSES_MAX: usize = 8;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ResolveError {
    #[error("it has no host or no port between 1 and 65535")]
    Malformed,
    #[error(transparent)]
    Lookup(#[from] io::Error),
    #[error("its name has no address")]
    NoAddress,
}

/// Splits `host:port`. Returns `None` if either part is missing or invalid.
pub(crate) fn host_and_port(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let port = port.parse().ok()?;
    (!host.is_empty() && port != 0).then_some((host, port))
}

/// Returns whether `address` is `host:port` with only the characters of names and IP addresses.
pub(crate) fn is_plain_address(address: &str) -> bool {
    let is_allowed = |character: char| character.is_alphanumeric() || ".-_:[]%".contains(character);
    host_and_port(address).is_some() && address.chars().all(is_allowed)
}

/// Returns at least one address.
pub(crate) async fn resolve(address: &str) -> Result<Vec<SocketAddr>, ResolveError> {
    host_and_port(address).ok_or(ResolveError::Malformed)?;
    if crate::address_list::is_placeholder(address) {
        return Err(ResolveError::NoAddress);
    }
    let found = tokio::net::lookup_host(address).await?;
    let targets: Vec<SocketAddr> = found.take(ADDRESSES_MAX).map(loopback_if_unspecified).collect();
    if targets.is_empty() { Err(ResolveError::NoAddress) } else { Ok(targets) }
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
