//! Lowers the priority of threads and children. On Linux each thread has a nice value, which its new threads inherit.

use std::{fs, io, path::PathBuf, process::Child, time::Duration};

use rustix::process::{Pid, getpriority_process, setpriority_process};

pub(crate) const NICEST: i32 = 19;

#[cfg(target_os = "linux")]
pub(crate) fn this_thread() -> u32 {
    rustix::thread::gettid().as_raw_pid().cast_unsigned()
}

/// No thread has this id.
#[cfg(not(target_os = "linux"))]
pub(crate) fn this_thread() -> u32 {
    0
}

fn make_nicest(id: u32) -> io::Result<()> {
    let id = Pid::from_raw(id.cast_signed()).ok_or(io::ErrorKind::Unsupported)?;
    Ok(setpriority_process(Some(id), NICEST)?)
}

#[cfg(not(target_os = "macos"))]
pub(crate) fn lower_this_thread() -> io::Result<()> {
    make_nicest(this_thread())
}

/// The class `background` would keep the thread on the efficiency cores even while the others are idle.
#[cfg(target_os = "macos")]
pub(crate) fn lower_this_thread() -> io::Result<()> {
    // SAFETY: the call has no preconditions.
    match unsafe { libc::pthread_set_qos_class_self_np(libc::qos_class_t::QOS_CLASS_UTILITY, 0) } {
        0 => Ok(()),
        code => Err(io::Error::from_raw_os_error(code)),
    }
}

pub(crate) fn lower_child(child: &Child) -> io::Result<()> {
    make_nicest(child.id())?;
    // The child may have started threads already.
    for folder in thread_folders(&child.id().to_string()) {
        if let Some(thread) = folder.file_name().and_then(|name| name.to_str()?.parse().ok()) {
            // The thread may have ended.
            let _ = make_nicest(thread);
        }
    }
    Ok(())
}

pub(crate) fn lower_below_computing(thread: u32, computes_low: bool) -> io::Result<()> {
    make_nicest(thread)?;
    if computes_low { make_idle(thread) } else { Ok(()) }
}

/// Such a thread has a fifth of the weight of the nicest.
#[cfg(target_os = "linux")]
fn make_idle(thread: u32) -> io::Result<()> {
    // SAFETY: the structure holds only integers, and the call only reads it.
    let result = unsafe {
        let parameters: libc::sched_param = std::mem::zeroed();
        libc::sched_setscheduler(thread.cast_signed(), libc::SCHED_IDLE, &raw const parameters)
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

#[cfg(not(target_os = "linux"))]
fn make_idle(_thread: u32) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(crate) fn own_time_without_a_core() -> Duration {
    if getpriority_process(None) != Ok(NICEST) {
        return Duration::ZERO;
    }
    let waited = |folder: PathBuf| {
        let figures = fs::read_to_string(folder.join("schedstat")).ok()?;
        figures.split(' ').nth(1)?.parse().ok().map(Duration::from_nanos)
    };
    thread_folders("self").filter_map(waited).sum()
}

/// Returns nothing without `/proc`.
fn thread_folders(process: &str) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten().map(|entry| entry.path())
}
