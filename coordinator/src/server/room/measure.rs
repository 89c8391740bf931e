//! Measures a coordinator's disk and the free pages of its database. Every call blocks on the disk.

use std::{fs, iter::successors, path::Path, time::SystemTime};

use ledger::{Ballast, DATABASE_FILE, JOURNAL_FILE, LedgerError, LedgerReader, occupied_bytes};
use system::files::{DiskSpace, disk_space, file_bytes_max};
use wire::disk::{DiskFigures, RoomLimit};

/// A checkpoint writes up to about this much at once.
const RESERVE_BYTES_MIN: u64 = 16 << 20;
/// This also holds the largest snapshots of the state.
const RESERVE_BYTES_MAX: u64 = 128 << 20;
/// A larger database is not shrunk while it runs, because the coordinator would stand still for too long.
const SHRUNK_BYTES_MAX: u64 = 256 << 20;

/// Measures the disk of `state_dir`, without the free pages, which a [`PageCount`] finds.
pub(crate) fn disk_figures(state_dir: &Path) -> Option<DiskFigures> {
    let DiskSpace { total_bytes, free_bytes } = disk_space(state_dir)?;
    let database_bytes = occupied_bytes(&state_dir.join(DATABASE_FILE));
    Some(DiskFigures {
        ledger_bytes: database_bytes + occupied_bytes(&state_dir.join(JOURNAL_FILE)),
        reusable_bytes: 0,
        free_bytes,
        reserve_bytes: reserve_of(total_bytes),
        limit: RoomLimit::Disk,
    })
}

fn reserve_of(total_bytes: u64) -> u64 {
    (total_bytes / 4).clamp(RESERVE_BYTES_MIN, RESERVE_BYTES_MAX).min(total_bytes / 2)
}

/// Returns what `ulimit -f` leaves to the database, if that is less than the room of `disk`.
pub(crate) fn within_file_limit(disk: DiskFigures, state_dir: &Path) -> DiskFigures {
    let path = state_dir.join(DATABASE_FILE);
    let (Some(limit_bytes), Ok(file)) = (file_bytes_max(), fs::metadata(&path)) else { return disk };
    // redb grows its file by doubling it.
    let doubled = |length: &u64| length.checked_mul(2).filter(|doubled| (1..=limit_bytes).contains(doubled));
    let total_bytes = successors(Some(file.len().min(limit_bytes)), doubled).last().unwrap_or(0);
    // Holes and free pages are equally good here.
    let used_bytes = occupied_bytes(&path).saturating_sub(disk.reusable_bytes);
    let limited = DiskFigures {
        reusable_bytes: 0,
        free_bytes: total_bytes.saturating_sub(used_bytes),
        reserve_bytes: reserve_of(total_bytes),
        limit: RoomLimit::FileSize,
        ..disk
    };
    if limited.room_bytes() < disk.room_bytes() { limited } else { disk }
}

/// The last count of the database's free pages.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PageCount {
    /// As in [`DiskFigures`].
    pub(crate) reusable_bytes: u64,
    /// When the database had last changed, if another count would find the same.
    settled: Option<SystemTime>,
    /// The free space at that count. With more of it, the database may be able to shrink.
    free_bytes: u64,
}

impl PageCount {
    /// Counts again. If space is short, a small database first gives its free pages back: files cannot use them, and redb
    /// may fill a hole in its file before it takes one of them.
    pub(crate) fn renewed(self, ledger: &LedgerReader, disk: DiskFigures) -> Result<Self, LedgerError> {
        let DiskFigures { free_bytes, reserve_bytes, limit, .. } = disk;
        let modified = || fs::metadata(ledger.path()).and_then(|file| file.modified()).ok();
        let worthwhile_bytes = match limit {
            RoomLimit::Disk => reserve_bytes / 4,
            RoomLimit::Quota | RoomLimit::FileSize => Ballast::STEP_BYTES,
        };
        if occupied_bytes(ledger.path()) < worthwhile_bytes {
            return Ok(Self::default());
        }
        let has_more_room = free_bytes.saturating_sub(self.free_bytes) >= Ballast::STEP_BYTES;
        if self.settled.is_some() && self.settled == modified() && !has_more_room {
            return Ok(self);
        }
        // A commit that fails for lack of space would hold the ledger up.
        let tidies = (reserve_bytes / 4..reserve_bytes / 2 * 3).contains(&free_bytes);
        if tidies {
            ledger.settle_free_pages()?;
        }
        let mut settled = modified().filter(|_| tidies);
        let Some(used_bytes) = ledger.used_bytes()? else { return Ok(Self::default()) };
        let unused_bytes = || occupied_bytes(ledger.path()).saturating_sub(used_bytes);
        let may_shrink = match limit {
            RoomLimit::Disk => true,
            // On btrfs, each page that moves takes new space before the file gives any back.
            RoomLimit::Quota => used_bytes.min(unused_bytes()) <= free_bytes / 2,
            // The file might not be allowed to grow back to its length.
            RoomLimit::FileSize => false,
        };
        if tidies && may_shrink && used_bytes <= SHRUNK_BYTES_MAX && unused_bytes() >= worthwhile_bytes {
            settled = if ledger.shrink_if_idle()? { modified() } else { None };
        }
        // The commits between two checkpoints need some free pages for their copies. Under `ulimit -f` the reserve
        // is within the file, and holds them.
        let copies_bytes = match limit {
            RoomLimit::Disk => reserve_bytes / 2,
            RoomLimit::Quota => Ballast::SLACK_BYTES,
            RoomLimit::FileSize => 0,
        };
        Ok(Self { reusable_bytes: unused_bytes().saturating_sub(copies_bytes), settled, free_bytes })
    }
}

#[cfg(test)]
mod tests {
    use job::outcome::Outcome;
    use ledger::{Durability, Ledger, LedgerBatch, ShortOutcome};
    use wire::{identity::SecretKey, ids::JobId};

    use super::*;

    /// Stores 4 MB of outcomes for each of three jobs, and forgets the first two.
    fn ledger_with_free_pages(state_dir: &Path) -> Ledger {
        let key = SecretKey::from_seed(&[7; 32]);
        let mut ledger = Ledger::open(state_dir, &key, Durability::Synced).expect("a ledger");
        let jobs = [1, 2, 3].map(|number| JobId([number; 16]));
        let checkpoint = || LedgerBatch { needs_checkpoint: true, ..LedgerBatch::default() };
        for job in jobs {
            let outcome = |number: u32| {
                let bytes = number.to_le_bytes().repeat(250);
                ShortOutcome { job, digest: Outcome::digest_of_bytes(&bytes), bytes }
            };
            let outcomes = (0..4000).map(outcome).collect();
            ledger.append(&LedgerBatch { outcomes, ..checkpoint() }).expect("writable");
        }
        ledger.append(&LedgerBatch { forget: jobs[..2].to_vec(), ..checkpoint() }).expect("writable");
        ledger
    }

    #[test]
    fn a_database_that_had_no_room_to_shrink_does_so_once_the_quota_leaves_more() {
        let folder = tempfile::tempdir().expect("a folder");
        let ledger = ledger_with_free_pages(folder.path());
        let reader = ledger.reader();
        let quota = |free_bytes: u64| DiskFigures {
            free_bytes,
            reserve_bytes: 24 << 20,
            limit: RoomLimit::Quota,
            ..DiskFigures::default()
        };
        let count = PageCount::default().renewed(reader, quota(6 << 20)).expect("a count");
        let full_bytes = occupied_bytes(reader.path());
        assert!(count.reusable_bytes > 0, "{count:?}");

        count.renewed(reader, quota(20 << 20)).expect("a count");
        assert!(occupied_bytes(reader.path()) < full_bytes / 2, "{count:?}, {full_bytes} bytes");
    }
}
