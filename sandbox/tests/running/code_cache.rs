//! Tests the cache of machine code on the disk. Whatever happens to its files, a program gives its own result.

use std::{
    collections::BTreeSet,
    fs::{self, File, Permissions},
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::{Path, PathBuf},
    thread,
};

use job::programs::{Bounds, CodeCacheSettings, Run, SandboxAction, SandboxRequest, SandboxResponse};
use tempfile::NamedTempFile;

use crate::{SandboxChild, input, newest_request, private_folder};

const ROOM_BYTES: u64 = 1 << 30;

/// Returns a request to run a program that exits with `code`.
fn exiting(code: u32, folder: &Path, room_bytes: u64) -> SandboxRequest {
    let program = format!(
        r#"(module (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
           (memory (export "memory") 1) (func (export "_start") (call $exit (i32.const {code}))))"#
    );
    let code_cache = Some(CodeCacheSettings { folder: folder.to_owned(), room_bytes, machine: 1 });
    SandboxRequest {
        code_cache,
        ..newest_request(program.as_bytes(), Bounds::default(), vec![input(&[], "")])
    }
}

fn exit_code(sandbox: &mut SandboxChild, request: &SandboxRequest) -> u32 {
    let SandboxResponse::Done(reports) = sandbox.send(request) else { panic!("it runs") };
    let Run::Ended { code, .. } = reports[0].run else { panic!("it exits") };
    code
}

fn files(folder: &Path) -> BTreeSet<PathBuf> {
    fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path()).collect()
}

/// Runs the program in a new sandbox, and returns the file that this adds.
fn run_anew(code: u32, folder: &Path, room_bytes: u64) -> Option<PathBuf> {
    let before = files(folder);
    assert_eq!(exit_code(&mut SandboxChild::start(), &exiting(code, folder, room_bytes)), code);
    files(folder).difference(&before).next().cloned()
}

/// Returns whether running the program in a new sandbox replaces `file`.
fn is_compiled_again(code: u32, file: &Path) -> bool {
    let old = File::open(file).expect("the file");
    run_anew(code, file.parent().expect("a folder"), ROOM_BYTES);
    old.metadata().expect("the old file").ino() != file.metadata().expect("the new file").ino()
}

#[test]
fn a_program_is_compiled_again_only_if_its_file_is_not_right() {
    let folder = private_folder();
    let file = run_anew(3, folder.path(), ROOM_BYTES).expect("its code is kept");
    let other = fs::read(run_anew(4, folder.path(), ROOM_BYTES).expect("its code is kept")).expect("a file");
    assert!(!is_compiled_again(3, &file));
    let good = fs::read(&file).expect("a file");
    let flipped = |at: usize| [&good[..at], &[good[at] ^ 1], &good[at + 1..]].concat();
    let cut = |length: usize| good[..length].to_vec();
    for bytes in
        [flipped(0), flipped(4096), flipped(good.len() - 1), cut(0), cut(31), cut(good.len() - 1), other]
    {
        fs::write(&file, bytes).expect("it is written");
        assert!(is_compiled_again(3, &file));
        assert!(!is_compiled_again(3, &file));
    }
    fs::set_permissions(&file, Permissions::from_mode(0o666)).expect("anybody may write");
    assert!(is_compiled_again(3, &file));
}

#[test]
fn a_machine_loads_no_code_of_another_even_under_its_own_name() {
    let folder = private_folder();
    let mut request = exiting(3, folder.path(), ROOM_BYTES);
    request.code_cache.as_mut().expect("a cache").machine = 2;
    assert_eq!(exit_code(&mut SandboxChild::start(), &request), 3);
    let foreign = files(folder.path()).pop_first().expect("its code is kept");
    let own = run_anew(3, folder.path(), ROOM_BYTES).expect("the program is compiled again");
    fs::rename(foreign, &own).expect("it is renamed");
    assert!(is_compiled_again(3, &own));
}

#[test]
fn rules_and_ways_of_counting_have_their_own_code() {
    let folder = private_folder();
    for rules in [2, 3] {
        for arguments in [&[][..], &["--fuel"], &["--uncounted"], &["--plain"]] {
            let mut request = exiting(3, folder.path(), ROOM_BYTES);
            request.setup.rules = rules;
            assert_eq!(exit_code(&mut SandboxChild::start_with(arguments), &request), 3);
        }
    }
    // A CPU may have no features beyond the baseline.
    assert!([6, 8].contains(&files(folder.path()).len()));
}

#[test]
fn a_sandbox_that_has_run_a_program_writes_no_code() {
    let folder = private_folder();
    let mut sandbox = SandboxChild::start();
    for code in [3, 4] {
        assert_eq!(exit_code(&mut sandbox, &exiting(code, folder.path(), ROOM_BYTES)), code);
        assert_eq!(files(folder.path()).len(), 1);
    }
}

#[test]
fn the_code_that_was_loaded_last_stays_within_the_room_and_other_files_stay_too() {
    let folder = private_folder();
    let notes = folder.path().join("notes.code");
    fs::write(&notes, vec![0; 1 << 20]).expect("it is written");
    let first = run_anew(1, folder.path(), ROOM_BYTES).expect("its code is kept");
    let room_bytes = first.metadata().expect("a file").len() * 5 / 2;
    let second = run_anew(2, folder.path(), room_bytes).expect("its code is kept");
    fs::write(second.with_extension("partial"), "left by a killed sandbox").expect("it is written");
    assert_eq!(run_anew(1, folder.path(), room_bytes), None);
    let third = run_anew(3, folder.path(), room_bytes).expect("its code is kept");
    assert_eq!(files(folder.path()), BTreeSet::from([notes, first, third]));
    assert_eq!(run_anew(4, folder.path(), 100), None);
}

#[test]
fn an_unusable_folder_is_named_and_changes_no_result() {
    let folder = private_folder();
    let shared = folder.path().join("shared");
    fs::create_dir(&shared).expect("a folder");
    fs::set_permissions(&shared, Permissions::from_mode(0o777)).expect("anybody may write");
    let file = NamedTempFile::new_in(&folder).expect("a file");
    for unusable in [&shared, file.path(), &file.path().join("below")] {
        let request = exiting(3, unusable, ROOM_BYTES);
        assert_eq!(exit_code(&mut SandboxChild::start(), &request), 3);
        let action = SandboxAction::CompileInto(file.path().to_owned());
        let response = SandboxChild::start().send(&SandboxRequest { action, ..request });
        assert!(matches!(response, SandboxResponse::Stored { cache_failure: Some(_) }), "{response:?}");
    }
    assert_eq!(files(&shared).len(), 0);
}

#[test]
fn sandboxes_wait_for_the_one_that_compiles_and_take_its_code() {
    let folder = private_folder();
    let file = run_anew(3, folder.path(), ROOM_BYTES).expect("its code is kept");
    let partial = file.with_extension("partial");
    fs::rename(&file, &partial).expect("it is renamed");
    let lock = File::open(&partial).expect("the file");
    lock.lock().expect("nobody has it");
    thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| run_anew(3, folder.path(), ROOM_BYTES));
        }
        // Another program neither waits, nor deletes the locked file.
        run_anew(4, folder.path(), ROOM_BYTES);
        assert!(!file.exists());
        fs::rename(&partial, &file).expect("it is renamed");
        lock.unlock().expect("it is released");
    });
    assert_eq!(file.metadata().expect("the file").ino(), lock.metadata().expect("the same").ino());
    assert_eq!(files(folder.path()).len(), 2);
}
