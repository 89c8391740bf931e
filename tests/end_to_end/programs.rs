//! Tests user programs on real workers: opting in, lying workers, killed workers, and the inputs that a
//! program receives.

use std::{fs, path::Path};

use quorate_tests::{
    cluster::{Cluster, ResultFiles, WorkerSpec, last_json},
    poll::Polling,
    process::{Process, command, printed, run, until},
};

/// A program that copies its input to its output.
pub(crate) const ECHO: &str = "(module
  (import \"wasi_snapshot_preview1\" \"fd_read\" (func $read (param i32 i32 i32 i32) (result i32)))
  (import \"wasi_snapshot_preview1\" \"fd_write\" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export \"memory\") 2)
  (func (export \"_start\")
    (loop $more
      (i32.store (i32.const 0) (i32.const 1024))
      (i32.store (i32.const 4) (i32.const 60000))
      (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))
      (i32.store (i32.const 4) (i32.load (i32.const 8)))
      (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 12)))
      (br_if $more (i32.load (i32.const 8))))))";

/// A checker that succeeds if its input is the same three-byte line twice.
const IS_SAME: &str = "(module
  (import \"wasi_snapshot_preview1\" \"fd_read\" (func $read (param i32 i32 i32 i32) (result i32)))
  (memory (export \"memory\") 1)
  (func $line (param $at i32) (result i32) (i32.and (i32.load (local.get $at)) (i32.const 0xffffff)))
  (func (export \"_start\")
    (i32.store (i32.const 0) (i32.const 64))
    (i32.store (i32.const 4) (i32.const 9))
    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))
    (if (i32.ne (call $line (i32.const 64)) (call $line (i32.const 67))) (then unreachable))))";

fn programs() -> String {
    let jobs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../jobs/programs.wat");
    fs::read_to_string(jobs).expect("the programs of the ready-made jobs")
}

/// Writes a job file and its program to the cluster's directory.
pub(crate) fn job(cluster: &Cluster, program: &str, keys: &str) -> std::path::PathBuf {
    fs::write(cluster.folder().join("program.wat"), program).expect("writable");
    let text = format!("name = \"own\"\nkind = \"program\"\n[program]\nfile = \"program.wat\"\n{keys}");
    cluster.job_file("own", &text)
}

pub(crate) fn workers(cluster: &mut Cluster, names: &[&str]) -> Vec<Process> {
    let specs =
        names.iter().map(|name| WorkerSpec { name, operator: name, programs: true, ..WorkerSpec::default() });
    specs.map(|spec| cluster.worker(&spec)).collect()
}

/// Starts three honest workers, and mallory, which falsifies every outcome.
pub(crate) fn three_and_a_liar(cluster: &mut Cluster) -> Vec<Process> {
    let mut started = workers(cluster, &["ada", "bea", "cai"]);
    started.push(cluster.worker(&WorkerSpec {
        name: "mallory",
        operator: "mallory",
        programs: true,
        misbehave: Some("wrong-always"),
        ..WorkerSpec::default()
    }));
    started
}

fn recheck(folder: &Path) {
    for more in [&[][..], &["--sample", "1000"]] {
        let certificate = folder.join("certificate.quorate");
        let verified = run(command("coordinator").args(["verify", "--recheck"]).arg(certificate).args(more));
        assert!(verified.status.success(), "{}", String::from_utf8_lossy(&verified.stderr));
    }
}

#[test]
fn a_liar_about_a_program_is_outvoted_and_corrected_and_a_recheck_reruns_it() {
    let mut cluster = Cluster::start();
    let _workers = three_and_a_liar(&mut cluster);
    let keys = "arguments = [\"collatz\"]\nfirst = 1\nlast = 2_000\nstep = 500\nfold = true\n[policy]\nelectorate = \"all\"\n";
    let (code, printed) = cluster.submit(&job(&cluster, &programs(), keys)).wait();
    assert_eq!(code, Some(0), "{printed}");
    let ResultFiles { value, report, .. } = cluster.results();
    assert_eq!(value, "1161 181\n");
    let dissenter = &report["dissenters"][0];
    assert_eq!(
        (&dissenter["name"], &dissenter["dissents"]),
        (&"mallory".into(), &dissenter["corrected"]),
        "{report}"
    );
    recheck(&cluster.folder().join("out"));
}

#[test]
fn a_job_with_a_program_waits_for_workers_that_allow_it() {
    let mut cluster = Cluster::start();
    let _plain = cluster.honest_workers(&["ada", "bea", "cai"]);
    let keys = "arguments = [\"sieve\"]\nfirst = 1\nlast = 100\n";
    let submitted = cluster.submit(&job(&cluster, &programs(), &format!("{keys}step = 100\n")));
    let waits = || String::from_utf8_lossy(&cluster.run_client(&["status", "--json"]).stdout).into_owned();
    let mut polling = Polling::within(quorate_tests::process::TIMEOUT);
    while !waits().contains("waits for a worker that runs programs: none of the 3 here does") {
        assert!(polling.pause(), "{}", waits());
    }
    let _able = workers(&mut cluster, &["dan", "eva"]);
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(cluster.results().value, "25\n");
}

#[test]
fn a_worker_that_is_killed_while_it_runs_a_program_delays_the_job_and_changes_nothing() {
    let mut cluster = Cluster::start();
    let mut program_workers = workers(&mut cluster, &["ada", "bea", "cai"]);
    let keys = "arguments = [\"sieve\"]\nfirst = 1\nlast = 400_000_000\nstep = 100_000_000\nfold = true\n";
    let submitted = cluster.submit(&job(&cluster, &programs(), keys));
    cluster.wait_for_worker("cai", |worker| worker["leases"].as_u64() > Some(0));
    program_workers.pop().expect("three").kill();
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(cluster.results().value, "21336326\n");
}

#[test]
fn one_worker_runs_a_program_and_auditors_reject_wrong_output() {
    let mut cluster = Cluster::start();
    let _workers = three_and_a_liar(&mut cluster);
    fs::write(cluster.folder().join("check.wat"), IS_SAME).expect("writable");
    fs::write(cluster.folder().join("inputs.txt"), "42\n".repeat(12)).expect("writable");
    let keys = "check = \"check.wat\"\nlines = \"inputs.txt\"\n[policy]\nmode = \"audited\"\n";
    let (code, printed) = cluster.submit(&job(&cluster, ECHO, keys)).wait();
    assert_eq!(code, Some(0), "{printed}");
    let results = cluster.results();
    assert_eq!(results.value, "42\n".repeat(12));
    assert!(results.report["audits"]["passes"].as_u64() >= Some(12), "{}", results.report["audits"]);
    recheck(&cluster.folder().join("out"));
}

/// Runs an echo job in `folder` on an embedded cluster, and returns its value.
fn submit(folder: &Path, keys: &str) -> String {
    fs::write(folder.join("echo.wat"), ECHO).expect("writable");
    let text = format!("name = \"own\"\nkind = \"program\"\n[program]\nfile = \"echo.wat\"\n{keys}");
    fs::write(folder.join("own.toml"), text).expect("writable");
    let mut submit = command("coordinator");
    submit.args(["submit", "--embedded", "own.toml", "--out", "out", "--json"]).current_dir(folder);
    let output = run(&mut submit);
    assert_eq!(last_json(&String::from_utf8_lossy(&output.stdout))["status"], "reconciled");
    let value = ResultFiles::read(&folder.join("out")).value;
    assert_eq!(output.status.code(), Some(if value.contains("refused: ") { 3 } else { 0 }), "{output:?}");
    fs::remove_dir_all(folder.join("out")).expect("it was written");
    value
}

#[test]
fn inputs_are_the_same_however_they_were_saved() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let text = "\u{feff}one\r\n\r\n  two # no comment\r\n\t\r\nthree";
    fs::write(folder.path().join("lines.txt"), text).expect("writable");
    assert_eq!(submit(folder.path(), "lines = \"lines.txt\"\n"), "one\n  two # no comment\nthree\n");

    let inputs = folder.path().join("inputs");
    fs::create_dir(&inputs).expect("writable");
    for (name, bytes) in [("b.bin", &b"\0\x01\r\n"[..]), ("a.txt", b"first "), (".DS_Store", b"hidden")] {
        fs::write(inputs.join(name), bytes).expect("writable");
    }
    assert_eq!(submit(folder.path(), "folder = \"inputs\"\n"), "first \0\x01\r\n");
}

#[test]
fn a_run_over_its_limit_is_refused_by_all_workers_alike() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("lines.txt"), format!("short\n{}\n", "x".repeat(2000))).expect("writable");
    assert_eq!(
        submit(folder.path(), "lines = \"lines.txt\"\noutput_kib = 1\n"),
        "short\nrefused: it wrote more than it may; raise `output_kib`\n"
    );
}

#[test]
fn a_program_is_tried_before_it_is_submitted() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let check = |program: &str| {
        fs::write(folder.path().join("own.wat"), program).expect("writable");
        let text = "name = \"own\"\nkind = \"program\"\n[program]\nfile = \"own.wat\"\n";
        fs::write(folder.path().join("own.toml"), text).expect("writable");
        let output = run(command("coordinator").args(["check", "own.toml"]).current_dir(folder.path()));
        let printed = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8_lossy(&printed).into_owned())
    };
    let (code, messages) = check(ECHO);
    assert!(code == Some(0) && messages.contains("own: 1 task, the first is a run of own.wat"), "{messages}");
    let (code, messages) =
        check("(module (memory (export \"memory\") 1) (func (export \"_start\") unreachable))");
    assert!(code == Some(3) && messages.contains("run 1 was stopped: it gave up"), "{messages}");
    let (_, messages) = check(
        "(module (memory (export \"memory\") 1) (func (export \"_start\") (drop (i32.load (i32.const -4)))))",
    );
    assert!(messages.contains("-Wl,-z,stack-size="), "{messages}");
    let (code, messages) = check("(module (import \"env\" \"gpu\" (func)))");
    assert!(code == Some(2) && messages.contains("imports `env::gpu`"), "{messages}");
    let (code, messages) = check("(module)");
    assert!(code == Some(2) && messages.contains("no function `_start`"), "{messages}");
    let (code, messages) = check("#!/bin/sh\n");
    assert!(code == Some(2) && messages.contains("own.wat:1:1: the file is not WebAssembly"), "{messages}");
}

#[test]
fn a_failed_run_gives_no_output_and_is_named_with_its_standard_error() {
    // After the echo, an input that begins with `b` is written to standard error, and the program exits with
    // code 7.
    let failure = "(if (i32.eq (i32.load8_u (i32.const 1024)) (i32.const 98)) (then
        (i32.store (i32.const 4) (i32.const 3))
        (drop (call $write (i32.const 2) (i32.const 0) (i32.const 1) (i32.const 12)))
        (call $exit (i32.const 7))))";
    let exit = "(import \"wasi_snapshot_preview1\" \"proc_exit\" (func $exit (param i32))) (memory";
    let program = format!(
        "{} {failure}))",
        ECHO.replace("(memory", exit).strip_suffix("))").expect("the module's closing parentheses")
    );
    let mut cluster = Cluster::start();
    let _workers = workers(&mut cluster, &["ada", "bea"]);
    fs::write(cluster.folder().join("lines.txt"), "one\nbad\ntwo\n").expect("a file");
    for keys in ["fold = true", "batch = 2"] {
        let (code, messages) =
            cluster.submit(&job(&cluster, &program, &format!("lines = \"lines.txt\"\n{keys}\n"))).wait();
        assert_eq!(code, Some(3), "{messages}");
        for report in [last_json(&messages), cluster.results().report] {
            let first = &report["first_refused"][0];
            assert!(
                report["refused_runs"] == 1 && first["run"] == "run 2 (`bad`)" && first["stderr"] == "bad",
                "{report}"
            );
        }
    }
    assert_eq!(cluster.results().value, "one\nrefused: it ended with the code 7\ntwo\n");
    cluster.crash_coordinator();
    let summary = printed(&cluster.run_client(&["result", "own"]));
    assert!(
        summary.contains(
            "refused: run 2 (`bad`): it ended with the code 7, which is not in `exit_codes`\n  stderr: bad\n"
        ),
        "{summary}"
    );
    let alone = run(command("worker").args(["compute", "own.toml"]).current_dir(cluster.folder()));
    assert!(alone.status.code() == Some(3) && printed(&alone).contains("run 2"));
}

#[test]
#[cfg(target_os = "linux")]
fn sandboxes_end_with_their_worker() {
    let mut cluster = Cluster::start();
    let mut workers = workers(&mut cluster, &["killed", "ended"]);
    let endless =
        "(module (memory (export \"memory\") 1) (func (export \"_start\") (loop $again (br $again))))";
    job(&cluster, endless, "first = 1\nlast = 2\ninstructions = 100_000_000_000_000\n");
    quorate_tests::process::succeeds(&cluster.run_client(&["submit", "--detach", "own.toml"]));
    // A worker's second sandbox starts once the program is compiled.
    let sandboxes =
        until(|| workers.iter().flat_map(Process::children).collect::<Vec<_>>(), |all| all.len() == 4);
    workers[0].kill();
    workers[1].terminate();
    workers[1].wait_for("another SIGTERM");
    workers[1].terminate();
    for sandbox in sandboxes {
        until(|| fs::read(sandbox.join("cmdline")).unwrap_or_default(), Vec::is_empty);
    }
}

#[test]
fn inputs_over_the_limit_are_refused_with_their_size() {
    let cluster = Cluster::start();
    fs::create_dir(cluster.folder().join("table")).expect("a folder");
    for name in 0..90 {
        fs::File::create(cluster.folder().join(format!("table/{name}")))
            .and_then(|file| file.set_len(50_400_000))
            .expect("a sparse file");
    }
    let job = job(&cluster, ECHO, "folder = \"table\"\n");
    for verb in ["check", "submit"] {
        let messages = printed(&run(command("coordinator").arg(verb).arg(&job)));
        assert!(messages.contains("have 4536000000 bytes and the limit is 4294967296"), "{messages}");
    }
}

#[test]
fn outputs_from_before_a_crash_of_the_coordinator_are_folded_after_it() {
    let mut cluster = Cluster::start();
    let _workers = workers(&mut cluster, &["ada", "bea"]);
    let keys = "arguments = [\"sieve\"]\nfirst = 1\nlast = 100_000_000\nstep = 5_000_000\nfold = true\n";
    let submitted = cluster.submit(&job(&cluster, &programs(), keys));
    until(
        || {
            serde_json::from_slice::<serde_json::Value>(&cluster.run_client(&["status", "--json"]).stdout)
                .expect("JSON")
        },
        |jobs| jobs[0]["progress"]["accepted"].as_u64() > Some(0),
    );
    cluster.crash_coordinator();
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(cluster.results().value, "5761455\n");
}
