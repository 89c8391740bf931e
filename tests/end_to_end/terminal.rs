//! Tests interactive use: detaching from a job and returning to it, referring to jobs by name, finding the
//! local coordinator, and running ready-made jobs.

use std::{
    io::Write,
    path::Path,
    process::{Output, Stdio},
};

use quorate_tests::{
    cluster::{Cluster, ResultFiles, WorkerSpec, last_json},
    poll::Polling,
    process::{Process, TIMEOUT, command, run},
};

const E: &str = "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 50\n";

fn all_output(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Submits a job with `--detach`, and returns its id.
fn detached(cluster: &Cluster, job: &Path) -> String {
    let output = cluster.run_client(&["submit", job.to_str().expect("UTF-8"), "--detach", "--json"]);
    assert!(output.status.success(), "{}", all_output(&output));
    last_json(&all_output(&output))["job_id"].as_str().expect("an id").to_owned()
}

#[test]
fn a_job_keeps_running_after_ctrl_c_and_can_be_watched_by_name() {
    let mut cluster = Cluster::start();
    let job = cluster.job_file("e", E);
    let mut submitted = Process::start(&mut cluster.client(&["submit", job.to_str().expect("UTF-8")]));
    submitted.wait_for("waiting");
    submitted.interrupt();
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(130), "{printed}");
    assert!(printed.contains("coordinator watch ") && printed.contains("coordinator abandon "), "{printed}");
    assert!(!printed.contains("is abandoned"), "{printed}");
    let mut watching = Process::start(&mut cluster.client(&["watch", "e"]));
    watching.wait_for("waiting");
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let (code, printed) = watching.wait();
    assert_eq!(code, Some(0), "{printed}");
    let value = ResultFiles::read(&cluster.folder().join("results/e")).value;
    assert!(value.starts_with("2.71828182845904523536"), "{value}");
    assert!(printed.contains(&format!("value: {value}")), "a short value is shown: {printed}");
    assert!(printed.contains("\nvote: accepted, after "), "{printed}");
}

#[test]
#[cfg(unix)]
fn the_value_is_written_before_a_dissenter_acknowledges_and_the_report_after() {
    let mut cluster = Cluster::start();
    let mut mallory = cluster.worker(&WorkerSpec {
        name: "mallory",
        operator: "mallory",
        misbehave: Some("wrong-always"),
        ..WorkerSpec::default()
    });
    let text = "name = \"sums\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 + 1\", \"2 + 2\"]\nbatch = 1\n\
                [policy]\nquorum = 3\nreplicas = 4\n";
    let job = cluster.job_file("sums", text);
    let mut submitted = Process::start(&mut cluster.client(&["submit", job.to_str().expect("UTF-8")]));
    cluster.wait_for_worker("mallory", |status| status["ballots"] == 2);
    mallory.suspend();
    let _honest = cluster.honest_workers(&["ada", "bea", "cai"]);
    submitted.wait_for("written: ");
    let folder = cluster.folder().join("results/sums");
    assert_eq!(ResultFiles::read(&folder).value, "2\t1 + 1\n4\t2 + 2\n");
    mallory.resume();
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains("dissenter: mallory"), "{printed}");
    let results = ResultFiles::read(&folder);
    assert_eq!((&results.report["status"], &results.report["accepted"]), (&"reconciled".into(), &2.into()));
    let [certificate, value] = ["certificate.quorate", "value.txt"].map(|name| folder.join(name));
    let verified = run(command("coordinator").arg("verify").arg(certificate).arg("--value").arg(value));
    assert!(verified.status.success(), "{}", all_output(&verified));
    assert_eq!(std::fs::read_dir(cluster.folder().join("results")).expect("a folder").count(), 1);
    mallory.wait_for("corrected");
}

#[test]
fn among_jobs_with_the_same_name_the_newest_is_watched_and_none_is_stopped_by_mistake() {
    let mut cluster = Cluster::start();
    let job = cluster.job_file("e", E);
    let older = detached(&cluster, &job);
    let newer = detached(&cluster, &job);
    let refused = cluster.run_client(&["abandon", "e"]);
    assert_eq!(refused.status.code(), Some(2), "{}", all_output(&refused));
    for id in [&older, &newer] {
        assert!(all_output(&refused).contains(&id[..12]), "{}", all_output(&refused));
    }
    assert!(cluster.run_client(&["abandon", &older[..12]]).status.success());
    let table = all_output(&cluster.run_client(&["status"]));
    let state_of = |id: &str| {
        let line = table.lines().find(|line| line.starts_with(&id[..12])).expect("it is listed");
        line.split_whitespace().find(|word| ["abandoned", "running"].contains(word)).map(str::to_owned)
    };
    assert_eq!(state_of(&older).as_deref(), Some("abandoned"), "{table}");
    assert_eq!(state_of(&newer).as_deref(), Some("running"), "{table}");
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let watched = cluster.run_client(&["watch", "e", "--json"]);
    assert_eq!(watched.status.code(), Some(0), "{}", all_output(&watched));
    assert_eq!(last_json(&all_output(&watched))["job_id"], newer.as_str());
    // No job of this name is running, so the name is not ambiguous and there is nothing to stop.
    assert!(all_output(&cluster.run_client(&["abandon", "e"])).contains("nothing to stop"));
    cluster.coordinator().kill();
    let state = cluster.folder().join("coordinator");
    let shown = run(command("coordinator").args(["ledger", "show", "--job", "e", "--state-dir"]).arg(&state));
    assert!(
        all_output(&shown).contains(&newer) && !all_output(&shown).contains(&older),
        "{}",
        all_output(&shown)
    );
    let exported = run(command("coordinator").args(["ledger", "export", "-", "--state-dir"]).arg(&state));
    let lines = String::from_utf8(exported.stdout).expect("UTF-8");
    assert!(lines.lines().all(|line| serde_json::from_str::<serde_json::Value>(line).is_ok()));
    assert!(lines.contains(&newer) && lines.contains("\"head\""), "{lines}");
}

#[test]
fn a_question_goes_to_the_coordinator_on_this_machine_once_it_has_workers() {
    let mut cluster = Cluster::start();
    let state = cluster.folder().join("coordinator");
    let ask = |more: &[&str]| {
        let asked = run(command("coordinator").args(["ask", "6 * 7", "--state-dir"]).arg(&state).args(more));
        assert!(String::from_utf8_lossy(&asked.stdout).starts_with("42\n"), "{}", all_output(&asked));
        all_output(&asked)
    };
    assert!(ask(&[]).contains("starting an embedded cluster"));
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    // On a busy machine the coordinator may respond too slowly, so retry.
    let mut polling = Polling::within(TIMEOUT);
    let asking = format!("asking the coordinator at {}, which has 3 workers", cluster.address());
    while !ask(&[]).contains(&asking) {
        assert!(polling.pause(), "the local coordinator is never used");
    }
    assert!(ask(&["--embedded"]).contains("starting an embedded cluster"));
    let status = |more: &[&str]| all_output(&cluster.run_client(&[&["status"], more].concat()));
    assert!(!status(&[]).contains("ask  "), "{}", status(&[]));
    assert!(status(&["--all"]).contains("ask  "), "{}", status(&["--all"]));
}

#[test]
fn the_ready_made_jobs_are_those_of_the_folder_and_run_from_anywhere() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let coordinator = |arguments: &[&str]| {
        let output = run(command("coordinator").args(arguments).current_dir(folder.path()));
        assert_eq!(output.status.code(), Some(0), "{}", all_output(&output));
        String::from_utf8(output.stdout).expect("UTF-8")
    };
    let jobs = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace").join("jobs");
    let mut names = Vec::new();
    for entry in std::fs::read_dir(jobs).expect("a folder") {
        let path = entry.expect("an entry").path();
        let text = std::fs::read_to_string(&path).expect("text");
        let is_job = path.extension().is_some_and(|extension| extension == "toml");
        let name = if is_job { path.file_stem() } else { path.file_name() };
        let name = name.and_then(|name| name.to_str()).expect("UTF-8").to_owned();
        assert!(coordinator(&["example", &name]) == text, "{name} is as in the folder");
        names.extend(is_job.then_some(name));
    }
    names.sort();
    let listed = coordinator(&["example"]);
    let lines: Vec<(&str, &str)> = listed.lines().filter_map(|line| line.split_once("  ")).collect();
    assert_eq!(lines.iter().map(|(name, _)| *name).collect::<Vec<_>>(), names);
    assert!(lines.iter().all(|(_, description)| !description.trim().is_empty()), "{listed}");
    coordinator(&["submit", "--embedded", "expressions-from-file"]);
    let value = ResultFiles::read(&folder.path().join("results/expressions-from-file")).value;
    assert!(value.lines().count() > 3, "{value}");
    std::fs::write(folder.path().join("pi-digits"), E).expect("writable");
    assert!(
        coordinator(&["submit", "--embedded", "pi-digits"]).contains("50 decimals of e"),
        "a local file wins"
    );
}

#[test]
fn a_job_is_read_from_standard_input_and_an_unknown_name_is_explained() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut submit = command("coordinator");
    submit.args(["submit", "-", "--embedded"]).current_dir(folder.path());
    let mut child = submit
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the executable starts");
    let job = "name = \"answer\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"6 * 7\"]\n";
    child.stdin.take().expect("it is piped").write_all(job.as_bytes()).expect("it reads");
    let output = child.wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(0), "{}", all_output(&output));
    assert!(all_output(&output).starts_with("computed: `6 * 7` is 42\n"), "{}", all_output(&output));
    let missing = run(command("coordinator").args(["submit", "pi-digit"]).current_dir(folder.path()));
    assert_eq!(missing.status.code(), Some(6));
    assert!(all_output(&missing).contains("coordinator example"), "{}", all_output(&missing));
}
