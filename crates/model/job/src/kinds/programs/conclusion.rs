//! Supplies a program's part of the job's conclusion: which runs failed, or else what they wrote.

use std::collections::BTreeMap;

use wire::{
    conclusion::{Conclusion, ConclusionKind, ProgramFacts},
    thousands::{counted, with_commas},
};

use super::{
    ProgramTask, Run, RunLayout,
    python::{EFFECTS_FILE, count_lines, has_notable_effects},
    setup::is_at_or_below,
};
use crate::{failure::FailedItem, file::quoted};

/// A value of one line is quoted up to this size.
const QUOTED_VALUE_BYTES_MAX: usize = 60;

/// What the runs of a job have done.
#[derive(Debug)]
pub(super) struct RunTotals<'t> {
    /// Any task of the job.
    task: &'t ProgramTask,
    failed: u64,
    first_failed: Option<FailedItem>,
    /// Whether a fold or a stage got no input.
    lacks_input: bool,
    /// Whether a task has no outcome.
    lacks_outcome: bool,
    value_bytes: u64,
    /// The beginning of the value.
    head: Vec<u8>,
    /// Whether the value has anything but blanks.
    has_content: bool,
    /// The number of line ends in the value.
    lines: u64,
    /// How many runs ended with each code that counts as an answer. Folds are not counted.
    exit_codes: BTreeMap<u32, u64>,
    files: u64,
    file_bytes: u64,
    /// The runs that did not write a path of `outputs`, by that path.
    unwritten: BTreeMap<&'t str, RemarkedRuns>,
    /// The runs of a function that have left [`EFFECTS_FILE`].
    with_effects: Option<RemarkedRuns>,
}

#[derive(Debug)]
struct RemarkedRuns {
    runs: u64,
    /// Counted from 0.
    first_run: u64,
}

impl<'t> RunTotals<'t> {
    pub(super) fn of(task: &'t ProgramTask) -> Self {
        Self {
            task,
            failed: 0,
            first_failed: None,
            lacks_input: false,
            lacks_outcome: false,
            value_bytes: 0,
            head: Vec::new(),
            has_content: false,
            lines: 0,
            exit_codes: BTreeMap::new(),
            files: 0,
            file_bytes: 0,
            unwritten: BTreeMap::new(),
            with_effects: None,
        }
    }

    /// Adds the exit codes and the files of a task's runs. `first_run` is `None` for a fold.
    pub(super) fn add_ends(&mut self, first_run: Option<u64>, runs: &[Run]) {
        let setup = &self.task.setup;
        let reports_effects = setup.function.is_some() && setup.sandbox.outputs == [EFFECTS_FILE];
        for (position, run) in (0..).zip(runs) {
            let Run::Finished { code, is_answer: true, files, .. } = run else { continue };
            if reports_effects {
                if files.iter().any(|file| has_notable_effects(&file.bytes)) {
                    let first_run = first_run.unwrap_or_default() + position;
                    self.with_effects.get_or_insert(RemarkedRuns { runs: 0, first_run }).runs += 1;
                }
                continue;
            }
            self.files += files.len() as u64;
            self.file_bytes += files.iter().map(|file| file.bytes.len() as u64).sum::<u64>();
            let Some(first_run) = first_run.map(|first| first + position) else { continue };
            *self.exit_codes.entry(*code).or_default() += 1;
            for path in &self.task.setup.sandbox.outputs {
                if !files.iter().any(|file| is_at_or_below(&file.path, path)) {
                    self.unwritten.entry(path).or_insert(RemarkedRuns { runs: 0, first_run }).runs += 1;
                }
            }
        }
    }

    pub(super) fn add_failures(&mut self, runs: Vec<FailedItem>) {
        self.failed += runs.len() as u64;
        if self.first_failed.is_none() {
            self.first_failed = runs.into_iter().next();
        }
    }

    pub(super) fn add_missing_task(&mut self) {
        self.lacks_outcome = true;
    }

    /// Adds the output of a run that belongs to the value, or `None` if the run has none.
    pub(super) fn add_output(&mut self, output: Option<&[u8]>) {
        let Some(output) = output else {
            self.lacks_input = true;
            return;
        };
        self.value_bytes += output.len() as u64;
        self.lines += count_lines(output);
        self.head.extend(output.iter().take(QUOTED_VALUE_BYTES_MAX - self.head.len()));
        self.has_content = self.has_content || !output.trim_ascii_start().is_empty();
    }

    /// `program` is the program's file name.
    pub(super) fn conclusion(&self, program: &str) -> Conclusion {
        let layout = self.task.layout;
        let mut conclusion = match &self.first_failed {
            Some(first) => {
                Conclusion::new(ConclusionKind::PartlyFailed, self.describe_failure(first, program, layout))
            }
            None if self.lacks_outcome => Conclusion::new(
                ConclusionKind::Undecided,
                format!("undecided: a run of {program} is missing"),
            ),
            None if self.lacks_input => Conclusion::new(
                ConclusionKind::PartlyFailed,
                format!("failed: the outputs of {program} are too long for the run that reads them"),
            ),
            None => self.conclude_value(program, layout),
        };
        match self.describe_exit_codes() {
            Some(codes) if conclusion.kind == ConclusionKind::Value => {
                conclusion.sentence = format!("{}; {codes}", conclusion.sentence);
            }
            codes => conclusion.remarks.extend(codes),
        }
        for (path, unwritten) in &self.unwritten {
            let path = quoted(path);
            let first = with_commas(unwritten.first_run + 1);
            conclusion.remarks.push(match unwritten.runs {
                1 => format!("run {first} did not write {path}, which `outputs` names"),
                runs => format!(
                    "{} runs did not write {path}, which `outputs` names; the first is run {first}",
                    with_commas(runs)
                ),
            });
        }
        if let Some(noted) = &self.with_effects {
            conclusion.remarks.push(format!(
                "{} did what a local call may do otherwise; see outputs/{}/{EFFECTS_FILE}",
                counted(noted.runs, "run"),
                noted.first_run + 1
            ));
        }
        conclusion.failed_runs = Some(self.failed);
        conclusion.program = Some(ProgramFacts {
            is_function: self.task.setup.function.is_some(),
            is_fold: layout.folds && !layout.is_chain && layout.runs > 1,
            output_files: self.files,
            runs_with_effects: self.with_effects.as_ref().map_or(0, |noted| noted.runs),
        });
        conclusion
    }

    /// Says how many runs ended with each code, if the job sets `exit_codes` and some run ended with one of them.
    fn describe_exit_codes(&self) -> Option<String> {
        let describe = |(code, runs): (&u32, &u64)| match self.task.layout.runs {
            1 => format!("it ended with the code {code}"),
            _ => format!("{} ended with the code {code}", counted(*runs, "run")),
        };
        let codes: Vec<String> = self.exit_codes.iter().map(describe).collect();
        (self.task.setup.sandbox.has_own_exit_codes() && !codes.is_empty()).then(|| codes.join(", "))
    }

    fn describe_failure(&self, first: &FailedItem, program: &str, layout: RunLayout) -> String {
        let failed = with_commas(self.failed);
        let runs = with_commas(layout.runs);
        if layout.runs == 1 {
            format!("failed: {program} gave no value: {}", first.reason)
        } else if layout.folds || layout.is_chain {
            let whole = if layout.is_chain { "chain" } else { "fold" };
            let failed = counted(self.failed, "run");
            format!(
                "failed: the {whole} has no value, because {failed} of {program} failed; the first is {first}"
            )
        } else if self.failed == layout.runs {
            format!("failed: all {runs} runs of {program} failed; the first is {first}")
        } else {
            format!("partly failed: {failed} of {runs} runs of {program} failed; the first is {first}")
        }
    }

    fn conclude_value(&self, program: &str, layout: RunLayout) -> Conclusion {
        let runs = counted(layout.runs, "run");
        let source = match layout {
            RunLayout { runs: 1, .. } => program.to_owned(),
            RunLayout { is_chain: true, .. } => format!("the last of {runs} of {program}"),
            RunLayout { folds: true, .. } => format!("the fold of {runs} of {program}"),
            _ => format!("{runs} of {program}"),
        };
        let line = str::from_utf8(self.head.trim_ascii())
            .ok()
            .filter(|text| self.value_bytes == self.head.len() as u64 && !text.contains(char::is_control));
        let written = match line {
            _ if self.value_bytes == 0 => "nothing".to_owned(),
            _ if !self.has_content => "only blanks".to_owned(),
            Some(line) => format!("`{}`", quoted(line)),
            None => counted(self.value_bytes, "byte"),
        };
        let action = match (&self.task.setup.function, line) {
            (Some(function), Some(_)) => {
                format!("{} of {program} returned {written}", quoted(&function.name))
            }
            (Some(function), None) => {
                format!("{} of {program} returned {}", quoted(&function.name), counted(self.lines, "value"))
            }
            (None, _) => format!("{source} wrote {written}"),
        };
        let files = match self.files {
            0 => String::new(),
            files => format!(", and left {} of {}", counted(files, "file"), counted(self.file_bytes, "byte")),
        };
        let mut conclusion = Conclusion::new(ConclusionKind::Value, format!("computed: {action}{files}"));
        let answers_by_code = self.task.setup.sandbox.exit_codes.len() > 1;
        if !self.has_content && self.files == 0 && !answers_by_code {
            let remark = "the value is empty: an answer on standard error, or in a file that `outputs` does not name, is \
                          not checked; `coordinator check JOB` shows the standard error of a run";
            conclusion.remarks.push(remark.to_owned());
        }
        conclusion
    }
}
