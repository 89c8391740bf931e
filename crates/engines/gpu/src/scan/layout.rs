//! Defines how points and their totals lie in the buffers of `shaders/scan/kernel.wgsl`.

use evaluator::routine::{ChecksumKind, Instruction, IntegerBounds, PointRun, RegisterWidth, Routine};
use expression::Goal;
use job::expressions::Coverage;
use rug::{Integer, integer::Order};

/// The most points of a run, and so of a piece.
pub(super) const RUN_POINTS_MAX: u32 = 1 << 20;
/// The value of `Report::stop` for a piece whose points are all settled.
pub(super) const NO_STOP: u32 = u32::MAX;
/// The value of `Report::turns` for a piece whose loops the driver has cut short.
pub(super) const CUT_SHORT: u32 = u32::MAX;
/// The words of a `Report` before its checksum.
const REPORT_HEADER_WORDS: usize = 4;

/// The bounds of the integers in the buffers. Each takes [`limb_count`] limbs.
#[derive(Debug, Clone)]
pub(super) struct ScanLayout {
    pub(super) goal: Goal,
    pub(super) variables: Vec<IntegerBounds>,
    /// A sum of checksums wraps at the end of these.
    pub(super) checksum: IntegerBounds,
    /// These hold the sum, minimum or maximum of a run's terms, and zero.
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
    pub(super) value: Integer,
    pub(super) steps: u32,
}

impl ScanLayout {
    /// Returns `None` for a routine that no shader can run.
    pub(super) fn of(routine: &Routine) -> Option<Self> {
        let widest = RegisterWidth::I256.bounds();
        if routine.variables == 0 || !routine.registers.iter().all(|bounds| widest.contains(bounds)) {
            return None;
        }
        let zero = IntegerBounds::new(0, 0);
        let term = || yielded(routine, &routine.code).map_or(zero.clone(), |term| hull(&term, &zero));
        let value = match routine.goal {
            Goal::Holds | Goal::Find | Goal::Count => zero.clone(),
            Goal::Min | Goal::Max => term(),
            Goal::Sum => IntegerBounds::new(term().min * RUN_POINTS_MAX, term().max * RUN_POINTS_MAX),
            Goal::Product | Goal::Last => return None,
        };
        let checksum = match routine.checksum {
            ChecksumKind::Folded => IntegerBounds::new(0, u64::MAX),
            ChecksumKind::Mixed => IntegerBounds::new(0, u128::MAX),
        };
        Some(Self {
            goal: routine.goal,
            variables: routine.registers[..routine.variables].to_vec(),
            checksum,
            value,
        })
    }

    pub(super) fn point_limbs(&self) -> usize {
        self.variables.iter().map(limb_count).sum()
    }

    pub(super) fn report_words(&self) -> usize {
        REPORT_HEADER_WORDS + limb_count(&self.checksum) + limb_count(&self.value) + 1
    }

    /// Returns whether the shader's variables can hold all points of `run`.
    pub(super) fn holds(&self, run: &PointRun) -> bool {
        let Some((inner, outer)) = self.variables.split_last() else { return false };
        let is_within = |bounds: &IntegerBounds, value: i128| bounds.min <= value && bounds.max >= value;
        let last = run.first.checked_add(i128::from(run.length) - 1);
        run.length <= RUN_POINTS_MAX
            && outer.len() == run.outer.len()
            && outer.iter().zip(&run.outer).all(|(bounds, value)| is_within(bounds, *value))
            && is_within(inner, run.first)
            && last.is_some_and(|last| is_within(inner, last))
    }

    /// Appends the shader's `Piece` for `length` points of `run`, from the one at `offset`.
    pub(super) fn write_piece(&self, run: &PointRun, offset: u32, length: u32, input: &mut Vec<u8>) {
        input.extend(length.to_le_bytes());
        let point = run.outer.iter().copied().chain([run.first + i128::from(offset)]);
        for (value, bounds) in point.zip(&self.variables) {
            let fill = std::iter::repeat(if value < 0 { u8::MAX } else { 0 });
            input.extend(value.to_le_bytes().into_iter().chain(fill).take(4 * limb_count(bounds)));
        }
    }

    pub(super) fn read_report(&self, words: &[u32]) -> PieceReport {
        let last = words.len() - 1;
        let (checksum, limbs) = words[REPORT_HEADER_WORDS..last].split_at(limb_count(&self.checksum));
        let mut value = Integer::from_digits(limbs, Order::Lsf);
        if self.value.min < 0 {
            value.keep_signed_bits_mut(bits_of(limbs.len()));
        }
        let checksum = checksum.iter().rfold(0, |sum, limb| sum << u32::BITS | u128::from(*limb));
        PieceReport {
            stop: words[0],
            turns: words[1],
            count: words[2],
            coverage: Coverage(words[3]),
            checksum,
            value,
            steps: words[last],
        }
    }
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

fn bits_of(limbs: usize) -> u32 {
    u32::try_from(limbs).map_or(u32::MAX, |limbs| limbs * u32::BITS)
}
