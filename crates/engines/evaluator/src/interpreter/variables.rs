//! Holds the values of variables, by their slots.
//!
//! A function's parameters may take slots that its caller uses. A binding therefore saves the value that it hides, and
//! restores it at its end. So a call takes no time for the variables that it does not bind.

use expression::Slot;

use crate::{
    budget::work::{EvalStop, malformed},
    values::value::StackValue,
};

#[derive(Debug)]
pub(crate) struct Variables<'s> {
    /// The constants of a scan. They are the values of the first slots, unless a binding hides them.
    constants: &'s [StackValue],
    slots: Vec<Option<StackValue>>,
    hidden: Vec<HiddenValue>,
    /// The running sums that have no value, each with the stop of an evaluation that reads it.
    stops: Vec<(Slot, EvalStop)>,
}

#[derive(Debug)]
struct HiddenValue {
    index: usize,
    value: Option<StackValue>,
}

impl<'s> Variables<'s> {
    /// The values of `point` take the slots after the constants.
    pub(crate) fn new(constants: &'s [StackValue], point: &[i128]) -> Self {
        let point = point.iter().map(|value| Some(StackValue::Word(*value)));
        Self {
            constants,
            slots: constants.iter().map(|_| None).chain(point).collect(),
            hidden: Vec::new(),
            stops: Vec::new(),
        }
    }

    #[inline]
    pub(crate) fn get(&self, slot: Slot) -> Option<&StackValue> {
        let index = slot.0 as usize;
        self.slots.get(index)?.as_ref().or_else(|| self.constants.get(index))
    }

    /// Returns `None` unless [`Self::bind`] has given `slot` a value.
    #[inline]
    pub(crate) fn get_mut(&mut self, slot: Slot) -> Option<&mut StackValue> {
        self.slots.get_mut(slot.0 as usize)?.as_mut()
    }

    pub(crate) fn bind(&mut self, slot: Slot, value: StackValue) {
        let index = slot.0 as usize;
        if index >= self.slots.len() {
            self.slots.resize(index + 1, None);
        }
        self.hidden.push(HiddenValue { index, value: self.slots[index].replace(value) });
    }

    /// Gives `slot` a value without a binding, so [`Self::unbind`] does not remove it.
    pub(crate) fn set(&mut self, slot: Slot, value: StackValue) {
        let index = slot.0 as usize;
        if index >= self.slots.len() {
            self.slots.resize(index + 1, None);
        }
        self.slots[index] = Some(value);
    }

    pub(crate) fn set_stop(&mut self, slot: Slot, stop: EvalStop) {
        self.stops.push((slot, stop));
    }

    /// Returns why `slot` has no value.
    #[cold]
    pub(crate) fn stop(&self, slot: Slot) -> EvalStop {
        self.stops.iter().find(|(other, _)| *other == slot).map_or_else(malformed, |(_, stop)| stop.clone())
    }

    /// Returns the first `count` slots as they were when only the first `bindings` bindings existed.
    pub(crate) fn values_at(&self, bindings: usize, count: usize) -> Vec<Option<&StackValue>> {
        let mut values: Vec<_> = (0..).map(Slot).take(count).map(|slot| self.get(slot)).collect();
        for hidden in self.hidden.iter().skip(bindings).rev().filter(|hidden| hidden.index < count) {
            values[hidden.index] = hidden.value.as_ref();
        }
        values
    }

    /// Ends the latest binding, and returns its value.
    pub(super) fn unbind(&mut self) -> Option<StackValue> {
        let HiddenValue { index, value } = self.hidden.pop()?;
        std::mem::replace(&mut self.slots[index], value)
    }

    pub(super) fn bindings(&self) -> usize {
        self.hidden.len()
    }

    /// Returns the values of all bindings, hidden or not.
    pub(crate) fn values(&self) -> impl Iterator<Item = &StackValue> {
        self.slots.iter().chain(self.hidden.iter().map(|hidden| &hidden.value)).flatten()
    }
}
