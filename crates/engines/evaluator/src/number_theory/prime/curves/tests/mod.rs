//! Tests the checker against forgeries, the search on many primes, and both against PARI/GP.

mod forgeries;
mod pari;
mod search;

use std::sync::LazyLock;

use arithmetic::control::Control;
use rug::{Integer, ops::Pow};

use super::{
    checker::{ProvenPrime, Step},
    discriminants::discriminants,
    find_proof,
};
use crate::budget::work::WorkBudget;

fn budget(units: u64) -> WorkBudget<'static> {
    static CONTROL: LazyLock<Control> = LazyLock::new(Control::default);
    WorkBudget::new(units, &CONTROL)
}

fn unlimited() -> WorkBudget<'static> {
    budget(1 << 50)
}

fn prime_after_power_of_ten(exponent: u32) -> Integer {
    Integer::from(10).pow(exponent).next_prime()
}

/// A linear congruential generator with a fixed seed.
#[derive(Default)]
struct Random(u64);

impl Random {
    fn below(&mut self, end: &Integer) -> Integer {
        let mut value = Integer::new();
        for _ in 0..end.significant_bits() / 32 + 2 {
            self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            value = (value << 32_u32) + (self.0 >> 32);
        }
        value % end
    }
}

fn random_prime(bits: u32, random: &mut Random) -> Integer {
    let start = Integer::from(1) << (bits - 1);
    (random.below(&start) + start).next_prime()
}

fn proof_of(n: &Integer) -> Vec<Step> {
    find_proof(&mut unlimited(), n, &discriminants()).unwrap().unwrap_or_else(|| panic!("{n} has no proof"))
}

/// Returns the prime that the checker finds proven by the steps.
fn checked(steps: &[Step]) -> Option<ProvenPrime> {
    let last = steps.last().filter(|last| last.cofactor != 0)?;
    let q = (last.n.clone() + 1_u32 - &last.trace) / &last.cofactor;
    steps
        .iter()
        .rev()
        .try_fold(ProvenPrime::of_word(&q)?, |q, step| q.extend(&mut unlimited(), step).unwrap())
}

/// A proof in which one number is changed.
struct Changed {
    steps: Vec<Step>,
    /// If a is 0, any other point gives one of only six curves, and so may well give another true proof.
    may_be_valid: bool,
}

/// Changes each number of a proof in several ways, one at a time.
fn single_changes(steps: &[Step]) -> Vec<Changed> {
    let mut all = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        for field in 0..6 {
            for difference in [-1, 1, 2, 6, 1_i64 << 40] {
                let mut steps = steps.to_vec();
                let Step { n, trace, cofactor, a, point } = &mut steps[index];
                *[n, trace, cofactor, a, &mut point.x, &mut point.y][field] += difference;
                all.push(Changed { steps, may_be_valid: step.a == 0 && field >= 4 });
            }
        }
    }
    all
}
