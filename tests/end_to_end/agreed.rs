//! Tests agreed values: their versions and proofs, watching them change, and their survival of a crash.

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
fn a_value_has_versions_and_a_proof_and_whoever_follows_it_hears_of_each_change() {
    let mut cluster = Cluster::start();
    let propose = |cluster: &Cluster, value: &str, more: &[&str]| {
        cluster.ask(&[&["propose", "team/budget", value], more].concat())
    };
    assert!(
        refused(&cluster.ask(&["get", "team/budget"])).contains("nothing was agreed on for `team/budget`")
    );
    assert_eq!(succeeds(&propose(&cluster, "12", &["--if-version", "0"])), "team/budget has version 1");
    let mut follower = Process::start(&mut cluster.client(&["watch", "team/", "--json"]));
    follower.wait_for("\"version\":1");
    assert_eq!(succeeds(&propose(&cluster, "13 \u{20ac}", &[])), "team/budget has version 2");
    follower.wait_for("\"version\":2");
    assert!(
        refused(&propose(&cluster, "14", &["--if-version", "1"]))
            .contains("has version 2, and not version 1")
    );
    cluster.crash_coordinator();
    assert_eq!(succeeds(&cluster.ask(&["get", "team/budget"])), "13 \u{20ac}");
    let told: Value =
        serde_json::from_str(&succeeds(&cluster.ask(&["get", "team/budget", "--json"]))).expect("JSON");
    assert_eq!((&told["version"], &told["value"]), (&2.into(), &"13 \u{20ac}".into()));
    assert_eq!(told["proof"]["head"]["head"]["coordinator"].as_str().map(str::len), Some(64));
    succeeds(&propose(&cluster, "15", &["--if-version", "2"]));
    follower.wait_for("\"version\":3");
    let mut verify = command("coordinator");
    let verified = run(verify.args(["ledger", "verify", "--state-dir"]).arg(cluster.folder().join(STATE)));
    assert!(succeeds(&verified).contains("sound"));
}

#[test]
fn how_much_room_results_may_take_is_a_setting_that_only_the_operator_changes() {
    let mut cluster = Cluster::start();
    let room = |cluster: &Cluster| succeeds(&cluster.ask(&["status"]));
    assert!(room(&cluster).contains("of 20.0 GB"));
    succeeds(&cluster.ask(&["propose", "cluster/keep", "5GB"]));
    assert!(room(&cluster).contains("of 5.0 GB"));
    cluster.crash_coordinator();
    assert!(room(&cluster).contains("of 5.0 GB"));
    assert!(refused(&cluster.ask(&["propose", "cluster/keep", "much"])).contains("as 100GB"));
    assert!(refused(&cluster.ask(&["propose", "cluster/kept", "5GB"])).contains("it has `cluster/keep`"));
    let token = cluster.token("carol", &["--client"]);
    let mut carol = command("coordinator");
    let home = cluster.folder().join("carol");
    carol.env("HOME", &home).env("XDG_STATE_HOME", home.join("state"));
    let denied = run(carol.args(["propose", "cluster/keep", "6GB", "--coordinator", &token]));
    assert!(refused(&denied).contains("only its operator changes"));
}
