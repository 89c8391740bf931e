//! Tests screenings: who gets their tasks, which orders follow, and when the leader stops waiting.

use job::{
    policy::Policy,
    screening::{SCREENING, ScreeningPeriod},
};
use record::{
    ledger::{Entry, Record},
    standing::{QuarantineReason, Quarantined},
    verdict::Verdict,
};
use vote::{Config, Input, Machine, Output, Rejected, TaskTerms, Tasks, rng::ScheduleRng};
use wire::{
    ballot::{Ballot, ReplicaId},
    capability::Capabilities,
    domain::{Engine, FailureDomain},
    identity::{NodeId, SecretKey},
    ids::JobId,
    limits::SCREENED_WORKERS_MAX,
    memory::TooLarge,
    message::{
        EngineIntroduction,
        ScreeningOrder::{self, Finish, Resume, Yield},
    },
    status::JobState,
    topology::CoreTopology,
};

use crate::cluster::{JOB, takeover, task, truth};

const OTHER_JOB: JobId = JobId([8; 16]);
const START_MS: u64 = 1_000_000;
const TIMED: ScreeningPeriod = ScreeningPeriod { duration_ms: 600_000, wait_ms: 30_000, is_idle: false };
const IDLE: ScreeningPeriod = ScreeningPeriod { is_idle: true, ..TIMED };
const FINISH_MS: u64 = START_MS + TIMED.duration_ms;
const DEADLINE_MS: u64 = FINISH_MS + TIMED.wait_ms;

/// The tasks of a screening, or without a period those of an ordinary job with one task for each worker.
#[derive(Clone)]
struct AddressedTasks {
    period: Option<ScreeningPeriod>,
    workers: Vec<NodeId>,
}

impl Tasks for AddressedTasks {
    fn count(&self) -> u64 {
        self.workers.len() as u64
    }
    fn terms(&self, index: u64) -> TaskTerms {
        let needs = self.period.map(|_| SCREENING.at_least(1)).into_iter().collect();
        TaskTerms { needs, weight: job::task::Weight::Heavy, ..TaskTerms::of(&task(index)) }
    }
    fn screening_period(&self) -> Option<ScreeningPeriod> {
        self.period
    }
    fn addressee(&self, index: u64) -> Option<NodeId> {
        self.period.and(self.workers.get(usize::try_from(index).ok()?).copied())
    }
}

fn key(number: u8) -> SecretKey {
    SecretKey::from_seed(&[number + 1; 32])
}

fn id(number: u8) -> NodeId {
    key(number).node_id()
}

/// A leader whose workers do only what a test says.
struct ScreenedFleet {
    machine: Machine,
    now_ms: u64,
    tasks: AddressedTasks,
    entries: Vec<Entry>,
    /// All other outputs, each with its time.
    outputs: Vec<(u64, Output)>,
}

impl ScreenedFleet {
    /// Connects workers with one slot each.
    fn of(workers: u8) -> Self {
        let mut fleet = Self {
            machine: Machine::new(Config::default(), [1; 32]),
            now_ms: START_MS,
            tasks: AddressedTasks { period: None, workers: (0..workers).map(id).collect() },
            entries: Vec::new(),
            outputs: Vec::new(),
        };
        (0..workers).for_each(|number| fleet.join(number, &[]));
        fleet
    }

    fn screening(workers: u8, period: ScreeningPeriod) -> Self {
        let mut fleet = Self::of(workers);
        fleet.screen(JOB, period);
        fleet
    }

    fn screen(&mut self, job: JobId, period: ScreeningPeriod) {
        self.tasks.period = Some(period);
        let policy = Policy { quorum: 1, replicas: 1, ..Policy::default() };
        self.handle(Input::synthetic_job(job, policy, Box::new(self.tasks.clone())));
    }

    fn submit_other_job(&mut self) {
        let tasks = AddressedTasks { period: None, workers: vec![id(0)] };
        self.handle(Input::synthetic_job(OTHER_JOB, Policy::default(), Box::new(tasks)));
    }

    fn join(&mut self, number: u8, resumes: &[ReplicaId]) {
        self.join_as(id(number), [(SCREENING.name, 1)].into_iter().collect(), resumes);
    }

    fn join_as(&mut self, worker: NodeId, capabilities: Capabilities, resumes: &[ReplicaId]) {
        let engines = vec![EngineIntroduction { engine: Engine::Cpu, device: "a CPU".to_owned() }];
        let operator = "alice".to_owned();
        let resumes = resumes.to_vec();
        self.handle(Input::WorkerJoined {
            worker,
            operator,
            engines,
            slots: 1,
            capabilities,
            resumes,
            units: Vec::new(),
            topology: CoreTopology::default(),
            continuity: vote::Continuity::default(),
        });
    }

    fn handle(&mut self, input: Input) {
        self.machine.handle(input, self.now_ms).expect("the input is valid");
        self.drain();
    }

    fn drain(&mut self) {
        while let Some(output) = self.machine.poll_output() {
            match output {
                Output::Record(entry) => self.entries.push(*entry),
                Output::PlanStage { job } => {
                    self.outputs.push((self.now_ms, output));
                    self.machine.handle(Input::PlanCompleted { job }, self.now_ms).expect("it is awaited");
                }
                output => self.outputs.push((self.now_ms, output)),
            }
        }
        assert_eq!(self.machine.violation(), None);
    }

    fn pass_until(&mut self, until_ms: u64) {
        for _ in 0..1000 {
            let Some(due_ms) = self.machine.next_timeout_ms().filter(|due_ms| *due_ms <= until_ms) else {
                self.now_ms = until_ms;
                return;
            };
            self.now_ms = self.now_ms.max(due_ms);
            self.machine.handle_timeout(self.now_ms);
            self.drain();
        }
        panic!("a timer fires again and again");
    }

    /// Starts a new leader at `at_ms`. `holds` is whether it has the accepted reports.
    fn take_over(&mut self, at_ms: u64, holds: bool) {
        self.now_ms = at_ms;
        self.outputs.clear();
        self.machine = Machine::new(Config::default(), [2; 32]);
        self.machine.take_over(takeover(&self.entries, holds, |_| Box::new(self.tasks.clone())), at_ms);
        self.drain();
    }

    fn leases(&self, job: JobId) -> Vec<(NodeId, ReplicaId)> {
        let lease = |(_, output): &(u64, Output)| match output {
            Output::Lease { worker, replica, .. } if replica.job == job => Some((*worker, *replica)),
            _ => None,
        };
        self.outputs.iter().filter_map(lease).collect()
    }

    /// The last lease of [`JOB`] that a worker got.
    fn replica(&self, number: u8) -> ReplicaId {
        self.leases(JOB).into_iter().rfind(|(worker, _)| *worker == id(number)).expect("it has a lease").1
    }

    /// The orders that a worker got for [`JOB`], each with its time.
    fn orders(&self, number: u8) -> Vec<(u64, ScreeningOrder)> {
        let to = id(number);
        let order = |(at_ms, output): &(u64, Output)| match output {
            Output::Screening { worker, replica, order } if *worker == to && replica.job == JOB => {
                Some((*at_ms, *order))
            }
            _ => None,
        };
        self.outputs.iter().filter_map(order).collect()
    }

    fn count(&self, matches: fn(&Output) -> bool) -> usize {
        self.outputs.iter().filter(|(_, output)| matches(output)).count()
    }

    fn ballot(number: u8, replica: ReplicaId, outcome_held: bool) -> Input {
        let domain = FailureDomain {
            operator: "alice".into(),
            engine: Engine::Cpu,
            formula: task(0).formulas()[0],
            device: "a CPU".into(),
            build: "test".into(),
        };
        let digest = truth(replica.index);
        let ballot = Ballot { replica, worker: id(number), digest, domain, audit: None, trace: None };
        let ballot = ballot.sign(&key(number)).authenticate().expect("signed by its worker");
        Input::BallotCast { ballot, outcome_held, compute_us: 10, unit: None }
    }

    fn report(&mut self, number: u8) {
        self.handle(Self::ballot(number, self.replica(number), true));
    }

    /// Casts a ballot whose report has to be fetched.
    fn report_at_length(&mut self, number: u8) {
        self.handle(Self::ballot(number, self.replica(number), false));
    }

    /// The reason for which a task of [`JOB`] has failed, or an empty text.
    fn failure(&self, index: u64) -> &str {
        let reason = self.entries.iter().find_map(|entry| match &entry.record {
            Record::Decided(decided) if (decided.job, decided.index) == (JOB, index) => {
                if let Verdict::Failed(reason) = &decided.verdict {
                    Some(reason.as_str())
                } else {
                    None
                }
            }
            _ => None,
        });
        reason.unwrap_or_default()
    }

    fn end(&self) -> Option<(u64, JobState)> {
        self.machine.state().job(JOB)?.end.map(|end| (end.at_ms, end.state))
    }

    fn waiting(&self) -> Option<String> {
        self.machine.progress(JOB)?.waiting
    }
}

#[test]
fn each_task_goes_to_its_addressee_even_if_that_is_busy_drained_or_in_quarantine_and_only_its_ballot_counts()
{
    let mut fleet = ScreenedFleet::of(3);
    fleet.submit_other_job();
    fleet.handle(Input::WorkerDraining { worker: id(1), draining: true });
    let reason = QuarantineReason::Equivocated;
    let quarantined = Quarantined { worker: id(2), engine: Engine::Cpu, reason, job: None };
    fleet.machine.record(Record::Quarantined(quarantined), START_MS);
    fleet.join(2, &[]);
    fleet.screen(JOB, TIMED);
    let leased: Vec<_> = fleet.leases(JOB).iter().map(|(worker, replica)| (*worker, replica.index)).collect();
    assert_eq!(leased, [(id(0), 0), (id(1), 1), (id(2), 2)]);

    let forged = fleet.machine.handle(ScreenedFleet::ballot(1, fleet.replica(0), true), START_MS);
    assert!(matches!(forged, Err(Rejected::NotLeased { .. })), "{forged:?}");
    (0..3).for_each(|number| fleet.report(number));
    assert_eq!(fleet.count(|output| matches!(output, Output::PlanStage { .. })), 1, "for the findings");
    assert_eq!(fleet.end(), Some((START_MS, JobState::Reconciled)));
}

#[test]
fn a_screening_takes_no_slot_from_other_jobs_or_screenings() {
    let mut fleet = ScreenedFleet::screening(3, TIMED);
    fleet.submit_other_job();
    fleet.screen(JobId([9; 16]), TIMED);
    assert_eq!(fleet.leases(OTHER_JOB).len(), 3);
    assert_eq!(fleet.leases(JobId([9; 16])).len(), 3);
    assert_eq!(fleet.orders(0), [(START_MS, Resume)], "only an idle screening yields");
}

#[test]
fn a_worker_that_hangs_keeps_its_lease_until_the_deadline_and_no_longer() {
    let mut fleet = ScreenedFleet::screening(3, TIMED);
    fleet.report(0);
    fleet.pass_until(START_MS + TIMED.duration_ms / 2);
    fleet.handle(Input::Heartbeat { worker: id(1), in_progress: vec![(fleet.replica(1), 0)] });
    assert_eq!(fleet.machine.progress(JOB).map(|progress| progress.permille), Some(500));
    assert_eq!(fleet.waiting(), None);

    fleet.pass_until(DEADLINE_MS - 1);
    fleet.report(1);
    assert_eq!(fleet.waiting().as_deref(), Some("1 worker has not delivered its report"));
    assert_eq!(fleet.orders(2), [(START_MS, Resume), (FINISH_MS, Finish)]);
    assert_eq!(fleet.leases(JOB).len(), 3, "no other worker stands in");
    assert_eq!(fleet.count(|output| matches!(output, Output::Cancel { .. })), 0);

    fleet.pass_until(2 * DEADLINE_MS);
    assert_eq!(fleet.end(), Some((DEADLINE_MS, JobState::Incomplete)));
    assert_eq!(fleet.failure(2), "the worker sent no report in time");
    assert_eq!(fleet.count(|output| matches!(output, Output::Cancel { .. })), 1);
    assert_eq!(fleet.machine.next_timeout_ms(), None);
}

#[test]
fn a_task_fails_at_once_if_its_worker_is_too_old_is_revoked_or_says_so() {
    let mut fleet = ScreenedFleet::of(6);
    fleet.join_as(id(0), Capabilities::default(), &[]);
    fleet.machine.record(Record::Revoked { node: id(1) }, START_MS);
    fleet.screen(JOB, TIMED);
    fleet.machine.record(Record::Revoked { node: id(2) }, START_MS);
    let too_large = TooLarge { needed_bytes: 2, available_bytes: 1 }.to_string();
    for (number, reason) in [(3, "no thread".to_owned()), (4, too_large.clone())] {
        fleet.handle(Input::ReplicaFailed {
            worker: id(number),
            replica: fleet.replica(number),
            reason,
            lacks_memory: number == 4,
        });
    }
    assert!(fleet.failure(0).starts_with("the worker is too old for its screening"));
    assert_eq!([fleet.failure(1), fleet.failure(2)], ["the worker's key is revoked"; 2]);
    assert_eq!([fleet.failure(3), fleet.failure(4)], ["no thread", &too_large]);
    assert_eq!(fleet.leases(JOB).len(), 4, "the first two get no lease");
    fleet.report(5);
    assert_eq!(fleet.end(), Some((START_MS, JobState::Incomplete)));
}

#[test]
fn a_worker_that_reconnects_goes_on_with_the_same_replica_and_gets_the_orders_that_it_missed() {
    let mut fleet = ScreenedFleet::screening(2, TIMED);
    let replica = fleet.replica(0);
    for _ in 0..100 {
        fleet.handle(Input::WorkerLost { worker: id(0) });
        fleet.join(0, &[replica]);
    }
    fleet.handle(Input::WorkerLost { worker: id(0) });
    fleet.pass_until(FINISH_MS + 1);
    assert_eq!(fleet.count(|output| matches!(output, Output::Cancel { .. })), 0);
    fleet.outputs.clear();
    fleet.join(0, &[replica]);
    assert_eq!(fleet.leases(JOB), [(id(0), replica)]);
    assert_eq!(fleet.orders(0), [(FINISH_MS + 1, Resume), (FINISH_MS + 1, Finish)]);
    fleet.report(0);
    assert_eq!(fleet.machine.progress(JOB).map(|progress| progress.accepted), Some(1));
}

#[test]
fn disconnected_workers_alone_are_waited_for_only_briefly() {
    let mut fleet = ScreenedFleet::screening(3, TIMED);
    fleet.handle(Input::WorkerLost { worker: id(0) });
    fleet.pass_until(FINISH_MS);
    fleet.report(2);
    assert_eq!(fleet.end(), None);
    fleet.report(1);
    assert_eq!(fleet.end(), Some((FINISH_MS, JobState::Incomplete)));
    assert_eq!(fleet.failure(0), "the worker is not connected");

    let mut fleet = ScreenedFleet::screening(1, TIMED);
    fleet.handle(Input::WorkerLost { worker: id(0) });
    fleet.pass_until(FINISH_MS);
    assert_eq!(fleet.end(), Some((START_MS + 3000, JobState::Incomplete)));
}

#[test]
fn a_long_report_is_fetched_again_after_a_reconnection_and_is_lost_at_the_deadline() {
    let mut fleet = ScreenedFleet::screening(3, TIMED);
    fleet.pass_until(FINISH_MS);
    (0..3).for_each(|number| fleet.report_at_length(number));
    fleet.handle(Input::OutcomeWithheld { job: JOB, index: 0, worker: id(0) });
    fleet.handle(Input::OutcomeWithheld { job: JOB, index: 1, worker: id(1) });
    fleet.handle(Input::WorkerLost { worker: id(0) });
    fleet.join(0, &[]);
    assert_eq!(fleet.count(|output| matches!(output, Output::Fetch { index: 0, .. })), 2);
    fleet.handle(Input::OutcomeHeld { job: JOB, index: 0 });
    fleet.pass_until(2 * DEADLINE_MS);
    assert_eq!(fleet.leases(JOB).len(), 3, "nobody computes a report again");
    assert_eq!(fleet.end(), Some((DEADLINE_MS, JobState::Incomplete)));
    assert_eq!(fleet.machine.job(JOB).map(|job| job.lost().collect()), Some(vec![1, 2]));
}

#[test]
fn a_new_leader_keeps_the_deadlines_and_asks_only_for_what_is_missing() {
    let mut fleet = ScreenedFleet::screening(3, TIMED);
    fleet.report(0);
    let earlier = fleet.replica(1);
    fleet.take_over(START_MS + 1000, false);
    fleet.pass_until(START_MS + 11_000);
    fleet.join(0, &[]);
    fleet.join(1, &[earlier]);
    fleet.join(2, &[]);
    assert_eq!(fleet.count(|output| matches!(output, Output::Fetch { index: 0, .. })), 1);
    fleet.handle(Input::OutcomeHeld { job: JOB, index: 0 });
    assert_eq!(fleet.leases(JOB).len(), 2);
    assert_ne!(fleet.replica(1), earlier);
    fleet.pass_until(FINISH_MS);
    assert_eq!(fleet.orders(1).last(), Some(&(FINISH_MS, Finish)));
    fleet.report(1);
    fleet.pass_until(2 * DEADLINE_MS);
    assert_eq!(fleet.end(), Some((DEADLINE_MS, JobState::Incomplete)));
}

#[test]
fn a_leader_that_takes_over_after_the_deadline_still_collects_the_reports() {
    let mut fleet = ScreenedFleet::screening(3, TIMED);
    let late_ms = 2 * DEADLINE_MS;
    fleet.take_over(late_ms, true);
    fleet.pass_until(late_ms + 10_000);
    fleet.join(0, &[]);
    fleet.join(1, &[]);
    assert_eq!(fleet.orders(0).last(), Some(&(late_ms + 10_000, Finish)));
    fleet.report(0);
    fleet.pass_until(2 * late_ms);
    assert_eq!(fleet.end(), Some((late_ms + 15_000, JobState::Incomplete)));
    assert_eq!(fleet.failure(0), "");
}

#[test]
fn a_new_leader_asks_for_the_findings_if_the_job_is_not_over() {
    let mut fleet = ScreenedFleet::screening(1, TIMED);
    fleet.report(0);
    let is_findings = |output: &Output| matches!(output, Output::PlanStage { .. });
    fleet.take_over(START_MS, true);
    assert_eq!(fleet.count(is_findings), 0);
    assert!(matches!(fleet.entries.pop().map(|entry| entry.record), Some(Record::Over { .. })));
    fleet.take_over(START_MS, true);
    assert_eq!(fleet.count(is_findings), 1);
}

#[test]
fn the_operator_brings_the_end_forward_but_only_that_of_a_screening() {
    let mut fleet = ScreenedFleet::screening(1, TIMED);
    for at_ms in [START_MS + 5, START_MS + 500] {
        fleet.pass_until(at_ms);
        fleet.handle(Input::ScreeningFinished { job: JOB });
    }
    fleet.pass_until(DEADLINE_MS);
    assert_eq!(fleet.orders(0), [(START_MS, Resume), (START_MS + 5, Finish)]);
    assert_eq!(fleet.end(), Some((START_MS + 5 + TIMED.wait_ms, JobState::Incomplete)));
    fleet.handle(Input::ScreeningFinished { job: JOB });

    fleet.submit_other_job();
    let finished = fleet.machine.handle(Input::ScreeningFinished { job: OTHER_JOB }, DEADLINE_MS);
    assert_eq!(finished, Err(Rejected::NoScreening(OTHER_JOB)));
}

#[test]
fn an_idle_screening_yields_at_the_first_lease_and_resumes_after_a_quiet_second() {
    let mut fleet = ScreenedFleet::screening(4, IDLE);
    fleet.pass_until(START_MS + 10);
    fleet.submit_other_job();
    assert_eq!(fleet.waiting().as_deref(), Some("it yields to other jobs"));
    for (after_ms, paused) in [(100, true), (1099, false), (2000, true)] {
        fleet.pass_until(START_MS + after_ms);
        fleet.handle(Input::JobPaused { job: OTHER_JOB, paused });
    }
    fleet.pass_until(START_MS + 9000);
    fleet.report(0);
    let expected =
        [(START_MS, Resume), (START_MS + 10, Yield), (START_MS + 3000, Resume), (START_MS + 9000, Finish)];
    (1..4).for_each(|number| assert_eq!(fleet.orders(number), expected));
}

#[test]
fn an_idle_screening_does_not_begin_beside_a_timed_one() {
    let mut fleet = ScreenedFleet::of(1);
    fleet.screen(OTHER_JOB, TIMED);
    fleet.screen(JOB, IDLE);
    fleet.handle(Input::JobAbandoned { job: OTHER_JOB });
    fleet.pass_until(START_MS + 5000);
    assert_eq!(fleet.orders(0), [(START_MS, Yield), (START_MS + 1000, Resume)]);
}

#[test]
fn a_paused_screening_rests_without_losing_its_rounds_and_an_abandoned_one_has_no_findings() {
    let mut fleet = ScreenedFleet::screening(2, TIMED);
    fleet.handle(Input::JobPaused { job: JOB, paused: true });
    assert!(fleet.waiting().is_some_and(|reason| reason.contains("paused")));
    fleet.handle(Input::JobPaused { job: JOB, paused: false });
    assert_eq!(fleet.orders(0), [Resume, Yield, Resume].map(|order| (START_MS, order)));
    assert_eq!(fleet.count(|output| matches!(output, Output::Cancel { .. })), 0);

    fleet.handle(Input::JobAbandoned { job: JOB });
    fleet.pass_until(2 * DEADLINE_MS);
    assert_eq!(fleet.count(|output| matches!(output, Output::Cancel { .. })), 2);
    assert_eq!(fleet.count(|output| matches!(output, Output::PlanStage { .. })), 0);
    assert_eq!(fleet.end(), Some((START_MS, JobState::Abandoned)));
}

#[test]
fn the_largest_fleet_gets_one_lease_and_two_orders_for_each_worker() {
    let mut fleet = ScreenedFleet::of(0);
    let numbered = |number: usize| NodeId(std::array::from_fn(|at| number.to_le_bytes()[at % 4]));
    fleet.tasks.workers = (0..SCREENED_WORKERS_MAX).map(numbered).collect();
    for worker in fleet.tasks.workers.clone() {
        fleet.join_as(worker, [(SCREENING.name, 1)].into_iter().collect(), &[]);
    }
    fleet.screen(JOB, TIMED);
    fleet.pass_until(DEADLINE_MS);
    assert_eq!(fleet.leases(JOB).len(), SCREENED_WORKERS_MAX);
    assert_eq!(fleet.count(|output| matches!(output, Output::Screening { .. })), 2 * SCREENED_WORKERS_MAX);
    assert_eq!(fleet.end(), Some((DEADLINE_MS, JobState::Incomplete)));
}

/// Lets one random thing happen to a fleet of four workers. The machine may reject it.
fn disturb(fleet: &mut ScreenedFleet, rng: &mut ScheduleRng) {
    let index = rng.below(4);
    let number = u8::try_from(index).expect("below 4");
    let worker = id(number);
    let leases = fleet.leases(JOB);
    assert!(leases.iter().all(|(holder, replica)| *holder == id(replica.index.to_le_bytes()[0])));
    let held = leases.into_iter().rfind(|(holder, _)| *holder == worker).map(|(_, replica)| replica);
    let input = match (rng.below(12), held) {
        (0, _) => return fleet.take_over(fleet.now_ms, rng.below(2) == 0),
        (1 | 2, _) => return fleet.join(number, held.as_slice()),
        (3, _) => Input::WorkerLost { worker },
        (4, _) => Input::JobPaused { job: JOB, paused: rng.below(2) == 0 },
        (5, _) => Input::OutcomeWithheld { job: JOB, index, worker },
        (6, _) => Input::OutcomeHeld { job: JOB, index },
        (7, Some(replica)) => {
            Input::ReplicaFailed { worker, replica, reason: "no thread".to_owned(), lacks_memory: false }
        }
        (8 | 9, Some(replica)) => ScreenedFleet::ballot(number, replica, rng.below(2) == 0),
        _ => return fleet.pass_until(fleet.now_ms + rng.below(2000)),
    };
    let _ = fleet.machine.handle(input, fleet.now_ms);
    fleet.drain();
}

#[test]
fn whatever_happens_each_task_gets_one_verdict_and_the_screening_ends_within_its_bound() {
    for seed in 0..60 {
        let mut rng = ScheduleRng::new([seed; 32]);
        let period = ScreeningPeriod { duration_ms: 4000, wait_ms: 3000, is_idle: seed % 2 == 0 };
        let mut fleet = ScreenedFleet::screening(4, period);
        for _ in 0..40 {
            disturb(&mut fleet, &mut rng);
        }
        // The last event may have been a takeover, after which the leader waits once more.
        fleet.pass_until(fleet.now_ms.max(START_MS + period.duration_ms) + period.wait_ms);
        let facts = fleet.machine.state().job(JOB).expect("it is recent");
        assert_eq!((facts.decided(), facts.end.is_some()), (4, true), "seed {seed}");
    }
}
