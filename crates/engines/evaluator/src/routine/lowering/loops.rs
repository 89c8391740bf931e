//! Translates reducers and iterations to loops.
//!
//! A register that a loop changes is assigned once before the loop, and then at the end of a turn. So everything that
//! is computed from it within a turn stays valid for that turn.

use expression::{
    BinaryOperator, Comparison, Expression, Header, IterationResult, RangeVariable, Reducer, Values,
};
use job::expressions::{Coverage, HeaderCoverage};
use rug::Integer;

use super::{Lowering, number::Number, prime_steps::RangeTurn, totals::Total, values::CountedValues};
use crate::{
    routine::{
        bounds::IntegerBounds,
        builder::Bounded,
        code::{Instruction, Operation, Register},
    },
    words::{STEP_UNITS, TURN_UNITS},
};

/// A reducer that is being lowered.
struct LoweredReducer<'e> {
    reducer: Reducer,
    header: &'e Header,
    body: &'e Expression,
    /// The sum, product, count or chosen value so far. For `exists` and `all`, whether the answer is still undecided.
    state: Register,
    /// The value of `state` before the first turn.
    initial: Bounded,
    is_guessed: bool,
    /// For `min`, `max`, `first` and `last`, whether a value has been chosen.
    has_term: Register,
    /// The event that the body is evaluated.
    evaluated: Coverage,
    turns: Option<Register>,
    /// The slot of the header's first variable.
    first_slot: usize,
    /// The variables of the recurrence.
    carried: Vec<Register>,
    /// Replaces `state` if the terms are fractions or real numbers.
    total: Option<Total>,
}

impl LoweredReducer<'_> {
    /// Returns the register that ends the loops early, with the value that it has until then.
    fn open_state(&self) -> Option<(Register, bool)> {
        let open_state =
            if self.reducer == Reducer::First { (self.has_term, false) } else { (self.state, true) };
        self.reducer.stops_early().then_some(open_state)
    }
}

impl Lowering<'_> {
    /// Returns a bound on the turns of a point that stays within its budget.
    pub(super) fn turns_max(&self) -> Integer {
        Integer::from(self.point_units / TURN_UNITS) + 1
    }

    fn new_counter(&mut self) -> Option<Register> {
        let counter = self.builder.new_register(IntegerBounds::new(0, self.turns_max()));
        self.builder.assign(counter, &Bounded::constant(0))?;
        Some(counter)
    }

    fn counter_value(&self, counter: Register) -> Bounded {
        Bounded::register(counter, IntegerBounds::new(0, self.turns_max()), false)
    }

    fn count_turns(&mut self, counter: Option<Register>, count: &Bounded) -> Option<()> {
        let Some(counter) = counter else { return Some(()) };
        let turns = self.counter_value(counter);
        self.accumulate(BinaryOperator::Add, counter, count, &turns.bounds, false).map(drop)
    }

    /// Returns whether a reducer is still undecided. `open_state` is [`LoweredReducer::open_state`].
    pub(super) fn is_open(&mut self, open_state: Option<(Register, bool)>) -> Option<Bounded> {
        let Some((register, open_value)) = open_state else { return Some(Bounded::constant(true)) };
        let state = Bounded::register(register, IntegerBounds::boolean(), false);
        if open_value { Some(state) } else { self.builder.not(&state) }
    }

    /// Returns the condition of a loop that goes on while it has a value, and its reducer is undecided.
    pub(super) fn while_open(
        &mut self,
        has_value: &Bounded,
        open_state: Option<(Register, bool)>,
    ) -> Option<Register> {
        if open_state.is_none() {
            return self.builder.condition(has_value);
        }
        let is_open = self.is_open(open_state)?;
        let goes_on = self.builder.binary(BinaryOperator::Multiply, has_value, &is_open)?;
        self.builder.condition(&goes_on)
    }

    /// Appends `state = state operator operand`, where every state is within `bounds`. Returns the new state.
    fn accumulate(
        &mut self,
        operator: BinaryOperator,
        state: Register,
        operand: &Bounded,
        bounds: &IntegerBounds,
        is_guessed: bool,
    ) -> Option<Bounded> {
        // The state's bounds will come from the result. Until then it gets the narrowest, so it cannot widen the guess.
        let old = Bounded::register(state, IntegerBounds::boolean(), is_guessed);
        let operation = Operation::Binary(operator);
        let new =
            self.builder.compute(operation, &[&old, operand], bounds, is_guessed, self.builder.width_max)?;
        self.builder.set_bounds(state, new.bounds.clone());
        self.builder.assign(state, &new)?;
        Some(new)
    }

    /// Ends a reducer or an iteration. Restores `is_in_loop`, and observes the turns of an outermost loop.
    fn leave_loop(&mut self, was_in_loop: bool, turns: Option<Register>) -> Option<()> {
        self.is_in_loop = was_in_loop;
        turns.map_or(Some(()), |turns| self.observe(&self.counter_value(turns)))
    }

    pub(super) fn reduce(&mut self, reducer: Reducer, header: &Header, body: &Expression) -> Option<Number> {
        let was_in_loop = std::mem::replace(&mut self.is_in_loop, true);
        let turns = if was_in_loop { None } else { Some(self.new_counter()?) };
        let initial = Bounded::constant(matches!(reducer, Reducer::Product | Reducer::Exists | Reducer::All));
        let state = self.builder.new_register(IntegerBounds::boolean());
        let has_term = self.builder.new_register(IntegerBounds::boolean());
        let HeaderCoverage { reached, evaluated } = HeaderCoverage::of(header, self.headers);
        self.set_flag(reached)?;
        let carried =
            header.recurrence.as_ref().map_or(Some(Vec::new()), |with| self.start_recurrence(with))?;
        let mut lowered = LoweredReducer {
            reducer,
            header,
            body,
            state,
            initial,
            is_guessed: false,
            has_term,
            evaluated,
            turns,
            first_slot: self.slots.len(),
            carried,
            total: None,
        };

        self.builder.open();
        self.range_loop(&mut lowered, &header.variables, &Integer::from(1))?;
        let loops = self.builder.close();
        self.builder.assign(state, &lowered.initial)?;
        for (register, start) in lowered.total.iter().flat_map(|total| &total.starts) {
            self.builder.assign(*register, start)?;
        }
        let needs_term = matches!(reducer, Reducer::Min | Reducer::Max | Reducer::First | Reducer::Last);
        if needs_term {
            self.builder.assign(has_term, &Bounded::constant(false))?;
        }
        for instruction in loops {
            self.builder.push(instruction);
        }
        self.leave_loop(was_in_loop, turns)?;

        let result =
            Bounded::register(state, self.builder.registers[state.0 as usize].clone(), lowered.is_guessed);
        if needs_term {
            self.builder.require(&Bounded::register(has_term, IntegerBounds::boolean(), false))?;
        }
        match lowered.total {
            Some(total) => Some(total.value),
            None if reducer == Reducer::Exists => self.builder.not(&result).map(Number::Integer),
            None => Some(result.into()),
        }
    }

    /// Appends the loops over `variables`. The loops around them have at most `outer_points` turns together.
    fn range_loop(
        &mut self,
        lowered: &mut LoweredReducer<'_>,
        variables: &[RangeVariable],
        outer_points: &Integer,
    ) -> Option<()> {
        let header = lowered.header;
        let Some((variable, inner)) = variables.split_first() else {
            if header.variables.iter().any(|variable| variable.guard.is_some()) {
                // Exact arithmetic joins the guards with the filter.
                self.count_units(2 * STEP_UNITS);
            }
            return self.filtered(header.filter.as_ref(), &mut |lowering| {
                if header.filter.is_some() {
                    lowering.set_flag(lowered.evaluated)?;
                }
                let Some(recurrence) = &header.recurrence else {
                    return lowering.add_term(lowered, outer_points);
                };
                let carried = lowered.carried.clone();
                lowering.step_recurrence(recurrence, &carried, &mut |lowering| {
                    lowering.add_term(lowered, outer_points)
                })
            });
        };
        if variable.guard.is_some() {
            self.count_step(1)?;
        }
        self.filtered(variable.guard.as_ref(), &mut |lowering| {
            lowering.variable_loop(lowered, &variable.values, inner, outer_points)
        })
    }

    /// Appends the loop over `values`, and within it those over the `inner` variables.
    fn variable_loop(
        &mut self,
        lowered: &mut LoweredReducer<'_>,
        values: &Values,
        inner: &[RangeVariable],
        outer_points: &Integer,
    ) -> Option<()> {
        let source = self.counted_values(values, &self.turns_max())?;
        let CountedValues { first, end, includes_end, .. } = &source;
        self.count_step(first.bounds.bits().max(end.bounds.bits()))?;
        let is_guessed = first.is_guessed || end.is_guessed;
        let last_max = Integer::from(&end.bounds.max - u32::from(!*includes_end));
        let values = IntegerBounds::new(&first.bounds.min, last_max.max(first.bounds.min.clone()));
        let length = Integer::from(&values.max - &values.min) + 1_u32;
        let points = (length * outer_points).min(self.turns_max());
        let comparison = if *includes_end { Comparison::LessOrEqual } else { Comparison::Less };
        // Without a filter, the flag can be set once before the loop instead of in each turn.
        if inner.is_empty() && lowered.header.filter.is_none() && !lowered.evaluated.is_empty() {
            let has_value = self.builder.compare(comparison, first, end)?;
            self.only_if(&has_value, &mut |lowering| lowering.set_flag(lowered.evaluated))?;
        }

        // The register also holds the value that ends the loop.
        let held = first.bounds.hull(&values.sum(&IntegerBounds::boolean()));
        let register = self.builder.new_register(held.clone());
        let counter = Bounded::register(register, values, is_guessed);
        let outer_units = std::mem::replace(&mut self.units, TURN_UNITS);
        self.builder.open();
        let value = self.value_at(&source, &counter)?;
        self.slots.push(Some(value));
        self.range_loop(lowered, inner, &points)?;
        self.slots.pop();
        let code = self.builder.close();
        let turn_units = std::mem::replace(&mut self.units, outer_units);
        // Only the points of the innermost variable are turns of the reducer.
        let turns = lowered.turns.filter(|_| inner.is_empty());

        let totals = lowered.total.iter().flat_map(|total| &total.starts);
        let turn = RangeTurn {
            values: &source,
            counter: register,
            code: &code,
            units: turn_units,
            open_state: lowered.open_state(),
            is_lasting: &|other| other < register || totals.clone().any(|(total, _)| *total == other),
        };
        if let Some(code) = self.turn_at_primes(&turn) {
            let begun = self.prime_loop(&turn, code)?;
            return self.count_turns(turns, &begun);
        }

        self.builder.assign(register, first)?;
        self.builder.open();
        let has_value =
            self.builder.compare(comparison, &Bounded::register(register, held, is_guessed), end)?;
        let condition = self.while_open(&has_value, lowered.open_state())?;
        let test = self.builder.close();

        self.builder.open();
        self.count_turns(turns, &Bounded::constant(1))?;
        self.builder.extend(code);
        self.advance_values(&source)?;
        let next = self.builder.binary(BinaryOperator::Add, &counter, &Bounded::constant(1))?;
        self.builder.assign(register, &next)?;
        let body = self.builder.close();
        self.builder.set_bounds(register, first.bounds.hull(&next.bounds));
        self.builder.push(Instruction::Loop { test, condition, body, turn_units });
        Some(())
    }

    /// Evaluates the body, and adds it to the state. There are at most `terms_max` terms.
    fn add_term(&mut self, lowered: &mut LoweredReducer<'_>, terms_max: &Integer) -> Option<()> {
        let term = self.value(lowered.body)?;
        let term = match self.expected(term)? {
            Number::Integer(term) => term,
            term => {
                lowered.total =
                    Some(self.add_to_total(lowered.reducer, term, lowered.has_term, terms_max)?);
                return self.count_step(0);
            }
        };
        let state = lowered.state;
        let new = match lowered.reducer {
            Reducer::Sum | Reducer::Count => {
                let bounds = term.bounds.product(&IntegerBounds::new(0, terms_max));
                self.accumulate(BinaryOperator::Add, state, &term, &bounds, true)?
            }
            Reducer::Product => {
                let is_unit = term.bounds.bits() <= 1;
                let bounds = if is_unit {
                    IntegerBounds::new(-1, 1)
                } else {
                    IntegerBounds::unbounded(term.bounds.min < 0)
                };
                self.accumulate(BinaryOperator::Multiply, state, &term, &bounds, true)?
            }
            Reducer::Min | Reducer::Max => {
                let is_min = lowered.reducer == Reducer::Min;
                lowered.initial = Bounded::constant(if is_min { &term.bounds.max } else { &term.bounds.min });
                self.builder.set_bounds(state, term.bounds.clone());
                let extreme = Bounded::register(state, term.bounds.clone(), term.is_guessed);
                let comparison = if is_min { Comparison::Less } else { Comparison::Greater };
                let is_beyond = self.builder.compare(comparison, &term, &extreme)?;
                self.only_if(&is_beyond, &mut |lowering| lowering.builder.assign(state, &term))?;
                self.builder.assign(lowered.has_term, &Bounded::constant(true))?;
                extreme
            }
            Reducer::Exists | Reducer::All => {
                let is_open =
                    if lowered.reducer == Reducer::All { term.clone() } else { self.builder.not(&term)? };
                self.builder.assign(state, &is_open)?;
                is_open
            }
            Reducer::First => {
                let Number::Integer(variable) = self.slots.get(lowered.first_slot)?.clone()? else {
                    return None;
                };
                self.only_if(&term, &mut |lowering| lowering.choose(lowered, &variable))?;
                variable
            }
            Reducer::Last => self.choose(lowered, &term).map(|()| term.clone())?,
            Reducer::CountDistinct => return None,
        };
        lowered.is_guessed = new.is_guessed;
        self.count_step(new.bounds.bits().max(term.bounds.bits()))
    }

    /// Makes `value` the result, unless a later turn chooses another.
    fn choose(&mut self, lowered: &mut LoweredReducer<'_>, value: &Bounded) -> Option<()> {
        lowered.initial = Bounded::constant(&value.bounds.min);
        self.builder.set_bounds(lowered.state, value.bounds.clone());
        self.builder.assign(lowered.state, value)?;
        self.builder.assign(lowered.has_term, &Bounded::constant(true))
    }

    pub(super) fn iterate(
        &mut self,
        result: IterationResult,
        start: &Expression,
        condition: &Expression,
        next: &Expression,
    ) -> Option<Bounded> {
        let was_in_loop = std::mem::replace(&mut self.is_in_loop, true);
        let needs_turns = !was_in_loop || result == IterationResult::Steps;
        let turns = if needs_turns { Some(self.new_counter()?) } else { None };
        let start = self.expression(start)?;
        let state = self.builder.new_register(start.bounds.clone());
        self.builder.assign(state, &start)?;
        self.builder.has_guess = true;

        // Most iterations stay natural numbers, which are cheaper to divide.
        let signed = self.builder.guessed_width.max(start.bounds.width()).bounds();
        let natural = IntegerBounds::new(0, &signed.max);
        let iteration = LoweredIteration { state, turns, start: &start, condition, next };
        let stays_natural = start.bounds.min >= 0 && self.iteration_loop(&iteration, &natural)?;
        if !stays_natural {
            self.iteration_loop(&iteration, &signed)?.then_some(())?;
        }
        self.leave_loop(was_in_loop, turns)?;
        match result {
            IterationResult::Last => {
                Some(Bounded::register(state, self.builder.registers[state.0 as usize].clone(), true))
            }
            IterationResult::Steps => turns.map(|turns| self.counter_value(turns)),
        }
    }

    /// Appends the loop if its state stays within the `assumed` bounds. Returns whether it was appended.
    fn iteration_loop(&mut self, iteration: &LoweredIteration<'_>, assumed: &IntegerBounds) -> Option<bool> {
        let registers = self.builder.registers.len();
        let outer_units = std::mem::take(&mut self.units);
        self.builder.set_bounds(iteration.state, assumed.clone());
        self.slots.push(Some(Bounded::register(iteration.state, assumed.clone(), true).into()));

        self.builder.open();
        let goes_on = self.expression(iteration.condition)?;
        let condition = self.builder.condition(&goes_on)?;
        let test = self.builder.close();
        let test_units = self.units;

        self.builder.open();
        let was_in_iteration = std::mem::replace(&mut self.is_in_iteration, true);
        let next = self.expression(iteration.next)?;
        self.is_in_iteration = was_in_iteration;
        let next = self.builder.narrow(&next, assumed.width())?;
        self.builder.assign(iteration.state, &next)?;
        self.count_turns(iteration.turns, &Bounded::constant(1))?;
        let body = self.builder.close();

        self.slots.pop();
        let turn_units = std::mem::replace(&mut self.units, outer_units).saturating_add(TURN_UNITS);
        if !assumed.contains(&next.bounds) {
            self.builder.registers.truncate(registers);
            return Some(false);
        }
        self.builder.set_bounds(iteration.state, iteration.start.bounds.hull(&next.bounds));
        self.builder.push(Instruction::Loop { test, condition, body, turn_units });
        // The last test belongs to no turn.
        self.count_units(test_units);
        Some(true)
    }
}

/// An iteration that is being lowered.
struct LoweredIteration<'e> {
    state: Register,
    turns: Option<Register>,
    start: &'e Bounded,
    condition: &'e Expression,
    next: &'e Expression,
}
