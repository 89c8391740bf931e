//! Who decides: the machine of the vote, or something that stands in front of it.
//!
//! The simulator's tests put a decider with a planted bug here, to see that its invariants find it; nothing else has a
//! second one.

use record::{
    ledger::Entry,
    state::{RuleViolation, State},
};
use vote::{Input, Machine, Output, Rejected};
use wire::{ballot::Ballot, bundle::Said};

/// Takes facts and gives orders, as [`Machine`] does.
pub trait Decider {
    /// See [`Machine::handle`].
    ///
    /// # Errors
    /// [`Rejected`] when the fact cannot be.
    fn handle(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected>;
    /// These ballots have arrived under one signature; each of them comes to [`Decider::handle`] next. The machine takes
    /// each by itself and need not know.
    fn bundle_arrives(&mut self, _ballots: &[Said<Ballot>]) {}
    /// See [`Machine::handle_timeout`].
    fn handle_timeout(&mut self, now_ms: u64);
    /// See [`Machine::next_timeout_ms`].
    fn next_timeout_ms(&self) -> Option<u64>;
    /// See [`Machine::poll_output`].
    fn poll_output(&mut self) -> Option<Output>;
    /// See [`State::apply`].
    fn apply(&self, state: &mut State, entry: &Entry) -> Vec<RuleViolation> {
        state.apply(entry)
    }
    /// The machine itself, to look at.
    fn machine(&self) -> &Machine;
    /// The machine itself, to take over or to record.
    fn machine_mut(&mut self) -> &mut Machine;
}

impl Decider for Machine {
    fn handle(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected> {
        Self::handle(self, input, now_ms)
    }

    fn handle_timeout(&mut self, now_ms: u64) {
        Self::handle_timeout(self, now_ms);
    }

    fn next_timeout_ms(&self) -> Option<u64> {
        Self::next_timeout_ms(self)
    }

    fn poll_output(&mut self) -> Option<Output> {
        Self::poll_output(self)
    }

    fn machine(&self) -> &Machine {
        self
    }

    fn machine_mut(&mut self) -> &mut Machine {
        self
    }
}
