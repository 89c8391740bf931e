//! Counts *long work*: powers modulo long numbers, and tests and proofs of primes. An evaluation has a separate allowance
//! for it, which is far larger than its budget.
//!
//! A charge follows from sizes and forms alone, and never from the method by which a machine computes.

use arithmetic::modular::Form;
use rug::Integer;

/// A modulus or a candidate for a prime is *long* from this many bits on.
pub(crate) const LONG_BITS_MIN: u64 = 512;
/// The costs of a squaring modulo a number with a [`Form`], for each limb and each level of the transform.
const FORM_UNITS: u64 = 3;
/// The same for any other number, whose reduction takes two more products.
const GENERAL_UNITS: u64 = 8;
const STEP_OVERHEAD_UNITS: u64 = 150;

#[derive(Debug, Default)]
pub(crate) struct LongAccount {
    pub(super) limit: u64,
    /// May exceed the limit, since a number that has passed its first test always gets a verdict.
    pub(super) spent: u64,
    /// The evaluation is a trial that only counts long work, and presumes the usual result.
    pub(crate) presumes: bool,
    /// The length of the longest modulus or candidate for a prime that the trial has met.
    pub(crate) presumed_bits: u64,
    /// The numbers that have stayed probable primes. They are not tested again.
    pub(crate) probable_primes: Vec<Integer>,
}

impl LongAccount {
    pub(crate) fn new(limit: u64) -> Self {
        Self { limit, ..Self::default() }
    }
}

/// The costs of products modulo one number.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ModulusCosts {
    pub(crate) bits: u64,
    /// The cost of a squaring with its reduction.
    pub(crate) step_units: u64,
}

impl ModulusCosts {
    pub(crate) fn of(modulus: &Integer) -> Self {
        let limbs = modulus.as_limbs().len() as u64 + 1;
        let units = if Form::of(modulus).is_some() { FORM_UNITS } else { GENERAL_UNITS };
        Self {
            bits: modulus.significant_bits().into(),
            step_units: STEP_OVERHEAD_UNITS + units * limbs * u64::from(limbs.ilog2() + 1),
        }
    }

    pub(crate) fn power_units(self, exponent_bits: u64) -> u64 {
        exponent_bits.saturating_mul(self.step_units)
    }

    /// Returns the cost of the power of about the modulus's length that tests it.
    pub(crate) fn test_units(self) -> u64 {
        self.power_units(self.bits)
    }

    /// Returns the cost of a term of a Lucas sequence. The trailing zeros of its index take one product each, and other
    /// bits two.
    pub(crate) fn lucas_units(self, index: &Integer) -> u64 {
        self.power_units(2 * u64::from(index.significant_bits()) - u64::from(index.find_one(0).unwrap_or(0)))
    }
}
