//! Shares a computation among the threads of a rayon pool, and tells whether any other thread took a part.
//!
//! A worker names the core of a ballot only if one thread computed the whole outcome. So this crate forks only through
//! `join` and through parallel iterators that are inspected by `note_helpers`.
//!
//! The first part that leaves a computation's thread is taken from a fork on that thread, which is noted there. Forks on
//! other threads need not be traced back.

mod meter;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use self::meter::MeasuredFork;

pub use self::meter::{Parallelism, Probe, Probed, ThreadUse, measure, probe};
pub(crate) use self::meter::{count_pass, count_pass_in_parts};

thread_local! {
    /// Grows whenever another thread takes a part of this thread's work.
    static HELPED: Arc<AtomicU64> = Arc::default();
}

/// Tells whether the calling thread has had help since a moment.
#[derive(Debug, Clone, Copy)]
pub struct HelpMark(u64);

impl HelpMark {
    #[must_use]
    pub fn now() -> Self {
        Self(HELPED.with(|helped| helped.load(Ordering::Relaxed)))
    }

    /// Returns whether no other thread has taken a part of the computations that this thread has finished since.
    #[must_use]
    pub fn is_unhelped(self) -> bool {
        self.0 == Self::now().0
    }
}

/// As [`rayon::join`].
pub fn join<A: Send, B: Send>(first: impl FnOnce() -> A + Send, second: impl FnOnce() -> B + Send) -> (A, B) {
    let mut fork = MeasuredFork::begin();
    let (a, (b, was_stolen)) = rayon::join_context(
        |context| {
            let _branch = fork.as_ref().map(|fork| fork.branch(0, context.migrated()));
            first()
        },
        |context| {
            let _branch = fork.as_ref().map(|fork| fork.branch(1, context.migrated()));
            (second(), context.migrated())
        },
    );
    if was_stolen {
        count_help();
        if let Some(fork) = &mut fork {
            fork.note_wait();
        }
    }
    (a, b)
}

/// As [`join`] if `is_parallel` is set. Otherwise runs `first` and then `second`.
pub fn join_if<A: Send, B: Send>(
    is_parallel: bool,
    first: impl FnOnce() -> A + Send,
    second: impl FnOnce() -> B + Send,
) -> (A, B) {
    if is_parallel { join(first, second) } else { (first(), second()) }
}

/// Applies `visit` to the index and the items of each chunk, in parallel. Only the last chunk may be shorter.
pub fn for_each_chunk<T: Send>(
    items: &mut [T],
    chunk_length: usize,
    visit: &(dyn Fn(usize, &mut [T]) + Sync),
) {
    for_each_chunk_from(0, items, chunk_length, visit);
}

fn for_each_chunk_from<T: Send>(
    first: usize,
    items: &mut [T],
    chunk_length: usize,
    visit: &(dyn Fn(usize, &mut [T]) + Sync),
) {
    match items.len().div_ceil(chunk_length) {
        0 => {}
        1 => visit(first, items),
        chunks => {
            let (low, high) = items.split_at_mut(chunks / 2 * chunk_length);
            join(
                || for_each_chunk_from(first, low, chunk_length, visit),
                || for_each_chunk_from(first + chunks / 2, high, chunk_length, visit),
            );
        }
    }
}

/// Maps the items in order, and in parallel if `is_parallel` is set.
pub fn map_if<T: Send, U: Send>(
    is_parallel: bool,
    mut items: Vec<T>,
    map: &(dyn Fn(T) -> U + Sync),
) -> Vec<U> {
    if !is_parallel || items.len() < 2 {
        return items.into_iter().map(map).collect();
    }
    let later = items.split_off(items.len() / 2);
    let (mut mapped, later) = join(|| map_if(true, items, map), || map_if(true, later, map));
    mapped.extend(later);
    mapped
}

fn count_help() {
    HELPED.with(|helped| helped.fetch_add(1, Ordering::Relaxed));
}

/// Returns the argument for `inspect` on a parallel iterator that the calling thread is about to run.
pub fn note_helpers<T>() -> impl Fn(&T) + Send + Sync {
    meter::note_unseen_fork();
    let owner = HELPED.with(Arc::clone);
    move |_| note_if_helping(&owner)
}

fn note_if_helping(owner: &Arc<AtomicU64>) {
    if !HELPED.with(|own| Arc::ptr_eq(own, owner)) {
        owner.fetch_add(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::{
        cell::Cell,
        sync::Barrier,
        time::{Duration, Instant},
    };

    use rayon::prelude::*;

    use super::*;

    /// Forks in both ways on a pool of `threads`. The two halves wait until each thread has taken one.
    fn are_unhelped(threads: usize) -> [bool; 2] {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().expect("threads start");
        let barrier = Barrier::new(threads);
        let half = || {
            barrier.wait();
        };
        pool.install(|| {
            let joined = HelpMark::now();
            join(half, half);
            let is_joined_alone = joined.is_unhelped();
            let iterated = HelpMark::now();
            [(), ()].into_par_iter().inspect(note_helpers()).for_each(|()| half());
            [is_joined_alone, iterated.is_unhelped()]
        })
    }

    #[test]
    fn the_span_has_one_branch_of_a_fork_and_the_work_has_both() {
        let busy = || {
            let started = Instant::now();
            std::hint::black_box(crate::product::sample(100_000, 0));
            started.elapsed()
        };
        for threads in [1, 3] {
            let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().expect("threads start");
            let computation = || (busy(), join(busy, || join(busy, busy)));
            let started = Instant::now();
            let ((alone, (a, (b, c))), measured) = pool.install(|| measure(computation));
            let elapsed = started.elapsed();
            let Parallelism { work, span, serial } = measured.expect("all forks are joins");
            assert!(work >= alone + a + b + c);
            assert!(span >= alone + a.max(b).max(c));
            assert!(work >= span + 2 * a.min(b).min(c));
            assert!(serial >= alone);
            // One thread runs the strands in order, and the last has no other beside it.
            assert!(threads > 1 || serial >= alone + c && elapsed >= serial + a + b);
        }
    }

    thread_local! {
        static USED: Cell<ThreadUse> = const { Cell::new(ThreadUse { time: Duration::ZERO, page_faults: 0 }) };
    }

    fn probed(cache_bytes: u64, computation: impl FnOnce() + Send) -> Probed {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(1).build().expect("a thread starts");
        let instruments = Probe { read_thread: || USED.get(), cache_bytes };
        pool.install(|| probe(instruments, computation)).1.expect("all forks are joins")
    }

    #[test]
    fn a_probe_takes_the_threads_time_and_leaves_page_faults_out_of_its_second_span() {
        // The wall clock advances far more than the thread's.
        let strand = |nanoseconds: u64, page_faults: u64| {
            std::hint::black_box(crate::product::sample(10_000, 0));
            let used = USED.get();
            let time = used.time + Duration::from_nanos(nanoseconds);
            USED.set(ThreadUse { time, page_faults: used.page_faults + page_faults });
        };
        let found = probed(0, || {
            strand(1, 0);
            join(|| strand(10, 0), || strand(100, 1));
        });
        let times = [found.parallelism.work, found.parallelism.span, found.span_without_faults];
        assert_eq!(times, [111, 101, 11].map(Duration::from_nanos));
    }

    #[test]
    fn a_probe_counts_only_the_passes_that_exceed_its_cache() {
        let passes = || {
            count_pass(1_000, 1);
            join(|| count_pass(1_001, 10), || count_pass_in_parts(4_000, 1_000, 100));
            count_pass_in_parts(4_004, 1_001, 1_000);
        };
        assert_eq!([1_000, 4_004].map(|cache_bytes| probed(cache_bytes, passes).traffic_bytes), [110, 0]);
    }

    #[test]
    fn a_computation_with_a_parallel_iterator_has_no_measure() {
        let iterate = || [1, 2].into_par_iter().inspect(note_helpers()).sum::<i32>();
        assert_eq!(measure(|| join(iterate, || ())), ((3, ()), None));
    }

    #[test]
    fn a_fork_counts_as_help_only_if_another_thread_takes_a_part() {
        assert_eq!(are_unhelped(1), [true, true]);
        assert_eq!(are_unhelped(2), [false, false]);
    }
}
