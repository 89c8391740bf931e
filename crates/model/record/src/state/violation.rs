//! Lists the ways in which a ledger entry can contradict the entries before it.

use wire::{identity::NodeId, ids::JobId, key_change::KeyChangeFault, unit::Unit};

use crate::{agreed::ProposalError, participation::ParticipationError};

/// Why an entry cannot follow the entries before it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RuleViolation {
    #[error("its time is before that of the previous entry")]
    TimeGoesBack,
    #[error("it is about job {0}, which was not submitted")]
    UnknownJob(JobId),
    #[error("job {0} was submitted before")]
    SubmittedAgain(JobId),
    #[error("task {0} was decided before")]
    DecidedAgain(u64),
    #[error("task {0} is decided after its job was over")]
    DecidedAfterEnd(u64),
    #[error("a ballot is late for task {0}, which is not decided")]
    LateBeforeVerdict(u64),
    #[error("worker {} was corrected on task {index} before", worker.short())]
    CorrectedAgain { worker: NodeId, index: u64 },
    #[error("worker {} is corrected on task {index} and did not dissent there", worker.short())]
    NoDissent { worker: NodeId, index: u64 },
    #[error("a job ends in a state that is not final")]
    NonFinalState,
    #[error("a stage adds no task, or its job had ended")]
    InvalidExtension,
    #[error("tasks are dropped after task {0}, which is not an accepted task of a running search")]
    InvalidDrop(u64),
    #[error("an objection is raised twice or in no open job, or is settled without being open")]
    InvalidObjection,
    #[error("the job had already ended")]
    EndedAgain,
    #[error("the value of job {0} is removed, but the job had not ended or the value was already removed")]
    NoValueToRemove(JobId),
    #[error("worker {} is put in quarantine, but was already in quarantine", .0.short())]
    QuarantinedAgain(NodeId),
    #[error("worker {} is readmitted, but was not in quarantine", .0.short())]
    NotQuarantined(NodeId),
    #[error("{unit} of worker {} is put in quarantine, but was already in quarantine", worker.short())]
    UnitQuarantinedAgain { worker: NodeId, unit: Unit },
    #[error("{unit} of worker {} is readmitted, but was not in quarantine", worker.short())]
    UnitNotQuarantined { worker: NodeId, unit: Unit },
    #[error("worker {} is removed, but was not enrolled", .0.short())]
    NotEnrolled(NodeId),
    #[error("{role} {} is enrolled, but its key was revoked before", key.short())]
    Revoked { role: &'static str, key: NodeId },
    #[error("an agreed value is invalid: {0}")]
    Agreed(#[from] ProposalError),
    #[error(transparent)]
    Participation(#[from] ParticipationError),
    #[error(transparent)]
    KeyChange(#[from] KeyChangeFault),
}

impl RuleViolation {
    /// Returns whether the violation makes the verdicts ambiguous, so that no coordinator may continue the
    /// ledger.
    pub fn is_fatal(&self) -> bool {
        matches!(
            self,
            Self::UnknownJob(_)
                | Self::SubmittedAgain(_)
                | Self::DecidedAgain(_)
                | Self::DecidedAfterEnd(_)
                | Self::LateBeforeVerdict(_)
                | Self::NonFinalState
                | Self::EndedAgain
        )
    }
}
