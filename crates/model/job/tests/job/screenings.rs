//! Tests the job of a screening, the verdicts that follow from its reports, and their wording.

use std::io;

use job::{
    JobSpec,
    fleet_screening::ScreeningTexts,
    outcome::Outcome,
    plan::{Plan, ResultAssembler, VoteEnding},
    screening::{
        ListedWorker, MachineReport, RoundOracle, RoundReplay, RoundsChecksum, ScreeningFindings,
        ScreeningPeriod, TestCoverage, UNATTRIBUTED_ERROR, UnitReport, UntestedPart, WorkerPresence,
        WrongRound, WrongWord,
    },
};
use serde_json::json;
use wire::{
    conclusion::ConclusionKind,
    identity::NodeId,
    status::JobState,
    topology::CoreTopology,
    unit::{CardIdentity, Unit, UnitIdentity, UnitVerdict},
};

const SEED: u32 = 77;
const PERIOD: ScreeningPeriod = ScreeningPeriod { duration_ms: 90_500, wait_ms: 30_000, is_idle: true };
const RIGHT_HASH: u64 = 5;

/// A unit with one test. That of a card has no reference.
fn unit(unit: Unit) -> UnitReport {
    let is_card = matches!(unit, Unit::Gpu(_));
    let test = if is_card { "random-f32" } else { "fma-f64x4" };
    let card = CardIdentity { model: "a card".into(), bus_address: Some("0000:65:00.0".into()), uuid: None };
    UnitReport {
        identity: UnitIdentity { unit, card: is_card.then_some(card) },
        tests: vec![TestCoverage {
            test: test.into(),
            rounds: 1000,
            rounds_alone: 100,
            wrong_rounds: 0,
            operations: 1_250_000,
            operation: "multiply-adds".into(),
            needs_peers: is_card,
            extent: None,
        }],
        untested: Vec::new(),
        wrong_rounds: Vec::new(),
        trouble: None,
        checksums: [1, 16]
            .map(|rounds| RoundsChecksum {
                test: test.into(),
                class: String::new(),
                rounds,
                hash: RIGHT_HASH,
                lanes: vec![0; if is_card { 4 } else { 0 }],
            })
            .into(),
    }
}

fn machine(cores: u16, cards: u16) -> MachineReport {
    let units = (0..cores).map(Unit::Core).chain((0..cards).map(Unit::Gpu)).map(unit).collect();
    MachineReport {
        seed: SEED,
        elapsed_ms: 2050,
        cpu: "a CPU".into(),
        units,
        untested: Vec::new(),
        workload: None,
    }
}

/// Gives a unit other checksums, with a difference in bit 4 of lane 2.
fn differing(mut report: MachineReport, index: usize) -> MachineReport {
    for checksum in &mut report.units[index].checksums {
        checksum.hash = RIGHT_HASH + 1;
        checksum.lanes.iter_mut().skip(2).take(1).for_each(|lane| *lane ^= 16);
    }
    report
}

fn all_differing(report: MachineReport) -> MachineReport {
    (0..report.units.len()).fold(report, differing)
}

fn with_wrong_round(mut report: MachineReport, index: usize) -> MachineReport {
    let unit = &mut report.units[index];
    unit.tests[0].wrong_rounds = 3;
    unit.wrong_rounds.push(WrongRound {
        test: unit.tests[0].test.clone(),
        round: 17,
        after_ms: 1200,
        was_alone: false,
        oracle: RoundOracle::Reference,
        wrong_words: 1,
        first: Some(WrongWord { index: 7, expected: u64::MAX, found: u64::MAX - 1 }),
        lanes: vec![3],
        bits: 1,
        place: None,
        replays: vec![RoundReplay { unit: unit.identity.unit, runs: 8, wrong_runs: 2 }],
    });
    report
}

fn listed(number: usize, report: &MachineReport) -> ListedWorker {
    let mut key = [0; 32];
    key[..8].copy_from_slice(&(number as u64).to_be_bytes());
    let units = report.units.iter().map(|unit| unit.identity.clone()).collect();
    ListedWorker {
        key: NodeId(key),
        name: format!("node{number}"),
        presence: WorkerPresence::Ready,
        units,
        topology: CoreTopology::default(),
    }
}

fn plan_of(workers: &[ListedWorker]) -> Plan {
    let texts = ScreeningTexts::new("screening", SEED, PERIOD, workers);
    Plan::new(&JobSpec::parse(&texts.job_file).expect("a valid job"), Some(texts.workers.into()))
        .expect("a list")
}

fn judged(workers: &[ListedWorker], outcomes: Vec<Option<Outcome>>) -> ScreeningFindings {
    plan_of(workers).screening_findings(outcomes).expect("a screening")
}

fn fleet(reports: Vec<MachineReport>) -> ScreeningFindings {
    let workers: Vec<_> = reports.iter().enumerate().map(|(number, report)| listed(number, report)).collect();
    judged(&workers, reports.into_iter().map(|report| Some(report.into())).collect())
}

fn alone(report: MachineReport) -> ScreeningFindings {
    ScreeningFindings::of_machine(report, &CoreTopology::default())
}

/// One letter for each unit, and a blank between machines.
fn verdicts(findings: &ScreeningFindings) -> String {
    let letters = findings.machines.iter().map(|machine| {
        machine.units.iter().map(|unit| unit.verdict.to_string()[..1].to_owned()).collect::<String>()
    });
    letters.collect::<Vec<_>>().join(" ")
}

#[test]
fn only_ready_workers_get_a_task_and_the_list_is_read_back() {
    let mut workers = [0, 1, 2, 3].map(|number| listed(number, &machine(2, 1)));
    workers[0].presence = WorkerPresence::Disconnected;
    workers[2] = ListedWorker { presence: WorkerPresence::TooOld, units: Vec::new(), ..workers[2].clone() };
    workers[1].topology.insert(1, 0);
    let plan = plan_of(&workers);
    assert_eq!(
        plan.task_list::<job::fleet_screening::ScreeningTasks>().expect("a screening").workers(),
        workers
    );
    assert_eq!(plan.screening_period(), Some(PERIOD));
    let addressees = [0, 1, 2].map(|index| plan.task(index).and_then(|task| task.addressee()));
    assert_eq!(addressees, [Some(workers[1].key), Some(workers[3].key), None]);
    assert_eq!([0, 1, 2].map(|index| plan.addressee(index)), addressees);

    let findings = judged(&workers, vec![None, Some(machine(2, 1).into())]);
    assert_eq!(verdicts(&findings), "uuu uuu  ppp");
    assert_eq!(findings.headline(), "unknown: node0, node1, node2; 3 pass");
    let text = findings.to_string();
    for reason in [
        "of node0: the worker was disconnected",
        "of node1: the worker sent no",
        "node2: the worker names no",
    ] {
        assert!(text.contains(reason), "{text}");
    }
}

#[test]
fn a_job_is_refused_with_a_vote_or_a_damaged_list() {
    let texts = ScreeningTexts::new("screening", SEED, PERIOD, &[listed(0, &machine(2, 1))]);
    for policy in ["tolerate = 1", "", "tolerate = 0\nelectorate = \"all\"", "tolerate = 0\naudit = 1"] {
        assert!(JobSpec::parse(&texts.job_file.replace("tolerate = 0", policy)).is_err(), "{policy}");
    }
    assert!(JobSpec::parse(&texts.job_file.replace("1m 30s 500ms", "8days")).is_err());
    let spec = JobSpec::parse(&texts.job_file).expect("a valid job");
    assert_eq!(JobSpec::parse(&spec.to_toml()).as_ref(), Ok(&spec));
    let list = &texts.workers;
    for damaged in [
        String::new(),
        list.repeat(2),
        list.trim_end_matches('\n').to_owned(),
        list.replace("0 1", "1 1"),
        list.replace("0 1", "0 65536"),
        list.replace("ready", "too-old"),
        list.replace("node0", "\x1b[2J"),
        format!("{list}gpu\t0\t\t\t\n"),
    ] {
        assert!(Plan::new(&spec, Some(damaged.as_str().into())).is_err(), "{damaged}");
    }
}

#[test]
fn a_checksum_fails_only_against_a_majority_of_three_units() {
    for (reports, expected) in [
        (vec![differing(machine(0, 3), 1)], "pfp"),
        (vec![differing(machine(0, 2), 1)], "uu"),
        (vec![differing(machine(2, 0), 1)], "uu"),
        (vec![differing(differing(machine(0, 4), 0), 1)], "uuuu"),
        (vec![differing(machine(0, 2), 1), machine(0, 1)], "pf p"),
        (vec![machine(0, 1), differing(machine(0, 1), 0)], "u u"),
        (vec![machine(1, 1), differing(machine(1, 1), 1), machine(1, 1)], "pp pf pp"),
    ] {
        assert_eq!(verdicts(&fleet(reports)), expected);
    }
}

#[test]
fn the_units_of_one_machine_do_not_outvote_other_machines() {
    let large = || all_differing(machine(7, 0));
    assert_eq!(verdicts(&fleet(vec![large(), machine(1, 0)])), "uuuuuuu u");
    assert_eq!(verdicts(&fleet(vec![machine(7, 0), differing(machine(1, 0), 0)])), "uuuuuuu u");
}

#[test]
fn a_large_machine_is_outvoted_by_two_small_ones() {
    assert_eq!(
        verdicts(&fleet(vec![all_differing(machine(7, 0)), machine(1, 0), machine(1, 0)])),
        "fffffff p p"
    );
}

#[test]
fn a_unit_that_is_known_to_be_wrong_puts_no_other_in_doubt() {
    assert_eq!(verdicts(&fleet(vec![with_wrong_round(differing(machine(2, 0), 1), 1)])), "pf");
    let outvoted_too = fleet(vec![with_wrong_round(differing(machine(4, 0), 1), 1)]);
    assert_eq!(outvoted_too.machines[0].units[1].faults_json().len(), 1);
    // Only two cards get as far as the second checksum, and one of them is outvoted in the first.
    let mut slow = machine(0, 1);
    slow.units[0].checksums.pop();
    assert_eq!(verdicts(&fleet(vec![differing(machine(0, 1), 0), machine(0, 1), slow])), "f p p");
}

#[test]
fn a_unit_is_not_blamed_for_what_another_may_have_computed() {
    let mut unpinned = differing(machine(3, 0), 0);
    unpinned.units[0].trouble = Some("it could not be pinned".into());
    assert_eq!(verdicts(&fleet(vec![unpinned])), "upp");
    let bad_host = with_wrong_round(differing(machine(1, 1), 1), 0);
    let findings = fleet(vec![bad_host, machine(1, 1), machine(1, 1)]);
    assert_eq!(verdicts(&findings), "fu pp pp");
    assert_eq!(findings.machines[0].units[1].wrong_round_count(), 0);
}

#[test]
fn cards_of_different_classes_are_not_compared_and_the_report_says_so() {
    let mut report = differing(machine(0, 3), 2);
    report.units[2].checksums.iter_mut().for_each(|checksum| checksum.class = "another".into());
    let findings = alone(report);
    assert_eq!(findings.headline(), "pass: 3 cards; not tested: errors that repeat in random-f32");
    assert_eq!(alone(machine(0, 3)).headline(), "pass: 3 cards");
}

#[test]
fn falsified_reports_never_pass_beside_peers_and_never_get_them_blamed() {
    for (liars, honest) in [(1, 1), (1, 2), (2, 1), (3, 2), (2, 5)] {
        for cores in [1, 2, 9] {
            let report = |number: usize| MachineReport { elapsed_ms: number as u64, ..machine(cores, 0) };
            let workers: Vec<_> = (0..liars + honest).map(|number| listed(number, &report(number))).collect();
            let outcome = |number| {
                let outcome = Outcome::from(report(number));
                Some(if number < liars { outcome.falsified() } else { outcome })
            };
            let findings = judged(&workers, (0..liars + honest).map(outcome).collect());
            let letters = verdicts(&findings);
            let machines: Vec<&str> = letters.split(' ').collect();
            let (of_liars, of_honest) = machines.split_at(liars);
            assert!(!of_liars.concat().contains('p') && !of_honest.concat().contains('f'), "{letters}");
            assert!(honest <= liars || !letters.contains('u'), "{letters}");
        }
    }
}

#[test]
fn a_unit_passes_only_with_a_checked_round_of_each_test_and_no_trouble() {
    let mut report = machine(5, 0);
    let workers = [listed(0, &report)];
    let unstarted =
        TestCoverage { test: "hash".into(), rounds: 0, rounds_alone: 0, ..report.units[0].tests[0].clone() };
    report.units[0].tests.push(unstarted);
    report.units[1].trouble = Some("it hung\n\x1b[2J".into());
    report.units[2].tests.clear();
    report.units[2].checksums.clear();
    report.units.remove(3);
    let findings = judged(&workers, vec![Some(report.into())]);
    let reasons: Vec<_> =
        findings.units().map(|(_, unit)| unit.reason.as_deref().unwrap_or_default()).collect();
    let expected = [
        "no round of hash was checked",
        "it hung  [2J",
        "it ran no test",
        "the worker's report leaves it out",
        "",
    ];
    assert_eq!(reasons, expected);
    assert_eq!(verdicts(&findings), "uuuup");
}

#[test]
fn an_impossible_report_is_not_believed() {
    let flaws: [fn(&mut MachineReport); 9] = [
        |report| report.seed += 1,
        |report| report.units.clear(),
        |report| report.units.push(unit(Unit::Core(0))),
        |report| report.units[0].checksums[1].rounds = 1,
        |report| report.units[0].tests[0].rounds = u64::MAX,
        |report| report.units[0].tests[0].wrong_rounds = 1001,
        |report| report.units[0].checksums[0].test = "other".into(),
        |report| report.cpu = "x".repeat(1 << 20),
        |report| {
            report.units[0].checksums.clear();
            report.units[0].tests[0].test = "a; reboot".into();
        },
    ];
    let workers = [0, 1].map(|number| listed(number, &machine(2, 0)));
    for (number, flaw) in flaws.into_iter().enumerate() {
        let mut report = all_differing(machine(2, 0));
        flaw(&mut report);
        let findings = judged(&workers, vec![Some(report.into()), Some(machine(2, 0).into())]);
        assert_eq!(verdicts(&findings), "uu pp", "flaw {number}");
        assert!(findings.to_string().contains("not believed"), "flaw {number}");
    }
    assert_eq!(alone(machine(0, 0)).verdict(), UnitVerdict::Unknown);
}

fn two_faults() -> ScreeningFindings {
    let mut confined = machine(2, 1);
    confined.untested.push(UntestedPart { part: "cores 2-7".into(), reason: "not allowed".into() });
    fleet(vec![with_wrong_round(machine(2, 0), 1), differing(machine(2, 2), 3), confined])
}

#[test]
fn the_text_leads_with_the_answer_and_says_how_to_repeat_each_fault() {
    let expected = "\
fail: core 1 of node0, gpu 1 of node1; 7 pass

core 1 of node0 (a CPU) fails: wrong in 3 of 1,000 rounds
  fma-f64x4, round 17, lane 3, bit 0
    after 1.2 s, with all units running: 1 word differed from a reference in integers
    word 7 was 0xfffffffffffffffe, not 0xffffffffffffffff
    wrong replays: 2 of 8 on core 1
    repeat: worker screen --seed 77 --test fma-f64x4 --round 17

gpu 1 of node1 (a card, 0000:65:00.0) fails: its results of random-f32 differ from those of 2 other units
  random-f32, round 0, lane 2, bit 4
    its checksum is 0x0000000000000006, and 2 other units have 0x0000000000000005
    repeat: worker screen --gpu --seed 77 --test random-f32 --round 0

Passed: core 0 of node0; cores 0-1, gpu 0 of node1; cores 0-1, gpu 0 of node2

Tested for 2.0 s, with seed 77:
  test        units         rounds        alone  checked
  fma-f64x4       6          6,000          600  7.5e6 multiply-adds
  random-f32      3          3,000          300  3.7e6 multiply-adds

Not tested:
  cores 2-7: not allowed (node2)
";
    assert_eq!(two_faults().to_string(), expected);
}

#[test]
fn the_command_that_repeats_a_fault_of_a_card_tests_the_same_memory() {
    let mut findings = alone(machine(1, 1));
    findings.set_gpu_memory(90);
    let [core, card] = &findings.machines[0].units[..] else { panic!("{findings:?}") };
    assert_eq!(core.repeat_command("fma-f64x4", None), "worker screen --seed 77 --test fma-f64x4");
    assert_eq!(
        card.repeat_command("memory", Some(3)),
        "worker screen --gpu=0 --gpu-memory 90 --seed 77 --test memory --round 3"
    );
}

#[test]
fn the_json_has_a_flat_list_of_units_and_words_as_strings() {
    let json = two_faults().to_json();
    assert_eq!([&json["verdict"], &json["seed"]], [&json!("fail"), &json!(SEED)]);
    let core = &json["units"][1];
    assert_eq!([&core["unit"], &core["worker"], &core["verdict"]], ["core 1", "node0", "fail"]);
    assert_eq!(core["findings"][0]["found"], "0xfffffffffffffffe");
    let card = &json["units"][5];
    assert_eq!([&card["unit"], &card["bus_address"]], ["gpu 1", "0000:65:00.0"]);
    assert_eq!([&card["findings"][0]["lanes"], &card["findings"][0]["bits"]], [&json!([2]), &json!([4])]);
    assert!(alone(machine(1, 0)).to_json()["units"][0].get("worker").is_none());
}

#[test]
fn ten_thousand_units_fit_on_a_screen_and_in_one_line() {
    let mut reports = vec![machine(80, 0); 125];
    reports[99] = with_wrong_round(machine(80, 0), 41);
    let findings = fleet(reports);
    assert_eq!(findings.headline(), "fail: core 41 of node99; 9,999 pass");
    assert!(findings.to_string().lines().count() < 20, "{findings}");

    let all_wrong = (0..40).fold(machine(40, 0), with_wrong_round);
    let mut worker = listed(0, &all_wrong);
    let findings = judged(&[worker.clone()], vec![Some(all_wrong.clone().into())]);
    assert_eq!(findings.headline(), "fail: core 0 of node0, core 1 of node0, core 2 of node0 and 37 more");
    assert!(findings.to_string().contains("Also failed, as --json describes: cores 8-39 of node0"));
    worker.name = "é".repeat(32);
    let headline = judged(&[worker], vec![Some(all_wrong.into())]).headline();
    assert!(headline.starts_with("fail: core 0 of éé") && headline.len() <= 80, "{headline}");
}

#[test]
fn the_conclusion_names_failed_units_and_workers_without_a_report() {
    let plan = plan_of(&[0, 1].map(|number| listed(number, &machine(2, 0))));
    let conclude = |report: MachineReport| {
        let mut assembler = ResultAssembler::new(&plan);
        assembler.push(Some(&report.into()), &mut io::sink()).expect("a sink takes everything");
        let vote =
            VoteEnding { state: JobState::Incomplete, accepted: 1, failed: 1, unchecked: None, voided: None };
        let conclusion = assembler.reading(&mut io::sink()).expect("a sink takes everything").conclude(&vote);
        (conclusion.kind, conclusion.sentence)
    };
    let failed = conclude(with_wrong_round(machine(2, 0), 1));
    assert_eq!(failed, (ConclusionKind::DoesNotHold, "fail: core 1 of node0; 2 unknown; 1 pass".into()));
    assert_eq!(conclude(machine(2, 0)), (ConclusionKind::Undecided, "unknown: node1; 2 pass".into()));
}

#[test]
fn a_later_screening_keeps_an_earlier_fault_with_its_seed() {
    let later = || alone(MachineReport { seed: 1, ..machine(3, 0) });
    let mut first = with_wrong_round(machine(3, 0), 1);
    first.units[2].trouble = Some("it hung".into());
    let joined = later().after(Some(later().after(Some(alone(first)))));
    assert_eq!(verdicts(&joined), "pfu");
    let text = joined.to_string();
    for expected in ["wrong in 3 of 3,000 rounds", "--seed 77 --test", "core 2: it hung"] {
        assert!(text.contains(expected), "{text}");
    }
    let silent = judged(&[listed(0, &machine(1, 0))], Vec::new());
    let returned = fleet(vec![machine(1, 0)]).after(Some(fleet(vec![machine(1, 0)]).after(Some(silent))));
    assert_eq!(returned.headline(), "pass: 1 core of 1 worker; not tested: an earlier part of the time");
    // The worker is gone from the later list.
    assert_eq!(verdicts(&fleet(vec![machine(1, 0)]).after(Some(two_faults()))), "pf pppf");
}

#[test]
fn the_threads_of_a_core_fail_together_and_have_one_vote() {
    let judge = |report| ScreeningFindings::of_machine(report, &CoreTopology::from_iter([(2, 0)]));
    let failed = judge(with_wrong_round(machine(3, 0), 2));
    assert_eq!(verdicts(&failed), "fpf");
    assert!(failed.to_string().contains("fails: it shares its physical core with core 2"), "{failed}");
    assert_eq!(verdicts(&judge(machine(3, 0)).after(Some(failed))), "fpf");
    assert_eq!(verdicts(&judge(differing(machine(3, 0), 1))), "uuu");
    assert_eq!(verdicts(&judge(differing(machine(4, 0), 1))), "pfpp");
}

#[test]
fn an_error_that_no_unit_is_blamed_for_fails_its_machine_in_a_series_too() {
    let with_trouble = |trouble: &str| {
        let mut report = machine(2, 0);
        report.units[1].trouble = Some(trouble.to_owned());
        fleet(vec![machine(1, 0), report])
    };
    let wrong = with_trouble(UNATTRIBUTED_ERROR);
    let hung = with_trouble("it hung");
    assert_eq!(hung.verdict(), UnitVerdict::Unknown);
    for findings in [wrong.clone().after(Some(hung.clone())), hung.after(Some(wrong))] {
        assert_eq!(findings.headline(), "fail: node1; 1 unknown; 2 pass");
    }
}

#[test]
fn a_cpu_whose_cores_have_no_names_never_passes_and_can_be_outvoted() {
    let unpinned = || MachineReport { units: vec![unit(Unit::Cpu)], ..machine(0, 0) };
    let findings = fleet(vec![unpinned(), all_differing(unpinned()), machine(1, 0)]);
    assert_eq!(findings.headline(), "fail: cpu of node1; 1 unknown; 1 pass");
}
