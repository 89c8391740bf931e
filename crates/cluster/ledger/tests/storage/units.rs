//! Tests what the state keeps about units and about each worker's activity.

use std::sync::Arc;

use ledger::describe;
use record::{
    ledger::{Decided, Entry, Record, Submitted},
    state::{RuleViolation, State},
    units::{RecordedScreening, UnitsScreened, UnitsVoted},
};
use wire::{
    codec,
    identity::NodeId,
    ids::JobId,
    limits::{
        ACTIVITY_HOURS_MAX, ACTIVITY_JOBS_MAX, CARDS_MAX, CORES_MAX, REMEMBERED_WORKERS_MAX, UNIT_RECORDS_MAX,
    },
    unit::{Unit, UnitVerdict},
};

use crate::fixtures::{decided, submitted, worker};

const HOUR_MS: u64 = 60 * 60 * 1000;

fn apply(state: &mut State, at_ms: u64, record: Record) {
    assert_eq!(state.apply(&Entry { at_ms, record }), []);
}

fn node(number: usize) -> NodeId {
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&(number as u64).to_be_bytes());
    NodeId(bytes)
}

fn screened(worker: NodeId, cores: impl Iterator<Item = u16>, verdict: UnitVerdict) -> Record {
    let wrong_rounds = u64::from(verdict == UnitVerdict::Fail);
    let units =
        cores.map(|core| RecordedScreening { unit: Unit::Core(core), verdict, rounds: 100, wrong_rounds });
    Record::UnitsScreened(UnitsScreened { job: JobId([1; 16]), worker, units: units.collect() })
}

#[test]
fn only_the_operator_lifts_a_failure_and_the_errors_stay_on_record() {
    let mut state = State::default();
    let worker = node(1);
    let unit = Unit::Core(0);
    let verdicts =
        [UnitVerdict::Pass, UnitVerdict::Fail, UnitVerdict::Fail, UnitVerdict::Unknown, UnitVerdict::Pass];
    for (at_ms, verdict) in (1..).zip(verdicts) {
        apply(&mut state, at_ms, screened(worker, 0..1, verdict));
    }
    assert!(state.units().is_quarantined(&worker, unit));
    assert_eq!(
        state.units().get(&worker, unit).and_then(|record| record.screened),
        Some((UnitVerdict::Fail, 3))
    );

    apply(&mut state, 6, Record::UnitReadmitted { worker, unit });
    apply(&mut state, 7, screened(worker, 0..1, UnitVerdict::Pass));
    let record = state.units().get(&worker, unit).expect("it was screened");
    let errors = record.errors.as_ref().expect("it has failed");
    assert_eq!((record.screened, record.rounds), (Some((UnitVerdict::Pass, 7)), 600));
    assert_eq!((errors.first_ms, errors.last_ms, errors.wrong_rounds, errors.quarantine), (2, 3, 2, None));
    let again = Entry { at_ms: 8, record: Record::UnitReadmitted { worker, unit } };
    assert_eq!(state.apply(&again), [RuleViolation::UnitNotQuarantined { worker, unit }]);
}

#[test]
fn a_screening_is_described_with_its_failed_units() {
    let line = describe(&screened(node(1), 3..5, UnitVerdict::Fail));
    assert!(line.ends_with("0 pass, 2 fail, 0 unknown; in quarantine: core 3, core 4"), "{line}");
}

#[test]
fn ten_thousand_units_take_little_room_in_a_snapshot() {
    let mut state = State::default();
    for number in 0..100 {
        apply(&mut state, 1 << 41, screened(node(number), 0..100, UnitVerdict::Pass));
    }
    let bytes = codec::encode(&state);
    assert!(bytes.len() < 25 * 10_000, "{} bytes", bytes.len());
    assert!(codec::decode::<State>("snapshot", &bytes, bytes.len()) == Ok(state));
}

#[test]
fn the_records_are_bounded_and_a_quarantine_outlasts_the_eviction() {
    let mut state = State::default();
    let voted = |worker, cores: u16| {
        let right_ballots = (0..cores).map(|core| (Unit::Core(core), u64::MAX)).collect();
        Record::UnitsVoted(UnitsVoted { worker, right_ballots })
    };
    apply(&mut state, 0, screened(node(0), 0..1, UnitVerdict::Fail));
    apply(&mut state, 0, voted(node(0), 2_200));
    assert_eq!(state.units().len(), CORES_MAX + CARDS_MAX);
    let workers = UNIT_RECORDS_MAX / 64;
    for number in 1..=workers {
        apply(&mut state, number as u64, voted(node(number), 64));
    }
    let counted: usize = (0..=workers).map(|number| state.units().of_worker(&node(number)).count()).sum();
    assert!(counted == state.units().len() && counted <= UNIT_RECORDS_MAX);
    assert!(state.units().is_quarantined(&node(0), Unit::Core(0)));
    let is_known = |number| state.units().get(&node(number), Unit::Core(0)).is_some();
    assert!(!is_known(1) && is_known(workers));
}

#[test]
fn the_activity_has_the_last_hours_and_the_last_jobs_without_questions() {
    let mut state = State::default();
    for number in 0..60 {
        let at_ms = u64::from(number) * HOUR_MS + 5;
        let submission = Submitted { is_question: number % 2 == 1, ..submitted(number) };
        let job = submission.job;
        apply(&mut state, at_ms, Record::Submitted(submission));
        apply(&mut state, at_ms, Record::Decided(decided(job, 0, &[1, 2], &[3])));
    }
    let oldest = submitted(0).job;
    apply(&mut state, 59 * HOUR_MS + 9, Record::Decided(decided(oldest, 1, &[2, 3], &[])));
    let activity = state.activities().get(&worker(3).node_id()).expect("it has voted");
    assert_eq!((activity.hours.len(), activity.jobs.len()), (ACTIVITY_HOURS_MAX, ACTIVITY_JOBS_MAX));
    let last = activity.hours.last().expect("an hour");
    assert_eq!((last.from_ms, last.ballots, last.dissents), (59 * HOUR_MS, 2, 1));
    let newest: Vec<_> = activity.jobs.iter().take(3).map(|job| (job.job, job.dissents)).collect();
    assert_eq!(newest, [(oldest, 0), (submitted(58).job, 1), (submitted(56).job, 1)]);
}

#[test]
fn the_activity_of_the_workers_that_voted_least_recently_is_evicted() {
    let mut state = State::default();
    let job = submitted(1).job;
    apply(&mut state, 0, Record::Submitted(submitted(1)));
    let mut verdict = decided(job, 0, &[1], &[]);
    for number in 0..=REMEMBERED_WORKERS_MAX {
        let index = number as u64;
        Arc::make_mut(&mut verdict.ballots[0].ballot).ballot.worker = node(REMEMBERED_WORKERS_MAX - number);
        apply(&mut state, index * HOUR_MS, Record::Decided(Decided { index, ..verdict.clone() }));
    }
    let is_known = |number| state.activities().get(&node(number)).is_some();
    assert!(is_known(0) && is_known(1) && !is_known(REMEMBERED_WORKERS_MAX));
}

#[test]
fn a_report_of_a_screening_is_no_right_answer() {
    use job::{fleet_screening::ScreeningTexts, screening::ScreeningPeriod};
    let mut state = State::default();
    let period = ScreeningPeriod { duration_ms: 1_000, wait_ms: 30_000, is_idle: false };
    let text = ScreeningTexts::new("screening", 1, period, &[]).job_file;
    let job = submitted(1).job;
    apply(&mut state, 0, Record::Submitted(Submitted { text, ..submitted(1) }));
    apply(&mut state, 0, Record::Decided(decided(job, 0, &[1], &[])));
    let standing = state.standings().get(&worker(1).node_id()).expect("it has voted");
    assert_eq!(standing.engine(wire::domain::Engine::Cpu).total.right, 0);
}
