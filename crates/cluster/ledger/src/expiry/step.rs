//! Writes one step of the expiry, in one transaction.

use std::ops::Range;

use redb::WriteTransaction;
use wire::ids::JobId;

use crate::{
    reader::value_paths::VALUE_PATHS,
    tables::{
        ARCHIVES, HEADS, JOB_ENTRIES, JOBS, KEPT, NODES, OUTCOME_BYTES, OUTCOMES, base, blocks,
        commit::drop_blocks,
        expired::{ExpiryRow, is_bare},
        kept::{self, KeptChanges, children_of, parent_of},
        names, past,
        snapshot::rows_of,
    },
};

#[derive(Default)]
pub(super) struct ExpiryStep {
    /// Has every block that loses entries.
    pub(super) kept: KeptChanges,
    /// In the order of their submissions.
    pub(super) jobs: Vec<ExpiredJob>,
    pub(super) moved: Option<BaseMove>,
}

pub(super) struct ExpiredJob {
    pub(super) id: JobId,
    /// The position of its submission.
    pub(super) position: u64,
    pub(super) name: Option<String>,
    /// The position of the last earlier job of that name that is kept.
    pub(super) namesake: Option<u64>,
}

pub(super) struct BaseMove {
    /// The blocks that the base passes.
    pub(super) blocks: Range<u64>,
    pub(super) signed: Vec<u8>,
}

impl ExpiryStep {
    pub(super) fn write(&self, transaction: &WriteTransaction, row: &ExpiryRow) -> Result<(), redb::Error> {
        row.write(transaction)?;
        if let Some(BaseMove { blocks, signed }) = &self.moved {
            base::write(transaction, signed)?;
            drop_blocks(transaction, blocks.clone())?;
            transaction.open_table(ARCHIVES)?.retain_in(..blocks.end, |_, _| false)?;
            transaction.open_table(VALUE_PATHS)?.retain_in(..row.expired.base, |_, _| false)?;
            transaction.open_table(HEADS)?.retain_in(..=row.expired.base, |_, _| false)?;
        }
        self.write_tree(transaction, row.expired.base)?;
        self.drop_jobs(transaction)
    }

    fn write_tree(&self, transaction: &WriteTransaction, base: u64) -> Result<(), redb::Error> {
        let mut kept = transaction.open_table(KEPT)?;
        kept::write(&mut kept, &self.kept)?;
        let mut nodes = transaction.open_table(NODES)?;
        for block in self.kept.keys() {
            let mut node = parent_of(blocks::root_node(*block));
            while is_bare(node, base, &kept)? {
                for child in children_of(node).into_iter().flatten() {
                    nodes.remove(child)?;
                }
                node = parent_of(node);
            }
        }
        Ok(())
    }

    fn drop_jobs(&self, transaction: &WriteTransaction) -> Result<(), redb::Error> {
        let mut rows = transaction.open_table(JOBS)?;
        let mut runs = transaction.open_table(JOB_ENTRIES)?;
        let mut outcomes = transaction.open_table(OUTCOMES)?;
        let mut sums = transaction.open_table(OUTCOME_BYTES)?;
        for ExpiredJob { id, position, name, namesake } in &self.jobs {
            rows.remove(&id.0)?;
            runs.retain_in((&id.0, 0)..=(&id.0, u64::MAX), |_, _| false)?;
            outcomes.retain_in(rows_of(id), |_, _| false)?;
            sums.remove(&id.0)?;
            if let Some(name) = name {
                names::remove(transaction, name, *position, *namesake)?;
            }
        }
        past::remove(transaction, self.jobs.iter().map(|job| job.id))
    }
}
