//! Allocates the buffers of one computation with long integers, within the card's memory and bindings.

use std::num::NonZeroU64;

use arithmetic::card::CardRoom;
use wgpu::{BufferBindingType, BufferUsages};

use super::{
    passes::{TILE_LOG2, TRANSFORMS_MAX, TRANSFORMS_MIN, WORK_WORDS, records_words},
    primes::{POINTS_LOG2_MAX, TABLES},
};
use crate::{
    device::Device,
    receipt::{self, RECEIPT_BYTES},
    shader::Shader,
    watch::DriverCall,
};

/// The distance between the parameters of two dispatches, which satisfies every adapter's alignment.
pub(super) const SLOT_WORDS: usize = 128;
/// The slots of a submission. The first has the ticket.
pub(super) const SLOTS: usize = 512;
/// The ample and the least memory for numbers, counted in products of the greatest length.
const PRODUCTS_HELD: [u64; 2] = [12, 7];
/// Scratch beyond the least saves dispatches, which matters only for short products.
const AMPLE_SCRATCH_WORDS_MAX: u64 = 1 << 24;
/// The kernels tell an index from a negative one by its top bit, and drivers count bytes in 32 bits.
const BUFFER_BYTES_MAX: u64 = 1 << 31;

/// The lengths of a computation's buffers.
#[derive(Debug, Clone, Copy)]
pub(super) struct MemorySizes {
    pub(super) room: CardRoom,
    pub(super) transform_words: u32,
}

fn points_log2_for(product_words: u64) -> u32 {
    product_words.next_power_of_two().ilog2().clamp(TILE_LOG2, POINTS_LOG2_MAX)
}

impl MemorySizes {
    fn new(points_log2: u32, is_ample: bool, buffer_words: u64) -> Option<Self> {
        let [ample, least] = PRODUCTS_HELD.map(|products| products << points_log2);
        let mut memory_words = least;
        let mut transform_words = TRANSFORMS_MIN << points_log2;
        if is_ample {
            memory_words = ample.min(buffer_words).max(least);
            transform_words =
                (TRANSFORMS_MAX << points_log2).min(AMPLE_SCRATCH_WORDS_MAX).max(transform_words);
        }
        let room = CardRoom { memory_words: memory_words.try_into().ok()?, product_words: 1 << points_log2 };
        Some(Self { room, transform_words: transform_words.try_into().ok()? })
    }

    /// Returns the largest of any device's [choices](Self::choices).
    pub(super) fn largest(product_words: u64) -> Option<Self> {
        Self::new(points_log2_for(product_words), true, BUFFER_BYTES_MAX / 4)
    }

    fn scratch_words(self) -> u64 {
        u64::from(self.transform_words) + records_words(self.room.memory_words.into())
    }

    pub(super) fn bytes(self) -> u64 {
        4 * (u64::from(self.room.memory_words) + self.scratch_words())
    }

    /// Lists the sizes that the device allows within `bytes_max`, from those for `product_words` downwards.
    pub(super) fn choices(device: &Device, product_words: u64, bytes_max: u64) -> impl Iterator<Item = Self> {
        let limits = device.gpu().limits();
        let invocations =
            limits.max_compute_invocations_per_workgroup.min(limits.max_compute_workgroup_size_x);
        let is_supported = limits.max_compute_workgroup_storage_size >= 4 << TILE_LOG2
            && invocations >= Shader::LongForward.invocations()
            && limits.max_storage_buffers_per_shader_stage >= 4;
        let buffer_words =
            limits.max_storage_buffer_binding_size.min(limits.max_buffer_size).min(BUFFER_BYTES_MAX) / 4;
        let sizes = move |points_log2: u32, is_ample: bool| {
            let sizes = Self::new(points_log2, is_ample, buffer_words)?;
            let longer_words = u64::from(sizes.room.memory_words).max(sizes.scratch_words());
            (is_supported && longer_words <= buffer_words && sizes.bytes() <= bytes_max).then_some(sizes)
        };
        (TILE_LOG2..=points_log2_for(product_words))
            .rev()
            .flat_map(move |points_log2| [sizes(points_log2, true), sizes(points_log2, false)])
            .flatten()
    }
}

/// The buffers of one computation.
#[derive(Debug)]
pub(super) struct LongMemory {
    pub(super) sizes: MemorySizes,
    /// For the known-answer tests: whether short transforms have three passes too.
    pub(super) has_short_passes: bool,
    pub(super) numbers: wgpu::Buffer,
    pub(super) parameters: wgpu::Buffer,
    /// All dispatches of a submission sign this one receipt.
    pub(super) receipt: wgpu::Buffer,
    /// It grows with the reads.
    pub(super) readback: Option<wgpu::Buffer>,
    pub(super) bind_group: wgpu::BindGroup,
}

/// Returns the layout that all kernels for long integers share.
pub(super) fn layout(device: &Device) -> wgpu::BindGroupLayout {
    let storage = |read_only| BufferBindingType::Storage { read_only };
    let types = [
        BufferBindingType::Uniform,
        storage(true),
        storage(false),
        storage(false),
        BufferBindingType::Uniform,
    ];
    let entries = (0..).zip(types).map(|(binding, ty)| wgpu::BindGroupLayoutEntry {
        binding,
        visibility: wgpu::ShaderStages::COMPUTE,
        ty: wgpu::BindingType::Buffer { ty, has_dynamic_offset: binding == 0, min_binding_size: None },
        count: None,
    });
    let entries: Vec<_> = entries.chain(receipt::layout_entries()).collect();
    device.gpu().create_bind_group_layout(&wgpu::BindGroupLayoutDescriptor { label: None, entries: &entries })
}

impl LongMemory {
    /// Returns `None` if the card lacks the memory, which leaves it in service.
    pub(super) fn allocate(
        device: &Device,
        layout: &wgpu::BindGroupLayout,
        sizes: MemorySizes,
    ) -> Option<Self> {
        let _call = DriverCall::begin();
        let copied = BufferUsages::STORAGE | BufferUsages::COPY_DST | BufferUsages::COPY_SRC;
        let memory_words = u64::from(sizes.room.memory_words);
        let scope = device.gpu().push_error_scope(wgpu::ErrorFilter::OutOfMemory);
        let numbers = device.buffer(4 * memory_words, copied);
        let scratch = device.buffer(4 * sizes.scratch_words(), BufferUsages::STORAGE);
        if pollster::block_on(scope.pop()).is_some() {
            return None;
        }
        let table = |words: &[u32], usage| {
            let buffer = device.buffer(4 * words.len() as u64, usage | BufferUsages::COPY_DST);
            device.queue().write_buffer(&buffer, 0, bytemuck::cast_slice(words));
            buffer
        };
        let roots = table(&TABLES.roots, BufferUsages::STORAGE);
        let fields = table(&TABLES.fields, BufferUsages::UNIFORM);
        let parameters = device.buffer(
            (4 * SLOTS * SLOT_WORDS) as u64,
            BufferUsages::UNIFORM | BufferUsages::COPY_DST | BufferUsages::COPY_SRC,
        );
        let receipt = device.buffer(RECEIPT_BYTES, copied);
        let slot = wgpu::BufferBinding {
            buffer: &parameters,
            offset: 0,
            size: NonZeroU64::new(4 * WORK_WORDS as u64),
        };
        let whole = [&roots, &numbers, &scratch, &fields].map(wgpu::Buffer::as_entire_binding);
        let resources = std::iter::once(wgpu::BindingResource::Buffer(slot)).chain(whole);
        let entries =
            (0..).zip(resources).map(|(binding, resource)| wgpu::BindGroupEntry { binding, resource });
        let proof = [receipt::ticket_binding(&parameters, 0), receipt::receipt_binding(&receipt, 0)];
        let entries: Vec<_> = entries.chain(proof).collect();
        let bind_group = device.gpu().create_bind_group(&wgpu::BindGroupDescriptor {
            label: None,
            layout,
            entries: &entries,
        });
        Some(Self {
            sizes,
            has_short_passes: false,
            numbers,
            parameters,
            receipt,
            readback: None,
            bind_group,
        })
    }
}
