//! Defines the rounds of digit extraction. Each workgroup has terms of its own, so the reference bounds a round.

use digits::digit_extraction::reference_sum;
use job::hex_digits::{DigitSeries, HexTerms, SeriesComponent};

use super::traits::{KernelRounds, KernelWork};
use crate::{
    GpuEngine,
    digit_extraction::{SUM_WORDS, limbs_of, sum_in_one_dispatch},
    fault::GpuError,
    screening::{operands::OperandStream, size::CardSize},
    shader::WORKGROUP_INVOCATIONS,
};

const COMPONENT: SeriesComponent =
    SeriesComponent { coefficient: 1, exponent: 0, step: 2, start: 1, power: 1, alternates: true };
const LIMBS: u32 = 2;
/// The reference takes about a microsecond for a term.
const WORKGROUPS_MAX: u32 = 256;
/// The lowest first terms of the two kernels, whose moduli are below and above 2^32.
const FIRST_TERMS: [u64; 2] = [1 << 30, 1 << 37];
/// How far a round may begin after them.
const OFFSETS: u32 = 1 << 29;

/// Sums in which each invocation has one term.
#[derive(Debug)]
pub(super) struct DigitRounds {
    workgroups: u32,
}

impl DigitRounds {
    pub(super) fn new(size: CardSize) -> Self {
        Self { workgroups: size.copies().min(WORKGROUPS_MAX) }
    }

    fn terms(&self) -> u32 {
        self.workgroups * WORKGROUP_INVOCATIONS
    }

    /// Returns a task for each of the two kernels.
    fn tasks(&self, random: &mut OperandStream) -> [HexTerms; 2] {
        FIRST_TERMS.map(|lowest| {
            let first_term = lowest + u64::from(random.below(OFFSETS));
            HexTerms {
                series: DigitSeries { bits_per_term: 1, components: vec![COMPONENT] },
                after: 2 * lowest + u64::from(random.below(OFFSETS)),
                first_term,
                end_term: first_term + u64::from(self.terms()),
                fraction_bits: LIMBS * u64::BITS,
            }
        })
    }
}

impl KernelRounds for DigitRounds {
    fn work(&self) -> KernelWork {
        KernelWork {
            name: "digit-extraction",
            operations: FIRST_TERMS.len() * self.terms() as usize,
            operation: "terms",
            lanes: 0,
            results: FIRST_TERMS.len() * (self.workgroups * LIMBS) as usize,
        }
    }

    fn reference(&self, random: &mut OperandStream) -> Option<Vec<u64>> {
        let mut results = Vec::new();
        for task in self.tasks(random) {
            for first_term in (task.first_term..task.end_term).step_by(WORKGROUP_INVOCATIONS as usize) {
                let end_term = first_term + u64::from(WORKGROUP_INVOCATIONS);
                results
                    .extend(reference_sum(&HexTerms { first_term, end_term, ..task.clone() }).ok()?.limbs());
            }
        }
        Some(results)
    }

    fn run(&self, engine: &GpuEngine, random: &mut OperandStream) -> Result<Vec<u64>, GpuError> {
        let mut results = Vec::new();
        for task in self.tasks(random) {
            for sum in
                sum_in_one_dispatch(engine, &task, &COMPONENT, self.terms())?.as_chunks::<SUM_WORDS>().0
            {
                results.extend(&limbs_of(sum)[..LIMBS as usize]);
            }
        }
        Ok(results)
    }
}
