//! Checks the rules between entries. Applying the entries to a [`State`] checks their order. This module adds
//! the checks that a coordinator skips for its own entries: ids and policies must match the job's text, and
//! each verdict must have enough ballots.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use job::{
    JobSpec,
    plan::Plan,
    policy::{Policy, TaskMethods},
};
use record::{
    ledger::{Decided, Entry, Record, Submitted},
    participation::{Participation, ParticipationError},
    state::{RuleViolation, State},
    verdict::Verdict,
};
use wire::{
    ballot::SignedBallot,
    digest::Digest,
    identity::NodeId,
    ids::{JobId, TaskId},
};

use super::enrolled::Enrolled;
use crate::tables::base::LedgerBase;

#[derive(Debug)]
pub(super) struct RuleChecker {
    pub(super) state: State,
    /// The position of the first entry that is applied to the state.
    base: u64,
    enrolled: Enrolled,
    jobs: BTreeMap<JobId, JobRules>,
    /// The numbers of accepted, undecided and failed tasks.
    pub(super) verdicts: [u64; 3],
}

#[derive(Debug)]
struct JobRules {
    policy: Policy,
    /// The job's plan, if its voting rule depends on the plan. Dropped when the job ends.
    plan: Option<Plan>,
    task_ids: BTreeMap<u64, TaskId>,
}

impl RuleChecker {
    pub(super) fn new() -> Self {
        Self {
            state: State::unbounded(),
            base: 0,
            enrolled: Enrolled::default(),
            jobs: BTreeMap::new(),
            verdicts: [0; 3],
        }
    }

    pub(super) fn at_base(base: LedgerBase) -> Self {
        let mut enrolled = Enrolled::default();
        for enrolment in base.enrolments() {
            enrolled.enrol(enrolment, &mut Vec::new());
        }
        // A job whose submission has expired may have verdicts after the base.
        let policies =
            base.state.jobs().filter_map(|(id, job)| Some((id, job.votes.as_ref()?.policy.clone())));
        let jobs =
            policies.map(|(id, policy)| (id, JobRules { policy, plan: None, task_ids: BTreeMap::new() }));
        Self {
            jobs: jobs.collect(),
            base: base.state.size(),
            state: base.state.into_unbounded(),
            enrolled,
            verdicts: [0; 3],
        }
    }

    /// Applies an entry to the state. Of an entry before the base, only a writer's signature can be checked.
    fn violations(&mut self, position: u64, entry: &Entry) -> Vec<RuleViolation> {
        if position < self.base {
            let Record::Participation(participation) = &entry.record else { return Vec::new() };
            return match &**participation {
                Participation::Signed(signed) if !signed.is_authentic() => {
                    vec![ParticipationError::Signature(signed.participant()).into()]
                }
                _ => Vec::new(),
            };
        }
        let mut violations = self.state.apply(entry);
        if self.base > 0 && !matches!(entry.record, Record::Decided(_) | Record::Over { .. }) {
            // The base does not know the jobs that had retired before it.
            violations.retain(|violation| match violation {
                RuleViolation::UnknownJob(job) | RuleViolation::NoValueToRemove(job) => {
                    self.state.job(*job).is_some()
                }
                _ => true,
            });
        }
        violations
    }

    /// Takes the next entry that has not expired, and returns its faults.
    pub(super) fn check_entry(&mut self, position: u64, entry: &Entry) -> Vec<String> {
        let mut faults = Vec::new();
        if matches!(entry.record, Record::Founded { .. }) != (position == 0) {
            faults.push("a ledger is founded by its first entry, and by no other".to_owned());
        }
        self.enrolled.check_record(&entry.record, &mut faults);
        faults.extend(self.violations(position, entry).iter().map(ToString::to_string));
        match (&entry.record, entry.record.job().and_then(|job| self.jobs.get_mut(&job))) {
            (Record::Submitted(submitted), _) => self.submitted(submitted, &mut faults),
            (Record::Decided(decided), Some(job)) => {
                let kind = match decided.verdict {
                    Verdict::Accepted(_) => 0,
                    Verdict::Undecided => 1,
                    Verdict::Failed(_) => 2,
                };
                self.verdicts[kind] += 1;
                job.decided(decided, &mut faults);
            }
            (Record::Late(counted), Some(job)) => {
                let replica = counted.ballot.ballot.replica;
                if job.task_ids.get(&replica.index).is_some_and(|task| *task != replica.task) {
                    faults.push(format!("a late ballot is not about task {}", replica.index));
                }
            }
            (Record::Extended { stage, .. }, Some(job)) => {
                if let Some(Err(error)) = job.plan.as_mut().map(|plan| plan.extend(stage.clone())) {
                    faults.push(error.to_string());
                }
            }
            (Record::Over { .. }, Some(job)) => job.plan = None,
            _ => {}
        }
        faults
    }

    fn submitted(&mut self, submitted: &Submitted, faults: &mut Vec<String>) {
        if !submitted.has_valid_id() {
            faults.push(format!("the id of job {} does not match its text, file and nonce", submitted.job));
        }
        if JobSpec::parse_recorded(&submitted.text).is_ok_and(|spec| !spec.policy.allows(&submitted.policy)) {
            faults.push("the policy is not the one that the job's text asks for".to_owned());
        }
        let job = JobRules { policy: submitted.policy.clone(), plan: None, task_ids: BTreeMap::new() };
        if self.jobs.entry(submitted.job).or_insert(job).policy != submitted.policy {
            faults.push("the job is known with another policy".to_owned());
        }
    }

    /// Plans a submitted job with its expression `file`, if its voting rule depends on the plan.
    pub(super) fn plan(&mut self, submitted: &Submitted, file: Option<&[u8]>) {
        if let Some(job) = self.jobs.get_mut(&submitted.job).filter(|_| submitted.policy.depends_on_methods())
        {
            let file = file.and_then(|bytes| str::from_utf8(bytes).ok()).map(Arc::from);
            job.plan = submitted.plan(file).ok().map(|(_, plan)| plan);
        }
    }
}

impl JobRules {
    fn decided(&mut self, decided: &Decided, faults: &mut Vec<String>) {
        self.task_ids.insert(decided.index, decided.task);
        let is_for_task = |signed: &SignedBallot| {
            let replica = signed.ballot.replica;
            (replica.job, replica.index, replica.task) == (decided.job, decided.index, decided.task)
        };
        let counted = decided.ballots.iter().chain(&decided.audits).map(|counted| &*counted.ballot);
        if !counted.chain(decided.equivocations.iter().flatten()).all(is_for_task) {
            faults.push(format!("a ballot is not about task {}", decided.index));
        }
        let workers: Vec<NodeId> =
            decided.ballots.iter().map(|counted| counted.ballot.ballot.worker).collect();
        if !workers.is_sorted_by(|before, after| before < after) {
            faults.push("the ballots are not in the order of their workers' keys, each once".to_owned());
        }
        let ballots = || decided.ballots.iter().map(|counted| &counted.ballot.ballot);
        let audits = || decided.audits.iter().map(|counted| &counted.ballot.ballot);
        let numbers: BTreeSet<u32> = ballots().chain(audits()).map(|ballot| ballot.replica.number).collect();
        if numbers.len() < decided.ballots.len() + decided.audits.len() {
            faults.push("two ballots are for the same replica".to_owned());
        }
        let digests: BTreeSet<Digest> = ballots().map(|ballot| ballot.digest).collect();
        let is_rejected = audits().any(|ballot| !ballot.supports_outcome());
        if ballots().any(|ballot| ballot.audit.is_some()) || audits().any(|ballot| ballot.audit.is_none()) {
            faults.push("an audit is among the ballots, or a ballot among the audits".to_owned());
        }
        match (digests.len() > 1 || is_rejected, decided.disputed) {
            (true, false) => {
                faults.push("ballots differ, but the verdict is not marked as disputed".to_owned());
            }
            (false, true) if decided.equivocations.is_empty() => {
                faults.push("no ballots differ, but the verdict is marked as disputed".to_owned());
            }
            _ => {}
        }
        if let Some(accepted) = decided.verdict.accepted() {
            self.check_quorum(decided, accepted, faults);
        }
        check_accusations(decided, faults);
    }

    /// Checks that the ballots satisfy the voting rule. If the job cannot be planned, the winners need not
    /// differ in how they computed.
    fn check_quorum(&self, decided: &Decided, accepted: Digest, faults: &mut Vec<String>) {
        if decided.quorum < self.policy.quorum {
            let quorum = decided.quorum;
            let asked = self.policy.quorum;
            faults.push(format!(
                "the verdict took a quorum of {quorum}, and the job's policy asks for {asked}"
            ));
        }
        let methods = self
            .plan
            .as_ref()
            .and_then(|plan| Some(plan.task(decided.index)?.methods(plan.answer_version())));
        let rule = decided.acceptance_rule(&self.policy, methods.unwrap_or(TaskMethods::ONE));
        let ballots = decided.ballots.iter().map(|counted| &counted.ballot.ballot);
        let audits = decided.audits.iter().map(|counted| &counted.ballot.ballot);
        if let Err(shortfall) = rule.winners(&accepted, ballots, audits, 0) {
            faults.push(shortfall.to_string());
        }
    }
}

/// Checks that each equivocating worker is accused only once and has no counted ballot.
fn check_accusations(decided: &Decided, faults: &mut Vec<String>) {
    let mut voters: BTreeSet<NodeId> =
        decided.ballots.iter().map(|counted| counted.ballot.ballot.worker).collect();
    for [first, second] in &decided.equivocations {
        let first = &first.ballot;
        let second = &second.ballot;
        let same = (first.worker, first.replica) == (second.worker, second.replica);
        if !same || first.digest == second.digest {
            faults.push("an equivocation is not two ballots of one worker for one replica".to_owned());
        }
        if !voters.insert(first.worker) {
            let worker = first.worker.short();
            faults.push(format!(
                "worker {worker} equivocated, but was already accused or has a counted ballot"
            ));
        }
    }
}
