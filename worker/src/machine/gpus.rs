//! Defines the interface to a worker's GPUs. The binary implements it, so the library does not depend on a
//! GPU driver.

use std::{fmt, future::Future, ops::Range, pin::Pin, sync::Arc};

use compute::{
    control::{Cancelled, Control},
    multiplier::Multiplier,
    residues::{HypergeometricSeries, Modulus, RangeResidues},
};
use job::{outcome::Outcome, task::Task};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use wire::message::EngineIntroduction;

/// A GPU's result, with the device name for ballots. `None` if no GPU can do the work.
pub type GpuAnswer<T> = Option<(T, String)>;

/// A background task that runs until it is stopped.
pub type GpuRecovery = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Whether a task's result must be a GPU's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GpuNeed {
    Required,
    /// The GPU leaves a short range to the CPU, instead of compiling a shader for it.
    Optional,
}

/// The GPUs that passed their self-tests.
pub trait Gpus: fmt::Debug + Send + Sync {
    /// Describes the GPUs in service, for the worker's hello.
    fn introductions(&self) -> Vec<EngineIntroduction>;

    /// Computes a task.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    fn run(&self, task: &Task, need: GpuNeed, control: &Control) -> Result<GpuAnswer<Outcome>, Cancelled>;

    /// Sums a range of a series modulo primes, for an audit.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    fn series_residues(
        &self,
        series: &HypergeometricSeries,
        range: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<GpuAnswer<Vec<RangeResidues>>, Cancelled>;

    /// Returns a multiplier of long integers for a CPU computation, with the device name for ballots. Returns
    /// `None` if the CPU is faster.
    fn multiplier(&self) -> GpuAnswer<Arc<dyn Multiplier>>;

    /// Reopens failed GPUs until `stop` is cancelled. Signals `returned` whenever one is back in service.
    fn recover(self: Arc<Self>, returned: mpsc::Sender<()>, stop: CancellationToken) -> GpuRecovery;
}

/// The implementation for a CPU-only worker.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoGpus;

impl Gpus for NoGpus {
    fn introductions(&self) -> Vec<EngineIntroduction> {
        Vec::new()
    }

    fn run(&self, _: &Task, _: GpuNeed, _: &Control) -> Result<GpuAnswer<Outcome>, Cancelled> {
        Ok(None)
    }

    fn series_residues(
        &self,
        _: &HypergeometricSeries,
        _: Range<u64>,
        _: &[Modulus],
        _: &Control,
    ) -> Result<GpuAnswer<Vec<RangeResidues>>, Cancelled> {
        Ok(None)
    }

    fn multiplier(&self) -> GpuAnswer<Arc<dyn Multiplier>> {
        None
    }

    fn recover(self: Arc<Self>, returned: mpsc::Sender<()>, stop: CancellationToken) -> GpuRecovery {
        Box::pin(async move {
            stop.cancelled().await;
            drop(returned);
        })
    }
}
