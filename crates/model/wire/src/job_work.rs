//! Defines what the leader shows of an open job beyond its counts: its statements, the strip of its search, and its replicas.

use serde::{Deserialize, Serialize};

use crate::{identity::NodeId, ids::JobId, timeline::TaskReplicas};

/// The end of a strip. Places on it are millionths of its range.
pub const STRIP_END: u32 = 1_000_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct JobWork {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub job: JobId,
    /// As in the timeline.
    pub colour: Option<u8>,
    pub subject: JobSubject,
    /// The first search that is not finished.
    pub strip: Option<SearchStrip>,
    /// The first few tasks under way. Empty if there is a strip.
    pub tasks: Vec<TaskReplicas>,
    /// Where each of the first few dissenters first differs.
    pub differences: Vec<FirstDifference>,
}

/// What a job asks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Subject"))]
pub struct JobSubject {
    /// The first few expressions with the definitions that they use. A long one is cut, and ends in `…`.
    pub statements: Vec<String>,
    pub statement_count: u64,
    /// The number of decimals, if the job computes one number.
    pub decimals: Option<u64>,
}

/// The range of a search. Places on it are millionths.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Strip"))]
pub struct SearchStrip {
    /// A long one is shortened.
    pub statement: String,
    /// The last point, such as `n = 5000`.
    pub last: String,
    /// Whether the range goes on after `last`.
    pub is_open: bool,
    /// In order. Each ends where the next begins.
    pub parts: Vec<StripPart>,
    pub findings: StripFindings,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct StripPart {
    pub place: u32,
    /// Its first point.
    pub first: String,
    pub state: PartState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub enum PartState {
    /// No worker has begun it.
    Waiting,
    /// It has leases or ballots, and lacks a verdict.
    UnderWay,
    /// Workers differ, and there is no verdict yet.
    Disputed,
    /// Its tasks are accepted.
    Settled,
    /// It is settled against a dissenter.
    Outvoted,
    /// A vote has accepted nothing.
    Undecided,
    /// An earlier point has decided the search.
    NotNeeded,
}

/// What the accepted outcomes say, up to the first task that has none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct StripFindings {
    /// The number of hits. Null if the statement counts none.
    pub count: Option<u64>,
    /// The last few of the hits that the outcomes list.
    pub hits: Vec<String>,
    pub marks: Vec<StripMark>,
}

/// The hits and the unproven points near one place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct StripMark {
    pub place: u32,
    pub hits: u64,
    /// The number of points at which the statement is neither proven nor disproven.
    pub unproven: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct FirstDifference {
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub worker: NodeId,
    pub name: String,
    /// Such as `decimal 317`.
    pub place: String,
    /// The accepted answer around that place, if it can be quoted.
    pub accepted: Option<String>,
    /// The same for the dissenter's answer.
    pub outvoted: Option<String>,
}
