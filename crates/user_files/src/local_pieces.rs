//! Holds the pieces of a job on the machine that read its files: in memory, or as places in those files.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
};

use job::pieces::{PieceList, PieceSource, digest_of_piece};
use wire::{digest::Digest, limits::PIECE_BYTES_MAX};

#[derive(Debug, Default)]
pub struct LocalPieces {
    in_memory: BTreeMap<Digest, Vec<u8>>,
    /// The file and the offset.
    on_disk: BTreeMap<Digest, (PathBuf, u64)>,
}

fn next_piece(file: &mut File) -> io::Result<Vec<u8>> {
    let mut piece = Vec::with_capacity(PIECE_BYTES_MAX);
    file.take(PIECE_BYTES_MAX as u64).read_to_end(&mut piece)?;
    Ok(piece)
}

impl LocalPieces {
    pub fn extend(&mut self, pieces: Vec<(Digest, Vec<u8>)>) {
        self.in_memory.extend(pieces);
    }

    /// Hashes the pieces of a file, and remembers where they are.
    pub(crate) fn add_file(&mut self, path: &Path) -> io::Result<PieceList> {
        let mut file = File::open(path)?;
        let mut list = PieceList::default();
        loop {
            let piece = next_piece(&mut file)?;
            if piece.is_empty() {
                return Ok(list);
            }
            let digest = digest_of_piece(&piece);
            self.on_disk.insert(digest, (path.to_owned(), list.length_bytes));
            list.digests.push(digest);
            list.length_bytes += piece.len() as u64;
        }
    }

    pub fn contains(&self, digest: &Digest) -> bool {
        self.in_memory.contains_key(digest) || self.on_disk.contains_key(digest)
    }
}

impl PieceSource for LocalPieces {
    fn piece(&self, digest: &Digest) -> io::Result<Vec<u8>> {
        let Some((path, offset)) = self.on_disk.get(digest) else {
            let missing = || io::Error::new(io::ErrorKind::NotFound, "it is in none of the job's files");
            return self.in_memory.get(digest).cloned().ok_or_else(missing);
        };
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(*offset))?;
        let changed = || io::Error::other(format!("{} has changed since the job was read", path.display()));
        Some(next_piece(&mut file)?).filter(|piece| digest_of_piece(piece) == *digest).ok_or_else(changed)
    }

    fn location(&self, digest: &Digest) -> Option<(PathBuf, u64)> {
        self.on_disk.get(digest).cloned()
    }
}
