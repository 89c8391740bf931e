//! Defines the entries of the ledger, the append-only log in which a coordinator records each event before it
//! reports the event.
//!
//! Entries are the leaves of a Merkle tree ([`wire::merkle`]). A head therefore commits to all entries so
//! far, and two heads can be checked for consistency. An entry holds an event and the signatures that prove
//! it. [`crate::state`] derives the state from the entries.

mod history;

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use job::{
    JobFileErrors, JobSpec, Stage,
    answers::Version,
    plan::Plan,
    policy::{Policy, TaskMethods},
};
use serde::{Deserialize, Serialize};
use wire::{
    ballot::{CountedBallot, SignedBallot},
    codec::{self, DecodeError},
    digest::Digest,
    domain::Engine,
    history::{BrokenSeal, LocatedFault, Tested},
    identity::NodeId,
    ids::{JobId, TaskId},
    key_change::KeyChange,
    limits::LEDGER_ENTRY_BYTES_MAX,
    message::EngineIntroduction,
    status::JobState,
    unit::Unit,
};

use crate::{
    agreed::Agreed,
    objection::{Objection, Voided},
    participation::Participation,
    rule::AcceptanceRule,
    standing::Quarantined,
    units::{UnitDissented, UnitQuarantined, UnitsScreened, UnitsVoted},
    verdict::{AcceptedTask, TaskCertificate, Verdict},
};

/// The version of the entry format. A ledger of an unknown version is refused.
pub const LEDGER_VERSION: u32 = 1;

/// A backward step in time of at least this size is assumed to correct a wrong clock.
const CLOCK_CORRECTION_MS_MIN: u64 = 24 * 60 * 60 * 1000;

/// Returns whether an entry dated `at_ms` may follow one dated `earlier_ms`. Small backward steps are clock
/// adjustments and must not appear in the ledger. A large one is allowed, because it corrects a clock that
/// was far ahead.
#[must_use]
pub fn may_follow(earlier_ms: u64, at_ms: u64) -> bool {
    at_ms >= earlier_ms || earlier_ms - at_ms >= CLOCK_CORRECTION_MS_MIN
}

/// One leaf of the ledger's Merkle tree.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The coordinator's time, in milliseconds since the Unix epoch. It never decreases, except as
    /// [`may_follow`] allows.
    pub at_ms: u64,
    pub record: Record,
}

/// An event that the ledger records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The first entry of every ledger. It appears nowhere else.
    Founded {
        /// The cluster's first key.
        coordinator: NodeId,
        /// [`LEDGER_VERSION`].
        version: u32,
    },
    /// A worker was admitted for the first time, or rejoined with a different operator, engines or build, or
    /// rejoined after it was removed.
    Enrolled(Enrolment),
    /// A job was admitted.
    Submitted(Submitted),
    /// A task reached its verdict.
    Decided(Decided),
    /// A ballot arrived after the verdict.
    Late(CountedBallot),
    /// A dissenter acknowledged that it replaced its outcome with the accepted one.
    Corrected {
        job: JobId,
        index: u64,
        worker: NodeId,
        accepted: Digest,
    },
    /// A job finished.
    Over {
        job: JobId,
        state: JobState,
    },
    /// A key was banned permanently.
    Revoked {
        node: NodeId,
    },
    /// A worker's engine was put in quarantine.
    Quarantined(Quarantined),
    /// An engine was released from quarantine, and its run of wrong answers was reset.
    Readmitted {
        worker: NodeId,
        engine: Engine,
    },
    /// A client was admitted for the first time, or with a token of a different operator.
    ClientEnrolled {
        client: NodeId,
        operator: String,
    },
    /// A disconnected worker was removed from the list of workers. It may rejoin.
    Removed {
        worker: NodeId,
    },
    /// The value and the attached file of a finished job were deleted.
    Forgotten {
        job: JobId,
        /// The node that requested the deletion, or `None` for an eviction that freed space for newer
        /// results.
        by: Option<NodeId>,
    },
    /// This variant and the next two occur only in old ledgers.
    Tested(Tested),
    Located(Box<LocatedFault>),
    SealBroken(Box<BrokenSeal>),
    /// A key got a new agreed value.
    Agreed(Agreed),
    /// A detail for a job's report. It affects no verdict and is not part of any certificate.
    Noted {
        job: JobId,
        index: u64,
        worker: NodeId,
        topic: NoteTopic,
        text: String,
    },
    /// A job's plan grew by a stage, after all its earlier tasks were decided.
    Extended {
        job: JobId,
        stage: Stage,
        /// The number of the job's tasks, with those of the stage.
        tasks: u64,
    },
    /// A screening judged a worker's units.
    UnitsScreened(UnitsScreened),
    /// A worker's units cast right ballots.
    UnitsVoted(UnitsVoted),
    /// A unit computed a wrong answer.
    UnitDissented(UnitDissented),
    /// A unit was put in quarantine, other than by a screening.
    UnitQuarantined(UnitQuarantined),
    /// The operator released a unit from quarantine.
    UnitReadmitted {
        worker: NodeId,
        unit: Unit,
    },
    /// The cluster replaced its key.
    KeyChanged(Box<KeyChanged>),
    /// An accepted outcome has decided a search, so its later tasks need no verdict.
    Dropped(Dropped),
    /// A prefix was sharded or freed, or a participant has joined, left or signed writes.
    Participation(Box<Participation>),
    /// A worker has found that its fast pass and the reference evaluator differ.
    Objected(Box<Objection>),
    /// A quorum of other workers has found no difference at the place of this worker's objection.
    Refuted {
        job: JobId,
        worker: NodeId,
    },
    /// An objection has left a job without an answer.
    Voided(Box<Voided>),
}

impl From<Participation> for Record {
    fn from(participation: Participation) -> Self {
        Self::Participation(Box::new(participation))
    }
}

/// The tasks that the outcome of one task has made superfluous.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dropped {
    pub job: JobId,
    /// The accepted task that has decided the search.
    pub index: u64,
    /// The first task after the search.
    pub end: u64,
}

impl Dropped {
    /// The superfluous tasks. Some may have a verdict already.
    #[must_use]
    pub fn tasks(self) -> Range<u64> {
        self.index.saturating_add(1)..self.end
    }
}

/// A change of the cluster's key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyChanged {
    pub change: KeyChange,
    /// The own keys of the peers that stay admitted, although their passes came from a retired key.
    pub peers: BTreeSet<NodeId>,
}

/// The subject of a [`Record::Noted`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NoteTopic {
    /// Where the worker's outcome differs from the accepted one, and perhaps [excerpts](crate::report::AnswerExcerpts)
    /// of both.
    Difference,
    /// Why the worker could not compute the task.
    Failure,
    /// The tail of the standard error of the run at this position in the task.
    Stderr(u32),
}

/// A worker's identity and capabilities.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Enrolment {
    pub worker: NodeId,
    /// The display name.
    pub name: String,
    pub operator: String,
    pub engines: Vec<EngineIntroduction>,
    /// The version of the worker.
    pub build: String,
}

/// A job as it was submitted.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "history::StoredSubmission")]
pub struct Submitted {
    /// [`JobId::of_submission`] of the text, the file's digest and the nonce.
    pub job: JobId,
    pub nonce: [u8; 16],
    pub submitter: NodeId,
    pub policy: Policy,
    /// The job file's text.
    pub text: String,
    /// The digest of the attached file, if the job has one. The file is stored outside the ledger.
    pub file: Option<Digest>,
    /// The answer version of the job's tasks.
    pub answers: Version,
    /// Whether the client waits for the answer and never fetches it later. A question goes before other jobs, is
    /// abandoned when its client leaves, and is soon forgotten.
    pub is_question: bool,
}

/// What the state keeps of a job file.
pub(crate) struct JobHeading {
    pub(crate) name: String,
    pub(crate) is_screening: bool,
}

impl Submitted {
    /// Returns the name from the job file, or `None` if the text does not parse.
    pub fn name(&self) -> Option<String> {
        self.heading().map(|heading| heading.name)
    }

    /// Returns `None` if the text does not parse.
    pub(crate) fn heading(&self) -> Option<JobHeading> {
        // Most jobs have this text, which needs no parsing.
        if job::history::reads_as_question(&self.text) {
            return Some(JobHeading { name: "ask".to_owned(), is_screening: false });
        }
        let spec = JobSpec::parse_recorded(&self.text).ok()?;
        Some(JobHeading { is_screening: spec.work.is_screening(), name: spec.name })
    }

    /// Returns whether the job id matches the text, the file and the nonce.
    #[must_use]
    pub fn has_valid_id(&self) -> bool {
        self.job == JobId::of_submission(&self.text, self.file, self.nonce)
    }

    /// Returns the job and its plan as of the time of submission. `file` is the text of the attached file.
    ///
    /// # Errors
    /// [`JobFileErrors`] if the job file is invalid or the attached file is missing.
    pub fn plan(&self, file: Option<Arc<str>>) -> Result<(JobSpec, Plan), JobFileErrors> {
        let spec = JobSpec::parse_recorded(&self.text)?;
        let plan = Plan::with_version(&spec, file, self.answers)?;
        Ok((spec, plan))
    }
}

/// A task's verdict, with every ballot that was counted.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Decided {
    pub job: JobId,
    pub index: u64,
    pub task: TaskId,
    pub verdict: Verdict,
    /// The number of agreeing ballots that were required.
    pub quorum: u32,
    /// The time of the task's first lease, in milliseconds since the Unix epoch.
    pub opened_ms: u64,
    /// Whether the tally ever held two different digests.
    pub disputed: bool,
    /// The counted ballots, ordered by worker key.
    pub ballots: Vec<CountedBallot>,
    /// Pairs of different ballots that one worker signed for one replica.
    pub equivocations: Vec<[SignedBallot; 2]>,
    /// The counted audits, in order of arrival.
    #[serde(default)]
    pub audits: Vec<CountedBallot>,
    /// Set if the policy depends on how many formulas or engines could compute the task.
    #[serde(default)]
    pub ways: Option<RecordedMethods>,
}

/// The numbers of formulas and engines that could compute a task when it was decided. Later versions may
/// support more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedMethods {
    pub formulas: usize,
    pub engines: usize,
}

impl RecordedMethods {
    /// Returns whether the current version supports more formulas or more engines than were recorded.
    #[must_use]
    pub fn are_fewer_than(self, current: TaskMethods) -> bool {
        self.formulas < current.formulas || self.engines < current.engines
    }
}

impl From<TaskMethods> for RecordedMethods {
    fn from(TaskMethods { formulas, engines, .. }: TaskMethods) -> Self {
        Self { formulas, engines }
    }
}

impl Decided {
    /// Returns the ballots that prove the verdict, or `None` if no digest was accepted.
    pub fn certificate(&self) -> Option<TaskCertificate> {
        let [ballots, audits] = [&self.ballots, &self.audits]
            .map(|list| list.iter().map(|counted| SignedBallot::clone(&counted.ballot)));
        Some(TaskCertificate::of(
            AcceptedTask {
                job: self.job,
                index: self.index,
                task: self.task,
                accepted: self.verdict.accepted()?,
                quorum: self.quorum,
            },
            ballots,
            audits,
        ))
    }

    /// Returns the rule that a digest had to meet under the job's policy. `current` is the current version's
    /// count of formulas and engines, which is used if the record has none.
    #[must_use]
    pub fn acceptance_rule(&self, policy: &Policy, current: TaskMethods) -> AcceptanceRule {
        let RecordedMethods { formulas, engines } = self.ways.unwrap_or_else(|| current.into());
        AcceptanceRule::new(policy, self.quorum, TaskMethods { formulas, engines, ..current })
    }
}

impl Entry {
    /// Returns the canonical encoding, which is the Merkle leaf.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        // A ballot with its path takes up to about 700 bytes.
        let capacity_bytes = match &self.record {
            Record::Decided(decided) => 192 + 704 * decided.ballots.len(),
            Record::Agreed(Agreed { key, value, .. }) => {
                80 + key.len() + value.as_ref().map_or(0, String::len)
            }
            _ => 192 + 704,
        };
        codec::encode_with_capacity(self, capacity_bytes)
    }

    /// # Errors
    /// [`DecodeError`] if the input is not the canonical encoding of an entry, or is longer than
    /// [`LEDGER_ENTRY_BYTES_MAX`].
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode_canonical("ledger entry", bytes, LEDGER_ENTRY_BYTES_MAX)
    }
}

impl Record {
    /// Returns all ballots in the record, including audits and equivocations.
    pub fn ballots(&self) -> Vec<&SignedBallot> {
        match self {
            Self::Decided(decided) => {
                let counted = decided.ballots.iter().chain(&decided.audits).map(|counted| &*counted.ballot);
                counted.chain(decided.equivocations.iter().flatten()).collect()
            }
            Self::Late(counted) => vec![&counted.ballot],
            Self::Objected(objection) => vec![&objection.counted.ballot],
            Self::Tested(tested) => vec![&tested.counted.ballot],
            Self::SealBroken(broken) => vec![&broken.ballot],
            _ => Vec::new(),
        }
    }

    /// Returns the job in whose certificate this record belongs. Records that affect no verdict, such as the
    /// deletion of a value, belong in none.
    #[must_use]
    pub fn job(&self) -> Option<JobId> {
        match self {
            Self::Submitted(Submitted { job, .. })
            | Self::Decided(Decided { job, .. })
            | Self::Corrected { job, .. }
            | Self::Extended { job, .. }
            | Self::Dropped(Dropped { job, .. })
            | Self::Over { job, .. } => Some(*job),
            Self::Late(counted) => Some(counted.ballot.ballot.replica.job),
            Self::Tested(tested) => Some(tested.counted.ballot.ballot.replica.job),
            Self::Quarantined(quarantined) => quarantined.job,
            Self::Voided(voided) => Some(voided.job),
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
            | Self::UnitsScreened(_)
            | Self::UnitsVoted(_)
            | Self::UnitDissented(_)
            | Self::UnitQuarantined(_)
            | Self::UnitReadmitted { .. }
            | Self::KeyChanged(_)
            | Self::Participation(_)
            | Self::Objected(_)
            | Self::Refuted { .. }
            | Self::Agreed(_) => None,
        }
    }
}
