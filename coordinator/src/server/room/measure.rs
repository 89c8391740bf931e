//! Measures a coordinator's disk and the free pages of its database. Every call blocks on the disk.

use std::{fs, path::Path, time::SystemTime};

use ledger::{DATABASE_FILE, JOURNAL_FILE, LedgerError, LedgerReader, occupied_bytes};
use system::files::{DiskSpace, disk_space};
use wire::disk::DiskFigures;

/// A checkpoint writes up to about this much at once.
const RESERVE_BYTES_MIN: u64 = 16 << 20;
/// This also holds the largest snapshots of the state.
const RESERVE_BYTES_MAX: u64 = 128 << 20;
/// A larger database is not shrunk while it runs, because the coordinator would stand still for too long.
const SHRUNK_BYTES_MAX: u64 = 256 << 20;

/// Measures the disk of `state_dir`, without the free pages, which a [`PageCount`] finds.
pub(crate) fn disk_figures(state_dir: &Path) -> Option<DiskFigures> {
    let DiskSpace { total_bytes, free_bytes } = disk_space(state_dir)?;
    let reserve_bytes = (total_bytes / 4).clamp(RESERVE_BYTES_MIN, RESERVE_BYTES_MAX).min(total_bytes / 2);
    let database_bytes = occupied_bytes(&state_dir.join(DATABASE_FILE));
    Some(DiskFigures {
        ledger_bytes: database_bytes + occupied_bytes(&state_dir.join(JOURNAL_FILE)),
        reusable_bytes: 0,
        free_bytes,
        reserve_bytes,
    })
}

/// The last count of the database's free pages.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PageCount {
    /// As in [`DiskFigures`].
    pub(crate) reusable_bytes: u64,
    /// When the database had last changed, if another count would find the same.
    settled: Option<SystemTime>,
}

impl PageCount {
    /// Counts again. If space is short, a small database first gives its free pages back: files cannot use them, and redb
    /// may fill a hole in its file before it takes one of them.
    pub(crate) fn renewed(self, ledger: &LedgerReader, disk: DiskFigures) -> Result<Self, LedgerError> {
        let DiskFigures { free_bytes, reserve_bytes, .. } = disk;
        let modified = || fs::metadata(ledger.path()).and_then(|file| file.modified()).ok();
        let worthwhile_bytes = reserve_bytes / 4;
        if occupied_bytes(ledger.path()) < worthwhile_bytes {
            return Ok(Self::default());
        }
        if self.settled.is_some() && self.settled == modified() {
            return Ok(self);
        }
        // A commit that fails for lack of space would stop the ledger.
        let tidies = (reserve_bytes / 4..reserve_bytes / 2 * 3).contains(&free_bytes);
        if tidies {
            ledger.settle_free_pages()?;
        }
        let mut settled = modified().filter(|_| tidies);
        let Some(used_bytes) = ledger.used_bytes()? else { return Ok(Self::default()) };
        let unused_bytes = || occupied_bytes(ledger.path()).saturating_sub(used_bytes);
        if tidies && used_bytes <= SHRUNK_BYTES_MAX && unused_bytes() >= worthwhile_bytes {
            settled = if ledger.shrink_if_idle()? { modified() } else { None };
        }
        // The commits between two checkpoints need some free pages for their copies.
        Ok(Self { reusable_bytes: unused_bytes().saturating_sub(reserve_bytes / 2), settled })
    }
}
