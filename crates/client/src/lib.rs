//! Connects to a cluster, submits jobs, follows them and writes their results. The coordinator's commands and the gateway use it.
#![forbid(unsafe_code)]

// Replaces `println!` and the like, which panic on a closed pipe.
#[macro_use]
extern crate program as _;

mod agreed;
mod certificate;
mod certified;
pub mod display;
pub mod exit;
pub mod follow;
pub mod job_file;
pub mod job_name;
pub mod job_table;
mod link;
mod listing;
mod memory;
pub mod nonce;
pub mod question;
pub mod reach;
pub mod ready_made;
pub mod report;
mod result;
pub mod results_folder;
mod standby;
pub mod summary;

use std::{
    path::{Path, PathBuf},
    sync::{Arc, PoisonError, RwLock},
    time::{Duration, Instant},
};

use bytes::Bytes;
use program::{Certificates, folders, known::KnownCoordinators, parse_address, secret};
use record::ledger::Entry;
use tokio::sync::Mutex;
use transport::{Backoff, CertificateFiles, Connection, ConnectionConfig, Stream, identity, lookout};
use wire::{
    head::ProvenEntry,
    health::Health,
    identity::{NodeId, SecretKey},
    message::{Request, Response},
    names::JobId,
    status::{ClientStatus, JobProgress, JobStatus, MemberStatus, ResultsRoom, WorkerStatus},
    token::{Credential, Role, Token, TokenError},
};

pub use certificate::CertificateStream;
pub use result::ResultStream;

use crate::{exit::CommandError, nonce::nonce};
use link::{LEADER_TIMEOUT, Link, Unwelcome};
use memory::Memory;
use result::next_piece;

/// How often a broken connection to a coordinator is made anew before a command gives up.
const RECONNECTS_MAX: u32 = 12;
/// How long the coordinator may take for the next piece of an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_mins(1);
/// How long the coordinator may take to put a result or a certificate together: some 100 us a task. A coordinator that is gone is
/// noticed by its silence on the connection, long before.
const PREPARATION_TIMEOUT: Duration = Duration::from_hours(1);

/// How many bytes of a result or a certificate a client holds at a time.
const PIECE_BYTES_MAX: u64 = 256 * 1024;

/// What a stream means that ends without an answer.
const OLDER: &str =
    "the coordinator does not know this request: its version is older; install this one there";

/// The most items of a list that a client takes.
const LIST_ITEMS_MAX: usize = 64 * 1024;

/// The state directory of a client that comes with a token.
pub fn state_dir() -> PathBuf {
    folders::state("client")
}

/// Where a coordinator is, and how this client proves that it may come in.
#[derive(Debug, Clone)]
pub struct Target {
    /// `host:port`, or several with commas between them, of coordinators that share a ledger.
    pub address: String,
    /// The key that it must show.
    pub coordinator: NodeId,
    /// The key that this client shows.
    pub key: SecretKey,
    /// The proof, where the client's key is not the coordinator's own.
    pub credential: Option<Credential>,
    /// Where the client remembers the coordinator once it was let in; none where it needs no token anyway.
    pub known: Option<KnownCoordinators>,
    /// What both sides show beside their keys, where their organisation has an authority.
    pub certificates: Option<CertificateFiles>,
}

impl Target {
    /// Understands `--coordinator`: a client token, where one is kept (`@FILE`, or `-` for standard input), or the address of a coordinator whose state directory is here.
    ///
    /// # Errors
    /// [`CommandError`] when it is neither.
    pub fn resolve(text: &str, coordinator_dir: &Path, client_dir: &Path) -> Result<Self, CommandError> {
        let text = &secret::read(text)?;
        if text.starts_with("quorate1.") {
            let token = Token::from_text(text).map_err(|error| CommandError::Input(error.to_string()))?;
            if token.grant.role != Role::Client {
                return Err(CommandError::Input(TokenError::Role(token.grant.role.name()).to_string()));
            }
            let credential = Some(Credential::from(&token));
            return Self::elsewhere(token.address, token.coordinator, credential, client_dir);
        }
        for address in lookout::addresses(text) {
            parse_address(address).map_err(|error| {
                CommandError::Input(format!(
                    "this is neither a client token nor the address of a coordinator: {error}"
                ))
            })?;
        }
        let key_file = coordinator_dir.join(identity::KEY_FILE);
        if !key_file.exists() {
            let reason = format!(
                "the key of the coordinator at {text} is not known: there is no {}; name its state directory with \
                 --state-dir, or give a client token instead of the address (`coordinator token --client` prints one)",
                key_file.display()
            );
            return Err(CommandError::Input(reason));
        }
        let key = identity::load_or_create(coordinator_dir)?;
        Ok(Self::of_owner(text.to_owned(), &key, None))
    }

    /// The coordinators at an address, for whoever has their key.
    #[must_use]
    pub fn of_owner(address: String, key: &SecretKey, certificates: Option<CertificateFiles>) -> Self {
        let (coordinator, key) = (key.node_id(), key.clone());
        Self { address, coordinator, key, credential: None, known: None, certificates }
    }

    /// What connections to it show.
    #[must_use]
    pub fn connection(&self) -> ConnectionConfig {
        ConnectionConfig::showing(self.certificates.clone())
    }

    /// The coordinator that let this client in last, which knows its key.
    ///
    /// # Errors
    /// [`CommandError`] when the client's key cannot be used.
    pub fn last_used(client_dir: &Path) -> Result<Option<Self>, CommandError> {
        let last = KnownCoordinators::in_folder(client_dir).last();
        last.map(|last| Self::elsewhere(last.address, last.key, None, client_dir)).transpose()
    }

    /// The same, with these certificates where there are some.
    ///
    /// # Errors
    /// [`CommandError`] where only some of the files are given.
    pub fn showing(self, certificates: &Certificates) -> Result<Self, CommandError> {
        Ok(Self { certificates: certificates.files()?.map(CertificateFiles::from), ..self })
    }

    fn elsewhere(
        address: String,
        coordinator: NodeId,
        credential: Option<Credential>,
        client_dir: &Path,
    ) -> Result<Self, CommandError> {
        let key = identity::load_or_create(client_dir)?;
        let known = Some(KnownCoordinators::in_folder(client_dir));
        Ok(Self { address, coordinator, key, credential, known, certificates: None })
    }
}

/// When a result is wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wanted {
    /// Now: a job that runs has none.
    Now,
    /// As soon as the job has one. Whoever waits for a long job asks while it runs, as most of the answer can be written meanwhile.
    AtItsEnd,
}

impl Wanted {
    fn patience(self) -> Duration {
        match self {
            Self::Now => PREPARATION_TIMEOUT,
            Self::AtItsEnd => Duration::MAX,
        }
    }
}

/// A client that was let in.
pub struct Client {
    /// Replaced where another coordinator leads than the one that was asked.
    link: RwLock<Arc<Link>>,
    /// One request at a time finds out which.
    moving: Mutex<()>,
    target: RwLock<Target>,
    /// Whether it changes nothing, so that any coordinator may answer where none leads.
    only_asks: bool,
}

impl Client {
    /// Connects and says hello. Whether the client is let in shows with the answer to its first request, which travels
    /// with the hello and saves a round trip.
    ///
    /// # Errors
    /// [`CommandError`] when nobody answers.
    pub async fn connect(target: &Target) -> Result<Self, CommandError> {
        Self::connect_for(target, false).await
    }

    /// As [`Client::connect`], for one that changes nothing and need not hear the newest. Where several coordinators share a ledger and
    /// none leads, one that is there tells what it has; [`Client::told_by`] says which.
    ///
    /// # Errors
    /// When nobody answers at all.
    pub async fn connect_to_ask(target: &Target) -> Result<Self, CommandError> {
        Self::connect_for(target, true).await
    }

    /// Connects to the first coordinator that answers, leader or not.
    pub async fn connect_to_any(target: &Target) -> Option<Self> {
        Some(Self::new(Link::open_to_any(target).await?, target, true))
    }

    async fn connect_for(target: &Target, only_asks: bool) -> Result<Self, CommandError> {
        Ok(Self::new(Link::open(target, only_asks).await?, target, only_asks))
    }

    fn new(link: Link, target: &Target, only_asks: bool) -> Self {
        let (link, target) = (RwLock::new(Arc::new(link)), RwLock::new(target.clone()));
        Self { link, moving: Mutex::new(()), target, only_asks }
    }

    /// Connects with the coordinator at one address, whether it leads or not, as another one of its group: to copy its ledger.
    ///
    /// # Errors
    /// [`CommandError`] when it does not answer.
    pub async fn connect_as_member(target: &Target) -> Result<Self, CommandError> {
        Ok(Self::new(Link::open_as_member(target).await?, target, false))
    }

    /// Connects again after `broken`, with growing pauses and until `backoff` counts a dozen of them.
    ///
    /// # Errors
    /// `broken` when nobody answers in all that time; another [`CommandError`] as soon as trying again is of no use.
    pub async fn reconnect(self, backoff: &mut Backoff, broken: CommandError) -> Result<Self, CommandError> {
        let mut target = self.target();
        if let Some(coordinators) = self.link().coordinators().await {
            target.address = coordinators;
        }
        while backoff.failures() < RECONNECTS_MAX {
            backoff.wait().await;
            match Self::connect_for(&target, self.only_asks).await {
                Err(CommandError::Connect(error)) if error.is_temporary() => {}
                Err(error) if error.is_broken() => {}
                connected => return connected,
            }
        }
        Err(broken)
    }

    /// Whether the connection has broken in a way that [`Client::reconnect`] can mend.
    pub fn has_broken(&self) -> bool {
        self.link().has_broken()
    }

    fn link(&self) -> Arc<Link> {
        Arc::clone(&self.link.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn connection(&self) -> Connection {
        self.link().connection.clone()
    }

    fn target(&self) -> Target {
        self.target.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The coordinators are at these addresses.
    fn note_address(&self, address: String) {
        self.target.write().unwrap_or_else(PoisonError::into_inner).address = address;
    }

    /// Sends a request and what belongs to it, and waits until the client is let in.
    async fn send(&self, request: Request, parts: Vec<Bytes>) -> Result<Stream, CommandError> {
        let (began, mut backoff) = (Instant::now(), Backoff::between_ms(25, 100));
        // A link to a follower has been welcomed already, however long it took to find one.
        while began.elapsed() < LEADER_TIMEOUT || self.link().any().is_some() {
            let link = self.link();
            match link.send(&self.target(), request.clone(), parts.clone()).await {
                Ok((stream, coordinators)) => {
                    if let Some(coordinators) = coordinators {
                        self.note_address(coordinators);
                    }
                    return Ok(stream);
                }
                Err(Unwelcome::Failed(error)) => return Err(error),
                Err(Unwelcome::Elsewhere(coordinators)) => {
                    let _one_at_a_time = self.moving.lock().await;
                    if Arc::ptr_eq(&link, &self.link()) {
                        self.note_address(coordinators);
                        backoff.wait().await;
                        let link = Arc::new(Link::open(&self.target(), self.only_asks).await?);
                        *self.link.write().unwrap_or_else(PoisonError::into_inner) = link;
                    }
                }
            }
        }
        Err(CommandError::Leaderless(self.target().address))
    }

    async fn open(&self, request: Request) -> Result<Stream, CommandError> {
        self.send(request, Vec::new()).await
    }

    /// Asks for one answer.
    ///
    /// # Errors
    /// [`CommandError`] when the connection breaks, or the coordinator says no.
    pub async fn ask(&self, request: Request) -> Result<Response, CommandError> {
        let mut stream = self.open(request).await?;
        accepted(stream.reader.require_within(ANSWER_TIMEOUT).await?)
    }

    /// Every job that the coordinator knows.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn jobs(&self) -> Result<Vec<JobStatus>, CommandError> {
        self.list(Request::Status, |response| match response {
            Response::Status(jobs) => Ok(jobs),
            other => Err(other),
        })
        .await
    }

    /// How much room the results take there.
    ///
    /// # Errors
    /// As [`Client::ask`]; a coordinator of an earlier version does not answer.
    pub async fn room(&self) -> Result<ResultsRoom, CommandError> {
        match self.ask(Request::Room).await? {
            Response::Room(room) => Ok(room),
            other => Err(unexpected(&other)),
        }
    }

    /// The health of the coordinator that answers.
    ///
    /// # Errors
    /// As [`Client::ask`]; a coordinator of an earlier version does not answer.
    pub async fn health(&self) -> Result<Health, CommandError> {
        match self.ask(Request::Health).await? {
            Response::Health(health) => Ok(health),
            other => Err(unexpected(&other)),
        }
    }

    /// The time of the coordinator's newest entry, in milliseconds since 1970.
    pub async fn newest_entry_ms(&self) -> Option<u64> {
        Some(transport::blob::fetch_head(&self.connection()).await?.head.at_ms)
    }

    /// Every worker that the coordinator knows.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn workers(&self) -> Result<Vec<WorkerStatus>, CommandError> {
        self.list(Request::Workers, |response| match response {
            Response::Workers(workers) => Ok(workers),
            other => Err(other),
        })
        .await
    }

    /// The coordinators that share the ledger; none where the one that is asked is alone.
    ///
    /// # Errors
    /// As [`Client::ask`]; a coordinator of an earlier version does not answer.
    pub async fn members(&self) -> Result<Vec<MemberStatus>, CommandError> {
        match self.ask(Request::Members).await? {
            Response::Members(members) => Ok(members),
            other => Err(unexpected(&other)),
        }
    }

    /// The entry at a position of the coordinator's ledger, counted from 0, or the last one; with the proof that it stands there,
    /// which holds.
    ///
    /// # Errors
    /// As [`Client::ask`], and when the proof does not hold.
    pub async fn ledger_entry(&self, position: Option<u64>) -> Result<(Entry, ProvenEntry), CommandError> {
        match self.ask(Request::Entry(position)).await? {
            Response::Entry(proven) => match Entry::from_bytes(&proven.entry) {
                Ok(entry)
                    if proven.holds(self.coordinator())
                        && position.is_none_or(|it| it == proven.path.position) =>
                {
                    Ok((entry, *proven))
                }
                _ => Err(CommandError::Unproven(
                    "the coordinator does not prove that its ledger has this entry".to_owned(),
                )),
            },
            other => Err(unexpected(&other)),
        }
    }

    /// Every client that the coordinator lets in.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn clients(&self) -> Result<Vec<ClientStatus>, CommandError> {
        self.list(Request::Clients, |response| match response {
            Response::Clients(clients) => Ok(clients),
            other => Err(other),
        })
        .await
    }

    /// Asks for a list, which comes in parts.
    async fn list<T>(
        &self,
        request: Request,
        part: fn(Response) -> Result<Vec<T>, Response>,
    ) -> Result<Vec<T>, CommandError> {
        let mut stream = self.open(request).await?;
        let (mut all, mut is_answered) = (Vec::new(), false);
        while let Some(response) = next_in_time(&mut stream).await? {
            is_answered = true;
            all.extend(part(accepted(response)?).map_err(|other| unexpected(&other))?);
            if all.len() > LIST_ITEMS_MAX {
                let reason = format!("its list has more than {LIST_ITEMS_MAX} items, which is the limit");
                return Err(CommandError::Broken(reason));
            }
        }
        if !is_answered {
            return Err(CommandError::Refused(OLDER.to_owned()));
        }
        Ok(all)
    }

    /// Submits a job. The same text and file with the same [`nonce()`] are the same job, however often they are sent.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn submit(
        &self,
        text: &str,
        file: Option<Bytes>,
        nonce: [u8; 16],
    ) -> Result<JobId, CommandError> {
        self.submit_for(0, text, file, nonce).await
    }

    /// As [`Client::submit`], for one of several users of this client. They take turns within its share.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn submit_for(
        &self,
        user: u64,
        text: &str,
        file: Option<Bytes>,
        nonce: [u8; 16],
    ) -> Result<JobId, CommandError> {
        let (job, _) = self.submit_with(user, text, file, nonce, false).await?;
        Ok(job)
    }

    /// Asks something over this connection, and where it breaks before the answer is whole, anew over another one. Returns the
    /// connection that holds. `broke` is told each time.
    ///
    /// # Errors
    /// What `ask` says, and as [`Client::reconnect`].
    pub async fn surely<T>(
        self,
        mut ask: impl AsyncFnMut(&Self) -> Result<T, CommandError>,
        broke: impl Fn(),
    ) -> Result<(Self, T), CommandError> {
        let (mut client, mut backoff) = (self, Backoff::new());
        loop {
            match ask(&client).await {
                Err(error) if client.has_broken() => {
                    broke();
                    client = client.reconnect(&mut backoff, error).await?;
                }
                answered => return Ok((client, answered?)),
            }
        }
    }

    /// Submits a job; where the connection breaks before the answer has come, over another one. Returns the one that holds.
    ///
    /// # Errors
    /// As [`Client::ask`] and [`Client::reconnect`].
    pub async fn submit_surely(self, text: &str, file: Option<Bytes>) -> Result<(Self, JobId), CommandError> {
        let nonce = nonce().map_err(CommandError::Runtime)?;
        self.surely(async |client| client.submit(text, file.clone(), nonce).await, || {}).await
    }

    /// Submits a job, follows its progress to its end, and starts to collect its results: one request for all of it.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn run(
        &self,
        text: &str,
        file: Option<Bytes>,
        show: impl FnMut(&JobProgress),
    ) -> Result<(JobId, JobProgress, ResultStream), CommandError> {
        self.run_for(0, text, file, show).await
    }

    async fn run_for(
        &self,
        user: u64,
        text: &str,
        file: Option<Bytes>,
        show: impl FnMut(&JobProgress),
    ) -> Result<(JobId, JobProgress, ResultStream), CommandError> {
        let (job, stream) =
            self.submit_with(user, text, file, nonce().map_err(CommandError::Runtime)?, true).await?;
        let mut told = ProgressStream { stream };
        let progress = told.until_over(show).await?;
        Ok((job, progress, ResultStream::begin(&self.connection(), told.stream, PREPARATION_TIMEOUT).await?))
    }

    async fn submit_with(
        &self,
        user: u64,
        text: &str,
        file: Option<Bytes>,
        nonce: [u8; 16],
        follow: bool,
    ) -> Result<(JobId, Stream), CommandError> {
        let request = Request::Submit {
            job_bytes: text.len() as u64,
            file_bytes: file.as_ref().map(|bytes| bytes.len() as u64),
            follow,
            nonce,
            user,
        };
        let mut parts = vec![Bytes::copy_from_slice(text.as_bytes())];
        parts.extend(file);
        let mut stream = self.send(request, parts).await?;
        match accepted(stream.reader.require_within(ANSWER_TIMEOUT).await?)? {
            Response::Submitted(job) => Ok((job, stream)),
            other => Err(unexpected(&other)),
        }
    }

    /// Follows a job's progress to its end.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn watch(
        &self,
        job: JobId,
        show: impl FnMut(&JobProgress),
    ) -> Result<JobProgress, CommandError> {
        self.progress(job).await?.until_over(show).await
    }

    /// Starts to follow a job's progress.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn progress(&self, job: JobId) -> Result<ProgressStream, CommandError> {
        Ok(ProgressStream { stream: self.open(Request::Watch(job)).await? })
    }

    /// Starts to collect the results of a job, with its expression file where `file`.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn result(&self, job: JobId, file: bool) -> Result<ResultStream, CommandError> {
        let stream =
            self.open(Request::Result { job, file, brief: true, awaited: false, certified: false }).await?;
        ResultStream::begin(&self.connection(), stream, PREPARATION_TIMEOUT).await
    }

    /// Collects the certificate of a job without its file and outcomes, and writes the report from it. A caller without the job's
    /// `plan` gets its file too.
    ///
    /// # Errors
    /// As [`Client::ask`]. That there is no certificate is no error of the results.
    pub async fn result_and_certificate(
        &self,
        job: JobId,
        plan: Option<job::plan::Plan>,
        wanted: Wanted,
    ) -> Result<(ResultStream, Result<CertificateStream, CommandError>), CommandError> {
        let (file, awaited) = (plan.is_none(), wanted == Wanted::AtItsEnd);
        let mut stream =
            self.open(Request::Result { job, file, brief: true, awaited, certified: true }).await?;
        let result = match accepted(stream.reader.require_within(wanted.patience()).await?)? {
            Response::Job { submitted_bytes, file_bytes } => {
                match certified::receive(
                    self.connection(),
                    stream,
                    (submitted_bytes, file_bytes),
                    plan,
                    wanted.patience(),
                )
                .await
                {
                    // A ledger with a damaged tree proves nothing, and may still have the value.
                    Err(CommandError::Refused(_)) => self.result(job, file).await?,
                    received => return received.map(|(result, certificate)| (result, Ok(certificate))),
                }
            }
            // An older coordinator writes the report itself.
            header => ResultStream::after(header, &self.connection(), stream).await?,
        };
        Ok((result, self.certificate(job, true).await))
    }

    /// Writes the results of a job that is over to a folder, as `coordinator result` does.
    ///
    /// # Errors
    /// As [`Client::ask`], and when the disk refuses; then the folder is as it was.
    pub async fn results_into(
        &self,
        job: JobId,
        folder: &Path,
    ) -> Result<results_folder::Written, CommandError> {
        let (mut stream, certificate) = self.result_and_certificate(job, None, Wanted::Now).await?;
        let known = job_file::of_result(&mut stream)?;
        let planned = (&known.plan, known.file.as_deref());
        let moment = results_folder::Moment::Over;
        results_folder::collect((self, job), (stream, certificate), planned, (folder, moment)).await
    }

    /// Starts to collect the certificate of a job, without expression file and outcomes where `abridged`.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn certificate(&self, job: JobId, abridged: bool) -> Result<CertificateStream, CommandError> {
        let stream = self.open(Request::Certificate { job, abridged, awaited: false }).await?;
        CertificateStream::begin(stream).await
    }

    /// Collects a copy of the coordinator's ledger as it is now, the file of a database, piece by piece.
    ///
    /// # Errors
    /// As [`Client::ask`], and what `take` says.
    pub async fn ledger(
        &self,
        mut take: impl FnMut(&[u8]) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let mut stream = self.open(Request::Ledger).await?;
        let mut left_bytes = match accepted(stream.reader.require_within(PREPARATION_TIMEOUT).await?)? {
            Response::Ledger { length_bytes } => length_bytes,
            other => return Err(unexpected(&other)),
        };
        while let Some(piece) = next_piece(&mut stream, &mut left_bytes).await? {
            take(&piece)?;
        }
        Ok(())
    }

    /// Whose answers these are.
    #[must_use]
    pub fn coordinator(&self) -> NodeId {
        self.connection().peer()
    }

    /// Where the coordinator is that answered, if it does not lead its group: it may not know the newest.
    #[must_use]
    pub fn told_by(&self) -> Option<String> {
        self.link().any().map(str::to_owned)
    }

    /// Says goodbye. A client that came with a token remembers the coordinator first, which takes a round trip: whoever is in a
    /// hurry shows its answer before.
    pub async fn close(self) {
        let (link, Target { known, address, .. }) = (self.link(), self.target());
        if let Some(known) = known
            && link.was_welcome().await
        {
            Memory { known, address }.keep(&link.connection).await;
        }
        link.connection.close_and_tell(transport::CloseCode::Finished, "the client has its answer").await;
    }
}

/// What a coordinator says of a job's progress, until it is over.
pub struct ProgressStream {
    stream: Stream,
}

impl ProgressStream {
    /// The next news. Cancel-safe.
    ///
    /// # Errors
    /// As [`Client::ask`].
    pub async fn next(&mut self) -> Result<JobProgress, CommandError> {
        match accepted(self.stream.reader.require().await?)? {
            Response::Progress(progress) => Ok(progress),
            other => Err(unexpected(&other)),
        }
    }

    async fn until_over(&mut self, mut show: impl FnMut(&JobProgress)) -> Result<JobProgress, CommandError> {
        loop {
            let progress = self.next().await?;
            show(&progress);
            if progress.state.is_over() {
                return Ok(progress);
            }
        }
    }
}

async fn next_in_time(stream: &mut Stream) -> Result<Option<Response>, CommandError> {
    let next = tokio::time::timeout(ANSWER_TIMEOUT, stream.reader.next()).await;
    Ok(next.map_err(|_| CommandError::Broken(format!("no answer came within {ANSWER_TIMEOUT:?}")))??)
}

fn accepted(response: Response) -> Result<Response, CommandError> {
    match response {
        Response::Error(reason) => Err(CommandError::Refused(reason)),
        other => Ok(other),
    }
}

/// The error for an answer to another question.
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
        Response::Error(_) => "error",
        Response::Room(_) => "room",
        Response::Agreed { .. } => "agreed",
        Response::Stretch { .. } => "stretch",
        Response::Members(_) => "members",
        Response::Entry(_) => "entry",
        Response::Health(_) => "health",
        Response::Match(_) => "match",
        Response::Job { .. } => "job",
        Response::Context { .. } => "context",
        Response::Archived(_) => "archived",
    };
    CommandError::Broken(format!("it answered with `{kind}`, which was not asked for"))
}
