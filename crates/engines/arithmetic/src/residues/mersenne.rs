//! Reduces a big integer modulo the Mersenne prime `2^61 - 1`, using almost only additions.
//!
//! `2^(64 * 61)` is 1 modulo this prime, so limbs that are 61 positions apart have the same weight. The limbs
//! are summed in 61 columns, and the column sums are reduced once.

use super::word::Word;

pub(super) const MERSENNE_PRIME: u64 = (1 << BITS) - 1;
/// The multiplicative order of 2 modulo the prime.
pub(super) const BITS: u64 = 61;
/// For shorter numbers, reducing all columns costs more than it saves.
pub(super) const WORDS_MIN: usize = 200;

/// The distance between limbs of equal weight.
const COLUMNS: usize = 61;
/// The number of rows summed per update of the columns.
const ROWS: usize = 4;
/// The number of columns combined before a reduction. A sum below 2^63, shifted by `3 * 20` bits, stays below
/// 2^124.
const COLUMNS_PER_GROUP: usize = 20;

/// For each column, the sum of its limbs modulo 2^64 and the sum of their upper halves. With fewer than 2^32
/// rows, these determine the exact sum.
struct ColumnSums {
    words: [u64; COLUMNS],
    halves: [u64; COLUMNS],
}

/// Returns the residue of the number with these little-endian limbs.
pub(super) fn residue<W: Word>(words: &[W]) -> u64 {
    let columns = sum_columns(words);
    let mut sums = [0; COLUMNS];
    for ((sum, words), halves) in sums.iter_mut().zip(columns.words).zip(columns.halves) {
        let low = words.wrapping_sub(halves << 32);
        // Reduce `halves 2^32`, using `2^61 = 1` modulo the prime.
        let high = ((halves << 32) & MERSENNE_PRIME) + (halves >> (BITS - 32));
        *sum = (low & MERSENNE_PRIME) + (low >> BITS) + high;
    }
    let joined = sums.rchunks(COLUMNS_PER_GROUP).map(|sums| {
        let sum = sums.iter().rev().fold(0, |sum, column| (sum << 3) + u128::from(*column));
        (sums.len(), folded(sum))
    });
    // Adjacent columns differ by a factor of `2^64`, which is 8 modulo the prime.
    let sum =
        joined.fold(0, |above, (count, sum)| folded((u128::from(above) << (3 * count)) + u128::from(sum)));
    sum % MERSENNE_PRIME
}

/// Partially reduces a number below 2^125 to a congruent one below 2^62.
#[inline]
fn folded(number: u128) -> u64 {
    let prime = u128::from(MERSENNE_PRIME);
    let once = (number & prime) + (number >> BITS);
    u64::try_from((once & prime) + (once >> BITS)).unwrap_or(0)
}

fn sum_columns<W: Word>(words: &[W]) -> ColumnSums {
    #[cfg(target_arch = "x86_64")]
    {
        #[target_feature(enable = "avx2")]
        fn on_vectors<W: Word>(words: &[W]) -> ColumnSums {
            sum_columns_generic(words)
        }
        if crate::cpu::features::has_avx2() {
            // SAFETY: AVX2 support was just detected.
            return unsafe { on_vectors(words) };
        }
    }
    sum_columns_generic(words)
}

#[expect(clippy::inline_always, reason = "must be inlined to use the caller's target features")]
#[inline(always)]
fn sum_columns_generic<W: Word>(words: &[W]) -> ColumnSums {
    let mut columns = ColumnSums { words: [0; COLUMNS], halves: [0; COLUMNS] };
    let (blocks, rest) = words.as_chunks::<{ ROWS * COLUMNS }>();
    for block in blocks {
        for column in 0..COLUMNS {
            let [a, b, c, d] = [0, 1, 2, 3].map(|row| block[row * COLUMNS + column].word());
            let sum = a.wrapping_add(b).wrapping_add(c.wrapping_add(d));
            columns.words[column] = columns.words[column].wrapping_add(sum);
            columns.halves[column] += ((a >> 32) + (b >> 32)) + ((c >> 32) + (d >> 32));
        }
    }
    for row in rest.chunks(COLUMNS) {
        for ((sum, halves), word) in columns.words.iter_mut().zip(&mut columns.halves).zip(row) {
            *sum = sum.wrapping_add(word.word());
            *halves += word.word() >> 32;
        }
    }
    columns
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rug::{Integer, integer::Order};

    use super::*;

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn residues_are_those_of_a_division(
            runs in prop::collection::vec((prop_oneof![Just(u64::MAX), Just(0), any::<u64>()], 1_usize..700), 0..9),
        ) {
            let words: Vec<u64> =
                runs.iter().flat_map(|(word, count)| std::iter::repeat_n(*word, *count)).collect();
            let expected = Integer::from_digits(&words, Order::Lsf) % MERSENNE_PRIME;
            prop_assert_eq!(residue(&words), expected);
            let bytes: Vec<[u8; 8]> = words.iter().map(|word| word.to_le_bytes()).collect();
            prop_assert_eq!(residue(&bytes), residue(&words));
            prop_assert_eq!(sum_columns_generic(&words).words, sum_columns(&words).words);
        }
    }
}
