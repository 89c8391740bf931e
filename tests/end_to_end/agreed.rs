//! Tests agreed values: versions, proofs, watching for changes, and recovery after a crash.

use std::process::Output;

use quorate_tests::{
    cluster::{Cluster, STATE},
    process::{Process, TIMEOUT, command, run, succeeds},
};
use serde_json::Value;
use transport::Opening;
use wire::{
    identity::SecretKey,
    message::{Hello, Introduction, Request, Response, Welcome},
    token::{Credential, Token},
};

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
    succeeds(&cluster.run_client(&["delete", "cluster/keep"]));
    assert!(status(&cluster).contains("of 20.0 GB"));
}

#[test]
fn a_key_is_deleted_and_its_version_never_returns() {
    let mut cluster = Cluster::start();
    let mut watcher = Process::start(&mut cluster.client(&["watch", "team/"]));
    for value in ["ada", ""] {
        succeeds(&cluster.run_client(&["propose", "team/lock", value]));
    }
    watcher.wait_for("team/lock (version 2)");
    assert_eq!(succeeds(&cluster.run_client(&["get", "team/lock"])), "", "an empty value is a value");
    assert!(
        refused(&cluster.run_client(&["delete", "team/lock", "--if-version", "1"])).contains("has version 2")
    );
    // The watcher is away during the deletion.
    watcher.suspend();
    cluster.crash_coordinator();
    let printed = succeeds(&cluster.run_client(&["delete", "team/lock", "--if-version", "2", "--json"]));
    let deletion: Value = serde_json::from_str(&printed).expect("JSON");
    assert!(deletion["deleted"] == true && deletion["version"] == 2 && deletion.get("value").is_none());
    watcher.resume();
    watcher.wait_for("team/lock is deleted; it had version 2");
    cluster.crash_coordinator();
    for command in ["get", "delete"] {
        assert!(refused(&cluster.run_client(&[command, "team/lock"])).contains("nothing was agreed"));
    }
    let again = cluster.run_client(&["propose", "team/lock", "bea", "--if-version", "0"]);
    assert_eq!(succeeds(&again), "team/lock has version 3");
    let mut verify = command("coordinator");
    assert!(
        succeeds(&run(verify.args(["ledger", "verify", "--state-dir"]).arg(cluster.state_dir())))
            .contains("sound")
    );
}

#[test]
fn a_watcher_ends_when_the_coordinator_is_restored_from_an_older_backup() {
    let mut cluster = Cluster::start();
    let mut backup = command("coordinator");
    succeeds(&run(backup.args(["backup", "copy", "--state-dir", STATE]).current_dir(cluster.folder())));
    succeeds(&cluster.run_client(&["propose", "team/lock", "ada"]));
    let [mut early, mut late] = [(); 2].map(|()| Process::start(&mut cluster.client(&["watch", "team/"])));
    early.wait_for("ada");
    late.wait_for("ada");
    late.suspend();
    cluster.replace_coordinator("copy");
    early.wait_for("restored from an older backup");
    assert_eq!(early.wait().0, Some(5));
    // The other watcher returns when the ledger has grown past the entry that it has seen.
    let mut propose = command("coordinator");
    propose.args(["propose", "team/lock", "bea", "--state-dir", "copy", "--coordinator", cluster.address()]);
    for _ in 0..2 {
        succeeds(&run(propose.current_dir(cluster.folder())));
    }
    late.resume();
    late.wait_for("restored from an older backup");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_knows_no_deletions_is_stopped_by_one() {
    let cluster = Cluster::start();
    let token = Token::from_text(&cluster.token("old", &["--client"])).expect("a token");
    let key = SecretKey::from_seed(&[7; 32]);
    let connection =
        transport::connect(&key, token.coordinator, &token.address, TIMEOUT).await.expect("it listens");
    let credential = Some(Credential::from(&token));
    let hello = Hello { reads_codes: false, ..Hello::new(credential, Introduction::Client) };
    let mut control = connection.open_stream(&Opening::Control(hello)).await.expect("a stream");
    let _: Welcome = control.reader.require_within(TIMEOUT).await.expect("an answer");
    let history = Request::AgreedHistory { prefix: "a/".to_owned(), from: 0 };
    for request in [history, Request::FollowAgreed("a/".to_owned())] {
        succeeds(&cluster.run_client(&["propose", "a/lock", "ada"]));
        let mut stream = connection.open_stream(&Opening::Request(request)).await.expect("a stream");
        let first: Response = stream.reader.require_within(TIMEOUT).await.expect("an answer");
        assert!(matches!(&first, Response::Agreed { value, .. } if value.value == "ada"), "{first:?}");
        succeeds(&cluster.run_client(&["delete", "a/lock"]));
        let second: Response = stream.reader.require_within(TIMEOUT).await.expect("an answer");
        assert!(
            matches!(&second, Response::Error(reason) if reason.contains("`a/lock` was deleted")),
            "{second:?}"
        );
    }
}
