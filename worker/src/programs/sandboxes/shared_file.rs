//! Provides files through which a worker's sandboxes share machine code and prepared states.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

use tempfile::TempPath;

/// A file that this user's processes can open while this value exists.
#[derive(Debug)]
pub(super) struct SharedFile {
    file: File,
    path: PathBuf,
    /// Deletes a file that is on the disk.
    _temporary: Option<TempPath>,
}

impl SharedFile {
    /// Creates an empty file: in memory where that is possible, so that a killed worker leaves nothing behind.
    pub(super) fn create() -> io::Result<Self> {
        #[cfg(target_os = "linux")]
        if let Ok(shared) = Self::in_memory() {
            return Ok(shared);
        }
        let (file, temporary) = tempfile::Builder::new().prefix("quorate-").tempfile()?.into_parts();
        Ok(Self { file, path: temporary.to_path_buf(), _temporary: Some(temporary) })
    }

    #[cfg(target_os = "linux")]
    fn in_memory() -> io::Result<Self> {
        use std::os::fd::AsRawFd;

        use rustix::{
            fs::{MemfdFlags, memfd_create},
            process::{DumpableBehavior, dumpable_behavior},
        };

        // Only then may other processes follow the links below `/proc`.
        if dumpable_behavior()? != DumpableBehavior::Dumpable {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let file = File::from(memfd_create("quorate", MemfdFlags::CLOEXEC)?);
        let path = Path::new("/proc/self/fd").canonicalize()?.join(file.as_raw_fd().to_string());
        File::open(&path)?;
        Ok(Self { file, path, _temporary: None })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the room that the file takes, which excludes its holes.
    pub(super) fn bytes(&self) -> u64 {
        self.file.metadata().map_or(0, |metadata| system::files::occupied_bytes(&metadata))
    }
}
