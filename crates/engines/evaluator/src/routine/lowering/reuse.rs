//! Avoids computing a term twice: a routine keeps the invariant terms of its loops, and reads the tables of its scan.

use expression::{BinaryOperator, Comparison, Form, Function, PostfixStep, Slot, TableKind, TableRead};
use job::expressions::HeaderCoverage;

use super::{
    Lowering,
    number::{Expectation, Fraction, Number, Real},
};
use crate::{
    routine::{
        EntryPart, NO_ENTRY,
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
        code::{Instruction, Operand, Operation, PackedEntry, Register},
    },
    values::work_bounds::ExactSize,
    words::{STEP_UNITS, TABLE_READ_UNITS_MAX},
};

/// A loop-invariant term. The first turn that needs it computes it.
#[derive(Clone, Copy)]
pub(super) struct KeptTerm {
    steps: *const [PostfixStep],
    is_missing: Register,
    /// The registers for the parts of its value. Only a fraction needs the second.
    registers: [Register; 2],
    /// The most work for computing it, apart from its loops. `None` until it is lowered.
    units: Option<u64>,
}

/// Returns whether vectors compute the step about as fast as they would read its result.
fn is_quick(step: &PostfixStep) -> bool {
    match step {
        PostfixStep::Call(function) => function.row().is_quick_in_lanes,
        step => !matches!(step, PostfixStep::Form(_)),
    }
}

/// Returns whether a read is of a constant without a loop. A routine computes other formulas itself if they are short.
fn is_constant_term(read: &TableRead<'_>) -> bool {
    read.as_loop().is_none() && read.table.kind == TableKind::Constant
}

impl Lowering<'_> {
    /// Lowers a reducer or an iteration.
    pub(super) fn any_loop(&mut self, form: &Form) -> Option<Number> {
        match self.reads.iter().position(|read| read.as_loop().is_some_and(|read| std::ptr::eq(read, form))) {
            Some(number) => self.recall(number),
            None => self.written_loop(form),
        }
    }

    fn written_loop(&mut self, form: &Form) -> Option<Number> {
        let outer = self.kept.len();
        let invariant = self.choices.keeps_invariant_terms.then(|| form.invariant_terms(self.slots.len()));
        for steps in invariant.unwrap_or_default() {
            if !steps.iter().all(is_quick) && !self.kept.iter().any(|kept| std::ptr::eq(kept.steps, steps)) {
                let is_missing = self.builder.new_register(IntegerBounds::boolean());
                self.builder.assign(is_missing, &Bounded::constant(true))?;
                let registers = [(); 2].map(|()| self.builder.new_register(IntegerBounds::boolean()));
                registers
                    .iter()
                    .try_for_each(|register| self.builder.assign(*register, &Bounded::constant(0)))?;
                self.kept.push(KeptTerm { steps, is_missing, registers, units: None });
            }
        }
        let result = match form {
            Form::Reduce { reducer, header, body } => self.reduce(*reducer, header, body),
            Form::Iterate { result, start, condition, next } => {
                self.iterate(*result, start, condition, next).map(Number::Integer)
            }
            _ => None,
        };
        for kept in self.kept.split_off(outer) {
            self.count_units(kept.units.unwrap_or(0));
        }
        result
    }

    /// Returns the length of the longest term at the start of `steps` that is loop-invariant or a tabulated constant.
    pub(super) fn shared_length(&self, steps: &[PostfixStep]) -> Option<usize> {
        let reads = self.reads.iter().filter(|read| is_constant_term(read));
        let terms =
            self.kept.iter().map(|kept| kept.steps).chain(reads.map(|read| std::ptr::from_ref(read.steps)));
        terms
            .filter(|term| {
                term.cast() == steps.as_ptr() && term.len() <= steps.len() && !self.open_terms.contains(term)
            })
            .map(<*const [PostfixStep]>::len)
            .max()
    }

    /// Lowers a term that [`Self::shared_length`] has found.
    pub(super) fn shared_term(&mut self, steps: &[PostfixStep]) -> Option<Number> {
        self.open_terms.push(steps);
        let value = match self.kept.iter().position(|kept| std::ptr::eq(kept.steps, steps)) {
            Some(index) => self.kept_term(index, steps),
            None => self.constant_term(steps),
        };
        self.open_terms.pop();
        value
    }

    /// Reads a constant term from its table. Lowers the term itself if it has no table, or if that is as quick.
    fn constant_term(&mut self, steps: &[PostfixStep]) -> Option<Number> {
        let is_read = |read: &TableRead<'_>| std::ptr::eq(read.steps, steps) && is_constant_term(read);
        let Some(number) = self.reads.iter().position(is_read) else { return self.number(steps) };
        let units = self.units;
        let is_quicker = |value: &Number| {
            !matches!(value, Number::Integer(integer) if integer.as_constant().is_none())
                || steps.iter().all(is_quick)
        };
        self.attempt(|lowering| lowering.number(steps).filter(is_quicker)).or_else(|| {
            self.units = units;
            self.recall(number)
        })
    }

    /// Lowers the argument of a test, without tables if possible. A sieve must compute the coefficients itself.
    pub(super) fn sieved_argument(
        &mut self,
        steps: &[PostfixStep],
        lower: fn(&mut Self, &[PostfixStep]) -> Option<Bounded>,
    ) -> Option<Bounded> {
        let has_form = steps.iter().any(|step| matches!(step, PostfixStep::Form(_)));
        if self.reads.is_empty() || self.is_in_loop || has_form {
            return lower(self, steps);
        }
        let reads = std::mem::take(&mut self.reads);
        let written = self.attempt(|lowering| lower(lowering, steps));
        self.reads = reads;
        written.or_else(|| lower(self, steps))
    }

    /// Appends the code of `lower`, unless that fails.
    fn attempt<T>(&mut self, lower: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let slots = self.slots.clone();
        let Self { units, is_in_loop, .. } = *self;
        let depth = self.builder.depth();
        self.builder.open();
        let result = lower(self);
        while self.builder.depth() > depth + 1 {
            self.builder.close();
        }
        let code = self.builder.close();
        if result.is_some() {
            self.builder.extend(code);
        } else {
            self.slots = slots;
            self.units = units;
            self.is_in_loop = is_in_loop;
        }
        result
    }

    fn kept_term(&mut self, index: usize, steps: &[PostfixStep]) -> Option<Number> {
        let KeptTerm { is_missing, registers, .. } = self.kept[index];
        let turn_units = std::mem::take(&mut self.units);
        self.builder.open();
        let value = self.constant_term(steps)?;
        let mut value = self.bound(value)?;
        let mut then = self.builder.close();
        self.kept[index].units = Some(std::mem::replace(&mut self.units, turn_units));
        self.count_copy(&value);
        if value.parts().iter().all(|part| part.as_constant().is_some()) {
            self.builder.extend(then);
            return Some(value);
        }
        let varying =
            value.parts_mut().into_iter().zip(registers).filter(|(part, _)| part.as_constant().is_none());
        for (part, register) in varying {
            let source = std::mem::replace(&mut part.operand, Operand::Register(register));
            then.push(Instruction::Assign { target: register, source });
            self.builder.set_bounds(register, self.builder.registers[register.0 as usize].hull(&part.bounds));
        }
        then.push(Instruction::Assign { target: is_missing, source: Bounded::constant(false).operand });
        self.builder.push(Instruction::If { condition: is_missing, then, otherwise: Vec::new() });
        Some(value)
    }

    /// Lowers the table read with this number. If the entry is missing, the routine runs the loop of a function's table,
    /// and defers the point for any other table.
    fn recall(&mut self, number: usize) -> Option<Number> {
        let read = &self.reads[number];
        let was_in_loop = self.is_in_loop;
        let operands = self.attempt(|lowering| {
            lowering.is_in_loop = true;
            lowering.key_and_index(read)
        });
        self.is_in_loop = was_in_loop;
        let Some(operands) = operands else {
            return match read.as_loop() {
                Some(form) => self.written_loop(form),
                None => self.number(read.steps),
            };
        };
        let coverage = self.entry_part(number, EntryPart::Coverage, &operands)?;
        let function = read.as_loop().filter(|_| read.table.kind == TableKind::Function);
        let with_loop = self.attempt(|lowering| {
            let form = function?;
            let has_entry =
                lowering.builder.compare(Comparison::NotEqual, &coverage, &Bounded::constant(NO_ENTRY))?;
            lowering.choice(&has_entry, &mut |lowering, has_entry| {
                if has_entry {
                    lowering.entry(number, &operands, &coverage)
                } else {
                    lowering.written_loop(form)
                }
            })
        });
        with_loop.or_else(|| self.entry(number, &operands, &coverage))
    }

    fn key_and_index(&mut self, read: &TableRead<'_>) -> Option<Vec<Bounded>> {
        let value = |slot: &Option<Slot>| match slot {
            Some(slot) => match self.slots.get(slot.0 as usize)? {
                Some(Number::Integer(value)) => Some(value.clone()),
                _ => None,
            },
            None => Some(Bounded::constant(0)),
        };
        let mut key: Vec<_> = read.key.iter().map(value).collect::<Option<_>>()?;
        let mut index = value(&read.argument)?;
        if let Some((first, end, includes_end)) = read.prefix_range() {
            for start in read.table.terms.header.recurrence.iter().flat_map(|recurrence| &recurrence.starts) {
                self.expression(start)?;
            }
            let first = self.word_term(first.steps())?;
            let end = self.word_term(end.steps())?;
            let before =
                self.builder.binary(BinaryOperator::Subtract, &first, &Bounded::constant(includes_end))?;
            index = self.builder.binary(BinaryOperator::Subtract, &end, &before)?;
            index = self.builder.narrow(&index, RegisterWidth::I64)?;
            if index.bounds.min < 0 {
                index = self.builder.call(Function::Max, &[index, Bounded::constant(0)])?;
            }
            key.push(first);
        }
        let key = key.iter().map(|value| self.builder.narrow(value, RegisterWidth::I128));
        let mut operands: Vec<_> = key.collect::<Option<_>>()?;
        if read.argument.is_some() && index.bounds.width() > RegisterWidth::I64 {
            // A long argument has no entry, and must not defer its point.
            index = self.builder.narrow(&index, RegisterWidth::I128)?;
            index = self.builder.call(Function::Min, &[index, Bounded::constant(i64::MAX)])?;
        }
        operands.push(self.builder.narrow(&index, RegisterWidth::I64)?);
        Some(operands)
    }

    /// Returns the value of an entry, and records its turns and its coverage.
    fn entry(&mut self, number: usize, operands: &[Bounded], coverage: &Bounded) -> Option<Number> {
        let read = &self.reads[number];
        self.count_units(TABLE_READ_UNITS_MAX + 2 * STEP_UNITS);
        let value = if !read.table.may_have_fractions() || !self.expects(Expectation::Short) {
            self.entry_part(number, EntryPart::Integer, operands)?.into()
        } else if self.expects(Expectation::Long) {
            self.real_entry(number, operands)?
        } else {
            Number::Fraction(Fraction {
                numerator: self.entry_part(number, EntryPart::Numerator, operands)?,
                denominator: self.entry_part(number, EntryPart::Denominator, operands)?,
            })
        };
        self.count_copy(&value);
        for (header, _) in read.header_copies() {
            let events = HeaderCoverage::of(header, self.headers);
            for event in [events.reached, events.evaluated].into_iter().filter(|event| !event.is_empty()) {
                let bit =
                    self.builder.call(Function::BitAnd, &[coverage.clone(), Bounded::constant(event.0)])?;
                let has_happened = self.builder.compare(Comparison::NotEqual, &bit, &Bounded::constant(0))?;
                self.only_if(&has_happened, &mut |lowering| lowering.set_flag(event))?;
            }
        }
        if read.as_loop().is_some() && !self.is_in_loop {
            let turns = match read.table.kind {
                TableKind::Prefixes(reducer) if !reducer.stops_early() && !read.table.has_rows => {
                    operands.last()?.clone()
                }
                _ => self.entry_part(number, EntryPart::Turns, operands)?,
            };
            self.observe(&turns)?;
        }
        Some(value)
    }

    /// Reads an entry as a ball. In a scan without real terms the entry must be exact, because the checksum relies on that.
    fn real_entry(&mut self, number: usize, operands: &[Bounded]) -> Option<Number> {
        /// Divisors of the size limit, outside and inside a loop. They leave budget for the operations on a long fraction.
        const SHARES: [u64; 2] = [8, 64];
        let bits = self.exact_bits_max() / SHARES[usize::from(self.is_in_loop)];
        let is_rational = !self.sides.has_reals();
        let part = EntryPart::Ball { exact_bits_max: bits.try_into().ok()?, is_rational };
        let real = Real::rational(
            self.entry_part(number, part, operands)?,
            ExactSize { numerator: bits, denominator: bits },
        );
        self.bound(Number::Real(Real { is_rational, ..real }))
    }

    fn entry_part(&mut self, number: usize, part: EntryPart, operands: &[Bounded]) -> Option<Bounded> {
        let is_truth = self.reads[number].as_loop().is_some_and(|form| !form.is_value());
        let bounds = match part {
            EntryPart::Coverage => IntegerBounds::new(NO_ENTRY, u32::MAX),
            EntryPart::Turns => IntegerBounds::new(0, i64::MAX),
            EntryPart::Ball { .. } => RegisterWidth::I128.bounds(),
            EntryPart::Integer if is_truth => IntegerBounds::boolean(),
            EntryPart::Integer | EntryPart::Numerator => IntegerBounds::unbounded(true),
            EntryPart::Denominator => IntegerBounds::new(1, i128::MAX),
        };
        let operation = Operation::Recall { read: u16::try_from(number).ok()?, part };
        let operands: Vec<_> = operands.iter().collect();
        let is_guessed = matches!(part, EntryPart::Integer | EntryPart::Numerator | EntryPart::Denominator);
        self.builder.compute(operation, &operands, &bounds, is_guessed, RegisterWidth::I128)
    }

    /// Returns the [`PackedEntry`] of a body that is one loop.
    pub(super) fn packed_entry(&mut self, value: &Bounded) -> Option<Bounded> {
        let value = self.builder.narrow(value, RegisterWidth::I64)?;
        let turns = self.last_observed.take()?;
        let mut parts =
            vec![(self.builder.narrow(&turns, RegisterWidth::U32)?, 1_u128 << PackedEntry::TURNS_SHIFT)];
        for (event, flag) in &self.flags {
            parts.push((Bounded::register(*flag, IntegerBounds::boolean(), false), event.0.into()));
        }
        parts.push((Bounded { is_guessed: false, ..value }, 1 << PackedEntry::VALUE_SHIFT));
        parts.into_iter().try_fold(Bounded::constant(0), |sum, (part, weight)| {
            let shifted = self.builder.binary(BinaryOperator::Multiply, &part, &Bounded::constant(weight))?;
            self.builder.binary(BinaryOperator::Add, &sum, &shifted)
        })
    }
}
