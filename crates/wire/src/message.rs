//! The messages that travel: small frames on one control stream per connection, and requests for blobs.
//!
//! A worker opens one stream and says a [`Hello`]; then it pulls work by granting credit, and answers
//! with ballots. A client opens one stream per [`Request`]. Whatever is long (a task, an outcome, a certificate, a
//! result) is named here and fetched on a stream of its own.
//!
//! Messages are read by the names of their fields ([`crate::codec::encode_message`]). A later version may add fields, with a
//! default for peers that lack them; a new choice in an enum needs a new [`crate::limits::PROTOCOL_VERSION`], or a peer
//! that has said it knows it.

use std::ops::Not;

use serde::{Deserialize, Serialize};

use crate::{
    agreed::AgreedValue,
    ballot::ReplicaId,
    bundle::BallotBundle,
    digest::Digest,
    domain::Engine,
    formula::Formula,
    head::ProvenEntry,
    health::Health,
    identity::NodeId,
    merkle::TreeRoot,
    names::JobId,
    status::{ClientStatus, JobProgress, JobStatus, MemberStatus, ResultsRoom, WorkerStatus},
    token::Credential,
};

/// The first frame of a connection's first stream: who comes, and what it wants to be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// [`crate::limits::PROTOCOL_VERSION`].
    pub protocol_version: u32,
    /// The token that lets it in. A key that was let in before, and that of the coordinator, need none.
    pub credential: Option<Credential>,
    /// As what it comes.
    pub introduction: Introduction,
}

/// As what a node comes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Introduction {
    /// To compute.
    Worker(WorkerIntroduction),
    /// To submit and to ask.
    Client,
    /// To hear who leads: a [`Standing`](crate::group::Standing), and another one whenever it changes.
    Lookout,
    /// To share the ledger: a coordinator of the same group, or one that wants to belong to it.
    Coordinator,
    /// To ask only, also one that does not lead: it answers as far as its ledger is.
    Reader,
}

/// What a worker says of itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerIntroduction {
    /// Its name for people.
    pub name: String,
    /// The engines that it has in service.
    pub engines: Vec<EngineIntroduction>,
    /// Version of the program.
    pub build: String,
    /// How many heavy tasks it computes at once.
    pub slots: u32,
    /// Replicas that it still computes, or whose ballots were not acknowledged and follow now; at most
    /// [`crate::limits::RESUMES_MAX`].
    pub resumes: Vec<ReplicaId>,
    /// How many bytes of memory it has for tasks; none where its system does not tell.
    #[serde(default)]
    pub memory_bytes: Option<u64>,
    /// The newest version of answers that it knows; it gets no tasks that are answered by a later one.
    #[serde(default = "first_answers")]
    pub answers: u32,
    /// By which rules it runs programs that jobs bring; 0 where it runs none.
    #[serde(default)]
    pub programs: u32,
}

/// What a worker knows that does not say it.
const fn first_answers() -> u32 {
    1
}

/// What a worker says of one engine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EngineIntroduction {
    /// Which engine.
    pub engine: Engine,
    /// On which device and driver.
    pub device: String,
}

/// The answer to a [`Hello`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Welcome {
    /// Come in.
    Accepted {
        /// The operator under which the node is known.
        operator: String,
        /// How often the coordinator wants to hear from a worker, in milliseconds.
        heartbeat_ms: u64,
        /// Where the coordinators of its group are reached; none where it is alone.
        #[serde(default)]
        coordinators: Vec<String>,
    },
    /// No, and why, in words for the user.
    Refused {
        /// A sentence.
        reason: String,
        /// Whether trying again later can help.
        temporary: bool,
        /// Another coordinator leads: where those of the group are reached.
        #[serde(default)]
        coordinators: Vec<String>,
    },
}

/// From a worker, after it was welcomed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkerMessage {
    /// Ballots, each with the outcome where it is short.
    Cast(BallotBundle),
    /// It cannot run a replica.
    Failed { replica: ReplicaId, reason: String },
    /// It is alive, and these replicas are under way.
    Heartbeat {
        /// The replicas and how far each is, in thousandths.
        under_way: Vec<(ReplicaId, u16)>,
        /// The worker is shutting down and wants no new leases.
        #[serde(default)]
        draining: bool,
        /// Standard error of failed runs, sent before the ballot of their task.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        stderr: Vec<RunStderr>,
    },
    /// It replaced its outcome by the accepted one.
    Corrected {
        replica: ReplicaId,
        /// The digest that it now holds.
        digest: Digest,
    },
    /// It leaves on purpose: its leases are free.
    Goodbye,
}

/// The end of what a failed run wrote to standard error. It is not voted on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunStderr {
    pub replica: ReplicaId,
    /// The position of the run in its task, from 0.
    pub run: u32,
    /// At most [`crate::limits::TEXT_BYTES_MAX`] bytes.
    pub text: String,
}

/// From the coordinator to a worker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CoordinatorMessage {
    /// Compute these.
    Lease(Vec<Lease>),
    /// Do not compute these any more; nobody waits for them.
    Cancel { replicas: Vec<ReplicaId> },
    /// Your ballots are recorded; you need not offer them again.
    Counted { replicas: Vec<ReplicaId> },
    /// Another digest was accepted. Fetch certificate and outcome, check them, replace yours, and say so.
    Correct {
        /// Your replica.
        replica: ReplicaId,
        /// What was accepted.
        accepted: Digest,
    },
}

/// A bounded right to run one replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// Which execution.
    pub replica: ReplicaId,
    /// By which engine.
    pub engine: Engine,
    /// By which method.
    pub formula: Formula,
    /// The lease ends when this long passes without a heartbeat that names the replica, in milliseconds.
    pub lease_ms: u64,
    /// How many agreeing ballots a verdict on it needs; a correction with fewer is not obeyed.
    pub quorum: u32,
    /// What is to be tested instead of computed; the formula is [`Formula::Audit`] then.
    pub audit: Option<AuditOrder>,
    /// Whether to keep what an audit of the outcome needs: somebody may ask for it.
    pub witness: bool,
    /// The task's canonical bytes, or none where they are over [`crate::limits::INLINE_TASK_BYTES_MAX`] and must be
    /// fetched as a blob.
    #[serde(with = "serde_bytes")]
    pub task: Option<Vec<u8>>,
    /// Whether the task is a light question, which waits behind no job.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub question: bool,
}

/// What an auditor is to test. It fetches the outcome and, where there is one, the witness from the coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditOrder {
    /// The digest of the outcome.
    pub outcome: Digest,
    /// Who computed it.
    pub prover: NodeId,
    /// By which method.
    pub formula: Formula,
}

/// The first frame of a stream that fetches bytes by name; either side may ask.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobRequest {
    /// What is asked for.
    pub blob: BlobName,
    /// From which byte on.
    pub offset: u64,
}

/// The name of a blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum BlobName {
    /// The canonical encoding of a task, by its id.
    Task(Digest),
    /// An outcome, by its digest.
    Outcome(Digest),
    /// The certificate of a job's task, by the task's number.
    Certificate(JobId, u64),
    /// What a worker kept for audits of the outcome with this digest, as it came from this worker.
    Witness(Digest, NodeId),
    /// The last durable head of the coordinator's ledger ([`crate::head::SignedHead`]).
    Head,
    /// A file that a job was submitted with, by its digest.
    ExpressionFile(Digest),
}

/// The answer to a [`BlobRequest`]; the bytes follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlobReply {
    /// The blob's whole length; the bytes from the offset on follow.
    Found {
        /// In bytes.
        length_bytes: u64,
    },
    /// Nobody here has it.
    Absent,
}

/// What a client asks, one per stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Run a job. The job file's bytes follow, then those of the expression file. The answer is a
    /// [`Response::Submitted`]; for whoever follows, what [`Request::Watch`] and then what [`Request::Result`] would tell
    /// comes after it on the same stream.
    Submit {
        /// Length of the job file.
        job_bytes: u64,
        /// Length of the expression file, where the job names one.
        file_bytes: Option<u64>,
        /// Whether the client stays to hear how it ends.
        follow: bool,
        /// Random bytes of the client's choice. With the files they make the job's id, so that a submission that is sent again is
        /// the same job; a question is a new one.
        nonce: [u8; 16],
        /// Tells apart the users of one client, such as a gateway's. They take turns within its share.
        #[serde(default)]
        user: u64,
    },
    /// Tell the progress of a job until it is over.
    Watch(JobId),
    /// Stop a job.
    Abandon(JobId),
    /// All jobs.
    Status,
    /// All workers.
    Workers,
    /// The results of a job: a [`Response::Result`], then the bytes that it names.
    Result {
        job: JobId,
        /// Whether the expression file is wanted too; whoever submitted it has it.
        file: bool,
        /// Whether the brief of a long report is wanted too.
        #[serde(default)]
        brief: bool,
        /// Whether a job that runs is waited for, so that most of the answer can be written meanwhile.
        #[serde(default)]
        awaited: bool,
        /// Whether the client writes the report itself. The answer then is a [`Response::Job`]; [`Response::Context`] and
        /// [`Response::Entries`] as often as needed; the abridged [`Response::Certificate`] without its entries; and the outcomes.
        #[serde(default)]
        certified: bool,
    },
    /// The certificate of a job, as far as it is decided: a [`Response::Certificate`], then its bytes.
    Certificate {
        job: JobId,
        /// Whether the expression file and the outcomes are left out, for whoever has them with the result.
        abridged: bool,
        /// Whether a job that runs is waited for.
        #[serde(default)]
        awaited: bool,
    },
    /// Never again let this key in; drop its connection now.
    Revoke(NodeId),
    /// All clients that were let in and not locked out.
    Clients,
    /// Take these workers, which are gone, off the list of workers; each is listed again when it comes back.
    Remove(Vec<NodeId>),
    /// Let the engines of this worker out of their quarantine.
    Readmit(NodeId),
    /// Remove the value of a job that is over. What the ledger says of it stays.
    Forget(JobId),
    /// How much room the results take: a [`Response::Room`].
    Room,
    /// For the coordinator's operator: a copy of its ledger as it is now, a [`Response::Ledger`] and then its bytes.
    Ledger,
    /// Agree on a value: a [`Response::Agreed`].
    Propose {
        key: String,
        value: String,
        /// Only if the key has this version now; 0 where it has no value.
        if_version: Option<u64>,
    },
    /// What stands under a key, with its proof: a [`Response::Agreed`].
    Agreed(String),
    /// What stands under the keys that begin so, and from then on whatever changes there: a [`Response::Agreed`] for each.
    FollowAgreed(String),
    /// For the coordinator's operator: what follows the entries of a copy of the ledger, and from then on whatever comes. The names
    /// of the accepted outcomes that the copy lacks of jobs that are not over there follow. The answer is a [`Response::Stretch`] and
    /// its bytes, again and again.
    FollowLedger {
        copy: TreeRoot,
        /// Length of the names.
        awaited_bytes: u64,
    },
    /// The coordinators that share the ledger: a [`Response::Members`].
    Members,
    /// For the coordinator's operator: take the coordinator at this address out of the group.
    Dismiss(String),
    /// For the coordinator's operator: give the coordinator at this address a vote.
    Promote(String),
    /// The entry at this position of the ledger, counted from 0, or the last one: a [`Response::Entry`].
    Entry(Option<u64>),
    /// Asks for a [`Response::Health`].
    Health,
    /// For the operator: start handing the leadership to the coordinator at this address.
    HandOver(String),
    /// For the operator: look up a job in the ledger by its name or the start of its id. The answer is a [`Response::Match`].
    FindJob(String),
    /// For the operator: list entries. Each [`Response::Entries`] precedes a list of positions and entries, and
    /// [`Response::Done`] follows the last.
    List(Selection),
    /// For the operator: move the entries older than `before_ms` to a folder of the coordinator's machine.
    Archive { folder: String, before_ms: u64 },
}

/// What a [`Request::Archive`] has moved.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Archived {
    pub entries: u64,
    pub files: u64,
    /// The size of the new files.
    pub bytes: u64,
}

/// The entries that `coordinator ledger show` lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selection {
    pub job: Option<JobId>,
    /// The lowest position.
    pub from: u64,
    /// The most entries, counted from the end.
    pub last: Option<u64>,
}

/// The jobs that a text names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobMatch {
    Name {
        count: u64,
        newest: JobId,
    },
    /// No job has that name; `count` ids start with the text.
    IdPrefix {
        count: u64,
        first: Option<JobId>,
    },
}

/// What the coordinator answers to a client.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Response {
    /// The job was taken.
    Submitted(JobId),
    /// How a watched job stands; more follow until its state is over.
    Progress(JobProgress),
    /// All jobs.
    Status(Vec<JobStatus>),
    /// All workers.
    Workers(Vec<WorkerStatus>),
    /// Entries of an awaited certificate or of a list follow.
    Entries {
        length_bytes: u64,
    },
    /// The job file's text, the expression file where it is wanted, the brief (JSON), the report (JSON), the signed ballots (JSON)
    /// and, for each task in order, a length and the outcome's bytes follow; a task without an accepted outcome has the length
    /// [`NO_OUTCOME`], and after it stands how many tasks from it on have none, in as many bytes. A long outcome has the length
    /// [`OUTCOME_BY_NAME`], and its digest stands there: it is a blob, to be fetched over the same connection.
    Result {
        /// Length of the job file's text.
        job_bytes: u64,
        /// Length of the expression file, where the job names one and it is wanted.
        file_bytes: Option<u64>,
        /// Length of the report.
        report_bytes: u64,
        /// Length of the ballots.
        ballots_bytes: u64,
        /// How many outcomes follow.
        tasks: u64,
        /// Length of the brief, which is the report with the first few verdicts; 0 where it is not wanted, or the report is no longer
        /// than that.
        #[serde(default)]
        brief_bytes: u64,
    },
    /// The bytes of a certificate follow.
    Certificate {
        length_bytes: u64,
    },
    /// Done.
    Done,
    /// Not done, and why, in words for the user.
    Error(String),
    /// All clients.
    Clients(Vec<ClientStatus>),
    /// How much room the results take.
    Room(ResultsRoom),
    /// The bytes of the ledger's database follow.
    Ledger {
        length_bytes: u64,
    },
    /// What stands under a key.
    Agreed {
        value: AgreedValue,
        /// Where it was asked for.
        proof: Option<Box<ProvenEntry>>,
    },
    /// The bytes of a stretch of the ledger follow.
    Stretch {
        length_bytes: u64,
    },
    /// The coordinators that share the ledger; none where this one is alone.
    Members(Vec<MemberStatus>),
    /// An entry, with its proof.
    Entry(Box<ProvenEntry>),
    Health(Health),
    Match(JobMatch),
    Archived(Archived),
    /// The encoded submission of a job follows, and its file if that is wanted.
    Job {
        submitted_bytes: u64,
        file_bytes: Option<u64>,
    },
    /// What a report needs beside the entries follows. It replaces the one before.
    Context {
        length_bytes: u64,
    },
}

/// The length that stands for "no accepted outcome" in a result.
pub const NO_OUTCOME: u64 = u64::MAX;

/// The length that stands for "the digest of an outcome" in a result.
pub const OUTCOME_BY_NAME: u64 = u64::MAX - 1;
