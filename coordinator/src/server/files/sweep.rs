//! Compares the files on the disk with those that the log needs, and deletes the others.
//!
//! A file arrives before the entry that names it. A single coordinator holds such a file, so it deletes every
//! unneeded file that has no holder. A member of a group, or a standby, cannot know what the leader is about to
//! commit. It deletes a file only if an entry has released it since it arrived, or if the log has gone on for an hour
//! without naming it. No coordinator deletes a file because another lacks it.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use ledger::{LedgerError, NeededFiles, unix_now_ms};
use wire::{digest::Digest, ids::JobId, message::BlobName};

use super::FileKeeper;

/// How long the log may go on without naming a file that has arrived.
const UNNAMED_MS_MAX: u64 = 60 * 60 * 1000;
/// A smaller step of the clock hardly shortens that time.
const CLOCK_STEP_MIN: Duration = Duration::from_mins(1);

/// Notices when the machine's clock is set forward, which makes a new file look old.
#[derive(Debug)]
struct ClockSteps {
    looked: Instant,
    date: SystemTime,
    last_step: Option<Instant>,
}

impl ClockSteps {
    fn new() -> Self {
        Self { looked: Instant::now(), date: SystemTime::now(), last_step: None }
    }

    fn look(&mut self) {
        let has_stepped =
            self.date.elapsed().is_ok_and(|passed| passed > self.looked.elapsed() + CLOCK_STEP_MIN);
        *self = Self { last_step: has_stepped.then(Instant::now).or(self.last_step), ..Self::new() };
    }

    fn is_steady(&self) -> bool {
        self.last_step.is_none_or(|step| step.elapsed() > Duration::from_millis(UNNAMED_MS_MAX))
    }
}

/// Whether other coordinators may send files to this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Company {
    Alone,
    WithOthers,
}

pub(super) struct FoundNeeds {
    pub(super) needed: NeededFiles,
    /// Whether the pieces of every open job are among them.
    knows_pieces: bool,
}

/// What a sweep remembers for the next one.
#[derive(Debug)]
pub(super) struct Sweeper {
    company: Company,
    started: SystemTime,
    clock: ClockSteps,
    /// The pieces of each open job. Finding them requires planning the job.
    pieces: BTreeMap<JobId, Vec<Digest>>,
    /// The released files that are still here, each with the time of its release.
    released: BTreeMap<BlobName, u64>,
    /// The number of files that the last sweep found on the disk.
    pub(super) files_seen: usize,
}

impl Sweeper {
    pub(super) fn new(company: Company) -> Self {
        Self {
            company,
            started: SystemTime::now(),
            clock: ClockSteps::new(),
            pieces: BTreeMap::new(),
            released: BTreeMap::new(),
            files_seen: 0,
        }
    }

    /// Finds the needed files. Blocks on the disk.
    pub(super) fn needed(&mut self, keeper: &FileKeeper) -> Result<FoundNeeds, LedgerError> {
        let ledger = &keeper.ledger;
        let open = ledger.open_jobs()?;
        let ledger_ms = ledger.head()?.head.at_ms;
        for (_, pieces) in self.pieces.extract_if(.., |job, _| !open.contains_key(job)) {
            self.released.extend(pieces.into_iter().map(|piece| (BlobName::AttachedFile(piece), ledger_ms)));
        }
        for (job, position) in &open {
            if let btree_map::Entry::Vacant(unknown) = self.pieces.entry(*job)
                && let Some(pieces) = ledger.pieces_of(&ledger.submission_at(*position)?)
            {
                unknown.insert(pieces);
            }
        }
        let mut needed = ledger.needed_files()?;
        needed.stored.extend(self.pieces.values().flatten().copied().map(BlobName::AttachedFile));
        Ok(FoundNeeds { needed, knows_pieces: self.pieces.len() == open.len() })
    }

    /// Deletes the files that may go, and returns the needed ones that are missing or damaged. Blocks on the disk.
    pub(super) fn sweep(&mut self, keeper: &FileKeeper) -> Result<NeededFiles, LedgerError> {
        for store in keeper.stores() {
            store.begin_sweep();
            store.remove_unfinished(self.started);
        }
        self.released.extend(keeper.ledger.take_released_files());
        // Read first, so that every entry up to this time is among those that name the needed files.
        let ledger_ms = keeper.ledger.head()?.head.at_ms;
        self.clock.look();
        let FoundNeeds { mut needed, knows_pieces } = self.needed(keeper)?;
        let mut present = keeper.present();
        self.files_seen = present.len();
        let is_unneeded = |file: &&BlobName| !needed.stored.contains(file) && !needed.awaited.contains(file);
        let unneeded: BTreeSet<BlobName> = present.iter().filter(is_unneeded).copied().collect();
        self.released.retain(|file, _| unneeded.contains(file));
        for file in &unneeded {
            if knows_pieces || matches!(file, BlobName::Outcome(_)) {
                self.delete_if_due(keeper, *file, ledger_ms);
            }
        }
        let mut transfers = keeper.transfers();
        transfers.damaged.retain(|file| present.remove(file) && !unneeded.contains(file));
        needed.awaited.retain(|file| !present.contains(file) && !needed.stored.contains(file));
        needed.stored.retain(|file| !present.contains(file));
        Ok(needed)
    }

    fn delete_if_due(&self, keeper: &FileKeeper, file: BlobName, ledger_ms: u64) {
        let Some(place) = keeper.place(file) else { return };
        let arrived_ms = || {
            let modified = place.store.path(&place.digest)?.metadata().ok()?.modified().ok()?;
            u64::try_from(modified.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok()
        };
        let is_due = |arrived_ms: u64| {
            let is_released = self.released.get(&file).is_some_and(|released_ms| arrived_ms <= *released_ms);
            let is_old = arrived_ms.saturating_add(UNNAMED_MS_MAX) < ledger_ms.min(unix_now_ms());
            is_released || (is_old && self.clock.is_steady())
        };
        if self.company == Company::Alone || arrived_ms().is_some_and(is_due) {
            place.store.remove_unused(&place.digest);
        }
    }
}
