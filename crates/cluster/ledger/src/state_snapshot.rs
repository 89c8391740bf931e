//! Stores snapshots of the applied state, and builds the state at startup from the last one and the entries
//! after it.
//!
//! A snapshot only saves time: if it is missing, damaged, or of another format or ledger, all entries since
//! the base are read. The tables of retired jobs may be ahead of the snapshot. Applying the entries again leaves
//! them as they are.

use std::{collections::BTreeMap, sync::PoisonError};

use record::{
    ledger::Record,
    state::{JobFacts, State},
};
use redb::{Durability, ReadableTable};
use tracing::{info, warn};
use wire::{
    codec,
    ids::JobId,
    merkle::{TreeRoot, leaf_digest},
};

use crate::{
    apply::EntryRun,
    error::{LedgerError, guarded},
    history,
    reader::{LedgerReader, applied::Applied},
    tables::{SNAPSHOT, SNAPSHOT_KEY, SnapshotTable, base::LedgerBase, snapshot::optional_table},
};

/// The name of the format. Change it when the meaning of a snapshot's fields changes, and only then.
const FORMAT: &str = "state-2";
/// At startup, changes to the tables of retired jobs are written in transactions of about this many.
const CHANGES_MAX: usize = 16 * 1024;

/// The format, the tree that the state covers, the state, and the cached task counts.
type StoredState<V, A> = (V, TreeRoot, A, BTreeMap<JobId, u64>);

impl LedgerReader {
    /// Builds the state at startup. Returns the number of entries that a snapshot in this format covered.
    pub(crate) fn load_state(&self) -> Result<u64, LedgerError> {
        let base = LedgerBase::read(&self.snapshot()?, &self.keys()?)?.state;
        let has_base = base.size() > 0;
        let inherited = self.read_snapshot(history::snapshots::FIRST_TABLE, history::snapshots::FIRST_FORMAT);
        let current = if inherited.is_none() { self.read_snapshot(SNAPSHOT, FORMAT) } else { None };
        let current = current.filter(|applied| applied.state.size() >= base.size());
        let covered = current.as_ref().map_or(0, |applied| applied.state.size());
        if current.is_none() && !has_base {
            self.clear_past()?;
        }
        let mut run = EntryRun::new(self)?;
        let mut applied = inherited.or(current).map_or_else(|| self.applied_at_base(base, &mut run), Ok)?;
        // Outcomes may have been added to the database since the snapshot.
        applied.external.retain(|job, external| {
            external.retain(|digest, _| !run.is_row(*job, *digest));
            !external.is_empty()
        });
        history::snapshots::upgrade(&mut applied, &mut run);
        let first = applied.state.size();
        info!(snapshot = first, entries = self.snapshot()?.size()?, "reading the ledger");
        for found in self.entries(first..)? {
            match found {
                Ok((_, entry)) => run.apply(&mut applied, &entry),
                Err(error) => applied.stuck = Some(error.to_string()),
            }
            if run.past.len() >= CHANGES_MAX {
                run.flush(&mut applied)?;
            }
        }
        run.flush(&mut applied)?;
        if has_base && covered == 0 {
            let tables = self.past_tables()?;
            applied.past_short_bytes =
                self.read_past(|| tables.values(usize::MAX, |job| job.short_bytes))?.iter().sum();
        }
        *self.state.applied.write().unwrap_or_else(PoisonError::into_inner) = applied;
        Ok(covered)
    }

    /// Completes the state of the base with what only this coordinator knows: where its outcomes are.
    fn applied_at_base(&self, state: State, run: &mut EntryRun<'_>) -> Result<Applied, LedgerError> {
        let has_value = |job: &JobFacts| job.end.is_none() || !job.is_question && job.removal.is_none();
        let mut applied = Applied { state, ..Applied::default() };
        for found in self.entries(..applied.state.size())?.without_expired() {
            let (position, entry) = found?;
            if let Record::Decided(decided) = &entry.record
                && applied.state.job(decided.job).is_some_and(has_value)
            {
                run.locate_outcome(&mut applied, position, decided);
            }
        }
        Ok(applied)
    }

    fn read_snapshot(&self, table: SnapshotTable, expected: &str) -> Option<Applied> {
        let read = || -> Result<Option<Vec<u8>>, redb::Error> {
            let Ok(transaction) = self.database.begin_read() else { return Ok(None) };
            let Some(table) = optional_table(transaction.open_table(table))? else { return Ok(None) };
            Ok(table.get(SNAPSHOT_KEY)?.map(|row| row.value().to_vec()))
        };
        let row =
            guarded(&self.path, || read().map_err(LedgerError::database("read", &self.path))).ok()??;
        let (_, bytes) =
            row.split_first_chunk::<32>().filter(|(sum, bytes)| leaf_digest(bytes).0 == **sum)?;
        let stored: StoredState<String, Applied> = codec::decode("snapshot", bytes, bytes.len()).ok()?;
        let (format, tree, mut applied, task_counts) = stored;
        if history::snapshots::format_name(&format) != expected
            || self.root(applied.state.size()).ok() != Some(tree)
        {
            warn!("the snapshot is of another version or another ledger; reading all of the ledger");
            return None;
        }
        applied.state.set_founder(self.keys().ok()?.founder);
        *self.task_counts() = task_counts;
        Some(applied)
    }

    /// Also syncs the snapshot. If its pages found no room, new work would be refused until a sync, and without work no
    /// checkpoint brings one.
    pub(crate) fn write_snapshot_between_checkpoints(&self) -> Result<(), LedgerError> {
        self.write_snapshot()?;
        self.database.persist()
    }

    /// The snapshot is durable after the next sync of the database.
    pub(crate) fn write_snapshot(&self) -> Result<(), LedgerError> {
        let Ok(applied) = self.applied_now() else { return Ok(()) };
        let tree = self.snapshot_now()?.root(applied.state.size())?;
        let task_counts = {
            let mut cached = self.task_counts();
            cached.retain(|id, _| applied.state.job(*id).is_none_or(|job| job.task_count().is_none()));
            let recent = cached.iter().filter(|(id, _)| applied.state.job(**id).is_some());
            recent.map(|(id, count)| (*id, *count)).collect()
        };
        let stored: StoredState<&str, &Applied> = (FORMAT, tree, &applied, task_counts);
        let bytes = codec::encode(&stored);
        drop(applied);
        let row = [&leaf_digest(&bytes).0, bytes.as_slice()].concat();
        let write = |mut transaction: redb::WriteTransaction| -> Result<(), redb::Error> {
            transaction.set_durability(Durability::None)?;
            transaction.open_table(SNAPSHOT)?.insert(SNAPSHOT_KEY, row.as_slice())?;
            transaction.delete_table(history::snapshots::FIRST_TABLE)?;
            Ok(transaction.commit()?)
        };
        guarded(&self.path, || {
            write(self.database.begin_write()?).map_err(LedgerError::database("write", &self.path))
        })
    }
}
