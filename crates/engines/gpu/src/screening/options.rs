//! Defines how a card is screened.

use job::drill::{PlantedFault, PlantedSite, PlantedTrigger};
use wire::unit::Unit;

/// The settings of one card's screening.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct CardScreeningOptions {
    /// The share of the card's memory to test, at most 100. With 0 the memory is not tested.
    pub memory_percent: u8,
    /// A drill. It is ignored unless its unit is this card.
    pub planted: Option<PlantedFault>,
}

impl CardScreeningOptions {
    /// Leaves room for the jobs of a worker, and for a display.
    pub const MEMORY_PERCENT_DEFAULT: u8 = 50;

    /// Plants the drill [`job::drill::MachineFault::GpuBitFlip`] in a card: one wrong bit in every integer kernel.
    #[must_use]
    pub fn with_bit_flip(self, card: Unit) -> Self {
        let fault = PlantedFault {
            unit: card,
            site: PlantedSite::Integers,
            lane: 0,
            bit: 0,
            trigger: PlantedTrigger::Always,
            one_task_in: None,
        };
        Self { planted: Some(fault), ..self }
    }
}

impl Default for CardScreeningOptions {
    fn default() -> Self {
        Self { memory_percent: Self::MEMORY_PERCENT_DEFAULT, planted: None }
    }
}
