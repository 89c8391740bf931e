//! Implements vectors of doubles as plain arrays, which the compiler vectorizes. On ARM, each register holds
//! two doubles.

#![expect(clippy::inline_always, reason = "must be inlined into the callers to use their target features")]

use super::{super::digit_writer::ScalarWriter, Lanes};

const COUNT: usize = 4;

/// Builds a vector by calling `act` for each lane.
#[inline(always)]
fn each(act: impl Fn(usize) -> f64) -> [f64; COUNT] {
    [act(0), act(1), act(2), act(3)]
}

impl Lanes for [f64; COUNT] {
    const COUNT: usize = COUNT;
    type Writer<const BITS: u32> = ScalarWriter<BITS>;

    #[inline(always)]
    fn load(from: &[f64]) -> Self {
        let from = &from[..COUNT];
        each(|lane| from[lane])
    }

    #[inline(always)]
    fn store(self, to: &mut [f64]) {
        to[..COUNT].copy_from_slice(&self);
    }

    #[inline(always)]
    fn all(value: f64) -> Self {
        [value; COUNT]
    }

    #[inline(always)]
    fn plus(self, other: Self) -> Self {
        each(|lane| self[lane] + other[lane])
    }

    #[inline(always)]
    fn minus(self, other: Self) -> Self {
        each(|lane| self[lane] - other[lane])
    }

    #[inline(always)]
    fn times(self, other: Self) -> Self {
        each(|lane| self[lane] * other[lane])
    }

    #[inline(always)]
    fn times_plus(self, factor: Self, more: Self) -> Self {
        each(|lane| self[lane].mul_add(factor[lane], more[lane]))
    }

    #[inline(always)]
    fn times_minus(self, factor: Self, less: Self) -> Self {
        each(|lane| self[lane].mul_add(factor[lane], -less[lane]))
    }

    #[inline(always)]
    fn times_from(self, factor: Self, more: Self) -> Self {
        each(|lane| (-self[lane]).mul_add(factor[lane], more[lane]))
    }

    #[inline(always)]
    fn largest(self, other: Self) -> Self {
        each(|lane| if self[lane] > other[lane].abs() { self[lane] } else { other[lane].abs() })
    }

    #[inline(always)]
    fn across(self, above: Self, from: usize) -> Self {
        each(|lane| if from + lane < COUNT { self[from + lane] } else { above[from + lane - COUNT] })
    }

    #[inline(always)]
    fn digits<const BITS: u32>(window: &[u8; 32]) -> [f64; 8] {
        let mut digits = [0; 8];
        let mut index = 0;
        while index < 8 {
            let first = index * BITS as usize + 7;
            let at = first / 8;
            let bits = i32::from_le_bytes([window[at], window[at + 1], window[at + 2], window[at + 3]]);
            digits[index] = ((bits << (31 - BITS as usize - first % 8) >> (31 - BITS)) + 1) >> 1;
            index += 1;
        }
        let mut numbers = [0.0; 8];
        index = 0;
        while index < 8 {
            numbers[index] = f64::from(digits[index]);
            index += 1;
        }
        numbers
    }
}
