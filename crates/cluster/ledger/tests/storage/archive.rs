//! Tests packed blocks and archives: entries are stored compactly, and read the same wherever they are
//! stored.

use std::{fs, path::Path};

use ledger::{
    ARCHIVE_DIR, DATABASE_FILE, Durability, Ledger, LedgerBatch, LedgerError, LedgerReader, restore_head,
    shrink, verify,
};
use record::{
    agreed::Agreed,
    ledger::{Entry, Record, Submitted},
};
use wire::{ids::JobId, message::JobMatch, status::JobState};

use crate::fixtures::{decided, enrolments, entry, key, proven, submitted, whole_job};

fn open(state_dir: &Path) -> Ledger {
    Ledger::open(state_dir, &key(), Durability::Synced).expect("an intact ledger")
}

fn append(ledger: &mut Ledger, entries: &[Entry]) {
    for entries in entries.chunks(100) {
        ledger
            .append(&LedgerBatch { entries: entries.to_vec(), ..LedgerBatch::default() })
            .expect("writable");
    }
}

fn question(number: u32) -> Submitted {
    let text = job::ask_job_text(&format!("{number} + 1"));
    Submitted { job: JobId::of_submission(&text, None, [0; 16]), text, is_question: true, ..submitted(0) }
}

/// Writes a job of 200 tasks, then 600 questions. Question `n` has a timestamp `n` seconds after the returned
/// time.
fn history(state_dir: &Path) -> (Ledger, u64) {
    let mut ledger = open(state_dir);
    let start_ms = ledger.head().head.at_ms;
    let mut entries = [enrolments(), whole_job(1, 200)].concat();
    for number in 0..600 {
        let job = question(number).job;
        let records = [
            Record::Submitted(question(number)),
            Record::Decided(decided(job, 0, &[1, 2, 3], &[])),
            Record::Over { job, state: JobState::Reconciled },
        ];
        entries.extend(records.map(|record| Entry { at_ms: start_ms + 1000 * u64::from(number), record }));
    }
    append(&mut ledger, &entries);
    (ledger, start_ms)
}

fn entries(reader: &LedgerReader) -> Vec<(u64, Entry)> {
    reader.entries(..).expect("readable").collect::<Result<_, _>>().expect("intact")
}

fn faults(state_dir: &Path) -> String {
    let (reader, head) = LedgerReader::open(state_dir).expect("a ledger");
    verify(&reader, head.as_ref(), |_, _| {})
        .expect("readable")
        .faults
        .into_iter()
        .map(|fault| fault.what)
        .collect()
}

fn database_bytes(state_dir: &Path) -> u64 {
    shrink(state_dir).expect("it is closed");
    fs::metadata(state_dir.join(DATABASE_FILE)).expect("a file").len()
}

#[test]
fn a_verdict_of_three_ballots_takes_at_most_900_bytes() {
    let dir = tempfile::tempdir().expect("a folder");
    let job = submitted(1).job;
    let verdicts = (0..3000).map(|index| entry(Record::Decided(decided(job, index, &[1, 2, 3], &[]))));
    append(
        &mut open(dir.path()),
        &[vec![entry(Record::Submitted(submitted(1)))], verdicts.collect()].concat(),
    );
    let bytes = database_bytes(dir.path()) / 3000;
    assert!(bytes <= 900, "{bytes} bytes");
}

#[test]
fn archived_entries_are_read_proven_verified_and_copied() {
    let [state, archive, copy] = [(); 3].map(|()| tempfile::tempdir().expect("a folder"));
    let start_ms = history(state.path()).1;
    let to = archive.path().to_str().expect("UTF-8");
    let bytes_before = database_bytes(state.path());
    let mut ledger = open(state.path());
    let reader = ledger.reader().clone();
    let proofs = || {
        [submitted(1).job, question(50).job, question(500).job]
            .map(|job| proven(&reader, job).expect("a proof"))
    };
    let before = (entries(&reader), proofs());
    let moved = |before_ms| reader.archive(to, before_ms).expect("writable").entries;
    // Question 200 begins at entry 812, and the first block stays.
    assert_eq!([moved(start_ms + 200_000), moved(start_ms + 200_000), moved(u64::MAX)], [640, 0, 1152]);
    assert!((entries(&reader), proofs()) == before);
    let id = question(50).job;
    assert_eq!(
        reader.find_job(&id.to_string()[..12]).expect("readable"),
        JobMatch::IdPrefix { count: 1, first: Some(id) }
    );
    reader.copy_to(fs::File::create_new(copy.path().join(DATABASE_FILE)).expect("a file")).expect("writable");
    append(&mut ledger, &whole_job(2, 200)[..200]);
    assert_eq!(moved(u64::MAX), 92, "the last questions move, and the open job stays");
    drop((ledger, reader));
    assert_eq!(faults(state.path()), "");
    assert!(database_bytes(state.path()) < bytes_before);
    drop(archive);
    restore_head(copy.path()).expect("a whole copy");
    assert_eq!(faults(copy.path()), "");
}

#[test]
fn a_coordinator_starts_without_its_archive_and_says_which_file_is_missing_or_damaged() {
    let state = tempfile::tempdir().expect("a folder");
    let [archive, away, found] = ["archive", "away", ARCHIVE_DIR].map(|name| state.path().join(name));
    history(state.path()).0.reader().archive(archive.to_str().expect("UTF-8"), u64::MAX).expect("writable");
    fs::rename(&archive, &away).expect("a folder");
    let ledger = open(state.path());
    assert_eq!(
        ledger.reader().applied().expect("a state").state.job(submitted(1).job).map(|job| job.accepted),
        Some(200)
    );
    assert!(matches!(ledger.reader().entry(300), Err(LedgerError::ArchiveMissing { .. })));
    drop(ledger);
    assert!(faults(state.path()).contains("is missing; restore it"));
    fs::rename(&away, &found).expect("a folder");
    assert_eq!(faults(state.path()), "");

    let file = fs::read_dir(&found).expect("a folder").next().expect("a file").expect("readable").path();
    let mut bytes = fs::read(&file).expect("readable");
    let signature = decided(question(50).job, 0, &[1], &[]).ballots[0].ballot.signature.0;
    let offsets: Vec<usize> = (0..bytes.len())
        .filter(|at| {
            bytes[*at..].starts_with(&signature[8..16]) || bytes[*at..].starts_with(&signature[40..48])
        })
        .collect();
    for at in offsets {
        bytes[at] ^= 1;
    }
    fs::write(&file, bytes).expect("writable");
    let faults = faults(state.path());
    assert!(
        faults.contains("entries 256 to 383 do not match their checksum") && faults.contains(ARCHIVE_DIR),
        "{faults}"
    );
}

#[test]
fn current_values_are_proven_without_the_archive() {
    let state = tempfile::tempdir().expect("a folder");
    let [archive, away] = ["archive", "away"].map(|name| state.path().join(name));
    let by = key().node_id();
    let agreed = |number: u64| {
        entry(Record::Agreed(Agreed { key: number.to_string(), value: Some("x".to_owned()), version: 1, by }))
    };
    let mut ledger = open(state.path());
    append(&mut ledger, &(0..400).map(agreed).collect::<Vec<_>>());
    assert_eq!(
        ledger.reader().archive(archive.to_str().expect("UTF-8"), u64::MAX).expect("writable").entries,
        256
    );
    let unproven = |ledger: &Ledger| {
        let applied = ledger.reader().applied().expect("a state");
        let values = (0..400).map(|number| applied.state.agreed().get(&number.to_string()).expect("a value"));
        let is_proven = |value| {
            ledger
                .reader()
                .prove_value(value)
                .is_ok_and(|proof| proof.head.head.tree.check_inclusion(&proof.entry, &proof.path).is_ok())
        };
        values.filter(|value| !is_proven(value)).count()
    };
    assert!(ledger.reader().missing_archives().expect("readable").is_empty());
    fs::rename(&archive, &away).expect("a folder");
    assert_eq!(ledger.reader().missing_archives().expect("readable").len(), 1);
    assert_eq!(unproven(&ledger), 0);
    drop(ledger);

    // An earlier version stored no paths.
    let database = redb::Database::open(state.path().join(DATABASE_FILE)).expect("it is closed");
    let transaction = database.begin_write().expect("writable");
    assert!(
        transaction.delete_table(redb::TableDefinition::<u64, ()>::new("value paths")).expect("writable")
    );
    transaction.commit().expect("writable");
    drop(database);
    let ledger = open(state.path());
    ledger.reader().restore_value_paths().expect("a missing archive is no error");
    assert_eq!(unproven(&ledger), 256);
    fs::rename(&away, &archive).expect("a folder");
    ledger.reader().restore_value_paths().expect("writable");
    fs::rename(&archive, &away).expect("a folder");
    assert_eq!(unproven(&ledger), 0);
}
