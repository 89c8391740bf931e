//! What reaches the owner of the vote: words of workers, requests of clients, and the ends of errands.

use std::sync::Arc;

use job::{JobSpec, plan::Plan};
use record::{ledger::Entry, ledger::Submitted, report::ReportContext, verdict::Certificate};
use tokio::sync::{mpsc, oneshot, watch};
use transport::Connection;
use wire::{
    agreed::AgreedValue,
    ballot::{AuthenticBallot, ReplicaId},
    bundle::Said,
    digest::Digest,
    identity::NodeId,
    message::{CoordinatorMessage, RunStderr, WorkerIntroduction},
    names::JobId,
    status::{ClientStatus, JobProgress, JobStatus, ResultsRoom, WorkerStatus},
};

use super::{auditing::Obtained, work::Work};

/// Something for the owner.
#[derive(Debug)]
pub enum Event {
    /// An errand for what auditors need has ended.
    Obtained(Obtained),
    /// A worker was let in.
    WorkerIn(WorkerIn),
    /// A worker's connection is gone.
    WorkerOut {
        worker: NodeId,
        /// Which of its connections.
        session: u64,
    },
    /// A client was let in.
    ClientIn {
        /// Who runs it.
        operator: String,
        /// To be closed when its key is revoked.
        connection: Connection,
        /// Counts the connections of this coordinator.
        session: u64,
    },
    /// A client's connection is gone.
    ClientOut { session: u64 },
    /// A worker said something.
    Heard { worker: NodeId, word: Word },
    /// The accepted outcome of a task was fetched and kept, or not.
    Fetched {
        job: JobId,
        index: u64,
        /// Who was asked.
        worker: NodeId,
        /// The digest under which it is kept, or why not.
        result: Result<Digest, String>,
    },
    /// It is known where a dissenter's outcome parts from the accepted one, or that it cannot be known.
    Compared {
        worker: NodeId,
        /// Its replica.
        replica: ReplicaId,
        /// The accepted digest.
        accepted: Digest,
        /// Where, in words.
        place: Option<String>,
    },
    /// A client's request.
    Asked(Asked),
}

/// A worker that was let in.
#[derive(Debug)]
pub struct WorkerIn {
    pub worker: NodeId,
    /// Who runs it.
    pub operator: String,
    /// What it said of itself.
    pub introduction: WorkerIntroduction,
    /// Takes what is to be said to it.
    pub outbox: mpsc::Sender<Box<CoordinatorMessage>>,
    /// For blobs.
    pub connection: Connection,
    /// Counts the connections of this coordinator.
    pub session: u64,
}

/// What a worker said, as far as it was checked on its connection.
#[derive(Debug)]
pub enum Word {
    /// Ballots whose signature is its own, each outcome with its ballot's digest.
    Cast(Vec<Said<AuthenticBallot>>),
    /// It cannot run a replica.
    Failed { replica: ReplicaId, reason: String },
    /// It is alive, and these are under way.
    Heartbeat { under_way: Vec<(ReplicaId, u16)>, draining: bool, stderr: Vec<RunStderr> },
    /// It replaced its outcome.
    Corrected {
        replica: ReplicaId,
        /// What it holds now.
        digest: Digest,
    },
}

/// A job that is ready to run.
#[derive(Debug)]
pub struct Submission {
    /// What is written down of it.
    pub submitted: Submitted,
    /// The expression file's text, where the job names one; on disk already.
    pub file: Option<Arc<str>>,
    /// What the text says.
    pub spec: JobSpec,
    /// Its tasks.
    pub plan: Arc<Plan>,
    /// Which user of the client submitted it.
    pub user: u64,
}

/// What became of a submission.
#[derive(Debug)]
pub enum Received {
    /// It is a job now.
    New(Taken),
    /// It has been one before: whoever sent it did not hear of that.
    Again(JobId),
}

/// A job, and what its report needs.
#[derive(Debug)]
pub struct JobResult {
    pub work: Work,
    pub context: ReportContext,
    /// Its entries, if they need not be read from the ledger.
    pub entries: Option<Vec<Entry>>,
}

/// A job that was taken.
#[derive(Debug)]
pub struct Taken {
    pub job: JobId,
    pub is_question: bool,
    /// Comes when it is durable that it was taken: nobody may hear of it before.
    pub is_durable: oneshot::Receiver<()>,
    /// Its progress from now on, as far as it is durable.
    pub progress: watch::Receiver<JobProgress>,
    /// Its result once it is over, where the client waits for that. It may come before it is durable, to be made ready;
    /// nobody may hear of it before the progress says that the job is over.
    pub result: oneshot::Receiver<Box<JobResult>>,
}

/// A client's request and the way back.
#[derive(Debug)]
pub enum Asked {
    /// Run a job.
    Submit {
        /// The job, parsed and planned.
        submission: Box<Submission>,
        /// Whether the client waits for the end of the job, and not for the word that it is taken.
        follow: bool,
        /// What became of it, or why not.
        reply: oneshot::Sender<Result<Received, String>>,
    },
    /// Watch a job.
    Watch {
        job: JobId,
        /// Its progress from now on.
        reply: oneshot::Sender<Option<watch::Receiver<JobProgress>>>,
    },
    /// Stop a job.
    Abandon {
        job: JobId,
        /// By whom; none is the coordinator's operator, who may stop any job.
        by: Option<NodeId>,
        reply: oneshot::Sender<Result<(), String>>,
    },
    /// All jobs.
    Status(oneshot::Sender<Vec<JobStatus>>),
    /// All workers.
    Workers(oneshot::Sender<Vec<WorkerStatus>>),
    /// What the result of a job that runs would say now; none where it does not run.
    Running { job: JobId, reply: oneshot::Sender<Option<Box<JobResult>>> },
    /// The results of a job.
    Result {
        job: JobId,
        /// What is known of it, or why not.
        reply: oneshot::Sender<Result<Box<ReportContext>, String>>,
    },
    /// Remove the value of a job that is over.
    Forget {
        job: JobId,
        by: NodeId,
        /// Whether that is the coordinator's operator, who may remove any.
        is_owner: bool,
        reply: oneshot::Sender<Result<(), String>>,
    },
    /// The age of the oldest unanswered question, in milliseconds.
    OldestQuestion(oneshot::Sender<Option<u64>>),
    /// How much room the results take.
    Room(oneshot::Sender<ResultsRoom>),
    /// The certificate of a task.
    Certificate {
        job: JobId,
        index: u64,
        /// The certificate, if the task is accepted.
        reply: oneshot::Sender<Option<Certificate>>,
    },
    /// The connection of a worker, if there is one.
    Connection {
        worker: NodeId,
        /// The connection.
        reply: oneshot::Sender<Option<Connection>>,
    },
    /// All clients.
    Clients(oneshot::Sender<Vec<ClientStatus>>),
    /// Take workers that are gone off the list.
    Remove { workers: Vec<NodeId>, reply: oneshot::Sender<Result<(), String>> },
    /// Let the engines of a worker out of their quarantine.
    Readmit { worker: NodeId, reply: oneshot::Sender<Result<(), String>> },
    /// Agree on a value.
    Propose {
        /// Its key, and what is to stand there.
        proposed: (String, String),
        /// Only if the key has this version now; 0 where it has no value.
        if_version: Option<u64>,
        /// By whom, and whether that is the coordinator's operator.
        by: (NodeId, bool),
        reply: oneshot::Sender<Result<AgreedValue, String>>,
    },
    /// What stands under a key.
    Agreed { key: String, reply: oneshot::Sender<Option<AgreedValue>> },
    /// The first of what stands under the keys that begin so, from a position of the ledger on; nothing where there is no more.
    AgreedFrom { prefix: String, position: u64, reply: oneshot::Sender<Vec<AgreedValue>> },
    /// Lock a key out.
    Revoke {
        node: NodeId,
        /// Done.
        reply: oneshot::Sender<()>,
    },
}
