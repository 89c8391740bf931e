//! Tests rounding, whole multipliers and special functions with random floats (`shaders/screening/random_floats.wgsl`).
//!
//! WGSL leaves the results to the card and its driver, so no reference exists. But the same pipeline gives the same bits
//! for the same operands: on equal cards, and in all workgroups of one card.

use std::fs;

use job::drill::PlantedSite;
use screening::{RoundSeed, ScreeningTest, TestShape};

use super::{
    card::{CardTest, CopiedWork, LANES, ScreenedCard},
    floats::FloatWidth,
    kernels::ScreeningKernel,
    operands::OperandStream,
    size::CardSize,
};
use crate::{adapter::GpuAdapter, fault::GpuError, shader::WORKGROUP_INVOCATIONS};

/// The turns of an invocation's loop on a card.
const REPEATS: u32 = 1024;
/// The results of an invocation: four kinds of operations on four floats.
const ROWS: usize = 16;
/// The generators of an invocation.
const STATES: usize = 4;

/// What the results are compared with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RandomFloatsOracle {
    /// The words are the bits in which workgroups disagree, and then the results of one. So a wrong bit changes one word,
    /// and shows in the exclusive or of its lane, whether one workgroup has it or all.
    EqualCards,
    /// The words are the bits in which workgroups disagree. This finds a faulty part of a card that has no peers.
    OwnWorkgroups,
}

#[derive(Debug)]
pub(super) struct RandomFloatsTest {
    shape: TestShape,
    width: FloatWidth,
    oracle: RandomFloatsOracle,
    copies: u32,
    repeats: u32,
}

impl RandomFloatsTest {
    pub(super) fn new(
        model: &CardModel,
        width: FloatWidth,
        size: CardSize,
        oracle: RandomFloatsOracle,
    ) -> Self {
        let copies = size.copies();
        // With an even count, a bit that is wrong in every operation would cancel.
        let repeats = size.shortened(width.turns(REPEATS)) | 1;
        let kernel = ScreeningKernel::RandomFloats(width);
        let agreement = TestShape {
            name: match width {
                FloatWidth::F16 => "agreement-f16",
                FloatWidth::F32 => "agreement-f32",
                FloatWidth::F64 => "agreement-f64",
            },
            class: size.class(),
            operations: u64::from(copies) * u64::from(repeats) * (ROWS * LANES) as u64,
            operation: "operations",
            lanes: WORKGROUP_INVOCATIONS,
            float_bits: None,
            has_reference: true,
            extent: None,
        };
        let shape = match oracle {
            RandomFloatsOracle::OwnWorkgroups => agreement,
            RandomFloatsOracle::EqualCards => TestShape {
                name: kernel.name(),
                class: model.class(kernel, repeats),
                has_reference: false,
                ..agreement
            },
        };
        Self { shape, width, oracle, copies, repeats }
    }
}

/// What cards have in common that compute the same floats.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
pub(super) struct CardModel {
    name: String,
    facts: String,
}

impl CardModel {
    pub(super) fn of(adapter: &GpuAdapter) -> Self {
        let info = adapter.info();
        let facts = [
            format!("{} {:x} {:x}", info.name, info.vendor, info.device),
            adapter.driver(),
            host_facts(adapter),
        ];
        Self { name: adapter.model_name(), facts: facts.join("\n") }
    }

    /// Returns the model and its driver, with a fingerprint of everything that may change a result.
    fn class(&self, kernel: ScreeningKernel, repeats: u32) -> String {
        // Another release may translate the kernel differently.
        let facts = [&self.facts, env!("CARGO_PKG_VERSION"), &kernel.source()];
        let fingerprint = OperandStream::of_text(&facts.join("\n")).mixed_with(repeats.into()).limb();
        format!("{} ({fingerprint:08x})", self.name)
    }
}

/// Returns what the results depend on, and the driver does not name.
fn host_facts(adapter: &GpuAdapter) -> String {
    /// The lines of `/proc/cpuinfo` that name a CPU and its instructions, on x86 and on ARM.
    const CPU_KEYS: [&str; 5] = ["model name", "flags", "CPU implementer", "CPU part", "Features"];
    if adapter.info().backend == wgpu::Backend::Metal {
        // Metal's compiler is a part of the system.
        return fs::read_to_string("/System/Library/CoreServices/SystemVersion.plist").unwrap_or_default();
    }
    if adapter.is_hardware() {
        return String::new();
    }
    // A software adapter fuses and approximates as its CPU does.
    let cpus = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    CPU_KEYS.iter().filter_map(|key| cpus.lines().find(|line| line.starts_with(key))).collect()
}

impl ScreeningTest for RandomFloatsTest {
    fn shape(&self) -> &TestShape {
        &self.shape
    }

    fn reference(&self, _round: RoundSeed) -> Option<Vec<u64>> {
        (self.oracle == RandomFloatsOracle::OwnWorkgroups).then(|| vec![0; ROWS * LANES])
    }
}

impl CardTest for RandomFloatsTest {
    fn run(&self, card: &mut ScreenedCard, round: RoundSeed) -> Result<Vec<u64>, GpuError> {
        let mut random = OperandStream::of_round(self.shape.name, round);
        let work = CopiedWork {
            kernel: ScreeningKernel::RandomFloats(self.width),
            copies: self.copies,
            repeats: self.repeats,
            operands: &(0..STATES * LANES).map(|_| random.limb()).collect::<Vec<_>>(),
            rows: 2 * ROWS,
            strike: card.drill.strike(PlantedSite::Floats, &self.shape, round, self.width.bits()),
        };
        let folded = card.run_copies(&work)?;
        let mut words = folded.disagreements();
        words.truncate(ROWS * LANES);
        if self.oracle == RandomFloatsOracle::EqualCards {
            words.extend(&folded.ors[ROWS * LANES..]);
        }
        Ok(words)
    }
}
