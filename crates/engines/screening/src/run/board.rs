//! Keeps the recent rounds of one test for all units, and settles their differences.
//!
//! A unit does not wait for the right words of a round. It hands in what it computed, and the round stays here until
//! other units or a reference have checked it. A round is counted when it leaves the window, so a late reference can
//! still refute units that agreed.
//!
//! A difference opens an *inquiry*: units replay the round, and cores compute its reference. A test has one inquiry at
//! a time, and a unit that has failed causes only a few.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use job::screening::RoundReplay;
use wire::limits::WRONG_ROUNDS_REPORTED_MAX;

use super::{
    account::{BoardIndex, OpenDisagreement, UnitAccount},
    checksum::ROUNDS_SUMMED_MAX,
    results::{ReplayCount, RoundResults, RunCount, UnitTrust},
    siblings::{Siblings, UnitIndex},
};
use crate::traits::{RoundSeed, ScreeningTest};

/// The number of rounds that are kept.
const WINDOW_ROUNDS: usize = 256;
/// A unit that is further behind the newest round skips ahead, so that its rounds stay in the window while it runs them.
const LAG_ROUNDS_MAX: u64 = WINDOW_ROUNDS as u64 / 2;
/// How many rounds may wait for a check, if another unit can give it.
const WAITING_FOR_PEER_MAX: usize = 64;
/// How many rounds may wait for a check, if only a reference can give it.
const WAITING_FOR_REFERENCE_MAX: usize = 4;
/// The number of units that an inquiry asks for a replay beside the parties, and of cores that it asks for a reference.
const ASKED_UNITS: usize = 5;
/// The number of replays on other units that the report of a wrong round lists.
const OTHER_REPLAYS_LISTED: usize = 3;
/// After this many inquiries without a result, a test has no more.
const FRUITLESS_INQUIRIES_MAX: usize = 4;
/// After this time an inquiry may end without a unit that has not answered.
const INQUIRY_PATIENCE: Duration = Duration::from_secs(10);
/// After this time another core computes a reference too, because the first may hang.
const REFERENCE_PATIENCE: Duration = Duration::from_secs(1);

/// The units of a screening, with what is known about them.
#[derive(Debug)]
pub(super) struct ScreenedUnits {
    pub accounts: Vec<UnitAccount>,
    pub siblings: Siblings,
    /// The units with a wrong round, and their siblings.
    pub failed: BTreeSet<UnitIndex>,
}

impl ScreenedUnits {
    fn trust<'a>(&'a self, has_reference: bool, wrong_in_test: &'a BTreeSet<UnitIndex>) -> UnitTrust<'a> {
        UnitTrust { has_reference, siblings: &self.siblings, failed: &self.failed, wrong_in_test }
    }
}

#[derive(Debug, Default)]
struct KeptRound {
    results: RoundResults,
    /// The cores that were asked for its reference, each with the time.
    referees: BTreeMap<UnitIndex, Duration>,
    /// Whether an inquiry has ended without attributing its difference.
    is_given_up: bool,
}

#[derive(Debug)]
struct RoundInquiry {
    round: u64,
    started: Duration,
    /// The units that still owe a replay.
    replays: BTreeSet<UnitIndex>,
    /// The cores that still owe a reference.
    references: BTreeSet<UnitIndex>,
}

/// What an inquiry wants from a unit, with the round.
#[derive(Debug, Clone, Copy)]
pub(super) enum InquiryErrand {
    Replay(u64),
    Reference(u64),
}

#[derive(Debug)]
pub(super) struct TestBoard {
    index: BoardIndex,
    pub test: Arc<dyn ScreeningTest>,
    pub is_for_cores: bool,
    seed: u32,
    /// Every unit starts with this round, so it never leaves the window.
    pub first_round: u64,
    rounds: BTreeMap<u64, KeptRound>,
    /// The rounds that nothing has checked yet.
    waiting: BTreeSet<u64>,
    /// The rounds that lack a reference.
    unreferenced: BTreeSet<u64>,
    /// The round whose reference each core is computing. It stays in the window meanwhile.
    references_under_way: BTreeMap<UnitIndex, u64>,
    /// The rounds that need an inquiry.
    disputed: BTreeSet<u64>,
    inquiry: Option<RoundInquiry>,
    fruitless_inquiries: usize,
    wrong_units: BTreeSet<UnitIndex>,
    /// How long the last reference took.
    pub reference_cost: Duration,
    /// How long all references took.
    pub reference_time: Duration,
}

impl TestBoard {
    pub(super) fn new(
        index: BoardIndex,
        test: Arc<dyn ScreeningTest>,
        is_for_cores: bool,
        first: RoundSeed,
    ) -> Self {
        Self {
            index,
            test,
            is_for_cores,
            seed: first.seed,
            first_round: first.number,
            rounds: BTreeMap::new(),
            waiting: BTreeSet::new(),
            unreferenced: BTreeSet::new(),
            references_under_way: BTreeMap::new(),
            disputed: BTreeSet::new(),
            inquiry: None,
            fruitless_inquiries: 0,
            wrong_units: BTreeSet::new(),
            reference_cost: Duration::ZERO,
            reference_time: Duration::ZERO,
        }
    }

    fn has_reference(&self) -> bool {
        self.test.shape().has_reference
    }

    /// Returns whether two units can check each other.
    pub(super) fn has_peers(&self, units: &ScreenedUnits) -> bool {
        let is_peer = |unit: &UnitIndex| {
            let account = &units.accounts[*unit];
            account.is_live() && account.runs(self.index) && !self.wrong_units.contains(unit)
        };
        units.siblings.has_two_separate((0..units.accounts.len()).filter(is_peer))
    }

    /// Returns at most `count` rounds from `next` on for a unit to run, or none if too many wait for a check.
    pub(super) fn rounds_from(&self, next: u64, count: usize, units: &ScreenedUnits) -> Vec<u64> {
        let fresh = self.rounds.last_key_value().map_or(0, |(round, _)| round.saturating_add(1));
        // A checksum needs its rounds without a gap, and is the only oracle of a test without a reference.
        let may_skip = self.has_reference() || next >= ROUNDS_SUMMED_MAX;
        let from = if may_skip { next.max(fresh.saturating_sub(LAG_ROUNDS_MAX)) } else { next };
        let needs_references = self.has_reference() && !self.has_peers(units);
        let waiting_max = if needs_references { WAITING_FOR_REFERENCE_MAX } else { WAITING_FOR_PEER_MAX };
        let room = waiting_max.saturating_sub(self.waiting.len() + self.disputed.len());
        let rounds = from..fresh.saturating_add(room as u64);
        rounds.take(count).take_while(|round| !self.disputed.contains(round)).collect()
    }

    /// Returns the newest round that is checked, for a unit that cannot advance.
    pub(super) fn round_to_repeat(&self) -> Option<u64> {
        let is_checked = |round: &u64| !self.waiting.contains(round) && !self.disputed.contains(round);
        self.rounds.keys().rev().copied().find(is_checked)
    }

    /// Returns whether the first round has its reference, if the test has one, and no open difference.
    pub(super) fn is_first_round_settled(&self) -> bool {
        let is_checked =
            |kept: &KeptRound| !self.has_reference() || kept.is_given_up || kept.results.is_referenced();
        self.rounds.get(&self.first_round).is_some_and(is_checked)
            && !self.disputed.contains(&self.first_round)
    }

    /// Returns whether a round lacks its reference, and `core` should compute it.
    pub(super) fn wants_reference(&self, round: u64, core: UnitIndex, now: Duration) -> bool {
        let is_wanted = |kept: &KeptRound| {
            !kept.results.is_referenced()
                && !kept.is_given_up
                && kept
                    .referees
                    .iter()
                    .all(|(other, asked)| *other != core && now > *asked + REFERENCE_PATIENCE)
        };
        self.has_reference()
            && !self.disputed.contains(&round)
            && self.rounds.get(&round).is_some_and(is_wanted)
    }

    /// Returns the round whose reference is worth most: the oldest that waits, or else the newest.
    pub(super) fn round_to_reference(&self, core: UnitIndex, now: Duration) -> Option<u64> {
        let mut rounds = self.waiting.iter().chain(self.unreferenced.iter().rev()).copied();
        rounds.find(|round| self.wants_reference(*round, core, now))
    }

    pub(super) fn note_referee(&mut self, round: u64, core: UnitIndex, now: Duration) {
        if let Some(kept) = self.rounds.get_mut(&round) {
            kept.referees.insert(core, now);
            self.references_under_way.insert(core, round);
        }
    }

    pub(super) fn errand_for(&self, unit: UnitIndex) -> Option<InquiryErrand> {
        let inquiry = self.inquiry.as_ref()?;
        if inquiry.replays.contains(&unit) {
            return Some(InquiryErrand::Replay(inquiry.round));
        }
        inquiry.references.contains(&unit).then_some(InquiryErrand::Reference(inquiry.round))
    }

    pub(super) fn add_runs(&mut self, unit: UnitIndex, round: u64, words: Vec<u64>, count: RunCount) {
        if let Some(inquiry) =
            self.inquiry.as_mut().filter(|inquiry| inquiry.round == round && count.replays > 0)
        {
            inquiry.replays.remove(&unit);
        }
        self.rounds.entry(round).or_default().results.add_runs(unit, words, count);
    }

    pub(super) fn add_reference(
        &mut self,
        core: UnitIndex,
        round: u64,
        words: Option<Vec<u64>>,
        now: Duration,
    ) {
        if let Some(inquiry) = self.inquiry.as_mut().filter(|inquiry| inquiry.round == round) {
            inquiry.references.remove(&core);
        }
        self.references_under_way.remove(&core);
        if let Some((kept, words)) = self.rounds.get_mut(&round).zip(words) {
            kept.results.add_reference(core, words, now);
        }
    }

    /// Looks at a round that has new results: it is checked, waits for a check, or needs an inquiry.
    pub(super) fn review(&mut self, round: u64, units: &mut ScreenedUnits) {
        let has_reference = self.has_reference();
        let trust = units.trust(has_reference, &self.wrong_units);
        let Some(kept) = self.rounds.get_mut(&round) else { return };
        kept.results.sort(&trust);
        if self.inquiry.as_ref().is_some_and(|inquiry| inquiry.round == round) {
            return;
        }
        let dissenters = kept.results.dissenters();
        let deserves_replay = |unit: &UnitIndex| units.accounts[*unit].inquiries < WRONG_ROUNDS_REPORTED_MAX;
        let needs_inquiry = !kept.is_given_up
            && self.fruitless_inquiries < FRUITLESS_INQUIRIES_MAX
            && (kept.results.is_contested(&trust) || dissenters.iter().any(deserves_replay));
        self.waiting.remove(&round);
        self.unreferenced.remove(&round);
        if needs_inquiry {
            self.disputed.insert(round);
            return;
        }
        self.disputed.remove(&round);
        if !dissenters.is_empty() {
            self.decide(round, self.unheard(round, units), units);
        }
        let trust = units.trust(has_reference, &self.wrong_units);
        let kept = &self.rounds[&round];
        if has_reference && !kept.is_given_up && !kept.results.is_referenced() {
            self.unreferenced.insert(round);
            if !kept.results.is_proven(&trust) {
                self.waiting.insert(round);
            }
        }
    }

    /// Returns whether a unit runs this test, or may turn out to.
    fn may_run(&self, account: &UnitAccount) -> bool {
        let may_have_it = account.is_unopened() && account.core().is_some() == self.is_for_cores;
        account.is_live() && (account.runs(self.index) || (may_have_it && !account.is_helper))
    }

    /// Counts the units that could give a result for a round, and have not.
    fn unheard(&self, round: u64, units: &ScreenedUnits) -> usize {
        let is_unheard = |unit: &UnitIndex| {
            let account = &units.accounts[*unit];
            let may_answer = self.may_run(account) || (self.has_reference() && account.core().is_some());
            may_answer && !self.rounds[&round].results.has_heard(*unit, &units.siblings)
        };
        units.siblings.separate((0..units.accounts.len()).filter(is_unheard)).count()
    }

    /// Ends the inquiry if it has its answers, opens the next, and counts the rounds that leave the window.
    pub(super) fn advance(&mut self, units: &mut ScreenedUnits, now: Duration) {
        if let Some(mut inquiry) = self.inquiry.take() {
            inquiry.replays.retain(|unit| self.may_run(&units.accounts[*unit]));
            inquiry.references.retain(|core| units.accounts[*core].is_live());
            self.inquiry = self.conclude(inquiry, units, now);
        }
        if self.inquiry.is_none() {
            self.inquiry = self.disputed.first().map(|round| self.open_inquiry(*round, units, now));
        }
        while self.rounds.len() > WINDOW_ROUNDS {
            let may_leave = |round: &u64| {
                *round != self.first_round
                    && !self.disputed.contains(round)
                    && self.references_under_way.values().all(|other| other != round)
            };
            let Some(oldest) = self.rounds.keys().copied().find(may_leave) else { break };
            self.count(oldest, units);
        }
    }

    fn open_inquiry(&self, round: u64, units: &ScreenedUnits, now: Duration) -> RoundInquiry {
        let results = &self.rounds[&round].results;
        let parties = results.parties();
        let mut candidates: Vec<UnitIndex> = (0..units.accounts.len()).collect();
        candidates.sort_by_key(|unit| units.failed.contains(unit));
        let may_replay = |unit: &UnitIndex| self.may_run(&units.accounts[*unit]);
        let outsiders = candidates
            .iter()
            .copied()
            .filter(may_replay)
            .filter(|unit| !results.has_heard(*unit, &units.siblings));
        let outsiders = units.siblings.separate(outsiders).take(ASKED_UNITS);
        let replays = parties.iter().flatten().copied().filter(may_replay).chain(outsiders);
        let may_refer = |unit: &UnitIndex| {
            self.has_reference() && units.accounts[*unit].is_live() && units.accounts[*unit].core().is_some()
        };
        // A core of each party computes the reference, so that the right party becomes sound.
        let mut references: BTreeSet<UnitIndex> =
            parties.iter().filter_map(|party| party.iter().copied().find(may_refer)).collect();
        for core in candidates.iter().copied().filter(may_refer) {
            let is_asked = units.siblings.of(core).iter().any(|sibling| references.contains(sibling));
            if references.len() < ASKED_UNITS && !is_asked {
                references.insert(core);
            }
        }
        RoundInquiry { round, started: now, replays: replays.collect(), references }
    }

    /// Decides an inquiry's round, or returns the inquiry if it must go on.
    fn conclude(
        &mut self,
        inquiry: RoundInquiry,
        units: &mut ScreenedUnits,
        now: Duration,
    ) -> Option<RoundInquiry> {
        let results = &self.rounds[&inquiry.round].results;
        let dissenters = results.dissenters();
        let silent: Vec<UnitIndex> = inquiry.replays.union(&inquiry.references).copied().collect();
        let unheard = silent.iter().copied().filter(|unit| !results.has_heard(*unit, &units.siblings));
        let unheard = units.siblings.separate(unheard).count();
        if !silent.is_empty() {
            let trust = self.trust(units);
            let can_go_on = now > inquiry.started + INQUIRY_PATIENCE
                && silent.iter().all(|unit| !dissenters.contains(unit))
                && results.is_decidable(&trust, unheard);
            if !can_go_on {
                return Some(inquiry);
            }
        }
        for unit in dissenters {
            units.accounts[unit].inquiries += 1;
        }
        self.decide(inquiry.round, unheard, units);
        self.fruitless_inquiries += usize::from(self.rounds[&inquiry.round].is_given_up);
        // The decision may have discredited the units that dissent in other rounds.
        for round in self.disputed.clone() {
            self.review(round, units);
        }
        None
    }

    fn trust<'a>(&'a self, units: &'a ScreenedUnits) -> UnitTrust<'a> {
        units.trust(self.has_reference(), &self.wrong_units)
    }

    /// Records the wrong results of a round, and any difference that remains.
    fn decide(&mut self, round: u64, unheard: usize, units: &mut ScreenedUnits) {
        let Some(mut kept) = self.rounds.remove(&round) else { return };
        kept.results.sort(&self.trust(units));
        let as_replay = |(unit, count): (UnitIndex, ReplayCount)| RoundReplay {
            unit: units.accounts[unit].identity.unit,
            runs: count.runs,
            wrong_runs: count.wrong_runs,
        };
        let replays: Vec<RoundReplay> = kept.results.replays().into_iter().map(as_replay).collect();
        let has_reference = self.has_reference();
        let trust = UnitTrust {
            has_reference,
            siblings: &units.siblings,
            failed: &units.failed,
            wrong_in_test: &self.wrong_units,
        };
        let mut wrong_units = Vec::new();
        kept.results.remove_wrong(&trust, unheard, &mut |wrong| {
            let account = &mut units.accounts[wrong.unit];
            let own = replays.iter().filter(|replay| replay.unit == account.identity.unit);
            let others = replays.iter().filter(|replay| replay.unit != account.identity.unit);
            let listed = own.chain(others.take(OTHER_REPLAYS_LISTED)).copied().collect();
            let seed = RoundSeed { seed: self.seed, number: round };
            account.record_wrong(self.index, &*self.test, seed, &wrong, listed);
            wrong_units.extend_from_slice(units.siblings.of(wrong.unit));
        });
        units.failed.extend(&wrong_units);
        self.wrong_units.extend(wrong_units);
        kept.results.sort(&self.trust(units));
        kept.is_given_up = kept.results.is_contested(&self.trust(units));
        if kept.is_given_up {
            self.note_disagreement(round, &kept.results.parties(), units);
        }
        self.rounds.insert(round, kept);
    }

    fn note_disagreement(&self, round: u64, parties: &[Vec<UnitIndex>], units: &mut ScreenedUnits) {
        for party in parties {
            let opponents = parties.iter().filter(|other| *other != party).flatten();
            for unit in party {
                let test = units.accounts[*unit].test(self.index, self.test.shape());
                let open =
                    test.disagreement.get_or_insert(OpenDisagreement { round, opponents: BTreeSet::new() });
                open.opponents.extend(opponents.clone());
            }
        }
    }

    /// Removes a round, and credits its confirmed runs to their units.
    fn count(&mut self, round: u64, units: &mut ScreenedUnits) {
        self.waiting.remove(&round);
        self.unreferenced.remove(&round);
        let Some(kept) = self.rounds.remove(&round) else { return };
        for runs in kept.results.confirmed_runs(&self.trust(units)) {
            units.accounts[runs.unit].test(self.index, self.test.shape()).count_confirmed(&runs);
        }
    }

    /// Decides the open differences with the results at hand, and counts all rounds.
    pub(super) fn close(&mut self, units: &mut ScreenedUnits) {
        self.inquiry = None;
        while let Some(round) = self.disputed.pop_first() {
            self.decide(round, self.unheard(round, units), units);
        }
        while let Some(round) = self.rounds.keys().next().copied() {
            self.count(round, units);
        }
    }
}
