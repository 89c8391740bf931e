//! Lists the values of a variable that runs over divisors, prime factors, digits or a written list.

use expression::{Function, Values};
use job::expressions::{Message, RefusalKind, Words};
use rug::Integer;
use wire::limits::LIST_BITS_MAX;

use crate::{
    budget::work::{
        EvalStop, WorkBudget, integer_bits, linear_units, malformed, needs_real, non_integer, product_units,
        refuse, shown,
    },
    number_theory::prime::factor::prime_powers,
    values::{
        exact_function::{at_least_two, integer, positive},
        radix::{digits_max, for_each_digit, for_each_word_digit},
        value::{StackValue, TermValue},
    },
    words::{self, FactorList, LISTED_VALUE_UNITS, add_multiples},
};

/// The memory of a value that does not fit a `u64`, apart from its digits.
const LARGE_VALUE_BITS: u64 = 1024;
/// The initial capacity of a list. Few words have more divisors or digits.
const TYPICAL_VALUES: usize = 32;

/// Where the values of a variable come from, if not from a range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ListKind {
    Divisors,
    PrimeFactors,
    Digits,
    /// A list of this many items.
    Written(usize),
}

impl ListKind {
    pub(crate) fn of(values: &Values) -> Option<Self> {
        match values {
            Values::Range { .. } | Values::Open { .. } => None,
            Values::Divisors(_) => Some(Self::Divisors),
            Values::PrimeFactors(_) => Some(Self::PrimeFactors),
            Values::Digits { .. } => Some(Self::Digits),
            Values::List(items) => Some(Self::Written(items.len())),
        }
    }

    /// Returns the number of [`Values::parts`].
    pub(crate) fn operands(self) -> usize {
        match self {
            Self::Divisors | Self::PrimeFactors => 1,
            Self::Digits => 2,
            Self::Written(items) => items,
        }
    }
}

/// The remaining values of a variable.
#[derive(Debug)]
pub(crate) struct ValueList {
    /// The leading values that fit a `u64`. They take an eighth of the memory of a [`StackValue`].
    small: std::vec::IntoIter<u64>,
    large: std::vec::IntoIter<StackValue>,
    held_bits: u64,
}

impl Iterator for ValueList {
    type Item = StackValue;

    #[inline]
    fn next(&mut self) -> Option<StackValue> {
        self.small.next().map(|word| StackValue::Word(word.into())).or_else(|| self.large.next())
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let count = self.small.len() + self.large.len();
        (count, Some(count))
    }
}

impl ExactSizeIterator for ValueList {}

impl ValueList {
    /// `operands` are the values of [`Values::parts`].
    pub(crate) fn new(
        work: &mut WorkBudget<'_>,
        kind: ListKind,
        operands: &[StackValue],
    ) -> Result<Self, EvalStop> {
        let mut list = ListBuilder { small: Vec::with_capacity(TYPICAL_VALUES), large: Vec::new() };
        match (kind, operands) {
            (ListKind::Divisors, [n]) => list.divisors(work, n)?,
            (ListKind::PrimeFactors, [n]) => list.prime_factors(work, n)?,
            (ListKind::Digits, [n, base]) => list.digits(work, n, base)?,
            (ListKind::Written(_), items) => {
                for item in items {
                    work.charge(LISTED_VALUE_UNITS + item.copy_units())?;
                    list.push(item.clone());
                }
            }
            _ => return Err(malformed()),
        }
        let large_bits: u64 = list.large.iter().map(|value| LARGE_VALUE_BITS + value.held_bits()).sum();
        let held_bits = u64::from(u64::BITS) * list.small.len() as u64 + large_bits;
        Ok(Self { small: list.small.into_iter(), large: list.large.into_iter(), held_bits })
    }

    pub(crate) fn held_bits(&self) -> u64 {
        self.held_bits
    }
}

#[derive(Debug)]
struct ListBuilder {
    small: Vec<u64>,
    large: Vec<StackValue>,
}

impl ListBuilder {
    #[inline]
    fn push(&mut self, value: StackValue) {
        match natural_word(&value) {
            Some(word) if self.large.is_empty() => self.small.push(word),
            _ => self.large.push(value),
        }
    }

    /// Charges for the divisors, factors or digits of a word. They are so few that it may charge after listing them.
    fn charge_small(&self, work: &mut WorkBudget<'_>) -> Result<(), EvalStop> {
        work.charge(LISTED_VALUE_UNITS * self.small.len() as u64)
    }

    fn prime_factors(&mut self, work: &mut WorkBudget<'_>, n: &StackValue) -> Result<(), EvalStop> {
        const NAME: &str = "prime_factors";
        if let Some(word) = factorable_word(work, n)? {
            FactorList::PrimeFactors.append(word, &mut self.small);
            return self.charge_small(work);
        }
        for (prime, _) in prime_powers(work, NAME, positive(NAME, &exact(NAME, n)?)?)? {
            work.charge(LISTED_VALUE_UNITS)?;
            self.push(prime.into());
        }
        Ok(())
    }

    fn divisors(&mut self, work: &mut WorkBudget<'_>, n: &StackValue) -> Result<(), EvalStop> {
        const NAME: &str = "divisors";
        if let Some(word) = factorable_word(work, n)? {
            FactorList::Divisors.append(word, &mut self.small);
            return self.charge_small(work);
        }
        let n = exact(NAME, n)?;
        let n = positive(NAME, &n)?;
        let factors = prime_powers(work, NAME, n)?;
        let count =
            factors.iter().fold(1_u64, |count, (_, exponent)| count.saturating_mul(u64::from(*exponent) + 1));
        // Divisors come in pairs d and n / d, so on average they have half the bits of n.
        let size = integer_bits(n) / 2;
        check_length(NAME, n, count, LARGE_VALUE_BITS + size)?;
        work.charge(count * (100 + product_units(size) + u64::from(count.ilog2()) * linear_units(size)))?;
        let mut divisors = vec![Integer::from(1)];
        for (prime, exponent) in factors {
            add_multiples(&mut divisors, 0, exponent, |divisor| Integer::from(divisor * &prime));
        }
        divisors.sort_unstable();
        for divisor in divisors {
            self.push(divisor.into());
        }
        Ok(())
    }

    fn digits(
        &mut self,
        work: &mut WorkBudget<'_>,
        n: &StackValue,
        base: &StackValue,
    ) -> Result<(), EvalStop> {
        const NAME: &str = "digits";
        if let (StackValue::Word(n), StackValue::Word(base @ 2..)) = (n, base) {
            let mut rest = n.unsigned_abs();
            if let (Ok(n), Ok(base)) = (u64::try_from(rest), u64::try_from(*base)) {
                for_each_word_digit(n, base, 1, &mut |digit| self.push(digit));
                return self.charge_small(work);
            }
            let mut digits = Vec::new();
            while rest > 0 || digits.is_empty() {
                work.charge(LISTED_VALUE_UNITS)?;
                digits.push(StackValue::Word((rest % base.cast_unsigned()).cast_signed()));
                rest /= base.cast_unsigned();
            }
            digits.into_iter().rev().for_each(|digit| self.push(digit));
            return Ok(());
        }
        let n = exact(NAME, n)?;
        let n = integer(NAME, &n)?;
        let base = exact(NAME, base)?;
        let base = at_least_two(NAME, &base)?;
        let digit_bits =
            if base.to_u64().is_some() { u64::BITS.into() } else { LARGE_VALUE_BITS + integer_bits(base) };
        check_length(NAME, n, digits_max(n, base), digit_bits)?;
        for_each_digit(work, n, base, &mut |digit| self.push(digit))
    }
}

#[inline]
fn natural_word(value: &StackValue) -> Option<u64> {
    let StackValue::Word(word) = value else { return None };
    u64::try_from(*word).ok()
}

/// Returns `n` if it is a positive word, and then charges for factoring it.
fn factorable_word(work: &mut WorkBudget<'_>, n: &StackValue) -> Result<Option<u64>, EvalStop> {
    let Some(small @ 1..) = natural_word(n) else { return Ok(None) };
    work.charge(words::call_units(Function::Totient, small.ilog2() + 1))?;
    Ok(Some(small))
}

fn exact(name: &str, value: &StackValue) -> Result<rug::Rational, EvalStop> {
    match value.clone().into_term() {
        TermValue::Exact(exact) => Ok(exact),
        TermValue::Complex(_) => Err(needs_real(name)),
        TermValue::Enclosed(_) => Err(non_integer(name, None)),
    }
}

/// Refuses `count` values of `value_bits` each if they exceed [`LIST_BITS_MAX`].
fn check_length(name: &str, n: &Integer, count: u64, value_bits: u64) -> Result<(), EvalStop> {
    let count_max = LIST_BITS_MAX / value_bits;
    if count <= count_max {
        return Ok(());
    }
    let message = Words::TooLongList.of([name.into(), shown(&n.into()), Message::shown(count_max)]);
    Err(refuse(RefusalKind::Size, message))
}
