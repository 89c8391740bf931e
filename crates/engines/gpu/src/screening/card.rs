//! Holds an opened card, and runs the kernels that fold their copies on it (`shaders/screening/work.wgsl`).

use std::collections::BTreeMap;

use job::drill::PlantedFault;
use screening::{RoundSeed, ScreeningTest};

use super::{
    drill::{CardDrill, CardStrike},
    floats::FloatWidth,
    kernels::ScreeningKernel,
    operands::limbs_of,
};
use crate::{
    GpuEngine,
    adapter::GpuAdapter,
    device::{Device, DispatchSetup},
    fault::GpuError,
    shader::WORKGROUP_INVOCATIONS,
};

/// A lane is an invocation of a workgroup.
pub(super) const LANES: usize = WORKGROUP_INVOCATIONS as usize;

/// A test that a card can run.
pub(super) trait CardTest: ScreeningTest {
    fn run(&self, card: &mut ScreenedCard, round: RoundSeed) -> Result<Vec<u64>, GpuError>;
}

#[derive(Debug)]
pub(super) struct ScreenedCard {
    /// It has not run the known-answer tests.
    pub(super) engine: GpuEngine,
    pub(super) drill: CardDrill,
    /// The share of the memory under test.
    pub(super) memory: Vec<wgpu::Buffer>,
    pub(super) memory_layout: wgpu::BindGroupLayout,
    pipelines: BTreeMap<ScreeningKernel, wgpu::ComputePipeline>,
}

/// A dispatch in which every workgroup computes the same results.
#[derive(Debug)]
pub(super) struct CopiedWork<'a> {
    pub(super) kernel: ScreeningKernel,
    pub(super) copies: u32,
    pub(super) repeats: u32,
    pub(super) operands: &'a [u32],
    /// The number of results in each lane.
    pub(super) rows: usize,
    pub(super) strike: CardStrike,
}

/// The bitwise and, and the bitwise or, of all copies of some results.
#[derive(Debug)]
pub(super) struct FoldedCopies {
    ands: Vec<u64>,
    pub(super) ors: Vec<u64>,
}

impl FoldedCopies {
    /// Folds consecutive copies of `length` results.
    pub(super) fn of(results: &[u64], length: usize) -> Self {
        let mut folded = Self { ands: vec![u64::MAX; length], ors: vec![0; length] };
        for copy in results.chunks(length) {
            for ((and, or), result) in folded.ands.iter_mut().zip(&mut folded.ors).zip(copy) {
                *and &= result;
                *or |= result;
            }
        }
        folded
    }

    /// Returns the words of a round in which every copy is `results`.
    pub(super) fn words_if_all_are(results: &[u64]) -> Vec<u64> {
        results.repeat(2)
    }

    pub(super) fn words(self) -> Vec<u64> {
        [self.ands, self.ors].concat()
    }

    /// Returns for each result the bits in which its copies differ.
    pub(super) fn disagreements(&self) -> Vec<u64> {
        self.ands.iter().zip(&self.ors).map(|(and, or)| and ^ or).collect()
    }
}

impl ScreenedCard {
    /// Opens the adapter with its first variant, and with the features of every kernel that it can run.
    pub(super) fn open(adapter: &GpuAdapter, planted: Option<PlantedFault>) -> Result<Self, GpuError> {
        let kernels = ScreeningKernel::all().into_iter().filter(|kernel| kernel.obstacle(adapter).is_none());
        let features = kernels.fold(wgpu::Features::empty(), |all, kernel| all | kernel.features());
        let device = Device::open(adapter, adapter.variants()[0], features)?;
        Ok(Self {
            memory_layout: device.layout_with_memory(false),
            engine: GpuEngine::on_device(device),
            drill: CardDrill::new(planted.filter(|fault| fault.unit == adapter.unit())),
            memory: Vec::new(),
            pipelines: BTreeMap::new(),
        })
    }

    /// Returns the kernel's pipeline, compiling it on first use.
    pub(super) fn pipeline(&mut self, kernel: ScreeningKernel) -> Result<wgpu::ComputePipeline, GpuError> {
        if let Some(pipeline) = self.pipelines.get(&kernel) {
            return Ok(pipeline.clone());
        }
        let device = &self.engine.device;
        device.check()?;
        let layout = if kernel == ScreeningKernel::Memory { &self.memory_layout } else { device.layout() };
        let pipeline = device.compile_source(kernel.name(), kernel.source(), Vec::new(), layout)?;
        self.pipelines.insert(kernel, pipeline.clone());
        Ok(pipeline)
    }

    /// Returns the results by row, then by lane.
    pub(super) fn run_copies(&mut self, work: &CopiedWork<'_>) -> Result<FoldedCopies, GpuError> {
        let pipeline = self.pipeline(work.kernel)?;
        let device = &self.engine.device;
        let CardStrike { lane, mask, copy, repeat } = work.strike;
        let place = [copy % work.copies, lane % WORKGROUP_INVOCATIONS, repeat % work.repeats];
        let padding = [0; 2];
        let input = [&[work.repeats][..], &place, &limbs_of(mask), &padding, work.operands].concat();
        let word_bits = work.kernel.float_width().map_or(u32::BITS, FloatWidth::bits);
        let row_limbs = word_bits.div_ceil(u32::BITS) as usize * 2 * LANES;
        let pending = device.launch_with(
            DispatchSetup { blank: 0, memory: None, columns: None },
            &pipeline,
            work.kernel.name(),
            &input.into_iter().flat_map(u32::to_le_bytes).collect::<Vec<_>>(),
            4 * (work.rows * row_limbs) as u64,
            work.copies,
        )?;
        let word_mask = u64::MAX >> (u64::BITS - word_bits);
        let mut folded = FoldedCopies { ands: Vec::new(), ors: Vec::new() };
        for row in device.read_output(pending)?.chunks_exact(row_limbs) {
            let word_at = |at: usize| {
                let high = row.get(at + 2 * LANES).copied().unwrap_or(0);
                u64::from(row[at]) | u64::from(high) << u32::BITS
            };
            folded.ors.extend((0..LANES).map(word_at));
            folded.ands.extend((LANES..2 * LANES).map(|at| !word_at(at) & word_mask));
        }
        Ok(folded)
    }
}
