//! Manages the thread pool for heavy tasks, and replaces it when a cancelled computation blocks it.
//!
//! A cancelled computation normally stops at its next cancellation check. GMP has no such checks, and can
//! take minutes for one product of numbers with a hundred million digits. A new pool therefore takes over, so
//! that the next task need not wait. Once no caller awaits a task of the old pool, that pool's threads run at
//! the lowest priority until the computation stops.

use std::{
    num::NonZeroUsize,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use rayon::{ThreadPool, ThreadPoolBuildError};
use system::priority::OsThread;
use tracing::{debug, warn};

use super::heavy_queue::HeavyQueue;
use crate::machine::confinement::Confinement;

/// Holds the pool that receives new work.
#[derive(Debug)]
pub(super) struct ComputePools {
    threads: NonZeroUsize,
    confinement: Arc<Confinement>,
    current: Mutex<Arc<ComputePool>>,
}

/// A thread pool that can be retired.
#[derive(Debug)]
pub(super) struct ComputePool {
    pub(super) threads: ThreadPool,
    pub(super) tasks: HeavyQueue,
    thread_ids: Arc<Mutex<Vec<OsThread>>>,
    /// The number of heavy tasks in this pool that a caller still awaits.
    awaited: AtomicUsize,
    is_retired: AtomicBool,
}

/// Marks one heavy task of a pool as awaited, until it is dropped.
#[derive(Debug)]
pub(super) struct PoolClaim(Arc<ComputePool>);

impl ComputePools {
    pub(super) fn new(
        threads: NonZeroUsize,
        confinement: Arc<Confinement>,
    ) -> Result<Self, ThreadPoolBuildError> {
        let current = Mutex::new(Arc::new(ComputePool::new(threads, &confinement)?));
        Ok(Self { threads, confinement, current })
    }

    fn lock(&self) -> MutexGuard<'_, Arc<ComputePool>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn current(&self) -> Arc<ComputePool> {
        Arc::clone(&self.lock())
    }

    /// Starts a pool for the host's part of decimals on a card. In the common pool, that part would wait for the tasks of
    /// the cores, and they would wait for the card.
    pub(super) fn beside_card(&self) -> Result<ThreadPool, ThreadPoolBuildError> {
        start_threads(self.threads, &self.confinement, || {})
    }

    /// Replaces a blocked pool with a new one, unless it has been replaced already.
    pub(super) fn retire(&self, pool: &Arc<ComputePool>) {
        let mut current = self.lock();
        if !Arc::ptr_eq(&current, pool) {
            return;
        }
        match ComputePool::new(self.threads, &self.confinement) {
            Ok(fresh) => {
                debug!("a cancelled computation blocks its thread pool: a new pool takes over");
                *current = Arc::new(fresh);
                pool.is_retired.store(true, Ordering::Release);
                pool.deprioritize_if_unused();
            }
            Err(error) => {
                warn!(%error, "a cancelled computation blocks its thread pool, and no new pool can be started");
            }
        }
    }
}

impl ComputePool {
    fn new(threads: NonZeroUsize, confinement: &Arc<Confinement>) -> Result<Self, ThreadPoolBuildError> {
        let thread_ids = Arc::<Mutex<Vec<OsThread>>>::default();
        let known = Arc::clone(&thread_ids);
        let note_id = move || known.lock().unwrap_or_else(PoisonError::into_inner).push(OsThread::current());
        let threads = start_threads(threads, confinement, note_id)?;
        let tasks = HeavyQueue::on(&threads)?;
        let (awaited, is_retired) = Default::default();
        Ok(Self { threads, tasks, thread_ids, awaited, is_retired })
    }

    /// Registers a heavy task that a caller awaits.
    pub(super) fn claim(self: &Arc<Self>) -> PoolClaim {
        self.awaited.fetch_add(1, Ordering::AcqRel);
        PoolClaim(Arc::clone(self))
    }

    /// Returns whether another pool has replaced this one.
    pub(super) fn is_retired(&self) -> bool {
        self.is_retired.load(Ordering::Acquire)
    }

    /// Lowers the threads' priority if the pool is retired and none of its tasks is awaited.
    fn deprioritize_if_unused(&self) {
        if self.is_retired() && self.awaited.load(Ordering::Acquire) == 0 {
            for thread in self.thread_ids.lock().unwrap_or_else(PoisonError::into_inner).iter() {
                // A failure only slows the next tasks.
                let _ = thread.lower_priority();
            }
        }
    }
}

impl Drop for PoolClaim {
    fn drop(&mut self) {
        self.0.awaited.fetch_sub(1, Ordering::AcqRel);
        self.0.deprioritize_if_unused();
    }
}

fn start_threads(
    threads: NonZeroUsize,
    confinement: &Arc<Confinement>,
    on_start: impl Fn() + Send + Sync + 'static,
) -> Result<ThreadPool, ThreadPoolBuildError> {
    confinement
        .pool(on_start)
        .num_threads(threads.get())
        .thread_name(|number| format!("compute-{number}"))
        .build()
}
