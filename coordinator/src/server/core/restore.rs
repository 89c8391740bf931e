//! The owner as its ledger remembers it: jobs that were not over go on, and those that are can still be asked about.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Instant,
};

use driver::Driver;
use job::JobSpec;
use record::{
    agreed::AgreedValues,
    ledger::{Decided, Enrolment, Record, Submitted, may_follow},
    verdict::Verdict,
};
use tokio::sync::{mpsc, watch};
use tracing::info;
use vote::{Config, Machine, ReplayError, Tasks};
use wire::{digest::Digest, limits::INPUT_QUEUE_MAX, names::JobId};

use super::{
    Core, Event, Known,
    durable::Journal,
    shelf::Shelf,
    submission::JobRecord,
    work::{DecidedTasks, PlannedTasks, Work},
};
use crate::{
    ledger::{Committer, JobRows, LedgerError, Reader, ShortOutcome, unix_now_ms},
    server::{admission::Admission, long_tasks::LongTasks, outcomes::AcceptedOutcomes, witnesses::Witnesses},
};

/// Why a coordinator cannot go on from its ledger.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The ledger cannot be read or written.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// Its entries do not follow each other.
    #[error("the ledger does not make sense at entry {position}: {source}; run `coordinator ledger verify`")]
    Replay {
        /// Which entry.
        position: u64,
        /// What is wrong with it.
        source: ReplayError,
    },
    /// What was remembered of them does not fit.
    #[error("the ledger does not fit what was remembered of it: {0}; run `coordinator ledger verify`")]
    Recall(#[from] ReplayError),
    /// The thread that writes cannot be started.
    #[error("cannot start the thread that writes the ledger: {0}")]
    Thread(std::io::Error),
}

impl Core {
    /// An owner that knows what its ledger tells, and the queue of its events. [`Core::go_on`] follows, unless it is only to be asked.
    /// `seed` is 32 random bytes that nobody else knows; who computes what follows from it. Results that take more than `keep_bytes`
    /// together make room for newer ones. `memory` is what an earlier life remembered of the ledger; without it all entries are read.
    /// Blocks for as long as that takes.
    ///
    /// # Errors
    /// [`RestoreError`] when the ledger cannot be read, or does not make sense.
    pub fn new(
        (config, keep_bytes): (Config, u64),
        seed: [u8; 32],
        writer: Box<dyn Committer>,
        admission: Arc<Admission>,
        (outcomes, witnesses): (Arc<AcceptedOutcomes>, Arc<Witnesses>),
        long_tasks: Arc<LongTasks>,
        memory: Option<Vec<u8>>,
    ) -> Result<(Self, mpsc::Sender<Event>), RestoreError> {
        let (last_ms, now_ms) = (writer.progress().borrow().head.head.at_ms, unix_now_ms());
        let started_ms = if may_follow(last_ms, now_ms) { now_ms } else { last_ms };
        let (sender, events) = mpsc::channel(INPUT_QUEUE_MAX);
        let mut core = Self {
            driver: Driver::new(Machine::new(config, seed)),
            journal: Journal::new(writer),
            admission,
            outcomes,
            witnesses,
            long_tasks,
            peers: BTreeMap::new(),
            clients: BTreeMap::new(),
            unlisted: BTreeSet::new(),
            known: Arc::default(),
            jobs: BTreeMap::new(),
            shelf: Shelf::new(keep_bytes),
            agreed: AgreedValues::default(),
            agreed_changes: watch::Sender::new(()),
            is_restoring: true,
            remembered: 0,
            read_again: 0,
            watched: BTreeSet::new(),
            events,
            sender: sender.downgrade(),
            started: Instant::now(),
            started_ms,
        };
        core.restore(memory)?;
        Ok((core, sender))
    }

    fn restore(&mut self, memory: Option<Vec<u8>>) -> Result<(), RestoreError> {
        let reader = self.journal.writer.reader().clone();
        // An earlier life of this process may have counted them.
        reader.files().store().reset();
        let rows = reader.job_rows()?;
        let left_behind = self.outcomes.left_behind();
        // The jobs that are not over.
        let mut open = BTreeSet::new();
        let known =
            memory.map_or(Ok(0), |memory| self.recall(&memory, (&reader, &rows), &left_behind, &mut open))?;
        for entry in reader.entries(known..)? {
            let (position, mut entry) = entry?;
            self.note_agreed(position, &entry);
            let noted_ms = entry.at_ms;
            // What a clock wrote down that was ahead has happened all the same.
            entry.at_ms = noted_ms.min(self.started_ms);
            self.note_member(&entry);
            let mut tasks = None;
            match &entry.record {
                Record::Enrolled(enrolment) => {
                    Arc::make_mut(&mut self.known).insert(enrolment.worker, Known::of(enrolment));
                }
                Record::Submitted(submitted) => {
                    let is_open = !rows.is_over(submitted.job)?;
                    open.extend(is_open.then_some(submitted.job));
                    tasks = self.restore_job(submitted, is_open, (&reader, &rows))?;
                }
                Record::Decided(decided) => self.find_outcome(decided, &open, &left_behind),
                Record::Forgotten { job, by } => self.note_forgotten(*job, *by, entry.at_ms),
                _ => {}
            }
            self.note_in_job(&entry.record);
            if let Some(job) = entry.record.job().and_then(|job| self.jobs.get_mut(&job)) {
                job.noted_ms = noted_ms;
            }
            let jobs = &self.jobs;
            // Of a job that is over it shows when somebody asks for the result.
            let holds = |job: JobId, digest: &Digest| {
                !open.contains(&job)
                    || jobs.get(&job).is_some_and(|record| record.kept.contains(digest))
                    || rows.has_outcome(job, *digest)
            };
            let replayed = self.driver.replay(&entry, |_| tasks, holds);
            replayed.map_err(|source| RestoreError::Replay { position, source })?;
            if let Record::Over { job, .. } = entry.record {
                let long = self.jobs.get_mut(&job).map(|record| std::mem::take(&mut record.kept));
                self.shelve(job);
                self.note_long(job, long.unwrap_or_default());
                self.lay_down(job);
                self.forget_what_the_machine_forgot();
            }
        }
        self.hold_results()?;
        self.restore_outcomes_owed(&reader)?;
        self.watched.extend(self.jobs.keys());
        Ok(())
    }

    /// Goes on from where the ledger ends: with the jobs that were not over, and without files that nobody needs.
    pub fn go_on(&mut self) {
        self.outcomes.remove_strays();
        self.journal.writer.reader().files().store().remove_unheld();
        self.is_restoring = false;
        self.driver.resume(self.now_ms());
        if self.driver.machine().open_jobs() > 0 {
            info!(jobs = self.driver.machine().open_jobs(), "going on with the jobs that were not over");
        }
        self.obey();
        self.heed_agreed();
        self.restore_settings();
        self.abandon_orphaned_questions();
        self.tell_watchers();
        self.write_down();
    }

    /// A job as it was taken, with its tasks; none where one that is open cannot be planned any more.
    pub(super) fn restore_job(
        &mut self,
        submitted: &Submitted,
        is_open: bool,
        (reader, rows): (&Reader, &JobRows),
    ) -> Result<Option<Box<dyn Tasks>>, RestoreError> {
        let id = submitted.job;
        // Of a job that is over the expression file may be gone, and is not worth reading.
        let is_read = is_open || submitted.file.is_none();
        let work = if is_read { Work::of(submitted, reader)? } else { None };
        let tasks: Option<Box<dyn Tasks>> = match &work {
            Some(work) => Some(Box::new(PlannedTasks::new(work, self.submitter(submitted.submitter, 0)))),
            None if is_open => return Ok(None),
            None => Some(Box::new(DecidedTasks)),
        };
        let name = match &work {
            Some(work) => work.name.clone(),
            None => {
                JobSpec::parse_recorded(&submitted.text).map_or_else(|_| id.to_string(), |spec| spec.name)
            }
        };
        let short_bytes = rows.short_outcomes_bytes(id)?;
        self.jobs.insert(id, JobRecord { short_bytes, ..JobRecord::new(submitted, name, work) });
        // Report and certificate need it, with a value and without.
        if let Some(file) = submitted.file {
            reader.files().store().hold(file, 1);
        }
        Ok(tasks)
    }

    /// Whoever dissented and comes back is told of what was accepted, and fetches it. All other short outcomes are read from beside
    /// the log when somebody asks for them.
    fn restore_outcomes_owed(&mut self, reader: &Reader) -> Result<(), RestoreError> {
        for (job, digest) in self.driver.machine().outcomes_owed() {
            let Some(record) = self.jobs.get_mut(&job).filter(|record| !record.kept.contains(&digest)) else {
                continue;
            };
            if let Some(bytes) = reader.short_outcome(&[job], digest)? {
                record.kept.insert(digest);
                self.outcomes.restore(ShortOutcome { job, digest, bytes });
            }
        }
        Ok(())
    }

    /// Long outcomes are files; of a job that is open, what is neither is fetched again.
    pub(super) fn find_outcome(
        &mut self,
        decided: &Decided,
        open: &BTreeSet<JobId>,
        left_behind: &BTreeSet<Digest>,
    ) {
        let Verdict::Accepted(accepted) = decided.verdict else { return };
        let Some(record) = self.jobs.get_mut(&decided.job) else { return };
        if record.kept.contains(&accepted) || !left_behind.contains(&accepted) {
            return;
        }
        if !open.contains(&decided.job) || self.outcomes.adopt(accepted) {
            record.kept.insert(accepted);
            record.long.insert(accepted);
        }
    }
}

impl Known {
    fn of(enrolment: &Enrolment) -> Self {
        let Enrolment { name, operator, engines, build, .. } = enrolment.clone();
        Self { name, operator, engines, build }
    }
}
