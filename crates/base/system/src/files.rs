//! Creates private files, renames, reads and writes at offsets, and measures and takes room on disks.

use std::{
    fs::{self, File, Metadata, OpenOptions},
    hash::{BuildHasher as _, RandomState},
    io,
    ops::Range,
    path::{Component, Path, PathBuf},
};

use tempfile::NamedTempFile;

use crate::native::files as native;

/// Tells a user how to make a file private.
pub const MAKE_PRIVATE_ADVICE: &str = native::MAKE_PRIVATE_ADVICE;

/// Creates a file for writing, which only this user may open.
///
/// # Errors
/// Any I/O error, such as that the file exists.
pub fn create_private_file(path: &Path) -> io::Result<File> {
    native::create_private_file(path)
}

/// Opens a regular file. On Unix it follows no link in the last part of the path, and waits for no pipe.
///
/// # Errors
/// Any I/O error, or that the path names something else.
pub fn open_plain_file(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    let file = native::open_unfollowed(path, options)?;
    if file.metadata()?.is_file() { Ok(file) } else { Err(io::Error::other("it is not a regular file")) }
}

/// Opens a regular file for reading and writing, with its content. A missing one is created for this user alone.
///
/// # Errors
/// As [`open_plain_file`].
pub fn open_or_create_private(path: &Path) -> io::Result<File> {
    let open = || open_plain_file(path, File::options().read(true).write(true));
    match create_private_file(path).map(drop) {
        Ok(()) => open(),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => open(),
        // A full disk may refuse the creation even of a file that exists.
        Err(error) => open().or(Err(error)),
    }
}

/// Returns whether another user than root is known to have put this entry into a folder in which everybody may write.
pub fn is_planted(path: &Path) -> bool {
    native::is_planted(path)
}

/// Creates a folder that only this user may open, with its parents. An existing folder stays as it is.
///
/// # Errors
/// Any I/O error.
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    native::create_private_folder(path)
}

/// Returns whether other users than the administrators are known to have access.
pub fn is_open_to_others(file: &File) -> bool {
    native::is_open_to_others(file)
}

/// Returns the id of the group that may read and write the file. Windows has no such group.
pub fn writing_group(file: &Metadata) -> Option<u32> {
    native::writing_group(file)
}

/// Renames a file or a folder. On Windows it tries again for some seconds while a file is open, as a virus scanner's is.
///
/// # Errors
/// Any I/O error.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    native::rename(from, to)
}

/// Gives a temporary file its name by [`rename`]. On Windows, the file's own `persist` replaces no file that is being read.
///
/// # Errors
/// Any I/O error, also one that NFS reports only when the file is closed. The temporary file is then removed.
pub fn persist(file: NamedTempFile, path: &Path) -> io::Result<()> {
    let (file, temporary) = file.into_parts();
    native::close(file)?;
    let temporary = temporary.keep()?;
    rename(&temporary, path).inspect_err(|_| drop(fs::remove_file(&temporary)))
}

/// Converts a relative path with slashes. Returns `None` unless this system takes each part for one ordinary name, and
/// keeps it as it is.
pub fn plain_path(path: &str) -> Option<PathBuf> {
    let is_plain = |name: &str| {
        Path::new(name).components().eq([Component::Normal(name.as_ref())]) && !native::is_special_name(name)
    };
    path.split('/').map(|name| is_plain(name).then_some(name)).collect()
}

/// Reads some bytes at an offset. The file's cursor may move.
///
/// # Errors
/// Any I/O error.
pub fn read_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    native::read_at(file, buffer, offset)
}

/// Writes at an offset. Several threads may do so at once, and the file's cursor may move.
///
/// # Errors
/// Any I/O error.
pub fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    native::write_all_at(file, bytes, offset)
}

/// Returns the space that a file takes, without its holes.
pub fn occupied_bytes(file: &Metadata) -> u64 {
    native::occupied_bytes(file)
}

/// Returns whether the file system is known to store nothing for this range. The file's cursor may move.
pub fn is_hole(file: &File, range: Range<u64>) -> bool {
    native::is_hole(file, range)
}

#[derive(Debug, Clone, Copy)]
pub struct DiskSpace {
    pub total_bytes: u64,
    /// What this user may still fill.
    pub free_bytes: u64,
}

/// Measures the disk of a folder. Returns `None` if it tells no limit.
pub fn disk_space(folder: &Path) -> Option<DiskSpace> {
    let (total_bytes, free_bytes) = native::total_and_free_bytes(folder)?;
    (total_bytes > 0).then_some(DiskSpace { total_bytes, free_bytes })
}

/// Returns whether the error means that there is no room: the disk is full, a quota on bytes or files is reached, or the file
/// would exceed [`file_bytes_max`].
pub fn is_no_room(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge
    )
}

/// Returns the limit of `ulimit -f` on the length of each file that this process writes.
pub fn file_bytes_max() -> Option<u64> {
    native::file_bytes_max()
}

/// Makes a write beyond [`file_bytes_max`] fail with an error. Unix would otherwise end the process.
pub fn survive_long_files() {
    native::survive_long_files();
}

/// Takes space for a range at the end of a file, whose content is then arbitrary.
///
/// # Errors
/// Any I/O error. The file may have grown by a part of the range.
pub fn allocate(file: &File, range: Range<u64>) -> io::Result<()> {
    match native::reserve_blocks(file, range.clone()) {
        Err(error) if !is_no_room(&error) => {}
        reserved => return reserved,
    }
    // A file system that compresses would store nothing for zeros.
    let keys = RandomState::new();
    let mut noise: Vec<u8> =
        range.clone().step_by(size_of::<u64>()).flat_map(|at| keys.hash_one(at).to_le_bytes()).collect();
    noise.truncate(usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX));
    write_all_at(file, &noise, range.start)?;
    // NFS may report a quota only now.
    file.sync_data()
}

/// Returns standard input without the buffer of [`io::stdin`].
///
/// # Errors
/// If the process has none.
pub fn standard_input() -> io::Result<File> {
    native::standard_input()
}
