//! Defines pieces: the parts in which a job's long files travel. A job lists them by digest, so each piece is
//! checked as it arrives, and an interrupted transfer repeats only the missing ones.

use std::{fmt::Debug, io};

use wire::digest::{Digest, Domain};

/// Returns the digest that names a piece.
#[must_use]
pub fn digest_of_piece(bytes: &[u8]) -> Digest {
    Digest::of(Domain::ExpressionFile, bytes)
}

/// Reads pieces from memory or from the disk.
pub trait PieceSource: Debug + Send + Sync {
    /// Returns the bytes that have this digest.
    ///
    /// # Errors
    /// If the piece is missing, unreadable or damaged.
    fn piece(&self, digest: &Digest) -> io::Result<Vec<u8>>;
}
