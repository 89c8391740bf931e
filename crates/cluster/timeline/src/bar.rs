//! Defines the bar of a replica, and merges bars where there are too many.

use std::{fmt, sync::Arc};

use wire::{
    domain::Engine,
    formula::Formula,
    ids::JobId,
    timeline::{ReplicaState, TimelineJob},
    unit::Unit,
};

/// From this fineness on, merging keeps jobs and disputed tasks apart.
const DISTINCT_FINENESS_MIN: u64 = 2;

/// The part of a worker that computes a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ComputePlace {
    Cores,
    Card(u16),
    /// A card that the worker has not named.
    SomeCard,
}

impl ComputePlace {
    #[must_use]
    pub fn of(engine: Engine, unit: Option<Unit>) -> Self {
        match (engine, unit) {
            (Engine::Cpu, _) => Self::Cores,
            (Engine::Gpu, Some(Unit::Gpu(number))) => Self::Card(number),
            (Engine::Gpu, _) => Self::SomeCard,
        }
    }
}

impl fmt::Display for ComputePlace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cores => f.write_str("cores"),
            Self::Card(number) => Unit::Gpu(*number).fmt(f),
            Self::SomeCard => f.write_str("gpu"),
        }
    }
}

/// One replica, or several that were merged.
#[derive(Debug, Clone)]
pub(crate) struct ReplicaBar {
    /// `None` if the replicas are of several jobs.
    pub(crate) job: Option<Arc<TimelineJob>>,
    /// Means nothing if there are several replicas.
    pub(crate) task: u64,
    pub(crate) count: u64,
    pub(crate) from_ms: u64,
    pub(crate) to_ms: u64,
    /// The sum of the replicas' durations.
    pub(crate) leased_ms: u64,
    pub(crate) place: ComputePlace,
    pub(crate) formula: Formula,
    pub(crate) state: ReplicaState,
    /// Whether some replica of its task was wrong.
    pub(crate) is_disputed: bool,
}

/// What the replicas of a merged bar have in common.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct BarKind {
    place: ComputePlace,
    state: ReplicaState,
    is_audit: bool,
    job: Option<JobId>,
    disputed_task: Option<u64>,
}

impl ReplicaBar {
    pub(crate) fn job_id(&self) -> Option<JobId> {
        self.job.as_ref().map(|label| label.job)
    }

    pub(crate) fn is_audit(&self) -> bool {
        self.formula == Formula::Audit
    }

    pub(crate) fn is_replica_of(&self, job: JobId, task: u64) -> bool {
        self.count == 1 && self.task == task && self.job_id() == Some(job)
    }

    /// Sets the end of a single replica.
    pub(crate) fn extend_to(&mut self, now_ms: u64) {
        self.to_ms = now_ms.max(self.from_ms);
        self.leased_ms = self.to_ms - self.from_ms;
    }

    /// Returns a copy, which reaches to `now_ms` if its replica is running.
    pub(crate) fn as_of(&self, now_ms: u64) -> Self {
        let mut bar = self.clone();
        if self.state == ReplicaState::Running {
            bar.extend_to(now_ms);
        }
        bar
    }

    fn kind(&self, is_distinct: bool) -> BarKind {
        BarKind {
            place: self.place,
            state: self.state,
            is_audit: self.is_audit(),
            job: self.job_id().filter(|_| is_distinct),
            disputed_task: (is_distinct && self.is_disputed && self.count == 1).then_some(self.task),
        }
    }

    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.kind(true) == other.kind(true)
    }

    pub(crate) fn absorb(&mut self, other: &Self) {
        if self.job_id() != other.job_id() {
            self.job = None;
        }
        self.count += other.count;
        self.from_ms = self.from_ms.min(other.from_ms);
        self.to_ms = self.to_ms.max(other.to_ms);
        self.leased_ms += other.leased_ms;
    }

    /// Returns the beginning of the cell of time in which the bar ends. The cell's length is a power of two near the bar's
    /// age divided by `fineness`. At a fineness of 0, all time is one cell.
    fn cell_ms(&self, fineness: u64, now_ms: u64) -> u64 {
        let Some(length_ms) = now_ms.saturating_sub(self.to_ms).checked_div(fineness) else { return 0 };
        self.to_ms - self.to_ms % (1 << length_ms.max(1).ilog2())
    }
}

/// Merges bars that end close together, the old ones more than the new, until at most `count_max` are left. Bars of
/// different places or states are never merged, so a dissent stays visible, and one bar of each such kind always remains.
pub(crate) fn merge_bars(bars: &mut Vec<ReplicaBar>, count_max: usize, now_ms: u64) {
    let mut fineness = count_max.max(1) as u64;
    while bars.len() > count_max && fineness > 0 {
        fineness /= 2;
        let key =
            |bar: &ReplicaBar| (bar.cell_ms(fineness, now_ms), bar.kind(fineness >= DISTINCT_FINENESS_MIN));
        bars.sort_by_cached_key(key);
        bars.dedup_by(|later, earlier| {
            let is_merged = key(later) == key(earlier);
            if is_merged {
                earlier.absorb(later);
            }
            is_merged
        });
    }
}
