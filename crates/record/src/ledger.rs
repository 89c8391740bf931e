//! What a coordinator writes down before it tells anybody: the entries of an append-only log, and its signed head.
//!
//! Entries are the leaves of a Merkle tree ([`wire::merkle`]), so a head names everything that was ever written, and two
//! heads show whether one log continues the other. An entry is what happened, with the signatures that prove it; what
//! follows from it is in [`crate::state`].

use std::sync::Arc;

use job::{
    JobFileErrors, JobSpec,
    answers::Version,
    plan::Plan,
    policy::{Policy, Ways},
};
use serde::{Deserialize, Serialize, Serializer, ser::SerializeStruct};
use wire::{
    ballot::{CountedBallot, SignedBallot},
    codec::{self, DecodeError},
    digest::Digest,
    domain::Engine,
    identity::NodeId,
    limits::LEDGER_ENTRY_BYTES_MAX,
    message::EngineIntroduction,
    names::{JobId, TaskId},
    status::JobState,
    v1::{BrokenSeal, LocatedFault, Tested},
};

use crate::{
    agreed::Agreed,
    rule::Bar,
    standing::Quarantined,
    verdict::{Certificate, Verdict},
};

/// Version of the entries; a program that does not know it does not touch the log.
pub const LEDGER_VERSION: u32 = 1;

/// A clock that is set back by as much as this was wrong before.
const SET_RIGHT_MS: u64 = 24 * 60 * 60 * 1000;

/// Whether an entry of this time may follow one of an earlier time. Small steps back are a clock that is being adjusted, and do not
/// show in a ledger; a clock that was far ahead and set right does.
#[must_use]
pub fn may_follow(earlier_ms: u64, at_ms: u64) -> bool {
    at_ms >= earlier_ms || earlier_ms - at_ms >= SET_RIGHT_MS
}

/// One leaf of the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// When, in milliseconds since 1970, by the coordinator's clock; not before the entry above, unless [`may_follow`].
    pub at_ms: u64,
    /// What happened.
    pub record: Record,
}

/// Something that happened and must not be forgotten.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The log begins. Always the first entry, and no other.
    Founded {
        /// Whose log it is.
        coordinator: NodeId,
        /// [`LEDGER_VERSION`].
        version: u32,
    },
    /// A worker was let in for the first time, or came back with another operator, other engines or another build, or after
    /// it was taken off the list.
    Enrolled(Enrolment),
    /// A job was taken.
    Submitted(Submitted),
    /// A task's tally ended.
    Decided(Decided),
    /// A ballot that came after the verdict.
    Late(CountedBallot),
    /// A dissenter replaced its outcome by the accepted one and said so.
    Corrected {
        job: JobId,
        index: u64,
        worker: NodeId,
        /// What it holds now.
        accepted: Digest,
    },
    /// A job was over.
    Over {
        job: JobId,
        state: JobState,
    },
    /// A key will never be let in again.
    Revoked {
        node: NodeId,
    },
    /// An engine of a worker gets no leases for a while.
    Quarantined(Quarantined),
    /// An engine is let back, as a new one.
    Readmitted {
        worker: NodeId,
        /// Which of its engines.
        engine: Engine,
    },
    /// A client was let in for the first time, or with a token of another operator.
    ClientEnrolled {
        client: NodeId,
        /// Who runs it.
        operator: String,
    },
    /// A worker that was gone was taken off the list of workers. It may come back.
    Removed {
        worker: NodeId,
    },
    /// The value of a job that is over was removed, with its expression file.
    Forgotten {
        job: JobId,
        /// Who asked for it; none where it made room for newer ones.
        by: Option<NodeId>,
    },
    /// These three are found in old ledgers only.
    Tested(Tested),
    Located(Box<LocatedFault>),
    SealBroken(Box<BrokenSeal>),
    /// A small value was agreed on.
    Agreed(Agreed),
    /// A detail for the report of a job. It decides nothing, and no certificate holds it.
    Noted {
        job: JobId,
        index: u64,
        worker: NodeId,
        topic: Topic,
        text: String,
    },
}

/// What the text of a [`Record::Noted`] says.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Topic {
    /// Where the worker's outcome differs from the accepted one.
    Difference,
    /// Why the worker could not compute the task.
    Failure,
    /// The end of the standard error of the run at this position in the task.
    Stderr(u32),
}

/// Who a worker is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Enrolment {
    pub worker: NodeId,
    /// Its name for people.
    pub name: String,
    /// Who runs it.
    pub operator: String,
    /// What it computes with.
    pub engines: Vec<EngineIntroduction>,
    /// Version of its program.
    pub build: String,
}

/// A job as it was taken.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Submitted {
    /// Its id: [`JobId::of_submission`] of the text, the file's digest and the nonce.
    pub job: JobId,
    /// The random bytes in the id.
    pub nonce: [u8; 16],
    /// Who submitted it.
    pub submitter: NodeId,
    /// The rules of its vote.
    pub policy: Policy,
    /// The job file's text.
    pub text: String,
    /// The digest of the expression file, where the job names one; the file itself is kept beside the log.
    pub file: Option<Digest>,
    /// By which version its tasks are answered. (Left out of the canonical bytes of the first.)
    #[serde(default, skip_serializing_if = "Version::is_first")]
    pub answers: Version,
}

impl Submitted {
    /// The name in the job file; none if the text is not a job.
    pub fn name(&self) -> Option<String> {
        // Most jobs are questions, which need no parsing.
        if job::is_question(&self.text) {
            return Some("ask".to_owned());
        }
        JobSpec::parse_recorded(&self.text).ok().map(|spec| spec.name)
    }

    /// Whether the id is that of the text, the file and the nonce.
    #[must_use]
    pub fn is_sound(&self) -> bool {
        self.job == JobId::of_submission(&self.text, self.file, self.nonce)
    }

    /// The job and its tasks, as they were when it was taken. `file` is the text of the expression file.
    ///
    /// # Errors
    /// [`JobFileErrors`] where the text is no job, or the file is not there.
    pub fn plan(&self, file: Option<Arc<str>>) -> Result<(JobSpec, Plan), JobFileErrors> {
        let spec = JobSpec::parse_recorded(&self.text)?;
        let plan = Plan::of_version(&spec, file, self.answers)?;
        Ok((spec, plan))
    }
}

/// The end of a task's tally, with every ballot that was counted.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Decided {
    pub job: JobId,
    pub index: u64,
    pub task: TaskId,
    /// How it ended.
    pub verdict: Verdict,
    /// How many agreeing ballots it needed.
    pub quorum: u32,
    /// When its first replica was leased, in milliseconds since 1970.
    pub opened_ms: u64,
    /// Whether two different digests were ever there.
    pub disputed: bool,
    /// The counted ballots, in the order of their workers' keys.
    pub ballots: Vec<CountedBallot>,
    /// Pairs of different ballots of one worker for one replica.
    pub equivocations: Vec<[SignedBallot; 2]>,
    /// The audits that were counted, in the order in which they came. (Left out of the canonical bytes where there are neither
    /// these nor ways.)
    #[serde(default)]
    pub audits: Vec<CountedBallot>,
    /// In how many ways the task could be computed, where the policy's rule rests on that. (Left out of the canonical bytes where
    /// there are none, as in the records of earlier versions.)
    #[serde(default)]
    pub ways: Option<WaysThen>,
}

/// In how many ways a task could be computed when it was decided: later versions may know more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaysThen {
    /// By how many formulas.
    pub formulas: usize,
    /// On how many engines.
    pub engines: usize,
}

impl WaysThen {
    /// Whether there are more today.
    #[must_use]
    pub fn are_fewer_than(self, today: Ways) -> bool {
        self.formulas < today.formulas || self.engines < today.engines
    }
}

impl From<Ways> for WaysThen {
    fn from(Ways { formulas, engines, .. }: Ways) -> Self {
        Self { formulas, engines }
    }
}

impl Decided {
    /// The ballots that prove the verdict, if it accepts a digest.
    pub fn certificate(&self) -> Option<Certificate> {
        let [ballots, audits] =
            [&self.ballots, &self.audits].map(|list| list.iter().map(|counted| counted.ballot.clone()));
        Some(Certificate::of(
            (self.job, self.index, self.task),
            (self.verdict.accepted()?, self.quorum),
            ballots,
            audits,
        ))
    }

    /// What a digest needed to be accepted, by the policy of the job; `today` are the ways that are known now.
    #[must_use]
    pub fn bar(&self, policy: &Policy, today: Ways) -> Bar {
        let WaysThen { formulas, engines } = self.ways.unwrap_or_else(|| today.into());
        Bar::new(policy, self.quorum, Ways { formulas, engines, ..today })
    }
}

/// In canonical bytes fields are known by their places, so that one may be left out only if none follows.
impl Serialize for Decided {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { job, index, task, verdict, quorum, opened_ms, disputed, .. } = self;
        let Self { ballots, equivocations, audits, ways, .. } = self;
        let with_audits = !audits.is_empty() || ways.is_some();
        let fields = 9 + usize::from(with_audits) + usize::from(ways.is_some());
        let mut decided = serializer.serialize_struct("Decided", fields)?;
        decided.serialize_field("job", job)?;
        decided.serialize_field("index", index)?;
        decided.serialize_field("task", task)?;
        decided.serialize_field("verdict", verdict)?;
        decided.serialize_field("quorum", quorum)?;
        decided.serialize_field("opened_ms", opened_ms)?;
        decided.serialize_field("disputed", disputed)?;
        decided.serialize_field("ballots", ballots)?;
        decided.serialize_field("equivocations", equivocations)?;
        if with_audits {
            decided.serialize_field("audits", audits)?;
        }
        if ways.is_some() {
            decided.serialize_field("ways", ways)?;
        }
        decided.end()
    }
}

impl Entry {
    /// The canonical bytes, which are the leaf.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        // A ballot with its path takes about 600 bytes.
        let ballots = if let Record::Decided(decided) = &self.record { decided.ballots.len() } else { 1 };
        codec::encode_with_room(self, 128 + 640 * ballots)
    }

    /// Reads the canonical bytes.
    ///
    /// # Errors
    /// [`DecodeError`] when they are not exactly an entry, or over [`LEDGER_ENTRY_BYTES_MAX`].
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode_canonical("ledger entry", bytes, LEDGER_ENTRY_BYTES_MAX)
    }
}

impl Record {
    /// All ballots in it, audits and equivocations included.
    pub fn ballots(&self) -> Vec<&SignedBallot> {
        match self {
            Self::Decided(decided) => {
                let counted = decided.ballots.iter().chain(&decided.audits).map(|counted| &counted.ballot);
                counted.chain(decided.equivocations.iter().flatten()).collect()
            }
            Self::Late(counted) => vec![&counted.ballot],
            Self::Tested(tested) => vec![&tested.counted.ballot],
            Self::SealBroken(broken) => vec![&broken.ballot],
            _ => Vec::new(),
        }
    }

    /// The job that it is about, as far as a certificate tells of it: that a value was removed changes nothing that was
    /// decided.
    #[must_use]
    pub fn job(&self) -> Option<JobId> {
        match self {
            Self::Submitted(Submitted { job, .. })
            | Self::Decided(Decided { job, .. })
            | Self::Corrected { job, .. }
            | Self::Over { job, .. } => Some(*job),
            Self::Late(counted) => Some(counted.ballot.ballot.replica.job),
            Self::Tested(tested) => Some(tested.counted.ballot.ballot.replica.job),
            Self::Quarantined(quarantined) => quarantined.job,
            Self::Located(fault) => Some(fault.job),
            Self::SealBroken(broken) => Some(broken.ballot.ballot.replica.job),
            Self::Founded { .. }
            | Self::Enrolled(_)
            | Self::Revoked { .. }
            | Self::Readmitted { .. }
            | Self::ClientEnrolled { .. }
            | Self::Removed { .. }
            | Self::Forgotten { .. }
            | Self::Noted { .. }
            | Self::Agreed(_) => None,
        }
    }
}
