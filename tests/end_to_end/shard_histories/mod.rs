//! Lets owners write and holders take a lock, while they and the coordinators are killed, paused and cut off. The
//! [`checker`] then compares what they have seen with the ledger.
//!
//! Owners and contenders are processes of the Python client behind two gateways. `coordinator lock` reaches the
//! coordinators directly.
#![cfg(target_os = "linux")]

mod checker;

use std::{collections::BTreeMap, fs};

use quorate_tests::{
    group::CoordinatorGroup,
    process::{Process, succeeds, until},
};
use record::ledger::Entry;
use serde_json::Value;
use vote::rng::ScheduleRng;

use self::checker::LedgerHistory;
use crate::{
    expiry::{self, LIMIT_KEY},
    gateway::Gateway,
    values::{gateway_of, python},
};

const KEYS: usize = 24;
const TTL_S: &str = "3";
/// The first owner outlasts every mishap. So it loses keys and gets them back, and then names its earlier epochs.
const FIRST_OWNERS_TTL_S: &str = "3600";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mishap {
    KillOwner,
    /// It sleeps until its backup has taken over, and then writes on.
    PauseOwner,
    /// The second gateway, with its owner and its contender, reaches no coordinator.
    CutOwner,
    OwnerLeaves,
    KillHolder,
    PauseHolder,
    CutHolder,
    KillLeader,
    PauseLeader,
    /// The leader and the second gateway reach only each other.
    CutLeader,
    /// The leader and a holder reach only each other.
    CutLeaderWithHolder,
    KillAll,
    /// The leader is away while most entries expire on the others, which are killed meanwhile.
    ExpireWithoutLeader,
}

impl Mishap {
    const ALL: [Self; 13] = [
        Self::KillOwner,
        Self::PauseOwner,
        Self::CutOwner,
        Self::OwnerLeaves,
        Self::KillHolder,
        Self::PauseHolder,
        Self::CutHolder,
        Self::KillLeader,
        Self::PauseLeader,
        Self::CutLeader,
        Self::CutLeaderWithHolder,
        Self::KillAll,
        Self::ExpireWithoutLeader,
    ];
}

struct Owner {
    name: String,
    process: Process,
}

struct World {
    /// The last one is behind the second gateway.
    owners: Vec<Owner>,
    owners_started: usize,
    contenders: Vec<Process>,
    gateways: [Gateway; 2],
    group: CoordinatorGroup,
    /// The ledger as far as it was read, with the entries that have expired since.
    entries: Vec<Entry>,
}

impl World {
    fn start() -> Self {
        let group = CoordinatorGroup::start_over_slow_wires(3);
        let gateways = [gateway_of(&group), gateway_of(&group)];
        let mut world = Self {
            owners: Vec::new(),
            owners_started: 0,
            contenders: Vec::new(),
            gateways,
            group,
            entries: Vec::new(),
        };
        world.start_owner(0, FIRST_OWNERS_TTL_S);
        world.wait_for_writes();
        world.start_owner(0, TTL_S);
        world.start_owner(1, TTL_S);
        world.contenders = (0..2).map(|gateway| world.script("contender.py", gateway, &[TTL_S])).collect();
        world
    }

    fn script(&self, name: &str, gateway: usize, arguments: &[&str]) -> Process {
        let script = format!("{}/end_to_end/shard_histories/{name}", env!("CARGO_MANIFEST_DIR"));
        Process::start(
            python(self.group.folder()).arg(script).arg(self.gateways[gateway].url()).args(arguments),
        )
    }

    fn start_owner(&mut self, gateway: usize, ttl_s: &str) {
        self.owners_started += 1;
        let name = format!("owner{}", self.owners_started);
        let mut process = self.script("owner.py", gateway, &[&name, ttl_s, &KEYS.to_string()]);
        process.wait_for("joined");
        self.owners.push(Owner { name, process });
    }

    fn read(&self, file: &str) -> String {
        let mut text = fs::read_to_string(self.group.folder().join(file)).unwrap_or_default();
        text.truncate(text.rfind(['\n', '}']).map_or(0, |last| last + 1));
        text
    }

    fn touch(&self, file: &str) {
        fs::write(self.group.folder().join(file), "").expect("a folder of the test");
    }

    fn holders(&self) -> Vec<u64> {
        self.read("holders.log").lines().map(|number| number.parse().expect("a number")).collect()
    }

    /// Waits until every key has been written twice more.
    fn wait_for_writes(&self) {
        let seen_bytes = self.read("writes.log").len();
        let unwritten = || {
            let log = self.read("writes.log");
            let writes = |key: &usize| log[seen_bytes..].matches(&format!("agreed world/{key} ")).count();
            (0..KEYS).filter(|key| writes(key) < 2).collect::<Vec<_>>()
        };
        until(unwritten, Vec::is_empty);
    }

    fn wait_for_next_holder(&self) {
        let last = self.holders().pop();
        until(|| self.holders().pop(), |newest| *newest > last);
    }

    fn wait_until_ended(&self, name: &str) {
        let list = || self.group.run_client(&["shards", "world/", "--json"]);
        let name = format!("\"owner\":\"{name}\"");
        until(list, |listed| {
            listed.status.success() && !String::from_utf8_lossy(&listed.stdout).contains(&name)
        });
    }

    /// Starts a holder that never ends by itself.
    fn start_holder(&self) -> Process {
        let mut lock = self.group.client(&["lock", "door", "--ttl", &format!("{TTL_S}s")]);
        let script = "echo held; while :; do echo $QUORATE_LOCK_NUMBER >> holders.log; sleep 0.05; done";
        let mut holder = Process::start(lock.args(["--", "sh", "-c", script]));
        holder.wait_for("held");
        until(|| self.holders().pop(), Option::is_some);
        holder
    }

    fn inflict(&mut self, mishap: Mishap) {
        match mishap {
            Mishap::KillOwner
            | Mishap::PauseOwner
            | Mishap::CutOwner
            | Mishap::OwnerLeaves
            | Mishap::CutLeader => {
                self.inflict_on_owner(mishap);
            }
            Mishap::KillHolder | Mishap::PauseHolder | Mishap::CutHolder | Mishap::CutLeaderWithHolder => {
                self.inflict_on_holder(mishap);
            }
            Mishap::KillLeader => {
                let leader = self.group.leader();
                self.group.kill(leader);
                self.wait_for_writes();
                self.group.serve(leader, &[]);
            }
            Mishap::PauseLeader => {
                let leader = self.group.leader();
                self.group.process(leader).suspend();
                self.wait_for_writes();
                self.group.process(leader).resume();
            }
            Mishap::ExpireWithoutLeader => self.expire_without_leader(),
            Mishap::KillAll => {
                (0..3).for_each(|member| self.group.kill(member));
                (0..3).for_each(|member| self.group.serve(member, &[]));
            }
        }
        self.wait_for_writes();
        self.wait_for_next_holder();
    }

    fn read_ledger(&mut self) {
        let from = self.entries.len().to_string();
        let listing =
            self.group.run_on_member(self.group.leader(), &["ledger", "show", "--json", "--from", &from]);
        for line in succeeds(&listing).lines() {
            let mut line: Value = serde_json::from_str(line).expect("a line of JSON");
            assert_eq!(line["position"], self.entries.len(), "an entry has expired unseen");
            self.entries.push(serde_json::from_value(line["entry"].take()).expect("an entry"));
        }
    }

    fn expire_without_leader(&mut self) {
        let set_limit = |group: &CoordinatorGroup, limit| {
            until(|| group.run_client(&["propose", LIMIT_KEY, limit]), |output| output.status.success());
        };
        let absent = self.group.leader();
        self.group.kill(absent);
        let early = expiry::size(&self.group.state_dir(absent));
        expiry::flood(&self.group);
        expiry::flood(&self.group);
        self.read_ledger();
        // This keeps the entries that arrive until the limit is lifted.
        set_limit(&self.group, "8MB");
        expiry::restart_others(&mut self.group, absent, early);
        set_limit(&self.group, "");
        self.group.serve(absent, &[]);
        expiry::wait_for_base(&self.group.state_dir(absent), early);
    }

    fn leader_id(&mut self) -> u32 {
        let leader = self.group.leader();
        self.group.process(leader).id()
    }

    fn inflict_on_owner(&mut self, mishap: Mishap) {
        let Owner { name, mut process } = self.owners.pop().expect("an owner");
        let gateway = self.gateways[1].process().id();
        match mishap {
            Mishap::KillOwner => process.kill(),
            Mishap::PauseOwner => process.suspend(),
            Mishap::CutOwner => self.group.partition().cut_off(&[gateway]),
            Mishap::CutLeader => {
                let leader = self.leader_id();
                self.group.partition().cut_off(&[gateway, leader]);
            }
            _ => self.touch(&format!("leave-{name}")),
        }
        self.wait_until_ended(&name);
        self.wait_for_writes();
        match mishap {
            Mishap::KillOwner | Mishap::OwnerLeaves => return self.start_owner(1, TTL_S),
            Mishap::PauseOwner => process.resume(),
            _ => assert!(self.group.partition().heal() > 0, "{mishap:?} has dropped nothing"),
        }
        // It joins again, with a new key.
        let list =
            || String::from_utf8_lossy(&self.group.run_client(&["shards", "world/"]).stdout).into_owned();
        until(list, |listed| listed.contains(&name));
        self.owners.push(Owner { name, process });
    }

    fn inflict_on_holder(&mut self, mishap: Mishap) {
        let leader = self.leader_id();
        let mut holder = self.start_holder();
        match mishap {
            Mishap::KillHolder => holder.kill(),
            Mishap::PauseHolder => holder.suspend(),
            Mishap::CutHolder => self.group.partition().cut_off(&[holder.id()]),
            _ => self.group.partition().cut_off(&[holder.id(), leader]),
        }
        self.wait_for_next_holder();
        self.wait_for_next_holder();
        self.group.partition().heal();
        if mishap == Mishap::PauseHolder {
            holder.resume();
        }
        let (code, output) = holder.wait();
        assert!(mishap == Mishap::KillHolder || code == Some(4), "{output}");
    }

    /// Lets all but the first owner leave, so that it regains every key and tries its old epochs on them.
    fn return_all_keys(&mut self) {
        for Owner { name, process } in self.owners.split_off(1) {
            self.touch(&format!("leave-{name}"));
            let (code, output) = process.wait();
            assert_eq!(code, Some(0), "{output}");
        }
        self.wait_for_writes();
        self.start_owner(0, TTL_S);
        self.start_owner(1, TTL_S);
    }

    fn check(mut self, mishaps: &[Mishap]) {
        self.touch("stop");
        for owner in &mut self.owners {
            owner.process.wait_for("stopped");
        }
        self.contenders.clear();
        let _ = self.group.verified(self.group.leader());
        self.read_ledger();
        let history = LedgerHistory::check(self.entries.drain(..), KEYS);
        assert!(history.check_fates(&self.read("writes.log")) > 0, "no write of an old epoch was tried");
        history.check_holders(&self.holders());
        let deaths =
            mishaps.iter().filter(|mishap| matches!(mishap, Mishap::KillOwner | Mishap::KillHolder)).count();
        assert!(history.silent_departures >= deaths);
        for Owner { name, .. } in &self.owners {
            let state = || {
                serde_json::from_str::<BTreeMap<String, String>>(&self.read(&format!("state-{name}"))).ok()
            };
            until(state, |state| state.as_ref() == Some(&history.values));
        }
    }
}

fn assert_consistent(mishaps: &[Mishap]) {
    let mut world = World::start();
    for mishap in mishaps {
        eprintln!("{mishap:?}");
        world.inflict(*mishap);
    }
    world.return_all_keys();
    world.check(mishaps);
}

#[test]
#[ignore = "long: half a minute"]
fn each_key_has_one_owner_under_kills_pauses_and_partitions() {
    use Mishap::{CutLeader, KillLeader, KillOwner, PauseLeader, PauseOwner};
    assert_consistent(&[KillOwner, KillLeader, PauseOwner, CutLeader, PauseLeader]);
}

#[test]
fn a_lock_has_one_holder_under_kills_pauses_and_partitions() {
    use Mishap::{CutHolder, CutLeaderWithHolder, KillAll, KillHolder, PauseHolder};
    assert_consistent(&[KillHolder, CutLeaderWithHolder, PauseHolder, CutHolder, KillAll]);
}

#[test]
#[ignore = "long: about a minute"]
fn keys_and_locks_have_one_owner_while_entries_expire() {
    assert_consistent(&[Mishap::ExpireWithoutLeader, Mishap::KillLeader, Mishap::KillHolder]);
}

#[test]
#[ignore = "long: five minutes"]
fn keys_and_locks_have_one_owner_under_many_mishaps() {
    for seed in 1..=2 {
        let mut mishaps = Mishap::ALL.repeat(2);
        ScheduleRng::new([seed; 32]).shuffle(&mut mishaps);
        assert_consistent(&mishaps);
    }
}
