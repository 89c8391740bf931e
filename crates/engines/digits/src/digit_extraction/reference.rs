//! Implements the definition of the sum directly, with 128-bit modular powers and schoolbook long division.
//! It is slow, and serves as the reference for the other paths.

use job::hex_digits::{Fraction, HexTerms, HexTermsFault, SeriesComponent};

use super::wide::{Wrapping256, low};

/// Computes the outcome of a task by long division.
///
/// # Errors
/// [`HexTermsFault`] if the task is invalid.
pub fn reference_sum(task: &HexTerms) -> Result<Fraction, HexTermsFault> {
    task.check()?;
    let mut sum = vec![0; task.limbs()];
    for component in &task.series.components {
        for k in task.first_term..task.end_term {
            let denominator = component.denominator(k).ok_or(HexTermsFault::Denominator(k))?;
            let term = truncated_quotient(task.exponent(component, k), denominator, task.limbs());
            accumulate(&mut sum, &term, component, k);
        }
    }
    Ok(Fraction::from_limbs(&sum))
}

/// Adds the term `k` of `component`, without its sign and coefficient.
pub(super) fn add_term(
    task: &HexTerms,
    component: &SeriesComponent,
    k: u64,
    sum: &mut Wrapping256,
) -> Result<(), HexTermsFault> {
    let denominator = component.denominator(k).ok_or(HexTermsFault::Denominator(k))?;
    let term = truncated_quotient(task.exponent(component, k), denominator, task.limbs());
    for (limb, shift) in term.iter().zip((0..).step_by(64)) {
        sum.add_shifted(u128::from(*limb), shift);
    }
    Ok(())
}

/// Returns the low limbs of floor(2^exponent / denominator), least significant first. The result is zero for
/// a negative exponent.
fn truncated_quotient(exponent: i128, denominator: u64, limbs: usize) -> Vec<u64> {
    let bits = 64 * limbs as i128;
    let mut quotient = vec![0; limbs];
    let Ok(exponent) = u64::try_from(exponent) else { return quotient };
    // Write 2^exponent = 2^(exponent - bits) * 2^bits and reduce the first factor. If exponent < bits, the
    // dividend is a single bit instead.
    let (mut remainder, bit_index) = match u64::try_from(i128::from(exponent) - bits) {
        Ok(above) => (power_of_two(above, denominator), None),
        Err(_) => (0, Some(exponent)),
    };
    for (number, limb) in quotient.iter_mut().enumerate().rev() {
        let digit = match bit_index {
            Some(bit_index) if bit_index / 64 == number as u64 => 1_u64 << (bit_index % 64),
            _ => 0,
        };
        let dividend = u128::from(remainder) << 64 | u128::from(digit);
        // The remainder is below the denominator, so the quotient has 64 bits.
        *limb = low(dividend / u128::from(denominator));
        remainder = low(dividend % u128::from(denominator));
    }
    quotient
}

fn power_of_two(exponent: u64, modulus: u64) -> u64 {
    let modulus = u128::from(modulus);
    let mut power = 1 % modulus;
    for bit_index in (0..exponent.bit_width()).rev() {
        power = power * power % modulus;
        if exponent >> bit_index & 1 == 1 {
            power = power * 2 % modulus;
        }
    }
    low(power)
}

/// Adds `sign * coefficient * term` modulo 2^(64 limbs).
fn accumulate(sum: &mut [u64], term: &[u64], component: &SeriesComponent, k: u64) {
    let factor = u128::from(component.coefficient.unsigned_abs());
    let mut carry = 0;
    let mut borrow = false;
    for (total, limb) in sum.iter_mut().zip(term) {
        let product = factor * u128::from(*limb) + carry;
        carry = product >> 64;
        if component.is_negative(k) {
            (*total, borrow) = total.borrowing_sub(low(product), borrow);
        } else {
            (*total, borrow) = total.carrying_add(low(product), borrow);
        }
    }
}
