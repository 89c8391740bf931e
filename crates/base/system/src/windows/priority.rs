//! Lowers the priority of threads and children. A new thread does not inherit that of its creator.

use std::{io, os::windows::io::AsRawHandle as _, process::Child, time::Duration};

use windows_sys::Win32::System::Threading::{
    GetCurrentThreadId, IDLE_PRIORITY_CLASS, OpenThread, SetPriorityClass, SetThreadPriority,
    THREAD_PRIORITY, THREAD_PRIORITY_IDLE, THREAD_PRIORITY_LOWEST, THREAD_SET_INFORMATION,
};

use super::calls::{check, own_handle};

pub(crate) fn this_thread() -> u32 {
    // SAFETY: the call has no preconditions.
    unsafe { GetCurrentThreadId() }
}

fn set_priority(thread: u32, priority: THREAD_PRIORITY) -> io::Result<()> {
    // SAFETY: the handle is open until the end of the block.
    unsafe {
        let thread = own_handle(OpenThread(THREAD_SET_INFORMATION, 0, thread))?;
        check(SetThreadPriority(thread.as_raw_handle(), priority))
    }
}

pub(crate) fn lower_this_thread() -> io::Result<()> {
    set_priority(this_thread(), THREAD_PRIORITY_LOWEST)
}

pub(crate) fn lower_child(child: &Child) -> io::Result<()> {
    // SAFETY: `child` keeps the handle open.
    check(unsafe { SetPriorityClass(child.as_raw_handle(), IDLE_PRIORITY_CLASS) })
}

pub(crate) fn lower_below_computing(thread: u32, _computes_low: bool) -> io::Result<()> {
    set_priority(thread, THREAD_PRIORITY_IDLE)
}

pub(crate) fn own_time_without_a_core() -> Duration {
    Duration::ZERO
}
