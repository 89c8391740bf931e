//! Runs the rounds of a screening on every adapter: sound, with planted faults, and with a faulty driver.

use std::{collections::BTreeSet, num::NonZeroU64};

use gpu::{
    DeviceDrill, GpuAdapter,
    screening::{CardScreeningOptions, CardSize, CardTester},
};
use job::drill::{PlantedFault, PlantedSite, PlantedTrigger};
use screening::{RoundSeed, UnitTester, UnitTrouble};
use wire::unit::Unit;

use crate::adapters::adapters;

const ROUND: RoundSeed = RoundSeed { seed: 7, number: 3 };
/// A small share, in case the adapter is a real card.
const OPTIONS: CardScreeningOptions = CardScreeningOptions { memory_percent: 5, planted: None };
const INTEGER_TESTS: [&str; 7] = [
    "word-arithmetic",
    "residues",
    "series-residues",
    "digit-extraction",
    "scan",
    "long-product",
    "subgroups",
];

fn open(adapter: &GpuAdapter, planted: Option<PlantedFault>) -> CardTester {
    CardTester::open(adapter, CardScreeningOptions { planted, ..OPTIONS }).expect("opens")
}

fn fault(adapter: &GpuAdapter, site: PlantedSite, lane: u32, bit: u32) -> PlantedFault {
    PlantedFault { unit: adapter.unit(), site, lane, bit, trigger: PlantedTrigger::Always, one_task_in: None }
}

fn names(tester: &CardTester) -> Vec<&'static str> {
    tester.tests().iter().map(|test| test.shape().name).collect()
}

fn index_of(tester: &CardTester, name: &str) -> usize {
    names(tester).iter().position(|known| *known == name).expect(name)
}

fn try_words(tester: &mut CardTester, name: &str, round: RoundSeed) -> Result<Vec<u64>, UnitTrouble> {
    let mut words = vec![1, 2, 3];
    tester.run(index_of(tester, name), round, &mut words).map(|()| words)
}

fn words(tester: &mut CardTester, name: &str, round: RoundSeed) -> Vec<u64> {
    try_words(tester, name, round).expect(name)
}

fn reference(tester: &CardTester, name: &str, round: RoundSeed) -> Option<Vec<u64>> {
    tester.tests()[index_of(tester, name)].reference(round)
}

/// Returns the index and the differing bits of each word that differs.
fn differences(expected: &[u64], found: &[u64]) -> Vec<(usize, u64)> {
    assert_eq!(expected.len(), found.len());
    expected.iter().zip(found).map(|(a, b)| a ^ b).enumerate().filter(|(_, bits)| *bits != 0).collect()
}

fn wrong_words(tester: &mut CardTester, name: &str, round: RoundSeed) -> Vec<(usize, u64)> {
    differences(&reference(tester, name, round).expect(name), &words(tester, name, round))
}

/// Checks that each test gives its reference, or without one the same words twice.
fn assert_sound(tester: &mut CardTester, rounds: u64) {
    for test in tester.tests().to_vec() {
        let name = test.shape().name;
        let mut seen = BTreeSet::new();
        for number in (0..rounds).map(|count| count.wrapping_sub(1)) {
            let round = RoundSeed { seed: u32::MAX, number };
            let expected = test.reference(round);
            assert_eq!(expected.is_some(), test.shape().has_reference, "{name}");
            let expected = expected.unwrap_or_else(|| words(tester, name, round));
            assert_eq!(differences(&expected, &words(tester, name, round)), [], "{name}, round {number}");
            let is_all_zero = expected.iter().all(|word| *word == 0);
            assert_eq!(is_all_zero, name == "memory" || name.starts_with("agreement"), "{name}");
            assert!(is_all_zero || seen.insert(expected), "{name} repeats its operands");
        }
    }
}

#[test]
fn a_sound_card_gives_the_reference_and_names_what_it_does_not_test() {
    for adapter in adapters() {
        // A fault in another card changes nothing.
        let elsewhere = PlantedFault { unit: Unit::Gpu(999), ..fault(&adapter, PlantedSite::Floats, 0, 0) };
        let mut tester = open(&adapter, Some(elsewhere));
        assert_sound(&mut tester, 4);
        let untested: Vec<String> = tester.untested().into_iter().map(|part| part.part).collect();
        assert!(untested.contains(&"tensor cores".to_owned()));
        assert_eq!(names(&tester).len() + untested.len(), 18, "{:?} {untested:?}", names(&tester));
        assert!(tester.run(99, ROUND, &mut Vec::new()).is_err());
        let without_memory =
            CardTester::open(&adapter, CardScreeningOptions { memory_percent: 0, ..OPTIONS });
        assert!(without_memory.expect("opens").untested().iter().any(|part| part.part == "memory"));
    }
}

#[test]
#[ignore = "long: about a minute"]
fn many_rounds_and_the_long_loops_of_real_cards_raise_no_alarm() {
    for adapter in adapters() {
        assert_sound(&mut open(&adapter, None), 200);
        assert_sound(&mut CardTester::open_as(&adapter, OPTIONS, CardSize::Small).expect("opens"), 1);
    }
}

#[test]
fn the_last_bit_of_one_multiply_add_shows_in_its_lane_at_every_width() {
    for adapter in adapters() {
        let mut sound = open(&adapter, None);
        let mut faulty = open(&adapter, Some(fault(&adapter, PlantedSite::Floats, 64 + 37, 0)));
        for name in names(&faulty).into_iter().filter(|name| name.contains("-f")) {
            let expected = reference(&sound, name, ROUND).unwrap_or_else(|| words(&mut sound, name, ROUND));
            let wrong = differences(&expected, &words(&mut faulty, name, ROUND));
            assert!(wrong.iter().any(|(_, bits)| bits & 1 == 1), "{name}: {wrong:?}");
            assert!(wrong.iter().all(|(index, _)| index % 64 == 37), "{name}: {wrong:?}");
            // In a matrix product the error carries into higher bits.
            assert!(name.starts_with("matrix") || matches!(wrong[..], [(_, 1)]), "{name}: {wrong:?}");
        }
        assert_eq!(wrong_words(&mut faulty, "memory", ROUND), []);
    }
}

#[test]
fn random_floats_show_an_error_that_every_workgroup_makes() {
    // The last bit of lane 2 in the first result, among the ones and zeros of all workgroups and of the sample.
    let flip: fn(&mut [u32]) = |words| [2, 66, 2050, 2114].into_iter().for_each(|index| words[index] ^= 1);
    for adapter in adapters() {
        let expected = words(&mut open(&adapter, None), "random-f32", ROUND);
        let mut faulty = open(&adapter, None).with_drill(DeviceDrill::WrongOutput(flip));
        assert_eq!(differences(&expected, &words(&mut faulty, "random-f32", ROUND)), [(1024 + 2, 1)]);
    }
}

#[test]
fn one_wrong_bit_shows_in_every_integer_test() {
    for adapter in adapters() {
        let mut faulty = open(&adapter, Some(fault(&adapter, PlantedSite::Integers, 5, 31)));
        for name in names(&faulty).into_iter().filter(|name| INTEGER_TESTS.contains(name)) {
            let wrong = wrong_words(&mut faulty, name, ROUND);
            let lanes = faulty.tests()[index_of(&faulty, name)].shape().lanes as usize;
            let is_planted =
                |(index, bits): &(usize, u64)| *bits == 1 << 31 && (lanes == 0 || index % lanes == 5);
            assert!(!wrong.is_empty() && wrong.iter().all(is_planted), "{name}: {wrong:?}");
        }
        let mut flipping = CardTester::open(&adapter, OPTIONS.with_bit_flip(adapter.unit())).expect("opens");
        assert_ne!(wrong_words(&mut flipping, "residues", ROUND), []);
    }
}

#[test]
fn a_bad_word_at_either_end_of_the_share_is_named_in_one_round() {
    for adapter in adapters() {
        let sound = open(&adapter, None);
        let shape = sound.tests()[index_of(&sound, "memory")].shape().clone();
        drop(sound);
        let count = shape.operations / 2;
        assert!(shape.extent.expect("stated").starts_with(&format!("{} MiB of ", count >> 18)));
        for word in [0, 0x5_a5a6, u32::try_from(count - 1).unwrap_or(u32::MAX)] {
            let mut faulty = open(&adapter, Some(fault(&adapter, PlantedSite::Memory, word, 32 + 9)));
            let expected = reference(&faulty, "memory", ROUND).expect("a reference");
            let found = words(&mut faulty, "memory", ROUND);
            assert!(differences(&expected, &found).iter().all(|(_, bits)| *bits == 1 << 9));
            let test = &faulty.tests()[index_of(&faulty, "memory")];
            assert_eq!(test.described_errors(&found), Some(1));
            assert_eq!(test.described_errors(&expected), None);
            let place = test.place(ROUND, &expected, &found);
            let offset = 4 * u64::from(word);
            assert_eq!(
                place,
                Some(format!("the word at byte {offset:#x} of the tested memory, mask 0x00000200"))
            );
        }
    }
}

#[test]
fn a_fault_of_some_operands_recurs_in_a_replay_and_a_random_one_does_not() {
    const NAME: &str = "matrix-f32";
    for adapter in adapters() {
        let sound = open(&adapter, None);
        let operations = sound.tests()[index_of(&sound, NAME)].shape().operations;
        let every_other_round = NonZeroU64::new(2 * operations).expect("not zero");
        let two_runs = |trigger| {
            let planted = PlantedFault { trigger, ..fault(&adapter, PlantedSite::Floats, 3, 0) };
            let mut faulty = open(&adapter, Some(planted));
            let mut is_wrong =
                |number| !wrong_words(&mut faulty, NAME, RoundSeed { seed: 1, number }).is_empty();
            [(); 2].map(|()| (0..16).filter(|number| is_wrong(*number)).collect::<Vec<u64>>())
        };
        let [first, replay] = two_runs(PlantedTrigger::Operands(every_other_round));
        assert!(first == replay && (3..=13).contains(&first.len()), "{first:?} {replay:?}");
        let [first, replay] = two_runs(PlantedTrigger::OnceIn(every_other_round));
        assert!(first != replay && (3..=13).contains(&first.len()), "{first:?} {replay:?}");
    }
}

#[test]
fn wrong_output_reaches_the_words_and_leaves_the_card_in_service() {
    let flip_all: fn(&mut [u32]) = |words| words.iter_mut().for_each(|word| *word ^= 0x4000_0100);
    for adapter in adapters() {
        let mut faulty = open(&adapter, None).with_drill(DeviceDrill::WrongOutput(flip_all));
        for name in ["scan", "scan", "residues", "digit-extraction", "matrix-f32", "memory"] {
            assert_ne!(wrong_words(&mut faulty, name, ROUND), [], "{name}");
        }
    }
}

#[test]
fn a_skipped_dispatch_is_trouble_even_if_its_round_has_just_run() {
    for adapter in adapters() {
        for (name, skipped) in [("agreement-f32", 2), ("residues", 2), ("memory", 13), ("memory", 24)] {
            let mut tester = open(&adapter, None).with_drill(DeviceDrill::SkippedSubmission(skipped));
            let outcome =
                try_words(&mut tester, name, ROUND).and_then(|_| try_words(&mut tester, name, ROUND));
            let trouble = outcome.expect_err(name).to_string();
            assert!(trouble.contains("did not complete a dispatch"), "{trouble}");
        }
    }
}

#[test]
fn every_round_on_a_lost_card_is_trouble() {
    for adapter in adapters() {
        let mut tester = open(&adapter, None);
        assert_eq!(wrong_words(&mut tester, "memory", ROUND), []);
        tester.destroy();
        for name in names(&tester).into_iter().rev() {
            assert!(try_words(&mut tester, name, ROUND).is_err(), "{name}");
        }
    }
}

#[test]
fn a_card_is_named_by_its_index_and_a_software_adapter_has_no_uuid() {
    for (index, adapter) in (0..).zip(adapters()) {
        let identity = adapter.unit_identity();
        assert_eq!(identity.unit, Unit::Gpu(index));
        let card = identity.card.expect("a card");
        assert_eq!(card.model, adapter.model_name());
        assert!(adapter.is_hardware() || card.uuid.is_none());
    }
}
