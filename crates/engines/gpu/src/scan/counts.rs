//! Decides which lines of factors only count them (`shaders/scan/counts.wgsl`). Such a line takes a ninth of the memory, so
//! its pieces are longer, and each prime is prepared less often.

use evaluator::routine::{Instruction, Operand, Operation, Register, Routine};
use expression::Function;

use super::sieve::{LineKind, SievePlan};

/// With the few values beyond a piece, those of such a line still have at most 42 bits.
const ARGUMENT_BITS_MAX: u32 = 41;

/// Returns whether counts of the prime factors give the value of `function`.
fn needs_only_counts(function: Function) -> bool {
    matches!(function, Function::Omega | Function::BigOmega | Function::Moebius)
}

impl SievePlan {
    /// Marks the lines of consecutive values whose calls all need only counts.
    pub(super) fn with_counts(mut self, routine: &Routine) -> Self {
        for line in &mut self.lines {
            line.only_counts = line.kind == LineKind::Factors;
        }
        for call in routine.sieved_calls() {
            let Some(site) = self.sites.get(&call.target) else { continue };
            let is_short = |argument| routine.bounds(argument).bits() <= ARGUMENT_BITS_MAX;
            self.lines[site.line].only_counts &= matches!(call.operation, Operation::Call(function) if needs_only_counts(function))
                && call.argument.coefficients().is_some_and(|coefficients| coefficients.step == 1)
                && argument_of(&routine.code, call.target).is_some_and(is_short);
        }
        self
    }
}

fn argument_of(code: &[Instruction], result: Register) -> Option<&Operand> {
    code.iter().find_map(|instruction| match instruction {
        Instruction::Compute { target, operands, .. } if *target == result => operands.first(),
        Instruction::If { then, otherwise, .. } => {
            argument_of(then, result).or_else(|| argument_of(otherwise, result))
        }
        _ => None,
    })
}
