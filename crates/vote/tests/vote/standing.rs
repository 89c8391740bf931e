//! Tests quarantine: a worker that is often wrong gets no leases, the reason is recorded, and the worker is
//! readmitted after a delay. Standings are derived from the records alone.

use job::policy::Policy;
use record::{
    ledger::Record,
    standing::{QuarantineReason, Quarantined},
    state::standings::{EngineRecord, FIRST_PAUSE_MS, WRONG_IN_A_ROW_MAX},
    verdict::Verdict,
};
use vote::{Input, Rejected};
use wire::{domain::Engine, identity::NodeId, names::JobId};

use super::cluster::{Behaviour, Cluster, JOB, truth};

fn cluster(behaviours: &[Behaviour], seed: u64) -> Cluster {
    let mut cluster = Cluster::new(false, seed);
    for (number, behaviour) in behaviours.iter().enumerate() {
        cluster.add(&format!("operator {number}"), *behaviour);
    }
    cluster
}

fn id(cluster: &Cluster, number: usize) -> NodeId {
    cluster.workers[number].key.node_id()
}

fn record_of(cluster: &Cluster, worker: NodeId) -> EngineRecord {
    cluster.machine.standing(&worker).map(|standing| *standing.with(Engine::Cpu)).unwrap_or_default()
}

fn quarantined(cluster: &Cluster) -> Vec<(usize, NodeId, Engine, QuarantineReason)> {
    let records = cluster.records.iter().enumerate();
    let found = records.filter_map(|(place, entry)| match &entry.record {
        Record::Quarantined(Quarantined { worker, engine, reason, .. }) => {
            Some((place, *worker, *engine, *reason))
        }
        _ => None,
    });
    found.collect()
}

const FOUR_AND_A_LIAR: [Behaviour; 5] =
    [Behaviour::Lies(1), Behaviour::Honest, Behaviour::Honest, Behaviour::Honest, Behaviour::Honest];

#[test]
fn three_wrong_answers_in_a_row_end_the_leases() {
    for seed in 0..20 {
        let mut cluster = cluster(&FOUR_AND_A_LIAR, seed);
        let liar = id(&cluster, 0);
        let leases_of =
            |cluster: &Cluster| cluster.leases.iter().filter(|(worker, ..)| *worker == liar).count();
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
fn an_equivocation_ends_them_at_once_for_every_engine() {
    let mut cluster =
        cluster(&[Behaviour::Honest, Behaviour::Honest, Behaviour::Honest, Behaviour::Equivocates], 3);
    let two_faced = id(&cluster, 3);
    cluster.submit(Policy::default(), 8);
    cluster.run();
    let found = quarantined(&cluster);
    let [(_, first, cpu, why), (_, second, gpu, _), ..] = &found[..] else { panic!("{found:?}") };
    assert_eq!((*first, *second, *why), (two_faced, two_faced, QuarantineReason::Equivocated));
    assert_ne!(cpu, gpu);
}

/// Runs another job until one more quarantine is recorded, then delivers all remaining messages.
fn until_quarantine(cluster: &mut Cluster, number: u8) {
    let before = quarantined(cluster).len();
    cluster.submit_as(JobId([number; 16]), Policy::default(), 100);
    while quarantined(cluster).len() == before {
        assert!(cluster.deliver_one(), "the liar is eventually quarantined");
    }
    cluster.run_until_idle();
}

fn readmissions(cluster: &Cluster) -> usize {
    cluster.records.iter().filter(|entry| matches!(entry.record, Record::Readmitted { .. })).count()
}

#[test]
fn a_worker_is_let_back_as_a_new_one_after_a_pause_that_doubles() {
    let mut cluster = cluster(&FOUR_AND_A_LIAR, 5);
    let liar = id(&cluster, 0);
    for (number, pause_ms) in [(0, FIRST_PAUSE_MS), (1, 2 * FIRST_PAUSE_MS), (2, 4 * FIRST_PAUSE_MS)] {
        until_quarantine(&mut cluster, number);
        cluster.pass_ms(pause_ms - 1);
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
fn an_operator_lets_a_worker_back_before_its_pause_is_over() {
    let mut cluster = cluster(&FOUR_AND_A_LIAR, 5);
    let (worker, other) = (id(&cluster, 0), id(&cluster, 1));
    until_quarantine(&mut cluster, 0);
    cluster.worker(worker).behaviour = Behaviour::Honest;
    assert_eq!(
        cluster.tell(Input::Readmitted { worker: other }),
        Err(Rejected::NotQuarantined(other)),
        "this worker is not quarantined"
    );
    cluster.tell(Input::Readmitted { worker }).expect("it is in quarantine");
    assert_eq!(record_of(&cluster, worker).quarantine, None);
    let leased = cluster.leases.len();
    cluster.submit(Policy::default(), 100);
    cluster.run();
    assert!(cluster.leases[leased..].iter().any(|(leased, ..)| *leased == worker), "it is asked again");
    cluster.crash(true);
    cluster.pass_ms(FIRST_PAUSE_MS);
    assert_eq!((readmissions(&cluster), record_of(&cluster, worker).quarantine), (1, None));
}

#[test]
fn standings_are_the_same_after_any_crash() {
    for seed in 0..30 {
        let mut cluster = cluster(
            &[
                Behaviour::Lies(1),
                Behaviour::Equivocates,
                Behaviour::Honest,
                Behaviour::Honest,
                Behaviour::Honest,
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
fn a_quarantine_that_a_crash_cut_off_is_made_up_for() {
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
    let behaviours = [Behaviour::Lies(1), Behaviour::Honest, Behaviour::Honest];
    let mut cluster = cluster(&behaviours, 1);
    cluster.submit(Policy { quorum: 2, replicas: 3, ..Policy::default() }, 400);
    while quarantined(&cluster).is_empty() {
        assert!(cluster.deliver_one(), "the liar is eventually quarantined");
    }
    let gone = id(&cluster, 2);
    cluster.lose(gone);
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
fn where_everybody_votes_a_worker_in_quarantine_has_no_seat() {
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
