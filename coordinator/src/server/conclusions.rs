//! Adds the conclusions of finished jobs to the job list.
//!
//! A conclusion follows from a job's entries and outcomes, so nothing more is stored.
//! Reading a long job takes seconds. Conclusions are therefore made in the background,
//! the newest first, and kept in memory. A list waits for them only briefly.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use job::plan::{ResultAssembler, VoteEnding, unknown_conclusion};
use ledger::{LedgerReader, certificate::Verdicts};
use record::turnout::{Turnout, unchecked_remark};
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use transport::task;
use wire::{
    conclusion::Conclusion,
    ids::JobId,
    status::{JobState, JobStatus},
};

use super::{core::JobDefinition, outcomes::AcceptedOutcomes};

/// Lists wait for a conclusion until this long after the first of them asked for it.
const WAIT_MAX: Duration = Duration::from_millis(500);
/// The maximum number of reading threads. With two, one long job does not hold up the others.
const READERS_MAX: usize = 2;
/// A job whose outcomes were missing is read again after this time. A follower may have fetched them by then.
const RETRY_DELAY: Duration = Duration::from_secs(30);

pub(crate) struct Conclusions {
    ledger: LedgerReader,
    outcomes: Arc<AcceptedOutcomes>,
    stop: CancellationToken,
    cache: Mutex<ConclusionCache>,
    /// Notifies the waiting lists of each new conclusion.
    concluded: watch::Sender<()>,
    reader_threads: TaskTracker,
}

#[derive(Default)]
struct ConclusionCache {
    known: BTreeMap<JobId, CachedConclusion>,
    /// The jobs that are queued or being read, each with the time until which lists wait for it.
    pending: BTreeMap<JobId, Instant>,
    /// The last one is read first.
    queue: Vec<(JobId, JobState)>,
    readers: usize,
    /// The length of the longest list so far.
    listed_max: usize,
}

struct CachedConclusion {
    conclusion: Conclusion,
    /// Set if something could not be read.
    retry_at: Option<Instant>,
}

#[derive(Debug, thiserror::Error)]
#[error("the coordinator is stopping")]
struct CoordinatorStopping;

impl Conclusions {
    pub(super) fn new(
        ledger: LedgerReader,
        outcomes: Arc<AcceptedOutcomes>,
        stop: CancellationToken,
    ) -> Self {
        Self {
            ledger,
            outcomes,
            stop,
            cache: Mutex::default(),
            concluded: watch::Sender::new(()),
            reader_threads: TaskTracker::new(),
        }
    }

    /// Waits until the coordinator stops and no reader keeps its ledger open.
    pub(super) fn stopped(&self) -> impl Future<Output = ()> + use<> {
        let stop = self.stop.clone();
        let reader_threads = self.reader_threads.clone();
        async move {
            stop.cancelled().await;
            reader_threads.close();
            reader_threads.wait().await;
        }
    }

    /// Gives each finished job its conclusion, unless that takes longer than `WAIT_MAX`. The oldest job
    /// comes first in `jobs`.
    pub(super) async fn add_to(self: &Arc<Self>, jobs: &mut [JobStatus]) {
        let mut concluded = self.concluded.subscribe();
        if let Some(deadline) = self.request(jobs) {
            let is_done = |(): &()| self.cache().pending.values().all(|until| *until <= Instant::now());
            // After the timeout, the list goes out without the missing conclusions.
            let _ = timeout_at(deadline, concluded.wait_for(is_done)).await;
        }
        let cache = self.cache();
        for job in jobs.iter_mut().filter(|job| lacks_conclusion(job)) {
            job.conclusion = cache.known.get(&job.job).map(|cached| cached.conclusion.clone());
        }
    }

    fn cache(&self) -> MutexGuard<'_, ConclusionCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues the jobs that lack a conclusion, and evicts unlisted jobs from the cache.
    /// Returns the deadline until which the caller should wait for the queued jobs.
    fn request(self: &Arc<Self>, jobs: &[JobStatus]) -> Option<Instant> {
        let mut cache = self.cache();
        let now = Instant::now();
        cache.listed_max = cache.listed_max.max(jobs.len());
        // A short list must not evict what the next long one needs.
        if cache.known.len() > 2 * cache.listed_max {
            let listed: BTreeSet<JobId> = jobs.iter().map(|job| job.job).collect();
            cache.known.retain(|job, _| listed.contains(job));
        }
        for job in jobs.iter().filter(|job| lacks_conclusion(job)) {
            let awaited_until = match cache.known.get(&job.job) {
                _ if cache.pending.contains_key(&job.job) => continue,
                None => now + WAIT_MAX,
                Some(cached) if cached.retry_at.is_some_and(|at| at <= now) => now,
                Some(_) => continue,
            };
            cache.pending.insert(job.job, awaited_until);
            cache.queue.push((job.job, job.progress.state));
        }
        if !cache.queue.is_empty() && cache.readers < READERS_MAX && !self.stop.is_cancelled() {
            cache.readers += 1;
            let conclusions = Arc::clone(self);
            let running = self.reader_threads.token();
            drop(task::spawn_blocking(move || {
                conclusions.read_queued();
                drop(conclusions);
                drop(running);
            }));
        }
        cache.pending.values().copied().max().filter(|until| *until > now)
    }

    fn read_queued(&self) {
        while let Some((job, state)) = self.next_queued() {
            let cached = self.read(job, state).unwrap_or_else(|error| CachedConclusion {
                conclusion: unknown_conclusion(&error.to_string()),
                retry_at: Some(Instant::now() + RETRY_DELAY),
            });
            let mut cache = self.cache();
            cache.pending.remove(&job);
            cache.known.insert(job, cached);
            drop(cache);
            self.concluded.send_replace(());
        }
    }

    /// Returns `None`, and counts the reader as gone, if there is nothing more to do.
    fn next_queued(&self) -> Option<(JobId, JobState)> {
        let mut cache = self.cache();
        let next = cache.queue.pop().filter(|_| !self.stop.is_cancelled());
        cache.readers -= usize::from(next.is_none());
        next
    }

    /// Blocks on the disk.
    fn read(&self, job: JobId, state: JobState) -> Result<CachedConclusion, Box<dyn Error>> {
        let definition = JobDefinition::load(job, &self.ledger)?.ok_or("the job's files are missing")?;
        let mut verdicts = Verdicts::default();
        let mut turnout = Turnout::default();
        for found in self.ledger.job_entries(job)? {
            self.check_running()?;
            let (_, entry) = found?;
            verdicts.add(&entry.record);
            turnout.add(&entry.record);
        }
        let mut assembler = ResultAssembler::new(&definition.plan);
        let nowhere = &mut io::sink();
        for (index, digest) in &verdicts.accepted {
            self.check_running()?;
            assembler.skip(index.saturating_sub(assembler.next_task()), nowhere)?;
            if definition.plan.value_is_outcome() && self.outcomes.holds(job, digest) {
                assembler.push_unread_value();
                continue;
            }
            let bytes = self.outcomes.get(job, digest);
            if bytes.is_none_or(|bytes| assembler.push_encoded(&bytes, nowhere).is_err()) {
                assembler.push(None, nowhere)?;
            }
        }
        let reading = assembler.reading(nowhere)?;
        let members = self.ledger.with_applied(|applied| Arc::clone(applied.state.members()))?;
        let vote = VoteEnding {
            state,
            accepted: verdicts.accepted.len() as u64,
            failed: turnout.failed(),
            unchecked: unchecked_remark(&turnout.unchecked(&definition.submitted.policy, &members)),
            voided: turnout.voided().map(|voided| voided.reason(&definition.plan)),
        };
        Ok(CachedConclusion {
            conclusion: reading.conclude(&vote),
            retry_at: reading.lacks_outcomes(&vote).then(|| Instant::now() + RETRY_DELAY),
        })
    }

    /// A reader keeps the ledger open, so it must end soon after the coordinator stops.
    fn check_running(&self) -> Result<(), CoordinatorStopping> {
        if self.stop.is_cancelled() { Err(CoordinatorStopping) } else { Ok(()) }
    }
}

fn lacks_conclusion(job: &JobStatus) -> bool {
    job.progress.state.is_over() && job.conclusion.is_none()
}
