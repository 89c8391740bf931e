//! Finds one root of a polynomial that has distinct linear factors modulo n, by the method of Cantor and Zassenhaus.
//!
//! (x + k)^((n - 1) / 2) - 1 vanishes at the roots r for which r + k is a square, which are about half of all. So a gcd splits
//! the polynomial, and the search goes on with the smaller part. A polynomial is the list of its coefficients, the lowest first.

use rug::{Complete, Integer};

use super::field::Field;
use crate::budget::work::{EvalStop, WorkBudget};

/// Modulo a prime, at least three of four shifts split a polynomial.
const SHIFTS_MAX: u32 = 64;

/// Returns a root of a monic polynomial, or `None` if n seems to be composite.
pub(super) fn polynomial_root(
    work: &mut WorkBudget<'_>,
    field: &mut Field,
    mut monic: Vec<Integer>,
) -> Result<Option<Integer>, EvalStop> {
    for shift in 0..SHIFTS_MAX {
        match &monic[..] {
            [constant, _] => return Ok(Some((-constant.clone()).modulo(&field.n))),
            [constant, linear, _] => {
                let root = field.square_root(work, linear.square_ref().complete() - constant * 4_u32)?;
                let half = (&field.n + 1_u32).complete() >> 1_u32;
                return Ok(root.map(|root| ((root - linear) * half).modulo(&field.n)));
            }
            _ => {}
        }
        let mut vanishing = half_power(work, field, shift, &monic)?;
        vanishing[0] -= 1_u32;
        let Some(part) = gcd(work, field, monic.clone(), vanishing)? else { return Ok(None) };
        if 1 < part.len() && part.len() < monic.len() {
            let other_part = divide(&mut monic, &part, &field.n);
            monic = if part.len() <= other_part.len() { part } else { other_part };
        }
    }
    Ok(None)
}

/// Returns (x + `shift`)^((n - 1) / 2) modulo a monic polynomial.
fn half_power(
    work: &mut WorkBudget<'_>,
    field: &Field,
    shift: u32,
    monic: &[Integer],
) -> Result<Vec<Integer>, EvalStop> {
    let mut power = vec![Integer::from(1)];
    for bit in (1..field.n.significant_bits()).rev() {
        work.charge(field.costs.polynomial_square(monic.len() - 1))?;
        power = square(&power, field);
        if field.n.get_bit(bit) {
            power.insert(0, Integer::new());
            for index in 1..power.len() {
                let (lower, higher) = power.split_at_mut(index);
                lower[index - 1] += &higher[0] * shift;
            }
        }
        divide(&mut power, monic, &field.n);
    }
    Ok(power)
}

/// Returns the square, whose coefficients are not reduced.
fn square(polynomial: &[Integer], field: &Field) -> Vec<Integer> {
    let capacity = 2 * field.n.significant_bits() as usize + 192;
    let coefficient = |index: usize| {
        let mut sum = Integer::with_capacity(capacity);
        for low in (index + 1).saturating_sub(polynomial.len())..index.div_ceil(2) {
            sum += &polynomial[low] * &polynomial[index - low];
        }
        sum <<= 1_u32;
        if index.is_multiple_of(2) {
            sum += polynomial[index / 2].square_ref();
        }
        sum
    };
    (0..2 * polynomial.len() - 1).map(coefficient).collect()
}

/// Returns the quotient by a monic polynomial, and leaves the remainder in `dividend`. Both are reduced modulo n.
fn divide(dividend: &mut Vec<Integer>, monic: &[Integer], n: &Integer) -> Vec<Integer> {
    let degree = monic.len() - 1;
    for top in (0..dividend.len()).rev() {
        let (lower, higher) = dividend.split_at_mut(top);
        higher[0] %= n;
        if top >= degree {
            for (target, coefficient) in lower[top - degree..].iter_mut().zip(monic) {
                *target -= &higher[0] * coefficient;
            }
        }
    }
    dividend.split_off(degree.min(dividend.len()))
}

/// Returns the monic gcd, or `None` if a leading coefficient has no inverse.
fn gcd(
    work: &mut WorkBudget<'_>,
    field: &Field,
    mut monic: Vec<Integer>,
    mut other: Vec<Integer>,
) -> Result<Option<Vec<Integer>>, EvalStop> {
    while let Some(top) = other.iter().rposition(|coefficient| !coefficient.is_divisible(&field.n)) {
        work.charge(field.costs.gcd + 3 * monic.len() as u64 * field.costs.modular_product)?;
        let Ok(inverse) = other[top].clone().invert(&field.n) else { return Ok(None) };
        let divisor: Vec<Integer> = other[..=top]
            .iter()
            .map(|coefficient| (coefficient * &inverse).complete().modulo(&field.n))
            .collect();
        divide(&mut monic, &divisor, &field.n);
        other = std::mem::replace(&mut monic, divisor);
    }
    Ok(Some(monic))
}
