//! Bounds the disk space that a worker's answers, witnesses, checkpoints and pieces take together.
//!
//! The room knows each of them as an *item*: a file, or the folder of one task's checkpoints. It deletes the items that were
//! used longest ago, and tells no store of it, so a store must expect any item to be gone that it does not hold.
//!
//! | the room deletes | when | but spares |
//! |---|---|---|
//! | before a write | the items would exceed the bound | the answer that was released last, while it is recent |
//! | before and after a write | the disk has no space for it | nothing, unless that would not help |
//! | before a write, and [regularly](DiskRoom::tidy) | the disk is nearly full | recent items |
//! | regularly | the items exceed the bound | recent items |
//!
//! It never deletes a [held](RoomHold) item. Such items may exceed the bound, so that the bound fails no task.

use std::{
    collections::HashMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, MutexGuard, Once, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant, SystemTime},
};

use cli::byte_size::ByteSize;
use system::files::{DiskSpace, disk_space, is_no_room};
use tracing::{debug, warn};

/// The folder of the answers, in the state directory.
pub(crate) const ANSWERS_FOLDER: &str = "outcomes";
/// An item is recent for this long after its last use, or after the worker's start. A coordinator fetches an answer soon
/// after it has counted the ballot, and leases a checkpoint's task soon after the worker has joined.
pub const RECENT_FOR: Duration = Duration::from_mins(5);
/// The maximum number of items, which bounds the memory of their index.
const ITEMS_MAX: usize = 8192;
/// A file takes whole blocks of about this size.
const BLOCK_BYTES: u64 = 4096;
/// A disk is nearly full if less than a tenth of it is free, and less than this.
const SPARE_BYTES_MAX: u64 = 2_000_000_000;

/// The disk space of one state directory. Its methods block on the disk.
#[derive(Debug)]
pub struct DiskRoom {
    state_dir: PathBuf,
    bytes_max: u64,
    opened: Instant,
    /// Nobody keeps this lock while the disk works, so that releasing a hold never waits for the disk.
    items: Mutex<HashMap<PathBuf, Item>>,
    /// Locked during deletions, so that nobody gets hold of an item that is about to go.
    deleting: Mutex<()>,
    /// The total size of the writes under way.
    writing_bytes: AtomicU64,
    excess_warning: Once,
}

#[derive(Debug, Clone, Copy)]
struct Item {
    bytes: u64,
    used: LastUse,
    holders: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LastUse {
    /// The time of the item's last change.
    BeforeStart(SystemTime),
    At(Instant),
}

/// An item that nobody holds.
struct UnheldItem {
    path: PathBuf,
    bytes: u64,
    used: LastUse,
}

/// Protects an item from deletion until this is dropped, which counts as the item's last use.
#[derive(Debug)]
pub struct RoomHold {
    room: Arc<DiskRoom>,
    path: PathBuf,
}

/// Whether a task can do without a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteNeed {
    /// The write may exceed the bound.
    Required,
    /// The write fails if the held items leave no room for it within the bound.
    Optional,
}

impl DiskRoom {
    /// Returns a room without items. Each store [adopts](DiskRoom::adopt) its own.
    #[must_use]
    pub fn new(state_dir: &Path, bytes_max: u64) -> Arc<Self> {
        Arc::new(Self {
            state_dir: state_dir.to_owned(),
            bytes_max,
            opened: Instant::now(),
            items: Mutex::default(),
            deleting: Mutex::default(),
            writing_bytes: AtomicU64::new(0),
            excess_warning: Once::new(),
        })
    }

    pub fn state_dir(&self) -> &Path {
        &self.state_dir
    }

    fn items(&self) -> MutexGuard<'_, HashMap<PathBuf, Item>> {
        self.items.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes each entry of a folder as an item that an earlier run has left.
    pub fn adopt(&self, folder: &Path) {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let changed = entry.metadata().and_then(|metadata| metadata.modified());
            let used = LastUse::BeforeStart(changed.unwrap_or(SystemTime::UNIX_EPOCH));
            let item = Item { bytes: bytes_on_disk(&entry.path()), used, holders: 0 };
            self.items().insert(entry.path(), item);
        }
    }

    /// Protects an item, which need not exist yet.
    #[must_use]
    pub fn hold(self: &Arc<Self>, path: PathBuf) -> RoomHold {
        let _deleting = self.deleting.lock().unwrap_or_else(PoisonError::into_inner);
        self.items().entry(path.clone()).or_insert_with(Item::new).holders += 1;
        RoomHold { room: Arc::clone(self), path }
    }

    pub(crate) fn is_held(&self, path: &Path) -> bool {
        self.items().get(path).is_some_and(|item| item.holders > 0)
    }

    /// Returns whether the item exists or is held.
    pub(crate) fn knows(&self, path: &Path) -> bool {
        self.items().contains_key(path)
    }

    /// Notes the size of an item that its store has written or deleted.
    pub fn measure(&self, path: &Path) {
        let bytes = bytes_on_disk(path);
        let mut items = self.items();
        let item = items.entry(path.to_owned()).or_insert_with(Item::new);
        item.bytes = bytes;
        if item.is_void() {
            items.remove(path);
        }
    }

    /// Makes room for `bytes` more, and then writes as [`DiskRoom::retry_while_full`] does. The caller holds the item, and
    /// [measures](DiskRoom::measure) it afterwards.
    ///
    /// # Errors
    /// The error of the last attempt, or that an optional write would exceed the bound.
    pub fn write<T>(
        &self,
        bytes: u64,
        need: WriteNeed,
        attempt: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let bytes = whole_blocks(bytes);
        if need == WriteNeed::Optional && self.needed_bytes().saturating_add(bytes) > self.bytes_max {
            let limit = ByteSize(self.bytes_max);
            return Err(io::Error::other(format!(
                "the running tasks need more room than the {limit} that they may take"
            )));
        }
        self.make_room(bytes);
        self.writing_bytes.fetch_add(bytes, Ordering::Relaxed);
        let written = self.retry_while_full(bytes, attempt);
        self.writing_bytes.fetch_sub(bytes, Ordering::Relaxed);
        written
    }

    /// Calls `attempt`, which writes `bytes` and leaves nothing behind if it fails. While the disk or a quota is full, deletes
    /// items and calls it again.
    ///
    /// # Errors
    /// The error of the last attempt.
    pub fn retry_while_full<T>(
        &self,
        bytes: u64,
        mut attempt: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        loop {
            match attempt() {
                Err(error) if is_full(&error) && self.free_up(whole_blocks(bytes)) => {}
                written => return written,
            }
        }
    }

    /// Deletes items so that `bytes` more fit within the bound and on the disk.
    pub fn make_room(&self, bytes: u64) {
        let now = Instant::now();
        let newest_answer = self.newest_answer().filter(|(_, used)| now.duration_since(*used) < RECENT_FOR);
        let spared = newest_answer.map(|(path, _)| path);
        self.delete_beyond_bound(bytes, |item| Some(&item.path) != spared.as_ref());
        self.delete_for_spare_space(bytes, now);
        if let Some(disk) = disk_space(&self.state_dir).filter(|disk| self.can_fit(*disk, bytes)) {
            self.delete_oldest(bytes.saturating_sub(disk.free_bytes), 0, |_| true);
        }
        let needed_bytes = self.needed_bytes().saturating_add(bytes);
        if needed_bytes > self.bytes_max {
            self.excess_warning.call_once(|| {
                let needed = ByteSize(needed_bytes);
                let limit = ByteSize(self.bytes_max);
                warn!("the tasks need {needed} of disk space, so this worker exceeds its --disk-room of {limit} for a while");
            });
        }
    }

    /// Deletes the items beyond the bound, even recent ones. A worker does this at its start, since its setting may be lower.
    pub fn trim(&self) {
        self.delete_beyond_bound(0, |_| true);
    }

    /// Deletes items that are not recent, if the bound is exceeded or another program has nearly filled the disk.
    pub fn tidy(&self, now: Instant) {
        self.delete_beyond_bound(0, |item| !self.is_recent(item, now));
        self.delete_for_spare_space(0, now);
    }

    fn is_recent(&self, item: &UnheldItem, now: Instant) -> bool {
        let used = match item.used {
            LastUse::BeforeStart(_) => self.opened,
            LastUse::At(used) => used,
        };
        now.duration_since(used) < RECENT_FOR
    }

    /// Returns the answer that was released last, and when.
    fn newest_answer(&self) -> Option<(PathBuf, Instant)> {
        let folder = self.state_dir.join(ANSWERS_FOLDER);
        let items = self.items();
        let released = items.iter().filter_map(|(path, item)| match item.used {
            LastUse::At(used) if item.holders == 0 && path.parent() == Some(&folder) => Some((path, used)),
            _ => None,
        });
        released.max_by_key(|(_, used)| *used).map(|(path, used)| (path.clone(), used))
    }

    fn bytes_of(&self, counts: impl Fn(&Item) -> bool) -> u64 {
        self.items().values().filter(|item| counts(item)).map(|item| item.bytes).fold(0, u64::saturating_add)
    }

    /// Returns the size of the held items and of the writes under way.
    fn needed_bytes(&self) -> u64 {
        self.bytes_of(|item| item.holders > 0).saturating_add(self.writing_bytes.load(Ordering::Relaxed))
    }

    /// Returns whether `bytes` would fit on the disk without the items that nobody holds.
    fn can_fit(&self, disk: DiskSpace, bytes: u64) -> bool {
        disk.free_bytes.saturating_add(self.bytes_of(|item| item.holders == 0)) >= bytes
    }

    fn delete_beyond_bound(&self, more_bytes: u64, may_go: impl Fn(&UnheldItem) -> bool) {
        let coming_bytes = self.writing_bytes.load(Ordering::Relaxed).saturating_add(more_bytes);
        let excess_bytes =
            self.bytes_of(|_| true).saturating_add(coming_bytes).saturating_sub(self.bytes_max);
        let excess_items = self.items().len().saturating_sub(ITEMS_MAX);
        self.delete_oldest(excess_bytes, excess_items, may_go);
    }

    fn delete_for_spare_space(&self, more_bytes: u64, now: Instant) {
        let Some(disk) = disk_space(&self.state_dir) else { return };
        let wanted_bytes = (disk.total_bytes / 10).min(SPARE_BYTES_MAX).saturating_add(more_bytes);
        self.delete_oldest(wanted_bytes.saturating_sub(disk.free_bytes), 0, |item| {
            !self.is_recent(item, now)
        });
    }

    /// Deletes items after a write of `bytes` has failed, and returns whether there were any. The system does not tell how
    /// much a quota has left.
    fn free_up(&self, bytes: u64) -> bool {
        disk_space(&self.state_dir).is_none_or(|disk| self.can_fit(disk, bytes))
            && self.delete_oldest(bytes, 1, |_| true)
    }

    /// Deletes at least `bytes` and `count` items, as far as there are any. Returns whether it has deleted one.
    fn delete_oldest(&self, mut bytes: u64, count: usize, may_go: impl Fn(&UnheldItem) -> bool) -> bool {
        if bytes == 0 && count == 0 {
            return false;
        }
        let _deleting = self.deleting.lock().unwrap_or_else(PoisonError::into_inner);
        let mut unheld: Vec<UnheldItem> = self
            .items()
            .iter()
            .filter(|(_, item)| item.holders == 0)
            .map(|(path, item)| UnheldItem { path: path.clone(), bytes: item.bytes, used: item.used })
            .filter(may_go)
            .collect();
        unheld.sort_by_key(|item| item.used);
        for (deleted, item) in unheld.iter().enumerate() {
            if bytes == 0 && deleted >= count {
                break;
            }
            self.items().remove(&item.path);
            delete(&item.path);
            bytes = bytes.saturating_sub(item.bytes);
        }
        !unheld.is_empty()
    }
}

impl Item {
    fn new() -> Self {
        Self { bytes: 0, used: LastUse::At(Instant::now()), holders: 0 }
    }

    fn is_void(&self) -> bool {
        self.bytes == 0 && self.holders == 0
    }
}

impl RoomHold {
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for RoomHold {
    fn drop(&mut self) {
        let mut items = self.room.items();
        let Some(item) = items.get_mut(&self.path) else { return };
        item.holders -= 1;
        item.used = LastUse::At(Instant::now());
        if item.is_void() {
            items.remove(&self.path);
        }
    }
}

/// No deletion lets a file exceed the limit on its size.
fn is_full(error: &io::Error) -> bool {
    is_no_room(error) && error.kind() != io::ErrorKind::FileTooLarge
}

fn whole_blocks(bytes: u64) -> u64 {
    bytes.div_ceil(BLOCK_BYTES).max(1).saturating_mul(BLOCK_BYTES)
}

/// Returns the size of a file, or of the files in a folder. It is zero if there are none.
fn bytes_on_disk(path: &Path) -> u64 {
    match fs::symlink_metadata(path) {
        Ok(metadata) if metadata.is_dir() => {
            let files =
                fs::read_dir(path).into_iter().flatten().flatten().filter_map(|entry| entry.metadata().ok());
            files.map(|file| whole_blocks(file.len())).fold(0, u64::saturating_add)
        }
        Ok(metadata) => whole_blocks(metadata.len()),
        Err(_) => 0,
    }
}

fn delete(path: &Path) {
    let deleted = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match deleted {
        Ok(()) => debug!(path = %path.display(), "deleted to make room"),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => warn!(path = %path.display(), %error, "cannot delete this to make room"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ITEM_BYTES: u64 = 10 * BLOCK_BYTES;

    fn put(room: &Arc<DiskRoom>, name: &str) -> RoomHold {
        let hold = room.hold(room.state_dir().join(name));
        let write = || fs::File::create(hold.path())?.set_len(ITEM_BYTES);
        room.write(ITEM_BYTES, WriteNeed::Required, write).expect("room");
        room.measure(hold.path());
        hold
    }

    fn names(room: &DiskRoom) -> String {
        let entries = fs::read_dir(room.state_dir()).expect("a folder").flatten();
        let mut names: Vec<String> =
            entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
        names.sort();
        names.concat()
    }

    #[test]
    fn the_item_that_was_used_longest_ago_goes_first() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let room = DiskRoom::new(folder.path(), 2 * ITEM_BYTES);
        let in_use = put(&room, "a");
        put(&room, "b");
        drop(in_use);
        put(&room, "c");
        assert_eq!(names(&room), "ac");
    }

    #[test]
    fn held_items_exceed_the_bound_until_they_are_released_and_no_longer_recent() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let room = DiskRoom::new(folder.path(), ITEM_BYTES);
        let released = put(&room, "a");
        let _held = [put(&room, "b"), put(&room, "c")];
        drop(released);
        room.tidy(Instant::now());
        assert_eq!(names(&room), "abc");
        room.tidy(Instant::now() + RECENT_FOR);
        assert_eq!(names(&room), "bc");
    }

    #[test]
    fn under_a_quota_items_go_one_by_one_until_a_write_fits() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let room = DiskRoom::new(folder.path(), u64::MAX);
        let _held = put(&room, "a");
        for name in ["b", "c", "d"] {
            put(&room, name);
        }
        let write_beside = |items_max: usize, error: io::ErrorKind| {
            let attempt = || if names(&room).len() <= items_max { Ok(()) } else { Err(error.into()) };
            room.write(ITEM_BYTES, WriteNeed::Required, attempt).map_err(|error| error.kind())
        };
        assert_eq!(write_beside(0, io::ErrorKind::PermissionDenied), Err(io::ErrorKind::PermissionDenied));
        assert_eq!(names(&room), "abcd");
        assert_eq!(write_beside(2, io::ErrorKind::QuotaExceeded), Ok(()));
        assert_eq!(names(&room), "ad");
        assert_eq!(write_beside(0, io::ErrorKind::QuotaExceeded), Err(io::ErrorKind::QuotaExceeded));
        assert_eq!(names(&room), "a");
    }

    #[test]
    fn no_item_goes_for_a_write_that_the_disk_cannot_take_anyway() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let room = DiskRoom::new(folder.path(), u64::MAX);
        put(&room, "a");
        let written =
            room.write::<()>(1 << 60, WriteNeed::Required, || Err(io::ErrorKind::StorageFull.into()));
        assert!(written.is_err());
        assert_eq!(names(&room), "a");
    }
}
