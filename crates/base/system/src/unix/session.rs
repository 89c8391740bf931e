//! Sets the nice value of this process's autogroup. Without that file of `/proc`, nothing happens.

use std::{fs, thread, time::Duration};

use rustix::process::{Pid, getpid, getsid, setsid};

use super::priority::NICEST;

const AUTOGROUP: &str = "/proc/self/autogroup";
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
        } else if (0..NICEST).contains(&nice) && set_session_nice(NICEST) {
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

/// Returns whether the session has a process that would suffer from a low priority.
fn has_other_programs() -> bool {
    let (Ok(session), Ok(entries)) = (getsid(None), fs::read_dir("/proc")) else { return true };
    entries
        .flatten()
        .filter_map(|entry| Pid::from_raw(entry.file_name().to_str()?.parse().ok()?))
        .filter(|process| *process != getpid() && getsid(Some(*process)) == Ok(session))
        .filter_map(|process| fs::read(format!("/proc/{}/stat", process.as_raw_pid())).ok())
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
