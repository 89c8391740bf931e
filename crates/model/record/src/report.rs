//! Defines the report of a finished job, as users and their scripts read it.
//!
//! These types are the schema of `report.json` and of `--json` output, and must not expose internal types.

use std::{collections::BTreeMap, sync::Arc};

use job::{
    FailedItem,
    plan::VoteEnding,
    policy::{Electorate, Policy},
};
use serde::{Deserialize, Serialize};
use wire::{
    audited::Audited, domain::FailureDomain, identity::NodeId, idle_card::IdleCardCause, ids::JobId,
    status::JobState,
};

use crate::{
    state::{JobNotes, Members, TaskSet},
    turnout::{UncheckedWorker, unchecked_remark},
};

/// The content of `report.json`. A client puts the field `conclusion` before it, which it derives from the
/// outcomes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct JobReport {
    /// The name from the job file.
    pub job: String,
    /// The job id, in hexadecimal.
    pub job_id: String,
    pub status: JobState,
    /// Why no verdict counts, if a worker has found a difference from the reference evaluator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voided: Option<String>,
    /// Describes how trustworthy the verdicts are: which workers could be wrong together.
    pub worth: String,
    pub policy: Policy,
    pub tasks: u64,
    /// The number of accepted tasks.
    pub accepted: u64,
    /// The number of tasks that were not needed, because an earlier task had decided their search.
    #[serde(default)]
    pub superfluous: u64,
    /// The number of needed tasks that no worker could compute.
    #[serde(default)]
    pub failed: u64,
    /// The number of tasks that were disputed at any time.
    pub disputes: u64,
    /// The workers that signed an accepted digest, by their keys.
    #[serde(default)]
    pub supporters: Vec<SupporterReport>,
    /// The workers that voted against an accepted digest.
    pub dissenters: Vec<DissenterReport>,
    /// The workers that the policy asked to vote, and whose answers were not all compared.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unchecked_workers: Vec<UncheckedWorker>,
    /// The number of acknowledged corrections.
    pub corrections: u64,
    /// When the job was submitted, by the coordinator's clock, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitted_ms: Option<u64>,
    /// The time from submission to the end of the job.
    pub elapsed_s: f64,
    /// The total computing time of all replicas, excluding audits.
    pub compute_s: f64,
    /// `None` if there were no audits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audits: Option<AuditsReport>,
    /// `None` if no ballot names a card, and none is known to have been idle.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cards: Option<CardsReport>,
    /// The number of items that have failed, such as runs of a program.
    #[serde(default)]
    pub refused_runs: u64,
    /// The first few of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub first_refused: Vec<FailedItem>,
    pub verdicts: Vec<TaskReport>,
}

impl JobReport {
    #[must_use]
    pub fn vote_ending(&self) -> VoteEnding {
        VoteEnding {
            state: self.status,
            accepted: self.accepted,
            failed: self.failed,
            unchecked: unchecked_remark(&self.unchecked_workers),
            voided: self.voided.clone(),
        }
    }

    /// Returns whether every task is accepted or superfluous.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.accepted.saturating_add(self.superfluous) == self.tasks
    }

    /// Returns the unchecked workers if the job had no need of them: its policy asked only for a quorum, and every task
    /// had one.
    #[must_use]
    pub fn unneeded_workers(&self) -> &[UncheckedWorker] {
        let has_sufficed = self.policy.electorate == Electorate::Sample && self.is_complete();
        if has_sufficed { &self.unchecked_workers } else { &[] }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AuditsReport {
    pub passes: u64,
    pub rejections: u64,
    /// The total time of all audits.
    pub audit_s: f64,
    /// The total time that recomputing would have taken in place of each audit, estimated from the provers'
    /// times.
    pub recomputing_s: f64,
}

/// What the graphics cards did for a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Cards"))]
pub struct CardsReport {
    /// The other fields in one line, for people.
    pub summary: String,
    /// The number of ballots and audits whose engine is `gpu`.
    pub ballots: u64,
    /// The number of all ballots and audits.
    pub all_ballots: u64,
    /// The number of tasks with a ballot or an audit whose engine is `gpu`.
    pub tasks: u64,
    /// The 64 cards with the most ballots.
    pub by_card: Vec<CardReport>,
    /// A worker whose cards computed nothing, if the coordinator remembers one.
    pub idle: Option<IdleCardReport>,
}

/// The ballots of one worker's cards of one model, or of one card of an embedded cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "CardBallots"))]
pub struct CardReport {
    /// The model and its driver.
    pub device: String,
    /// Whether that is a known software adapter, which computes on the CPU.
    pub software: bool,
    /// The worker's name. Null in an embedded cluster.
    pub name: Option<String>,
    /// The worker's key, in hexadecimal. Null in an embedded cluster.
    pub worker: Option<String>,
    /// The number of the card, in an embedded cluster.
    pub shared_card: Option<u16>,
    /// Includes the audits.
    pub ballots: u64,
    pub tasks: u64,
    pub audits: u64,
    /// The number of its ballots against an accepted value.
    pub outvoted: u64,
    /// The number of its ballots on tasks without an accepted value.
    pub unaccepted: u64,
    /// The number of its ballots that arrived after the verdict.
    pub late: u64,
    /// The mean of the card's shares in its ballots, rounded down. Null unless all of them give one.
    pub card_percent: Option<u64>,
}

/// Why a worker's cards computed nothing. No signature covers it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "IdleCard"))]
pub struct IdleCardReport {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub cause: IdleCardCause,
    /// The worker's name.
    pub name: String,
    /// The worker's key, in hexadecimal.
    pub worker: String,
}

/// A worker that signed an accepted digest of the job, for its own computation or for an audit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SupporterReport {
    pub name: String,
    /// The worker's key, in hexadecimal.
    pub worker: String,
    pub operator: String,
    /// The number of these tasks.
    pub tasks: u64,
}

/// A worker that dissented in the job.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DissenterReport {
    pub name: String,
    /// The worker's key, in hexadecimal.
    pub worker: String,
    pub operator: String,
    /// The number of tasks on which it dissented.
    pub dissents: u64,
    /// The number of these dissents that were corrected.
    pub corrected: u64,
    /// How often it signed two different ballots for one replica.
    pub equivocations: u64,
    /// Always 0. Retained for compatibility.
    pub broken_seals: u64,
    /// The details of its first few dissents.
    pub where_first: Vec<Dissent>,
    /// The engine and the reason, if the worker was put in quarantine during this job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quarantined: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Dissent {
    pub task_index: u64,
    /// The failure domain of the dissenting ballot.
    pub domain: Option<FailureDomain>,
    /// Where the outcome differs from the accepted one, such as "decimal 317" or "expression 4: …".
    pub place: Option<String>,
    /// Both answers around that place, if they are digits or answers to expressions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub excerpts: Option<AnswerExcerpts>,
    /// The time from the job's submission until the correction was acknowledged.
    pub corrected_after_s: Option<f64>,
}

/// The accepted answer and an outvoted one, around their first difference.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnswerExcerpts {
    pub accepted: String,
    pub outvoted: String,
}

impl AnswerExcerpts {
    /// Returns the text of a note on a difference: its place and both excerpts, separated by tabs. None of the
    /// three contains a control character.
    #[must_use]
    pub fn to_note(&self, place: &str) -> String {
        format!("{place}\t{}\t{}", self.accepted, self.outvoted)
    }

    /// Splits a note on a difference into its place and its excerpts. Returns `None` if it has only a place.
    #[must_use]
    pub fn from_note(note: &str) -> Option<(String, Self)> {
        let (place, excerpts) = note.split_once('\t')?;
        let (accepted, outvoted) = excerpts.split_once('\t')?;
        Some((place.to_owned(), Self { accepted: accepted.to_owned(), outvoted: outvoted.to_owned() }))
    }
}

/// One task's verdict.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Task"))]
pub struct TaskReport {
    pub index: u64,
    /// The task id, in hexadecimal.
    pub task: String,
    /// A description of the task.
    pub summary: String,
    /// `accepted`, `undecided` or `failed`, or `superfluous` if the task was dropped after one of the last two.
    pub verdict: String,
    /// The accepted digest, in hexadecimal.
    pub digest: Option<String>,
    pub disputed: bool,
    /// Why the task was not accepted.
    pub reason: Option<String>,
    /// The time from the first lease to the verdict.
    pub elapsed_s: f64,
    /// The ballots and audits. In a job with very many tasks, they are listed only if the vote was not
    /// unanimous.
    pub ballots: Vec<BallotReport>,
}

impl TaskReport {
    /// The verdict of a task that was dropped after its vote had ended without a winner.
    pub const SUPERFLUOUS: &str = "superfluous";

    /// Returns whether the job needs the task and has no value for it.
    #[must_use]
    pub fn is_unaccepted(&self) -> bool {
        !["accepted", Self::SUPERFLUOUS].contains(&self.verdict.as_str())
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Ballot"))]
pub struct BallotReport {
    /// The worker's name.
    pub name: String,
    /// The worker's key, in hexadecimal.
    pub worker: String,
    pub replica: u32,
    pub domain: FailureDomain,
    /// In hexadecimal.
    pub digest: String,
    pub compute_s: f64,
    /// The card's share of the work, if the engine is `gpu` and the worker has counted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub card_percent: Option<u16>,
    /// The number of the card, in an embedded cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared_card: Option<u16>,
    /// `agrees`, `dissents`, `open` or `equivocates`. For an audit, `passes` or `rejects`.
    pub standing: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit: Option<Audited>,
    /// Whether the ballot arrived after the verdict.
    pub late: bool,
}

/// The data that a report needs in addition to the entries in the job's certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportContext {
    pub job: JobId,
    pub name: String,
    pub state: JobState,
    pub submitted_ms: u64,
    pub over_ms: u64,
    /// Includes at least the workers that voted.
    pub members: Arc<Members>,
    pub notes: JobNotes,
    /// When and why the value was removed.
    pub removed: Option<String>,
    pub outcomes: OutcomeFindings,
    /// Why the cards of some workers computed nothing. Only the leader that ran the job knows that.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub idle_cards: BTreeMap<NodeId, IdleCardCause>,
}

/// The facts that the coordinator derived from the outcomes themselves.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutcomeFindings {
    /// The accepted tasks whose outcome no node has.
    pub lost: TaskSet,
    /// For each undecided task, where its two leading outcomes first differ.
    #[serde(rename = "partings")]
    pub differences: BTreeMap<u64, String>,
    pub refused_runs: u64,
    pub first_refused: Vec<FailedItem>,
    /// For some of the differences in the job's notes, both answers.
    #[serde(default)]
    pub excerpts: BTreeMap<(NodeId, u64), AnswerExcerpts>,
}
