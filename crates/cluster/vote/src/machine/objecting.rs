//! Settles objections. A worker objects to a task if its fast pass and the reference evaluator differ there.
//!
//! While an objection is open, its task gets no verdict and no dissenter, and its job has no result. A refuted objection
//! is counted as the worker's ballot, and so becomes a dissent. A confirmed one voids the job, and no open ballot is
//! recorded. So does an objection for which no worker is left to compare.
//!
//! An objection is recorded at once, because it may concern a task that no later leader would lease again.

use std::sync::Arc;

use job::{
    answers::Version,
    comparison::{Difference, Finding},
};
use record::{
    ledger::{NoteTopic, Record},
    objection::{Objection, Voided},
    state::NOTES_MAX,
};
use wire::{
    ballot::{Ballot, ReplicaId},
    codec,
    domain::Axis,
    formula::Formula,
    identity::NodeId,
    ids::JobId,
    status::JobState,
};

use super::{Machine, charging::Usage};
use crate::{
    input::{Output, Rejected, TaskKey},
    inquiry::{Inquiry, InquiryResult, InquiryRules, ReceivedBallot, ReceivedObjection},
    jobs::{Job, task_of},
};

/// A comparison gets a random one of this many replica numbers at the top of the range, which no tally reaches.
const COMPARISON_NUMBERS: u64 = 1 << 30;

impl Machine {
    pub(super) fn finding_cast(
        &mut self,
        received: ReceivedBallot,
        finding: &Finding,
    ) -> Result<(), Rejected> {
        let Ballot { worker, replica, .. } = *received.ballot.ballot();
        self.check_known(&worker)?;
        if self.jobs.inquiries.end_comparison(worker, replica, Some(finding)) {
            self.outputs.push_back(Output::Counted { worker, replica });
            return Ok(());
        }
        let is_open = self.jobs.get(&replica.job).is_some_and(|job| !job.state().is_over());
        match self.jobs.leased_tally(&worker, &replica) {
            Ok(tally) if is_open && tally.may_object(&worker, replica.number) => {
                self.object(received, finding)
            }
            _ => {
                self.end_replica(replica, worker);
                Ok(())
            }
        }
    }

    /// Ends a replica whose finding is not needed.
    fn end_replica(&mut self, replica: ReplicaId, worker: NodeId) {
        self.outputs.push_back(Output::Cancel { worker, replica });
        if self.jobs.leased_tally(&worker, &replica).is_ok() {
            self.end_lease(&replica, &worker);
            self.evaluate(task_of(&replica), self.now_ms);
        }
    }

    fn object(&mut self, received: ReceivedBallot, finding: &Finding) -> Result<(), Rejected> {
        let ballot = received.ballot.ballot();
        let Ballot { worker, replica, .. } = *ballot;
        let leased = self.jobs.leased_tally(&worker, &replica)?.replica(replica.number);
        let formula = leased.map(|issued| issued.formula);
        // The objection of an auditor is no audit.
        self.check_domain(ballot, formula, None)?;
        let tally = self.jobs.leased_tally(&worker, &replica)?;
        let difference = finding.difference().filter(|_| Version::allows_objections(&tally.terms().needs));
        let difference = difference.ok_or(Rejected::InvalidObjection(worker))?.clone();
        let objection = ReceivedObjection { received, finding: finding.to_bytes(), difference };
        if self.is_speculative(task_of(&replica)) {
            self.keep_objection(objection);
        } else {
            self.admit_objection(objection);
        }
        Ok(())
    }

    /// Records a valid objection to a task of the job, and begins its inquiry.
    pub(super) fn admit_objection(&mut self, objection: ReceivedObjection) {
        let worker = objection.worker();
        let replica = objection.replica();
        let ReceivedObjection { received, finding, difference } = objection;
        if self.jobs.inquiries.of_job(replica.job).any(|open| open.objector() == worker) {
            // If the worker is right, its open objection voids the job. A liar cannot hold up more than one task.
            self.outputs.push_back(Output::Cancel { worker, replica });
            return self.fail_replica(worker, replica, &difference.to_string());
        }
        let Some(tally) = self.jobs.tally_mut(task_of(&replica)) else { return };
        tally.exclude(worker);
        let quorum = tally.rules().acceptance.quorum;
        let counted = received.ballot.counted(received.compute_us);
        self.charge(&replica, Usage::Finished { compute_us: received.compute_us }, self.now_ms);
        self.end_lease(&replica, &worker);
        self.append(Record::Objected(Box::new(Objection { counted, finding, quorum })));
        self.outputs.push_back(Output::Counted { worker, replica });
        self.begin_inquiry(received, difference, quorum);
        self.evaluate(task_of(&replica), self.now_ms);
    }

    fn begin_inquiry(&mut self, objection: ReceivedBallot, difference: Difference, quorum: u32) {
        let Ballot { replica, domain, .. } = objection.ballot.ballot();
        let Some(job) = self.jobs.get_mut(&replica.job) else { return };
        // The job may have been waiting only for late ballots.
        job.state = JobState::Running;
        let is_distinct = job.policy().distinct.contains(&Axis::Operator);
        let rules = InquiryRules {
            quorum,
            needs: job.needs(replica.index),
            distinct_operator: is_distinct.then(|| Arc::from(&*domain.operator)),
        };
        self.jobs.inquiries.0.push(Inquiry::new(objection, difference, rules));
    }

    /// Resumes the objections of an earlier leader, and ends a job that it had only voided.
    pub(super) fn restore_objections(&mut self, id: JobId) {
        let facts = self.state.job(id).filter(|facts| facts.end.is_none());
        let Some(objections) = facts.and_then(|facts| Some(facts.votes.as_ref()?.objections.clone())) else {
            return;
        };
        if objections.is_void() {
            return self.end_void_job(id, JobState::Incomplete);
        }
        for Objection { counted, finding, quorum } in objections.open() {
            let ballot = counted.ballot.as_ref().clone().authenticate();
            let difference = Finding::from_bytes(finding).and_then(|finding| finding.difference().cloned());
            if let (Ok(ballot), Some(difference)) = (ballot, difference) {
                let compute_us = counted.compute_us;
                let objection = ReceivedBallot { ballot, outcome_held: false, compute_us, unit: None };
                self.begin_inquiry(objection, difference, *quorum);
            }
        }
    }

    /// Ends the inquiries that have a result, and fills the seats of the others.
    pub(super) fn pursue_inquiries(&mut self) {
        let mut position = 0;
        while let Some(inquiry) = self.jobs.inquiries.0.get(position) {
            let task = task_of(&inquiry.replica());
            match inquiry.result() {
                InquiryResult::Confirmed(difference, workers) => {
                    self.void(task, &difference, workers, JobState::Incomplete);
                }
                InquiryResult::Refuted => self.refute(position),
                InquiryResult::Open if self.is_hopeless(inquiry) => {
                    let difference = inquiry.difference.clone();
                    self.void(task, &difference, Vec::new(), JobState::Incomplete);
                }
                InquiryResult::Open => {
                    self.fill_seats(position);
                    position += 1;
                    continue;
                }
            }
            // The list has changed.
            position = 0;
        }
    }

    /// Returns whether no worker is left to compare, and none can join.
    fn is_hopeless(&self, inquiry: &Inquiry) -> bool {
        self.config.electorate_closed
            && self.jobs.inquiries.of_job(inquiry.replica().job).all(|inquiry| {
                inquiry.running().next().is_none()
                    && !self.roster.iter().any(|(id, worker)| inquiry.may_ask(id, worker))
            })
    }

    fn fill_seats(&mut self, position: usize) {
        let inquiry = &mut self.jobs.inquiries.0[position];
        while inquiry.has_vacant_seat() {
            let candidates =
                self.roster.iter().filter(|(id, worker)| worker.is_alive() && inquiry.may_ask(id, worker));
            let candidates: Vec<_> = candidates.collect();
            if candidates.is_empty() {
                return;
            }
            let drawn = usize::try_from(self.schedule.draw(candidates.len() as u64)).unwrap_or(0);
            let (id, worker) = candidates[drawn];
            let number = u32::MAX - u32::try_from(self.schedule.draw(COMPARISON_NUMBERS)).unwrap_or(0);
            let replica = ReplicaId { number, ..inquiry.replica() };
            inquiry.ask(*id, worker, replica);
            let place = codec::encode(&inquiry.difference.place);
            self.outputs.push_back(Output::Compare { worker: *id, replica, place });
        }
    }

    fn cancel_comparisons(&mut self, inquiry: &Inquiry) {
        self.outputs.extend(inquiry.running().map(|(worker, replica)| Output::Cancel { worker, replica }));
    }

    fn refute(&mut self, position: usize) {
        let inquiry = self.jobs.inquiries.0.remove(position);
        let worker = inquiry.objector();
        let task = task_of(&inquiry.replica());
        self.cancel_comparisons(&inquiry);
        self.append(Record::Refuted { job: task.job, worker });
        self.note_refuted(task, worker, &inquiry.difference);
        self.count_refuted(inquiry.objection);
        for deferred in inquiry.deferred.into_values() {
            self.count_ballot(deferred, self.now_ms);
        }
        self.jobs.queue_for_eviction(task);
        self.evaluate(task, self.now_ms);
        self.end_if_done(task.job);
    }

    /// Records the point for the job's report.
    fn note_refuted(&mut self, TaskKey { job, index }: TaskKey, worker: NodeId, difference: &Difference) {
        let noted = self
            .state
            .job(job)
            .map_or(0, |facts| facts.notes.differences.range((worker, 0)..=(worker, u64::MAX)).count());
        if noted < NOTES_MAX {
            // A point may end in a clause between commas.
            let point = difference.point.trim_end_matches(',');
            let text = format!(
                "{point} (it reported a difference from the reference evaluator, which others refuted)"
            );
            self.append(Record::Noted { job, index, worker, topic: NoteTopic::Difference, text });
        }
    }

    fn count_refuted(&mut self, objection: ReceivedBallot) {
        let Ballot { worker, replica, ref domain, .. } = *objection.ballot.ballot();
        match self.jobs.tally(task_of(&replica)) {
            Some(_) => self.count_ballot(objection, self.now_ms),
            // Only the ledger has the task's ballots, among which an auditor may have one.
            None if domain.formula != Formula::Audit && self.has_recent_verdict(task_of(&replica)) => {
                self.append(Record::Late(objection.ballot.counted(objection.compute_us)));
                self.suspects.insert((worker, Some(replica.job)));
            }
            None => {}
        }
    }

    fn has_recent_verdict(&self, TaskKey { job, index }: TaskKey) -> bool {
        let votes = self.state.job(job).and_then(|facts| facts.votes.as_ref());
        votes.is_some_and(|votes| votes.recent.contains_key(&index))
    }

    /// Ends a job without an answer. `confirmed_by` is empty if the objection is not settled.
    pub(super) fn void(
        &mut self,
        task: TaskKey,
        difference: &Difference,
        confirmed_by: Vec<NodeId>,
        state: JobState,
    ) {
        let TaskKey { job, index } = task;
        let tasks = self.jobs.get(&job).map_or(0, Job::task_count);
        let difference = difference.to_string();
        self.append(Record::Voided(Box::new(Voided { job, index, tasks, difference, confirmed_by })));
        let ended = self.jobs.inquiries.0.extract_if(.., |inquiry| inquiry.replica().job == job);
        for inquiry in ended.collect::<Vec<_>>() {
            self.cancel_comparisons(&inquiry);
            for (worker, deferred) in inquiry.deferred {
                self.outputs.push_back(Output::Cancel { worker, replica: deferred.ballot.ballot().replica });
            }
        }
        self.end_void_job(job, state);
    }

    /// Forgets the job's votes and corrections, so that no later input about it counts.
    fn end_void_job(&mut self, id: JobId, state: JobState) {
        self.drop_speculative(id, None);
        let Some(job) = self.jobs.get(&id) else { return };
        self.settlement.remove_job(id, job, &mut self.roster);
        let tallies = job.tallies.iter().map(|(index, tally)| (index, tally.is_open()));
        for (index, is_open) in tallies.collect::<Vec<_>>() {
            let task = TaskKey { job: id, index };
            if is_open {
                self.drop_vote(task);
            } else {
                self.cancel_outstanding(task);
                self.schedule.remove_task(&task);
            }
        }
        if let Some(job) = self.jobs.get_mut(&id) {
            job.void();
        }
        self.end_job(id, state);
    }
}
