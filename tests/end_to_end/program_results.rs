//! Tests what the user of a program gets back: its runs over HTTP, its output files, and the recheck of its
//! certificate. Also tests the flags with which a script starts a cluster of its own.

use std::{
    fs,
    path::Path,
    process::{Output, Stdio},
};

use data_encoding::BASE64;
use job::{
    outcome::Outcome,
    programs::{OutputFile, Run},
};
use quorate_tests::{
    cluster::{Cluster, last_json},
    process::{command, executable, printed, run, succeeds, until},
};
use serde_json::{Value, json};
use user_files::{
    job_file::CheckedJob,
    kinds::run_outputs::{OutputComparison, OutputWriter},
};

use crate::{
    gateway::Gateway,
    programs::{ECHO, job, workers},
};

/// Copies its line to its output and to the file `proof`. A line that begins with `x` makes it exit with 7, and one
/// that begins with `z` makes it run for ever.
const BY_LINE: &str = r#"(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "\40\00\00\00\00\f0\00\00") (data (i32.const 32) "proof")
  (func (export "_start")
    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 4)))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
    (drop (call $open (i32.const 3) (i32.const 0) (i32.const 32) (i32.const 5) (i32.const 1) (i64.const 64) (i64.const 0)
      (i32.const 0) (i32.const 12)))
    (drop (call $write (i32.load (i32.const 12)) (i32.const 0) (i32.const 1) (i32.const 8)))
    (if (i32.eq (i32.load8_u (i32.const 64)) (i32.const 120)) (then (call $exit (i32.const 7))))
    (loop $ever (br_if $ever (i32.eq (i32.load8_u (i32.const 64)) (i32.const 122))))))"#;

const WITH_PROOF: &str = "lines = \"lines.txt\"\noutputs = [\"proof\"]\n";

fn submit_detached(cluster: &Cluster, program: &str, lines: &str, keys: &str) -> String {
    fs::write(cluster.folder().join("lines.txt"), lines).expect("writable");
    let path = job(cluster, program, keys);
    let submitted = cluster.run_client(&["submit", path.to_str().expect("UTF-8"), "--detach", "--json"]);
    last_json(&succeeds(&submitted))["job_id"].as_str().expect("an id").to_owned()
}

fn page(gateway: &Gateway, job: &str, from: u64) -> Value {
    gateway.with_key(&format!("GET /api/v1/jobs/{job}/runs?from={from}"), &[], "").json()
}

/// Reads pages until there are `count` runs.
fn first_runs(gateway: &Gateway, job: &str, count: usize) -> Vec<Value> {
    let mut runs = Vec::new();
    let read = || {
        let page = page(gateway, job, runs.len() as u64 + 1);
        runs.extend(page["runs"].as_array().into_iter().flatten().cloned());
        runs.len()
    };
    until(read, |read| *read >= count);
    runs
}

#[test]
fn runs_arrive_in_order_while_the_job_is_open_and_none_is_left_out_after_its_end() {
    let mut cluster = Cluster::start();
    let _workers = workers(&mut cluster, &["ada", "bea", "cai"]);
    let gateway = Gateway::start(&cluster);
    // This outcome is too long to travel with a ballot, so it reaches the coordinator after its verdict.
    let long = "a".repeat(5000) + "\n";
    let keys = format!("{WITH_PROOF}batch = 2\ninstructions = 100_000_000_000_000\n");
    let job = submit_detached(&cluster, BY_LINE, &format!("{long}x\nz\n"), &keys);

    let long = BASE64.encode(long.as_bytes());
    let runs = first_runs(&gateway, &job, 2);
    let answer = json!({
        "run": 1, "is_accepted": true, "exit_code": 0, "refused": null, "limit": null,
        "output": long, "files": { "proof": long },
    });
    assert_eq!(runs[0], answer);
    let refused = json!({
        "run": 2, "is_accepted": true, "exit_code": 7, "refused": "it ended with the code 7", "limit": null,
        "output": BASE64.encode(b"x\n"), "files": {},
    });
    assert_eq!(runs[1], refused);
    assert_eq!(
        page(&gateway, &job, 2),
        json!({ "runs": [refused], "next": 3, "total": 3, "is_over": false })
    );

    succeeds(&cluster.run_client(&["abandon", &job]));
    let all = first_runs(&gateway, &job, 3);
    assert!(all[2]["is_accepted"] == false && all[2]["refused"].is_string(), "{}", all[2]);
    drop(gateway);
    cluster.crash_coordinator();
    let gateway = Gateway::start(&cluster);
    assert_eq!(page(&gateway, &job, 1), json!({ "runs": all, "next": 4, "total": 3, "is_over": true }));
    assert_eq!(page(&gateway, &job, u64::MAX)["runs"], json!([]));

    let status = |path: &str| gateway.with_key(&format!("GET /api/v1/jobs/{path}"), &[], "").status;
    assert_eq!(status(&format!("{job}/runs?from=0")), 400);
    assert_eq!(status("none/runs"), 404);
    succeeds(&cluster.run_client(&["submit", "arithmetic", "--detach"]));
    assert_eq!(status("arithmetic/runs"), 409);
    succeeds(&cluster.run_client(&["forget", &job]));
    assert_eq!(status(&format!("{job}/runs")), 409);
}

#[test]
fn a_fold_lists_the_runs_that_it_folds_and_a_task_without_an_outcome_says_why() {
    let mut cluster = Cluster::start();
    let _workers = workers(&mut cluster, &["ada", "bea", "cai"]);
    let gateway = Gateway::start(&cluster);
    let final_page = |job: &str| until(|| page(&gateway, job, 1), |page| page["is_over"] == true);

    let folded =
        final_page(&submit_detached(&cluster, ECHO, "a\nb\n", "lines = \"lines.txt\"\nfold = true\n"));
    let outputs: Vec<&Value> =
        folded["runs"].as_array().expect("runs").iter().map(|run| &run["output"]).collect();
    assert_eq!(outputs, [&BASE64.encode(b"a\n"), &BASE64.encode(b"b\n")]);
    assert_eq!(folded["total"], 2);

    let failed = final_page(&submit_detached(&cluster, "(module)", "", "first = 1\nlast = 2\nbatch = 2\n"));
    for run in [&failed["runs"][0], &failed["runs"][1]] {
        let reason = run["refused"].as_str().unwrap_or_default();
        assert!(run["is_accepted"] == false && reason.starts_with("no worker could run it: "), "{failed}");
    }
}

#[test]
fn a_long_task_is_spread_over_pages() {
    let mut cluster = Cluster::start();
    let _workers = workers(&mut cluster, &["ada", "bea", "cai"]);
    let gateway = Gateway::start(&cluster);
    let lines = ["a", "b", "c"].map(|letter| letter.repeat(wire::limits::RUNS_PAGE_BYTES / 2) + "\n");
    let job = submit_detached(
        &cluster,
        ECHO,
        &lines.concat(),
        "lines = \"lines.txt\"\nbatch = 3\noutput_kib = 4096\n",
    );

    let runs = first_runs(&gateway, &job, 3);
    assert!(runs.iter().zip(&lines).all(|(run, line)| run["output"] == BASE64.encode(line.as_bytes())));
    assert_eq!(page(&gateway, &job, 1)["next"], 3);
}

fn write_job(folder: &Path, lines: &str) {
    let write = |name: &str, text: &str| fs::write(folder.join(name), text).expect("writable");
    write("p.wat", BY_LINE);
    write("lines.txt", lines);
    write("p.toml", &format!("name = \"p\"\nkind = \"program\"\n[program]\nfile = \"p.wat\"\n{WITH_PROOF}"));
}

fn assert_ends(output: &Output, code: i32, words: &str) {
    let text = printed(output);
    assert!(output.status.code() == Some(code) && text.contains(words), "{}: {text}", output.status);
}

#[test]
fn output_files_are_written_for_each_run_and_verify_notices_every_change() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = |path: &str| folder.path().join(path);
    let here = |name: &str, arguments: &[&str]| run(command(name).args(arguments).current_dir(&folder));
    let submit = || here("coordinator", &["submit", "p.toml", "--embedded", "--out", "out"]);
    let verify = || here("coordinator", &["verify", "out/certificate.quorate"]);
    write_job(folder.path(), "one\ntwo\nthree\n");
    assert_ends(&submit(), 0, "3 output files in out/outputs");
    write_job(folder.path(), "uno\ndue\n");
    assert_ends(&submit(), 0, "2 output files in out/outputs");
    assert_eq!(fs::read_to_string(at("out/outputs/2/proof")).expect("it is written"), "due\n");
    assert!(!at("out/outputs/3").exists());
    assert_ends(&here("coordinator", &["check", "p.toml"]), 0, "file: proof, 4 bytes");
    assert_ends(
        &here("worker", &["compute", "p.toml", "--out", "alone"]),
        0,
        "2 output files in alone.outputs",
    );
    assert_eq!(fs::read_to_string(at("alone.outputs/1/proof")).expect("it is written"), "uno\n");

    assert_ends(&verify(), 0, "has the 2 accepted output files");
    assert_ends(&here("coordinator", &["verify", "out"]), 0, "value.txt is the accepted value");
    fs::write(at("out/outputs/2/notes"), "mine").expect("writable");
    assert_ends(&verify(), 1, "2/notes is not among the accepted output files");
    fs::write(at("out/outputs/2/proof"), "duo\n").expect("writable");
    assert_ends(&verify(), 1, "2/proof is not the accepted output file: they part at byte 2");
    fs::remove_file(at("out/outputs/1/proof")).expect("it exists");
    assert_ends(&verify(), 1, "1/proof is missing");
    fs::remove_dir_all(at("out/outputs")).expect("it exists");
    assert_ends(&verify(), 0, "no folder `outputs` is beside the certificate");
}

#[test]
fn no_path_of_an_output_file_leaves_the_folder_or_replaces_a_file() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    write_job(folder.path(), "one\n");
    let plan = CheckedJob::read(&folder.path().join("p.toml"), |_| {}).expect("a valid job").plan;
    let absolute = folder.path().join("absolute").display().to_string();
    let long = "n".repeat(300);
    let paths = ["a", "a", "a/b", "../../climbed", &absolute, "", ".", "b//c", "nul\0", &long];
    let file = |(path, number): (&&str, u8)| OutputFile { path: (*path).to_owned(), bytes: vec![number] };
    let files = paths.iter().zip(1..).map(file).collect();
    let outcome = Outcome::Runs(vec![Run::Finished { code: 0, is_answer: true, output: Vec::new(), files }]);

    let outputs = folder.path().join("outputs");
    let mut writer =
        OutputWriter::create(&plan, outputs.clone()).expect("a new folder").expect("it has outputs");
    writer.add(0, &outcome).expect("every file has a place");
    assert_eq!(writer.finish().renamed, 9);
    assert_eq!(fs::read(outputs.join("1/a")).expect("it is written"), [1]);
    assert_eq!(fs::read(outputs.join("1.renamed/4")).expect("it is written"), [4]);
    assert_eq!(fs::read_dir(&folder).expect("it is readable").count(), 4);
    let mut comparison = OutputComparison::of(&plan, outputs).expect("the folder exists");
    comparison.add(0, &outcome);
    assert_eq!(comparison.finish().expect("they are the same"), 10);
}

#[test]
fn a_recheck_that_this_machine_cannot_do_is_not_checked() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a temporary folder");
    write_job(folder.path(), "one\n");
    succeeds(&run(command("coordinator")
        .args(["submit", "p.toml", "--embedded", "--out", "out"])
        .current_dir(&folder)));
    let lone = folder.path().join("coordinator");
    let original = executable("coordinator");
    fs::hard_link(&original, &lone).or_else(|_| fs::copy(&original, &lone).map(drop)).expect("writable");
    let assert_unchecked = || {
        for more in [&[][..], &["--sample", "1"]] {
            let mut verify = std::process::Command::new(&lone);
            let output =
                run(verify.args(["verify", "out", "--recheck", "--json"]).args(more).current_dir(&folder));
            assert_ends(&output, 6, "error: not checked: ");
            let found = last_json(&printed(&output));
            assert!(found["holds"].is_null() && found["checked"] == false, "{found}");
        }
    };
    assert_unchecked();
    // This file does not start.
    fs::write(folder.path().join("quorate-sandbox"), "").expect("writable");
    assert_unchecked();
}

#[test]
fn an_attached_coordinator_and_worker_end_when_their_input_closes() {
    let cluster = Cluster::start();
    let mut coordinator = command("coordinator");
    coordinator.args(["serve", "--listen", "127.0.0.1:0", "--await-all-workers"]);
    let mut worker = command("worker");
    worker.args(["--join", &cluster.token("ada", &[])]);
    for (name, mut attached) in [("other", coordinator), ("ada", worker)] {
        attached.args(["--attached", "--log", "error"]).arg("--state-dir").arg(cluster.folder().join(name));
        let mut child = attached.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().expect("it starts");
        drop(child.stdin.take());
        let ended = until(|| child.try_wait().expect("it is a child"), Option::is_some);
        assert!(ended.is_some_and(|status| status.success()), "{name}");
    }
}
