//! Finds the digits of an integer in any base. It splits the integer by repeated squares of a power of the base, until
//! the pieces fit a word.

use rug::{Complete, Integer};

use super::value::StackValue;
use crate::budget::work::{EvalStop, WorkBudget, gcd_units, integer_bits};

/// Returns an upper bound on the number of digits. The base must be at least 2.
pub(crate) fn digits_max(n: &Integer, base: &Integer) -> u64 {
    integer_bits(n) / (integer_bits(base) - 1) + 1
}

/// Calls `visit` with each digit of the magnitude of `n`, the most significant first. The number 0 has one digit. The
/// base must be at least 2.
pub(crate) fn for_each_digit(
    work: &mut WorkBudget<'_>,
    n: &Integer,
    base: &Integer,
    visit: &mut dyn FnMut(StackValue),
) -> Result<(), EvalStop> {
    // The conversion is a divide-and-conquer algorithm that costs about as much as a gcd.
    work.charge(200 + 5 * digits_max(n, base) + gcd_units(integer_bits(n)))?;
    let word_base = base.to_u64();
    let piece_digits = word_base.map_or(1, |base| u64::MAX.ilog(base));
    let magnitude = n.abs_ref().complete();
    let mut divisors = vec![word_base.map_or_else(|| base.clone(), |base| base.pow(piece_digits).into())];
    while let Some(last) = divisors.last().filter(|last| 2 * integer_bits(last) <= integer_bits(n) + 1) {
        divisors.push(last.square_ref().complete());
    }
    split(magnitude, &divisors, true, &mut |piece, is_leading| match (piece.to_u64(), word_base) {
        (Some(piece), Some(base)) => {
            for_each_word_digit(piece, base, if is_leading { 1 } else { piece_digits }, visit);
        }
        _ => visit(piece.into()),
    });
    Ok(())
}

/// Like [`for_each_digit`], with leading zeros up to `digits_min` digits.
pub(crate) fn for_each_word_digit(mut n: u64, base: u64, digits_min: u32, visit: &mut dyn FnMut(StackValue)) {
    let mut digits = [0; u64::BITS as usize];
    let mut count = 0;
    while n > 0 {
        digits[count] = n % base;
        n /= base;
        count += 1;
    }
    for digit in digits[..count.max(digits_min as usize)].iter().rev() {
        visit(StackValue::Word((*digit).into()));
    }
}

/// Visits the pieces of `n`, which is below the square of the last divisor. Each divisor is the square of the one before
/// it. `is_leading` says that `n` holds the most significant digits.
fn split(n: Integer, divisors: &[Integer], is_leading: bool, visit: &mut dyn FnMut(Integer, bool)) {
    let Some((divisor, smaller)) = divisors.split_last() else { return visit(n, is_leading) };
    if is_leading && n < *divisor {
        return split(n, smaller, true, visit);
    }
    let (high, low) = n.div_rem_ref(divisor).complete();
    split(high, smaller, is_leading, visit);
    split(low, smaller, false, visit);
}
