//! Tests `coordinator screen --job`, which screens with the tasks of a user's job.
#![cfg(target_os = "linux")]

use std::path::Path;

use quorate_tests::{
    cluster::{Cluster, WorkerGpuUse, WorkerSpec},
    process::{command, printed, run, succeeds},
};
use screening::machine::cores::{allowed_cores, topology};
use serde_json::Value;
use wire::unit::Unit;

use crate::gpu::no_adapter;

const EMPTY_PROGRAM: &str = r#"(module (memory (export "memory") 1) (func (export "_start")))"#;

/// Returns the exit code and the units of a screening.
fn screen(cluster: &Cluster, job: &Path) -> (Option<i32>, Vec<Value>) {
    let job = job.to_str().expect("UTF-8");
    let output = cluster.run_client(&["screen", "--job", job, "--for", "300ms", "--wait", "5m", "--json"]);
    let report: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", printed(&output)));
    (output.status.code(), report["units"].as_array().expect("a list of units").clone())
}

fn worker(name: &str) -> WorkerSpec<'_> {
    WorkerSpec { name, operator: "tests", ..WorkerSpec::default() }
}

#[test]
fn a_core_that_gets_the_tasks_of_a_job_wrong_is_named() {
    let mut cluster = Cluster::start();
    let core = allowed_cores()[0];
    let drill = format!("faulty-unit=core{core},tasks=1");
    let _honest = cluster.honest_workers(&["ada", "bea"]);
    let _faulty = cluster.worker(&WorkerSpec { misbehave: Some(&drill), ..worker("cai") });
    let job = cluster
        .job_file("it's", "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 5000\n");

    let (status, units) = screen(&cluster, &job);
    assert_eq!(status, Some(1), "{units:?}");
    for unit in &units {
        let named: Unit = serde_json::from_value(unit["unit"].clone()).expect("a unit");
        let fails = unit["worker"] == "cai" && topology().share_hardware(named, Unit::Core(core));
        let is_faulty = fails && named == Unit::Core(core);
        assert_eq!(unit["verdict"], if fails { "fail" } else { "pass" }, "{unit}");
        assert_eq!(unit.to_string().contains(r"coordinator screen --job='"), is_faulty, "{unit}");
    }
    let certificate = cluster.folder().join("results/screening/certificate.quorate");
    let verified = run(command("coordinator").arg("verify").arg(certificate));
    assert!(printed(&verified).contains(&format!("core {core} of cai")), "{}", printed(&verified));
}

#[test]
fn a_program_screens_the_workers_that_run_programs_and_the_others_are_unknown() {
    let mut cluster = Cluster::start();
    let _with = ["ada", "bea"].map(|name| cluster.worker(&WorkerSpec { programs: true, ..worker(name) }));
    let _without = cluster.worker(&worker("cai"));
    std::fs::write(cluster.folder().join("empty.wat"), EMPTY_PROGRAM).expect("writable");
    std::fs::write(cluster.folder().join("table.txt"), "a piece").expect("writable");
    let table = "[program]\nfile = \"empty.wat\"\ndata = [\"table.txt\"]\n";
    let job = cluster.job_file("empty", &format!("name = \"empty\"\nkind = \"program\"\n{table}"));

    let (status, units) = screen(&cluster, &job);
    assert_eq!(status, Some(3), "{units:?}");
    for unit in &units {
        assert_eq!(unit["verdict"], if unit["worker"] == "cai" { "unknown" } else { "pass" }, "{unit}");
        assert_eq!(unit.to_string().contains("--programs"), unit["worker"] == "cai", "{unit}");
    }
}

#[test]
fn a_worker_that_cannot_run_the_job_does_not_cut_an_idle_screening_short() {
    let mut cluster = Cluster::start();
    let _without = cluster.worker(&worker("cai"));
    std::fs::write(cluster.folder().join("empty.wat"), EMPTY_PROGRAM).expect("writable");
    let job = "name = \"empty\"\nkind = \"program\"\n[program]\nfile = \"empty.wat\"\n";
    let job = cluster.job_file("empty", job);
    let job = job.to_str().expect("UTF-8");

    let output = cluster.run_client(&["screen", "--idle", "--job", job, "--for", "3s", "--wait", "5m"]);
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    assert_eq!(
        printed(&output).matches("Ctrl-C ends it").count(),
        1,
        "one job lasts all the time: {output:?}"
    );
}

#[test]
fn a_card_is_screened_only_if_the_job_has_a_kernel() {
    if no_adapter() {
        return;
    }
    let mut cluster = Cluster::start();
    let _honest = cluster.honest_workers(&["ada", "bea"]);
    let faulty =
        WorkerSpec { gpu: WorkerGpuUse::WhereFaster, misbehave: Some("gpu-bit-flip"), ..worker("cai") };
    let _faulty = cluster.worker(&faulty);
    let is_card = |unit: &Value| unit["unit"].as_str().is_some_and(|unit| unit.starts_with("gpu"));

    let plain =
        cluster.job_file("e", "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 50\n");
    let text = succeeds(&cluster.run_client(&[
        "screen",
        "--for",
        "1ms",
        "--wait",
        "5m",
        "--job",
        plain.to_str().expect("UTF-8"),
    ]));
    assert!(text.contains("the cards: no task of the job runs wholly on a card"), "{text}");

    let table = "[hex-digits]\nconstant = \"pi\"\nafter = 1000\ndigits = 16\n";
    let (status, units) = screen(
        &cluster,
        &cluster.job_file("hex", &format!("name = \"hex\"\nkind = \"hex-digits\"\n{table}")),
    );
    assert_eq!(status, Some(1), "{units:?}");
    for unit in &units {
        assert_eq!(unit["verdict"], if is_card(unit) { "fail" } else { "pass" }, "{unit}");
    }
}
