//! Tests that the rounds of a core agree with their references, and that every fault changes their words.

use std::{collections::BTreeSet, num::NonZeroU64};

use job::drill::{PlantedFault, PlantedSite, PlantedTrigger};
use screening::{CoreTester, RoundSeed, TestShape, UnitTester};
use wire::unit::Unit;

const ROUND: RoundSeed = RoundSeed { seed: 7, number: 3 };

fn shapes() -> Vec<TestShape> {
    CoreTester::new(None).tests().iter().map(|test| test.shape().clone()).collect()
}

fn float_shapes() -> impl Iterator<Item = (usize, TestShape)> {
    shapes().into_iter().enumerate().filter(|(_, shape)| shape.float_bits.is_some())
}

fn words(tester: &mut CoreTester, test: usize, round: RoundSeed) -> Vec<u64> {
    let mut words = vec![1, 2, 3];
    tester.run(test, round, &mut words).unwrap();
    words
}

fn site(shape: &TestShape) -> PlantedSite {
    match shape.name.split('-').next() {
        Some("fma") => PlantedSite::Floats,
        Some("copy") => PlantedSite::Memory,
        _ => PlantedSite::Integers,
    }
}

fn faulty(site: PlantedSite, lane: u32, bit: u32, trigger: PlantedTrigger) -> CoreTester {
    CoreTester::new(Some(PlantedFault { unit: Unit::Core(0), site, lane, bit, trigger, one_task_in: None }))
}

fn count(count: u64) -> NonZeroU64 {
    count.try_into().unwrap()
}

fn wrong_lanes(shape: &TestShape, right: &[u64], found: &[u64]) -> BTreeSet<u32> {
    let words = (0..).zip(right.iter().zip(found));
    words.filter(|(_, pair)| pair.0 != pair.1).map(|(index, _)| index % shape.lanes).collect()
}

fn lowest_wrong_bit(right: &[u64], found: &[u64]) -> u32 {
    right.iter().zip(found).fold(0, |bits, pair| bits | pair.0 ^ pair.1).trailing_zeros()
}

#[test]
fn every_test_is_either_offered_or_named_as_untested() {
    let tester = CoreTester::new(None);
    let offered = shapes().into_iter().map(|shape| shape.name.to_owned());
    let names: BTreeSet<String> =
        offered.chain(tester.untested().into_iter().map(|part| part.part)).collect();
    // There are 14 tests, and one part names what none of them covers.
    assert_eq!(names.len(), 15);
    assert_eq!(tester.tests().len() + tester.untested().len(), 15);
    assert!(tester.untested().iter().any(|untested| untested.part.contains("subnormals")));
    assert!(CoreTester::new(None).run(14, ROUND, &mut Vec::new()).is_err());
}

#[test]
fn rounds_yield_the_words_of_their_reference_and_depend_on_seed_and_number() {
    let mut tester = CoreTester::new(None);
    for (index, test) in tester.tests().to_vec().into_iter().enumerate() {
        let mut seen = BTreeSet::new();
        for round in [ROUND, RoundSeed { seed: u32::MAX, ..ROUND }, RoundSeed { number: u64::MAX, ..ROUND }] {
            let right = test.reference(round).unwrap();
            for _ in 0..3 {
                assert!(words(&mut tester, index, round) == right, "{}, {round:?}", test.shape().name);
            }
            assert!(seen.insert(right), "{}", test.shape().name);
        }
    }
}

/// A transform that rejected a product would raise a false alarm.
#[test]
#[ignore = "long: a minute"]
fn many_rounds_yield_the_words_of_their_reference() {
    let mut tester = CoreTester::new(None);
    for (index, test) in tester.tests().to_vec().into_iter().enumerate() {
        let rounds = if test.shape().float_bits.is_some() { 200 } else { 5_000 };
        for round in (0..rounds).map(|number| RoundSeed { seed: 1, number }) {
            let found = words(&mut tester, index, round);
            assert!(Some(found) == test.reference(round), "{}, {round:?}", test.shape().name);
        }
    }
}

#[test]
fn a_fault_in_every_operation_shows_its_lane_and_bit_in_the_tests_of_its_site_alone() {
    let mut healthy = CoreTester::new(None);
    for planted in [PlantedSite::Floats, PlantedSite::Integers, PlantedSite::Memory] {
        for bit in [0, 9, 63] {
            let mut tester = faulty(planted, 13, bit, PlantedTrigger::Always);
            for (index, shape) in shapes().iter().enumerate() {
                let right = words(&mut healthy, index, ROUND);
                let found = words(&mut tester, index, ROUND);
                assert_eq!(found != right, site(shape) == planted, "{}, bit {bit}", shape.name);
                if found != right && shape.lanes > 0 {
                    assert_eq!(wrong_lanes(shape, &right, &found), [13 % shape.lanes].into());
                }
                // A flip of a float's first bits takes it out of its binade, and a hash spreads a wrong key.
                let shows_bit = shape.name != "hash-blake3" && (shape.float_bits.is_none() || bit < 10);
                if found != right && shows_bit {
                    assert_eq!(lowest_wrong_bit(&right, &found), bit, "{}", shape.name);
                }
            }
        }
    }
}

/// With a mean of half a round, the fault strikes at least once in every round, and often an even number of times.
#[test]
fn a_few_flipped_last_bits_change_every_round_in_their_lane() {
    let mut healthy = CoreTester::new(None);
    for (index, shape) in float_shapes() {
        let right = words(&mut healthy, index, ROUND);
        for lane in 0..shape.lanes {
            let mut tester =
                faulty(PlantedSite::Floats, lane, 0, PlantedTrigger::OnceIn(count(shape.operations / 2)));
            for _ in 0..64 / shape.lanes {
                let found = words(&mut tester, index, ROUND);
                assert_eq!(wrong_lanes(&shape, &right, &found), [lane].into(), "{}", shape.name);
            }
        }
    }
}

#[test]
fn a_rare_fault_strikes_at_its_rate() {
    let mut healthy = CoreTester::new(None);
    for (index, shape) in shapes().iter().enumerate() {
        let right = words(&mut healthy, index, ROUND);
        let mut tester = faulty(site(shape), 1, 0, PlantedTrigger::OnceIn(count(8 * shape.operations)));
        let wrong = (0..240).filter(|_| words(&mut tester, index, ROUND) != right).count();
        assert!((18..=42).contains(&wrong), "{}: {wrong} of 240", shape.name);
    }
}

#[test]
fn a_fault_that_depends_on_operands_strikes_some_rounds_and_repeats_exactly() {
    let mut healthy = CoreTester::new(None);
    for (index, shape) in shapes().iter().enumerate() {
        // Every pass of a copy has the same operands.
        let distinct = if site(shape) == PlantedSite::Memory { 1 << 16 } else { shape.operations };
        let mut tester = faulty(site(shape), 1, 0, PlantedTrigger::Operands(count(distinct)));
        let mut wrong = 0;
        for round in (0..20).map(|number| RoundSeed { number, ..ROUND }) {
            let found = words(&mut tester, index, round);
            assert!(words(&mut tester, index, round) == found, "{}", shape.name);
            wrong += u32::from(found != words(&mut healthy, index, round));
        }
        assert!((6..=18).contains(&wrong), "{}: {wrong} of 20", shape.name);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn every_other_rounding_mode_changes_every_lane() {
    unsafe extern "C" {
        fn fesetround(mode: i32) -> i32;
    }
    let shift = if cfg!(target_arch = "x86_64") { 10 } else { 22 };
    let mut tester = CoreTester::new(None);
    for (index, shape) in float_shapes() {
        let right = words(&mut tester, index, ROUND);
        for mode in 1..=3 {
            // SAFETY: until the mode is restored, this thread computes with floats only in assembly.
            let found = unsafe {
                assert_eq!(fesetround(mode << shift), 0);
                let found = words(&mut tester, index, ROUND);
                fesetround(0);
                found
            };
            assert_eq!(wrong_lanes(&shape, &right, &found), (0..shape.lanes).collect(), "{}", shape.name);
        }
    }
}
