//! Draws the operands of rounds. It uses only integers, so the state of the floating-point unit cannot change them.

use arithmetic::product::split_mix;

use crate::traits::RoundSeed;

pub(super) struct RandomWords {
    index: u64,
}

impl RandomWords {
    pub(super) fn new(seed: u64) -> Self {
        Self { index: split_mix(seed) }
    }

    pub(super) fn for_round(test: &str, round: RoundSeed) -> Self {
        let parts = test.bytes().map(u64::from).chain([round.seed.into(), round.number]);
        Self::new(parts.fold(0, |seed, part| split_mix(seed ^ part)))
    }

    pub(super) fn word(&mut self) -> u64 {
        self.index = self.index.wrapping_add(1);
        split_mix(self.index)
    }

    pub(super) fn words(&mut self, count: usize) -> Vec<u64> {
        (0..count).map(|_| self.word()).collect()
    }

    pub(super) fn bytes(&mut self, words: usize) -> Vec<u8> {
        (0..words).map(|_| self.word().to_le_bytes()).collect::<Vec<_>>().into_flattened()
    }

    #[expect(clippy::cast_possible_truncation, reason = "the remainder is below a `usize`")]
    pub(super) fn below(&mut self, bound: usize) -> usize {
        (self.word() % bound as u64) as usize
    }
}
