//! Receives the signals that `coordinator lock` passes on to its command.
//!
//! The signals are blocked and read, and get no handler. So the process learns who has sent them, can still die of one, and
//! the command inherits the caller's choice to ignore one.

use std::{io, process::ExitCode, thread};

use nix::sys::signal::{SigSet, Signal, raise};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use super::descendants;

const QUEUED_SIGNALS_MAX: usize = 8;
const PASSED_ON: [Signal; 6] =
    [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT, Signal::SIGUSR1, Signal::SIGUSR2];

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct ReceivedSignal {
    pub(super) number: i32,
    /// The terminal sends Ctrl-C to the whole process group, and so also to the command.
    pub(super) is_from_terminal: bool,
}

pub(super) fn is_passed_on(number: i32) -> bool {
    PASSED_ON.iter().any(|signal| *signal as i32 == number)
}

/// Returns whether a key of the terminal sends this signal.
pub(super) fn has_key(number: i32) -> bool {
    number == Signal::SIGINT as i32 || number == Signal::SIGQUIT as i32
}

/// Starts to receive the signals. Call this before any other thread is started, because threads inherit what is blocked.
pub(super) fn receive() -> io::Result<mpsc::Receiver<ReceivedSignal>> {
    // Linux queues a blocked signal even if it is ignored, so a hang-up would end a waiter under `nohup`.
    let own = descendants::own_process();
    let is_wanted = |signal: &Signal| {
        matches!(signal, Signal::SIGINT | Signal::SIGTERM)
            || own.is_none_or(|own| !own.ignores(*signal as i32))
    };
    let signals: SigSet = PASSED_ON.into_iter().filter(is_wanted).collect();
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
        let number = signal.ssi_signo.cast_signed();
        Some(ReceivedSignal {
            number,
            is_from_terminal: has_key(number) && signal.ssi_code == nix::libc::SI_KERNEL,
        })
    })
}

/// The sender is not known here, so SIGINT counts as Ctrl-C while this process group has the terminal.
#[cfg(not(target_os = "linux"))]
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Linux")]
fn reader_of(signals: SigSet) -> io::Result<impl FnMut() -> Option<ReceivedSignal>> {
    use nix::unistd::{getpgrp, tcgetpgrp};
    Ok(move || {
        let number = signals.wait().ok()? as i32;
        let has_terminal =
            std::fs::File::open("/dev/tty").is_ok_and(|terminal| tcgetpgrp(terminal) == Ok(getpgrp()));
        Some(ReceivedSignal { number, is_from_terminal: has_key(number) && has_terminal })
    })
}

pub(super) fn block_those_passed_on() -> io::Result<()> {
    Ok(SigSet::from_iter(PASSED_ON).thread_block()?)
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
