//! Keeps machine code in a folder that all sandboxes of one user share.
//!
//! Several machines may see the folder. A key begins with its machine, so none runs what another has compiled.
//!
//! `KEY.code` holds the code, followed by its hash under that key. A sandbox that compiles locks `KEY.partial`, so that
//! others wait for it, writes there, and renames the file. Nothing is synced: after a crash the hash is wrong, and the
//! program is compiled again. The least recently loaded files are deleted to stay within the room.
//!
//! The hash finds damage, but not forgery, and machine code runs unchecked. So the folder and each file must belong to
//! this user, and be writable by nobody else.

use std::{
    fs::{self, DirBuilder, File, Metadata, OpenOptions, TryLockError},
    io::{self, Read, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant, SystemTime},
};

use blake3::{Hash, OUT_LEN};
use job::programs::CodeCacheSettings;

const CODE: &str = "code";
const PARTIAL: &str = "partial";
/// The maximum number of programs in the folder, which is listed after each compilation.
const FILES_MAX: usize = 1024;
/// How long a sandbox waits for another that compiles the same program, and that may have been suspended.
const LOCK_TIMEOUT: Duration = Duration::from_mins(5);
const LOCK_POLL_INTERVAL_MAX: Duration = Duration::from_millis(50);
/// The permissions of the group and of others to write.
const WRITABLE_BY_OTHERS: u32 = 0o022;

/// The place of one program's machine code.
pub(crate) struct CacheEntry<'s> {
    settings: &'s CodeCacheSettings,
    key: Hash,
}

/// The right to write an entry. Dropping it deletes what was not finished.
pub(crate) struct EntryLock<'s> {
    entry: &'s CacheEntry<'s>,
    partial: File,
}

impl<'s> CacheEntry<'s> {
    /// Creates the folder if it is missing.
    pub(crate) fn open(settings: &'s CodeCacheSettings, program: Hash) -> io::Result<Self> {
        DirBuilder::new().recursive(true).mode(0o700).create(&settings.folder)?;
        if !is_private(&fs::metadata(&settings.folder)?) {
            return Err(io::Error::other("other users can write to it"));
        }
        let mut key = *program.as_bytes();
        key[..size_of::<u64>()].copy_from_slice(&settings.machine.to_be_bytes());
        Ok(Self { settings, key: key.into() })
    }

    fn path(&self, extension: &str) -> PathBuf {
        self.settings.folder.join(format!("{}.{extension}", self.key))
    }

    /// Returns `None` if the code is missing or damaged.
    pub(crate) fn read(&self) -> Option<Vec<u8>> {
        let path = self.path(CODE);
        // Opening a pipe would block.
        let mut file = path.is_file().then(|| File::open(path))?.ok()?;
        let metadata = file.metadata().ok()?;
        if !is_private(&metadata) || metadata.len() > self.settings.room_bytes {
            return None;
        }
        let mut code = Vec::new();
        file.read_to_end(&mut code).ok()?;
        let hash = code.split_off(code.len().checked_sub(OUT_LEN)?);
        // Without the time, the file is only deleted earlier.
        let _ = file.set_modified(SystemTime::now());
        (self.hash(&code) == hash[..]).then_some(code)
    }

    fn hash(&self, code: &[u8]) -> Hash {
        blake3::keyed_hash(self.key.as_bytes(), code)
    }

    /// Waits until no other sandbox compiles this program.
    pub(crate) fn lock(&'s self) -> io::Result<EntryLock<'s>> {
        let path = self.path(PARTIAL);
        let began = Instant::now();
        while began.elapsed() < LOCK_TIMEOUT {
            let mut options = OpenOptions::new();
            let partial = options.read(true).write(true).create(true).mode(0o600).open(&path)?;
            match partial.try_lock() {
                // The sandbox that held the lock may have renamed or deleted the file since it was opened.
                Ok(()) if is_at(&partial, &path) => return Ok(EntryLock { entry: self, partial }),
                Ok(()) | Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(error)) => return Err(error),
            }
            thread::sleep((began.elapsed() / 4).min(LOCK_POLL_INTERVAL_MAX));
        }
        Err(io::Error::other("another sandbox does not release its lock"))
    }
}

impl EntryLock<'_> {
    pub(crate) fn write(mut self, code: &[u8]) -> io::Result<()> {
        let settings = self.entry.settings;
        // A write beyond `ulimit -f` would end the sandbox with a signal.
        let file_bytes_max = rustix::process::getrlimit(rustix::process::Resource::Fsize).current;
        if (code.len() + OUT_LEN) as u64 > settings.room_bytes.min(file_bytes_max.unwrap_or(u64::MAX)) {
            return Err(io::Error::other(format!("{} bytes of machine code exceed its room", code.len())));
        }
        self.partial.set_len(0)?;
        self.partial.write_all(code)?;
        self.partial.write_all(self.entry.hash(code).as_bytes())?;
        // The system's own time stamp is coarser than that of a load.
        self.partial.set_modified(SystemTime::now())?;
        fs::rename(self.entry.path(PARTIAL), self.entry.path(CODE))?;
        evict(settings)
    }
}

impl Drop for EntryLock<'_> {
    fn drop(&mut self) {
        remove_locked(&self.partial, &self.entry.path(PARTIAL));
    }
}

fn is_private(metadata: &Metadata) -> bool {
    metadata.uid() == rustix::process::geteuid().as_raw() && metadata.mode() & WRITABLE_BY_OTHERS == 0
}

fn is_at(file: &File, path: &Path) -> bool {
    let inode = |metadata: io::Result<Metadata>| metadata.ok().map(|metadata| metadata.ino());
    inode(file.metadata()).is_some_and(|own| Some(own) == inode(fs::metadata(path)))
}

fn remove_locked(partial: &File, path: &Path) {
    if is_at(partial, path) {
        // A later eviction tries again.
        let _ = fs::remove_file(path);
    }
}

/// Deletes the code that exceeds the room, and what killed sandboxes have left. Files with other names stay.
fn evict(settings: &CodeCacheSettings) -> io::Result<()> {
    let mut files = Vec::new();
    for entry in fs::read_dir(&settings.folder)? {
        let entry = entry?;
        let name = entry.file_name();
        let parts = name.to_str().and_then(|name| name.split_once('.'));
        let extension = parts.filter(|(key, _)| Hash::from_hex(key).is_ok()).map(|(_, extension)| extension);
        let Some(metadata) = entry.metadata().ok().filter(Metadata::is_file) else { continue };
        if extension == Some(CODE) {
            files.push((metadata.modified()?, metadata.len(), entry.path()));
        } else if extension == Some(PARTIAL)
            && let Ok(partial) = File::open(entry.path())
            && partial.try_lock().is_ok()
        {
            remove_locked(&partial, &entry.path());
        }
    }
    files.sort();
    let mut newer_bytes = 0_u64;
    for (newer_files, (_, bytes, path)) in files.iter().rev().enumerate() {
        newer_bytes = newer_bytes.saturating_add(*bytes);
        if newer_bytes > settings.room_bytes || newer_files >= FILES_MAX {
            // Another sandbox may have deleted it.
            let _ = fs::remove_file(path);
        }
    }
    Ok(())
}
