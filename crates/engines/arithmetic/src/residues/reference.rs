//! Implements the definitions of the residues directly with GMP integers. Every engine is tested against
//! these functions.

use std::ops::Range;

use rug::Integer;

use super::{
    modulus::Modulus,
    postfix::{ResidueExpression, ResidueOp},
    range_residues::RangeResidues,
    series::HypergeometricSeries,
};

/// Evaluates an expression, reducing by division after each step.
pub fn reference_residue(expression: &ResidueExpression, modulus: &Modulus) -> u64 {
    let m = Integer::from(modulus.value());
    let mut stack: Vec<Integer> = Vec::new();
    for step in expression.steps() {
        // A validated expression always has its operands.
        let mut operand = || stack.pop().unwrap_or_default();
        let value = match step {
            ResidueOp::Constant(value) => value.clone(),
            ResidueOp::Negate => -operand(),
            ResidueOp::Power(exponent) => operand().pow_mod(exponent, &m).unwrap_or_default(),
            ResidueOp::Add => operand() + operand(),
            ResidueOp::Subtract => -(operand() - operand()),
            ResidueOp::Multiply => operand() * operand(),
        };
        stack.push(value.modulo(&m));
    }
    stack.pop().and_then(|value| value.to_u64()).unwrap_or(0)
}

/// Computes P, Q, B and T term by term as integers, and reduces them only at the end.
pub fn reference_series_residues(
    series: &HypergeometricSeries,
    range: Range<u64>,
    moduli: &[Modulus],
) -> Vec<RangeResidues> {
    let mut p = Integer::from(1);
    let mut q = Integer::from(1);
    let mut b = Integer::from(1);
    let mut t = Integer::new();
    for k in range {
        let q_at = series.q.at(k);
        let b_at = series.b.at(k);
        p *= series.p.at(k);
        t *= &q_at;
        t *= &b_at;
        t += Integer::from(&p * &b) * series.a.at(k);
        q *= q_at;
        b *= b_at;
    }
    let residue = |value: &Integer, modulus: &Modulus| {
        value.clone().modulo(&Integer::from(modulus.value())).to_u64().unwrap_or(0)
    };
    let all = moduli.iter().map(|modulus| RangeResidues {
        p: residue(&p, modulus),
        q: residue(&q, modulus),
        b: residue(&b, modulus),
        t: residue(&t, modulus),
    });
    all.collect()
}
