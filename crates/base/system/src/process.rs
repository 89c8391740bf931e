//! Measures this process and its children, and adjusts its limits.

use std::{
    sync::{Mutex, PoisonError},
    time::{Duration, SystemTime},
};

use sysinfo::{Pid, ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, System};

use crate::native::process as native;

/// Kept between readings, because the first one also examines every core.
static KNOWN: Mutex<Option<System>> = Mutex::new(None);

#[derive(Debug, Clone, Copy)]
pub struct ResourceUse {
    /// On Unix, this includes the children that were reaped.
    pub processor_time: Duration,
    pub resident_bytes: u64,
}

/// Returns what this process and these of its children use together. A child that is gone adds nothing.
pub fn resource_use(children: impl Iterator<Item = u32>) -> Option<ResourceUse> {
    let own = Pid::from_u32(std::process::id());
    let ids: Vec<Pid> = children.map(Pid::from_u32).chain([own]).collect();
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if known.is_none() {
        *known = System::new().ok();
    }
    let system = known.as_mut()?;
    // sysinfo forgets a former child only when it is asked about it.
    let former = system.processes().keys().filter(|id| !ids.contains(id));
    let asked: Vec<Pid> = former.chain(&ids).copied().collect();
    let figures = ProcessRefreshKind::nothing().without_tasks().with_cpu().with_memory();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&asked), true, figures);
    system.process(own)?;
    let mut sum = ResourceUse { processor_time: native::time_of_reaped_children(), resident_bytes: 0 };
    for process in ids.iter().filter_map(|id| system.process(*id)) {
        sum.processor_time += Duration::from_millis(process.accumulated_cpu_time());
        sum.resident_bytes += process.memory();
    }
    Some(sum)
}

#[derive(Debug, Clone)]
pub struct RunningProcess {
    /// The executable's name, which Linux cuts to 15 bytes.
    pub name: String,
    /// Rounded to seconds.
    pub started_at: SystemTime,
}

/// Describes the process with this id. Returns `None` if it has ended, or if the system hides it.
pub fn running(id: u32) -> Option<RunningProcess> {
    let id = Pid::from_u32(id);
    let mut system = System::new().ok()?;
    let figures = ProcessRefreshKind::nothing().without_tasks();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[id]), true, figures);
    let process = system.process(id).filter(|process| process.status() != ProcessStatus::Zombie)?;
    Some(RunningProcess {
        name: process.name().to_string_lossy().into_owned(),
        started_at: SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(process.start_time()))?,
    })
}

/// Raises the limit on open files to `wanted` if it is lower, as far as the system allows. Returns the limit that then
/// applies, if there is one.
pub fn raise_open_files_limit(wanted: u64) -> Option<u64> {
    native::raise_open_files_limit(wanted)
}

/// Ends the process without running the exit handlers of any library.
pub fn exit_at_once(code: u8) -> ! {
    native::exit_at_once(code)
}
