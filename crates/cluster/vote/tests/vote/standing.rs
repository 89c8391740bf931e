//! Tests quarantine: a worker that is often wrong gets no leases, the reason is recorded, and the worker is
//! readmitted after a delay. Standings are derived from the records alone.

use job::policy::Policy;
use record::{
    ledger::Record,
    standing::{QuarantineReason, Quarantined},
    state::standings::{EngineRecord, FIRST_QUARANTINE_MS, WRONG_IN_A_ROW_MAX},
    verdict::Verdict,
};
use vote::{Input, Rejected};
use wire::{domain::Engine, identity::NodeId, ids::JobId};

use super::cluster::{FakeBehaviour, JOB, VoteCluster, truth};

fn cluster(behaviours: &[FakeBehaviour], seed: u64) -> VoteCluster {
    let mut cluster = VoteCluster::new(false, seed);
    for (number, behaviour) in behaviours.iter().enumerate() {
        cluster.add(&format!("operator {number}"), *behaviour);
    }
    cluster
}

fn id(cluster: &VoteCluster, number: usize) -> NodeId {
    cluster.workers[number].key.node_id()
}

fn record_of(cluster: &VoteCluster, worker: NodeId) -> EngineRecord {
    cluster.machine.standing(&worker).map_or_default(|standing| *standing.engine(Engine::Cpu))
}

fn quarantined(cluster: &VoteCluster) -> Vec<(usize, NodeId, Engine, QuarantineReason)> {
    let records = cluster.records.iter().enumerate();
    let found = records.filter_map(|(position, entry)| match &entry.record {
        Record::Quarantined(Quarantined { worker, engine, reason, .. }) => {
            Some((position, *worker, *engine, *reason))
        }
        _ => None,
    });
    found.collect()
}

const FOUR_AND_A_LIAR: [FakeBehaviour; 5] = [
    FakeBehaviour::Lies(1),
    FakeBehaviour::Honest,
    FakeBehaviour::Honest,
    FakeBehaviour::Honest,
    FakeBehaviour::Honest,
];

#[test]
fn three_wrong_answers_in_a_row_cause_a_quarantine() {
    for seed in 0..20 {
        let mut cluster = cluster(&FOUR_AND_A_LIAR, seed);
        let liar = id(&cluster, 0);
        let leases_of =
            |cluster: &VoteCluster| cluster.leases.iter().filter(|(worker, ..)| *worker == liar).count();
        cluster.submit(Policy::default(), 400);
        while quarantined(&cluster).is_empty() {
            assert!(cluster.deliver_one(), "the liar is eventually quarantined");
        }
        let leased = leases_of(&cluster);
        cluster.run();
        assert_eq!(leases_of(&cluster), leased, "the liar gets no more leases");
        let found = quarantined(&cluster);
        let [(_, worker, engine, reason)] = found[..] else { panic!("{found:?}") };
        assert_eq!((worker, engine), (liar, Engine::Cpu));
        assert!(matches!(reason, QuarantineReason::WrongInARow(answers) if answers >= WRONG_IN_A_ROW_MAX));
        for index in 0..400 {
            assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)));
        }
        assert!(record_of(&cluster, liar).quarantine.is_some());
    }
}

#[test]
fn an_equivocation_quarantines_every_engine_at_once() {
    let mut cluster = cluster(
        &[FakeBehaviour::Honest, FakeBehaviour::Honest, FakeBehaviour::Honest, FakeBehaviour::Equivocates],
        3,
    );
    let equivocator = id(&cluster, 3);
    cluster.submit(Policy::default(), 8);
    cluster.run();
    let found = quarantined(&cluster);
    let [(_, first, cpu, reason), (_, second, gpu, _), ..] = &found[..] else { panic!("{found:?}") };
    assert_eq!((*first, *second, *reason), (equivocator, equivocator, QuarantineReason::Equivocated));
    assert_ne!(cpu, gpu);
}

/// Runs another job until one more quarantine is recorded, then delivers all remaining messages.
fn until_quarantine(cluster: &mut VoteCluster, number: u8) {
    let before = quarantined(cluster).len();
    cluster.submit_as(JobId([number; 16]), Policy::default(), 100);
    while quarantined(cluster).len() == before {
        assert!(cluster.deliver_one(), "the liar is eventually quarantined");
    }
    cluster.run_until_idle();
}

fn readmissions(cluster: &VoteCluster) -> usize {
    cluster.records.iter().filter(|entry| matches!(entry.record, Record::Readmitted { .. })).count()
}

#[test]
fn a_worker_is_readmitted_with_a_clean_record_after_a_delay_that_doubles() {
    let mut cluster = cluster(&FOUR_AND_A_LIAR, 5);
    let liar = id(&cluster, 0);
    for (number, quarantine_ms) in
        [(0, FIRST_QUARANTINE_MS), (1, 2 * FIRST_QUARANTINE_MS), (2, 4 * FIRST_QUARANTINE_MS)]
    {
        until_quarantine(&mut cluster, number);
        cluster.pass_ms(quarantine_ms - 1);
        assert_eq!(readmissions(&cluster), usize::from(number), "the quarantine has not ended");
        cluster.crash(true);
        cluster.pass_ms(1);
        assert_eq!(readmissions(&cluster), usize::from(number) + 1);
        let record = record_of(&cluster, liar);
        assert_eq!((record.quarantine, record.wrong_in_a_row), (None, 0));
        assert_eq!(record.quarantines, u32::from(number) + 1);
    }
}

#[test]
fn an_operator_can_readmit_a_worker_early() {
    let mut cluster = cluster(&FOUR_AND_A_LIAR, 5);
    let worker = id(&cluster, 0);
    let other = id(&cluster, 1);
    until_quarantine(&mut cluster, 0);
    cluster.worker(worker).behaviour = FakeBehaviour::Honest;
    assert_eq!(
        cluster.handle(Input::Readmitted { worker: other }),
        Err(Rejected::NotQuarantined(other)),
        "this worker is not quarantined"
    );
    cluster.handle(Input::Readmitted { worker }).expect("it is in quarantine");
    assert_eq!(record_of(&cluster, worker).quarantine, None);
    let leased = cluster.leases.len();
    cluster.submit(Policy::default(), 100);
    cluster.run();
    assert!(cluster.leases[leased..].iter().any(|(leased, ..)| *leased == worker), "it is asked again");
    cluster.crash(true);
    cluster.pass_ms(FIRST_QUARANTINE_MS);
    assert_eq!((readmissions(&cluster), record_of(&cluster, worker).quarantine), (1, None));
}

#[test]
fn standings_are_the_same_after_any_crash() {
    for seed in 0..30 {
        let mut cluster = cluster(
            &[
                FakeBehaviour::Lies(1),
                FakeBehaviour::Equivocates,
                FakeBehaviour::Honest,
                FakeBehaviour::Honest,
                FakeBehaviour::Honest,
            ],
            seed,
        );
        cluster.submit(Policy::default(), 30);
        for steps in [20, 35, 50, 70] {
            for _ in 0..steps {
                cluster.deliver_one();
            }
            let before = cluster.machine.standings().clone();
            cluster.crash(true);
            assert_eq!(cluster.machine.standings(), &before, "seed {seed}");
        }
        cluster.run();
        for index in 0..30 {
            assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)));
        }
    }
}

#[test]
fn a_quarantine_lost_in_a_crash_is_recorded_at_takeover() {
    let mut cluster = cluster(&FOUR_AND_A_LIAR, 9);
    let liar = id(&cluster, 0);
    cluster.submit(Policy::default(), 40);
    while quarantined(&cluster).is_empty() {
        assert!(cluster.deliver_one(), "the liar is eventually quarantined");
    }
    cluster.records.retain(|entry| !matches!(entry.record, Record::Quarantined(_)));
    cluster.crash(true);
    assert_eq!(quarantined(&cluster).len(), 1, "the takeover records the quarantine");
    assert!(record_of(&cluster, liar).quarantine.is_some());
}

#[test]
fn a_job_says_that_it_waits_for_workers_in_quarantine() {
    let behaviours = [FakeBehaviour::Lies(1), FakeBehaviour::Honest, FakeBehaviour::Honest];
    let mut cluster = cluster(&behaviours, 1);
    cluster.submit(Policy { quorum: 2, replicas: 3, ..Policy::default() }, 400);
    while quarantined(&cluster).is_empty() {
        assert!(cluster.deliver_one(), "the liar is eventually quarantined");
    }
    let gone = id(&cluster, 2);
    cluster.disconnect(gone);
    while cluster.deliver_one() {}
    let waiting = cluster.waiting().expect("one honest worker is no quorum");
    assert!(waiting.contains("1 of the 2 here is in quarantine (its last "), "{waiting}");
    assert_eq!(cluster.over, None);
    // Liveness: with a quorum of honest workers everything is decided.
    cluster.join(gone);
    cluster.run();
    for index in 0..400 {
        assert_eq!(cluster.verdicts[&index], Verdict::Accepted(truth(index)));
    }
}

#[test]
fn a_quarantined_worker_has_no_seat_in_an_electorate_of_all() {
    let mut cluster = cluster(&FOUR_AND_A_LIAR, 4);
    let policy = Policy { electorate: job::policy::Electorate::All, ..Policy::default() };
    cluster.submit(policy, 300);
    cluster.run();
    let last = cluster.records.iter().rev().find_map(|entry| match &entry.record {
        Record::Decided(decided) => Some(decided.ballots.len()),
        _ => None,
    });
    assert!(last.is_some_and(|ballots| ballots <= 4), "{last:?}");
    assert!(cluster.machine.job(JOB).is_some_and(|job| job.state().is_over()));
}

#[test]
fn a_clock_that_is_set_dates_the_entries_and_leaves_a_quarantine_its_length() {
    const YEAR_MS: u64 = 365 * 24 * 3600 * 1000;
    for date_ms in [YEAR_MS, 3 * YEAR_MS] {
        let mut cluster = cluster(&FOUR_AND_A_LIAR, 1);
        cluster.now_ms = 2 * YEAR_MS;
        cluster.machine.set_clock(date_ms);
        cluster.submit(Policy::default(), 400);
        while quarantined(&cluster).is_empty() {
            assert!(cluster.deliver_one(), "the liar is eventually quarantined");
        }
        for entry in &cluster.records {
            if let Record::Decided(decided) = &entry.record {
                assert_eq!(entry.at_ms, date_ms);
                assert!(date_ms - decided.opened_ms <= cluster.now_ms - 2 * YEAR_MS);
            }
        }
        cluster.handle(Input::JobAbandoned { job: JOB }).expect("it is open");
        cluster.machine.set_clock(5 * YEAR_MS);
        let liar = id(&cluster, 0);
        cluster.pass_ms(FIRST_QUARANTINE_MS / 2);
        assert!(record_of(&cluster, liar).quarantine.is_some());
        cluster.pass_ms(FIRST_QUARANTINE_MS / 2);
        assert!(record_of(&cluster, liar).quarantine.is_none());
    }
}
