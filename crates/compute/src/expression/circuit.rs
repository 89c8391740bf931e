//! Compiles the logic of an expression to short stack code, with jumps that short-circuit `and` and
//! `or`.
//!
//! A circuit is compiled once and runs without recursion for every value of a range. The caller evaluates the
//! individual comparisons. The logic is Kleene's three-valued logic: a result that depends on sides that only
//! agree is unknown.

use expression::{Comparison, Expression, LogicFormula, Term};
pub(super) use job::expressions::Uncertainty;

pub(super) use super::truth::Truth;

/// An atomic formula, which the caller of `Circuit::run` evaluates.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Atom {
    Compare { operator: Comparison, left: Term, right: Term },
    IsPrime(Term),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum CircuitOp {
    Evaluate {
        formula: u32,
        atom: Atom,
    },
    Not {
        operand: u32,
    },
    And,
    Or,
    /// Short-circuits an `and`: jumps if the top of the stack is false.
    SkipIfFalse {
        target: usize,
    },
    /// Short-circuits an `or`: jumps if the top of the stack is true.
    SkipIfTrue {
        target: usize,
    },
}

/// A compiled formula.
#[derive(Debug)]
pub(crate) struct Circuit {
    instructions: Vec<CircuitOp>,
}

impl Circuit {
    /// Compiles the formulas of an expression. A numeric expression yields an empty circuit.
    pub(crate) fn compile(expression: &Expression) -> Self {
        let formulas = expression.formulas();
        // `begins[i]` is the first formula in the subtree of formula `i`. `gates[i]` is the connective whose
        // right operand starts at formula `i`.
        let mut begins: Vec<u32> = Vec::with_capacity(formulas.len());
        let mut gates: Vec<Option<u32>> = vec![None; formulas.len()];
        for (index, formula) in (0_u32..).zip(formulas) {
            let begin = |operand: u32| begins.get(operand as usize).copied().unwrap_or(index);
            begins.push(match *formula {
                LogicFormula::Compare { .. }
                | LogicFormula::IsPrime(_)
                | LogicFormula::IsSquare(_)
                | LogicFormula::Form(_) => index,
                LogicFormula::Not(operand) => begin(operand),
                LogicFormula::And(left, right) | LogicFormula::Or(left, right) => {
                    gates[begin(right) as usize] = Some(index);
                    begin(left)
                }
            });
        }
        let mut instructions = Vec::with_capacity(formulas.len() * 2);
        let mut pending_jumps: Vec<(u32, usize)> = Vec::new();
        for (index, formula) in (0_u32..).zip(formulas) {
            if let Some(gate) = gates[index as usize] {
                pending_jumps.push((gate, instructions.len()));
                let target = usize::MAX;
                instructions.push(match formulas[gate as usize] {
                    LogicFormula::And(..) => CircuitOp::SkipIfFalse { target },
                    _ => CircuitOp::SkipIfTrue { target },
                });
            }
            instructions.push(match *formula {
                LogicFormula::Compare { operator, left, right } => {
                    CircuitOp::Evaluate { formula: index, atom: Atom::Compare { operator, left, right } }
                }
                LogicFormula::IsPrime(term) => {
                    CircuitOp::Evaluate { formula: index, atom: Atom::IsPrime(term) }
                }
                LogicFormula::IsSquare(_) | LogicFormula::Form(_) => todo!(),
                LogicFormula::Not(operand) => CircuitOp::Not { operand },
                LogicFormula::And(..) => CircuitOp::And,
                LogicFormula::Or(..) => CircuitOp::Or,
            });
            if let Some((_, skip)) = pending_jumps.pop_if(|(gate, _)| *gate == index) {
                let end = instructions.len();
                if let CircuitOp::SkipIfFalse { target } | CircuitOp::SkipIfTrue { target } =
                    &mut instructions[skip]
                {
                    *target = end;
                }
            }
        }
        Self { instructions }
    }

    pub(crate) fn instructions(&self) -> &[CircuitOp] {
        &self.instructions
    }

    /// Returns the atoms in order, each with the index of its formula.
    pub(super) fn atoms(&self) -> impl Iterator<Item = (u32, Atom)> + '_ {
        self.instructions.iter().filter_map(|instruction| match instruction {
            CircuitOp::Evaluate { formula, atom } => Some((*formula, *atom)),
            _ => None,
        })
    }

    /// Runs the circuit. `evaluate` evaluates each atom and receives the index of its formula. `stack` is
    /// scratch space.
    pub(super) fn run<E>(
        &self,
        stack: &mut Vec<Truth>,
        mut evaluate: impl FnMut(u32, &Atom) -> Result<Truth, E>,
    ) -> Result<Truth, E> {
        stack.clear();
        let mut next = 0;
        while let Some(instruction) = self.instructions.get(next) {
            next += 1;
            let result = match instruction {
                CircuitOp::Evaluate { formula, atom } => evaluate(*formula, atom)?,
                CircuitOp::Not { .. } => pop(stack).not(),
                CircuitOp::And => {
                    let right = pop(stack);
                    match (pop(stack), right) {
                        (left @ Truth::False(_), _) => left,
                        (_, right @ Truth::False(_)) | (Truth::True, right) => right,
                        (unknown, _) => unknown,
                    }
                }
                CircuitOp::Or => {
                    let right = pop(stack);
                    match (pop(stack), right) {
                        (Truth::True, _) | (_, Truth::True) => Truth::True,
                        (Truth::False(_), Truth::False(_)) => Truth::False(None),
                        (Truth::False(_), unknown) | (unknown, _) => unknown,
                    }
                }
                CircuitOp::SkipIfFalse { target } => {
                    if matches!(stack.last(), Some(Truth::False(_))) {
                        next = *target;
                    }
                    continue;
                }
                CircuitOp::SkipIfTrue { target } => {
                    if matches!(stack.last(), Some(Truth::True)) {
                        next = *target;
                    }
                    continue;
                }
            };
            stack.push(result);
        }
        Ok(pop(stack))
    }
}

/// Pops a result. The fallback is unreachable, because the compiler never emits an instruction that pops an
/// empty stack.
fn pop(stack: &mut Vec<Truth>) -> Truth {
    stack.pop().unwrap_or(Truth::Unknown(Uncertainty::SidesAgree))
}
