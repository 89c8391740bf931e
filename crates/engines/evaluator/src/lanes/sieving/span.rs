//! Describes the arguments of a call along a run, and the terms of a window that holds them.

use std::ops::{Range, RangeInclusive};

use crate::{routine::Progression, sieve::Terms};

/// The arguments that a window of primes can hold.
pub(super) const PRIME_ARGUMENTS: RangeInclusive<u64> = 3..=u64::MAX;
/// A window of primes has at most this many terms, without its margins. It fits the second-level cache.
pub(super) const PRIME_TERMS_MAX: u64 = 1 << 22;
/// The number of extra terms at each end of a window of primes. They serve `is_prime(p + 2)` and `next_prime(p)`.
pub(super) const MARGIN_TERMS: u64 = 1 << 10;

/// The arguments of a call at consecutive points. All of them fit a word.
#[derive(Debug, Clone, Copy)]
pub(super) struct ArgumentSpan {
    pub(super) first: u64,
    pub(super) last: u64,
    /// The positive distance between consecutive arguments.
    pub(super) step: u64,
    /// The end of the domain towards which the arguments move.
    end: u64,
}

impl ArgumentSpan {
    /// Returns the arguments at `offsets`, up to the first that leaves `domain`. `offsets` must not be empty.
    pub(super) fn of(
        argument: Progression,
        offsets: Range<u32>,
        domain: &RangeInclusive<u64>,
    ) -> Option<Self> {
        let first = u64::try_from(argument.at(offsets.start)?).ok().filter(|first| domain.contains(first))?;
        let step =
            u64::try_from(argument.step.unsigned_abs()).ok().filter(|step| (1..1 << 62).contains(step))?;
        let last = if argument.step > 0 { *domain.end() } else { *domain.start() };
        Some(Self { first, last, step, end: last }.truncated((offsets.end - offsets.start).into()))
    }

    pub(super) fn points(self) -> u64 {
        self.first.abs_diff(self.last) / self.step + 1
    }

    /// Extends or shortens the span to `points` arguments, but not beyond the end of the domain.
    pub(super) fn resized(self, points: u64) -> Self {
        Self { last: self.end, ..self }.truncated(points)
    }

    pub(super) fn truncated(self, points: u64) -> Self {
        let distance = (self.points().min(points.max(1)) - 1) * self.step;
        Self {
            last: if self.last > self.first { self.first + distance } else { self.first - distance },
            ..self
        }
    }

    pub(super) fn lowest(self) -> u64 {
        self.first.min(self.last)
    }

    pub(super) fn highest(self) -> u64 {
        self.first.max(self.last)
    }

    /// Returns the distance between two odd arguments.
    pub(super) fn odd_step(self) -> u64 {
        self.step << (self.step & 1)
    }

    /// Keeps the arguments that one window of primes with this step can hold.
    pub(super) fn for_primes(self, window_step: u64) -> Self {
        let points = u128::from(PRIME_TERMS_MAX) * u128::from(window_step) / u128::from(self.step);
        self.truncated(u64::try_from(points).unwrap_or(u64::MAX))
    }

    /// Keeps the arguments that lie within `window`, and not in its far margin. The first always stays.
    pub(super) fn within(self, window: Terms) -> Self {
        if self.odd_terms(window.step).is_some_and(|terms| window.contains(terms)) {
            return self;
        }
        let end = if self.end > self.first { window.last() } else { window.first };
        let distance = self.first.abs_diff(end).saturating_sub(MARGIN_TERMS.saturating_mul(window.step));
        self.truncated(distance / self.step + 1)
    }

    pub(super) fn terms(self) -> Option<Terms> {
        Some(Terms { first: self.lowest(), step: self.step, length: usize::try_from(self.points()).ok()? })
    }

    /// Returns the terms of a window for this span: odd numbers, `step` apart, that cover the arguments and both margins.
    /// `step` is 2 or [`Self::odd_step`].
    pub(super) fn odd_terms(self, step: u64) -> Option<Terms> {
        let lowest = self.lowest();
        let first =
            if lowest % 2 == 1 { lowest } else { lowest.checked_add(step / 2).filter(|odd| odd % 2 == 1)? };
        if self.step.is_multiple_of(2) && step > 2 && lowest.is_multiple_of(2) {
            return None;
        }
        let inner_steps = self.highest().checked_sub(first)? / step;
        let margin = MARGIN_TERMS.min(inner_steps / 4 + 1);
        let below = margin.min((first - PRIME_ARGUMENTS.start()) / step);
        let above = (inner_steps + margin).min((u64::MAX - first) / step);
        let length = below + above + 1;
        Some(Terms { first: first - below * step, step, length: usize::try_from(length).ok()? })
    }
}
