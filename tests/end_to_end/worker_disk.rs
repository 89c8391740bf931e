//! Tests that a worker keeps its state directory within `--disk-room`, and makes room on a disk that fills.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use quorate_tests::{
    cluster::{Cluster, WorkerSpec},
    process::Process,
};
use wire::digest::Digest;

use crate::{
    claims::decimals_of,
    worker_tickets::{LONG, ScriptedLeader, ScriptedSession, lease, stop},
};

/// Lets the worker compute an answer of 100 kB, and counts its ballot.
fn counted_answer(session: &mut ScriptedSession, number: u64) -> Digest {
    let lease = lease(LONG + number, 0);
    let ballot = session.compute(&lease);
    session.count(&lease);
    ballot.digest
}

fn served(session: &ScriptedSession, answers: &[Digest]) -> Vec<bool> {
    answers.iter().map(|answer| session.has_outcome(*answer)).collect()
}

/// Leaves an answer, a piece or a task's checkpoints, as a worker would have some hours ago.
fn leave(state_dir: &Path, folder: &str, hours_ago: u8, bytes: usize) -> PathBuf {
    let folder_of_kind = state_dir.join(folder);
    fs::create_dir_all(&folder_of_kind).expect("room");
    let name = Digest([hours_ago; 32]).to_string();
    let item = if folder == "checkpoints" {
        let directory = folder_of_kind.join(format!("{name}-chudnovsky.0123456789abcdef"));
        fs::create_dir_all(&directory).expect("room");
        fs::write(directory.join("part"), vec![7; bytes]).expect("room");
        directory
    } else {
        fs::write(folder_of_kind.join(&name), vec![7; bytes]).expect("room");
        folder_of_kind.join(name)
    };
    let changed = SystemTime::now() - Duration::from_hours(hours_ago.into());
    File::open(&item).and_then(|item| item.set_modified(changed)).expect("the owner may date it");
    item
}

#[test]
fn the_oldest_counted_answers_go_at_the_bound_and_an_uncounted_one_stays() {
    let mut leader = ScriptedLeader::start();
    let _worker = leader.worker(&["--disk-room", "350kB"]);
    let mut session = leader.admit();
    let mut answers = vec![session.compute(&lease(LONG, 0)).digest];
    answers.extend((1..=4).map(|number| counted_answer(&mut session, number)));
    assert_eq!(served(&session, &answers), [true, false, false, true, true]);
    for folder in ["outcomes", "quorums"] {
        assert_eq!(fs::read_dir(leader.worker_dir().join(folder)).expect("a folder").count(), 3);
    }
}

#[test]
fn an_answer_above_the_bound_stays_until_the_coordinator_has_had_time_to_fetch_it() {
    let mut leader = ScriptedLeader::start();
    let mut worker = leader.worker(&["--disk-room", "10kB"]);
    let mut session = leader.admit();
    let answers: Vec<Digest> = (0..3).map(|number| counted_answer(&mut session, number)).collect();
    worker.wait_for("exceeds its --disk-room of 10.0 kB");
    assert_eq!(served(&session, &answers), [false, true, true]);
}

#[test]
fn a_restart_with_a_lower_bound_deletes_the_oldest_of_any_kind_but_no_uncounted_answer() {
    let mut leader = ScriptedLeader::start();
    let worker = leader.worker(&[]);
    let uncounted = lease(LONG, 0);
    let ballot = leader.admit().compute(&uncounted);
    stop(worker);
    let answer = leader.worker_dir().join("outcomes").join(uncounted.replica.task.0.to_string());
    File::open(answer)
        .and_then(|file| file.set_modified(SystemTime::UNIX_EPOCH))
        .expect("the owner may date it");
    let kinds = ["outcomes", "pieces", "checkpoints"].into_iter().cycle();
    let items: Vec<PathBuf> = (1..=6)
        .zip(kinds)
        .map(|(hours_ago, folder)| leave(&leader.worker_dir(), folder, hours_ago, 100_000))
        .collect();
    let _worker = leader.worker(&["--disk-room", "450kB"]);
    let mut session = leader.admit();
    session.settle();
    assert!(session.has_outcome(ballot.digest));
    let exist: Vec<bool> = items.iter().map(|item| item.exists()).collect();
    assert_eq!(exist, [true, true, true, false, false, false]);
}

#[test]
fn the_pieces_of_a_finished_job_make_room_for_those_of_the_next() {
    let cluster = Cluster::start();
    let mut worker =
        cluster.worker_command(&WorkerSpec { name: "ada", operator: "ada", ..WorkerSpec::default() });
    let _worker = Process::start(worker.env("QUORATE_WORKER_DISK_ROOM", "1kB"));
    for constant in ["pi", "e"] {
        let digits = decimals_of(cluster.folder(), constant, 11_000);
        fs::write(cluster.folder().join("claim.txt"), digits).expect("writable");
        let text = format!(
            "name = \"{constant}\"\nkind = \"digits\"\n[digits]\nconstant = \"{constant}\"\nclaim = \"claim.txt\"\n\
             [policy]\ntolerate = 0\n"
        );
        let (code, printed) = cluster.submit(&cluster.job_file(constant, &text)).wait();
        assert_eq!(code, Some(0), "{printed}");
        assert_eq!(fs::read_dir(cluster.worker_dir("ada").join("pieces")).expect("a cache").count(), 1);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn on_a_full_disk_old_files_make_room_and_a_replica_fails_only_without_any() {
    let mut leader = ScriptedLeader::start();
    let Some(disk) = crate::full_disks::SmallDisk::mount(&leader.worker_dir()) else { return };
    // A worker without a key would delete all checkpoints.
    transport::identity::load_or_create(&leader.worker_dir()).expect("a key");
    let newer = leave(&leader.worker_dir(), "pieces", 1, 150_000);
    let older = leave(&leader.worker_dir(), "checkpoints", 2, 150_000);
    let _worker = leader.worker(&[]);
    let mut session = leader.admit();
    session.settle();
    disk.fill(0);
    session.compute(&lease(LONG, 0));
    assert_eq!([older.exists(), newer.exists()], [false, true]);
    session.compute(&lease(LONG + 1, 0));
    assert!(!newer.exists());

    let too_much = lease(LONG + 2, 0);
    session.lease(&too_much);
    let reason = session.answer(&too_much).expect_err("uncounted answers fill the disk");
    assert!(reason.contains("No space left") && reason.contains("free some space"), "{reason}");
    disk.clear();
    session.compute(&too_much);
}
