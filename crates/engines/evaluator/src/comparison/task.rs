//! Holds what all comparisons of one task share, and keeps the first difference.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

use arithmetic::control::{Cancelled, Control};
use job::expressions::{ComparedPlace, Difference, ScanTask};
use reference::{Evaluation, Limits, PrimeClaims};

use super::{
    allowance::{Allowance, INDEBTED_POINT_UNITS_MAX, POINT_UNITS_MAX},
    written::{PRECISION_BITS, WrittenScan},
};
use crate::{cache::ScanCache, choices::Choices, ranks::RankQuestion};

/// A task compares something in its first chunk, and then in every chunk whose number is a power of this, even if its
/// thread is in debt.
const OBLIGATORY_CHUNK_RATIO: u32 = 16;

/// A task of at most this many positions may have all its points drawn.
const DENSE_POSITIONS_MAX: u32 = 1 << 10;
/// A longer task draws fewer points, down to one in this many. Otherwise its short first chunks would use the whole allowance.
const DRAW_SPACING_MAX: u32 = 16;

const MANY_POINTS_TIME: Duration = Duration::from_secs(2);

/// Which points are compared.
#[derive(Debug)]
pub enum Sample {
    Random(Allowance),
    Every,
    /// As many points as two seconds allow.
    Many,
    At(ComparedPlace),
}

#[derive(Debug)]
pub(crate) struct Comparison {
    sample: Sample,
    pub(super) allowance: Allowance,
    /// Whether [`Sample::Many`] replaces `sample` for a while.
    pub(super) is_thorough: AtomicBool,
    /// When [`Sample::Many`] was first used.
    thorough_since: OnceLock<Instant>,
    pub(super) scan: Arc<WrittenScan>,
    /// Whether the checksum leaves out the points that a gate rejects.
    pub(super) uses_gate: bool,
    /// At most one in this many points of a chunk is drawn.
    pub(super) draw_spacing: u32,
    pub(super) control: Control,
    chunks: AtomicU32,
    /// Chunks of terms of running sums are counted separately. They run first, and would use up the obligatory numbers.
    term_chunks: AtomicU32,
    /// Whether the rewrite of running sums is still to be compared at its first values.
    owes_rewrite: AtomicBool,
    difference: OnceLock<Difference>,
}

/// The time and the work that may be spent on comparing the points of a chunk.
#[derive(Debug, Clone, Copy)]
pub(super) struct ChunkBudget {
    /// Points are compared while the thread's balance is above this.
    pub(super) kept_ns: i64,
    /// The time that this leaves for the chunk.
    pub(super) spendable_ns: u64,
    pub(super) point_units: u64,
}

impl Comparison {
    /// Returns `None` if no plan has such a task.
    pub(crate) fn new(task: &ScanTask, sample: Sample, control: &Control) -> Option<Arc<Self>> {
        let positions = u32::try_from(task.last.saturating_sub(task.first)).unwrap_or(u32::MAX);
        let choices = Choices::of(task.answers);
        let allowance =
            if let Sample::Random(allowance) = &sample { allowance.clone() } else { Allowance::default() };
        Some(Arc::new(Self {
            sample,
            allowance,
            is_thorough: AtomicBool::new(false),
            thorough_since: OnceLock::new(),
            scan: WrittenScan::of(task)?,
            uses_gate: choices.uses_gate,
            draw_spacing: positions.div_ceil(DENSE_POSITIONS_MAX).clamp(1, DRAW_SPACING_MAX),
            control: control.clone(),
            chunks: AtomicU32::new(0),
            term_chunks: AtomicU32::new(0),
            owes_rewrite: AtomicBool::new(true),
            difference: OnceLock::new(),
        }))
    }

    /// Returns whether the pass repeats an earlier one, and must not depend on the clock.
    pub(crate) fn is_repeated(&self) -> bool {
        matches!(self.sample, Sample::At(_) | Sample::Many)
    }

    /// Returns whether [`Sample::Many`] has time left.
    pub(super) fn has_time(&self) -> bool {
        self.thorough_since.get_or_init(Instant::now).elapsed() < MANY_POINTS_TIME
    }

    pub(crate) fn difference(&self) -> Option<Difference> {
        self.difference.get().cloned()
    }

    #[inline]
    pub(super) fn sample(&self) -> &Sample {
        if self.is_thorough.load(Ordering::Relaxed) { &Sample::Many } else { &self.sample }
    }

    /// Returns `None` if nothing of the next chunk is compared. A chunk gets half of the allowance.
    pub(super) fn chunk_budget(&self, allowance: &Allowance, has_terms: bool) -> Option<ChunkBudget> {
        let chunks = if has_terms { &self.term_chunks } else { &self.chunks };
        let number = chunks.fetch_add(1, Ordering::Relaxed).wrapping_add(1).max(1);
        let is_obligatory = number == OBLIGATORY_CHUNK_RATIO.pow(number.ilog(OBLIGATORY_CHUNK_RATIO));
        let balance_ns = allowance.balance_ns();
        let spendable_ns = (balance_ns / 2).max(0);
        (balance_ns > 0 || is_obligatory).then_some(ChunkBudget {
            kept_ns: balance_ns - spendable_ns,
            spendable_ns: spendable_ns.cast_unsigned(),
            point_units: if balance_ns > 0 { POINT_UNITS_MAX } else { INDEBTED_POINT_UNITS_MAX },
        })
    }

    /// Returns whether to compare the rewrite of running sums at its first values now. A task does so once, and also
    /// wherever it repeats a comparison.
    pub(super) fn is_rewrite_due(&self) -> bool {
        self.owes_rewrite.swap(false, Ordering::Relaxed) || matches!(self.sample, Sample::At(_))
    }

    /// Runs the reference with a budget of `work_units`.
    pub(super) fn evaluate<T>(&self, work_units: u64, run: impl FnOnce(Evaluation<'_>) -> T) -> T {
        let is_cancelled = || self.control.check().is_err();
        run(Evaluation::new(Limits {
            work_units,
            precision_bits: PRECISION_BITS,
            is_cancelled: &is_cancelled,
        })
        .with_claims(self))
    }

    /// Keeps a difference, and returns the error that stops the scan.
    pub(super) fn report(&self, difference: Difference) -> Cancelled {
        self.difference.get_or_init(|| difference);
        Cancelled
    }
}

impl PrimeClaims for Comparison {
    fn count_up_to(&self, x: u64) -> Option<u64> {
        ScanCache::of(&self.control).ranks.recall(RankQuestion::CountUpTo(x))
    }

    fn nth(&self, n: u64) -> Option<u64> {
        ScanCache::of(&self.control).ranks.recall(RankQuestion::Nth(n))
    }
}
