//! Merges the chains of all tasks of a worker into batches for one card.
//!
//! One thread serves the queue while it has chains. For each stretch it takes the oldest chain, and all others of its class
//! that fit. So a chain that comes late joins at the next stretch, and classes take turns. A chain that fails its check stays
//! where it was. The second wrong stretch in a short time takes the card out of service. A chain that the card does not
//! finish goes back to its task, which computes the rest.

use std::{
    collections::VecDeque,
    fmt::Debug,
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

use rayon::prelude::*;

use super::{
    super::LongModulus,
    chain::{CardChain, PIECE_BITS, products_work},
    rates::{BatchFacts, BatchPlace, BatchRates},
    stretch::{self, StretchPart},
};
use crate::{
    card::{CardError, CardWorkspace, LongCard},
    parallel::note_helpers,
};

/// A batch waits at most this long for the tasks that are foreseeing their powers.
const GATHERING_MAX: Duration = Duration::from_secs(1);
/// The thread and the card's memory stay this long after the last chain, for the next tasks.
const LINGERING: Duration = Duration::from_secs(1);
/// A wrong stretch is forgiven after this many right ones.
const FORGIVING_STRETCHES: u32 = 16;
/// A shorter run says little about the card's rate.
const TELLING_TIME: Duration = Duration::from_millis(100);
/// The pieces of the samples that time a card. The first only compiles its kernels, and finds the size of a dispatch.
const SAMPLE_PIECES: [u32; 4] = [1, 2, 8, 32];
/// The fastest of this many squarings gives the rate of a core, since other load only slows it.
const CORE_SAMPLES: usize = 4;

/// A card, as its owner lends it to a queue.
pub trait ChainCard: Debug + Send + Sync {
    /// Returns `None` if the card is out of service.
    fn open(&self) -> Option<Box<dyn LongCard>>;

    /// Runs `serve` in a rayon pool of its own, which does the host's part of each batch. Drops it if there is no thread.
    fn spawn(&self, serve: Box<dyn FnOnce() + Send>);

    /// Returns the number of chains that the cores compute at once.
    fn cores(&self) -> u32;

    /// Runs `stretch`, during which the card has work.
    fn while_busy(&self, stretch: &mut dyn FnMut()) {
        stretch();
    }
}

/// Whether a card must compute the powers of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CardDemand {
    /// The card computes every power that suits it, however slowly.
    Forced,
    IfFaster,
}

/// A task's claim to a chain in the queue. Dropping it withdraws the chain.
#[derive(Debug)]
pub(super) struct ChainTicket {
    state: Mutex<TicketState>,
    returned: Condvar,
    done_bits: AtomicU32,
    pub(super) total_bits: u32,
}

#[derive(Debug)]
enum TicketState {
    Queued,
    /// `None` once the chain is taken, or if a panic has lost it.
    Returned(Option<Box<CardChain>>),
}

impl ChainTicket {
    fn state(&self) -> MutexGuard<'_, TicketState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn done_bits(&self) -> u32 {
        self.done_bits.load(Ordering::Relaxed)
    }

    /// Waits at most for `timeout`, and returns whether the chain has left the queue.
    pub(super) fn wait(&self, timeout: Duration) -> bool {
        let waited = self
            .returned
            .wait_timeout_while(self.state(), timeout, |state| matches!(state, TicketState::Queued));
        matches!(*waited.unwrap_or_else(PoisonError::into_inner).0, TicketState::Returned(_))
    }

    pub(super) fn take(&self) -> Option<Box<CardChain>> {
        match &mut *self.state() {
            TicketState::Queued => None,
            TicketState::Returned(chain) => chain.take(),
        }
    }
}

/// A chain in the queue. Dropping it returns the chain to its task, finished or not.
#[derive(Debug)]
struct ChainOrder {
    /// It is `None` only while the order is dropped.
    chain: Option<Box<CardChain>>,
    demand: CardDemand,
    ticket: Weak<ChainTicket>,
}

impl ChainOrder {
    fn chain(&self) -> &CardChain {
        self.chain.as_ref().expect("an order has its chain")
    }

    fn is_wanted(&self) -> bool {
        self.ticket.strong_count() > 0 && self.chain().control.check().is_ok()
    }
}

impl Drop for ChainOrder {
    fn drop(&mut self) {
        let Some(ticket) = self.ticket.upgrade() else { return };
        ticket.done_bits.store(self.chain().done_bits(), Ordering::Relaxed);
        *ticket.state() = TicketState::Returned(self.chain.take().filter(|_| !std::thread::panicking()));
        ticket.returned.notify_all();
    }
}

/// The chains that wait for one card.
#[derive(Debug)]
pub struct ChainQueue {
    card: Box<dyn ChainCard>,
    state: Mutex<QueueState>,
    changed: Condvar,
    rates: Mutex<BatchRates>,
}

#[derive(Debug, Default)]
struct QueueState {
    orders: VecDeque<ChainOrder>,
    /// The number of [`Gathering`]s.
    gatherings: usize,
    is_served: bool,
    /// Whether the card is being opened and timed for later batches. Short chains do not wait for that.
    is_timing: bool,
}

/// Holds the next batch back for a moment, since more chains are about to come.
#[derive(Debug)]
#[must_use]
pub struct Gathering<'q>(&'q ChainQueue);

impl Drop for Gathering<'_> {
    fn drop(&mut self) {
        self.0.state().gatherings -= 1;
        self.0.changed.notify_all();
    }
}

impl ChainQueue {
    #[must_use]
    pub fn new(card: Box<dyn ChainCard>) -> Arc<Self> {
        Arc::new(Self { card, state: Mutex::default(), changed: Condvar::new(), rates: Mutex::default() })
    }

    fn state(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn rates(&self) -> MutexGuard<'_, BatchRates> {
        self.rates.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn gather(&self) -> Gathering<'_> {
        self.state().gatherings += 1;
        Gathering(self)
    }

    /// Adds chains, and returns their tickets.
    pub(super) fn submit(
        self: &Arc<Self>,
        chains: Vec<CardChain>,
        demand: CardDemand,
    ) -> Vec<Arc<ChainTicket>> {
        let mut state = self.state();
        let mut tickets = Vec::new();
        for chain in chains {
            let ticket = Arc::new(ChainTicket {
                state: Mutex::new(TicketState::Queued),
                returned: Condvar::new(),
                done_bits: chain.done_bits().into(),
                total_bits: chain.total_bits(),
            });
            let is_short = u64::from(chain.bits()) < chain.control.thresholds().card_bits;
            let is_queued =
                !(chain.is_finished() || (state.is_timing && is_short && demand == CardDemand::IfFaster));
            let order = ChainOrder { chain: Some(Box::new(chain)), demand, ticket: Arc::downgrade(&ticket) };
            state.orders.extend(is_queued.then_some(order));
            tickets.push(ticket);
        }
        let needs_thread = !state.orders.is_empty() && !std::mem::replace(&mut state.is_served, true);
        drop(state);
        self.changed.notify_all();
        if needs_thread {
            let server =
                QueueServer { queue: Arc::clone(self), workspace: None, right_stretches: 0, has_left: false };
            self.card.spawn(Box::new(move || server.serve()));
        }
        tickets
    }
}

/// The state of the thread that serves a queue.
struct QueueServer {
    queue: Arc<ChainQueue>,
    workspace: Option<CardWorkspace>,
    /// The stretches since the last wrong one.
    right_stretches: u32,
    /// Whether the thread has found the queue empty. Another may be serving it by now.
    has_left: bool,
}

/// Returns all chains to their tasks if the thread does not start, or panics.
impl Drop for QueueServer {
    fn drop(&mut self) {
        if !self.has_left {
            let mut state = self.queue.state();
            state.orders.clear();
            state.is_served = false;
            state.is_timing = false;
        }
    }
}

impl QueueServer {
    fn serve(mut self) {
        while let Some(mut batch) = self.next_batch() {
            if !self.is_for_card(&mut batch) {
                continue;
            }
            let fitting = self.reserve(batch.iter().map(ChainOrder::chain));
            if fitting == 0 {
                continue;
            }
            let later = batch.split_off(fitting);
            self.queue.state().orders.extend(later);
            let mut stays = false;
            Arc::clone(&self.queue).card.while_busy(&mut || stays = self.advance(&mut batch).is_ok());
            if stays {
                batch.retain(|order| !order.chain().is_finished());
                self.queue.state().orders.extend(batch);
            }
        }
    }

    /// Waits for chains, and takes those of the oldest one's class. Returns `None` if none has come.
    fn next_batch(&mut self) -> Option<Vec<ChainOrder>> {
        let queue = &self.queue;
        loop {
            let waited =
                queue.changed.wait_timeout_while(queue.state(), LINGERING, |state| state.orders.is_empty());
            let mut state = waited.unwrap_or_else(PoisonError::into_inner).0;
            if state.orders.is_empty() {
                state.is_served = false;
                self.has_left = true;
                return None;
            }
            let waited = queue.changed.wait_timeout_while(state, GATHERING_MAX, |state| state.gatherings > 0);
            let mut state = waited.unwrap_or_else(PoisonError::into_inner).0;
            state.orders.retain(ChainOrder::is_wanted);
            let Some(class) = state.orders.front().map(|order| order.chain().class()) else { continue };
            let (batch, others) =
                state.orders.drain(..).partition::<Vec<_>, _>(|order| order.chain().class() == class);
            state.orders = others.into();
            return Some(batch);
        }
    }

    /// Decides where a batch runs. If that is on the cores, it may return the chains early.
    fn is_for_card(&mut self, batch: &mut Vec<ChainOrder>) -> bool {
        if batch.iter().any(|order| order.demand == CardDemand::Forced) {
            return true;
        }
        let facts = self.facts(batch);
        let samples =
            |batch: &[ChainOrder]| batch.iter().map(|order| order.chain().sample()).collect::<Vec<_>>();
        let mut place = self.queue.rates().place(&facts, Instant::now());
        if place == BatchPlace::AfterTiming {
            self.time_card(&samples(batch), &facts);
            place = self.queue.rates().place(&facts, Instant::now());
        } else if place == BatchPlace::CoresWhileTiming {
            let samples = samples(batch);
            self.queue.state().is_timing = true;
            batch.clear();
            self.time_card(&samples, &facts);
            self.queue.state().is_timing = false;
        }
        place == BatchPlace::Card
    }

    fn facts(&self, batch: &[ChainOrder]) -> BatchFacts {
        let steps = || batch.iter().map(|order| f64::from(order.chain().remaining));
        let typical = batch[batch.len() / 2].chain();
        let modulus = LongModulus::new(&typical.power.modulus, &typical.control);
        // The residue of a chain that has not begun is short.
        let operand = modulus.residue(&(typical.power.modulus.clone() / 7_u32));
        let squaring_time = |_| {
            let started = Instant::now();
            std::hint::black_box(modulus.square(&operand));
            started.elapsed()
        };
        BatchFacts {
            class: typical.class(),
            chains: u32::try_from(batch.len()).unwrap_or(u32::MAX),
            steps_sum: steps().sum(),
            steps_max: steps().fold(0.0, f64::max),
            core_step_s: (0..CORE_SAMPLES).map(squaring_time).min().unwrap_or_default().as_secs_f64(),
            cores: self.queue.card.cores(),
        }
    }

    /// Records the card's rate for a batch, from growing samples. Their results are dropped.
    fn time_card(&mut self, chains: &[CardChain], facts: &BatchFacts) {
        let fitting = self.reserve(chains.iter());
        let mut step_s = f64::INFINITY;
        for (earlier, pieces) in SAMPLE_PIECES.into_iter().enumerate() {
            let Some(workspace) = self.workspace.as_ref().filter(|_| fitting > 0) else { break };
            let part = |chain| StretchPart { chain, pieces: pieces.min(CardChain::stretch_pieces(chain)) };
            let parts: Vec<_> = chains[..fitting].iter().map(part).collect();
            let started = Instant::now();
            if stretch::run(workspace, &parts, &|_| true).is_err() {
                step_s = f64::INFINITY;
                break;
            }
            let elapsed = started.elapsed();
            #[expect(clippy::cast_precision_loss, reason = "an estimate")]
            let rounds = chains.len() as f64 / fitting as f64;
            step_s = step_s.min(rounds * time_per_step(&parts, elapsed));
            if earlier > 0 && elapsed >= TELLING_TIME {
                break;
            }
        }
        self.queue.rates().record(facts.class, facts.chains, step_s, Instant::now());
    }

    /// Opens the card unless it is open, and returns how many of `chains` fit.
    fn reserve<'c>(&mut self, chains: impl ExactSizeIterator<Item = &'c CardChain>) -> usize {
        if self.workspace.as_ref().is_none_or(CardWorkspace::has_stopped) {
            self.workspace = None;
            self.workspace = self.queue.card.open().map(CardWorkspace::new);
        }
        let count = chains.len();
        let bits = chains.map(CardChain::bits).max().unwrap_or(0);
        self.workspace.as_ref().map_or(0, |workspace| stretch::reserve(workspace, count, bits))
    }

    /// Computes and checks one stretch. Fails if the chains should leave the card.
    fn advance(&mut self, batch: &mut [ChainOrder]) -> Result<(), CardError> {
        let workspace = self.workspace.as_ref().ok_or(CardError::Stopped)?;
        let part = |chain| StretchPart { chain, pieces: CardChain::stretch_pieces(chain) };
        let parts: Vec<_> = batch.iter().map(ChainOrder::chain).map(part).collect();
        let progress = |pieces: u32| {
            for (order, part) in batch.iter().zip(&parts) {
                let done_bits = part.chain.done_bits() + pieces.min(part.pieces) * PIECE_BITS;
                order.ticket.upgrade().inspect(|ticket| ticket.done_bits.store(done_bits, Ordering::Relaxed));
            }
            batch.iter().any(ChainOrder::is_wanted)
        };
        let started = Instant::now();
        let ends = stretch::run(workspace, &parts, &progress)?;
        let elapsed = started.elapsed();
        if elapsed >= TELLING_TIME {
            let chains = u32::try_from(parts.len()).unwrap_or(u32::MAX);
            self.queue.rates().record(
                parts[0].chain.class(),
                chains,
                time_per_step(&parts, elapsed),
                Instant::now(),
            );
        }

        let checked = batch.par_iter_mut().zip(ends).inspect(note_helpers()).map(|(order, end)| {
            let chain = order.chain.as_mut().expect("an order has its chain");
            let pieces = chain.stretch_pieces();
            // A cancelled chain says nothing about the card.
            let is_right = chain.accept(pieces, &end).unwrap_or(true);
            if is_right {
                chain.card_work += products_work(&chain.power, (pieces * PIECE_BITS).into());
            } else {
                chain.control.count_failed_check();
            }
            is_right
        });
        if checked.filter(|is_right| !is_right).count() > 0 {
            self.right_stretches = 0;
            workspace.report_wrong_result();
        } else {
            self.right_stretches += 1;
            if self.right_stretches == FORGIVING_STRETCHES {
                workspace.forgive_wrong_result();
            }
        }
        if workspace.has_stopped() { Err(CardError::Wrong) } else { Ok(()) }
    }
}

fn time_per_step(parts: &[StretchPart<'_>], elapsed: Duration) -> f64 {
    elapsed.as_secs_f64() / f64::from(parts.iter().map(|part| part.pieces).max().unwrap_or(1) * PIECE_BITS)
}
