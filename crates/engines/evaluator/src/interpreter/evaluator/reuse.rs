//! Extends the evaluator so that it computes no term twice: it keeps the terms that a loop does not change, and reads the
//! tables of a scan. Neither costs more work than the term itself.

use std::ops::Range;

use expression::{Form, Slot, TableKind, TableRead};

use super::Evaluator;
use crate::{
    budget::work::EvalStop,
    interpreter::{
        code::InvariantTerm,
        loops::{EndedLoop, LoopResult, count_values},
        tables::ScanTables,
    },
    values::value::StackValue,
    words::{TABLE_READ_UNITS_MAX, TURN_UNITS},
};

/// A larger value is not kept, but computed again in each turn.
const KEPT_BITS_MAX: u64 = 1 << 20;

/// The tables that one point may read.
#[derive(Clone, Copy)]
pub(super) struct PointTables<'a> {
    tables: &'a ScanTables<'a>,
    scale: u64,
}

impl<'a> Evaluator<'a> {
    pub(crate) fn read_tables(&mut self, tables: &'a ScanTables<'a>, point: &[i128]) {
        if !tables.reads.is_empty() {
            self.tables = Some(PointTables { tables, scale: tables.scale(point.iter().copied()) });
        }
    }

    /// Returns the largest number of turns among the inexact table entries that were read.
    pub(crate) fn enclosed_entry_turns(&self) -> Option<u64> {
        self.enclosed_entry_turns
    }

    /// Returns the turns of the latest outermost loop.
    pub(crate) fn last_turns(&self) -> u64 {
        self.last_turns
    }

    pub(super) fn forget(&mut self, numbers: Range<usize>) {
        self.kept.resize(self.kept.len().max(numbers.end), None);
        self.kept[numbers].fill(None);
    }

    /// Pushes the kept value of a term, and returns whether there is one.
    pub(super) fn reuse(&mut self, number: usize) -> Result<bool, EvalStop> {
        match &self.kept[number] {
            None => return Ok(false),
            Some(LoopResult::Truth(truth)) => {
                self.truths.push(*truth);
                self.arithmetic.charge_step()?;
            }
            Some(LoopResult::Value(value)) => {
                let copy = self.arithmetic.copy(value)?;
                self.push(copy)?;
            }
        }
        Ok(true)
    }

    /// Keeps the value of a term that has just been evaluated. An enclosure is kept as a `let` would keep it.
    pub(super) fn keep(&mut self, term: InvariantTerm) -> Result<(), EvalStop> {
        if term.is_boolean {
            self.kept[term.number] = self.truths.last().copied().map(LoopResult::Truth);
            return Ok(());
        }
        let value = self.pop_bound()?;
        self.kept[term.number] =
            (value.held_bits() <= KEPT_BITS_MAX).then(|| LoopResult::Value(value.clone()));
        self.values.push(value);
        Ok(())
    }

    /// Pushes the entry for the read with this number, and returns whether the table has one. For a table of prefixes,
    /// the reducer has already begun, and its bounds are on the stack.
    #[inline(never)]
    pub(super) fn recall(&mut self, number: usize) -> Result<bool, EvalStop> {
        let Some(PointTables { tables, scale }) = self.tables else { return Ok(false) };
        let read = &tables.reads[number];
        let Some((key, index)) = self.entry_of(read) else { return Ok(false) };
        let page = tables.page(number, &key, index, scale)?;
        let Some((value, is_exact)) = page.with_value(index, |value| (value.to_stack(), value.is_exact()))
        else {
            return Ok(false);
        };
        let turns = page.turns(index);
        if !is_exact {
            self.enclosed_entry_turns = self.enclosed_entry_turns.max(Some(turns));
        }
        self.cover(tables.coverage(number, *page.coverage.at(index)));
        self.arithmetic.charge_step()?;
        let units = turns.saturating_mul(TURN_UNITS).min(TABLE_READ_UNITS_MAX);
        self.arithmetic.work.charge(units + if value.is_wide() { 0 } else { value.copy_units() })?;
        if read.is_call() {
            self.values.pop();
        }
        let Some(form) = read.as_loop() else { return self.push(value).map(|()| true) };
        if let (TableKind::Prefixes(_), Form::Reduce { header, .. }) = (read.table.kind, form) {
            self.values.truncate(self.values.len() - 2);
            self.loops.abandon_reducer();
            for _ in header.recurrence.iter().flat_map(|recurrence| &recurrence.starts) {
                self.variables.unbind();
            }
        }
        let result = if form.is_value() {
            LoopResult::Value(self.bindable(value)?)
        } else {
            LoopResult::Truth(matches!(value, StackValue::Word(1)).into())
        };
        self.end_loop(EndedLoop { result, turns }).map(|()| true)
    }

    /// Returns the key and the index of the entry to read, or `None` if one is too large or not an integer.
    fn entry_of(&self, read: &TableRead<'_>) -> Option<(Vec<i128>, u64)> {
        let word = |slot: &Option<Slot>| match slot.map(|slot| self.variables.get(slot)) {
            None => Some(0),
            Some(Some(StackValue::Word(word))) => Some(*word),
            Some(_) => None,
        };
        let mut key: Vec<i128> = read.key.iter().map(word).collect::<Option<_>>()?;
        let mut index = word(&read.argument)?;
        if read.is_call() {
            let StackValue::Word(argument) = self.values.last()? else { return None };
            index = *argument;
        } else if let Some((.., includes_end)) = read.prefix_range() {
            let [.., first @ StackValue::Word(start), end @ StackValue::Word(_)] = &self.values[..] else {
                return None;
            };
            key.push(*start);
            index = count_values(first, end, includes_end).ok()?.into();
        }
        Some((key, u64::try_from(i64::try_from(index).ok()?).ok()?))
    }
}
