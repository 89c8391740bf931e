//! Replaces a small file as a whole, so that a reader finds its old content or its new one.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::Path,
};

use system::files::is_no_room;
use tempfile::NamedTempFile;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileSync {
    /// After a power failure the file may be empty.
    Never,
    /// After a power failure the file is whole. It is sure to be the new one once its folder has been synced too.
    Content,
}

/// Replaces a file with one that only its owner can read.
///
/// # Errors
/// Any I/O error.
pub fn replace_file(path: &Path, bytes: &[u8], sync: FileSync) -> io::Result<()> {
    fill_and_rename(NamedTempFile::new_in(folder_of(path)), path, bytes, sync)
}

/// Replaces a file with one that has the usual permissions.
///
/// # Errors
/// Any I/O error.
pub fn replace_public_file(path: &Path, bytes: &[u8], sync: FileSync) -> io::Result<()> {
    let file = tempfile::Builder::new().make_in(folder_of(path), |path| File::create_new(path));
    fill_and_rename(file, path, bytes, sync)
}

fn folder_of(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

/// Needs no room if the file has this content already, so that a node starts again at its quota.
fn fill_and_rename(
    file: io::Result<NamedTempFile>,
    path: &Path,
    bytes: &[u8],
    sync: FileSync,
) -> io::Result<()> {
    let replaced = file.and_then(|mut file| {
        file.write_all(bytes)?;
        if sync == FileSync::Content {
            file.as_file().sync_all()?;
        }
        system::files::persist(file, path)
    });
    match replaced {
        Err(error) if is_no_room(&error) && fs::read(path).is_ok_and(|stored| stored == bytes) => Ok(()),
        replaced => replaced,
    }
}
