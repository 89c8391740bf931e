//! Translates the filter and the body of a scan to a routine.
//!
//! A routine must not settle a point that exhausts the budget of exact arithmetic. So the translation also bounds the work
//! of exact arithmetic, by the costs in [`crate::words`]: once for the code outside loops, and once for each loop's turn.
//!
//! A method returns `None` if a routine cannot express the statement.

mod coverage;
mod fractions;
mod gate;
mod history;
mod idle_turn;
mod kinds;
mod loops;
mod number;
mod powers;
mod prime_steps;
mod real_bounds;
mod reals;
mod recurrence;
mod remainder;
mod reuse;
mod sides;
mod totals;
mod values;
mod wide;

use expression::{
    BinaryOperator, Comparison, Expression, Form, Function, Gate, Goal, LogicFormula, NamedHeader,
    PostfixStep, Scan, TableRead, split_last_operand,
};
use job::expressions::Coverage;
use rug::{Integer, ops::Pow};

pub(crate) use self::{number::Expectation, real_bounds::BoundForm};
use self::{
    number::{Number, StackEntry},
    real_bounds::BoundLowering,
    wide::{RoutineList, WideNeed},
};
use super::{
    ChecksumKind, SideRule,
    bounds::{IntegerBounds, RegisterWidth},
    builder::{Bounded, RoutineBuilder},
    code::{Instruction, Operation, Register, Routine},
    polynomial::PendingPolynomial,
};
use crate::{
    budget::rules::AnswerRules,
    choices::{Choices, Costs},
    values::{
        closed::{ClosedArithmetic, ClosedValue},
        work_bounds::EnclosureCosts,
    },
    words::{self, STEP_UNITS, WIDE_BITS_MAX, WIDE_STEP_UNITS},
};

/// The most steps that a translation visits, and the most registers of a routine. Each call visits its function anew.
const STEPS_MAX: usize = 1 << 16;
/// Exact arithmetic uses [`crate::words`] for a step whose operands and result have at most this many bits.
const WORD_BITS_MAX: u32 = 126;
/// A literal with more digits may exceed [`WIDE_BITS_MAX`].
const LITERAL_DIGITS_MAX: usize = WIDE_BITS_MAX as usize * 3 / 10;

/// What is known about the points that a routine will get.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RoutineSource<'s> {
    pub(crate) scan: &'s Scan,
    pub(crate) constants: &'s [ClosedValue],
    pub(crate) rules: AnswerRules,
    pub(crate) sides: SideRule,
    pub(crate) variables: &'s [IntegerBounds],
    /// The number of running sums. They take the slots after the variables.
    pub(crate) inputs: usize,
    pub(crate) checksum: ChecksumKind,
    /// Whether the checksum leaves out the points that a gate rejects.
    pub(crate) uses_gate: bool,
    /// The headers whose coverage is recorded.
    pub(crate) headers: &'s [NamedHeader<'s>],
    /// The budget of exact arithmetic for one point.
    pub(crate) point_units: u64,
    /// The terms whose values come from tables.
    pub(crate) reads: &'s [TableRead<'s>],
    /// Whether the routine fills a table that also stores turns, and so yields [packed entries](super::PackedEntry).
    pub(crate) packs_entries: bool,
    pub(crate) bound_form: BoundForm,
}

impl RoutineSource<'_> {
    /// Returns the routines for each [`Expectation`] that changes the code: one that guesses 64 bits, and then, if it
    /// has guessed at all, one that guesses 128 bits.
    pub(crate) fn routines(self) -> Vec<(Expectation, Routine)> {
        self.routines_of(RoutinePart::Whole)
    }

    /// Returns routines that settle only the points that the filter rejects or, failing that, that the gate rejects.
    /// They report every other point as a counterexample, which sets it aside.
    pub(crate) fn filter_routines(self) -> Vec<(Expectation, Routine)> {
        let filters = if self.scan.header.filter.is_some() {
            self.routines_of(RoutinePart::Filter)
        } else {
            Vec::new()
        };
        if filters.is_empty() && self.gate().is_some() {
            self.routines_of(RoutinePart::Gate)
        } else {
            filters
        }
    }

    fn gate(&self) -> Option<Gate<'_>> {
        self.scan.gate().filter(|_| self.uses_gate)
    }

    fn routine_list(self, part: RoutinePart, is_wide: bool) -> RoutineList {
        let width_max = if is_wide { RegisterWidth::I288 } else { RegisterWidth::I256 };
        let mut list = RoutineList::default();
        let mut next = Some(Expectation::Whole);
        while let Some(expectation) = next {
            for guessed_width in [RegisterWidth::I64, RegisterWidth::I128] {
                let builder = RoutineBuilder::new(guessed_width, width_max);
                let mut lowering = Lowering { is_wide, ..Lowering::new(self, builder, expectation) };
                list.routines.extend(lowering.routine(self, part).map(|routine| (expectation, routine)));
                list.need = list.need.max(lowering.wide_need);
                next = lowering.next_expectation;
                if !lowering.builder.has_guess {
                    break;
                }
            }
        }
        list
    }
}

/// How much of a scan a routine evaluates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RoutinePart {
    Gate,
    Filter,
    Whole,
}

#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
struct Lowering<'s> {
    builder: RoutineBuilder,
    choices: &'static Choices,
    headers: &'s [NamedHeader<'s>],
    /// Each event of a reducer, with the register that says whether it has happened.
    flags: Vec<(Coverage, Register)>,
    /// The variables in scope. `None` stands for a constant that is not an integer, or exceeds [`WIDE_BITS_MAX`].
    slots: Vec<Option<Number>>,
    constants: &'s [ClosedValue],
    /// The variables of the scan, once the gate is passed.
    point: Vec<Bounded>,
    sides: SideRule,
    real_bounds: BoundLowering,
    expectation: Expectation,
    /// The lowest expectation above the current one that would change the routine.
    next_expectation: Option<Expectation>,
    /// Whether the next value of an iteration is being lowered. That value must be an integer.
    is_in_iteration: bool,
    closed_arithmetic: ClosedArithmetic,
    costs: EnclosureCosts,
    /// The gate's argument and result. They wait here until the lowering reaches the gate's `is_prime`, which is not tested again.
    passed_gate: Option<(Bounded, Bounded)>,
    /// The work so far, in this turn of the innermost loop or else outside all loops.
    units: u64,
    point_units: u64,
    is_in_loop: bool,
    steps: usize,
    reads: &'s [TableRead<'s>],
    packs_entries: bool,
    last_observed: Option<Bounded>,
    /// The invariant terms of the loops that are being lowered.
    kept: Vec<reuse::KeptTerm>,
    /// The invariant or tabulated terms that are being lowered. Such a term must not be replaced by itself.
    open_terms: Vec<*const [PostfixStep]>,
    /// Whether the routine may have [wide operations](super::WideOperation).
    is_wide: bool,
    wide_need: WideNeed,
}

impl<'s> Lowering<'s> {
    fn new(source: RoutineSource<'s>, builder: RoutineBuilder, expectation: Expectation) -> Self {
        let wide = |value: &ClosedValue| {
            let integer = value.exact().filter(rug::Rational::is_integer)?.into_numer_denom().0;
            (integer.significant_bits() <= WIDE_BITS_MAX).then(|| Bounded::constant(integer).into())
        };
        Self {
            builder,
            choices: source.rules.choices,
            headers: source.headers,
            flags: Vec::new(),
            slots: source.constants.iter().map(wide).collect(),
            constants: source.constants,
            point: Vec::new(),
            sides: source.sides,
            real_bounds: BoundLowering::new(source.scan, source.bound_form),
            expectation,
            next_expectation: None,
            is_in_iteration: false,
            closed_arithmetic: ClosedArithmetic::new(source.rules),
            costs: EnclosureCosts::new(source.rules),
            passed_gate: None,
            units: 0,
            point_units: source.point_units,
            is_in_loop: false,
            steps: 0,
            reads: source.reads,
            packs_entries: source.packs_entries,
            last_observed: None,
            kept: Vec::new(),
            open_terms: Vec::new(),
            is_wide: false,
            wide_need: WideNeed::Never,
        }
    }

    fn routine(&mut self, source: RoutineSource<'s>, part: RoutinePart) -> Option<Routine> {
        let goal = if part == RoutinePart::Whole { source.scan.goal } else { Goal::Holds };
        let goal = if source.packs_entries { Goal::Sum } else { goal };
        if matches!(goal, Goal::Product | Goal::Last)
            || (part == RoutinePart::Whole && source.scan.header.recurrence.is_some())
        {
            return None;
        }
        let mut variables = Vec::new();
        for bounds in source.variables {
            variables.push(Bounded::register(
                self.builder.new_register(bounds.clone()),
                bounds.clone(),
                false,
            ));
        }
        self.slots.extend(variables.iter().map(|variable| Some(variable.clone().into())));
        let wide = RegisterWidth::I128.bounds();
        let inputs: Vec<_> = (0..source.inputs).map(|_| self.builder.new_register(wide.clone())).collect();
        let mut point = |lowering: &mut Self| {
            for (index, input) in inputs.iter().enumerate() {
                if source.scan.is_enclosed_sum(index) {
                    let sum = lowering.enclosed_sum(Bounded::register(*input, wide.clone(), false))?;
                    lowering.slots.push(Some(sum));
                    continue;
                }
                let guessed_width = lowering.builder.guessed_width;
                lowering.builder.has_guess = true;
                let value = Bounded::register(*input, wide.clone(), true);
                lowering.slots.push(Some(lowering.builder.narrow(&value, guessed_width)?.into()));
            }
            lowering.point(source.scan, &variables, part)
        };
        let gate = match source.gate() {
            Some(gate) => self.behind_gate(gate, &source.scan.header, &mut point)?,
            None => point(self).map(|()| None)?,
        };
        let units = match self.choices.costs {
            Costs::Flat => self.units,
            Costs::BySize => history::units_by_size(self.units),
        };
        (self.builder.registers.len() <= STEPS_MAX).then_some(())?;
        Some(Routine {
            variables: source.variables.len(),
            inputs: source.inputs,
            registers: std::mem::take(&mut self.builder.registers),
            code: self.builder.close(),
            goal,
            gate,
            stretch_bounds: std::mem::take(&mut self.real_bounds.lowered),
            yields_balls: part == RoutinePart::Whole && source.scan.seeks_real_record(),
            checksum: source.checksum,
            loop_units_max: source.point_units.checked_sub(units)?,
        })
    }

    fn point(&mut self, scan: &Scan, variables: &[Bounded], part: RoutinePart) -> Option<()> {
        let header = &scan.header;
        for variable in variables {
            self.observe(variable)?;
        }
        self.point = variables.to_vec();
        self.clear_flags()?;
        self.filtered(header.filter.as_ref().filter(|_| part != RoutinePart::Gate), &mut |lowering| {
            lowering.cover_body(header);
            let value =
                if part == RoutinePart::Whole { lowering.body(scan)? } else { Bounded::constant(false) };
            lowering.builder.push(Instruction::Yield(lowering.builder.operand(&value)?));
            Some(())
        })?;
        self.cover_flags();
        Some(())
    }

    fn body(&mut self, scan: &Scan) -> Option<Bounded> {
        let value = self.value(&scan.body)?;
        if scan.seeks_real_record() {
            return self.contender(value);
        }
        let value = self.integer(value)?;
        let value = if self.packs_entries { self.packed_entry(&value)? } else { value };
        if scan.body.is_value() {
            self.observe(&value)?;
        }
        Some(value)
    }

    /// Lowers `then` so that it runs only where the filter is true.
    fn filtered(
        &mut self,
        filter: Option<&Expression>,
        then: &mut dyn FnMut(&mut Self) -> Option<()>,
    ) -> Option<()> {
        let Some(filter) = filter else { return then(self) };
        let passes = self.expression(filter)?;
        self.only_if(&passes, then)
    }

    fn only_if(&mut self, boolean: &Bounded, then: &mut dyn FnMut(&mut Self) -> Option<()>) -> Option<()> {
        if boolean.as_constant().is_some_and(|constant| !constant.is_zero()) {
            return then(self);
        }
        let condition = self.builder.condition(boolean)?;
        self.builder.open();
        then(self)?;
        let then = self.builder.close();
        self.builder.push(Instruction::If { condition, then, otherwise: Vec::new() });
        Some(())
    }

    /// Counts one step of exact arithmetic, whose operands and result have at most `bits` bits.
    fn count_step(&mut self, bits: u32) -> Option<()> {
        self.count_units(if bits <= WORD_BITS_MAX { STEP_UNITS } else { WIDE_STEP_UNITS });
        self.steps += 1;
        (self.steps <= STEPS_MAX).then_some(())
    }

    fn count_units(&mut self, units: u64) {
        self.units = self.units.saturating_add(units);
    }

    fn observe(&mut self, value: &Bounded) -> Option<()> {
        if !self.is_in_loop {
            self.builder.push(Instruction::Observe(self.builder.operand(value)?));
            self.last_observed = Some(value.clone());
        }
        Some(())
    }

    /// Lowers a boolean, or a term that must be an integer.
    fn expression(&mut self, expression: &Expression) -> Option<Bounded> {
        let value = self.value(expression)?;
        self.integer(value)
    }

    fn value(&mut self, expression: &Expression) -> Option<Number> {
        match expression.formulas().len().checked_sub(1) {
            Some(root) => self.formula(expression, u32::try_from(root).ok()?).map(Number::Integer),
            None => self.number(expression.steps()),
        }
    }

    /// Lowers a term that must be an integer.
    fn term(&mut self, steps: &[PostfixStep]) -> Option<Bounded> {
        let number = self.number(steps)?;
        self.integer(number)
    }

    fn number(&mut self, mut steps: &[PostfixStep]) -> Option<Number> {
        let mut stack = Vec::new();
        while let Some(step) = steps.first() {
            let shared = self.shared_length(steps);
            let taken = steps.split_off(..shared.unwrap_or(1))?;
            if shared.is_some() {
                let value = self.shared_term(taken)?;
                self.count_step(value.integer_bits())?;
                stack.push(value.into());
            } else {
                self.step(step, &mut stack)?;
            }
        }
        stack.pop()?.into_number(&mut self.builder)
    }

    /// Replaces the operands of `step` by its result.
    fn step(&mut self, step: &PostfixStep, stack: &mut Vec<StackEntry>) -> Option<()> {
        let mut operands = stack.split_off(stack.len().checked_sub(step.operands())?);
        self.prepare(step, &mut operands)?;
        let bounds: Option<Vec<_>> = operands.iter().map(StackEntry::bounds).collect();
        let operand_bits = match (step, bounds.as_deref()) {
            // A power of 0, 1 or -1 may have an exponent that `words` does not take.
            (PostfixStep::Binary(BinaryOperator::Power), Some([_, exponent]))
                if !RegisterWidth::U32.bounds().contains(exponent) =>
            {
                WIDE_BITS_MAX
            }
            (PostfixStep::Binary(_), Some([left, right])) => left.bits().max(right.bits()),
            _ => 0,
        };
        let mut result = if bounds.is_some_and(|bounds| !self.leaves_integers(step, &bounds)) {
            self.integer_step(step, operands.into_iter().filter_map(StackEntry::into_polynomial).collect())?
        } else {
            let operands = operands.into_iter().map(|operand| operand.into_number(&mut self.builder));
            let operands = operands.collect::<Option<_>>()?;
            self.apply(step, operands)?.into()
        };
        if let PostfixStep::Call(function) = step {
            let value = result.into_number(&mut self.builder)?;
            self.observe_call(*function, &value)?;
            result = value.into();
        }
        self.count_step(result.bounds().map_or(0, IntegerBounds::bits).max(operand_bits))?;
        stack.push(result);
        Some(())
    }

    /// Applies a step whose operands are all integers. The result is an integer, unless the step is a variable or a form.
    fn integer_step(
        &mut self,
        step: &PostfixStep,
        mut operands: Vec<PendingPolynomial>,
    ) -> Option<StackEntry> {
        Some(StackEntry::Integer(match step {
            PostfixStep::Integer(value) => Bounded::constant(*value).into(),
            PostfixStep::Number(number) => Bounded::constant(integer_literal(number)?).into(),
            PostfixStep::Variable(slot) => return self.variable(slot.0 as usize).map(StackEntry::from),
            PostfixStep::Constant(_) => return None,
            PostfixStep::Negate => operands.pop()?.negated(),
            PostfixStep::Binary(operator) => {
                let right = operands.pop()?;
                operands.pop()?.combine(*operator, right, &mut self.builder)?
            }
            PostfixStep::Call(function) => self.call(*function, operands)?.into(),
            PostfixStep::Form(form) => return self.form(form).map(StackEntry::from),
        }))
    }

    /// Lowers an integer term, and defers the points at which it exceeds 128 bits.
    fn word_term(&mut self, steps: &[PostfixStep]) -> Option<Bounded> {
        let value = self.term(steps)?;
        self.builder.narrow(&value, RegisterWidth::I128)
    }

    fn call(&mut self, function: Function, pending: Vec<PendingPolynomial>) -> Option<Bounded> {
        if self.is_wide_call(function, &pending) {
            return self.wide_call(function, pending);
        }
        let mut arguments = Vec::new();
        for argument in pending {
            let value = argument.value(&mut self.builder)?;
            arguments.push(self.builder.narrow(&value, RegisterWidth::I128)?);
        }
        let bits = arguments.iter().map(|argument| argument.bounds.bits()).max()?;
        self.count_units(words::call_units(function, bits));
        self.builder.call(function, &arguments)
    }

    /// Lowers a formula. It walks a chain of connectives in a loop, since the parser limits nesting but not such a chain.
    fn formula(&mut self, expression: &Expression, root: u32) -> Option<Bounded> {
        let mut connectives = Vec::new();
        let mut first = *expression.formulas().get(root as usize)?;
        while let LogicFormula::And(left, _) | LogicFormula::Or(left, _) | LogicFormula::Not(left) = first {
            connectives.push(first);
            first = *expression.formulas().get(left as usize)?;
        }
        let mut value = self.atom(expression, first)?;
        for connective in connectives.into_iter().rev() {
            self.count_step(1)?;
            value = match connective {
                LogicFormula::And(_, right) => self.branch(&value, &mut |lowering, is_true| {
                    if is_true { lowering.formula(expression, right) } else { Some(Bounded::constant(false)) }
                })?,
                LogicFormula::Or(_, right) => self.branch(&value, &mut |lowering, is_true| {
                    if is_true { Some(Bounded::constant(true)) } else { lowering.formula(expression, right) }
                })?,
                _ => self.builder.not(&value)?,
            };
        }
        Some(value)
    }

    fn atom(&mut self, expression: &Expression, atom: LogicFormula) -> Option<Bounded> {
        match atom {
            LogicFormula::Compare { operator, left, right } => {
                self.comparison(operator, expression.term(left), expression.term(right))
            }
            LogicFormula::IsPrime(term) => self.predicate(Operation::IsPrime, expression.term(term)),
            LogicFormula::IsSquare(term) => self.predicate(Operation::IsSquare, expression.term(term)),
            LogicFormula::Form(term) => self.term(expression.term(term)),
            LogicFormula::IsPower(term) => self.power_test(expression.term(term)),
            LogicFormula::Equivalent(left, right) => {
                let left = self.formula(expression, left)?;
                let right = self.formula(expression, right)?;
                self.count_step(1)?;
                self.builder.compare(Comparison::Equal, &left, &right)
            }
            LogicFormula::Not(_) | LogicFormula::And(..) | LogicFormula::Or(..) => None,
        }
    }

    /// Lowers `is_prime` or `is_square`.
    fn predicate(&mut self, operation: Operation, steps: &[PostfixStep]) -> Option<Bounded> {
        let (argument, result) = match self.passed_gate.take() {
            Some(tested) => tested,
            None => self.test(operation, steps)?,
        };
        self.observe(&argument)?;
        self.observe(&result)?;
        Some(result)
    }

    /// Returns the argument and the result of `is_prime` or `is_square`.
    fn test(&mut self, operation: Operation, steps: &[PostfixStep]) -> Option<(Bounded, Bounded)> {
        let is_primality = operation == Operation::IsPrime;
        let argument =
            self.sieved_argument(steps, if is_primality { Self::wide_term } else { Self::word_term })?;
        self.count_step(1)?;
        if is_primality && self.is_wide_test(&argument) {
            return self.wide_test(&argument).map(|result| (argument, result));
        }
        self.count_units(if is_primality {
            words::is_prime_units(argument.bounds.bits())
        } else {
            words::IS_SQUARE_UNITS
        });
        let result = match argument.as_constant().and_then(Integer::to_i128) {
            Some(constant) if is_primality => Bounded::constant(words::is_prime(constant)?),
            Some(constant) => Bounded::constant(words::is_square(constant)),
            None => self.builder.test(operation, &[&argument])?,
        };
        Some((argument, result))
    }

    /// Lowers `is_power`.
    fn power_test(&mut self, steps: &[PostfixStep]) -> Option<Bounded> {
        let (number, degree) = split_last_operand(steps);
        let number = self.word_term(number)?;
        self.observe(&number)?;
        let degree = self.word_term(degree)?;
        self.observe(&degree)?;
        self.count_step(1)?;
        self.count_units(words::is_power_units(number.bounds.bits().max(degree.bounds.bits())));
        let result = if degree.as_constant().is_some_and(|degree| *degree == 2) {
            self.builder.test(Operation::IsSquare, &[&number])?
        } else {
            self.builder.test(Operation::IsPower, &[&number, &degree])?
        };
        self.observe(&result)?;
        Some(result)
    }

    /// Like [`Self::choice`], for integers.
    fn branch(
        &mut self,
        boolean: &Bounded,
        arm: &mut dyn FnMut(&mut Self, bool) -> Option<Bounded>,
    ) -> Option<Bounded> {
        let value =
            self.choice(boolean, &mut |lowering, is_true| arm(lowering, is_true).map(Number::Integer))?;
        self.integer(value)
    }

    /// Lowers a branch of an `if`.
    fn arm(&mut self, arm: &Expression) -> Option<Number> {
        match self.value(arm)? {
            value @ Number::Quotient(..) if self.is_in_iteration => self.integer(value).map(Number::Integer),
            value => self.expected(value),
        }
    }

    fn form(&mut self, form: &Form) -> Option<Number> {
        match form {
            Form::Let { value, body } => {
                let value = self.value(value)?;
                let value = self.bound(value)?;
                self.slots.push(Some(value));
                let result = self.value(body);
                self.slots.pop();
                result
            }
            Form::Apply { captured, arguments, body } => {
                let mut slots = self.slots.get(..*captured as usize)?.to_vec();
                for argument in arguments {
                    let value = self.value(argument)?;
                    slots.push(Some(self.bound(value)?));
                }
                let callers = std::mem::replace(&mut self.slots, slots);
                let result = self.value(body);
                self.slots = callers;
                result
            }
            Form::If { condition, then, otherwise } => {
                let condition = self.expression(condition)?;
                self.choice(&condition, &mut |lowering, is_true| {
                    lowering.arm(if is_true { then } else { otherwise })
                })
            }
            Form::Reduce { .. } | Form::Iterate { .. } => self.any_loop(form),
            Form::Remainder { dividend, divisor } => self.remainder(dividend, divisor).map(Number::Integer),
            Form::Limit(_) | Form::Hypergeometric { .. } => None,
        }
    }
}

/// Returns `None` unless the literal is an integer of at most [`LITERAL_DIGITS_MAX`] digits.
fn integer_literal(number: &expression::Number) -> Option<Integer> {
    let zeros = u32::try_from(number.exponent).ok()?;
    (number.digits.len() + zeros as usize <= LITERAL_DIGITS_MAX).then_some(())?;
    Some(number.digits.parse::<Integer>().ok()? * Integer::from(10).pow(zeros))
}
