//! Parses the `HOST:PORT` address of a coordinator.

use std::{fmt, net::IpAddr, str::FromStr};

/// The maximum lengths of a host name and of one of its labels (RFC 1035).
const HOST_BYTES_MAX: usize = 253;
const LABEL_BYTES_MAX: usize = 63;

/// The address of a coordinator, with an optional port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    /// A host name, an IPv4 address, or an IPv6 address in brackets.
    host: String,
    port: Option<u16>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// A URL instead of `HOST:PORT`.
    #[error("`{0}` is not an address; write HOST:PORT, without `//` or a path")]
    Url(String),
    #[error("`{0}` is not a port; write a number from 1 to 65535 after the host, as in example.org:7676")]
    Port(String),
    #[error("`{0}` is not a host name; write HOST:PORT, as in example.org:7676 or [2001:db8::1]:7676")]
    Host(String),
    #[error("`{0}` has no port; write it after the host, as in {0}:7676")]
    NoPort(String),
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let text = text.trim();
        if text.contains('/') {
            return Err(AddressError::Url(text.to_owned()));
        }
        if let Ok(IpAddr::V6(host)) = text.parse() {
            return Ok(Self { host: format!("[{host}]"), port: None });
        }
        let (host, port) = match text.rsplit_once(':') {
            // A colon inside brackets is part of an IPv6 address.
            Some((host, port)) if !port.ends_with(']') => (host, Some(port)),
            _ => (text, None),
        };
        let is_label = |part: &str| {
            let is_allowed = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_');
            !part.is_empty() && part.len() <= LABEL_BYTES_MAX && part.chars().all(is_allowed)
        };
        let is_name = host.len() <= HOST_BYTES_MAX && host.trim_end_matches('.').split('.').all(is_label);
        let in_brackets = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        if !is_name && in_brackets.is_none_or(|host| !matches!(host.parse(), Ok(IpAddr::V6(_)))) {
            return Err(AddressError::Host(text.to_owned()));
        }
        let number = |port: &str| match port.parse() {
            Ok(0) | Err(_) => Err(AddressError::Port(port.to_owned())),
            Ok(number) => Ok(number),
        };
        Ok(Self { host: host.to_owned(), port: port.map(number).transpose()? })
    }
}

impl Address {
    /// Sets the port if the address has none.
    #[must_use]
    pub fn or_port(self, port: u16) -> Self {
        Self { port: self.port.or(Some(port)), ..self }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            Some(port) => write!(f, "{}:{port}", self.host),
            None => f.write_str(&self.host),
        }
    }
}

/// Parses and normalizes `HOST:PORT`.
///
/// # Errors
/// [`AddressError`] if the address is invalid or has no port.
pub fn parse_address(text: &str) -> Result<String, AddressError> {
    let address: Address = text.parse()?;
    if address.port.is_none() {
        return Err(AddressError::NoPort(address.to_string()));
    }
    Ok(address.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_keeps_its_port_or_gets_the_default() {
        for (text, complete) in [
            ("big.example.org:1", "big.example.org:1"),
            (" big.example.org\n", "big.example.org:7676"),
            ("my_host", "my_host:7676"),
            ("10.0.0.1", "10.0.0.1:7676"),
            ("::1", "[::1]:7676"),
            ("[::1]", "[::1]:7676"),
            ("[::1]:1", "[::1]:1"),
            ("münchen.example.", "münchen.example.:7676"),
        ] {
            let address: Address = text.parse().expect(text);
            assert_eq!(address.or_port(7676).to_string(), complete);
        }
    }

    #[test]
    fn invalid_addresses_are_refused_with_a_remedy() {
        for (text, expected) in [
            ("http://big:7676", "without `//`"),
            ("big:7676/", "HOST:PORT"),
            ("big one:7676", "`big one:7676` is not a host name"),
            ("", "is not a host name"),
            (":7676", "is not a host name"),
            ("big:", "`` is not a port"),
            ("big:0", "`0` is not a port"),
            ("big:65536", "from 1 to 65535"),
            ("[::1", "is not a host name"),
            (&"a".repeat(64), "is not a host name"),
            ("big", "`big` has no port; write it after the host, as in big:7676"),
        ] {
            let error = parse_address(text).expect_err(text).to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
