//! Tests searches that a cluster ends as soon as they are decided, and what it shows of a search that is running.

use quorate_tests::{
    cluster::{Cluster, WorkerSpec, last_json},
    process::{command, run, succeeds, until},
};
use serde_json::{Value, json};
use wire::{
    codec,
    message::Request,
    timeline::{KEPT_MS, TimelineQuery, TimelineView},
};

use crate::units::request_as_operator;

/// Far too long to scan, and decided in its first task.
const WIEFERICH: &str = "for p in 3..=10^12 if is_prime(p): powmod(2, p - 1, p^2) != 1";

fn job_of(statements: &[&str], rest: &str) -> String {
    format!("name = \"search\"\nkind = \"expressions\"\n[expressions]\ncheck = {statements:?}\n{rest}\n")
}

fn answers(value: &str) -> Vec<&str> {
    value.lines().filter_map(|line| line.split('\t').next()).collect()
}

#[test]
fn a_question_is_answered_at_its_first_counterexample() {
    let asked = run(command("coordinator").args(["ask", "--embedded", "--no-gpu", WIEFERICH]));
    let printed = String::from_utf8_lossy(&asked.stdout);
    assert_eq!(printed.lines().next(), Some("false (smallest counterexample 1093)"), "{printed}");
    assert!(printed.contains("vote: accepted, with ") && printed.contains(" tasks not needed"), "{printed}");
    assert_eq!(asked.status.code(), Some(1));
}

#[test]
fn a_liar_who_hides_an_early_hit_is_outvoted_and_the_other_lines_go_on() {
    let mut cluster = Cluster::start();
    let spec =
        |name, drill| WorkerSpec { name, operator: name, misbehave: Some(drill), ..WorkerSpec::default() };
    let _honest = ["ada", "bea"].map(|name| cluster.worker(&spec(name, "slow=200ms")));
    let _liar = cluster.worker(&spec("mallory", "wrong-always"));
    let lines = [WIEFERICH, "2^10", "count(n in 1..=10^12: 1 // (n - 7) > 0)"];
    let (code, printed) = cluster.submit(&cluster.job_file("search", &job_of(&lines, "tasks = 200"))).wait();
    assert_eq!(code, Some(0), "{printed}");

    let results = cluster.results();
    let answers = answers(&results.value);
    assert_eq!(answers[..2], ["false (smallest counterexample 1093)", "1024"]);
    assert!(answers[2].starts_with("refused (at 7)"), "{answers:?}");
    let counts = ["status", "tasks", "accepted", "superfluous"].map(|field| &results.report[field]);
    assert_eq!(counts, [&json!("reconciled"), &json!(401), &json!(3), &json!(398)]);
    let dissenters = results.report["dissenters"].as_array().expect("a list");
    assert_eq!(dissenters.iter().map(|dissenter| &dissenter["name"]).collect::<Vec<_>>(), ["mallory"]);
    let place = dissenters[0]["where_first"][0]["place"].as_str().expect("the place is named");
    assert!(place.starts_with("p = 1093 of "), "{place}");

    let certificate = cluster.folder().join("out/certificate.quorate");
    let verified = succeeds(&run(command("coordinator").arg("verify").arg(certificate).arg("--recheck")));
    assert!(verified.contains("the vote accepted 3 of 401 tasks, 398 were not needed"), "{verified}");
    succeeds(&run(command("coordinator").args(["ledger", "verify", "--state-dir"]).arg(cluster.state_dir())));
}

#[test]
fn an_idle_worker_begins_the_next_stage_of_an_endless_search() {
    let mut cluster = Cluster::start();
    let spec =
        |name| WorkerSpec { name, operator: name, misbehave: Some("slow=6s"), ..WorkerSpec::default() };
    let _workers = ["ada", "bea"].map(|name| cluster.worker(&spec(name)));
    // Each stage is one task with one replica. The hit is in the second.
    let text = job_of(&["find n in 1..: n % 100 == 0"], "tasks = 1\nhits = 1\n[policy]\nreplicas = 1");
    let (code, printed) = cluster.submit(&cluster.job_file("search", &text)).wait();
    assert_eq!(code, Some(0), "{printed}");

    // The job ends with task 2, so only speculation leases task 3.
    let query = TimelineQuery { span_ms: KEPT_MS, job: None, worker: None };
    let view = request_as_operator(&cluster, Request::Timeline(query)).expect("a view");
    let view: TimelineView = codec::decode("a timeline", &view, view.len()).expect("it is well formed");
    let bars: Vec<_> = view.lanes.iter().flat_map(|lane| &lane.bars).collect();
    assert!(bars.iter().any(|bar| bar.task == Some(3)), "{bars:?}");

    let results = cluster.results();
    assert!(results.value.starts_with("100"), "{}", results.value);
    assert_eq!([&results.report["tasks"], &results.report["accepted"]], [3, 3]);
    let certificate = cluster.folder().join("out/certificate.quorate");
    succeeds(&run(command("coordinator").arg("verify").arg(&certificate).arg("--recheck")));
    succeeds(&run(command("coordinator").args(["ledger", "verify", "--state-dir"]).arg(cluster.state_dir())));
}

#[test]
fn one_machine_skips_the_superfluous_tasks() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [job, out] = ["search.toml", "value.txt"].map(|name| folder.path().join(name));
    std::fs::write(&job, job_of(&[WIEFERICH, "2^10"], "")).expect("writable");
    let computed = run(command("worker").arg("compute").arg(job).arg("--json").arg("--out").arg(&out));
    assert!(last_json(&succeeds(&computed))["superfluous"].as_u64() > Some(1000));
    let value = std::fs::read_to_string(out).expect("the value");
    assert_eq!(answers(&value), ["false (smallest counterexample 1093)", "1024"]);
}

#[test]
fn the_status_shows_what_a_search_has_found_also_after_a_restart() {
    let mut cluster = Cluster::start();
    let spec =
        WorkerSpec { name: "ada", operator: "ada", misbehave: Some("slow=100ms"), ..WorkerSpec::default() };
    let mut worker = cluster.worker(&spec);
    let text = job_of(&["find n in 1..=10^7: n^2 % 10^7 == n"], "tasks = 10000\n[policy]\ntolerate = 0");
    succeeds(&cluster.run_client(&[
        "submit",
        "--detach",
        &cluster.job_file("search", &text).to_string_lossy(),
    ]));
    let search = |cluster: &Cluster| -> Value {
        let printed = succeeds(&cluster.run_client(&["status", "--json"]));
        serde_json::from_str::<Value>(&printed).expect("a list of jobs")[0]["progress"]["search"].clone()
    };
    let found = until(|| search(&cluster), |search| !search.is_null());
    assert_eq!((&found["count"], &found["hits"]), (&json!(1), &json!(["1"])));

    worker.kill();
    cluster.crash_coordinator();
    let found = until(|| search(&cluster), |search| !search.is_null());
    let settled = found["settled"].as_str().expect("the first task is accepted");
    assert!(settled.starts_with("n = ") && settled.ends_with("000"), "{settled}");
    let table = succeeds(&cluster.run_client(&["status"]));
    assert!(table.contains(&format!("settled up to {settled}; 1 hit so far: 1")), "{table}");
}

#[test]
fn a_check_says_how_a_statement_is_computed_and_how_far_its_time_can_be_trusted() {
    let check =
        |statement| last_json(&succeeds(&run(command("coordinator").args(["check", "--json", statement]))));
    let caveats = |check: &Value| ["may_end_early", "may_grow"].map(|field| check[field].as_bool());

    let decided = check(WIEFERICH);
    assert_eq!(caveats(&decided), [Some(false); 2], "{decided}");
    let facts = ["shared", "sieved", "gpu"].map(|field| &decided["statements"][0][field]);
    assert_eq!(facts, [true; 3], "{decided}");

    let closed = check("last(n in 1..=10^12 with s = 0 then (s + n) % 7: s)");
    assert_eq!((&closed["tasks"], caveats(&closed)), (&json!(1), [Some(false); 2]), "{closed}");
    // Only the requested scan can take longer than the budget of the job's one task.
    assert!(closed["estimated_s"].as_f64() > Some(60.0), "{closed}");

    let open = check("first(n in 1..: n^2 == 2)");
    assert_eq!((&open["estimated_s"], caveats(&open)), (&Value::Null, [Some(true); 2]), "{open}");
}

#[test]
fn a_check_counts_the_time_of_the_long_powers_that_it_skips_and_ignores_their_values() {
    let check =
        |statement| last_json(&succeeds(&run(command("coordinator").args(["check", "--json", statement]))));

    // No core squares a number of this length in 5 microseconds.
    let single = check("is_prime(2^216091 - 1)");
    assert!(single["estimated_s"].as_f64() > Some(216_091.0 * 5e-6), "{single}");

    // Each search needs all 998 powers. The value that stands in for a skipped power would end the last at once.
    for statement in [
        "first(a in 3..=1000: powmod(a, 2^100000, 2^110503 - 1) == 1)",
        "for a in 3..=1000: powmod(a, 2^100000, 2^110503 - 1) != 1",
        "for a in 3..=1000: powmod(a, 2^110503 - 2, 2^110503 - 1) == 1",
    ] {
        let search = check(statement);
        assert_eq!(search["may_end_early"], true, "{search}");
        assert!(search["estimated_s"].as_f64() > Some(998.0 * 100_000.0 * 2e-6), "{search}");
    }
}

#[test]
fn a_check_warns_that_its_time_leaves_out_a_test_that_is_too_long() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let warning = |lines: &str, work: u32| {
        let job = folder.path().join("job.toml");
        let text = format!(
            "name = \"job\"\nkind = \"expressions\"\n[expressions]\ncheck = [{lines}]\nwork = {work}\n"
        );
        std::fs::write(&job, text).expect("written");
        let check = last_json(&succeeds(&run(command("coordinator").args(["check", "--json"]).arg(&job))));
        let warnings = check["warnings"].as_array().expect("a list");
        warnings
            .iter()
            .find(|warning| warning["kind"] == "refused_power")
            .map(|warning| warning["message"].to_string())
    };

    let power = "powmod(3, 2^756839 - 2, 2^756839 - 1) == 1";
    for lines in [
        format!("'{power}'"),
        format!("'powmod(3, 2^44497 - 2, 2^44497 - 1) == 1', '{power}'"),
        "'find a in 3..=1000: powmod(a, 2^756839 - 2, 2^756839 - 1) == 1'".to_owned(),
    ] {
        let message = warning(&lines, 1).unwrap_or_else(|| panic!("{lines} gets no warning"));
        assert!(
            message.contains("756839 bits takes about 6 minutes") && message.contains("`work = 10`"),
            "{message}"
        );
    }
    assert_eq!(warning(&format!("'{power}'"), 10), None);
}

#[test]
fn a_check_tells_the_tasks_of_a_long_scan_and_the_size_of_its_certificate() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [job, out] = ["search.toml", "out"].map(|name| folder.path().join(name));
    let statement = "sum(n in 1..=6 * 10^7: n^5 % 30 + n^3 % 7 + n // 3)";
    std::fs::write(&job, job_of(&[statement], "[policy]\nreplicas = 3")).expect("writable");
    let check = last_json(&succeeds(&run(command("coordinator").args(["check", "--json"]).arg(&job))));
    succeeds(&run(command("coordinator")
        .args(["submit", "--embedded", "--no-gpu"])
        .arg(job)
        .arg("--out")
        .arg(&out)));

    let report: Value =
        serde_json::from_slice(&std::fs::read(out.join("report.json")).expect("a report")).expect("JSON");
    assert!(report["tasks"].as_u64() > Some(2), "{report}");
    assert_eq!((&check["tasks"], &check["estimated_tasks"]), (&json!(1), &report["tasks"]));
    let bytes = std::fs::metadata(out.join("certificate.quorate")).expect("a certificate").len();
    let told = check["certificate_bytes"].as_u64().expect("a size");
    assert!((bytes / 2..2 * bytes).contains(&told), "{told} bytes for {bytes}");
}
