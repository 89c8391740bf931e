//! Verifies the checksums of redb's own tables, which list the free pages of the database.
//!
//! Our digests do not cover these tables, and redb trusts them after a two-phase commit. A flipped bit in them
//! can make a commit overwrite pages that are in use, or panic in a destructor, which aborts the process.
//!
//! redb can only verify a whole file, and a start must not read the whole ledger. So we let it recover an overlay
//! whose header omits our tables. The header's layout is that of redb's file format 3.

use std::{cell::Cell, path::Path, rc::Rc};

use redb::{Builder, RepairSession, StorageBackend};
use twox_hash::XxHash3_128;

use super::{
    database::{close_without_commit, read_header},
    overlay::Overlay,
};
use crate::error::{LedgerError, guarded};

const FLAGS_OFFSET: usize = 9;
const FLAG_SECOND_SLOT_IS_PRIMARY: u8 = 1;
const FLAG_TWO_PHASE_COMMIT: u8 = 4;
/// Two commit slots end the header.
const SLOTS_OFFSET: usize = 64;
const SLOT_BYTES: usize = 128;
const SLOT_HAS_USER_TABLES_OFFSET: usize = 1;
const SLOT_CHECKSUM_OFFSET: usize = 112;

/// Verifies the free lists of the database under `overlay`.
///
/// # Errors
/// If the database is damaged or unreadable.
pub(crate) fn verify(overlay: Overlay<impl StorageBackend>, path: &Path) -> Result<(), LedgerError> {
    let header = read_header(&overlay).map_err(LedgerError::io("read", path))?;
    let Some(header) = without_user_tables(&header) else { return Ok(()) };
    overlay.write(0, &header).map_err(LedgerError::io("read", path))?;
    // An error before the recovery begins has another cause, such as a truncated file.
    let has_begun = Rc::new(Cell::new(false));
    let mut builder = Builder::new();
    builder.set_repair_callback({
        let has_begun = Rc::clone(&has_begun);
        move |_| has_begun.set(true)
    });
    let recover =
        || builder.create_with_backend(overlay).map(drop).map_err(LedgerError::database("open", path));
    guarded(path, recover).map_err(|error| match error {
        LedgerError::Damaged { .. } if has_begun.get() => LedgerError::damaged(
            path,
            "its lists of free pages are corrupt (try `coordinator backup DIR`: the copy has new lists)",
        ),
        other => other,
    })
}

/// Returns the size of the pages that the last durable commit uses, or `None` if that commit has not recorded them.
/// With our tables, redb's statistics would read the whole file.
pub(crate) fn allocated_bytes(overlay: Overlay<impl StorageBackend>) -> Option<u64> {
    let mut header = without_user_tables(&read_header(&overlay).ok()?)?;
    header[FLAGS_OFFSET] |= FLAG_TWO_PHASE_COMMIT;
    overlay.write(0, &header).ok()?;
    let database =
        Builder::new().set_repair_callback(RepairSession::abort).create_with_backend(overlay).ok()?;
    let statistics = database.begin_write().ok().and_then(|transaction| transaction.stats().ok());
    close_without_commit(database);
    statistics.map(|statistics| statistics.allocated_pages() * statistics.page_size() as u64)
}

/// Returns a header whose commit lacks our tables and needs recovery. Returns `None` if redb does not trust
/// `header` anyway: it then verifies the whole file, or refuses it.
fn without_user_tables(header: &[u8]) -> Option<Vec<u8>> {
    let (prefix, slots) = header.split_at_checked(SLOTS_OFFSET)?;
    let flags = prefix[FLAGS_OFFSET];
    let primary = usize::from(flags & FLAG_SECOND_SLOT_IS_PRIMARY);
    let (commit, stored_checksum) =
        slots.as_chunks::<SLOT_BYTES>().0.get(primary)?.split_at(SLOT_CHECKSUM_OFFSET);
    if flags & FLAG_TWO_PHASE_COMMIT == 0 || checksum(commit) != stored_checksum {
        return None;
    }
    let mut prefix = prefix.to_vec();
    prefix[FLAGS_OFFSET] &= !FLAG_TWO_PHASE_COMMIT;
    let mut slot = commit.to_vec();
    slot[SLOT_HAS_USER_TABLES_OFFSET] = 0;
    slot.extend(checksum(&slot));
    // With the same commit in both slots, the recovery cannot fall back to an older one.
    Some([prefix, slot.repeat(2)].concat())
}

fn checksum(commit: &[u8]) -> [u8; 16] {
    XxHash3_128::oneshot(commit).to_le_bytes()
}
