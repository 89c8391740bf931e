//! Tests the life of one peer: its flags, its worker, what its state directory holds in each role, and its end.

use std::{
    fs,
    net::{SocketAddr, UdpSocket},
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use cli::peer_state::PeerState;
use quorate_tests::{
    group::{CoordinatorGroup, write_checks},
    peers::PeerCluster,
    process::{Process, TIMEOUT, command, printed, run, succeeds, until},
};
use serde_json::Value;
use transport::identity::KEY_FILE;
use wire::peer::PeerRole;

use crate::{
    gateway::Gateway,
    lost_files::{LONG_JOB, files},
};

/// With this setting a stalled machine changes no role.
const PATIENT: [&str; 2] = ["--replace-after", "15s"];
/// What a peer's own worker logs. A leader also logs that other workers have joined.
const JOINED: &str = "joined coordinator=";
const DELETED: &str = "deleted the cluster's key and the ledger";
const COORDINATOR_FILES: [&str; 6] =
    [KEY_FILE, "ledger.redb", "ledger.journal", "ledger.head", "group", "address"];

fn coordinator_files(state_dir: &Path) -> Vec<&'static str> {
    COORDINATOR_FILES.into_iter().filter(|name| state_dir.join(name).exists()).collect()
}

/// Repeats a command until it succeeds, because a loaded machine may cause an election at any time.
fn output_of(cluster: &PeerCluster, number: usize, arguments: &[&str]) -> String {
    succeeds(&until(|| cluster.run_on(number, arguments), |output| output.status.success()))
}

/// Runs `coordinator peer` on a peer's directory, asserts its exit code, and returns its output.
#[track_caller]
fn refused(cluster: &PeerCluster, number: usize, more: &[&str], code: i32) -> String {
    let arguments = [&["peer", "--listen", "127.0.0.1:0"], more].concat();
    let (ended, output) = Process::start(&mut cluster.command_on(number, &arguments)).wait();
    assert_eq!(ended, Some(code), "{output}");
    output
}

/// Asserts that `line` names `address`, unless another test has been given that port in the meantime.
#[track_caller]
fn assert_same_port(line: &str, address: &str) {
    assert!(line.contains(address) || UdpSocket::bind(address).is_err(), "{line}");
}

/// Returns the `/proc` directory of a peer's worker, once it has joined.
fn worker_of(peer: &mut Process) -> PathBuf {
    peer.wait_until_printed(JOINED);
    let is_worker =
        |child: &PathBuf| fs::read_link(child.join("exe")).is_ok_and(|path| path.ends_with("worker"));
    peer.children().into_iter().find(is_worker).expect("the peer has a worker")
}

fn arguments_of(process: &Path) -> Vec<String> {
    let text = fs::read_to_string(process.join("cmdline")).expect("the process runs");
    text.split('\0').map(str::to_owned).collect()
}

#[test]
fn three_peers_decide_a_default_job_and_a_stopped_leader_hands_over() {
    let mut cluster = PeerCluster::start(1, &PATIENT);
    cluster.process(0).wait_until_printed("coordinator token --peer --state-dir ");
    cluster.process(0).wait_until_printed("coordinator peer --join @token");
    cluster.process(0).wait_until_printed("add at least 1 more");
    cluster.add(&[]);
    let coordinators_token = output_of(&cluster, 0, &["token", "--coordinator"]);
    cluster.launch(2, &["--join", &coordinators_token]);
    cluster.wait_for_roles(3, 0, 0);

    let worker = worker_of(cluster.process(2));
    assert!(!arguments_of(&worker).concat().contains("quorate1."), "the token is in the process list");
    let id = worker.file_name().expect("a process id").to_string_lossy();
    succeeds(&run(std::process::Command::new("sh").args(["-c", &format!("kill -KILL {id}")])));
    cluster.process(2).wait_for("starting it again");
    cluster.process(2).wait_for(JOINED);
    write_checks(cluster.folder(), "checks", 3);
    output_of(&cluster, 2, &["submit", "checks.toml"]);

    // On a loaded machine an election may come first, and leave nothing to hand over.
    let mut stopped = None;
    let stop_leader = || {
        if let Some(number) = stopped {
            cluster.restart(number);
        }
        let leader = cluster.leader();
        cluster.process(leader).interrupt();
        let (code, output) = cluster.wait_for_exit(leader);
        assert_eq!(code, Some(0), "{output}");
        stopped = Some(leader);
        output
    };
    until(stop_leader, |output| output.contains("took the lead from"));
    let successor = cluster.leader();
    assert!(output_of(&cluster, successor, &["status"]).contains("checks"));
    // The wait ends only when the worker, which shares the peer's output, has ended too.
    cluster.kill(successor);
}

#[test]
fn a_removed_member_deletes_only_the_coordinators_files_and_serves_its_page_throughout() {
    let mut cluster = PeerCluster::start(1, &PATIENT);
    let second = cluster.add(&["--http", "127.0.0.1:0"]);
    let line = cluster.process(second).wait_until_printed("the cluster at http://");
    let state_dir = cluster.state_dir(second);
    let roster = cluster.wait_for_roster(0, |_, roster| {
        PeerCluster::entry(roster, second).is_some_and(|entry| entry.member.is_some())
    });
    let member = PeerCluster::entry(&roster, second).and_then(|entry| entry.member);
    let worker = worker_of(cluster.process(second));
    fs::create_dir_all(state_dir.join("outcomes")).expect("writable");
    let own_files = ["notes.txt", "outcomes/notes.txt"].map(|name| state_dir.join(name));
    let outcome = state_dir.join("outcomes").join("ab".repeat(32));
    own_files.iter().chain([&outcome]).for_each(|path| fs::write(path, "mine").expect("writable"));
    output_of(&cluster, second, &["backup", "copy"]);
    assert!(["peer", "worker"].iter().all(|name| !cluster.folder().join("copy").join(name).exists()));

    output_of(&cluster, 0, &["members", "remove", cluster.address(second)]);
    cluster.process(second).wait_until_printed(DELETED);
    assert!(!outcome.exists() && own_files.iter().all(|path| path.exists()));
    // The leader recruits it again, at the same address and under a new number.
    cluster.wait_for_roster(0, |cluster, roster| {
        PeerCluster::entry(roster, second).is_some_and(|entry| {
            entry.member.is_some() && entry.member != member && entry.address == cluster.address(second)
        })
    });
    assert_eq!(worker_of(cluster.process(second)), worker);
    let gateway = Gateway::announced(&line, cluster.take_process(second));
    until(|| gateway.with_key("GET /api/v1/jobs", &[], "").status, |status| *status == 200);
}

/// Passes a worker's handshake to a member, and delays the worker's answer, so that the member measures a long round trip.
fn call_over_a_slow_link(cluster: &PeerCluster, number: usize) {
    // QUIC then drains the connection for over a minute. A handshake may take ten seconds.
    const ROUND_TRIP: Duration = Duration::from_secs(9);
    let member: SocketAddr = cluster.address(number).parse().expect("a loopback address");
    let link = UdpSocket::bind("127.0.0.1:0").expect("a free port");
    link.set_read_timeout(Some(TIMEOUT)).expect("a positive time");
    let address = link.local_addr().expect("it is bound").to_string();
    let token = output_of(cluster, 0, &["token", "--operator", "ada", "--address", &address]);
    let state_dir = cluster.folder().join("slow");
    let _worker = Process::start(command("worker").args(["--join", &token, "--state-dir"]).arg(state_dir));
    let mut datagram = vec![0; 65_536];
    let mut caller = None;
    let mut has_replied = false;
    loop {
        let (length, sender) = link.recv_from(&mut datagram).expect("the handshake goes on");
        let pass_to = |receiver: SocketAddr| link.send_to(&datagram[..length], receiver).expect("it is sent");
        if sender == member {
            pass_to(caller.expect("the worker begins"));
            has_replied = true;
        } else if has_replied && caller == Some(sender) {
            thread::sleep(ROUND_TRIP);
            pass_to(member);
            return;
        } else {
            caller = Some(sender);
            has_replied = false;
            pass_to(member);
        }
    }
}

#[test]
fn a_removed_member_becomes_a_spare_while_a_slow_connection_drains() {
    let mut cluster = PeerCluster::start(2, &PATIENT);
    cluster.process(1).wait_until_printed("this peer is a reserve");
    cluster.wait_for_roles(1, 1, 0);
    call_over_a_slow_link(&cluster, 1);
    output_of(&cluster, 0, &["members", "remove", cluster.address(1)]);
    cluster.process(1).wait_until_printed(DELETED);
}

#[test]
fn a_spare_keeps_its_port_and_its_way_back_and_no_command_makes_a_key_there() {
    let mut cluster = PeerCluster::start(1, &PATIENT);
    // Nothing answers at this address, so the peer stays a spare.
    let silent = UdpSocket::bind("127.0.0.1:0").expect("a free port");
    let advertised = silent.local_addr().expect("it is bound").to_string();
    let spare = cluster.add(&["--advertise", &advertised]);
    cluster.process(spare).wait_until_printed("this peer is a spare");
    output_of(&cluster, spare, &["status"]);
    cluster.stop(spare);
    let state_dir = cluster.state_dir(spare);
    for arguments in [
        &["serve", "--listen", "127.0.0.1:0"][..],
        &["token", "--peer", "--address", cluster.address(0)],
        &["backup", "copy"],
    ] {
        let output = cluster.run_on(spare, arguments);
        assert!(
            output.status.code() == Some(2) && printed(&output).contains(cluster.address(0)),
            "{output:?}"
        );
    }
    assert!(refused(&cluster, spare, &["--alone"], 2).contains("holds no ledger"));
    assert_eq!(coordinator_files(&state_dir), [""; 0]);

    // A crash in the middle of a join or of a deletion leaves any part of a copy.
    let state = PeerState::read(&state_dir).expect("readable").expect("a state");
    PeerState { has_partial_copy: true, ..state }.write(&state_dir).expect("writable");
    for name in [KEY_FILE, "ledger.redb", "ledger.head"] {
        fs::copy(cluster.state_dir(0).join(name), state_dir.join(name)).expect("writable");
    }
    assert!(printed(&cluster.run_on(spare, &["serve", "--listen", "127.0.0.1:0"])).contains("is a spare"));
    fs::remove_file(cluster.token_file()).expect("it exists");
    cluster.free_port(spare);
    let arguments = ["peer", "--listen", "127.0.0.1:0", "--advertise", &advertised, "--join", "@peer.token"];
    let mut returned = Process::start(&mut cluster.command_on(spare, &arguments));
    assert_same_port(&returned.wait_for("listening on"), cluster.address(spare));
    returned.wait_until_printed("this peer is a spare");
    assert_eq!(coordinator_files(&state_dir), [""; 0]);
}

#[test]
fn only_a_peer_without_a_token_on_an_empty_directory_founds_a_cluster() {
    let mut cluster = PeerCluster::start(1, &PATIENT);
    let join = format!("@{}", cluster.token_file().display());
    let workers_token = output_of(&cluster, 0, &["token", "--operator", "ada"]);
    cluster.stop(0);
    for (more, code, expected) in [
        (&["--join", &workers_token][..], 2, "this token is for a worker"),
        (&["--join", ""], 2, "not a join token"),
        (&["--join", "@missing"], 6, "cannot read the token"),
        (&["--alone"], 2, "holds no ledger"),
        (&["--without-vote"], 2, "the leader chooses which peers vote"),
        (&["--standby-of", "127.0.0.1:1"], 2, "reserves already hold the ledger"),
        (&["--voters", "4"], 2, "3 or 5"),
        (&["--replace-after", "0s"], 2, "from 1s to 7days"),
    ] {
        let output = refused(&cluster, 1, more, code);
        assert!(output.contains(expected), "{output}");
    }
    cluster.launch(1, &["--join", &join]);
    cluster.kill(1);
    assert!(refused(&cluster, 1, &[], 2).contains("never admitted"));
    cluster.free_port(1);
    let mut again =
        Process::start(&mut cluster.command_on(1, &["peer", "--listen", "127.0.0.1:0", "--join", &join]));
    assert_same_port(&again.wait_for("listening on"), cluster.address(1));
    again.kill();
    fs::remove_file(PeerState::dir(&cluster.state_dir(1)).join("state.json")).expect("it exists");
    assert!(refused(&cluster, 1, &[], 2).contains("never admitted"));
    assert_eq!(coordinator_files(&cluster.state_dir(1)), [""; 0]);

    // The cluster comes back while the peer waits for it.
    cluster.launch(1, &["--join", &join]);
    cluster.restart(0);
    cluster.process(1).wait_until_printed(JOINED);
    cluster.kill(0);
    fs::remove_file(cluster.state_dir(0).join("ledger.redb")).expect("it exists");
    assert!(refused(&cluster, 0, &[], 2).contains("has lost its ledger"));
}

#[test]
fn a_peer_passes_its_settings_to_its_worker_and_ends_with_a_worker_that_cannot_start() {
    let mut cluster = PeerCluster::new(&[]);
    let file = cluster.folder().join("config.toml");
    let text = "[coordinator]\nzone = \"attic\"\n[worker]\ndrain_for = \"7s\"\nno_peers = true\nstate_dir = \"unused\"\n";
    fs::write(&file, text).expect("writable");
    let config = ["--config", file.to_str().expect("UTF-8")];
    let shown = succeeds(&run(command("coordinator").args(["peer", "--print-config"]).args(config)));
    let has_row =
        |words: &[&str]| shown.lines().any(|line| line.split_whitespace().take(3).eq(words.iter().copied()));
    assert!(
        has_row(&["listen", "0.0.0.0:7676", "default"]) && has_row(&["drain_for", "7s", "file"]),
        "{shown}"
    );

    cluster.add(&config);
    let arguments = arguments_of(&worker_of(cluster.process(0)));
    for flag in ["--drain-for=7s", "--no-peers", "--threads=1", "--name=peer-0"] {
        assert!(arguments.iter().any(|argument| argument == flag), "{arguments:?}");
    }
    cluster.wait_for_roster(0, |_, roster| {
        roster.entries.iter().any(|entry| entry.zone.as_deref() == Some("attic"))
    });
    assert!(!cluster.folder().join("unused").exists());
    cluster.stop(0);
    assert!(refused(&cluster, 0, &["--misbehave", "gpu-lost"], 2).contains("add --gpu"));
    fs::write(&file, "[worker]\nthraeds = 1\n").expect("writable");
    assert!(refused(&cluster, 0, &config, 2).contains("did you mean `threads`"));
}

#[test]
fn a_directory_of_serve_runs_as_the_same_member_and_computes() {
    let mut group = CoordinatorGroup::start(2);
    let number_of = |members: &[Value], address: &str| {
        members.iter().find(|member| member["address"] == address).map(|member| member["number"].clone())
    };
    let address = group.address(1).to_owned();
    let number = until(|| number_of(&group.members(), &address), Option::is_some);
    group.kill(1);
    group.free_port(1);
    let mut peer = command("coordinator");
    peer.args(["peer", "--threads", "1", "--log", "info", "--listen", &address, "--state-dir"]);
    peer.arg(group.state_dir(1));
    let mut peer = Process::start_server(peer);
    peer.wait_until_printed("this peer is a voter");
    peer.wait_until_printed(JOINED);
    assert_eq!(until(|| number_of(&group.members(), &address), Option::is_some), number);
}

#[test]
fn after_the_loss_of_a_majority_the_other_peers_return_to_one_that_goes_on_alone() {
    let mut cluster = PeerCluster::new(&[]);
    for _ in 0..4 {
        cluster.add(&PATIENT);
    }
    let roster = cluster.wait_for_roles(3, 1, 0);
    let reserve = cluster.with_role(&roster, PeerRole::Reserve)[0];
    let survivor = cluster.leader();
    // The survivor stays the leader, so that its ledger continues the reserve's.
    for number in cluster.running().into_iter().filter(|number| *number != reserve) {
        cluster.process(number).suspend();
    }
    for number in cluster.running().into_iter().filter(|number| *number != reserve) {
        cluster.kill(number);
    }
    cluster.launch(survivor, &["--alone"]);
    cluster.process(reserve).wait_for(DELETED);
    cluster.wait_for_roster(survivor, |cluster, roster| {
        let members = roster.entries.iter().filter(|entry| entry.member.is_some());
        members.count() == 2 && cluster.with_role(roster, PeerRole::Spare).is_empty()
    });
}

#[test]
fn a_member_keeps_its_ledger_if_the_leader_was_started_from_an_older_backup() {
    let mut cluster = PeerCluster::new(&[]);
    cluster.add(&PATIENT);
    output_of(&cluster, 0, &["backup", "copy"]);
    let second = cluster.add(&[]);
    cluster.process(second).wait_until_printed(JOINED);
    cluster.wait_for_roles(1, 1, 0);
    until(|| coordinator_files(&cluster.state_dir(second)), |files| *files == COORDINATOR_FILES);
    let entries = |state_dir: PathBuf| {
        let head = run(command("coordinator").args(["ledger", "head", "--state-dir"]).arg(state_dir));
        serde_json::from_slice::<Value>(&head.stdout).unwrap_or_default()["head"]["tree"]["size"].as_u64()
    };
    let backed_up = entries(cluster.folder().join("copy")).expect("the backup has a head");
    until(|| entries(cluster.state_dir(second)), |size| *size > Some(backed_up));
    cluster.kill(0);
    fs::remove_dir_all(cluster.state_dir(0)).expect("it exists");
    fs::rename(cluster.folder().join("copy"), cluster.state_dir(0)).expect("writable");
    cluster.restart(0);
    cluster
        .process(second)
        .wait_until_printed("keeps its ledger, which may have entries that the leader lacks");
    assert_eq!(coordinator_files(&cluster.state_dir(second)), COORDINATOR_FILES);
}

/// Starts two peers, and waits until the second is a member.
fn voter_and_reserve() -> PeerCluster {
    let mut cluster = PeerCluster::new(&[]);
    cluster.add(&PATIENT);
    cluster.add(&[]);
    cluster.wait_for_roles(1, 1, 0);
    cluster
}

#[test]
fn a_member_gives_the_leader_the_files_that_it_lacks_before_it_deletes_them() {
    const FOLDERS: [&str; 2] = ["outcomes", "ledger.files"];
    let mut cluster = voter_and_reserve();
    fs::write(cluster.folder().join("long.toml"), LONG_JOB).expect("writable");
    write_checks(cluster.folder(), "checks", 3);
    output_of(&cluster, 0, &["submit", "long.toml"]);
    output_of(&cluster, 0, &["submit", "checks.toml"]);
    let stored = |state_dir: PathBuf| FOLDERS.map(|folder| files(&state_dir, folder).len());
    until(|| stored(cluster.state_dir(1)), |counts| *counts == [1, 1]);
    cluster.kill(1);
    cluster.kill(0);
    for folder in FOLDERS {
        fs::remove_dir_all(cluster.state_dir(0).join(folder)).expect("it exists");
    }
    cluster.launch(0, &["--alone"]);
    cluster.restart(1);
    cluster.process(1).wait_until_printed(DELETED);
    assert_eq!(stored(cluster.state_dir(0)), [1, 1]);
    output_of(&cluster, 0, &["result", "long", "--out", "again"]);
}

#[test]
fn a_removed_member_does_not_readmit_itself_by_announcing_a_new_address() {
    let mut cluster = voter_and_reserve();
    let address = cluster.address(1).to_owned();
    cluster.kill(1);
    output_of(&cluster, 0, &["members", "remove", &address]);
    cluster.launch(1, &["--advertise", &address.replace("127.0.0.1", "localhost")]);
    cluster.process(1).wait_until_printed(DELETED);
}

#[test]
fn a_member_keeps_its_ledger_while_the_leader_lacks_an_archive() {
    let mut cluster = voter_and_reserve();
    write_checks(cluster.folder(), "checks", 400);
    output_of(&cluster, 0, &["submit", "checks.toml"]);
    // Entries of the current second stay.
    let archive = || output_of(&cluster, 0, &["ledger", "archive", "old", "--before", "0s"]);
    until(archive, |text| text.starts_with("archived "));
    cluster.wait_for_equal_ledgers();
    cluster.kill(1);
    cluster.kill(0);
    fs::remove_dir_all(cluster.folder().join("old")).expect("it exists");
    cluster.launch(0, &["--alone"]);
    cluster.restart(1);
    cluster.process(0).wait_until_printed("keeps its ledger while an archive is missing here");
    assert_eq!(coordinator_files(&cluster.state_dir(1)), COORDINATOR_FILES);
}

#[test]
fn a_lost_voter_that_returns_forms_no_second_cluster() {
    let mut cluster = voter_and_reserve();
    output_of(&cluster, 0, &["propose", "kept", "told"]);
    cluster.process(0).wait_until_printed(JOINED);
    cluster.process(1).wait_until_printed(JOINED);
    cluster.wait_for_equal_ledgers();
    cluster.kill(0);
    cluster.kill(1);
    cluster.launch(1, &["--alone"]);
    output_of(&cluster, 1, &["propose", "later", "told"]);
    cluster.restart(0);
    cluster.process(0).wait_until_printed(DELETED);
    assert_eq!(output_of(&cluster, 0, &["get", "later"]), "told");
}

#[test]
fn a_lost_voter_with_further_entries_keeps_them_and_only_computes() {
    let mut cluster = voter_and_reserve();
    cluster.kill(1);
    output_of(&cluster, 0, &["propose", "last", "told"]);
    cluster.kill(0);
    cluster.launch(1, &["--alone"]);
    output_of(&cluster, 1, &["propose", "later", "told"]);
    cluster.restart(0);
    cluster.process(0).wait_until_printed("entries kept at");
    cluster.process(0).wait_until_printed(JOINED);
    // A job needs both workers.
    write_checks(cluster.folder(), "checks", 3);
    output_of(&cluster, 1, &["submit", "checks.toml"]);
    assert_eq!(output_of(&cluster, 0, &["get", "later"]), "told");
    assert_eq!(coordinator_files(&cluster.state_dir(0)), COORDINATOR_FILES);
    cluster.process(1).wait_until_printed("entries kept at");
    output_of(&cluster, 0, &["recover", "--acknowledge"]);
    cluster.process(0).wait_until_printed("the ledger with the kept entries is now in");
    cluster.process(0).wait_until_printed(DELETED);
}

#[test]
#[cfg(target_os = "linux")]
fn a_founder_on_a_wildcard_names_an_address_that_other_machines_can_use() {
    let Some(network) = quorate_tests::network::NamespaceNetwork::of(&["big", "ada"]) else { return };
    let mut founder = Process::start(&mut network.shell("big", "coordinator peer --threads 1"));
    founder.wait_for("will call it at 10.77.0.1:7676");
    let line = founder.wait_for("coordinator token");
    let token = &line[line.find("coordinator token").expect("it is in the line")..];
    succeeds(&run(&mut network.shell("big", token)));
    fs::copy(network.home("big").join("token"), network.home("ada").join("token")).expect("writable");
    let line = founder.wait_for("coordinator peer");
    let join = &line[line.find("coordinator peer").expect("it is in the line")..];
    let mut second = Process::start(&mut network.shell("ada", &format!("{join} --threads 1 --name ada")));
    second.wait_for_any(&["this peer is a reserve", "this peer is a voter"]);
    let members = || printed(&run(&mut network.shell("ada", "coordinator members --json")));
    until(members, |members| members.contains("10.77.0.1:7676") && members.contains("10.77.0.2:7676"));
}

#[test]
#[ignore = "long: 1 to 2 minutes"]
fn a_member_returns_as_a_spare_after_its_token_has_expired_and_its_whole_group_has_changed() {
    let mut cluster = PeerCluster::start(5, &[]);
    cluster.wait_for_roles(3, 2, 0);
    let old_spare = cluster.add(&[]);
    let roster = cluster.wait_for_roles(3, 2, 1);
    let away = cluster.with_role(&roster, PeerRole::Voter)[0];
    cluster.wait_for_roster(away, |_, known| PeerCluster::entry(known, old_spare).is_some());
    let expired = output_of(&cluster, away, &["token", "--peer", "--expires", "0s"]);
    cluster.kill(away);
    cluster.wait_for_roles(3, 2, 0);
    for old in (0..old_spare).filter(|number| *number != away) {
        let leader = cluster.leader();
        let token = output_of(&cluster, leader, &["token", "--peer"]);
        fs::write(cluster.token_file(), token).expect("writable");
        cluster.add(&[]);
        cluster.wait_for_roles(3, 2, 1);
        cluster.stop(old);
        cluster.wait_for_roles(3, 2, 0);
    }
    cluster.launch(away, &["--join", &expired]);
    cluster.process(away).wait_until_printed(DELETED);
    cluster.process(away).wait_until_printed(JOINED);
    cluster.wait_for_roles(3, 2, 1);
    assert_eq!(coordinator_files(&cluster.state_dir(away)), [""; 0]);
}
