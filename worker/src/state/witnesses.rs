//! Stores the witnesses that audits of a worker's outcomes need, in memory while they fit and otherwise in files.

use std::{
    collections::VecDeque,
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use tempfile::NamedTempFile;
use transport::blob::Blob;
use wire::digest::Digest;

use crate::room::{DiskRoom, RoomHold, WriteNeed};

/// The number of witnesses that stay although nobody holds them, whatever their sizes are. A witness is requested soon or never.
const UNHELD_MAX: usize = 8;
/// Further witnesses stay while they are among so many newest ones in memory. A worker may finish many short tasks of a search
/// before the coordinator asks for the first witness.
const RECENT_MAX: usize = 1024;
/// The maximum total size of those newest witnesses.
const RECENT_BYTES_MAX: u64 = MEMORY_BYTES_MAX / 2;
/// The maximum total size of the witnesses in memory.
const MEMORY_BYTES_MAX: u64 = 64 * 1024 * 1024;

#[derive(Debug)]
pub(super) struct WitnessStore {
    folder: PathBuf,
    room: Arc<DiskRoom>,
    /// The oldest comes first.
    stored: Mutex<VecDeque<StoredWitness>>,
}

#[derive(Debug)]
struct StoredWitness {
    name: Digest,
    /// `None` if the witness is in a file, which the room may have deleted.
    pieces: Option<Vec<Bytes>>,
}

fn length_bytes(pieces: &[Bytes]) -> u64 {
    pieces.iter().map(|piece| piece.len() as u64).sum()
}

/// Counts the newest witnesses that are within [`RECENT_MAX`] and [`RECENT_BYTES_MAX`].
fn recent_count(stored: &VecDeque<StoredWitness>) -> usize {
    let in_memory = stored.iter().rev().take(RECENT_MAX).map_while(|witness| witness.pieces.as_deref());
    let totals = in_memory.scan(0, |total_bytes, pieces| {
        *total_bytes += length_bytes(pieces);
        Some(*total_bytes)
    });
    totals.take_while(|total_bytes| *total_bytes <= RECENT_BYTES_MAX).count()
}

impl WitnessStore {
    /// Deletes the witnesses of earlier runs, because no ballot with a witness survives a restart.
    pub(super) fn open(room: Arc<DiskRoom>) -> Self {
        let folder = room.state_dir().join("witnesses");
        for entry in fs::read_dir(&folder).into_iter().flatten().flatten() {
            // A file that cannot be removed only takes space.
            let _ = fs::remove_file(entry.path());
        }
        Self { folder, room, stored: Mutex::default() }
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    fn path(&self, name: &Digest) -> PathBuf {
        self.folder.join(name.to_string())
    }

    fn stored(&self) -> MutexGuard<'_, VecDeque<StoredWitness>> {
        self.stored.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stores the concatenation of `pieces` as the witness `name`, in place of any earlier one.
    pub(super) fn put(&self, name: Digest, pieces: Vec<Bytes>) -> io::Result<RoomHold> {
        let hold = self.room.hold(self.path(&name));
        let mut stored = self.stored();
        let older = stored.iter().rev().skip(recent_count(&stored)).map(|witness| witness.name);
        let unheld = older.filter(|old| !self.room.is_held(&self.path(old)));
        let replaced: Vec<Digest> = unheld.skip(UNHELD_MAX).chain([name]).collect();
        stored.retain(|witness| !replaced.contains(&witness.name));
        let memory_bytes: u64 =
            stored.iter().filter_map(|witness| witness.pieces.as_deref()).map(length_bytes).sum();
        let fits_in_memory = memory_bytes + length_bytes(&pieces) <= MEMORY_BYTES_MAX;
        stored.push_back(StoredWitness { name, pieces: fits_in_memory.then(|| pieces.clone()) });
        drop(stored);
        for path in replaced.iter().map(|old| self.path(old)) {
            // Most witnesses have no file.
            let _ = fs::remove_file(&path);
            self.room.measure(&path);
        }
        if !fits_in_memory {
            self.room
                .write(length_bytes(&pieces), WriteNeed::Required, move || self.write(&name, &pieces))?;
            self.room.measure(hold.path());
        }
        Ok(hold)
    }

    fn write(&self, name: &Digest, pieces: &[Bytes]) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        let mut file = NamedTempFile::new_in(&self.folder)?;
        pieces.iter().try_for_each(|piece| file.write_all(piece))?;
        system::files::persist(file, &self.path(name))
    }

    fn in_memory(&self, name: &Digest) -> Option<Vec<Bytes>> {
        self.stored().iter().find(|witness| witness.name == *name)?.pieces.clone()
    }

    /// Returns `None` if the witness is gone.
    pub(super) fn hold(&self, name: &Digest) -> Option<RoomHold> {
        let hold = self.room.hold(self.path(name));
        (self.in_memory(name).is_some() || hold.path().exists()).then_some(hold)
    }

    pub(super) async fn blob(&self, name: &Digest) -> io::Result<Option<Blob>> {
        match self.in_memory(name) {
            Some(pieces) => Ok(Some(Blob::Pieces(pieces))),
            None => Blob::from_file(&self.path(name)).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(number: u8) -> Digest {
        Digest([number; 32])
    }

    fn put(store: &WitnessStore, number: u8, lengths: &[u64]) -> RoomHold {
        let piece = |length: &u64| vec![number; usize::try_from(*length).expect("a small number")].into();
        store.put(name(number), lengths.iter().map(piece).collect()).expect("room")
    }

    async fn length(store: &WitnessStore, number: u8) -> Option<u64> {
        store.blob(&name(number)).await.expect("it is read").map(|blob| blob.length_bytes())
    }

    #[tokio::test]
    async fn witnesses_are_served_from_memory_or_a_file_and_the_oldest_unheld_ones_are_evicted() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = WitnessStore::open(DiskRoom::new(folder.path(), u64::MAX));
        let files = || fs::read_dir(store.folder()).expect("the folder").count();
        let _uncounted = put(&store, 100, &[MEMORY_BYTES_MAX - 12]);
        put(&store, 0, &[4]);
        put(&store, 1, &[16]);
        assert_eq!((files(), length(&store, 0).await), (1, Some(4)));
        put(&store, 1, &[20, 12]);
        assert_eq!((files(), length(&store, 1).await), (1, Some(32)));
        for number in 2..=10 {
            put(&store, number, &[16]);
        }
        for (number, expected) in [(0, None), (1, None), (2, Some(16)), (100, Some(MEMORY_BYTES_MAX - 12))] {
            assert_eq!(length(&store, number).await, expected, "witness {number}");
        }
        assert_eq!(files(), 9);
    }

    #[tokio::test]
    async fn many_short_witnesses_stay_and_evict_no_long_one() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = WitnessStore::open(DiskRoom::new(folder.path(), u64::MAX));
        put(&store, 0, &[RECENT_BYTES_MAX + 1]);
        put(&store, 1, &[]);
        for number in 2..=200 {
            put(&store, number, &[100]);
        }
        for (number, expected) in [(0, RECENT_BYTES_MAX + 1), (1, 0), (2, 100)] {
            assert_eq!(length(&store, number).await, Some(expected), "witness {number}");
        }
    }

    #[tokio::test]
    async fn witnesses_in_files_count_towards_the_bound() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = WitnessStore::open(DiskRoom::new(folder.path(), 150_000));
        put(&store, 0, &[MEMORY_BYTES_MAX]);
        put(&store, 1, &[100_000]);
        put(&store, 2, &[100_000]);
        assert!(store.hold(&name(1)).is_none());
        assert_eq!(length(&store, 2).await, Some(100_000));
    }
}
