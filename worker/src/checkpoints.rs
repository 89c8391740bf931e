//! Stores checkpoints of long computations in the state directory until their tasks finish.
//!
//! Each pair of task and formula has a directory, with one file per piece. A piece is written to a temporary
//! file, synced and renamed, so it is either complete or absent. The directory is removed when its task
//! finishes.
//!
//! The checkpoints of a cancelled task are retained, because a worker cannot tell whether the lease was lost,
//! the worker is stopping, or the task is not needed. Their age and total size are bounded. A piece that
//! cannot be written is skipped without failing the task. A damaged piece is logged and recomputed.

use std::{
    collections::BTreeMap,
    fs, io,
    io::{BufWriter, Read, Write},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime},
};

use compute::{
    checkpoint::{Checkpoints, Event, Shelf},
    control::Control,
};
use tracing::{debug, info, warn};
use transport::folder::sync_names;
use wire::{formula::Formula, names::TaskId};

/// The default checkpoint interval: the maximum compute time that a crash may lose.
pub const CHECKPOINT_EVERY_DEFAULT: Duration = Duration::from_secs(10);
/// The maximum total size of the checkpoints in a state directory. A billion digits of pi briefly peak at
/// about 3 GB.
pub const CHECKPOINT_BYTES_MAX: u64 = 16 * 1024 * 1024 * 1024;
/// Unused checkpoints older than this are removed when a worker starts and when it begins a long computation.
pub const CHECKPOINT_AGE_MAX: Duration = Duration::from_hours(7 * 24);

/// The file name prefix of a piece that is being written.
const UNFINISHED: &str = "unfinished";

/// The checkpoints of one state directory.
#[derive(Debug)]
pub struct CheckpointStore {
    folder: PathBuf,
    every: Duration,
    bytes_max: u64,
    /// The owners of the directories that running computations use, by directory name.
    in_use: Mutex<BTreeMap<String, Owner>>,
    /// The number of the next owner.
    lent: AtomicU64,
}

/// The computation that owns a checkpoint directory.
#[derive(Debug)]
struct Owner {
    number: u64,
    control: Control,
}

/// Removes a computation's checkpoints when dropped, unless the computation was cancelled.
#[derive(Debug)]
pub struct Keeper {
    folder: Folder,
    control: Control,
}

impl CheckpointStore {
    /// Opens the `checkpoints` directory in `state_dir` and removes expired checkpoints. A computation writes
    /// nothing until it has run for `every`.
    pub fn open(state_dir: &Path, every: Duration) -> Arc<Self> {
        let store = Self {
            folder: state_dir.join("checkpoints"),
            every,
            bytes_max: CHECKPOINT_BYTES_MAX,
            in_use: Mutex::default(),
            lent: AtomicU64::new(0),
        };
        store.remove_old();
        Arc::new(store)
    }

    fn remove_old(&self) {
        let oldest = SystemTime::now().checked_sub(CHECKPOINT_AGE_MAX);
        for (folder, used) in self.folders() {
            if Some(used) < oldest && !self.is_in_use(&folder) {
                info!(folder = %folder.display(), "removing an expired checkpoint");
                remove_folder(&folder);
            }
        }
    }

    fn in_use(&self) -> MutexGuard<'_, BTreeMap<String, Owner>> {
        self.in_use.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_in_use(&self, folder: &Path) -> bool {
        folder.file_name().and_then(|name| name.to_str()).is_some_and(|name| self.in_use().contains_key(name))
    }

    /// Checks that the directory is writable.
    ///
    /// # Errors
    /// Returns the I/O error from creating the directory or a file in it.
    pub fn try_out(&self) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        tempfile::tempfile_in(&self.folder).map(drop)
    }

    /// Attaches the checkpoints of a task and formula to `control`, and returns a guard that removes them at
    /// the end. If another computation of the same task and formula is running, it remains their owner unless
    /// it has been cancelled.
    #[must_use]
    pub fn lend(self: &Arc<Self>, control: &Control, task: &TaskId, formula: Formula) -> Keeper {
        self.remove_old();
        let name = format!("{task}-{formula}");
        let number = self.lent.fetch_add(1, Ordering::Relaxed);
        {
            let mut in_use = self.in_use();
            if in_use.get(&name).is_none_or(|other| other.control.check().is_err()) {
                in_use.insert(name.clone(), Owner { number, control: control.clone() });
            }
        }
        let folder = Folder { store: Arc::clone(self), name, number };
        control.keep_checkpoints(Checkpoints::new(Arc::new(folder.clone()), self.every));
        Keeper { folder, control: control.clone() }
    }

    /// Lists the tasks' directories with their modification times.
    fn folders(&self) -> Vec<(PathBuf, SystemTime)> {
        let Ok(entries) = fs::read_dir(&self.folder) else { return Vec::new() };
        let folders = entries.filter_map(|entry| {
            let entry = entry.ok()?;
            Some((entry.path(), entry.metadata().ok()?.modified().ok()?))
        });
        folders.collect()
    }

    /// Evicts unused directories, oldest first, until `bytes` more fit within the limit.
    fn make_room(&self, bytes: u64) -> io::Result<()> {
        let mut folders = self.folders();
        folders.sort_by_key(|(_, used)| *used);
        let mut held: u64 = folders.iter().map(|(folder, _)| bytes_of(folder)).sum();
        for (folder, _) in folders {
            if held.saturating_add(bytes) <= self.bytes_max {
                break;
            }
            if !self.is_in_use(&folder) {
                held -= bytes_of(&folder);
                remove_folder(&folder);
            }
        }
        if held.saturating_add(bytes) <= self.bytes_max {
            return Ok(());
        }
        let limit = self.bytes_max;
        Err(io::Error::other(format!("checkpoints would take {} bytes, at most {limit}", held + bytes)))
    }
}

fn remove_folder(folder: &Path) {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            warn!(folder = %folder.display(), %error, "cannot remove a checkpoint");
        }
        Ok(()) | Err(_) => {}
    }
}

fn bytes_of(folder: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(folder) else { return 0 };
    entries.filter_map(|entry| Some(entry.ok()?.metadata().ok()?.len())).sum()
}

impl Drop for Keeper {
    fn drop(&mut self) {
        let Self { folder, control } = self;
        if !folder.is_ours() {
            return;
        }
        if control.check().is_ok() {
            remove_folder(&folder.path());
        }
        folder.store.in_use().remove(&folder.name);
    }
}

/// One computation's handle to its checkpoint directory.
#[derive(Debug, Clone)]
struct Folder {
    store: Arc<CheckpointStore>,
    name: String,
    /// The computation's `Owner::number`.
    number: u64,
}

impl Folder {
    fn path(&self) -> PathBuf {
        self.store.folder.join(&self.name)
    }

    /// Returns whether this computation, rather than a duplicate of it, owns the directory.
    fn is_ours(&self) -> bool {
        self.store.in_use().get(&self.name).is_some_and(|owner| owner.number == self.number)
    }
}

impl Shelf for Folder {
    fn names(&self) -> Vec<String> {
        if !self.is_ours() {
            return Vec::new();
        }
        let Ok(entries) = fs::read_dir(self.path()) else { return Vec::new() };
        let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let (unfinished, names) = names.partition::<Vec<_>, _>(|name| name.starts_with(UNFINISHED));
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
        if !self.is_ours() {
            return Err(io::Error::other("another computation of the same task owns these checkpoints"));
        }
        self.store.make_room(bytes)?;
        let path = self.path();
        fs::create_dir_all(&path)?;
        let unfinished = tempfile::Builder::new().prefix(UNFINISHED).tempfile_in(&path)?;
        let mut buffered = BufWriter::new(unfinished);
        fill(&mut buffered)?;
        let whole = buffered.into_inner()?;
        whole.as_file().sync_all()?;
        whole.persist(path.join(name))?;
        // Makes the rename durable.
        sync_names(&path)
    }

    fn remove(&self, name: &str) {
        if self.is_ours() {
            // The file may be gone already.
            let _ = fs::remove_file(self.path().join(name));
        }
    }

    fn tell(&self, event: &Event<'_>) {
        match event {
            Event::Resumed { kind, from, to } => {
                info!(kind, from, to, "resumed from a checkpoint");
            }
            Event::Kept { kind, from, to, bytes } => debug!(kind, from, to, bytes, "kept a checkpoint"),
            Event::Refused { name, fault } => {
                warn!(name, %fault, "a checkpoint is not used, and that part is computed again");
            }
            Event::Full { error } => warn!(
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

    fn shelf(store: &Arc<CheckpointStore>, number: u8) -> (Folder, Keeper) {
        let keeper = store.lend(&Control::default(), &task(number), Formula::Chudnovsky);
        (keeper.folder.clone(), keeper)
    }

    fn write(shelf: &Folder, name: &str, bytes: usize) -> io::Result<()> {
        shelf.write(name, bytes as u64, &mut |into| into.write_all(&vec![7; bytes]))
    }

    fn store(state_dir: &Path, bytes_max: u64) -> Arc<CheckpointStore> {
        let opened = CheckpointStore::open(state_dir, Duration::ZERO);
        let store = Arc::into_inner(opened).expect("the only reference");
        Arc::new(CheckpointStore { bytes_max, ..store })
    }

    #[test]
    fn a_piece_is_read_as_it_was_written_and_goes_with_its_computation() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = store(folder.path(), 1000);
        let (shelf, keeper) = shelf(&store, 1);
        write(&shelf, "a", 100).expect("there is room");
        assert_eq!(
            (shelf.names(), shelf.read("a", 100).expect("it is there")),
            (vec!["a".to_owned()], vec![7; 100])
        );
        assert!(shelf.read("a", 99).is_err());
        drop(keeper);
        assert!(!shelf.path().exists());
    }

    #[test]
    fn what_a_cancelled_computation_has_finished_waits_for_the_next() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let first = store(folder.path(), 1000);
        let (before, keeper) = shelf(&first, 1);
        write(&before, "a", 100).expect("there is room");
        fs::write(before.path().join("unfinished-1"), [0; 10]).expect("there is room");
        keeper.control.cancel();
        drop(keeper);
        let second = store(folder.path(), 1000);
        let (after, _keeper) = shelf(&second, 1);
        assert_eq!(after.names(), ["a"]);
        assert_eq!(bytes_of(&after.path()), 100, "the unfinished piece is removed");
    }

    #[test]
    fn what_waits_makes_room_for_what_runs_and_nothing_grows_beyond_the_bound() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = store(folder.path(), 1000);
        let (waiting, keeper) = shelf(&store, 1);
        write(&waiting, "a", 600).expect("there is room");
        keeper.control.cancel();
        drop(keeper);
        let ((left, _left), (right, _right)) = (shelf(&store, 2), shelf(&store, 3));
        write(&left, "b", 600).expect("room was made");
        assert!(!waiting.path().exists());
        let refused = write(&right, "c", 600).expect_err("both directories are in use");
        assert_eq!(refused.to_string(), "checkpoints would take 1200 bytes, at most 1000");
        write(&right, "c", 400).expect("400 bytes fit");
    }

    #[test]
    fn the_same_task_computed_twice_at_once_is_kept_once() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = store(folder.path(), 1000);
        let ((first, _first), (second, spare)) = (shelf(&store, 1), shelf(&store, 1));
        write(&first, "a", 100).expect("there is room");
        assert!(write(&second, "a", 100).is_err() && second.names().is_empty());
        drop(spare);
        assert_eq!(first.names(), ["a"]);
    }

    #[test]
    fn who_computes_again_what_was_cancelled_has_its_pieces_before_that_has_noticed() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let store = store(folder.path(), 1000);
        let (first, cancelled) = shelf(&store, 1);
        write(&first, "a", 100).expect("there is room");
        cancelled.control.cancel();
        let (second, _second) = shelf(&store, 1);
        assert_eq!(second.names(), ["a"]);
        first.remove("a");
        drop(cancelled);
        assert!(write(&first, "b", 100).is_err());
        assert_eq!(second.names(), ["a"]);
    }
}
