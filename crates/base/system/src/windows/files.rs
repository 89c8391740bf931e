//! Protects files by access lists. A file has no holes here, unless it was marked as sparse.

use std::{
    fs::{self, File, Metadata, OpenOptions},
    io,
    ops::Range,
    os::windows::{
        fs::{FileExt as _, OpenOptionsExt as _},
        io::AsHandle as _,
    },
    path::Path,
    ptr::null_mut,
    thread,
    time::Duration,
};

use windows_sys::Win32::{
    Foundation::{ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION, GENERIC_READ, GENERIC_WRITE},
    Storage::FileSystem::{FILE_FLAG_BACKUP_SEMANTICS, GetDiskFreeSpaceExW, WRITE_DAC},
};

use super::{
    access::{admit_only_own_user, admits_others},
    calls::{check, wide},
};

pub(crate) const MAKE_PRIVATE_ADVICE: &str = "remove them from the tab Security of the file's properties";
const RENAME_RETRIES: u32 = 40;
const RENAME_PAUSE: Duration = Duration::from_millis(50);
/// These name a device in every folder, also with an extension. So do `COM` and `LPT` with a digit.
const DEVICES: [&str; 6] = ["CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"];

pub(crate) fn create_private_file(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.write(true).create_new(true).access_mode(GENERIC_READ | GENERIC_WRITE | WRITE_DAC);
    // Nobody else can open the file while it still has its folder's list.
    let file = options.share_mode(0).open(path)?;
    admit_only_own_user(&file)?;
    Ok(file)
}

/// Only administrators and developers may create a link to a file.
pub(crate) fn open_unfollowed(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    options.open(path)
}

pub(crate) fn is_planted(_path: &Path) -> bool {
    false
}

pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    fs::create_dir_all(path)?;
    let mut options = File::options();
    // Only with this flag can a folder be opened.
    options.access_mode(GENERIC_READ | WRITE_DAC).custom_flags(FILE_FLAG_BACKUP_SEMANTICS);
    admit_only_own_user(&options.open(path)?)
}

pub(crate) fn is_open_to_others(file: &File) -> bool {
    admits_others(file).unwrap_or(false)
}

pub(crate) fn writing_group(_file: &Metadata) -> Option<u32> {
    None
}

pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    let in_use = [ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION].map(|code| Some(code.cast_signed()));
    for _ in 0..RENAME_RETRIES {
        match fs::rename(from, to) {
            Err(error) if in_use.contains(&error.raw_os_error()) => thread::sleep(RENAME_PAUSE),
            renamed => return renamed,
        }
    }
    fs::rename(from, to)
}

/// A colon names a hidden stream of a file, and Windows drops a dot or a blank at the end.
pub(crate) fn is_special_name(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or_default().trim_end().to_ascii_uppercase();
    let is_port = matches!(stem.strip_suffix(char::is_numeric), Some("COM" | "LPT"));
    is_port || DEVICES.contains(&stem.as_str()) || name.contains(':') || name.ends_with(['.', ' '])
}

pub(crate) fn read_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    file.seek_read(buffer, offset)
}

pub(crate) fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    let mut written = 0;
    while written < bytes.len() {
        match file.seek_write(&bytes[written..], offset + written as u64)? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            length => written += length,
        }
    }
    Ok(())
}

pub(crate) fn occupied_bytes(file: &Metadata) -> u64 {
    file.len()
}

pub(crate) fn is_hole(_file: &File, _range: Range<u64>) -> bool {
    false
}

pub(crate) fn total_and_free_bytes(folder: &Path) -> Option<(u64, u64)> {
    let folder = wide(folder);
    let mut total = 0;
    let mut free = 0;
    // SAFETY: the name ends in a zero, and the last pointer may be null.
    check(unsafe { GetDiskFreeSpaceExW(folder.as_ptr(), &raw mut free, &raw mut total, null_mut()) }).ok()?;
    Some((total, free))
}

#[expect(clippy::unnecessary_wraps, reason = "as on Unix")]
pub(crate) fn close(file: File) -> io::Result<()> {
    drop(file);
    Ok(())
}

pub(crate) fn file_bytes_max() -> Option<u64> {
    None
}

pub(crate) fn survive_long_files() {}

pub(crate) fn reserve_blocks(_file: &File, _range: Range<u64>) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(crate) fn standard_input() -> io::Result<File> {
    Ok(io::stdin().as_handle().try_clone_to_owned()?.into())
}
