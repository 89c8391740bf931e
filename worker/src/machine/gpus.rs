//! Defines the interface to a worker's GPUs. The binary implements it, so the library does not depend on a
//! GPU driver.

use std::{fmt, io, ops::Range};

use arithmetic::{
    card::LongCard,
    control::{Cancelled, Control},
    residues::{HypergeometricSeries, Modulus, RangeResidues},
};
use job::{outcome::Outcome, task::Task};
use screening::{UnitTester, UnitTrouble};
use tokio::sync::watch;
use wire::{
    domain::Engine,
    message::EngineIntroduction,
    unit::{Unit, UnitIdentity},
};

/// A card that has passed its self-tests, and has not failed since.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServingCard {
    pub unit: Unit,
    /// The model and its driver.
    pub device: String,
    /// A software adapter computes on the cores, so it gets decimals and audits only on demand.
    pub is_hardware: bool,
}

/// Whether a task's result must be a GPU's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GpuNeed {
    Required,
    /// The engine that ends first computes it.
    Optional,
}

/// A worker's GPUs. A method that takes a `card` returns `None` if that card cannot do the work, or fails at it.
pub trait Gpus: fmt::Debug + Send + Sync {
    fn in_service(&self) -> Vec<ServingCard>;

    /// Describes the GPUs in service, for the worker's hello.
    fn introductions(&self) -> Vec<EngineIntroduction> {
        let introduction =
            |card: ServingCard| EngineIntroduction { engine: Engine::Gpu, device: card.device };
        self.in_service().into_iter().map(introduction).collect()
    }

    /// Describes all cards that the worker has found, also those out of service.
    fn cards(&self) -> Vec<UnitIdentity>;

    /// Returns whether the worker has a card, or was given `--gpu` and may find one later.
    fn may_have_cards(&self) -> bool {
        !self.cards().is_empty()
    }

    /// Returns whether the first attempt to list and open the cards is still to end.
    fn is_opening(&self) -> bool {
        false
    }

    /// Returns the cards that the worker's own checks have found to compute wrongly.
    fn wrong_cards(&self) -> Vec<Unit>;

    /// Opens a device of its own on one of [`Gpus::cards`].
    ///
    /// # Errors
    /// [`UnitTrouble`] if the card cannot be opened.
    fn open_for_screening(&self, card: Unit) -> Result<Box<dyn UnitTester>, UnitTrouble>;

    /// Returns whether the card's process runs. A card in service is closed while it is idle or released.
    fn is_open(&self, _card: Unit) -> bool {
        true
    }

    /// Names the card and its driver for the [records](super::card_records). `None` if it gets none.
    fn record_name(&self, _card: Unit) -> Option<String> {
        None
    }

    /// Opens the card, and compiles and tests the kernels for tasks of this kind, which the first of them would otherwise wait for.
    fn prepare(&self, _card: Unit, _task: &Task) {}

    /// Computes a task.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    fn run(&self, card: Unit, task: &Task, control: &Control) -> Result<Option<Outcome>, Cancelled>;

    /// Sums a range of a series modulo primes, for an audit.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    fn series_residues(
        &self,
        card: Unit,
        series: &HypergeometricSeries,
        range: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Option<Vec<RangeResidues>>, Cancelled>;

    /// Returns the handle through which a computation of decimals uses the card.
    fn long_card(&self, card: Unit) -> Option<Box<dyn LongCard>>;

    /// Makes the cards compile their kernels anew for later tasks.
    ///
    /// # Errors
    /// If the drivers' files cannot be deleted.
    fn drop_caches(&self) -> io::Result<()> {
        Ok(())
    }

    /// Ends the cards' processes, also those that compile or compute. The caller must cancel the work that uses them.
    ///
    /// This is no failure, and the cards stay in service. No card is opened before [`Gpus::reclaim`].
    fn release(&self) {}

    /// Lets released cards open at their next use, and failed ones return to service. Each new lease calls it.
    fn reclaim(&self) {}

    fn is_released(&self) -> bool {
        false
    }

    /// Returns a receiver that is told whenever a card enters or leaves service.
    fn changes(&self) -> watch::Receiver<()>;
}

/// Gives a computation's long arithmetic to a card, unless there are no random bytes with which to check it.
pub fn attach_card(control: &Control, card: Box<dyn LongCard>) {
    let mut seed = [0; 32];
    match getrandom::fill(&mut seed) {
        Ok(()) => control.set_card(card, seed),
        Err(error) => {
            tracing::warn!(%error, "there are no random bytes to check a GPU; the CPU computes the task");
        }
    }
}

/// Returns the card's share of a finished computation, rounded down. `None` if no work of a card is in the result.
pub(crate) fn card_percent(control: &Control) -> Option<u16> {
    control.card_share_permille().map(|permille| permille / 10)
}

/// The implementation for a CPU-only worker.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoGpus;

impl Gpus for NoGpus {
    fn in_service(&self) -> Vec<ServingCard> {
        Vec::new()
    }

    fn cards(&self) -> Vec<UnitIdentity> {
        Vec::new()
    }

    fn wrong_cards(&self) -> Vec<Unit> {
        Vec::new()
    }

    fn open_for_screening(&self, card: Unit) -> Result<Box<dyn UnitTester>, UnitTrouble> {
        Err(UnitTrouble(format!("this worker has no {card}")))
    }

    fn run(&self, _: Unit, _: &Task, _: &Control) -> Result<Option<Outcome>, Cancelled> {
        Ok(None)
    }

    fn series_residues(
        &self,
        _: Unit,
        _: &HypergeometricSeries,
        _: Range<u64>,
        _: &[Modulus],
        _: &Control,
    ) -> Result<Option<Vec<RangeResidues>>, Cancelled> {
        Ok(None)
    }

    fn long_card(&self, _: Unit) -> Option<Box<dyn LongCard>> {
        None
    }

    fn changes(&self) -> watch::Receiver<()> {
        watch::channel(()).1
    }
}
