//! Tests shards over HTTP and with `coordinator shards`: who may write, shard and free, and the limits.

use quorate_tests::{
    cluster::Cluster,
    group::CoordinatorGroup,
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::{Value, json};
use wire::{
    digest::Digest,
    limits::{BATCH_WRITES_MAX, SHARDS_MAX},
    merkle::TreeRoot,
    message::{EntrySelection, Request},
};

use crate::{
    gateway::{Gateway, GatewayResponse},
    units::request_as_operator,
    values::{gateway_of, python},
};

/// The first of two participants keeps this key, and the second gets the other.
const LOW_KEY: &str = "world/b";
const HIGH_KEY: &str = "world/a";
/// A participant with this time to live needs no heartbeats in a test.
const HOUR_MS: u64 = 3_600_000;

/// A participant that makes each request itself.
pub(crate) struct HttpParticipant<'g> {
    gateway: &'g Gateway,
    header: String,
}

impl<'g> HttpParticipant<'g> {
    pub(crate) fn new(gateway: &'g Gateway, secret: usize) -> Self {
        Self { gateway, header: format!("Quorate-Participant: {secret:064x}") }
    }

    pub(crate) fn send(&self, method: &str, path: &str, body: &str) -> GatewayResponse {
        self.gateway.with_key(&format!("{method} /api/v1/participant{path}"), &[&self.header], body)
    }

    pub(crate) fn join(&self, application: &Value) -> GatewayResponse {
        self.send("PUT", "", &application.to_string())
    }

    /// Returns the participant's number, which stands for its first epoch.
    pub(crate) fn join_world(&self, name: &str) -> u64 {
        let place = self.join(&json!({ "prefix": "world/", "name": name, "ttl_ms": HOUR_MS }));
        place.json()["number"].as_u64().unwrap_or_else(|| panic!("{place:?}"))
    }

    /// Each write is a key, a value and an epoch.
    pub(crate) fn write(&self, sequence: u64, writes: &[(&str, Option<&str>, u64)]) -> GatewayResponse {
        let write = |(key, value, epoch): &(&str, Option<&str>, u64)| json!({ "key": key, "value": value, "epoch": epoch });
        let writes: Vec<Value> = writes.iter().map(write).collect();
        self.send("POST", "/writes", &json!({ "sequence": sequence, "writes": writes }).to_string())
    }
}

fn shards(cluster: &Cluster) -> Vec<Value> {
    serde_json::from_str(&succeeds(&cluster.run_client(&["shards", "world/", "--json"]))).expect("a list")
}

pub(crate) fn verify_ledger(cluster: &Cluster) {
    succeeds(&run(command("coordinator").args(["ledger", "verify", "--state-dir"]).arg(cluster.state_dir())));
}

#[track_caller]
pub(crate) fn assert_refused(response: &GatewayResponse, code: &str, text: &str) {
    assert!(
        response.status >= 400 && response.json()["code"] == code && response.body.contains(text),
        "{response:?}"
    );
}

#[track_caller]
fn assert_exits(output: &std::process::Output, code: i32, text: &str) {
    assert!(output.status.code() == Some(code) && printed(output).contains(text), "{output:?}");
}

#[test]
fn only_the_owner_writes_and_a_repeated_batch_is_applied_once_even_after_a_crash() {
    let mut cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let [ada, bea] = [1, 2].map(|secret| HttpParticipant::new(&gateway, secret));
    let first = ada.join_world("ada");
    let second = bea.join_world("bea");
    assert_eq!(ada.join_world("ada"), first, "a repeated request changes nothing");
    let batch = [
        (LOW_KEY, Some("grass"), first),
        (HIGH_KEY, Some("grass"), first),
        (HIGH_KEY, Some("grass"), second),
        ("elsewhere", Some("grass"), first),
        ("world/b/absent", None, first),
        ("world/b/soil", Some("clay"), first),
    ];
    let receipt = ada.write(1, &batch).json();
    let refused = |index: u32, code: &str| json!({ "index": index, "code": code });
    let expected =
        [refused(1, "not_owner"), refused(2, "not_owner"), refused(3, "not_owner"), refused(4, "no_value")];
    assert_eq!(receipt["refused"], json!(expected));

    cluster.crash_coordinator();
    assert_eq!(until(|| ada.write(1, &batch), |response| response.status != 503).json(), receipt);
    assert_refused(&ada.write(1, &batch[..1]), "invalid", "batch 1 cannot follow batch 1");
    let value: Value =
        serde_json::from_str(&succeeds(&cluster.run_client(&["get", LOW_KEY, "--json"]))).expect("JSON");
    let listed = shards(&cluster);
    assert_eq!([&value["version"], &value["by"]], [&json!(1), &listed[0]["owner_key"]]);
    let columns = |shard: &Value| json!([shard["owner"], shard["backup"], shard["keys"]]);
    assert_eq!(
        listed.iter().map(columns).collect::<Vec<_>>(),
        [json!(["ada", "bea", 2]), json!(["bea", "ada", 0])]
    );
    assert!(Some(second) < listed[0]["epoch"].as_u64(), "epochs have a floor");
    assert!(listed[0]["epoch"].as_u64() < listed[1]["epoch"].as_u64());

    // Not even the cluster's owner may write there.
    assert_exits(&cluster.run_client(&["propose", LOW_KEY, "sand"]), 5, "only the owner of its shard");
    assert_exits(&cluster.run_client(&["delete", LOW_KEY]), 5, "only the owner of its shard");
    for condition in [&[][..], &["If-Match: \"1\""]] {
        // The gateway may still hold a connection to the crashed coordinator, and it repeats no proposal.
        let propose = || gateway.with_key("PUT /api/v1/values/world/b", condition, "sand");
        assert_refused(&until(propose, |response| response.status != 503), "not_owner", "sharded");
    }
    succeeds(&cluster.run_client(&["propose", "worldly", "as ever"]));

    assert_eq!(bea.send("DELETE", "", "").status, 204);
    assert_refused(&bea.write(1, &batch[2..3]), "participant_ended", "has ended");
    let third = shards(&cluster)[0]["epoch"].as_u64().expect("an epoch");
    let receipt = ada
        .write(2, &[(HIGH_KEY, Some("old"), first), (LOW_KEY, None, first), (HIGH_KEY, Some("new"), third)]);
    assert_eq!(receipt.json()["refused"], json!([refused(0, "not_owner")]));
    let (whole, _) = gateway.first_event("/api/v1/shards/updates?prefix=world/");
    assert_eq!(whole.json()["values"], json!({ HIGH_KEY: "new", "world/b/soil": "clay" }));
    assert_eq!(whole.json()["ledger_size"], receipt.json()["ledger_size"]);
    assert!(shards(&cluster)[0]["writes_per_second"].as_f64() > Some(0.0));
    let metrics = gateway.with_key("GET /metrics", &[], "").body;
    assert!(
        metrics.contains("quorate_shard_keys{prefix=\"world/\",shard=\"00000000\",owner=\"ada\"} 2\n"),
        "{metrics}"
    );
    verify_ledger(&cluster);
}

#[test]
fn only_the_clusters_owner_shards_the_keys_of_others_or_frees_a_prefix_in_use() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let token = cluster.token("cai", &["--client"]);
    let as_client = |arguments: &[&str]| {
        let mut client = command("coordinator");
        run(client
            .args(arguments)
            .args(["--coordinator", &token])
            .env("XDG_STATE_HOME", cluster.folder().join("cai")))
    };
    succeeds(&as_client(&["propose", LOW_KEY, "sand"]));
    succeeds(&cluster.run_client(&["propose", "team/budget", "12"]));
    let ada = HttpParticipant::new(&gateway, 1);
    // The gateway has the owner's key, but its users are clients.
    assert_refused(
        &ada.join(&json!({ "prefix": "world/", "name": "ada" })),
        "forbidden",
        "shards world/ --create",
    );
    assert_exits(&as_client(&["shards", "team/", "--create"]), 5, "such as `team/budget`");
    assert_exits(&cluster.run_client(&["shards", "world/"]), 5, "is not sharded");
    assert_exits(&cluster.run_client(&["shards", "world"]), 2, "ends with `/`");

    succeeds(&as_client(&["shards", "world/", "--create"]));
    succeeds(&cluster.run_client(&["shards", "team/", "--create"]));
    assert_eq!(json!([shards(&cluster)[0]["owner"], shards(&cluster)[0]["keys"]]), json!([null, 1]));
    assert_exits(&as_client(&["shards", "team/", "--free"]), 5, "only the cluster's owner");
    let epoch = ada.join_world("ada");
    assert_exits(&as_client(&["shards", "world/", "--free"]), 5, "only the cluster's owner");

    succeeds(&cluster.run_client(&["shards", "world/", "--free"]));
    assert_refused(
        &ada.write(1, &[(LOW_KEY, Some("grass"), epoch)]),
        "participant_ended",
        "its prefix was freed",
    );
    assert_eq!(
        succeeds(&as_client(&["propose", LOW_KEY, "rock", "--if-version", "1"])),
        "world/b has version 2"
    );
    succeeds(&as_client(&["shards", "own/", "--create"]));
    succeeds(&as_client(&["shards", "own/", "--free"]));
    verify_ledger(&cluster);
}

#[test]
fn a_malformed_request_is_refused_with_its_cause() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let ada = HttpParticipant::new(&gateway, 1);
    let epoch = ada.join_world("ada");
    let bea = HttpParticipant::new(&gateway, 2);
    for (application, text) in [
        (json!({ "prefix": "world", "name": "bea" }), "ends with `/`"),
        (json!({ "prefix": "cluster/", "name": "bea" }), "are settings"),
        (json!({ "prefix": "world/north/", "name": "bea" }), "overlaps `world/`"),
        (json!({ "prefix": "world/", "name": "\u{1b}[2J" }), "no control character"),
        (json!({ "prefix": "world/", "name": "bea", "ttl_ms": 999 }), "from 1 to 3600 seconds"),
        (json!({ "lock": "front door", "name": "bea" }), "no space"),
        (json!({ "lock": "door", "prefix": "world/", "name": "bea" }), "either"),
        (json!({ "lock": "door" }), "missing field `name`"),
    ] {
        assert_refused(&bea.join(&application), "invalid", text);
    }
    assert_refused(&ada.join(&json!({ "lock": "door", "name": "ada" })), "invalid", "has joined before");
    assert_refused(&bea.send("POST", "/heartbeat", ""), "participant_ended", "has ended");
    assert_refused(&ada.send("GET", "/lock", ""), "invalid", "has joined a prefix");
    assert_refused(
        &gateway.with_key("DELETE /api/v1/participant", &[], ""),
        "invalid",
        "Quorate-Participant",
    );

    let good = (LOW_KEY, Some("grass"), epoch);
    assert_refused(&ada.write(1, &[good, ("world/a b", Some("x"), epoch)]), "invalid", "write 1: a key has");
    assert_refused(&ada.write(1, &vec![good; BATCH_WRITES_MAX + 1]), "over_limit", "at most 1024 writes");
    let no_value = json!({ "sequence": 1, "writes": [{ "key": LOW_KEY, "epoch": epoch }] });
    assert_refused(&ada.send("POST", "/writes", &no_value.to_string()), "invalid", "missing field `value`");
    assert_eq!(shards(&cluster)[0]["keys"], 0);
    let all_refused = ada.write(1, &vec![(LOW_KEY, Some("grass"), 0); BATCH_WRITES_MAX]).json();
    assert_eq!(all_refused["refused"].as_array().map(Vec::len), Some(BATCH_WRITES_MAX));
}

#[test]
fn a_gateway_follows_many_prefixes_and_refuses_a_participant_beyond_its_limit() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let follow = |number: usize| {
        gateway.first_event(&format!("/api/v1/shards/updates?prefix=world-{}/", number % 100))
    };
    for number in 0..100 {
        let application = json!({ "prefix": format!("world-{number}/"), "name": "ada", "ttl_ms": HOUR_MS });
        assert_eq!(HttpParticipant::new(&gateway, number).join(&application).status, 200);
    }
    let mut streams: Vec<_> = (0..256).map(follow).collect();
    assert!(streams.iter().all(|(response, _)| response.json()["kind"] == "whole"));
    assert_refused(&follow(0).0, "over_limit", "start another gateway");
    assert_eq!(HttpParticipant::new(&gateway, 0).send("DELETE", "", "").status, 204);
    streams.pop();
    until(|| follow(0).0.status, |status| *status == 200);
}

#[test]
#[ignore = "long: half a minute"]
fn a_prefix_refuses_a_participant_beyond_its_limit() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    for number in 0..SHARDS_MAX {
        HttpParticipant::new(&gateway, number).join_world("ada");
    }
    let application = json!({ "prefix": "world/", "name": "bea" });
    assert_refused(
        &HttpParticipant::new(&gateway, SHARDS_MAX).join(&application),
        "over_limit",
        "1024 shards",
    );
    assert_eq!(shards(&cluster).len(), SHARDS_MAX);
}

#[test]
fn an_earlier_standby_prevents_the_first_participant_and_an_earlier_client_is_sent_no_entry_about_one() {
    let mut cluster = Cluster::start();
    let copy = TreeRoot { size: 0, root: Digest([0; 32]) };
    request_as_operator(
        &cluster,
        Request::FollowLedger {
            copy,
            awaited_bytes: 0,
            reads_units: true,
            reads_participants: false,
            entry_level: 0,
        },
    );
    assert_exits(&cluster.run_client(&["shards", "world/", "--create"]), 5, "too old");
    cluster.crash_coordinator();
    succeeds(&cluster.run_client(&["shards", "world/", "--create"]));
    for reads_participants in [false, true] {
        let selection = EntrySelection {
            job: None,
            from: 0,
            last: None,
            reads_units: true,
            reads_participants,
            entry_level: 0,
        };
        let page = request_as_operator(&cluster, Request::List(selection)).expect("a list");
        assert_eq!(String::from_utf8_lossy(&page).contains("Sharded"), reads_participants);
    }
}

#[test]
fn the_example_world_goes_on_after_a_killed_owner_and_a_killed_leader() {
    let mut group = CoordinatorGroup::start(3);
    let gateway = gateway_of(&group);
    let folder = group.folder().to_owned();
    let simulate = |name: &str| {
        let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/shared-state/world.py");
        let mut process =
            Process::start(python(&folder).args([example, &gateway.url(), name, "--generations", "48"]));
        process.wait_for("gains");
        process
    };
    // The first owner holds the world up until it is killed.
    let mut ada = simulate("ada");
    ada.suspend();
    let others = ["bea", "cai"].map(simulate);
    ada.kill();
    group.kill(group.leader());
    // After 48 generations, the glider has moved twelve cells down and to the right, round the twelve rows.
    let world =
        [".............#..........", "..............#.........", "............###........."].join("\n");
    for process in others {
        let (code, output) = process.wait();
        assert!(code == Some(0) && output.contains(&format!("generation 48\n{world}\n")), "{output}");
    }
}
