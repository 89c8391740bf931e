//! Names the rules that hold between the entries of a ledger.

use wire::{identity::NodeId, names::JobId};

use crate::agreed::NotAgreed;

/// Why an entry cannot follow the entries before it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RuleViolation {
    #[error("its time is before that of the entry above")]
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
    #[error("a job is over in a state that is none of an end")]
    NoEnd,
    #[error("the job was over before")]
    EndedAgain,
    #[error("the value of job {0} is removed, and that job was not over, or it was removed before")]
    NoValueToRemove(JobId),
    #[error("worker {} is put in quarantine, and was there before", .0.short())]
    QuarantinedAgain(NodeId),
    #[error("worker {} is let back, and was in no quarantine", .0.short())]
    NotQuarantined(NodeId),
    #[error("worker {} is removed, and it was not enrolled", .0.short())]
    NotEnrolled(NodeId),
    #[error("{role} {} is enrolled, and its key was revoked before", key.short())]
    Revoked { role: &'static str, key: NodeId },
    #[error("a value is agreed on that could not be: {0}")]
    Agreed(#[from] NotAgreed),
}

impl RuleViolation {
    /// Whether the ledger leaves open what was decided, so that no coordinator may continue it.
    pub fn is_fatal(&self) -> bool {
        matches!(
            self,
            Self::UnknownJob(_)
                | Self::SubmittedAgain(_)
                | Self::DecidedAgain(_)
                | Self::DecidedAfterEnd(_)
                | Self::LateBeforeVerdict(_)
                | Self::NoEnd
                | Self::EndedAgain
        )
    }
}
