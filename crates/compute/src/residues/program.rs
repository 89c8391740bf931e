//! Represents an integer expression as a stack program, which is validated once and can then be evaluated
//! modulo any number of moduli.

use rug::Integer;

pub const STEPS_MAX: usize = 1 << 16;
/// The maximum total bit length of a program's constants and exponents.
pub const PROGRAM_BITS_MAX: u64 = 1 << 26;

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
pub enum ResidueProgramError {
    #[error("step {0} of the program has too few operands; push them in earlier steps")]
    Operands(usize),
    /// The program does not leave exactly one value on the stack.
    #[error("the program leaves {0} values but must leave one; combine them or remove steps")]
    Results(usize),
    #[error("step {0} of the program has a negative exponent; use an exponent of at least 0")]
    Exponent(usize),
    #[error("the program has {0} steps, more than the limit of {STEPS_MAX}; split it")]
    Steps(usize),
    #[error(
        "the constants of the program total {0} bits, more than the limit of {PROGRAM_BITS_MAX}; split it"
    )]
    Bits(u64),
}

/// A validated program: every step has its operands, and exactly one value remains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResidueProgram {
    steps: Vec<ResidueOp>,
    depth: usize,
    products: u64,
}

impl ResidueProgram {
    /// Validates the steps.
    ///
    /// # Errors
    /// [`ResidueProgramError`] for the first violation.
    pub fn new(steps: Vec<ResidueOp>) -> Result<Self, ResidueProgramError> {
        if steps.len() > STEPS_MAX {
            return Err(ResidueProgramError::Steps(steps.len()));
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
            stack_len = stack_len.checked_sub(operands).ok_or(ResidueProgramError::Operands(number))? + 1;
            depth = depth.max(stack_len);
            match step {
                ResidueOp::Constant(value) => bits += u64::from(value.significant_bits()),
                ResidueOp::Power(exponent) if *exponent < 0 => {
                    return Err(ResidueProgramError::Exponent(number));
                }
                ResidueOp::Power(exponent) => bits += u64::from(exponent.significant_bits()),
                _ => {}
            }
            if bits > PROGRAM_BITS_MAX {
                return Err(ResidueProgramError::Bits(bits));
            }
            products += step_products(step);
        }
        if stack_len != 1 {
            return Err(ResidueProgramError::Results(stack_len));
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
