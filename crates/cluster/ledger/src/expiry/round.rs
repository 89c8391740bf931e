//! Reads the old entries in order, and collects the steps that drop those which are not needed.

use std::collections::{BTreeMap, BTreeSet};

use record::ledger::{Entry, Record, Submitted};
use wire::{digest::Digest, identity::SecretKey, ids::JobId};

use super::{
    LedgerLimit,
    needs::EntryNeeds,
    step::{BaseMove, ExpiredJob, ExpiryStep},
    usage,
};
use crate::{
    error::LedgerError,
    reader::LedgerReader,
    store::unix_now_ms,
    tables::{
        base::LedgerBase,
        blocks::{self, BLOCK_ENTRIES},
        expired::ExpiryRow,
        expired_keys::ExpiredKeys,
        kept::KeptBlock,
        snapshot::Snapshot,
    },
};

pub(super) struct ExpiryRound<'l> {
    ledger: &'l LedgerReader,
    limit: LedgerLimit,
    needs: EntryNeeds,
    base: LedgerBase,
    row: ExpiryRow,
    keys: ExpiredKeys,
    step: ExpiryStep,
    /// Whether each job that this step has met stays.
    is_job_kept: BTreeMap<JobId, bool>,
    /// The position of the last kept submission of each name, among the entries read so far.
    kept_names: BTreeMap<String, u64>,
    /// The size of the blocks and files that have gone, and of the blocks that replace them.
    pub(super) freed_bytes: u64,
    pub(super) added_bytes: u64,
    /// The size of the kept entries of answered questions, which can expire within a minute.
    pub(super) answer_bytes: u64,
    /// The files of the jobs that have expired.
    files: BTreeSet<Digest>,
}

impl<'l> ExpiryRound<'l> {
    pub(super) fn begin(ledger: &'l LedgerReader, limit: LedgerLimit) -> Result<Self, LedgerError> {
        let needs = ledger.with_applied(|applied| EntryNeeds::of(&applied.state, unix_now_ms()))?;
        // A snapshot from before the base would be useless to the next start.
        ledger.write_snapshot_between_checkpoints()?;
        let snapshot = ledger.snapshot_now()?;
        Ok(Self {
            ledger,
            limit,
            needs,
            base: LedgerBase::read(&snapshot, &ledger.keys()?)?,
            row: snapshot.expiry_row().unwrap_or_default(),
            keys: ExpiredKeys::read(&snapshot)?,
            step: ExpiryStep::default(),
            is_job_kept: BTreeMap::new(),
            kept_names: BTreeMap::new(),
            freed_bytes: 0,
            added_bytes: 0,
            answer_bytes: 0,
            files: BTreeSet::new(),
        })
    }

    pub(super) fn base_block(&self) -> u64 {
        self.row.expired.base / BLOCK_ENTRIES
    }

    /// Drops the entries that earlier rounds have kept and that are no longer needed.
    pub(super) fn review_kept_entries(&mut self, may_continue: &dyn Fn() -> bool) -> Result<(), LedgerError> {
        let mut next = 0;
        while next < self.base_block() && may_continue() {
            let snapshot = self.ledger.snapshot_now()?;
            let mut read_bytes = 0;
            while read_bytes < self.limit.step_bytes() {
                let Some(block) = snapshot.first_kept_block(next..self.base_block())? else {
                    next = self.base_block();
                    break;
                };
                next = block.number + 1;
                let mut needed = Vec::new();
                for (position, bytes) in &block.entries {
                    read_bytes += bytes.len() as u64;
                    if self.keeps(*position, &snapshot.decode(*position, bytes)?, &snapshot)? {
                        needed.push(*position);
                    }
                }
                if needed.len() < block.entries.len() {
                    self.replace(&block.thinned(&needed), &snapshot)?;
                }
            }
            drop(snapshot);
            self.commit()?;
        }
        Ok(())
    }

    /// Moves the base by one step, at most to `end_block`. An archive file expires as a whole.
    pub(super) fn advance(&mut self, end_block: u64, key: &SecretKey) -> Result<(), LedgerError> {
        let snapshot = self.ledger.snapshot_now()?;
        let first = self.base_block();
        let archive_end = snapshot.archive_end(first)?;
        let freed_bytes_max = self.freed_bytes + self.limit.step_bytes();
        let mut next = first;
        while archive_end.map_or(next < end_block && self.freed_bytes < freed_bytes_max, |end| next < end) {
            let mut leaves = Vec::new();
            let mut needed = Vec::new();
            for position in blocks::positions(next) {
                let (entry, bytes) = snapshot.entry_with_bytes(position)?;
                self.base.advance(&entry)?;
                self.row.expired.until_ms = entry.at_ms;
                if self.keeps(position, &entry, &snapshot)? {
                    needed.push(position);
                }
                leaves.push(bytes);
            }
            let block = KeptBlock::whole(next, leaves);
            // This is the last chance to notice that these are not the entries which were signed.
            snapshot.check_root_of(&block)?;
            self.replace(&block.thinned(&needed), &snapshot)?;
            next += 1;
        }
        self.row.expired.base = next * BLOCK_ENTRIES;
        self.step.moved = Some(BaseMove { blocks: first..next, signed: self.base.sign(&snapshot, key)? });
        drop(snapshot);
        self.commit()
    }

    /// A job expires with its submission, which is its first entry. Its other entries follow its row in the index.
    fn keeps(&mut self, position: u64, entry: &Entry, snapshot: &Snapshot) -> Result<bool, LedgerError> {
        let Some(job) = entry.record.job() else {
            let is_kept = self.needs.has_record(position, &entry.record);
            if let Record::Agreed(agreed) = &entry.record
                && !is_kept
            {
                self.keys.add(&agreed.key, position);
            }
            return Ok(is_kept);
        };
        let is_kept = match (&entry.record, self.is_job_kept.get(&job)) {
            (Record::Submitted(submitted), _) => self.keeps_job(position, submitted)?,
            (_, Some(is_kept)) => *is_kept,
            (_, None) => snapshot.has_job(job)?,
        };
        self.is_job_kept.insert(job, is_kept);
        if is_kept && self.needs.is_answered(job) {
            self.answer_bytes += entry.to_bytes().len() as u64 + usage::JOB_INDEX_BYTES;
        }
        Ok(is_kept)
    }

    fn keeps_job(&mut self, position: u64, submitted: &Submitted) -> Result<bool, LedgerError> {
        let name = submitted.name();
        if self.needs.has_job(submitted.job, submitted.is_question, self.ledger)? {
            self.kept_names.extend(name.map(|name| (name, position)));
            return Ok(true);
        }
        let namesake = name.as_ref().and_then(|name| self.kept_names.get(name)).copied();
        self.step.jobs.push(ExpiredJob { id: submitted.job, position, name, namesake });
        self.row.expired.jobs += 1;
        self.row.has_stale_files |= submitted.file.is_some();
        let file = submitted.file.filter(|digest| self.files.insert(*digest));
        self.freed_bytes +=
            usage::JOB_INDEX_BYTES + file.map_or(0, |digest| self.ledger.files.length_bytes(&digest));
        Ok(false)
    }

    fn replace(&mut self, block: &KeptBlock, snapshot: &Snapshot) -> Result<(), LedgerError> {
        let stored = block.pack();
        self.freed_bytes += snapshot.stored_bytes(block.number)?;
        self.added_bytes += blocks::room_bytes(&stored) as u64;
        self.step.kept.insert(block.number, stored);
        Ok(())
    }

    fn commit(&mut self) -> Result<(), LedgerError> {
        self.is_job_kept.clear();
        let step = std::mem::take(&mut self.step);
        if step.kept.is_empty() {
            return Ok(());
        }
        self.ledger.change_tables(|transaction| {
            self.keys.write(transaction)?;
            step.write(transaction, &self.row)
        })?;
        // The database reuses the freed pages only once their release is durable.
        self.ledger.database.persist()
    }
}
