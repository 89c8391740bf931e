//! Tests what a gateway answers while its group has no majority, or while its own key is retired.

use quorate_tests::{
    group::{CoordinatorGroup, write_checks},
    process::{Process, command, run, succeeds, until},
};

use crate::gateway::Gateway;

fn gateway_beside(group: &CoordinatorGroup, member: usize) -> Gateway {
    gateway_to(group.address(member), group, member)
}

/// Starts a gateway with the state directory of `member`.
fn gateway_to(addresses: &str, group: &CoordinatorGroup, member: usize) -> Gateway {
    let mut gateway = command("quorate-gateway");
    gateway.args(["--listen", "127.0.0.1:0", "--coordinator", addresses, "--state-dir"]);
    gateway.arg(group.state_dir(member)).env("XDG_STATE_HOME", group.folder().join("gateway"));
    Gateway::of(Process::start(&mut gateway))
}

#[test]
fn a_survivor_answers_reads_as_stale_and_nothing_that_must_be_current() {
    let mut group = CoordinatorGroup::start(2);
    let _workers = group.workers(&["ada", "bob", "cyd"]);
    write_checks(group.folder(), "sums", 1);
    succeeds(&group.run_client(&["propose", "colour", "green"]));
    succeeds(&group.run_client(&["submit", "sums.toml"]));
    let lost = group.leader();
    let early = gateway_beside(&group, lost);
    // The follower signs the certificate only once it has the whole job.
    until(
        || early.with_key("GET /api/v1/jobs/sums/summary", &[], "").status.to_string(),
        |status| status == "200",
    );
    group.kill(lost);
    let late = gateway_beside(&group, 1 - lost);
    for gateway in [&early, &late] {
        let get = |path: &str| gateway.with_key(&format!("GET {path}"), &[], "");
        until(|| get("/api/v1/outage").body, |body| body.contains("\"majority_lost\":true"));
        let outage = &get("/api/v1/outage").json()["outage"];
        assert_eq!(outage["missing"][0]["address"], group.address(lost));
        assert!(outage["age_ms"].as_u64() > Some(0), "{outage}");
        for path in [
            "jobs",
            "jobs/sums",
            "jobs/sums/summary",
            "jobs/sums/tasks",
            "jobs/sums/ballots",
            "jobs/sums/files/job.toml",
            "jobs/sums/files/value.txt",
            "ledger/last",
            "counts",
            "votes",
            "workers",
            "workers/ada",
            "units",
            "members",
            "peers",
            "warnings",
            "disks",
        ] {
            let answer = get(&format!("/api/v1/{path}"));
            assert!(answer.status == 200 && answer.headers.contains("quorate-stale: "), "{path}: {answer:?}");
        }
        let metrics = get("/metrics").body;
        assert!(metrics.contains("\nquorate_stale 1") && !metrics.contains("quorate_workers"), "{metrics}");
        assert!(metrics.contains("\nquorate_warning{title=\"majority lost\"} 1"), "{metrics}");
        assert_eq!(get("/readyz").status, 503);
        assert_eq!(get("/api/v1/jobs/newer").status, 503);
        assert_eq!(gateway.with_key("GET /api/v1/jobs", &["Quorate-Current: required"], "").status, 503);
    }
    let missing = format!("missing: {}", group.address(lost));
    for (request, body) in [("GET /api/v1/values/colour", ""), ("PUT /api/v1/values/colour", "red")] {
        let refused = late.with_key(request, &[], body);
        assert!(refused.status == 503 && refused.body.contains(&missing), "{refused:?}");
    }

    group.serve(lost, &[]);
    until(|| late.with_key("GET /api/v1/values/colour", &[], "").body, |body| body.contains("green"));
    until(
        || late.with_key("GET /api/v1/jobs", &[], "").headers,
        |headers| !headers.contains("quorate-stale"),
    );
}

#[test]
#[ignore = "long: half a minute"]
fn a_gateway_is_unavailable_until_its_member_has_fetched_the_new_key() {
    let mut group = CoordinatorGroup::start(3);
    let gateway = gateway_to(&[0, 1, 2].map(|member| group.address(member)).join(","), &group, 0);
    group.kill(0);
    let rotate = || run(command("coordinator").args(["rotate-key", "--state-dir"]).arg(group.state_dir(1)));
    until(rotate, |output| output.status.success());
    let get = |path: &str| gateway.with_key(&format!("GET /api/v1/{path}"), &[], "");
    // This answer may come before the gateway counts the trouble as an outage.
    let first = until(|| get("values/colour"), |answer| answer.body.contains("is retired"));
    assert_eq!(first.status, 503, "{first:?}");

    let outage = until(|| get("outage"), |answer| answer.status == 200 && answer.body.contains("is retired"));
    assert_eq!(outage.json()["outage"]["missing"], serde_json::json!([]));
    let later = get("values/colour");
    assert!(later.status == 503 && later.body.contains("is retired"), "{later:?}");
    group.serve(0, &[]);
    until(|| get("values/colour"), |answer| answer.status == 404);
}
