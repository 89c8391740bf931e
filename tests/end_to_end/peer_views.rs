//! Tests what `members`, `top`, the API and the metrics say of peers, and the commands that take a peer's name.

use std::process::{Command, Output};

use quorate_tests::{
    cluster::Cluster,
    peers::PeerCluster,
    process::{Process, command, executable, printed, run, succeeds, until},
};
use serde_json::Value;
use wire::peer::PeerRole;

use crate::{gateway::Gateway, openapi::assert_described};

/// A zone is a user's text. This one has what ends a label of a metric.
const ODD_ZONE: &str = "a\"b\\";

/// A Python script that runs a command in a pseudo-terminal of 200 columns until it shows peers, and prints its output.
const UNTIL_PEERS_ARE_SHOWN: &str = r"
import os, pty, signal, subprocess, sys, termios
signal.alarm(120)
keyboard, terminal = pty.openpty()
termios.tcsetwinsize(terminal, (40, 200))
child = subprocess.Popen(sys.argv[1:], stdin=terminal, stdout=subprocess.PIPE)
shown = b''
while b'peers: ' not in shown:
    shown += child.stdout.read1() or sys.exit('it ended too early')
os.write(keyboard, b'q')
sys.stdout.buffer.write(shown + child.stdout.read())
";

fn listed(output: &Output) -> Vec<Value> {
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

fn is_measured(peer: &Value) -> bool {
    let has_traffic = ["sent_bytes", "received_bytes"].iter().all(|field| peer[field].as_u64() > Some(0));
    peer["reached"] == true && (peer["round_trip_us"].is_u64() || peer["leads"] == true) && has_traffic
}

/// Starts three peers, and waits until all vote. With the default `--replace-after`, a stalled machine changes no role.
fn three_voters() -> PeerCluster {
    let mut cluster = PeerCluster::start(2, &["--replace-after", "15s"]);
    cluster.add(&["--zone", ODD_ZONE]);
    cluster.wait_for_roles(3, 0, 0);
    cluster
}

/// Repeats a command of peer 0 until it succeeds, because a loaded machine may cause an election at any time.
fn output_of(cluster: &PeerCluster, arguments: &[&str]) -> String {
    succeeds(&until(|| cluster.run_on(0, arguments), |output| output.status.success()))
}

#[test]
fn every_view_shows_each_peer_and_the_members_are_listed_as_without_peers() {
    let mut cluster = three_voters();
    let peers = until(
        || listed(&cluster.run_on(0, &["members", "--peers", "--json"])),
        |peers| peers.len() == 3 && peers.iter().all(is_measured),
    );
    let last = peers.iter().find(|peer| peer["name"] == "peer-2").expect("it is listed");
    assert!(
        last["role"] == "voter" && last["zone"] == ODD_ZONE && last["address"] == cluster.address(2),
        "{last}"
    );
    let reason = last["role_reason"].as_str().expect("it got its vote for a reason");
    let is_its_row = |line: &str| {
        ["peer-2 ", ODD_ZONE, " voter ", " ago: ", reason].iter().all(|text| line.contains(text))
    };

    let text =
        until(|| printed(&cluster.run_on(0, &["members"])), |text| text.matches(" follows ").count() == 2);
    assert!(text.contains("peers: 3 voters, 0 reserves, 0 spares") && text.lines().any(is_its_row), "{text}");
    assert_eq!(text.matches(" leads ").count(), 1, "{text}");
    let members: Vec<Value> =
        serde_json::from_str(&output_of(&cluster, &["members", "--json"])).expect("a list");
    let member = members.iter().find(|member| member["number"] == last["member"]).expect("it is a member");
    assert_eq!(member["address"], last["address"]);

    let mut python = Command::new("python3");
    python.args(["-c", UNTIL_PEERS_ARE_SHOWN]).arg(executable("quorate-gateway"));
    python.args(["top", "--coordinator", cluster.address(0), "--state-dir"]).arg(cluster.state_dir(0));
    let screen = succeeds(&run(python.env("XDG_STATE_HOME", cluster.folder().join("top"))));
    assert!(screen.split("\x1b[0m").any(is_its_row), "{screen}");

    let mut gateway = command("quorate-gateway");
    gateway
        .args(["--listen", "127.0.0.1:0", "--coordinator", cluster.address(0), "--state-dir"])
        .arg(cluster.state_dir(0));
    let gateway =
        Gateway::of(Process::start(gateway.env("XDG_STATE_HOME", cluster.folder().join("gateway"))));
    let get = |path: &str| gateway.with_key(&format!("GET {path}"), &[], "");
    let answer =
        until(|| get("/api/v1/peers"), |answer| answer.status == 200 && answer.body.contains("peer-2"));
    let document = get("/api/v1/openapi.json").json();
    assert_described(&document, &document["paths"]["/api/v1/peers"]["get"], &answer);
    let labels = format!("{{peer=\"{}\",name=\"peer-2\"", &last["key"].as_str().expect("a key")[..8]);
    let samples = [
        "quorate_peers{role=\"voter\"} 3\n".to_owned(),
        format!(
            r#"quorate_peer_role{labels},role="voter",zone="a\"b\\",address="{}"}} 1"#,
            cluster.address(2)
        ),
        format!("quorate_peer_reached{labels}}} 1"),
        // The leader has no round trip, and any peer may lead.
        "quorate_peer_round_trip_microseconds{peer=".to_owned(),
        format!("quorate_peer_sent_bytes_total{labels}}} "),
        format!("quorate_peer_received_bytes_total{labels}}} "),
        format!("quorate_peer_role_change_timestamp_seconds{labels},reason=\"{reason}\"}} "),
    ];
    until(|| get("/metrics").body, |metrics| samples.iter().all(|sample| metrics.contains(sample)));

    cluster.kill(2);
    until(|| get("/metrics").body, |metrics| metrics.contains(&format!("quorate_peer_reached{labels}}} 0")));
    let text =
        until(|| printed(&cluster.run_on(0, &["members", "--peers"])), |text| text.contains("; 1 missing"));
    assert!(text.lines().any(|line| line.starts_with("peer-2 ") && line.contains(" missing ")), "{text}");
}

#[test]
#[ignore = "long: half a minute"]
fn a_peers_name_stands_for_its_address_and_a_removed_peer_returns_until_it_is_revoked() {
    let mut cluster = PeerCluster::start(3, &[]);
    let roster = cluster.wait_for_roles(3, 0, 0);
    let before = PeerCluster::entry(&roster, 2).expect("it is listed").clone();
    let unknown =
        until(|| cluster.run_on(0, &["members", "lead", "peer-9"]), |output| output.status.code() == Some(2));
    assert!(printed(&unknown).contains("no peer is named `peer-9`"), "{unknown:?}");
    let led = output_of(&cluster, &["members", "lead", "peer-1"]);
    assert_eq!(led, format!("the peer peer-1 at {} leads", cluster.address(1)));
    let promoted = output_of(&cluster, &["members", "promote", "peer-1"]);
    assert!(promoted.starts_with(&format!("the peer peer-1 at {} votes", cluster.address(1))), "{promoted}");

    let removed = output_of(&cluster, &["members", "remove", "peer-2"]);
    let key = before.key.expect("it is a peer");
    assert!(
        removed.contains("goes on as a spare") && removed.contains(&format!("`coordinator revoke {key}`")),
        "{removed}"
    );
    cluster.wait_for_roster(0, |_, roster| {
        PeerCluster::entry(roster, 2)
            .is_some_and(|now| now.role == PeerRole::Voter && now.member != before.member)
    });
    cluster.wait_for_roles(3, 0, 0);

    assert_eq!(output_of(&cluster, &["revoke", "peer-2"]), format!("the key {key} is revoked"));
    cluster.wait_for_roster(1, |_, roster| PeerCluster::entry(roster, 2).is_none());
}

#[test]
fn a_cluster_without_peers_shows_none_and_says_how_to_add_one() {
    let cluster = Cluster::start();
    let hint = succeeds(&run(&mut cluster.client(&["members"])));
    assert!(
        hint.starts_with("this coordinator is alone")
            && hint.contains("`coordinator token --peer`")
            && hint.lines().skip(1).all(|line| line.starts_with("to add a ")),
        "{hint}"
    );
    assert_eq!(succeeds(&run(&mut cluster.client(&["members", "--peers", "--json"]))), "[]");
    let refused = run(&mut cluster.client(&["members", "remove", "big"]));
    assert!(
        refused.status.code() == Some(2) && printed(&refused).contains("`big` has no port"),
        "{refused:?}"
    );
    let gateway = Gateway::start(&cluster);
    assert_eq!(gateway.with_key("GET /api/v1/peers", &[], "").body, "[]");
    assert!(!gateway.with_key("GET /metrics", &[], "").body.contains("quorate_peer"));
}
