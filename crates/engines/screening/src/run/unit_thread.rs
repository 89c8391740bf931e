//! Carries out the orders of one unit, on a thread of its own.
//!
//! The thread takes the lock once for a batch. It compares the repetitions of a round with the round's first run, and
//! hands in each different result, so every run is checked once that result is.

use std::{
    mem,
    panic::{self, AssertUnwindSafe},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::Instant,
};

use super::{
    checksum::LeadingRounds,
    orders::{DoneOrder, EqualRuns, RoundBatch, ScreeningPhase, ScreeningState, UnitOrder},
    processor::ScreenedProcessor,
    request::CardOpener,
    siblings::UnitIndex,
};
use crate::traits::{RoundSeed, UnitTester, UnitTrouble};

/// What the threads of a screening share.
pub(super) struct SharedScreening {
    pub state: Mutex<ScreeningState>,
    pub started: Instant,
    pub seed: u32,
    pub is_idle: bool,
    pub processor: Arc<dyn ScreenedProcessor>,
    /// Whether the system pins threads at all.
    pub can_pin: bool,
}

impl SharedScreening {
    pub(super) fn lock(&self) -> MutexGuard<'_, ScreeningState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct OpenedUnit {
    tester: Box<dyn UnitTester>,
    /// For each test.
    checksums: Vec<LeadingRounds>,
}

pub(super) struct UnitThread {
    shared: Arc<SharedScreening>,
    unit: UnitIndex,
    /// The core under test. `None` for a card.
    core: Option<u16>,
    open: Option<CardOpener>,
    opened: Option<OpenedUnit>,
}

impl UnitThread {
    pub(super) fn new(
        shared: Arc<SharedScreening>,
        unit: UnitIndex,
        core: Option<u16>,
        open: CardOpener,
    ) -> Self {
        Self { shared, unit, core, open: Some(open), opened: None }
    }

    /// Carries out orders until the screening is over, or the unit is in trouble. Parks while it has none.
    pub(super) fn run(mut self) {
        let shared = self.shared.clone();
        if shared.is_idle {
            shared.processor.lower_priority();
        }
        let mut state = shared.lock();
        while state.phase != ScreeningPhase::Over && state.units.accounts[self.unit].is_live() {
            let now = shared.started.elapsed();
            let Some(order) = state.next_order(self.unit, now) else {
                drop(state);
                thread::park();
                state = shared.lock();
                continue;
            };
            let start = state.begin(self.unit, &order, now);
            drop(state);
            let done = panic::catch_unwind(AssertUnwindSafe(|| self.carry_out(order)));
            let done = done.unwrap_or_else(|_| Err(UnitTrouble("a test crashed on it".to_owned())));
            state = shared.lock();
            state.end(self.unit, start, done.map_err(|trouble| trouble.0), shared.started.elapsed());
        }
    }

    fn carry_out(&mut self, order: UnitOrder) -> Result<DoneOrder, UnitTrouble> {
        match order {
            UnitOrder::Open => self.open(),
            UnitOrder::Run(batch) => self.run_batch(batch),
            UnitOrder::Reference(order) => {
                self.check_core(self.core)?;
                let words = order.test.reference(RoundSeed { seed: self.shared.seed, number: order.round });
                self.check_core(self.core)?;
                Ok(DoneOrder::Referenced { order, words })
            }
        }
    }

    fn open(&mut self) -> Result<DoneOrder, UnitTrouble> {
        if let Some(core) = self.core.filter(|_| self.shared.can_pin) {
            self.shared.processor.pin_to(core)?;
        }
        let tester = self.open.take().expect("a unit is opened once")()?;
        let tests = tester.tests().to_vec();
        let untested = tester.untested();
        let checksums = tests.iter().map(|test| LeadingRounds::new(test.shape())).collect();
        self.opened = Some(OpenedUnit { tester, checksums });
        Ok(DoneOrder::Opened { tests, untested })
    }

    /// Fails if the thread is not on `core`, as after a change of its cpuset.
    fn check_core(&self, core: Option<u16>) -> Result<(), UnitTrouble> {
        let current = self.shared.processor.current_core().filter(|_| self.shared.can_pin);
        match core.zip(current) {
            Some((core, current)) if core != current => {
                Err(UnitTrouble(format!("the system moved its thread to core {current}")))
            }
            _ => Ok(()),
        }
    }

    fn run_batch(&mut self, mut batch: RoundBatch) -> Result<DoneOrder, UnitTrouble> {
        let mut opened = self.opened.take().expect("a unit is opened first");
        let seed = self.shared.seed;
        let mut words = Vec::new();
        batch.host =
            batch.host.filter(|host| self.shared.can_pin && self.shared.processor.pin_to(*host).is_ok());

        let test = opened.tester.tests()[batch.test].clone();
        let deadline = Instant::now() + batch.time;
        let mut results: Vec<EqualRuns> = Vec::with_capacity(batch.rounds.len() + 1);
        let mut checksums = Vec::new();
        for &round in &batch.rounds {
            self.check_core(self.core)?;
            let first = results.len();
            for run in 1..=batch.runs_max {
                opened.tester.run(batch.test, RoundSeed { seed, number: round }, &mut words)?;
                if let Some(equal) = results[first..].iter_mut().find(|result| result.words == words) {
                    equal.runs += 1;
                } else {
                    self.check_core(self.core)?;
                    let spare = Vec::with_capacity(words.len());
                    results.push(EqualRuns { round, words: mem::replace(&mut words, spare), runs: 1 });
                }
                let has_differed = results.len() > first + 1 && !batch.is_replay;
                if has_differed || (run >= batch.runs_min && Instant::now() >= deadline) {
                    break;
                }
            }
            self.check_core(self.core)?;

            checksums.extend(opened.checksums[batch.test].add(test.shape(), round, &results[first].words));
            if Instant::now() >= deadline {
                break;
            }
        }
        self.opened = Some(opened);
        Ok(DoneOrder::Ran { batch, results, checksums })
    }
}
