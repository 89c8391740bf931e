//! Authenticates requests by the key in a header, or by a session cookie that a browser obtained with the
//! key. Browsers send cookies to every server on a host, so the cookie does not contain the key, and it
//! expires. Sessions are signed rather than stored, so they survive a restart. A second key, and its sessions, only read.
//!
//! Any page that is open in a browser can send requests to this machine. Therefore:
//! - The key is required even on loopback.
//! - The `Host` header must be an IP address, `localhost` or an allowed name, to prevent DNS rebinding.
//! - A request that changes anything must not come from another origin.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    net::IpAddr,
    path::Path,
    time::{Duration, UNIX_EPOCH},
};

use axum::{
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use client::{exit::CommandError, nonce::nonce};
use data_encoding::{BASE32_NOPAD, HEXLOWER};
use transport::identity;

use crate::http::error::ApiError;

/// The header by which scripts on the same machine identify themselves as different users.
const USER_HEADER: &str = "quorate-user";
/// The key derivation context.
const KEY_CONTEXT: &str = "quorate 2026-12 key of the gateway";
const READING_KEY_CONTEXT: &str = "quorate 2027-01 key of the gateway that only reads";
/// The route that exchanges a key for a cookie.
pub(crate) const SESSION_PATH: &str = "/session";

/// The lifetime of a session cookie.
const SESSION_LIFETIME: Duration = Duration::from_hours(12);

/// Identifies a browser or script by a hash of its cookie, its `Quorate-User` header and its address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct User(pub(crate) u64);

/// What a key and its sessions may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rights {
    /// The rights of a client.
    All,
    Reading,
}

/// An access key, and the key that signs its sessions.
#[derive(Debug, Clone, Default)]
struct AccessKey {
    text: String,
    cookie_key: [u8; 32],
}

impl AccessKey {
    fn of(key: &[u8; 32]) -> Self {
        let cookie_key = blake3::derive_key("quorate 2026-12 cookies of the gateway", key);
        Self { text: BASE32_NOPAD.encode(key).to_lowercase(), cookie_key }
    }

    fn signature(&self, session: &str) -> String {
        blake3::keyed_hash(&self.cookie_key, session.as_bytes()).to_string()
    }

    /// Checks a cookie's value, which is `EXPIRY.NONCE.SIGNATURE`.
    fn is_session(&self, presented: &str) -> bool {
        let Some((session, signature)) = presented.rsplit_once('.') else { return false };
        let expiry_s = session.split_once('.').and_then(|(expiry, _)| expiry.parse::<u64>().ok());
        are_equal(&self.signature(session), signature) && expiry_s > Some(now_s())
    }
}

/// The access keys, and the host names by which the gateway may be reached.
#[derive(Debug, Clone)]
pub(crate) struct GatewayAuth {
    full: AccessKey,
    reading: AccessKey,
    hosts: Vec<String>,
    /// Unique among the gateways on one host, because browsers ignore the port when they store a cookie.
    cookie_name: String,
}

impl GatewayAuth {
    /// Derives the keys from the secret in `folder`, creating the secret if there is none.
    pub(crate) fn open(folder: &Path, hosts: Vec<String>, port: u16) -> Result<Self, CommandError> {
        let secret = identity::load_or_create(folder)?;
        let key = blake3::derive_key(KEY_CONTEXT, &secret.seed());
        let reading = AccessKey::of(&blake3::derive_key(READING_KEY_CONTEXT, &key));
        let cookie_name = format!("quorate-{port}-{}", secret.node_id().short());
        Ok(Self { full: AccessKey::of(&key), reading, hosts, cookie_name })
    }

    pub(crate) fn key(&self, rights: Rights) -> &str {
        &self.access_key(rights).text
    }

    fn access_key(&self, rights: Rights) -> &AccessKey {
        match rights {
            Rights::All => &self.full,
            Rights::Reading => &self.reading,
        }
    }

    fn rights_by(&self, fits: impl Fn(&AccessKey) -> bool) -> Option<Rights> {
        [Rights::All, Rights::Reading].into_iter().find(|rights| fits(self.access_key(*rights)))
    }

    /// Identifies the sender of a request. Returns `None` if it has neither a key nor a valid cookie. A key counts before a
    /// cookie, so that a browser can sign in with either key.
    fn user(&self, headers: &HeaderMap, peer: Option<&IpAddr>) -> Option<(User, Rights)> {
        let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let cookies = text("cookie").into_iter().flat_map(|text| text.split("; "));
        let session = cookies
            .filter_map(|cookie| cookie.split_once('='))
            .filter(|(name, _)| *name == self.cookie_name)
            .find_map(|(_, value)| Some((value, self.rights_by(|key| key.is_session(value))?)));
        let bearer = text("authorization")
            .and_then(|text| text.split_once(' '))
            .and_then(|(scheme, key)| scheme.eq_ignore_ascii_case("bearer").then_some(key));
        let of_key =
            bearer.and_then(|presented| self.rights_by(|key| are_equal(&key.text, presented.trim())));
        let rights = of_key.or(session.map(|(_, rights)| rights))?;
        let mut hasher = DefaultHasher::new();
        (session.map(|(cookie, _)| cookie), text(USER_HEADER), peer).hash(&mut hasher);
        Some((User(hasher.finish()), rights))
    }

    fn is_allowed_host(&self, host: &str) -> bool {
        let name = name_of(host);
        let is_address = name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
        is_address || name == "localhost" || self.hosts.iter().any(|known| known.eq_ignore_ascii_case(name))
    }

    /// The `Set-Cookie` value for a new session.
    pub(crate) fn cookie(&self, rights: Rights) -> Result<String, ApiError> {
        let name = &self.cookie_name;
        let age_s = SESSION_LIFETIME.as_secs();
        let session =
            format!("{}.{}", now_s() + age_s, HEXLOWER.encode(&nonce().map_err(CommandError::Runtime)?));
        let signature = self.access_key(rights).signature(&session);
        Ok(format!("{name}={session}.{signature}; Path=/; Max-Age={age_s}; HttpOnly; SameSite=Strict"))
    }
}

fn now_s() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}

/// Compares a secret in constant time, by comparing BLAKE3 hashes.
fn are_equal(secret: &str, presented: &str) -> bool {
    blake3::hash(presented.as_bytes()) == blake3::hash(secret.as_bytes())
}

/// Strips the port from a host.
fn name_of(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    }
}

/// The outermost middleware: checks the `Host` and `Origin` headers, and adds security headers to the
/// response.
pub(crate) async fn check_origin(State(auth): State<GatewayAuth>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    if !auth.is_allowed_host(host) {
        let error = format!("`{host}` is not a name of this gateway; start it with --host {}", name_of(host));
        return ApiError::new(StatusCode::FORBIDDEN, error).into_response();
    }
    let origin = headers.get(header::ORIGIN).and_then(|origin| origin.to_str().ok());
    let is_from_here = origin.is_none_or(|origin| {
        origin.parse::<Uri>().is_ok_and(|origin| origin.authority().is_some_and(|from| from == host))
    });
    if request.method() != Method::GET && !is_from_here {
        return ApiError::new(StatusCode::FORBIDDEN, "this request comes from another page").into_response();
    }
    let mut response = next.run(request).await;
    let headers = response.headers_mut();
    let policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; \
                  form-action 'none'; frame-ancestors 'none'; base-uri 'none'";
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    response
}

/// Middleware that requires the key or a session cookie.
pub(crate) async fn require_key(
    State(auth): State<GatewayAuth>,
    mut request: Request,
    next: Next,
) -> Response {
    if let Some((user, rights)) = auth.user(request.headers(), request.extensions().get()) {
        let only_reads =
            matches!(*request.method(), Method::GET | Method::HEAD) || request.uri().path() == SESSION_PATH;
        if rights == Rights::Reading && !only_reads {
            let error =
                "this key only reads; ask the cluster's owner for the one that `coordinator open` prints";
            return ApiError::new(StatusCode::FORBIDDEN, error).into_response();
        }
        request.extensions_mut().insert(user);
        request.extensions_mut().insert(rights);
        return next.run(request).await;
    }
    let error = "the key is missing or wrong: open the address that quorate-gateway printed, or send the header \
                 `Authorization: Bearer KEY` with the part of that address after the #";
    ApiError::new(StatusCode::UNAUTHORIZED, error).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_and_allowed_names_are_accepted_as_hosts() {
        let hosts = vec!["cluster.example".to_owned()];
        let auth = GatewayAuth {
            full: AccessKey::default(),
            reading: AccessKey::default(),
            hosts,
            cookie_name: String::new(),
        };
        for host in
            ["127.0.0.1:7680", "[::1]:7680", "localhost:1", "localhost", "Cluster.example:80", "10.0.0.7"]
        {
            assert!(auth.is_allowed_host(host), "{host}");
        }
        for host in ["", "evil.example:7680", "localhost.evil.example", "127.0.0.1.evil.example"] {
            assert!(!auth.is_allowed_host(host), "{host}");
        }
    }
}
