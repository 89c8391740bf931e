//! Runs the manual's cluster walkthroughs verbatim on separate simulated hosts, and then reboots the workers after
//! the token has expired.
//!
//! If hosts cannot be simulated, the test prints a notice and passes, except as root in CI.
#![cfg(target_os = "linux")]

use quorate_tests::{
    network::{NamespaceNetwork, commands},
    process::{Process, printed, run, succeeds, until},
};

/// The coordinator's host comes first.
const HOSTS: [&str; 4] = ["big", "ada", "bob", "cid"];

/// Runs `line` on every worker host, and waits until each worker has joined.
fn join(network: &NamespaceNetwork, line: &str) -> Vec<Process> {
    let mut workers: Vec<Process> =
        HOSTS[1..].iter().map(|host| Process::start(&mut network.shell(host, line))).collect();
    for worker in &mut workers {
        worker.wait_for("joined");
    }
    workers
}

/// Waits until the token in `line` stops admitting new workers.
fn wait_for_expiry(network: &NamespaceNetwork, line: &str) {
    for attempt in 1.. {
        let line = format!("{line} --state-dir stranger-{attempt}");
        let mut worker = Process::start(&mut network.shell(HOSTS[1], &line));
        if worker.wait_for_any(&["joined", "expired"]).contains("expired") {
            return;
        }
    }
}

#[test]
fn the_manuals_workers_run_a_job_and_survive_a_reboot_after_the_token_expires() {
    let Some(network) = NamespaceNetwork::of(&HOSTS) else { return };
    let mut coordinator = None;
    let mut workers = Vec::new();
    let mut serve = String::new();
    let mut joined = String::new();
    for line in commands("docs/operate/workers.md", "Start a coordinator and its workers") {
        // A day is too long for a test.
        let line = line.replace("--expires 24h", "--expires 15s");
        if line.starts_with("coordinator serve") {
            let mut started = Process::start(&mut network.shell(HOSTS[0], &line));
            started.wait_for("listening on");
            coordinator = Some(started);
            serve = line;
        } else if line.starts_with("worker --join") {
            network.copy_tokens();
            workers = join(&network, &line);
            joined = line;
        } else if !line.starts_with("worker") {
            let output = run(&mut network.shell(HOSTS[0], &line));
            assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        }
    }
    assert!(coordinator.is_some() && workers.len() == 3, "the walkthrough has a coordinator and workers");
    wait_for_expiry(&network, &joined);
    drop((coordinator, workers));

    let mut coordinator = Process::start(&mut network.shell(HOSTS[0], &serve));
    coordinator.wait_for("listening on");
    let _workers = join(&network, "worker");
    let output = run(&mut network.shell(HOSTS[0], "coordinator ask '2 + 2 == 4'"));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn a_joining_member_reaches_a_coordinator_with_several_addresses() {
    let Some(network) = NamespaceNetwork::of(&["big"]) else { return };
    let serve = "coordinator serve --listen 0.0.0.0:7676 --advertise many.example.org:7676";
    let mut coordinator = Process::start(&mut network.shell("big", serve));
    coordinator.wait_for("listening on");
    let token = run(&mut network.shell("big", "coordinator token --coordinator"));
    let token = String::from_utf8(token.stdout).expect("text");
    for port in 7677..7680 {
        let line = format!(
            "coordinator serve --listen 0.0.0.0:{port} --advertise big.example.org:{port} --state-dir {port} --join {}",
            token.trim()
        );
        let mut next = Process::start(&mut network.shell("big", &line));
        let first_line = next.wait_for_any(&["listening on", "error:"]);
        assert!(first_line.contains("listening on"), "{first_line}");
    }
}

#[test]
fn the_manuals_peers_elect_three_voters_and_run_a_job() {
    let Some(network) = NamespaceNetwork::of(&HOSTS[..3]) else { return };
    let wait_for = |line: &str, text: &str, count: usize| {
        until(
            || printed(&run(&mut network.shell(HOSTS[1], line))),
            |listed| listed.matches(text).count() == count,
        );
    };
    let mut peers = Vec::new();
    for line in commands("docs/operate/peers.md", "Start the peers") {
        if line.starts_with("coordinator peer") {
            network.copy_tokens();
            let hosts = if line.contains("--join") { &HOSTS[1..3] } else { &HOSTS[..1] };
            for host in hosts {
                let mut peer = Process::start(&mut network.shell(host, &line));
                peer.wait_for("this peer is a");
                peers.push(peer);
            }
        } else if line.starts_with("coordinator token") {
            succeeds(&run(&mut network.shell(HOSTS[0], &line)));
        } else if line.starts_with("coordinator submit") {
            // The founder breaks off all connections when the second member joins.
            wait_for("coordinator members", " follows ", 2);
            wait_for("coordinator workers --json", "\"connected\":true", 3);
            let line = line.replace("pi-digits", "arithmetic");
            let output = succeeds(&run(&mut network.shell(HOSTS[2], &line)));
            assert!(output.contains("accepted") && !output.contains("embedded"), "{output}");
        } else {
            return wait_for(&line, " follows ", 2);
        }
    }
    panic!("the page does not list the members");
}
