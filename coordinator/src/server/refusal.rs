//! Defines why the coordinator refuses a client's request. The client receives the message.

use std::io;

use cli::byte_size::{ByteSize, NotAByteSize};
use job::JobFileErrors;
use ledger::{LedgerError, certificate::CertificateError};
use record::{
    agreed::ProposalError,
    participation::ParticipationError,
    setting::{ClusterSetting, ON},
};
use transport::FrameError;
use vote::Rejected;
use wire::{
    ids::JobId,
    limits::{JOB_FILES_HELD_BYTES, LONG_STREAMS_MAX, PIECE_BYTES_MAX, PIECES_OPEN, SHARDS_MAX, SHARE_MAX},
    message::Response,
    refusal::{Refusal, RefusalCode},
};

use super::ledger_limit::InvalidLimit;
use super::room::NoRoom;

const ROOM_REMEDY: &str =
    "wait for one of these jobs to end, or abandon one; `coordinator status` names their owners";
const PIECES_OPEN_GIB: u64 = (PIECES_OPEN.shared as u64 * PIECE_BYTES_MAX as u64) >> 30;

#[derive(Debug, thiserror::Error)]
pub enum RequestRefusal {
    #[error("this coordinator is not the leader and serves only read requests")]
    ReadOnly,
    #[error(
        "only the coordinator's operator may revoke keys, remove and readmit workers, change the group or its key, or read the \
         ledger: run the command on the machine with the state directory; among peers, on a voter or a reserve, \
         which `coordinator members` lists"
    )]
    NotOperator,
    #[error(transparent)]
    Ledger(LedgerError),
    #[error(transparent)]
    Vote(#[from] Rejected),
    #[error(transparent)]
    NoRoom(#[from] NoRoom),

    // Submissions.
    #[error("{what}: {source}")]
    OverLimit { what: &'static str, source: FrameError },
    #[error("the {0} is not UTF-8")]
    NotText(&'static str),
    #[error(transparent)]
    JobFile(#[from] JobFileErrors),
    #[error("the OS supplied no random bytes: {0}")]
    NoNonce(io::Error),
    #[error("the expression file cannot be stored: {0}")]
    FileNotStored(LedgerError),
    #[error("a piece of the job's files cannot be stored: {0}")]
    PieceNotStored(LedgerError),
    #[error(
        "{open} jobs are open, which is the limit for `{operator}`, who has {own} of them; {ROOM_REMEDY}"
    )]
    TooManyJobs { open: usize, operator: String, own: usize },
    #[error(
        "the expression files of the open jobs have {held_bytes} bytes and yours has {added_bytes}, over the limit of \
         {limit}; {ROOM_REMEDY}",
        limit = JOB_FILES_HELD_BYTES.shared
    )]
    TooManyFileBytes { held_bytes: usize, added_bytes: usize },
    #[error(
        "with yours, the open jobs would read more than the limit of {PIECES_OPEN_GIB} GiB of files; {ROOM_REMEDY}"
    )]
    TooManyPieces,
    #[error(
        "the job's list has {length}, which does not fit the ledger's limit of {limit}; split it, or raise `cluster/keep-ledger`"
    )]
    ListOverLedgerLimit { length: ByteSize, limit: ByteSize },
    #[error(
        "only the coordinator's operator may start or finish a screening, because it loads every core: run the \
         command on the machine with the state directory; among peers, on a voter or a reserve, \
         which `coordinator members` lists"
    )]
    OperatorScreening,
    #[error(
        "a member or standby may be too old to read the records of a screening; upgrade them all, and try again once \
         each is connected"
    )]
    FollowerCannotScreen,

    // Jobs and their results.
    #[error("job {0} is not known here; `coordinator status` lists the known jobs")]
    UnknownJob(JobId),
    #[error("{0}")]
    JobMayHaveExpired(String),
    #[error("job {job} is another client's: only its submitter or the operator may {action}")]
    NotSubmitter { job: JobId, action: &'static str },
    #[error("job {0} has no runs, because it has no program; its answers are in value.txt")]
    NoProgram(JobId),
    #[error("job {0} is over")]
    JobOver(JobId),
    #[error("job {0} is still running; `coordinator status` shows its progress")]
    NoResultYet(JobId),
    #[error("job {0} is still running; `coordinator abandon {0}` stops it")]
    NoValueYet(JobId),
    #[error("job {job} has no value any more: {why}")]
    ValueRemoved { job: JobId, why: String },
    #[error("job {job} has no result: {source}")]
    ReportFailed { job: JobId, source: io::Error },
    #[error("job {job} has no result: {source}")]
    DefinitionUnreadable { job: JobId, source: Box<LedgerError> },
    #[error(
        "job {job} has no result: {why}; its expression file was removed too, so there is no report or certificate"
    )]
    FileRemoved { job: JobId, why: String },
    #[error(
        "job {0} has no result: its submission is missing from the ledger; run `coordinator ledger verify`"
    )]
    SubmissionMissing(JobId),
    #[error("job {job} has no certificate: {source}")]
    NoCertificate { job: JobId, source: Box<CertificateError> },

    // Copies of the ledger.
    #[error("the ledger cannot be copied: {0}")]
    LedgerNotCopied(String),
    #[error(
        "this coordinator's ledger does not continue that copy of it: make a new copy with `coordinator backup`, and run \
         no coordinator on the copy while this one is running"
    )]
    DivergedCopy,
    /// Only an earlier version shows this. A current one fetches what is kept.
    #[error(
        "that copy ends too early to be continued: {0}; install this coordinator's version beside the copy"
    )]
    CopyExpired(LedgerError),

    // Nodes.
    #[error(transparent)]
    Members(Box<dyn std::error::Error + Send + Sync>),
    #[error("the key is unchanged: {0}")]
    KeyUnchanged(Box<dyn std::error::Error + Send + Sync>),
    #[error("worker {name} is connected, and only disconnected workers can be removed; stop it first")]
    WorkerConnected { name: String },
    #[error("this is the key of the coordinator and of its operator, which cannot be revoked")]
    OwnKey,

    // Agreed values and settings.
    #[error(transparent)]
    Proposal(#[from] ProposalError),
    #[error("the change was not recorded")]
    NotRecorded,
    #[error("`{key}` has a value that cannot be proven: {source}")]
    Unprovable { key: String, source: Box<LedgerError> },
    #[error("`{key}` was deleted at position {position}, and this client knows no deletions; upgrade it")]
    DeletionUnknown { key: String, position: u64 },
    #[error(
        "`{key}` is a setting of the cluster, which only its operator changes: run the command on the machine with \
         the coordinator's state directory"
    )]
    OperatorSetting { key: String },
    #[error(
        "the cluster has no setting `{key}`; it has `{keep}`, `{keep_ledger}`, and the settings of `share`, `pause` and `drain`",
        keep = ClusterSetting::Keep.key(),
        keep_ledger = ClusterSetting::KeepLedger.key()
    )]
    UnknownSetting { key: String },
    #[error("`{key}` must be a size limit for the results: {source}")]
    NoSize { key: String, source: NotAByteSize },
    #[error("`{key}` must be a size limit for the ledger: {source}")]
    NoLedgerLimit { key: String, source: InvalidLimit },
    #[error("`{key}` must be an integer from 1 to {SHARE_MAX}")]
    NoShare { key: String },
    #[error("`{key}` must be `{ON}` or empty")]
    NoSwitch { key: String },

    // Participants and sharded prefixes.
    #[error(transparent)]
    Participation(#[from] ParticipationError),
    #[error("the request is not signed with the key of the participant that it names")]
    NoParticipantProof,
    #[error(transparent)]
    Batch(Refusal),
    #[error("this participant has joined a lock, and owns no keys")]
    NoShard,
    #[error("this participant has joined a prefix, and awaits no lock")]
    NoLock,
    #[error("nobody holds the lock `{0}`; `coordinator locks` lists the holders")]
    NotHeld(String),
    #[error("the lock `{lock}` is held by {holder} with the number {number}, so nobody was ended")]
    OtherHolder { lock: String, holder: String, number: u64 },
    #[error(
        "a member or standby may be too old to read that a holder was ended; start and upgrade them all first"
    )]
    FollowerKnowsNoDismissal,
    #[error(
        "`{prefix}` has keys that others have written, such as `{key}`, so only the cluster's owner may shard it: run \
         `coordinator shards {prefix} --create` on the machine with the coordinator's state directory"
    )]
    ForeignKeys { prefix: String, key: String },
    #[error(
        "only the cluster's owner may free `{0}`, because it has participants or another client has sharded it: run \
         the command on the machine with the coordinator's state directory"
    )]
    MayNotFree(String),
    #[error("`{0}` has {SHARDS_MAX} shards and participants, which is the limit for one prefix")]
    TooManyShards(String),
    #[error(
        "the cluster has {all} participants, which is the limit for `{operator}`, who has {own} of them; wait for one \
         to leave"
    )]
    TooManyParticipants { all: usize, operator: String, own: usize },
    #[error(
        "{all} prefixes are sharded, which is the limit for `{operator}`, who has {own} of them; free one with \
         `coordinator shards PREFIX --free`"
    )]
    TooManyPrefixes { all: usize, operator: String, own: usize },
    #[error("one connection may follow {LONG_STREAMS_MAX} prefixes and locks at once")]
    TooManyLongStreams,
    #[error("a member or standby is too old to read the records of locks and shards; upgrade them all first")]
    FollowerKnowsNoParticipants,
}

impl RequestRefusal {
    pub(super) fn to_response(&self, reads_codes: bool) -> Response {
        let reason = self.to_string();
        if reads_codes {
            Response::Refused(Refusal { code: self.code(), reason })
        } else {
            Response::Error(reason)
        }
    }

    fn code(&self) -> RefusalCode {
        match self {
            Self::ReadOnly => RefusalCode::Unavailable,
            Self::NoRoom(_) => RefusalCode::NoRoom,
            Self::NotOperator
            | Self::OperatorScreening
            | Self::NotSubmitter { .. }
            | Self::OperatorSetting { .. }
            | Self::NoParticipantProof
            | Self::ForeignKeys { .. }
            | Self::MayNotFree(_)
            | Self::Participation(ParticipationError::Signature(_) | ParticipationError::Settings)
            | Self::OwnKey => RefusalCode::Forbidden,
            Self::OverLimit { .. }
            | Self::TooManyJobs { .. }
            | Self::TooManyFileBytes { .. }
            | Self::TooManyPieces
            | Self::ListOverLedgerLimit { .. }
            | Self::TooManyShards(_)
            | Self::TooManyParticipants { .. }
            | Self::TooManyPrefixes { .. }
            | Self::TooManyLongStreams
            | Self::Proposal(ProposalError::Full) => RefusalCode::OverLimit,
            Self::NotText(_)
            | Self::JobFile(_)
            | Self::NoProgram(_)
            | Self::UnknownSetting { .. }
            | Self::NoSize { .. }
            | Self::NoLedgerLimit { .. }
            | Self::NoShare { .. }
            | Self::NoLock
            | Self::Participation(
                ParticipationError::Prefix
                | ParticipationError::LockName
                | ParticipationError::Name
                | ParticipationError::Ttl
                | ParticipationError::Overlap { .. }
                | ParticipationError::JoinedAgain(_)
                | ParticipationError::Sequence { .. },
            )
            | Self::NoSwitch { .. }
            | Self::Proposal(ProposalError::Key | ProposalError::Value) => RefusalCode::Invalid,
            Self::UnknownJob(_) | Self::Vote(Rejected::UnknownJob(_)) => RefusalCode::UnknownJob,
            Self::NotHeld(_)
            | Self::Participation(ParticipationError::NotSharded(_))
            | Self::Vote(Rejected::UnknownWorker(_)) => RefusalCode::NotFound,
            Self::NoResultYet(_) | Self::NoValueYet(_) => RefusalCode::NotFinished,
            Self::ValueRemoved { .. }
            | Self::FileRemoved { .. }
            | Self::JobMayHaveExpired(_)
            | Self::CopyExpired(_) => RefusalCode::Removed,
            Self::Ledger(error) if error.is_expiry() => RefusalCode::Removed,
            Self::DefinitionUnreadable { source, .. } if source.is_expiry() => RefusalCode::Removed,
            Self::NoCertificate { source, .. } if matches!(&**source, CertificateError::Ledger(error) if error.is_expiry()) => {
                RefusalCode::Removed
            }
            Self::Proposal(ProposalError::NoValue { .. }) => RefusalCode::NoValue,
            Self::Proposal(ProposalError::Version { .. }) => RefusalCode::VersionMismatch,
            Self::Proposal(ProposalError::Sharded { .. }) | Self::NoShard => RefusalCode::NotOwner,
            Self::Participation(ParticipationError::Absent(_) | ParticipationError::Dismissed) => {
                RefusalCode::ParticipantEnded
            }
            Self::Batch(refusal) => refusal.code,
            _ => RefusalCode::Other,
        }
    }
}
