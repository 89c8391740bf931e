//! Keeps the chosen cards in a worker's pool: it opens each with one of its drivers, and adds those that appear later.
//!
//! A listing loads the drivers, which wakes a sleeping card. So the finder lists only when a device node or a driver has
//! changed, and at growing intervals while a card is expected or out of service.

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
/// The pause between two attempts is the time since the backoff began, divided by this.
const BACKOFF_DIVISOR: u32 = 8;
/// A card has this long to return to service before the finder tries another driver.
const DRIVER_TURN: Duration = Duration::from_secs(20);

/// Spaces out retries: the longer they have gone on, the longer the pause.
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
    /// Set while the card is out of service but may return.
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

    /// Tries the present driver and then the `reserves`. If all fail, the first that gave no wrong answer keeps trying.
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

    /// Tries the reserves if the card has been out of service for long.
    ///
    /// A slot that proves wrong after it has served ends the attempts, because the card itself may be faulty. A slot that
    /// has never served bars only its driver.
    fn watch(&mut self, pool: &GpuPool) {
        let mut reserves = self.reserves();
        let is_wrong = self.slot.is_wrong();
        if self.slot.serving().is_some() || (is_wrong && (self.slot.has_served() || reserves.is_empty())) {
            self.outage = None;
            return;
        }
        let outage = *self.outage.get_or_insert_with(Backoff::begin);
        if outage.is_due(DRIVER_TURN) && !reserves.is_empty() {
            if is_wrong {
                self.wrong_drivers.insert(self.slot.adapter.model_name.clone());
            }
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
        // A software adapter compiles slowly, so it tests the other families at their first task.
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
    /// All adapters of the last listing that the finder has followed.
    listed: Vec<ListedAdapter>,
}

impl CardFinder {
    pub(crate) fn new(pool: Arc<GpuPool>, choices: Vec<GpuChoice>, numbers: CardNumbers) -> Self {
        Self { pool, choices, takes_software: true, numbers, cards: Vec::new(), listed: Vec::new() }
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
        // Set while the finder repeats the listing, because a card is expected or out of service.
        let mut waiting = None;
        let mut told: BTreeSet<String> =
            listing.problems.iter().map(|problem| problem.message.clone()).collect();
        // Caches `census::expects_card` until the next listing, because that call may load drivers.
        let mut expectation = None;
        loop {
            thread::sleep(LOOK_INTERVAL);
            self.pool.wait_while_released();
            for card in &mut self.cards {
                card.watch(&self.pool);
            }
            let expects_card = *expectation.get_or_insert_with(|| census::expects_card(&listing, driving));
            // A listing may help a card that is out of service: it finds a new driver, or excludes one that crashes.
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

    /// Returns whether an index, or a scheduler's number, may mean another card in `listing` because an adapter is missing.
    fn has_shifted(&self, listing: &AdapterListing) -> bool {
        let is_number = |choice: &GpuChoice| matches!(choice, GpuChoice::Index(_) | GpuChoice::Slurm);
        let uses_numbers =
            self.choices.iter().any(is_number) || self.listed.iter().any(|card| card.withheld.is_some());
        // Each driver of a card has an index of its own.
        let is_complete = |earlier: &ListedAdapter| {
            listing
                .all
                .iter()
                .any(|card| card.is_same_card(earlier) && card.reserves.len() >= earlier.reserves.len())
        };
        uses_numbers && !self.listed.iter().filter(|card| card.is_hardware).all(is_complete)
    }

    /// Makes the pool hold the cards that the choices select in `listing`.
    fn take(&mut self, listing: &AdapterListing, admission: Admission) {
        // A missing card keeps its slot, and no other card replaces it.
        let is_missing = |card: &HeldCard| card.slot.adapter.is_hardware && !card.is_among(&listing.all);
        if self.cards.iter().any(is_missing) || self.has_shifted(listing) {
            return;
        }
        self.listed.clone_from(&listing.all);
        let mut wanted = listing.matching.clone();
        wanted.retain(|adapter| adapter.is_hardware || self.takes_software);
        if wanted.is_empty() {
            return;
        }
        // A wrong card keeps its slot, since a new slot would take it into service again.
        for card in self.cards.extract_if(.., |card| !card.is_among(&wanted) && !card.slot.is_wrong()) {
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
