//! Who computes: a crew of threads, and another one when the first is held up by what nobody wants any more.
//!
//! A computation that is cancelled ends at its next look, which is soon. But GMP does not look: of numbers with a hundred
//! million digits, one product takes it minutes. Whoever comes next does not wait for that. A fresh crew takes over, and the
//! old one, once nobody wants anything of what it still does, goes on at the lowest priority until it notices.

use std::{
    num::NonZeroUsize,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use rayon::{ThreadPool, ThreadPoolBuildError, ThreadPoolBuilder};
use tracing::{debug, warn};

/// The crew that takes what begins now.
#[derive(Debug)]
pub(super) struct Crews {
    threads: NonZeroUsize,
    current: Mutex<Arc<Crew>>,
}

/// Threads that compute together.
#[derive(Debug)]
pub(super) struct Crew {
    pub(super) pool: Arc<ThreadPool>,
    members: Arc<Mutex<Vec<Member>>>,
    /// How many heavy tasks it has that somebody waits for.
    wanted: AtomicUsize,
    is_relieved: AtomicBool,
}

/// A heavy task of a crew, while somebody waits for it.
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

    /// Has a fresh crew take over from one that is held up.
    pub(super) fn relieve(&self, crew: &Arc<Crew>) {
        let mut current = self.lock();
        if !Arc::ptr_eq(&current, crew) {
            return;
        }
        match Crew::new(self.threads) {
            Ok(fresh) => {
                debug!("a cancelled computation holds its threads up: others take over");
                *current = Arc::new(fresh);
                crew.is_relieved.store(true, Ordering::Release);
                crew.rest();
            }
            Err(error) => {
                warn!(%error, "a cancelled computation holds its threads up, and no others can be started");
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
            // The panic was printed where it happened, and whoever waits for the outcome sees that none comes.
            .panic_handler(|_| {})
            .build()?;
        let (wanted, is_relieved) = Default::default();
        Ok(Self { pool: Arc::new(pool), members, wanted, is_relieved })
    }

    /// Somebody waits for a heavy task that this crew gets.
    pub(super) fn want(self: &Arc<Self>) -> Wanted {
        self.wanted.fetch_add(1, Ordering::AcqRel);
        Wanted(Arc::clone(self))
    }

    /// Whether another crew has taken over.
    pub(super) fn is_relieved(&self) -> bool {
        self.is_relieved.load(Ordering::Acquire)
    }

    /// Takes nobody's time any more, if nothing that it does is wanted.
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

/// A thread, as the system knows it.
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

/// Gives a thread the lowest priority. On Linux each has its own.
#[cfg(target_os = "linux")]
fn give_way(member: Member) {
    // One that has ended needs none.
    let _ = rustix::process::setpriority_process(Some(member), 19);
}

#[cfg(not(target_os = "linux"))]
fn give_way((): Member) {}
