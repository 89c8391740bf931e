//! Serves and sends the requests between the coordinators of a group: Raft messages, membership changes, and
//! transfers of the files that the ledger refers to.

use std::{
    collections::BTreeSet,
    io,
    net::SocketAddr,
    path::Path,
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};

use bytes::Bytes;
use group::{Group, GroupError, Member};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, timeout},
};
use tracing::{debug, info, warn};
use transport::{Backoff, Connection, FrameError, Opening, Stream, blob, task};
use wire::{
    codec,
    cosigned::Cosigned,
    group::{GroupRequest, GroupResponse},
    health::Health,
    identity::SecretKey,
    limits::GROUP_MEMBERS_MAX,
    merkle::TreeRoot,
    message::{BlobName, Hello, Request, Welcome},
    status::MemberStatus,
};

use super::{
    cosigning,
    files::SharedFiles,
    peers::{ask, others},
};
use crate::{
    ledger::unix_now_ms,
    server::{
        admission::Admission,
        client_link::{self, Unanswered, listing, standby},
        colleagues::{Colleagues, Later},
        disk::Disk,
        doors::{Duty, Refusal, refuse},
    },
};

/// The maximum number of concurrent requests per peer.
const QUESTIONS_MAX: u32 = 64;
/// How long one attempt to replicate a file to a member keeps retrying.
const OFFERED_FOR: Duration = Duration::from_secs(30);
/// How long the peers may take to confirm this coordinator's leadership.
const LEADING_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a member may take to respond before its promotion is refused.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a member may take to catch up before its promotion is refused.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The size limit for an encoded list of file names, enough for a million.
const NAMES_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// How long a member may take to list its files.
const NAMES_TIMEOUT: Duration = Duration::from_secs(10);

/// This coordinator's handle to its group.
#[derive(Clone)]
struct Place {
    group: Group,
    /// The member's own key, for cosigning.
    key: Option<SecretKey>,
}

/// This coordinator's endpoint for its peers.
pub(super) struct Circle {
    /// Admits peers that have the group's key or a coordinator token.
    admission: Admission,
    /// The address that this coordinator advertises.
    pub(super) address: String,
    pub(super) disk: Disk,
    files: SharedFiles,
    /// `None` while this coordinator is standalone.
    place: RwLock<Option<Place>>,
    /// Signals that a peer wants to join this standalone coordinator.
    wishes: mpsc::Sender<()>,
    pub(super) duty: watch::Receiver<Duty>,
    pub(super) health: watch::Sender<Health>,
}

impl Circle {
    pub(super) fn new(
        key: &SecretKey,
        (address, state_dir): (&str, &Path),
        disk: &Disk,
        wishes: mpsc::Sender<()>,
        duty: watch::Receiver<Duty>,
    ) -> Arc<Self> {
        let files = SharedFiles::new(state_dir, disk.reader().clone());
        let (admission, address, disk) = (Admission::new(key.clone()), address.to_owned(), disk.clone());
        Arc::new(Self {
            admission,
            address,
            disk,
            files,
            place: RwLock::default(),
            wishes,
            duty,
            health: watch::Sender::default(),
        })
    }

    pub(super) fn enter(&self, group: Group, key: Option<SecretKey>) {
        *self.place.write().unwrap_or_else(PoisonError::into_inner) = Some(Place { group, key });
    }

    fn place(&self) -> Option<Place> {
        self.place.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn group(&self) -> Option<Group> {
        self.place().map(|place| place.group)
    }

    pub(super) fn files(&self) -> SharedFiles {
        self.files.clone()
    }

    async fn serve(self: Arc<Self>, connection: Connection, mut conversation: Stream, hello: Hello) {
        if let Err(error) = self.admission.check(connection.peer(), &hello) {
            return refuse(&connection, conversation, Refusal::of(&error)).await;
        }
        connection.allow_streams(QUESTIONS_MAX);
        let coordinators = self.group().map(|group| group.views().now().addresses()).unwrap_or_default();
        let welcome = Welcome::Accepted { operator: String::new(), heartbeat_ms: 0, coordinators };
        if conversation.writer.send(&welcome).await.is_err() {
            return;
        }
        while let Ok(stream) = connection.accept_stream().await {
            let (here, connection) = (Arc::clone(&self), connection.clone());
            task::spawn(async move {
                if let Err(error) = here.answer(stream, &connection).await {
                    debug!(%error, "a request from a peer was not answered");
                }
            });
        }
        drop(conversation);
    }

    async fn answer(&self, mut stream: Stream, connection: &Connection) -> Result<(), Unanswered> {
        let is_member = self.admission.is_owner(connection.peer());
        let request = match stream.opening().await? {
            Opening::Group(request) => request,
            Opening::Blob(request) if is_member => {
                return Ok(blob::serve(stream, request, &self.files).await.map(drop)?);
            }
            Opening::Request(Request::FollowLedger { copy, awaited_bytes }) if is_member => {
                let source = self.files.source(self.disk.progress())?;
                return standby::follow(&mut stream, (copy, awaited_bytes), connection, source).await;
            }
            Opening::Request(Request::Ledger) if is_member => {
                return client_link::send_ledger(&mut stream, self.disk.reader()).await;
            }
            Opening::Request(Request::Archive { folder, before_ms }) if is_member => {
                return listing::archive(&mut stream, folder, before_ms, self.disk.reader()).await;
            }
            Opening::Request(Request::FindJob(text)) if is_member => {
                return listing::find_job(&mut stream, text, self.disk.reader()).await;
            }
            Opening::Request(Request::List(selection)) if is_member => {
                return listing::list(&mut stream, selection, self.disk.reader()).await;
            }
            _ => return Err(Unanswered::NoRequest),
        };
        let response = match request {
            GroupRequest::Key => GroupResponse::Key(self.admission.key().seed()),
            _ if !is_member => GroupResponse::Refused("this request needs the key of the group".to_owned()),
            GroupRequest::Log { length_bytes } => {
                let said = group::read(&mut stream.reader, length_bytes).await?;
                match self.group() {
                    Some(group) => {
                        group.answer(&said).await.map_or_else(|error| refused(&error), GroupResponse::Log)
                    }
                    None => GroupResponse::Refused("this coordinator belongs to no group".to_owned()),
                }
            }
            GroupRequest::Admit { member, address, ledger, votes } => match self.continues(ledger).await {
                Ok(()) => self.admit(member, &seen_from_here(&address, connection), votes).await,
                Err(reason) => GroupResponse::Refused(reason),
            },
            GroupRequest::Keep { file, from } => self.keep(file, from).await,
            GroupRequest::Probe { member, address } => {
                let moved_to = self.group().and_then(|group| {
                    let moved_to = group.heard_from(member, &seen_from_here(&address, connection))?;
                    record_move(&group, member, moved_to.clone());
                    Some(moved_to)
                });
                GroupResponse::Probed { now_ms: unix_now_ms(), moved_to }
            }
            GroupRequest::Campaign { term } => {
                if let Some(group) = self.group() {
                    group.campaign(term).await;
                }
                GroupResponse::Done
            }
            GroupRequest::Files => return self.tell_files(stream).await,
            // Members of older versions request a snapshot, and read the ledger instead if it is empty.
            GroupRequest::Memory(_) => GroupResponse::Memory { length_bytes: 0, entries: 0 },
            GroupRequest::Cosign(tree) => match self.place() {
                Some(Place { group, key }) => cosigning::sign((&group, key.as_ref()), &self.disk, tree).await,
                None => GroupResponse::Refused("this coordinator is alone".to_owned()),
            },
        };
        stream.writer.feed(&response).await?;
        Ok(stream.writer.finish().await?)
    }

    /// Checks that a joining member's ledger is a prefix of the local one. It is not if that member has run
    /// standalone since copying it.
    async fn continues(&self, ledger: TreeRoot) -> Result<(), String> {
        if cosigning::root(self.disk.reader(), ledger.size).await == Some(ledger) {
            return Ok(());
        }
        let reason = "its ledger is not a prefix of the group's: it has run alone, or the group has lost entries; start it \
                      with an empty --state-dir to join";
        Err(reason.to_owned())
    }

    /// Adds a member that already has a copy of the ledger.
    async fn admit(&self, member: u64, address: &str, votes: bool) -> GroupResponse {
        let Some(group) = self.group() else {
            if is_unspecified(&self.address) {
                let reason = format!(
                    "the coordinator there says that it is reached at {}, which other machines cannot use; start it with \
                     --advertise HOST:PORT",
                    self.address
                );
                return GroupResponse::Refused(reason);
            }
            info!(%address, "another coordinator is joining; founding a group");
            // If the channel is full, a request is already pending.
            let _ = self.wishes.try_send(());
            return GroupResponse::Wait;
        };
        let members = group.views().now().members;
        if members.len() >= GROUP_MEMBERS_MAX && members.iter().all(|known| known.address != address) {
            let reason = format!("there are {GROUP_MEMBERS_MAX} coordinators already, which is the limit");
            return GroupResponse::Refused(reason);
        }
        match group.admit(member, address, votes).await {
            Ok(()) => {
                info!(%address, "another coordinator shares the ledger");
                GroupResponse::Done
            }
            Err(GroupError::NotLeading | GroupError::Unheard | GroupError::Busy) => GroupResponse::Wait,
            Err(error) => refused(&error),
        }
    }

    /// Fetches a file from member `from` and stores it.
    async fn keep(&self, file: BlobName, from: u64) -> GroupResponse {
        let Some(group) = self.group() else { return GroupResponse::Wait };
        let members = group.views().now().members;
        let member = members.iter().find(|member| member.number == from);
        let Some(connection) = member.and_then(|member| group.connection(member)) else {
            return GroupResponse::Wait;
        };
        match self.files.fetch(file, &connection).await {
            Ok(true) => GroupResponse::Done,
            Ok(false) => GroupResponse::Refused("the member does not have the file".to_owned()),
            Err(error) => GroupResponse::Refused(error.to_string()),
        }
    }

    async fn tell_files(&self, mut stream: Stream) -> Result<(), Unanswered> {
        // A leader starts serving only after it has fetched the files of its peers.
        let is_whole = self.duty.borrow().serves.is_some();
        let files = self.files.clone();
        let names = task::spawn_blocking(move || files.names()).await;
        let names = match names.map_err(io::Error::other).flatten() {
            Ok(names) => codec::encode(&names),
            Err(error) => {
                stream.writer.send(&GroupResponse::Refused(error.to_string())).await?;
                return Ok(stream.writer.finish().await?);
            }
        };
        stream.writer.send(&GroupResponse::Files { length_bytes: names.len() as u64, is_whole }).await?;
        stream.writer.send_bytes(Bytes::from(names)).await?;
        Ok(stream.writer.finish().await?)
    }

    /// Returns the connection to the leader, if another member leads.
    fn leader(&self) -> Option<Connection> {
        let group = self.group()?;
        let view = group.views().now();
        let leader = others(&group).into_iter().find(|member| view.leader == Some(member.number))?;
        group.connection(&leader)
    }

    /// Fetches the files that peers have and this coordinator lacks. It queries enough peers to form a
    /// majority with itself, so one of them has every file that a committed entry refers to. A peer that does
    /// not list its files within `patience` counts as unreachable. Returns `false` if too few peers respond
    /// or a fetch fails.
    pub(super) async fn gather(&self, patience: Duration) -> bool {
        let Some(group) = self.group() else { return true };
        let voters: Vec<Member> = others(&group).into_iter().filter(|member| member.votes).collect();
        let needed = voters.len().div_ceil(2);
        let mut asked = JoinSet::new();
        for member in voters {
            if let Some(connection) = group.connection(&member) {
                asked.spawn(async move {
                    let theirs = timeout(patience, files_of(&connection)).await.ok()?.ok()?;
                    Some((connection, theirs))
                });
            }
        }
        let mut told = Vec::new();
        while told.len() < needed
            && let Some(ended) = asked.join_next().await
        {
            told.extend(ended.ok().flatten());
        }
        if told.len() < needed {
            return false;
        }
        for (connection, theirs) in told {
            if let Err(error) = fetch_missing(&self.files, &connection, &theirs.names).await {
                warn!(%error, "a file that another coordinator has cannot be fetched now");
                return false;
            }
        }
        true
    }

    /// Synchronises the local files with the leader's. A local file is deleted if the leader lacks it in two
    /// consecutive calls, and `surplus` carries those files from one call to the next.
    pub(super) async fn mirror(&self, surplus: &mut BTreeSet<BlobName>) {
        let Some(connection) = self.leader() else { return };
        let Ok(theirs) = files_of(&connection).await else { return };
        let Ok(ours) = fetch_missing(&self.files, &connection, &theirs.names).await else { return };
        // A newly elected leader may still need to fetch the files that it lacks.
        let now: BTreeSet<BlobName> = if theirs.is_whole { &ours - &theirs.names } else { BTreeSet::new() };
        now.intersection(surplus).for_each(|file| self.files.remove(file));
        *surplus = now;
    }
}

/// A peer's list of files.
struct Theirs {
    names: BTreeSet<BlobName>,
    /// Whether the list contains every file that the group needs.
    is_whole: bool,
}

/// Fetches the files that the peer has and this coordinator lacks.
///
/// # Errors
/// Fails if the peer disconnects or a disk write fails.
pub(super) async fn gather_from(files: &SharedFiles, connection: &Connection) -> Result<(), Unanswered> {
    let theirs = files_of(connection).await?;
    fetch_missing(files, connection, &theirs.names).await?;
    Ok(())
}

/// Fetches the files in `theirs` that are missing locally. Returns the names of the files that were present
/// before.
async fn fetch_missing(
    files: &SharedFiles,
    connection: &Connection,
    theirs: &BTreeSet<BlobName>,
) -> io::Result<BTreeSet<BlobName>> {
    let here = files.clone();
    let ours = task::spawn_blocking(move || here.names()).await.map_err(io::Error::other)??;
    for file in theirs.difference(&ours) {
        if files.fetch(*file, connection).await? {
            info!("fetched a file that was missing here");
        } else {
            debug!(?file, "a file is missing or damaged at the peer");
        }
    }
    Ok(ours)
}

fn refused(error: &GroupError) -> GroupResponse {
    GroupResponse::Refused(error.to_string())
}

/// Returns whether `address` is a wildcard such as `0.0.0.0`, which a peer cannot dial.
fn is_unspecified(address: &str) -> bool {
    address.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified())
}

/// Replaces a wildcard IP in a peer's advertised address with the source IP of its connection.
fn seen_from_here(address: &str, connection: &Connection) -> String {
    match address.parse::<SocketAddr>() {
        Ok(told) if told.ip().is_unspecified() => {
            SocketAddr::new(connection.remote_address().ip().to_canonical(), told.port()).to_string()
        }
        _ => address.to_owned(),
    }
}

/// Records a member's new address if this coordinator leads. If that fails, the next probe tries again.
pub(super) fn record_move(group: &Group, member: u64, address: String) {
    let view = group.views().now();
    if view.leads && view.members.iter().any(|known| known.number == member && known.address != address) {
        let group = group.clone();
        task::spawn(async move {
            if group.relocate(member, address.clone()).await.is_ok() {
                warn!(%address, "a member has a new address");
            }
        });
    }
}

fn belongs(group: &Group, member: &Member) -> bool {
    group.views().now().members.iter().any(|known| known.number == member.number)
}

/// Converts the result of an operation on the member at `address` into a message for the operator.
/// `Ok(false)` means that no member has that address.
fn if_there(group: &Group, address: &str, done: Result<bool, GroupError>) -> Result<(), String> {
    match done {
        Ok(true) => Ok(()),
        Ok(false) => {
            let addresses = group.views().now().addresses().join(", ");
            Err(format!("no coordinator of the group is at {address}; they are at {addresses}"))
        }
        Err(error) => Err(error.to_string()),
    }
}

async fn files_of(connection: &Connection) -> Result<Theirs, FrameError> {
    let mut stream = connection.ask(&Opening::Group(GroupRequest::Files), Vec::new()).await?;
    match stream.reader.require_within(NAMES_TIMEOUT).await? {
        GroupResponse::Files { length_bytes, is_whole } => {
            let names = stream.reader.exact_bytes(length_bytes, NAMES_BYTES_MAX, NAMES_TIMEOUT).await?;
            Ok(Theirs { names: codec::decode("names of files", &names, names.len())?, is_whole })
        }
        _ => Err(FrameError::Ended { what: "list of files" }),
    }
}

/// Asks a member to fetch a file, and returns whether it did so in time. An unreachable member fetches the
/// file later, when it synchronises with the leader.
async fn offer(group: Group, member: Member, file: BlobName) -> (Member, bool) {
    let (from, began) = (group.member(), Instant::now());
    let mut backoff = Backoff::between_ms(50, 400);
    while began.elapsed() < OFFERED_FOR && belongs(&group, &member) {
        if let Some(connection) = group.connection(&member) {
            match ask(&connection, GroupRequest::Keep { file, from }).await {
                Ok(GroupResponse::Done) => return (member, true),
                answer => debug!(?answer, address = %member.address, "a member did not fetch a file"),
            }
        }
        backoff.wait().await;
    }
    (member, false)
}

impl Colleagues for Circle {
    fn meet(self: Arc<Self>, connection: Connection, conversation: Stream, hello: Hello) -> Later<()> {
        Box::pin(self.serve(connection, conversation, hello))
    }

    fn leads(&self) -> Later<bool> {
        let Some(group) = self.group() else { return Box::pin(std::future::ready(true)) };
        let leads = async move {
            let mut backoff = Backoff::between_ms(10, 50);
            loop {
                match group.lead().await {
                    Ok(()) => return true,
                    // A member that has just joined may not be connected yet.
                    Err(GroupError::Unheard) => backoff.wait().await,
                    Err(_) => return false,
                }
            }
        };
        Box::pin(async move { timeout(LEADING_TIMEOUT, leads).await.unwrap_or(false) })
    }

    fn copy(&self, file: BlobName) -> Later<()> {
        let Some(group) = self.group() else { return Box::pin(std::future::ready(())) };
        Box::pin(async move {
            let members = others(&group);
            // Together with this coordinator, `needed` voters form a majority.
            let needed = members.iter().filter(|member| member.votes).count().div_ceil(2);
            let mut offers = JoinSet::new();
            for member in members {
                offers.spawn(offer(group.clone(), member, file));
            }
            let mut taken = 0;
            while taken < needed
                && let Some(ended) = offers.join_next().await
            {
                match ended {
                    Ok((member, true)) => taken += usize::from(member.votes),
                    // Retry, because nothing that depends on the file may be reported before a majority has
                    // it.
                    Ok((member, false)) if group.views().now().leads && belongs(&group, &member) => {
                        offers.spawn(offer(group.clone(), member, file));
                    }
                    _ => {}
                }
            }
            // Replication to the remaining members continues in the background.
            offers.detach_all();
        })
    }

    fn cosign(&self, tree: TreeRoot) -> Later<Option<Cosigned>> {
        let Some(Place { group, key }) = self.place() else { return Box::pin(std::future::ready(None)) };
        let disk = self.disk.clone();
        Box::pin(async move { cosigning::gather((&group, key), &disk, tree).await })
    }

    fn members(&self) -> Vec<MemberStatus> {
        let Some(group) = self.group() else { return Vec::new() };
        let views = group.views();
        let (view, behind) = (views.now(), views.behind());
        let health = self.health();
        let status = |member: Member| MemberStatus {
            number: member.number,
            leads: view.leader == Some(member.number) && !(view.leads && health.majority_lost),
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

    fn hand_over(&self, address: &str) -> Result<(), String> {
        let group = self.group().ok_or("this coordinator is alone")?;
        let view = group.views().now();
        let Some(successor) = view.members.into_iter().find(|member| member.address == address) else {
            return if_there(&group, address, Ok(false));
        };
        if successor.number == group.member() {
            return Ok(());
        }
        if !successor.votes {
            return Err(format!(
                "the coordinator at {address} has no vote; run `coordinator members promote {address}` first"
            ));
        }
        let connection = group.connection(&successor).filter(|_| !self.health().away.contains(address));
        let connection = connection
            .ok_or_else(|| format!("the coordinator at {address} is away; it can lead once it runs"))?;
        task::spawn(async move {
            let ask_to_campaign =
                async { drop(ask(&connection, GroupRequest::Campaign { term: view.term }).await) };
            group.hand_over(successor.number, Box::pin(ask_to_campaign)).await;
        });
        Ok(())
    }

    fn dismiss(&self, address: String) -> Later<Result<(), String>> {
        let Some(group) = self.group() else {
            return Box::pin(std::future::ready(Err("this coordinator is alone".to_owned())));
        };
        Box::pin(async move { if_there(&group, &address, group.dismiss(&address).await) })
    }

    fn promote(&self, address: String) -> Later<Result<(), String>> {
        let Some(group) = self.group() else {
            return Box::pin(std::future::ready(Err("this coordinator is alone".to_owned())));
        };
        let files = self.files.clone();
        Box::pin(async move {
            let members = group.views().now().members;
            let Some(member) = members.into_iter().find(|member| member.address == address) else {
                return if_there(&group, &address, Ok(false));
            };
            if member.votes {
                return Ok(());
            }
            // An unreachable voter could block the quorum, and a connection can outlive its peer for a while,
            // so require a response.
            let theirs = match group.connection(&member) {
                Some(connection) => {
                    timeout(ANSWER_TIMEOUT, files_of(&connection)).await.ok().and_then(Result::ok)
                }
                None => None,
            };
            let Some(theirs) = theirs else {
                return Err(format!("the coordinator at {address} is away; it can vote once it runs"));
            };
            // Once the member votes, the others may leave, so it must have every file first.
            let ours = task::spawn_blocking(move || files.names()).await;
            let ours = ours.map_err(io::Error::other).flatten().map_err(|error| error.to_string())?;
            let is_close = timeout(CLOSE_TIMEOUT, group.until_close(member.number)).await;
            if !ours.is_subset(&theirs.names) || is_close.is_err() {
                return Err(format!("the coordinator at {address} is still catching up; try again in a minute"));
            }
            // Spawned so that the membership change completes even if the requester disconnects.
            let promoted = tokio::spawn({
                let group = group.clone();
                async move { group.promote(member.number).await.map(|()| true) }
            });
            let promoted = promoted.await.map_err(|error| error.to_string())?;
            if_there(&group, &address, promoted)
        })
    }
}
