//! Manages the thread pool for heavy tasks, and replaces it when a cancelled computation blocks it.
//!
//! A cancelled computation normally stops at its next cancellation check. GMP has no such checks, and one
//! product of numbers with a hundred million digits takes it minutes. So that the next task need not wait, a
//! new pool takes over. Once no caller awaits a task of the old pool, its threads run at the lowest priority
//! until the computation stops.

use std::{
    num::NonZeroUsize,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use rayon::{ThreadPool, ThreadPoolBuildError, ThreadPoolBuilder};
use tracing::{debug, warn};

/// Holds the pool that receives new work.
#[derive(Debug)]
pub(super) struct Crews {
    threads: NonZeroUsize,
    current: Mutex<Arc<Crew>>,
}

/// A thread pool that can be retired.
#[derive(Debug)]
pub(super) struct Crew {
    pub(super) pool: Arc<ThreadPool>,
    members: Arc<Mutex<Vec<Member>>>,
    /// The number of heavy tasks in this pool that a caller still awaits.
    wanted: AtomicUsize,
    is_relieved: AtomicBool,
}

/// Marks one heavy task of a pool as awaited, until it is dropped.
#[derive(Debug)]
pub(super) struct Wanted(Arc<Crew>);

impl Crews {
    pub(super) fn new(threads: NonZeroUsize) -> Result<Self, ThreadPoolBuildError> {
        Ok(Self { threads, current: Mutex::new(Arc::new(Crew::new(threads)?)) })
    }

    fn lock(&self) -> MutexGuard<'_, Arc<Crew>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn current(&self) -> Arc<Crew> {
        Arc::clone(&self.lock())
    }

    /// Replaces a blocked pool with a new one, unless it has been replaced already.
    pub(super) fn relieve(&self, crew: &Arc<Crew>) {
        let mut current = self.lock();
        if !Arc::ptr_eq(&current, crew) {
            return;
        }
        match Crew::new(self.threads) {
            Ok(fresh) => {
                debug!("a cancelled computation blocks its thread pool: a new pool takes over");
                *current = Arc::new(fresh);
                crew.is_relieved.store(true, Ordering::Release);
                crew.rest();
            }
            Err(error) => {
                warn!(%error, "a cancelled computation blocks its thread pool, and no new pool can be started");
            }
        }
    }
}

impl Crew {
    fn new(threads: NonZeroUsize) -> Result<Self, ThreadPoolBuildError> {
        let members = Arc::<Mutex<Vec<Member>>>::default();
        let known = Arc::clone(&members);
        let pool = ThreadPoolBuilder::new()
            .num_threads(threads.get())
            .thread_name(|number| format!("compute-{number}"))
            .start_handler(move |_| known.lock().unwrap_or_else(PoisonError::into_inner).push(this_thread()))
            // The panic hook has already printed the panic, and the caller sees its result channel close.
            .panic_handler(|_| {})
            .build()?;
        let (wanted, is_relieved) = Default::default();
        Ok(Self { pool: Arc::new(pool), members, wanted, is_relieved })
    }

    /// Registers a heavy task that a caller awaits.
    pub(super) fn want(self: &Arc<Self>) -> Wanted {
        self.wanted.fetch_add(1, Ordering::AcqRel);
        Wanted(Arc::clone(self))
    }

    /// Returns whether another pool has replaced this one.
    pub(super) fn is_relieved(&self) -> bool {
        self.is_relieved.load(Ordering::Acquire)
    }

    /// Lowers the threads' priority if the pool is retired and none of its tasks is awaited.
    fn rest(&self) {
        if self.is_relieved() && self.wanted.load(Ordering::Acquire) == 0 {
            self.members.lock().unwrap_or_else(PoisonError::into_inner).iter().copied().for_each(give_way);
        }
    }
}

impl Drop for Wanted {
    fn drop(&mut self) {
        self.0.wanted.fetch_sub(1, Ordering::AcqRel);
        self.0.rest();
    }
}

/// An operating system thread id.
#[cfg(target_os = "linux")]
type Member = rustix::process::Pid;
#[cfg(not(target_os = "linux"))]
type Member = ();

#[cfg(target_os = "linux")]
fn this_thread() -> Member {
    rustix::thread::gettid()
}

#[cfg(not(target_os = "linux"))]
fn this_thread() -> Member {}

/// Gives a thread the lowest priority. On Linux, priorities are per thread.
#[cfg(target_os = "linux")]
fn give_way(member: Member) {
    // An error is harmless, because the thread may have exited.
    let _ = rustix::process::setpriority_process(Some(member), 19);
}

#[cfg(not(target_os = "linux"))]
fn give_way((): Member) {}
