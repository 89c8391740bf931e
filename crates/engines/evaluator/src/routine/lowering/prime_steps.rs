//! Lets a loop over a range step from prime to prime, if its turn at any other value changes nothing.
//!
//! That holds for `p in 2..=n if is_prime(p)`, for `exists(p in 2..=n: is_prime(p) and …)` and for many other wordings. It
//! is found out by running the turn's code on symbols, with `is_prime` of the counter taken as false.
//!
//! Exact arithmetic still begins every value. So after the loop the routine pays for all these values, and adds them to
//! the turns that the checksum takes.

use std::collections::HashMap;

use expression::{BinaryOperator, Comparison, Function};
use rug::Integer;

use super::{Lowering, values::CountedValues};
use crate::routine::{
    bounds::{IntegerBounds, RegisterWidth},
    builder::Bounded,
    code::{Instruction, Operand, Operation, Register},
};

/// A loop that may start further out does not step: the search for a prime beyond its end could cost more than all turns.
const FIRST_MAX: u32 = 1 << 14;

/// A loop over a range, whose turn is lowered but not yet appended.
pub(super) struct RangeTurn<'t> {
    pub(super) values: &'t CountedValues,
    pub(super) counter: Register,
    pub(super) code: &'t [Instruction],
    pub(super) units: u64,
    /// The register that ends the loop early, with the value that it has as long as the loop goes on.
    pub(super) open_state: Option<(Register, bool)>,
    /// Says which registers outlive a turn.
    pub(super) is_lasting: &'t dyn Fn(Register) -> bool,
}

/// What is known of a register in a turn at a value that is not prime.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Symbol {
    Known(i64),
    /// The value that this register had when the turn began.
    Initial(Register),
    Unknown,
}

/// Runs a turn on symbols.
#[derive(Clone)]
struct CompositeTurn<'t> {
    counter: Register,
    bounds: &'t [IntegerBounds],
    symbols: HashMap<Register, Symbol>,
}

impl CompositeTurn<'_> {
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
                Instruction::Compute { target, operation, operands, may_overflow } => {
                    let symbol = match self.folded(*operation, operands) {
                        Some(symbol) => symbol,
                        None => (!may_overflow && self.is_total(*operation, operands))
                            .then_some(Symbol::Unknown)?,
                    };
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

    /// Returns the result of an operation if the symbols decide it. Such an operation never defers.
    fn folded(&self, operation: Operation, operands: &[Operand]) -> Option<Symbol> {
        if is_test_of(self.counter, operation, operands) {
            return Some(Symbol::Known(0));
        }
        let symbols: Vec<_> = operands.iter().map(|operand| self.symbol(operand)).collect();
        Some(match (operation, &symbols[..]) {
            (Operation::Not, [Symbol::Known(value)]) => Symbol::Known((*value == 0).into()),
            // The total of a sum or a count. Its register has the bounds of this result.
            (
                Operation::Binary(BinaryOperator::Add),
                [total @ Symbol::Initial(register), Symbol::Known(0)],
            )
            | (
                Operation::Binary(BinaryOperator::Multiply),
                [total @ Symbol::Initial(register), Symbol::Known(1)],
            ) if *register != self.counter => *total,
            _ => return None,
        })
    }

    /// Returns whether the operation has a result for all operands within their bounds, on every engine.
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

fn is_test_of(counter: Register, operation: Operation, operands: &[Operand]) -> bool {
    operation == Operation::IsPrime && operands == [Operand::Register(counter)]
}

/// Returns `code` for a counter that is prime. Adds the results of the counter's tests to `passed`.
fn at_prime(code: &[Instruction], counter: Register, passed: &mut Vec<Register>) -> Vec<Instruction> {
    let mut specialised = Vec::new();
    for instruction in code {
        match instruction {
            Instruction::Compute { target, operation, operands, .. }
                if is_test_of(counter, *operation, operands) =>
            {
                passed.push(*target);
                specialised.push(Instruction::Compute {
                    target: *target,
                    operation: Operation::Narrow,
                    operands: vec![Operand::Constant(1.into())],
                    may_overflow: false,
                });
            }
            Instruction::If { condition, then, .. } if passed.contains(condition) => {
                specialised.extend(at_prime(then, counter, passed));
            }
            Instruction::If { condition, then, otherwise } => specialised.push(Instruction::If {
                condition: *condition,
                then: at_prime(then, counter, passed),
                otherwise: at_prime(otherwise, counter, passed),
            }),
            other => specialised.push(other.clone()),
        }
    }
    specialised
}

impl Lowering<'_> {
    /// Returns the code of `turn` for a prime, if the loop may leave out all other values.
    pub(super) fn turn_at_primes(&self, turn: &RangeTurn<'_>) -> Option<Vec<Instruction>> {
        let first = &turn.values.first;
        let is_suitable = turn.values.is_range()
            && first.bounds.magnitude() <= FIRST_MAX
            && u32::try_from(turn.units).is_ok();
        let mut passed = Vec::new();
        let code = is_suitable.then(|| at_prime(turn.code, turn.counter, &mut passed))?;
        passed.first()?;

        let initial = turn.open_state.map(|(register, value)| (register, Symbol::Known(value.into())));
        let before = CompositeTurn {
            counter: turn.counter,
            bounds: &self.builder.registers,
            symbols: initial.into_iter().collect(),
        };
        let mut after = before.clone();
        after.run(turn.code)?;
        let is_unchanged = |register: &Register| {
            !(turn.is_lasting)(*register) || after.of_register(*register) == before.of_register(*register)
        };
        after.symbols.keys().all(is_unchanged).then_some(code)
    }

    /// Appends the loop that runs `code` at the primes of `turn`. Returns the number of values that exact arithmetic
    /// begins.
    pub(super) fn prime_loop(&mut self, turn: &RangeTurn<'_>, code: Vec<Instruction>) -> Option<Bounded> {
        let CountedValues { first, end, includes_end, .. } = turn.values;
        let builder = &mut self.builder;
        let last = builder.binary(BinaryOperator::Subtract, end, &Bounded::constant(!*includes_end))?;
        let before_first = builder.binary(BinaryOperator::Subtract, first, &Bounded::constant(1))?;
        // The counter holds the latest value that has had a turn. No prime lies below 2.
        let start = builder.call(Function::Max, &[before_first.clone(), Bounded::constant(1)])?;
        builder.assign(turn.counter, &start)?;

        // A point that passes this value has used up its budget. By Bertrand's postulate the next prime is below twice that.
        let turns_max = self.turns_max();
        let reach = Integer::from(&start.bounds.max + &turns_max);
        let width = if reach <= u32::MAX / 2 { RegisterWidth::U32 } else { RegisterWidth::I64 };
        let primes = IntegerBounds::new(2, Integer::from((&last.bounds.max).max(&start.bounds.max) * 2) + 2);
        let held = IntegerBounds::new(1, primes.intersection(&width.bounds())?.max);
        let builder = &mut self.builder;
        builder.set_bounds(turn.counter, held.clone());
        let latest = Bounded::register(turn.counter, held, false);

        builder.open();
        let prime =
            builder.compute(Operation::Call(Function::NextPrime), &[&latest], &primes, false, width)?;
        let is_in_range = builder.compare(Comparison::LessOrEqual, &prime, &last)?;
        let condition = self.while_open(&is_in_range, turn.open_state)?;
        let test = self.builder.close();
        let step = Instruction::Assign { target: turn.counter, source: prime.to_operand()? };
        let body = std::iter::once(step).chain(code).collect();
        self.builder.push(Instruction::Loop { test, condition, body, turn_units: turn.units });

        let has_reached_end = self.is_open(turn.open_state)?;
        let final_value = self
            .branch(&has_reached_end, &mut |_, is_end| Some(if is_end { &last } else { &latest }.clone()))?;
        let builder = &mut self.builder;
        let length = builder.binary(BinaryOperator::Subtract, &final_value, &before_first)?;
        let length = builder.narrow(&length, RegisterWidth::I64)?;
        let begun = builder.call(Function::Max, &[length, Bounded::constant(0)])?;
        let begun = builder.restricted(&begun, &IntegerBounds::new(0, turns_max))?;
        let units = builder.binary(BinaryOperator::Multiply, &begun, &Bounded::constant(turn.units))?;
        let units = builder.narrow(&units, RegisterWidth::I64)?;
        builder.push(Instruction::Spend(units.to_operand()?));
        Some(begun)
    }
}
