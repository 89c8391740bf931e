//! Defines the timeline, which shows clients who computed which replica when. Only the leader has it, in memory.
//!
//! Like an [open vote](crate::open_vote), it has no digests.

use serde::{Deserialize, Serialize};

use crate::{formula::Formula, identity::NodeId, ids::JobId};

/// Bars and sums are dropped this long after their end.
pub const KEPT_MS: u64 = 600_000;

/// The part of the timeline that a client wants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TimelineQuery {
    pub span_ms: u64,
    pub job: Option<JobId>,
    pub worker: Option<NodeId>,
}

/// The last minutes of work. Every `age_ms` counts back from the end of the shown time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Timeline"))]
pub struct TimelineView {
    /// How long ago the shown time ends. It is 0 unless one finished job is shown.
    pub end_age_ms: u64,
    /// The jobs to which bars and sums refer by their position here.
    pub jobs: Vec<TimelineJob>,
    /// The number of workers that could have a lane.
    pub workers: u64,
    /// The number of workers that have one.
    pub workers_shown: u64,
    pub lanes: Vec<TimelineLane>,
    /// The sums over all workers, the oldest first. Empty if every worker has a lane.
    pub sums: Vec<TimelineSum>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct TimelineJob {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub job: JobId,
    pub name: String,
    /// A small number in which jobs that run together differ. Null for a question.
    pub colour: Option<u8>,
}

/// The replicas of a worker's cores, or of one of its cards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Lane"))]
pub struct TimelineLane {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub worker: NodeId,
    pub name: String,
    /// `cores`, a card such as `gpu 0`, or `gpu` if the worker has not said which card.
    pub place: String,
    /// `gone` or `in quarantine`, if that is why the lane gets no work.
    pub hindrance: Option<String>,
    pub bars: Vec<TimelineBar>,
}

/// A replica from its lease to its ballot, or several replicas of one state that were merged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Bar"))]
pub struct TimelineBar {
    /// Null if the replicas are of several jobs.
    pub job: Option<usize>,
    /// Null if there are several replicas.
    pub task: Option<u64>,
    /// The age of its beginning.
    pub age_ms: u64,
    pub took_ms: u64,
    pub state: ReplicaState,
    pub audit: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merged: Option<MergedReplicas>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct MergedReplicas {
    pub count: u64,
    /// The sum of their durations.
    pub leased_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub enum ReplicaState {
    /// It is under lease.
    Running,
    /// Its ballot waits for the verdict.
    Voted,
    /// It is for the accepted outcome.
    Agrees,
    /// It is an audit against an outcome that was not accepted.
    Rejects,
    /// It is against the accepted outcome.
    Dissents,
    /// It dissented, and its worker has taken the accepted outcome.
    Corrected,
    /// Its worker has signed two different ballots.
    Equivocates,
    /// The vote accepted nothing.
    Undecided,
    /// It is the report of a screening, on which nobody votes.
    Reported,
    /// It was not needed, or took too long.
    Cancelled,
    /// The worker could not compute it.
    Failed,
    /// The worker left or fell silent.
    Lost,
}

impl ReplicaState {
    /// Returns whether the vote has found the replica's ballot wrong.
    #[must_use]
    pub fn is_wrong(self) -> bool {
        matches!(self, Self::Dissents | Self::Corrected | Self::Equivocates)
    }
}

/// The work of all workers on one job during a second or more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Sum"))]
pub struct TimelineSum {
    /// Null for the rest of many jobs.
    pub job: Option<usize>,
    /// The age of its beginning.
    pub age_ms: u64,
    pub took_ms: u64,
    pub counts: ReplicaCounts,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ReplicaCounts {
    /// The time that the replicas were under lease, added up.
    pub leased_ms: u64,
    pub dissents: u64,
    pub audits: u64,
    /// The replicas that were lost or have failed.
    pub lost: u64,
}

/// The replicas of one task that the timeline has not merged with others.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct TaskReplicas {
    pub task: u64,
    /// What the task computes. Empty once its job is over.
    pub summary: String,
    pub count: u64,
    /// The first few, beginning with the wrong ones.
    pub replicas: Vec<ReplicaView>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Replica"))]
pub struct ReplicaView {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub worker: NodeId,
    pub name: String,
    /// As in a lane.
    pub place: String,
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub formula: Formula,
    pub state: ReplicaState,
    pub took_ms: u64,
    /// The progress that the worker reports. Null unless the replica is running.
    pub permille: Option<u16>,
    /// Such as `binary splitting`.
    pub phase: Option<String>,
}
