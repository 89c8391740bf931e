//! Implements the GPU engine. Its integer-only kernels produce the same bits as the CPU on every vendor's
//! device.
//!
//! [`GpuAdapter`] lists the machine's adapters, and [`GpuEngine`] is an opened adapter that has passed the
//! known-answer tests. The engine's methods block and may be called from several threads.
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
//! define the same names, so the kernels have a single source ([`Variant`]). [`GpuEngine::open`] times both on
//! the adapter and keeps the faster one.
//!
//! Each dispatch is sized from the measured rate to take a tenth of a second, and up to three are in flight, but
//! only one of a scan.
//!
//! # Known-answer tests before the first lease
//!
//! Every kernel must match its CPU reference or GMP, including at the boundaries of its input ranges:
//!
//! | kernel | test input |
//! |---|---|
//! | `word_arithmetic` | every routine of the shared arithmetic on edge cases |
//! | `digit_extraction` | 70 terms from the middle of every series, after 20, 12,345,678 and 10^11 digits |
//! | `residues`, `series_residues` | expressions with every step and two series, modulo primes from 3 to below 2^63 |
//! | `scan` | 130 points of three statements, which call every function of the templates |
//! | `integer_peak` | chains of `a = a * x + b`, whose rate is the baseline for the other kernels |
//!
//! The kernels for long integers ([`GpuCard`]) have no known-answer tests. Instead, the CPU checks each of their
//! results modulo a prime.
//!
//! # Checks of each dispatch
//!
//! - Every kernel returns a receipt with the dispatch's serial number and the count of invocations that ran to
//!   their end (`receipt.rs`). An invocation gets no more work than the software driver lets its loops do.
//! - The CPU evaluates every counterexample.
//! - The CPU computes random parts of the dispatches again, for a hundredth of the GPU's time (`sample.rs`).
//!
//! # Failures
//!
//! A wrong answer, a missing receipt, a lost device, a failed allocation, a rejected kernel or a dispatch that
//! takes over two minutes puts the engine permanently out of service. All later calls fail, and the worker
//! computes on the CPU. [`GpuError::is_transient`] returns whether reopening the device is worth trying.

mod adapter;
mod cards;
mod deadline;
mod device;
pub mod diagnosis;
mod digit_extraction;
mod environment;
pub mod estimates;
mod fault;
mod kernel;
mod kinds;
mod known_answers;
mod long;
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
pub mod word_arithmetic;

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use arithmetic::control::Control;
use device::Device;
use digit_extraction::ExtractionPacing;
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
pub use fault::GpuError;
pub use kernel::KernelKey;
pub use long::{EngineLoan, GpuCard};
pub use peak::{
    IntegerPeak, multiplications_per_long_product, multiplications_per_product, multiplications_per_term,
};
pub use receipt::ReceiptFault;
pub use scan::{GpuAccelerator, LaneSchedule, RunForm, ScanShader};
pub use shader::{Shader, Variant, WORKGROUP_INVOCATIONS};
pub use slurm::SlurmCardsError;

/// An opened GPU that has passed the known-answer tests.
#[derive(Debug)]
pub struct GpuEngine {
    device: Device,
    extraction_pacing: Mutex<ExtractionPacing>,
    residue_paces: Mutex<ResiduePaces>,
    long: LongState,
    scan_kernels: ScanKernels,
    sampler: Sampler,
    bit_flip: bool,
}

impl GpuEngine {
    /// Opens an adapter with the variant that is fastest on it, which takes about half a second to measure. If a
    /// driver bug makes that variant fail the known-answer tests, the other one is used.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if no variant works.
    pub fn open(adapter: &GpuAdapter) -> Result<Self, GpuError> {
        let mut engines = Vec::new();
        let mut first_error = None;
        for variant in adapter.variants() {
            match Self::untested(adapter, *variant) {
                Ok(engine) => engines.push(engine),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        for engine in variant_choice::fastest_first(engines)? {
            match engine.tested_within(deadline::OPEN_TIMEOUT) {
                Ok(engine) => return Ok(engine),
                Err(error @ GpuError::SlowCompiler { .. }) => return Err(error),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(first_error.unwrap_or(GpuError::NoAdapter(Vec::new())))
    }

    /// Opens an adapter with the given variant.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the adapter does not support the variant or fails a known-answer test.
    pub fn open_variant(adapter: &GpuAdapter, variant: Variant) -> Result<Self, GpuError> {
        Self::open_within(adapter, variant, deadline::OPEN_TIMEOUT)
    }

    /// Like [`GpuEngine::open_variant`], with an explicit time limit.
    ///
    /// # Errors
    /// Also returns [`GpuError::SlowCompiler`] if `limit` expires.
    pub fn open_within(adapter: &GpuAdapter, variant: Variant, limit: Duration) -> Result<Self, GpuError> {
        Self::untested(adapter, variant)?.tested_within(limit)
    }

    /// Opens an adapter that simulates a fault, without the known-answer tests. Used to test the checks of each
    /// dispatch.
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

    /// Opens an adapter without the known-answer tests, for tests and benchmarks of single kernels.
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
            sampler: Sampler::default(),
            bit_flip: false,
        }
    }

    /// Returns the engine if it passes the known-answer tests within `limit`.
    fn tested_within(self, limit: Duration) -> Result<Self, GpuError> {
        let fail = self.device.fail_handle();
        let name = self.device_name().to_owned();
        let check = move || self.check_known_answers().map(|()| self);
        // On a timeout, marking the device as failed stops the abandoned thread from compiling the next
        // kernel.
        deadline::compile_with_timeout(limit, &name, "its kernels", check).map_err(fail)?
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
        control.check()?;
        self.device.check().map_err(|_| GpuError::OutOfService { device: self.device_name().to_owned() })?;
        kinds::run(self, task, control)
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
