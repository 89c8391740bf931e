//! How a job's tasks are voted on. Every key has a default, and a policy that contradicts itself cannot be made.
//!
//! The numbers hang together: f tolerated liars need a quorum of f + 1, so that they cannot win, and 2f + 1 replicas,
//! so that they cannot block. [`PolicyDraft::resolve`] fills in what was left out from what was said.

mod fault;
mod keys;
mod read;
mod ways;

use serde::{Deserialize, Serialize};
use wire::{
    domain::Axis,
    limits::REPLICAS_MAX,
    v1::{Adaptive, RetiredPolicy, SEALED_WARNING},
};

pub use fault::PolicyFault;
pub(crate) use keys::TABLE;
pub use keys::{KEYS, PolicyKey};
pub(crate) use read::read;
pub use ways::{Audits, Ways};

/// The rules of the vote for one job, valid by construction of [`PolicyDraft::resolve`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "PolicyRecord", into = "PolicyRecord")]
pub struct Policy {
    /// How many lying or broken workers to survive (f).
    pub tolerate: u32,
    /// Agreeing ballots needed; default f + 1, at least 1.
    pub quorum: u32,
    /// Replicas leased at first; default 2f + 1, at least `quorum`.
    pub replicas: u32,
    /// Most replicas that a dispute may grow to; at least `replicas`.
    pub max_replicas: u32,
    /// Winning ballots must differ on these axes.
    pub distinct: Vec<Axis>,
    /// Who is asked.
    pub electorate: Electorate,
    /// How long a worker may go without a sign of progress, in milliseconds.
    pub lease_ms: u64,
    /// What is audited.
    pub auditing: Auditing,
    /// What a job of an earlier version asks for beside that.
    pub retired: RetiredPolicy,
}

/// What is audited before it is accepted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Auditing {
    /// Whether all compute, or one does and the others audit.
    pub mode: Mode,
    /// Audits that an outcome must pass; 0 for none, and in audited mode for as many as the quorum leaves to auditors.
    pub audit: u32,
}

/// How many audits say what, by the policy of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AuditRule {
    /// Audits that must pass; at least 1.
    pub passes: u32,
    /// Audits that must fail, and be more than those that pass, for a prover to be struck out: the quorum, so that those who
    /// lie cannot do it alone.
    pub rejections: u32,
    /// Whether one computes and the others audit.
    pub is_alone: bool,
}

/// What a worker is asked for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// Each computes the task.
    #[default]
    Replicated,
    /// One computes it, and the others test what came out by random challenges.
    Audited,
}

impl Mode {
    /// Both.
    pub const ALL: [Self; 2] = [Self::Replicated, Self::Audited];

    /// The name in files and reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Replicated => "replicated",
            Self::Audited => "audited",
        }
    }
}

/// Who is asked to cast a ballot on a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Electorate {
    /// As many workers as the policy has replicas.
    Sample,
    /// Every live worker; more than half of them must agree.
    All,
}

impl Electorate {
    /// Both.
    pub const ALL: [Self; 2] = [Self::Sample, Self::All];

    /// The name in files and reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Sample => "sample",
            Self::All => "all",
        }
    }
}

/// A lease when the job file names none, in milliseconds.
pub const LEASE_MS_DEFAULT: u64 = 60_000;
/// `max_replicas` when the job file names none, unless `replicas` is more.
pub const MAX_REPLICAS_DEFAULT: u32 = 9;

impl Policy {
    /// The policy that survives `tolerate` faulty workers, everything else by default.
    #[must_use]
    pub fn tolerating(tolerate: u32) -> Self {
        let replicas = tolerate.saturating_mul(2).saturating_add(1);
        Self {
            tolerate,
            quorum: tolerate.saturating_add(1),
            replicas,
            max_replicas: replicas.max(MAX_REPLICAS_DEFAULT),
            distinct: Vec::new(),
            electorate: Electorate::Sample,
            lease_ms: LEASE_MS_DEFAULT,
            auditing: Auditing::default(),
            retired: RetiredPolicy::default(),
        }
    }

    /// The same for an old job that asks for more: with adaptive replication its numbers are fixed.
    fn with_retired(self, retired: RetiredPolicy, max_replicas: Option<u32>) -> Self {
        let Some(lead) = retired.lead() else { return Self { retired, ..self } };
        let spacious = lead.saturating_mul(4).clamp(MAX_REPLICAS_DEFAULT, REPLICAS_MAX);
        Self {
            tolerate: 0,
            quorum: 1,
            replicas: 1,
            max_replicas: max_replicas.unwrap_or(spacious),
            distinct: Vec::new(),
            electorate: Electorate::Sample,
            lease_ms: self.lease_ms,
            auditing: Auditing::default(),
            retired,
        }
    }

    /// The ordinary vote that stands in for a policy with retired keys. Nothing is sealed. Under `adaptive`, every answer gets the
    /// checks of a worker without a record, and disputes keep their lead.
    #[must_use]
    pub fn as_run_today(&self) -> Self {
        let mut policy = self.clone();
        policy.retired.sealed = false;
        if let Some(adaptive) = self.retired.adaptive {
            let workers = 1 + adaptive.checkers();
            (policy.quorum, policy.replicas, policy.max_replicas) =
                (workers, workers, self.max_replicas.max(workers));
        }
        policy
    }

    /// Whether a job whose file gives this policy may be recorded with `recorded`.
    #[must_use]
    pub fn allows(&self, recorded: &Self) -> bool {
        self == recorded || self.as_run_today() == *recorded
    }

    /// Says what is done in place of its retired keys, if it has any.
    #[must_use]
    pub fn retirement_warning(&self) -> Option<String> {
        let Some(lead) = self.retired.lead() else {
            return self.retired.sealed.then(|| SEALED_WARNING.to_owned());
        };
        let workers = self.as_run_today().quorum;
        Some(format!(
            "adaptive replication is retired: {workers} workers must agree on every answer, and a dispute needs a lead of {lead}; \
             `mode = \"audited\"` costs less"
        ))
    }

    /// How audits decide; none where there are none.
    #[must_use]
    pub fn audit_rule(&self) -> Option<AuditRule> {
        let Auditing { mode, audit } = self.auditing;
        let is_alone = mode == Mode::Audited;
        let others = if is_alone { self.quorum.saturating_sub(1) } else { 0 };
        let passes = audit.max(others);
        (passes > 0).then_some(AuditRule { passes, rejections: self.quorum, is_alone })
    }

    /// Whether what winners must show follows from how many [`Ways`] there are to compute a task.
    #[must_use]
    pub fn rests_on_ways(&self) -> bool {
        let is_of_computing = |axis: &Axis| matches!(axis, Axis::Engine | Axis::Formula);
        self.distinct.iter().any(is_of_computing)
    }
}

/// The encoding of a policy, whose fields are known by their places in ledgers and by their names in reports. One may be left out
/// only if none follows; so a new one stands at the end, and where it is there, `auditing` is as well.
#[derive(Serialize, Deserialize)]
struct PolicyRecord {
    tolerate: u32,
    quorum: u32,
    replicas: u32,
    max_replicas: u32,
    distinct: Vec<Axis>,
    electorate: Electorate,
    sealed: bool,
    lease_ms: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    auditing: Option<AuditingRecord>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct AuditingRecord {
    mode: Mode,
    audit: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    adaptive: Option<Adaptive>,
}

impl From<Policy> for PolicyRecord {
    fn from(policy: Policy) -> Self {
        let Policy { tolerate, quorum, replicas, max_replicas, distinct, electorate, lease_ms, .. } = policy;
        let RetiredPolicy { sealed, adaptive } = policy.retired;
        let Auditing { mode, audit } = policy.auditing;
        let auditing = AuditingRecord { mode, audit, adaptive };
        let auditing = (auditing != AuditingRecord::default()).then_some(auditing);
        Self { tolerate, quorum, replicas, max_replicas, distinct, electorate, sealed, lease_ms, auditing }
    }
}

impl From<PolicyRecord> for Policy {
    fn from(record: PolicyRecord) -> Self {
        let PolicyRecord { tolerate, quorum, replicas, max_replicas, distinct, electorate, lease_ms, .. } =
            record;
        let AuditingRecord { mode, audit, adaptive } = record.auditing.unwrap_or_default();
        let retired = RetiredPolicy { sealed: record.sealed, adaptive };
        let auditing = Auditing { mode, audit };
        Self { tolerate, quorum, replicas, max_replicas, distinct, electorate, lease_ms, auditing, retired }
    }
}

impl Default for Policy {
    fn default() -> Self {
        Self::tolerating(1)
    }
}

/// A policy as far as somebody has said what they want.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PolicyDraft {
    /// See [`Policy::tolerate`]. When left out: 1, or what the `quorum` or the `replicas` that were named allow.
    pub tolerate: Option<u32>,
    /// See [`Policy::quorum`]. When left out: `tolerate` + 1, or more than half of the `replicas` that were named.
    pub quorum: Option<u32>,
    /// See [`Policy::replicas`]. When left out: 2 · `tolerate` + 1, or `quorum` where that is more.
    pub replicas: Option<u32>,
    /// See [`Policy::max_replicas`]. When left out: 9, or as many as the other numbers need.
    pub max_replicas: Option<u32>,
    /// See [`Policy::distinct`]; when left out none.
    pub distinct: Option<Vec<Axis>>,
    /// See [`Policy::electorate`]; when left out a sample.
    pub electorate: Option<Electorate>,
    /// See [`Policy::lease_ms`]; when left out [`LEASE_MS_DEFAULT`].
    pub lease_ms: Option<u64>,
    /// See [`Auditing::mode`]; when left out replicated.
    pub mode: Option<Mode>,
    /// See [`Auditing::audit`]; when left out 0.
    pub audit: Option<u32>,
}

impl PolicyDraft {
    /// Fills in what was left out and checks that the whole makes sense for tasks that can be computed in these ways.
    ///
    /// # Errors
    /// Every [`PolicyFault`] there is.
    pub fn resolve(self, ways: Ways) -> Result<Policy, Vec<PolicyFault>> {
        let tolerate = match (self.tolerate, self.quorum, self.replicas) {
            (Some(tolerate), ..) => tolerate,
            (None, None, None) => 1,
            (None, Some(quorum), None) => quorum.saturating_sub(1),
            (None, None, Some(replicas)) => replicas.saturating_sub(1) / 2,
            // A quorum of q falls to q liars and is blocked when fewer than q honest ones are left.
            (None, Some(quorum), Some(replicas)) => {
                quorum.saturating_sub(1).min(replicas.saturating_sub(quorum))
            }
        };
        let majority = self.replicas.map_or(1, |replicas| replicas / 2 + 1);
        let quorum = self.quorum.unwrap_or(tolerate.saturating_add(1).max(majority));
        let replicas = self.replicas.unwrap_or(tolerate.saturating_mul(2).saturating_add(1).max(quorum));
        let needed = replicas.max(quorum.saturating_add(tolerate));
        let max_replicas = self.max_replicas.unwrap_or(needed.max(MAX_REPLICAS_DEFAULT));
        let policy = Policy {
            tolerate,
            quorum,
            replicas,
            max_replicas,
            distinct: self.distinct.unwrap_or_default(),
            electorate: self.electorate.unwrap_or(Electorate::Sample),
            lease_ms: self.lease_ms.unwrap_or(LEASE_MS_DEFAULT),
            auditing: Auditing { mode: self.mode.unwrap_or_default(), audit: self.audit.unwrap_or(0) },
            retired: RetiredPolicy::default(),
        };
        let mut faults = policy.faults_of_numbers();
        faults.extend(policy.faults_of_distinct(ways));
        faults.extend(policy.faults_of_audits(ways));
        if faults.is_empty() { Ok(policy) } else { Err(faults) }
    }
}

impl Policy {
    fn faults_of_numbers(&self) -> Vec<PolicyFault> {
        let Self { tolerate, quorum, replicas, max_replicas, .. } = *self;
        let mut faults = Vec::new();
        if quorum <= tolerate {
            faults.push(PolicyFault::QuorumTolerated { quorum, tolerate });
        }
        if quorum > replicas {
            faults.push(PolicyFault::QuorumOverReplicas { quorum, replicas });
        } else if quorum <= replicas / 2
            && (quorum > tolerate || replicas != tolerate.saturating_mul(2).saturating_add(1))
        {
            // With the default replicas this only repeats the fault above.
            faults.push(PolicyFault::QuorumNoMajority { quorum, replicas });
        }
        if replicas > max_replicas {
            faults.push(PolicyFault::ReplicasOverMax { replicas, max_replicas });
        } else if max_replicas < quorum.saturating_add(tolerate) {
            faults.push(PolicyFault::MaxReplicasTooFew { max_replicas, quorum, tolerate });
        }
        faults
    }

    fn faults_of_audits(&self, ways: Ways) -> Vec<PolicyFault> {
        let Auditing { mode, audit } = self.auditing;
        let is_alone = mode == Mode::Audited;
        if audit == 0 && !is_alone {
            return Vec::new();
        }
        let mut faults = Vec::new();
        if ways.audited == 0 {
            faults.push(PolicyFault::AuditImpossible { key: if is_alone { "mode" } else { "audit" } });
        }
        if self.audit_rule().is_none() {
            faults.push(PolicyFault::AuditedByNobody);
        }
        if audit >= self.max_replicas {
            faults.push(PolicyFault::AuditOverMax { audit, max_replicas: self.max_replicas });
        }
        let compute_only = self.distinct.iter().filter(|axis| matches!(axis, Axis::Engine | Axis::Formula));
        faults.extend(
            compute_only.filter(|_| is_alone).map(|axis| PolicyFault::AuditedDistinct { axis: *axis }),
        );
        if self.electorate == Electorate::All {
            faults.push(PolicyFault::AuditOfAll);
        }
        faults
    }

    fn faults_of_distinct(&self, ways: Ways) -> Vec<PolicyFault> {
        let mut faults = Vec::new();
        for axis in Axis::ALL {
            let named = self.distinct.iter().filter(|other| **other == axis).count();
            if named > 1 {
                faults.push(PolicyFault::DistinctTwice { axis });
            }
            let values = match axis {
                Axis::Formula => ways.formulas,
                Axis::Engine => ways.engines,
                Axis::Operator | Axis::Device => usize::MAX,
            };
            if named > 0 && values < 2 {
                faults.push(PolicyFault::DistinctImpossible { axis });
            }
        }
        if !self.distinct.is_empty() && self.quorum == 1 {
            faults.push(PolicyFault::DistinctAlone);
        }
        faults
    }
}
