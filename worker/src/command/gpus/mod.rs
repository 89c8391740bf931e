//! Manages a worker's GPUs: opens and tests them side by side, and runs work on the one that the caller names.

mod decimals;
mod slot;

use std::{
    io,
    num::NonZeroUsize,
    ops::Range,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use arithmetic::{
    card::LongCard,
    control::{Cancelled, Control},
    residues::{HypergeometricSeries, Modulus, RangeResidues},
};
use gpu::{
    GpuAdapter, GpuCard, GpuChoice, GpuEngine, GpuError,
    screening::{CardScreeningOptions, CardTester},
};
use job::{drill::MachineFault, outcome::Outcome, task::Task};
use screening::{UnitTester, UnitTrouble};
use tokio::sync::watch;
use tracing::{info, warn};
use transport::task;
use wire::{
    limits::CARDS_MAX,
    unit::{Unit, UnitIdentity},
};
use worker::machine::gpus::{Gpus, ServingCard};

pub(crate) use self::decimals::CardLoan;
use self::slot::{GpuSlot, OpenedGpu, is_wrong_result};

/// The share of a card's memory that a screening tests. The rest is left to the jobs beside it.
const SCREENED_MEMORY_PERCENT: u8 = 25;

#[derive(Debug, Default)]
pub(crate) struct GpuPool {
    /// Unset until the cards are open.
    cards: OnceLock<Vec<Result<Arc<GpuSlot>, RefusedCard>>>,
    options: GpuOptions,
    /// Whether the drill has already destroyed a device.
    drilled: AtomicBool,
    /// Tells that a card has entered or left service.
    changes: watch::Sender<()>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct GpuOptions {
    pub(crate) drill: Option<MachineFault>,
    /// Whether the cards get work even if the CPU is faster. They are then not measured.
    pub(crate) is_preferred: bool,
    /// The threads with which the cards are compared. `None` stands for all cores.
    pub(crate) threads: Option<NonZeroUsize>,
}

#[derive(Debug)]
struct RefusedCard {
    adapter: Box<GpuAdapter>,
    reason: CardRefusal,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CardRefusal {
    /// It failed a known-answer test.
    Wrong,
    /// Its driver's compiler does not end, and cannot be stopped.
    SlowCompiler,
    Other,
}

/// Returns the adapters that `--gpu` selects. Warns of a software adapter, and of what hides a card.
///
/// # Errors
/// Returns a [`GpuError`] if a choice matches no adapter.
pub(crate) fn choose(choices: &[GpuChoice]) -> Result<Vec<GpuAdapter>, GpuError> {
    let all = GpuAdapter::all();
    // Without any adapter, the error names the problems.
    if !all.is_empty() {
        for problem in GpuAdapter::problems(&all) {
            warn!("{problem}");
        }
    }
    let chosen = GpuAdapter::choose_among(&all, choices)?;
    for software in chosen.iter().filter(|adapter| !adapter.is_hardware()) {
        warn!(
            device = software.device_name(),
            "--gpu takes a software adapter, which is no graphics card: it runs the kernels on the CPU, more slowly \
             than the worker computes without --gpu; `worker gpus` lists the adapters"
        );
    }
    Ok(chosen)
}

impl GpuPool {
    /// Returns a pool whose cards are still to be opened.
    pub(crate) fn new(options: GpuOptions) -> Self {
        Self { options, ..Self::default() }
    }

    /// Opens one adapter.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the adapter is unusable.
    pub(crate) fn of_one(adapter: &GpuAdapter, options: GpuOptions) -> Result<Self, GpuError> {
        let pool = Self::new(options);
        let slot = GpuSlot::new(adapter, open(adapter, options)?, pool.changes.clone());
        Ok(Self { cards: vec![Ok(slot)].into(), ..pool })
    }

    /// Opens `adapters`, each on its own thread. An unusable adapter is skipped with a warning. The devices that are
    /// `given_up` are not opened. Only the first call has an effect.
    pub(crate) fn open(&self, adapters: &[GpuAdapter], given_up: &[&str]) {
        if adapters.len() > CARDS_MAX {
            warn!("a worker uses at most {CARDS_MAX} GPUs; start another one for the rest, with --gpu=INDEX");
        }
        self.cards.get_or_init(|| {
            thread::scope(|scope| {
                let begin = |adapter| scope.spawn(move || self.open_card(adapter, given_up));
                let openings: Vec<_> = adapters.iter().take(CARDS_MAX).map(begin).collect();
                let cards = openings.into_iter().zip(adapters).map(|(opening, adapter)| {
                    // The panic hook has already printed any panic.
                    let opened = opening.join().unwrap_or(Err(CardRefusal::Other));
                    opened.map_err(|reason| RefusedCard { adapter: Box::new(adapter.clone()), reason })
                });
                cards.collect()
            })
        });
        self.changes.send_replace(());
    }

    fn open_card(&self, adapter: &GpuAdapter, given_up: &[&str]) -> Result<Arc<GpuSlot>, CardRefusal> {
        if given_up.contains(&adapter.device_name().as_str()) {
            return Err(CardRefusal::SlowCompiler);
        }
        let opened = open(adapter, self.options).map_err(|error| {
            warn!(%error, "a GPU is not taken into service; its tasks are computed on the CPU");
            match error {
                GpuError::SlowCompiler { .. } => CardRefusal::SlowCompiler,
                error if is_wrong_result(&error) => CardRefusal::Wrong,
                _ => CardRefusal::Other,
            }
        })?;
        let takes_decimals = self.options.is_preferred || opened.decimals_gain > 1.0;
        info!(
            device = opened.engine.device_name(), driver = adapter.driver(), kernels = %opened.engine.variant(),
            decimals = if takes_decimals { "gpu" } else { "cpu, which is faster" },
            "a GPU is in service: its known-answer tests passed"
        );
        Ok(GpuSlot::new(adapter, opened, self.changes.clone()))
    }

    /// Returns the devices whose driver did not compile in time, in this process or before it. A driver continues to
    /// compile until its process ends.
    pub(crate) fn slow_compilers(&self) -> Vec<String> {
        let slow = self.refused().filter(|card| card.reason == CardRefusal::SlowCompiler);
        slow.map(|card| card.adapter.device_name()).collect()
    }

    /// Starts the tasks that reopen failed cards. Call it once, after [`GpuPool::open`].
    pub(crate) fn keep_in_service(&self) {
        let options = self.options;
        for slot in self.slots() {
            task::spawn(Arc::clone(slot).keep_in_service(move |adapter| open(adapter, options)));
        }
    }

    fn slots(&self) -> impl Iterator<Item = &Arc<GpuSlot>> {
        self.cards.get().into_iter().flatten().flatten()
    }

    fn slot(&self, card: Unit) -> Option<&Arc<GpuSlot>> {
        self.slots().find(|slot| slot.identity.unit == card)
    }

    /// Returns a card that is in service, with kernels that were compiled after the last quarantine.
    fn slot_for_work(&self, card: Unit) -> Option<&Arc<GpuSlot>> {
        let slot = self.slot(card).filter(|slot| slot.serving().is_some())?;
        slot.renew_if_stale(|adapter| open_engine(adapter, self.options));
        slot.serving().map(|_| slot)
    }

    /// Returns the cards that never entered service.
    fn refused(&self) -> impl Iterator<Item = &RefusedCard> {
        self.cards.get().into_iter().flatten().filter_map(|card| card.as_ref().err())
    }

    /// Destroys the first device that gets work, if the drill asks for that.
    fn run_loss_drill(&self, engine: &GpuEngine) {
        if self.options.drill == Some(MachineFault::GpuLost) && !self.drilled.swap(true, Ordering::Relaxed) {
            engine.destroy();
        }
    }

    /// Runs `work` on a card. Returns `None` if the card cannot run it, or fails.
    ///
    /// # Errors
    /// Returns [`Cancelled`] if the task is cancelled.
    fn on_card<T>(
        &self,
        card: Unit,
        work: impl FnOnce(&GpuEngine) -> Result<T, GpuError>,
    ) -> Result<Option<T>, Cancelled> {
        let Some(slot) = self.slot_for_work(card) else { return Ok(None) };
        let engine = slot.engine();
        self.run_loss_drill(&engine);
        match work(&engine) {
            Ok(done) => Ok(Some(done)),
            Err(GpuError::Cancelled(cancelled)) => Err(cancelled),
            // `OutOfService` does not name the cause, which the slot finds itself.
            Err(GpuError::NoKernel | GpuError::OutOfService { .. }) => Ok(None),
            Err(error) => {
                slot.leave_service(&engine, &error);
                Ok(None)
            }
        }
    }
}

impl Gpus for GpuPool {
    fn in_service(&self) -> Vec<ServingCard> {
        self.slots().filter_map(|slot| slot.serving()).collect()
    }

    fn cards(&self) -> Vec<UnitIdentity> {
        let opened = self.slots().map(|slot| slot.identity.clone());
        let mut cards: Vec<_> =
            opened.chain(self.refused().map(|card| card.adapter.unit_identity())).collect();
        cards.sort_by_key(|card| card.unit);
        cards
    }

    fn wrong_cards(&self) -> Vec<Unit> {
        let opened = self.slots().filter(|slot| slot.is_wrong());
        let refused = self.refused().filter(|card| card.reason == CardRefusal::Wrong);
        opened.map(|slot| slot.identity.unit).chain(refused.map(|card| card.adapter.unit())).collect()
    }

    fn open_for_screening(&self, card: Unit) -> Result<Box<dyn UnitTester>, UnitTrouble> {
        let slot = self.slot(card);
        let refused = self.refused().find(|refused| refused.adapter.unit() == card);
        let adapter = match (slot, refused) {
            (Some(slot), _) => slot.adapter(),
            (None, Some(RefusedCard { reason: CardRefusal::SlowCompiler, .. })) => {
                return Err(UnitTrouble(
                    "its driver did not compile the worker's kernels in time".to_owned(),
                ));
            }
            (None, Some(refused)) => GpuAdapter::clone(&refused.adapter),
            (None, None) => return Err(UnitTrouble(format!("this worker has no {card}"))),
        };
        let options = CardScreeningOptions {
            memory_percent: SCREENED_MEMORY_PERCENT,
            ..CardScreeningOptions::default()
        };
        let options = match self.options.drill {
            Some(MachineFault::GpuBitFlip) => options.with_bit_flip(adapter.unit()),
            Some(MachineFault::Planted(fault)) => CardScreeningOptions { planted: Some(fault), ..options },
            Some(MachineFault::GpuLost | MachineFault::Memory) | None => options,
        };
        Ok(Box::new(CardTester::open(&adapter, options)?))
    }

    fn run(&self, card: Unit, task: &Task, control: &Control) -> Result<Option<Outcome>, Cancelled> {
        self.on_card(card, |engine| engine.run(task, control))
    }

    fn series_residues(
        &self,
        card: Unit,
        series: &HypergeometricSeries,
        range: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Option<Vec<RangeResidues>>, Cancelled> {
        self.on_card(card, |engine| engine.series_residues(series, range, moduli, control))
    }

    fn long_card(&self, card: Unit) -> Option<Box<dyn LongCard>> {
        let loan = CardLoan::from_slot(self.slot_for_work(card)?);
        self.run_loss_drill(&loan.engine);
        Some(Box::new(GpuCard::new(loan)))
    }

    fn drop_caches(&self) -> io::Result<()> {
        if self.cards().is_empty() {
            return Ok(());
        }
        let cleared = gpu::shader_cache::clear();
        self.slots().for_each(|slot| slot.mark_stale());
        cleared
    }

    fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }
}

fn open_engine(adapter: &GpuAdapter, options: GpuOptions) -> Result<GpuEngine, GpuError> {
    let engine = GpuEngine::open(adapter)?;
    Ok(if options.drill == Some(MachineFault::GpuBitFlip) { engine.with_bit_flip() } else { engine })
}

/// Opens a GPU, and compares it with the cores at decimals.
fn open(adapter: &GpuAdapter, options: GpuOptions) -> Result<OpenedGpu, GpuError> {
    let loan = CardLoan::for_measuring(open_engine(adapter, options)?, adapter);
    let threads = options.threads.unwrap_or_else(worker::config::threads_available);
    let decimals_gain =
        if adapter.is_hardware() && !options.is_preferred { loan.gain(threads)? } else { 0.0 };
    Ok(OpenedGpu { engine: loan.engine, decimals_gain })
}
