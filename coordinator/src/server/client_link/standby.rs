//! Streams the ledger to a standby backup: first the entries and outcomes that its copy lacks, then new ones
//! as they are committed.

use std::{
    collections::{BTreeMap, HashSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use record::{
    ledger::{Decided, Record},
    stretch::Stretch,
    verdict::Verdict,
};
use serde_bytes::ByteBuf;
use tokio::sync::watch;
use tracing::warn;
use transport::{Connection, FrameError, Stream, task};
use wire::{codec, digest::Digest, merkle::TreeRoot, message::Response, names::JobId};

use super::{STALL, Unanswered};
use crate::{
    ledger::{JobRows, LedgerError, Progress, Reader},
    server::outcomes::AcceptedOutcomes,
};

/// The approximate size of one segment.
const TOGETHER_BYTES: usize = 1024 * 1024;
/// Commits within this delay are sent together, so that the ledger's database need not be updated for every
/// commit.
const PAUSE: Duration = Duration::from_millis(100);
/// How often to poll for awaited outcomes, which arrive without a ledger entry.
const AWAITED_PAUSE: Duration = Duration::from_secs(1);
/// The size limit for the list of outcomes that a backup lacks, enough for a million.
const AWAITED_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// The maximum number of awaited outcomes per job that one poll looks up.
const LOOKED_FOR: usize = 256;

/// The ledger and the outcomes to stream.
pub(crate) struct Source {
    pub(crate) ledger: Reader,
    pub(crate) outcomes: Arc<AcceptedOutcomes>,
    pub(crate) progress: watch::Receiver<Progress>,
}

/// Streams everything after the prefix `copy` of the ledger, until the backup disconnects.
pub(crate) async fn follow(
    stream: &mut Stream,
    (copy, awaited_bytes): (TreeRoot, u64),
    connection: &Connection,
    Source { ledger, outcomes, mut progress }: Source,
) -> Result<(), Unanswered> {
    let names = stream.reader.exact_bytes(awaited_bytes, AWAITED_BYTES_MAX, STALL).await?;
    let names: Vec<(JobId, Digest)> =
        codec::decode("names of outcomes", &names, names.len()).map_err(FrameError::from)?;
    let mut awaited: BTreeMap<JobId, VecDeque<Digest>> = BTreeMap::new();
    for (job, digest) in names {
        awaited.entry(job).or_default().push_back(digest);
    }
    let here = ledger.clone();
    let is_ours = task::spawn_blocking(move || is_beginning(&here, &copy)).await;
    if !is_ours.map_err(|_| Unanswered::Stopping)?? {
        let reason = "this coordinator's ledger does not continue that copy of it: make a new one with `coordinator \
                      backup`, and let no coordinator run on it while this one does";
        stream.writer.send(&Response::Error(reason.to_owned())).await?;
        return Ok(stream.writer.finish().await?);
    }
    let mut following = Following { ledger, outcomes, next: copy.size, awaited, is_current: true };
    let nothing = Stretch { is_last: true, ..Stretch::default() };
    let mut is_told_all = false;
    loop {
        progress.borrow_and_update();
        loop {
            let read = task::spawn_blocking(move || (following.read(), following)).await;
            let (stretch, still) = read.map_err(|_| Unanswered::Stopping)?;
            following = still;
            let stretch = stretch?;
            if stretch != nothing || !is_told_all {
                let bytes = codec::encode(&stretch);
                stream.writer.feed(&Response::Stretch { length_bytes: bytes.len() as u64 }).await?;
                stream.writer.send_bytes(Bytes::from(bytes)).await?;
                is_told_all = stretch.is_last;
            }
            if following.is_current {
                break;
            }
        }
        tokio::select! {
            news = progress.changed() => news.map_err(|_| Unanswered::Stopping)?,
            // No entry announces the arrival of a long outcome, so poll.
            () = tokio::time::sleep(AWAITED_PAUSE), if !following.awaited.is_empty() => {}
            _ = connection.closed() => return Ok(()),
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn is_beginning(ledger: &Reader, copy: &TreeRoot) -> Result<bool, LedgerError> {
    Ok(copy.size <= ledger.head()?.head.tree.size && ledger.root(copy.size)? == *copy)
}

/// The position of one backup in the stream.
struct Following {
    ledger: Reader,
    outcomes: Arc<AcceptedOutcomes>,
    /// The position of the first entry that the backup lacks.
    next: u64,
    /// The accepted outcomes that the backup lacks, for jobs whose end it has not received. The coordinator
    /// fetches long outcomes only after the verdict.
    awaited: BTreeMap<JobId, VecDeque<Digest>>,
    /// Whether the last read reached the end of the ledger.
    is_current: bool,
}

impl Following {
    /// Reads the next segment. Blocks on the disk.
    fn read(&mut self) -> Result<Stretch, LedgerError> {
        let entries = self.ledger.entries(self.next..)?;
        // Open the rows after the entries, so that they include every outcome that was committed with those
        // entries.
        let rows = self.ledger.job_rows()?;
        let outcomes = Arc::clone(&self.outcomes);
        let mut gathered = Gathered {
            rows,
            outcomes: &outcomes,
            given: HashSet::new(),
            length_bytes: 0,
            stretch: Stretch::default(),
        };
        if self.is_current {
            self.look_for_awaited(&mut gathered);
        }
        for found in entries {
            if gathered.is_full() {
                break;
            }
            let (_, entry) = found?;
            if let Record::Decided(Decided { job, verdict: Verdict::Accepted(digest), .. }) = &entry.record
                && !gathered.give(*job, *digest)
            {
                self.awaited.entry(*job).or_default().push_back(*digest);
            }
            if let Record::Over { job, .. } = &entry.record
                && let Some(awaited) = self.awaited.get_mut(job)
            {
                // Send a job's available outcomes before its end. Lost or removed outcomes are skipped for
                // good.
                while !gathered.is_full()
                    && let Some(digest) = awaited.pop_front()
                {
                    gathered.give(*job, digest);
                }
                if !awaited.is_empty() {
                    break;
                }
                self.awaited.remove(job);
            }
            let bytes = entry.to_bytes();
            gathered.length_bytes += bytes.len();
            gathered.stretch.entries.push(ByteBuf::from(bytes));
            self.next += 1;
        }
        self.is_current = !gathered.is_full();
        let mut stretch = gathered.stretch;
        stretch.is_last = self.is_current;
        Ok(stretch)
    }

    fn look_for_awaited(&mut self, gathered: &mut Gathered<'_>) {
        for (job, digests) in &mut self.awaited {
            for _ in 0..digests.len().min(LOOKED_FOR) {
                if !gathered.is_full()
                    && let Some(digest) = digests.pop_front()
                    && !gathered.give(*job, digest)
                {
                    digests.push_back(digest);
                }
            }
        }
        self.awaited.retain(|_, digests| !digests.is_empty());
    }
}

/// A segment under construction.
struct Gathered<'o> {
    rows: JobRows,
    outcomes: &'o AcceptedOutcomes,
    given: HashSet<(JobId, Digest)>,
    length_bytes: usize,
    stretch: Stretch,
}

impl Gathered<'_> {
    fn is_full(&self) -> bool {
        self.length_bytes >= TOGETHER_BYTES
    }

    /// Adds an accepted outcome to the segment. Returns `false` if the coordinator does not have the outcome.
    fn give(&mut self, job: JobId, digest: Digest) -> bool {
        if self.given.contains(&(job, digest)) {
            return true;
        }
        match self.rows.short_outcome(job, digest) {
            Ok(Some(outcome)) => {
                self.length_bytes += outcome.len();
                self.stretch.outcomes.push((job, digest, ByteBuf::from(outcome)));
            }
            Ok(None) if self.outcomes.is_long(&digest) => self.stretch.long.push(digest),
            Ok(None) => return false,
            // Skip the outcome: the backup is then no worse than this ledger.
            Err(error) => warn!(%error, "an accepted outcome cannot be read"),
        }
        self.given.insert((job, digest));
        true
    }
}
