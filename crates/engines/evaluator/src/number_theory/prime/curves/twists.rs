//! Builds the curves with a given discriminant, and offers a point on each twist to the checker.
//!
//! A point needs no square root. If x^3 + ax + b = w, then (wx, w^2) lies on the curve with the coefficients a w^2 and
//! b w^3. That is the same curve if w is a square, and its quadratic twist otherwise.

use rug::{Complete, Integer};

use super::{
    checker::{Point, ProvenPrime, Step},
    class_polynomial::class_polynomial_factor,
    discriminants::Discriminant,
    field::Field,
    orders::Order,
    polynomial_root::polynomial_root,
};
use crate::budget::work::{EvalStop, WorkBudget};

/// A point of the right twist fails only if its order divides the cofactor, which has the probability 1 / q.
const POINTS_PER_TWIST: u32 = 2;
/// The abscissas begin at multiples of this, because small ones may give points of a small order, as 2 does for x^3 + 1.
const ABSCISSA_SPACING: u32 = 1 << 20;

/// The curve y^2 = x^3 + ax + b.
struct Coefficients {
    a: Integer,
    b: Integer,
}

/// Returns the step from the order's q to n that the checker has accepted, or `None` if n seems to be composite.
pub(super) fn accepted_step(
    work: &mut WorkBudget<'_>,
    field: &mut Field,
    order: &Order,
    q: &ProvenPrime,
) -> Result<Option<(Step, ProvenPrime)>, EvalStop> {
    let curves = curves(work, field, order.discriminant)?;
    let n = &field.n;
    for attempt in 1..=POINTS_PER_TWIST {
        for Coefficients { a, b } in &curves {
            let abscissa = |k: &Integer| (k + ABSCISSA_SPACING * attempt).complete();
            let right_side = |k: &Integer| ((abscissa(k).square() + a) * abscissa(k) + b) % n;
            for symbol in [1, -1] {
                let Some(k) = field.first_with_symbol(work, symbol, right_side)? else { return Ok(None) };
                let w = right_side(&k);
                let w_squared = w.square_ref().complete() % n;
                let step = Step {
                    n: n.clone(),
                    trace: order.trace.clone(),
                    cofactor: order.cofactor.clone(),
                    a: (a * &w_squared).complete() % n,
                    point: Point { x: w * abscissa(&k) % n, y: w_squared },
                };
                if let Some(proven) = q.extend(work, &step)? {
                    return Ok(Some((step, proven)));
                }
            }
        }
    }
    Ok(None)
}

/// Returns curves that, together with their quadratic twists, have all orders of the discriminant.
fn curves(
    work: &mut WorkBudget<'_>,
    field: &mut Field,
    discriminant: &Discriminant,
) -> Result<Vec<Coefficients>, EvalStop> {
    let one = Integer::from(1);
    Ok(match discriminant.magnitude {
        3 => {
            let classes =
                non_cube(work, field)?.into_iter().flat_map(|g| [one.clone(), g.clone(), g.square()]);
            classes.map(|b| Coefficients { a: Integer::new(), b }).collect()
        }
        4 => {
            let classes =
                field.first_with_symbol(work, -1, Integer::clone)?.into_iter().flat_map(|g| [one.clone(), g]);
            classes.map(|a| Coefficients { a, b: Integer::new() }).collect()
        }
        _ => {
            let Some(factor) = class_polynomial_factor(work, field, discriminant)? else {
                return Ok(Vec::new());
            };
            polynomial_root(work, field, factor)?.map(|j| with_invariant(&j, &field.n)).into_iter().collect()
        }
    })
}

/// Returns a curve whose invariant is j, which is neither 0 nor 1728.
fn with_invariant(j: &Integer, n: &Integer) -> Coefficients {
    let complement = (1728_u32 - j).complete();
    let product = (j * &complement).complete();
    Coefficients { a: (&product * 3_u32).complete().modulo(n), b: (product * complement * 2_u32).modulo(n) }
}

/// Returns a number that is no cube modulo n, which is 1 modulo 3.
fn non_cube(work: &mut WorkBudget<'_>, field: &Field) -> Result<Option<Integer>, EvalStop> {
    let third = (&field.n / 3_u32).complete();
    for candidate in field.small_residues().skip(1) {
        if field.power(work, &candidate, &third)? != 1 {
            return Ok(Some(candidate));
        }
    }
    Ok(None)
}
