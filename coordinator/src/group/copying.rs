//! A copy of a coordinator's state that grows with it.
//!
//! What an entry needs beside the ledger is here before the entry: whenever the coordinator is lost, the copy is one that it
//! could have left behind itself.

use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use bytes::Bytes;
use record::{
    ledger::{Decided, Entry, Record, Submitted},
    stretch::Stretch,
    verdict::Verdict,
};
use tokio::time::timeout;
use tracing::{debug, warn};
use transport::{Backoff, blob::PartialBlob};
use wire::{
    digest::Digest,
    limits::{EXPRESSION_FILE_BYTES_MAX, OUTCOME_BYTES_MAX},
    message::BlobName,
    names::JobId,
};

use crate::{
    client::{Client, Target},
    exit::CommandError,
    ledger::{Batch, Durability, LedgerError, ShortOutcome},
    server::{disk::Disk, outcomes::AcceptedOutcomes},
};

/// How long a coordinator may take for the next stretch of what it has.
const STALL: Duration = Duration::from_secs(10);

/// A copy, and what is on its way to it.
pub struct Copying {
    state_dir: PathBuf,
    disk: Disk,
    /// Of these only the long ones, each held once.
    outcomes: AcceptedOutcomes,
    /// Long outcomes of jobs whose values were removed. Other jobs may share them, so the coordinator is asked.
    doubtful: BTreeSet<Digest>,
    /// What is being fetched, or was when the connection broke.
    arriving: Option<PartialBlob>,
}

fn unwritable(state_dir: &Path) -> impl Fn(io::Error) -> CommandError {
    |source| CommandError::File { action: "write in", path: state_dir.to_owned(), source }
}

impl Copying {
    /// Goes on with the copy in a state directory.
    ///
    /// # Errors
    /// When it cannot be used.
    pub fn new(state_dir: &Path, disk: Disk) -> Result<Self, CommandError> {
        let outcomes = AcceptedOutcomes::open(state_dir, disk.reader().clone(), Durability::Synced);
        let outcomes = outcomes.map_err(unwritable(state_dir))?;
        for digest in outcomes.left_behind() {
            outcomes.adopt_unread(digest);
        }
        Ok(Self {
            state_dir: state_dir.to_owned(),
            disk,
            outcomes,
            doubtful: BTreeSet::new(),
            arriving: None,
        })
    }

    /// How many entries are here.
    fn size(&self) -> u64 {
        self.disk.head().head.tree.size
    }

    /// Copies from the coordinators at these addresses until so many entries are here, from one after the other, however long it
    /// takes.
    ///
    /// # Errors
    /// When a ledger does not continue this one, or the disk refuses.
    pub async fn reach(
        mut self,
        target: &Target,
        addresses: &[String],
        until: u64,
    ) -> Result<(), CommandError> {
        let (mut backoff, mut is_asked) = (Backoff::new(), false);
        for address in addresses.iter().cycle() {
            // Outcomes may have come without an entry.
            if self.size() >= until && (is_asked || self.awaited()?.is_empty()) {
                break;
            }
            let target = Target { address: address.clone(), ..target.clone() };
            match self.reach_once(&target, until).await {
                Err(CommandError::Broken(reason)) => debug!(%reason, "the ledger is fetched further"),
                Err(CommandError::Connect(error)) if error.is_temporary() => {
                    debug!(%error, "the ledger is fetched further");
                }
                // It may have less than this one.
                Err(CommandError::Refused(reason)) => {
                    warn!(%reason, %address, "the ledger cannot be fetched there; another coordinator is asked");
                }
                Err(error) => return Err(error),
                Ok(()) => is_asked = true,
            }
            if self.size() < until {
                backoff.wait().await;
            }
        }
        Ok(())
    }

    async fn reach_once(&mut self, target: &Target, until: u64) -> Result<(), CommandError> {
        let client = Client::connect_as_member(target).await?;
        let here = self.disk.head().head.tree;
        let mut coming = client.follow_ledger(here, &self.awaited()?).await?;
        loop {
            let stretch = timeout(STALL, coming.next()).await;
            let stretch = stretch.map_err(|_| CommandError::Broken("it hangs".to_owned()))??;
            let is_last = stretch.is_last;
            self.take(stretch, until, &client).await?;
            // Another one may have more.
            if is_last || self.size() >= until {
                break;
            }
        }
        client.close().await;
        Ok(())
    }

    /// The accepted outcomes that are not here, of jobs that are not over.
    ///
    /// # Errors
    /// When the ledger cannot be read.
    pub fn awaited(&self) -> Result<Vec<(JobId, Digest)>, LedgerError> {
        let mut awaited = Vec::new();
        for job in self.disk.reader().unfinished_jobs()? {
            let missing = self.accepted(job)?.into_iter().filter(|digest| !self.outcomes.holds(job, digest));
            awaited.extend(missing.map(|digest| (job, digest)));
        }
        Ok(awaited)
    }

    /// Writes a stretch down, after the files that it names, up to so many entries.
    ///
    /// # Errors
    /// When the connection breaks, or the disk refuses.
    pub async fn take(&mut self, stretch: Stretch, until: u64, client: &Client) -> Result<(), CommandError> {
        let Stretch { mut entries, outcomes, long, .. } = stretch;
        let room = until.saturating_sub(self.size());
        entries.truncate(usize::try_from(room).unwrap_or(usize::MAX));
        let entries: Result<Vec<Entry>, _> = entries.iter().map(|bytes| Entry::from_bytes(bytes)).collect();
        let entries = entries.map_err(|error| {
            let reason = format!("the coordinator's version is newer, install it here as well: {error}");
            CommandError::Refused(reason)
        })?;
        for digest in long {
            self.fetch_outcome(digest, client).await?;
        }
        let mut forget = Vec::new();
        for entry in &entries {
            match &entry.record {
                Record::Submitted(Submitted { file: Some(file), .. }) => {
                    self.fetch_file(*file, client).await?;
                }
                Record::Forgotten { job, .. } => {
                    forget.push(*job);
                    self.doubtful.extend(self.outcomes.keep_long_of(*job, self.accepted(*job)?));
                }
                _ => {}
            }
        }
        let outcomes = outcomes.into_iter();
        let outcomes =
            outcomes.map(|(job, digest, bytes)| ShortOutcome { job, digest, bytes: bytes.into_vec() });
        let batch = Batch { entries, outcomes: outcomes.collect(), forget, ..Batch::default() };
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

    /// Fetches a blob, or the rest of it where the last connection broke in the middle.
    async fn fetch(
        &mut self,
        name: BlobName,
        length_max_bytes: u64,
        client: &Client,
    ) -> Result<Option<Bytes>, CommandError> {
        let begun = self.arriving.take().filter(|begun| begun.name() == name);
        let blob = self.arriving.insert(begun.unwrap_or_else(|| PartialBlob::new(name, length_max_bytes)));
        let fetched = client.blob(blob).await?;
        self.arriving = None;
        Ok(fetched)
    }

    /// The accepted outcomes of a job.
    fn accepted(&self, job: JobId) -> Result<BTreeSet<Digest>, LedgerError> {
        let mut accepted = BTreeSet::new();
        for entry in self.disk.reader().job_entries(job)? {
            if let Record::Decided(Decided { verdict: Verdict::Accepted(digest), .. }) = entry?.1.record {
                accepted.insert(digest);
            }
        }
        Ok(accepted)
    }

    /// Removes the long outcomes that the coordinator does not have.
    ///
    /// # Errors
    /// When the connection breaks.
    pub async fn let_go(&mut self, client: &Client) -> Result<(), CommandError> {
        if self.doubtful.is_empty() {
            return Ok(());
        }
        // What a job that still runs was decided with, the coordinator may be fetching anew.
        let mut needed = BTreeSet::new();
        for job in self.disk.reader().unfinished_jobs()? {
            needed.extend(self.accepted(job)?);
        }
        for digest in &self.doubtful - &needed {
            if !client.has_blob(BlobName::Outcome(digest)).await? {
                self.outcomes.remove(&digest, None);
            }
            self.doubtful.remove(&digest);
        }
        Ok(())
    }
}
