//! Describes the runs of a job for display: their inputs, why they failed, and where two results differ.

use std::sync::Arc;

use wire::limits::{PROGRAM_INSTRUCTIONS_MAX, PROGRAM_MEMORY_MIB_MAX, PROGRAM_OUTPUT_KIB_MAX};

use super::{
    Inputs, OutputFile, Program, ProgramFiles, PythonFunction, Run, RunAbort,
    python::{RaisedException, count_lines},
};
use crate::{file::quoted, kinds::excerpts::around_first_difference};

/// The maximum length of a quoted input or output.
const QUOTED_BYTES: usize = 40;
/// The maximum length of a quoted exception.
const QUOTED_ERROR_CHARS: usize = 300;

/// Runs are counted from 0 here, and from 1 in the texts.
#[derive(Debug, Clone)]
pub(super) struct RunDescriber {
    pub(super) program: Arc<Program>,
    pub(super) files: Arc<ProgramFiles>,
    /// The names of the input files, as the submitting client has read them.
    pub(super) local_names: Arc<[String]>,
}

impl RunDescriber {
    pub(super) fn input_name(&self, number: u64) -> Option<&str> {
        let local = || Some(self.local_names.get(usize::try_from(number).ok()?)?.as_str());
        self.files.input_name(number).or_else(local)
    }

    pub(super) fn run(&self, number: u64) -> String {
        let run = format!("run {}", number + 1);
        if let Inputs::Numbers(numbers) = self.program.inputs
            && let Some([first, last]) = numbers.subrange(number)
        {
            return format!("{run} ({first} to {last})");
        }
        match self.files.input_name(number) {
            Some(name) => format!("{run} ({})", quoted(name)),
            None => run,
        }
    }

    /// Describes a run, and names its file or quotes the start of its input.
    pub(super) fn run_with_input(&self, number: u64) -> String {
        let beginning = self.files.input_prefix(number, QUOTED_BYTES);
        let beginning =
            beginning.map(|bytes| quoted(String::from_utf8_lossy(&bytes).lines().next().unwrap_or_default()));
        let input = match (&self.program.inputs, self.input_name(number), beginning) {
            (Inputs::Directory(folder), Some(name), _) => format!("{}/{}", quoted(folder), quoted(name)),
            (Inputs::Directory(folder), None, beginning) => {
                let beginning = beginning.map_or_default(|text| format!(", which begins `{text}`"));
                format!("file {} of {} by name{beginning}", number + 1, quoted(folder))
            }
            (Inputs::Lines(_), _, Some(line)) if self.program.lines_per_run > 1 => format!("from `{line}`"),
            (Inputs::Lines(_), _, Some(line)) => format!("`{line}`"),
            _ => return self.run(number),
        };
        format!("run {} ({input})", number + 1)
    }

    /// Returns why a run failed, with the key that would accept its exit code, or `None` if it succeeded.
    pub(super) fn refusal(&self, number: u64, run: &Run) -> Option<String> {
        let reason = run.refusal()?;
        if let Run::Stopped(abort) = run
            && let Some(key) = abort.limit_key()
            && self.has_reached_largest_limit(run)
        {
            let cause = abort.cause();
            return Some(format!("{cause}; `{key}` is at its largest, so split the work among more runs"));
        }
        Some(match (run.exit(), &self.program.function) {
            (Some((code, _)), None)
                if self.program.sandbox.exit_codes.iter().flatten().any(|listed| *listed == code) =>
            {
                format!("{reason} in `prepare`, which must return")
            }
            (Some(_), None) => format!("{reason}, which is not in `exit_codes`"),
            _ => self.exception(number, run).unwrap_or(reason),
        })
    }

    fn has_reached_largest_limit(&self, run: &Run) -> bool {
        let program = &self.program;
        match run {
            Run::Stopped(RunAbort::Output) => program.output_kib == PROGRAM_OUTPUT_KIB_MAX,
            Run::Stopped(RunAbort::Memory) => program.memory_mib == Some(PROGRAM_MEMORY_MIB_MAX),
            Run::Stopped(RunAbort::Instructions | RunAbort::HostCalls) => {
                program.instructions == Some(PROGRAM_INSTRUCTIONS_MAX)
            }
            _ => false,
        }
    }

    /// Describes the exception at which the run of a function failed.
    pub(super) fn exception(&self, number: u64, run: &Run) -> Option<String> {
        let function = self.program.function.as_ref()?;
        let (_, output) = run.exit().filter(|_| run.result().is_none())?;
        let raised = RaisedException::of(output)?;
        let mut characters = raised.error.chars().map(|sign| if sign.is_control() { ' ' } else { sign });
        let mut error: String = characters.by_ref().take(QUOTED_ERROR_CHARS).collect();
        error.extend(characters.next().map(|_| '…'));
        let Some(call) = raised.call else {
            return Some(format!("loading {} raised {error}", quoted(&self.program.file)));
        };
        Some(format!("{} raised {error}", self.call(function, number, call, raised.input.as_deref())))
    }

    /// Describes call `index` of a run. `shown` is its input, if the run has told it.
    fn call(&self, function: &PythonFunction, number: u64, index: u64, shown: Option<&str>) -> String {
        let name = quoted(&function.name);
        if let Inputs::Numbers(numbers) = self.program.inputs {
            let first = numbers.subrange(number).map_or(0, |[first, _]| first);
            return format!("{name}({})", i128::from(first) + i128::from(index));
        }
        let position = u128::from(number) * u128::from(self.program.lines_per_run) + u128::from(index) + 1;
        let packed = || {
            let input = self.files.input(number)?;
            Some(quoted(&String::from_utf8_lossy(line_of(&input, index)?)))
        };
        let star = if function.unpacks { "*" } else { "" };
        match shown.map(quoted).or_else(packed) {
            Some(input) => format!("{name}({star}{input}) at input {position}"),
            None => format!("{name} at input {position}"),
        }
    }

    /// Says where two results of run `number` first differ.
    pub(super) fn difference(&self, number: u64, accepted: &Run, other: &Run) -> String {
        let call = || {
            let function = self.program.function.as_ref()?;
            let (_, accepted) = accepted.exit()?;
            let (_, other) = other.exit().filter(|(_, other)| *other != accepted)?;
            let index = count_lines(&accepted[..common_prefix_bytes(accepted, other)]);
            // A line beyond the accepted ones belongs to no call.
            let [accepted, other] = differing_results(line_of(accepted, index)?, line_of(other, index))?;
            Some(format!("{}: {other} instead of {accepted}", self.call(function, number, index, None)))
        };
        call().unwrap_or_else(|| with_difference(self.run(number), accepted, other))
    }
}

fn line_of(text: &[u8], index: u64) -> Option<&[u8]> {
    text.split_inclusive(|byte| *byte == b'\n').nth(usize::try_from(index).ok()?).map(<[u8]>::trim_ascii_end)
}

fn common_prefix_bytes(one: &[u8], other: &[u8]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

/// Quotes what two runs wrote for the same call. Returns `None` if the quotations would be equal.
fn differing_results(accepted: &[u8], other: Option<&[u8]>) -> Option<[String; 2]> {
    let texts = [accepted, other.unwrap_or_default()].map(|line| match line {
        [] => "nothing".into(),
        [b'!', ..] => "an exception".into(),
        _ => String::from_utf8_lossy(line),
    });
    let is_value = |line: &[u8]| !matches!(line, [] | [b'!', ..]);
    let is_long = texts.iter().any(|text| text.len() > QUOTED_BYTES);
    let [accepted, other] = if is_long && is_value(accepted) && other.is_some_and(is_value) {
        around_first_difference(&texts[0], &texts[1])
    } else {
        texts.map(|text| quoted(&text))
    };
    (accepted != other).then_some([accepted, other])
}

/// Appends to the description of a run how two of its results differ, if both have an exit code.
pub(super) fn with_difference(run: String, accepted: &Run, other: &Run) -> String {
    let (Some((accepted_code, accepted_output)), Some((other_code, other_output))) =
        (accepted.exit(), other.exit())
    else {
        return run;
    };
    let detail = if accepted_code != other_code {
        Some(format!("the exit code {other_code} instead of {accepted_code}"))
    } else if accepted_output != other_output {
        Some(differing_word(accepted_output, other_output))
    } else {
        differing_file(accepted.files(), other.files())
    };
    [run].into_iter().chain(detail).collect::<Vec<_>>().join(", ")
}

fn differing_file(accepted: &[OutputFile], other: &[OutputFile]) -> Option<String> {
    let same = accepted.iter().zip(other).take_while(|(one, other)| one == other).count();
    let missing = |file: &OutputFile| format!("the file {} is missing", quoted(&file.path));
    Some(match (accepted.get(same), other.get(same)) {
        (Some(accepted), Some(other)) if accepted.path == other.path => {
            format!("the file {}, {}", quoted(&accepted.path), differing_word(&accepted.bytes, &other.bytes))
        }
        (Some(accepted), Some(other)) if accepted.path < other.path => missing(accepted),
        (_, Some(other)) => format!("a further file {}", quoted(&other.path)),
        (accepted, None) => missing(accepted?),
    })
}

/// Names the first word in which two outputs differ, and quotes it from both.
fn differing_word(accepted: &[u8], other: &[u8]) -> String {
    let same = common_prefix_bytes(accepted, other);
    let start = accepted[..same].iter().rposition(u8::is_ascii_whitespace).map_or(0, |blank| blank + 1);
    let lines = accepted[..start].split(|byte| *byte == b'\n');
    let words = lines.clone().next_back().unwrap_or_default().split(u8::is_ascii_whitespace);
    let line = lines.count();
    let word = words.filter(|word| !word.is_empty()).count() + 1;
    // Of a long word, only the part around the difference is quoted.
    let shown_start = start.max(same.saturating_sub(QUOTED_BYTES / 2));
    let opening = if shown_start > start { "…" } else { "" };
    let [accepted, other] = [accepted, other].map(|output| {
        let word = output[shown_start..].split(u8::is_ascii_whitespace).next().unwrap_or_default();
        let closing = if word.len() > QUOTED_BYTES { "…" } else { "" };
        match &word[..word.len().min(QUOTED_BYTES)] {
            [] => "nothing".to_owned(),
            word => format!("`{opening}{}{closing}`", quoted(&String::from_utf8_lossy(word))),
        }
    });
    if accepted == other {
        return format!("line {line}, the blanks after word {word}");
    }
    format!("line {line}, word {word}: {other} instead of {accepted}")
}
