//! Checks that both verifiers derive the stages of a search, and refuse a job that drops, invents or alters one.
//!
//! No verifier computes, so the workers here sign the windows of an invented constant.

use job::{
    Stage,
    answers::Version,
    claims::{
        ClaimFinding, ClaimManifest, ClaimVerdict, ClaimedNumber, CommonPrefix, ConvertedDecimals,
        DECIMALS_PER_PIECE, FileAccount, FractionDigits, NumberForm, PackedDecimals, SearchStage,
    },
    hex_digits::Fraction,
    outcome::Outcome,
    plan::ResultAssembler,
    task::Task,
};
use record::{
    certificate::{CertificateFault, CertificateReader},
    ledger::{Decided, Record},
};
use wire::{digest::Digest, status::JobState};

use crate::{
    check,
    scenario::{JobScenario, worker},
    verifier::verify_in_python,
};

const HEAD_LENGTH: usize = 10_256;

/// A claim on a file whose hexadecimal digits are the constant's only before `wrong_from`.
#[derive(Clone)]
struct WrongClaim {
    scenario: JobScenario,
    outcomes: Vec<Option<Outcome>>,
    wrong_from: u64,
    /// Whether the workers can compute decimals.
    has_memory: bool,
}

impl WrongClaim {
    /// Returns the job once its first tasks are decided.
    fn begin(keys: &str, decimals: u64, wrong_from: u64) -> Self {
        Self::begin_with(keys, decimals, wrong_from, NumberForm::default(), Version::Third)
    }

    fn begin_with(keys: &str, count: u64, wrong_from: u64, form: NumberForm, answers: Version) -> Self {
        let pieces = (0..count.div_ceil(DECIMALS_PER_PIECE)).map(|_| Digest([1; 32])).collect();
        let digits =
            FractionDigits { head: "1".repeat(HEAD_LENGTH), packed: PackedDecimals { count, pieces } };
        let numbers = vec![ClaimedNumber { form, digits }];
        let manifest = ClaimManifest { numbers, spots: Vec::new(), account: Some(FileAccount::default()) };
        let text = format!(
            "name = \"c\"\nkind = \"digits\"\n[digits]\nclaim = \"c.txt\"\n{keys}\n[policy]\nreplicas = 1\n"
        );
        let scenario = JobScenario::with_version(&text, Some(&manifest.to_string()), answers);
        let mut claim = Self { scenario, outcomes: Vec::new(), wrong_from, has_memory: true };
        claim.vote();
        claim
    }

    /// Returns the 32 digits after `after`, which are the constant's before `wrong_from`.
    fn window(after: u64, wrong_from: u64) -> u128 {
        (after..after + 32).fold(0, |window, place| {
            let mixed = (place ^ place >> 7).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 60;
            window << 4 | u128::from(if place < wrong_from { mixed } else { mixed ^ (1 + place % 7) })
        })
    }

    fn outcome(&self, task: &Task) -> Option<Outcome> {
        Some(match task {
            Task::HexTerms(terms) => {
                let window = if terms.first_term == 0 { Self::window(terms.after, u64::MAX) } else { 0 };
                let mut limbs = vec![1 << 56; terms.limbs() - 2];
                limbs.extend(window.to_le_bytes().as_chunks().0.iter().copied().map(u64::from_le_bytes));
                Outcome::HexSum(Fraction::from_limbs(&limbs))
            }
            Task::Conversion(task) => {
                let places = (0..task.windows).map(|index| task.after - index * task.stride);
                let windows = places.flat_map(|after| Self::window(after, self.wrong_from).to_be_bytes());
                Outcome::Converted(ConvertedDecimals { windows: windows.collect(), ending: "5".repeat(60) })
            }
            Task::Comparison(_) if !self.has_memory => return None,
            Task::Comparison(_) => {
                let decimals = (self.wrong_from / 5).saturating_mul(6);
                Outcome::Compared(CommonPrefix {
                    decimals,
                    claimed: "1".repeat(20),
                    computed: "2".repeat(20),
                })
            }
            _ => Outcome::Digits(format!("3.{}", "1".repeat(HEAD_LENGTH))),
        })
    }

    /// Decides every open task.
    fn vote(&mut self) {
        for index in self.outcomes.len() as u64..self.scenario.plan.tasks() {
            let outcome = self.outcome(&self.scenario.task(index));
            let ballots =
                outcome.iter().map(|outcome| self.scenario.ballot(index, 1, outcome).sign(&worker(1)));
            let decided = self.scenario.decided(index, outcome.as_ref(), ballots.collect());
            self.scenario.records.push(Record::Decided(Decided { quorum: 1, ..decided }));
            self.scenario.outcomes.push(outcome.as_ref().map(Outcome::to_bytes));
            self.outcomes.push(outcome);
        }
    }

    fn next_stage(&self) -> Option<SearchStage> {
        let Stage::Search(stage) = self.scenario.plan.next_stage(&self.outcomes)? else {
            panic!("no search")
        };
        Some(stage)
    }

    /// Records any stage, and has honest workers compute it.
    fn with_stage(mut self, stage: SearchStage) -> Self {
        let stage = Stage::Search(stage);
        self.scenario.plan.extend(stage.clone()).expect("a stage within the file");
        let JobScenario { job, plan, records, .. } = &mut self.scenario;
        records.push(Record::Extended { job: *job, stage, tasks: plan.tasks() });
        self.vote();
        self
    }

    /// Adds up to `count` stages that follow.
    fn with_stages(self, count: usize) -> Self {
        match self.next_stage() {
            Some(stage) if count > 0 => self.with_stage(stage).with_stages(count - 1),
            _ => self,
        }
    }

    fn ended(mut self, state: JobState) -> JobScenario {
        self.scenario.over(state);
        self.scenario
    }
}

fn halving() -> WrongClaim {
    WrongClaim::begin("constant = \"pi\"\nmethod = \"window\"", 30_000, 20_000)
}

/// Returns an honest job with a search.
pub(crate) fn searched() -> JobScenario {
    WrongClaim::begin("constant = \"pi\"", 100_000, 50_000)
        .with_stages(usize::MAX)
        .ended(JobState::Reconciled)
}

fn finding_in(certificate: &[u8]) -> ClaimFinding {
    let mut reader = CertificateReader::open(certificate, &[]).expect("it holds");
    let plan = reader.plan().clone();
    let mut assembler = ResultAssembler::new(&plan);
    while let Some((_, outcome)) = reader.next_outcome().expect("it holds") {
        assembler.push(outcome.as_ref(), &mut Vec::new()).expect("written");
    }
    ClaimVerdict::of(&*assembler.assessment().expect("an assessment")).expect("a verdict").finding.clone()
}

#[track_caller]
fn assert_derived(claim: WrongClaim) -> usize {
    let claim = claim.with_stages(usize::MAX);
    let stages = claim.scenario.plan.stages().len();
    let state = if claim.outcomes.contains(&None) { JobState::Incomplete } else { JobState::Reconciled };
    let certificate = claim.ended(state).certificate();
    let found = check(&certificate).expect("it holds");
    assert_eq!((found.stages, found.unchecked_stages_from), (stages, None));
    let said = verify_in_python(&certificate).expect("it holds");
    assert_eq!(said.contains(&format!(" {stages} stages derived")), stages > 0, "{said}");
    assert!(stages == 0 || matches!(finding_in(&certificate), ClaimFinding::WrongAt { .. }));
    stages
}

#[track_caller]
fn assert_refused(scenario: &JobScenario, expected: &CertificateFault, in_python: &str) {
    let certificate = scenario.certificate();
    assert_eq!(check(&certificate).expect_err("it is refused").to_string(), expected.to_string());
    assert_eq!(verify_in_python(&certificate), Err(in_python.to_owned()));
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_derive_the_same_stages() {
    for (keys, decimals, wrong_from) in [
        ("constant = \"pi\"", 10_000_000, 4_000_000),
        ("constant = \"pi\"", 1_000_000, 830_000),
        ("constant = \"pi\"", 10_300, 8_400),
        ("constant = \"pi\"\nmethod = \"window\"", 1_000_000, 8_310),
        ("constant = \"pi\"\nmethod = \"window\"\nsearch_from = 90_000", 100_000, 12_345),
        ("constant = \"ln2\"\ndecimals = 500_000", 1_000_000, 300_001),
        ("constant = \"catalan\"", 1_000_000, 500_000),
    ] {
        assert!(assert_derived(WrongClaim::begin(keys, decimals, wrong_from)) > 0, "{keys}");
    }
    let without_memory =
        WrongClaim { has_memory: false, ..WrongClaim::begin("constant = \"pi\"", 50_000, 33_333) };
    assert!(assert_derived(without_memory) > 5);
}

#[test]
#[ignore = "long: a minute"]
fn both_verifiers_derive_the_same_stages_wherever_the_error_is() {
    for constant in ["pi", "ln2", "catalan"] {
        for (method, step) in
            ["cheapest", "window"].into_iter().flat_map(|it| (0..12).map(move |step| (it, step)))
        {
            let keys = format!("constant = \"{constant}\"\nmethod = \"{method}\"");
            let decimals = 11_000 + 2_719 * step * step * step;
            assert_derived(WrongClaim::begin(
                &keys,
                decimals,
                8_310 + (decimals * 83 / 100 - 8_400) * step / 11,
            ));
        }
    }
}

#[test]
fn a_search_in_pi_takes_a_few_windows_and_computes_little_beyond_the_error() {
    for decimals in [10_000_000, 100_000_000] {
        let end = decimals * 8_304_820 / 10_000_000;
        for (wrong_from, windows, computed_max) in
            [(end / 2, 3, decimals * 51 / 100), (end - 100, 2, decimals)]
        {
            let claim = WrongClaim::begin("constant = \"pi\"", decimals, wrong_from).with_stages(usize::MAX);
            let stages: Vec<_> =
                claim.scenario.plan.stages().iter().map(|planned| planned.stage.clone()).collect();
            let is_short = |stage| matches!(stage, Stage::Search(SearchStage::Comparison { decimals }) if decimals <= computed_max);
            assert!(stages.len() == windows + 1 && is_short(stages[windows].clone()), "{stages:?}");
        }
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn no_stage_follows_a_right_window_a_wrong_head_or_an_older_submission() {
    let pi = "constant = \"pi\"";
    assert_eq!(assert_derived(WrongClaim::begin(pi, 30_000, u64::MAX)), 0);
    for (form, answers) in [
        (NumberForm { integer_part: Some("4".to_owned()), ..NumberForm::default() }, Version::Third),
        (NumberForm { exponent: 1, ..NumberForm::default() }, Version::Third),
        (NumberForm::default(), Version::First),
    ] {
        assert_eq!(assert_derived(WrongClaim::begin_with(pi, 30_000, 20_000, form, answers)), 0);
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_search_that_ends_early_is_refused_unless_the_job_says_that_it_was_abandoned() {
    let all = halving().with_stages(usize::MAX).scenario.plan.stages().len();
    for stages in [0, 1, all - 1] {
        let number = stages + 1;
        let claim = halving().with_stages(stages);
        for state in [JobState::Reconciled, JobState::Incomplete] {
            let fault = CertificateFault::StageMissing { number };
            assert_refused(&claim.clone().ended(state), &fault, &format!("stage {number} is missing"));
        }
        let abandoned = claim.ended(JobState::Abandoned).certificate();
        check(&abandoned).expect("it holds");
        verify_in_python(&abandoned).expect("it holds");
        assert_eq!(finding_in(&abandoned), ClaimFinding::WrongAfterHead);
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_dropped_an_altered_and_an_invented_stage_are_refused() {
    let Some(SearchStage::Window { after }) = halving().next_stage() else { panic!("a window comes first") };
    let second = halving().with_stages(1).next_stage().expect("a second stage");
    let invented = SearchStage::Comparison { decimals: 20_000 };
    let complete = halving().with_stages(usize::MAX);
    let all = complete.scenario.plan.stages().len();
    for (claim, number) in [
        (halving().with_stage(second), 1),
        (halving().with_stage(SearchStage::Window { after: after + 1 }), 1),
        (halving().with_stages(2).with_stage(invented), 3),
        (complete.with_stage(invented), all + 1),
        (WrongClaim::begin("constant = \"pi\"", 30_000, u64::MAX).with_stage(invented), 1),
    ] {
        for state in [JobState::Reconciled, JobState::Abandoned] {
            let fault = CertificateFault::StageDiffers { number };
            assert_refused(&claim.clone().ended(state), &fault, &format!("stage {number} is another"));
        }
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_stage_whose_entry_contradicts_the_others_is_refused() {
    let honest = halving().with_stages(1).ended(JobState::Abandoned);
    let position =
        honest.records.iter().position(|it| matches!(it, Record::Extended { .. })).expect("a stage");
    let changed = |change: &dyn Fn(&mut Stage, &mut u64)| {
        let mut scenario = honest.clone();
        if let Record::Extended { stage, tasks, .. } = &mut scenario.records[position] {
            change(stage, tasks);
        }
        scenario
    };
    let differs = CertificateFault::StageDiffers { number: 1 };
    assert_refused(&changed(&|_, tasks| *tasks += 1), &differs, "stage 1 is another");
    let beyond = changed(&|stage, _| *stage = Stage::Search(SearchStage::Window { after: u64::MAX }));
    assert_refused(&beyond, &differs, "a stage is of no search");
    let other_tasks = changed(&|stage, _| *stage = Stage::Search(SearchStage::Window { after: 9_000 }));
    assert_refused(&other_tasks, &CertificateFault::TaskDiffers { index: 3 }, "task 3 is another");
    let mut early = honest.clone();
    early.records.swap(position - 1, position);
    assert_refused(&early, &CertificateFault::StageOutOfTurn { number: 1 }, "stage 1 is out of turn");
}

#[test]
#[ignore = "ci: needs Python"]
fn a_stage_that_hides_behind_a_missing_outcome_is_named_and_gives_no_decimal() {
    let invented = SearchStage::Comparison { decimals: 29_000 };
    let mut scenario = halving().with_stages(1).with_stage(invented).ended(JobState::Reconciled);
    scenario.outcomes[3] = None;
    let certificate = scenario.certificate();
    assert_eq!(check(&certificate).expect("it holds").unchecked_stages_from, Some(2));
    assert!(verify_in_python(&certificate).expect("it holds").contains("stages from 2 on are unchecked"));
    assert_eq!(finding_in(&certificate), ClaimFinding::WrongAfterHead);
}
