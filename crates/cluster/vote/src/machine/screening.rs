//! Runs screenings: jobs whose tasks each ask one worker, their *addressee*, for a report about itself.
//!
//! A screening bypasses the schedule. All its tasks are opened at once, and each is leased to its addressee whenever
//! that worker connects. Only the tally knows of such a lease: it takes no slot, is charged to no share, and neither
//! expires nor ends with the connection. The screening's own deadlines bound it instead:
//!
//! | time | what happens |
//! |---|---|
//! | submission + `duration_ms` | the workers are told to finish |
//! | `wait_ms` later | tasks without a report fail, and reports that have not been fetched are lost |
//!
//! The operator's request, or the first report of an idle screening, brings both forward. The request is not in the
//! ledger, so a new leader does not know of it. A screening also ends once it only waits for workers that are
//! disconnected and have had time to return.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use job::{capability::Lack, screening::ScreeningPeriod};
use record::verdict::Verdict;
use wire::{
    ballot::ReplicaId, domain::Engine, formula::Formula, identity::NodeId, ids::JobId,
    message::ScreeningOrder, status::JobProgress,
};

use super::Machine;
use crate::{
    input::{Output, Rejected, TaskKey},
    jobs::{Job, Jobs},
    roster::Worker,
    tally::{Interruption, Placement, Tally},
};

/// An idle screening resumes when no other job has had a lease for this time.
const QUIET_MS: u64 = 1000;
/// How long a worker that has lost its connection is waited for, even if no other worker is.
const RECONNECT_MS: u64 = 3000;
/// How long a new leader waits for the workers of the previous one. They try to connect at least every 10 s.
const TAKEOVER_MS: u64 = 15_000;
/// The progress mentions missing reports when the workers were told to finish this long ago.
const OVERDUE_MS: u64 = 3000;

const REVOKED: &str = "the worker's key is revoked";
const NOT_CONNECTED: &str = "the worker is not connected";
const PAUSED: &str = "the worker is paused";
const NO_REPORT: &str = "the worker sent no report in time";
const UNSTABLE: &str = "the worker changed its operator or its CPU too often";

/// The screenings that still wait for reports.
#[derive(Debug, Default)]
pub(super) struct Screenings {
    running: BTreeMap<JobId, RunningScreening>,
    /// The time until which the workers of the previous leader are expected to connect.
    takeover_end_ms: u64,
}

#[derive(Debug)]
struct RunningScreening {
    period: ScreeningPeriod,
    /// Each addressee with the index of its task.
    addressees: BTreeSet<(NodeId, u64)>,
    /// The tasks of the connected addressees. The first one is still awaited; the others are checked in their turn.
    connected: BTreeSet<u64>,
    /// When the workers are, or were, told to finish.
    finish_ms: u64,
    is_finishing: bool,
    /// The earliest deadline. A leader that takes over after `finish_ms` needs time to collect the reports.
    deadline_ms_min: u64,
    /// The time until which disconnected addressees are expected to return.
    reconnect_end_ms: u64,
    activity: ScreeningActivity,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ScreeningActivity {
    Running,
    /// The screening is paused, or is idle while another job has a lease.
    Resting,
    /// No other job has a lease, and the screening resumes at this time if that lasts.
    RestingUntil(u64),
}

impl ScreeningActivity {
    fn order(self) -> ScreeningOrder {
        if self == Self::Running { ScreeningOrder::Resume } else { ScreeningOrder::Yield }
    }
}

impl RunningScreening {
    fn tasks_of(&self, worker: NodeId) -> impl Iterator<Item = u64> {
        self.addressees.range((worker, 0)..=(worker, u64::MAX)).map(|(_, index)| *index)
    }

    /// Returns when the screening stops waiting for reports.
    fn deadline_ms(&self) -> u64 {
        let bound_ms = self.finish_ms.saturating_add(self.period.wait_ms).max(self.deadline_ms_min);
        if self.connected.is_empty() { bound_ms.min(self.reconnect_end_ms) } else { bound_ms }
    }

    /// Updates the activity, and returns the order for the workers if they must change theirs.
    fn pace(&mut self, must_rest: bool, now_ms: u64) -> Option<ScreeningOrder> {
        let before = self.activity.order();
        self.activity = match self.activity {
            _ if must_rest => ScreeningActivity::Resting,
            ScreeningActivity::Resting if self.period.is_idle => {
                ScreeningActivity::RestingUntil(now_ms.saturating_add(QUIET_MS))
            }
            ScreeningActivity::RestingUntil(until_ms) if until_ms > now_ms => self.activity,
            _ => ScreeningActivity::Running,
        };
        Some(self.activity.order()).filter(|order| *order != before)
    }
}

impl Screenings {
    pub(super) fn next_timer_ms(&self) -> Option<u64> {
        let next_of = |screening: &RunningScreening| {
            let mut next_ms = screening.deadline_ms();
            if !screening.is_finishing {
                next_ms = next_ms.min(screening.finish_ms);
            }
            if let ScreeningActivity::RestingUntil(until_ms) = screening.activity {
                next_ms = next_ms.min(until_ms);
            }
            next_ms
        };
        self.running.values().map(next_of).min()
    }

    pub(super) fn len(&self) -> usize {
        self.running.len()
    }

    /// Gives the workers of the previous leader time to connect.
    pub(super) fn note_takeover(&mut self, now_ms: u64) {
        self.takeover_end_ms = now_ms.saturating_add(TAKEOVER_MS);
    }

    pub(super) fn note_disconnection(&mut self, worker: NodeId, now_ms: u64, jobs: &Jobs) {
        for (id, screening) in &mut self.running {
            for index in screening.tasks_of(worker).collect::<Vec<_>>() {
                screening.connected.remove(&index);
                if jobs.get(id).is_some_and(|job| job.awaits(index)) {
                    screening.reconnect_end_ms =
                        screening.reconnect_end_ms.max(now_ms.saturating_add(RECONNECT_MS));
                }
            }
        }
    }

    fn tasks_of(&self, worker: NodeId) -> Vec<TaskKey> {
        let mut tasks = Vec::new();
        for (job, screening) in &self.running {
            tasks.extend(screening.tasks_of(worker).map(|index| TaskKey { job: *job, index }));
        }
        tasks
    }
}

/// Chooses the domain of a worker's report, or returns why the worker cannot screen.
fn place_report(tally: &Tally, worker: &Worker) -> Result<Placement, String> {
    match tally.terms().needs.iter().find_map(|need| need.lack(&worker.capabilities)) {
        Some(Lack::TooOld(capability)) => {
            let name = capability.name;
            Err(format!("the worker is too old for its {name}; install the coordinator's version there"))
        }
        Some(Lack::SwitchedOff(switch)) => {
            Err(format!("the screening needs a worker that {}; start it with {}", switch.effect, switch.flag))
        }
        None => {
            let engine = worker.engines.iter().min_by_key(|(engine, _)| *engine != Engine::Cpu);
            let (engine, device) = engine.ok_or("the worker has no engine")?;
            let formula = tally.formulas().next().unwrap_or(Formula::Direct);
            Ok(Placement { engine: *engine, device: Arc::clone(device), formula, audit: None })
        }
    }
}

impl Machine {
    /// Opens and leases the undecided tasks of a job, if it is a screening.
    pub(super) fn start_screening(&mut self, id: JobId) {
        let now_ms = self.now_ms;
        let is_busy = self.is_busy();
        let Some(job) = self.jobs.get_mut(&id) else { return };
        let Some(period) = job.screening_period() else { return };
        let addressees = job.open_addressed(now_ms);
        let must_rest = period.is_idle && is_busy;
        let screening = RunningScreening {
            period,
            addressees: addressees.iter().copied().collect(),
            connected: BTreeSet::new(),
            finish_ms: job.submitted_ms.saturating_add(period.duration_ms),
            is_finishing: false,
            deadline_ms_min: now_ms.saturating_add(period.wait_ms.min(TAKEOVER_MS)),
            reconnect_end_ms: now_ms.max(self.screenings.takeover_end_ms),
            activity: if must_rest { ScreeningActivity::Resting } else { ScreeningActivity::Running },
        };
        self.screenings.running.insert(id, screening);
        for (worker, index) in addressees {
            self.address(worker, TaskKey { job: id, index });
        }
    }

    /// Acts on the tasks of a worker that has connected or was resumed, or whose key was revoked.
    pub(super) fn address_worker(&mut self, worker: NodeId) {
        for task in self.screenings.tasks_of(worker) {
            self.address(worker, task);
        }
    }

    /// Leases an open task to its addressee if that is connected and not paused, or fails it if the addressee cannot screen.
    fn address(&mut self, id: NodeId, task: TaskKey) {
        if self.state.members().revoked.contains(&id) {
            return self.fail_addressed(task, REVOKED.to_owned());
        }
        let Some(worker) = self.roster.get(&id).filter(|worker| worker.connected && !worker.is_paused())
        else {
            return;
        };
        let Some(screening) = self.screenings.running.get_mut(&task.job) else { return };
        screening.connected.insert(task.index);
        let Some(tally) = self.jobs.tally_mut(task).filter(|tally| tally.is_open()) else { return };
        // A worker that has reconnected gets the same replica again, because it may have restarted.
        for number in tally.outstanding().map(|(number, _)| number).collect::<Vec<_>>() {
            tally.interrupt(number, Interruption::by_leader(self.now_ms));
        }
        let placement = match place_report(tally, worker) {
            Ok(_) if !tally.may_ask(&id) => return self.fail_addressed(task, UNSTABLE.to_owned()),
            Ok(placement) => placement,
            Err(reason) => return self.fail_addressed(task, reason),
        };
        let operator = Arc::clone(&worker.operator);
        let now_ms = self.now_ms;
        let leased = self.jobs.lease(task, |tally| tally.lease(id, operator, placement, now_ms));
        let Some(replica) = leased else { return };
        let finish = screening.is_finishing.then_some(ScreeningOrder::Finish);
        let activity = screening.activity.order();
        self.send_lease(id, replica);
        for order in std::iter::once(activity).chain(finish) {
            self.outputs.push_back(Output::Screening { worker: id, replica, order });
        }
    }

    fn fail_addressed(&mut self, task: TaskKey, reason: String) {
        if self.jobs.tally(task).is_some_and(Tally::is_open) {
            self.exhaust(task, Verdict::Failed(reason));
            self.end_if_done(task.job);
        }
    }

    /// Ends the duration of a screening now.
    pub(super) fn finish_screening(&mut self, id: JobId) -> Result<(), Rejected> {
        let job = self.jobs.get(&id).ok_or(Rejected::UnknownJob(id))?;
        if job.screening_period().is_none() && !job.state().is_over() {
            return Err(Rejected::NoScreening(id));
        }
        if let Some(screening) = self.screenings.running.get_mut(&id) {
            screening.finish_ms = screening.finish_ms.min(self.now_ms);
        }
        Ok(())
    }

    /// Returns whether a job other than an idle screening has a lease that its worker computes.
    fn is_busy(&self) -> bool {
        let is_loading = |screening: &RunningScreening| {
            !screening.period.is_idle && screening.activity == ScreeningActivity::Running
        };
        self.roster.leased() > 0 || self.screenings.running.values().any(is_loading)
    }

    /// Sends the orders that are due, and ends the screenings that wait for nothing more. It runs after every input,
    /// and visits the tasks only if there is an order for them.
    pub(super) fn steer_screenings(&mut self) {
        if self.screenings.running.is_empty() {
            return;
        }
        // An idle screening depends on the others, so it comes last.
        for is_idle in [false, true] {
            let is_busy = is_idle && self.is_busy();
            let alike = self.screenings.running.iter().filter(|(_, known)| known.period.is_idle == is_idle);
            for id in alike.map(|(id, _)| *id).collect::<Vec<_>>() {
                self.steer_screening(id, is_busy);
            }
        }
    }

    fn steer_screening(&mut self, id: JobId, must_yield: bool) {
        let now_ms = self.now_ms;
        let Some(job) = self.jobs.get(&id).filter(|job| !job.state().is_over() && job.awaited() > 0) else {
            self.screenings.running.remove(&id);
            return;
        };
        let Some(screening) = self.screenings.running.get_mut(&id) else { return };
        while screening.connected.first().is_some_and(|index| !job.awaits(*index)) {
            screening.connected.pop_first();
        }
        if screening.deadline_ms() <= now_ms {
            return self.give_up_screening(id);
        }
        if screening.period.is_idle && self.state.job(id).is_some_and(|facts| facts.accepted > 0) {
            screening.finish_ms = screening.finish_ms.min(now_ms);
        }
        let pace = screening.pace(must_yield || job.is_paused, now_ms);
        let must_finish = !screening.is_finishing && screening.finish_ms <= now_ms;
        screening.is_finishing |= must_finish;
        for order in pace.into_iter().chain(must_finish.then_some(ScreeningOrder::Finish)) {
            for (index, tally) in job.open_tallies() {
                for (number, issued) in tally.outstanding() {
                    let replica = ReplicaId { job: id, index, task: tally.terms().id, number };
                    self.outputs.push_back(Output::Screening { worker: issued.worker, replica, order });
                }
            }
        }
    }

    /// Fails the tasks that have no report, and stops waiting for the reports that have not been fetched.
    fn give_up_screening(&mut self, id: JobId) {
        let Some(screening) = self.screenings.running.remove(&id) else { return };
        let addressees: BTreeMap<u64, NodeId> =
            screening.addressees.into_iter().map(|(worker, index)| (index, worker)).collect();
        for (index, worker) in addressees {
            let task = TaskKey { job: id, index };
            if self.is_unheld(task) {
                self.lose_outcome(task);
            } else {
                let reason = match self.roster.get(&worker).filter(|worker| worker.connected) {
                    None => NOT_CONNECTED,
                    Some(worker) if worker.is_paused() => PAUSED,
                    Some(_) => NO_REPORT,
                };
                self.fail_addressed(task, reason.to_owned());
            }
        }
    }

    /// Returns the progress of a screening that waits for reports. It follows the time, not the verdicts.
    pub(super) fn screening_progress(&self, id: JobId, job: &Job) -> Option<JobProgress> {
        let screening = self.screenings.running.get(&id)?;
        let duration_ms = screening.finish_ms.saturating_sub(job.submitted_ms);
        let elapsed_ms = self.now_ms.saturating_sub(job.submitted_ms);
        let permille = (elapsed_ms.saturating_mul(1000) / duration_ms.max(1)).min(999);
        let is_overdue = self.now_ms >= screening.finish_ms.saturating_add(OVERDUE_MS);
        let waiting = match job.awaited() {
            _ if job.is_paused => {
                Some("it is paused, but its time runs on; `coordinator resume` resumes it".to_owned())
            }
            _ if screening.activity != ScreeningActivity::Running => {
                Some("it yields to other jobs".to_owned())
            }
            _ if !is_overdue && !screening.connected.is_empty() => None,
            1 => Some("1 worker has not delivered its report".to_owned()),
            workers => Some(format!("{workers} workers have not delivered their reports")),
        };
        Some(JobProgress {
            permille: u16::try_from(permille).unwrap_or(0),
            waiting,
            paused: job.is_paused,
            queued: !job.is_paused && screening.activity != ScreeningActivity::Running,
            ..self.state.job(id)?.progress(job.task_count())
        })
    }
}
