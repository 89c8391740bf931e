//! Tests cluster membership: admitted nodes can rejoin after token expiry or a restart, two machines cannot
//! share a key, a restored old coordinator state is detected, and the operator can list and remove nodes.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use quorate_tests::{
    cluster::{Cluster, WorkerSpec},
    process::{Process, command, run, succeeds},
};
use serde_json::Value;
use wire::token::{Grant, Role, Token};

fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Returns a command as run by a user on another machine, whose home is `home` in the cluster's directory.
fn remote_command(cluster: &Cluster, home: &str, arguments: &[&str]) -> Command {
    let home = cluster.folder().join(home);
    fs::create_dir_all(&home).expect("writable");
    let mut command = command("coordinator");
    command.args(arguments).env("HOME", &home).env("XDG_STATE_HOME", home.join("state")).current_dir(home);
    command
}

/// Restarts a worker from its state directory, with or without a token.
fn restart_worker(state_dir: &Path, token: Option<&str>) -> Process {
    let mut worker = command("worker");
    worker.args(["--threads", "1", "--log", "worker=debug", "--state-dir"]).arg(state_dir);
    worker.args(token.iter().flat_map(|token| ["--join", token]));
    Process::start(&mut worker)
}

/// Returns a token that the coordinator issued and that expired long ago.
fn expired(cluster: &Cluster, role: Role) -> String {
    let key = transport::identity::load_or_create(&cluster.folder().join("coordinator")).expect("its key");
    let grant = Grant { role, operator: "alice".to_owned(), expires_unix_s: 5 };
    Token::issue(cluster.address().to_owned(), &key, grant).to_text()
}

/// Copies a directory that is in use. Temporary files that are renamed during the copy are skipped.
fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("writable");
    for entry in fs::read_dir(from).expect("a folder") {
        let entry = entry.expect("readable");
        let target: PathBuf = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &target);
        } else {
            match fs::copy(entry.path(), target) {
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                copied => drop(copied.expect("it is copied")),
            }
        }
    }
}

#[test]
fn admitted_nodes_rejoin_after_token_expiry_and_restarts() {
    let mut cluster = Cluster::start();
    let mut workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let token = cluster.token("carol", &["--client"]);
    let question = ["ask", "2 + 2 == 4"];
    let ask = |home: &str, more: &[&str]| run(remote_command(&cluster, home, &question).args(more));
    assert_eq!(ask("carol", &["--coordinator", &token]).status.code(), Some(0));
    let [for_worker, for_client] = [Role::Worker, Role::Client].map(|role| expired(&cluster, role));
    workers[0].kill();
    workers[0] = restart_worker(&cluster.worker_dir("ada"), Some(&for_worker));
    workers[0].wait_for("joined");
    workers[1].kill();
    workers[1] = restart_worker(&cluster.worker_dir("bea"), None);
    workers[1].wait_for("joined");
    cluster.crash_coordinator();
    for worker in &mut workers {
        worker.wait_for("joined");
    }
    assert_eq!(cluster.worker_status("cai")["operator"], "cai");
    let ask = |home: &str, more: &[&str]| run(remote_command(&cluster, home, &question).args(more));
    for more in [&["--coordinator", for_client.as_str()][..], &[]] {
        let answer = ask("carol", more);
        assert_eq!(answer.status.code(), Some(0), "{}", printed(&answer));
        assert!(!printed(&answer).contains("embedded"), "{}", printed(&answer));
    }
    // The same expired tokens do not admit new nodes.
    let stranger = ask("mallory", &["--coordinator", &for_client]);
    assert!(printed(&stranger).contains("expired"), "{}", printed(&stranger));
    let (code, messages) = restart_worker(&cluster.worker_dir("mallory"), Some(&for_worker)).wait();
    assert_eq!(code, Some(5), "{messages}");
}

#[test]
fn keys_that_an_earlier_version_revoked_are_imported_into_the_ledger() {
    let mut cluster = Cluster::start();
    let mut ada = cluster.worker(&WorkerSpec { name: "ada", operator: "alice", ..WorkerSpec::default() });
    let key = cluster.worker_status("ada")["worker"].as_str().expect("a key").to_owned();
    let revoked = cluster.folder().join("coordinator").join("revoked");
    cluster.coordinator().kill();
    fs::write(&revoked, key).expect("writable");
    cluster.crash_coordinator();
    ada.wait_for("is revoked");
    fs::remove_file(&revoked).expect("it is there");
    cluster.crash_coordinator();
    let (code, messages) = restart_worker(&cluster.worker_dir("ada"), None).wait();
    assert_eq!(code, Some(5), "{messages}");
    assert!(messages.contains("is revoked"), "{messages}");
}

#[test]
fn a_second_machine_with_a_copied_key_waits_and_is_told_what_to_delete() {
    let mut cluster = Cluster::start();
    let ada = cluster.worker(&WorkerSpec { name: "ada", operator: "alice", ..WorkerSpec::default() });
    let copied = cluster.worker_dir("copy");
    copy(&cluster.worker_dir("ada"), &copied);
    let mut second = restart_worker(&copied, None);
    let warning = second.wait_for("a worker with the same key is connected from 127.0.0.1:");
    assert!(warning.contains("delete node.key"), "{warning}");
    ada.interrupt();
    let (code, messages) = ada.wait();
    assert_eq!(code, Some(0), "{messages}");
    assert!(!messages.contains("is gone"), "the first worker was never disconnected: {messages}");
    second.wait_for("joined");
}

#[test]
fn an_old_copy_of_the_coordinators_state_is_noticed_by_workers_and_clients() {
    let mut cluster = Cluster::start();
    let mut workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let token = cluster.token("carol", &["--client"]);
    let state = cluster.folder().join("coordinator");
    let backup = cluster.folder().join("backup");
    cluster.coordinator().kill();
    copy(&state, &backup);
    cluster.crash_coordinator();
    for worker in &mut workers {
        worker.wait_for("joined");
    }
    let ask = ["ask", "2 + 2 == 4", "--coordinator", &token];
    let answer = run(&mut remote_command(&cluster, "carol", &ask));
    assert_eq!(answer.status.code(), Some(0), "{}", printed(&answer));
    // A worker fetches the ledger head when it reconnects.
    cluster.crash_coordinator();
    for worker in &mut workers {
        worker.wait_for("joined");
        worker.wait_for("looked at the ledger");
    }
    cluster.coordinator().kill();
    fs::remove_dir_all(&state).expect("our own folder");
    fs::rename(&backup, &state).expect("our own folder");
    cluster.crash_coordinator();
    for worker in &mut workers {
        let warning = worker.wait_for("does not continue the one of");
        assert!(warning.contains("an old copy of its state"), "{warning}");
    }
    let status = run(&mut remote_command(&cluster, "carol", &["status"]));
    assert!(printed(&status).contains("a join token is needed"), "the copy is older than its enrolment");
    let status = run(&mut remote_command(&cluster, "carol", &["status", "--coordinator", &token]));
    assert_eq!(status.status.code(), Some(0), "the client still works: {}", printed(&status));
    assert!(printed(&status).contains("does not continue the one of"), "{}", printed(&status));
}

#[test]
fn the_operator_lists_nodes_and_removes_departed_ones() {
    let mut cluster = Cluster::start();
    // A name of hexadecimal digits could also be the prefix of a random key.
    let mut workers = cluster.honest_workers(&["ann", "ben"]);
    let token = cluster.token("carol", &["--client", "--expires", "30days"]);
    let _expired = cluster.token("dan", &["--expires", "0s", "--client"]);
    let entered = run(&mut remote_command(&cluster, "carol", &["status", "--coordinator", &token]));
    assert_eq!(entered.status.code(), Some(0), "{}", printed(&entered));

    let tokens = run(command("coordinator")
        .args(["token", "--list", "--state-dir"])
        .arg(cluster.folder().join("coordinator")));
    let tokens = printed(&tokens);
    assert!(tokens.contains("client  carol") && tokens.contains("worker  ann"), "{tokens}");
    assert!(!tokens.contains("quorate1"), "{tokens}");

    let listed = |cluster: &Cluster, subcommand: &str| -> Vec<Value> {
        serde_json::from_slice(&cluster.run_client(&[subcommand, "--json"]).stdout).expect("JSON")
    };
    let clients = listed(&cluster, "clients");
    assert_eq!(clients.len(), 1, "{clients:?}");
    assert_eq!(clients[0]["operator"], "carol");
    let connected = cluster.run_client(&["remove", "ann"]);
    assert_eq!(connected.status.code(), Some(5), "{}", printed(&connected));
    assert!(printed(&connected).contains("ann is connected"), "{}", printed(&connected));
    workers[0].interrupt();
    cluster.wait_for_worker("ann", |worker| worker["state"] == "gone");
    assert!(cluster.run_client(&["remove", "ann"]).status.success());
    cluster.crash_coordinator();
    workers[1].wait_for("joined");
    let names = |cluster: &Cluster| -> Vec<String> {
        let workers = listed(cluster, "workers");
        workers.iter().filter_map(|worker| worker["name"].as_str().map(ToOwned::to_owned)).collect()
    };
    assert_eq!(names(&cluster), ["ben"]);
    workers[0] = restart_worker(&cluster.worker_dir("ann"), None);
    workers[0].wait_for("joined");
    assert_eq!(names(&cluster).len(), 2, "a worker that rejoins is listed again");

    let key = clients[0]["client"].as_str().expect("a key");
    let revocation = cluster.run_client(&["revoke", "carol"]);
    assert!(
        printed(&revocation).contains(key),
        "a client is found by its operator: {}",
        printed(&revocation)
    );
    let revoked = run(&mut remote_command(&cluster, "carol", &["status"]));
    assert_eq!(revoked.status.code(), Some(5), "{}", printed(&revoked));
    assert!(printed(&revoked).contains("is revoked"), "{}", printed(&revoked));
    assert!(listed(&cluster, "clients").is_empty());
    assert!(cluster.run_client(&["revoke", "ben"]).status.success());
    workers[1].wait_for("revoked");
}

#[test]
fn long_names_keep_their_columns_apart() {
    let mut cluster = Cluster::start();
    let name = "worker-8469884fdd-t6cf9";
    let operator = "a-namespace-with-a-long-name";
    let _worker = cluster.worker(&WorkerSpec { name, operator, ..WorkerSpec::default() });
    let table = succeeds(&cluster.run_client(&["workers"]));
    let [heading, row] = table.lines().collect::<Vec<_>>()[..] else { panic!("{table}") };
    assert_eq!(row.split_whitespace().collect::<Vec<_>>()[1..4], [name, operator, "alive"]);
    assert_eq!(heading.find("state"), row.find("alive"), "{table}");
}
