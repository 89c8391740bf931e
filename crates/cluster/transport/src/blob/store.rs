//! Stores bytes by digest, in memory up to a budget and in files beyond it. Coordinators and workers use it
//! for long outcomes, long tasks, witnesses and the files of jobs.
//!
//! A file gets its final name only when it is complete. Blobs are reference-counted and deleted when their
//! last holder releases them. The counts are not persisted, so after a restart the owner must call
//! [`BlobStore::hold`] for each blob that it still needs. The store does not check bytes against their
//! digest.
//!
//! A [retaining](BlobStore::retaining) store deletes nothing by itself. Its holders only protect a blob from
//! [`BlobStore::remove_unused`].

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, BufRead, BufReader, Cursor, Read, Write},
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
    time::SystemTime,
};

use bytes::Bytes;
use tempfile::NamedTempFile;
use wire::{
    digest::{Digest, Domain},
    limits::BLOB_PART_BYTES,
    message::BlobName,
};

use super::{
    fetch::PartialBlob,
    serve::Blob,
    spool::{LooseBlob, SpooledBlob, unfinished_file},
};
use crate::directory::sync_directory;

/// Blobs by digest. Methods that touch a file block on the disk.
#[derive(Debug)]
pub struct BlobStore {
    /// `None` if all blobs stay in memory.
    directory: Option<PathBuf>,
    memory_bytes_max: u64,
    is_synced: bool,
    is_retaining: bool,
    index: Mutex<Index>,
}

#[derive(Debug, Default)]
struct Index {
    held: BTreeMap<Digest, StoredBlob>,
    memory_bytes: u64,
    /// The blobs of a retaining store that lost their last holder since [`BlobStore::begin_sweep`].
    released: BTreeSet<Digest>,
}

#[derive(Debug)]
struct StoredBlob {
    holders: u64,
    /// Needed only for a blob in memory.
    length_bytes: u64,
    /// `None` if the blob is in a file.
    pieces: Option<Vec<Bytes>>,
}

impl Index {
    fn is_held(&self, digest: &Digest) -> bool {
        self.held.get(digest).is_some_and(|held| held.holders > 0)
    }

    fn hold(&mut self, digest: Digest, new: StoredBlob) {
        if let Some(held) = self.held.get_mut(&digest) {
            held.holders += new.holders;
            return;
        }
        self.memory_bytes += if new.pieces.is_some() { new.length_bytes } else { 0 };
        self.held.insert(digest, new);
    }
}

impl BlobStore {
    #[must_use]
    pub fn in_memory() -> Self {
        Self {
            directory: None,
            memory_bytes_max: u64::MAX,
            is_synced: false,
            is_retaining: false,
            index: Mutex::default(),
        }
    }

    /// Returns a store that syncs every blob to a file, so that it survives a power failure.
    #[must_use]
    pub fn durable(directory: PathBuf) -> Self {
        Self { is_synced: true, ..Self::spilling(directory, 0) }
    }

    /// Returns a store that writes files only when its memory budget is used up, and does not sync them.
    #[must_use]
    pub fn spilling(directory: PathBuf, memory_bytes_max: usize) -> Self {
        Self { directory: Some(directory), memory_bytes_max: memory_bytes_max as u64, ..Self::in_memory() }
    }

    /// Makes the store keep a blob after its last holder has released it.
    #[must_use]
    pub fn retaining(self) -> Self {
        Self { is_retaining: true, ..self }
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[must_use]
    pub fn directory(&self) -> Option<&Path> {
        self.directory.as_deref()
    }

    /// Returns the path that a blob's file has or would have, or `None` for an in-memory store.
    #[must_use]
    pub fn path(&self, digest: &Digest) -> Option<PathBuf> {
        Some(self.directory()?.join(digest.to_string()))
    }

    /// Stores the concatenation of `pieces` and adds one holder. An existing file is replaced, which repairs
    /// a damaged one.
    ///
    /// # Errors
    /// On an I/O error. No holder is added then.
    pub fn put(&self, digest: Digest, pieces: Vec<Bytes>) -> io::Result<()> {
        let length_bytes = pieces.iter().map(|piece| piece.len() as u64).sum();
        let mut index = self.index();
        let fits = !self.is_synced && length_bytes <= self.memory_bytes_max - index.memory_bytes;
        let stays_in_memory = index.held.get(&digest).map_or(fits, |held| held.pieces.is_some());
        let Some(directory) = self.directory().filter(|_| !stays_in_memory) else {
            index.hold(digest, StoredBlob { holders: 1, length_bytes, pieces: Some(pieces) });
            return Ok(());
        };
        drop(index);
        let mut file = unfinished_file(directory)?;
        pieces.iter().try_for_each(|piece| file.write_all(piece))?;
        self.put_file(digest, file)
    }

    /// Prepares to fetch a blob of at most `length_max_bytes` for [`BlobStore::put_loose`].
    #[must_use]
    pub fn spool(&self, name: BlobName, length_max_bytes: u64) -> SpooledBlob {
        SpooledBlob::new(PartialBlob::new(name, length_max_bytes), self.directory.clone())
    }

    /// Creates an empty file that the caller fills for [`BlobStore::put_loose`].
    ///
    /// # Errors
    /// On an I/O error, or if the store has no directory.
    pub fn create_file(&self) -> io::Result<NamedTempFile> {
        unfinished_file(self.directory().ok_or(io::ErrorKind::Unsupported)?)
    }

    /// Like [`BlobStore::put`], for a blob from [`BlobStore::spool`] or [`BlobStore::create_file`] of this store.
    ///
    /// # Errors
    /// As [`BlobStore::put`].
    pub fn put_loose(&self, digest: Digest, blob: LooseBlob) -> io::Result<()> {
        match blob {
            LooseBlob::Memory(bytes) => self.put(digest, vec![bytes]),
            LooseBlob::File(file) => self.put_file(digest, file),
        }
    }

    fn put_file(&self, digest: Digest, file: NamedTempFile) -> io::Result<()> {
        let directory = self.directory().ok_or(io::ErrorKind::Unsupported)?;
        if self.is_synced {
            file.as_file().sync_all()?;
        }
        // The lock prevents an earlier holder from deleting the file before the new holder is counted.
        let mut index = self.index();
        if index.held.get(&digest).is_none_or(|held| held.pieces.is_none()) {
            system::files::persist(file, &directory.join(digest.to_string()))?;
        }
        index.hold(digest, StoredBlob { holders: 1, length_bytes: 0, pieces: None });
        drop(index);
        if self.is_synced {
            // Sync the parent too, because the directory itself may be new.
            directory
                .ancestors()
                .take(2)
                .try_for_each(sync_directory)
                .inspect_err(|_| self.release(&digest))?;
        }
        Ok(())
    }

    /// Adds holders to a blob, such as a file from an earlier run. The blob need not exist yet.
    pub fn hold(&self, digest: Digest, holders: u64) {
        self.index().hold(digest, StoredBlob { holders, length_bytes: 0, pieces: None });
    }

    /// Returns the number of holders of each blob.
    pub fn holders(&self) -> BTreeMap<Digest, u64> {
        self.index().held.iter().map(|(digest, held)| (*digest, held.holders)).collect()
    }

    /// Drops all holders and in-memory blobs, as a restart would. The files remain.
    pub fn reset(&self) {
        *self.index() = Index::default();
    }

    /// Removes one holder, and deletes the blob if that was the last and the store is not retaining.
    pub fn release(&self, digest: &Digest) {
        let mut index = self.index();
        match index.held.get_mut(digest) {
            Some(held) if held.holders > 1 => held.holders -= 1,
            Some(held) if self.is_retaining => {
                held.holders = 0;
                if held.pieces.is_none() {
                    index.held.remove(digest);
                }
                index.released.insert(*digest);
            }
            Some(_) => self.remove_from(&mut index, digest),
            None => {}
        }
    }

    /// Returns whether a blob has lost its last holder since [`BlobStore::begin_sweep`].
    pub fn has_released(&self) -> bool {
        !self.index().released.is_empty()
    }

    /// Begins a sweep. The caller then finds out which blobs it needs, and calls [`BlobStore::remove_unused`] for the
    /// others.
    pub fn begin_sweep(&self) {
        self.index().released.clear();
    }

    /// Removes a blob, unless it has had a holder at any moment since [`BlobStore::begin_sweep`].
    pub fn remove_unused(&self, digest: &Digest) {
        let mut index = self.index();
        if !index.is_held(digest) && !index.released.contains(digest) {
            self.remove_from(&mut index, digest);
        }
    }

    /// Removes the unfinished files that were last written before `time`.
    pub fn remove_unfinished(&self, time: SystemTime) {
        for (path, _) in self.files().filter(|(_, digest)| digest.is_none()) {
            if fs::metadata(&path).and_then(|file| file.modified()).is_ok_and(|modified| modified < time) {
                let _ = fs::remove_file(path);
            }
        }
    }

    /// Removes a blob regardless of its holders.
    pub fn remove(&self, digest: &Digest) {
        self.remove_from(&mut self.index(), digest);
    }

    fn remove_from(&self, index: &mut Index, digest: &Digest) {
        if let Some(held) = index.held.remove(digest)
            && held.pieces.is_some()
        {
            index.memory_bytes -= held.length_bytes;
            return;
        }
        // A file that cannot be removed only takes space.
        let _ = self.path(digest).map(fs::remove_file);
    }

    fn files(&self) -> impl Iterator<Item = (PathBuf, Option<Digest>)> {
        let entries = self.directory().into_iter().flat_map(fs::read_dir).flatten().flatten();
        entries.map(|entry| (entry.path(), entry.file_name().to_str().and_then(Digest::from_hex)))
    }

    /// Removes every file without a holder, unfinished ones included.
    pub fn remove_unheld(&self) {
        let index = self.index();
        for (path, digest) in self.files() {
            if !digest.is_some_and(|digest| index.held.contains_key(&digest)) {
                let _ = fs::remove_file(path);
            }
        }
    }

    /// Returns the digests of all files, whether or not they are held.
    pub fn on_disk(&self) -> BTreeSet<Digest> {
        self.files().filter_map(|(_, digest)| digest).collect()
    }

    /// Returns whether the blob's bytes are in memory or on the disk.
    pub fn contains(&self, digest: &Digest) -> bool {
        self.in_memory_blob(digest).is_some() || self.path(digest).is_some_and(|path| path.exists())
    }

    pub fn is_held(&self, digest: &Digest) -> bool {
        self.index().is_held(digest)
    }

    /// Returns the digests of all blobs whose bytes are in memory or on the disk.
    pub fn digests(&self) -> BTreeSet<Digest> {
        let mut digests = self.on_disk();
        let index = self.index();
        digests
            .extend(index.held.iter().filter(|(_, held)| held.pieces.is_some()).map(|(digest, _)| *digest));
        digests
    }

    /// Returns the length of a blob, or `None` if its bytes are not here.
    pub fn length_bytes(&self, digest: &Digest) -> Option<u64> {
        let in_memory =
            self.index().held.get(digest).filter(|held| held.pieces.is_some()).map(|held| held.length_bytes);
        in_memory.or_else(|| Some(fs::metadata(self.path(digest)?).ok()?.len()))
    }

    fn in_memory_blob(&self, digest: &Digest) -> Option<Blob> {
        Some(match self.index().held.get(digest)?.pieces.as_deref()? {
            [whole] => Blob::Memory(whole.clone()),
            pieces => Blob::Pieces(pieces.to_vec()),
        })
    }

    /// Reads a whole blob.
    ///
    /// # Errors
    /// If its file cannot be read, or is longer than `limit_bytes`.
    pub fn get(&self, digest: &Digest, limit_bytes: u64) -> io::Result<Option<Bytes>> {
        match self.in_memory_blob(digest) {
            Some(Blob::Memory(whole)) => return Ok(Some(whole)),
            Some(Blob::Pieces(pieces)) => return Ok(Some(pieces.concat().into())),
            _ => {}
        }
        let mut file = match self.path(digest).map(File::open) {
            None => return Ok(None),
            Some(Err(error)) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Some(file) => file?,
        };
        if file.metadata()?.len() > limit_bytes {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(Some(bytes.into()))
    }

    /// Opens a blob for reading in parts. The reader may block on the disk.
    ///
    /// # Errors
    /// If its file cannot be opened.
    pub fn reader(&self, digest: &Digest) -> io::Result<Option<Box<dyn BufRead>>> {
        if self.in_memory_blob(digest).is_some() {
            return Ok(self
                .get(digest, u64::MAX)?
                .map(|bytes| Box::new(Cursor::new(bytes)) as Box<dyn BufRead>));
        }
        match self.path(digest).map(File::open) {
            None => Ok(None),
            Some(Err(error)) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Some(file) => Ok(Some(Box::new(BufReader::with_capacity(BLOB_PART_BYTES, file?)))),
        }
    }

    /// Hashes the bytes that are stored under `key`, without holding them.
    ///
    /// # Errors
    /// If their file cannot be read.
    pub fn hash(&self, key: &Digest, domain: Domain) -> io::Result<Option<Digest>> {
        self.reader(key)?.map(|mut reader| Digest::of_reader(domain, &mut reader)).transpose()
    }

    /// Opens a blob for sending, without reading its file into memory.
    ///
    /// # Errors
    /// If its file cannot be opened.
    pub async fn open(&self, digest: &Digest) -> io::Result<Option<Blob>> {
        match (self.in_memory_blob(digest), self.path(digest)) {
            (None, Some(path)) => Blob::from_file(&path).await,
            (blob, _) => Ok(blob),
        }
    }
}
