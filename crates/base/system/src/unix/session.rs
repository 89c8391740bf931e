//! Sets the nice value of this process's autogroup. Without that file of `/proc`, nothing happens.

use std::{fs, thread, time::Duration};

use rustix::process::setsid;

use super::priority::NICEST;

const AUTOGROUP: &str = "/proc/self/autogroup";
/// The session then has 3.5 % of the weight of another. The threads that must answer in time share that weight, and with less
/// they would wait for seconds on a busy machine.
const SESSION_NICE: i32 = 15;
/// Linux takes one change in this time from all unprivileged processes together.
const CHANGE_INTERVAL: Duration = Duration::from_millis(100);
const RESTORE_ATTEMPTS_MAX: u32 = 10;

pub(crate) fn begin_own() {
    // This fails only for the leader of a process group.
    let _ = setsid();
}

#[derive(Debug, Default)]
pub(crate) struct LowSession {
    /// The nice value to restore. `None` while the session has its own.
    own_nice: Option<i32>,
}

impl LowSession {
    pub(crate) fn review(&mut self) {
        let Some(nice) = session_nice() else { return };
        if has_other_programs() {
            self.restore();
        } else if (0..SESSION_NICE).contains(&nice) && set_session_nice(SESSION_NICE) {
            // Only root could restore a negative value.
            self.own_nice = Some(nice);
        }
    }

    fn restore(&mut self) {
        for _ in 0..RESTORE_ATTEMPTS_MAX {
            self.own_nice.take_if(|nice| set_session_nice(*nice));
            if self.own_nice.is_none() {
                return;
            }
            thread::sleep(CHANGE_INTERVAL);
        }
    }
}

impl Drop for LowSession {
    fn drop(&mut self) {
        self.restore();
    }
}

/// The file reads `/autogroup-123 nice 0`.
fn session_nice() -> Option<i32> {
    fs::read_to_string(AUTOGROUP).ok()?.split_whitespace().nth(2)?.parse().ok()
}

fn set_session_nice(nice: i32) -> bool {
    fs::write(AUTOGROUP, nice.to_string()).is_ok()
}

/// Returns `None` if the process is gone, or if its session began in the kernel or outside this container. rustix would take
/// the 0 that Linux returns then for an id.
fn session_of(process: u32) -> Option<i32> {
    // SAFETY: the call has no preconditions.
    Some(unsafe { libc::getsid(process.cast_signed()) }).filter(|session| *session > 0)
}

/// Returns whether the session has a process that would suffer from a low priority.
fn has_other_programs() -> bool {
    let own = std::process::id();
    let (Some(session), Ok(entries)) = (session_of(own), fs::read_dir("/proc")) else { return true };
    entries
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .filter(|process| *process != own && session_of(*process) == Some(session))
        .filter_map(|process| fs::read(format!("/proc/{process}/stat")).ok())
        .any(|stat| needs_priority(&String::from_utf8_lossy(&stat)))
}

/// A process needs no priority if it has the lowest already, as the computing children do, or if its only thread sleeps, as
/// that of a waiting shell or of `tee` does.
fn needs_priority(stat: &str) -> bool {
    // The name stands in parentheses, and may contain any character. proc_pid_stat(5) gives the next field the number 3.
    let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    let field = |number: usize| fields.get(number - 3).copied().unwrap_or_default();
    let is_nicest = field(19).parse() == Ok(NICEST);
    let is_waiting = matches!(field(3), "S" | "T" | "Z") && field(20) == "1";
    !is_nicest && !is_waiting
}
