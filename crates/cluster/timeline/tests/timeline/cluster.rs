//! Plays the leader: it leases replicas, takes ballots, and tells the timeline.

use std::collections::BTreeSet;

use timeline::{ComputePlace, LaneOwner, TaskEnding, Timeline, VoteFacts};
use wire::{
    ballot::{Ballot, ReplicaId},
    digest::Digest,
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::NodeId,
    ids::{JobId, TaskId},
    load::WorkAmount,
    timeline::{KEPT_MS, ReplicaState, TimelineQuery, TimelineView},
};

pub(crate) const RIGHT: Digest = Digest([1; 32]);
pub(crate) const WRONG: Digest = Digest([2; 32]);
pub(crate) const JOB: JobId = JobId([0; 16]);

pub(crate) fn key(worker: u32) -> NodeId {
    let mut bytes = [0; 32];
    bytes[..4].copy_from_slice(&worker.to_be_bytes());
    NodeId(bytes)
}

/// The replica has the number of its worker.
pub(crate) fn ballot(job: JobId, index: u64, worker: u32, digest: Digest) -> Ballot {
    let domain = FailureDomain {
        operator: "".into(),
        engine: Engine::Cpu,
        formula: Formula::Direct,
        device: "".into(),
        build: "".into(),
    };
    let replica = ReplicaId { job, index, task: TaskId(RIGHT), number: worker };
    Ballot { replica, worker: key(worker), digest, domain, audit: None, trace: None }
}

#[derive(Default)]
pub(crate) struct PlayedVote {
    pub(crate) leases: BTreeSet<(JobId, u64, u32)>,
    pub(crate) tallies: BTreeSet<(JobId, u64)>,
}

impl VoteFacts for PlayedVote {
    fn job_name(&self, job: JobId) -> String {
        job.to_string()
    }

    fn is_question(&self, _: JobId) -> bool {
        false
    }

    fn is_job_open(&self, job: JobId) -> bool {
        job == JOB
    }

    fn amount(&self, _: JobId, _: u64) -> WorkAmount {
        WorkAmount { count: 6000, unit: "values" }
    }

    fn has_tally(&self, job: JobId, task: u64) -> bool {
        self.tallies.contains(&(job, task))
    }

    fn is_leased(&self, job: JobId, task: u64, number: u32) -> bool {
        self.leases.contains(&(job, task, number))
    }
}

pub(crate) struct PlayedCluster {
    pub(crate) timeline: Timeline,
    pub(crate) vote: PlayedVote,
    pub(crate) now_ms: u64,
}

impl PlayedCluster {
    pub(crate) fn new() -> Self {
        let now_ms = 1_800_000_000_000;
        Self { timeline: Timeline::new(now_ms), vote: PlayedVote::default(), now_ms }
    }

    pub(crate) fn pass(&mut self, ms: u64) {
        self.now_ms += ms;
        self.timeline.sweep_if_due(&self.vote, self.now_ms);
    }

    pub(crate) fn lease(&mut self, ballots: &[Ballot]) {
        for Ballot { replica, worker, domain, .. } in ballots {
            self.vote.leases.insert((replica.job, replica.index, replica.number));
            self.vote.tallies.insert((replica.job, replica.index));
            self.timeline.begin(
                *worker,
                *replica,
                ComputePlace::Cores,
                domain.formula,
                &self.vote,
                self.now_ms,
            );
        }
    }

    pub(crate) fn cast(&mut self, ballots: &[Ballot]) {
        for ballot in ballots {
            self.vote.leases.remove(&(ballot.replica.job, ballot.replica.index, ballot.replica.number));
            self.timeline.cast(ballot, None, self.now_ms);
        }
    }

    /// Accepts [`RIGHT`] for the tasks of these ballots.
    pub(crate) fn decide(&mut self, ballots: &[Ballot]) {
        for ballot in ballots {
            let ReplicaId { job, index, .. } = ballot.replica;
            self.vote.tallies.remove(&(job, index));
            self.timeline.accept(job, index, self.now_ms);
            self.timeline.judge(ballot, TaskEnding::Accepted(RIGHT), &self.vote, self.now_ms);
        }
    }

    pub(crate) fn run(&mut self, ballots: &[Ballot], took_ms: u64) {
        self.lease(ballots);
        self.now_ms += took_ms;
        self.cast(ballots);
        self.decide(ballots);
        self.pass(0);
    }

    pub(crate) fn view(&self, workers: u32) -> TimelineView {
        let owner = |worker| LaneOwner {
            worker: key(worker),
            name: "",
            is_present: true,
            places: vec![(ComputePlace::Cores, false)],
        };
        let query = TimelineQuery { span_ms: KEPT_MS, job: None, worker: None };
        self.timeline.view(query, (0..workers).map(owner).collect(), self.now_ms)
    }

    /// Returns the states of a task's replicas in the order of their workers.
    pub(crate) fn states(&self, task: u64) -> Vec<ReplicaState> {
        let mut replicas = self.timeline.replicas(JOB, task, &|_| String::new(), self.now_ms).replicas;
        replicas.sort_by_key(|replica| replica.worker);
        replicas.iter().map(|replica| replica.state).collect()
    }
}
