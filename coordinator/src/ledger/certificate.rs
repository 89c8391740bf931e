//! Writing the certificate of a job from the ledger: its entries with the tree that they stand in, and the accepted outcomes.

use std::{
    collections::BTreeMap,
    collections::BTreeSet,
    fs::File,
    io::{self, Write},
    sync::Arc,
};

use bytes::Bytes;
use job::JobSpec;
use record::{
    certificate::{Beginning, BuildError, Builder, Heading},
    ledger::{Decided, Record, Submitted},
    verdict::Verdict,
};
use tempfile::SpooledTempFile;
use wire::{
    cosigned::Cosigned, digest::Digest, identity::NodeId, identity::SecretKey, merkle::TreeRoot,
    names::JobId, status::JobState,
};

use super::{LedgerError, ProvenEntries, Reader, WrittenEntry};

/// Up to so many bytes wait in memory for the end of a job, and more in a nameless file.
const SPOOLED_BYTES: usize = 1024 * 1024;

/// How much of a certificate is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// All of it.
    Whole,
    /// Not the expression file and the outcomes, which whoever has the result can put in.
    Abridged,
}

/// Who signs a certificate.
#[derive(Clone, Copy)]
pub struct Signers<'s> {
    /// The key of the coordinator, or of those that share the ledger.
    pub coordinator: &'s SecretKey,
    /// What each of them signs by itself under a tree of the ledger.
    pub others: &'s dyn Fn(TreeRoot) -> Option<Cosigned>,
}

impl<'s> From<&'s SecretKey> for Signers<'s> {
    fn from(coordinator: &'s SecretKey) -> Self {
        Self { coordinator, others: &|_| None }
    }
}

/// Why there is no certificate.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// The ledger cannot be read.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// It cannot be written, or its entries do not follow each other.
    #[error(transparent)]
    Build(#[from] BuildError),
    /// The ledger does not know the job.
    #[error("the ledger holds no job {0}")]
    UnknownJob(JobId),
    /// What the ledger says of the job does not make sense.
    #[error("the ledger does not say what job {0} was; run `coordinator ledger verify`")]
    Unreadable(JobId),
}

/// What a result needs of a job's entries beside the entries themselves.
#[derive(Debug, Default)]
pub struct Verdicts {
    pub accepted: BTreeMap<u64, Digest>,
    /// The first disputes that ended undecided.
    pub undecided: Vec<Decided>,
    pub voters: BTreeSet<NodeId>,
}

impl Verdicts {
    const UNDECIDED_MAX: usize = 256;

    pub fn add(&mut self, record: &Record) {
        self.voters.extend(record.ballots().into_iter().map(|signed| signed.ballot.worker));
        let Record::Decided(decided) = record else { return };
        if let Verdict::Accepted(digest) = decided.verdict {
            self.accepted.insert(decided.index, digest);
        } else if decided.disputed && self.undecided.len() < Self::UNDECIDED_MAX {
            self.undecided.push(decided.clone());
        }
    }
}

/// The certificate of a job as far as the ledger has it: of a long job most of it is written while the job runs. The memory is that
/// of a digest for each task.
pub struct Draft {
    job: JobId,
    beginning: Beginning<SpooledTempFile>,
    /// How it was submitted, which its first entry says.
    submitted: Option<Submitted>,
    pub verdicts: Verdicts,
    is_reconciled: bool,
}

impl Draft {
    /// Nothing of it yet.
    #[must_use]
    pub fn of(job: JobId) -> Self {
        let beginning = Beginning::new(SpooledTempFile::new(SPOOLED_BYTES));
        Self { job, beginning, submitted: None, verdicts: Verdicts::default(), is_reconciled: false }
    }

    /// Takes in what the ledger says of the job by now, and gives back where that ends. Blocks on the disk.
    ///
    /// # Errors
    /// [`CertificateError`] when the job is not known, the ledger cannot be read, or there is no room for a temporary file.
    pub fn follow(&mut self, ledger: &Reader) -> Result<ProvenEntries, CertificateError> {
        let mut entries = ledger.proven_entries(self.job)?.behind(self.beginning.given());
        while let Some(found) = entries.next() {
            let WrittenEntry { position, entry, bytes } = found?;
            self.verdicts.add(&entry.record);
            match entry.record {
                Record::Submitted(submitted) => self.submitted = Some(submitted),
                Record::Over { state, .. } => self.is_reconciled |= state == JobState::Reconciled,
                _ => {}
            }
            let root_of = |leaves| entries.root_of(leaves).map_err(CertificateError::from);
            self.beginning.entry(position, bytes, root_of)?;
        }
        Ok(entries)
    }

    /// Gives away the next piece of its entries, as [`Beginning::give`].
    ///
    /// # Errors
    /// [`CertificateError::Build`].
    pub fn give(&mut self) -> Result<Vec<u8>, CertificateError> {
        Ok(self.beginning.give()?)
    }

    /// Writes the certificate to `out`, with everything that the ledger has by now. `outcome` gives accepted outcomes by their digest,
    /// where they are kept. Blocks on the disk.
    ///
    /// # Errors
    /// As [`Draft::follow`], and when `out` refuses.
    pub fn write<'s, W: Write>(
        mut self,
        ledger: &Reader,
        signers: impl Into<Signers<'s>>,
        extent: Extent,
        outcome: impl Fn(&Digest) -> Option<Bytes>,
        out: W,
    ) -> Result<W, CertificateError> {
        let entries = self.follow(ledger)?;
        Ok(self.write_up_to((ledger, &entries), signers.into(), extent, outcome, out)?.0)
    }

    /// As [`Draft::write`], under the head at which [`Draft::follow`] returned `entries`.
    ///
    /// # Errors
    /// As [`Draft::write`].
    pub fn write_up_to<W: Write>(
        self,
        (ledger, entries): (&Reader, &ProvenEntries),
        signers: Signers<'_>,
        extent: Extent,
        outcome: impl Fn(&Digest) -> Option<Bytes>,
        out: W,
    ) -> Result<(W, Verdicts), CertificateError> {
        let job = self.job;
        let (head, count) = (*entries.head(), self.beginning.given());
        if count == 0 {
            return Err(CertificateError::UnknownJob(job));
        }
        let submitted = self.submitted.ok_or(CertificateError::Unreadable(job))?;
        let file = match &submitted.file {
            Some(digest) => {
                let kept = ledger.files().get(digest)?;
                Some(kept.ok_or(CertificateError::Unreadable(job))?)
            }
            None => None,
        };
        let heading = Heading { head, cosigned: (signers.others)(head.head.tree) };
        let mut builder = match extent {
            Extent::Whole => Builder::begin(out, heading, count, file.as_deref())?,
            Extent::Abridged => Builder::abridged(out, heading, count, file.as_deref())?,
        };
        builder.beginning(self.beginning)?;
        if !builder.end_entries(|leaves| entries.root_of(leaves).map_err(CertificateError::from))? {
            return Err(ledger.astray().into());
        }
        // Where every task is accepted, nothing has to be planned to know how many there are.
        let known = self.is_reconciled.then_some(self.verdicts.accepted.len() as u64);
        let outcomes = outcomes(&submitted, file, known).ok_or(CertificateError::Unreadable(job))?;
        let mut next = 0;
        for (index, digest) in self.verdicts.accepted.range(..outcomes) {
            builder.absent(index - next);
            builder.outcome(outcome(digest).as_deref())?;
            next = index + 1;
        }
        builder.absent(outcomes - next);
        Ok((builder.finish(signers.coordinator)?, self.verdicts))
    }

    /// Writes the certificate to a nameless file, to be sent from its beginning; returns its length as well.
    ///
    /// # Errors
    /// As [`Draft::write`], and when there is no room for a temporary file.
    pub fn write_to_file<'s>(
        self,
        ledger: &Reader,
        signers: impl Into<Signers<'s>>,
        extent: Extent,
        outcome: impl Fn(&Digest) -> Option<Bytes>,
    ) -> Result<(File, u64), CertificateError> {
        let broken = |error: io::Error| CertificateError::Build(BuildError::Write(error));
        let out = io::BufWriter::new(tempfile::tempfile().map_err(broken)?);
        let out = self.write(ledger, signers, extent, outcome, out)?;
        let mut file = out.into_inner().map_err(|error| broken(error.into_error()))?;
        let length = io::Seek::stream_position(&mut file).map_err(broken)?;
        io::Seek::rewind(&mut file).map_err(broken)?;
        Ok((file, length))
    }
}

/// Writes the certificate of a job, as far as it is decided, to `out`, as [`Draft::write`].
///
/// # Errors
/// As [`Draft::write`].
pub fn write<'s, W: Write>(
    ledger: &Reader,
    signers: impl Into<Signers<'s>>,
    (job, extent): (JobId, Extent),
    outcome: impl Fn(&Digest) -> Option<Bytes>,
    out: W,
) -> Result<W, CertificateError> {
    Draft::of(job).write(ledger, signers, extent, outcome, out)
}

/// How many outcomes the certificate holds: one for each task, of which so many are known, and none where the value is the outcome.
fn outcomes(submitted: &Submitted, file: Option<Bytes>, known: Option<u64>) -> Option<u64> {
    let spec = JobSpec::parse_recorded(&submitted.text).ok()?;
    if spec.value_is_outcome() {
        return Some(0);
    }
    if known.is_some() {
        return known;
    }
    let file = match file {
        Some(bytes) => Some(Arc::from(std::str::from_utf8(&bytes).ok()?)),
        None => None,
    };
    Some(submitted.plan(file).ok()?.1.tasks())
}
