//! Draws statements whose loops test primes near a line, in many wordings. The tests of the cores and of cards share it.

use proptest::{
    prelude::Rng,
    test_runner::{RngAlgorithm, TestRng},
};

/// Terms with a loop. `X` stands for the line, `C` for a factor, `A` for the first value and `B` for the last.
pub(crate) const LOOPS: [&str; 16] = [
    "if(exists(p in A..=B: is_prime(p) and is_prime(X + C*p)), 1, 0)",
    "if(exists(p in A..B if is_prime(p): is_prime(C*p + X)), 1, 0)",
    "count(p in A..=B: is_prime(X + C*p) and is_prime(p))",
    "sum(p in A..=B if is_prime(p) and is_prime(p + 2) and is_prime(X + C*p): p)",
    "if(all(p in A..=B: not is_prime(p) or not is_prime(X + C*p) or p % 4 == 1), 1, 0)",
    "first(p in A..: p > 900 or is_prime(p) and is_prime(X + C*p))",
    "sum(p in A..=B: if(is_prime(p), if(is_prime(X + C*p), p, 1), 0))",
    "count(p in A..=B if is_prime(p): is_prime(X + C*p) or p % 3 == 1)",
    "count(q in 2..6 if is_prime(q), p in A..=B: is_prime(p) and is_prime(X + C*p + 2*q))",
    "count(p in A..=B: is_prime(p) and (X + C*p) % 2 == 0 and is_prime((X + C*p) / 2))",
    "iterate(p = A, p < B and not is_prime(X + C*p), next_prime(p))",
    "steps(x = X, not is_prime(x) and x < X + 99, x + 1)",
    "count(k in 0..12: is_prime(X + C*2^k))",
    "sum(k in 0..3: next_prime(X + C*k) - previous_prime(abs(X) + k + 3))",
    "next_prime(next_prime(X)) - X",
    "let m = X: product(p in A..=30: if(is_prime(p) and is_prime(m + C*p), 2, 1))",
];

/// The ends of the tables of small primes, of the least values that are sieved, and of the widths.
pub(crate) const EDGES: [i128; 9] =
    [0, 1 << 10, 1 << 14, 1 << 24, 1 << 32, 1 << 41, 1 << 50, 1 << 63, 1 << 64];

pub(crate) struct Draws(TestRng);

impl Draws {
    pub(crate) fn new(seed: u8) -> Self {
        Self(TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]))
    }

    pub(crate) fn below(&mut self, end: u32) -> u32 {
        self.0.next_u32() % end
    }

    pub(crate) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.0.next_u32() as usize % choices.len()]
    }

    /// Fills in one of [`LOOPS`].
    pub(crate) fn term(&mut self, template: &str, line: &str) -> String {
        let factor = self.pick(&[-1, -1, -1, -2, -2, 1, 2, -3, 4, 6, -8, 30]);
        let first = self.pick(&[-3, 0, 2, 2, 2, 3, 4, 127, 128]);
        let last = self.pick(&["1", "2", "61", "200", "200", "n % 150"]);
        template
            .replace('X', &format!("({line})"))
            .replace('C', &format!("({factor})"))
            .replace('A', &format!("({first})"))
            .replace('B', last)
    }
}
