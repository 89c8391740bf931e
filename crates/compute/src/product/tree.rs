//! Implements the FFT as a tree of polynomial remainders. The forward transform splits a complex polynomial
//! into remainders, and the inverse transform recombines them.
//!
//! A node is a polynomial modulo `x^(4m) - v`. With `w^2 = v` and `e^2 = w`, it splits into its remainders
//! modulo `x^m - e`, `x^m + e`, `x^m - ie` and `x^m + ie`, recursively down to single blocks. All butterflies
//! of a node use the same few twiddle factors, and no permutation is needed. If the number of blocks is not a
//! power of four, the transform begins with radix-2, radix-3 or radix-5 steps.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use std::{
    collections::BTreeMap,
    f64::consts::FRAC_PI_2,
    sync::{Arc, Mutex, PoisonError, RwLock},
};

use rayon::join;

use super::{
    block::{ComplexVector, FftBlock, Twiddle, WIDTH},
    lanes::{Lanes, Registers, SimdRoutine},
};

/// Nodes of up to this many blocks fit in the L1 cache.
const L1_BLOCKS: usize = 64;
/// From this size on, the factors are transformed part by part, directly from their digits, so only the
/// product is ever fully in memory.
pub(super) const IN_PARTS_BLOCKS: usize = 1 << 20;
/// Nodes with fewer blocks are processed on one thread.
const PARALLEL_BLOCKS: usize = 2_048;

/// An angle, as a rational fraction of a full turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct UnitAngle {
    numerator: u64,
    denominator: u64,
}

impl UnitAngle {
    /// Adds `turns` full turns and divides the angle by `by`.
    fn divided(self, turns: u64, by: u64) -> Self {
        Self { numerator: self.numerator + turns * self.denominator, denominator: self.denominator * by }
    }

    fn times(self, count: u64) -> Self {
        Self { numerator: self.numerator * count % self.denominator, denominator: self.denominator }
    }

    /// The point on the unit circle at this angle. For accuracy, it is computed from the offset to the
    /// nearest quarter turn.
    #[expect(clippy::cast_precision_loss, reason = "each integer is rounded only once")]
    fn root(self) -> Twiddle {
        let quarter = (8 * self.numerator + self.denominator) / (2 * self.denominator);
        let (ahead, behind) = (4 * self.numerator, quarter * self.denominator);
        let rest = ahead.abs_diff(behind) as f64 / self.denominator as f64;
        let (sine, cosine) = (FRAC_PI_2 * if ahead < behind { -rest } else { rest }).sin_cos();
        match quarter % 4 {
            0 => [cosine, sine],
            1 => [-sine, cosine],
            2 => [-cosine, -sine],
            _ => [sine, -cosine],
        }
    }
}

/// The twiddle factors `w` (`own`) and `e` (`even`) of a node.
#[derive(Debug, Clone, Copy)]
pub(super) struct NodeTwiddles {
    own: Twiddle,
    even: Twiddle,
}

/// The plan for transforms of one size.
pub(super) enum FftPlan {
    /// Radix-4 steps. The children of node i are `4i + 1` to `4i + 4`.
    Radix4(Arc<[NodeTwiddles]>),
    /// One step of radix 2 to 5, given by its forward and inverse matrices, followed by the plans of the
    /// children.
    MixedRadix { forward: Vec<Twiddle>, backward: Vec<Twiddle>, children: Vec<FftPlan> },
}

/// Cached plans, by number of blocks.
static PLANS: RwLock<BTreeMap<usize, Arc<FftPlan>>> = RwLock::new(BTreeMap::new());
/// Cached radix-4 twiddle tables, by the angle of the top node's v.
static ROOTS: Mutex<BTreeMap<UnitAngle, Arc<[NodeTwiddles]>>> = Mutex::new(BTreeMap::new());

/// Larger plans are evicted when a computation ends.
const CACHED_BLOCKS_MAX: usize = 1 << 16;

/// Evicts large plans and twiddle tables from the caches.
pub(super) fn release() {
    PLANS.write().unwrap_or_else(PoisonError::into_inner).retain(|blocks, _| *blocks <= CACHED_BLOCKS_MAX);
    ROOTS
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .retain(|_, roots| roots.len() <= CACHED_BLOCKS_MAX / 3);
}

/// Returns the twiddle factors of at least the first `count` nodes of the subtree with angle `angle`.
fn roots(angle: UnitAngle, count: usize) -> Arc<[NodeTwiddles]> {
    let mut cache = ROOTS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(roots) = cache.get(&angle).filter(|roots| roots.len() >= count) {
        return Arc::clone(roots);
    }
    let mut turns = Vec::with_capacity(count + 4);
    turns.push(angle);
    for node in 0..count {
        let angle: UnitAngle = turns[node];
        if turns.len() < count {
            // e, -e, ie and -ie.
            turns.extend([0, 2, 1, 3].map(|turns| angle.divided(turns, 4)));
        }
    }
    let roots = turns[..count].iter();
    let roots =
        roots.map(|angle| NodeTwiddles { own: angle.divided(0, 2).root(), even: angle.divided(0, 4).root() });
    let roots: Arc<[NodeTwiddles]> = roots.collect();
    cache.insert(angle, Arc::clone(&roots));
    roots
}

impl FftPlan {
    /// Returns the plan for polynomials of `blocks` blocks modulo `x^length - i`.
    pub(super) fn for_blocks(blocks: usize) -> Arc<Self> {
        if let Some(plan) = PLANS.read().unwrap_or_else(PoisonError::into_inner).get(&blocks) {
            return Arc::clone(plan);
        }
        let root = UnitAngle { numerator: 1, denominator: 4 };
        let is_power = blocks.is_power_of_two();
        let plan = if blocks >= IN_PARTS_BLOCKS && is_power {
            Self::mixed_radix(root, 4, blocks)
        } else {
            Self::new(root, blocks)
        };
        let plan = Arc::new(plan);
        PLANS.write().unwrap_or_else(PoisonError::into_inner).insert(blocks, Arc::clone(&plan));
        plan
    }

    /// Builds the plan for polynomials modulo `x^length - v`, where `angle` is the angle of v.
    fn new(angle: UnitAngle, blocks: usize) -> Self {
        match blocks {
            _ if blocks.is_multiple_of(5) => Self::mixed_radix(angle, 5, blocks),
            _ if blocks.is_multiple_of(3) => Self::mixed_radix(angle, 3, blocks),
            _ if !blocks.ilog2().is_multiple_of(2) => Self::mixed_radix(angle, 2, blocks),
            _ => Self::Radix4(roots(angle, (blocks - 1) / 3)),
        }
    }

    fn mixed_radix(angle: UnitAngle, count: u64, blocks: usize) -> Self {
        let values: Vec<UnitAngle> = (0..count).map(|turns| angle.divided(turns, count)).collect();
        let powers =
            |value: &UnitAngle| (0..count).map(|power| value.times(power).root()).collect::<Vec<Twiddle>>();
        let rows: Vec<Vec<Twiddle>> = values.iter().map(powers).collect();
        let column = |power: usize| rows.iter().map(move |row| [row[power][0], -row[power][1]]);
        let backward = (0..rows.len()).flat_map(column).collect();
        let length = blocks / rows.len();
        let children = values.iter().map(|value| Self::new(*value, length)).collect();
        Self::MixedRadix { forward: rows.concat(), backward, children }
    }

    /// If the transform is large enough to run part by part, returns each part's plan and the weights of the
    /// input segments that sum to that part.
    pub(super) fn parts(&self, blocks: usize) -> Option<impl ExactSizeIterator<Item = (&[Twiddle], &Self)>> {
        match self {
            Self::MixedRadix { forward, children, .. } if blocks >= IN_PARTS_BLOCKS => {
                Some(forward.chunks_exact(children.len()).zip(children))
            }
            _ => None,
        }
    }

    /// Recombines the coefficients of the parts into those of the whole polynomial, scaled by the number of
    /// blocks.
    pub(super) fn join_parts(&self, registers: Registers, data: &mut [FftBlock]) {
        if let Self::MixedRadix { backward, .. } = self {
            mix(registers, data, backward);
        }
    }

    /// The forward transform, from coefficients to remainders.
    pub(super) fn forward(&self, registers: Registers, data: &mut [FftBlock]) {
        match self {
            Self::Radix4(roots) => forward_radix4(registers, data, roots, 0),
            Self::MixedRadix { forward, children, .. } => {
                mix(registers, data, forward);
                for_each_child(children, data, &|plan, data| plan.forward(registers, data));
            }
        }
    }

    /// The inverse transform, from remainders to coefficients scaled by the number of blocks.
    pub(super) fn inverse(&self, registers: Registers, data: &mut [FftBlock]) {
        match self {
            Self::Radix4(roots) => inverse_radix4(registers, data, roots, 0),
            Self::MixedRadix { backward, children, .. } => {
                for_each_child(children, data, &|plan, data| plan.inverse(registers, data));
                mix(registers, data, backward);
            }
        }
    }

    /// Multiplies transformed polynomials in place: `a <- a b`, or `a <- a^2` if `b` is `None`.
    pub(super) fn multiply(&self, registers: Registers, a: &mut [FftBlock], b: Option<&[FftBlock]>) {
        match self {
            Self::Radix4(roots) => {
                let fours = a.len() / 4;
                multiply(registers, a, b, &roots[(fours - 1) / 3..][..fours]);
            }
            Self::MixedRadix { children, .. } => {
                let length = a.len() / children.len();
                for (index, (plan, a)) in children.iter().zip(a.chunks_exact_mut(length)).enumerate() {
                    plan.multiply(registers, a, b.map(|b| &b[index * length..][..length]));
                }
            }
        }
    }
}

/// Applies `visit` to each child, in parallel if the data is large.
fn for_each_child(
    plans: &[FftPlan],
    data: &mut [FftBlock],
    visit: &(impl Fn(&FftPlan, &mut [FftBlock]) + Sync),
) {
    if let [plan] = plans {
        return visit(plan, data);
    }
    let (left, right) = plans.split_at(plans.len() / 2);
    let is_long = data.len() >= PARALLEL_BLOCKS;
    let (low, high) = data.split_at_mut(data.len() / plans.len() * left.len());
    if is_long {
        join(|| for_each_child(left, low, visit), || for_each_child(right, high, visit));
    } else {
        for_each_child(left, low, visit);
        for_each_child(right, high, visit);
    }
}

/// Applies `visit` to the four children of a radix-4 node, in parallel if the data is large.
fn for_each_quarter(data: &mut [FftBlock], first: usize, visit: &(impl Fn(&mut [FftBlock], usize) + Sync)) {
    let is_long = data.len() >= PARALLEL_BLOCKS;
    let [a, b, c, d] = quarters(data);
    if is_long {
        join(
            || join(|| visit(a, first), || visit(b, first + 1)),
            || join(|| visit(c, first + 2), || visit(d, first + 3)),
        );
    } else {
        for (index, quarter) in [a, b, c, d].into_iter().enumerate() {
            visit(quarter, first + index);
        }
    }
}

#[inline(always)]
fn quarters(data: &mut [FftBlock]) -> [&mut [FftBlock]; 4] {
    let length = data.len() / 4;
    let (low, high) = data.split_at_mut(2 * length);
    let ((a, b), (c, d)) = (low.split_at_mut(length), high.split_at_mut(length));
    [a, b, c, d]
}

/// Applies `visit` to corresponding ranges of several slices, in parallel if the data is large.
fn for_each_range<const COUNT: usize>(
    parts: [&mut [FftBlock]; COUNT],
    visit: &(impl Fn([&mut [FftBlock]; COUNT]) + Sync),
) {
    let middle = parts.first().map_or(0, |part| part.len() / 2);
    if 2 * middle * COUNT < PARALLEL_BLOCKS {
        return visit(parts);
    }
    let (mut upper, mut index) = ([(); COUNT].map(|()| <&mut [FftBlock]>::default()), 0);
    let lower = parts.map(|part| {
        let (low, high) = part.split_at_mut(middle);
        upper[index] = high;
        index += 1;
        low
    });
    join(|| for_each_range(lower, visit), || for_each_range(upper, visit));
}

fn forward_radix4(registers: Registers, data: &mut [FftBlock], roots: &[NodeTwiddles], node: usize) {
    if data.len() <= L1_BLOCKS {
        return registers.run(ForwardSubtree { data, roots, node });
    }
    for_each_range(quarters(data), &|parts| registers.run(ForwardButterflies { parts, roots: roots[node] }));
    for_each_quarter(data, 4 * node + 1, &|data, node| forward_radix4(registers, data, roots, node));
}

fn inverse_radix4(registers: Registers, data: &mut [FftBlock], roots: &[NodeTwiddles], node: usize) {
    if data.len() <= L1_BLOCKS {
        return registers.run(InverseSubtree { data, roots, node });
    }
    for_each_quarter(data, 4 * node + 1, &|data, node| inverse_radix4(registers, data, roots, node));
    for_each_range(quarters(data), &|parts| registers.run(InverseButterflies { parts, roots: roots[node] }));
}

/// The radix-4 butterflies that split a node into its children.
struct ForwardButterflies<'d> {
    parts: [&'d mut [FftBlock]; 4],
    roots: NodeTwiddles,
}

impl SimdRoutine for ForwardButterflies<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let [own, even] = [ComplexVector::<L>::all(self.roots.own), ComplexVector::all(self.roots.even)];
        let odd = ComplexVector::all([-self.roots.even[1], self.roots.even[0]]);
        let [a, b, c, d] = self.parts;
        // Use an index loop, because iterator chains are not always inlined.
        for index in 0..a.len().min(b.len()).min(c.len()).min(d.len()) {
            let (a, b, c, d) = (&mut a[index], &mut b[index], &mut c[index], &mut d[index]);
            let mut from = 0;
            while from < WIDTH {
                let (low, lower) = (ComplexVector::load(a, from), ComplexVector::load(b, from));
                let (high, higher) = (ComplexVector::load(c, from), ComplexVector::load(d, from));
                let (sum, difference) = (low.plus_times(high, own), low.minus_times(high, own));
                let (other_sum, other_difference) =
                    (lower.plus_times(higher, own), lower.minus_times(higher, own));
                sum.plus_times(other_sum, even).store(a, from);
                sum.minus_times(other_sum, even).store(b, from);
                difference.plus_times(other_difference, odd).store(c, from);
                difference.minus_times(other_difference, odd).store(d, from);
                from += L::COUNT;
            }
        }
    }
}

/// The inverse radix-4 butterflies, which recombine four children and scale by four.
struct InverseButterflies<'d> {
    parts: [&'d mut [FftBlock]; 4],
    roots: NodeTwiddles,
}

impl SimdRoutine for InverseButterflies<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let NodeTwiddles { own, even } = self.roots;
        let (odd, own) =
            (ComplexVector::<L>::all([-even[1], -even[0]]), ComplexVector::all([own[0], -own[1]]));
        let even = ComplexVector::all([even[0], -even[1]]);
        let [a, b, c, d] = self.parts;
        // Use an index loop, because iterator chains are not always inlined.
        for index in 0..a.len().min(b.len()).min(c.len()).min(d.len()) {
            let (a, b, c, d) = (&mut a[index], &mut b[index], &mut c[index], &mut d[index]);
            let mut from = 0;
            while from < WIDTH {
                let (first, second) = (ComplexVector::load(a, from), ComplexVector::load(b, from));
                let (third, fourth) = (ComplexVector::load(c, from), ComplexVector::load(d, from));
                let (low, lower) = (first.plus(second), first.minus(second).times(even));
                let (high, higher) = (third.plus(fourth), third.minus(fourth).times(odd));
                low.plus(high).store(a, from);
                lower.plus(higher).store(b, from);
                low.minus(high).times(own).store(c, from);
                lower.minus(higher).times(own).store(d, from);
                from += L::COUNT;
            }
        }
    }
}

/// The forward transform of a whole subtree.
struct ForwardSubtree<'d> {
    data: &'d mut [FftBlock],
    roots: &'d [NodeTwiddles],
    node: usize,
}

impl SimdRoutine for ForwardSubtree<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let (mut first, mut length) = (self.node, self.data.len());
        while length > 1 {
            // Use a plain loop, because iterator chains are not inlined and the nodes are short.
            let (mut node, mut from) = (first, 0);
            while from < self.data.len() {
                let parts = quarters(&mut self.data[from..from + length]);
                ForwardButterflies { parts, roots: self.roots[node] }.call::<L>();
                (node, from) = (node + 1, from + length);
            }
            (first, length) = (4 * first + 1, length / 4);
        }
    }
}

/// The inverse transform of a whole subtree.
struct InverseSubtree<'d> {
    data: &'d mut [FftBlock],
    roots: &'d [NodeTwiddles],
    node: usize,
}

impl SimdRoutine for InverseSubtree<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let (mut first, mut length) = (self.node, self.data.len());
        while length > 4 {
            (first, length) = (4 * first + 1, length / 4);
        }
        while length <= self.data.len() {
            let (mut node, mut from) = (first, 0);
            while from < self.data.len() {
                let parts = quarters(&mut self.data[from..from + length]);
                InverseButterflies { parts, roots: self.roots[node] }.call::<L>();
                (node, from) = (node + 1, from + length);
            }
            (first, length) = (first.saturating_sub(1) / 4, 4 * length);
        }
    }
}

/// Cuts `data` into 2 to 5 parts and multiplies the vector of parts by a square matrix.
fn mix(registers: Registers, data: &mut [FftBlock], matrix: &[Twiddle]) {
    fn parts<const COUNT: usize>(registers: Registers, data: &mut [FftBlock], matrix: &[Twiddle]) {
        let (rows, _) = matrix.as_chunks::<COUNT>();
        let mut parts = data.chunks_exact_mut(data.len() / COUNT);
        let parts = [(); COUNT].map(|()| parts.next().unwrap_or_default());
        for_each_range(parts, &|parts| registers.run(Mix { parts, rows }));
    }
    match matrix.len() {
        4 => parts::<2>(registers, data, matrix),
        9 => parts::<3>(registers, data, matrix),
        16 => parts::<4>(registers, data, matrix),
        _ => parts::<5>(registers, data, matrix),
    }
}

struct Mix<'d, const COUNT: usize> {
    parts: [&'d mut [FftBlock]; COUNT],
    rows: &'d [[Twiddle; COUNT]],
}

impl<const COUNT: usize> SimdRoutine for Mix<'_, COUNT> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let Self { parts, rows } = self;
        for index in 0..parts[0].len() {
            let mut from = 0;
            while from < WIDTH {
                let mut values = [ComplexVector::<L>::all([0.0, 0.0]); COUNT];
                // The compiler unrolls loops with constant bounds, but not iterator chains.
                let mut other = 0;
                while other < COUNT {
                    values[other] = ComplexVector::load(&parts[other][index], from);
                    other += 1;
                }
                let mut row = 0;
                while row < COUNT {
                    let factors = &rows[row];
                    let mut sum = values[0].times(ComplexVector::all(factors[0]));
                    other = 1;
                    while other < COUNT {
                        sum = sum.plus_times(values[other], ComplexVector::all(factors[other]));
                        other += 1;
                    }
                    sum.store(&mut parts[row][index], from);
                    row += 1;
                }
                from += L::COUNT;
            }
        }
    }
}

fn multiply(registers: Registers, a: &mut [FftBlock], b: Option<&[FftBlock]>, roots: &[NodeTwiddles]) {
    if a.len() < PARALLEL_BLOCKS {
        return registers.run(Multiply { a, b, roots });
    }
    let middle = a.len() / 2;
    let (low, high) = a.split_at_mut(middle);
    let (low_roots, high_roots) = roots.split_at(middle / 4);
    join(
        || multiply(registers, low, b.map(|b| &b[..middle]), low_roots),
        || multiply(registers, high, b.map(|b| &b[middle..]), high_roots),
    );
}

/// Multiplies leaf blocks in groups of four, whose moduli come from their parent's twiddle factors.
struct Multiply<'d> {
    a: &'d mut [FftBlock],
    b: Option<&'d [FftBlock]>,
    roots: &'d [NodeTwiddles],
}

impl SimdRoutine for Multiply<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        for (index, roots) in self.roots.iter().enumerate() {
            let [re, im] = roots.even;
            let values = [[re, im], [-re, -im], [-im, re], [im, -re]];
            for (other, value) in values.iter().enumerate() {
                let at = 4 * index + other;
                let own = self.a[at];
                let b = if let Some(b) = self.b { &b[at] } else { &own };
                multiply_blocks::<L>(&own, b, *value, &mut self.a[at]);
            }
        }
    }
}

/// Computes `to <- a b` modulo `x^8 - value`, as the sum of `a_j x^j b` over the coefficients of a.
#[inline(always)]
fn multiply_blocks<L: Lanes>(a: &FftBlock, b: &FftBlock, value: Twiddle, to: &mut FftBlock) {
    let zero = ComplexVector::<L>::all([0.0, 0.0]);
    let value = ComplexVector::all(value);
    let parts = WIDTH / L::COUNT;
    // The lower half of `wide` holds b times `value`, which are the coefficients that wrap around.
    let mut wide = [zero; 4];
    for part in 0..parts {
        wide[parts + part] = ComplexVector::load(b, part * L::COUNT);
        wide[part] = wide[parts + part].times(value);
    }
    for part in 0..parts {
        let mut sum = wide[parts + part].times(ComplexVector::all([a.re[0], a.im[0]]));
        // Unrolled, so that every index is a compile-time constant.
        macro_rules! add {
            ($($up:literal)*) => { $({
                let (at, from) = ((WIDTH - $up) / L::COUNT + part, (WIDTH - $up) % L::COUNT);
                let above = if from == 0 { wide[at] } else { wide[at + 1] };
                sum = sum.plus_times(wide[at].across(above, from), ComplexVector::all([a.re[$up], a.im[$up]]));
            })* };
        }
        add!(1 2 3 4 5 6 7);
        sum.store(to, part * L::COUNT);
    }
}
