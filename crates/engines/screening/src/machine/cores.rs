//! Lists the cores that this process may use, and binds threads to them.
//!
//! Only Linux lets a thread choose its core. The list is empty elsewhere, where Linux forbids it, and if there are more
//! cores than a worker may name. The whole CPU is then one unit.

use std::{
    collections::BTreeSet,
    fs, io,
    sync::{LazyLock, Mutex, MutexGuard, PoisonError},
    thread,
};

use wire::{limits::CORES_MAX, topology::CoreTopology, unit::Unit};

/// Read before the first thread is pinned.
static ALLOWED_CORES: LazyLock<Vec<u16>> = LazyLock::new(|| {
    let cores = affinity::of_process();
    if cores.len() <= CORES_MAX && is_pinning_obeyed(&cores) { cores } else { Vec::new() }
});

static TOPOLOGY: LazyLock<CoreTopology> = LazyLock::new(|| {
    let first_thread =
        |core: u16| listed_cores(&format!("cpu{core}/topology/thread_siblings_list")).into_iter().min();
    ALLOWED_CORES.iter().filter_map(|core| Some((*core, first_thread(*core)?))).collect()
});

/// The threads that have chosen their own cores.
static PINNED_THREADS: Mutex<BTreeSet<i32>> = Mutex::new(BTreeSet::new());

thread_local! {
    static PINNED_THREAD: PinnedThread = PinnedThread(this_thread());
}

/// Takes a thread off the list of pinned ones when it ends, because its id may be reused.
struct PinnedThread(i32);

impl Drop for PinnedThread {
    fn drop(&mut self) {
        pinned_threads().remove(&self.0);
    }
}

fn pinned_threads() -> MutexGuard<'static, BTreeSet<i32>> {
    PINNED_THREADS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Moves a thread to the first and the last of `cores`, because a sandbox may list cores and refuse or ignore a choice.
fn is_pinning_obeyed(cores: &[u16]) -> bool {
    let reaches = |core: &u16| {
        affinity::set_for_thread(this_thread(), &[*core]).is_ok()
            && current_core().is_none_or(|current| current == *core)
    };
    let probe = || cores.first().into_iter().chain(cores.last()).all(reaches);
    thread::scope(|scope| match thread::Builder::new().spawn_scoped(scope, probe) {
        Ok(thread) => thread.join().unwrap_or(false),
        // A lack of threads says nothing about pinning.
        Err(_) => true,
    })
}

/// A thread cannot be bound to its cores.
#[derive(Debug, thiserror::Error)]
#[error("a thread cannot be pinned: {0}")]
pub struct NotPinned(#[from] io::Error);

/// Returns the cores that `taskset` and cpusets allowed the process at its start, ascending. The list is empty where
/// threads cannot be pinned.
#[must_use]
pub fn allowed_cores() -> Vec<u16> {
    ALLOWED_CORES.clone()
}

/// Returns one of the allowed threads of each physical core, ascending.
#[must_use]
pub fn separate_cores() -> Vec<u16> {
    let mut seen = BTreeSet::new();
    ALLOWED_CORES.iter().copied().filter(|core| seen.insert(TOPOLOGY.physical(Unit::Core(*core)))).collect()
}

/// Returns the allowed cores as units, or the whole CPU if none can be named.
#[must_use]
pub fn units() -> Vec<Unit> {
    if ALLOWED_CORES.is_empty() {
        vec![Unit::Cpu]
    } else {
        ALLOWED_CORES.iter().copied().map(Unit::Core).collect()
    }
}

/// Returns which of the allowed cores are threads of one physical core, as far as the system tells.
#[must_use]
pub fn topology() -> &'static CoreTopology {
    &TOPOLOGY
}

/// Reads one of the kernel's lists of cores, such as `online`. A missing list is empty.
pub(crate) fn listed_cores(name: &str) -> Vec<u16> {
    parse_cores(&fs::read_to_string(format!("/sys/devices/system/cpu/{name}")).unwrap_or_default())
}

/// Parses a list such as `0-3,8`.
pub(crate) fn parse_cores(text: &str) -> Vec<u16> {
    let range = |part: &str| {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        Some(first.parse::<u16>().ok()?..=last.parse().ok()?)
    };
    text.trim().split(',').filter_map(range).flatten().collect()
}

/// Moves the calling thread to `core`, and keeps it there. Threads that it starts later inherit that.
///
/// # Errors
/// [`NotPinned`] if the process may not use the core, or the system pins no threads.
pub fn pin_to(core: u16) -> Result<(), NotPinned> {
    confine_to(&[core])
}

/// Keeps the calling thread on `cores`.
///
/// # Errors
/// [`NotPinned`] if the process may not use all of them, or the system pins no threads.
pub fn confine_to(cores: &[u16]) -> Result<(), NotPinned> {
    // The kernel would let a thread leave the cores that `taskset` gave its process.
    if let Some(core) = cores.iter().find(|core| ALLOWED_CORES.binary_search(core).is_err()) {
        return Err(io::Error::other(format!("this process may not use core {core}")).into());
    }
    let thread = PINNED_THREAD.with(|pinned| pinned.0);
    pinned_threads().insert(thread);
    Ok(affinity::set_for_thread(thread, cores)?)
}

/// Keeps a thread of any process on `cores`, unless it has called [`pin_to`] or [`confine_to`], or has ended.
///
/// # Errors
/// If the system refuses.
pub fn move_unless_pinned(thread: i32, cores: &[u16]) -> io::Result<()> {
    // The lock is held meanwhile, so that the thread cannot pin itself between the test and the move.
    let pinned = pinned_threads();
    if pinned.contains(&thread) { Ok(()) } else { affinity::set_for_thread(thread, cores) }
}

/// Returns the id of the calling thread, or 0 where threads cannot be pinned.
pub fn this_thread() -> i32 {
    affinity::this_thread()
}

/// Returns the core on which the calling thread runs, if the system tells.
#[must_use]
pub fn current_core() -> Option<u16> {
    affinity::current_core()
}

#[cfg(target_os = "linux")]
mod affinity {
    use std::io;

    pub(super) use crate::machine::affinity::current_core;
    use rustix::{io::Errno, process::getpid, thread::gettid};

    use crate::machine::affinity::{cores_of, set_cores_of};

    pub(super) fn of_process() -> Vec<u16> {
        cores_of(getpid().as_raw_pid()).unwrap_or_default()
    }

    pub(super) fn this_thread() -> i32 {
        gettid().as_raw_pid()
    }

    pub(super) fn set_for_thread(thread: i32, cores: &[u16]) -> io::Result<()> {
        match set_cores_of(thread, cores) {
            // The thread has ended.
            Err(error) if Errno::from_io_error(&error) == Some(Errno::SRCH) => Ok(()),
            result => result,
        }
    }
}

#[cfg(not(target_os = "linux"))]
mod affinity {
    use std::io;

    pub(super) fn of_process() -> Vec<u16> {
        Vec::new()
    }

    pub(super) fn this_thread() -> i32 {
        0
    }

    pub(super) fn set_for_thread(_: i32, _: &[u16]) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(super) fn current_core() -> Option<u16> {
        None
    }
}
