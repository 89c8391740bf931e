//! Tests that both verifiers derive the tasks of a screening, and take a report only from its own worker.

use job::{
    fleet_screening::ScreeningTexts,
    outcome::Outcome,
    screening::{ListedWorker, MachineReport, ScreeningPeriod, WorkerPresence},
};
use record::{
    certificate::CertificateFault,
    ledger::{Decided, Record},
    verdict::Verdict,
};
use wire::{
    status::JobState,
    topology::CoreTopology,
    unit::{CardIdentity, Unit, UnitIdentity},
};

use crate::{
    check,
    scenario::{JobScenario, node, worker},
    verify_in_python,
};

/// Worker 1 is disconnected, `signer` signs the report of worker 2, and worker 3 sends none.
fn certificate(signer: u8, duration_ms: u64) -> Vec<u8> {
    let card = CardIdentity { model: "a card".to_owned(), bus_address: None, uuid: Some("1-2".to_owned()) };
    let units = [
        UnitIdentity { unit: Unit::Core(3), card: None },
        UnitIdentity { unit: Unit::Gpu(0), card: Some(card) },
    ];
    let workers = [1, 2, 3].map(|number| ListedWorker {
        key: node(number),
        name: format!("Ada's n\u{153}ud {number}"),
        presence: if number == 1 { WorkerPresence::Disconnected } else { WorkerPresence::Ready },
        units: units.to_vec(),
        topology: CoreTopology::from_iter([(3, 1)]),
    });
    let period = ScreeningPeriod { duration_ms, wait_ms: 30_000, is_idle: true };
    let texts = ScreeningTexts::new("screening", u32::MAX, period, &workers);
    let mut scenario = JobScenario::begin(&texts.job_file, Some(&texts.workers));
    let report = Outcome::from(MachineReport {
        seed: u32::MAX,
        elapsed_ms: 1,
        cpu: "a processor".to_owned(),
        units: Vec::new(),
        untested: Vec::new(),
        workload: None,
    });
    let ballot = scenario.ballot(0, signer, &report).sign(&worker(signer));
    let reported = Decided { quorum: 1, ..scenario.decided(0, Some(&report), vec![ballot]) };
    let verdict = Verdict::Failed("no report".to_owned());
    let silent = Decided { quorum: 1, verdict, ..scenario.decided(1, None, Vec::new()) };
    scenario.records.extend([Record::Decided(reported), Record::Decided(silent)]);
    scenario.over(JobState::Incomplete);
    scenario.outcomes = vec![Some(report.to_bytes()), None];
    scenario.certificate()
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_accept_a_screening_of_any_duration() {
    for duration_ms in [0, 999, 90_500, 86_400_000, 604_799_999] {
        let certificate = certificate(2, duration_ms);
        assert_eq!(check(&certificate).expect("a good certificate").accepted, 1);
        let said = verify_in_python(&certificate).expect("a good certificate");
        assert!(said.contains("1 of 2 tasks") && said.contains("verdicts are not derived"), "{said}");
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_report_that_another_worker_signed_is_refused() {
    let certificate = certificate(3, 1000);
    let fault = check(&certificate).expect_err("worker 3 speaks for worker 2");
    assert!(matches!(fault, CertificateFault::NotTheAddressee { index: 0, .. }), "{fault}");
    let reason = verify_in_python(&certificate).expect_err("worker 3 speaks for worker 2");
    assert!(reason.contains("addressee"), "{reason}");
}
