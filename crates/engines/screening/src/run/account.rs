//! Counts what one unit has done in a screening, and writes its report.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use job::screening::{
    RoundOracle, RoundReplay, RoundsChecksum, TestCoverage, UnitReport, UntestedPart, WrongRound, WrongWord,
};
use wire::{limits::WRONG_ROUNDS_REPORTED_MAX, unit::UnitIdentity};

use super::{
    results::{ConfirmedRuns, RunCount, WrongResult},
    siblings::UnitIndex,
};
use crate::traits::{RoundSeed, ScreeningTest, TestShape};

/// A test's position in the list of a screening. Tests of one name and class share it.
pub(super) type BoardIndex = usize;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UnitActivity {
    /// Its tests are not known yet.
    Unopened,
    Opening,
    Resting,
    Working,
    /// Its thread has given up.
    Gone,
}

/// One unit's work on one test.
#[derive(Debug)]
pub(super) struct TestAccount {
    /// The index in the unit's tester. `None` for a card's test, of which a core only computed references.
    pub index: Option<usize>,
    pub shape: TestShape,
    /// The unit has run no round from this one on. `None` before its first round.
    pub next_round: Option<u64>,
    pub batches: usize,
    pub run_time: Duration,
    pub reference_time: Duration,
    pub rounds: u64,
    pub rounds_alone: u64,
    pub wrong_rounds: u64,
    /// How many of `rounds` only a repetition has confirmed.
    repeated_rounds: u64,
    /// The same for `rounds_alone`.
    repeated_rounds_alone: u64,
    /// Whether other units have refuted a result that the unit repeated. Its repetitions then confirm nothing.
    repeats_errors: bool,
    pub disagreement: Option<OpenDisagreement>,
}

/// A difference that could not be attributed.
#[derive(Debug)]
pub(super) struct OpenDisagreement {
    /// The first round with such a difference.
    pub round: u64,
    pub opponents: BTreeSet<UnitIndex>,
}

impl TestAccount {
    pub(super) fn new(index: Option<usize>, shape: TestShape) -> Self {
        Self {
            index,
            shape,
            next_round: None,
            batches: 0,
            run_time: Duration::ZERO,
            reference_time: Duration::ZERO,
            rounds: 0,
            rounds_alone: 0,
            wrong_rounds: 0,
            repeated_rounds: 0,
            repeated_rounds_alone: 0,
            repeats_errors: false,
            disagreement: None,
        }
    }

    fn count(&mut self, count: &RunCount) {
        self.rounds += count.runs;
        self.rounds_alone += count.alone;
    }

    pub(super) fn count_confirmed(&mut self, runs: &ConfirmedRuns<'_>) {
        self.count(runs.count);
        if runs.is_by_repetition {
            self.repeated_rounds += runs.count.runs;
            self.repeated_rounds_alone += runs.count.alone;
        }
    }

    fn coverage(&self) -> TestCoverage {
        let checked =
            |all: u64, repeated: u64| if self.repeats_errors { all.saturating_sub(repeated) } else { all };
        let rounds = checked(self.rounds, self.repeated_rounds);
        TestCoverage {
            test: self.shape.name.to_owned(),
            rounds,
            rounds_alone: checked(self.rounds_alone, self.repeated_rounds_alone).min(rounds),
            wrong_rounds: self.wrong_rounds,
            operations: rounds.saturating_mul(self.shape.operations),
            operation: self.shape.operation.to_owned(),
            needs_peers: !self.shape.has_reference,
            extent: self.shape.extent.clone(),
        }
    }
}

#[derive(Debug)]
pub(super) struct UnitAccount {
    pub identity: UnitIdentity,
    /// Whether it was in quarantine when the screening began.
    pub is_known_faulty: bool,
    pub activity: UnitActivity,
    /// Whether the unit is a core that only computes references.
    pub is_helper: bool,
    pub tests: BTreeMap<BoardIndex, TestAccount>,
    pub untested: Vec<UntestedPart>,
    pub wrong_rounds: Vec<WrongRound>,
    pub checksums: Vec<RoundsChecksum>,
    pub trouble: Option<String>,
    /// The number of inquiries in which it dissented.
    pub inquiries: usize,
    /// The time that a core has spent on the references of cards.
    pub card_reference_time: Duration,
    /// The cores that drove a card while it was wrong, each with its number of such batches.
    pub hosts_when_wrong: BTreeMap<u16, u64>,
}

impl UnitAccount {
    pub(super) fn new(identity: UnitIdentity, is_helper: bool) -> Self {
        Self {
            identity,
            is_known_faulty: false,
            activity: UnitActivity::Unopened,
            is_helper,
            tests: BTreeMap::new(),
            untested: Vec::new(),
            wrong_rounds: Vec::new(),
            checksums: Vec::new(),
            trouble: None,
            inquiries: 0,
            card_reference_time: Duration::ZERO,
            hosts_when_wrong: BTreeMap::new(),
        }
    }

    pub(super) fn core(&self) -> Option<u16> {
        self.identity.unit.core()
    }

    pub(super) fn is_live(&self) -> bool {
        self.activity != UnitActivity::Gone
    }

    pub(super) fn is_unopened(&self) -> bool {
        matches!(self.activity, UnitActivity::Unopened | UnitActivity::Opening)
    }

    /// Returns the tests that the unit runs.
    pub(super) fn own_tests(&self) -> impl Iterator<Item = (BoardIndex, &TestAccount)> {
        self.tests.iter().filter(|(_, test)| test.index.is_some()).map(|(board, test)| (*board, test))
    }

    pub(super) fn runs(&self, board: BoardIndex) -> bool {
        self.tests.get(&board).is_some_and(|test| test.index.is_some())
    }

    pub(super) fn test(&mut self, board: BoardIndex, shape: &TestShape) -> &mut TestAccount {
        self.tests.entry(board).or_insert_with(|| TestAccount::new(None, shape.clone()))
    }

    pub(super) fn record_wrong(
        &mut self,
        board: BoardIndex,
        test: &dyn ScreeningTest,
        round: RoundSeed,
        wrong: &WrongResult<'_>,
        replays: Vec<RoundReplay>,
    ) {
        let account = self.test(board, test.shape());
        account.count(&wrong.count);
        account.wrong_rounds += wrong.count.runs;
        account.repeats_errors |= wrong.oracle == RoundOracle::OtherUnits && wrong.count.runs >= 2;
        for (host, batches) in &wrong.count.hosts {
            *self.hosts_when_wrong.entry(*host).or_default() += batches;
        }
        let is_same = |known: &WrongRound| known.round == round.number && known.test == test.shape().name;
        if self.wrong_rounds.len() < WRONG_ROUNDS_REPORTED_MAX && !self.wrong_rounds.iter().any(is_same) {
            self.wrong_rounds.push(describe(test, round, wrong, replays));
        }
    }

    /// Replaces the unit's wrong rounds by `trouble`, because they may be another unit's.
    pub(super) fn withdraw_blame(&mut self, trouble: String) {
        for test in self.tests.values_mut() {
            test.rounds -= test.wrong_rounds;
            test.rounds_alone = test.rounds_alone.min(test.rounds);
            test.wrong_rounds = 0;
        }
        self.wrong_rounds.clear();
        self.checksums.clear();
        self.trouble = Some(trouble);
    }

    pub(super) fn report(&self) -> UnitReport {
        let is_listed = |test: &&TestAccount| test.index.is_some() || test.wrong_rounds > 0;
        let mut tests: Vec<&TestAccount> = self.tests.values().filter(is_listed).collect();
        tests.sort_by_key(|test| test.index.unwrap_or(usize::MAX));
        let mut wrong_rounds = self.wrong_rounds.clone();
        wrong_rounds.sort_by_key(|wrong| wrong.after_ms);
        UnitReport {
            identity: self.identity.clone(),
            tests: tests.into_iter().map(TestAccount::coverage).collect(),
            untested: self.untested.clone(),
            wrong_rounds,
            trouble: self.trouble.clone(),
            checksums: self.checksums.clone(),
        }
    }
}

pub fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Narrows a wrong result to its words, lanes and bits.
fn describe(
    test: &dyn ScreeningTest,
    round: RoundSeed,
    wrong: &WrongResult<'_>,
    replays: Vec<RoundReplay>,
) -> WrongRound {
    let shape = test.shape();
    let pairs = (0..).zip(wrong.expected.iter().zip(wrong.found));
    let words: Vec<WrongWord> = pairs
        .map(|(index, (expected, found))| WrongWord { index, expected: *expected, found: *found })
        .filter(|word| word.expected != word.found)
        .collect();
    let lane_of = |word: &WrongWord| u32::try_from(word.index.checked_rem(shape.lanes.into())?).ok();
    let lanes: BTreeSet<u32> = words.iter().filter_map(lane_of).collect();
    let missing_words = wrong.expected.len().abs_diff(wrong.found.len());
    let place = if wrong.is_reference {
        Some("the reference in integers that this core computed".to_owned())
    } else if missing_words > 0 {
        Some(format!("a result of {} words instead of {}", wrong.found.len(), wrong.expected.len()))
    } else {
        test.place(round, wrong.expected, wrong.found)
    };
    let described_errors = test.described_errors(wrong.found);
    WrongRound {
        test: shape.name.to_owned(),
        round: round.number,
        after_ms: milliseconds(wrong.count.after),
        was_alone: wrong.count.alone > 0,
        oracle: wrong.oracle,
        wrong_words: described_errors.unwrap_or((words.len() + missing_words) as u64),
        first: words.first().copied().filter(|_| described_errors.is_none()),
        // A reference is scalar.
        lanes: if wrong.is_reference { Vec::new() } else { lanes.into_iter().collect() },
        bits: words.iter().fold(0, |bits, word| bits | (word.expected ^ word.found)),
        place,
        replays,
    }
}
