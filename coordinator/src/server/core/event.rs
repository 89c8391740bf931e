//! Defines the events in the core's queue: messages from workers, requests from clients, and results of
//! background tasks.

use std::sync::Arc;

use client::prefix_feed::PrefixFeed;
use job::{JobSpec, plan::Plan};
use ledger::PastJob;
use record::{
    agreed::{ChangeCursor, ChangePage, Proposal},
    ledger::{Entry, Submitted},
    report::ReportContext,
    units::UnitsScreened,
    verdict::TaskCertificate,
};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::JoinError,
};
use transport::{Connection, blob::HeldBlobs};
use wire::{
    agreed::{AgreedChange, AgreedValue},
    ballot::{AuthenticBallot, ReplicaId},
    bundle::BundleItem,
    digest::Digest,
    identity::NodeId,
    ids::JobId,
    job_work::JobWork,
    load::{ReplicaDetail, WorkerLoad},
    locks::{HolderEnd, LockPlace},
    message::{AuditOrder, CoordinatorMessage, RunStderr, WorkerIntroduction},
    open_vote::OpenVote,
    participant::{Application, OwnedWrite, Place, SignedWrites, WriteReceipt},
    refusal::Refusal,
    shards::{PrefixUpdate, ShardStatus},
    status::{ClientStatus, JobProgress, JobStatus, WorkerStatus},
    timeline::{TaskReplicas, TimelineQuery, TimelineView},
    unit::{Unit, UnitStatus, WorkerActivity},
};

use super::{
    job_definition::{GrownPlan, JobDefinition},
    task_error::{NextStageError, WorkerFetchError},
};
use crate::server::refusal::RequestRefusal;

#[derive(Debug)]
pub enum CoreEvent {
    /// A fetch of evidence for an audit has finished.
    EvidenceFetched(EvidenceFetched),
    FetchPostponed(PostponedFetch),
    WorkerConnected(AdmittedWorker),
    WorkerDisconnected {
        worker: NodeId,
        /// Distinguishes this connection from a newer one of the same worker.
        session: u64,
        /// Whether the worker has ended the connection itself.
        is_orderly: bool,
    },
    ClientConnected {
        operator: String,
        /// Closed if the client's key is revoked.
        connection: Connection,
        /// Identifies this connection among all connections to the coordinator.
        session: u64,
    },
    ClientDisconnected {
        session: u64,
    },
    /// A worker sent a message.
    FromWorker {
        worker: NodeId,
        report: ValidatedMessage,
    },
    /// A fetch of a task's accepted outcome has finished.
    Fetched {
        job: JobId,
        index: u64,
        /// The worker that was asked for the outcome.
        worker: NodeId,
        /// The digest of the stored outcome, or the reason for the failure.
        result: Result<Digest, WorkerFetchError>,
    },
    /// The comparison of a dissenter's outcome with the accepted one has finished.
    Compared {
        worker: NodeId,
        replica: ReplicaId,
        accepted: Digest,
        /// Describes where the outcomes differ. `None` if they could not be compared.
        difference: Option<String>,
    },
    /// The lookup of a job that is not in the state has finished.
    LookedUp(Box<LookedUp>),
    /// The next stage of a job has been derived.
    StagePlanned {
        job: JobId,
        /// The plan with that stage, or `None` if no stage follows, or the reason why that is unknown.
        plan: Result<Option<GrownPlan>, NextStageError>,
    },
    /// A reading of the accepted outcomes of a job's searches has finished.
    SearchesRead {
        job: JobId,
        findings: Box<SearchFindings>,
    },
    /// The findings of a screening have been derived.
    FindingsDerived {
        job: JobId,
        records: Result<Vec<UnitsScreened>, JoinError>,
    },
    Request(CoreRequest),
}

/// What a reading of accepted outcomes says about a job's searches.
#[derive(Debug, Default)]
pub struct SearchFindings {
    pub view: job::SearchView,
    pub drops: Vec<record::ledger::Dropped>,
}

/// A fetch from a worker that waits for room on the disk.
#[derive(Debug, Clone, Copy)]
pub struct PostponedFetch {
    pub job: JobId,
    pub index: u64,
    pub subject: FetchSubject,
    pub length_bytes: u64,
}

#[derive(Debug, Clone, Copy)]
pub enum FetchSubject {
    Outcome { worker: NodeId, digest: Digest },
    Evidence { order: AuditOrder, witness: bool },
}

/// The result of fetching the evidence for an audit.
#[derive(Debug)]
pub struct EvidenceFetched {
    pub job: JobId,
    pub index: u64,
    /// Identifies the outcome and its prover.
    pub order: AuditOrder,
    /// `None` if no witness was requested.
    pub witness_name: Option<Digest>,
    /// `Ok(true)` if the outcome had to be fetched, `Ok(false)` if it was already stored.
    pub result: Result<bool, WorkerFetchError>,
}

/// A request about a job that is not in the state, with what the ledger knows of that job.
#[derive(Debug)]
pub struct LookedUp {
    pub job: JobId,
    pub request: CoreRequest,
    pub found: Result<(PastJob, JobProgress), RequestRefusal>,
    /// The lookup has seen at least this many entries.
    pub entries: u64,
}

/// A newly admitted worker.
#[derive(Debug)]
pub struct AdmittedWorker {
    pub worker: NodeId,
    pub operator: String,
    pub introduction: WorkerIntroduction,
    /// The queue of messages to the worker.
    pub outbox: mpsc::Sender<Box<CoordinatorMessage>>,
    /// Used to fetch blobs.
    pub connection: Connection,
    /// Identifies this connection among all connections to the coordinator.
    pub session: u64,
}

/// A worker's message, after validation by its connection task.
#[derive(Debug)]
pub enum ValidatedMessage {
    /// Ballots with a verified signature. Each inline outcome matches its ballot's digest.
    Cast(Vec<BundleItem<AuthenticBallot>>),
    /// The worker cannot run a replica, or has `yielded` its memory to other programs.
    Failed { replica: ReplicaId, refusal: Refusal, yielded: bool },
    /// The worker is alive and is running these replicas.
    Heartbeat {
        in_progress: Vec<(ReplicaId, u16)>,
        draining: bool,
        paused: bool,
        stderr: Vec<RunStderr>,
        load: Option<WorkerLoad>,
        details: Vec<ReplicaDetail>,
    },
    /// The worker replaced its outcome after a correction.
    Corrected {
        replica: ReplicaId,
        /// The digest that the worker holds now.
        digest: Digest,
    },
}

/// A parsed and planned job.
#[derive(Debug)]
pub struct Submission {
    /// The record for the ledger.
    pub submitted: Submitted,
    /// The text of the job's attached file, if it has one. The file is already on disk.
    pub file: Option<Arc<str>>,
    pub spec: JobSpec,
    pub plan: Arc<Plan>,
    /// The pieces that the job reads, if there are any.
    pub pieces: Option<HeldBlobs>,
    /// Identifies the submitting user among the users of one client.
    pub user: u64,
}

/// The result of a submission.
#[derive(Debug)]
pub enum SubmitResult {
    New(AdmittedJob),
    /// The job already exists. The client retried because it missed the first response.
    Duplicate(JobId),
}

/// A job and the data for its report.
#[derive(Debug)]
pub struct JobResult {
    pub definition: JobDefinition,
    pub context: ReportContext,
    /// The job's entries, if they are in memory. Otherwise they are read from the ledger.
    pub entries: Option<Vec<Entry>>,
}

/// A newly admitted job and the channels to follow it.
#[derive(Debug)]
pub struct AdmittedJob {
    pub job: JobId,
    pub is_question: bool,
    /// Resolves when the submission is committed. The job must not be reported to the client before that.
    pub is_durable: oneshot::Receiver<()>,
    /// The job's committed progress.
    pub progress: watch::Receiver<JobProgress>,
    /// Receives the result of the finished job, if the client follows it. The result may arrive before its
    /// commit, so that the report can be prepared. It must not be sent until `progress` shows that the job is
    /// finished.
    pub result: oneshot::Receiver<Box<JobResult>>,
}

/// The client that makes a request.
#[derive(Debug, Clone, Copy)]
pub struct Requester {
    pub key: NodeId,
    /// Whether the client is the coordinator's operator, who may do anything.
    pub is_owner: bool,
}

impl Requester {
    /// Returns the client's key, or `None` for the operator.
    pub fn unless_owner(self) -> Option<NodeId> {
        (!self.is_owner).then_some(self.key)
    }
}

/// A request to the core, with the channel for the reply.
#[derive(Debug)]
pub enum CoreRequest {
    Submit {
        submission: Box<Submission>,
        /// Whether the client waits for the job's result, and not only for its admission.
        follow: bool,
        reply: oneshot::Sender<Result<SubmitResult, RequestRefusal>>,
    },
    /// Subscribes to a job's progress.
    Watch {
        job: JobId,
        /// `None` if the job is unknown.
        reply: oneshot::Sender<Option<watch::Receiver<JobProgress>>>,
    },
    /// Stops a job.
    Abandon {
        job: JobId,
        /// The requesting client. `None` is the coordinator's operator, who may stop any job.
        by: Option<NodeId>,
        reply: oneshot::Sender<Result<(), RequestRefusal>>,
    },
    /// Ends a screening early.
    FinishScreening {
        job: JobId,
        reply: oneshot::Sender<Result<(), RequestRefusal>>,
    },
    /// Lists the open and the recently finished jobs.
    Status(oneshot::Sender<Vec<JobStatus>>),
    Workers(oneshot::Sender<Vec<WorkerStatus>>),
    /// Lists the units of one worker, or of all.
    Units {
        worker: Option<NodeId>,
        reply: oneshot::Sender<Vec<UnitStatus>>,
    },
    Activity {
        worker: NodeId,
        reply: oneshot::Sender<WorkerActivity>,
    },
    /// Returns the provisional result of a running job, or `None` if the job is not running.
    Running {
        job: JobId,
        reply: oneshot::Sender<Option<Box<JobResult>>>,
    },
    OpenVotes {
        job: JobId,
        reply: oneshot::Sender<Vec<OpenVote>>,
    },
    Timeline {
        query: TimelineQuery,
        reply: oneshot::Sender<TimelineView>,
    },
    Replicas {
        job: JobId,
        task: u64,
        reply: oneshot::Sender<TaskReplicas>,
    },
    Work {
        job: JobId,
        reply: oneshot::Sender<Option<JobWork>>,
    },
    /// Returns the report context of a decided job.
    Result {
        job: JobId,
        reply: oneshot::Sender<Result<Box<ReportContext>, RequestRefusal>>,
    },
    /// Removes the value of a finished job.
    Forget {
        job: JobId,
        by: Requester,
        reply: oneshot::Sender<Result<(), RequestRefusal>>,
    },
    /// Returns the age of the oldest unanswered question, in milliseconds.
    OldestQuestion(oneshot::Sender<Option<u64>>),
    /// Removes the value of a finished job to make room.
    Evict {
        job: JobId,
        reply: oneshot::Sender<Result<(), RequestRefusal>>,
    },
    /// Removes the values of finished jobs, so that their entries can expire.
    EvictOldest {
        oldest: ledger::OldestJobs,
        reply: oneshot::Sender<()>,
    },
    /// Returns the certificate of a task, if the task is accepted.
    Certificate {
        job: JobId,
        index: u64,
        reply: oneshot::Sender<Option<TaskCertificate>>,
    },
    /// Returns the connection of a worker, if it is connected.
    Connection {
        worker: NodeId,
        reply: oneshot::Sender<Option<Connection>>,
    },
    Clients(oneshot::Sender<Vec<ClientStatus>>),
    /// Removes disconnected workers from the list.
    Remove {
        workers: Vec<NodeId>,
        reply: oneshot::Sender<Result<(), RequestRefusal>>,
    },
    /// Releases a worker's engines and units from quarantine, or only one unit.
    Readmit {
        worker: NodeId,
        unit: Option<Unit>,
        reply: oneshot::Sender<Result<(), RequestRefusal>>,
    },
    /// Sets or deletes an agreed value.
    Propose {
        proposal: Proposal,
        by: Requester,
        reply: oneshot::Sender<Result<AgreedChange, RequestRefusal>>,
    },
    /// Reads an agreed value.
    Agreed {
        key: String,
        reply: oneshot::Sender<Option<AgreedValue>>,
    },
    /// Returns the next page of changes to agreed values.
    Changes {
        cursor: ChangeCursor,
        reply: oneshot::Sender<ChangePage>,
    },
    Participation(Box<ParticipationRequest>),
    /// Records a change of the cluster's key.
    ChangeKey {
        changed: Box<record::ledger::KeyChanged>,
        /// Resolves when the current key is retired by a committed entry.
        reply: oneshot::Sender<Result<(), wire::key_change::KeyChangeFault>>,
    },
    /// Revokes a key.
    Revoke {
        node: NodeId,
        /// Resolves when the revocation is committed.
        reply: oneshot::Sender<()>,
    },
}

/// A request about participants or sharded prefixes. The sender has verified the participant's signature.
#[derive(Debug)]
pub enum ParticipationRequest {
    Join {
        participant: NodeId,
        application: Application,
        client: NodeId,
        reply: oneshot::Sender<Result<Place, RequestRefusal>>,
    },
    Heartbeat {
        participant: NodeId,
        reply: oneshot::Sender<Result<(), RequestRefusal>>,
    },
    Leave {
        participant: NodeId,
        reply: oneshot::Sender<Result<(), RequestRefusal>>,
    },
    AwaitLock {
        participant: NodeId,
        reply: oneshot::Sender<Result<Place, RequestRefusal>>,
    },
    Write {
        signed: SignedWrites,
        writes: Vec<OwnedWrite>,
        reply: oneshot::Sender<Result<WriteReceipt, RequestRefusal>>,
    },
    /// Looks whether a participant's heartbeat is overdue.
    Attendance(oneshot::Sender<Attendance>),
    /// Ends the participants whose heartbeats are overdue.
    EndSilent,
    /// Gives every participant a fresh period.
    RenewAll,
    /// Lists the participants of one lock, or of all.
    Locks {
        lock: Option<String>,
        reply: oneshot::Sender<Result<Vec<LockPlace>, RequestRefusal>>,
    },
    EndHolder {
        order: HolderEnd,
        by: NodeId,
        reply: oneshot::Sender<Result<LockPlace, RequestRefusal>>,
    },
    /// Lists the shards of one prefix, or of all.
    Shards {
        prefix: Option<String>,
        reply: oneshot::Sender<Result<Vec<ShardStatus>, RequestRefusal>>,
    },
    Follow {
        prefix: String,
        reply: oneshot::Sender<Result<FollowedPrefix, RequestRefusal>>,
    },
    Shard {
        prefix: String,
        by: Requester,
        reply: oneshot::Sender<Result<(), RequestRefusal>>,
    },
    Free {
        prefix: String,
        by: Requester,
        reply: oneshot::Sender<Result<(), RequestRefusal>>,
    },
}

/// Whether the participants' heartbeats arrive.
#[derive(Debug, Clone, Copy)]
pub enum Attendance {
    /// There is no participant.
    Nobody,
    AllHeard,
    SomeSilent,
}

/// The committed state of a sharded prefix, and its later updates.
#[derive(Debug)]
pub struct FollowedPrefix {
    pub whole: PrefixUpdate,
    pub feed: PrefixFeed,
}

/// An event in the feed of a prefix. All wait for their commit in one queue, so a new follower gets exactly the updates
/// that come after its whole state.
pub(super) enum FeedStep {
    Follow { whole: PrefixUpdate, reply: oneshot::Sender<Result<FollowedPrefix, RequestRefusal>> },
    Update(PrefixUpdate),
    End,
}
