//! Sizes the ledger's [`Ballast`], and learns from it what a quota has left. Every call blocks on the disk.
//!
//! When another program has filled the disk, a running coordinator gives up one half. The other program may take that
//! too, so the second half waits for the ledger's own writes and for the next start.

use std::{
    io,
    path::Path,
    time::{Duration, Instant},
};

use ledger::Ballast;
use system::files::file_bytes_max;
use tracing::warn;
use wire::disk::{DiskFigures, RoomLimit};

use super::measure::disk_figures;

/// Half of this holds the entries of a full journal.
const BALLAST_BYTES_MIN: u64 = 16 << 20;
const BALLAST_BYTES_MAX: u64 = 64 << 20;
/// The shortest pause between two attempts to refill the ballast.
const REFILL_PAUSE_MIN: Duration = Duration::from_secs(1);
const REFILL_PAUSE_MAX: Duration = Duration::from_secs(10);
/// Within these bounds, the pause is this many times as long as the attempt.
const REFILL_PAUSE_FACTOR: u32 = 5;

/// Under a quota the ballast is the only reserve, so it grows with the ledger, as far as the disk has ample room.
fn whole_bytes(ballast: &Ballast, disk: DiskFigures) -> u64 {
    let spare_bytes = disk.room_bytes().saturating_add(ballast.held_bytes()) / 4;
    let wanted_bytes = (BALLAST_BYTES_MIN + disk.ledger_bytes / 2).min(spare_bytes);
    let whole_steps = wanted_bytes.clamp(BALLAST_BYTES_MIN, BALLAST_BYTES_MAX) / Ballast::STEP_BYTES;
    let allowed_bytes = (disk.reserve_bytes / 4 * 3).min(file_bytes_max().unwrap_or(u64::MAX));
    allowed_bytes.min(whole_steps * Ballast::STEP_BYTES)
}

/// Gives up ballast if the disk is full or a quota is reached. A process calls this before its first write to the state
/// directory.
pub(crate) fn drop_if_full(state_dir: &Path) {
    let ballast = Ballast::of(state_dir);
    if ballast.held_bytes() == 0 {
        return;
    }
    if disk_figures(state_dir).is_some_and(|disk| disk.free_bytes < whole_bytes(&ballast, disk) / 3 * 2) {
        ballast.cut_to(0);
        warn!("the disk of {} is full; using the space that was set aside for this", state_dir.display());
    } else if ballast.yield_to_small_files() {
        warn!(
            "{} has no room under its quota; using the space that was set aside for this",
            state_dir.display()
        );
    }
}

/// Adjusts the ballast of a running coordinator.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct BallastKeeper {
    last_refill: Option<Refill>,
}

#[derive(Debug, Clone, Copy)]
struct Refill {
    /// What the quota had left beside the ballast, as far as the slack goes.
    slack_bytes: u64,
    next: Instant,
}

impl BallastKeeper {
    /// Halves the ballast if the disk is full, and restores it once there is ample room. Then measures the disk, or a quota
    /// if that is reached.
    pub(crate) fn measure(
        &mut self,
        ballast: &Ballast,
        state_dir: &Path,
        reusable_bytes: u64,
    ) -> Option<DiskFigures> {
        let disk = disk_figures(state_dir)?;
        let whole_bytes = whole_bytes(ballast, disk);
        ballast.cut_to(if disk.free_bytes < whole_bytes / 4 { whole_bytes / 2 } else { whole_bytes });
        let shortage = *ballast.shortage().borrow();
        let is_ample = disk.free_bytes >= disk.reserve_bytes + 2 * whole_bytes;
        let is_at_quota = shortage.cause == Some(io::ErrorKind::QuotaExceeded) && disk.room_bytes() > 0;
        if shortage.waiting_files > 0 {
            self.last_refill = Some(Refill { slack_bytes: 0, next: Instant::now() + REFILL_PAUSE_MIN });
        } else if !is_ample && !is_at_quota {
            ballast.end_shortage();
        } else if shortage.cause.is_some() || ballast.held_bytes() < whole_bytes {
            self.refill_if_due(ballast, whole_bytes);
        }
        let disk = DiskFigures { reusable_bytes, ..disk_figures(state_dir)? };
        let shortage = *ballast.shortage().borrow();
        let limit = match shortage.cause {
            None => return Some(disk),
            Some(io::ErrorKind::QuotaExceeded) => RoomLimit::Quota,
            Some(io::ErrorKind::FileTooLarge) => RoomLimit::FileSize,
            Some(_) => RoomLimit::Disk,
        };
        let found_bytes = ballast.held_bytes() + self.last_refill.map_or(0, |refill| refill.slack_bytes);
        let free_bytes = if shortage.waiting_files > 0 { 0 } else { found_bytes.min(disk.free_bytes) };
        // Free pages need no ballast, and redb cannot always give them back.
        let needed_bytes =
            whole_bytes.saturating_sub(reusable_bytes / 2).max(whole_bytes.min(BALLAST_BYTES_MIN));
        Some(DiskFigures { free_bytes, reserve_bytes: needed_bytes + Ballast::SLACK_BYTES, limit, ..disk })
    }

    fn refill_if_due(&mut self, ballast: &Ballast, whole_bytes: u64) {
        let began = Instant::now();
        if self.last_refill.is_some_and(|refill| began < refill.next) {
            return;
        }
        let slack_bytes = ballast.refill(whole_bytes).saturating_sub(ballast.held_bytes());
        let pause = (began.elapsed() * REFILL_PAUSE_FACTOR).clamp(REFILL_PAUSE_MIN, REFILL_PAUSE_MAX);
        self.last_refill = Some(Refill { slack_bytes, next: Instant::now() + pause });
    }
}
