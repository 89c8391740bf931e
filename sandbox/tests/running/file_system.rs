//! Tests the files, folders and streams that a program has under the third rules, and their bounds.

use job::programs::{OutputFile, Run, RunAbort, SandboxResponse};
use wire::limits::{PROGRAM_DESCRIPTORS_MAX, PROGRAM_SCRATCH_FILES_MAX};

use crate::call_script::{CallScript, ScriptRunner};

const START_NS: u64 = 1_767_225_600_000_000_000;

/// Returns a runner whose descriptor 3 is `/data`, and 4 is `/`.
fn with_data() -> ScriptRunner {
    let mut runner = ScriptRunner::start();
    runner.mount("/python/python.zip", false, b"zip");
    runner
        .mount_tree("/data/lib", &[("B", "upper"), ("a.b", "dot"), ("a/x", "one"), ("a/y", ""), ("e/", "")]);
    runner.mount("/data/n.txt", false, b"42");
    runner
}

#[test]
fn each_run_starts_with_an_empty_working_folder() {
    let mut runner = ScriptRunner::start();
    for _ in 0..2 {
        runner.check(
            "list 3 999 0 = . .. tmp
             open 3 tmp folder = 4
             list 4 999 0 = . ..
             open 4 a new+create+write = 5
             write 5 hello = 5
             mkdir 3 data = ok
             rmdir 3 tmp = ENOTEMPTY",
        );
    }
}

#[test]
fn the_fourth_rules_add_devices_that_no_listing_shows() {
    ScriptRunner::start().check("open 3 dev/null = ENOENT");
    let mut runner = ScriptRunner::start();
    runner.request.setup.rules = 4;
    runner.check(
        r"open 3 dev/null create+truncate+read+write = 4
          write 4 dropped = 7
          seek 4 0 0 = 0
          read 4 9 = ''
          stat 3 dev/null = 0 bytes, 1 names
          open 3 dev/zero = 5
          read 5 2 = '\x00\x00'
          write 5 x = EBADF
          open 3 dev/null new+create = EEXIST
          open 3 dev/null folder = ENOTDIR
          open 3 dev/sda = ENOENT
          open 3 tmp folder = 6
          open 6 dev/null = ENOENT
          list 3 999 0 = . .. tmp
          mkdir 3 dev = ok",
    );
}

#[test]
fn data_is_read_only_and_has_folders() {
    with_data().check(
        "list 3 999 0 = . .. lib n.txt
         list 4 999 0 = . .. data python tmp
         open 3 lib = 5
         list 5 999 0 = . .. B a a.b e
         open 4 data/lib/e/../a/x = 6
         read 6 99 = 'one'
         pread 6 99 1 = 'ne'
         pread 6 99 4 = ''
         stat 5 a/y = 0 bytes, 1 names
         write 6 x = EBADF
         fd_filestat_set_size 6 0 = EBADF
         fd_filestat_set_times 6 0 0 1 = EROFS
         open 3 n.txt write = EROFS
         open 3 n.txt truncate = EROFS
         open 3 new create = EROFS
         mkdir 5 new = EROFS
         symlink 3 new to n.txt = EROFS
         unlink 3 n.txt = EROFS
         rmdir 5 e = EROFS
         rmdir 4 data = EROFS
         rename 4 data 4 mine = EROFS
         link 3 n.txt 4 mine = EXDEV
         mkdir 4 mine = ok
         rename 4 mine 5 e = EROFS
         rename 4 mine 4 python = ENOTEMPTY
         symlink 4 mine/n to ../data/n.txt = ok
         open 4 mine/n write = EROFS
         open 4 mine/n = 7
         read 7 99 = '42'",
    );
}

/// A C library keeps the descriptors that it found during a `prepare`, which may see only the first files.
#[test]
fn descriptors_and_inodes_do_not_depend_on_later_files() {
    let mut runner = with_data();
    let script =
        CallScript::of(["identify 3 .", "identify 4 .", "identify 4 data", "identify 4 python/python.zip"]);
    let with_all = runner.answers(&script);
    runner.request.data.truncate(1);
    assert_eq!(runner.answers(&script), with_all);
    assert_eq!(with_all[0], with_all[2]);
    runner.check("list 3 999 0 = . ..");
}

#[test]
fn damaged_or_colliding_data_fails_without_an_outcome() {
    for (path, is_tree, reason) in [
        ("/data/other", true, "its index is damaged"),
        ("/data/n.txt", false, "another file has its path"),
        ("/data/n.txt/x", false, "another file has its path"),
        ("/data/../x", false, "not plain"),
        ("/tmp/x", false, "not plain"),
    ] {
        let mut runner = with_data();
        runner.mount(path, is_tree, b"no index at all");
        let response = runner.send(&CallScript::of(["sched_yield"]));
        assert!(matches!(&response, SandboxResponse::Unable(text) if text.contains(reason)), "{response:?}");
    }
}

#[test]
fn the_files_that_come_with_a_run_are_read_only_and_take_no_room() {
    let mut runner = ScriptRunner::start();
    let file = |path: &str| OutputFile { path: path.to_owned(), bytes: path.into() };
    runner.request.runs[0].files = ["input/a", "proof", "tmp/out/b"].map(file).to_vec();
    runner.check(
        "list 3 999 0 = . .. input proof tmp
         open 3 proof write = EROFS
         unlink 3 proof = EROFS
         mkdir 3 input/b = EROFS
         open 3 tmp/new create+write = 4
         fd_allocate 4 0 1048576 = ok
         rename 3 tmp/new 3 proof = EROFS
         rename 3 tmp 3 moved = ok
         open 3 moved/out/b = 5
         read 5 99 = 'tmp/out/b'",
    );
}

#[test]
fn no_path_climbs_out_of_its_folder() {
    with_data().check(&format!(
        "open 4 .. = ENOTCAPABLE
         open 4 tmp/../../etc/passwd = ENOTCAPABLE
         open 4 /etc/passwd = ENOTCAPABLE
         open 4 etc/passwd = ENOENT
         open 4 {} = ENOENT
         open 3 ../tmp = ENOTCAPABLE
         mkdir 3 lib/../../new = ENOTCAPABLE
         symlink 4 tmp/root to / = EPERM
         symlink 4 tmp/up to .. = ok
         stat 4 tmp/up/tmp = folder
         stat 4 tmp/up/.. = ENOTCAPABLE
         open 4 tmp = 5
         stat 5 up = ENOTCAPABLE
         open 5 up/new create = ENOTCAPABLE
         rename 4 tmp/up 4 up = ok
         stat 4 up = ENOTCAPABLE
         symlink 4 ring to ring/ring = ok
         stat 4 ring = ELOOP",
        env!("CARGO_MANIFEST_DIR").trim_start_matches('/')
    ));
}

#[test]
fn errors_have_the_numbers_of_wasi() {
    ScriptRunner::start().check(
        "pread 0 1 0 = ESPIPE
         pwrite 1 x 0 = ESPIPE
         seek 2 0 1 = ESPIPE
         read 1 1 = EBADF
         write 0 x = EBADF
         read 3 1 = EISDIR
         sock_shutdown 1 0 = ENOTSOCK
         sock_accept 9 0 0 = EBADF
         proc_raise 9 = ENOSYS
         clock_time_get 4 0 0 = EINVAL
         open 3 a create = 4
         open 4 b = ENOTDIR
         open 3 a/ = ENOTDIR
         open 3 a folder = ENOTDIR
         open 3 a create+new = EEXIST
         open 3 b/ create = EISDIR
         open 3 tmp write = EISDIR
         open 3 a\0b create = EINVAL
         seek 4 -1 0 = EINVAL
         readlink 3 a = EINVAL
         unlink 3 tmp = EISDIR
         rmdir 3 a = ENOTDIR
         rmdir 3 tmp/. = EINVAL
         link 3 tmp 3 b = EPERM
         rename 3 tmp 3 tmp/b = EINVAL
         rename 3 tmp 3 a = ENOTDIR
         rename 3 a 3 tmp = EISDIR
         symlink 3 b to a = ok
         open 3 b nofollow = ELOOP
         open 3 tmp = 5
         rmdir 3 tmp = ok
         mkdir 5 c = ENOENT
         fd_fdstat_set_rights 3 0 0 = ok
         open 3 a = ENOTCAPABLE
         fd_fdstat_set_rights 3 1 0 = ENOTCAPABLE",
    );
}

#[test]
fn a_file_can_replace_a_standard_stream() {
    let report = with_data().check(
        "open 3 n.txt = 5
         fd_renumber 5 0 = ok
         read 0 9 = '42'
         fd_close 5 = EBADF
         write 2 before = 6
         fd_close 2 = ok
         open 4 log create+write = 2
         write 2 after = 5
         stat 4 log = 5 bytes, 1 names",
    );
    assert_eq!(report.stderr, b"before");
}

#[test]
fn times_follow_the_runs_clock_and_inodes_are_numbered_in_order() {
    let later_ns = START_NS + 5;
    ScriptRunner::start().check(&format!(
        "identify 3 tmp = 1 2 {START_NS} {START_NS} {START_NS}
         open 3 a create+write = 4
         sleep 5 = 1
         write 4 x = 1
         identify 3 a = 1 3 {START_NS} {later_ns} {later_ns}
         fd_filestat_set_times 4 7 8 5 = ok
         identify 3 a = 1 3 7 8 {later_ns}"
    ));
}

/// `rm -r` removes the entries of one buffer before it reads the next.
#[test]
fn a_listing_skips_nothing_while_its_entries_are_removed() {
    let created: String = "edcba"
        .chars()
        .flat_map(|name| format!("mkdir 3 tmp/{name} = ok\n").into_bytes())
        .map(char::from)
        .collect();
    ScriptRunner::start().check(&format!(
        "{created}
         open 3 tmp = 4
         list 4 999 5 = d e
         list 4 110 0 = . .. a b
         rmdir 4 a = ok
         rmdir 4 b = ok
         list 4 60 4 = c d
         rmdir 4 c = ok
         list 4 60 6 = e
         list 4 999 0 = . .. d e"
    ));
}

#[test]
fn holes_and_removed_open_files_count_towards_the_scratch_room() {
    let mut runner = ScriptRunner::start();
    let fits = runner.check("open 3 a create+write = 4\n fd_allocate 4 0 1048576 = ok");
    let filled = runner.check(
        "open 3 a create+read+write = 4
         fd_filestat_set_size 4 1048577 = ENOSPC
         fd_allocate 4 9223372036854775807 9223372036854775807 = ENOSPC
         pwrite 4 x 9223372036854775807 = ENOSPC
         fstat 4 = 0 bytes, 1 names
         pwrite 4 hello 1048573 = 3
         unlink 3 a = ok
         open 3 b create+write = 5
         write 5 x = ENOSPC
         symlink 3 c to b = ENOSPC
         pread 4 9 1048572 = '\\x00hel'
         fd_close 4 = ok
         fd_filestat_set_size 5 1048576 = ok",
    );
    assert_eq!([fits, filled].map(|report| report.traces.has_filled_scratch), [false, true]);
}

#[test]
fn a_program_that_creates_files_without_end_runs_out_of_room() {
    let calls = (0..PROGRAM_SCRATCH_FILES_MAX).map(|number| format!("mkdir 3 {number}"));
    let calls =
        calls.chain(["open 3 a create", "rmdir 3 0", "open 3 a create", "link 3 a 3 b"].map(String::from));
    let answers = ScriptRunner::start().answers(&CallScript::of(calls));
    // `/tmp` is the first.
    assert_eq!(answers[PROGRAM_SCRATCH_FILES_MAX - 2..], ["ok", "ENOSPC", "ENOSPC", "ok", "4", "ENOSPC"]);
}

#[test]
fn a_program_that_opens_files_without_end_runs_out_of_descriptors() {
    let calls = (4..PROGRAM_DESCRIPTORS_MAX).map(|_| "open 3 tmp");
    let calls = calls.chain(["open 3 a create", "stat 3 a", "fd_close 77", "open 3 tmp"]);
    let answers = ScriptRunner::start().answers(&CallScript::of(calls));
    assert_eq!(answers[answers.len() - 5..], ["1023", "EMFILE", "ENOENT", "ok", "77"]);
}

#[test]
fn no_path_grows_too_long_not_even_by_renaming() {
    let name = "n".repeat(255);
    let deep = [name.as_str(); 3].join("/");
    ScriptRunner::start().check(&format!(
        "mkdir 3 {name}n = ENAMETOOLONG
         mkdir 3 {name} = ok
         mkdir 3 {name}/{name} = ok
         mkdir 3 {deep} = ok
         mkdir 3 {deep}/{name} = ok
         mkdir 3 {deep}/{name}/a = ENAMETOOLONG
         rename 3 {name} 3 tmp/{name} = ENAMETOOLONG
         rename 3 {name} 3 a = ok
         mkdir 3 a/{deep}/a = ok
         rename 3 a 3 {name} = ENAMETOOLONG
         stat 3 {} = ENAMETOOLONG",
        "./".repeat(2049)
    ));
}

#[test]
fn outputs_are_collected_in_order_and_count_as_output() {
    let mut runner = with_data();
    runner.request.setup.outputs = ["proof", "out", "out/a/b", "missing", "data"].map(String::from).to_vec();
    let calls = [
        "mkdir 4 out",
        "mkdir 4 out/a",
        "mkdir 4 out/empty",
        "open 4 out/a/b create+write",
        "write 5 deep",
        "open 4 out/a.c create",
        "open 4 other create",
        "symlink 4 out/copy to ../data/n.txt",
        "symlink 4 out/dangling to nowhere",
        "link 4 out/a/b 4 proof",
    ];
    let expected = [("out/a.c", ""), ("out/a/b", "deep"), ("out/copy", "42"), ("proof", "deep")]
        .map(|(path, text)| OutputFile { path: path.to_owned(), bytes: text.into() });
    assert_eq!(runner.report(&CallScript::of(calls)).run.files(), expected);

    runner.request.bounds.output_kib = 4;
    let mut with_length = |length: usize| {
        let calls = ["open 4 proof create+write".to_owned(), format!("fd_allocate 5 0 {length}")];
        runner.report(&CallScript::of(calls)).run
    };
    let room = 4096 - with_length(1000).result().expect("it fits").len() - "proof".len() - 16;
    assert_eq!(with_length(room).files()[0].bytes.len(), room);
    assert_eq!(with_length(room + 1), Run::Stopped(RunAbort::Output));
}

#[test]
fn outputs_that_links_multiply_end_within_the_bounds() {
    let mut runner = ScriptRunner::start();
    runner.request.setup.outputs = vec!["tmp".to_owned()];
    runner.request.bounds.instructions = 1_000_000;
    let script = CallScript::of(["symlink 3 tmp/a to .", "symlink 3 tmp/b to ."]);
    assert_eq!(runner.report(&script).run, Run::Stopped(RunAbort::HostCalls));
}

#[test]
fn a_run_has_no_more_output_files_than_an_audit_takes() {
    let mut runner = ScriptRunner::start();
    runner.request.setup.outputs = vec!["tmp".to_owned()];
    runner.request.bounds.output_kib = 4096;
    let side = wire::limits::PROGRAM_TREE_FILES_MAX.isqrt() + 1;
    let file_and_link =
        |number| [format!("open 3 d/{number} create"), format!("symlink 3 tmp/{number} to ../d")];
    let calls = ["mkdir 3 d".to_owned()].into_iter().chain((0..side).flat_map(file_and_link));
    assert!(runner.report(&CallScript::of(calls)).run == Run::Stopped(RunAbort::Output));
}

#[test]
fn the_environment_is_that_of_the_job() {
    let mut runner = ScriptRunner::start();
    runner.request.setup.environment = vec!["A=1".to_owned(), "B=two".to_owned()];
    let mut script = CallScript::default();
    script.place(&[0xff; 26]);
    script.add_raw("environ_sizes_get", &[0, 4]);
    script.add_raw("environ_get", &[8, 16]);
    let expected = b"\x02\0\0\0\x0a\0\0\0\x10\0\0\0\x14\0\0\0A=1\0B=two\0";
    assert!(runner.report(&script).run.result().expect("it ends").starts_with(expected));
}
