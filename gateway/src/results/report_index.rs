//! Reads a cached `report.json` once, into an index from which parts of it are served. The file grows with workers
//! times tasks. The index takes four bytes for each ballot, which is about a hundredth of that.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufRead, BufReader, Seek, SeekFrom},
    path::{Path, PathBuf},
};

use client::report::{BALLOTS_TASKS_MAX, BallotIndex};
use record::report::{BallotReport, JobReport, TaskReport};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::domain::FailureDomain;

/// The tasks of a longer job are not indexed, because its report omits most ballots.
pub(crate) const TASKS_INDEXED_MAX: u64 = BALLOTS_TASKS_MAX;
/// The name of the report's last field. No JSON string contains these bytes, because it escapes its quotes.
const VERDICTS_FIELD: &[u8] = b"\"verdicts\":";

/// What ballots on different tasks have in common: who cast them, and how they stand.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub(crate) struct BallotKind {
    /// The worker's name.
    pub(crate) name: String,
    /// The worker's key.
    pub(crate) worker: String,
    pub(crate) domain: FailureDomain,
    /// `agrees`, `dissents`, `open` or `equivocates`. For an audit, `passes` or `rejects`.
    pub(crate) standing: String,
    /// Whether it is for the accepted answer, or an audit against another one. Null if nothing was accepted.
    pub(crate) right: Option<bool>,
}

pub(crate) struct IndexedTask {
    /// Without its ballots.
    pub(crate) report: TaskReport,
    /// For each ballot, its position in [`ReportIndex::kinds`].
    pub(crate) ballots: Vec<u32>,
    /// Where the task begins in the file.
    offset: u64,
}

pub(crate) struct ReportIndex {
    path: PathBuf,
    /// Without its verdicts.
    pub(crate) head: JobReport,
    pub(crate) kinds: Vec<BallotKind>,
    /// Empty for a job with more than [`TASKS_INDEXED_MAX`] tasks.
    pub(crate) tasks: Vec<IndexedTask>,
}

/// Returns whether a ballot is for the `accepted` answer, or is an audit against another one. Returns `None` if nothing
/// was accepted.
pub(crate) fn is_right(ballot: &BallotReport, accepted: Option<&str>) -> Option<bool> {
    let accepted = accepted?;
    Some(match &ballot.audit {
        Some(audit) => (ballot.standing == "passes") == (audit.outcome.to_string() == accepted),
        None => ballot.standing == "agrees",
    })
}

impl ReportIndex {
    /// The report of an outline has no ballots, and the file `ballot_index` lists them. Blocks on the disk.
    pub(crate) fn read(path: &Path, ballot_index: Option<&Path>) -> io::Result<Self> {
        let mut file = BufReader::new(File::open(path)?);
        let mut head = Vec::new();
        while !head.ends_with(VERDICTS_FIELD) {
            if file.read_until(b':', &mut head)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        head.extend(b"[]}");
        let head: JobReport = serde_json::from_slice(&head)?;
        let mut index = Self { path: path.to_owned(), head, kinds: Vec::new(), tasks: Vec::new() };
        let mut kinds_of_workers = BTreeMap::new();
        while index.head.tasks <= TASKS_INDEXED_MAX && skip_to_next_task(&mut file)? {
            let offset = file.stream_position()?;
            let mut report = read_task(&mut file)?;
            let mut ballots = Vec::with_capacity(report.ballots.len());
            for ballot in std::mem::take(&mut report.ballots) {
                ballots.push(index.number_of(ballot, report.digest.as_deref(), &mut kinds_of_workers)?);
            }
            index.tasks.push(IndexedTask { report, ballots, offset });
        }
        if let Some(path) = ballot_index.filter(|_| !index.tasks.is_empty()) {
            index.add_ballots(serde_json::from_slice(&std::fs::read(path)?)?)?;
        }
        Ok(index)
    }

    fn add_ballots(&mut self, listed: BallotIndex) -> io::Result<()> {
        let mut kinds_of_workers = BTreeMap::new();
        let mut numbers = Vec::new();
        for sample in listed.kinds {
            numbers.push(self.number_of(sample.ballot, sample.accepted.as_deref(), &mut kinds_of_workers)?);
        }
        if listed.tasks.len() != self.tasks.len() {
            return Err(io::ErrorKind::InvalidData.into());
        }
        for (task, positions) in self.tasks.iter_mut().zip(listed.tasks) {
            let ballots = positions.into_iter().map(|position| numbers.get(position).copied());
            task.ballots = ballots.collect::<Option<_>>().ok_or(io::ErrorKind::InvalidData)?;
        }
        self.tasks.sort_by_key(|task| task.report.index);
        Ok(())
    }

    /// Returns the number of a ballot's kind, and adds the kind if its worker has had no such ballot.
    fn number_of(
        &mut self,
        ballot: BallotReport,
        accepted: Option<&str>,
        kinds_of_workers: &mut BTreeMap<String, Vec<u32>>,
    ) -> io::Result<u32> {
        let right = is_right(&ballot, accepted);
        let BallotReport { name, worker, domain, standing, .. } = ballot;
        let known = kinds_of_workers.entry(worker.clone()).or_default();
        let kind = BallotKind { name, worker, domain, standing, right };
        if let Some(number) = known.iter().find(|number| *self.kind(**number) == kind) {
            return Ok(*number);
        }
        let number = u32::try_from(self.kinds.len()).map_err(io::Error::other)?;
        self.kinds.push(kind);
        known.push(number);
        Ok(number)
    }

    pub(crate) fn kind(&self, number: u32) -> &BallotKind {
        &self.kinds[number as usize]
    }

    pub(crate) fn ballots_of<'i>(&'i self, task: &'i IndexedTask) -> impl Iterator<Item = &'i BallotKind> {
        task.ballots.iter().map(|number| self.kind(*number))
    }

    /// Reads a task with all details of its ballots. Blocks on the disk.
    pub(crate) fn whole_task(&self, task: &IndexedTask) -> io::Result<TaskReport> {
        let mut file = BufReader::new(File::open(&self.path)?);
        file.seek(SeekFrom::Start(task.offset))?;
        read_task(&mut file)
    }
}

/// Skips the punctuation before the next task. Returns `false` at the end of the list.
fn skip_to_next_task(file: &mut BufReader<File>) -> io::Result<bool> {
    loop {
        match file.fill_buf()?.first() {
            Some(b'{') => return Ok(true),
            Some(b']') => return Ok(false),
            Some(_) => file.consume(1),
            None => return Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }
}

/// Reads one object, and nothing after its closing brace.
fn read_task(file: &mut BufReader<File>) -> io::Result<TaskReport> {
    Ok(TaskReport::deserialize(&mut serde_json::Deserializer::from_reader(file))?)
}
