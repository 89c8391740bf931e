//! Measures the processor time and the memory of this process and its children. Workers that share a process report
//! equal parts of both, so that their figures add up.

use std::{
    collections::BTreeSet,
    num::NonZeroUsize,
    sync::{LazyLock, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use system::process::resource_use;
use wire::load::{CardLoad, WorkerLoad};

use super::window::{BusyWindow, READING_INTERVAL, permille};

static USAGE: LazyLock<Mutex<ProcessUsage>> = LazyLock::new(Mutex::default);

#[derive(Debug, Default)]
struct ProcessUsage {
    workers: u32,
    children: BTreeSet<u32>,
    window: BusyWindow,
    read_at: Option<Instant>,
    /// The processor time for each second.
    busy_us: Option<u128>,
    resident_bytes: Option<u64>,
}

fn usage() -> MutexGuard<'static, ProcessUsage> {
    USAGE.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ProcessUsage {
    fn read_if_due(&mut self) {
        let now = Instant::now();
        if self.read_at.is_some_and(|at| now - at < READING_INTERVAL) {
            return;
        }
        self.read_at = Some(now);
        let used = resource_use(self.children.iter().copied());
        self.busy_us = used.and_then(|used| self.window.read(used.processor_time, now));
        self.resident_bytes = used.map(|used| used.resident_bytes);
    }
}

/// Returns the processor time of this process and its children.
pub(crate) fn processor_time() -> Option<Duration> {
    resource_use(usage().children.iter().copied()).map(|used| used.processor_time)
}

/// Has a child process counted. It must be dropped before the process is reaped, because the id may be reused.
#[derive(Debug)]
pub(crate) struct CountedChild(u32);

impl CountedChild {
    pub(crate) fn new(id: u32) -> Self {
        usage().children.insert(id);
        Self(id)
    }
}

impl Drop for CountedChild {
    fn drop(&mut self) {
        usage().children.remove(&self.0);
    }
}

/// One worker's part of this process.
#[derive(Debug)]
pub(crate) struct ProcessShare {
    cores: u16,
}

impl ProcessShare {
    pub(crate) fn new(cores: NonZeroUsize) -> Self {
        usage().workers += 1;
        Self { cores: u16::try_from(cores.get()).unwrap_or(u16::MAX) }
    }

    pub(crate) fn load(&self, cards: Vec<CardLoad>) -> WorkerLoad {
        let mut usage = usage();
        usage.read_if_due();
        let all_cores = u128::from(usage.workers) * u128::from(self.cores);
        WorkerLoad {
            cores: self.cores,
            busy_permille: usage.busy_us.map(|busy_us| permille(busy_us / all_cores)),
            resident_bytes: usage.resident_bytes.map(|bytes| bytes / u64::from(usage.workers)),
            cards,
        }
    }
}

impl Drop for ProcessShare {
    fn drop(&mut self) {
        usage().workers -= 1;
    }
}
