//! Tests values that travel in parts, and files that are too long for the workers' memory.

use std::{fs, path::Path};

use quorate_tests::{
    cluster::{Cluster, WorkerSpec, last_json},
    group::CoordinatorGroup,
    process::{command, printed, run, succeeds, until},
};
use wire::limits::BLOB_PART_BYTES;

use crate::lost_files::{files, flip_a_bit};

/// The value has three parts.
const DECIMALS: usize = 2 * BLOB_PART_BYTES + 100_000;

/// Writes `long.toml`, and returns its value as `worker compute` gives it.
fn write_long_job(folder: &Path, policy: &str) -> Vec<u8> {
    let job = format!(
        "name = \"long\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = {DECIMALS}\n[policy]\n{policy}\n"
    );
    fs::write(folder.join("long.toml"), job).expect("writable");
    succeeds(&run(command("worker")
        .args(["compute", "long.toml", "--out", "alone.txt"])
        .current_dir(folder)));
    fs::read(folder.join("alone.txt")).expect("a value")
}

#[test]
fn computing_alone_reports_the_work_and_its_longest_path() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let job = "name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 200_000\n";
    fs::write(folder.path().join("pi.toml"), job).expect("writable");
    let compute = |more: &[&str]| {
        succeeds(&run(command("worker").args(["compute", "pi.toml"]).args(more).current_dir(folder.path())))
    };
    assert!(compute(&[]).contains("on 64 cores"));
    let report = last_json(&compute(&["--threads", "1", "--json"]));
    let [serial, path, work, elapsed] = ["serial_s", "longest_path_s", "work_s", "elapsed_s"]
        .map(|key| report["parallelism"][key].as_f64().expect("a number"));
    assert!(0.0 < serial && serial < elapsed && 0.0 < path && path < work && work <= elapsed, "{report}");
}

#[test]
fn a_long_value_is_compared_corrected_and_delivered_in_parts_and_a_wrong_bit_is_noticed() {
    let mut cluster = Cluster::start_with(&["--await-all-workers"]);
    let _honest = cluster.honest_workers(&["ada", "bea"]);
    let liar =
        WorkerSpec { name: "mal", operator: "mal", misbehave: Some("wrong-always"), ..WorkerSpec::default() };
    let _liar = cluster.worker(&liar);
    let expected = write_long_job(cluster.folder(), "");
    let summary =
        last_json(&succeeds(&cluster.run_client(&["submit", "long.toml", "--out", "out", "--json"])));
    let place = summary["dissenters"][0]["where_first"].to_string();
    assert!(place.contains(&format!("decimal {}", DECIMALS / 2)), "{summary}");
    let value = cluster.folder().join("out/value.txt");
    assert!(fs::read(&value).expect("a value") == expected);
    let stored = files(&cluster.state_dir(), "outcomes").remove(0);
    let corrected = files(&cluster.worker_dir("mal"), "outcomes").remove(0);
    assert!(fs::read(&corrected).expect("a file") == fs::read(&stored).expect("a file"));

    let verify = || run(command("coordinator").args(["verify", "out"]).current_dir(cluster.folder()));
    succeeds(&verify());
    flip_a_bit(&value);
    assert_eq!(verify().status.code(), Some(1));

    let whole = fs::read(&stored).expect("a file");
    let assert_no_value = |out: &str| {
        let output = cluster.run_client(&["result", "long", "--out", out]);
        assert!(!output.status.success(), "{}", printed(&output));
        assert!(!cluster.folder().join(out).join("value.txt").exists(), "{}", printed(&output));
    };
    flip_a_bit(&stored);
    assert_no_value("damaged");
    fs::write(&stored, &whole[..whole.len() - 1]).expect("writable");
    assert_no_value("cut");
}

#[test]
fn a_long_value_passes_its_audit_and_reaches_every_member_of_a_group() {
    let group = CoordinatorGroup::start(3);
    let _workers = group.workers(&["ada", "bea"]);
    let expected = write_long_job(group.folder(), "mode = \"audited\"");
    succeeds(&group.run_client(&["submit", "long.toml", "--out", "out"]));
    assert!(fs::read(group.folder().join("out/value.txt")).expect("a value") == expected);
    for number in 0..3 {
        let copy = until(|| files(&group.state_dir(number), "outcomes"), |files| files.len() == 1).remove(0);
        assert!(fs::read(copy).expect("a file").ends_with(&expected), "member {number}");
    }
}

#[cfg(target_os = "linux")]
mod memory {
    use quorate_tests::process::Process;

    use super::*;
    use crate::resources::limited;

    /// Returns a table whose second spot check needs far more memory than its first.
    fn table(far_place: u64) -> String {
        format!("100: 3421170679\n{far_place}: 1234567890\n")
    }

    /// Checks that a file was refused, and returns the advised number of decimals.
    fn advised_decimals(output: &std::process::Output) -> String {
        let text = printed(output);
        assert_eq!(output.status.code(), Some(cli::exit::REFUSED.into()), "{text}");
        assert!(
            text.contains("verifying pi.txt needs ")
                && text.contains("GB of memory, and the largest worker has "),
            "{text}"
        );
        let (_, advice) = text.split_once("`--decimals ").expect("the refusal names a beginning");
        advice.split('`').next().unwrap_or_default().to_owned()
    }

    fn assert_beginning_is_right(output: &std::process::Output) {
        let text = succeeds(output);
        assert!(
            text.contains("right: every spot check") && text.contains("not checked: the spot checks beyond"),
            "{text}"
        );
    }

    #[test]
    fn an_embedded_cluster_refuses_a_file_that_is_too_long_and_names_the_beginning_that_fits() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        fs::write(folder.path().join("pi.txt"), table(1_000_000_000)).expect("writable");
        let verify = |more: &[&str]| {
            let mut coordinator = limited(2_000_000, "coordinator");
            run(coordinator
                .args(["verify", "pi.txt", "--constant", "pi", "--embedded"])
                .args(more)
                .current_dir(folder.path()))
        };
        let decimals = advised_decimals(&verify(&[]));
        assert!(
            (1_000_000..1_000_000_000).contains(&decimals.parse::<u64>().expect("a number")),
            "{decimals}"
        );
        assert_beginning_is_right(&verify(&["--decimals", &decimals]));
    }

    #[test]
    fn two_formulas_vote_on_a_value_of_pi_whose_audit_does_not_fit() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut coordinator = limited(2_000_000, "coordinator");
        let mut digits = Process::start(
            coordinator.args(["digits", "pi", "1e9", "--embedded", "--no-gpu"]).current_dir(folder.path()),
        );
        digits.wait_for("so two formulas vote");
    }

    #[test]
    fn a_standing_cluster_refuses_only_a_file_that_earlier_releases_refused_too() {
        let cluster = Cluster::start();
        let _workers = ["ada", "bea"].map(|name| {
            let mut worker = limited(400_000, "worker");
            worker.args([
                "--join",
                &cluster.token(name, &[]),
                "--name",
                name,
                "--threads",
                "1",
                "--state-dir",
            ]);
            let mut worker = Process::start(worker.arg(cluster.worker_dir(name)));
            worker.wait_for("joined");
            cluster.wait_for_worker(name, |status| status["connected"] == true);
            worker
        });
        let verify = ["verify", "pi.txt", "--constant", "pi"];
        fs::write(cluster.folder().join("pi.txt"), table(10_000_000_000)).expect("writable");
        let decimals = advised_decimals(&cluster.run_client(&verify));
        assert_beginning_is_right(&cluster.run_client(&[&verify[..], &["--decimals", &decimals]].concat()));

        fs::write(cluster.folder().join("pi.txt"), table(1_000_000_000)).expect("writable");
        let mut waiting = Process::start(&mut cluster.client(&verify));
        assert!(waiting.wait_for("the job waits for a larger worker").contains("`--decimals "));
        waiting.wait_for("the verification of a file");
    }
}
