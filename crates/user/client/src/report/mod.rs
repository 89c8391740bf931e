//! Writes `report.json` and `ballots.json` from the entries of a job. Long lists go to temporary files, so a job of any length
//! takes little memory.
//!
//! A client builds these files from the entries of the certificate. A coordinator builds them only for
//! questions and for older clients.

mod ballot_index;
mod card_work;
mod cards;
mod stages;
mod sums;
mod tasks;
mod undecided;
mod worth;

use std::{
    fs::File,
    io::{self, BufWriter, Seek, Write},
    sync::Arc,
};

use job::{plan::Plan, policy::Policy};
use record::{
    ledger::Entry,
    report::{JobReport, ReportContext, TaskReport},
    turnout::Turnout,
    verdict::{TaskCertificate, Verdict},
};
use serde::Serialize;
use wire::{ballot::SignedBallot, identity::NodeId, status::JobState};

pub(crate) use self::stages::StageEntries;
pub use self::{
    ballot_index::{BallotIndex, BallotSample},
    undecided::{AxisSplit, SplitSide},
    worth::{FormulaCaveats, listed},
};
use self::{
    sums::ReportSums,
    tasks::{FinishedTask, TaskWindow, UnmatchedEvents},
};

/// Up to this number of tasks, the report is indented for reading.
pub const SHORT_TASKS_MAX: u64 = 16;
/// A brief report has at most this many accepted verdicts, and at most this many others.
const BRIEF_VERDICTS_MAX: usize = 16;
/// Above this number of tasks, `ballots.json` is omitted and the report lists ballots only for tasks without
/// unanimous agreement. As JSON, the ballots would be larger than everything else. They remain in the
/// certificate and the ledger.
pub const BALLOTS_TASKS_MAX: u64 = 10_000;
/// The number of ballots that wait for late events while an index is built.
const INDEX_WINDOW_BALLOTS: usize = 24 * 1024;
/// The initial buffer size, which fits the report of a one-task job without reallocation.
const SHORT_JSON_BYTES: usize = 4 * 1024;

/// Which of a job's result files have its ballots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BallotFiles {
    /// The certificate, the report and `ballots.json`, unless the job has very many tasks.
    All,
    CertificateOnly,
    /// None of them. A [`BallotIndex`] takes the place of `ballots.json`, unless the job has very many tasks.
    Index,
}

/// Writes the report of one job.
#[derive(Debug)]
pub struct Reporter {
    pub plan: Plan,
    pub policy: Policy,
    pub context: ReportContext,
    pub ballot_files: BallotFiles,
}

/// A piece of JSON output with a known length.
#[derive(Debug)]
pub enum ReportPart {
    Bytes(Vec<u8>),
    /// A rewound file and its length.
    File(File, u64),
}

impl ReportPart {
    #[must_use]
    pub fn length_bytes(&self) -> u64 {
        match self {
            Self::Bytes(bytes) => bytes.len() as u64,
            Self::File(_, length) => *length,
        }
    }
}

#[derive(Debug)]
pub struct WrittenReport {
    /// A copy of a long report with only the first few verdicts, as JSON. `None` if the report is short.
    pub brief: Option<Vec<u8>>,
    /// The report, as JSON.
    pub report: Vec<ReportPart>,
    /// The signed ballots, as JSON. Empty if they are left to the certificate.
    pub ballots: Vec<ReportPart>,
}

/// The signed ballots of one task, in the format of `ballots.json`.
#[derive(Debug, Serialize)]
pub struct TaskBallots {
    pub index: u64,
    /// The ballots that decided the task.
    pub certificate: Option<TaskCertificate>,
    /// The late ballots of an accepted task, or all ballots of any other task.
    pub others: Vec<SignedBallot>,
    /// Pairs of different ballots of one worker for one replica.
    pub equivocations: Vec<[SignedBallot; 2]>,
}

impl TaskBallots {
    fn of(task: FinishedTask) -> Self {
        let certificate = task.decided.certificate();
        let is_certified = certificate.is_some();
        let others = task.ballots.into_values().filter(|(_, late)| *late || !is_certified);
        Self {
            index: task.decided.index,
            others: others.map(|(cast, _)| Arc::unwrap_or_clone(cast.ballot)).collect(),
            equivocations: task.equivocations.into_values().collect(),
            certificate,
        }
    }
}

/// A partly built report.
#[derive(Debug)]
pub struct ReportDraft {
    /// The number of tasks that the report is about.
    tasks: u64,
    /// Whether the job was still running when the draft began.
    is_early: bool,
    /// Whether the job's verdicts are known to be void.
    is_void: bool,
    window: TaskWindow,
    sums: ReportSums,
    turnout: Turnout,
    verdicts: JsonList<TaskReport>,
    first: FirstVerdicts,
    ballots: Option<JsonList<TaskBallots>>,
    index: Option<BallotIndex>,
}

impl Reporter {
    /// # Errors
    /// If a temporary file cannot be created or written.
    pub fn begin(&self) -> io::Result<ReportDraft> {
        self.begin_with(self.plan.tasks())
    }

    fn name_of(&self, worker: NodeId) -> String {
        self.context.members.workers.get(&worker).map_or_else(|| worker.short(), |known| known.name.clone())
    }

    fn begin_with(&self, tasks: u64) -> io::Result<ReportDraft> {
        let lists_ballots = self.ballot_files == BallotFiles::All && tasks <= BALLOTS_TASKS_MAX;
        Ok(ReportDraft {
            tasks,
            is_early: self.context.state == JobState::Running,
            is_void: false,
            window: TaskWindow::default(),
            sums: ReportSums::default(),
            turnout: Turnout::default(),
            verdicts: JsonList::new(tasks)?,
            first: FirstVerdicts::default(),
            ballots: lists_ballots.then(|| JsonList::new(tasks)).transpose()?,
            index: (self.ballot_files == BallotFiles::Index && tasks <= BALLOTS_TASKS_MAX)
                .then(BallotIndex::default),
        })
    }

    /// Adds the job's next entry.
    ///
    /// # Errors
    /// As [`Reporter::begin`].
    pub fn add(&self, draft: &mut ReportDraft, entry: Entry) -> io::Result<()> {
        draft.turnout.add(&entry.record);
        // A coordinator builds an index beside its other work, so it holds few ballots. The index need not be in order.
        let ballots_max =
            if self.ballot_files == BallotFiles::Index { INDEX_WINDOW_BALLOTS } else { usize::MAX };
        draft.window.push(entry, ballots_max).map_or(Ok(()), |task| self.add_task(draft, task))
    }

    /// Completes a draft that has all entries. If another pass is needed, calls `add_all` to add all entries
    /// to a new draft. That happens if there is no draft, if the plan has grown, if the end of the job invalidated
    /// an early draft, if the job is void, or if an entry arrived after its task had left the window.
    ///
    /// # Errors
    /// As [`Reporter::begin`], or any error of `add_all`.
    pub fn finish(
        &self,
        draft: Option<ReportDraft>,
        mut add_all: impl FnMut(&mut ReportDraft) -> io::Result<()>,
    ) -> io::Result<WrittenReport> {
        let ReportContext { removed, state, outcomes, .. } = &self.context;
        let is_outdated = removed.is_some()
            || matches!(state, JobState::Incomplete | JobState::Abandoned)
            || !outcomes.differences.is_empty();
        let mut pass = |unmatched, is_void| {
            let mut draft =
                ReportDraft { window: TaskWindow::with_known(unmatched), is_void, ..self.begin()? };
            add_all(&mut draft).map(|()| draft)
        };
        let is_current =
            |draft: &ReportDraft| draft.tasks == self.plan.tasks() && !(draft.is_early && is_outdated);
        let mut draft = match draft.filter(is_current) {
            Some(draft) => draft,
            None => pass(UnmatchedEvents::new(), false)?,
        };
        let is_void = draft.turnout.voided().is_some();
        if is_void {
            draft = pass(UnmatchedEvents::new(), is_void)?;
        }
        let (written, unmatched) = self.complete(draft)?;
        Ok(if unmatched.is_empty() { written } else { self.complete(pass(unmatched, is_void)?)?.0 })
    }

    fn complete(&self, mut draft: ReportDraft) -> io::Result<(WrittenReport, UnmatchedEvents)> {
        while let Some(task) = draft.window.pop() {
            self.add_task(&mut draft, task)?;
        }
        let ReportDraft { tasks, window, sums, turnout, verdicts, first, ballots, index, .. } = draft;
        let report = sums.into_report(self, tasks, &turnout);
        let brief = || serde_json::to_vec(&JobReport { verdicts: first.verdicts, ..report.clone() });
        let written = WrittenReport {
            brief: (report.tasks > SHORT_TASKS_MAX).then(brief).transpose()?,
            report: verdicts.finish_report(report)?,
            ballots: match index {
                Some(index) => vec![ReportPart::Bytes(serde_json::to_vec(&index)?)],
                None => ballots.map(JsonList::finish).transpose()?.unwrap_or_default(),
            },
        };
        Ok((written, window.into_unmatched()))
    }

    fn add_task(&self, draft: &mut ReportDraft, mut task: FinishedTask) -> io::Result<()> {
        if draft.is_void {
            task.decided.verdict = Verdict::Undecided;
            task.corrected.clear();
        }
        draft.sums.add(self, &task);
        let reason = match &task.decided.verdict {
            Verdict::Accepted(_) if self.context.outcomes.lost.contains(task.decided.index) => {
                Some("its value was accepted, and then lost with the workers that had it".to_owned())
            }
            Verdict::Accepted(_) => self.context.removed.clone(),
            Verdict::Failed(reason) => Some(reason.clone()),
            Verdict::Undecided if draft.is_void => {
                Some("its verdict is void, like all of this job".to_owned())
            }
            Verdict::Undecided => Some(self.why_undecided(&task)),
        };
        let mut verdict = self.task_report(&task, reason, draft.ballots.is_some());
        if task.accepted().is_none() && draft.turnout.endings().is_dropped(verdict.index) {
            TaskReport::SUPERFLUOUS.clone_into(&mut verdict.verdict);
        }
        draft.first.offer(&verdict);
        draft.verdicts.push(verdict)?;
        if let Some(index) = &mut draft.index {
            index.add(self, &task);
        }
        draft.ballots.as_mut().map_or(Ok(()), |ballots| ballots.push(TaskBallots::of(task)))
    }
}

/// The first few accepted verdicts and the first few others.
#[derive(Debug, Default)]
struct FirstVerdicts {
    verdicts: Vec<TaskReport>,
    accepted: usize,
}

impl FirstVerdicts {
    fn offer(&mut self, verdict: &TaskReport) {
        let is_accepted = verdict.verdict == "accepted";
        let alike = if is_accepted { self.accepted } else { self.verdicts.len() - self.accepted };
        if alike < BRIEF_VERDICTS_MAX {
            self.accepted += usize::from(is_accepted);
            self.verdicts.push(verdict.clone());
        }
    }
}

/// A JSON array. A short one is kept in memory and indented, and a long one is streamed to a file.
#[derive(Debug)]
enum JsonList<T> {
    Short(Vec<T>),
    Long(BufWriter<File>, bool),
}

impl<T: Serialize> JsonList<T> {
    fn new(tasks: u64) -> io::Result<Self> {
        if tasks <= SHORT_TASKS_MAX {
            return Ok(Self::Short(Vec::new()));
        }
        Ok(Self::Long(BufWriter::new(tempfile::tempfile()?), true))
    }

    fn push(&mut self, item: T) -> io::Result<()> {
        match self {
            Self::Short(items) => items.push(item),
            Self::Long(file, is_first) => {
                if !std::mem::replace(is_first, false) {
                    file.write_all(b",")?;
                }
                serde_json::to_writer(file, &item)?;
            }
        }
        Ok(())
    }

    fn finish(self) -> io::Result<Vec<ReportPart>> {
        Ok(match self {
            Self::Short(items) => vec![ReportPart::Bytes(pretty(&items)?)],
            Self::Long(file, _) => {
                vec![ReportPart::Bytes(b"[".to_vec()), file_part(file)?, ReportPart::Bytes(b"]".to_vec())]
            }
        })
    }
}

impl JsonList<TaskReport> {
    /// Serialises `report` with this list as its last field.
    fn finish_report(self, mut report: JobReport) -> io::Result<Vec<ReportPart>> {
        let items = match self {
            Self::Short(verdicts) => {
                report.verdicts = verdicts;
                return Ok(vec![ReportPart::Bytes(pretty(&report)?)]);
            }
            Self::Long(file, _) => file_part(file)?,
        };
        let mut before = serde_json::to_vec(&report)?;
        let after = before.split_off(before.len().saturating_sub(b"]}".len()));
        Ok(vec![ReportPart::Bytes(before), items, ReportPart::Bytes(after)])
    }
}

fn pretty(value: &impl Serialize) -> serde_json::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(SHORT_JSON_BYTES);
    serde_json::to_writer_pretty(&mut bytes, value)?;
    Ok(bytes)
}

fn file_part(file: BufWriter<File>) -> io::Result<ReportPart> {
    let mut file = file.into_inner().map_err(io::IntoInnerError::into_error)?;
    let length = file.stream_position()?;
    file.rewind()?;
    Ok(ReportPart::File(file, length))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_brief_has_the_first_accepted_and_the_first_unaccepted_verdicts() {
        let verdict = |index: u64| TaskReport {
            index,
            task: String::new(),
            summary: String::new(),
            verdict: if index < 5_000 { "accepted" } else { "failed" }.to_owned(),
            digest: None,
            disputed: false,
            reason: None,
            elapsed_s: 0.0,
            ballots: Vec::new(),
        };
        let mut first = FirstVerdicts::default();
        (0..10_000).for_each(|index| first.offer(&verdict(index)));
        let held: Vec<u64> = first.verdicts.iter().map(|verdict| verdict.index).collect();
        let count = BRIEF_VERDICTS_MAX as u64;
        assert_eq!(held, (0..count).chain(5_000..5_000 + count).collect::<Vec<_>>());
    }
}
