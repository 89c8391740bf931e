//! Configures TLS with certificates from an organisation's own CA, for networks that require them on every
//! connection.
//!
//! Both sides present a certificate of that CA in the handshake, and reject foreign, expired and revoked
//! ones. A certificate proves only that a node belongs to the organisation. The node proves its identity
//! directly afterwards ([`crate::key_proof`]). The files are checked for each connection, so a renewed
//! certificate takes effect without a restart.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use quinn::{
    TransportErrorCode,
    crypto::rustls::{QuicClientConfig, QuicServerConfig},
};
use rustls::{
    RootCertStore,
    client::{Resumption, WebPkiServerVerifier},
    pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer, pem::PemObject},
    server::WebPkiClientVerifier,
};

use crate::{
    revocation::warn_of_expired_lists,
    tls::{TlsError, crypto_provider, protocols},
};

/// The paths of a node's PEM files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFiles {
    /// The node's certificate, followed by any intermediate certificates.
    pub certificate: PathBuf,
    /// The certificate's private key.
    pub key: PathBuf,
    /// The CA's certificates and revocation lists.
    pub authority: PathBuf,
}

impl From<[PathBuf; 3]> for CertificateFiles {
    fn from([certificate, key, authority]: [PathBuf; 3]) -> Self {
        Self { certificate, key, authority }
    }
}

/// Why the certificate files cannot be used.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CertificateFileError {
    /// A file is unreadable or lacks the expected item.
    #[error("{} has no {what} in PEM: {reason}", path.display())]
    File { path: PathBuf, what: &'static str, reason: String },
    /// The TLS library rejected the content.
    #[error("the certificate in {} cannot be used: {reason}", path.display())]
    Unusable { path: PathBuf, reason: String },
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// The parsed content of the [`CertificateFiles`].
struct LoadedCertificates {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    roots: Arc<RootCertStore>,
    revoked: Vec<CertificateRevocationListDer<'static>>,
}

/// Parses all PEM items of type `T`.
fn pem_items<T: PemObject>(
    path: &Path,
    bytes: &[u8],
    what: &'static str,
) -> Result<Vec<T>, CertificateFileError> {
    let found = T::pem_slice_iter(bytes).collect::<Result<Vec<T>, _>>();
    found.map_err(|error| missing(path, what, &error))
}

/// Like `pem_items`, but requires at least one item.
fn required_pem_items<T: PemObject>(
    path: &Path,
    bytes: &[u8],
    what: &'static str,
) -> Result<Vec<T>, CertificateFileError> {
    let found = pem_items(path, bytes, what)?;
    if found.is_empty() { Err(missing(path, what, &"there is none")) } else { Ok(found) }
}

fn missing(path: &Path, what: &'static str, reason: &impl ToString) -> CertificateFileError {
    CertificateFileError::File { path: path.to_owned(), what, reason: reason.to_string() }
}

fn unusable(path: &Path, error: &impl ToString) -> CertificateFileError {
    CertificateFileError::Unusable { path: path.to_owned(), reason: error.to_string() }
}

impl CertificateFiles {
    fn read(&self) -> Result<LoadedCertificates, CertificateFileError> {
        let Self { certificate, key, authority } = self;
        let read = |path: &Path| fs::read(path).map_err(|error| missing(path, "text", &error));
        let trusted = read(authority)?;
        warn_of_expired_lists(authority);
        let mut roots = RootCertStore::empty();
        for root in required_pem_items::<CertificateDer<'static>>(authority, &trusted, "certificate")? {
            roots.add(root).map_err(|error| unusable(authority, &error))?;
        }
        // The TLS library uses the first revocation list of each CA, but users append the newest list last.
        let mut revoked: Vec<CertificateRevocationListDer<'static>> = pem_items(authority, &trusted, "list")?;
        revoked.reverse();
        let mut keys: Vec<PrivateKeyDer<'static>> = required_pem_items(key, &read(key)?, "key")?;
        Ok(LoadedCertificates {
            chain: required_pem_items(certificate, &read(certificate)?, "certificate")?,
            key: keys.swap_remove(0),
            roots: Arc::new(roots),
            revoked,
        })
    }

    /// Returns a server configuration that requires a client certificate from the CA.
    pub(crate) fn server_config(&self) -> Result<QuicServerConfig, CertificateFileError> {
        let provider = crypto_provider();
        let LoadedCertificates { chain, key, roots, revoked } = self.read()?;
        let clients = WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(&provider));
        let clients = clients.with_crls(revoked).allow_unknown_revocation_status().build();
        let mut config = rustls::ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(TlsError::from)?
            .with_client_cert_verifier(clients.map_err(|error| unusable(&self.authority, &error))?)
            .with_single_cert(chain, key)
            .map_err(|error| unusable(&self.certificate, &error))?;
        config.alpn_protocols = protocols();
        config.send_tls13_tickets = 0;
        Ok(QuicServerConfig::try_from(config).map_err(TlsError::from)?)
    }

    /// Returns a server configuration for browsers, which requires no client certificate.
    ///
    /// # Errors
    /// [`CertificateFileError`] if the files cannot be used.
    pub fn web_config(&self) -> Result<rustls::ServerConfig, CertificateFileError> {
        let LoadedCertificates { chain, key, .. } = self.read()?;
        let mut config = rustls::ServerConfig::builder_with_provider(crypto_provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(TlsError::from)?
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .map_err(|error| unusable(&self.certificate, &error))?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(config)
    }

    /// Returns a client configuration that requires a server certificate from the CA for the requested name.
    pub(crate) fn client_config(&self) -> Result<QuicClientConfig, CertificateFileError> {
        let provider = crypto_provider();
        let LoadedCertificates { chain, key, roots, revoked } = self.read()?;
        let servers = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider));
        let servers = servers.with_crls(revoked).allow_unknown_revocation_status().build();
        let mut config = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(TlsError::from)?
            .with_webpki_verifier(servers.map_err(|error| unusable(&self.authority, &error))?)
            .with_client_auth_cert(chain, key)
            .map_err(|error| unusable(&self.certificate, &error))?;
        config.alpn_protocols = protocols();
        config.resumption = Resumption::disabled();
        Ok(QuicClientConfig::try_from(config).map_err(TlsError::from)?)
    }

    /// Returns the files' modification times, to detect a renewal.
    pub(crate) fn modified_times(&self) -> [Option<SystemTime>; 3] {
        [&self.certificate, &self.key, &self.authority]
            .map(|path| fs::metadata(path).and_then(|found| found.modified()).ok())
    }
}

/// The TLS alert that results if one side uses certificates and the other raw keys.
pub(crate) const ALERT_HANDSHAKE_FAILURE: u8 = 40;

/// Explains a TLS alert about a rejected certificate (RFC 8446, section 6.2). `is_ours` is whether the
/// rejected certificate is this node's.
pub(crate) fn refusal(code: TransportErrorCode, is_ours: bool) -> Option<&'static str> {
    let foreign = if is_ours {
        "it was not issued by a CA that the coordinator trusts, or uses an unsupported signature"
    } else {
        "it was not issued by a CA that this node trusts (--tls-ca), or uses an unsupported signature"
    };
    let alerts = [
        (42, "it is damaged, or not for this address"),
        (43, "it may not be used for this purpose"),
        (44, "it is revoked"),
        (45, "it has expired, or is not valid yet"),
        (46, "it cannot be used"),
        (48, foreign),
        (51, foreign),
        (116, "there is none"),
    ];
    alerts.iter().find(|(alert, _)| code == TransportErrorCode::crypto(*alert)).map(|(_, reason)| *reason)
}
