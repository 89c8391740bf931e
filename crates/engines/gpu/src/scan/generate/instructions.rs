//! Translates a routine to the functions `evaluate` and `merged` of `shaders/scan/kernel.wgsl`.

use evaluator::routine::{
    ChecksumKind, FOLD_FACTORS, Instruction, IntegerBounds, Operand, Operation, Register, Routine,
    STATE_FACTOR, STATE_SHIFT, STATE_START,
};
use expression::{BinaryOperator, Comparison, Goal};

use super::{
    integers::{ShaderInteger, ShaderVariable, unsigned},
    limbs::{LIMB_BITS, Limb, ShaderWriter},
};
use crate::scan::layout::{ScanLayout, limb_count};

/// The deepest nesting of branches and loops. WGSL allows 127 levels of braces. A long branch takes two, and
/// operations add some.
const DEPTH_MAX: usize = 48;
/// The most lines that are written before the unused ones are dropped.
const DRAFT_LINES_MAX: usize = 200_000;

#[derive(Debug, Clone)]
enum RegisterState {
    Unwritten,
    Value(ShaderInteger),
    Assigned(ShaderVariable),
}

struct RoutineTranslator<'a> {
    routine: &'a Routine,
    layout: &'a ScanLayout,
    writer: ShaderWriter,
    registers: Vec<RegisterState>,
    /// The state of the point's checksum.
    state: ShaderVariable,
}

/// Returns `None` if the routine is too long or too deep, or has a function that no shader computes.
pub(super) fn evaluate_function(routine: &Routine, layout: &ScanLayout) -> Option<String> {
    let mut writer = ShaderWriter::default();
    writer.statement("var totals: PointTotals;");
    let state = match routine.checksum {
        ChecksumKind::Folded => {
            writer.variable_with(unsigned(u32::BITS), &ShaderInteger::constant(STATE_START))
        }
        ChecksumKind::Mixed => writer.variable_with(unsigned(u64::BITS), &ShaderInteger::constant(0)),
    };
    let registers = vec![RegisterState::Unwritten; routine.registers.len()];
    let mut translator = RoutineTranslator { routine, layout, writer, registers, state };
    translator.read_point();
    translator.block(&routine.code, 0)?;
    translator.write_checksum();
    translator.writer.statement("return totals;");
    Some(translator.writer.finish("evaluate(first: array<u32, POINT_LIMBS>, offset: u32) -> PointTotals"))
}

pub(super) fn merged_function(layout: &ScanLayout) -> String {
    let mut writer = ShaderWriter::default();
    writer.statement("var totals: PointTotals;");
    writer.statement("totals.count = left.count + right.count;");
    writer.statement("totals.coverage = left.coverage | right.coverage;");
    let [left, right] =
        ["left.checksum", "right.checksum"].map(|array| read_array(&mut writer, array, 0, &layout.checksum));
    let checksum = writer.add(&left, &right);
    write_array(&mut writer, "totals.checksum", &checksum, &layout.checksum);
    let [left, right] =
        ["left.value", "right.value"].map(|array| read_array(&mut writer, array, 0, &layout.value));
    let value = if let Goal::Min | Goal::Max = layout.goal {
        let best = if layout.goal == Goal::Min {
            writer.minimum(&left, &right)
        } else {
            writer.maximum(&left, &right)
        };
        let [left_has_term, right_has_term] =
            ["left.count", "right.count"].map(|count| writer.define(count, u32::MAX));
        let best = writer.select(right_has_term, &best, &left);
        writer.select(left_has_term, &best, &right)
    } else {
        writer.add(&left, &right)
    };
    write_array(&mut writer, "totals.value", &value, &layout.value);
    writer.statement("return totals;");
    writer.finish("merged(left: PointTotals, right: PointTotals) -> PointTotals")
}

fn read_array(writer: &mut ShaderWriter, array: &str, start: usize, bounds: &IntegerBounds) -> ShaderInteger {
    let indices = start..start + limb_count(bounds);
    let limbs = indices.map(|index| writer.define(&format!("{array}[{index}]"), u32::MAX)).collect();
    ShaderInteger::new(limbs, bounds.clone())
}

fn write_array(writer: &mut ShaderWriter, array: &str, value: &ShaderInteger, bounds: &IntegerBounds) {
    for (index, limb) in writer.extended(value, limb_count(bounds)).into_iter().enumerate() {
        writer.statement(format!("{array}[{index}] = {limb};"));
    }
}

impl RoutineTranslator<'_> {
    fn read_point(&mut self) {
        let mut start = 0;
        for (index, bounds) in self.layout.variables.iter().enumerate() {
            let mut value = read_array(&mut self.writer, "first", start, bounds);
            start += limb_count(bounds);
            if index + 1 == self.layout.variables.len() {
                let offset = ShaderInteger::of_limb(self.writer.define("offset", u32::MAX));
                let moved = self.writer.add(&value, &offset);
                value = self.writer.assume(&moved, bounds);
            }
            self.registers[index] = RegisterState::Value(value);
        }
    }

    fn block(&mut self, code: &[Instruction], depth: usize) -> Option<()> {
        for instruction in code {
            if depth > DEPTH_MAX || self.writer.line_count() > DRAFT_LINES_MAX {
                return None;
            }
            self.instruction(instruction, depth)?;
        }
        Some(())
    }

    fn instruction(&mut self, instruction: &Instruction, depth: usize) -> Option<()> {
        match instruction {
            Instruction::Compute { target, operation, operands, may_overflow } => {
                let operands: Vec<_> = operands.iter().map(|operand| self.operand(operand)).collect();
                let bounds = &self.routine.registers[target.0 as usize];
                let result = compute(&mut self.writer, *operation, &operands, bounds)?;
                let result = if *may_overflow {
                    self.writer.require(&result, bounds)
                } else {
                    self.writer.assume(&result, bounds)
                };
                self.registers[target.0 as usize] = RegisterState::Value(result);
            }
            Instruction::Assign { target, source } => {
                let source = self.operand(source);
                let variable = self.variable(*target);
                self.writer.store(&variable, &source);
            }
            Instruction::If { condition, then, otherwise } => {
                let condition = self.register(*condition).limbs[0];
                self.writer.begin_if(condition);
                self.block(then, depth + 1)?;
                self.writer.begin_else();
                self.block(otherwise, depth + 1)?;
                self.writer.end_block();
            }
            Instruction::Loop { test, condition, body, turn_units } => {
                self.writer.begin_loop();
                self.block(test, depth + 1)?;
                let condition = self.register(*condition).limbs[0];
                // A point has fewer units than the largest limb.
                self.writer.continue_if(condition, u32::try_from(*turn_units).unwrap_or(u32::MAX));
                self.block(body, depth + 1)?;
                self.writer.end_block();
            }
            Instruction::Observe(operand) => {
                let value = self.operand(operand);
                self.absorb(&value);
            }
            Instruction::Cover(event) => self.writer.statement(format!("totals.coverage |= {}u;", event.0)),
            Instruction::Yield(operand) => {
                let value = self.operand(operand);
                self.write_result(&value);
            }
        }
        Some(())
    }

    fn operand(&mut self, operand: &Operand) -> ShaderInteger {
        match operand {
            Operand::Constant(value) => ShaderInteger::constant(value),
            Operand::Register(register) => self.register(*register),
        }
    }

    fn register(&mut self, register: Register) -> ShaderInteger {
        if let RegisterState::Value(value) = &self.registers[register.0 as usize] {
            return value.clone();
        }
        let variable = self.variable(register);
        self.writer.load(&variable)
    }

    fn variable(&mut self, register: Register) -> ShaderVariable {
        let index = register.0 as usize;
        if let RegisterState::Assigned(variable) = &self.registers[index] {
            return variable.clone();
        }
        let variable = self.writer.variable(self.routine.registers[index].clone());
        self.registers[index] = RegisterState::Assigned(variable.clone());
        variable
    }

    fn absorb(&mut self, value: &ShaderInteger) {
        let writer = &mut self.writer;
        let value = writer.low_bits(value, u128::BITS);
        let state = writer.load(&self.state);
        let next = match self.routine.checksum {
            ChecksumKind::Folded => {
                let mut folded = Limb::ZERO;
                for (limb, factor) in value.limbs.iter().zip(FOLD_FACTORS) {
                    let term = writer.limb_multiply(*limb, Limb::Constant(factor));
                    folded = writer.limb_add(folded, term);
                }
                let mixed = writer.limb_xor(state.limbs[0], folded);
                let product = writer.limb_multiply(mixed, Limb::Constant(STATE_FACTOR));
                let shifted = writer.limb_shift_right(product, STATE_SHIFT);
                vec![writer.limb_xor(product, shifted)]
            }
            ChecksumKind::Mixed => {
                let call =
                    format!("mixed_absorb({}, Double({}, {}))", state.word(0), value.word(0), value.word(1));
                let next = writer.name(&call);
                writer.limbs_of_word(&next).into()
            }
        };
        writer.store(&self.state, &ShaderInteger::new(next, state.bounds));
    }

    fn write_checksum(&mut self) {
        let writer = &mut self.writer;
        let state = writer.load(&self.state);
        let checksum = match self.routine.checksum {
            ChecksumKind::Folded => state,
            ChecksumKind::Mixed => {
                let checksum = writer.name(&format!("mixed_checksum({})", state.word(0)));
                ShaderInteger::new(writer.limbs_of_double(&checksum), unsigned(4 * LIMB_BITS))
            }
        };
        write_array(writer, "totals.checksum", &checksum, &self.layout.checksum);
    }

    fn write_result(&mut self, value: &ShaderInteger) {
        let writer = &mut self.writer;
        match self.layout.goal {
            Goal::Holds => {
                let is_false = writer.not(value.limbs[0]);
                writer.statement(format!("is_counterexample = {is_false};"));
            }
            Goal::Find | Goal::Count => writer.statement(format!("totals.count = {};", value.limbs[0])),
            Goal::Sum | Goal::Product | Goal::Last | Goal::Min | Goal::Max => {
                writer.statement("totals.count = 1u;");
                write_array(writer, "totals.value", value, &self.layout.value);
            }
        }
    }
}

/// Returns the exact result. One that is outside `limits` may defer the point.
fn compute(
    writer: &mut ShaderWriter,
    operation: Operation,
    operands: &[ShaderInteger],
    limits: &IntegerBounds,
) -> Option<ShaderInteger> {
    Some(match (operation, operands) {
        (Operation::Narrow, [a]) => a.clone(),
        (Operation::Negate, [a]) => writer.negate(a),
        (Operation::Binary(operator), [a, b]) => binary(writer, operator, a, b, limits),
        (Operation::Compare(comparison), [a, b]) => ShaderInteger::of_limb(compare(writer, comparison, a, b)),
        (Operation::Not, [a]) => ShaderInteger::of_limb(writer.not(a.limbs[0])),
        (Operation::IsPrime, [a]) => ShaderInteger::of_limb(writer.is_prime(a)),
        (Operation::IsSquare, [a]) => ShaderInteger::of_limb(writer.is_square(a)),
        (Operation::Call(function), _) => writer.call(function, operands, limits)?,
        _ => return None,
    })
}

fn binary(
    writer: &mut ShaderWriter,
    operator: BinaryOperator,
    a: &ShaderInteger,
    b: &ShaderInteger,
    limits: &IntegerBounds,
) -> ShaderInteger {
    match operator {
        BinaryOperator::Add => writer.add(a, b),
        BinaryOperator::Subtract => writer.subtract(a, b),
        BinaryOperator::Multiply => writer.multiply(a, b),
        BinaryOperator::Divide => {
            let parts = writer.floor_divide(a, b);
            let is_fraction = writer.is_nonzero(&parts.remainder);
            writer.defer_if(is_fraction);
            parts.quotient
        }
        BinaryOperator::FloorDivide => writer.floor_divide(a, b).quotient,
        BinaryOperator::Modulo => writer.floor_divide(a, b).remainder,
        BinaryOperator::Power => writer.power(a, b, limits),
    }
}

fn compare(writer: &mut ShaderWriter, comparison: Comparison, a: &ShaderInteger, b: &ShaderInteger) -> Limb {
    let strict = match comparison {
        Comparison::Equal | Comparison::NotEqual => writer.equal(a, b),
        Comparison::Less | Comparison::GreaterOrEqual => writer.less(a, b),
        Comparison::Greater | Comparison::LessOrEqual => writer.less(b, a),
    };
    match comparison {
        Comparison::Equal | Comparison::Less | Comparison::Greater => strict,
        Comparison::NotEqual | Comparison::GreaterOrEqual | Comparison::LessOrEqual => writer.not(strict),
    }
}
