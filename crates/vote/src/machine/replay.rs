//! After a crash: the machine is made again from what it had recorded, and goes on from there.
//!
//! [`Machine::replay`] takes the ledger's entries in their order, then [`Machine::resume`] starts the clock. What was
//! decided stays decided. Tasks that were open are leased anew: what was not recorded was told to nobody. Dissenters
//! that had not acknowledged are told when they come back, and accepted outcomes that are not held any more are fetched
//! from those who voted for them; only when none of them comes back is a replica run again.

use record::{
    ledger::{Decided, Enrolment, Entry, Record, Submitted},
    standing::Quarantined,
    verdict::Verdict,
};
use wire::{
    ballot::{AuthenticBallot, CountedBallot},
    digest::Digest,
    identity::NodeId,
    names::JobId,
    status::JobState,
};

use super::Machine;
use crate::{
    input::{TaskKey, Tasks},
    jobs::{Job, task_of},
    tally::{Correction, Effect, Tally},
};

/// The first replica of a task is numbered at most so after a restart: two lives have the same numbers so rarely.
const FIRST_NUMBER_MAX: u64 = 1 << 31;

/// An entry that cannot follow those before it; the ledger was not written by this program, or is damaged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReplayError {
    /// The entry names a job that no entry before it submits.
    #[error("an entry is about job {0}, which was never submitted")]
    UnknownJob(JobId),
    /// A job is submitted twice.
    #[error("job {0} is submitted twice")]
    DuplicateJob(JobId),
    /// The job's text no longer gives a plan with tasks.
    #[error("job {0} cannot be planned any more")]
    Unplannable(JobId),
    /// The plan has no such task, or another one in its place.
    #[error("job {job} has no task number {index} with the id that is recorded")]
    UnknownTask { job: JobId, index: u64 },
    /// A task is decided twice, or something about its verdict comes before the verdict.
    #[error("task {index} of job {job} is decided twice, or spoken of before it is decided")]
    OutOfOrder { job: JobId, index: u64 },
    /// A job ends twice, or in a state that is no end.
    #[error("job {0} ends twice, or in a state that is no end")]
    WrongEnd(JobId),
}

impl Machine {
    /// Takes in an entry of the ledger. `tasks` plans a job that the entry submits; `holds` says which accepted outcomes
    /// the driver still has.
    ///
    /// # Errors
    /// [`ReplayError`] when the entry cannot follow those before it; the machine is then of no use.
    pub fn replay(
        &mut self,
        entry: &Entry,
        tasks: impl FnOnce(&Submitted) -> Option<Box<dyn Tasks>>,
        holds: impl Fn(JobId, &Digest) -> bool,
    ) -> Result<(), ReplayError> {
        match &entry.record {
            // Who may come in, who is listed, which results are kept and what else is agreed on is no matter of the vote; what only
            // old ledgers have decides nothing.
            Record::Founded { .. }
            | Record::Revoked { .. }
            | Record::ClientEnrolled { .. }
            | Record::Removed { .. }
            | Record::Forgotten { .. }
            | Record::Agreed(_)
            | Record::Noted { .. }
            | Record::Tested(_)
            | Record::Located(_)
            | Record::SealBroken(_) => Ok(()),
            Record::Enrolled(enrolment) => {
                let Enrolment { worker, operator, engines, .. } = enrolment.clone();
                self.roster.enrol(worker, operator, engines);
                Ok(())
            }
            Record::Submitted(submitted) => {
                let job = submitted.job;
                if self.jobs.get(&job).is_some() {
                    return Err(ReplayError::DuplicateJob(job));
                }
                let tasks = tasks(submitted).filter(|tasks| tasks.count() > 0);
                let tasks = tasks.ok_or(ReplayError::Unplannable(job))?;
                let policy = submitted.policy.clone();
                self.jobs.add(job, policy, tasks, self.config.hears_everybody, entry.at_ms);
                self.schedule.add(job, &self.jobs);
                Ok(())
            }
            Record::Decided(decided) => {
                let is_held =
                    matches!(&decided.verdict, Verdict::Accepted(digest) if holds(decided.job, digest));
                self.replay_decided(decided, is_held, entry.at_ms)
            }
            Record::Late(counted) => self.replay_late(counted),
            Record::Corrected { job, index, worker, .. } => {
                self.replay_corrected((*job, *index), *worker, entry.at_ms)
            }
            Record::Over { job, state } => self.replay_over(*job, *state, entry.at_ms),
            Record::Quarantined(quarantined) => {
                let Quarantined { worker, engine, reason, .. } = *quarantined;
                self.roster.shut_out(worker, engine, reason, entry.at_ms);
                Ok(())
            }
            Record::Readmitted { worker, engine } => {
                self.roster.end_quarantine(*worker, *engine);
                Ok(())
            }
        }
    }

    fn replay_decided(&mut self, decided: &Decided, is_held: bool, at_ms: u64) -> Result<(), ReplayError> {
        let Decided { job: id, index, .. } = *decided;
        let task = (id, index);
        let job = self.jobs.get_mut(&id).ok_or(ReplayError::UnknownJob(id))?;
        if job.tallies.contains_key(&index) || job.is_settled(index) || job.state.is_over() {
            return Err(ReplayError::OutOfOrder { job: id, index });
        }
        let terms = job.decided_terms(index, decided.task);
        let terms = terms.ok_or(ReplayError::UnknownTask { job: id, index })?;
        let rules = job.rules(&terms, 0);
        let mut tally = Tally::restored(terms, rules, decided, at_ms);
        job.disputes += u64::from(decided.disputed);
        let mut dissenters = Vec::new();
        if let Some(decision) = tally.decision_mut() {
            decision.held = is_held;
            dissenters.extend(decision.corrections.keys().copied());
            job.accepted += 1;
            job.dissents += dissenters.len() as u64;
            if !is_held {
                job.unheld.insert(index);
            }
        } else {
            job.unaccepted += 1;
        }
        let voters: Vec<NodeId> = tally.ballots().keys().copied().collect();
        let equivocators: Vec<NodeId> = tally.equivocations().keys().copied().collect();
        job.restore(index, tally);
        for finding in self.jobs.note_decided(task) {
            self.roster.note_finding(finding, None);
        }
        self.jobs.close_later(task);
        for worker in voters {
            self.roster.note_ballot(&worker, Effect::Counted);
        }
        for worker in equivocators {
            self.roster.note_ballot(&worker, Effect::Equivocated);
        }
        for worker in dissenters {
            self.owe_again(worker, task);
        }
        // Tasks that were settled before the crash are settled again: late ballots were taken on the last ones only.
        self.part(at_ms);
        Ok(())
    }

    fn owe_again(&mut self, worker: NodeId, task: TaskKey) {
        self.roster.note_dissent(&worker);
        self.settlement.owe(worker, task, &mut self.jobs, &mut self.roster);
    }

    /// A ballot after the verdict. Only the first of a worker is counted; a second one shows equivocation.
    fn replay_late(&mut self, counted: &CountedBallot) -> Result<(), ReplayError> {
        let said = &counted.ballot.ballot;
        let (task, worker) = (task_of(&said.replica), said.worker);
        let (id, index) = task;
        let Some(job) = self.jobs.get_mut(&id) else {
            // Jobs that are over are forgotten, the oldest first; a ballot may come later still.
            return Ok(());
        };
        if job.is_settled(index) {
            // It waited for its outcome then, which is held now.
            self.roster.note_ballot(&worker, Effect::Counted);
            return Ok(());
        }
        let tally = job.tallies.get_mut(&index).filter(|tally| !tally.is_open());
        let tally = tally.ok_or(ReplayError::OutOfOrder { job: id, index })?;
        let ballot = AuthenticBallot::assume_authentic(counted.ballot.clone());
        let effect = tally.cast(ballot, false, counted.compute_us);
        self.roster.note_ballot(&worker, effect);
        // A rejection is no value: its auditor is no dissenter.
        let is_value = said.audit.is_none();
        let decision = tally.decision_mut().filter(|decision| decision.accepted != said.digest);
        if let Some(decision) = decision.filter(|_| effect == Effect::Counted && is_value) {
            decision.corrections.insert(worker, Correction::Unheard);
            job.dissents += 1;
            self.owe_again(worker, task);
        }
        let finding = self.jobs.late_finding(task, said.digest, effect);
        if let Some(finding) = finding.filter(|_| is_value || effect == Effect::Equivocated) {
            self.roster.note_finding((worker, said.domain.engine, finding), None);
        }
        Ok(())
    }

    fn replay_corrected(&mut self, task: TaskKey, worker: NodeId, at_ms: u64) -> Result<(), ReplayError> {
        let (id, index) = task;
        let Some(job) = self.jobs.get_mut(&id) else { return Ok(()) };
        if job.is_settled(index) {
            job.corrections += 1;
            return Ok(());
        }
        let decision = job.tally(index).and_then(Tally::decision);
        if !decision.is_some_and(|decision| decision.corrections.contains_key(&worker)) {
            return Err(ReplayError::OutOfOrder { job: id, index });
        }
        self.settlement.acknowledged(task, &worker, &mut self.jobs, &mut self.roster, at_ms);
        self.jobs.may_part(task);
        Ok(())
    }

    fn replay_over(&mut self, id: JobId, state: JobState, at_ms: u64) -> Result<(), ReplayError> {
        let job = self.jobs.get_mut(&id).ok_or(ReplayError::UnknownJob(id))?;
        if job.state.is_over() || !state.is_over() {
            return Err(ReplayError::WrongEnd(id));
        }
        job.end(state, at_ms);
        self.keep_for_a_while(id);
        Ok(())
    }

    /// Starts the clock after the last entry.
    pub fn resume(&mut self, now_ms: u64) {
        // Workers still speak about replicas of the former life: no new one has the number of one of those.
        let first_number = u32::try_from(1 + self.schedule.draw(FIRST_NUMBER_MAX)).unwrap_or(1);
        self.jobs.number_from(first_number);
        let decided = |(id, job): (JobId, &Job)| (id, job.tallies.keys().copied().collect::<Vec<u64>>());
        let decided: Vec<_> = self.jobs.iter().map(decided).collect();
        for (id, indices) in decided {
            for index in indices {
                self.settlement.resume((id, index), &mut self.jobs, &mut self.roster, now_ms);
                // Nobody knows any more who was asked and has not answered.
                self.jobs.close((id, index));
            }
            self.end_if_done(id, now_ms);
        }
        self.roster.look_at_all();
        self.shut_out_faulty(now_ms);
    }
}
