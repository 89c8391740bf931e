//! Implements the FFT as a tree of polynomial remainders. The forward transform splits a complex polynomial
//! into remainders, and the inverse transform recombines them.
//!
//! A node is a polynomial modulo `x^(4m) - v`. With `u^4 = v`, it splits into its remainders modulo `x^m - u`,
//! `x^m + u`, `x^m - iu` and `x^m + iu`, recursively down to single blocks. All butterflies of a node use the
//! same few twiddle factors, and no permutation is needed. If the number of blocks is not a power of four, the
//! transform begins with steps of radix 2, 3, 5 or 7.
//!
//! A product walks the tree once, depth first. It splits a node, multiplies the children and recombines them,
//! so a subtree that fits in a cache is read into it only once. A node that exceeds the cache is split by several
//! levels at once (`columns.rs`).

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use std::{
    collections::BTreeMap,
    hint::black_box,
    sync::{Arc, PoisonError, RwLock},
};

use super::{
    block::{ComplexVector, FftBlock, Twiddle, WIDTH},
    butterflies::{Butterflies, Radix2Twiddle, Radix4Twiddles},
    columns::ColumnPass,
    simd::{Lanes, Registers, SimdRoutine},
    step::{CoefficientSource, FftStep, InPlace, PARALLEL_BLOCKS},
    twiddles::{self, RADIX4_TURNS, UnitAngle},
};
use crate::{
    parallel::{count_pass, count_pass_in_parts, for_each_chunk, join_if, map_if},
    thresholds::Thresholds,
};

/// A pass by columns within a transform copies its strips, which pays only for nodes that are so many times as long.
const COPYING_FACTOR: usize = 4;
/// Nodes of up to this many blocks fit in the L1 cache.
const L1_BLOCKS: usize = 64;

/// The plan for transforms of one size.
pub(super) enum FftPlan {
    /// Radix-4 steps. The children of node i are `4i + 1` to `4i + 4`.
    Radix4(Arc<[Radix4Twiddles]>),
    /// The same steps without a table. Each subtree of at most `derived_blocks` blocks derives its own when its turn
    /// comes. `angle` is that of the top node's v.
    Derived { angle: UnitAngle, derived_blocks: usize },
    /// One step, followed by the plans of the children. `powers` has the powers of each child's u.
    MixedRadix { step: Box<FftStep>, powers: Vec<Vec<Twiddle>>, children: Vec<FftPlan> },
}

/// Cached plans, by number of blocks and [`Thresholds::table_blocks`].
static PLANS: RwLock<BTreeMap<[usize; 2], Arc<FftPlan>>> = RwLock::new(BTreeMap::new());

/// Drops the cached plans and their twiddle factors, in case that a faulty core has computed them.
pub fn drop_tables() {
    twiddles::drop_cached();
    PLANS.write().unwrap_or_else(PoisonError::into_inner).clear();
}

impl FftPlan {
    /// Returns the plan for polynomials of `blocks` blocks modulo `x^length - i`.
    pub(super) fn for_blocks(registers: Registers, blocks: usize, thresholds: &Thresholds) -> Arc<Self> {
        let key = [blocks, thresholds.table_blocks];
        if let Some(plan) = PLANS.read().unwrap_or_else(PoisonError::into_inner).get(&key) {
            return Arc::clone(plan);
        }
        let root = UnitAngle::QUARTER;
        let derived_blocks = (blocks > thresholds.table_blocks).then_some(thresholds.table_blocks / 4);
        let plan = if derived_blocks.is_some() && blocks.is_power_of_two() {
            Self::mixed_radix(
                registers,
                root,
                FftStep::Four(root.radix4()),
                &RADIX4_TURNS,
                blocks,
                derived_blocks,
            )
        } else {
            Self::new(registers, root, blocks, derived_blocks)
        };
        let plan = Arc::new(plan);
        PLANS.write().unwrap_or_else(PoisonError::into_inner).insert(key, Arc::clone(&plan));
        plan
    }

    /// Like [`FftPlan::for_blocks`], for a power of four that is processed on one thread. It uses no cache.
    pub(super) fn uncached(blocks: usize) -> Self {
        assert!(blocks == 4_usize.pow(blocks.ilog(4)) && blocks < PARALLEL_BLOCKS);
        Self::Radix4(twiddles::computed(UnitAngle::QUARTER, blocks))
    }

    /// Builds the plan for polynomials modulo `x^length - v`, where `angle` is the angle of v.
    fn new(registers: Registers, angle: UnitAngle, blocks: usize, derived_blocks: Option<usize>) -> Self {
        let (step, radix) = match blocks {
            _ if blocks.is_multiple_of(7) => (FftStep::Seven(angle.odd_radix()), 7),
            _ if blocks.is_multiple_of(5) => (FftStep::Five(angle.odd_radix()), 5),
            _ if blocks.is_multiple_of(3) => (FftStep::Three(angle.odd_radix()), 3),
            _ if blocks.ilog2() % 2 == 1 => (FftStep::Two(Radix2Twiddle(angle.divided(0, 2).root())), 2),
            _ => {
                return match derived_blocks {
                    Some(derived_blocks) => Self::Derived { angle, derived_blocks },
                    None => Self::Radix4(twiddles::cached(registers, angle, blocks)),
                };
            }
        };
        Self::mixed_radix(registers, angle, step, &[0, 1, 2, 3, 4, 5, 6][..radix], blocks, derived_blocks)
    }

    /// `turns` has, for each child, the full turns that are added to `angle` before it is divided.
    fn mixed_radix(
        registers: Registers,
        angle: UnitAngle,
        step: FftStep,
        turns: &[u64],
        blocks: usize,
        derived_blocks: Option<usize>,
    ) -> Self {
        let radix = turns.len() as u64;
        let angles = turns.iter().map(|turns| angle.divided(*turns, radix));
        let powers = angles.clone().map(|angle| (0..radix).map(|power| angle.times(power).root()).collect());
        let child = |angle| Self::new(registers, angle, blocks / turns.len(), derived_blocks);
        let children = map_if(blocks >= PARALLEL_BLOCKS, angles.collect(), &child);
        Self::MixedRadix { step: Box::new(step), powers: powers.collect(), children }
    }

    pub(super) fn root(&self, registers: Registers, thresholds: &'static Thresholds) -> FftNode<'_> {
        FftNode { registers, thresholds, plan: self, index: 0 }
    }

    /// Returns, for each child of the root, the weights of the input segments that sum to it. Every plan that is too
    /// large for a table has them.
    pub(super) fn parts(&self) -> Option<&[Vec<Twiddle>]> {
        match self {
            Self::MixedRadix { powers, .. } => Some(powers),
            Self::Radix4(_) | Self::Derived { .. } => None,
        }
    }
}

/// The factor by which a polynomial is multiplied.
pub(super) enum OtherFactor<'o> {
    /// The polynomial itself.
    Same,
    Transformed(&'o [FftBlock]),
    /// It is transformed in these blocks, beside the first factor. Without a source, they hold its coefficients.
    Untransformed(&'o mut [FftBlock], Option<CoefficientSource<'o>>),
}

impl OtherFactor<'_> {
    /// Returns the factors for the first `blocks` blocks of a node that is split, and for the others.
    fn split_at(self, blocks: usize) -> [Self; 2] {
        match self {
            Self::Same => [Self::Same, Self::Same],
            Self::Transformed(all) => <[_; 2]>::from(all.split_at(blocks)).map(Self::Transformed),
            Self::Untransformed(all, _) => {
                <[_; 2]>::from(all.split_at_mut(blocks)).map(|part| Self::Untransformed(part, None))
            }
        }
    }

    /// How often a product reads or writes each block of this factor.
    fn accesses(&self) -> usize {
        match self {
            Self::Same => 0,
            Self::Transformed(_) => 1,
            Self::Untransformed(..) => 2,
        }
    }
}

/// Multiplies each part of `part_blocks` blocks by the same part of `other`. `node_of` returns the node of a part.
fn multiply_parts<'p>(
    data: &mut [FftBlock],
    other: OtherFactor<'_>,
    part_blocks: usize,
    node_of: &(dyn Fn(usize) -> FftNode<'p> + Sync),
) {
    let bytes = size_of_val(data);
    count_pass_in_parts(bytes, part_blocks * size_of::<FftBlock>(), (2 + other.accesses()) * bytes);
    multiply_parts_from(0, data, other, part_blocks, node_of);
}

fn multiply_parts_from<'p>(
    first: usize,
    data: &mut [FftBlock],
    other: OtherFactor<'_>,
    part_blocks: usize,
    node_of: &(dyn Fn(usize) -> FftNode<'p> + Sync),
) {
    if data.len() == part_blocks {
        return node_of(first).multiply(data, None, other);
    }
    let is_parallel = data.len() >= PARALLEL_BLOCKS;
    let half = data.len() / part_blocks / 2;
    let (low, high) = data.split_at_mut(half * part_blocks);
    let [other_low, other_high] = other.split_at(half * part_blocks);
    join_if(
        is_parallel,
        || multiply_parts_from(first, low, other_low, part_blocks, node_of),
        || multiply_parts_from(first + half, high, other_high, part_blocks, node_of),
    );
}

/// Transforms each part of `part_blocks` blocks. `node_of` returns the node of a part.
fn transform_parts<'p>(
    data: &mut [FftBlock],
    part_blocks: usize,
    node_of: &(dyn Fn(usize) -> FftNode<'p> + Sync),
) {
    let bytes = size_of_val(data);
    count_pass_in_parts(bytes, part_blocks * size_of::<FftBlock>(), 2 * bytes);
    let transform = |index, part: &mut [FftBlock]| node_of(index).transform(part, None);
    if data.len() >= PARALLEL_BLOCKS {
        for_each_chunk(data, part_blocks, &transform);
    } else {
        data.chunks_exact_mut(part_blocks).enumerate().for_each(|(index, part)| transform(index, part));
    }
}

/// A node of a plan's tree.
#[derive(Clone, Copy)]
pub(super) struct FftNode<'p> {
    registers: Registers,
    thresholds: &'static Thresholds,
    plan: &'p FftPlan,
    /// The position among the radix-4 steps.
    index: usize,
}

impl<'p> FftNode<'p> {
    fn child(self, child: usize) -> Self {
        match self.plan {
            FftPlan::Radix4(_) | FftPlan::Derived { .. } => {
                Self { index: 4 * self.index + 1 + child, ..self }
            }
            FftPlan::MixedRadix { children, .. } => Self { plan: &children[child], index: 0, ..self },
        }
    }

    fn step(self) -> FftStep {
        match self.plan {
            FftPlan::Radix4(roots) => FftStep::Four(roots[self.index]),
            FftPlan::Derived { angle, .. } => FftStep::Four(angle.of_node(self.index).radix4()),
            FftPlan::MixedRadix { step, .. } => **step,
        }
    }

    fn radix(self) -> usize {
        match self.plan {
            FftPlan::Radix4(_) | FftPlan::Derived { .. } => 4,
            FftPlan::MixedRadix { children, .. } => children.len(),
        }
    }

    /// The forward transform, from coefficients to remainders. Without a `source`, `data` holds the
    /// coefficients.
    pub(super) fn transform(self, data: &mut [FftBlock], source: Option<CoefficientSource<'_>>) {
        if let Some(plan) = self.with_table(data.len()) {
            return plan.root(self.registers, self.thresholds).transform(data, source);
        }
        if let Some(subtree) = self.subtree(data, source) {
            return self.registers.run(SubtreeTransform(subtree));
        }
        let rows_of = if source.is_some() { NodeRows::of_root } else { NodeRows::of_inner };
        if let Some(rows) = rows_of(self, data.len()) {
            rows.pass.split(data, source);
            return transform_parts(data, rows.pass.row_blocks, &|row| rows.nodes[row]);
        }
        self.apply::<false>(&self.step(), data, source);
        transform_parts(data, data.len() / self.radix(), &|child| self.child(child));
    }

    /// Multiplies a polynomial by `other`. Leaves the coefficients of the product in `data`, scaled by the number of
    /// blocks.
    pub(super) fn multiply(
        self,
        data: &mut [FftBlock],
        source: Option<CoefficientSource<'_>>,
        mut other: OtherFactor<'_>,
    ) {
        if let Some(plan) = self.with_table(data.len()) {
            return plan.root(self.registers, self.thresholds).multiply(data, source, other);
        }
        if let Some(subtree) = self.subtree(data, source) {
            let other = match other {
                OtherFactor::Same => None,
                OtherFactor::Transformed(other) => Some(other),
                OtherFactor::Untransformed(other, source) => {
                    self.transform(other, source);
                    Some(&*other)
                }
            };
            return self.registers.run(SubtreeProduct { subtree, other });
        }
        if let Some(rows) = NodeRows::of_inner(self, data.len()) {
            rows.pass.split(data, source);
            rows.multiply(data, other);
            return rows.pass.combine(data);
        }
        let step = self.step();
        self.apply::<false>(&step, data, source);
        if let OtherFactor::Untransformed(other, source) = &mut other {
            self.apply::<false>(&step, other, *source);
        }
        multiply_parts(data, other, data.len() / self.radix(), &|child| self.child(child));
        self.apply::<true>(&step, data, None);
    }

    /// If this node of `blocks` blocks is due to derive its twiddle factors, returns its plan with them.
    fn with_table(self, blocks: usize) -> Option<FftPlan> {
        match *self.plan {
            FftPlan::Derived { angle, derived_blocks } if blocks <= derived_blocks => {
                Some(FftPlan::Radix4(twiddles::derived(self.registers, angle.of_node(self.index), blocks)))
            }
            _ => None,
        }
    }

    /// Applies this node's step in place.
    fn apply<const IS_INVERSE: bool>(
        self,
        step: &FftStep,
        data: &mut [FftBlock],
        source: Option<CoefficientSource<'_>>,
    ) {
        let bytes = size_of_val(data);
        count_pass(bytes, if source.is_some() { bytes } else { 2 * bytes });
        step.apply::<IS_INVERSE>(self.registers, InPlace { data, source, may_fork: true });
    }

    /// If the node is a small radix-4 subtree, fills it from `source` and returns it.
    fn subtree<'d>(
        self,
        data: &'d mut [FftBlock],
        source: Option<CoefficientSource<'_>>,
    ) -> Option<SmallSubtree<'d>>
    where
        'p: 'd,
    {
        match self.plan {
            FftPlan::Radix4(roots) if data.len() <= L1_BLOCKS => {
                if let Some(source) = source {
                    source(0, data);
                }
                Some(SmallSubtree { data, roots, node: self.index })
            }
            _ => None,
        }
    }
}

/// The descendants into which one pass by columns splits a node.
pub(super) struct NodeRows<'p> {
    pub(super) pass: ColumnPass,
    nodes: Vec<FftNode<'p>>,
}

impl<'p> NodeRows<'p> {
    /// Returns `None` if a transform of `blocks` blocks is split one level at a time.
    pub(super) fn of_root(root: FftNode<'p>, blocks: usize) -> Option<Self> {
        (blocks > root.thresholds.column_blocks).then(|| Self::new(root, blocks, root.thresholds.rows_max))
    }

    /// Like [`Self::of_root`], for a node that holds its coefficients.
    fn of_inner(node: FftNode<'p>, blocks: usize) -> Option<Self> {
        let pays = blocks > COPYING_FACTOR * node.thresholds.column_blocks;
        pays.then(|| Self::new(node, blocks, node.thresholds.rows_max))
    }

    /// Returns those of these rows of `node` that belong to one child.
    pub(super) fn of_child(&self, node: FftNode<'p>, child: usize) -> Self {
        let count = self.nodes.len() / node.radix();
        Self::new(node.child(child), count * self.pass.row_blocks, count)
    }

    fn new(node: FftNode<'p>, blocks: usize, rows_max: usize) -> Self {
        let mut levels = Vec::new();
        let mut nodes = vec![node];
        while blocks / nodes.len() > node.thresholds.row_blocks && nodes.len() * nodes[0].radix() <= rows_max
        {
            levels.push(nodes.iter().map(|node| node.step()).collect());
            nodes = nodes.iter().flat_map(|node| (0..node.radix()).map(|child| node.child(child))).collect();
        }
        Self { pass: ColumnPass::new(node.registers, levels, blocks, node.thresholds.strip_blocks), nodes }
    }

    /// Multiplies the rows of `data`, which is split, by those of `other`, which may still have to be split.
    pub(super) fn multiply(&self, data: &mut [FftBlock], mut other: OtherFactor<'_>) {
        if let OtherFactor::Untransformed(other, source) = &mut other {
            self.pass.split(other, source.take());
        }
        multiply_parts(data, other, self.pass.row_blocks, &|row| self.nodes[row]);
    }
}

/// A radix-4 subtree of 4, 16 or 64 blocks, which is transformed level by level.
struct SmallSubtree<'d> {
    data: &'d mut [FftBlock],
    roots: &'d [Radix4Twiddles],
    node: usize,
}

impl<'d> SmallSubtree<'d> {
    /// The twiddle factors of the level that has `count` nodes.
    #[inline(always)]
    fn level_roots(&self, count: usize) -> &'d [Radix4Twiddles] {
        &self.roots[count * self.node + count / 3..][..count]
    }

    /// Applies the butterflies of all nodes of `LENGTH` blocks, if the subtree has any.
    #[inline(always)]
    fn level<L: Lanes, const LENGTH: usize, const IS_INVERSE: bool>(&mut self) {
        let roots = self.level_roots(self.data.len() / LENGTH);
        let (nodes, _) = self.data.as_chunks_mut::<LENGTH>();
        for index in 0..roots.len() {
            let (low, high) = nodes[index].split_at_mut(LENGTH / 2);
            let (a, b) = low.split_at_mut(LENGTH / 4);
            let (c, d) = high.split_at_mut(LENGTH / 4);
            Butterflies::<_, 4, IS_INVERSE> { parts: [a, b, c, d], butterfly: roots[index] }.call::<L>();
        }
    }

    #[inline(always)]
    fn transform<L: Lanes>(&mut self) {
        self.level::<L, L1_BLOCKS, false>();
        self.level::<L, 16, false>();
        self.level::<L, 4, false>();
    }
}

struct SubtreeTransform<'d>(SmallSubtree<'d>);

impl SimdRoutine for SubtreeTransform<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(mut self) {
        self.0.transform::<L>();
    }
}

/// Transforms a subtree, multiplies its leaves by those of `other` or by themselves, and transforms it back.
struct SubtreeProduct<'d> {
    subtree: SmallSubtree<'d>,
    other: Option<&'d [FftBlock]>,
}

impl SimdRoutine for SubtreeProduct<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let Self { mut subtree, other } = self;
        subtree.transform::<L>();
        // The moduli of four leaves come from the twiddle factor of their parent.
        for (index, roots) in subtree.level_roots(subtree.data.len() / 4).iter().enumerate() {
            let [re, im] = roots.root;
            let values = [[re, im], [-re, -im], [-im, re], [im, -re]];
            for (leaf, value) in values.iter().enumerate() {
                let at = 4 * index + leaf;
                let own = &subtree.data[at];
                let factor = if let Some(other) = other { &other[at] } else { own };
                subtree.data[at] = block_product::<L>(factor, own, *value);
            }
        }
        subtree.level::<L, 4, true>();
        subtree.level::<L, 16, true>();
        subtree.level::<L, L1_BLOCKS, true>();
    }
}

/// Computes `a b` modulo `x^8 - value`, as the sum of `a_j x^j b` over the coefficients of a.
///
/// Each complex product takes three real ones (Gauss): those of the real parts, of the imaginary parts, and of
/// the sums of both parts. They are accumulated separately and combined once.
#[inline(always)]
fn block_product<L: Lanes>(a: &FftBlock, b: &FftBlock, value: Twiddle) -> FftBlock {
    let mut product = FftBlock::ZERO;
    let zero = ComplexVector::<L>::all([0.0, 0.0]);
    let value = ComplexVector::all(value);
    let parts = WIDTH / L::COUNT;
    // The lower half of `wide` holds b times `value`, which are the coefficients that wrap around.
    let mut wide = [zero; 4];
    for part in 0..parts {
        wide[parts + part] = ComplexVector::load(b, part * L::COUNT);
        wide[part] = wide[parts + part].times(value);
    }
    let mut wide_sums = [L::all(0.0); 4];
    for part in 0..2 * parts {
        wide_sums[part] = wide[part].re.plus(wide[part].im);
    }
    let mut sums = [0.0; WIDTH];
    for part in 0..parts {
        let own = ComplexVector::<L>::load(a, part * L::COUNT);
        own.re.plus(own.im).store(&mut sums[part * L::COUNT..]);
    }
    // Keep the sums in memory, from which a broadcast needs no arithmetic unit.
    let sums = black_box(&sums);
    let re = convolved([wide[0].re, wide[1].re, wide[2].re, wide[3].re], &a.re);
    let im = convolved([wide[0].im, wide[1].im, wide[2].im, wide[3].im], &a.im);
    let both = convolved(wide_sums, sums);
    for part in 0..parts {
        let coefficients =
            ComplexVector { re: re[part].minus(im[part]), im: both[part].minus(re[part].plus(im[part])) };
        coefficients.store(&mut product, part * L::COUNT);
    }
    product
}

/// Returns the sum over j of `factors[j]` times the eight numbers of `wide` from `8 - j` on, in one or two vectors.
#[inline(always)]
fn convolved<L: Lanes>(wide: [L; 4], factors: &[f64; WIDTH]) -> [L; 2] {
    let parts = WIDTH / L::COUNT;
    let mut sums = [L::all(0.0); 2];
    for part in 0..parts {
        sums[part] = wide[parts + part].times(L::all(factors[0]));
    }
    // Unrolled, so that every index is a compile-time constant.
    macro_rules! add {
        ($($up:literal)*) => { $(
            for part in 0..parts {
                let at = (WIDTH - $up) / L::COUNT + part;
                let from = (WIDTH - $up) % L::COUNT;
                let above = if from == 0 { at } else { at + 1 };
                sums[part] = wide[at].across(wide[above], from).times_plus(L::all(factors[$up]), sums[part]);
            }
        )* };
    }
    // Shifts that are four apart share a vector, which then needs its register only briefly.
    add!(4 1 5 2 6 3 7);
    sums
}
