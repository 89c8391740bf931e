//! Says why a card's process has ended, and remembers the work that may have caused it. It reads no clock.

use std::{
    collections::BTreeMap,
    fmt,
    time::{Duration, Instant},
};

use gpu::{GpuError, KernelFamily, Variant};
use serde::{Deserialize, Serialize};

/// Work is barred from a card once it has this many strikes. A success clears them.
const STRIKES_MAX: u32 = 2;
/// Each further bar lasts twice as long.
const FIRST_BAR: Duration = Duration::from_hours(1);
/// The record of the earliest failure makes room for a further one.
const RECORDS_MAX: usize = 1024;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub(crate) struct CardFailure {
    pub(crate) cause: FailureCause,
    pub(crate) message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FailureCause {
    /// The card cannot be found or opened, or has no memory.
    Unavailable,
    /// Somebody has ended the process, perhaps the system for lack of memory.
    Killed,
    /// The card was reset, or has left work out. Another program or a suspend may be the cause.
    Lost,
    /// The driver has crashed, or has refused a kernel.
    Broken,
    Hung,
    SlowCompiler,
    /// A known-answer test has failed.
    WrongAnswer,
    /// The CPU has refuted a result of a task.
    WrongResult,
    /// The worker has released the card, which is sound.
    Released,
}

impl CardFailure {
    pub(super) fn released(device: &str) -> Self {
        Self { cause: FailureCause::Released, message: format!("the worker has released {device}") }
    }
}

impl From<GpuError> for CardFailure {
    fn from(error: GpuError) -> Self {
        let cause = match error {
            GpuError::Lost { .. } | GpuError::Incomplete { .. } => FailureCause::Lost,
            GpuError::Invalid { .. } | GpuError::Limit { .. } => FailureCause::Broken,
            GpuError::Stalled { .. } => FailureCause::Hung,
            GpuError::SlowCompiler { .. } => FailureCause::SlowCompiler,
            GpuError::WrongAnswer { .. } => FailureCause::WrongAnswer,
            GpuError::Mismatch { .. } => FailureCause::WrongResult,
            _ => FailureCause::Unavailable,
        };
        Self { cause, message: error.to_string() }
    }
}

/// What a failure can be blamed on.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CardWork {
    Ranking,
    Admission(KernelFamily, Variant),
    /// Tasks for kernels that have passed their tests.
    Tasks(KernelFamily),
    /// A statement, which has a kernel of its own.
    Statement(String),
}

impl CardWork {
    pub(super) fn is_preparation(&self) -> bool {
        matches!(self, Self::Ranking | Self::Admission(..))
    }
}

impl fmt::Display for CardWork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ranking => f.write_str("the timing of its variants"),
            Self::Admission(family, variant) => write!(f, "the {variant} kernels for {family}"),
            Self::Tasks(family) => family.fmt(f),
            Self::Statement(text) => write!(f, "`{}`", format!("{text:.200}").escape_debug()),
        }
    }
}

/// Work that the process had not finished when it failed.
#[derive(Debug, Clone)]
pub(super) struct UnfinishedWork {
    pub(super) work: CardWork,
    pub(super) was_compiling: bool,
}

#[derive(Debug)]
struct FailureRecord {
    strikes: u32,
    /// How often the work has been barred.
    bars: u32,
    failed_at: Instant,
    failure: CardFailure,
}

#[derive(Debug, Default)]
pub(super) struct FailureMemory(BTreeMap<CardWork, FailureRecord>);

impl FailureMemory {
    /// Returns the work that this failure bars.
    pub(super) fn blame(
        &mut self,
        failure: &CardFailure,
        unfinished: &[UnfinishedWork],
        now: Instant,
    ) -> Vec<CardWork> {
        let suspects = suspects(failure.cause, unfinished);
        let mut barred = Vec::new();
        for work in &suspects {
            let is_new_kernel = !matches!(work, CardWork::Tasks(_));
            let is_sure = suspects.len() == 1
                && is_new_kernel
                && !matches!(
                    failure.cause,
                    FailureCause::Lost | FailureCause::Killed | FailureCause::Unavailable
                );
            let (strikes, bars) = self.0.get(work).map_or((0, 0), |record| (record.strikes, record.bars));
            let strikes = if is_sure { STRIKES_MAX } else { strikes + 1 };
            let is_barred = strikes >= STRIKES_MAX;
            let record = FailureRecord {
                strikes,
                bars: bars + u32::from(is_barred),
                failed_at: now,
                failure: failure.clone(),
            };
            self.0.insert(work.clone(), record);
            barred.extend(is_barred.then(|| work.clone()));
        }
        if self.0.len() > RECORDS_MAX {
            let earliest = self.0.values().map(|record| record.failed_at).min();
            self.0.retain(|_, record| Some(record.failed_at) != earliest);
        }
        barred
    }

    /// Notes a success. Work that has been barred keeps its record, since it may fail only at some points.
    pub(super) fn acquit(&mut self, work: &CardWork) {
        if self.0.get(work).is_some_and(|record| record.bars == 0) {
            self.0.remove(work);
        }
    }

    /// Returns the failure for which `work` is barred. A wrong answer bars it for good.
    pub(super) fn bar(&self, work: &CardWork, now: Instant) -> Option<&CardFailure> {
        let record = self.0.get(work)?;
        let length = FIRST_BAR.saturating_mul(2_u32.saturating_pow(record.bars.checked_sub(1)?));
        let lasts = record.failure.cause == FailureCause::WrongAnswer || now - record.failed_at < length;
        lasts.then_some(&record.failure)
    }
}

fn suspects(cause: FailureCause, unfinished: &[UnfinishedWork]) -> Vec<CardWork> {
    let was_any_compiling = unfinished.iter().any(|each| each.was_compiling);
    let is_suspect = |each: &&UnfinishedWork| match cause {
        FailureCause::WrongResult | FailureCause::Released => false,
        // A compiler may take all memory.
        FailureCause::Unavailable | FailureCause::Killed => {
            each.was_compiling && matches!(each.work, CardWork::Statement(_))
        }
        FailureCause::Broken | FailureCause::SlowCompiler => each.was_compiling || !was_any_compiling,
        FailureCause::Lost | FailureCause::Hung => true,
        FailureCause::WrongAnswer => each.work.is_preparation(),
    };
    let mut suspects: Vec<CardWork> =
        unfinished.iter().filter(is_suspect).map(|each| each.work.clone()).collect();
    suspects.sort();
    suspects.dedup();
    suspects
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIGITS: CardWork = CardWork::Tasks(KernelFamily::HexDigits);
    const ADMISSION: CardWork = CardWork::Admission(KernelFamily::Ranges, Variant::Base);

    fn statement() -> CardWork {
        CardWork::Statement("for n in 1..=9: n > 0".to_owned())
    }

    /// Each work comes with whether it was compiling.
    fn fail(
        memory: &mut FailureMemory,
        cause: FailureCause,
        works: &[(CardWork, bool)],
        now: Instant,
    ) -> Vec<CardWork> {
        let unfinished: Vec<_> = works
            .iter()
            .cloned()
            .map(|(work, was_compiling)| UnfinishedWork { work, was_compiling })
            .collect();
        memory.blame(&CardFailure { cause, message: String::new() }, &unfinished, now)
    }

    #[test]
    fn a_crash_bars_only_the_statement_that_was_compiling_and_longer_each_time() {
        let mut memory = FailureMemory::default();
        let mut now = Instant::now();
        for hours in [1, 2, 4] {
            let works = [(DIGITS, false), (statement(), true), (statement(), false)];
            assert_eq!(fail(&mut memory, FailureCause::Broken, &works, now), [statement()]);
            assert!(memory.bar(&statement(), now + Duration::from_mins(60 * hours - 1)).is_some());
            now += Duration::from_hours(hours);
            assert!(memory.bar(&statement(), now).is_none());
        }
    }

    #[test]
    fn only_two_resets_without_a_success_between_them_bar_work() {
        let now = Instant::now();
        for work in [DIGITS, statement(), ADMISSION] {
            let mut memory = FailureMemory::default();
            let works = [(work.clone(), false)];
            assert_eq!(fail(&mut memory, FailureCause::Lost, &works, now), []);
            memory.acquit(&work);
            assert_eq!(fail(&mut memory, FailureCause::Lost, &works, now), []);
            assert!(memory.bar(&work, now).is_none());
            assert_eq!(fail(&mut memory, FailureCause::Lost, &works, now), [work]);
        }
    }

    #[test]
    fn a_full_card_and_a_killed_process_bar_nothing_and_a_wrong_answer_bars_its_kernels_for_good() {
        let mut memory = FailureMemory::default();
        let now = Instant::now();
        let works = [(ADMISSION, true), (statement(), false)];
        for cause in [FailureCause::Unavailable, FailureCause::Killed].repeat(3) {
            assert_eq!(fail(&mut memory, cause, &works, now), []);
        }
        assert_eq!(fail(&mut memory, FailureCause::WrongAnswer, &works, now), [ADMISSION]);
        assert!(memory.bar(&ADMISSION, now + Duration::from_hours(10_000)).is_some());
    }
}
