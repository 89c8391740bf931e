//! Decides which intermediate results a planted fault changes.

use std::num::NonZeroU64;

use arithmetic::product::split_mix;
use job::drill::{PlantedFault, PlantedSite, PlantedTrigger};

use super::random::RandomWords;

pub(super) struct FaultInjector {
    fault: PlantedFault,
    random: RandomWords,
    /// For [`PlantedTrigger::OnceIn`], the operations that remain before the next strike.
    operations_left: u64,
    /// For [`PlantedTrigger::Operands`], how many of all 64-bit hashes strike a single operation.
    striking_hashes: u64,
}

impl FaultInjector {
    pub(super) fn new(fault: PlantedFault) -> Self {
        let random = RandomWords::new(u64::from(fault.lane) << 32 | u64::from(fault.bit));
        let mut injector = Self { fault, random, operations_left: 0, striking_hashes: 0 };
        match fault.trigger {
            PlantedTrigger::Always => {}
            PlantedTrigger::OnceIn(mean) => injector.draw_gap(mean),
            PlantedTrigger::Operands(count) => injector.striking_hashes = u64::MAX / count,
        }
        injector
    }

    fn draw_gap(&mut self, mean: NonZeroU64) {
        self.operations_left = self.random.word() % (mean.get().saturating_mul(2) - 1);
    }

    pub(super) fn site(&self) -> PlantedSite {
        self.fault.site
    }

    /// Returns `None` if the fault rests during a round of this many operations, which then runs at full speed.
    pub(super) fn for_round(&mut self, operations: u64) -> Option<&mut Self> {
        if let Some(left) = self.operations_left.checked_sub(operations) {
            self.operations_left = left;
            return None;
        }
        Some(self)
    }

    pub(super) fn lane(&self, lanes: usize) -> usize {
        self.fault.lane as usize % lanes
    }

    /// Returns the bits to flip in a result of `width` bits. The result stands for `operations` operations, and
    /// `operands` follows from their operands.
    pub(super) fn flipped_bits(&mut self, width: u32, operands: u64, operations: u64) -> u64 {
        let strikes = match self.fault.trigger {
            PlantedTrigger::Always => true,
            PlantedTrigger::Operands(_) => {
                split_mix(operands) <= self.striking_hashes.saturating_mul(operations)
            }
            PlantedTrigger::OnceIn(_) if self.operations_left >= operations => {
                self.operations_left -= operations;
                false
            }
            PlantedTrigger::OnceIn(mean) => {
                self.draw_gap(mean);
                true
            }
        };
        u64::from(strikes) << (self.fault.bit % width)
    }

    /// Returns an integer result, which stands for `operations` operations, as the faulty unit computes it.
    pub(super) fn word(&mut self, word: u64, operations: usize) -> u64 {
        word ^ self.flipped_bits(u64::BITS, word, operations as u64)
    }

    /// Applies [`FaultInjector::word`] to each word of `bytes`.
    pub(super) fn bytes(&mut self, bytes: &mut [u8], operations_per_word: usize) {
        for word in bytes.as_chunks_mut().0 {
            *word = self.word(u64::from_le_bytes(*word), operations_per_word).to_le_bytes();
        }
    }
}
