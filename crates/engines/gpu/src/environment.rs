//! Adjusts the environment variables that GPU drivers read, and ends a process in which a driver is stuck.

use std::{ffi::OsStr, io::Write as _};

/// Suppresses a driver warning about the environment on standard error. Has no effect unless it is called
/// before the process starts a second thread.
///
/// Mesa's Vulkan layer asks a Wayland server which GPU drives the display. If the session has no runtime
/// directory (a service, a container, an SSH login), the Wayland library prints that `XDG_RUNTIME_DIR` is
/// missing. Given a path that cannot hold a socket, the library silently finds no server, as on any headless
/// machine.
pub fn quiet_drivers() {
    let is_usable = std::env::var_os("XDG_RUNTIME_DIR")
        .is_some_and(|directory| directory.as_encoded_bytes().starts_with(b"/"));
    if !is_usable {
        set_variable("XDG_RUNTIME_DIR", "/dev/null".as_ref());
    }
}

/// Returns `false` if the variable cannot be set, because another thread may exist.
pub(crate) fn set_variable(name: &str, value: &OsStr) -> bool {
    if !is_single_threaded() {
        return false;
    }
    // SAFETY: the environment may be changed while no other thread reads it, and there is no other thread.
    unsafe { std::env::set_var(name, value) };
    true
}

/// Flushes standard output and ends the process without running exit handlers. Drivers register such handlers,
/// which may wait for a thread that is still inside the driver, or free what it uses.
pub fn exit_without_drivers(code: u8) -> ! {
    // The process ends whether or not its reader is still there.
    let _ = std::io::stdout().flush();
    system::process::exit_at_once(code)
}

/// Returns whether this is known to be the only thread. Always `false` outside Linux, where no driver reads
/// these variables.
fn is_single_threaded() -> bool {
    cfg!(target_os = "linux")
        && std::fs::read_dir("/proc/self/task").is_ok_and(|threads| threads.count() == 1)
}
