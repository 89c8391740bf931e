//! Decides whether and where a planted fault strikes a round. It strikes at most one operation of a round.

use job::drill::{PlantedFault, PlantedSite, PlantedTrigger};
use screening::{RoundSeed, TestShape};

use super::operands::OperandStream;

/// The operation that a fault strikes.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct CardStrike {
    /// Not yet reduced modulo the number of lanes.
    pub(super) lane: u32,
    /// The bit that flips. Zero if there is no strike.
    pub(super) mask: u64,
    /// Taken modulo the number of copies.
    pub(super) copy: u32,
    /// Taken modulo the length of the kernel's loop.
    pub(super) repeat: u32,
}

#[derive(Debug)]
pub(super) struct CardDrill {
    fault: Option<PlantedFault>,
    /// The rounds so far, which make a random fault differ in a replay.
    rounds: u64,
}

impl CardDrill {
    pub(super) fn new(fault: Option<PlantedFault>) -> Self {
        Self { fault, rounds: 0 }
    }

    /// Returns the strike in a round that uses `site`, and whose words have `word_bits` bits.
    pub(super) fn strike(
        &mut self,
        site: PlantedSite,
        shape: &TestShape,
        round: RoundSeed,
        word_bits: u32,
    ) -> CardStrike {
        let Some(fault) = self.fault.filter(|fault| fault.site == site) else { return CardStrike::default() };
        self.rounds += 1;
        let first = CardStrike { lane: fault.lane, mask: 1 << (fault.bit % word_bits), copy: 0, repeat: 0 };
        // The test and the round fix the operands.
        let by_operands = OperandStream::of_round(shape.name, round).mixed_with(fault.lane.into());
        let (mut random, one_in) = match fault.trigger {
            PlantedTrigger::Always => return first,
            PlantedTrigger::OnceIn(count) => (by_operands.mixed_with(self.rounds), count),
            PlantedTrigger::Operands(count) => (by_operands, count),
        };
        if random.word() % one_in < shape.operations {
            CardStrike { copy: random.limb(), repeat: random.limb(), ..first }
        } else {
            CardStrike::default()
        }
    }
}
