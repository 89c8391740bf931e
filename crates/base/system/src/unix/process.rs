//! Reads and sets the resources of this process.

use std::{ffi::c_int, time::Duration};

use nix::sys::{
    resource::{UsageWho, getrusage},
    time::TimeValLike as _,
};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::memory_figures::{MachineMemory, MemoryBound};

pub(crate) fn memory() -> Option<MachineMemory> {
    if cfg!(not(target_os = "macos")) {
        return None;
    }
    let mut system = sysinfo::System::new().ok()?;
    system.refresh_memory();
    let id = sysinfo::Pid::from_u32(std::process::id());
    let figures = sysinfo::ProcessRefreshKind::nothing().without_tasks().with_memory();
    system.refresh_processes_specifics(sysinfo::ProcessesToUpdate::Some(&[id]), false, figures);
    let installed_bytes = system.total_memory();
    // Used memory is what programs hold, what is wired, and what is compressed. sysinfo's `available_memory` would count
    // the pages of running programs as free.
    let free = installed_bytes.saturating_sub(system.used_memory());
    Some(MachineMemory {
        installed_bytes,
        physical: MemoryBound { free, own: system.process(id).map_or(0, sysinfo::Process::memory) },
        allocatable: MemoryBound { free: installed_bytes, own: 0 },
    })
}

pub(crate) fn time_of_reaped_children() -> Duration {
    let Ok(usage) = getrusage(UsageWho::RUSAGE_CHILDREN) else { return Duration::ZERO };
    Duration::from_micros((usage.user_time() + usage.system_time()).num_microseconds().unsigned_abs())
}

pub(crate) fn raise_open_files_limit(wanted: u64) -> Option<u64> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current.is_some_and(|current| current < wanted) {
        let current = Some(maximum.map_or(wanted, |maximum| maximum.min(wanted)));
        // If this fails, the old limit applies.
        let _ = setrlimit(Resource::Nofile, Rlimit { current, maximum });
    }
    getrlimit(Resource::Nofile).current
}

pub(crate) fn exit_at_once(code: u8) -> ! {
    // SAFETY: this is the signature in POSIX, and the function has no preconditions.
    unsafe extern "C" {
        safe fn _exit(status: c_int) -> !;
    }
    _exit(code.into())
}
