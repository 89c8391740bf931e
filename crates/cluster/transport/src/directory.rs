//! Syncs directories, so that new and renamed files survive a power failure.

use std::{io, path::Path};

/// Makes a directory's entries durable.
///
/// Some network and FUSE file systems cannot sync directories. This function then logs one warning and
/// succeeds. The files themselves are still synced, and the file system decides when their names become
/// durable.
///
/// # Errors
/// Any other I/O error.
#[cfg(unix)]
pub fn sync_directory(directory: &Path) -> io::Result<()> {
    use std::sync::Once;

    static WARNED: Once = Once::new();
    match std::fs::File::open(directory).and_then(|directory| directory.sync_all()) {
        Err(error) if is_unsupported(&error) => {
            WARNED.call_once(|| {
                let path = directory.display();
                tracing::warn!(
                    %path, %error,
                    "this file system cannot sync directories: a power failure may lose files created just before it"
                );
            });
            Ok(())
        }
        synced => synced,
    }
}

/// Does nothing. Windows makes directory entries durable by itself and cannot open a directory as a file.
///
/// # Errors
/// Never fails.
#[cfg(not(unix))]
pub fn sync_directory(_folder: &Path) -> io::Result<()> {
    Ok(())
}

/// Returns whether the error means that the file system does not support syncing directories.
#[cfg(unix)]
fn is_unsupported(error: &io::Error) -> bool {
    /// Some systems return this for a directory that is open read-only. The standard library has no
    /// `ErrorKind` for it.
    const EBADF: i32 = 9;
    let kinds = [io::ErrorKind::InvalidInput, io::ErrorKind::Unsupported, io::ErrorKind::PermissionDenied];
    kinds.contains(&error.kind()) || error.raw_os_error() == Some(EBADF)
}
