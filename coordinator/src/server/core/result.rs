//! What a client is given when every task of a job is decided: the report, the signed ballots, and the accepted digests,
//! written from the ledger to nameless files, so that a job of any length takes the memory of a short one.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufWriter, Seek, Write},
    sync::Arc,
};

use bytes::Bytes;
use job::{Priority, outcome::Outcome, plan::Plan, policy::Policy};
use record::{
    ledger::Entry,
    report::{JobReport, TaskReport},
    state::{Members, Notes},
    verdict::{Certificate, Verdict},
};
use serde::Serialize;
use wire::{ballot::SignedBallot, digest::Digest, names::JobId, status::JobState};

use super::{
    past::{PastTask, Source, Strays, Window},
    report::ReportSums,
    undecided::Side,
    work::Work,
};
use crate::{
    ledger::{LedgerError, Reader},
    server::outcomes::AcceptedOutcomes,
    server::queries::PastJob,
};

/// Most tasks of a job whose report is for reading by eye.
pub(super) const SHORT_TASKS_MAX: u64 = 16;
/// How many accepted verdicts a brief holds, and how many others.
const BRIEF_VERDICTS_MAX: usize = 16;
/// Of more tasks the ballots are told by the certificate and the ledger only, and the report has those of tasks where not all agree:
/// as JSON they would take more than all the rest.
const BALLOTS_TASKS_MAX: u64 = 10_000;
/// Room for the report of a job of one task, so that it is not moved again and again while it is written.
const SHORT_JSON_BYTES: usize = 4 * 1024;

impl PastJob {
    /// Puts it together with what the ledger says. Blocks on the disk.
    ///
    /// # Errors
    /// [`ResultError`] when the ledger cannot be read, or the job's expression file is not there.
    pub fn recall(self, ledger: &Reader) -> Result<JobResult, ResultError> {
        match Work::recalled(self.job, ledger)? {
            Some(work) => Ok(self.with(work)),
            None => Err(match self.removed {
                Some(why) => ResultError::FileRemoved(why),
                None => ResultError::Unreadable,
            }),
        }
    }

    pub(super) fn with(self, work: Work) -> JobResult {
        let Work { text, file, plan, policy, .. } = work;
        let Self { job, name, state, submitted_ms, over_ms, known, notes, removed } = self;
        JobResult {
            text,
            file,
            job,
            name,
            plan,
            policy,
            state,
            submitted_ms,
            over_ms,
            known,
            notes,
            removed,
            past: None,
        }
    }
}

/// A job of which every task is decided, and what it was.
#[derive(Debug)]
pub struct JobResult {
    /// The job file's text.
    pub text: String,
    /// The expression file's text, where the job names one.
    pub file: Option<Arc<str>>,
    pub(super) job: JobId,
    pub(super) name: String,
    pub(super) plan: Arc<Plan>,
    pub(super) policy: Policy,
    pub(super) state: JobState,
    pub(super) submitted_ms: u64,
    pub(super) over_ms: u64,
    /// Everybody who was ever here.
    pub(super) known: Arc<Members>,
    pub(super) notes: Notes,
    /// When and why its value was removed, where it was.
    pub(super) removed: Option<String>,
    /// What the ledger has of it, where that is at hand.
    pub(super) past: Option<Vec<Entry>>,
}

/// Why a result cannot be written.
#[derive(Debug, thiserror::Error)]
pub enum ResultError {
    /// The ledger cannot be read.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// There is no room for a temporary file, or it cannot be read again.
    #[error("the result cannot be written to a temporary file: {0}")]
    Write(#[from] io::Error),
    /// Its report and its certificate need its expression file, which some versions removed with the value.
    #[error("{0}, and its expression file with it, without which there is neither report nor certificate")]
    FileRemoved(String),
    /// What the ledger says of it does not make sense.
    #[error("the ledger does not say what it was; run `coordinator ledger verify`")]
    Unreadable,
    /// It cannot be encoded.
    #[error("the result cannot be encoded: {0}")]
    Encode(#[from] serde_json::Error),
}

/// A part of what is sent, with its length known.
#[derive(Debug)]
pub enum Part {
    /// Bytes.
    Bytes(Vec<u8>),
    /// A file from its beginning, and how long it is.
    File(File, u64),
}

impl Part {
    /// Its length in bytes.
    #[must_use]
    pub fn length_bytes(&self) -> u64 {
        match self {
            Self::Bytes(bytes) => bytes.len() as u64,
            Self::File(_, length) => *length,
        }
    }
}

/// A result that is ready to be sent.
#[derive(Debug)]
pub struct WrittenResult {
    /// What people are told of a long report, as JSON: the same with the first few verdicts; none where the report is short.
    pub brief: Option<Vec<u8>>,
    /// The report, as JSON.
    pub report: Vec<Part>,
    /// The signed ballots, as JSON; nothing where the tasks are too many.
    pub ballots: Vec<Part>,
    /// The accepted digests of the tasks.
    pub outcomes: AcceptedDigests,
}

/// The signed ballots of one task, as they stand in `ballots.json`.
#[derive(Debug, Serialize)]
pub struct TaskBallots {
    /// Number of the task in the job.
    pub index: u64,
    /// The ballots that decided it.
    pub certificate: Option<Certificate>,
    /// Ballots of a task that was not accepted, and those that came after the verdict.
    pub others: Vec<SignedBallot>,
    /// Pairs of different ballots of one worker for one replica.
    pub equivocations: Vec<[SignedBallot; 2]>,
}

impl TaskBallots {
    fn of(task: PastTask) -> Self {
        let certificate = task.certificate();
        let is_certified = certificate.is_some();
        let others = task.ballots.into_values().filter(|(_, late)| *late || !is_certified);
        Self {
            index: task.decided.index,
            others: others.map(|(cast, _)| cast.ballot).collect(),
            equivocations: task.equivocations.into_values().collect(),
            certificate,
        }
    }
}

impl JobResult {
    /// Whether writing it takes less than waking another thread: few tasks, which the ledger has just written, all accepted, so that
    /// no worker is asked where answers part.
    pub fn is_short(&self) -> bool {
        self.plan.tasks() <= SHORT_TASKS_MAX
            && self.state == JobState::Reconciled
            && self.plan.files().is_none()
    }

    /// Whether it can be written without the ledger.
    pub fn is_at_hand(&self) -> bool {
        self.past.is_some() && self.plan.files().is_none()
    }

    /// Writes the result from the ledger. Blocks on the disk. `obtain` asks workers for two answers of at most so many bytes, to
    /// see where they part.
    ///
    /// # Errors
    /// [`ResultError`] when the ledger cannot be read, or there is no room.
    pub fn write(
        &self,
        ledger: &Reader,
        accepted: &AcceptedOutcomes,
        obtain: &dyn Fn([Side; 2], u64) -> Option<[Bytes; 2]>,
    ) -> Result<WrittenResult, ResultError> {
        self.complete(self.draft(Strays::new())?, ledger, accepted, obtain)
    }

    /// Writes it with what was written while the job ran, which is of no use where values are gone.
    ///
    /// # Errors
    /// As [`JobResult::write`].
    pub fn complete(
        &self,
        mut draft: Draft,
        ledger: &Reader,
        accepted: &AcceptedOutcomes,
        obtain: &dyn Fn([Side; 2], u64) -> Option<[Bytes; 2]>,
    ) -> Result<WrittenResult, ResultError> {
        if draft.is_early && (self.removed.is_some() || self.state == JobState::Incomplete) {
            draft = self.draft(Strays::new())?;
        }
        let (written, strays) = self.complete_once(draft, ledger, accepted, obtain)?;
        if strays.is_empty() {
            return Ok(written);
        }
        // What comes in meanwhile is in the next result that somebody asks for.
        Ok(self.complete_once(self.draft(strays)?, ledger, accepted, obtain)?.0)
    }

    /// The same with what comes too late for its task; returns what else did.
    fn complete_once(
        &self,
        mut draft: Draft,
        ledger: &Reader,
        accepted: &AcceptedOutcomes,
        obtain: &dyn Fn([Side; 2], u64) -> Option<[Bytes; 2]>,
    ) -> Result<(WrittenResult, Strays), ResultError> {
        self.follow(&mut draft, ledger, accepted, obtain)?;
        while let Some(task) = draft.window.pop() {
            self.add(task, &mut draft, accepted, obtain)?;
        }
        let Draft { window, sums, outcomes, verdicts, first, ballots, .. } = draft;
        let tasks = self.plan.tasks();
        let mut report = sums.into_report(self, tasks);
        let brief = if tasks > SHORT_TASKS_MAX {
            report.verdicts = first.held;
            let brief = serde_json::to_vec(&report)?;
            report.verdicts.clear();
            Some(brief)
        } else {
            None
        };
        let written = WrittenResult {
            brief,
            report: verdicts.finish_report(report)?,
            ballots: ballots.map(JsonList::finish).transpose()?.unwrap_or_default(),
            outcomes: outcomes.finish()?,
        };
        Ok((written, window.into_strays()))
    }

    /// A result of which nothing is written yet.
    fn draft(&self, strays: Strays) -> Result<Draft, ResultError> {
        let tasks = self.plan.tasks();
        Ok(Draft {
            is_early: false,
            read: 0,
            window: Window::knowing(strays),
            sums: ReportSums::default(),
            parted: 0,
            outcomes: AcceptedDigests::new(tasks),
            verdicts: JsonList::new(tasks)?,
            first: FirstVerdicts::default(),
            ballots: if tasks <= BALLOTS_TASKS_MAX { Some(JsonList::new(tasks)?) } else { None },
        })
    }

    /// Writes what the ledger says by now of the tasks of a job that still runs, behind what was written before. Blocks on the disk.
    ///
    /// # Errors
    /// As [`JobResult::write`].
    pub fn write_early(
        &self,
        draft: Option<Draft>,
        ledger: &Reader,
        accepted: &AcceptedOutcomes,
        obtain: &dyn Fn([Side; 2], u64) -> Option<[Bytes; 2]>,
    ) -> Result<Draft, ResultError> {
        let mut draft = match draft {
            Some(draft) => draft,
            None => Draft { is_early: true, ..self.draft(Strays::new())? },
        };
        self.follow(&mut draft, ledger, accepted, obtain)?;
        Ok(draft)
    }

    fn follow(
        &self,
        draft: &mut Draft,
        ledger: &Reader,
        accepted: &AcceptedOutcomes,
        obtain: &dyn Fn([Side; 2], u64) -> Option<[Bytes; 2]>,
    ) -> Result<(), ResultError> {
        let source = match &self.past {
            Some(entries) => Source::Memory(entries),
            None => Source::Ledger(ledger, self.job),
        };
        for entry in source.entries(draft.read)? {
            draft.read += 1;
            if let Some(task) = draft.window.take(entry?) {
                self.add(task, draft, accepted, obtain)?;
            }
        }
        Ok(())
    }

    /// Writes what became of a task.
    fn add(
        &self,
        task: PastTask,
        draft: &mut Draft,
        accepted: &AcceptedOutcomes,
        obtain: &dyn Fn([Side; 2], u64) -> Option<[Bytes; 2]>,
    ) -> Result<(), ResultError> {
        draft.sums.add(self, &task);
        if self.plan.files().is_some()
            && let Some(bytes) = task.accepted().and_then(|digest| accepted.get(self.job, &digest))
            && let Ok(outcome) = Outcome::to_show(&bytes, bytes.len())
        {
            draft.sums.add_refused(self.plan.refused_runs(task.decided.index, &outcome));
        }
        let reason = match &task.decided.verdict {
            Verdict::Accepted(_) => self.why_absent(&task, accepted),
            Verdict::Failed(reason) => Some(reason.clone()),
            Verdict::Undecided => Some(self.why_undecided(&task, &mut draft.parted, obtain)),
        };
        draft.outcomes.set(task.decided.index, task.accepted().filter(|_| reason.is_none()))?;
        let verdict = self.task_report(&task, reason, draft.ballots.is_some());
        draft.first.look_at(&verdict);
        draft.verdicts.push(verdict)?;
        draft.ballots.as_mut().map_or(Ok(()), |ballots| ballots.push(TaskBallots::of(task)))
    }

    /// The same job as it is known now.
    #[must_use]
    pub fn renewed(self, past: PastJob) -> Self {
        let Self { text, file, plan, policy, .. } = self;
        past.with(Work { text, file, plan, policy, priority: Priority::default() })
    }
}

/// What a result says of the tasks, as far as it is written: most of a long one is while the job runs.
#[derive(Debug)]
pub struct Draft {
    /// Whether it was begun while the job ran.
    is_early: bool,
    /// How many entries about the job were read.
    read: u64,
    window: Window,
    sums: ReportSums,
    /// For how many tasks workers were asked where their answers part.
    parted: usize,
    outcomes: AcceptedDigests,
    verdicts: JsonList<TaskReport>,
    first: FirstVerdicts,
    ballots: Option<JsonList<TaskBallots>>,
}

impl JobResult {
    /// Why the outcome of an accepted task is not here; none where it is.
    fn why_absent(&self, task: &PastTask, outcomes: &AcceptedOutcomes) -> Option<String> {
        let accepted = task.accepted()?;
        let may_be_lost = self.removed.is_none() && self.state == JobState::Incomplete;
        if may_be_lost && !outcomes.holds(self.job, &accepted) {
            return Some("its value was accepted, and then lost with the workers that had it".to_owned());
        }
        self.removed.clone()
    }
}

/// The first few verdicts of each sort.
#[derive(Debug, Default)]
struct FirstVerdicts {
    held: Vec<TaskReport>,
    accepted: usize,
}

impl FirstVerdicts {
    fn look_at(&mut self, verdict: &TaskReport) {
        let is_accepted = verdict.verdict == "accepted";
        let alike = if is_accepted { self.accepted } else { self.held.len() - self.accepted };
        if alike < BRIEF_VERDICTS_MAX {
            self.accepted += usize::from(is_accepted);
            self.held.push(verdict.clone());
        }
    }
}

/// A list in JSON: short ones are indented, long ones go to a file item by item.
#[derive(Debug)]
enum JsonList<T> {
    Short(Vec<T>),
    Long(BufWriter<File>, bool),
}

impl<T: Serialize> JsonList<T> {
    fn new(tasks: u64) -> Result<Self, ResultError> {
        if tasks <= SHORT_TASKS_MAX {
            return Ok(Self::Short(Vec::new()));
        }
        Ok(Self::Long(BufWriter::new(tempfile::tempfile()?), true))
    }

    fn push(&mut self, item: T) -> Result<(), ResultError> {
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

    fn finish(self) -> Result<Vec<Part>, ResultError> {
        Ok(match self {
            Self::Short(items) => vec![Part::Bytes(pretty(&items)?)],
            Self::Long(file, _) => {
                vec![Part::Bytes(b"[".to_vec()), file_part(file)?, Part::Bytes(b"]".to_vec())]
            }
        })
    }
}

impl JsonList<TaskReport> {
    /// The report whose last field this list is.
    fn finish_report(self, mut report: JobReport) -> Result<Vec<Part>, ResultError> {
        let items = match self {
            Self::Short(verdicts) => {
                report.verdicts = verdicts;
                return Ok(vec![Part::Bytes(pretty(&report)?)]);
            }
            Self::Long(file, _) => file_part(file)?,
        };
        let mut before = serde_json::to_vec(&report)?;
        let after = before.split_off(before.len().saturating_sub(b"]}".len()));
        Ok(vec![Part::Bytes(before), items, Part::Bytes(after)])
    }
}

/// Indented JSON of what is short.
fn pretty(value: &impl Serialize) -> serde_json::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(SHORT_JSON_BYTES);
    serde_json::to_writer_pretty(&mut bytes, value)?;
    Ok(bytes)
}

fn file_part(file: BufWriter<File>) -> Result<Part, ResultError> {
    let mut file = file.into_inner().map_err(io::IntoInnerError::into_error)?;
    let length = file.stream_position()?;
    file.rewind()?;
    Ok(Part::File(file, length))
}

/// The accepted digests of the tasks; many stand in a file.
#[derive(Debug)]
pub enum AcceptedDigests {
    /// By the task's number.
    Few {
        /// Of those that have one.
        digests: BTreeMap<u64, Digest>,
        /// How many tasks there are.
        tasks: u64,
    },
    /// A file with [`AcceptedDigests::ROW_BYTES`] for each task.
    Many {
        /// The file.
        file: BufWriter<File>,
        /// The row at which it is.
        next: u64,
        /// How many rows there are.
        tasks: u64,
    },
}

impl AcceptedDigests {
    /// A byte that says whether there is a digest, and the digest.
    pub const ROW_BYTES: usize = 33;
    /// So many are held in memory.
    const FEW_MAX: usize = 16 * 1024;

    fn new(tasks: u64) -> Self {
        Self::Few { digests: BTreeMap::new(), tasks }
    }

    /// How many tasks there are.
    #[must_use]
    pub fn tasks(&self) -> u64 {
        match self {
            Self::Few { tasks, .. } | Self::Many { tasks, .. } => *tasks,
        }
    }

    fn set(&mut self, index: u64, accepted: Option<Digest>) -> Result<(), ResultError> {
        let Some(accepted) = accepted.filter(|_| index < self.tasks()) else { return Ok(()) };
        match self {
            Self::Few { digests, tasks } => {
                digests.insert(index, accepted);
                if digests.len() > Self::FEW_MAX {
                    let (few, tasks) = (std::mem::take(digests), *tasks);
                    let file = tempfile::tempfile()?;
                    file.set_len(tasks.saturating_mul(Self::ROW_BYTES as u64))?;
                    *self = Self::Many { file: BufWriter::new(file), next: 0, tasks };
                    few.into_iter().try_for_each(|(index, digest)| self.set(index, Some(digest)))?;
                }
            }
            Self::Many { file, next, .. } => {
                if *next != index {
                    file.seek(io::SeekFrom::Start(index * Self::ROW_BYTES as u64))?;
                }
                let mut row = [0; Self::ROW_BYTES];
                row[0] = 1;
                row[1..].copy_from_slice(&accepted.0);
                file.write_all(&row)?;
                *next = index + 1;
            }
        }
        Ok(())
    }

    fn finish(mut self) -> Result<Self, ResultError> {
        if let Self::Many { file, .. } = &mut self {
            file.flush()?;
            file.rewind()?;
        }
        Ok(self)
    }

    /// The digest in a row.
    #[must_use]
    pub fn in_row(row: &[u8]) -> Option<Digest> {
        let (is_there, digest) = row.split_first()?;
        if *is_there == 0 {
            return None;
        }
        Some(Digest(digest.try_into().ok()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_are_told_the_first_verdicts_and_the_first_that_were_not_accepted() {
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
        (0..10_000).for_each(|index| first.look_at(&verdict(index)));
        let held: Vec<u64> = first.held.iter().map(|verdict| verdict.index).collect();
        let count = BRIEF_VERDICTS_MAX as u64;
        assert_eq!(held, (0..count).chain(5_000..5_000 + count).collect::<Vec<_>>());
    }

    #[test]
    fn many_digests_stand_in_a_file_as_they_would_in_memory() {
        let digest = |index: u64| Digest([u8::try_from(index % 251).expect("small"); 32]);
        let count = 2 * AcceptedDigests::FEW_MAX as u64;
        let mut digests = AcceptedDigests::new(10 * count);
        for number in 0..count {
            // Out of order, and one of ten.
            let index = 10 * (number * 7 % count) + 3;
            digests.set(index, Some(digest(index))).expect("room");
            digests.set(index + 1, None).expect("nothing");
        }
        digests.set(10 * count, Some(digest(0))).expect("nothing: it is beyond the last");
        let AcceptedDigests::Many { file, tasks, .. } = digests.finish().expect("room") else {
            panic!("they are many");
        };
        let mut file = file.into_inner().expect("flushed");
        assert_eq!(file.metadata().expect("a file").len(), tasks * AcceptedDigests::ROW_BYTES as u64);
        for index in 0..tasks {
            let mut row = [0; AcceptedDigests::ROW_BYTES];
            io::Read::read_exact(&mut file, &mut row).expect("a row for each task");
            assert_eq!(AcceptedDigests::in_row(&row), (index % 10 == 3).then(|| digest(index)));
        }
    }
}
