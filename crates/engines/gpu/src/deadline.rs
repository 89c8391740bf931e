//! Puts a timeout on a driver's shader compiler, which can run for many minutes and cannot be interrupted.

use std::{sync::mpsc, thread, time::Duration};

use crate::fault::GpuError;

/// The timeout for compiling one kernel. A runaway compiler allocates about 70 MB per second.
pub(crate) const COMPILE_TIMEOUT: Duration = Duration::from_secs(45);
/// The timeout for compiling and testing all kernels.
pub(crate) const OPEN_TIMEOUT: Duration = Duration::from_mins(3);
/// The delay before a warning tells the user that the driver is still compiling.
const NOTICE_AFTER: Duration = Duration::from_secs(10);
/// The stack size of the compiler thread. Equal to that of a typical main thread, because shader compilers
/// recurse deeply.
const STACK_BYTES: usize = 8 * 1024 * 1024;

/// Runs `compile` on a new thread, and abandons the thread after `limit`.
pub(crate) fn compile_with_timeout<T: Send + 'static>(
    limit: Duration,
    device: &str,
    what: &str,
    compile: impl FnOnce() -> T + Send + 'static,
) -> Result<T, GpuError> {
    let unusable = |reason: String| GpuError::Unusable { device: device.to_owned(), reason };
    let (done, result) = mpsc::sync_channel(1);
    thread::Builder::new()
        .stack_size(STACK_BYTES)
        .spawn(move || drop(done.send(compile())))
        .map_err(|error| unusable(error.to_string()))?;
    let waited_s = limit.as_secs();
    let mut compiled = result.recv_timeout(NOTICE_AFTER.min(limit));
    if matches!(compiled, Err(mpsc::RecvTimeoutError::Timeout)) {
        tracing::warn!("the driver of {device} is still compiling {what}; giving up after {waited_s} s");
        compiled = result.recv_timeout(limit.saturating_sub(NOTICE_AFTER));
    }
    compiled.map_err(|error| match error {
        mpsc::RecvTimeoutError::Timeout => GpuError::SlowCompiler { device: device.to_owned(), waited_s },
        mpsc::RecvTimeoutError::Disconnected => unusable("compiling panicked".to_owned()),
    })
}
