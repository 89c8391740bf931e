//! Tests the screening of a fleet: bad units are named and put in quarantine, nobody passes without a report, and the
//! job survives its coordinator.
//!
//! Each worker is confined to one or two cores, so that a test costs the same on every machine.
#![cfg(target_os = "linux")]

use std::process::Command;

use quorate_tests::{
    cluster::{Cluster, last_json},
    process::{Process, TIMEOUT, command, printed, run, succeeds, until},
};
use record::certificate::CERTIFICATE_FILE;
use screening::machine::cores::{allowed_cores, confine_to, separate_cores};
use serde_json::Value;
use transport::Opening;
use wire::{
    merkle::Frontier,
    message::{Hello, Introduction, Request, Response, Welcome},
};

use crate::{gateway::Gateway, gpu::no_adapter, machine_screening::preloaded};

/// A bound that no healthy worker reaches, even on a loaded machine.
const LONG_WAIT: &str = "150s";
/// What a worker logs when it begins a screening.
const BEGINS: &str = "screening the cores and cards";
const LAVAPIPE: &str = r#"{"file_format_version": "1.0.0", "ICD": {"library_path": "libvulkan_lvp.so", "api_version": "1.3.0"}}"#;

fn worker_command(cluster: &Cluster, name: &str, flags: &[&str]) -> Command {
    let mut worker = command("worker");
    worker.args([
        "--join",
        &cluster.token("ops", &[]),
        "--name",
        name,
        "--threads",
        "2",
        "--log",
        "worker=debug",
    ]);
    worker.arg("--state-dir").arg(cluster.worker_dir(name)).args(flags);
    worker
}

/// Starts a worker that may use only `cores`. A process inherits them from the thread that starts it.
fn start_on(cores: &[u16], worker: &mut Command) -> Process {
    let start = || {
        confine_to(cores).expect("they are allowed");
        Process::start(worker)
    };
    std::thread::scope(|scope| scope.spawn(start).join().expect("the worker starts"))
}

/// Starts a worker with one core, and waits until the coordinator lists it.
fn small_worker(cluster: &Cluster, name: &str, flags: &[&str]) -> Process {
    let worker = start_on(&allowed_cores()[..1], &mut worker_command(cluster, name, flags));
    until(|| query(cluster, &["workers"]), |workers| workers.iter().any(|listed| listed["name"] == name));
    worker
}

/// Runs a command that prints a list with `--json`.
fn query(cluster: &Cluster, words: &[&str]) -> Vec<Value> {
    serde_json::from_str(&succeeds(&cluster.run_client(&[words, &["--json"]].concat()))).expect("a list")
}

fn start_screening(cluster: &Cluster, flags: &[&str]) -> Process {
    Process::start(cluster.client(&["screen", "--json"]).args(flags))
}

/// Waits for a screening to end with this exit code, and returns its findings.
fn findings(screening: Process, code: i32) -> Value {
    let (found, printed) = screening.wait();
    assert_eq!(found, Some(code), "{printed}");
    last_json(&printed)
}

/// Names the units with this verdict, as in `core 1 of ada`. `name_key` is the field with the worker's name.
fn units_with(verdict: &str, units: &[Value], name_key: &str) -> Vec<String> {
    let text = |unit: &Value, key: &str| unit[key].as_str().expect("a text").to_owned();
    let judged = units.iter().filter(|unit| unit["verdict"] == verdict);
    let mut names: Vec<_> =
        judged.map(|unit| format!("{} of {}", text(unit, "unit"), text(unit, name_key))).collect();
    names.sort();
    names
}

fn found_units(verdict: &str, findings: &Value) -> Vec<String> {
    units_with(verdict, findings["units"].as_array().expect("a list"), "worker")
}

fn recorded_units(verdict: &str, cluster: &Cluster) -> Vec<String> {
    units_with(verdict, &query(cluster, &["workers", "--units"]), "name")
}

fn ledger_lines(cluster: &Cluster) -> Vec<String> {
    let shown = run(command("coordinator").args(["ledger", "show", "--state-dir"]).arg(cluster.state_dir()));
    succeeds(&shown).lines().map(str::to_owned).collect()
}

fn run_without_dissent(cluster: &Cluster, text: &str) {
    let (code, printed) = cluster.submit(&cluster.job_file("following", text)).wait();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(cluster.results().report["dissenters"], Value::Array(Vec::new()));
}

/// Starts the worker `cards`, whose second card is bad.
fn worker_with_two_cards(cluster: &Cluster, core: u16) -> Process {
    let manifests = ["0.json", "1.json"].map(|name| cluster.folder().join(name));
    for manifest in &manifests {
        std::fs::write(manifest, LAVAPIPE).expect("the folder is writable");
    }
    let flags = ["--gpu=0", "--gpu=1", "--misbehave", "faulty-unit=gpu1,tasks=1"];
    let mut worker = worker_command(cluster, "cards", &flags);
    worker.env("VK_ICD_FILENAMES", std::env::join_paths(&manifests).expect("plain paths"));
    start_on(&[core], worker.env("LP_NUM_THREADS", "1"))
}

/// Screens twenty workers, of which one has a bad core, and one may have a bad card. Each bad unit would also get
/// every task of a job wrong.
fn screen_twenty_workers(has_cards: bool) {
    let cluster = Cluster::start();
    let cores: Vec<u16> = separate_cores().into_iter().take(2).collect();
    let last_core = cores[cores.len() - 1];
    let copies = if has_cards { "18" } else { "19" };
    let _healthy = start_on(&cores[..1], &mut worker_command(&cluster, "node", &["--copies", copies]));
    let drill = format!("faulty-unit=core{last_core},lane=1,once-in=50000,tasks=1");
    let _flaky = start_on(&cores, &mut worker_command(&cluster, "flaky", &["--misbehave", &drill]));
    let mut bad = vec![("flaky", format!("core {last_core}"))];
    let _cards = has_cards.then(|| {
        bad.push(("cards", "gpu 1".to_owned()));
        let mut cards = worker_with_two_cards(&cluster, last_core);
        cards.wait_for("joined");
        cards
    });
    until(|| query(&cluster, &["workers"]).len(), |workers| *workers == 20);

    let flags = ["--for", "100ms", "--wait", LONG_WAIT, "--seed", "1", "--out", "screened"];
    let findings = findings(start_screening(&cluster, &flags), 1);
    let bad_names: Vec<String> = bad.iter().map(|(name, unit)| format!("{unit} of {name}")).collect();
    assert_eq!(found_units("fail", &findings), bad_names, "{findings}");
    assert_eq!(found_units("pass", &findings).len(), 18 + cores.len() + usize::from(has_cards), "{findings}");
    for verdict in ["pass", "fail"] {
        assert_eq!(recorded_units(verdict, &cluster), found_units(verdict, &findings));
    }
    let text = std::fs::read_to_string(cluster.folder().join("screened/value.txt")).expect("it is written");
    let headline = text.lines().next().unwrap_or_default();
    assert!(bad_names.iter().all(|name| headline.contains(name)), "{text}");

    let listed = succeeds(&cluster.run_client(&["workers"]));
    let gateway = Gateway::start(&cluster);
    for (name, unit) in bad {
        let below = listed.lines().skip_while(|line| !line.contains(name)).nth(1);
        assert!(below.is_some_and(|line| line.contains(&unit)), "{listed}");
        let end = format!("name=\"{name}\",unit=\"{unit}\"}} 1");
        let is_held = |line: &str| line.starts_with("quorate_unit_quarantined{") && line.ends_with(&end);
        until(|| gateway.with_key("GET /metrics", &[], "").body, |metrics| metrics.lines().any(is_held));
    }

    // On a machine with one core, `flaky` has no other unit.
    let voters = 18 + cores.len();
    let policy = format!("[policy]\nquorum = {voters}\nreplicas = {voters}\n");
    let checks = "[expressions]\nbatch = 1\ncheck = [\"1 < 2\", \"2 < 3\", \"3 < 4\", \"4 < 5\"]\n";
    run_without_dissent(&cluster, &format!("name = \"checks\"\nkind = \"expressions\"\n{checks}{policy}"));
    if has_cards {
        let digits = "[hex-digits]\nconstant = \"pi\"\nafter = 2000\ndigits = 16\n";
        let policy = "[policy]\ndistinct = [\"engine\"]\n";
        run_without_dissent(&cluster, &format!("name = \"hex\"\nkind = \"hex-digits\"\n{digits}{policy}"));
    }
}

#[test]
fn a_bad_core_is_named_among_twenty_workers_and_the_other_core_goes_on_working() {
    screen_twenty_workers(false);
}

#[test]
#[ignore = "long: about a minute"]
fn a_bad_core_and_a_bad_second_card_are_named_among_twenty_workers_and_their_other_units_go_on_working() {
    if !no_adapter() {
        screen_twenty_workers(true);
    }
}

#[test]
fn all_threads_of_a_bad_core_are_held_and_so_is_a_bad_cpu_that_pins_no_threads() {
    let cluster = Cluster::start();
    let library = preloaded("other_cpus", cluster.folder());
    let _faulty = ["obeyed", "refused"].map(|pinning| {
        let mut worker = worker_command(&cluster, pinning, &["--misbehave", "faulty-unit=core3000,tasks=1"]);
        start_on(&allowed_cores()[..1], worker.env("LD_PRELOAD", &library).env("PINNING", pinning))
    });
    let _sound = ["ada", "bea"].map(|name| small_worker(&cluster, name, &[]));
    until(|| query(&cluster, &["workers"]).len(), |workers| *workers == 4);
    let held = || {
        query(&cluster, &["workers", "--units"]).iter().filter(|unit| unit["quarantine"].is_string()).count()
    };
    let job = cluster
        .job_file("sum", "name = \"sum\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 < 2\"]\n");
    for tests in [&[][..], &["--job", job.to_str().expect("UTF-8")]] {
        let flags = [&["--for", "1ms", "--wait", LONG_WAIT], tests].concat();
        let findings = findings(start_screening(&cluster, &flags), 1);
        let failed = ["core 1500 of obeyed", "core 3000 of obeyed", "cpu of refused"];
        assert_eq!(found_units("fail", &findings), failed, "{findings}");
        assert_eq!(held(), 3);
        succeeds(&cluster.run_client(&["readmit", "obeyed", "--unit", "core1500"]));
        succeeds(&cluster.run_client(&["readmit", "refused", "--unit", "cpu"]));
        assert_eq!(held(), 0);
    }
}

#[test]
fn workers_that_hang_are_unknown_even_if_they_have_passed_before() {
    let cluster = Cluster::start();
    let stopped = small_worker(&cluster, "stopped", &[]);
    findings(start_screening(&cluster, &["--for", "1ms", "--wait", LONG_WAIT]), 0);
    let _slow = small_worker(&cluster, "slow", &["--misbehave", "slow=1h"]);
    stopped.suspend();
    let findings = findings(start_screening(&cluster, &["--for", "1ms", "--wait", "500ms"]), 3);
    let core = allowed_cores()[0];
    let unknown = [format!("core {core} of slow"), format!("core {core} of stopped")];
    assert_eq!(found_units("unknown", &findings), unknown);
    assert_eq!(recorded_units("unknown", &cluster), unknown);
}

#[test]
fn a_screening_goes_on_after_a_crash_of_its_coordinator_and_is_recorded_once() {
    let mut cluster = Cluster::start();
    let mut early = small_worker(&cluster, "early", &[]);
    let mut late = small_worker(&cluster, "late", &[]);
    let screening = start_screening(&cluster, &["--for", "1h", "--wait", LONG_WAIT]);
    early.wait_for(BEGINS);
    late.wait_for(BEGINS);
    // A worker that is told to stop reports first, so the next leader finds one report and one open task.
    early.terminate();
    until(|| query(&cluster, &["status"]), |jobs| jobs.iter().any(|job| job["progress"]["accepted"] == 1));
    early.wait();
    cluster.crash_coordinator();
    late.wait_for("the running computation continues");
    screening.interrupt();
    let findings = findings(screening, 0);

    cluster.crash_coordinator();
    let rounds = |units: &[Value]| units.iter().filter_map(|unit| unit["rounds"].as_u64()).sum::<u64>();
    let recorded = query(&cluster, &["workers", "--units"]);
    assert_eq!(units_with("pass", &recorded, "name").len(), 2, "{recorded:?}");
    assert_eq!(rounds(&recorded), rounds(findings["units"].as_array().expect("a list")));
}

#[test]
fn an_idle_screening_yields_while_another_job_has_a_lease() {
    let cluster = Cluster::start();
    let mut idle = small_worker(&cluster, "idle", &[]);
    let screening = start_screening(&cluster, &["--idle", "--for", "1h", "--wait", LONG_WAIT]);
    idle.wait_for(BEGINS);
    let check = "kind = \"expressions\"\n[expressions]\ncheck = [\"1 < 2\"]\n";
    run_without_dissent(&cluster, &format!("name = \"first\"\n{check}[policy]\ntolerate = 0\n"));

    // The task stays with a worker that is not screened, so only the coordinator can make the other one yield.
    succeeds(&cluster.run_client(&["drain", "idle"]));
    let _slow = small_worker(&cluster, "slow", &["--misbehave", "slow=1h"]);
    let _other = cluster.submit(&cluster.job_file("other", &format!("name = \"other\"\n{check}")));
    let yields =
        |jobs: &Vec<Value>| jobs.iter().any(|job| job["progress"]["waiting"] == "it yields to other jobs");
    until(
        || query(&cluster, &["status"]),
        |jobs| jobs.iter().any(|job| job["name"] == "other") && yields(jobs),
    );
    succeeds(&cluster.run_client(&["abandon", "other"]));
    until(|| query(&cluster, &["status"]), |jobs| !yields(jobs));
    screening.interrupt();
    // At the lowest priority, a core that other tests keep busy may not complete its tests in time.
    let (code, printed) = screening.wait();
    assert!(code == Some(0) || code == Some(3), "{printed}");
    assert!(last_json(&printed)["units"][0]["unit"].is_string(), "{printed}");
}

#[test]
fn the_ledger_and_the_certificate_do_not_grow_with_the_duration() {
    let cluster = Cluster::start();
    let _worker = small_worker(&cluster, "ada", &[]);
    let mut entries = ledger_lines(&cluster).len();
    let [short, long] = ["1ms", "1500ms"].map(|duration| {
        findings(start_screening(&cluster, &["--for", duration, "--wait", LONG_WAIT, "--out", duration]), 0);
        let before = std::mem::replace(&mut entries, ledger_lines(&cluster).len());
        let certificate = cluster.folder().join(duration).join(CERTIFICATE_FILE);
        (entries - before, std::fs::metadata(certificate).expect("it is written").len())
    });
    assert_eq!([short.0, long.0], [4, 4], "the submission, the report, the units' records and the end");
    assert!(long.1 < 2 * short.1, "{short:?} and {long:?}");
}

#[test]
fn only_the_operator_starts_a_screening() {
    let cluster = Cluster::start();
    let _worker = small_worker(&cluster, "ada", &[]);
    let mut screen = command("coordinator");
    screen.args(["screen", "--for", "1ms", "--coordinator", &cluster.token("guest", &["--client"])]);
    let refused =
        run(screen.env("XDG_STATE_HOME", cluster.folder().join("guest")).current_dir(cluster.folder()));
    assert_eq!(refused.status.code(), Some(3), "{refused:?}");
    assert!(printed(&refused).contains("only the coordinator's operator may start"), "{refused:?}");
    assert_eq!(query(&cluster, &["status"]), Vec::<Value>::new());
}

#[test]
fn a_screening_is_refused_while_a_standby_could_not_read_its_records() {
    let cluster = Cluster::start();
    let _worker = small_worker(&cluster, "ada", &[]);
    let key = transport::identity::load_or_create(&cluster.state_dir()).expect("the operator's key");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let standby =
            transport::connect(&key, key.node_id(), cluster.address(), TIMEOUT).await.expect("it listens");
        let hello = Hello::new(None, Introduction::Client);
        let mut control = standby.open_stream(&Opening::Control(hello)).await.expect("a first stream");
        let _: Welcome = control.reader.require_within(TIMEOUT).await.expect("an answer");
        let follow = Request::FollowLedger {
            copy: Frontier::default().root(),
            awaited_bytes: 0,
            reads_units: false,
            reads_participants: false,
            entry_level: 0,
        };
        let mut stream = standby.open_stream(&Opening::Request(follow)).await.expect("a stream");
        // Any answer shows that the coordinator has seen the request.
        let _ = stream.reader.require_within::<Response>(TIMEOUT).await;
    });
    let refused = cluster.run_client(&["screen", "--for", "1ms"]);
    assert_eq!(refused.status.code(), Some(3), "{refused:?}");
    assert!(printed(&refused).contains("too old to read the records"), "{refused:?}");
}
