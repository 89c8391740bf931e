//! Tests crashes and I/O failures. In a power cut the disk keeps any subset of the unsynced writes, and may
//! corrupt a block that it was writing. In a failure, any single write or sync returns an error. Either way
//! the ledger must keep every acknowledged entry and contain only whole commits.

use ledger::{LedgerBatch, LedgerError, ShortOutcome};
use record::ledger::Entry;
use wire::head::SignedHead;

use crate::{
    disk::{DiskOperation, FakeDisk, Images, SharedDisk, SplitMix64, images, open, replay},
    fixtures::{outcome, whole_job},
};

/// The unit in which a disk writes. A torn write may corrupt the whole block.
const BLOCK_BYTES: usize = 4096;

/// A sequence of small commits, with every disk operation that they caused.
struct RecordedRun {
    /// The files before the first commit.
    start: Images,
    operations: Vec<DiskOperation>,
    /// Every entry, including the founding entry.
    entries: Vec<Entry>,
    /// The ledger's size after each commit.
    sizes: Vec<u64>,
}

fn run(commits: u8) -> RecordedRun {
    let disk = FakeDisk::with_files(Images::default());
    drop(open(&disk).expect("a new ledger"));
    let mut ledger = open(&disk).expect("an intact ledger");
    let start = disk.lock().expect("the disk").durable.clone();
    disk.lock().expect("the disk").recording = true;
    let mut sizes = vec![1];
    for number in 0..commits {
        let job = whole_job(number, u64::from(number % 4) + 1);
        // Spread each job over several commits, as a real coordinator does.
        for piece in job.chunks(usize::from(number % 3) + 1) {
            let (digest, bytes) = outcome(u64::from(number));
            let outcomes = piece.iter().filter_map(|entry| entry.record.job()).take(1);
            let batch = LedgerBatch {
                entries: piece.to_vec(),
                outcomes: outcomes.map(|job| ShortOutcome { job, digest, bytes: bytes.clone() }).collect(),
                ..LedgerBatch::default()
            };
            let size = ledger.commit(batch).expect("writable").head.head.tree.size;
            // Acknowledge before the mark is updated. The database is updated a few batches later.
            disk.lock().expect("the disk").operations.push(DiskOperation::Acknowledged(size));
            ledger.update_mark().expect("writable");
            sizes.push(size);
            if sizes.len() % 3 == 0 || ledger.is_far_behind() {
                ledger.catch_up().expect("writable");
            }
        }
    }
    ledger.catch_up().expect("writable");
    let entries =
        ledger.reader().entries(..).expect("intact").map(|found| found.expect("intact").1).collect();
    drop(ledger);
    let operations = std::mem::take(&mut disk.lock().expect("the disk").operations);
    RecordedRun { start, operations, entries, sizes }
}

/// Returns the files after a power cut: everything synced, plus a random subset of the pending writes. One
/// block of the last write may be corrupted.
fn after_power_cut(synced: &Images, pending: &[DiskOperation], rng: &mut SplitMix64) -> Images {
    let mut files = synced.clone();
    for operation in pending {
        match operation {
            DiskOperation::Write { file, offset, bytes } => {
                let mut at = 0;
                while at < bytes.len() {
                    let end = (BLOCK_BYTES - (offset + at) % BLOCK_BYTES + at).min(bytes.len());
                    if rng.below(2) == 0 {
                        let file = *file;
                        let offset = offset + at;
                        replay(
                            &mut files,
                            &DiskOperation::Write { file, offset, bytes: bytes[at..end].to_vec() },
                        );
                    }
                    at = end;
                }
            }
            other if rng.below(2) == 0 => replay(&mut files, other),
            _ => {}
        }
    }
    let last = pending.iter().rev().find(|operation| matches!(operation, DiskOperation::Write { .. }));
    if let Some(DiskOperation::Write { file, offset, bytes }) = last.filter(|_| rng.below(2) == 0) {
        let block = (offset + rng.below(bytes.len())) / BLOCK_BYTES * BLOCK_BYTES;
        let end = (block + BLOCK_BYTES).min(files[*file].len());
        for byte in files[*file].get_mut(block..end).into_iter().flatten() {
            *byte = u8::try_from(rng.below(256)).expect("a byte");
        }
    }
    files
}

/// Crashes at `points` points of a run. Each point is tried twice: with all pending writes on the disk, and
/// with a random subset. `check` gets the files, the acknowledged size, and the number of the operation.
pub(crate) fn for_each_crash(
    start: &Images,
    operations: &[DiskOperation],
    points: usize,
    seed: usize,
    mut check: impl FnMut(Images, u64, usize),
) -> usize {
    let mut rng = SplitMix64(seed as u64);
    let stride = (operations.len() / points).max(1);
    let mut synced = start.clone();
    let mut pending: Vec<DiskOperation> = Vec::new();
    let mut acknowledged = 1;
    let mut crashes = 0;
    for (number, operation) in operations.iter().enumerate() {
        match operation {
            DiskOperation::Sync { file: of } => {
                let is_of = |operation: &DiskOperation| operation.file() == Some(*of);
                pending.iter().filter(|operation| is_of(operation)).for_each(|op| replay(&mut synced, op));
                pending.retain(|operation| !is_of(operation));
            }
            DiskOperation::Acknowledged(size) => acknowledged = *size,
            other => pending.push(other.clone()),
        }
        if number % stride == seed % stride {
            let mut whole = synced.clone();
            for operation in &pending {
                replay(&mut whole, operation);
            }
            for files in [whole, after_power_cut(&synced, &pending, &mut rng)] {
                check(files, acknowledged, number);
                crashes += 1;
            }
        }
    }
    println!("{crashes} crashes in {} operations on the disk", operations.len());
    crashes
}

fn crash(run: &RecordedRun, points: usize, seed: usize) -> usize {
    for_each_crash(&run.start, &run.operations, points, seed, |files, acknowledged, number| {
        check(run, files, acknowledged, number);
    })
}

fn check(run: &RecordedRun, files: Images, acknowledged: u64, number: usize) {
    let disk = FakeDisk::with_files(files);
    let ledger = open(&disk).unwrap_or_else(|error| panic!("crash at operation {number}: {error}"));
    let size = ledger.head().head.tree.size;
    assert!(size >= acknowledged, "crash at operation {number}: {size} of {acknowledged} entries");
    assert!(run.sizes.contains(&size), "crash at operation {number}: half a commit, {size} entries");
    let found: Vec<Entry> =
        ledger.reader().entries(..).expect("intact").map(|found| found.expect("intact").1).collect();
    assert!(found == run.entries[..found.len()] && found.len() as u64 == size, "operation {number}");
    for job in ledger.reader().jobs().expect("intact") {
        let indexed = ledger.reader().job_entries(job).expect("intact").map(|found| found.expect("intact").1);
        let expected = found.iter().filter(|entry| entry.record.job() == Some(job)).cloned();
        assert!(indexed.eq(expected), "operation {number}: the index of job {job}");
        for outcome in ledger.reader().short_outcomes(job).expect("intact") {
            outcome.expect("intact");
        }
    }
}

#[test]
fn no_crash_loses_what_was_acknowledged_or_leaves_half_a_commit() {
    let run = run(8);
    let points = test_scale::cases(300).min(run.operations.len());
    assert!(crash(&run, points, 42) >= points);
}

#[test]
#[ignore = "long: ten thousand crashes; `cargo test -p quorate-ledger -- --ignored`"]
fn ten_thousand_crashes_lose_nothing_that_was_acknowledged() {
    let run = run(25);
    let crashes: usize = (0..20).map(|seed| crash(&run, 300, seed)).sum();
    assert!(crashes >= 10_000, "{crashes} crashes");
}

#[test]
fn a_ledger_accepts_commits_after_a_crash() {
    let run = run(3);
    let mut files = run.start.clone();
    run.operations.iter().take(run.operations.len() / 2).for_each(|operation| replay(&mut files, operation));
    let disk = FakeDisk::with_files(files);
    let mut ledger = open(&disk).expect("a state that a crash leaves");
    let size = ledger.head().head.tree.size;
    let entries = whole_job(9, 2);
    ledger.append(&LedgerBatch { entries: entries.clone(), ..LedgerBatch::default() }).expect("writable");
    drop(ledger);
    let ledger = open(&disk).expect("an intact ledger");
    let found = ledger.reader().entries(size..).expect("intact").map(|found| found.expect("intact").1.record);
    assert!(found.eq(entries.into_iter().map(|entry| entry.record)));
}

#[test]
fn journal_only_commits_survive_a_crash_and_their_loss_is_reported() {
    let disk = FakeDisk::with_files(Images::default());
    drop(open(&disk).expect("a new ledger"));
    let mut ledger = open(&disk).expect("an intact ledger");
    let before = disk.lock().expect("the disk").files[0].clone();
    let first = whole_job(1, 2);
    let second = whole_job(2, 2);
    ledger.append(&LedgerBatch { entries: first.clone(), ..LedgerBatch::default() }).expect("writable");
    ledger.append(&LedgerBatch { entries: second.clone(), ..LedgerBatch::default() }).expect("writable");
    let files = images(&disk);
    let growth = files[0].strip_prefix(before.as_slice()).expect("the database file is written later");
    assert!(growth.iter().all(|byte| *byte == 0), "the file may only have grown");

    let read = open(&FakeDisk::with_files(files.clone())).expect("the journal has it");
    let found = read.reader().entries(1..).expect("intact").map(|found| found.expect("intact").1.record);
    assert!(found.eq(first.into_iter().chain(second).map(|entry| entry.record)));

    let last = files[2].iter().rposition(|byte| *byte != 0).expect("a record");
    for at in [40, last] {
        let mut files = files.clone();
        files[2][at] ^= 1;
        let error = open(&FakeDisk::with_files(files)).expect_err("a part of the journal is unreadable");
        assert!(matches!(error, LedgerError::Lost { .. } | LedgerError::Damaged { .. }), "{error}");
    }
}

#[test]
fn a_full_disk_is_an_error_and_loses_nothing_that_was_acknowledged() {
    let mut failures = 0;
    for kib in [0, 1, 3, 8, 20, 50, 120, 300, 700] {
        let disk = FakeDisk::with_files(Images::default());
        drop(open(&disk).expect("a new ledger"));
        let mut ledger = open(&disk).expect("an intact ledger");
        disk.lock().expect("the disk").free_bytes = Some(kib * 1024);
        let mut acknowledged = ledger.head();
        let batch = |number| LedgerBatch { entries: whole_job(number, 20), ..LedgerBatch::default() };
        let error = (0..200).find_map(|number| match ledger.append(&batch(number)) {
            Ok(appended) => {
                acknowledged = appended.head;
                None
            }
            Err(error) => Some(error),
        });
        let error = error.expect("200 jobs need more room").to_string();
        assert!(error.contains("ledger.") && error.contains("no storage space"), "{error}");
        assert!(matches!(ledger.append(&batch(201)), Err(LedgerError::Stopped { .. })));
        failures += 1;
        drop(ledger);
        disk.lock().expect("the disk").free_bytes = None;
        let ledger = open(&disk).expect("there is room again");
        let held = ledger.head().head.tree.size;
        assert!(held >= acknowledged.head.tree.size, "{held} entries");
        assert_eq!(
            ledger.reader().root(acknowledged.head.tree.size).expect("intact"),
            acknowledged.head.tree
        );
    }
    assert_eq!(failures, 9);
}

/// Appends up to four jobs, stopping at the first failure. Returns the last acknowledged head.
fn append_until_refused(disk: &SharedDisk, first: u8) -> Option<SignedHead> {
    let mut ledger = open(disk).ok()?;
    let mut acknowledged = Some(ledger.head());
    for number in first..first + 4 {
        let batch = LedgerBatch { entries: whole_job(number, 2), ..LedgerBatch::default() };
        let Ok(appended) = ledger.commit(batch) else { break };
        acknowledged = Some(appended.head);
        // Alternate between updating the database and checkpointing it.
        let followed = ledger
            .update_mark()
            .and_then(|()| if number % 2 == 0 { ledger.catch_up() } else { ledger.checkpoint() });
        if followed.is_err() {
            break;
        }
    }
    acknowledged
}

#[test]
fn no_single_disk_failure_loses_acknowledged_entries_even_after_a_later_power_cut() {
    let mut failures = 0;
    let mut operations = 0;
    loop {
        let disk = FakeDisk::with_files(Images::default());
        drop(open(&disk).expect("a new ledger"));
        disk.lock().expect("the disk").fails_after = Some(operations);
        let first = append_until_refused(&disk, 0);
        if disk.lock().expect("the disk").fails_after.is_some() {
            break;
        }
        // Restart without a power cut, as the error message advises. The page cache still holds the unsynced
        // writes.
        let second = append_until_refused(&disk, 100).expect("it opens again");
        let size = second.head.tree.size;
        assert!(first.is_none_or(|first| first.head.tree.size < size), "failure of operation {operations}");
        let durable = disk.lock().expect("the disk").durable.clone();
        let ledger = open(&FakeDisk::with_files(durable))
            .unwrap_or_else(|error| panic!("operation {operations}: {error}"));
        let root =
            ledger.reader().root(size).unwrap_or_else(|error| panic!("operation {operations}: {error}"));
        assert_eq!(root, second.head.tree, "failure of operation {operations}");
        let all: Result<Vec<_>, _> = ledger.reader().entries(..).expect("intact").collect();
        assert!(all.is_ok_and(|all| all.len() as u64 >= size), "failure of operation {operations}");
        failures += 1;
        operations += 1;
    }
    assert!(failures > 50, "{failures} operations failed");
}

#[test]
fn only_replayable_batches_may_be_lost_in_a_crash() {
    let disk = FakeDisk::with_files(Images::default());
    let mut ledger = open(&disk).expect("a new ledger");
    let batch = |number| LedgerBatch { entries: whole_job(number, 2), ..LedgerBatch::default() };
    let replayed = |number| LedgerBatch { is_replay: true, ..batch(number) };
    let crash = || {
        let disk = FakeDisk::with_files(disk.lock().expect("the disk").durable.clone());
        open(&disk).expect("no entry is lost").head()
    };
    let durable = ledger.commit(batch(0)).expect("writable");
    for number in [1, 2] {
        ledger.commit(replayed(number)).expect("writable");
        ledger.catch_up().expect("writable");
        assert_eq!(crash(), durable.head);
    }
    // A batch that is not a replay also makes the earlier batches durable.
    let last = ledger.commit(batch(3)).expect("writable");
    assert_eq!(crash(), last.head);
    assert_eq!(ledger.commit(replayed(4)).expect("writable").first, last.head.head.tree.size);
    ledger.checkpoint().expect("writable");
    assert_eq!(crash(), ledger.head());
}

#[test]
fn the_journal_that_layout_2_left_in_a_crash_is_replayed_once() {
    let disk = FakeDisk::with_files(Images::default());
    drop(open(&disk).expect("a new ledger"));
    let mut files = images(&disk);
    let mut ledger = open(&disk).expect("an intact ledger");
    let head = ledger
        .append(&LedgerBatch { entries: whole_job(1, 2), ..LedgerBatch::default() })
        .expect("writable")
        .head;
    let entries = ledger
        .reader()
        .entries(1..)
        .expect("intact")
        .map(|found| serde_bytes::ByteBuf::from(found.expect("intact").1.to_bytes()));
    let body = wire::codec::encode(&(1, entries.collect::<Vec<_>>(), [0; 0], [0; 0], head, (1, 1), ()));
    let covered = [&u32::try_from(body.len()).expect("short").to_le_bytes()[..], &body].concat();
    files[2] = [&wire::merkle::leaf_digest(&covered).0[..], &covered].concat();
    for _ in 0..2 {
        let disk = FakeDisk::with_files(files);
        let ledger = open(&disk).expect("the journal is read");
        assert_eq!(ledger.head(), head);
        files = disk.lock().expect("the disk").durable.clone();
    }
}
