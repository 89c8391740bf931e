//! Protects files by their modes, and asks about their blocks.

use std::{
    ffi::c_int,
    fs::{DirBuilder, File, Metadata, OpenOptions},
    io,
    ops::Range,
    os::{
        fd::AsFd as _,
        unix::fs::{DirBuilderExt as _, FileExt as _, MetadataExt as _, OpenOptionsExt as _},
    },
    path::Path,
};

use nix::{
    errno::Errno,
    libc,
    unistd::{Whence, lseek},
};
use rustix::process::{Resource, getrlimit};

pub(crate) const MAKE_PRIVATE_ADVICE: &str = "run `chmod 600` on it";
/// The unit of `st_blocks`.
const STAT_BLOCK_BYTES: u64 = 512;
const GROUP_READ_WRITE: u32 = 0o060;
const OTHERS_WRITE: u32 = 0o002;

pub(crate) fn create_private_file(path: &Path) -> io::Result<File> {
    File::options().write(true).create_new(true).mode(0o600).open(path)
}

pub(crate) fn open_unfollowed(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path)
}

pub(crate) fn is_planted(path: &Path) -> bool {
    let Some(Ok(folder)) = path.parent().map(Path::metadata) else { return false };
    let trusted = [0, folder.uid(), rustix::process::geteuid().as_raw()];
    folder.mode() & OTHERS_WRITE != 0
        && path.symlink_metadata().is_ok_and(|entry| !trusted.contains(&entry.uid()))
}

pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

pub(crate) fn is_open_to_others(file: &File) -> bool {
    file.metadata().is_ok_and(|metadata| metadata.mode() & 0o077 != 0)
}

pub(crate) fn writing_group(file: &Metadata) -> Option<u32> {
    (file.mode() & GROUP_READ_WRITE == GROUP_READ_WRITE).then(|| file.gid())
}

pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::rename(from, to)
}

pub(crate) fn close(file: File) -> io::Result<()> {
    Ok(nix::unistd::close(file)?)
}

pub(crate) fn is_special_name(_name: &str) -> bool {
    false
}

pub(crate) fn read_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    file.read_at(buffer, offset)
}

pub(crate) fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    file.write_all_at(bytes, offset)
}

pub(crate) fn occupied_bytes(file: &Metadata) -> u64 {
    file.blocks() * STAT_BLOCK_BYTES
}

pub(crate) fn is_hole(file: &File, range: Range<u64>) -> bool {
    match lseek(file, range.start.cast_signed(), Whence::SeekData) {
        Ok(data) => data.cast_unsigned() >= range.end,
        Err(error) => error == Errno::ENXIO,
    }
}

pub(crate) fn total_and_free_bytes(folder: &Path) -> Option<(u64, u64)> {
    let disk = nix::sys::statvfs::statvfs(folder).ok()?;
    let bytes = |blocks| u64::try_from(u128::from(blocks) * u128::from(disk.fragment_size())).ok();
    Some((bytes(disk.blocks())?, bytes(disk.blocks_available())?))
}

pub(crate) fn file_bytes_max() -> Option<u64> {
    getrlimit(Resource::Fsize).current
}

/// A handler ends with `exec`, whereas other programs would inherit an ignored signal.
pub(crate) fn survive_long_files() {
    extern "C" fn do_nothing(_signal: c_int) {}
    let handler: extern "C" fn(c_int) = do_nothing;
    // SAFETY: the handler has the signature that `signal` expects, and a function that does nothing is safe in any thread.
    unsafe { libc::signal(libc::SIGXFSZ, handler as libc::sighandler_t) };
}

#[cfg(target_os = "linux")]
pub(crate) fn reserve_blocks(file: &File, range: Range<u64>) -> io::Result<()> {
    use nix::fcntl::{FallocateFlags, fallocate};

    let length = range.end.saturating_sub(range.start);
    Ok(fallocate(file, FallocateFlags::empty(), range.start.cast_signed(), length.cast_signed())?)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn reserve_blocks(_file: &File, _range: Range<u64>) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(crate) fn standard_input() -> io::Result<File> {
    Ok(io::stdin().as_fd().try_clone_to_owned()?.into())
}
