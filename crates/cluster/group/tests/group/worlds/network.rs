//! Simulates the network between members. Requests and responses are delayed or dropped, and the group is
//! sometimes split into two partitions.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures_util::{Stream, stream::BoxStream};
use group::{ElectionTimer, Unsynced, VoterLinks, VoterStance};
use openraft::{
    AsyncRuntime, EmptyNode, RaftNetworkFactory, RaftNetworkV2,
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::{Backoff, RPCOption, stream_append_sequential},
    raft::{AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse},
};
use transport::task::BoxFuture;

use super::{
    Raft, Snapshot, Types, Vote,
    disk::{NumberList, SimRaftDisk},
    runtime::{SeededRuntime, random_in, with_probability},
};

/// The maximum delay of a message.
const DELAY_US_MAX: u64 = 15_000;
const LOST_PERCENT: u64 = 2;
/// The delay before retrying an unreachable member.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The receiving side of a member.
#[derive(Clone)]
pub(crate) struct SimEndpoint {
    pub(crate) raft: Raft,
    pub(crate) disk: SimRaftDisk,
    pub(crate) timer: ElectionTimer<Types, NumberList>,
}

#[derive(Default)]
struct SimNetworkState {
    /// The running members.
    members: BTreeMap<u64, SimEndpoint>,
    /// The current incarnation of each member.
    incarnations: BTreeMap<u64, u64>,
    /// The members on one side of the current partition. `partition_id` identifies that partition.
    partition: BTreeSet<u64>,
    partition_id: u64,
    is_reliable: bool,
}

/// A shared handle to the simulated network.
#[derive(Clone, Default)]
pub(crate) struct SimRaftNetwork(Arc<Mutex<SimNetworkState>>);

impl SimRaftNetwork {
    fn state(&self) -> MutexGuard<'_, SimNetworkState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a new incarnation of a member and returns its number.
    pub(crate) fn start_incarnation(&self, number: u64) -> u64 {
        let mut state = self.state();
        let incarnation = state.incarnations.entry(number).or_default();
        *incarnation += 1;
        *incarnation
    }

    pub(crate) fn end_incarnation(&self, number: u64) {
        let mut state = self.state();
        state.members.remove(&number);
        *state.incarnations.entry(number).or_default() += 1;
    }

    pub(crate) fn register(&self, number: u64, endpoint: SimEndpoint) {
        self.state().members.insert(number, endpoint);
    }

    /// Splits the members into two random partitions for `time`.
    pub(crate) fn partition(&self, members: &BTreeSet<u64>, time: Duration) {
        self.cut_off(members.iter().copied().filter(|_| with_probability(50)).collect(), time);
    }

    /// Separates `part` from the other members for `time`.
    pub(crate) fn cut_off(&self, part: BTreeSet<u64>, time: Duration) {
        let id = {
            let mut state = self.state();
            state.partition = part;
            state.partition_id += 1;
            state.partition_id
        };
        let links = self.clone();
        SeededRuntime::spawn(async move {
            SeededRuntime::sleep(time).await;
            let mut state = links.state();
            if state.partition_id == id {
                state.partition.clear();
            }
        });
    }

    /// Heals the partition and stops dropping messages.
    pub(crate) fn heal(&self) {
        let mut state = self.state();
        state.partition.clear();
        state.partition_id += 1;
        state.is_reliable = true;
    }
}

/// Creates the Raft clients for one incarnation of a member.
#[derive(Clone)]
pub(crate) struct SimClientFactory {
    from: u64,
    incarnation: u64,
    links: SimRaftNetwork,
    unsynced: Unsynced,
}

impl SimClientFactory {
    pub(crate) fn of(from: u64, incarnation: u64, links: SimRaftNetwork, unsynced: Unsynced) -> Self {
        Self { from, incarnation, links, unsynced }
    }
}

impl RaftNetworkFactory<Types> for SimClientFactory {
    type Network = SimRaftClient;

    async fn new_client(&mut self, to: u64, _: &EmptyNode) -> SimRaftClient {
        SimRaftClient { route: SimRoute { source: self.clone(), to } }
    }
}

impl VoterLinks for SimClientFactory {
    fn poll(&self, to: u64) -> BoxFuture<'static, Option<VoterStance>> {
        let route = SimRoute { source: self.clone(), to };
        Box::pin(async move {
            route.call(|peer| async move { peer.timer.stance(true).await.ok_or(()) }).await.ok()
        })
    }

    fn round_trip(&self) -> Duration {
        Duration::from_micros(DELAY_US_MAX)
    }

    fn may_lead(&self) -> bool {
        true
    }
}

/// The route to one peer.
struct SimRoute {
    source: SimClientFactory,
    to: u64,
}

/// The Raft client for one peer.
pub(crate) struct SimRaftClient {
    route: SimRoute,
}

fn unreachable(reason: &str) -> Unreachable<Types> {
    Unreachable::new(&io::Error::other(reason.to_owned()))
}

impl SimRoute {
    /// Simulates the transit of one message, and returns the peer unless the message is lost.
    async fn transmit(&self) -> Result<SimEndpoint, Unreachable<Types>> {
        SeededRuntime::sleep(Duration::from_micros(random_in(50..=DELAY_US_MAX))).await;
        let SimClientFactory { from, incarnation, links, .. } = &self.source;
        let is_lost = with_probability(LOST_PERCENT);
        let state = links.state();
        let is_cut = state.partition.contains(from) != state.partition.contains(&self.to);
        if is_cut || (is_lost && !state.is_reliable) || state.incarnations.get(from) != Some(incarnation) {
            return Err(unreachable("the message is lost"));
        }
        state.members.get(&self.to).cloned().ok_or_else(|| unreachable("the member is down"))
    }

    fn peer_incarnation(&self) -> Option<u64> {
        self.source.links.state().incarnations.get(&self.to).copied()
    }

    async fn call<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        request: impl FnOnce(SimEndpoint) -> F,
    ) -> Result<T, Unreachable<Types>> {
        let endpoint = self.transmit().await?;
        let incarnation = self.peer_incarnation();
        let response = request(endpoint).await.map_err(|_| unreachable("it has stopped"))?;
        self.transmit().await?;
        // Drop the response if the peer has crashed in the meantime.
        if incarnation == self.peer_incarnation() { Ok(response) } else { Err(unreachable("it has crashed")) }
    }
}

type RpcResult<T> = Result<T, RPCError<Types>>;

/// Ends `call` after the time that openraft suggests.
async fn in_time<T>(
    option: &RPCOption,
    call: impl Future<Output = Result<T, Unreachable<Types>>> + Send,
) -> RpcResult<T> {
    let response = SeededRuntime::timeout(option.hard_ttl(), call).await;
    Ok(response.map_err(NetworkError::from_string)??)
}

impl RaftNetworkV2<Types> for SimRaftClient {
    type SnapshotData = Vec<u64>;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> RpcResult<AppendResult<Types>> {
        if !group::is_contiguous(&request) {
            return Err(unreachable("the entries that the member lacks were purged").into());
        }
        let send = async {
            self.route.source.unsynced.until_sendable(&request).await?;
            self.route
                .call(|SimEndpoint { raft, .. }| async move { raft.append_entries(request).await })
                .await
        };
        in_time(&option, send).await
    }

    fn stream_append<S>(
        &mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'_, RpcResult<BoxStream<'_, RpcResult<AppendResult<Types>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        stream_append_sequential(self, group::throttle_commits(requests), option)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> RpcResult<VoteResponse<Types>> {
        let answer = |SimEndpoint { raft, .. }| async move { group::answer_vote(&raft, request).await };
        in_time(&option, self.route.call(answer)).await
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(RETRY_DELAY)))
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let installed = self.route.call(|SimEndpoint { raft, disk, .. }| async move {
            disk.record_pending_snapshot(&snapshot).await;
            raft.install_full_snapshot(vote, snapshot).await
        });
        Ok(installed.await?)
    }
}
