//! Keeps a copy of a coordinator's state up to date, for a standby backup or a lagging member.
//!
//! The files that an entry refers to are stored before the entry. If the source is lost at any moment, the
//! copy is therefore a state that the source could have left after a crash.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use ledger::{LedgerBatch, ShortOutcome};
use record::{
    ledger::{Entry, Record},
    segment::LedgerSegment,
};
use tokio::time::timeout;
use tracing::{debug, warn};
use transport::Backoff;
use wire::{message::BlobName, refusal::Refusal};

use crate::{
    client::{Client, Target},
    exit::CommandError,
    server::{
        files::{FileKeeper, RestoreFileError},
        local_ledger::LocalLedger,
    },
};

/// How long the source may take to send the next segment.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Appends the entries and files of a source coordinator to a local copy.
pub struct LedgerCopier {
    state_dir: PathBuf,
    disk: LocalLedger,
    files: FileKeeper,
}

impl LedgerCopier {
    /// Resumes the copy in `state_dir`.
    #[must_use]
    pub fn new(state_dir: &Path, disk: LocalLedger) -> Self {
        Self { state_dir: state_dir.to_owned(), files: FileKeeper::new(disk.reader().clone()), disk }
    }

    #[must_use]
    pub fn files(&self) -> &FileKeeper {
        &self.files
    }

    /// Returns the number of entries in the copy.
    fn size(&self) -> u64 {
        self.disk.head().head.tree.size
    }

    /// Copies entries until the copy has `until` of them. Tries the coordinators at `addresses` in turn,
    /// without a time limit.
    ///
    /// # Errors
    /// Fails on a disk error or any other error that a retry cannot fix.
    pub async fn copy_until(
        self,
        target: &Target,
        addresses: Box<dyn Iterator<Item = String> + Send + '_>,
        until: u64,
    ) -> Result<(), CommandError> {
        let mut backoff = Backoff::new();
        let mut has_synced = false;
        for address in addresses {
            // Contact a source at least once if outcomes are missing, because they can arrive without an
            // entry.
            if self.size() >= until
                && (has_synced
                    || self.disk.reader().awaited_outcomes().map_err(CommandError::coordinator)?.is_empty())
            {
                break;
            }
            let target = Target { address: address.clone(), ..target.clone() };
            match self.copy_from(&target, until).await {
                Err(CommandError::Broken(reason)) => debug!(%reason, "retrying to fetch the ledger"),
                // A spare may have been given a member's address, or the member has taken a new key first.
                Err(CommandError::Connect(error))
                    if error.is_temporary() || matches!(error, transport::ConnectError::WrongKey { .. }) =>
                {
                    debug!(%error, "retrying to fetch the ledger");
                }
                // This member takes the new key soon.
                Err(error @ CommandError::RetiredKey { .. }) => {
                    debug!(%error, "retrying to fetch the ledger");
                }
                // That coordinator may have fewer entries than this copy.
                Err(CommandError::Refused(Refusal { reason, .. })) => {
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

    async fn copy_from(&self, target: &Target, until: u64) -> Result<(), CommandError> {
        let client = Client::connect_as_member(target).await?;
        let local = self.disk.head().head.tree;
        let mut stream = client
            .follow_ledger(local, &self.disk.reader().awaited_outcomes().map_err(CommandError::coordinator)?)
            .await?;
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

    /// Fetches the files that a segment refers to, and then appends the segment. The copy grows to at most
    /// `until` entries.
    ///
    /// # Errors
    /// Fails if the connection breaks or a disk write fails.
    pub async fn append_segment(
        &self,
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
            CommandError::refused(reason)
        })?;
        for digest in long_outcomes {
            self.keep(BlobName::Outcome(digest), client).await?;
        }
        let mut forget = Vec::new();
        for entry in &entries {
            match &entry.record {
                Record::Submitted(submitted) => {
                    let Some(file) = submitted.file else { continue };
                    self.keep(BlobName::AttachedFile(file), client).await?;
                    for piece in self.disk.reader().pieces_of(submitted).unwrap_or_default() {
                        self.keep(BlobName::AttachedFile(piece), client).await?;
                    }
                }
                Record::Forgotten { job, .. } => forget.push(*job),
                _ => {}
            }
        }
        let outcomes = outcomes.into_iter();
        let outcomes =
            outcomes.map(|(job, digest, bytes)| ShortOutcome { job, digest, bytes: bytes.into_vec() });
        let batch = LedgerBatch { entries, outcomes: outcomes.collect(), forget, ..LedgerBatch::default() };
        let written = self.disk.write(batch).await;
        written.map(drop).map_err(CommandError::coordinator)
    }

    /// Fetches a file, unless it is here or the source has dropped it.
    async fn keep(&self, file: BlobName, client: &Client) -> Result<(), CommandError> {
        match self.files.keep(file, &client.connection()).await {
            Ok(_) => Ok(()),
            Err(RestoreFileError::Transfer(error)) => Err(CommandError::Broken(error.to_string())),
            Err(RestoreFileError::Disk(source)) => {
                Err(CommandError::File { action: "write in", path: self.state_dir.clone(), source })
            }
            Err(RestoreFileError::Ledger(error)) => Err(CommandError::coordinator(error)),
        }
    }
}
