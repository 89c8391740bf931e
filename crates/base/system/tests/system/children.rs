//! Tests the link to a child. The child is this program, which runs the same test and takes the other part.

use std::{
    io::{self, ErrorKind, Read as _, Write as _},
    process::{Child, Stdio},
    thread,
    time::Duration,
};

use system::{
    child::{ChildLink, own_command, spawn_linked, was_killed},
    process::exit_at_once,
};

const CHILD_VARIABLE: &str = "IS_LINKED_CHILD";
const CHILD_EXIT_CODE: u8 = 7;
const PATIENCE: Duration = Duration::from_mins(2);
/// More than the link buffers.
const LONG_BYTES: usize = 5 << 20;

fn start(test: &str, silence_max: Duration, child_part: fn(&ChildLink)) -> (Child, ChildLink) {
    if std::env::var_os(CHILD_VARIABLE).is_some() {
        child_part(&ChildLink::to_parent().expect("a link"));
        exit_at_once(CHILD_EXIT_CODE);
    }
    let mut command = own_command().expect("an executable");
    command.arg(test).env(CHILD_VARIABLE, "1").stdout(Stdio::null());
    spawn_linked(command, silence_max).expect("the child starts")
}

fn hang(_link: &ChildLink) {
    thread::park_timeout(PATIENCE);
}

#[test]
fn bytes_flow_in_both_directions_at_once() {
    let (mut child, link) = start("both_directions", PATIENCE, |mut link| {
        io::copy(&mut link.take(LONG_BYTES as u64), &mut link).expect("an echo");
    });
    let sent: Vec<u8> = (0..251).cycle().take(LONG_BYTES).collect();
    let mut echoed = Vec::new();
    thread::scope(|scope| {
        scope.spawn(|| (&link).write_all(&sent).expect("the child reads"));
        (&link).read_to_end(&mut echoed).expect("the child writes");
    });
    assert!(echoed == sent);
    assert_eq!(child.wait().expect("a status").code(), Some(CHILD_EXIT_CODE.into()));
}

#[test]
fn the_last_words_of_a_child_outlast_it_and_a_failed_write() {
    let (mut child, link) = start("last_words", PATIENCE, |mut link| link.write_all(b"why").expect("room"));
    assert!(!was_killed(child.wait().expect("a status")));
    assert!((&link).write_all(&vec![0; LONG_BYTES]).is_err());
    let mut words = [0; 3];
    (&link).read_exact(&mut words).expect("the words");
    assert_eq!(&words, b"why");
}

#[test]
fn a_read_from_a_silent_child_times_out() {
    let (mut child, link) = start("silent_child", Duration::from_millis(50), hang);
    let read = (&link).read(&mut [0]).map_err(|error| error.kind());
    child.kill().expect("it runs");
    assert!(was_killed(child.wait().expect("a status")));
    assert!(matches!(read, Err(ErrorKind::TimedOut | ErrorKind::WouldBlock)), "{read:?}");
}

#[test]
fn hanging_up_wakes_a_reader_and_a_writer() {
    let (mut child, link) = start("hanging_up", PATIENCE, |mut link| {
        io::copy(&mut link.take(1), &mut link).expect("an echo");
        hang(link);
    });
    thread::scope(|scope| {
        let writer = scope.spawn(|| (&link).write_all(&vec![0; LONG_BYTES]));
        (&link).read_exact(&mut [0]).expect("the writer has begun");
        scope.spawn(|| link.hang_up());
        assert_eq!((&link).read(&mut [0]).ok(), Some(0));
        assert!(writer.join().expect("no panic").is_err());
    });
    child.kill().expect("it runs");
    assert!(was_killed(child.wait().expect("a status")));
}

#[test]
#[cfg(windows)]
fn a_child_that_ignores_its_link_dies_with_it() {
    let (mut child, link) = start("ignores_its_link", PATIENCE, |mut link| {
        link.write_all(b"!").expect("room");
        hang(link);
    });
    (&link).read_exact(&mut [0]).expect("the child runs");
    drop(link);
    assert_ne!(child.wait().expect("a status").code(), Some(CHILD_EXIT_CODE.into()));
}
