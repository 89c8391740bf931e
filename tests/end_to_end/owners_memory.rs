//! Tests that a worker stays within `--memory`, and leaves alone the memory that other programs hold. The machine's figures
//! come from `other_memory.c`, and the card from `integrated_card.c`.
#![cfg(target_os = "linux")]

use std::{fs, path::PathBuf, process::Command};

use job::{JobSpec, plan::Plan};
use quorate_tests::{
    cluster::{Cluster, WorkerGpuUse, WorkerSpec, last_json},
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::json;
use tempfile::TempDir;

use crate::machine_screening::preloaded;

const MEGABYTE: u64 = 1_000_000;
const INSTALLED_MB: u64 = 16_000;
const RESERVE_MB: u64 = 1600;
const HELD: &str = "while other programs use the rest";
/// A much shorter value is a light task, which reserves nothing.
const HEAVY_DECIMALS: u64 = 400_000;
/// Its numbers need more than 1 GiB of a card.
const LONG_DECIMALS: u64 = 150_000_000;

/// A machine with plenty of free swap.
struct OwnersMachine {
    folder: TempDir,
    library: PathBuf,
}

impl OwnersMachine {
    fn with_free(megabytes: u64) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let machine = Self { library: preloaded("other_memory", folder.path()), folder };
        machine.set_free(megabytes);
        machine
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn set_free(&self, megabytes: u64) {
        let [total, free] = [INSTALLED_MB, megabytes].map(|megabytes| megabytes * MEGABYTE / 1024);
        let text = format!("MemTotal: {total} kB\nMemAvailable: {free} kB\nSwapFree: {total} kB\n");
        fs::write(self.path("next"), text).expect("writable");
        fs::rename(self.path("next"), self.path("meminfo")).expect("writable");
    }

    fn hosts(&self, mut command: Command) -> Command {
        command.env("LD_PRELOAD", &self.library).env("MEMINFO", self.path("meminfo"));
        command
    }

    fn start_worker(&self, cluster: &Cluster, flags: &[&str]) -> Process {
        let spec = WorkerSpec {
            name: "ada",
            operator: "ada",
            checkpoint_every: Some("0s"),
            ..WorkerSpec::default()
        };
        let mut worker = Process::start(self.hosts(cluster.worker_command(&spec)).args(flags));
        worker.wait_for("joined");
        worker
    }

    /// Starts `command` with an integrated card, and returns the size of the first large buffer that it asks for.
    fn first_buffer_bytes(&self, command: Command, heap_mb: u64) -> u64 {
        let icd = json!({ "library_path": preloaded("integrated_card", self.folder.path()), "api_version": "1.3.0" });
        let manifest = json!({ "file_format_version": "1.0.0", "ICD": icd });
        fs::write(self.path("driver.json"), manifest.to_string()).expect("writable");
        let buffers = tempfile::NamedTempFile::new_in(self.folder.path()).expect("writable");
        let mut command = self.hosts(command);
        command.env("VK_ICD_FILENAMES", self.path("driver.json")).env_remove("VK_DRIVER_FILES");
        command.env("HEAP_BYTES", (heap_mb * MEGABYTE).to_string()).env("BUFFERS", buffers.path());
        let _process = Process::start(&mut command);
        let sizes =
            until(|| fs::read_to_string(buffers.path()).expect("readable"), |sizes| sizes.contains('\n'));
        sizes.lines().next().and_then(|size| size.parse().ok()).expect("a size")
    }
}

fn pi(decimals: u64) -> String {
    format!(
        "name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = {decimals}\n[policy]\ntolerate = 0\n"
    )
}

fn offered_mb(cluster: &Cluster) -> u64 {
    cluster.worker_status("ada")["memory_bytes"].as_u64().expect("the worker tells it") / MEGABYTE
}

fn assert_accepted(submitted: Process) {
    let (code, printed) = submitted.wait();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(last_json(&printed)["accepted"], 1);
}

fn lacks_mesa() -> bool {
    let lacks = !printed(&run(command("worker").arg("--gpu=no such card"))).contains("llvmpipe");
    if lacks {
        println!("SKIPPED: the integrated card needs Mesa's software driver");
    }
    lacks
}

/// Returns the memory that the host's part of [`LONG_DECIMALS`] needs on two threads.
fn host_mb() -> u64 {
    let spec = JobSpec::parse(&pi(LONG_DECIMALS)).expect("a job");
    let task = Plan::new(&spec, None).expect("a plan").task(0).expect("a task");
    let threads = 2.try_into().expect("it is not zero");
    compute::engine::memory_bytes(&task, task.formulas()[0], false, threads) / MEGABYTE
}

#[test]
fn a_worker_offers_no_more_than_its_bound_and_leaves_a_larger_task_to_others() {
    let mut cluster = Cluster::start();
    let machine = OwnersMachine::with_free(INSTALLED_MB);
    let mut small = machine.start_worker(&cluster, &["--memory", "30MB"]);
    assert!((1..=30).contains(&offered_mb(&cluster)));
    let submitted = cluster.submit(&cluster.job_file("pi", &pi(HEAVY_DECIMALS)));
    let refused = small.wait_for("cannot run a replica");
    assert!(refused.contains("its --memory is 30.0 MB"), "{refused}");
    let _large = cluster.honest_workers(&["bea"]);
    assert_accepted(submitted);
}

#[test]
fn a_task_waits_while_the_owner_holds_its_memory_from_the_workers_start() {
    let cluster = Cluster::start();
    let machine = OwnersMachine::with_free(RESERVE_MB);
    let mut worker = machine.start_worker(&cluster, &[]);
    assert!((2000..=INSTALLED_MB - RESERVE_MB).contains(&offered_mb(&cluster)));
    let job = cluster.job_file("pi", &pi(HEAVY_DECIMALS));
    let submitted = cluster.submit(&job);
    let refused = worker.wait_for("cannot run a replica");
    assert!(refused.contains(HELD), "{refused}");
    assert!(refused.contains("a reserve of") && refused.contains("--memory"), "{refused}");
    // The owner's own commands may still use the reserve and the swap.
    succeeds(&run(machine.hosts(command("worker")).arg("compute").arg(&job)));
    machine.set_free(INSTALLED_MB);
    assert_accepted(submitted);
    assert!(cluster.worker_status("ada")["failing"].is_null());
}

#[test]
fn a_bound_of_the_whole_machine_leaves_no_reserve() {
    let cluster = Cluster::start();
    let machine = OwnersMachine::with_free(RESERVE_MB / 4);
    let _worker = machine.start_worker(&cluster, &["--memory", "1TB"]);
    assert!(offered_mb(&cluster) <= INSTALLED_MB);
    assert_accepted(cluster.submit(&cluster.job_file("pi", &pi(HEAVY_DECIMALS))));
}

#[test]
#[ignore = "long: 30 s"]
fn a_running_task_gives_way_to_the_owner_and_resumes_from_its_checkpoint() {
    let cluster = Cluster::start();
    let machine = OwnersMachine::with_free(INSTALLED_MB);
    let mut worker = machine.start_worker(&cluster, &[]);
    let submitted = cluster.submit(&cluster.job_file("pi", &pi(20_000_000)));
    worker.wait_for("kept a checkpoint");
    machine.set_free(RESERVE_MB / 4);
    let refused = worker.wait_for("cannot run a replica");
    assert!(refused.contains(HELD), "{refused}");
    machine.set_free(INSTALLED_MB);
    worker.wait_for("resumed from a checkpoint");
    assert_accepted(submitted);
    assert!(cluster.results().value[..1_000_002].ends_with("22090106105779458151"));
}

#[test]
#[ignore = "long: about a minute"]
fn an_integrated_card_gets_what_both_the_machine_and_the_device_can_spare() {
    if lacks_mesa() {
        return;
    }
    let machine = OwnersMachine::with_free(INSTALLED_MB);
    fs::write(machine.path("pi.toml"), pi(LONG_DECIMALS)).expect("writable");
    let first_buffer_mb = |heap_mb| {
        let mut compute = command("worker");
        compute.args(["compute", "--gpu", "--threads", "2"]).arg(machine.path("pi.toml"));
        machine.first_buffer_bytes(compute, heap_mb) / MEGABYTE
    };
    assert!(first_buffer_mb(8000) > 1100);
    assert!(first_buffer_mb(500) < 375);
    machine.set_free(RESERVE_MB + host_mb() + 800);
    assert!(first_buffer_mb(8000) < 500);
}

#[test]
#[ignore = "long: 30 s"]
fn an_integrated_card_gets_only_what_its_task_leaves_of_the_bound() {
    if lacks_mesa() {
        return;
    }
    let cluster = Cluster::start();
    let machine = OwnersMachine::with_free(INSTALLED_MB);
    let bound = format!("{}MB", host_mb() + 800);
    let _submitted = cluster.submit(&cluster.job_file("pi", &pi(LONG_DECIMALS)));
    let spec =
        WorkerSpec { name: "ada", operator: "ada", gpu: WorkerGpuUse::Always, ..WorkerSpec::default() };
    let mut worker = cluster.worker_command(&spec);
    worker.env("QUORATE_WORKER_MEMORY", bound);
    assert!(machine.first_buffer_bytes(worker, 8000) < 500 * MEGABYTE);
}
