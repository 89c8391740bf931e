//! Reduces big integers and decimal strings modulo a word-sized prime in linear time.
//!
//! Limbs are multiplied by precomputed powers of 2^64 and summed a block at a time before any reduction, so a
//! limb costs one product and one sum. The limbs may be native words or bytes from a file. Decimal digits are
//! read eight at a time. On CPUs with AVX-512-IFMA, long inputs use `vectors.rs`. The prime `2^61 - 1` needs
//! no products at all (`mersenne.rs`).

#[cfg(target_arch = "x86_64")]
use std::sync::OnceLock;

#[cfg(target_arch = "x86_64")]
use super::vectors::{self, VectorReducer};
use super::{
    mersenne::{self, MERSENNE_PRIME},
    modulus::Modulus,
    prime::RANDOM_PRIME_BITS,
    word::Word,
};
use crate::parallel::{count_pass, join};

/// The number of limbs per reduction. The sums of the halves of their products stay below 2^71.
pub(crate) const BLOCK_WORDS: usize = 128;
/// The number of products that fit in a 128-bit sum, since a limb times a 61-bit residue is below 2^125.
const SUM_WORDS: usize = 8;
/// Numbers of at most this many limbs are reduced directly.
const SHORT_WORDS: usize = 3;
/// Decimal digits per word.
const WORD_DIGITS: usize = 16;
/// The number of limbs that fit in the L1 cache.
const L1_WORDS: usize = 16 * BLOCK_WORDS;
/// Shorter numbers do not benefit from the SIMD path.
#[cfg(target_arch = "x86_64")]
const VECTOR_WORDS_MIN: usize = 32;

/// A modulus with the precomputed powers for reducing big integers. All results are in Montgomery form.
#[derive(Debug, Clone)]
pub struct WordReducer {
    modulus: Modulus,
    /// `2^(64 i)` modulo the modulus.
    powers: [u64; BLOCK_WORDS],
    /// `2^(64 * BLOCK_WORDS)` in Montgomery form.
    block: u64,
    /// 2 in Montgomery form.
    two: u64,
    /// 10^16 in Montgomery form.
    decimals: u64,
    /// The SIMD tables, built on the first long input. `None` if the CPU lacks the features.
    #[cfg(target_arch = "x86_64")]
    vectors: OnceLock<Option<Box<VectorReducer>>>,
}

impl WordReducer {
    /// The modulus must have at most [`RANDOM_PRIME_BITS`] bits.
    pub fn new(modulus: Modulus) -> Self {
        assert!(modulus.value() >> RANDOM_PRIME_BITS == 0, "a larger modulus would overflow the sums");
        let word = modulus.montgomery_form(modulus.one());
        let mut powers = [1; BLOCK_WORDS];
        for index in 1..BLOCK_WORDS {
            // `word` is 2^64 in Montgomery form, and its Montgomery product with a plain residue is a plain
            // residue.
            powers[index] = modulus.product(powers[index - 1], word);
        }
        let block = modulus.product(modulus.montgomery_form(powers[BLOCK_WORDS - 1]), word);
        let decimals = modulus.montgomery_form(10_000_000_000_000_000);
        Self {
            modulus,
            powers,
            block,
            two: modulus.montgomery_form(2),
            decimals,
            #[cfg(target_arch = "x86_64")]
            vectors: OnceLock::new(),
        }
    }

    /// The reducer for `2^61 - 1`, the prime with the cheapest reduction.
    pub fn mersenne() -> Self {
        Self::new(Modulus::of_odd(MERSENNE_PRIME))
    }

    #[inline]
    pub fn modulus(&self) -> &Modulus {
        &self.modulus
    }

    /// `2^exponent` in Montgomery form.
    pub fn power_of_two(&self, exponent: u64) -> u64 {
        let exponent = if self.is_mersenne() { exponent % mersenne::BITS } else { exponent };
        self.modulus.power(self.two, exponent)
    }

    fn is_mersenne(&self) -> bool {
        self.modulus.value() == MERSENNE_PRIME
    }

    #[cfg(target_arch = "x86_64")]
    fn vectors(&self) -> Option<&VectorReducer> {
        self.vectors.get_or_init(|| VectorReducer::new(&self.modulus)).as_deref()
    }

    /// Reduces the number with these little-endian limbs.
    pub fn form<W: Word>(&self, words: &[W]) -> u64 {
        if self.is_mersenne() && words.len() >= mersenne::WORDS_MIN {
            return self.modulus.montgomery_form(mersenne::residue(words));
        }
        let [form] = forms([self], words);
        form
    }

    /// Like [`WordReducer::form`], on all threads in chunks of at least `chunk_words` limbs.
    pub fn form_in_chunks(&self, words: &[u64], chunk_words: usize) -> u64 {
        if words.len() > 2 * chunk_words {
            count_pass(size_of_val(words), size_of_val(words));
        }
        self.form_by_halves(words, chunk_words)
    }

    fn form_by_halves(&self, words: &[u64], chunk_words: usize) -> u64 {
        if words.len() <= 2 * chunk_words {
            return self.form(words);
        }
        let (low, high) = words.split_at(words.len() / 2);
        let weight = self.power_of_two(64 * low.len() as u64);
        let (low, high) =
            join(|| self.form_by_halves(low, chunk_words), || self.form_by_halves(high, chunk_words));
        self.modulus.add(self.modulus.product(high, weight), low)
    }

    /// Adds the next higher limbs to a reduction. All earlier ones must have been whole blocks of [`BLOCK_WORDS`].
    fn continue_reduction<W: Word>(&self, reduction: &mut Reduction, words: &[W]) {
        let Reduction { form, weight } = reduction;
        for block in words.chunks(BLOCK_WORDS) {
            *form = self.modulus.add(*form, self.modulus.product(self.block_form(block), *weight));
            *weight = self.modulus.product(*weight, self.block);
        }
    }

    /// Reduces at most one block of limbs.
    #[inline]
    fn block_form<W: Word>(&self, block: &[W]) -> u64 {
        let mut low = 0_u64;
        let mut high = 0_u128;
        let mut add = |sum: u128| {
            let half = |half: u128| u64::try_from(half & u128::from(u64::MAX)).unwrap_or(0);
            let halves = [half(sum), half(sum >> 64)];
            let carries;
            (low, carries) = low.overflowing_add(halves[0]);
            high += u128::from(halves[1]) + u128::from(carries);
        };
        let (groups, rest) = block.as_chunks::<SUM_WORDS>();
        let (powers, _) = self.powers.as_chunks::<SUM_WORDS>();
        for (words, powers) in groups.iter().zip(powers) {
            let mut sum = 0_u128;
            for index in 0..SUM_WORDS {
                sum += u128::from(words[index].word()) * u128::from(powers[index]);
            }
            add(sum);
        }
        let products = rest.iter().zip(&self.powers[block.len() - rest.len()..]);
        add(products.map(|(word, power)| u128::from(word.word()) * u128::from(*power)).sum());
        self.short_form(&[
            low,
            u64::try_from(high & u128::from(u64::MAX)).unwrap_or(0),
            u64::try_from(high >> 64).unwrap_or(0),
        ])
    }

    /// Reduces a few little-endian limbs by Horner's rule.
    #[inline]
    fn short_form<W: Word>(&self, words: &[W]) -> u64 {
        let square = self.modulus.r_squared();
        words.iter().rev().fold(0, |form, word| {
            self.modulus.add(self.modulus.product(form, square), self.modulus.product(word.word(), square))
        })
    }

    /// Reduces a decimal string. Bytes are not validated: a non-digit counts as an unspecified digit value.
    pub fn form_of_decimals(&self, digits: &[u8]) -> u64 {
        let [form] = forms_of_decimals([self], digits);
        form
    }

    /// Like [`WordReducer::form_of_decimals`], in parallel chunks of about `chunk_words` limbs.
    pub fn form_of_decimals_in_chunks(&self, digits: &[u8], chunk_words: usize) -> u64 {
        if digits.len() <= 2 * WORD_DIGITS * chunk_words {
            return self.form_of_decimals(digits);
        }
        let (high, low) = digits.split_at(digits.len() / 2);
        let weight = self.modulus.power(self.modulus.montgomery_form(10), low.len() as u64);
        let form = |part| self.form_of_decimals_in_chunks(part, chunk_words);
        let (high, low) = join(|| form(high), || form(low));
        self.modulus.add(self.modulus.product(high, weight), low)
    }

    /// Appends 16 decimal digits: returns the residue of `form * 10^16 + word`.
    #[inline]
    fn with_decimals(&self, form: u64, word: u64) -> u64 {
        self.modulus.add(self.modulus.product(form, self.decimals), self.modulus.montgomery_form(word))
    }
}

/// Reduces the number with these little-endian limbs by each reducer, in one pass.
pub fn forms<const N: usize, W: Word>(reducers: [&WordReducer; N], words: &[W]) -> [u64; N] {
    if words.len() <= SHORT_WORDS {
        return reducers.map(|reducer| reducer.short_form(words));
    }
    #[cfg(target_arch = "x86_64")]
    if words.len() >= VECTOR_WORDS_MIN
        && let Some(vectors) = all_vectors(reducers)
    {
        return vectors::forms(vectors, words);
    }
    forms_by_words(reducers, words)
}

/// The residue of a number's lowest limbs, and that of the weight of the next.
struct Reduction {
    form: u64,
    weight: u64,
}

/// The portable implementation of [`forms`]. All reducers process a chunk while it is still in the cache. The limbs are read
/// in ascending order, which the CPU prefetches.
fn forms_by_words<const N: usize, W: Word>(reducers: [&WordReducer; N], words: &[W]) -> [u64; N] {
    let mut reductions = reducers.map(|reducer| Reduction { form: 0, weight: reducer.modulus.one() });
    for chunk in words.chunks(L1_WORDS) {
        for (reduction, reducer) in reductions.iter_mut().zip(reducers) {
            reducer.continue_reduction(reduction, chunk);
        }
    }
    reductions.map(|reduction| reduction.form)
}

/// Reduces a decimal string by each reducer. Bytes are not validated: a non-digit counts as an unspecified
/// digit value.
pub fn forms_of_decimals<const N: usize>(reducers: [&WordReducer; N], digits: &[u8]) -> [u64; N] {
    #[cfg(target_arch = "x86_64")]
    if let (first, blocks @ [_, ..]) = vectors::in_blocks(digits)
        && let Some(vectors) = all_vectors(reducers)
    {
        return vectors::forms_of_decimals(vectors, forms_by_decimal_words(reducers, first), blocks);
    }
    forms_by_decimal_words(reducers, digits)
}

fn forms_by_decimal_words<const N: usize>(reducers: [&WordReducer; N], digits: &[u8]) -> [u64; N] {
    let mut forms = [0; N];
    for word in decimal_words(digits) {
        for (form, reducer) in forms.iter_mut().zip(reducers) {
            *form = reducer.with_decimals(*form, word);
        }
    }
    forms
}

#[cfg(target_arch = "x86_64")]
fn all_vectors<const N: usize>(reducers: [&WordReducer; N]) -> Option<[&VectorReducer; N]> {
    let mut all = [reducers.first()?.vectors()?; N];
    for (vectors, reducer) in all.iter_mut().zip(reducers) {
        *vectors = reducer.vectors()?;
    }
    Some(all)
}

/// Converts decimal digits to base 10^16, most significant word first.
fn decimal_words(digits: &[u8]) -> impl Iterator<Item = u64> {
    let (first, rest) = digits.split_at(digits.len() % WORD_DIGITS);
    let digit = |byte: u8| u64::from(byte.wrapping_sub(b'0') & 15);
    let first = first.iter().fold(0, |value, byte| 10 * value + digit(*byte));
    let (words, _) = rest.as_chunks::<WORD_DIGITS>();
    let words = words.iter().map(|word| {
        let (halves, _) = word.as_chunks::<8>();
        halves.iter().fold(0, |value, half| 100_000_000 * value + eight_digits(*half))
    });
    std::iter::once(first).chain(words)
}

/// Parses eight digits within one word, by combining them into pairs, then fours, then all eight.
fn eight_digits(digits: [u8; 8]) -> u64 {
    let ones = u64::from_le_bytes(digits) & 0x0f0f_0f0f_0f0f_0f0f;
    let pairs = (ones.wrapping_mul(10 * 0x100 + 1) >> 8) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs.wrapping_mul(100 * 0x1_0000 + 1) >> 16) & 0x0000_ffff_0000_ffff;
    fours.wrapping_mul(10_000 * 0x1_0000_0000 + 1) >> 32
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::residues::random_primes;

    fn reducers(seed: u64) -> [WordReducer; 2] {
        let primes = random_primes(&seed.to_le_bytes(), 2);
        std::array::from_fn(|index| WordReducer::new(primes[index]))
    }

    /// Generates runs of equal words, so that all bits of a limb are often set.
    fn words() -> impl Strategy<Value = Vec<u64>> {
        let word = prop_oneof![Just(u64::MAX), Just(0), any::<u64>()];
        prop::collection::vec((word, 1_usize..500), 0..12).prop_map(|runs| {
            runs.iter().flat_map(|(word, count)| std::iter::repeat_n(*word, *count)).collect()
        })
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn every_backend_reduces_words_as_defined(words in words(), seed: u64) {
            let reducers = reducers(seed);
            let both = reducers.each_ref();
            let plain = both.map(|reducer| {
                let modulus = reducer.modulus();
                let step = modulus.montgomery_form(modulus.one());
                words.iter().rev().fold(0, |form, word| {
                    modulus.add(modulus.product(form, step), modulus.montgomery_form(*word))
                })
            });
            let bytes: Vec<[u8; 8]> = words.iter().map(|word| word.to_le_bytes()).collect();
            prop_assert_eq!(forms(both, &words), plain);
            prop_assert_eq!(forms(both, &bytes), plain);
            prop_assert_eq!(forms_by_words(both, &words), plain);
            prop_assert_eq!(forms([both[1]], &words), [plain[1]]);
        }

        #[test]
        fn every_backend_reduces_decimals_as_defined(
            runs in prop::collection::vec((0_u8..10, 1_usize..3000), 0..8),
            seed: u64,
        ) {
            let digits: Vec<u8> =
                runs.iter().flat_map(|(digit, count)| std::iter::repeat_n(b'0' + digit, *count)).collect();
            let reducers = reducers(seed);
            let both = reducers.each_ref();
            let plain = both.map(|reducer| {
                let modulus = reducer.modulus();
                let ten = reducer.modulus().montgomery_form(10);
                digits.iter().fold(0, |form, digit| {
                    modulus.add(modulus.product(form, ten), modulus.montgomery_form(u64::from(digit - b'0')))
                })
            });
            prop_assert_eq!(forms_of_decimals(both, &digits), plain);
            prop_assert_eq!(forms_by_decimal_words(both, &digits), plain);
        }
    }
}
