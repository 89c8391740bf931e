//! Raft itself, as it is used here, in worlds that are drawn from a seed: members crash and forget what was not synced, are lost for good
//! and replaced by new ones, messages are late or lost, and the group falls apart and comes together again. Whatever anybody was told
//! stays, and all become the same.

mod disk;
mod network;
mod runtime;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use openraft::{
    AsyncRuntime, ChangeMembers, CommittedLeaderId, Config, EmptyNode, Entry, EntryPayload, LogId,
    MessageSummary, Raft, RaftMetrics, SnapshotPolicy, Vote, raft::AppendEntriesRequest,
};
use serde::{Deserialize, Serialize};

use disk::{Disk, State};
use network::{Links, Ways};
use runtime::{Seeded, among, happens, run};

openraft::declare_raft_types!(
    /// With what Raft is used here.
    pub(crate) Types:
        D = Change,
        R = bool,
        NodeId = u64,
        Node = EmptyNode,
        SnapshotData = Vec<u64>,
        AsyncRuntime = Seeded,
);

/// A number follows so many others, as a change of the ledger follows so many entries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Change {
    base: usize,
    number: u64,
}

/// How long things go wrong, in milliseconds.
const TROUBLE_MS: u64 = 20_000;
/// How long the group may take to come to rest after that.
const REST_MS: u64 = 30_000;

/// A member, in its present life.
struct Member {
    raft: Raft<Types>,
    disk: Disk,
    state: State,
}

/// A group and the network between its members.
#[derive(Clone)]
struct Group {
    members: Arc<Mutex<BTreeMap<u64, Member>>>,
    roll: Arc<Mutex<Roll>>,
    links: Links,
}

/// Who belongs to the group, whether they run or not.
#[derive(Default)]
struct Roll {
    numbers: BTreeSet<u64>,
    /// Whether one is being replaced: two that are lost at once may take with them what was told.
    is_changing: bool,
}

fn config() -> Arc<Config> {
    let config = Config {
        heartbeat_interval: group::HEARTBEAT_MS,
        election_timeout_min: group::ELECTION_MS.start,
        election_timeout_max: group::ELECTION_MS.end,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(40),
        max_in_snapshot_log_to_keep: 20,
        replication_lag_threshold: 60,
        ..Config::default()
    };
    Arc::new(config.validate().expect("good times"))
}

impl Group {
    async fn begin(count: u64) -> Self {
        let group = Self { members: Arc::default(), roll: Arc::default(), links: Links::default() };
        let members: BTreeSet<u64> = (1..=count).collect();
        group.roll().numbers.clone_from(&members);
        for number in &members {
            group.start(*number, Disk::of(*number)).await;
        }
        let first = group.raft(1).expect("it runs");
        first.initialize(members).await.expect("it is new");
        // Else it could be lost with all that is known of the group.
        let is_led = |metrics: &RaftMetrics<u64, EmptyNode>| {
            metrics.last_applied.is_some_and(|last| last.leader_id.term > 0)
        };
        first.metrics().wait_for(is_led).await.map(drop).expect("it runs");
        group
    }

    async fn start(&self, number: u64, disk: Disk) {
        let state = State::new(&disk);
        let ways = Ways::of(number, self.links.begin_life(number), self.links.clone(), disk.unsynced());
        let raft = Raft::new(number, config(), ways, disk.clone(), state.clone()).await;
        let raft = raft.expect("a good disk");
        Seeded::spawn(group::settle_draws(raft.clone(), || true));
        self.links.answer(number, (raft.clone(), disk.clone()));
        self.with(|members| members.insert(number, Member { raft, disk, state }));
    }

    fn with<T>(&self, look: impl FnOnce(&mut BTreeMap<u64, Member>) -> T) -> T {
        look(&mut self.members.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn roll(&self) -> MutexGuard<'_, Roll> {
        self.roll.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// One of those that belong to the group.
    fn draw(&self) -> u64 {
        let numbers = self.roll().numbers.clone();
        let drawn = usize::try_from(among(0..=numbers.len() as u64 - 1)).unwrap_or(0);
        numbers.into_iter().nth(drawn).expect("there are some")
    }

    fn raft(&self, number: u64) -> Option<Raft<Types>> {
        self.with(|members| members.get(&number).map(|member| member.raft.clone()))
    }

    /// How each member is, for people.
    fn told(&self) -> Vec<String> {
        let told = |(number, member): (&u64, &Member)| {
            let metrics = member.raft.metrics();
            format!("{number}, {} numbers: {}", member.state.numbers().len(), metrics.borrow().summary())
        };
        self.with(|members| members.iter().map(told).collect())
    }

    fn states(&self) -> Vec<Vec<u64>> {
        self.with(|members| members.values().map(|member| member.state.numbers()).collect())
    }

    /// A member ends without a word; returns what a crash leaves of its disk.
    fn end(&self, number: u64) -> Option<Disk> {
        let member = self.with(|members| members.remove(&number))?;
        self.links.end_life(number);
        let disk = member.disk.crash(number);
        Seeded::spawn(async move {
            // What is left of it may still run for a moment, and reaches nobody.
            let _ = member.raft.shutdown().await;
        });
        Some(disk)
    }

    /// The disk of a member writes nothing for a while.
    fn hang(&self, number: u64, time: Duration) {
        self.with(|members| members.get(&number).map(|member| member.disk.hang(time)));
    }

    /// A member crashes, and is back after a while.
    fn crash(&self, number: u64) {
        let Some(disk) = self.end(number) else { return };
        let group = self.clone();
        Seeded::spawn(async move {
            Seeded::sleep(Duration::from_millis(among(1..=4000))).await;
            // It may have been replaced meanwhile.
            if group.roll().numbers.contains(&number) {
                group.start(number, disk).await;
            }
        });
    }

    /// A member is lost with its disk, and another one joins in its place, under a number that nobody had.
    fn replace(&self, lost: u64) {
        let heir = {
            let mut roll = self.roll();
            if roll.is_changing {
                return;
            }
            roll.is_changing = true;
            let heir = roll.numbers.last().map_or(1, |last| last + 1);
            roll.numbers.remove(&lost);
            roll.numbers.insert(heir);
            heir
        };
        self.end(lost);
        let group = self.clone();
        Seeded::spawn(async move {
            group.start(heir, Disk::of(heir)).await;
            while !group.admit(heir, lost).await {
                Seeded::sleep(Duration::from_millis(among(50..=500))).await;
            }
            group.roll().is_changing = false;
        });
    }

    /// Has whoever leads take one in and another one out; false where that is not done yet.
    async fn admit(&self, heir: u64, lost: u64) -> bool {
        let leads = |member: &&Member| member.raft.metrics().borrow().state.is_leader();
        let Some(raft) = self.with(|members| Some(members.values().find(leads)?.raft.clone())) else {
            return false;
        };
        let admitted = async {
            raft.add_learner(heir, EmptyNode {}, true).await.ok()?;
            raft.change_membership(ChangeMembers::AddVoterIds(BTreeSet::from([heir])), false).await.ok()?;
            raft.change_membership(ChangeMembers::RemoveVoters(BTreeSet::from([lost])), false).await.ok()
        };
        matches!(Seeded::timeout(Duration::from_secs(5), admitted).await, Ok(Some(_)))
    }

    /// Proposes the next number to whoever says that it leads; returns where it stands, if that was told.
    async fn propose(&self, number: u64) -> Option<usize> {
        let leader = self.with(|members| {
            let leads = |(number, member): (&u64, &Member)| {
                let is_leader = member.raft.metrics().borrow().state.is_leader();
                is_leader.then(|| (*number, member.raft.clone(), member.state.numbers().len()))
            };
            let leaders: Vec<_> = members.iter().filter_map(leads).collect();
            // One that was replaced may not know it.
            let drawn = usize::try_from(among(0..=leaders.len().max(1) as u64 - 1)).unwrap_or(0);
            leaders.into_iter().nth(drawn)
        });
        let (_, raft, base) = leader?;
        let written = Seeded::timeout(Duration::from_secs(2), raft.client_write(Change { base, number }));
        let written = written.await.ok()?.ok()?;
        written.data.then_some(base)
    }
}

/// Has the group take numbers, until `is_over`; returns which of them it was told of, and where they stand.
async fn ask(group: Group, first: u64, is_over: Arc<Mutex<bool>>) -> Vec<(usize, u64)> {
    let mut told = Vec::new();
    for number in first.. {
        if *is_over.lock().unwrap_or_else(PoisonError::into_inner) {
            break;
        }
        told.extend(group.propose(number).await.map(|place| (place, number)));
        Seeded::sleep(Duration::from_millis(among(0..=60))).await;
    }
    told
}

/// What goes wrong next.
async fn trouble(group: &Group) {
    Seeded::sleep(Duration::from_millis(among(10..=1500))).await;
    let numbers = group.roll().numbers.clone();
    match among(0..=11) {
        0..=4 => group.crash(group.draw()),
        // All at once, as in a power cut.
        5 => numbers.into_iter().for_each(|number| group.crash(number)),
        6 => group.replace(group.draw()),
        7 => group.hang(group.draw(), Duration::from_millis(among(1..=4000))),
        _ => group.links.fall_apart(&numbers, Duration::from_millis(among(1..=4000))),
    }
}

/// A world of this seed: whoever was told that a number stands somewhere finds it there in the end, at every member. Returns how many
/// were told.
async fn world(seed: u64) -> usize {
    let count = if happens(70) { 3 } else { 5 };
    let group = Group::begin(count).await;
    let is_over = Arc::<Mutex<bool>>::default();
    let clients: Vec<_> = [1, 1 << 32]
        .map(|first| Seeded::spawn(ask(group.clone(), first, Arc::clone(&is_over))))
        .into_iter()
        .collect();
    let calm = <runtime::Moment as openraft::Instant>::now() + Duration::from_millis(TROUBLE_MS);
    while <runtime::Moment as openraft::Instant>::now() < calm {
        trouble(&group).await;
    }
    *is_over.lock().unwrap_or_else(PoisonError::into_inner) = true;
    group.links.calm();
    let mut told = Vec::new();
    for client in clients {
        told.extend(client.await.expect("it ends"));
    }
    let rest = <runtime::Moment as openraft::Instant>::now() + Duration::from_millis(REST_MS);
    let states = loop {
        let last = group.propose(u64::MAX).await;
        Seeded::sleep(Duration::from_millis(300)).await;
        let states = group.states();
        let are_alike = states.len() as u64 == count && states.windows(2).all(|pair| pair[0] == pair[1]);
        if are_alike && last.is_some() && !group.roll().is_changing {
            break states;
        }
        assert!(
            <runtime::Moment as openraft::Instant>::now() < rest,
            "seed {seed}: no rest, {:#?}",
            group.told()
        );
    };
    for (place, number) in &told {
        assert_eq!(states[0].get(*place), Some(number), "seed {seed}: number {place} was told");
    }
    told.len()
}

#[test]
fn changes_are_not_sent_where_the_first_of_them_were_forgotten() {
    let log_id = |index| LogId::new(CommittedLeaderId::new(1, 0), index);
    let request = |before: Option<u64>, indexes: &[u64]| AppendEntriesRequest::<Types> {
        vote: Vote::new_committed(1, 1),
        prev_log_id: before.map(log_id),
        entries: indexes
            .iter()
            .map(|index| Entry { log_id: log_id(*index), payload: EntryPayload::Blank })
            .collect(),
        leader_commit: None,
    };
    for (before, indexes, is_whole) in [
        (Some(15), &[16, 17][..], true),
        (Some(15), &[26, 27], false),
        (Some(15), &[], true),
        (None, &[0, 1], true),
        (None, &[1], false),
    ] {
        assert_eq!(group::is_whole(&request(before, indexes)), is_whole, "{indexes:?} after {before:?}");
    }
}

fn worlds(seeds: std::ops::Range<u64>) {
    let count = usize::try_from(seeds.end - seeds.start).expect("some thousands");
    let told: usize = seeds.map(|seed| run(seed, world(seed))).sum();
    assert!(told > 50 * count, "{told} numbers in {count} worlds: they are too bad to show anything");
}

/// Two began at the same moment, and the one that led is lost.
async fn draw() {
    let group = Group::begin(3).await;
    group.end(1);
    let mut metrics = group.raft(2).expect("it runs").metrics();
    let elected = async {
        metrics.wait_for(|metrics| metrics.current_leader.is_some_and(|leader| leader != 1)).await.is_ok()
    };
    let elected = Seeded::timeout(Duration::from_secs(10), elected).await;
    assert!(matches!(elected, Ok(true)), "{:#?}", group.told());
}

#[test]
fn members_that_come_forward_together_do_not_do_so_for_ever() {
    (0..50).for_each(|seed| run(seed, draw()));
}

#[test]
fn nothing_that_was_told_is_lost_and_all_become_the_same() {
    worlds(0..200);
}

#[test]
#[ignore = "long: ten thousand worlds"]
fn nothing_that_was_told_is_lost_in_ten_thousand_worlds() {
    worlds(1000..11_000);
}
