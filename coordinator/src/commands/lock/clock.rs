//! Reads the clock by which a holder gives up its lock.

use rustix::time::{ClockId, clock_gettime};

/// Linux's monotonic clock stands still while the machine is suspended. That of macOS does not.
#[cfg(target_os = "linux")]
const CLOCK: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const CLOCK: ClockId = ClockId::Monotonic;

/// Returns a time that is the same in all processes of this machine, and that nobody can set.
pub(super) fn now_ms() -> u64 {
    let now = clock_gettime(CLOCK);
    now.tv_sec.unsigned_abs() * 1000 + now.tv_nsec.unsigned_abs() / 1_000_000
}
