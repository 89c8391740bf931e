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
fn closed_pipe() -> PipeWriter {
    let (_, writer) = pipe().expect("a pipe");
    writer
}

fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn a_closed_pipe_changes_neither_the_exit_code_nor_the_messages() {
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
        let cut = run(started().stdout(closed_pipe()));
        assert_eq!(cut.status.code(), read.status.code(), "{words:?}: {}", errors(&cut));
        assert_eq!(errors(&cut), errors(&read), "{words:?}");
        let all_cut = run(started().stdout(closed_pipe()).stderr(closed_pipe()));
        assert_eq!(all_cut.status.code(), read.status.code(), "{words:?}, with standard error closed too");
    }
}

#[test]
fn workers_keep_computing_when_their_log_pipe_is_closed() {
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
            worker.arg(cluster.worker_dir(name)).stdout(closed_pipe()).stderr(closed_pipe());
            worker.spawn().expect("the worker starts")
        })
        .collect();
    let answered = cluster.run_client(&["ask", "2 + 2 == 4"]);
    for worker in &mut workers {
        worker.kill().expect("our own child can be killed");
        worker.wait().expect("our own child can be waited for");
    }
    assert_eq!(answered.status.code(), Some(0), "{}", errors(&answered));
}

#[cfg(target_os = "linux")]
#[test]
fn output_to_a_full_disk_is_reported_once_with_the_file_error_code() {
    for arguments in [&["simulate", "--rounds", "50"][..], &["--print-default-config"], &["--help"]] {
        let full = std::fs::File::options().write(true).open("/dev/full").expect("Linux has it");
        let output = run(command("coordinator").args(arguments).stdout(full));
        assert_eq!(output.status.code(), Some(6), "{arguments:?}: {}", errors(&output));
        let message = errors(&output);
        assert!(
            message.starts_with("error: cannot write to standard output: ") && message.lines().count() == 1,
            "{message}"
        );
    }
}
