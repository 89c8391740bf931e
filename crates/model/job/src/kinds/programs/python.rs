//! Defines what the launcher in Python's runtime and a job agree on: the runtime's files, and the lines that the
//! run of a function writes. Also tells a script from other files.

use std::collections::BTreeMap;

use serde::Deserialize;
use toml::de::DeTable;

/// The file of the runtime that has the interpreter.
pub const INTERPRETER_FILE: &str = "python.wasm";
/// The file of the runtime that has the standard library.
pub const LIBRARY_FILE: &str = "python.zip";

/// The output file in which a run that the Python client has submitted says what a local call would have done
/// otherwise. Most runs leave none.
pub(super) const EFFECTS_FILE: &str = "quorate-effects.json";

/// The exit code of a script that does not compile, or raises an exception that nothing catches.
pub(super) const EXCEPTION_EXIT_CODE: u32 = 1;

/// A text without a file extension is a script if one of this many first lines is surely Python.
const LINES_EXAMINED: usize = 200;

/// Returns whether the file at `path` is a script, by its name.
#[must_use]
pub fn is_script(path: &str) -> bool {
    path.rsplit_once('.').is_some_and(|(_, extension)| extension.eq_ignore_ascii_case("py"))
}

/// Returns whether `text` has a line that only Python has, and is no job file, not even a faulty one.
pub(super) fn looks_like_script(text: &str) -> bool {
    let is_python = |line: &str| {
        ["import ", "def "].iter().any(|start| line.starts_with(start))
            || line.starts_with("from ") && line.contains(" import ")
    };
    let names_kind =
        |line: &str| line.strip_prefix("kind").is_some_and(|rest| rest.trim_start().starts_with('='));
    let mut lines = text.lines().take(LINES_EXAMINED).map(str::trim_start);
    let names_python =
        lines.clone().next().is_some_and(|line| line.starts_with("#!/") && line.contains("python"));
    (names_python || lines.clone().any(is_python)) && !lines.any(names_kind) && DeTable::parse(text).is_err()
}

/// The exception that ended the run of a function.
#[derive(Debug, Deserialize)]
pub(super) struct RaisedException {
    /// The index of the call within the run, or `None` if the script failed as it was loaded.
    pub(super) call: Option<u64>,
    /// The call's input, as Python shows it.
    pub(super) input: Option<String>,
    /// The exception's type and message.
    pub(super) error: String,
}

impl RaisedException {
    /// Reads the last line of a run's output.
    pub(super) fn of(output: &[u8]) -> Option<Self> {
        let last = output.trim_ascii_end().rsplit(|byte| *byte == b'\n').next()?;
        serde_json::from_slice(last.strip_prefix(b"!")?).ok()
    }
}

/// Returns whether an [`EFFECTS_FILE`] has more than a changed setting, such as a precision, which most functions
/// set in each call.
pub(super) fn has_notable_effects(report: &[u8]) -> bool {
    let kinds = serde_json::from_slice::<BTreeMap<String, Vec<String>>>(report);
    !kinds.is_ok_and(|kinds| kinds.keys().all(|kind| kind == "setting"))
}

/// Counts the line ends of a text.
pub(super) fn count_lines(text: &[u8]) -> u64 {
    memchr::memchr_iter(b'\n', text).count() as u64
}
