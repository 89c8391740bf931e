//! Tests decimals on a card, with rug in its place: the same bytes as the CPU's, whatever fits and whatever fails.
//! The tests of `crates/engines/gpu/` compare the kernels with rug.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use arithmetic::{
    card::CardRoom,
    control::Control,
    product::{MulBackend, product, sample},
};
use digits::constants::{DigitsError, digits, digits_with_witness, series_digits};
use job::{
    digits::Constant,
    series::{SeriesFormula, SeriesRatio},
};
use proptest::{prelude::*, test_runner::TestRunner};
use rug::{Integer, integer::Order};
use wire::formula::Formula;

use crate::fixtures::{
    SMALL_ROOM, all_formulas,
    checkpoints::InMemoryCheckpoints,
    lowered,
    reference_card::{CardMishap, CardTally, ReferenceCard},
    series, single, with_card, with_room,
};

/// Returns the card's share. A retry would hide a wrong plan, and so would a second attempt with more bits.
fn assert_same_digits(
    constant: Constant,
    formula: Formula,
    decimals: u64,
    room: Option<CardRoom>,
) -> Option<u16> {
    let alone = Control::default();
    let control = with_room(room);
    let case = format!("{decimals} decimals of {constant} by {formula} in {room:?}");
    assert!(
        digits(constant, formula, decimals, &control) == digits(constant, formula, decimals, &alone),
        "{case}"
    );
    assert_eq!(control.failed_checks(), 0, "{case}");
    assert_eq!(control.phases().len(), alone.phases().len(), "{case}");
    assert_eq!(control.permille(), 1000);
    control.card_share_permille()
}

#[test]
fn a_card_gives_the_digits_of_the_cpu_and_does_nearly_all_the_work_of_series_and_means() {
    for (constant, formula) in all_formulas() {
        for decimals in [0, 468, 701] {
            assert_same_digits(constant, formula, decimals, None);
        }
        let share = assert_same_digits(constant, formula, 6_001, None);
        let has_own_tree = constant == Constant::EulerGamma || formula == Formula::ContinuedFraction;
        assert!(share >= Some(if has_own_tree { 1 } else { 990 }), "{constant} by {formula}: {share:?}");
    }
}

#[test]
fn the_cpu_computes_what_does_not_fit_the_card() {
    for (constant, formula) in all_formulas() {
        assert_same_digits(constant, formula, 6_000, Some(SMALL_ROOM));
        // The products fit, but the memory runs out at different steps.
        for memory_words in [700, 2_000, 3_500, 5_000] {
            assert_same_digits(
                constant,
                formula,
                6_000,
                Some(CardRoom { memory_words, product_words: 2048 }),
            );
        }
    }
    let share = |room| assert_same_digits(Constant::Pi, Formula::Chudnovsky, 6_000, Some(room));
    assert!((Some(300)..Some(1000)).contains(&share(SMALL_ROOM)), "{:?}", share(SMALL_ROOM));
    assert_eq!(share(CardRoom::default()), None);
}

#[test]
fn a_card_keeps_the_work_of_a_value_whose_products_exceed_its_buffers() {
    // This room holds about 9,000 decimals.
    let room = CardRoom { memory_words: 8 << 11, product_words: 1 << 11 };
    for formula in [Formula::Chudnovsky, Formula::GaussLegendre] {
        let share = assert_same_digits(Constant::Pi, formula, 30_000, Some(room));
        assert!(share >= Some(875), "{formula}: {share:?}");
    }
    let witness = |control| digits_with_witness(Constant::Pi, Formula::Chudnovsky, 45_000, &control).unwrap();
    assert!(witness(with_room(Some(room))).0 == witness(Control::default()).0);
}

#[test]
fn a_product_is_cut_into_pieces_that_fit_the_card() {
    // A piece has 255 limbs, and the card holds three of each factor.
    let room = CardRoom { memory_words: 7 << 10, product_words: 1 << 10 };
    let ones = |words: usize| vec![u64::MAX; words];
    let with_gap = |words: usize| [sample(100, 3), vec![0; words - 101], vec![1]].concat();
    let random = |words: usize| sample(words, (words as u64) << 32);
    for (short, long) in
        [(128, 384), (128, 5_000), (255, 257), (256, 256), (510, 765), (766, 800), (2_040, 2_041)]
    {
        for limbs in [&ones as &dyn Fn(usize) -> Vec<u64>, &with_gap, &random] {
            let [a, b] = [short, long].map(|words| Integer::from_digits(&limbs(words), Order::Lsf));
            let control = with_room(Some(room));
            assert!(product(&a, &b, MulBackend::Fast(&control)) == a * b, "{short} by {long} limbs");
            let account = (control.card_share_permille(), control.failed_checks());
            assert_eq!(account, (Some(1000), 0), "{short} by {long} limbs");
        }
    }
    let too_long = Integer::from_digits(&random(2_041), Order::Lsf);
    let control = with_room(Some(room));
    assert!(product(&too_long, &too_long, MulBackend::Fast(&control)) == too_long.square());
    assert_eq!(control.card_share_permille(), None);
}

#[test]
fn random_series_give_the_digits_or_the_refusal_of_the_cpu() {
    let coefficient = || prop_oneof![-9_i64..=9, -100_000_i64..100_000];
    let cases = (prop::array::uniform4(coefficient()), 0_u64..50, 0_usize..4, any::<bool>(), 300_u64..1500);
    let answered = std::cell::Cell::new(0);
    let compare = |case: ([i64; 4], u64, usize, bool, u64)| {
        let ([p, q, a, plus], first, shape, inverts, decimals) = case;
        let p = [format!("{}*k{:+}", p | 1, a % 50), "1".to_owned()];
        let b = ["1", "(3*k-200)^3"][shape / 2];
        let q = format!("{}*(2*k-77)*(k+1)", 40 * (q | 1));
        let series = series(first, plus, &p[shape % 2], &q, &format!("k^3{a:+}*k+1"), b);
        for numerator in [7, -7] {
            let times = SeriesRatio { numerator, denominator: 3 };
            let formula = SeriesFormula { times, inverts, root: 5, ..single(series.clone()) };
            let expected = series_digits(&formula, decimals, inverts, &Control::default());
            let control = with_room(None);
            prop_assert_eq!(&series_digits(&formula, decimals, inverts, &control), &expected);
            prop_assert_eq!(control.failed_checks(), 0);
            answered.set(answered.get() + u32::from(expected.is_ok()));
        }
        Ok(())
    };
    TestRunner::new(test_scale::property(256)).run(&cases, compare).unwrap();
    assert!(answered.get() > test_scale::cases(150), "{answered:?}");
}

/// Computes pi with a mishap at every `step`-th operation in turn, and requires the right digits each time.
fn after_each_mishap(
    formula: Formula,
    room: Option<CardRoom>,
    step: usize,
    mishap: impl Fn(u64) -> CardMishap + Sync,
) -> Vec<(Control, Arc<CardTally>)> {
    let decimals = if room.is_some() { 6_000 } else { 1_500 };
    let expected = digits(Constant::Pi, formula, decimals, &Control::default());
    let run = |mishap| {
        let (control, tally) =
            with_card(Control::default(), ReferenceCard { room, mishap, ..ReferenceCard::default() });
        assert!(digits(Constant::Pi, formula, decimals, &control) == expected, "{formula}: {mishap:?}");
        (control, tally)
    };
    // One thread keeps the order of the operations.
    rayon::ThreadPoolBuilder::new().num_threads(1).build().unwrap().install(|| {
        let operations = run(None).1.operations.load(Relaxed);
        (0..operations).step_by(step).map(|at| run(Some((at, mishap(at))))).collect()
    })
}

#[test]
fn a_wrong_word_or_a_skipped_operation_in_any_phase_never_reaches_the_digits() {
    for (formula, room) in [
        (Formula::Chudnovsky, None),
        (Formula::GaussLegendre, None),
        (Formula::Chudnovsky, Some(SMALL_ROOM)),
        (Formula::Ramanujan, Some(SMALL_ROOM)),
    ] {
        let mishaps: [fn(u64) -> CardMishap; 2] =
            [|seed| CardMishap::WrongWord { seed }, |_| CardMishap::Skipped];
        for mishap in mishaps {
            let runs = after_each_mishap(formula, room, 1, mishap);
            // The other errors were in words that nothing reads, or that Newton's iteration corrects.
            let noticed = runs.iter().filter(|(control, _)| control.failed_checks() == 1).count();
            assert!(3 * noticed > 2 * runs.len(), "{formula}: {noticed} of {}", runs.len());
            assert!(runs.iter().all(|(_, tally)| !tally.is_rejected.load(Relaxed)));
        }
    }
}

#[test]
fn a_card_that_stays_wrong_is_rejected_and_one_that_is_lost_is_not() {
    for (mishap, is_rejected) in [(CardMishap::Broken, true), (CardMishap::Lost, false)] {
        for formula in [Formula::Chudnovsky, Formula::GaussLegendre] {
            for (control, tally) in after_each_mishap(formula, None, 7, |_| mishap) {
                assert_eq!(tally.is_rejected.load(Relaxed), is_rejected);
                assert_eq!(control.card_share_permille(), None, "the CPU has begun anew");
            }
        }
    }
    let runs = after_each_mishap(Formula::Chudnovsky, Some(SMALL_ROOM), 7, |_| CardMishap::Lost);
    let shares: Vec<_> = runs.iter().map(|(control, _)| control.card_share_permille()).collect();
    assert!(
        shares[0].is_none() && shares[shares.len() - 1].is_some(),
        "the CPU keeps finished subtrees: {shares:?}"
    );
}

#[test]
fn a_card_resumes_from_all_checkpoints_and_the_cpu_only_from_its_own() {
    for (constant, formula) in [
        (Constant::Catalan, Formula::Pilehrood),
        (Constant::Lemniscate, Formula::LemniscateArcs),
        (Constant::Ln2, Formula::MachinSmall),
        (Constant::Pi, Formula::GaussLegendre),
        (Constant::Lemniscate, Formula::GaussMean),
    ] {
        let expected = digits(constant, formula, 6_000, &Control::default());
        let run = |store: &Arc<InMemoryCheckpoints>, card: Option<ReferenceCard>, seed| {
            let control = lowered(store.control(Duration::ZERO));
            if let Some(card) = card {
                control.set_card(Box::new(card), [seed; 32]);
            }
            digits(constant, formula, 6_000, &control)
        };
        let resumed = |earlier: &InMemoryCheckpoints, card| {
            let store = InMemoryCheckpoints::with(earlier.entries(), u64::MAX);
            assert!(run(&store, card, 2) == expected, "{formula}");
            assert_eq!(store.count_events("rejected"), 0, "{formula}");
            store.count_events("resumed")
        };
        for room in [None, Some(CardRoom { product_words: 512, ..SMALL_ROOM })] {
            let card = || Some(ReferenceCard { room, ..ReferenceCard::default() });
            let by_card = InMemoryCheckpoints::with(BTreeMap::new(), 2);
            assert!(matches!(run(&by_card, card(), 1), Err(DigitsError::Cancelled(_))), "{formula}");
            assert!(resumed(&by_card, card()) > 0, "{formula}");
            assert_eq!(resumed(&by_card, None), 0, "{formula}");
        }
        let by_cpu = InMemoryCheckpoints::with(BTreeMap::new(), u64::MAX);
        run(&by_cpu, None, 1).unwrap();
        assert!(resumed(&by_cpu, Some(ReferenceCard::default())) > 0, "{formula}");
    }
}
