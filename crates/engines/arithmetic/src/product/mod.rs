//! Multiplies big integers with a floating-point FFT on CPUs with fused multiply-add (x86-64 with AVX2, and
//! ARM). From a few hundred limbs on, it is three to five times as fast as GMP.
//!
//! An integer is treated as a polynomial with small digits as coefficients (`digits.rs`). Polynomials are
//! multiplied through their remainders modulo many short polynomials (`tree.rs`, `columns.rs`, `butterflies.rs`), in SIMD
//! vectors of complex doubles (`lanes.rs`, `block.rs`). The resulting coefficients are integers up to rounding
//! error, and the digit size leaves enough headroom to keep that error far below 1/2. Division uses a Newton
//! reciprocal and corrects the quotient by its remainder (`quotient.rs`), unless it is known to be exact
//! (`exact_quotient.rs`). Square roots are alike (`root.rs`). Sums, shifts and copies use all threads (`linear.rs`).
//!
//! If the rounding error approaches 1/2, which takes specially chosen digits, GMP multiplies instead. The
//! results need not be trusted: long computations check every product and quotient modulo a prime
//! (`constants/checked_int.rs`), and recompute a wrong one with GMP.

mod block;
mod buffer;
mod butterflies;
mod carries;
mod columns;
mod convolution;
mod digit_writer;
mod digits;
mod exact_quotient;
mod isolated;
pub mod limbs;
mod linear;
mod offload;
mod quotient;
mod root;
mod simd;
mod step;
mod tree;
mod twiddles;

use rug::{Integer, integer::Order};

use self::{convolution::Fft, simd::Registers};
use crate::control::Control;

pub(crate) use self::convolution::WrappingFactor;
pub use self::{
    convolution::TransformedFactor,
    exact_quotient::ExactDivisor,
    isolated::IsolatedTransform,
    linear::{Addend, low_bits, shifted_down, sum},
    quotient::{Reciprocal, div_rem},
    root::{is_root_remainder, sqrt_rem},
};
pub use self::{simd::avoid_avx512, tree::drop_tables};

/// The FFT is faster than GMP once the shorter factor has this many limbs. The ARM value is an estimate, not
/// a measurement.
const FACTOR_WORDS_MIN: usize = if cfg!(target_arch = "x86_64") { 64 } else { 400 };
/// The same threshold for squaring.
const SQUARE_WORDS_MIN: usize = if cfg!(target_arch = "x86_64") { 100 } else { 500 };
/// The same threshold if two products share a factor.
const SHARED_WORDS_MIN: usize = FACTOR_WORDS_MIN * 3 / 4;
/// The same threshold if one factor is transformed already.
const TRANSFORMED_WORDS_MIN: usize = FACTOR_WORDS_MIN / 2;
/// The same threshold for a square with its reduction, against a step of GMP's modular power. With AVX-512, it is half
/// as high.
const REDUCTION_WORDS_MIN: usize = if cfg!(target_arch = "x86_64") { 150 } else { 400 };
/// A long number is multiplied by a factor of at most this many limbs in one linear pass.
const LINEAR_FACTOR_WORDS_MAX: usize = 4;

/// Returns whether transforms reduce modulo a number of `words` limbs faster than GMP does.
pub(crate) fn reductions_pay(words: usize) -> bool {
    Registers::chosen()
        .is_some_and(|registers| words >= REDUCTION_WORDS_MIN / if registers.is_wide() { 2 } else { 1 })
}

/// Selects the backend of products and linear passes.
#[derive(Debug, Clone, Copy)]
pub enum MulBackend<'c> {
    /// The fastest backend available to the computation.
    Fast(&'c Control),
    /// GMP only, for the retry after a wrong result.
    Gmp,
}

impl MulBackend<'_> {
    fn count_product(self, limbs: usize) {
        if let Self::Fast(control) = self {
            control.count_host_product(limbs);
        }
    }

    /// The limbs that one thread takes of a linear pass. `None` if GMP runs such passes.
    fn chunk_words(self) -> Option<usize> {
        match self {
            Self::Fast(control) => Some(control.thresholds().chunk_words),
            Self::Gmp => None,
        }
    }
}

/// Generates a pseudorandom test operand of `words` limbs with `SplitMix` (Steele, Lea and Flood). Operands
/// derived from each other may have correlated digits, which makes a product slower.
#[must_use]
pub fn sample(words: usize, seed: u64) -> Vec<u64> {
    (1..=words as u64).map(|index| split_mix(seed.wrapping_add(index))).collect()
}

/// Returns the word with this index in the sequence of `SplitMix`.
#[inline]
pub fn split_mix(index: u64) -> u64 {
    let word = index.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

/// Multiplies with the fastest CPU backend.
pub fn multiply_on_cpu(a: &[u64], b: &[u64]) -> Integer {
    let [a, b] = [a, b].map(|words| Integer::from_digits(words, Order::Lsf));
    product(&a, &b, MulBackend::Fast(&Control::default()))
}

pub fn product(a: &Integer, b: &Integer, backend: MulBackend<'_>) -> Integer {
    let words = a.as_limbs();
    let others = b.as_limbs();
    let (short, long) = if words.len() < others.len() { (a, b) } else { (b, a) };
    match backend {
        MulBackend::Fast(control)
            if short.as_limbs().len() <= LINEAR_FACTOR_WORDS_MAX
                && long.as_limbs().len() > control.thresholds().chunk_words =>
        {
            let row = |(limb, index): (&u64, u64)| {
                Addend::of(long).up(64 * index).times(*limb).negated_if(*short < 0)
            };
            sum(&short.as_limbs().iter().zip(0..).map(row).collect::<Vec<_>>(), backend)
        }
        MulBackend::Fast(control) if words.len().min(others.len()) >= FACTOR_WORDS_MIN => {
            match try_fast_product(control, words, Some(others)) {
                Some(magnitude) if (*a < 0) == (*b < 0) => magnitude,
                Some(magnitude) => -magnitude,
                None => Integer::from(a * b),
            }
        }
        _ => {
            backend.count_product(words.len() + others.len());
            Integer::from(a * b)
        }
    }
}

/// Computes the products of `common` with both `factors`. Returns `None` unless computing them together is
/// faster.
pub fn products(control: &Control, common: &Integer, factors: [&Integer; 2]) -> Option<[Integer; 2]> {
    let words = common.as_limbs();
    let others = factors.map(Integer::as_limbs);
    if words.len().min(others[0].len()).min(others[1].len()) < SHARED_WORDS_MIN {
        return None;
    }
    let by_fft = || {
        let products = convolution::products(Fft::of(control)?, words, others)?;
        for other in others {
            control.count_host_product(words.len() + other.len());
        }
        Some(products)
    };
    let result = offload::products(control, words, others.map(Some)).or_else(by_fft)?;
    let mut signs = factors.iter().map(|factor| (**factor < 0) != (*common < 0));
    Some(result.map(|magnitude| if signs.next() == Some(true) { -magnitude } else { magnitude }))
}

/// Lets the card multiply the magnitude of `common` by that of each factor, for a caller that knows their residues:
/// `are_right` checks the products. Returns `None` if they are left to the CPU.
pub fn magnitudes_by_card<const COUNT: usize>(
    control: &Control,
    common: &Integer,
    factors: [&Integer; COUNT],
    are_right: &dyn Fn(&[Integer; COUNT]) -> bool,
) -> Option<[Integer; COUNT]> {
    let others = factors.map(|factor| (!std::ptr::eq(factor, common)).then(|| factor.as_limbs()));
    offload::accepted_products(control, common.as_limbs(), others, are_right)
}

/// Transforms `common` once for many products with factors of at most `words_max` limbs. Returns `None` if
/// these products would not use the transform.
pub fn transformed(control: &Control, common: &Integer, words_max: usize) -> Option<TransformedFactor> {
    let words = common.as_limbs();
    if words.len().min(words_max) < TRANSFORMED_WORDS_MIN
        || offload::is_wanted(control, words.len(), words_max)
    {
        return None;
    }
    Some(TransformedFactor::for_keeping(Fft::of(control)?, words, words_max))
}

/// Like [`product`], where `transform` is what [`transformed`] returned for `common`.
pub fn product_with_transformed(
    a: &Integer,
    common: &Integer,
    transform: Option<&TransformedFactor>,
    backend: MulBackend<'_>,
) -> Integer {
    let transform = transform.filter(|_| matches!(backend, MulBackend::Fast(_)));
    let magnitude = transform.and_then(|transform| transform.times(a.as_limbs()));
    match magnitude.inspect(|magnitude| backend.count_product(magnitude.as_limbs().len())) {
        Some(magnitude) if (*a < 0) == (*common < 0) => magnitude,
        Some(magnitude) => -magnitude,
        None => product(a, common, backend),
    }
}

pub fn square(a: &Integer, backend: MulBackend<'_>) -> Integer {
    let words = a.as_limbs();
    let magnitude = match backend {
        MulBackend::Fast(control) if words.len() >= SQUARE_WORDS_MIN => {
            try_fast_product(control, words, None)
        }
        _ => None,
    };
    magnitude.unwrap_or_else(|| Integer::from(a.square_ref()))
}

/// Computes `a b`, or `a^2` if `b` is `None`, on the card or by FFT. Returns `None` if GMP should
/// be used.
fn try_fast_product(control: &Control, a: &[u64], b: Option<&[u64]>) -> Option<Integer> {
    if let Some([product]) = offload::products(control, a, [b]) {
        return Some(product);
    }
    control.count_host_product(a.len() + b.unwrap_or(a).len());
    convolution::product(Fft::of(control)?, a, b)
}

/// Computes the sum of `known` minus `times a b`, or minus `times a^2` if `b` is `None`. The result must have at most
/// `bits` bits, which permits a shorter, wraparound transform. No addend of `known` may have a factor.
pub fn minus_product(
    known: &[Addend<'_>],
    a: &Integer,
    b: Option<&Integer>,
    times: u64,
    bits: u64,
    backend: MulBackend<'_>,
) -> Integer {
    let wrapped = match backend {
        MulBackend::Fast(control)
            if !offload::is_wanted(control, a.as_limbs().len(), b.unwrap_or(a).as_limbs().len()) =>
        {
            wraparound_product(control, a, b, bits + 2).zip(backend.chunk_words())
        }
        _ => None,
    };
    let Some(((product, length), chunk_words)) = wrapped else {
        let product = b.map_or_else(|| square(a, backend), |b| product(a, b, backend));
        return sum(&[known, &[Addend::of(&product).times(times).negated()]].concat(), backend);
    };
    let is_negative = b.is_some_and(|b| (*a < 0) != (*b < 0));
    let subtracted = Addend::of(&product).times(times).negated_if(!is_negative);
    // Modulo `2^length + 1`, a number is the alternating sum of its segments of `length` bits.
    let mut segments = Vec::new();
    for addend in known.iter().chain([&subtracted]) {
        let indices = 0..addend.bits_max().div_ceil(length);
        segments.extend(indices.map(|index| addend.down(index * length).negated_if(index % 2 == 1)));
    }
    let wrapped = linear::wrapping_sum(&segments, false, limbs::shift(length / 64), chunk_words);
    drop(product);
    // The difference is the representative nearest to zero. One that is longer than `bits` comes out wrong and fails
    // its residue check.
    let difference = wrapped.low - wrapped.carry;
    if limbs::bits(&difference) < length {
        return difference;
    }
    sum(&[Addend::of(&difference), Addend::power_of_two(length).negated()], backend) - 1_u32
}

/// Multiplies the magnitudes modulo `2^N + 1` for some `N >= bits`, and returns the product and N. Squares
/// `a` if `b` is `None`.
fn wraparound_product(
    control: &Control,
    a: &Integer,
    b: Option<&Integer>,
    bits: u64,
) -> Option<(Integer, u64)> {
    let words = a.as_limbs();
    let others = b.map(Integer::as_limbs);
    if words.len().min(others.unwrap_or(words).len()) < SQUARE_WORDS_MIN {
        return None;
    }
    let (product, length) =
        convolution::product_modulo(Fft::of(control)?, words, others, limbs::shift(bits))?;
    control.count_host_product(length / 64);
    Some((product, length as u64))
}

/// Frees the cached buffers, and returns the memory of freed numbers to the system.
pub fn release() {
    buffer::release();
    limbs::return_freed_memory();
}

/// Returns whether this CPU supports the FFT.
pub fn is_available() -> bool {
    Registers::chosen().is_some()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Generates an integer of `words` limbs from runs of all-ones, zero and random limbs.
    fn number(words: usize) -> impl Strategy<Value = Integer> {
        let word = prop_oneof![Just(u64::MAX), Just(0), any::<u64>()];
        (prop::collection::vec((word, 1_usize..400), 1..40), any::<bool>()).prop_map(
            move |(runs, is_negative)| {
                let runs = runs.iter().cycle().flat_map(|(word, count)| std::iter::repeat_n(*word, *count));
                let digits: Vec<u64> = runs.take(words - 1).chain([1 << 63]).collect();
                let magnitude = Integer::from_digits(&digits, Order::Lsf);
                if is_negative { -magnitude } else { magnitude }
            },
        )
    }

    #[test]
    fn all_ones_operands_are_correct_at_every_transform_size() {
        // Sizes around every supported block count, with both odd and even powers of two.
        for count in [
            800, 1_024, 1_280, 1_400, 2_048, 2_560, 3_072, 3_584, 4_096, 5_120, 6_144, 7_168, 8_192, 40_960,
            65_536,
        ] {
            for off in [0, 1, 2, 3] {
                let a = (Integer::from(1) << (64 * (count / 2 + off))) - 1_u32;
                let b = (Integer::from(1) << (64 * (count - count / 2))) - 1_u32;
                assert_eq!(
                    product(&a, &b, MulBackend::Fast(&Control::default())),
                    Integer::from(&a * &b),
                    "{count} and {off}"
                );
                assert_eq!(
                    square(&a, MulBackend::Fast(&Control::default())),
                    Integer::from(a.square_ref()),
                    "{count} and {off}"
                );
            }
        }
    }

    #[test]
    fn very_long_factors_are_multiplied_correctly() {
        let a: Integer = (Integer::from(1) << (64 << 20)) - 1_u32;
        let b: Integer = (Integer::from(1) << (65 << 20)) + 1_u32;
        let expected = (a.clone() << (65 << 20)) + &a;
        assert_eq!(product(&a, &b, MulBackend::Fast(&Control::default())), expected);
    }

    #[test]
    fn minus_product_is_correct_for_either_sign() {
        let backend = MulBackend::Fast(&Control::default());
        for (words, others) in [(200, 200), (1_000, 700), (4_097, 8_000), (50_001, 50_001)] {
            let numbers = [sample(words, 1 << 40), sample(others, 1 << 41)];
            let [a, b] = numbers.map(|words| Integer::from_digits(&words, Order::Lsf));
            let bits = 64 * others as u64 + 5;
            let most = (Integer::from(1) << (64 * others + 5)) - 1_u32;
            for expected_difference in
                [Integer::new(), Integer::from(1), Integer::from(-1), -most.clone(), most]
            {
                for a in [a.clone(), -a.clone()] {
                    let known = Integer::from(&a * &b) - &expected_difference;
                    assert!(
                        -minus_product(&[Addend::of(&known)], &a, Some(&b), 1, bits, backend)
                            == expected_difference,
                        "{words} and {others} words"
                    );
                    let known = Integer::from(a.square_ref()) * u32::MAX - &expected_difference;
                    assert!(
                        -minus_product(&[Addend::of(&known)], &a, None, u32::MAX.into(), bits, backend)
                            == expected_difference,
                        "{words} words squared"
                    );
                }
            }
        }
    }

    /// The difference is half the modulus, where both representatives are about equally close to zero.
    #[test]
    fn minus_product_terminates_on_an_oversized_difference() {
        let [a, b] = [1 << 40, 1 << 41].map(|seed| Integer::from_digits(&sample(1_000, seed), Order::Lsf));
        let control = Control::default();
        let Some((_, length)) = wraparound_product(&control, &a, Some(&b), 64_000) else { return };
        let half = Integer::from(1) << limbs::shift(length - 1);
        let known = Integer::from(&a * &b) + &half;
        let result =
            minus_product(&[Addend::of(&known)], &a, Some(&b), 1, 63_998, MulBackend::Fast(&control));
        assert!(result == half || result == -(half + 1_u32));
    }

    proptest! {
        #![proptest_config(test_scale::property(60))]

        #[test]
        fn products_and_squares_are_those_of_gmp(
            (a, b) in (250_usize..6_000, 250_usize..9_000).prop_flat_map(|(a, b)| (number(a), number(b))),
        ) {
            prop_assert_eq!(product(&a, &b, MulBackend::Fast(&Control::default())), Integer::from(&a * &b));
            prop_assert_eq!(square(&a, MulBackend::Fast(&Control::default())), Integer::from(a.square_ref()));
        }
    }
}
