//! Tests a cluster whose organisation has its own certificate authority: every node presents a certificate,
//! and a node without one is refused.

use std::{fs, path::Path, process::Command};

use quorate_tests::process::{Process, command, run};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};

/// Writes the certificate files of a CA and of one host.
fn issue(folder: &Path) {
    let mut authority = CertificateParams::default();
    // If the CA had the same name as the host, the host's certificate would look self-signed.
    authority.distinguished_name.push(DnType::OrganizationName, "authority");
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let key = KeyPair::generate().expect("random bytes");
    let root = authority.self_signed(&key).expect("valid parameters").pem();
    let issuer = Issuer::new(authority, key);
    let expired = rcgen::CertificateRevocationListParams {
        this_update: rcgen::date_time_ymd(2020, 1, 1),
        next_update: rcgen::date_time_ymd(2020, 2, 3),
        crl_number: 1.into(),
        issuing_distribution_point: None,
        revoked_certs: Vec::new(),
        key_identifier_method: rcgen::KeyIdMethod::Sha256,
    };
    let root = root + &expired.signed_by(&issuer).and_then(|list| list.pem()).expect("valid parameters");
    let host = CertificateParams::new(["127.0.0.1".to_owned()]).expect("an address");
    let key = KeyPair::generate().expect("random bytes");
    let certificate = host.signed_by(&key, &issuer).expect("valid parameters").pem();
    for (name, text) in [("ca.pem", root), ("host.crt", certificate), ("host.key", key.serialize_pem())] {
        fs::write(folder.join(name), text).expect("writable");
    }
}

fn with_certificates<'c>(command: &'c mut Command, folder: &Path) -> &'c mut Command {
    for (name, file) in [("CERT", "host.crt"), ("KEY", "host.key"), ("CA", "ca.pem")] {
        command.env(format!("QUORATE_TLS_{name}"), folder.join(file));
    }
    command.current_dir(folder)
}

#[test]
fn every_node_needs_a_certificate_and_one_without_gets_a_clear_error() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    issue(folder);
    let on_state = |arguments: &[&str]| {
        let mut command = command("coordinator");
        command.args(arguments).args(["--state-dir", "coordinator"]).current_dir(folder);
        command
    };
    let mut serving = on_state(&["serve", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0"]);
    let mut coordinator =
        Process::start(with_certificates(&mut serving, folder).env("XDG_STATE_HOME", folder));
    coordinator.wait_for("listening on");
    let page = coordinator.wait_for("the cluster at https://127.0.0.1:");
    let token = run(&mut on_state(&["token", "--operator", "ada"]));
    let token = String::from_utf8(token.stdout).expect("UTF-8");
    let worker = |name: &str| {
        let mut worker = command("worker");
        worker.args(["--threads", "1", "--state-dir", name, "--join", token.trim()]).current_dir(folder);
        worker
    };
    let mut workers = ["ada", "bea"].map(|name| Process::start(with_certificates(&mut worker(name), folder)));
    for worker in &mut workers {
        worker.wait_for("joined");
    }
    let question = ["ask", "2 + 2 == 4"];
    let answer = run(with_certificates(&mut on_state(&question), folder));
    assert_eq!(answer.status.code(), Some(0), "{}", String::from_utf8_lossy(&answer.stderr));
    assert!(
        String::from_utf8_lossy(&answer.stderr).contains("expired at 2020-02-03T00:00:00Z"),
        "{answer:?}"
    );
    let verified = run(with_certificates(&mut on_state(&["ledger", "verify"]), folder));
    assert_eq!(verified.status.code(), Some(0), "{}", String::from_utf8_lossy(&verified.stderr));
    let (_, page) = page.split_once("the cluster at ").expect("it is in the line");
    let script = "import sys, urllib.request\nurl = sys.argv[1].split('#')[0]\n\
                  print(urllib.request.urlopen(url + 'readyz').read().decode().strip())";
    let mut browser = Command::new("python3");
    browser.args(["-c", script, page.trim()]).env("SSL_CERT_FILE", folder.join("ca.pem"));
    let ready = run(&mut browser);
    assert_eq!(String::from_utf8_lossy(&ready.stdout).trim(), "ready", "{ready:?}");
    let refused = run(&mut on_state(&["status"]));
    assert_eq!(refused.status.code(), Some(4));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("--tls-cert"), "{refused:?}");
    let mut stranger = Process::start(&mut worker("cai"));
    stranger.wait_for("--tls-cert");
}
