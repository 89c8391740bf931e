//! Provides print macros that tolerate a closed pipe. If the reader exits early, as `head` does, the standard
//! macros panic, whereas these let the command finish with its own exit code.
//! `#[macro_use] extern crate cli` shadows the standard macros with them.
//!
//! The macros also make the marks visible that change the direction of text, since much of what they print is users' text.

use std::{
    borrow::Cow,
    fmt,
    io::{self, IsTerminal as _, Write as _},
    process::ExitCode,
    sync::OnceLock,
};

use crate::{console, exit, secret};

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
    if console::is_node() {
        return console::write_node_output(&with_visible_marks(&text.to_string()));
    }
    console::before_result();
    let mut out = VisibleMarks { out: io::stdout().lock(), result: Ok(()) };
    if is_open() && fmt::write(&mut out, text).is_err() {
        record_write(out.result);
    }
}

/// Prints a line of data that a script may read. It stays as it is, unless standard output is a terminal.
pub fn print_data(line: &str) {
    if io::stdout().is_terminal() {
        crate::println!("{line}");
    } else if is_open() {
        console::before_result();
        record_write(writeln!(io::stdout(), "{line}"));
    }
}

/// Returns whether `sign` changes the direction of the text around it.
fn is_direction_mark(sign: char) -> bool {
    matches!(sign, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Writes each direction mark as an escape such as `\u202e`. In a string of JSON or TOML, the escape means the same.
#[must_use]
pub fn with_visible_marks(text: &str) -> Cow<'_, str> {
    if text.is_ascii() || !text.contains(is_direction_mark) {
        return Cow::Borrowed(text);
    }
    let escaped = |sign: char| format!("\\u{:04x}", u32::from(sign));
    text.chars().map(|sign| if is_direction_mark(sign) { escaped(sign) } else { sign.into() }).collect()
}

/// Writes text as [`with_visible_marks`] does, and keeps the error.
struct VisibleMarks {
    out: io::StdoutLock<'static>,
    result: io::Result<()>,
}

impl fmt::Write for VisibleMarks {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.result = self.out.write_all(with_visible_marks(text).as_bytes());
        if self.result.is_ok() { Ok(()) } else { Err(fmt::Error) }
    }
}

/// Implements the `eprintln!` macro.
pub fn tell(text: fmt::Arguments<'_>) {
    let line = format!("{text}\n");
    console::write_message(&with_visible_marks(&secret::redact(&line)));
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

/// Flushes both streams and returns `code`, or [`exit::FILES`] if a write failed other than by a closed
/// pipe.
pub fn finish(code: ExitCode) -> ExitCode {
    if !console::is_node() {
        record_write(io::stdout().flush());
    }
    console::finish();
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
