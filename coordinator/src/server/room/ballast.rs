//! Holds some space in a file without content, and gives it up when another program has filled the disk.
//!
//! A running coordinator gives up one half. The other program may take that too, so the second half waits for the next
//! start. Every call blocks on the disk.

use std::{
    fs::{self, File},
    io,
    path::Path,
};

use tracing::{debug, warn};
use wire::disk::DiskFigures;

use super::measure::disk_figures;

pub(crate) const BALLAST_FILE: &str = "ledger.ballast";
/// Half of this holds the entries of a full journal.
const BALLAST_BYTES_MAX: u64 = 16 << 20;

fn whole_bytes(disk: DiskFigures) -> u64 {
    BALLAST_BYTES_MAX.min(disk.reserve_bytes / 4 * 3)
}

/// Deletes the ballast if the disk is full. A process calls this before its first write to the state directory.
pub(crate) fn drop_if_full(state_dir: &Path) {
    if disk_figures(state_dir).is_some_and(|disk| disk.free_bytes < whole_bytes(disk) / 3 * 2)
        && fs::remove_file(state_dir.join(BALLAST_FILE)).is_ok()
    {
        warn!("the disk of {} is full; using the space that was set aside for this", state_dir.display());
    }
}

/// Halves the ballast if the disk is full, and restores it once there is ample room.
pub(crate) fn adjust(state_dir: &Path, disk: DiskFigures) {
    let path = state_dir.join(BALLAST_FILE);
    let whole_bytes = whole_bytes(disk);
    let held_bytes = fs::metadata(&path).map_or(0, |file| file.len());
    let open = || File::options().write(true).create(true).truncate(false).open(&path);
    let adjusted = if held_bytes > whole_bytes / 2 && disk.free_bytes < whole_bytes / 4 {
        open().and_then(|file| file.set_len(whole_bytes / 2))
    } else if held_bytes < whole_bytes && disk.free_bytes >= disk.reserve_bytes + 2 * whole_bytes {
        open().and_then(|file| allocate(&file, whole_bytes))
    } else {
        Ok(())
    };
    if let Err(error) = adjusted {
        debug!(%error, "the ballast keeps its size");
    }
}

#[cfg(target_os = "linux")]
fn allocate(file: &File, length_bytes: u64) -> io::Result<()> {
    Ok(nix::fcntl::posix_fallocate(file, 0, length_bytes.cast_signed())?)
}

#[cfg(not(target_os = "linux"))]
fn allocate(mut file: &File, length_bytes: u64) -> io::Result<()> {
    io::copy(&mut io::Read::take(io::repeat(0), length_bytes), &mut file).map(drop)
}
