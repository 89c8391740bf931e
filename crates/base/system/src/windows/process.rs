//! Reads and sets the resources of this process.

use std::time::Duration;

use windows_sys::Win32::System::{
    ProcessStatus::{K32GetProcessMemoryInfo, PROCESS_MEMORY_COUNTERS},
    SystemInformation::{GlobalMemoryStatusEx, MEMORYSTATUSEX},
    Threading::{GetCurrentProcess, TerminateProcess},
};

use super::calls::{check, size_bytes};
use crate::memory_figures::{MachineMemory, MemoryBound};

/// These structures name committed memory after the page file. sysinfo does not tell how much of it is left.
pub(crate) fn memory() -> Option<MachineMemory> {
    let mut machine = MEMORYSTATUSEX { dwLength: size_bytes::<MEMORYSTATUSEX>(), ..Default::default() };
    let mut own = PROCESS_MEMORY_COUNTERS::default();
    let own_bytes = size_bytes::<PROCESS_MEMORY_COUNTERS>();
    // SAFETY: both structures have the stated sizes.
    unsafe {
        check(GlobalMemoryStatusEx(&raw mut machine)).ok()?;
        check(K32GetProcessMemoryInfo(GetCurrentProcess(), &raw mut own, own_bytes)).ok()?;
    }
    Some(MachineMemory {
        installed_bytes: machine.ullTotalPhys,
        physical: MemoryBound { free: machine.ullAvailPhys, own: own.WorkingSetSize as u64 },
        allocatable: MemoryBound { free: machine.ullAvailPageFile, own: own.PagefileUsage as u64 },
    })
}

/// Windows does not add it to the parent's.
pub(crate) fn time_of_reaped_children() -> Duration {
    Duration::ZERO
}

pub(crate) fn raise_open_files_limit(_wanted: u64) -> Option<u64> {
    None
}

/// `_exit` would still call each DLL.
pub(crate) fn exit_at_once(code: u8) -> ! {
    // SAFETY: the call has no preconditions.
    unsafe { TerminateProcess(GetCurrentProcess(), code.into()) };
    std::process::exit(code.into())
}
