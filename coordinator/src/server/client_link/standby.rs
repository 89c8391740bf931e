//! Streams the ledger to a standby backup: first the entries and outcomes that its copy lacks, then new ones
//! as they are committed.

use std::{
    collections::{BTreeMap, HashSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use ledger::{CommitProgress, JobRows, LedgerError, LedgerReader};
use record::{
    ledger::{Decided, Record},
    segment::LedgerSegment,
    verdict::Verdict,
};
use serde_bytes::ByteBuf;
use tokio::sync::watch;
use tracing::warn;
use transport::{Connection, FrameError, Stream, task};
use wire::{codec, digest::Digest, ids::JobId, merkle::TreeRoot, message::Response};

use super::{ClientRequestError, STALL_TIMEOUT};
use crate::server::{outcomes::AcceptedOutcomes, refusal::RequestRefusal};

/// The approximate size of one segment.
const SEGMENT_BYTES: usize = 1024 * 1024;
/// Commits within this delay are sent together, so that the ledger's database need not be updated for every
/// commit.
const BATCH_DELAY: Duration = Duration::from_millis(100);
/// How often to poll for awaited outcomes, which arrive without a ledger entry.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The size limit for the list of outcomes that a backup lacks, enough for a million.
const AWAITED_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// The maximum number of awaited outcomes per job that one poll looks up.
const LOOKUPS_MAX: usize = 256;

/// The ledger and the outcomes to stream.
pub(crate) struct StandbySource {
    pub(crate) ledger: LedgerReader,
    pub(crate) outcomes: Arc<AcceptedOutcomes>,
    pub(crate) progress: watch::Receiver<CommitProgress>,
}

/// Streams everything after the prefix `copy` of the ledger, until the backup disconnects.
pub(crate) async fn follow(
    stream: &mut Stream,
    copy: TreeRoot,
    awaited_bytes: u64,
    connection: &Connection,
    source: StandbySource,
) -> Result<(), ClientRequestError> {
    match send_segments(stream, copy, awaited_bytes, connection, source).await {
        // A member gets this refusal too, with its code.
        Err(ClientRequestError::Ledger(error)) if error.is_expiry() => {
            super::finish(stream, &RequestRefusal::CopyExpired(error).to_response(true)).await
        }
        sent => sent,
    }
}

async fn send_segments(
    stream: &mut Stream,
    copy: TreeRoot,
    awaited_bytes: u64,
    connection: &Connection,
    StandbySource { ledger, outcomes, mut progress }: StandbySource,
) -> Result<(), ClientRequestError> {
    let names = stream.reader.exact_bytes(awaited_bytes, AWAITED_BYTES_MAX, STALL_TIMEOUT).await?;
    let names: Vec<(JobId, Digest)> =
        codec::decode("names of outcomes", &names, names.len()).map_err(FrameError::from)?;
    let mut awaited: BTreeMap<JobId, VecDeque<Digest>> = BTreeMap::new();
    for (job, digest) in names {
        awaited.entry(job).or_default().push_back(digest);
    }
    let reader = ledger.clone();
    let is_copy_valid = task::spawn_blocking(move || is_prefix(&reader, &copy)).await;
    if !is_copy_valid.map_err(|_| ClientRequestError::Stopping)?? {
        return Err(RequestRefusal::DivergedCopy.into());
    }
    let mut cursor = StandbyCursor { ledger, outcomes, next: copy.size, awaited, is_current: true };
    let empty = LedgerSegment { is_last: true, ..LedgerSegment::default() };
    let mut sent_last = false;
    loop {
        progress.borrow_and_update();
        loop {
            let read = task::spawn_blocking(move || (cursor.read(), cursor)).await;
            let (segment, returned) = read.map_err(|_| ClientRequestError::Stopping)?;
            cursor = returned;
            let segment = segment?;
            if segment != empty || !sent_last {
                let bytes = codec::encode(&segment);
                stream.writer.feed(&Response::Stretch { length_bytes: bytes.len() as u64 }).await?;
                stream.writer.send_bytes(Bytes::from(bytes)).await?;
                sent_last = segment.is_last;
            }
            if cursor.is_current {
                break;
            }
        }
        tokio::select! {
            changed = progress.changed() => changed.map_err(|_| ClientRequestError::Stopping)?,
            // No entry announces the arrival of a long outcome, so poll.
            () = tokio::time::sleep(POLL_INTERVAL), if !cursor.awaited.is_empty() => {}
            _ = connection.closed() => return Ok(()),
        }
        tokio::time::sleep(BATCH_DELAY).await;
    }
}

fn is_prefix(ledger: &LedgerReader, copy: &TreeRoot) -> Result<bool, LedgerError> {
    Ok(copy.size <= ledger.head()?.head.tree.size && ledger.root(copy.size)? == *copy)
}

/// The position of one backup in the stream.
struct StandbyCursor {
    ledger: LedgerReader,
    outcomes: Arc<AcceptedOutcomes>,
    /// The position of the first entry that the backup lacks.
    next: u64,
    /// The accepted outcomes that the backup lacks, for jobs whose end it has not received. The coordinator
    /// fetches long outcomes only after the verdict.
    awaited: BTreeMap<JobId, VecDeque<Digest>>,
    /// Whether the last read reached the end of the ledger.
    is_current: bool,
}

impl StandbyCursor {
    /// Reads the next segment. Blocks on the disk.
    fn read(&mut self) -> Result<LedgerSegment, LedgerError> {
        // Some entries before the base are kept, but they would not bring the copy up to date.
        if let Some(expired) = self.ledger.expired()?.filter(|expired| self.next < expired.base) {
            return Err(LedgerError::Expired(expired));
        }
        let entries = self.ledger.entries(self.next..)?;
        // Open the rows after the entries, so that they include every outcome that was committed with those
        // entries.
        let rows = self.ledger.job_rows()?;
        let outcomes = Arc::clone(&self.outcomes);
        let mut builder = SegmentBuilder {
            rows,
            outcomes: &outcomes,
            added: HashSet::new(),
            length_bytes: 0,
            segment: LedgerSegment::default(),
        };
        if self.is_current {
            self.poll_awaited(&mut builder);
        }
        for found in entries {
            if builder.is_full() {
                break;
            }
            let (_, entry) = found?;
            if let Record::Decided(Decided { job, verdict: Verdict::Accepted(digest), .. }) = &entry.record
                && !builder.add_outcome(*job, *digest)
            {
                self.awaited.entry(*job).or_default().push_back(*digest);
            }
            if let Record::Over { job, .. } = &entry.record
                && let Some(awaited) = self.awaited.get_mut(job)
            {
                // Send a job's available outcomes before its end. Lost or removed outcomes are skipped for
                // good.
                while !builder.is_full()
                    && let Some(digest) = awaited.pop_front()
                {
                    builder.add_outcome(*job, digest);
                }
                if !awaited.is_empty() {
                    break;
                }
                self.awaited.remove(job);
            }
            let bytes = entry.to_bytes();
            builder.length_bytes += bytes.len();
            builder.segment.entries.push(ByteBuf::from(bytes));
            self.next += 1;
        }
        self.is_current = !builder.is_full();
        let mut segment = builder.segment;
        segment.is_last = self.is_current;
        Ok(segment)
    }

    fn poll_awaited(&mut self, builder: &mut SegmentBuilder<'_>) {
        for (job, digests) in &mut self.awaited {
            for _ in 0..digests.len().min(LOOKUPS_MAX) {
                if !builder.is_full()
                    && let Some(digest) = digests.pop_front()
                    && !builder.add_outcome(*job, digest)
                {
                    digests.push_back(digest);
                }
            }
        }
        self.awaited.retain(|_, digests| !digests.is_empty());
    }
}

/// A segment under construction.
struct SegmentBuilder<'o> {
    rows: JobRows,
    outcomes: &'o AcceptedOutcomes,
    added: HashSet<(JobId, Digest)>,
    length_bytes: usize,
    segment: LedgerSegment,
}

impl SegmentBuilder<'_> {
    fn is_full(&self) -> bool {
        self.length_bytes >= SEGMENT_BYTES
    }

    /// Adds an accepted outcome to the segment. Returns `false` if the coordinator does not have the outcome.
    fn add_outcome(&mut self, job: JobId, digest: Digest) -> bool {
        if self.added.contains(&(job, digest)) {
            return true;
        }
        match self.rows.short_outcome(job, digest) {
            Ok(Some(outcome)) => {
                self.length_bytes += outcome.len();
                self.segment.outcomes.push((job, digest, ByteBuf::from(outcome)));
            }
            Ok(None) if self.outcomes.is_long(&digest) => self.segment.long_outcomes.push(digest),
            Ok(None) => return false,
            // Skip the outcome: the backup is then no worse than this ledger.
            Err(error) => warn!(%error, "an accepted outcome cannot be read"),
        }
        self.added.insert((job, digest));
        true
    }
}
