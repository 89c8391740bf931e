//! Finds the points of a run that may pass the gate. Only those enter the lanes.

use std::{ops::Range, sync::Arc};

use super::{
    outlook::CallPlace,
    span::{ArgumentSpan, PRIME_ARGUMENTS},
    windows::{Demand, PrimeRequest, WindowSource},
};
use crate::sieve::{PrimeWindow, with_newer_instructions};

/// The number of terms that are searched for candidates at a time.
const LISTED_TERMS: usize = 1 << 13;

/// What the gate does with consecutive points of a run.
pub(in crate::lanes) enum GateStretch {
    /// They all enter the lanes.
    Unsieved,
    Rejected,
    Sieved(Arc<PrimeWindow>, GateCandidates),
}

/// Maps the terms of a window back to the points of a run.
pub(in crate::lanes) struct GateCandidates {
    /// The indices of the terms that are not listed yet.
    indices: Range<usize>,
    is_descending: bool,
    /// The offset of a term is `origin + index * factor`, modulo 2^32.
    origin: u32,
    factor: u32,
}

/// Returns how the gate treats the stretch of points that begins at `place`, and the length of that stretch.
pub(super) fn next_stretch(source: WindowSource<'_>, place: CallPlace<'_>) -> (GateStretch, u32) {
    let argument = place.argument;
    let offsets = place.offset..place.run.length;
    let left = offsets.end - offsets.start;
    let Some(first) = argument.at(offsets.start).filter(|_| argument.step != 0) else {
        return (GateStretch::Unsieved, left);
    };
    // Counts the points whose arguments have not passed `last`.
    let points_to = |last: i128| {
        let steps = first.abs_diff(last) / argument.step.unsigned_abs();
        u32::try_from(steps).map_or(left, |steps| steps.saturating_add(1).min(left))
    };
    let is_descending = argument.step < 0;
    if first < 2 {
        return (GateStretch::Rejected, if is_descending { left } else { points_to(1) });
    }
    if first == 2 {
        return (GateStretch::Unsieved, 1);
    }
    if first > i128::from(u64::MAX) {
        return (GateStretch::Unsieved, if is_descending { points_to(1 << 64) } else { left });
    }
    let Some(span) = ArgumentSpan::of(argument, offsets.clone(), &PRIME_ARGUMENTS) else {
        return (GateStretch::Unsieved, left);
    };
    let span = span.for_primes(span.odd_step());
    let points = points_to(span.last.into());
    if span.step.is_multiple_of(2) && span.first.is_multiple_of(2) {
        return (GateStretch::Rejected, points);
    }
    let demand = Demand { asked: 1, points: 1 };
    let request = PrimeRequest { span, step: span.odd_step(), demand, unsieved_points: points.into() };
    let Some(window) = source.primes(place, request) else {
        return (GateStretch::Unsieved, points);
    };
    let span = span.within(window.terms);
    let candidates = GateCandidates::new(&window, span, offsets.start, is_descending);
    (GateStretch::Sieved(window, candidates), points_to(span.last.into()))
}

impl GateCandidates {
    /// The first argument of `span` belongs to the point at `offset`.
    #[expect(clippy::cast_possible_truncation, reason = "a window has far fewer than 2^32 terms")]
    fn new(window: &PrimeWindow, span: ArgumentSpan, offset: u32, is_descending: bool) -> Self {
        let terms = window.terms;
        let start = span.lowest().saturating_sub(terms.first).div_ceil(terms.step) as usize;
        let end = ((span.highest() - terms.first) / terms.step) as usize + 1;
        let stride = (terms.step / span.step) as u32;
        let factor = if is_descending { stride.wrapping_neg() } else { stride };
        let first_index = (if is_descending { end - 1 } else { start }) as u32;
        let first_offset = offset + u32::from(span.first.is_multiple_of(2));
        let origin = first_offset.wrapping_sub(first_index.wrapping_mul(factor));
        Self { indices: start..end, is_descending, origin, factor }
    }

    /// Fills `offsets` with the offsets of the next candidates, ascending. Returns false at the end.
    pub(super) fn list_next(&mut self, window: &PrimeWindow, offsets: &mut Vec<u32>) -> bool {
        let Range { start, end } = self.indices;
        let count = LISTED_TERMS.min(end - start);
        offsets.clear();
        if self.is_descending {
            self.indices.end -= count;
            window.list(end - count..end, offsets);
            offsets.reverse();
        } else {
            self.indices.start += count;
            window.list(start..start + count, offsets);
        }
        let Self { origin, factor, .. } = *self;
        with_newer_instructions(move || {
            for offset in offsets {
                *offset = origin.wrapping_add(offset.wrapping_mul(factor));
            }
        });
        count > 0
    }
}
