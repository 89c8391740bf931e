//! Lets clients read, write, compare-and-set and delete agreed values while coordinators are killed, paused, cut off and
//! moved, change the cluster's key, and let entries expire. It checks that the history of each key is linearizable.
//!
//! Three gateways with two clients each reach three coordinators over slow wires. An operation counts as having no effect
//! if its error does not say that it may have been agreed, so the checker also finds an error that hides a write.
#![cfg(target_os = "linux")]

use std::{
    io::{Read, Write},
    net::TcpStream,
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
    thread,
    time::Instant,
};

use quorate_tests::{
    group::CoordinatorGroup,
    linearizability::{self, ValueAnswer, ValueCall, ValueOperation},
    process::{Process, TIMEOUT, command, until},
    slow_wire::SlowWire,
};
use serde_json::Value;
use vote::rng::ScheduleRng;

use crate::{
    expiry::{self, HAVE_EXPIRED, IS_REPLACED, LIMIT, LIMIT_KEY},
    key_changes::{STEPS, TAKEN, key_in},
};

const GATEWAYS: usize = 3;
const CLIENTS: usize = 2 * GATEWAYS;
const KEYS: u64 = 3;
/// A run must have this many operations of each kind for each of its mishaps.
const OPERATIONS_PER_MISHAP_MIN: usize = 2;

/// A further mishap needs a variant, an arm in [`inflict`], and a place in [`Mishap::ALL`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mishap {
    KillLeader,
    KillFollower,
    KillAll,
    PauseLeader,
    PauseFollower,
    /// The leader and one gateway reach only each other.
    CutLeader,
    /// The same, but that gateway's clients only read, and no write is under way at the cut. A write that cannot be
    /// committed holds back all later answers of the old leader, and would hide its stale reads.
    CutLeaderWithReaders,
    /// A follower and one gateway reach only each other.
    CutFollower,
    /// The leader is killed, and starts at an address that no other member has.
    MoveLeader,
    MoveFollower,
    /// The leader and a follower swap their addresses while they run.
    SwapAddresses,
    /// All are killed and start without a network, which returns with two addresses swapped.
    StartBeforeNetwork,
    /// The cluster's key is changed, and the leader is killed when it logs this one of the [`STEPS`].
    KillLeaderInRotation(usize),
    KillFollowerInRotation(usize),
    /// All are killed when the leader logs the step.
    KillAllInRotation(usize),
    /// The ledger has a limit from now on. All are killed while entries expire.
    KillAllInExpiry,
    /// The same limit. The leader is away until the entries that it lacks have expired, and is killed again when it
    /// begins to fetch what is kept.
    KillInReplacement,
}

impl Mishap {
    const ALL: &[Self] = &[
        Self::KillLeader,
        Self::KillFollower,
        Self::KillAll,
        Self::PauseLeader,
        Self::PauseFollower,
        Self::CutLeader,
        Self::CutLeaderWithReaders,
        Self::CutFollower,
        Self::MoveLeader,
        Self::MoveFollower,
        Self::SwapAddresses,
        Self::StartBeforeNetwork,
        Self::KillLeaderInRotation(0),
        Self::KillLeaderInRotation(1),
        Self::KillLeaderInRotation(2),
        Self::KillLeaderInRotation(3),
        Self::KillFollowerInRotation(0),
        Self::KillFollowerInRotation(2),
        Self::KillFollowerInRotation(3),
        Self::KillAllInRotation(1),
        Self::KillAllInRotation(2),
        Self::KillAllInRotation(3),
        Self::KillAllInExpiry,
        Self::KillInReplacement,
    ];
}

/// The address and the key of a gateway.
struct GatewayAccess {
    address: String,
    key: String,
}

/// What a client learns from a response.
enum CallOutcome {
    Answered(ValueAnswer),
    Unknown,
    NoEffect,
}

impl GatewayAccess {
    fn start(group: &CoordinatorGroup, number: usize) -> (Process, Self) {
        let addresses = [0, 1, 2].map(|member| group.address(member)).join(",");
        let mut gateway = command("quorate-gateway");
        gateway.args(["--listen", "127.0.0.1:0", "--coordinator", &addresses, "--state-dir"]);
        gateway
            .arg(group.state_dir(0))
            .env("XDG_STATE_HOME", group.folder().join(format!("gateway-{number}")));
        let mut process = Process::start(&mut gateway);
        let line = process.wait_for("the cluster at http://");
        let url = line.split_once("http://").and_then(|(_, url)| url.trim().split_once("/#"));
        let (address, key) = url.expect("the key follows the address");
        (process, Self { address: address.to_owned(), key: key.to_owned() })
    }

    /// Returns the status and the body of the response.
    fn send(&self, key: u64, call: ValueCall) -> (u16, String) {
        let (method, body, if_version) = match call {
            ValueCall::Read => ("GET", String::new(), None),
            ValueCall::Write { value, if_version } => ("PUT", value.to_string(), if_version),
            ValueCall::Delete { if_version } => ("DELETE", String::new(), if_version),
        };
        let condition = match if_version {
            None => String::new(),
            Some(0) => "If-None-Match: *\r\n".to_owned(),
            Some(version) => format!("If-Match: \"{version}\"\r\n"),
        };
        let request = format!(
            "{method} /api/v1/values/key-{key} HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {}\r\n{condition}\
             Connection: close\r\nContent-Length: {}\r\n\r\n{body}",
            self.address,
            self.key,
            body.len()
        );
        let mut stream = TcpStream::connect(&self.address).expect("the gateway listens");
        stream.set_read_timeout(Some(TIMEOUT)).expect("a valid timeout");
        stream.write_all(request.as_bytes()).expect("the gateway reads");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("the gateway answers in time");
        let (head, body) = response.split_once("\r\n\r\n").expect("the headers end");
        (head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status"), body.to_owned())
    }

    fn call(&self, key: u64, call: ValueCall) -> CallOutcome {
        let (status, body) = self.send(key, call);
        let json: Value = serde_json::from_str(&body).unwrap_or_default();
        let version = || json["version"].as_u64().expect(&body);
        CallOutcome::Answered(match (call, status) {
            (ValueCall::Read, 200) => {
                let value = json["value"].as_str().and_then(|value| value.parse().ok()).expect(&body);
                ValueAnswer::Found { value, version: version() }
            }
            (ValueCall::Write { .. }, 200) => ValueAnswer::Written { version: version() },
            (ValueCall::Delete { .. }, 200 | 204) => ValueAnswer::Deleted,
            (_, 404) => ValueAnswer::Absent,
            (_, 412) => ValueAnswer::Refused,
            (_, 503) if body.contains("may have been") => return CallOutcome::Unknown,
            (_, 503) => return CallOutcome::NoEffect,
            _ => panic!("{call:?} gets {status}: {body}"),
        })
    }
}

struct ClientOperation {
    client: usize,
    key: u64,
    operation: ValueOperation,
}

/// What the clients and the thread that causes the mishaps share.
#[derive(Default)]
struct ClientWorkload {
    operations: Vec<ClientOperation>,
    /// For each gateway, whether its clients must not write.
    only_reads: [bool; GATEWAYS],
    has_ended: bool,
}

struct HistoryRecorder {
    started: Instant,
    workload: Mutex<ClientWorkload>,
    changed: Condvar,
}

/// Ends the workload when any of its threads ends, so that a panic stops the others.
struct EndsWorkload<'a>(&'a HistoryRecorder);

impl Drop for EndsWorkload<'_> {
    fn drop(&mut self) {
        self.0.workload().has_ended = true;
        self.0.changed.notify_all();
    }
}

impl HistoryRecorder {
    fn workload(&self) -> MutexGuard<'_, ClientWorkload> {
        self.workload.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes a call and records it. Returns its answer, if it has one.
    fn call(&self, gateway: &GatewayAccess, client: usize, key: u64, call: ValueCall) -> Option<ValueAnswer> {
        let began = self.started.elapsed();
        let answered = match gateway.call(key, call) {
            CallOutcome::Answered(answer) => Some((self.started.elapsed(), answer)),
            CallOutcome::Unknown => None,
            CallOutcome::NoEffect => return None,
        };
        let operation = ValueOperation { call, began, answered };
        self.workload().operations.push(ClientOperation { client, key, operation });
        self.changed.notify_all();
        answered.map(|(_, answer)| answer)
    }

    /// Reads a random key and then changes it, over and over. Every value is written only once.
    fn run_client(&self, client: usize, gateway: &GatewayAccess, mut rng: ScheduleRng) {
        let _ends = EndsWorkload(self);
        for value in (client as u64..).step_by(CLIENTS).take_while(|_| !self.workload().has_ended) {
            let key = rng.below(KEYS);
            let version = match self.call(gateway, client, key, ValueCall::Read) {
                Some(ValueAnswer::Found { version, .. }) => version,
                Some(_) => 0,
                None => continue,
            };
            let call = match rng.below(8) {
                0..2 => ValueCall::Write { value, if_version: None },
                2 => ValueCall::Delete { if_version: None },
                3 | 4 if version > 0 => ValueCall::Delete { if_version: Some(version) },
                _ => ValueCall::Write { value, if_version: Some(version) },
            };
            if !self.workload().only_reads[client % GATEWAYS] {
                self.call(gateway, client, key, call);
            }
        }
    }

    /// Waits until each client, except those of the gateway `absent`, has begun `count` more operations with such an
    /// answer.
    fn wait_for(&self, absent: Option<usize>, count: usize, is_counted: fn(ValueCall, ValueAnswer) -> bool) {
        let since = self.started.elapsed();
        let is_reached = |workload: &ClientWorkload| {
            let mut counts = [0; CLIENTS];
            for ClientOperation { client, operation, .. } in &workload.operations {
                let counts_now =
                    operation.answered.is_some_and(|(_, answer)| is_counted(operation.call, answer));
                counts[*client] += usize::from(counts_now && operation.began > since);
            }
            (0..CLIENTS).all(|client| counts[client] >= count || Some(client % GATEWAYS) == absent)
        };
        let waited = self.changed.wait_timeout_while(self.workload(), TIMEOUT, |workload| {
            !workload.has_ended && !is_reached(workload)
        });
        let (workload, _) = waited.unwrap_or_else(PoisonError::into_inner);
        assert!(is_reached(&workload), "the clients make no progress");
    }

    fn wait_for_writes(&self, absent: Option<usize>) {
        self.wait_for(absent, 3, |_, answer| matches!(answer, ValueAnswer::Written { .. }));
    }

    /// Stops all writes, and waits for those that are under way.
    fn hold_writes(&self) {
        self.workload().only_reads = [true; GATEWAYS];
        self.wait_for(None, 1, |call, _| call == ValueCall::Read);
    }
}

fn swap_with_next(group: &mut CoordinatorGroup, member: usize) {
    let own = group.rewire(member, group.new_wire());
    let other = group.rewire((member + 1) % 3, own);
    group.rewire(member, other);
}

/// Returns the members' numbers, once the leader reaches a member at each address.
fn numbers_by_address(group: &CoordinatorGroup) -> [Option<u64>; 3] {
    let look = || {
        let members = group.members();
        [0, 1, 2].map(|index| {
            let member = members.iter().find(|member| member["address"] == group.address(index))?;
            member["number"].as_u64().filter(|_| member["reached"] == true)
        })
    };
    until(look, |numbers| numbers.iter().all(Option::is_some))
}

/// Changes the cluster's key, and kills and restarts the `victims` when the member `watched` logs `step`.
fn rotate_with_kills(group: &mut CoordinatorGroup, watched: usize, step: &str, victims: &[usize]) {
    let old_key = key_in(&group.state_dir(0));
    group.process(watched).skip_output();
    let rotation = Process::start(&mut group.client(&["rotate-key"]));
    // After an election in between, the member may log only the last step.
    group.process(watched).wait_for_any(&[step, TAKEN]);
    for victim in victims {
        group.kill(*victim);
    }
    for victim in victims {
        group.serve(*victim, &[]);
    }
    if rotation.wait().0 != Some(0) {
        until(|| group.run_client(&["rotate-key"]), |output| output.status.success());
    }
    let keys = || [0, 1, 2].map(|member| key_in(&group.state_dir(member)));
    until(keys, |keys| keys[0] != old_key && *keys == [keys[0]; 3]);
}

fn set_limit(group: &CoordinatorGroup, limit: &str) {
    until(|| group.run_client(&["propose", LIMIT_KEY, limit]), |output| output.status.success());
}

fn kill_all_in_expiry(group: &mut CoordinatorGroup, watched: usize) {
    set_limit(group, "");
    let early = expiry::size(&group.state_dir(watched));
    expiry::flood(group);
    set_limit(group, LIMIT);
    // The first kill meets the beginning of a round. At the second, one member has made a step.
    for _ in 0..2 {
        (0..3).for_each(|member| group.kill(member));
        (0..3).for_each(|member| group.serve(member, &[]));
        group.process(watched).wait_until_printed(HAVE_EXPIRED);
    }
    (0..3).for_each(|member| expiry::wait_for_base(&group.state_dir(member), early));
}

fn kill_in_replacement(group: &mut CoordinatorGroup, victim: usize) {
    set_limit(group, LIMIT);
    group.kill(victim);
    let early = expiry::leave_behind(group, victim);
    group.serve(victim, &[]);
    group.process(victim).wait_until_printed(IS_REPLACED);
    group.kill(victim);
    group.serve(victim, &[]);
    expiry::wait_for_base(&group.state_dir(victim), early);
}

/// Causes a mishap, keeps it up until the clients that can have written again, and repairs it. A partition also cuts
/// off `gateway`, whose process has the id `gateway_id`. A member that moves takes the `vacant` wire and leaves its own.
fn inflict(
    mishap: Mishap,
    group: &mut CoordinatorGroup,
    vacant: &mut Option<SlowWire>,
    gateway: usize,
    gateway_id: u32,
    recorder: &HistoryRecorder,
) {
    if mishap == Mishap::CutLeaderWithReaders {
        recorder.hold_writes();
    }
    let leader = group.leader();
    let spares_leader = matches!(
        mishap,
        Mishap::KillFollower
            | Mishap::PauseFollower
            | Mishap::CutFollower
            | Mishap::MoveFollower
            | Mishap::KillFollowerInRotation(_)
    );
    let victim = if spares_leader { (leader + 1) % 3 } else { leader };
    let go_on_without_victim = |group: &CoordinatorGroup, absent| {
        recorder.wait_for_writes(absent);
        assert_ne!(group.leader(), victim, "{mishap:?} has not happened");
    };
    match mishap {
        Mishap::KillLeader | Mishap::KillFollower => {
            group.kill(victim);
            go_on_without_victim(group, None);
            group.serve(victim, &[]);
        }
        Mishap::KillAll => {
            (0..3).for_each(|member| group.kill(member));
            (0..3).for_each(|member| group.serve(member, &[]));
        }
        Mishap::MoveLeader | Mishap::MoveFollower => {
            group.kill(victim);
            let wire = vacant.take().unwrap_or_else(|| group.new_wire());
            *vacant = Some(group.rewire(victim, wire));
            group.serve(victim, &[]);
        }
        Mishap::KillLeaderInRotation(step) | Mishap::KillFollowerInRotation(step) => {
            rotate_with_kills(group, victim, STEPS[step], &[victim]);
        }
        Mishap::KillAllInRotation(step) => rotate_with_kills(group, victim, STEPS[step], &[0, 1, 2]),
        Mishap::KillAllInExpiry => kill_all_in_expiry(group, victim),
        Mishap::KillInReplacement => kill_in_replacement(group, victim),
        Mishap::SwapAddresses => swap_with_next(group, victim),
        Mishap::StartBeforeNetwork => {
            (0..3).for_each(|member| group.kill(member));
            swap_with_next(group, victim);
            (0..3).for_each(|member| group.set_connected(member, false));
            (0..3).for_each(|member| group.serve(member, &[]));
            group.process(victim).wait_for("majority lost");
            (0..3).for_each(|member| group.set_connected(member, true));
        }
        Mishap::PauseLeader | Mishap::PauseFollower => {
            group.process(victim).suspend();
            go_on_without_victim(group, None);
            group.process(victim).resume();
        }
        Mishap::CutLeader | Mishap::CutLeaderWithReaders | Mishap::CutFollower => {
            let victim_id = group.process(victim).id();
            group.partition().cut_off(&[victim_id, gateway_id]);
            let has_readers = mishap == Mishap::CutLeaderWithReaders;
            recorder.workload().only_reads = std::array::from_fn(|other| has_readers && other == gateway);
            go_on_without_victim(group, Some(gateway));
            assert!(group.partition().heal() > 0, "{mishap:?} has dropped nothing");
            recorder.workload().only_reads = [false; GATEWAYS];
        }
    }
}

fn record_history(seed: u8, mishaps: &[Mishap]) -> Vec<ClientOperation> {
    let mut group = CoordinatorGroup::start_over_slow_wires(3);
    let numbers = numbers_by_address(&group);
    let mut vacant = None;
    let (processes, gateways): (Vec<_>, Vec<_>) =
        (0..GATEWAYS).map(|number| GatewayAccess::start(&group, number)).unzip();
    let recorder =
        HistoryRecorder { started: Instant::now(), workload: Mutex::default(), changed: Condvar::new() };
    thread::scope(|scope| {
        let _ends = EndsWorkload(&recorder);
        let mut seeds = ScheduleRng::new([seed; 32]);
        for client in 0..CLIENTS {
            let rng = ScheduleRng::new(std::array::from_fn(|_| seeds.draw().to_le_bytes()[0]));
            let gateway = &gateways[client % GATEWAYS];
            let recorder = &recorder;
            scope.spawn(move || recorder.run_client(client, gateway, rng));
        }
        recorder.wait_for_writes(None);
        for (mishap, gateway) in mishaps.iter().zip((0..GATEWAYS).cycle()) {
            eprintln!("{:?}: {mishap:?}", recorder.started.elapsed());
            inflict(*mishap, &mut group, &mut vacant, gateway, processes[gateway].id(), &recorder);
            recorder.wait_for_writes(None);
            until(|| numbers_by_address(&group), |found| *found == numbers);
        }
    });
    std::mem::take(&mut recorder.workload().operations)
}

fn kind_of(operation: &ValueOperation) -> &'static str {
    let Some((_, answer)) = operation.answered else { return "unknown" };
    match (operation.call, answer) {
        (_, ValueAnswer::Found { .. }) => "read",
        (_, ValueAnswer::Absent) => "absent",
        (_, ValueAnswer::Refused) => "refused",
        (_, ValueAnswer::Deleted) => "delete",
        (ValueCall::Write { if_version: None, .. }, _) => "write",
        _ => "compare-and-set",
    }
}

fn assert_linearizable(seed: u8, mishaps: &[Mishap]) {
    let history = record_history(seed, mishaps);
    for key in 0..KEYS {
        let of_key: Vec<_> = history.iter().filter(|it| it.key == key).map(|it| it.operation).collect();
        if let Err(anomaly) = linearizability::check(&of_key) {
            panic!("the history of key {key} with seed {seed} is not linearizable:\n{anomaly}");
        }
    }
    for kind in ["read", "absent", "write", "compare-and-set", "refused", "delete", "unknown"] {
        let count = history.iter().filter(|it| kind_of(&it.operation) == kind).count();
        eprintln!("{kind}: {count}");
        let count_min = if kind == "unknown" { 1 } else { OPERATIONS_PER_MISHAP_MIN * mishaps.len() };
        assert!(count >= count_min, "only {count} operations of the kind `{kind}`");
    }
}

#[test]
fn a_history_under_kills_pauses_and_partitions_is_linearizable() {
    use Mishap::{CutLeader, CutLeaderWithReaders, KillAll, KillLeader, PauseLeader};
    assert_linearizable(
        0,
        &[CutLeaderWithReaders, KillLeader, CutLeader, PauseLeader, CutLeaderWithReaders, KillAll],
    );
}

#[test]
#[ignore = "long: some minutes beside other tests"]
fn a_history_with_kills_while_entries_expire_is_linearizable() {
    assert_linearizable(7, &[Mishap::KillAllInExpiry, Mishap::KillInReplacement, Mishap::KillLeader]);
}

#[test]
#[ignore = "long: half a minute"]
fn a_history_under_changing_addresses_is_linearizable() {
    assert_linearizable(5, &[Mishap::SwapAddresses, Mishap::MoveLeader, Mishap::StartBeforeNetwork]);
}

#[test]
#[ignore = "long: some minutes beside other tests"]
fn a_history_with_a_kill_at_each_step_of_a_key_change_is_linearizable() {
    let mishaps: Vec<Mishap> = (0..STEPS.len()).map(Mishap::KillLeaderInRotation).collect();
    assert_linearizable(6, &mishaps);
}

#[test]
#[ignore = "long: half an hour"]
fn histories_under_many_mishaps_are_linearizable() {
    for seed in 1..=4 {
        let mut mishaps = Mishap::ALL.repeat(2);
        ScheduleRng::new([seed; 32]).shuffle(&mut mishaps);
        assert_linearizable(seed, &mishaps);
    }
}
