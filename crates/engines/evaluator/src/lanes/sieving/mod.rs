//! Answers the [sieved calls](crate::routine::SievedCall) of a block from windows of a [sieve](crate::sieve).
//!
//! A call makes a window once enough lanes reach it. The window extends along the row, so it also serves the next blocks.
//! For large arguments it even serves the next tasks.
//!
//! All primality tests share their windows. The lanes that no window answers run one by one.
//!
//! `nearby` has the windows for arguments that only stay near a line.
#![expect(
    clippy::cast_possible_truncation,
    reason = "an index lies within a window, and an offset within a run"
)]

mod gate;
mod nearby;
mod outlook;
mod span;
mod wide;
mod windows;

use std::{cell::Cell, ops::Range, sync::Arc};

use expression::Function;

pub(super) use self::{
    gate::{GateCandidates, GateStretch},
    windows::WindowSource,
};
use self::{
    nearby::NearbyWindow,
    outlook::CallPlace,
    span::{ArgumentSpan, PRIME_ARGUMENTS},
    wide::WideWindow,
    windows::{Demand, PrimeRequest},
};
use super::{
    code::{BlockCode, Mask, SievedStep},
    scalar::ScalarLanes,
};
use crate::{
    routine::{NearbyCall, Operation, PointRun, Progression, SievedCall},
    sieve::{
        FactorCount, FactorValues, FactorWindow, Multiplicative, PrimeWindow, Terms, with_newer_instructions,
    },
    words,
};

/// A shorter run is not worth a window.
pub(super) const SIEVED_POINTS_MIN: u32 = 128;
/// A search for the next or previous prime takes about as long as this many primality tests of consecutive numbers.
const NEIGHBOUR_TESTS: u64 = 16;

/// Consecutive lanes that hold points of one run.
#[derive(Debug, Clone)]
pub(super) struct RunLanes<'a> {
    pub(super) run: &'a PointRun,
    /// The index of the run's first point among all points.
    pub(super) first_point: u32,
    pub(super) lanes: Range<usize>,
    /// The offsets in the run that these lanes span, from the first lane's point to the last lane's.
    pub(super) offsets: Range<u32>,
    /// Whether the gate's window has chosen these points.
    pub(super) are_candidates: bool,
}

/// The current windows, and the lanes that each run occupies in the current block.
pub(super) struct BlockSieves<'a> {
    source: WindowSource<'a>,
    calls: &'a [SievedCall],
    /// The index of the gate's call.
    gate: Option<usize>,
    /// The latest window of the gate, followed by the latest window of each call.
    prime_windows: Vec<Option<Arc<PrimeWindow>>>,
    factor_windows: Vec<Option<Arc<FactorWindow>>>,
    nearby_calls: &'a [NearbyCall],
    nearby_windows: Vec<NearbyWindow>,
    wide_windows: Vec<Option<WideWindow>>,
    /// The lanes of each run that is long enough to sieve.
    pub(super) parts: Vec<RunLanes<'a>>,
    /// Behind a gate, the index of each lane's point. Otherwise empty.
    pub(super) points: Vec<u32>,
}

/// What a call asks of a sieve.
#[derive(Clone, Copy)]
enum SieveQuestion {
    IsPrime,
    Neighbour { is_next: bool },
    Factors(Multiplicative),
}

impl SieveQuestion {
    fn of(operation: Operation, parameter: Option<i128>) -> Option<Self> {
        let Operation::Call(function) = operation else { return Some(Self::IsPrime) };
        Some(Self::Factors(match function {
            Function::NextPrime => return Some(Self::Neighbour { is_next: true }),
            Function::PreviousPrime => return Some(Self::Neighbour { is_next: false }),
            Function::Totient => Multiplicative::Totient,
            Function::DivisorCount => Multiplicative::Sigma(0),
            Function::Sigma => Multiplicative::Sigma(u32::try_from(parameter?).ok()?),
            Function::Moebius => Multiplicative::Count(FactorCount::Moebius),
            Function::Omega => Multiplicative::Count(FactorCount::Omega),
            Function::BigOmega => Multiplicative::Count(FactorCount::BigOmega),
            _ => return None,
        }))
    }
}

/// One call, for the lanes of one run.
struct PartCall<'p> {
    index: usize,
    part: &'p RunLanes<'p>,
    argument: Progression,
    demand: Demand,
    selected: ScalarLanes<'p>,
    /// The result's lowest limb in the lanes of the part.
    results: &'p [Cell<i64>],
    unsieved: Mask,
}

/// The index in a window for the point at an offset is `origin + offset * factor`, modulo the size of a word.
#[derive(Clone, Copy)]
struct IndexMap {
    origin: usize,
    factor: usize,
}

impl IndexMap {
    #[inline]
    fn at(self, offset: u32) -> usize {
        self.origin.wrapping_add((offset as usize).wrapping_mul(self.factor))
    }
}

impl<'a> BlockSieves<'a> {
    pub(super) fn new(source: WindowSource<'a>, code: &'a BlockCode) -> Self {
        let calls = &code.sieved_calls;
        Self {
            source,
            calls,
            gate: code.gate.as_ref().map(|gate| gate.call),
            prime_windows: (0..=calls.len()).map(|_| None).collect(),
            factor_windows: calls.iter().map(|_| None).collect(),
            nearby_calls: &code.nearby_calls,
            nearby_windows: code.nearby_calls.iter().map(|_| NearbyWindow::default()).collect(),
            wide_windows: calls.iter().map(|_| None).collect(),
            parts: Vec::new(),
            points: Vec::new(),
        }
    }

    /// Appends a part, or merges it into the last part if it continues the same run in the same way.
    pub(super) fn add_part(&mut self, part: RunLanes<'a>) {
        match self.parts.last_mut() {
            Some(last)
                if last.first_point == part.first_point && last.are_candidates == part.are_candidates =>
            {
                last.lanes.end = part.lanes.end;
                last.offsets.end = part.offsets.end;
            }
            _ => self.parts.push(part),
        }
    }

    /// Returns how the gate treats the stretch of points that begins at `offset`, and the length of that stretch.
    pub(super) fn next_stretch(
        &self,
        argument: Progression,
        run: &PointRun,
        offset: u32,
    ) -> (GateStretch, u32) {
        gate::next_stretch(self.source, CallPlace { call: self.gate.unwrap_or(0), argument, run, offset })
    }

    pub(super) fn set_gate_window(&mut self, window: Arc<PrimeWindow>) {
        self.prime_windows[0] = Some(window);
    }

    /// See [`GateCandidates::list_next`].
    pub(super) fn list_candidates(&self, candidates: &mut GateCandidates, offsets: &mut Vec<u32>) -> bool {
        self.prime_windows[0].as_ref().is_some_and(|window| candidates.list_next(window, offsets))
    }

    /// Writes the results that windows give. Returns the selected lanes that still lack a result.
    pub(super) fn answer(&mut self, step: &SievedStep, selected: ScalarLanes<'_>) -> Mask {
        let ScalarLanes { memory, mask, deferred, lanes } = selected;
        let call = &self.calls[step.call];
        let question = SieveQuestion::of(call.operation, call.parameter);
        let Some(question) = question.filter(|_| !self.parts.is_empty()) else { return mask };
        memory.subtract(step.unsieved, mask, deferred, lanes);
        let parts = std::mem::take(&mut self.parts);
        for part in parts.iter().filter(|part| part.run.length >= SIEVED_POINTS_MIN) {
            let asked = memory.count_within(step.unsieved, part.lanes.clone());
            let Some(argument) = call.argument.on_run(part.run).filter(|_| asked > 0) else { continue };
            let results = &memory.words(step.scalar.target[0], lanes)[part.lanes.clone()];
            let demand = Demand { asked: asked as u64, points: part.offsets.len() as u64 };
            let call = PartCall {
                index: step.call,
                part,
                argument,
                demand,
                selected,
                results,
                unsieved: step.unsieved,
            };
            if self.calls[step.call].is_wide && self.answer_wide(&call, question, &step.scalar).is_some() {
                continue;
            }
            let is_answered = match question {
                SieveQuestion::IsPrime => self.test_primes(&call),
                SieveQuestion::Neighbour { is_next } => {
                    self.find_neighbours(&call, is_next, step.scalar.target.len())
                }
                SieveQuestion::Factors(function) => self.read_factors(&call, function),
            };
            if let (Some(()), Some(high)) = (is_answered, step.scalar.target.get(1)) {
                let highs = &memory.words(*high, lanes)[part.lanes.clone()];
                let is_signed = matches!(question, SieveQuestion::Factors(_));
                highs
                    .iter()
                    .zip(results)
                    .for_each(|(high, low)| high.set(-i64::from(is_signed && low.get() < 0)));
            }
        }
        self.parts = parts;
        step.unsieved
    }

    fn test_primes(&mut self, call: &PartCall<'_>) -> Option<()> {
        let is_complete = self.prime_windows[0].as_ref().is_some_and(|window| window.is_complete);
        if self.gate == Some(call.index) && call.part.are_candidates && is_complete {
            with_newer_instructions(|| call.results.iter().for_each(|result| result.set(1)));
            call.selected.memory.remove_range(call.unsieved, call.part.lanes.clone());
            return Some(());
        }
        // If half the window's step is odd, indices count half steps. An odd index then stands for an even number.
        let shift = |window: &PrimeWindow| (window.terms.step / 2 % 2) as usize;
        let map = |window: &PrimeWindow| call.index_map(window.terms, window.terms.step >> shift(window));
        if !self.prime_windows.iter().flatten().any(|window| map(window).is_some()) {
            let span = call.rest(&PRIME_ARGUMENTS)?;
            self.prime_windows[call.index + 1] =
                Some(call.prime_window(self.source, span, span.odd_step(), 1)?);
        }
        let (window, map) =
            self.prime_windows.iter().flatten().find_map(|window| Some((window, map(window)?)))?;
        let words = window.words();
        let bit = move |index: usize| i64::from(words[index / 64] & 1 << (index % 64) != 0);
        if shift(window) == 0 {
            call.write(&self.points, move |offset| bit(map.at(offset)));
        } else {
            call.write(&self.points, move |offset| {
                bit(map.at(offset) / 2) & i64::from(map.at(offset) % 2 == 0)
            });
        }
        if window.is_complete {
            call.selected.memory.remove_range(call.unsieved, call.part.lanes.clone());
        } else {
            for (lane, result) in call.part.lanes.clone().zip(call.results) {
                call.selected.memory.remove_if(call.unsieved, lane, result.get() == 0);
            }
        }
        Some(())
    }

    fn find_neighbours(&mut self, call: &PartCall<'_>, is_next: bool, limbs: usize) -> Option<()> {
        let result_max = if limbs > 1 { u64::MAX } else { i64::MAX.cast_unsigned() };
        let map = |window: &PrimeWindow| {
            let is_suitable = window.terms.step == 2 && window.terms.last() <= result_max;
            call.index_map(window.terms, 1).filter(|_| is_suitable)
        };
        if !self.prime_windows.iter().flatten().any(|window| map(window).is_some()) {
            let span = call.rest(&(3..=result_max - 4 * span::MARGIN_TERMS))?;
            self.prime_windows[call.index + 1] =
                Some(call.prime_window(self.source, span, 2, NEIGHBOUR_TESTS)?);
        }
        let (window, map) =
            self.prime_windows.iter().flatten().find_map(|window| Some((window, map(window)?)))?;
        let is_prime = |value: &u64| window.is_complete || words::is_prime_u64(*value);
        let term = |index| window.terms.at(index);
        for (position, result) in call.results.iter().enumerate() {
            let lane = call.part.lanes.start + position;
            if !call.selected.memory.contains(call.unsieved, lane) {
                continue;
            }
            let distance = map.at(call.offset(&self.points, position));
            let found = if is_next {
                window.ascending(distance / 2 + 1..window.terms.length).map(term).find(is_prime)
            } else {
                window.descending(0..distance.div_ceil(2)).map(term).find(is_prime)
            };
            result.set(found.unwrap_or(0).cast_signed());
            call.selected.memory.remove_if(call.unsieved, lane, found.is_some());
        }
        Some(())
    }

    fn read_factors(&mut self, call: &PartCall<'_>, function: Multiplicative) -> Option<()> {
        let map = |window: &FactorWindow| call.index_map(window.terms, window.terms.step);
        let slot = &mut self.factor_windows[call.index];
        if slot.as_deref().and_then(map).is_none() {
            *slot = Some(self.source.factors(call.place(), function, call.demand)?);
        }
        let window = slot.as_ref()?;
        let map = map(window)?;
        match &window.values {
            FactorValues::Counts(values) => call.copy(&self.points, values, map),
            FactorValues::Words(values) => call.copy(&self.points, values, map),
        }
        call.selected.memory.remove_range(call.unsieved, call.part.lanes.clone());
        Some(())
    }
}

impl PartCall<'_> {
    fn place(&self) -> CallPlace<'_> {
        CallPlace {
            call: self.index,
            argument: self.argument,
            run: self.part.run,
            offset: self.part.offsets.start,
        }
    }

    /// Returns a window for `rest` if one pays off. Without a window, each call costs `tests` primality tests.
    fn prime_window(
        &self,
        source: WindowSource<'_>,
        rest: ArgumentSpan,
        step: u64,
        tests: u64,
    ) -> Option<Arc<PrimeWindow>> {
        let demand = Demand { asked: self.demand.asked * tests, ..self.demand };
        let request =
            PrimeRequest { span: rest.for_primes(step), step, demand, unsieved_points: demand.points };
        source.primes(self.place(), request)
    }

    /// Returns the arguments from the part's first point on. Returns `None` unless `domain` holds all those of the part.
    fn rest(&self, domain: &std::ops::RangeInclusive<u64>) -> Option<ArgumentSpan> {
        let span = ArgumentSpan::of(self.argument, self.part.offsets.start..self.part.run.length, domain)?;
        (span.points() >= self.demand.points).then_some(span)
    }

    /// Maps each offset to the distance of its argument from the first term, in multiples of `unit`. Returns `None`
    /// unless all arguments of the part lie between the terms, at such distances.
    fn index_map(&self, terms: Terms, unit: u64) -> Option<IndexMap> {
        let distance = |offset| {
            let argument =
                u64::try_from(self.argument.at(offset)?).ok().filter(|argument| *argument <= terms.last())?;
            argument.checked_sub(terms.first)
        };
        let Range { start, end } = self.part.offsets;
        let first = distance(start).filter(|first| first.is_multiple_of(unit))? / unit;
        distance(end - 1)?;
        let step =
            u64::try_from(self.argument.step.unsigned_abs()).ok().filter(|step| step.is_multiple_of(unit))?;
        let factor = (step / unit) as usize;
        let factor = if self.argument.step < 0 { factor.wrapping_neg() } else { factor };
        Some(IndexMap {
            origin: (first as usize).wrapping_sub((start as usize).wrapping_mul(factor)),
            factor,
        })
    }

    fn is_consecutive(&self) -> bool {
        self.part.offsets.len() == self.results.len()
    }

    /// Returns the offset of the point in the part's lane at `position`.
    #[inline]
    fn offset(&self, points: &[u32], position: usize) -> u32 {
        match points.get(self.part.lanes.start + position) {
            Some(point) => point - self.part.first_point,
            None => self.part.offsets.start + position as u32,
        }
    }

    /// Writes `result_at(offset)` to each lane of the part, selected or not.
    #[inline]
    fn write(&self, points: &[u32], result_at: impl Fn(u32) -> i64) {
        if self.is_consecutive() {
            self.results
                .iter()
                .zip(self.part.offsets.clone())
                .for_each(|(result, offset)| result.set(result_at(offset)));
        } else {
            let first_point = self.part.first_point;
            let lanes = self.results.iter().zip(&points[self.part.lanes.clone()]);
            with_newer_instructions(move || {
                for (result, point) in lanes {
                    result.set(result_at(point - first_point));
                }
            });
        }
    }

    fn copy<T: Copy + Into<i64>>(&self, points: &[u32], values: &[T], map: IndexMap) {
        if self.is_consecutive() && map.factor == 1 {
            let values = &values[map.at(self.part.offsets.start)..][..self.results.len()];
            self.results.iter().zip(values).for_each(|(result, value)| result.set((*value).into()));
        } else {
            self.write(points, |offset| values[map.at(offset)].into());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Function, Operation, SieveQuestion};

    #[test]
    fn a_function_has_a_sieve_if_its_row_says_so() {
        for function in Function::ALL {
            let has_sieve = SieveQuestion::of(Operation::Call(function), Some(1)).is_some();
            assert_eq!(has_sieve, function.row().is_sieved, "{function:?}");
        }
    }
}
