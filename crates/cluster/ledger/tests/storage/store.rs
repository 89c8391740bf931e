//! Tests the ledger without faults: append, read, close and reopen.

use std::path::Path;

use bytes::Bytes;
use ledger::LedgerReader;
use ledger::{DATABASE_FILE, Durability, Ledger, LedgerBatch, LedgerError, ShortOutcome, verify};
use record::ledger::{Entry, LEDGER_VERSION, Record};
use redb::{Database, TableDefinition};
use wire::{
    digest::{Digest, Domain},
    identity::SecretKey,
    ids::JobId,
    limits::{LEDGER_ENTRY_BYTES_MAX, ROW_OUTCOME_BYTES_MAX},
    message::JobMatch,
};

use crate::fixtures::{check_inclusion, entry, key, outcome, submitted, whole_job};

fn batch(entries: Vec<Entry>) -> LedgerBatch {
    LedgerBatch { entries, ..LedgerBatch::default() }
}

fn open(folder: &Path) -> Ledger {
    Ledger::open(folder, &key(), Durability::Synced).expect("an intact ledger")
}

fn entries(ledger: &Ledger) -> Vec<Entry> {
    let entries = ledger.reader().entries(..).expect("an intact ledger");
    entries.map(|entry| entry.expect("an intact entry").1).collect()
}

#[test]
fn a_new_ledger_begins_with_its_founding_and_a_signed_head() {
    let folder = tempfile::tempdir().expect("a folder");
    for durability in [Durability::Synced, Durability::Memory] {
        let ledger = Ledger::open(folder.path(), &key(), durability).expect("a new ledger");
        let founded = Record::Founded { coordinator: key().node_id(), version: LEDGER_VERSION };
        assert_eq!(entries(&ledger).into_iter().map(|entry| entry.record).collect::<Vec<_>>(), [founded]);
        assert_eq!(ledger.head().head.tree.size, 1);
        assert!(ledger.head().is_authentic());
        assert_eq!(ledger.reader().head().expect("a head"), ledger.head());
    }
}

#[test]
fn appended_entries_survive_reopening() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut ledger = open(folder.path());
    for number in 0..5 {
        let appended = ledger.append(&batch(whole_job(number, 3))).expect("writable");
        assert_eq!(appended.head, ledger.head());
        assert_eq!(appended.first + 7, ledger.head().head.tree.size);
    }
    let before = entries(&ledger);
    let head = ledger.head();
    assert_eq!(before.len(), 36);
    drop(ledger);
    let ledger = open(folder.path());
    assert_eq!(entries(&ledger), before);
    assert_eq!(ledger.head(), head);
    assert_eq!(ledger.reader().entry(3).expect("intact").as_ref(), Some(&before[3]));
    assert_eq!(ledger.reader().entry(36).expect("intact"), None);
    let some: Vec<u64> =
        ledger.reader().entries(5..=9).expect("intact").map(|row| row.expect("intact").0).collect();
    assert_eq!(some, [5, 6, 7, 8, 9]);
}

#[test]
fn the_index_lists_the_entries_of_each_job_and_the_unfinished_jobs() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut ledger = open(folder.path());
    let mut first = whole_job(1, 2);
    let end = first.pop().expect("its end");
    ledger.append(&batch(first)).expect("writable");
    ledger.append(&batch(whole_job(2, 2))).expect("writable");
    let open_job = submitted(1).job;
    let over = submitted(2).job;
    assert_eq!(ledger.reader().unfinished_jobs().expect("intact"), [open_job]);
    assert_eq!(ledger.reader().positions_of(open_job).expect("intact"), [1, 2, 3, 4, 5]);
    assert_eq!(ledger.reader().positions_of(over).expect("intact"), [6, 7, 8, 9, 10, 11]);
    ledger.append(&batch(vec![end])).expect("writable");
    drop(ledger);
    let reader = open(folder.path()).reader().clone();
    assert_eq!(reader.unfinished_jobs().expect("intact"), []);
    assert_eq!(reader.positions_of(open_job).expect("intact"), [1, 2, 3, 4, 5, 12]);
    let found: Vec<Entry> =
        reader.job_entries(open_job).expect("intact").map(|found| found.expect("intact").1).collect();
    assert!(found.iter().all(|entry| entry.record.job() == Some(open_job)) && found.len() == 6);
    assert!(reader.positions_of(submitted(9).job).expect("intact").is_empty());
}

#[test]
fn timestamps_decrease_only_if_the_clock_goes_back_a_day_or_more() {
    const DAY_MS: u64 = 24 * 60 * 60 * 1000;
    let folder = tempfile::tempdir().expect("a folder");
    let mut ledger = open(folder.path());
    let founded_ms = ledger.head().head.at_ms;
    let at = |at_ms| Entry { at_ms, record: Record::Revoked { node: key().node_id() } };
    ledger
        .append(&batch(vec![at(founded_ms - 50), at(founded_ms + 50), at(founded_ms + 20)]))
        .expect("writable");
    ledger.append(&batch(vec![at(founded_ms + 10)])).expect("writable");
    let times: Vec<u64> = entries(&ledger).iter().map(|entry| entry.at_ms - founded_ms).collect();
    assert_eq!(times, [0, 0, 50, 50, 50]);
    assert_eq!(ledger.head().head.at_ms, founded_ms + 50);
    // The clock jumps years ahead and is then corrected.
    ledger.append(&batch(vec![at(founded_ms + 4000 * DAY_MS), at(founded_ms + 60)])).expect("writable");
    let last = entries(&ledger).pop().expect("an entry");
    assert_eq!((last.at_ms, ledger.head().head.at_ms), (founded_ms + 60, founded_ms + 60));
    let found = verify(ledger.reader(), Some(&ledger.head()), |_, _| {}).expect("it can be read");
    assert!(!found.faults.iter().any(|fault| fault.what.contains("time")), "{:?}", found.faults);
}

#[test]
fn every_path_leads_to_the_root_and_every_head_continues_the_earlier_ones() {
    let mut ledger = Ledger::open(Path::new("."), &key(), Durability::Memory).expect("memory");
    let mut heads = vec![ledger.head().head.tree];
    for number in 0..6 {
        ledger.append(&batch(whole_job(number, u64::from(number) + 1))).expect("writable");
        heads.push(ledger.head().head.tree);
    }
    let reader = ledger.reader();
    let leaves: Vec<Vec<u8>> = entries(&ledger).iter().map(Entry::to_bytes).collect();
    for (at, new) in heads.iter().enumerate() {
        assert_eq!(reader.root(new.size).expect("intact"), *new);
        for position in 0..new.size {
            let path = reader.audit_path(position, new.size).expect("intact");
            new.check_inclusion(&leaves[usize::try_from(position).unwrap()], &path).expect("it is there");
        }
        for old in &heads[..=at] {
            let proof = reader.consistency(old.size, new.size).expect("intact");
            new.check_consistency(old, &proof).expect("it continues");
        }
    }
    let size = ledger.head().head.tree.size;
    assert!(matches!(reader.audit_path(0, size + 1), Err(LedgerError::Tree(_))));
    assert!(matches!(reader.audit_path(size, size), Err(LedgerError::Tree(_))));
    assert!(matches!(reader.consistency(0, u64::MAX), Err(LedgerError::Tree(_))));
}

#[test]
fn proven_entries_keep_their_head_while_the_ledger_grows() {
    let mut ledger = Ledger::open(Path::new("."), &key(), Durability::Memory).expect("memory");
    ledger.append(&batch(whole_job(1, 3))).expect("writable");
    ledger.append(&batch(whole_job(2, 9))).expect("writable");
    let head = ledger.head();
    let proven = ledger.reader().proven_entries(submitted(2).job).expect("intact");
    let mut positions = ledger.reader().positions_of(submitted(2).job).expect("intact").into_iter();
    let leaves: Vec<Vec<u8>> = entries(&ledger).iter().map(Entry::to_bytes).collect();
    ledger.append(&batch(whole_job(3, 2))).expect("writable");
    assert_eq!(*proven.head(), head);
    assert_eq!(proven.remaining(), positions.len() as u64);
    let found = check_inclusion(proven, submitted(2).job).expect("intact");
    for (position, bytes) in found {
        assert_eq!(Some(position), positions.next());
        assert_eq!(bytes, leaves[usize::try_from(position).unwrap()]);
    }
    assert_eq!(positions.next(), None);
    assert_eq!(ledger.reader().proven_entries(submitted(9).job).expect("intact").remaining(), 0);
}

#[test]
fn old_heads_are_thinned_out_and_recent_ones_stay() {
    let mut ledger = Ledger::open(Path::new("."), &key(), Durability::Memory).expect("memory");
    let one = || entry(Record::Revoked { node: key().node_id() });
    let mut signed = vec![ledger.head()];
    for _ in 0..600 {
        signed.push(ledger.append(&batch((0..7).map(|_| one()).collect())).expect("writable").head);
    }
    let stored = ledger.reader().heads().expect("intact");
    assert_eq!(stored[stored.len() - 64..], signed[signed.len() - 64..]);
    let old: Vec<u64> = stored[..stored.len() - 64].iter().map(|head| head.head.tree.size).collect();
    assert_eq!(old, [1, 1030, 2052, 3074]);
}

#[test]
fn short_outcomes_stay_until_their_job_is_forgotten() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut ledger = open(folder.path());
    let job = submitted(1).job;
    let other = submitted(2).job;
    let short = |job, number| {
        let (digest, bytes) = outcome(number);
        ShortOutcome { job, digest, bytes }
    };
    let outcomes = vec![short(job, 1), short(job, 2), short(other, 1)];
    let head = ledger.head();
    let appended = ledger.append(&LedgerBatch { outcomes, ..LedgerBatch::default() }).expect("writable");
    assert_eq!(appended.head, head, "outcomes are stored outside the log");
    drop(ledger);
    let mut ledger = open(folder.path());
    let stored_outcomes = |ledger: &Ledger, job| {
        let outcomes = ledger.reader().short_outcomes(job).expect("intact");
        let mut numbers: Vec<_> = outcomes.map(|outcome| outcome.expect("intact").bytes).collect();
        numbers.sort();
        numbers
    };
    assert_eq!(stored_outcomes(&ledger, job), [outcome(1).1, outcome(2).1]);
    ledger.append(&LedgerBatch { forget: vec![job], ..LedgerBatch::default() }).expect("writable");
    assert!(stored_outcomes(&ledger, job).is_empty());
    assert_eq!(stored_outcomes(&ledger, other), [outcome(1).1]);
}

#[test]
fn invalid_batches_are_refused_and_the_ledger_stays_usable() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut ledger = open(folder.path());
    let head = ledger.head();
    let job = submitted(1).job;
    let mut long = submitted(1);
    long.text = "#".repeat(LEDGER_ENTRY_BYTES_MAX);
    let founded = Record::Founded { coordinator: key().node_id(), version: LEDGER_VERSION };
    let outcome = |digest, bytes| LedgerBatch {
        outcomes: vec![ShortOutcome { job, digest, bytes }],
        ..LedgerBatch::default()
    };
    let (digest, _) = outcome_of(&vec![0; ROW_OUTCOME_BYTES_MAX + 1]);
    for (refused, message) in [
        (batch(vec![entry(Record::Submitted(long))]), "an entry of 8388"),
        (batch(vec![entry(founded)]), "founded once"),
        (outcome(digest, vec![0; ROW_OUTCOME_BYTES_MAX + 1]), "a short outcome of 262145 bytes"),
        (outcome(digest, b"something else".to_vec()), "the outcome does not match its digest"),
    ] {
        let error = ledger.append(&refused).expect_err("refused").to_string();
        assert!(error.contains(message), "{error}");
    }
    assert_eq!(ledger.head(), head);
    ledger.append(&batch(whole_job(1, 1))).expect("writable");
}

fn outcome_of(bytes: &[u8]) -> (Digest, Vec<u8>) {
    (Digest::of(Domain::Outcome, bytes), bytes.to_vec())
}

fn bytes_of(ledger: &Ledger, jobs: &[JobId]) -> Vec<u64> {
    let rows = ledger.reader().job_rows().expect("readable");
    jobs.iter().map(|job| rows.short_outcomes_bytes(*job).expect("intact")).collect()
}

#[test]
fn the_size_of_a_jobs_short_outcomes_is_tracked() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut ledger = open(folder.path());
    let [first, second] = [submitted(1).job, submitted(2).job];
    let row = |job, length: usize| {
        let (digest, bytes) = outcome_of(&vec![7; length]);
        ShortOutcome { job, digest, bytes }
    };
    let mut write = |outcomes, forget| {
        ledger.append(&LedgerBatch { outcomes, forget, ..LedgerBatch::default() }).expect("writable");
        bytes_of(&ledger, &[first, second])
    };
    assert_eq!(write(vec![row(first, 10), row(first, 20), row(second, 10)], vec![]), [30, 10]);
    assert_eq!(write(vec![row(first, 20), row(first, 5)], vec![]), [35, 10], "a duplicate counts once");
    assert_eq!(write(vec![], vec![first]), [0, 10]);
    drop(ledger);
    // Remove the sums, as in a ledger of an earlier version.
    let database = Database::open(folder.path().join(DATABASE_FILE)).expect("a database");
    let transaction = database.begin_write().expect("a transaction");
    let sums = TableDefinition::<&[u8; 16], u64>::new("outcome bytes");
    assert!(transaction.delete_table(sums).expect("a table"));
    transaction.commit().expect("writable");
    drop(database);
    let mut ledger = open(folder.path());
    assert_eq!(bytes_of(&ledger, &[second]), [10]);
    let outcomes = vec![row(second, 20)];
    ledger.append(&LedgerBatch { outcomes, ..LedgerBatch::default() }).expect("writable");
    assert_eq!(bytes_of(&ledger, &[second]), [30]);
}

#[test]
fn expression_files_are_kept_under_their_digest_and_checked_when_read() {
    let folder = tempfile::tempdir().expect("a folder");
    let ledger = open(folder.path());
    let bytes = Bytes::from_static(b"1 + 1 == 2\n");
    let digest = Digest::of(Domain::AttachedFile, &bytes);
    let files = ledger.reader().files();
    assert_eq!(files.get(&digest).expect("readable"), None);
    assert!(files.put(digest, Bytes::from_static(b"1 + 1 == 3\n")).is_err());
    files.put(digest, bytes.clone()).expect("writable");
    assert_eq!(files.get(&digest).expect("intact"), Some(bytes));
    let path = folder.path().join("ledger.files").join(digest.to_string());
    std::fs::write(&path, b"1 + 1 == 3\n").expect("a file");
    let error = files.get(&digest).expect_err("damaged").to_string();
    assert!(error.contains(&digest.to_string()) && error.contains("damaged"), "{error}");
}

#[test]
fn a_ledger_is_opened_once_at_a_time_and_by_its_founder_only() {
    let folder = tempfile::tempdir().expect("a folder");
    let ledger = open(folder.path());
    let again = Ledger::open(folder.path(), &key(), Durability::Synced).expect_err("open already");
    assert!(matches!(again, LedgerError::InUse { .. }), "{again}");
    drop(ledger);
    let stranger = SecretKey::from_seed(&[2; 32]);
    let foreign = Ledger::open(folder.path(), &stranger, Durability::Synced).expect_err("another key");
    assert!(matches!(foreign, LedgerError::Foreign { .. }), "{foreign}");
    open(folder.path());
}

#[test]
fn jobs_are_found_by_name_also_after_an_older_version_has_appended() {
    let folder = tempfile::tempdir().expect("a folder");
    let submit = |number| {
        let mut job = submitted(number);
        "name = \"sum\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 + 1\"]\n"
            .clone_into(&mut job.text);
        open(folder.path()).append(&batch(vec![entry(Record::Submitted(job))])).expect("writable");
    };
    let find = |text: &str| {
        LedgerReader::open_checked(folder.path()).and_then(|reader| reader.find_job(text)).expect("intact")
    };
    let named = |count: u8| JobMatch::Name { count: count.into(), newest: submitted(count).job };
    submit(1);
    submit(2);
    assert_eq!(find("sum"), named(2));
    assert_eq!(
        find(&submitted(1).job.to_string()[..7]),
        JobMatch::IdPrefix { count: 1, first: Some(submitted(1).job) }
    );
    assert_eq!(find(""), JobMatch::IdPrefix { count: 0, first: None });

    // Reset the index to its state after the first job.
    let database = Database::open(folder.path().join(DATABASE_FILE)).expect("a database");
    let transaction = database.begin_write().expect("a transaction");
    transaction
        .open_table(TableDefinition::<&str, (u64, u64)>::new("job names"))
        .expect("a table")
        .insert("sum", (1, 1))
        .expect("writable");
    transaction
        .open_table(TableDefinition::<(), u64>::new("job names size"))
        .expect("a table")
        .insert((), 2)
        .expect("writable");
    transaction.commit().expect("writable");
    drop(database);
    assert_eq!(find("sum"), named(2));
    submit(3);
    assert_eq!(find("sum"), named(3));
}

#[test]
#[cfg(target_os = "linux")]
fn rewriting_a_database_after_a_doubtful_sync_fills_none_of_its_holes() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let key = wire::identity::SecretKey::from_seed(&[1; 32]);
    let open = || Ledger::open(folder.path(), &key, ledger::Durability::Synced).expect("it opens");
    drop(open());
    let path = folder.path().join(ledger::DATABASE_FILE);
    let file = std::fs::File::options().write(true).open(&path).expect("it is there");
    // A crash leaves such a hole if redb has just extended the file. Without the mark, the last sync is in doubt.
    file.set_len(file.metadata().expect("a length").len() + (8 << 20)).expect("it grows");
    std::fs::remove_file(folder.path().join(ledger::HEAD_FILE)).expect("it is there");
    let _ledger = open();
    assert!(ledger::occupied_bytes(&path) < 1 << 20);
}
