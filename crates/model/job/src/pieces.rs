//! Defines pieces: the parts in which a job's long files travel. A job lists them by digest, so each piece is
//! checked as it arrives, and an interrupted transfer repeats only the missing ones.

use std::{fmt::Debug, io, ops::Range, path::PathBuf};

use wire::{
    digest::{Digest, Domain},
    limits::PIECE_BYTES_MAX,
};

const PIECE_BYTES: u64 = PIECE_BYTES_MAX as u64;

/// Returns the digest that names a piece.
#[must_use]
pub fn digest_of_piece(bytes: &[u8]) -> Digest {
    Digest::of(Domain::AttachedFile, bytes)
}

/// Reads pieces from memory or from the disk.
pub trait PieceSource: Debug + Send + Sync {
    /// Returns the bytes that have this digest.
    ///
    /// # Errors
    /// If the piece is missing, unreadable or damaged.
    fn piece(&self, digest: &Digest) -> io::Result<Vec<u8>>;

    /// Returns a file that has the piece, and the offset at which it starts there.
    ///
    /// # Errors
    /// If the piece is not on the disk, and cannot be put there.
    fn location(&self, _digest: &Digest) -> io::Result<(PathBuf, u64)> {
        Err(io::Error::other("it is not on the disk"))
    }
}

/// Names some bytes by the digests of their pieces.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PieceList {
    pub length_bytes: u64,
    pub digests: Vec<Digest>,
}

impl PieceList {
    /// Cuts the concatenation of `parts` into pieces, and returns their list and their bytes.
    pub fn cut(parts: impl IntoIterator<Item = Vec<u8>>) -> (Self, Vec<(Digest, Vec<u8>)>) {
        let mut pieces = Vec::<Vec<u8>>::new();
        let mut length_bytes = 0;
        for part in parts {
            length_bytes += part.len() as u64;
            let room = pieces.last().map_or(0, |last| PIECE_BYTES_MAX - last.len());
            let (filling, rest) = part.split_at(room.min(part.len()));
            if let Some(last) = pieces.last_mut() {
                last.extend_from_slice(filling);
            }
            pieces.extend(rest.chunks(PIECE_BYTES_MAX).map(<[u8]>::to_vec));
        }
        let pieces: Vec<_> = pieces.into_iter().map(|piece| (digest_of_piece(&piece), piece)).collect();
        (Self { length_bytes, digests: pieces.iter().map(|piece| piece.0).collect() }, pieces)
    }

    /// Returns whether there are as many digests as the length needs.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.digests.len() as u64 == self.length_bytes.div_ceil(PIECE_BYTES)
    }

    /// Returns each piece that overlaps `bytes`, with the range of the overlap within the piece.
    pub fn overlapping(&self, bytes: Range<u64>) -> impl Iterator<Item = (Digest, Range<usize>)> {
        let starts = (0..).map(|index| index * PIECE_BYTES);
        self.digests.iter().zip(starts).filter_map(move |(digest, start)| {
            let within = |offset: u64| usize::try_from(offset.saturating_sub(start).min(PIECE_BYTES)).ok();
            Some((*digest, within(bytes.start)?..within(bytes.end)?))
                .filter(|(_, overlap)| !overlap.is_empty())
        })
    }
}
