//! Tests that the state stays bounded but retains every dissenter that is not yet corrected, and that jobs which
//! retire from it remain in the database.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use ledger::{DATABASE_FILE, Durability, Ledger, LedgerBatch, ShortOutcome};
use record::{
    ledger::{Decided, Entry, Record, Submitted},
    state::{JobFacts, RECENT_JOBS_MAX, RECENT_TASKS_MAX, State},
};
use redb::TableDefinition;
use wire::{
    ballot::CountedBallot, codec, digest::Digest, ids::JobId, merkle::leaf_digest, message::BlobName,
    status::JobState,
};

use crate::fixtures::{ballot, decided, entry, key, outcome, submitted, worker};

/// The file of every job of [`finished_jobs`].
const FILE: Digest = Digest([5; 32]);

fn job_id(number: usize) -> JobId {
    JobId((number as u128).to_be_bytes())
}

/// Returns three entries for each job. All jobs accept the same outcome, except the first.
fn finished_jobs(count: usize) -> Vec<Entry> {
    let verdicts = [0, 1].map(|index| decided(job_id(0), index, &[1, 2], &[]));
    let records = (0..count).flat_map(|number| {
        let job = job_id(number);
        [
            Record::Submitted(Submitted { job, file: Some(FILE), ..submitted(1) }),
            Record::Decided(Decided { job, ..verdicts[number.min(1)].clone() }),
            Record::Over { job, state: JobState::Reconciled },
        ]
    });
    records.map(entry).collect()
}

fn open(state_dir: &Path) -> Ledger {
    Ledger::open(state_dir, &key(), Durability::Synced).expect("an intact ledger")
}

/// Writes [`finished_jobs`]. The outcome of the first job is a file, and the others are in the database.
fn write_jobs(state_dir: &Path, count: usize) -> Ledger {
    let (digest, bytes) = outcome(1);
    let outcomes =
        (1..count).map(|number| ShortOutcome { job: job_id(number), digest, bytes: bytes.clone() });
    let batch =
        LedgerBatch { entries: finished_jobs(count), outcomes: outcomes.collect(), ..LedgerBatch::default() };
    let mut ledger = open(state_dir);
    ledger.append(&batch).expect("writable");
    ledger
}

fn needed_files(ledger: &Ledger) -> BTreeSet<BlobName> {
    ledger.reader().needed_files().expect("intact").stored
}

#[test]
fn the_state_does_not_grow_with_the_number_of_finished_jobs() {
    let snapshot_bytes = |count| {
        let mut state = State::default();
        for entry in finished_jobs(count) {
            assert_eq!(state.apply(&entry), []);
        }
        codec::encode(&state).len()
    };
    // Larger positions and counts take a few more bytes.
    assert!(snapshot_bytes(4000) < snapshot_bytes(400) + 100);
}

#[test]
fn entries_that_are_applied_again_after_a_start_leave_the_retired_jobs_as_they_were() {
    let dir = tempfile::tempdir().expect("a folder");
    // Closing the ledger writes a snapshot. The few entries after it are applied again at each start.
    drop(write_jobs(dir.path(), 300));
    let mut ledger = open(dir.path());
    let both = BTreeSet::from([BlobName::Outcome(outcome(0).0), BlobName::AttachedFile(FILE)]);
    assert_eq!(needed_files(&ledger), both);
    // Job 45 retires after the snapshot, and the other two before it.
    let forget = [0, 1, 45].map(job_id);
    let removals = forget.map(|job| entry(Record::Forgotten { job, by: None }));
    let newer = finished_jobs(305).split_off(3 * 300);
    ledger.append(&LedgerBatch { entries: newer, ..LedgerBatch::default() }).expect("writable");
    let batch = LedgerBatch { entries: removals.to_vec(), forget: forget.to_vec(), ..LedgerBatch::default() };
    ledger.append(&batch).expect("writable");
    for _ in 0..2 {
        let reader = ledger.reader();
        assert_eq!(reader.values_bytes().expect("intact"), 297 * outcome(1).1.len() as u64);
        assert_eq!(reader.oldest_value().expect("intact").map(|(job, _)| job), Some(job_id(2)));
        assert!(reader.past_job(job_id(45)).expect("intact").is_some_and(|job| job.facts.removal.is_some()));
        let stored = [BlobName::Outcome(outcome(1).0), BlobName::AttachedFile(FILE)];
        assert_eq!(needed_files(&ledger), stored.into(), "the five newer jobs have no row");
        drop(ledger);
        ledger = open(dir.path());
    }
}

/// Encodes the snapshot of a ledger of [`finished_jobs`] as version 1 did: with every job, and the list of files.
fn first_version_snapshot(ledger: &Ledger, count: usize) -> Vec<u8> {
    let mut state = State::unbounded();
    for found in ledger.reader().entries(..).expect("readable") {
        state.apply(&found.expect("intact").1);
    }
    let recent: Vec<JobId> = (count - RECENT_JOBS_MAX..count).map(job_id).collect();
    let facts = |(id, job): (JobId, &JobFacts)| {
        (id, JobFacts { votes: job.votes.clone().filter(|_| recent.contains(&id)), ..job.clone() })
    };
    let jobs: BTreeMap<JobId, JobFacts> = state.jobs().map(facts).collect();
    let none: [u8; 0] = [];
    let head = ledger.head().head;
    let cluster = (state.members(), state.standings(), state.agreed());
    let state = (
        head.tree.size,
        head.at_ms,
        cluster.0,
        cluster.1,
        cluster.2,
        jobs,
        [FILE],
        0,
        none,
        none,
        none,
        recent,
        false,
    );
    let external = BTreeMap::from([(job_id(0), BTreeMap::from([(outcome(0).0, [2])]))]);
    let bytes =
        codec::encode(&("0.2.0/state-1", head.tree, (state, external), BTreeMap::<JobId, u64>::new()));
    [&leaf_digest(&bytes).0[..], &bytes].concat()
}

#[test]
fn a_snapshot_of_the_first_version_is_upgraded_without_reading_the_archive() {
    let dir = tempfile::tempdir().expect("a folder");
    let ledger = write_jobs(dir.path(), 300);
    let snapshot = first_version_snapshot(&ledger, 300);
    let archive = dir.path().join("archive");
    ledger.reader().archive(archive.to_str().expect("UTF-8"), u64::MAX).expect("writable");
    let expected = (needed_files(&ledger), ledger.reader().values_bytes().expect("intact"));
    drop(ledger);
    fs::remove_dir_all(archive).expect("it was written");
    let database = redb::Database::open(dir.path().join(DATABASE_FILE)).expect("it was closed");
    let transaction = database.begin_write().expect("writable");
    let is_new = |name: &str| name.starts_with("past ") || ["state", "submitted files"].contains(&name);
    for table in
        transaction.list_tables().expect("readable").filter(|table| is_new(redb::TableHandle::name(table)))
    {
        transaction.delete_table(table).expect("writable");
    }
    let old = TableDefinition::<&str, &[u8]>::new("memory");
    transaction.open_table(old).expect("a table").insert("last", snapshot.as_slice()).expect("writable");
    transaction.commit().expect("writable");
    drop(database);
    for _ in 0..2 {
        let ledger = open(dir.path());
        let reader = ledger.reader();
        assert_eq!(reader.applied().expect("a state").state.jobs().count(), RECENT_JOBS_MAX);
        assert_eq!(reader.older_jobs(&BTreeSet::new(), usize::MAX).expect("intact").len(), 300);
        assert_eq!((needed_files(&ledger), reader.values_bytes().expect("intact")), expected);
    }
}

/// Replaces the name of the format in the stored snapshot. Returns the name that it had.
fn rename_snapshot_format(state_dir: &Path, name: &str) -> String {
    let database = redb::Database::open(state_dir.join(DATABASE_FILE)).expect("it was closed");
    let transaction = database.begin_write().expect("writable");
    let mut table = transaction.open_table(TableDefinition::<&str, &[u8]>::new("state")).expect("a table");
    let row = table.remove("last").expect("readable").expect("a snapshot").value().to_vec();
    // The checksum is followed by the header of an array, and by a string with its length in five bits.
    let (array, rest) = row[32..].split_first().expect("an array");
    let (stored, fields) = rest.split_at(1 + usize::from(rest[0] & 0x1f));
    let bytes = [&[*array][..], &codec::encode(&name), fields].concat();
    table.insert("last", [&leaf_digest(&bytes).0[..], &bytes].concat().as_slice()).expect("writable");
    drop(table);
    transaction.commit().expect("writable");
    String::from_utf8(stored[1..].to_vec()).expect("UTF-8")
}

#[test]
fn a_snapshot_is_named_by_its_format_and_is_read_under_its_earlier_name() {
    let dir = tempfile::tempdir().expect("a folder");
    let ledger = write_jobs(dir.path(), 300);
    let size = ledger.head().head.tree.size;
    let archive = dir.path().join("archive");
    ledger.reader().archive(archive.to_str().expect("UTF-8"), u64::MAX).expect("writable");
    drop(ledger);
    // Without the archive, only the snapshot can supply the state.
    fs::remove_dir_all(archive).expect("it was written");
    let state_size = || open(dir.path()).reader().applied().ok().map(|applied| applied.state.size());

    assert_eq!(rename_snapshot_format(dir.path(), "0.2.0/state-2"), "state-2");
    assert_eq!(state_size(), Some(size));
    rename_snapshot_format(dir.path(), "state-3");
    assert_eq!(state_size(), None);
}

#[test]
fn an_old_task_leaves_the_state_unless_a_dissenter_is_uncorrected() {
    let mut state = State::default();
    let job = submitted(1).job;
    let apply = |state: &mut State, record| assert_eq!(state.apply(&entry(record)), []);
    apply(&mut state, Record::Submitted(submitted(1)));
    apply(&mut state, Record::Decided(decided(job, 0, &[1, 2], &[3])));
    let unanimous = decided(job, 1, &[1, 2], &[]);
    for index in 1..RECENT_TASKS_MAX as u64 + 10 {
        apply(&mut state, Record::Decided(Decided { index, ..unanimous.clone() }));
    }
    let recent = &state.job(job).and_then(|job| job.votes.as_ref()).expect("an open job").recent;
    assert_eq!(recent.len(), RECENT_TASKS_MAX + 1);
    assert!(recent[&0].uncorrected().eq([worker(3).node_id()]) && !recent.contains_key(&1));

    let late =
        CountedBallot { ballot: ballot(job, 1, 3, outcome(9).0).sign(&worker(3)).into(), compute_us: 1 };
    apply(&mut state, Record::Late(late));
    for index in [0, 1] {
        apply(
            &mut state,
            Record::Corrected { job, index, worker: worker(3).node_id(), accepted: outcome(index).0 },
        );
    }
    assert_eq!(state.job(job).map(|job| (job.dissents, job.corrections)), Some((2, 2)));
    assert!(state.apply(&entry(Record::Decided(unanimous)))[0].is_fatal(), "task 1 stays decided");
}
