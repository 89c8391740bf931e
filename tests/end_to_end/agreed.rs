//! Tests agreed values: versions, proofs, watching for changes, and recovery after a crash.

use std::process::Output;

use quorate_tests::{
    cluster::{Cluster, STATE},
    process::{Process, command, run, succeeds},
};
use serde_json::Value;

fn refused(output: &Output) -> String {
    assert_eq!(output.status.code(), Some(5), "{output:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn a_value_has_versions_and_a_proof_and_a_watcher_sees_each_change() {
    let mut cluster = Cluster::start();
    let propose = |cluster: &Cluster, value: &str, more: &[&str]| {
        cluster.run_client(&[&["propose", "team/budget", value], more].concat())
    };
    assert!(
        refused(&cluster.run_client(&["get", "team/budget"]))
            .contains("nothing was agreed on for `team/budget`")
    );
    assert_eq!(succeeds(&propose(&cluster, "12", &["--if-version", "0"])), "team/budget has version 1");
    let mut watcher = Process::start(&mut cluster.client(&["watch", "team/", "--json"]));
    watcher.wait_for("\"version\":1");
    assert_eq!(succeeds(&propose(&cluster, "13 \u{20ac}", &[])), "team/budget has version 2");
    watcher.wait_for("\"version\":2");
    assert!(
        refused(&propose(&cluster, "14", &["--if-version", "1"]))
            .contains("has version 2, and not version 1")
    );
    cluster.crash_coordinator();
    assert_eq!(succeeds(&cluster.run_client(&["get", "team/budget"])), "13 \u{20ac}");
    let reply: Value =
        serde_json::from_str(&succeeds(&cluster.run_client(&["get", "team/budget", "--json"])))
            .expect("JSON");
    assert_eq!((&reply["version"], &reply["value"]), (&2.into(), &"13 \u{20ac}".into()));
    assert_eq!(reply["proof"]["head"]["head"]["coordinator"].as_str().map(str::len), Some(64));
    succeeds(&propose(&cluster, "15", &["--if-version", "2"]));
    watcher.wait_for("\"version\":3");
    let mut verify = command("coordinator");
    let verified = run(verify.args(["ledger", "verify", "--state-dir"]).arg(cluster.folder().join(STATE)));
    assert!(succeeds(&verified).contains("sound"));
}

#[test]
fn only_the_operator_changes_the_storage_limit_for_results() {
    let mut cluster = Cluster::start();
    let status = |cluster: &Cluster| succeeds(&cluster.run_client(&["status"]));
    assert!(status(&cluster).contains("of 20.0 GB"));
    succeeds(&cluster.run_client(&["propose", "cluster/keep", "5GB"]));
    assert!(status(&cluster).contains("of 5.0 GB"));
    cluster.crash_coordinator();
    assert!(status(&cluster).contains("of 5.0 GB"));
    assert!(refused(&cluster.run_client(&["propose", "cluster/keep", "much"])).contains("as 100GB"));
    assert!(
        refused(&cluster.run_client(&["propose", "cluster/kept", "5GB"])).contains("it has `cluster/keep`")
    );
    let token = cluster.token("carol", &["--client"]);
    let mut carol = command("coordinator");
    let home = cluster.folder().join("carol");
    carol.env("HOME", &home).env("XDG_STATE_HOME", home.join("state"));
    let denied = run(carol.args(["propose", "cluster/keep", "6GB", "--coordinator", &token]));
    assert!(refused(&denied).contains("only its operator changes"));
}
