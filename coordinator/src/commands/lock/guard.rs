//! Runs a locked command in a process that needs no network, and stops the command when its lease runs out or
//! `coordinator lock` has ended.
//!
//! The command gets the caller's standard streams, so orders and the report travel through two further pipes. The guard
//! starts the command through a third process, which ties itself to the guard's life and then becomes the command.
//!
//! The command stays in the caller's process group. The guard leaves that group before the command begins, so Ctrl-Z
//! does not suspend it. It must leave the session too. A group is *orphaned* unless a member has a parent in another
//! group of the same session. When an exit orphans a group that has a stopped member, the kernel sends SIGHUP to that
//! group. A guard in the caller's session could be the only such parent, and the command's end would then hang up
//! processes of the caller.

use std::{
    ffi::OsString,
    fs::File,
    io::{self, BufRead as _, BufReader, Write as _},
    os::{
        fd::{AsRawFd as _, OwnedFd, RawFd},
        unix::process::CommandExt as _,
    },
    process::{Command, ExitCode},
    sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel},
    thread,
    time::Duration,
};

use nix::{
    fcntl::{FcntlArg, FdFlag, fcntl},
    unistd::{getppid, setsid},
};
use rustix::process::{Pid, Signal, WaitOptions, WaitStatus, kill_process, wait};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, Lines},
    net::unix::pipe,
};

use super::{
    clock, descendants,
    orders::{Lease, Order, Report, line},
    relay::SignalRelay,
    signals,
};

/// The variable in which the command finds the holder's number.
const NUMBER_VARIABLE: &str = "QUORATE_LOCK_NUMBER";
/// A wait does not count the time in which the machine is suspended, so the guard reads the clock this often.
const WAIT_MS_MAX: u64 = 100;
/// How often the guard looks for orphans after the first process has ended. Before the first look, a signal to the whole
/// process group has time to arrive as an order.
const LOOK_MS: u64 = 100;
const EVENTS_MAX: usize = 16;

/// The guard, as `coordinator lock` sees it. When this is dropped, the guard stops the command.
pub(super) struct GuardProcess {
    process: tokio::process::Child,
    orders: pipe::Sender,
    report: Lines<tokio::io::BufReader<pipe::Receiver>>,
}

impl GuardProcess {
    /// Starts a guard, which waits for [`Order::Start`].
    pub(super) fn start(command: &[OsString]) -> io::Result<Self> {
        // If the guard is killed, this process must find the command.
        descendants::adopt_orphans();
        let (read_orders, orders) = io::pipe()?;
        let (report, write_report) = io::pipe()?;
        let inherited = [OwnedFd::from(read_orders), OwnedFd::from(write_report)];
        for descriptor in &inherited {
            fcntl(descriptor, FcntlArg::F_SETFD(FdFlag::empty()))?;
        }
        let mut guard = own_executable()?;
        guard.arg("--guard").args(inherited.iter().map(|descriptor| descriptor.as_raw_fd().to_string()));
        Ok(Self {
            process: tokio::process::Command::from(guard).arg("--").args(command).spawn()?,
            orders: pipe::Sender::from_owned_fd(orders.into())?,
            report: tokio::io::BufReader::new(pipe::Receiver::from_owned_fd(report.into())?).lines(),
        })
    }

    pub(super) async fn send(&mut self, order: Order) {
        self.resume();
        // A guard that has ended shows in `report`.
        let _ = self.orders.write_all(line(&order).as_bytes()).await;
    }

    /// Waits until the command has ended. Returns `None` if the guard has ended first. Cancel-safe.
    pub(super) async fn report(&mut self) -> Option<Report> {
        serde_json::from_str(&self.report.next_line().await.ok()??).ok()
    }

    /// Continues the guard. Until the command begins, the guard is suspended with the caller's process group, and it may
    /// have missed the signal that continued this process.
    fn resume(&self) {
        if let Some(guard) = self.process.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)) {
            let _ = kill_process(guard, Signal::CONT);
        }
    }
}

impl Drop for GuardProcess {
    fn drop(&mut self) {
        self.resume();
    }
}

/// Begins a command line for one of the hidden roles of `coordinator lock`.
fn own_executable() -> io::Result<Command> {
    // This name stays valid if the executable is replaced while the guard waits for the lock.
    let path = if cfg!(target_os = "linux") { "/proc/self/exe".into() } else { std::env::current_exe()? };
    let mut command = Command::new(path);
    command.arg0("coordinator").args(["lock", "guarded", "--config", ""]);
    Ok(command)
}

enum Event {
    Order(Order),
    /// `coordinator lock` has ended.
    Abandoned,
    Exited(WaitStatus),
    /// The command and all its descendants have ended.
    AllExited,
}

/// Runs the guard. `pipes` are the descriptors for its orders and its report.
pub(super) fn run(pipes: &[RawFd], command: &[OsString]) -> io::Result<ExitCode> {
    let [orders, report] = *pipes else { return Err(io::ErrorKind::InvalidInput.into()) };
    let orders = BufReader::new(reopen(orders, File::options().read(true))?).lines();
    let mut orders = orders.map_while(|line| serde_json::from_str::<Order>(&line.ok()?).ok());
    let mut report = reopen(report, File::options().write(true))?;
    descendants::adopt_orphans();
    // A service manager signals every process of a service, and the guard must outlive the command.
    signals::block_those_passed_on()?;
    let Some(Order::Start { number, lease }) = orders.next() else { return Ok(ExitCode::SUCCESS) };

    let (events, queue) = sync_channel(EVENTS_MAX);
    let order_events = events.clone();
    thread::spawn(move || {
        orders.map(Event::Order).chain([Event::Abandoned]).try_for_each(|event| order_events.send(event))
    });
    let ending = match start(command, number, lease) {
        Ok(Some(child)) => {
            thread::spawn(move || reap(child, &events));
            watch(child, &queue, lease)
        }
        Ok(None) => Report::Stopped,
        Err(error) => Report::NotStarted(error.to_string()),
    };
    // Nobody reads it if `coordinator lock` has ended.
    let _ = report.write_all(line(&ending).as_bytes());
    Ok(ExitCode::SUCCESS)
}

/// Takes an inherited descriptor, so that the command does not inherit it in turn.
fn reopen(descriptor: RawFd, options: &std::fs::OpenOptions) -> io::Result<File> {
    let file = options.open(format!("/dev/fd/{descriptor}"))?;
    nix::unistd::close(descriptor)?;
    Ok(file)
}

/// Starts the command in the caller's process group, and moves the guard to a new session. Returns `None` if the lease
/// has run out before the command could begin.
fn start(command: &[OsString], number: u64, lease: Lease) -> io::Result<Option<Pid>> {
    let (read_permit, mut permit) = io::pipe()?;
    fcntl(&read_permit, FcntlArg::F_SETFD(FdFlag::empty()))?;
    let mut tied = own_executable()?;
    tied.args(["--tied-to", &read_permit.as_raw_fd().to_string(), "--"]).args(command);
    tied.env(NUMBER_VARIABLE, number.to_string());
    // No process can join a group of another session, so the child must exist before the guard leaves.
    let mut child = tied.spawn()?;
    setsid()?;
    // Up to here, the guard may have been suspended with the caller's group.
    if clock::now_ms() >= lease.terminate_at_ms {
        child.kill()?;
        child.wait()?;
        return Ok(None);
    }
    write!(permit, "{}", std::process::id())?;
    Ok(Some(Pid::from_child(&child)))
}

/// Becomes the command, once the guard has written its process id to the pipe `permit`. On Linux, the command is killed
/// when the guard is. Returns only if the command cannot be run, and then with the code that a shell gives.
pub(super) fn become_command(permit: RawFd, command: &[OsString]) -> io::Result<ExitCode> {
    let (program, arguments) = command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
    let guard = io::read_to_string(reopen(permit, File::options().read(true))?)?;
    if guard.parse() != Ok(getppid().as_raw()) {
        return Err(io::Error::other("the guard has ended"));
    }
    signals::unblock_all()?;
    let error = Command::new(program).args(arguments).exec();
    eprintln!("error: cannot run `{}`: {error}", program.display());
    Ok(ExitCode::from(if error.kind() == io::ErrorKind::NotFound { 127 } else { 126 }))
}

/// Waits for the command, and for every orphan that the guard adopts.
fn reap(child: Pid, events: &SyncSender<Event>) {
    loop {
        match wait(WaitOptions::empty()) {
            Ok(Some((id, status))) if id == child => drop(events.send(Event::Exited(status))),
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(_) => return drop(events.send(Event::AllExited)),
        }
    }
}

/// Returns the next event, or `None` once the deadline has passed.
fn next_before(queue: &Receiver<Event>, deadline_ms: u64) -> Option<Event> {
    loop {
        let left_ms = deadline_ms.checked_sub(clock::now_ms()).filter(|left_ms| *left_ms > 0)?;
        match queue.recv_timeout(Duration::from_millis(left_ms.min(WAIT_MS_MAX))) {
            Ok(event) => return Some(event),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return None,
        }
    }
}

fn watch(child: Pid, queue: &Receiver<Event>, mut lease: Lease) -> Report {
    let mut relay = SignalRelay::new(child);
    let mut exit = None;
    let mut look_ms = u64::MAX;
    loop {
        let event = next_before(queue, lease.terminate_at_ms.min(look_ms));
        // An event that arrives after the lease may have happened after it.
        if clock::now_ms() >= lease.terminate_at_ms {
            break;
        }
        match (event, exit) {
            (Some(Event::Order(Order::Renew(renewed) | Order::Start { lease: renewed, .. })), _) => {
                lease = renewed;
            }
            (Some(Event::Order(Order::Signal(received))), _) => relay.pass_on(received),
            (Some(Event::Exited(status)), _) => {
                relay.note_exit(status);
                exit = Some(status);
                look_ms = clock::now_ms() + LOOK_MS;
            }
            (Some(Event::AllExited), Some(status)) => return report_of(status),
            (None, Some(_)) if relay.is_stopping() => {
                relay.ask_orphans();
                look_ms = clock::now_ms() + LOOK_MS;
            }
            // A command that has ended by itself may leave a service running. One that has crashed leaves unfinished work.
            (None, Some(status)) => {
                return if status.exited() || stop(queue, lease) {
                    report_of(status)
                } else {
                    Report::Unstoppable
                };
            }
            (Some(Event::Order(Order::Stop) | Event::Abandoned | Event::AllExited) | None, _) => break,
        }
    }
    if stop(queue, lease) { Report::Stopped } else { Report::Unstoppable }
}

fn report_of(status: WaitStatus) -> Report {
    let code = status.exit_status().and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX);
    status.terminating_signal().map_or(Report::Exited(code), Report::Signalled)
}

/// Asks all descendants to end, and kills those that are left after their notice or at the end of the lease. Returns
/// whether all have ended.
fn stop(queue: &Receiver<Event>, lease: Lease) -> bool {
    let deadline_ms = lease.kill_at_ms.min(clock::now_ms() + lease.notice_ms());
    if clock::now_ms() < deadline_ms && descendants::signal_all(Signal::TERM) {
        // A process that Ctrl-Z has suspended could not act on the signal.
        descendants::signal_all(Signal::CONT);
        while next_before(queue, deadline_ms).is_some_and(|event| !matches!(event, Event::AllExited)) {}
    }
    descendants::kill_all()
}
