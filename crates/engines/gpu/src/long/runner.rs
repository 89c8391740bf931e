//! Submits the passes of operations on long integers.
//!
//! A submission holds as many dispatches as take a tenth of a second at the measured pace, and a pass that takes longer
//! is cut. The host records the next submission while the card works, and submits it once the receipt has counted every
//! invocation of this one.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Mutex, MutexGuard, OnceLock, PoisonError},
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
    device::{Device, DeviceDrill, PendingSubmission},
    fault::GpuError,
    gentle::Stopwatch,
    kernel::KernelKey,
    pace::Pace,
    receipt::RECEIPT_BYTES,
    watch::DriverCall,
};

const _: () = assert!(cfg!(target_endian = "little"), "words are copied to the card as they are");

/// The name of the kernels in messages.
pub(crate) const KERNELS_NAME: &str = "long integers";
/// Enough for the summaries of an operation.
const READBACK_BYTES_MIN: u64 = 64 * 1024;

/// An idle card gets its first dispatches as soon as they cost this much. That keeps the fastest card busy for longer
/// than a round trip takes.
const EARLY_COST_MIN: u32 = 1 << 21;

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
        let plans: Vec<_> = operations.iter().map(|operation| plan(operation, memory)).collect();
        let total_cost =
            plans.iter().flatten().map(|pass| u64::from(pass.groups[0]) * u64::from(row_cost(pass))).sum();
        let mut run = LongRun {
            device,
            kernels: self,
            memory,
            progress,
            dispatches: Vec::new(),
            pending_cost: 0,
            running: None,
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
        run.submit(reads)?;
        run.finish(reads)
    }
}

fn plan(operation: &CardOperation, memory: &LongMemory) -> Vec<KernelPass> {
    let mut planner = PassPlanner {
        passes: Vec::new(),
        transform_words: memory.sizes.transform_words,
        has_short_passes: memory.has_short_passes,
    };
    match operation {
        CardOperation::Write { .. } => {}
        CardOperation::Products { factors, sums } => planner.products(factors, sums),
        CardOperation::Sums(sums) => planner.sums(sums),
        CardOperation::Polynomials(polynomials) => planner.polynomials(polynomials),
        CardOperation::Decimals { fractions, result } => planner.decimals(*fractions, *result),
        CardOperation::Summaries { numbers, plan } => planner.summaries(numbers, *plan),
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

struct RunningSubmission {
    submission: PendingSubmission,
    readback: wgpu::Buffer,
    readback_bytes: u64,
    cost: u32,
    stopwatch: Stopwatch,
}

struct LongRun<'r> {
    device: &'r Device,
    kernels: &'r LongKernels,
    memory: &'r mut LongMemory,
    progress: CardProgress<'r>,
    /// The dispatches of the next submission, and their cost.
    dispatches: Vec<LongDispatch<'r>>,
    pending_cost: u32,
    running: Option<RunningSubmission>,
    finished_cost: u64,
    total_cost: u64,
}

impl<'r> LongRun<'r> {
    fn write(&mut self, address: u32, words: &[u32]) -> Result<(), GpuError> {
        // A write comes before all dispatches of its submission.
        if !self.dispatches.is_empty() {
            self.submit(&[])?;
        }
        let _call = DriverCall::begin();
        self.device.queue().write_buffer(
            &self.memory.numbers,
            4 * u64::from(address),
            bytemuck::cast_slice(words),
        );
        Ok(())
    }

    fn add(&mut self, pass: &'r KernelPass) -> Result<(), GpuError> {
        let pipeline = self.kernels.pipeline(self.device, pass.kernel)?;
        if self.running.is_none() && self.pending_cost >= EARLY_COST_MIN {
            self.submit(&[])?;
        }
        let rows_max = self.device.workgroups_max();
        let mut first = 0;
        while first < pass.groups[0] {
            let pace = self.kernels.pace().items();
            let affordable = pace.saturating_sub(self.pending_cost) / row_cost(pass);
            // A pass is not cut to fill up a submission that is half full.
            let rows_wanted = if self.pending_cost >= pace / 2 { pass.groups[0] - first } else { 1 };
            if (affordable < rows_wanted && !self.dispatches.is_empty()) || self.dispatches.len() + 1 == SLOTS
            {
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

    /// Submits the pending dispatches, and the copies of `reads`.
    fn submit(&mut self, reads: &[Range<u32>]) -> Result<(), GpuError> {
        let _call = DriverCall::begin();
        if !(self.progress)(1000 * self.finished_cost / self.total_cost.max(1)) {
            self.finish(&[])?;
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

        let commands = encoder.finish();
        self.finish(&[])?;
        let stopwatch = Stopwatch::start();
        let readback_bytes = read_bytes + RECEIPT_BYTES;
        let submission = device.submit(commands, KERNELS_NAME, ticket, &readback.slice(..readback_bytes))?;
        let cost = std::mem::take(&mut self.pending_cost);
        self.dispatches.clear();
        self.running = Some(RunningSubmission { submission, readback, readback_bytes, cost, stopwatch });
        // A shorter submission is worth more as a measure of the pace for the next one.
        if reads.is_empty() && cost < EARLY_COST_MIN {
            self.finish(&[])?;
        }
        Ok(())
    }

    /// Waits for the running submission, checks its receipt, and returns the words at its `reads`.
    fn finish(&mut self, reads: &[Range<u32>]) -> Result<Vec<Vec<u32>>, GpuError> {
        let Some(RunningSubmission { submission, readback, readback_bytes, cost, stopwatch }) =
            self.running.take()
        else {
            return Ok(Vec::new());
        };
        let _call = DriverCall::begin();
        let device = self.device;
        let view = device.wait_for(&submission, &readback.slice(..readback_bytes))?;
        self.kernels.pace().record(cost, stopwatch.elapsed());
        self.finished_cost += u64::from(cost);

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
