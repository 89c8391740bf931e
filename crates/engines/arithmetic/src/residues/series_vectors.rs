//! Sums a series modulo a prime with AVX-512-IFMA. It processes sixteen ranges of terms at once, and several
//! terms per step.
//!
//! If b is 1, the recurrence with `a' = a p` is `T <- T q + P a'`, `P <- P p`, `Q <- Q q`, using the P from
//! before the term. Two such steps combine into one with the polynomials `p(k) p(k + 1)`, `q(k) q(k + 1)` and
//! `a'(k) q(k + 1) + p(k) a'(k + 1)`. Up to four terms are fused into one step, as long as its polynomials
//! have at most 16 coefficients. With finite differences, polynomials of any degree cost only additions,
//! which are cheap in SIMD: four terms of the Chudnovsky series take 4 products and 37 sums instead of 16
//! and 28. Products are Montgomery products with `R = 2^104` and 52-bit limbs.

use std::arch::x86_64::{
    __m512i, _mm512_add_epi64, _mm512_loadu_si512, _mm512_madd52hi_epu64, _mm512_madd52lo_epu64,
    _mm512_min_epu64, _mm512_set1_epi64, _mm512_setzero_si512, _mm512_slli_epi64, _mm512_srai_epi64,
    _mm512_srli_epi64, _mm512_storeu_si512, _mm512_sub_epi64,
};

use super::{
    modulus::Modulus, prime::RANDOM_PRIME_BITS, range_residues::RangeResidues, series::DensePolynomial,
    vectors,
};

/// Lanes per register.
const LANES: usize = 8;
/// The number of interleaved registers, which hides the latency of a product.
const REGISTERS: usize = 2;
/// The number of ranges processed at once.
pub(super) const RANGES: usize = LANES * REGISTERS;
/// The maximum number of terms per step. With more, the extra sums would outweigh the saved products.
const STEP_TERMS_MAX: u64 = 4;
/// The maximum number of coefficients in a step's polynomial.
const ROWS_MAX: usize = 16;
const LIMB_BITS: u32 = 52;

/// One value per range, spread over the registers.
type RegisterGroup = [__m512i; REGISTERS];

/// A series with several terms fused into one step, modulo a modulus of at most 61 bits. It is constructed
/// only if the CPU has the required features.
#[derive(Debug, Clone)]
pub(super) struct FusedSeries {
    modulus: Modulus,
    /// Terms per step.
    terms: u64,
    /// p, q and a' of a step, in Montgomery form with `R = 2^64`.
    polynomials: [Vec<u64>; 3],
    /// `2^104` modulo the modulus. It is the Montgomery form of 1 for `R = 2^104`, and the factor that
    /// converts from `R = 2^64`.
    widening: u64,
}

impl FusedSeries {
    /// Returns `None` if the CPU lacks the features, the modulus has more than 61 bits, b is not 1, or a
    /// degree is too high.
    pub(super) fn new([p, q, a, b]: [&DensePolynomial; 4], modulus: &Modulus) -> Option<Self> {
        if !b.is_one() || modulus.value() >> RANDOM_PRIME_BITS != 0 || !vectors::is_available() {
            return None;
        }
        let polynomials = PolynomialRing(modulus);
        let [p, q, a] = [p, q, a].map(|polynomial| polynomials.of(polynomial));
        let single = [p.clone(), q, polynomials.product(&a, &p)];
        let mut step = single.clone();
        let mut next = single.clone();
        let mut terms = 1;
        let is_short = |step: &[Vec<u64>; 3]| step.iter().all(|forms| forms.len() <= ROWS_MAX);
        while terms < STEP_TERMS_MAX {
            next = next.map(|forms| polynomials.at_next(&forms));
            let longer = polynomials.fuse(&step, &next);
            if !is_short(&longer) {
                break;
            }
            step = longer;
            terms += 1;
        }
        let two = modulus.montgomery_form(2);
        let widening = modulus.plain_residue(modulus.power(two, 2 * u64::from(LIMB_BITS)));
        is_short(&step).then_some(Self { modulus: *modulus, terms, polynomials: step, widening })
    }

    /// The number of terms that one step covers across all ranges.
    pub(super) fn terms_min(&self) -> u64 {
        self.terms * RANGES as u64
    }

    /// Sums [`RANGES`] consecutive ranges of `steps` steps each, starting at term `first`.
    pub(super) fn sum_ranges(&self, first: u64, steps: u64) -> [RangeResidues; RANGES] {
        let tables = self.polynomials.each_ref().map(|forms| self.differences(forms, first, steps));
        // SAFETY: `self` is constructed only after `vectors::is_available` has confirmed the CPU features.
        let [p, q, t] = unsafe { run_recurrence(&self.modulus, self.widening, steps, &tables) };
        std::array::from_fn(|index| RangeResidues { p: p[index], q: q[index], b: 1, t: t[index] })
    }

    /// Builds a polynomial's table of step-to-step differences for each range, in Montgomery form with
    /// `R = 2^104`.
    fn differences(&self, forms: &[u64], first: u64, steps: u64) -> StepDifferences {
        let modulus = &self.modulus;
        let polynomials = PolynomialRing(&self.modulus);
        let mut rows = [[0; RANGES]; ROWS_MAX];
        for (range, start) in (0..RANGES).zip((0..).map(|index| first + index * steps * self.terms)) {
            let mut values = [0; ROWS_MAX];
            for (value, step) in values.iter_mut().zip(0..).take(forms.len()) {
                let form = polynomials.value(forms, start + step * self.terms);
                *value = modulus.product(form, self.widening);
            }
            for level in 1..forms.len() {
                for index in (level..forms.len()).rev() {
                    values[index] = modulus.subtract(values[index], values[index - 1]);
                }
            }
            for (row, value) in rows.iter_mut().zip(values) {
                row[range] = value;
            }
        }
        StepDifferences { rows, count: forms.len() }
    }
}

/// Arithmetic on polynomials, each given as a non-empty list of coefficients in Montgomery form, constant
/// term first.
struct PolynomialRing<'m>(&'m Modulus);

impl PolynomialRing<'_> {
    fn of(&self, polynomial: &DensePolynomial) -> Vec<u64> {
        let forms: Vec<u64> =
            polynomial.coefficients().iter().map(|coefficient| self.0.form_of(coefficient)).collect();
        if forms.is_empty() { vec![0] } else { forms }
    }

    fn product(&self, left: &[u64], right: &[u64]) -> Vec<u64> {
        let mut product = vec![0; left.len() + right.len() - 1];
        for (index, left) in left.iter().enumerate() {
            for (sum, right) in product[index..].iter_mut().zip(right) {
                *sum = self.0.add(*sum, self.0.product(*left, *right));
            }
        }
        product
    }

    fn sum(&self, left: &[u64], right: &[u64]) -> Vec<u64> {
        let at = |forms: &[u64], index: usize| forms.get(index).copied().unwrap_or(0);
        let degrees = 0..left.len().max(right.len());
        degrees.map(|index| self.0.add(at(left, index), at(right, index))).collect()
    }

    /// Returns the polynomial f(k + 1), given f(k).
    fn at_next(&self, forms: &[u64]) -> Vec<u64> {
        let mut shifted = forms.to_vec();
        for end in 0..forms.len() {
            for index in (end..forms.len() - 1).rev() {
                shifted[index] = self.0.add(shifted[index], shifted[index + 1]);
            }
        }
        shifted
    }

    fn value(&self, forms: &[u64], k: u64) -> u64 {
        let k = self.0.montgomery_form(k);
        forms.iter().rev().fold(0, |value, form| self.0.add(self.0.product(value, k), *form))
    }

    /// Fuses two consecutive steps into one.
    fn fuse(&self, [p, q, a]: &[Vec<u64>; 3], [next_p, next_q, next_a]: &[Vec<u64>; 3]) -> [Vec<u64>; 3] {
        let sum = self.sum(&self.product(a, next_q), &self.product(p, next_a));
        [self.product(p, next_p), self.product(q, next_q), sum]
    }
}

/// The difference table of one polynomial at the current step of each range.
struct StepDifferences {
    rows: [[u64; RANGES]; ROWS_MAX],
    count: usize,
}

/// A [`StepDifferences`] loaded into registers.
struct VectorDifferences {
    rows: [RegisterGroup; ROWS_MAX],
    count: usize,
}

impl VectorDifferences {
    #[target_feature(enable = "avx512f")]
    fn new(table: &StepDifferences) -> Self {
        let mut rows = [[_mm512_setzero_si512(); REGISTERS]; ROWS_MAX];
        for (row, values) in rows.iter_mut().zip(&table.rows) {
            let (registers, _) = values.as_chunks::<LANES>();
            for (register, values) in row.iter_mut().zip(registers) {
                // SAFETY: the array holds the 64 bytes that are read, and the load needs no alignment.
                *register = unsafe { _mm512_loadu_si512(values.as_ptr().cast()) };
            }
        }
        Self { rows, count: table.count.min(ROWS_MAX) }
    }

    /// Advances every range by one step.
    #[inline]
    #[target_feature(enable = "avx512f")]
    fn advance(&mut self, modulus: __m512i) {
        let mut upper = self.rows[0];
        for level in 1..self.count {
            let lower = self.rows[level];
            for index in 0..REGISTERS {
                self.rows[level - 1][index] = sum(upper[index], lower[index], modulus);
            }
            upper = lower;
        }
    }
}

/// The Montgomery constants of a modulus below `2^61`, broadcast to all lanes.
struct Reduction {
    modulus: __m512i,
    /// The 9 bits of the modulus above `2^52`.
    upper: __m512i,
    /// The inverse of the modulus modulo `2^52`.
    inverse: __m512i,
}

impl Reduction {
    #[target_feature(enable = "avx512f")]
    fn new(modulus: &Modulus) -> Self {
        let all = |word: u64| _mm512_set1_epi64(word.cast_signed());
        let value = modulus.value();
        // IFMA ignores the bits of the inverse above the low 52.
        Self { modulus: all(value), upper: all(value >> LIMB_BITS), inverse: all(modulus.inverse()) }
    }

    /// The Montgomery product `a b / 2^104`, for a and b below the modulus.
    ///
    /// With n the modulus, the result is the exact quotient of `a b - m n - m' n 2^52` by `2^104`. Here m is
    /// the lowest limb divided by n modulo `2^52`, and m' is the same for the next limb. So the low limb of
    /// `m n` equals the limb that it cancels, and no borrow occurs. Since `a b < n^2` and
    /// `m n + m' n 2^52 < n 2^104`, the quotient lies in (-n, n).
    #[inline]
    #[target_feature(enable = "avx512f,avx512ifma")]
    fn product(&self, a: __m512i, b: __m512i) -> __m512i {
        let zero = _mm512_setzero_si512();
        let a_upper = _mm512_srli_epi64::<LIMB_BITS>(a);
        let b_upper = _mm512_srli_epi64::<LIMB_BITS>(b);
        let low = _mm512_madd52lo_epu64(zero, a, b);
        let middle = _mm512_madd52hi_epu64(zero, a, b);
        let middle = _mm512_madd52lo_epu64(middle, a, b_upper);
        let middle = _mm512_madd52lo_epu64(middle, a_upper, b);
        let high = _mm512_madd52hi_epu64(zero, a, b_upper);
        let high = _mm512_madd52hi_epu64(high, a_upper, b);
        let high = _mm512_madd52lo_epu64(high, a_upper, b_upper);
        let first = _mm512_madd52lo_epu64(zero, low, self.inverse);
        let subtrahend = _mm512_madd52hi_epu64(zero, first, self.modulus);
        let subtrahend = _mm512_madd52lo_epu64(subtrahend, first, self.upper);
        let subtrahend_high = _mm512_madd52hi_epu64(zero, first, self.upper);
        let middle = _mm512_sub_epi64(middle, subtrahend);
        // Even for a negative value, the low 52 bits are its residue modulo 2^52.
        let second = _mm512_madd52lo_epu64(zero, middle, self.inverse);
        let subtrahend_high = _mm512_madd52hi_epu64(subtrahend_high, second, self.modulus);
        let subtrahend_high = _mm512_madd52lo_epu64(subtrahend_high, second, self.upper);
        let subtrahend_top = _mm512_madd52hi_epu64(zero, second, self.upper);
        let subtrahend_high =
            _mm512_add_epi64(subtrahend_high, _mm512_slli_epi64::<LIMB_BITS>(subtrahend_top));
        let high = _mm512_add_epi64(high, _mm512_srai_epi64::<LIMB_BITS>(middle));
        let difference = _mm512_sub_epi64(high, subtrahend_high);
        // A negative difference is huge as an unsigned number, so the minimum is the corrected value.
        _mm512_min_epu64(difference, _mm512_add_epi64(difference, self.modulus))
    }
}

/// `a + b` modulo `modulus`, for reduced a and b.
#[inline]
#[target_feature(enable = "avx512f")]
fn sum(a: __m512i, b: __m512i, modulus: __m512i) -> __m512i {
    let sum = _mm512_add_epi64(a, b);
    // For a sum below the modulus, the difference wraps and exceeds the sum.
    _mm512_min_epu64(sum, _mm512_sub_epi64(sum, modulus))
}

/// Returns the residues of P, Q and T for each range. `one` is the Montgomery form of 1.
#[target_feature(enable = "avx512f,avx512ifma")]
fn run_recurrence(
    modulus: &Modulus,
    one: u64,
    steps: u64,
    tables: &[StepDifferences; 3],
) -> [[u64; RANGES]; 3] {
    let reduction = Reduction::new(modulus);
    let [mut p, mut q, mut a] = [
        VectorDifferences::new(&tables[0]),
        VectorDifferences::new(&tables[1]),
        VectorDifferences::new(&tables[2]),
    ];
    let one = _mm512_set1_epi64(one.cast_signed());
    let mut products = [[one; REGISTERS]; 2];
    let mut total = [_mm512_setzero_si512(); REGISTERS];
    for _ in 0..steps {
        for index in 0..REGISTERS {
            let addend = reduction.product(products[0][index], a.rows[0][index]);
            let above = reduction.product(total[index], q.rows[0][index]);
            total[index] = sum(above, addend, reduction.modulus);
            products[0][index] = reduction.product(products[0][index], p.rows[0][index]);
            products[1][index] = reduction.product(products[1][index], q.rows[0][index]);
        }
        p.advance(reduction.modulus);
        q.advance(reduction.modulus);
        a.advance(reduction.modulus);
    }
    let [p, q] = products;
    let unit = _mm512_set1_epi64(1);
    let mut residues = [[0; RANGES]; 3];
    for (residues, lanes) in residues.iter_mut().zip([p, q, total]) {
        let (registers, _) = residues.as_chunks_mut::<LANES>();
        for (values, lanes) in registers.iter_mut().zip(lanes) {
            let residue = reduction.product(lanes, unit);
            // SAFETY: the array holds the 64 bytes that are written, and the store needs no alignment.
            unsafe { _mm512_storeu_si512(values.as_mut_ptr().cast(), residue) };
        }
    }
    residues
}
