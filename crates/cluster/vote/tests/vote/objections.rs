//! Tests objections: a confirmed one voids its job and blames nobody, a refuted one is a dissent, and an open one
//! holds the result, also after the verdict and after a crash.

use job::{
    answers::Version,
    comparison::{Difference, Finding},
    policy::{Auditing, Mode, Policy},
};
use record::{ledger::Record, objection::Voided, state::State, verdict::Verdict};
use vote::{Input, Rejected};
use wire::{
    ballot::ReplicaId,
    codec,
    domain::Axis,
    formula::Formula,
    identity::NodeId,
    ids::JobId,
    limits::{FINDING_BYTES_MAX, FINDING_VALUE_CHARS_MAX},
    status::JobState,
};

use crate::cluster::{
    FakeBehaviour::{self, Confirms, Fails, Honest, Lies, Objects, Silent},
    JOB, SentKind, VoteCluster, difference, lie, truth,
};

const SEEDS: u64 = 12;

/// Each worker has an operator of its own.
fn workers(is_closed: bool, seed: u64, behaviours: &[FakeBehaviour]) -> (VoteCluster, Vec<NodeId>) {
    let mut cluster = VoteCluster::new(is_closed, seed);
    cluster.needs = Version::Ninth.need().into_iter().collect();
    let ids = behaviours.iter().enumerate().map(|(number, it)| cluster.add(&number.to_string(), *it));
    let ids = ids.collect();
    (cluster, ids)
}

fn ended(seed: u64, behaviours: &[FakeBehaviour], policy: Policy, tasks: u64) -> (VoteCluster, Vec<NodeId>) {
    let (mut cluster, ids) = workers(false, seed, behaviours);
    cluster.submit(policy, tasks);
    cluster.run();
    (cluster, ids)
}

fn audited() -> Policy {
    Policy { auditing: Auditing { mode: Mode::Audited, ..Auditing::default() }, ..Policy::default() }
}

fn lease_of(cluster: &VoteCluster, id: NodeId) -> (ReplicaId, Formula) {
    let lease = cluster.leases.iter().find(|(worker, ..)| *worker == id).expect("the worker has a lease");
    (lease.1, lease.2)
}

/// Has a silent worker object under its first lease.
fn object(cluster: &mut VoteCluster, id: NodeId, difference: Difference) -> Result<(), Rejected> {
    let (replica, formula) = lease_of(cluster, id);
    let objection = cluster.finding(id, replica, formula, Some(difference));
    cluster.handle(objection)
}

/// Returns a cluster whose only task is accepted, and its silent third worker, which has then objected.
fn objected_late(seed: u64, others: FakeBehaviour) -> (VoteCluster, NodeId) {
    let (mut cluster, ids) = workers(false, seed, &[others, others, Silent]);
    cluster.submit(Policy::default(), 1);
    cluster.run_until_idle();
    assert_eq!(cluster.machine.progress(JOB).map(|it| it.state), Some(JobState::Correcting));
    object(&mut cluster, ids[2], difference()).expect("the worker has the lease");
    assert_held(&cluster);
    (cluster, ids[2])
}

fn count(cluster: &VoteCluster, is_counted: fn(&Record) -> bool) -> usize {
    cluster.records.iter().filter(|entry| is_counted(&entry.record)).count()
}

fn voided(cluster: &VoteCluster) -> Option<&Voided> {
    cluster.records.iter().find_map(|entry| match &entry.record {
        Record::Voided(voided) => Some(&**voided),
        _ => None,
    })
}

fn dissents(cluster: &VoteCluster, id: NodeId) -> u64 {
    cluster.machine.standing(&id).map_or(0, |standing| standing.dissents)
}

fn assert_held(cluster: &VoteCluster) {
    assert_eq!(cluster.over, None);
    assert!(!cluster.machine.job(JOB).expect("the job is open").has_result());
}

/// Asserts that the job has ended without an answer, and that nobody was blamed.
fn assert_void(cluster: &VoteCluster, confirmations: usize) {
    assert_eq!(cluster.machine.violation(), None);
    let voided = voided(cluster).expect("the job is void");
    assert_eq!(voided.difference, difference().to_string());
    assert_eq!(voided.confirmed_by.len(), confirmations);
    let progress = cluster.machine.progress(JOB).expect("the job is retained");
    assert!(progress.state.is_over() && progress.state != JobState::Reconciled);
    assert_eq!((progress.accepted, progress.unaccepted), (0, progress.tasks));
    assert!(cluster.machine.standings().iter().all(|(_, standing)| standing.dissents == 0));
    assert!(cluster.sent.iter().all(|(_, kind)| *kind != SentKind::Correction));
    let sizes = cluster.machine.sizes();
    assert_eq!((sizes.leases, sizes.pending_corrections), (0, 0));
}

fn assert_right(cluster: &VoteCluster, tasks: u64) {
    assert_eq!((cluster.over, cluster.machine.violation()), (Some(JobState::Reconciled), None));
    assert!((0..tasks).all(|index| cluster.verdicts[&index] == Verdict::Accepted(truth(index))));
}

#[test]
fn a_confirmed_objection_voids_the_job_and_blames_nobody() {
    for seed in 0..SEEDS {
        for behaviours in [[Objects; 3], [Objects, Confirms, Confirms]] {
            for tasks in [1, 20] {
                let (cluster, _) = ended(seed, &behaviours, Policy::default(), tasks);
                assert_eq!(cluster.over, Some(JobState::Incomplete));
                assert_void(&cluster, 2);
            }
        }
    }
}

#[test]
fn a_refuted_objection_is_a_dissent_and_the_job_gets_its_right_result() {
    for seed in 0..SEEDS {
        let (cluster, ids) = ended(seed, &[Objects, Honest, Honest], Policy::default(), 1);
        assert_right(&cluster, 1);
        assert_eq!(ids.iter().map(|id| dissents(&cluster, *id)).collect::<Vec<_>>(), [1, 0, 0]);
        assert_eq!(count(&cluster, |record| matches!(record, Record::Corrected { .. })), 1);
    }
}

#[test]
fn a_worker_that_keeps_objecting_goes_into_quarantine() {
    let (mut cluster, ids) = workers(false, 1, &[Objects, Honest, Honest]);
    for number in 0..3 {
        cluster.submit_as(JobId([number; 16]), Policy::default(), 1);
        cluster.run_until_idle();
    }
    assert_eq!(dissents(&cluster, ids[0]), 3);
    assert_eq!(count(&cluster, |record| matches!(record, Record::Quarantined(_))), 1);
}

#[test]
fn fewer_liars_than_a_quorum_neither_stop_nor_hold_a_job() {
    for seed in 0..SEEDS {
        for accomplice in [Objects, Confirms, Silent, Fails] {
            let behaviours = [Objects, accomplice, Honest, Honest, Honest];
            assert_right(&ended(seed, &behaviours, Policy::tolerating(2), 10).0, 10);
        }
    }
}

#[test]
fn fewer_liars_than_a_quorum_do_not_suppress_a_true_objection() {
    for seed in 0..SEEDS {
        // An honest worker of this harness finds no difference, so here it is the liar.
        for liar in [Honest, Silent, Fails] {
            let behaviours = [Objects, liar, liar, Confirms, Confirms];
            assert_void(&ended(seed, &behaviours, Policy::tolerating(2), 1).0, 3);
        }
    }
}

#[test]
fn an_operator_has_one_voice_if_the_policy_asks_for_distinct_operators() {
    for seed in 0..SEEDS {
        let (mut cluster, _) = workers(false, seed, &[Honest, Honest]);
        for _ in 0..4 {
            cluster.add("mallory", Objects);
        }
        cluster.submit(Policy { distinct: [Axis::Operator].into(), ..Policy::default() }, 1);
        cluster.run();
        assert_right(&cluster, 1);
    }
}

#[test]
fn a_quorum_of_one_confirms_its_own_objection() {
    assert_void(&ended(0, &[Objects], Policy::tolerating(0), 3).0, 1);
}

#[test]
fn an_objection_after_the_verdict_holds_the_result_until_it_is_settled() {
    for seed in 0..SEEDS {
        let (mut confirmed, _) = objected_late(seed, Confirms);
        confirmed.pass_ms(60_000);
        assert_held(&confirmed);
        confirmed.run();
        assert_void(&confirmed, 2);

        let (mut refuted, objector) = objected_late(seed, Honest);
        refuted.worker(objector).behaviour = Honest;
        refuted.pass_ms(60_000);
        refuted.run();
        assert_right(&refuted, 1);
        assert_eq!(dissents(&refuted, objector), 1);
        assert_eq!(refuted.worker(objector).stored.get(&0), Some(&truth(0)), "it is corrected");
    }
}

#[test]
fn a_new_leader_settles_an_open_objection() {
    for seed in 0..SEEDS {
        let (mut confirmed, _) = objected_late(seed, Confirms);
        confirmed.crash(true);
        assert_held(&confirmed);
        confirmed.run();
        assert_void(&confirmed, 2);

        let (mut refuted, objector) = objected_late(seed, Honest);
        refuted.worker(objector).behaviour = Honest;
        refuted.crash(true);
        refuted.run();
        assert_right(&refuted, 1);
        assert_eq!(dissents(&refuted, objector), 1);
    }
}

#[test]
fn a_new_leader_ends_a_job_that_was_only_voided() {
    let (mut cluster, _) = objected_late(0, Confirms);
    cluster.run();
    assert!(matches!(cluster.records.pop().map(|entry| entry.record), Some(Record::Over { .. })));
    cluster.over = None;
    cluster.crash(true);
    assert_eq!(cluster.over, Some(JobState::Incomplete));
    assert_void(&cluster, 2);
}

#[test]
fn a_snapshot_keeps_an_open_objection() {
    let (cluster, _) = objected_late(0, Confirms);
    let bytes = codec::encode(cluster.machine.state());
    let state: State = codec::decode("snapshot", &bytes, bytes.len()).expect("it was just encoded");
    assert_eq!(state.job(JOB), cluster.machine.state().job(JOB));
    assert!(state.job(JOB).expect("the job is open").is_contested());
}

#[test]
fn a_ballot_that_differs_while_an_objection_is_open_is_a_dissent_only_if_that_is_refuted() {
    for (others, is_refuted) in [(Confirms, false), (Honest, true)] {
        let (mut cluster, ids) = workers(false, 0, &[Silent, Silent, others, others, others]);
        cluster.submit(Policy::tolerating(2), 1);
        cluster.run_until_idle();
        object(&mut cluster, ids[0], difference()).expect("the worker has the lease");
        let (replica, formula) = lease_of(&cluster, ids[1]);
        let ballot = cluster.ballot(ids[1], replica, formula, lie(0, 1));
        cluster.cast(ballot).expect("the worker has the lease");
        cluster.run();
        assert_eq!(dissents(&cluster, ids[1]), u64::from(is_refuted));
        assert_eq!(voided(&cluster).is_none(), is_refuted);
    }

    let (mut cluster, ids) = workers(false, 0, &[Silent, Lies(1), Confirms, Confirms, Confirms]);
    cluster.submit(Policy::tolerating(2), 1);
    object(&mut cluster, ids[0], difference()).expect("the worker has the lease");
    cluster.run();
    assert_void(&cluster, 3);
}

#[test]
fn an_unsettled_objection_waits_for_another_worker() {
    for (newcomer, is_confirmed) in [(Confirms, true), (Honest, false)] {
        let (mut cluster, _) = ended(0, &[Objects, Honest], Policy::default(), 1);
        assert_held(&cluster);
        let waiting = cluster.waiting().expect("the job says why it waits");
        assert!(waiting.contains("another worker to compare") && waiting.contains("n = 12"), "{waiting}");
        cluster.add("newcomer", newcomer);
        cluster.run();
        if is_confirmed {
            assert_void(&cluster, 2);
        } else {
            assert_right(&cluster, 1);
        }
    }
}

#[test]
fn an_objection_that_cannot_be_settled_leaves_no_result() {
    let (mut closed, _) = workers(true, 0, &[Objects, Honest]);
    closed.submit(Policy::default(), 1);
    closed.run();
    assert_void(&closed, 0);

    let (mut abandoned, _) = objected_late(0, Honest);
    abandoned.handle(Input::JobAbandoned { job: JOB }).expect("the job is open");
    assert_eq!(abandoned.over, Some(JobState::Abandoned));
    assert_void(&abandoned, 0);
}

#[test]
fn a_worker_that_reconnects_during_its_comparison_is_asked_again() {
    let (mut cluster, ids) = ended(0, &[Objects, Silent], Policy::default(), 1);
    cluster.disconnect(ids[1]);
    cluster.worker(ids[1]).behaviour = Confirms;
    cluster.join(ids[1]);
    cluster.run();
    assert_eq!(cluster.comparisons.len(), 2);
    assert_void(&cluster, 2);
}

#[test]
fn provers_and_auditors_object_too() {
    let mut objecting_auditors = 0;
    for seed in 0..SEEDS {
        assert_void(&ended(seed, &[Objects, Objects, Confirms], audited(), 1).0, 2);
        let (cluster, ids) = ended(seed, &[Objects, Honest, Honest], audited(), 1);
        assert_right(&cluster, 1);
        let objections = count(&cluster, |record| matches!(record, Record::Objected(_)));
        assert_eq!(dissents(&cluster, ids[0]), objections as u64);
        assert!(cluster.certificates[&0].verify(2).is_ok());
        let has_audited =
            |(id, _, formula): &(NodeId, _, Formula)| *id == ids[0] && *formula == Formula::Audit;
        objecting_auditors += cluster.leases.iter().filter(|lease| has_audited(lease)).count();
    }
    assert!(objecting_auditors > 0);
}

#[test]
fn a_worker_objects_once_and_only_under_a_lease_of_a_recent_job() {
    let (mut cluster, objector) = objected_late(0, Honest);
    cluster.run_until_idle();
    object(&mut cluster, objector, difference()).expect("a repetition is ignored");
    let stranger = cluster.add("stranger", Silent);
    let (replica, formula) = lease_of(&cluster, objector);
    let unleased = cluster.finding(stranger, replica, formula, Some(difference()));
    cluster.handle(unleased).expect("it is ignored");
    assert_eq!(count(&cluster, |record| matches!(record, Record::Objected(_))), 1);

    let (mut older, ids) = workers(false, 0, &[Silent]);
    older.needs = Version::Eighth.need().into_iter().collect();
    older.submit(Policy::default(), 1);
    assert_eq!(object(&mut older, ids[0], difference()), Err(Rejected::InvalidObjection(ids[0])));
}

#[test]
fn a_finding_is_short_and_printable_whoever_has_written_it() {
    let hostile =
        Difference { point: "\x1b[2Jn = 1".to_owned(), fast: "9".repeat(9_999) + "7", ..difference() };
    let finding = Finding::new(Some(hostile.clone()));
    let Difference { point, fast, .. } = finding.difference().expect("it has one");
    assert_eq!(point, " [2Jn = 1");
    assert!(fast.chars().count() == FINDING_VALUE_CHARS_MAX && fast.ends_with("97"), "{fast}");
    let bytes = finding.to_bytes();
    assert!(bytes.len() <= FINDING_BYTES_MAX);
    assert_eq!(Finding::from_bytes(&bytes), Some(finding));

    for forged in [hostile, Difference { point: "\n".to_owned(), ..difference() }] {
        assert_eq!(Finding::from_bytes(&[&bytes[..1], &codec::encode(&Some(forged))].concat()), None);
    }
}
