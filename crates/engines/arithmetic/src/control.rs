//! Connects a running computation to its caller. Through a [`Control`], the caller cancels the computation,
//! reads its progress and phase timings, and learns of hardware faults.

use std::{
    any::Any,
    ops::Range,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicU16, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use job::pieces::PieceSource;
use rug::Integer;
use wire::{domain::Engine, unit::Unit};

use crate::{
    card::{CardError, CardWorkspace, LongCard, product_work},
    checkpoint::Checkpoints,
    thresholds::Thresholds,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the computation was cancelled")]
pub struct Cancelled;

/// The kind of operation whose result is checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Site {
    /// A leaf of a binary splitting or of a product tree.
    Leaf,
    /// The merge of two adjacent subtrees.
    Merge,
    Division,
    Root,
    /// Any other big-integer product, sum or shift.
    Arithmetic,
    RadixConversion,
    /// A piece of a power modulo a long number.
    ModularPower,
}

impl Site {
    /// The sites in a computation of digits.
    pub const ALL: [Self; 6] =
        [Self::Leaf, Self::Merge, Self::Division, Self::Root, Self::Arithmetic, Self::RadixConversion];

    pub fn name(self) -> &'static str {
        match self {
            Self::Leaf => "leaf of a product tree",
            Self::Merge => "merge of two subtrees",
            Self::Division => "division",
            Self::Root => "root",
            Self::Arithmetic => "arithmetic",
            Self::RadixConversion => "radix conversion",
            Self::ModularPower => "modular power",
        }
    }
}

/// A result failed its check twice, so this machine's CPU or memory is faulty, overclocked or
/// overheated.
///
/// The caller must not give this machine any further work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this machine computes wrongly: the result of a {} failed its check{}, and so did its \
     retry; take the machine out of service and test its memory and CPU",
    site.name(),
    prime.map_or_default(|prime| format!(" modulo the prime {prime}"))
)]
pub struct HardwareFault {
    pub site: Site,
    /// `None` if the check uses no prime.
    pub prime: Option<u64>,
}

/// Why a checked computation ended early.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Interrupted {
    #[error(transparent)]
    Cancelled(#[from] Cancelled),
    #[error(transparent)]
    Hardware(#[from] HardwareFault),
    #[error(transparent)]
    NumberTooLong(#[from] wire::memory::NumberTooLong),
    #[error("the card has failed, and the numbers on it are lost")]
    CardLost,
}

/// The card of a computation.
#[derive(Debug)]
pub struct AttachedCard {
    pub workspace: CardWorkspace,
    /// Chooses the prime modulo which the card's results are checked.
    pub seed: [u8; 32],
}

/// Injects a fault: flips one bit of a result before the result is checked, as faulty hardware would.
///
/// Tests and operators use a drill to confirm that each check in the engine detects a fault. If
/// `checks_enabled` is false, the fault reaches the vote or an audit. A default [`Control`] has no drill.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FaultDrill {
    pub site: Site,
    /// The index, from 0, of the result to corrupt among those at `site`.
    pub result_index: u64,
    /// The index of the bit to flip, from the least significant bit and modulo the result's bit length.
    pub bit: u64,
    /// Whether the retry is corrupted too.
    pub repeats: bool,
    /// Whether the engine's own residue checks run.
    pub checks_enabled: bool,
}

/// A handle shared by a computation and its caller. Clones refer to the same state.
#[derive(Debug, Clone, Default)]
pub struct Control(Arc<ControlState>);

#[derive(Debug, Default)]
struct ControlState {
    ending: Arc<Ending>,
    has_low_thresholds: AtomicBool,
    has_slip: AtomicBool,
    permille: AtomicU16,
    /// The progress without that of the running steps.
    finished_permille: AtomicU16,
    /// The share of the whole computation that one long step stands for.
    step_permille: AtomicU16,
    /// The shares of the whole computation before and after the current part, in thousandths.
    permille_around: [AtomicU16; 2],
    phases: Mutex<Vec<Phase>>,
    whereabouts: Mutex<Whereabouts>,
    drill: Option<FaultDrill>,
    /// The number of results so far at the drill's site.
    site_results: AtomicU64,
    failed_checks: AtomicU64,
    checkpoints: OnceLock<Checkpoints>,
    card: OnceLock<AttachedCard>,
    is_card_abandoned: AtomicBool,
    card_work: AtomicU64,
    host_work: AtomicU64,
    extension: OnceLock<Box<dyn Any + Send + Sync>>,
    pieces: OnceLock<Arc<dyn PieceSource>>,
    power_hooks: PowerHooks,
}

#[derive(Debug, Default)]
struct Ending {
    is_cancelled: AtomicBool,
    fault: OnceLock<HardwareFault>,
}

/// [`crate::modular`] defines the types of these hooks, and sets them.
#[derive(Debug, Default)]
pub(crate) struct PowerHooks {
    pub(crate) engine: OnceLock<Box<dyn Any + Send + Sync>>,
    pub(crate) oracle: OnceLock<Box<dyn Any + Send + Sync>>,
}

/// A named part of a computation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Phase {
    pub name: &'static str,
    /// Wall-clock time.
    pub elapsed: Duration,
}

/// Where a computation is, for display.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Whereabouts {
    /// A card, or [`Unit::Cpu`]. `None` unless the caller had the choice.
    pub unit: Option<Unit>,
    /// The phase that began last.
    pub phase: Option<&'static str>,
}

impl Control {
    pub fn with_drill(drill: FaultDrill) -> Self {
        Self(Arc::new(ControlState { drill: Some(drill), ..ControlState::default() }))
    }

    /// Returns the control of a short computation on the side, which shares only the cancellation and the fault with this one.
    #[must_use]
    pub fn aside(&self) -> Self {
        Self(Arc::new(ControlState { ending: Arc::clone(&self.0.ending), ..ControlState::default() }))
    }

    /// Like [`Control::aside`], with the same thresholds.
    pub(crate) fn aside_with_thresholds(&self) -> Self {
        let aside = self.aside();
        aside
            .0
            .has_low_thresholds
            .store(self.0.has_low_thresholds.load(Ordering::Relaxed), Ordering::Relaxed);
        aside
    }

    /// Makes a computation that has not begun treat short numbers as it treats long ones, so that a test reaches
    /// every path with some thousand digits. The outcome is the same.
    pub fn lower_thresholds(&self) {
        self.0.has_low_thresholds.store(true, Ordering::Relaxed);
    }

    #[inline]
    pub fn thresholds(&self) -> &'static Thresholds {
        if self.0.has_low_thresholds.load(Ordering::Relaxed) { &Thresholds::LOW } else { &Thresholds::TUNED }
    }

    /// Plants a fault of the program, for a drill: the rewrite of running sums reads `n + 1` as `n - 1`. That
    /// would make `for n in 1..=10^6: sum(k in 1..=n + 1: k) == (n - 1)*n/2` true, which is false at every n.
    pub fn plant_slip(&self) {
        self.0.has_slip.store(true, Ordering::Relaxed);
    }

    pub fn has_slip(&self) -> bool {
        self.0.has_slip.load(Ordering::Relaxed)
    }

    /// Makes computations that support checkpoints write them and resume from them. Only the first call has
    /// an effect.
    pub fn set_checkpoints(&self, checkpoints: Checkpoints) {
        let _ = self.0.checkpoints.set(checkpoints);
    }

    #[inline]
    pub fn checkpoints(&self) -> Option<&Checkpoints> {
        self.0.checkpoints.get()
    }

    /// Gives the long arithmetic to `card`. `seed` must be random. Only the first call has an effect.
    pub fn set_card(&self, card: Box<dyn LongCard>, seed: [u8; 32]) {
        let _ = self.0.card.set(AttachedCard { workspace: CardWorkspace::new(card), seed });
    }

    #[inline]
    pub fn card(&self) -> Option<&AttachedCard> {
        self.0.card.get().filter(|_| !self.0.is_card_abandoned.load(Ordering::Relaxed))
    }

    /// Runs `work`, which checks its result, and runs it again if that is wrong. Returns `None` if there is no card, if
    /// the work does not fit, or if the card has stopped.
    pub fn on_card<T>(&self, work: impl Fn(&CardWorkspace) -> Result<T, CardError>) -> Option<T> {
        let workspace = &self.card()?.workspace;
        while !workspace.has_stopped() {
            let result = work(workspace);
            let amount = workspace.take_work();
            match result {
                Ok(result) => {
                    self.count_work(Engine::Gpu, amount.max(1));
                    return Some(result);
                }
                Err(CardError::Wrong) => {
                    self.count_failed_check();
                    workspace.report_wrong_result();
                }
                Err(CardError::NoRoom | CardError::Stopped) => break,
            }
        }
        None
    }

    pub fn card_work(&self) -> u64 {
        self.0.card_work.load(Ordering::Relaxed)
    }

    pub fn host_work(&self) -> u64 {
        self.0.host_work.load(Ordering::Relaxed)
    }

    /// Makes the CPU go on without the card and its checkpoints. The caller has discarded all that the card computed
    /// since its work stood at `kept_work`.
    pub fn abandon_card(&self, kept_work: u64) {
        self.0.is_card_abandoned.store(true, Ordering::Relaxed);
        self.0.card_work.store(kept_work, Ordering::Relaxed);
    }

    /// Counts a product of `limbs` limbs that the CPU has computed beside a card.
    pub(crate) fn count_host_product(&self, limbs: usize) {
        if self.0.card.get().is_some() {
            self.count_work(Engine::Cpu, product_work(64 * limbs as u64));
        }
    }

    /// Counts work that `engine` did for a task that has a card. Both engines count in one unit, which the task chooses.
    pub fn count_work(&self, engine: Engine, amount: u64) {
        let total = match engine {
            Engine::Cpu => &self.0.host_work,
            Engine::Gpu => &self.0.card_work,
        };
        total.fetch_add(amount, Ordering::Relaxed);
    }

    /// The card's share of the counted work in thousandths, rounded down. `None` if no work of a card was counted.
    pub fn card_share_permille(&self) -> Option<u16> {
        let card = u128::from(self.card_work());
        let host = u128::from(self.host_work());
        (card > 0).then(|| u16::try_from(1000 * card / (card + host)).unwrap_or(1000))
    }

    /// Attaches a value that only one kind of task reads. Only the first call has an effect.
    pub fn set_extension(&self, value: impl Any + Send + Sync) {
        let _ = self.0.extension.set(Box::new(value));
    }

    /// Returns the attached value, if it has this type.
    pub fn extension<T: Any>(&self) -> Option<&T> {
        self.0.extension.get()?.downcast_ref()
    }

    /// Sets the source of the pieces that the task reads. Only the first call has an effect.
    pub fn set_pieces(&self, pieces: Arc<dyn PieceSource>) {
        let _ = self.0.pieces.set(pieces);
    }

    pub fn pieces(&self) -> Option<&dyn PieceSource> {
        self.0.pieces.get().map(|pieces| &**pieces)
    }

    pub(crate) fn power_hooks(&self) -> &PowerHooks {
        &self.0.power_hooks
    }

    /// Asks the computation to stop at its next check.
    pub fn cancel(&self) {
        self.0.ending.is_cancelled.store(true, Ordering::Relaxed);
    }

    /// Cancels the computation because of a fault, in a part that can end only by cancellation.
    pub fn report_fault(&self, fault: HardwareFault) {
        let _ = self.0.ending.fault.set(fault);
        self.cancel();
    }

    /// Returns the fault that has cancelled the computation.
    pub fn fault(&self) -> Option<HardwareFault> {
        self.0.ending.fault.get().copied()
    }

    /// A cancellation point. Computations call it at least every few hundred milliseconds.
    ///
    /// # Errors
    /// [`Cancelled`] once [`Control::cancel`] has been called.
    #[inline]
    pub fn check(&self) -> Result<(), Cancelled> {
        if self.0.ending.is_cancelled.load(Ordering::Relaxed) { Err(Cancelled) } else { Ok(()) }
    }

    /// Reports the progress of the current part in thousandths. Progress never decreases.
    #[inline]
    pub fn set_permille(&self, permille: u16) {
        let permille = self.permille_of_whole(permille);
        self.0.finished_permille.fetch_max(permille, Ordering::Relaxed);
        self.0.permille.fetch_max(permille, Ordering::Relaxed);
    }

    /// Says that the current part has `count` values, each of which may take a long step, such as a modular power.
    pub fn expect_steps(&self, count: u128) {
        let span = self.permille_of_whole(1000) - self.permille_of_whole(0);
        self.0.step_permille.store(span / u16::try_from(count.max(1)).unwrap_or(u16::MAX), Ordering::Relaxed);
    }

    /// Reports the progress within a long step. That never completes the computation, since more steps may follow.
    pub fn set_step_progress(&self, done: u64, total: u64) {
        let within = u64::from(self.0.step_permille.load(Ordering::Relaxed)) * done / total.max(1);
        let permille = u64::from(self.0.finished_permille.load(Ordering::Relaxed)) + within;
        self.0.permille.fetch_max(u16::try_from(permille.min(999)).unwrap_or(0), Ordering::Relaxed);
    }

    #[inline]
    fn permille_of_whole(&self, permille: u16) -> u16 {
        let [before, after] = self.0.permille_around.each_ref().map(|side| side.load(Ordering::Relaxed));
        let span = u32::from(1000_u16.saturating_sub(before + after));
        before + u16::try_from(span * u32::from(permille.min(1000)) / 1000).unwrap_or(0)
    }

    /// Runs `work` as a part that takes these thousandths of the current part. Parts run in sequence.
    pub fn within<T>(&self, permille: Range<u16>, work: impl FnOnce() -> T) -> T {
        let replace = |sides: [u16; 2]| {
            [0, 1].map(|side| self.0.permille_around[side].swap(sides[side], Ordering::Relaxed))
        };
        let outer =
            replace([self.permille_of_whole(permille.start), 1000 - self.permille_of_whole(permille.end)]);
        self.set_permille(0);
        let value = work();
        replace(outer);
        value
    }

    /// The progress in thousandths.
    pub fn permille(&self) -> u16 {
        self.0.permille.load(Ordering::Relaxed)
    }

    /// Runs `work` as a named phase and records its duration. The phases of one computation run in sequence.
    pub fn phase<T>(&self, name: &'static str, work: impl FnOnce() -> T) -> T {
        self.set_whereabouts(Whereabouts { phase: Some(name), ..self.whereabouts() });
        let start = Instant::now();
        let value = work();
        let phase = Phase { name, elapsed: start.elapsed() };
        self.0.phases.lock().unwrap_or_else(PoisonError::into_inner).push(phase);
        value
    }

    pub fn whereabouts(&self) -> Whereabouts {
        *self.0.whereabouts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set_whereabouts(&self, whereabouts: Whereabouts) {
        *self.0.whereabouts.lock().unwrap_or_else(PoisonError::into_inner) = whereabouts;
    }

    /// The phases so far, in order.
    pub fn phases(&self) -> Vec<Phase> {
        self.0.phases.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The number of results that have failed their check, including results whose retry succeeded. If it is
    /// not zero, the hardware should be inspected.
    pub fn failed_checks(&self) -> u64 {
        self.0.failed_checks.load(Ordering::Relaxed)
    }

    /// The number of results so far at the drill's site.
    pub fn drilled_results(&self) -> u64 {
        self.0.site_results.load(Ordering::Relaxed)
    }

    pub fn count_failed_check(&self) {
        self.0.failed_checks.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a result at `site`. Returns the bit to flip if the drill targets this result.
    #[inline]
    pub fn next_drill_bit(&self, site: Site) -> Option<u64> {
        let drill = self.0.drill.as_ref().filter(|drill| drill.site == site)?;
        let number = self.0.site_results.fetch_add(1, Ordering::Relaxed);
        (number == drill.result_index).then_some(drill.bit)
    }

    /// Returns whether the drill disables all checks.
    #[inline]
    pub fn checks_disabled(&self) -> bool {
        self.0.drill.as_ref().is_some_and(|drill| !drill.checks_enabled)
    }

    /// Flips a bit of `result` if the drill requires it. `bit` is the value that [`Control::next_drill_bit`]
    /// returned for this result.
    #[inline]
    pub fn inject_fault(&self, bit: Option<u64>, is_retry: bool, result: &mut Integer) {
        let (Some(bit), Some(drill)) = (bit, &self.0.drill) else { return };
        if !is_retry || drill.repeats {
            flip_bit(bit, result);
        }
    }
}

/// Flips the bit with index `bit` modulo the bit length of `number`, or modulo 2^32 if that is less.
pub(crate) fn flip_bit(bit: u64, number: &mut Integer) {
    let length = (number.significant_digits::<bool>() as u64).clamp(1, 1 << 32);
    let bit_index = u32::try_from(bit % length).unwrap_or(0);
    let is_set = number.get_bit(bit_index);
    number.set_bit(bit_index, !is_set);
}
