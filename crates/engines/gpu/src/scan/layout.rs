//! Defines how points and their totals lie in the buffers of `shaders/scan/kernel.wgsl`.

use std::ops::RangeInclusive;

use evaluator::{
    routine::{ChecksumKind, Instruction, IntegerBounds, PointRun, RegisterWidth, Routine},
    scan::WrappedRows,
};
use expression::Goal;
use job::expressions::Coverage;
use rug::{Integer, integer::Order};

use super::sieve::SievePlan;

pub(super) const RUN_POINTS_MAX: u32 = 1 << 22;
/// No piece has more points.
const PIECE_POINTS_MAX: u32 = 1 << 20;
/// The value of `Report::stop` for a piece whose points are all settled.
pub(super) const NO_STOP: u32 = u32::MAX;
/// The value of `Report::turns` for a piece whose loops the driver has cut short.
pub(super) const CUT_SHORT: u32 = u32::MAX;
/// The words of a `Report` before its checksum.
const REPORT_HEADER_WORDS: usize = 4;

/// The words behind its value.
const REPORT_TRAILER_WORDS: usize = 2;
/// Rows of this mean length give a workgroup enough points to sieve and gather.
const LONG_ROW_POINTS_MIN: u64 = 1 << 10;
/// The host's work for a longer row is negligible.
const WRAPPED_ROW_POINTS_MAX: u64 = 1 << 18;

/// What a kernel does with columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ColumnUse {
    pub access: ColumnAccess,
    /// The limbs of each value, which is in two's complement.
    pub limbs: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnAccess {
    /// It writes the term of each point, or 0.
    Terms,
    /// It reads a column for each input of its routine.
    Sums,
}

/// What a kernel may assume about its runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunForm {
    /// Each lies within a row, and most are too short for a workgroup.
    Short,
    /// Each lies within a row.
    Long,
    /// They go on over the ends of the rows of a box.
    Wrapped(WrappedRows),
    /// They follow each other in one row, and their points have values in columns.
    Summed(ColumnUse),
}

impl RunForm {
    /// Returns the form to assume before any run is known.
    pub(super) fn usual(routine: &Routine) -> Self {
        if routine.variables == 1 { Self::Long } else { Self::Short }
    }

    /// Returns whether a workgroup can sieve a piece.
    pub(super) fn is_long(&self) -> bool {
        matches!(self, Self::Long | Self::Summed(_))
    }

    /// Returns the form for a box with these rows if its runs should wrap. A sieve needs runs within a row.
    pub(super) fn of_box(routine: &Routine, rows: &WrappedRows) -> Option<Self> {
        let sieves = !SievePlan::of(routine).lines.is_empty();
        let limit = if sieves { LONG_ROW_POINTS_MIN } else { WRAPPED_ROW_POINTS_MAX };
        (rows.row_points() < u128::from(limit)).then(|| Self::Wrapped(rows.clone()))
    }

    /// Returns the form that suits the rows of `runs`, or `None` if they are too few to tell.
    pub(super) fn of_rows(runs: &[PointRun]) -> Option<Self> {
        let points: u64 = runs.iter().map(|run| u64::from(run.length)).sum();
        let row_ends = runs.windows(2).filter(|pair| pair[0].outer != pair[1].outer).count() as u64;
        if points >= LONG_ROW_POINTS_MIN * row_ends.max(1) {
            return Some(Self::Long);
        }
        // The gap between the two bounds keeps rows near them from changing the form with each batch.
        (2 * points < LONG_ROW_POINTS_MIN * row_ends.saturating_sub(1)).then_some(Self::Short)
    }
}

/// The bounds of the integers in the buffers. Each takes [`limb_count`] limbs.
#[derive(Debug, Clone)]
pub(super) struct ScanLayout {
    pub(super) goal: Goal,
    pub(super) variables: Vec<IntegerBounds>,
    /// Those of both ends of each [`StretchBound`](evaluator::routine::StretchBound), whose limbs follow the variables.
    pub(super) bound_ends: Vec<IntegerBounds>,
    pub(super) columns: Option<ColumnUse>,
    /// The number of columns. The place of the point in each follows the bounds.
    column_count: usize,
    wrapped: Option<WrappedRows>,
    /// A sum of checksums wraps at the end of these.
    pub(super) checksum: IntegerBounds,
    checksum_limbs: usize,
    /// These hold the sum, minimum or maximum of a piece's terms, and zero.
    pub(super) value: IntegerBounds,
}

/// The shader's `Report` on a piece.
#[derive(Debug, Clone)]
pub(super) struct PieceReport {
    pub(super) stop: u32,
    pub(super) turns: u32,
    pub(super) count: u32,
    pub(super) coverage: Coverage,
    pub(super) checksum: u128,
    pub(super) value: PieceValue,
    pub(super) steps: u32,
    pub(super) screen_gain: i32,
}

/// The value of a piece. A short one needs no allocation, which would take most of the host's time for the piece.
#[derive(Debug, Clone)]
pub(super) enum PieceValue {
    Short(i128),
    Long(Integer),
}

impl PieceValue {
    fn of_limbs(limbs: &[u32], is_signed: bool) -> Self {
        if bits_of(limbs.len()) < i128::BITS {
            let is_negative = is_signed && limbs.last().is_some_and(|limb| limb.cast_signed() < 0);
            let fill = -i128::from(is_negative);
            return Self::Short(
                limbs.iter().rfold(fill, |value, limb| value << u32::BITS | i128::from(*limb)),
            );
        }
        let value = Integer::from_digits(limbs, Order::Lsf);
        Self::Long(if is_signed { value.keep_signed_bits(bits_of(limbs.len())) } else { value })
    }
}

impl From<PieceValue> for Integer {
    fn from(value: PieceValue) -> Self {
        match value {
            PieceValue::Short(value) => value.into(),
            PieceValue::Long(value) => value,
        }
    }
}

impl ScanLayout {
    /// Returns `None` for a routine that no shader can run.
    pub(super) fn of(routine: &Routine, form: &RunForm) -> Option<Self> {
        let widest = RegisterWidth::I288.bounds();
        if routine.variables == 0 || !routine.registers.iter().all(|bounds| widest.contains(bounds)) {
            return None;
        }
        let term = || term_bounds(routine);
        let columns = if let RunForm::Summed(columns) = form { Some(*columns) } else { None };
        let column_count = match columns.map(|columns| columns.access) {
            Some(ColumnAccess::Sums) => routine.inputs,
            _ if routine.inputs > 0 => return None,
            access => access.is_some().into(),
        };
        let ends = routine.stretch_bounds.iter().flat_map(|bound| bound.ends);
        let value = match routine.goal {
            Goal::Holds | Goal::Find | Goal::Count => IntegerBounds::new(0, 0),
            Goal::Min | Goal::Max => term(),
            Goal::Sum => IntegerBounds::new(term().min * PIECE_POINTS_MAX, term().max * PIECE_POINTS_MAX),
            Goal::Product | Goal::Last => return None,
        };
        let checksum = match routine.checksum {
            ChecksumKind::Folded => IntegerBounds::new(0, u64::MAX),
            ChecksumKind::Mixed => IntegerBounds::new(0, u128::MAX),
        };
        Some(Self {
            goal: routine.goal,
            variables: routine.registers[..routine.variables].to_vec(),
            bound_ends: ends.map(|end| routine.registers[end.0 as usize].clone()).collect(),
            columns,
            column_count,
            wrapped: if let RunForm::Wrapped(rows) = form { Some(rows.clone()) } else { None },
            checksum_limbs: limb_count(&checksum),
            checksum,
            value,
        })
    }

    pub(super) fn variable_limbs(&self) -> usize {
        self.variables.iter().map(limb_count).sum()
    }

    /// Returns the index of the point's place in the first column, among the limbs of a point.
    pub(super) fn column_limb(&self) -> usize {
        self.variable_limbs() + self.bound_ends.iter().map(limb_count).sum::<usize>()
    }

    pub(super) fn point_limbs(&self) -> usize {
        self.column_limb() + self.column_count
    }

    /// Returns the limbs of the ends of all bounds in a run.
    pub(super) fn bound_limbs(&self, routine: &Routine, run: &PointRun) -> Vec<u32> {
        let ends = routine.bound_ends(run).into_iter().flatten().zip(&self.bound_ends);
        ends.flat_map(|(end, bounds)| limbs_of(&end, limb_count(bounds))).collect()
    }

    pub(super) fn report_words(&self) -> usize {
        REPORT_HEADER_WORDS + limb_count(&self.checksum) + limb_count(&self.value) + REPORT_TRAILER_WORDS
    }

    /// Returns the sides of all variables but the first if runs wrap, and else none.
    pub(super) fn wrapped_sides(&self) -> &[RangeInclusive<i128>] {
        self.wrapped.as_ref().map_or(&[], WrappedRows::sides)
    }

    /// Returns whether the shader's variables can hold all points of `run`.
    pub(super) fn holds(&self, run: &PointRun) -> bool {
        let is_within = |bounds: &IntegerBounds, value: &i128| bounds.min <= *value && bounds.max >= *value;
        let holds_first = |run: &PointRun| {
            self.variables
                .iter()
                .zip(run.outer.iter().chain([&run.first]))
                .all(|pair| is_within(pair.0, pair.1))
        };
        let holds_sides = self
            .variables
            .iter()
            .skip(1)
            .zip(self.wrapped_sides())
            .all(|(bounds, side)| is_within(bounds, side.start()) && is_within(bounds, side.end()));
        run.length <= RUN_POINTS_MAX
            && self.variables.len() == run.outer.len() + 1
            && holds_sides
            && holds_first(run)
            && self.part(run, run.length - 1, 1).is_some_and(|last| holds_first(&last))
    }

    /// Returns `length` points of `run`, from the one at `offset`. Returns `None` if that exceeds 128 bits.
    pub(super) fn part(&self, run: &PointRun, offset: u32, length: u32) -> Option<PointRun> {
        match &self.wrapped {
            Some(rows) => rows.part(run, offset, length),
            None => Some(PointRun {
                outer: run.outer.clone(),
                first: run.first.checked_add(offset.into())?,
                length,
            }),
        }
    }

    /// Appends the length of a piece, and the variables at its first point.
    pub(super) fn write_piece(&self, piece: &PointRun, input: &mut Vec<u8>) {
        input.extend(piece.length.to_le_bytes());
        for (value, bounds) in piece.outer.iter().chain([&piece.first]).zip(&self.variables) {
            let fill = std::iter::repeat(if *value < 0 { u8::MAX } else { 0 });
            input.extend(value.to_le_bytes().into_iter().chain(fill).take(4 * limb_count(bounds)));
        }
    }

    pub(super) fn read_report(&self, words: &[u32]) -> PieceReport {
        let trailer = words.len() - REPORT_TRAILER_WORDS;
        let (checksum, limbs) = words[REPORT_HEADER_WORDS..trailer].split_at(self.checksum_limbs);
        let checksum = checksum.iter().rfold(0, |sum, limb| sum << u32::BITS | u128::from(*limb));
        PieceReport {
            stop: words[0],
            turns: words[1],
            count: words[2],
            coverage: Coverage(words[3]),
            checksum,
            value: PieceValue::of_limbs(limbs, self.value.min.is_negative()),
            steps: words[trailer],
            screen_gain: words[trailer + 1].cast_signed(),
        }
    }
}

/// Returns bounds that hold each term of a routine, and zero.
pub(super) fn term_bounds(routine: &Routine) -> IntegerBounds {
    let zero = IntegerBounds::new(0, 0);
    yielded(routine, &routine.code).map_or(zero.clone(), |term| hull(&term, &zero))
}

/// Returns the bounds of the value that `code` yields.
fn yielded(routine: &Routine, code: &[Instruction]) -> Option<IntegerBounds> {
    code.iter().find_map(|instruction| match instruction {
        Instruction::Yield(operand) => Some(routine.bounds(operand)),
        Instruction::If { then, otherwise, .. } => {
            yielded(routine, then).or_else(|| yielded(routine, otherwise))
        }
        _ => None,
    })
}

/// Returns the smallest bounds that contain both.
pub(super) fn hull(a: &IntegerBounds, b: &IntegerBounds) -> IntegerBounds {
    IntegerBounds::new((&a.min).min(&b.min), (&a.max).max(&b.max))
}

/// Returns the number of 32-bit limbs that hold any value within `bounds`: in two's complement if one is negative, and
/// unsigned otherwise.
pub(super) fn limb_count(bounds: &IntegerBounds) -> usize {
    let bits =
        if bounds.min >= 0 { bounds.bits() } else { bounds.min.signed_bits().max(bounds.max.signed_bits()) };
    bits.div_ceil(u32::BITS).max(1) as usize
}

/// Returns the lowest `count` limbs of `value` in two's complement.
pub(super) fn limbs_of(value: &Integer, count: usize) -> Vec<u32> {
    let mut limbs = Integer::from(value.keep_bits_ref(bits_of(count))).to_digits(Order::Lsf);
    limbs.resize(count, 0);
    limbs
}

pub(super) fn bits_of(limbs: usize) -> u32 {
    u32::try_from(limbs).map_or(u32::MAX, |limbs| limbs * u32::BITS)
}
