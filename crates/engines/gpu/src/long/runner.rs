//! Submits the passes of operations on long integers.
//!
//! A submission holds as many dispatches as take a tenth of a second at the measured pace, and a pass that takes longer
//! is cut. The next submission begins only once the receipt has counted every invocation of this one.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Mutex, MutexGuard, OnceLock, PoisonError},
    time::Instant,
};

use arithmetic::{
    card::{CardOperation, CardProgress},
    control::Cancelled,
};

use super::{
    memory::{self, LongMemory, MemorySizes, SLOT_WORDS, SLOTS},
    passes::{KernelPass, PassPlanner},
};
use crate::{
    device::{Device, DeviceDrill},
    fault::GpuError,
    kernel::KernelKey,
    pace::Pace,
    receipt::RECEIPT_BYTES,
};

const _: () = assert!(cfg!(target_endian = "little"), "words are copied to the card as they are");

/// The name of the kernels in messages.
pub(super) const KERNELS_NAME: &str = "long integers";
/// Enough for the summaries of an operation.
const READBACK_BYTES_MIN: u64 = 64 * 1024;

/// What the computations on one device share.
#[derive(Debug, Default)]
pub(super) struct LongKernels {
    layout: OnceLock<wgpu::BindGroupLayout>,
    pipelines: Mutex<BTreeMap<KernelKey, wgpu::ComputePipeline>>,
    pace: Mutex<Pace>,
}

impl LongKernels {
    fn layout(&self, device: &Device) -> &wgpu::BindGroupLayout {
        self.layout.get_or_init(|| memory::layout(device))
    }

    /// Compiles a kernel at its first use.
    fn pipeline(&self, device: &Device, kernel: KernelKey) -> Result<wgpu::ComputePipeline, GpuError> {
        let mut pipelines = self.pipelines.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(pipeline) = pipelines.get(&kernel) {
            return Ok(pipeline.clone());
        }
        let pipeline = device.compile(kernel, self.layout(device))?;
        pipelines.insert(kernel, pipeline.clone());
        Ok(pipeline)
    }

    /// Compiles all kernels for long integers, so that a compiler that fails costs no finished work.
    pub(super) fn compile_all(&self, device: &Device) -> Result<(), GpuError> {
        let mut own =
            KernelKey::all().into_iter().filter(|kernel| kernel.shader().name().starts_with("long_"));
        own.try_for_each(|kernel| self.pipeline(device, kernel).map(drop))
    }

    fn pace(&self) -> MutexGuard<'_, Pace> {
        self.pace.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Allocates memory for products of `product_words`, or the largest below that which the card gives.
    pub(super) fn allocate(&self, device: &Device, product_words: u64, bytes_max: u64) -> Option<LongMemory> {
        MemorySizes::choices(device, product_words, bytes_max)
            .find_map(|sizes| LongMemory::allocate(device, self.layout(device), sizes))
    }

    /// See [`arithmetic::card::LongCard::run`].
    pub(super) fn run(
        &self,
        device: &Device,
        memory: &mut LongMemory,
        operations: &[CardOperation],
        reads: &[Range<u32>],
        progress: CardProgress<'_>,
    ) -> Result<Vec<Vec<u32>>, GpuError> {
        device.check()?;
        let plans: Vec<_> = operations.iter().map(|operation| plan(operation, memory.sizes)).collect();
        let total_cost =
            plans.iter().flatten().map(|pass| u64::from(pass.groups[0]) * u64::from(row_cost(pass))).sum();
        let mut run = LongRun {
            device,
            kernels: self,
            memory,
            progress,
            dispatches: Vec::new(),
            pending_cost: 0,
            finished_cost: 0,
            total_cost,
        };
        for (operation, passes) in operations.iter().zip(&plans) {
            if let CardOperation::Write { address, words } = operation {
                run.write(*address, words)?;
            }
            for pass in passes {
                run.add(pass)?;
            }
        }
        run.submit(reads)
    }
}

fn plan(operation: &CardOperation, sizes: MemorySizes) -> Vec<KernelPass> {
    let mut planner = PassPlanner { passes: Vec::new(), transform_words: sizes.transform_words };
    match operation {
        CardOperation::Write { .. } => {}
        CardOperation::Products { factors, sums } => planner.products(factors, sums),
        CardOperation::Sum { addends, result } => planner.sum(addends, *result),
        CardOperation::Polynomial { coefficients, result } => planner.polynomial(*coefficients, *result),
        CardOperation::Decimals { fractions, result } => planner.decimals(*fractions, *result),
        CardOperation::Summary { number, plan, result } => planner.summary(*number, *plan, *result),
    }
    planner.passes
}

/// The cost of the workgroups of a pass that share their x.
fn row_cost(pass: &KernelPass) -> u32 {
    (pass.cost * pass.groups[1] * pass.groups[2]).max(1)
}

/// A part of a pass.
struct LongDispatch<'r> {
    pass: &'r KernelPass,
    pipeline: wgpu::ComputePipeline,
    rows: Range<u32>,
}

struct LongRun<'r> {
    device: &'r Device,
    kernels: &'r LongKernels,
    memory: &'r mut LongMemory,
    progress: CardProgress<'r>,
    /// The dispatches of the next submission, and their cost.
    dispatches: Vec<LongDispatch<'r>>,
    pending_cost: u32,
    finished_cost: u64,
    total_cost: u64,
}

impl<'r> LongRun<'r> {
    fn write(&mut self, address: u32, words: &[u32]) -> Result<(), GpuError> {
        // A write comes before all dispatches of its submission.
        if !self.dispatches.is_empty() {
            self.submit(&[])?;
        }
        self.device.queue().write_buffer(
            &self.memory.numbers,
            4 * u64::from(address),
            bytemuck::cast_slice(words),
        );
        Ok(())
    }

    fn add(&mut self, pass: &'r KernelPass) -> Result<(), GpuError> {
        let pipeline = self.kernels.pipeline(self.device, pass.kernel)?;
        let rows_max = self.device.workgroups_max();
        let mut first = 0;
        while first < pass.groups[0] {
            let affordable = self.kernels.pace().items().saturating_sub(self.pending_cost) / row_cost(pass);
            if (affordable == 0 && !self.dispatches.is_empty()) || self.dispatches.len() + 1 == SLOTS {
                self.submit(&[])?;
                continue;
            }
            let rows = affordable.clamp(1, rows_max).min(pass.groups[0] - first);
            self.dispatches.push(LongDispatch {
                pass,
                pipeline: pipeline.clone(),
                rows: first..first + rows,
            });
            self.pending_cost += rows * row_cost(pass);
            first += rows;
        }
        Ok(())
    }

    /// Runs the pending dispatches, checks their receipt, and returns the words at `reads`.
    fn submit(&mut self, reads: &[Range<u32>]) -> Result<Vec<Vec<u32>>, GpuError> {
        if !(self.progress)(1000 * self.finished_cost / self.total_cost.max(1)) {
            return Err(Cancelled.into());
        }
        let device = self.device;
        let read_bytes: u64 = reads.iter().map(|range| 4 * range.len() as u64).sum();
        let readback = self.readback(read_bytes + RECEIPT_BYTES);
        let memory = &*self.memory;
        let mut encoder = device.gpu().create_command_encoder(&wgpu::CommandEncoderDescriptor::default());
        encoder.clear_buffer(&memory.receipt, 0, None);
        let mut parameters = vec![0; SLOT_WORDS];
        let invocations = self.record(&mut encoder, &mut parameters);
        let ticket = device.ticket(invocations);
        let parameters: &mut [u8] = bytemuck::cast_slice_mut(&mut parameters);
        let ticket_bytes = ticket.to_bytes();
        parameters[..ticket_bytes.len()].copy_from_slice(&ticket_bytes);
        device.queue().write_buffer(&memory.parameters, 0, parameters);
        if self.dispatches.is_empty() {
            // No kernel signs, so a copy of the serial number shows that the commands ran.
            encoder.copy_buffer_to_buffer(&memory.parameters, 0, &memory.receipt, 0, 4);
        }
        let mut offset = 0;
        for range in reads {
            let bytes = 4 * range.len() as u64;
            encoder.copy_buffer_to_buffer(
                &memory.numbers,
                4 * u64::from(range.start),
                &readback,
                offset,
                bytes,
            );
            offset += bytes;
        }
        encoder.copy_buffer_to_buffer(&memory.receipt, 0, &readback, offset, RECEIPT_BYTES);

        let started = Instant::now();
        let slice = readback.slice(..read_bytes + RECEIPT_BYTES);
        let submission = device.submit(encoder, KERNELS_NAME, ticket, &slice)?;
        let view = device.wait_for(&submission, &slice)?;
        self.kernels.pace().record(self.pending_cost, started.elapsed());
        self.finished_cost += u64::from(std::mem::take(&mut self.pending_cost));
        self.dispatches.clear();

        let mut rest = &view[..];
        let mut all = Vec::new();
        for range in reads {
            let (bytes, later) = rest.split_at(4 * range.len());
            rest = later;
            let mut words = bytemuck::pod_collect_to_vec(bytes);
            if let Some(DeviceDrill::WrongOutput(change)) = device.drill {
                change(&mut words);
            }
            all.push(words);
        }
        drop(view);
        readback.unmap();
        // A reset may have changed the words while they were read.
        device.check()?;
        Ok(all)
    }

    /// Records the pending dispatches, appends their slots to `parameters`, and counts their invocations.
    fn record(&self, encoder: &mut wgpu::CommandEncoder, parameters: &mut Vec<u32>) -> u64 {
        if self.dispatches.is_empty() {
            return 0;
        }
        let mut invocations = 0;
        let mut commands = encoder.begin_compute_pass(&wgpu::ComputePassDescriptor::default());
        for LongDispatch { pass, pipeline, rows } in &self.dispatches {
            let slot = parameters.len();
            pass.work.encode(rows.start, parameters);
            parameters.resize(slot + SLOT_WORDS, 0);
            let [_, batches, primes] = pass.groups;
            commands.set_pipeline(pipeline);
            commands.set_bind_group(
                0,
                &self.memory.bind_group,
                &[u32::try_from(4 * slot).unwrap_or(u32::MAX)],
            );
            commands.dispatch_workgroups(rows.end - rows.start, batches, primes);
            invocations +=
                rows.len() as u64 * u64::from(batches * primes * pass.kernel.shader().invocations());
        }
        invocations
    }

    fn readback(&mut self, bytes: u64) -> wgpu::Buffer {
        let usage = wgpu::BufferUsages::MAP_READ | wgpu::BufferUsages::COPY_DST;
        self.memory.readback.take_if(|buffer| buffer.size() < bytes);
        self.memory
            .readback
            .get_or_insert_with(|| self.device.buffer(bytes.max(READBACK_BYTES_MIN), usage))
            .clone()
    }
}
