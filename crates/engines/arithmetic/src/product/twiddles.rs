//! Computes the twiddle factors of the FFT.
//!
//! A table for a whole transform has a twelfth of its size, and each family of sizes needs its own. So only short
//! transforms have cached tables. In a long one, each subtree that fits in a cache derives its table from a fixed one:
//! the nodes of one depth differ from those of a subtree with the angle 0 by one small rotation.

#![expect(clippy::inline_always, reason = "see `lanes.rs`")]

use std::{
    array,
    collections::BTreeMap,
    f64::consts::{FRAC_PI_2, PI},
    sync::{Arc, LazyLock, Mutex, PoisonError, RwLock},
};

use rug::{Float, float::Constant};

use super::{
    block::Twiddle,
    butterflies::{OddRadixTwiddles, Radix4Twiddles},
    simd::{Lanes, Registers, SimdRoutine},
};
use crate::thresholds::DERIVED_BLOCKS_MAX;

/// For each child of a radix-4 node, the full turns that are added to the angle of v before it is divided by four. The
/// results are the angles of u, -u, iu and -iu.
pub(super) const RADIX4_TURNS: [u64; 4] = [0, 2, 1, 3];
/// Nodes above this depth are computed directly, because their rotations are not small.
const DERIVED_DEPTH_MIN: u32 = 2;
/// Shorter cached tables are computed directly, so that short products do not wait for the fixed table.
const CACHED_DERIVED_BLOCKS_MIN: usize = 1 << 10;

/// An angle, as a rational fraction of a full turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct UnitAngle {
    numerator: u64,
    denominator: u64,
}

impl UnitAngle {
    /// The angle of i.
    pub(super) const QUARTER: Self = Self { numerator: 1, denominator: 4 };

    /// Adds `turns` full turns and divides the angle by `by`.
    pub(super) fn divided(self, turns: u64, by: u64) -> Self {
        Self { numerator: self.numerator + turns * self.denominator, denominator: self.denominator * by }
    }

    pub(super) fn times(self, count: u64) -> Self {
        Self { numerator: self.numerator * count % self.denominator, denominator: self.denominator }
    }

    /// The angle of the radix-4 node with this index, if `self` is that of node 0.
    pub(super) fn of_node(self, index: usize) -> Self {
        match index.checked_sub(1) {
            Some(position) => self.of_node(position / 4).divided(RADIX4_TURNS[position % 4], 4),
            None => self,
        }
    }

    /// The twiddle factors of a radix-4 node whose v has this angle.
    pub(super) fn radix4(self) -> Radix4Twiddles {
        Radix4Twiddles { root: self.divided(0, 4).root(), square: self.divided(0, 2).root() }
    }

    /// The twiddle factors of a node of odd radix whose v has this angle.
    pub(super) fn odd_radix<const RADIX: usize>(self) -> OddRadixTwiddles<RADIX> {
        let powers = |angle: Self| array::from_fn(|power| angle.times(power as u64).root());
        let unit = Self { numerator: 1, denominator: RADIX as u64 };
        OddRadixTwiddles { powers: powers(self.divided(0, RADIX as u64)), units: powers(unit) }
    }

    /// The point on the unit circle at this angle. For accuracy, it is computed from the offset to the
    /// nearest quarter turn.
    #[expect(clippy::cast_precision_loss, reason = "each integer is rounded only once")]
    pub(super) fn root(self) -> Twiddle {
        let quarter = (8 * self.numerator + self.denominator) / (2 * self.denominator);
        let ahead = 4 * self.numerator;
        let behind = quarter * self.denominator;
        let rest = ahead.abs_diff(behind) as f64 / self.denominator as f64;
        let (sine, cosine) = (FRAC_PI_2 * if ahead < behind { -rest } else { rest }).sin_cos();
        match quarter % 4 {
            0 => [cosine, sine],
            1 => [-sine, cosine],
            2 => [-cosine, -sine],
            _ => [sine, -cosine],
        }
    }

    /// The point at this angle minus 1, with a small relative error for a small angle.
    #[expect(clippy::cast_precision_loss, reason = "each integer is rounded only once")]
    fn root_minus_one(self) -> Twiddle {
        let (sine, cosine) = (PI * (self.numerator as f64 / self.denominator as f64)).sin_cos();
        [-2.0 * sine * sine, 2.0 * sine * cosine]
    }
}

/// The number of radix-4 nodes in a subtree of `blocks` blocks.
fn nodes(blocks: usize) -> usize {
    (blocks - 1) / 3
}

/// Computes the table for a subtree of `blocks` blocks whose v has the angle `angle`.
pub(super) fn computed(angle: UnitAngle, blocks: usize) -> Arc<[Radix4Twiddles]> {
    (0..nodes(blocks)).map(|index| angle.of_node(index).radix4()).collect()
}

static TABLES: Mutex<BTreeMap<UnitAngle, Arc<[Radix4Twiddles]>>> = Mutex::new(BTreeMap::new());

pub(super) fn drop_cached() {
    TABLES.lock().unwrap_or_else(PoisonError::into_inner).clear();
    *UNROTATED.write().unwrap_or_else(PoisonError::into_inner) = LazyLock::new(unrotated);
}

/// Like [`computed`]. The table is kept, and may be that of a larger subtree.
pub(super) fn cached(registers: Registers, angle: UnitAngle, blocks: usize) -> Arc<[Radix4Twiddles]> {
    let tables = || TABLES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(table) = tables().get(&angle).filter(|table| table.len() >= nodes(blocks)) {
        return Arc::clone(table);
    }
    let is_derived = (CACHED_DERIVED_BLOCKS_MIN..=DERIVED_BLOCKS_MAX).contains(&blocks);
    let table = if is_derived { derived(registers, angle, blocks) } else { computed(angle, blocks) };
    tables().insert(angle, Arc::clone(&table));
    table
}

/// Like [`computed`] and no less accurate, at a few multiply-adds for each factor.
pub(super) fn derived(registers: Registers, angle: UnitAngle, blocks: usize) -> Arc<[Radix4Twiddles]> {
    let unrotated = UNROTATED.read().unwrap_or_else(PoisonError::into_inner);
    let mut table: Arc<[Radix4Twiddles]> = unrotated[..nodes(blocks)].iter().map(|node| node.high).collect();
    let entries = Arc::make_mut(&mut table);
    for depth in 0..blocks.ilog(4) {
        let count = 4_usize.pow(depth);
        let level = nodes(count)..nodes(4 * count);
        if depth < DERIVED_DEPTH_MIN {
            level.for_each(|index| entries[index] = angle.of_node(index).radix4());
            continue;
        }
        let root = angle.divided(0, 4 * count as u64).root_minus_one();
        let square = angle.divided(0, 2 * count as u64).root_minus_one();
        registers.short().run(TableRotation {
            minus_one: Radix4Twiddles { root, square },
            from: &unrotated[level.clone()],
            to: &mut entries[level],
        });
    }
    table
}

/// Twiddle factors as sums of two doubles.
struct PreciseTwiddles {
    high: Radix4Twiddles,
    low: Radix4Twiddles,
}

/// The table of the largest derived subtree for the angle 0.
static UNROTATED: RwLock<LazyLock<Vec<PreciseTwiddles>>> = RwLock::new(LazyLock::new(unrotated));

fn unrotated() -> Vec<PreciseTwiddles> {
    const PRECISION: u32 = 128;
    let steps = DERIVED_BLOCKS_MAX as u64;
    let step = Float::with_val(PRECISION, Constant::Pi) * 2_u32 / steps;
    let (sine, cosine) = step.sin_cos(Float::new(PRECISION));
    let mut points = Vec::new();
    let [mut re, mut im] = [1, 0].map(|part| Float::with_val(PRECISION, part));
    // No twiddle factor of this table is half a turn or more.
    for _ in 0..steps / 2 {
        let high = [re.to_f64(), im.to_f64()];
        let low = [(re.clone() - high[0]).to_f64(), (im.clone() - high[1]).to_f64()];
        points.push([high, low]);
        let next_re = re.clone() * &cosine - im.clone() * &sine;
        im = re * &sine + im * &cosine;
        re = next_re;
    }
    let node = |index| {
        let angle = UnitAngle { numerator: 0, denominator: 1 }.of_node(index).divided(0, 4);
        let position =
            usize::try_from(angle.numerator * steps / angle.denominator).expect("it is below `steps`");
        let [high, low] = [0, 1]
            .map(|part| Radix4Twiddles { root: points[position][part], square: points[2 * position][part] });
        PreciseTwiddles { high, low }
    };
    (0..nodes(DERIVED_BLOCKS_MAX)).map(node).collect()
}

/// Multiplies twiddle factors by `1 + minus_one`. Only the last addition rounds by a noticeable amount.
struct TableRotation<'t> {
    minus_one: Radix4Twiddles,
    from: &'t [PreciseTwiddles],
    to: &'t mut [Radix4Twiddles],
}

impl SimdRoutine for TableRotation<'_> {
    type Output = ();

    #[inline(always)]
    fn call<L: Lanes>(self) {
        for (to, PreciseTwiddles { high, low }) in self.to.iter_mut().zip(self.from) {
            to.root = rotated(high.root, low.root, self.minus_one.root);
            to.square = rotated(high.square, low.square, self.minus_one.square);
        }
    }
}

#[inline(always)]
fn rotated([re, im]: Twiddle, low: Twiddle, minus_one: Twiddle) -> Twiddle {
    [
        re + re.mul_add(minus_one[0], im.mul_add(-minus_one[1], low[0])),
        im + im.mul_add(minus_one[0], re.mul_add(minus_one[1], low[1])),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derived_factors_are_within_one_rounding_of_the_exact_ones() {
        let angle = UnitAngle::QUARTER.divided(6, 7).of_node(123_456);
        let table = derived(Registers::Plain, angle, DERIVED_BLOCKS_MAX);
        for (index, twiddles) in table.iter().enumerate().skip(nodes(4_usize.pow(DERIVED_DEPTH_MIN))) {
            let UnitAngle { numerator, denominator } = angle.of_node(index);
            for (actual, share) in [(twiddles.root, 2), (twiddles.square, 1)] {
                let radians = Float::with_val(128, Constant::Pi) * numerator / (share * denominator);
                let (sine, cosine) = radians.sin_cos(Float::new(128));
                let error = (cosine - actual[0]).abs().max(&(sine - actual[1]).abs());
                assert!(error < f64::EPSILON / 2.0, "node {index}: {error}");
            }
        }
    }
}
