//! Derives the operands of a round from its test and seed, with the generator `SplitMix64`.

use screening::RoundSeed;

const INCREMENT: u64 = 0x9e37_79b9_7f4a_7c15;

/// A stream of pseudorandom numbers.
#[derive(Debug)]
pub(super) struct OperandStream(u64);

impl OperandStream {
    /// Returns a stream that depends on every byte of `text`.
    pub(super) fn of_text(text: &str) -> Self {
        text.bytes().fold(Self(0), |stream, byte| stream.mixed_with(byte.into()))
    }

    pub(super) fn of_round(test: &str, round: RoundSeed) -> Self {
        Self::of_text(test).mixed_with(round.seed.into()).mixed_with(round.number)
    }

    pub(super) fn mixed_with(mut self, value: u64) -> Self {
        Self(self.word() ^ value)
    }

    pub(super) fn word(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(INCREMENT);
        let word = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 31)
    }

    pub(super) fn words(&mut self, count: usize) -> Vec<u64> {
        (0..count).map(|_| self.word()).collect()
    }

    pub(super) fn limb(&mut self) -> u32 {
        limbs_of(self.word())[1]
    }

    pub(super) fn below(&mut self, bound: u32) -> u32 {
        limbs_of(u64::from(self.limb()) * u64::from(bound))[1]
    }
}

/// Returns the low and the high half of a word.
#[expect(clippy::cast_possible_truncation, reason = "both halves are returned")]
pub(super) fn limbs_of(word: u64) -> [u32; 2] {
    [word as u32, (word >> 32) as u32]
}
