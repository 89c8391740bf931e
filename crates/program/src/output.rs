//! Provides print macros that tolerate a closed pipe. If the reader exits early, as `head` does, the standard
//! macros panic, whereas these let the command finish with its own exit code.
//! `#[macro_use] extern crate program` shadows the standard macros with them.

use std::{
    fmt,
    io::{self, Write as _},
    process::ExitCode,
    sync::OnceLock,
};

use crate::{exit, secret};

/// Set when a write to standard output first fails. Later output is discarded.
static ENDED: OnceLock<Ended> = OnceLock::new();

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ended {
    /// The reader closed the pipe.
    Unread,
    /// Any other error, such as a full disk.
    Failed,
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
    if is_read() {
        note(io::stdout().write_fmt(text));
    }
}

/// Implements the `eprintln!` macro.
pub fn tell(text: fmt::Arguments<'_>) {
    let line = format!("{text}\n");
    let _ = io::stderr().write_all(secret::hidden(&line).as_bytes());
}

/// Returns whether standard output still accepts output. A command that prints indefinitely must check this
/// and stop.
pub fn is_read() -> bool {
    ENDED.get().is_none()
}

/// Flushes standard output and returns `code`, or [`exit::FILES`] if a write failed other than by a closed
/// pipe.
pub fn finish(code: ExitCode) -> ExitCode {
    note(io::stdout().flush());
    if ENDED.get() == Some(&Ended::Failed) { ExitCode::from(exit::FILES) } else { code }
}

/// Records the first failed write, and reports it unless the cause is a closed pipe.
pub fn note(printed: io::Result<()>) {
    let Err(error) = printed else { return };
    let why = if error.kind() == io::ErrorKind::BrokenPipe { Ended::Unread } else { Ended::Failed };
    if ENDED.set(why).is_ok() && why == Ended::Failed {
        crate::eprintln!("error: cannot write to standard output: {error}; what was printed is incomplete");
    }
}
