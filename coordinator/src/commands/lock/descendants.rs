//! Finds and signals the processes that descend from this one.
//!
//! A locked command stays in its caller's process group, so that it can use the terminal. It therefore cannot be
//! signalled as a group.

use std::{
    thread,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, getpid, kill_process};

/// How long processes may survive SIGKILL.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);
const KILL_PAUSE: Duration = Duration::from_millis(5);

/// A process that has not exited.
struct LiveProcess {
    id: Pid,
    parent: Pid,
}

/// Makes this process the parent of its descendants whose own parent ends. Only Linux can do that.
pub(super) fn adopt_orphans() {
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_child_subreaper(Some(getpid()));
}

/// Sends a signal to every descendant. Returns whether there was any.
pub(super) fn signal_all(signal: Signal) -> bool {
    let found = descendants();
    for process in &found {
        // It may have ended meanwhile.
        let _ = kill_process(*process, signal);
    }
    !found.is_empty()
}

/// Kills every descendant, also those that are started meanwhile. Returns whether all have ended.
pub(super) fn kill_all() -> bool {
    let began = Instant::now();
    while signal_all(Signal::KILL) {
        if began.elapsed() > KILL_TIMEOUT {
            return false;
        }
        thread::sleep(KILL_PAUSE);
    }
    true
}

fn descendants() -> Vec<Pid> {
    let mut others = live_processes();
    let mut found = vec![getpid()];
    let mut next = 0;
    while let Some(parent) = found.get(next).copied() {
        found.extend(others.extract_if(.., |process| process.parent == parent).map(|process| process.id));
        next += 1;
    }
    found.split_off(1)
}

/// Parses the id, the state and the parent's id of a process. A zombie has exited.
fn parse(id: &str, state: &str, parent: &str) -> Option<LiveProcess> {
    let id = Pid::from_raw(id.parse().ok()?)?;
    let parent = Pid::from_raw(parent.parse().ok()?)?;
    (!state.starts_with('Z')).then_some(LiveProcess { id, parent })
}

#[cfg(target_os = "linux")]
fn live_processes() -> Vec<LiveProcess> {
    let read = |entry: std::fs::DirEntry| {
        let stat = std::fs::read(entry.path().join("stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        // The name of the program stands in parentheses, and may have any bytes.
        let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
        parse(entry.file_name().to_str()?, fields.next()?, fields.next()?)
    };
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(read).collect()
}

#[cfg(not(target_os = "linux"))]
fn live_processes() -> Vec<LiveProcess> {
    let mut ps = std::process::Command::new("/bin/ps");
    ps.args(["-A", "-o", "pid=", "-o", "state=", "-o", "ppid="]).stdout(std::process::Stdio::piped());
    let Ok(ps) = ps.spawn() else { return Vec::new() };
    let own = ps.id().to_string();
    let listed = ps.wait_with_output().map(|output| output.stdout).unwrap_or_default();
    let read = |line: &str| {
        let mut fields = line.split_whitespace();
        parse(fields.next().filter(|id| *id != own)?, fields.next()?, fields.next()?)
    };
    String::from_utf8_lossy(&listed).lines().filter_map(read).collect()
}
