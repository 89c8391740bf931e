//! Changes the addresses of peers and members on simulated hosts, takes their network away, and clones them.
//!
//! If hosts cannot be simulated, a test prints a notice and passes, except as root in CI.
#![cfg(target_os = "linux")]

use std::{collections::BTreeMap, process::Command, time::Instant};

use quorate_tests::{
    network::{FirewallRule, NamespaceNetwork},
    poll::Polling,
    process::{Process, TIMEOUT, printed, run, succeeds, until},
};
use serde_json::Value;

/// Their addresses end in 1 to 4 at first.
const HOSTS: [&str; 4] = ["ada", "bob", "cid", "dan"];
const PEER: &str = "peer --threads 1 --replace-after 10m";
const SERVE: &str = "serve";
const COPY: &str = "is a copy of that of the member at";

fn address(last: usize) -> String {
    format!("10.77.0.{last}:7676")
}

struct MovingCluster {
    running: BTreeMap<usize, Process>,
    network: NamespaceNetwork,
    command: &'static str,
}

impl MovingCluster {
    fn new(command: &'static str) -> Option<Self> {
        Some(Self { running: BTreeMap::new(), network: NamespaceNetwork::with_firewalls(&HOSTS)?, command })
    }

    /// Starts three voters, of which the first leads.
    fn of_three(command: &'static str) -> Option<Self> {
        let mut cluster = Self::new(command)?;
        cluster.start(0, if command == SERVE { "--advertise 10.77.0.1" } else { "" });
        cluster.join(1);
        cluster.join(2);
        cluster.wait_for_voters(&[1, 2, 3]);
        cluster.ask(0, &format!("members lead {}", address(1)));
        Some(cluster)
    }

    fn spawn(&self, host: usize, more: &str) -> Process {
        let line = format!("coordinator {} --listen 0.0.0.0:7676 --state-dir state {more}", self.command);
        Process::start(&mut self.network.shell(HOSTS[host], &line))
    }

    fn start(&mut self, host: usize, more: &str) {
        let mut process = self.spawn(host, more);
        process.wait_for("listening on");
        self.running.insert(host, process);
    }

    fn join(&mut self, host: usize) {
        let token = self.ask(0, if self.command == SERVE { "token --coordinator" } else { "token --peer" });
        self.start(host, &format!("--join {token}"));
    }

    fn process(&mut self, host: usize) -> &mut Process {
        self.running.get_mut(&host).expect("it runs")
    }

    fn kill(&mut self, host: usize) {
        self.running.remove(&host).expect("it runs").kill();
    }

    fn move_to(&self, host: usize, last: usize) {
        self.network.set_address(HOSTS[host], &format!("10.77.0.{last}"));
    }

    /// Copies the disk of `host` to the last host.
    fn clone_disk(&mut self, host: usize) {
        let [from, to] = [host, 3].map(|host| self.network.home(HOSTS[host]).join("state"));
        succeeds(&run(Command::new("rm").arg("-rf").arg(&to)));
        self.process(host).suspend();
        // The worker may replace a file meanwhile.
        let _ = run(Command::new("cp").arg("-a").arg(from).arg(to));
        self.process(host).resume();
    }

    fn shell(&self, host: usize, arguments: &str) -> Command {
        self.network.shell(HOSTS[host], &format!("coordinator {arguments} --state-dir state"))
    }

    /// Repeats a command until it succeeds with such an output.
    fn ask_until(&self, host: usize, arguments: &str, is_expected: impl Fn(&str) -> bool) -> String {
        let mut polling = Polling::within(TIMEOUT);
        loop {
            let output = run(&mut self.shell(host, arguments));
            if output.status.success() && is_expected(&succeeds(&output)) {
                return succeeds(&output);
            }
            let logs = || self.running.values().map(Process::recent_output).collect::<Vec<_>>().join("\n\n");
            assert!(polling.pause(), "{arguments}: {}\n{}", printed(&output), logs());
        }
    }

    fn ask(&self, host: usize, arguments: &str) -> String {
        self.ask_until(host, arguments, |_| true)
    }

    fn wait_for_members(&self, host: usize, is_expected: impl Fn(&[Value]) -> bool) {
        self.ask_until(host, "members --json", |text| {
            is_expected(&serde_json::from_str::<Vec<Value>>(text).expect("a list"))
        });
    }

    /// Waits until a leader reaches voters at the addresses that end in `lasts`, and every running member knows these.
    fn wait_for_voters(&self, lasts: &[usize]) {
        let is_at = |member: &Value, last| {
            member["address"] == address(last) && member["votes"] == true && member["reached"] == true
        };
        self.wait_for_members(0, |members| {
            members.iter().any(|member| member["leads"] == true)
                && lasts.iter().all(|last| members.iter().any(|member| is_at(member, *last)))
        });
        for host in self.running.keys().take(lasts.len()) {
            let file = self.network.home(HOSTS[*host]).join("state/address");
            until(
                || std::fs::read_to_string(&file).unwrap_or_default(),
                |list| !list.contains("127.0.0.1") && lasts.iter().all(|last| list.contains(&address(*last))),
            );
        }
    }

    fn write_on(&self, host: usize, after: &str) {
        let began = Instant::now();
        self.ask(host, "propose key value");
        eprintln!("{}: a write {:.1?} after {after}", self.command, began.elapsed());
    }

    fn wait_for_workers(&self, count: usize) {
        self.ask_until(0, "workers --json", |listed| listed.matches("\"connected\":true").count() == count);
    }
}

#[test]
fn peers_that_start_before_their_network_find_each_other_at_swapped_addresses() {
    let Some(mut cluster) = MovingCluster::of_three(PEER) else { return };
    for host in 0..3 {
        cluster.kill(host);
    }
    for (host, name) in HOSTS.iter().enumerate().take(3) {
        cluster.network.remove_address(name);
        cluster.running.insert(host, cluster.spawn(host, ""));
    }
    for host in 0..3 {
        cluster.process(host).wait_for("listening on");
    }
    for host in 0..3 {
        cluster.move_to(host, (host + 1) % 3 + 1);
    }
    cluster.write_on(0, "the return of the network");
    cluster.wait_for_voters(&[1, 2, 3]);
}

#[test]
fn a_clone_of_the_leader_ends_and_stays_out_while_its_original_is_away() {
    let Some(mut cluster) = MovingCluster::of_three(SERVE) else { return };
    cluster.clone_disk(0);
    let assert_refused = |cluster: &MovingCluster| {
        let (code, output) = cluster.spawn(3, "").wait();
        assert!(code != Some(0) && output.contains(COPY) && !output.contains("leads now"), "{output}");
    };
    assert_refused(&cluster);
    cluster.wait_for_voters(&[1, 2, 3]);
    cluster.kill(0);
    assert_refused(&cluster);
}

#[test]
#[ignore = "long: half a minute"]
fn the_others_recognise_a_clone_that_cannot_reach_its_original() {
    let Some(mut cluster) = MovingCluster::of_three(SERVE) else { return };
    cluster.network.filter(HOSTS[3], FirewallRule::Outgoing("ip daddr 10.77.0.3 drop"));
    // The leader restarts, and meets both.
    cluster.clone_disk(2);
    cluster.kill(0);
    let mut clone = cluster.spawn(3, "");
    cluster.start(0, "");
    clone.wait_for(COPY);
    clone.wait();
    cluster.wait_for_voters(&[1, 2, 3]);
    // The original is off, and has acknowledged entries that the clone lacks.
    cluster.clone_disk(2);
    cluster.ask(0, &format!("members lead {}", address(1)));
    cluster.write_on(0, "the copy");
    cluster.wait_for_members(0, |members| members.iter().all(|member| member["behind"] == 0));
    cluster.kill(2);
    cluster.spawn(3, "").wait_for(COPY);
    cluster.start(2, "");
    cluster.wait_for_voters(&[1, 2, 3]);
}

#[test]
#[ignore = "long: about a minute"]
fn running_members_move_alone_and_in_pairs() {
    for command in [PEER, SERVE] {
        let Some(cluster) = MovingCluster::of_three(command) else { return };
        let mut lasts = [1, 2, 3];
        for (next, title) in [
            ([1, 2, 33], "a follower has moved"),
            ([11, 2, 33], "the leader has moved"),
            ([2, 11, 33], "two have swapped"),
            ([21, 22, 33], "two have moved"),
        ] {
            cluster.ask(0, &format!("members lead {}", address(lasts[0])));
            for host in (0..3).filter(|host| next[*host] != lasts[*host]) {
                cluster.move_to(host, next[host]);
            }
            lasts = next;
            cluster.write_on(1, title);
            cluster.wait_for_voters(&lasts);
        }
    }
}

#[test]
fn a_leader_that_cannot_be_called_resigns() {
    // The second rule drops only the handshakes of QUIC, and lets open connections go on.
    for rule in ["udp dport 7676 drop", "udp dport 7676 @th,64,1 1 drop"] {
        let Some(cluster) = MovingCluster::of_three(SERVE) else { return };
        cluster.network.filter(HOSTS[0], FirewallRule::Incoming(rule));
        cluster.write_on(1, "the leader's firewall has closed");
        cluster.write_on(0, "that");
    }
}

#[test]
#[ignore = "long: half a minute"]
fn where_all_addresses_are_new_the_error_names_the_command_that_helps() {
    let Some(mut cluster) = MovingCluster::of_three(PEER) else { return };
    for host in 0..3 {
        cluster.kill(host);
    }
    let find = |cluster: &MovingCluster, host| {
        run(&mut cluster.shell(host, &format!("members find {}", address(12))))
    };
    assert!(printed(&find(&cluster, 0)).contains("start it first"));
    for host in 0..3 {
        cluster.move_to(host, 11 + host);
        cluster.start(host, "");
    }
    let refused = printed(&run(&mut cluster.shell(0, "propose key value")));
    assert!(refused.contains("coordinator members find"), "{refused}");
    assert!(succeeds(&find(&cluster, 0)).contains(&address(3)));
    cluster.write_on(1, "one command");
    succeeds(&find(&cluster, 2));
    cluster.wait_for_voters(&[11, 12, 13]);
    cluster.wait_for_workers(3);
}

#[test]
fn a_founder_that_starts_before_its_network_can_be_joined() {
    let Some(mut cluster) = MovingCluster::new(PEER) else { return };
    cluster.network.remove_address(HOSTS[0]);
    cluster.start(0, "");
    cluster.write_on(0, "a start without a network");
    cluster.move_to(0, 11);
    cluster.ask_until(0, "members --peers --json", |listed| listed.contains(&address(11)));
    cluster.join(1);
    cluster.wait_for_members(0, |members| members.len() == 2);
    cluster.wait_for_voters(&[11]);
}

#[test]
fn a_new_peer_at_an_absent_voters_address_does_not_take_its_seat() {
    let Some(mut cluster) = MovingCluster::of_three(PEER) else { return };
    cluster.kill(2);
    cluster.move_to(2, 33);
    cluster.move_to(3, 3);
    cluster.join(3);
    cluster.wait_for_members(0, |members| {
        let there: Vec<_> = members.iter().filter(|member| member["address"] == address(3)).collect();
        members.len() == 4 && there.len() == 1 && there[0]["votes"] == false
    });
    cluster.start(2, "");
    cluster.wait_for_voters(&[1, 2, 33]);
}

#[test]
fn a_clone_of_the_only_voter_ends_when_its_network_comes() {
    let Some(mut cluster) = MovingCluster::new(PEER) else { return };
    cluster.start(0, "");
    cluster.join(1);
    cluster.wait_for_members(0, |members| members.len() == 2);
    cluster.kill(1);
    cluster.clone_disk(0);
    cluster.network.remove_address(HOSTS[3]);
    let mut clone = cluster.spawn(3, "");
    clone.wait_for("leads now");
    cluster.move_to(3, 4);
    clone.wait_for(COPY);
    cluster.write_on(0, "the clone has ended");
}

#[test]
#[ignore = "long: half a minute"]
fn one_command_brings_two_generations_at_new_addresses_together() {
    let Some(mut cluster) = MovingCluster::of_three(SERVE) else { return };
    (0..3).for_each(|host| cluster.kill(host));
    cluster.ask(2, "recover --yes");
    for host in 0..3 {
        cluster.move_to(host, 11 + host);
        cluster.start(host, "");
    }
    cluster.ask(2, "propose lock new");
    cluster.ask(0, &format!("members find {}", address(12)));
    cluster.ask(0, "propose lock old");
    succeeds(&run(&mut cluster.shell(0, &format!("members find {}", address(13)))));
    assert!(cluster.ask(0, "get lock").contains("new"));
    // The survivor has never had `--advertise`.
    let token = cluster.ask(2, "token --coordinator");
    cluster.start(3, &format!("--join {token}"));
    cluster.wait_for_members(2, |members| members.len() == 2);
}

#[test]
fn a_member_that_missed_a_change_of_the_key_is_found_by_one_that_has_moved() {
    let Some(mut cluster) = MovingCluster::of_three(SERVE) else { return };
    cluster.kill(2);
    cluster.ask(0, "rotate-key");
    cluster.kill(0);
    cluster.kill(1);
    cluster.move_to(1, 12);
    cluster.start(1, "");
    cluster.start(2, "");
    cluster.write_on(2, "the return with the old key");
}

#[test]
#[ignore = "long: half a minute"]
fn a_member_that_has_moved_joins_a_new_generation_at_its_new_address() {
    let Some(mut cluster) = MovingCluster::of_three(PEER) else { return };
    cluster.kill(2);
    cluster.network.set_cut(HOSTS[2], true);
    cluster.ask(2, "recover --yes");
    cluster.move_to(0, 11);
    cluster.wait_for_voters(&[11, 2]);
    cluster.network.set_cut(HOSTS[2], false);
    cluster.start(2, "");
    cluster.wait_for_voters(&[11, 2, 3]);
}
