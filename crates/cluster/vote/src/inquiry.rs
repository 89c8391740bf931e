//! Holds the inquiry into each open objection: which workers compare at its place, and what they have found.
//!
//! A quorum that finds the same difference confirms it, and the objector is one of them. A quorum of other workers
//! that finds no difference refutes it. Fewer liars than a quorum can therefore do neither.
//!
//! Nor can they stall an inquiry. It has `2 * quorum - 1` seats, and a worker keeps its seat only while it is
//! comparing or belongs to the largest group of equal findings. So a quorum of the seats goes to honest workers,
//! and no comparison needs a deadline.

use std::{collections::BTreeMap, sync::Arc};

use job::{
    capability::Need,
    comparison::{Difference, Finding},
};
use wire::{
    ballot::{AuthenticBallot, ReplicaId},
    domain::Engine,
    identity::NodeId,
    ids::JobId,
    unit::Unit,
};

use crate::{input::TaskKey, roster::Worker};

/// The fields of [`Input::BallotCast`](crate::Input::BallotCast).
#[derive(Debug)]
pub(crate) struct ReceivedBallot {
    pub(crate) ballot: AuthenticBallot,
    pub(crate) outcome_held: bool,
    pub(crate) compute_us: u64,
    pub(crate) unit: Option<Unit>,
}

/// An objection that was checked against its lease.
#[derive(Debug)]
pub(crate) struct ReceivedObjection {
    pub(crate) received: ReceivedBallot,
    /// The encoded finding, whose digest the ballot signs.
    pub(crate) finding: Vec<u8>,
    pub(crate) difference: Difference,
}

impl ReceivedObjection {
    pub(crate) fn worker(&self) -> NodeId {
        self.received.ballot.ballot().worker
    }

    pub(crate) fn replica(&self) -> ReplicaId {
        self.received.ballot.ballot().replica
    }
}

#[derive(Debug)]
pub(crate) struct InquiryRules {
    pub(crate) quorum: u32,
    /// What a worker must be capable of.
    pub(crate) needs: Vec<Need>,
    /// The objector's operator, if each operator has only one voice.
    pub(crate) distinct_operator: Option<Arc<str>>,
}

#[derive(Debug)]
struct Comparison {
    replica: ReplicaId,
    operator: Arc<str>,
    state: ComparisonState,
}

#[derive(Debug, PartialEq, Eq)]
enum ComparisonState {
    Running,
    Failed,
    Found(Finding),
}

pub(crate) enum InquiryResult {
    Open,
    /// These workers have found this difference.
    Confirmed(Difference, Vec<NodeId>),
    Refuted,
}

#[derive(Debug)]
pub(crate) struct Inquiry {
    pub(crate) objection: ReceivedBallot,
    pub(crate) difference: Difference,
    rules: InquiryRules,
    comparisons: BTreeMap<NodeId, Comparison>,
    /// The late ballots against the task's verdict. They are dissents only if the objection is refuted.
    pub(crate) deferred: BTreeMap<NodeId, ReceivedBallot>,
}

impl Inquiry {
    pub(crate) fn new(objection: ReceivedBallot, difference: Difference, rules: InquiryRules) -> Self {
        Self { objection, difference, rules, comparisons: BTreeMap::new(), deferred: BTreeMap::new() }
    }

    pub(crate) fn objector(&self) -> NodeId {
        self.objection.ballot.ballot().worker
    }

    /// The replica on which the objector has found the difference.
    pub(crate) fn replica(&self) -> ReplicaId {
        self.objection.ballot.ballot().replica
    }

    /// The differences that the other workers have found, or `None` where one has found none.
    fn findings(&self) -> impl Iterator<Item = (NodeId, Option<&Difference>)> + Clone {
        self.comparisons.iter().filter_map(|(worker, comparison)| match &comparison.state {
            ComparisonState::Found(finding) => Some((*worker, finding.difference())),
            ComparisonState::Running | ComparisonState::Failed => None,
        })
    }

    /// A liar may name a true place with false values, so a quorum may also confirm another difference than the
    /// objector's.
    pub(crate) fn result(&self) -> InquiryResult {
        let findings = self.findings().chain([(self.objector(), Some(&self.difference))]);
        match largest_group(&findings) {
            (_, workers) if workers.len() < self.rules.quorum as usize => InquiryResult::Open,
            (Some(difference), workers) => InquiryResult::Confirmed(difference.clone(), workers),
            (None, _) => InquiryResult::Refuted,
        }
    }

    /// The comparisons that are under way.
    pub(crate) fn running(&self) -> impl Iterator<Item = (NodeId, ReplicaId)> {
        let running = self.comparisons.iter().filter(|(_, it)| it.state == ComparisonState::Running);
        running.map(|(worker, comparison)| (*worker, comparison.replica))
    }

    pub(crate) fn has_vacant_seat(&self) -> bool {
        let (_, leading) = largest_group(&self.findings());
        self.running().count() + leading.len() + 1 < 2 * self.rules.quorum as usize
    }

    /// Returns whether a worker may compare, now or once it is present.
    pub(crate) fn may_ask(&self, id: &NodeId, worker: &Worker) -> bool {
        let has_voice = |objector: &Arc<str>| {
            let heard = self.comparisons.values().filter(|it| it.state != ComparisonState::Failed);
            heard.map(|it| &it.operator).chain([objector]).all(|operator| *operator != worker.operator)
        };
        *id != self.objector()
            && !self.comparisons.contains_key(id)
            && !worker.is_off_duty()
            && !worker.is_quarantined(Engine::Cpu)
            && self.rules.needs.iter().all(|need| need.lack(&worker.capabilities).is_none())
            && self.rules.distinct_operator.as_ref().is_none_or(has_voice)
    }

    pub(crate) fn ask(&mut self, id: NodeId, worker: &Worker, replica: ReplicaId) {
        let operator = Arc::clone(&worker.operator);
        self.comparisons.insert(id, Comparison { replica, operator, state: ComparisonState::Running });
    }

    /// Explains why the inquiry makes no progress. Returns `None` while a worker is comparing.
    fn waiting_reason(&self) -> Option<String> {
        let index = self.replica().index;
        let difference = &self.difference;
        let reason = || {
            format!(
                "task {index} waits for another worker to compare, because one has reported that {difference}"
            )
        };
        self.running().next().is_none().then(reason)
    }
}

/// Returns the most frequent finding, with its workers.
fn largest_group<'d>(
    findings: &(impl Iterator<Item = (NodeId, Option<&'d Difference>)> + Clone),
) -> (Option<&'d Difference>, Vec<NodeId>) {
    let group_of = |(_, finding)| {
        let alike = findings.clone().filter(|(_, other)| *other == finding);
        (finding, alike.map(|(worker, _)| worker).collect::<Vec<_>>())
    };
    findings.clone().map(group_of).max_by_key(|(_, workers)| workers.len()).unwrap_or_default()
}

/// The open inquiries of all jobs, oldest first. There are almost always none, and each worker has at most one in each
/// job.
#[derive(Debug, Default)]
pub(crate) struct Inquiries(pub(crate) Vec<Inquiry>);

impl Inquiries {
    pub(crate) fn of_job(&self, job: JobId) -> impl Iterator<Item = &Inquiry> {
        self.0.iter().filter(move |inquiry| inquiry.replica().job == job)
    }

    pub(crate) fn holds_job(&self, job: JobId) -> bool {
        self.of_job(job).next().is_some()
    }

    pub(crate) fn holds_task(&self, task: TaskKey) -> bool {
        self.of_job(task.job).any(|inquiry| inquiry.replica().index == task.index)
    }

    pub(crate) fn of_task_mut(&mut self, TaskKey { job, index }: TaskKey) -> Option<&mut Inquiry> {
        self.0.iter_mut().find(|inquiry| (inquiry.replica().job, inquiry.replica().index) == (job, index))
    }

    pub(crate) fn is_comparing(&self, worker: NodeId, replica: ReplicaId) -> bool {
        self.0.iter().flat_map(Inquiry::running).any(|running| running == (worker, replica))
    }

    /// Ends a comparison with its finding, or with `None` if it has failed. Returns whether it was under way.
    pub(crate) fn end_comparison(
        &mut self,
        worker: NodeId,
        replica: ReplicaId,
        finding: Option<&Finding>,
    ) -> bool {
        let mut comparisons = self.0.iter_mut().filter_map(|inquiry| inquiry.comparisons.get_mut(&worker));
        let running = comparisons.find(|it| it.replica == replica && it.state == ComparisonState::Running);
        let Some(comparison) = running else { return false };
        comparison.state = finding.cloned().map_or(ComparisonState::Failed, ComparisonState::Found);
        true
    }

    /// Frees the seats of a worker that has left or reconnected. It may be asked again, unless it has answered.
    pub(crate) fn release(&mut self, worker: NodeId) {
        for inquiry in &mut self.0 {
            inquiry
                .comparisons
                .retain(|id, it| *id != worker || matches!(it.state, ComparisonState::Found(_)));
        }
    }

    pub(crate) fn waiting_reason(&self, job: JobId) -> Option<String> {
        self.of_job(job).find_map(Inquiry::waiting_reason)
    }
}
