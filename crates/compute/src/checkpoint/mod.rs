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
//! | an arithmetic-geometric mean | the state after an iteration |
//!
//! Each node tracks the computing time that a crash would lose. When that time reaches the interval given to
//! [`Checkpoints::new`], the node is saved and the checkpoints that it covers are removed. If a tree has any
//! checkpoint, its root is saved as soon as it is computed. A crash during the division, root or radix
//! conversion, which write no checkpoints, then repeats no summation. A computation shorter than the interval
//! writes nothing. If the [`Shelf`] rejects a write, the computation continues without checkpoints.
//!
//! # What is checked when a piece is read
//!
//! A checkpoint is not trusted:
//!
//! - Its size is bounded by what its range of terms can produce, and the length of each number by the
//!   remaining bytes.
//! - It begins with a digest of everything that its numbers depend on (formula, terms, bits, build), and ends
//!   with a digest of all its bytes. So a checkpoint is never loaded into another stage.
//! - Every number must match the residue that it had when it was computed, modulo the computation's prime.
//!   This detects memory corruption before the write.
//! - A tree node must match its terms, recomputed modulo a second prime. That prime is derived from the
//!   checkpoint's digest, so it was unknown when the numbers were computed. Numbers truncated near the root
//!   and the states of means satisfy no such relation, so only their digest and residues are checked.
//!
//! A checkpoint that fails a check is reported to the store with the reason, removed and recomputed.

mod format;

use std::{
    collections::BTreeMap,
    fmt::{self, Debug},
    io::{self, Write},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rug::Integer;
use wire::digest::{Digest, Domain};

pub use format::{CHECKPOINT_OVERHEAD_BYTES, PieceFault};
pub(crate) use format::{Piece, StoredNumber};

/// The maximum length of a checkpoint's name.
const NAME_BYTES_MAX: usize = 64;
/// The maximum number of checkpoints of one computation. No tree has this many at one time.
const PIECES_MAX: usize = 4096;

/// A key-value store for checkpoints. Names are short and consist of lowercase letters, digits and hyphens.
pub trait Shelf: Debug + Send + Sync {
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
    fn tell(&self, event: &Event<'_>);
}

#[derive(Debug)]
pub enum Event<'e> {
    /// A checkpoint replaced part of the computation.
    Resumed {
        kind: &'static str,
        /// The first term of the range, or 0 for an iteration.
        from: u64,
        /// The exclusive end of the range, or the number of completed iterations.
        to: u64,
    },
    Kept { kind: &'static str, from: u64, to: u64, bytes: u64 },
    /// A checkpoint failed validation and was removed.
    Refused { name: &'e str, fault: &'e PieceFault },
    /// A write failed. The computation continues without checkpoints.
    Full { error: &'e io::Error },
}

/// The checkpoints of one computation. Clones refer to the same state.
#[derive(Debug, Clone)]
pub struct Checkpoints(Arc<State>);

#[derive(Debug)]
struct State {
    shelf: Arc<dyn Shelf>,
    every: Duration,
    pieces: Mutex<BTreeMap<Place, Origin>>,
    is_full: AtomicBool,
}

/// Identifies a checkpoint by its stage and the range that it covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    work: u64,
    from: u64,
    to: u64,
}

/// The run that wrote a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    Before,
    /// The current run never needs to read its own checkpoints.
    Now,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}-{:x}-{:x}", self.work, self.from, self.to)
    }
}

impl Place {
    fn from_name(name: &str) -> Option<Self> {
        if name.len() > NAME_BYTES_MAX {
            return None;
        }
        let mut parts = name.split('-').map(|part| u64::from_str_radix(part, 16).ok());
        let place = Self { work: parts.next()??, from: parts.next()??, to: parts.next()?? };
        (place.to_string() == name).then_some(place)
    }
}

impl Checkpoints {
    /// Writes a checkpoint to `shelf` whenever a crash would lose about `every` of computing time. With a
    /// zero interval, every range that is large enough is saved. Checkpoints already in the store are used.
    pub fn new(shelf: Arc<dyn Shelf>, every: Duration) -> Self {
        let known = shelf.names().into_iter().filter_map(|name| Place::from_name(&name));
        let pieces = known.take(PIECES_MAX).map(|place| (place, Origin::Before)).collect();
        Self(Arc::new(State { shelf, every, pieces: Mutex::new(pieces), is_full: AtomicBool::new(false) }))
    }

    /// Returns the stage of this kind and these parameters. Equal arguments identify the same stage.
    pub(crate) fn work(&self, kind: &'static str, parameters: fmt::Arguments<'_>) -> Work<'_> {
        let words = format!("{} {} {kind} {parameters}", format::VERSION, env!("CARGO_PKG_VERSION"));
        let identity = Digest::of(Domain::Checkpoint, words.as_bytes());
        let (first, _) = identity.0.as_chunks::<8>();
        let work = first.first().map_or(0, |bytes| u64::from_le_bytes(*bytes));
        let begun = self.pieces().keys().any(|place| place.work == work);
        Work { state: &self.0, kind, identity, number: work, begun }
    }

    fn pieces(&self) -> MutexGuard<'_, BTreeMap<Place, Origin>> {
        self.0.pieces()
    }
}

impl State {
    fn pieces(&self) -> MutexGuard<'_, BTreeMap<Place, Origin>> {
        self.pieces.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One stage of a computation, with access to its checkpoints.
#[derive(Debug)]
pub(crate) struct Work<'c> {
    state: &'c State,
    kind: &'static str,
    identity: Digest,
    number: u64,
    /// Whether an earlier run left checkpoints of this stage.
    begun: bool,
}

impl Work<'_> {
    /// Loads the checkpoint for `from..to` that an earlier run wrote. Returns `None` if it is missing,
    /// exceeds `bytes_max` or fails `check`. `check` receives a seed that was unpredictable when the
    /// checkpoint's numbers were computed.
    pub(crate) fn take<T>(
        &self,
        (from, to): (u64, u64),
        bytes_max: u64,
        check: impl FnOnce(Piece, &[u8]) -> Result<T, PieceFault>,
    ) -> Option<T> {
        let place = Place { work: self.number, from, to };
        if !self.begun || self.state.pieces().get(&place) != Some(&Origin::Before) {
            return None;
        }
        let name = place.to_string();
        let read = self.state.shelf.read(&name, bytes_max.saturating_add(CHECKPOINT_OVERHEAD_BYTES));
        let taken = read.map_err(|error| PieceFault::Unreadable(error.to_string())).and_then(|bytes| {
            let (piece, seed) = format::read(&bytes, &self.identity, (from, to))?;
            drop(bytes);
            check(piece, &seed.0)
        });
        match taken {
            Ok(taken) => {
                self.state.shelf.tell(&Event::Resumed { kind: self.kind, from, to });
                Some(taken)
            }
            Err(fault) => {
                self.state.shelf.tell(&Event::Refused { name: &name, fault: &fault });
                self.state.shelf.remove(&name);
                self.state.pieces().remove(&place);
                None
            }
        }
    }

    /// Returns the highest iteration count that an earlier run saved.
    pub(crate) fn furthest(&self) -> Option<u64> {
        if !self.begun {
            return None;
        }
        let pieces = self.state.pieces();
        let (first, last) = (Place { work: self.number, from: 0, to: 0 }, u64::MAX);
        let mine = pieces.range(first..=Place { from: 0, to: last, ..first });
        mine.filter(|(_, origin)| **origin == Origin::Before).map(|(place, _)| place.to).max()
    }

    /// Returns whether the unsaved computing time `lost` justifies a checkpoint.
    pub(crate) fn is_due(&self, lost: Duration) -> bool {
        lost >= self.state.every && !self.state.is_full.load(Ordering::Relaxed)
    }

    /// Returns whether this stage has any checkpoint. If so, its final result is saved too, so that a crash
    /// in a later stage repeats none of this one.
    pub(crate) fn has_pieces(&self) -> bool {
        self.state.pieces().keys().any(|place| place.work == self.number)
    }

    /// Saves a checkpoint for `from..to`, and removes the checkpoints that it covers.
    pub(crate) fn keep(&self, (from, to): (u64, u64), piece: &Piece<&Integer>) {
        let place = Place { work: self.number, from, to };
        if self.state.pieces().len() >= PIECES_MAX {
            return;
        }
        let bytes = piece.bytes();
        let mut fill = |into: &mut dyn Write| format::write(piece, &self.identity, (from, to), into);
        if let Err(error) = self.state.shelf.write(&place.to_string(), bytes, &mut fill) {
            if !self.state.is_full.swap(true, Ordering::Relaxed) {
                self.state.shelf.tell(&Event::Full { error: &error });
            }
            return;
        }
        let covered: Vec<Place> = {
            let mut pieces = self.state.pieces();
            let is_covered = |other: &Place| {
                other.work == place.work && other.from >= from && other.to <= to && *other != place
            };
            let covered: Vec<Place> = pieces.keys().copied().filter(is_covered).collect();
            for other in &covered {
                pieces.remove(other);
            }
            pieces.insert(place, Origin::Now);
            covered
        };
        for other in covered {
            self.state.shelf.remove(&other.to_string());
        }
        self.state.shelf.tell(&Event::Kept { kind: self.kind, from, to, bytes });
    }
}
