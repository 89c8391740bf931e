//! Tests that tokens can be read from files and pipes, which keeps them out of the process list, and that no
//! message prints one.

use std::{
    io::Write as _,
    path::Path,
    process::{Command, Output, Stdio},
};

use quorate_tests::{
    cluster::Cluster,
    process::{Process, command, run},
};

fn all_output(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Returns a worker command with `join` as the value of `--join`.
fn joining(cluster: &Cluster, name: &str, join: &str) -> Command {
    let mut worker = command("worker");
    worker
        .args(["--join", join, "--name", name, "--threads", "1", "--state-dir"])
        .arg(cluster.worker_dir(name));
    worker
}

#[test]
fn a_token_is_read_from_a_file_however_it_was_written_and_from_standard_input() {
    let cluster = Cluster::start();
    let token = cluster.token("alice", &[]);
    let path = cluster.folder().join("token");
    let from_file = format!("@{}", path.display());
    // PowerShell's `>` writes UTF-16 with a byte order mark.
    let utf16: Vec<u8> = format!("\u{feff}{token}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (name, bytes) in [("plain", format!("{token}\n").into_bytes()), ("powershell", utf16)] {
        std::fs::write(&path, bytes).expect("writable");
        Process::start(&mut joining(&cluster, name, &from_file)).wait_for("joined");
    }
    Process::start(&mut joining(&cluster, "quoted", &format!(" \"{token}\""))).wait_for("joined");
    let (input, mut pasted) = std::io::pipe().expect("a pipe");
    let mut piped = Process::start(joining(&cluster, "piped", "-").stdin(Stdio::from(input)));
    // A newline ends the token, although the pipe stays open.
    writeln!(pasted, "{token}").expect("it is read");
    piped.wait_for("joined");

    std::fs::write(&path, cluster.token("alice", &["--client"])).expect("writable");
    let list_workers = || {
        let mut client = command("coordinator");
        client.arg("workers").env("HOME", cluster.folder()).env_remove("XDG_STATE_HOME");
        client
    };
    let by_flag = run(list_workers().args(["--coordinator", &from_file]));
    let by_variable = run(list_workers().env("QUORATE_COORDINATOR", "@~/token"));
    for output in [by_flag, by_variable] {
        assert!(
            output.status.success() && all_output(&output).contains("powershell"),
            "{}",
            all_output(&output)
        );
    }
}

#[test]
fn a_file_without_a_token_is_named_with_what_is_wrong() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let refused = |path: &Path| {
        let output = run(command("worker").arg("--join").arg(format!("@{}", path.display())));
        (output.status.code(), all_output(&output))
    };
    let path = folder.path().join("token");
    let (code, message) = refused(&path);
    assert_eq!(code, Some(6), "{message}");
    assert!(message.contains(&format!("cannot read the token from {}: ", path.display())), "{message}");
    for (bytes, expected) in [(vec![b'\n'; 3], "it is empty"), (vec![b'a'; 5000], "it is too long")] {
        std::fs::write(&path, bytes).expect("writable");
        let (code, message) = refused(&path);
        assert!(code == Some(2) && message.contains(expected), "{code:?} {message}");
    }
}

#[test]
fn no_message_repeats_a_token() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let run_here = |command: &mut Command| {
        run(command.env("HOME", folder.path()).env_remove("XDG_STATE_HOME").current_dir(folder.path()))
    };
    let issue = ["token", "--operator", "ada", "--client", "--address", "127.0.0.1:1"];
    let token = all_output(&run_here(command("coordinator").args(issue)));
    let token = token.trim();
    // A wrong character in the middle, a missing prefix, nested quotes, and trailing characters.
    let (start, end) = token.split_at(token.len() / 2);
    let mistyped = [
        format!("{start}0{}", &end[1..]),
        token[1..].to_owned(),
        token["quorate1.".len()..].to_owned(),
        format!("\"'{token}x'\""),
        format!("{token}:7676"),
        format!("{token}/"),
    ];
    let config = folder.path().join("config.toml");
    for text in &mistyped {
        let of_coordinator: [&[&str]; 6] = [
            &["status", "--coordinator", text],
            &["status", text],
            &[text],
            &["serve", "--listen", text],
            &["serve", "--advertise", text],
            &["token", "--operator", "ada", "--address", text],
        ];
        let of_worker: [&[&str]; 5] =
            [&["--join", text], &[text], &["--name", text], &["--log", text], &["--threads", text]];
        let mut outputs: Vec<Output> = Vec::new();
        outputs.extend(of_coordinator.map(|words| run_here(command("coordinator").args(words))));
        outputs.extend(of_worker.map(|words| run_here(command("worker").args(words))));
        for key in ["join", "name", "log", "state_dir"] {
            let quoted = text.replace('"', "");
            std::fs::write(&config, format!("[worker]\n{key} = \"{quoted}\"\n\"{quoted}\" = 1\n"))
                .expect("writable");
            outputs.push(run_here(command("worker").arg("--config").arg(&config)));
        }
        for output in outputs {
            let message = all_output(&output);
            assert!(!output.status.success() && !message.is_empty(), "{message}");
            for part in [&start[20..40], &start[start.len() - 20..], &end[1..21], &end[end.len() - 20..]] {
                assert!(!message.contains(part), "a part of the token is in: {message}");
            }
        }
    }
}
