//! Turns operations on long integers into passes of the kernels. `shaders/long/work.wgsl` describes their parameters.
//!
//! | product | method |
//! |---|---|
//! | a factor of a few words | word by word, in one pass |
//! | up to 4,096 words | one pass transforms, multiplies and transforms back, within a workgroup |
//! | longer | one or two more passes each way |
//!
//! One pass serves all factors, numbers and primes of an operation, as far as the scratch memory allows.

use arithmetic::card::{CardSpan, ProductSum, ShapedSum, SpanMapping, SummaryPlan};

use super::primes::product_arguments;
use crate::{
    kernel::{Constants, KernelKey},
    shader::Shader,
};

pub(super) const WORK_WORDS: usize = 112;
/// These must match `long/transform.wgsl` and `long/blocks.wgsl`.
pub(super) const TILE_LOG2: u32 = 12;
const CHUNK_WORDS: u32 = 16;
const BLOCK_CHUNKS: u32 = 64;
/// The words of the records of one block, for three results.
const RECORD_WORDS: u64 = 24;
/// The flags of a link in `long_convolution.wgsl`.
const MULTIPLIES: u32 = 8;
const SQUARES: u32 = 16;
/// A pass has at least two steps.
const PASS_LEVELS_MIN: u32 = 5;
/// With more levels, a pass with long strides would read fewer than sixteen adjacent words.
const COLUMN_LEVELS_MAX: u32 = 8;
/// A factor of at most so many words needs no transform.
const SHORT_WORDS_MAX: u32 = 40;
/// A sum of two products needs scratch for so many transforms: its factors for one prime, and its result for all three.
pub(super) const TRANSFORMS_MIN: u64 = 7;
/// Six factors and three results, for all primes.
pub(super) const TRANSFORMS_MAX: u64 = 27;

/// One kernel over a grid of workgroups.
#[derive(Debug, Clone)]
pub(super) struct KernelPass {
    pub(super) kernel: KernelKey,
    pub(super) work: PassWork,
    /// The workgroups of a batch, the batches, and the primes.
    pub(super) groups: [u32; 3],
    /// About the time of a workgroup, where an invocation of a transform takes 1.
    pub(super) cost: u32,
}

/// The shaders' `Work`.
#[derive(Debug, Clone, Default)]
pub(super) struct PassWork {
    points_log2: u32,
    chunks: u32,
    records: u32,
    arguments: [[u32; 4]; 6],
    pairs: [[u32; 4]; 3],
    results: Vec<PassBatch>,
    operands: Vec<PassBatch>,
}

/// The shaders' `Batch`.
#[derive(Debug, Clone, Copy)]
struct PassBatch {
    span: CardSpan,
    transforms: u32,
    tiles: u32,
    addends: u32,
}

impl From<CardSpan> for PassBatch {
    fn from(span: CardSpan) -> Self {
        Self { span, transforms: 0, tiles: 0, addends: 0 }
    }
}

impl PassWork {
    fn of(mappings: &[SpanMapping]) -> Self {
        Self {
            results: mappings.iter().map(|mapping| mapping.result.into()).collect(),
            operands: mappings.iter().map(|mapping| mapping.operand.into()).collect(),
            ..Self::default()
        }
    }

    fn of_products(factors: &[CardSpan], sums: &[ProductSum]) -> Self {
        let mut work =
            Self { operands: factors.iter().map(|span| (*span).into()).collect(), ..Self::default() };
        for (index, sum) in sums.iter().enumerate() {
            work.results.push(PassBatch { addends: small(sum.pairs.len()), ..sum.result.into() });
            for (place, factor) in sum.pairs.as_flattened().iter().enumerate() {
                work.pairs[index][place] = small(*factor);
            }
        }
        work
    }

    /// Replaces the pairs by the chain of `long_convolution.wgsl`. Adjacent products share the transform of a factor.
    fn link_factors(&mut self, sums: &[ProductSum]) {
        let mut later_pairs = sums.iter().flat_map(|sum| &sum.pairs).skip(1);
        let mut previous = None;
        for (index, sum) in sums.iter().enumerate() {
            let mut links = Vec::new();
            for &[a, b] in &sum.pairs {
                let is_a_next = later_pairs.next().is_some_and(|next| next.contains(&a));
                let is_b_first = previous == Some(b) || (previous != Some(a) && is_a_next);
                let [first, second] = if is_b_first { [b, a] } else { [a, b] };
                if first != second && previous != Some(first) {
                    links.push(small(first));
                }
                links.push(small(second) | MULTIPLIES | if first == second { SQUARES } else { 0 });
                previous = Some(second);
            }
            self.pairs[index][..links.len()].copy_from_slice(&links);
            self.results[index].addends = small(links.len());
        }
    }

    /// Returns the most numbers of a result.
    fn count(&self) -> u32 {
        self.results.iter().map(|result| result.span.count).max().unwrap_or(0)
    }

    /// Appends [`WORK_WORDS`] words.
    pub(super) fn encode(&self, first_group: u32, words: &mut Vec<u32>) {
        words.extend_from_slice(&[first_group, self.points_log2, self.chunks, self.records]);
        words.extend_from_slice(self.arguments.as_flattened());
        words.extend_from_slice(self.pairs.as_flattened());
        for (batches, room) in [(&self.results, 3), (&self.operands, 6)] {
            assert!(batches.len() <= room);
            // Spare places repeat a batch, so that a kernel may read through them.
            for batch in batches.iter().cycle().take(room) {
                let CardSpan { address, stride, words: width, count, padding } = batch.span;
                words.extend_from_slice(&[address, stride, width, count, padding]);
                words.extend_from_slice(&[batch.transforms, batch.tiles, batch.addends]);
            }
        }
    }
}

fn small(value: impl TryInto<u32>) -> u32 {
    value.try_into().unwrap_or(u32::MAX)
}

fn plain(shader: Shader) -> KernelKey {
    KernelKey { shader, constants: Constants::None }
}

/// Returns the scratch for the records of carries. A number that has records fills more than half of its blocks.
pub(super) fn records_words(memory_words: u64) -> u64 {
    RECORD_WORDS * (2 * memory_words).div_ceil((BLOCK_CHUNKS * CHUNK_WORDS).into())
}

/// Returns the levels of each forward pass. The last is as short as it can be, because it then reads the fewest roots.
fn pass_levels(points_log2: u32, are_short: bool) -> Vec<u32> {
    if points_log2 <= TILE_LOG2 {
        return vec![points_log2];
    }
    if are_short && points_log2 == 3 * PASS_LEVELS_MIN {
        return vec![PASS_LEVELS_MIN; 3];
    }
    let middle = if points_log2 > TILE_LOG2 + COLUMN_LEVELS_MAX { COLUMN_LEVELS_MAX } else { 0 };
    let first = (points_log2 - middle - COLUMN_LEVELS_MAX).min(COLUMN_LEVELS_MAX);
    [first, middle, points_log2 - middle - first].into_iter().filter(|levels| *levels > 0).collect()
}

/// Returns the log2 of the transform that the longest product needs.
fn points_log2(factors: &[CardSpan], sums: &[ProductSum]) -> u32 {
    let pairs = sums.iter().flat_map(|sum| &sum.pairs);
    let coefficients = pairs.map(|[a, b]| factors[*a].words + factors[*b].words - 1).max().unwrap_or(1);
    coefficients.next_power_of_two().ilog2().max(PASS_LEVELS_MIN)
}

/// Returns up to `count` numbers from `first` on.
fn part(span: CardSpan, first: u32, count: u32) -> CardSpan {
    if span.stride == 0 {
        return span;
    }
    let first = first.min(span.count);
    CardSpan { address: span.address + first * span.stride, count: count.min(span.count - first), ..span }
}

/// Collects the passes of operations.
#[derive(Debug)]
pub(super) struct PassPlanner {
    pub(super) passes: Vec<KernelPass>,
    /// The scratch for transforms. The records of carries follow it.
    pub(super) transform_words: u32,
    pub(super) has_short_passes: bool,
}

impl PassPlanner {
    pub(super) fn sums(&mut self, sums: &[ShapedSum]) {
        let mut work = PassWork::default();
        for (index, ShapedSum { addends, result }) in sums.iter().enumerate() {
            work.results.push(PassBatch { addends: small(addends.len()), ..(*result).into() });
            work.operands.extend(addends.iter().cycle().take(2).map(|(span, _)| PassBatch::from(*span)));
            for (place, (_, shape)) in addends.iter().enumerate() {
                // Beyond these bounds, all words of the result come from outside the operand.
                let first_word = (-shape.shift).div_euclid(32).clamp(-(1 << 30), 1 << 30);
                let first_word = i32::try_from(first_word).unwrap_or(0).cast_unsigned();
                let cut = shape.cut.unwrap_or(u64::MAX);
                work.arguments[2 * index + place] =
                    [first_word, small((-shape.shift).rem_euclid(32)), small(cut / 32), small(cut % 32)];
                work.pairs[index][place] = if shape.is_negated { u32::MAX } else { 0 };
            }
        }
        let has_carries = sums.iter().any(|sum| sum.addends.len() > 1 || sum.addends[0].1.is_negated);
        self.write_columns(Shader::LongSum, work, 1, has_carries);
    }

    /// Runs a kernel that includes `long/carries.wgsl`, and completes its carries.
    fn write_columns(&mut self, shader: Shader, mut work: PassWork, invocation_cost: u32, has_carries: bool) {
        let chunks =
            work.results.iter().map(|result| result.span.words).max().unwrap_or(1).div_ceil(CHUNK_WORDS);
        work.chunks = chunks.next_power_of_two().min(chunks.next_multiple_of(BLOCK_CHUNKS));
        work.records = self.transform_words;
        let blocks = (work.chunks * work.count()).div_ceil(BLOCK_CHUNKS);
        let groups = [blocks, small(work.results.len()), 1];
        let cost = invocation_cost * BLOCK_CHUNKS;
        self.passes.push(KernelPass { kernel: plain(shader), work: work.clone(), groups, cost });
        if has_carries && work.chunks > BLOCK_CHUNKS {
            // A workgroup may read the records of all blocks below it.
            let cost = BLOCK_CHUNKS / 4 + work.chunks / BLOCK_CHUNKS / 32;
            self.passes.push(KernelPass { kernel: plain(Shader::LongCarry), work, groups, cost });
        }
    }

    /// Runs a kernel in which an invocation takes `steps` products of words for one number.
    fn each_number(&mut self, shader: Shader, work: PassWork, steps: u32) {
        let groups = [work.count().div_ceil(shader.invocations()), small(work.results.len()), 1];
        self.passes.push(KernelPass { kernel: plain(shader), work, groups, cost: steps });
    }

    pub(super) fn polynomials(&mut self, polynomials: &[SpanMapping]) {
        let steps = polynomials.iter().map(|each| each.operand.count * each.result.words).max().unwrap_or(1);
        self.each_number(Shader::LongPolynomial, PassWork::of(polynomials), steps);
    }

    pub(super) fn decimals(&mut self, fractions: CardSpan, result: CardSpan) {
        self.each_number(
            Shader::LongDecimals,
            PassWork::of(&[SpanMapping { operand: fractions, result }]),
            fractions.words * result.words,
        );
    }

    pub(super) fn summaries(&mut self, numbers: &[SpanMapping], plan: SummaryPlan) {
        let modulus = u128::from(plan.modulus);
        let word_power = |exponent| (0..exponent).fold(1, |power, _| (power << 64) % modulus);
        let halves = |value: u128| [small(value & u128::from(u32::MAX)), small(value >> 32)];
        let [low, high] = halves(modulus);
        // Each step doubles the correct bits.
        let inverse = (0..4)
            .fold(low, |inverse, _| inverse.wrapping_mul(2_u32.wrapping_sub(low.wrapping_mul(inverse))));
        let mut work = PassWork::of(numbers);
        work.arguments[0] = [low, high, inverse, plan.stretch_words];
        work.arguments[1].copy_from_slice([halves(word_power(2)), halves(word_power(65))].as_flattened());
        let groups = [work.count(), small(numbers.len()), 1];
        self.passes.push(KernelPass {
            kernel: plain(Shader::LongSummary),
            work,
            groups,
            cost: plan.stretch_words / 16,
        });
    }

    pub(super) fn products(&mut self, factors: &[CardSpan], sums: &[ProductSum]) {
        let mut sums = sums.to_vec();
        let mut short_words = 0;
        for pair in sums.iter_mut().flat_map(|sum| &mut sum.pairs) {
            if factors[pair[0]].words < factors[pair[1]].words {
                pair.reverse();
            }
            short_words = short_words.max(factors[pair[1]].words);
        }
        if short_words <= SHORT_WORDS_MAX {
            let work = PassWork::of_products(factors, &sums);
            self.write_columns(Shader::LongShortProduct, work, 1 + short_words / 4, true);
        } else if !self.by_transforms(factors, &sums, 3) {
            for ProductSum { result, pairs } in sums {
                let own: Vec<CardSpan> = pairs.as_flattened().iter().map(|index| factors[*index]).collect();
                let pairs = (0..pairs.len()).map(|index| [2 * index, 2 * index + 1]).collect();
                let fits = self.by_transforms(&own, &[ProductSum { result, pairs }], 1);
                assert!(fits, "a product is longer than the room allows");
            }
        }
    }

    /// Takes `primes` primes and as many numbers as fit at a time. Returns `false` if not even one number fits.
    fn by_transforms(&mut self, factors: &[CardSpan], sums: &[ProductSum], primes: u32) -> bool {
        let points_log2 = points_log2(factors, sums);
        // A single pass keeps the transforms of the factors in its registers.
        let stored_primes = if points_log2 > TILE_LOG2 { primes } else { 0 };
        let transforms = stored_primes * small(factors.len()) + 3 * small(sums.len());
        let count_max = (self.transform_words / transforms) >> TILE_LOG2 << TILE_LOG2 >> points_log2;
        if count_max == 0 {
            return false;
        }
        let total = sums[0].result.count;
        for first in (0..total).step_by(count_max as usize) {
            let count = count_max.min(total - first);
            let mut work = PassWork { points_log2, ..PassWork::of_products(factors, sums) };
            work.link_factors(sums);
            let mut used_words = 0;
            for (batches, primes) in [(&mut work.operands, stored_primes), (&mut work.results, 3)] {
                for batch in batches {
                    let numbers = if batch.span.stride == 0 { 1 } else { count };
                    batch.span = part(batch.span, first, count);
                    batch.tiles = (numbers << points_log2).div_ceil(1 << TILE_LOG2);
                    batch.transforms = used_words;
                    used_words += (primes * batch.tiles) << TILE_LOG2;
                }
            }
            for first_prime in (0..3).step_by(primes as usize) {
                self.convolve(&work, first_prime, primes);
            }
            work.arguments[..3].copy_from_slice(&product_arguments(points_log2));
            self.write_columns(Shader::LongProduct, work, 2, true);
        }
        true
    }

    /// Transforms the operands, and the results back.
    fn convolve(&mut self, work: &PassWork, first_prime: u32, primes: u32) {
        let levels = pass_levels(work.points_log2, self.has_short_passes);
        let last = levels.len() - 1;
        let results = small(work.results.len());
        let mut push = |kernel: KernelKey, pass: usize, groups, transforms: u32| {
            let mut work = work.clone();
            work.arguments[0] = [levels[pass], levels[pass + 1..].iter().sum(), first_prime, results];
            self.passes.push(KernelPass {
                kernel,
                work,
                groups,
                cost: transforms * kernel.shader.invocations(),
            });
        };
        let for_pass = |shader, pass| KernelKey { shader, constants: Constants::FirstPass(pass == 0) };
        let operand_tiles = work.operands.iter().map(|operand| operand.tiles).sum();
        for pass in 0..last {
            push(for_pass(Shader::LongForward, pass), pass, [operand_tiles, 1, primes], 1);
        }
        let tiles = work.results[0].tiles;
        let links: u32 = work.results.iter().map(|result| result.addends).sum();
        push(for_pass(Shader::LongConvolution, last), last, [tiles, 1, primes], links + results);
        for pass in (0..last).rev() {
            push(plain(Shader::LongInverse), pass, [tiles, results, primes], 1);
        }
    }
}
