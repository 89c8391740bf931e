//! Tests that workers, clients and local commands find the cluster through any peer.

use std::{fs, net::UdpSocket, os::unix::fs::symlink, process::Output};

use cli::{known_coordinators::KnownCoordinators, peer_state::PeerState};
use quorate_tests::{
    peers::PeerCluster,
    process::{Process, command, printed, run, succeeds, until},
};
use transport::identity::{self, KEY_FILE};
use wire::{peer::PeerRole, status::ClientStatus};

use crate::gateway::Gateway;

const FOUNDER: usize = 0;
const SPARE: usize = 1;

/// A worker's and a client's token, each with a single address, and a folder for what their holders remember.
struct Outsider {
    worker_token: String,
    client_token: String,
    folder: tempfile::TempDir,
}

impl Outsider {
    /// Issues tokens on the member `issuer` that name only `address`.
    fn new(cluster: &PeerCluster, issuer: usize, address: &str) -> Self {
        let token = |more: &[&str]| {
            let arguments = [&["token", "--operator", "ada", "--address", address], more].concat();
            succeeds(&cluster.run_on(issuer, &arguments))
        };
        let folder = tempfile::tempdir().expect("a temporary folder");
        Self { worker_token: token(&[]), client_token: token(&["--client"]), folder }
    }

    /// Starts the worker, and waits until it has joined.
    fn join(&self) -> Process {
        let mut worker = command("worker");
        worker
            .args(["--join", &self.worker_token, "--threads", "1"])
            .env("XDG_STATE_HOME", self.folder.path());
        let mut worker = Process::start(&mut worker);
        worker.wait_for("joined");
        worker
    }

    fn status(&self) -> Output {
        let mut client = command("coordinator");
        run(client
            .args(["status", "--coordinator", &self.client_token])
            .env("XDG_STATE_HOME", self.folder.path()))
    }

    /// Returns the number of peers that the `worker` or the `client` has stored.
    fn peers_known_to(&self, node: &str) -> Option<usize> {
        let known = KnownCoordinators::in_directory(&self.folder.path().join("quorate").join(node));
        let cluster = known.last()?.key;
        Some(known.roster(cluster)?.open(cluster).ok()?.entries.len())
    }
}

/// A founder, and a second peer that stays a spare because it advertises an address at which nothing answers.
struct FounderAndSpare {
    cluster: PeerCluster,
    silent: UdpSocket,
}

impl FounderAndSpare {
    fn start() -> Self {
        let mut cluster = PeerCluster::start(1, &["--replace-after", "15s"]);
        let silent = UdpSocket::bind("127.0.0.1:0").expect("a free port");
        let advertised = silent.local_addr().expect("it is bound").to_string();
        cluster.add(&["--advertise", &advertised]);
        cluster.process(SPARE).wait_until_printed("this peer is a spare");
        cluster.wait_for_roster(SPARE, |_, roster| roster.entries.len() == 2);
        Self { cluster, silent }
    }
}

#[test]
fn a_token_may_name_only_a_spare_and_outlives_it() {
    let FounderAndSpare { mut cluster, silent: _silent } = FounderAndSpare::start();
    let outsider = Outsider::new(&cluster, FOUNDER, cluster.address(SPARE));
    let worker = outsider.join();
    until(|| outsider.peers_known_to("worker"), |peers| *peers == Some(2));
    drop(worker);
    succeeds(&outsider.status());
    cluster.kill(SPARE);
    succeeds(&outsider.status());
    drop(outsider.join());

    let direct = Outsider::new(&cluster, FOUNDER, cluster.address(FOUNDER));
    until(|| (succeeds(&direct.status()), direct.peers_known_to("client")), |(_, peers)| peers.is_some());
}

#[test]
fn commands_on_a_spare_act_as_a_client_and_those_of_the_owner_say_where_they_work() {
    let FounderAndSpare { cluster, silent: _silent } = FounderAndSpare::start();
    succeeds(&cluster.run_on(SPARE, &["status"]));
    assert!(succeeds(&cluster.run_on(SPARE, &["members"])).contains(&PeerCluster::name(FOUNDER)));
    succeeds(&cluster.run_on(SPARE, &["propose", "colour", "green"]));
    assert_eq!(succeeds(&cluster.run_on(FOUNDER, &["get", "colour"])), "green");
    let foreign_key = "ab".repeat(32);
    for arguments in [
        &["revoke", &foreign_key][..],
        &["ledger", "head"],
        &["serve", "--listen", "127.0.0.1:0", "--standby-of", cluster.address(FOUNDER)],
    ] {
        let refused = cluster.run_on(SPARE, arguments);
        assert!(
            !refused.status.success() && printed(&refused).contains("a voter or a reserve"),
            "{refused:?}"
        );
    }
    assert!(!cluster.state_dir(SPARE).join(KEY_FILE).exists());
}

#[test]
fn a_state_directory_that_cannot_be_entered_is_not_taken_for_a_peers() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    // Unlike a missing permission, a link to itself also keeps root out.
    let state_home = folder.path().join("loop");
    symlink(&state_home, &state_home).expect("writable");
    let silent = UdpSocket::bind("127.0.0.1:0").expect("a free port");
    let address = silent.local_addr().expect("it is bound").to_string();
    let coordinator =
        |arguments: &[&str]| run(command("coordinator").args(arguments).env("XDG_STATE_HOME", &state_home));
    succeeds(&coordinator(&["ask", "2 + 2 == 4"]));
    let refused = coordinator(&["status", "--coordinator", &address]);
    assert!(refused.status.code() == Some(2) && printed(&refused).contains("is not known"), "{refused:?}");
}

#[test]
fn a_gateway_holds_the_clusters_key_only_while_its_machine_does() {
    let FounderAndSpare { mut cluster, silent: _silent } = FounderAndSpare::start();
    let state_dir = cluster.state_dir(SPARE);
    let peer_key = identity::load(&PeerState::dir(&state_dir)).expect("readable").expect("a key").node_id();
    let mut gateway = command("quorate-gateway");
    gateway.args(["--listen", "127.0.0.1:0", "--state-dir"]).arg(&state_dir);
    let gateway =
        Gateway::of(Process::start(gateway.env("XDG_STATE_HOME", cluster.folder().join("gateway"))));
    // The owner is not listed as a client, so the list tells which key the gateway uses.
    let wait_for_gateway = |cluster: &PeerCluster, uses_pass: bool| {
        let observe = || {
            let status = gateway.with_key("GET /api/v1/jobs", &[], "").status;
            let listed = cluster.run_on(FOUNDER, &["clients", "--json"]).stdout;
            let clients: Vec<ClientStatus> = serde_json::from_slice(&listed).ok()?;
            Some((status, clients.iter().any(|client| client.client == peer_key && client.connected)))
        };
        until(observe, |seen| *seen == Some((200, uses_pass)));
    };
    wait_for_gateway(&cluster, true);

    cluster.stop(SPARE);
    cluster.restart(SPARE);
    cluster.wait_for_roster(SPARE, |cluster, roster| cluster.with_role(roster, PeerRole::Reserve) == [SPARE]);
    wait_for_gateway(&cluster, false);

    cluster.kill(SPARE);
    // A running peer would be chosen again at once, so the test deletes the key in its place.
    fs::remove_file(state_dir.join(KEY_FILE)).expect("a reserve holds the key");
    wait_for_gateway(&cluster, true);
}

#[test]
#[ignore = "long: half a minute"]
fn a_worker_and_a_client_return_with_old_tokens_after_all_coordinators_have_changed() {
    let mut cluster = PeerCluster::start(6, &["--replace-after", "3s"]);
    let roster = cluster.wait_for_roles(3, 2, 1);
    let spare = cluster.with_role(&roster, PeerRole::Spare)[0];
    let leader = cluster.leader();
    let outsider = Outsider::new(&cluster, leader, cluster.address(leader));
    let worker = outsider.join();
    until(|| outsider.peers_known_to("worker"), |peers| *peers == Some(6));
    drop(worker);
    until(
        || (succeeds(&outsider.status()), outsider.peers_known_to("client")),
        |(_, peers)| *peers == Some(6),
    );

    let members: Vec<usize> = cluster.running().into_iter().filter(|peer| *peer != spare).collect();
    cluster.add(&[]);
    cluster.add(&[]);
    cluster.wait_for_roles(3, 2, 3);
    for member in members {
        cluster.stop(member);
    }
    cluster.wait_for_roster(spare, |cluster, roster| cluster.with_role(roster, PeerRole::Voter).len() == 3);
    succeeds(&outsider.status());
    drop(outsider.join());

    fs::remove_dir_all(outsider.folder.path().join("quorate/client")).expect("the client's folder");
    assert!(!outsider.status().status.success(), "the token alone leads nowhere");
}
