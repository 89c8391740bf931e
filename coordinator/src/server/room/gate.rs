//! Decides whether the cluster has room for new work.
//!
//! Work can arrive faster than the disks are measured. The gate therefore counts what it has admitted during the last
//! few measurements, and makes further work wait once that could fill the room. Only a measurement refuses work.

use std::{
    io,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use cli::byte_size::ByteSize;
use system::files::is_no_room;
use tokio::sync::watch;
use wire::{
    disk::{DISK_REMEDY, DiskFigures, RoomLimit},
    expiry::LIMIT_REMEDY,
};

/// After this many measurements, admitted bytes show in the figures of every member.
const UNSEEN_MEASUREMENTS: usize = 4;

/// A file that found no room is tried again after this many measurements, and one more for each [`RETRY_STEP_BYTES`].
const RETRY_MEASUREMENTS_MIN: u64 = 6;
const RETRY_STEP_BYTES: u64 = 4 << 20;

/// Why new work is refused. Each message ends with the remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoRoom {
    #[error(
        "the disk of the coordinator at {address} is full{}: {free} are free, and new work needs {needed}; on that \
         machine, {DISK_REMEDY}", limit.qualifier()
    )]
    DiskFull { address: String, limit: RoomLimit, free: ByteSize, needed: ByteSize },
    #[error(
        "the jobs and values that cannot expire yet exceed the ledger's limit of {0}; if this lasts, {LIMIT_REMEDY}"
    )]
    LimitExceeded(ByteSize),
    /// Other work goes on.
    #[error(
        "the disk of the coordinator at {address} has room for {room} of files{}, and the job needs {needed} more; on \
         that machine, {DISK_REMEDY}", limit.qualifier()
    )]
    FileTooLong { address: String, limit: RoomLimit, room: ByteSize, needed: ByteSize },
    /// Other work goes on.
    #[error("the coordinator found no room for a file of {length}: {cause}; on its machine, {DISK_REMEDY}")]
    FileNotWritten { length: ByteSize, cause: String },
}

/// A cloneable handle to a coordinator's gate. It is open until the first measurement.
#[derive(Debug, Clone, Default)]
pub struct RoomGate {
    state: Arc<Mutex<GateState>>,
    measured: watch::Sender<()>,
}

#[derive(Debug, Default)]
struct GateState {
    closed_by: Option<NoRoom>,
    exceeded_limit: Option<ByteSize>,
    /// The disks that must store all work, each with its coordinator's address.
    disks: Vec<(String, DiskFigures)>,
    entries: UnseenBytes,
    files: UnseenBytes,
    /// The length of the files that are still arriving.
    claimed_bytes: u64,
    failed_file: Option<FailedFile>,
}

/// A file that found no room although the figures showed some, as happens under a quota.
#[derive(Debug)]
struct FailedFile {
    length_bytes: u64,
    cause: String,
    /// Files of this length are tried again after this many measurements.
    measurements_left: u64,
}

/// The bytes that were admitted after each of the last measurements, the newest first.
#[derive(Debug, Default)]
struct UnseenBytes([u64; UNSEEN_MEASUREMENTS]);

impl UnseenBytes {
    fn add(&mut self, bytes: u64) {
        self.0[0] += bytes;
    }

    fn total(&self) -> u64 {
        self.0.iter().sum()
    }

    fn age(&mut self) {
        self.0.rotate_right(1);
        self.0[0] = 0;
    }
}

/// A closed gate opens only with this much room. Files leave it, and entries may exceed the room by it.
fn margin_bytes(disk: &DiskFigures) -> u64 {
    disk.reserve_bytes / 8
}

impl GateState {
    fn full_disk(&self) -> Option<NoRoom> {
        let was_full = matches!(self.closed_by, Some(NoRoom::DiskFull { .. }));
        let is_full = |disk: &DiskFigures| disk.room_bytes() <= if was_full { margin_bytes(disk) } else { 0 };
        let (address, disk) = self.disks.iter().find(|(_, disk)| is_full(disk))?;
        Some(NoRoom::DiskFull {
            address: address.clone(),
            limit: disk.limit,
            free: ByteSize(disk.free_bytes),
            needed: ByteSize(disk.reserve_bytes + margin_bytes(disk)),
        })
    }

    fn unseen_file_bytes(&self) -> u64 {
        self.claimed_bytes + self.files.total()
    }

    /// Entries may take twice their length, because the database rounds long rows up.
    fn awaits_measurement(&self) -> bool {
        self.disks.iter().any(|(_, disk)| {
            let room_bytes = disk.room_bytes().saturating_sub(self.unseen_file_bytes());
            self.entries.total() > room_bytes / 2 + margin_bytes(disk)
        })
    }

    fn check_file(&self, length_bytes: u64) -> Result<(), NoRoom> {
        // The limit on a file's size counts for each file alone, so only a failed write shows that one is too long.
        for (address, disk) in self.disks.iter().filter(|(_, disk)| disk.limit != RoomLimit::FileSize) {
            let outside_bytes = disk.free_bytes.saturating_sub(disk.reserve_bytes / 2);
            let room_bytes = disk.room_bytes().min(outside_bytes).saturating_sub(margin_bytes(disk));
            if length_bytes > room_bytes {
                let address = address.clone();
                return Err(NoRoom::FileTooLong {
                    address,
                    limit: disk.limit,
                    room: ByteSize(room_bytes),
                    needed: ByteSize(length_bytes),
                });
            }
        }
        match self.failed_file.as_ref().filter(|failed| length_bytes >= failed.length_bytes) {
            Some(FailedFile { length_bytes, cause, .. }) => {
                Err(NoRoom::FileNotWritten { length: ByteSize(*length_bytes), cause: cause.clone() })
            }
            None => Ok(()),
        }
    }

    fn takes_file_now(&self, length_bytes: u64) -> bool {
        self.check_file(length_bytes.saturating_add(self.unseen_file_bytes())).is_ok()
    }
}

impl RoomGate {
    fn state(&self) -> MutexGuard<'_, GateState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a measurement of the disks that must store all work, and opens or closes the gate.
    pub(crate) fn update(&self, disks: Vec<(String, DiskFigures)>) {
        let mut state = self.state();
        state.disks = disks;
        state.entries.age();
        state.files.age();
        state.failed_file.take_if(|failed| {
            failed.measurements_left -= 1;
            failed.measurements_left == 0
        });
        state.closed_by = state.full_disk().or(state.exceeded_limit.map(NoRoom::LimitExceeded));
        drop(state);
        self.measured.send_replace(());
    }

    /// Notes whether the ledger exceeds its limit, for the next [`RoomGate::update`].
    pub(crate) fn set_exceeded_limit(&self, limit_bytes: Option<u64>) {
        self.state().exceeded_limit = limit_bytes.map(ByteSize);
    }

    pub(crate) fn measurements(&self) -> watch::Receiver<()> {
        self.measured.subscribe()
    }

    /// Fails while the gate is closed.
    pub(crate) fn check(&self) -> Result<(), NoRoom> {
        self.state().closed_by.clone().map_or(Ok(()), Err)
    }

    /// Returns whether the gate is open, and work need not wait for a measurement.
    pub(crate) fn takes_entries_now(&self) -> bool {
        let state = self.state();
        state.closed_by.is_none() && !state.awaits_measurement()
    }

    /// Counts entries that are on their way to the ledger.
    pub(crate) fn count_entries(&self, length_bytes: u64) {
        self.state().entries.add(length_bytes);
    }

    /// Waits until [`RoomGate::check`] can judge a request of this length. It counts at once, so that concurrent requests
    /// do not all pass together.
    pub(crate) async fn pace(&self, length_bytes: u64) {
        let may_go_on = || {
            let mut state = self.state();
            let is_admitted = state.closed_by.is_none() && !state.awaits_measurement();
            if is_admitted {
                state.entries.add(length_bytes);
            }
            is_admitted || state.closed_by.is_some()
        };
        // `self` holds the sender.
        let _ = self.measurements().wait_for(|()| may_go_on()).await;
    }

    /// Fails if the last measurement has found no room for a file of this length.
    pub(crate) fn check_file(&self, length_bytes: u64) -> Result<(), NoRoom> {
        self.state().check_file(length_bytes)
    }

    /// Returns whether a [`FileClaim`] would get this much.
    pub(crate) fn takes_file_now(&self, length_bytes: u64) -> bool {
        self.state().takes_file_now(length_bytes)
    }

    pub(crate) fn empty_claim(&self) -> FileClaim {
        FileClaim { gate: self.clone(), granted_bytes: 0, wanted_bytes: 0, has_failed: false }
    }

    /// Claims room for a file of a new job. Waits while the answer depends on other files that are arriving.
    pub(crate) async fn claim_upload(&self, length_bytes: u64) -> Result<FileClaim, NoRoom> {
        let mut measurements = self.measurements();
        let mut claim = self.empty_claim();
        loop {
            self.check()?;
            self.check_file(length_bytes)?;
            if claim.extend(length_bytes) {
                return Ok(claim);
            }
            // `self` holds the sender.
            let _ = measurements.changed().await;
        }
    }
}

/// Holds the room for files until they are stored.
#[derive(Debug)]
pub struct FileClaim {
    gate: RoomGate,
    granted_bytes: u64,
    wanted_bytes: u64,
    has_failed: bool,
}

impl FileClaim {
    /// Adds a file, if there is room for it now.
    pub(crate) fn extend(&mut self, length_bytes: u64) -> bool {
        self.wanted_bytes = self.granted_bytes.saturating_add(length_bytes);
        let mut state = self.gate.state();
        let is_granted = state.takes_file_now(length_bytes);
        if is_granted {
            state.claimed_bytes += length_bytes;
            self.granted_bytes += length_bytes;
        }
        is_granted
    }

    /// Notes why a file was not written. If it lacked room, such files wait for a while, and the reason is returned.
    pub(crate) fn note_failure(&mut self, error: &io::Error) -> Option<NoRoom> {
        if !is_no_room(error) || self.denied_bytes().is_some() {
            return None;
        }
        self.has_failed = true;
        let length_bytes = self.granted_bytes;
        let measurements_left = RETRY_MEASUREMENTS_MIN + length_bytes / RETRY_STEP_BYTES;
        self.gate.state().failed_file =
            Some(FailedFile { length_bytes, cause: error.to_string(), measurements_left });
        Some(NoRoom::FileNotWritten { length: ByteSize(length_bytes), cause: error.to_string() })
    }

    /// Returns the length of all its files, if the last one has found no room.
    pub(crate) fn denied_bytes(&self) -> Option<u64> {
        (self.has_failed || self.wanted_bytes > self.granted_bytes).then_some(self.wanted_bytes)
    }
}

impl Drop for FileClaim {
    fn drop(&mut self) {
        let mut state = self.gate.state();
        state.claimed_bytes -= self.granted_bytes;
        state.files.add(self.granted_bytes);
    }
}
