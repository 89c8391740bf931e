//! Tests that a scan task resumes from its checkpoints with the same bytes, and what its audit finds.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use arithmetic::control::{Cancelled, Control};
use compute::{
    audit::{AuditFault, AuditFinding, Strength, audit},
    engine::{run_on_cpu, run_scan},
};
use evaluator::{
    routine::{PointRun, Routine},
    scan::{Accelerator, BatchShape, CpuOnly, PointRunReport},
};
use job::{
    expressions::{BlockEnd, CarriedValue, ScanTask, ScanValue, ScannedBlocks},
    outcome::Outcome,
    task::Task,
};
use wire::{domain::Engine, formula::Formula};

use crate::{fixtures::checkpoints::InMemoryCheckpoints, random_statements::whole_task};

const STATEMENTS: [&str; 8] = [
    "count(n in 1..=20000: is_prime(n))",
    "find n in 1..=20000: n % 700 == 1",
    "for n in -9000..=9000: n != 8000",
    "for n in 1..=20000: 1 / (n - 15000) != 0",
    "sum(n in 1..=20000: (-n)^9)",
    "max(n in 1..=20000: n * 7919 % 10007)",
    "find a in 1..=100, b in 1..=100: a * b == 360",
    "find a in 1..=100, b in a..=100: is_square(a^2 + b^2)",
];

fn whole(text: &str) -> ScanTask {
    ScanTask { hits: 20, ..whole_task(text) }
}

fn correct(task: &ScanTask) -> ScannedBlocks {
    run_scan(task, &CpuOnly, Engine::Cpu, &Control::default()).unwrap()
}

/// Returns the checkpoints of a scan that is cancelled after `writes` of them.
fn interrupted(task: &ScanTask, writes: u64) -> BTreeMap<String, Vec<u8>> {
    continued(task, BTreeMap::new(), writes)
}

/// Returns the number of positions that a checkpoint covers, with which its name ends.
fn positions(entries: &BTreeMap<String, Vec<u8>>) -> u64 {
    let (_, end) = entries.keys().next().unwrap().rsplit_once('-').unwrap();
    u64::from_str_radix(end, 16).unwrap()
}

fn continued(task: &ScanTask, entries: BTreeMap<String, Vec<u8>>, writes: u64) -> BTreeMap<String, Vec<u8>> {
    let store = InMemoryCheckpoints::with(entries, writes);
    let result = run_on_cpu(&task.clone().into(), Formula::Direct, &store.control(Duration::ZERO));
    assert!(result.is_err(), "{} ended before checkpoint {writes}", task.statement.text());
    assert_eq!(store.entries().len(), 1, "a checkpoint replaces the one before");
    store.entries()
}

/// Finishes a scan, checks its outcome, and returns the store.
fn resume(task: &ScanTask, engine: Engine, entries: BTreeMap<String, Vec<u8>>) -> Arc<InMemoryCheckpoints> {
    let store = InMemoryCheckpoints::with(entries, u64::MAX);
    let control = store.control(Duration::ZERO);
    assert_eq!(run_scan(task, &CpuOnly, engine, &control), Ok(correct(task)), "{}", task.statement.text());
    store
}

#[test]
fn a_resumed_scan_yields_the_same_blocks_and_does_not_repeat_its_start() {
    for task in STATEMENTS.map(whole) {
        for writes in [1, 2, 7] {
            let entries = interrupted(&task, writes);
            let store = resume(&task, Engine::Cpu, entries.clone());
            assert_eq!((store.count_events("resumed scan"), store.count_events("rejected")), (1, 0));
            assert!(positions(&continued(&task, entries.clone(), 2)) > positions(&entries));
        }
    }
}

#[test]
fn a_damaged_checkpoint_of_a_scan_is_reported_and_recomputed() {
    let task = whole("find n in 1..=200: n % 7 == 1");
    let (name, bytes) = interrupted(&task, 3).pop_first().unwrap();
    for place in (0..bytes.len()).step_by(5) {
        let mut flipped = bytes.clone();
        flipped[place] ^= 4;
        for damaged in [flipped, bytes[..place].to_vec()] {
            let store = resume(&task, Engine::Cpu, [(name.clone(), damaged)].into());
            assert_eq!((store.count_events("resumed"), store.count_events("rejected")), (0, 1));
        }
    }
}

#[test]
fn a_checkpoint_serves_only_its_own_task_and_engine() {
    let task = whole(STATEMENTS[1]);
    let entries = interrupted(&task, 3);
    assert_eq!(resume(&task, Engine::Gpu, entries.clone()).count_events("resumed"), 0);
    let other = ScanTask { hits: 2, ..task };
    assert_eq!(resume(&other, Engine::Cpu, entries.clone()).count_events("resumed"), 0);
    let renamed = interrupted(&other, 3).into_keys().zip(entries.into_values()).collect();
    assert_eq!(resume(&other, Engine::Cpu, renamed).count_events("rejected: it belongs to another"), 1);
}

/// Leaves the work to the CPU, and fails once it has a checkpoint.
struct FailingDevice(Arc<InMemoryCheckpoints>);

impl Accelerator for FailingDevice {
    type Error = Cancelled;

    fn batch_shape(&self, _routine: &Routine, _points: u128) -> Result<Option<BatchShape>, Cancelled> {
        if self.0.entries().is_empty() { Ok(None) } else { Err(Cancelled) }
    }

    fn run(
        &self,
        routine: &Routine,
        runs: &[PointRun],
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
    ) -> Result<Vec<PointRunReport>, Cancelled> {
        CpuOnly.run(routine, runs, on_cpu)
    }
}

#[test]
fn the_checkpoints_of_a_failed_device_are_removed() {
    let store = InMemoryCheckpoints::with(BTreeMap::new(), u64::MAX);
    let device = FailingDevice(Arc::clone(&store));
    assert!(run_scan(&whole(STATEMENTS[0]), &device, Engine::Gpu, &store.control(Duration::ZERO)).is_err());
    assert!(store.count_events("saved") > 0 && store.entries().is_empty());
}

/// Settles every run, and disowns the outcome at the end.
struct DisowningDevice;

impl Accelerator for DisowningDevice {
    type Error = Cancelled;

    fn batch_shape(&self, _routine: &Routine, _points: u128) -> Result<Option<BatchShape>, Cancelled> {
        Ok(Some(BatchShape { run_length: 100, runs: 10, points: 1000 }))
    }

    fn run(
        &self,
        _routine: &Routine,
        runs: &[PointRun],
        on_cpu: &dyn Fn(&PointRun) -> Result<PointRunReport, Cancelled>,
    ) -> Result<Vec<PointRunReport>, Cancelled> {
        runs.iter().map(on_cpu).collect()
    }

    fn finish(&self) -> Result<(), Cancelled> {
        Err(Cancelled)
    }
}

#[test]
fn the_cpu_takes_over_nothing_from_a_device_that_was_interrupted_or_gave_up_at_the_end() {
    let task = whole(STATEMENTS[0]);
    for (writes, kept) in [(3, 1), (u64::MAX, 0)] {
        let store = InMemoryCheckpoints::with(BTreeMap::new(), writes);
        assert!(run_scan(&task, &DisowningDevice, Engine::Gpu, &store.control(Duration::ZERO)).is_err());
        assert_eq!(store.entries().len(), kept);
        assert_eq!(resume(&task, Engine::Cpu, store.entries()).count_events("resumed"), 0);
    }
}

fn audited(task: &ScanTask, blocks: &ScannedBlocks, seed: u8) -> AuditFinding {
    let outcome = Outcome::Scan(blocks.clone()).to_bytes();
    audit(&task.clone().into(), Formula::Direct, &outcome, None, &[seed; 32], &Control::default()).unwrap()
}

fn failures(task: &ScanTask, blocks: &ScannedBlocks, audits: u8) -> usize {
    (0..audits).filter(|seed| matches!(audited(task, blocks, *seed), AuditFinding::Failed(_))).count()
}

#[test]
fn a_correct_scan_passes_its_audit_which_says_how_much_it_computed() {
    for task in STATEMENTS.map(whole) {
        assert_eq!(failures(&task, &correct(&task), 12), 0, "{}", task.statement.text());
    }
    let checked = |text| {
        let task = whole(text);
        match audited(&task, &correct(&task), 0) {
            AuditFinding::Passed { strength: Strength::Sampled { checked, members } } => (checked, members),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(checked("for n in 1..=200: n > 0"), (200, 200));
    assert_eq!(checked("for n in 1..=16000: n > 0"), (1000, 16000));
    assert_eq!(checked("count(n in 1..=16000: n > 0)"), (1015, 16000));
}

#[test]
fn a_false_block_fails_the_audits_that_draw_it() {
    let task = whole("for n in 1..=1600: n > 0");
    for number in [0, 15] {
        let mut blocks = correct(&task);
        blocks.0[number].checksum ^= 1;
        // 10 are expected.
        assert!((2..=22).contains(&failures(&task, &blocks, 160)));
    }
    let tiny = whole("for n in 1..=200: n > 0");
    let mut blocks = correct(&tiny);
    blocks.0[9].checksum ^= 1;
    assert_eq!(failures(&tiny, &blocks, 8), 8);
}

#[test]
fn an_invented_point_or_a_missing_block_fails_every_audit() {
    let find = whole("find n in 1..=1600: n % 100 == 50");
    let mut blocks = correct(&find);
    blocks.0[7].listed = vec![vec![751]];
    assert_eq!(failures(&find, &blocks, 8), 8);
    let AuditFinding::Failed(fault) = audited(&find, &blocks, 0) else { panic!("it passed") };
    assert_eq!(
        fault.to_string(),
        "the block of n = 701 to 800 claims a hit at n = 751, but has a hit at n = 750"
    );

    let holds = whole("for n in 1..=1600: n > 0");
    let mut blocks = correct(&holds);
    blocks.0.truncate(12);
    assert!(matches!(audited(&holds, &blocks, 0), AuditFinding::Failed(AuditFault::Shape(_))));
    blocks.0[11].end = Some(BlockEnd::Counterexample(vec![1150]));
    assert_eq!(failures(&holds, &blocks, 8), 8);
}

#[test]
fn a_task_that_no_plan_has_is_not_computed() {
    let task = whole(STATEMENTS[0]);
    let beyond = ScanTask { last: u128::MAX, ..task.clone() };
    let no_scan = ScanTask { statement: "1 +".to_owned().into(), ..task };
    for task in [beyond, no_scan].map(Task::from) {
        assert!(run_on_cpu(&task, Formula::Direct, &Control::default()).is_err());
    }
}

/// Each carries values from block to block, or has fractions.
const ORDERED_STATEMENTS: [&str; 4] = [
    "find n in 1..=9000: sum(k in 1..=n: moebius(k)) == 20",
    "find p in 2..=9000 if is_prime(p) with s = 0 then s + p: s % p == 0",
    "count(n in 1..=5000: sum(k in 1..=n if k % 500 == 0: sqrt(k)) > 99)",
    "sum(n in 1..=20000 if is_prime(n): 1/n)",
];

#[test]
fn an_ordered_scan_resumes_and_passes_its_audit() {
    for task in ORDERED_STATEMENTS.map(whole) {
        for writes in [1, 7] {
            assert_eq!(
                resume(&task, Engine::Cpu, interrupted(&task, writes)).count_events("resumed scan"),
                1
            );
        }
        assert_eq!(failures(&task, &correct(&task), 4), 0, "{}", task.statement.text());
    }
}

#[test]
fn a_false_carried_value_fails_the_audits_that_draw_its_block() {
    let task = whole("count(n in 1..=2^14 with s = 0 then s + n: s < 0)");
    let mut blocks = correct(&task);
    let CarriedValue::Value(sum) = &mut blocks.0[15].extras.carried[0] else { panic!("it is refused") };
    sum.low.magnitude[0] ^= 1;
    // 10 are expected.
    assert!((2..=22).contains(&failures(&task, &blocks, 160)));
    blocks.0[15].extras.carried.clear();
    assert!(matches!(audited(&task, &blocks, 0), AuditFinding::Failed(AuditFault::Shape(_))));
}

#[test]
fn an_enclosure_of_another_form_fails_every_audit() {
    let task = whole(ORDERED_STATEMENTS[3]);
    let faults: [fn(&mut ScanValue); 4] = [
        |value| value.denominator.magnitude.clear(),
        |value| value.denominator.magnitude = vec![3],
        |value| value.width.is_negative = true,
        |value| value.exponent = i64::MAX,
    ];
    for fault in faults {
        let mut blocks = correct(&task);
        fault(blocks.0[2].extras.enclosure.as_mut().unwrap());
        assert!(matches!(audited(&task, &blocks, 0), AuditFinding::Failed(AuditFault::Shape(_))));
    }
}
