//! Translates the `with` of a reducer. Nothing bounds its variables, so their width is guessed.

use expression::Recurrence;

use super::Lowering;
use crate::routine::{builder::Bounded, code::Register};

impl Lowering<'_> {
    /// Returns a register for each variable, set to the variable's initial value.
    pub(super) fn start_recurrence(&mut self, recurrence: &Recurrence) -> Option<Vec<Register>> {
        self.builder.has_guess = true;
        let mut states = Vec::new();
        for start in &recurrence.starts {
            let start = self.expression(start)?;
            let state =
                self.builder.new_register(self.builder.guessed_width.max(start.bounds.width()).bounds());
            self.builder.assign(state, &start)?;
            states.push(state);
        }
        Some(states)
    }

    /// Computes the variables' next values, and lowers `body` with them in scope. Assigns them to `states` afterwards.
    pub(super) fn step_recurrence(
        &mut self,
        recurrence: &Recurrence,
        states: &[Register],
        body: &mut dyn FnMut(&mut Self) -> Option<()>,
    ) -> Option<()> {
        let outer = self.slots.len();
        let bounds: Vec<_> =
            states.iter().map(|state| self.builder.registers[state.0 as usize].clone()).collect();
        self.slots.extend(
            states
                .iter()
                .zip(&bounds)
                .map(|(state, bounds)| Some(Bounded::register(*state, bounds.clone(), true).into())),
        );
        let mut nexts = Vec::new();
        for (next, bounds) in recurrence.nexts.iter().zip(&bounds) {
            let next = self.expression(next)?;
            let next = self.builder.narrow(&next, bounds.width())?;
            self.count_step(next.bounds.bits())?;
            // The value is copied, because it may be another variable's register, which is overwritten first.
            let copy = self.builder.new_register(next.bounds.clone());
            self.builder.assign(copy, &next)?;
            nexts.push(Bounded::register(copy, next.bounds, next.is_guessed));
        }
        self.slots.truncate(outer);
        self.slots.extend(nexts.iter().map(|next| Some(next.clone().into())));
        body(self)?;
        self.slots.truncate(outer);
        states.iter().zip(&nexts).try_for_each(|(state, next)| self.builder.assign(*state, next))
    }
}
