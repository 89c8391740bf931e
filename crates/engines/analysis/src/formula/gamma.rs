//! Writes binomials of any numbers, and absolute values of gamma.

use super::{Builder, Op, Term};
use crate::special::Special;

/// Bounds the recursion and the time.
const DEPTH_MAX: u32 = 8;

impl Builder {
    /// Returns whether the binomial of these terms may be one of other numbers than integers.
    pub(super) fn is_general_binomial(&self, arguments: &[Term]) -> bool {
        self.methods.takes_general_arguments && arguments.iter().any(|term| !self.nodes[term.0].is_integer)
    }

    /// Returns the absolute value of a complex product, if gamma of a varying term is among its factors. The phase of gamma
    /// turns fast, so rectangles around its real and imaginary parts would soon hold zero.
    pub(super) fn abs_of_gammas(&mut self, term: Term, depth: u32) -> Option<Term> {
        let node = &self.nodes[term.0];
        if !self.methods.has_gamma_shortcuts || node.is_real || !node.varies || depth > DEPTH_MAX {
            return None;
        }
        self.steps += 1;
        let operands: Vec<_> = node.operands.iter().copied().map(Term).collect();
        match node.op.clone() {
            Op::Special(Special::Gamma) => {
                let logarithm = self.special(Special::LogGamma, &operands);
                let real_part = self.node(Op::Re, &[logarithm], true);
                Some(self.apply(Op::Exp, &[real_part]))
            }
            op @ (Op::Multiply | Op::Divide | Op::IntegerPower(_)) => {
                let sizes: Vec<_> =
                    operands.iter().map(|operand| self.abs_of_gammas(*operand, depth + 1)).collect();
                sizes.iter().flatten().next()?;
                let sizes: Vec<_> = sizes
                    .into_iter()
                    .zip(operands)
                    .map(|(size, operand)| size.unwrap_or_else(|| self.abs(operand)))
                    .collect();
                Some(self.apply(op, &sizes))
            }
            _ => None,
        }
    }
}
