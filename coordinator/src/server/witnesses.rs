//! Stores the witnesses of the audits in progress. A witness is far larger than its outcome and is
//! useless after the verdict. Witnesses do not survive a restart, because open tasks are recomputed.

use std::{io, path::Path};

use transport::blob::{Blob, BlobStore, LooseBlob, SpooledBlob};
use wire::{digest::Digest, identity::NodeId, merkle::node_digest, message::BlobName};

const MEMORY_BYTES_MAX: usize = 128 * 1024 * 1024;
/// The subdirectory of the state directory for witnesses that do not fit in memory.
pub const WITNESSES_DIR: &str = "witnesses";

/// Witnesses, keyed by [name](job::task::Task::witness_name) and prover.
#[derive(Debug)]
pub struct Witnesses(BlobStore);

fn key(name: Digest, prover: NodeId) -> Digest {
    node_digest(&name, &Digest(prover.0))
}

impl Witnesses {
    /// Opens the `witnesses` directory in `state_dir` and deletes the files of earlier terms.
    pub fn open(state_dir: &Path) -> Self {
        let witnesses = Self(BlobStore::spilling(state_dir.join(WITNESSES_DIR), MEMORY_BYTES_MAX));
        witnesses.0.remove_unheld();
        witnesses
    }

    /// Prepares to fetch a witness of at most `limit_bytes` without holding it.
    pub fn spool(&self, name: Digest, prover: NodeId, limit_bytes: u64) -> SpooledBlob {
        self.0.spool(BlobName::Witness(name, prover), limit_bytes)
    }

    /// Stores a witness, replacing any earlier one. May block on the disk.
    ///
    /// # Errors
    /// Fails if the disk write fails.
    pub fn put(&self, name: Digest, prover: NodeId, witness: LooseBlob) -> io::Result<()> {
        self.remove(name, prover);
        self.0.put_loose(key(name, prover), witness)
    }

    pub fn remove(&self, name: Digest, prover: NodeId) {
        self.0.remove(&key(name, prover));
    }

    /// # Errors
    /// Fails on a disk error.
    pub async fn open_blob(&self, name: Digest, prover: NodeId) -> io::Result<Option<Blob>> {
        self.0.open(&key(name, prover)).await
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use wire::identity::SecretKey;

    use super::*;

    #[tokio::test]
    async fn witnesses_are_served_from_memory_or_a_file_until_they_are_removed() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let witnesses = Witnesses::open(dir.path());
        let prover = SecretKey::from_seed(&[1; 32]).node_id();
        let [long, short, last] = [1, 2, 3].map(|number| Digest([number; 32]));
        let files = || fs::read_dir(dir.path().join("witnesses")).expect("the directory").count();
        witnesses
            .put(long, prover, LooseBlob::Memory(vec![7; MEMORY_BYTES_MAX - 1].into()))
            .expect("fits in memory");
        witnesses.put(short, prover, LooseBlob::Memory(vec![8; 2].into())).expect("spills to disk");
        assert_eq!(files(), 1);
        for (name, length) in [(long, MEMORY_BYTES_MAX as u64 - 1), (short, 2)] {
            let blob = witnesses.open_blob(name, prover).await.expect("it is read").expect("it is there");
            assert_eq!(blob.length_bytes(), length);
        }
        witnesses.remove(long, prover);
        witnesses.put(last, prover, LooseBlob::Memory(vec![9; 2].into())).expect("fits in memory");
        assert_eq!(files(), 1);
        for name in [short, last] {
            witnesses.remove(name, prover);
        }
        assert_eq!(files(), 0);
        for name in [long, short, last] {
            assert!(witnesses.open_blob(name, prover).await.expect("nothing is read").is_none());
        }
    }
}
