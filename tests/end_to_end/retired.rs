//! Tests that retired job keys and flags still work, through the mechanisms that replace them, and print one
//! warning.

use std::{
    fs,
    process::{Command, Output},
};

use quorate_tests::{
    cluster::{Cluster, ResultFiles, WorkerSpec},
    process::{command, printed, run, succeeds},
};
use serde_json::Value;

fn succeeds_with_one_warning(output: &Output) -> String {
    assert_eq!(printed(output).matches("retired").count(), 1, "{}", printed(output));
    succeeds(output)
}

#[test]
fn sealed_and_adaptive_jobs_are_recorded_as_equivalent_plain_votes() {
    for (keys, quorum) in
        [("sealed = true", 2), ("adaptive = true\nfaulty = 0.01", 4), ("adaptive = true", 14)]
    {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let job = format!(
            "name = \"old\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 5\n[policy]\n{keys}\n"
        );
        fs::write(folder.path().join("old.toml"), job).expect("a file");
        let coordinator = |words: &[&str]| run(command("coordinator").args(words).current_dir(folder.path()));
        succeeds_with_one_warning(&coordinator(&[
            "submit",
            "--embedded",
            "--priority",
            "low",
            "old.toml",
            "--out",
            "out",
        ]));
        let ResultFiles { value, report, .. } = ResultFiles::read(&folder.path().join("out"));
        assert!(
            value == "3.14159" && report["policy"]["sealed"] == false && report["policy"]["quorum"] == quorum,
            "{report}"
        );
        assert!(
            succeeds(&coordinator(&["verify", "out/certificate.quorate"]))
                .contains(&format!("at least {quorum} workers"))
        );
        let mut second = Command::new("python3");
        second.args(["-B", "-m", "quorate.verifier", "out/certificate.quorate"]).current_dir(folder.path());
        succeeds(&run(
            second.env("PYTHONPATH", concat!(env!("CARGO_MANIFEST_DIR"), "/../clients/python/src"))
        ));
    }
}

#[test]
fn policies_are_compared() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let plot = folder.path().join("costs.svg");
    let output = run(command("coordinator")
        .args(["simulate", "--policies", "--tasks", "2000", "--json", "--plot"])
        .arg(&plot));
    let rows: Value = serde_json::from_str(&succeeds_with_one_warning(&output)).expect("JSON");
    let figure = |row: usize, name: &str| rows[row]["ways"][3][name].as_f64().expect("a number");
    assert!(figure(0, "wrong") < 1.0, "one colluder has no majority");
    assert!(figure(2, "overhead") < 0.1 && figure(0, "overhead") >= 2.0);
    // At least two of three replicas collude with a probability of 2.6%.
    assert!((0.015..0.04).contains(&figure(3, "error")), "{rows}");
    assert!(fs::read_to_string(plot).expect("a plot").contains("audited"));
}

#[test]
fn the_sealed_benchmark_and_the_retired_drills_run() {
    succeeds_with_one_warning(&run(command("coordinator").args([
        "bench",
        "agreement",
        "--only",
        "single",
        "--items",
        "10",
        "--rounds",
        "1",
        "--sealed",
    ])));
    let cluster = Cluster::start();
    for (name, drill, replacement) in [
        ("a", "replay", "equivocate"),
        ("b", "series-bit-flip", "wrong-always"),
        ("c", "series-bit-flip=lasting", "wrong-always"),
    ] {
        let mut worker = cluster.spawn_worker(&WorkerSpec {
            name,
            operator: name,
            misbehave: Some(drill),
            ..WorkerSpec::default()
        });
        assert!(worker.wait_for("is retired").contains(replacement));
        worker.wait_for("joined");
    }
}
