//! Simulates the network between members. Requests and responses are delayed or dropped, and the group is
//! sometimes split into two partitions.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use group::{Heard, Unsynced};
use openraft::{
    AsyncRuntime, EmptyNode, Raft, RaftNetwork, RaftNetworkFactory, Snapshot, Vote,
    error::{Fatal, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable},
    network::RPCOption,
    raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse},
};

use super::{
    Types,
    disk::Disk,
    runtime::{Seeded, among, happens},
};

/// The maximum delay of a message.
const DELAY_US_MAX: u64 = 15_000;
const LOST_PERCENT: u64 = 2;

/// The receiving side of a member.
type There = (Raft<Types>, Disk);

#[derive(Default)]
struct Between {
    /// The running members.
    members: BTreeMap<u64, There>,
    /// The current incarnation of each member.
    lives: BTreeMap<u64, u64>,
    /// The members on one side of the current partition. `falls` identifies that partition.
    part: BTreeSet<u64>,
    falls: u64,
    is_calm: bool,
}

/// A shared handle to the simulated network.
#[derive(Clone, Default)]
pub(crate) struct Links(Arc<Mutex<Between>>);

impl Links {
    fn between(&self) -> MutexGuard<'_, Between> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a new incarnation of a member and returns its number.
    pub(crate) fn begin_life(&self, number: u64) -> u64 {
        let mut between = self.between();
        let life = between.lives.entry(number).or_default();
        *life += 1;
        *life
    }

    pub(crate) fn end_life(&self, number: u64) {
        let mut between = self.between();
        between.members.remove(&number);
        *between.lives.entry(number).or_default() += 1;
    }

    pub(crate) fn answer(&self, number: u64, there: There) {
        self.between().members.insert(number, there);
    }

    /// Splits the members into two random partitions for `time`.
    pub(crate) fn fall_apart(&self, members: &BTreeSet<u64>, time: Duration) {
        let part: BTreeSet<u64> = members.iter().copied().filter(|_| happens(50)).collect();
        let fall = {
            let mut between = self.between();
            between.part = part;
            between.falls += 1;
            between.falls
        };
        let links = self.clone();
        Seeded::spawn(async move {
            Seeded::sleep(time).await;
            let mut between = links.between();
            if between.falls == fall {
                between.part.clear();
            }
        });
    }

    /// Heals the partition and stops dropping messages.
    pub(crate) fn calm(&self) {
        let mut between = self.between();
        between.part.clear();
        between.falls += 1;
        between.is_calm = true;
    }
}

/// Creates the Raft clients for one incarnation of a member.
#[derive(Clone)]
pub(crate) struct Ways {
    from: u64,
    life: u64,
    links: Links,
    unsynced: Unsynced,
}

impl Ways {
    pub(crate) fn of(from: u64, life: u64, links: Links, unsynced: Unsynced) -> Self {
        Self { from, life, links, unsynced }
    }
}

impl RaftNetworkFactory<Types> for Ways {
    type Network = Line;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> Line {
        Line { way: Way { ways: self.clone(), to }, heard: Heard::of(self.unsynced.clone()) }
    }
}

/// The route to one peer.
struct Way {
    ways: Ways,
    to: u64,
}

/// The Raft client for one peer.
pub(crate) struct Line {
    way: Way,
    heard: Heard<Types>,
}

fn unreachable(what: &str) -> Unreachable {
    Unreachable::new(&io::Error::other(what.to_owned()))
}

impl Way {
    /// Simulates the transit of one message, and returns the peer unless the message is lost.
    async fn travel(&self) -> Result<There, Unreachable> {
        Seeded::sleep(Duration::from_micros(among(50..=DELAY_US_MAX))).await;
        let Ways { from, life, links, .. } = &self.ways;
        let is_lost = happens(LOST_PERCENT);
        let between = links.between();
        let is_cut = between.part.contains(from) != between.part.contains(&self.to);
        if is_cut || (is_lost && !between.is_calm) || between.lives.get(from) != Some(life) {
            return Err(unreachable("the message is lost"));
        }
        between.members.get(&self.to).cloned().ok_or_else(|| unreachable("the member is down"))
    }

    fn life_there(&self) -> Option<u64> {
        self.ways.links.between().lives.get(&self.to).copied()
    }

    async fn ask<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        question: impl FnOnce(There) -> F,
    ) -> Result<T, Unreachable> {
        let there = self.travel().await?;
        let life = self.life_there();
        let answer = question(there).await.map_err(|_| unreachable("it has stopped"))?;
        self.travel().await?;
        // Drop the response if the peer has crashed in the meantime.
        if life == self.life_there() { Ok(answer) } else { Err(unreachable("it has crashed")) }
    }
}

type Failed = RPCError<u64, EmptyNode, RaftError<u64>>;

impl RaftNetwork<Types> for Line {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, Failed> {
        if !group::is_whole(&request) {
            return Err(unreachable("the entries that the member lacks were purged").into());
        }
        let Self { way, heard } = self;
        let say = async |request| {
            Ok(way.ask(|(raft, _)| async move { raft.append_entries(request).await }).await?)
        };
        heard.hear(request, say).await
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Result<VoteResponse<u64>, Failed> {
        Ok(self.way.ask(|(raft, _)| async move { raft.vote(request).await }).await?)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote<u64>,
        snapshot: Snapshot<Types>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<Types, Fatal<u64>>> {
        let installed = self.way.ask(|(raft, disk)| async move {
            disk.note_due(&snapshot).await;
            raft.install_full_snapshot(vote, snapshot).await
        });
        Ok(installed.await?)
    }
}
