//! Builds a job's certificate from the ledger: the job's entries, their Merkle proofs and the accepted
//! outcomes.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::{self, Write},
    sync::Arc,
};

use bytes::Bytes;
use job::JobSpec;
use record::{
    certificate::{BuildError, CertificateBuilder, CertificateHead, EntrySpool},
    ledger::{Decided, Record, Submitted},
    verdict::Verdict,
};
use tempfile::SpooledTempFile;
use wire::{
    cosigned::Cosigned,
    digest::Digest,
    identity::{NodeId, SecretKey},
    ids::JobId,
    merkle::TreeRoot,
    status::JobState,
};

use crate::{
    error::LedgerError,
    reader::{LedgerReader, proven::ProvenEntries, views::WrittenEntry},
};

/// A draft is buffered in memory up to this size, and in an anonymous temporary file beyond it.
const SPOOLED_BYTES: usize = 1024 * 1024;

/// Which parts of a certificate are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    Whole,
    /// Omits the attached file and the outcomes, which a client that has the result can add itself.
    Abridged,
}

/// The signers of a certificate.
#[derive(Clone, Copy)]
pub struct Signers<'s> {
    /// The coordinator's key, or the shared key of its group.
    pub coordinator: &'s SecretKey,
    /// Returns the members' individual signatures on a tree root.
    pub cosign: &'s dyn Fn(TreeRoot) -> Option<Cosigned>,
}

impl<'s> From<&'s SecretKey> for Signers<'s> {
    fn from(coordinator: &'s SecretKey) -> Self {
        Self { coordinator, cosign: &|_| None }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The certificate cannot be written, or its entries are out of order.
    #[error(transparent)]
    Build(#[from] BuildError),
    #[error("the ledger holds no job {0}")]
    UnknownJob(JobId),
    /// The job's submission is missing or cannot be planned.
    #[error("the ledger has no readable submission of job {0}; run `coordinator ledger verify`")]
    Unreadable(JobId),
}

/// A summary of a job's verdicts, needed to write its result.
#[derive(Debug, Default)]
pub struct Verdicts {
    /// Empty for a void job, so that neither its result nor its certificate has an outcome.
    pub accepted: BTreeMap<u64, Digest>,
    /// The first `UNDECIDED_MAX` disputes that ended undecided.
    pub undecided: Vec<Decided>,
    pub voters: BTreeSet<NodeId>,
}

impl Verdicts {
    const UNDECIDED_MAX: usize = 256;

    pub fn add(&mut self, record: &Record) {
        self.voters.extend(record.ballots().into_iter().map(|signed| signed.ballot.worker));
        if matches!(record, Record::Voided(_)) {
            self.accepted.clear();
            self.undecided.clear();
        }
        let Record::Decided(decided) = record else { return };
        if let Verdict::Accepted(digest) = decided.verdict {
            self.accepted.insert(decided.index, digest);
        } else if decided.disputed && self.undecided.len() < Self::UNDECIDED_MAX {
            self.undecided.push(decided.clone());
        }
    }
}

/// A partly built certificate. For a long job, most of the certificate is built while the job runs. A draft
/// keeps one digest per task in memory.
pub struct Draft {
    job: JobId,
    spool: EntrySpool<SpooledTempFile>,
    /// Taken from the job's first entry.
    submitted: Option<Submitted>,
    pub verdicts: Verdicts,
    is_reconciled: bool,
    has_dropped_tasks: bool,
    /// The number of tasks after the job's last stage, if it has added any.
    extended_tasks: Option<u64>,
}

impl Draft {
    /// Creates an empty draft.
    #[must_use]
    pub fn of(job: JobId) -> Self {
        let spool = EntrySpool::new(SpooledTempFile::new(SPOOLED_BYTES));
        Self {
            job,
            spool,
            submitted: None,
            verdicts: Verdicts::default(),
            is_reconciled: false,
            has_dropped_tasks: false,
            extended_tasks: None,
        }
    }

    /// Adds the job's new entries from the ledger. Returns the exhausted iterator, which carries the head
    /// that was read. Blocks on the disk.
    ///
    /// # Errors
    /// If the job is unknown, the ledger cannot be read, or the temporary file cannot be written.
    pub fn update(&mut self, ledger: &LedgerReader) -> Result<ProvenEntries, CertificateError> {
        let mut entries = ledger.proven_entries(self.job)?.after(self.spool.entry_count());
        while let Some(found) = entries.next() {
            let WrittenEntry { position, entry, bytes } = found?;
            self.verdicts.add(&entry.record);
            match entry.record {
                Record::Submitted(submitted) => self.submitted = Some(submitted),
                Record::Extended { tasks, .. } => self.extended_tasks = Some(tasks),
                Record::Dropped(_) => self.has_dropped_tasks = true,
                Record::Over { state, .. } => self.is_reconciled |= state == JobState::Reconciled,
                _ => {}
            }
            let root_of = |leaves| entries.root_of(leaves).map_err(CertificateError::from);
            self.spool.entry(position, bytes, root_of)?;
        }
        Ok(entries)
    }

    /// Returns the number of tasks after the last stage so far, if the job has added any.
    #[must_use]
    pub fn extended_tasks(&self) -> Option<u64> {
        self.extended_tasks
    }

    /// Removes and returns the next chunk of encoded entries, like [`EntrySpool::take_chunk`].
    ///
    /// # Errors
    /// [`CertificateError::Build`].
    pub fn take_chunk(&mut self) -> Result<Vec<u8>, CertificateError> {
        Ok(self.spool.take_chunk()?)
    }

    /// Writes the certificate to `out`, with all entries that the ledger has now. `outcome` looks up a stored
    /// outcome by its digest. Blocks on the disk.
    ///
    /// # Errors
    /// As [`Draft::update`], or if writing to `out` fails.
    pub fn write<'s, W: Write>(
        mut self,
        ledger: &LedgerReader,
        signers: impl Into<Signers<'s>>,
        extent: Extent,
        outcome: impl Fn(&Digest) -> Option<Bytes>,
        out: W,
    ) -> Result<W, CertificateError> {
        let entries = self.update(ledger)?;
        Ok(self.write_up_to(ledger, &entries, signers.into(), extent, outcome, out)?.0)
    }

    /// Like [`Draft::write`], but uses the head of `entries`, which [`Draft::update`] returned.
    ///
    /// # Errors
    /// As [`Draft::write`].
    pub fn write_up_to<W: Write>(
        self,
        ledger: &LedgerReader,
        entries: &ProvenEntries,
        signers: Signers<'_>,
        extent: Extent,
        outcome: impl Fn(&Digest) -> Option<Bytes>,
        out: W,
    ) -> Result<(W, Verdicts), CertificateError> {
        let job = self.job;
        let head = *entries.head();
        let count = self.spool.entry_count();
        if count == 0 {
            return Err(CertificateError::UnknownJob(job));
        }
        let submitted = self.submitted.ok_or(CertificateError::Unreadable(job))?;
        let file = match &submitted.file {
            Some(digest) => {
                let stored = ledger.files().get(digest)?;
                Some(stored.ok_or(CertificateError::Unreadable(job))?)
            }
            None => None,
        };
        let key_changes = ledger.keys()?.changes_up_to(head.head.coordinator);
        let heading = CertificateHead { head, cosigned: (signers.cosign)(head.head.tree), key_changes };
        let mut builder = match extent {
            Extent::Whole => CertificateBuilder::begin(out, heading, count, file.as_deref())?,
            Extent::Abridged => CertificateBuilder::abridged(out, heading, count, file.as_deref())?,
        };
        builder.add_spool(self.spool)?;
        if !builder.end_entries(|leaves| entries.root_of(leaves).map_err(CertificateError::from))? {
            return Err(ledger.tree_error().into());
        }
        // If every task is accepted, the number of tasks is known without planning the job.
        let is_all_accepted = self.is_reconciled && !self.has_dropped_tasks;
        let known = is_all_accepted.then_some(self.verdicts.accepted.len() as u64).or(self.extended_tasks);
        let outcomes = outcome_count(&submitted, file, known).ok_or(CertificateError::Unreadable(job))?;
        let mut next = 0;
        for (index, digest) in self.verdicts.accepted.range(..outcomes) {
            builder.absent(index - next);
            builder.outcome(outcome(digest).as_deref())?;
            next = index + 1;
        }
        builder.absent(outcomes - next);
        Ok((builder.finish(signers.coordinator)?, self.verdicts))
    }

    /// Writes the certificate to an anonymous temporary file. Returns the rewound file and its length.
    ///
    /// # Errors
    /// As [`Draft::write`], or if the temporary file cannot be written.
    pub fn write_to_file<'s>(
        self,
        ledger: &LedgerReader,
        signers: impl Into<Signers<'s>>,
        extent: Extent,
        outcome: impl Fn(&Digest) -> Option<Bytes>,
    ) -> Result<(File, u64), CertificateError> {
        let write_error = |error: io::Error| CertificateError::Build(BuildError::Write(error));
        let out = io::BufWriter::new(tempfile::tempfile().map_err(write_error)?);
        let out = self.write(ledger, signers, extent, outcome, out)?;
        let mut file = out.into_inner().map_err(|error| write_error(error.into_error()))?;
        let length = io::Seek::stream_position(&mut file).map_err(write_error)?;
        io::Seek::rewind(&mut file).map_err(write_error)?;
        Ok((file, length))
    }
}

/// Writes the certificate for the decided tasks of a job to `out`. See [`Draft::write`].
///
/// # Errors
/// As [`Draft::write`].
pub fn write<'s, W: Write>(
    ledger: &LedgerReader,
    signers: impl Into<Signers<'s>>,
    job: JobId,
    extent: Extent,
    outcome: impl Fn(&Digest) -> Option<Bytes>,
    out: W,
) -> Result<W, CertificateError> {
    Draft::of(job).write(ledger, signers, extent, outcome, out)
}

/// Returns the number of outcomes in the certificate: zero if the value is the outcome itself, otherwise one
/// per task. `known` is the number of tasks, if available without planning.
fn outcome_count(submitted: &Submitted, file: Option<Bytes>, known: Option<u64>) -> Option<u64> {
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
