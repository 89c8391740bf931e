//! Lets a loop over a range step from prime to prime, if its turn at any other value [is idle](super::idle_turn). That
//! holds for `p in 2..=n if is_prime(p)`, for `exists(p in 2..=n: is_prime(p) and …)`, and for many other wordings.
//!
//! The turn may also be idle where a *partner* of p is not prime: a number `base + factor*p`, whose base the loop does not
//! change. The loop then asks for its [next candidate](Operation::NextCandidate) instead of the next prime.
//!
//! Exact arithmetic still begins every value. So after the loop the routine pays for all these values, and adds them to
//! the turns that the checksum takes.

use std::collections::HashMap;

use expression::{BinaryOperator, Comparison, Function};
use rug::Integer;

use super::{Lowering, idle_turn::TurnSetting, values::CountedValues};
use crate::routine::{
    bounds::{IntegerBounds, RegisterWidth},
    builder::{Bounded, RoutineBuilder},
    code::{CANDIDATE_MAX, Instruction, Operand, Operation, Register},
};

/// A loop that may start further out does not step: the search for a prime beyond its end could cost more than all turns.
const FIRST_MAX: u32 = 1 << 14;
/// With a larger factor, a word of a window has few partners.
const FACTOR_MAX: u8 = 8;

/// A loop over a range, whose turn is lowered but not yet appended.
pub(super) struct RangeTurn<'t> {
    pub(super) values: &'t CountedValues,
    pub(super) counter: Register,
    pub(super) code: &'t [Instruction],
    pub(super) units: u64,
    /// See [`TurnSetting`].
    pub(super) open_state: Option<(Register, bool)>,
    pub(super) is_lasting: &'t dyn Fn(Register) -> bool,
}

/// The number `base + factor * counter`.
#[derive(Clone)]
struct Partner {
    base: Bounded,
    factor: i8,
}

/// Returns `code` and all instructions in its branches.
fn with_branches(code: &[Instruction]) -> Vec<&Instruction> {
    let mut all = Vec::new();
    for instruction in code {
        all.push(instruction);
        if let Instruction::If { then, otherwise, .. } = instruction {
            all.extend(with_branches(then));
            all.extend(with_branches(otherwise));
        }
    }
    all
}

/// Returns the target and the argument of each primality test that stands outside inner loops.
fn primality_tests(code: &[Instruction]) -> impl Iterator<Item = (Register, &Operand)> {
    with_branches(code).into_iter().filter_map(|instruction| match instruction {
        Instruction::Compute { target, operation: Operation::IsPrime, operands, .. } => {
            Some((*target, &operands[0]))
        }
        _ => None,
    })
}

/// Returns `code` for the case that the tests with the targets `passed` are true.
fn with_passed(code: &[Instruction], passed: &[Register]) -> Vec<Instruction> {
    let mut specialised = Vec::new();
    for instruction in code {
        match instruction {
            Instruction::Compute { target, .. } if passed.contains(target) => {
                specialised.push(Instruction::Compute {
                    target: *target,
                    operation: Operation::Narrow,
                    operands: vec![Operand::Constant(1.into())],
                    may_overflow: false,
                });
            }
            Instruction::If { condition, then, .. } if passed.contains(condition) => {
                specialised.extend(with_passed(then, passed));
            }
            Instruction::If { condition, then, otherwise } => specialised.push(Instruction::If {
                condition: *condition,
                then: with_passed(then, passed),
                otherwise: with_passed(otherwise, passed),
            }),
            other => specialised.push(other.clone()),
        }
    }
    specialised
}

/// Writes the registers of a turn as partners. It appends the code for their bases, which never defers a point.
struct PartnerSearch<'p> {
    builder: &'p mut RoutineBuilder,
    counter: Register,
    /// The instruction that writes each register of the turn.
    writers: HashMap<Register, &'p Instruction>,
    /// The operations that the search may still visit.
    visits: u32,
}

impl<'p> PartnerSearch<'p> {
    const VISITS_MAX: u32 = 64;

    fn new(builder: &'p mut RoutineBuilder, counter: Register, code: &'p [Instruction]) -> Self {
        let mut writers = HashMap::new();
        let mut rest = with_branches(code);
        while let Some(instruction) = rest.pop() {
            match instruction {
                Instruction::Compute { target, .. } | Instruction::Assign { target, .. } => {
                    writers.insert(*target, instruction);
                }
                Instruction::Loop { test, body, .. } => {
                    rest.extend(with_branches(test));
                    rest.extend(with_branches(body));
                }
                _ => {}
            }
        }
        Self { builder, counter, writers, visits: Self::VISITS_MAX }
    }

    fn partner(&mut self, operand: &Operand) -> Option<Partner> {
        let register = match operand {
            Operand::Constant(value) => return Some(Partner { base: Bounded::constant(value), factor: 0 }),
            Operand::Register(register) if *register == self.counter => {
                return Some(Partner { base: Bounded::constant(0), factor: 1 });
            }
            Operand::Register(register) => *register,
        };
        let Some(writer) = self.writers.get(&register) else {
            let bounds = self.builder.registers[register.0 as usize].clone();
            return Some(Partner { base: Bounded::register(register, bounds, false), factor: 0 });
        };
        let Instruction::Compute { operation, operands, may_overflow: false, .. } = *writer else {
            return None;
        };
        self.visits = self.visits.checked_sub(1)?;
        let operands: Vec<_> = operands.iter().map(|operand| self.partner(operand)).collect::<Option<_>>()?;
        // No sum or product of such bases overflows a register.
        let is_short = |partner: &Partner| partner.base.bounds.width() <= RegisterWidth::I128;
        operands.iter().all(is_short).then(|| self.combined(*operation, &operands))?.filter(is_short)
    }

    fn combined(&mut self, operation: Operation, operands: &[Partner]) -> Option<Partner> {
        use BinaryOperator as B;
        match (operation, operands) {
            (Operation::Narrow, [partner]) => Some(partner.clone()),
            (Operation::Negate, [Partner { base, factor }]) => {
                Some(Partner { base: self.builder.negate(base)?, factor: factor.checked_neg()? })
            }
            (Operation::Binary(operator), [left, right]) => {
                let factor = match operator {
                    B::Add => left.factor.checked_add(right.factor)?,
                    B::Subtract => left.factor.checked_sub(right.factor)?,
                    B::Multiply if left.factor == 0 && right.factor == 0 => 0,
                    B::Multiply if left.factor == 0 => {
                        right.factor.checked_mul(left.base.as_constant()?.to_i8()?)?
                    }
                    B::Multiply if right.factor == 0 => {
                        left.factor.checked_mul(right.base.as_constant()?.to_i8()?)?
                    }
                    _ => return None,
                };
                Some(Partner { base: self.builder.binary(operator, &left.base, &right.base)?, factor })
            }
            _ => None,
        }
    }
}

impl Lowering<'_> {
    fn setting<'t>(&'t self, turn: &RangeTurn<'t>) -> TurnSetting<'t> {
        TurnSetting {
            bounds: &self.builder.registers,
            open_state: turn.open_state,
            is_lasting: turn.is_lasting,
        }
    }

    /// Returns the code of `turn` for a prime, if the loop may leave out all other values.
    pub(super) fn turn_at_primes(&self, turn: &RangeTurn<'_>) -> Option<Vec<Instruction>> {
        let is_suitable = turn.values.is_range()
            && turn.values.first.bounds.magnitude() <= FIRST_MAX
            && u32::try_from(turn.units).is_ok();
        let counter = Operand::Register(turn.counter);
        let tests = primality_tests(turn.code).filter(|(_, argument)| **argument == counter);
        let tests: Vec<Register> = tests.map(|(target, _)| target).collect();
        (is_suitable && !tests.is_empty() && self.setting(turn).is_idle(turn.code, &tests))
            .then(|| with_passed(turn.code, &tests))
    }

    /// Finds a test `is_prime(base + factor * counter)` that guards all effects of `code`, so that the loop can skip the
    /// primes at which it fails. Of several such tests, it takes the one with the largest base. Appends the code that
    /// computes that base.
    fn needed_partner(&mut self, turn: &RangeTurn<'_>, code: &[Instruction]) -> Option<Partner> {
        let needed = primality_tests(code).filter(|(target, _)| self.setting(turn).is_idle(code, &[*target]));
        let arguments: Vec<&Operand> = needed.map(|(_, argument)| argument).collect();
        let mut found = Vec::new();
        for argument in arguments {
            self.builder.open();
            let partner = PartnerSearch::new(&mut self.builder, turn.counter, code).partner(argument);
            let base_code = self.builder.close();
            let partner = partner.filter(|partner| (1..=FACTOR_MAX).contains(&partner.factor.unsigned_abs()));
            found.extend(partner.map(|partner| (partner, base_code)));
        }
        let (partner, base_code) = found.into_iter().max_by_key(|(partner, _)| partner.base.bounds.bits())?;
        self.builder.extend(base_code);
        Some(partner)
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
        let code = self.without_flags(code, &start, &last)?;
        let partner = self.needed_partner(turn, &code);

        // By Bertrand's postulate a prime follows below twice the counter. The budget ends before the width does.
        let bounds = IntegerBounds::new(2, 2 * last.bounds.max.clone().max(CANDIDATE_MAX.into()));
        let reach = self.turns_max() + FIRST_MAX;
        let width = if reach <= u32::MAX / 2 { RegisterWidth::U32 } else { RegisterWidth::I64 };
        let held = IntegerBounds::new(1, bounds.intersection(&width.bounds())?.max);
        self.builder.set_bounds(turn.counter, held.clone());
        let latest = Bounded::register(turn.counter, held, false);

        self.builder.open();
        let is_open = self.is_open(turn.open_state)?;
        let prime = self.branch(&is_open, &mut |lowering, is_open| match &partner {
            _ if !is_open => Some(Bounded::constant(2)),
            Some(Partner { base, factor }) => {
                let operation = Operation::NextCandidate { factor: *factor };
                lowering.builder.compute(operation, &[&latest, base], &bounds, false, width)
            }
            None => lowering.builder.compute(
                Operation::Call(Function::NextPrime),
                &[&latest],
                &bounds,
                false,
                width,
            ),
        })?;
        let is_in_range = self.builder.compare(Comparison::LessOrEqual, &prime, &last)?;
        let condition = self.while_open(&is_in_range, turn.open_state)?;
        let test = self.builder.close();
        let step = Instruction::Assign { target: turn.counter, source: self.builder.operand(&prime)? };
        let body = std::iter::once(step).chain(code).collect();
        self.builder.push(Instruction::Loop { test, condition, body, turn_units: turn.units });

        let has_reached_end = self.is_open(turn.open_state)?;
        let final_value = self
            .branch(&has_reached_end, &mut |_, is_end| Some(if is_end { &last } else { &latest }.clone()))?;
        let length = self.builder.binary(BinaryOperator::Subtract, &final_value, &before_first)?;
        self.pay_for_values(&length, turn.units)
    }

    /// Takes the flags of coverage that each turn sets out of `code`, so that more turns are idle. Sets them instead if
    /// there is a prime above `start`, up to `last`.
    fn without_flags(
        &mut self,
        code: Vec<Instruction>,
        start: &Bounded,
        last: &Bounded,
    ) -> Option<Vec<Instruction>> {
        let sets_flag = |instruction: &Instruction| matches!(instruction, Instruction::Assign { target, .. } if self.flags.iter().any(|(_, flag)| flag == target));
        let (settings, rest): (Vec<_>, Vec<_>) = code.into_iter().partition(sets_flag);
        if !settings.is_empty() {
            let first_prime = self.builder.call(Function::NextPrime, std::slice::from_ref(start))?;
            let has_prime = self.builder.compare(Comparison::LessOrEqual, &first_prime, last)?;
            self.only_if(&has_prime, &mut |lowering| {
                lowering.builder.extend(settings.clone());
                Some(())
            })?;
        }
        Some(rest)
    }

    /// Spends `units` for each value of a range, whose `length` may be negative. Returns the number of these values.
    fn pay_for_values(&mut self, length: &Bounded, units: u64) -> Option<Bounded> {
        let counts = IntegerBounds::new(Integer::ZERO, self.turns_max());
        let builder = &mut self.builder;
        let length = builder.narrow(length, RegisterWidth::I64)?;
        let count = builder.call(Function::Max, &[length, Bounded::constant(0)])?;
        let count = builder.restricted(&count, &counts)?;
        let spent = builder.binary(BinaryOperator::Multiply, &count, &Bounded::constant(units))?;
        let spent = builder.narrow(&spent, RegisterWidth::I64)?;
        builder.push(Instruction::Spend(builder.operand(&spent)?));
        Some(count)
    }
}
