//! Tests the reader of chunked logs on `chunked_log/`, which `raft-log` 0.4.6 wrote with at most six records a file.
//!
//! Its writer appended the entries 0 to 9 in term 1, truncated them after 6, appended 7 to 11 in term 2, voted,
//! committed 9, stored a snapshot, purged up to 5, which deleted the first file, and appended 12. Entry 7 of term 2 is
//! blank, and each other proposes the text `TERM-INDEX`.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use group::history::{read_log, read_proposals};
use journal::{JournalOp, Payload};
use tempfile::TempDir;

/// The length of the last record, which appends entry 12.
const LAST_RECORD_BYTES: usize = 46;

/// A member's directory with a copy of the log.
struct StoredLog {
    dir: TempDir,
    files: Vec<PathBuf>,
}

impl StoredLog {
    fn new() -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let log = dir.path().join("log");
        fs::create_dir(&log).expect("writable");
        fs::write(log.join("LOCK"), "").expect("writable");
        let mut files = Vec::new();
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/group/chunked_log");
        for file in fs::read_dir(fixture).expect("the fixture exists") {
            let file = file.expect("readable");
            let copy = log.join(file.file_name());
            fs::copy(file.path(), &copy).expect("writable");
            files.push(copy);
        }
        files.sort();
        assert!(files.len() >= 3, "{files:?}");
        Self { dir, files }
    }

    fn last_file(&self) -> &Path {
        self.files.last().expect("a file")
    }

    fn read(&self) -> io::Result<Vec<JournalOp>> {
        read_log(self.dir.path())
    }

    /// Reads the log while `file` holds `bytes`.
    fn read_with(&self, file: &Path, bytes: &[u8]) -> io::Result<Vec<JournalOp>> {
        let original = fs::read(file).expect("readable");
        fs::write(file, bytes).expect("writable");
        let read = self.read();
        assert_eq!(fs::read(file).expect("readable"), bytes, "reading repairs nothing");
        fs::write(file, original).expect("writable");
        read
    }
}

/// Returns the operations for the log up to the entry `last`.
fn expected(last: u64) -> Vec<JournalOp> {
    let change = |term: u64, index: u64| {
        let text = format!("{term}-{index}").into_bytes();
        JournalOp::Append((term, index), Payload::Change(Arc::new(text.into())))
    };
    let mut operations = vec![
        JournalOp::Vote((5, 3)),
        JournalOp::Commit((2, 9)),
        JournalOp::Purge((1, 5)),
        JournalOp::Snapshot(b"snapshot".to_vec().into()),
        change(1, 6),
        JournalOp::Append((2, 7), Payload::Control(Arc::new(b"\xa5Blank".to_vec().into()))),
    ];
    operations.extend((8..=last).map(|index| change(2, index)));
    operations
}

#[track_caller]
fn assert_damaged(read: io::Result<Vec<JournalOp>>, case: &str) {
    let error = read.expect_err(case);
    assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{case}: {error}");
    assert!(error.to_string().contains(".wal is damaged at byte"), "{case}: {error}");
}

#[test]
fn a_chunked_log_is_read_with_its_vote_truncation_and_purge() {
    let log = StoredLog::new();
    assert_eq!(log.read().expect("intact"), expected(12));
    assert_eq!(
        read_proposals(log.dir.path()).expect("intact"),
        ["1-6", "2-8", "2-9", "2-10", "2-11", "2-12"]
    );
    assert_eq!(read_log(&log.dir.path().join("another member")).expect("no log"), []);
}

#[test]
fn a_torn_last_record_of_a_chunked_log_is_dropped() {
    let log = StoredLog::new();
    let bytes = fs::read(log.last_file()).expect("readable");
    let start = bytes.len() - LAST_RECORD_BYTES;
    for length in start..bytes.len() {
        assert_eq!(log.read_with(log.last_file(), &bytes[..length]).expect("torn"), expected(11), "{length}");
    }
    let zeroed = [&bytes[..start], &[0; LAST_RECORD_BYTES]].concat();
    assert_eq!(log.read_with(log.last_file(), &zeroed).expect("torn"), expected(11));
}

#[test]
fn a_chunk_whose_first_record_was_never_written_is_dropped() {
    let log = StoredLog::new();
    let first_record = fs::read(log.last_file()).expect("readable");
    let next = log.last_file().with_file_name("r-00_000_000_000_001_000_000.wal");
    for bytes in [&[][..], &first_record[..20], &[0; 200]] {
        fs::write(&next, bytes).expect("writable");
        assert_eq!(log.read().expect("torn"), expected(12));
    }
}

#[test]
fn a_flipped_bit_in_a_chunked_log_is_reported() {
    let log = StoredLog::new();
    for file in &log.files {
        let bytes = fs::read(file).expect("readable");
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1 << (at % 8);
            let read = log.read_with(file, &damaged);
            // A last record that seems longer than it is cannot be told from a torn one.
            let is_in_last_record = file == log.last_file() && at >= bytes.len() - LAST_RECORD_BYTES;
            if !(is_in_last_record && read.as_ref().is_ok_and(|read| *read == expected(11))) {
                assert_damaged(read, &format!("{} at {at}", file.display()));
            }
        }
    }
}

#[test]
fn a_missing_or_shortened_chunk_before_the_last_is_reported() {
    let log = StoredLog::new();
    for file in &log.files[..log.files.len() - 1] {
        let bytes = fs::read(file).expect("readable");
        for length in [0, bytes.len() / 2, bytes.len() - 1] {
            assert_damaged(
                log.read_with(file, &bytes[..length]),
                &format!("{} of {length} bytes", file.display()),
            );
        }
        fs::remove_file(file).expect("the file exists");
        assert_damaged(log.read(), &format!("without {}", file.display()));
        fs::write(file, bytes).expect("writable");
    }
}

#[test]
fn a_repeated_record_in_a_chunked_log_is_reported() {
    let log = StoredLog::new();
    let mut bytes = fs::read(log.last_file()).expect("readable");
    bytes.extend_from_within(bytes.len() - LAST_RECORD_BYTES..);
    assert_damaged(log.read_with(log.last_file(), &bytes), "entry 12 twice");
}
