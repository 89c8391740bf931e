//! Upgrades a database that earlier versions wrote.
//!
//! | they left | so |
//! |---|---|
//! | layout 1 or 2, with a row for every entry | those rows stay; only later entries are packed into blocks |
//! | no tables of blocks, archives, sums or retired jobs | a missing table counts as empty |
//! | outcomes without a sum for their job | a missing sum is computed from the outcomes |
//! | entries that the index of names does not cover | readers scan the jobs until [`update_names`] has run |
//! | archived values without their paths | [`LedgerReader::restore_value_paths`] stores them |
//! | a mark whose second slot is at byte 512 | a head is looked for there too |
//! | a mark without the database's header | the first start rewrites the database in place |

use redb::{Durability, WriteTransaction};

use crate::{
    error::LedgerError,
    reader::{LedgerReader, value_paths::positions_before},
    tables::{
        JOB_NAMES, JOB_NAMES_SIZE, LAYOUT,
        names::{NameIndex, indexed_size},
    },
};

/// The first layout. Every layout since is readable.
pub(crate) const FIRST_LAYOUT: u32 = 1;

/// Returns whether the database has an earlier layout. The current one must then be durable before the journal gets
/// records that earlier versions cannot read.
pub(crate) fn needs_upgrade(ledger: &LedgerReader) -> Result<bool, LedgerError> {
    Ok(ledger.snapshot()?.layout()? < Some(LAYOUT))
}

/// Rebuilds the name index if it is out of date. No other thread may write meanwhile.
pub(crate) fn update_names(ledger: &LedgerReader) -> Result<(), LedgerError> {
    let failed = LedgerError::database("write", &ledger.path);
    let snapshot = ledger.snapshot()?;
    let size = snapshot.size()?;
    if indexed_size(&ledger.database.begin_read()?).map_err(&failed)? == size {
        return Ok(());
    }
    // A damaged entry of an old job must not prevent startup. The damage is reported when that entry is
    // read.
    let Ok(names) = NameIndex::scan(&snapshot) else { return Ok(()) };
    let replace = |mut transaction: WriteTransaction| -> Result<(), redb::Error> {
        transaction.set_durability(Durability::None)?;
        transaction.delete_table(JOB_NAMES)?;
        transaction.delete_table(JOB_NAMES_SIZE)?;
        names.write(&transaction, 0, size)?;
        Ok(transaction.commit()?)
    };
    replace(ledger.database.begin_write()?).map_err(failed)?;
    ledger.database.persist()
}

impl LedgerReader {
    /// Stores the paths of the current values that an earlier version has archived, from the archives that are there.
    ///
    /// # Errors
    /// If the ledger or an archive is damaged, or the database cannot be written.
    pub fn restore_value_paths(&self) -> Result<(), LedgerError> {
        let _lock = self.state.archiving.lock();
        let end_block = self.snapshot()?.first_unarchived_block()?;
        let positions = self.with_applied(|applied| positions_before(&applied.state, end_block))?;
        self.store_value_paths(&positions)
    }
}
