//! Compiles the logic of an expression to a short stack program, with jumps that short-circuit `and` and
//! `or`.
//!
//! A circuit is compiled once and runs without recursion for every value of a range. The caller evaluates the
//! individual comparisons. The logic is Kleene's three-valued logic: a result that depends on sides that only
//! agree is unknown.

use expression::{Comparison, Expression, Formula, Term};

/// The three-valued result of a formula.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Truth {
    /// Proven true.
    True,
    /// Proven false. Holds the index of the deciding formula if a single comparison decides.
    False(Option<u32>),
    /// Neither proven nor disproven.
    Open(Open),
}

/// The reason that a formula is neither proven nor disproven.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Open {
    /// Two sides agree to the requested number of digits.
    Alike,
    /// A number is a probable prime but was not proven prime.
    ProbablePrime,
}

impl Truth {
    fn not(self, formula: Option<u32>) -> Self {
        match self {
            Self::True => Self::False(formula),
            Self::False(_) => Self::True,
            Self::Open(open) => Self::Open(open),
        }
    }
}

/// An atomic formula, which the caller of `Circuit::run` evaluates.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Question {
    Compare { operator: Comparison, left: Term, right: Term },
    IsPrime(Term),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Instruction {
    Ask {
        formula: u32,
        question: Question,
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
    instructions: Vec<Instruction>,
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
                Formula::Compare { .. } | Formula::IsPrime(_) => index,
                Formula::Not(operand) => begin(operand),
                Formula::And(left, right) | Formula::Or(left, right) => {
                    gates[begin(right) as usize] = Some(index);
                    begin(left)
                }
            });
        }
        let mut instructions = Vec::with_capacity(formulas.len() * 2);
        let mut waiting: Vec<(u32, usize)> = Vec::new();
        for (index, formula) in (0_u32..).zip(formulas) {
            if let Some(gate) = gates[index as usize] {
                waiting.push((gate, instructions.len()));
                let target = usize::MAX;
                instructions.push(match formulas[gate as usize] {
                    Formula::And(..) => Instruction::SkipIfFalse { target },
                    _ => Instruction::SkipIfTrue { target },
                });
            }
            instructions.push(match *formula {
                Formula::Compare { operator, left, right } => {
                    Instruction::Ask { formula: index, question: Question::Compare { operator, left, right } }
                }
                Formula::IsPrime(term) => {
                    Instruction::Ask { formula: index, question: Question::IsPrime(term) }
                }
                Formula::Not(operand) => Instruction::Not { operand },
                Formula::And(..) => Instruction::And,
                Formula::Or(..) => Instruction::Or,
            });
            if let Some((_, skip)) = waiting.pop_if(|(gate, _)| *gate == index) {
                let end = instructions.len();
                if let Instruction::SkipIfFalse { target } | Instruction::SkipIfTrue { target } =
                    &mut instructions[skip]
                {
                    *target = end;
                }
            }
        }
        Self { instructions }
    }

    pub(crate) fn instructions(&self) -> &[Instruction] {
        &self.instructions
    }

    /// Returns the atoms in order, each with the index of its formula.
    pub(super) fn questions(&self) -> impl Iterator<Item = (u32, Question)> + '_ {
        self.instructions.iter().filter_map(|instruction| match instruction {
            Instruction::Ask { formula, question } => Some((*formula, *question)),
            _ => None,
        })
    }

    /// Runs the circuit. `judge` evaluates each atom and receives the index of its formula. `stack` is
    /// scratch space.
    pub(super) fn run<E>(
        &self,
        stack: &mut Vec<Truth>,
        mut judge: impl FnMut(u32, &Question) -> Result<Truth, E>,
    ) -> Result<Truth, E> {
        stack.clear();
        let mut next = 0;
        while let Some(instruction) = self.instructions.get(next) {
            next += 1;
            let result = match instruction {
                Instruction::Ask { formula, question } => judge(*formula, question)?,
                Instruction::Not { operand } => pop(stack).not(Some(*operand)),
                Instruction::And => {
                    let right = pop(stack);
                    match (pop(stack), right) {
                        (left @ Truth::False(_), _) => left,
                        (_, right @ Truth::False(_)) | (Truth::True, right) => right,
                        (open, _) => open,
                    }
                }
                Instruction::Or => {
                    let right = pop(stack);
                    match (pop(stack), right) {
                        (Truth::True, _) | (_, Truth::True) => Truth::True,
                        (Truth::False(_), Truth::False(_)) => Truth::False(None),
                        (Truth::False(_), open) | (open, _) => open,
                    }
                }
                Instruction::SkipIfFalse { target } => {
                    if matches!(stack.last(), Some(Truth::False(_))) {
                        next = *target;
                    }
                    continue;
                }
                Instruction::SkipIfTrue { target } => {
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

/// The compiler never emits an instruction that pops an empty stack.
fn pop(stack: &mut Vec<Truth>) -> Truth {
    stack.pop().unwrap_or(Truth::Open(Open::Alike))
}
