//! Tests the grace period after a verdict: a late worker may finish and is corrected like any dissenter, and
//! then the job ends.

use job::policy::Policy;
use record::{ledger::Record, verdict::Verdict};
use vote::{Config, Input, Machine, TaskTerms, Tasks};
use wire::{ballot::ReplicaId, formula::Formula, identity::NodeId, ids::JobId, status::JobState};

use crate::cluster::{FakeBehaviour, JOB, VoteCluster, lie, task, truth};

/// Sets up two honest workers and a silent one. Returns the silent worker and its first lease.
fn with_one_late(policy: Policy, tasks: u64) -> (VoteCluster, NodeId, (ReplicaId, Formula)) {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("a", FakeBehaviour::Honest);
    cluster.add("b", FakeBehaviour::Honest);
    let late = cluster.add("c", FakeBehaviour::Silent);
    cluster.submit(policy, tasks);
    let replica = leased(&cluster, late);
    (cluster, late, replica)
}

fn leased(cluster: &VoteCluster, id: NodeId) -> (ReplicaId, Formula) {
    let lease = cluster.leases.iter().find(|(worker, ..)| *worker == id).expect("it was asked");
    (lease.1, lease.2)
}

/// Makes the late worker cast a wrong ballot and accept corrections from then on.
fn answer_wrongly(cluster: &mut VoteCluster, id: NodeId, lease: (ReplicaId, Formula)) {
    let (replica, formula) = lease;
    cluster.worker(id).behaviour = FakeBehaviour::Lies(3);
    let ballot = cluster.ballot(id, replica, formula, lie(replica.index, 3));
    cluster.cast(ballot).expect("late ballots are accepted");
}

fn state(cluster: &VoteCluster) -> JobState {
    cluster.machine.job(JOB).expect("the job is known").state()
}

#[test]
fn the_value_is_announced_at_the_verdict_and_a_late_dissenter_is_corrected_before_the_job_ends() {
    let (mut cluster, late, replica) = with_one_late(Policy::default(), 1);
    cluster.run_until_idle();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
    assert_eq!((state(&cluster), cluster.over), (JobState::Correcting, None));
    assert!(cluster.machine.job(JOB).is_some_and(vote::Job::has_result));
    answer_wrongly(&mut cluster, late, replica);
    assert_eq!(cluster.over, None, "it is being corrected");
    cluster.run_until_idle();
    assert_eq!(cluster.over, Some(JobState::Reconciled), "the acknowledgement ends the job");
    assert_eq!(cluster.worker(late).stored[&0], truth(0));
    let progress = cluster.machine.progress(JOB).expect("the job is known");
    assert_eq!((progress.dissenting_ballots, progress.corrections), (1, 1));
    let kinds = cluster.records.iter().map(|entry| &entry.record).filter_map(|record| match record {
        Record::Decided(_) => Some("decided"),
        Record::Late(_) => Some("late"),
        Record::Corrected { .. } => Some("corrected"),
        Record::Over { .. } => Some("over"),
        _ => None,
    });
    assert_eq!(kinds.collect::<Vec<_>>(), ["decided", "late", "corrected", "over"]);
}

#[test]
fn the_grace_period_is_a_tenth_of_the_task_time_and_at_least_a_second() {
    for (took_ms, left_ms) in [(0, 1000), (9_000, 1000), (50_000, 5_000)] {
        let mut cluster = VoteCluster::new(false, 1);
        let quick = ["a", "b"].map(|operator| cluster.add(operator, FakeBehaviour::Silent));
        let late = cluster.add("c", FakeBehaviour::Silent);
        // The workers are already connected, so the task's duration starts at this submission.
        cluster.submit(Policy::default(), 1);
        cluster.pass_ms(took_ms);
        for id in quick {
            let (replica, formula) = leased(&cluster, id);
            cluster.worker(id).stored.insert(0, truth(0));
            let ballot = cluster.ballot(id, replica, formula, truth(0));
            cluster.cast(ballot).expect("the replica was leased");
        }
        cluster.run_until_idle();
        cluster.pass_ms(left_ms - 1);
        assert_eq!((cluster.over, cluster.cancelled.len()), (None, 0), "after {took_ms} ms");
        cluster.pass_ms(1);
        assert_eq!(cluster.over, Some(JobState::Reconciled), "after {took_ms} ms");
        assert_eq!(cluster.cancelled, [leased(&cluster, late).0], "the late replica is cancelled");
        let records = cluster.records.len();
        let (replica, formula) = leased(&cluster, late);
        let ballot = cluster.ballot(late, replica, formula, lie(0, 3));
        cluster.cast(ballot).expect("a ballot after the deadline is not an error");
        assert_eq!(cluster.records.len(), records);
    }
}

#[test]
fn a_job_does_not_wait_for_a_late_worker_that_leaves_or_fails() {
    for leaves in [true, false] {
        let (mut cluster, late, (replica, _)) = with_one_late(Policy::default(), 1);
        cluster.run_until_idle();
        assert_eq!(cluster.over, None);
        if leaves {
            cluster.disconnect(late);
        } else {
            let reason = "out of memory".to_owned();
            cluster
                .handle(Input::ReplicaFailed { worker: late, replica, reason, lacks_memory: false })
                .expect("the replica was leased");
        }
        assert_eq!(cluster.over, Some(JobState::Reconciled), "leaves: {leaves}");
        if leaves {
            cluster.join_with(late, vec![replica]);
            assert_eq!(cluster.cancelled, [replica], "the replica is cancelled when its worker returns");
        }
    }
}

struct QuestionTasks;

impl Tasks for QuestionTasks {
    fn count(&self) -> u64 {
        1
    }
    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms::of(&task(index))
    }
    fn is_question(&self) -> bool {
        true
    }
}

fn ask(cluster: &mut VoteCluster, job: JobId) {
    let policy = Policy::default();
    cluster.handle(Input::synthetic_job(job, policy, Box::new(QuestionTasks))).expect("it is new");
}

#[test]
fn a_question_ends_at_its_verdict_and_a_late_dissenter_is_still_corrected() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("a", FakeBehaviour::Honest);
    cluster.add("b", FakeBehaviour::Honest);
    let late = cluster.add("c", FakeBehaviour::Silent);
    ask(&mut cluster, JOB);
    cluster.run_until_idle();
    assert_eq!((cluster.over, cluster.now_ms), (Some(JobState::Reconciled), 0));
    cluster.pass_ms(999);
    assert_eq!(cluster.cancelled, [], "it may finish");
    let replica = leased(&cluster, late);
    answer_wrongly(&mut cluster, late, replica);
    cluster.run_until_idle();
    let progress = cluster.machine.progress(JOB).expect("the job is known");
    assert_eq!((progress.dissenting_ballots, progress.corrections), (1, 1));
    assert_eq!(cluster.worker(late).stored[&0], truth(0));
}

#[test]
fn evicting_a_question_frees_its_late_leases() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.machine = Machine::new(Config { finished_jobs_max: 1, ..Config::default() }, [5; 32]);
    cluster.add("a", FakeBehaviour::Honest);
    cluster.add("b", FakeBehaviour::Honest);
    cluster.add("c", FakeBehaviour::Silent);
    for number in 1..=20 {
        ask(&mut cluster, JobId([100 + number; 16]));
        cluster.run_until_idle();
    }
    assert_eq!(cluster.machine.sizes().leases, 1, "only the last question has a lease");
    cluster.pass_ms(1000);
    assert_eq!(cluster.machine.sizes().leases, 0);
}

#[test]
fn a_late_light_replica_is_cancelled_while_other_tasks_need_workers() {
    let (mut cluster, late, _) = with_one_late(Policy::default(), 1000);
    while cluster.verdicts.is_empty() {
        assert!(cluster.deliver_one());
    }
    let [cancelled] = cluster.cancelled[..] else { panic!("{:?}", cluster.cancelled) };
    assert!(cluster.verdicts.contains_key(&cancelled.index));
    let lease = cluster.leases.iter().find(|(_, replica, _)| *replica == cancelled).expect("it was leased");
    let worker = lease.0;
    let formula = lease.2;
    assert_eq!(worker, late);
    answer_wrongly(&mut cluster, late, (cancelled, formula));
    let progress = cluster.machine.progress(JOB).expect("the job is known");
    assert_eq!(progress.dissenting_ballots, 1, "the ballot crossed the cancellation");
}

#[test]
fn an_abandoned_job_does_not_wait_for_late_ballots() {
    let (mut cluster, late, (replica, _)) = with_one_late(Policy::default(), 1);
    cluster.run_until_idle();
    assert_eq!(state(&cluster), JobState::Correcting);
    cluster.handle(Input::JobAbandoned { job: JOB }).expect("it is known");
    assert_eq!((cluster.over, &cluster.cancelled[..]), (Some(JobState::Abandoned), &[replica][..]));
    cluster.crash(true);
    cluster.join_with(late, vec![replica]);
    assert_eq!(cluster.cancelled, [replica, replica], "the replica is cancelled again after a restart");
}

#[test]
fn a_demonstration_leases_to_all_workers_and_waits_for_all() {
    for seed in 0..20 {
        let mut cluster = VoteCluster::new(true, seed);
        let config = Config { electorate_closed: true, awaits_all_workers: true, ..Config::default() };
        cluster.machine = Machine::new(config, [u8::try_from(seed).expect("small"); 32]);
        let liar = cluster.add("a", FakeBehaviour::Silent);
        for _ in 0..3 {
            cluster.add("a", FakeBehaviour::Honest);
        }
        cluster.submit(Policy::default(), 1);
        cluster.run_until_idle();
        assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
        let replica = leased(&cluster, liar);
        for _ in 0..10 {
            // The worker renews its lease.
            cluster.pass_ms(50_000);
            let in_progress = vec![(replica.0, 5)];
            cluster.handle(Input::Heartbeat { worker: liar, in_progress }).expect("the heartbeat is valid");
        }
        assert_eq!((cluster.over, cluster.cancelled.len()), (None, 0));
        answer_wrongly(&mut cluster, liar, replica);
        cluster.run_until_idle();
        assert_eq!(cluster.over, Some(JobState::Reconciled));
        assert_eq!(cluster.machine.progress(JOB).map(|progress| progress.corrections), Some(1));
    }
}

#[test]
fn progress_does_not_drop_when_a_worker_resumes_from_a_checkpoint() {
    let mut cluster = VoteCluster::new(false, 1);
    let worker = cluster.add("a", FakeBehaviour::Silent);
    cluster.submit(Policy::tolerating(0), 1);
    let (replica, _) = leased(&cluster, worker);
    let mut seen = Vec::new();
    let mut beat = |cluster: &mut VoteCluster, permille| {
        let in_progress = vec![(replica, permille)];
        cluster.handle(Input::Heartbeat { worker, in_progress }).expect("the heartbeat is valid");
        seen.push(cluster.machine.progress(JOB).expect("it is known").permille);
    };
    beat(&mut cluster, 600);
    cluster.disconnect(worker);
    assert_eq!(cluster.machine.progress(JOB).map(|progress| progress.permille), Some(600));
    cluster.join_with(worker, vec![replica]);
    for permille in [0, 400, 700] {
        beat(&mut cluster, permille);
    }
    assert_eq!(seen, [600, 600, 600, 700]);
}
