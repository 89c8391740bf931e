//! Tests output to a closed pipe or a full disk: the exit code must be correct, and no extra messages may
//! appear.

use std::{
    io::{PipeWriter, pipe},
    process::{Command, Output},
};

use quorate_tests::{
    cluster::Cluster,
    process::{command, run},
};

/// Returns the write end of a pipe whose read end is closed.
fn unread() -> PipeWriter {
    let (_, writer) = pipe().expect("a pipe");
    writer
}

fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn a_reader_who_leaves_early_changes_neither_the_exit_code_nor_what_is_said() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for words in [
        &["coordinator", "ask", "2 + 2 == 5"][..],
        &["coordinator", "simulate", "--nodes", "7", "--faulty", "2", "--rounds", "50"],
        &["coordinator", "simulate", "--nodes", "7", "--referendums", "50", "--show"],
        &["coordinator", "completions", "bash"],
        &["coordinator", "--print-default-config"],
        &["coordinator", "--print-config"],
        &["coordinator", "--help"],
        &["coordinator", "ledger", "head"],
        &["coordinator", "token", "--operator", "ada", "--address", "big:7676"],
        &["worker", "completions", "zsh"],
        &["worker", "--help"],
        &["worker", "--version"],
    ] {
        let started = || {
            let mut started: Command = command(words[0]);
            started.args(&words[1..]).env("HOME", folder.path()).current_dir(folder.path());
            started
        };
        let read = run(&mut started());
        let cut = run(started().stdout(unread()));
        assert_eq!(cut.status.code(), read.status.code(), "{words:?}: {}", errors(&cut));
        assert_eq!(errors(&cut), errors(&read), "{words:?}");
        let all_cut = run(started().stdout(unread()).stderr(unread()));
        assert_eq!(all_cut.status.code(), read.status.code(), "{words:?}, with standard error closed too");
    }
}

#[test]
fn workers_whose_logs_nobody_reads_go_on_computing() {
    let cluster = Cluster::start();
    let mut workers: Vec<_> = ["ada", "bea", "cai"]
        .iter()
        .map(|name| {
            let mut worker = command("worker");
            worker.args([
                "--join",
                &cluster.token(name, &[]),
                "--name",
                name,
                "--threads",
                "1",
                "--state-dir",
            ]);
            worker.arg(cluster.worker_dir(name)).stdout(unread()).stderr(unread());
            worker.spawn().expect("the worker starts")
        })
        .collect();
    let answered = cluster.ask(&["ask", "2 + 2 == 4"]);
    for worker in &mut workers {
        worker.kill().expect("our own child can be killed");
        worker.wait().expect("our own child can be waited for");
    }
    assert_eq!(answered.status.code(), Some(0), "{}", errors(&answered));
}

#[cfg(target_os = "linux")]
#[test]
fn output_that_does_not_fit_on_the_disk_is_said_once_and_ends_with_the_code_of_files() {
    for arguments in [&["simulate", "--rounds", "50"][..], &["--print-default-config"], &["--help"]] {
        let full = std::fs::File::options().write(true).open("/dev/full").expect("Linux has it");
        let output = run(command("coordinator").args(arguments).stdout(full));
        assert_eq!(output.status.code(), Some(6), "{arguments:?}: {}", errors(&output));
        let told = errors(&output);
        assert!(
            told.starts_with("error: cannot write to standard output: ") && told.lines().count() == 1,
            "{told}"
        );
    }
}
