//! Reads a job's runs in order, also while the job is open.
//!
//! Tasks are decided in any order, and the coordinator sends their verdicts in that order. The gateway keeps them for
//! each job that is being read, so that every entry is read once. It fetches outcomes by their digests when a page
//! needs them.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use client::{
    Client,
    exit::CommandError,
    runs::{Run, RunCounts},
    verdicts::VerdictPage,
};
use record::verdict::Verdict;
use tokio::sync::Semaphore;
use wire::{
    digest::Digest,
    ids::JobId,
    limits::{RESPONSE_TASKS_MAX, RUNS_PAGE_BYTES, RUNS_PAGE_RUNS_MAX},
};

/// After this time without a run, a request asks the coordinator no further, and gets an empty page.
const WAIT_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of requests that may wait at the coordinator, which fits within one connection's stream limit.
const WAITING_MAX: usize = 32;
/// How often the other requests ask.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The maximum number of jobs whose verdicts are kept.
const FEEDS_MAX: usize = 1024;
/// The memory that the feeds may take, beside the one that was used last.
const FEEDS_BYTES_MAX: usize = 256 << 20;
/// The memory of one verdict in a map, without its reason.
const VERDICT_BYTES: usize = 96;

/// Consecutive runs of a job.
pub(crate) struct RunsRead {
    pub(crate) runs: Vec<RunState>,
    /// The number of runs in the job.
    pub(crate) total: u64,
    pub(crate) is_over: bool,
}

pub(crate) enum RunState {
    Accepted(Run),
    /// The run will never have an accepted result, for this reason.
    Unaccepted(String),
}

/// The feeds of the jobs that were read last, the latest first.
pub(crate) struct RunFeeds {
    feeds: Mutex<VecDeque<(JobId, Arc<Mutex<RunFeed>>)>>,
    waiting: Semaphore,
}

/// What the gateway has read of one job.
#[derive(Default)]
struct RunFeed {
    counts: Option<RunCounts>,
    verdicts: BTreeMap<u64, Verdict>,
    verdicts_bytes: usize,
    entries: u64,
    is_over: bool,
    /// The task in which the last page ended. Its outcome may fill many pages.
    unfinished: Option<DecodedTask>,
}

#[derive(Clone)]
struct DecodedTask {
    index: u64,
    runs: Arc<Vec<Run>>,
    outcome_bytes: usize,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Default for RunFeeds {
    fn default() -> Self {
        Self { feeds: Mutex::default(), waiting: Semaphore::new(WAITING_MAX) }
    }
}

impl RunFeeds {
    /// Returns whether runs of this job have been read lately.
    pub(crate) fn knows(&self, job: JobId) -> bool {
        lock(&self.feeds).iter().any(|(known, _)| *known == job)
    }

    /// Returns a page of runs that begins with `first`, counted from 0. Waits some seconds if that run is open.
    pub(crate) async fn read(
        &self,
        client: &Client,
        job: JobId,
        first: u64,
    ) -> Result<RunsRead, CommandError> {
        let feed = self.feed_of(job);
        let began = Instant::now();
        loop {
            let permit = self.waiting.try_acquire().ok();
            let reader = FeedReader { client, job, feed: &feed, may_wait: permit.is_some() };
            let has_advanced = reader.read_verdicts(first).await?;
            let page = reader.read_runs(first).await?;
            if !page.runs.is_empty() || page.is_over || began.elapsed() >= WAIT_TIMEOUT {
                return Ok(page);
            }
            if permit.is_none() && !has_advanced {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
    }

    /// Returns the feed of a job, and drops the oldest ones beyond the limits.
    fn feed_of(&self, job: JobId) -> Arc<Mutex<RunFeed>> {
        let mut feeds = lock(&self.feeds);
        let known = feeds.iter().position(|(known, _)| *known == job).and_then(|at| feeds.remove(at));
        let feed = known.map_or_default(|(_, feed)| feed);
        let mut total_bytes = 0;
        feeds.retain(|(_, feed)| {
            total_bytes += lock(feed).memory_bytes();
            total_bytes <= FEEDS_BYTES_MAX
        });
        feeds.push_front((job, Arc::clone(&feed)));
        feeds.truncate(FEEDS_MAX);
        feed
    }
}

impl RunFeed {
    fn memory_bytes(&self) -> usize {
        self.verdicts_bytes + self.unfinished.as_ref().map_or(0, |task| task.outcome_bytes)
    }

    /// Adds a page. It may overlap one that another request has added.
    fn add(&mut self, page: VerdictPage) {
        self.counts = self.counts.or(page.counts);
        for (index, verdict) in page.verdicts {
            let reason_bytes = if let Verdict::Failed(reason) = &verdict { reason.len() } else { 0 };
            if self.verdicts.insert(index, verdict).is_none() {
                self.verdicts_bytes += VERDICT_BYTES + reason_bytes;
            }
        }
        self.entries = self.entries.max(page.entries);
        self.is_over |= page.is_over;
    }

    fn has_verdict_on(&self, run: u64) -> bool {
        let task = self.counts.and_then(|counts| counts.task_of(run));
        task.is_some_and(|task| self.verdicts.contains_key(&task))
    }

    /// Returns the digests of the consecutive accepted tasks from `first` on.
    fn digests_from(&self, first: u64, counts: RunCounts) -> Vec<Digest> {
        let tasks = (first..).take_while(|task| !counts.runs_of(*task).is_empty());
        tasks.map_while(|task| self.verdicts.get(&task)?.accepted()).take(RESPONSE_TASKS_MAX).collect()
    }
}

/// One attempt to fill a page.
struct FeedReader<'r> {
    client: &'r Client,
    job: JobId,
    feed: &'r Mutex<RunFeed>,
    /// Whether the coordinator may hold a request until it has an answer.
    may_wait: bool,
}

impl FeedReader<'_> {
    /// Reads the next verdicts, and returns whether the job had further entries.
    async fn read_verdicts(&self, wanted_run: u64) -> Result<bool, CommandError> {
        if lock(self.feed).is_over {
            return Ok(false);
        }
        let entries = lock(self.feed).entries;
        let awaited = self.may_wait && !lock(self.feed).has_verdict_on(wanted_run);
        let page = self.client.verdicts(self.job, entries, awaited).await?;
        let has_advanced = page.entries > entries;
        lock(self.feed).add(page);
        Ok(has_advanced)
    }

    async fn read_runs(&self, first: u64) -> Result<RunsRead, CommandError> {
        let no_counts = || CommandError::Broken("it did not say how many runs the job has".to_owned());
        let counts = lock(self.feed).counts.ok_or_else(no_counts)?;
        // Read first: only what is missing after the job's end is missing for ever.
        let is_over = lock(self.feed).is_over;
        let mut page = PageOfRuns { counts, next: first, runs: Vec::new(), bytes: 0 };
        let mut fetched = VecDeque::new();
        let mut unfinished = lock(self.feed).unfinished.take();
        while let Some(index) = counts.task_of(page.next).filter(|_| !page.is_full()) {
            let verdict = lock(self.feed).verdicts.get(&index).cloned();
            let reason = match verdict {
                None if !is_over => break,
                None => "the job ended before it was decided".to_owned(),
                Some(Verdict::Undecided) => "it is undecided: too few workers agreed".to_owned(),
                Some(Verdict::Failed(reason)) => format!("no worker could run it: {reason}"),
                Some(Verdict::Accepted(_)) => {
                    if let Some(task) = unfinished.take().filter(|task| task.index == index) {
                        self.add_task(&mut page, task);
                        continue;
                    }
                    if fetched.is_empty() {
                        let digests = lock(self.feed).digests_from(index, counts);
                        let awaited = self.may_wait && page.runs.is_empty();
                        fetched = self.client.outcomes(self.job, &digests, awaited).await?.into();
                    }
                    match fetched.pop_front() {
                        None if !is_over => break,
                        None => "its accepted output is lost".to_owned(),
                        Some(bytes) => match counts.decode(index, &bytes) {
                            None => {
                                "its workers agreed on an outcome that is not a list of its runs".to_owned()
                            }
                            Some(runs) => {
                                let task =
                                    DecodedTask { index, runs: Arc::new(runs), outcome_bytes: bytes.len() };
                                self.add_task(&mut page, task);
                                continue;
                            }
                        },
                    }
                }
            };
            page.add_unaccepted(index, &reason);
        }
        Ok(RunsRead { runs: page.runs, total: counts.runs, is_over })
    }

    fn add_task(&self, page: &mut PageOfRuns, task: DecodedTask) {
        page.add_accepted(&task);
        if page.counts.task_of(page.next) == Some(task.index) {
            lock(self.feed).unfinished = Some(task);
        }
    }
}

/// A page that is being filled.
struct PageOfRuns {
    counts: RunCounts,
    /// The run to add next.
    next: u64,
    runs: Vec<RunState>,
    bytes: usize,
}

impl PageOfRuns {
    fn is_full(&self) -> bool {
        self.bytes >= RUNS_PAGE_BYTES || self.runs.len() >= RUNS_PAGE_RUNS_MAX
    }

    fn add_accepted(&mut self, task: &DecodedTask) {
        for (number, run) in self.counts.runs_of(task.index).zip(task.runs.iter()) {
            if number == self.next && !self.is_full() {
                let files = run.files().iter().map(|file| file.path.len() + file.bytes.len());
                self.bytes += run.exit().map_or(0, |(_, output)| output.len()) + files.sum::<usize>();
                self.runs.push(RunState::Accepted(run.clone()));
                self.next += 1;
            }
        }
    }

    fn add_unaccepted(&mut self, task: u64, reason: &str) {
        while self.counts.task_of(self.next) == Some(task) && !self.is_full() {
            self.bytes += reason.len();
            self.runs.push(RunState::Unaccepted(reason.to_owned()));
            self.next += 1;
        }
    }
}
