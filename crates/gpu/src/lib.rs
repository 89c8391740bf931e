//! The GPU engine: integer-only kernels whose results are the CPU's, bit for bit, on every vendor's device.
//!
//! [`GpuAdapter`] lists what this machine has, and [`GpuEngine`] is one opened adapter that has proven itself by
//! known answers. It is blocking, and may be called from several threads.
//!
//! # Why the results are the same everywhere
//!
//! A kernel is a file of `shaders/`, and has a twin of the same name on the processor. No kernel has a float, which a
//! test checks by reading every type in every shader. Sums wrap, so no result depends on the order in which
//! invocations run.
//!
//! Kernels are written over an unsigned 64-bit word. `word64_base.wgsl` makes it from two 32-bit limbs and needs
//! nothing beyond the baseline of WGSL; `word64_native.wgsl` is the adapter's own 64-bit integer. Both define the
//! same names, so the kernels above them are one text ([`Variant`]).
//!
//! Dispatches are sized to take a tenth of a second, by the rate of those before, and three are in flight.
//!
//! # What an adapter must show before its first lease
//!
//! Every kernel must give the answers of its twin or of GMP, at the ends of every range:
//!
//! | kernel | what it computes |
//! |---|---|
//! | `word_arithmetic`, `integer_arithmetic` | every routine of the shared arithmetic on edge cases, in each width |
//! | `digit_extraction` | 70 terms from the middle of every series, after 20, 12,345,678 and 10^11 digits |
//! | `residues`, `series_residues` | programs with every step and two series, modulo primes from 3 to below 2^63 |
//! | `range_check` | 130 values at three places of two bodies that use every instruction, in each width |
//! | `integer_peak` | chains of `a = a * x + b`: by its rate the others are measured |
//!
//! The kernels of long products (`product_columns`, `product_rows`, `product_carry`) have no such answers: each of their products is
//! looked at through a prime before it is used.
//!
//! # When something goes wrong
//!
//! A wrong answer, a lost device, missing memory, a refused kernel, and a dispatch that does not end within two
//! minutes take the engine out of service for good: what it is asked afterwards fails, and its worker computes on the
//! processor. [`GpuError::may_pass`] says whether it is worth opening the device again.

mod adapter;
mod deadline;
mod device;
mod digit_extraction;
mod environment;
mod fault;
pub mod integer_arithmetic;
mod known_answers;
mod long_product;
mod pace;
mod peak;
mod range_check;
mod range_check_answers;
mod residues;
mod shader;
pub mod word_arithmetic;

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use compute::{control::Control, range_check::Width};
use job::{outcome::Outcome, task::Task};
use wire::domain::Engine;

use device::Device;
use digit_extraction::Rhythm;
use integer_arithmetic::{IntegerOperands, IntegerResults};
use long_product::Workshop;
use residues::ResiduePaces;
use word_arithmetic::{Operands, Results};

pub use adapter::{GpuAdapter, GpuChoice};
pub use device::SENTINEL;
pub use digit_extraction::sum_in_one_dispatch;
pub use environment::quiet_drivers;
pub use fault::GpuError;
pub use peak::{
    IntegerPeak, multiplications_per_long_product, multiplications_per_product, multiplications_per_term,
};
pub use range_check::{RangeFound, check_in_one_dispatch};
pub use shader::{Shader, Variant, WORKGROUP_INVOCATIONS};

/// One GPU in service.
#[derive(Debug)]
pub struct GpuEngine {
    device: Device,
    rhythm: Mutex<Rhythm>,
    residue_paces: Mutex<ResiduePaces>,
    workshop: Mutex<Option<Workshop>>,
    bit_flip: bool,
}

impl GpuEngine {
    /// Opens an adapter with the best variant that passes the known-answer tests of every kernel. A 64-bit variant that
    /// fails where the base variant passes is a driver's fault that is left behind.
    ///
    /// # Errors
    /// [`GpuError`] where no variant works.
    pub fn open(adapter: &GpuAdapter) -> Result<Self, GpuError> {
        let mut failed = None;
        for variant in adapter.variants() {
            match Self::open_variant(adapter, *variant) {
                Ok(engine) => return Ok(engine),
                Err(error @ GpuError::SlowCompiler { .. }) => return Err(error),
                Err(error) => failed = failed.or(Some(error)),
            }
        }
        Err(failed.unwrap_or(GpuError::NoAdapter))
    }

    /// Opens an adapter with this variant.
    ///
    /// # Errors
    /// [`GpuError`] where the adapter lacks what the variant needs, or fails a known answer.
    pub fn open_variant(adapter: &GpuAdapter, variant: Variant) -> Result<Self, GpuError> {
        Self::open_within(adapter, variant, deadline::OPENING_MAX)
    }

    /// As [`GpuEngine::open_variant`], with another limit on the time.
    ///
    /// # Errors
    /// Also [`GpuError::SlowCompiler`].
    pub fn open_within(adapter: &GpuAdapter, variant: Variant, limit: Duration) -> Result<Self, GpuError> {
        let device = Device::open(adapter, variant)?;
        let (rhythm, residue_paces, workshop) = (Mutex::default(), Mutex::default(), Mutex::default());
        let engine = Self { device, rhythm, residue_paces, workshop, bit_flip: false };
        let fail = engine.device.failer();
        let check = move || engine.check_known_answers().map(|()| engine);
        // The fault keeps the thread that is left behind from compiling the next kernel.
        deadline::within(limit, &adapter.device_name(), "its kernels", check).map_err(fail)?
    }

    /// The same engine with a drill: one bit of a kernel's result is turned after the known answers were right, as by a
    /// fault that comes later.
    #[must_use]
    pub fn with_bit_flip(mut self) -> Self {
        self.bit_flip = true;
        self
    }

    /// Adapter and driver, as they stand in ballots.
    pub fn device_name(&self) -> &str {
        self.device.name()
    }

    /// Which variant of the kernels it runs.
    pub fn variant(&self) -> Variant {
        self.device.variant()
    }

    /// Whether nothing has gone wrong with its device.
    pub fn in_service(&self) -> bool {
        self.device.check().is_ok()
    }

    /// Whether there is a kernel for this task.
    pub fn has_kernel(task: &Task) -> bool {
        task.engines().contains(&Engine::Gpu)
    }

    /// Computes a task.
    ///
    /// # Errors
    /// [`GpuError::NoKernel`] and [`GpuError::Cancelled`] change nothing; after any other the engine is out of service.
    pub fn run(&self, task: &Task, control: &Control) -> Result<Outcome, GpuError> {
        control.check()?;
        self.device.check().map_err(|_| GpuError::OutOfService { device: self.device_name().to_owned() })?;
        match task {
            Task::HexTerms(terms) => Ok(Outcome::HexSum(digit_extraction::sum(self, terms, control)?)),
            Task::Range(piece) => Ok(Outcome::Range(range_check::answer(self, piece, control)?)),
            _ => Err(GpuError::NoKernel),
        }
    }

    /// Computes every routine of the shared arithmetic, as [`word_arithmetic::word_arithmetic`] does on the processor.
    ///
    /// # Errors
    /// Whatever is wrong with the device.
    pub fn word_arithmetic(&self, operands: &[Operands]) -> Result<Vec<Results>, GpuError> {
        word_arithmetic::on_gpu(&self.device, operands)
    }

    /// Computes every routine of the shared wide integers, as [`integer_arithmetic::integer_arithmetic`] does on the
    /// processor.
    ///
    /// # Errors
    /// Whatever is wrong with the device.
    pub fn integer_arithmetic(
        &self,
        operands: &[IntegerOperands],
        width: Width,
    ) -> Result<Vec<IntegerResults>, GpuError> {
        integer_arithmetic::on_gpu(&self.device, operands, width)
    }

    /// Terms of digit extraction per second so far, with the time between dispatches; none before the first.
    pub fn measured_rate(&self) -> Option<f64> {
        let rhythm = self.rhythm.lock().unwrap_or_else(PoisonError::into_inner);
        let (terms, seconds) = rhythm.measured;
        #[expect(clippy::cast_precision_loss, reason = "a rate for people")]
        let rate = terms as f64 / seconds;
        (terms > 0).then_some(rate)
    }

    /// Gives the device back to the driver, as a driver does that resets it; the engine is out of service.
    pub fn destroy(&self) {
        self.device.destroy();
    }

    fn pace(&self) -> pace::Pace {
        self.rhythm.lock().unwrap_or_else(PoisonError::into_inner).pace
    }

    fn learn(&self, terms: u32, elapsed: Duration) {
        let mut rhythm = self.rhythm.lock().unwrap_or_else(PoisonError::into_inner);
        rhythm.pace.learn(terms, elapsed);
        rhythm.measured.0 += u64::from(terms);
        rhythm.measured.1 += elapsed.as_secs_f64();
    }
}
