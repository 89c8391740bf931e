//! Derives the checksum of a point from the values that the reference has computed there.

use std::collections::BTreeSet;

use reference::{Evaluation, Traced, Value};
use rug::Rational;

use super::{
    subject::{Contribution, FastPoint, PlainPoint, Subject},
    written::{BoundedLoop, Loop, PRECISION_BITS},
};
use crate::{
    ball::size_word,
    checksum::Side,
    routine::{FoldedChecksum, NEARNESS_SCALE, SideRule},
};

impl Subject {
    /// Returns the [checksum](FoldedChecksum) that the point must have. Returns `None` if that takes the digits of a side.
    /// `carried` is as in [`FastPoint`].
    pub(super) fn checksum(
        &self,
        evaluation: &mut Evaluation<'_>,
        (point, carried): (&[i128], &[reference::Result<Value>]),
        plain: &PlainPoint,
        covers_filter: bool,
    ) -> Option<u128> {
        let Some(BoundedLoop { rewritten, bounds }) = &self.bounded else {
            return self.checksum_with(point, plain, covers_filter, true);
        };
        // The rewrites keep the order of the comparisons.
        let found = rewritten.evaluate(evaluation, self.constants(), point, carried).ok()?;
        let sides = found.trace.events.iter().filter_map(|event| match event {
            Traced::Compared { terms, .. } => Some(bounds.side_at(*terms)),
            _ => None,
        });
        self.checksum_with(point, &without_bounds(plain, sides), covers_filter, true)
    }

    /// Returns whether the checksums differ only because an inlined definition has moved the calls in its arguments.
    pub(super) fn has_moved_calls(
        &self,
        evaluation: &mut Evaluation<'_>,
        fast: &FastPoint<'_>,
        written: &PlainPoint,
    ) -> Option<bool> {
        let inlined = Loop::of_scan(&self.scan)
            .evaluate(evaluation, self.constants(), fast.point, &fast.carried)
            .ok()?;
        let checksum =
            |plain, takes_calls| self.checksum_with(fast.point, plain, fast.covers_filter, takes_calls);
        Some(
            checksum(&inlined, true)? == fast.checksum?
                && checksum(&inlined, false)? == checksum(written, false)?,
        )
    }

    fn checksum_with(
        &self,
        point: &[i128],
        plain: &PlainPoint,
        covers_filter: bool,
        takes_calls: bool,
    ) -> Option<u128> {
        let has_reals = self.sides.has_reals();
        let is_record = self.scan.seeks_real_record();
        if plain.trace.is_approximate
            || (self.scan.has_fractions && !is_record)
            || self.sides.is_precise_at(point)
        {
            return None;
        }
        let events = &plain.trace.events;
        let mut first = if covers_filter { 0 } else { plain.filter_events };
        if covers_filter && self.comparison.uses_gate && self.scan.gate().is_some() {
            first = events.iter().take_while(|event| matches!(event, Traced::Call(..))).count();
            if let [Traced::Side(Value::Integer(argument)), Traced::Decision(false), ..] = &events[first..]
                && *argument <= u64::MAX
            {
                return Some(0);
            }
        }
        let mut sized = BTreeSet::new();
        for (index, event) in events.iter().enumerate().filter(|_| has_reals) {
            if let Traced::Compared { right_events, .. } = event {
                sized.extend([index - 1 - right_events, index - 1]);
            }
        }
        let side = |index: usize| if let Traced::Side(side) = &events[index] { Some(side) } else { None };
        let mut checksum = FoldedChecksum::default();
        for value in point {
            checksum.absorb(value.cast_unsigned());
        }
        for (index, event) in events.iter().enumerate().skip(first) {
            match event {
                Traced::Side(side) if !sized.contains(&index) => self.absorb_side(&mut checksum, side)?,
                Traced::Compared { right_events, .. } if has_reals => {
                    checksum.absorb(size(side(index - 1 - right_events)?, side(index - 1)?)?);
                }
                Traced::Call(function, value) if takes_calls && self.sides.takes_values_of(*function) => {
                    checksum.absorb(value.to_u128_wrapping());
                }
                Traced::Decision(truth) => checksum.absorb((*truth).into()),
                Traced::Turns(turns) => checksum.absorb((*turns).into()),
                Traced::Side(_) | Traced::Compared { .. } | Traced::Call(..) => {}
            }
        }
        match &plain.contribution {
            Contribution::Term(term) if is_record => checksum.absorb(size(term, &Value::of(0))?),
            Contribution::Term(term) => self.absorb_side(&mut checksum, term)?,
            _ => {}
        }
        Some(checksum.0.into())
    }

    fn absorb_side(&self, checksum: &mut FoldedChecksum, side: &Value) -> Option<()> {
        match side {
            Value::Integer(integer) => checksum.absorb(integer.to_u128_wrapping()),
            Value::Fraction(fraction) if self.sides == SideRule::Fractions => {
                let nearness = Rational::from(NEARNESS_SCALE) / fraction.clone().rem_round().abs();
                for value in [fraction.clone(), nearness] {
                    checksum.absorb(value.floor().numer().to_u128_wrapping());
                }
            }
            _ => return None,
        }
        Some(())
    }
}

/// Swaps each real bound of a trace with the end of its comparison, which adds nothing, and puts the truth there.
/// `sides` says for each comparison which side is a bound.
fn without_bounds(plain: &PlainPoint, mut sides: impl Iterator<Item = Option<Side>>) -> PlainPoint {
    let mut changed = plain.clone();
    for (index, event) in plain.trace.events.iter().enumerate() {
        if let Traced::Compared { right_events, truth, .. } = *event
            && let Some(side) = sides.next().flatten()
        {
            let bound = index - 1 - if side == Side::Left { right_events } else { 0 };
            changed.trace.events.swap(bound, index);
            changed.trace.events[index] = Traced::Decision(truth);
        }
    }
    changed
}

/// Returns the size word of two sides, unless a less precise enclosure could give another.
fn size(left: &Value, right: &Value) -> Option<u128> {
    const ROUGH_BITS: u32 = 100;
    let [left, right] = [left, right].map(|side| side.bounds(PRECISION_BITS).modulus());
    let word = |is_upper| {
        let end = |side: &analysis::Interval| {
            let mut end = rug::Float::with_val(ROUGH_BITS, if is_upper { &side.high } else { &side.low });
            if is_upper {
                end.next_up();
            } else {
                end.next_down();
            }
            end
        };
        size_word(&end(&left), &end(&right))
    };
    let lower = word(false);
    (lower == word(true)).then(|| lower.cast_unsigned().into())
}
