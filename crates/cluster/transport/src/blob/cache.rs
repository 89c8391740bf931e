//! Retains the most recently used blobs of a store, so that a later job need not transfer them again.

use std::{
    collections::VecDeque,
    io,
    sync::{Arc, Mutex, PoisonError},
};

use bytes::Bytes;
use wire::digest::Digest;

use super::store::BlobStore;

/// One holder of each of the last `count_max` blobs that were used.
#[derive(Debug)]
pub struct BlobCache {
    store: Arc<BlobStore>,
    count_max: usize,
    /// The least recently used comes first.
    recent: Mutex<VecDeque<Digest>>,
}

/// One holder of each of some blobs, until this is dropped. In a store with a directory, the blobs need not
/// exist yet.
#[derive(Debug)]
pub struct HeldBlobs {
    store: Arc<BlobStore>,
    digests: Vec<Digest>,
}

impl BlobCache {
    #[must_use]
    pub fn new(store: Arc<BlobStore>, count_max: usize) -> Self {
        Self { store, count_max, recent: Mutex::default() }
    }

    pub fn store(&self) -> &Arc<BlobStore> {
        &self.store
    }

    /// Marks a blob as just used, and releases the oldest one if the cache is full.
    pub fn touch(&self, digest: Digest) {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        match recent.iter().position(|known| *known == digest) {
            Some(index) => drop(recent.remove(index)),
            None => self.store.hold(digest, 1),
        }
        recent.push_back(digest);
        if recent.len() > self.count_max
            && let Some(oldest) = recent.pop_front()
        {
            self.store.release(&oldest);
        }
    }

    /// Releases all blobs.
    pub fn clear(&self) {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.drain(..).for_each(|digest| self.store.release(&digest));
    }

    /// Returns whether the blob was used recently, and its bytes are still there.
    pub fn has(&self, digest: &Digest) -> bool {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner).contains(digest)
            && self.store.contains(digest)
    }

    /// Protects blobs from eviction.
    #[must_use]
    pub fn hold(&self, digests: &[Digest]) -> HeldBlobs {
        for digest in digests {
            self.store.hold(*digest, 1);
        }
        HeldBlobs { store: Arc::clone(&self.store), digests: digests.to_vec() }
    }
}

impl HeldBlobs {
    #[must_use]
    pub fn store(&self) -> &BlobStore {
        &self.store
    }

    /// Leaves the holders in place. The caller releases them through the store.
    pub fn keep(mut self) {
        self.digests.clear();
    }

    /// Stores the bytes of one of the held blobs.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn fill(&self, digest: Digest, bytes: Bytes) -> io::Result<()> {
        self.store.put(digest, vec![bytes]).map(|()| self.store.release(&digest))
    }
}

impl Drop for HeldBlobs {
    fn drop(&mut self) {
        self.digests.iter().for_each(|digest| self.store.release(digest));
    }
}
