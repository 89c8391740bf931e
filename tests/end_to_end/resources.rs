//! Tests a worker's resources: a task must fit in memory before it starts, and a cancelled task must not
//! block the compute threads.

#[cfg(target_os = "linux")]
use std::process::Command;

use quorate_tests::cluster::{Cluster, WorkerSpec};
#[cfg(target_os = "linux")]
use quorate_tests::{
    cluster::last_json,
    process::{Process, command, run},
};

fn pi(name: &str, decimals: u64) -> String {
    format!(
        "name = \"{name}\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = {decimals}\n[policy]\ntolerate = 0\n"
    )
}

/// Returns a command whose address space is limited to `kib` KiB.
#[cfg(target_os = "linux")]
pub(crate) fn limited(kib: u64, name: &str) -> Command {
    under_limit('v', kib, name)
}

#[cfg(target_os = "linux")]
fn under_limit(flag: char, kib: u64, name: &str) -> Command {
    let unlimited = command(name);
    let mut limited = Command::new("sh");
    limited.args(["-c", &format!("ulimit -{flag} {kib}; exec \"$0\" \"$@\"")]).arg(unlimited.get_program());
    for (key, value) in unlimited.get_envs() {
        match value {
            Some(value) => limited.env(key, value),
            None => limited.env_remove(key),
        };
    }
    limited
}

#[test]
#[cfg(target_os = "linux")]
fn a_task_that_is_too_large_for_one_worker_waits_for_a_larger_one_and_says_so() {
    let mut cluster = Cluster::start();
    let token = cluster.token("ada", &[]);
    let mut small = limited(200_000, "worker");
    small.args(["--join", &token, "--name", "ada", "--threads", "1", "--state-dir"]);
    let mut small = Process::start(small.arg(cluster.worker_dir("ada")));
    small.wait_for("joined");
    let submitted = cluster.submit(&cluster.job_file("large", &pi("large", 20_000_000)));
    let refused = small.wait_for("cannot run a replica");
    assert!(
        refused.contains("it needs ") && refused.contains(" of memory and this worker has "),
        "{refused}"
    );
    let waits = "task 0 waits for a worker with more memory: the one here has too little (it needs ";
    let status = (0..1_000)
        .map(|_| String::from_utf8_lossy(&cluster.run_client(&["status"]).stdout).into_owned())
        .find(|status| status.contains("waiting"))
        .expect("a job that waits says why");
    assert!(status.contains(waits), "{status}");
    submitted.interrupt();
    assert_eq!(submitted.wait().0, Some(130));
    assert!(cluster.run_client(&["abandon", "large"]).status.success());
    // The small worker still computes tasks that fit. A task that does not fit waits for a larger worker to
    // join.
    let fits = cluster.submit(&cluster.job_file("fits", &pi("fits", 100_000)));
    let (code, printed) = fits.wait();
    assert_eq!(code, Some(0), "{printed}");
    let later = cluster.job_file("later", &pi("later", 5_000_000));
    let later = later.to_str().expect("a temporary folder is UTF-8");
    let later = Process::start(&mut cluster.client(&["submit", later, "--out", "later", "--json"]));
    small.wait_for("cannot run a replica");
    let _large = cluster.worker(&WorkerSpec { name: "bea", operator: "bea", ..WorkerSpec::default() });
    let (code, printed) = later.wait();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(last_json(&printed)["accepted"], 1);
}

#[test]
#[cfg(target_os = "linux")]
fn a_job_that_does_not_fit_is_refused_before_anything_is_computed() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let job = folder.path().join("large.toml");
    std::fs::write(&job, pi("large", 1_000_000_000)).expect("writable");
    for flag in ['v', 'd'] {
        let alone = run(under_limit(flag, 400_000, "worker").args(["compute", "--threads", "1"]).arg(&job));
        let messages = String::from_utf8_lossy(&alone.stderr);
        assert_eq!(alone.status.code(), Some(6), "{messages}");
        assert!(messages.contains("task 0 does not fit here: it needs "), "{messages}");
    }
    // No larger worker can join an embedded cluster, so the job fails with the reason.
    let out = folder.path().join("out");
    let embedded = run(limited(2_000_000, "coordinator").arg("submit").arg(&job).arg("--out").arg(&out));
    let messages = String::from_utf8_lossy(&embedded.stdout) + String::from_utf8_lossy(&embedded.stderr);
    assert_ne!(embedded.status.code(), Some(0), "{messages}");
    assert!(messages.contains(" of memory and this worker has "), "{messages}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_worker_without_address_space_for_its_threads_fails_with_one_sentence() {
    let cluster = Cluster::start();
    let token = cluster.token("ada", &[]);
    // The stacks alone exceed the limit, whatever the size of the executable.
    let mut worker = limited(100_000, "worker");
    worker.args(["--join", &token, "--threads", "64", "--state-dir"]).arg(cluster.worker_dir("ada"));
    let (code, messages) = Process::start(&mut worker).wait();
    assert_eq!(code, Some(6), "{messages}");
    assert!(messages.lines().count() == 1 && messages.contains("`ulimit -v`"), "{messages}");
}

#[test]
fn a_new_job_does_not_wait_for_an_abandoned_computation() {
    let mut cluster = Cluster::start();
    let mut worker = cluster.worker(&WorkerSpec {
        name: "ada",
        operator: "ada",
        checkpoint_every: Some("0s"),
        ..WorkerSpec::default()
    });
    // This job would take the worker an hour, so the test times out if the next job has to wait for it.
    let long = cluster.job_file("long", &pi("long", 300_000_000));
    let submit_long = || {
        let submitted = cluster.run_client(&["submit", long.to_str().expect("UTF-8"), "--detach"]);
        assert!(submitted.status.success(), "{}", String::from_utf8_lossy(&submitted.stderr));
    };
    let abandon_long = || assert!(cluster.run_client(&["abandon", "long"]).status.success());
    submit_long();
    worker.wait_for("kept a checkpoint");
    abandon_long();
    let short = cluster.job_file("short", &pi("short", 50_000));
    let short = cluster.run_client(&["submit", short.to_str().expect("UTF-8"), "--out", "short"]);
    assert!(short.status.success(), "{}", String::from_utf8_lossy(&short.stderr));
    // The checkpoints are retained in case the same job is submitted again.
    submit_long();
    worker.wait_for("resumed from a checkpoint");
    abandon_long();
}

#[test]
#[cfg(target_os = "linux")]
fn a_program_runs_under_ulimit_or_its_failure_names_the_limit() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("p.wat"), crate::independence::PRINTS_244).expect("writable");
    let compute = |flag, limit, memory_mib: u32| {
        let job = format!(
            "name = \"p\"\nkind = \"program\"\n[program]\nfile = \"p.wat\"\nmemory_mib = {memory_mib}\n"
        );
        std::fs::write(folder.path().join("p.toml"), job).expect("writable");
        run(under_limit(flag, limit, "worker")
            .args(["compute", "p.toml", "--threads", "1"])
            .current_dir(&folder))
    };
    for (flag, limit) in [('v', 8 << 20), ('v', 2 << 20), ('d', 1 << 20)] {
        quorate_tests::process::succeeds(&compute(flag, limit, 64));
    }
    for (flag, limit, memory_mib) in [('v', 400_000, 4096), ('d', 400_000, 4096), ('f', 1, 64)] {
        let output = compute(flag, limit, memory_mib);
        let is_named = String::from_utf8_lossy(&output.stderr).contains(&format!("`ulimit -{flag}`"));
        assert!(!output.status.success() && is_named, "{output:?}");
    }
}
