//! Runs screenings on imitated cores and cards, whose faults each test chooses.

use std::{
    cell::Cell,
    collections::BTreeSet,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicU64, Ordering},
        mpsc,
    },
    time::Duration,
};

use job::{
    drill::PlantedFault,
    screening::{MachineReport, RoundOracle, ScreeningFindings, UntestedPart},
};
use screening::{
    RoundSeed, ScreeningTest, TestShape, UnitTester, UnitTrouble,
    run::{CardUnderTest, ScreenedProcessor, ScreeningRequest, ScreeningSignals, TestSelection, run_on},
};
use wire::{
    topology::CoreTopology,
    unit::{
        Unit, UnitIdentity,
        UnitVerdict::{self, Fail, Pass, Unknown},
    },
};

const LANES: u32 = 4;
const WORDS: u64 = 8;
/// Only a test that is broken waits this long.
const GENEROUS: Duration = Duration::from_mins(2);

thread_local! {
    static CURRENT_CORE: Cell<Option<u16>> = const { Cell::new(None) };
}

/// One computation of a round's words.
struct FakeComputation {
    unit: Unit,
    is_reference: bool,
    round: u64,
    /// How many rounds the unit has run before.
    earlier: u64,
}

/// Returns the bits that flip in word 6 of a computation.
type FakeFault = Arc<dyn Fn(&FakeComputation) -> u64 + Send + Sync>;

struct FakeTest {
    shape: TestShape,
    fault: FakeFault,
}

impl std::fmt::Debug for FakeTest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.shape.fmt(f)
    }
}

impl FakeTest {
    fn words(&self, computation: &FakeComputation) -> Vec<u64> {
        let mut words: Vec<u64> = (0..WORDS).map(|index| (computation.round * WORDS + index) << 8).collect();
        words[6] ^= (self.fault)(computation);
        words
    }
}

impl ScreeningTest for FakeTest {
    fn shape(&self) -> &TestShape {
        &self.shape
    }

    fn reference(&self, round: RoundSeed) -> Option<Vec<u64>> {
        let unit = Unit::Core(CURRENT_CORE.get().unwrap_or_default());
        Some(self.words(&FakeComputation { unit, is_reference: true, round: round.number, earlier: 0 }))
    }
}

struct FakeTester {
    unit: Unit,
    test: Arc<FakeTest>,
    tests: Vec<Arc<dyn ScreeningTest>>,
    runs: u64,
}

impl FakeTester {
    fn boxed(unit: Unit, has_reference: bool, fault: FakeFault) -> Box<dyn UnitTester> {
        let shape = TestShape {
            name: if matches!(unit, Unit::Core(_)) { "of-cores" } else { "of-cards" },
            class: String::new(),
            operations: 1,
            operation: "steps",
            lanes: LANES,
            float_bits: None,
            has_reference,
            extent: None,
        };
        let test = Arc::new(FakeTest { shape, fault });
        Box::new(Self { unit, tests: vec![test.clone()], test, runs: 0 })
    }
}

impl UnitTester for FakeTester {
    fn tests(&self) -> &[Arc<dyn ScreeningTest>] {
        &self.tests
    }

    fn untested(&self) -> Vec<UntestedPart> {
        Vec::new()
    }

    fn run(&mut self, _: usize, round: RoundSeed, words: &mut Vec<u64>) -> Result<(), UnitTrouble> {
        let unit = self.unit;
        *words = self.test.words(&FakeComputation {
            unit,
            is_reference: false,
            round: round.number,
            earlier: self.runs,
        });
        self.runs += 1;
        Ok(())
    }
}

#[derive(Clone)]
struct FakeMachine {
    cores: u16,
    cards: u16,
    cards_have_reference: bool,
    can_pin: bool,
    threads_per_core: u16,
    quota: Option<f64>,
    fault: FakeFault,
    signals: Arc<ScreeningSignals>,
}

impl ScreenedProcessor for FakeMachine {
    fn model(&self) -> String {
        "an imitation".to_owned()
    }

    fn allowed_cores(&self) -> Vec<u16> {
        (0..self.cores).filter(|_| self.can_pin).collect()
    }

    fn topology(&self) -> CoreTopology {
        (0..self.cores).map(|core| (core, core - core % self.threads_per_core)).collect()
    }

    fn quota(&self) -> Option<f64> {
        self.quota
    }

    fn withheld(&self) -> Vec<UntestedPart> {
        Vec::new()
    }

    fn pin_to(&self, core: u16) -> Result<(), UnitTrouble> {
        CURRENT_CORE.set(Some(core));
        if core < self.cores { Ok(()) } else { Err(UnitTrouble("no such core".to_owned())) }
    }

    fn current_core(&self) -> Option<u16> {
        CURRENT_CORE.get()
    }

    fn lower_priority(&self) {}

    fn tester(&self, _: Option<PlantedFault>) -> Box<dyn UnitTester> {
        FakeTester::boxed(Unit::Core(CURRENT_CORE.get().unwrap_or_default()), true, self.fault.clone())
    }
}

impl FakeMachine {
    fn new(cores: u16, cards: u16, fault: impl Fn(&FakeComputation) -> u64 + Send + Sync + 'static) -> Self {
        let fault = Arc::new(fault);
        Self {
            cores,
            cards,
            cards_have_reference: true,
            can_pin: true,
            threads_per_core: 1,
            quota: None,
            fault,
            signals: Arc::default(),
        }
    }

    /// Asks for the least that a screening does.
    fn request(&self) -> ScreeningRequest {
        let card = |number| {
            let unit = Unit::Gpu(number);
            let tester = FakeTester::boxed(unit, self.cards_have_reference, self.fault.clone());
            CardUnderTest { identity: UnitIdentity { unit, card: None }, open: Box::new(move || Ok(tester)) }
        };
        ScreeningRequest {
            seed: 1,
            duration: Duration::ZERO,
            grace: GENEROUS,
            cores: (0..self.cores).collect(),
            cards: (0..self.cards).map(card).collect(),
            untested: Vec::new(),
            selection: TestSelection::default(),
            is_idle: false,
            known_faulty: BTreeSet::new(),
            planted: None,
        }
    }

    fn run(&self, request: ScreeningRequest) -> MachineReport {
        run_on(Arc::new(self.clone()), request, &self.signals)
    }

    fn screen(&self) -> MachineReport {
        self.run(self.request())
    }

    fn findings(&self) -> ScreeningFindings {
        ScreeningFindings::of_machine(self.screen(), &self.topology())
    }

    /// Screens until every unit has run at least `runs` rounds.
    fn screen_for(&self, runs: u64) -> MachineReport {
        let Self { fault, signals, .. } = self.clone();
        let remaining = AtomicU64::new((self.cores + self.cards).into());
        let fault = Arc::new(move |computation: &FakeComputation| {
            if computation.earlier == runs && remaining.fetch_sub(1, Ordering::Relaxed) == 1 {
                signals.finish();
            }
            fault(computation)
        });
        let counting = Self { fault, ..self.clone() };
        counting.run(ScreeningRequest { duration: GENEROUS, ..counting.request() })
    }
}

fn verdicts(report: &MachineReport) -> Vec<UnitVerdict> {
    ScreeningFindings::of_machine(report.clone(), &CoreTopology::default())
        .units()
        .map(|found| found.1.verdict)
        .collect()
}

fn runs_of(unit: Unit) -> impl Fn(&FakeComputation) -> u64 {
    move |computation| u64::from(computation.unit == unit && !computation.is_reference)
}

#[test]
fn good_units_pass_with_equal_checksums_however_many_they_are() {
    for cores in [1, 2, 64] {
        let report = FakeMachine::new(cores, 1, |_| 0).screen_for(if cores < 64 { 5000 } else { 1 });
        assert_eq!(verdicts(&report), vec![Pass; usize::from(cores) + 1], "{report:#?}");
        assert_eq!(report.units[0].checksums[0], report.units[usize::from(cores) - 1].checksums[0]);
    }
}

#[test]
fn of_two_cores_the_bad_one_is_named_with_its_lane_bit_and_replays() {
    for bad in [0, 1] {
        let report = FakeMachine::new(2, 0, runs_of(Unit::Core(bad))).screen();
        let bad = usize::from(bad);
        assert_eq!([verdicts(&report)[bad], verdicts(&report)[1 - bad]], [Fail, Pass], "{report:#?}");
        let wrong = &report.units[bad].wrong_rounds[0];
        assert_eq!((wrong.oracle, &wrong.lanes[..], wrong.bits), (RoundOracle::Reference, &[2][..], 1));
        assert_eq!(wrong.first.map(|word| [word.index, word.expected, word.found]), Some([6, 0x600, 0x601]));
        let [own, other] = wrong.replays[..] else { panic!("{wrong:?}") };
        assert_eq!((own.unit, own.wrong_runs), (report.units[bad].identity.unit, own.runs));
        assert!(other.runs > 0 && other.wrong_runs == 0, "{other:?}");
    }
}

#[test]
fn a_core_with_wrong_references_fails_and_blames_no_core_or_card() {
    for bad in [0, 1] {
        for bits_in_runs in [0, 2] {
            let fault = move |computation: &FakeComputation| match computation.unit == Unit::Core(bad) {
                true if computation.is_reference => 1,
                true => bits_in_runs,
                false => 0,
            };
            let report = FakeMachine::new(2, 1, fault).screen_for(3000);
            let verdicts = verdicts(&report);
            assert_eq!([verdicts[usize::from(1 - bad)], verdicts[2]], [Pass, Pass], "{report:#?}");
            assert!(bits_in_runs == 0 || verdicts[usize::from(bad)] == Fail, "{report:#?}");
        }
    }
}

#[test]
fn a_core_whose_runs_and_references_are_equally_wrong_needs_a_third_to_be_named() {
    let fault = |computation: &FakeComputation| u64::from(computation.unit == Unit::Core(0));
    assert_eq!(verdicts(&FakeMachine::new(2, 0, fault).screen()), [Unknown, Unknown]);
    assert_eq!(verdicts(&FakeMachine::new(3, 0, fault).screen()), [Fail, Pass, Pass]);
    let siblings = |computation: &FakeComputation| u64::from(computation.unit < Unit::Core(2));
    assert_eq!(verdicts(&FakeMachine::new(4, 0, siblings).screen()), [Unknown; 4]);
}

#[test]
fn the_same_fault_in_all_cores_is_found_by_the_reference() {
    for cores in [1, 2, 12] {
        let report = FakeMachine::new(cores, 0, |computation| u64::from(!computation.is_reference)).screen();
        assert_eq!(verdicts(&report), vec![Fail; cores.into()], "{report:#?}");
        let oracle = if cores == 1 { RoundOracle::OwnReference } else { RoundOracle::Reference };
        assert_eq!(report.units[0].wrong_rounds[0].oracle, oracle);
    }
}

#[test]
fn a_single_wrong_run_fails_its_core_although_no_replay_shows_it() {
    for cores in [1, 2] {
        let fault = |computation: &FakeComputation| {
            u64::from(computation.unit == Unit::Core(0) && computation.earlier == 700)
        };
        let report = FakeMachine::new(cores, 0, fault).screen_for(1000);
        assert_eq!(verdicts(&report), [Fail, Pass][..cores.into()], "{report:#?}");
        assert_eq!(report.units[0].tests[0].wrong_rounds, 1);
        let wrong = &report.units[0].wrong_rounds[0];
        assert_eq!((wrong.replays[0].wrong_runs, wrong.first.map(|word| word.found & 1)), (0, Some(1)));
    }
}

#[test]
fn a_core_that_is_always_wrong_in_new_ways_does_not_hold_up_the_other() {
    let newest_round = Arc::new(AtomicU64::new(0));
    let signals = Arc::new(ScreeningSignals::default());
    let fault = {
        let newest_round = newest_round.clone();
        let signals = signals.clone();
        move |computation: &FakeComputation| {
            if computation.unit == Unit::Core(0)
                && newest_round.fetch_max(computation.round, Ordering::Relaxed) > 300
            {
                signals.finish();
            }
            runs_of(Unit::Core(1))(computation) * (computation.earlier + 1)
        }
    };
    let machine = FakeMachine { signals, ..FakeMachine::new(2, 0, fault) };
    let report = machine.run(ScreeningRequest { duration: GENEROUS, ..machine.request() });
    assert_eq!(verdicts(&report), [Pass, Fail]);
    assert!(newest_round.load(Ordering::Relaxed) > 300);
    assert_eq!(report.units[1].tests[0].wrong_rounds, report.units[1].tests[0].rounds);
}

#[test]
fn a_bad_card_is_named_unless_only_one_core_speaks_against_it() {
    assert_eq!(verdicts(&FakeMachine::new(2, 2, runs_of(Unit::Gpu(1))).screen()), [Pass, Pass, Pass, Fail]);
    assert_eq!(verdicts(&FakeMachine::new(1, 2, runs_of(Unit::Gpu(1))).screen()), [Pass, Pass, Fail]);
    assert_eq!(verdicts(&FakeMachine::new(1, 1, runs_of(Unit::Gpu(0))).screen()), [Unknown, Unknown]);
}

#[test]
fn a_card_is_not_blamed_for_what_a_faulty_core_reads_from_it() {
    let fault =
        |computation: &FakeComputation| u64::from(CURRENT_CORE.get() == Some(0) && !computation.is_reference);
    let report = FakeMachine::new(2, 2, fault).screen_for(50);
    let verdicts = verdicts(&report);
    assert!(verdicts[..2] == [Fail, Pass] && !verdicts[2..].contains(&Fail), "{report:#?}");
}

#[test]
fn without_a_reference_three_cards_name_the_bad_one_and_two_do_not() {
    let screen = |cards, fault: FakeFault| {
        let machine = FakeMachine { cards_have_reference: false, fault, ..FakeMachine::new(1, cards, |_| 0) };
        machine.screen_for(100)
    };
    let report = screen(3, Arc::new(runs_of(Unit::Gpu(0))));
    assert_eq!(verdicts(&report), [Pass, Fail, Pass, Pass], "{report:#?}");
    assert_eq!(report.units[1].wrong_rounds[0].oracle, RoundOracle::OtherUnits);
    // The rounds that only the bad card has run are not counted as right.
    assert_eq!(report.units[1].tests[0].wrong_rounds, report.units[1].tests[0].rounds);
    let report = screen(2, Arc::new(runs_of(Unit::Gpu(0))));
    assert_eq!(verdicts(&report), [Pass, Unknown, Unknown]);
    // A fleet may yet attribute the difference, by the checksums.
    assert!(
        report.units.iter().all(|unit| unit.trouble.is_none() && unit.tests[0].rounds > 0),
        "{report:#?}"
    );
    assert_eq!(report.units[1].checksums[0].lanes[2] ^ report.units[2].checksums[0].lanes[2], 1);
    let report = screen(
        1,
        Arc::new(|computation| runs_of(Unit::Gpu(0))(computation) * u64::from(computation.earlier == 0)),
    );
    assert_eq!(report.units[1].wrong_rounds[0].oracle, RoundOracle::Repetition);
}

#[test]
#[ignore = "ci: races with a timer"]
fn a_unit_that_hangs_is_unknown_and_is_left_behind() {
    let (_release, released) = mpsc::sync_channel::<()>(0);
    let released = Mutex::new(released);
    let signals = Arc::new(ScreeningSignals::default());
    let finishing = signals.clone();
    let fault = move |computation: &FakeComputation| {
        if computation.unit == Unit::Core(1) && computation.earlier == 500 {
            finishing.finish();
            let _ = released.lock().unwrap().recv();
        }
        0
    };
    let machine = FakeMachine { signals, ..FakeMachine::new(2, 0, fault) };
    let grace = Duration::from_millis(200);
    let report = machine.run(ScreeningRequest { duration: GENEROUS, grace, ..machine.request() });
    assert_eq!(verdicts(&report)[1], Unknown);
    assert!(report.units[1].trouble.as_ref().is_some_and(|trouble| trouble.contains("hangs")), "{report:#?}");
}

#[test]
fn a_thread_that_is_moved_or_cannot_be_pinned_blames_nobody() {
    let moved = |computation: &FakeComputation| {
        let bits = runs_of(Unit::Core(1))(computation);
        if bits != 0 {
            CURRENT_CORE.set(Some(0));
        }
        bits
    };
    let machine = FakeMachine::new(2, 0, moved);
    let report = machine.run(ScreeningRequest { cores: vec![0, 1, 7], ..machine.request() });
    assert_eq!(verdicts(&report), [Pass, Unknown, Unknown], "{report:#?}");
}

#[test]
fn without_pinning_the_whole_cpu_fails_and_a_card_only_beside_a_sound_one() {
    let headline = |machine| FakeMachine { can_pin: false, ..machine }.findings().headline();
    assert_eq!(headline(FakeMachine::new(2, 0, runs_of(Unit::Core(0)))), "fail: cpu");
    assert_eq!(headline(FakeMachine::new(2, 1, runs_of(Unit::Gpu(0)))), "fail: gpu 0; 1 unknown");
    let all_runs = |computation: &FakeComputation| u64::from(!computation.is_reference);
    assert_eq!(headline(FakeMachine::new(2, 1, all_runs)), "fail: cpu; 1 unknown");
    let first = OnceLock::new();
    let one_thread = move |_: &FakeComputation| {
        let thread = std::thread::current().id();
        u64::from(*first.get_or_init(|| thread) == thread)
    };
    assert_eq!(headline(FakeMachine::new(2, 0, one_thread)), "fail: cpu");
    assert!(headline(FakeMachine::new(2, 0, |_| 0)).starts_with("unknown: cpu (no error"));
}

#[test]
fn the_threads_of_a_core_never_confirm_each_other_and_fail_together() {
    let findings = |machine| FakeMachine { threads_per_core: 2, ..machine }.findings();
    let below = |core| move |computation: &FakeComputation| u64::from(computation.unit < Unit::Core(core));
    for (machine, expected) in [
        (FakeMachine::new(2, 0, below(1)), "fail: core 0, core 1"),
        (FakeMachine::new(4, 0, runs_of(Unit::Core(3))), "fail: core 2, core 3; 2 pass"),
        (FakeMachine::new(5, 0, below(2)), "fail: core 0, core 1; 3 pass"),
        // The faulty core outvotes neither a sound core nor a sound card.
        (FakeMachine::new(3, 0, below(2)), "fail: this machine; 3 unknown"),
        (FakeMachine::new(2, 1, below(2)), "fail: this machine; 3 unknown"),
    ] {
        assert_eq!(findings(machine).headline(), expected);
    }
    let sound = findings(FakeMachine::new(2, 0, |_| 0));
    assert!(
        sound.verdict() == Pass && sound.to_string().contains("cores 0-1 against another core"),
        "{sound}"
    );
    let counts = FakeMachine { threads_per_core: 8, ..FakeMachine::new(24, 1, below(8)) }.findings().counts();
    assert_eq!([counts.fail, counts.pass], [8, 17]);
}

#[test]
#[ignore = "ci: races with a timer"]
fn a_screening_that_a_quota_starves_says_so_in_its_line() {
    let machine = FakeMachine { quota: Some(0.01), ..FakeMachine::new(16, 0, |_| 0) };
    let report = machine.run(ScreeningRequest { grace: Duration::ZERO, ..machine.request() });
    let line = ScreeningFindings::of_machine(report, &machine.topology()).headline();
    assert_eq!(line, "unknown: it hangs, or a CPU quota of 0.01 cores starves it; raise the limit");
}

#[test]
fn a_screening_that_yields_throughout_or_is_cancelled_runs_nothing_and_passes_nobody() {
    let yielding = |signals: &ScreeningSignals| signals.set_yielding(true);
    for signal in [&yielding as &dyn Fn(&ScreeningSignals), &ScreeningSignals::cancel] {
        let machine = FakeMachine::new(2, 1, |_| 0);
        signal(&machine.signals);
        let report = machine.screen();
        assert_eq!(verdicts(&report), [Unknown; 3]);
        assert_eq!((report.elapsed_ms, machine.signals.progress().rounds), (0, 0));
    }
}

#[test]
fn a_new_fault_ends_an_idle_screening() {
    let machine =
        FakeMachine::new(3, 0, |computation| runs_of(Unit::Core(2))(computation) * (computation.round / 40));
    let duration = Duration::from_secs(u64::from(u32::MAX));
    let report = machine.run(ScreeningRequest { duration, is_idle: true, ..machine.request() });
    assert_eq!(verdicts(&report), [Pass, Pass, Fail]);
}

#[test]
fn a_card_is_not_blamed_if_its_results_differ_only_between_the_cores_that_drive_it() {
    let signals = Arc::new(ScreeningSignals::default());
    let finishing = signals.clone();
    let hosts = Mutex::new(BTreeSet::new());
    let fault = move |computation: &FakeComputation| {
        if computation.unit != Unit::Gpu(0) {
            return 0;
        }
        let mut hosts = hosts.lock().unwrap();
        hosts.insert(CURRENT_CORE.get());
        if hosts.len() == 2 {
            finishing.finish();
        }
        u64::from(CURRENT_CORE.get() == Some(0))
    };
    let machine = FakeMachine { signals, cards_have_reference: false, ..FakeMachine::new(2, 1, fault) };
    let selection = TestSelection { tests: Vec::new(), round: Some(0) };
    let report = machine.run(ScreeningRequest { duration: GENEROUS, selection, ..machine.request() });
    assert_eq!(verdicts(&report), [Pass, Pass, Unknown], "{report:#?}");
}
