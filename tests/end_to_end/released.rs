//! Opens the state directories that released versions wrote (`tests/released/`).

use std::{fs, path::Path, process::Command};

use cli::peer_state::PeerState;
use quorate_tests::{
    cluster::{Cluster, last_json},
    process::{Process, command, run, succeeds},
};

fn unpack(release: &str, parent: &Path) {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("released/{release}.tar.gz"));
    let folder = parent.join(release);
    fs::create_dir_all(&folder).expect("writable");
    succeeds(&run(Command::new("tar").arg("-xzf").arg(archive).current_dir(folder)));
}

#[test]
fn every_released_ledger_verifies_with_the_root_that_it_had() {
    for (release, node, root) in [
        ("ce11224", "coordinator", "d450aad9d98ba398f43ed81e4bdf5b094d2bd6b942c322af88c89e7f0225f8de"),
        ("d1e4bad", "coordinator", "fa9b02e9cf784593be29e75d7a9b4647f58b737741c5cf3b9d992c6ae5407220"),
        ("d1e4bad", "member", "08e8475fb0bf645a427b295586391446a9fcaa2ba5d6c4bc1f0ef7842bfa61ed"),
        ("4d0b393", "coordinator", "a92b546ef784803fad87cd7b2863deed0a134c773732e7fde7c164f32fa5ce48"),
        ("4d0b393", "member", "3854af45a0baddb9053ca0b97f7bf1b75a3ec86b3768d1277be983030f764f59"),
        ("fec40a2", "peer", "74bd7245f435fc8755841ec19e8d6ff8e36eeb84e87542897d568990fb872a5d"),
        ("7cd7bf7", "peer", "a4d10005233452d2577b8cefbceac5aca5e7d61492d35223dabfb80dc993d714"),
        ("f0e577a", "peer", "132704342f854416a8f5b8f123a702671dd9543e09b1159e18959713a243f36b"),
    ] {
        let folder = tempfile::tempdir().expect("a temporary folder");
        unpack(release, folder.path());
        let state = folder.path().join(release).join(node);
        let output =
            run(command("coordinator").args(["ledger", "verify", "--json", "--state-dir"]).arg(state));
        assert_eq!(
            last_json(&succeeds(&output))["found"]["head"]["head"]["tree"]["root"],
            root,
            "{release} {node}"
        );
    }
}

#[test]
fn a_coordinator_serves_the_results_of_each_released_layout_and_writes_on() {
    for (release, job, value_end) in [
        ("ce11224", "fix-digits", "66111959092164201989"),
        ("d1e4bad", "digits", "13393607260249141273"),
        ("4d0b393", "chain", "xxxxxx"),
    ] {
        let mut cluster = Cluster::start();
        unpack(release, cluster.folder());
        let state = format!("{release}/coordinator");
        cluster.replace_coordinator(&state);
        let client = |arguments: &[&str]| {
            let mut client = command("coordinator");
            succeeds(&run(client
                .args(arguments)
                .env("QUORATE_COORDINATOR_STATE_DIR", &state)
                .env("QUORATE_COORDINATOR", cluster.address())
                .current_dir(cluster.folder())))
        };
        client(&["result", job, "--out", "stored"]);
        let value = fs::read_to_string(cluster.folder().join("stored/value.txt")).expect("a value");
        assert!(value.trim_end().ends_with(value_end), "{release}");
        client(&["verify", "stored/certificate.quorate"]);
        client(&["propose", "upgraded", "yes"]);
        client(&["ledger", "verify"]);
    }
}

#[test]
fn a_worker_joins_with_its_released_state_and_keeps_its_key() {
    let cluster = Cluster::start();
    unpack("ce11224", cluster.folder());
    let state = cluster.folder().join("ce11224/worker");
    let key = || fs::read(state.join("node.key")).expect("a key");
    let stored_key = key();
    let token = cluster.token("ada", &[]);
    let mut worker = Process::start(command("worker").args(["--join", &token, "--state-dir"]).arg(&state));
    worker.wait_for("joined");
    assert_eq!(key(), stored_key);
}

#[test]
fn a_released_peer_knows_its_cluster() {
    for (release, cluster, peers) in
        [("fec40a2", "48aa8c09", 4), ("7cd7bf7", "0d076a6d", 3), ("f0e577a", "c920a3f3", 3)]
    {
        let folder = tempfile::tempdir().expect("a temporary folder");
        unpack(release, folder.path());
        let state_dir = folder.path().join(release).join("peer");
        let state = PeerState::read(&state_dir).expect("readable").expect("a peer");
        assert_eq!(state.cluster.short(), cluster);
        assert_eq!(state.addresses.split(',').count(), peers, "{release}");
    }
}

#[test]
fn a_recheck_gives_the_outcomes_that_each_release_signed() {
    for (release, jobs) in [("7cd7bf7", ["analysis", "searches"]), ("f0e577a", ["closed-form", "statements"])]
    {
        let folder = tempfile::tempdir().expect("a temporary folder");
        unpack(release, folder.path());
        for job in jobs {
            let certificate = folder.path().join(format!("{release}/certificates/{job}.quorate"));
            let said = succeeds(&run(command("coordinator").args(["verify", "--recheck"]).arg(certificate)));
            assert!(said.contains("gave the same digest"), "{release} {job}: {said}");
        }
    }
}
