//! Computes the constants of the transforms modulo three primes.
//!
//! The 32-bit words of a factor are the coefficients of a polynomial. A transform has at most 2^26 points, so the shorter
//! factor has at most 2^25 words, and a coefficient of a sum of two products is below 2^90. The product of the primes
//! exceeds 2^90.4.

use std::sync::LazyLock;

pub(super) const POINTS_LOG2_MAX: u32 = 26;
/// These must match `long/transform.wgsl`.
const NODES_LOG2: u32 = 8;
const DIGIT_BITS: u32 = 9;

/// A prime `k 2^26 + 1` and a quadratic non-residue modulo it.
struct Prime {
    modulus: u64,
    nonresidue: u64,
}

/// Must match `long_product.wgsl`.
const PRIMES: [Prime; 3] = [
    Prime { modulus: 469_762_049, nonresidue: 3 },
    Prime { modulus: 1_811_939_329, nonresidue: 13 },
    Prime { modulus: 2_013_265_921, nonresidue: 31 },
];

fn word(value: u64) -> u32 {
    u32::try_from(value).expect("a residue or a quotient is a word")
}

impl Prime {
    fn product(&self, a: u64, b: u64) -> u64 {
        a * b % self.modulus
    }

    fn power(&self, base: u64, exponent: u64) -> u64 {
        (0..exponent.bit_width()).rev().fold(1, |power, bit| {
            self.product(self.product(power, power), if exponent >> bit & 1 == 1 { base } else { 1 })
        })
    }

    /// `a 2^32`.
    fn montgomery(&self, a: u64) -> u64 {
        (a << 32) % self.modulus
    }

    /// The quotient with which Shoup's method multiplies by `a`.
    fn quotient(&self, a: u64) -> u32 {
        word((a << 32) / self.modulus)
    }

    /// Returns the shaders' `W[j]` for j below `2^count_log2`, as powers of `generator`.
    fn roots(&self, generator: u64, count_log2: u32) -> Vec<u64> {
        let mut roots = vec![1];
        for k in 0..count_log2 {
            let factor = self.power(generator, (self.modulus - 1) >> (k + 2));
            let upper: Vec<u64> = roots.iter().map(|root| self.product(*root, factor)).collect();
            roots.extend(upper);
        }
        roots
    }

    /// Appends the vectors that the shaders' `roots_at` reads.
    fn append_node_roots(&self, generator: u64, words: &mut Vec<u32>) {
        let roots = self.roots(generator, NODES_LOG2 + 3);
        let vectors: [fn(usize) -> [usize; 4]; 4] = [
            |node| [node, 2 * node, 2 * node + 1, 0],
            |node| [0, 1, 2, 3].map(|child| 4 * node + child),
            |node| [0, 2, 4, 6].map(|child| 8 * node + child),
            |node| [1, 3, 5, 7].map(|child| 8 * node + child),
        ];
        for indices in vectors {
            let chosen = (0..1 << NODES_LOG2).flat_map(indices).map(|index| roots[index]);
            words.extend(chosen.clone().map(word));
            words.extend(chosen.map(|root| self.quotient(root)));
        }
    }

    /// Returns `W[2^24]^exponent 2^32`.
    fn root_power(&self, exponent: u64) -> u32 {
        word(self.montgomery(self.power(self.nonresidue, (self.modulus >> POINTS_LOG2_MAX) * exponent)))
    }

    /// Encodes the shaders' `Field`.
    fn field(&self, generator: u64) -> Vec<u32> {
        let modulus = word(self.modulus);
        // The square of `k 2^26` vanishes modulo 2^32.
        let inverse = 2_u32.wrapping_sub(modulus);
        let mut words = vec![modulus, inverse, word(self.montgomery(1)), self.quotient(1)];
        let roots = self.roots(generator, 3);
        for parity in 0..2 {
            let roots = roots[parity..].iter().step_by(2);
            words.extend(roots.clone().map(|root| word(*root)));
            words.extend(roots.map(|root| self.quotient(*root)));
        }
        words
    }
}

/// The shaders' `fields` and `tables`.
pub(super) struct TransformTables {
    pub(super) fields: Vec<u32>,
    pub(super) roots: Vec<u32>,
}

pub(super) static TABLES: LazyLock<TransformTables> = LazyLock::new(|| {
    let mut tables = TransformTables { fields: Vec::new(), roots: Vec::new() };
    for is_inverse in [false, true] {
        for prime in &PRIMES {
            let generator = prime.power(prime.nonresidue, if is_inverse { prime.modulus - 2 } else { 1 });
            tables.fields.extend(prime.field(generator));
            prime.append_node_roots(generator, &mut tables.roots);
        }
    }
    for place in 0..3 {
        for digit in 0..1 << DIGIT_BITS {
            tables.roots.extend(PRIMES.iter().map(|prime| prime.root_power(digit << (DIGIT_BITS * place))));
            tables.roots.push(0);
        }
    }
    tables
});

/// Returns the arguments of `long_product.wgsl`. The transforms multiply by their length, and divide by 2^32.
pub(super) fn product_arguments(points_log2: u32) -> [[u32; 4]; 3] {
    PRIMES.each_ref().map(|prime| {
        let scale = 1 << (32 - points_log2);
        [word(scale), prime.quotient(scale), word(prime.product(prime.montgomery(4), u32::MAX.into())), 0]
    })
}
