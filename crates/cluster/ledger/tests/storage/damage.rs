//! Tests damaged files: flipped bits, truncation, and a file restored from an old copy. The ledger must
//! either read exactly as written or report the damage. It must never return fewer or different entries, and
//! never panic.

use std::{collections::BTreeMap, fs, path::Path};

use ledger::{DATABASE_FILE, Durability, HEAD_FILE, Ledger, LedgerBatch, LedgerError, LedgerReader};
use record::ledger::Entry;
use wire::head::SignedHead;

use crate::{
    disk::{FakeDisk, Images, SplitMix64, images, open},
    fixtures::{key, proven, submitted, whole_job},
};

/// The files and the content of a small, undamaged ledger.
struct IntactLedger {
    files: Images,
    entries: Vec<Entry>,
    head: SignedHead,
}

fn intact_ledger(closed: bool) -> IntactLedger {
    let disk = FakeDisk::with_files(Images::default());
    let mut ledger = open(&disk).expect("a new ledger");
    for number in 0..3 {
        ledger
            .append(&LedgerBatch { entries: whole_job(number, 3), ..LedgerBatch::default() })
            .expect("writable");
    }
    let entries =
        ledger.reader().entries(..).expect("intact").map(|found| found.expect("intact").1).collect();
    let head = ledger.head();
    let crashed = images(&disk);
    drop(ledger);
    IntactLedger { files: if closed { images(&disk) } else { crashed }, entries, head }
}

/// The result of opening and reading a damaged ledger.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    /// Opening failed.
    Refused,
    /// Opening succeeded, and some reads returned errors.
    Reported,
    /// Every read returned the original data.
    Unharmed,
}

/// Opens a damaged ledger and reads everything. Panics if any data differs from the original without an
/// error.
fn fate(intact: &IntactLedger, files: Images, case: &str) -> Fate {
    let disk = FakeDisk::with_files(files);
    let ledger = match open(&disk) {
        Ok(ledger) => ledger,
        Err(error) => {
            let reported = error.to_string();
            let names = ["ledger.redb", "ledger.head", "ledger.journal"];
            assert!(names.into_iter().any(|name| reported.contains(name)), "{case}: {reported}");
            return Fate::Refused;
        }
    };
    assert_eq!(ledger.head(), intact.head, "{case}");
    let reader = ledger.reader();
    let mut reported = 0;
    for position in 0..intact.head.head.tree.size {
        let index = usize::try_from(position).expect("a small ledger");
        match reader.entry(position) {
            Ok(entry) => assert_eq!(entry.as_ref(), Some(&intact.entries[index]), "{case}: entry {position}"),
            Err(_) => reported += 1,
        }
        match reader.audit_path(position, intact.head.head.tree.size) {
            Ok(path) => intact
                .head
                .head
                .tree
                .check_inclusion(&intact.entries[index].to_bytes(), &path)
                .unwrap_or_else(|error| panic!("{case}: the path of entry {position}: {error}")),
            Err(_) => reported += 1,
        }
    }
    for number in 0..3 {
        let job = submitted(number).job;
        let expected = (0..).zip(&intact.entries).filter(|(_, entry)| entry.record.job() == Some(job));
        // The reader returns as many entries as the index counts. If one is not the job's next entry, no
        // later entry can compensate, so an error occurs before the end.
        match proven(reader, job) {
            Ok(proven) => {
                let mut expected = expected.clone();
                for found in proven {
                    let next_expected = expected.next().map(|(position, entry)| (position, entry.to_bytes()));
                    assert_eq!(next_expected, Some(found), "{case}: job {number}");
                }
            }
            Err(_) => reported += 1,
        }
        match reader.positions_of(job) {
            // A job that the index cannot find must also be missing from the list of jobs.
            Ok(positions) if positions.is_empty() => {
                assert!(
                    reader.jobs().is_err() || !reader.jobs().is_ok_and(|jobs| jobs.contains(&job)),
                    "{case}"
                );
                reported += 1;
            }
            Ok(positions) => {
                assert!(
                    positions.into_iter().eq(expected.map(|(position, _)| position)),
                    "{case}: job {number}"
                );
            }
            Err(_) => reported += 1,
        }
    }
    reported += reader.unfinished_jobs().map_or_else(|_| 1, |jobs| jobs.len());
    if reported > 0 { Fate::Reported } else { Fate::Unharmed }
}

/// Returns the offsets to damage: every `stride`th byte, but at most every 4099th in all-zero regions.
fn offsets(file: &[u8], stride: usize) -> impl Iterator<Item = usize> + '_ {
    let is_blank =
        |at: usize| file.chunks(512).nth(at / 512).is_none_or(|block| block.iter().all(|byte| *byte == 0));
    let blank: Vec<bool> = (0..file.len()).step_by(512).map(is_blank).collect();
    (0..file.len()).filter(move |at| at % if blank[at / 512] { stride.max(4099) } else { stride } == 0)
}

/// Divides a stride by the scale of the tests. The result is odd, so that it meets every alignment.
fn scaled_stride(stride: usize) -> usize {
    (stride * 1000 / test_scale::cases(1000_usize)) | 1
}

/// Flips one bit in one of every `stride` bytes, in all files.
fn flip(intact: &IntactLedger, stride: usize) -> BTreeMap<Fate, usize> {
    let mut fates = BTreeMap::new();
    let mut rng = SplitMix64(7);
    for file in 0..3 {
        for at in offsets(&intact.files[file], stride) {
            let mut files = intact.files.clone();
            files[file][at] ^= 1 << rng.below(8);
            *fates.entry(fate(intact, files, &format!("byte {at} of file {file}"))).or_default() += 1;
        }
    }
    println!("{fates:?}");
    fates
}

/// Truncates each file at every `stride`th length.
fn cut(intact: &IntactLedger, stride: usize) {
    for file in 0..3 {
        for length in offsets(&intact.files[file], stride) {
            let mut files = intact.files.clone();
            files[file].truncate(length);
            let case = format!("file {file} cut off at {length}");
            let fate = fate(intact, files, &case);
            // The mark needs only one of its two slots, and the journal only its used part.
            assert!(fate == Fate::Refused || file > 0, "{case}: {fate:?}");
        }
    }
}

#[test]
fn a_flipped_bit_is_reported_or_harmless_in_a_ledger_that_was_closed() {
    let fates = flip(&intact_ledger(true), scaled_stride(211));
    assert!(fates.contains_key(&Fate::Unharmed));
    // Every flip inside an entry is detected.
    let intact = intact_ledger(true);
    let leaf = intact.entries[1].to_bytes();
    let at =
        intact.files[0].windows(leaf.len()).position(|bytes| bytes == leaf).expect("entry 1 is in the file");
    for at in at..at + leaf.len() {
        let mut files = intact.files.clone();
        files[0][at] ^= 4;
        assert_eq!(fate(&intact, files, &format!("byte {at}")), Fate::Reported);
    }
}

#[test]
fn a_flipped_bit_is_reported_or_harmless_in_a_ledger_that_crashed() {
    flip(&intact_ledger(false), scaled_stride(223));
}

#[test]
fn a_flipped_bit_in_each_byte_of_the_header_is_reported_or_harmless() {
    for (closed, shift) in [(true, 0), (false, 3)] {
        let intact = intact_ledger(closed);
        for at in 0..320 {
            let bit = (at + shift) % 8;
            let mut files = intact.files.clone();
            files[0][at] ^= 1 << bit;
            fate(&intact, files, &format!("bit {bit} of byte {at}, closed: {closed}"));
        }
    }
}

#[test]
fn a_damaged_name_of_a_table_is_refused_before_the_journal_is_replayed() {
    let intact = intact_ledger(false);
    let name = b"job names";
    let mut files = intact.files.clone();
    for (at, _) in intact.files[0].windows(name.len()).enumerate().filter(|(_, bytes)| bytes == name) {
        // This makes the name invalid UTF-8.
        files[0][at] ^= 0x80;
    }
    assert_eq!(fate(&intact, files, "a damaged name"), Fate::Refused);
}

#[test]
fn a_ledger_that_ends_early_is_refused() {
    cut(&intact_ledger(true), scaled_stride(997));
    cut(&intact_ledger(false), scaled_stride(997));
}

#[test]
#[ignore = "long: a flip and a cut at every byte; `cargo test -p quorate-ledger -- --ignored`"]
fn a_flip_and_a_cut_at_every_byte_are_reported_or_harmless_in_a_ledger_that_was_closed() {
    let intact = intact_ledger(true);
    flip(&intact, 1);
    cut(&intact, 1);
}

#[test]
#[ignore = "long: a flip and a cut at every byte; `cargo test -p quorate-ledger -- --ignored`"]
fn a_flip_and_a_cut_at_every_byte_are_reported_or_harmless_in_a_ledger_that_crashed() {
    let intact = intact_ledger(false);
    flip(&intact, 1);
    cut(&intact, 1);
}

fn on_disk(folder: &Path) -> Result<Ledger, LedgerError> {
    Ledger::open(folder, &key(), Durability::Synced)
}

#[test]
fn an_old_copy_of_the_database_is_refused_and_a_newer_one_is_taken() {
    let folder = tempfile::tempdir().expect("a folder");
    let database = folder.path().join(DATABASE_FILE);
    let head = folder.path().join(HEAD_FILE);
    let mut ledger = on_disk(folder.path()).expect("a new ledger");
    ledger.append(&LedgerBatch { entries: whole_job(1, 2), ..LedgerBatch::default() }).expect("writable");
    drop(ledger);
    let old = fs::read(&database).expect("a file");
    let old_head = fs::read(&head).expect("a file");
    let mut ledger = on_disk(folder.path()).expect("an intact ledger");
    ledger.append(&LedgerBatch { entries: whole_job(2, 2), ..LedgerBatch::default() }).expect("writable");
    drop(ledger);
    let new = fs::read(&database).expect("a file");

    fs::write(&database, &old).expect("a file");
    let error = on_disk(folder.path()).expect_err("entries are missing");
    assert!(matches!(error, LedgerError::Lost { held: 7, acknowledged: 13, .. }), "{error}");

    fs::write(&database, &new).expect("a file");
    fs::write(&head, &old_head).expect("a file");
    assert_eq!(on_disk(folder.path()).expect("nothing is missing").head().head.tree.size, 13);

    fs::remove_file(&head).expect("a file");
    let error = on_disk(folder.path()).expect_err("the mark is missing");
    assert!(matches!(error, LedgerError::MarkLost { .. }), "{error}");
}

#[test]
fn damaged_lists_of_free_pages_are_refused_and_a_copy_replaces_them() {
    let intact = intact_ledger(true);
    let mut replaced = 0;
    // The first byte of a page gives its type.
    for at in (0..intact.files[0].len()).step_by(4096).filter(|at| intact.files[0][*at] != 0) {
        let mut files = intact.files.clone();
        files[0][at] ^= 8;
        let opened = open(&FakeDisk::with_files(files.clone()));
        if !opened.is_err_and(|error| error.to_string().contains("its lists of free pages")) {
            continue;
        }
        let folder = tempfile::tempdir().expect("a folder");
        let database = folder.path().join(DATABASE_FILE);
        fs::write(&database, &files[0]).expect("a file");
        fs::write(folder.path().join(HEAD_FILE), &files[1]).expect("a file");
        // The database cannot be opened without some of these pages.
        let Ok(reader) = LedgerReader::open_checked(folder.path()) else { continue };
        let found = ledger::verify(&reader, Some(&intact.head), |_, _| ()).expect("readable");
        assert!(found.faults[0].what.contains("`coordinator backup DIR`"), "{:?}", found.faults);
        fs::remove_file(&database).expect("a file");
        reader.copy_to(fs::File::create_new(&database).expect("a file")).expect("the entries are intact");
        drop(reader);
        assert_eq!(on_disk(folder.path()).expect("an intact copy").head(), intact.head, "byte {at}");
        replaced += 1;
    }
    assert!(replaced > 0, "no damage to the lists was found");
}

#[test]
fn a_deleted_database_is_not_recreated() {
    let folder = tempfile::tempdir().expect("a folder");
    drop(on_disk(folder.path()).expect("a new ledger"));
    fs::remove_file(folder.path().join(DATABASE_FILE)).expect("a file");
    let error = on_disk(folder.path()).expect_err("it is gone");
    assert!(matches!(error, LedgerError::Gone { .. }), "{error}");
}

#[test]
fn another_kind_of_file_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    for text in [&b"not a database"[..], &[0; 8192]] {
        fs::write(folder.path().join(DATABASE_FILE), text).expect("a file");
        let error = on_disk(folder.path()).expect_err("no ledger");
        assert!(matches!(error, LedgerError::Damaged { .. }), "{error}");
    }
}
