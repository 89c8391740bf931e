//! Tests that the search finds proofs, and that its work is counted alike everywhere.

use rug::{Complete, Integer, integer::IsPrime};

use super::{
    super::{
        checker::ProvenPrime,
        discriminants::{Discriminant, discriminants},
        estimated_units,
        field::Field,
        find_proof,
        orders::{Order, OrderSearch},
        prove,
        twists::accepted_step,
    },
    Random, budget, checked, prime_after_power_of_ten, proof_of, random_prime, unlimited,
};
use crate::words::is_prime_u64;

fn is_probable_prime(n: &Integer) -> bool {
    n.is_probably_prime(24) != IsPrime::No
}

fn assert_proven(n: &Integer) {
    assert_eq!(checked(&proof_of(n)).unwrap().value(), n);
}

#[test]
fn random_primes_are_all_proven() {
    let mut random = Random::default();
    for index in 0..test_scale::cases(320_u32) {
        assert_proven(&random_prime(82 + index * 79 % 319, &mut random));
    }
}

#[test]
fn primes_of_awkward_forms_are_proven() {
    let first_prime = |step: &Integer, start: &Integer| {
        (1..100_000_u32).map(|k| (step * k).complete() + start).find(is_probable_prime).unwrap()
    };
    // Square roots are hardest if n - 1 has many factors 2.
    for twos in [20, 40, 64, 150] {
        assert_proven(&first_prime(&(Integer::from(1_000_003_u64.pow(3)) << twos), &1.into()));
    }
    // Every small prime is a square modulo the first prime, and no negative discriminant of small primes is modulo the second.
    let primorial = Integer::primorial(150).complete() * 4_u32;
    assert_proven(&first_prime(&primorial, &1.into()));
    assert_proven(&first_prime(&primorial, &(-1).into()));
    assert_proven(&(Integer::from(1) << 64_u32).next_prime());
}

/// With so few discriminants most numbers are dead ends.
#[test]
fn the_search_goes_back_at_a_dead_end() {
    let few = discriminants().take(12);
    let reaches_word_directly = |n: &Integer| {
        let mut n = n.clone();
        while n.to_u64().is_none() {
            let Some(order) = OrderSearch::new(n, few.clone()).next(&mut unlimited()).unwrap() else {
                return false;
            };
            n = order.q;
        }
        true
    };
    let mut random = Random::default();
    let mut recovered = 0;
    let mut lost = 0;
    for _ in 0..60 {
        let n = random_prime(160, &mut random);
        match find_proof(&mut unlimited(), &n, &few).unwrap() {
            Some(steps) => {
                assert_eq!(checked(&steps).unwrap().value(), &n);
                recovered += u32::from(!reaches_word_directly(&n));
            }
            None => lost += 1,
        }
    }
    assert!(recovered > 0 && lost > 0, "{recovered} recovered, {lost} lost");
}

/// Makes a prime with a known order for the discriminant, and asserts that a curve of that order is found.
fn assert_has_curve(discriminant: &'static Discriminant) {
    let solutions = (1_u64 << 25..).flat_map(|trace| {
        [1, 2, 4].map(|v| (trace, trace * trace + u64::from(discriminant.magnitude) * v * v))
    });
    let mut primes = solutions.filter(|(_, four_n)| four_n % 4 == 0 && is_prime_u64(four_n / 4));
    let with_order = |(trace, four_n): (u64, u64)| {
        let size = four_n / 4 + 1 - trace;
        let cofactor =
            (2..200).find(|cofactor| size.is_multiple_of(*cofactor) && is_prime_u64(size / cofactor))?;
        Some((
            four_n / 4,
            Order {
                discriminant,
                trace: trace.into(),
                cofactor: cofactor.into(),
                q: (size / cofactor).into(),
            },
        ))
    };
    let (n, order) = primes.find_map(with_order).unwrap();
    let q = ProvenPrime::of_word(&order.q).unwrap();
    let step = accepted_step(&mut unlimited(), &mut Field::new(n.into()), &order, &q).unwrap();
    assert!(step.is_some(), "{discriminant:?}");
}

#[test]
fn discriminants_of_every_tier_give_curves_of_their_orders() {
    discriminants().take(250).for_each(assert_has_curve);
    let step = discriminants().count() / test_scale::cases(20_usize);
    discriminants().step_by(step).for_each(assert_has_curve);
    assert_has_curve(discriminants().max_by_key(|found| (found.factors.len(), found.degree)).unwrap());
    assert_has_curve(discriminants().max_by_key(|found| (found.degree, found.magnitude)).unwrap());
}

/// The fields of small class numbers are all known, and 65 fundamental discriminants are known with one class in each genus.
#[test]
fn the_list_has_the_known_numbers_of_discriminants() {
    let class_number = |found: &Discriminant| found.degree << (found.factors.len() - 1);
    let counts =
        [1, 2, 3, 4, 5, 6, 7, 8].map(|h| discriminants().filter(|found| class_number(found) == h).count());
    assert_eq!(counts, [9, 18, 16, 54, 25, 51, 31, 131]);
    assert_eq!(discriminants().filter(|found| found.degree == 1).count(), 65);
}

/// The work decides between "true" and "probably prime", so a change to it needs a new version of answers.
#[test]
fn the_work_is_the_same_in_every_run_and_a_smaller_budget_refuses() {
    const UNITS: u64 = 16_480_325;
    let n = prime_after_power_of_ten(99);
    for _ in 0..2 {
        let mut work = unlimited();
        assert_eq!(prove(&mut work, &n), Ok(true));
        assert_eq!(work.spent(), UNITS);
    }
    assert!(prove(&mut budget(UNITS - 1), &n).is_err());
}

fn assert_estimate_is_near(bits: u32, primes: u64) {
    let mut random = Random::default();
    let mut work = unlimited();
    for _ in 0..primes {
        assert_eq!(prove(&mut work, &random_prime(bits, &mut random)), Ok(true));
    }
    let mean = work.spent() / primes;
    let estimate = estimated_units(bits.into());
    assert!(estimate / 2 < mean && mean < 2 * estimate, "{bits} bits take {mean} units, not {estimate}");
}

#[test]
fn the_estimate_is_near_the_work() {
    assert_estimate_is_near(100, 10);
    assert_estimate_is_near(300, 5);
    assert_estimate_is_near(600, 3);
    assert_eq!(estimated_units(u64::MAX), u64::MAX);
}

#[test]
#[ignore = "long: some minutes"]
fn long_primes_are_proven_with_about_the_estimated_work() {
    assert_estimate_is_near(1661, 10);
    assert_estimate_is_near(3322, 2);
}
