//! Does the work that follows a verdict: fetches the accepted outcome from a winner, and sends corrections to
//! dissenters until they acknowledge them.

use std::collections::{BTreeMap, BTreeSet};

use wire::{digest::Digest, identity::NodeId, ids::JobId};

use crate::{
    input::{Output, OutputQueue, Rejected, TaskKey},
    jobs::{Job, Jobs},
    roster::WorkerRoster,
    tally::{Correction, Tally},
};

/// The maximum number of unacknowledged corrections per worker. Further ones evict an existing one.
const PENDING_CORRECTIONS_MAX: usize = 4096;
/// How long the winners have to reconnect before their outcome is lost. Embedded workers all do so when a card opens.
const RECONNECT_MS: u64 = 5000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SettlementTimer {
    /// The deadline for a dissenter's acknowledgement.
    Correction(TaskKey, NodeId),
    /// The deadline for the holders of the accepted outcome to reconnect.
    Outcome(TaskKey),
}

/// Tracks the outcomes that are still to be fetched and the corrections that are still unacknowledged.
#[derive(Debug, Default)]
pub(crate) struct Settlement {
    /// Workers that have an accepted outcome or audit evidence that the driver lacks. They are asked for it
    /// when they reconnect.
    holders: BTreeSet<(NodeId, JobId, u64)>,
    /// The unacknowledged corrections of each worker. They are resent when the worker reconnects.
    pending: BTreeMap<NodeId, BTreeSet<TaskKey>>,
    timers: BTreeSet<(u64, SettlementTimer)>,
}

fn set_correction(
    jobs: &mut Jobs,
    roster: &mut WorkerRoster,
    task: TaskKey,
    worker: &NodeId,
    next: Correction,
) {
    if jobs.set_correction(task, worker, next) {
        roster.caught_up(worker, task);
    }
}

fn correction(jobs: &Jobs, task: TaskKey, worker: &NodeId) -> Option<Correction> {
    jobs.tally(task)?.decision()?.corrections.get(worker).copied()
}

impl Settlement {
    pub(crate) fn next_timer_ms(&self) -> Option<u64> {
        self.timers.first().map(|(at_ms, _)| *at_ms)
    }

    pub(crate) fn take_timer(&mut self) -> Option<SettlementTimer> {
        self.timers.pop_first().map(|(_, due)| due)
    }

    pub(crate) fn timers(&self) -> usize {
        self.timers.len()
    }

    pub(crate) fn pending_corrections(&self) -> usize {
        self.pending.values().map(BTreeSet::len).sum()
    }

    pub(crate) fn has_pending(&self, worker: &NodeId) -> bool {
        self.pending.contains_key(worker)
    }

    /// Requests the accepted outcome from a present winner that has not been asked yet. If there is no such
    /// winner, marks the task to be recomputed and returns `false`.
    pub(crate) fn fetch(
        &mut self,
        task: TaskKey,
        jobs: &mut Jobs,
        roster: &WorkerRoster,
        outputs: &mut OutputQueue,
    ) -> bool {
        let TaskKey { job: id, index } = task;
        let Some(tally) = jobs.tally_mut(task) else { return true };
        let winners: Vec<NodeId> = tally.winners().collect();
        let Some(decision) = tally.decision_mut() else { return true };
        self.holders.extend(winners.iter().map(|worker| (*worker, id, index)));
        let next =
            winners.into_iter().find(|worker| !decision.asked.contains(worker) && roster.is_present(worker));
        if let Some(worker) = next {
            decision.asked.insert(worker);
            decision.fetching.push(worker);
            outputs.push_back(Output::Fetch { worker, job: id, index, digest: decision.accepted });
        } else {
            decision.rerun = true;
        }
        next.is_some()
    }

    /// Returns whether an outcome that nobody can recompute may still arrive: a fetch of it runs, or its winners still have
    /// time to reconnect. That time begins with the first call that finds no fetch.
    pub(crate) fn awaits_outcome(&mut self, task: TaskKey, jobs: &mut Jobs, now_ms: u64) -> bool {
        let Some(decision) = jobs.tally_mut(task).and_then(Tally::decision_mut) else { return false };
        if !decision.fetching.is_empty() {
            return true;
        }
        let lost_from_ms = *decision.lost_from_ms.get_or_insert_with(|| {
            let deadline_ms = now_ms.saturating_add(RECONNECT_MS);
            self.timers.insert((deadline_ms, SettlementTimer::Outcome(task)));
            deadline_ms
        });
        now_ms < lost_from_ms
    }

    /// Notes that a worker may hold a task's outcome or evidence, so that it is asked when it reconnects.
    pub(crate) fn add_holder(&mut self, worker: NodeId, TaskKey { job: id, index }: TaskKey) {
        self.holders.insert((worker, id, index));
    }

    /// Returns the tasks whose missing outcome or evidence this worker may hold.
    pub(crate) fn held_by(&self, worker: NodeId) -> Vec<TaskKey> {
        let first = (worker, JobId([0; 16]), 0);
        let expected = self.holders.range(first..).take_while(|(holder, ..)| *holder == worker);
        expected.map(|(_, id, index)| TaskKey { job: *id, index: *index }).collect()
    }

    pub(crate) fn remove_holder(&mut self, worker: NodeId, TaskKey { job: id, index }: TaskKey) {
        self.holders.remove(&(worker, id, index));
    }

    pub(crate) fn clear_holders(&mut self, task: TaskKey, tally: &Tally) {
        for worker in tally.ballots().keys().chain(tally.equivocations().keys()) {
            self.remove_holder(*worker, task);
        }
    }

    /// Marks the accepted outcome as held and sends corrections to the dissenters. Returns whether the task
    /// was being recomputed.
    pub(crate) fn mark_held(
        &mut self,
        task: TaskKey,
        jobs: &mut Jobs,
        roster: &mut WorkerRoster,
        outputs: &mut OutputQueue,
        now_ms: u64,
    ) -> bool {
        let TaskKey { job: id, index } = task;
        let Some(job) = jobs.get_mut(&id) else { return false };
        job.unheld.remove(&index);
        job.lost.remove(&index);
        job.vacancies.remove(index);
        let Some(tally) = job.tallies.get_mut(index) else { return false };
        self.clear_holders(task, tally);
        let Some(decision) = tally.decision_mut().filter(|decision| !decision.held) else { return false };
        decision.held = true;
        let was_rerun = decision.rerun;
        let dissenters: Vec<NodeId> = decision.corrections.keys().copied().collect();
        for worker in dissenters {
            self.correct(task, worker, jobs, roster, outputs, now_ms);
        }
        jobs.reconcile(task);
        was_rerun
    }

    /// Marks the accepted outcome as lost, because no worker can deliver it.
    pub(crate) fn mark_lost(&mut self, task: TaskKey, jobs: &mut Jobs, roster: &mut WorkerRoster) {
        let TaskKey { job: id, index } = task;
        let Some(job) = jobs.get_mut(&id) else { return };
        job.vacancies.remove(index);
        if job.unheld.remove(&index) {
            job.lost.insert(index);
        }
        let Some(tally) = job.tallies.get(index) else { return };
        self.clear_holders(task, tally);
        let decision = tally.decision();
        let dissenters: Vec<NodeId> =
            decision.map_or_default(|decision| decision.corrections.keys().copied().collect());
        for worker in dissenters {
            set_correction(jobs, roster, task, &worker, Correction::Undelivered);
        }
        jobs.queue_for_eviction(task);
    }

    /// Sends a correction to a dissenter if it is present.
    fn correct(
        &mut self,
        task: TaskKey,
        worker: NodeId,
        jobs: &mut Jobs,
        roster: &mut WorkerRoster,
        outputs: &mut OutputQueue,
        now_ms: u64,
    ) {
        let TaskKey { job: id, index } = task;
        let Some(job) = jobs.get(&id) else { return };
        let deadline_ms = now_ms + job.policy.lease_ms;
        let Some(tally) = job.tally(index) else { return };
        let Some(accepted) = tally.decision().map(|decision| decision.accepted) else { return };
        let Some(replica) = tally.ballots().get(&worker).map(|cast| cast.ballot.ballot().replica) else {
            return;
        };
        if roster.is_present(&worker) {
            outputs.push_back(Output::Correct { worker, replica, accepted });
            self.timers.insert((deadline_ms, SettlementTimer::Correction(task, worker)));
            set_correction(jobs, roster, task, &worker, Correction::Sent { deadline_ms });
        } else {
            set_correction(jobs, roster, task, &worker, Correction::Undelivered);
        }
    }

    /// Adds a pending correction. If the worker then has more than [`PENDING_CORRECTIONS_MAX`], one of them is dropped.
    pub(crate) fn add_pending(
        &mut self,
        worker: NodeId,
        task: TaskKey,
        jobs: &mut Jobs,
        roster: &mut WorkerRoster,
    ) {
        let pending = self.pending.entry(worker).or_default();
        pending.insert(task);
        if pending.len() <= PENDING_CORRECTIONS_MAX {
            return;
        }
        let Some(task) = pending.pop_first() else { return };
        set_correction(jobs, roster, task, &worker, Correction::Undelivered);
        if let Some(decision) = jobs.tally_mut(task).and_then(Tally::decision_mut) {
            decision.corrections.remove(&worker);
        }
        jobs.queue_for_eviction(task);
    }

    fn remove_pending(&mut self, worker: &NodeId, task: &TaskKey) {
        if let Some(pending) = self.pending.get_mut(worker) {
            pending.remove(task);
            if pending.is_empty() {
                self.pending.remove(worker);
            }
        }
    }

    /// Handles a dissenting ballot that arrived after the verdict. Its worker is corrected like any other
    /// dissenter.
    pub(crate) fn dissent(
        &mut self,
        task: TaskKey,
        worker: NodeId,
        jobs: &mut Jobs,
        roster: &mut WorkerRoster,
        outputs: &mut OutputQueue,
        now_ms: u64,
    ) {
        let TaskKey { job: id, index } = task;
        let Some(job) = jobs.get_mut(&id) else { return };
        let Some(decision) = job.tallies.get_mut(index).and_then(|tally| tally.decision_mut()) else {
            return;
        };
        let is_held = decision.held;
        decision.corrections.insert(worker, Correction::Waiting);
        job.correcting += 1;
        self.add_pending(worker, task, jobs, roster);
        if is_held {
            self.correct(task, worker, jobs, roster, outputs, now_ms);
        }
    }

    /// Records that a dissenter now holds the accepted outcome. Returns `false` for a duplicate
    /// acknowledgement.
    ///
    /// # Errors
    /// Returns [`Rejected`] if the worker has no correction for this task, or if the digest is not the
    /// accepted one.
    pub(crate) fn acknowledge(
        &mut self,
        task: TaskKey,
        worker: NodeId,
        digest: Digest,
        jobs: &mut Jobs,
        roster: &mut WorkerRoster,
        now_ms: u64,
    ) -> Result<bool, Rejected> {
        let TaskKey { job: id, index } = task;
        // The leases are unknown after a restart, so check only that the worker dissented.
        let job = jobs.get(&id).ok_or(Rejected::UnknownJob(id))?;
        let tally = job.tally(index).ok_or(Rejected::UnknownTask { job: id, index })?;
        let decision = tally.decision().filter(|decision| decision.accepted == digest);
        match decision.and_then(|decision| decision.corrections.get(&worker)) {
            None => return Err(Rejected::WrongAcknowledgement(worker)),
            Some(Correction::Acknowledged(_)) => return Ok(false),
            Some(_) => {}
        }
        set_correction(jobs, roster, task, &worker, Correction::Acknowledged(now_ms));
        self.remove_pending(&worker, &task);
        jobs.reconcile(task);
        Ok(true)
    }

    /// Stops waiting for an acknowledgement whose deadline has passed. Returns whether the correction
    /// expired.
    pub(crate) fn expire_correction(
        task: TaskKey,
        worker: &NodeId,
        jobs: &mut Jobs,
        roster: &mut WorkerRoster,
        now_ms: u64,
    ) -> bool {
        let is_over = matches!(correction(jobs, task, worker),
            Some(Correction::Sent { deadline_ms }) if deadline_ms <= now_ms);
        if is_over {
            set_correction(jobs, roster, task, worker, Correction::Undelivered);
        }
        is_over
    }

    /// Stops waiting for the acknowledgements of an absent worker. Returns the tasks on which it has pending
    /// corrections.
    pub(crate) fn leave(
        &mut self,
        worker: &NodeId,
        jobs: &mut Jobs,
        roster: &mut WorkerRoster,
    ) -> Vec<TaskKey> {
        let tasks: Vec<TaskKey> = self.pending.get(worker).into_iter().flatten().copied().collect();
        for task in &tasks {
            if let Some(Correction::Sent { .. }) = correction(jobs, *task, worker) {
                set_correction(jobs, roster, *task, worker, Correction::Undelivered);
            }
        }
        tasks
    }

    /// Resends the pending corrections to a worker that has returned. They take precedence over new leases.
    pub(crate) fn resend_corrections(
        &mut self,
        worker: NodeId,
        jobs: &mut Jobs,
        roster: &mut WorkerRoster,
        outputs: &mut OutputQueue,
        now_ms: u64,
    ) {
        let tasks: Vec<TaskKey> = self.pending.get(&worker).into_iter().flatten().copied().collect();
        for task in tasks {
            let decision = jobs.tally(task).and_then(Tally::decision);
            if decision.is_some_and(|decision| decision.held) {
                self.correct(task, worker, jobs, roster, outputs, now_ms);
                if let Some(Correction::Sent { .. }) = correction(jobs, task, &worker) {
                    roster.catch_up(&worker, task);
                }
            }
        }
    }

    /// Resumes a decided task after a restart, and sets deadlines for a missing outcome and for
    /// unacknowledged corrections.
    pub(crate) fn resume(&mut self, task: TaskKey, jobs: &mut Jobs, roster: &mut WorkerRoster, now_ms: u64) {
        let TaskKey { job: id, index } = task;
        let Some(job) = jobs.get_mut(&id) else { return };
        let is_over = job.state.is_over();
        let deadline_ms = now_ms.saturating_add(job.policy.lease_ms);
        let Some(tally) = job.tallies.get_mut(index) else { return };
        let winners: Vec<NodeId> = tally.winners().collect();
        let Some(decision) = tally.decision_mut() else { return };
        if decision.held {
            job.unheld.remove(&index);
        } else if is_over {
            job.unheld.remove(&index);
            job.lost.insert(index);
        } else {
            // Each winner is asked when it reconnects.
            self.holders.extend(winners.iter().map(|worker| (*worker, id, index)));
            decision.asked.extend(winners);
            self.timers.insert((deadline_ms, SettlementTimer::Outcome(task)));
        }
        let is_undelivered = |correction: &Correction| *correction == Correction::Undelivered && !is_over;
        let undelivered: Vec<NodeId> = decision
            .corrections
            .iter()
            .filter(|(_, correction)| is_undelivered(correction))
            .map(|(worker, _)| *worker)
            .collect();
        for worker in undelivered {
            set_correction(jobs, roster, task, &worker, Correction::Sent { deadline_ms });
            self.timers.insert((deadline_ms, SettlementTimer::Correction(task, worker)));
        }
        jobs.reconcile(task);
    }

    /// Drops all pending fetches and corrections of an evicted job.
    pub(crate) fn remove_job(&mut self, id: JobId, job: &Job, roster: &mut WorkerRoster) {
        for (index, tally) in job.tallies.iter() {
            let task = TaskKey { job: id, index };
            for worker in tally.decision().into_iter().flat_map(|decision| decision.corrections.keys()) {
                self.remove_pending(worker, &task);
                roster.caught_up(worker, task);
            }
            self.clear_holders(task, tally);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        fixtures::{self, JOB, cast, digest, lease, worker},
        tally::{Decision, TallyState},
    };

    const TASK: TaskKey = TaskKey { job: JOB, index: 0 };

    /// Workers 0 and 1 have outvoted worker 2. The outcome has not been fetched yet.
    fn decided() -> (Settlement, Jobs, WorkerRoster) {
        let mut settlement = Settlement::default();
        let mut jobs = fixtures::jobs(1);
        let mut roster = fixtures::roster(3);
        let replicas: Vec<_> = (0..3).map(|number| lease(&mut jobs, &mut roster, number)).collect();
        for (number, answer) in (0..).zip(["right", "right", "wrong"]) {
            cast(&mut jobs, &mut roster, number, replicas[usize::from(number)], digest(answer));
        }
        let job = jobs.get_mut(&JOB).unwrap();
        job.decided = 1;
        job.correcting = 1;
        job.unheld.insert(0);
        jobs.tally_mut(TASK).unwrap().state = TallyState::Decided(Decision {
            accepted: digest("right"),
            decided_ms: 0,
            held: false,
            corrections: BTreeMap::from([(worker(2), Correction::Waiting)]),
            asked: BTreeSet::new(),
            fetching: Vec::new(),
            lost_from_ms: None,
            rerun: false,
        });
        settlement.add_pending(worker(2), TASK, &mut jobs, &mut roster);
        (settlement, jobs, roster)
    }

    #[test]
    fn each_winner_is_asked_once_for_the_outcome_and_then_it_is_recomputed() {
        let (mut settlement, mut jobs, roster) = decided();
        let mut outputs = OutputQueue::new();
        while settlement.fetch(TASK, &mut jobs, &roster, &mut outputs) {}
        let asked: BTreeSet<_> = outputs
            .iter()
            .map(|output| match output {
                Output::Fetch { worker, digest: wanted, .. } if *wanted == digest("right") => *worker,
                other => panic!("{other:?} does not fetch the accepted outcome"),
            })
            .collect();
        assert_eq!((outputs.len(), asked), (2, BTreeSet::from([worker(0), worker(1)])));
        assert!(jobs.tally(TASK).unwrap().decision().unwrap().rerun);
        assert_eq!(settlement.held_by(worker(0)), [TASK], "a winner is asked again when it reconnects");
    }

    #[test]
    fn a_dissenter_is_corrected_once_the_outcome_is_held_and_its_acknowledgement_reconciles_the_task() {
        let (mut settlement, mut jobs, mut roster) = decided();
        let mut outputs = OutputQueue::new();
        settlement.mark_held(TASK, &mut jobs, &mut roster, &mut outputs, 5);
        let output = outputs.pop_front();
        assert!(matches!(output, Some(Output::Correct { worker: id, .. }) if id == worker(2)), "{output:?}");
        assert!(outputs.is_empty() && settlement.has_pending(&worker(2)));

        let mut answer = |number, text| {
            settlement.acknowledge(TASK, worker(number), digest(text), &mut jobs, &mut roster, 9)
        };
        assert!(
            answer(2, "wrong").is_err() && answer(0, "right").is_err(),
            "a wrong digest or a wrong worker is rejected"
        );
        assert_eq!((answer(2, "right"), answer(2, "right")), (Ok(true), Ok(false)));
        assert!(!settlement.has_pending(&worker(2)));
        assert_eq!(jobs.get(&JOB).unwrap().correcting, 0);
        assert!(matches!(jobs.tally(TASK).unwrap().state(), TallyState::Reconciled(_)));
    }

    #[test]
    fn an_absent_dissenter_does_not_block_the_job_and_is_corrected_when_it_returns() {
        let (mut settlement, mut jobs, mut roster) = decided();
        let mut outputs = OutputQueue::new();
        settlement.mark_held(TASK, &mut jobs, &mut roster, &mut outputs, 5);
        assert!(
            !Settlement::expire_correction(TASK, &worker(2), &mut jobs, &mut roster, 6),
            "the deadline has not passed"
        );
        let due_ms = settlement.next_timer_ms().expect("the correction has a deadline");
        assert!(Settlement::expire_correction(TASK, &worker(2), &mut jobs, &mut roster, due_ms));
        assert_eq!((jobs.get(&JOB).unwrap().correcting, settlement.pending_corrections()), (0, 1));

        outputs.clear();
        settlement.resend_corrections(worker(2), &mut jobs, &mut roster, &mut outputs, due_ms + 1);
        assert!(matches!(outputs.pop_front(), Some(Output::Correct { .. })));
        assert_eq!(settlement.leave(&worker(2), &mut jobs, &mut roster), [TASK]);
        assert_eq!((jobs.get(&JOB).unwrap().correcting, settlement.pending_corrections()), (0, 1));
    }
}
