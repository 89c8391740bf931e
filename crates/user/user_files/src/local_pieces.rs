//! Holds the pieces of a job on the machine that read its files: in memory, as places in those files, or in a
//! temporary file.
//!
//! A sandbox maps each piece from a file. A piece that no single file has is written to a temporary one when a sandbox
//! first needs it.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use job::pieces::{PieceList, PieceSource, digest_of_piece};
use system::shell::TEMPORARY_FOLDER_VARIABLE;
use tempfile::TempPath;
use wire::{digest::Digest, limits::PIECE_BYTES_MAX};

use crate::concatenation::Concatenation;

/// [`LocalPieces::keep`] holds this many pieces in memory.
const KEPT_IN_MEMORY_MAX: usize = 2;

#[derive(Debug, Default)]
pub struct LocalPieces {
    places: BTreeMap<Digest, PiecePlace>,
    copies: Mutex<Option<PieceCopies>>,
}

#[derive(Debug)]
enum PiecePlace {
    Memory(Vec<u8>),
    File {
        path: PathBuf,
        offset: u64,
    },
    Folder {
        packed: Arc<Concatenation>,
        offset: u64,
    },
    /// A full piece that only the temporary file has.
    Copy,
}

/// A temporary file with pieces.
#[derive(Debug)]
struct PieceCopies {
    file: File,
    /// The path by which another process opens the file.
    path: PathBuf,
    /// Removes the file on drop, if it has a name.
    _name: Option<TempPath>,
    offsets: BTreeMap<Digest, u64>,
}

impl PieceCopies {
    /// Where the system has a path for an open file, the file loses its name, so that a killed process leaves nothing.
    fn create() -> io::Result<Self> {
        let (file, name) = tempfile::Builder::new().prefix("quorate-pieces-").tempfile()?.into_parts();
        let (path, name) = match path_of_open_file(&file) {
            Some(path) => (path, None),
            None => (name.to_path_buf(), Some(name)),
        };
        Ok(Self { file, path, _name: name, offsets: BTreeMap::new() })
    }

    /// Appends a piece to the file, which is created for the first. Returns the piece's place.
    fn append(copies: &mut Option<Self>, digest: Digest, piece: &[u8]) -> io::Result<(PathBuf, u64)> {
        let in_temporary_file = |error: io::Error| {
            io::Error::new(
                error.kind(),
                format!("its temporary copy cannot be written ({error}); set {TEMPORARY_FOLDER_VARIABLE}"),
            )
        };
        let copies = match copies {
            Some(copies) => copies,
            none => none.insert(Self::create().map_err(in_temporary_file)?),
        };
        let offset = copies.file.seek(SeekFrom::End(0))?;
        copies.file.write_all(piece).map_err(in_temporary_file)?;
        copies.offsets.insert(digest, offset);
        Ok((copies.path.clone(), offset))
    }

    fn location(&self, digest: &Digest) -> Option<(PathBuf, u64)> {
        Some((self.path.clone(), *self.offsets.get(digest)?))
    }
}

#[cfg(target_os = "linux")]
fn path_of_open_file(file: &File) -> Option<PathBuf> {
    let process = std::fs::canonicalize("/proc/self").ok()?;
    let path = process.join("fd").join(std::os::fd::AsRawFd::as_raw_fd(file).to_string());
    File::open(&path).is_ok().then_some(path)
}

#[cfg(not(target_os = "linux"))]
fn path_of_open_file(_file: &File) -> Option<PathBuf> {
    None
}

fn next_piece(file: &mut File) -> io::Result<Vec<u8>> {
    let mut piece = Vec::with_capacity(PIECE_BYTES_MAX);
    file.take(PIECE_BYTES_MAX as u64).read_to_end(&mut piece)?;
    Ok(piece)
}

fn piece_at(path: &Path, offset: u64) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(offset))?;
    next_piece(&mut file)
}

impl LocalPieces {
    fn copies(&self) -> MutexGuard<'_, Option<PieceCopies>> {
        self.copies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a full piece that no file has, of which there may be more than fit in memory.
    pub(crate) fn keep(&mut self, digest: Digest, piece: Vec<u8>) -> io::Result<()> {
        assert_eq!(piece.len(), PIECE_BYTES_MAX, "the temporary file records no lengths");
        if self.places.len() < KEPT_IN_MEMORY_MAX {
            self.extend(vec![(digest, piece)]);
        } else if !self.contains(&digest) {
            PieceCopies::append(&mut self.copies(), digest, &piece)?;
            self.places.insert(digest, PiecePlace::Copy);
        }
        Ok(())
    }

    pub fn extend(&mut self, pieces: Vec<(Digest, Vec<u8>)>) {
        for (digest, bytes) in pieces {
            self.places.entry(digest).or_insert(PiecePlace::Memory(bytes));
        }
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
            self.places.insert(digest, PiecePlace::File { path: path.to_owned(), offset: list.length_bytes });
            list.digests.push(digest);
            list.length_bytes += piece.len() as u64;
        }
    }

    /// Like [`LocalPieces::add_file`], for a packed folder.
    pub(crate) fn add_folder(&mut self, packed: Concatenation) -> io::Result<PieceList> {
        let packed = Arc::new(packed);
        let mut list = PieceList { length_bytes: packed.length_bytes(), digests: Vec::new() };
        for offset in (0..list.length_bytes).step_by(PIECE_BYTES_MAX) {
            let digest = digest_of_piece(&packed.read(offset, PIECE_BYTES_MAX)?);
            self.places.entry(digest).or_insert(PiecePlace::Folder { packed: Arc::clone(&packed), offset });
            list.digests.push(digest);
        }
        Ok(list)
    }

    pub fn contains(&self, digest: &Digest) -> bool {
        self.places.contains_key(digest)
    }
}

impl PieceSource for LocalPieces {
    fn piece(&self, digest: &Digest) -> io::Result<Vec<u8>> {
        let missing = || io::Error::new(io::ErrorKind::NotFound, "it is in none of the job's files");
        let (piece, source) = match self.places.get(digest).ok_or_else(missing)? {
            PiecePlace::Memory(bytes) => return Ok(bytes.clone()),
            PiecePlace::File { path, offset } => (piece_at(path, *offset)?, path.display().to_string()),
            PiecePlace::Copy => {
                let location = self.copies().as_ref().and_then(|copies| copies.location(digest));
                let (path, offset) = location.ok_or_else(missing)?;
                (piece_at(&path, offset)?, "the temporary copy of a file".to_owned())
            }
            PiecePlace::Folder { packed, offset } => {
                (packed.read(*offset, PIECE_BYTES_MAX)?, "a file in one of the folders".to_owned())
            }
        };
        let changed = || io::Error::other(format!("{source} has changed since the job was read"));
        Some(piece).filter(|piece| digest_of_piece(piece) == *digest).ok_or_else(changed)
    }

    fn location(&self, digest: &Digest) -> io::Result<(PathBuf, u64)> {
        if let Some(PiecePlace::File { path, offset }) = self.places.get(digest) {
            return Ok((path.clone(), *offset));
        }
        let mut copies = self.copies();
        // A piece that only the temporary file has is found here, so reading a piece below needs no lock.
        if let Some(location) = copies.as_ref().and_then(|copies| copies.location(digest)) {
            return Ok(location);
        }
        PieceCopies::append(&mut copies, *digest, &self.piece(digest)?)
    }
}
