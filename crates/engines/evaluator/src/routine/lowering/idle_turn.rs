//! Finds out whether the turn of a loop changes anything if some of its primality tests fail. It runs the turn's code on
//! symbols.

use std::collections::HashMap;

use expression::BinaryOperator;

use crate::routine::{
    bounds::IntegerBounds,
    code::{Instruction, Operand, Operation, Register},
};

/// What is known about a turn before it runs.
#[derive(Clone, Copy)]
pub(super) struct TurnSetting<'t> {
    /// The bounds of each register.
    pub(super) bounds: &'t [IntegerBounds],
    /// The register that ends the loop early, with the value that it has as long as the loop goes on.
    pub(super) open_state: Option<(Register, bool)>,
    /// Says which registers outlive a turn.
    pub(super) is_lasting: &'t dyn Fn(Register) -> bool,
}

impl TurnSetting<'_> {
    /// Returns whether `code` surely has a result and changes no lasting register, if the tests with the targets `failed`
    /// are false.
    pub(super) fn is_idle(self, code: &[Instruction], failed: &[Register]) -> bool {
        let initial = self.open_state.map(|(register, value)| (register, Symbol::Known(value.into())));
        let before = SymbolicTurn { bounds: self.bounds, failed, symbols: initial.into_iter().collect() };
        let mut after = before.clone();
        after.run(code).is_some()
            && after.symbols.keys().all(|register| {
                !(self.is_lasting)(*register) || after.of_register(*register) == before.of_register(*register)
            })
    }
}

/// What is known of a register.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Symbol {
    Known(i64),
    /// The value that this register had when the turn began.
    Initial(Register),
    Unknown,
}

#[derive(Clone)]
struct SymbolicTurn<'t> {
    bounds: &'t [IntegerBounds],
    failed: &'t [Register],
    symbols: HashMap<Register, Symbol>,
}

impl SymbolicTurn<'_> {
    fn symbol(&self, operand: &Operand) -> Symbol {
        match operand {
            Operand::Constant(value) => value.to_i64().map_or(Symbol::Unknown, Symbol::Known),
            Operand::Register(register) => self.of_register(*register),
        }
    }

    fn of_register(&self, register: Register) -> Symbol {
        self.symbols.get(&register).copied().unwrap_or(Symbol::Initial(register))
    }

    /// Returns `None` if the code may defer the point, or enter a loop.
    fn run(&mut self, code: &[Instruction]) -> Option<()> {
        for instruction in code {
            match instruction {
                Instruction::Compute { target, .. } if self.failed.contains(target) => {
                    self.symbols.insert(*target, Symbol::Known(0));
                }
                Instruction::Compute { target, operation, operands, may_overflow } => {
                    let has_result = !may_overflow && self.is_total(*operation, operands);
                    let symbol =
                        self.folded(*operation, operands).or(has_result.then_some(Symbol::Unknown))?;
                    self.symbols.insert(*target, symbol);
                }
                Instruction::Assign { target, source } => {
                    self.symbols.insert(*target, self.symbol(source));
                }
                Instruction::If { condition, then, otherwise } => match self.of_register(*condition) {
                    Symbol::Known(0) => self.run(otherwise)?,
                    Symbol::Known(_) => self.run(then)?,
                    _ => self.run_both(then, otherwise)?,
                },
                _ => return None,
            }
        }
        Some(())
    }

    fn run_both(&mut self, then: &[Instruction], otherwise: &[Instruction]) -> Option<()> {
        let mut other = self.clone();
        self.run(then)?;
        other.run(otherwise)?;
        let written: Vec<Register> = self.symbols.keys().chain(other.symbols.keys()).copied().collect();
        for register in written {
            if self.of_register(register) != other.of_register(register) {
                self.symbols.insert(register, Symbol::Unknown);
            }
        }
        Some(())
    }

    /// Returns the result of an operation if the symbols decide it.
    fn folded(&self, operation: Operation, operands: &[Operand]) -> Option<Symbol> {
        use Symbol::{Initial, Known};
        let symbols: Vec<_> = operands.iter().map(|operand| self.symbol(operand)).collect();
        Some(match (operation, &symbols[..]) {
            (Operation::Narrow, [Known(value @ (0 | 1))]) => Known(*value),
            (Operation::Not, [Known(value)]) => Known((*value == 0).into()),
            (Operation::Binary(BinaryOperator::Add), [Initial(total), Known(0)])
            | (Operation::Binary(BinaryOperator::Multiply), [Initial(total), Known(1)]) => Initial(*total),
            _ => return None,
        })
    }

    /// Returns whether the operation has a result for all operands within their bounds, at the cost that a turn counts.
    fn is_total(&self, operation: Operation, operands: &[Operand]) -> bool {
        use BinaryOperator as B;
        let bounds = |index: usize| match &operands[index] {
            Operand::Register(register) => self.bounds[register.0 as usize].clone(),
            Operand::Constant(value) => IntegerBounds::exactly(value.clone()),
        };
        match operation {
            Operation::Narrow
            | Operation::Negate
            | Operation::Not
            | Operation::Compare(_)
            | Operation::Binary(B::Add | B::Subtract | B::Multiply) => true,
            Operation::Binary(B::FloorDivide | B::Modulo) => bounds(1).min > 0,
            Operation::IsPrime => bounds(0).max <= u64::MAX,
            _ => false,
        }
    }
}
