//! Saves intermediate results of a long computation as checkpoints, so that an interrupted computation can
//! resume.
//!
//! # What is stored, and when
//!
//! A computation consists of *stages*, and each stage writes its own checkpoints:
//!
//! | stage | content of a checkpoint |
//! |---|---|
//! | a series | a node of the binary splitting: P, B Q, B and T of a range of terms |
//! | the Bessel sums for Euler's constant, the continued fraction of e | a node of the tree |
//! | an arithmetic-geometric mean, the pieces of a function | the state after an iteration |
//! | the graph of a formula | the values that later nodes need |
//! | a scan | its blocks up to a position |
//!
//! Each node tracks the computing time that a crash would lose. When that time reaches the interval given to
//! [`Checkpoints::new`], the node is saved and the checkpoints that it covers are removed. If a tree has any
//! checkpoint, its root is saved as soon as it is computed. A crash during the division, root or radix
//! conversion, which write no checkpoints, then repeats no summation. A computation shorter than the interval
//! writes nothing. If the [`CheckpointStorage`] rejects a write, the computation continues without checkpoints.
//!
//! A caller that is about to cancel a computation makes its checkpoints [urgent](Checkpoints::set_urgent). A cancelled series
//! then also saves the finished nodes that were waiting for their siblings.
//!
//! # What is checked when a checkpoint is read
//!
//! A checkpoint is not trusted:
//!
//! - Its size is bounded by what its range of terms can produce, and the length of each number by the
//!   remaining bytes.
//! - It begins with a digest of everything that its numbers depend on (formula, terms, bits, release), and ends
//!   with a digest of all its bytes. So a checkpoint is never loaded into another stage.
//! - Every number must match the residue that it had when it was computed, modulo the computation's prime.
//!   This detects memory corruption before the write.
//! - A tree node must match its terms, recomputed modulo a second prime. That prime is derived from the
//!   checkpoint's digest, so it was unknown when the numbers were computed. Numbers truncated near the root
//!   and the states of iterations satisfy no such relation, so only their digest and residues are checked.
//! - A scan has no such numbers. Its blocks must fit the position that the checkpoint names.
//!
//! A checkpoint that fails a check is reported to the store with the reason, removed and recomputed.

mod format;

use std::{
    collections::BTreeMap,
    fmt::{self, Debug},
    io::{self, Write},
    ops::Range,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rug::Integer;
use wire::digest::{Digest, Domain};

pub use format::{CHECKPOINT_OVERHEAD_BYTES, CheckpointFault};
pub use format::{RawCheckpoint, StoredNumber};

/// The maximum length of a checkpoint's name.
const NAME_BYTES_MAX: usize = 64;
/// The release that last changed which numbers a stage stores. It is part of the name of every checkpoint, so raising
/// it makes workers compute again what they have stored.
const NUMBERS_RELEASE: &str = "0.2.0";
/// The maximum number of checkpoints of one computation. A tree never has this many at once.
const CHECKPOINTS_MAX: usize = 4096;
/// The interval of urgent checkpoints. Less work is computed again sooner than it is written.
const URGENT_INTERVAL: Duration = Duration::from_millis(50);

/// A key-value store for checkpoints. Names are short and consist of lowercase letters, digits and hyphens.
pub trait CheckpointStorage: Debug + Send + Sync {
    /// Lists the names of all stored checkpoints.
    fn names(&self) -> Vec<String>;

    /// Reads a checkpoint.
    ///
    /// # Errors
    /// If the checkpoint is longer than `bytes_max` or cannot be read.
    fn read(&self, name: &str, bytes_max: u64) -> io::Result<Vec<u8>>;

    /// Atomically creates or replaces a checkpoint with the output of `fill`, which is `bytes` long.
    ///
    /// # Errors
    /// If the store is full. An existing checkpoint of that name is then unchanged.
    fn write(
        &self,
        name: &str,
        bytes: u64,
        fill: &mut dyn FnMut(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()>;

    /// Removes a checkpoint if it exists.
    fn remove(&self, name: &str);

    /// Notifies the store that a checkpoint was saved, used or rejected, or that a write failed.
    fn notify(&self, event: &CheckpointEvent<'_>);
}

#[derive(Debug)]
pub enum CheckpointEvent<'e> {
    /// A checkpoint replaced part of the computation.
    Resumed {
        kind: &'static str,
        /// The first term of the range, or 0 for an iteration.
        from: u64,
        /// The exclusive end of the range, or the number of completed iterations or positions.
        to: u64,
    },
    Saved {
        kind: &'static str,
        from: u64,
        to: u64,
        bytes: u64,
    },
    /// A checkpoint failed validation and was removed.
    Rejected {
        name: &'e str,
        fault: &'e CheckpointFault,
    },
    /// A write failed. The computation continues without checkpoints.
    WriteFailed {
        error: &'e io::Error,
    },
}

/// The checkpoints of one computation. Clones refer to the same state.
#[derive(Debug, Clone)]
pub struct Checkpoints(Arc<CheckpointIndex>);

#[derive(Debug)]
struct CheckpointIndex {
    store: Arc<dyn CheckpointStorage>,
    interval: Duration,
    entries: Mutex<BTreeMap<CheckpointKey, WrittenBy>>,
    write_failed: AtomicBool,
    is_urgent: AtomicBool,
}

/// Identifies a checkpoint by its stage and the range that it covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct CheckpointKey {
    stage: u64,
    from: u64,
    to: u64,
}

/// The run that wrote a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WrittenBy {
    EarlierRun,
    /// The current run never needs to read its own checkpoints.
    ThisRun,
}

impl fmt::Display for CheckpointKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}-{:x}-{:x}", self.stage, self.from, self.to)
    }
}

impl CheckpointKey {
    fn from_name(name: &str) -> Option<Self> {
        if name.len() > NAME_BYTES_MAX {
            return None;
        }
        let mut parts = name.split('-').map(|part| u64::from_str_radix(part, 16).ok());
        let key = Self { stage: parts.next()??, from: parts.next()??, to: parts.next()?? };
        (key.to_string() == name).then_some(key)
    }
}

impl Checkpoints {
    /// Writes a checkpoint to `store` whenever a crash would lose about `interval` of computing time. With a
    /// zero interval, every range that is large enough is saved. Checkpoints already in the store are used.
    pub fn new(store: Arc<dyn CheckpointStorage>, interval: Duration) -> Self {
        let stored_keys = store.names().into_iter().filter_map(|name| CheckpointKey::from_name(&name));
        let entries = stored_keys.take(CHECKPOINTS_MAX).map(|key| (key, WrittenBy::EarlierRun)).collect();
        Self(Arc::new(CheckpointIndex {
            store,
            interval,
            entries: Mutex::new(entries),
            write_failed: AtomicBool::new(false),
            is_urgent: AtomicBool::new(false),
        }))
    }

    /// While this is set, the computation saves nearly all its work at the next opportunity.
    pub fn set_urgent(&self, is_urgent: bool) {
        self.0.is_urgent.store(is_urgent, Ordering::Relaxed);
    }

    /// Returns the stage of this kind and these parameters. Equal arguments identify the same stage.
    pub fn stage(&self, kind: &'static str, parameters: fmt::Arguments<'_>) -> CheckpointStage<'_> {
        let description = format!("{} {NUMBERS_RELEASE} {kind} {parameters}", format::VERSION);
        let identity = Digest::of(Domain::Checkpoint, description.as_bytes());
        let (first, _) = identity.0.as_chunks::<8>();
        let stage = first.first().map_or(0, |bytes| u64::from_le_bytes(*bytes));
        let can_resume = self.entries().keys().any(|key| key.stage == stage);
        CheckpointStage { state: &self.0, kind, identity, id: stage, can_resume }
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<CheckpointKey, WrittenBy>> {
        self.0.entries()
    }
}

impl CheckpointIndex {
    fn entries(&self) -> MutexGuard<'_, BTreeMap<CheckpointKey, WrittenBy>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One stage of a computation, with access to its checkpoints.
#[derive(Debug)]
pub struct CheckpointStage<'c> {
    state: &'c CheckpointIndex,
    kind: &'static str,
    identity: Digest,
    id: u64,
    /// Whether an earlier run left checkpoints of this stage.
    can_resume: bool,
}

impl CheckpointStage<'_> {
    /// Returns whether an earlier run wrote a checkpoint for `range`.
    pub fn has_earlier(&self, range: &Range<u64>) -> bool {
        let key = CheckpointKey { stage: self.id, from: range.start, to: range.end };
        self.can_resume && self.state.entries().get(&key) == Some(&WrittenBy::EarlierRun)
    }

    /// Loads the checkpoint for `range` that an earlier run wrote. Returns `None` if it is missing,
    /// exceeds `bytes_max` or fails `check`. `check` receives a seed that was unpredictable when the
    /// checkpoint's numbers were computed.
    pub fn load<T>(
        &self,
        range: Range<u64>,
        bytes_max: u64,
        check: impl FnOnce(RawCheckpoint, &[u8]) -> Result<T, CheckpointFault>,
    ) -> Option<T> {
        if !self.has_earlier(&range) {
            return None;
        }
        let Range { start: from, end: to } = range;
        let key = CheckpointKey { stage: self.id, from, to };
        let name = key.to_string();
        let read = self.state.store.read(&name, bytes_max.saturating_add(CHECKPOINT_OVERHEAD_BYTES));
        let loaded = read.map_err(|error| CheckpointFault::Unreadable(error.to_string())).and_then(|bytes| {
            let (checkpoint, seed) = format::read(&bytes, &self.identity, from, to)?;
            drop(bytes);
            check(checkpoint, &seed.0)
        });
        match loaded {
            Ok(loaded) => {
                self.state.store.notify(&CheckpointEvent::Resumed { kind: self.kind, from, to });
                Some(loaded)
            }
            Err(fault) => {
                self.state.store.notify(&CheckpointEvent::Rejected { name: &name, fault: &fault });
                self.state.store.remove(&name);
                self.state.entries().remove(&key);
                None
            }
        }
    }

    /// Returns the highest iteration count that an earlier run saved.
    pub fn latest_iteration(&self) -> Option<u64> {
        if !self.can_resume {
            return None;
        }
        let entries = self.state.entries();
        let first = CheckpointKey { stage: self.id, from: 0, to: 0 };
        let last = u64::MAX;
        let stage_entries = entries.range(first..=CheckpointKey { from: 0, to: last, ..first });
        stage_entries.filter(|(_, origin)| **origin == WrittenBy::EarlierRun).map(|(key, _)| key.to).max()
    }

    /// Returns whether a checkpoint is due: `unsaved`, the computing time that a crash would lose, has
    /// reached the interval, and no write has failed.
    pub fn is_due(&self, unsaved: Duration) -> bool {
        let is_urgent = unsaved >= URGENT_INTERVAL && self.state.is_urgent.load(Ordering::Relaxed);
        (unsaved >= self.state.interval || is_urgent) && !self.state.write_failed.load(Ordering::Relaxed)
    }

    /// Returns whether this stage has any checkpoint. If so, its final result is saved too, so that a crash
    /// in a later stage does not repeat this stage.
    pub fn has_checkpoints(&self) -> bool {
        self.state.entries().keys().any(|key| key.stage == self.id)
    }

    /// Removes all checkpoints of this stage.
    pub fn discard(&self) {
        let is_own = |key: &CheckpointKey| key.stage == self.id;
        let own: Vec<CheckpointKey> = self.state.entries().keys().copied().filter(is_own).collect();
        for key in own {
            self.state.store.remove(&key.to_string());
            self.state.entries().remove(&key);
        }
    }

    /// Saves a checkpoint for `range`, and removes the checkpoints that it covers.
    pub fn save(&self, range: Range<u64>, checkpoint: &RawCheckpoint<&Integer>) {
        let Range { start: from, end: to } = range;
        let key = CheckpointKey { stage: self.id, from, to };
        if self.state.entries().len() >= CHECKPOINTS_MAX {
            return;
        }
        let bytes = checkpoint.encoded_len();
        let mut fill = |into: &mut dyn Write| format::write(checkpoint, &self.identity, from, to, into);
        if let Err(error) = self.state.store.write(&key.to_string(), bytes, &mut fill) {
            if !self.state.write_failed.swap(true, Ordering::Relaxed) {
                self.state.store.notify(&CheckpointEvent::WriteFailed { error: &error });
            }
            return;
        }
        let covered: Vec<CheckpointKey> = {
            let mut entries = self.state.entries();
            let is_covered = |other: &CheckpointKey| {
                other.stage == key.stage && other.from >= from && other.to <= to && *other != key
            };
            let covered: Vec<CheckpointKey> = entries.keys().copied().filter(is_covered).collect();
            for other in &covered {
                entries.remove(other);
            }
            entries.insert(key, WrittenBy::ThisRun);
            covered
        };
        for other in covered {
            self.state.store.remove(&other.to_string());
        }
        self.state.store.notify(&CheckpointEvent::Saved { kind: self.kind, from, to, bytes });
    }
}
