//! Defines the result of verifying a certificate: what it proves, which workers signed, and which failures
//! could have affected them together.

use std::collections::BTreeSet;

use job::policy::Policy;
use serde::Serialize;
use wire::{identity::NodeId, ids::JobId, merkle::TreeRoot, status::JobState};

use crate::key_change::KeyChangeSummary;

/// The facts that a valid certificate establishes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Findings {
    pub job: JobId,
    /// The name from the job file.
    pub name: String,
    /// The submitter, according to the coordinator.
    pub submitter: NodeId,
    /// The cluster's key at the time of signing.
    pub coordinator: NodeId,
    /// The changes that led to that key, the oldest first.
    pub key_changes: Vec<KeyChangeSummary>,
    pub ledger: TreeRoot,
    /// `None` if the coordinator was alone or no member could cosign.
    pub cosigned: Option<Cosigners>,
    /// The time of the head, in milliseconds since the Unix epoch on the coordinator's clock.
    pub head_at_ms: u64,
    /// The time of submission, on the same clock.
    pub submitted_ms: u64,
    /// `None` if the job had not finished.
    pub over: Option<JobEnding>,
    pub policy: Policy,
    pub tasks: u64,
    /// The number of tasks with an accepted digest.
    pub accepted: u64,
    /// The number of other tasks that were dropped, because an earlier task had decided their search.
    pub superfluous: u64,
    /// The number of drops whose reason was not checked, because the certificate holds no outcomes.
    pub unchecked_drops: u64,
    /// The number of tasks that ended undecided.
    pub undecided: u64,
    /// The number of tasks that no worker could run.
    pub failed: u64,
    /// The number of tasks that have no verdict and were not dropped.
    pub open: u64,
    /// The first few tasks that ended undecided or failed.
    pub unaccepted_first: Vec<UnacceptedTask>,
    /// The number of tasks that were disputed at any time.
    pub disputed: u64,
    /// The number of counted and late ballots. All their signatures were verified.
    pub ballots: u64,
    /// The number of accepted tasks that rest on a single ballot without audits. Nothing in the certificate
    /// confirms them.
    pub alone: u64,
    /// The number of accepted tasks for which the coordinator recorded fewer formulas or engines than the
    /// current version has. Less diversity was required of their winners.
    pub fewer_ways: u64,
    /// The number of accepted folds and stages of a chain whose ids do not cover their inputs. The coordinator may
    /// have given their workers other inputs than the accepted outcomes.
    pub unnamed_inputs: u64,
    /// The number of stages that the job added to its plan.
    pub stages: usize,
    /// The first stage, counted from 1, that cannot be derived because an accepted outcome is missing. From there
    /// on, only the coordinator says which stages follow, and that no more do.
    pub unchecked_stages_from: Option<usize>,
    /// The smallest quorum of an accepted task.
    pub quorum_min: Option<u32>,
    /// The minimum, over all accepted tasks, of the number of workers that must have made the same error for
    /// the accepted digest to be wrong.
    pub wrong_together_min: Option<u32>,
    /// The diversity of the winners on each axis.
    pub spread: Vec<AxisSpread>,
    /// All workers with a signature in the certificate, ordered by key.
    pub workers: Vec<WorkerFindings>,
    /// The number of audits, including late ones. All their signatures were verified.
    pub audits: u64,
    /// The fewest audits that any accepted outcome passed. `None` if the policy requires no audits.
    pub audits_min: Option<u32>,
    /// For audited digits, log2 of an upper bound on the probability that wrong digits pass one audit by an
    /// honest worker.
    pub audit_error_log2: Option<i32>,
    /// The number of accepted tasks that their auditors evaluated again whole, with a witness of the long tests of primality.
    pub evaluated_by_audits: u64,
    /// The number of acknowledged corrections.
    pub corrections: u64,
    /// The number of outcomes in the certificate. Each was checked against the accepted digest.
    pub outcomes: u64,
    /// The number of accepted tasks whose outcome is not in the certificate. This includes the single task of
    /// a digits job, whose outcome is the value itself.
    pub outcomes_elsewhere: u64,
    pub trusted: TrustedKeys,
}

/// The coordinators that share a ledger and cosigned its head.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Cosigners {
    /// The size of the group.
    pub coordinators: usize,
    /// The keys of the coordinators that signed.
    pub signed: Vec<NodeId>,
    /// The number of coordinators that would have to sign two conflicting histories for the second history to
    /// get as many signatures as this one. This assumes that the member list is genuine.
    pub liars_needed: usize,
}

/// How and when a job ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct JobEnding {
    pub state: JobState,
    /// Milliseconds since the Unix epoch on the coordinator's clock.
    pub at_ms: u64,
}

/// A task that was not accepted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UnacceptedTask {
    pub index: u64,
    /// The recorded reason for a failed task, or `None` for an undecided one.
    pub reason: Option<String>,
}

/// The diversity of the winners on one axis.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct AxisSpread {
    /// `operator`, `engine`, `formula`, `device` or `build`.
    pub axis: &'static str,
    /// The fewest distinct values among the winners of any accepted task. 1 means that all winners of some
    /// task had the same value. An audit is no formula.
    pub values_min: u32,
}

/// Counts one worker's ballots in the certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WorkerFindings {
    pub worker: NodeId,
    /// The operators named in its ballots. There are several if the worker's operator changed.
    pub operators: BTreeSet<String>,
    /// The number of ballots for accepted digests.
    pub agreed: u64,
    /// The number of ballots against accepted digests, including late ones.
    pub dissented: u64,
    /// The number of ballots on tasks that were not accepted.
    pub undecided: u64,
    /// The number of its dissents that were corrected.
    pub corrected: u64,
    /// The number of tasks on which it signed two different digests for one replica.
    pub equivocated: u64,
    pub audits: u64,
    /// Whether the caller listed its key as trusted.
    pub trusted: bool,
}

/// Which keys the caller supplied as trusted. All other keys come from the certificate alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct TrustedKeys {
    /// Whether the key that signed the certificate was itself supplied.
    pub coordinator: bool,
    /// Otherwise, the newest supplied key from which changes lead to the signer. A thief of that key, or of a later
    /// retired one, could have forged them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retired_key: Option<NodeId>,
    /// Whether worker keys were supplied. If so, on every accepted task the trusted workers alone reach the
    /// quorum and the diversity that the policy requires.
    pub workers: bool,
}

impl TrustedKeys {
    /// Sorts the supplied keys. A key that the cluster has not had counts as a worker's.
    pub(super) fn of(trust: &BTreeSet<NodeId>, signer: NodeId, changes: &[KeyChangeSummary]) -> Self {
        let retired: Vec<NodeId> = changes.iter().map(|change| change.old).collect();
        let coordinator = trust.contains(&signer);
        Self {
            coordinator,
            retired_key: retired.iter().copied().rfind(|key| !coordinator && trust.contains(key)),
            workers: trust.iter().any(|key| *key != signer && !retired.contains(key)),
        }
    }
}
