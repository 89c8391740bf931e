//! Tests that a result leads with its answer wherever it is shown, and says what was not checked.

use std::{fs, path::Path};

use quorate_tests::{
    cluster::{Cluster, ResultFiles, WorkerSpec, last_json},
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::Value;

use crate::{gateway::Gateway, inspection::post, programs};

const PI: &str = "3.14159265358979323846264338327950288419716939937510";
const SILENT: &str = "(module (memory (export \"memory\") 1) (func (export \"_start\")))";
const CRASHING: &str = "(module (memory (export \"memory\") 1) (func (export \"_start\") unreachable))";

/// Returns the conclusion in the job list, once it has one.
fn listed(cluster: &Cluster, name: &str) -> Value {
    let list = || {
        let jobs: Vec<Value> =
            serde_json::from_str(&succeeds(&cluster.run_client(&["status", "--json"]))).expect("JSON");
        jobs.into_iter().find(|job| job["name"] == name).expect("it is listed")["conclusion"].take()
    };
    until(list, |conclusion| !conclusion.is_null())
}

fn first_line(text: &[u8]) -> String {
    String::from_utf8_lossy(text).lines().next().unwrap_or_default().to_owned()
}

fn verify(folder: &Path, more: &[&str]) -> String {
    succeeds(&run(command("coordinator").arg("verify").arg(folder.join("certificate.quorate")).args(more)))
}

#[test]
fn every_kind_of_job_has_one_conclusion_everywhere_and_after_a_restart() {
    let mut cluster = Cluster::start();
    let _workers = programs::workers(&mut cluster, &["ada", "bea", "cai"]);
    for (file, content) in
        [("pi.txt", &*PI.replace("288", "289")), ("silent.wat", SILENT), ("crash.wat", CRASHING)]
    {
        fs::write(cluster.folder().join(file), content).expect("writable");
    }
    let jobs = [
        ("digits", "constant = \"e\"\ndecimals = 50", 0, "value", "computed: 50 decimals of e"),
        ("digits", "constant = \"pi\"\nclaim = \"pi.txt\"", 1, "does_not_hold", "wrong: "),
        (
            "hex-digits",
            "constant = \"pi\"\nafter = 1\ndigits = 4",
            0,
            "value",
            "computed: after 1 hexadecimal",
        ),
        ("expressions", "check = [\"1 < 2\", \"for n in 1..=9: n > 0\"]", 0, "holds", "true: all 2"),
        ("expressions", "check = [\"1 < 2\", \"3 < 2\", \"1 / 0\"]", 0, "does_not_hold", "false: "),
        ("expressions", "check = [\"cos(pi/2) > 0\"]", 0, "undecided", "undecided: the order is undecided"),
        ("program", "file = \"silent.wat\"", 0, "value", "computed: silent.wat wrote nothing"),
        ("program", "file = \"crash.wat\"\nfirst = 1\nlast = 3", 3, "partly_failed", "failed: all 3 runs"),
    ];
    let mut concluded = Vec::new();
    for (number, (kind, keys, code, expected_kind, beginning)) in jobs.into_iter().enumerate() {
        let name = format!("job-{number}");
        // Every ballot counts, so that no worker can be too slow for the vote.
        let text = format!("name = \"{name}\"\nkind = \"{kind}\"\n[{kind}]\n{keys}\n[policy]\nquorum = 3\n");
        let job = cluster.job_file(&name, &text);
        let submitted = cluster.run_client(&["submit", job.to_str().expect("UTF-8")]);
        assert_eq!(submitted.status.code(), Some(code), "{}", printed(&submitted));
        let folder = cluster.folder().join("results").join(&name);
        let conclusion = ResultFiles::read(&folder).report["conclusion"].take();
        let sentence = conclusion["sentence"].as_str().expect("a sentence");
        assert!(conclusion["kind"] == expected_kind && sentence.starts_with(beginning), "{conclusion}");
        assert_eq!(first_line(&submitted.stdout), sentence);
        assert_eq!(first_line(verify(&folder, &[]).as_bytes()), sentence);
        let value = folder.join("value.txt");
        let verified = verify(&folder, &["--json", "--value", value.to_str().expect("UTF-8")]);
        assert_eq!(last_json(&verified)["conclusion"], conclusion);
        assert_eq!(listed(&cluster, &name), conclusion);
        concluded.push((name, conclusion));
    }

    cluster.crash_coordinator();
    let gateway = Gateway::start(&cluster);
    for (name, conclusion) in &concluded {
        assert_eq!(listed(&cluster, name), *conclusion);
        assert_eq!(
            gateway.with_key(&format!("GET /api/v1/jobs/{name}"), &[], "").json()["conclusion"],
            *conclusion
        );
    }
    let fetched = printed(&cluster.run_client(&["result", "job-7", "--json"]));
    assert_eq!(last_json(&fetched)["conclusion"], concluded[7].1);
    let fetched = succeeds(&cluster.run_client(&["result", "job-6"]));
    assert!(fetched.lines().nth(1).is_some_and(|line| line.contains("the value is empty")), "{fetched}");
    let table = succeeds(&cluster.run_client(&["status"]));
    assert!(table.contains("does not hold  accepted") && table.contains("`3 < 2`"), "{table}");

    succeeds(&cluster.run_client(&["forget", "job-4"]));
    let forgotten = listed(&cluster, "job-4");
    assert!(
        forgotten["sentence"].as_str().is_some_and(|it| it.starts_with("unknown: the value was removed"))
    );
}

#[test]
fn a_worker_whose_ballots_never_counted_is_named_beside_the_answer() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let slow = WorkerSpec {
        name: "throttled",
        operator: "ada",
        misbehave: Some("slow=1h"),
        ..WorkerSpec::default()
    };
    let _slow = cluster.worker(&slow);
    let text = "name = \"burn-in\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 < 2\"]\n[policy]\nelectorate = \"all\"\n";
    let job = cluster.job_file("burn-in", text);
    let summary = succeeds(&cluster.run_client(&["submit", job.to_str().expect("UTF-8"), "--out", "out"]));
    let remark = "not checked: throttled (no ballot counted);";
    assert_eq!(summary.matches(remark).count(), 1, "{summary}");
    let report = cluster.results().report;
    assert_eq!(report["unchecked_workers"][0]["name"], "throttled");
    assert!(report["conclusion"].to_string().contains(remark), "{report}");
    assert_eq!(listed(&cluster, "burn-in"), report["conclusion"]);
}

#[test]
fn a_question_says_that_an_order_is_undecided_and_keeps_its_answer() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let asked =
        run(command("coordinator").args(["ask", "--embedded", "cos(pi/2) > 0"]).current_dir(folder.path()));
    assert_eq!(
        first_line(&asked.stdout),
        "undecided: the order is undecided in `cos(pi/2) > 0`: both sides are within 1e-100 of zero"
    );
}

#[test]
fn a_file_of_digits_runs_as_a_list_and_its_sender_learns_how_to_verify_it() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let send = |route, text: &str| post(&gateway, route, &[("job", "pi.txt", text.as_bytes())]);
    for route in ["check", "jobs"] {
        let answer = send(route, PI).json();
        assert!(
            answer["digits_of"] == "pi" && answer["notes"].to_string().contains("--constant 'pi'"),
            "{answer}"
        );
        let statement = send(route, &format!("{PI} < pi\n")).json();
        assert!(statement["job"].is_string() && statement.get("digits_of").is_none(), "{statement}");
    }
    let grouped = "3.14159 26535 89793 23846 26433 83279\n";
    let checked = send("check", grouped).json();
    assert!(checked["digits_of"] == "pi" && checked["sound"] == false, "{checked}");
    let refused = send("jobs", grouped);
    assert!(refused.status == 400 && refused.body.contains("--constant 'pi'"), "{}", refused.body);

    fs::write(cluster.folder().join("pi.txt"), PI).expect("writable");
    let submitted = cluster.run_client(&["submit", "pi.txt", "--detach"]);
    assert!(submitted.status.success() && printed(&submitted).contains("--constant 'pi'"), "{submitted:?}");
}

#[test]
fn two_signals_at_once_leave_the_job_running_and_a_stopped_one_is_undecided() {
    let cluster = Cluster::start();
    let job =
        cluster.job_file("e", "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 50\n");
    let mut submitted = Process::start(&mut cluster.client(&["submit", job.to_str().expect("UTF-8")]));
    submitted.wait_for("waiting");
    submitted.terminate();
    // Without this wait, the system could merge the signals.
    submitted.wait_for("goes on without you");
    submitted.terminate();
    let (code, output) = submitted.wait();
    assert!(code == Some(130) && !output.contains("is abandoned"), "{output}");
    let jobs: Value =
        serde_json::from_str(&succeeds(&cluster.run_client(&["status", "--json"]))).expect("JSON");
    assert!(jobs[0]["progress"]["state"] == "running" && jobs[0]["conclusion"].is_null(), "{jobs}");
    succeeds(&cluster.run_client(&["abandon", "e"]));
    assert_eq!(
        listed(&cluster, "e")["sentence"],
        "undecided: the job was stopped without an answer to the task"
    );
}

#[test]
fn two_signals_at_once_let_a_worker_finish_its_task() {
    let mut cluster = Cluster::start();
    let slow =
        WorkerSpec { name: "ada", operator: "ada", misbehave: Some("slow=1h"), ..WorkerSpec::default() };
    let mut worker = cluster.worker(&slow);
    let job =
        cluster.job_file("e", "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 50\n");
    let _submitted = cluster.submit(&job);
    worker.wait_for("leased");
    worker.terminate();
    worker.wait_for("draining");
    worker.terminate();
    worker.wait_for("another SIGTERM");
    assert_eq!(cluster.worker_status("ada")["connected"], true);
    worker.terminate();
    worker.wait();
}
