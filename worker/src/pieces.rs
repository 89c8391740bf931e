//! Fetches the pieces that tasks read, and caches them on the disk.
//!
//! A piece is checked against its digest when it arrives and whenever it is read. A fetch that loses its
//! connection continues on the next one, and a restarted worker finds the pieces that it had. Beyond
//! [`PIECES_CACHED_MAX`], the least recently used pieces that no task holds are deleted.

use std::{
    collections::BTreeSet,
    fs, io,
    path::Path,
    sync::{Arc, PoisonError},
    time::Duration,
};

use compute::control::Control;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use job::pieces::{PieceSource, digest_of_piece};
use tokio::sync::{Mutex, watch};
use transport::{
    Connection,
    blob::{BlobCache, BlobStore, HeldBlobs, PartialBlob},
    task,
};
use wire::{
    digest::Digest,
    limits::{PIECE_BYTES_MAX, PIECES_CACHED_MAX},
    message::BlobName,
};

/// The number of pieces in transfer at once.
const FETCHES: usize = 3;
/// How long a broken fetch waits for a new connection before it tries the old one again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct PieceCache {
    cache: BlobCache,
    /// The pieces of an earlier run that no task has needed yet. They were not synced, so a crash of the
    /// machine may have damaged them.
    unchecked: std::sync::Mutex<BTreeSet<Digest>>,
    /// The connection to the coordinator, while there is one.
    connection: watch::Sender<Option<Connection>>,
    /// Held during a fetch, so that two tasks do not fetch the same piece.
    fetching: Mutex<()>,
}

/// The pieces of one task, which stay on the disk until this is dropped.
#[derive(Debug)]
pub(crate) struct TaskPieces(HeldBlobs);

impl PieceCache {
    pub(crate) fn open(state_dir: &Path) -> Self {
        let store = Arc::new(BlobStore::spilling(state_dir.join("pieces"), 0));
        let cache = BlobCache::new(Arc::clone(&store), PIECES_CACHED_MAX);
        let unchecked = store.on_disk();
        for digest in &unchecked {
            cache.touch(*digest);
        }
        store.remove_unheld();
        Self {
            cache,
            unchecked: unchecked.into(),
            connection: watch::Sender::new(None),
            fetching: Mutex::default(),
        }
    }

    pub(crate) fn connect(&self, connection: Option<&Connection>) {
        self.connection.send_replace(connection.cloned());
    }

    /// Returns the pieces, after fetching those that are missing. The error is a sentence.
    pub(crate) async fn obtain(
        &self,
        digests: &[Digest],
        control: &Control,
    ) -> Result<Arc<TaskPieces>, String> {
        let pieces = Arc::new(TaskPieces(self.cache.hold(digests)));
        let _turn = self.fetching.lock().await;
        let fetches = stream::iter(digests.to_vec()).map(|digest| self.obtain_one(digest, &pieces, control));
        fetches.buffer_unordered(FETCHES).try_collect::<()>().await?;
        Ok(pieces)
    }

    async fn obtain_one(
        &self,
        digest: Digest,
        pieces: &Arc<TaskPieces>,
        control: &Control,
    ) -> Result<(), String> {
        let held = Arc::clone(pieces);
        let is_unchecked = self.unchecked.lock().unwrap_or_else(PoisonError::into_inner).remove(&digest);
        if is_unchecked {
            // Reading deletes a damaged piece.
            let _ = task::spawn_blocking(move || held.piece(&digest).map(drop)).await;
        }
        if !self.cache.store().contains(&digest) {
            let bytes = self.fetch(digest, control).await?;
            let held = Arc::clone(pieces);
            let stored = task::spawn_blocking(move || held.0.fill(digest, bytes.into())).await;
            let stored = stored.map_err(io::Error::other).flatten();
            stored.map_err(|error| format!("a piece of the job's files cannot be stored: {error}"))?;
        }
        self.cache.touch(digest);
        Ok(())
    }

    async fn fetch(&self, digest: Digest, control: &Control) -> Result<Vec<u8>, String> {
        let mut blob = PartialBlob::new(BlobName::ExpressionFile(digest), PIECE_BYTES_MAX as u64);
        let mut connections = self.connection.subscribe();
        loop {
            control.check().map_err(|cancelled| cancelled.to_string())?;
            let connection = connections.borrow_and_update().clone();
            if let Some(connection) = connection {
                match blob.resume(&connection).await {
                    Err(error) if error.is_resumable() => {}
                    fetched => {
                        return fetched
                            .map_err(|error| format!("a piece of the job's files did not arrive: {error}"));
                    }
                }
            }
            let _ = tokio::time::timeout(RETRY_INTERVAL, connections.changed()).await;
        }
    }
}

impl PieceSource for TaskPieces {
    /// Deletes a damaged piece, so that the next task fetches it again.
    fn piece(&self, digest: &Digest) -> io::Result<Vec<u8>> {
        let path = self.0.store().path(digest).unwrap_or_default();
        let bytes = fs::read(&path)?;
        if digest_of_piece(&bytes) == *digest {
            return Ok(bytes);
        }
        fs::remove_file(&path)?;
        Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("{} was damaged, and is deleted", path.display()),
        ))
    }
}
