//! Abstracts over the vote's state machine, so that a wrapper can stand in for it.
//!
//! The only wrappers are in the simulator's tests, which plant bugs to check that the invariants detect them.

use vote::{Input, Machine, Output, Rejected};

/// Turns inputs into outputs, as [`Machine`] does.
pub trait Decider {
    /// See [`Machine::handle`].
    ///
    /// # Errors
    /// Fails if the input is invalid.
    fn handle(&mut self, input: Input, now_ms: u64) -> Result<(), Rejected>;
    /// See [`Machine::handle_timeout`].
    fn handle_timeout(&mut self, now_ms: u64);
    /// See [`Machine::next_timeout_ms`].
    fn next_timeout_ms(&self) -> Option<u64>;
    /// See [`Machine::poll_output`].
    fn poll_output(&mut self) -> Option<Output>;
    fn machine(&self) -> &Machine;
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
