//! Keeps a copy of a coordinator's state up to date, for a standby backup or a lagging member.
//!
//! The files that an entry refers to are stored before the entry. If the source is lost at any moment, the
//! copy is therefore a state that the source could have left after a crash. If the entries that the copy lacks have
//! expired at the source, the copy is replaced as a whole.

use std::{
    fs::{self, File},
    io::Write,
    path::{Path, PathBuf},
    time::Duration,
};

use ledger::{CheckedCopy, DATABASE_FILE, FETCHED_DIR, LedgerBatch, LedgerError, ShortOutcome};
use record::{
    ledger::{Entry, Record, Submitted},
    segment::LedgerSegment,
};
use tokio::time::timeout;
use tracing::{debug, warn};
use transport::{Backoff, task};
use wire::{
    message::BlobName,
    refusal::{Refusal, RefusalCode},
};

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

/// Returns whether a source cannot continue a copy, because the entries at its end have expired.
pub(crate) fn has_expired(error: &CommandError) -> bool {
    matches!(error, CommandError::Refused(Refusal { code: RefusalCode::Removed, .. }))
}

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
            let segment = segment
                .map_err(|_| CommandError::Broken("the coordinator stopped sending its ledger".to_owned()))?;
            if segment.as_ref().is_err_and(has_expired) {
                self.replace(&client).await?;
                break;
            }
            let segment = segment?;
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

    /// Replaces the copy with all that the source has kept.
    ///
    /// # Errors
    /// Fails if the connection breaks, a disk write fails, or the copy has gone on alone.
    pub async fn replace(&self, client: &Client) -> Result<(), CommandError> {
        warn!(
            entries = self.size(),
            "the entries that this ledger lacks have expired; fetching what is kept in its place"
        );
        let folder = self.state_dir.join(FETCHED_DIR);
        let replaced = Box::pin(self.replace_through(&folder, client)).await;
        // The next attempt overwrites what a failure leaves.
        let _ = fs::remove_dir_all(&folder);
        replaced
    }

    async fn replace_through(&self, folder: &Path, client: &Client) -> Result<(), CommandError> {
        let failed = |source| CommandError::File { action: "write in", path: folder.to_owned(), source };
        fs::create_dir_all(folder).map_err(failed)?;
        let mut file = File::create(folder.join(DATABASE_FILE)).map_err(failed)?;
        client.ledger(|chunk| file.write_all(chunk).map_err(failed)).await?;
        drop(file);
        let folder = folder.to_owned();
        let local = self.disk.reader().clone();
        let checked = task::spawn_blocking(move || CheckedCopy::open(&folder, &local)).await;
        let copy = match checked.map_err(CommandError::coordinator)? {
            Err(error @ LedgerError::NotSuperseded { .. }) => return Err(CommandError::coordinator(error)),
            // Another coordinator may have a good copy.
            copy => copy.map_err(|error| CommandError::refused(error.to_string()))?,
        };
        let fetched = copy.reader();
        let needed: Vec<BlobName> =
            fetched.needed_files().map_err(CommandError::coordinator)?.iter().collect();
        for file in needed {
            self.keep(file, client).await?;
        }
        for position in fetched.open_jobs().map_err(CommandError::coordinator)?.into_values() {
            self.keep_pieces(&fetched.submission_at(position).map_err(CommandError::coordinator)?, client)
                .await?;
        }
        self.disk.replace(copy).await.map(drop).map_err(CommandError::coordinator)
    }

    async fn keep_pieces(&self, submitted: &Submitted, client: &Client) -> Result<(), CommandError> {
        for piece in self.disk.reader().pieces_of(submitted).unwrap_or_default() {
            self.keep(BlobName::AttachedFile(piece), client).await?;
        }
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
                    self.keep_pieces(submitted, client).await?;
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
