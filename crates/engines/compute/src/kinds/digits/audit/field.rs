//! Implements arithmetic modulo the two random primes of a round. The audit represents each big integer by
//! its two residues. A long integer or digit string is reduced in halves, on all threads.

use arithmetic::{
    parallel::join,
    residues::{Modulus, RangeResidues, WordReducer, forms, forms_of_decimals},
};
use rug::Integer;

use super::{AuditFault, witness::WitnessInt};

/// The number of primes per round.
pub(super) const PRIMES: usize = 2;

/// The residues of a number modulo each prime, in Montgomery form.
pub(super) type ResiduePair = [u64; PRIMES];

/// The residues of a magnitude and of its bits above a cut.
pub(super) struct SplitResidues {
    pub(super) whole: ResiduePair,
    /// `floor(magnitude / 2^cut)`.
    pub(super) high: ResiduePair,
}

pub(super) struct PrimePair {
    reducers: [WordReducer; PRIMES],
    /// One thread reduces at most this many limbs or digits at a time.
    part_length: usize,
}

impl PrimePair {
    pub(super) fn new(primes: [Modulus; PRIMES], part_length: usize) -> Self {
        Self { reducers: primes.map(WordReducer::new), part_length }
    }

    pub(super) fn primes(&self) -> [Modulus; PRIMES] {
        std::array::from_fn(|index| *self.reducers[index].modulus())
    }

    fn each(&self, operation: impl Fn(&WordReducer, usize) -> u64) -> ResiduePair {
        std::array::from_fn(|index| operation(&self.reducers[index], index))
    }

    pub(super) fn product(&self, a: ResiduePair, b: ResiduePair) -> ResiduePair {
        self.each(|reducer, index| reducer.modulus().product(a[index], b[index]))
    }

    pub(super) fn sum(&self, a: ResiduePair, b: ResiduePair) -> ResiduePair {
        self.each(|reducer, index| reducer.modulus().add(a[index], b[index]))
    }

    pub(super) fn difference(&self, a: ResiduePair, b: ResiduePair) -> ResiduePair {
        self.each(|reducer, index| reducer.modulus().subtract(a[index], b[index]))
    }

    /// Returns `a / b`. Fails if a prime divides b, because the quotient is then undefined.
    pub(super) fn quotient(
        &self,
        name: &'static str,
        a: ResiduePair,
        b: ResiduePair,
    ) -> Result<ResiduePair, AuditFault> {
        if let Some(index) = (0..PRIMES).find(|index| b[*index] == 0) {
            return Err(AuditFault::Divisor { name, prime: self.reducers[index].modulus().value() });
        }
        Ok(self.each(|reducer, index| reducer.modulus().product(a[index], inverse(reducer, b[index]))))
    }

    /// `2^exponent`. The exponent may be negative, since the primes are odd.
    pub(super) fn power_of_two(&self, exponent: i64) -> ResiduePair {
        self.each(|reducer, _| {
            let power = reducer.power_of_two(exponent.unsigned_abs());
            if exponent >= 0 { power } else { inverse(reducer, power) }
        })
    }

    pub(super) fn power(&self, base: u64, exponent: u64) -> ResiduePair {
        self.each(|reducer, _| reducer.modulus().power(reducer.modulus().montgomery_form(base), exponent))
    }

    /// `a 2^exponent`.
    pub(super) fn shifted(&self, a: ResiduePair, exponent: i64) -> ResiduePair {
        if exponent == 0 { a } else { self.product(a, self.power_of_two(exponent)) }
    }

    pub(super) fn word(&self, word: u64) -> ResiduePair {
        self.each(|reducer, _| reducer.modulus().montgomery_form(word))
    }

    pub(super) fn integer(&self, value: &Integer) -> ResiduePair {
        self.signed(forms(self.reducers.each_ref(), value.as_limbs()), *value < 0)
    }

    pub(super) fn witness_int(&self, number: WitnessInt<'_>) -> ResiduePair {
        self.signed(self.magnitude(number), number.is_negative)
    }

    pub(super) fn magnitude(&self, number: WitnessInt<'_>) -> ResiduePair {
        self.words(number.words)
    }

    fn words(&self, words: &[[u8; 8]]) -> ResiduePair {
        if words.len() <= self.part_length {
            return forms(self.reducers.each_ref(), words);
        }
        let (low, high) = words.split_at(words.len() / 2);
        let low_bits = 64 * low.len() as u64;
        let (low, high) = join(|| self.words(low), || self.words(high));
        self.sum(self.product(high, self.power(2, low_bits)), low)
    }

    pub(super) fn signed(&self, form: ResiduePair, is_negative: bool) -> ResiduePair {
        if is_negative { self.difference([0; PRIMES], form) } else { form }
    }

    /// Reduces the magnitude and its bits from `cut` on, in one pass.
    pub(super) fn split(&self, number: WitnessInt<'_>, cut: u64) -> SplitResidues {
        let index = usize::try_from(cut / 64).unwrap_or(usize::MAX);
        let Some((low, [middle, high @ ..])) = number.words.split_at_checked(index) else {
            return SplitResidues { whole: self.magnitude(number), high: [0; PRIMES] };
        };
        let middle = u64::from_le_bytes(*middle);
        let bits = cut % 64;
        let above = middle >> bits;
        let below = middle & ((1 << bits) - 1);
        let high = self.sum(self.product(self.words(high), self.power(2, 64 - bits)), self.word(above));
        let low = self.sum(self.product(self.word(below), self.power(2, cut - bits)), self.words(low));
        SplitResidues { whole: self.sum(self.product(high, self.power(2, cut)), low), high }
    }

    /// The residues of the integer formed by decimal digits.
    pub(super) fn decimals(&self, digits: &[u8]) -> ResiduePair {
        if digits.len() <= self.part_length {
            return forms_of_decimals(self.reducers.each_ref(), digits);
        }
        let (high, low) = digits.split_at(digits.len() / 2);
        let low_digits = low.len() as u64;
        let (high, low) = join(|| self.decimals(high), || self.decimals(low));
        self.sum(self.product(high, self.power(10, low_digits)), low)
    }

    /// Returns `B Q` and `T + plus B Q` of a range of terms, given its residues modulo each prime.
    pub(super) fn sum_of_series(&self, residues: &[RangeResidues], plus: i64) -> (ResiduePair, ResiduePair) {
        let part = |get: fn(&RangeResidues) -> u64| {
            self.each(|reducer, index| {
                residues.get(index).map_or(0, |part| reducer.modulus().montgomery_form(get(part)))
            })
        };
        let denominator = self.product(part(|part| part.q), part(|part| part.b));
        let offset = self.product(denominator, self.integer(&plus.into()));
        (denominator, self.sum(part(|part| part.t), offset))
    }

    /// Checks that both sides of the relation `name` are equal.
    pub(super) fn check_equal(
        &self,
        name: &'static str,
        left: ResiduePair,
        right: ResiduePair,
    ) -> Result<(), AuditFault> {
        match (0..PRIMES).find(|index| left[*index] != right[*index]) {
            None => Ok(()),
            Some(index) => Err(AuditFault::Relation { name, prime: self.reducers[index].modulus().value() }),
        }
    }
}

/// Computes `1 / a` by Fermat's little theorem.
fn inverse(reducer: &WordReducer, a: u64) -> u64 {
    reducer.modulus().power(a, reducer.modulus().value() - 2)
}

#[cfg(test)]
mod tests {
    use arithmetic::residues::random_primes;
    use proptest::prelude::*;
    use rug::integer::Order;

    use super::*;

    fn field(seed: u64, part_length: usize) -> PrimePair {
        let primes = random_primes(&seed.to_le_bytes(), PRIMES);
        PrimePair::new([primes[0], primes[1]], part_length)
    }

    fn by_gmp(field: &PrimePair, number: &Integer) -> ResiduePair {
        field.primes().map(|prime| prime.montgomery_form((number.clone() % prime.value()).to_u64_wrapping()))
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn limbs_reduced_in_parts_have_the_residues_of_gmp(
            limbs in prop::collection::vec(any::<u64>(), 0..200),
            cut in prop_oneof![0_u32..13_000, (0_u32..200).prop_map(|words| 64 * words)],
            part_length in 1_usize..80,
            seed: u64,
        ) {
            let field = field(seed, part_length);
            let number = Integer::from_digits(&limbs, Order::Lsf);
            let words: Vec<_> = limbs.iter().map(|limb| limb.to_le_bytes()).collect();
            let parts = field.split(WitnessInt { words: &words, is_negative: false }, cut.into());
            prop_assert_eq!(parts.whole, by_gmp(&field, &number));
            prop_assert_eq!(parts.high, by_gmp(&field, &(number >> cut)));
        }

        #[test]
        fn digits_reduced_in_parts_have_the_residues_of_gmp(
            digits in "[0-9]{1,600}",
            part_length in 1_usize..80,
            seed: u64,
        ) {
            let field = field(seed, part_length);
            prop_assert_eq!(field.decimals(digits.as_bytes()), by_gmp(&field, &digits.parse().unwrap()));
        }
    }

    #[test]
    fn exponents_beyond_32_bits_are_not_truncated() {
        let field = field(1, 1);
        let exponent = 33_219_280_949_i64;
        for (base, exponent, power) in [
            (2, exponent, field.power_of_two(exponent)),
            (2, -exponent, field.power_of_two(-exponent)),
            (10, exponent, field.power(10, exponent.unsigned_abs())),
        ] {
            let expected = field.primes().map(|prime| {
                let power = Integer::from(base).pow_mod(&exponent.into(), &prime.value().into()).unwrap();
                prime.montgomery_form(power.to_u64_wrapping())
            });
            assert_eq!(power, expected, "{base}^{exponent}");
        }
    }
}
