//! Tests coordinators whose room ends long before their disk is full: under a quota, which `tests/src/quota.c` imitates, and
//! under `ulimit -f`.
#![cfg(target_os = "linux")]

use std::{
    ffi::{OsStr, OsString},
    fs,
    os::unix::fs::symlink,
    path::PathBuf,
    process::Command,
};

use quorate_tests::{
    cluster::{Cluster, STATE},
    group::write_checks,
    process::{Process, command, printed, run, succeeds, until},
};

use crate::{
    full_disks::{REFUSED, noise, overwrite, status},
    gateway::Gateway,
    machine_screening::preloaded,
    shards::{HttpParticipant, verify_ledger},
};

const AMPLE: &str = "1000000000 early";

struct Quota {
    link: PathBuf,
    variables: [(&'static str, OsString); 3],
}

impl Quota {
    fn start_cluster(setting: &str) -> (Cluster, Self) {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let link = folder.path().join("quota");
        let variables = [
            ("LD_PRELOAD", preloaded("quota", folder.path()).into()),
            ("QUOTA_FOLDER", folder.path().join(STATE).into()),
            ("QUOTA_LINK", link.clone().into()),
        ];
        let quota = Self { link, variables };
        quota.set(setting);
        let cluster = Cluster::start_with_variables(folder, &quota.variables());
        until(|| status(&cluster), |text| text.contains("of room is left"));
        (cluster, quota)
    }

    fn variables(&self) -> [(&str, &OsStr); 3] {
        self.variables.each_ref().map(|(name, value)| (*name, value.as_os_str()))
    }

    fn set(&self, setting: &str) {
        let next = self.link.with_extension("next");
        symlink(setting, &next).and_then(|()| fs::rename(&next, &self.link)).expect("a link");
    }
}

/// Writes batches until one is refused for `cause`, and shows each one's number to `prepare` first. Returns the value that the
/// last agreed one gave to `world/0`.
fn write_until_refused(cluster: &Cluster, cause: &str, prepare: impl Fn(u64)) -> String {
    let gateway = Gateway::start(cluster);
    let ada = HttpParticipant::new(&gateway, 1);
    let epoch = ada.join_world("ada");
    let mut responses = (1..100)
        .inspect(|sequence| prepare(*sequence))
        .map(|sequence| (sequence, overwrite(&ada, epoch, sequence)));
    let (sequence, refusal) = responses.find(|(_, response)| response.status != 200).expect("a refusal");
    assert!(sequence > 3, "batch {sequence}: {}", refusal.body);
    assert!(refusal.body.contains("no_room") && refusal.body.contains(cause), "{}", refusal.body);
    noise(100 * (sequence - 1), 16_000)
}

fn read(cluster: &Cluster, key: &str) -> String {
    succeeds(&cluster.run_client(&["get", key]))
}

fn archive_command(cluster: &Cluster) -> Command {
    let mut archive = command("coordinator");
    archive.args(["ledger", "archive", "--before", "0s", "--state-dir"]).arg(cluster.state_dir());
    archive.arg(cluster.folder().join("archive"));
    archive
}

fn until_writes_are_taken(cluster: &Cluster) {
    until(|| cluster.run_client(&["propose", "colour", "green"]), |output| output.status.success());
}

#[test]
#[ignore = "long: half a minute"]
fn a_quota_that_shows_only_at_a_sync_refuses_writes_and_loses_none() {
    let (mut cluster, quota) = Quota::start_cluster("1000000000 late");
    let last = write_until_refused(&cluster, "under its quota", |sequence| {
        // The archive must free more than the journal and the ballast grow, and the database needs room to shrink.
        if sequence == 40 {
            let ballast = cluster.state_dir().join("ledger.ballast");
            until(|| fs::metadata(&ballast).map_or(0, |file| file.len()), |bytes| *bytes >= 26 << 20);
            let used = succeeds(&run(Command::new("du").args(["-s", "-B1"]).arg(cluster.state_dir())));
            quota.set(&format!("{} late", used.split_whitespace().next().expect("a size")));
        }
    });
    assert!(read(&cluster, "world/0").contains(&last));

    cluster.crash_coordinator_with_variables(&quota.variables());
    assert!(read(&cluster, "world/0").contains(&last));
    until(|| status(&cluster), |text| text.contains(REFUSED) && text.contains("under its quota"));
    succeeds(&run(&mut archive_command(&cluster)));
    until_writes_are_taken(&cluster);
    verify_ledger(&cluster);
}

#[test]
fn a_write_waits_while_a_lowered_quota_leaves_nothing() {
    let (mut cluster, quota) = Quota::start_cluster(AMPLE);
    succeeds(&cluster.run_client(&["propose", "shape", "round"]));
    quota.set("0 early");
    let _proposer = Process::start(&mut cluster.client(&["propose", "size", "small"]));
    cluster.coordinator().wait_until_printed("waits for room");
    until(|| status(&cluster), |text| text.contains(REFUSED) && text.contains("under its quota"));

    quota.set(AMPLE);
    until_writes_are_taken(&cluster);
    cluster.crash_coordinator();
    assert!(read(&cluster, "shape").contains("round"));
    assert!(read(&cluster, "colour").contains("green"));
    verify_ledger(&cluster);
}

#[test]
fn work_goes_on_after_an_archive_has_met_the_quota() {
    let (cluster, quota) = Quota::start_cluster(AMPLE);
    quota.set("0 early");
    let archiver = Process::start(&mut archive_command(&cluster));
    until(|| status(&cluster), |text| text.contains(REFUSED) && text.contains("under its quota"));

    quota.set(AMPLE);
    let (code, text) = archiver.wait();
    assert_eq!(code, Some(0), "{text}");
    until_writes_are_taken(&cluster);
    verify_ledger(&cluster);
}

#[test]
fn at_a_limit_on_files_a_coordinator_starts_and_a_long_value_waits() {
    let (mut cluster, quota) = Quota::start_cluster(AMPLE);
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let job = "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 300000\n";
    quota.set("1000000000 files");
    let submitter = cluster.submit(&cluster.job_file("e", job));
    until(|| succeeds(&cluster.run_client(&["status", "--json"])), |jobs| jobs.contains("uota exceeded"));
    write_checks(cluster.folder(), "long", 20_000);
    let refusal = printed(&cluster.run_client(&["submit", "--detach", "long.toml"]));
    assert!(refusal.contains("no room for a file") && refusal.contains("uota exceeded"), "{refusal}");
    quota.set(AMPLE);
    let (code, text) = submitter.wait();
    assert_eq!(code, Some(0), "{text}");

    succeeds(&cluster.run_client(&["propose", "shape", "round"]));
    quota.set("1000000000 files");
    cluster.crash_coordinator_with_variables(&quota.variables());
    assert!(read(&cluster, "shape").contains("round"));
}

#[test]
fn writes_are_refused_before_the_database_reaches_the_limit_on_its_size() {
    let mut cluster = Cluster::start();
    let process = format!("--pid={}", cluster.coordinator().id());
    let set_limit = |limit: &str| succeeds(&run(Command::new("prlimit").args([limit, &process])));
    set_limit("--fsize=30000000:");
    until(|| status(&cluster), |text| text.contains("ulimit -f"));
    let last = write_until_refused(&cluster, "ulimit -f", drop);
    assert!(read(&cluster, "world/0").contains(&last));
    set_limit("--fsize=unlimited:");
    until_writes_are_taken(&cluster);
}
