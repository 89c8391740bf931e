//! Tests a share of a card's memory with a random pattern and its complement (`shaders/screening/memory.wgsl`).
//!
//! Every round sweeps the whole share three times: it writes the pattern, checks it and writes the complement, and checks
//! that. So each round finds a bit that is stuck at either value. A sweep ends in all buffers before the next begins, so a
//! word comes from memory and not from a cache if the share is larger than the caches.
//!
//! # The words
//!
//! All are zero if the memory is sound, whatever its size. Otherwise the first has the bits that were wrong. The others
//! are the binary digits of the first wrong word's index, and then those of the number of wrong reads, with the wrong
//! bits in place of a one. So the words differ from the reference in no other bits.

use job::drill::PlantedSite;
use screening::{RoundSeed, ScreeningTest, TestShape};

use super::{
    card::{CardTest, ScreenedCard},
    kernels::ScreeningKernel,
    operands::{OperandStream, limbs_of},
};
use crate::{
    device::{DispatchSetup, WORKGROUPS_MIN},
    fault::GpuError,
    shader::WORKGROUP_INVOCATIONS,
};

pub(super) const NAME: &str = "memory";

const WORD_BYTES: u64 = 4;
/// The bytes that an invocation sweeps in a small buffer.
const INVOCATION_BYTES: u64 = 1024;
/// The maximum number of dispatches in flight.
const IN_FLIGHT_MAX: usize = 8;
/// The binary digits of an index or a count.
const DIGITS: usize = 40;
/// The size of the shader's `Damage`.
const DAMAGE_BYTES: u64 = 12;

/// One pass over the share. The fields are those of the shader's `Sweep`.
struct MemorySweep {
    checks: bool,
    writes: bool,
    inversion: u32,
}

const SWEEPS: [MemorySweep; 3] = [
    MemorySweep { checks: false, writes: true, inversion: u32::MAX },
    MemorySweep { checks: true, writes: true, inversion: 0 },
    MemorySweep { checks: true, writes: false, inversion: u32::MAX },
];

/// What the sweeps of a round have found.
#[derive(Debug, Default)]
struct MemoryDamage {
    wrong_reads: u64,
    wrong_bits: u64,
    /// The lowest index of a wrong word in the share.
    first: Option<u64>,
}

impl MemoryDamage {
    /// Adds the shader's `Damage` for a buffer that begins at the word `start`.
    fn add(&mut self, start: u64, damage: &[u32]) {
        let &[wrong_reads, wrong_bits, first_complement] = damage else { return };
        self.wrong_reads += u64::from(wrong_reads);
        self.wrong_bits |= u64::from(wrong_bits);
        if first_complement != 0 {
            let index = start + u64::from(!first_complement);
            self.first = Some(self.first.map_or(index, |first| first.min(index)));
        }
    }

    /// The inverse of [`MemoryDamage::words`]. Returns `None` for sound memory.
    fn of_words(words: &[u64]) -> Option<Self> {
        let (bits, digits) = words.split_first().filter(|(bits, _)| **bits != 0)?;
        let (first, wrong_reads) = digits.split_at_checked(DIGITS)?;
        let number =
            |digits: &[u64]| digits.iter().rfold(0, |high: u64, digit| high << 1 | u64::from(*digit != 0));
        Some(Self { wrong_reads: number(wrong_reads), wrong_bits: *bits, first: Some(number(first)) })
    }

    fn words(&self) -> Vec<u64> {
        // A faulty card may count a word without naming its bits.
        let is_sound = self.wrong_reads == 0 && self.first.is_none();
        let bits = if self.wrong_bits == 0 && !is_sound { u32::MAX.into() } else { self.wrong_bits };
        let digits = |number: u64| (0..DIGITS).map(move |digit| (number >> digit & 1) * bits);
        std::iter::once(bits).chain(digits(self.first.unwrap_or(0))).chain(digits(self.wrong_reads)).collect()
    }
}

#[derive(Debug)]
pub(super) struct MemoryTest {
    shape: TestShape,
    words: u64,
}

impl MemoryTest {
    pub(super) fn new(bytes: u64, extent: &str) -> Self {
        let words = bytes / WORD_BYTES;
        let shape = TestShape {
            name: NAME,
            // Sound memory of any size gives the same words, but the work differs.
            class: format!("{words} words"),
            operations: 2 * words,
            operation: "words read",
            lanes: 0,
            float_bits: None,
            has_reference: true,
            extent: Some(extent.to_owned()),
        };
        Self { shape, words }
    }
}

impl ScreeningTest for MemoryTest {
    fn shape(&self) -> &TestShape {
        &self.shape
    }

    fn reference(&self, _round: RoundSeed) -> Option<Vec<u64>> {
        Some(vec![0; 1 + 2 * DIGITS])
    }

    fn place(&self, _round: RoundSeed, _expected: &[u64], found: &[u64]) -> Option<String> {
        let damage = MemoryDamage::of_words(found)?;
        let offset = damage.first? * WORD_BYTES;
        let word = if damage.wrong_reads > 1 { "first at" } else { "the word at" };
        Some(format!("{word} byte {offset:#x} of the tested memory, mask {:#010x}", damage.wrong_bits))
    }

    fn described_errors(&self, found: &[u64]) -> Option<u64> {
        MemoryDamage::of_words(found).map(|damage| damage.wrong_reads.max(1))
    }
}

impl CardTest for MemoryTest {
    fn run(&self, card: &mut ScreenedCard, round: RoundSeed) -> Result<Vec<u64>, GpuError> {
        let pipeline = card.pipeline(ScreeningKernel::Memory)?;
        let strike = card.drill.strike(PlantedSite::Memory, &self.shape, round, u32::BITS);
        let struck_word = u64::from(strike.lane) % self.words;
        let device = &card.engine.device;
        let mut damage = MemoryDamage::default();
        for sweep in SWEEPS {
            let mut keys = OperandStream::of_round(NAME, round);
            let mut start = 0;
            for buffers in card.memory.chunks(IN_FLIGHT_MAX) {
                let mut in_flight = Vec::new();
                for buffer in buffers {
                    let end = start + buffer.size() / WORD_BYTES;
                    let is_struck = !sweep.checks && (start..end).contains(&struck_word);
                    let workgroups = buffer.size() / INVOCATION_BYTES / u64::from(WORKGROUP_INVOCATIONS);
                    let workgroups = limbs_of(workgroups)[0].clamp(1, WORKGROUPS_MIN);
                    let input = [
                        keys.limb(),
                        workgroups * WORKGROUP_INVOCATIONS,
                        sweep.checks.into(),
                        sweep.writes.into(),
                        sweep.inversion,
                        limbs_of(struck_word.wrapping_sub(start))[0],
                        if is_struck { limbs_of(strike.mask)[0] } else { 0 },
                    ];
                    let input = input.map(u32::to_le_bytes);
                    let setup = DispatchSetup {
                        blank: 0,
                        memory: Some((&card.memory_layout, buffer)),
                        columns: None,
                    };
                    let pending = device.launch_with(
                        setup,
                        &pipeline,
                        NAME,
                        input.as_flattened(),
                        DAMAGE_BYTES,
                        workgroups,
                    )?;
                    in_flight.push((start, pending));
                    start = end;
                }
                for (start, pending) in in_flight {
                    damage.add(start, &device.read_output(pending)?);
                }
            }
        }
        Ok(damage.words())
    }
}
