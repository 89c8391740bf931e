//! Answers the [nearby calls](crate::routine::NearbyCall) of a block: small arguments from a table, and arguments near a
//! line from a complete window of primes around it.
//!
//! A call first tests its arguments one by one, and counts those near the line. It gets a window once that count, taken
//! over the points that it expects, pays for one. If many arguments then lie beyond the window's margins, it gets a wider one.

use std::{cell::Cell, sync::Arc};

use expression::Function;

use super::{
    BlockSieves, NEIGHBOUR_TESTS, RunLanes,
    outlook::{CallPlace, Outlook},
    span::PRIME_TERMS_MAX,
};
use crate::{
    lanes::{
        candidates::CandidateMask,
        code::{Mask, MaskTest, NearbyStep, ScalarOperation},
        scalar::{ScalarLanes, two_limbs},
    },
    routine::NearbyLine,
    sieve::{NEXT_PRIMES, PrimeWindow, Terms, with_newer_instructions},
};

/// A window reaches at least this far beyond its line, on both sides.
const MARGIN_MIN: u64 = 1 << 11;
/// An argument that lies further from the line does not count as near it.
const DISTANCE_MAX: u64 = 1 << 20;
/// A call thinks about a window once it has missed this many arguments in a block, and again whenever their number has
/// doubled.
const MISSES_MIN: u64 = 32;
/// This many missed arguments stand for the others.
const SAMPLED_MISSES: usize = 16;
/// In a scan of one variable, a window covers at least this many points. It then also serves the next short runs.
const POINTS_MIN: u32 = 1 << 12;
/// If fewer than one in this many lanes are selected, they are answered one by one.
const SWEPT_SHARE_MIN: usize = 3;

/// The window of one call, and what the call has missed.
#[derive(Debug, Default)]
pub(super) struct NearbyWindow {
    window: Option<Arc<PrimeWindow>>,
    margin: u64,
    /// The index of the first point of the part in which `misses` were counted.
    counted_part: u32,
    misses: u64,
    /// The value of `misses` when a window was last considered.
    considered_misses: u64,
}

/// A call at the lanes that reach it.
#[derive(Clone, Copy)]
struct NearbyLanes<'n> {
    step: &'n NearbyStep,
    selected: ScalarLanes<'n>,
}

impl BlockSieves<'_> {
    /// Writes the results that the table and the windows give. Returns the selected lanes that still lack a result, if any.
    pub(in crate::lanes) fn answer_nearby(
        &mut self,
        step: &NearbyStep,
        selected: ScalarLanes<'_>,
    ) -> Option<Mask> {
        let lanes = NearbyLanes { step, selected };
        if let Some(mask) = &step.candidates {
            return lanes.find_candidates(mask, &self.nearby_windows);
        }
        let Some(line) = &self.nearby_calls[step.call].line else { return lanes.read_table() };
        let missed = match &self.nearby_windows[step.call].window {
            Some(window) => lanes.read_window(window)?,
            None => selected.mask,
        };
        let Some(part) = self.parts.iter().max_by_key(|part| part.lanes.len()) else { return Some(missed) };
        let missed = NearbyLanes { step, selected: ScalarLanes { mask: missed, ..selected } };
        let mut state = std::mem::take(&mut self.nearby_windows[step.call]);
        let unanswered = match state.renewed(self, line, part, missed) {
            Some(window) => lanes.read_window(window),
            None => Some(missed.selected.mask),
        };
        self.nearby_windows[step.call] = state;
        unanswered
    }

    /// Returns a complete window with the terms `needed`, if another call or an earlier run has made one.
    fn known_window(&self, needed: Terms) -> Option<Arc<PrimeWindow>> {
        let suits = |window: &PrimeWindow| window.is_complete && window.terms.contains(needed);
        let nearby = self.nearby_windows.iter().map(|state| &state.window);
        let current = nearby.chain(&self.prime_windows).flatten().find(|window| suits(window)).cloned();
        current.or_else(|| self.source.store.prime_windows.find(suits))
    }
}

impl NearbyWindow {
    /// Counts the `missed` lanes. Returns a new window if one pays off.
    fn renewed(
        &mut self,
        sieves: &BlockSieves<'_>,
        line: &NearbyLine,
        part: &RunLanes<'_>,
        missed: NearbyLanes<'_>,
    ) -> Option<&PrimeWindow> {
        let first_point = part.first_point + part.offsets.start;
        if std::mem::replace(&mut self.counted_part, first_point) != first_point {
            self.misses = 0;
            self.considered_misses = 0;
        }
        self.misses += missed.count() as u64;
        if self.misses < MISSES_MIN.max(2 * self.considered_misses) {
            return None;
        }
        self.considered_misses = self.misses;

        let part_points = part.offsets.end - part.offsets.start;
        let here = line.ends(part.run, part.offsets.start, part_points)?;
        let distances = missed.sampled_distances(here);
        let near: Vec<u64> = distances.iter().copied().filter(|distance| *distance <= DISTANCE_MAX).collect();
        let Some(farthest) = near.iter().max() else {
            // A window that the line has left would only slow the call down.
            self.window.take_if(|window| odd_terms(here, 0).is_none_or(|own| !window.terms.contains(own)));
            return None;
        };
        let margin = self.margin.max(4 * farthest).max(MARGIN_MIN);
        let needed = odd_terms(here, margin)?;
        let source = sieves.source;
        let window = sieves.known_window(needed).or_else(|| {
            let offset = part.offsets.start;
            let rest = part.run.length - offset;
            let stride = u64::try_from(line.stride(part.run)?).ok()?.max(1);
            let place = CallPlace {
                call: missed.step.call,
                argument: line.dividends(part.run)?,
                run: part.run,
                offset,
            };
            let outlook = Outlook::of(place, source.row, source.store);
            let ahead = outlook.as_ref().map_or(0, |outlook| source.points_ahead(needed, stride, outlook));
            let least = if part.run.outer.is_empty() { rest.max(POINTS_MIN) } else { rest };
            let fitting = 2 * PRIME_TERMS_MAX / stride;
            let points = u32::try_from(ahead.max(least.into()).min(fitting))
                .ok()
                .filter(|points| *points >= part_points)?;
            let terms = odd_terms(line.ends(part.run, offset, points)?, margin)?;
            let near_misses = self.misses * near.len() as u64 / distances.len() as u64;
            let calls = near_misses.saturating_mul(points.into()) / u64::from(part_points);
            let window = source.complete_primes(terms, calls.saturating_mul(missed.tests_per_call()))?;
            if let Some(outlook) = outlook {
                outlook.pass(rest.min(points).into());
            }
            Some(if points > rest { source.store.prime_windows.add(window) } else { Arc::new(window) })
        })?;
        self.margin = margin;
        self.misses = 0;
        self.considered_misses = 0;
        Some(self.window.insert(window))
    }
}

/// Returns the odd numbers from `margin` below the first end to `margin` above the second, as far as a window can hold
/// them. They fill whole words of a window.
fn odd_terms([low, high]: [i128; 2], margin: u64) -> Option<Terms> {
    let first = u64::try_from(low.checked_sub(margin.into())?.max(3)).ok()? | 1;
    let last = u64::try_from(high.checked_add(margin.into())?.min(u64::MAX.into())).ok()?;
    let wanted = (last.checked_sub(first)? / 2 + 1).next_multiple_of(u64::BITS.into());
    let length = wanted.min((u64::MAX - first) / 2 + 1);
    Some(Terms { first, step: 2, length: usize::try_from(length).ok()? })
}

impl NearbyLanes<'_> {
    fn count(self) -> usize {
        self.selected.memory.count(self.selected.mask, self.selected.lanes)
    }

    /// Returns as how many primality tests a call counts.
    fn tests_per_call(self) -> u64 {
        if matches!(self.step.scalar.operation, ScalarOperation::IsPrime) { 1 } else { NEIGHBOUR_TESTS }
    }

    /// Returns how far the first arguments lie outside `ends`.
    fn sampled_distances(self, [least, greatest]: [i128; 2]) -> Vec<u64> {
        let limbs = self.selected.limbs::<2>(&self.step.scalar.operands[0]);
        let lanes =
            std::iter::successors(self.selected.first_from(0), |lane| self.selected.first_from(lane + 1));
        let distance = |lane| {
            let argument = two_limbs(&limbs, lane);
            u64::try_from(argument.abs_diff(argument.clamp(least, greatest))).unwrap_or(u64::MAX)
        };
        lanes.take(SAMPLED_MISSES).map(distance).collect()
    }

    /// Answers `next_prime` of small numbers. Returns the lanes that lack a result, if any.
    fn read_table(self) -> Option<Mask> {
        self.answer(true, |argument| NEXT_PRIMES.get(usize::try_from(argument).ok()?).copied().map(u64::from))
    }

    /// Answers with the window that holds the first base. A loop also tests each candidate's partner, and that call makes
    /// the window. Returns the lanes that lack a result, if any.
    fn find_candidates(self, mask: &CandidateMask, states: &[NearbyWindow]) -> Option<Mask> {
        let NearbyStep { ref scalar, unanswered, .. } = *self.step;
        let ScalarLanes { memory, lanes, .. } = self.selected;
        let latest = memory.column(scalar.operands[0][0]);
        let bases = self.selected.limbs::<2>(&scalar.operands[1]);
        let first_base = two_limbs(&bases, self.selected.first_from(0)?);
        let holds_base = |window: &&PrimeWindow| {
            (i128::from(window.terms.first)..=window.terms.last().into()).contains(&first_base)
        };
        let Some(window) = states.iter().filter_map(|state| state.window.as_deref()).find(holds_base) else {
            return self.read_table();
        };
        let results = memory.words(scalar.target[0], lanes);
        let mut has_missed = false;
        memory.select_first(unanswered, 0, lanes);
        with_newer_instructions(|| {
            self.selected.for_each(|lane| {
                let base = u64::try_from(two_limbs(&bases, lane)).ok();
                let latest = latest.get(lane).cast_unsigned();
                if let Some(candidate) = base.and_then(|base| mask.next(window, latest, base)) {
                    results[lane].set(candidate.cast_signed());
                } else {
                    memory.insert(unanswered, lane);
                    has_missed = true;
                }
            });
        });
        has_missed.then_some(unanswered)
    }

    /// Answers from a complete window of consecutive odd numbers. Returns the lanes that lack a result, if any.
    fn read_window(self, window: &PrimeWindow) -> Option<Mask> {
        let terms = window.terms;
        let distance =
            move |argument: u64| argument.checked_sub(terms.first).filter(|_| argument <= terms.last());
        match self.step.scalar.operation {
            ScalarOperation::Call(Function::NextPrime) => self.answer(false, |argument| {
                let above = distance(argument)? as usize / 2 + 1..terms.length;
                window.ascending(above).next().map(|index| terms.at(index))
            }),
            ScalarOperation::Call(_) => self.answer(false, |argument| {
                let below = 0..(distance(argument)? as usize).div_ceil(2);
                window.descending(below).next().map(|index| terms.at(index))
            }),
            _ => {
                let words = &window.words()[..terms.length / u64::BITS as usize];
                // A negative word must not be taken for a number in the window.
                let may_sweep = terms.last() <= i64::MAX.cast_unsigned();
                self.answer(may_sweep, move |argument| {
                    let index = argument.wrapping_sub(terms.first) / 2;
                    let word = words.get(usize::try_from(index / u64::from(u64::BITS)).ok()?)?;
                    Some(word >> (index % u64::from(u64::BITS)) & argument & 1)
                })
            }
        }
    }

    /// Writes the results that `result_at` has, and returns the other lanes, if any. `may_sweep` promises that it has none
    /// for a negative word, and that all its results fit 32 bits.
    #[inline]
    fn answer(self, may_sweep: bool, result_at: impl Fn(u64) -> Option<u64> + Copy) -> Option<Mask> {
        let NearbyStep { ref scalar, unanswered, has_word_argument, .. } = *self.step;
        let ScalarLanes { memory, mask, lanes, .. } = self.selected;
        let argument = scalar.operands[0][0];
        memory.select_first(unanswered, 0, lanes);
        let mut has_missed = false;
        if let [target] = scalar.target[..]
            && may_sweep
            && has_word_argument
            && argument.stride == 1
            && self.count() * SWEPT_SHARE_MIN >= lanes
        {
            let missed = memory.groups(unanswered, lanes.div_ceil(u16::BITS as usize));
            has_missed = sweep(memory.words(argument, lanes), memory.words(target, lanes), missed, result_at);
            let [missed, selected] = [unanswered, mask].map(|mask| MaskTest { mask, is_inverted: false });
            if has_missed {
                memory.intersect(unanswered, missed, selected, lanes);
            }
        } else {
            let limbs = self.selected.limbs::<2>(&scalar.operands[0]);
            let store = self.selected.store(scalar);
            self.selected.for_each(|lane| {
                if let Some(result) = u64::try_from(two_limbs(&limbs, lane)).ok().and_then(result_at) {
                    store(lane, Some(result.into()));
                } else {
                    memory.insert(unanswered, lane);
                    has_missed = true;
                }
            });
        }
        has_missed.then_some(unanswered)
    }
}

/// Answers all lanes, selected or not, and marks those without a result in `missed`. Returns whether it has marked one.
#[inline]
fn sweep(
    arguments: &[Cell<i64>],
    results: &[Cell<i64>],
    missed: &[Cell<u16>],
    result_at: impl Fn(u64) -> Option<u64>,
) -> bool {
    with_newer_instructions(move || {
        let mut has_missed = false;
        for (lane, (argument, result)) in arguments.iter().zip(results).enumerate() {
            if let Some(found) = result_at(argument.get().cast_unsigned()) {
                result.set(found.cast_signed());
            } else {
                std::hint::cold_path();
                let group = &missed[lane / u16::BITS as usize];
                group.set(group.get() | 1 << (lane % u16::BITS as usize));
                has_missed = true;
            }
        }
        has_missed
    })
}
