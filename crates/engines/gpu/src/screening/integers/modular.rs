//! Defines the rounds of the kernels in which each lane has a modulus of its own.

use arithmetic::residues::{
    HypergeometricSeries, Modulus, RangeResidues, ResidueExpression, ResidueOp, reference_residue,
    reference_series_residues,
};
use rug::{Integer, integer::Order};

use super::traits::{KernelRounds, KernelWork};
use crate::{
    GpuEngine,
    fault::GpuError,
    screening::{card::LANES, operands::OperandStream, size::CardSize},
    shader::WORKGROUP_INVOCATIONS,
    word_arithmetic::{WordOperands, WordResults, edge_cases, word_arithmetic},
};

/// The results of `word_arithmetic` in each lane.
const WORD_ROWS: usize = 17;
/// The length of the exponent in `residues` on a card, in words.
const EXPONENT_WORDS: u32 = 16;
/// The terms of `series_residues` on a card.
const SERIES_TERMS: u32 = 512;
/// P, Q, B and T.
const SERIES_ROWS: usize = 4;

/// Returns the number of copies for a kernel with much input or output in each.
fn few_copies(size: CardSize) -> usize {
    (size.copies() as usize / 8).max(2)
}

/// Orders the results of each workgroup by row, then by lane.
fn by_rows<const ROWS: usize>(invocations: &[[u64; ROWS]]) -> Vec<u64> {
    let mut results = Vec::with_capacity(ROWS * invocations.len());
    for workgroup in invocations.chunks(LANES) {
        for row in 0..ROWS {
            results.extend(workgroup.iter().map(|lane| lane[row]));
        }
    }
    results
}

/// Returns an odd modulus below 2^63 for each lane. Every eighth is shorter.
fn moduli(random: &mut OperandStream) -> Vec<Modulus> {
    let modulus = |lane: usize| {
        let shift = if lane % 8 == 7 { 1 + random.below(62) } else { 1 };
        Modulus::new((random.word() >> shift | 1).max(3)).ok()
    };
    (0..LANES).filter_map(modulus).collect()
}

/// Every routine of the shared word arithmetic. Every fourth lane has an edge case.
#[derive(Debug)]
pub(super) struct WordRounds {
    copies: usize,
    edge_cases: Vec<WordOperands>,
}

impl WordRounds {
    pub(super) fn new(size: CardSize) -> Self {
        Self { copies: few_copies(size), edge_cases: edge_cases() }
    }

    fn operands(&self, random: &mut OperandStream) -> Vec<WordOperands> {
        let edge_lane = random.below(4) as usize;
        let operands = |lane: usize| {
            if lane % 4 == edge_lane {
                return self.edge_cases[random.limb() as usize % self.edge_cases.len()];
            }
            let modulus = random.word() | 1;
            WordOperands {
                a: random.word(),
                b: random.word(),
                modulus,
                c: random.word() % modulus,
                d: random.word() % modulus,
                exponent: u64::BITS + random.below(256),
            }
        };
        (0..LANES).map(operands).collect()
    }

    fn rows(results: WordResults) -> [u64; WORD_ROWS] {
        let WordResults { words, counts } = results;
        std::array::from_fn(|row| words.get(row).copied().unwrap_or_else(|| counts[row - words.len()].into()))
    }
}

impl KernelRounds for WordRounds {
    fn work(&self) -> KernelWork {
        KernelWork {
            name: "word-arithmetic",
            operations: self.copies * LANES * WORD_ROWS,
            operation: "operations",
            lanes: WORKGROUP_INVOCATIONS,
            results: WORD_ROWS * LANES,
        }
    }

    fn reference(&self, random: &mut OperandStream) -> Option<Vec<u64>> {
        Some(by_rows(&self.operands(random).iter().map(word_arithmetic).map(Self::rows).collect::<Vec<_>>()))
    }

    fn run(&self, engine: &GpuEngine, random: &mut OperandStream) -> Result<Vec<u64>, GpuError> {
        let results = engine.word_arithmetic(&self.operands(random).repeat(self.copies))?;
        Ok(by_rows(&results.into_iter().map(Self::rows).collect::<Vec<_>>()))
    }
}

/// An expression with every step and a long power.
#[derive(Debug)]
pub(super) struct ResidueRounds {
    copies: usize,
    exponent_words: usize,
}

impl ResidueRounds {
    pub(super) fn new(size: CardSize) -> Self {
        Self { copies: size.copies() as usize, exponent_words: size.shortened(EXPONENT_WORDS) as usize }
    }

    fn expression(&self, random: &mut OperandStream) -> Option<ResidueExpression> {
        let mut number = |words| Integer::from_digits(&random.words(words), Order::Lsf);
        let steps = vec![
            ResidueOp::Constant(number(2)),
            ResidueOp::Constant(-number(1)),
            ResidueOp::Add,
            ResidueOp::Power(number(self.exponent_words)),
            ResidueOp::Constant(number(3)),
            ResidueOp::Multiply,
            ResidueOp::Negate,
            ResidueOp::Constant(number(1)),
            ResidueOp::Subtract,
        ];
        ResidueExpression::new(steps).ok()
    }
}

impl KernelRounds for ResidueRounds {
    fn work(&self) -> KernelWork {
        KernelWork {
            name: "residues",
            operations: self.copies * LANES * self.exponent_words * u64::BITS as usize,
            operation: "modular squarings",
            lanes: WORKGROUP_INVOCATIONS,
            results: LANES,
        }
    }

    fn reference(&self, random: &mut OperandStream) -> Option<Vec<u64>> {
        let expression = self.expression(random)?;
        Some(moduli(random).iter().map(|modulus| reference_residue(&expression, modulus)).collect())
    }

    fn run(&self, engine: &GpuEngine, random: &mut OperandStream) -> Result<Vec<u64>, GpuError> {
        let expression = self.expression(random).ok_or(GpuError::NoKernel)?;
        engine.unchecked_residues(&expression, &moduli(random), self.copies)
    }
}

/// A segment of the Chudnovsky series.
#[derive(Debug)]
pub(super) struct SeriesRounds {
    copies: usize,
    terms: u32,
}

impl SeriesRounds {
    pub(super) fn new(size: CardSize) -> Self {
        Self { copies: few_copies(size), terms: size.shortened(SERIES_TERMS) }
    }

    fn first_term(random: &mut OperandStream) -> u64 {
        u64::from(random.limb()) + 1
    }

    fn results(sums: &[RangeResidues]) -> Vec<u64> {
        by_rows::<SERIES_ROWS>(&sums.iter().map(|sum| [sum.p, sum.q, sum.b, sum.t]).collect::<Vec<_>>())
    }
}

impl KernelRounds for SeriesRounds {
    fn work(&self) -> KernelWork {
        KernelWork {
            name: "series-residues",
            operations: self.copies * LANES * self.terms as usize,
            operation: "terms",
            lanes: WORKGROUP_INVOCATIONS,
            results: SERIES_ROWS * LANES,
        }
    }

    fn reference(&self, random: &mut OperandStream) -> Option<Vec<u64>> {
        let first = Self::first_term(random);
        let terms = first..first + u64::from(self.terms);
        Some(Self::results(&reference_series_residues(
            &HypergeometricSeries::chudnovsky(),
            terms,
            &moduli(random),
        )))
    }

    fn run(&self, engine: &GpuEngine, random: &mut OperandStream) -> Result<Vec<u64>, GpuError> {
        let first = Self::first_term(random);
        let series = HypergeometricSeries::chudnovsky();
        let sums =
            engine.unchecked_series_residues(&series, first, self.terms, &moduli(random), self.copies)?;
        Ok(Self::results(&sums))
    }
}
