//! Measures how far a computation could be shared among threads, however many it has.
//!
//! A *strand* is what one thread runs between two forks or joins. The meter times every strand. Their sum is the work,
//! and the longest chain of strands that wait for each other is the span (Blumofe and Leiserson, "Scheduling
//! multithreaded computations by work stealing", 1999).
//!
//! [`measure`] reads the wall clock, which is cheap, but a busy machine lengthens both times. [`probe`] takes a thread's
//! own clock, and also counts the bytes that the passes over long numbers move to and from the memory.

use std::{
    cell::Cell,
    ops::AddAssign,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// The times that bound the gain from more threads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Parallelism {
    /// The time of all threads together, without waits.
    pub work: Duration,
    /// The longest path through the work, which no number of threads shortens.
    pub span: Duration,
    /// The time in which only one thread could run.
    pub serial: Duration,
}

impl Parallelism {
    /// The gain of `threads` over one thread by Brent's bound, which leaves out the limits of the memory's bandwidth.
    #[must_use]
    pub fn gain(self, threads: u32) -> f64 {
        let time = self.work.saturating_sub(self.span) / threads.max(1) + self.span;
        if time.is_zero() { 1.0 } else { self.work.div_duration_f64(time) }
    }
}

impl AddAssign for Parallelism {
    fn add_assign(&mut self, later: Self) {
        self.work += later.work;
        self.span += later.span;
        self.serial += later.serial;
    }
}

/// Runs a computation and measures it. There is no measure of a computation that has used a parallel iterator, whose
/// forks the meter does not see.
pub fn measure<T>(computation: impl FnOnce() -> T) -> (T, Option<Parallelism>) {
    let (value, measured) = metered(None, computation);
    (value, measured.map(|measured| measured.parallelism))
}

/// The instruments of a benchmark.
#[derive(Debug, Clone, Copy)]
pub struct Probe {
    pub read_thread: fn() -> ThreadUse,
    /// A pass moves its bytes if the data that it walks through exceed this size.
    pub cache_bytes: u64,
}

/// What the calling thread has used so far.
#[derive(Debug, Clone, Copy)]
pub struct ThreadUse {
    pub time: Duration,
    pub page_faults: u64,
}

/// The findings of a [`Probe`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Probed {
    /// Its `serial` is by the wall clock, and includes the readings of the probe.
    pub parallelism: Parallelism,
    /// The span without the strands that had a page fault. The time of a fault depends on the system's other work.
    pub span_without_faults: Duration,
    /// The bytes that transforms, sums and residues have read and written in passes that exceed the cache.
    pub traffic_bytes: u64,
}

/// Like [`measure`], with the instruments of a benchmark.
pub fn probe<T>(probe: Probe, computation: impl FnOnce() -> T) -> (T, Option<Probed>) {
    metered(Some(probe), computation)
}

fn metered<T>(probe: Option<Probe>, computation: impl FnOnce() -> T) -> (T, Option<Probed>) {
    let meter = Arc::new(ForkMeter {
        started: Instant::now(),
        probe,
        runnable: AtomicU64::new(1),
        parallel_ns: AtomicU64::new(0),
        traffic_bytes: AtomicU64::new(0),
        has_unseen_forks: AtomicBool::new(false),
    });
    let outer = PATH.replace(Some(StrandPath::new(&meter, None)));
    let value = computation();
    let path = PATH.replace(outer).filter(|_| !meter.has_unseen_forks.load(Ordering::Relaxed));
    let probed = path.map(|mut path| {
        let elapsed_ns = path.end_strand();
        let serial_ns = elapsed_ns.saturating_sub(meter.parallel_ns.load(Ordering::Relaxed));
        let [work, span, serial] = [path.work_ns, path.span_ns, serial_ns].map(Duration::from_nanos);
        Probed {
            parallelism: Parallelism { work, span, serial },
            span_without_faults: Duration::from_nanos(path.faultless_span_ns),
            traffic_bytes: meter.traffic_bytes.load(Ordering::Relaxed),
        }
    });
    (value, probed)
}

/// Counts a pass that reads and writes `moved_bytes` in all, unless the `extent_bytes` that it walks through fit the cache.
pub(crate) fn count_pass(extent_bytes: usize, moved_bytes: usize) {
    count_pass_in_parts(extent_bytes, 0, moved_bytes);
}

/// Like [`count_pass`], for work on one part after another. Parts that exceed the cache count their own passes instead.
pub(crate) fn count_pass_in_parts(extent_bytes: usize, part_bytes: usize, moved_bytes: usize) {
    with_meter(|meter| {
        let beyond_cache = part_bytes as u64..extent_bytes as u64;
        if meter.probe.is_some_and(|probe| beyond_cache.contains(&probe.cache_bytes)) {
            meter.traffic_bytes.fetch_add(moved_bytes as u64, Ordering::Relaxed);
        }
    });
}

/// Calls `visit` if this thread runs a strand of a measured computation.
fn with_meter(visit: impl FnOnce(&ForkMeter)) {
    let path = PATH.take();
    if let Some(path) = &path {
        visit(&path.meter);
    }
    PATH.set(path);
}

thread_local! {
    /// The path of the strand that this thread runs. `None` outside a measured computation, and while it waits at a join.
    static PATH: Cell<Option<StrandPath>> = const { Cell::new(None) };
}

/// The state that all threads of one measured computation share.
struct ForkMeter {
    started: Instant,
    probe: Option<Probe>,
    /// The number of strands that run or could run.
    runnable: AtomicU64,
    /// The ends of the periods with several runnable strands minus their starts, modulo 2^64.
    parallel_ns: AtomicU64,
    traffic_bytes: AtomicU64,
    has_unseen_forks: AtomicBool,
}

impl ForkMeter {
    fn now_ns(&self) -> u64 {
        nanoseconds(self.started.elapsed())
    }

    fn read_thread(&self) -> Option<ThreadUse> {
        self.probe.map(|probe| (probe.read_thread)())
    }
}

fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// The finished strands of one branch, with those of its forks, and the start of its current strand.
struct StrandPath {
    meter: Arc<ForkMeter>,
    since_ns: u64,
    thread_at_start: Option<ThreadUse>,
    work_ns: u64,
    span_ns: u64,
    faultless_span_ns: u64,
}

impl StrandPath {
    /// If this thread has just ended a strand, `ended_ns` saves a reading of the clock. A probe reads it anyway, which
    /// leaves its own slow readings out of the strand.
    fn new(meter: &Arc<ForkMeter>, ended_ns: Option<u64>) -> Self {
        let thread_at_start = meter.read_thread();
        Self {
            meter: Arc::clone(meter),
            since_ns: ended_ns.filter(|_| meter.probe.is_none()).unwrap_or_else(|| meter.now_ns()),
            thread_at_start,
            work_ns: 0,
            span_ns: 0,
            faultless_span_ns: 0,
        }
    }

    /// Returns the time of the end.
    fn end_strand(&mut self) -> u64 {
        let now_ns = self.meter.now_ns();
        let mut strand_ns = now_ns.saturating_sub(self.since_ns);
        let mut has_faults = false;
        if let Some((start, end)) = self.thread_at_start.zip(self.meter.read_thread()) {
            // The thread's time includes its own slow readings, and the wall clock includes the turns of other threads.
            strand_ns = strand_ns.min(nanoseconds(end.time.saturating_sub(start.time)));
            has_faults = end.page_faults != start.page_faults;
        }
        self.work_ns += strand_ns;
        self.span_ns += strand_ns;
        if !has_faults {
            self.faultless_span_ns += strand_ns;
        }
        now_ns
    }
}

pub(super) fn note_unseen_fork() {
    with_meter(|meter| meter.has_unseen_forks.store(true, Ordering::Relaxed));
}

/// A fork into two branches. It suspends the calling thread's path until it is dropped.
pub(super) struct MeasuredFork {
    parent: StrandPath,
    branches: [BranchTimes; 2],
    /// The end of the last strand on the thread that has forked.
    ended_ns: AtomicU64,
    has_waited: bool,
    has_finished_branch: AtomicBool,
}

/// The sums of a finished branch. Only that branch writes them.
#[derive(Default)]
#[expect(clippy::struct_field_names, reason = "the postfix is the unit")]
struct BranchTimes {
    work_ns: AtomicU64,
    span_ns: AtomicU64,
    faultless_span_ns: AtomicU64,
}

impl MeasuredFork {
    /// Returns `None` outside a measured computation.
    pub(super) fn begin() -> Option<Self> {
        let mut parent = PATH.take()?;
        let now_ns = parent.end_strand();
        if parent.meter.runnable.fetch_add(1, Ordering::Relaxed) == 1 {
            parent.meter.parallel_ns.fetch_sub(now_ns, Ordering::Relaxed);
        }
        Some(Self {
            parent,
            branches: Default::default(),
            ended_ns: AtomicU64::new(now_ns),
            has_waited: false,
            has_finished_branch: AtomicBool::new(false),
        })
    }

    /// Times what the calling thread does until the result is dropped. `has_migrated` says that another thread has forked.
    pub(super) fn branch(&self, index: usize, has_migrated: bool) -> MeasuredBranch<'_> {
        let ended_ns = (!has_migrated).then(|| self.ended_ns.load(Ordering::Relaxed));
        let outer = PATH.replace(Some(StrandPath::new(&self.parent.meter, ended_ns)));
        MeasuredBranch { fork: self, times: &self.branches[index], has_migrated, outer }
    }

    /// Notes that the thread that has forked has waited for another one. That time belongs to no strand.
    pub(super) fn note_wait(&mut self) {
        self.has_waited = true;
    }
}

impl Drop for MeasuredFork {
    fn drop(&mut self) {
        let ended_ns = (!self.has_waited).then_some(*self.ended_ns.get_mut());
        let mut path = StrandPath::new(&self.parent.meter, ended_ns);
        let [first, second] = &mut self.branches;
        path.work_ns = self.parent.work_ns + *first.work_ns.get_mut() + *second.work_ns.get_mut();
        path.span_ns = self.parent.span_ns + *first.span_ns.get_mut().max(second.span_ns.get_mut());
        path.faultless_span_ns = self.parent.faultless_span_ns
            + *first.faultless_span_ns.get_mut().max(second.faultless_span_ns.get_mut());
        PATH.set(Some(path));
    }
}

pub(super) struct MeasuredBranch<'f> {
    fork: &'f MeasuredFork,
    times: &'f BranchTimes,
    has_migrated: bool,
    outer: Option<StrandPath>,
}

impl Drop for MeasuredBranch<'_> {
    fn drop(&mut self) {
        let Some(mut path) = PATH.replace(self.outer.take()) else { return };
        let now_ns = path.end_strand();
        self.times.work_ns.store(path.work_ns, Ordering::Relaxed);
        self.times.span_ns.store(path.span_ns, Ordering::Relaxed);
        self.times.faultless_span_ns.store(path.faultless_span_ns, Ordering::Relaxed);
        if !self.has_migrated {
            self.fork.ended_ns.store(now_ns, Ordering::Relaxed);
        }
        // The later branch hands its place to the strand after the join.
        let is_earlier = !self.fork.has_finished_branch.swap(true, Ordering::Relaxed);
        if is_earlier && path.meter.runnable.fetch_sub(1, Ordering::Relaxed) == 2 {
            path.meter.parallel_ns.fetch_add(now_ns, Ordering::Relaxed);
        }
    }
}
