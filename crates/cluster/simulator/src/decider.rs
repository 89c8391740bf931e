//! Extends the driver's [`Decider`] by the places at which the simulator's tests plant further bugs.

use driver::Decider;
use record::{
    ledger::Entry,
    state::{RuleViolation, State},
};
use vote::Machine;
use wire::{ballot::Ballot, bundle::BundleItem};

/// A [`Decider`] that a simulated world can run. The defaults are what the real coordinator does.
pub trait SimDecider: Decider {
    /// Announces ballots that arrived under one signature, before each is passed to [`Decider::handle`].
    fn on_bundle(&mut self, _ballots: &[BundleItem<Ballot>]) {}

    /// Applies an entry to the state of a follower. See [`State::apply`].
    fn apply(&self, state: &mut State, entry: &Entry) -> Vec<RuleViolation> {
        state.apply(entry)
    }
}

impl SimDecider for Machine {}
