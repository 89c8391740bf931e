//! Defines the rounds of one kernel of jobs.

use std::fmt;

use crate::{GpuEngine, fault::GpuError, screening::operands::OperandStream};

/// What every round of a kernel has.
#[derive(Debug)]
pub(super) struct KernelWork {
    pub(super) name: &'static str,
    /// In all copies.
    pub(super) operations: usize,
    pub(super) operation: &'static str,
    /// Result `i` comes from invocation `i % lanes` of a workgroup. 0 if invocations share their results.
    pub(super) lanes: u32,
    /// The number of results in one copy.
    pub(super) results: usize,
}

/// Draws a round's operands from a stream, and computes its results.
pub(super) trait KernelRounds: fmt::Debug + Send + Sync {
    fn work(&self) -> KernelWork;

    /// Returns why the card cannot run the kernel, if it cannot.
    fn obstacle(&self, _engine: &GpuEngine) -> Option<&'static str> {
        None
    }

    /// Computes one copy of the results on the CPU.
    fn reference(&self, random: &mut OperandStream) -> Option<Vec<u64>>;

    /// Computes one or more copies on the card, and returns one after the other.
    fn run(&self, engine: &GpuEngine, random: &mut OperandStream) -> Result<Vec<u64>, GpuError>;
}
