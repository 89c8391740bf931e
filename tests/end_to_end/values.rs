//! Tests agreed values over HTTP, and the replicated state machine of the Python client.

use std::{path::Path, process::Command};

use quorate_tests::{
    cluster::Cluster,
    group::CoordinatorGroup,
    process::{Process, command, run, succeeds, until},
};
use wire::limits::DELETIONS_HELD_MAX;

use crate::gateway::Gateway;

pub(crate) fn python(folder: &Path) -> Command {
    let mut python = Command::new("python3");
    python.env("PYTHONPATH", concat!(env!("CARGO_MANIFEST_DIR"), "/../clients/python/src"));
    python.env("PYTHONDONTWRITEBYTECODE", "1").current_dir(folder);
    python
}

#[test]
fn a_value_is_written_on_a_condition_and_read_with_its_proof() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let put = |key: &str, headers: &[&str], value: &str| {
        gateway.with_key(&format!("PUT /api/v1/values/{key}"), headers, value)
    };
    for (request, status, code) in [
        ("GET /api/v1/values/team/budget", 404, "no_value"),
        ("GET /api/v1/jobs/none", 404, "unknown_job"),
        ("GET /api/v1/none", 404, "unknown_route"),
    ] {
        let refusal = gateway.with_key(request, &[], "");
        assert_eq!(refusal.status, status, "{request}");
        assert_eq!(refusal.json()["code"], code, "{request}");
    }
    for (headers, value, status) in [
        (&["If-Match: \"1\""][..], "11", 412),
        (&["If-None-Match: *"], "12", 200),
        (&["If-None-Match: *"], "13", 412),
        (&["If-Match: newest"], "13", 400),
        (&["If-Match: \"1\""], "14 \u{20ac}", 200),
        (&["If-Match: \"1\""], "15", 412),
        (&[], &"x".repeat(20_000), 400),
    ] {
        let answer = put("team/budget", headers, value);
        assert_eq!(answer.status, status, "{headers:?}: {}", answer.body);
    }
    let got = gateway.with_key("GET /api/v1/values/team/budget", &[], "");
    assert!(got.headers.contains("etag: \"2\"") && got.json()["value"] == "14 \u{20ac}", "{}", got.body);
    let printed = succeeds(&cluster.run_client(&["get", "team/budget", "--json"]));
    assert_eq!(
        got.json()["proof"]["entry"],
        serde_json::from_str::<serde_json::Value>(&printed).expect("JSON")["proof"]["entry"]
    );
    for (header, status) in
        [("If-None-Match: \"2\"", 304), ("If-None-Match: \"1\", W/\"2\"", 304), ("If-None-Match: \"1\"", 200)]
    {
        assert_eq!(
            gateway.with_key("GET /api/v1/values/team/budget", &[header], "").status,
            status,
            "{header}"
        );
    }
    assert_eq!(put("other", &["If-Match: *"], "").status, 412);
    assert_eq!(put("other", &[], "").status, 200);
    for (header, status) in [
        ("If-Match: \"7\", \"1\"", 200),
        ("If-Match: \"7\", \"1\"", 412),
        ("If-Match: W/\"2\"", 412),
        ("If-Match: *", 200),
        ("If-None-Match: \"3\"", 412),
        ("If-None-Match: \"2\"", 200),
    ] {
        assert_eq!(put("other", &[header], "").status, status, "{header}");
    }
    let listed = gateway.with_key("GET /api/v1/values?prefix=team/", &[], "").json();
    assert_eq!((listed.as_array().map(Vec::len), &listed[0]["version"]), (Some(1), &2.into()));
    for (key, headers, status) in [
        ("other", &["If-Match: \"3\""][..], 412),
        ("other", &["If-None-Match: *"], 412),
        ("other", &["If-Match: \"7\", \"4\""], 200),
        ("other", &["If-Match: \"4\""], 404),
        ("other", &["If-Match: *"], 404),
        ("other", &[], 404),
        ("cluster/keep", &[], 403),
    ] {
        let answer = gateway.with_key(&format!("DELETE /api/v1/values/{key}"), headers, "");
        assert_eq!(answer.status, status, "{headers:?}: {}", answer.body);
    }
    assert_eq!(put("other", &["If-None-Match: *"], "").json()["version"], 5);
    assert_eq!(put("cluster/keep", &[], "1GB").status, 403, "the gateway's users are not the operator");
}

#[test]
fn the_history_includes_archived_values_and_a_current_value_needs_no_archive() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let script = |body: &str| {
        let script = format!("import sys, quorate\ncluster = quorate.Cluster(sys.argv[1])\n{body}");
        succeeds(&run(python(cluster.folder()).args(["-c", &script, &gateway.url()])))
    };
    script("for n in range(300): cluster.propose('a/n' if n % 3 else 'b' if n > 150 else 'old', str(n))");
    let mut archive = command("coordinator");
    archive.args(["ledger", "archive", "old", "--before", "0s", "--state-dir"]).arg(cluster.state_dir());
    // Entries of the current second stay.
    until(|| succeeds(&run(archive.current_dir(cluster.folder()))), |text| text.starts_with("archived "));
    // More streams are opened and left than a connection has at a time.
    let printed = script(
        "seen, snapshot = [], None
for version in range(4, 201, 4):
    snapshot = cluster.replicate('a/', lambda change: seen.append(int(change.value)), snapshot, lambda change: change.version == version)
    cluster.propose('wake', '')
print(seen == [n for n in range(300) if n % 3], next(cluster.watch('a/')).value)",
    );
    assert_eq!(printed, "True 299");

    std::fs::rename(cluster.folder().join("old"), cluster.folder().join("away")).expect("a folder");
    assert_eq!(script("print(cluster.get('old').value)"), "150");
    let warnings = || gateway.with_key("GET /api/v1/warnings", &[], "").body;
    until(warnings, |warnings| warnings.contains("archive missing"));
    assert!(
        String::from_utf8_lossy(&cluster.run_client(&["status"]).stderr).contains("warning: archive missing")
    );
    std::fs::rename(cluster.folder().join("away"), cluster.folder().join("old")).expect("a folder");
    until(warnings, |warnings| !warnings.contains("archive missing"));
}

#[test]
#[ignore = "long: half a minute"]
fn no_deletion_is_skipped_however_far_a_reader_is_behind() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let script = format!(
        "import asyncio, itertools, json, sys, urllib.request, quorate
from concurrent.futures import ThreadPoolExecutor
cluster = quorate.Cluster(sys.argv[1])
kept = cluster.propose('a/kept', '')
gone = cluster.propose('a/gone', '')
watch = cluster.watch('a/')
assert [next(watch), next(watch)] == [kept, gone]
deletion = asyncio.run(quorate.AsyncCluster(sys.argv[1]).delete('a/gone', gone.version))
assert next(watch) == deletion and not hasattr(deletion, 'value')
with ThreadPoolExecutor(32) as pool:
    list(pool.map(lambda n: cluster.delete(cluster.propose(f'b/{{n}}', '').key), range({DELETIONS_HELD_MAX})))
last = cluster.propose('a/last', '')
assert cluster.values('') == [kept, last]
assert list(itertools.islice(cluster.watch('a/'), 2)) == [kept, last]
history = []
cluster.replicate('a/', history.append, until=lambda change: change == last)
assert history == [kept, gone, deletion, last], history
address, key = sys.argv[1].split('/#')
headers = {{'Authorization': f'Bearer {{key}}', 'Accept': 'text/event-stream', 'Last-Event-ID': str(gone.position)}}
request = urllib.request.Request(f'http://{{address}}/api/v1/values?prefix=a/', headers=headers)
lines = urllib.request.build_opener(urllib.request.ProxyHandler({{}})).open(request, timeout=60)
events = (json.loads(line[5:]) for line in lines if line.startswith(b'data:'))
print(*((event['key'], 'value' in event) for event in itertools.islice(events, 3)))"
    );
    let printed = succeeds(&run(python(cluster.folder()).args(["-c", &script, &gateway.url()])));
    assert_eq!(printed, "('a/kept', True) ('a/gone', False) ('a/last', True)");
}

pub(crate) fn gateway_of(group: &CoordinatorGroup) -> Gateway {
    let mut gateway = command("quorate-gateway");
    let addresses = [0, 1, 2].map(|number| group.address(number)).join(",");
    gateway
        .args(["--listen", "127.0.0.1:0", "--coordinator", &addresses, "--state-dir"])
        .arg(group.state_dir(0));
    Gateway::of(Process::start(gateway.env("XDG_STATE_HOME", group.folder().join("gateway"))))
}

#[test]
fn a_leader_without_a_majority_tells_no_value_and_refuses_no_condition() {
    let mut group = CoordinatorGroup::start(3);
    succeeds(&group.run_client(&["propose", "lock", "ada"]));
    // Each request has a gateway that is already connected to the leader.
    let requests = [
        ("GET /api/v1/values/lock", None),
        ("GET /api/v1/values/other", None),
        ("GET /api/v1/values?prefix=lock", None),
        ("PUT /api/v1/values/lock", Some("If-Match: \"2\"")),
        ("DELETE /api/v1/values/lock", Some("If-Match: \"2\"")),
        ("DELETE /api/v1/values/other", None),
    ];
    let mut gateways = requests.map(|_| gateway_of(&group));
    let read = |gateway: &Gateway| gateway.with_key("GET /api/v1/values/lock", &[], "").status;
    for gateway in &gateways {
        until(|| read(gateway), |status| *status == 200);
    }
    let leader = group.leader();
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    for follower in followers {
        group.process(follower).suspend();
    }
    std::thread::scope(|scope| {
        for (gateway, (request, header)) in gateways.iter_mut().zip(requests) {
            scope.spawn(move || {
                let answer = gateway.with_key(request, header.as_slice(), "");
                assert_eq!(answer.status, 503, "{request}: {}", answer.body);
            });
        }
    });
    for follower in followers {
        group.process(follower).resume();
    }
    until(|| read(&gateways[0]), |status| *status == 200);
}

#[test]
#[ignore = "long: about a minute"]
fn the_example_counts_right_after_a_killed_leader_and_a_killed_client() {
    let mut group = CoordinatorGroup::start(3);
    let gateway = gateway_of(&group);
    let folder = group.folder().to_owned();
    let replica = |name: &str| {
        let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/shared-state/replica.py");
        Process::start(python(&folder).args([example, &gateway.url(), name, "100"]))
    };
    let mut replicas = ["ada", "bea", "cai"].map(replica);
    replicas[0].wait_for("counter 20,");
    replicas[0].kill();
    group.kill(group.leader());
    replicas[0] = replica("ada");
    replicas[0].wait_for("counter 300,");
    succeeds(&group.run_client(&["propose", "demo/switch", "on"]));
    for replica in &mut replicas {
        assert_eq!(replica.wait_for("switch on"), "counter 300, switch on");
    }
}
