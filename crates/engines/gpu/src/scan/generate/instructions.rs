//! Translates a routine to the functions `evaluate`, `screen` and `merged` of the kernels in `shaders/scan/`.

use std::collections::BTreeSet;

use evaluator::routine::{
    ChecksumKind, FOLD_FACTORS, Instruction, IntegerBounds, Operand, Operation, Register, Routine,
    STATE_FACTOR, STATE_SHIFT, STATE_START, WideOperation,
};
use expression::{BinaryOperator, Comparison, Function, Goal};
use rug::Integer;

use super::{
    history,
    integers::{ShaderInteger, ShaderVariable, unsigned},
    limbs::{Limb, ShaderWriter},
    primes::PrimeReach,
    words::{EVALUATE, SCREEN},
};
use crate::scan::{
    layout::{RUN_POINTS_MAX, ScanLayout, limb_count},
    sieve::{LineKind, SievePlan, SievedSite},
};

/// The deepest nesting of branches and loops. WGSL allows 127 levels of braces. A long branch takes two, and
/// operations add some.
const DEPTH_MAX: usize = 48;
/// The most lines that are written before the unused ones are dropped.
const DRAFT_LINES_MAX: usize = 200_000;

const PARAMETERS: &str = "(first: array<u32, POINT_LIMBS>, offset: u32) -> PointTotals";

#[derive(Debug, Clone)]
enum RegisterState {
    Unwritten,
    Value(ShaderInteger),
    Assigned(ShaderVariable),
}

/// What a function does with a point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PointFunction {
    Whole,
    /// Pauses the routine's only loop, as `refilled.wgsl` describes.
    Slice,
    /// Postpones the point in place of a costly branch, as `queued.wgsl` describes.
    Screen,
}

#[derive(Debug)]
pub(super) struct PointCode {
    pub(super) text: String,
    /// The limbs that a slice keeps for the next.
    pub(super) saved_limbs: usize,
    /// Whether a screen spares the points that it finishes some costly code.
    pub(super) postpones: bool,
}

impl PointCode {
    /// Returns the screen of a kernel that never calls it.
    pub(super) fn idle_screen() -> Self {
        let text = format!("fn {SCREEN}{PARAMETERS} {{\n    return PointTotals();\n}}\n");
        Self { text, saved_limbs: 0, postpones: false }
    }
}

struct RoutineTranslator<'a> {
    routine: &'a Routine,
    layout: &'a ScanLayout,
    sieve: &'a SievePlan,
    function: PointFunction,
    writer: ShaderWriter,
    registers: Vec<RegisterState>,
    /// The state of the point's checksum.
    state: ShaderVariable,
    saved_limbs: usize,
    postpones: bool,
}

/// Returns `None` if the routine is too long or too deep, or has a function that no shader computes.
pub(super) fn point_function(
    routine: &Routine,
    layout: &ScanLayout,
    sieve: &SievePlan,
    function: PointFunction,
) -> Option<PointCode> {
    let mut writer = ShaderWriter::default();
    writer.statement("var totals: PointTotals;");
    let state = match routine.checksum {
        ChecksumKind::Folded => {
            writer.variable_with(unsigned(u32::BITS), &ShaderInteger::constant(STATE_START))
        }
        ChecksumKind::Mixed => history::new_state(&mut writer),
    };
    let registers = vec![RegisterState::Unwritten; routine.registers.len()];
    let mut translator = RoutineTranslator {
        routine,
        layout,
        sieve,
        function,
        writer,
        registers,
        state,
        saved_limbs: 0,
        postpones: false,
    };
    translator.read_point();
    translator.read_inputs()?;
    translator.block(&routine.code, 0)?;
    translator.write_checksum();
    translator.writer.statement("return totals;");
    let name = if function == PointFunction::Screen { SCREEN } else { EVALUATE };
    Some(PointCode {
        text: translator.writer.finish(&format!("{name}{PARAMETERS}")),
        saved_limbs: translator.saved_limbs,
        postpones: translator.postpones,
    })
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

pub(super) fn read_array(
    writer: &mut ShaderWriter,
    array: &str,
    start: usize,
    bounds: &IntegerBounds,
) -> ShaderInteger {
    let indices = start..start + limb_count(bounds);
    let limbs = indices.map(|index| writer.define(&format!("{array}[{index}]"), u32::MAX)).collect();
    ShaderInteger::new(limbs, bounds.clone())
}

fn write_array(writer: &mut ShaderWriter, array: &str, value: &ShaderInteger, bounds: &IntegerBounds) {
    for (index, limb) in writer.extended(value, limb_count(bounds)).into_iter().enumerate() {
        writer.statement(format!("{array}[{index}] = {limb};"));
    }
}

/// The parts of an [`Instruction::Loop`].
struct LoopCode<'a> {
    test: &'a [Instruction],
    condition: Register,
    body: &'a [Instruction],
    units: u32,
    depth: usize,
}

fn add_assigned(code: &[Instruction], assigned: &mut BTreeSet<Register>) {
    for instruction in code {
        match instruction {
            Instruction::Assign { target, .. } => {
                assigned.insert(*target);
            }
            Instruction::If { then, otherwise, .. } => {
                add_assigned(then, assigned);
                add_assigned(otherwise, assigned);
            }
            _ => {}
        }
    }
}

impl RoutineTranslator<'_> {
    /// Adds the offset to the last variable. Where a run wraps, each variable carries into the one before it.
    fn read_point(&mut self) {
        let writer = &mut self.writer;
        let mut carry = ShaderInteger::of_limb(writer.define("offset", RUN_POINTS_MAX));
        let mut end = self.layout.variable_limbs();
        let mut sides = self.layout.wrapped_sides().iter().rev();
        for (index, bounds) in self.layout.variables.iter().enumerate().rev() {
            end -= limb_count(bounds);
            let value = read_array(writer, "first", end, bounds);
            let moved = if let Some(side) = sides.next() {
                let start = ShaderInteger::constant(*side.start());
                let last_digit = side.end().abs_diff(*side.start());
                let digit = writer.subtract(&value, &start);
                let digit = writer.assume(&digit, &IntegerBounds::new(0, last_digit));
                let sum = writer.add(&digit, &carry);
                let parts =
                    writer.floor_divide(&sum, &ShaderInteger::constant(Integer::from(last_digit) + 1));
                carry = parts.quotient;
                writer.add(&start, &parts.remainder)
            } else {
                writer.add(&value, &std::mem::replace(&mut carry, ShaderInteger::constant(0)))
            };
            self.registers[index] = RegisterState::Value(writer.assume(&moved, bounds));
        }
    }

    /// Reads the ends of the bounds, and the running sums.
    fn read_inputs(&mut self) -> Option<()> {
        let mut start = self.layout.variable_limbs();
        let ends = self.routine.stretch_bounds.iter().flat_map(|bound| bound.ends);
        for (end, bounds) in ends.zip(&self.layout.bound_ends) {
            self.registers[end.0 as usize] =
                RegisterState::Value(read_array(&mut self.writer, "first", start, bounds));
            start += limb_count(bounds);
        }
        for sum in 0..self.routine.inputs {
            self.registers[self.routine.variables + sum] =
                RegisterState::Value(self.writer.running_sum(self.layout, sum)?);
        }
        Some(())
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
                let site = self.sieve.sites.get(target).copied();
                let result = match (operation, &operands[..]) {
                    _ if let Some(site) = self.sieve.nearby.sites.get(target) => {
                        self.writer.nearby_call(*operation, &operands, *site)?
                    }
                    (Operation::IsPrime, [argument]) => self.primality(argument, site, PrimeReach::Word),
                    (Operation::Wide(WideOperation::IsPrime), [argument]) => {
                        self.primality(argument, site, PrimeReach::Wide)
                    }
                    (Operation::Call(function), [n])
                        if let Some(site) = site.filter(|site| self.sieve.lines[site.line].only_counts) =>
                    {
                        self.writer.counting_call(*function, n, bounds, site)?
                    }
                    _ => compute(&mut self.writer, *operation, &operands, bounds, site)?,
                };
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
                // The points that get here have passed the gate.
                let is_gate = self.sieve.rejected.is_some()
                    && self.routine.gate.is_some_and(|gate| gate.result == *condition);
                let condition = self.register(*condition).limbs[0];
                self.writer.begin_if(condition);
                self.branch(then, is_gate, depth + 1)?;
                self.writer.begin_else();
                self.branch(otherwise, false, depth + 1)?;
                self.writer.end_block();
            }
            Instruction::Loop { test, condition, body, turn_units } => {
                // A point has fewer units than the largest limb.
                let units = u32::try_from(*turn_units).unwrap_or(u32::MAX);
                let code = LoopCode { test, condition: *condition, body, units, depth: depth + 1 };
                if self.function == PointFunction::Slice {
                    self.slice(&code)?;
                } else {
                    // A screen postpones nothing within a loop, where most points would meet a costly turn.
                    let function = std::mem::replace(&mut self.function, PointFunction::Whole);
                    self.begin_turn(&code)?;
                    self.writer.end_block();
                    self.function = function;
                }
            }
            // The code behind a paused loop would spend units for values that mean nothing.
            Instruction::Spend(_) if self.function == PointFunction::Slice => return None,
            Instruction::Spend(units) => {
                let units = self.operand(units);
                let units = self.writer.require(&units, &unsigned(u32::BITS));
                self.writer.statement(format!("spend_units({});", units.limbs[0]));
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

    fn branch(&mut self, code: &[Instruction], is_usual: bool, depth: usize) -> Option<()> {
        if self.function == PointFunction::Screen
            && !is_usual
            && code.iter().any(|inner| self.is_costly(inner))
        {
            self.postpones = true;
            self.postpone_if(Limb::ONE);
            return Some(());
        }
        self.block(code, depth)
    }

    /// Returns whether an instruction is a loop, or a function that takes one.
    fn is_costly(&self, instruction: &Instruction) -> bool {
        match instruction {
            Instruction::Loop { .. } => true,
            Instruction::Compute {
                target,
                operation: Operation::IsPrime | Operation::Wide(WideOperation::IsPrime),
                ..
            } => !self.sieve.sites.contains_key(target),
            Instruction::Compute { operation: Operation::Call(function), .. } => {
                !function.row().is_quick_in_kernels
            }
            Instruction::Compute { operation, .. } => !matches!(
                operation,
                Operation::Narrow
                    | Operation::Negate
                    | Operation::Binary(_)
                    | Operation::Compare(_)
                    | Operation::Not
            ),
            _ => false,
        }
    }

    /// The deferral ends the later loops of the point, whose values mean nothing.
    fn postpone_if(&mut self, condition: Limb) {
        self.writer.statement(format!("is_postponed |= {condition};"));
        self.writer.defer_if(condition);
    }

    /// A screen takes a value for composite, and postpones its point unless the sieve or the base 2 shows what it is.
    fn primality(
        &mut self,
        argument: &ShaderInteger,
        site: Option<SievedSite>,
        reach: PrimeReach,
    ) -> ShaderInteger {
        let is_screen = self.function == PointFunction::Screen;
        if let Some(site) = site {
            let known = self.writer.sieved_primality(site);
            if self.sieve.lines[site.line].kind == LineKind::Tested {
                self.writer.defer_if(known.is_untested);
            } else if is_screen {
                self.postpones = true;
                self.postpone_if(known.is_untested);
            } else {
                return self.writer.is_prime_unless_known(argument, &known, reach);
            }
            return ShaderInteger::of_limb(known.is_prime);
        }
        // All three tests of a limb take less time than one of a word.
        if !is_screen || argument.bounds.max <= u32::MAX {
            return ShaderInteger::of_limb(self.writer.is_prime(argument, reach));
        }
        let may_be_prime = self.writer.passes_base_two(argument, reach);
        self.postpones = true;
        self.postpone_if(may_be_prime);
        ShaderInteger::constant(0)
    }

    /// Writes a loop but for its closing brace.
    fn begin_turn(&mut self, code: &LoopCode<'_>) -> Option<()> {
        self.writer.begin_loop();
        self.block(code.test, code.depth)?;
        let condition = self.register(code.condition).limbs[0];
        self.writer.continue_if(condition, code.units);
        self.block(code.body, code.depth)
    }

    /// The test is repeated behind the loop, so a point whose last turn ends a slice needs no further slice.
    fn slice(&mut self, code: &LoopCode<'_>) -> Option<()> {
        let mut assigned = BTreeSet::new();
        add_assigned(code.test, &mut assigned);
        add_assigned(code.body, &mut assigned);
        // The other registers are assigned in each turn before it reads them.
        assigned.retain(|register| matches!(self.registers[register.0 as usize], RegisterState::Assigned(_)));
        let names: Vec<String> =
            assigned.into_iter().flat_map(|register| self.variable(register).into_names()).collect();
        self.saved_limbs = names.len();
        for (index, name) in names.iter().enumerate() {
            self.writer.statement(format!("{name} = select({name}, saved[{index}], is_paused != 0u);"));
        }
        self.writer.statement("let slice_end = turns_taken + slice_turns;");
        self.begin_turn(code)?;
        self.writer.statement("if turns_taken >= slice_end { break; }");
        self.writer.end_block();
        for (index, name) in names.iter().enumerate() {
            self.writer.statement(format!("saved[{index}] = {name};"));
        }
        self.block(code.test, code.depth)?;
        let goes_on = self.register(code.condition).limbs[0];
        self.writer.statement(format!("is_paused = {goes_on} & ~is_deferred;"));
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
        if self.routine.checksum == ChecksumKind::Mixed {
            return history::absorb(writer, &self.state, value);
        }
        let value = writer.low_bits(value, u128::BITS);
        let state = writer.load(&self.state);
        let mut folded = Limb::ZERO;
        for (limb, factor) in value.limbs.iter().zip(FOLD_FACTORS) {
            let term = writer.limb_multiply(*limb, Limb::Constant(factor));
            folded = writer.limb_add(folded, term);
        }
        let combined = writer.limb_xor(state.limbs[0], folded);
        let product = writer.limb_multiply(combined, Limb::Constant(STATE_FACTOR));
        let shifted = writer.limb_shift_right(product, STATE_SHIFT);
        let next = vec![writer.limb_xor(product, shifted)];
        writer.store(&self.state, &ShaderInteger::new(next, state.bounds));
    }

    fn write_checksum(&mut self) {
        let writer = &mut self.writer;
        let checksum = match self.routine.checksum {
            ChecksumKind::Folded => writer.load(&self.state),
            ChecksumKind::Mixed => history::point_checksum(writer, &self.state),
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
    site: Option<SievedSite>,
) -> Option<ShaderInteger> {
    Some(match (operation, operands) {
        (Operation::Narrow, [a]) => a.clone(),
        (Operation::Negate, [a]) => writer.negate(a),
        (Operation::Binary(operator), [a, b]) => binary(writer, operator, a, b, limits),
        (Operation::Compare(comparison), [a, b]) => ShaderInteger::of_limb(compare(writer, comparison, a, b)),
        (Operation::Not, [a]) => ShaderInteger::of_limb(writer.not(a.limbs[0])),
        (Operation::IsSquare, [a]) => ShaderInteger::of_limb(writer.is_square(a)),
        (Operation::IsPower, [n, degree]) => ShaderInteger::of_limb(writer.is_power(n, degree)),
        (Operation::FibonacciModulo, [n, modulus]) => writer.fibonacci_modulo(n, modulus),
        (Operation::NextCandidate { .. }, _) => {
            writer.call(Function::NextPrime, &operands[..1], limits, site)?
        }
        (Operation::Wide(operation), _) => writer.wide_operation(operation, operands, site)?,
        (Operation::Call(function), _) => writer.call(function, operands, limits, site)?,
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
