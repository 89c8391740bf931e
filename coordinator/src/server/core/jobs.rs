//! Holds the data of jobs that the core needs outside the vote's state machine.

use std::collections::{BTreeMap, BTreeSet};

use job::{SearchView, plan::StageReplay};
use record::{ledger::Entry, state::TaskSet};
use tokio::sync::{oneshot, watch};
use wire::{digest::Digest, identity::NodeId, ids::JobId, status::JobProgress};

use super::{event::JobResult, idle_cards::JobCards, job_definition::JobDefinition};

/// The jobs that the vote's state machine holds.
#[derive(Default)]
pub(super) struct JobRecords {
    records: BTreeMap<JobId, JobRecord>,
    /// The jobs that have a watcher, or that have new entries since their last progress update.
    watched: BTreeSet<JobId>,
    /// The jobs with searches that may have outcomes to read.
    stirred: BTreeSet<JobId>,
}

impl JobRecords {
    pub(super) fn get(&self, job: JobId) -> Option<&JobRecord> {
        self.records.get(&job)
    }

    pub(super) fn get_mut(&mut self, job: JobId) -> Option<&mut JobRecord> {
        self.records.get_mut(&job)
    }

    /// Adds a job, whose progress is then published.
    pub(super) fn insert(&mut self, job: JobId, record: JobRecord) {
        self.stirred.extend(record.searches.is_some().then_some(job));
        self.records.insert(job, record);
        self.watch(job);
    }

    pub(super) fn remove(&mut self, job: JobId) -> Option<JobRecord> {
        self.records.remove(&job)
    }

    pub(super) fn ids(&self) -> impl ExactSizeIterator<Item = JobId> {
        self.records.keys().copied()
    }

    /// Returns `None` unless the job is open.
    pub(super) fn definition(&self, job: JobId) -> Option<&JobDefinition> {
        self.get(job)?.definition.as_ref()
    }

    /// Returns the definitions of the open jobs.
    pub(super) fn definitions(&self) -> impl Iterator<Item = &JobDefinition> {
        self.records.values().filter_map(|record| record.definition.as_ref())
    }

    /// Returns `None` unless the job is open and may have searches.
    pub(super) fn searches_of(&mut self, job: JobId) -> Option<&mut JobSearches> {
        self.records.get_mut(&job)?.searches.as_deref_mut()
    }

    /// Like [`JobRecords::searches_of`], and has the job's outcomes read at the end of this round.
    pub(super) fn stir_searches(&mut self, job: JobId) -> Option<&mut JobSearches> {
        let searches = self.records.get_mut(&job)?.searches.as_deref_mut()?;
        self.stirred.insert(job);
        Some(searches)
    }

    /// Returns the jobs whose outcomes are to be read now. A job that awaits an outcome is returned again.
    pub(super) fn take_stirred_searches(&mut self) -> Vec<JobId> {
        let due = self.stirred.iter().copied().collect();
        let searches = |job: &JobId| self.records.get(job)?.searches.as_ref();
        self.stirred.retain(|job| searches(job).is_some_and(|searches| !searches.unexamined.is_empty()));
        due
    }

    /// Has the job's progress published in the next round, and for as long as it has a watcher.
    pub(super) fn watch(&mut self, job: JobId) {
        self.watched.insert(job);
    }

    /// Returns the jobs whose progress is to be published now, and forgets those without a watcher.
    pub(super) fn take_watched(&mut self) -> Vec<JobId> {
        let due = self.watched.iter().copied().collect();
        self.watched.retain(|job| self.records.get(job).is_some_and(|record| record.progress.has_watchers()));
        due
    }
}

/// The core's data for one job.
pub(super) struct JobRecord {
    /// The job's text and plan. `None` once the job is finished.
    pub(super) definition: Option<JobDefinition>,
    /// Has read the outcomes before the plan's last stage, if this leader has derived that stage.
    pub(super) replay: Option<StageReplay>,
    pub(super) progress: PublishedProgress,
    /// `None` unless the job is open and may have searches.
    pub(super) searches: Option<Box<JobSearches>>,
    pub(super) inline: InlineOutcomes,
    /// The standard error of failed runs in undecided tasks, by task, worker and run.
    pub(super) stderr: BTreeMap<u64, BTreeMap<NodeId, BTreeMap<u32, String>>>,
    /// The digests of the stored outcomes, both accepted and audited ones.
    pub(super) stored: BTreeSet<Digest>,
    pub(super) is_question: bool,
    pub(super) cards: JobCards,
    /// The attached file, if this leader has received it and so holds a reference to it.
    pub(super) held_file: Option<Digest>,
    /// The name and prover of each fetched witness, by task index.
    pub(super) witnesses: BTreeMap<u64, Vec<(Digest, NodeId)>>,
    /// The entries of a small job up to its end, cached so that its result needs no disk read.
    pub(super) entries: Option<Vec<Entry>>,
    /// Receives the result as soon as the job is finished.
    pub(super) result_sender: Option<oneshot::Sender<Box<JobResult>>>,
}

impl JobRecord {
    pub(super) fn new(definition: Option<JobDefinition>, is_question: bool) -> Self {
        let has_searches = definition.as_ref().is_some_and(|definition| definition.plan.may_have_searches());
        let searches =
            || Box::new(JobSearches { view: Some(SearchView::default()), ..JobSearches::default() });
        Self {
            searches: has_searches.then(searches),
            definition,
            replay: None,
            progress: PublishedProgress::default(),
            inline: InlineOutcomes::default(),
            stderr: BTreeMap::new(),
            stored: BTreeSet::new(),
            is_question,
            cards: JobCards::default(),
            held_file: None,
            witnesses: BTreeMap::new(),
            entries: None,
            result_sender: None,
        }
    }
}

/// How far the accepted outcomes of a job's searches have been read.
#[derive(Default)]
pub(super) struct JobSearches {
    /// The decided tasks whose outcomes may still end a search.
    pub(super) unexamined: BTreeSet<u64>,
    /// The number of leading tasks that the view covers.
    pub(super) viewed: u64,
    /// The tasks that the view passes over.
    pub(super) superfluous: TaskSet,
    /// `None` while a reading has it.
    pub(super) view: Option<SearchView>,
    /// A copy of the view after the last reading.
    pub(super) shown: SearchView,
    /// Whether the vote has asked for the next stage.
    pub(super) is_stage_due: bool,
}

/// The progress of a job as its watchers see it, which is committed.
pub(super) struct PublishedProgress {
    sender: watch::Sender<JobProgress>,
    /// The last progress that was published or is waiting for its commit.
    queued: Option<JobProgress>,
}

impl Default for PublishedProgress {
    fn default() -> Self {
        Self { sender: watch::Sender::new(JobProgress::starting()), queued: None }
    }
}

impl PublishedProgress {
    pub(super) fn subscribe(&self) -> watch::Receiver<JobProgress> {
        self.sender.subscribe()
    }

    fn has_watchers(&self) -> bool {
        self.sender.receiver_count() > 0
    }

    pub(super) fn committed(&self) -> watch::Ref<'_, JobProgress> {
        self.sender.borrow()
    }

    /// Notes a progress that will be published after its commit. Returns `false` if it is no news.
    pub(super) fn queue(&mut self, progress: &JobProgress) -> bool {
        let is_news = self.queued.as_ref() != Some(progress);
        if is_news {
            self.queued = Some(progress.clone());
        }
        is_news
    }

    pub(super) fn publish(&self, progress: JobProgress) {
        self.sender.send_replace(progress);
    }
}

/// The outcomes that came with ballots on unsettled tasks, by task index and digest.
#[derive(Default)]
pub(super) struct InlineOutcomes(BTreeMap<u64, BTreeMap<Digest, Vec<u8>>>);

impl InlineOutcomes {
    pub(super) fn insert(&mut self, index: u64, digest: Digest, bytes: Vec<u8>) {
        self.0.entry(index).or_default().insert(digest, bytes);
    }

    pub(super) fn take(&mut self, index: u64, digest: Digest) -> Option<Vec<u8>> {
        let held = self.0.get_mut(&index)?;
        let bytes = held.remove(&digest);
        if held.is_empty() {
            self.0.remove(&index);
        }
        bytes
    }

    pub(super) fn drop_task(&mut self, index: u64) {
        self.0.remove(&index);
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}
