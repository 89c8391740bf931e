//! Defines the policy by which a job's tasks are voted on. Every key has a default, and contradictory
//! settings are rejected.
//!
//! Tolerating f faulty workers needs a quorum of f + 1, so that they cannot win, and 2f + 1 replicas, so that
//! they cannot block a verdict. [`PolicyDraft::resolve`] derives the omitted settings from the given ones.

mod fault;
mod history;
mod keys;
mod methods;
mod read;

use serde::{Deserialize, Serialize};
use wire::{
    domain::Axis,
    history::{Adaptive, RetiredPolicy},
};

pub use fault::PolicyFault;
pub use keys::{KEYS, PolicyKey};
pub(crate) use keys::{REPLICAS_KEY, TABLE};
pub use methods::{AuditMethod, CHAIN_AUDIT_ERROR_LOG2, TaskMethods};
pub(crate) use read::read;

/// The voting rules of one job, validated by [`PolicyDraft::resolve`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "PolicyRecord", into = "PolicyRecord")]
pub struct Policy {
    /// The number of faulty workers to tolerate (f).
    pub tolerate: u32,
    /// The number of equal ballots needed. Defaults to f + 1, and is at least 1.
    pub quorum: u32,
    /// The number of replicas leased initially. Defaults to 2f + 1, and is at least `quorum`.
    pub replicas: u32,
    /// The maximum number of replicas in a dispute, at least `replicas`.
    pub max_replicas: u32,
    /// Winning ballots must differ on these axes.
    pub distinct: Vec<Axis>,
    pub electorate: Electorate,
    /// The maximum time for which a worker may be silent about a task.
    pub lease_ms: u64,
    pub auditing: Auditing,
    /// Settings that only earlier releases support.
    pub retired: RetiredPolicy,
}

/// The audits that an outcome needs before it is accepted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Auditing {
    pub mode: Mode,
    /// The number of audits that an outcome must pass. In audited mode, at least `quorum - 1` are required
    /// even if this is 0.
    pub audit: u32,
}

/// The audit thresholds derived from a policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AuditRule {
    /// The number of audits that must pass, at least 1.
    pub passes: u32,
    /// A prover is rejected once this number of audits has failed and failures outnumber passes. Equals the
    /// quorum, so faulty workers cannot reject a prover on their own.
    pub rejections: u32,
    /// Whether a single worker computes and the others only audit.
    pub is_single_prover: bool,
}

/// How the workers of a task divide the work.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// Every worker computes the task.
    #[default]
    Replicated,
    /// One worker computes the task, and the others audit its outcome with random challenges.
    Audited,
}

impl Mode {
    pub const ALL: [Self; 2] = [Self::Replicated, Self::Audited];

    /// The name used in job files and reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Replicated => "replicated",
            Self::Audited => "audited",
        }
    }
}

/// The workers that vote on a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Electorate {
    /// As many workers as the policy has replicas.
    Sample,
    /// Every live worker. More than half of them must agree.
    All,
}

impl Electorate {
    pub const ALL: [Self; 2] = [Self::Sample, Self::All];

    /// The name used in job files and reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Sample => "sample",
            Self::All => "all",
        }
    }
}

pub const LEASE_MS_DEFAULT: u64 = 60_000;
/// The default for `max_replicas`, unless the other settings need more.
pub const MAX_REPLICAS_DEFAULT: u32 = 9;

pub(crate) fn default_replicas(tolerate: u32, quorum: u32) -> u32 {
    tolerate.saturating_mul(2).saturating_add(1).max(quorum)
}

impl Policy {
    /// Returns the policy that tolerates `tolerate` faulty workers, with defaults for all other keys.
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

    /// Requires the winning ballots to have different formulas, unless one computation may decide a task.
    pub fn compare_formulas(&mut self) {
        let computes_twice =
            self.quorum > 1 && self.auditing.mode == Mode::Replicated && self.retired.adaptive.is_none();
        if computes_twice && !self.distinct.contains(&Axis::Formula) {
            self.distinct.push(Axis::Formula);
        }
    }

    /// Returns `None` if the policy requires no audits.
    #[must_use]
    pub fn audit_rule(&self) -> Option<AuditRule> {
        let Auditing { mode, audit } = self.auditing;
        let is_single_prover = mode == Mode::Audited;
        let others = if is_single_prover { self.quorum.saturating_sub(1) } else { 0 };
        let passes = audit.max(others);
        (passes > 0).then_some(AuditRule { passes, rejections: self.quorum, is_single_prover })
    }

    /// Returns whether the requirements on winning ballots depend on the task's [`TaskMethods`].
    #[must_use]
    pub fn depends_on_methods(&self) -> bool {
        let is_compute_axis = |axis: &Axis| matches!(axis, Axis::Engine | Axis::Formula);
        self.distinct.iter().any(is_compute_axis)
    }
}

/// The encoded form of a policy. Ledgers identify its fields by position, and reports by name. Only trailing
/// fields may be omitted, so a new field goes at the end, and `auditing` must be present whenever that field
/// is.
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

/// A policy in which any key may be unset.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PolicyDraft {
    /// See [`Policy::tolerate`]. Defaults to 1, or to the most that an explicit `quorum` or `replicas`
    /// allows.
    pub tolerate: Option<u32>,
    /// See [`Policy::quorum`]. Defaults to `tolerate` + 1, or to a majority of an explicit `replicas` if that
    /// is larger.
    pub quorum: Option<u32>,
    /// See [`Policy::replicas`]. Defaults to 2 · `tolerate` + 1, or to `quorum` if that is larger.
    pub replicas: Option<u32>,
    /// See [`Policy::max_replicas`]. Defaults to 9, or more if the other settings need it.
    pub max_replicas: Option<u32>,
    /// See [`Policy::distinct`]. Defaults to no axes.
    pub distinct: Option<Vec<Axis>>,
    /// Defaults to [`Electorate::Sample`].
    pub electorate: Option<Electorate>,
    /// See [`Policy::lease_ms`]. Defaults to [`LEASE_MS_DEFAULT`].
    pub lease_ms: Option<u64>,
    /// Defaults to [`Mode::Replicated`].
    pub mode: Option<Mode>,
    /// See [`Auditing::audit`]. Defaults to 0.
    pub audit: Option<u32>,
}

impl PolicyDraft {
    /// Fills in the defaults and validates the policy for tasks with the given methods.
    ///
    /// # Errors
    /// Every [`PolicyFault`] that applies.
    pub fn resolve(self, methods: TaskMethods) -> Result<Policy, Vec<PolicyFault>> {
        let tolerate = match (self.tolerate, self.quorum, self.replicas) {
            (Some(tolerate), ..) => tolerate,
            (None, None, None) => 1,
            (None, Some(quorum), None) => quorum.saturating_sub(1),
            (None, None, Some(replicas)) => replicas.saturating_sub(1) / 2,
            // With a quorum of q, q faulty workers can win, and fewer than q honest workers cannot decide.
            (None, Some(quorum), Some(replicas)) => {
                quorum.saturating_sub(1).min(replicas.saturating_sub(quorum))
            }
        };
        let majority = self.replicas.map_or(1, |replicas| replicas / 2 + 1);
        let quorum = self.quorum.unwrap_or(tolerate.saturating_add(1).max(majority));
        let replicas = self.replicas.unwrap_or(default_replicas(tolerate, quorum));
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
        let mut faults = policy.count_faults();
        faults.extend(policy.distinct_faults(methods));
        faults.extend(policy.audit_faults(methods));
        if faults.is_empty() { Ok(policy) } else { Err(faults) }
    }
}

impl Policy {
    fn count_faults(&self) -> Vec<PolicyFault> {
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
            // With the default `replicas`, this error would only repeat `QuorumTolerated`.
            faults.push(PolicyFault::QuorumNoMajority { quorum, replicas });
        }
        if replicas > max_replicas {
            faults.push(PolicyFault::ReplicasOverMax { replicas, max_replicas });
        } else if max_replicas < quorum.saturating_add(tolerate) {
            faults.push(PolicyFault::MaxReplicasTooFew { max_replicas, quorum, tolerate });
        }
        faults
    }

    fn audit_faults(&self, methods: TaskMethods) -> Vec<PolicyFault> {
        let Auditing { mode, audit } = self.auditing;
        let is_single_prover = mode == Mode::Audited;
        if audit == 0 && !is_single_prover {
            return Vec::new();
        }
        let mut faults = Vec::new();
        if methods.audited == 0 {
            faults
                .push(PolicyFault::AuditImpossible { key: if is_single_prover { "mode" } else { "audit" } });
        }
        if self.audit_rule().is_none() {
            faults.push(PolicyFault::NoAuditor);
        }
        if audit >= self.max_replicas {
            faults.push(PolicyFault::AuditOverMax { audit, max_replicas: self.max_replicas });
        }
        let compute_only = self.distinct.iter().filter(|axis| matches!(axis, Axis::Engine | Axis::Formula));
        faults.extend(
            compute_only
                .filter(|_| is_single_prover)
                .map(|axis| PolicyFault::AuditedDistinct { axis: *axis }),
        );
        if self.electorate == Electorate::All {
            faults.push(PolicyFault::AuditWithFullElectorate);
        }
        faults
    }

    fn distinct_faults(&self, methods: TaskMethods) -> Vec<PolicyFault> {
        let mut faults = Vec::new();
        for axis in Axis::ALL {
            let named = self.distinct.iter().filter(|other| **other == axis).count();
            if named > 1 {
                faults.push(PolicyFault::DistinctTwice { axis });
            }
            let values = match axis {
                Axis::Formula => methods.formulas,
                Axis::Engine => methods.engines,
                Axis::Operator | Axis::Device => usize::MAX,
            };
            if named > 0 && values < 2 {
                faults.push(PolicyFault::DistinctImpossible { axis });
            }
        }
        if !self.distinct.is_empty() && self.quorum == 1 {
            faults.push(PolicyFault::DistinctWithQuorumOne);
        }
        faults
    }
}
