//! What the machine is told and what it tells: past facts in, imperatives out.

use std::collections::VecDeque;

use job::{
    Priority,
    answers::Version,
    policy::{Policy, Ways},
    task::{Audits, Task, Weight},
};
use record::{
    ledger::{Entry, Submitted},
    standing::QuarantineReason,
    verdict::Verdict,
};
use wire::{
    ballot::{AuthenticBallot, ReplicaId},
    digest::Digest,
    domain::Engine,
    formula::Formula,
    identity::NodeId,
    message::{AuditOrder, EngineIntroduction},
    names::{JobId, TaskId},
    status::{JobState, Liveness},
};

/// A task: its job, and its number there.
pub(crate) type TaskKey = (JobId, u64);

/// What was ordered, and not polled yet.
pub(crate) type Outputs = VecDeque<Output>;

/// The tasks of a job, by number, made when they are asked for.
pub trait Tasks: Send {
    fn count(&self) -> u64;
    /// The task with this number, below [`Tasks::count`]; the same at every call.
    fn terms(&self, index: u64) -> TaskTerms;
    /// So many tasks, from the first on, are decided, and their outcomes held, before this one begins: it rests on them.
    fn after(&self, _index: u64) -> u64 {
        0
    }
    /// Whether the job is a question, whose asker waits for the answer and does not come back for it.
    fn is_question(&self) -> bool {
        false
    }
    /// Who is charged for the workers' time.
    fn submitter(&self) -> Submitter {
        Submitter::default()
    }
    /// The job's priority among the jobs of its submitter.
    fn priority(&self) -> Priority {
        Priority::Normal
    }
}

/// Who submitted a job, as two opaque ids.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Submitter {
    /// Accounts divide the workers' time by their shares.
    pub account: [u8; 16],
    /// The users of an account divide its time equally.
    pub user: [u8; 16],
}

/// What the vote needs to know of a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskTerms {
    pub id: TaskId,
    /// The ways to compute it, the fastest first; empty only where it was decided and nobody can be given it again.
    pub formulas: &'static [Formula],
    /// The engines that can compute it; not empty.
    pub engines: &'static [Engine],
    /// How long it takes, coarsely.
    pub weight: Weight,
    /// How its outcomes are audited.
    pub audits: Audits,
    /// By which version it is answered.
    pub answers: Version,
    /// By which rules it runs a program that the job brings; 0 where it runs none.
    pub rules: u32,
}

impl TaskTerms {
    /// The terms of a task that no plan has: no worker can run it.
    #[must_use]
    pub fn impossible() -> Self {
        Self {
            id: TaskId::of_bytes(&[]),
            formulas: &[Formula::Direct],
            engines: &[Engine::Cpu],
            weight: Weight::Light,
            audits: Audits::Nothing,
            answers: Version::First,
            rules: 0,
        }
    }

    /// In how many ways it can be computed.
    #[must_use]
    pub fn ways(&self) -> Ways {
        Ways::of(self.formulas, self.engines, self.audits)
    }

    /// The terms of `task`.
    #[must_use]
    pub fn of(task: &Task) -> Self {
        Self {
            id: task.id(),
            formulas: task.formulas(),
            engines: task.engines(),
            weight: task.weight(),
            audits: task.audits(),
            answers: task.answers(),
            rules: task.rules(),
        }
    }
}

/// Which tasks a worker can compute, beside its engines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Abilities {
    /// The number of the newest [`Version`] of answers that it knows.
    pub answers: u32,
    /// By which rules it runs programs that jobs bring; 0 where it runs none.
    pub programs: u32,
}

/// Those of a worker of this version that runs no programs.
impl Default for Abilities {
    fn default() -> Self {
        Self { answers: Version::NEWEST.number(), programs: 0 }
    }
}

/// Something that happened.
#[expect(clippy::large_enum_variant, reason = "nearly all inputs are ballots")]
pub enum Input {
    /// A worker was let in, or came back.
    WorkerJoined {
        worker: NodeId,
        /// Who runs it.
        operator: String,
        /// What it computes with; not empty.
        engines: Vec<EngineIntroduction>,
        /// How many heavy tasks it computes at once, at least 1.
        slots: u32,
        abilities: Abilities,
        /// Replicas of earlier leases that it still computes or has ballots for.
        resumes: Vec<ReplicaId>,
    },
    /// A worker's connection is gone.
    WorkerLost { worker: NodeId },
    /// A job was submitted.
    JobSubmitted { submitted: Box<Submitted>, tasks: Box<dyn Tasks> },
    /// Nobody wants the job any more.
    JobAbandoned { job: JobId },
    /// A worker cast a ballot.
    BallotCast {
        /// The ballot, from the worker that it names.
        ballot: AuthenticBallot,
        /// Whether the driver already holds an outcome with this digest.
        outcome_held: bool,
        /// How long the worker computed, in microseconds.
        compute_us: u64,
    },
    /// A worker cannot run a replica.
    ReplicaFailed {
        /// Who says so.
        worker: NodeId,
        replica: ReplicaId,
        reason: String,
    },
    /// A worker was heard, and these replicas are under way.
    Heartbeat {
        worker: NodeId,
        /// Which, and how far in thousandths.
        under_way: Vec<(ReplicaId, u16)>,
    },
    /// The driver holds the accepted outcome of a task.
    OutcomeHeld { job: JobId, index: u64 },
    /// A worker did not hand out the outcome that it voted for.
    OutcomeWithheld {
        job: JobId,
        index: u64,
        /// Who was asked.
        worker: NodeId,
    },
    /// The driver holds what auditors need: the outcome on trial, and its prover's witness where there is one.
    EvidenceHeld {
        job: JobId,
        index: u64,
        /// Whose it is.
        prover: NodeId,
    },
    /// A prover did not hand out its outcome, or its witness.
    EvidenceWithheld {
        job: JobId,
        index: u64,
        /// Who was asked.
        prover: NodeId,
    },
    /// A dissenter replaced its outcome.
    CorrectionAcknowledged {
        worker: NodeId,
        replica: ReplicaId,
        /// What it holds now.
        digest: Digest,
    },
    /// An operator lets the engines of a worker out of their quarantine.
    Readmitted { worker: NodeId },
    /// A job was paused or resumed. Pausing cancels the leases of its open tasks.
    JobPaused { job: JobId, paused: bool },
    /// A worker began or ceased to drain. A draining worker keeps its leases and gets no new ones.
    WorkerDraining { worker: NodeId, draining: bool },
    /// The operator set the weight of a [`Submitter::account`]; the default is 1.
    ShareSet { account: [u8; 16], share: u32 },
}

impl Input {
    /// The submission of a job that has no job file, in a simulation or a benchmark.
    pub fn synthetic_job(job: JobId, policy: Policy, tasks: Box<dyn Tasks>) -> Self {
        let text = if tasks.is_question() { job::ask_job_text("0") } else { String::new() };
        let submitted = Submitted {
            job,
            nonce: [0; 16],
            submitter: NodeId([0; 32]),
            policy,
            text,
            file: None,
            answers: Version::First,
        };
        Self::JobSubmitted { submitted: Box::new(submitted), tasks }
    }
}

/// Something to be done.
///
/// Outputs come in order, and what follows a [`Output::Record`] rests on it: whatever tells anybody anything waits until
/// the record is durable. Only [`Output::Lease`], [`Output::Cancel`], [`Output::Fetch`] and [`Output::Obtain`] may go ahead, as they
/// tell nobody that anything is decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Write this down, so that it survives a crash, before what follows is done.
    Record(Box<Entry>),
    /// Send a lease.
    Lease {
        worker: NodeId,
        /// For which execution.
        replica: ReplicaId,
        /// By which engine.
        engine: Engine,
        /// By which method.
        formula: Formula,
        /// How long without a heartbeat, in milliseconds.
        lease_ms: u64,
        /// How many agreeing ballots a verdict needs.
        quorum: u32,
        /// What to test instead of computing.
        audit: Option<AuditOrder>,
        /// Whether to keep what an audit needs.
        witness: bool,
    },
    /// Tell a worker that nobody waits for a replica any more.
    Cancel { worker: NodeId, replica: ReplicaId },
    /// Tell a worker that its ballot is recorded, so that it need not offer it again: once the tally has ended.
    Counted { worker: NodeId, replica: ReplicaId },
    /// A task is decided.
    Announce { job: JobId, index: u64, verdict: Verdict },
    /// Get the accepted outcome from a worker that voted for it, then report [`Input::OutcomeHeld`] or
    /// [`Input::OutcomeWithheld`].
    Fetch {
        worker: NodeId,
        job: JobId,
        index: u64,
        /// The accepted digest.
        digest: Digest,
    },
    /// Get an outcome that is to be audited from its prover, and its witness where `witness`, then report
    /// [`Input::EvidenceHeld`] or [`Input::EvidenceWithheld`].
    Obtain {
        job: JobId,
        index: u64,
        /// Which outcome, and whose.
        order: AuditOrder,
        /// Whether there is a witness.
        witness: bool,
    },
    /// Tell a dissenter what was accepted.
    Correct {
        worker: NodeId,
        /// Its replica.
        replica: ReplicaId,
        /// What was accepted.
        accepted: Digest,
    },
    /// Note how a worker is heard from now on.
    Note { worker: NodeId, liveness: Liveness },
    /// Tell people that an engine of a worker gets no leases for a while.
    Quarantine { worker: NodeId, engine: Engine, reason: QuarantineReason },
    /// Tell people that an engine is let back.
    Readmit { worker: NodeId, engine: Engine },
    /// Nothing more will happen to a job, except late ballots.
    JobOver {
        job: JobId,
        /// How it ended.
        state: JobState,
    },
}

/// An input that cannot be; it changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejected {
    /// The worker never joined.
    #[error("worker {} is not enrolled", .0.short())]
    UnknownWorker(NodeId),
    /// No such job, or it ended long ago.
    #[error("job {0} is not known here")]
    UnknownJob(JobId),
    /// A job of that id exists.
    #[error("job {0} was already submitted")]
    DuplicateJob(JobId),
    /// The job has no such task, or the task was not opened yet.
    #[error("job {job} has no open task number {index}")]
    UnknownTask { job: JobId, index: u64 },
    /// The replica was never leased to this worker.
    #[error("replica {number} of task {index} was not leased to worker {}", worker.short())]
    NotLeased {
        /// Who spoke.
        worker: NodeId,
        index: u64,
        /// The replica's number.
        number: u32,
    },
    /// The ballot names an operator, engine or formula that cannot be.
    #[error("the ballot of worker {} claims {claim}, which it cannot", worker.short())]
    Domain {
        /// Who spoke.
        worker: NodeId,
        /// What it claims.
        claim: String,
    },
    /// A job needs at least one task.
    #[error("job {0} has no tasks")]
    EmptyJob(JobId),
    /// There is nothing to let back.
    #[error("worker {} is in no quarantine", .0.short())]
    NotQuarantined(NodeId),
    /// The task has no accepted outcome, or another than the one acknowledged.
    #[error("worker {} acknowledged a digest that is not the accepted one", .0.short())]
    WrongAcknowledgement(NodeId),
}
