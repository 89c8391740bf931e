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
    block::{Block, Factor, Part, WIDTH},
    lanes::{Lanes, Registers, Task},
};

/// Nodes of up to this many blocks fit in the L1 cache.
const NEAR_BLOCKS: usize = 64;
/// From this size on, the factors are transformed part by part, directly from their digits, so only the
/// product is ever fully in memory.
pub(super) const IN_PARTS_BLOCKS: usize = 1 << 20;
/// Nodes with fewer blocks are processed on one thread.
const PARALLEL_BLOCKS: usize = 2_048;

/// An angle, as the fraction `part / of` of a full turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    part: u64,
    of: u64,
}

impl Turn {
    /// Adds `turns` full turns and divides the angle by `by`.
    fn divided(self, turns: u64, by: u64) -> Self {
        Self { part: self.part + turns * self.of, of: self.of * by }
    }

    fn times(self, count: u64) -> Self {
        Self { part: self.part * count % self.of, of: self.of }
    }

    /// The point on the unit circle at this angle. For accuracy, it is computed from the offset to the
    /// nearest quarter turn.
    #[expect(clippy::cast_precision_loss, reason = "each integer is rounded only once")]
    fn root(self) -> Factor {
        let quarter = (8 * self.part + self.of) / (2 * self.of);
        let (ahead, behind) = (4 * self.part, quarter * self.of);
        let rest = ahead.abs_diff(behind) as f64 / self.of as f64;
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
pub(super) struct Roots {
    own: Factor,
    even: Factor,
}

/// The plan for transforms of one size.
pub(super) enum Tree {
    /// Radix-4 steps. The children of node i are `4i + 1` to `4i + 4`.
    Fours(Arc<[Roots]>),
    /// One step of radix 2 to 5, given by its forward and inverse matrices, followed by the plans of the
    /// children.
    Few { forward: Vec<Factor>, backward: Vec<Factor>, children: Vec<Tree> },
}

/// Cached plans, by number of blocks.
static TREES: RwLock<BTreeMap<usize, Arc<Tree>>> = RwLock::new(BTreeMap::new());
/// Cached radix-4 twiddle tables, by the angle of the top node's v.
static ROOTS: Mutex<BTreeMap<Turn, Arc<[Roots]>>> = Mutex::new(BTreeMap::new());

/// Larger plans are evicted when a computation ends.
const KEPT_BLOCKS: usize = 1 << 16;

/// Evicts large plans and twiddle tables from the caches.
pub(super) fn release() {
    TREES.write().unwrap_or_else(PoisonError::into_inner).retain(|blocks, _| *blocks <= KEPT_BLOCKS);
    ROOTS.lock().unwrap_or_else(PoisonError::into_inner).retain(|_, roots| roots.len() <= KEPT_BLOCKS / 3);
}

/// Returns the twiddle factors of at least the first `count` nodes of the subtree with angle `turn`.
fn roots(turn: Turn, count: usize) -> Arc<[Roots]> {
    let mut known = ROOTS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(roots) = known.get(&turn).filter(|roots| roots.len() >= count) {
        return Arc::clone(roots);
    }
    let mut turns = Vec::with_capacity(count + 4);
    turns.push(turn);
    for node in 0..count {
        let turn: Turn = turns[node];
        if turns.len() < count {
            // e, -e, ie and -ie.
            turns.extend([0, 2, 1, 3].map(|turns| turn.divided(turns, 4)));
        }
    }
    let roots = turns[..count].iter();
    let roots = roots.map(|turn| Roots { own: turn.divided(0, 2).root(), even: turn.divided(0, 4).root() });
    let roots: Arc<[Roots]> = roots.collect();
    known.insert(turn, Arc::clone(&roots));
    roots
}

impl Tree {
    /// Returns the plan for polynomials of `blocks` blocks modulo `x^length - i`.
    pub(super) fn of(blocks: usize) -> Arc<Self> {
        if let Some(tree) = TREES.read().unwrap_or_else(PoisonError::into_inner).get(&blocks) {
            return Arc::clone(tree);
        }
        let root = Turn { part: 1, of: 4 };
        let is_power = blocks.is_power_of_two();
        let tree = if blocks >= IN_PARTS_BLOCKS && is_power {
            Self::few(root, 4, blocks)
        } else {
            Self::new(root, blocks)
        };
        let tree = Arc::new(tree);
        TREES.write().unwrap_or_else(PoisonError::into_inner).insert(blocks, Arc::clone(&tree));
        tree
    }

    /// Builds the plan for polynomials modulo `x^length - v`, where `turn` is the angle of v.
    fn new(turn: Turn, blocks: usize) -> Self {
        match blocks {
            _ if blocks.is_multiple_of(5) => Self::few(turn, 5, blocks),
            _ if blocks.is_multiple_of(3) => Self::few(turn, 3, blocks),
            _ if !blocks.ilog2().is_multiple_of(2) => Self::few(turn, 2, blocks),
            _ => Self::Fours(roots(turn, (blocks - 1) / 3)),
        }
    }

    fn few(turn: Turn, count: u64, blocks: usize) -> Self {
        let values: Vec<Turn> = (0..count).map(|turns| turn.divided(turns, count)).collect();
        let powers =
            |value: &Turn| (0..count).map(|power| value.times(power).root()).collect::<Vec<Factor>>();
        let rows: Vec<Vec<Factor>> = values.iter().map(powers).collect();
        let column = |power: usize| rows.iter().map(move |row| [row[power][0], -row[power][1]]);
        let backward = (0..rows.len()).flat_map(column).collect();
        let length = blocks / rows.len();
        let children = values.iter().map(|value| Self::new(*value, length)).collect();
        Self::Few { forward: rows.concat(), backward, children }
    }

    /// If the transform is large enough to run part by part, returns each part's plan and the weights of the
    /// input segments that sum to that part.
    pub(super) fn parts(&self, blocks: usize) -> Option<impl ExactSizeIterator<Item = (&[Factor], &Self)>> {
        match self {
            Self::Few { forward, children, .. } if blocks >= IN_PARTS_BLOCKS => {
                Some(forward.chunks_exact(children.len()).zip(children))
            }
            _ => None,
        }
    }

    /// Recombines the coefficients of the parts into those of the whole polynomial, scaled by the number of
    /// blocks.
    pub(super) fn join_parts(&self, registers: Registers, data: &mut [Block]) {
        if let Self::Few { backward, .. } = self {
            mix(registers, data, backward);
        }
    }

    /// The forward transform, from coefficients to remainders.
    pub(super) fn split(&self, registers: Registers, data: &mut [Block]) {
        match self {
            Self::Fours(roots) => split(registers, data, roots, 0),
            Self::Few { forward, children, .. } => {
                mix(registers, data, forward);
                each(children, data, &|tree, data| tree.split(registers, data));
            }
        }
    }

    /// The inverse transform, from remainders to coefficients scaled by the number of blocks.
    pub(super) fn join(&self, registers: Registers, data: &mut [Block]) {
        match self {
            Self::Fours(roots) => join_up(registers, data, roots, 0),
            Self::Few { backward, children, .. } => {
                each(children, data, &|tree, data| tree.join(registers, data));
                mix(registers, data, backward);
            }
        }
    }

    /// Multiplies transformed polynomials in place: `a <- a b`, or `a <- a^2` if `b` is `None`.
    pub(super) fn multiply(&self, registers: Registers, a: &mut [Block], b: Option<&[Block]>) {
        match self {
            Self::Fours(roots) => {
                let fours = a.len() / 4;
                multiply(registers, a, b, &roots[(fours - 1) / 3..][..fours]);
            }
            Self::Few { children, .. } => {
                let length = a.len() / children.len();
                for (place, (tree, a)) in children.iter().zip(a.chunks_exact_mut(length)).enumerate() {
                    tree.multiply(registers, a, b.map(|b| &b[place * length..][..length]));
                }
            }
        }
    }
}

/// Applies `act` to each child, in parallel if the data is large.
fn each(trees: &[Tree], data: &mut [Block], act: &(impl Fn(&Tree, &mut [Block]) + Sync)) {
    if let [tree] = trees {
        return act(tree, data);
    }
    let (left, right) = trees.split_at(trees.len() / 2);
    let is_long = data.len() >= PARALLEL_BLOCKS;
    let (low, high) = data.split_at_mut(data.len() / trees.len() * left.len());
    if is_long {
        join(|| each(left, low, act), || each(right, high, act));
    } else {
        each(left, low, act);
        each(right, high, act);
    }
}

/// Applies `act` to the four children of a radix-4 node, in parallel if the data is large.
fn each_quarter(data: &mut [Block], first: usize, act: &(impl Fn(&mut [Block], usize) + Sync)) {
    let is_long = data.len() >= PARALLEL_BLOCKS;
    let [a, b, c, d] = quarters(data);
    if is_long {
        join(
            || join(|| act(a, first), || act(b, first + 1)),
            || join(|| act(c, first + 2), || act(d, first + 3)),
        );
    } else {
        for (place, quarter) in [a, b, c, d].into_iter().enumerate() {
            act(quarter, first + place);
        }
    }
}

#[inline(always)]
fn quarters(data: &mut [Block]) -> [&mut [Block]; 4] {
    let length = data.len() / 4;
    let (low, high) = data.split_at_mut(2 * length);
    let ((a, b), (c, d)) = (low.split_at_mut(length), high.split_at_mut(length));
    [a, b, c, d]
}

/// Applies `act` to corresponding ranges of several slices, in parallel if the data is large.
fn at_each_place<const COUNT: usize>(
    parts: [&mut [Block]; COUNT],
    act: &(impl Fn([&mut [Block]; COUNT]) + Sync),
) {
    let middle = parts.first().map_or(0, |part| part.len() / 2);
    if 2 * middle * COUNT < PARALLEL_BLOCKS {
        return act(parts);
    }
    let (mut upper, mut place) = ([(); COUNT].map(|()| <&mut [Block]>::default()), 0);
    let lower = parts.map(|part| {
        let (low, high) = part.split_at_mut(middle);
        upper[place] = high;
        place += 1;
        low
    });
    join(|| at_each_place(lower, act), || at_each_place(upper, act));
}

fn split(registers: Registers, data: &mut [Block], roots: &[Roots], node: usize) {
    if data.len() <= NEAR_BLOCKS {
        return registers.run(SplitAll { data, roots, node });
    }
    at_each_place(quarters(data), &|parts| registers.run(Split { parts, roots: roots[node] }));
    each_quarter(data, 4 * node + 1, &|data, node| split(registers, data, roots, node));
}

fn join_up(registers: Registers, data: &mut [Block], roots: &[Roots], node: usize) {
    if data.len() <= NEAR_BLOCKS {
        return registers.run(JoinAll { data, roots, node });
    }
    each_quarter(data, 4 * node + 1, &|data, node| join_up(registers, data, roots, node));
    at_each_place(quarters(data), &|parts| registers.run(Join { parts, roots: roots[node] }));
}

/// The radix-4 butterflies that split a node into its children.
struct Split<'d> {
    parts: [&'d mut [Block]; 4],
    roots: Roots,
}

impl Task for Split<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let [own, even] = [Part::<L>::all(self.roots.own), Part::all(self.roots.even)];
        let odd = Part::all([-self.roots.even[1], self.roots.even[0]]);
        let [a, b, c, d] = self.parts;
        // Use an index loop, because iterator chains are not always inlined.
        for place in 0..a.len().min(b.len()).min(c.len()).min(d.len()) {
            let (a, b, c, d) = (&mut a[place], &mut b[place], &mut c[place], &mut d[place]);
            let mut from = 0;
            while from < WIDTH {
                let (low, lower) = (Part::of(a, from), Part::of(b, from));
                let (high, higher) = (Part::of(c, from), Part::of(d, from));
                let (sum, difference) = (low.plus_times(high, own), low.minus_times(high, own));
                let (other_sum, other_difference) =
                    (lower.plus_times(higher, own), lower.minus_times(higher, own));
                sum.plus_times(other_sum, even).put(a, from);
                sum.minus_times(other_sum, even).put(b, from);
                difference.plus_times(other_difference, odd).put(c, from);
                difference.minus_times(other_difference, odd).put(d, from);
                from += L::COUNT;
            }
        }
    }
}

/// The inverse radix-4 butterflies, which recombine four children and scale by four.
struct Join<'d> {
    parts: [&'d mut [Block]; 4],
    roots: Roots,
}

impl Task for Join<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let Roots { own, even } = self.roots;
        let (odd, own) = (Part::<L>::all([-even[1], -even[0]]), Part::all([own[0], -own[1]]));
        let even = Part::all([even[0], -even[1]]);
        let [a, b, c, d] = self.parts;
        // Use an index loop, because iterator chains are not always inlined.
        for place in 0..a.len().min(b.len()).min(c.len()).min(d.len()) {
            let (a, b, c, d) = (&mut a[place], &mut b[place], &mut c[place], &mut d[place]);
            let mut from = 0;
            while from < WIDTH {
                let (first, second) = (Part::of(a, from), Part::of(b, from));
                let (third, fourth) = (Part::of(c, from), Part::of(d, from));
                let (low, lower) = (first.plus(second), first.minus(second).times(even));
                let (high, higher) = (third.plus(fourth), third.minus(fourth).times(odd));
                low.plus(high).put(a, from);
                lower.plus(higher).put(b, from);
                low.minus(high).times(own).put(c, from);
                lower.minus(higher).times(own).put(d, from);
                from += L::COUNT;
            }
        }
    }
}

/// The forward transform of a whole subtree.
struct SplitAll<'d> {
    data: &'d mut [Block],
    roots: &'d [Roots],
    node: usize,
}

impl Task for SplitAll<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let (mut first, mut length) = (self.node, self.data.len());
        while length > 1 {
            // Use a plain loop, because iterator chains are not inlined and the nodes are short.
            let (mut node, mut from) = (first, 0);
            while from < self.data.len() {
                let parts = quarters(&mut self.data[from..from + length]);
                Split { parts, roots: self.roots[node] }.call::<L>();
                (node, from) = (node + 1, from + length);
            }
            (first, length) = (4 * first + 1, length / 4);
        }
    }
}

/// The inverse transform of a whole subtree.
struct JoinAll<'d> {
    data: &'d mut [Block],
    roots: &'d [Roots],
    node: usize,
}

impl Task for JoinAll<'_> {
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
                Join { parts, roots: self.roots[node] }.call::<L>();
                (node, from) = (node + 1, from + length);
            }
            (first, length) = (first.saturating_sub(1) / 4, 4 * length);
        }
    }
}

/// Cuts `data` into 2 to 5 parts and multiplies the vector of parts by a square matrix.
fn mix(registers: Registers, data: &mut [Block], matrix: &[Factor]) {
    fn parts<const COUNT: usize>(registers: Registers, data: &mut [Block], matrix: &[Factor]) {
        let (rows, _) = matrix.as_chunks::<COUNT>();
        let mut parts = data.chunks_exact_mut(data.len() / COUNT);
        let parts = [(); COUNT].map(|()| parts.next().unwrap_or_default());
        at_each_place(parts, &|parts| registers.run(Mix { parts, rows }));
    }
    match matrix.len() {
        4 => parts::<2>(registers, data, matrix),
        9 => parts::<3>(registers, data, matrix),
        16 => parts::<4>(registers, data, matrix),
        _ => parts::<5>(registers, data, matrix),
    }
}

struct Mix<'d, const COUNT: usize> {
    parts: [&'d mut [Block]; COUNT],
    rows: &'d [[Factor; COUNT]],
}

impl<const COUNT: usize> Task for Mix<'_, COUNT> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        let Self { parts, rows } = self;
        for place in 0..parts[0].len() {
            let mut from = 0;
            while from < WIDTH {
                let mut values = [Part::<L>::all([0.0, 0.0]); COUNT];
                // The compiler unrolls loops with constant bounds, but not iterator chains.
                let mut other = 0;
                while other < COUNT {
                    values[other] = Part::of(&parts[other][place], from);
                    other += 1;
                }
                let mut row = 0;
                while row < COUNT {
                    let factors = &rows[row];
                    let mut sum = values[0].times(Part::all(factors[0]));
                    other = 1;
                    while other < COUNT {
                        sum = sum.plus_times(values[other], Part::all(factors[other]));
                        other += 1;
                    }
                    sum.put(&mut parts[row][place], from);
                    row += 1;
                }
                from += L::COUNT;
            }
        }
    }
}

fn multiply(registers: Registers, a: &mut [Block], b: Option<&[Block]>, roots: &[Roots]) {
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
    a: &'d mut [Block],
    b: Option<&'d [Block]>,
    roots: &'d [Roots],
}

impl Task for Multiply<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        for (place, roots) in self.roots.iter().enumerate() {
            let [re, im] = roots.even;
            let values = [[re, im], [-re, -im], [-im, re], [im, -re]];
            for (other, value) in values.iter().enumerate() {
                let at = 4 * place + other;
                let own = self.a[at];
                let b = if let Some(b) = self.b { &b[at] } else { &own };
                remainder::<L>(&own, b, *value, &mut self.a[at]);
            }
        }
    }
}

/// Computes `to <- a b` modulo `x^8 - value`, as the sum of `a_j x^j b` over the coefficients of a.
#[inline(always)]
fn remainder<L: Lanes>(a: &Block, b: &Block, value: Factor, to: &mut Block) {
    let zero = Part::<L>::all([0.0, 0.0]);
    let value = Part::all(value);
    let parts = WIDTH / L::COUNT;
    // The lower half of `wide` holds b times `value`, which are the coefficients that wrap around.
    let mut wide = [zero; 4];
    for part in 0..parts {
        wide[parts + part] = Part::of(b, part * L::COUNT);
        wide[part] = wide[parts + part].times(value);
    }
    for part in 0..parts {
        let mut sum = wide[parts + part].times(Part::all([a.re[0], a.im[0]]));
        // Unrolled, so that every index is a compile-time constant.
        macro_rules! add {
            ($($up:literal)*) => { $({
                let (at, from) = ((WIDTH - $up) / L::COUNT + part, (WIDTH - $up) % L::COUNT);
                let above = if from == 0 { wide[at] } else { wide[at + 1] };
                sum = sum.plus_times(wide[at].across(above, from), Part::all([a.re[$up], a.im[$up]]));
            })* };
        }
        add!(1 2 3 4 5 6 7);
        sum.put(to, part * L::COUNT);
    }
}
