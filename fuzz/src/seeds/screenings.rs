//! Builds the job, the list of workers, a task and a report of a screening.

use job::{
    fleet_screening::ScreeningTexts,
    screening::{
        ListedWorker, MachineReport, RoundOracle, RoundReplay, RoundsChecksum, ScreeningPeriod, TestCoverage,
        UnitReport, UntestedPart, WorkerPresence, WrongRound, WrongWord,
    },
};
use wire::{
    topology::CoreTopology,
    unit::{CardIdentity, Unit, UnitIdentity, UnitStatus, UnitVerdict},
};

use super::worker;

const SEED: u32 = 7;

#[must_use]
pub fn units() -> Vec<UnitIdentity> {
    let card =
        CardIdentity { model: "a card".to_owned(), bus_address: Some("0000:65:00.0".to_owned()), uuid: None };
    let core = |number| UnitIdentity { unit: Unit::Core(number), card: None };
    vec![core(0), core(1), UnitIdentity { unit: Unit::Gpu(0), card: Some(card) }]
}

/// Three workers that are ready, and one that is not.
#[must_use]
pub fn texts() -> ScreeningTexts {
    let listed = |number| ListedWorker {
        key: worker(number).node_id(),
        name: format!("w{number}"),
        presence: if number == 2 { WorkerPresence::Disconnected } else { WorkerPresence::Ready },
        units: units(),
        topology: if number == 1 { CoreTopology::from_iter([(1, 0)]) } else { CoreTopology::default() },
    };
    let period = ScreeningPeriod { duration_ms: 90_500, wait_ms: 30_000, is_idle: true };
    ScreeningTexts::new("screening", SEED, period, &[1, 2, 3, 4].map(listed))
}

/// A report in which core 1 was wrong.
#[must_use]
pub fn report() -> MachineReport {
    let untested = vec![UntestedPart { part: "cores 2-7".to_owned(), reason: "not allowed".to_owned() }];
    let unit = |identity: UnitIdentity| UnitReport {
        tests: vec![TestCoverage {
            test: "fma".to_owned(),
            rounds: 9,
            rounds_alone: 2,
            wrong_rounds: 0,
            operations: 1 << 40,
            operation: "multiply-adds".to_owned(),
            needs_peers: identity.card.is_some(),
            extent: None,
        }],
        untested: untested.clone(),
        wrong_rounds: (identity.unit == Unit::Core(1)).then(wrong_round).into_iter().collect(),
        trouble: None,
        checksums: vec![RoundsChecksum {
            test: "fma".to_owned(),
            class: String::new(),
            rounds: 1,
            hash: 5,
            lanes: vec![1, 2],
        }],
        identity,
    };
    let units = units().into_iter().map(unit).collect();
    MachineReport {
        seed: SEED,
        elapsed_ms: 10,
        cpu: "a processor".to_owned(),
        units,
        untested,
        workload: None,
    }
}

fn wrong_round() -> WrongRound {
    WrongRound {
        test: "fma".to_owned(),
        round: 3,
        after_ms: 4,
        was_alone: true,
        oracle: RoundOracle::Reference,
        wrong_words: 1,
        first: Some(WrongWord { index: 3, expected: 8, found: 9 }),
        lanes: vec![3],
        bits: 1,
        place: Some("byte 64".to_owned()),
        replays: vec![RoundReplay { unit: Unit::Core(0), runs: 8, wrong_runs: 0 }],
    }
}

#[must_use]
pub fn unit_statuses() -> Vec<UnitStatus> {
    let status = |identity: UnitIdentity| UnitStatus {
        worker: worker(1).node_id(),
        unit: identity.unit,
        card: identity.card,
        verdict: Some(UnitVerdict::Fail),
        screened_ms: Some(1),
        rounds: 2,
        wrong_rounds: 1,
        ballots: 4,
        dissents: 3,
        first_error_ms: Some(5),
        last_error_ms: None,
        first_thread: None,
        quarantine: Some("why".to_owned()),
    };
    units().into_iter().map(status).collect()
}
