//! Tests chains of runs on real workers: each stage reads the accepted output of the one before.

use quorate_tests::{
    cluster::Cluster,
    process::{command, printed, run},
};

use crate::programs::{job, three_and_a_liar, workers};

/// Spins for a while, and writes its input followed by an `x`. It traps if the input has `LIMIT` bytes.
const GROW: &str = r#"(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "\40\00\00\00\ff\00\00\00")
  (func (export "_start") (local $n i32)
    (loop $spin (br_if $spin (i32.lt_u (local.tee $n (i32.add (local.get $n) (i32.const 1))) (i32.const 50000000))))
    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 4)))
    (if (i32.eq (i32.load (i32.const 4)) (i32.const LIMIT)) (then unreachable))
    (i32.store8 offset=64 (i32.load (i32.const 4)) (i32.const 120))
    (i32.store (i32.const 4) (i32.add (i32.load (i32.const 4)) (i32.const 1)))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))"#;

fn chain(cluster: &Cluster, limit: &str, more: &str) -> std::path::PathBuf {
    job(cluster, &GROW.replace("LIMIT", limit), &format!("chain = true\nfirst = 1\nlast = 8\n{more}"))
}

#[test]
fn each_stage_is_voted_on_and_the_value_is_the_last_output() {
    let mut cluster = Cluster::start();
    let _workers = three_and_a_liar(&mut cluster);
    let (code, text) = cluster.submit(&chain(&cluster, "99", "[policy]\nelectorate = \"all\"\n")).wait();
    let results = cluster.results();
    assert_eq!((code, results.value.trim_end()), (Some(0), "xxxxxxxx"), "{text}");
    assert_eq!(results.report["dissenters"][0]["name"], "mallory");
    for arguments in [
        &["verify", "--recheck", "out/certificate.quorate"][..],
        &["verify", "--recheck", "--sample", "3", "out/certificate.quorate"],
        &["check", "own.toml", "--run", "3"],
    ] {
        let output = run(command("coordinator").args(arguments).current_dir(cluster.folder()));
        assert!(output.status.success(), "{}", printed(&output));
        assert!(
            arguments[0] == "verify" || printed(&output).contains("output: xxx\n"),
            "{}",
            printed(&output)
        );
    }
}

#[test]
fn a_killed_worker_costs_one_stage() {
    let mut cluster = Cluster::start();
    let mut first = workers(&mut cluster, &["ada"]);
    let submitted = cluster.submit(&chain(&cluster, "99", "[policy]\nreplicas = 1\n"));
    let done = |status: &serde_json::Value| status["ballots"].as_u64().expect("a count");
    cluster.wait_for_worker("ada", |status| done(status) >= 2);
    first[0].kill();
    let _second = workers(&mut cluster, &["bea"]);
    let (code, text) = submitted.wait();
    assert_eq!((code, cluster.results().value.trim_end()), (Some(0), "xxxxxxxx"), "{text}");
    let [ada, bea] = ["ada", "bea"].map(|name| done(&cluster.worker_status(name)));
    assert_eq!(ada + bea, 8, "no finished stage is repeated");
}

#[test]
fn a_failed_stage_is_named_and_ends_the_chain() {
    let mut cluster = Cluster::start();
    let _workers = workers(&mut cluster, &["ada", "bea"]);
    let (code, text) = cluster.submit(&chain(&cluster, "2", "")).wait();
    let report = cluster.results().report;
    assert_eq!((code, &report["first_refused"][0]["run"]), (Some(3), &"run 3 (3 to 3)".into()), "{text}");
}

#[test]
fn a_chain_goes_on_from_its_accepted_stages_after_a_crash_of_the_coordinator() {
    let mut cluster = Cluster::start();
    let _workers = workers(&mut cluster, &["ada"]);
    let submitted = cluster.submit(&chain(&cluster, "99", "[policy]\nreplicas = 1\n"));
    cluster.wait_for_worker("ada", |status| status["ballots"].as_u64() >= Some(2));
    cluster.crash_coordinator();
    let (code, text) = submitted.wait();
    assert_eq!((code, cluster.results().value.trim_end()), (Some(0), "xxxxxxxx"), "{text}");
    let verified =
        run(command("coordinator").args(["verify", "out/certificate.quorate"]).current_dir(cluster.folder()));
    assert!(verified.status.success() && !printed(&verified).contains("invented"), "{}", printed(&verified));
}
