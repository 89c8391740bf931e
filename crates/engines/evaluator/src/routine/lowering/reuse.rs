//! Lets a routine compute no term twice: it keeps the terms that a loop does not change, and reads the tables of its scan.

use expression::{BinaryOperator, Comparison, Form, Function, PostfixStep, Slot, TableKind, TableRead};
use job::expressions::HeaderCoverage;

use super::Lowering;
use crate::{
    routine::{
        bounds::{IntegerBounds, RegisterWidth},
        builder::Bounded,
        code::{EntryPart, Instruction, NO_ENTRY, Operation, PackedEntry, Register},
    },
    words::{STEP_UNITS, TABLE_READ_UNITS_MAX},
};

/// A term that a loop around it does not change.
#[derive(Clone, Copy)]
pub(super) struct KeptTerm {
    steps: *const [PostfixStep],
    is_missing: Register,
    value: Register,
    /// The most work for computing it, apart from its loops. `None` until it is lowered.
    units: Option<u64>,
}

/// Returns whether vectors compute the step about as fast as they would read its result.
fn is_quick(step: &PostfixStep) -> bool {
    use Function as F;
    match step {
        PostfixStep::Call(function) => matches!(
            function,
            F::Abs | F::Min | F::Max | F::Isqrt | F::Floor | F::Ceil | F::BitAnd | F::BitOr | F::BitXor
        ),
        step => !matches!(step, PostfixStep::Form(_)),
    }
}

impl Lowering<'_> {
    /// Lowers a reducer or an iteration.
    pub(super) fn any_loop(&mut self, form: &Form) -> Option<Bounded> {
        match self.reads.iter().position(|read| read.as_loop().is_some_and(|read| std::ptr::eq(read, form))) {
            Some(number) => self.recall(number),
            None => self.written_loop(form),
        }
    }

    fn written_loop(&mut self, form: &Form) -> Option<Bounded> {
        let outer = self.kept.len();
        for steps in if self.keeps_terms { form.invariant_terms(self.slots.len()) } else { Vec::new() } {
            if !steps.iter().all(is_quick) && !self.kept.iter().any(|kept| std::ptr::eq(kept.steps, steps)) {
                let [is_missing, value] =
                    [(); 2].map(|()| self.builder.new_register(IntegerBounds::boolean()));
                self.builder.assign(is_missing, &Bounded::constant(true))?;
                self.builder.assign(value, &Bounded::constant(0))?;
                self.kept.push(KeptTerm { steps, is_missing, value, units: None });
            }
        }
        let result = match form {
            Form::Reduce { reducer, header, body } => self.reduce(*reducer, header, body),
            Form::Iterate { result, start, condition, next } => self.iterate(*result, start, condition, next),
            _ => None,
        };
        for kept in self.kept.split_off(outer) {
            self.count_units(kept.units.unwrap_or(0));
        }
        result
    }

    /// Returns the length of the longest term at the start of `steps` that is kept, or is read from a table and no loop.
    pub(super) fn shared_length(&self, steps: &[PostfixStep]) -> Option<usize> {
        let reads = self.reads.iter().filter(|read| read.as_loop().is_none());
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
    pub(super) fn shared_term(&mut self, steps: &[PostfixStep]) -> Option<Bounded> {
        self.open_terms.push(steps);
        let value = match self.kept.iter().position(|kept| std::ptr::eq(kept.steps, steps)) {
            Some(index) => self.kept_term(index, steps),
            None => self.constant_term(steps),
        };
        self.open_terms.pop();
        value
    }

    /// Reads a term without a form from its table, unless the routine computes it as quickly.
    fn constant_term(&mut self, steps: &[PostfixStep]) -> Option<Bounded> {
        let is_read = |read: &TableRead<'_>| std::ptr::eq(read.steps, steps) && read.as_loop().is_none();
        let Some(number) = self.reads.iter().position(is_read) else { return self.term(steps) };
        let units = self.units;
        let is_quicker = |value: &Bounded| value.as_constant().is_some() || steps.iter().all(is_quick);
        self.attempt(|lowering| lowering.term(steps).filter(is_quicker)).or_else(|| {
            self.units = units;
            self.recall(number)
        })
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

    fn kept_term(&mut self, index: usize, steps: &[PostfixStep]) -> Option<Bounded> {
        let KeptTerm { is_missing, value: register, .. } = self.kept[index];
        let turn_units = std::mem::take(&mut self.units);
        self.builder.open();
        let value = self.constant_term(steps)?;
        let mut then = self.builder.close();
        self.kept[index].units = Some(std::mem::replace(&mut self.units, turn_units));
        if value.as_constant().is_some() {
            self.builder.extend(then);
            return Some(value);
        }
        then.push(Instruction::Assign { target: register, source: value.to_operand()? });
        then.push(Instruction::Assign { target: is_missing, source: Bounded::constant(false).operand });
        self.builder.push(Instruction::If { condition: is_missing, then, otherwise: Vec::new() });
        self.builder.set_bounds(register, self.builder.registers[register.0 as usize].hull(&value.bounds));
        Some(Bounded::register(register, value.bounds, value.is_guessed))
    }

    /// Lowers the read with this number. Where a function has no entry, the routine runs its loop. Any other point without an
    /// entry is deferred.
    fn recall(&mut self, number: usize) -> Option<Bounded> {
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
                None => self.term(read.steps),
            };
        };
        let coverage = self.entry_part(number, EntryPart::Coverage, &operands)?;
        let function = read.as_loop().filter(|_| read.table.kind == TableKind::Function);
        let with_loop = self.attempt(|lowering| {
            let form = function?;
            let has_entry =
                lowering.builder.compare(Comparison::NotEqual, &coverage, &Bounded::constant(NO_ENTRY))?;
            lowering.branch(&has_entry, &mut |lowering, has_entry| {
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
            Some(slot) => self.slots.get(slot.0 as usize)?.clone(),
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
    fn entry(&mut self, number: usize, operands: &[Bounded], coverage: &Bounded) -> Option<Bounded> {
        let read = &self.reads[number];
        self.count_units(TABLE_READ_UNITS_MAX + 2 * STEP_UNITS);
        let value = self.entry_part(number, EntryPart::Integer, operands)?;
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
                TableKind::Prefixes(reducer) if !reducer.stops_early() => operands.last()?.clone(),
                _ => self.entry_part(number, EntryPart::Turns, operands)?,
            };
            self.observe(&turns)?;
        }
        Some(value)
    }

    fn entry_part(&mut self, number: usize, part: EntryPart, operands: &[Bounded]) -> Option<Bounded> {
        let is_truth = self.reads[number].as_loop().is_some_and(|form| !form.is_value());
        let bounds = match part {
            EntryPart::Coverage => IntegerBounds::new(NO_ENTRY, u32::MAX),
            EntryPart::Turns => IntegerBounds::new(0, i64::MAX),
            EntryPart::Integer if is_truth => IntegerBounds::boolean(),
            EntryPart::Integer => IntegerBounds::unbounded(true),
        };
        let operation = Operation::Recall { read: u16::try_from(number).ok()?, part };
        let operands: Vec<_> = operands.iter().collect();
        self.builder.compute(operation, &operands, &bounds, part == EntryPart::Integer, RegisterWidth::I128)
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
