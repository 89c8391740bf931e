//! Wraps a file of the ledger, so that a lack of room delays its writes and does not stop the ledger.
//!
//! Repeating only the call that has failed would lose data. After a failed sync, Linux marks the pages clean, and the next
//! sync succeeds without them. Over NFS, even a write may report the loss of earlier writes, whose pages are gone.
//!
//! The wrapper therefore keeps a copy of all writes since the last successful sync, and answers reads from that copy. After
//! any failure, all of them are *in doubt*. A sync then succeeds only once it has written each of them again, and has synced
//! it without an error in between. A crash meanwhile leaves some of the unsynced writes on the disk, as any crash may.
//!
//! Any other error than a lack of room goes to the caller at once.

use std::{
    collections::BTreeMap,
    io,
    ops::{Bound, Range},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use redb::{BackendError, StorageBackend};
use system::files::is_no_room;

use super::ballast::{Ballast, RoomWait};

/// The file is synced early when this much was written to it, which bounds the copy.
const UNSYNCED_BYTES_MAX: usize = 32 << 20;
/// Writes in doubt are synced in portions of about this size, so that a little room already lets some of them through.
const PORTION_BYTES: usize = 1 << 20;

/// A file that grows only through `set_len`.
#[derive(Debug)]
pub(crate) struct PatientFile<File> {
    file: File,
    ballast: Arc<Ballast>,
    /// Locked during each change of the file.
    writer: Mutex<WriterState>,
    /// Never locked while the disk works, so that a read waits for room only if redb must first evict a page.
    unsynced: Mutex<UnsyncedWrites>,
}

#[derive(Debug, Default)]
struct WriterState {
    /// The length of all writes since the last successful sync.
    written_bytes: usize,
    /// `Some` while the unsynced writes are in doubt.
    doubt: Option<RoomWait>,
}

/// The newest content of each written range, by its offset. No two ranges overlap.
#[derive(Debug, Default)]
struct UnsyncedWrites(BTreeMap<u64, Bytes>);

impl UnsyncedWrites {
    fn overlapping(&self, range: Range<u64>) -> Vec<(u64, Bytes)> {
        let earlier = self.0.range(..range.end).rev();
        let overlapping = earlier.take_while(|(at, bytes)| **at + bytes.len() as u64 > range.start);
        overlapping.map(|(at, bytes)| (*at, bytes.clone())).collect()
    }

    fn forget(&mut self, range: Range<u64>) {
        for (at, bytes) in self.overlapping(range.clone()) {
            let covered = part_within(at, bytes.len(), &range);
            self.0.remove(&at);
            if covered.start > 0 {
                self.0.insert(at, bytes.slice(..covered.start));
            }
            if covered.end < bytes.len() {
                self.0.insert(range.end, bytes.slice(covered.end..));
            }
        }
    }

    fn first_portion(&self) -> Vec<(u64, Bytes)> {
        let mut portion = Vec::new();
        let mut left_bytes = PORTION_BYTES;
        for (at, bytes) in &self.0 {
            if left_bytes == 0 {
                break;
            }
            let taken_bytes = bytes.len().min(PORTION_BYTES);
            portion.push((*at, bytes.slice(..taken_bytes)));
            left_bytes = left_bytes.saturating_sub(taken_bytes);
        }
        portion
    }
}

/// Returns which of `length` bytes at the offset `at` lie within `range`.
fn part_within(at: u64, length: usize, range: &Range<u64>) -> Range<usize> {
    let index = |offset: u64| usize::try_from(offset.saturating_sub(at)).unwrap_or(usize::MAX).min(length);
    index(range.start)..index(range.end)
}

fn range_of(at: u64, bytes: &[u8]) -> Range<u64> {
    at..at.saturating_add(bytes.len() as u64)
}

impl<File: StorageBackend> PatientFile<File> {
    pub(crate) fn new(file: File, ballast: &Arc<Ballast>) -> Self {
        Self { file, ballast: Arc::clone(ballast), writer: Mutex::default(), unsynced: Mutex::default() }
    }

    fn writer(&self) -> MutexGuard<'_, WriterState> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn unsynced(&self) -> MutexGuard<'_, UnsyncedWrites> {
        self.unsynced.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Puts the unsynced writes in doubt if `error` is a lack of room, and returns any other error.
    fn doubt<'w>(&self, writer: &'w mut WriterState, error: &io::Error) -> Option<&'w mut RoomWait> {
        is_no_room(error).then(|| writer.doubt.get_or_insert_with(|| self.ballast.begin_wait(error)))
    }

    /// Calls `attempt` until it finds room.
    fn until_room(
        &self,
        writer: &mut WriterState,
        attempt: impl Fn() -> Result<(), BackendError>,
    ) -> io::Result<()> {
        while let Err(error) = attempt().map_err(io::Error::from) {
            let Some(wait) = self.doubt(writer, &error) else { return Err(error) };
            self.ballast.make_room(wait, error)?;
        }
        Ok(())
    }

    fn sync(&self, writer: &mut WriterState) -> Result<(), BackendError> {
        if writer.doubt.is_none() {
            match self.file.sync_data().map_err(io::Error::from) {
                Ok(()) => self.unsynced().0.clear(),
                Err(error) if self.doubt(writer, &error).is_some() => {}
                Err(error) => return Err(error.into()),
            }
        }
        while writer.doubt.is_some() {
            let portion = self.unsynced().first_portion();
            self.until_room(writer, || {
                portion.iter().try_for_each(|(at, bytes)| self.file.write(*at, bytes))?;
                self.file.sync_data()
            })?;
            let mut unsynced = self.unsynced();
            for (at, bytes) in &portion {
                unsynced.forget(range_of(*at, bytes));
            }
            if unsynced.0.is_empty() {
                writer.doubt = None;
                self.ballast.end_wait();
            }
        }
        writer.written_bytes = 0;
        Ok(())
    }
}

impl<File: StorageBackend> StorageBackend for PatientFile<File> {
    fn len(&self) -> Result<u64, BackendError> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let wanted = range_of(offset, out);
        // The copy comes first, because a sync may drop it between the two steps.
        let newer = self.unsynced().overlapping(wanted.clone());
        self.file.read(offset, out)?;
        for (at, bytes) in newer {
            let target = part_within(offset, out.len(), &range_of(at, &bytes));
            out[target].copy_from_slice(&bytes[part_within(at, bytes.len(), &wanted)]);
        }
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let mut writer = self.writer();
        self.until_room(&mut writer, || self.file.set_len(length))?;
        self.unsynced().forget(length..u64::MAX);
        if writer.doubt.is_some() { self.sync(&mut writer) } else { Ok(()) }
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.sync(&mut self.writer())
    }

    /// A write without room succeeds, and the next sync waits in its place.
    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), BackendError> {
        if bytes.is_empty() {
            return Ok(());
        }
        let mut writer = self.writer();
        let copy = Bytes::copy_from_slice(bytes);
        let mut unsynced = self.unsynced();
        unsynced.forget(range_of(offset, bytes));
        unsynced.0.insert(offset, copy);
        drop(unsynced);
        writer.written_bytes += bytes.len();
        if writer.doubt.is_none()
            && let Err(error) = self.file.write(offset, bytes).map_err(io::Error::from)
            && self.doubt(&mut writer, &error).is_none()
        {
            return Err(error.into());
        }
        if writer.written_bytes > UNSYNCED_BYTES_MAX { self.sync(&mut writer) } else { Ok(()) }
    }

    fn close(&self) -> Result<(), BackendError> {
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_range(start, end)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.file.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.file.query_lock_range(start, end)
    }
}
