//! Counts who voted in a job, and finds the workers that the policy asked to vote and that were not heard.
//!
//! A vote waits only briefly for its slowest worker. That worker's answers are then never compared, and a job
//! that ends without a dissenter says nothing about it.

use std::collections::BTreeMap;

use job::policy::{Electorate, Mode, Policy};
use serde::{Deserialize, Serialize};
use wire::{
    identity::NodeId,
    thousands::{counted, with_commas},
};

use crate::{ledger::Record, objection::Voided, state::Members, task_endings::TaskEndings, verdict::Verdict};

/// A remark names at most this many workers.
const NAMED_MAX: usize = 8;

/// The verdicts of a job, and the number of ballots of each worker.
#[derive(Debug, Default)]
pub struct Turnout {
    decided: u64,
    endings: TaskEndings,
    ballots: BTreeMap<NodeId, u64>,
    is_question: bool,
    voided: Option<Voided>,
}

/// A worker whose answers to some tasks were not compared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UncheckedWorker {
    pub name: String,
    /// The worker's key, in hexadecimal.
    pub worker: String,
    /// The number of its ballots that were counted.
    pub ballots: u64,
    /// The number of tasks on which it could have voted.
    pub tasks: u64,
}

impl Turnout {
    /// Adds one of the job's entries.
    pub fn add(&mut self, record: &Record) {
        self.endings.add(record);
        let ballots = match record {
            Record::Submitted(submitted) => {
                self.is_question = submitted.is_question;
                return;
            }
            Record::Voided(voided) => {
                self.voided = Some(Voided::clone(voided));
                return;
            }
            Record::Decided(decided) if matches!(decided.verdict, Verdict::Failed(_)) => return,
            Record::Decided(decided) => {
                self.decided += 1;
                &decided.ballots[..]
            }
            Record::Late(late) => std::slice::from_ref(late),
            _ => return,
        };
        for counted in ballots {
            *self.ballots.entry(counted.ballot.ballot.worker).or_default() += 1;
        }
    }

    /// The number of needed tasks that no worker could compute.
    #[must_use]
    pub fn failed(&self) -> u64 {
        self.endings.failed()
    }

    #[must_use]
    pub fn endings(&self) -> &TaskEndings {
        &self.endings
    }

    /// Returns `None` unless an objection has left the job without an answer.
    #[must_use]
    pub fn voided(&self) -> Option<&Voided> {
        self.voided.as_ref()
    }

    /// Lists the unchecked workers of a finished job, those with the fewest ballots first.
    ///
    /// With `electorate = "all"`, a listed worker is unchecked if it missed any task.
    /// With a sample as large as the cluster, a listed worker is unchecked if it missed every task.
    /// Smaller samples, audited jobs, questions and void jobs expect no particular worker, so the list is empty.
    #[must_use]
    pub fn unchecked(&self, policy: &Policy, members: &Members) -> Vec<UncheckedWorker> {
        let is_listed = |worker| !members.unlisted.contains(worker) && !members.revoked.contains(worker);
        let listed: Vec<_> = members.workers.iter().filter(|(worker, _)| is_listed(*worker)).collect();
        let expected = match policy.electorate {
            _ if self.is_question || self.voided.is_some() || policy.auditing.mode == Mode::Audited => 0,
            Electorate::All => self.decided,
            Electorate::Sample if listed.len() <= policy.replicas as usize => self.decided.min(1),
            Electorate::Sample => 0,
        };
        let mut unchecked: Vec<UncheckedWorker> = listed
            .into_iter()
            .map(|(worker, enrolment)| UncheckedWorker {
                name: enrolment.name.clone(),
                worker: worker.to_string(),
                ballots: self.ballots.get(worker).copied().unwrap_or(0),
                tasks: self.decided,
            })
            .filter(|worker| worker.ballots < expected)
            .collect();
        unchecked.sort_by_key(|worker| worker.ballots);
        unchecked
    }
}

/// Returns the remark on these workers, or `None` if there are none.
#[must_use]
pub fn unchecked_remark(workers: &[UncheckedWorker]) -> Option<String> {
    let tasks = counted(workers.first()?.tasks, "task");
    let describe = |UncheckedWorker { name, ballots, .. }: &UncheckedWorker| match ballots {
        0 => format!("{name} (no ballot counted)"),
        _ => format!("{name} (ballots on {} of {tasks})", with_commas(*ballots)),
    };
    let mut named: Vec<String> = workers.iter().take(NAMED_MAX).map(describe).collect();
    if workers.len() > NAMED_MAX {
        named.push(format!("and {} more", workers.len() - NAMED_MAX));
    }
    Some(format!(
        "not checked: {}; a worker that is too slow or not connected misses the vote, so its answers are not compared",
        named.join(", ")
    ))
}
