//! Decides which [nearby calls](evaluator::routine::NearbyCall) a card answers from its table of next primes, or from a
//! *window* (`shaders/scan/windows.wgsl`). A window is a tested line of the [sieve](super::sieve) that has all odd numbers
//! around a call's line.

use std::{
    collections::BTreeMap,
    ops::{Range, RangeInclusive},
};

use evaluator::routine::{Instruction, NearbyCall, NearbyLine, Operation, PointRun, Register, Routine};
use expression::Function;

/// A window reaches this far beyond its line, on both sides.
const MARGIN: u32 = 1 << 12;
/// A line that moves further from point to point gets no window. Most of its numbers would be sieved in vain.
const STRIDE_MAX: u32 = 32;

/// Where a call finds its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NearbySite {
    Table,
    /// The window with this number among the lines. The next candidate of a loop also reads the table.
    Window(usize),
}

#[derive(Debug, Clone, Default)]
pub(super) struct WindowPlan {
    pub(super) windows: Vec<NearbyLine>,
    /// By the register of the call's result.
    pub(super) sites: BTreeMap<Register, NearbySite>,
    pub(super) reads_table: bool,
}

impl WindowPlan {
    /// The windows get these `numbers` among the lines, as far as they suffice.
    pub(super) fn of(routine: &Routine, numbers: Range<usize>) -> Self {
        let mut plan = Self::default();
        // A call in a branch may be too rare for a window, unless a loop repeats it.
        let is_frequent = |call: &NearbyCall| {
            let is_own = |instruction: &Instruction| matches!(instruction, Instruction::Compute { target, .. } if *target == call.target);
            call.is_in_loop || routine.code.iter().any(is_own)
        };
        let calls: Vec<NearbyCall> = routine.nearby_calls().into_iter().filter(is_frequent).collect();
        for call in &calls {
            let Some(line) = &call.line else { continue };
            let index = plan.windows.iter().position(|known| known == line).unwrap_or(plan.windows.len());
            if let Some(number) = numbers.clone().nth(index) {
                plan.windows.extend((index == plan.windows.len()).then(|| line.clone()));
                plan.sites.insert(call.target, NearbySite::Window(number));
            }
        }
        for (index, call) in
            calls.iter().enumerate().filter(|(_, call)| call.line.is_none() && call.is_in_loop)
        {
            let site = match call.operation {
                Operation::Call(Function::PreviousPrime) => continue,
                // The loop goes on to test the candidate's partner.
                Operation::NextCandidate { .. } => {
                    calls[index..].iter().find_map(|later| plan.sites.get(&later.target))
                }
                _ => None,
            };
            plan.sites.insert(call.target, site.copied().unwrap_or(NearbySite::Table));
            plan.reads_table = true;
        }
        plan
    }
}

/// Returns the most odd numbers of a window for `points` points, whose line has this stride.
pub(super) fn window_length(stride: Option<u128>, points: u32) -> u32 {
    short_stride(stride).map_or(0, |stride| (stride * points).div_ceil(2) + MARGIN + 2)
}

/// Returns the first and the last odd number of the window around `line` in `piece`. They are at least `floor`.
pub(super) fn window_ends(line: &NearbyLine, piece: &PointRun, floor: i128) -> Option<RangeInclusive<u64>> {
    short_stride(line.stride(piece))?;
    let [low, high] = line.ends(piece, 0, piece.length)?;
    let first = u64::try_from(low.checked_sub(MARGIN.into())?.max(floor)).ok()? | 1;
    let last = u64::try_from(high.checked_add(MARGIN.into())?.min(u64::MAX.into())).ok()? | 1;
    (first < last).then_some(first..=last)
}

fn short_stride(stride: Option<u128>) -> Option<u32> {
    u32::try_from(stride?).ok().filter(|stride| *stride <= STRIDE_MAX)
}
