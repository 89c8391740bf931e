//! Defines what a screening is asked to do, and how its caller steers it meanwhile.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    time::Duration,
};

use job::{drill::PlantedFault, screening::UntestedPart};
use wire::unit::{Unit, UnitIdentity};

use crate::traits::{UnitTester, UnitTrouble};

/// Opens a card for a screening. It is called on the card's own thread, because a driver may hang.
pub type CardOpener = Box<dyn FnOnce() -> Result<Box<dyn UnitTester>, UnitTrouble> + Send>;

pub struct CardUnderTest {
    pub identity: UnitIdentity,
    pub open: CardOpener,
}

/// Narrows a screening, to repeat a finding.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TestSelection {
    /// The names of the tests, or none for all.
    pub tests: Vec<String>,
    /// The only round to run, again and again.
    pub round: Option<u64>,
}

pub struct ScreeningRequest {
    pub seed: u32,
    /// After this time each unit only completes the tests that it has not yet run.
    pub duration: Duration,
    /// A unit that has not completed them this much later is given up.
    pub grace: Duration,
    /// The cores to test. Empty where threads cannot be pinned: unpinned threads then run the tests.
    pub cores: Vec<u16>,
    pub cards: Vec<CardUnderTest>,
    /// What the caller leaves out, for the report.
    pub untested: Vec<UntestedPart>,
    pub selection: TestSelection,
    /// Whether the threads have the lowest priority, and a wrong round of a unit outside `known_faulty` ends the
    /// screening.
    pub is_idle: bool,
    pub known_faulty: BTreeSet<Unit>,
    /// A drill in a core. A card's opener plants its own.
    pub planted: Option<PlantedFault>,
}

/// Steers a screening from another thread. Each signal takes effect after the rounds that are running.
#[derive(Debug, Default)]
pub struct ScreeningSignals {
    is_yielding: AtomicBool,
    is_finishing: AtomicBool,
    is_cancelled: AtomicBool,
    rounds: AtomicU64,
    failed_units: AtomicUsize,
}

/// How far a screening has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScreeningProgress {
    /// The rounds that all units have run, checked or not.
    pub rounds: u64,
    pub failed_units: usize,
}

impl ScreeningSignals {
    /// Makes all units rest, or go on. The duration runs on meanwhile.
    pub fn set_yielding(&self, is_yielding: bool) {
        self.is_yielding.store(is_yielding, Ordering::Relaxed);
    }

    /// Ends the duration now.
    pub fn finish(&self) {
        self.is_finishing.store(true, Ordering::Relaxed);
    }

    /// Stops at once, with a report of the rounds so far.
    pub fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }

    pub fn progress(&self) -> ScreeningProgress {
        ScreeningProgress {
            rounds: self.rounds.load(Ordering::Relaxed),
            failed_units: self.failed_units.load(Ordering::Relaxed),
        }
    }

    pub(super) fn set_progress(&self, progress: ScreeningProgress) {
        self.rounds.store(progress.rounds, Ordering::Relaxed);
        self.failed_units.store(progress.failed_units, Ordering::Relaxed);
    }

    pub fn is_yielding(&self) -> bool {
        self.is_yielding.load(Ordering::Relaxed)
    }

    pub fn is_finishing(&self) -> bool {
        self.is_finishing.load(Ordering::Relaxed)
    }

    pub fn is_cancelled(&self) -> bool {
        self.is_cancelled.load(Ordering::Relaxed)
    }
}
