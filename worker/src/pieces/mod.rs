//! Fetches the pieces that tasks read, and caches them on the disk.
//!
//! A piece is checked against its digest when it arrives, when it is first needed after a restart or a quarantine,
//! and whenever this process reads it. A fetch that loses its connection continues on the next one, and a restarted
//! worker finds the pieces that it had. Pieces count towards the [`DiskRoom`]. When that is full, a piece may be deleted
//! unless a task is using it.

mod sharing;

use std::{
    collections::BTreeSet,
    fs, io,
    path::PathBuf,
    sync::{Arc, PoisonError},
    time::{Duration, SystemTime},
};

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use job::pieces::{PieceSource, digest_of_piece};
use tokio::sync::{Mutex, watch};
use tracing::{debug, info};
use transport::{
    Connection, ConnectionConfig,
    blob::{BlobError, BlobStore, PartialBlob},
    connection::FETCHES_MAX,
    task,
};
use wire::{digest::Digest, identity::SecretKey, limits::PIECE_BYTES_MAX, message::BlobName};

use self::sharing::{PieceExchange, PieceOffer};
use crate::{
    halt::Halt,
    room::{DiskRoom, RoomHold, WriteNeed},
};

/// How long a broken fetch waits for a new connection before it tries the old one again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub(crate) enum PieceFetchError {
    #[error("the task was cancelled")]
    Cancelled,
    #[error("a piece of the job's files did not arrive: {0}")]
    Transfer(BlobError),
    #[error("a piece of the job's files cannot be stored: {0}; free some space or name another --state-dir")]
    Store(io::Error),
}

#[derive(Debug)]
pub(crate) struct PieceCache {
    store: Arc<BlobStore>,
    room: Arc<DiskRoom>,
    /// The pieces of an earlier run that no task has needed yet. They were not synced, so a crash of the
    /// machine may have damaged them.
    unchecked: std::sync::Mutex<BTreeSet<Digest>>,
    offer: Arc<PieceOffer>,
    /// `None` if this worker exchanges no pieces with others.
    exchange: Option<PieceExchange>,
    /// Held during a fetch, so that two tasks do not fetch the same piece.
    fetching: Mutex<()>,
}

/// The pieces of one task, which stay on the disk until this is dropped.
#[derive(Debug)]
pub(crate) struct TaskPieces {
    store: Arc<BlobStore>,
    _holds: Vec<RoomHold>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PieceOrigin {
    Disk,
    Worker,
    Coordinator,
}

/// Tells other workers that a piece is on its way, until this is dropped.
struct ArrivingPiece<'a>(&'a PieceOffer, Digest);

impl Drop for ArrivingPiece<'_> {
    fn drop(&mut self) {
        self.0.arriving.send_if_modified(|arriving| arriving.remove(&self.1));
    }
}

impl PieceCache {
    /// `sharing` is `None` if this worker exchanges no pieces with others.
    pub(crate) fn open(
        room: Arc<DiskRoom>,
        key: &SecretKey,
        exchange: Option<&ConnectionConfig>,
        halt: Halt,
    ) -> Self {
        let directory = room.state_dir().join("pieces");
        let store = Arc::new(BlobStore::spilling(directory.clone(), 0));
        store.remove_unfinished(SystemTime::now());
        room.adopt(&directory);
        let unchecked = store.on_disk();
        let offer = Arc::new(PieceOffer {
            store: Arc::clone(&store),
            arriving: watch::Sender::default(),
            coordinator: watch::Sender::new(None),
            halt,
        });
        let exchange =
            exchange.map(|config| PieceExchange::new(key.clone(), config.clone(), Arc::clone(&offer)));
        Self { store, room, unchecked: unchecked.into(), offer, exchange, fetching: Mutex::default() }
    }

    pub(crate) fn connect(&self, connection: Option<&Connection>) {
        self.offer.coordinator.send_replace(connection.cloned());
    }

    /// Has each piece checked again when it is next needed.
    pub(crate) fn distrust(&self) {
        *self.unchecked.lock().unwrap_or_else(PoisonError::into_inner) = self.store.on_disk();
    }

    fn is_unchecked(&self, digest: &Digest) -> bool {
        self.unchecked.lock().unwrap_or_else(PoisonError::into_inner).contains(digest)
    }

    /// Fetches the missing pieces, and returns all.
    pub(crate) async fn obtain(
        &self,
        digests: &[Digest],
        is_wanted: &(dyn Fn() -> bool + Sync),
    ) -> Result<Arc<TaskPieces>, PieceFetchError> {
        let holds =
            digests.iter().filter_map(|digest| self.store.path(digest)).map(|path| self.room.hold(path));
        let pieces = Arc::new(TaskPieces { store: Arc::clone(&self.store), _holds: holds.collect() });
        let is_missing = |digest: &Digest| self.is_unchecked(digest) || !self.store.contains(digest);
        let wanted: BTreeSet<Digest> = digests.iter().copied().filter(is_missing).collect();
        if !wanted.is_empty() {
            let _turn = self.fetching.lock().await;
            let fetches = stream::iter(wanted).map(|digest| self.obtain_one(digest, &pieces, is_wanted));
            let fetches = fetches.buffer_unordered(FETCHES_MAX).try_collect::<Vec<_>>();
            let origins = self.offer.halt.interrupts(fetches).await;
            if let Some(exchange) = &self.exchange {
                exchange.hang_up().await;
            }
            let origins = origins.ok_or(PieceFetchError::Cancelled)??;
            let [from_disk, from_peers, from_coordinator] =
                [PieceOrigin::Disk, PieceOrigin::Worker, PieceOrigin::Coordinator]
                    .map(|origin| origins.iter().filter(|found| **found == origin).count());
            info!(from_disk, from_peers, from_coordinator, "the pieces of a job's files are here");
        }
        Ok(pieces)
    }

    async fn obtain_one(
        &self,
        digest: Digest,
        pieces: &Arc<TaskPieces>,
        is_wanted: &(dyn Fn() -> bool + Sync),
    ) -> Result<PieceOrigin, PieceFetchError> {
        if self.is_unchecked(&digest) {
            let held = Arc::clone(pieces);
            // Reading deletes a damaged piece.
            let _ = task::spawn_blocking(move || held.piece(&digest).map(drop)).await;
            self.unchecked.lock().unwrap_or_else(PoisonError::into_inner).remove(&digest);
        }
        if self.store.contains(&digest) {
            return Ok(PieceOrigin::Disk);
        }
        self.offer.arriving.send_if_modified(|arriving| arriving.insert(digest));
        let _arriving = ArrivingPiece(&self.offer, digest);
        let (bytes, origin) = self.fetch(digest, is_wanted).await?;
        let held = Arc::clone(pieces);
        let room = Arc::clone(&self.room);
        let stored = task::spawn_blocking(move || held.fill(&room, digest, &bytes)).await;
        let stored = stored.map_err(io::Error::other).flatten();
        stored.map_err(PieceFetchError::Store)?;
        debug!(piece = %digest.short(), ?origin, "a piece has arrived");
        Ok(origin)
    }

    async fn fetch(
        &self,
        digest: Digest,
        is_wanted: &(dyn Fn() -> bool + Sync),
    ) -> Result<(Bytes, PieceOrigin), PieceFetchError> {
        let mut blob = PartialBlob::new(BlobName::AttachedFile(digest), PIECE_BYTES_MAX as u64);
        let mut connections = self.offer.coordinator.subscribe();
        loop {
            if !is_wanted() {
                return Err(PieceFetchError::Cancelled);
            }
            let connection = connections.borrow_and_update().clone();
            if let Some(connection) = connection {
                if let Some(exchange) = &self.exchange
                    && let Some(bytes) = exchange.fetch(digest, &connection).await
                {
                    return Ok((bytes, PieceOrigin::Worker));
                }
                match blob.resume(&connection).await {
                    Ok(bytes) => return Ok((bytes.into(), PieceOrigin::Coordinator)),
                    Err(error) if error.is_resumable() => {}
                    Err(error) => return Err(PieceFetchError::Transfer(error)),
                }
            }
            let _ = tokio::time::timeout(RETRY_INTERVAL, connections.changed()).await;
        }
    }
}

impl TaskPieces {
    /// Stores the bytes of one of the pieces.
    fn fill(&self, room: &DiskRoom, digest: Digest, bytes: &Bytes) -> io::Result<()> {
        let path = self.store.path(&digest).ok_or(io::ErrorKind::NotFound)?;
        room.write(bytes.len() as u64, WriteNeed::Required, || self.store.put(digest, vec![bytes.clone()]))?;
        room.measure(&path);
        // The room alone counts the holders of pieces.
        self.store.reset();
        Ok(())
    }
}

impl PieceSource for TaskPieces {
    /// Deletes a damaged piece, so that the next task fetches it again.
    fn piece(&self, digest: &Digest) -> io::Result<Vec<u8>> {
        let path = self.store.path(digest).unwrap_or_default();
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

    fn location(&self, digest: &Digest) -> io::Result<(PathBuf, u64)> {
        Ok((self.store.path(digest).ok_or(io::ErrorKind::NotFound)?, 0))
    }
}
