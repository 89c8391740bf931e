//! Implements vectors of doubles as plain arrays, which the compiler vectorizes. On ARM, each register holds
//! two doubles.

#![expect(clippy::inline_always, reason = "must be inlined into the callers to use their target features")]

use super::{Lanes, TWO_TO_52};

const COUNT: usize = 4;

/// Builds a vector by calling `act` for each lane.
#[inline(always)]
fn each(act: impl Fn(usize) -> f64) -> [f64; COUNT] {
    [act(0), act(1), act(2), act(3)]
}

impl Lanes for [f64; COUNT] {
    const COUNT: usize = COUNT;

    #[inline(always)]
    fn load(from: &[f64]) -> Self {
        let from = &from[..COUNT];
        each(|place| from[place])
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
        each(|place| self[place] + other[place])
    }

    #[inline(always)]
    fn minus(self, other: Self) -> Self {
        each(|place| self[place] - other[place])
    }

    #[inline(always)]
    fn times(self, other: Self) -> Self {
        each(|place| self[place] * other[place])
    }

    #[inline(always)]
    fn times_plus(self, factor: Self, more: Self) -> Self {
        each(|place| self[place].mul_add(factor[place], more[place]))
    }

    #[inline(always)]
    fn times_from(self, factor: Self, more: Self) -> Self {
        each(|place| (-self[place]).mul_add(factor[place], more[place]))
    }

    #[inline(always)]
    fn largest(self, other: Self) -> Self {
        each(|place| if self[place] > other[place].abs() { self[place] } else { other[place].abs() })
    }

    #[inline(always)]
    fn across(self, above: Self, from: usize) -> Self {
        each(|place| if from + place < COUNT { self[from + place] } else { above[from + place - COUNT] })
    }

    #[inline(always)]
    fn filled(self, integers: Self, up: u32) -> Self {
        let integers = integers.bits(0);
        each(|place| f64::from_bits(self[place].to_bits() | integers[place].to_bits() << up))
    }

    #[inline(always)]
    fn bits(self, cut: u32) -> Self {
        each(|place| f64::from_bits(((self[place] + TWO_TO_52).to_bits() ^ TWO_TO_52.to_bits()) >> cut))
    }

    #[inline(always)]
    fn transpose(rows: &mut [Self]) {
        if let Some(rows) = rows.first_chunk_mut::<COUNT>() {
            let [a, b, c, d] = *rows;
            for (place, row) in rows.iter_mut().enumerate() {
                *row = [a[place], b[place], c[place], d[place]];
            }
        }
    }
}
