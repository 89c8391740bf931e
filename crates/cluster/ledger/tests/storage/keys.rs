//! Tests a ledger whose cluster changes its key.

use std::{fs, path::Path};

use ledger::{
    DATABASE_FILE, Durability, Ledger, LedgerBatch, LedgerError, LedgerFindings, LedgerReader,
    acknowledged_head, restore_head, verify,
};
use record::{ledger::Entry, state::Members};
use transport::key_chain_file;
use wire::{
    codec,
    key_change::{KeyChange, KeyChangeFault},
};

use crate::{
    disk::{FakeDisk, Images, images, open_with},
    fixtures::{cluster_key, enrolments, key_change, key_changed, whole_job, worker},
};

fn try_open(state_dir: &Path, key: u8) -> Result<Ledger, LedgerError> {
    Ledger::open(state_dir, &cluster_key(key), Durability::Synced)
}

/// Opens a ledger, and checks that `key` has signed its head wherever that is read.
fn open(state_dir: &Path, key: u8) -> Ledger {
    let ledger = try_open(state_dir, key).expect("a key of the cluster");
    assert_eq!(ledger.head().head.coordinator, cluster_key(key).node_id());
    assert_eq!(ledger.reader().head().expect("intact"), ledger.head());
    assert_eq!(acknowledged_head(state_dir).expect("readable"), Some(ledger.head()));
    ledger
}

fn batch(entries: Vec<Entry>) -> LedgerBatch {
    LedgerBatch { entries, ..LedgerBatch::default() }
}

fn append(state_dir: &Path, key: u8, entries: Vec<Entry>) {
    open(state_dir, key).append(&batch(entries)).expect("writable");
}

fn store_chain(state_dir: &Path, changes: Vec<KeyChange>) {
    key_chain_file::store(state_dir, &changes.try_into().expect("a chain")).expect("writable");
}

fn findings(state_dir: &Path) -> LedgerFindings {
    let (reader, acknowledged) = LedgerReader::open(state_dir).expect("a ledger");
    verify(&reader, acknowledged.as_ref(), |_, _| {}).expect("readable")
}

fn assert_sound(state_dir: &Path, positions: &[Option<u64>], warnings: usize) {
    let found = findings(state_dir);
    assert_eq!(found.faults, []);
    assert_eq!(found.key_changes.iter().map(|change| change.position).collect::<Vec<_>>(), positions);
    assert_eq!(found.warnings().len(), warnings, "{:?}", found.warnings());
}

fn copy_of(reader: &LedgerReader) -> tempfile::TempDir {
    let copy = tempfile::tempdir().expect("a folder");
    reader.copy_to(fs::File::create_new(copy.path().join(DATABASE_FILE)).expect("a file")).expect("writable");
    restore_head(copy.path()).expect("a whole copy");
    copy
}

#[test]
fn a_ledger_opens_with_each_key_that_it_has_recorded() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path();
    append(path, 1, vec![key_changed(1, 2)]);
    append(path, 1, enrolments());
    assert_sound(path, &[Some(1)], 1);
    append(path, 2, vec![key_changed(2, 3)]);
    for key in [3, 1, 2, 3] {
        let members = open(path, key).reader().applied().expect("a state").state.members().clone();
        assert_eq!(members.keys.changes(), [key_change(1, 2), key_change(2, 3)]);
        assert_eq!(members.kept_peers, [worker(3).node_id()].into());
    }
    assert_sound(path, &[Some(1), Some(9)], 0);
}

#[test]
fn a_member_that_missed_two_changes_opens_with_the_new_key_and_catches_up() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path();
    append(path, 1, enrolments());
    store_chain(path, vec![key_change(1, 2), key_change(2, 3)]);

    let stopped = LedgerReader::open_checked(path).expect("a ledger");
    stopped.append_in_memory(batch(vec![key_changed(1, 2)]), &cluster_key(3)).expect("a key of the cluster");
    assert_sound(copy_of(&stopped).path(), &[Some(8), None], 1);
    drop(stopped);

    assert_sound(copy_of(open(path, 3).reader()).path(), &[None, None], 2);
    append(path, 3, vec![key_changed(1, 2), key_changed(2, 3)]);
    assert_sound(path, &[Some(8), Some(9)], 0);
}

#[test]
fn a_key_that_does_not_continue_the_chain_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    append(folder.path(), 1, vec![key_changed(1, 2)]);
    for changes in [vec![], vec![key_change(8, 9)], vec![key_change(1, 9)], vec![key_change(9, 2)]] {
        store_chain(folder.path(), changes);
        assert!(matches!(try_open(folder.path(), 9), Err(LedgerError::Foreign { .. })));
    }
}

#[test]
fn an_entry_that_starts_from_another_key_is_a_fault_and_admits_nobody() {
    let folder = tempfile::tempdir().expect("a folder");
    append(folder.path(), 1, vec![key_changed(8, 9), key_changed(1, 2), key_changed(1, 9)]);
    let faults: Vec<_> = findings(folder.path()).faults.iter().map(|fault| fault.position).collect();
    assert_eq!(faults, [Some(1), Some(3)]);
    assert!(matches!(try_open(folder.path(), 9), Err(LedgerError::Foreign { .. })));
}

#[test]
fn a_head_from_a_side_branch_of_the_chain_is_a_fault() {
    let folder = tempfile::tempdir().expect("a folder");
    append(folder.path(), 1, enrolments());
    store_chain(folder.path(), vec![key_change(1, 9)]);
    append(folder.path(), 9, vec![key_changed(1, 2)]);
    assert!(findings(folder.path()).faults[0].what.contains("do not match the entries"));
}

#[test]
fn the_keys_survive_snapshots_and_need_no_archive() {
    let [folder, archive] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
    let path = folder.path();
    let move_to_archive = || {
        let archived = open(path, 1).reader().archive(archive.path().to_str().expect("text"), u64::MAX);
        assert_eq!(archived.expect("writable").files, 1);
    };
    append(path, 1, vec![enrolments(); 40].concat());
    move_to_archive();
    let mut state = open(path, 1).reader().applied().expect("a state").state;
    let foreign = state.stamp(key_changed(8, 9).record, 0);
    assert_eq!(state.apply(&foreign), [KeyChangeFault::Gap.into()]);

    append(path, 1, [vec![key_changed(1, 2)], vec![enrolments(); 20].concat()].concat());
    move_to_archive();
    assert_sound(copy_of(open(path, 1).reader()).path(), &[Some(281)], 1);
    drop(archive);
    let state = open(path, 2).reader().applied().expect("a state").state;
    assert_eq!(state.key(), Some(cluster_key(2).node_id()));
}

#[test]
fn members_keep_their_released_encoding_until_the_key_changes() {
    let released = [0x94, 0x80, 0x90, 0x80, 0x90];
    assert_eq!(codec::encode(&Members::default()), released);
    assert_eq!(codec::decode("members", &released, 5), Ok(Members::default()));
}

#[test]
fn either_key_opens_the_ledger_after_a_crash_at_any_step_of_the_switch() {
    let disk = FakeDisk::with_files(Images::default());
    let mut ledger = open_with(&disk, &cluster_key(1)).expect("a new ledger");
    for entries in [enrolments(), vec![key_changed(1, 2)], whole_job(1, 1)] {
        ledger.commit(batch(entries)).expect("writable");
        ledger.update_mark().expect("writable");
    }
    // The change is only in the journal.
    let start = images(&disk);
    for steps in 0.. {
        let disk = FakeDisk::with_files(start.clone());
        disk.lock().expect("the disk").fails_after = Some(steps);
        let switched = open_with(&disk, &cluster_key(2));
        let durable = disk.lock().expect("the disk").durable.clone();
        for files in [durable, images(&disk)] {
            for key in [1, 2].map(cluster_key) {
                let opened = open_with(&FakeDisk::with_files(files.clone()), &key);
                let head = opened.unwrap_or_else(|error| panic!("after {steps} steps: {error}")).head().head;
                assert_eq!(head.coordinator, key.node_id());
                assert_eq!(head.tree, ledger.head().head.tree);
            }
        }
        if switched.is_ok() {
            assert!(steps > 4, "the switch writes to the disk");
            break;
        }
    }
}
