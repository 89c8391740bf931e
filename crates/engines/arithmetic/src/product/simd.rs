//! Abstracts over SIMD vectors of doubles, and dispatches generic routines to the vector width that the CPU
//! supports.

#[cfg(target_arch = "x86_64")]
mod avx2_writer;
#[cfg(target_arch = "x86_64")]
mod avx512_writer;
#[cfg(any(test, not(target_arch = "x86_64")))]
mod plain;
#[cfg(target_arch = "x86_64")]
mod x86;

use std::sync::atomic::{AtomicBool, Ordering};

use super::digit_writer::DigitWriter;

/// Whether [`Registers::chosen`] passes over AVX-512.
static AVOIDS_AVX512: AtomicBool = AtomicBool::new(false);

/// Makes all later products of this process use AVX2 even if the CPU has AVX-512, so that a benchmark can
/// measure both. The products are the same.
pub fn avoid_avx512() {
    AVOIDS_AVX512.store(true, Ordering::Relaxed);
}

/// A SIMD vector of doubles.
pub(super) trait Lanes: Copy {
    /// The number of lanes.
    const COUNT: usize;
    /// The fastest writer of digits of `BITS` bits.
    type Writer<const BITS: u32>: DigitWriter;

    /// Loads the first `COUNT` elements of a slice.
    fn load(from: &[f64]) -> Self;
    fn store(self, to: &mut [f64]);
    fn all(value: f64) -> Self;
    fn plus(self, other: Self) -> Self;
    fn minus(self, other: Self) -> Self;
    fn times(self, other: Self) -> Self;
    /// `self * factor + more`, fused.
    fn times_plus(self, factor: Self, more: Self) -> Self;
    /// `self * factor - less`, fused.
    fn times_minus(self, factor: Self, less: Self) -> Self;
    /// `more - self * factor`, fused.
    fn times_from(self, factor: Self, more: Self) -> Self;
    /// `max(self, abs(other))` in each lane.
    fn largest(self, other: Self) -> Self;
    /// Concatenates `self` and `above`, and extracts one vector starting at lane `from`.
    fn across(self, above: Self, from: usize) -> Self;
    /// Extracts eight fields of `BITS` bits, of which the first begins at byte 1. Each digit is its field read
    /// as a signed number, plus the bit that precedes the field.
    fn digits<const BITS: u32>(window: &[u8; 32]) -> [f64; 8];
}

/// A routine that is generic over the vector width.
pub(super) trait SimdRoutine {
    type Output;

    fn call<L: Lanes>(self) -> Self::Output;
}

/// A SIMD instruction set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Registers {
    /// Portable arrays, which the compiler may vectorize.
    #[cfg(any(test, not(target_arch = "x86_64")))]
    Plain,
    /// Four doubles per vector.
    #[cfg(target_arch = "x86_64")]
    Avx2,
    /// Eight doubles per vector.
    #[cfg(target_arch = "x86_64")]
    Avx512,
}

impl Registers {
    /// The instruction set that products use, or `None` if GMP is faster on this CPU.
    pub(super) fn chosen() -> Option<Self> {
        let widest = Self::found().next()?;
        Some(if AVOIDS_AVX512.load(Ordering::Relaxed) { widest.short() } else { widest })
    }

    /// The instruction sets of this CPU that make the FFT fast, widest first.
    #[cfg(target_arch = "x86_64")]
    pub(super) fn found() -> impl Iterator<Item = Self> {
        x86::found()
    }

    /// The instruction sets of this CPU that make the FFT fast. That requires fused multiply-add, which every
    /// 64-bit ARM CPU has.
    #[cfg(not(target_arch = "x86_64"))]
    pub(super) fn found() -> impl Iterator<Item = Self> {
        let is_supported = cfg!(all(target_arch = "aarch64", target_endian = "little"));
        is_supported.then_some(Self::Plain).into_iter()
    }

    /// The instruction set for routines that gain nothing from wider vectors.
    pub(super) fn short(self) -> Self {
        match self {
            #[cfg(target_arch = "x86_64")]
            Self::Avx512 => Self::Avx2,
            short => short,
        }
    }

    pub(super) fn is_wide(self) -> bool {
        self != self.short()
    }

    /// Runs a routine with this instruction set.
    pub(super) fn run<T: SimdRoutine>(self, routine: T) -> T::Output {
        match self {
            #[cfg(any(test, not(target_arch = "x86_64")))]
            Self::Plain => routine.call::<[f64; 4]>(),
            // SAFETY: `found` yields only instruction sets that the CPU supports.
            #[cfg(target_arch = "x86_64")]
            Self::Avx2 => unsafe { x86::run_avx2(routine) },
            // SAFETY: `found` yields only instruction sets that the CPU supports.
            #[cfg(target_arch = "x86_64")]
            Self::Avx512 => unsafe { x86::run_avx512(routine) },
        }
    }
}
