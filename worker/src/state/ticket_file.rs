//! Keeps a worker's tickets, and the uncounted ballots that belong to them, across its restart.
//!
//! The file begins with a hash of the rest, keyed by the [`CheckpointAuthor`]. So a damaged file counts as empty, and so
//! does one that another key or another machine has written. A task of its own replaces the whole file at each change.

use std::{
    fs::{self, File},
    io::{self, Read as _, Write as _},
    sync::Arc,
    time::Duration,
};

use serde::{Deserialize, Serialize};
use tokio::{sync::watch, task::JoinHandle, time::timeout};
use tracing::{debug, warn};
use transport::{directory::sync_directory, task};
use wire::{
    ballot::ReplicaId,
    codec,
    digest::Digest,
    domain::FailureDomain,
    limits::{INLINE_OUTCOME_BYTES_MAX, TICKETS_MAX},
    ticket::SealedTicket,
    unit::Unit,
};

use super::checkpoints::CheckpointAuthor;
use crate::room::DiskRoom;

/// The number in the name is the version of the format.
const FILE_NAME: &str = "tickets.1";
const UNFINISHED_NAME: &str = "tickets.unfinished";
const HASH_CONTEXT: &str = "quorate 2027 stored tickets";
/// A ticket and its ballot take less than a short outcome, and the mark of a quarantine less than a ticket's share.
const FILE_BYTES_MAX: usize = (TICKETS_MAX + 1) * 2 * INLINE_OUTCOME_BYTES_MAX;
/// How long the writer waits before it repeats a failed write.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// How long a stopping worker waits for its last write, since a disk may hang.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The content of the file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredTickets {
    /// The last quarantine that the worker knew of. The ballots do not count after a later one.
    pub(crate) quarantine: String,
    /// The oldest comes first.
    pub(crate) tickets: Vec<StoredTicket>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredTicket {
    pub(crate) replica: ReplicaId,
    pub(crate) sealed: SealedTicket,
    /// When the replica was last running or uncounted, to within an hour.
    pub(crate) used_unix_s: u64,
    pub(crate) ballot: Option<StoredBallot>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredBallot {
    pub(crate) digest: Digest,
    pub(crate) domain: FailureDomain,
    /// `None` if the outcome is long, and thus in the store of outcomes.
    #[serde(with = "serde_bytes")]
    pub(crate) outcome: Option<Vec<u8>>,
    pub(crate) compute_us: u64,
    pub(crate) unit: Option<Unit>,
}

#[derive(Debug)]
pub(crate) struct TicketFile {
    room: Arc<DiskRoom>,
    hash_key: [u8; blake3::KEY_LEN],
}

impl TicketFile {
    pub(crate) fn new(room: Arc<DiskRoom>, author: CheckpointAuthor) -> Self {
        let hash_key = blake3::derive_key(HASH_CONTEXT, author.extension().as_bytes());
        Self { room, hash_key }
    }

    /// Returns no tickets if the file is missing, damaged or another author's.
    pub(crate) fn read(&self) -> StoredTickets {
        let path = self.room.state_dir().join(FILE_NAME);
        let Ok(file) = File::open(&path) else { return StoredTickets::default() };
        self.decode(file).unwrap_or_else(|| {
            warn!(path = %path.display(), "the stored tickets are not used: they are damaged, or of another worker or machine");
            // A file that stays only causes this warning again.
            let _ = fs::remove_file(&path);
            StoredTickets::default()
        })
    }

    fn decode(&self, file: File) -> Option<StoredTickets> {
        let mut bytes = Vec::new();
        file.take(FILE_BYTES_MAX as u64).read_to_end(&mut bytes).ok()?;
        let (hash, encoded) = bytes.split_first_chunk::<{ blake3::OUT_LEN }>()?;
        if blake3::keyed_hash(&self.hash_key, encoded) != *hash {
            return None;
        }
        codec::decode("stored tickets", encoded, FILE_BYTES_MAX).ok()
    }

    /// Replaces the file, or removes it if there are no tickets.
    fn write(&self, stored: &StoredTickets) -> io::Result<()> {
        let path = self.room.state_dir().join(FILE_NAME);
        if stored.tickets.is_empty() {
            return match fs::remove_file(path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                removed => removed,
            };
        }
        let encoded = codec::encode(stored);
        let bytes = [blake3::keyed_hash(&self.hash_key, &encoded).as_bytes(), &encoded[..]].concat();
        let unfinished = self.room.state_dir().join(UNFINISHED_NAME);
        let write = || {
            let mut file = File::create(&unfinished)?;
            file.write_all(&bytes)?;
            file.sync_all()
        };
        self.room.retry_while_full(bytes.len() as u64, write)?;
        system::files::rename(&unfinished, &path)?;
        sync_directory(self.room.state_dir())
    }
}

/// Writes the file in the background.
#[derive(Debug)]
pub(crate) struct TicketWriter {
    wanted: watch::Sender<StoredTickets>,
    task: JoinHandle<()>,
}

impl TicketWriter {
    /// `stored` is what the file holds.
    pub(crate) fn start(file: TicketFile, stored: StoredTickets) -> Self {
        let (wanted, changes) = watch::channel(stored);
        Self { wanted, task: task::spawn(write_changes(Arc::new(file), changes)) }
    }

    /// Has the file rewritten, unless it holds these tickets already.
    pub(crate) fn store(&self, stored: StoredTickets) {
        self.wanted.send_if_modified(|wanted| {
            let is_changed = *wanted != stored;
            *wanted = stored;
            is_changed
        });
    }

    /// Waits for the last write.
    pub(crate) async fn close(self) {
        drop(self.wanted);
        if timeout(CLOSE_TIMEOUT, self.task).await.is_err() {
            warn!("the disk does not answer, so the worker may not return to its tasks");
        }
    }
}

async fn write_changes(file: Arc<TicketFile>, mut changes: watch::Receiver<StoredTickets>) {
    let mut has_failed = false;
    loop {
        let is_closed = if has_failed {
            matches!(timeout(RETRY_INTERVAL, changes.changed()).await, Ok(Err(_)))
        } else if changes.changed().await.is_ok() {
            false
        } else {
            return;
        };
        let stored = changes.borrow_and_update().clone();
        let tickets = stored.tickets.len();
        let ballots = stored.tickets.iter().filter(|ticket| ticket.ballot.is_some()).count();
        let file = Arc::clone(&file);
        let written = task::spawn_blocking(move || file.write(&stored)).await;
        let written = written.map_err(io::Error::other).flatten();
        match &written {
            Ok(()) => debug!(tickets, ballots, "stored the tickets"),
            Err(error) if !has_failed => warn!(
                %error,
                "the tickets cannot be stored: the tasks continue, but the worker may not return to them after a restart"
            ),
            Err(_) => {}
        }
        has_failed = written.is_err();
        if is_closed {
            return;
        }
    }
}
