//! Measures what the system lets this process allocate.
//!
//! On Linux, the tightest of these limits applies: the machine's memory, the kernel's commit limit under
//! `vm.overcommit_memory = 2`, `memory.max` and `memory.high` of the enclosing cgroups, and the limits on
//! address space and data (`ulimit -v`, `ulimit -d`). Allocators reuse address space and never return it, so the last two
//! limits are measured once, before the first task.

use std::{fs, num::NonZeroUsize, path::Path, sync::LazyLock};

use screening::machine::cgroups::cgroup_directories;
use system::machine::{MachineMemory, MemoryBound};

use super::process_limits::{self, ProcessLimit, ProcessLimits};

/// The address space that a worker uses before its first task, excluding thread stacks.
const START_BYTES: u64 = 8 * 1024 * 1024;
/// The address space of one thread's stack.
const THREAD_BYTES: u64 = 2 * 1024 * 1024 + 64 * 1024;

/// The address space that was free before the first task, if it is limited.
static ADDRESS_SPACE: LazyLock<Option<u64>> = LazyLock::new(|| address_space().map(|bound| bound.free));

/// What limits the memory of tasks. A limit that the system does not report is `None`.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct MemoryLimits {
    pub(super) machine: Option<MachineMemory>,
    /// The lowest limit of a cgroup or of the kernel's commitments, however much of it is in use.
    pub(super) ceiling_bytes: Option<u64>,
    /// The bytes that were free before the first task.
    pub(super) address_space: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct GroupMemory {
    limit_bytes: u64,
    free_bytes: u64,
}

impl MemoryLimits {
    pub(super) fn now() -> Self {
        let measured = if cfg!(target_os = "linux") {
            Self::of_linux().unwrap_or_default()
        } else {
            Self { machine: system::machine::memory(), ..Self::default() }
        };
        Self { address_space: *ADDRESS_SPACE, ..measured }
    }

    fn of_linux() -> Option<Self> {
        let meminfo = fs::read_to_string("/proc/meminfo").ok()?;
        let own = kib(&fs::read_to_string("/proc/self/status").ok()?, "VmRSS:")?;
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let group = cgroups_memory(&groups, Path::new("/sys/fs/cgroup"));
        let is_commit_limited = is_commit_limited();
        let free = allocatable_bytes(&meminfo, is_commit_limited)?;
        let machine = MachineMemory {
            installed_bytes: kib(&meminfo, "MemTotal:")?,
            physical: MemoryBound { free: kib(&meminfo, "MemAvailable:")?, own },
            allocatable: MemoryBound { free: group.map_or(free, |group| group.free_bytes.min(free)), own },
        };
        let commit_limit = kib(&meminfo, "CommitLimit:").filter(|_| is_commit_limited);
        let ceiling_bytes = group.map(|group| group.limit_bytes).into_iter().chain(commit_limit).min();
        Some(Self { machine: Some(machine), ceiling_bytes, address_space: None })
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

/// Returns whether the kernel refuses mappings beyond its commit limit.
fn is_commit_limited() -> bool {
    fs::read_to_string("/proc/sys/vm/overcommit_memory").is_ok_and(|mode| mode.trim() == "2")
}

/// Returns the free memory and swap according to the contents of `/proc/meminfo`.
fn allocatable_bytes(meminfo: &str, is_commit_limited: bool) -> Option<u64> {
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

/// Returns the lowest limit and the least free memory of the process's cgroups and their ancestors. `groups` holds the
/// contents of `/proc/self/cgroup`.
fn cgroups_memory(groups: &str, mount_point: &Path) -> Option<GroupMemory> {
    let tighter = |one: GroupMemory, other: GroupMemory| GroupMemory {
        limit_bytes: one.limit_bytes.min(other.limit_bytes),
        free_bytes: one.free_bytes.min(other.free_bytes),
    };
    cgroup_directories(groups, mount_point, "memory")
        .iter()
        .filter_map(|group| cgroup_memory(group))
        .reduce(tighter)
}

/// Returns `None` if the cgroup has no limit. Reclaimable page cache does not count as usage.
fn cgroup_memory(directory: &Path) -> Option<GroupMemory> {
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
    Some(GroupMemory { limit_bytes: limit, free_bytes: limit.saturating_sub(used.saturating_sub(files)) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commit_limit_counts_only_where_the_kernel_enforces_it() {
        let meminfo =
            "MemAvailable: 8388608 kB\nSwapFree: 0 kB\nCommitLimit: 4194304 kB\nCommitted_AS: 3145728 kB\n";
        assert_eq!(allocatable_bytes(meminfo, false), Some(8 << 30));
        assert_eq!(allocatable_bytes(meminfo, true), Some((1024 - 136) << 20));
    }

    #[test]
    fn memory_high_bounds_a_group_without_a_maximum() {
        let group = tempfile::tempdir().expect("a temporary folder");
        for (name, value) in
            [("memory.max", "max\n"), ("memory.high", "5000\n"), ("memory.current", "1000\n")]
        {
            fs::write(group.path().join(name), value).expect("a file");
        }
        let expected = GroupMemory { limit_bytes: 5000, free_bytes: 4000 };
        assert_eq!(cgroups_memory("0::/\n", group.path()), Some(expected));
    }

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
        let left = |groups: &str| cgroups_memory(groups, directory.path()).map(|group| group.free_bytes);
        assert_eq!(left("0::/jobs/one\n"), Some(600));
        assert_eq!(left("0::/\n"), None);
        assert_eq!(left("5:cpu,memory:/old\n4:pids:/old\n0::/jobs\n"), Some(400));
    }
}
