//! Tests how the workers' time is shared among submitters, under a virtual clock.

use std::collections::BTreeMap;

use job::{Priority, policy::Policy, task::Weight};
use vote::{Config, Input, Machine, Output, Submitter, TaskTerms, Tasks};
use wire::{
    ballot::{Ballot, ReplicaId},
    domain::{Engine, FailureDomain},
    formula::Formula,
    identity::{NodeId, SecretKey},
    ids::JobId,
    message::EngineIntroduction,
    topology::CoreTopology,
};

use super::cluster::truth;

#[derive(Clone, Copy)]
struct JobLoad {
    account: u8,
    user: u8,
    priority: Priority,
    weight: Weight,
    task_ms: u64,
    tasks: u64,
}

/// An endless job of heavy tasks.
fn endless_job(account: u8) -> JobLoad {
    JobLoad {
        account,
        user: 0,
        priority: Priority::Normal,
        weight: Weight::Heavy,
        task_ms: 500,
        tasks: 1 << 20,
    }
}

impl Tasks for JobLoad {
    fn count(&self) -> u64 {
        self.tasks
    }
    fn terms(&self, _: u64) -> TaskTerms {
        TaskTerms {
            weight: if self.is_question() { Weight::Light } else { self.weight },
            ..TaskTerms::impossible()
        }
    }
    fn is_question(&self) -> bool {
        self.weight == Weight::Question
    }
    fn submitter(&self) -> Submitter {
        Submitter { account: [self.account; 16], user: [self.user; 16] }
    }
    fn priority(&self) -> Priority {
        self.priority
    }
}

/// Three workers. Each runs its heavy tasks in parallel and, alongside them, its light tasks in sequence.
struct FairnessCluster {
    machine: Machine,
    now_ms: u64,
    loads: Vec<JobLoad>,
    /// Each lease with its worker and finish time.
    running: BTreeMap<ReplicaId, (NodeId, u64)>,
    keys: [SecretKey; 3],
}

fn worker(number: u8) -> NodeId {
    key(number).node_id()
}

fn key(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number; 32])
}

impl FairnessCluster {
    fn new(slots: u32) -> Self {
        let mut cluster = Self {
            machine: Machine::new(Config::default(), [5; 32]),
            now_ms: 0,
            loads: Vec::new(),
            running: BTreeMap::new(),
            keys: [0, 1, 2].map(key),
        };
        for number in 0..3 {
            let engines = vec![EngineIntroduction { engine: Engine::Cpu, device: "d".to_owned() }];
            cluster.handle(Input::WorkerJoined {
                worker: worker(number),
                operator: "o".to_owned(),
                engines,
                slots,
                capabilities: job::task::worker_capabilities(&[]),
                resumes: Vec::new(),
                units: Vec::new(),
                topology: CoreTopology::default(),
                continuity: vote::Continuity::default(),
            });
        }
        cluster
    }

    fn load(&self, job: JobId) -> JobLoad {
        self.loads[usize::from(job.0[0])]
    }

    fn submit(&mut self, load: JobLoad) -> JobId {
        let job = JobId([u8::try_from(self.loads.len()).unwrap(); 16]);
        self.loads.push(load);
        // Every task needs all three workers, so the number of accepted tasks measures the time used.
        let policy = Policy { quorum: 3, ..Policy::default() };
        self.handle(Input::synthetic_job(job, policy, Box::new(load)));
        job
    }

    fn handle(&mut self, input: Input) {
        self.machine.handle(input, self.now_ms).expect("a valid input");
        while let Some(output) = self.machine.poll_output() {
            match output {
                Output::Lease { worker, replica, .. } => {
                    let JobLoad { weight, task_ms, .. } = self.load(replica.job);
                    let ahead = self.running.iter().filter(|(other, (by, _))| {
                        *by == worker && weight != Weight::Heavy && self.load(other.job).weight == weight
                    });
                    let start_ms = ahead.map(|(_, (_, end_ms))| *end_ms).fold(self.now_ms, u64::max);
                    self.running.insert(replica, (worker, start_ms + task_ms));
                }
                Output::Cancel { replica, .. } => drop(self.running.remove(&replica)),
                _ => {}
            }
        }
    }

    fn run_for(&mut self, seconds: u64) {
        for _ in 0..seconds {
            let until_ms = self.now_ms + 1000;
            while let Some((&replica, &(worker, end_ms))) =
                self.running.iter().min_by_key(|(_, (_, end_ms))| *end_ms)
                && end_ms <= until_ms
            {
                self.running.remove(&replica);
                self.now_ms = end_ms;
                self.cast(worker, replica);
            }
            self.now_ms = until_ms;
            for (replica, (worker, _)) in self.running.clone() {
                self.handle(Input::Heartbeat { worker, in_progress: vec![(replica, 100)] });
            }
        }
    }

    fn cast(&mut self, worker: NodeId, replica: ReplicaId) {
        let domain = FailureDomain {
            operator: "o".into(),
            engine: Engine::Cpu,
            formula: Formula::Direct,
            device: "d".into(),
            build: "".into(),
        };
        let ballot = Ballot { replica, worker, digest: truth(0), domain, audit: None, trace: None };
        let key = self.keys.iter().find(|key| key.node_id() == worker).expect("one of the three");
        let ballot = ballot.sign(key).authenticate().expect("its own signature");
        self.handle(Input::BallotCast {
            ballot,
            outcome_held: true,
            compute_us: 1000 * self.load(replica.job).task_ms,
            unit: None,
        });
    }

    fn accepted(&self, job: JobId) -> u64 {
        self.machine.progress(job).expect("it is known").accepted
    }

    /// Runs for ten minutes and checks each job's percentage of the time, in submission order.
    #[track_caller]
    fn assert_shares(&mut self, expected: &[u64]) {
        let used = |cluster: &Self| -> Vec<u64> {
            cluster.machine.jobs().map(|(job, _)| cluster.accepted(job) * cluster.load(job).task_ms).collect()
        };
        let earlier = used(self);
        self.run_for(600);
        let used: Vec<u64> = used(self).iter().zip(earlier).map(|(now, earlier)| now - earlier).collect();
        let total: u64 = used.iter().sum();
        let shares: Vec<u64> = used.iter().map(|used| 100 * used / total).collect();
        assert!(total > 540_000, "workers were idle, or tasks got no quorum: {used:?}");
        assert!(
            shares.iter().zip(expected).all(|(got, expected)| got.abs_diff(*expected) <= 4),
            "{shares:?}"
        );
    }
}

#[test]
fn clients_get_equal_time_regardless_of_task_length_and_arrival_time() {
    for (slots, weight, task_ms) in
        [(1, Weight::Heavy, 5000), (4, Weight::Heavy, 20_000), (1, Weight::Light, 1500)]
    {
        let mut cluster = FairnessCluster::new(slots);
        cluster.submit(JobLoad { weight, task_ms, ..endless_job(1) });
        cluster.run_for(300);
        cluster.submit(JobLoad { weight, ..endless_job(2) });
        cluster.assert_shares(&[50, 50]);
    }
}

#[test]
fn light_and_heavy_jobs_do_not_starve_each_other() {
    let mut cluster = FairnessCluster::new(1);
    cluster.submit(JobLoad { weight: Weight::Light, task_ms: 100, ..endless_job(1) });
    cluster.run_for(10);
    cluster.submit(endless_job(2));
    cluster.assert_shares(&[50, 50]);
}

#[test]
fn workers_in_lockstep_reach_verdicts_on_every_job() {
    let mut cluster = FairnessCluster::new(1);
    for account in 1..=3 {
        cluster.submit(endless_job(account));
    }
    cluster.assert_shares(&[33, 33, 33]);
}

#[test]
fn more_users_more_jobs_and_a_high_priority_gain_nothing_against_another_client() {
    let mut cluster = FairnessCluster::new(1);
    for user in [1, 1, 2] {
        cluster.submit(JobLoad { user, priority: Priority::High, ..endless_job(1) });
    }
    cluster.submit(endless_job(2));
    cluster.assert_shares(&[12, 12, 25, 50]);
}

#[test]
fn a_share_weighs_a_client_and_a_priority_orders_its_jobs() {
    let mut cluster = FairnessCluster::new(1);
    cluster.handle(Input::ShareSet { account: [1; 16], share: 3 });
    cluster.submit(JobLoad { priority: Priority::Low, ..endless_job(1) });
    cluster.submit(endless_job(1));
    cluster.submit(endless_job(2));
    cluster.assert_shares(&[0, 75, 25]);
}

#[test]
fn jobs_of_one_task_finish_in_order() {
    let mut cluster = FairnessCluster::new(1);
    let jobs = [(); 6].map(|()| cluster.submit(JobLoad { tasks: 1, task_ms: 1000, ..endless_job(1) }));
    cluster.run_for(3);
    assert_eq!(jobs.map(|job| cluster.accepted(job)), [1, 1, 1, 0, 0, 0]);
}

#[test]
fn a_question_bypasses_busy_workers_and_a_blocked_job_reports_its_blocker() {
    let mut cluster = FairnessCluster::new(1);
    let big = cluster.submit(JobLoad { task_ms: 3_600_000, ..endless_job(1) });
    let waiting = cluster.submit(endless_job(2));
    cluster.run_for(10);
    let busy = cluster.machine.busy_with(waiting, cluster.now_ms).expect("it waits");
    assert_eq!((busy.job, busy.workers, busy.left_ms), (big, 3, Some(90_000)));
    assert!(!busy.takes_turns, "it has had no turn");
    assert_eq!(cluster.machine.busy_with(big, cluster.now_ms), None);

    cluster.submit(JobLoad { weight: Weight::Light, task_ms: 50_000, ..endless_job(1) });
    let question =
        cluster.submit(JobLoad { weight: Weight::Question, tasks: 1, task_ms: 1, ..endless_job(1) });
    cluster.run_for(1);
    assert_eq!(cluster.accepted(question), 1);
}

#[test]
fn a_job_takes_turns_unless_one_of_higher_priority_has_the_workers() {
    for (priority, takes_turns) in [(Priority::Normal, true), (Priority::High, false)] {
        let mut cluster = FairnessCluster::new(1);
        let first = cluster.submit(JobLoad { task_ms: 5000, ..endless_job(1) });
        cluster.run_for(1);
        cluster.submit(JobLoad { task_ms: 3_600_000, priority, ..endless_job(1) });
        cluster.run_for(30);
        let busy = cluster.machine.busy_with(first, cluster.now_ms).expect("the other job has the workers");
        assert_eq!(busy.takes_turns, takes_turns);
    }
}

#[test]
fn a_paused_job_frees_its_workers_earns_no_credit_and_loses_no_attempts() {
    let mut cluster = FairnessCluster::new(1);
    let job = cluster.submit(endless_job(1));
    for paused in [true, false].repeat(100) {
        cluster.handle(Input::JobPaused { job, paused });
    }
    cluster.handle(Input::JobPaused { job, paused: true });
    assert!(cluster.running.is_empty());
    cluster.submit(endless_job(2));
    cluster.assert_shares(&[0, 100]);
    cluster.handle(Input::JobPaused { job, paused: false });
    cluster.assert_shares(&[50, 50]);
    assert_eq!(cluster.machine.progress(job).unwrap().unaccepted, 0);
}

#[test]
fn a_drained_worker_finishes_its_lease_and_gets_no_other() {
    let mut cluster = FairnessCluster::new(1);
    let job = cluster.submit(JobLoad { tasks: 3, ..endless_job(1) });
    cluster.handle(Input::WorkerDraining { worker: worker(0), draining: true });
    cluster.run_for(5);
    assert_eq!(cluster.accepted(job), 1);
    assert!(
        cluster
            .machine
            .progress(job)
            .unwrap()
            .waiting
            .unwrap()
            .contains("1 of the 3 workers here is drained")
    );
    cluster.handle(Input::WorkerDraining { worker: worker(0), draining: false });
    cluster.run_for(5);
    assert_eq!(cluster.accepted(job), 3);
}
