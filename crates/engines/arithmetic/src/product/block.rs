//! Defines the FFT's data layout, blocks of eight complex numbers, and complex arithmetic on SIMD vectors.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use super::simd::Lanes;

/// The number of coefficients in a block.
pub(super) const WIDTH: usize = 8;

/// Eight complex numbers, with real and imaginary parts in separate arrays.
#[derive(Debug, Clone, Copy)]
#[repr(C, align(64))]
pub(super) struct FftBlock {
    pub(super) re: [f64; WIDTH],
    pub(super) im: [f64; WIDTH],
}

impl FftBlock {
    pub(super) const ZERO: Self = Self { re: [0.0; WIDTH], im: [0.0; WIDTH] };
}

/// A twiddle factor, as real and imaginary part.
pub(super) type Twiddle = [f64; 2];

/// The complex numbers of a block that fit in one pair of SIMD registers.
#[derive(Clone, Copy)]
pub(super) struct ComplexVector<L> {
    pub(super) re: L,
    pub(super) im: L,
}

impl<L: Lanes> ComplexVector<L> {
    #[inline(always)]
    pub(super) fn load(block: &FftBlock, from: usize) -> Self {
        Self { re: L::load(&block.re[from..]), im: L::load(&block.im[from..]) }
    }

    #[inline(always)]
    pub(super) fn store(self, block: &mut FftBlock, from: usize) {
        self.re.store(&mut block.re[from..]);
        self.im.store(&mut block.im[from..]);
    }

    #[inline(always)]
    pub(super) fn all([re, im]: Twiddle) -> Self {
        Self { re: L::all(re), im: L::all(im) }
    }

    #[inline(always)]
    pub(super) fn plus(self, other: Self) -> Self {
        Self { re: self.re.plus(other.re), im: self.im.plus(other.im) }
    }

    #[inline(always)]
    pub(super) fn minus(self, other: Self) -> Self {
        Self { re: self.re.minus(other.re), im: self.im.minus(other.im) }
    }

    #[inline(always)]
    pub(super) fn times(self, factor: Self) -> Self {
        Self {
            re: self.im.times_from(factor.im, self.re.times(factor.re)),
            im: self.im.times_plus(factor.re, self.re.times(factor.im)),
        }
    }

    /// `self + other factor`.
    #[inline(always)]
    pub(super) fn plus_times(self, other: Self, factor: Self) -> Self {
        Self {
            re: other.im.times_from(factor.im, other.re.times_plus(factor.re, self.re)),
            im: other.im.times_plus(factor.re, other.re.times_plus(factor.im, self.im)),
        }
    }

    /// `self` times the complex conjugate of `factor`.
    #[inline(always)]
    pub(super) fn times_conjugate(self, factor: Self) -> Self {
        Self {
            re: self.im.times_plus(factor.im, self.re.times(factor.re)),
            im: self.re.times_from(factor.im, self.im.times(factor.re)),
        }
    }

    #[inline(always)]
    pub(super) fn scaled(self, factor: f64) -> Self {
        Self { re: self.re.times(L::all(factor)), im: self.im.times(L::all(factor)) }
    }

    /// `self + other factor`.
    #[inline(always)]
    pub(super) fn plus_scaled(self, other: Self, factor: f64) -> Self {
        let factor = L::all(factor);
        Self { re: other.re.times_plus(factor, self.re), im: other.im.times_plus(factor, self.im) }
    }

    /// `self + i other`.
    #[inline(always)]
    pub(super) fn plus_i_times(self, other: Self) -> Self {
        Self { re: self.re.minus(other.im), im: self.im.plus(other.re) }
    }

    /// `self - i other`.
    #[inline(always)]
    pub(super) fn minus_i_times(self, other: Self) -> Self {
        Self { re: self.re.plus(other.im), im: self.im.minus(other.re) }
    }

    /// `2 self - other`.
    #[inline(always)]
    pub(super) fn twice_minus(self, other: Self) -> Self {
        let two = L::all(2.0);
        Self { re: self.re.times_minus(two, other.re), im: self.im.times_minus(two, other.im) }
    }
}
