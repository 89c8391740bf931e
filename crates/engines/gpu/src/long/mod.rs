//! Runs the operations of [`arithmetic::card`] with the kernels `long_*`.
//!
//! A computation has one buffer for its numbers and one for transforms (`memory.rs`), so all its dispatches share one
//! bind group. `passes.rs` chooses the kernels for an operation, and `runner.rs` submits them.

mod memory;
mod passes;
mod primes;
mod runner;

use std::{
    ops::Range,
    sync::{Arc, Mutex, PoisonError},
};

use arithmetic::card::{CardError, CardOperation, CardProgress, CardRoom, CardSpan, LongCard, ProductSum};

pub(crate) use self::runner::KERNELS_NAME;
use self::{
    memory::{LongMemory, MemorySizes},
    runner::LongKernels,
};
use crate::{GpuEngine, adapter::GpuAdapter, fault::GpuError, vulkan};

/// The memory that one computation takes of a card that does not tell how much it may have.
const UNKNOWN_SPARE_BYTES: u64 = 1 << 30;

/// A device's state for long integers.
#[derive(Debug, Default)]
pub(super) struct LongState {
    kernels: LongKernels,
    /// The memory of [`GpuEngine::long_product`].
    product_memory: Mutex<Option<LongMemory>>,
}

/// Holds the long integers of one computation on a GPU. If it stops, [`GpuEngine::first_fault`] has the cause.
#[derive(Debug)]
pub struct GpuCard {
    engine: Arc<GpuEngine>,
    /// The most memory that the computation may take of the card.
    spare_bytes: u64,
    memory: Option<LongMemory>,
}

impl GpuCard {
    pub fn new(engine: Arc<GpuEngine>, spare_bytes: u64) -> Self {
        Self { engine, spare_bytes, memory: None }
    }

    /// Returns the most memory that any card allocates for products of `product_words`.
    pub fn bytes_max(product_words: u64) -> u64 {
        MemorySizes::largest(product_words).filter(|_| product_words > 0).map_or(0, MemorySizes::bytes)
    }

    /// Returns the memory that [`LongCard::reserve`] has allocated.
    pub fn allocated_bytes(&self) -> u64 {
        self.memory.as_ref().map_or(0, |memory| memory.sizes.bytes())
    }

    /// Returns the error for [`LongCard::reject`].
    pub fn rejection(device: &str) -> GpuError {
        GpuError::Mismatch {
            device: device.to_owned(),
            kernel: KERNELS_NAME,
            difference: "two results failed their check".to_owned(),
        }
    }
}

impl LongCard for GpuCard {
    fn reserve(&mut self, product_words: u64) -> CardRoom {
        let GpuEngine { device, long, .. } = &*self.engine;
        self.memory = None;
        if product_words > 0 && device.check().is_ok() {
            self.memory = long.kernels.allocate(device, product_words, self.spare_bytes);
        }
        self.memory.as_ref().map_or_default(|memory| memory.sizes.room)
    }

    fn run(
        &mut self,
        operations: &[CardOperation],
        reads: &[Range<u32>],
        progress: CardProgress<'_>,
    ) -> Result<Vec<Vec<u32>>, CardError> {
        let memory = self.memory.as_mut().ok_or(CardError::Stopped)?;
        self.engine.run_long(memory, operations, reads, progress).map_err(|_| CardError::Stopped)
    }

    fn reject(&mut self) {
        self.engine.device.fail(Self::rejection(self.engine.device_name()));
    }
}

impl GpuAdapter {
    /// Returns whether the card's buffers are in the machine's memory.
    pub fn shares_memory(&self) -> bool {
        matches!(self.info().device_type, wgpu::DeviceType::IntegratedGpu | wgpu::DeviceType::Cpu)
    }

    /// Returns the memory that the device allows one computation for long integers: three quarters of what is free on the
    /// card. Beyond that, a driver may move buffers elsewhere. If the card [shares the machine's](Self::shares_memory), the
    /// caller must also bound this by what the machine can spare.
    pub fn spare_bytes(&self) -> u64 {
        let is_told = self.shares_memory() || self.info().device_type == wgpu::DeviceType::DiscreteGpu;
        if let Some(memory) = vulkan::memory(self.wgpu()).filter(|_| is_told) {
            return memory.free_bytes.unwrap_or(memory.total_bytes) / 4 * 3;
        }
        // wgpu does not pass on Metal's recommended working set. On Apple's own chips, that exceeds half of the memory.
        let is_apple_silicon = cfg!(all(target_os = "macos", target_arch = "aarch64"));
        let machine = system::machine::memory().filter(|_| is_apple_silicon);
        machine.map_or(UNKNOWN_SPARE_BYTES, |machine| machine.installed_bytes / 2)
    }
}

impl GpuEngine {
    fn run_long(
        &self,
        memory: &mut LongMemory,
        operations: &[CardOperation],
        reads: &[Range<u32>],
        progress: CardProgress<'_>,
    ) -> Result<Vec<Vec<u32>>, GpuError> {
        let mut all = self.long.kernels.run(&self.device, memory, operations, reads, progress)?;
        if self.bit_flip {
            for words in &mut all {
                let middle = words.len() / 2;
                words[middle] ^= 1;
            }
        }
        Ok(all)
    }

    /// Returns the most 64-bit words of a product of [`GpuEngine::long_product`], or `None` if the adapter's limits are
    /// too low for the kernels.
    pub fn product_words_max(&self) -> Option<usize> {
        let sizes = MemorySizes::choices(&self.device, u32::MAX.into(), u64::MAX).next()?;
        Some(sizes.room.product_words as usize / 2)
    }

    /// Copies two numbers without signs to the card, and returns their unchecked product, for tests and measurements.
    /// Words are least significant first. Returns `None` if the product does not fit.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub fn long_product(&self, a: &[u64], b: &[u64]) -> Result<Option<Vec<u64>>, GpuError> {
        let Ok(words) = u32::try_from(2 * (a.len() + b.len())) else { return Ok(None) };
        let fits = |memory: &LongMemory| memory.sizes.room.product_words >= words;
        let mut memory = self.long.product_memory.lock().unwrap_or_else(PoisonError::into_inner);
        if !memory.as_ref().is_some_and(fits) {
            *memory = None;
            *memory = self.long.kernels.allocate(&self.device, words.into(), u64::MAX).filter(fits);
        }
        let Some(memory) = memory.as_mut().filter(|_| !a.is_empty() && !b.is_empty()) else {
            return Ok(None);
        };
        self.product_in(memory, a, b).map(Some)
    }

    /// Like [`GpuEngine::long_product`], with as many passes as a far longer product has.
    pub(crate) fn product_in_short_passes(&self, a: &[u64], b: &[u64]) -> Result<Vec<u64>, GpuError> {
        let device = self.device_name().to_owned();
        if self.product_words_max().is_none() {
            return Err(GpuError::Invalid {
                device,
                reason: "its limits are too low for long integers".to_owned(),
            });
        }
        let words = 2 * (a.len() + b.len()) as u64;
        let memory = self.long.kernels.allocate(&self.device, words, u64::MAX);
        let memory = memory.filter(|memory| u64::from(memory.sizes.room.product_words) >= words);
        let mut memory = memory.ok_or(GpuError::OutOfMemory { device })?;
        memory.has_short_passes = true;
        self.product_in(&mut memory, a, b)
    }

    fn product_in(&self, memory: &mut LongMemory, a: &[u64], b: &[u64]) -> Result<Vec<u64>, GpuError> {
        let words = u32::try_from(2 * (a.len() + b.len())).expect("the product fits the memory");
        let stride = words.next_multiple_of(4);
        let span =
            |index: u32, words| CardSpan { address: index * stride, stride, words, count: 1, padding: 0 };
        let a_words = u32::try_from(2 * a.len()).unwrap_or(words);
        let operations = [
            CardOperation::Write { address: stride, words: bytemuck::cast_slice(a).to_vec() },
            CardOperation::Write { address: 2 * stride, words: bytemuck::cast_slice(b).to_vec() },
            CardOperation::Products {
                factors: vec![span(1, a_words), span(2, words - a_words)],
                sums: vec![ProductSum { result: span(0, words), pairs: vec![[0, 1]] }],
            },
        ];
        let read = self.run_long(memory, &operations, std::slice::from_ref(&(0..words)), &|_| true)?;
        let mut product: Vec<u64> = bytemuck::pod_collect_to_vec(&read[0]);
        // The card takes a top bit for a sign, and so its factor for too small by a unit above its width.
        for (factor, other) in [(a, b), (b, a)] {
            if factor[factor.len() - 1] >> 63 == 1 {
                add(&mut product[factor.len()..], other);
            }
        }
        Ok(product)
    }
}

fn add(sum: &mut [u64], addend: &[u64]) {
    let mut carry = false;
    for (word, other) in sum.iter_mut().zip(addend) {
        (*word, carry) = word.carrying_add(*other, carry);
    }
}
