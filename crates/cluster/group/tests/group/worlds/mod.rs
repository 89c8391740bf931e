//! Tests openraft, configured and extended as in this crate, in seeded simulations called worlds. Members
//! crash and lose unsynced data, or are lost and replaced. Messages are delayed or dropped, and the network
//! partitions and heals. Every acknowledged proposal must survive, every confirmed read must see the
//! earlier ones, and all members must converge.

mod disk;
mod elections;
mod network;
mod runtime;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use openraft::{
    AsyncRuntime, ChangeMembers, Config, EmptyNode, EntryPayload, RaftMetrics, ReadPolicy, SnapshotPolicy,
    async_runtime::WatchReceiver, raft::AppendEntriesRequest, type_config::alias,
    vote::leader_id_std::CommittedLeaderId,
};
use serde::{Deserialize, Serialize};

use disk::{NumberList, SimRaftDisk};
use network::{SimClientFactory, SimEndpoint, SimRaftNetwork};
use runtime::{SeededRuntime, random_in, run, with_probability};

openraft::declare_raft_types!(
    /// The type configuration for openraft.
    pub(crate) Types:
        D = AppendNumber,
        R = bool,
        NodeId = u64,
        Node = EmptyNode,
        LeaderId = group::LeaderId,
        MembershipEdit = group::MembershipStep<EmptyNode>,
        AsyncRuntime = SeededRuntime,
);

type Vote = alias::VoteOf<Types>;
type LogId = alias::LogIdOf<Types>;
type Entry = alias::EntryOf<Types>;
type StoredMembership = alias::StoredMembershipOf<Types>;
type SnapshotMeta = alias::SnapshotMetaOf<Types>;
type Snapshot = alias::SnapshotOf<Types, Vec<u64>>;
type Raft = openraft::Raft<Types, NumberList>;

/// Appends `number` if the state has exactly `base` numbers, as a ledger proposal applies only to its base.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppendNumber {
    base: usize,
    number: u64,
}

impl fmt::Display for AppendNumber {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} at {}", self.number, self.base)
    }
}

/// How long faults are injected.
const FAULTS_MS: u64 = 20_000;
/// A replacement gets its vote once it lacks at most this many entries.
const CAUGHT_UP_LAG: u64 = 60;
/// How long the group may take to converge after the last fault.
const CONVERGE_MS: u64 = 30_000;

/// One incarnation of a member.
struct SimMember {
    raft: Raft,
    disk: SimRaftDisk,
    state: NumberList,
}

/// A simulated group and its network.
#[derive(Clone)]
struct SimGroup {
    members: Arc<Mutex<BTreeMap<u64, SimMember>>>,
    roster: Arc<Mutex<SimRoster>>,
    links: SimRaftNetwork,
}

/// The members of the group, including those that are down.
#[derive(Default)]
struct SimRoster {
    numbers: BTreeSet<u64>,
    /// Whether a member is being replaced. Losing two members at once could lose acknowledged proposals.
    is_changing: bool,
}

fn config() -> Arc<Config> {
    let config = Config { snapshot_policy: SnapshotPolicy::LogsSinceLast(40), ..group::raft_config(20) };
    Arc::new(config.validate().expect("valid timeouts"))
}

impl SimGroup {
    async fn begin(count: u64) -> Self {
        let group =
            Self { members: Arc::default(), roster: Arc::default(), links: SimRaftNetwork::default() };
        let members: BTreeSet<u64> = (1..=count).collect();
        group.roster().numbers.clone_from(&members);
        for number in &members {
            group.start(*number, SimRaftDisk::of(*number)).await;
        }
        let first = group.raft(1).expect("the member is running");
        first.initialize(members).await.expect("the group is new");
        // Wait for the first commit. Otherwise the only copy of the membership could be lost with this
        // member.
        let has_leader =
            |metrics: &RaftMetrics<Types>| metrics.last_applied.is_some_and(|last| last.leader_id.term > 0);
        first.metrics().wait_until(has_leader).await.map(drop).expect("the member is running");
        group
    }

    async fn start(&self, number: u64, disk: SimRaftDisk) {
        let state = NumberList::new(&disk);
        let clients = SimClientFactory::of(
            number,
            self.links.start_incarnation(number),
            self.links.clone(),
            disk.unsynced(),
        );
        let raft = Raft::new(number, config(), clients.clone(), disk.clone(), state.clone()).await;
        let raft = raft.expect("a good disk");
        let timer = group::ElectionTimer::new(raft.clone(), group::RecentStalls::default());
        self.links
            .register(number, SimEndpoint { raft: raft.clone(), disk: disk.clone(), timer: timer.clone() });
        SeededRuntime::spawn(async move { timer.run(&clients).await });
        self.with(|members| members.insert(number, SimMember { raft, disk, state }));
    }

    fn with<T>(&self, access: impl FnOnce(&mut BTreeMap<u64, SimMember>) -> T) -> T {
        access(&mut self.members.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn roster(&self) -> MutexGuard<'_, SimRoster> {
        self.roster.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Chooses a member at random.
    fn random_member(&self) -> u64 {
        let numbers = self.roster().numbers.clone();
        let index = usize::try_from(random_in(0..=numbers.len() as u64 - 1)).unwrap_or(0);
        numbers.into_iter().nth(index).expect("the group has members")
    }

    fn raft(&self, number: u64) -> Option<Raft> {
        self.with(|members| members.get(&number).map(|member| member.raft.clone()))
    }

    /// Describes each member's state, for failure messages.
    fn describe(&self) -> Vec<String> {
        let reported = |(number, member): (&u64, &SimMember)| {
            let metrics = member.raft.metrics();
            format!(
                "{number}, {} numbers: {}",
                member.state.numbers().len(),
                metrics.borrow_watched().clone()
            )
        };
        self.with(|members| members.iter().map(reported).collect())
    }

    fn states(&self) -> Vec<Vec<u64>> {
        self.with(|members| members.values().map(|member| member.state.numbers()).collect())
    }

    /// Kills a member and returns its disk as the crash leaves it.
    fn kill(&self, number: u64) -> Option<SimRaftDisk> {
        let member = self.with(|members| members.remove(&number))?;
        self.links.end_incarnation(number);
        let disk = member.disk.crash(number);
        SeededRuntime::spawn(async move {
            // The member's tasks may run a little longer, but their messages are dropped.
            let _ = member.raft.shutdown().await;
        });
        Some(disk)
    }

    /// Stalls a member's disk for `time`.
    fn hang(&self, number: u64, time: Duration) {
        self.with(|members| members.get(&number).map(|member| member.disk.hang(time)));
    }

    /// Crashes a member and restarts it after a random delay.
    fn crash(&self, number: u64) {
        let Some(disk) = self.kill(number) else { return };
        let group = self.clone();
        SeededRuntime::spawn(async move {
            SeededRuntime::sleep(Duration::from_millis(random_in(1..=4000))).await;
            // The member may have been replaced in the meantime.
            if group.roster().numbers.contains(&number) {
                group.start(number, disk).await;
            }
        });
    }

    /// Destroys a member with its disk, and adds a replacement under a new number.
    fn replace(&self, lost: u64) {
        let replacement = {
            let mut roster = self.roster();
            if roster.is_changing {
                return;
            }
            roster.is_changing = true;
            let replacement = roster.numbers.last().map_or(1, |last| last + 1);
            roster.numbers.remove(&lost);
            roster.numbers.insert(replacement);
            replacement
        };
        self.kill(lost);
        let group = self.clone();
        SeededRuntime::spawn(async move {
            group.start(replacement, SimRaftDisk::of(replacement)).await;
            while !group.admit(replacement, lost).await {
                SeededRuntime::sleep(Duration::from_millis(random_in(50..=500))).await;
            }
            group.roster().is_changing = false;
        });
    }

    /// Asks the leader to add `replacement` and remove `lost`. Returns `false` if the change must be retried.
    async fn admit(&self, replacement: u64, lost: u64) -> bool {
        let leads = |member: &&SimMember| member.raft.metrics().borrow_watched().state.is_leader();
        let Some(raft) = self.with(|members| Some(members.values().find(leads)?.raft.clone())) else {
            return false;
        };
        let admitted = async {
            let change = |change| group::change_membership(&raft, change, false);
            change(ChangeMembers::AddNodes([(replacement, EmptyNode {})].into())).await.ok()?;
            let is_settled = |metrics: &RaftMetrics<Types>| {
                let Some(replication) = &metrics.replication else { return true };
                let matched = replication.get(&replacement).copied().flatten();
                matched.is_some_and(|matched| Some(matched.index + CAUGHT_UP_LAG) >= metrics.last_log_index)
            };
            raft.metrics().wait_until(is_settled).await.ok()?;
            change(ChangeMembers::AddVoterIds(BTreeSet::from([replacement]))).await.ok()?;
            change(ChangeMembers::RemoveVoters(BTreeSet::from([lost]))).await.ok()
        };
        matches!(SeededRuntime::timeout(Duration::from_secs(5), admitted).await, Ok(Some(())))
    }

    /// Proposes `number` to a member that believes it is the leader. Returns the number's position if the
    /// proposal is acknowledged as applied.
    async fn propose(&self, number: u64) -> Option<usize> {
        let leader = self.with(|members| {
            let leads = |(number, member): (&u64, &SimMember)| {
                let is_leader = member.raft.metrics().borrow_watched().state.is_leader();
                is_leader.then(|| (*number, member.raft.clone(), member.state.numbers().len()))
            };
            let leaders: Vec<_> = members.iter().filter_map(leads).collect();
            // A deposed leader may not know it yet, so there can be several.
            let index = usize::try_from(random_in(0..=leaders.len().max(1) as u64 - 1)).unwrap_or(0);
            leaders.into_iter().nth(index)
        });
        let (_, raft, base) = leader?;
        let written =
            SeededRuntime::timeout(Duration::from_secs(2), raft.client_write(AppendNumber { base, number }));
        let written = written.await.ok()?.ok()?;
        written.data.then_some(base)
    }
}

/// Proposes numbers until `is_over` is set. Returns the position and value of each acknowledged number.
async fn run_client(group: SimGroup, first: u64, is_over: Arc<Mutex<bool>>) -> Vec<(usize, u64)> {
    let mut reported = Vec::new();
    for number in first.. {
        if *is_over.lock().unwrap_or_else(PoisonError::into_inner) {
            break;
        }
        reported.extend(group.propose(number).await.map(|position| (position, number)));
        SeededRuntime::sleep(Duration::from_millis(random_in(0..=60))).await;
    }
    reported
}

/// Reads from a random member until `is_over` is set. A confirmed read must have all that any member had applied before it.
async fn run_reader(group: SimGroup, seed: u64, is_over: Arc<Mutex<bool>>) {
    while !*is_over.lock().unwrap_or_else(PoisonError::into_inner) {
        SeededRuntime::sleep(Duration::from_millis(random_in(1..=60))).await;
        let number = group.random_member();
        let member = group
            .with(|members| members.get(&number).map(|member| (member.raft.clone(), member.state.clone())));
        let Some((raft, state)) = member else { continue };
        let applied = group.states().iter().map(Vec::len).max().unwrap_or(0);
        let read =
            SeededRuntime::timeout(Duration::from_secs(2), raft.ensure_linearizable(ReadPolicy::ReadIndex));
        if let Ok(Ok(_)) = read.await {
            assert!(state.numbers().len() >= applied, "seed {seed}: member {number} confirmed a stale read");
        }
    }
}

/// Waits a random time and injects a random fault.
async fn inject_fault(group: &SimGroup) {
    SeededRuntime::sleep(Duration::from_millis(random_in(10..=1500))).await;
    let numbers = group.roster().numbers.clone();
    match random_in(0..=11) {
        0..=4 => group.crash(group.random_member()),
        // All members crash at once, as in a power failure.
        5 => numbers.into_iter().for_each(|number| group.crash(number)),
        6 => group.replace(group.random_member()),
        7 => group.hang(group.random_member(), Duration::from_millis(random_in(1..=4000))),
        _ => group.links.partition(&numbers, Duration::from_millis(random_in(1..=4000))),
    }
}

/// Runs one world and checks that every member ends up with each acknowledged number at its position. Returns
/// how many numbers were acknowledged.
async fn world(seed: u64) -> usize {
    let count = if with_probability(70) { 3 } else { 5 };
    let group = SimGroup::begin(count).await;
    let is_over = Arc::<Mutex<bool>>::default();
    let clients: Vec<_> = [1, 1 << 32]
        .map(|first| SeededRuntime::spawn(run_client(group.clone(), first, Arc::clone(&is_over))))
        .into_iter()
        .collect();
    SeededRuntime::spawn(run_reader(group.clone(), seed, Arc::clone(&is_over)));
    let faults_end = <runtime::VirtualInstant as openraft::Instant>::now() + Duration::from_millis(FAULTS_MS);
    while <runtime::VirtualInstant as openraft::Instant>::now() < faults_end {
        inject_fault(&group).await;
    }
    *is_over.lock().unwrap_or_else(PoisonError::into_inner) = true;
    group.links.heal();
    let mut reported = Vec::new();
    for client in clients {
        reported.extend(client.await.expect("the client finishes"));
    }
    let deadline = <runtime::VirtualInstant as openraft::Instant>::now() + Duration::from_millis(CONVERGE_MS);
    let states = loop {
        let last = group.propose(u64::MAX).await;
        SeededRuntime::sleep(Duration::from_millis(300)).await;
        let states = group.states();
        let converged = states.len() as u64 == count && states.windows(2).all(|pair| pair[0] == pair[1]);
        if converged && last.is_some() && !group.roster().is_changing {
            break states;
        }
        assert!(
            <runtime::VirtualInstant as openraft::Instant>::now() < deadline,
            "seed {seed}: no convergence, {:#?}",
            group.describe()
        );
    };
    for (position, number) in &reported {
        assert_eq!(
            states[0].get(*position),
            Some(number),
            "seed {seed}: position {position} was acknowledged"
        );
    }
    reported.len()
}

#[test]
fn an_append_whose_first_entries_were_purged_is_detected() {
    let log_id = |index| LogId::new(CommittedLeaderId::new(1), index);
    let request = |before: Option<u64>, indexes: &[u64]| AppendEntriesRequest::<Types> {
        vote: Vote::new_committed(1, 1),
        prev_log_id: before.map(log_id),
        entries: indexes
            .iter()
            .map(|index| Entry { log_id: log_id(*index), payload: EntryPayload::Blank })
            .collect(),
        leader_commit: None,
    };
    for (before, indexes, expected) in [
        (Some(15), &[16, 17][..], true),
        (Some(15), &[26, 27], false),
        (Some(15), &[], true),
        (None, &[0, 1], true),
        (None, &[1], false),
    ] {
        assert_eq!(group::is_contiguous(&request(before, indexes)), expected, "{indexes:?} after {before:?}");
    }
}

fn worlds(seeds: std::ops::Range<u64>) {
    let count = usize::try_from(seeds.end - seeds.start).expect("the count fits");
    let reported: usize = seeds.map(|seed| run(seed, world(seed))).sum();
    assert!(
        reported > 50 * count,
        "{reported} numbers in {count} worlds: too few were acknowledged to test anything"
    );
}

#[test]
fn acknowledged_proposals_survive_and_members_converge() {
    worlds(0..test_scale::cases(40));
}

#[test]
#[ignore = "long: ten thousand worlds"]
fn acknowledged_proposals_survive_in_ten_thousand_worlds() {
    worlds(1000..11_000);
}
