//! Evaluates integer expressions modulo many moduli. This is the CPU reference for the GPU kernel `residues`.
//!
//! Several moduli are interleaved through the same steps, which hides the latency of each one's dependent
//! products.

use std::sync::atomic::{AtomicU64, Ordering};

use rayon::prelude::*;
use rug::{Integer, integer::Order};

use super::{
    modulus::{Modulus, product, sum},
    postfix::{ResidueExpression, ResidueOp},
};
use crate::{
    control::{Cancelled, Control},
    parallel::note_helpers,
};

/// The number of interleaved moduli.
const LANES: usize = 8;
/// The maximum number of products between cancellation checks, which takes a few milliseconds.
const PRODUCTS_PER_CHECK: u64 = 1 << 18;

/// Evaluates each expression modulo each of `moduli`, on the caller's rayon pool. Returns one row per expression,
/// in the order of `moduli`.
///
/// # Errors
/// [`Cancelled`] if `control` is cancelled.
pub fn residues(
    expressions: &[ResidueExpression],
    moduli: &[Modulus],
    control: &Control,
) -> Result<Vec<Vec<u64>>, Cancelled> {
    let groups = moduli.len().div_ceil(LANES) as u64;
    let total = groups * expressions.len() as u64;
    let done = AtomicU64::new(0);
    expressions
        .par_iter()
        .inspect(note_helpers())
        .map(|expression| {
            let limbs = LimbExpression::of(expression);
            let rows: Result<Vec<Vec<u64>>, Cancelled> = moduli
                .par_chunks(LANES)
                .inspect(note_helpers())
                .map(|moduli| {
                    let row = if let Ok(moduli) = <&[Modulus; LANES]>::try_from(moduli) {
                        limbs.run(moduli, control)?.to_vec()
                    } else {
                        let each = moduli.iter().map(|modulus| limbs.run(&[*modulus], control));
                        each.map(|residue| residue.map(|[residue]| residue)).collect::<Result<_, _>>()?
                    };
                    let so_far = done.fetch_add(1, Ordering::Relaxed) + 1;
                    control.set_permille(u16::try_from(so_far * 1000 / total).unwrap_or(1000));
                    Ok(row)
                })
                .collect();
            Ok(rows?.concat())
        })
        .collect()
}

/// Evaluates one expression modulo a few interleaved moduli on the calling thread, without reporting progress.
///
/// # Errors
/// [`Cancelled`] if `control` is cancelled.
pub fn interleaved_residues<const N: usize>(
    expression: &ResidueExpression,
    moduli: &[Modulus; N],
    control: &Control,
) -> Result<[u64; N], Cancelled> {
    LimbExpression::of(expression).run(moduli, control)
}

/// An expression whose constants and exponents are split into limbs.
struct LimbExpression<'p>(Vec<WordStep<'p>>);

enum WordStep<'p> {
    /// The limbs of the magnitude, most significant first.
    Constant {
        words: Vec<u64>,
        is_negative: bool,
    },
    /// The limbs of the exponent, most significant first.
    Power(Vec<u64>),
    Other(&'p ResidueOp),
}

fn words(value: &Integer) -> Vec<u64> {
    value.to_digits(Order::Msf)
}

impl<'p> LimbExpression<'p> {
    fn of(expression: &'p ResidueExpression) -> Self {
        let steps = expression.steps().iter().map(|step| match step {
            ResidueOp::Constant(value) => WordStep::Constant { words: words(value), is_negative: *value < 0 },
            ResidueOp::Power(exponent) => WordStep::Power(words(exponent)),
            other => WordStep::Other(other),
        });
        Self(steps.collect())
    }

    fn run<const N: usize>(&self, moduli: &[Modulus; N], control: &Control) -> Result<[u64; N], Cancelled> {
        let mut lanes = ModulusLanes::new(moduli, control);
        let mut stack: Vec<[u64; N]> = Vec::new();
        for step in &self.0 {
            match step {
                WordStep::Constant { words, is_negative } => {
                    let value = lanes.constant(words)?;
                    stack.push(if *is_negative { lanes.difference(&[0; N], &value) } else { value });
                }
                WordStep::Power(exponent) => {
                    let base = stack.pop().unwrap_or([0; N]);
                    stack.push(lanes.power(&base, exponent)?);
                }
                WordStep::Other(ResidueOp::Negate) => {
                    let value = stack.pop().unwrap_or([0; N]);
                    stack.push(lanes.difference(&[0; N], &value));
                }
                WordStep::Other(step) => {
                    // A validated expression always has its operands.
                    let right = stack.pop().unwrap_or([0; N]);
                    let left = stack.pop().unwrap_or([0; N]);
                    stack.push(match step {
                        ResidueOp::Add => lanes.sum(&left, &right),
                        ResidueOp::Subtract => lanes.difference(&left, &right),
                        _ => lanes.product(&left, &right),
                    });
                }
            }
        }
        let result = stack.pop().unwrap_or([0; N]);
        Ok(std::array::from_fn(|lane| moduli[lane].plain_residue(result[lane])))
    }
}

/// Interleaved arithmetic modulo `N` moduli. Counts the products since the last cancellation check.
struct ModulusLanes<'m, const N: usize> {
    moduli: &'m [Modulus; N],
    values: [u64; N],
    inverses: [u64; N],
    squares: [u64; N],
    control: &'m Control,
    products: u64,
}

impl<'m, const N: usize> ModulusLanes<'m, N> {
    fn new(moduli: &'m [Modulus; N], control: &'m Control) -> Self {
        Self {
            moduli,
            values: std::array::from_fn(|lane| moduli[lane].value()),
            inverses: std::array::from_fn(|lane| moduli[lane].inverse()),
            squares: std::array::from_fn(|lane| moduli[lane].r_squared()),
            control,
            products: 0,
        }
    }

    #[inline]
    fn product(&self, left: &[u64; N], right: &[u64; N]) -> [u64; N] {
        std::array::from_fn(|lane| product(left[lane], right[lane], self.values[lane], self.inverses[lane]))
    }

    fn sum(&self, left: &[u64; N], right: &[u64; N]) -> [u64; N] {
        std::array::from_fn(|lane| sum(left[lane], right[lane], self.values[lane]))
    }

    fn difference(&self, left: &[u64; N], right: &[u64; N]) -> [u64; N] {
        std::array::from_fn(|lane| sum(left[lane], self.values[lane] - right[lane], self.values[lane]))
    }

    fn count_products(&mut self, products: u64) -> Result<(), Cancelled> {
        self.products += products;
        if self.products >= PRODUCTS_PER_CHECK {
            self.products = 0;
            self.control.check()?;
        }
        Ok(())
    }

    /// Reduces a magnitude to Montgomery form by Horner's rule, v 2^64 + word. A Montgomery product with R^2
    /// mod m multiplies by R.
    fn constant(&mut self, words: &[u64]) -> Result<[u64; N], Cancelled> {
        let mut form = [0; N];
        for word in words {
            self.count_products(2)?;
            let shifted = self.product(&form, &self.squares);
            form = self.sum(&shifted, &self.product(&[*word; N], &self.squares));
        }
        Ok(form)
    }

    /// Left-to-right binary exponentiation.
    fn power(&mut self, base: &[u64; N], exponent: &[u64]) -> Result<[u64; N], Cancelled> {
        let mut result: [u64; N] = std::array::from_fn(|lane| self.moduli[lane].one());
        let mut begun = false;
        for word in exponent {
            self.count_products(2 * u64::from(u64::BITS))?;
            for bit in (0..u64::BITS).rev() {
                if begun {
                    result = self.product(&result, &result);
                }
                if word >> bit & 1 == 1 {
                    result = self.product(&result, base);
                    begun = true;
                }
            }
        }
        Ok(result)
    }
}
