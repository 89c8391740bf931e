//! Provides the seeded RNG from which a world makes all its random choices.
//!
//! It wraps the generator in [`vote::rng`]. Each purpose has its own stream, so an additional draw for one
//! purpose does not change the others.

use std::ops::RangeInclusive;

use vote::rng::ScheduleRng;

use crate::values::spread;

/// The purpose of a random stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RngStream {
    /// Generating the scenario.
    Scenario = 1,
    /// The vote's own scheduling.
    Machine = 2,
    /// Delays and losses.
    Network = 3,
    /// The workers' choices and compute times.
    Workers = 4,
    /// The coordinator's disk and crashes.
    Disk = 5,
}

/// Expands a seed and a purpose to a 32-byte RNG seed.
#[must_use]
pub fn seed_bytes(seed: u64, purpose: RngStream) -> [u8; 32] {
    spread(seed, u64::MAX - purpose as u64)
}

/// Returns the seed of the vote's state machine, which differs in each incarnation of the coordinator.
#[must_use]
pub fn machine_seed(seed: u64, incarnation: u32) -> [u8; 32] {
    let mut bytes = seed_bytes(seed, RngStream::Machine);
    bytes[9..13].copy_from_slice(&incarnation.to_le_bytes());
    bytes
}

#[derive(Debug)]
pub struct SimRng(ScheduleRng);

impl SimRng {
    #[must_use]
    pub fn new(seed: u64, purpose: RngStream) -> Self {
        Self(ScheduleRng::new(seed_bytes(seed, purpose)))
    }

    /// Returns a uniform number in the range, or the range's start if it is empty.
    pub fn in_range(&mut self, range: RangeInclusive<u64>) -> u64 {
        let (first, last) = range.into_inner();
        match last.saturating_sub(first).checked_add(1) {
            Some(count) => first + self.0.below(count),
            None => self.0.draw(),
        }
    }

    pub fn in_range_u32(&mut self, range: RangeInclusive<u32>) -> u32 {
        let (first, last) = range.into_inner();
        let drawn = self.in_range(u64::from(first)..=u64::from(last));
        u32::try_from(drawn).unwrap_or(last)
    }

    /// Returns `true` with a probability of `per_million` in a million.
    pub fn happens(&mut self, per_million: u32) -> bool {
        per_million > 0 && self.0.below(1_000_000) < u64::from(per_million)
    }

    pub fn bytes(&mut self) -> [u8; 32] {
        let mut bytes = [0; 32];
        for lane in bytes.as_chunks_mut::<8>().0 {
            lane.copy_from_slice(&self.0.draw().to_le_bytes());
        }
        bytes
    }

    /// Returns a uniformly chosen element, or `None` if `choices` is empty.
    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> Option<T> {
        let at = usize::try_from(self.0.below(choices.len() as u64)).unwrap_or(0);
        choices.get(at).copied()
    }

    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        self.0.shuffle(items);
    }
}

/// Converts a probability to parts per million.
#[must_use]
pub(crate) fn per_million(probability: f64) -> u32 {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "between 0 and a million")]
    let parts = (probability.clamp(0.0, 1.0) * 1e6).round() as u32;
    parts
}
