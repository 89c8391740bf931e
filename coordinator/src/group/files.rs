//! Stores and serves the files that the ledger refers to by digest: long outcomes and expression files. Every
//! member needs a copy of them.

use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use tokio::sync::watch;
use transport::{
    Connection,
    blob::{Blob, BlobError, BlobSource, PartialBlob},
    task,
};
use wire::{
    digest::Digest,
    limits::{EXPRESSION_FILE_BYTES_MAX, OUTCOME_BYTES_MAX},
    message::BlobName,
};

use crate::{
    ledger::{CommitProgress, Durability, LedgerReader},
    server::{client_link::standby::StandbySource, outcomes::AcceptedOutcomes},
};

#[derive(Clone)]
pub(super) struct SharedFiles {
    state_dir: PathBuf,
    ledger: LedgerReader,
}

impl SharedFiles {
    pub(super) fn new(state_dir: &Path, ledger: LedgerReader) -> Self {
        Self { state_dir: state_dir.to_owned(), ledger }
    }

    /// Opens a fresh view of the outcome files on disk. It has no reference counts, because only the leader's
    /// core maintains those.
    fn outcomes(&self) -> io::Result<AcceptedOutcomes> {
        AcceptedOutcomes::open(&self.state_dir, self.ledger.clone(), Durability::Synced)
    }

    /// Fetches a file from a member and stores it durably, unless it is already present. Returns `false` if
    /// the member's copy is missing or corrupt.
    pub(super) async fn fetch(&self, file: BlobName, from: &Connection) -> io::Result<bool> {
        if self.open(file).await?.is_some() {
            return Ok(true);
        }
        let limit_bytes = match file {
            BlobName::Outcome(_) => OUTCOME_BYTES_MAX,
            _ => EXPRESSION_FILE_BYTES_MAX,
        };
        let bytes = match PartialBlob::new(file, limit_bytes).resume(from).await {
            Ok(bytes) => bytes,
            Err(BlobError::Absent { .. } | BlobError::WrongBytes { .. }) => return Ok(false),
            Err(error) => return Err(io::Error::other(error)),
        };
        let this = self.clone();
        let stored = task::spawn_blocking(move || this.store(file, bytes.into()));
        stored.await.map_err(io::Error::other)?.map(|()| true)
    }

    fn store(&self, file: BlobName, bytes: Bytes) -> io::Result<()> {
        match file {
            BlobName::Outcome(digest) => self.outcomes()?.put(digest, bytes),
            BlobName::ExpressionFile(digest) => {
                self.ledger.files().put(digest, bytes).map_err(io::Error::other)
            }
            _ => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    pub(super) fn remove(&self, file: &BlobName) {
        match file {
            BlobName::Outcome(digest) => {
                if let Ok(outcomes) = self.outcomes() {
                    outcomes.long().remove(digest);
                }
            }
            BlobName::ExpressionFile(digest) => self.ledger.files().store().remove(digest),
            _ => {}
        }
    }

    /// Returns the source from which another coordinator can stream this ledger.
    pub(super) fn source(&self, progress: watch::Receiver<CommitProgress>) -> io::Result<StandbySource> {
        let outcomes = self.outcomes()?;
        for digest in outcomes.on_disk() {
            outcomes.adopt_unread(digest);
        }
        Ok(StandbySource { ledger: self.ledger.clone(), outcomes: Arc::new(outcomes), progress })
    }

    /// Lists all local files.
    pub(super) fn names(&self) -> io::Result<BTreeSet<BlobName>> {
        let outcomes = self.outcomes()?.on_disk().into_iter().map(BlobName::Outcome);
        Ok(outcomes
            .chain(self.ledger.files().store().on_disk().into_iter().map(BlobName::ExpressionFile))
            .collect())
    }
}

impl BlobSource for SharedFiles {
    async fn open(&self, name: BlobName) -> io::Result<Option<Blob>> {
        match name {
            BlobName::Outcome(digest) => self.outcomes()?.long().open(&digest).await,
            BlobName::ExpressionFile(digest) => self.expression_file(digest).await,
            _ => Ok(None),
        }
    }
}

impl SharedFiles {
    async fn expression_file(&self, digest: Digest) -> io::Result<Option<Blob>> {
        let files = self.ledger.files().clone();
        let read = task::spawn_blocking(move || files.get(&digest)).await.map_err(io::Error::other)?;
        Ok(read.map_err(io::Error::other)?.map(Blob::Memory))
    }
}
