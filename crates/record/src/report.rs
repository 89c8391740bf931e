//! What people and their programs are told about a job: progress while it runs, a report when it is over.
//!
//! These are the shapes of `report.json` and of `--json`; internals never leak into them.

use std::{collections::BTreeMap, sync::Arc};

use job::{policy::Policy, programs::RefusedRun};
use serde::{Deserialize, Serialize};
use wire::{audited::Audited, domain::FailureDomain, names::JobId, status::JobState};

use crate::state::{Members, Notes, TaskSet};

/// `report.json`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct JobReport {
    /// Name from the job file.
    pub job: String,
    /// Id in the coordinator, hexadecimal.
    pub job_id: String,
    /// Where it ended.
    pub status: JobState,
    /// How much the verdicts are worth: who could be wrong together.
    pub worth: String,
    /// The rules of the vote.
    pub policy: Policy,
    /// How many tasks.
    pub tasks: u64,
    /// How many accepted.
    pub accepted: u64,
    /// How many were ever disputed.
    pub disputes: u64,
    /// Workers with a ballot against an accepted digest.
    pub dissenters: Vec<DissenterReport>,
    /// Corrections acknowledged.
    pub corrections: u64,
    /// From submission to the end, in seconds.
    pub elapsed_s: f64,
    /// Sum over all replicas of their computation time, in seconds; audits are not counted here.
    pub compute_s: f64,
    /// What the audits came to, where there were any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audits: Option<AuditsReport>,
    /// How many runs of the job's program failed.
    #[serde(default)]
    pub refused_runs: u64,
    /// The first of these runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub first_refused: Vec<RefusedRun>,
    /// Every task's verdict.
    pub verdicts: Vec<TaskReport>,
}

/// The audits of a job.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AuditsReport {
    /// How many found an outcome right.
    pub passes: u64,
    /// How many found one wrong.
    pub rejections: u64,
    /// How long they took together, in seconds.
    pub audit_s: f64,
    /// How long it would have taken to compute again what was audited, each time, in seconds: by the time that its prover
    /// took.
    pub recomputing_s: f64,
}

/// Who dissented.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DissenterReport {
    /// Name of the worker.
    pub name: String,
    /// Its key, hexadecimal.
    pub worker: String,
    /// Who runs it.
    pub operator: String,
    /// On how many tasks.
    pub dissents: u64,
    /// How many of these are corrected.
    pub corrected: u64,
    /// How many times it cast two different ballots for one replica.
    pub equivocations: u64,
    /// Always 0.
    pub broken_seals: u64,
    /// Where, for the first few.
    pub where_first: Vec<Dissent>,
    /// Why it was put in quarantine in this job, with which engine, where it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quarantined: Option<String>,
}

/// One dissent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Dissent {
    /// Number of the task in the job.
    pub task_index: u64,
    /// With which engine, formula, device and build it voted.
    pub domain: Option<FailureDomain>,
    /// Where its outcome parts from the accepted one, in words ("decimal 317", "expression 4: …").
    pub place: Option<String>,
    /// When it acknowledged the correction, in seconds after submission.
    pub corrected_after_s: Option<f64>,
}

/// One task's verdict.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct TaskReport {
    /// Number in the job.
    pub index: u64,
    /// Id, hexadecimal.
    pub task: String,
    /// What it is, for people.
    pub summary: String,
    /// `accepted`, `undecided` or `failed`.
    pub verdict: String,
    /// The accepted digest, hexadecimal.
    pub digest: Option<String>,
    /// Whether it was disputed.
    pub disputed: bool,
    /// Why it is not accepted.
    pub reason: Option<String>,
    /// From first lease to verdict, in seconds.
    pub elapsed_s: f64,
    /// Who voted what, and who audited whom; of very many tasks only where not all were in favour.
    pub ballots: Vec<BallotReport>,
}

/// One ballot.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct BallotReport {
    /// Name of the worker.
    pub name: String,
    /// Its key, hexadecimal.
    pub worker: String,
    /// Number of the replica.
    pub replica: u32,
    /// What the answer depends on.
    pub domain: FailureDomain,
    /// The digest, hexadecimal.
    pub digest: String,
    /// How long the computation took, in seconds.
    pub compute_s: f64,
    /// `agrees`, `dissents`, `open` or `equivocates`; of an audit `passes` or `rejects`.
    pub standing: String,
    /// What was audited, and by which challenge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit: Option<Audited>,
    /// Whether it came after the verdict.
    pub late: bool,
}

/// What a report needs beside the entries in its job's certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportContext {
    pub job: JobId,
    pub name: String,
    pub state: JobState,
    pub submitted_ms: u64,
    pub over_ms: u64,
    /// At least the workers that voted.
    pub members: Arc<Members>,
    pub notes: Notes,
    /// When and why the value was removed.
    pub removed: Option<String>,
    pub outcomes: OutcomeFindings,
}

/// What the coordinator found by looking at outcomes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutcomeFindings {
    /// The accepted tasks whose outcome nobody has.
    pub lost: TaskSet,
    /// Where the two strongest answers to an undecided task first differ.
    pub partings: BTreeMap<u64, String>,
    pub refused_runs: u64,
    pub first_refused: Vec<RefusedRun>,
}
