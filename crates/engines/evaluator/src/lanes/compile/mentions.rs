//! Finds where each register is mentioned, so that the compiler knows when its columns are free, and what a loop
//! exchanges with the code around it.
//!
//! Instructions are numbered from 1 in the order of the text. The condition of a loop has its own number, between the
//! test and the body.

use std::ops::RangeInclusive;

use crate::routine::{Instruction, Operand, Register, Routine};

#[derive(Debug, Clone, Copy)]
pub(super) struct RegisterMention {
    pub(super) register: Register,
    pub(super) position: usize,
    pub(super) is_assignment: bool,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RegisterUse {
    /// `None` if it is never mentioned, and 0 for a variable.
    pub(super) first: Option<usize>,
    pub(super) last: usize,
    pub(super) is_assigned: bool,
}

pub(super) struct RegisterMentions {
    /// Ordered by position.
    mentions: Vec<RegisterMention>,
    registers: Vec<RegisterUse>,
    /// For the instruction at each position, the position of its last nested instruction, or its own if it has none.
    ends: Vec<usize>,
    /// The position of the last loop, or of a later `Spend`.
    pub(super) last_loop: Option<usize>,
}

impl RegisterMentions {
    pub(super) fn of(routine: &Routine) -> Self {
        let mut registers = vec![RegisterUse::default(); routine.registers.len()];
        registers[..routine.variables + routine.inputs]
            .fill(RegisterUse { first: Some(0), ..RegisterUse::default() });
        let mut found = Self { mentions: Vec::new(), registers, ends: vec![0], last_loop: None };
        found.visit(&routine.code);
        found
    }

    pub(super) fn of_register(&self, register: Register) -> RegisterUse {
        self.registers[register.0 as usize]
    }

    /// Returns the positions of the instruction at `position` and of those within it.
    pub(super) fn span(&self, position: usize) -> RangeInclusive<usize> {
        position..=self.ends[position]
    }

    pub(super) fn within(&self, span: &RangeInclusive<usize>) -> &[RegisterMention] {
        let start = self.mentions.partition_point(|mention| mention.position < *span.start());
        let end = self.mentions.partition_point(|mention| mention.position <= *span.end());
        &self.mentions[start..end]
    }

    fn visit(&mut self, code: &[Instruction]) {
        for instruction in code {
            let position = self.advance();
            match instruction {
                Instruction::Compute { target, operands, .. } => {
                    for operand in operands {
                        self.read(operand);
                    }
                    self.mention(*target, false);
                }
                Instruction::Assign { target, source } => {
                    self.read(source);
                    self.mention(*target, true);
                }
                Instruction::If { condition, then, otherwise } => {
                    self.mention(*condition, false);
                    self.visit(then);
                    self.visit(otherwise);
                }
                Instruction::Loop { test, condition, body, .. } => {
                    self.last_loop = Some(position);
                    self.visit(test);
                    self.advance();
                    self.mention(*condition, false);
                    self.visit(body);
                }
                Instruction::Spend(units) => {
                    self.last_loop = Some(position);
                    self.read(units);
                }
                Instruction::Observe(operand) | Instruction::Yield(operand) => self.read(operand),
                Instruction::Cover(_) => {}
            }
            self.ends[position] = self.ends.len() - 1;
        }
    }

    fn advance(&mut self) -> usize {
        let position = self.ends.len();
        self.ends.push(position);
        position
    }

    fn read(&mut self, operand: &Operand) {
        if let Operand::Register(register) = operand {
            self.mention(*register, false);
        }
    }

    fn mention(&mut self, register: Register, is_assignment: bool) {
        let position = self.ends.len() - 1;
        self.mentions.push(RegisterMention { register, position, is_assignment });
        let usage = &mut self.registers[register.0 as usize];
        usage.first.get_or_insert(position);
        usage.last = position;
        usage.is_assigned |= is_assignment;
    }
}
