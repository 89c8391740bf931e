//! Decides what each unit does next, and takes in what it has done. It reads no clock, and runs nothing.
//!
//! A unit first answers inquiries, then runs the first round of every test, and then shares its time among its tests.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use job::screening::{RoundsChecksum, UntestedPart};
use wire::topology::CoreTopology;

use super::{
    account::{BoardIndex, TestAccount, UnitAccount, UnitActivity},
    board::{InquiryErrand, ScreenedUnits, TestBoard},
    request::TestSelection,
    results::RunCount,
    siblings::{Siblings, UnitIndex},
};
use crate::traits::{RoundSeed, ScreeningTest};

/// How a kind of unit spends its time between two orders.
struct BatchSize {
    /// The unit starts no round after this time.
    time: Duration,
    /// How often it runs each round. The repetitions reuse the operands, so they keep the arithmetic busy.
    runs: u64,
    replays: u64,
}

const CORE_BATCH: BatchSize = BatchSize { time: Duration::from_millis(10), runs: 16, replays: 16 };
const CARD_BATCH: BatchSize = BatchSize { time: Duration::from_millis(100), runs: 2, replays: 4 };
const BATCH_ROUNDS_MAX: usize = 16;
/// While all units run, a core's batch grows by its own size for each this many units, so that the lock stays free.
const UNITS_PER_BATCH_SIZE: usize = 64;
/// A core gives a test of floats this many times the time of another, because most faults are found there.
const FLOAT_WEIGHT: u32 = 3;
/// A core runs a test this many times as long as it computes its references, if another core checks its rounds too.
const RUN_TIME_PER_REFERENCE_TIME: u32 = 16;
/// The same if only references can check new rounds. It also holds for the references of cards.
const RUN_TIME_PER_NEEDED_REFERENCE_TIME: u32 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ScreeningPhase {
    Together,
    Alone(UnitIndex),
    Yielding,
    /// Units complete their first rounds and the inquiries.
    Finishing,
    /// Units complete only the inquiries, because other jobs have work.
    FinishingInquiries,
    Over,
}

/// Rounds of one test for a unit to run.
#[derive(Debug)]
pub(super) struct RoundBatch {
    board: BoardIndex,
    /// The index in the unit's tester.
    pub test: usize,
    pub rounds: Vec<u64>,
    /// Each round that is begun runs this often, whatever the time.
    pub runs_min: u64,
    pub runs_max: u64,
    pub time: Duration,
    pub is_replay: bool,
    /// The core that draws a card's operands and reads its results. Each batch has another, so that a faulty core is not
    /// taken for a faulty card.
    pub host: Option<u16>,
}

#[derive(Debug)]
pub(super) struct ReferenceOrder {
    board: BoardIndex,
    pub test: Arc<dyn ScreeningTest>,
    pub round: u64,
}

#[derive(Debug)]
pub(super) enum UnitOrder {
    Open,
    Run(RoundBatch),
    Reference(ReferenceOrder),
}

/// The runs of a round that gave the same words.
pub(super) struct EqualRuns {
    pub round: u64,
    pub words: Vec<u64>,
    pub runs: u64,
}

/// What a unit has done for an order.
pub(super) enum DoneOrder {
    Opened { tests: Vec<Arc<dyn ScreeningTest>>, untested: Vec<UntestedPart> },
    Ran { batch: RoundBatch, results: Vec<EqualRuns>, checksums: Vec<RoundsChecksum> },
    Referenced { order: ReferenceOrder, words: Option<Vec<u64>> },
}

/// When a unit got its order.
#[derive(Debug, Clone, Copy)]
pub(super) struct OrderStart {
    time: Duration,
    /// The serial number of the order, if no other unit was working.
    serial_if_alone: Option<u64>,
}

/// The state of a screening, which its threads share under one lock. Times count from its start.
#[derive(Debug)]
pub(super) struct ScreeningState {
    pub phase: ScreeningPhase,
    pub units: ScreenedUnits,
    pub boards: Vec<TestBoard>,
    seed: u32,
    selection: TestSelection,
    orders: u64,
    working_units: usize,
    /// All runs so far, checked or not.
    pub runs: u64,
}

impl ScreeningState {
    pub(super) fn new(
        accounts: Vec<UnitAccount>,
        seed: u32,
        selection: TestSelection,
        topology: &CoreTopology,
    ) -> Self {
        let siblings = Siblings::new(accounts.iter().map(|account| account.identity.unit), topology);
        Self {
            phase: ScreeningPhase::Yielding,
            units: ScreenedUnits { accounts, siblings, failed: BTreeSet::new() },
            boards: Vec::new(),
            seed,
            selection,
            orders: 0,
            working_units: 0,
            runs: 0,
        }
    }

    pub(super) fn is_anyone_working(&self) -> bool {
        self.working_units > 0
    }

    pub(super) fn has_new_fault(&self) -> bool {
        self.units.failed.iter().any(|unit| !self.units.accounts[*unit].is_known_faulty)
    }

    /// Returns the units that have tests to run, or may have.
    pub(super) fn tested_units(&self) -> Vec<UnitIndex> {
        let is_tested = |unit: &UnitIndex| {
            let account = &self.units.accounts[*unit];
            account.is_live() && !account.is_helper
        };
        (0..self.units.accounts.len()).filter(is_tested).collect()
    }

    /// Returns the next order of a unit, or `None` if it is working or is to rest.
    pub(super) fn next_order(&self, unit: UnitIndex, now: Duration) -> Option<UnitOrder> {
        use ScreeningPhase::{Alone, Finishing, FinishingInquiries, Over, Together, Yielding};
        match (self.units.accounts[unit].activity, self.phase) {
            (UnitActivity::Unopened, Together | Alone(_) | Finishing) => return Some(UnitOrder::Open),
            (UnitActivity::Resting, _) => {}
            _ => return None,
        }
        let duty = || self.errand(unit).or_else(|| self.first_round(unit, now));
        match self.phase {
            Yielding | Over => None,
            FinishingInquiries => self.errand(unit),
            Alone(turn) if turn == unit && !self.is_anyone_working() => duty().or_else(|| self.batch(unit)),
            Alone(_) | Finishing => duty(),
            Together => duty().or_else(|| self.affordable_reference(unit, now)).or_else(|| self.batch(unit)),
        }
    }

    /// Notes that a unit begins an order.
    pub(super) fn begin(&mut self, unit: UnitIndex, order: &UnitOrder, now: Duration) -> OrderStart {
        let is_opening = matches!(order, UnitOrder::Open);
        self.units.accounts[unit].activity =
            if is_opening { UnitActivity::Opening } else { UnitActivity::Working };
        if let UnitOrder::Reference(order) = order {
            self.boards[order.board].note_referee(order.round, unit, now);
        }
        self.orders += 1;
        self.working_units += 1;
        OrderStart { time: now, serial_if_alone: (self.working_units == 1).then_some(self.orders) }
    }

    fn errand(&self, unit: UnitIndex) -> Option<UnitOrder> {
        self.boards.iter().enumerate().find_map(|(index, board)| match board.errand_for(unit)? {
            InquiryErrand::Reference(round) => Some(self.reference(index, round)),
            InquiryErrand::Replay(round) => {
                let batch = self.batch_of(unit, index, vec![round])?;
                let runs_max = self.batch_size(unit).replays;
                Some(UnitOrder::Run(RoundBatch { runs_max, is_replay: true, ..batch }))
            }
        })
    }

    /// Returns the next step towards one checked round of every test.
    fn first_round(&self, unit: UnitIndex, now: Duration) -> Option<UnitOrder> {
        let account = &self.units.accounts[unit];
        if let Some((board, _)) = account.own_tests().find(|(_, test)| test.next_round.is_none()) {
            let batch = self.batch_of(unit, board, vec![self.boards[board].first_round])?;
            return Some(UnitOrder::Run(RoundBatch { runs_max: batch.runs_min, ..batch }));
        }
        account.core()?;
        let board =
            self.boards.iter().position(|board| board.wants_reference(board.first_round, unit, now))?;
        Some(self.reference(board, self.boards[board].first_round))
    }

    /// Returns a reference for which a core has earned the time by its runs.
    fn affordable_reference(&self, unit: UnitIndex, now: Duration) -> Option<UnitOrder> {
        let account = &self.units.accounts[unit];
        account.core()?;
        let reference = |index: BoardIndex| {
            Some(self.reference(index, self.boards[index].round_to_reference(unit, now)?))
        };
        let own = account.own_tests().find_map(|(index, test)| {
            let board = &self.boards[index];
            let has_peers = board.has_peers(&self.units);
            let ratio =
                if has_peers { RUN_TIME_PER_REFERENCE_TIME } else { RUN_TIME_PER_NEEDED_REFERENCE_TIME };
            ((test.reference_time + board.reference_cost) * ratio < test.run_time)
                .then(|| reference(index))?
        });
        own.or_else(|| {
            let run_time: Duration = account.own_tests().map(|(_, test)| test.run_time).sum();
            if !account.is_helper
                && account.card_reference_time * RUN_TIME_PER_NEEDED_REFERENCE_TIME > run_time
            {
                return None;
            }
            let of_cards = (0..self.boards.len()).filter(|index| !self.boards[*index].is_for_cores);
            let wanted =
                of_cards.filter_map(|index| Some((self.boards[index].reference_time, reference(index)?)));
            wanted.min_by_key(|wanted| wanted.0).map(|wanted| wanted.1)
        })
    }

    fn reference(&self, board: BoardIndex, round: u64) -> UnitOrder {
        UnitOrder::Reference(ReferenceOrder { board, test: self.boards[board].test.clone(), round })
    }

    /// Returns a batch of the test that has had least of its share of the unit's time.
    fn batch(&self, unit: UnitIndex) -> Option<UnitOrder> {
        let account = &self.units.accounts[unit];
        let mut tests: Vec<(BoardIndex, &TestAccount)> = account.own_tests().collect();
        tests.sort_by_key(|(_, test)| {
            let is_weighty = account.core().is_some() && test.shape.float_bits.is_some();
            test.run_time / if is_weighty { FLOAT_WEIGHT } else { 1 }
        });
        let batch = tests.into_iter().find_map(|(index, test)| {
            let board = &self.boards[index];
            let next = test.next_round.filter(|_| self.selection.round.is_none());
            let rounds = next.map_or_default(|next| board.rounds_from(next, BATCH_ROUNDS_MAX, &self.units));
            if rounds.is_empty() {
                let batch = self.batch_of(unit, index, vec![board.round_to_repeat()?])?;
                return Some(RoundBatch { runs_max: u64::MAX, ..batch });
            }
            self.batch_of(unit, index, rounds)
        });
        batch.map(UnitOrder::Run)
    }

    fn batch_size(&self, unit: UnitIndex) -> &'static BatchSize {
        if self.units.accounts[unit].core().is_some() { &CORE_BATCH } else { &CARD_BATCH }
    }

    fn batch_of(&self, unit: UnitIndex, board: BoardIndex, rounds: Vec<u64>) -> Option<RoundBatch> {
        let account = &self.units.accounts[unit];
        let test = account.tests.get(&board)?;
        let size = self.batch_size(unit);
        let is_crowded = self.phase == ScreeningPhase::Together && account.core().is_some();
        let units = if is_crowded { self.units.accounts.len() } else { 1 };
        let factor = u32::try_from(units.div_ceil(UNITS_PER_BATCH_SIZE)).ok()?;
        Some(RoundBatch {
            board,
            test: test.index?,
            rounds,
            // A second run shows a passing fault even if nothing else gets to check the round.
            runs_min: if account.core().is_none() && test.shape.has_reference { 1 } else { 2 },
            runs_max: size.runs * u64::from(factor),
            time: size.time * factor,
            is_replay: false,
            host: if account.core().is_some() { None } else { self.host(unit + test.batches) },
        })
    }

    /// Returns a thread of each physical core that may drive a card: those without a known fault, if there are any.
    pub(super) fn hosts(&self) -> Vec<u16> {
        let ScreenedUnits { accounts, siblings, failed } = &self.units;
        let live = || siblings.separate((0..accounts.len()).filter(|unit| accounts[*unit].is_live()));
        let core = |unit: UnitIndex| accounts[unit].core();
        let is_good = |unit: &UnitIndex| !failed.contains(unit) && !accounts[*unit].is_known_faulty;
        let good: Vec<u16> = live().filter(is_good).filter_map(core).collect();
        if good.is_empty() { live().filter_map(core).collect() } else { good }
    }

    fn host(&self, turn: usize) -> Option<u16> {
        let hosts = self.hosts();
        Some(hosts[turn.checked_rem(hosts.len())?])
    }

    /// Takes in what a unit has done. `done` is the unit's trouble if it cannot go on.
    pub(super) fn end(
        &mut self,
        unit: UnitIndex,
        start: OrderStart,
        done: Result<DoneOrder, String>,
        now: Duration,
    ) {
        self.working_units -= 1;
        self.units.accounts[unit].activity = UnitActivity::Resting;
        let time = now.saturating_sub(start.time);
        match done {
            Err(trouble) => self.give_up(unit, trouble),
            Ok(DoneOrder::Opened { tests, untested }) => self.register(unit, tests, untested),
            Ok(DoneOrder::Ran { batch, results, checksums }) => {
                self.units.accounts[unit].checksums.extend(checksums);
                let was_alone = start.serial_if_alone == Some(self.orders);
                self.take_runs(unit, &batch, results, was_alone, time, now);
            }
            Ok(DoneOrder::Referenced { order, words }) => {
                let board = &mut self.boards[order.board];
                let account = &mut self.units.accounts[unit];
                match account.tests.get_mut(&order.board).filter(|test| test.index.is_some()) {
                    Some(test) => test.reference_time += time,
                    None => account.card_reference_time += time,
                }
                board.reference_cost = time;
                board.reference_time += time;
                board.add_reference(unit, order.round, words, now);
                board.review(order.round, &mut self.units);
                board.advance(&mut self.units, now);
            }
        }
    }

    pub(super) fn give_up(&mut self, unit: UnitIndex, trouble: String) {
        let account = &mut self.units.accounts[unit];
        account.activity = UnitActivity::Gone;
        account.trouble = Some(trouble);
    }

    fn register(&mut self, unit: UnitIndex, tests: Vec<Arc<dyn ScreeningTest>>, untested: Vec<UntestedPart>) {
        let account = &mut self.units.accounts[unit];
        if account.is_helper {
            return;
        }
        let is_selected = |name: &str| {
            self.selection.tests.is_empty() || self.selection.tests.iter().any(|selected| selected == name)
        };
        account.untested = untested;
        let mut left_out = Vec::new();
        for (index, test) in tests.into_iter().enumerate() {
            let shape = test.shape().clone();
            if !is_selected(shape.name) {
                left_out.push(shape.name);
                continue;
            }
            let is_same = |board: &TestBoard| {
                board.test.shape().name == shape.name && board.test.shape().class == shape.class
            };
            let board = self.boards.iter().position(is_same).unwrap_or_else(|| {
                let first = RoundSeed { seed: self.seed, number: self.selection.round.unwrap_or(0) };
                self.boards.push(TestBoard::new(self.boards.len(), test, account.core().is_some(), first));
                self.boards.len() - 1
            });
            account.tests.insert(board, TestAccount::new(Some(index), shape));
        }
        if !left_out.is_empty() {
            account
                .untested
                .push(UntestedPart { part: left_out.join(", "), reason: "--test names others".to_owned() });
            account.is_helper = account.tests.is_empty();
        }
    }

    fn take_runs(
        &mut self,
        unit: UnitIndex,
        batch: &RoundBatch,
        results: Vec<EqualRuns>,
        was_alone: bool,
        time: Duration,
        now: Duration,
    ) {
        let board = &mut self.boards[batch.board];
        let mut rounds: Vec<u64> = results.iter().map(|result| result.round).collect();
        rounds.dedup();
        let test = self.units.accounts[unit].test(batch.board, board.test.shape());
        // A card compiles a test's kernel in its first batch, which must not use up the test's share.
        if test.batches > 0 {
            test.run_time += time;
        }
        test.batches += 1;
        if !batch.is_replay {
            test.next_round = test.next_round.max(rounds.last().map(|last| last.saturating_add(1)));
        }
        for EqualRuns { round, words, runs } in results {
            self.runs += runs;
            let count = RunCount {
                runs,
                alone: if was_alone { runs } else { 0 },
                replays: if batch.is_replay { runs } else { 0 },
                after: now,
                hosts: batch.host.into_iter().map(|host| (host, 1)).collect(),
            };
            board.add_runs(unit, round, words, count);
        }
        for round in rounds {
            board.review(round, &mut self.units);
        }
        board.advance(&mut self.units, now);
    }

    /// Lets inquiries go on without the units that are gone or silent.
    pub(super) fn advance(&mut self, now: Duration) {
        for board in &mut self.boards {
            board.advance(&mut self.units, now);
        }
    }
}
