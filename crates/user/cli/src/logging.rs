//! Validates the log filter and sets up logging to standard error, as text or JSON.

mod history;

use std::{
    io::{self, Write},
    sync::OnceLock,
};

use tracing_subscriber::{EnvFilter, filter::LevelFilter};

/// The valid log targets: the project's crates and the dependencies that log.
const LOG_TARGETS: [&str; 28] = [
    "coordinator",
    "worker",
    "client",
    "gpu",
    "transport",
    "arithmetic",
    "digits",
    "evaluator",
    "screening",
    "compute",
    "wire",
    "expression",
    "job",
    "record",
    "vote",
    "ledger",
    "cli",
    "user_files",
    "simulator",
    "group",
    "openraft",
    "quinn",
    "quinn_proto",
    "quinn_udp",
    "wgpu_core",
    "wgpu_hal",
    "naga",
    "gpu_allocator",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum LogFormat {
    /// Lines for people to read
    Human,
    /// One JSON object on each line
    Json,
}

/// Validates and normalizes a log filter.
pub(crate) fn parse_filter(text: &str) -> Result<String, String> {
    let reason = |error| format!("it is not a log filter ({error}); write `warn`, `info` or `worker=debug`");
    // Span selectors contain their own commas and symbols, so do not split them.
    let filter = if text.contains('[') {
        text.to_owned()
    } else {
        text.split(',').map(parse_directive).collect::<Result<Vec<_>, _>>()?.join(",")
    };
    EnvFilter::try_new(&filter).map_err(reason)?;
    Ok(filter)
}

/// Parses `level`, `target` or `target=level`. Rejects an unknown target, which `EnvFilter` would accept and
/// which would hide all logs.
fn parse_directive(text: &str) -> Result<String, String> {
    let level = |text: &str| {
        let text = text.trim();
        if text.eq_ignore_ascii_case("warning") { "warn".to_owned() } else { text.to_owned() }
    };
    let (target, directive) = match text.split_once('=') {
        Some((target, text)) => (target.trim(), format!("{}={}", target.trim(), level(text))),
        None if level(text).parse::<LevelFilter>().is_ok() => return Ok(level(text)),
        None => (text.trim(), text.trim().to_owned()),
    };
    let package = target.split("::").next().unwrap_or_default();
    if LOG_TARGETS.iter().chain(&history::RETIRED_TARGETS).any(|known| known.starts_with(package)) {
        return Ok(directive);
    }
    Err(format!(
        "`{target}` is not a log level or target; levels are off, error, warn, info, debug and trace, and \
         targets are {}",
        LOG_TARGETS.join(", ")
    ))
}

/// Builds the filter from a text that [`parse_filter`] has validated.
fn env_filter(filter: &str) -> EnvFilter {
    // openraft is silenced by default: it logs every step and treats an absent peer as an error. Its callers report
    // real failures. quinn_udp is too: it warns on each new socket whose packets a firewall rejects.
    EnvFilter::new(format!("openraft=off,quinn_udp=off,{}", history::with_moved_modules(filter)))
}

/// Writes each event to standard error, with its direction marks made visible. Events quote the names of workers.
struct LogWriter;

impl Write for LogWriter {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(event);
        crate::console::write_log(&crate::output::with_visible_marks(&text));
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

static FLAGS: OnceLock<Vec<String>> = OnceLock::new();

/// Returns the flags with which a child process logs as this one does.
pub fn log_flags() -> &'static [String] {
    FLAGS.get().map_or(&[], Vec::as_slice)
}

pub(crate) fn start(filter: &str, format: LogFormat) {
    let format_name = if format == LogFormat::Json { "json" } else { "human" };
    FLAGS.get_or_init(|| vec![format!("--log={filter}"), format!("--log-format={format_name}")]);
    crate::console::use_json(format == LogFormat::Json);
    let filter = env_filter(filter);
    let logs = tracing_subscriber::fmt().with_env_filter(filter).with_writer(|| LogWriter);
    let has_colours = crate::output::takes_ansi_codes(&io::stderr());
    // The subscriber would print its own errors directly, which may block or panic.
    let logs = logs.with_ansi(has_colours).log_internal_errors(false);
    // A second call in the same process has no effect.
    let _ = match format {
        LogFormat::Human => logs.with_target(false).try_init(),
        LogFormat::Json => logs.json().try_init(),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_are_normalized_and_unknown_targets_are_refused() {
        for (text, filter) in [
            ("warning", "warn"),
            ("WARN", "WARN"),
            ("info, worker=Warning", "info,worker=warn"),
            ("worker", "worker"),
            ("client=debug,gpu::engine=debug", "client=debug,gpu::engine=debug"),
            ("coordinator::server=debug,quinn=off", "coordinator::server=debug,quinn=off"),
            ("[vote{job=1}]=debug", "[vote{job=1}]=debug"),
        ] {
            assert_eq!(parse_filter(text).as_deref(), Ok(filter));
        }
        for text in ["warnings", "verbose", "wroker=debug"] {
            let word = text.split('=').next().unwrap_or_default();
            let message = parse_filter(text).expect_err(text);
            assert!(
                message.contains(&format!("`{word}` is not a log level")) && message.contains("coordinator"),
                "{message}"
            );
        }
        assert!(parse_filter("worker=loud").expect_err("no level").contains("not a log filter"));
    }

    /// Returns which of these targets a filter selects at the level `debug`.
    macro_rules! selected {
        ($filter:expr, $($target:literal),+) => {{
            let filter = env_filter(&parse_filter($filter).expect($filter));
            let subscriber = tracing_subscriber::fmt().with_env_filter(filter).finish();
            tracing::subscriber::with_default(subscriber, || {
                [$(tracing::enabled!(target: $target, tracing::Level::DEBUG)),+]
            })
        }};
    }

    #[test]
    fn the_earlier_path_of_a_module_selects_its_lines() {
        for (filter, expected) in [
            ("info", [false, false, false, false]),
            ("coordinator=debug", [true, true, true, false]),
            ("coordinator", [true, true, true, false]),
            ("coordinator::ledger=debug", [false, true, true, false]),
            ("coordinator::server=debug", [true, false, false, false]),
            ("coordinator::ledger::synced=debug", [false, true, false, false]),
            ("coordinator::ledger::state_snapshot=debug", [false, false, true, false]),
            ("coordinator=warn,coordinator::ledger::applied=debug", [false, false, true, false]),
            ("coordinator::ledger::sy=debug", [false, true, false, false]),
            ("coordinator::ledger=off,coordinator=debug", [true, false, false, false]),
            ("debug,coordinator::ledger::synced=warn,coordinator=debug", [true, false, true, true]),
            ("coordinator=debug,ledger=warn", [true, false, false, false]),
            ("coordinator=warn,ledger::disk=debug", [false, true, false, false]),
            ("program=debug", [false, false, false, true]),
            ("raft_log=debug,chunked_wal=trace", [false, false, false, false]),
        ] {
            let found = selected!(
                filter,
                "coordinator::server::core",
                "ledger::disk::synced",
                "ledger::state_snapshot",
                "user_files::job_file"
            );
            assert_eq!(found, expected, "{filter}");
        }
        assert_eq!(selected!("program::start=debug", "cli::start", "cli::exit"), [true, false]);
    }

    #[test]
    fn a_module_that_moved_into_another_is_selected_apart_from_it() {
        for (filter, expected) in [
            ("worker=debug", [true, true]),
            ("worker::pieces=debug", [true, false]),
            ("worker::peers=debug", [false, true]),
            ("worker::pieces::peers=debug", [false, true]),
            ("debug,worker::pieces=off", [false, true]),
            ("worker=debug,worker::pieces=warn", [false, true]),
            ("worker::peers=debug,worker::pieces=warn", [false, true]),
        ] {
            assert_eq!(selected!(filter, "worker::pieces", "worker::pieces::sharing"), expected, "{filter}");
        }
    }

    #[test]
    fn a_span_selector_follows_its_module() {
        let extended = history::with_moved_modules("coordinator::ledger::synced[open{path=a}]=debug");
        assert!(
            extended.split(',').any(|item| item == "ledger::disk::synced[open{path=a}]=debug"),
            "{extended}"
        );
    }

    #[test]
    fn a_filter_for_the_worker_selects_its_screening() {
        for filter in ["worker=debug", "worker::screening=debug", "screening=debug"] {
            assert_eq!(selected!(filter, "screening::run::processor", "gpu"), [true, false], "{filter}");
        }
    }
}
