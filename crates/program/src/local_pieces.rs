//! Holds the pieces of a job on the machine that read its files.

use std::{collections::BTreeMap, io};

use job::pieces::PieceSource;
use wire::digest::Digest;

#[derive(Debug, Default)]
pub struct LocalPieces(BTreeMap<Digest, Vec<u8>>);

impl LocalPieces {
    pub(crate) fn extend(&mut self, pieces: Vec<(Digest, Vec<u8>)>) {
        self.0.extend(pieces);
    }
}

impl PieceSource for LocalPieces {
    fn piece(&self, digest: &Digest) -> io::Result<Vec<u8>> {
        let missing = || io::Error::new(io::ErrorKind::NotFound, "it is in none of the job's files");
        self.0.get(digest).cloned().ok_or_else(missing)
    }
}
