//! Derives the random numbers of an audit from its seed, which was drawn after the outcome was fixed.

use wire::digest::{Digest, Domain, Hasher};

pub(super) struct ChallengeRng {
    hasher: Hasher,
    counter: u64,
}

impl ChallengeRng {
    pub(super) fn new(seed: &[u8; 32]) -> Self {
        let mut hasher = Hasher::new(Domain::Values);
        hasher.update(b"members of an audit");
        hasher.update(seed);
        Self { hasher, counter: 0 }
    }

    /// Returns the numbers for one named part of an audit. They are independent of those for any other part.
    pub(super) fn of_part(seed: &[u8; 32], name: &Digest) -> Self {
        let mut rng = Self::new(seed);
        rng.hasher.update(&name.0);
        rng
    }

    /// Removes a random item and returns it. The order of the others changes.
    pub(super) fn take<T>(&mut self, items: &mut Vec<T>) -> Option<T> {
        let index = usize::try_from(self.below(items.len() as u128)).ok()?;
        (index < items.len()).then(|| items.swap_remove(index))
    }

    /// Returns a number below `bound`. A 256-bit digest is reduced modulo a bound of at most 128 bits, so the
    /// bias is negligible.
    pub(super) fn below(&mut self, bound: u128) -> u128 {
        let mut block = self.hasher.clone();
        block.update(&self.counter.to_le_bytes());
        self.counter += 1;
        let digest = block.finish().0;
        let byte = |remainder: u128, byte: &u8| {
            // Reduce bit by bit, because a whole byte could overflow.
            (0..8).rev().fold(remainder, |remainder, bit| {
                let doubled = if remainder >= bound - remainder {
                    remainder - (bound - remainder)
                } else {
                    remainder + remainder
                };
                let next = doubled + u128::from(byte >> bit & 1);
                if next >= bound { next - bound } else { next }
            })
        };
        if bound <= 1 { 0 } else { digest.iter().fold(0, byte) }
    }
}
