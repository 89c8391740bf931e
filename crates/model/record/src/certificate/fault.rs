//! Lists the reasons for rejecting a certificate. Each message names the failed check and the place in the
//! certificate.

use std::io;

use job::JobFileErrors;
use wire::{
    codec::DecodeError, digest::Digest, identity::NodeId, ids::JobId, key_change::KeyChangeFault,
    status::JobState,
};

use super::CERTIFICATE_VERSION;
use crate::rule::Shortfall;

/// A certificate does not know later keys of its cluster, so such a key looks like that of a worker without ballots.
const AFTER_KEY_CHANGE: &str = "; if the cluster has changed its key, its new key does not vouch for a certificate of \
                                an earlier one: fetch the result again, or name the workers' keys";

/// Why a certificate is rejected.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CertificateFault {
    #[error("the certificate cannot be read: {0}")]
    Read(#[source] io::Error),
    #[error("this is not a Quorate certificate: it does not begin with `QUORCERT`")]
    NotACertificate,
    #[error(
        "the certificate has version {found} and this release knows versions up to {CERTIFICATE_VERSION}; use a newer release"
    )]
    Version { found: u32 },
    #[error("the certificate ends inside {part}: it is cut short")]
    CutShort { part: &'static str },
    #[error("{part} declares {bytes} bytes; the limit is {limit_bytes}")]
    PartTooLong { part: &'static str, bytes: u64, limit_bytes: u64 },
    /// A part cannot be decoded.
    #[error("{part}: {source}")]
    Part { part: &'static str, source: DecodeError },
    #[error("the certificate has extra bytes after its signature")]
    Trailing,
    /// The signature at the end of the file is invalid.
    #[error("coordinator {coordinator} has not signed this certificate: it was changed or forged")]
    Signature { coordinator: NodeId },
    #[error("coordinator {coordinator} has not signed the head of the ledger")]
    HeadSignature { coordinator: NodeId },
    /// The cosignatures are missing, invalid, duplicated or from a non-member, or do not match the format
    /// version.
    #[error("the coordinators' signatures on the head of the ledger are missing or invalid")]
    Cosignatures,
    #[error(transparent)]
    KeyChange(#[from] KeyChangeFault),
    #[error(
        "the changes of the cluster's key do not end at coordinator {coordinator}, or do not fit the certificate's version"
    )]
    KeyChainEnd { coordinator: NodeId },
    #[error("the certificate's entries are not in the ledger of {size} entries that its head names")]
    NotInLedger { size: u64 },
    #[error(
        "the entry at position {position} does not come after the one before, or is beyond the ledger's {size} entries"
    )]
    Position { position: u64, size: u64 },
    /// The inclusion proof has too many or too few digests before an entry.
    #[error("the proof has {given} digests before entry {position} of the ledger, but needs {needed}")]
    Digests { position: u64, given: usize, needed: usize },
    /// An entry belongs to another job or to no job.
    #[error("the entry at position {position} does not belong to job {job}")]
    ForeignEntry { position: u64, job: JobId },
    /// The first entry is not the submission, or a later entry is one.
    #[error("the entry at position {position} must{} be the job's submission", if *first { "" } else { " not" })]
    Submission { position: u64, first: bool },
    #[error("the entry at position {position} is earlier than the one before")]
    Time { position: u64 },
    #[error("the certificate holds no entry of the ledger")]
    Empty,
    #[error("the job id {job} does not match the job's text, expression file and nonce")]
    JobId { job: JobId },
    /// The attached file is missing, unexpected or different.
    #[error(
        "the expression file is not the one that was submitted: the submission names {named}, the certificate holds {held}"
    )]
    File {
        /// The digest in the submission, or `none`.
        named: String,
        /// The digest of the file in the certificate, or `none`.
        held: String,
    },
    /// The job file or the attached file is invalid.
    #[error("the submitted job is invalid: {0}")]
    JobFile(#[from] JobFileErrors),
    #[error("the expression file is not UTF-8")]
    FileText,
    #[error("the policy in the ledger is not the one that the job's text asks for")]
    Policy,
    #[error("the ledger decides task {index}, but the job has {tasks} tasks")]
    NoSuchTask { index: u64, tasks: u64 },
    #[error("task {index} in the ledger differs from the task that the job's text defines")]
    TaskDiffers { index: u64 },
    #[error("task {index} was voted on before task {input}, whose outcome it reads")]
    BeforeItsInput { index: u64, input: u64 },
    #[error("stage {number} begins before all earlier tasks are decided, or after the job was over")]
    StageOutOfTurn { number: usize },
    #[error("stage {number} in the ledger does not follow from the accepted outcomes")]
    StageDiffers { number: usize },
    #[error(
        "the ledger ends the job early: stage {number} follows from the accepted outcomes, and is missing"
    )]
    StageMissing { number: usize },
    #[error(
        "the ledger drops the tasks after task {index}, but no accepted outcome of it makes them superfluous"
    )]
    DroppedWithoutReason { index: u64 },
    #[error(
        "the ledger drops the tasks after task {index}, but the certificate lacks the outcome that would show why"
    )]
    DecidingOutcomeMissing { index: u64 },
    /// The task already had a verdict, or was dropped.
    #[error("task {index} is decided twice")]
    DecidedTwice { index: u64 },
    #[error("task {index} is decided after the job was over")]
    DecidedAfterTheEnd { index: u64 },
    #[error("task {index} was decided with a quorum of {quorum}, but the policy asks for {policy}")]
    QuorumLowered { index: u64, quorum: u32, policy: u32 },
    #[error("task {index}: worker {} is counted twice, or the ballots are not sorted by key", worker.short())]
    WorkerTwice { index: u64, worker: NodeId },
    #[error("task {index}: replica {number} has two counted ballots")]
    ReplicaTwice { index: u64, number: u32 },
    #[error("task {index}: the ballot of worker {} is about another job or task", worker.short())]
    ForeignBallot { index: u64, worker: NodeId },
    #[error("task {index} is addressed to worker {}, but has a ballot of worker {}", addressee.short(), worker.short())]
    NotTheAddressee { index: u64, worker: NodeId, addressee: NodeId },
    /// An audit is listed among the ballots.
    #[error("task {index}: the ballot of worker {} is an audit but was counted as a computation", worker.short())]
    AuditAsBallot { index: u64, worker: NodeId },
    /// An item among the audits is not an audit, tests no counted outcome, has an invalid digest or is a
    /// duplicate.
    #[error("task {index}: the audit by worker {} is not a valid audit of a counted outcome, or is a duplicate", worker.short())]
    InvalidAudit { index: u64, worker: NodeId },
    #[error("task {index}: the ballot of worker {} does not carry its signature", worker.short())]
    Forged { index: u64, worker: NodeId },
    /// The accepted digest does not meet the rule of the vote.
    #[error("task {index}: {shortfall}")]
    Unproven { index: u64, shortfall: Shortfall },
    #[error(
        "task {index} is recorded as {}, but its ballots show otherwise: one was left out or added",
        if *disputed { "disputed" } else { "undisputed" }
    )]
    Dispute { index: u64, disputed: bool },
    /// Two ballots are presented as an equivocation, but they do not prove one or their worker was counted.
    #[error("task {index}: the two ballots of worker {} do not prove an equivocation", worker.short())]
    NoEquivocation { index: u64, worker: NodeId },
    #[error("task {index}: the ballot of worker {} is recorded as late, but no verdict precedes it", worker.short())]
    NotLate { index: u64, worker: NodeId },
    /// The corrected worker did not dissent, or the correction names a digest that was not accepted.
    #[error("task {index}: worker {} is recorded as corrected, but did not dissent from that digest", worker.short())]
    NoDissent { index: u64, worker: NodeId },
    /// The job's final state contradicts its verdicts, or is recorded twice.
    #[error("the ledger says that the job ended `{}`, but its entries contradict that", state_name(*state))]
    State { state: JobState },
    /// A run of tasks without outcomes is empty or extends beyond the job's last task.
    #[error(
        "{count} tasks from task {index} on are marked as having no outcome, but the job has {left} left"
    )]
    Absent { index: u64, count: u64, left: u64 },
    #[error("task {index} has an outcome in the certificate, but none was accepted")]
    UnacceptedOutcome { index: u64 },
    #[error("the outcome of task {index} has the digest {found}, but {accepted} was accepted")]
    OutcomeDiffers { index: u64, found: Digest, accepted: Digest },
    #[error(
        "task {index}: {trusted} of the workers that agree are among the keys that you trust, and the quorum is {quorum}{}",
        if *trusted == 0 { AFTER_KEY_CHANGE } else { "" }
    )]
    Untrusted { index: u64, trusted: u32, quorum: u32 },
    #[error("the job has no answer: {0}")]
    Voided(String),
}

/// Returns the name used in reports and on the wire.
pub(super) fn state_name(state: JobState) -> &'static str {
    match state {
        JobState::Running => "running",
        JobState::Correcting => "correcting",
        JobState::Reconciled => "reconciled",
        JobState::Incomplete => "incomplete",
        JobState::Abandoned => "abandoned",
    }
}
