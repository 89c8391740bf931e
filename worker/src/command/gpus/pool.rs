//! Holds a worker's cards, and runs work on the one that the caller names.

use std::{
    collections::BTreeMap,
    io,
    ops::Range,
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use arithmetic::{
    card::LongCard,
    control::{Cancelled, Control},
    residues::{HypergeometricSeries, Modulus, RangeResidues},
};
use evaluator::scan::ScanProgress;
use gpu::{KernelFamily, Variant, screening::CardScreeningOptions};
use job::{drill::MachineFault, outcome::Outcome, task::Task};
use screening::{UnitTester, UnitTrouble};
use tokio::sync::watch;
use tracing::warn;
use wire::{
    domain::Engine,
    unit::{Unit, UnitIdentity},
};
use worker::machine::{
    card_records::CardRecords,
    gpus::{Gpus, ServingCard},
};

use super::{
    decimals::{DECIMALS, RemoteLongCard},
    failure::{CardFailure, CardWork},
    listing::ListedAdapter,
    process::CardChannel,
    protocol::{CardReply, CardRequest},
    single_use,
    slot::{GpuOptions, GpuSlot},
};

/// The share of a card's memory that a screening tests. The rest is left to the jobs beside it.
const SCREENED_MEMORY_PERCENT: u8 = 25;

#[derive(Debug, Default)]
pub(crate) struct GpuPool {
    slots: Mutex<BTreeMap<Unit, Arc<GpuSlot>>>,
    options: GpuOptions,
    /// Whether the first attempt to open the cards has ended.
    has_opened: AtomicBool,
    /// Whether the drill has already destroyed a device.
    drilled: AtomicBool,
    is_released: Mutex<bool>,
    reclaimed: Condvar,
    /// Tells that a card has entered or left service.
    changes: watch::Sender<()>,
}

/// When the families of kernels are compiled and tested.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    /// No task then waits for them.
    AtOnce,
    /// For a job that runs already and needs only one of them, and for a paused worker.
    AtFirstUse,
    /// For a job that is known to need this one.
    Only(KernelFamily),
}

impl GpuPool {
    /// Returns a pool whose cards are still to be opened.
    pub(crate) fn new(options: GpuOptions) -> Self {
        Self { options, ..Self::default() }
    }

    /// Opens one card, with the first of its drivers that can.
    pub(crate) fn of_one(adapter: ListedAdapter, options: GpuOptions) -> Result<Self, CardFailure> {
        let pool = Self::new(options);
        let unit = adapter.identity.unit;
        let mut opened = Ok(());
        for driver in adapter.into_drivers(unit) {
            if let Err(error) = opened {
                warn!(%error, next = driver.device_name, "a GPU fails with one driver, and is tried with another");
            }
            opened = pool.insert(driver).open(&[]).map(drop);
            if opened.is_ok() {
                break;
            }
        }
        opened.map(|()| pool)
    }

    /// Notes that the first attempt to open the cards has ended.
    pub(super) fn note_opened(&self) {
        self.has_opened.store(true, Ordering::Release);
    }

    pub(crate) fn options(&self) -> &GpuOptions {
        &self.options
    }

    /// Adds a slot that is still to be opened. It replaces the one with the same unit.
    pub(super) fn insert(&self, adapter: ListedAdapter) -> Arc<GpuSlot> {
        let unit = adapter.identity.unit;
        let slot = GpuSlot::new(adapter, self.options, self.changes.clone());
        let is_released = self.released();
        if *is_released {
            slot.release();
        }
        let replaced = self.slots_by_unit().insert(unit, Arc::clone(&slot));
        replaced.inspect(|replaced| replaced.dismiss());
        slot
    }

    pub(super) fn remove(&self, card: Unit) {
        let removed = self.slots_by_unit().remove(&card);
        removed.inspect(|removed| removed.dismiss());
    }

    fn released(&self) -> MutexGuard<'_, bool> {
        self.is_released.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Call it before loading a driver, which may wake a card.
    pub(super) fn wait_while_released(&self) {
        drop(self.reclaimed.wait_while(self.released(), |is_released| *is_released));
    }

    /// Returns whether a process has this card open.
    pub(crate) fn is_open(&self, card: Unit) -> bool {
        self.slot(card).is_some_and(|slot| slot.has_process())
    }

    fn slots_by_unit(&self) -> MutexGuard<'_, BTreeMap<Unit, Arc<GpuSlot>>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn slots(&self) -> impl Iterator<Item = Arc<GpuSlot>> {
        self.slots_by_unit().clone().into_values()
    }

    fn slot(&self, card: Unit) -> Option<Arc<GpuSlot>> {
        self.slots_by_unit().get(&card).cloned()
    }

    /// A drill may destroy the first device that gets work.
    fn channel_for(
        &self,
        card: Unit,
        family: KernelFamily,
        work: &CardWork,
    ) -> Option<(CardChannel, Variant)> {
        let (channel, variant) = self.slot(card)?.channel_for(family, work)?;
        if self.options.drill == Some(MachineFault::GpuLost) && !self.drilled.swap(true, Ordering::Relaxed) {
            channel.ask(&CardRequest::Destroy(variant)).ok()?;
        }
        Some((channel, variant))
    }

    /// Returns `None` if the card declines the task or fails, or if the task is cancelled. If the reference evaluator has
    /// contradicted the CPU in the card's process, `control` gets that place as its extension.
    fn compute(
        &self,
        card: Unit,
        task: &Task,
        resumed: ScanProgress,
        save: &mut dyn FnMut(&ScanProgress),
        control: &Control,
    ) -> Option<Outcome> {
        let family = KernelFamily::of(task).filter(|family| *family != KernelFamily::LongIntegers)?;
        let statement = task.extent().filter(|_| family.is_generated());
        let work = statement.map_or(CardWork::Tasks(family), |extent| CardWork::Statement(extent.routine));
        let (channel, variant) = self.channel_for(card, family, &work)?;
        control.check().ok()?;
        channel.send(&CardRequest::Compute { variant, task: task.to_bytes().into(), resumed }, &[]);
        let reply = channel.wait(|progress| {
            control.set_permille(progress.permille);
            progress.resumable.iter().for_each(&mut *save);
            control.check().is_ok()
        });
        let reply = reply.ok()??.body;
        if let CardReply::Differs(place) = reply {
            control.set_extension(*place);
            return None;
        }
        let CardReply::Computed { outcome, card_work, host_work } = reply else { return None };
        let outcome = Outcome::from_bytes(&outcome, outcome.len()).map_err(|_| channel.unexpected()).ok()?;
        self.slot(card)?.note_success(&work);
        control.count_work(Engine::Gpu, card_work);
        control.count_work(Engine::Cpu, host_work);
        control.set_permille(1000);
        Some(outcome)
    }

    /// Returns `None` as [`GpuPool::compute`] does.
    fn sum_series(
        &self,
        card: Unit,
        series: HypergeometricSeries,
        terms: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Option<Vec<RangeResidues>> {
        let work = CardWork::Tasks(KernelFamily::Audits);
        let (channel, variant) = self.channel_for(card, KernelFamily::Audits, &work)?;
        let values = moduli.iter().map(Modulus::value).collect();
        channel.send(&CardRequest::SumSeries { variant, series, terms, moduli: values }, &[]);
        let reply = channel.wait(|progress| {
            control.set_permille(progress.permille);
            control.check().is_ok()
        });
        let CardReply::Residues(residues) = reply.ok()??.body else { return None };
        self.slot(card)?.note_success(&work);
        (residues.len() == moduli.len()).then_some(residues)
    }
}

impl Gpus for GpuPool {
    fn in_service(&self) -> Vec<ServingCard> {
        self.slots().filter_map(|slot| slot.serving()).collect()
    }

    fn cards(&self) -> Vec<UnitIdentity> {
        self.slots().map(|slot| slot.adapter.identity.clone()).collect()
    }

    fn may_have_cards(&self) -> bool {
        self.options.was_given_gpu || !self.slots_by_unit().is_empty()
    }

    fn is_opening(&self) -> bool {
        !self.has_opened.load(Ordering::Acquire)
    }

    fn wrong_cards(&self) -> Vec<Unit> {
        self.slots().filter(|slot| slot.is_wrong()).map(|slot| slot.adapter.identity.unit).collect()
    }

    fn open_for_screening(&self, card: Unit) -> Result<Box<dyn UnitTester>, UnitTrouble> {
        let slot = self.slot(card).ok_or_else(|| UnitTrouble(format!("this worker has no {card}")))?;
        let options = CardScreeningOptions {
            memory_percent: SCREENED_MEMORY_PERCENT,
            ..CardScreeningOptions::default()
        };
        let options = match self.options.drill {
            Some(MachineFault::GpuBitFlip) => options.with_bit_flip(card),
            Some(MachineFault::Planted(fault)) => CardScreeningOptions { planted: Some(fault), ..options },
            Some(MachineFault::GpuLost | MachineFault::Memory | MachineFault::Slip) | None => options,
        };
        single_use::open_tester(&slot.adapter, self.options.driving, options)
    }

    fn run(&self, card: Unit, task: &Task, control: &Control) -> Result<Option<Outcome>, Cancelled> {
        let computed = gpu::with_checkpoints(task, control, |resumed, save| {
            self.compute(card, task, resumed, save, control).ok_or(())
        });
        control.check().map(|()| computed.ok())
    }

    fn series_residues(
        &self,
        card: Unit,
        series: &HypergeometricSeries,
        range: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Option<Vec<RangeResidues>>, Cancelled> {
        let residues = self.sum_series(card, series.clone(), range, moduli, control);
        control.check().map(|()| residues)
    }

    fn long_card(&self, card: Unit) -> Option<Box<dyn LongCard>> {
        let (channel, variant) = self.channel_for(card, KernelFamily::LongIntegers, &DECIMALS)?;
        Some(Box::new(RemoteLongCard::new(self.slot(card)?, channel, variant)))
    }

    fn is_open(&self, card: Unit) -> bool {
        self.slot(card).is_some_and(|slot| slot.is_open())
    }

    fn record_name(&self, card: Unit) -> Option<String> {
        Some(self.slot(card)?.adapter.record_name())
    }

    fn prepare(&self, card: Unit, task: &Task) {
        if let Some((slot, family)) = self.slot(card).zip(KernelFamily::of(task)) {
            slot.channel_for(family, &CardWork::Tasks(family));
        }
    }

    fn drop_caches(&self) -> io::Result<()> {
        if !self.may_have_cards() {
            return Ok(());
        }
        self.slots().for_each(|slot| slot.mark_stale());
        let records = self.options.records.map_or(Ok(()), CardRecords::clear);
        gpu::shader_cache::clear().and(records)
    }

    fn release(&self) {
        let mut is_released = self.released();
        *is_released = true;
        self.slots().for_each(|slot| slot.release());
    }

    fn reclaim(&self) {
        let mut is_released = self.released();
        if std::mem::take(&mut *is_released) {
            self.slots().for_each(|slot| slot.reclaim());
            self.reclaimed.notify_all();
        }
    }

    fn is_released(&self) -> bool {
        *self.released()
    }

    fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }
}
