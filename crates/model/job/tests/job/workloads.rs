//! Tests how the answers to a user's job decide the verdicts of a screening.

use std::collections::{BTreeMap, BTreeSet};

use job::{
    JobSpec,
    answers::Version,
    fleet_screening::ScreeningTexts,
    plan::Plan,
    screening::{
        ListedWorker, MachineReport, ScreeningFindings, ScreeningPeriod, TestCoverage, UnitReport,
        WORKLOAD_TEST, WorkerPresence, Workload, WorkloadAnswer, WorkloadAnswers,
    },
};
use wire::{
    identity::SecretKey,
    limits::WORKLOAD_TASKS_MAX,
    topology::CoreTopology,
    unit::{Unit, UnitIdentity},
};

const JOB: &str =
    "name = \"lines\"\nkind = \"expressions\"\n[expressions]\nfile = \"lines.txt\"\nbatch = 1\n";

fn plan_of_lines(lines: usize) -> Plan {
    Plan::new(&JobSpec::parse(JOB).expect("a job"), Some("1 + 1\n".repeat(lines).into())).expect("a plan")
}

/// `machine` has a word for each unit, with a letter for its answer to each task. Capital words are cards.
fn report(machine: &str) -> MachineReport {
    let mut answers = BTreeMap::new();
    let mut units = Vec::new();
    for (word, number) in machine.split(' ').zip(0..) {
        for (letter, task) in word.to_lowercase().bytes().zip(0..) {
            let answer = WorkloadAnswer { task, hash: letter.into(), units: Vec::new(), difference: None };
            answers.entry((task, letter)).or_insert(answer).add_unit(number.into());
        }
        let test = TestCoverage {
            test: WORKLOAD_TEST.to_owned(),
            rounds: word.len() as u64,
            rounds_alone: 0,
            wrong_rounds: 0,
            operations: 0,
            operation: "tasks".to_owned(),
            needs_peers: false,
            extent: None,
        };
        let unit = if word.starts_with(char::is_uppercase) { Unit::Gpu(number) } else { Unit::Core(number) };
        units.push(UnitReport {
            identity: UnitIdentity { unit, card: None },
            tests: vec![test],
            untested: Vec::new(),
            wrong_rounds: Vec::new(),
            trouble: None,
            checksums: Vec::new(),
        });
    }
    let workload = Some(WorkloadAnswers { tasks: 3, answers: answers.into_values().collect() });
    MachineReport { seed: 1, elapsed_ms: 1, cpu: String::new(), units, untested: Vec::new(), workload }
}

fn findings_of(reports: Vec<MachineReport>) -> ScreeningFindings {
    findings_with(reports, &CoreTopology::default(), Version::Sixth)
}

fn findings_with(
    reports: Vec<MachineReport>,
    topology: &CoreTopology,
    version: Version,
) -> ScreeningFindings {
    let listed = |number: u8| ListedWorker {
        key: SecretKey::from_seed(&[number; 32]).node_id(),
        name: number.to_string(),
        presence: WorkerPresence::Ready,
        units: reports[usize::from(number)].units.iter().map(|unit| unit.identity.clone()).collect(),
        topology: topology.clone(),
    };
    let workers: Vec<ListedWorker> = (0..).take(reports.len()).map(listed).collect();
    let period = ScreeningPeriod { duration_ms: 1, wait_ms: 1, is_idle: false };
    let (workload, _) = Workload::pack("lines.toml", JOB, None, &plan_of_lines(3));
    let texts = ScreeningTexts::new("screening", 1, period, &workers).with_workload(&workload);
    let plan = Plan::new(&JobSpec::parse(&texts.job_file).expect("a job"), Some(texts.workers.into()))
        .expect("a plan");
    assert_eq!(plan.pieces(), workload.pieces);
    let outcomes = reports.into_iter().map(|report| Some(report.into())).collect();
    plan.as_recorded(version).expect("a plan").screening_findings(outcomes).expect("a screening")
}

/// Returns each machine's verdicts.
fn judge(reports: Vec<MachineReport>) -> Vec<String> {
    let findings = findings_of(reports);
    let verdicts = findings.machines.iter().map(|machine| {
        machine.units.iter().map(|unit| unit.verdict.to_string()).collect::<Vec<_>>().join(" ")
    });
    verdicts.collect()
}

#[test]
fn a_majority_decides_and_anything_less_is_unknown() {
    let cases: [(&[&str], &[&str]); 9] = [
        (&["aaa aaa"], &["pass pass"]),
        (&["aaa"], &["unknown"]),
        (&["aaa aba"], &["unknown unknown"]),
        (&["aaa aba", "aaa"], &["pass fail", "pass"]),
        (&["aaa", "a", "aab", "aaa"], &["pass", "pass", "fail", "pass"]),
        // The units of one machine do not outvote another machine.
        (&["b b b", "a"], &["unknown unknown unknown", "unknown"]),
        // A unit that is wrong on one task has no vote on another.
        (&["aa", "aa", "bb", "ab", "a"], &["pass", "pass", "fail", "fail", "pass"]),
        (&["a B", "a"], &["pass fail", "pass"]),
        // The card's answer has passed through the faulty core.
        (&["a b B", "a", "a"], &["pass fail unknown", "pass", "pass"]),
    ];
    for (machines, expected) in cases {
        assert_eq!(judge(machines.iter().copied().map(report).collect()), expected, "{machines:?}");
    }
}

#[test]
fn the_threads_of_a_core_are_one_witness_and_a_machine_whose_units_differ_fails() {
    let cases: [(&[&str], &str); 6] = [
        (&["a a"], "unknown: core 0 of 0, core 1 of 0 (no other unit computed its tasks)"),
        (&["a b"], "fail: core 0 of 0, core 1 of 0"),
        (&["a b a a"], "fail: core 0 of 0, core 1 of 0; 2 pass"),
        (&["b b a a"], "fail: core 0 of 0, core 1 of 0; 2 pass"),
        (&["b b a"], "fail: 0; 3 unknown"),
        (&["b b", "a"], "unknown: core 0 of 0, core 1 of 0, core 0 of 1"),
    ];
    for (machines, expected) in cases {
        let reports = machines.iter().copied().map(report).collect();
        assert_eq!(
            findings_with(reports, &CoreTopology::from_iter([(1, 0)]), Version::Sixth).headline(),
            expected,
            "{machines:?}"
        );
    }
}

#[test]
fn a_recorded_screening_keeps_its_verdict_on_a_machine_whose_units_differ() {
    let verdict =
        |version| findings_with(vec![report("a b")], &CoreTopology::default(), version).verdict().to_string();
    assert_eq!([Version::First, Version::Sixth].map(verdict), ["unknown", "fail"]);
}

#[test]
fn every_run_of_an_outvoted_answer_counts_as_wrong() {
    let mut repeated = report("aba");
    repeated.units[0].tests[0].rounds = 300;
    let findings = findings_of(vec![repeated, report("aaa"), report("aaa")]);
    let unit = &findings.machines[0].units[0];
    assert_eq!([unit.wrong_round_count(), unit.rounds()], [100, 300]);
}

#[test]
fn a_report_that_repeats_or_omits_its_answers_passes_nothing() {
    let mut repeating = report("a");
    let answers = &mut repeating.workload.as_mut().expect("it has answers").answers;
    answers.push(answers[0].clone());
    assert_eq!(judge(vec![repeating]), ["unknown"]);
    let silent = MachineReport { workload: None, ..report("a a") };
    assert_eq!(judge(vec![silent, report("a a")]), ["unknown unknown", "pass pass"]);
}

#[test]
fn the_sample_has_every_task_of_a_short_job_and_is_spread_over_a_long_one() {
    let sorted = |lines| BTreeSet::from_iter(Workload::sample(&plan_of_lines(lines)));
    assert_eq!(sorted(100), (0..100).collect());
    assert_eq!(
        sorted(3 * WORKLOAD_TASKS_MAX),
        (0..WORKLOAD_TASKS_MAX as u64).map(|index| 3 * index).collect()
    );
    assert_eq!(Workload::sample(&plan_of_lines(8))[..4], [0, 4, 2, 6]);
}
