//! Drives the `residues` and `series_residues` kernels, which evaluate integer expressions and segments of a
//! series modulo many numbers. Audits use `series_residues`. `residues` serves `worker bench` and the screening's test
//! of that name, whose checksums are signed and compared between machines.
//!
//! Each kernel has its own dispatch pacing. A segment is split across invocations and the pieces are joined
//! in order, so the split does not affect the residues. The CPU evaluates expressions that exceed the kernel's
//! limits. It also computes some random residues and pieces of each dispatch, and compares them.

use std::{collections::VecDeque, ops::Range, slice, sync::PoisonError, time::Duration};

use arithmetic::{
    control::Control,
    residues::{
        self, HypergeometricSeries, Modulus, RangeResidues, ResidueExpression, ResidueOp, check_term_range,
    },
};
use rayon::prelude::*;
use rug::{Integer, integer::Order};

use super::{
    GpuEngine,
    device::{PendingDispatch, WORKGROUPS_MIN},
    fault::GpuError,
    gentle::Stopwatch,
    kernel::{Constants, KernelKey, SeriesConstants},
    pace::{ITEMS_MAX, Pace, in_flight_max},
    receipt::WORK_TURNS_MAX,
    shader::{Shader, WORKGROUP_INVOCATIONS},
};

/// The number of workgroups to fill before an invocation takes more terms. Enough for the largest GPU.
const WORKGROUPS_TARGET: u32 = 4096;
/// The minimum number of terms that amortizes an invocation's setup.
const TERMS_PER_INVOCATION_MIN: u32 = 64;
/// The maximum number of moduli in one series dispatch.
const MODULI_AT_ONCE_MAX: usize = 4096;
/// The maximum number of residues in one dispatch of expressions.
const RESIDUES_AT_ONCE_MAX: usize = 1 << 20;
/// The maximum input size of a dispatch of expressions, in pairs of 32-bit words.
const PAIRS_MAX: usize = 1 << 20;
/// The capacity of the kernel's stack. Must match the shader.
pub(super) const DEPTH_MAX: usize = 32;
/// The capacity of the smaller stack, which saves most of the registers. Must match the shader.
pub(super) const SHALLOW_DEPTH_MAX: usize = 4;
/// The maximum number of multiplications in an expression. One invocation evaluates a whole expression, so a longer one
/// could not be split across dispatches.
const PRODUCTS_MAX: u64 = 1 << 15;
/// An upper bound on the turns of loops for one step of an expression, beside those for its words and bits.
const STEP_TURNS: u64 = 8;
/// The size of a [`RangeResidues`] in 32-bit words.
const SUM_WORDS: usize = 8;

// A term of a series takes one turn. At least half of the invocations get terms, and an adapter has at least
// `WORKGROUPS_MIN` workgroups.
const _: () = assert!(ITEMS_MAX / (WORKGROUPS_MIN * WORKGROUP_INVOCATIONS / 2) <= WORK_TURNS_MAX);

/// The dispatch size of each kernel, counted in multiplications for expressions and in terms times moduli for
/// series.
#[derive(Debug, Default)]
pub(super) struct ResiduePaces {
    expressions: Pace,
    series: Pace,
}

impl GpuEngine {
    /// Returns the residue of each expression modulo each of `moduli`, like [`residues::residues`].
    ///
    /// # Errors
    /// [`GpuError::Cancelled`] leaves the engine usable. After any other error it is out of service.
    pub fn residues(
        &self,
        expressions: &[ResidueExpression],
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Vec<Vec<u64>>, GpuError> {
        self.ready(control)?;
        let mut rows = vec![vec![0; moduli.len()]; expressions.len()];
        let (gpu_indices, cpu_indices): (Vec<usize>, Vec<usize>) =
            (0..expressions.len()).partition(|number| fits(&expressions[*number], moduli.len()));
        let gpu_expressions: Vec<&ResidueExpression> =
            gpu_indices.iter().filter_map(|number| expressions.get(*number)).collect();
        let mut next = BlockStart { expression: 0, modulus: 0 };
        let mut in_flight: VecDeque<(ExpressionBlock, PendingDispatch)> = VecDeque::new();
        let mut last_completion = Stopwatch::start();
        while (next.expression < gpu_expressions.len() && !moduli.is_empty()) || !in_flight.is_empty() {
            control.check()?;
            if next.expression < gpu_expressions.len() && in_flight.len() < in_flight_max() {
                if in_flight.is_empty() {
                    last_completion = Stopwatch::start();
                }
                let block = ExpressionBlock::next(
                    &gpu_expressions,
                    moduli.len(),
                    next,
                    self.residue_pace(|paces| paces.expressions),
                );
                in_flight
                    .push_back((block.clone(), self.launch_expressions(&gpu_expressions, moduli, &block)?));
                next = block.end(moduli.len());
            } else if let Some((block, pending)) = in_flight.pop_front() {
                let words = self.device.read_output(pending)?;
                let elapsed = last_completion.elapsed();
                self.record_residue_dispatch(|paces| &mut paces.expressions, block.products, elapsed);
                last_completion = Stopwatch::start();
                let (found, _) = words.as_chunks::<2>();
                self.sampler.check(elapsed, found.len(), |position| {
                    let expression = gpu_expressions[block.expressions.start + position / block.moduli.len()];
                    let modulus = moduli[block.moduli.start + position % block.moduli.len()];
                    self.check_residue(expression, modulus, joined_pair(found[position]))
                })?;
                for (number, residues) in gpu_indices[block.expressions.clone()]
                    .iter()
                    .zip(words.chunks_exact(2 * block.moduli.len().max(1)))
                {
                    let (pairs, _) = residues.as_chunks::<2>();
                    for (residue, pair) in rows[*number][block.moduli.clone()].iter_mut().zip(pairs) {
                        *residue = joined_pair(*pair);
                    }
                }
                control.set_permille(permille(block.expressions.end, gpu_expressions.len()).min(999));
            }
        }
        let left: Vec<ResidueExpression> =
            cpu_indices.iter().filter_map(|number| expressions.get(*number).cloned()).collect();
        if !left.is_empty() {
            for (number, row) in cpu_indices.iter().zip(residues::residues(&left, moduli, control)?) {
                rows[*number] = row;
            }
        }
        self.apply_bit_flip(rows.first_mut().and_then(|row| row.first_mut()));
        control.set_permille(1000);
        Ok(rows)
    }

    /// Returns P, Q, B and T of a range of terms modulo each of `moduli`, like [`residues::series_residues`].
    ///
    /// # Errors
    /// [`GpuError::NoKernel`] (the range is out of bounds) and [`GpuError::Cancelled`] leave the engine
    /// usable. After any other error it is out of service.
    pub fn series_residues(
        &self,
        series: &HypergeometricSeries,
        segment: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Vec<RangeResidues>, GpuError> {
        self.ready(control)?;
        check_term_range(segment.start, segment.end).map_err(|_| GpuError::NoKernel)?;
        let mut sums = Vec::with_capacity(moduli.len());
        for batch in moduli.chunks(MODULI_AT_ONCE_MAX) {
            sums.extend(self.segment_residues(
                series,
                segment.clone(),
                batch,
                control,
                sums.len(),
                moduli.len(),
            )?);
        }
        self.apply_bit_flip(sums.first_mut().map(|sum| &mut sum.t));
        control.set_permille(1000);
        Ok(sums)
    }

    fn segment_residues(
        &self,
        series: &HypergeometricSeries,
        segment: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
        moduli_done: usize,
        moduli_all: usize,
    ) -> Result<Vec<RangeResidues>, GpuError> {
        let table = SeriesTable::new(series, moduli);
        let mut sums = vec![RangeResidues::EMPTY; moduli.len()];
        let mut in_flight: VecDeque<(SeriesDispatch, PendingDispatch)> = VecDeque::new();
        let mut next = segment.start;
        let mut last_completion = Stopwatch::start();
        while next < segment.end || !in_flight.is_empty() {
            control.check()?;
            if next < segment.end && in_flight.len() < in_flight_max() {
                if in_flight.is_empty() {
                    last_completion = Stopwatch::start();
                }
                let items = self.residue_pace(|paces| paces.series).items();
                let dispatch = SeriesDispatch::new(
                    next,
                    segment.end - next,
                    moduli.len(),
                    items,
                    self.device.workgroups_max(),
                );
                in_flight.push_back((dispatch, self.launch_series(&table, dispatch)?));
                next += u64::from(dispatch.terms);
            } else if let Some((dispatch, pending)) = in_flight.pop_front() {
                let words = self.device.read_output(pending)?;
                let elapsed = last_completion.elapsed();
                self.record_residue_dispatch(|paces| &mut paces.series, dispatch.items(), elapsed);
                last_completion = Stopwatch::start();
                let (found, _) = words.as_chunks::<SUM_WORDS>();
                self.sampler.check(elapsed, found.len(), |position| {
                    let modulus = moduli[position / dispatch.pieces as usize];
                    let terms = dispatch.terms_of(position % dispatch.pieces as usize);
                    self.check_piece(series, terms, modulus, piece_of(&found[position]))
                })?;
                let pieces = words.chunks_exact(SUM_WORDS * dispatch.pieces as usize);
                for ((sum, modulus), pieces) in sums.iter_mut().zip(moduli).zip(pieces) {
                    *sum = sum.merge(join_pieces(pieces, modulus), modulus);
                }
                let terms_done = dispatch.first + u64::from(dispatch.terms) - segment.start;
                let part = u128::from(terms_done) * 1000 / u128::from(segment.end - segment.start);
                let part = usize::try_from(part).unwrap_or(1000) * moduli.len();
                control.set_permille(permille(1000 * moduli_done + part, 1000 * moduli_all).min(999));
            }
        }
        Ok(sums)
    }

    /// Evaluates an expression `copies` times for each of `moduli`, in one dispatch and without any check. The result is
    /// indexed by copy, then by modulus.
    pub(super) fn unchecked_residues(
        &self,
        expression: &ResidueExpression,
        moduli: &[Modulus],
        copies: usize,
    ) -> Result<Vec<u64>, GpuError> {
        let block = ExpressionBlock { expressions: 0..copies, moduli: 0..moduli.len(), products: 0 };
        let words =
            self.device.read_output(self.launch_expressions(&vec![expression; copies], moduli, &block)?)?;
        Ok(words.as_chunks().0.iter().copied().map(joined_pair).collect())
    }

    /// Like [`GpuEngine::unchecked_residues`], for `terms` terms of a series from `first` on.
    pub(super) fn unchecked_series_residues(
        &self,
        series: &HypergeometricSeries,
        first: u64,
        terms: u32,
        moduli: &[Modulus],
        copies: usize,
    ) -> Result<Vec<RangeResidues>, GpuError> {
        let one = SeriesTable::new(series, moduli);
        let table = SeriesTable { moduli: copies * one.moduli, rows: one.rows.repeat(copies), ..one };
        let dispatch = SeriesDispatch {
            first,
            terms,
            terms_per_invocation: terms,
            pieces: 1,
            moduli: index(table.moduli),
        };
        let words = self.device.read_output(self.launch_series(&table, dispatch)?)?;
        Ok(words.as_chunks::<SUM_WORDS>().0.iter().map(|sum| piece_of(sum)).collect())
    }

    /// Compares one residue of an expression with the CPU's.
    fn check_residue(
        &self,
        expression: &ResidueExpression,
        modulus: Modulus,
        found: u64,
    ) -> Result<(), GpuError> {
        let expected =
            residues::residues(slice::from_ref(expression), &[modulus], &Control::default())?[0][0];
        if found == expected {
            return Ok(());
        }
        let difference =
            format!("an expression modulo {} gave {found}, and the CPU gives {expected}", modulus.value());
        Err(self.device.mismatch(Shader::Residues, difference))
    }

    /// Compares one invocation's piece of a series with the CPU's.
    fn check_piece(
        &self,
        series: &HypergeometricSeries,
        terms: Range<u64>,
        modulus: Modulus,
        found: RangeResidues,
    ) -> Result<(), GpuError> {
        let expected = residues::series_residues(series, terms.clone(), &[modulus], &Control::default())
            .map_err(|_| GpuError::NoKernel)?[0];
        if found == expected {
            return Ok(());
        }
        let difference = format!(
            "terms {} to {} modulo {} gave {found:?}, and the CPU gives {expected:?}",
            terms.start,
            terms.end - 1,
            modulus.value()
        );
        Err(self.device.mismatch(Shader::SeriesResidues, difference))
    }

    fn ready(&self, control: &Control) -> Result<(), GpuError> {
        control.check()?;
        self.device.check().map_err(|_| GpuError::OutOfService { device: self.device_name().to_owned() })
    }

    fn launch_expressions(
        &self,
        expressions: &[&ResidueExpression],
        moduli: &[Modulus],
        block: &ExpressionBlock,
    ) -> Result<PendingDispatch, GpuError> {
        let expressions = &expressions[block.expressions.clone()];
        let is_deep = expressions.iter().any(|expression| expression.depth() > SHALLOW_DEPTH_MAX);
        let input = batch_bytes(expressions, &moduli[block.moduli.clone()]);
        let count = block.expressions.len() * block.moduli.len();
        let kernel = KernelKey { shader: Shader::Residues, constants: Constants::Deep(is_deep) };
        self.device.launch(kernel, &input, 8 * count as u64, workgroups(count))
    }

    fn launch_series(
        &self,
        table: &SeriesTable,
        dispatch: SeriesDispatch,
    ) -> Result<PendingDispatch, GpuError> {
        let count = table.moduli * dispatch.pieces as usize;
        let kernel =
            KernelKey { shader: Shader::SeriesResidues, constants: Constants::Series(table.constants) };
        let output_bytes = (count * SUM_WORDS * 4) as u64;
        self.device.launch(kernel, &table.bytes_of(dispatch), output_bytes, workgroups(count))
    }

    fn residue_pace(&self, which: impl Fn(&ResiduePaces) -> Pace) -> Pace {
        which(&self.residue_paces.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn record_residue_dispatch(
        &self,
        which: impl Fn(&mut ResiduePaces) -> &mut Pace,
        items: u64,
        elapsed: Duration,
    ) {
        let mut paces = self.residue_paces.lock().unwrap_or_else(PoisonError::into_inner);
        which(&mut paces).record(u32::try_from(items).unwrap_or(u32::MAX), elapsed);
    }

    /// The fault drill: flips one bit of a kernel's result.
    fn apply_bit_flip(&self, residue: Option<&mut u64>) {
        if self.bit_flip
            && let Some(residue) = residue
        {
            *residue ^= 1;
        }
    }
}

fn workgroups(invocations: usize) -> u32 {
    u32::try_from(invocations).unwrap_or(u32::MAX).div_ceil(WORKGROUP_INVOCATIONS)
}

fn permille(done: usize, all: usize) -> u16 {
    u16::try_from(done * 1000 / all.max(1)).unwrap_or(1000)
}

fn joined_pair([low, high]: [u32; 2]) -> u64 {
    u64::from(low) | u64::from(high) << 32
}

/// Returns whether an expression is within the kernel's limits, if each expression has `moduli` invocations.
fn fits(expression: &ResidueExpression, moduli: usize) -> bool {
    // The invocations of a workgroup may take their turns together, so the turns of its expressions add up.
    let invocations = WORKGROUP_INVOCATIONS as usize;
    let expressions_per_workgroup = (invocations - 1).div_ceil(moduli.max(1)) + 1;
    let turns = expression.products() + STEP_TURNS * expression.steps().len() as u64;
    expression.depth() <= DEPTH_MAX
        && expression.products() <= PRODUCTS_MAX
        && turns * expressions_per_workgroup as u64 <= u64::from(WORK_TURNS_MAX)
        && pairs(expression) <= PAIRS_MAX / 4
}

/// Returns the encoded size of an expression in pairs of 32-bit words.
fn pairs(expression: &ResidueExpression) -> usize {
    let words = expression.steps().iter().map(|step| match step {
        ResidueOp::Constant(value) | ResidueOp::Power(value) => value.significant_digits::<u64>(),
        _ => 0,
    });
    1 + 2 * expression.steps().len() + words.sum::<usize>()
}

#[derive(Debug, Clone, Copy)]
struct BlockStart {
    expression: usize,
    modulus: usize,
}

/// The work of one dispatch of `residues`: either several expressions with all moduli, or one expression with some of
/// them.
#[derive(Debug, Clone)]
struct ExpressionBlock {
    expressions: Range<usize>,
    moduli: Range<usize>,
    products: u64,
}

impl ExpressionBlock {
    /// Returns the block that starts at `from`. It has at least one residue.
    fn next(expressions: &[&ResidueExpression], moduli: usize, from: BlockStart, pace: Pace) -> Self {
        let products_max = u64::from(pace.items());
        let cost = |expression: usize| {
            expressions.get(expression).map_or(1, |expression| expression.products().max(1))
        };
        let first = cost(from.expression);
        if from.modulus > 0 || first * moduli as u64 > products_max || moduli > RESIDUES_AT_ONCE_MAX {
            let batch = usize::try_from(products_max / first).unwrap_or(1).clamp(1, RESIDUES_AT_ONCE_MAX);
            let end = moduli.min(from.modulus + batch);
            let products = first * (end - from.modulus) as u64;
            return Self {
                expressions: from.expression..from.expression + 1,
                moduli: from.modulus..end,
                products,
            };
        }
        let mut end = from.expression;
        let mut products = 0;
        let mut input_pairs = 0;
        while let Some(expression) = expressions.get(end) {
            let more = cost(end) * moduli as u64;
            input_pairs += pairs(expression);
            let is_full = products + more > products_max
                || input_pairs > PAIRS_MAX
                || (end + 1 - from.expression) * moduli > RESIDUES_AT_ONCE_MAX;
            if is_full && end > from.expression {
                break;
            }
            products += more;
            end += 1;
        }
        Self { expressions: from.expression..end, moduli: 0..moduli, products }
    }

    /// Returns the start of the following block.
    fn end(&self, moduli: usize) -> BlockStart {
        if self.moduli.end < moduli {
            BlockStart { expression: self.expressions.start, modulus: self.moduli.end }
        } else {
            BlockStart { expression: self.expressions.end, modulus: 0 }
        }
    }
}

/// Encodes expressions and moduli as the shader's input struct.
fn batch_bytes(expressions: &[&ResidueExpression], moduli: &[Modulus]) -> Vec<u8> {
    let mut table: Vec<[u32; 2]> = Vec::new();
    let mut steps: Vec<[u32; 2]> = Vec::new();
    let mut words: Vec<u64> = Vec::new();
    for expression in expressions {
        let first = index(steps.len() / 2);
        for step in expression.steps() {
            let from = index(words.len());
            let mut take = |value: &Integer| words.extend(value.to_digits::<u64>(Order::Msf));
            let opcode = match step {
                ResidueOp::Constant(value) => {
                    take(value);
                    [0, u32::from(*value < 0)]
                }
                ResidueOp::Add => [1, 0],
                ResidueOp::Subtract => [2, 0],
                ResidueOp::Multiply => [3, 0],
                ResidueOp::Negate => [4, 0],
                ResidueOp::Power(exponent) => {
                    take(exponent);
                    [5, 0]
                }
            };
            steps.extend([opcode, [from, index(words.len())]]);
        }
        table.push([first, index(steps.len() / 2)]);
    }
    let expressions_at = 3 * moduli.len();
    let steps_at = expressions_at + table.len();
    let words_at = steps_at + steps.len();
    let header = [expressions.len(), moduli.len(), expressions_at, steps_at, words_at, 0].map(index);
    let mut bytes: Vec<u8> = header.iter().flat_map(|word| word.to_le_bytes()).collect();
    bytes.extend(moduli.iter().flat_map(modulus_words).flat_map(u64::to_le_bytes));
    bytes.extend(table.iter().chain(&steps).flatten().flat_map(|word| word.to_le_bytes()));
    bytes.extend(words.iter().flat_map(|word| word.to_le_bytes()));
    bytes
}

/// Converts an index to `u32`. Never saturates: [`PAIRS_MAX`] and the other limits keep every index far below
/// 2^32.
fn index(position: usize) -> u32 {
    u32::try_from(position).unwrap_or(u32::MAX)
}

fn modulus_words(modulus: &Modulus) -> [u64; 3] {
    [modulus.value(), modulus.inverse(), modulus.r_squared()]
}

/// The moduli and the series' coefficients modulo each of them, in the kernel's layout.
struct SeriesTable {
    constants: SeriesConstants,
    moduli: usize,
    rows: Vec<u8>,
}

impl SeriesTable {
    fn new(series: &HypergeometricSeries, moduli: &[Modulus]) -> Self {
        let polynomials = series.polynomials();
        let constants = SeriesConstants::of(series);
        let mut rows = Vec::new();
        for modulus in moduli {
            rows.extend(modulus_words(modulus).into_iter().flat_map(u64::to_le_bytes));
            for (polynomial, count) in polynomials.iter().zip(constants.0) {
                let forms = polynomial.coefficients().iter().map(|coefficient| modulus.form_of(coefficient));
                let padded = forms.chain(std::iter::repeat(0)).take(count.into());
                rows.extend(padded.flat_map(u64::to_le_bytes));
            }
        }
        Self { constants, moduli: moduli.len(), rows }
    }

    fn bytes_of(&self, dispatch: SeriesDispatch) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(24 + self.rows.len());
        bytes.extend(dispatch.first.to_le_bytes());
        let words = [dispatch.terms, dispatch.terms_per_invocation, dispatch.pieces, index(self.moduli)];
        bytes.extend(words.iter().flat_map(|word| word.to_le_bytes()));
        bytes.extend(&self.rows);
        bytes
    }
}

/// The terms of one series dispatch, and their split across invocations.
#[derive(Debug, Clone, Copy)]
struct SeriesDispatch {
    first: u64,
    terms: u32,
    terms_per_invocation: u32,
    pieces: u32,
    moduli: u32,
}

impl SeriesDispatch {
    fn new(first: u64, terms_left: u64, moduli: usize, items: u32, workgroups_max: u32) -> Self {
        let moduli = index(moduli).max(1);
        let terms = (items / moduli).max(TERMS_PER_INVOCATION_MIN);
        let terms = u32::try_from(terms_left).unwrap_or(u32::MAX).min(terms);
        let invocations = WORKGROUP_INVOCATIONS * WORKGROUPS_TARGET.min(workgroups_max);
        let pieces = (invocations / moduli).clamp(1, terms.div_ceil(TERMS_PER_INVOCATION_MIN));
        let terms_per_invocation = terms.div_ceil(pieces);
        Self { first, terms, terms_per_invocation, pieces: terms.div_ceil(terms_per_invocation), moduli }
    }

    fn items(self) -> u64 {
        u64::from(self.terms) * u64::from(self.moduli)
    }

    fn terms_of(self, piece: usize) -> Range<u64> {
        let first = self.first + piece as u64 * u64::from(self.terms_per_invocation);
        first..(first + u64::from(self.terms_per_invocation)).min(self.first + u64::from(self.terms))
    }
}

/// Joins the pieces of one modulus in order.
fn join_pieces(words: &[u32], modulus: &Modulus) -> RangeResidues {
    words
        .par_chunks_exact(SUM_WORDS)
        .with_min_len(1024)
        .map(piece_of)
        .reduce(|| RangeResidues::EMPTY, |left, right| left.merge(right, modulus))
}

/// Decodes the output of one invocation.
fn piece_of(words: &[u32]) -> RangeResidues {
    let (pairs, _) = words.as_chunks::<2>();
    let at = |position: usize| pairs.get(position).copied().map_or(0, joined_pair);
    RangeResidues { p: at(0), q: at(1), b: at(2), t: at(3) }
}
