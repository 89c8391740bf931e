//! Sums up the leading rounds of a test on one unit, for the comparison with other machines.

use job::screening::RoundsChecksum;

use crate::traits::TestShape;

/// The numbers of rounds after which a checksum is taken. A reference checks the rounds on the machine itself.
const LEVELS_WITH_REFERENCE: &[u64] = &[1, 64];
const LEVELS_WITHOUT_REFERENCE: &[u64] = &[1, 16, 256, ROUNDS_SUMMED_MAX];
pub(super) const ROUNDS_SUMMED_MAX: u64 = 4096;

pub(super) struct LeadingRounds {
    hasher: blake3::Hasher,
    lanes: Vec<u64>,
    rounds: u64,
    /// The levels that are still ahead.
    levels: &'static [u64],
}

impl LeadingRounds {
    pub(super) fn new(shape: &TestShape) -> Self {
        Self {
            hasher: blake3::Hasher::new(),
            lanes: vec![0; if shape.has_reference { 0 } else { shape.lanes as usize }],
            rounds: 0,
            levels: if shape.has_reference { LEVELS_WITH_REFERENCE } else { LEVELS_WITHOUT_REFERENCE },
        }
    }

    /// Adds the words of a round if it is the next one. Returns a checksum if the round completes a level.
    pub(super) fn add(&mut self, shape: &TestShape, round: u64, words: &[u64]) -> Option<RoundsChecksum> {
        let (level, later_levels) = self.levels.split_first()?;
        if round != self.rounds {
            return None;
        }
        self.hasher.update(&words.iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<u8>>());
        for (lane, word) in (0..self.lanes.len()).cycle().zip(words) {
            self.lanes[lane] ^= word;
        }
        self.rounds += 1;
        if self.rounds < *level {
            return None;
        }
        self.levels = later_levels;
        let mut hash = [0; 8];
        self.hasher.finalize_xof().fill(&mut hash);
        Some(RoundsChecksum {
            test: shape.name.to_owned(),
            class: shape.class.clone(),
            rounds: self.rounds,
            hash: u64::from_le_bytes(hash),
            lanes: self.lanes.clone(),
        })
    }
}
