//! Parses a proxy's URL, `[http://][USER[:PASSWORD]@]HOST[:PORT][/]`. No error repeats the URL, which may hold a password.

use data_encoding::BASE64;
use percent_encoding::percent_decode_str;

use crate::resolve::is_plain_address;

/// The port of a proxy whose URL names none, as curl has it.
const DEFAULT_PORT: u16 = 1080;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ProxyUrlError {
    #[error("names a proxy of the kind {0}://, and only http:// is supported")]
    Scheme(String),
    #[error("is not a proxy's URL; write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT")]
    Malformed,
}

pub(super) struct HttpProxy {
    /// `HOST:PORT`.
    pub(super) address: String,
    /// The user and the password, encoded for basic authentication.
    pub(super) credentials: Option<String>,
}

impl HttpProxy {
    pub(super) fn parse(url: &str) -> Result<Self, ProxyUrlError> {
        let url = url.trim();
        let rest = match url.split_once("://") {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => rest,
            Some((scheme, _)) if scheme.chars().all(|character| character.is_ascii_alphanumeric()) => {
                return Err(ProxyUrlError::Scheme(scheme.to_owned()));
            }
            _ => url,
        };
        let (user, place) = rest.rsplit_once('@').map_or((None, rest), |(user, place)| (Some(user), place));
        let place = place.split('/').next().unwrap_or_default();
        let has_port = place.contains(':') && !place.ends_with(']');
        let address = if has_port { place.to_owned() } else { format!("{place}:{DEFAULT_PORT}") };
        if !is_plain_address(&address) {
            return Err(ProxyUrlError::Malformed);
        }
        let credentials = user.map(|user| {
            let separator = if user.contains(':') { "" } else { ":" };
            BASE64.encode(&percent_decode_str(&format!("{user}{separator}")).collect::<Vec<u8>>())
        });
        Ok(Self { address, credentials })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_an_address_and_credentials() {
        for (url, address, credentials) in [
            ("http://proxy:3128/", "proxy:3128", None),
            ("proxy", "proxy:1080", None),
            ("HTTP://[::1]", "[::1]:1080", None),
            ("ada@[::1]:8", "[::1]:8", Some("ada:")),
            ("http://ada:p%40ss:w@rd/@proxy:8", "proxy:8", Some("ada:p@ss:w@rd/")),
        ] {
            let proxy = HttpProxy::parse(url).expect(url);
            assert_eq!(proxy.address, address);
            assert_eq!(proxy.credentials, credentials.map(|text: &str| BASE64.encode(text.as_bytes())));
        }
    }

    #[test]
    fn a_bad_url_is_refused_without_its_password() {
        for url in [
            "socks5h://ada:secret@proxy",
            "https://proxy",
            "http://ada:secret",
            "ada:secret://",
            "http://",
            "a b",
        ] {
            let error = HttpProxy::parse(url).err().expect(url).to_string();
            assert!(!error.contains("secret"), "{error}");
        }
    }
}
