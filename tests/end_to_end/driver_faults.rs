//! Tests on the driver of `faulty_card.c` that a driver's fault costs only its card, and only for a while.
#![cfg(target_os = "linux")]

use std::{fs, path::Path, process::Command};

use quorate_tests::{
    cluster::{Cluster, WorkerGpuUse, WorkerSpec, last_json},
    process::{NO_GPU_RECORDS, Process, command, printed, run, until},
};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{gpu::HEX, machine_screening::preloaded};

/// The driver's compiler fails on a shader with this number.
const MARK: u32 = 7_654_321;
/// A busy machine does not delay a sound driver by so much.
const SHORT_TIMEOUT: &str = "--gpu-timeout=30s";
const RETURNED: &str = "a GPU is in service again";

struct FaultyDriver(TempDir);

impl FaultyDriver {
    /// Returns `None` if the test must be skipped.
    fn with(faults: &[&str]) -> Option<Self> {
        if !printed(&run(command("worker").arg("--gpu=no such card"))).contains("llvmpipe") {
            println!("SKIPPED: the faulty driver needs Mesa's software driver");
            return None;
        }
        let driver = Self(tempfile::tempdir().expect("a temporary folder"));
        let library = preloaded("faulty_card", driver.0.path());
        let icd = json!({ "library_path": library, "api_version": "1.3.0" });
        let manifest = json!({ "file_format_version": "1.0.0", "ICD": icd });
        fs::write(driver.0.path().join("driver.json"), manifest.to_string()).expect("writable");
        for fault in faults {
            driver.add(fault);
        }
        Some(driver)
    }

    fn add(&self, fault: &str) {
        fs::write(self.0.path().join(fault), "").expect("writable");
    }

    fn mend(&self, fault: &str) {
        fs::remove_file(self.0.path().join(fault)).expect("the driver has this fault");
    }

    /// Returns the times at which the fault has struck, in microseconds.
    fn strikes(&self, fault: &str) -> Vec<u64> {
        let events = fs::read_to_string(self.0.path().join("events")).unwrap_or_default();
        events.lines().filter_map(|line| line.strip_prefix(fault)?.trim().parse().ok()).collect()
    }

    fn load_in(&self, mut command: Command) -> Command {
        command.env("FAULTY_CARD", self.0.path()).env_remove("VK_DRIVER_FILES");
        command.env("VK_ICD_FILENAMES", self.0.path().join("driver.json"));
        command
    }
}

/// A coordinator whose only worker prefers its card.
struct CardCluster {
    worker: Process,
    cluster: Cluster,
    ranges: u32,
}

impl CardCluster {
    fn start(driver: &FaultyDriver, flags: &[&str]) -> Self {
        let cluster = Cluster::start();
        let spec =
            WorkerSpec { name: "ada", operator: "ada", gpu: WorkerGpuUse::Always, ..WorkerSpec::default() };
        let mut worker = Process::start(driver.load_in(cluster.worker_command(&spec)).args(flags));
        worker.wait_for("joined");
        Self { worker, cluster, ranges: 0 }
    }

    fn submit(&self, job: &str) -> Process {
        self.cluster.submit(&self.cluster.job_file("job", &format!("{job}[policy]\ntolerate = 0\n")))
    }

    /// Waits for a job, checks that its value has `expected`, and returns the engine of its ballot.
    fn engine_of(&self, submitted: Process, expected: &str) -> Value {
        let (code, printed) = submitted.wait();
        assert_eq!(code, Some(0), "{printed}");
        let results = self.cluster.results();
        assert!(results.value.contains(expected), "{:.200}", results.value);
        results.report["verdicts"][0]["ballots"][0]["domain"]["engine"].clone()
    }

    /// Computes a statement that no earlier job had.
    fn engine_of_a_range(&mut self) -> Value {
        self.ranges += 1;
        let last = 7 * (1000 + self.ranges);
        let submitted = self.submit(&range_job(&format!("count(n in 1..={last}: n * n % 7 == 2)"), 1));
        self.engine_of(submitted, &(last / 7 * 2).to_string())
    }

    fn assert_card_computes(&mut self) {
        until(|| self.engine_of_a_range(), |engine| engine == "gpu");
    }

    /// Ends the worker, and checks that no fault has looked like a bug of its own or like a wrong result.
    fn end(self) {
        self.worker.terminate();
        let (code, log) = self.worker.wait();
        assert!(code == Some(0) && !log.contains("panicked") && !log.contains("quarantine"), "{log}");
    }
}

fn range_job(statement: &str, tasks: u32) -> String {
    format!(
        "name = \"job\"\nkind = \"expressions\"\n[expressions]\ntasks = {tasks}\ncheck = [\"{statement}\"]\n"
    )
}

fn assert_statement_is_left_to_the_cores(
    cards: &mut CardCluster,
    driver: &FaultyDriver,
    fault: &str,
    message: &str,
) {
    let statement = format!("count(n in {}..=9000: n^3 % {MARK} != 0)", cards.ranges + 1);
    let count = (9000 - cards.ranges).to_string();
    driver.add(fault);
    assert_eq!(cards.engine_of(cards.submit(&range_job(&statement, 1)), &count), "cpu");
    let line = cards.worker.wait_for("goes on without that work");
    assert!(line.contains(message) && line.contains(&MARK.to_string()), "{line}");
    cards.assert_card_computes();
    assert_eq!(cards.engine_of(cards.submit(&range_job(&statement, 2)), &count), "cpu");
    assert_eq!(driver.strikes(fault).len(), 1, "the card is not given the statement again");
    driver.mend(fault);
}

#[test]
fn a_statement_that_breaks_the_compiler_is_left_to_the_cores_and_the_card_returns() {
    let Some(driver) = FaultyDriver::with(&[]) else { return };
    let mut cards = CardCluster::start(&driver, &[]);
    assert_statement_is_left_to_the_cores(&mut cards, &driver, "compiler-crashes", "SIGSEGV");
    assert_statement_is_left_to_the_cores(&mut cards, &driver, "compiler-refuses", "refused a kernel");
    cards.end();
}

#[test]
#[ignore = "long: about 40 seconds"]
fn a_shader_that_misses_its_deadline_leaves_the_task_to_the_cpu_and_the_gpu_in_service() {
    let Some(driver) = FaultyDriver::with(&[]) else { return };
    let mut cards = CardCluster::start(&driver, &[SHORT_TIMEOUT]);
    assert_statement_is_left_to_the_cores(&mut cards, &driver, "compiler-hangs", "30 s");
    cards.worker.terminate();
    assert!(!cards.worker.wait().1.contains("leaves service"));
}

#[test]
#[ignore = "long: about a minute"]
fn the_cores_take_over_from_a_card_that_is_reset_or_hangs_and_the_card_returns() {
    let Some(driver) = FaultyDriver::with(&[]) else { return };
    let mut cards = CardCluster::start(&driver, &[SHORT_TIMEOUT]);
    for (fault, message) in [("resets", "was lost"), ("hangs", "30 s")] {
        driver.add(fault);
        assert_eq!(cards.engine_of_a_range(), "cpu");
        let line = cards.worker.wait_for("leaves service");
        assert!(line.contains(message), "{line}");
        cards.worker.wait_for(RETURNED);
        cards.assert_card_computes();
    }
    assert_eq!(cards.worker.children().len(), 1, "the failed processes are gone");
    cards.end();
}

#[test]
fn decimals_are_right_if_the_driver_crashes_in_their_middle() {
    let Some(driver) = FaultyDriver::with(&[]) else { return };
    let mut cards = CardCluster::start(&driver, &[]);
    let submitted =
        cards.submit("name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 1_000_000\n");
    cards.worker.wait_for("long integers passed their known-answer tests");
    driver.add("crashes");
    assert_eq!(cards.engine_of(submitted, "22090106105779458151"), "cpu");
    cards.worker.wait_for(RETURNED);
    cards.end();
}

#[test]
fn a_card_that_cannot_be_listed_or_is_full_at_the_start_is_used_later() {
    let Some(driver) = FaultyDriver::with(&["loading-crashes", "full"]) else { return };
    let mut cards = CardCluster::start(&driver, &[]);
    assert!(cards.worker.wait_until_printed("cannot be listed yet").contains("SIGSEGV"));
    assert_eq!(cards.engine_of_a_range(), "cpu");
    driver.mend("loading-crashes");
    let line = cards.worker.wait_for("not taken into service yet");
    assert!(line.contains("memory") && !line.contains("update"), "{line}");
    driver.mend("full");
    cards.worker.wait_for(RETURNED);
    cards.assert_card_computes();
    cards.end();
}

#[test]
#[ignore = "long: half a minute"]
fn opening_times_out() {
    let Some(driver) = FaultyDriver::with(&["opening-hangs"]) else { return };
    let mut cards = CardCluster::start(&driver, &["--gpu-timeout=1s"]);
    cards.worker.wait_until_printed("the worker keeps trying");
    assert_eq!(cards.engine_of_a_range(), "cpu");
    cards.end();
}

#[test]
fn a_hung_process_of_a_card_dies_with_its_worker() {
    let Some(driver) = FaultyDriver::with(&["opening-hangs"]) else { return };
    let mut worker = Process::start(driver.load_in(command("worker")).args(["gpus", "--gpu-timeout=1h"]));
    until(|| driver.strikes("opening-hangs"), |strikes| !strikes.is_empty());
    let children = worker.children();
    let is_alive = |child: &Path| {
        fs::read_to_string(child.join("status")).is_ok_and(|status| !status.contains("\nState:\tZ"))
    };
    assert!(children.iter().any(|child| is_alive(child)));
    worker.kill();
    until(|| children.iter().filter(|child| is_alive(child)).count(), |alive| *alive == 0);
}

#[test]
fn gpus_shows_which_family_and_variant_a_driver_fails_on() {
    let Some(driver) = FaultyDriver::with(&["exchange-crashes", "refuses-64-bits"]) else { return };
    let output = run(driver.load_in(command("worker")).args(["gpus", "--json"]));
    let listed = last_json(&String::from_utf8_lossy(&output.stdout));
    let families = listed["adapters"][0]["families"].as_array().expect("a list");
    let variants: Value = families.iter().map(|family| family["variant"].clone()).collect();
    assert_eq!(variants, json!(["32-bit", "32-bit", null, "32-bit", "32-bit"]), "{listed}");
    assert_eq!(families[2]["name"], "ranges with factors");
    assert!(families[2]["failures"].to_string().contains("SIGSEGV"), "{listed}");
}

#[test]
fn an_embedded_cluster_answers_a_statement_that_crashes_the_driver() {
    let Some(driver) = FaultyDriver::with(&["compiler-crashes"]) else { return };
    let statement = format!("count(n in 2..=9000: n^3 % {MARK} != 0)");
    let output =
        run(driver.load_in(command("coordinator")).args(["ask", "--embedded", "--prefer-gpu", &statement]));
    let printed = printed(&output);
    assert!(printed.contains("8999\nvote: accepted") && !printed.contains("  gpu "), "{printed}");
    assert!(printed.contains("SIGSEGV"), "{printed}");
    assert_eq!(driver.strikes("compiler-crashes").len(), 1);
}

#[test]
fn a_gentle_card_rests_after_each_submission_for_as_long_as_it_has_worked() {
    const PAUSE_US_MAX: u64 = 100_000;
    let Some(driver) = FaultyDriver::with(&["submits", "finishes"]) else { return };
    let job = driver.0.path().join("hex.toml");
    fs::write(&job, HEX.replace("2000", "200_000")).expect("writable");
    let digests = |flags: &[&str]| {
        let output = run(driver.load_in(command("worker")).args(["compute", "--json"]).args(flags).arg(&job));
        last_json(&String::from_utf8_lossy(&output.stdout))["digests"].clone()
    };
    assert_eq!(digests(&["--gpu", "--gentle-gpu"]), digests(&[]));
    let finishes = driver.strikes("finishes");
    let mut pauses = 0;
    for pair in driver.strikes("submits").windows(2) {
        // A submission may end before it is waited for.
        if let Some(finish) = finishes.iter().find(|time| (pair[0]..pair[1]).contains(*time)) {
            assert!(pair[1] - finish >= PAUSE_US_MAX.min(finish - pair[0]), "{pair:?} {finish}");
            pauses += 1;
        }
    }
    assert!(pauses > 10, "{pauses}");
}

#[test]
fn a_range_on_a_card_resumes_from_its_checkpoint() {
    let Some(driver) = FaultyDriver::with(&[]) else { return };
    let job = driver.0.path().join("job.toml");
    fs::write(&job, range_job("count(n in 1..=14*10^8: n * n % 7 == 2)", 1)).expect("writable");
    let mut compute = driver.load_in(command("worker"));
    compute.args(["compute", "--gpu", "--log=worker=debug", "--checkpoint-every=0s", "--checkpoints=kept"]);
    let mut killed = Process::start(compute.arg(job).current_dir(driver.0.path()));
    killed.wait_for("kept a checkpoint");
    killed.kill();
    let log = printed(&run(compute.arg("--out=value")));
    assert!(log.contains("resumed from a checkpoint"), "{log}");
    assert!(fs::read_to_string(driver.0.path().join("value")).expect(&log).contains("400000000"));
}

#[test]
fn an_idle_card_is_closed_and_is_tested_again_at_its_next_use_or_fails_like_any_other() {
    const CLOSED: &str = "is closed until it has work";
    let Some(driver) = FaultyDriver::with(&[]) else { return };
    let mut cards = CardCluster::start(&driver, &["--gpu-idle=1s"]);
    until(|| cards.worker.children().len(), |count| *count == 0);
    cards.worker.wait_until_printed(CLOSED);
    assert_eq!(cards.engine_of_a_range(), "gpu");
    cards.worker.wait_for("ranges passed their known-answer tests");
    until(|| cards.worker.children().len(), |count| *count == 0);
    driver.add("full");
    assert_eq!(cards.engine_of_a_range(), "cpu");
    assert!(cards.worker.wait_for("leaves service").contains("memory"));
    cards.end();
}

#[test]
fn a_second_command_times_no_variants_but_runs_the_known_answers() {
    let Some(driver) = FaultyDriver::with(&["submits"]) else { return };
    let job = driver.0.path().join("hex.toml");
    fs::write(&job, HEX).expect("writable");
    let submissions = || {
        let earlier = driver.strikes("submits").len();
        let mut compute = driver.load_in(command("worker"));
        compute.env_remove(NO_GPU_RECORDS).env("XDG_CACHE_HOME", driver.0.path());
        let log = printed(&run(compute.args(["compute", "--gpu", "--log=worker=debug"]).arg(&job)));
        assert!(log.contains("passed their known-answer tests") && log.contains("GPU: 1 of 1"), "{log}");
        driver.strikes("submits").len() - earlier
    };
    let first = submissions();
    let second = submissions();
    // Each of two variants runs two samples in three rounds.
    assert!(second + 12 <= first, "{first} and then {second}");
}
