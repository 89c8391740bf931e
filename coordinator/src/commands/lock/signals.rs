//! Receives SIGINT and SIGTERM for `coordinator lock`.
//!
//! The signals are blocked and read, and get no handler. So the process learns who has sent them, can still die of one, and
//! the command inherits the caller's choice to ignore one.

use std::{io, process::ExitCode, thread};

use nix::sys::signal::{SigSet, Signal, raise};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

const QUEUED_SIGNALS_MAX: usize = 8;

/// SIGINT or SIGTERM.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct ReceivedSignal {
    pub(super) is_interrupt: bool,
    /// The terminal sends Ctrl-C to the whole process group, and so also to the command.
    pub(super) is_from_terminal: bool,
}

impl ReceivedSignal {
    pub(super) fn number(self) -> i32 {
        (if self.is_interrupt { Signal::SIGINT } else { Signal::SIGTERM }) as i32
    }
}

/// Starts to receive the signals. Call this before any other thread is started, because threads inherit what is blocked.
pub(super) fn receive() -> io::Result<mpsc::Receiver<ReceivedSignal>> {
    let signals = Signal::SIGINT | Signal::SIGTERM;
    signals.thread_block()?;
    let mut next = reader_of(signals)?;
    let (sender, received) = mpsc::channel(QUEUED_SIGNALS_MAX);
    thread::spawn(move || while next().is_some_and(|signal| sender.blocking_send(signal).is_ok()) {});
    Ok(received)
}

#[cfg(target_os = "linux")]
fn reader_of(signals: SigSet) -> io::Result<impl FnMut() -> Option<ReceivedSignal>> {
    use nix::sys::signalfd::{SfdFlags, SignalFd};
    let descriptor = SignalFd::with_flags(&signals, SfdFlags::SFD_CLOEXEC)?;
    Ok(move || {
        let signal = descriptor.read_signal().ok()??;
        Some(ReceivedSignal {
            is_interrupt: signal.ssi_signo == Signal::SIGINT as u32,
            is_from_terminal: signal.ssi_code == nix::libc::SI_KERNEL,
        })
    })
}

/// The sender is not known here, so SIGINT counts as Ctrl-C while this process group has the terminal.
#[cfg(not(target_os = "linux"))]
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Linux")]
fn reader_of(signals: SigSet) -> io::Result<impl FnMut() -> Option<ReceivedSignal>> {
    use nix::unistd::{getpgrp, tcgetpgrp};
    Ok(move || {
        let is_interrupt = signals.wait().ok()? == Signal::SIGINT;
        let has_terminal =
            std::fs::File::open("/dev/tty").is_ok_and(|terminal| tcgetpgrp(terminal) == Ok(getpgrp()));
        Some(ReceivedSignal { is_interrupt, is_from_terminal: is_interrupt && has_terminal })
    })
}

pub(super) fn block_all_requests_to_end() -> io::Result<()> {
    Ok((Signal::SIGINT | Signal::SIGTERM | Signal::SIGHUP | Signal::SIGQUIT).thread_block()?)
}

pub(super) fn unblock_all() -> io::Result<()> {
    Ok(SigSet::empty().thread_set_mask()?)
}

/// Returns the code that a shell gives for a signal. For SIGINT it first tries to die of that, because a shell goes on with
/// its script after a command that has only exited.
pub(super) fn exit_by(number: i32) -> ExitCode {
    if number == Signal::SIGINT as i32 {
        let _ = raise(Signal::SIGINT).and_then(|()| SigSet::from(Signal::SIGINT).thread_unblock());
    }
    ExitCode::from(u8::try_from(128 + number).unwrap_or(u8::MAX))
}
