//! Keeps a copy of a coordinator's state up to date, for a standby backup or a lagging member.
//!
//! The files that an entry refers to are stored before the entry. If the source is lost at any moment, the
//! copy is therefore a state that the source could have left after a crash.

use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use bytes::Bytes;
use job::JobSpec;
use record::{
    ledger::{Decided, Entry, Record, Submitted},
    segment::LedgerSegment,
    verdict::Verdict,
};
use tokio::time::timeout;
use tracing::{debug, warn};
use transport::{Backoff, blob::PartialBlob};
use wire::{
    digest::Digest,
    ids::JobId,
    limits::{EXPRESSION_FILE_BYTES_MAX, OUTCOME_BYTES_MAX},
    message::BlobName,
};

use crate::{
    client::{Client, Target},
    exit::CommandError,
    ledger::{Durability, LedgerBatch, LedgerError, ShortOutcome},
    server::{core::JobDefinition, local_ledger::LocalLedger, outcomes::AcceptedOutcomes},
};

/// How long the source may take to send the next segment.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Appends the entries and files of a source coordinator to a local copy.
pub struct LedgerCopier {
    state_dir: PathBuf,
    disk: LocalLedger,
    /// Used only for long outcomes, with one reference each.
    outcomes: AcceptedOutcomes,
    /// Long outcomes of jobs whose values were removed. Other jobs may share them, so each is deleted only if
    /// the source lacks it too.
    maybe_unused: BTreeSet<Digest>,
    /// The stored files that no entry names.
    pieces: BTreeSet<Digest>,
    /// The blob being fetched. It survives a broken connection, so the transfer can resume.
    partial: Option<PartialBlob>,
}

fn unwritable(state_dir: &Path) -> impl Fn(io::Error) -> CommandError {
    |source| CommandError::File { action: "write in", path: state_dir.to_owned(), source }
}

impl LedgerCopier {
    /// Resumes the copy in `state_dir`.
    ///
    /// # Errors
    /// Fails if the outcomes directory cannot be opened.
    pub fn new(state_dir: &Path, disk: LocalLedger) -> Result<Self, CommandError> {
        let outcomes = AcceptedOutcomes::open(state_dir, disk.reader().clone(), Durability::Synced);
        let outcomes = outcomes.map_err(unwritable(state_dir))?;
        for digest in outcomes.on_disk() {
            outcomes.adopt_unread(digest);
        }
        let pieces = &disk.reader().files().store().on_disk() - disk.reader().applied()?.state.files();
        Ok(Self {
            state_dir: state_dir.to_owned(),
            disk,
            outcomes,
            maybe_unused: BTreeSet::new(),
            pieces,
            partial: None,
        })
    }

    /// Returns the number of entries in the copy.
    fn size(&self) -> u64 {
        self.disk.head().head.tree.size
    }

    /// Copies entries until the copy has `until` of them. Tries the coordinators at `addresses` in rotation,
    /// without a time limit.
    ///
    /// # Errors
    /// Fails on a disk error or any other error that a retry cannot fix.
    pub async fn copy_until(
        mut self,
        target: &Target,
        addresses: &[String],
        until: u64,
    ) -> Result<(), CommandError> {
        let (mut backoff, mut has_synced) = (Backoff::new(), false);
        for address in addresses.iter().cycle() {
            // Contact a source at least once if outcomes are missing, because they can arrive without an
            // entry.
            if self.size() >= until && (has_synced || self.awaited()?.is_empty()) {
                break;
            }
            let target = Target { address: address.clone(), ..target.clone() };
            match self.copy_from(&target, until).await {
                Err(CommandError::Broken(reason)) => debug!(%reason, "retrying to fetch the ledger"),
                Err(CommandError::Connect(error)) if error.is_temporary() => {
                    debug!(%error, "retrying to fetch the ledger");
                }
                // That coordinator may have fewer entries than this copy.
                Err(CommandError::Refused(reason)) => {
                    warn!(%reason, %address, "the ledger cannot be fetched there; another coordinator is asked");
                }
                Err(error) => return Err(error),
                Ok(()) => has_synced = true,
            }
            if self.size() < until {
                backoff.wait().await;
            }
        }
        Ok(())
    }

    async fn copy_from(&mut self, target: &Target, until: u64) -> Result<(), CommandError> {
        let client = Client::connect_as_member(target).await?;
        let local = self.disk.head().head.tree;
        let mut stream = client.follow_ledger(local, &self.awaited()?).await?;
        loop {
            let segment = timeout(STALL_TIMEOUT, stream.next()).await;
            let segment = segment.map_err(|_| {
                CommandError::Broken("the coordinator stopped sending its ledger".to_owned())
            })??;
            let is_last = segment.is_last;
            self.append_segment(segment, until, &client).await?;
            // This source is exhausted, but another one may have more entries.
            if is_last || self.size() >= until {
                break;
            }
        }
        client.close().await;
        Ok(())
    }

    /// Lists the accepted outcomes of unfinished jobs that the copy lacks.
    ///
    /// # Errors
    /// Fails if the ledger cannot be read.
    pub fn awaited(&self) -> Result<Vec<(JobId, Digest)>, LedgerError> {
        let mut awaited = Vec::new();
        for job in self.disk.reader().unfinished_jobs()? {
            let missing = self.accepted(job)?.into_iter().filter(|digest| !self.outcomes.holds(job, digest));
            awaited.extend(missing.map(|digest| (job, digest)));
        }
        Ok(awaited)
    }

    /// Fetches the files that a segment refers to, and then appends the segment. The copy grows to at most
    /// `until` entries.
    ///
    /// # Errors
    /// Fails if the connection breaks or a disk write fails.
    pub async fn append_segment(
        &mut self,
        segment: LedgerSegment,
        until: u64,
        client: &Client,
    ) -> Result<(), CommandError> {
        let LedgerSegment { mut entries, outcomes, long_outcomes, .. } = segment;
        let remaining = until.saturating_sub(self.size());
        entries.truncate(usize::try_from(remaining).unwrap_or(usize::MAX));
        let entries: Result<Vec<Entry>, _> = entries.iter().map(|bytes| Entry::from_bytes(bytes)).collect();
        let entries = entries.map_err(|error| {
            let reason = format!("the coordinator's version is newer, install it here as well: {error}");
            CommandError::Refused(reason)
        })?;
        for digest in long_outcomes {
            self.fetch_outcome(digest, client).await?;
        }
        let mut forget = Vec::new();
        for entry in &entries {
            match &entry.record {
                Record::Submitted(submitted @ Submitted { file: Some(file), .. }) => {
                    self.fetch_file(*file, client).await?;
                    self.fetch_pieces(submitted, client).await?;
                }
                Record::Forgotten { job, .. } => {
                    forget.push(*job);
                    self.maybe_unused.extend(self.outcomes.retain_only_long(*job, self.accepted(*job)?));
                }
                _ => {}
            }
        }
        let outcomes = outcomes.into_iter();
        let outcomes =
            outcomes.map(|(job, digest, bytes)| ShortOutcome { job, digest, bytes: bytes.into_vec() });
        let batch = LedgerBatch { entries, outcomes: outcomes.collect(), forget, ..LedgerBatch::default() };
        let written = self.disk.write(batch).await;
        written.map(drop).map_err(|error| CommandError::Coordinator(Box::new(error)))
    }

    async fn fetch_outcome(&mut self, digest: Digest, client: &Client) -> Result<(), CommandError> {
        if !self.outcomes.is_long(&digest)
            && let Some(bytes) = self.fetch(BlobName::Outcome(digest), OUTCOME_BYTES_MAX, client).await?
        {
            self.outcomes.put(digest, bytes).map_err(unwritable(&self.state_dir))?;
        }
        Ok(())
    }

    async fn fetch_file(&mut self, digest: Digest, client: &Client) -> Result<(), CommandError> {
        let files = self.disk.reader().files().clone();
        if files.get(&digest)?.is_none()
            && let Some(bytes) =
                self.fetch(BlobName::ExpressionFile(digest), EXPRESSION_FILE_BYTES_MAX, client).await?
        {
            files.put(digest, bytes)?;
        }
        Ok(())
    }

    /// Fetches the pieces of a job as far as the source still has them, and deletes earlier ones that it has
    /// dropped.
    async fn fetch_pieces(&mut self, submitted: &Submitted, client: &Client) -> Result<(), CommandError> {
        if !JobSpec::parse_recorded(&submitted.text).is_ok_and(|spec| spec.may_read_pieces()) {
            return Ok(());
        }
        let Some(job) = JobDefinition::of(submitted, self.disk.reader())? else { return Ok(()) };
        let wanted: BTreeSet<Digest> = job.plan.pieces().iter().copied().collect();
        if wanted.is_subset(&self.pieces) {
            return Ok(());
        }
        for digest in &self.pieces - &wanted {
            if !client.has_blob(BlobName::ExpressionFile(digest)).await? {
                self.disk.reader().files().store().remove(&digest);
                self.pieces.remove(&digest);
            }
        }
        for digest in wanted {
            self.fetch_file(digest, client).await?;
            if self.disk.reader().files().store().contains(&digest) {
                self.pieces.insert(digest);
            }
        }
        Ok(())
    }

    /// Fetches a blob, resuming a transfer that a broken connection interrupted.
    async fn fetch(
        &mut self,
        name: BlobName,
        length_max_bytes: u64,
        client: &Client,
    ) -> Result<Option<Bytes>, CommandError> {
        let partial = self.partial.take().filter(|partial| partial.name() == name);
        let blob = self.partial.insert(partial.unwrap_or_else(|| PartialBlob::new(name, length_max_bytes)));
        let fetched = client.blob(blob).await?;
        self.partial = None;
        Ok(fetched)
    }

    /// Returns the digests of a job's accepted outcomes.
    fn accepted(&self, job: JobId) -> Result<BTreeSet<Digest>, LedgerError> {
        let mut accepted = BTreeSet::new();
        for entry in self.disk.reader().job_entries(job)? {
            if let Record::Decided(Decided { verdict: Verdict::Accepted(digest), .. }) = entry?.1.record {
                accepted.insert(digest);
            }
        }
        Ok(accepted)
    }

    /// Deletes the long outcomes of removed values, unless the source still has them.
    ///
    /// # Errors
    /// Fails if the connection breaks.
    pub async fn remove_unused(&mut self, client: &Client) -> Result<(), CommandError> {
        if self.maybe_unused.is_empty() {
            return Ok(());
        }
        // Retain the outcomes of running jobs, because the source may be fetching them again.
        let mut needed = BTreeSet::new();
        for job in self.disk.reader().unfinished_jobs()? {
            needed.extend(self.accepted(job)?);
        }
        for digest in &self.maybe_unused - &needed {
            if !client.has_blob(BlobName::Outcome(digest)).await? {
                self.outcomes.remove(&digest, None);
            }
            self.maybe_unused.remove(&digest);
        }
        Ok(())
    }
}
