//! Provides print macros that tolerate a closed pipe. If the reader exits early, as `head` does, the standard
//! macros panic, whereas these let the command finish with its own exit code.
//! `#[macro_use] extern crate cli` shadows the standard macros with them.

use std::{
    fmt,
    io::{self, Write as _},
    process::ExitCode,
    sync::OnceLock,
};

use crate::{exit, secret};

/// Set when a write to standard output first fails. Later output is discarded.
static FAILURE: OnceLock<StdoutFailure> = OnceLock::new();

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StdoutFailure {
    /// The reader closed the pipe.
    BrokenPipe,
    /// Any other error, such as a full disk.
    Other,
}

/// Like `std::print!`, but does not panic if the write fails.
#[macro_export]
macro_rules! print {
    ($($text:tt)*) => { $crate::output::print(::std::format_args!($($text)*)) };
}

/// Like `std::println!`, but does not panic if the write fails.
#[macro_export]
macro_rules! println {
    () => { $crate::print!("\n") };
    ($($text:tt)*) => { $crate::print!("{}\n", ::std::format_args!($($text)*)) };
}

/// Prints a line to standard error with tokens redacted. Ignores write errors.
#[macro_export]
macro_rules! eprintln {
    ($($text:tt)*) => { $crate::output::tell(::std::format_args!($($text)*)) };
}

/// Implements the `print!` and `println!` macros.
pub fn print(text: fmt::Arguments<'_>) {
    if is_open() {
        record_write(io::stdout().write_fmt(text));
    }
}

/// Implements the `eprintln!` macro.
pub fn tell(text: fmt::Arguments<'_>) {
    let line = format!("{text}\n");
    let _ = io::stderr().write_all(secret::redact(&line).as_bytes());
}

/// Returns whether standard output still accepts output. A command that prints indefinitely must check this
/// and stop.
pub fn is_open() -> bool {
    FAILURE.get().is_none()
}

/// Returns whether the stream is a terminal that heeds ANSI's codes. A console of Windows is told to.
pub fn takes_ansi_codes(stream: &impl io::IsTerminal) -> bool {
    stream.is_terminal() && anstyle_query::windows::enable_ansi_colors().unwrap_or(true)
}

/// Flushes standard output and returns `code`, or [`exit::FILES`] if a write failed other than by a closed
/// pipe.
pub fn finish(code: ExitCode) -> ExitCode {
    record_write(io::stdout().flush());
    if FAILURE.get() == Some(&StdoutFailure::Other) { ExitCode::from(exit::FILES) } else { code }
}

/// Records the first failed write, and reports it unless the cause is a closed pipe.
pub fn record_write(printed: io::Result<()>) {
    let Err(error) = printed else { return };
    let failure = if error.kind() == io::ErrorKind::BrokenPipe {
        StdoutFailure::BrokenPipe
    } else {
        StdoutFailure::Other
    };
    if FAILURE.set(failure).is_ok() && failure == StdoutFailure::Other {
        crate::eprintln!("error: cannot write to standard output: {error}; what was printed is incomplete");
    }
}
