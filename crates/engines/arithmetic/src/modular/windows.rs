//! Appends bits of an exponent to a power. A long base has a table of odd powers for sliding windows.

use std::ops::Range;

use rug::Integer;

use super::modulus::{LongModulus, Residue};
use crate::control::Cancelled;

const WINDOW_BITS_MAX: u32 = 7;
/// The table has at most this many bits.
const TABLE_BITS_MAX: u64 = 1 << 28;

impl LongModulus<'_> {
    /// Raises `base` to a power that is not negative.
    ///
    /// # Errors
    /// If the computation is cancelled.
    pub fn power(&self, base: &Integer, exponent: &Integer) -> Result<Residue, Cancelled> {
        let bits = exponent.significant_bits();
        Windows::new(self, base, bits).append(self.residue(&Integer::from(1)), exponent, 0..bits)
    }

    /// Returns `power^(2^bits) base^e`, where e consists of the lowest `bits` bits of `exponent`.
    ///
    /// # Errors
    /// If the computation is cancelled.
    pub fn extend_power(
        &self,
        power: Residue,
        base: &Integer,
        exponent: &Integer,
        bits: u32,
    ) -> Result<Residue, Cancelled> {
        Windows::new(self, base, bits).append(power, exponent, 0..bits)
    }
}

enum Multiples {
    /// A product with the base needs no reduction.
    Short(u16),
    /// The powers 1, 3, 5 and so on. Their number is a power of two.
    OddPowers(Vec<Residue>),
}

pub(super) struct Windows<'w> {
    modulus: &'w LongModulus<'w>,
    multiples: Multiples,
}

impl<'w> Windows<'w> {
    /// Prepares `base` for about `exponent_bits` bits in all.
    pub(super) fn new(modulus: &'w LongModulus<'w>, base: &Integer, exponent_bits: u32) -> Self {
        if let Some(short) = base.to_u16() {
            return Self { modulus, multiples: Multiples::Short(short) };
        }
        let mut powers = vec![modulus.residue(base)];
        let square = modulus.square(&powers[0]);
        let entries_max = TABLE_BITS_MAX / u64::from(square.value.significant_bits().max(1));
        let products = |bits: &u32| (1 << (bits - 1)) + exponent_bits / (bits + 1);
        let fitting = (1..=WINDOW_BITS_MAX).filter(|bits| 1 << (bits - 1) <= entries_max);
        let window_bits = fitting.min_by_key(products).unwrap_or(1);
        while powers.len() < 1 << (window_bits - 1) {
            powers.push(modulus.product(&powers[powers.len() - 1], &square));
        }
        Self { modulus, multiples: Multiples::OddPowers(powers) }
    }

    /// Returns `power^(2^m) base^e`, where e consists of the m `bits` of `exponent`.
    pub(super) fn append(
        &self,
        mut power: Residue,
        exponent: &Integer,
        bits: Range<u32>,
    ) -> Result<Residue, Cancelled> {
        let modulus = self.modulus;
        let window_bits = match &self.multiples {
            Multiples::Short(_) => 1,
            Multiples::OddPowers(powers) => powers.len().ilog2() + 1,
        };
        let mut end = bits.end;
        while end > bits.start {
            modulus.control().check()?;
            // A window is a single 0, or begins and ends with 1.
            let mut start = end - 1;
            if exponent.get_bit(start) {
                start = end.saturating_sub(window_bits).max(bits.start);
                while !exponent.get_bit(start) {
                    start += 1;
                }
            }
            let mut window = 0;
            for bit in (start..end).rev() {
                power = modulus.square(&power);
                window = 2 * window + usize::from(exponent.get_bit(bit));
            }
            match &self.multiples {
                _ if window == 0 => {}
                Multiples::Short(base) => modulus.scale(&mut power, *base),
                Multiples::OddPowers(powers) => power = modulus.product(&power, &powers[window / 2]),
            }
            end = start;
        }
        Ok(power)
    }
}
