//! Certificates of an organisation's own authority, for networks where every TLS connection must show one.
//!
//! Both sides then present a certificate of that authority in the handshake, and take none that is foreign, expired or revoked.
//! It proves that a node belongs to the organisation, and not which node it is: that is proven right after ([`crate::vouching`]).
//! The files are read for each connection, so that one that was renewed counts from then on.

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
    crypto::ring,
    pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer, pem::PemObject},
    server::WebPkiClientVerifier,
};

use crate::{
    revocation::warn_of_expired_lists,
    tls::{TlsError, protocols},
};

/// Where a node has its certificate, in PEM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFiles {
    /// Its certificate, and after it those between it and the authority.
    pub certificate: PathBuf,
    /// The certificate's key.
    pub key: PathBuf,
    /// The authority's certificates, and the lists of what it has revoked.
    pub authority: PathBuf,
}

impl From<[PathBuf; 3]> for CertificateFiles {
    fn from([certificate, key, authority]: [PathBuf; 3]) -> Self {
        Self { certificate, key, authority }
    }
}

/// Why certificates cannot be used.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CertificateError {
    /// A file has not what it should have.
    #[error("{} has no {what} in PEM: {reason}", path.display())]
    File {
        path: PathBuf,
        /// A certificate or a key.
        what: &'static str,
        /// What was wrong.
        reason: String,
    },
    /// They do not fit together.
    #[error("the certificate in {} cannot be used: {reason}", path.display())]
    Unfit {
        path: PathBuf,
        /// What the TLS library said.
        reason: String,
    },
    /// TLS cannot be set up.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// What the files hold.
struct Certificates {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    roots: Arc<RootCertStore>,
    revoked: Vec<CertificateRevocationListDer<'static>>,
}

/// The parts of one kind in a file that was read.
fn parts<T: PemObject>(path: &Path, bytes: &[u8], what: &'static str) -> Result<Vec<T>, CertificateError> {
    let found = T::pem_slice_iter(bytes).collect::<Result<Vec<T>, _>>();
    found.map_err(|error| missing(path, what, &error))
}

/// The same, where there must be one at least.
fn needed<T: PemObject>(path: &Path, bytes: &[u8], what: &'static str) -> Result<Vec<T>, CertificateError> {
    let found = parts(path, bytes, what)?;
    if found.is_empty() { Err(missing(path, what, &"there is none")) } else { Ok(found) }
}

fn missing(path: &Path, what: &'static str, reason: &impl ToString) -> CertificateError {
    CertificateError::File { path: path.to_owned(), what, reason: reason.to_string() }
}

fn unfit(path: &Path, error: &impl ToString) -> CertificateError {
    CertificateError::Unfit { path: path.to_owned(), reason: error.to_string() }
}

impl CertificateFiles {
    fn read(&self) -> Result<Certificates, CertificateError> {
        let Self { certificate, key, authority } = self;
        let read = |path: &Path| fs::read(path).map_err(|error| missing(path, "text", &error));
        let trusted = read(authority)?;
        warn_of_expired_lists(authority);
        let mut roots = RootCertStore::empty();
        for root in needed::<CertificateDer<'static>>(authority, &trusted, "certificate")? {
            roots.add(root).map_err(|error| unfit(authority, &error))?;
        }
        // The TLS library heeds the first list of each authority, and people put the newest last.
        let mut revoked: Vec<CertificateRevocationListDer<'static>> = parts(authority, &trusted, "list")?;
        revoked.reverse();
        let mut keys: Vec<PrivateKeyDer<'static>> = needed(key, &read(key)?, "key")?;
        Ok(Certificates {
            chain: needed(certificate, &read(certificate)?, "certificate")?,
            key: keys.swap_remove(0),
            roots: Arc::new(roots),
            revoked,
        })
    }

    /// The server's side: who comes must show a certificate of the authority.
    pub(crate) fn server_config(&self) -> Result<QuicServerConfig, CertificateError> {
        let provider = Arc::new(ring::default_provider());
        let Certificates { chain, key, roots, revoked } = self.read()?;
        let clients = WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(&provider));
        let clients = clients.with_crls(revoked).allow_unknown_revocation_status().build();
        let mut config = rustls::ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(TlsError::from)?
            .with_client_cert_verifier(clients.map_err(|error| unfit(&self.authority, &error))?)
            .with_single_cert(chain, key)
            .map_err(|error| unfit(&self.certificate, &error))?;
        config.alpn_protocols = protocols();
        config.send_tls13_tickets = 0;
        Ok(QuicServerConfig::try_from(config).map_err(TlsError::from)?)
    }

    /// For browsers: they need no certificate, and see this one.
    ///
    /// # Errors
    /// [`CertificateError`].
    pub fn web_config(&self) -> Result<rustls::ServerConfig, CertificateError> {
        let Certificates { chain, key, .. } = self.read()?;
        let mut config = rustls::ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(TlsError::from)?
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .map_err(|error| unfit(&self.certificate, &error))?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(config)
    }

    /// The client's side: the server must show a certificate of the authority for the name that is asked for.
    pub(crate) fn client_config(&self) -> Result<QuicClientConfig, CertificateError> {
        let provider = Arc::new(ring::default_provider());
        let Certificates { chain, key, roots, revoked } = self.read()?;
        let servers = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider));
        let servers = servers.with_crls(revoked).allow_unknown_revocation_status().build();
        let mut config = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(TlsError::from)?
            .with_webpki_verifier(servers.map_err(|error| unfit(&self.authority, &error))?)
            .with_client_auth_cert(chain, key)
            .map_err(|error| unfit(&self.certificate, &error))?;
        config.alpn_protocols = protocols();
        config.resumption = Resumption::disabled();
        Ok(QuicClientConfig::try_from(config).map_err(TlsError::from)?)
    }

    /// When they were written last: other times are other files.
    pub(crate) fn written(&self) -> [Option<SystemTime>; 3] {
        [&self.certificate, &self.key, &self.authority]
            .map(|path| fs::metadata(path).and_then(|found| found.modified()).ok())
    }
}

/// The alert where one side shows certificates and the other keys: they have no kind in common.
pub(crate) const ALERT_OTHER_KIND: u8 = 40;

/// Why one side refused the other's certificate, as the alert says (RFC 8446, section 6.2); `is_ours` where it is this node's.
pub(crate) fn refusal(code: TransportErrorCode, is_ours: bool) -> Option<&'static str> {
    let foreign = if is_ours {
        "it is not of the authority that the coordinator trusts, or signed in a way that is not supported"
    } else {
        "it is not of the authority that this node trusts (--tls-ca), or signed in a way that is not supported"
    };
    let alerts = [
        (42, "it is damaged, or not for this address"),
        (43, "it may not be used for this"),
        (44, "it is revoked"),
        (45, "it has expired, or is not valid yet"),
        (46, "it cannot be used"),
        (48, foreign),
        (51, foreign),
        (116, "there is none"),
    ];
    alerts.iter().find(|(alert, _)| code == TransportErrorCode::crypto(*alert)).map(|(_, reason)| *reason)
}
