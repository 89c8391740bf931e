//! Provides the RNG for scheduling, so that colluding workers cannot arrange to share a task.
//!
//! Workers that could predict their next task and its other voters could wait for a task on which they hold
//! the majority. The RNG is therefore the key stream of a cipher (`ChaCha` with eight rounds), which cannot
//! be predicted from earlier output without the seed. The driver supplies the seed, and the same seed gives
//! the same stream.

use chacha20::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};

#[derive(Debug)]
pub struct ScheduleRng(ChaCha8Rng);

impl ScheduleRng {
    #[must_use]
    pub fn new(seed: [u8; 32]) -> Self {
        Self(ChaCha8Rng::from_seed(seed))
    }

    pub fn draw(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// Returns a uniform number below `bound`. If `bound` is 0 or 1, returns 0 without advancing the stream.
    ///
    /// Takes the high half of a 128-bit product and rejects the few draws that would cause bias (Lemire,
    /// *Fast random integer generation in an interval*, 2019).
    pub fn below(&mut self, bound: u64) -> u64 {
        if bound <= 1 {
            return 0;
        }
        loop {
            let product = u128::from(self.draw()) * u128::from(bound);
            let [low, high] = halves(product);
            // The rejection threshold is a remainder modulo `bound`, so `low >= bound` almost always avoids
            // the division.
            if low >= bound || low >= bound.wrapping_neg() % bound {
                return high;
            }
        }
    }

    /// Shuffles `items` uniformly (Fisher and Yates; Durstenfeld, 1964).
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let other = usize::try_from(self.below(last as u64 + 1)).unwrap_or(last);
            items.swap(last, other);
        }
    }
}

/// The low and the high 64 bits.
fn halves(product: u128) -> [u64; 2] {
    let bytes = product.to_le_bytes();
    let mut halves = [[0; 8]; 2];
    halves[0].copy_from_slice(&bytes[..8]);
    halves[1].copy_from_slice(&bytes[8..]);
    halves.map(u64::from_le_bytes)
}
