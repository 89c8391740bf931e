//! Compiles a routine to steps on columns.

mod emitter;
mod history;
mod limbs;
mod mentions;
mod operations;

use std::{cell::RefCell, collections::HashMap, ops::RangeInclusive};

use expression::{Function, Goal};
use job::expressions::Coverage;

use self::{
    emitter::{HeldColumn, MemoryPlanner, StepEmitter},
    mentions::RegisterMentions,
    operations::{LaneNumber, LaneValue, ResultShape, limb_count},
};
use super::code::{
    BlockCode, Column, LaneCall, LaneGate, LaneKernel, LaneLoop, LaneStep, LoopColumn, MASK_WORD_LANES, Mask,
    MaskTest, WordInterval,
};
use crate::routine::{
    ChecksumKind, Instruction, NearbyCall, Operand, Operation, Register, RegisterWidth, Routine, STATE_START,
    SievedCall,
};

/// The number of lanes in a frame that does the bulk of the work. Its busiest columns then fit the first-level cache.
const BUSY_LANES: usize = 768;
/// The number of lanes in a routine that has a loop. The loop can refill its own lanes from them several times.
const FEEDING_LANES: usize = 8 * BUSY_LANES;
/// A routine that needs more memory gets fewer lanes.
const WORDS_WANTED: usize = 1 << 19;
/// A routine that needs more memory (32 MiB) even with fewer lanes is not compiled.
const WORDS_MAX: usize = 1 << 22;

/// Returns `None` if the routine needs too much memory.
pub(super) fn compile(routine: &Routine) -> Option<BlockCode> {
    let mentions = RegisterMentions::of(routine);
    let lanes = if mentions.last_loop.is_some() { FEEDING_LANES } else { BUSY_LANES };
    let code = compile_for(routine, &mentions, lanes);
    if code.layout.words <= WORDS_WANTED {
        return Some(code);
    }
    let fewer = (lanes / code.layout.words.div_ceil(WORDS_WANTED)).max(1).next_multiple_of(MASK_WORD_LANES);
    Some(compile_for(routine, &mentions, fewer)).filter(|code| code.layout.words <= WORDS_MAX)
}

fn compile_for(routine: &Routine, mentions: &RegisterMentions, lanes: usize) -> BlockCode {
    let planner = RefCell::new(MemoryPlanner::default());
    let mut emitter = StepEmitter::new(&planner, lanes);
    let lane_indexes = emitter.lasting_column();
    planner.borrow_mut().layout.lane_indexes = lane_indexes;
    let mut values = HashMap::new();
    let mut variables = Vec::new();
    for (register, bounds) in
        (0..).map(Register).zip(&routine.registers[..routine.variables + routine.inputs])
    {
        let limbs: Vec<_> = (0..limb_count(bounds)).map(|_| emitter.column()).collect();
        variables.push(columns(&limbs));
        values.insert(register, LaneValue::Number(LaneNumber { limbs, bounds: bounds.clone() }));
    }
    let inputs = variables.split_off(routine.variables);
    let units = emitter.constant(0);
    let units = if mentions.last_loop.is_some() { emitter.unshared(units) } else { units };
    // A leading `Observe` reads the initial state from a constant. A later one may be skipped, so the state needs a copy.
    let start = emitter.constant(STATE_START.into());
    let begins_by_observing = matches!(routine.code.first(), Some(Instruction::Observe(_)));
    let results = BlockResults {
        checksum: if begins_by_observing { start } else { emitter.unshared(start) },
        accepted: emitter.lasting_mask(),
        rejected: emitter.lasting_mask(),
        term: Vec::new(),
        covered: Vec::new(),
    };
    let sieved_calls = routine.sieved_calls();
    let mut nearby_calls = routine.nearby_calls();
    // The other functions of small numbers read a table anyway.
    nearby_calls.retain(|call| {
        call.line.is_some()
            || matches!(
                call.operation,
                Operation::Call(Function::NextPrime) | Operation::NextCandidate { .. }
            )
    });
    let mut compiler = FrameCompiler {
        routine,
        sieved_calls: &sieved_calls,
        nearby_calls: &nearby_calls,
        mentions,
        emitter,
        values,
        units,
        results: Some(results),
        span: None,
        position: 0,
    };
    compiler.compile(&routine.code);
    let results = compiler.results.expect("the routine's frame keeps its results");
    let settled = compiler.emitter.lasting_mask();
    BlockCode {
        frame: compiler.emitter.frame,
        layout: planner.take().layout,
        goal: routine.goal,
        checksum_kind: routine.checksum,
        variables,
        inputs,
        checksum: results.checksum.column,
        accepted: results.accepted,
        rejected: results.rejected,
        term: columns(&results.term),
        yields_balls: routine.yields_balls,
        covered: results.covered,
        settled,
        gate: routine.gate.and_then(|gate| {
            let call = sieved_calls.iter().position(|call| call.target == gate.result)?;
            Some(LaneGate { call, coverage: gate.coverage })
        }),
        sieved_calls,
        nearby_calls,
    }
}

fn columns(limbs: &[HeldColumn]) -> Vec<Column> {
    limbs.iter().map(|limb| limb.column).collect()
}

/// A budget this large is never reached, and the sum of two such numbers cannot wrap.
fn clamped(units: u64) -> i64 {
    units.min(1 << 61).cast_signed()
}

/// See the fields of [`BlockCode`].
struct BlockResults {
    checksum: HeldColumn,
    accepted: Mask,
    rejected: Mask,
    term: Vec<HeldColumn>,
    covered: Vec<(Coverage, Mask)>,
}

/// Compiles the routine itself, or one of its loops.
struct FrameCompiler<'a> {
    routine: &'a Routine,
    sieved_calls: &'a [SievedCall],
    nearby_calls: &'a [NearbyCall],
    mentions: &'a RegisterMentions,
    emitter: StepEmitter<'a>,
    /// The live registers. The target of an `Assign` has all limbs of its width, and shares no column.
    values: HashMap<Register, LaneValue>,
    /// The cost of the turns so far.
    units: HeldColumn,
    /// `None` in a loop.
    results: Option<BlockResults>,
    /// The positions of the loop's instructions, or `None` for the routine itself.
    span: Option<RangeInclusive<usize>>,
    /// The position of the current instruction.
    position: usize,
}

impl FrameCompiler<'_> {
    fn compile(&mut self, code: &[Instruction]) {
        for instruction in code {
            self.position += 1;
            match instruction {
                Instruction::Compute { target, operation, operands, may_overflow } => {
                    let bounds = &self.routine.registers[target.0 as usize];
                    self.compute(
                        *target,
                        *operation,
                        operands,
                        ResultShape { bounds, may_overflow: *may_overflow },
                    );
                }
                Instruction::Assign { target, source } => self.assign(*target, source),
                Instruction::If { condition, then, otherwise } => self.branch(*condition, then, otherwise),
                Instruction::Loop { test, condition, body, turn_units } => {
                    self.repeat(test, *condition, body, *turn_units);
                }
                Instruction::Spend(units) => self.spend(units),
                Instruction::Observe(operand) => self.observe(operand),
                Instruction::Cover(event) => self.cover(*event),
                Instruction::Yield(operand) => self.yield_body(operand),
            }
        }
    }

    fn value(&self, operand: &Operand) -> LaneValue {
        match operand {
            Operand::Register(register) => self.values[register].clone(),
            Operand::Constant(value) => LaneValue::Number(self.emitter.constant_number(value)),
        }
    }

    /// Returns the value of the current instruction's only operand, and frees its register if this is the last use.
    fn take(&mut self, operand: &Operand) -> LaneValue {
        let value = self.value(operand);
        if let Operand::Register(register) = operand
            && self.mentions.of_register(*register).last <= self.position
        {
            self.values.remove(register);
        }
        value
    }

    /// Frees the registers whose last mention lies within `span`.
    fn release(&mut self, span: &RangeInclusive<usize>) {
        for mention in self.mentions.within(span) {
            if self.mentions.of_register(mention.register).last <= *span.end() {
                self.values.remove(&mention.register);
            }
        }
    }

    fn compute(
        &mut self,
        target: Register,
        operation: Operation,
        operands: &[Operand],
        result: ResultShape<'_>,
    ) {
        let here = self.position..=self.position;
        let has_word_argument = limb_count(&self.routine.bounds(&operands[0])) == 1;
        let operands = operands.iter().map(|operand| self.value(operand)).collect();
        self.release(&here);
        let mut value = self.emitter.operate(operation, operands, result);
        // A sieve writes signed words, and does not check that they fit 32 bits.
        if (!result.may_overflow || result.bounds.width() > RegisterWidth::U32)
            && let Some(call) = self.sieved_calls.iter().position(|call| call.target == target)
        {
            self.emitter.sieve_last_call(call);
        }
        if let Some(call) = self.nearby_calls.iter().position(|call| call.target == target) {
            self.emitter.look_up_last_call(call, operation, has_word_argument);
        }
        // The result must share no limb with an operand that may be assigned later.
        if let LaneValue::Number(number) = &mut value
            && self
                .mentions
                .within(&here)
                .iter()
                .any(|mention| self.mentions.of_register(mention.register).is_assigned)
        {
            number.limbs = self.unshared(std::mem::take(&mut number.limbs));
        }
        if self.mentions.of_register(target).last > self.position {
            self.values.insert(target, value);
        }
    }

    fn unshared(&mut self, limbs: Vec<HeldColumn>) -> Vec<HeldColumn> {
        limbs.into_iter().map(|limb| self.emitter.unshared(limb)).collect()
    }

    fn assign(&mut self, target: Register, source: &Operand) {
        let bounds = &self.routine.registers[target.0 as usize];
        let previous = self.values.get(&target).cloned();
        let source = self.take(source);
        let source = self.emitter.number(source);
        let limbs = self.emitter.limbs(&source, limb_count(bounds));
        drop(source);
        if let Some(LaneValue::Number(previous)) = previous {
            for (target, source) in previous.limbs.iter().zip(&limbs) {
                let is_increase =
                    |step: &LaneStep| matches!(step.kernel, LaneKernel::Add) && step.left == target.column;
                match self.emitter.fuse(source, is_increase) {
                    Some(sum) => {
                        self.emitter.write(LaneKernel::AddMasked, target, target, target).right = sum.right;
                    }
                    None => _ = self.emitter.write(LaneKernel::Select, target, source, target),
                }
            }
        } else {
            // This is the first assignment, so the unselected lanes have no value to keep.
            let limbs = self.unshared(limbs);
            self.values.insert(target, LaneValue::Number(LaneNumber { limbs, bounds: bounds.clone() }));
        }
        self.release(&(self.position..=self.position));
    }

    fn branch(&mut self, condition: Register, then: &[Instruction], otherwise: &[Instruction]) {
        let condition = self.take(&Operand::Register(condition));
        let condition = self.emitter.boolean(condition);
        for (code, condition) in [(then, condition.clone()), (otherwise, condition.inverted())] {
            if !code.is_empty() {
                let selected = self.emitter.intersect(self.emitter.selection(), condition.test);
                let branch = self.emitter.enter_branch(selected.mask());
                self.compile(code);
                self.emitter.leave_branch(branch);
            }
        }
    }

    /// Returns whether `register` is mentioned outside `span`.
    fn is_outside(&self, register: Register, span: &RangeInclusive<usize>) -> bool {
        let usage = self.mentions.of_register(register);
        usage.first < Some(*span.start()) || usage.last > *span.end()
    }

    fn repeat(&mut self, test: &[Instruction], condition: Register, body: &[Instruction], turn_units: u64) {
        let span = self.mentions.span(self.position);
        let emitter = StepEmitter::new(self.emitter.planner, self.emitter.frame.capacity.min(BUSY_LANES));
        let origin = emitter.lasting_column();
        let units = emitter.column();
        let mut inner = FrameCompiler {
            routine: self.routine,
            sieved_calls: &[],
            nearby_calls: self.nearby_calls,
            mentions: self.mentions,
            emitter,
            values: HashMap::new(),
            units,
            results: None,
            span: Some(span.clone()),
            position: self.position,
        };
        let lane_indexes = self.emitter.planner.borrow().layout.lane_indexes;
        let units = LoopColumn { outer: self.units.column, inner: inner.units.column };
        let mut inputs = vec![LoopColumn { outer: lane_indexes, inner: origin }, units];
        let mut outputs = Vec::new();
        if self.span.is_some() || self.mentions.last_loop > Some(*span.end()) {
            outputs.push(units);
        }
        // Both frames keep these columns until the loop is compiled.
        let mut carried = Vec::new();
        for (register, is_assigned) in self.shared_registers(&span) {
            let outer = self.outer_number(register);
            let is_read_later = self.mentions.of_register(register).last > *span.end()
                || self.span.as_ref().is_some_and(|around| self.is_outside(register, around));
            let mut number = outer.clone();
            for limb in number.limbs.iter_mut().filter(|limb| !limb.is_constant()) {
                let outer = std::mem::replace(limb, inner.emitter.column());
                let column = LoopColumn { outer: outer.column, inner: limb.column };
                inputs.push(column);
                outputs.extend((is_assigned && is_read_later).then_some(column));
            }
            carried.extend([outer, number.clone()]);
            inner.values.insert(register, LaneValue::Number(number));
        }

        inner.compile(test);
        inner.position += 1;
        let condition = inner.take(&Operand::Register(condition));
        let condition = inner.emitter.boolean(condition);
        let units_max = clamped(self.routine.loop_units_max);
        let turn = LaneKernel::Turn { condition: condition.test, units: clamped(turn_units), units_max };
        inner.emitter.push(turn).target = inner.units.column;
        drop(condition);
        inner.compile(body);

        self.position = inner.position;
        self.emitter.call(LaneCall::Loop(LaneLoop {
            inputs,
            outputs,
            origin,
            units: units.inner,
            units_max,
            leaving_origins: inner.emitter.lasting_column(),
            leaving_values: inner.emitter.lasting_column(),
            entering: self.emitter.lasting_mask(),
            leaving: inner.emitter.lasting_mask(),
            frame: inner.emitter.frame,
        }));
        self.release(&span);
    }

    fn spend(&mut self, units: &Operand) {
        let units = self.take(units);
        let units = self.emitter.number(units).limbs.swap_remove(0);
        let budget = WordInterval { min: 0, max: clamped(self.routine.loop_units_max) };
        self.emitter.flag_outside(&units, budget);
        self.emitter.write(LaneKernel::AddMasked, &self.units, &self.units, &units);
        self.emitter.flag_outside(&self.units, budget);
    }

    /// Returns the registers that a loop shares with the code around it, and whether it assigns each.
    fn shared_registers(&self, span: &RangeInclusive<usize>) -> Vec<(Register, bool)> {
        let mut shared: Vec<(Register, bool)> = Vec::new();
        let mut indexes = HashMap::new();
        for mention in self.mentions.within(span) {
            if self.is_outside(mention.register, span) {
                let index = *indexes.entry(mention.register).or_insert(shared.len());
                if index == shared.len() {
                    shared.push((mention.register, false));
                }
                shared[index].1 |= mention.is_assignment;
            }
        }
        shared
    }

    /// Returns this frame's value of a register that a loop shares. Allocates its columns if the loop assigns it first.
    fn outer_number(&mut self, register: Register) -> LaneNumber {
        let bounds = &self.routine.registers[register.0 as usize];
        let value = self.values.entry(register).or_insert_with(|| {
            let limbs = (0..limb_count(bounds)).map(|_| self.emitter.column()).collect();
            LaneValue::Number(LaneNumber { limbs, bounds: bounds.clone() })
        });
        self.emitter.number(value.clone())
    }

    fn results(&mut self) -> &mut BlockResults {
        self.results.as_mut().expect("a loop does not observe, cover or yield")
    }

    fn observe(&mut self, operand: &Operand) {
        let number = self.take(operand);
        let number = self.emitter.number(number);
        if self.routine.checksum == ChecksumKind::Mixed {
            return history::observe(&mut self.emitter, &number);
        }
        let folded = if number.bounds.width() == RegisterWidth::U32 {
            number.limbs[0].clone()
        } else {
            let limbs = self.emitter.limbs(&number, 2);
            self.emitter.binary(LaneKernel::Fold, &limbs[0], &limbs[1])
        };
        let is_masked = self.emitter.selected != self.emitter.frame.active;
        let previous = self.results().checksum.clone();
        if previous.is_constant() {
            self.results().checksum = self.emitter.column();
        }
        let state = self.results().checksum.clone();
        self.emitter.write(LaneKernel::Absorb { is_masked }, &state, &previous, &folded);
    }

    fn cover(&mut self, event: Coverage) {
        let selection = self.emitter.selection();
        let lanes = self.emitter.lasting_mask();
        self.emitter.push(LaneKernel::Intersect(selection, selection)).flags = lanes;
        self.results().covered.push((event, lanes));
    }

    fn yield_body(&mut self, operand: &Operand) {
        let value = self.take(operand);
        let selection = self.emitter.selection();
        let accepted = self.results().accepted;
        if matches!(self.routine.goal, Goal::Holds | Goal::Find | Goal::Count) {
            let rejected = self.results().rejected;
            let condition = self.emitter.boolean(value);
            let complement = MaskTest { is_inverted: !condition.test.is_inverted, ..condition.test };
            self.emitter.push(LaneKernel::Intersect(selection, condition.test)).flags = accepted;
            self.emitter.push(LaneKernel::Intersect(selection, complement)).flags = rejected;
        } else {
            let number = self.emitter.number(value);
            self.results().term = self.emitter.limbs(&number, number.limbs.len() + 1);
            self.emitter.push(LaneKernel::Intersect(selection, selection)).flags = accepted;
        }
    }
}
