//! Writes a certificate as a stream, in the order in which it is read.

use std::{
    io::{Read, Seek, SeekFrom, Write},
    ops::Range,
};

use wire::{codec, digest::Digest, identity::SecretKey, merkle::TreeRoot};

use super::{
    CERTIFICATE_MAGIC, CertificateHead, EntryPart,
    hashing_writer::{BuildError, HashingWriter, length_of},
    inclusion::Multiproof,
    preamble::Preamble,
};

/// The chunk size for writing and reading spooled entries.
const CHUNK_BYTES: usize = 256 * 1024;

/// Encodes entries together with their shares of the inclusion proof.
#[derive(Debug)]
struct EntryEncoder {
    proof: Multiproof,
    given: u64,
}

impl EntryEncoder {
    /// Returns the length prefix and the encoded part of the next entry.
    fn part<E: From<BuildError>>(
        &mut self,
        position: u64,
        entry: Vec<u8>,
        root_of: impl FnMut(Range<u64>) -> Result<Digest, E>,
    ) -> Result<([u8; 4], Vec<u8>), E> {
        self.given += 1;
        let before = self.proof.before(position).map_err(|_| BuildError::Position { position })?;
        let between: Vec<Digest> = before.into_iter().map(root_of).collect::<Result<_, E>>()?;
        self.proof.entry(&between, position, &entry).map_err(|_| BuildError::Position { position })?;
        let part = codec::encode(&EntryPart { position, between, entry });
        Ok((length_of(&part)?, part))
    }
}

/// Spools a certificate's entries while the job is still running. The certificate itself can only be started
/// once the final head is known.
#[derive(Debug)]
pub struct EntrySpool<W> {
    out: W,
    /// Encoded parts that are buffered before they are written to `out`.
    unwritten: Vec<u8>,
    /// The number of bytes that `EntrySpool::take_chunk` has returned. The certificate hashes them but does not
    /// write them again.
    taken_bytes: u64,
    entries: EntryEncoder,
}

impl<W: Read + Write + Seek> EntrySpool<W> {
    /// `out` must be empty.
    #[must_use]
    pub fn new(out: W) -> Self {
        Self {
            out,
            unwritten: Vec::new(),
            taken_bytes: 0,
            entries: EntryEncoder { proof: Multiproof::growing(), given: 0 },
        }
    }

    /// Returns the number of entries added so far.
    #[must_use]
    pub fn entry_count(&self) -> u64 {
        self.entries.given
    }

    /// Adds the job's next entry, like [`CertificateBuilder::entry`].
    ///
    /// # Errors
    /// As [`CertificateBuilder::entry`].
    pub fn entry<E: From<BuildError>>(
        &mut self,
        position: u64,
        entry: Vec<u8>,
        root_of: impl FnMut(Range<u64>) -> Result<Digest, E>,
    ) -> Result<(), E> {
        let (length, part) = self.entries.part(position, entry, root_of)?;
        self.unwritten.extend_from_slice(&length);
        self.unwritten.extend_from_slice(&part);
        if self.unwritten.len() >= CHUNK_BYTES {
            self.out.write_all(&self.unwritten).map_err(BuildError::from)?;
            self.unwritten.clear();
        }
        Ok(())
    }

    /// Returns the next chunk of the spooled parts, so that a client can receive them before the certificate
    /// is built. The certificate then omits these bytes. An empty chunk means that nothing is left until
    /// another entry is added.
    ///
    /// # Errors
    /// [`BuildError::Write`].
    pub fn take_chunk(&mut self) -> Result<Vec<u8>, BuildError> {
        self.out.write_all(&self.unwritten)?;
        self.unwritten.clear();
        let end = self.out.stream_position()?;
        let left_bytes = usize::try_from(end - self.taken_bytes).unwrap_or(usize::MAX);
        let mut chunk = vec![0; left_bytes.min(CHUNK_BYTES)];
        if !chunk.is_empty() {
            self.out.seek(SeekFrom::Start(self.taken_bytes))?;
            self.out.read_exact(&mut chunk)?;
            self.out.seek(SeekFrom::Start(end))?;
            self.taken_bytes += chunk.len() as u64;
        }
        Ok(chunk)
    }
}

/// Writes a certificate. Add all entries, call [`CertificateBuilder::end_entries`], add all outcomes, and then call
/// [`CertificateBuilder::finish`].
#[derive(Debug)]
pub struct CertificateBuilder<W> {
    out: HashingWriter<W>,
    tree: TreeRoot,
    entries: EntryEncoder,
    announced: u64,
    entries_ended: bool,
}

impl<W: Write> CertificateBuilder<W> {
    /// Starts the certificate of a job that has `entries` entries in the ledger with this head. `file` is the
    /// attached file, if the job has one.
    ///
    /// # Errors
    /// [`BuildError::Write`].
    pub fn begin(
        out: W,
        head: impl Into<CertificateHead>,
        entries: u64,
        file: Option<&[u8]>,
    ) -> Result<Self, BuildError> {
        Self::begin_on(HashingWriter::new(out, false), head.into(), entries, file)
    }

    /// Starts an abridged certificate, which omits the attached file and the outcomes. The caller must
    /// still supply them, because the signature covers them. A [`Completion`](super::Completion) inserts them
    /// again.
    ///
    /// # Errors
    /// As [`CertificateBuilder::begin`].
    pub fn abridged(
        out: W,
        head: impl Into<CertificateHead>,
        entries: u64,
        file: Option<&[u8]>,
    ) -> Result<Self, BuildError> {
        Self::begin_on(HashingWriter::new(out, true), head.into(), entries, file)
    }

    fn begin_on(
        mut out: HashingWriter<W>,
        CertificateHead { head, cosigned, key_changes }: CertificateHead,
        entries: u64,
        file: Option<&[u8]>,
    ) -> Result<Self, BuildError> {
        let tree = head.head.tree;
        let given = EntryEncoder { proof: Multiproof::new(tree), given: 0 };
        out.write(&CERTIFICATE_MAGIC)?;
        let file_bytes = file.map(|bytes| bytes.len() as u64);
        let preamble = Preamble { head, file_bytes, entries, cosigned, key_changes };
        out.write(&preamble.version().to_be_bytes())?;
        let mut builder = Self { out, tree, entries: given, announced: entries, entries_ended: false };
        builder.write_part(&codec::encode(&preamble))?;
        if let Some(file) = file {
            builder.out.write_unless_abridged(file)?;
        }
        Ok(builder)
    }

    /// Adds the job's next entry, given its ledger position and canonical bytes. Entries must be added in
    /// ledger order. `root_of` returns the Merkle root of a range of the ledger's leaves.
    ///
    /// # Errors
    /// [`BuildError`] if the entry is out of order or was not announced, or the write fails. Any error of
    /// `root_of`.
    pub fn entry<E: From<BuildError>>(
        &mut self,
        position: u64,
        entry: Vec<u8>,
        root_of: impl FnMut(Range<u64>) -> Result<Digest, E>,
    ) -> Result<(), E> {
        if self.entries.given >= self.announced || self.entries_ended {
            return Err(self.miscounted(self.entries.given + 1).into());
        }
        let (length, part) = self.entries.part(position, entry, root_of)?;
        self.out.write(&length).and_then(|()| self.out.write(&part)).map_err(BuildError::from)?;
        Ok(())
    }

    /// Adds the job's first entries from a spool.
    ///
    /// # Errors
    /// [`BuildError`] if the spool has more entries than were announced or extends beyond the ledger, or on
    /// an I/O error.
    pub fn add_spool<B: Read + Write + Seek>(&mut self, spool: EntrySpool<B>) -> Result<(), BuildError> {
        let EntrySpool { out: mut written, unwritten, taken_bytes, entries } = spool;
        if entries.given > self.announced || self.entries.given > 0 || self.entries_ended {
            return Err(self.miscounted(entries.given));
        }
        let given = entries.given;
        let proof = entries
            .proof
            .with_tree(self.tree)
            .map_err(|_| BuildError::Position { position: self.tree.size })?;
        self.entries = EntryEncoder { proof, given };
        if written.stream_position()? > 0 {
            written.rewind()?;
            self.out.hash_only(&mut (&mut written).take(taken_bytes))?;
            let mut chunk = vec![0; CHUNK_BYTES];
            loop {
                match written.read(&mut chunk)? {
                    0 => break,
                    read => self.out.write(&chunk[..read])?,
                }
            }
        }
        Ok(self.out.write(&unwritten)?)
    }

    fn miscounted(&self, given: u64) -> BuildError {
        BuildError::Entries { given, announced: self.announced }
    }

    /// Writes the rest of the inclusion proof after the last entry. Returns whether the ledger with this head
    /// includes all entries. `root_of` is as for [`CertificateBuilder::entry`].
    ///
    /// # Errors
    /// [`BuildError`] if entries are missing or the write fails. Any error of `root_of`.
    pub fn end_entries<E: From<BuildError>>(
        &mut self,
        root_of: impl FnMut(Range<u64>) -> Result<Digest, E>,
    ) -> Result<bool, E> {
        if self.entries.given != self.announced || self.entries_ended {
            return Err(self.miscounted(self.entries.given).into());
        }
        self.entries_ended = true;
        let proof = &mut self.entries.proof;
        let rest: Vec<Digest> = proof.rest().into_iter().map(root_of).collect::<Result<_, E>>()?;
        let is_included = proof.finish(&rest).is_ok();
        self.write_part(&codec::encode(&rest))?;
        Ok(is_included)
    }

    /// Adds the accepted outcome of the next task in plan order, or `None` if it has none. The certificate of
    /// a digits job has no outcomes.
    ///
    /// # Errors
    /// [`BuildError`] if entries are missing or the write fails.
    pub fn outcome(&mut self, outcome: Option<&[u8]>) -> Result<(), BuildError> {
        self.check_entries_ended()?;
        if let Some(bytes) = outcome {
            return self.out.outcome(bytes);
        }
        self.out.absent += 1;
        Ok(())
    }

    /// Records that the next `tasks` tasks have no accepted outcome.
    pub fn absent(&mut self, tasks: u64) {
        self.out.absent += tasks;
    }

    /// Appends the final signature. `key` must be the key of the coordinator that the head names.
    ///
    /// # Errors
    /// As [`CertificateBuilder::outcome`].
    pub fn finish(mut self, key: &SecretKey) -> Result<W, BuildError> {
        self.check_entries_ended()?;
        self.out.flush_absent()?;
        let signature = key.sign(&self.out.digest());
        Ok(self.out.end(&signature)?)
    }

    fn check_entries_ended(&self) -> Result<(), BuildError> {
        if self.entries_ended { Ok(()) } else { Err(self.miscounted(self.entries.given)) }
    }

    fn write_part(&mut self, bytes: &[u8]) -> Result<(), BuildError> {
        self.out.write(&length_of(bytes)?)?;
        Ok(self.out.write(bytes)?)
    }
}
