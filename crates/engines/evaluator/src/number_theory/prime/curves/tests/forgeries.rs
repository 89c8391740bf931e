//! Offers the checker damaged proofs, and steps for composites that meet all conditions but one.

use rug::{Complete, Integer};

use super::{
    super::{
        checker::{Curve, Point, ProvenPrime, Step},
        prove,
    },
    Random, checked, prime_after_power_of_ten, proof_of, single_changes, unlimited,
};
use crate::words::is_prime_u64;

fn proven(q: &Integer) -> ProvenPrime {
    ProvenPrime::of_word(q).or_else(|| checked(&proof_of(q))).unwrap()
}

fn is_accepted(step: &Step, q: &ProvenPrime) -> bool {
    q.extend(&mut unlimited(), step).unwrap().is_some()
}

/// Returns the step whose order is the multiple of q that is nearest to n + 1.
fn forged(n: &Integer, q: &Integer, a: Integer, point: Point) -> Step {
    let (cofactor, trace) = (n + 1_u32).complete().div_rem_round(q.clone());
    Step { n: n.clone(), trace, cofactor, a, point }
}

fn random_step(n: &Integer, q: &Integer, random: &mut Random) -> Step {
    let point = Point { x: random.below(n), y: random.below(n) };
    forged(n, q, random.below(n), point)
}

/// Returns the primes p = 4kq - 1 from this k on. Modulo each, every curve y^2 = x^3 + ax has p + 1 points.
fn supersingular_primes(q: u64, k_min: u64) -> impl Iterator<Item = u64> {
    (k_min..).map(move |k| 4 * k * q - 1).filter(|p| is_prime_u64(*p))
}

/// Returns a and a point of y^2 = x^3 + ax modulo n.
fn supersingular_point(n: &Integer, x: u32) -> (Integer, Point) {
    let w = Integer::from(x * x * x + x);
    let a = w.square_ref().complete() % n;
    (a.clone(), Point { x: w * x % n, y: a })
}

fn multiple(n: &Integer, a: &Integer, point: &Point, factor: &Integer) -> Option<Point> {
    Curve { n, a }.multiple(&mut unlimited(), point, factor).unwrap()
}

#[test]
fn each_single_change_to_a_proof_is_refused() {
    for exponent in [25, 30, 40, 50] {
        let n = prime_after_power_of_ten(exponent);
        let steps = proof_of(&n);
        assert_eq!(checked(&steps).unwrap().value(), &n);
        for changed in single_changes(&steps) {
            assert!(changed.may_be_valid || checked(&changed.steps).is_none(), "{:?}", changed.steps);
        }
        for index in 0..steps.len() {
            let mut shorter = steps.clone();
            shorter.remove(index);
            assert!(checked(&shorter).is_none_or(|prime| *prime.value() != n));
        }
    }
}

#[test]
fn numbers_out_of_their_range_are_refused() {
    let step = proof_of(&prime_after_power_of_ten(25)).remove(0);
    let q = proven(&((step.n.clone() + 1_u32 - &step.trace) / &step.cofactor));
    assert!(is_accepted(&step, &q));
    let changes: [fn(&mut Step); 7] = [
        |step| step.a += &step.n,
        |step| step.point.x -= &step.n,
        |step| step.point.y += &step.n,
        |step| step.n = Integer::from(0),
        |step| step.n *= -1,
        |step| (step.cofactor, step.trace) = (Integer::from(0), step.n.clone() + 1),
        |step| (step.cofactor, step.trace) = (-step.cofactor.clone(), (step.n.clone() + 1) * 2 - &step.trace),
    ];
    for change in changes {
        let mut damaged = step.clone();
        change(&mut damaged);
        assert!(!is_accepted(&damaged, &q), "{damaged:?}");
    }
}

#[test]
fn a_chain_cannot_end_in_a_composite_or_beyond_a_word() {
    for q in [-7, 0, 1, 561, 3_825_123_056_546_413_051, (1_i128 << 64) + 13] {
        assert!(ProvenPrime::of_word(&q.into()).is_none(), "{q}");
    }
}

/// The point has the order q modulo n, so only the bound on q tells that n may be composite.
#[test]
fn a_prime_below_the_bound_proves_nothing() {
    let word = 1_000_003;
    let q = Integer::from(word);
    let primes: Vec<Integer> = supersingular_primes(word, 1000).take(2).map(Integer::from).collect();
    let [p, other] = &primes[..] else { panic!("there are two primes") };
    let product = ((p * other).complete(), (p + 1_u32).complete().lcm(&(other + 1_u32).complete()));
    let square = (p.square_ref().complete(), (p + 1_u32).complete() * p);
    for (n, exponent) in [product, square] {
        let has_order_q = |x| {
            let (a, point) = supersingular_point(&n, x);
            // The further factor keeps the multiples on the way from being neutral modulo p.
            let cofactor = (&exponent / &q).complete() * 987_654_323_u32;
            let point = multiple(&n, &a, &point, &cofactor)?;
            let last = multiple(&n, &a, &point, &(q.clone() - 1_u32))?;
            (last.x == point.x && last.y + &point.y == n).then_some((a, point))
        };
        let (a, point) = (2..20).find_map(has_order_q).unwrap();
        let step = forged(&n, &q, a, point);
        assert!(multiple(&n, &step.a, &step.point, &step.cofactor).is_some());
        assert!(!is_accepted(&step, &proven(&q)), "{step:?}");
    }
}

/// Modulo the large factor all conditions hold. Modulo the small one, the multiples soon reach the neutral point, and from
/// there all coordinates are 0, which satisfies any projective equation.
#[test]
fn a_point_that_is_neutral_modulo_one_factor_proves_nothing() {
    let word = 1_000_000_000_039;
    let q = Integer::from(word);
    let large = Integer::from(supersingular_primes(word, 1).next().unwrap());
    let mut forgeries = 0;
    for small in [7_u32, 11, 19, 23, 31, 43, 59, 83] {
        let n = (&large * small).complete();
        for x in 2..30 {
            let (a, point) = supersingular_point(&large, x);
            let point = multiple(&large, &a, &point, &((large.clone() + 1_u32) / &q)).unwrap();
            let step = forged(&n, &q, a, point);
            assert!(!is_accepted(&step, &proven(&q)), "{step:?}");
            let Some(base) = multiple(&n, &step.a, &step.point, &step.cofactor) else { continue };
            let last_factor = q.clone() - 1_u32;
            assert!(multiple(&large, &step.a, &base, &last_factor).unwrap().x.is_congruent(&base.x, &large));
            forgeries += u32::from(multiple(&n, &step.a, &base, &last_factor).is_none());
        }
    }
    assert!(forgeries > 10, "{forgeries}");
}

/// The points of y^2 = x^3 form a group of the order n, but the theorem speaks of elliptic curves.
#[test]
fn a_singular_curve_is_refused() {
    let n = Integer::from(1_000_003);
    let step = forged(&n, &n, Integer::new(), Point { x: 1.into(), y: 1.into() });
    assert!(!is_accepted(&step, &proven(&n)));
}

/// Small numbers meet every special case by chance. Among them are the squares of primes, whose q comes nearest to the bound.
#[test]
fn random_steps_prove_small_primes_and_no_small_composite() {
    let mut random = Random::default();
    let mut proofs = 0;
    for n in 2..400_u64 {
        for q in (2..n + 40).filter(|q| is_prime_u64(*q)).map(Integer::from) {
            let prime = proven(&q);
            for _ in 0..if q < 60 { test_scale::at_least(40_u32) } else { 2 } {
                let step = random_step(&n.into(), &q, &mut random);
                if is_accepted(&step, &prime) {
                    assert!(is_prime_u64(n), "{step:?}");
                    proofs += 1;
                }
            }
        }
    }
    assert!(proofs > 300, "{proofs}");
}

#[test]
fn pseudoprimes_get_no_proof_from_the_search_or_from_forged_steps() {
    let arnault: Integer = "29674495668685510550154174642905332730771991799853043350995075531276838753171770199594238596428121188033664754218345562493168782883".parse().unwrap();
    let arnault = [1_u32, 313, 353].map(|k| (arnault.clone() - 1_u32) * k + 1_u32).into_iter().product();
    let factors = (1_u64 << 30..).map(|k| [6 * k + 1, 12 * k + 1, 18 * k + 1]);
    let carmichael = factors.filter(|factors| factors.iter().all(|factor| is_prime_u64(*factor)));
    let carmichael = carmichael.take(20).map(|factors| factors.map(Integer::from).into_iter().product());
    let squares = (13..20).map(|exponent| prime_after_power_of_ten(exponent).square());
    // The last two are 2^128 + 1 and 2^101 - 1, which pass the strong test to the base 2.
    let others = [
        arnault,
        crate::words::PROVEN_END.into(),
        Integer::from(u128::MAX) + 2_u32,
        ((1_u128 << 101) - 1).into(),
    ];
    let mut random = Random::default();
    for n in carmichael.chain(squares).chain(others) {
        assert!(!prove(&mut unlimited(), &n).unwrap(), "{n}");
        let q = (n.sqrt_ref().complete() * 2_u32).next_prime();
        let prime = proven(&q);
        for _ in 0..4 {
            assert!(!is_accepted(&random_step(&n, &q, &mut random), &prime), "{n}");
        }
    }
}
