//! Configures TLS 1.3 with raw public keys (RFC 7250). A node's Ed25519 key serves as its certificate,
//! without a chain or a name.
//!
//! The client knows the coordinator's key and rejects any other during the handshake. The server requires a
//! key from every client, accepts any valid one and uses it as the peer's identity. Sessions are never
//! resumed, so every connection proves both keys.

use std::sync::{Arc, OnceLock};

use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, PeerIncompatible, SignatureScheme,
    client::{
        AlwaysResolvesClientRawPublicKeys, Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, ring, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime},
    server::{
        AlwaysResolvesServerRawPublicKeys,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
    sign::CertifiedKey,
};
use wire::{
    history,
    identity::{NodeId, SecretKey},
    limits::ALPN,
};

/// The bytes before the seed in the PKCS#8 encoding of an Ed25519 key (RFC 8410, section 7).
const PKCS8_PREFIX: [u8; 16] =
    [0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20];
/// The bytes before the key in the `SubjectPublicKeyInfo` of an Ed25519 key (RFC 8410, section 4).
const SPKI_PREFIX: [u8; 12] = [0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00];

/// A placeholder server name. Keys identify nodes, so it has no meaning and is not sent.
pub(crate) const SERVER_NAME: &str = "coordinator.quorate";

/// TLS alert: the two sides share no application protocol (RFC 7301).
pub(crate) const ALERT_NO_APPLICATION_PROTOCOL: u8 = 120;

/// The TLS library rejected the configuration. This indicates a defect of the build, not bad user input.
#[derive(Debug, Clone, thiserror::Error)]
#[error("TLS cannot be set up in this build: {0}")]
pub struct TlsError(String);

impl From<rustls::Error> for TlsError {
    fn from(error: rustls::Error) -> Self {
        Self(error.to_string())
    }
}

impl From<quinn::crypto::rustls::NoInitialCipherSuite> for TlsError {
    fn from(error: quinn::crypto::rustls::NoInitialCipherSuite) -> Self {
        Self(error.to_string())
    }
}

/// Receives the key that the server presented, for the error message.
pub(crate) type PresentedKey = Arc<OnceLock<NodeId>>;

/// Returns a server configuration that accepts any client that proves its key.
pub(crate) fn server_config(key: &SecretKey) -> Result<quinn::crypto::rustls::QuicServerConfig, TlsError> {
    let provider = crypto_provider();
    let resolver = AlwaysResolvesServerRawPublicKeys::new(certified_key(key)?);
    let mut config = rustls::ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(Arc::new(AnyKeyVerifier { provider }))
        .with_cert_resolver(Arc::new(resolver));
    config.alpn_protocols = protocols();
    config.send_tls13_tickets = 0;
    Ok(config.try_into()?)
}

/// Returns a client configuration that accepts only the server `expected`.
pub(crate) fn client_config(
    key: &SecretKey,
    expected: NodeId,
) -> Result<(quinn::crypto::rustls::QuicClientConfig, PresentedKey), TlsError> {
    let provider = crypto_provider();
    let shown = PresentedKey::default();
    let verifier = PinnedKeyVerifier { expected, shown: Arc::clone(&shown), provider: Arc::clone(&provider) };
    let mut config = rustls::ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(certified_key(key)?)));
    config.alpn_protocols = protocols();
    config.enable_sni = false;
    config.resumption = Resumption::disabled();
    Ok((config.try_into()?, shown))
}

/// Returns the ALPNs of the current and the previous protocol. The previous one is accepted so that an old
/// peer gets a message that names the version to install.
pub(crate) fn protocols() -> Vec<Vec<u8>> {
    vec![ALPN.to_vec(), history::ALPN.to_vec()]
}

/// Returns the peer's key after a completed handshake.
pub(crate) fn peer_of(connection: &quinn::Connection) -> Option<NodeId> {
    let identity = connection.peer_identity()?;
    let keys = identity.downcast_ref::<Vec<CertificateDer<'static>>>()?;
    node_of(keys.first()?)
}

fn certified_key(key: &SecretKey) -> Result<Arc<CertifiedKey>, TlsError> {
    let mut pkcs8 = PKCS8_PREFIX.to_vec();
    pkcs8.extend_from_slice(&key.seed());
    let signing_key = ring::sign::any_eddsa_type(&PrivatePkcs8KeyDer::from(pkcs8))?;
    let mut spki = SPKI_PREFIX.to_vec();
    spki.extend_from_slice(&key.node_id().0);
    Ok(Arc::new(CertifiedKey::new(vec![CertificateDer::from(spki)], signing_key)))
}

fn node_of(certificate: &CertificateDer<'_>) -> Option<NodeId> {
    let key = certificate.strip_prefix(&SPKI_PREFIX)?;
    Some(NodeId(key.try_into().ok()?))
}

/// Parses a presented key. Keys of small order are rejected, because anyone can sign for them.
fn valid_node_of(certificate: &CertificateDer<'_>) -> Result<NodeId, rustls::Error> {
    node_of(certificate).filter(NodeId::is_valid).ok_or_else(|| CertificateError::BadEncoding.into())
}

fn verify_signature(
    provider: &CryptoProvider,
    message: &[u8],
    key: &CertificateDer<'_>,
    signature: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, rustls::Error> {
    let key = SubjectPublicKeyInfoDer::from(key.as_ref());
    verify_tls13_signature_with_raw_key(message, &key, signature, &provider.signature_verification_algorithms)
}

fn tls12_refused() -> rustls::Error {
    PeerIncompatible::Tls12NotOffered.into()
}

/// Accepts only the server with the expected key.
#[derive(Debug)]
struct PinnedKeyVerifier {
    expected: NodeId,
    shown: PresentedKey,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for PinnedKeyVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let node = valid_node_of(end_entity)?;
        let shown = *self.shown.get_or_init(|| node);
        if shown == self.expected {
            Ok(ServerCertVerified::assertion())
        } else {
            Err(CertificateError::ApplicationVerificationFailure.into())
        }
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(tls12_refused())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_signature(&self.provider, message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

/// Accepts every client that proves a valid key.
#[derive(Debug)]
struct AnyKeyVerifier {
    provider: Arc<CryptoProvider>,
}

impl ClientCertVerifier for AnyKeyVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        valid_node_of(end_entity).map(|_| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(tls12_refused())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_signature(&self.provider, message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

/// Returns the cryptography of all connections. It has no key exchange that resists quantum computers.
#[expect(
    deprecated,
    reason = "quinn, certificates and signatures all use ring, which builds with a C compiler alone"
)]
pub(crate) fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}
