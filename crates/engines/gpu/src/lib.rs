//! Implements the GPU engine. Its integer-only kernels produce the same bits as the CPU on every vendor's
//! device.
//!
//! [`GpuAdapter`] lists the machine's adapters, and [`GpuEngine`] is an opened adapter. The engine's methods block
//! and may be called from several threads. A driver may crash or hang in any of them, so a worker calls them in a
//! child process ([`watch`]).
//!
//! # Why the results are the same everywhere
//!
//! Each kernel is a file in `shaders/`, or is generated from the templates there, and has a CPU reference. No kernel
//! of a job uses floats, which a test verifies by inspecting every type in every shader; only [`screening`] has them.
//! Sums wrap, so no result depends on the order in which
//! invocations run.
//!
//! Kernels are written against an unsigned 64-bit word type. `word64_base.wgsl` builds it from two 32-bit
//! limbs and needs only baseline WGSL, while `word64_native.wgsl` uses the adapter's 64-bit integers. Both
//! define the same names, so the kernels have a single source ([`Variant`]). [`GpuEngine::fastest_first`] times both
//! on the adapter.
//!
//! Each dispatch is sized from the measured rate to take a tenth of a second, and up to three are in flight, but
//! only one of a scan.
//!
//! # Known-answer tests
//!
//! Before a [`KernelFamily`] gets work, its kernels must match their CPU reference or GMP, including at the boundaries
//! of their input ranges:
//!
//! | kernel | test input |
//! |---|---|
//! | `word_arithmetic` | every routine of the shared arithmetic on edge cases |
//! | `digit_extraction` | 70 terms from the middle of every series, after 20, 12,345,678 and 10^11 digits |
//! | `residues`, `series_residues` | expressions with every step and two series, modulo primes from 3 to below 2^63 |
//! | `scan` | some hundred points of several statements, which call every function of the templates |
//! | `integer_peak` | chains of `a = a * x + b`, whose rate is the baseline for the other kernels |
//! | `long_*` | products with transforms of one to three passes and with long carries, and 1,000 decimals of pi |
//!
//! # Checks of each dispatch
//!
//! - Every kernel returns a receipt with the dispatch's serial number and the count of invocations that ran to
//!   their end (`receipt.rs`). An invocation gets no more work than the software driver lets its loops do.
//! - The CPU evaluates every counterexample, and checks every result of a [`GpuCard`]: decimals modulo a prime, and
//!   long powers by the method of Gerbicz and Li.
//! - The CPU computes random parts of the dispatches again, for a hundredth of the GPU's time (`sample.rs`).
//!
//! # Failures
//!
//! A wrong answer, a missing receipt, a lost device, a failed allocation, a rejected kernel or a dispatch that
//! times out puts the engine permanently out of service, and all later calls fail. wgpu reports some errors of a
//! driver by a panic.

mod adapter;
mod allotment;
mod cards;
mod device;
pub mod diagnosis;
mod digit_extraction;
mod environment;
pub mod estimates;
mod family;
mod fault;
mod gentle;
mod kernel;
mod kinds;
mod known_answers;
mod long;
mod long_answers;
mod pace;
mod peak;
mod receipt;
mod residues;
mod sample;
mod scan;
mod scan_answers;
pub mod screening;
mod shader;
pub mod shader_cache;
mod slurm;
pub mod translation;
mod variant_choice;
mod vulkan;
pub mod watch;
pub mod word_arithmetic;

use std::{
    sync::{Mutex, OnceLock, PoisonError},
    time::Duration,
};

use arithmetic::control::Control;
use device::Device;
use digit_extraction::ExtractionPacing;
use evaluator::scan::ScanProgress;
use job::{outcome::Outcome, task::Task};
use long::LongState;
use residues::ResiduePaces;
use sample::Sampler;
use scan::ScanKernels;
use wire::domain::Engine;
use word_arithmetic::{WordOperands, WordResults};

pub use adapter::{GpuAdapter, GpuChoice};
pub use cards::CardVendor;
pub use device::{DeviceDrill, SENTINEL};
pub use digit_extraction::sum_in_one_dispatch;
pub use environment::{exit_without_drivers, quiet_drivers};
pub use family::KernelFamily;
pub use fault::GpuError;
pub use kernel::KernelKey;
pub use kinds::with_checkpoints;
pub use long::GpuCard;
pub use peak::{
    IntegerPeak, multiplications_per_long_product, multiplications_per_product, multiplications_per_term,
};
pub use receipt::ReceiptFault;
pub use scan::{ColumnAccess, ColumnUse, GpuAccelerator, LaneSchedule, RunForm, ScanShader, prefix_source};
pub use shader::{Shader, Variant, WORKGROUP_INVOCATIONS};
pub use slurm::SlurmCardsError;

/// An opened GPU.
#[derive(Debug)]
pub struct GpuEngine {
    device: Device,
    extraction_pacing: Mutex<ExtractionPacing>,
    residue_paces: Mutex<ResiduePaces>,
    long: LongState,
    scan_kernels: ScanKernels,
    /// The result of the known-answer tests of wide routines, once one was needed.
    wide_admission: OnceLock<Result<(), GpuError>>,
    /// The same for routines with nearby calls.
    nearby_admission: OnceLock<Result<(), GpuError>>,
    differing: scan::DifferingStatements,
    sampler: Sampler,
    bit_flip: bool,
}

impl GpuEngine {
    /// Opens an adapter with each variant, and returns the engines, the fastest first. The timing takes about half a
    /// second.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if no variant works.
    pub fn fastest_first(adapter: &GpuAdapter) -> Result<Vec<Self>, GpuError> {
        let mut engines = Vec::new();
        let mut first_error = None;
        for variant in adapter.variants() {
            match Self::untested(adapter, *variant) {
                Ok(engine) => engines.push(engine),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        if let Some(error) = first_error.filter(|_| engines.is_empty()) {
            return Err(error);
        }
        let engines = variant_choice::fastest_first(engines)?;
        engines[0].device.check().map(|()| engines)
    }

    /// Opens an adapter that simulates a fault, to test the checks of each dispatch.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the adapter does not support the variant.
    pub fn open_with_drill(
        adapter: &GpuAdapter,
        variant: Variant,
        drill: DeviceDrill,
    ) -> Result<Self, GpuError> {
        let mut engine = Self::untested(adapter, variant)?;
        engine.device.drill = Some(drill);
        Ok(engine)
    }

    /// Opens an adapter. [`GpuEngine::check_known_answers`] tests it.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the adapter does not support the variant.
    pub fn untested(adapter: &GpuAdapter, variant: Variant) -> Result<Self, GpuError> {
        Device::open(adapter, variant, wgpu::Features::empty()).map(Self::on_device)
    }

    fn on_device(device: Device) -> Self {
        Self {
            device,
            extraction_pacing: Mutex::default(),
            residue_paces: Mutex::default(),
            long: LongState::default(),
            scan_kernels: ScanKernels::default(),
            wide_admission: OnceLock::new(),
            nearby_admission: OnceLock::new(),
            differing: scan::DifferingStatements::default(),
            sampler: Sampler::default(),
            bit_flip: false,
        }
    }

    /// Enables a drill that flips one bit of a kernel's result, simulating a fault that the known-answer
    /// tests and the CPU's samples miss.
    #[must_use]
    pub fn with_bit_flip(mut self) -> Self {
        self.bit_flip = true;
        self
    }

    /// Returns the name of this card and its driver ([`GpuAdapter::device_name`]).
    pub fn device_name(&self) -> &str {
        self.device.name()
    }

    pub fn variant(&self) -> Variant {
        self.device.variant()
    }

    /// Returns whether the device has had no failure.
    pub fn in_service(&self) -> bool {
        self.device.check().is_ok()
    }

    /// Returns the device's first failure. A driver may report one while no call waits for it.
    pub fn first_fault(&self) -> Option<GpuError> {
        self.device.check().err()
    }

    pub fn has_kernel(task: &Task) -> bool {
        task.engines().contains(&Engine::Gpu)
    }

    /// # Errors
    /// [`GpuError::NoKernel`] and [`GpuError::Cancelled`] leave the engine usable. After any other error it
    /// is out of service.
    pub fn run(&self, task: &Task, control: &Control) -> Result<Outcome, GpuError> {
        with_checkpoints(task, control, |resumed, save| self.resume(task, resumed, save, control))
    }

    /// Like [`GpuEngine::run`] for a caller that keeps the checkpoints. A scan calls `save` wherever it could resume.
    ///
    /// # Errors
    /// The same as for [`GpuEngine::run`].
    pub fn resume(
        &self,
        task: &Task,
        resumed: ScanProgress,
        save: &mut dyn FnMut(&ScanProgress),
        control: &Control,
    ) -> Result<Outcome, GpuError> {
        control.check()?;
        self.device.check().map_err(|_| GpuError::OutOfService { device: self.device_name().to_owned() })?;
        kinds::run(self, task, resumed, save, control)
    }

    /// Runs every routine of the shared word arithmetic. [`word_arithmetic::word_arithmetic`] is the CPU
    /// reference.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub fn word_arithmetic(&self, operands: &[WordOperands]) -> Result<Vec<WordResults>, GpuError> {
        word_arithmetic::on_gpu(&self.device, operands)
    }

    /// Returns the digit extraction rate so far in terms per second, including the time between dispatches.
    /// Returns `None` before the first dispatch.
    pub fn measured_rate(&self) -> Option<f64> {
        let extraction_pacing = self.extraction_pacing.lock().unwrap_or_else(PoisonError::into_inner);
        let (terms, seconds) = extraction_pacing.measured;
        #[expect(clippy::cast_precision_loss, reason = "the rate is only displayed")]
        let rate = terms as f64 / seconds;
        (terms > 0).then_some(rate)
    }

    /// Destroys the device, as a driver reset would. The engine is then out of service.
    pub fn destroy(&self) {
        self.device.destroy();
    }

    fn pace(&self) -> pace::Pace {
        self.extraction_pacing.lock().unwrap_or_else(PoisonError::into_inner).pace
    }

    fn record_dispatch(&self, terms: u32, elapsed: Duration) {
        let mut extraction_pacing = self.extraction_pacing.lock().unwrap_or_else(PoisonError::into_inner);
        extraction_pacing.pace.record(terms, elapsed);
        extraction_pacing.measured.0 += u64::from(terms);
        extraction_pacing.measured.1 += elapsed.as_secs_f64();
    }
}
