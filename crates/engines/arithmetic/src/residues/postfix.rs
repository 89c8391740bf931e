//! Represents an integer expression in postfix form, which is validated once and can then be evaluated
//! modulo any number of moduli.

use rug::Integer;

pub const STEPS_MAX: usize = 1 << 16;
/// The maximum total bit length of an expression's constants and exponents.
pub const EXPRESSION_BITS_MAX: u64 = 1 << 26;

/// An instruction. It pops its operands from the stack and pushes its result. With two operands, b is the top
/// of the stack and a is below it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ResidueOp {
    Constant(Integer),
    /// a + b
    Add,
    /// a - b
    Subtract,
    /// a b
    Multiply,
    /// -a
    Negate,
    /// Raises the operand to a non-negative power. Anything to the power 0 is 1.
    Power(Integer),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ResidueExpressionError {
    #[error("step {0} of the expression has too few operands; push them in earlier steps")]
    Operands(usize),
    /// The expression does not leave exactly one value on the stack.
    #[error("the expression leaves {0} values but must leave one; combine them or remove steps")]
    Results(usize),
    #[error("step {0} of the expression has a negative exponent; use an exponent of at least 0")]
    Exponent(usize),
    #[error("the expression has {0} steps, more than the limit of {STEPS_MAX}; split it")]
    Steps(usize),
    #[error(
        "the constants of the expression total {0} bits, more than the limit of {EXPRESSION_BITS_MAX}; split it"
    )]
    Bits(u64),
}

/// A validated expression: every step has its operands, and exactly one value remains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResidueExpression {
    steps: Vec<ResidueOp>,
    depth: usize,
    products: u64,
}

impl ResidueExpression {
    /// Validates the steps.
    ///
    /// # Errors
    /// [`ResidueExpressionError`] for the first violation.
    pub fn new(steps: Vec<ResidueOp>) -> Result<Self, ResidueExpressionError> {
        if steps.len() > STEPS_MAX {
            return Err(ResidueExpressionError::Steps(steps.len()));
        }
        let mut stack_len = 0_usize;
        let mut depth = 0;
        let mut products = 0_u64;
        let mut bits = 0_u64;
        for (number, step) in steps.iter().enumerate() {
            let operands = match step {
                ResidueOp::Constant(_) => 0,
                ResidueOp::Negate | ResidueOp::Power(_) => 1,
                ResidueOp::Add | ResidueOp::Subtract | ResidueOp::Multiply => 2,
            };
            stack_len = stack_len.checked_sub(operands).ok_or(ResidueExpressionError::Operands(number))? + 1;
            depth = depth.max(stack_len);
            match step {
                ResidueOp::Constant(value) => bits += u64::from(value.significant_bits()),
                ResidueOp::Power(exponent) if *exponent < 0 => {
                    return Err(ResidueExpressionError::Exponent(number));
                }
                ResidueOp::Power(exponent) => bits += u64::from(exponent.significant_bits()),
                _ => {}
            }
            if bits > EXPRESSION_BITS_MAX {
                return Err(ResidueExpressionError::Bits(bits));
            }
            products += step_products(step);
        }
        if stack_len != 1 {
            return Err(ResidueExpressionError::Results(stack_len));
        }
        Ok(Self { steps, depth, products })
    }

    pub fn steps(&self) -> &[ResidueOp] {
        &self.steps
    }

    /// The maximum stack depth.
    pub fn depth(&self) -> usize {
        self.depth
    }

    /// An upper bound on the cost of one evaluation, in modular products. A sum counts as one product.
    pub fn products(&self) -> u64 {
        self.products
    }
}

fn step_products(step: &ResidueOp) -> u64 {
    match step {
        ResidueOp::Constant(value) => 1 + 2 * u64::from(value.significant_bits()).div_ceil(64),
        ResidueOp::Power(exponent) => 1 + 2 * u64::from(exponent.significant_bits()),
        ResidueOp::Add | ResidueOp::Subtract | ResidueOp::Multiply | ResidueOp::Negate => 1,
    }
}
