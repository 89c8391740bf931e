//! Defines the messages between a coordinator and its workers and clients, and the requests for blobs.
//!
//! A worker opens one control stream and sends a [`Hello`]. It then receives leases and responds with
//! ballots. A client opens one stream per [`Request`]. Messages refer to long values (tasks, outcomes,
//! certificates, results) by name, and each such value is fetched on its own stream.
//!
//! Messages are encoded with field names ([`crate::codec::encode_message`]). A later version may add a field
//! if the field has a default. A new enum variant needs a new [`crate::limits::PROTOCOL_VERSION`], unless it
//! is sent only to peers that have announced support for it.

mod history;

use std::ops::Not;

use serde::{Deserialize, Serialize, Serializer};
use serde_bytes::Bytes;

use crate::{
    agreed::{AgreedChange, AgreedValue, ChangeScope, Deletion},
    ballot::ReplicaId,
    bundle::BallotBundle,
    capability::Capabilities,
    digest::Digest,
    domain::Engine,
    formula::Formula,
    head::ProvenEntry,
    health::Health,
    identity::NodeId,
    ids::JobId,
    key_request::KeyRequest,
    load::{ReplicaDetail, WorkerLoad},
    locks::{LockPlace, LockRequest},
    merkle::TreeRoot,
    open_vote::OpenVote,
    participant::{ParticipantRequest, Place, WriteReceipt},
    peer::{PeerIntroduction, PeerStatus},
    refusal::{Refusal, RefusalCode},
    shards::{PrefixRequest, ShardStatus},
    status::{ClientStatus, JobProgress, JobStatus, MemberStatus, ResultsUsage, WorkerStatus},
    terse::{self, NumberedFields, Terse, TerseForm},
    ticket::SealedTicket,
    timeline::TimelineQuery,
    token::Credential,
    topology::CoreTopology,
    unit::{Unit, UnitIdentity, UnitStatus, WorkerActivity},
};

/// The first frame on a connection's first stream, in which a node introduces itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// [`crate::limits::PROTOCOL_VERSION`].
    pub protocol_version: u32,
    /// Proof of a join token. Not needed for a key that was admitted before, or for the coordinator's own
    /// key.
    pub credential: Option<Credential>,
    pub introduction: Introduction,
    /// Whether a client understands [`Response::Refused`].
    #[serde(default, skip_serializing_if = "Not::not")]
    pub reads_codes: bool,
}

impl Hello {
    /// Returns the hello of this version.
    #[must_use]
    pub fn new(credential: Option<Credential>, introduction: Introduction) -> Self {
        Self {
            protocol_version: crate::limits::PROTOCOL_VERSION,
            credential,
            introduction,
            reads_codes: true,
        }
    }
}

/// The role in which a node connects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Introduction {
    Worker(WorkerIntroduction),
    /// Submits jobs and sends other requests.
    Client,
    /// Watches for leader changes. The node receives a [`LeaderStatus`](crate::group::LeaderStatus) at once
    /// and after every change, instead of a [`Welcome`].
    #[serde(rename = "Lookout")]
    LeaderWatch,
    /// A coordinator that belongs to the group or wants to join it.
    Coordinator,
    /// A read-only client. Followers serve it too, from their own copy of the ledger.
    Reader,
    /// A peer's connection to the leader. [`PeerOrder`](crate::peer::PeerOrder)s follow the [`Welcome`].
    Peer(PeerIntroduction),
    /// Compares rosters with any peer. [`GossipMessage`](crate::peer::GossipMessage)s follow, instead of a [`Welcome`].
    Gossip,
    /// Asks about a change of the key. [`KeyResponse`](crate::key_request::KeyResponse)s follow, instead of a [`Welcome`].
    Keys(KeyRequest),
}

/// A worker's name and capabilities.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "history::SentIntroduction", into = "history::SentIntroduction")]
pub struct WorkerIntroduction {
    /// The display name.
    pub name: String,
    /// The engines that are in service.
    pub engines: Vec<EngineIntroduction>,
    /// The version of the worker.
    pub build: String,
    /// The number of heavy tasks that the worker computes at once.
    pub slots: u32,
    /// The replicas that the worker is still computing, or whose unacknowledged ballots it is about to
    /// resend. At most [`crate::limits::RESUMES_MAX`].
    pub resumes: Vec<ReplicaId>,
    /// The memory available for tasks, or `None` if the operating system does not report it.
    pub memory_bytes: Option<u64>,
    /// At most [`crate::limits::CAPABILITIES_MAX`].
    pub capabilities: Capabilities,
    /// The cores that the worker may use, and its cards, even those out of service. At most
    /// [`crate::limits::CORES_MAX`] and [`crate::limits::CARDS_MAX`].
    pub units: Vec<UnitIdentity>,
    /// The cards among `units` that the worker's own checks have found wrong. They go into quarantine.
    pub wrong_cards: Vec<Unit>,
    /// Whether the worker understands [`CoordinatorMessage::Quarantines`].
    pub drops_caches: bool,
    /// Which of the cores among `units` are threads of one physical core.
    pub topology: CoreTopology,
    pub continuity: WorkerContinuity,
}

/// What a worker says so that its work can go on across connections. Workers up to version 0.5 say nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WorkerContinuity {
    /// A random number that changes at each start of the worker.
    pub process: Option<u64>,
    /// The tickets of the replicas that the worker is computing, has uncounted ballots for, or was computing when it
    /// stopped. At most [`crate::limits::TICKETS_MAX`].
    pub tickets: Vec<SealedTicket>,
    /// Whether the worker understands [`CoordinatorMessage::Pace`].
    pub follows_pace: bool,
    /// Whether the worker's owner has paused it. Its heartbeats report each change.
    #[serde(skip_serializing_if = "Not::not")]
    pub paused: bool,
}

/// One of a worker's engines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EngineIntroduction {
    pub engine: Engine,
    /// The device and its driver.
    pub device: String,
}

/// The response to a [`Hello`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Welcome {
    Accepted {
        /// The operator under which the node is enrolled.
        operator: String,
        /// The interval at which a worker must send heartbeats.
        heartbeat_ms: u64,
        /// The addresses of the group's coordinators. Empty for a single coordinator.
        #[serde(default)]
        coordinators: Vec<String>,
        /// Whether the coordinator gives the tasks of a paused worker to others. If not, that worker disconnects.
        #[serde(default, skip_serializing_if = "Not::not")]
        knows_pauses: bool,
    },
    Refused {
        /// A message for the user.
        reason: String,
        /// Whether a later retry can succeed.
        temporary: bool,
        /// The addresses of the group's coordinators, if another one is the leader.
        #[serde(default)]
        coordinators: Vec<String>,
        /// Coordinators up to version 0.3 send none.
        #[serde(default)]
        code: RefusalCode,
    },
}

/// A message from an admitted worker to the coordinator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkerMessage {
    /// Ballots, with their short outcomes inline.
    Cast(BallotBundle),
    /// The worker cannot run a replica.
    Failed {
        replica: ReplicaId,
        reason: String,
        /// Workers up to version 0.3 send none.
        #[serde(default)]
        code: Option<RefusalCode>,
        /// The replica had its memory, and the worker has given it up because other programs need that memory.
        #[serde(default, skip_serializing_if = "Not::not")]
        yielded: bool,
    },
    /// The worker is alive.
    Heartbeat {
        /// The replicas in progress, each with its progress in thousandths.
        #[serde(rename = "under_way")]
        in_progress: Vec<(ReplicaId, u16)>,
        /// The worker is shutting down and wants no new leases.
        #[serde(default)]
        draining: bool,
        /// The worker's owner has paused it. It has stopped its replicas, and wants them back when the pause ends.
        #[serde(default)]
        paused: bool,
        /// Standard error of failed runs, sent before the ballot of their task.
        #[serde(default)]
        stderr: Vec<RunStderr>,
        #[serde(default)]
        load: Option<WorkerLoad>,
        /// At most [`crate::limits::REPLICA_DETAILS_MAX`].
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        details: Vec<ReplicaDetail>,
    },
    /// The worker has replaced its outcome with the accepted one.
    Corrected {
        replica: ReplicaId,
        /// The digest of the outcome that the worker now holds.
        digest: Digest,
    },
    /// The worker is leaving and releases its leases.
    Goodbye,
}

/// The tail of a failed run's standard error. It is not voted on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunStderr {
    pub replica: ReplicaId,
    /// The position of the run in its task, from 0.
    pub run: u32,
    /// At most [`crate::limits::TEXT_BYTES_MAX`] bytes.
    pub text: String,
}

/// A message from the coordinator to a worker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CoordinatorMessage {
    /// Assigns replicas to compute.
    Lease(#[serde(serialize_with = "terse::list")] Vec<Lease>),
    /// These replicas are not needed, and the worker should stop computing them.
    Cancel {
        #[serde(serialize_with = "terse::list")]
        replicas: Vec<ReplicaId>,
    },
    /// The ballots of these replicas are recorded, so the worker need not resend them.
    Counted {
        #[serde(serialize_with = "terse::list")]
        replicas: Vec<ReplicaId>,
    },
    /// Another digest was accepted. The worker fetches and checks the certificate and the outcome, replaces
    /// its own outcome and responds with [`WorkerMessage::Corrected`].
    Correct { replica: ReplicaId, accepted: Digest },
    /// Steers the screening that this replica runs.
    Screening { replica: ReplicaId, order: ScreeningOrder },
    /// Lists all of the worker's units that are in quarantine. It computes nothing on them but screenings. Sent only
    /// to a worker that has named its units: before its first lease, and whenever the list changes.
    Avoid { units: Vec<Unit> },
    /// `mark` is 0 until the first quarantine of one of the worker's engines or units, and changes with each. The
    /// worker drops its caches at a new mark. Sent only to a worker that has announced this: before its first lease,
    /// and at each quarantine.
    Quarantines { mark: u64 },
    /// Replaces the interval of heartbeats that the [`Welcome`] has named. Sent only to a worker that has announced this.
    Pace { heartbeat_ms: u64 },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScreeningOrder {
    /// Another job has work, so an idle screening rests.
    Yield,
    /// No other job has work. An idle screening begins only with this order.
    Resume,
    /// The worker completes the tests that have not run yet, and reports.
    Finish,
}

/// A time-limited right to run one replica. New fields go at the end (`terse.rs`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    pub replica: ReplicaId,
    pub engine: Engine,
    pub formula: Formula,
    /// The lease expires after this time without a heartbeat that names the replica.
    pub lease_ms: u64,
    /// The number of agreeing ballots that a verdict needs. The worker rejects a correction that has fewer.
    pub quorum: u32,
    /// Set if the worker must audit an outcome instead of computing one. `formula` is then
    /// [`Formula::Audit`].
    pub audit: Option<AuditOrder>,
    /// Whether the worker must retain a witness, because its outcome may be audited.
    pub witness: bool,
    /// The task's canonical bytes, or `None` if they exceed [`crate::limits::INLINE_TASK_BYTES_MAX`] and must
    /// be fetched as a blob.
    #[serde(with = "serde_bytes")]
    pub task: Option<Vec<u8>>,
    /// Whether the task is a light question, which is never queued behind a job.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub question: bool,
    /// Whether the policy also takes a ballot of the CPU for this lease of a GPU. A short range then does not wait for
    /// a shader compiler. For a lease of the CPU, it says that a card may compute the task's long powers.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub cpu_suffices: bool,
    /// Set if the worker must repeat a comparison with the reference evaluator instead of computing the task. It is the
    /// encoded place, and `formula` is then [`Formula::Audit`]. Sent only for tasks of version 9 of answers or later.
    #[serde(default, with = "serde_bytes", skip_serializing_if = "Option::is_none")]
    pub compare_at: Option<Vec<u8>>,
    /// Set for the computation of a heavy task. The worker presents it whenever it connects, until the replica is
    /// cancelled, counted or failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ticket: Option<SealedTicket>,
}

impl TerseForm for Lease {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self {
            replica,
            engine,
            formula,
            lease_ms,
            quorum,
            audit,
            witness,
            task,
            question,
            cpu_suffices,
            compare_at,
            ticket,
        } = self;
        let optional = [audit.is_some(), *question, *cpu_suffices, compare_at.is_some(), ticket.is_some()];
        let mut fields = NumberedFields::begin(serializer, 7, &optional)?;
        fields.required(&Terse(replica))?;
        fields.required(engine)?;
        fields.required(formula)?;
        fields.required(lease_ms)?;
        fields.required(quorum)?;
        fields.optional(audit.as_ref())?;
        fields.required(witness)?;
        fields.required(&task.as_deref().map(Bytes::new))?;
        fields.optional(question.then_some(true))?;
        fields.optional(cpu_suffices.then_some(true))?;
        fields.optional(compare_at.as_deref().map(Bytes::new))?;
        fields.optional(ticket.as_ref())?;
        fields.end()
    }
}

/// The outcome that an auditor must test. The auditor fetches the outcome and any witness from the
/// coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditOrder {
    /// The digest of the outcome.
    pub outcome: Digest,
    /// The worker that computed the outcome.
    pub prover: NodeId,
    /// The formula that the prover used.
    pub formula: Formula,
}

/// The first frame of a stream that fetches a blob. Either side of a connection may send it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobRequest {
    pub blob: BlobName,
    /// The offset of the first byte to send.
    pub offset: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum BlobName {
    /// The canonical encoding of a task, by its id.
    Task(Digest),
    /// An outcome, by its digest.
    Outcome(Digest),
    /// The certificate of one task, by job and task index.
    Certificate(JobId, u64),
    /// A worker's witness for audits of an outcome, by its name and the worker. The name is the outcome's digest, or the
    /// task's if the witness is of tests of primality.
    Witness(Digest, NodeId),
    /// The last durable head of the coordinator's ledger ([`crate::head::SignedHead`]).
    Head,
    /// A file that was submitted with a job, or a piece of a long one, by its digest.
    #[serde(rename = "ExpressionFile")]
    AttachedFile(Digest),
    /// The keys and addresses of some workers that have a piece or are fetching it. The requesting worker offers
    /// the piece at `port` from now on, unless that is 0.
    Holders { piece: Digest, port: u16 },
    /// An empty blob that exists if this key is a connected worker's.
    Worker(NodeId),
}

/// The response to a [`BlobRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlobReply {
    /// The blob's bytes follow, starting at the requested offset.
    Found {
        /// The length of the whole blob.
        length_bytes: u64,
    },
    Absent,
}

/// A client's request. Each request has its own stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Runs a job. The job file follows, then the attached file. The response is [`Response::Submitted`].
    /// If `follow` is set, the responses to [`Request::Watch`] and then to [`Request::Result`] follow on the
    /// same stream.
    Submit {
        /// The length of the job file.
        job_bytes: u64,
        /// The length of the attached file, if the job has one.
        file_bytes: Option<u64>,
        /// Whether the client waits for the job to finish.
        follow: bool,
        /// Random bytes chosen by the client. The job id is derived from the nonce and the files, so a
        /// retried submission does not start a second job. A retried question is answered again.
        nonce: [u8; 16],
        /// Distinguishes the users of one client, such as a gateway. These users take turns within the
        /// client's share.
        #[serde(default)]
        user: u64,
        /// Whether the job is a question. `None` leaves that to the text of the job file.
        #[serde(default)]
        is_question: Option<bool>,
        /// The highest version of answers that the client can read. A release without scans does not say.
        #[serde(default)]
        answers: Option<u32>,
    },
    /// Streams a job's progress until the job is finished.
    Watch(JobId),
    /// Stops a job.
    Abandon(JobId),
    /// Lists the open jobs and some thousands of finished ones.
    Status,
    /// Like [`Request::Status`], but lists only the last few hundred finished jobs.
    RecentJobs,
    /// Lists all workers.
    Workers,
    /// Fetches a job's results. The response is [`Response::Result`], followed by the bytes that it
    /// announces.
    Result {
        job: JobId,
        /// Whether to include the attached file. The submitter already has it.
        file: bool,
        /// Whether to include the brief, which is a long report cut to its first few verdicts.
        #[serde(default)]
        brief: bool,
        /// Whether to wait for a running job, so that most of the response can be written while it runs.
        #[serde(default)]
        awaited: bool,
        /// Whether the client builds the report itself. The response is then a [`Response::Job`], any number
        /// of [`Response::Context`] and [`Response::Entries`], the abridged [`Response::Certificate`] without
        /// its entries, and the outcomes.
        #[serde(default)]
        certified: bool,
        /// With `certified`, whether a running job with searches gives its results so far.
        #[serde(default)]
        interim: bool,
    },
    /// Fetches the certificate of a job's decided tasks. The response is [`Response::Certificate`], followed
    /// by its bytes.
    Certificate {
        job: JobId,
        /// Whether to omit the attached file and the outcomes, which the client already has from the
        /// result.
        abridged: bool,
        /// Whether to wait for a running job.
        #[serde(default)]
        awaited: bool,
    },
    /// Operator only: bans this key permanently and closes its connection.
    Revoke(NodeId),
    /// Lists all clients that are admitted and not revoked.
    Clients,
    /// Operator only: removes these disconnected workers from the list of workers. A worker is listed again
    /// when it reconnects.
    Remove(Vec<NodeId>),
    /// Operator only: releases this worker's engines from quarantine.
    Readmit(NodeId),
    /// Deletes the value of a finished job. Its ledger entries remain.
    Forget(JobId),
    /// Requests the disk usage of the results. The response is [`Response::Room`].
    Room,
    /// Operator only: fetches a copy of the ledger. The response is [`Response::Ledger`], followed by its
    /// bytes.
    Ledger,
    /// Proposes an agreed value. The response is [`Response::Agreed`].
    Propose {
        key: String,
        value: String,
        /// If set, the proposal succeeds only if the key has this version. 0 means that the key has no value.
        if_version: Option<u64>,
    },
    /// Fetches a key's agreed value with its proof. The response is [`Response::Agreed`].
    Agreed(String),
    /// [`ChangeScope::Watch`] for a client that knows no deletions. A deletion ends the stream with an error.
    FollowAgreed(String),
    /// Operator only: streams the entries that a copy of the ledger lacks, and then every new entry. After
    /// the request, the client sends the names of the accepted outcomes that its copy still lacks for
    /// unfinished jobs. The response is a sequence of [`Response::Stretch`], each followed by its bytes.
    FollowLedger {
        copy: TreeRoot,
        /// The length of the encoded names.
        awaited_bytes: u64,
        /// Whether the client can decode the entries about units.
        #[serde(default)]
        reads_units: bool,
        /// Whether the client can decode the entries about participants.
        #[serde(default)]
        reads_participants: bool,
        /// The client's [`ENTRY_LEVEL`](crate::limits::ENTRY_LEVEL).
        #[serde(default)]
        entry_level: u32,
    },
    /// Lists the coordinators of the group. The response is [`Response::Members`].
    Members,
    /// Operator only: removes the coordinator at this address from the group.
    Dismiss(String),
    /// Operator only: makes the coordinator at this address a voter.
    Promote(String),
    /// Fetches the ledger entry at this zero-based position, or the last entry for `None`. The response is
    /// [`Response::Entry`].
    Entry(Option<u64>),
    /// Requests a [`Response::Health`].
    Health,
    /// Operator only: starts a leadership transfer to the coordinator at this address.
    HandOver(String),
    /// Operator only: looks up a job in the ledger by its name or a prefix of its id. The response is
    /// [`Response::Match`].
    FindJob(String),
    /// Operator only: lists entries. Each [`Response::Entries`] precedes a list of positions and entries, and
    /// [`Response::Done`] follows the last list.
    List(EntrySelection),
    /// Operator only: moves the entries older than `before_ms` to a directory on the coordinator's machine.
    Archive {
        #[serde(rename = "folder")]
        directory: String,
        before_ms: u64,
    },
    /// Stores a piece that [`Response::MissingPieces`] asked for. Its bytes follow, and the response is
    /// [`Response::Done`].
    Piece {
        digest: Digest,
        length_bytes: u64,
    },
    /// [`ChangeScope::List`] for a client that knows no deletions.
    ListAgreed(String),
    /// [`ChangeScope::History`] for a client that knows no deletions. A deletion ends the stream with an error.
    AgreedHistory {
        prefix: String,
        from: u64,
    },
    /// Fetches a job's submission, also while the job runs. The response is [`Response::Job`].
    Submission(JobId),
    /// Lists the ballots of a few of a job's undecided tasks. The response is [`Response::OpenVotes`].
    OpenVotes(JobId),
    /// Deletes a key that has a value. The response is [`Response::Deleted`].
    Delete {
        key: String,
        /// If set, the key must have this version.
        if_version: Option<u64>,
    },
    /// Streams changes to the keys with this prefix. The response is [`Response::Subscribed`], and then a
    /// [`Response::Agreed`] or [`Response::Deleted`] for each change. [`Response::Done`] ends a list.
    Changes {
        prefix: String,
        scope: ChangeScope,
    },
    /// Fetches the next committed verdicts of a job with a program, also while it runs. The response is
    /// [`Response::Verdicts`].
    Verdicts {
        job: JobId,
        /// The number of the job's entries that earlier responses have covered.
        after_entries: u64,
        /// Whether to wait a few seconds if there is no further entry.
        awaited: bool,
    },
    /// Fetches accepted outcomes of a job, also while it runs. The response is a [`Response::Outcome`] for each of
    /// the first few digests, and then [`Response::Done`]. It ends before the first outcome that is not stored.
    Outcomes {
        job: JobId,
        digests: Vec<Digest>,
        /// Whether to wait a few seconds if the first outcome is not stored.
        awaited: bool,
    },
    /// Lists the units of all workers, or of one. The response is [`Response::Units`].
    Units(Option<NodeId>),
    /// Fetches a worker's recent past. The response is [`Response::Activity`].
    Activity(NodeId),
    /// Operator only: ends a screening early, with the workers' reports so far.
    FinishScreening(JobId),
    /// Operator only: releases one unit of a worker from quarantine.
    ReadmitUnit {
        worker: NodeId,
        unit: Unit,
    },
    /// Lists the peers and their roles. The response is [`Response::Peers`].
    Peers,
    /// Operator only: changes the cluster's key. The leader restarts after the commit, so the response may be lost.
    RotateKey,
    Participant(ParticipantRequest),
    Prefix(PrefixRequest),
    Locks(LockRequest),
    /// The response is a [`Response::View`] of a [`TimelineView`](crate::timeline::TimelineView).
    Timeline(TimelineQuery),
    /// The response is a [`Response::View`] of [`TaskReplicas`](crate::timeline::TaskReplicas).
    Replicas {
        job: JobId,
        task: u64,
    },
    /// The response is a [`Response::View`] of a [`JobWork`](crate::job_work::JobWork), or of nil unless the job is open.
    Work(JobId),
    /// Fetches a finished job's results without its signed ballots. The response is a [`Response::Result`] whose report
    /// lists no ballots, and which has an index of them in their place. It is [`Response::Done`] for a job with stages,
    /// which a client reads from its entries.
    Outline(JobId),
}

/// Counts the data that a [`Request::Archive`] has moved.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Archived {
    pub entries: u64,
    pub files: u64,
    /// The size of the new files.
    pub bytes: u64,
}

/// The entries that `coordinator ledger show` lists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntrySelection {
    pub job: Option<JobId>,
    /// The lowest position.
    pub from: u64,
    /// Limits the list to the last `last` entries.
    pub last: Option<u64>,
    /// Whether the client can decode the entries about units. If not, the list leaves them out.
    #[serde(default)]
    pub reads_units: bool,
    /// The same for the entries about participants.
    #[serde(default)]
    pub reads_participants: bool,
    /// The client's [`ENTRY_LEVEL`](crate::limits::ENTRY_LEVEL). The list leaves out the entries above it.
    #[serde(default)]
    pub entry_level: u32,
}

/// The jobs that match a search string.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobMatch {
    Name {
        count: u64,
        newest: JobId,
    },
    /// No job has that name, and `count` ids start with the string.
    IdPrefix {
        count: u64,
        first: Option<JobId>,
    },
}

/// The coordinator's response to a [`Request`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Response {
    Submitted(JobId),
    /// The progress of a watched job. Updates follow until the job is finished.
    Progress(JobProgress),
    Status(Vec<JobStatus>),
    Workers(Vec<WorkerStatus>),
    /// Encoded entries follow, as part of a job's certificate or of a listing.
    Entries {
        length_bytes: u64,
    },
    /// These parts follow, in order: the job file, the attached file if requested, the brief (JSON), the
    /// report (JSON), the signed ballots (JSON), and the outcome of each task, preceded by its length.
    ///
    /// Two lengths are special. [`NO_OUTCOME`] starts a run of tasks without an accepted outcome, and is
    /// followed by the length of that run as an integer of the same width. [`OUTCOME_BY_NAME`] marks a long
    /// outcome, and is followed by the outcome's digest. The client fetches that outcome as a blob over the
    /// same connection.
    Result {
        /// The length of the job file.
        job_bytes: u64,
        /// The length of the attached file, if the job has one and it was requested.
        file_bytes: Option<u64>,
        report_bytes: u64,
        ballots_bytes: u64,
        /// The number of outcomes that follow.
        tasks: u64,
        /// The length of the brief, which is the report cut to its first few verdicts. 0 if the brief was not
        /// requested or the report is that short already.
        #[serde(default)]
        brief_bytes: u64,
        /// The version of the job's answers. A release without scans does not say.
        #[serde(default)]
        answers: Option<u32>,
    },
    /// The bytes of a certificate follow.
    Certificate {
        length_bytes: u64,
    },
    Done,
    /// Stands for [`Response::Refused`] if either side knows no codes.
    Error(String),
    Clients(Vec<ClientStatus>),
    /// The disk usage of the results.
    Room(ResultsUsage),
    /// The bytes of the ledger's database follow.
    Ledger {
        length_bytes: u64,
    },
    Agreed {
        value: AgreedValue,
        /// Present only in the response to [`Request::Agreed`].
        proof: Option<Box<ProvenEntry>>,
    },
    /// The bytes of a segment of the ledger follow.
    Stretch {
        length_bytes: u64,
    },
    /// The coordinators of the group. Empty for a single coordinator.
    Members(Vec<MemberStatus>),
    Entry(Box<ProvenEntry>),
    Health(Box<Health>),
    Match(JobMatch),
    Archived(Archived),
    /// The job's encoded submission follows, and then its file if requested.
    Job {
        submitted_bytes: u64,
        file_bytes: Option<u64>,
    },
    /// The encoded report context follows: the data that a report needs in addition to the entries. It
    /// replaces any earlier context.
    Context {
        length_bytes: u64,
    },
    /// The submitted job reads these pieces, which the coordinator lacks. The client sends them and submits the
    /// job again.
    MissingPieces(Vec<Digest>),
    OpenVotes(Vec<OpenVote>),
    Deleted(Deletion),
    /// A majority has confirmed the leader, and the changes follow.
    Subscribed,
    /// An encoded page of verdicts follows.
    Verdicts {
        length_bytes: u64,
    },
    /// The bytes of an outcome follow.
    Outcome {
        length_bytes: u64,
    },
    Units(Vec<UnitStatus>),
    Activity(WorkerActivity),
    /// Empty for a cluster without peers.
    Peers(Vec<PeerStatus>),
    Refused(Refusal),
    Place(Place),
    Written(WriteReceipt),
    Shards(Vec<ShardStatus>),
    Locks(Vec<LockPlace>),
    /// An encoded [`PrefixUpdate`](crate::shards::PrefixUpdate) follows.
    Update {
        length_bytes: u64,
    },
    /// The value that was asked for follows, encoded like a message.
    View {
        length_bytes: u64,
    },
}

impl From<AgreedChange> for Response {
    fn from(change: AgreedChange) -> Self {
        match change {
            AgreedChange::Value(value) => Self::Agreed { value, proof: None },
            AgreedChange::Deletion(deletion) => Self::Deleted(deletion),
        }
    }
}

/// In a result, this length means that the task has no accepted outcome.
pub const NO_OUTCOME: u64 = u64::MAX;

/// In a result, this length means that the outcome's digest follows instead of its bytes.
pub const OUTCOME_BY_NAME: u64 = u64::MAX - 1;
