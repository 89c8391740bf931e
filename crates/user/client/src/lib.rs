//! Connects to a cluster, submits jobs, follows them and writes their results. The coordinator's commands and the gateway use it.
#![forbid(unsafe_code)]

// Replaces `println!` and related macros, because the standard ones panic on a closed pipe.
#[macro_use]
extern crate cli as _;

pub mod agreed;
pub mod ballot_table;
mod bar_terminal;
mod certificate;
mod certified;
pub mod columns;
mod current_key;
pub mod display;
pub mod exit;
pub mod follow;
mod growth;
pub mod headline;
pub mod held_value;
mod history;
pub mod job_file;
pub mod job_name;
pub mod job_table;
mod kinds;
mod link;
mod listing;
mod live_target;
mod live_work;
pub mod load_text;
pub mod nonce;
pub mod participant_json;
pub mod participants;
mod peer_machine;
pub mod peer_table;
pub mod prefix_feed;
pub mod question;
pub mod reach;
pub mod ready_made;
mod recorder;
pub mod report;
pub mod report_page;
mod result;
pub mod results_folder;
mod standby;
mod submission;
pub mod summary;
pub mod unproven;
pub mod value_table;
pub mod verdicts;

pub use kinds::{digit_list, digits_request, runs};

use std::{
    path::{Path, PathBuf},
    sync::{Arc, PoisonError, RwLock},
    time::{Duration, Instant},
};

use bytes::Bytes;
use cli::{TlsArgs, known_coordinators::KnownCoordinators, paths, secret};
use record::ledger::{Entry, Submitted};
use tokio::sync::Mutex;
use transport::{
    Backoff, CertificateFiles, Connection, ConnectionConfig, Stream, WaysIn, awaited::NoLeader, identity,
};
use wire::{
    head::ProvenEntry,
    health::Health,
    identity::{NodeId, SecretKey},
    ids::JobId,
    message::{Request, Response},
    open_vote::OpenVote,
    status::{ClientStatus, JobProgress, JobStatus, MemberStatus, ResultsUsage, WorkerStatus},
    token::{Credential, Role, Token, TokenError},
};

pub use certificate::CertificateStream;
pub use live_target::LiveTarget;
pub use peer_machine::refuse_on_spare;
pub use result::ResultStream;

use crate::{exit::CommandError, nonce::nonce, report::BallotFiles};
use link::{CoordinatorLink, LEADER_TIMEOUT, NotAdmitted};
use recorder::CoordinatorRecorder;
use result::next_chunk;

/// The maximum number of attempts to reconnect before a command gives up.
const RECONNECTS_MAX: u32 = 12;
/// How long to wait for the next part of a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_mins(1);
/// How long to wait while the coordinator assembles a result or certificate, which takes about 100 us per
/// task. The connection's idle timeout detects a dead coordinator much sooner.
const PREPARATION_TIMEOUT: Duration = Duration::from_hours(1);

/// The maximum number of bytes of a result or certificate that the client buffers at a time.
const CHUNK_BYTES_MAX: u64 = 256 * 1024;

/// The maximum number of items that the client accepts in a list.
const LIST_ITEMS_MAX: usize = 64 * 1024;
/// The maximum length of the list of workers, which includes workers that are gone.
const WORKERS_LISTED_MAX: usize = 8 * wire::limits::WORKERS_MAX;

/// Returns the state directory of a client that authenticates with a token.
pub fn state_dir() -> PathBuf {
    paths::state("client")
}

/// A coordinator's address and key, and the credentials that this client presents to it.
#[derive(Debug, Clone)]
pub struct Target {
    /// `host:port`, or a comma-separated list of the members of a group.
    pub address: String,
    /// The cluster's key when the target was made. `ways_in` follows its changes.
    pub coordinator: NodeId,
    /// The client's key.
    pub key: SecretKey,
    /// The credential from a token. Not needed if the client uses the coordinator's own key.
    pub credential: Option<Credential>,
    /// The store in which the coordinator is recorded after it admits the client. `None` if the client needs no token.
    pub known: Option<KnownCoordinators>,
    /// The TLS certificates, if the organisation uses its own CA.
    pub certificates: Option<CertificateFiles>,
    /// Where else to look for the cluster if no leader is found at `address`.
    pub ways_in: WaysIn,
    /// The state directory from which the keys were read, if a coordinator or a peer keeps them current there.
    pub keys_dir: Option<PathBuf>,
}

impl Target {
    /// Parses the value of `--coordinator`: a client token, the source of one (`@FILE`, or `-` for standard
    /// input), or the address of a coordinator whose state directory is on this machine. On a spare, an address
    /// is reached with the peer's pass.
    ///
    /// # Errors
    /// If `text` is none of these.
    pub fn resolve(text: &str, coordinator_dir: &Path, client_dir: &Path) -> Result<Self, CommandError> {
        let text = &secret::read(text)?;
        if text.starts_with("quorate1.") {
            let token = Token::from_text(text).map_err(|error| CommandError::Input(error.to_string()))?;
            if token.grant.role != Role::Client {
                return Err(CommandError::Input(TokenError::Role(token.grant.role.name()).to_string()));
            }
            let credential = Some(Credential::from(&token));
            return Self::remote(token.address, token.coordinator, credential, client_dir);
        }
        reach::parse_addresses(text).map_err(|error| {
            CommandError::Input(format!(
                "this is neither a client token nor the address of a coordinator: {error}"
            ))
        })?;
        if let Some(state) = peer_machine::peer_state(coordinator_dir)? {
            return peer_machine::target(state, coordinator_dir, Some(text.to_owned()));
        }
        let key_file = coordinator_dir.join(identity::KEY_FILE);
        let key = if key_file.exists() { identity::load(coordinator_dir)? } else { None };
        let Some(key) = key else {
            let reason = format!(
                "the key of the coordinator at {text} is not known: there is no {}; name its state directory with \
                 --state-dir, or give a client token instead of the address (`coordinator token --client` prints one)",
                key_file.display()
            );
            return Err(CommandError::Input(reason));
        };
        Ok(Self::of_owner(text.to_owned(), &key, None).with_keys_in(coordinator_dir))
    }

    /// Returns a target for a client that holds the coordinator's own key.
    #[must_use]
    pub fn of_owner(address: String, key: &SecretKey, certificates: Option<CertificateFiles>) -> Self {
        let coordinator = key.node_id();
        let key = key.clone();
        let ways_in = WaysIn::new(coordinator, None, None);
        Self {
            address,
            coordinator,
            key,
            credential: None,
            known: None,
            certificates,
            ways_in,
            keys_dir: None,
        }
    }

    /// Returns whether the client knows of more than one node at which it may find the leader.
    #[must_use]
    pub fn is_group(&self) -> bool {
        self.ways_in.are_several(&self.address)
    }

    /// Returns the connection settings, including the certificates.
    #[must_use]
    pub fn connection(&self) -> ConnectionConfig {
        ConnectionConfig::with_certificates(self.certificates.clone())
    }

    /// Returns the coordinator that most recently admitted this client. That coordinator knows the client's
    /// key, so no token is needed.
    ///
    /// # Errors
    /// If the client's key cannot be loaded or created.
    pub fn last_used(client_dir: &Path) -> Result<Option<Self>, CommandError> {
        let last = KnownCoordinators::in_directory(client_dir).last();
        last.map(|last| Self::remote(last.address, last.key, None, client_dir)).transpose()
    }

    /// Sets the TLS certificates, if any are configured.
    ///
    /// # Errors
    /// If only some of the certificate files are given.
    pub fn with_certificates(self, certificates: &TlsArgs) -> Result<Self, CommandError> {
        Ok(Self { certificates: certificates.files()?.map(CertificateFiles::from), ..self })
    }

    fn remote(
        address: String,
        coordinator: NodeId,
        credential: Option<Credential>,
        client_dir: &Path,
    ) -> Result<Self, CommandError> {
        let key = identity::load_or_create(client_dir)?;
        let known = KnownCoordinators::in_directory(client_dir);
        let coordinator = known.newest_key(coordinator);
        let ways_in = WaysIn::new(coordinator, known.address_of(coordinator), known.roster(coordinator));
        Ok(Self {
            address,
            coordinator,
            key,
            credential,
            known: Some(known),
            certificates: None,
            ways_in,
            keys_dir: None,
        })
    }
}

/// When the coordinator should send a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResultTiming {
    /// Immediately. The request fails if the job is still running.
    Now,
    /// As soon as the job has a result. Requesting it while a long job runs lets most of the response be
    /// prepared in the meantime.
    WhenFinished,
    /// Immediately. A running job with searches gives its results so far.
    Interim,
}

impl ResultTiming {
    fn timeout(self) -> Duration {
        match self {
            Self::Now | Self::Interim => PREPARATION_TIMEOUT,
            Self::WhenFinished => Duration::MAX,
        }
    }
}

/// A connection to a coordinator, which follows the leader of a group.
pub struct Client {
    /// Replaced when the coordinator redirects the client to the leader.
    link: RwLock<Arc<CoordinatorLink>>,
    /// Lets only one request at a time look for the new leader.
    failover_lock: Mutex<()>,
    target: RwLock<Target>,
    /// Whether the client only reads, so that a follower may answer if there is no leader.
    is_read_only: bool,
    /// The head of the last valid proof of a value. Its signature need not be checked again.
    verified_head: RwLock<Option<Box<wire::head::SignedHead>>>,
}

/// What a client does after it has submitted a job.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Attendance {
    /// It may fetch the result later.
    Leaves,
    /// It waits for the result, and may fetch it again later.
    Follows,
    /// It waits for the answer, and its leaving stops the job. The job is a question.
    Asks,
}

impl Client {
    /// Connects and sends the hello. The first request is sent without waiting for the welcome, which saves a
    /// round trip, so a refusal appears as that request's error.
    ///
    /// # Errors
    /// If no coordinator answers.
    pub async fn connect(target: &Target) -> Result<Self, CommandError> {
        Self::connect_for(target, false).await
    }

    /// Like [`Client::connect`], for a read-only client that accepts stale data. If a group has no leader, a
    /// follower answers, and [`Client::follower_address`] returns its address.
    ///
    /// # Errors
    /// If no coordinator answers.
    pub async fn connect_read_only(target: &Target) -> Result<Self, CommandError> {
        Self::connect_for(target, true).await
    }

    /// Connects to the first coordinator that answers, leader or not.
    pub async fn connect_to_any(target: &Target) -> Option<Self> {
        Some(Self::new(CoordinatorLink::open_to_any(target).await?, target, true))
    }

    async fn connect_for(target: &Target, is_read_only: bool) -> Result<Self, CommandError> {
        Ok(Self::new(Box::pin(CoordinatorLink::open(target, is_read_only)).await?, target, is_read_only))
    }

    fn new(link: CoordinatorLink, target: &Target, is_read_only: bool) -> Self {
        let link = RwLock::new(Arc::new(link));
        let target = RwLock::new(target.clone());
        Self { link, failover_lock: Mutex::new(()), target, is_read_only, verified_head: RwLock::default() }
    }

    /// Connects as a peer to the group member at one address, whether or not it is the leader. Used to copy
    /// that member's ledger.
    ///
    /// # Errors
    /// If the member does not answer.
    pub async fn connect_as_member(target: &Target) -> Result<Self, CommandError> {
        Ok(Self::new(CoordinatorLink::open_as_member(target).await?, target, false))
    }

    /// Reconnects after the error `broken`, with backoff, until `backoff` has counted `RECONNECTS_MAX`
    /// failures.
    ///
    /// # Errors
    /// Returns `broken` or the lack of a leader if all attempts fail, or the first error that a retry cannot fix.
    pub async fn reconnect(
        self,
        backoff: &mut Backoff,
        mut broken: CommandError,
    ) -> Result<Self, CommandError> {
        while backoff.failures() < RECONNECTS_MAX {
            backoff.wait().await;
            match self.connect_again().await {
                Err(CommandError::Connect(error)) if error.is_temporary() => {}
                Err(leaderless @ CommandError::Leaderless(_)) => {
                    if leaderless.to_string() != broken.to_string() {
                        tracing::warn!("{leaderless}");
                    }
                    broken = leaderless;
                }
                Err(error) if error.is_broken() => {}
                connected => return connected,
            }
        }
        Err(broken)
    }

    /// Makes one attempt to open another connection, with the addresses that this one has learned.
    ///
    /// # Errors
    /// If no coordinator answers.
    pub async fn connect_again(&self) -> Result<Self, CommandError> {
        let mut target = self.target();
        if let Some(coordinators) = self.link().coordinators().await {
            target.address = coordinators;
        }
        Self::connect_for(&target, self.is_read_only).await
    }

    /// Returns whether the connection has broken in a way that [`Client::reconnect`] can repair.
    pub fn has_broken(&self) -> bool {
        self.link().has_broken()
    }

    fn link(&self) -> Arc<CoordinatorLink> {
        Arc::clone(&self.link.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the current connection to the coordinator.
    #[must_use]
    pub fn connection(&self) -> Connection {
        self.link().connection.clone()
    }

    /// Returns whether this client has connected with the cluster's own key.
    #[must_use]
    pub fn is_owner(&self) -> bool {
        self.target.read().unwrap_or_else(PoisonError::into_inner).is_owner()
    }

    /// Returns the changes of the cluster's key that this client has followed.
    #[must_use]
    pub fn key_chain(&self) -> Arc<wire::key_change::KeyChain> {
        self.target().ways_in.roster().key_chain()
    }

    fn target(&self) -> Target {
        self.target.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Updates the addresses of the group's members.
    fn set_address(&self, address: String) {
        self.target.write().unwrap_or_else(PoisonError::into_inner).address = address;
    }

    /// Sends a request followed by its payload `parts`, and waits until the client is admitted. Follows
    /// redirects to the leader.
    async fn send(&self, request: Request, parts: Vec<Bytes>) -> Result<Stream, CommandError> {
        let began = Instant::now();
        let mut backoff = Backoff::between_ms(25, 100);
        // A link to a follower is already admitted, so use it even after the timeout.
        while began.elapsed() < LEADER_TIMEOUT || self.link().follower_address().is_some() {
            let link = self.link();
            match link.send(&self.target(), request.clone(), parts.clone()).await {
                Ok((stream, coordinators)) => {
                    if let Some(coordinators) = coordinators {
                        self.set_address(coordinators);
                    }
                    return Ok(stream);
                }
                Err(NotAdmitted::Failed(error)) => return Err(error),
                Err(NotAdmitted::Redirect(coordinators)) => {
                    let _lock = self.failover_lock.lock().await;
                    if Arc::ptr_eq(&link, &self.link()) {
                        self.set_address(coordinators);
                        backoff.wait().await;
                        let link = Arc::new(
                            Box::pin(CoordinatorLink::open(&self.target(), self.is_read_only)).await?,
                        );
                        *self.link.write().unwrap_or_else(PoisonError::into_inner) = link;
                    }
                }
            }
        }
        Err(CommandError::Leaderless(NoLeader::at(&self.target().address)))
    }

    async fn open(&self, request: Request) -> Result<Stream, CommandError> {
        self.send(request, Vec::new()).await
    }

    /// Sends a request and returns its single response.
    ///
    /// # Errors
    /// If the connection breaks or the coordinator refuses the request.
    pub async fn request(&self, request: Request) -> Result<Response, CommandError> {
        let mut stream = self.open(request).await?;
        accepted(stream.reader.require_within(RESPONSE_TIMEOUT).await?)
    }

    /// Like [`Client::request`], for a request that an earlier version leaves unanswered.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn request_if_known(&self, request: Request) -> Result<Response, CommandError> {
        let mut stream = self.open(request).await?;
        accepted(next_response(&mut stream).await?.ok_or_else(history::unknown_request)?)
    }

    /// Lists the coordinator's jobs.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn jobs(&self) -> Result<Vec<JobStatus>, CommandError> {
        self.list(Request::Status, |response| match response {
            Response::Status(jobs) => Ok(jobs),
            other => Err(other),
        })
        .await
    }

    /// Like [`Client::jobs`], but an up-to-date coordinator leaves out all but the last finished jobs.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn recent_jobs(&self) -> Result<Vec<JobStatus>, CommandError> {
        let recent = self.list(Request::RecentJobs, |response| match response {
            Response::Status(jobs) => Ok(jobs),
            other => Err(other),
        });
        match recent.await {
            Err(CommandError::Refused(_)) => self.jobs().await,
            jobs => jobs,
        }
    }

    /// Returns the disk space that results use on the coordinator.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn disk_usage(&self) -> Result<ResultsUsage, CommandError> {
        match self.request(Request::Room).await? {
            Response::Room(usage) => Ok(usage),
            other => Err(unexpected(&other)),
        }
    }

    /// Returns the health of the connected coordinator.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn health(&self) -> Result<Health, CommandError> {
        match self.request(Request::Health).await? {
            Response::Health(health) => Ok(*health),
            other => Err(unexpected(&other)),
        }
    }

    /// Returns the timestamp of the coordinator's newest entry, in Unix milliseconds.
    pub async fn newest_entry_ms(&self) -> Option<u64> {
        Some(transport::blob::fetch_head(&self.connection()).await?.head.at_ms)
    }

    /// Lists the coordinator's workers.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn workers(&self) -> Result<Vec<WorkerStatus>, CommandError> {
        self.list_up_to(WORKERS_LISTED_MAX, Request::Workers, |response| match response {
            Response::Workers(workers) => Ok(workers),
            other => Err(other),
        })
        .await
    }

    /// Lists the units of all workers, or of one.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn units(
        &self,
        worker: Option<wire::identity::NodeId>,
    ) -> Result<Vec<wire::unit::UnitStatus>, CommandError> {
        self.list_up_to(wire::limits::SCREENED_UNITS_MAX, Request::Units(worker), |response| match response {
            Response::Units(units) => Ok(units),
            other => Err(other),
        })
        .await
    }

    /// Returns a worker's ballots by the hour, and its last jobs.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn activity(&self, worker: NodeId) -> Result<wire::unit::WorkerActivity, CommandError> {
        match self.request_if_known(Request::Activity(worker)).await? {
            Response::Activity(activity) => Ok(activity),
            other => Err(unexpected(&other)),
        }
    }

    /// Lists the peers, and the members that are no peers. The list is empty for a cluster without peers.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn peers(&self) -> Result<Vec<wire::peer::PeerStatus>, CommandError> {
        let mut stream = self.open(Request::Peers).await?;
        // A coordinator that does not know the request sends nothing, and has no peers.
        let mut peers = Vec::new();
        while peers.len() < wire::limits::PEERS_MAX
            && let Some(response) = next_response(&mut stream).await?
        {
            match accepted(response)? {
                Response::Peers(part) if part.is_empty() => break,
                Response::Peers(part) => peers.extend(part),
                other => return Err(unexpected(&other)),
            }
        }
        Ok(peers)
    }

    /// Lists the coordinators that share the ledger. The list is empty for a standalone coordinator.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn members(&self) -> Result<Vec<MemberStatus>, CommandError> {
        match self.request(Request::Members).await? {
            Response::Members(members) => Ok(members),
            other => Err(unexpected(&other)),
        }
    }

    /// Returns the ledger entry at a zero-based `position`, or the last entry for `None`, with its verified
    /// inclusion proof.
    ///
    /// # Errors
    /// As [`Client::request`], or if the proof is invalid.
    pub async fn ledger_entry(&self, position: Option<u64>) -> Result<(Entry, ProvenEntry), CommandError> {
        match self.request(Request::Entry(position)).await? {
            Response::Entry(proven) => match Entry::from_bytes(&proven.entry) {
                Ok(entry)
                    if proven.is_valid(self.coordinator())
                        && position.is_none_or(|it| it == proven.path.position) =>
                {
                    Ok((entry, *proven))
                }
                _ => Err(CommandError::Unproven(
                    "the coordinator sent no valid proof that its ledger has this entry".to_owned(),
                )),
            },
            other => Err(unexpected(&other)),
        }
    }

    /// Returns the text of a job's file, also while the job runs.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn job_text(&self, job: JobId) -> Result<String, CommandError> {
        let mut stream = self.open(Request::Submission(job)).await?;
        match next_response(&mut stream).await?.map(accepted).transpose()? {
            Some(Response::Job { submitted_bytes, .. }) => {
                Ok(certified::value::<Submitted>(&mut stream, submitted_bytes).await?.text)
            }
            Some(other) => Err(unexpected(&other)),
            None => Err(history::unknown_request()),
        }
    }

    /// Lists the ballots of a few of a job's undecided tasks.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn open_votes(&self, job: JobId) -> Result<Vec<OpenVote>, CommandError> {
        self.list(Request::OpenVotes(job), |response| match response {
            Response::OpenVotes(votes) => Ok(votes),
            other => Err(other),
        })
        .await
    }

    /// Lists the clients that the coordinator admits.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn clients(&self) -> Result<Vec<ClientStatus>, CommandError> {
        self.list(Request::Clients, |response| match response {
            Response::Clients(clients) => Ok(clients),
            other => Err(other),
        })
        .await
    }

    /// Requests a list and collects its parts.
    async fn list<T>(
        &self,
        request: Request,
        part: fn(Response) -> Result<Vec<T>, Response>,
    ) -> Result<Vec<T>, CommandError> {
        self.list_up_to(LIST_ITEMS_MAX, request, part).await
    }

    async fn list_up_to<T>(
        &self,
        items_max: usize,
        request: Request,
        part: fn(Response) -> Result<Vec<T>, Response>,
    ) -> Result<Vec<T>, CommandError> {
        let mut stream = self.open(request).await?;
        let mut all = Vec::new();
        let mut is_answered = false;
        while let Some(response) = next_response(&mut stream).await? {
            is_answered = true;
            all.extend(part(accepted(response)?).map_err(|other| unexpected(&other))?);
            if all.len() > items_max {
                let reason = format!("its list exceeds the limit of {items_max} items");
                return Err(CommandError::Broken(reason));
            }
        }
        if !is_answered {
            return Err(history::unknown_request());
        }
        Ok(all)
    }

    /// Submits a job that reads no pieces. Submitting the same text and file again with the same [`nonce()`] returns the same job.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn submit(
        &self,
        text: &str,
        file: Option<Bytes>,
        nonce: [u8; 16],
    ) -> Result<JobId, CommandError> {
        Ok(self.submit_with(0, text, file, nonce, Attendance::Leaves).await?.0)
    }

    /// Runs `operation`, and runs it again on a new connection whenever the connection breaks. Calls
    /// `on_disconnect` before each reconnect. Returns the working client and the result.
    ///
    /// # Errors
    /// The error of `operation`, or of [`Client::reconnect`].
    pub async fn with_retry<T>(
        self,
        mut operation: impl AsyncFnMut(&Self) -> Result<T, CommandError>,
        on_disconnect: impl Fn(),
    ) -> Result<(Self, T), CommandError> {
        let mut client = self;
        let mut backoff = Backoff::new();
        loop {
            match operation(&client).await {
                Err(error) if client.has_broken() => {
                    on_disconnect();
                    client = client.reconnect(&mut backoff, error).await?;
                }
                answered => return Ok((client, answered?)),
            }
        }
    }

    /// Submits a job, follows it to completion and starts to receive its results, all in one request.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn run(
        &self,
        text: &str,
        file: Option<Bytes>,
        mut show: impl FnMut(&JobProgress),
    ) -> Result<(JobId, JobProgress, ResultStream), CommandError> {
        self.run_for(0, text, file, Attendance::Follows, |_, progress| show(progress)).await
    }

    async fn run_for(
        &self,
        user: u64,
        text: &str,
        file: Option<Bytes>,
        attendance: Attendance,
        mut show: impl FnMut(JobId, &JobProgress),
    ) -> Result<(JobId, JobProgress, ResultStream), CommandError> {
        let (job, stream) =
            self.submit_with(user, text, file, nonce().map_err(CommandError::Runtime)?, attendance).await?;
        let mut updates = ProgressStream { stream };
        let progress = updates.until_finished(|progress| show(job, progress)).await?;
        Ok((
            job,
            progress,
            ResultStream::begin(&self.connection(), updates.stream, PREPARATION_TIMEOUT).await?,
        ))
    }

    async fn submit_with(
        &self,
        user: u64,
        text: &str,
        file: Option<Bytes>,
        nonce: [u8; 16],
        attendance: Attendance,
    ) -> Result<(JobId, Stream), CommandError> {
        match self.send_submission(user, text, file, nonce, attendance).await? {
            (Response::Submitted(job), stream) => Ok((job, stream)),
            (other, _) => Err(unexpected(&other)),
        }
    }

    /// Sends a job, and returns the first response.
    async fn send_submission(
        &self,
        user: u64,
        text: &str,
        file: Option<Bytes>,
        nonce: [u8; 16],
        attendance: Attendance,
    ) -> Result<(Response, Stream), CommandError> {
        let request = Request::Submit {
            job_bytes: text.len() as u64,
            file_bytes: file.as_ref().map(|bytes| bytes.len() as u64),
            follow: attendance != Attendance::Leaves,
            nonce,
            user,
            is_question: Some(attendance == Attendance::Asks),
            answers: Some(job::answers::Version::HIGHEST.number()),
        };
        let mut parts = vec![Bytes::copy_from_slice(text.as_bytes())];
        parts.extend(file);
        let mut stream = self.send(request, parts).await?;
        Ok((accepted(stream.reader.require_within(RESPONSE_TIMEOUT).await?)?, stream))
    }

    /// Follows a job's progress until the job is finished.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn watch(
        &self,
        job: JobId,
        show: impl FnMut(&JobProgress),
    ) -> Result<JobProgress, CommandError> {
        self.progress(job).await?.until_finished(show).await
    }

    /// Subscribes to a job's progress.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn progress(&self, job: JobId) -> Result<ProgressStream, CommandError> {
        Ok(ProgressStream { stream: self.open(Request::Watch(job)).await? })
    }

    /// Starts to receive a job's results, including its attached file if `file` is set.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn result(&self, job: JobId, file: bool) -> Result<ResultStream, CommandError> {
        let stream = self
            .open(Request::Result {
                job,
                file,
                brief: true,
                awaited: false,
                certified: false,
                interim: false,
            })
            .await?;
        ResultStream::begin(&self.connection(), stream, PREPARATION_TIMEOUT).await
    }

    /// Starts to receive a job's results and its abridged certificate, and builds the report from the
    /// certificate's entries. If `plan` is `None`, the job's attached file is fetched too.
    ///
    /// # Errors
    /// As [`Client::request`]. A missing certificate is reported in the inner `Result` and does not fail the
    /// call.
    pub async fn result_and_certificate(
        &self,
        job: JobId,
        plan: Option<job::plan::Plan>,
        timing: ResultTiming,
        ballot_files: BallotFiles,
    ) -> Result<(ResultStream, Result<CertificateStream, CommandError>), CommandError> {
        let file = plan.is_none();
        let awaited = timing == ResultTiming::WhenFinished;
        let interim = timing == ResultTiming::Interim;
        let mut stream =
            self.open(Request::Result { job, file, brief: true, awaited, certified: true, interim }).await?;
        let result = match accepted(stream.reader.require_within(timing.timeout()).await?)? {
            Response::Job { submitted_bytes, file_bytes } => {
                match certified::receive(
                    self.connection(),
                    stream,
                    certified::JobLengths { submitted_bytes, file_bytes },
                    plan,
                    ballot_files,
                    timing.timeout(),
                )
                .await
                {
                    // A ledger with a damaged tree cannot produce a certificate, but may still have the
                    // value.
                    Err(CommandError::Refused(_)) => self.result(job, file).await?,
                    received => return received.map(|(result, certificate)| (result, Ok(certificate))),
                }
            }
            // The coordinator has written the report itself.
            header => ResultStream::with_header(header, &self.connection(), stream).await?,
        };
        Ok((result, self.certificate(job, true).await))
    }

    /// Writes the results of a finished job to a directory, as `coordinator result` does, but without a program's
    /// output files.
    ///
    /// # Errors
    /// As [`Client::request`], or if writing fails. The directory is then unchanged.
    pub async fn results_into(
        &self,
        job: JobId,
        folder: &Path,
    ) -> Result<results_folder::WrittenResults, CommandError> {
        let (stream, certificate) =
            self.result_and_certificate(job, None, ResultTiming::Now, BallotFiles::All).await?;
        Box::pin(self.write_results(job, stream, Some(certificate), folder)).await
    }

    /// Like [`Client::results_into`], but also takes a running job in which a search has a bound.
    ///
    /// # Errors
    /// As [`Client::results_into`].
    pub async fn interim_results_into(
        &self,
        job: JobId,
        folder: &Path,
    ) -> Result<results_folder::WrittenResults, CommandError> {
        let (stream, certificate) =
            self.result_and_certificate(job, None, ResultTiming::Interim, BallotFiles::All).await?;
        Box::pin(self.write_results(job, stream, Some(certificate), folder)).await
    }

    /// Like [`Client::results_into`], but fetches no signed ballots: there is no certificate, the report lists no ballots,
    /// and `ballots.json` holds a [`report::BallotIndex`]. Returns `None` if the coordinator has no outline of the job.
    ///
    /// # Errors
    /// As [`Client::results_into`].
    pub async fn outline_into(
        &self,
        job: JobId,
        folder: &Path,
    ) -> Result<Option<results_folder::WrittenResults>, CommandError> {
        let mut stream = self.open(Request::Outline(job)).await?;
        let header = tokio::time::timeout(PREPARATION_TIMEOUT, stream.reader.next()).await;
        // A coordinator that does not know the request sends nothing.
        let Some(header @ Response::Result { .. }) = header.unwrap_or(Ok(None))?.map(accepted).transpose()?
        else {
            return Ok(None);
        };
        let stream = ResultStream::with_header(header, &self.connection(), stream).await?;
        Box::pin(self.write_results(job, stream, None, folder)).await.map(Some)
    }

    async fn write_results(
        &self,
        job: JobId,
        mut stream: ResultStream,
        certificate: Option<results_folder::PendingCertificate>,
        folder: &Path,
    ) -> Result<results_folder::WrittenResults, CommandError> {
        let known = job_file::of_result(&mut stream)?;
        let source = results_folder::ResultSource {
            client: self,
            job,
            plan: &known.plan,
            file: known.file.as_deref(),
            with_outputs: false,
        };
        results_folder::collect(source, stream, certificate, folder, results_folder::JobPhase::Over).await
    }

    /// Starts to receive a job's certificate. An `abridged` certificate omits the attached file and the
    /// outcomes.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn certificate(&self, job: JobId, abridged: bool) -> Result<CertificateStream, CommandError> {
        let stream = self.open(Request::Certificate { job, abridged, awaited: false }).await?;
        CertificateStream::begin(stream).await
    }

    /// Downloads a current copy of the coordinator's ledger database, and passes each chunk to the callback.
    ///
    /// # Errors
    /// As [`Client::request`], or the callback's error.
    pub async fn ledger(
        &self,
        mut on_chunk: impl FnMut(&[u8]) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let mut stream = self.open(Request::Ledger).await?;
        let mut left_bytes = match accepted(stream.reader.require_within(PREPARATION_TIMEOUT).await?)? {
            Response::Ledger { length_bytes } => length_bytes,
            other => return Err(unexpected(&other)),
        };
        while let Some(chunk) = next_chunk(&mut stream, &mut left_bytes).await? {
            on_chunk(&chunk)?;
        }
        Ok(())
    }

    /// Returns the key of the connected coordinator.
    #[must_use]
    pub fn coordinator(&self) -> NodeId {
        self.connection().peer()
    }

    /// Returns the coordinator's address if the client connected to any member instead of the leader. The
    /// data may then be stale.
    #[must_use]
    pub fn follower_address(&self) -> Option<String> {
        self.link().follower_address().map(str::to_owned)
    }

    /// Returns why a follower answers in place of the leader.
    pub fn no_leader(&self) -> Option<NoLeader> {
        self.link().no_leader.clone()
    }

    /// Closes the connection. A client with a token first records the coordinator, which takes a round trip,
    /// so print results before calling this if latency matters.
    pub async fn close(self) {
        let link = self.link();
        let Target { known, address, .. } = self.target();
        if let Some(known) = known
            && link.was_admitted().await
        {
            CoordinatorRecorder { known, address }.record(&link.connection).await;
            link.record_roster().await;
        }
        link.connection.close_and_flush(transport::CloseCode::Finished, "the client has its answer").await;
    }
}

/// A stream of progress updates for one job.
pub struct ProgressStream {
    stream: Stream,
}

impl ProgressStream {
    /// Returns the next update. Cancel-safe.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn next(&mut self) -> Result<JobProgress, CommandError> {
        match accepted(self.stream.reader.require().await?)? {
            Response::Progress(progress) => Ok(progress),
            other => Err(unexpected(&other)),
        }
    }

    async fn until_finished(
        &mut self,
        mut show: impl FnMut(&JobProgress),
    ) -> Result<JobProgress, CommandError> {
        loop {
            let progress = self.next().await?;
            show(&progress);
            if progress.state.is_over() {
                return Ok(progress);
            }
        }
    }
}

async fn next_response(stream: &mut Stream) -> Result<Option<Response>, CommandError> {
    let next = tokio::time::timeout(RESPONSE_TIMEOUT, stream.reader.next()).await;
    Ok(next.map_err(|_| CommandError::Broken(format!("no response arrived within {RESPONSE_TIMEOUT:?}")))??)
}

fn accepted(response: Response) -> Result<Response, CommandError> {
    match response {
        Response::Refused(refusal) => Err(CommandError::Refused(refusal)),
        Response::Error(reason) => Err(CommandError::Refused(wire::history::refusal_from_sentence(reason))),
        other => Ok(other),
    }
}

/// Returns the error for a response that does not match the request.
pub fn unexpected(response: &Response) -> CommandError {
    let kind = match response {
        Response::Submitted(_) => "submitted",
        Response::Progress(_) => "progress",
        Response::Status(_) => "status",
        Response::Workers(_) => "workers",
        Response::Clients(_) => "clients",
        Response::Result { .. } => "result",
        Response::Certificate { .. } => "certificate",
        Response::Entries { .. } => "entries",
        Response::Ledger { .. } => "ledger",
        Response::Done => "done",
        Response::Error(_) | Response::Refused(_) => "error",
        Response::Room(_) => "room",
        Response::Agreed { .. } => "agreed",
        Response::Deleted(_) => "deleted",
        Response::Subscribed => "subscribed",
        Response::Stretch { .. } => "stretch",
        Response::Members(_) => "members",
        Response::Entry(_) => "entry",
        Response::Health(_) => "health",
        Response::Match(_) => "match",
        Response::Job { .. } => "job",
        Response::Context { .. } => "context",
        Response::MissingPieces(_) => "a list of missing pieces",
        Response::Archived(_) => "archived",
        Response::OpenVotes(_) => "open votes",
        Response::Verdicts { .. } => "verdicts",
        Response::Units(_) => "a list of units",
        Response::Activity(_) => "a worker's activity",
        Response::Peers(_) => "a list of peers",
        Response::Outcome { .. } => "outcome",
        Response::Place(_) => "place",
        Response::Written(_) => "written",
        Response::Shards(_) => "a list of shards",
        Response::Locks(_) => "a list of locks",
        Response::Update { .. } => "update",
        Response::View { .. } => "view",
    };
    CommandError::Broken(format!("it sent an unexpected `{kind}` response"))
}
