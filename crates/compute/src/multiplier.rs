//! Defines the interface through which big-integer products are offloaded from the CPU, for example to a GPU.

use std::fmt::Debug;

/// A device that multiplies big integers faster than the CPU.
pub trait Multiplier: Debug + Send + Sync {
    /// Returns the limbs of `a b`, or of `a^2` if `b` is `None`. The result is little-endian and has as many
    /// limbs as both factors together. Returns `None` if the CPU is faster, or if the device is busy or has
    /// failed.
    fn product(&self, a: &[u64], b: Option<&[u64]>) -> Option<Vec<u64>>;

    /// Like [`Multiplier::product`], for the products of `common` with each of the two `factors`.
    fn products(&self, common: &[u64], factors: [&[u64]; 2]) -> Option<[Vec<u64>; 2]>;

    /// Reports that the last product was wrong. The CPU recomputes it.
    fn report_wrong_product(&self);

    /// Frees the resources cached for further products. Called when the computation ends.
    fn release(&self);
}
