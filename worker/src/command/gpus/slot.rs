//! Keeps one card in service: starts its process, admits each family of kernels, and starts it again after a failure.
//!
//! A family must pass its known-answer tests in each process. A card that computed a wrong result never returns.
//! A card stays in service while it is idle or released, but has no process then.

use std::{
    collections::BTreeMap,
    num::NonZeroUsize,
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak},
    thread,
    time::{Duration, Instant},
};

use cli::worker_args::GpuDrivingArgs;
use gpu::{KernelFamily, Variant};
use job::drill::MachineFault;
use tokio::sync::watch;
use tracing::{debug, info, warn};
use worker::machine::{card_records::CardRecords, gpus::ServingCard};

use super::{
    failure::{CardFailure, CardWork, FailureCause, FailureMemory, UnfinishedWork},
    listing::ListedAdapter,
    process::{CardChannel, CardProcess},
    protocol::{CardReply, CardRequest, CardSelection},
};

/// The delay before the first reopening. Each later one is twice as long, up to [`REOPEN_DELAY_MAX`].
const FIRST_REOPEN_DELAY: Duration = Duration::from_secs(1);
const REOPEN_DELAY_MAX: Duration = Duration::from_secs(32);
/// Earlier reopenings no longer count once a card has been in service this long.
const FORGET_AFTER: Duration = Duration::from_hours(1);
/// The thread that closes an idle card notices within this time that its process has ended.
const IDLE_CHECK_INTERVAL_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct GpuOptions {
    pub(crate) driving: GpuDrivingArgs,
    pub(crate) drill: Option<MachineFault>,
    /// `None` stands for all cores.
    pub(crate) threads: Option<NonZeroUsize>,
    /// Whether a card that fails is opened again. A command that measures a card reports the failure instead.
    pub(crate) reopens: bool,
    /// Whether the worker was started with `--gpu`. Its card may come later.
    pub(crate) was_given_gpu: bool,
    /// The time without work after which a card is closed. `None` keeps it open.
    pub(crate) idle_max: Option<Duration>,
    /// `None` if the variants are timed anew.
    pub(crate) records: Option<&'static CardRecords>,
}

#[derive(Debug)]
pub(crate) struct GpuSlot {
    pub(super) adapter: ListedAdapter,
    options: GpuOptions,
    /// It is never locked while the card's process is waited for.
    state: Mutex<SlotState>,
    /// Locked while the main channel is in use.
    preparing: Mutex<()>,
    /// Tells that the card is no longer released.
    reclaimed: Condvar,
    changes: watch::Sender<()>,
}

#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is set by an event of its own")]
struct SlotState {
    process: Option<Arc<CardProcess>>,
    failed_process: Option<Arc<CardProcess>>,
    /// The processes that only running tasks keep alive.
    retired_processes: Vec<Weak<CardProcess>>,
    /// The families that have passed their tests in `process`.
    admitted: BTreeMap<KernelFamily, Variant>,
    /// The fastest first. Empty until they are timed, unless they are recorded.
    variants: Vec<Variant>,
    failures: FailureMemory,
    serves_since: Option<Instant>,
    /// Whether the slot has ever been in service, and so may have computed a task.
    has_served: bool,
    reopenings: Reopenings,
    is_wrong: bool,
    /// Whether a quarantine has ended the last process.
    is_stale: bool,
    /// While this is set, no process starts.
    is_released: bool,
    /// Whether the slot has left its pool. It then stays released.
    is_dismissed: bool,
}

/// The number of recent attempts to reopen a card.
#[derive(Debug, Default)]
struct Reopenings(u32);

impl Reopenings {
    /// Counts a failure after the card has `served` so long, and returns the delay before reopening it.
    fn delay_after(&mut self, served: Duration) -> Duration {
        let earlier = if served < FORGET_AFTER { self.0 } else { 0 };
        self.0 = earlier.saturating_add(1);
        REOPEN_DELAY_MAX.min(FIRST_REOPEN_DELAY * 2_u32.saturating_pow(earlier))
    }
}

/// A process in which a family has passed its tests.
#[derive(Debug)]
pub(crate) struct AdmittedKernels {
    process: Arc<CardProcess>,
    pub(crate) variant: Variant,
}

impl AdmittedKernels {
    pub(crate) fn channel(&self, family: KernelFamily) -> CardChannel {
        self.process.channel(CardWork::Tasks(family))
    }
}

impl SlotState {
    fn admitted(&self, family: KernelFamily) -> Option<AdmittedKernels> {
        Some(AdmittedKernels { process: self.process.clone()?, variant: *self.admitted.get(&family)? })
    }

    fn bars(&self, work: &CardWork) -> bool {
        self.failures.bar(work, Instant::now()).is_some()
    }

    fn runs(&self, process: &CardProcess) -> bool {
        self.process.as_deref().is_some_and(|own| std::ptr::eq(own, process))
    }

    fn take_process(&mut self) -> Option<Arc<CardProcess>> {
        self.admitted.clear();
        self.process.take()
    }

    /// Gives later tasks a new process. Running tasks keep this one, which ends with the last of them.
    fn retire_process(&mut self) {
        let retired = self.take_process();
        self.retired_processes.retain(|process| process.strong_count() > 0);
        self.retired_processes.extend(retired.as_ref().map(Arc::downgrade));
    }

    /// Returns what must succeed next before the family is admitted, or `None` if all its variants are barred.
    fn next_preparation(&self, family: KernelFamily, offered: &[Variant]) -> Option<CardWork> {
        if self.variants.is_empty() && !self.bars(&CardWork::Ranking) {
            return Some(CardWork::Ranking);
        }
        let unranked = Variant::ALL.iter().filter(|variant| offered.contains(variant));
        let mut admissions =
            self.variants.iter().chain(unranked).map(|variant| CardWork::Admission(family, *variant));
        admissions.find(|work| !self.bars(work))
    }
}

impl GpuSlot {
    pub(crate) fn new(adapter: ListedAdapter, options: GpuOptions, changes: watch::Sender<()>) -> Arc<Self> {
        let recorded = options.records.map(|records| records.variants(&adapter.record_name()));
        let offered =
            |name: &String| adapter.variants.iter().copied().find(|variant| variant.to_string() == *name);
        let variants: Vec<_> = recorded.iter().flatten().filter_map(offered).collect();
        let state = SlotState { variants, ..SlotState::default() };
        Arc::new(Self {
            adapter,
            options,
            state: Mutex::new(state),
            preparing: Mutex::default(),
            reclaimed: Condvar::new(),
            changes,
        })
    }

    fn state(&self) -> MutexGuard<'_, SlotState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_wrong(&self) -> bool {
        self.state().is_wrong
    }

    pub(super) fn has_served(&self) -> bool {
        self.state().has_served
    }

    pub(super) fn is_open(&self) -> bool {
        self.state().process.is_some()
    }

    /// Returns `None` if the card is out of service.
    pub(super) fn serving(&self) -> Option<ServingCard> {
        self.state().serves_since.map(|_| ServingCard {
            unit: self.adapter.identity.unit,
            device: self.adapter.model_name.clone(),
            is_hardware: self.adapter.is_hardware,
        })
    }

    /// Returns the variants of a family that are barred, each with its failure.
    pub(crate) fn refusals(&self, family: KernelFamily) -> Vec<(Variant, CardFailure)> {
        let state = self.state();
        let refusal = |variant: &Variant| {
            Some((
                *variant,
                state.failures.bar(&CardWork::Admission(family, *variant), Instant::now())?.clone(),
            ))
        };
        self.adapter.variants.iter().filter_map(refusal).collect()
    }

    /// Takes the card into service if one family passes its tests, and returns that family's variant. The families
    /// `at_once` are tested in any case, and the others at their first task. It waits while the card is released.
    pub(super) fn open(self: &Arc<Self>, at_once: &[KernelFamily]) -> Result<Variant, CardFailure> {
        loop {
            drop(self.reclaimed.wait_while(self.state(), |state| state.is_released && !state.is_dismissed));
            match self.enter_service(at_once) {
                Err(failure) if failure.cause == FailureCause::Released && !self.state().is_dismissed => {}
                opened => return opened,
            }
        }
    }

    fn enter_service(self: &Arc<Self>, at_once: &[KernelFamily]) -> Result<Variant, CardFailure> {
        let mut passed = None;
        for family in at_once.iter().copied().chain(KernelFamily::ALL) {
            if passed.is_none() || at_once.contains(&family) {
                passed = passed.or(self.admit(family)?.map(|kernels| kernels.variant));
            }
        }
        let Some(variant) = passed else {
            let refusals = KernelFamily::ALL.into_iter().flat_map(|family| self.refusals(family));
            let worst = refusals
                .map(|(_, failure)| failure)
                .min_by_key(|failure| failure.cause != FailureCause::WrongAnswer);
            let failure = worst.unwrap_or_else(|| self.unavailable("has passed none of its tests"));
            self.state().is_wrong |= failure.cause == FailureCause::WrongAnswer;
            return Err(failure);
        };
        let mut state = self.state();
        state.serves_since = (!state.is_wrong).then(Instant::now);
        state.has_served = true;
        self.changes.send_replace(());
        Ok(variant)
    }

    /// Runs the family's known-answer tests unless it has passed them. Returns `None` if no variant passes.
    pub(crate) fn admit(
        self: &Arc<Self>,
        family: KernelFamily,
    ) -> Result<Option<AdmittedKernels>, CardFailure> {
        if let Some(kernels) = self.state().admitted(family) {
            return Ok(Some(kernels));
        }
        let _preparing = self.preparing.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            let state = self.state();
            if let Some(kernels) = state.admitted(family) {
                return Ok(Some(kernels));
            }
            let next = state.next_preparation(family, &self.adapter.variants).filter(|_| !state.is_wrong);
            drop(state);
            let Some(work) = next else { return Ok(None) };
            let Err(failure) = self.prepare(&work) else { continue };
            let mut state = self.state();
            // Only timing the variants again shows whether this one alone does not open.
            if failure.cause == FailureCause::Unavailable {
                state.variants.clear();
            }
            if !state.bars(&work) {
                return Err(failure);
            }
        }
    }

    fn prepare(self: &Arc<Self>, work: &CardWork) -> Result<(), CardFailure> {
        let process = self.process()?;
        let channel = process.main_channel(Some(work.clone()));
        let CardWork::Admission(family, variant) = *work else {
            let CardReply::Variants(variants) = channel.ask(&CardRequest::RankVariants)? else {
                return Err(channel.unexpected());
            };
            if let Some(records) = self.options.records {
                records.set_variants(
                    &self.adapter.record_name(),
                    variants.iter().map(Variant::to_string).collect(),
                );
            }
            self.state().variants = variants;
            return Ok(());
        };
        let CardReply::Done = channel.ask(&CardRequest::Admit(family, variant))? else {
            return Err(channel.unexpected());
        };
        let device = &self.adapter.device_name;
        debug!(device, "{work} passed their known-answer tests");
        let mut state = self.state();
        state.failures.acquit(work);
        if state.runs(&process) {
            state.admitted.insert(family, variant);
            if std::mem::take(&mut state.is_stale) {
                info!(device, "a GPU has compiled its kernels anew: its known-answer tests passed");
            }
        }
        Ok(())
    }

    /// Returns the card's process, which it starts if there is none.
    fn process(self: &Arc<Self>) -> Result<Arc<CardProcess>, CardFailure> {
        let mut state = self.state();
        if let Some(process) = &state.process {
            return Ok(Arc::clone(process));
        }
        if state.is_released {
            return Err(CardFailure::released(&self.adapter.device_name));
        }
        if state.failed_process.as_ref().is_some_and(|failed| !failed.is_reaped()) {
            return Err(self.unavailable(
                "is held by its last process, which is stuck in the kernel; check the system log",
            ));
        }
        let slot = Arc::downgrade(self);
        let on_failure =
            move |process: &CardProcess, failure: &CardFailure, unfinished: &[UnfinishedWork]| {
                if let Some(slot) = slot.upgrade() {
                    slot.note_failure(process, failure, unfinished);
                }
            };
        let process =
            CardProcess::start(&self.adapter.device_name, self.options.driving, Box::new(on_failure))?;
        state.process = Some(Arc::clone(&process));
        drop(state);
        self.close_when_idle(&process);
        let selection = CardSelection {
            adapter: self.adapter.clone(),
            threads: self.options.threads,
            flips_bits: self.options.drill == Some(MachineFault::GpuBitFlip),
        };
        process.main_channel(None).ask(&CardRequest::Select(selection.into()))?;
        Ok(process)
    }

    fn close_when_idle(self: &Arc<Self>, process: &Arc<CardProcess>) {
        let Some(idle_max) = self.options.idle_max else { return };
        let slot = Arc::downgrade(self);
        let process = Arc::downgrade(process);
        let check = move || slot.upgrade()?.close_if_idle(&*process.upgrade()?, idle_max);
        let watch = move || {
            while let Some(left) = check() {
                thread::sleep(left.min(IDLE_CHECK_INTERVAL_MAX));
            }
        };
        // Without the thread, the card only stays open.
        let _ = thread::Builder::new().name("card-idle".to_owned()).spawn(watch);
    }

    /// Returns the time after which to ask again, or `None` if `process` is not the card's any more.
    fn close_if_idle(&self, process: &CardProcess, idle_max: Duration) -> Option<Duration> {
        let left = idle_max.saturating_sub(process.idle_time());
        let mut state = self.state();
        if !state.runs(process) {
            return None;
        }
        if !left.is_zero() {
            return Some(left);
        }
        state.retire_process();
        drop(state);
        info!(device = self.adapter.device_name, "a GPU is idle, and is closed until it has work");
        None
    }

    fn unavailable(&self, predicate: &str) -> CardFailure {
        CardFailure {
            cause: FailureCause::Unavailable,
            message: format!("{} {predicate}", self.adapter.device_name),
        }
    }

    /// Returns a channel and the variant for `work`, or `None` if it is left to the cores.
    pub(super) fn channel_for(
        self: &Arc<Self>,
        family: KernelFamily,
        work: &CardWork,
    ) -> Option<(CardChannel, Variant)> {
        if self.serving().is_none() || self.state().bars(work) {
            return None;
        }
        match self.admit(family) {
            Ok(Some(kernels)) => return Some((kernels.process.channel(work.clone()), kernels.variant)),
            Ok(None) if self.options.reopens => {}
            Ok(None) => {
                self.leave_service(&self.unavailable(&format!("has no working kernels for {family}")));
            }
            Err(failure) if failure.cause == FailureCause::Released => {}
            Err(failure) => self.leave_service(&failure),
        }
        None
    }

    pub(super) fn note_success(&self, work: &CardWork) {
        self.state().failures.acquit(work);
    }

    fn note_failure(
        self: &Arc<Self>,
        process: &CardProcess,
        failure: &CardFailure,
        unfinished: &[UnfinishedWork],
    ) {
        if failure.cause == FailureCause::Released {
            return;
        }
        let mut state = self.state();
        let barred = state.failures.blame(failure, unfinished, Instant::now());
        if state.runs(process) {
            state.failed_process = state.take_process();
        }
        drop(state);
        for work in &barred {
            warn!(error = %failure, "a GPU has failed on {work}, and goes on without that work");
        }
        // The card itself is sound then, and its next task starts a new process.
        let is_contained =
            |work: &CardWork| work.is_preparation() || failure.cause == FailureCause::SlowCompiler;
        if !barred.iter().any(is_contained) {
            self.leave_service(failure);
        }
    }

    pub(super) fn leave_service(self: &Arc<Self>, failure: &CardFailure) {
        let mut state = self.state();
        state.is_wrong |= failure.cause == FailureCause::WrongResult;
        let since = state.serves_since.take();
        drop(state);
        self.changes.send_replace(());
        let Some(since) = since else { return };
        if let Some(again_in) = self.reopen_later(failure, since.elapsed()) {
            warn!(error = %failure, %again_in, "a GPU leaves service; it will be opened and tested again");
        } else {
            warn!(error = %failure, "a GPU leaves service until the worker is started again");
        }
    }

    /// Returns the delay before the first attempt, or `None` if the card stays out of service.
    pub(super) fn reopen_later(
        self: &Arc<Self>,
        failure: &CardFailure,
        served: Duration,
    ) -> Option<humantime::Duration> {
        if self.is_wrong() || !self.options.reopens {
            return None;
        }
        let delay = self.state().reopenings.delay_after(served);
        let slot = Arc::downgrade(self);
        let failure = failure.clone();
        thread::Builder::new()
            .name("reopening".to_owned())
            .spawn(move || Self::reopen(&slot, delay, failure))
            .ok()?;
        Some(delay.into())
    }

    /// Tries until the card is in service or proves wrong. A failure that repeats itself is logged once.
    fn reopen(slot: &Weak<Self>, mut delay: Duration, mut logged: CardFailure) {
        loop {
            thread::sleep(delay);
            let Some(slot) = slot.upgrade() else { return };
            match slot.open(&[]) {
                Ok(kernels) => {
                    let device = &slot.adapter.device_name;
                    // A log that shows only warnings, as a peer's does, has said that the card left.
                    return warn!(device, %kernels, "a GPU is in service again: its known-answer tests passed");
                }
                Err(_) if slot.state().is_dismissed => return,
                Err(error) if slot.is_wrong() => {
                    return warn!(%error, "a GPU stays out of service until the worker is started again");
                }
                Err(error) if error == logged => {}
                Err(error) => {
                    warn!(%error, "a GPU cannot return to service yet; the worker keeps trying");
                    logged = error;
                }
            }
            delay = slot.state().reopenings.delay_after(Duration::ZERO);
        }
    }

    /// Gives later tasks a new process, which compiles its kernels anew. Running tasks keep the old one.
    pub(super) fn mark_stale(&self) {
        let mut state = self.state();
        state.is_stale = true;
        state.retire_process();
    }

    /// Ends the card's processes, and starts none before [`GpuSlot::reclaim`].
    pub(super) fn release(&self) {
        let mut state = self.state();
        state.is_released = true;
        state.retire_process();
        state.retired_processes.iter().filter_map(Weak::upgrade).for_each(|process| process.release());
    }

    /// Ends the card's processes for good.
    pub(super) fn dismiss(&self) {
        self.release();
        self.state().is_dismissed = true;
        self.reclaimed.notify_all();
        self.changes.send_replace(());
    }

    /// Returns whether a process has the card open.
    pub(super) fn has_process(&self) -> bool {
        let state = self.state();
        let mut retired = state.retired_processes.iter().filter_map(Weak::upgrade);
        state.process.is_some() || retired.any(|process| !process.is_reaped())
    }

    pub(super) fn reclaim(&self) {
        self.state().is_released = false;
        self.reclaimed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the delays in seconds for a card that is lost after each of these times of service.
    fn delays<const COUNT: usize>(served_minutes: [u64; COUNT]) -> [u64; COUNT] {
        let mut reopenings = Reopenings::default();
        served_minutes.map(|minutes| reopenings.delay_after(Duration::from_mins(minutes)).as_secs())
    }

    #[test]
    fn a_lost_gpu_is_reopened_with_backoff_however_often_it_fails() {
        assert_eq!(delays([59; 7]), [1, 2, 4, 8, 16, 32, 32]);
        assert_eq!(delays([0; 100])[99], 32);
    }

    #[test]
    fn reopenings_are_forgotten_after_an_hour_of_service() {
        assert_eq!(delays([0, 0, 0, 0, 0, 60, 0]), [1, 2, 4, 8, 16, 1, 2]);
    }
}
