//! Validates and counts ballots, records verdicts, and ends jobs.

use std::collections::{BTreeMap, BTreeSet};

use job::task::Weight;
use record::{
    ledger::Record,
    verdict::{AcceptedTask, TaskCertificate, Verdict},
};
use wire::{
    ballot::{Ballot, ReplicaId},
    digest::Digest,
    formula::Formula,
    ids::JobId,
    message::AuditOrder,
    status::JobState,
};

use super::{Machine, charging::Usage};
use crate::{
    input::{Output, Rejected, TaskKey},
    inquiry::ReceivedBallot,
    jobs::{Growth, Job, LONG_TASK_MS, task_of},
    roster::Worker,
    tally::{CastEffect, Correction, CountResult, Decision, IssuedReplica, Tally, TallyState},
};

/// An embedded replica of this age that has reported no progress at the verdict is not awaited.
const WAITED_MS_MIN: u64 = 1000;

impl Machine {
    pub(super) fn ballot_cast(&mut self, received: ReceivedBallot, now_ms: u64) -> Result<(), Rejected> {
        let body = received.ballot.ballot();
        let Ballot { worker, replica, .. } = *body;
        let leased = self.leased_tally(&worker, &replica)?.replica(replica.number);
        let age_ms = leased.map(|issued| issued.age_ms(now_ms));
        let order = leased.and_then(|issued| issued.audit);
        let formula = leased.map(|issued| issued.formula);
        let record = self.check_domain(body, formula, order)?;
        let leased_ms = now_ms.saturating_sub(age_ms.unwrap_or(0));
        let engine = body.domain.engine;
        let unit = received.unit.filter(|unit| record.units.may_have_computed(*unit, engine, leased_ms));

        self.charge(&replica, Usage::Finished { compute_us: received.compute_us }, now_ms);
        let weight = self.note_duration(&replica, received.compute_us);
        self.end_lease(&replica, &worker);
        self.count_ballot(ReceivedBallot { unit, ..received }, now_ms);
        self.evaluate(task_of(&replica), now_ms);
        if let Some(weight) = weight {
            self.note_completion(worker, replica.job, weight);
        }
        Ok(())
    }

    /// Records how long a replica took whose first ballot has arrived. Returns the weight of its task, unless the replica
    /// had ended already.
    fn note_duration(&mut self, replica: &ReplicaId, compute_us: u64) -> Option<Weight> {
        let job = self.jobs.get_mut(&replica.job)?;
        let tally = job.tallies.get_mut(replica.index)?;
        let weight = tally.terms().weight;
        let is_long = tally.terms().is_long;
        let issued = tally.replica_mut(replica.number).filter(|it| it.is_leased() || it.is_interrupted())?;
        // The worker's own time may cover only the part after a checkpoint, so it cannot show that a task is short.
        let claimed_ms = (compute_us / 1000).max(LONG_TASK_MS + 1);
        let took_ms = issued.progress.took_ms(self.now_ms).unwrap_or(claimed_ms);
        if issued.audit.is_none() {
            issued.took_ms = Some(took_ms);
            job.durations.note_finished(took_ms, weight == Weight::Heavy);
            if took_ms <= LONG_TASK_MS && !is_long {
                // Further replicas of a short task cost little, and their ballots find faulty workers.
                tally.fill_all_seats();
            }
        }
        Some(weight)
    }

    /// Returns the worker of a ballot, after checking the ballot against that worker and against the formula and the
    /// order of its lease.
    pub(super) fn check_domain(
        &self,
        ballot: &Ballot,
        formula: Option<Formula>,
        order: Option<AuditOrder>,
    ) -> Result<&Worker, Rejected> {
        let Ballot { worker, ref domain, .. } = *ballot;
        let record = self.roster.get(&worker).ok_or(Rejected::UnknownWorker(worker))?;
        if *domain.operator != *record.operator
            || formula != Some(domain.formula)
            || !record.has_device(domain.engine, &domain.device)
            || !Self::matches_order(ballot, order)
        {
            let claim = format!(
                "operator `{}`, engine {} on `{}`, formula {}",
                domain.operator, domain.engine, domain.device, domain.formula
            );
            return Err(Rejected::Domain { worker, claim });
        }
        Ok(record)
    }

    /// Enters a valid ballot in its tally. The caller then evaluates the task.
    pub(super) fn count_ballot(&mut self, received: ReceivedBallot, now_ms: u64) {
        let Ballot { worker, replica, digest, audit, .. } = *received.ballot.ballot();
        let task = task_of(&replica);
        if self.jobs.inquiries.holds_task(task)
            && self.jobs.tally(task).and_then(Tally::decision).is_some_and(|it| it.accepted != digest)
            && let Some(inquiry) = self.jobs.inquiries.of_task_mut(task)
        {
            inquiry.deferred.entry(worker).or_insert(received);
            return;
        }
        let ReceivedBallot { ballot, outcome_held, compute_us, unit } = received;
        let Some(job) = self.jobs.get_mut(&task.job) else { return };
        let Some(tally) = job.tallies.get_mut(task.index) else { return };
        if !tally.takes_ballot(replica.number) {
            return self.outputs.push_back(Output::Cancel { worker, replica });
        }
        let was_open = tally.is_open();
        let was_disputed = tally.was_disputed();
        let weight = tally.terms().weight;
        let sharing_engine =
            (tally.terms().shares_card && audit.is_none()).then(|| ballot.ballot().domain.engine);
        let late = (!was_open).then(|| ballot.counted(compute_us));
        let effect = tally.cast(ballot, outcome_held, compute_us);
        let is_new_answer = effect == CastEffect::Counted && audit.is_none();
        if let Some(unit) = unit.filter(|_| is_new_answer) {
            tally.name_unit(&worker, unit);
        }
        job.open_disputes += u64::from(was_open && tally.was_disputed() && !was_disputed);
        self.roster.note_pace(&worker, weight, compute_us);
        if let Some(engine) = sharing_engine.filter(|_| effect != CastEffect::Repeated) {
            self.roster.note_sharing_ballot(&worker, engine, compute_us);
        }

        if let Some(late) = late {
            if effect != CastEffect::Repeated {
                self.append(Record::Late(late));
                self.suspects.insert((worker, Some(task.job)));
            }
            self.outputs.push_back(Output::Counted { worker, replica });
        }
        if is_new_answer && was_open {
            self.cancel_outrun(replica);
        }
        if is_new_answer && !was_open {
            self.count_for_units(task, Some(worker));
            self.late_ballot(task, worker, digest, outcome_held, now_ms);
        }
    }

    /// Ends the other replicas of a seat that has cast its ballot. Their ballots could not count.
    fn cancel_outrun(&mut self, voted: ReplicaId) {
        let Some(tally) = self.jobs.tally(task_of(&voted)) else { return };
        let holder = |number| Some((ReplicaId { number, ..voted }, tally.replica(number)?.worker));
        for (replica, worker) in
            tally.outrun_by(voted.number).into_iter().filter_map(holder).collect::<Vec<_>>()
        {
            self.end_lease(&replica, &worker);
            self.outputs.push_back(Output::Cancel { worker, replica });
        }
    }

    /// Counts a task's ballots, then decides the task, ends it without a winner, or offers its vacant seats.
    pub(super) fn evaluate(&mut self, task: TaskKey, now_ms: u64) {
        let Some(tally) = self.jobs.tally(task) else { return };
        if !tally.is_open() {
            self.recompute_outcome(task);
            return self.end_if_done(task.job);
        }
        if self.is_speculative(task) {
            return self.evaluate_speculative(task);
        }
        if self.jobs.inquiries.holds_task(task) {
            return self.jobs.remove_vacancy(task);
        }
        match self.count(task) {
            CountResult::Won(digest) => return self.decide(task, digest, now_ms),
            CountResult::Hopeless => {
                self.exhaust(task, Verdict::Undecided);
                return self.end_if_done(task.job);
            }
            CountResult::NeedsSeats(more) => {
                if let Some(tally) = self.jobs.tally_mut(task) {
                    tally.grow(more);
                }
            }
            CountResult::Open
            | CountResult::StartTrial(_)
            | CountResult::NeedsAudit
            | CountResult::AbandonTrial(_) => {}
        }
        let is_at_fault = self.is_at_fault(task);
        let Some(tally) = self.jobs.tally(task) else { return };
        if is_at_fault {
            let verdict = tally.exhausted_verdict();
            self.exhaust(task, verdict);
            return self.end_if_done(task.job);
        }
        if tally.vacant_seats() > 0 {
            self.schedule.admit_insiders_if_stuck(task, &mut self.jobs, &self.roster);
            self.schedule.post(task, &mut self.jobs);
        } else {
            self.jobs.remove_vacancy(task);
        }
    }

    fn decide(&mut self, task: TaskKey, accepted: Digest, now_ms: u64) {
        let TaskKey { job: id, index } = task;
        let Some(job) = self.jobs.get_mut(&id) else { return };
        let Some(tally) = job.tallies.get_mut(index) else { return };
        assert!(tally.is_open(), "a task has one verdict");
        let dissenters: Vec<_> = tally
            .ballots()
            .iter()
            .filter(|(_, cast)| cast.ballot.ballot().digest != accepted)
            .map(|(worker, _)| *worker)
            .collect();
        let held =
            tally.ballots().values().any(|cast| cast.outcome_held && cast.ballot.ballot().digest == accepted)
                || tally.holds_tested(&accepted);
        tally.end_trial();
        let corrections: BTreeMap<_, _> =
            dissenters.iter().map(|worker| (*worker, Correction::Waiting)).collect();
        tally.state = TallyState::Decided(Decision {
            accepted,
            decided_ms: now_ms,
            held: false,
            corrections,
            asked: BTreeSet::new(),
            fetching: Vec::new(),
            lost_from_ms: None,
            rerun: false,
        });
        job.vacancies.remove(index);
        job.correcting += dissenters.len() as u64;
        job.unheld.insert(index);
        for worker in dissenters {
            self.settlement.add_pending(worker, task, &mut self.jobs, &mut self.roster);
        }
        self.strike_failed_workers(task);
        self.let_finish(task, now_ms);
        self.record_verdict(task, Verdict::Accepted(accepted));
        if held {
            self.mark_held(task, now_ms);
        } else {
            self.fetch_outcome(task);
        }
        self.end_if_done(id);
    }

    /// Ends a task without a winner.
    pub(super) fn exhaust(&mut self, task: TaskKey, verdict: Verdict) {
        self.cancel_outstanding(task);
        let TaskKey { job: id, index } = task;
        let Some(job) = self.jobs.get_mut(&id) else { return };
        let Some(tally) = job.tallies.get_mut(index) else { return };
        assert!(tally.is_open(), "a task has one verdict");
        self.settlement.clear_holders(task, tally);
        tally.state = TallyState::Exhausted(verdict.clone());
        job.vacancies.remove(index);
        self.record_verdict(task, verdict);
        self.jobs.queue_for_eviction(task);
    }

    /// Records and announces a verdict.
    fn record_verdict(&mut self, task: TaskKey, verdict: Verdict) {
        self.close_failures(task);
        let TaskKey { job: id, index } = task;
        let Some(job) = self.jobs.get_mut(&id) else { return };
        let Some(tally) = job.tally(index) else { return };
        assert!(!job.is_settled(index), "a settled task gets no second verdict");
        assert!(!job.state.is_over(), "a finished job gets no verdict");
        let decided = tally.to_record(task, job.policy(), verdict.clone());
        job.decided += 1;
        if let Some(digest) = verdict.accepted() {
            job.note_accepted(index, digest);
        }
        job.open_disputes -= u64::from(decided.disputed);
        // A unanimous vote cannot worsen any worker's standing.
        let is_unanimous = !decided.disputed && decided.equivocations.is_empty();
        self.append(Record::Decided(decided));
        self.count_for_units(task, None);
        for (worker, replica) in self.jobs.tally(task).into_iter().flat_map(Tally::voters) {
            // The ballot is now recorded, so its worker need not resend it.
            self.outputs.push_back(Output::Counted { worker, replica });
            self.suspects.extend((!is_unanimous).then_some((worker, Some(id))));
        }
        self.jobs.close_later(task);
        self.outputs.push_back(Output::Announce { job: id, index, verdict });
    }

    /// Lets outstanding replicas finish after a verdict, so that late dissenters are identified and
    /// corrected.
    ///
    /// The value is announced at the verdict. Late ballots are then awaited for a tenth of the time that the
    /// task took, but at least a second, and the remaining replicas are cancelled. A job finishes when it has
    /// no outstanding replicas. A question finishes at its verdict, although its late ballots get the same
    /// grace period.
    fn let_finish(&mut self, task: TaskKey, now_ms: u64) {
        let waits_for_all = self.config.awaits_all_workers;
        let Some(job) = self.jobs.get(&task.job) else { return };
        let Some(tally) = job.tally(task.index) else { return };
        // Light tasks queue at their workers, so cancel these replicas if other tasks of the job need
        // workers.
        let frees_workers = tally.terms().weight == Weight::Light && job.wants_workers() && !waits_for_all;
        // Embedded workers take turns at long arithmetic, so a replica that has waited for the others would only begin now.
        let takes_turns =
            self.config.electorate_closed && tally.terms().is_long_arithmetic() && !waits_for_all;
        let has_waited =
            |issued: &IssuedReplica| issued.permille() == Some(0) && issued.age_ms(now_ms) >= WAITED_MS_MIN;
        // The further replicas of a long task are costly, so they go on only if they are expected in time.
        let grace_ms = tally.closes_at_ms(now_ms) - now_ms;
        let is_lean = tally.is_lean();
        let is_in_time = |issued: &IssuedReplica| {
            issued.progress.whole_ms().is_some() && issued.progress.left_ms(now_ms) <= grace_ms
        };
        // Audits are always cancelled, because they yield no value.
        self.cancel_where(task, |issued| {
            frees_workers
                || issued.audit.is_some()
                || takes_turns && has_waited(issued)
                || is_lean && !is_in_time(issued)
        });
        let Some(job) = self.jobs.get_mut(&task.job) else { return };
        if job.tally(task.index).is_none_or(|tally| tally.outstanding().next().is_none()) {
            return;
        }
        job.late.insert(task.index);
        if !waits_for_all {
            self.jobs.set_close_timer(task, now_ms);
        }
    }

    /// Ends the grace period for late ballots on a decided task.
    pub(super) fn on_close_timer(&mut self, task: TaskKey) {
        let decision = self.jobs.tally(task).and_then(|tally| tally.decision());
        // Do not cancel replicas that are recomputing a missing outcome.
        if !decision.is_some_and(|decision| decision.rerun && !decision.held) {
            self.cancel_outstanding(task);
        }
        self.jobs.close(task);
        self.end_if_done(task.job);
    }

    /// Ends a job once all tasks are decided, no outcome is still to be fetched, no stage follows, and no replica,
    /// correction or objection is pending.
    pub(super) fn end_if_done(&mut self, id: JobId) {
        if self.jobs.get(&id).is_some_and(Job::begins_stage) {
            self.schedule.add(id, &self.jobs);
        }
        if self.jobs.inquiries.holds_job(id) {
            return;
        }
        let Some(job) = self.jobs.get_mut(&id) else { return };
        if job.state.is_over() || !job.all_decided() {
            return;
        }
        if !job.unheld.is_empty() {
            return;
        }
        if job.growth == Growth::Possible {
            job.growth = Growth::Planning;
            self.outputs.push_back(Output::PlanStage { job: id });
        }
        if job.growth == Growth::Planning {
            return;
        }
        // A question does not wait for late ballots.
        if job.correcting > 0 || !(job.late.is_empty() || job.is_question()) {
            job.state = JobState::Correcting;
            return;
        }
        let state = if self.state.job(id).is_some_and(|facts| facts.unaccepted == 0) && job.lost.is_empty() {
            JobState::Reconciled
        } else {
            JobState::Incomplete
        };
        self.end_job(id, state);
    }

    pub(super) fn end_job(&mut self, id: JobId, state: JobState) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        assert!(state.is_over() && !job.state.is_over(), "a job ends once");
        job.end(state);
        self.append(Record::Over { job: id, state });
        self.outputs.push_back(Output::JobOver { job: id, state });
        self.retain_finished(id);
    }

    pub(super) fn abandon(&mut self, id: JobId) -> Result<(), Rejected> {
        let open = self.jobs.inquiries.of_job(id).next();
        if let Some((task, difference)) = open.map(|it| (task_of(&it.replica()), it.difference.clone())) {
            self.void(task, &difference, Vec::new(), JobState::Abandoned);
            return Ok(());
        }
        self.drop_speculative(id, None);
        let job = self.jobs.get_mut(&id).ok_or(Rejected::UnknownJob(id))?;
        if job.state.is_over() {
            return Ok(());
        }
        job.vacancies.clear();
        let tasks: Vec<_> = job.tallies.iter().map(|(index, tally)| (index, tally.is_open())).collect();
        for (index, is_open) in tasks {
            if is_open {
                self.exhaust(TaskKey { job: id, index }, Verdict::Undecided);
            } else {
                self.cancel_outstanding(TaskKey { job: id, index });
            }
        }
        self.end_job(id, JobState::Abandoned);
        Ok(())
    }

    /// Retains a finished job for late ballots, and evicts the oldest job of the same kind if there are too
    /// many.
    pub(super) fn retain_finished(&mut self, id: JobId) {
        self.schedule.remove(id, &self.jobs);
        for evicted in self.jobs.retain_finished(id) {
            let late = self.jobs.get(&evicted).map_or_default(|job| job.late.clone());
            for index in late {
                self.cancel_outstanding(TaskKey { job: evicted, index });
            }
            if let Some(job) = self.jobs.remove(&evicted) {
                self.settlement.remove_job(evicted, &job, &mut self.roster);
            }
        }
    }

    /// Returns the proof of an accepted task: the ballots that were counted before the verdict. Returns
    /// `None` for a settled task, because only the ledger has its ballots.
    pub fn certificate(&self, id: JobId, index: u64) -> Option<TaskCertificate> {
        let tally = self.jobs.tally(TaskKey { job: id, index })?;
        let accepted = tally.decision()?.accepted;
        let ballots = tally.timely().cloned();
        let audits = tally.audits().iter().filter(|cast| !cast.late).map(|cast| cast.ballot.signed().clone());
        let quorum = tally.rules().acceptance.quorum;
        Some(TaskCertificate::of(
            AcceptedTask { job: id, index, task: tally.terms().id, accepted, quorum },
            ballots,
            audits,
        ))
    }
}
