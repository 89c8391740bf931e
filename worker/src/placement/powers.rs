//! Lends the cards to the queues of long powers, and chooses a task's card.
//!
//! A task with long powers takes no lane. The cores evaluate it, and each card has one queue for the powers of all tasks.
//! That queue decides for each batch, by the rates that it measures, whether the card or the cores compute it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, Mutex, OnceLock, PoisonError, Weak},
    time::{Duration, Instant},
};

use arithmetic::{
    card::LongCard,
    control::Control,
    modular::card::{CardDemand, ChainCard, ChainQueue, QueueChoice},
};
use rayon::ThreadPool;
use wire::unit::Unit;

use crate::{
    load::cards::{CardMeter, WorkRoute},
    machine::gpus::{Gpus, ServingCard},
};

/// A power modulo a number of this length takes a core some ten seconds, and waits for cards that are being opened.
const AWAITING_BITS_MIN: u32 = 1 << 17;
const OPENING_WAIT_MAX: Duration = Duration::from_secs(10);
const OPENING_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The cores beside a card.
#[derive(Clone)]
pub(crate) struct CardHost {
    /// The number of powers that they compute at once.
    pub(crate) cores: u32,
    /// Starts the threads that prepare and check a card's batches.
    pub(crate) start_threads: Arc<dyn Fn() -> Option<ThreadPool> + Send + Sync>,
}

impl fmt::Debug for CardHost {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("CardHost").field("cores", &self.cores).finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct LentCard {
    /// A queue outlives its tasks for a moment, and must not keep the cards' processes alive.
    gpus: Weak<dyn Gpus>,
    unit: Unit,
    host: CardHost,
    meter: Arc<CardMeter>,
}

impl ChainCard for LentCard {
    fn open(&self) -> Option<Box<dyn LongCard>> {
        self.gpus.upgrade()?.long_card(self.unit)
    }

    fn spawn(&self, serve: Box<dyn FnOnce() + Send>) {
        if let Some(threads) = (self.host.start_threads)() {
            threads.spawn(serve);
        }
    }

    fn cores(&self) -> u32 {
        self.host.cores
    }

    fn while_busy(&self, stretch: &mut dyn FnMut()) {
        let _routed = self.meter.enter(WorkRoute::Card(self.unit));
        stretch();
    }
}

/// The queue of each card that has had a long power.
#[derive(Debug)]
pub(crate) struct PowerQueues {
    meter: Arc<CardMeter>,
    queues: Mutex<BTreeMap<Unit, Arc<ChainQueue>>>,
}

impl PowerQueues {
    pub(crate) fn new(meter: Arc<CardMeter>) -> Arc<Self> {
        Arc::new(Self { meter, queues: Mutex::default() })
    }

    pub(crate) fn of(&self, gpus: &Arc<dyn Gpus>, unit: Unit, host: &CardHost) -> Arc<ChainQueue> {
        let lend = || {
            let meter = Arc::clone(&self.meter);
            ChainQueue::new(Box::new(LentCard {
                gpus: Arc::downgrade(gpus),
                unit,
                host: host.clone(),
                meter,
            }))
        };
        Arc::clone(
            self.queues.lock().unwrap_or_else(PoisonError::into_inner).entry(unit).or_insert_with(lend),
        )
    }
}

/// Chooses the card of one replica at its first long power, and keeps it.
#[derive(Debug)]
pub(crate) struct PowerCardChoice {
    pub(crate) queues: Arc<PowerQueues>,
    pub(crate) gpus: Arc<dyn Gpus>,
    pub(crate) host: CardHost,
    pub(crate) demand: CardDemand,
    /// The cards in quarantine.
    pub(crate) avoided: BTreeSet<Unit>,
    /// Consecutive numbers get different cards.
    pub(crate) turn: u64,
    /// Shares the replica's cancellation.
    pub(crate) control: Control,
    pub(crate) chosen: Arc<OnceLock<ServingCard>>,
}

impl PowerCardChoice {
    fn choose(&self, modulus_bits: u32) -> Option<ServingCard> {
        let started = Instant::now();
        while modulus_bits >= AWAITING_BITS_MIN
            && self.gpus.in_service().is_empty()
            && self.gpus.is_opening()
            && started.elapsed() < OPENING_WAIT_MAX
            && self.control.check().is_ok()
        {
            std::thread::sleep(OPENING_POLL_INTERVAL);
        }
        let mut cards = self.gpus.in_service();
        cards.retain(|card| {
            !self.avoided.contains(&card.unit) && (card.is_hardware || self.demand == CardDemand::Forced)
        });
        let index = self.turn.checked_rem(cards.len() as u64)?;
        Some(cards.swap_remove(usize::try_from(index).ok()?))
    }
}

impl QueueChoice for PowerCardChoice {
    fn queue(&self, modulus_bits: u32) -> Option<Arc<ChainQueue>> {
        let card = self.chosen.get().cloned().or_else(|| self.choose(modulus_bits))?;
        Some(self.queues.of(&self.gpus, self.chosen.get_or_init(|| card).unit, &self.host))
    }
}
