//! Measures the processor time and the memory of this process and its children. Workers that share a process report
//! equal parts of both, so that their figures add up.

use std::{
    collections::BTreeSet,
    fs,
    num::NonZeroUsize,
    sync::{LazyLock, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use rustix::time::{ClockId, clock_gettime};
use wire::load::{CardLoad, WorkerLoad};

use super::window::{BusyWindow, READING_INTERVAL, permille};
use crate::machine::memory::kib;

/// The unit of the times in `/proc/PID/stat` on x86 and ARM, whatever the scheduler's tick is.
const TICK_MS: u64 = 10;
/// The numbers that proc(5) gives the fields `utime` and `cutime`. The time in the kernel follows each.
const OWN_TIME_FIELD: usize = 14;
const REAPED_TIME_FIELD: usize = 16;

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
        self.busy_us = self.processor_time().and_then(|time| self.window.read(time, now));
        // A child that has just exited has no memory.
        let of_children: u64 = self.children.iter().filter_map(|id| resident_bytes(&id.to_string())).sum();
        self.resident_bytes = resident_bytes("self").map(|own| own + of_children);
    }

    /// Returns `None` if there are children and the system has no `/proc`.
    fn processor_time(&self) -> Option<Duration> {
        let own = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).ok()?;
        let reaped = time_in_stat("self", REAPED_TIME_FIELD).unwrap_or_default();
        let running = self.children.iter().map(|id| time_in_stat(&id.to_string(), OWN_TIME_FIELD));
        Some(own + reaped + running.sum::<Option<Duration>>()?)
    }
}

fn time_in_stat(process: &str, field: usize) -> Option<Duration> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // Field 2 is the name, which may hold blanks and parentheses.
    let (_, from_third) = stat.rsplit_once(')')?;
    let ticks = from_third.split_whitespace().skip(field - 3).take(2).map(|ticks| ticks.parse::<u64>().ok());
    Some(Duration::from_millis(ticks.sum::<Option<u64>>()? * TICK_MS))
}

fn resident_bytes(process: &str) -> Option<u64> {
    kib(&fs::read_to_string(format!("/proc/{process}/status")).ok()?, "VmRSS:")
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
