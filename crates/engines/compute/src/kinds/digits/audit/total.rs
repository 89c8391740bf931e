//! Adds the quotients of several series exactly, and applies the formula's rational factor.
//!
//! The sum is the only long number that an auditor creates. The auditor adds the limbs where they lie in the
//! witness, so it copies no quotient, and no length that a witness claims can reach GMP's limit of 2^37 bits.

use arithmetic::parallel::join;
use job::series::SeriesRatio;

use super::{AuditFault, witness::WitnessInt};

/// An integer in the form of those in a witness, which owns its limbs.
pub(super) struct QuotientSum {
    words: Vec<[u8; 8]>,
    is_negative: bool,
}

impl QuotientSum {
    /// Adds the `terms`. One thread adds at most `part_words` limbs of each at a time.
    pub(super) fn of(terms: &[WitnessInt<'_>], part_words: usize) -> Self {
        // The extra limb takes the carries, so the last carry is 0, or -1 for a negative sum.
        let longest = terms.iter().map(|term| term.words.len()).max().unwrap_or(0);
        let mut words = vec![[0; 8]; longest + 1];
        let is_negative = add(terms, 0, &mut words, part_words) < 0;
        if is_negative {
            let negated = terms.iter().map(|term| WitnessInt { is_negative: !term.is_negative, ..*term });
            let carry = add(&negated.collect::<Vec<_>>(), 0, &mut words, part_words);
            assert_eq!(carry, 0, "the negation of a negative sum is positive");
        }
        Self::trimmed(words, is_negative)
    }

    fn trimmed(mut words: Vec<[u8; 8]>, is_negative: bool) -> Self {
        while words.pop_if(|top| *top == [0; 8]).is_some() {}
        Self { words, is_negative }
    }

    pub(super) fn integer(&self) -> WitnessInt<'_> {
        WitnessInt { words: &self.words, is_negative: self.is_negative }
    }

    /// Returns the floor of the product with `ratio`. Fails if the product is negative, since digits have no sign.
    ///
    /// Only series from job files have a ratio other than 1. Their numbers are short, so one thread suffices.
    pub(super) fn times(self, ratio: SeriesRatio) -> Result<Self, AuditFault> {
        let Self { mut words, is_negative } = self;
        if !words.is_empty() && is_negative != (ratio.numerator < 0) {
            return Err(AuditFault::Witness { name: "sign of the value" });
        }
        if ratio != SeriesRatio::ONE {
            multiply(&mut words, ratio.numerator.unsigned_abs());
            divide(&mut words, ratio.denominator);
        }
        Ok(Self::trimmed(words, false))
    }
}

/// Writes the limbs of the sum from index `start` on, in two's complement, as if no carry came from below.
/// Returns the carry out of the last limb.
fn add(terms: &[WitnessInt<'_>], start: usize, words: &mut [[u8; 8]], part_words: usize) -> i128 {
    if words.len() > part_words {
        let middle = words.len() / 2;
        let (low, high) = words.split_at_mut(middle);
        let (low_carry, high_carry) =
            join(|| add(terms, start, low, part_words), || add(terms, start + middle, high, part_words));
        return high_carry + add_carry(high, low_carry);
    }
    let mut carry = 0;
    for (index, word) in (start..).zip(words) {
        for term in terms {
            let limb = term.words.get(index).map_or(0, |limb| i128::from(u64::from_le_bytes(*limb)));
            carry += if term.is_negative { -limb } else { limb };
        }
        *word = low_word(carry.cast_unsigned());
        carry >>= 64;
    }
    carry
}

/// Adds `carry` to the lowest limb. Returns the carry out of the last limb.
fn add_carry(words: &mut [[u8; 8]], mut carry: i128) -> i128 {
    for word in words {
        if carry == 0 {
            break;
        }
        carry += i128::from(u64::from_le_bytes(*word));
        *word = low_word(carry.cast_unsigned());
        carry >>= 64;
    }
    carry
}

fn multiply(words: &mut Vec<[u8; 8]>, factor: u64) {
    let mut carry = 0;
    for word in words.iter_mut() {
        carry += u128::from(u64::from_le_bytes(*word)) * u128::from(factor);
        *word = low_word(carry);
        carry >>= 64;
    }
    words.push(low_word(carry));
}

/// Divides by `divisor`, rounding down.
fn divide(words: &mut [[u8; 8]], divisor: u64) {
    let divisor = u128::from(divisor);
    let mut remainder = 0;
    for word in words.iter_mut().rev() {
        let dividend = remainder << 64 | u128::from(u64::from_le_bytes(*word));
        *word = low_word(dividend / divisor);
        remainder = dividend % divisor;
    }
}

#[expect(clippy::cast_possible_truncation, reason = "the caller keeps the high word")]
fn low_word(value: u128) -> [u8; 8] {
    (value as u64).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rug::{Integer, integer::Order};

    use super::*;

    /// Generates integers with runs of zeros and ones, so that carries cross many parts.
    fn integer() -> impl Strategy<Value = Integer> {
        let word = prop_oneof![Just(u64::MAX), Just(0), Just(1), any::<u64>()];
        (prop::collection::vec((word, 1_usize..8), 0..5), any::<bool>()).prop_map(|(runs, is_negative)| {
            let words: Vec<u64> =
                runs.into_iter().flat_map(|(word, count)| std::iter::repeat_n(word, count)).collect();
            let magnitude = Integer::from_digits(&words, Order::Lsf);
            if is_negative { -magnitude } else { magnitude }
        })
    }

    fn words_of(number: &Integer) -> Vec<[u8; 8]> {
        number.as_limbs().iter().map(|limb| limb.to_le_bytes()).collect()
    }

    proptest! {
        #![proptest_config(test_scale::property(3000))]

        #[test]
        fn sums_and_their_multiples_are_those_of_gmp(
            mut numbers in prop::collection::vec(integer(), 1..8),
            cancels: bool,
            part_words in 1_usize..12,
            numerator in prop_oneof![Just(1), Just(-1), Just(i64::MIN), 1..=i64::MAX],
            denominator in prop_oneof![Just(1), Just(u64::MAX), 1..=u64::MAX],
        ) {
            if cancels {
                numbers.push(-numbers[0].clone());
            }
            let words: Vec<_> = numbers.iter().map(words_of).collect();
            let terms = words.iter().zip(&numbers);
            let terms: Vec<_> = terms.map(|(words, number)| WitnessInt { words, is_negative: *number < 0 }).collect();
            let sum: Integer = numbers.iter().sum();
            let total = QuotientSum::of(&terms, part_words);
            prop_assert_eq!(&total.words, &words_of(&sum));
            prop_assert_eq!(total.is_negative, sum < 0);

            let product = sum * numerator;
            let expected = (product >= 0).then(|| words_of(&(product / denominator)));
            let multiple = total.times(SeriesRatio { numerator, denominator });
            prop_assert_eq!(multiple.ok().map(|multiple| multiple.words), expected);
        }
    }
}
