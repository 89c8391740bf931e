//! Sums a hypergeometric series modulo word-sized moduli. This is the CPU reference for the GPU kernel
//! `series_residues`.
//!
//! A range of terms is represented by P, Q and B, the products of p(k), q(k) and b(k), and by T such that the
//! sum is `T / (B Q)`. They follow from the recurrence
//!
//! ```text
//! P <- P p(k)      T <- T q(k) b(k) + a(k) B P      Q <- Q q(k)      B <- B b(k)
//! ```
//!
//! starting at P = Q = B = 1 and T = 0. (By induction: term k adds `a(k) / b(k) P / Q`, where P and Q include
//! k. Multiplied by the new denominator `B b(k) Q q(k)`, that is `a(k) B P`.) The recurrence uses only sums
//! and products, so it holds modulo any number. If binary splitting removes common factors, `P / Q` and
//! `T / Q` are unchanged, so such results are compared by `T Q' = T' Q`.
//!
//! The polynomials advance from one index to the next by finite differences (`differences.rs`). A term of the
//! Chudnovsky series then costs 4 products and 7 sums instead of 11 products.
//!
//! For each modulus, the range is split into chunks for the threads. Each chunk is split into interleaved
//! lanes, which hides the latency of dependent products. Chunks and lanes are merged in order.

use std::{
    ops::Range,
    sync::atomic::{AtomicU64, Ordering},
};

use rayon::prelude::*;

#[cfg(target_arch = "x86_64")]
use super::series_vectors::FusedSeries;
use super::{
    differences::{Coefficients, DifferenceTable},
    modulus::{Modulus, product, sum},
    range_residues::RangeResidues,
    series::{HypergeometricSeries, SeriesError, check_term_range},
};
use crate::{
    control::{Cancelled, Control},
    parallel::note_helpers,
};

/// The number of interleaved subranges per chunk.
const LANES: usize = 4;
/// The number of terms between cancellation checks. A chunk takes a few milliseconds, or one with SIMD.
const CHUNK_TERMS: u64 = 1 << 17;
/// The minimum number of terms for which interleaved lanes are worth their setup cost.
const LANES_TERMS_MIN: u64 = 64;
/// The minimum number of terms for which the SIMD path is worth its setup cost.
#[cfg(target_arch = "x86_64")]
const VECTOR_TERMS_MIN: u64 = 4096;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SeriesResiduesError {
    #[error(transparent)]
    Cancelled(#[from] Cancelled),
    /// The range of terms is out of bounds.
    #[error(transparent)]
    Series(#[from] SeriesError),
}

/// Computes P, Q, B and T of a range of terms modulo each of `moduli`, in their order. Runs on the caller's
/// rayon pool, in linear time and with a few words of memory per chunk.
///
/// # Errors
/// [`SeriesResiduesError`] if the computation is cancelled or the range is out of bounds.
pub fn series_residues(
    series: &HypergeometricSeries,
    range: Range<u64>,
    moduli: &[Modulus],
    control: &Control,
) -> Result<Vec<RangeResidues>, SeriesResiduesError> {
    check_term_range(range.start, range.end)?;
    let chunks = (range.end - range.start).div_ceil(CHUNK_TERMS);
    let all = u128::from(chunks) * moduli.len() as u128;
    let done = AtomicU64::new(0);
    let residues: Result<Vec<RangeResidues>, Cancelled> = moduli
        .par_iter()
        .inspect(note_helpers())
        .map(|modulus| {
            ReducedSeries::new(series, modulus).sum_in_chunks(range.clone(), &|| {
                let so_far = u128::from(done.fetch_add(1, Ordering::Relaxed)) + 1;
                control.set_permille(u16::try_from(so_far * 1000 / all).unwrap_or(1000));
                control.check()
            })
        })
        .collect();
    Ok(residues?)
}

/// A series reduced modulo one modulus. A polynomial that is the constant 1 is `None`.
pub struct ReducedSeries<'m> {
    modulus: &'m Modulus,
    p: Option<Coefficients>,
    q: Option<Coefficients>,
    a: Option<Coefficients>,
    b: Option<Coefficients>,
    /// The SIMD path, if the CPU and the series support it.
    #[cfg(target_arch = "x86_64")]
    steps: Option<FusedSeries>,
}

impl<'m> ReducedSeries<'m> {
    pub fn new(series: &HypergeometricSeries, modulus: &'m Modulus) -> Self {
        let [p, q, a, b] = series.polynomials().map(|polynomial| Coefficients::new(polynomial, modulus));
        Self {
            modulus,
            p,
            q,
            a,
            b,
            #[cfg(target_arch = "x86_64")]
            steps: FusedSeries::new(series.polynomials(), modulus),
        }
    }

    /// Sums a range on all threads, and calls `after_chunk` after each chunk.
    ///
    /// # Errors
    /// If the computation is cancelled.
    pub fn sum_in_chunks(
        &self,
        range: Range<u64>,
        after_chunk: &(dyn Fn() -> Result<(), Cancelled> + Sync),
    ) -> Result<RangeResidues, Cancelled> {
        // rayon reduces in order, so only adjacent chunks are merged and no results need buffering.
        (0..(range.end - range.start).div_ceil(CHUNK_TERMS))
            .into_par_iter()
            .inspect(note_helpers())
            .map(|number| {
                let first = range.start + number * CHUNK_TERMS;
                let sum = self.sum_range(first, range.end.min(first + CHUNK_TERMS));
                after_chunk().map(|()| sum)
            })
            .try_reduce(|| RangeResidues::EMPTY, |left, right| Ok(left.merge(right, self.modulus)))
    }

    /// Sums the terms `first..end` on the calling thread.
    pub fn sum_range(&self, first: u64, end: u64) -> RangeResidues {
        let (mut total, mut next) = self.by_vectors(first, end);
        if end - next >= LANES_TERMS_MIN {
            let terms = (end - next) / LANES as u64;
            for lane in self.lanes::<LANES>(next, terms) {
                total = total.merge(lane, self.modulus);
            }
            next += terms * LANES as u64;
        }
        let [rest] = self.lanes::<1>(next, end - next);
        total.merge(rest, self.modulus)
    }

    /// Sums a prefix of the range with SIMD. Also returns the first index that was not summed.
    #[cfg(target_arch = "x86_64")]
    fn by_vectors(&self, first: u64, end: u64) -> (RangeResidues, u64) {
        match &self.steps {
            Some(steps) if end - first >= VECTOR_TERMS_MIN => {
                let count = (end - first) / steps.terms_min();
                let ranges = steps.sum_ranges(first, count).into_iter();
                let total =
                    ranges.fold(RangeResidues::EMPTY, |total, range| total.merge(range, self.modulus));
                (total, first + count * steps.terms_min())
            }
            _ => (RangeResidues::EMPTY, first),
        }
    }

    #[cfg(not(target_arch = "x86_64"))]
    #[expect(clippy::unused_self, reason = "as on x86")]
    fn by_vectors(&self, first: u64, _: u64) -> (RangeResidues, u64) {
        (RangeResidues::EMPTY, first)
    }

    /// Sums `N` consecutive ranges of `terms` terms each, interleaved.
    fn lanes<const N: usize>(&self, first: u64, terms: u64) -> [RangeResidues; N] {
        let table = |coefficients: &Option<Coefficients>| {
            coefficients
                .as_ref()
                .map(|coefficients| DifferenceTable::<N>::new(coefficients, first, terms, self.modulus))
        };
        let [p, q, a, b] = [&self.p, &self.q, &self.a, &self.b].map(table);
        let mut sums = LaneSums {
            p: [self.modulus.one(); N],
            q: [self.modulus.one(); N],
            b: [self.modulus.one(); N],
            t: [0; N],
        };
        // In the common series some polynomials are 1, so each common shape gets a specialized loop.
        match (p, q, a, b) {
            (Some(p), Some(q), Some(a), None) => {
                sums.add::<true, true, true, false>(self.modulus, terms, [p, q, a, q]);
            }
            (None, Some(q), None, None) => {
                sums.add::<false, true, false, false>(self.modulus, terms, [q, q, q, q]);
            }
            (None, Some(q), None, Some(b)) => {
                sums.add::<false, true, false, true>(self.modulus, terms, [q, q, q, b]);
            }
            (p, q, a, b) => {
                let one = DifferenceTable::<N>::constant_one(self.modulus);
                let tables = [p, q, a, b].map(|table| table.unwrap_or(one));
                sums.add::<true, true, true, true>(self.modulus, terms, tables);
            }
        }
        std::array::from_fn(|lane| RangeResidues {
            p: self.modulus.plain_residue(sums.p[lane]),
            q: self.modulus.plain_residue(sums.q[lane]),
            b: self.modulus.plain_residue(sums.b[lane]),
            t: self.modulus.plain_residue(sums.t[lane]),
        })
    }
}

/// P, Q, B and T of each lane, in Montgomery form.
struct LaneSums<const N: usize> {
    p: [u64; N],
    q: [u64; N],
    b: [u64; N],
    t: [u64; N],
}

impl<const N: usize> LaneSums<N> {
    /// Applies `P <- P p, T <- T q b + a B P, Q <- Q q, B <- B b` for each term. Polynomials that are 1 are
    /// skipped.
    #[inline]
    fn add<const HAS_P: bool, const HAS_Q: bool, const HAS_A: bool, const HAS_B: bool>(
        &mut self,
        modulus: &Modulus,
        terms: u64,
        [mut p, mut q, mut a, mut b]: [DifferenceTable<N>; 4],
    ) {
        let value = modulus.value();
        let inverse = modulus.inverse();
        let times = |left: u64, right: u64| product(left, right, value, inverse);
        for _ in 0..terms {
            for lane in 0..N {
                if HAS_P {
                    self.p[lane] = times(self.p[lane], p.values()[lane]);
                }
                let mut addend = self.p[lane];
                let mut numerator = self.t[lane];
                if HAS_B {
                    addend = times(addend, self.b[lane]);
                    numerator = times(numerator, b.values()[lane]);
                    self.b[lane] = times(self.b[lane], b.values()[lane]);
                }
                if HAS_A {
                    addend = times(addend, a.values()[lane]);
                }
                if HAS_Q {
                    numerator = times(numerator, q.values()[lane]);
                    self.q[lane] = times(self.q[lane], q.values()[lane]);
                }
                self.t[lane] = sum(numerator, addend, value);
            }
            if HAS_P {
                p.advance(value);
            }
            if HAS_Q {
                q.advance(value);
            }
            if HAS_A {
                a.advance(value);
            }
            if HAS_B {
                b.advance(value);
            }
        }
    }
}

#[cfg(all(test, target_arch = "x86_64"))]
mod tests {
    use proptest::prelude::*;
    use rug::Integer;

    use super::*;
    use crate::residues::{DensePolynomial, random_primes};

    /// Generates polynomials of degrees that the SIMD path supports, and some that it may not.
    fn polynomial() -> impl Strategy<Value = DensePolynomial> {
        let coefficient =
            prop_oneof![any::<i64>().prop_map(Integer::from), Just(Integer::from(1) << 200_u32)];
        prop_oneof![
            1 => Just(Vec::new()),
            2 => Just(vec![Integer::from(1)]),
            6 => prop::collection::vec(coefficient, 1..=9),
        ]
        .prop_map(|coefficients| DensePolynomial::new(coefficients).unwrap())
    }

    /// Generates audit primes, random odd moduli, and edge cases of the SIMD path.
    fn modulus() -> impl Strategy<Value = Modulus> {
        prop_oneof![
            4 => any::<u64>().prop_map(|seed| random_primes(&seed.to_le_bytes(), 1)[0]),
            2 => (any::<u64>(), 3_u32..62).prop_map(|(drawn, shift)| Modulus::of_odd((drawn >> shift).max(3) | 1)),
            1 => prop::sample::select(vec![3, (1 << 52) - 1, (1 << 52) + 1, (1 << 61) - 1, (1 << 60) + 1])
                .prop_map(Modulus::of_odd),
        ]
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn vector_sums_match_the_scalar_reference(
            (p, q, a) in (polynomial(), polynomial(), polynomial()),
            modulus in modulus(),
            first in prop_oneof![0_u64..10_000, Just((1 << 47) - 7)],
            terms in prop_oneof![VECTOR_TERMS_MIN..VECTOR_TERMS_MIN + 200, 0_u64..20_000],
        ) {
            let b = DensePolynomial::new([1]).unwrap();
            let reduced = ReducedSeries::new(&HypergeometricSeries { p, q, a, b }, &modulus);
            let (sum, next) = reduced.by_vectors(first, first + terms);
            let is_summed = reduced.steps.is_some() && terms >= VECTOR_TERMS_MIN;
            prop_assert!(next <= first + terms && (next > first) == is_summed);
            let [plain] = reduced.lanes::<1>(first, next - first);
            prop_assert_eq!(sum, plain);
            let [whole] = reduced.lanes::<1>(first, terms);
            prop_assert_eq!(reduced.sum_range(first, first + terms), whole);
        }
    }

    #[test]
    fn chudnovsky_series_uses_simd_if_available() {
        let modulus = random_primes(b"pi", 1)[0];
        let reduced = ReducedSeries::new(&HypergeometricSeries::chudnovsky(), &modulus);
        let (_, next) = reduced.by_vectors(1, 1 + VECTOR_TERMS_MIN);
        assert_eq!(next > 1, super::super::vectors::is_available());
    }
}
