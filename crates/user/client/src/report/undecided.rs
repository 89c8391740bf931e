//! Explains why a task ended undecided.
//!
//! The ballots usually show the cause. If they split along an axis that the policy requires to be distinct,
//! such as two formulas, the workers are not at fault: the two methods give different results. The user then
//! wants the position of the first difference, and the workers still have both answers.

use std::collections::{BTreeMap, BTreeSet};

use job::{policy::Policy, policy::TaskMethods};
use record::ledger::Decided;
use wire::{ballot::Ballot, digest::Digest, domain::Axis, identity::NodeId, status::JobState};

use super::{Reporter, tasks::FinishedTask};

/// An answer and the workers that gave it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SplitSide {
    pub digest: Digest,
    pub workers: Vec<NodeId>,
}

/// Two different answers from workers that differ on an axis that the policy requires to be distinct.
pub struct AxisSplit {
    axis: Axis,
    values: [String; 2],
    pub sides: [SplitSide; 2],
}

impl Reporter {
    pub(super) fn why_undecided(&self, task: &FinishedTask) -> String {
        let index = task.decided.index;
        let mut reason = match AxisSplit::of(&task.decided, &self.policy) {
            Some(AxisSplit { axis, values: [one, other], .. }) => {
                let location = self
                    .context
                    .outcomes
                    .differences
                    .get(&index)
                    .map_or_default(|location| format!(", first at {location}"));
                // Only numerical tasks have formulas.
                let noun = if axis == Axis::Formula { "numbers" } else { "answers" };
                format!("the {axis}s {one} and {other} give different {noun}{location}")
            }
            None if self.context.state == JobState::Abandoned => {
                "the job was stopped before enough workers gave the same answer".to_owned()
            }
            None => self.shortfall(task),
        };
        if let Some(failure) = self.context.notes.failures.get(&index) {
            reason.push_str("; ");
            reason.push_str(failure);
        }
        reason
    }
}

impl AxisSplit {
    /// Finds a `distinct` axis on which all voters of each answer have the same value. Returns the answer
    /// with the most ballots, and the highest-ranked other answer whose value on that axis differs.
    pub fn of(decided: &Decided, policy: &Policy) -> Option<Self> {
        let mut answers: BTreeMap<Digest, Vec<&Ballot>> = BTreeMap::new();
        for ballot in decided.ballots.iter().map(|counted| &counted.ballot.ballot) {
            answers.entry(ballot.digest).or_default().push(ballot);
        }
        let mut answers: Vec<_> = answers.into_iter().collect();
        answers.sort_by_key(|(_, ballots)| std::cmp::Reverse(ballots.len()));
        policy.distinct.iter().find_map(|axis| {
            let shown = answers.iter().map(|(digest, ballots)| {
                let values: BTreeSet<String> =
                    ballots.iter().map(|ballot| axis.value_in(&ballot.domain)).collect();
                let [value] = values.into_iter().collect::<Vec<_>>().try_into().ok()?;
                let workers = ballots.iter().map(|ballot| ballot.worker).collect();
                Some((value, SplitSide { digest: *digest, workers }))
            });
            let mut shown = shown.collect::<Option<Vec<(String, SplitSide)>>>()?.into_iter();
            let (one, side) = shown.next()?;
            let (other, other_side) = shown.find(|(value, _)| *value != one)?;
            Some(AxisSplit { axis: *axis, values: [one, other], sides: [side, other_side] })
        })
    }
}

impl Reporter {
    /// Explains why the answer with the most ballots did not win.
    fn shortfall(&self, task: &FinishedTask) -> String {
        let answers = self.plan.answer_version();
        let methods =
            self.plan.task(task.decided.index).map_or(TaskMethods::ONE, |task| task.methods(answers));
        let rule = task.decided.acceptance_rule(&self.policy, methods);
        let audits = || task.audits.iter().filter(|(_, late)| !late).map(|(cast, _)| &cast.ballot.ballot);
        let agreeing =
            |digest: Digest| ballots_before_verdict(task).filter(|ballot| ballot.digest == digest).count();
        let strongest =
            ballots_before_verdict(task).map(|ballot| ballot.digest).max_by_key(|digest| agreeing(*digest));
        let shortfall = strongest
            .and_then(|digest| rule.winners(&digest, ballots_before_verdict(task), audits(), 0).err());
        shortfall.map_or_else(
            || "too few workers gave the same answer".to_owned(),
            |shortfall| shortfall.to_string(),
        )
    }
}

fn ballots_before_verdict(task: &FinishedTask) -> impl Iterator<Item = &Ballot> + Clone {
    task.ballots.values().filter(|(_, late)| !late).map(|(cast, _)| &cast.ballot.ballot)
}
