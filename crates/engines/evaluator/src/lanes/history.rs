//! Computes the checksum [`Mixed`](crate::choices::ChecksumKind::Mixed) of the answer versions 1 to 3, lane by lane.

use super::{
    code::{Column, Mask},
    memory::LaneMemory,
    scalar::{ScalarLanes, two_limbs},
};
use crate::checksum::history::MixedEvidence;

/// The checksum state of each lane of a block, once the lane has absorbed a value.
#[derive(Default)]
pub(super) struct MixedStates(Vec<Option<MixedEvidence>>);

impl MixedStates {
    /// Runs a [`LaneCall::Mix`](super::code::LaneCall::Mix), which absorbs the value in `limbs`.
    pub(super) fn absorb(&mut self, limbs: [Column; 2], selected: ScalarLanes<'_>) {
        self.0.resize(selected.lanes, None);
        let limbs = limbs.map(|limb| selected.memory.column(limb));
        selected.for_each(|lane| {
            self.0[lane].get_or_insert_default().word(two_limbs(&limbs, lane).cast_unsigned());
        });
    }

    /// Returns the sum of the checksums in the `settled` lanes, and clears the states for the next block.
    pub(super) fn take_sum(&mut self, memory: LaneMemory<'_>, settled: Mask, lanes: usize) -> u128 {
        self.0.resize(lanes, None);
        let mut sum = 0_u128;
        memory.for_each_lane(settled, None, lanes, |lane| {
            sum = sum.wrapping_add(self.0[lane].map_or(0, MixedEvidence::term));
        });
        self.0.clear();
        sum
    }
}
