//! Measures the memory available for tasks and tracks their reservations.
//!
//! GMP aborts the process if an allocation fails. Each task therefore reserves an upper bound
//! ([`compute::engine::memory_bytes`]) before it starts. A task that does not fit alongside the running tasks
//! waits for them. A task that would not fit even alone is refused, with the needed and the available size.
//!
//! On Linux, the tightest of these limits applies: the machine's memory, the kernel's commit limit under
//! `vm.overcommit_memory = 2`, `memory.max` and `memory.high` of the enclosing cgroups, and the limits on
//! address space and data (`ulimit -v`, `ulimit -d`). Memory that a running task has allocated counts once,
//! as part of its reservation. Allocators reuse address space and never return it, so the last two limits are
//! measured once, before the first task. All workers in a process share one `MemoryBudget`.

use std::{
    fs,
    num::NonZeroUsize,
    path::Path,
    sync::{LazyLock, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use arithmetic::control::Control;
use compute::engine::EXPRESSION_BYTES;
use screening::machine::cgroups::cgroup_directories;
use system::machine::MemoryBound;
use wire::memory::TooLarge;

use super::process_limits::{self, ProcessLimit, ProcessLimits};

/// How often a task that waits for memory retries and checks for cancellation.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How often a task that has waited for others retries if it then seems too large. The allocator may take some seconds to
/// return their memory to the system.
const RETRIES_AFTER_WAITING: u32 = 50;
/// The address space that a worker uses before its first task, excluding thread stacks.
const START_BYTES: u64 = 8 * 1024 * 1024;
/// The address space of one thread's stack.
const THREAD_BYTES: u64 = 2 * 1024 * 1024 + 64 * 1024;
/// A cache takes at most one part in this many of the memory that is not reserved.
const SPARE_SHARE: u64 = 3;

/// When a task last found the memory reserved by others.
static AWAITED_AT: Mutex<Option<Instant>> = Mutex::new(None);
static MEMORY: MemoryBudget = MemoryBudget { state: Mutex::new(ReservedMemory { reserved: 0, idle: 0 }) };
/// The address space that was free before the first task, if it is limited.
static ADDRESS_SPACE: LazyLock<Option<u64>> = LazyLock::new(|| address_space().map(|bound| bound.free));

#[derive(Debug)]
struct MemoryBudget {
    state: Mutex<ReservedMemory>,
}

#[derive(Debug)]
struct ReservedMemory {
    /// The bytes that running tasks have reserved.
    reserved: u64,
    /// The bytes that the process used when no task was running.
    idle: u64,
}

/// The bytes reserved for a running task. They are released on drop.
#[derive(Debug)]
pub(crate) struct Reservation(u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoMemory {
    Cancelled,
    /// The task would not fit even alone.
    TooLarge(TooLarge),
}

/// What limits the memory of tasks. A limit that the system does not report is `None`.
#[derive(Clone, Copy)]
struct MemoryLimits {
    memory: Option<MemoryBound>,
    /// The bytes that were free before the first task.
    address_space: Option<u64>,
}

impl MemoryLimits {
    fn now() -> Self {
        Self { memory: memory(), address_space: *ADDRESS_SPACE }
    }
}

impl MemoryBudget {
    fn lock(&self) -> MutexGuard<'_, ReservedMemory> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reserves `needed_bytes`. Returns `Ok(None)` if the task must wait for other tasks, and an error if it
    /// would not fit even alone.
    fn try_reserve(
        &self,
        needed_bytes: u64,
        threads: NonZeroUsize,
        limits: MemoryLimits,
    ) -> Result<Option<Reservation>, TooLarge> {
        let mut state = self.lock();
        if state.reserved == 0 {
            state.idle = limits.memory.map_or(0, |memory| memory.own);
        }
        let available_bytes = state.available(threads, limits);
        let reserved = state.reserved;
        if needed_bytes > available_bytes {
            return Err(TooLarge { needed_bytes, available_bytes });
        }
        if needed_bytes > available_bytes.saturating_sub(reserved) {
            return Ok(None);
        }
        state.reserved += needed_bytes;
        Ok(Some(Reservation(needed_bytes)))
    }

    fn reserve_spare(&self, bytes_max: u64, threads: NonZeroUsize, limits: MemoryLimits) -> Reservation {
        let state = self.lock();
        let spare_bytes = state.available(threads, limits).saturating_sub(state.reserved) / SPARE_SHARE;
        drop(state);
        self.try_reserve(spare_bytes.min(bytes_max), threads, limits).ok().flatten().unwrap_or(Reservation(0))
    }
}

impl ReservedMemory {
    /// Returns the bytes that would be available for tasks if none were running.
    fn available(&self, threads: NonZeroUsize, limits: MemoryLimits) -> u64 {
        let total = |MemoryBound { free, own }: MemoryBound| {
            free.saturating_add(own.saturating_sub(self.idle).min(self.reserved))
        };
        let total =
            limits.memory.map(total).into_iter().chain(limits.address_space).min().unwrap_or(u64::MAX);
        // Expressions reserve nothing, so leave space for one on each thread, up to half of the total.
        let headroom = EXPRESSION_BYTES.saturating_mul(threads.get() as u64).min(total / 2);
        total - headroom
    }
}

impl Reservation {
    pub(crate) fn bytes(&self) -> u64 {
        self.0
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        MEMORY.lock().reserved -= self.0;
    }
}

/// Returns the message of `error`, with advice if the address space is scarcer than the memory.
#[must_use]
pub fn explain(error: &TooLarge) -> String {
    let MemoryLimits { memory, address_space } = MemoryLimits::now();
    if address_space.is_some_and(|free| memory.is_none_or(|memory| free < memory.free)) {
        return format!("{error}, because its address space is limited; raise `ulimit -v` or `ulimit -d`");
    }
    error.to_string()
}

/// Reserves memory without waiting, for a task that runs alone.
pub(crate) fn reserve_now(bytes: u64, threads: NonZeroUsize) -> Result<Option<Reservation>, TooLarge> {
    if bytes == 0 {
        return Ok(None);
    }
    MEMORY.try_reserve(bytes, threads, MemoryLimits::now())
}

/// Reserves up to `bytes_max` for a cache, without waiting. It gets nothing while a task waits for memory.
pub(crate) fn reserve_spare(bytes_max: u64, threads: NonZeroUsize) -> Reservation {
    MEMORY.reserve_spare(if is_awaited() { 0 } else { bytes_max }, threads, MemoryLimits::now())
}

/// Returns whether a task of this process waits for memory.
pub(crate) fn is_awaited() -> bool {
    AWAITED_AT
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .is_some_and(|at| at.elapsed() < 5 * RETRY_INTERVAL)
}

/// Returns the bytes available for tasks when none is running, or `None` if the system does not report it.
pub(crate) fn available_bytes(threads: NonZeroUsize) -> Option<u64> {
    let available = MEMORY.lock().available(threads, MemoryLimits::now());
    (available < u64::MAX).then_some(available)
}

/// Returns whether a task that was too large would fit now. Requires a margin of one eighth, because other
/// processes' usage fluctuates.
pub(crate) fn fits_again(bytes: u64, threads: NonZeroUsize) -> bool {
    let limits = MemoryLimits::now();
    MEMORY.lock().available(threads, limits) > bytes.saturating_add(bytes / 8)
}

/// Waits until other tasks have released enough memory, and reserves it. Smaller tasks may overtake this one.
pub(crate) async fn reserve(
    bytes: u64,
    threads: NonZeroUsize,
    control: &Control,
) -> Result<Option<Reservation>, NoMemory> {
    if bytes == 0 {
        return Ok(None);
    }
    let mut retries = 0;
    loop {
        control.check().map_err(|_| NoMemory::Cancelled)?;
        match reserve_now(bytes, threads) {
            Ok(Some(reserved)) => return Ok(Some(reserved)),
            Ok(None) => retries = RETRIES_AFTER_WAITING,
            Err(error) if retries == 0 => return Err(NoMemory::TooLarge(error)),
            Err(_) => retries -= 1,
        }
        *AWAITED_AT.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// The address space is too small to start a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the address space of this process has {} MB left (`ulimit -v`, `ulimit -d`), and a worker with {threads} threads takes {} MB before \
     its first task; raise the limit, or give fewer --threads",
    .free_bytes / 1_000_000,
    .needed_bytes.div_ceil(1_000_000)
)]
pub struct AddressSpaceTooSmall {
    free_bytes: u64,
    needed_bytes: u64,
    threads: usize,
}

/// Checks that the worker's threads fit in the address space, because a failed thread spawn ends the process.
///
/// # Errors
/// Returns [`AddressSpaceTooSmall`] if the address space limit is too low.
pub fn check_address_space(threads: NonZeroUsize, cores: NonZeroUsize) -> Result<(), AddressSpaceTooSmall> {
    // There are three compute pools. The remaining threads do network and file I/O.
    let thread_count = 3 * threads.get() as u64 + cores.get() as u64 + 8;
    let needed_bytes = START_BYTES + thread_count * THREAD_BYTES;
    match *ADDRESS_SPACE {
        Some(free_bytes) if free_bytes < needed_bytes => {
            Err(AddressSpaceTooSmall { free_bytes, needed_bytes, threads: threads.get() })
        }
        _ => Ok(()),
    }
}

/// Re-executes the process with allocator settings for a limited address space. By default, both allocators
/// reserve far more address space than they use, which leaves none for tasks. They read their settings from
/// the environment before `main`.
pub fn reexec_if_memory_limited() {
    #[cfg(target_os = "linux")]
    {
        /// The size of mimalloc's arena reservations in KiB, and the maximum number of glibc's 64 MB arenas.
        const ALLOCATOR_SETTINGS: [(&str, &str); 2] =
            [("MIMALLOC_ARENA_RESERVE", "32768"), ("MALLOC_ARENA_MAX", "1")];
        let is_limited = address_space().is_some() || is_commit_limited();
        if !is_limited || ALLOCATOR_SETTINGS.iter().all(|(name, _)| std::env::var_os(name).is_some()) {
            return;
        }
        reexec(ALLOCATOR_SETTINGS.into_iter().filter(|(name, _)| std::env::var_os(name).is_none()));
    }
}

/// Re-executes this process with additional environment variables. Returns only on failure.
#[cfg(target_os = "linux")]
fn reexec<'v>(variables: impl Iterator<Item = (&'v str, &'v str)>) {
    use std::os::unix::process::CommandExt;

    let Ok(executable) = std::env::current_exe() else { return };
    let mut arguments = std::env::args_os();
    let _ = std::process::Command::new(executable)
        .arg0(arguments.next().unwrap_or_default())
        .args(arguments)
        .envs(variables)
        .exec();
}

/// Parses the KiB value on the line `name` of a `/proc` file, and returns it in bytes.
fn kib(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

/// Returns the tighter of the machine's and the cgroups' memory limits, or `None` if the system does not
/// report them.
fn memory() -> Option<MemoryBound> {
    if cfg!(not(target_os = "linux")) {
        return system::machine::memory();
    }
    let machine = fs::read_to_string("/proc/meminfo").ok()?;
    let free = machine_free_bytes(&machine, is_commit_limited())?;
    let own = kib(&fs::read_to_string("/proc/self/status").ok()?, "VmRSS:")?;
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let free = cgroups_free_bytes(&groups, Path::new("/sys/fs/cgroup")).map_or(free, |left| left.min(free));
    Some(MemoryBound { free, own })
}

/// Returns whether the kernel refuses mappings beyond its commit limit.
fn is_commit_limited() -> bool {
    fs::read_to_string("/proc/sys/vm/overcommit_memory").is_ok_and(|mode| mode.trim() == "2")
}

/// Returns the free bytes according to the contents of `/proc/meminfo`.
fn machine_free_bytes(meminfo: &str, is_commit_limited: bool) -> Option<u64> {
    /// The defaults of `vm.user_reserve_kbytes` and `vm.admin_reserve_kbytes`, which the kernel subtracts
    /// from the commit limit.
    const RESERVES_BYTES: u64 = (128 + 8) * 1024 * 1024;
    let free = kib(meminfo, "MemAvailable:")?.saturating_add(kib(meminfo, "SwapFree:").unwrap_or(0));
    if !is_commit_limited {
        return Some(free);
    }
    let uncommitted = kib(meminfo, "CommitLimit:")?.saturating_sub(kib(meminfo, "Committed_AS:")?);
    Some(free.min(uncommitted.saturating_sub(RESERVES_BYTES)))
}

/// Returns the tighter of `RLIMIT_AS` and `RLIMIT_DATA`, or `None` if neither is set.
fn address_space() -> Option<MemoryBound> {
    let limits = ProcessLimits::read();
    let bound = |(limit, used): (ProcessLimit, &str)| {
        let (limit, _) = limits.get(&limit)?;
        let own = kib(&fs::read_to_string("/proc/self/status").ok()?, used)?;
        Some(MemoryBound { free: limit.saturating_sub(own), own })
    };
    [(process_limits::ADDRESS_SPACE, "VmSize:"), (process_limits::DATA_SIZE, "VmData:")]
        .into_iter()
        .filter_map(bound)
        .min_by_key(|bound| bound.free)
}

/// Returns the minimum free memory of the process's cgroups and their ancestors. `groups` holds the contents
/// of `/proc/self/cgroup`.
fn cgroups_free_bytes(groups: &str, mount_point: &Path) -> Option<u64> {
    cgroup_directories(groups, mount_point, "memory")
        .iter()
        .filter_map(|group| cgroup_free_bytes(group))
        .min()
}

/// Returns a cgroup's limit minus its usage. Reclaimable page cache does not count as usage.
fn cgroup_free_bytes(directory: &Path) -> Option<u64> {
    let number = |name: &str| fs::read_to_string(directory.join(name)).ok()?.trim().parse::<u64>().ok();
    // Above `memory.high` the kernel throttles a process almost to a halt.
    let limit =
        ["memory.max", "memory.high", "memory.limit_in_bytes"].into_iter().filter_map(number).min()?;
    let used = ["memory.current", "memory.usage_in_bytes"].into_iter().find_map(number)?;
    let stat = fs::read_to_string(directory.join("memory.stat")).unwrap_or_default();
    let files: u64 = stat
        .lines()
        .filter_map(|line| line.split_once(' '))
        .filter(|(name, _)| matches!(*name, "inactive_file" | "active_file"))
        .filter_map(|(_, bytes)| bytes.trim().parse::<u64>().ok())
        .sum();
    Some(limit.saturating_sub(used.saturating_sub(files)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commit_limit_counts_only_where_the_kernel_enforces_it() {
        let meminfo =
            "MemAvailable: 8388608 kB\nSwapFree: 0 kB\nCommitLimit: 4194304 kB\nCommitted_AS: 3145728 kB\n";
        assert_eq!(machine_free_bytes(meminfo, false), Some(8 << 30));
        assert_eq!(machine_free_bytes(meminfo, true), Some((1024 - 136) << 20));
    }

    #[test]
    fn memory_high_bounds_a_group_without_a_maximum() {
        let group = tempfile::tempdir().expect("a temporary folder");
        for (name, value) in
            [("memory.max", "max\n"), ("memory.high", "5000\n"), ("memory.current", "1000\n")]
        {
            fs::write(group.path().join(name), value).expect("a file");
        }
        assert_eq!(cgroups_free_bytes("0::/\n", group.path()), Some(4000));
    }

    const MEGABYTE: u64 = 1_000_000;

    #[test]
    fn the_tightest_limit_of_a_cgroup_and_its_ancestors_applies() {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let write = |name: &str, text: &str| {
            let path = directory.path().join(name);
            fs::create_dir_all(path.parent().expect("it has a folder")).expect("the folder is writable");
            fs::write(path, text).expect("the folder is writable");
        };
        write("jobs/memory.max", "900\n");
        write("jobs/memory.current", "500\n");
        write("jobs/memory.stat", "anon 300\ninactive_file 150\nactive_file 50\n");
        write("jobs/one/memory.max", "max\n");
        write("jobs/one/memory.current", "100\n");
        write("memory/old/memory.limit_in_bytes", "700");
        write("memory/old/memory.usage_in_bytes", "300");
        let left = |groups: &str| cgroups_free_bytes(groups, directory.path());
        assert_eq!(left("0::/jobs/one\n"), Some(600));
        assert_eq!(left("0::/\n"), None);
        assert_eq!(left("5:cpu,memory:/old\n4:pids:/old\n0::/jobs\n"), Some(400));
    }

    #[test]
    fn a_cache_reserves_only_a_share_of_the_spare_memory() {
        let memory = MemoryBudget { state: Mutex::new(ReservedMemory { reserved: 0, idle: 0 }) };
        let limits = MemoryLimits { memory: None, address_space: Some(900 * MEGABYTE + EXPRESSION_BYTES) };
        let spare =
            || std::mem::ManuallyDrop::new(memory.reserve_spare(270 * MEGABYTE, NonZeroUsize::MIN, limits));
        assert_eq!(spare().bytes(), 270 * MEGABYTE);
        assert_eq!(spare().bytes(), 210 * MEGABYTE);
        assert_eq!(memory.lock().reserved, 480 * MEGABYTE);
    }

    #[test]
    fn a_task_waits_for_reserved_memory_and_is_refused_if_it_can_never_fit() {
        let memory = MemoryBudget { state: Mutex::new(ReservedMemory { reserved: 0, idle: 0 }) };
        let request = |megabytes: u64, free: u64, own: u64| {
            let bound = MemoryBound { free: free * MEGABYTE, own: own * MEGABYTE };
            let limits = MemoryLimits { memory: Some(bound), address_space: None };
            let reserved = memory.try_reserve(megabytes * MEGABYTE, NonZeroUsize::MIN, limits);
            // Dropping the reservation would release it from the global `MEMORY` instead of this instance.
            reserved.map(|reserved| reserved.map(std::mem::forget).is_some())
        };
        assert_eq!(request(600, 1_000, 20), Ok(true));
        // The first task has allocated 500 of its 600 MB, so 100 MB of the available memory are still
        // reserved for it.
        assert_eq!(request(400, 500, 520), Ok(false));
        assert_eq!(request(300, 500, 520), Ok(true));
        let refused = request(1_000, 500, 520).expect_err("the request exceeds the total");
        assert_eq!((refused.needed_bytes, refused.available_bytes), (1_000 * MEGABYTE, 949_668_352));
    }
}
