//! Tests coordinators whose disks fill. Mounting a small disk needs root.
#![cfg(target_os = "linux")]

use std::{
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
    process::{Command, Output},
};

use data_encoding::HEXLOWER;
use quorate_tests::{
    cluster::{Cluster, STATE},
    group::{CoordinatorGroup, write_checks},
    process::{command, printed, run, succeeds, until},
};

use crate::{
    gateway::{Gateway, GatewayResponse},
    shards::{HttpParticipant, assert_refused, verify_ledger},
};

const MIB: u64 = 1 << 20;
/// What new work must leave free on a [`SmallDisk`].
const RESERVE_BYTES: u64 = 16 * MIB;
pub(crate) const REFUSED: &str = "new work refused";

/// A file system of 64 MiB.
pub(crate) struct SmallDisk(PathBuf);

impl SmallDisk {
    pub(crate) fn mount(path: &Path) -> Option<Self> {
        fs::create_dir(path).expect("a fresh name");
        let mounted =
            Command::new("mount").args(["-t", "tmpfs", "-o", "size=64m,mode=700", "none"]).arg(path).output();
        if mounted.as_ref().is_ok_and(|mounted| mounted.status.success()) {
            return Some(Self(path.to_owned()));
        }
        eprintln!("SKIPPED: no small disk can be mounted: {mounted:?}");
        None
    }

    /// Takes the free space as another program would, except for `left_bytes`.
    pub(crate) fn fill(&self, left_bytes: u64) {
        let listed = succeeds(&run(Command::new("df").args(["-B1", "--output=avail"]).arg(&self.0)));
        let free_bytes: u64 =
            listed.split_whitespace().last().and_then(|word| word.parse().ok()).expect("a size");
        let mut other = File::options().create(true).append(true).open(self.0.join("other")).expect("a file");
        io::copy(&mut io::repeat(1).take(free_bytes - left_bytes), &mut other).expect("it was free");
    }

    pub(crate) fn clear(&self) {
        fs::remove_file(self.0.join("other")).expect("it was filled");
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

fn cluster_on_a_small_disk() -> Option<(Cluster, SmallDisk)> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let disk = SmallDisk::mount(&folder.path().join(STATE))?;
    let cluster = Cluster::start_in(folder, &[]);
    until(
        || status(&cluster),
        |text| text.contains("disk nearly full") && text.contains("MB of room is left"),
    );
    Some((cluster, disk))
}

pub(crate) fn status(cluster: &Cluster) -> String {
    printed(&cluster.run_client(&["status"]))
}

/// Returns text that LZ4 cannot shorten.
pub(crate) fn noise(seed: u64, length_bytes: usize) -> String {
    let mut bytes = vec![0; length_bytes / 2];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    HEXLOWER.encode(&bytes)
}

#[track_caller]
fn assert_names_the_remedy(output: &Output) {
    let text = printed(output);
    assert!(
        !output.status.success() && text.contains("ledger archive") && text.contains("--keep-ledger"),
        "{text}"
    );
}

/// Sends one batch of 640 kB.
pub(crate) fn overwrite(owner: &HttpParticipant<'_>, epoch: u64, sequence: u64) -> GatewayResponse {
    let values: Vec<_> =
        (0..40).map(|key| (format!("world/{key}"), noise(100 * sequence + key, 16_000))).collect();
    let writes: Vec<_> =
        values.iter().map(|(key, value)| (key.as_str(), Some(value.as_str()), epoch)).collect();
    owner.write(sequence, &writes)
}

#[test]
fn writes_are_refused_before_the_disk_is_full_and_taken_again_after_an_archive() {
    let Some((cluster, disk)) = cluster_on_a_small_disk() else { return };
    disk.fill(RESERVE_BYTES + 24 * MIB);
    let gateway = Gateway::start(&cluster);
    let ada = HttpParticipant::new(&gateway, 1);
    let epoch = ada.join_world("ada");
    let refused =
        (1..200).find(|sequence| overwrite(&ada, epoch, *sequence).status != 200).expect("a refusal");
    assert!(refused > 10, "only {refused} batches");
    assert!(succeeds(&cluster.run_client(&["get", "world/0"])).contains(&noise(100 * (refused - 1), 16_000)));

    let mut archive = command("coordinator");
    archive.args(["ledger", "archive", "--before", "0s", "--state-dir"]).arg(cluster.state_dir());
    succeeds(&run(archive.arg(cluster.folder().join("archive"))));
    let room_bytes = || gateway.with_key("GET /api/v1/disks", &[], "").json()[0]["room_bytes"].as_u64();
    until(room_bytes, |bytes| *bytes > Some(5 * MIB));
    assert_eq!(overwrite(&ada, epoch, refused).status, 200);
    verify_ledger(&cluster);
}

#[test]
fn without_room_only_new_work_is_refused_and_an_open_job_waits() {
    let Some((mut cluster, disk)) = cluster_on_a_small_disk() else { return };
    let gateway = Gateway::start(&cluster);
    let ada = HttpParticipant::new(&gateway, 1);
    let epoch = ada.join_world("ada");
    let first = [("world/a", Some("grass"), epoch)];
    let receipt = ada.write(1, &first).json();
    let submit = |cluster: &Cluster, name: &str| {
        write_checks(cluster.folder(), name, 5);
        cluster.run_client(&["submit", "--detach", &format!("{name}.toml")])
    };
    succeeds(&submit(&cluster, "held"));
    succeeds(&submit(&cluster, "unwanted"));

    disk.fill(RESERVE_BYTES - MIB);
    until(|| status(&cluster), |text| text.contains(REFUSED));
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    assert_names_the_remedy(&submit(&cluster, "late"));
    assert_names_the_remedy(&cluster.run_client(&["ask", "1 + 1"]));
    assert_names_the_remedy(&cluster.run_client(&["propose", "colour", "green"]));
    assert_eq!(ada.write(1, &first).json(), receipt, "a repeated batch is no new work");
    assert_refused(&ada.write(2, &first), "no_room", "ledger archive");
    let mixed = ada.write(3, &[("world/a", None, epoch), ("world/b", Some("clay"), epoch)]).json();
    assert_eq!(mixed["refused"], serde_json::json!([{ "index": 1, "code": "over_limit" }]));
    assert!(ada.send("DELETE", "", "").status < 300);
    succeeds(&cluster.run_client(&["abandon", "unwanted"]));
    succeeds(&cluster.run_client(&["propose", "cluster/keep", "1GB"]));
    let metrics = gateway.with_key("GET /metrics", &[], "").body;
    for line in ["\nquorate_work_refused 1\n", "\nquorate_disk_room_bytes 0\n", "\nquorate_ledger_bytes "] {
        assert!(metrics.contains(line), "{metrics}");
    }
    let jobs = || succeeds(&cluster.run_client(&["status", "--json"]));
    assert!(jobs().contains("is full"), "{}", jobs());
    assert_eq!(cluster.worker_status("ada")["ballots"], 0);

    disk.clear();
    until(|| status(&cluster), |text| text.contains("5/5") && !text.contains(REFUSED));
}

#[test]
fn a_file_that_does_not_fit_is_refused_and_such_a_value_waits_with_its_workers() {
    let Some((mut cluster, disk)) = cluster_on_a_small_disk() else { return };
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    disk.fill(RESERVE_BYTES + 1_900_000);
    until(|| status(&cluster), |text| text.contains("and 1."));
    write_checks(cluster.folder(), "long", 20_000);
    assert_names_the_remedy(&cluster.run_client(&["submit", "--detach", "long.toml"]));
    let job = "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 300000\n";
    let submitter = cluster.submit(&cluster.job_file("e", job));
    until(|| succeeds(&cluster.run_client(&["status", "--json"])), |jobs| jobs.contains("the job needs"));
    succeeds(&cluster.run_client(&["propose", "colour", "green"]));
    disk.clear();
    let (code, text) = submitter.wait();
    assert_eq!(code, Some(0), "{text}");
}

#[test]
fn a_coordinator_starts_on_a_disk_that_another_program_has_filled() {
    let Some((mut cluster, disk)) = cluster_on_a_small_disk() else { return };
    let gateway = Gateway::start(&cluster);
    let ada = HttpParticipant::new(&gateway, 1);
    let epoch = ada.join_world("ada");
    (1..=4).for_each(|sequence| assert_eq!(overwrite(&ada, epoch, sequence).status, 200));
    cluster.coordinator().kill();
    disk.fill(0);
    cluster.crash_coordinator();
    assert!(succeeds(&cluster.run_client(&["get", "world/0"])).contains(&noise(400, 16_000)));
    until(|| status(&cluster), |text| text.contains(REFUSED));
    disk.clear();
    until(|| cluster.run_client(&["propose", "colour", "green"]), |output| output.status.success());
}

#[test]
fn the_full_disk_of_a_follower_refuses_work_until_that_follower_is_away() {
    let mut group = CoordinatorGroup::start(2);
    let Some(disk) = SmallDisk::mount(&group.state_dir(2)) else { return };
    group.grow();
    let warning = format!("disk nearly full at {}", group.address(2));
    disk.fill(RESERVE_BYTES - MIB);
    until(
        || printed(&group.run_client(&["status"])),
        |text| text.contains(&warning) && text.contains(REFUSED),
    );
    let refused = group.run_client(&["propose", "colour", "green"]);
    assert_names_the_remedy(&refused);
    assert!(printed(&refused).contains(group.address(2)));
    group.kill(2);
    until(|| group.run_client(&["propose", "colour", "green"]), |output| output.status.success());
}
