//! Lists the negative fundamental discriminants in the order in which the search tries them.
//!
//! A fundamental discriminant D is a product of k *prime discriminants*: -4, 8, -8, and the odd primes with the sign that
//! makes them 1 modulo 4. Its h classes of forms fall into 2^(k - 1) genera of equal size. That size is the *degree* of
//! the polynomial whose root gives a curve, and a prime that passes the test of the genus has an order for D with
//! probability 1 / degree. So low degrees come first. Among them, small factors come first, because many discriminants
//! share their square roots.
//!
//! A process builds each tier of the list when it first reaches it. No proof is charged for that.

use std::sync::OnceLock;

/// Each tier has the discriminants within its bounds that no earlier tier has.
const TIERS: [Tier; 4] = [
    Tier { magnitude_max: 1 << 14, degree_max: 2 },
    Tier { magnitude_max: 1 << 16, degree_max: 6 },
    Tier { magnitude_max: 1 << 18, degree_max: 16 },
    Tier { magnitude_max: 1 << 20, degree_max: 48 },
];

#[derive(Debug)]
pub(super) struct Discriminant {
    /// The absolute value.
    pub(super) magnitude: u32,
    /// The prime discriminants, in the order of their primes.
    pub(super) factors: Vec<i32>,
    /// The number of classes in a genus.
    pub(super) degree: u32,
}

/// The reduced form a x^2 + b x y + c y^2 with b >= 0. Unless it is ambiguous, it also stands for its inverse, with -b.
#[derive(Debug, Clone, Copy)]
pub(super) struct Form {
    pub(super) a: u32,
    pub(super) b: u32,
    pub(super) c: u32,
}

impl Form {
    /// Returns whether the form is equivalent to its inverse.
    pub(super) fn is_ambiguous(self) -> bool {
        self.b == 0 || self.b == self.a || self.a == self.c
    }

    pub(super) fn classes(self) -> u32 {
        if self.is_ambiguous() { 1 } else { 2 }
    }
}

impl Discriminant {
    pub(super) fn forms(&self) -> impl Iterator<Item = Form> {
        (self.magnitude % 2..=(self.magnitude / 3).isqrt()).step_by(2).flat_map(|b| {
            let product = (b * b + self.magnitude) / 4;
            let divisors = (b.max(1)..=product.isqrt()).filter(move |a| product.is_multiple_of(*a));
            divisors.map(move |a| Form { a, b, c: product / a })
        })
    }
}

pub(super) fn discriminants() -> impl Iterator<Item = &'static Discriminant> + Clone {
    static LISTS: [OnceLock<Vec<Discriminant>>; TIERS.len()] = [const { OnceLock::new() }; TIERS.len()];
    (0..TIERS.len()).flat_map(|index| LISTS[index].get_or_init(|| TIERS[index].list(&TIERS[..index])))
}

struct Tier {
    magnitude_max: u32,
    degree_max: u32,
}

impl Tier {
    fn list(&self, earlier: &[Self]) -> Vec<Discriminant> {
        let class_numbers = self.count_forms();
        let least_factors = self.least_factors();
        let mut list: Vec<Discriminant> = (3..=self.magnitude_max)
            .filter_map(|magnitude| {
                let factors = prime_discriminants(magnitude, &least_factors)?;
                let degree = class_numbers[magnitude as usize] >> (factors.len() - 1);
                Some(Discriminant { magnitude, factors, degree })
            })
            .filter(|found| self.covers(found) && !earlier.iter().any(|tier| tier.covers(found)))
            .collect();
        list.sort_by_key(|found| {
            let largest_factor = found.factors.last().map_or(0, |factor| factor.unsigned_abs());
            (found.degree.max(2), largest_factor, found.magnitude)
        });
        list
    }

    fn covers(&self, discriminant: &Discriminant) -> bool {
        discriminant.magnitude <= self.magnitude_max && discriminant.degree <= self.degree_max
    }

    /// Counts the reduced forms of each magnitude. For a fundamental discriminant, that is the class number.
    fn count_forms(&self) -> Vec<u32> {
        let mut counts = vec![0; self.magnitude_max as usize + 1];
        for a in 1..=(self.magnitude_max / 3).isqrt() {
            for b in 0..=a {
                for c in a..=(self.magnitude_max + b * b) / (4 * a) {
                    counts[(4 * a * c - b * b) as usize] += Form { a, b, c }.classes();
                }
            }
        }
        counts
    }

    /// Returns the least prime factor of each magnitude.
    fn least_factors(&self) -> Vec<u32> {
        let mut factors: Vec<u32> = (0..=self.magnitude_max).collect();
        for divisor in (2..=self.magnitude_max.isqrt()).rev() {
            for multiple in (divisor * divisor..=self.magnitude_max).step_by(divisor as usize) {
                factors[multiple as usize] = divisor;
            }
        }
        factors
    }
}

/// Factors -`magnitude` into prime discriminants. Returns `None` if it is no fundamental discriminant.
fn prime_discriminants(magnitude: u32, least_factors: &[u32]) -> Option<Vec<i32>> {
    let mut factors = Vec::new();
    let mut rest = magnitude >> magnitude.trailing_zeros();
    while rest > 1 {
        let prime = least_factors[rest as usize];
        rest /= prime;
        if rest.is_multiple_of(prime) {
            return None;
        }
        factors.push(if prime % 4 == 1 { prime.cast_signed() } else { -prime.cast_signed() });
    }
    match -magnitude.cast_signed() / factors.iter().product::<i32>() {
        1 => {}
        even @ (-4 | 8 | -8) => factors.insert(0, even),
        _ => return None,
    }
    Some(factors)
}
