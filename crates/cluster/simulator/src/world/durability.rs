//! Simulates the coordinator's writes, syncs, crashes and restarts.
//!
//! The coordinator may crash between any two actions, after a randomly chosen number of them. A crash loses
//! some or all unsynced entries, and all connections, leases and pending announcements. The next leader takes
//! over from a follower's state, and workers and clients reconnect.

use std::collections::BTreeSet;

use driver::Driver;
use record::{
    ledger::{Enrolment, Entry, Record},
    verdict::Verdict,
};
use vote::Takeover;
use wire::ids::JobId;

use super::{Stopped, World, WorldCounts, config, deposed::Deposed, message::SimEvent, tasks};
use crate::{
    decider::SimDecider,
    invariants::{SimTaskKey, Violation, is_wrong, replayable},
    rng::machine_seed,
    scenario::CoordinatorCrash,
    values,
};

/// The build of every worker. It is empty so that ballots do not allocate for it.
pub(super) const BUILD: &str = "";
/// The maximum lead of the coordinator's clock over simulated time after a restart.
const CLOCK_AHEAD_MS_MAX: u64 = 120_000;

impl<D: SimDecider> World<D> {
    /// Checks and appends an entry. A later sync makes it durable.
    pub(super) fn append_entry(&mut self, entry: Entry) -> Result<(), Stopped> {
        if let Record::Decided(decided) = &entry.record {
            let task = SimTaskKey { job: decided.job, index: decided.index };
            let machine = self.driver.machine();
            let held = match &decided.verdict {
                Verdict::Accepted(accepted) => {
                    self.scenario.inline_outcomes || self.was_obtained(task, accepted, machine)
                }
                Verdict::Undecided | Verdict::Failed(_) => false,
            };
            self.invariants.decided(decided, held, &self.scenario, machine)?;
            if let Some(transcript) = &mut self.transcript {
                transcript.verdict(task, &decided.verdict, machine, self.network.now_us());
            }
        }
        self.invariants.written(&entry.record, entry.at_ms)?;
        self.counts.records += 1;
        self.driver.append(entry);
        Ok(())
    }

    /// Starts a sync of the pending entries if the driver wants one.
    pub(super) fn sync(&mut self) {
        let now_ms = self.coordinator_ms();
        if self.up && self.driver.commit(&mut self.disk, now_ms) {
            let (shortest_us, longest_us) = self.scenario.sync_us;
            let at_us = self.network.now_us() + self.disk_rng.in_range(shortest_us..=longest_us);
            self.network.schedule(at_us, SimEvent::Synced { incarnation: self.incarnation });
        }
    }

    /// Completes a sync and executes the outputs that waited for it.
    pub(super) fn synced(&mut self, incarnation: u32) -> Result<(), Stopped> {
        if incarnation != self.incarnation || !self.up {
            return Ok(());
        }
        self.counts.syncs += 1;
        let entries = self.disk.end_sync();
        count_verdicts(&mut self.counts, entries);
        self.invariants.synced(entries)?;
        self.driver.mark_durable(self.disk.batches());
        self.drain_driver()
    }

    /// Records a worker's enrolment unless the log already has it.
    pub(super) fn enrol(&mut self, number: u32) -> Result<(), Stopped> {
        if !self.up || !self.enrolled.insert(number) {
            return Ok(());
        }
        let worker = &self.workers[number as usize];
        let enrolment = Enrolment {
            worker: values::node_id(number),
            name: values::worker_name(number),
            operator: worker.member.operator.clone(),
            engines: worker.engines(),
            build: BUILD.to_owned(),
        };
        self.driver.record(Record::Enrolled(enrolment), self.coordinator_ms());
        self.drain_driver()
    }

    pub(super) fn knows_job(&self, job: JobId) -> bool {
        self.driver.machine().job(job).is_some()
    }

    /// Counts one action and triggers a crash if one is due. Returns whether the coordinator is down.
    pub(super) fn crashes_now(&mut self) -> Result<bool, Stopped> {
        self.actions += 1;
        let is_due = |crash: &CoordinatorCrash| crash.after_actions < self.actions;
        if !self.up || self.faults_ended || !self.crashes.last().is_some_and(is_due) {
            return Ok(!self.up);
        }
        if let Some(crash) = self.crashes.pop() {
            self.crash_coordinator(crash)?;
        }
        Ok(true)
    }

    fn crash_coordinator(&mut self, crash: CoordinatorCrash) -> Result<(), Stopped> {
        let now_us = self.network.now_us();
        self.up = false;
        self.incarnation += 1;
        self.counts.coordinator_crashes += 1;
        self.draw_surviving_outcomes(crash.outcome_survival_per_million);
        let synced = self.disk.synced();
        let appended = self.disk.entries().len();
        let unsynced = u64::try_from(appended - synced).unwrap_or(u64::MAX);
        let surviving = if crash.loses_all { 0 } else { self.disk_rng.in_range(0..=unsynced) };
        let lost = self.disk.crash(usize::try_from(surviving).unwrap_or(usize::MAX));
        self.counts.records_lost += lost as u64;
        let surviving = self.disk.entries().get(synced..).unwrap_or_default();
        count_verdicts(&mut self.counts, surviving);
        let outcomes = &self.surviving_outcomes;
        self.invariants.crashed(self.disk.entries(), surviving, |digest| outcomes.contains(digest))?;
        self.fetches.clear();
        self.evidence.clear();
        let sessions = self.sessions.clone();
        for worker in 0..self.scenario.nodes() {
            if let Some(session) = self.sessions[worker as usize].take() {
                let at_us = now_us + self.disk_rng.in_range(0..=self.network.idle_timeout_us());
                self.network.schedule(at_us, SimEvent::IdleTimeout { worker, session });
            }
        }
        if self.group.len() > 1 {
            let elected = self.elect(crash.replacement_ahead_ms);
            let is_another = elected != self.leader;
            self.counts.takeovers += u64::from(is_another);
            self.lingering = (is_another && crash.lingers).then_some(sessions);
            self.leader = elected;
        }
        self.network
            .schedule(now_us + crash.down_us, SimEvent::CoordinatorRestart { incarnation: self.incarnation });
        Ok(())
    }

    /// Chooses the next leader at random. If `replacement_ahead_ms` is set, the old leader is lost permanently, and
    /// a replacement with that clock lead joins after the election.
    fn elect(&mut self, replacement_ahead_ms: Option<u64>) -> u32 {
        let replacement = replacement_ahead_ms.zip(self.group.last_key_value().map(|(last, _)| last + 1));
        if replacement.is_some() {
            self.group.remove(&self.leader);
        }
        let candidates: Vec<u32> = self.group.keys().copied().collect();
        let elected = self.disk_rng.pick(&candidates).unwrap_or(self.leader);
        if let Some((ahead_ms, number)) = replacement {
            self.group.insert(number, ahead_ms);
            self.counts.replaced += 1;
        }
        elected
    }

    /// Lets each held outcome survive the crash with a probability of `per_million` in a million.
    fn draw_surviving_outcomes(&mut self, per_million: u32) {
        let tasks = self.invariants.history().tasks();
        let held = tasks.filter(|(_, seen)| seen.held).filter_map(|(_, seen)| match seen.verdict() {
            Some(Verdict::Accepted(accepted)) => Some(*accepted),
            _ => None,
        });
        self.surviving_outcomes = held.filter(|_| self.disk_rng.happens(per_million)).collect();
    }

    /// Restarts the coordinator from its log.
    pub(super) fn restart_coordinator(&mut self, incarnation: u32) -> Result<(), Stopped> {
        if incarnation != self.incarnation || self.up {
            return Ok(());
        }
        let clock_before_ms = self.clock_ahead_ms;
        if let Some(ahead_ms) = self.group.get(&self.leader) {
            self.clock_ahead_ms = *ahead_ms;
        } else if !self.faults_ended && self.disk_rng.happens(250_000) {
            self.clock_ahead_ms = self.disk_rng.in_range(0..=CLOCK_AHEAD_MS_MAX);
        }
        // As in the real coordinator, the clock is never behind the last entry.
        let at_ms = self.network.now_us() / 1000;
        self.clock_ahead_ms = self.clock_ahead_ms.max(self.disk.last_ms().saturating_sub(at_ms));
        if !self.group.is_empty() {
            self.clock_base_ms = self.clock_ahead_ms;
        }
        let mut driver =
            Driver::new((self.make)(config(&self.scenario), machine_seed(self.scenario.seed, incarnation)));
        self.counts.replayed += self.apply_committed()?;
        let entries = self.disk.entries();
        let is_unheld = |entry: &Entry| match &entry.record {
            Record::Decided(decided) => {
                decided.verdict.accepted().is_some_and(|digest| !self.surviving_outcomes.contains(&digest))
            }
            _ => false,
        };
        let unheld = (0..).zip(entries).filter(|(_, entry)| is_unheld(entry)).map(|(position, _)| position);
        let takeover = Takeover::read::<Violation>(
            replayable::through_snapshot(&self.follower)?,
            &unheld.collect(),
            |job| Ok(tasks::of(&self.scenario, job, entries)),
            |position| Ok(entries.get(usize::try_from(position).unwrap_or(usize::MAX)).cloned()),
        )?;
        driver.take_over(takeover, at_ms + self.clock_ahead_ms);
        let before = std::mem::replace(&mut self.driver, driver);
        let workers = &self.workers;
        // Drop the sessions of workers that have noticed the failure in the meantime.
        let lingering = self.lingering.take().map(|sessions| {
            let pairs = sessions.into_iter().zip(workers);
            pairs.map(|(session, worker)| session.filter(|_| worker.session == session)).collect()
        });
        self.deposed =
            lingering.map(|sessions| Deposed { driver: before, sessions, clock_ahead_ms: clock_before_ms });
        if let Some(transcript) = &mut self.transcript {
            transcript.elected(self.leader, incarnation, at_ms * 1000);
        }
        self.invariants.restarted(self.driver.machine())?;
        self.up = true;
        self.actions = 0;
        self.drain_driver()?;
        if self.up {
            self.invariants.resumed(self.driver.machine())?;
        }
        self.resubmit_jobs();
        Ok(())
    }

    /// Brings the follower's state up to the end of the log. Returns the number of applied entries.
    pub(super) fn apply_committed(&mut self) -> Result<u64, Violation> {
        let first = self.follower.size();
        for (position, entry) in (0..).zip(self.disk.entries()).skip_while(|(position, _)| *position < first)
        {
            replayable::check_entry(position, &self.driver.decider().apply(&mut self.follower, entry))?;
        }
        Ok(self.follower.size() - first)
    }

    /// Rereads the enrolments from the log, and makes clients resubmit the jobs that the log lacks.
    fn resubmit_jobs(&mut self) {
        let mut submitted_jobs = BTreeSet::new();
        let mut finished = 0;
        self.enrolled.clear();
        for entry in self.disk.entries() {
            match &entry.record {
                Record::Submitted(submitted) => {
                    submitted_jobs.insert(values::job_number(submitted.job));
                }
                Record::Over { .. } => finished += 1,
                Record::Enrolled(enrolment) => {
                    self.enrolled.insert(values::worker_number(&enrolment.worker));
                }
                _ => {}
            }
        }
        for job in (0..self.jobs_submitted).filter(|job| !submitted_jobs.contains(job)) {
            self.network.schedule(self.network.now_us(), SimEvent::Submit { job });
        }
        if finished == self.jobs_submitted {
            self.submit_next();
        }
    }
}

fn count_verdicts(counts: &mut WorldCounts, entries: &[Entry]) {
    for entry in entries {
        let Record::Decided(decided) = &entry.record else { continue };
        match decided.verdict {
            Verdict::Accepted(_) => counts.accepted += 1,
            Verdict::Undecided | Verdict::Failed(_) => counts.undecided += 1,
        }
        counts.wrong += u64::from(is_wrong(decided));
    }
}
