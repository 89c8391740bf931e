//! Keeps the running sums of a batch in the card's memory. Each sum has a *column*, with a value for each point.
//!
//! The kernel of the terms fills a column, `shaders/scan/prefix.wgsl` adds it up in place, and the kernel of the points reads
//! it. The host gives the second kernel the sum before each run, which it derives from the first kernel's reports. The second
//! returns the sum after each run, which the host knows too. So each checks the other.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use evaluator::routine::{IntegerBounds, PointRun};
use rug::Integer;

use super::{KERNEL_NAME, layout::bits_of};
use crate::{
    device::{Device, DispatchSetup, SENTINEL},
    fault::GpuError,
    shader::{Variant, expand_includes},
    watch::DriverCall,
};

/// The words of all columns together. They take half of the largest binding that every adapter allows.
pub(super) const COLUMN_WORDS_MAX: u32 = 1 << 24;
/// With these two bounds, the loops of `prefix.wgsl` stay within the turns of an invocation.
pub(super) const COLUMN_LIMBS_MAX: usize = 6;
pub(super) const SUMMED_RUN_POINTS_MAX: u32 = 1 << 16;

const PREFIX: &str = include_str!("../../../../../shaders/scan/prefix.wgsl");

/// Where the points of a dispatch have their values.
#[derive(Debug, Clone, Copy)]
pub(super) struct ColumnPlaces<'b> {
    pub(super) buffer: &'b wgpu::Buffer,
    pub(super) limbs: usize,
    /// The first word of each column that the kernel uses.
    pub(super) starts: &'b [u32],
    /// The point at the start of a column.
    pub(super) origin: i128,
}

/// A run of terms in a column, and the sum before it.
#[derive(Debug, Clone, Copy)]
pub(super) struct PrefixRun {
    pub(super) start: u32,
    pub(super) length: u32,
    pub(super) before: i128,
}

/// The buffer and the kernels that a card keeps between batches.
#[derive(Debug, Default)]
pub(super) struct CardColumns {
    idle_buffer: Mutex<Option<wgpu::Buffer>>,
    /// By the limbs of a value.
    prefix_kernels: Mutex<BTreeMap<usize, (wgpu::BindGroupLayout, wgpu::ComputePipeline)>>,
}

/// Returns the shader that adds up a column whose values have this many limbs.
pub fn prefix_source(limbs: usize, variant: Variant) -> String {
    format!("const LIMBS: u32 = {limbs}u;\n{}", expand_includes(PREFIX, variant))
}

/// Returns the values of a column with this many limbs.
pub(super) fn value_bounds(limbs: usize) -> IntegerBounds {
    let half = Integer::from(1) << (bits_of(limbs) - 1);
    IntegerBounds::new(-half.clone(), half - 1)
}

/// Returns the limbs that a sum has in a column.
#[expect(clippy::cast_possible_truncation, reason = "truncation extracts the limbs")]
pub(super) fn column_value(sum: i128, limbs: usize) -> impl Iterator<Item = u32> {
    (0..limbs).map(move |index| sum.unbounded_shr(bits_of(index)).cast_unsigned() as u32)
}

impl ColumnPlaces<'_> {
    /// Returns the first word of `run` in each column.
    pub(super) fn of(&self, run: &PointRun) -> impl Iterator<Item = u32> {
        let words = u32::try_from((run.first - self.origin) * self.limbs as i128)
            .expect("a run lies within its columns");
        self.starts.iter().map(move |start| start + words)
    }
}

impl CardColumns {
    /// Runs `batch` with a buffer of at least this many words, which no other batch uses meanwhile.
    pub(super) fn with_buffer<T>(
        &self,
        device: &Device,
        words: u32,
        batch: impl FnOnce(&wgpu::Buffer) -> T,
    ) -> T {
        let idle_buffer = || self.idle_buffer.lock().unwrap_or_else(PoisonError::into_inner);
        let bytes = 4 * u64::from(words.next_power_of_two());
        let idle = idle_buffer().take().filter(|buffer| buffer.size() >= bytes);
        let buffer = idle.unwrap_or_else(|| {
            let _call = DriverCall::begin();
            device.buffer(bytes, wgpu::BufferUsages::STORAGE)
        });
        let result = batch(&buffer);
        *idle_buffer() = Some(buffer);
        result
    }

    /// Adds up these runs in place. Returns the limbs of the sum after each.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub(super) fn add_up(
        &self,
        device: &Device,
        buffer: &wgpu::Buffer,
        limbs: usize,
        runs: &[PrefixRun],
    ) -> Result<Vec<u32>, GpuError> {
        let (layout, pipeline) = self.prefix_kernel(device, limbs)?;
        let mut ends = Vec::with_capacity(runs.len() * limbs);
        for runs in runs.chunks(device.workgroups_max() as usize) {
            let words =
                |run: &PrefixRun| [run.start, run.length].into_iter().chain(column_value(run.before, limbs));
            let input: Vec<u32> = runs.iter().flat_map(words).collect();
            let pending = device.launch_with(
                DispatchSetup { blank: SENTINEL, memory: Some((&layout, buffer)), columns: None },
                &pipeline,
                KERNEL_NAME,
                bytemuck::cast_slice(&input),
                4 * (runs.len() * limbs) as u64,
                u32::try_from(runs.len()).unwrap_or(u32::MAX),
            )?;
            ends.extend(device.read_output(pending)?);
        }
        Ok(ends)
    }

    fn prefix_kernel(
        &self,
        device: &Device,
        limbs: usize,
    ) -> Result<(wgpu::BindGroupLayout, wgpu::ComputePipeline), GpuError> {
        let mut kernels = self.prefix_kernels.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(kernel) = kernels.get(&limbs) {
            return Ok(kernel.clone());
        }
        let source = prefix_source(limbs, device.variant());
        let layout = device.layout_with_memory(false);
        let pipeline = device.compile_source(KERNEL_NAME, source, Vec::new(), &layout)?;
        Ok(kernels.entry(limbs).or_insert((layout, pipeline)).clone())
    }
}
