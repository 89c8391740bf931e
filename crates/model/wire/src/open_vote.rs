//! Defines the view of a vote that is still open, as a coordinator reports it to clients.
//!
//! The view has no digests. A client could pass them to a worker, which would then vote without computing.

use serde::{Deserialize, Serialize};

use crate::{domain::Engine, formula::Formula};

/// The maximum number of a job's open votes in one response.
pub const OPEN_VOTES_MAX: usize = 4;
/// The maximum number of answers in one vote, and of workers in each of its lists.
pub const OPEN_VOTE_ITEMS_MAX: usize = 12;

/// The vote on one task that has no verdict yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct OpenVote {
    /// The task's index in the job, from 0.
    pub task: u64,
    /// A description of the task.
    pub summary: String,
    /// The different answers so far. The one with the most ballots comes first.
    pub answers: Vec<OpenAnswer>,
    /// The first few workers that hold a lease.
    pub computing: Vec<NamedVoter>,
}

/// One answer in an open vote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct OpenAnswer {
    #[serde(flatten)]
    pub support: AnswerSupport,
    /// The first few workers that gave it.
    pub voters: Vec<NamedVoter>,
}

/// How close an answer is to being accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct AnswerSupport {
    pub ballots: u32,
    /// The number of ballots with which it is accepted, if all further ballots are for it.
    pub ballots_needed: u32,
    /// The number of audits that it has passed.
    pub audits: u32,
    pub audits_needed: u32,
    /// The number of audits that have rejected it.
    pub audits_failed: u32,
}

/// A worker and the way in which it computes a task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Voter"))]
pub struct NamedVoter {
    pub name: String,
    pub operator: String,
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub engine: Engine,
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub formula: Formula,
}
