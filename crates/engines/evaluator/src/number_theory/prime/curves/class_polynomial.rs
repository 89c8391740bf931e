//! Computes a factor of Hilbert's class polynomial modulo n. Its roots are j-invariants of curves with the discriminant D.
//!
//! Let F(G) be the product of x - j over the forms of a genus G. A genus has the inverse of each of its forms, so F(G) is
//! real. Its coefficients are integers of the genus field, which the square roots of D's prime discriminants generate.
//!
//! Take a set of these prime discriminants whose product d is positive. There are as many such sets as genera. Each has a
//! character, which is 1 or -1 on a genus. The sum of all F(G) times that character is sqrt(d) / 2 times a polynomial of
//! integers, which rounding finds. The mean of these sums is F of the principal genus. Square roots modulo n then take the
//! place of the real ones.

use std::collections::BTreeMap;

use rug::{Float, Integer};

use super::{
    discriminants::{Discriminant, Form},
    field::Field,
    j_invariant::{j_invariant, nome_bits},
    units::Costs,
};
use crate::budget::work::{EvalStop, WorkBudget};

/// The precision exceeds the length of the coefficients by this much.
const GUARD_BITS: u32 = 48;
/// |j| + 1 is at most 2^this / |q|.
const FACTOR_BITS: u32 = 5;

/// Returns the coefficients of the monic factor, the lowest first. Every prime discriminant must be a square modulo n.
/// Returns `None` if n proves composite.
pub(super) fn class_polynomial_factor(
    work: &mut WorkBudget<'_>,
    field: &mut Field,
    discriminant: &Discriminant,
) -> Result<Option<Vec<Integer>>, EvalStop> {
    let genera = genera(work, discriminant)?;
    let length = |forms: &Vec<Form>| -> u32 {
        forms
            .iter()
            .map(|&form| form.classes() * (nome_bits(discriminant.magnitude, form) + FACTOR_BITS))
            .sum()
    };
    let precision = genera.values().map(length).max().unwrap_or(0) + GUARD_BITS;
    let mut polynomials = Vec::new();
    for (&genus, forms) in &genera {
        polynomials.push((genus, real_polynomial(work, discriminant, forms, precision)?));
    }
    let mut factor = vec![Integer::new(); discriminant.degree as usize + 1];
    let coefficient_units = genera.len() as u64 * 60 + 3 * Costs::of(precision.into()).modular_product;
    for set in 0_u32..1 << discriminant.factors.len() {
        let chosen = discriminant.factors.iter().enumerate().filter(|(index, _)| set >> index & 1 == 1);
        let chosen: Vec<i32> = chosen.map(|(_, &prime)| prime).collect();
        let negatives = chosen.iter().filter(|prime| prime.is_negative()).count();
        if negatives % 2 == 1 {
            continue;
        }
        let Some(root) = field.root_of_product(work, &chosen)? else { return Ok(None) };
        work.charge(factor.len() as u64 * coefficient_units)?;
        // Two imaginary roots have a negative product.
        let sign = if negatives % 4 == 0 { 1 } else { -1 };
        let half_real_root: Float =
            (Float::with_val(precision, chosen.iter().product::<i32>()).sqrt() * sign) >> 1_u32;
        for (index, coefficient) in factor.iter_mut().enumerate() {
            let sum: Float = polynomials.iter().fold(Float::new(precision), |sum, (genus, polynomial)| {
                if (genus & set).count_ones() % 2 == 0 {
                    sum + &polynomial[index]
                } else {
                    sum - &polynomial[index]
                }
            });
            *coefficient += (sum / &half_real_root).to_integer().unwrap_or_default() * &root;
        }
    }
    let Ok(scale) = Integer::from(2 * genera.len()).invert(&field.n) else { return Ok(None) };
    Ok(Some(factor.into_iter().map(|coefficient| (coefficient * &scale).modulo(&field.n)).collect()))
}

/// Sorts the forms by their genus. A genus has a bit for each prime discriminant, which is set if its character is -1.
fn genera(
    work: &mut WorkBudget<'_>,
    discriminant: &Discriminant,
) -> Result<BTreeMap<u32, Vec<Form>>, EvalStop> {
    work.charge(1000 + u64::from(discriminant.magnitude) / 4)?;
    let mut genera = BTreeMap::<u32, Vec<Form>>::new();
    for form in discriminant.forms() {
        let mut genus = 0;
        for (index, &prime) in discriminant.factors.iter().enumerate() {
            // The form represents a and c, and the prime divides at most one of them.
            let is_negative =
                [form.a, form.c].into_iter().any(|value| Integer::from(prime).kronecker(&value.into()) == -1);
            genus |= u32::from(is_negative) << index;
        }
        genera.entry(genus).or_default().push(form);
    }
    Ok(genera)
}

/// Returns the product of x - j over the forms and their inverses, with the lowest coefficient first.
fn real_polynomial(
    work: &mut WorkBudget<'_>,
    discriminant: &Discriminant,
    forms: &[Form],
    precision: u32,
) -> Result<Vec<Float>, EvalStop> {
    let one = Float::with_val(precision, 1);
    let mut product = vec![one.clone()];
    for &form in forms {
        let j = j_invariant(work, discriminant.magnitude, form, precision)?;
        let factor = if form.is_ambiguous() {
            vec![-j.real, one.clone()]
        } else {
            vec![j.norm(), j.real * -2, one.clone()]
        };
        work.charge(product.len() as u64 * Costs::of(precision.into()).modular_product)?;
        let mut next = vec![Float::new(precision); product.len() + factor.len() - 1];
        for (shift, left) in factor.iter().enumerate() {
            for (sum, right) in next[shift..].iter_mut().zip(&product) {
                *sum += left * right;
            }
        }
        product = next;
    }
    Ok(product)
}
