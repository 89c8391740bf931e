//! Tests how leases expire, move to other workers, and resume when their worker reconnects.

use job::{answers::Version, policy::Policy};
use record::verdict::Verdict;
use vote::{Input, tally::TallyState};
use wire::{ballot::ReplicaId, domain::Engine, formula::Formula, identity::NodeId, status::JobState};

use crate::cluster::{FakeBehaviour, JOB, VoteCluster, lie, truth};

#[test]
fn an_expired_lease_is_given_to_another_worker() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("a", FakeBehaviour::Silent);
    cluster.add("b", FakeBehaviour::Silent);
    cluster.add("c", FakeBehaviour::Honest);
    cluster.submit(Policy::default(), 1);
    cluster.add("d", FakeBehaviour::Honest);
    cluster.run();
    assert!(cluster.now_ms >= Policy::default().lease_ms);
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

/// Makes the coordinator's clock jump, so that all leases expire at once.
fn expire_leases(cluster: &mut VoteCluster) {
    cluster.now_ms += 2 * Policy::default().lease_ms;
    cluster.machine.handle_timeout(cluster.now_ms);
    let worker = cluster.workers[0].key.node_id();
    cluster.handle(Input::Heartbeat { worker, in_progress: Vec::new() }).expect("the heartbeat is valid");
}

#[test]
fn an_expired_lease_is_sent_again_until_its_worker_has_failed_the_task() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Silent);
    }
    cluster.submit(Policy::default(), 1);
    for jumps in 1..=7 {
        expire_leases(&mut cluster);
        assert_eq!(cluster.leases.len(), 3 * (jumps + 1), "each is asked once more");
    }
    assert!(
        cluster.cancelled.is_empty()
            && cluster.leases.iter().all(|lease| cluster.leases[..3].contains(lease))
    );
    expire_leases(&mut cluster);
    assert_eq!(cluster.leases.len(), 24, "the number of attempts is bounded");
    let reason = "the worker was there, but never reported on the task".to_owned();
    assert_eq!(cluster.verdicts[&0], Verdict::Failed(reason));
}

#[test]
fn the_workers_of_expired_leases_keep_them_beside_their_company() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c", "d"] {
        cluster.add(operator, FakeBehaviour::Silent);
    }
    cluster.submit(Policy::default(), 1);
    assert_eq!(cluster.leases.len(), 3);
    expire_leases(&mut cluster);
    assert_eq!(cluster.leases.len(), 7, "the fourth worker is asked, and the first three again");
    for place in 0..2 {
        let (worker, replica, formula) = cluster.leases[place];
        let ballot = cluster.ballot(worker, replica, formula, truth(0));
        cluster.cast(ballot).expect("the lease is out");
    }
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_worker_whose_lease_expired_decides_the_task_when_the_others_have_left() {
    let mut cluster = VoteCluster::new(false, 1);
    let slow = cluster.add("a", FakeBehaviour::Silent);
    cluster.submit(Policy { quorum: 1, replicas: 1, tolerate: 0, ..Policy::default() }, 1);
    let other = cluster.add("b", FakeBehaviour::Silent);
    cluster.worker(slow).behaviour = FakeBehaviour::Honest;
    expire_leases(&mut cluster);
    cluster.disconnect(other);
    let asked: Vec<_> = cluster.leases.iter().map(|(worker, ..)| *worker).collect();
    assert_eq!(asked, [slow, slow, other]);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_flapping_worker_does_not_use_up_the_attempts_of_a_task() {
    let mut cluster = VoteCluster::new(false, 1);
    let flapping = cluster.add("a", FakeBehaviour::Silent);
    cluster.submit(Policy { max_replicas: 3, ..Policy::default() }, 1);
    for _ in 0..100 {
        cluster.disconnect(flapping);
        cluster.join(flapping);
    }
    let replicas: Vec<_> = cluster.leases.iter().map(|(_, replica, _)| replica.number).collect();
    assert_eq!(replicas, vec![0; 101], "it is given the same replica again and again");
    cluster.add("b", FakeBehaviour::Honest);
    cluster.add("c", FakeBehaviour::Honest);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

/// Has `worker` return with another engine, so that it gives up its replica and gets another. Returns both leases.
fn leased_twice(cluster: &mut VoteCluster, worker: NodeId) -> [(ReplicaId, Formula); 2] {
    cluster.run_until_idle();
    let leases = |cluster: &VoteCluster| {
        let own = cluster.leases.iter().filter(|(leased, ..)| *leased == worker);
        own.map(|(_, replica, formula)| (*replica, *formula)).collect::<Vec<_>>()
    };
    cluster.disconnect(worker);
    cluster.worker(worker).engine = Engine::Gpu;
    cluster.join(worker);
    leases(cluster).try_into().expect("it was asked twice")
}

#[test]
fn failing_a_lease_that_has_ended_does_not_cost_a_worker_its_vote() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("a", FakeBehaviour::Honest);
    let slow = cluster.add("b", FakeBehaviour::Silent);
    cluster.submit(Policy { replicas: 2, ..Policy::default() }, 1);
    let [(ended, _), (replica, formula)] = leased_twice(&mut cluster, slow);
    let reason = "it was cancelled".to_owned();
    cluster
        .handle(Input::ReplicaFailed { worker: slow, replica: ended, reason, lacks_memory: false })
        .expect("the replica was leased");
    cluster.disconnect(slow);
    cluster.join(slow);
    assert_eq!(cluster.leases.len(), 4, "it is asked once more");
    let ballot = cluster.ballot(slow, replica, formula, truth(0));
    cluster.cast(ballot).expect("its second replica counts");
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_heartbeat_keeps_a_lease_alive() {
    let mut cluster = VoteCluster::new(false, 1);
    let slow = cluster.add("a", FakeBehaviour::Silent);
    cluster.submit(Policy { quorum: 1, replicas: 1, tolerate: 0, ..Policy::default() }, 1);
    let (_, replica, formula) = cluster.leases[0];
    for _ in 0..10 {
        cluster.now_ms += 40_000;
        cluster
            .handle(Input::Heartbeat { worker: slow, in_progress: vec![(replica, 5)] })
            .expect("the heartbeat is valid");
        cluster.machine.handle_timeout(cluster.now_ms);
    }
    assert_eq!(cluster.leases.len(), 1);
    let ballot = cluster.ballot(slow, replica, formula, truth(0));
    cluster.cast(ballot).expect("the lease is out");
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_lost_worker_that_comes_back_may_still_cast_its_ballot() {
    let mut cluster = VoteCluster::new(false, 1);
    let returning = cluster.add("a", FakeBehaviour::Silent);
    cluster.add("b", FakeBehaviour::Honest);
    cluster.submit(Policy::default(), 1);
    while cluster.deliver_one() {}
    let (_, replica, formula) =
        *cluster.leases.iter().find(|(worker, ..)| *worker == returning).expect("it was asked");
    cluster.disconnect(returning);
    cluster.join(returning);
    let ballot = cluster.ballot(returning, replica, formula, truth(0));
    cluster.cast(ballot).expect("its old replica still counts");
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_worker_that_was_leased_a_task_twice_votes_once() {
    let mut cluster = VoteCluster::new(false, 1);
    let returning = cluster.add("a", FakeBehaviour::Silent);
    cluster.add("b", FakeBehaviour::Silent);
    cluster.submit(Policy::default(), 1);
    let [given_up, current] = leased_twice(&mut cluster, returning);
    for (liar, (replica, formula)) in (1..).zip([current, given_up]) {
        let ballot = cluster.ballot(returning, replica, formula, lie(0, liar));
        cluster.cast(ballot).expect("each replica was leased to it");
    }
    let tally = cluster.machine.job(JOB).and_then(|job| job.tally(0)).expect("it is open");
    assert_eq!((tally.ballots().len(), tally.state()), (1, &TallyState::Collecting));
    assert_eq!(tally.ballots()[&returning].ballot.ballot().digest, lie(0, 1), "the first ballot stands");
    assert!(tally.equivocations().is_empty(), "two executions may differ without a lie");
}

#[test]
fn a_returning_worker_keeps_its_lease_until_its_seat_has_cast_a_ballot() {
    let mut cluster = VoteCluster::new(false, 1);
    let returning = cluster.add("a", FakeBehaviour::Silent);
    cluster.add("z", FakeBehaviour::Silent);
    cluster.submit(Policy { replicas: 2, ..Policy::default() }, 1);
    let (_, replica, _) =
        *cluster.leases.iter().find(|(worker, ..)| *worker == returning).expect("it was asked");
    cluster.disconnect(returning);
    cluster.join_with(returning, vec![replica]);
    assert_eq!(cluster.leases.len(), 2, "the same lease is resumed");
    assert!(cluster.cancelled.is_empty());
    cluster.disconnect(returning);
    cluster.add("b", FakeBehaviour::Honest);
    assert_eq!(cluster.leases.len(), 3);
    cluster.join_with(returning, vec![replica]);
    assert!(cluster.cancelled.is_empty(), "it goes on beside its company");
    cluster.run_until_idle();
    assert_eq!(cluster.cancelled, vec![replica]);
}

#[test]
fn an_abandoned_job_cancels_its_leases() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.add("a", FakeBehaviour::Silent);
    cluster.submit(Policy::default(), 3);
    cluster.handle(Input::JobAbandoned { job: JOB }).expect("the job is known");
    assert_eq!(cluster.over, Some(JobState::Abandoned));
    assert_eq!(cluster.cancelled.len(), cluster.leases.len());
}

#[test]
fn a_lease_that_ended_leaves_nothing_to_wait_for() {
    let mut cluster = VoteCluster::new(false, 1);
    for operator in ["a", "b", "c"] {
        cluster.add(operator, FakeBehaviour::Honest);
    }
    cluster.submit(Policy::default(), 200);
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Reconciled));
    // Ballots for cancelled replicas are awaited for at most one lease duration.
    let lease_ms = Policy::default().lease_ms;
    let last_ms = cluster.machine.next_timeout_ms().expect("some were cancelled");
    assert!(last_ms <= cluster.now_ms + lease_ms);
    cluster.machine.handle_timeout(cluster.now_ms + lease_ms);
    assert_eq!(cluster.machine.next_timeout_ms(), None);
}

#[test]
fn a_task_too_large_for_some_is_computed_by_a_larger_worker_however_many_refuse_it() {
    let mut cluster = VoteCluster::new(false, 1);
    let reason = "it needs 1.9 GB of memory and this worker has 45 MB";
    let refuse_all = |cluster: &mut VoteCluster, from: usize| {
        for position in from.. {
            let Some((worker, replica, _)) = cluster.leases.get(position).copied() else { return position };
            let refused =
                Input::ReplicaFailed { worker, replica, reason: reason.to_owned(), lacks_memory: true };
            cluster.handle(refused).expect("the replica was leased");
        }
        unreachable!("leases end")
    };
    let small: Vec<_> = (0..40).map(|n| cluster.add(&format!("small-{n}"), FakeBehaviour::Silent)).collect();
    cluster.submit(Policy { quorum: 1, replicas: 1, tolerate: 0, ..Policy::default() }, 1);
    let refused = refuse_all(&mut cluster, 0);
    assert_eq!(refused, small.len(), "each is asked once");
    assert_eq!(
        cluster.waiting().as_deref(),
        Some(
            "task 0 waits for a worker with more memory: all 40 here have too little (it needs 1.9 GB of memory and one \
             of them has 45 MB)"
        )
    );
    // A worker that rejoins may have more memory, so it is asked again.
    cluster.disconnect(small[0]);
    cluster.join(small[0]);
    assert_eq!(refuse_all(&mut cluster, refused), refused + 1);
    cluster.add("large", FakeBehaviour::Honest);
    cluster.run();
    assert_eq!(cluster.verdicts[&0], Verdict::Accepted(truth(0)));
}

#[test]
fn a_task_that_lacks_a_capable_worker_says_whether_a_flag_or_a_newer_release_helps() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.needs = vec![job::programs::CAPABILITY.at_least(2)];
    let worker = cluster.add("ada", FakeBehaviour::Honest);
    cluster.submit(Policy { quorum: 1, replicas: 1, tolerate: 0, ..Policy::default() }, 1);
    for (version, remedy) in [(0, "start workers with --programs"), (1, "too old for its programs")] {
        cluster.worker(worker).capabilities = [("programs", version), ("future", 9)].into_iter().collect();
        cluster.join(worker);
        cluster.run();
        let waiting = cluster.waiting().expect("it waits");
        assert!(cluster.leases.is_empty() && waiting.contains(remedy), "{waiting}");
    }
    cluster.worker(worker).capabilities = job::task::worker_capabilities(&[&job::capability::SANDBOX]);
    cluster.join(worker);
    cluster.run();
    assert_eq!(cluster.over, Some(JobState::Reconciled));
}

#[test]
fn a_task_is_leased_only_to_workers_that_support_its_answer_version() {
    let mut cluster = VoteCluster::new(false, 1);
    cluster.needs.extend(Version::Second.need());
    let old = cluster.add("old", FakeBehaviour::Honest);
    cluster.worker(old).capabilities = [("answers", 1)].into_iter().collect();
    cluster.join(old);
    cluster.submit(Policy { quorum: 1, replicas: 1, tolerate: 0, ..Policy::default() }, 3);
    cluster.run();
    assert!(cluster.leases.is_empty());
    assert_eq!(
        cluster.waiting().as_deref(),
        Some(
            "task 0 waits for a newer worker: the one here is too old for its answers; install the coordinator's version \
             there"
        )
    );
    let new = cluster.add("new", FakeBehaviour::Honest);
    cluster.run();
    assert!(cluster.leases.iter().all(|(worker, ..)| *worker == new));
    assert_eq!(cluster.over, Some(JobState::Reconciled));
}

#[test]
fn a_task_too_large_for_all_of_a_closed_electorate_ends_with_the_reason() {
    let mut cluster = VoteCluster::new(true, 1);
    let ids = ["a", "b"].map(|operator| cluster.add(operator, FakeBehaviour::Silent));
    cluster.submit(Policy { quorum: 2, replicas: 2, tolerate: 0, ..Policy::default() }, 1);
    let reason = "it needs 1.9 GB of memory and this worker has 45 MB".to_owned();
    for (worker, replica, _) in cluster.leases.clone() {
        assert!(ids.contains(&worker));
        cluster
            .handle(Input::ReplicaFailed { worker, replica, reason: reason.clone(), lacks_memory: true })
            .expect("its lease");
    }
    assert_eq!(cluster.verdicts[&0], Verdict::Failed(reason));
}
