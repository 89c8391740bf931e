//! Implements the butterflies of radix 2, 3, 4, 5 and 7, which split a polynomial into its remainders and
//! recombine them.
//!
//! A polynomial modulo `x^(rm) - v` consists of r parts `X_j` of m coefficients each. Its remainder modulo
//! `x^m - u`, for each u with `u^r = v`, is the sum of `X_j u^j`. The inverse butterflies recover the parts,
//! scaled by r.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use super::{
    block::{ComplexVector, FftBlock, Twiddle, WIDTH},
    simd::{Lanes, SimdRoutine},
};

/// The twiddle factors of one step of radix `RADIX`.
pub(super) trait Butterfly<const RADIX: usize>: Copy + Sync {
    /// Turns one vector of each part into one vector of each remainder.
    fn split<L: Lanes>(&self, parts: [ComplexVector<L>; RADIX]) -> [ComplexVector<L>; RADIX];
    /// Reverses [`Butterfly::split`], and scales by `RADIX`.
    fn combine<L: Lanes>(&self, remainders: [ComplexVector<L>; RADIX]) -> [ComplexVector<L>; RADIX];
}

/// Applies a butterfly to all coefficients of parts of equal length.
pub(super) struct Butterflies<'d, B, const RADIX: usize, const IS_INVERSE: bool> {
    pub(super) parts: [&'d mut [FftBlock]; RADIX],
    pub(super) butterfly: B,
}

impl<B: Butterfly<RADIX>, const RADIX: usize, const IS_INVERSE: bool> SimdRoutine
    for Butterflies<'_, B, RADIX, IS_INVERSE>
{
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let Self { parts, butterfly } = self;
        apply::<L, B, RADIX, IS_INVERSE>(&butterfly, None, parts);
    }
}

/// Like [`Butterflies`], but writes the results to other parts.
pub(super) struct MovingButterflies<'d, B, const RADIX: usize, const IS_INVERSE: bool> {
    pub(super) from: [&'d [FftBlock]; RADIX],
    pub(super) to: [&'d mut [FftBlock]; RADIX],
    pub(super) butterfly: B,
}

impl<B: Butterfly<RADIX>, const RADIX: usize, const IS_INVERSE: bool> SimdRoutine
    for MovingButterflies<'_, B, RADIX, IS_INVERSE>
{
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let Self { from, to, butterfly } = self;
        apply::<L, B, RADIX, IS_INVERSE>(&butterfly, Some(from), to);
    }
}

/// Fills `parts` with the results for `inputs`, or for their own contents.
#[inline(always)]
#[expect(
    clippy::needless_pass_by_value,
    reason = "it writes through the parts, and keeps their addresses in registers"
)]
fn apply<L: Lanes, B: Butterfly<RADIX>, const RADIX: usize, const IS_INVERSE: bool>(
    butterfly: &B,
    inputs: Option<[&[FftBlock]; RADIX]>,
    parts: [&mut [FftBlock]; RADIX],
) {
    let length = parts[0].len();
    // Use plain loops. The compiler unrolls those with constant bounds, but does not always inline
    // iterator chains.
    let mut part = 0;
    while part < RADIX {
        assert!(parts[part].len() == length);
        if let Some(inputs) = inputs {
            assert!(inputs[part].len() == length);
        }
        part += 1;
    }
    for index in 0..length {
        let mut from = 0;
        while from < WIDTH {
            let mut values = [ComplexVector::<L>::all([0.0, 0.0]); RADIX];
            part = 0;
            while part < RADIX {
                let block =
                    if let Some(inputs) = inputs { &inputs[part][index] } else { &parts[part][index] };
                values[part] = ComplexVector::load(block, from);
                part += 1;
            }
            let values = if IS_INVERSE { butterfly.combine(values) } else { butterfly.split(values) };
            part = 0;
            while part < RADIX {
                values[part].store(&mut parts[part][index], from);
                part += 1;
            }
            from += L::COUNT;
        }
    }
}

/// Splits into the remainders for `u` and `-u`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Radix2Twiddle(pub(super) Twiddle);

impl Butterfly<2> for Radix2Twiddle {
    #[inline(always)]
    fn split<L: Lanes>(&self, [a, b]: [ComplexVector<L>; 2]) -> [ComplexVector<L>; 2] {
        let product = b.times(ComplexVector::all(self.0));
        [a.plus(product), a.minus(product)]
    }

    #[inline(always)]
    fn combine<L: Lanes>(&self, [a, b]: [ComplexVector<L>; 2]) -> [ComplexVector<L>; 2] {
        [a.plus(b), a.minus(b).times_conjugate(ComplexVector::all(self.0))]
    }
}

/// Splits into the remainders for `u`, `-u`, `iu` and `-iu`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Radix4Twiddles {
    pub(super) root: Twiddle,
    pub(super) square: Twiddle,
}

impl Radix4Twiddles {
    /// `u`, `u^2` and `u^3`. The last is computed, which keeps the tables small.
    #[inline(always)]
    fn powers<L: Lanes>(&self) -> [ComplexVector<L>; 3] {
        let root = ComplexVector::all(self.root);
        let square = ComplexVector::all(self.square);
        [root, square, root.times(square)]
    }
}

impl Butterfly<4> for Radix4Twiddles {
    /// Takes 16 multiplications and 8 additions, which many CPUs run in separate units.
    #[inline(always)]
    fn split<L: Lanes>(&self, [a, b, c, d]: [ComplexVector<L>; 4]) -> [ComplexVector<L>; 4] {
        let [root, square, cube] = self.powers();
        let b = b.times(root);
        let even_sum = a.plus_times(c, square);
        let odd_sum = b.plus_times(d, cube);
        let even_difference = a.twice_minus(even_sum);
        let odd_difference = b.twice_minus(odd_sum);
        [
            even_sum.plus(odd_sum),
            even_sum.minus(odd_sum),
            even_difference.plus_i_times(odd_difference),
            even_difference.minus_i_times(odd_difference),
        ]
    }

    #[inline(always)]
    fn combine<L: Lanes>(&self, [a, b, c, d]: [ComplexVector<L>; 4]) -> [ComplexVector<L>; 4] {
        let [root, square, cube] = self.powers();
        let (sum, difference) = (a.plus(b), a.minus(b));
        let (other_sum, other_difference) = (c.plus(d), c.minus(d));
        [
            sum.plus(other_sum),
            difference.minus_i_times(other_difference).times_conjugate(root),
            sum.minus(other_sum).times_conjugate(square),
            difference.plus_i_times(other_difference).times_conjugate(cube),
        ]
    }
}

/// Splits into the remainders for `u z^k`, where `z = exp(2 pi i / RADIX)` and `RADIX` is odd.
#[derive(Debug, Clone, Copy)]
pub(super) struct OddRadixTwiddles<const RADIX: usize> {
    /// The powers of u.
    pub(super) powers: [Twiddle; RADIX],
    /// The powers of z.
    pub(super) units: [Twiddle; RADIX],
}

impl<const RADIX: usize> OddRadixTwiddles<RADIX> {
    /// Returns the sums of `values[j] z^(jk)`. The terms for j and -j share a cosine and a sine, and so do
    /// the sums for k and -k.
    #[inline(always)]
    fn fourier_sums<L: Lanes>(&self, mut values: [ComplexVector<L>; RADIX]) -> [ComplexVector<L>; RADIX] {
        let mut sums = values;
        let mut j = 1;
        while j <= RADIX / 2 {
            let value = values[j];
            let opposite = values[RADIX - j];
            (values[j], values[RADIX - j]) = (value.plus(opposite), value.minus(opposite));
            sums[0] = sums[0].plus(values[j]);
            j += 1;
        }
        let mut k = 1;
        while k <= RADIX / 2 {
            let mut cosines = values[0].plus_scaled(values[1], self.units[k][0]);
            let mut sines = values[RADIX - 1].scaled(self.units[k][1]);
            j = 2;
            while j <= RADIX / 2 {
                let [cosine, sine] = self.units[j * k % RADIX];
                cosines = cosines.plus_scaled(values[j], cosine);
                sines = sines.plus_scaled(values[RADIX - j], sine);
                j += 1;
            }
            (sums[k], sums[RADIX - k]) = (cosines.plus_i_times(sines), cosines.minus_i_times(sines));
            k += 1;
        }
        sums
    }
}

impl<const RADIX: usize> Butterfly<RADIX> for OddRadixTwiddles<RADIX> {
    #[inline(always)]
    fn split<L: Lanes>(&self, mut parts: [ComplexVector<L>; RADIX]) -> [ComplexVector<L>; RADIX] {
        let mut j = 1;
        while j < RADIX {
            parts[j] = parts[j].times(ComplexVector::all(self.powers[j]));
            j += 1;
        }
        self.fourier_sums(parts)
    }

    #[inline(always)]
    fn combine<L: Lanes>(&self, remainders: [ComplexVector<L>; RADIX]) -> [ComplexVector<L>; RADIX] {
        let sums = self.fourier_sums(remainders);
        let mut parts = sums;
        let mut j = 1;
        while j < RADIX {
            parts[j] = sums[RADIX - j].times_conjugate(ComplexVector::all(self.powers[j]));
            j += 1;
        }
        parts
    }
}
