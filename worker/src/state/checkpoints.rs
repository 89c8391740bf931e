//! Stores checkpoints of long computations in the state directory until their tasks finish.
//!
//! Each pair of task and formula has a directory, with one file per piece. A piece is written to a temporary
//! file, synced and renamed, so it is either complete or absent. The directory is removed when its task
//! finishes.
//!
//! A directory's name ends in its author: a worker on a machine. A store resumes only those of its own author, so a
//! state directory that is shared or copied passes no progress on.
//!
//! The checkpoints of a cancelled task are retained, because a worker cannot tell whether the lease was lost,
//! the worker is stopping, or the task is not needed. Their age is bounded, and they count towards the
//! [`DiskRoom`]. A piece that cannot be written is skipped without failing the task. A damaged piece is logged and recomputed.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, BufWriter, Read, Write},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime},
};

use arithmetic::{
    checkpoint::{CheckpointEvent, CheckpointStorage, Checkpoints},
    control::Control,
};
use tracing::{debug, info, warn};
use transport::directory::sync_directory;
use wire::{formula::Formula, identity::NodeId, ids::TaskId};

use super::history;
use crate::{
    machine::identity::MachineIdentity,
    room::{DiskRoom, RoomHold, WriteNeed},
};

/// The default checkpoint interval: the maximum compute time that a crash may lose.
pub const CHECKPOINT_EVERY_DEFAULT: Duration = Duration::from_secs(10);
/// Unused checkpoints older than this are removed when a worker starts and when it begins a long computation.
pub const CHECKPOINT_AGE_MAX: Duration = Duration::from_hours(7 * 24);

/// The file name prefix of a piece that is being written.
const TEMPORARY_PREFIX: &str = "unfinished";

/// Who writes checkpoints, and alone may resume them.
#[derive(Debug, Clone, Copy)]
pub enum CheckpointAuthor {
    Worker(NodeId, MachineIdentity),
    /// `worker compute`, which casts no ballot and may thus continue on any machine.
    Alone,
}

impl CheckpointAuthor {
    /// Returns the extension of its directories.
    pub(super) fn extension(self) -> String {
        match self {
            Self::Worker(key, machine) => {
                blake3::keyed_hash(&key.0, &machine.lasting.to_le_bytes()).to_hex()[..16].to_owned()
            }
            Self::Alone => "alone".to_owned(),
        }
    }
}

/// The checkpoints of one state directory.
#[derive(Debug)]
pub struct CheckpointStore {
    directory: PathBuf,
    author: CheckpointAuthor,
    interval: Duration,
    room: Arc<DiskRoom>,
    /// The owners of the directories that running computations use, by directory name.
    in_use: Mutex<BTreeMap<String, Owner>>,
    /// The number of the next owner.
    next_owner: AtomicU64,
}

/// The computation that owns a checkpoint directory.
#[derive(Debug)]
struct Owner {
    number: u64,
    control: Control,
}

/// Removes a computation's checkpoints when dropped, unless the computation was cancelled.
#[derive(Debug)]
pub struct CheckpointGuard {
    directory: CheckpointDir,
    control: Control,
    /// `None` once the computation has its outcome.
    hold: Option<RoomHold>,
    /// Whether an earlier computation has left checkpoints, from which this one may resume.
    pub(crate) is_resuming: bool,
}

impl CheckpointStore {
    /// Opens the `checkpoints` directory in the room's state directory and removes expired checkpoints. A
    /// computation writes nothing until it has run for `interval`.
    pub fn open(room: Arc<DiskRoom>, author: CheckpointAuthor, interval: Duration) -> Arc<Self> {
        let store = Self {
            directory: room.state_dir().join("checkpoints"),
            author,
            interval,
            room,
            in_use: Mutex::default(),
            next_owner: AtomicU64::new(0),
        };
        store.remove_expired();
        for (directory, _) in store.directories() {
            history::adopt_checkpoints(&directory, &author.extension());
        }
        store.room.adopt(&store.directory);
        Arc::new(store)
    }

    /// Removes all checkpoints. The computations under way write no further ones.
    ///
    /// # Errors
    /// If some cannot be removed.
    pub fn clear(&self) -> io::Result<()> {
        let mut in_use = self.in_use();
        in_use.clear();
        for (directory, _) in self.directories() {
            self.remove_directory(&directory);
        }
        match self.directories().iter().find(|(directory, _)| bytes_of(directory) > 0) {
            Some((left, _)) => Err(io::Error::other(format!("{} cannot be removed", left.display()))),
            None => Ok(()),
        }
    }

    /// Makes the running computations write checkpoints at their next opportunity, or return to their interval. Returns
    /// whether any is running.
    pub(crate) fn set_urgent(&self, is_urgent: bool) -> bool {
        let in_use = self.in_use();
        for checkpoints in in_use.values().filter_map(|owner| owner.control.checkpoints()) {
            checkpoints.set_urgent(is_urgent);
        }
        !in_use.is_empty()
    }

    fn remove_expired(&self) {
        let oldest = SystemTime::now().checked_sub(CHECKPOINT_AGE_MAX);
        for (directory, modified) in self.directories() {
            if Some(modified) < oldest && !self.is_in_use(&directory) {
                info!(folder = %directory.display(), "removing an expired checkpoint");
                self.remove_directory(&directory);
            }
        }
    }

    fn in_use(&self) -> MutexGuard<'_, BTreeMap<String, Owner>> {
        self.in_use.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_in_use(&self, directory: &Path) -> bool {
        directory
            .file_name()
            .and_then(|name| name.to_str())
            .is_some_and(|name| self.in_use().contains_key(name))
    }

    /// Checks that the directory is writable.
    ///
    /// # Errors
    /// Returns the I/O error from creating the directory or a file in it.
    pub fn check_writable(&self) -> io::Result<()> {
        fs::create_dir_all(&self.directory)?;
        tempfile::tempfile_in(&self.directory).map(drop)
    }

    /// Attaches the checkpoints of a task and formula to `control`, and returns a guard that removes them at
    /// the end. If another computation of the same task and formula is running and has not been cancelled,
    /// that computation remains their owner.
    #[must_use]
    pub fn attach(self: &Arc<Self>, control: &Control, task: &TaskId, formula: Formula) -> CheckpointGuard {
        self.remove_expired();
        let name = format!("{task}-{formula}.{}", self.author.extension());
        let number = self.next_owner.fetch_add(1, Ordering::Relaxed);
        {
            let mut in_use = self.in_use();
            if in_use.get(&name).is_none_or(|other| other.control.check().is_err()) {
                in_use.insert(name.clone(), Owner { number, control: control.clone() });
            }
        }
        let directory = CheckpointDir { store: Arc::clone(self), name, number };
        control.set_checkpoints(Checkpoints::new(Arc::new(directory.clone()), self.interval));
        let hold = Some(self.room.hold(directory.path()));
        let is_resuming = directory.path().exists();
        CheckpointGuard { directory, control: control.clone(), hold, is_resuming }
    }

    /// Lists the tasks' directories with their modification times.
    fn directories(&self) -> Vec<(PathBuf, SystemTime)> {
        let Ok(entries) = fs::read_dir(&self.directory) else { return Vec::new() };
        let directories = entries.filter_map(|entry| {
            let entry = entry.ok()?;
            Some((entry.path(), entry.metadata().ok()?.modified().ok()?))
        });
        directories.collect()
    }

    fn remove_directory(&self, directory: &Path) {
        match fs::remove_dir_all(directory) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                warn!(folder = %directory.display(), %error, "cannot remove a checkpoint");
            }
            Ok(()) | Err(_) => {}
        }
        self.room.measure(directory);
    }
}

fn bytes_of(directory: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(directory) else { return 0 };
    entries.filter_map(|entry| Some(entry.ok()?.metadata().ok()?.len())).sum()
}

impl CheckpointGuard {
    /// Lets the room delete the checkpoints, in case the computation's outcome needs their space.
    pub(crate) fn yield_room(&mut self) {
        self.hold = None;
    }
}

impl Drop for CheckpointGuard {
    fn drop(&mut self) {
        let Self { directory, control, .. } = self;
        if !directory.is_ours() {
            return;
        }
        if control.check().is_ok() {
            directory.store.remove_directory(&directory.path());
        }
        directory.store.in_use().remove(&directory.name);
    }
}

/// One computation's handle to its checkpoint directory.
#[derive(Debug, Clone)]
struct CheckpointDir {
    store: Arc<CheckpointStore>,
    name: String,
    /// The computation's `Owner::number`.
    number: u64,
}

impl CheckpointDir {
    fn path(&self) -> PathBuf {
        self.store.directory.join(&self.name)
    }

    /// Returns whether this computation, rather than a duplicate of it, owns the directory.
    fn is_ours(&self) -> bool {
        self.while_ours(|| ()).is_ok()
    }

    /// Calls `action` while no other computation can take the directory, and nobody can clear it.
    fn while_ours<T>(&self, action: impl FnOnce() -> T) -> io::Result<T> {
        let in_use = self.store.in_use();
        if in_use.get(&self.name).is_some_and(|owner| owner.number == self.number) {
            return Ok(action());
        }
        Err(io::Error::other(
            "another computation of the same task owns these checkpoints, or a quarantine has dropped them",
        ))
    }
}

impl CheckpointStorage for CheckpointDir {
    fn names(&self) -> Vec<String> {
        if !self.is_ours() {
            return Vec::new();
        }
        let Ok(entries) = fs::read_dir(self.path()) else { return Vec::new() };
        let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let (unfinished, names) = names.partition::<Vec<_>, _>(|name| name.starts_with(TEMPORARY_PREFIX));
        for name in unfinished {
            self.remove(&name);
        }
        names
    }

    fn read(&self, name: &str, bytes_max: u64) -> io::Result<Vec<u8>> {
        let file = fs::File::open(self.path().join(name))?;
        let length = file.metadata()?.len();
        if length > bytes_max {
            return Err(io::Error::other(format!("it has {length} bytes, at most {bytes_max} are expected")));
        }
        let mut bytes = Vec::with_capacity(usize::try_from(length).unwrap_or(0));
        file.take(bytes_max).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn write(
        &self,
        name: &str,
        bytes: u64,
        fill: &mut dyn FnMut(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        self.while_ours(|| ())?;
        let path = self.path();
        let written = self.store.room.write(bytes, WriteNeed::Optional, || {
            fs::create_dir_all(&path)?;
            let unfinished = tempfile::Builder::new().prefix(TEMPORARY_PREFIX).tempfile_in(&path)?;
            let mut buffered = BufWriter::new(unfinished);
            fill(&mut buffered)?;
            let written = buffered.into_inner()?;
            written.as_file().sync_all()?;
            Ok(written)
        })?;
        self.while_ours(|| system::files::persist(written, &path.join(name)))??;
        self.store.room.measure(&path);
        // Makes the rename durable.
        sync_directory(&path)
    }

    fn remove(&self, name: &str) {
        if self.is_ours() {
            // The file may be gone already.
            let _ = fs::remove_file(self.path().join(name));
            self.store.room.measure(&self.path());
        }
    }

    fn notify(&self, event: &CheckpointEvent<'_>) {
        match event {
            CheckpointEvent::Resumed { kind, from, to } => {
                info!(kind, from, to, "resumed from a checkpoint");
            }
            CheckpointEvent::Saved { kind, from, to, bytes } => {
                debug!(kind, from, to, bytes, "kept a checkpoint");
            }
            CheckpointEvent::Rejected { name, fault } => {
                warn!(name, %fault, "a checkpoint is not used, and that part is computed again");
            }
            CheckpointEvent::WriteFailed { error } => warn!(
                %error,
                "a checkpoint cannot be written: the computation continues, but a crash would lose all work since the last one"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use wire::digest::Digest;

    use super::*;

    fn task(number: u8) -> TaskId {
        TaskId(Digest([number; 32]))
    }

    fn attach(store: &Arc<CheckpointStore>, number: u8) -> (CheckpointDir, CheckpointGuard) {
        let guard = store.attach(&Control::default(), &task(number), Formula::Chudnovsky);
        (guard.directory.clone(), guard)
    }

    fn write(handle: &CheckpointDir, name: &str, bytes: usize) -> io::Result<()> {
        handle.write(name, bytes as u64, &mut |into| into.write_all(&vec![7; bytes]))
    }

    fn store(state_dir: &Path, bytes_max: u64) -> Arc<CheckpointStore> {
        CheckpointStore::open(DiskRoom::new(state_dir, bytes_max), CheckpointAuthor::Alone, Duration::ZERO)
    }

    #[test]
    fn a_piece_round_trips_and_is_removed_with_its_computation() {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let store = store(directory.path(), 1_000_000);
        let (handle, guard) = attach(&store, 1);
        write(&handle, "a", 100).expect("there is room");
        assert_eq!(
            (handle.names(), handle.read("a", 100).expect("it is there")),
            (vec!["a".to_owned()], vec![7; 100])
        );
        assert!(handle.read("a", 99).is_err());
        drop(guard);
        assert!(!handle.path().exists());
    }

    #[test]
    fn checkpoints_of_a_cancelled_computation_are_retained() {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let first = store(directory.path(), 1_000_000);
        let (before, guard) = attach(&first, 1);
        write(&before, "a", 100).expect("there is room");
        fs::write(before.path().join("unfinished-1"), [0; 10]).expect("there is room");
        guard.control.cancel();
        drop(guard);
        let second = store(directory.path(), 1_000_000);
        let (after, _guard) = attach(&second, 1);
        assert_eq!(after.names(), ["a"]);
        assert_eq!(bytes_of(&after.path()), 100, "the unfinished piece is removed");
    }

    #[test]
    fn unused_checkpoints_are_evicted_and_the_size_limit_holds() {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let store = store(directory.path(), 1_000_000);
        let (waiting, guard) = attach(&store, 1);
        write(&waiting, "a", 600_000).expect("there is room");
        guard.control.cancel();
        drop(guard);
        let (left, _left) = attach(&store, 2);
        let (right, _right) = attach(&store, 3);
        write(&left, "b", 600_000).expect("room was made");
        assert!(!waiting.path().exists());
        let refused = write(&right, "c", 600_000).expect_err("both directories are in use");
        assert_eq!(
            refused.to_string(),
            "the running tasks need more room than the 1.0 MB that they may take"
        );
        write(&right, "c", 390_000).expect("these bytes fit");
    }

    #[test]
    fn only_one_of_two_identical_computations_writes_checkpoints() {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let store = store(directory.path(), 1_000_000);
        let (first, _first) = attach(&store, 1);
        let (second, spare) = attach(&store, 1);
        write(&first, "a", 100).expect("there is room");
        assert!(write(&second, "a", 100).is_err() && second.names().is_empty());
        drop(spare);
        assert_eq!(first.names(), ["a"]);
    }

    #[test]
    fn a_retry_takes_over_from_a_cancelled_computation_that_still_runs() {
        let directory = tempfile::tempdir().expect("a temporary folder");
        let store = store(directory.path(), 1_000_000);
        let (first, cancelled) = attach(&store, 1);
        write(&first, "a", 100).expect("there is room");
        cancelled.control.cancel();
        let (second, _second) = attach(&store, 1);
        assert_eq!(second.names(), ["a"]);
        first.remove("a");
        drop(cancelled);
        assert!(write(&first, "b", 100).is_err());
        assert_eq!(second.names(), ["a"]);
    }
}
