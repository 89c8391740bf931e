//! Tests claims from the file's decimals to the verdict, by computing every task of their plans.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, LazyLock},
};

use arithmetic::control::{Control, FaultDrill, Site};
use compute::engine::{self, EngineError};
use digits::constants;
use job::{
    Assessment as _, JobSpec, Priority, Stage, Work,
    answers::Version,
    claims::{
        Claim, ClaimFinding, ClaimManifest, ClaimMethod, ClaimVerdict, ClaimedNumber, Conversion,
        DECIMALS_PER_PIECE, DigitPacker, FileAccount, Mistake, NumberEnding, NumberForm, PackedDecimals,
        Radix, SearchStage, SpotCheck,
    },
    digits::Constant,
    outcome::Outcome,
    pieces::PieceSource,
    plan::{Plan, ResultAssembler},
    policy::Policy,
    task::Task,
};
use proptest::prelude::*;
use rug::{Integer, ops::Pow};
use wire::{digest::Digest, formula::Formula};

use crate::fixtures::lowered;

static PI: LazyLock<String> = LazyLock::new(|| decimals_of(Constant::Pi, 60_000));

fn value_of(constant: Constant, count: usize) -> String {
    constants::digits(constant, constant.formulas()[0], count as u64, &Control::default()).expect("computed")
}

fn decimals_of(constant: Constant, count: usize) -> String {
    value_of(constant, count).split_once('.').expect("a point").1.to_owned()
}

#[derive(Debug)]
struct MemoryPieces(BTreeMap<Digest, Vec<u8>>);

impl PieceSource for MemoryPieces {
    fn piece(&self, digest: &Digest) -> io::Result<Vec<u8>> {
        self.0.get(digest).cloned().ok_or(io::ErrorKind::NotFound.into())
    }
}

struct PackedFile {
    manifest: ClaimManifest,
    pieces: Arc<MemoryPieces>,
}

impl PackedFile {
    /// Has a manifest of version 1.
    fn of(integer_part: Option<&str>, decimals: &str) -> Self {
        let mut file = Self::of_form(
            NumberForm { integer_part: integer_part.map(str::to_owned), ..NumberForm::default() },
            decimals,
        );
        file.manifest.account = None;
        file
    }

    fn of_form(form: NumberForm, decimals: &str) -> Self {
        let mut packer = DigitPacker::new(form.radix);
        // Uneven chunks, so that words straddle them.
        let (first, rest) = decimals.as_bytes().split_at(decimals.len().min(7));
        [first].into_iter().chain(rest.chunks(4_099)).for_each(|chunk| packer.push(chunk));
        let (digits, pieces) = packer.finish();
        let numbers = vec![ClaimedNumber { form, digits }];
        let manifest = ClaimManifest { numbers, spots: Vec::new(), account: Some(FileAccount::default()) };
        Self { manifest, pieces: Arc::new(MemoryPieces(pieces.into_iter().collect())) }
    }

    fn packed(&self) -> PackedDecimals {
        self.manifest.numbers[0].digits.packed.clone()
    }

    fn compute(&self, task: &Task, formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        control.set_pieces(Arc::<MemoryPieces>::clone(&self.pieces));
        engine::run_on_cpu(task, formula, control)
    }

    fn plan(&self, work: Work) -> Plan {
        let name = "claim".to_owned();
        let description = String::new();
        let spec = JobSpec {
            name,
            description,
            priority: Priority::Normal,
            work,
            policy: Policy::default(),
            names_replicas: false,
        };
        assert_eq!(JobSpec::parse(&spec.to_toml()).as_ref(), Ok(&spec));
        Plan::new(&spec, Some(self.manifest.to_string().into())).expect("a plan")
    }

    fn verdict(&self, claim: &Claim) -> ClaimVerdict {
        self.find(claim).0
    }

    /// Verifies the claim, with every stage that follows. Returns the verdict and the stages.
    fn find(&self, claim: &Claim) -> (ClaimVerdict, Vec<SearchStage>) {
        self.run(self.plan(claim.clone().into()), |_| true)
    }

    /// Computes the tasks that `is_computable` selects. The others have no outcome.
    fn run(&self, mut plan: Plan, is_computable: impl Fn(&Task) -> bool) -> (ClaimVerdict, Vec<SearchStage>) {
        let mut outcomes = Vec::new();
        let mut stages = Vec::new();
        loop {
            for task in (outcomes.len() as u64..plan.tasks()).map(|index| plan.task(index).expect("a task")) {
                outcomes.push(is_computable(&task).then(|| {
                    let outcome =
                        self.compute(&task, task.formulas()[0], &Control::default()).expect("computed");
                    assert!(outcome.to_bytes().len() as u64 <= task.outcome_bytes_max());
                    outcome
                }));
            }
            let Some(Stage::Search(stage)) = plan.next_stage(&outcomes) else { break };
            plan.extend(Stage::Search(stage)).expect("a plan takes its own stages");
            stages.push(stage);
        }
        let mut assembler = ResultAssembler::new(&plan);
        for outcome in &outcomes {
            assembler.push(outcome.as_ref(), &mut io::sink()).expect("written");
        }
        (
            ClaimVerdict::of(&*assembler.assessment().expect("an assessment")).expect("a verdict").clone(),
            stages,
        )
    }
}

fn claim(constant: Constant, method: ClaimMethod) -> Claim {
    Claim {
        constant: constant.into(),
        wants_all: false,
        is_named_log: false,
        file: "digits.txt".to_owned(),
        decimals: None,
        method,
        is_strict: false,
        search_from: None,
    }
}

fn wrong_at(verdict: &ClaimVerdict) -> (u64, Option<Mistake>) {
    let ClaimFinding::WrongAt { decimal, mistake, .. } = verdict.finding else { panic!("{verdict}") };
    (decimal, mistake)
}

/// Adds `by` modulo 10 to the decimal at `place`, counted from 1.
fn changed(decimals: &str, place: usize, by: u8) -> String {
    let mut bytes = decimals.as_bytes().to_vec();
    bytes[place - 1] = b'0' + (bytes[place - 1] - b'0' + by) % 10;
    String::from_utf8(bytes).expect("digits")
}

/// Adds `2^-bits` to the fraction.
fn plus_power_of_two(decimals: &str, bits: u32) -> String {
    let count = u32::try_from(decimals.len()).expect("short");
    let sum = Integer::from_str_radix(decimals, 10).expect("digits") + (Integer::from(10).pow(count) >> bits);
    sum.to_string()
}

proptest! {
    #![proptest_config(test_scale::property(24))]

    #[test]
    fn windows_are_the_hexadecimal_digits_of_the_fraction(
        runs in prop::collection::vec(("0{1,400}|9{1,400}|[0-9]{1,400}", 1_usize..40), 1..12),
        (cut, stride, windows) in (0_usize..60, 1_u64..70, 1_u64..5),
    ) {
        let text: String = runs.iter().map(|(run, count)| run.repeat(*count)).collect();
        let text = text + &PI[..400];
        let file = PackedFile::of(None, &text);
        let decimals = text.len() - cut;
        let after = decimals as u64 * 5 / 6;
        let task = Conversion { file: file.packed(), decimals: decimals as u64, after, stride, windows };
        let outcome = file.compute(&task.into(), Formula::Direct, &Control::default()).expect("computed");
        let Outcome::Converted(converted) = outcome else { panic!("{outcome:?}") };
        let numerator = Integer::from_str_radix(&text[..decimals], 10).expect("digits");
        let denominator = Integer::from(10).pow(u32::try_from(decimals).expect("short"));
        let expected = (0..windows).flat_map(|index| {
            let bits = u32::try_from(4 * (after - index * stride) + 128).expect("short");
            (Integer::from(&numerator << bits) / &denominator).to_u128_wrapping().to_be_bytes()
        });
        prop_assert_eq!(converted.windows, expected.collect::<Vec<u8>>());
        prop_assert_eq!(converted.ending, &text[decimals - 29..]);
    }

    #[test]
    fn right_decimals_of_any_length_are_right(count in prop_oneof![1_usize..50, 9_990_usize..10_300, 1_usize..60_000]) {
        let verdict = PackedFile::of(Some("3"), &PI[..count]).verdict(&claim(Constant::Pi, ClaimMethod::Cheapest));
        prop_assert_eq!((verdict.is_right(), verdict.decimals), (Some(true), count as u64));
    }

    #[test]
    fn a_changed_decimal_is_found_by_every_method(
        place in prop_oneof![9_990_usize..10_100, 1_usize..=30_000, 29_940_usize..=30_000],
        by in 1_u8..10,
        method in prop::sample::select(vec![ClaimMethod::Window, ClaimMethod::Cheapest, ClaimMethod::Computation]),
    ) {
        let text = changed(&PI[..30_000], place, by);
        let (verdict, _) = PackedFile::of(None, &text).find(&claim(Constant::Pi, method));
        prop_assert_eq!(verdict.decimals, 30_000);
        let ClaimFinding::WrongAt { decimal, claimed, computed, mistake } = verdict.finding else { panic!("{verdict}") };
        let at = |text: &str| char::from(text.as_bytes()[place - 1]);
        prop_assert_eq!((decimal, claimed, computed), (place as u64, at(&text), at(&PI)));
        prop_assert!(matches!(mistake, Some(Mistake::Changed | Mistake::Rounded)), "{:?}", mistake);
    }
}

#[test]
fn each_of_the_last_decimals_is_verified() {
    for place in 10_380..=10_400 {
        for by in [1, 9] {
            let file = PackedFile::of(None, &changed(&PI[..10_400], place, by));
            let (verdict, steps) = file.find(&claim(Constant::Pi, ClaimMethod::Window));
            assert_eq!(wrong_at(&verdict).0, place as u64);
            assert!(steps.is_empty() || place < 10_386, "decimal {place} needed a search");
        }
    }
}

#[test]
fn a_search_in_a_short_file_computes_its_decimals_unless_the_claim_asks_for_windows() {
    let file = PackedFile::of(None, &changed(&PI, 41_234, 3));
    let (verdict, stages) = file.find(&claim(Constant::Pi, ClaimMethod::Cheapest));
    assert_eq!(wrong_at(&verdict), (41_234, Some(Mistake::Changed)));
    assert!(matches!(stages[..], [SearchStage::Comparison { .. }]), "{stages:?}");
    let (verdict, stages) = file.find(&claim(Constant::Pi, ClaimMethod::Window));
    assert_eq!(wrong_at(&verdict), (41_234, Some(Mistake::Changed)));
    let is_comparison = |stage: &SearchStage| matches!(stage, SearchStage::Comparison { .. });
    assert!(stages.len() <= 15 && !stages.iter().any(is_comparison), "{stages:?}");
}

#[test]
fn a_search_halves_to_the_end_if_no_worker_can_compute_the_decimals() {
    let file = PackedFile::of(None, &changed(&PI, 41_234, 3));
    let plan = file.plan(claim(Constant::Pi, ClaimMethod::Cheapest).into());
    let (verdict, stages) = file.run(plan, |task| !matches!(task, Task::Comparison(_)));
    assert_eq!(wrong_at(&verdict), (41_234, Some(Mistake::Changed)));
    assert_eq!(stages.iter().filter(|stage| matches!(stage, SearchStage::Comparison { .. })).count(), 1);
}

#[test]
fn a_search_ends_without_a_decimal_if_a_window_is_undecided() {
    let file = PackedFile::of(None, &changed(&PI, 41_234, 3));
    let plan = file.plan(claim(Constant::Pi, ClaimMethod::Window).into());
    let first = plan.task(1);
    let (verdict, stages) =
        file.run(plan, |task| !matches!(task, Task::HexTerms(_)) || first.as_ref() == Some(task));
    assert_eq!((&verdict.finding, stages.len()), (&ClaimFinding::WrongAfterHead, 1));
}

#[test]
fn only_a_new_claim_with_a_window_grows() {
    let file = PackedFile::of(None, &changed(&PI[..12_000], 11_000, 3));
    let pi = claim(Constant::Pi, ClaimMethod::Cheapest);
    assert_eq!(file.plan(pi.clone().into()).answer_version(), Version::Third);
    let (verdict, stages) = file.run(file.plan(pi.clone().into()).without_stages(Version::First), |_| true);
    assert_eq!((&verdict.finding, stages.len()), (&ClaimFinding::WrongAfterHead, 0));
    for other in [Claim { decimals: Some(10_000), ..pi }, claim(Constant::E, ClaimMethod::Cheapest)] {
        assert_eq!(file.plan(other.into()).answer_version(), Version::First);
    }
}

#[test]
fn missing_extra_and_swapped_digits_are_named() {
    let pi = &PI[..20_000];
    // The first place after each of these at which neighbouring decimals differ.
    for near in [500, 9_997, 15_000] {
        let at = (near..pi.len())
            .find(|at| pi[*at..=*at] != pi[at + 1..=at + 1] && pi[*at..=*at] != pi[at + 3..=at + 3]);
        let at = at.expect("a place");
        let before = &pi[..at];
        let one = &pi[at..=at];
        let other = &pi[at + 1..=at + 1];
        for (text, expected) in [
            ([before, &pi[at + 1..]].concat(), Mistake::Missing(1)),
            ([before, &pi[at + 3..]].concat(), Mistake::Missing(3)),
            ([before, other, &pi[at..]].concat(), Mistake::Extra(1)),
            ([before, other, one, &pi[at + 2..]].concat(), Mistake::Swapped),
        ] {
            for method in [ClaimMethod::Window, ClaimMethod::Computation] {
                let (verdict, _) = PackedFile::of(None, &text).find(&claim(Constant::Pi, method));
                assert_eq!(wrong_at(&verdict), (at as u64 + 1, Some(expected)), "{method:?}");
            }
        }
    }
}

#[test]
fn a_rounded_last_decimal_is_wrong_in_a_manifest_of_version_1() {
    // Decimals 762 to 767 are nines, and an 8 follows.
    for (text, place) in [("1416".to_owned(), 4), (format!("{}5000000", &PI[..760]), 761)] {
        let verdict = PackedFile::of(None, &text).verdict(&claim(Constant::Pi, ClaimMethod::Cheapest));
        assert_eq!(wrong_at(&verdict), (place, Some(Mistake::Rounded)));
    }
}

#[test]
fn a_rounded_last_decimal_is_right_unless_the_claim_is_strict() {
    // The first place from each of these on at which rounding changes a digit, or carries.
    let up = |from: usize| (from..PI.len()).find(|count| PI.as_bytes()[*count] >= b'5').expect("a place");
    let carrying = |from: usize| from + PI[from..].find("999").expect("nines") + 2;
    for count in [up(4), 767, up(9_998), up(10_001), up(12_000), carrying(10_300)] {
        let rounded = (Integer::from_str_radix(&PI[..count], 10).expect("digits") + 1_u32).to_string();
        let from = rounded.bytes().zip(PI.bytes()).take_while(|(one, other)| one == other).count() as u64 + 1;
        let file = PackedFile::of_form(NumberForm::default(), &rounded);
        for method in [ClaimMethod::Window, ClaimMethod::Computation] {
            let verdict = file.verdict(&claim(Constant::Pi, method));
            assert_eq!((verdict.is_right(), verdict.ending), (Some(true), NumberEnding::Rounded { from }));
            assert!(verdict.sentence().contains("rounded"), "{verdict}");
            let strict = file.verdict(&Claim { is_strict: true, ..claim(Constant::Pi, method) });
            assert_eq!(wrong_at(&strict), (from, Some(Mistake::Rounded)));
        }
    }
    let is_right = |constant, integer_part: &str, decimals| {
        let form = NumberForm { integer_part: Some(integer_part.to_owned()), ..NumberForm::default() };
        PackedFile::of_form(form, decimals).verdict(&claim(constant, ClaimMethod::Cheapest)).is_right()
    };
    // Pi goes on with 2 after 3.14159, and ln(20) is 2.9957.
    assert_eq!(is_right(Constant::Pi, "3", "14160"), Some(false));
    assert_eq!(is_right(Constant::Ln(20), "3", "00"), Some(true));
    assert_eq!(is_right(Constant::Ln(20), "3", "000"), Some(false));
}

#[test]
fn a_radius_excuses_only_what_it_covers() {
    let verdict = |decimals: &str, radius: &str| {
        let form = NumberForm { radius: radius.parse().ok(), ..NumberForm::default() };
        PackedFile::of_form(form, decimals).verdict(&claim(Constant::Pi, ClaimMethod::Cheapest))
    };
    // Pi is 3.14159265358979.
    assert_eq!(verdict("141592653", "5.90e-10").is_right(), Some(true));
    assert_eq!(verdict("141592653", "5.89e-10").finding, ClaimFinding::OutsideRadius);
    assert_eq!(verdict("141592699", "4.55e-8").ending, NumberEnding::WithinRadius { from: 8 });
    assert_eq!(wrong_at(&verdict("141592699", "4.54e-8")).0, 8);
}

#[test]
fn other_bases_and_twice_the_lemniscate_are_compared_digit_by_digit() {
    let count = 12_000_u32;
    for (constant, factor, radix) in [
        (Constant::Pi, 1_u32, Radix::Hexadecimal),
        (Constant::E, 1, Radix::Binary),
        (Constant::Lemniscate, 2, Radix::Decimal),
    ] {
        let value =
            Integer::from_str_radix(&value_of(constant, 15_000).replace('.', ""), 10).expect("digits");
        let scaled = value * factor * Integer::from(radix.base()).pow(count) / Integer::from(10).pow(15_000);
        let text = scaled.to_string_radix(radix.base().cast_signed());
        let (integer_part, digits) = text.split_at(text.len() - count as usize);
        let integer_part = Some(integer_part.to_owned());
        let form = NumberForm { radix, is_doubled: factor == 2, integer_part, ..NumberForm::default() };
        let verdict = |digits: &str| {
            PackedFile::of_form(form.clone(), digits).verdict(&claim(constant, ClaimMethod::Cheapest))
        };
        assert_eq!(verdict(digits).is_right(), Some(true), "{constant}");
        for place in [1, 11_000] {
            let other = if digits.as_bytes()[place - 1] == b'0' { "1" } else { "0" };
            let wrong = [&digits[..place - 1], other, &digits[place..]].concat();
            assert_eq!(wrong_at(&verdict(&wrong)), (place as u64, Some(Mistake::Changed)), "{constant}");
        }
    }
}

#[test]
fn the_head_exposes_an_early_power_of_two_and_only_a_computation_a_late_one() {
    let pi = &PI[..50_000];
    let cheapest = claim(Constant::Pi, ClaimMethod::Cheapest);
    assert_eq!(wrong_at(&PackedFile::of(None, &plus_power_of_two(pi, 20)).verdict(&cheapest)).0, 6);
    assert_eq!(wrong_at(&PackedFile::of(None, &changed(pi, 1, 5)).verdict(&cheapest)).0, 1);
    let forged = PackedFile::of(None, &plus_power_of_two(pi, 40_000));
    let passed = forged.verdict(&cheapest);
    assert!(passed.is_right() == Some(true) && passed.worth().contains("forger needs the full computation"));
    assert!(
        (12_040..=12_042)
            .contains(&wrong_at(&forged.verdict(&claim(Constant::Pi, ClaimMethod::Computation))).0)
    );
}

#[test]
fn every_constant_is_verified_and_recognised() {
    let others = ["sqrt(4294967295)", "sqrt(49)", "ln(10)"];
    for name in Constant::NAMES.into_iter().chain(others) {
        let constant: Constant = name.parse().expect("a constant");
        let value = value_of(constant, 10_050);
        let (integer_part, decimals) = value.split_once('.').expect("a point");
        assert!(
            (value[..30].parse::<f64>().expect("a number") / constant.approximation() - 1.0).abs() < 1e-15
        );
        let own = claim(constant, ClaimMethod::Cheapest);
        let file = PackedFile::of(Some(integer_part), decimals);
        assert_eq!(file.verdict(&own).finding, ClaimFinding::Right, "{name}");
        let (verdict, _) = PackedFile::of(None, &changed(decimals, 10_020, 1)).find(&own);
        assert_eq!(wrong_at(&verdict).0, 10_020, "{name}");
        let short = PackedFile::of(Some(integer_part), &decimals[..50]);
        let resembles = short.verdict(&claim(Constant::Ln(7), ClaimMethod::Cheapest)).resembles.clone();
        assert_eq!(resembles.as_deref(), Some(name));
    }
}

#[test]
fn squaring_yields_the_outcome_of_a_computation_without_taking_the_root() {
    for constant in
        [Constant::Sqrt(2), Constant::Sqrt(1), Constant::Sqrt(4_000_000_007), Constant::GoldenRatio]
    {
        let right = decimals_of(constant, 10_019);
        for (text, is_right) in
            [(changed(&right, 10_019, 1), false), (changed(&right, 10_019, 9), false), (right, true)]
        {
            let file = PackedFile::of(None, &text);
            let task =
                file.plan(claim(constant, ClaimMethod::Cheapest).into()).task(1).expect("a comparison");
            let control = Control::default();
            let squared = file.compute(&task, Formula::IntegerRoot, &control).expect("computed");
            assert_eq!(
                squared,
                file.compute(&task, Formula::PellSeries, &Control::default()).expect("computed")
            );
            assert_eq!(
                control.phases().iter().all(|phase| phase.name != "decimal string"),
                is_right,
                "{constant}"
            );
        }
    }
}

#[test]
fn a_table_is_compared_at_its_spots() {
    let spot = |place: usize| SpotCheck {
        place: place as u64,
        digits: PI[place - 10..place].to_owned(),
        line: None,
    };
    let table = |spots| PackedFile {
        manifest: ClaimManifest { spots, ..ClaimManifest::default() },
        ..PackedFile::of(None, "1")
    };
    let pi = claim(Constant::Pi, ClaimMethod::Cheapest);
    assert_eq!(table(vec![spot(10), spot(1_000), spot(50_000)]).verdict(&pi).finding, ClaimFinding::Right);
    let wrong = SpotCheck { digits: changed(&spot(50_000).digits, 4, 1), ..spot(50_000) };
    assert_eq!(wrong_at(&table(vec![spot(10), wrong]).verdict(&pi)), (49_994, Some(Mistake::Changed)));
}

#[test]
fn a_file_with_fewer_decimals_than_the_job_asks_for_is_cut_short() {
    let file = PackedFile::of(None, &changed(&PI[..12_000], 11_500, 1));
    let up_to = |decimals| Claim { decimals: Some(decimals), ..claim(Constant::Pi, ClaimMethod::Cheapest) };
    assert_eq!(file.verdict(&up_to(11_499)).is_right(), Some(true));
    let verdict = PackedFile::of(None, &PI[..12_000]).verdict(&up_to(20_000));
    assert!(verdict.is_right() == Some(false) && verdict.sentence().starts_with("cut short"), "{verdict}");
}

#[test]
fn only_the_last_task_names_the_file_and_it_waits_for_the_window() {
    let file = PackedFile::of(None, &PI);
    let plan = file.plan(claim(Constant::Pi, ClaimMethod::Cheapest).into());
    let last = plan.tasks() - 1;
    assert!((0..last).all(|index| plan.task(index).is_some_and(|task| task.pieces().is_empty())));
    assert_eq!((plan.prerequisites(last), plan.pieces()), (last, &file.packed().pieces[..]));
}

#[test]
fn decimals_are_read_across_pieces() {
    // 1/7, whose hexadecimal digits repeat 249.
    let count = usize::try_from(DECIMALS_PER_PIECE).expect("small") + 12;
    let text = "142857".repeat(count.div_ceil(6));
    let file = PackedFile::of(None, &text[..count]);
    let after = count as u64 * 83 / 300 * 3;
    let decimals = count as u64 - 2;
    let task = Conversion { file: file.packed(), decimals, after, stride: after, windows: 2 };
    let outcome = file.compute(&task.into(), Formula::Direct, &Control::default()).expect("computed");
    let Outcome::Converted(converted) = outcome else { panic!("{outcome:?}") };
    assert_eq!(converted.windows, (u128::MAX / 7).to_be_bytes().repeat(2));
    assert_eq!((file.packed().pieces.len(), converted.ending.as_str()), (2, &text[count - 31..count]));
}

#[test]
fn a_conversion_is_the_same_by_the_paths_for_long_numbers() {
    for decimals in [1_000, 12_345, 60_000] {
        let file = PackedFile::of(None, &PI[..decimals]);
        let decimals = decimals as u64;
        let task =
            Conversion { file: file.packed(), decimals, after: decimals * 4 / 5, stride: 32, windows: 20 }
                .into();
        let control = lowered(Control::default());
        let expected = file.compute(&task, Formula::Direct, &Control::default()).expect("computed");
        assert_eq!(file.compute(&task, Formula::Direct, &control).expect("computed"), expected);
        assert_eq!(control.failed_checks(), 0);
    }
}

#[test]
fn a_flipped_bit_in_a_conversion_is_noticed() {
    let file = PackedFile::of(None, &PI[..12_000]);
    let task = file.plan(claim(Constant::Pi, ClaimMethod::Cheapest).into()).task(2).expect("a conversion");
    let right = file.compute(&task, Formula::Direct, &Control::default()).expect("computed");
    for (site, is_lowered) in
        [Site::RadixConversion, Site::Division].into_iter().flat_map(|site| [(site, false), (site, true)])
    {
        for result_index in 0.. {
            let drill = |repeats| {
                let drill = FaultDrill { site, result_index, bit: 77, repeats, checks_enabled: true };
                let control = Control::with_drill(drill);
                if is_lowered { lowered(control) } else { control }
            };
            let once = drill(false);
            assert_eq!(file.compute(&task, Formula::Direct, &once).expect("it is repeated"), right);
            if once.drilled_results() <= result_index {
                assert!(result_index > 0);
                break;
            }
            assert!(matches!(
                file.compute(&task, Formula::Direct, &drill(true)),
                Err(EngineError::Hardware(_))
            ));
        }
    }
}

#[test]
fn tasks_outside_their_file_are_refused() {
    let file = PackedFile::of(None, &PI[..1_000]);
    let valid = Conversion { file: file.packed(), decimals: 1_000, after: 800, stride: 32, windows: 2 };
    for task in [
        Conversion { decimals: 1_001, ..valid.clone() },
        Conversion { decimals: 5, after: 0, windows: 1, ..valid.clone() },
        Conversion { after: u64::MAX, ..valid.clone() },
        Conversion { windows: u64::MAX, stride: 0, ..valid.clone() },
        Conversion { stride: 801, ..valid.clone() },
        Conversion { file: PackedDecimals { count: 2_000, ..file.packed() }, ..valid },
    ] {
        let computed = file.compute(&task.clone().into(), Formula::Direct, &Control::default());
        assert!(matches!(computed, Err(EngineError::Impossible(_))), "{task:?}");
    }
}
