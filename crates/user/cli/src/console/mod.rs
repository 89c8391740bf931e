//! Keeps a console that takes no output from stopping the process.
//!
//! The *console* is whatever the standard streams lead to: a terminal, a pipe or a file. A process writes to it directly
//! until it calls [`decouple`]. From then on its text waits in a bounded queue, which a thread writes. Each stream has its
//! own queue and thread, unless both lead to the same place, where the order of their lines matters.

mod notice;
mod queue;
mod relay;

use std::{
    backtrace::{Backtrace, BacktraceStatus},
    io::{self, Write},
    panic::{self, PanicHookInfo},
    process::Stdio,
    sync::{Arc, OnceLock},
    thread,
};

pub(crate) use notice::use_json;
use queue::{Importance, OutputQueue};
use relay::ChildRelay;

const STACK_BYTES: usize = 256 << 10;

static CONSOLE: OnceLock<Console> = OnceLock::new();

/// What a process does while its console takes no output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsoleUse {
    /// It never waits, and may lose any line. This is for a process on which a cluster relies.
    Node,
    /// It computes on, and may lose log lines. It waits to print its results, and before it exits.
    Command,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StandardStream {
    Output,
    Error,
}

struct Console {
    usage: ConsoleUse,
    has_one_destination: bool,
    errors: Arc<OutputQueue>,
    /// Only a node has this queue, and only if its streams lead to different places.
    output: Option<Arc<OutputQueue>>,
    /// Indexed by [`StandardStream`]. A relay holds `None` if it could not start.
    relays: [OnceLock<Option<ChildRelay>>; 2],
}

impl Console {
    fn start(usage: ConsoleUse) -> io::Result<Self> {
        let has_one_destination = system::streams::have_one_destination();
        let errors = start_queue(io::stderr(), |lines| notice::lost(lines, "the log"))?;
        let mut output = None;
        if usage == ConsoleUse::Node && !has_one_destination {
            let log = Arc::clone(&errors);
            output = Some(start_queue(io::stdout(), move |lines| {
                log.push(notice::lost(lines, "standard output").as_bytes(), Importance::Log);
                String::new()
            })?);
        }
        Ok(Self { usage, has_one_destination, errors, output, relays: Default::default() })
    }

    fn queue(&self, stream: StandardStream) -> &OutputQueue {
        self.output.as_ref().filter(|_| stream == StandardStream::Output).unwrap_or(&self.errors)
    }
}

fn start_queue(
    stream: impl Write + Send + 'static,
    notice: impl Fn(usize) -> String + Send + 'static,
) -> io::Result<Arc<OutputQueue>> {
    let queue = Arc::new(OutputQueue::new());
    let written = Arc::clone(&queue);
    thread::Builder::new().name("console".to_owned()).stack_size(STACK_BYTES).spawn(move || {
        system::streams::write_without_signals();
        written.write_to(stream, notice)
    })?;
    Ok(queue)
}

/// Starts the threads that write to the console. If the system refuses a thread, the process goes on writing directly.
/// The process must end with [`crate::output::finish`].
pub fn decouple(usage: ConsoleUse) {
    if let Ok(console) = Console::start(usage)
        && CONSOLE.set(console).is_ok()
    {
        panic::set_hook(Box::new(report_panic));
    }
}

/// Replaces the standard hook, which writes directly.
fn report_panic(info: &PanicHookInfo<'_>) {
    let thread = thread::current();
    let name = thread.name().unwrap_or("<unnamed>");
    let backtrace = Backtrace::capture();
    let frames = match backtrace.status() {
        BacktraceStatus::Captured => format!("stack backtrace:\n{backtrace}"),
        _ => "note: run with `RUST_BACKTRACE=1` environment variable to display a backtrace\n".to_owned(),
    };
    write_message(&format!("\nthread '{name}' {info}\n{frames}"));
    if name == "main" {
        finish();
    }
}

/// Returns the stream for a child that cannot protect itself, such as one that runs a driver. Its lines count as log lines.
pub fn for_child(stream: StandardStream) -> Stdio {
    let relayed = CONSOLE.get().and_then(|console| {
        let start = || ChildRelay::start(move |line| console.queue(stream).push(line, Importance::Log)).ok();
        console.relays[stream as usize].get_or_init(start).as_ref()?.pipe().ok()
    });
    match (relayed, stream) {
        (Some(pipe), _) => pipe.into(),
        (None, StandardStream::Output) => io::stdout().into(),
        (None, StandardStream::Error) => io::stderr().into(),
    }
}

/// Returns whether standard error is slow to take earlier text. A display of progress then skips its frames.
pub fn is_behind() -> bool {
    CONSOLE.get().is_some_and(|console| console.errors.is_behind())
}

/// Writes text to standard error as it is, and ignores a failure.
pub fn write_message(text: &str) {
    write_error(text, if is_node() { Importance::Message } else { Importance::Essential });
}

pub(crate) fn write_log(text: &str) {
    write_error(text, Importance::Log);
}

fn write_error(text: &str, importance: Importance) {
    match CONSOLE.get() {
        Some(console) => console.errors.push(text.as_bytes(), importance),
        None => drop(io::stderr().write_all(text.as_bytes())),
    }
}

/// Returns whether standard output belongs to a thread, and must be written with [`write_node_output`].
pub(crate) fn is_node() -> bool {
    CONSOLE.get().is_some_and(|console| console.usage == ConsoleUse::Node)
}

pub(crate) fn write_node_output(text: &str) {
    if let Some(console) = CONSOLE.get() {
        console.queue(StandardStream::Output).push(text.as_bytes(), Importance::Message);
    }
}

/// Waits for the queued text that must appear before a command's next result.
pub(crate) fn before_result() {
    if let Some(console) = CONSOLE.get().filter(|console| console.has_one_destination) {
        console.errors.flush();
    }
}

/// Waits for the queued text. A node waits only within a bound.
pub(crate) fn finish() {
    let Some(console) = CONSOLE.get() else { return };
    console.relays.iter().filter_map(|relay| relay.get()?.as_ref()).for_each(ChildRelay::catch_up);
    for queue in console.output.iter().chain([&console.errors]) {
        match console.usage {
            ConsoleUse::Node => queue.flush_before_exit(),
            ConsoleUse::Command => queue.flush(),
        }
    }
}
