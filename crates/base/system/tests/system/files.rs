//! Tests private files, offsets, and the measures of disks.

use std::{
    fs::{self, File},
    io::ErrorKind,
    thread,
};

use system::files::{
    create_private_file, create_private_folder, disk_space, is_hole, is_open_to_others, occupied_bytes,
    persist, plain_path, read_at, write_all_at,
};

#[test]
fn a_private_file_is_closed_to_others_and_never_replaced() {
    let folder = tempfile::tempdir().expect("a folder");
    let inner = folder.path().join("a b").join("ü");
    create_private_folder(&inner).expect("a new folder");
    create_private_folder(&inner).expect("an existing folder");
    for path in [folder.path().join("key"), inner.join("key")] {
        drop(create_private_file(&path).expect("a new file"));
        assert!(!is_open_to_others(&File::open(&path).expect("its owner may read it")));
        assert_eq!(create_private_file(&path).expect_err("it exists").kind(), ErrorKind::AlreadyExists);
    }
}

#[test]
fn the_shell_is_open_to_others() {
    let shell = std::env::var("ComSpec").unwrap_or_else(|_| "/bin/sh".to_owned());
    assert!(is_open_to_others(&File::open(shell).expect("a shell")));
}

#[test]
fn windows_takes_no_device_or_stream_for_a_plain_name() {
    for name in ["a/b.txt", "ü b", "console", "com10", ".hidden"] {
        let path = plain_path(name).expect(name);
        assert_eq!(path.to_str(), Some(&*name.replace('/', std::path::MAIN_SEPARATOR_STR)));
    }
    for name in ["", ".", "a/..", "/a"] {
        assert!(plain_path(name).is_none(), "{name}");
    }
    for name in ["NUL", "aux.txt", "con .tar.gz", "Com1", "lpt²", "log:1", "C:", "a.", "a ", r"a\b"] {
        assert_eq!(plain_path(name).is_some(), cfg!(unix), "{name}");
    }
}

#[test]
fn a_path_is_quoted_for_the_shell_of_its_system() {
    let quoted = ["a/b.toml", r"C:\a", "it's"].map(system::shell::quoted_path);
    let expected =
        if cfg!(windows) { ["a/b.toml", r"C:\a", "'it''s'"] } else { ["a/b.toml", r"'C:\a'", r"'it'\''s'"] };
    assert_eq!(quoted, expected);
}

#[test]
fn a_temporary_file_replaces_another_or_is_removed() {
    let folder = tempfile::tempdir().expect("a folder");
    let temporary = || tempfile::NamedTempFile::new_in(&folder).expect("a file");
    let path = folder.path().join("file");
    fs::write(&path, "old").expect("room");
    persist(temporary(), &path).expect("it is replaced");
    assert_eq!(fs::read(&path).expect("readable"), []);
    let taken = folder.path().join("folder");
    fs::create_dir_all(taken.join("inner")).expect("room");
    assert!(persist(temporary(), &taken).is_err());
    assert_eq!(fs::read_dir(&folder).expect("readable").count(), 2);
}

#[test]
fn threads_write_their_parts_of_one_file() {
    const PART_BYTES: usize = 100_000;
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("parts");
    let file = &File::create_new(&path).expect("a file");
    let whole: Vec<u8> = (0..251).cycle().take(8 * PART_BYTES).collect();
    thread::scope(|scope| {
        for (index, part) in whole.chunks(PART_BYTES).enumerate().rev() {
            scope.spawn(move || write_all_at(file, part, (index * PART_BYTES) as u64).expect("room"));
        }
    });
    assert!(fs::read(&path).expect("readable") == whole);
    let mut bytes = [0; 2];
    assert_eq!(read_at(file, &mut bytes, 256).ok(), Some(2));
    assert_eq!(bytes, [5, 6]);

    file.sync_all().expect("a disk");
    assert!(!is_hole(file, 0..4096));
    assert!(occupied_bytes(&file.metadata().expect("a file")) > 0);
    let disk = disk_space(folder.path()).expect("a disk");
    assert!((1..disk.total_bytes).contains(&disk.free_bytes));
}
