//! Reports leases, heartbeats and entries to the [`timeline`], and answers clients from it.

use record::ledger::Record;
use timeline::{ComputePlace, LaneOwner, TaskEnding, Timeline, VoteFacts};
use vote::{Job, Machine, tally::Tally};
use wire::{
    ballot::ReplicaId,
    digest::Digest,
    domain::Engine,
    identity::NodeId,
    ids::JobId,
    load::{ReplicaDetail, WorkAmount},
    message::Lease,
    status::Liveness,
    timeline::{ReplicaState, TaskReplicas, TimelineQuery, TimelineView},
    unit::Unit,
};

use super::{Core, connections::ConnectedWorker, job_definition::JobDefinition, jobs::JobRecords};

/// The parts of the core that the timeline asks.
struct LeaderFacts<'c> {
    machine: &'c Machine,
    jobs: &'c JobRecords,
}

impl LeaderFacts<'_> {
    fn tally(&self, job: JobId, task: u64) -> Option<&Tally> {
        self.machine.job(job)?.tally(task)
    }

    fn ending(&self, job: JobId, accepted: Option<Digest>) -> TaskEnding {
        if self.machine.job(job).is_some_and(Job::is_screening) {
            return TaskEnding::Reported;
        }
        accepted.map_or(TaskEnding::Unaccepted, TaskEnding::Accepted)
    }

    /// Returns `None` if the verdict is too old to be in the state.
    fn past_ending(&self, replica: ReplicaId) -> Option<TaskEnding> {
        let votes = self.machine.state().job(replica.job)?.votes.as_ref()?;
        Some(self.ending(replica.job, votes.recent.get(&replica.index)?.accepted))
    }
}

impl VoteFacts for LeaderFacts<'_> {
    fn job_name(&self, job: JobId) -> String {
        self.machine.state().job(job).map_or_else(|| job.to_string(), |facts| facts.name.clone())
    }

    fn is_question(&self, job: JobId) -> bool {
        self.machine.job(job).is_some_and(Job::is_light_question)
    }

    fn is_job_open(&self, job: JobId) -> bool {
        self.jobs.definition(job).is_some()
    }

    fn amount(&self, job: JobId, task: u64) -> WorkAmount {
        self.jobs
            .definition(job)
            .map_or(WorkAmount::ONE_TASK, |definition| definition.leased_plan().amount(task))
    }

    fn has_tally(&self, job: JobId, task: u64) -> bool {
        self.is_job_open(job) && self.tally(job, task).is_some()
    }

    fn is_leased(&self, job: JobId, task: u64, number: u32) -> bool {
        self.tally(job, task).is_some_and(|tally| tally.is_outstanding(number))
    }
}

impl Core {
    fn timeline_and_facts(&mut self) -> (&mut Timeline, LeaderFacts<'_>) {
        (&mut self.timeline, LeaderFacts { machine: self.driver.machine(), jobs: &self.jobs })
    }

    /// The vote must have no pending outputs, or a cancelled replica would be taken for a lost one.
    pub(super) fn sweep_timeline(&mut self) {
        let now_ms = self.clock.now_ms();
        let (timeline, facts) = self.timeline_and_facts();
        timeline.sweep_if_due(&facts, now_ms);
    }

    pub(super) fn trace_lease(&mut self, worker: NodeId, lease: &Lease) {
        let now_ms = self.clock.now_ms();
        // A worker that may choose is taken to go on as it does, until its heartbeat or its ballot tells.
        let stays_on_cores = lease.cpu_suffices
            && !self.connections.worker(worker).is_some_and(ConnectedWorker::has_busy_card);
        let place = if stays_on_cores { ComputePlace::Cores } else { ComputePlace::of(lease.engine, None) };
        let (timeline, facts) = self.timeline_and_facts();
        timeline.begin(worker, lease.replica, place, lease.formula, &facts, now_ms);
    }

    pub(super) fn trace_liveness(&mut self, worker: NodeId, liveness: Liveness) {
        if liveness == Liveness::Standby
            && let Some(heard_ms) = self.connections.worker(worker).and_then(ConnectedWorker::heard_ms)
        {
            self.timeline.lose(worker, heard_ms);
        }
    }

    pub(super) fn trace_heartbeat(
        &mut self,
        worker: NodeId,
        in_progress: &[(ReplicaId, u16)],
        mut details: Vec<ReplicaDetail>,
    ) {
        let now_ms = self.clock.now_ms();
        for (position, &(replica, permille)) in in_progress.iter().enumerate() {
            let detail = details.iter_mut().find(|detail| usize::from(detail.position) == position);
            let place = detail.as_ref().map(|detail| match detail.card {
                Some(card) => ComputePlace::of(Engine::Gpu, self.introduced_card(worker, card)),
                None => ComputePlace::Cores,
            });
            let phase = detail.and_then(|detail| detail.phase.take());
            if !self.timeline.report(worker, replica, permille, place, phase, now_ms)
                && let Some(formula) = self.leased_formula(worker, &replica)
            {
                // The worker has come back, and the vote has reinstated its lease.
                let (timeline, facts) = self.timeline_and_facts();
                timeline.begin(
                    worker,
                    replica,
                    place.unwrap_or(ComputePlace::Cores),
                    formula,
                    &facts,
                    now_ms,
                );
            }
        }
    }

    /// Returns `unit` if it is a card that the worker named when it joined. A worker thus cannot invent lanes.
    pub(super) fn introduced_card(&self, worker: NodeId, unit: Unit) -> Option<Unit> {
        let Unit::Gpu(_) = unit else { return None };
        self.connections.worker(worker)?.cards().find(|card| *card == unit)
    }

    pub(super) fn trace_record(&mut self, record: &Record, now_ms: u64) {
        let (timeline, facts) = self.timeline_and_facts();
        match record {
            Record::Decided(decided) => {
                let ending = facts.ending(decided.job, decided.verdict.accepted());
                if ending != TaskEnding::Unaccepted {
                    timeline.accept(decided.job, decided.index, now_ms);
                }
                for counted in decided.ballots.iter().chain(&decided.audits) {
                    timeline.judge(&counted.ballot.ballot, ending, &facts, now_ms);
                }
                for [first, _] in &decided.equivocations {
                    timeline.conclude(&first.ballot, ReplicaState::Equivocates, &facts, now_ms);
                }
            }
            Record::Late(counted) => {
                let ballot = &counted.ballot.ballot;
                if let Some(ending) = facts.past_ending(ballot.replica) {
                    timeline.judge(ballot, ending, &facts, now_ms);
                }
            }
            Record::Corrected { job, index, worker, .. } => timeline.correct(*worker, *job, *index),
            _ => {}
        }
    }

    pub(super) fn timeline_view(&self, query: TimelineQuery) -> TimelineView {
        let state = self.state();
        let is_asked = |worker: &NodeId| query.worker.is_none_or(|asked| asked == *worker);
        let workers = self.driver.machine().workers().filter(|(worker, _)| is_asked(worker));
        let owners = workers.filter_map(|(worker, record)| {
            let cards = self.connections.worker(worker).into_iter().flat_map(ConnectedWorker::cards);
            let place = |unit: Unit| {
                let is_held = state.standings().quarantined_engines(&worker).contains(unit.engine())
                    || state.units().quarantined(&worker).any(|(held, _)| held == unit);
                (ComputePlace::of(unit.engine(), Some(unit)), is_held)
            };
            Some(LaneOwner {
                worker,
                name: &state.members().workers.get(&worker)?.name,
                is_present: record.connected && record.liveness != Liveness::Standby,
                places: [Unit::Cpu].into_iter().chain(cards).map(place).collect(),
            })
        });
        self.timeline.view(query, owners.collect(), self.clock.now_ms())
    }

    pub(super) fn task_replicas(&self, job: JobId, task: u64) -> TaskReplicas {
        let plan =
            self.jobs.definition(job).map(JobDefinition::leased_plan).filter(|plan| task < plan.tasks());
        TaskReplicas {
            summary: plan.map_or_default(|plan| plan.summary(task)),
            ..self.timeline.replicas(job, task, &|worker| self.state().name_of(&worker), self.clock.now_ms())
        }
    }
}
