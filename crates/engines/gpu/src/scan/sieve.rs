//! Decides which calls of a routine a card answers from its sieve (`shaders/scan/sieve.wgsl`), and describes the sieve of
//! each piece.
//!
//! A *line* is the progression of the values that an argument takes in a piece. Arguments such as `n` and `n + 2` share one,
//! which then reaches a little beyond the piece. Where a line cannot be sieved, the kernel tests or factors each value.
//!
//! A line of `is_prime` is sieved up to the square root where that is cheaper than testing its survivors. Otherwise the
//! survivors of the first line are tested together, and those of another line only at the points that ask for them.
//!
//! The line of a wide call goes on beyond a word. From [`PROVEN_END`] on, it only shows values to be composite.

use std::{collections::BTreeMap, ops::RangeInclusive};

use evaluator::{
    routine::{
        Instruction, LinearArgument, NearbyLine, Operation, PointRun, Progression, Register, Routine,
        SievedCall,
    },
    words::PROVEN_END,
};
use expression::Function;
use job::expressions::Coverage;

use super::{
    primes::{PRIME_BITS_MAX, PRIMES},
    windows::{WindowPlan, window_ends, window_length},
};
use crate::shader::WORKGROUP_INVOCATIONS;

/// With the largest reports, they fill the 16 KiB that every adapter gives a workgroup.
pub(super) const MEMORY_WORDS: u32 = 2688;
/// The words of the shader's `Line`.
pub(super) const LINE_WORDS: usize = 20;
/// The most points of a piece. Their odd values take 8 KiB.
pub(super) const SEGMENT_POINTS_MAX: u32 = 1 << 17;
const LINES_MAX: usize = 4;
/// Arguments share a line if one takes the value of the other at most this many points later.
const SHIFT_MAX: i32 = 32;
/// A line reaches this many points further for `next_prime` and `previous_prime`.
const GAP_POINTS: i32 = 512;
/// Smaller values are not sieved, since they may be among the primes that a sieve needs.
const VALUE_MIN: i128 = 1 << 10;
/// The most nodes of the lists of one line, which the shader's `NODE_BITS` can number.
const NODES_MAX: u32 = (1 << 11) - 1;
/// Sieving with this many primes for each point takes as long as testing the survivors of a shallow sieve.
const COMPLETE_PRIMES_PER_POINT: u32 = 16;
/// A shallow sieve takes a prime for this many points. A further prime would spare fewer tests than it costs.
const SHALLOW_POINTS_PER_PRIME: u32 = 8;
/// The same for a line of which only some survivors are tested.
const UNTESTED_POINTS_PER_PRIME: u32 = 32;
/// A prime costs this many times as much if the stride exceeds 2, and takes Euclid's algorithm.
const LONG_STRIDE_COST: u32 = 4;
/// The turns that the primes of all lines may take of an invocation. They are not counted among those of its points.
const PRIME_TURNS_MAX: u32 = 20_000;
/// A round of primes takes these turns, besides those for multiples and for Euclid's algorithm.
const ROUND_TURNS: u32 = 3;
/// The workgroup takes one more small prime together for this many values of a line.
const VALUES_PER_SHARED_PRIME: u32 = 1024;
/// They include the shader's `PATTERNED_PRIMES`, which a line of `is_prime` always has.
const SHARED_PRIMES_MIN: u32 = 10;
/// The bits of a digit of a value beyond a word, which are also those of the primes that sieve it.
const WIDE_DIGIT_BITS: u32 = 16;
/// The shader's `PRIME` and `UNTESTED`.
const PRIME: u32 = 1;
const UNTESTED: u32 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LineKind {
    /// Says of each value whether it is prime. Where it cannot, since a value is too large, the point is deferred.
    Tested,
    /// Says of most composite values that they are.
    Untested,
    Factors,
}

/// The numbers that a line has.
#[derive(Debug, Clone)]
enum LineSource {
    Argument(LinearArgument),
    /// The odd numbers around this line. See [`windows`](super::windows).
    Window(NearbyLine),
}

#[derive(Debug, Clone)]
pub(super) struct SieveLine {
    source: LineSource,
    pub(super) kind: LineKind,
    /// Whether its values may exceed a word.
    pub(super) is_wide: bool,
    /// Whether a line of factors has only their counts, in half a word for each value.
    pub(super) only_counts: bool,
    /// A point needs the values of the argument at its own offset plus these.
    shifts: RangeInclusive<i32>,
}

/// Where a call finds its argument: on a line, at the offset of its point plus `shift`.
#[derive(Debug, Clone, Copy)]
pub(super) struct SievedSite {
    pub(super) line: usize,
    pub(super) shift: i32,
}

#[derive(Debug, Clone, Default)]
pub(super) struct SievePlan {
    pub(super) lines: Vec<SieveLine>,
    /// By the register of the call's result.
    pub(super) sites: BTreeMap<Register, SievedSite>,
    /// Its windows are the last of `lines`.
    pub(super) nearby: WindowPlan,
    /// If the first line is that of the gate, the coverage of a point that it rejects.
    pub(super) rejected: Option<Coverage>,
    /// Whether the memory begins with a bit for each point, which the screen sets.
    pub(super) has_screen: bool,
}

/// The values of a line in a piece, ascending. The fields are those of the shader's `Line`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LineValues {
    length: u32,
    origin: i64,
    direction: i32,
    is_halved: bool,
    first: u128,
    stride: u128,
    last: u128,
}

impl LineValues {
    /// Stands for values that are all negative. It has the one value 0, which is as little a prime, at the place of no point.
    const NEGATIVE: Self =
        Self { length: 1, origin: 1 << 30, direction: 1, is_halved: false, first: 0, stride: 0, last: 0 };

    /// Returns the values of a window. The place of a number is its distance from the first.
    fn of_odd_numbers(numbers: RangeInclusive<u64>) -> Option<Self> {
        let (first, last) = numbers.into_inner();
        let length = u32::try_from((last - first) / 2 + 1).ok()?;
        Some(Self {
            length,
            origin: 0,
            direction: 1,
            is_halved: true,
            first: first.into(),
            stride: 2,
            last: last.into(),
        })
    }

    /// Returns these values with the bounds of a whole stretch, whose last piece begins `distance` points later and has the
    /// `last` values. Returns `None` unless moving the first value yields each piece, and one depth suits them all.
    fn through(self, last: Self, distance: u32) -> Option<Self> {
        let step = i128::from(self.direction) * (self.stride >> u32::from(self.is_halved)).cast_signed();
        let moved = |value: u128| value.checked_add_signed(step.checked_mul(distance.into())?);
        let is_moved = last == Self { first: moved(self.first)?, last: moved(self.last)?, ..self };
        let whole = Self { first: self.first.min(last.first), last: self.last.max(last.last), ..self };
        let has_one_depth = whole.first.cast_signed() >= VALUE_MIN && whole.last / 2 <= whole.first;
        (is_moved && has_one_depth).then_some(whole)
    }
}

impl SievePlan {
    pub(super) fn of(routine: &Routine) -> Self {
        let mut plan = Self::default();
        for call in routine.sieved_calls() {
            let is_at_every_point = routine.code.iter().any(
                |instruction| matches!(instruction, Instruction::Compute { target, .. } if *target == call.target),
            );
            let is_first = plan.lines.is_empty();
            plan.add(&call, is_at_every_point);
            let gate = routine.gate.filter(|gate| is_first && gate.result == call.target);
            plan.rejected = plan.rejected.or(gate.map(|gate| gate.coverage));
        }
        // The pieces of a line of factors are too short for the margins of a window.
        let has_factors = plan.lines.iter().any(|line| line.kind == LineKind::Factors);
        plan.nearby = WindowPlan::of(routine, plan.lines.len()..if has_factors { 0 } else { LINES_MAX });
        for line in &plan.nearby.windows {
            plan.lines.push(SieveLine::new(LineSource::Window(line.clone()), LineKind::Tested));
        }
        plan
    }

    fn add(&mut self, call: &SievedCall, is_at_every_point: bool) {
        let reach = match call.operation {
            Operation::Call(Function::NextPrime) => GAP_POINTS,
            Operation::Call(Function::PreviousPrime) => -GAP_POINTS,
            _ => 0,
        };
        let is_gap = reach != 0;
        let lists_factors = call.operation != Operation::IsPrime && !is_gap;
        if is_gap && call.argument.coefficients().is_none_or(|coefficients| coefficients.step != 1) {
            return;
        }
        let shared = self.lines.iter().enumerate().find_map(|(line, known)| {
            let is_alike = if is_gap {
                known.kind == LineKind::Tested
            } else {
                lists_factors == (known.kind == LineKind::Factors)
            };
            known.shift_of(&call.argument).filter(|_| is_alike).map(|shift| SievedSite { line, shift })
        });
        let site = shared.unwrap_or(SievedSite { line: self.lines.len(), shift: 0 });
        if shared.is_none() {
            let kind = match (lists_factors, is_at_every_point && self.lines.is_empty()) {
                (true, _) => LineKind::Factors,
                (false, true) => LineKind::Tested,
                (false, false) => LineKind::Untested,
            };
            if self.lines.len() == LINES_MAX || (is_gap && kind != LineKind::Tested) {
                return;
            }
            self.lines.push(SieveLine::new(LineSource::Argument(call.argument.clone()), kind));
        }
        self.lines[site.line].is_wide |= call.is_wide;
        let shifts = &mut self.lines[site.line].shifts;
        let least = site.shift + reach.min(0);
        let most = site.shift + reach.max(0);
        *shifts = least.min(*shifts.start())..=most.max(*shifts.end());
        self.sites.insert(call.target, site);
    }

    pub(super) fn lists_factors(&self) -> bool {
        self.lines.iter().any(|line| line.kind == LineKind::Factors && !line.only_counts)
    }

    /// Returns the most points of a piece of `run`, which is a power of two.
    pub(super) fn segment_points(&self, run: &PointRun) -> u32 {
        let strides: Vec<Option<u128>> = self.lines.iter().map(|line| line.stride(run)).collect();
        let words = |points: u32| {
            let lines = self
                .lines
                .iter()
                .zip(&strides)
                .map(|(line, stride)| line.words(line.length(*stride, points)));
            self.screen_words(points) + lines.sum::<u32>()
        };
        let mut points = SEGMENT_POINTS_MAX;
        while words(points) > MEMORY_WORDS {
            points /= 2;
        }
        points
    }

    fn screen_words(&self, points: u32) -> u32 {
        if self.has_screen { points.div_ceil(u32::BITS) } else { 0 }
    }

    /// Returns the offsets within `run` at which a line begins or ceases to have values that a sieve takes, ascending.
    pub(super) fn edges(&self, run: &PointRun) -> Vec<u32> {
        let mut edges = Vec::new();
        for line in &self.lines {
            let LineSource::Argument(argument) = &line.source else { continue };
            let Some(Progression { first, step }) = argument.on_run(run) else { continue };
            // The offset of the first value that lies on the other side of `bound` than those before it.
            let crossing = |bound: i128| {
                let distance =
                    if step > 0 { bound.checked_sub(first)? - 1 } else { first.checked_sub(bound)? };
                distance.checked_div_euclid(step.checked_abs()?)?.checked_add(1)
            };
            let decided_end = if line.is_wide { PROVEN_END.cast_signed() } else { 1 << u64::BITS };
            let [begin, end] = if step > 0 { [VALUE_MIN, decided_end] } else { [decided_end, VALUE_MIN] };
            for (bound, shift) in [(begin, line.shifts.start()), (end, line.shifts.end())] {
                let edge = crossing(bound).and_then(|offset| offset.checked_sub((*shift).into()));
                edges.extend(edge.and_then(|edge| u32::try_from(edge).ok()));
            }
        }
        edges.retain(|edge| (1..run.length).contains(edge));
        edges.sort_unstable();
        edges.dedup();
        edges
    }

    /// Returns the shader's `Line`s for a stretch from `piece` to `last`, which begins `distance` points later. Returns
    /// `None` if the kernel cannot derive the lines of the later pieces.
    pub(super) fn lines(
        &self,
        piece: &PointRun,
        last: &PointRun,
        distance: u32,
    ) -> Option<Vec<[u32; LINE_WORDS]>> {
        let mut start = self.screen_words(piece.length);
        let turns = PRIME_TURNS_MAX / u32::try_from(self.lines.len()).unwrap_or(u32::MAX).max(1);
        let mut headers = vec![[0; LINE_WORDS]; self.lines.len()];
        for (line, header) in self.lines.iter().zip(&mut headers) {
            let values = line.values(piece);
            let whole =
                if distance == 0 { values } else { Some(values?.through(line.values(last)?, distance)?) };
            let is_tested = line.kind == LineKind::Tested;
            if let Some((values, whole)) = values.zip(whole)
                && start + line.words(values.length) <= MEMORY_WORDS
                && let Some(depth) =
                    line.depth(&whole, piece.length, turns).or(is_tested.then(SieveDepth::default))
            {
                *header = line.header(start, &values, &depth, whole.last < PROVEN_END);
                start += line.words(values.length);
            }
        }
        Some(headers)
    }
}

/// How far a line is sieved in a piece.
#[derive(Debug, Clone, Copy, Default)]
struct SieveDepth {
    primes: u32,
    primes_sum: u32,
    shared_primes: u32,
    digit_bits: u32,
    /// Whether the primes reach the square root of each value.
    is_complete: bool,
}

impl SieveLine {
    fn new(source: LineSource, kind: LineKind) -> Self {
        Self { source, kind, is_wide: false, only_counts: false, shifts: 0..=0 }
    }

    /// Returns by how much the line moves from one point of `run` to the next.
    fn stride(&self, run: &PointRun) -> Option<u128> {
        match &self.source {
            LineSource::Argument(argument) => argument.on_run(run).map(|values| values.step.unsigned_abs()),
            LineSource::Window(line) => line.stride(run),
        }
    }

    /// Returns the most values that the line keeps for `points` points.
    fn length(&self, stride: Option<u128>, points: u32) -> u32 {
        if let LineSource::Window(_) = self.source {
            return window_length(stride, points);
        }
        let is_halved = stride.is_some_and(|stride| stride % 2 == 1) && self.kind != LineKind::Factors;
        self.value_count(points).div_ceil(1 + u32::from(is_halved))
    }

    /// Returns whether the stride is 1 or 2 in every piece.
    pub(super) fn has_short_stride(&self) -> bool {
        let LineSource::Argument(argument) = &self.source else { return true };
        argument.coefficients().is_some_and(|coefficients| coefficients.step.unsigned_abs() <= 2)
    }

    /// Returns how many points later this line's argument takes the values of `other`.
    fn shift_of(&self, other: &LinearArgument) -> Option<i32> {
        let LineSource::Argument(argument) = &self.source else { return None };
        if argument == other {
            return Some(0);
        }
        let own = argument.coefficients()?;
        let other = other.coefficients()?;
        let distance = other.first.checked_sub(own.first)?;
        let is_on_line = own.step == other.step && distance.checked_rem(own.step)? == 0;
        let shift = i32::try_from(distance.checked_div(own.step)?).ok()?;
        (is_on_line && (-SHIFT_MAX..=SHIFT_MAX).contains(&shift)).then_some(shift)
    }

    fn value_count(&self, points: u32) -> u32 {
        points + self.shifts.end().abs_diff(*self.shifts.start())
    }

    /// A value has 2.5 odd prime factors below 2^22 on average.
    fn nodes(&self, length: u32) -> u32 {
        if self.kind == LineKind::Factors { 7 * length / 2 + 128 } else { 0 }
    }

    /// Returns the memory for `length` values.
    fn words(&self, length: u32) -> u32 {
        match self.kind {
            LineKind::Factors if self.only_counts => length.div_ceil(2),
            LineKind::Factors => length + self.nodes(length),
            LineKind::Tested | LineKind::Untested => length.div_ceil(u32::BITS),
        }
    }

    /// Returns `None` if a value is too large. A line of `is_prime` leaves out negative values, and a line of factors needs
    /// positive ones.
    fn values(&self, piece: &PointRun) -> Option<LineValues> {
        let Progression { first, step } = match &self.source {
            LineSource::Argument(argument) => argument.on_run(piece)?,
            LineSource::Window(line) => {
                return LineValues::of_odd_numbers(window_ends(line, piece, VALUE_MIN)?);
            }
        };
        let last_offset = i64::from(piece.length - 1) + i64::from(*self.shifts.end());
        let least_offset = if step >= 0 { i64::from(*self.shifts.start()) } else { last_offset };
        let least = first.checked_add(step.checked_mul(least_offset.into())?)?;
        let direction = if step >= 0 { 1 } else { -1 };
        let value_max = if self.is_wide { i128::MAX.cast_unsigned() } else { u64::MAX.into() };
        let fitting = |value: u128| (value <= value_max).then_some(value);
        let stride = fitting(step.unsigned_abs())?;
        let count = self.value_count(piece.length);
        if self.kind == LineKind::Factors && least < 1 {
            return None;
        }
        let negative = if least < 0 { least.unsigned_abs().div_ceil(stride.max(1)) } else { 0 };
        let Some(skipped) =
            u32::try_from(negative).ok().filter(|skipped| *skipped < count && (stride > 0 || least >= 0))
        else {
            return Some(LineValues::NEGATIVE);
        };
        let least = least.checked_add_unsigned(stride.checked_mul(skipped.into())?)?;
        let mut values = LineValues {
            length: count - skipped,
            origin: -least_offset * i64::from(direction) - i64::from(skipped),
            direction,
            is_halved: self.kind != LineKind::Factors
                && step & 1 == 1
                && least >= VALUE_MIN
                && count > skipped + 1,
            first: least.cast_unsigned(),
            stride,
            last: 0,
        };
        values.last = fitting(values.first.checked_add(stride.checked_mul((values.length - 1).into())?)?)?;
        values.is_halved &= stride <= value_max / 2;
        if values.is_halved {
            if values.first.is_multiple_of(2) {
                values.first += stride;
                values.origin -= 1;
                values.length -= 1;
            }
            values.length = values.length.div_ceil(2);
            values.stride *= 2;
        }
        Some(values)
    }

    /// Returns `None` if the line cannot be sieved within `turns`.
    fn depth(&self, values: &LineValues, points: u32, turns: u32) -> Option<SieveDepth> {
        // A window is as much work as the line of an argument that takes all of its numbers.
        let points = if let LineSource::Window(_) = self.source { 2 * values.length } else { points };
        let has_even_bits =
            self.kind != LineKind::Factors && (values.first & !values.stride).is_multiple_of(2);
        if values.first.cast_signed() < VALUE_MIN || values.stride == 0 || has_even_bits {
            return None;
        }
        let value_bits = values.last.max(values.stride).ilog2() + 1;
        let digit_bits = value_bits.saturating_sub(u32::BITS).div_ceil(2).min(WIDE_DIGIT_BITS);
        let prime_bits = PRIME_BITS_MAX.min(u32::BITS - digit_bits);
        let root = values.last.isqrt();
        // A line of `is_prime` must not cross out a prime itself.
        let least_value = if self.kind == LineKind::Factors { u128::MAX } else { values.first };
        let limit = root.min((1 << prime_bits) - 1).min(least_value - 1);
        let available = PRIMES.count_up_to(u64::try_from(limit).ok()?);

        let (cost, euclid_turns) = if self.has_short_stride() {
            (1, 0)
        } else {
            (LONG_STRIDE_COST, values.stride.min(limit).max(1).ilog2())
        };
        let affordable = turns / (ROUND_TURNS + euclid_turns) * WORKGROUP_INVOCATIONS;
        let can_complete = limit == root && available <= affordable;
        let wanted = match self.kind {
            LineKind::Factors => can_complete.then_some(available)?,
            LineKind::Tested if can_complete && available * cost <= COMPLETE_PRIMES_PER_POINT * points => {
                available
            }
            LineKind::Tested => points / (SHALLOW_POINTS_PER_PRIME * cost),
            LineKind::Untested => points / (UNTESTED_POINTS_PER_PRIME * cost),
        };
        let primes = wanted.max(WORKGROUP_INVOCATIONS).min(available).min(affordable);
        let shared_primes = (values.length / VALUES_PER_SHARED_PRIME).max(SHARED_PRIMES_MIN).min(primes);
        // A prime that divides all values would take a single invocation too many turns.
        let common = gcd(values.first, values.stride);
        (common >> common.trailing_zeros() <= u128::from(PRIMES.largest(shared_primes))).then_some(
            SieveDepth {
                primes,
                primes_sum: PRIMES.sum(primes),
                shared_primes,
                digit_bits,
                is_complete: limit == root && primes == available,
            },
        )
    }

    /// `is_provable` says whether the tests decide all values of the stretch.
    #[expect(clippy::cast_possible_truncation, reason = "the shader takes limbs")]
    fn header(
        &self,
        start: u32,
        values: &LineValues,
        depth: &SieveDepth,
        is_provable: bool,
    ) -> [u32; LINE_WORDS] {
        let limb = |value: u128, index: u32| (value >> (u32::BITS * index)) as u32;
        let is_tested = self.kind == LineKind::Tested && !depth.is_complete;
        [
            start,
            values.length,
            values.origin.cast_unsigned() as u32,
            values.direction.cast_unsigned(),
            values.is_halved.into(),
            depth.primes,
            depth.primes_sum,
            depth.shared_primes,
            if (is_tested && is_provable) || depth.is_complete { PRIME } else { UNTESTED },
            if is_tested { values.length } else { 0 },
            self.nodes(values.length).min(NODES_MAX),
            depth.digit_bits,
            limb(values.first, 0),
            limb(values.first, 1),
            limb(values.first, 2),
            limb(values.first, 3),
            limb(values.stride, 0),
            limb(values.stride, 1),
            limb(values.stride, 2),
            limb(values.stride, 3),
        ]
    }
}

fn gcd(a: u128, b: u128) -> u128 {
    if b == 0 { a } else { gcd(b, a % b) }
}
