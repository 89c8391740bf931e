//! Wraps an opened GPU. Caches compiled kernels, reuses buffers and records the device's first failure.
//!
//! A kernel reads one buffer and writes another. [`Device::launch`] submits a dispatch and returns
//! immediately, so several can be in flight. [`Device::read_output`] waits for one and returns its output. The
//! output is filled with [`SENTINEL`] before each dispatch, which exposes any element that the kernel did not
//! write. An output counts only with its receipt ([`super::receipt`]).

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU32, Ordering},
        mpsc,
    },
    thread,
};

use super::{
    adapter::GpuAdapter,
    fault::GpuError,
    gentle,
    kernel::{KernelKey, ZERO_WORKGROUP_MEMORY},
    receipt::{self, ALIGNMENT_BYTES, RECEIPT_BYTES, TICKET_BYTES, Ticket},
    shader::{Shader, Variant, WORKGROUP_INVOCATIONS},
    watch::{DriverCall, STACK_BYTES, rules},
};

/// The value that fills an output buffer before the kernel runs.
pub const SENTINEL: u32 = 0xa5c3_5a3c;
/// The number of workgroups in a dispatch that an adapter must offer to be opened.
pub(super) const WORKGROUPS_MIN: u32 = 1024;
/// The maximum number of buffer sets cached for reuse.
const FREE_BUFFERS_MAX: usize = 16;
/// The workgroup memory that an adapter must offer to be opened, which is the baseline of WebGPU and Vulkan. The sieve of
/// a scan needs all of it.
const WORKGROUP_STORAGE_BYTES: u32 = 16 << 10;
/// The binding of [`DispatchSetup::memory`].
const MEMORY_BINDING: u32 = 2;
pub(super) const COLUMNS_BINDING: u32 = 3;
const COMPILER_THREAD: &str = "compiler";

/// The checks that naga adds to every kernel. They leave out its 64-bit counter in each loop, which costs a tenth of
/// the instructions and prevents unrolling. Every loop of a kernel must therefore end by itself.
pub const RUNTIME_CHECKS: wgpu::ShaderRuntimeChecks =
    wgpu::ShaderRuntimeChecks { force_loop_bounding: false, ..wgpu::ShaderRuntimeChecks::checked() };

/// A fault of a driver or a card that a device simulates, to test the checks against it.
#[derive(Debug, Clone, Copy)]
pub enum DeviceDrill {
    /// The commands of the submission with this serial number are left out, and success is reported. Serial
    /// numbers count from 1.
    SkippedSubmission(u32),
    /// The card is so slow that a dispatch of a scan has a budget of only this many steps.
    DispatchSteps(u64),
    /// This function changes the output of every dispatch, after its receipt was checked.
    WrongOutput(fn(&mut [u32])),
    /// Changes the card's table of primes.
    WrongPrimes(fn(&mut [u32])),
    /// The driver compiles each shader as if it had the second text in place of the first.
    WrongCode(&'static str, &'static str),
}

/// An opened GPU.
#[derive(Debug)]
pub(super) struct Device {
    gpu: wgpu::Device,
    queue: wgpu::Queue,
    name: String,
    variant: Variant,
    layout: wgpu::BindGroupLayout,
    kernels: Mutex<BTreeMap<KernelKey, wgpu::ComputePipeline>>,
    free_buffers: Mutex<Vec<DispatchBuffers>>,
    fault: Arc<Mutex<Option<GpuError>>>,
    /// The number of submissions so far.
    submissions: AtomicU32,
    pub(super) drill: Option<DeviceDrill>,
}

impl Drop for Device {
    /// When the last handle of a queue goes, wgpu waits for the card, and aborts the process if the driver then lacks memory. So
    /// the queue of a failing card stays until the process ends.
    fn drop(&mut self) {
        let poll = std::panic::AssertUnwindSafe(|| self.gpu.poll(wgpu::PollType::Poll).is_ok());
        let is_sound = self.check().is_ok() && std::panic::catch_unwind(poll).unwrap_or(false);
        if !is_sound {
            std::mem::forget(self.queue.clone());
        }
    }
}

/// The buffers of one dispatch. They may be larger than the dispatch needs.
#[derive(Debug)]
struct DispatchBuffers {
    /// The kernel's input, then the ticket.
    input: wgpu::Buffer,
    /// The kernel's output, then the receipt.
    output: wgpu::Buffer,
    readback: wgpu::Buffer,
}

/// How a dispatch of a screening or of a sieve differs from others.
#[derive(Debug, Clone, Copy)]
pub(super) struct DispatchSetup<'a> {
    /// The value that fills the output before the kernel runs.
    pub(super) blank: u32,
    /// A buffer that outlives the dispatch, for a kernel with the layout [`Device::layout_with_memory`].
    pub(super) memory: Option<(&'a wgpu::BindGroupLayout, &'a wgpu::Buffer)>,
    /// The columns of running sums, for a kernel with the layout [`Device::layout_with_columns`].
    pub(super) columns: Option<(&'a wgpu::BindGroupLayout, &'a wgpu::Buffer)>,
}

/// A submitted dispatch whose output has not been read yet.
#[derive(Debug)]
pub(super) struct PendingDispatch {
    buffers: DispatchBuffers,
    submission: PendingSubmission,
    output_bytes: u64,
}

/// Submitted commands, whose readback buffer is mapped once they complete.
#[derive(Debug)]
pub(super) struct PendingSubmission {
    index: wgpu::SubmissionIndex,
    mapped: mpsc::Receiver<Result<(), wgpu::BufferAsyncError>>,
    kernel: &'static str,
    ticket: Ticket,
}

impl Device {
    /// Opens an adapter with its maximum limits, for one kernel variant and with further `features`.
    ///
    /// # Errors
    /// Returns [`GpuError::Unusable`], [`GpuError::OutOfMemory`] or [`GpuError::Limit`].
    pub(super) fn open(
        adapter: &GpuAdapter,
        variant: Variant,
        features: wgpu::Features,
    ) -> Result<Self, GpuError> {
        let _call = DriverCall::begin();
        let name = adapter.device_name();
        let limits = adapter.wgpu().limits();
        check_limits(&name, &limits)?;
        let descriptor = wgpu::DeviceDescriptor {
            label: Some("quorate"),
            required_features: variant.features() | features,
            required_limits: limits,
            // The default takes memory in blocks of 128 MiB, which a busy card may not have.
            memory_hints: wgpu::MemoryHints::MemoryUsage,
            ..wgpu::DeviceDescriptor::default()
        };
        let (device, queue) =
            pollster::block_on(adapter.wgpu().request_device(&descriptor)).map_err(|error| {
                match error.to_string() {
                    reason if is_lack_of_memory(&reason) => GpuError::OutOfMemory { device: name.clone() },
                    reason => GpuError::Unusable { device: name.clone(), reason },
                }
            })?;
        let fault = Arc::new(Mutex::new(None));
        install_error_callbacks(&device, &name, &fault);
        let layout = bind_group_layout(&device, &[]);
        Ok(Self {
            gpu: device,
            queue,
            name,
            variant,
            layout,
            kernels: Mutex::default(),
            free_buffers: Mutex::default(),
            fault,
            submissions: AtomicU32::new(0),
            drill: None,
        })
    }

    /// Returns the name of this card and its driver.
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn variant(&self) -> Variant {
        self.variant
    }

    /// Returns the maximum number of workgroups in one dispatch.
    pub(super) fn workgroups_max(&self) -> u32 {
        self.gpu.limits().max_compute_workgroups_per_dimension
    }

    /// Checks that no failure has been recorded.
    ///
    /// # Errors
    /// Returns the first recorded failure.
    pub(super) fn check(&self) -> Result<(), GpuError> {
        let fault = self.fault.lock().unwrap_or_else(PoisonError::into_inner);
        fault.clone().map_or(Ok(()), Err)
    }

    /// Records `error` unless a failure is already recorded. Returns the first failure.
    pub(super) fn fail(&self, error: GpuError) -> GpuError {
        self.fault.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(error).clone()
    }

    /// Records that the CPU found another result than a kernel. Returns the first failure.
    pub(super) fn mismatch(&self, shader: Shader, difference: String) -> GpuError {
        self.fail(GpuError::Mismatch { device: self.name.clone(), kernel: shader.name(), difference })
    }

    /// Puts the device back in service after a [`GpuError::Mismatch`], which a screening wants to repeat.
    pub(super) fn forget_mismatch(&self) {
        let mut fault = self.fault.lock().unwrap_or_else(PoisonError::into_inner);
        fault.take_if(|error| matches!(error, GpuError::Mismatch { .. }));
    }

    /// Destroys the device. Later calls fail as they would on a lost device.
    pub(super) fn destroy(&self) {
        self.gpu.destroy();
        // wgpu reports this loss only at a poll, and calls new kernels invalid until then.
        let _ = self.gpu.poll(wgpu::PollType::Poll);
    }

    /// Submits a dispatch of `workgroups` workgroups. The length of `input` and `output_bytes` must be
    /// nonzero multiples of 4.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub(super) fn launch(
        &self,
        kernel: KernelKey,
        input: &[u8],
        output_bytes: u64,
        workgroups: u32,
    ) -> Result<PendingDispatch, GpuError> {
        self.check()?;
        let setup = DispatchSetup { blank: SENTINEL, memory: None, columns: None };
        self.launch_with(setup, &self.kernel(kernel)?, kernel.shader.name(), input, output_bytes, workgroups)
    }

    /// Like [`Device::launch`], for a compiled kernel whose name in messages is `kernel`.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub(super) fn launch_with(
        &self,
        setup: DispatchSetup<'_>,
        pipeline: &wgpu::ComputePipeline,
        kernel: &'static str,
        input: &[u8],
        output_bytes: u64,
        workgroups: u32,
    ) -> Result<PendingDispatch, GpuError> {
        self.check()?;
        let _call = DriverCall::begin();
        let ticket = self.ticket(u64::from(workgroups) * u64::from(WORKGROUP_INVOCATIONS));
        let ticket_offset = (input.len() as u64).next_multiple_of(ALIGNMENT_BYTES);
        let receipt_offset = output_bytes.next_multiple_of(ALIGNMENT_BYTES);
        let readback_bytes = readback_bytes(output_bytes);
        let buffers = self.acquire_buffers(ticket_offset + TICKET_BYTES, readback_bytes);
        // One write carries both, so the ticket cannot arrive without the input.
        let mut input_and_ticket = input.to_vec();
        input_and_ticket.resize(to_usize(ticket_offset), 0);
        input_and_ticket.extend(ticket.to_bytes());
        self.queue.write_buffer(&buffers.input, 0, &input_and_ticket);
        let mut blank = setup.blank.to_le_bytes().repeat(to_usize(output_bytes / 4));
        blank.resize(to_usize(readback_bytes), 0);
        self.queue.write_buffer(&buffers.output, 0, &blank);
        let mut entries = vec![
            buffer_binding(0, &buffers.input, input.len() as u64),
            buffer_binding(1, &buffers.output, output_bytes),
            receipt::ticket_binding(&buffers.input, ticket_offset),
            receipt::receipt_binding(&buffers.output, receipt_offset),
        ];
        entries.extend(setup.memory.map(|(_, buffer)| buffer_binding(MEMORY_BINDING, buffer, buffer.size())));
        entries
            .extend(setup.columns.map(|(_, buffer)| buffer_binding(COLUMNS_BINDING, buffer, buffer.size())));
        let bind_group = self.gpu.create_bind_group(&wgpu::BindGroupDescriptor {
            label: None,
            layout: setup.columns.or(setup.memory).map_or(&self.layout, |(layout, _)| layout),
            entries: &entries,
        });
        let mut encoder = self.gpu.create_command_encoder(&wgpu::CommandEncoderDescriptor::default());
        {
            let mut pass = encoder.begin_compute_pass(&wgpu::ComputePassDescriptor::default());
            pass.set_pipeline(pipeline);
            pass.set_bind_group(0, &bind_group, &[]);
            pass.dispatch_workgroups(workgroups, 1, 1);
        }
        encoder.copy_buffer_to_buffer(&buffers.output, 0, &buffers.readback, 0, readback_bytes);
        let submission =
            self.submit(encoder.finish(), kernel, ticket, &buffers.readback.slice(..readback_bytes))?;
        Ok(PendingDispatch { buffers, submission, output_bytes })
    }

    /// Returns the ticket for the next submission.
    pub(super) fn ticket(&self, invocations: u64) -> Ticket {
        let serial = self.submissions.fetch_add(1, Ordering::Relaxed) % u32::MAX + 1;
        Ticket { serial, invocations }
    }

    /// Submits commands that fill `readback` with their output, and its last bytes with the receipt.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub(super) fn submit(
        &self,
        commands: wgpu::CommandBuffer,
        kernel: &'static str,
        ticket: Ticket,
        readback: &wgpu::BufferSlice<'_>,
    ) -> Result<PendingSubmission, GpuError> {
        self.check()?;
        let is_skipped =
            matches!(self.drill, Some(DeviceDrill::SkippedSubmission(serial)) if serial == ticket.serial);
        let submit = || {
            let index = self.queue.submit((!is_skipped).then_some(commands));
            // If wgpu has reported why it refused the commands, that reason comes first.
            self.check()?;
            let reason = || "it did not accept a submission".to_owned();
            index.ok_or_else(|| self.fail(GpuError::Lost { device: self.name.clone(), reason: reason() }))
        };
        let index = if rules().is_gentle {
            gentle::in_turn(|| {
                let index = submit()?;
                self.poll(&index).map(|()| index)
            })?
        } else {
            submit()?
        };
        let (sender, mapped) = mpsc::sync_channel(1);
        readback.map_async(wgpu::MapMode::Read, move |result| {
            // The receiver may have been dropped.
            let _ = sender.send(result);
        });
        Ok(PendingSubmission { index, mapped, kernel, ticket })
    }

    /// Waits for a dispatch and returns its output as 32-bit words.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub(super) fn read_output(&self, pending: PendingDispatch) -> Result<Vec<u32>, GpuError> {
        let _call = DriverCall::begin();
        let PendingDispatch { buffers, submission, output_bytes } = pending;
        let view = self.wait_for(&submission, &buffers.readback.slice(..readback_bytes(output_bytes)))?;
        let (chunks, _) = view[..to_usize(output_bytes)].as_chunks::<4>();
        let mut words: Vec<u32> = chunks.iter().map(|bytes| u32::from_le_bytes(*bytes)).collect();
        if let Some(DeviceDrill::WrongOutput(change)) = self.drill {
            change(&mut words);
        }
        drop(view);
        buffers.readback.unmap();
        // A reset may have changed the output while it was read.
        self.check()?;
        let mut free_buffers = self.free_buffers.lock().unwrap_or_else(PoisonError::into_inner);
        if free_buffers.len() < FREE_BUFFERS_MAX {
            free_buffers.push(buffers);
        }
        Ok(words)
    }

    /// Waits until a submission completes, checks its receipt, and returns the contents of `readback`.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub(super) fn wait_for(
        &self,
        submission: &PendingSubmission,
        readback: &wgpu::BufferSlice<'_>,
    ) -> Result<wgpu::BufferView, GpuError> {
        self.poll(&submission.index)?;
        let lost = |reason: String| self.fail(GpuError::Lost { device: self.name.clone(), reason });
        match submission.mapped.recv_timeout(rules().timeout) {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return Err(lost(error.to_string())),
            Err(_) => return Err(lost("its output never arrived".to_owned())),
        }
        let view = readback.get_mapped_range().map_err(|error| lost(error.to_string()))?;
        let receipt = &view[view.len().saturating_sub(to_usize(RECEIPT_BYTES))..];
        submission.ticket.check(receipt).map_err(|fault| {
            self.fail(GpuError::Incomplete { device: self.name.clone(), kernel: submission.kernel, fault })
        })?;
        Ok(view)
    }

    /// Waits until a submission completes. wgpu panics if the driver reports an error meanwhile.
    fn poll(&self, index: &wgpu::SubmissionIndex) -> Result<(), GpuError> {
        let timeout = rules().timeout;
        // Polling a lost device frees its buffers, which another thread may still be reading.
        self.check()?;
        let polled = self
            .gpu
            .poll(wgpu::PollType::Wait { submission_index: Some(index.clone()), timeout: Some(timeout) });
        self.check()?;
        let Err(error) = polled else { return Ok(()) };
        let device = self.name.clone();
        Err(self.fail(match error {
            wgpu::PollError::Timeout => GpuError::Stalled { device, waited_s: timeout.as_secs() },
            // The device was lost in the meantime and never accepted the submission. Only browsers cannot wait.
            wgpu::PollError::WrongSubmissionIndex(..) | wgpu::PollError::CantWait => {
                GpuError::Lost { device, reason: error.to_string() }
            }
        }))
    }

    pub(super) fn gpu(&self) -> &wgpu::Device {
        &self.gpu
    }

    pub(super) fn queue(&self) -> &wgpu::Queue {
        &self.queue
    }

    /// Returns the layout of a kernel that reads one buffer and writes another.
    pub(super) fn layout(&self) -> &wgpu::BindGroupLayout {
        &self.layout
    }

    /// Returns [`Device::layout`] with a third buffer.
    pub(super) fn layout_with_memory(&self, is_read_only: bool) -> wgpu::BindGroupLayout {
        bind_group_layout(&self.gpu, &[storage_entry(MEMORY_BINDING, is_read_only)])
    }

    /// Returns [`Device::layout`] with the columns of running sums, and perhaps a memory to read. Returns `None` if the
    /// adapter cannot bind so many buffers.
    pub(super) fn layout_with_columns(&self, has_memory: bool) -> Option<wgpu::BindGroupLayout> {
        let memory = has_memory.then(|| storage_entry(MEMORY_BINDING, true));
        let further: Vec<_> = memory.into_iter().chain([storage_entry(COLUMNS_BINDING, false)]).collect();
        // The input, the output and the receipt are the others.
        let fits = further.len() + 3 <= self.gpu.limits().max_storage_buffers_per_shader_stage as usize;
        fits.then(|| bind_group_layout(&self.gpu, &further))
    }

    pub(super) fn buffer(&self, size: u64, usage: wgpu::BufferUsages) -> wgpu::Buffer {
        self.gpu.create_buffer(&wgpu::BufferDescriptor {
            label: None,
            size,
            usage,
            mapped_at_creation: false,
        })
    }

    /// Returns the kernel's pipeline, compiling it on first use.
    fn kernel(&self, name: KernelKey) -> Result<wgpu::ComputePipeline, GpuError> {
        let mut kernels = self.kernels.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(pipeline) = kernels.get(&name) {
            return Ok(pipeline.clone());
        }
        let pipeline = self.compile(name, &self.layout)?;
        kernels.insert(name, pipeline.clone());
        Ok(pipeline)
    }

    /// Compiles a kernel for the given bind group layout.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub(super) fn compile(
        &self,
        name: KernelKey,
        layout: &wgpu::BindGroupLayout,
    ) -> Result<wgpu::ComputePipeline, GpuError> {
        self.compile_source(name.shader.name(), name.shader.source(self.variant), name.overrides(), layout)
    }

    /// Like [`Device::compile`], for any source.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub(super) fn compile_source(
        &self,
        label: &'static str,
        source: String,
        constants: Vec<(&'static str, f64)>,
        layout: &wgpu::BindGroupLayout,
    ) -> Result<wgpu::ComputePipeline, GpuError> {
        self.check()?;
        let source = match self.drill {
            Some(DeviceDrill::WrongCode(right, wrong)) => source.replace(right, wrong),
            _ => source,
        };
        (rules().on_compiling)(true);
        let _call = DriverCall::begin_compilation();
        let compiling = thread::Builder::new()
            .name(COMPILER_THREAD.to_owned())
            .stack_size(STACK_BYTES)
            .spawn(self.compiler(label, source, constants, layout));
        let unusable = |reason: String| self.fail(GpuError::Unusable { device: self.name.clone(), reason });
        let compiled = compiling.map_err(|error| unusable(error.to_string()))?.join();
        let pipeline = compiled.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        self.check()?;
        (rules().on_compiling)(false);
        Ok(pipeline)
    }

    /// Returns the work of a compiling thread.
    fn compiler(
        &self,
        label: &'static str,
        source: String,
        constants: Vec<(&'static str, f64)>,
        layout: &wgpu::BindGroupLayout,
    ) -> impl FnOnce() -> wgpu::ComputePipeline + Send + use<> {
        let layout = self.gpu.create_pipeline_layout(&wgpu::PipelineLayoutDescriptor {
            label: None,
            bind_group_layouts: &[Some(layout)],
            immediate_size: 0,
        });
        let gpu = self.gpu.clone();
        move || {
            let descriptor = wgpu::ShaderModuleDescriptor {
                label: Some(label),
                source: wgpu::ShaderSource::Wgsl(source.into()),
            };
            // SAFETY: every loop ends. Those in `shaders/` run to a bound that the host sets, and those of a generated
            // shader also stop at their budget of steps.
            let module = unsafe { gpu.create_shader_module_trusted(descriptor, RUNTIME_CHECKS) };
            gpu.create_compute_pipeline(&wgpu::ComputePipelineDescriptor {
                label: Some(label),
                layout: Some(&layout),
                module: &module,
                entry_point: Some("main"),
                compilation_options: wgpu::PipelineCompilationOptions {
                    constants: &constants,
                    zero_initialize_workgroup_memory: ZERO_WORKGROUP_MEMORY,
                },
                cache: None,
            })
        }
    }

    /// Reuses cached buffers if they are large enough, and otherwise allocates new ones.
    fn acquire_buffers(&self, input_bytes: u64, output_bytes: u64) -> DispatchBuffers {
        let mut free_buffers = self.free_buffers.lock().unwrap_or_else(PoisonError::into_inner);
        let fits = |buffers: &DispatchBuffers| {
            buffers.input.size() >= input_bytes && buffers.output.size() >= output_bytes
        };
        if let Some(index) = free_buffers.iter().position(fits) {
            return free_buffers.swap_remove(index);
        }
        let storage = wgpu::BufferUsages::STORAGE | wgpu::BufferUsages::COPY_DST;
        DispatchBuffers {
            input: self.buffer(input_bytes, storage | wgpu::BufferUsages::UNIFORM),
            output: self.buffer(output_bytes, storage | wgpu::BufferUsages::COPY_SRC),
            readback: self.buffer(output_bytes, wgpu::BufferUsages::COPY_DST | wgpu::BufferUsages::MAP_READ),
        }
    }
}

/// Returns the size of an output with the receipt behind it.
fn readback_bytes(output_bytes: u64) -> u64 {
    output_bytes.next_multiple_of(ALIGNMENT_BYTES) + RECEIPT_BYTES
}

/// Converts the size of a buffer, which fits in memory.
fn to_usize(size: u64) -> usize {
    usize::try_from(size).unwrap_or(usize::MAX)
}

/// Rejects an adapter whose limits are too low, so that the user gets a clear error instead of a failing
/// kernel. WebGPU's baseline limits are more than enough.
fn check_limits(device: &str, limits: &wgpu::Limits) -> Result<(), GpuError> {
    let needs = [
        (
            "maxComputeInvocationsPerWorkgroup",
            limits.max_compute_invocations_per_workgroup,
            WORKGROUP_INVOCATIONS,
        ),
        ("maxComputeWorkgroupSizeX", limits.max_compute_workgroup_size_x, WORKGROUP_INVOCATIONS),
        (
            "maxComputeWorkgroupStorageSize",
            limits.max_compute_workgroup_storage_size,
            WORKGROUP_STORAGE_BYTES,
        ),
        ("maxStorageBuffersPerShaderStage", limits.max_storage_buffers_per_shader_stage, 4),
        ("maxComputeWorkgroupsPerDimension", limits.max_compute_workgroups_per_dimension, WORKGROUPS_MIN),
    ];
    for (limit, offered, needed) in needs {
        if offered < needed {
            let offered = offered.into();
            let needed = needed.into();
            return Err(GpuError::Limit { device: device.to_owned(), limit, offered, needed });
        }
    }
    Ok(())
}

/// Installs callbacks that record the device's first failure.
fn install_error_callbacks(device: &wgpu::Device, name: &str, fault: &Arc<Mutex<Option<GpuError>>>) {
    let record = |fault: &Mutex<Option<GpuError>>, error: GpuError| {
        fault.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(error);
    };
    let shared_fault = Arc::clone(fault);
    let device_name = name.to_owned();
    device.set_device_lost_callback(move |reason, message| {
        let reason = if message.is_empty() { format!("{reason:?}") } else { message };
        let device = device_name.clone();
        // wgpu gives a device up after any error of its driver, and calls this on the thread that has met the error.
        let error = if is_lack_of_memory(&reason) {
            GpuError::OutOfMemory { device }
        } else if thread::current().name() == Some(COMPILER_THREAD) {
            GpuError::Invalid { device, reason }
        } else {
            GpuError::Lost { device, reason }
        };
        record(&shared_fault, error);
    });
    let shared_fault = Arc::clone(fault);
    let device_name = name.to_owned();
    device.on_uncaptured_error(Arc::new(move |error: wgpu::Error| {
        let device = device_name.clone();
        let error = match error {
            wgpu::Error::OutOfMemory { .. } => GpuError::OutOfMemory { device },
            other => GpuError::Invalid { device, reason: one_line(&other.to_string()) },
        };
        record(&shared_fault, error);
    }));
}

/// wgpu tells why a device does not open, or is lost, only as text.
fn is_lack_of_memory(reason: &str) -> bool {
    reason.contains("Not enough memory") || reason.contains("Out of memory")
}

/// Collapses wgpu's multi-line error messages.
fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the layout with an input, an output, the ticket, the receipt and `further` entries.
fn bind_group_layout(gpu: &wgpu::Device, further: &[wgpu::BindGroupLayoutEntry]) -> wgpu::BindGroupLayout {
    let entries =
        [&[storage_entry(0, true), storage_entry(1, false)], further, &receipt::layout_entries()].concat();
    gpu.create_bind_group_layout(&wgpu::BindGroupLayoutDescriptor { label: None, entries: &entries })
}

fn storage_entry(binding: u32, read_only: bool) -> wgpu::BindGroupLayoutEntry {
    wgpu::BindGroupLayoutEntry {
        binding,
        visibility: wgpu::ShaderStages::COMPUTE,
        ty: wgpu::BindingType::Buffer {
            ty: wgpu::BufferBindingType::Storage { read_only },
            has_dynamic_offset: false,
            min_binding_size: None,
        },
        count: None,
    }
}

fn buffer_binding(binding: u32, buffer: &wgpu::Buffer, bytes: u64) -> wgpu::BindGroupEntry<'_> {
    let resource = wgpu::BindingResource::Buffer(wgpu::BufferBinding {
        buffer,
        offset: 0,
        size: std::num::NonZeroU64::new(bytes),
    });
    wgpu::BindGroupEntry { binding, resource }
}
