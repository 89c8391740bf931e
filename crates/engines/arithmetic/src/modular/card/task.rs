//! Foresees the powers of a task, so that a card computes them together, and answers the task's evaluation from the results.
//!
//! An evaluation waits for each power before it goes on. So a *dry run* first evaluates the task's points, and ends each at its
//! first long power, which it notes. That power gets no value, so nothing that the dry run computes can be wrong. The noted
//! powers of consecutive positions form a *window*. The real evaluation then finds a result by its base, exponent and
//! modulus. If it misses one, it has the next window foreseen, or else sends that power to the card alone.
//!
//! Trial division is most of the host's work for a candidate, so the real evaluation takes its results from the dry run too.

use std::{
    collections::HashMap,
    fmt::Debug,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use rug::{Integer, integer::Order};
use wire::domain::Engine;

use super::{
    super::{DivisorSearch, Power, PowerEngine},
    chain::{CardChain, suits_card},
    queue::{CardDemand, ChainQueue, ChainTicket},
};
use crate::control::{Cancelled, Control};

/// A window ends after this many powers, or after powers with this many bits of moduli and marks.
const WINDOW_POWERS_MAX: usize = 4096;
const WINDOW_BITS_MAX: u64 = 1 << 27;
/// A window also ends after this time, since long powers may be rare in a task.
const WINDOW_TIME_MAX: Duration = Duration::from_secs(10);
/// A dry run goes on past a power with a shorter modulus or exponent than these.
const PASSED_MODULUS_BITS: u32 = 256;
const PASSED_EXPONENT_BITS: u32 = 64;
/// How often a waiting thread reports progress, and looks for a cancellation.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A task whose powers can be foreseen. Its positions count from 0.
pub trait PowerSource: Debug + Send + Sync {
    fn positions(&self) -> u128;

    /// Evaluates the points from position `first` on with the control of `run`, until the run is full. Returns the first
    /// position that it has not begun. `task` is the control of the real evaluation.
    fn dry_run(&self, first: u128, run: &DryRun, task: &Control) -> u128;
}

/// Chooses the card for a task.
pub trait QueueChoice: Debug + Send + Sync {
    /// Returns `None` if there is no card now. It may wait for one if the modulus is very long.
    fn queue(&self, modulus_bits: u32) -> Option<Arc<ChainQueue>>;
}

impl QueueChoice for Arc<ChainQueue> {
    fn queue(&self, _modulus_bits: u32) -> Option<Arc<ChainQueue>> {
        Some(Arc::clone(self))
    }
}

/// A power, with the number of its residues that are wanted.
type PowerRequest = (Power, u32);

/// The digest of a number and of the depth of its trial division.
type DivisionName = [u8; 32];

fn division_name(number: &Integer, depth: u32) -> DivisionName {
    blake3::Hasher::new().update(&depth.to_le_bytes()).update(&number.to_digits(Order::Lsf)).finalize().into()
}

/// An evaluation that ends each point at its first long power.
#[derive(Debug)]
pub struct DryRun {
    control: Control,
    notes: Arc<PowerNotes>,
    started: Instant,
}

#[derive(Debug, Default)]
struct PowerNotes(Mutex<NotedPowers>);

#[derive(Debug, Default)]
struct NotedPowers {
    requests: Vec<PowerRequest>,
    bits: u64,
    /// Whether each division has found a divisor.
    divisions: Vec<(DivisionName, bool)>,
}

impl PowerNotes {
    fn noted(&self) -> MutexGuard<'_, NotedPowers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PowerEngine for PowerNotes {
    fn residues(&self, power: &Power, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled> {
        let bits = power.modulus.significant_bits();
        if bits < PASSED_MODULUS_BITS || power.exponent.significant_bits() < PASSED_EXPONENT_BITS {
            return power.residues_on_cpu(pieces, control);
        }
        if suits_card(power, pieces, control) {
            let mut noted = self.noted();
            noted.bits += u64::from(bits) * u64::from(pieces) + u64::from(power.exponent.significant_bits());
            noted.requests.push((power.clone(), pieces));
        }
        Err(Cancelled)
    }

    fn divide_once(
        &self,
        number: &Integer,
        depth: u32,
        search: DivisorSearch<'_>,
    ) -> Result<bool, Cancelled> {
        search()
            .inspect(|has_divisor| self.noted().divisions.push((division_name(number, depth), *has_divisor)))
    }
}

impl DryRun {
    /// The run shares the cancellation of `task`, and has none of its checkpoints.
    #[must_use]
    pub fn beside(task: &Control) -> Self {
        let control = task.aside_with_thresholds();
        let notes = Arc::<PowerNotes>::default();
        control.set_power_engine(Arc::<PowerNotes>::clone(&notes));
        Self { control, notes, started: Instant::now() }
    }

    /// With this control, a point ends at its first long power as if it were cancelled. The control itself is not.
    #[must_use]
    pub fn control(&self) -> &Control {
        &self.control
    }

    /// Returns whether the window is full, or the task is cancelled.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let noted = self.notes.noted();
        noted.requests.len() >= WINDOW_POWERS_MAX
            || noted.bits >= WINDOW_BITS_MAX
            || self.started.elapsed() >= WINDOW_TIME_MAX
            || self.control.check().is_err()
    }
}

#[derive(Debug)]
struct ForeseenPower {
    ticket: Arc<ChainTicket>,
    /// The position after its window.
    window_end: u128,
    is_asked: AtomicBool,
    /// Kept after the first use, since a point may be evaluated twice.
    residues: OnceLock<Vec<Integer>>,
}

#[derive(Debug, Default)]
struct Foresight {
    powers: HashMap<PowerRequest, Arc<ForeseenPower>>,
    /// The result of each trial division, and the position after its window.
    divisions: HashMap<DivisionName, (bool, u128)>,
    /// The real evaluation has finished the positions before this.
    reached: u128,
    /// The position after the last window.
    end: u128,
    is_running: bool,
}

/// Gives the long powers of one task to a card.
#[derive(Debug)]
pub struct TaskPowers {
    cards: Box<dyn QueueChoice>,
    demand: CardDemand,
    source: Box<dyn PowerSource>,
    foresight: Mutex<Foresight>,
}

impl TaskPowers {
    /// Makes the computation of `control`, which has not begun, send its long powers to one of `cards`.
    pub fn attach(
        cards: Box<dyn QueueChoice>,
        demand: CardDemand,
        source: Box<dyn PowerSource>,
        control: &Control,
    ) -> Arc<Self> {
        let powers = Arc::new(Self { cards, demand, source, foresight: Mutex::default() });
        control.set_power_engine(Arc::<Self>::clone(&powers));
        powers
    }

    fn foresight(&self) -> MutexGuard<'_, Foresight> {
        self.foresight.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends the powers of the next window to the card, unless many foreseen ones have not been asked for yet.
    pub fn foresee(&self, control: &Control) {
        let Some(queue) = self.cards.queue(0) else { return };
        let mut foresight = self.foresight();
        let first = foresight.end.max(foresight.reached);
        let is_unasked = |power: &&Arc<ForeseenPower>| !power.is_asked.load(Ordering::Relaxed);
        let unasked = foresight.powers.values().filter(is_unasked).count();
        if foresight.is_running || first >= self.source.positions() || 2 * unasked > foresight.powers.len() {
            return;
        }
        foresight.is_running = true;
        // The lock is not held meanwhile, since a rayon thread may take up another point of the task while it waits.
        drop(foresight);
        let _gathering = queue.gather();
        let run = DryRun::beside(control);
        let window_end = self.source.dry_run(first, &run, control);
        let NotedPowers { mut requests, divisions, .. } = std::mem::take(&mut *run.notes.noted());

        let mut foresight = self.foresight();
        foresight
            .divisions
            .extend(divisions.into_iter().map(|(name, has_divisor)| (name, (has_divisor, window_end))));
        requests.dedup();
        requests.retain(|request| !foresight.powers.contains_key(request));
        let chains =
            requests.iter().map(|(power, pieces)| CardChain::new(power.clone(), *pieces, control)).collect();
        for (request, ticket) in requests.into_iter().zip(queue.submit(chains, self.demand)) {
            let power =
                ForeseenPower { ticket, window_end, is_asked: false.into(), residues: OnceLock::new() };
            foresight.powers.insert(request, Arc::new(power));
        }
        foresight.end = window_end;
        foresight.is_running = false;
    }

    /// Returns the length of all foreseen exponents together.
    pub fn foreseen_bits(&self) -> u64 {
        self.foresight().powers.values().map(|power| u64::from(power.ticket.total_bits)).sum()
    }

    /// Reports the progress of the first window, and returns whether the card is still at it.
    pub fn is_pending(&self, control: &Control) -> bool {
        let foresight = self.foresight();
        let tickets = || foresight.powers.values().map(|power| &power.ticket);
        let done: u128 = tickets().map(|ticket| u128::from(ticket.done_bits())).sum();
        let total: u128 = tickets().map(|ticket| u128::from(ticket.total_bits)).sum();
        // The task may have further powers, so the first ones never complete it.
        let window_permille = foresight.end.saturating_mul(900) / self.source.positions().max(1);
        control.set_permille(u16::try_from(window_permille * done / total.max(1)).unwrap_or(0));
        tickets().any(|ticket| !ticket.wait(Duration::ZERO))
    }

    fn find(&self, request: &PowerRequest) -> Option<Arc<ForeseenPower>> {
        self.foresight().powers.get(request).cloned()
    }

    /// Waits for a chain, and computes what the card has left of it.
    fn collect(
        ticket: &ChainTicket,
        request: &PowerRequest,
        control: &Control,
    ) -> Result<Vec<Integer>, Cancelled> {
        while !ticket.wait(POLL_INTERVAL) {
            control.check()?;
            control.set_step_progress(ticket.done_bits().into(), ticket.total_bits.into());
        }
        let Some(mut chain) = ticket.take() else { return on_cpu(&request.0, request.1, control) };
        let residues = chain.finish(control)?;
        control.count_work(Engine::Gpu, chain.card_work);
        control.count_work(Engine::Cpu, chain.host_work);
        for _ in 0..chain.control.failed_checks() {
            control.count_failed_check();
        }
        Ok(residues)
    }
}

fn on_cpu(power: &Power, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled> {
    control.count_host_products(power.exponent.significant_bits(), &power.modulus);
    power.residues_on_cpu(pieces, control)
}

impl PowerEngine for TaskPowers {
    fn residues(&self, power: &Power, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled> {
        let queue =
            suits_card(power, pieces, control).then(|| self.cards.queue(power.modulus.significant_bits()));
        let Some(queue) = queue.flatten() else { return on_cpu(power, pieces, control) };
        let request = (power.clone(), pieces);
        let foreseen = self.find(&request).or_else(|| {
            self.foresee(control);
            self.find(&request)
        });
        let Some(foreseen) = foreseen else {
            let tickets = queue.submit(vec![CardChain::new(power.clone(), pieces, control)], self.demand);
            return Self::collect(&tickets[0], &request, control);
        };
        foreseen.is_asked.store(true, Ordering::Relaxed);
        if let Some(residues) = foreseen.residues.get() {
            return Ok(residues.clone());
        }
        let residues = Self::collect(&foreseen.ticket, &request, control)?;
        Ok(foreseen.residues.get_or_init(|| residues).clone())
    }

    fn reach(&self, position: u128) {
        let mut foresight = self.foresight();
        foresight.reached = position;
        foresight.powers.retain(|_, power| power.window_end > position);
        foresight.divisions.retain(|_, (_, window_end)| *window_end > position);
    }

    fn divide_once(
        &self,
        number: &Integer,
        depth: u32,
        search: DivisorSearch<'_>,
    ) -> Result<bool, Cancelled> {
        let name = division_name(number, depth);
        let known = self.foresight().divisions.get(&name).map(|(has_divisor, _)| *has_divisor);
        known.map_or_else(search, Ok)
    }
}
