//! Implements the FFT as a tree of polynomial remainders. The forward transform splits a complex polynomial
//! into remainders, and the inverse transform recombines them.
//!
//! A node is a polynomial modulo `x^(4m) - v`. With `u^4 = v`, it splits into its remainders modulo `x^m - u`,
//! `x^m + u`, `x^m - iu` and `x^m + iu`, recursively down to single blocks. All butterflies of a node use the
//! same few twiddle factors, and no permutation is needed. If the number of blocks is not a power of four, the
//! transform begins with steps of radix 2, 3, 5 or 7.
//!
//! A product walks the tree once, depth first. It splits a node, multiplies the children and recombines them,
//! so a subtree that fits in a cache is read into it only once.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use std::{
    array,
    collections::BTreeMap,
    hint::black_box,
    sync::{Arc, PoisonError, RwLock},
};

use super::{
    block::{ComplexVector, FftBlock, Twiddle, WIDTH},
    butterflies::{Butterflies, Butterfly, OddRadixTwiddles, Radix2Twiddle, Radix4Twiddles},
    simd::{Lanes, Registers, SimdRoutine},
    twiddles::{self, RADIX4_TURNS, UnitAngle},
};
use crate::{
    parallel::{count_pass, count_pass_in_parts, for_each_chunk, join},
    thresholds::Thresholds,
};

/// Nodes of up to this many blocks fit in the L1 cache.
const L1_BLOCKS: usize = 64;
/// Nodes with fewer blocks are processed on one thread.
const PARALLEL_BLOCKS: usize = 4_096;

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

/// The butterflies that split one node.
#[derive(Clone, Copy)]
pub(super) enum FftStep {
    Two(Radix2Twiddle),
    Three(OddRadixTwiddles<3>),
    Four(Radix4Twiddles),
    Five(OddRadixTwiddles<5>),
    Seven(OddRadixTwiddles<7>),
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
    pub(super) fn for_blocks(blocks: usize, thresholds: &Thresholds) -> Arc<Self> {
        let key = [blocks, thresholds.table_blocks];
        if let Some(plan) = PLANS.read().unwrap_or_else(PoisonError::into_inner).get(&key) {
            return Arc::clone(plan);
        }
        let root = UnitAngle::QUARTER;
        let derived_blocks = (blocks > thresholds.table_blocks).then_some(thresholds.table_blocks / 4);
        let plan = if derived_blocks.is_some() && blocks.is_power_of_two() {
            Self::mixed_radix(root, FftStep::Four(root.radix4()), &RADIX4_TURNS, blocks, derived_blocks)
        } else {
            Self::new(root, blocks, derived_blocks)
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
    fn new(angle: UnitAngle, blocks: usize, derived_blocks: Option<usize>) -> Self {
        let (step, radix) = match blocks {
            _ if blocks.is_multiple_of(7) => (FftStep::Seven(angle.odd_radix()), 7),
            _ if blocks.is_multiple_of(5) => (FftStep::Five(angle.odd_radix()), 5),
            _ if blocks.is_multiple_of(3) => (FftStep::Three(angle.odd_radix()), 3),
            _ if blocks.ilog2() % 2 == 1 => (FftStep::Two(Radix2Twiddle(angle.divided(0, 2).root())), 2),
            _ => {
                return match derived_blocks {
                    Some(derived_blocks) => Self::Derived { angle, derived_blocks },
                    None => Self::Radix4(twiddles::cached(angle, blocks)),
                };
            }
        };
        Self::mixed_radix(angle, step, &[0, 1, 2, 3, 4, 5, 6][..radix], blocks, derived_blocks)
    }

    /// `turns` has, for each child, the full turns that are added to `angle` before it is divided.
    fn mixed_radix(
        angle: UnitAngle,
        step: FftStep,
        turns: &[u64],
        blocks: usize,
        derived_blocks: Option<usize>,
    ) -> Self {
        let radix = turns.len() as u64;
        let angles = turns.iter().map(|turns| angle.divided(*turns, radix));
        let powers = angles.clone().map(|angle| (0..radix).map(|power| angle.times(power).root()).collect());
        let children = angles.map(|angle| Self::new(angle, blocks / turns.len(), derived_blocks)).collect();
        Self::MixedRadix { step: Box::new(step), powers: powers.collect(), children }
    }

    pub(super) fn root(&self, registers: Registers) -> FftNode<'_> {
        FftNode { registers, plan: self, index: 0 }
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

/// Writes a polynomial's coefficients into the blocks, beginning with the block that has the given index.
/// The first step of a transform calls it for each range just before it reads that range, which then is in
/// the cache.
pub(super) type CoefficientSource<'s> = &'s (dyn Fn(usize, &mut [FftBlock]) + Sync);

/// A node of a plan's tree.
#[derive(Clone, Copy)]
pub(super) struct FftNode<'p> {
    registers: Registers,
    plan: &'p FftPlan,
    /// The position among the radix-4 steps.
    index: usize,
}

impl<'p> FftNode<'p> {
    pub(super) fn child(self, child: usize) -> Self {
        match self.plan {
            FftPlan::Radix4(_) | FftPlan::Derived { .. } => {
                Self { index: 4 * self.index + 1 + child, ..self }
            }
            FftPlan::MixedRadix { children, .. } => Self { plan: &children[child], index: 0, ..self },
        }
    }

    /// The forward transform, from coefficients to remainders. Without a `source`, `data` holds the
    /// coefficients.
    pub(super) fn transform(self, data: &mut [FftBlock], source: Option<CoefficientSource<'_>>) {
        if let Some(plan) = self.with_table(data.len()) {
            return plan.root(self.registers).transform(data, source);
        }
        if let Some(subtree) = self.subtree(data, source) {
            return self.registers.run(SubtreeTransform(subtree));
        }
        self.split(data, source);
        self.count_children(data, 2);
        self.for_each_child(data, &|child, data| self.child(child).transform(data, None));
    }

    /// Multiplies a polynomial by the transformed polynomial `other`, or by itself. Leaves the coefficients of
    /// the product in `data`, scaled by the number of blocks.
    pub(super) fn multiply(
        self,
        data: &mut [FftBlock],
        source: Option<CoefficientSource<'_>>,
        other: Option<&[FftBlock]>,
    ) {
        if let Some(plan) = self.with_table(data.len()) {
            return plan.root(self.registers).multiply(data, source, other);
        }
        if let Some(subtree) = self.subtree(data, source) {
            return self.registers.run(SubtreeProduct { subtree, other });
        }
        self.split(data, source);
        self.count_children(data, if other.is_some() { 3 } else { 2 });
        self.for_each_child(data, &|child, data| {
            let other = other.map(|other| &other[child * data.len()..][..data.len()]);
            self.child(child).multiply(data, None, other);
        });
        self.combine(data);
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

    /// Splits the node into its children.
    pub(super) fn split(self, data: &mut [FftBlock], source: Option<CoefficientSource<'_>>) {
        self.step::<false>(data, source);
    }

    /// Recombines the children, and scales by their number.
    pub(super) fn combine(self, data: &mut [FftBlock]) {
        self.step::<true>(data, None);
    }

    fn step<const IS_INVERSE: bool>(self, data: &mut [FftBlock], source: Option<CoefficientSource<'_>>) {
        match self.plan {
            FftPlan::Radix4(roots) => self.apply::<_, 4, IS_INVERSE>(roots[self.index], data, source),
            FftPlan::Derived { angle, .. } => {
                self.apply::<_, 4, IS_INVERSE>(angle.of_node(self.index).radix4(), data, source);
            }
            FftPlan::MixedRadix { step, .. } => match **step {
                FftStep::Two(butterfly) => self.apply::<_, 2, IS_INVERSE>(butterfly, data, source),
                FftStep::Three(butterfly) => self.apply::<_, 3, IS_INVERSE>(butterfly, data, source),
                FftStep::Four(butterfly) => self.apply::<_, 4, IS_INVERSE>(butterfly, data, source),
                FftStep::Five(butterfly) => self.apply::<_, 5, IS_INVERSE>(butterfly, data, source),
                FftStep::Seven(butterfly) => self.apply::<_, 7, IS_INVERSE>(butterfly, data, source),
            },
        }
    }

    fn apply<B: Butterfly<RADIX>, const RADIX: usize, const IS_INVERSE: bool>(
        self,
        butterfly: B,
        data: &mut [FftBlock],
        source: Option<CoefficientSource<'_>>,
    ) {
        let length = data.len() / RADIX;
        count_pass(size_of_val(data), size_of_val(data) * if source.is_some() { 1 } else { 2 });
        let mut parts = data.chunks_exact_mut(length);
        let parts = array::from_fn(|_| parts.next().unwrap_or_default());
        for_each_range(parts, 0, &|mut parts: [&mut [FftBlock]; RADIX], first| {
            if let Some(source) = source {
                for (index, part) in parts.iter_mut().enumerate() {
                    source(index * length + first, part);
                }
            }
            self.registers.run(Butterflies::<B, RADIX, IS_INVERSE> { parts, butterfly });
        });
    }

    /// Counts the traffic of the work on the children, which reads and writes `times` as many bytes as the node has.
    fn count_children(self, data: &[FftBlock], times: usize) {
        let radix = if let FftPlan::MixedRadix { children, .. } = self.plan { children.len() } else { 4 };
        let bytes = size_of_val(data);
        count_pass_in_parts(bytes, bytes / radix, times * bytes);
    }

    /// Applies `visit` to the number and the blocks of each child, in parallel if the data is large.
    fn for_each_child(self, data: &mut [FftBlock], visit: &(dyn Fn(usize, &mut [FftBlock]) + Sync)) {
        let length = match self.plan {
            FftPlan::Radix4(_) | FftPlan::Derived { .. } => data.len() / 4,
            FftPlan::MixedRadix { children, .. } => data.len() / children.len(),
        };
        if data.len() >= PARALLEL_BLOCKS {
            for_each_chunk(data, length, visit);
        } else {
            data.chunks_exact_mut(length).enumerate().for_each(|(child, data)| visit(child, data));
        }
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

/// Applies `visit` to corresponding ranges of several slices and to the index at which the ranges begin, in
/// parallel if the data is large.
fn for_each_range<const COUNT: usize>(
    parts: [&mut [FftBlock]; COUNT],
    first: usize,
    visit: &(dyn Fn([&mut [FftBlock]; COUNT], usize) + Sync),
) {
    let middle = parts.first().map_or(0, |part| part.len() / 2);
    if 2 * middle * COUNT < PARALLEL_BLOCKS {
        return visit(parts, first);
    }
    // Taking the lower half off each part leaves its upper half.
    let mut upper = parts;
    let lower = upper.each_mut().map(|part| part.split_off_mut(..middle).expect("the parts have one length"));
    join(|| for_each_range(lower, first, visit), || for_each_range(upper, first + middle, visit));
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
    for part in 0..parts {
        let mut re = wide[parts + part].re.times(L::all(a.re[0]));
        let mut im = wide[parts + part].im.times(L::all(a.im[0]));
        let mut both = wide_sums[parts + part].times(L::all(sums[0]));
        // Unrolled, so that every index is a compile-time constant.
        macro_rules! add {
            ($($up:literal)*) => { $({
                let (at, from) = ((WIDTH - $up) / L::COUNT + part, (WIDTH - $up) % L::COUNT);
                let above = if from == 0 { at } else { at + 1 };
                let shifted = wide[at].across(wide[above], from);
                re = shifted.re.times_plus(L::all(a.re[$up]), re);
                im = shifted.im.times_plus(L::all(a.im[$up]), im);
                both = wide_sums[at].across(wide_sums[above], from).times_plus(L::all(sums[$up]), both);
            })* };
        }
        add!(1 2 3 4 5 6 7);
        ComplexVector { re: re.minus(im), im: both.minus(re.plus(im)) }.store(&mut product, part * L::COUNT);
    }
    product
}
