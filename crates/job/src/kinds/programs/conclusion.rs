//! Supplies a program's part of the job's conclusion: which runs failed, or else what they wrote.

use wire::{
    conclusion::{Conclusion, ConclusionKind},
    thousands::{counted, with_commas},
};

use super::RunLayout;
use crate::{failure::FailedItem, file::quoted};

/// A value of one line is quoted up to this size.
const QUOTED_VALUE_BYTES_MAX: usize = 60;

/// What the runs of a job have done.
#[derive(Debug, Default)]
pub(super) struct RunTotals {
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
}

impl RunTotals {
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
        self.head.extend(output.iter().take(QUOTED_VALUE_BYTES_MAX - self.head.len()));
        self.has_content = self.has_content || !output.trim_ascii_start().is_empty();
    }

    /// `program` is the program's file name.
    pub(super) fn conclusion(&self, program: &str, layout: RunLayout) -> Conclusion {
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
        conclusion.failed_runs = Some(self.failed);
        conclusion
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
        let mut conclusion =
            Conclusion::new(ConclusionKind::Value, format!("computed: {source} wrote {written}"));
        if !self.has_content {
            let remark = "the value is empty: only standard output is compared, so an answer on standard error or \
                          in a file is not checked; `coordinator check JOB` shows the standard error of a run";
            conclusion.remarks.push(remark.to_owned());
        }
        conclusion
    }
}
