//! Runs the manual's three-coordinator walkthrough verbatim on separate simulated hosts, and then partitions
//! the network.
//!
//! If hosts cannot be simulated, the test prints a notice and passes, except as root in CI.
#![cfg(target_os = "linux")]

use std::time::Duration;

use quorate_tests::{
    group::write_checks,
    network::{NamespaceNetwork, commands},
    poll::Polling,
    process::{Process, TIMEOUT, run, succeeds},
};
use serde_json::Value;

/// Three coordinators and three workers. The first coordinator is `big.example.org`.
const HOSTS: [&str; 6] = ["big", "mid", "end", "ada", "bob", "cid"];
const COORDINATORS: [&str; 3] = ["big", "mid", "end"];

/// Polls `coordinator members` on `host` until `is_reached` holds.
fn wait_for(
    network: &NamespaceNetwork,
    host: &str,
    description: &str,
    is_reached: impl Fn(&[Value]) -> bool,
) {
    let mut polling = Polling::within(TIMEOUT);
    loop {
        let output = run(&mut network.shell(host, "coordinator members --json"));
        let members: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap_or_default();
        if is_reached(&members) {
            return;
        }
        assert!(polling.pause(), "{description}: {output:?}");
    }
}

fn is_complete(members: &[Value]) -> bool {
    members.len() == 3 && members.iter().all(|member| member["votes"] == true && member["behind"] == 0)
}

#[test]
fn a_partitioned_coordinator_commits_nothing_and_catches_up_afterwards() {
    let Some(network) = NamespaceNetwork::of(&HOSTS) else { return };
    let mut running = Vec::new();
    let mut start = |host: &str, line: &str, until: &str| {
        let mut process = Process::start(&mut network.shell(host, line));
        process.wait_for(until);
        running.push(process);
    };
    for line in commands("docs/operate/workers.md", "Start a coordinator and its workers") {
        if line.starts_with("coordinator serve") {
            start(HOSTS[0], &line, "listening on");
        } else if line.starts_with("coordinator token") {
            succeeds(&run(&mut network.shell(HOSTS[0], &line)));
        } else if line.starts_with("worker --join") {
            network.copy_tokens();
            HOSTS[3..].iter().for_each(|host| start(host, &line, "joined"));
        }
    }
    for line in commands("docs/operate/groups.md", "Form a group") {
        if line.starts_with("coordinator serve") {
            network.copy_tokens();
            COORDINATORS[1..].iter().for_each(|host| start(host, &line, "listening on"));
        } else if line == "coordinator members" {
            wait_for(&network, "mid", "all three vote", is_complete);
            let output = succeeds(&run(&mut network.shell("end", &line)));
            assert!(output.contains("leads") && output.contains("big.example.org:7676"), "{output}");
        } else {
            succeeds(&run(&mut network.shell(HOSTS[0], &line)));
        }
    }

    for host in COORDINATORS {
        write_checks(&network.home(host), "checks", 300);
    }
    // First isolate the leader, then a follower.
    for (cut, submitter) in [("big", "mid"), ("end", "big")] {
        let submit = format!("coordinator submit checks.toml --out without-{cut}");
        let mut submitted = Process::start(&mut network.shell(submitter, &submit));
        submitted.wait_for("300 tasks");
        network.set_cut(cut, true);
        let (code, messages) = submitted.wait();
        assert_eq!(code, Some(0), "{messages}");
        // The isolated coordinator cannot commit on its own.
        let alone = run(&mut network.shell(cut, "coordinator propose team/leader me"));
        assert!(!alone.status.success(), "{alone:?}");
        network.set_cut(cut, false);
        wait_for(&network, cut, "it has caught up", is_complete);
    }
    // A follower applies committed entries slightly later than the leader.
    let mut polling = Polling::within(TIMEOUT);
    loop {
        let ledgers = COORDINATORS.map(|host| verified_ledger(&network, host));
        if ledgers.iter().all(|found| found["verdicts"] == serde_json::json!([600, 0, 0])) {
            let trees = ledgers.map(|found| found["head"]["head"]["tree"].clone());
            assert!(trees[0].is_object() && trees.iter().all(|tree| *tree == trees[0]), "{trees:?}");
            return;
        }
        assert!(polling.pause(), "{ledgers:?}");
    }
}

/// Verifies a host's ledger, and returns the findings.
fn verified_ledger(network: &NamespaceNetwork, host: &str) -> Value {
    let verified = succeeds(&run(&mut network.shell(host, "coordinator ledger verify --json")));
    let verified: Value = serde_json::from_str(&verified).expect("JSON");
    verified["found"].clone()
}

#[test]
#[ignore = "long: half a minute"]
fn a_coordinator_with_a_new_address_rejoins_even_if_no_leader_can_be_elected_without_it() {
    let Some(network) = NamespaceNetwork::of(&COORDINATORS[..2]) else { return };
    let serve = |host: &str, more: &str| {
        let mut process = Process::start(
            &mut network.shell(host, &format!("coordinator serve --listen 0.0.0.0:7676 {more}")),
        );
        process.wait_for("listening on");
        process
    };
    let run_on_big = |line: &str| succeeds(&run(&mut network.shell("big", line)));
    let wait_at = |address: &str| {
        wait_for(&network, "big", address, |members| {
            members.len() == 2
                && members
                    .iter()
                    .any(|member| member["address"] == format!("{address}:7676") && member["votes"] == true)
        });
    };
    let _first = serve("big", "--advertise 10.77.0.1:7676");
    let join = format!(
        "--log warn,coordinator::group::relocation=info --join {}",
        run_on_big("coordinator token --coordinator")
    );
    let mut second = serve("mid", &join);
    wait_at("10.77.0.2");
    // The coordinator changes its address first as a follower, then as the leader.
    for address in ["10.77.0.22", "10.77.0.33"] {
        second.interrupt();
        assert_eq!(second.wait().0, Some(0));
        network.set_address("mid", address);
        second = serve("mid", &join);
        wait_at(address);
        run_on_big(&format!("coordinator members lead {address}:7676"));
        run_on_big(&format!("coordinator propose address {address}"));
    }
    // The leader records its new address, unless its predecessor has done so. It must keep the lead that it was given.
    let mut polling = Polling::within(Duration::from_secs(3));
    let mut printed = String::new();
    while !printed.contains("a member has a new address") && polling.pause() {
        printed += &second.recent_output();
    }
    second.interrupt();
    printed += &second.wait().1;
    assert!(!printed.contains("handing the leadership over"), "{printed}");
}
