//! Counts the partitions of a large n by the series of Hardy, Ramanujan and Rademacher, with Selberg's formula for its
//! sums of roots of unity:
//!
//! ```text
//! p(n) = 4 / (24n - 1) * (the sum over k >= 1 of S(k) U(C / k))
//! C    = pi sqrt(24n - 1) / 6
//! U(x) = cosh(x) - sinh(x) / x
//! S(k) = the sum of (-1)^l cos((6l + 1) pi / (6k)) over those 0 <= l < 2k for which k divides n + l (3l + 1) / 2
//! ```
//!
//! By Rademacher's bound, the terms after the N-th add less than
//! `1.12 / sqrt(N) + 0.06 sqrt(N / (n - 1)) sinh(2.57 sqrt(n) / N)`. For N just above sqrt(n) and n above 1400 that is
//! below 1/4. The error of each term is far below 1/(4N), so p(n) is the nearest integer.

use expression::Function;
use job::expressions::Words;
use rug::{Float, Integer, float::Constant};

use crate::{
    budget::work::{EvalStop, WorkBudget, check_bits, elementary_units, malformed, shown},
    words,
};

/// The precision beyond the size of a term. The exponential function magnifies the error of its argument by less than
/// 2^25.
const GUARD_BITS: u32 = 64;

pub(crate) fn partitions(work: &mut WorkBudget<'_>, n: &Integer) -> Result<Integer, EvalStop> {
    let saturated = n.to_i128().unwrap_or(if *n < 0 { i128::MIN } else { i128::MAX });
    if let Some(listed) = words::call(Function::Partitions, &[saturated]) {
        return Ok(listed.into());
    }
    let terms = saturated.cast_unsigned().isqrt() + 1;
    // U(C) has fewer than 3.71 sqrt(n) bits.
    let size = terms * 371 / 100;
    check_bits(size, || Words::CallOf.of(["partitions".into(), shown(&n.into())]))?;
    let (Ok(n), Ok(terms), Ok(size)) = (u64::try_from(saturated), u32::try_from(terms), u32::try_from(size))
    else {
        return Err(malformed());
    };
    let precision = size + GUARD_BITS;
    // `indices` takes 2k steps for each k, which is about n steps in all.
    work.charge(2 * n + 2 * elementary_units(precision.into()))?;
    let pi = Float::with_val(precision, Constant::Pi);
    let scale = Float::with_val(precision, 24 * n - 1).sqrt() * &pi / 6_u32;
    let mut total = Float::new(precision);
    for k in 1..=terms {
        let precision = size / k + GUARD_BITS;
        let indices = indices(n, k.into());
        work.charge((indices.len() as u64 + 1) * elementary_units(precision.into()))?;
        if indices.is_empty() {
            continue;
        }
        let mut cosines = Float::new(precision);
        for l in indices {
            let cosine = (Float::with_val(precision, &pi) * (6 * l + 1) / (6 * k)).cos();
            cosines += if l % 2 == 0 { cosine } else { -cosine };
        }
        let x = Float::with_val(precision, &scale) / k;
        let (sinh, cosh) = x.clone().sinh_cosh(Float::new(precision));
        total += cosines * (cosh - sinh / x);
    }
    (total * 4_u32 / (24 * n - 1)).to_integer().ok_or_else(malformed)
}

/// Returns the l below 2k for which k divides n + l (3l + 1) / 2.
fn indices(n: u64, k: u64) -> Vec<u64> {
    let reduced = |sum: u64| if sum >= k { sum - k } else { sum };
    let three = 3 % k;
    let mut indices = Vec::new();
    let mut value = n % k;
    let mut difference = 2 % k;
    for l in 0..2 * k {
        if value == 0 {
            indices.push(l);
        }
        value = reduced(value + difference);
        difference = reduced(difference + three);
    }
    indices
}
