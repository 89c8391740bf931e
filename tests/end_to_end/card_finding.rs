//! Tests on the drivers of `posing_card.c` that a worker finds the right cards.
#![cfg(target_os = "linux")]

use std::{fs, path::PathBuf, process::Command};

use quorate_tests::{
    cluster::{Cluster, WorkerSpec, last_json},
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{gpu::HEX, machine_screening::preloaded};

const SOFTWARE: &str = "lvp";
const IN_SERVICE: &str = "a GPU is in service";
/// Slurm has given the job the second card on the bus.
const SLURM_JOB: [(&str, &str); 3] =
    [("SLURM_JOB_ID", "7"), ("SLURM_GPUS_ON_NODE", "1"), ("SLURM_JOB_GPUS", "1")];

/// The installed drivers. The name of each ends in the bus of its card.
struct Drivers {
    folder: TempDir,
    manifests: Vec<PathBuf>,
}

impl Drivers {
    /// Returns `None` if the test must be skipped.
    fn install(names: &[&str]) -> Option<Self> {
        if !printed(&run(command("worker").arg("--gpu=no such card"))).contains("llvmpipe") {
            println!("SKIPPED: the posing driver needs Mesa's software driver");
            return None;
        }
        let folder = tempfile::tempdir().expect("a temporary folder");
        let compiled = preloaded("posing_card", folder.path());
        let install = |name: &&str| {
            let mut library = folder.path().join(format!("{name}.so"));
            if *name == SOFTWARE {
                library = "libvulkan_lvp.so".into();
            } else {
                fs::copy(&compiled, &library).expect("writable");
            }
            let icd = json!({ "library_path": library, "api_version": "1.3.0" });
            let manifest = folder.path().join(format!("{name}.json"));
            fs::write(&manifest, json!({ "file_format_version": "1.0.0", "ICD": icd }).to_string())
                .expect("writable");
            manifest
        };
        let manifests = names.iter().map(install).collect();
        fs::write(folder.path().join("hex.toml"), HEX).expect("writable");
        Some(Self { folder, manifests })
    }

    fn mark(&self, driver: &str, mark: &str) -> PathBuf {
        self.folder.path().join(format!("{driver}.so.{mark}"))
    }

    fn add(&self, driver: &str, fault: &str) {
        fs::write(self.mark(driver, fault), "").expect("writable");
    }

    fn mend(&self, driver: &str, fault: &str) {
        fs::remove_file(self.mark(driver, fault)).expect("the driver has this fault");
    }

    fn was_opened(&self, driver: &str) -> bool {
        self.mark(driver, "opened").exists()
    }

    fn load_in(&self, mut command: Command) -> Command {
        command.env("VK_ICD_FILENAMES", std::env::join_paths(&self.manifests).expect("plain paths"));
        // Mesa's layer would reorder the cards.
        command.env("NODEVICE_SELECT", "1").env_remove("VK_DRIVER_FILES");
        command
    }

    fn command(&self, executable: &str, arguments: &[&str]) -> Command {
        let mut command = self.load_in(command(executable));
        command.args(arguments).current_dir(self.folder.path());
        command
    }

    fn worker(&self, cluster: &Cluster, flag: &str) -> Process {
        let spec = WorkerSpec { name: "ada", operator: "ada", ..WorkerSpec::default() };
        Process::start(self.load_in(cluster.worker_command(&spec)).arg(flag))
    }

    /// Returns what `worker gpus --json` prints in a job that has no card, where it tests none.
    fn listed(&self, flags: &[&str]) -> Value {
        let output = run(self.command("worker", &["gpus", "--json"]).args(flags).env("SLURM_JOB_ID", "7"));
        last_json(&String::from_utf8_lossy(&output.stdout))
    }
}

fn listed_workers(cluster: &Cluster) -> String {
    printed(&cluster.run_client(&["workers"]))
}

#[test]
fn one_place_on_the_bus_is_one_card_and_no_card_of_another_job_is_tested() {
    let Some(drivers) = Drivers::install(&["open1", "vendor1", "open2"]) else { return };
    let listed = drivers.listed(&[]);
    let cards = listed["adapters"].as_array().expect("a list");
    let mut found: Vec<_> =
        cards.iter().map(|card| (card["name"].as_str(), card["reserves"].as_array().map(Vec::len))).collect();
    found.sort_unstable();
    assert_eq!(found, [(Some("Card 1"), Some(1)), (Some("Card 2"), Some(0))], "{listed}");
    assert!(cards.iter().all(|card| card["withheld"].is_string()), "{listed}");
    assert!(!["open1", "vendor1", "open2"].iter().any(|driver| drivers.was_opened(driver)));
}

#[test]
fn a_driver_that_crashes_is_named_and_the_card_of_another_computes() {
    let Some(drivers) = Drivers::install(&["broken1", "sound2"]) else { return };
    drivers.add("broken1", "crashes");
    let listed = drivers.listed(&[]);
    assert_eq!(listed["adapters"][0]["name"], "Card 2");
    let problem = listed["problems"].as_array().and_then(|all| all.last()).expect("a problem");
    assert_eq!(problem["code"], "driver_fails");
    assert!(problem["finding"].as_str().is_some_and(|finding| finding.contains("broken1.json")), "{listed}");
    let output = run(&mut drivers.command("worker", &["compute", "--gpu", "hex.toml"]));
    assert!(succeeds(&output).contains("Card 2") && printed(&output).contains("broken1.json"));
}

#[test]
#[ignore = "long: it waits for a hung driver twice"]
fn a_driver_that_hangs_is_named_and_hides_no_other_card() {
    let Some(drivers) = Drivers::install(&["stuck1", "sound2"]) else { return };
    drivers.add("stuck1", "hangs");
    let listed = drivers.listed(&["--gpu-timeout=10s"]);
    assert_eq!(listed["adapters"][0]["name"], "Card 2");
    assert!(listed["problems"].to_string().contains("stuck1.json"), "{listed}");
}

#[test]
fn embedded_workers_open_only_the_card_of_their_job_and_with_the_driver_that_can() {
    let Some(drivers) = Drivers::install(&["theirs1", "open2", "vendor2"]) else { return };
    drivers.add("open2", "refuses");
    drivers.add("vendor2", "refuses");
    let listed = drivers.listed(&[]);
    let mut cards = listed["adapters"].as_array().expect("a list").iter();
    let reserve = cards.find_map(|card| card["reserves"][0]["driver"].as_str()?.split('.').next());
    let reserve = reserve.expect("the second driver");
    drivers.mend(reserve, "refuses");
    let mut submit = drivers.command("coordinator", &["submit", "hex.toml", "--embedded", "--prefer-gpu"]);
    let said = succeeds(&run(submit.envs(SLURM_JOB)));
    assert!(said.contains(reserve) && said.contains("The workers shared one card."), "{said}");
    assert!(drivers.was_opened("open2") && drivers.was_opened("vendor2") && !drivers.was_opened("theirs1"));
}

#[test]
fn an_embedded_cluster_refuses_a_name_that_no_card_has() {
    let Some(drivers) = Drivers::install(&["open1", SOFTWARE]) else { return };
    let output = run(&mut drivers.command("coordinator", &["submit", "hex.toml", "--gpu=Card 2"]));
    assert_eq!(output.status.code(), Some(2));
    assert!(printed(&output).contains("--gpu: no GPU adapter is `Card 2`; known are 0 (Card 1)"));
}

#[test]
fn a_worker_without_any_adapter_joins_and_takes_its_card_when_that_comes() {
    let Some(drivers) = Drivers::install(&["late1"]) else { return };
    drivers.add("late1", "absent");
    let cluster = Cluster::start();
    let mut worker = drivers.worker(&cluster, "--gpu=Card");
    worker.wait_for("joined");
    drivers.mend("late1", "absent");
    until(|| listed_workers(&cluster), |workers| workers.contains("Card 1"));
}

#[test]
#[ignore = "long: it waits for several listings"]
fn an_index_does_not_move_to_another_card_when_an_earlier_adapter_vanishes() {
    let Some(drivers) = Drivers::install(&["card1", "card2", "card3", "late4"]) else { return };
    // The worker keeps listing while it expects this card.
    drivers.add("late4", "absent");
    let listed = drivers.listed(&[]);
    let [first, lent, last] = [0, 1, 2].map(|index| {
        listed["adapters"][index]["name"].as_str().expect("three cards").replace("Card ", "card")
    });
    // The card then compiles no kernels.
    drivers.add(&lent, "refuses");
    let cluster = Cluster::start();
    let mut worker = drivers.worker(&cluster, "--gpu=1");
    worker.wait_for("joined");
    // The second warning shows that the worker is done with the listing that lacks the first card.
    for driver in [first.as_str(), "late4"] {
        drivers.add(driver, "crashes");
        worker.wait_for(&format!("{driver}.json fails while it lists"));
    }
    assert!(drivers.was_opened(&lent) && !drivers.was_opened(&last));
}

#[test]
#[ignore = "long: it opens five adapters"]
fn late_cards_replace_the_software_adapter_and_keep_their_units_after_a_restart() {
    let Some(drivers) = Drivers::install(&["late1", "late2", SOFTWARE]) else { return };
    drivers.add("late1", "absent");
    drivers.add("late2", "absent");
    let cluster = Cluster::start();
    let mut worker = drivers.worker(&cluster, "--gpu");
    assert!(worker.wait_for(IN_SERVICE).contains("llvmpipe"));
    for (driver, unit) in [("late2", "gpu 0"), ("late1", "gpu 1")] {
        drivers.mend(driver, "absent");
        let line = worker.wait_for(IN_SERVICE);
        assert!(line.contains(driver) && line.contains(unit), "{line}");
    }
    let has_only_cards = |workers: &String| {
        workers.contains("Card 1") && workers.contains("Card 2") && !workers.contains("llvmpipe")
    };
    until(|| listed_workers(&cluster), has_only_cards);
    worker.terminate();
    worker.wait();
    let line = drivers.worker(&cluster, "--gpu=Card 1").wait_for(IN_SERVICE);
    assert!(line.contains("gpu 1"), "{line}");
}
