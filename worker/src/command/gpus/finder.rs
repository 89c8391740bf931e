//! Keeps the chosen cards in a worker's pool: it opens each with one of its drivers, and adds those that appear later.
//!
//! A listing loads the drivers, which wakes a sleeping card. So the finder lists only when a device node or a driver has
//! changed, and ever more seldom while a card is expected.

use std::{
    collections::BTreeSet,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use gpu::{GpuChoice, KernelFamily};
use tracing::{info, warn};
use wire::{limits::CARDS_MAX, unit::Unit};

use super::{
    census,
    listing::{AdapterListing, ListedAdapter},
    numbers::CardNumbers,
    pool::{Admission, GpuPool},
    slot::GpuSlot,
};

/// How often the finder looks at the device nodes and at the pool.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// The pause between two attempts is the time of all earlier ones divided by this.
const BACKOFF_DIVISOR: u32 = 8;
/// A card's slot has this long to return to service before another driver gets its turn.
const DRIVER_TURN: Duration = Duration::from_secs(20);

/// Says when to repeat something that has not succeeded so far.
#[derive(Debug, Clone, Copy)]
struct Backoff {
    began: Instant,
    last: Instant,
}

impl Backoff {
    fn begin() -> Self {
        let now = Instant::now();
        Self { began: now, last: now }
    }

    fn after_attempt(self) -> Self {
        Self { last: Instant::now(), ..self }
    }

    fn is_due(self, pause_min: Duration) -> bool {
        self.last.elapsed() >= pause_min.max((self.last - self.began) / BACKOFF_DIVISOR)
    }
}

#[derive(Debug)]
struct HeldCard {
    /// The card's adapters, the preferred one first. All have the unit of `slot`.
    drivers: Vec<ListedAdapter>,
    /// The names of the drivers that have given a wrong answer in their tests.
    wrong_drivers: BTreeSet<String>,
    slot: Arc<GpuSlot>,
    /// Set while the card is out of service, and may return.
    outage: Option<Backoff>,
}

impl HeldCard {
    fn unit(&self) -> Unit {
        self.slot.adapter.identity.unit
    }

    fn is_among(&self, adapters: &[ListedAdapter]) -> bool {
        adapters.iter().any(|adapter| adapter.is_same_card(&self.slot.adapter))
    }

    /// Returns the drivers that may take over from the present one.
    fn reserves(&self) -> Vec<ListedAdapter> {
        let is_reserve = |driver: &&ListedAdapter| {
            driver.model_name != self.slot.adapter.model_name
                && !self.wrong_drivers.contains(&driver.model_name)
        };
        self.drivers.iter().filter(is_reserve).cloned().collect()
    }

    /// Tries the present driver and then the `reserves`. If all fail, the first that may recover keeps trying.
    fn open(&mut self, pool: &GpuPool, reserves: Vec<ListedAdapter>, admission: Admission) {
        let mut reserves = reserves.into_iter();
        let mut recovering = None;
        let mut error = loop {
            let adapter = &self.slot.adapter;
            let error = match self.slot.open(&tested_at_once(adapter, admission)) {
                Ok(kernels) => {
                    return info!(
                        device = adapter.device_name, driver = adapter.driver, %kernels, unit = %self.unit(),
                        "a GPU is in service: its known-answer tests passed"
                    );
                }
                Err(error) => error,
            };
            let Some(reserve) = reserves.next() else { break error };
            warn!(%error, next = reserve.device_name, "a GPU fails with one driver, and is tried with another");
            if self.slot.is_wrong() {
                self.wrong_drivers.insert(adapter.model_name.clone());
            } else {
                recovering.get_or_insert((adapter.clone(), error));
            }
            self.slot = pool.insert(reserve);
        };
        if let Some((driver, its_error)) = recovering {
            self.wrong_drivers.extend(self.slot.is_wrong().then(|| self.slot.adapter.model_name.clone()));
            self.slot = pool.insert(driver);
            error = its_error;
        }
        if self.slot.reopen_later(&error, Duration::ZERO).is_some() {
            warn!(%error, "a GPU is not taken into service yet; the worker keeps trying, and computes on the CPU");
        } else {
            warn!(%error, "a GPU is not taken into service; its tasks are computed on the CPU");
        }
    }

    /// Gives the reserves a turn if the card has been out of service for long. A card that has computed wrongly gets none,
    /// because the fault may be its own.
    fn watch(&mut self, pool: &GpuPool) {
        if self.slot.serving().is_some() || self.slot.is_wrong() {
            self.outage = None;
            return;
        }
        let outage = *self.outage.get_or_insert_with(Backoff::begin);
        let mut reserves = self.reserves();
        if outage.is_due(DRIVER_TURN) && !reserves.is_empty() {
            let next = reserves.remove(0);
            warn!(
                next = next.device_name,
                "a GPU stays out of service with one driver, and is tried with another"
            );
            self.slot = pool.insert(next);
            let reserves = self.reserves();
            self.open(pool, reserves, Admission::AtFirstUse);
            self.outage = Some(outage.after_attempt());
        }
    }
}

fn tested_at_once(adapter: &ListedAdapter, admission: Admission) -> Vec<KernelFamily> {
    match admission {
        Admission::AtOnce if adapter.is_hardware => KernelFamily::ALL.to_vec(),
        // A software adapter compiles slowly, and gets the other work only on demand.
        Admission::AtOnce => vec![KernelFamily::HexDigits, KernelFamily::Ranges],
        Admission::AtFirstUse => Vec::new(),
        Admission::Only(family) => vec![family],
    }
}

#[derive(Debug)]
pub(crate) struct CardFinder {
    pool: Arc<GpuPool>,
    choices: Vec<GpuChoice>,
    takes_software: bool,
    numbers: CardNumbers,
    cards: Vec<HeldCard>,
}

impl CardFinder {
    pub(crate) fn new(pool: Arc<GpuPool>, choices: Vec<GpuChoice>, numbers: CardNumbers) -> Self {
        Self { pool, choices, takes_software: true, numbers, cards: Vec::new() }
    }

    pub(crate) fn without_software(self) -> Self {
        Self { takes_software: false, ..self }
    }

    /// Opens the cards of `listing`, and returns when each is in service or has failed. A thread then keeps looking.
    pub(crate) fn start(mut self, listing: AdapterListing, admission: Admission) {
        self.take(&listing, admission);
        self.pool.note_opened();
        let looking =
            thread::Builder::new().name("finder".to_owned()).spawn(move || self.keep_looking(listing));
        if let Err(error) = looking {
            warn!(%error, "the worker cannot look for further GPUs");
        }
    }

    fn keep_looking(mut self, mut listing: AdapterListing) {
        let driving = self.pool.options().driving;
        // Set while the finder lists again and again.
        let mut waiting = None;
        let mut told: BTreeSet<String> =
            listing.problems.iter().map(|problem| problem.message.clone()).collect();
        // It may take further listings to tell, so the finder asks once after each of its own.
        let mut expectation = None;
        loop {
            thread::sleep(LOOK_INTERVAL);
            self.pool.wait_while_released();
            for card in &mut self.cards {
                card.watch(&self.pool);
            }
            let expects_card = *expectation.get_or_insert_with(|| census::expects_card(&listing, driving));
            // Such a card may have a new driver, or another driver may crash its process.
            let has_outage = self.cards.iter().any(|card| card.outage.is_some());
            waiting = (expects_card || has_outage).then(|| waiting.unwrap_or_else(Backoff::begin));
            let pause_min = if expects_card { Duration::ZERO } else { DRIVER_TURN };
            if census::fingerprint() != listing.fingerprint {
                waiting = None;
            } else if !waiting.is_some_and(|waiting| waiting.is_due(pause_min)) {
                continue;
            }
            listing = census::list(&self.choices, driving);
            expectation = None;
            for problem in listing.problems.iter().filter(|problem| problem.is_failed_driver()) {
                if told.insert(problem.message.clone()) {
                    warn!("{}", problem.message);
                }
            }
            self.take(&listing, Admission::AtFirstUse);
            waiting = waiting.map(Backoff::after_attempt);
        }
    }

    /// Makes the pool hold the cards that the choices select in `listing`.
    fn take(&mut self, listing: &AdapterListing, admission: Admission) {
        // While a card is missing, its index and its number of a scheduler mean another card.
        if self.cards.iter().any(|card| card.slot.adapter.is_hardware && !card.is_among(&listing.all)) {
            return;
        }
        let mut wanted = listing.matching.clone();
        wanted.retain(|adapter| adapter.is_hardware || self.takes_software);
        if wanted.is_empty() {
            return;
        }
        for card in self.cards.extract_if(.., |card| !card.is_among(&wanted)) {
            warn!(
                device = card.slot.adapter.device_name,
                "an adapter leaves service, since --gpu chooses one that came later"
            );
            self.pool.remove(card.unit());
        }
        for card in &mut self.cards {
            if let Some(position) = wanted.iter().position(|adapter| adapter.is_same_card(&card.slot.adapter))
            {
                card.drivers = wanted.remove(position).into_drivers(card.unit());
            }
        }
        let held = self.cards.len();
        if held + wanted.len() > CARDS_MAX {
            warn!("a worker uses at most {CARDS_MAX} GPUs; start another one for the rest, with --gpu=INDEX");
            wanted.truncate(CARDS_MAX - held);
        }
        let in_use: Vec<Unit> = self.cards.iter().map(HeldCard::unit).collect();
        for (unit, adapter) in self.numbers.assign(&wanted, &in_use).into_iter().zip(wanted) {
            let drivers = adapter.into_drivers(unit);
            let slot = self.pool.insert(drivers[0].clone());
            self.cards.push(HeldCard { drivers, wrong_drivers: BTreeSet::new(), slot, outage: None });
        }
        let pool = &self.pool;
        thread::scope(|scope| {
            for card in &mut self.cards[held..] {
                let reserves = card.reserves();
                scope.spawn(move || card.open(pool, reserves, admission));
            }
        });
    }
}
