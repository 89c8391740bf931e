//! Tests connections with an organisation's certificates: both sides present one, each kind of rejection has
//! its own message, and nodes still prove their keys.

use std::{fs, path::Path};

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, IsCa, Issuer, KeyIdMethod, KeyPair,
    KeyUsagePurpose, RevokedCertParams, SerialNumber, date_time_ymd,
};
use tempfile::TempDir;
use transport::{
    CertificateFiles, ConnectError, Connection, ConnectionConfig, Listener, ListenerConfig, ProxyVariables,
    connect_with,
};
use wire::identity::NodeId;

use crate::{
    gossip::{Servers, signed},
    support::{TIMEOUT, key, listen, loopback, with_timeout},
    tcp::TcpOnly,
};

/// A CA, with a directory for the certificates that it issues.
struct Authority {
    issuer: Issuer<'static, KeyPair>,
    root: String,
    directory: TempDir,
}

/// The parameters of a certificate to issue.
struct CertificateSpec<'s> {
    host: &'s str,
    serial: u8,
    until_year: i32,
}

const VALID: CertificateSpec<'_> = CertificateSpec { host: "127.0.0.1", serial: 1, until_year: 3000 };

impl Authority {
    fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = KeyPair::generate().expect("random bytes");
        let root = params.self_signed(&key).expect("valid parameters").pem();
        let directory = tempfile::tempdir().expect("a folder");
        Self { issuer: Issuer::new(params, key), root, directory }
    }

    /// Issues a certificate for the node `name`, which trusts this CA.
    fn issue(&self, name: &str, spec: &CertificateSpec<'_>) -> CertificateFiles {
        let mut params = CertificateParams::new([spec.host.to_owned()]).expect("a host");
        params.serial_number = Some(SerialNumber::from_slice(&[spec.serial]));
        params.not_after = date_time_ymd(spec.until_year, 1, 1);
        let key = KeyPair::generate().expect("random bytes");
        let certificate = params.signed_by(&key, &self.issuer).expect("valid parameters").pem();
        let write = |what: &str, text: &str| {
            let path = self.directory.path().join(format!("{name}.{what}"));
            fs::write(&path, text).expect("writable");
            path
        };
        CertificateFiles {
            certificate: write("crt", &certificate),
            key: write("key", &key.serialize_pem()),
            authority: write("ca", &self.root),
        }
    }

    /// Appends a revocation list for `serial` to a node's CA file.
    fn revoke(&self, serial: u8, authority: &Path) {
        let list = CertificateRevocationListParams {
            this_update: date_time_ymd(2020, 1, 1),
            next_update: date_time_ymd(3000, 1, 1),
            crl_number: SerialNumber::from_slice(&[1]),
            issuing_distribution_point: None,
            revoked_certs: vec![RevokedCertParams {
                serial_number: SerialNumber::from_slice(&[serial]),
                revocation_time: date_time_ymd(2020, 1, 1),
                reason_code: None,
                invalidity_date: None,
            }],
            key_identifier_method: KeyIdMethod::Sha256,
        };
        let list = list.signed_by(&self.issuer).expect("valid parameters").pem().expect("PEM");
        let before = fs::read_to_string(authority).expect("readable");
        fs::write(authority, before + &list).expect("writable");
    }
}

fn with(certificates: Option<CertificateFiles>) -> ConnectionConfig {
    ConnectionConfig { certificates, ..ConnectionConfig::default() }
}

fn server(certificates: Option<CertificateFiles>) -> Listener {
    listen(ListenerConfig { connection: with(certificates), ..ListenerConfig::default() })
}

/// Connects a client to the listener, and returns the client's and the server's connection.
async fn attempt(
    listener: &mut Listener,
    certificates: Option<CertificateFiles>,
    expected: NodeId,
) -> Result<(Connection, Connection), ConnectError> {
    let address = listener.local_address().to_string();
    let client = key(2);
    let config = with(certificates);
    with_timeout(async {
        let connecting = connect_with(&client, expected, &address, TIMEOUT, &config);
        let mut connecting = std::pin::pin!(connecting);
        tokio::select! {
            failed = &mut connecting => Err(failed.expect_err("the server has accepted no connection")),
            accepted = listener.accept() => Ok((connecting.await?, accepted.expect("it listens"))),
        }
    })
    .await
}

async fn refused(server_shows: Option<CertificateFiles>, client_shows: Option<CertificateFiles>) -> String {
    let mut listener = server(server_shows);
    let error = attempt(&mut listener, client_shows, key(1).node_id()).await.expect_err("it is refused");
    assert!(matches!(error, ConnectError::Certificate { .. }), "{error:?}");
    error.to_string()
}

#[tokio::test]
async fn both_sides_show_certificates_and_prove_their_keys() {
    let authority = Authority::new();
    let mut listener = server(Some(authority.issue("server", &VALID)));
    let client = authority.issue("client", &VALID);
    let connected = attempt(&mut listener, Some(client.clone()), key(1).node_id()).await;
    let (client_side, server_side) = connected.expect("the CA issued both certificates");
    assert_eq!((client_side.peer(), server_side.peer()), (key(1).node_id(), key(2).node_id()));
    let error = attempt(&mut listener, Some(client), key(9).node_id()).await;
    assert!(
        matches!(error, Err(ConnectError::WrongKey { shown, .. }) if shown == key(1).node_id()),
        "{error:?}"
    );
}

#[tokio::test]
async fn an_invalid_certificate_is_refused_on_both_sides_with_the_reason() {
    let authority = Authority::new();
    let other = Authority::new();
    let valid = || authority.issue("sound", &VALID);
    let expired = || authority.issue("expired", &CertificateSpec { until_year: 2020, ..VALID });
    let trusting = |files: CertificateFiles| CertificateFiles { authority: valid().authority, ..files };
    let revoked = || authority.issue("revoked", &CertificateSpec { serial: 7, ..VALID });
    let informed = authority.issue("informed", &VALID);
    authority.revoke(8, &informed.authority);
    authority.revoke(7, &informed.authority);
    let elsewhere = authority.issue("elsewhere", &CertificateSpec { host: "example.org", ..VALID });
    let foreign = || trusting(other.issue("foreign", &VALID));
    for (server_shows, client_shows, subject, reason) in [
        (expired(), valid(), "of the coordinator", "expired"),
        (valid(), expired(), "this node's", "expired"),
        (foreign(), valid(), "of the coordinator", "not issued by a CA"),
        (valid(), foreign(), "this node's", "not issued by a CA"),
        (revoked(), informed.clone(), "of the coordinator", "revoked"),
        (informed, revoked(), "this node's", "revoked"),
        (elsewhere, valid(), "of the coordinator", "not for this address"),
    ] {
        let text = refused(Some(server_shows), Some(client_shows)).await;
        assert!(text.contains(subject) && text.contains(reason), "{subject}, {reason}: {text}");
    }
}

#[tokio::test]
async fn mixing_raw_keys_and_certificates_fails_with_an_explanation() {
    let authority = Authority::new();
    let valid = || Some(authority.issue("sound", &VALID));
    for (server_shows, client_shows) in [(valid(), None), (None, valid())] {
        let text = refused(server_shows, client_shows).await;
        assert!(text.contains("--tls-cert"), "{text}");
    }
}

#[tokio::test]
async fn a_renewed_certificate_is_shown_from_the_next_connection_on() {
    let authority = Authority::new();
    let files = authority.issue("server", &CertificateSpec { until_year: 2020, ..VALID });
    let mut listener = server(Some(files.clone()));
    let client = authority.issue("client", &VALID);
    let connected = attempt(&mut listener, Some(client.clone()), key(1).node_id()).await;
    assert!(connected.is_err(), "it has expired");
    let renewed = authority.issue("renewed", &VALID);
    fs::copy(renewed.certificate, &files.certificate).expect("writable");
    fs::copy(renewed.key, &files.key).expect("writable");
    let connected = attempt(&mut listener, Some(client), key(1).node_id()).await;
    assert!(connected.is_ok(), "{connected:?}");
}

#[tokio::test]
async fn files_that_hold_no_certificate_are_named() {
    let authority = Authority::new();
    let mut files = authority.issue("server", &VALID);
    std::mem::swap(&mut files.certificate, &mut files.key);
    let config = ListenerConfig { connection: with(Some(files)), ..ListenerConfig::default() };
    let error = Listener::bind(&key(1), ([127, 0, 0, 1], 0).into(), config).expect_err("they are swapped");
    assert!(error.to_string().contains("server.crt has no key"), "{error}");
}

#[tokio::test]
async fn a_spare_with_a_certificate_leads_to_the_leader() {
    let authority = Authority::new();
    let mut servers = Servers::with(with(Some(authority.issue("peer", &VALID))));
    let leader = servers.leader(10);
    let spare = servers.spare(11);
    spare.roster.offer(signed(1, &[&leader.entry, &spare.entry])).expect("signed");
    let config = with(Some(authority.issue("worker", &VALID)));
    let mut watch = transport::LeaderWatch::new(&key(2), key(1).node_id(), &spare.entry.address, &config);
    assert_eq!(with_timeout(watch.leader()).await.address, leader.entry.address);
}

#[tokio::test]
async fn certificates_and_key_proofs_work_over_tcp() {
    let authority = Authority::new();
    let connection = with(Some(authority.issue("server", &VALID)));
    let mut listener =
        listen(ListenerConfig { connection, tcp: Some(loopback()), ..ListenerConfig::default() });
    let only = TcpOnly::at(&listener.tcp_address().expect("it listens on TCP"));
    let config = ConnectionConfig {
        proxy: Some(ProxyVariables::default()),
        ..with(Some(authority.issue("client", &VALID)))
    };
    let own = key(2);
    let connecting = connect_with(&own, key(1).node_id(), &only.address, TIMEOUT, &config);
    let (client, server) = with_timeout(async { tokio::join!(connecting, listener.accept()) }).await;
    assert!(client.expect("the CA issued both certificates").is_over_tcp());
    assert_eq!(server.expect("it listens").peer(), own.node_id());
}
