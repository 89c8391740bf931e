//! Starts a leader from the committed state, after an election or a restart.
//!
//! Decided tasks stay decided. All others are leased again, first to the workers that show a ticket for them.
//! A decided task gets a tally only if work on
//! it remains: a dissenter has not acknowledged its correction, or the accepted outcome is missing. The
//! winners are then asked for the outcome, and it is recomputed only if none of them reconnects.

use std::collections::{BTreeMap, BTreeSet};

use record::{
    ledger::{Decided, Entry, Record},
    state::{RecentTask, State},
};
use wire::{ballot::CountedBallot, identity::NodeId, ids::JobId};

use super::Machine;
use crate::{
    input::{TaskKey, TaskTerms, Tasks},
    tally::Tally,
};

/// A leader numbers replicas from a random start below this bound, so that no ballot for an earlier leader counts.
/// With an empty ledger it starts at 0. Such a ballot may then count, but only if it answers the same lease.
const FIRST_NUMBER_MAX: u64 = 1 << 31;

/// Why a leader cannot continue a ledger.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TakeoverError {
    #[error("job {0} cannot be planned any more")]
    Unplannable(JobId),
    #[error("job {job} has no task number {index} with the id that is recorded")]
    UnknownTask { job: JobId, index: u64 },
}

/// Everything that a new leader reads from the disk.
pub struct Takeover {
    state: State,
    plans: BTreeMap<JobId, Box<dyn Tasks>>,
    unsettled: Vec<UnsettledTask>,
}

struct UnsettledTask {
    decided: Decided,
    decided_ms: u64,
    terms: TaskTerms,
    late: Vec<CountedBallot>,
    uncorrected: Vec<NodeId>,
    is_held: bool,
}

/// Replaces the plan of a finished job, whose tasks are never leased again.
struct EndedTasks {
    count: u64,
    is_question: bool,
}

impl Tasks for EndedTasks {
    fn count(&self) -> u64 {
        self.count
    }

    fn terms(&self, _: u64) -> TaskTerms {
        TaskTerms::impossible()
    }

    fn is_question(&self) -> bool {
        self.is_question
    }
}

impl Takeover {
    /// `unheld` holds the ledger positions of the verdicts whose accepted outcome is missing. `plan` returns
    /// the tasks of an open job. `entry` reads the entry at a position, or returns `None` if it is not
    /// available.
    ///
    /// # Errors
    /// Fails if `plan` or `entry` fails, or if a plan does not match the recorded verdicts.
    pub fn read<E: From<TakeoverError>>(
        state: State,
        unheld: &BTreeSet<u64>,
        mut plan: impl FnMut(JobId) -> Result<Box<dyn Tasks>, E>,
        mut entry: impl FnMut(u64) -> Result<Option<Entry>, E>,
    ) -> Result<Self, E> {
        let mut plans = BTreeMap::new();
        let mut positions = unheld.clone();
        let mut unsettled = Vec::new();
        for (id, job) in state.jobs() {
            let Some(votes) = &job.votes else { continue };
            let uncorrected = votes.recent.values().filter(|task| task.uncorrected().next().is_some());
            positions.extend(uncorrected.map(|task| task.position));
            if job.end.is_none() {
                plans.insert(id, plan(id)?);
                // Reading one verdict back shows whether this version cuts the job into the same tasks.
                positions.extend(votes.recent.last_key_value().map(|(_, task)| task.position));
            }
        }
        for position in positions {
            let Some(Entry { at_ms: decided_ms, record: Record::Decided(decided) }) = entry(position)? else {
                continue;
            };
            let Decided { job, index, task: id, .. } = decided;
            let votes = state.job(job).and_then(|job| job.votes.as_ref());
            let Some(votes) = votes.filter(|votes| votes.decided.contains(index)) else { continue };
            let terms = match plans.get(&job) {
                Some(tasks) => {
                    (index < tasks.count()).then(|| tasks.terms(index)).filter(|terms| terms.id == id)
                }
                None => Some(TaskTerms {
                    id,
                    audits: job::task::AuditMethod::SampledItems,
                    ..TaskTerms::impossible()
                }),
            };
            let terms = terms.ok_or(TakeoverError::UnknownTask { job, index })?;
            let recent = votes.recent.get(&index);
            let mut late = Vec::new();
            for position in recent.into_iter().flat_map(RecentTask::late_positions) {
                if let Some(Entry { record: Record::Late(counted), .. }) = entry(position)? {
                    late.push(counted);
                }
            }
            let uncorrected = recent.into_iter().flat_map(RecentTask::uncorrected).collect();
            let is_held = !unheld.contains(&position);
            unsettled.push(UnsettledTask { decided, decided_ms, terms, late, uncorrected, is_held });
        }
        Ok(Self { state, plans, unsettled })
    }
}

impl Machine {
    /// Continues an existing ledger. The machine must be newly created.
    pub fn take_over(&mut self, takeover: Takeover, now_ms: u64) {
        let Takeover { state, mut plans, unsettled } = takeover;
        self.state = state;
        self.now_ms = now_ms;
        if self.state.members().workers.is_empty() && self.state.jobs().next().is_none() {
            return;
        }
        self.jobs.set_first_number(u32::try_from(1 + self.schedule.draw(FIRST_NUMBER_MAX)).unwrap_or(1));
        self.roster.restore(&self.state, now_ms);
        self.screenings.note_takeover(now_ms);

        let mut jobs: Vec<_> =
            self.state.jobs().filter_map(|(id, job)| Some((id, job, job.votes.as_ref()?))).collect();
        jobs.sort_by_key(|(_, job, _)| job.position);
        let mut ended = BTreeMap::new();
        for (id, facts, votes) in jobs {
            let ended_tasks =
                || Box::new(EndedTasks { count: facts.decided(), is_question: facts.is_question }) as _;
            let tasks = plans.remove(&id).unwrap_or_else(ended_tasks);
            // An earlier leader's clock may have been ahead.
            let submitted_ms = facts.submitted_ms.min(now_ms);
            let job =
                self.jobs.add(id, votes.policy.clone(), tasks, self.config.awaits_all_workers, submitted_ms);
            job.restore(votes.decided.clone(), facts.decided());
            job.superfluous = facts.notes.superfluous;
            if let Some(end) = facts.end {
                job.end(end.state);
                ended.insert(end.position, id);
            }
            self.schedule.add(id, &self.jobs);
        }
        for task in unsettled {
            self.restore_task(task, now_ms);
        }
        for id in ended.into_values() {
            self.retain_finished(id);
        }
        for id in self.jobs.iter().map(|(id, _)| id).collect::<Vec<_>>() {
            self.restore_objections(id);
            self.start_screening(id);
            self.end_if_done(id);
        }
        self.steer_screenings();
        self.begin_roll_call();
        // The previous leader may have crashed between a verdict and the resulting quarantine.
        self.suspects.extend(self.state.standings().iter().map(|(worker, _)| (*worker, None)));
        self.quarantine_faulty(now_ms);
    }

    fn restore_task(&mut self, unsettled: UnsettledTask, now_ms: u64) {
        let UnsettledTask { decided, decided_ms, terms, late, uncorrected, is_held } = unsettled;
        let task = TaskKey { job: decided.job, index: decided.index };
        let Some(job) = self.jobs.get_mut(&decided.job) else { return };
        let rules = job.rules(&terms, 0);
        let mut tally = Tally::restored(terms, rules, &decided, decided_ms.min(now_ms), late, &uncorrected);
        if let Some(decision) = tally.decision_mut() {
            decision.held = is_held;
            job.unheld.extend((!is_held).then_some(decided.index));
        }
        job.unsettle(decided.index, tally);
        for worker in uncorrected {
            self.settlement.add_pending(worker, task, &mut self.jobs, &mut self.roster);
        }
        self.settlement.resume(task, &mut self.jobs, &mut self.roster, now_ms);
        // The leases were lost with the previous leader, so no late ballots are awaited.
        self.jobs.close(task);
    }
}
