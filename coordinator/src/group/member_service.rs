//! Serves and sends the requests between the coordinators of a group: Raft messages, membership changes, and
//! transfers of the files that the ledger refers to.

use std::{
    collections::BTreeSet,
    sync::{
        Arc, OnceLock, PoisonError, RwLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use group::{Group, GroupCaller, GroupError, Member};
use ledger::unix_now_ms;
use record::ledger::KeyChanged;
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, timeout},
};
use tracing::{debug, info};
use transport::{
    Backoff, Connection, FrameError, Opening, Stream, address_list, blob, known_roster::KnownRoster, task,
};
use wire::{
    codec,
    cosigned::Cosigned,
    group::{GroupRequest, GroupResponse},
    health::Health,
    identity::{NodeId, SecretKey},
    key_request::{KeyRequest, KeyResponse},
    limits::{ENTRY_LEVEL, GROUP_MEMBERS_MAX},
    merkle::TreeRoot,
    message::{BlobName, Hello, Introduction, Request, Welcome},
    peer::{GossipMessage, PeerStatus, RosterEntry},
    status::MemberStatus,
};

use super::{
    cosigning,
    entry_levels::EntryLevels,
    member_calls::{call, other_members},
    recovery::GenerationKeeper,
    rotation::{self, RotationHost, RotationState},
    steward::LinkServer,
    tcp_entries::TcpEntries,
};
use crate::server::{
    acceptor::{CoordinatorRole, HelloRejection, refuse},
    admission::Admission,
    client_link::{self, ClientRequestError, listing, standby},
    files::FileKeeper,
    history,
    local_ledger::LocalLedger,
    member_group::{AdmittedPeer, MemberChangeError, MemberFuture, MemberGroup, RotationError},
    outcomes::AcceptedOutcomes,
    room::RoomGate,
};

/// The maximum number of concurrent requests per member.
const REQUESTS_MAX: u32 = 64;
/// How long one attempt to replicate a file to a member keeps retrying.
const REPLICATE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the members may take to confirm this coordinator's leadership.
const LEADERSHIP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a member may take to respond before it counts as away.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a member may take to catch up before its promotion is refused.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
/// The size limit for an encoded list of file names, enough for a million.
const NAMES_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// How long a member may take to list its files.
const NAMES_TIMEOUT: Duration = Duration::from_secs(10);

const NO_PREFIX: &str = "its ledger is not a prefix of the group's: it has run alone, or the group has lost entries; \
                         start it with an empty --state-dir to join";

/// This coordinator's handle to its group.
#[derive(Clone)]
struct MemberHandle {
    group: Group,
    /// The member's own key, for cosigning.
    key: Option<SecretKey>,
}

/// This coordinator's endpoint for the other members.
pub(super) struct MemberService {
    /// Admits coordinators that have the group's key or a coordinator token.
    admission: Admission,
    rotation: RotationState,
    /// Set when the coordinator stops to take a new key.
    pub(super) is_changing_key: AtomicBool,
    pub(super) tcp: TcpEntries,
    pub(super) disk: LocalLedger,
    pub(super) files: FileKeeper,
    /// Set before the first connection is accepted.
    pub(super) generations: OnceLock<Arc<GenerationKeeper>>,
    /// `None` while this coordinator is standalone.
    membership: RwLock<Option<MemberHandle>>,
    /// Signals that another coordinator wants to join this standalone coordinator.
    join_requests: mpsc::Sender<()>,
    pub(super) role: watch::Receiver<CoordinatorRole>,
    pub(super) health: watch::Sender<Health>,
    room: RoomGate,
    /// Whether the last answer of every other member said that it can decode the entries about units.
    pub(super) members_read_units: AtomicBool,
    /// Whether the last answer of some member said that it cannot decode the entries about participants.
    pub(super) has_member_without_participants: AtomicBool,
    /// The entry level that each other member has last named. One that is away and has never answered has 0.
    pub(super) entry_levels: watch::Sender<EntryLevels>,
    roster: KnownRoster,
    /// Serves the links of peers. It is that of the last term in which this coordinator has led.
    pub(super) links: watch::Sender<Option<LinkServer>>,
}

impl MemberService {
    pub(super) fn new(
        rotation: RotationState,
        tcp: TcpEntries,
        disk: &LocalLedger,
        join_requests: mpsc::Sender<()>,
        role: watch::Receiver<CoordinatorRole>,
        roster: KnownRoster,
    ) -> Arc<Self> {
        let files = FileKeeper::new(disk.reader().clone());
        let admission = Admission::new(rotation.key.clone());
        let disk = disk.clone();
        Arc::new(Self {
            admission,
            rotation,
            is_changing_key: AtomicBool::new(false),
            tcp,
            disk,
            files,
            generations: OnceLock::new(),
            membership: RwLock::default(),
            join_requests,
            role,
            health: watch::Sender::default(),
            room: RoomGate::default(),
            members_read_units: AtomicBool::new(false),
            has_member_without_participants: AtomicBool::new(false),
            entry_levels: watch::Sender::default(),
            roster,
            links: watch::Sender::new(None),
        })
    }

    /// Returns the address that this coordinator advertises.
    pub(super) fn address(&self) -> String {
        address_list::udp_of(&self.tcp.own().borrow()).to_owned()
    }

    pub(super) fn set_group(&self, group: Group, key: Option<SecretKey>) {
        *self.membership.write().unwrap_or_else(PoisonError::into_inner) = Some(MemberHandle { group, key });
    }

    pub(super) fn clear_group(&self) {
        *self.membership.write().unwrap_or_else(PoisonError::into_inner) = None;
    }

    fn membership(&self) -> Option<MemberHandle> {
        self.membership.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn group(&self) -> Option<Group> {
        self.membership().map(|handle| handle.group)
    }

    /// Returns the open connections to the other members.
    pub(super) fn connections(&self) -> Vec<Connection> {
        let Some(group) = self.group() else { return Vec::new() };
        other_members(&group).iter().filter_map(|member| group.connection(member)).collect()
    }

    async fn serve(self: Arc<Self>, connection: Connection, mut control: Stream, hello: Hello) {
        if !self.admission.is_owner(connection.peer())
            && self.roster.key_chain().has_retired(connection.peer())
            && let Some(generations) = self.generations.get()
        {
            // The caller asks again.
            let _ = generations.serve_retired(&connection).await;
            return;
        }
        if let Err(error) = self.admission.check(connection.peer(), &hello) {
            return refuse(&connection, control, HelloRejection::of(&error)).await;
        }
        connection.allow_streams(REQUESTS_MAX);
        let coordinators = self.group().map_or_default(|group| group.views().now().addresses());
        let welcome =
            Welcome::Accepted { operator: String::new(), heartbeat_ms: 0, coordinators, knows_pauses: true };
        if control.writer.send(&welcome).await.is_err() {
            return;
        }
        let caller = Arc::new(GroupCaller::new(connection.clone()));
        while let Ok(stream) = connection.accept_stream().await {
            let this = Arc::clone(&self);
            let caller = Arc::clone(&caller);
            task::spawn(async move {
                if let Err(error) = this.handle_request(stream, &caller).await {
                    debug!(%error, "a request from a member was not answered");
                }
            });
        }
        drop(control);
    }

    async fn handle_request(
        &self,
        mut stream: Stream,
        caller: &GroupCaller,
    ) -> Result<(), ClientRequestError> {
        let connection = caller.connection();
        let is_member = self.admission.is_owner(connection.peer());
        let request = match stream.opening().await? {
            Opening::Group(request) => request,
            Opening::Blob(request) if is_member => {
                return Ok(blob::serve(stream, request, &self.files).await.map(drop)?);
            }
            Opening::Request(Request::FollowLedger { copy, awaited_bytes, .. }) if is_member => {
                let ledger = self.disk.reader().clone();
                let outcomes = Arc::new(AcceptedOutcomes::open(ledger.clone())?);
                let source = standby::StandbySource { ledger, outcomes, progress: self.disk.progress() };
                return standby::follow(&mut stream, copy, awaited_bytes, connection, source).await;
            }
            Opening::Request(Request::Health) if is_member => {
                stream.writer.feed(&wire::message::Response::Health(self.health().into())).await?;
                return Ok(stream.writer.finish().await?);
            }
            Opening::Request(Request::Ledger) if is_member => {
                return client_link::send_ledger(&mut stream, self.disk.reader()).await;
            }
            Opening::Request(Request::Archive { directory, before_ms }) if is_member => {
                return listing::archive(&mut stream, directory, before_ms, self.disk.reader()).await;
            }
            Opening::Request(Request::FindJob(text)) if is_member => {
                return listing::find_job(&mut stream, text, self.disk.reader()).await;
            }
            Opening::Request(Request::List(selection)) if is_member => {
                return listing::list(&mut stream, selection, self.disk.reader()).await;
            }
            Opening::Control(Hello { introduction: Introduction::Gossip, .. }) if is_member => {
                if let GossipMessage::Roster(signed) = stream.reader.require_within(RESPONSE_TIMEOUT).await?
                    && let Err(error) = self.roster.offer(signed)
                {
                    debug!(%error, "the leader's roster was not taken");
                }
                return Ok(());
            }
            _ => return Err(ClientRequestError::NoRequest),
        };
        let response = match request {
            GroupRequest::Key => GroupResponse::Key(self.admission.key().seed()),
            _ if !is_member => GroupResponse::Refused("this request needs the key of the group".to_owned()),
            GroupRequest::Log { length_bytes } => {
                let reader = &mut stream.reader;
                let reading = self.group().map(|group| group.read_message(caller, reader, length_bytes));
                let message = match reading {
                    Some(reading) => Some(reading.await?),
                    None => None,
                };
                match self.group().zip(message) {
                    Some((group, message)) => group
                        .handle_message(caller, &message)
                        .await
                        .map_or_else(|error| refused(&error), GroupResponse::Log),
                    None => GroupResponse::Refused("this coordinator belongs to no group".to_owned()),
                }
            }
            GroupRequest::Admit { member, address, ledger, votes } => {
                if self.has_prefix(ledger).await {
                    self.admit(member, &connection.understood_address(&address), votes).await
                } else {
                    GroupResponse::Refused(NO_PREFIX.to_owned())
                }
            }
            GroupRequest::Keep { file, from } => self.fetch_from_member(file, from).await,
            GroupRequest::Greet(greeting) => {
                self.group().map_or(GroupResponse::Wait, |group| group.answer_greeting(caller, &greeting))
            }
            GroupRequest::Probe { member, address } => self.answer_probe(caller, member, &address),
            GroupRequest::Campaign { term } => {
                if let Some(group) = self.group().filter(|group| group.is_leader(caller)) {
                    group.campaign(term).await;
                }
                GroupResponse::Done
            }
            GroupRequest::Generation(request) => match self.generations.get() {
                Some(generations) => generations.answer(request, connection).await,
                None => GroupResponse::Wait,
            },
            GroupRequest::Files => return self.send_file_list(stream).await,
            GroupRequest::Memory(_) => history::snapshot_response(),
            GroupRequest::Cosign(tree) => match self.membership() {
                Some(MemberHandle { group, key }) => {
                    cosigning::sign(&group, key.as_ref(), &self.disk, tree).await
                }
                None => GroupResponse::Refused("this coordinator belongs to no group".to_owned()),
            },
        };
        stream.writer.feed(&response).await?;
        Ok(stream.writer.finish().await?)
    }

    fn answer_probe(&self, caller: &GroupCaller, member: u64, address: &str) -> GroupResponse {
        let moved = self.group().and_then(|group| {
            group.note_probe(caller, member, address);
            group.moved_members().into_iter().find(|moved| moved.number == member)
        });
        GroupResponse::Probed {
            now_ms: unix_now_ms(),
            moved_to: moved.map(|moved| moved.address),
            disk: self.health.borrow().disk,
            reads_units: true,
            reads_participants: true,
            entry_level: ENTRY_LEVEL,
            tcp: self.tcp.own_tcp(),
        }
    }

    /// Returns whether a joining member's ledger is a prefix of the local one. It is not if that member has run
    /// standalone since copying it. One that ends among the expired entries will be replaced.
    async fn has_prefix(&self, ledger: TreeRoot) -> bool {
        cosigning::compare(self.disk.reader(), ledger)
            .await
            .is_some_and(|found| found != cosigning::TreeComparison::Differs)
    }

    /// Adds a member that already has a copy of the ledger.
    async fn admit(&self, member: u64, address: &str, votes: bool) -> GroupResponse {
        if let Some(generations) = self.generations.get()
            && generations.is_revoked(member).await
        {
            return GroupResponse::Refused("this coordinator is revoked".to_owned());
        }
        let Some(group) = self.group() else {
            if address_list::is_unspecified(&self.address()) {
                let reason = format!(
                    "that coordinator advertises the address {}, which other machines cannot use; \
                     start it with --advertise HOST:PORT",
                    self.address()
                );
                return GroupResponse::Refused(reason);
            }
            info!(%address, "another coordinator is joining; founding a group");
            // If the channel is full, a request is already pending.
            let _ = self.join_requests.try_send(());
            return GroupResponse::Wait;
        };
        let members = group.views().now().members;
        if members.len() >= GROUP_MEMBERS_MAX && members.iter().all(|known| known.address != address) {
            let reason = format!("there are {GROUP_MEMBERS_MAX} coordinators already, which is the limit");
            return GroupResponse::Refused(reason);
        }
        let admitted = async {
            group.admit(member, address, votes).await?;
            for replaced in self.replaced_by(&group, member, address) {
                group.remove(replaced).await?;
            }
            Ok(())
        };
        match admitted.await {
            Ok(()) => {
                info!(%address, "another coordinator shares the ledger");
                GroupResponse::Done
            }
            Err(GroupError::NotLeader | GroupError::NoQuorum | GroupError::Busy) => GroupResponse::Wait,
            Err(error) => refused(&error),
        }
    }

    /// Returns the absent members that were started with `serve` at the address of the new `member`, which is how such a
    /// member returns after the loss of its disk. The steward replaces absent peers, by their keys.
    fn replaced_by(&self, group: &Group, member: u64, address: &str) -> Vec<u64> {
        let recorded = group.views().recorded();
        let was_there = |number: u64| recorded.get(&number).is_some_and(|recorded| recorded == address);
        let newest = self.roster.newest();
        let is_peer = |number: u64| {
            let mut entries = newest.iter().flat_map(|newest| &newest.roster.entries);
            entries.any(|entry| entry.member == Some(number) && entry.key.is_some())
        };
        let moved = group.moved_members();
        let has_moved = |number: u64| moved.iter().any(|moved| moved.number == number);
        // A member of an earlier version also asks for admission after it has moved.
        if !was_there(member) {
            return Vec::new();
        }
        let others = other_members(group).into_iter().map(|other| other.number);
        others
            .filter(|&other| other != member && was_there(other) && !is_peer(other) && !has_moved(other))
            .collect()
    }

    /// Fetches a file from member `from` and stores it.
    async fn fetch_from_member(&self, file: BlobName, from: u64) -> GroupResponse {
        let Some(group) = self.group() else { return GroupResponse::Wait };
        let members = group.views().now().members;
        let member = members.iter().find(|member| member.number == from);
        let Some(connection) = member.and_then(|member| group.connection(member)) else {
            return GroupResponse::Wait;
        };
        match self.files.keep(file, &connection).await {
            Ok(true) => GroupResponse::Done,
            Ok(false) => GroupResponse::Refused("the member does not have the file".to_owned()),
            Err(error) => GroupResponse::Refused(error.to_string()),
        }
    }

    async fn send_file_list(&self, mut stream: Stream) -> Result<(), ClientRequestError> {
        let files = self.files.clone();
        let names = task::spawn_blocking(move || files.present()).await;
        let names = match names {
            Ok(names) => codec::encode(&names),
            Err(error) => {
                stream.writer.send(&GroupResponse::Refused(error.to_string())).await?;
                return Ok(stream.writer.finish().await?);
            }
        };
        stream
            .writer
            .send(&GroupResponse::Files { length_bytes: names.len() as u64, is_complete: false })
            .await?;
        stream.writer.send_bytes(Bytes::from(names)).await?;
        Ok(stream.writer.finish().await?)
    }

    /// Lists the peers as a follower knows them. It hears from members, but from no spare.
    fn peers_from_roster(&self) -> Vec<PeerStatus> {
        let Some(newest) = self.roster.newest() else { return Vec::new() };
        let members = self.members();
        let status = |entry: &RosterEntry| {
            let member = members.iter().find(|member| Some(member.number) == entry.member);
            PeerStatus {
                entry: RosterEntry {
                    address: address_list::udp_of(&entry.address).to_owned(),
                    ..entry.clone()
                },
                leads: member.is_some_and(|member| member.leads),
                reached: member.is_some_and(|member| member.reached),
                round_trip_us: None,
                sent_bytes: None,
                received_bytes: None,
                obstacle: None,
                delay: None,
            }
        };
        newest.roster.entries.iter().map(status).collect()
    }

    /// Fetches the files that open jobs need and this coordinator lacks. A file that was ever stored is on a majority,
    /// so it is enough that a majority answers. A member that does not respond within `patience` counts as
    /// unreachable. Returns `false` if a file is missing and too few members have answered.
    pub(super) async fn restore_open_jobs(&self, patience: Duration) -> bool {
        let Some(group) = self.group() else { return true };
        let voters: Vec<Member> = other_members(&group).into_iter().filter(|member| member.votes).collect();
        let sources = voters.iter().filter_map(|member| group.connection(member)).collect();
        // If the ledger cannot be read, the term fails to begin and says why.
        let restoration = self.files.restore_open_jobs(sources, patience).await.unwrap_or_default();
        restoration.missing.is_empty() || restoration.answers >= voters.len().div_ceil(2)
    }
}

fn refused(error: &GroupError) -> GroupResponse {
    GroupResponse::Refused(error.to_string())
}

fn is_member(group: &Group, member: &Member) -> bool {
    group.views().now().members.iter().any(|known| known.number == member.number)
}

/// Converts the result of an operation on the member at `address` into an error for the operator.
/// `Ok(false)` means that no member has that address.
fn describe_result(
    group: &Group,
    address: &str,
    done: Result<bool, GroupError>,
) -> Result<(), MemberChangeError> {
    match done {
        Ok(true) => Ok(()),
        Ok(false) => {
            let members = group.views().now().addresses();
            Err(MemberChangeError::UnknownAddress { address: address.to_owned(), members })
        }
        Err(error) => Err(MemberChangeError::Raft(error.into())),
    }
}

async fn list_member_files(connection: &Connection) -> Result<BTreeSet<BlobName>, FrameError> {
    let mut stream = connection.send_request(&Opening::Group(GroupRequest::Files), Vec::new()).await?;
    match stream.reader.require_within(NAMES_TIMEOUT).await? {
        GroupResponse::Files { length_bytes, .. } => {
            let names = stream.reader.exact_bytes(length_bytes, NAMES_BYTES_MAX, NAMES_TIMEOUT).await?;
            Ok(codec::decode("names of files", &names, names.len())?)
        }
        _ => Err(FrameError::Ended { what: "list of files" }),
    }
}

/// Asks a member to fetch a file, and returns whether it did so in time. An unreachable member fetches the
/// file later, when it finds that the log needs it.
async fn replicate_to_member(group: Group, member: Member, file: BlobName) -> (Member, bool) {
    let from = group.member();
    let started = Instant::now();
    let mut backoff = Backoff::between_ms(50, 400);
    while started.elapsed() < REPLICATE_TIMEOUT && is_member(&group, &member) {
        if let Some(connection) = group.connection(&member) {
            match call(&connection, GroupRequest::Keep { file, from }).await {
                Ok(GroupResponse::Done) => return (member, true),
                answer => debug!(?answer, address = %member.address, "a member did not fetch a file"),
            }
        }
        backoff.wait().await;
    }
    (member, false)
}

impl RotationHost for MemberService {
    fn rotation(&self) -> &RotationState {
        &self.rotation
    }

    fn disk(&self) -> &LocalLedger {
        &self.disk
    }

    fn group(&self) -> Option<Group> {
        Self::group(self)
    }

    fn leads(&self) -> bool {
        self.role.borrow().context.is_some()
    }

    fn may_give_up_ledger(&self) -> bool {
        self.generations.get().is_some_and(|generations| generations.may_give_up_ledger())
    }
}

impl MemberGroup for MemberService {
    fn serve_member(
        self: Arc<Self>,
        connection: Connection,
        control: Stream,
        hello: Hello,
    ) -> MemberFuture<()> {
        Box::pin(self.serve(connection, control, hello))
    }

    fn serve_link(&self, peer: AdmittedPeer) -> MemberFuture<()> {
        let links = self.links.borrow().clone();
        Box::pin(async move {
            if let Some(links) = links {
                links.serve(peer).await;
            }
        })
    }

    fn peers(self: Arc<Self>) -> MemberFuture<Vec<PeerStatus>> {
        let leads = self.role.borrow().context.is_some();
        let links = self.links.borrow().clone().filter(|_| leads);
        Box::pin(async move {
            let measured = match links {
                Some(links) => links.statuses().await,
                None => None,
            };
            measured.unwrap_or_else(|| self.peers_from_roster())
        })
    }

    fn roster(&self) -> &KnownRoster {
        &self.roster
    }

    fn prepare_key_change(self: Arc<Self>) -> MemberFuture<Result<KeyChanged, RotationError>> {
        Box::pin(rotation::prepare(self))
    }

    fn answer_about_key(
        self: Arc<Self>,
        sender: NodeId,
        request: KeyRequest,
    ) -> MemberFuture<Vec<KeyResponse>> {
        Box::pin(rotation::answer(self, sender, request))
    }

    fn confirm_leadership(&self) -> MemberFuture<bool> {
        let Some(group) = self.group() else {
            return Box::pin(std::future::ready(self.health.borrow().superseded.is_none()));
        };
        let role = self.role.clone();
        let limit = group.extend_timeout(LEADERSHIP_TIMEOUT);
        let leads = async move {
            let mut backoff = Backoff::between_ms(10, 50);
            loop {
                match group.confirm_read().await {
                    // A member that was elected again publishes the new term only once the old term's core has stopped.
                    Ok(()) if group.views().now().term == role.borrow().leader_status.term => return true,
                    // A member that has just joined may not be connected yet.
                    Ok(()) | Err(GroupError::NoQuorum) => backoff.wait().await,
                    Err(_) => return false,
                }
            }
        };
        Box::pin(async move { timeout(limit, leads).await.unwrap_or(false) })
    }

    fn replicate_file(&self, file: BlobName) -> MemberFuture<()> {
        let Some(group) = self.group() else { return Box::pin(std::future::ready(())) };
        Box::pin(async move {
            let members = other_members(&group);
            // Together with this coordinator, `needed` voters form a majority.
            let needed = members.iter().filter(|member| member.votes).count().div_ceil(2);
            let mut attempts = JoinSet::new();
            for member in members {
                attempts.spawn(replicate_to_member(group.clone(), member, file));
            }
            let mut copies = 0;
            while copies < needed
                && let Some(joined) = attempts.join_next().await
            {
                match joined {
                    Ok((member, true)) => copies += usize::from(member.votes),
                    // Retry, because nothing that depends on the file may be reported before a majority has
                    // it.
                    Ok((member, false)) if group.views().now().leads && is_member(&group, &member) => {
                        attempts.spawn(replicate_to_member(group.clone(), member, file));
                    }
                    _ => {}
                }
            }
            // Replication to the remaining members continues in the background.
            attempts.detach_all();
        })
    }

    fn restore_files(&self, files: BTreeSet<BlobName>) -> MemberFuture<()> {
        let keeper = self.files.clone();
        let sources = self.connections();
        Box::pin(async move {
            if !sources.is_empty() {
                keeper.restore(keeper.unsound(files).await, sources, RESPONSE_TIMEOUT).await;
            }
        })
    }

    fn cosign(&self, tree: TreeRoot) -> MemberFuture<Option<Cosigned>> {
        let Some(MemberHandle { group, key }) = self.membership() else {
            return Box::pin(std::future::ready(None));
        };
        let disk = self.disk.clone();
        Box::pin(async move { cosigning::collect_signatures(&group, key, &disk, tree).await })
    }

    fn members(&self) -> Vec<MemberStatus> {
        let Some(group) = self.group() else { return Vec::new() };
        let views = group.views();
        let view = views.now();
        let behind = views.lags();
        let health = self.health();
        let status = |member: Member| MemberStatus {
            number: member.number,
            leads: view.leader == Some(member.number)
                && !(view.leads && health.majority_lost)
                && !health.away.contains(&member.address),
            votes: member.votes,
            term: view.term,
            behind: behind.iter().find(|(number, _)| *number == member.number).map_or(0, |(_, count)| *count),
            reached: member.number == group.member()
                || group.connection(&member).is_some() && !health.away.contains(&member.address),
            address: member.address,
        };
        view.members.iter().cloned().map(status).collect()
    }

    fn health(&self) -> Health {
        self.health.borrow().clone()
    }

    fn room(&self) -> &RoomGate {
        &self.room
    }

    fn none_rejects_participants(&self) -> bool {
        !self.has_member_without_participants.load(Ordering::Relaxed)
    }

    fn entry_level(&self) -> Option<u32> {
        let others = self.group().map_or_default(|group| other_members(&group));
        let levels = self.entry_levels.borrow();
        others.iter().try_fold(ENTRY_LEVEL, |lowest, member| Some(lowest.min(*levels.get(&member.number)?)))
    }

    fn all_read_units(&self) -> bool {
        self.members_read_units.load(Ordering::Relaxed)
            || self.membership.read().unwrap_or_else(PoisonError::into_inner).is_none()
    }

    fn hand_over(&self, address: &str) -> Result<(), MemberChangeError> {
        let group = self.group().ok_or(MemberChangeError::NoGroup)?;
        let view = group.views().now();
        let Some(successor) = view.members.into_iter().find(|member| member.address == address) else {
            return describe_result(&group, address, Ok(false));
        };
        if successor.number == group.member() {
            return Ok(());
        }
        if !successor.votes {
            return Err(MemberChangeError::NoVote(address.to_owned()));
        }
        let connection = group.connection(&successor).filter(|_| !self.health().away.contains(address));
        let connection = connection.ok_or_else(|| MemberChangeError::SuccessorAway(address.to_owned()))?;
        task::spawn(async move {
            let ask_to_campaign =
                async { drop(call(&connection, GroupRequest::Campaign { term: view.term }).await) };
            group.hand_over(successor.number, Box::pin(ask_to_campaign)).await;
        });
        Ok(())
    }

    fn dismiss(&self, address: String) -> MemberFuture<Result<(), MemberChangeError>> {
        let Some(group) = self.group() else {
            return Box::pin(std::future::ready(Err(MemberChangeError::NoGroup)));
        };
        Box::pin(async move { describe_result(&group, &address, group.dismiss(&address).await) })
    }

    fn promote(&self, address: String) -> MemberFuture<Result<(), MemberChangeError>> {
        let Some(group) = self.group() else {
            return Box::pin(std::future::ready(Err(MemberChangeError::NoGroup)));
        };
        let files = self.files.clone();
        Box::pin(async move {
            let members = group.views().now().members;
            let Some(member) = members.into_iter().find(|member| member.address == address) else {
                return describe_result(&group, &address, Ok(false));
            };
            if member.votes {
                return Ok(());
            }
            // An unreachable voter could block the quorum, and a connection can outlive the member for a while,
            // so require a response.
            let theirs = match group.connection(&member) {
                Some(connection) => {
                    timeout(RESPONSE_TIMEOUT, list_member_files(&connection)).await.ok().and_then(Result::ok)
                }
                None => None,
            };
            let Some(theirs) = theirs else {
                return Err(MemberChangeError::LearnerAway(address));
            };
            // Once the member votes, the others may leave, so it must have every file first.
            let ours = files.needed_and_present().await?;
            let caught_up = timeout(CATCH_UP_TIMEOUT, group.wait_caught_up(member.number)).await;
            if !ours.is_subset(&theirs) || caught_up.is_err() {
                return Err(MemberChangeError::CatchingUp(address));
            }
            // Spawned so that the membership change completes even if the requester disconnects.
            let promoted = tokio::spawn({
                let group = group.clone();
                async move { group.promote(member.number).await.map(|()| true) }
            });
            let promoted = promoted.await?;
            describe_result(&group, &address, promoted)
        })
    }
}
