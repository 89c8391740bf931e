//! Looks for a small factor of a long number, as deep as that pays.
//!
//! A prime p spares one candidate in p its test, which takes L squarings for L bits. One product modulo the number tries
//! as many primes as fit into L bits. So the gain ends near the depth L^2 / 128, where the division costs about a fiftieth
//! of a test. The primes are multiplied once for each process.

use std::{ops::Range, sync::OnceLock};

use arithmetic::{
    control::{Cancelled, Control},
    modular::LongModulus,
};
use rug::Integer;

use crate::{
    budget::{
        long::{LONG_BITS_MIN, ModulusCosts},
        work::{gcd_units, product_units},
    },
    words,
};

/// The product of the primes up to 47.
const TINY_PRIMES: u64 = 614_889_782_588_491_410;
/// The bounds of a depth, as its binary logarithm. The primes up to the greatest depth fill 12 MB.
const DEPTH_LOG_MIN: u32 = 8;
const DEPTH_LOG_MAX: u32 = 26;
/// The same for the length of a *chunk*, which is a product of consecutive primes.
const CHUNK_LOG_MIN: u32 = LONG_BITS_MIN.ilog2();
const CHUNK_LOG_MAX: u32 = 16;
/// So many numbers are sieved together.
const SEGMENT_NUMBERS: u64 = 1 << 16;

const DEPTHS: usize = (DEPTH_LOG_MAX - DEPTH_LOG_MIN + 1) as usize;
const CHUNK_LENGTHS: usize = (CHUNK_LOG_MAX - CHUNK_LOG_MIN + 1) as usize;

/// For each length of a chunk and each depth, the primes that the depth adds.
static CHUNKS: [[OnceLock<Vec<Integer>>; DEPTHS]; CHUNK_LENGTHS] =
    [const { [const { OnceLock::new() }; DEPTHS] }; CHUNK_LENGTHS];

pub(super) fn has_tiny_factor(n: &Integer) -> bool {
    Integer::from(TINY_PRIMES).gcd(n) != 1
}

/// A trial division of a long number by all primes below a power of two.
#[derive(Debug, Clone, Copy)]
pub(super) struct TrialDivision {
    costs: ModulusCosts,
    depth_log: u32,
}

impl TrialDivision {
    /// Returns the deepest division that pays, and that costs at most `units_max` unless it is the shallowest.
    pub(super) fn within(costs: ModulusCosts, units_max: u64) -> Self {
        let paying = (costs.bits.pow(2) / 128).ilog2().clamp(DEPTH_LOG_MIN, DEPTH_LOG_MAX);
        let mut division = Self { costs, depth_log: paying };
        while division.depth_log > DEPTH_LOG_MIN && division.units() > units_max {
            division.depth_log -= 1;
        }
        division
    }

    fn chunk_log(self) -> u32 {
        self.costs.bits.ilog2().clamp(CHUNK_LOG_MIN, CHUNK_LOG_MAX)
    }

    pub(super) fn units(self) -> u64 {
        let primes_bits = 3 << (self.depth_log - 1);
        let products = primes_bits >> self.chunk_log();
        products * self.costs.step_units
            + product_units(self.costs.bits)
            + gcd_units(primes_bits.min(self.costs.bits))
    }

    /// Returns whether it finds a proper divisor of `n`.
    pub(super) fn finds_divisor(self, n: &Integer, control: &Control) -> Result<bool, Cancelled> {
        control.divide_once(n, self.depth_log, &|| self.search(n, control))
    }

    fn search(self, n: &Integer, control: &Control) -> Result<bool, Cancelled> {
        // The products are not checked, so a divisor is.
        let reveals_divisor = |product: &Integer| {
            let divisor = Integer::from(product.gcd_ref(n));
            divisor > 1 && divisor < *n && n.is_divisible(&divisor)
        };
        let first = self.chunks(DEPTH_LOG_MIN).iter().product();
        if reveals_divisor(&first) {
            return Ok(true);
        }
        if self.depth_log == DEPTH_LOG_MIN {
            return Ok(false);
        }
        let modulus = LongModulus::new(n, control);
        let mut product = modulus.associate(&Integer::from(1));
        for depth_log in DEPTH_LOG_MIN + 1..=self.depth_log {
            for chunk in self.chunks(depth_log) {
                control.check()?;
                product = modulus.product(&product, &modulus.associate(chunk));
            }
            // A gcd is cheap while the product is shorter than the number.
            let is_early_look = depth_log % 4 == 0 && 2 << depth_log <= self.costs.bits;
            if (is_early_look || depth_log == self.depth_log) && reveals_divisor(&modulus.integer(&product)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn chunks(self, depth_log: u32) -> &'static [Integer] {
        let chunk_log = self.chunk_log();
        CHUNKS[(chunk_log - CHUNK_LOG_MIN) as usize][(depth_log - DEPTH_LOG_MIN) as usize].get_or_init(|| {
            let first = if depth_log == DEPTH_LOG_MIN { 2 } else { 1 << (depth_log - 1) };
            let mut primes = Vec::new();
            let mut chunks = Vec::new();
            for_each_prime(first..1 << depth_log, |prime| {
                primes.push(prime);
                if primes.len() == (1 << chunk_log) / depth_log as usize {
                    chunks.push(tree_product(&std::mem::take(&mut primes)));
                }
            });
            chunks.push(tree_product(&primes));
            chunks
        })
    }
}

fn for_each_prime(numbers: Range<u64>, mut visit: impl FnMut(u64)) {
    let divisors: Vec<u64> = words::primes().take_while(|prime| prime * prime < numbers.end).collect();
    let index = |offset: u64| usize::try_from(offset).expect("a segment is short");
    for start in numbers.clone().step_by(index(SEGMENT_NUMBERS)) {
        let mut is_prime = vec![true; index(SEGMENT_NUMBERS.min(numbers.end - start))];
        for &divisor in &divisors {
            let first = start.next_multiple_of(divisor).max(divisor * divisor);
            is_prime
                .iter_mut()
                .skip(index(first - start))
                .step_by(index(divisor))
                .for_each(|flag| *flag = false);
        }
        (start..).zip(is_prime).filter(|(_, is_prime)| *is_prime).for_each(|(prime, _)| visit(prime));
    }
}

fn tree_product(primes: &[u64]) -> Integer {
    const LEAF_PRIMES_MAX: usize = 32;
    if primes.len() <= LEAF_PRIMES_MAX {
        return primes
            .chunks(2)
            .fold(Integer::from(1), |product, pair| product * pair.iter().product::<u64>());
    }
    let (left, right) = primes.split_at(primes.len() / 2);
    tree_product(left) * tree_product(right)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chunks_up_to_a_depth_make_its_primorial() {
        for bits in [600, 5_000] {
            let division = TrialDivision::within(ModulusCosts::of(&(Integer::from(1) << bits)), u64::MAX);
            let chunks =
                (DEPTH_LOG_MIN..=division.depth_log).flat_map(|depth_log| division.chunks(depth_log));
            assert!(
                chunks.product::<Integer>() == Integer::from(Integer::primorial(1 << division.depth_log))
            );
        }
    }
}
