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
#[derive(Clone, Copy)]
pub(super) struct LiveProcess {
    pub(super) id: Pid,
    parent: Pid,
    /// These two have a bit for each signal. They are known only on Linux.
    ignored: u64,
    handled: u64,
}

impl LiveProcess {
    pub(super) fn is_child(self) -> bool {
        self.parent == getpid()
    }

    pub(super) fn ignores(self, signal: i32) -> bool {
        self.ignored & (1 << (signal - 1)) != 0
    }

    pub(super) fn handles(self, signal: i32) -> bool {
        self.handled & (1 << (signal - 1)) != 0
    }

    pub(super) fn signal(self, signal: Signal) {
        // It may have ended meanwhile.
        let _ = kill_process(self.id, signal);
    }
}

pub(super) fn own_process() -> Option<LiveProcess> {
    live_processes().into_iter().find(|process| process.id == getpid())
}

/// Makes this process the parent of its descendants whose own parent ends. Only Linux can do that.
pub(super) fn adopt_orphans() {
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_child_subreaper(Some(getpid()));
}

/// Sends a signal to every descendant. Returns whether there was any.
pub(super) fn signal_all(signal: Signal) -> bool {
    let found = all();
    for process in &found {
        process.signal(signal);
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

/// Lists each descendant after its parent.
pub(super) fn all() -> Vec<LiveProcess> {
    let mut others = live_processes();
    let mut found: Vec<_> = others.extract_if(.., |process| process.is_child()).collect();
    let mut next = 0;
    while let Some(parent) = found.get(next).copied() {
        found.extend(others.extract_if(.., |process| process.parent == parent.id));
        next += 1;
    }
    found
}

/// Parses the id, the state and the parent's id of a process. A zombie has exited.
fn parse(id: &str, state: &str, parent: &str) -> Option<LiveProcess> {
    let id = Pid::from_raw(id.parse().ok()?)?;
    let parent = Pid::from_raw(parent.parse().ok()?)?;
    (!state.starts_with('Z')).then_some(LiveProcess { id, parent, ignored: 0, handled: 0 })
}

#[cfg(target_os = "linux")]
fn live_processes() -> Vec<LiveProcess> {
    let read = |entry: std::fs::DirEntry| {
        let stat = std::fs::read(entry.path().join("stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        // The name of the program stands in parentheses, and may have any bytes.
        let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
        let process = parse(entry.file_name().to_str()?, fields.next()?, fields.next()?)?;
        // The parent is field 4, and the masks are fields 33 and 34.
        let mut masks = fields.skip(28).map_while(|mask| mask.parse().ok());
        let ignored = masks.next().unwrap_or(0);
        let handled = masks.next().unwrap_or(0);
        Some(LiveProcess { ignored, handled, ..process })
    };
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(read).collect()
}

#[cfg(not(target_os = "linux"))]
fn live_processes() -> Vec<LiveProcess> {
    let mut ps = std::process::Command::new("/bin/ps");
    ps.args(["-A", "-o", "pid=", "-o", "state=", "-o", "ppid="]).stdout(std::process::Stdio::piped());
    let Ok(ps) = ps.spawn() else { return Vec::new() };
    let own = ps.id().to_string();
    let listed = ps.wait_with_output().map_or_default(|output| output.stdout);
    let read = |line: &str| {
        let mut fields = line.split_whitespace();
        parse(fields.next().filter(|id| *id != own)?, fields.next()?, fields.next()?)
    };
    String::from_utf8_lossy(&listed).lines().filter_map(read).collect()
}
