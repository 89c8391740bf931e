//! Applies the butterflies of one node of a transform to its blocks.

use std::array;

use super::{
    block::FftBlock,
    butterflies::{
        Butterflies, Butterfly, MovingButterflies, OddRadixTwiddles, Radix2Twiddle, Radix4Twiddles,
    },
    simd::Registers,
};
use crate::parallel::join;

/// Nodes with fewer blocks are processed on one thread.
pub(super) const PARALLEL_BLOCKS: usize = 512;

/// Writes a polynomial's coefficients into the blocks, beginning with the block that has the given index.
/// The first step of a transform calls it for each range just before it reads that range, which then is in
/// the cache.
pub(super) type CoefficientSource<'s> = &'s (dyn Fn(usize, &mut [FftBlock]) + Sync);

/// The butterflies that split one node.
#[derive(Clone, Copy)]
pub(super) enum FftStep {
    Two(Radix2Twiddle),
    Three(OddRadixTwiddles<3>),
    Four(Radix4Twiddles),
    Five(OddRadixTwiddles<5>),
    Seven(OddRadixTwiddles<7>),
}

impl FftStep {
    pub(super) fn radix(&self) -> usize {
        match self {
            Self::Two(_) => 2,
            Self::Three(_) => 3,
            Self::Four(_) => 4,
            Self::Five(_) => 5,
            Self::Seven(_) => 7,
        }
    }

    /// Splits a node into its children. The inverse recombines them, and scales by their number.
    pub(super) fn apply<const IS_INVERSE: bool>(&self, registers: Registers, blocks: impl StepBlocks) {
        match *self {
            Self::Two(butterfly) => blocks.apply::<_, 2, IS_INVERSE>(registers, butterfly),
            Self::Three(butterfly) => blocks.apply::<_, 3, IS_INVERSE>(registers, butterfly),
            Self::Four(butterfly) => blocks.apply::<_, 4, IS_INVERSE>(registers, butterfly),
            Self::Five(butterfly) => blocks.apply::<_, 5, IS_INVERSE>(registers, butterfly),
            Self::Seven(butterfly) => blocks.apply::<_, 7, IS_INVERSE>(registers, butterfly),
        }
    }
}

/// Says which blocks a step reads and writes.
pub(super) trait StepBlocks {
    fn apply<B: Butterfly<RADIX>, const RADIX: usize, const IS_INVERSE: bool>(
        self,
        registers: Registers,
        butterfly: B,
    );
}

pub(super) struct InPlace<'d> {
    pub(super) data: &'d mut [FftBlock],
    /// Without one, `data` holds the input.
    pub(super) source: Option<CoefficientSource<'d>>,
    pub(super) may_fork: bool,
}

impl StepBlocks for InPlace<'_> {
    fn apply<B: Butterfly<RADIX>, const RADIX: usize, const IS_INVERSE: bool>(
        self,
        registers: Registers,
        butterfly: B,
    ) {
        let Self { data, source, may_fork } = self;
        let length = data.len() / RADIX;
        let visit = |mut parts: [&mut [FftBlock]; RADIX], first| {
            if let Some(source) = source {
                for (index, part) in parts.iter_mut().enumerate() {
                    source(index * length + first, part);
                }
            }
            registers.run(Butterflies::<B, RADIX, IS_INVERSE> { parts, butterfly });
        };
        let parts = equal_parts(data);
        if may_fork { for_each_range(parts, 0, &visit) } else { visit(parts, 0) }
    }
}

/// Writes each part to a slice of its own.
pub(super) struct Scattering<'d, 'p> {
    pub(super) from: &'d [FftBlock],
    pub(super) to: &'d mut [&'p mut [FftBlock]],
}

impl StepBlocks for Scattering<'_, '_> {
    fn apply<B: Butterfly<RADIX>, const RADIX: usize, const IS_INVERSE: bool>(
        self,
        registers: Registers,
        butterfly: B,
    ) {
        let length = self.from.len() / RADIX;
        let from = array::from_fn(|part| &self.from[part * length..][..length]);
        let mut parts = self.to.iter_mut();
        let to = array::from_fn(|_| parts.next().map_or_default(|part| &mut **part));
        registers.run(MovingButterflies::<B, RADIX, IS_INVERSE> { from, to, butterfly });
    }
}

/// Reads each part from the slice that `from` returns for its number.
pub(super) struct Gathering<'d, F> {
    pub(super) from: F,
    pub(super) to: &'d mut [FftBlock],
}

impl<'p, F: Fn(usize) -> &'p [FftBlock]> StepBlocks for Gathering<'_, F> {
    fn apply<B: Butterfly<RADIX>, const RADIX: usize, const IS_INVERSE: bool>(
        self,
        registers: Registers,
        butterfly: B,
    ) {
        let from = array::from_fn(self.from);
        registers.run(MovingButterflies::<B, RADIX, IS_INVERSE> {
            from,
            to: equal_parts(self.to),
            butterfly,
        });
    }
}

fn equal_parts<const COUNT: usize>(data: &mut [FftBlock]) -> [&mut [FftBlock]; COUNT] {
    let mut parts = data.chunks_exact_mut(data.len() / COUNT);
    array::from_fn(|_| parts.next().unwrap_or_default())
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
